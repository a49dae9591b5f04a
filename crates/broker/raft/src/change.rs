//! A change of the voters (KIP-853), and its outcomes.

use protocol::{LeaderEpoch, Offset};

use crate::message::VoterKey;

/// A change of one voter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VoterChange {
    Add(VoterKey),
    Remove(VoterKey),
    /// The voter stays. What changes is known only to the driver: its endpoints or its versions.
    Update(VoterKey),
}

/// Why the voters do not change, in the order of the checks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChangeRefusal {
    NotLeader,
    /// The leader has committed nothing in its epoch, so a change of a former leader may still win.
    EpochUncommitted,
    /// The configuration names the voters (`kraft.version` 0).
    StaticVoters,
    ChangeUncommitted,
    /// A voter has this id, with whichever directory.
    Duplicate,
    /// No voter has this id and directory.
    NotFound,
    LastVoter,
    /// No observer with this id and directory has reached the leader's end.
    Behind,
    /// The leader of two voters has just resigned for its removal, and was elected again.
    ElectedAgain,
}

/// A control batch whose only record names the voters. Its append completes like that of any other batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VotersBatch {
    /// The number for the completion.
    pub generation: u64,
    pub offset: Offset,
    pub epoch: LeaderEpoch,
    /// In the order of their ids.
    pub voters: Vec<VoterKey>,
}
