//! What a guarantee rests on, where a cluster has not shown it.

use std::ops::Range;

use protocol::Offset;

/// A setting or an ability of a cluster without which a check cannot blame it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Premise {
    /// Who gives a record its timestamp: `message.timestamp.type`.
    TimestampType,
    /// The leader can look up the newest record: ListOffsets 7 (KIP-734).
    NewestLookup,
    /// How much a log keeps: `retention.bytes`.
    Retention,
    /// Only a replica in sync is elected: `unclean.leader.election.enable`.
    CleanElections,
    /// A record is on several replicas when it is acknowledged: `min.insync.replicas`.
    SeveralCopies,
    /// The replicas that a fault leaves are enough for writing: `min.insync.replicas`.
    EnoughReplicas,
}

/// A premise that was not seen to hold for these offsets of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MissingPremise {
    pub premise: Premise,
    pub offsets: Range<Offset>,
}

impl MissingPremise {
    pub const ALL_OFFSETS: Range<Offset> = Offset::ZERO..Offset(i64::MAX);

    pub const fn new(premise: Premise, offsets: Range<Offset>) -> Self {
        Self { premise, offsets }
    }

    /// For a whole partition.
    pub const fn everywhere(premise: Premise) -> Self {
        Self::new(premise, Self::ALL_OFFSETS)
    }
}
