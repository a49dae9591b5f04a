//! The state of the share leader's task.

use std::collections::VecDeque;
use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use config::Config;
use config::share::GroupSettings;
use coordinator::share_partition::{Member, Sessions, SharePartition, Token};
use metadata::Image;
use protocol::{LeaderEpoch, Monotonic, Now, Str, TopicIdPartition};
use runtime::{Env, Fact, Post, ShareStep, TaskHandle};

use super::message::{Connection, FetchParams, LoadId, Message, PartitionEvent, RequestResult, Responder};
use crate::image::ImageCell;
use crate::shard::requests::RequestId;
use crate::shard::{ShardMessage, Shards};
use crate::share_state::StateClient;

/// The other parts of the broker that the task uses.
#[derive(Clone)]
pub struct BrokerParts {
    pub env: Env,
    pub config: Arc<Config>,
    pub image: ImageCell,
    pub shards: Shards,
    pub coordinators: StateClient,
}

/// The task that owns all share-partitions and share sessions of this broker.
pub struct LeaderTask {
    pub broker: BrokerParts,
    /// Sends to the task's own inbox.
    pub sender: Post<Message>,
    pub now: Now,
    /// Invariant: according to this image, the broker leads every entry of `partitions`, in the leader epoch in which
    /// the entry was loaded.
    pub image: Arc<Image>,
    pub sessions: Sessions<Connection>,
    pub partitions: SortedMap<LoadId, HostedPartition>,
    /// An index of `partitions` by group and topic partition.
    pub groups: SortedMap<Str, SortedMap<TopicIdPartition, LoadId>>,
    /// The requests that have not been answered yet.
    pub requests: SortedMap<Token, PendingRequest>,
    /// The subset of `requests` that is still looking for records.
    pub fetches: SortedMap<Token, PendingFetch>,
    /// The entry of `fetches` for each member. A member has at most one.
    pub fetch_by_member: SortedMap<Member, Token>,
    pub deadlines: SortedSet<(Monotonic, WorkItem)>,
    /// The share-partitions and requests that have changed. They are processed before the next message.
    pub work_queue: VecDeque<WorkItem>,
    /// The last number that was used as a request token or a [`LoadId`].
    pub last_id: u64,
}

/// A share-partition or a request that has a deadline or needs processing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum WorkItem {
    Partition(LoadId),
    Request(Token),
}

impl LeaderTask {
    pub fn new(broker: BrokerParts, sender: Post<Message>) -> Self {
        Self {
            sender,
            now: broker.env.now(),
            image: broker.image.load(),
            sessions: Sessions::new(config::share::sessions_max(&broker.config)),
            broker,
            partitions: SortedMap::new(),
            groups: SortedMap::new(),
            requests: SortedMap::new(),
            fetches: SortedMap::new(),
            fetch_by_member: SortedMap::new(),
            deadlines: SortedSet::new(),
            work_queue: VecDeque::new(),
            last_id: 0,
        }
    }

    pub(crate) fn hosted_mut(&mut self, id: LoadId) -> &mut HostedPartition {
        self.partitions.get_mut(&id).expect("the share-partition is hosted")
    }

    /// Runs a future in a separate task, and delivers its result as an event for the share-partition.
    pub(crate) fn spawn_partition_task(
        &self,
        id: LoadId,
        event: impl Future<Output = PartitionEvent> + Send + 'static,
    ) -> TaskHandle {
        let sender = self.sender.clone();
        self.broker.env.spawn_detached("share-state", async move { sender.post(Message::Partition(id, event.await)) })
    }
}

/// The properties of a share-partition that stay the same while it is loaded.
#[derive(Clone, Debug)]
pub struct PartitionIdentity {
    pub group: Str,
    pub partition: TopicIdPartition,
    pub leader_epoch: LeaderEpoch,
    /// The shard that owns the partition's log.
    pub shard: usize,
}

impl std::fmt::Display for PartitionIdentity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&coordinator::share_key(&self.group, self.partition.topic_id, self.partition.partition))
    }
}

/// A share-partition on this broker, with the fetches that wait for it.
pub struct HostedPartition {
    pub identity: PartitionIdentity,
    pub settings: GroupSettings,
    /// The state machine, or `None` while the state is loading.
    pub machine: Option<SharePartition>,
    pub state_epoch: i32,
    /// The task that runs the latest request to the share coordinator.
    pub coordinator_task: TaskHandle,
    /// The share-partition's entry in [`LeaderTask::deadlines`].
    pub deadline: Option<Monotonic>,
    /// The read in progress. Only one fetch reads at a time, because the next one starts where that one stops.
    pub reading: Option<ReadInFlight>,
    /// The ID of the latest read, as long as the shard may have a watch for it. A watch reports new records.
    pub watch: Option<RequestId>,
    /// Nothing is readable at or above this offset until the watch reports a change.
    pub readable_end: Option<i64>,
    /// The average number of bytes per offset in the latest read. It is used to size the next read.
    pub bytes_per_offset: Option<usize>,
    /// The fetches that wait for something to read, oldest first.
    pub waiting: SortedSet<Token>,
    /// The fetches that found records here, but fewer bytes than their `MinBytes`.
    pub waiting_for_more: SortedSet<Token>,
}

#[derive(Clone, Copy, Debug)]
pub struct ReadInFlight {
    pub token: Token,
    pub from: i64,
    pub reads_committed: bool,
}

impl HostedPartition {
    /// The offset at which a new read could find records to acquire. `None` if there is none, or if the share-partition
    /// is loading or already being read.
    pub(crate) fn next_read_offset(&self) -> Option<i64> {
        if self.reading.is_some() {
            return None;
        }
        self.machine.as_ref()?.view().next.filter(|next| self.readable_end.is_none_or(|end| *next < end))
    }

    /// Removes the watch from the shard. Without a watch, the end of the log is no longer known.
    pub fn unwatch(&mut self, shards: &Shards) {
        self.readable_end = None;
        if let Some(request) = self.watch.take() {
            shards.post(self.identity.shard, ShardMessage::Unwatch(request));
        }
    }

    /// Reports a step of a loaded share-partition to the simulator's checks, if any are observing this broker.
    pub fn report(&self, env: &Env, step: impl FnOnce() -> ShareStep) {
        if env.observed() && self.machine.is_some() {
            let TopicIdPartition { topic_id, partition } = self.identity.partition;
            env.report(Fact::Share { group: self.identity.group.clone(), topic_id, partition, step: step() });
        }
    }
}

/// A request that has not been answered yet.
pub struct PendingRequest {
    pub member: Member,
    pub result: RequestResult,
    /// The number of partitions whose acknowledgements have no result yet.
    pub outstanding_acks: usize,
    pub responder: Responder,
}

/// A ShareFetch that is looking for records. It reads one partition at a time, so that it never reads more than it can
/// acquire.
pub struct PendingFetch {
    pub params: FetchParams,
    /// The share-partitions of the fetch, except those that have failed.
    pub partitions: SortedSet<LoadId>,
    /// The share-partitions from which this fetch tries to acquire records next.
    pub to_read: VecDeque<LoadId>,
    /// The share-partition that it is reading.
    pub reading: Option<LoadId>,
    /// The bytes that it found in each share-partition but did not acquire, because their sum was below `MinBytes`.
    pub below_min_bytes: SortedMap<LoadId, usize>,
    /// The total size of the records that it has acquired.
    pub bytes: usize,
}

impl PendingFetch {
    /// Stops requiring `MinBytes`, and schedules the share-partitions that had too few bytes to be read again.
    pub(crate) fn waive_min_bytes(&mut self) {
        self.params.min_bytes = 0;
        self.to_read.extend(std::mem::take(&mut self.below_min_bytes).into_keys());
    }
}
