//! A change of the voter set (KIP-853), and its possible results.

use protocol::{LeaderEpoch, Offset};

use crate::message::VoterKey;

/// AddRaftVoter, RemoveRaftVoter or UpdateRaftVoter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VoterChange {
    Add(VoterKey),
    Remove(VoterKey),
    /// The voter's endpoints or supported versions change. Only the driver knows these; the set of voters stays the
    /// same.
    Update(VoterKey),
}

/// The reasons why a change of the voter set is rejected, in the order in which they are checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChangeRefusal {
    NotLeader,
    /// The leader has not committed a record of its own epoch yet, so a previous leader's change could still prevail.
    EpochUncommitted,
    /// The voters are configured statically (`kraft.version` 0).
    StaticVoters,
    /// The previous change is not committed yet.
    ChangeUncommitted,
    /// A voter with this id already exists, whatever its directory id.
    Duplicate,
    /// No voter has this id and directory id.
    NotFound,
    /// The only voter cannot be removed.
    LastVoter,
    /// No observer with this id and directory id has caught up to the leader's log end offset.
    NotCaughtUp,
    /// This node recently resigned so that the other of two voters could remove it, but was elected again.
    ElectedAgain,
}

/// A control batch with a single VotersRecord, which the driver must append. It completes like any other append.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VotersBatch {
    /// The log generation to report in [`Event::Appended`](crate::Event::Appended).
    pub generation: u64,
    pub offset: Offset,
    pub epoch: LeaderEpoch,
    /// The new voter set, sorted by id.
    pub voters: Vec<VoterKey>,
}
