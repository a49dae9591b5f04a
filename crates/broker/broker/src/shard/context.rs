//! What a shard lends to its partitions during a step.

use std::collections::VecDeque;
use std::sync::Arc;

use config::Config;
use metadata::controller::LogReport;
use protocol::{BrokerEpoch, NodeId, Now, TopicIdPartition};
use replication::{Effects, SessionEntry, Token};
use runtime::cause::{self, Cause};
use runtime::{Env, Inbox, Post};

use super::allowance::Allowance;
use super::checkpoint::LogStart;
use super::conditions::Past;
use super::directories::Directories;
use super::mail::ShardPost;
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

    /// An id that no producer has; `None` if none is available yet.
    fn take_producer_id(&self) -> Option<i64> {
        None
    }

    /// Asks the controller to change an ISR.
    fn alter_partition(&self, alter: IsrChange);

    /// Tells the controller that the log of a replica is corrupt, or is no longer.
    fn report_corruption(&self, _replica: TopicIdPartition, _is_corrupt: bool) {}

    /// Tells the controller the state of a log. `None` if no election needs it.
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

/// What a shard lends to its partitions.
pub struct Context {
    pub env: Env,
    pub node: NodeId,
    pub config: Arc<Config>,
    pub lifecycle: Arc<dyn Lifecycle>,
    pub post: ShardPost,
    /// The index of this shard in `shards`.
    pub shard: usize,
    pub shards: Arc<[ShardPost]>,
    /// The replies of this shard's partitions to the fetches that it keeps.
    pub replies: VecDeque<QueuedReply>,
    pub directories: Arc<Directories>,
    pub allowance: Allowance,
    pub now: Now,
    pub next_token: u64,
    /// A buffer for the effects of one step; empty between steps.
    pub effects: Effects,
    /// Partitions that took a step since the last call of `look_after`.
    pub touched: Vec<TopicIdPartition>,
    /// New watches, which the shard adds to its list of watches by request.
    pub watches: Vec<NewWatch>,
    /// Whether this node coordinates transactions.
    pub transactions: bool,
    /// Markers for the leaders of partitions, from the coordinators of transactions.
    pub markers: Vec<Markers>,
    /// Requests for the coordinators of transactions, from partitions that got transactional batches.
    pub verifications: Vec<Verify>,
    /// Coordinators that have loaded their groups.
    pub moves: Vec<Move>,
    /// Look-ups by time that come back from another thread. Each wakes the shard with a ListOffsets without parts.
    pub scans: (Post<Unfinished>, Inbox<Unfinished>),
    /// New log starts for the checkpoint.
    pub starts: Vec<LogStart>,
    /// The reason why the broker must stop, if there is one.
    pub fatal: Option<String>,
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
    /// Takes a log directory offline, or else ends the broker.
    pub fn fail_directory(&mut self, directory: usize, why: String) {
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

    /// Like [`Sessions::changed`].
    pub fn session_changed(&mut self, place: SessionEntry, wakes: bool) {
        if let Some(waiting) = self.sessions.mark(place, wakes) {
            self.reply(&waiting, FetchReply::Changed);
        }
    }

    pub fn token(&mut self) -> Token {
        self.next_token += 1;
        Token(self.next_token)
    }
}

/// The reply of a partition to a fetch that its own shard keeps.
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
