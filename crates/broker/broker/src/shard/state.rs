//! The state of a shard and its partitions.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use collections::{SortedMap, SortedSet};
use config::{Config, MemoryLimits};
use metadata::Image;
use protocol::{Monotonic, NodeId, TopicIdPartition, TopicPartition, Uuid};
use rand_chacha::ChaCha8Rng;
use replication::{Brokers, Event, Token};
use runtime::{Env, FatalError, Post};
use smallvec::SmallVec;
use storage::MovableDisk;
use tokio::sync::oneshot;
use transport::client::Channel;

use super::admission::Admission;
use super::backlog::{Backlog, Slice};
use super::checkpoint::Report;
use super::cleaning::cleaner::Cleaner;
use super::conditions::Past;
use super::context::{Context, Lifecycle};
use super::copying::source::{Source, SourceResponse};
use super::directories::{Directories, FatalCallback, Place};
use super::file_limits::FileLimits;
use super::message::ShardSender;
use super::mover::Cancel;
use super::partition::state::HostedPartition;
use super::repair::state::{Reopening, ScrubState};
use super::requests::RequestId;
use super::requests::fetch::{DelayedFetch, Fetch, FetchTicket, Reads, ReplyTo};
use super::requests::offsets::{ListOffset, OffsetReply};
use super::requests::produce::{ProducePart, ProduceReply};
use super::sessions::Sessions;
use super::tails::Tails;
use super::throttles::ReplicationThrottle;
use super::vitals::Traffic;

/// What a shard is started with.
pub struct Start {
    pub index: usize,
    pub count: usize,
    pub env: Env,
    pub node: NodeId,
    pub config: Arc<Config>,
    pub directories: Arc<Directories>,
    pub lifecycle: Arc<dyn Lifecycle>,
    pub fatal: FatalCallback,
    pub shards: Arc<[ShardSender]>,
    pub checkpoints: Arc<[Post<Report>]>,
    /// The number of shards that are not ready yet.
    pub unready: Arc<AtomicUsize>,
    pub sessions: Sessions,
    pub leader_throttle: ReplicationThrottle,
    pub follower_throttle: ReplicationThrottle,
    pub cleaner: Arc<Cleaner>,
    pub transactions: bool,
    pub file_limits: FileLimits,
}

pub struct Shard {
    pub ctx: Context,
    pub index: usize,
    pub count: usize,
    pub placement: Placement,
    pub fatal: FatalCallback,
    /// The checkpoint writer of each log directory.
    pub checkpoints: Arc<[Post<Report>]>,
    pub random: ChaCha8Rng,
    /// `None` before the first image.
    pub image: Option<Arc<Image>>,
    pub brokers: Arc<Brokers>,
    pub slots: SortedMap<TopicIdPartition, Slot>,
    /// Partition names whose old directories are being removed.
    pub pending_removals: SortedMap<TopicPartition, PendingRemoval>,
    /// Logs that are being opened although their partition was removed.
    pub removed_while_opening: SortedMap<TopicIdPartition, TopicPartition>,
    /// Partition names whose logs this process has removed. The checkpoints of the previous process do not apply to
    /// later logs with these names.
    pub removed_names: SortedSet<TopicPartition>,
    /// Logs whose topic id was taken from the metadata, because their `partition.metadata` has none.
    pub recovered_topic_ids: SortedSet<TopicPartition>,
    /// Repaired logs that were closed, until they are open again.
    pub reopenings: SortedMap<TopicIdPartition, Reopening>,
    /// The number of attempts to open a log so far.
    pub openings: u64,
    pub admission: Admission,
    /// The next deadline of each partition that has one.
    pub timers: SortedSet<(Monotonic, TopicIdPartition)>,
    /// The watches of each waiting fetch.
    pub watching: SortedMap<RequestId, SmallVec<(TopicIdPartition, Token), 2>>,
    /// The delayed fetches, ordered by deadline.
    pub delayed_fetches: SortedMap<FetchTicket, Box<dyn DelayedFetch>>,
    /// Invariant: no later than the earliest pending deadline in `delayed_fetches`.
    pub next_fetch_deadline: Monotonic,
    /// A reusable buffer for the reads that a delayed fetch asks for. It is empty between steps.
    pub reads: Reads,
    pub slice: Slice,
    pub backlog: Backlog,
    pub tails: Tails,
    /// The replica fetchers, by leader and index. There are several per leader only with simulated thread pools.
    pub sources: SortedMap<(NodeId, usize), Source>,
    /// A reusable buffer for the partitions of one fetch response from a leader. It is empty between messages.
    pub fetched: Vec<(TopicIdPartition, SourceResponse)>,
    pub generations: u64,
    /// The connections over which transaction coordinators send markers.
    pub marker_channels: SortedMap<NodeId, Channel>,
    /// The connections to transaction coordinators.
    pub coordinator_channels: SortedMap<NodeId, Channel>,
    pub next_high_watermarks: Monotonic,
    pub next_recovery_points: Monotonic,
    pub next_expiry: Monotonic,
    pub next_retention: Monotonic,
    pub scrub: ScrubState,
    pub cleaner: Arc<Cleaner>,
    /// Whether the log cleaner has asked for the list of logs.
    pub has_surveyed: bool,
    /// The number of shards that are not ready, or `None` once this shard is ready.
    pub unready: Option<Arc<AtomicUsize>>,
    /// The traffic of partitions that were removed.
    pub gone: Traffic,
    pub stopping: Option<Stopping>,
}

#[derive(Default)]
pub struct PendingRemoval {
    /// The number of tasks that still use a directory of this name.
    pub tasks: usize,
    /// The new partition of the same name, whose log is opened once those tasks have ended.
    pub waiting: Option<TopicIdPartition>,
}

/// The log directories of a shard's replicas, as indexes of [`Directories::all`].
#[derive(Default)]
pub struct Placement {
    pub places: SortedMap<TopicPartition, usize>,
    /// The future logs that become the logs of their partitions when those are opened.
    pub promotions: SortedMap<TopicPartition, String>,
    /// The target directories of requested moves that cannot start yet.
    pub requested_moves: SortedMap<TopicIdPartition, usize>,
    /// The running moves.
    pub moves: SortedMap<TopicIdPartition, ReplicaMove>,
    /// The replicas that are offline because of a directory.
    pub offline: SortedSet<TopicIdPartition>,
    /// The replicas whose log is missing, until they may be opened.
    pub missing: SortedSet<TopicIdPartition>,
    /// The replicas whose missing log is being copied from the leader.
    pub copying: SortedSet<TopicIdPartition>,
}

pub struct ReplicaMove {
    pub name: TopicPartition,
    pub disk: MovableDisk,
    pub from: usize,
    pub to: usize,
    /// The id in the name of the future log.
    pub id: Uuid,
    pub stage: MoveStage,
    pub cancel: Option<oneshot::Sender<Cancel>>,
}

pub enum MoveStage {
    Copying,
    /// The controller is being told the new directory. Holds the sender that resumes the move once the metadata shows
    /// it.
    Announced(Option<oneshot::Sender<()>>),
    /// The move can no longer be cancelled, so a removal of its replica has to wait.
    Switching {
        is_removed: bool,
    },
    Cancelled,
}

/// A partition that is assigned to this broker.
pub enum Slot {
    /// The log is being opened.
    Opening {
        opening: u64,
        name: TopicPartition,
        /// `None` while an earlier log of the same name is being removed.
        place: Option<Place>,
        waiting: Vec<Waiting>,
    },
    /// The log is open. The requests wait for a new leader to start serving.
    Open(Box<HostedPartition>, Vec<Waiting>),
    /// The log is offline or could not be opened. If it only lacks disk space or a descriptor, [`Admission`] retries.
    Failed,
}

/// A request that waits until its partition can serve it.
pub enum Waiting {
    Produce { acks: i16, part: ProducePart, reply: Post<ProduceReply> },
    Fetch(Fetch<ReplyTo>),
    ListOffset(ListOffset, Post<OffsetReply>),
}

impl Shard {
    pub fn new(start: Start) -> Self {
        let now = start.env.now();
        Self {
            random: start.env.rng(&format!("shard-{}", start.index)),
            slice: Slice::begin(&start.env),
            backlog: Backlog::default(),
            tails: Tails::new(MemoryLimits::of(&start.config.given).tails / start.count),
            ctx: Context {
                env: start.env,
                node: start.node,
                config: start.config,
                lifecycle: start.lifecycle,
                shard_sender: start.shards[start.index].clone(),
                shard: start.index,
                shards: start.shards,
                replies: VecDeque::new(),
                directories: Arc::clone(&start.directories),
                file_limits: start.file_limits.clone(),
                now,
                next_token: 0,
                effects: Vec::new(),
                touched: Vec::new(),
                scans: runtime::inbox(usize::MAX),
                starts: Vec::new(),
                watches: Vec::new(),
                transactions: start.transactions,
                markers: Vec::new(),
                moves: Vec::new(),
                verifications: Vec::new(),
                fatal: None,
                sessions: start.sessions,
                leader_throttle: start.leader_throttle,
                follower_throttle: start.follower_throttle,
                isr_shrinks: 0,
                isr_expands: 0,
                past: Past::default(),
            },
            index: start.index,
            count: start.count,
            placement: Placement::default(),
            fatal: start.fatal,
            checkpoints: start.checkpoints,
            image: None,
            brokers: Arc::default(),
            slots: SortedMap::new(),
            pending_removals: SortedMap::new(),
            removed_while_opening: SortedMap::new(),
            removed_names: SortedSet::new(),
            recovered_topic_ids: SortedSet::new(),
            reopenings: SortedMap::new(),
            openings: 0,
            admission: Admission::new(start.file_limits, &start.directories, start.index, start.count),
            timers: SortedSet::new(),
            delayed_fetches: SortedMap::new(),
            next_fetch_deadline: Monotonic::NEVER,
            reads: Reads::new(),
            watching: SortedMap::new(),
            sources: SortedMap::new(),
            fetched: Vec::new(),
            generations: 0,
            marker_channels: SortedMap::new(),
            coordinator_channels: SortedMap::new(),
            next_high_watermarks: Monotonic::NEVER,
            next_recovery_points: Monotonic::NEVER,
            next_expiry: Monotonic::NEVER,
            scrub: ScrubState { next_at: Monotonic::NEVER, position: None },
            next_retention: Monotonic::NEVER,
            cleaner: start.cleaner,
            has_surveyed: false,
            unready: Some(start.unready),
            gone: Traffic::default(),
            stopping: None,
        }
    }

    /// Passes an event to the state machine of a partition, if its log is open.
    pub(crate) fn notify(&mut self, partition: TopicIdPartition, event: Event) {
        if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&partition) {
            hosted.run(&mut self.ctx, event);
        }
    }
}

/// The progress of a shard's shutdown.
pub struct Stopping {
    /// `None` once all logs are closed.
    pub done: Option<oneshot::Sender<()>>,
    /// The logs that wait to be closed.
    pub queue: VecDeque<TopicIdPartition>,
    /// The logs that are being closed, each with whether the close has been requested yet.
    pub closing: Vec<(TopicIdPartition, bool)>,
    /// How long to wait for running truncations. [`Monotonic::NEVER`] once that time has passed.
    pub truncation_deadline: Monotonic,
    /// The number of logs that failed to close, and the first error.
    pub failed: Option<(usize, FatalError)>,
}

impl Stopping {
    /// Adds a log to those that must be closed.
    pub fn close(&mut self, id: TopicIdPartition) {
        self.queue.push_back(id);
    }
}
