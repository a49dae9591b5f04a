//! The configuration of the controller, its events and effects, and its view.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::{LeaderEpoch, MetadataRecord as Record, NodeId, Offset, Str, Uuid};

use super::bootstrap;
use super::request::{Request, Response};

/// The configuration of the controller at its start. The comments name Kafka's properties.
#[derive(Clone, Debug)]
pub struct Config {
    /// `cluster.id`. Brokers of other clusters are refused.
    pub cluster_id: Str,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `metadata.max.idle.interval.ms`; `None` for 0, which disables NoOp records.
    pub idle_interval: Option<Duration>,
    /// `leader.imbalance.check.interval.seconds`; `None` without `auto.leader.rebalance.enable`.
    pub leader_imbalance_check_interval: Option<Duration>,
    /// `unclean.leader.election.interval.ms`.
    pub unclean_election_interval: Duration,
    /// `num.partitions`.
    pub num_partitions: i32,
    /// `default.replication.factor`.
    pub default_replication_factor: i16,
    /// `delete.topic.enable`.
    pub delete_topic_enable: bool,
    /// The values in this node's file that topics inherit, by the names of the broker's properties.
    pub topic_defaults: BTreeMap<Str, Str>,
    /// If this node is the quorum's only voter: the broker in the same process, and its incarnation. Another
    /// incarnation that is registered under this id has no valid session: its process must have ended, because this
    /// process uses its directory.
    pub lone_broker: Option<(NodeId, Uuid)>,
    /// The first records of an empty log; see [`bootstrap::records`].
    pub bootstrap: Vec<Record>,
    /// Whether an operator has said that the log lacks its latest committed changes.
    pub has_lost_changes: bool,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            cluster_id: Str::EMPTY,
            session_timeout: Duration::from_secs(9),
            idle_interval: Some(Duration::from_millis(500)),
            leader_imbalance_check_interval: Some(Duration::from_secs(300)),
            unclean_election_interval: Duration::from_secs(300),
            num_partitions: 1,
            default_replication_factor: 1,
            delete_topic_enable: true,
            topic_defaults: BTreeMap::new(),
            lone_broker: None,
            bootstrap: bootstrap::records(0, 1),
            has_lost_changes: false,
        }
    }
}

/// The number that the host gives a request, to find its sender.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestId(pub u64);

/// The number that the controller gives an append. It also rises from one term of leadership to the next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AppendId(pub u64);

/// What the controller receives.
#[derive(Clone, PartialEq, Debug)]
pub enum Event {
    /// This node leads `epoch`, and everything below `start` was replayed (KAFKA-15345). The first record that the
    /// controller appends gets the offset `start`, and it is the only writer until [`Event::Lost`].
    Elected {
        /// The controller epoch.
        epoch: LeaderEpoch,
        /// The offset of the next record.
        start: Offset,
    },
    /// An append got its offsets.
    Appended {
        ticket: AppendId,
        /// The offset of its last record.
        last: Offset,
    },
    /// Everything below `offset` is committed.
    Committed {
        /// The high watermark, exclusive.
        offset: Offset,
    },
    /// This node no longer leads `epoch`.
    Lost {
        /// The epoch of the matching [`Event::Elected`].
        epoch: LeaderEpoch,
    },
    /// A request arrived.
    Request { id: RequestId, request: Request },
    /// [`Controller::deadline`](super::Controller::deadline) has come.
    Tick,
}

/// What the host must do, in this order.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// Append `records` as one atomic batch in `epoch`, from the offset `base` on. Send the replies when the last
    /// record is committed.
    Append {
        /// The number for [`Event::Appended`].
        ticket: AppendId,
        epoch: LeaderEpoch,
        /// The offset of the first record.
        base: Offset,
        /// At least one.
        records: Vec<Record>,
        /// The responses, with the requests that they belong to.
        replies: Vec<(RequestId, Response)>,
    },
    /// Send a response when everything up to `after` is committed, because the response depends on it.
    Reply {
        to: RequestId,
        response: Response,
        /// [`Offset::NONE`] if the response can be sent at once.
        after: Offset,
    },
}

/// Effects in their order.
pub type Effects = Vec<Effect>;

/// A summary of the controller's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct View {
    /// The epoch that it leads, if it leads.
    pub epoch: Option<LeaderEpoch>,
    /// The offset of the next record that it appends, if it leads.
    pub next_offset: Offset,
    /// The offset up to which, inclusive, its state is final.
    pub committed: Offset,
    /// The number of registered brokers.
    pub brokers: usize,
    /// The number of fenced ones among them.
    pub fenced: usize,
    /// The number of topics.
    pub topics: usize,
}
