//! The parts of a shard that its partitions use while they handle an event.

use std::collections::VecDeque;
use std::sync::Arc;

use config::Config;
use metadata::controller::LogReport;
use protocol::{BrokerEpoch, NodeId, Now, TopicIdPartition};
use replication::{Effects, SessionEntry, Token};
use runtime::cause::{self, Cause};
use runtime::{Env, FatalError, Inbox, Post};

use super::checkpoint::LogStart;
use super::conditions::Past;
use super::directories::Directories;
use super::file_limits::FileLimits;
use super::message::ShardSender;
use super::partition::scan::Unfinished;
use super::requests::RequestId;
use super::requests::fetch::{FetchReply, FetchTicket, ReplyTo};
use super::requests::markers::Markers;
use super::requests::moves::Move;
use super::requests::verification::Verify;
use super::sessions::Sessions;
use super::throttles::ReplicationThrottle;
use crate::controller_link::{self, IsrChange};

/// What shards need from the broker's link to the controller.
pub trait Lifecycle: Send + Sync + 'static {
    /// The epoch of this broker's registration; [`BrokerEpoch::NONE`] before it has one.
    fn broker_epoch(&self) -> BrokerEpoch;

    /// An unused producer id, or `None` if none is available yet.
    fn take_producer_id(&self) -> Option<i64> {
        None
    }

    /// Asks the controller to change an ISR.
    fn alter_partition(&self, alter: IsrChange);

    /// Tells the controller whether the log of a replica is corrupt.
    fn report_corruption(&self, _replica: TopicIdPartition, _is_corrupt: bool) {}

    /// Tells the controller the state of a log, for use in leader elections. `None` if no election needs it.
    fn report_log(&self, _replica: TopicIdPartition, _report: Option<LogReport>) {}

    /// Reports that all logs which the first image assigns are open.
    fn ready(&self);
}

impl Lifecycle for controller_link::Handle {
    fn broker_epoch(&self) -> BrokerEpoch {
        self.status().epoch
    }

    fn take_producer_id(&self) -> Option<i64> {
        Self::take_producer_id(self)
    }

    fn alter_partition(&self, alter: IsrChange) {
        Self::alter_partition(self, alter);
    }

    fn report_corruption(&self, replica: TopicIdPartition, is_corrupt: bool) {
        Self::report_corruption(self, replica, is_corrupt);
    }

    fn report_log(&self, replica: TopicIdPartition, report: Option<LogReport>) {
        Self::report_log(self, replica, report);
    }

    fn ready(&self) {
        Self::ready(self);
    }
}

/// The state that all partitions of a shard share.
pub struct Context {
    pub env: Env,
    pub node: NodeId,
    pub config: Arc<Config>,
    pub lifecycle: Arc<dyn Lifecycle>,
    /// Sends messages to this shard.
    pub shard_sender: ShardSender,
    /// The index of this shard in `shards`.
    pub shard: usize,
    pub shards: Arc<[ShardSender]>,
    /// Replies from this shard's partitions to this shard's delayed fetches, which bypass the inbox.
    pub replies: VecDeque<QueuedReply>,
    pub directories: Arc<Directories>,
    pub file_limits: FileLimits,
    pub now: Now,
    pub next_token: u64,
    /// A reusable buffer for the effects of one state machine step. It is empty between steps.
    pub effects: Effects,
    /// Partitions that have handled an event since the last call of `finish_batch`.
    pub touched: Vec<TopicIdPartition>,
    /// Watches that have yet to be added to the shard's index by request.
    pub watches: Vec<NewWatch>,
    /// Whether this node coordinates transactions.
    pub transactions: bool,
    /// Transaction markers that the transaction coordinators want sent to partition leaders.
    pub markers: Vec<Markers>,
    /// Requests to verify transactional batches with their transaction coordinators (KIP-890).
    pub verifications: Vec<Verify>,
    /// Group coordinators whose loaded groups may belong to another partition of `__consumer_offsets`.
    pub moves: Vec<Move>,
    /// Timestamp lookups that return from another thread. Each wakes the shard with an empty ListOffsets message.
    pub scans: (Post<Unfinished>, Inbox<Unfinished>),
    /// New log start offsets that have yet to be sent to the checkpoint writers.
    pub starts: Vec<LogStart>,
    /// The reason why the broker must stop, if there is one.
    pub fatal: Option<FatalError>,
    pub sessions: Sessions,
    pub leader_throttle: ReplicationThrottle,
    pub follower_throttle: ReplicationThrottle,
    /// How many times a leader of this shard removed a member from its ISR.
    pub isr_shrinks: u64,
    /// How many times a leader of this shard added a member to its ISR.
    pub isr_expands: u64,
    pub past: Past,
}

impl Context {
    /// Takes a log directory offline, or stops the broker if it cannot run without that directory.
    pub fn fail_directory(&mut self, directory: usize, why: FatalError) {
        if !self.directories.take_offline(directory, &why) {
            self.fatal.get_or_insert(why);
        }
    }

    #[inline]
    pub fn reply(&mut self, to: &ReplyTo, reply: FetchReply) {
        match to {
            ReplyTo::Keeper(ticket) if ticket.shard == self.shard => {
                self.replies.push_back(QueuedReply { cause: cause::current(), ticket: *ticket, reply });
            }
            _ => to.post(&self.shards, reply),
        }
    }

    /// Like [`Sessions::changed`], but a delayed fetch of this shard is woken without a message.
    pub(crate) fn session_changed(&mut self, place: SessionEntry, wakes: bool) {
        if let Some(waiting) = self.sessions.mark(place, wakes) {
            self.reply(&waiting, FetchReply::Changed);
        }
    }

    pub fn token(&mut self) -> Token {
        self.next_token += 1;
        Token(self.next_token)
    }
}

/// The reply of a partition to a delayed fetch of the same shard.
pub struct QueuedReply {
    pub cause: Cause,
    pub ticket: FetchTicket,
    pub reply: FetchReply,
}

/// A request that has begun to watch a partition.
pub struct NewWatch {
    pub request: RequestId,
    pub partition: TopicIdPartition,
    pub token: Token,
}
