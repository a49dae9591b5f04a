//! [`Coordinator`]: the share-partitions of one partition of `__share_group_state`.

use std::sync::Arc;

use collections::SortedMap;
use instrument::{Timer, TimerKind};
use metadata::Image;
use protocol::batch::AnyBatch;
use protocol::messages::ShareSnapshotValue;
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Now, Offset};
use timeline::TimelineMap;

use super::decide::decide;
use super::event::{Config, Effect, Event, Request, Response};
use super::record::{Change, Key, Stored};
use crate::event::View;
use crate::journal::{Journal, Limits, Oversized, Token};
use crate::load::LoadError;
use crate::state::set;

const WRITE: Timer =
    Timer::of(TimerKind::Timeout, "share.coordinator.write.timeout.ms", "a write of the share coordinator to time out");

/// See the module's documentation.
#[derive(Debug)]
pub struct Coordinator {
    config: Config,
    image: Arc<Image>,
    phase: Phase,
    table: TimelineMap<Key, Stored>,
    journal: Journal<Effect>,
    /// The end of the log at the election. The table has no committed past before it.
    loaded_end: Offset,
    /// The end of the log after the last renewal of snapshots.
    renewed_end: Offset,
    next_renewal: Monotonic,
    next_pruning: Monotonic,
}

#[derive(Debug)]
enum Phase {
    /// The log is being read. Only the newest state of each key is kept, however many updates it has.
    Loading(SortedMap<Key, Stored>),
    Serving(LeaderEpoch),
    /// The log cannot be read, or the replica does not lead any more.
    Ended,
}

impl Coordinator {
    /// The coordinator of a partition whose log is still to be loaded.
    pub fn new(config: Config, image: Arc<Image>, now: Now) -> Self {
        Self {
            image,
            phase: Phase::Loading(SortedMap::new()),
            table: TimelineMap::new(),
            journal: Journal::new(Limits { batch: config.batch_max, wait: config.write_timeout, sequence: 0 }),
            loaded_end: Offset::ZERO,
            renewed_end: Offset::ZERO,
            next_renewal: now.mono + config.renewal_interval,
            next_pruning: now.mono + config.prune_interval,
            config,
        }
    }

    /// The largest batch from the next operation on.
    pub const fn set_batch_max(&mut self, bytes: usize) {
        self.journal.set_batch_max(bytes);
    }

    /// The last operation since the call before that was refused for its size.
    pub const fn take_oversized(&mut self) -> Option<Oversized> {
        self.journal.oversized.take()
    }

    /// Handles one event. An error means that the log cannot be loaded.
    pub fn step(&mut self, now: Now, event: Event, out: &mut Vec<Effect>) -> Result<(), LoadError> {
        match event {
            Event::Load { batches } => self.load(&batches).inspect_err(|_| self.phase = Phase::Ended)?,
            Event::Elected { epoch, start, high_watermark } => self.elected(now, epoch, start, high_watermark),
            Event::Committed { high_watermark } => self.committed(high_watermark),
            Event::AppendFailed { from } => {
                self.journal.append_failed(from);
                self.table.revert(from.plus(-1));
            }
            Event::Lost => {
                self.journal.refuse_all(ErrorCode::NotCoordinator);
                self.phase = Phase::Ended;
            }
            Event::Request { token, request } => self.request(now, token, &request),
            Event::Metadata { image } => {
                let before = std::mem::replace(&mut self.image, image);
                if self.epoch().is_some() && !self.image.has_topics_of(&before) {
                    self.remove_deleted_topics(now);
                }
            }
            Event::Flush => self.journal.flush(),
            Event::Tick if self.epoch().is_some() => self.tick(now),
            Event::Tick => {}
        }
        out.append(&mut self.journal.out);
        Ok(())
    }

    fn load(&mut self, batches: &[AnyBatch]) -> Result<(), LoadError> {
        let Phase::Loading(loaded) = &mut self.phase else { return Ok(()) };
        for batch in batches {
            // This topic is younger than the present format of batches, and has no transactions.
            let AnyBatch::Now(batch) = batch else { continue };
            if batch.header.attributes.is_control() {
                continue;
            }
            for record in batch.records()? {
                let record = record?;
                let Some(key) = record.key else { continue };
                let Some((key, change)) = Change::decode(key, record.value)? else { continue };
                match change.apply(record.offset, loaded.get(&key)) {
                    Some(stored) => loaded.insert(key, stored),
                    None => loaded.remove(&key),
                };
            }
        }
        Ok(())
    }

    fn elected(&mut self, now: Now, epoch: LeaderEpoch, start: Offset, high_watermark: Offset) {
        match &mut self.phase {
            Phase::Ended => return,
            Phase::Serving(before) => assert!(*before < epoch, "elected in epoch {epoch} after {before}"),
            Phase::Loading(loaded) => {
                for (key, stored) in std::mem::take(loaded) {
                    self.table.insert(start.plus(-1), key, stored);
                }
                self.loaded_end = start;
                self.renewed_end = start;
                self.journal.elected(start);
                self.committed(high_watermark);
                self.remove_deleted_topics(now);
            }
        }
        self.phase = Phase::Serving(epoch);
    }

    fn committed(&mut self, high_watermark: Offset) {
        if self.journal.committed(high_watermark) {
            self.table.commit(high_watermark.plus(-1));
        }
    }

    fn request(&mut self, now: Now, token: Token, request: &Request) {
        match self.phase {
            Phase::Loading(_) => self.journal.reply_now(token, Err(ErrorCode::CoordinatorLoadInProgress)),
            Phase::Ended => self.journal.reply_now(token, Err(ErrorCode::NotCoordinator)),
            Phase::Serving(_) => {
                let response = self.serve(now, request);
                self.journal.reply(token, response);
                self.end_operation(now);
            }
        }
    }

    fn serve(&mut self, now: Now, Request { key, operation }: &Request) -> Response {
        if key.partition.partition < 0 {
            return Err(ErrorCode::InvalidRequest);
        }
        let change = decide(&self.config, now.wall, self.table.get(key), operation)?;
        if self.image.partition(key.partition).is_none() {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        if let Some(change) = change {
            self.write(key.clone(), change);
        }
        Ok(self.table.get(key).map(|stored| Arc::clone(&stored.state)))
    }

    fn write(&mut self, key: Key, change: Change) {
        let (key_bytes, value) = change.encode(&key).expect("the name of a group fits into a record");
        let at = self.journal.write(key_bytes, value);
        let stored = change.apply(at, self.table.get(&key));
        set(&mut self.table, at, key, stored);
    }

    fn end_operation(&mut self, now: Now) {
        if self.journal.end_operation(now).is_err() {
            self.table.revert(self.journal.next().plus(-1));
        }
    }

    /// Earlier leaders wrote with metadata from before this election, so a topic that the image lacks was deleted.
    fn remove_deleted_topics(&mut self, now: Now) {
        let keys = self.table.iter().map(|(key, _)| key);
        let deleted: Vec<Key> =
            keys.filter(|key| self.image.topic(key.partition.topic_id).is_none()).cloned().collect();
        for key in deleted {
            self.write(key, Change::Removal);
            self.end_operation(now);
        }
    }

    fn tick(&mut self, now: Now) {
        if self.journal.give_up(now) > 0 {
            WRITE.ran_out(self.config.write_timeout);
        }
        if self.next_pruning <= now.mono {
            self.next_pruning = now.mono + self.config.prune_interval;
            self.prune();
        }
        if self.next_renewal <= now.mono {
            self.next_renewal = now.mono + self.config.renewal_interval;
            self.renew_snapshots(now);
        }
    }

    fn prune(&mut self) {
        let high_watermark = self.journal.high_watermark();
        if high_watermark >= self.loaded_end {
            let needed = self.table.iter_committed().map(|(_, stored)| stored.snapshot_at).min();
            self.journal.out.push(Effect::Prune { before: needed.unwrap_or(high_watermark) });
        }
    }

    /// Repeats the snapshots that are older than one interval, unless all are such repetitions without updates. As in
    /// Kafka, the two timestamps of a repetition differ.
    fn renew_snapshots(&mut self, now: Now) {
        let is_idle = |it: &Stored| it.updates == 0 && it.state.create_timestamp != it.state.write_timestamp;
        if self.table.iter().all(|(_, stored)| is_idle(stored)) {
            return;
        }
        let mut renewed = Vec::new();
        for (key, stored) in self.table.iter().filter(|(_, stored)| stored.snapshot_at < self.renewed_end) {
            let mut state = ShareSnapshotValue::clone(&stored.state);
            state.snapshot_epoch = state.snapshot_epoch.wrapping_add(1);
            state.write_timestamp = now.wall.0;
            renewed.push((key.clone(), state));
        }
        for (key, state) in renewed {
            self.write(key, Change::Snapshot(state));
            self.end_operation(now);
        }
        self.renewed_end = self.journal.next();
    }

    const fn epoch(&self) -> Option<LeaderEpoch> {
        if let Phase::Serving(epoch) = self.phase { Some(epoch) } else { None }
    }

    /// Whether the host was asked to append everything that was written.
    pub fn is_flushed(&self) -> bool {
        self.journal.is_flushed()
    }

    /// When [`Event::Tick`] is due.
    pub fn deadline(&self) -> Option<Monotonic> {
        self.epoch()?;
        Some(self.journal.deadline().unwrap_or(Monotonic::NEVER).min(self.next_pruning).min(self.next_renewal))
    }

    pub fn view(&self) -> View {
        View {
            epoch: self.epoch(),
            next_offset: self.journal.next(),
            high_watermark: self.journal.high_watermark(),
            waiting: self.journal.waiting(),
        }
    }

    /// Checks all invariants, and panics if one does not hold.
    pub fn check_invariants(&self) {
        self.journal.check_invariants();
        self.table.check_invariants();
        for (key, stored) in self.table.iter() {
            assert!(stored.snapshot_at < self.journal.next(), "the snapshot of {key:?} is not in the log");
            let ranges = &stored.state.state_batches;
            assert!(ranges.is_sorted_by(|a, b| a.last_offset < b.first_offset), "ranges of {key:?} overlap");
        }
    }
}
