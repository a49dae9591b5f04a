//! A response that the model of a client does not permit, as the client reports it to the checks.
//!
//! A client cannot see elections, expiry or clocks. So it names the kinds of events that would explain the response,
//! and a check looks whether one has happened.

#![expect(missing_docs, reason = "the comment on each variant names its fields")]

use std::panic::Location;

use protocol::{NodeId, Str, TopicPartition};

/// A kind of event that may explain a response. It must concern the [`Subject`], and lie in the time since
/// [`Breach::since_ns`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Excuse {
    /// A replica that lacks committed records, or has damaged ones, became the leader.
    Loss,
    /// A partition has a later epoch of this producer, which the coordinator lost before it gave out this one. That
    /// may lie at any time. `partition` is the number of one of the subject's, or `None` for that of its group.
    EpochBehind { partition: Option<i32>, producer: (i64, i16) },
    /// The same, but the partition has records of this very epoch.
    EpochReused { partition: Option<i32>, producer: (i64, i16) },
    /// The same, and the first of them is at the `offset` with which the partition has acknowledged a new first batch.
    EpochRepeated { partition: i32, producer: (i64, i16), offset: i64 },
    /// Each of the partitions 0 and 1 that is marked has records of such an epoch, and no marker behind them. So it
    /// takes batches of the epoch without asking the coordinator.
    EpochOpen { partitions: [bool; 2], producer: (i64, i16) },
    /// This epoch has an open transaction in a partition, because a leader lacked its committed marker, at any time.
    MarkerLost { partition: i32, producer: (i64, i16) },
    /// Offsets of the group, the transactional id or the producer expired.
    Expiry,
    /// A request of the client arrived behind a later one.
    LateRequest,
    /// A request of the client was on its way for longer than [`Exchange::PROMPT_NS`].
    SlowRequest,
    /// A controller got a forwarded request a second time.
    RepeatedForward,
    /// The response is that of a leader which had been replaced.
    FormerLeader,
    /// An earlier response is that of a leader which had been replaced.
    FormerLeaderEarlier,
    /// The broker that responded may have asked a transaction coordinator which had been replaced.
    FormerCoordinatorAsked,
    /// The response is that of a leader whose high watermark had not reached the beginning of its epoch.
    NewLeader,
    /// The same of the response to the request that was sent at `sent_ns`.
    NewLeaderEarlier { sent_ns: u64 },
    /// Another replica became the leader, or the leader's disk failed, so that it began again with what its log has.
    Failover,
    /// A silent member that may stay for `hold_ns` after `from_ns` has stayed until `until_ns`, because each time
    /// before that was over another replica became the leader, and gave it a new session.
    SessionRenewed { from_ns: u64, hold_ns: u64, until_ns: u64 },
    /// A [`Self::Failover`] since `from_ns` brought back a member whose leave was only in memory.
    LeaveUndone { from_ns: u64 },
    /// A timer that began at `from_ns` or later had ended at `seen_ns`, before `due_ns`, and the clock of a leader had
    /// gained the difference.
    FastTimer { from_ns: u64, due_ns: u64, seen_ns: u64 },
    /// Such a timer had not ended at `seen_ns`, after `due_ns`, and the clock of a leader had lost the difference.
    SlowTimer { from_ns: u64, due_ns: u64, seen_ns: u64 },
    /// The same of the session of a silent member. If its coordinator was loading at `from_ns`, the session began when
    /// it had loaded.
    SlowSession { from_ns: u64, due_ns: u64, seen_ns: u64 },
    /// Between two times the wall clock of the leader gained at least `by_ns`, or lost so much if that is negative. A
    /// change to a leader with another clock counts too.
    ClockMoved { from_ns: u64, seen_ns: u64, by_ns: i64 },
    /// A replica that had not cut its log yet served the record at this offset, which an election had taken before.
    LostRecordServed { offset: i64 },
    /// A full group refused a JoinGroup of a member, which removes it. `member` is a hash of its id.
    TurnedAway { member: u64 },
    /// The node that responded may have read a damaged segment, or a damaged index, of one of the partitions. That may
    /// lie at any time.
    DamagedSegment,
}

impl Excuse {
    /// [`Self::TurnedAway`] for the member with this id.
    pub fn turned_away(id: &str) -> Self {
        let member = id.bytes().fold(0_u64, |hash, byte| hash.wrapping_mul(257).wrapping_add(u64::from(byte)));
        Self::TurnedAway { member }
    }
}

/// A rule that a response has broken.
#[derive(Clone, Debug)]
pub struct Breach {
    /// The name of the rule: `api-conduct/offset-gone`. Empty if the rule has none.
    pub rule: &'static str,
    /// A part of a sentence: "a committed offset is gone".
    pub claim: &'static str,
    /// What the model has instead.
    pub expected: String,
    /// What would explain it.
    pub excuses: Vec<Excuse>,
    /// When the client sent the first request on which its expectation rests.
    pub since_ns: u64,
    /// The place of the rule.
    pub site: &'static Location<'static>,
}

impl Breach {
    /// A violation that nothing exempts.
    #[track_caller]
    pub const fn new(claim: &'static str, expected: String) -> Self {
        Self { rule: "", claim, expected, excuses: Vec::new(), since_ns: 0, site: Location::caller() }
    }
}

/// What a model is about.
#[derive(Clone, Debug, Default)]
pub struct Subject {
    /// A group, and with it its partition of `__consumer_offsets`.
    pub group: Option<Str>,
    /// A transactional id, and with it its partition of `__transaction_state`.
    pub transactional_id: Option<Str>,
    /// An idempotent producer.
    pub producer_id: Option<i64>,
    /// Further partitions. That of the metadata stands for the controller.
    pub partitions: Vec<TopicPartition>,
}

/// The times of a request.
#[derive(Clone, Copy, Debug)]
pub struct Exchange {
    /// The node that was asked.
    pub node: NodeId,
    /// When the request was sent.
    pub sent_ns: u64,
    /// When the response came, or the client gave up.
    pub heard_ns: u64,
    /// Whether a response came.
    pub is_answered: bool,
}

impl Exchange {
    /// A client takes a request for arrived or lost after this time.
    pub const PROMPT_NS: u64 = 100_000_000;

    /// Puts the parts together.
    pub const fn new(node: NodeId, sent_ns: u64, heard_ns: u64, is_answered: bool) -> Self {
        Self { node, sent_ns, heard_ns, is_answered }
    }
}

/// A violation with its circumstances.
#[derive(Clone, Debug)]
pub struct Surprise {
    /// The rule.
    pub breach: Breach,
    /// What the model is about.
    pub subject: Subject,
    /// The latest exchanges of the client. The last one has the response that broke the rule.
    pub exchanges: Vec<Exchange>,
    /// The request of that one, as text.
    pub request: String,
    /// Its response, as text.
    pub response: String,
}

impl Surprise {
    /// Puts the parts together.
    pub fn new(breach: Breach, subject: Subject, exchanges: Vec<Exchange>, [request, response]: [String; 2]) -> Self {
        Self { breach, subject, exchanges, request, response }
    }
}
