//! The interface to the shards of a broker.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use config::Config;
use coordinator::share_state;
use protocol::topics::SHARE_GROUPS_TOPIC;
use protocol::{NodeId, TopicIdPartition, Uuid};
use runtime::{Env, Post, inbox};
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};

use super::checkpoint;
use super::cleaning::cleaner::Cleaner;
use super::context::Lifecycle;
use super::directories::{Directories, Directory, FatalCallback, Storage};
use super::file_limits::FileLimits;
use super::gate::Gate;
use super::message::{ShardMessage, ShardSender, owner};
use super::produce_order::ProduceOrder;
use super::requests::RequestId;
use super::requests::directories::DirectoryRequest;
use super::requests::fetch::{DelayedFetch, Fetch, FetchTicket, ReplyTo};
use super::requests::groups::{GroupReplyTo, GroupRequest};
use super::sessions::Sessions;
use super::state::{Shard, Start};
use super::throttles::ReplicationThrottle;
use super::vitals::CleanerVitals;
use crate::controller_link;
use crate::file_budget::FileBudget;
use crate::image::Subscriber;

/// The maximum number of concurrent timestamp lookups. Each holds up to a megabyte of its log in memory.
const LOOK_UPS_MAX: usize = 16;

/// What the shards are started with.
pub struct Settings<L = controller_link::Handle> {
    pub env: Env,
    pub node: NodeId,
    pub config: Arc<Config>,
    pub storage: Storage,
    /// The link to the controller, which also knows the broker epoch.
    pub lifecycle: L,
    /// Called when a log fails, or cannot be closed.
    pub fatal: FatalCallback,
    /// Whether this node coordinates transactions. If not, transaction state that Kafka left on disk stays unchanged.
    pub transactions: bool,
}

impl<L> std::fmt::Debug for Settings<L> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Settings of node {}", self.node)
    }
}

/// The interface to a broker's shards. Clones are cheap and refer to the same shards.
#[derive(Clone)]
pub struct Shards {
    shared: Arc<Shared>,
    sessions: Sessions,
}

struct Shared {
    env: Env,
    node: NodeId,
    senders: Arc<[ShardSender]>,
    checkpoints: Arc<[Post<checkpoint::Report>]>,
    directories: Arc<Directories>,
    requests: AtomicU64,
    look_ups: Semaphore,
    cleaner: Arc<Cleaner>,
    produce_order: Arc<ProduceOrder>,
    file_limits: FileLimits,
}

impl std::fmt::Debug for Shards {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Shards({})", self.shared.senders.len())
    }
}

impl Shards {
    /// Starts the shards. They do nothing before the first image. Once all logs that it assigns are open, they call
    /// [`Lifecycle::ready`].
    pub fn start(settings: Settings<impl Lifecycle>) -> Self {
        let room = FileBudget::of(&settings.config).room();
        let only = Directory {
            name: settings.config.layout().for_metadata,
            id: Uuid::ZERO,
            storage: settings.storage.clone(),
        };
        Self::start_within(settings, vec![only], None, &room, Arc::new([Arc::default()]))
    }

    /// Like [`start`](Self::start), for several log directories. `link` reports their state to the controller, and each
    /// log takes a file descriptor permit from `room`. `is_disk_full` has a flag for each directory: while it is set,
    /// obsolete files there are deleted without delay.
    pub(crate) fn start_within(
        settings: Settings<impl Lifecycle>,
        directories: Vec<Directory>,
        link: Option<controller_link::Handle>,
        room: &Arc<Semaphore>,
        is_disk_full: Arc<[Arc<AtomicBool>]>,
    ) -> Self {
        let Settings { env, node, config, lifecycle, fatal, transactions, .. } = settings;
        let lifecycle: Arc<dyn Lifecycle> = Arc::new(lifecycle);
        let count = usize::try_from(config.numbers.shards).unwrap_or(1).max(1);
        let unready = Arc::new(AtomicUsize::new(count));

        // The inboxes need no bound: connections limit their requests in flight, which in turn limits disk completions
        // and responses.
        let (senders, inboxes): (Vec<_>, Vec<_>) = (0..count).map(|_| inbox(usize::MAX)).unzip();
        let senders: Arc<[ShardSender]> = senders.into();

        let directories = Directories::new(&env, &config, directories, link, Arc::clone(&senders), Arc::clone(&fatal));
        let directories = Arc::new(directories);
        let checkpoints: Arc<[_]> =
            (0..directories.all.len()).map(|index| checkpoint::start(&env, &directories, index)).collect();

        let slots = usize::try_from(config.numbers.max_incremental_fetch_session_cache_slots).unwrap_or(usize::MAX);
        let sessions = Sessions::of_shards(slots, env.rng("fetch-sessions"), Arc::clone(&senders));
        let cleaner = Arc::new(Cleaner::new(env.clone(), Arc::clone(&config), senders.to_vec()));
        let file_limits = FileLimits::new(FileBudget::of(&config), room, count, is_disk_full);
        let [leader, follower] = ["leader", "follower"].map(|side| ReplicationThrottle::new(&config, side));

        // `Shard::new` reserves descriptors for existing logs, so all shards have theirs before any gets an image.
        for (index, inbox) in inboxes.into_iter().enumerate() {
            let shard = Shard::new(Start {
                index,
                count,
                env: env.clone(),
                node,
                config: Arc::clone(&config),
                directories: Arc::clone(&directories),
                lifecycle: Arc::clone(&lifecycle),
                fatal: Arc::clone(&fatal),
                shards: Arc::clone(&senders),
                checkpoints: checkpoints.clone(),
                unready: Arc::clone(&unready),
                sessions: sessions.clone(),
                leader_throttle: leader.clone(),
                follower_throttle: follower.clone(),
                cleaner: Arc::clone(&cleaner),
                transactions,
                file_limits: file_limits.clone(),
            });
            env.spawn_detached("shard", shard.run(inbox));
        }

        let requests = AtomicU64::new(0);
        let look_ups = Semaphore::new(LOOK_UPS_MAX);
        let shared = Shared {
            env,
            node,
            senders,
            checkpoints,
            directories,
            requests,
            look_ups,
            cleaner,
            produce_order: Arc::default(),
            file_limits,
        };
        Self { shared: Arc::new(shared), sessions }
    }

    /// Passes every new image to all shards, once a controller has recorded which logs are missing.
    pub fn subscriber(&self) -> Subscriber {
        let senders = Arc::clone(&self.shared.senders);
        let mut gate = Gate::new(self.shared.env.clone(), self.shared.node, Arc::clone(&self.shared.directories));
        Box::new(move |changed| {
            let Some(changed) = gate.admit(changed) else { return };
            for shard in senders.iter() {
                shard.post(ShardMessage::Image(changed.clone()));
            }
        })
    }

    pub fn count(&self) -> usize {
        self.shared.senders.len()
    }

    /// The shard that owns a partition. It depends on the topic's name: a topic that is created again under the same
    /// name goes to the shard that still has to remove the old one.
    pub fn owner(&self, topic: &str, partition: i32) -> usize {
        if self.shared.senders.len() == 1 { 0 } else { owner(topic, partition, self.shared.senders.len()) }
    }

    /// Sends a message to the shard with this index.
    pub(crate) fn post(&self, index: usize, message: ShardMessage) {
        self.shared.senders[index].post(message);
    }

    /// Passes a request about a group to the shard of its coordinator.
    pub(crate) fn coordinate(
        &self,
        index: usize,
        partition: TopicIdPartition,
        request: GroupRequest,
        reply: GroupReplyTo,
    ) {
        self.shared.senders[index].post(ShardMessage::Coordinate { partition, request, reply });
    }

    /// Passes a request about a share-partition to the shard of its share coordinator.
    pub(crate) fn coordinate_share_state(
        &self,
        partition: TopicIdPartition,
        request: Box<share_state::Request>,
        reply: oneshot::Sender<share_state::Response>,
    ) {
        let index = self.owner(SHARE_GROUPS_TOPIC, partition.partition);
        self.shared.senders[index].post(ShardMessage::CoordinateShareState { partition, request, reply });
    }

    /// Hands a fetch to the shard named in its ticket, which keeps it until it completes.
    pub(crate) fn delay_fetch(&self, ticket: FetchTicket, fetch: Box<dyn DelayedFetch>) {
        self.shared.senders[ticket.shard].post(ShardMessage::DelayFetch(ticket, fetch));
    }

    /// Asks the shard with this index to read the partitions of a fetch.
    pub(crate) fn read(&self, index: usize, fetch: Fetch<ReplyTo>) {
        self.shared.senders[index].post(ShardMessage::ReadPartitions(fetch));
    }

    /// Drops a delayed fetch without a response.
    pub(crate) fn abandon(&self, ticket: FetchTicket) {
        self.shared.senders[ticket.shard].post(ShardMessage::AbandonFetch(ticket));
    }

    pub(crate) fn directories(&self) -> &Directories {
        &self.shared.directories
    }

    pub(crate) fn ask_about_directories(&self, index: usize, request: DirectoryRequest) {
        self.shared.senders[index].post(ShardMessage::Directory(request));
    }

    /// The metrics of the log cleaner.
    pub fn cleaner(&self) -> CleanerVitals {
        self.shared.cleaner.vitals()
    }

    pub(crate) fn produce_order(&self) -> &Arc<ProduceOrder> {
        &self.shared.produce_order
    }

    pub const fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// Waits until `count` timestamp lookups may start. They count as running until the permit is dropped.
    pub(crate) async fn may_look_up(&self, count: usize) -> SemaphorePermit<'_> {
        let count = count.min(LOOK_UPS_MAX) as u32;
        self.shared.look_ups.acquire_many(count).await.expect("the semaphore is never closed")
    }

    /// A new id that is unique among this broker's requests.
    pub fn request_id(&self) -> RequestId {
        RequestId(self.shared.requests.fetch_add(1, Ordering::Relaxed))
    }

    /// Whether every log that needed recovery has been recovered. A broker opens its logs only after it has registered.
    pub fn has_recovered(&self) -> bool {
        self.shared.file_limits.has_recovered()
    }

    /// Shuts down cleanly: the shards refuse requests, flush and close their logs, and write the checkpoints.
    /// Afterwards the caller may call [`storage::LogDir::mark_clean`], if they [had recovered](Self::has_recovered) and
    /// [`Settings::fatal`] was not called.
    pub async fn stop(&self) {
        let mut stopped = Vec::new();
        for shard in self.shared.senders.iter() {
            let (sender, receiver) = oneshot::channel();
            shard.post(ShardMessage::Stop(sender));
            stopped.push(receiver);
        }
        for receiver in stopped {
            drop(receiver.await);
        }

        // The shards have reported their final offsets, so the last checkpoints can be written.
        for writer in self.shared.checkpoints.iter() {
            let (sender, receiver) = oneshot::channel();
            writer.post(checkpoint::Report::Stop(sender));
            drop(receiver.await);
        }
    }
}
