//! The driver of a simulated node: it starts the process, delivers its events, and executes its effects.

use super::*;

impl Cluster {
    pub(super) fn config(&self, id: NodeId) -> Config {
        let mut config = Config::new(id, (1..=self.parameters.voters).map(NodeId));
        config.election_timeout = Duration::from_millis(300);
        config.fetch_timeout = Duration::from_millis(600);
        config.append_linger = Duration::from_millis(5);
        config.election_backoff_max = Duration::from_millis(300);
        config.snapshot_bytes = self.parameters.snapshots.unwrap_or(u64::MAX);
        config.snapshot_fetch_bytes_max = SNAPSHOT_BYTES as u32 / 3;
        config.retention.bytes = 2 * SNAPSHOT_BYTES as i64;
        if self.parameters.changes_voters {
            config.voters = self.voters_on_disk(id);
            config.voters_in_log = true;
            config.bootstrap =
                (1..=self.parameters.voters).filter(|other| *other != id.0).map(|other| NodeId(-other)).collect();
        }
        config
    }

    pub(super) fn start(&mut self, id: NodeId) -> Verdict {
        let config = self.config(id);
        let rng = ChaCha8Rng::seed_from_u64(self.rng.random());
        let clock = self.clock();
        let node = self.nodes.get_mut(&id).expect("known");
        node.incarnations += 1;
        let mut out = Effects::new();
        let voters = config.voters.clone();
        let start = if id.0 <= self.parameters.voters { Quorum::of_controller } else { Quorum::new };
        let quorum = start(config, node.disk.restored(), rng, clock, &mut out);

        node.disk_free = self.now;
        node.process = Some(Process {
            quorum,
            voters,
            may_have_new_voters: false,
            incarnation: node.incarnations,
            barrier: None,
            held: VecDeque::new(),
            unanswered: BTreeMap::new(),
            next_request: 0,
            active_epoch: None,
            image: Offset::ZERO,
            tick_at: None,
            fatal: false,
        });
        self.invariants.on_started(id);
        self.execute_effects(id, out.into())
    }

    pub(super) fn stop(&mut self, id: NodeId, power: bool) {
        let node = self.nodes.get_mut(&id).expect("known");
        if node.process.take().is_some() && power {
            node.disk.power_loss(&mut self.rng);
        }
    }

    pub(super) fn process(&mut self, id: NodeId) -> &mut Process {
        self.nodes.get_mut(&id).and_then(|node| node.process.as_mut()).expect("runs")
    }

    pub(super) fn deliver(&mut self, id: NodeId, input: Input) -> Verdict {
        let event = match input {
            Input::Tick => {
                let now = self.now;
                let process = self.process(id);
                if process.tick_at.is_some_and(|at| at <= now) {
                    process.tick_at = None;
                }
                Event::Tick
            }
            Input::Event(event) => event,
            Input::Request { from, incarnation, correlation, request } => {
                let process = self.process(id);
                let number = process.next_request;
                process.next_request += 1;
                process.unanswered.insert(number, Requester { node: from, incarnation, correlation });
                Event::Request { from: number, request }
            }
            Input::Barrier => {
                self.process(id).may_have_new_voters = true;
                let (done, rest) = self.process(id).barrier.take().expect("a barrier is up");
                let node = self.nodes.get_mut(&id).expect("known");
                match done {
                    Effect::Persist(election) => {
                        self.invariants.on_persisted(id, election)?;
                        node.disk.election = Some(election);
                    }
                    Effect::Truncate { to } => {
                        let end = node.disk.truncate(to);
                        self.process(id).held.push_front(Event::Truncated { end });
                    }
                    Effect::Reset { start } => node.disk.reset(start),
                    other => unreachable!("{other:?} is no barrier"),
                }

                self.execute_effects(id, rest)?;
                while let Some(event) = self.next_held(id) {
                    self.step(id, event)?;
                }
                return Ok(());
            }
            Input::Disk(done) => {
                let node = self.nodes.get_mut(&id).expect("known");
                match done {
                    DiskDone::Appended { generation, end } => Event::Appended { generation, end },
                    DiskDone::Flushed { generation, entries } => {
                        let end = node.disk.complete_flush(entries);
                        Event::Flushed { generation, end }
                    }
                }
            }
            Input::Snapshot(snapshot, event) => {
                self.process(id).may_have_new_voters = true;
                let disk = &mut self.nodes.get_mut(&id).expect("known").disk;
                if let Some(snapshot) = snapshot {
                    disk.add_snapshot(snapshot);
                }
                self.step_or_hold(id, event(snapshot))?;
                if self.nodes[&id].process.is_none() {
                    return Ok(());
                }
                Event::Clean { segments: self.nodes[&id].disk.file.iter().map(segment).collect() }
            }
            Input::Replayed(end) => {
                let image = &mut self.process(id).image;
                let bytes = u64::try_from(end.0 - image.0).unwrap_or(0);
                *image = end.max(*image);
                Event::Replayed { end, bytes }
            }
            Input::Propose => return self.propose(id),
        };
        self.step_or_hold(id, event)
    }

    /// Passes an event to a node, or holds it back while a barrier is in progress.
    pub(super) fn step_or_hold(&mut self, id: NodeId, event: Event) -> Verdict {
        if self.process(id).barrier.is_some() {
            self.process(id).held.push_back(event);
            return Ok(());
        }
        self.step(id, event)
    }

    pub(super) fn next_held(&mut self, id: NodeId) -> Option<Event> {
        let process = self.nodes.get_mut(&id)?.process.as_mut()?;
        if process.barrier.is_some() { None } else { process.held.pop_front() }
    }

    pub(super) fn step(&mut self, id: NodeId, event: Event) -> Verdict {
        let clock = self.clock();
        let mut out = Effects::new();
        if self.parameters.changes_voters && !matches!(event, Event::Truncated { .. }) {
            self.report_new_voters(id, &mut out);
        }
        let process = self.process(id);
        process.quorum.step(clock, event, &mut out);
        if !out.iter().any(|effect| matches!(effect, Effect::Fatal { .. })) {
            process.quorum.check_invariants();
        }
        self.execute_effects(id, out.into())
    }

    /// Executes effects in order until one is a barrier, as the real driver does.
    pub(super) fn execute_effects(&mut self, id: NodeId, mut effects: VecDeque<Effect>) -> Verdict {
        while let Some(effect) = effects.pop_front() {
            if is_barrier(&effect) {
                let done = self.reserve_disk(id, 100..20_000);
                let process = self.process(id);
                process.barrier = Some((effect, effects));
                self.schedule_input(id, done, Input::Barrier);
                break;
            }
            self.execute_effect(id, effect)?;
            if self.nodes[&id].process.is_none() {
                return Ok(());
            }
        }

        let view = self.process(id).quorum.view();
        self.invariants.check_view(id, view)?;
        self.schedule_tick(id);
        Ok(())
    }

    pub(super) fn schedule_tick(&mut self, id: NodeId) {
        let now = self.now;
        let process = self.process(id);
        if let Some(at) = process.quorum.deadline(now)
            && process.tick_at.is_none_or(|known| at < known)
        {
            process.tick_at = Some(at);
            self.schedule_input(id, at.max(now), Input::Tick);
        }
    }

    pub(super) fn schedule_input(&mut self, id: NodeId, at: Monotonic, input: Input) {
        let incarnation = self.process(id).incarnation;
        self.schedule_at(at, ScheduledEvent::To { node: id, incarnation, input });
    }

    /// Queues a disk operation of random duration, and returns the time at which it completes.
    pub(super) fn reserve_disk(&mut self, id: NodeId, micros: std::ops::Range<u64>) -> Monotonic {
        let takes = self.random_micros(micros);
        let node = self.nodes.get_mut(&id).expect("known");
        node.disk_free = node.disk_free.max(self.now) + takes;
        node.disk_free
    }

    pub(super) fn execute_effect(&mut self, id: NodeId, effect: Effect) -> Verdict {
        match effect {
            Effect::Persist(_) | Effect::Truncate { .. } | Effect::Reset { .. } => {
                unreachable!("barriers are handled before")
            }
            Effect::AssignEpoch { .. } => {}
            Effect::Trim { start } => {
                let node = self.nodes.get_mut(&id).expect("known");
                node.disk.trim(start, &mut self.rng);
            }
            Effect::WriteSnapshot => {
                let image = self.process(id).image;
                let snapshot = self.invariants.snapshot(image);
                self.store(id, snapshot, |snapshot| Event::SnapshotWritten { snapshot });
            }
            Effect::StorePiece { snapshot, position, bytes, last } => {
                if position + bytes.len() as u64 != if last { SNAPSHOT_BYTES } else { position + SNAPSHOT_BYTES / 3 } {
                    return Err(Violation::WrongPiece { id, bytes: bytes.len(), position, last });
                }
                let whole = last.then_some(Snapshot { id: snapshot, size: SNAPSHOT_BYTES, timestamp: Timestamp(0) });
                self.store(id, whole, |whole| Event::PieceStored { whole });
            }
            Effect::Append { generation, batches } => {
                let entries = batches.into_iter().map(|batch| Entry {
                    header: BatchHeader { base: batch.base, last: batch.last, epoch: batch.epoch, bytes: 8 },
                    value: match batch.content {
                        Content::LeaderChange { leader, .. } => leader.0 as u64 | 1 << 63,
                        Content::Records(records) => u64::from_le_bytes(records[0][..].try_into().expect("8 bytes")),
                    },
                });
                self.append(id, generation, entries.collect());
            }
            Effect::AppendFetched { generation, batches, bytes } => {
                let bytes = bytes.into_contiguous();
                let entries = batches.into_iter().enumerate().map(|(index, header)| Entry {
                    header,
                    value: u64::from_le_bytes(bytes[8 * index..8 * index + 8].try_into().expect("8 bytes")),
                });
                self.append(id, generation, entries.collect());
            }
            Effect::Flush { generation } => {
                let done = self.reserve_disk(id, 500..30_000);
                let entries = self.nodes[&id].disk.file.len();
                self.schedule_input(id, done, Input::Disk(DiskDone::Flushed { generation, entries }));
            }
            Effect::Send { node, correlation, request } => self.send(id, node, correlation, request),
            Effect::Reply { to, response } => self.reply(id, to, response)?,
            Effect::Elected { epoch, start } => {
                let end = self.process(id).quorum.view().log_end;
                if start != end {
                    return Err(Violation::WrongEpochStart { id, start, end });
                }
                self.process(id).active_epoch = Some(epoch);
                let delay = self.random_micros(0..5_000);
                let at = self.now + delay;
                self.schedule_input(id, at, Input::Propose);
            }
            Effect::Lost { epoch } => {
                if self.process(id).active_epoch.take() != Some(epoch) {
                    return Err(Violation::LostUnledEpoch { id, epoch });
                }
            }
            Effect::Proposed { .. } | Effect::Refused { .. } => {}
            Effect::Stopped => self.stop(id, false),
            Effect::Committed { offset } => {
                let logs: BTreeMap<NodeId, &Disk> = self.nodes.iter().map(|(id, node)| (*id, &node.disk)).collect();
                self.invariants.check_commit(id, offset, &logs)?;
                let takes = self.random_micros(0..3_000);
                let at = self.now + takes;
                self.schedule_input(id, at, Input::Replayed(offset));
            }
            Effect::Fatal { why, .. } => {
                self.process(id).fatal = true;
                return Err(Violation::Fatal { id, why });
            }
        }
        Ok(())
    }

    pub(super) fn append(&mut self, id: NodeId, generation: u64, entries: Vec<Entry>) {
        let done = self.reserve_disk(id, 10..2_000);
        self.process(id).may_have_new_voters |= entries.iter().any(|entry| entry.voters().is_some());
        let end = entries.last().expect("an append has batches").header.last.plus(1);
        self.nodes.get_mut(&id).expect("known").disk.append(entries);
        self.schedule_input(id, done, Input::Disk(DiskDone::Appended { generation, end }));
    }

    pub(super) fn store(&mut self, id: NodeId, snapshot: Option<Snapshot>, event: fn(Option<Snapshot>) -> Event) {
        let done = self.reserve_disk(id, 100..20_000);
        self.schedule_input(id, done, Input::Snapshot(snapshot, event));
    }

    /// Lets an active controller propose a few batches, and schedules its next proposal.
    pub(super) fn propose(&mut self, id: NodeId) -> Verdict {
        let Some(epoch) = self.process(id).active_epoch else { return Ok(()) };
        for _ in 0..self.rng.random_range(1..4) {
            self.next_value += 1;
            let value = Bytes::copy_from_slice(&self.next_value.to_le_bytes());
            let records = vec![value; self.rng.random_range(1..4)];
            let proposal_id = self.next_value;
            let event = Event::Propose { epoch, proposal_id, records };
            self.step_or_hold(id, event)?;
        }

        if self.parameters.changes_voters && self.has_faults && self.rng.random_bool(0.3) {
            self.change_voters(id, epoch)?;
        }

        let delay = self.random_micros(1_000..100_000);
        let at = self.now + delay;
        self.schedule_input(id, at, Input::Propose);
        Ok(())
    }
}
