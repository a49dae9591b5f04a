//! A quorum that is simulated with a single event queue. Messages are delayed, lost and reordered, and disks are slow.
//! Nodes are disconnected, are killed and lose power. The safety invariants are checked after every event.
//!
//! [`Cluster::run`] injects faults for a while, then ends them and checks that the quorum makes progress. A violation
//! is returned as an `Err`, so that a test can count the runs that detect an injected bug.

mod disk;
mod faults;
mod invariants;
mod process;
mod violation;
mod voters;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use protocol::{Chunks, LeaderEpoch, Monotonic, NodeId, Now, Offset, Timestamp};
use raft::{
    BatchHeader, Config, Content, Effect, Effects, Event, Failure, Piece, Quorum, Records, Request, Response, RoleName,
    Snapshot,
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use disk::{Disk, Entry};
use invariants::InvariantChecker;
use violation::Verdict;
pub use violation::Violation;

/// A run in which an invariant was violated.
#[derive(Debug, thiserror::Error)]
#[error("seed {seed} at {at:?}: {violation}; {parameters:?}")]
pub struct FailedRun {
    seed: u64,
    at: Monotonic,
    pub violation: Violation,
    parameters: RunParameters,
}

/// The sender of a request that has not been answered yet.
struct Requester {
    node: NodeId,
    incarnation: u64,
    correlation: u64,
}

/// The parameters of a run.
#[derive(Clone, Copy, Debug)]
pub struct RunParameters {
    pub voters: i32,
    pub observers: i32,
    pub fault_period: Duration,
    /// How many of a thousand messages are lost.
    pub lost_per_mille: u32,
    /// The average time between two faults; `None` for no faults.
    pub fault_every: Option<Duration>,
    /// Whether nodes lose power. Otherwise faults only end processes.
    pub power_failures: bool,
    /// The number of records between two snapshots of a node, which keeps two or three of them; `None` for no
    /// snapshots.
    pub snapshots: Option<u64>,
    /// Whether leaders remove voters and add them again.
    pub changes_voters: bool,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "most are the large one")]
enum ScheduledEvent {
    /// An event for one incarnation of a node.
    To {
        node: NodeId,
        incarnation: u64,
        input: Input,
    },
    Restart(NodeId),
    Heal(NodeId, NodeId),
    Fault,
}

#[derive(Debug)]
enum Input {
    Tick,
    Event(Event),
    Request {
        from: NodeId,
        incarnation: u64,
        correlation: u64,
        request: Request,
    },
    /// The disk has completed the barrier effect.
    Barrier,
    /// An append or flush has reached the disk.
    Disk(DiskDone),
    /// A snapshot or a chunk of one was written.
    Snapshot(Option<Snapshot>, fn(Option<Snapshot>) -> Event),
    /// The controller and the metadata image have replayed all records below this offset.
    Replayed(Offset),
    Propose,
}

#[derive(Debug)]
enum DiskDone {
    Appended { generation: u64, end: Offset },
    Flushed { generation: u64, entries: usize },
}

struct Process {
    quorum: Quorum,
    voters: Vec<raft::VoterKey>,
    /// Whether the voter set on the node's disk may differ from `voters`.
    may_have_new_voters: bool,
    incarnation: u64,
    /// The barrier effect that is in progress, and the effects that wait for it.
    barrier: Option<(Effect, VecDeque<Effect>)>,
    /// The events that have arrived while the barrier is in progress.
    held: VecDeque<Event>,
    /// The unanswered requests by their id.
    unanswered: BTreeMap<u64, Requester>,
    next_request: u64,
    /// The epoch in which the node's controller is active.
    active_epoch: Option<LeaderEpoch>,
    /// The offset below which the metadata image has replayed all records.
    image: Offset,
    tick_at: Option<Monotonic>,
    fatal: bool,
}

struct Node {
    disk: Disk,
    process: Option<Process>,
    incarnations: u64,
    /// When the disk has finished all its operations.
    disk_free: Monotonic,
}

pub struct Cluster {
    parameters: RunParameters,
    rng: ChaCha8Rng,
    now: Monotonic,
    queue: BinaryHeap<Reverse<(Monotonic, u64, usize)>>,
    scheduled_events: Vec<Option<ScheduledEvent>>,
    nodes: BTreeMap<NodeId, Node>,
    /// The pairs of sender and receiver between which all messages are lost.
    blocked_links: BTreeSet<(NodeId, NodeId)>,
    has_faults: bool,
    next_value: u64,
    invariants: InvariantChecker,
}

impl Cluster {
    /// Runs one simulation.
    pub fn run(seed: u64, parameters: RunParameters) -> Result<(), Box<FailedRun>> {
        let mut cluster = Self::new(seed, parameters);
        cluster.simulate().map_err(|violation| Box::new(FailedRun { seed, at: cluster.now, violation, parameters }))
    }

    fn new(seed: u64, parameters: RunParameters) -> Self {
        let ids = (1..=parameters.voters).chain(101..101 + parameters.observers).map(NodeId);
        let node = || Node { disk: Disk::new(), process: None, incarnations: 0, disk_free: Monotonic(0) };
        Self {
            parameters,
            rng: ChaCha8Rng::seed_from_u64(seed),
            now: Monotonic(1_000_000),
            queue: BinaryHeap::new(),
            scheduled_events: Vec::new(),
            nodes: ids.map(|id| (id, node())).collect(),
            blocked_links: BTreeSet::new(),
            has_faults: true,
            next_value: 0,
            invariants: InvariantChecker::new((1..=parameters.voters).map(NodeId).collect()),
        }
    }

    fn simulate(&mut self) -> Verdict {
        let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
        for id in &ids {
            self.start(*id)?;
        }

        if let Some(every) = self.parameters.fault_every {
            let first = self.random_duration(every);
            self.schedule_after(first, ScheduledEvent::Fault);
        }
        let end = self.now + self.parameters.fault_period;
        self.run_until(end)?;

        // All faults end: every node runs, and no message is lost.
        self.has_faults = false;
        self.blocked_links.clear();
        for id in &ids {
            if self.nodes[id].process.is_none() {
                self.start(*id)?;
            }
        }
        let committed = self.invariants.committed_end();
        let end = self.now + Duration::from_secs(20);
        self.run_until(end)?;
        self.check_progress(committed)
    }

    /// Checks that there is one leader, and that every node has seen records committed beyond `before`.
    fn check_progress(&self, before: Offset) -> Verdict {
        let leaders: Vec<_> = self.views().filter(|(_, view)| view.role == RoleName::Leader).collect();
        if leaders.len() != 1 {
            return Err(Violation::NotOneLeader { leaders: leaders.len() });
        }
        if self.invariants.committed_end() <= before {
            return Err(Violation::NothingCommitted { before });
        }
        for (id, view) in self.views() {
            let Some(known) = view.high_watermark else {
                return Err(Violation::NoWatermark { id });
            };
            if known <= before {
                return Err(Violation::NoProgress { id, known, before });
            }
        }
        Ok(())
    }

    fn views(&self) -> impl Iterator<Item = (NodeId, raft::View)> + '_ {
        self.nodes.iter().filter_map(|(id, node)| node.process.as_ref().map(|process| (*id, process.quorum.view())))
    }

    fn run_until(&mut self, end: Monotonic) -> Verdict {
        while let Some(Reverse((at, _, index))) = self.queue.peek().copied() {
            if at > end {
                break;
            }
            self.queue.pop();
            self.now = at;
            let scheduled = self.scheduled_events[index].take().expect("happens once");
            self.handle_scheduled(scheduled)?;
        }
        self.now = end;
        Ok(())
    }

    fn schedule_after(&mut self, delay: Duration, scheduled: ScheduledEvent) {
        self.schedule_at(self.now + delay, scheduled);
    }

    fn schedule_at(&mut self, at: Monotonic, scheduled: ScheduledEvent) {
        let index = self.scheduled_events.len();
        self.scheduled_events.push(Some(scheduled));
        self.queue.push(Reverse((at, index as u64, index)));
    }

    /// A random duration between zero and twice the mean.
    fn random_duration(&mut self, mean: Duration) -> Duration {
        Duration::from_nanos(self.rng.random_range(0..2 * mean.as_nanos() as u64 + 1))
    }

    fn random_micros(&mut self, range: std::ops::Range<u64>) -> Duration {
        Duration::from_micros(self.rng.random_range(range))
    }

    fn clock(&self) -> Now {
        Now { mono: self.now, wall: Timestamp((self.now.0 / 1_000_000) as i64) }
    }

    fn handle_scheduled(&mut self, scheduled: ScheduledEvent) -> Verdict {
        match scheduled {
            ScheduledEvent::To { node, incarnation, input } => {
                let alive = |process: &Process| process.incarnation == incarnation && !process.fatal;
                if self.nodes[&node].process.as_ref().is_some_and(alive) {
                    self.deliver(node, input)?;
                }
                Ok(())
            }
            ScheduledEvent::Restart(node) => {
                if self.nodes[&node].process.is_none() {
                    self.start(node)
                } else {
                    Ok(())
                }
            }
            ScheduledEvent::Heal(from, to) => {
                self.blocked_links.remove(&(from, to));
                Ok(())
            }
            ScheduledEvent::Fault => self.inject_fault(),
        }
    }

    fn is_delivered(&mut self, from: NodeId, to: NodeId) -> bool {
        let lost = self.has_faults && self.rng.random_range(0..1000) < self.parameters.lost_per_mille;
        !lost && !self.blocked_links.contains(&(from, to))
    }

    fn latency(&mut self) -> Duration {
        if self.has_faults && self.rng.random_bool(0.02) {
            self.random_micros(1_000..400_000)
        } else {
            self.random_micros(50..2_000)
        }
    }

    fn send(&mut self, from: NodeId, to: NodeId, correlation: u64, request: Request) {
        // A negative id is a bootstrap address; -n reaches node n.
        let to = NodeId(to.0.abs());
        let incarnation = self.process(from).incarnation;

        // Always schedule a timeout. If the response arrives first, the node ignores the timeout.
        let failure = Event::Response { correlation, result: Err(Failure::TimedOut) };
        let at = self.now + Duration::from_millis(600);
        self.schedule_input(from, at, Input::Event(failure));

        if self.is_delivered(from, to) {
            let delay = self.latency();
            if let Some(process) = &self.nodes[&to].process {
                let target = process.incarnation;
                let input = Input::Request { from, incarnation, correlation, request };
                self.schedule_after(delay, ScheduledEvent::To { node: to, incarnation: target, input });
            } else {
                let refused = Event::Response { correlation, result: Err(Failure::Disconnected) };
                let at = self.now + delay;
                self.schedule_input(from, at, Input::Event(refused));
            }
        }
    }

    fn reply(&mut self, id: NodeId, to: u64, mut response: Response) -> Verdict {
        let Requester { node, incarnation, correlation } =
            self.process(id).unanswered.remove(&to).expect("asked, and answered once");
        self.invariants.check_reply(id, node, &response)?;

        if let Response::Fetch(fetch) = &mut response
            && let Records::From { offset, end, .. } = fetch.records
        {
            fetch.records = self.nodes[&id].disk.read(offset, end, self.rng.random_range(1..20));
        }
        if let Response::FetchSnapshot(fetch) = &mut response
            && let Piece::Read(len) = fetch.piece
        {
            fetch.piece = Piece::Bytes(Chunks::from(vec![0; len as usize]));
        }

        if self.is_delivered(id, node) {
            let delay = self.latency();
            let input = Input::Event(Event::Response { correlation, result: Ok(response) });
            self.schedule_after(delay, ScheduledEvent::To { node, incarnation, input });
        }
        Ok(())
    }
}

fn is_barrier(effect: &Effect) -> bool {
    matches!(effect, Effect::Persist(_) | Effect::Truncate { .. } | Effect::Reset { .. })
}

/// Treats an entry as a log segment of one byte, for retention.
fn segment(entry: &Entry) -> (Offset, u64) {
    (entry.header.last.plus(1), 1)
}

/// The size of every snapshot.
const SNAPSHOT_BYTES: u64 = 300;
