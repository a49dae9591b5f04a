//! The inbox of a shard. It takes a [`ShardMessage`], or one of the messages that only this crate sends.

use coordinator::share_state;
use protocol::{Offset, TopicIdPartition};
use runtime::Post;
use storage::Scrubbed;
use tokio::sync::oneshot;

use super::cleaning::request::LogId;
use super::message::ShardMessage;
use super::repair::request::RepairRequest;
use super::requests::directories::DirectoryRequest;
use super::requests::fetch::{Fetch, FetchReply, FetchTicket, KeptFetch, ReplyTo};
use super::requests::groups::{GroupReplyTo, GroupRequest};

pub enum Mail {
    Message(ShardMessage),
    /// A request about a group, for the partition of `__consumer_offsets` that has its records.
    Coordinate {
        partition: TopicIdPartition,
        request: GroupRequest,
        reply: GroupReplyTo,
    },
    /// A request about a share-partition, for the partition of `__share_group_state` that has its records.
    CoordinateShareState {
        partition: TopicIdPartition,
        request: Box<share_state::Request>,
        reply: oneshot::Sender<share_state::Response>,
    },
    /// A fetch that this shard is to keep until its response is due.
    KeepFetch(FetchTicket, Box<dyn KeptFetch>),
    /// The connection of a kept fetch has ended.
    AbandonFetch(FetchTicket),
    /// Partitions of a fetch that another shard keeps, or a read of a share-partition.
    ReadPartitions(Fetch<ReplyTo>),
    /// What a partition of another shard has for a kept fetch.
    FetchReply(FetchTicket, Box<FetchReply>),
    /// The checkpoint has the lower first dirty offsets of these logs.
    CleanerCheckpointStored(Vec<LogId>),
    /// The checkpoint of this log directory has these recovery points.
    Checkpointed(usize, Vec<(TopicIdPartition, Offset)>),
    /// This log directory is offline now.
    DirectoryFailed(usize),
    Directory(DirectoryRequest),
    Repair(LogId, RepairRequest),
    /// A step of the scrubber has ended.
    Scrubbed(LogId, Scrubbed),
}

/// Sends to one shard.
#[derive(Clone, Debug)]
pub struct ShardPost(pub Post<Mail>);

impl ShardPost {
    pub fn post(&self, message: ShardMessage) {
        self.0.post(Mail::Message(message));
    }
}

impl ReplyTo {
    /// Sends a reply through an inbox. `shards` are all of the broker.
    pub fn post(&self, shards: &[ShardPost], reply: FetchReply) {
        match self {
            Self::Keeper(ticket) => shards[ticket.shard].0.post(Mail::FetchReply(*ticket, Box::new(reply))),
            Self::Inbox(post) => post.post(reply),
            Self::SharePartition(callback) => callback.0(reply),
        }
    }
}
