//! A change to the voter set (KIP-853), and the errors with which it can fail.

use collections::StableSort;
use protocol::ErrorCode;
use protocol::messages::VotersRecord;
use raft::{ChangeRefusal, VoterChange, VoterKey};
use tokio::sync::oneshot;

use super::voters::{Entry, key_of};

/// Adds a voter, removes one, or updates the endpoints and supported versions of one.
#[derive(Clone, Debug)]
pub enum Change {
    Add(Entry),
    Remove(VoterKey),
    Update(Entry),
}

impl Change {
    /// The change without endpoints, which the state machine does not need.
    pub(crate) const fn to_raft_change(&self) -> VoterChange {
        match self {
            Self::Add(entry) => VoterChange::Add(key_of(entry)),
            Self::Remove(key) => VoterChange::Remove(*key),
            Self::Update(entry) => VoterChange::Update(key_of(entry)),
        }
    }

    /// Applies the change to a voter set. After an addition or an update, the set is sorted by node id.
    pub fn apply(self, record: &mut VotersRecord) {
        match self {
            Self::Remove(key) => record.voters.retain(|voter| key_of(voter) != key),
            Self::Add(entry) | Self::Update(entry) => {
                record.voters.retain(|voter| voter.voter_id != entry.voter_id);
                record.voters.push(entry);
                record.voters.stable_sort_by_key(|voter| voter.voter_id);
            }
        }
    }
}

/// Receives the outcome of a voter change. It is dropped if this node is not the leader, or loses leadership first.
pub type ChangeReply = oneshot::Sender<Result<(), ChangeRefusal>>;

/// A requested voter change, and where to report its outcome.
pub struct ChangeRequest {
    pub change: Change,
    /// Whether the reply waits for the commit, or only for the append.
    pub awaits_commit: bool,
    pub reply: ChangeReply,
}

/// The error code and message for an AddRaftVoter, RemoveRaftVoter or UpdateRaftVoter response.
#[derive(Clone, Copy, Debug)]
pub struct ChangeError {
    pub code: ErrorCode,
    pub why: &'static str,
}

impl ChangeError {
    pub const fn new(code: ErrorCode, why: &'static str) -> Self {
        Self { code, why }
    }
}

impl From<ChangeRefusal> for ChangeError {
    fn from(refusal: ChangeRefusal) -> Self {
        use ErrorCode::{DuplicateVoter, NotLeaderOrFollower, RequestTimedOut, UnsupportedVersion, VoterNotFound};
        match refusal {
            ChangeRefusal::EpochUncommitted => Self::new(RequestTimedOut, "the leader has committed nothing yet"),
            ChangeRefusal::StaticVoters => Self::new(
                UnsupportedVersion,
                "the voters are static: run `kafka-features upgrade --feature kraft.version=1` first",
            ),
            ChangeRefusal::ChangeUncommitted => Self::new(RequestTimedOut, "the last change is not committed yet"),
            ChangeRefusal::Duplicate => Self::new(DuplicateVoter, "a voter has this id: remove that one first"),
            ChangeRefusal::NotFound => Self::new(VoterNotFound, "no voter has this id and this directory id"),
            ChangeRefusal::LastVoter => Self::new(VoterNotFound, "the last voter cannot be removed"),
            ChangeRefusal::ElectedAgain => {
                Self::new(RequestTimedOut, "this voter has just resigned for its removal, and leads again: try later")
            }
            ChangeRefusal::NotCaughtUp => {
                Self::new(RequestTimedOut, "no observer with this id and this directory id has caught up")
            }
            ChangeRefusal::NotLeader => Self::new(NotLeaderOrFollower, "this node does not lead the quorum"),
        }
    }
}
