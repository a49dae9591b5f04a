//! A quorum that is simulated with one queue of events. Messages between voters and observers are delayed, lost and
//! reordered. Disks are slow. Nodes are disconnected and killed, and lose power. The promises of the quorum are checked
//! after every event.
//!
//! [`Cluster::run`] is one run: faults first, then the end of all faults and a check for progress. A broken promise is
//! an `Err` with its name, so that runs which find an injected bug can be counted.

mod disk;
mod faults;
mod process;
mod promises;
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
use promises::Promises;
use violation::Verdict;
pub use violation::Violation;

/// A run in which a promise was broken.
#[derive(Debug, thiserror::Error)]
#[error("seed {seed} at {at:?}: {violation}; {life:?}")]
pub struct FailedRun {
    seed: u64,
    at: Monotonic,
    pub violation: Violation,
    life: Life,
}

/// Who waits for the response to a request.
struct Requester {
    node: NodeId,
    incarnation: u64,
    correlation: u64,
}

/// The parameters of a run.
#[derive(Clone, Copy, Debug)]
pub struct Life {
    pub voters: i32,
    pub observers: i32,
    pub chaos: Duration,
    /// Lost messages out of a thousand.
    pub lost: u32,
    /// The average time between two faults; `None` for no faults.
    pub fault_every: Option<Duration>,
    /// Whether nodes lose power. Otherwise faults only end processes.
    pub power: bool,
    /// The number of records between two snapshots of a node, which keeps two or three of them; `None` for no
    /// snapshots.
    pub snapshots: Option<u64>,
    /// Whether leaders remove voters and add them again.
    pub changes: bool,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "most are the large one")]
enum Happening {
    /// An event for one incarnation of a node.
    To {
        node: NodeId,
        incarnation: u64,
        what: Input,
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
    /// The disk has finished the barrier.
    Barrier,
    /// An append or flush has reached the disk.
    Disk(DiskDone),
    /// A snapshot or a piece of one was written.
    Snapshot(Option<Snapshot>, fn(Option<Snapshot>) -> Event),
    /// The host and the image have replayed everything below.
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
    /// Whether its disk may name other voters than these.
    has_news_of_voters: bool,
    incarnation: u64,
    /// The barrier that is being carried out, and the effects behind it.
    barrier: Option<(Effect, VecDeque<Effect>)>,
    /// Events that arrived since then.
    held: VecDeque<Event>,
    /// The received requests by their number.
    asked: BTreeMap<u64, Requester>,
    next_request: u64,
    /// The epoch that the host leads.
    leads: Option<LeaderEpoch>,
    /// The image has replayed everything below.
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
    life: Life,
    rng: ChaCha8Rng,
    now: Monotonic,
    queue: BinaryHeap<Reverse<(Monotonic, u64, usize)>>,
    happenings: Vec<Option<Happening>>,
    nodes: BTreeMap<NodeId, Node>,
    /// The directions in which messages are lost.
    cut: BTreeSet<(NodeId, NodeId)>,
    chaos: bool,
    next_value: u64,
    promises: Promises,
}

impl Cluster {
    /// Runs a cluster.
    pub fn run(seed: u64, life: Life) -> Result<(), Box<FailedRun>> {
        let mut cluster = Self::new(seed, life);
        cluster.live().map_err(|violation| Box::new(FailedRun { seed, at: cluster.now, violation, life }))
    }

    fn new(seed: u64, life: Life) -> Self {
        let ids = (1..=life.voters).chain(101..101 + life.observers).map(NodeId);
        let node = || Node { disk: Disk::new(), process: None, incarnations: 0, disk_free: Monotonic(0) };
        Self {
            life,
            rng: ChaCha8Rng::seed_from_u64(seed),
            now: Monotonic(1_000_000),
            queue: BinaryHeap::new(),
            happenings: Vec::new(),
            nodes: ids.map(|id| (id, node())).collect(),
            cut: BTreeSet::new(),
            chaos: true,
            next_value: 0,
            promises: Promises::new((1..=life.voters).map(NodeId).collect()),
        }
    }

    fn live(&mut self) -> Verdict {
        let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
        for id in &ids {
            self.start(*id)?;
        }
        if let Some(every) = self.life.fault_every {
            let first = self.around(every);
            self.at(first, Happening::Fault);
        }
        let end = self.now + self.life.chaos;
        self.run_until(end)?;
        // All faults end: every node runs, and no message is lost.
        self.chaos = false;
        self.cut.clear();
        for id in &ids {
            if self.nodes[id].process.is_none() {
                self.start(*id)?;
            }
        }
        let committed = self.promises.committed_end();
        let end = self.now + Duration::from_secs(20);
        self.run_until(end)?;
        self.demand_progress(committed)
    }

    fn demand_progress(&self, before: Offset) -> Verdict {
        let leaders: Vec<_> = self.views().filter(|(_, view)| view.role == RoleName::Leader).collect();
        if leaders.len() != 1 {
            return Err(Violation::NotOneLeader { leaders: leaders.len() });
        }
        if self.promises.committed_end() <= before {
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
            let happening = self.happenings[index].take().expect("happens once");
            self.happen(happening)?;
        }
        self.now = end;
        Ok(())
    }

    fn at(&mut self, delay: Duration, happening: Happening) {
        self.at_instant(self.now + delay, happening);
    }

    fn at_instant(&mut self, at: Monotonic, happening: Happening) {
        let index = self.happenings.len();
        self.happenings.push(Some(happening));
        self.queue.push(Reverse((at, index as u64, index)));
    }

    fn around(&mut self, mean: Duration) -> Duration {
        Duration::from_nanos(self.rng.random_range(0..2 * mean.as_nanos() as u64 + 1))
    }

    fn micros(&mut self, range: std::ops::Range<u64>) -> Duration {
        Duration::from_micros(self.rng.random_range(range))
    }

    fn clock(&self) -> Now {
        Now { mono: self.now, wall: Timestamp((self.now.0 / 1_000_000) as i64) }
    }

    fn happen(&mut self, happening: Happening) -> Verdict {
        match happening {
            Happening::To { node, incarnation, what } => {
                let alive = |process: &Process| process.incarnation == incarnation && !process.fatal;
                if self.nodes[&node].process.as_ref().is_some_and(alive) {
                    self.deliver(node, what)?;
                }
                Ok(())
            }
            Happening::Restart(node) => {
                if self.nodes[&node].process.is_none() {
                    self.start(node)
                } else {
                    Ok(())
                }
            }
            Happening::Heal(from, to) => {
                self.cut.remove(&(from, to));
                Ok(())
            }
            Happening::Fault => self.fault(),
        }
    }

    fn arrives(&mut self, from: NodeId, to: NodeId) -> bool {
        let lost = self.chaos && self.rng.random_range(0..1000) < self.life.lost;
        !lost && !self.cut.contains(&(from, to))
    }

    fn latency(&mut self) -> Duration {
        if self.chaos && self.rng.random_bool(0.02) { self.micros(1_000..400_000) } else { self.micros(50..2_000) }
    }

    fn send(&mut self, from: NodeId, to: NodeId, correlation: u64, request: Request) {
        // The bootstrap server -n is node n.
        let to = NodeId(to.0.abs());
        let incarnation = self.process(from).incarnation;
        // The connection fails after this time. If the response arrives first, the failure is ignored.
        let failure = Event::Response { correlation, result: Err(Failure::TimedOut) };
        let at = self.now + Duration::from_millis(600);
        self.input_at(from, at, Input::Event(failure));
        if self.arrives(from, to) {
            let delay = self.latency();
            if let Some(process) = &self.nodes[&to].process {
                let target = process.incarnation;
                let what = Input::Request { from, incarnation, correlation, request };
                self.at(delay, Happening::To { node: to, incarnation: target, what });
            } else {
                let refused = Event::Response { correlation, result: Err(Failure::Disconnected) };
                let at = self.now + delay;
                self.input_at(from, at, Input::Event(refused));
            }
        }
    }

    fn reply(&mut self, id: NodeId, to: u64, mut response: Response) -> Verdict {
        let Requester { node, incarnation, correlation } =
            self.process(id).asked.remove(&to).expect("asked, and answered once");
        self.promises.replied(id, node, &response)?;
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
        if self.arrives(id, node) {
            let delay = self.latency();
            let what = Input::Event(Event::Response { correlation, result: Ok(response) });
            self.at(delay, Happening::To { node, incarnation, what });
        }
        Ok(())
    }
}

fn is_barrier(effect: &Effect) -> bool {
    matches!(effect, Effect::Persist(_) | Effect::Truncate { .. } | Effect::Reset { .. })
}

/// Each record is a segment of one byte.
fn segment(entry: &Entry) -> (Offset, u64) {
    (entry.header.last.plus(1), 1)
}

/// The size of every snapshot.
const SNAPSHOT_BYTES: u64 = 300;
