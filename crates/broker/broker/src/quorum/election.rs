//! Converts the election state to and from the file `quorum-state`.

use protocol::{NodeId, Uuid};
use raft::{Election, VoterKey};
use storage::QuorumState;

use super::voters::Voters;

/// The election state that the file's content describes.
pub(crate) fn election_of(state: &QuorumState) -> Election {
    let known = |node: NodeId| (!node.is_none()).then_some(node);
    Election {
        epoch: state.epoch,
        leader: known(state.leader),
        voted: known(state.voted).map(|id| VoterKey { id, directory: state.voted_directory }),
    }
}

/// The file's content for an election state. With static voters, the file has version 0, which lists the voters but
/// lacks the directory id of the candidate that got the vote. With dynamic voters it has version 1, which has that
/// directory id and no voters.
pub(crate) fn to_quorum_state(election: &Election, voters: &Voters) -> QuorumState {
    let in_log = voters.kraft_version() > 0;
    QuorumState {
        leader: election.leader.unwrap_or(NodeId::NONE),
        epoch: election.epoch,
        voted: election.voted.map_or(NodeId::NONE, |voter| voter.id),
        voted_directory: match election.voted {
            Some(voter) if in_log => voter.directory,
            _ => Uuid::ZERO,
        },
        voters: (!in_log).then(|| voters.keys().iter().map(|key| key.id).collect()),
    }
}
