//! The fields of the task that owns the share-partitions.

use std::collections::VecDeque;
use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use config::Config;
use config::share::GroupSettings;
use coordinator::share_partition::{Member, Sessions, SharePartition, Token};
use metadata::Image;
use protocol::{LeaderEpoch, Monotonic, Now, Str, TopicIdPartition};
use runtime::{Env, Fact, Post, ShareStep, TaskHandle};

use super::message::{Answer, Connection, FetchTerms, LoadId, Message, News, Responder};
use crate::image::ImageCell;
use crate::shard::requests::RequestId;
use crate::shard::{ShardMessage, Shards};
use crate::share_state::StateClient;

/// The other parts of the broker.
#[derive(Clone)]
pub struct Node {
    pub env: Env,
    pub config: Arc<Config>,
    pub image: ImageCell,
    pub shards: Shards,
    pub coordinators: StateClient,
}

pub struct Leader {
    pub node: Node,
    pub post: Post<Message>,
    pub now: Now,
    /// Invariant: by this image the broker leads each of `partitions`, in the epoch of its load.
    pub image: Arc<Image>,
    pub sessions: Sessions<Connection>,
    pub partitions: SortedMap<LoadId, Hosted>,
    pub groups: SortedMap<Str, SortedMap<TopicIdPartition, LoadId>>,
    /// The requests without a response.
    pub requests: SortedMap<Token, Pending>,
    /// Those of them that still look for records.
    pub fetches: SortedMap<Token, Fetch>,
    pub fetch_of: SortedMap<Member, Token>,
    pub deadlines: SortedSet<(Monotonic, Subject)>,
    /// What has changed, and is looked at before the next message.
    pub changed: VecDeque<Subject>,
    /// The last number of a request or a load.
    pub serial: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Subject {
    Partition(LoadId),
    Request(Token),
}

impl Leader {
    pub fn new(node: Node, post: Post<Message>) -> Self {
        Self {
            post,
            now: node.env.now(),
            image: node.image.load(),
            sessions: Sessions::new(config::share::sessions_max(&node.config)),
            node,
            partitions: SortedMap::new(),
            groups: SortedMap::new(),
            requests: SortedMap::new(),
            fetches: SortedMap::new(),
            fetch_of: SortedMap::new(),
            deadlines: SortedSet::new(),
            changed: VecDeque::new(),
            serial: 0,
        }
    }

    pub fn hosted(&mut self, id: LoadId) -> &mut Hosted {
        self.partitions.get_mut(&id).expect("the share-partition is hosted")
    }

    /// Waits for news of a share-partition in another task.
    pub fn await_news(&self, id: LoadId, news: impl Future<Output = News> + Send + 'static) -> TaskHandle {
        let post = self.post.clone();
        self.node.env.spawn_detached("share-state", async move { post.post(Message::Partition(id, news.await)) })
    }
}

/// What does not change while a share-partition is hosted.
#[derive(Clone, Debug)]
pub struct Identity {
    pub group: Str,
    pub partition: TopicIdPartition,
    pub leader_epoch: LeaderEpoch,
    /// The shard that has the log.
    pub shard: usize,
}

impl std::fmt::Display for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&coordinator::share_key(&self.group, self.partition.topic_id, self.partition.partition))
    }
}

/// A share-partition, with the fetches that wait for it.
pub struct Hosted {
    pub identity: Identity,
    pub settings: GroupSettings,
    /// `None` while it loads.
    pub machine: Option<SharePartition>,
    pub state_epoch: i32,
    /// The task of its latest request to the share coordinator.
    pub call: TaskHandle,
    /// Its entry in [`Leader::deadlines`].
    pub deadline: Option<Monotonic>,
    /// One fetch reads at a time, since the next one begins where that has stopped.
    pub reading: Option<Reading>,
    /// The latest read, while the shard may have a watch for it.
    pub watch: Option<RequestId>,
    /// The log has nothing to read from this offset on, until the watch reports a change.
    pub readable_end: Option<i64>,
    /// The average of the latest read.
    pub bytes_per_offset: Option<usize>,
    /// The fetches that wait for something to read, the oldest first.
    pub waiting: SortedSet<Token>,
    /// The fetches that found less than their `MinBytes`.
    pub waiting_for_more: SortedSet<Token>,
}

#[derive(Clone, Copy, Debug)]
pub struct Reading {
    pub token: Token,
    pub from: i64,
    pub reads_committed: bool,
}

impl Hosted {
    /// Where a read could find records now.
    pub fn next_read(&self) -> Option<i64> {
        if self.reading.is_some() {
            return None;
        }
        self.machine.as_ref()?.view().next.filter(|next| self.readable_end.is_none_or(|end| *next < end))
    }

    pub fn unwatch(&mut self, shards: &Shards) {
        self.readable_end = None;
        if let Some(request) = self.watch.take() {
            shards.post(self.identity.shard, ShardMessage::Unwatch(request));
        }
    }

    pub fn report(&self, env: &Env, step: impl FnOnce() -> ShareStep) {
        if env.observed() && self.machine.is_some() {
            let TopicIdPartition { topic_id, partition } = self.identity.partition;
            env.report(Fact::Share { group: self.identity.group.clone(), topic_id, partition, step: step() });
        }
    }
}

pub struct Pending {
    pub member: Member,
    pub answer: Answer,
    /// How many partitions have not answered their acknowledgements.
    pub unanswered: usize,
    pub responder: Responder,
}

/// A request that looks for records. It reads one partition at a time, so it reads no more than it can take.
pub struct Fetch {
    pub terms: FetchTerms,
    /// Its share-partitions, without those that have failed.
    pub partitions: SortedSet<LoadId>,
    /// Those at which it looks next.
    pub due: VecDeque<LoadId>,
    pub reading: Option<LoadId>,
    /// The bytes that it has found and left, because they were less than `MinBytes` together.
    pub left: SortedMap<LoadId, usize>,
    /// The size of the records that it has got.
    pub bytes: usize,
}

impl Fetch {
    /// From now on any number of bytes is enough.
    pub fn take_any_size(&mut self) {
        self.terms.min_bytes = 0;
        self.due.extend(std::mem::take(&mut self.left).into_keys());
    }
}
