//! The messages between nodes of the quorum, as types without versions, frames and topics.
//!
//! The driver converts [`Request`] and [`Response`] to Kafka's Vote, BeginQuorumEpoch, EndQuorumEpoch, Fetch and
//! FetchSnapshot, and checks the fields that only the wire format has (cluster id, topic, partition). An outgoing
//! response refers to records ([`Records::From`]), which the driver reads from the log. An incoming one contains
//! batches ([`Records::Batches`]). The [`Piece`]s of snapshots work in the same way.

use log::SnapshotId;
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, Uuid};

/// A voter: a node and, with dynamic voters, its directory. With static voters the directory is zero and matches any
/// (KIP-853).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct VoterKey {
    pub id: NodeId,
    /// The id of the metadata log's directory; zero if unknown.
    pub directory: Uuid,
}

impl VoterKey {
    /// A voter that is known only by its id.
    pub const fn of(id: NodeId) -> Self {
        Self { id, directory: Uuid::ZERO }
    }

    /// Whether both can be the same voter: they have the same id, and their directories do not differ.
    pub fn matches(self, other: Self) -> bool {
        self.id == other.id
            && (self.directory.is_zero() || other.directory.is_zero() || self.directory == other.directory)
    }
}

/// Why a request was refused. Each variant has Kafka's error code of the same name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ErrorCode {
    /// The epoch of the request is over.
    FencedLeaderEpoch,
    /// This node does not know the epoch of the request yet.
    UnknownLeaderEpoch,
    /// This node is not the leader.
    NotLeaderOrFollower,
    /// The fields of the request contradict each other.
    InvalidRequest,
    /// The request is for another node or directory.
    InvalidVoterKey,
    /// This node is shutting down.
    BrokerNotAvailable,
    /// This node does not have the snapshot, or has removed it.
    SnapshotNotFound,
    /// The position is beyond the end of the snapshot.
    PositionOutOfRange,
}

/// The fields about the quorum that every response has, whether the request succeeded or not.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Header {
    /// Why the request was refused; `None` if it was not.
    pub error: Option<ErrorCode>,
    /// The epoch of the responding node.
    pub epoch: LeaderEpoch,
    /// The leader of that epoch, if the node knows it.
    pub leader: Option<NodeId>,
}

/// A request between nodes of the quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// A request for a vote or, as a pre-vote (KIP-996), the question whether the node would vote for the sender.
    Vote(VoteRequest),
    /// The sender leads this epoch.
    Begin(BeginRequest),
    /// The sender no longer leads this epoch.
    End(EndRequest),
    /// A request for the records behind an offset.
    Fetch(FetchRequest),
    /// A request for a piece of a snapshot.
    FetchSnapshot(FetchSnapshotRequest),
}

/// The response to the [`Request`] of the same name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Response {
    Vote(VoteResponse),
    Begin(Header),
    End(Header),
    Fetch(FetchResponse),
    FetchSnapshot(FetchSnapshotResponse),
}

impl Response {
    /// The fields that every response has.
    pub fn header(&self) -> Header {
        match self {
            Self::Vote(response) => response.header,
            Self::Begin(header) | Self::End(header) => *header,
            Self::Fetch(response) => response.header,
            Self::FetchSnapshot(response) => response.header,
        }
    }
}

/// Vote (KIP-595), or a pre-vote (KIP-996).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoteRequest {
    /// The candidate's epoch; for a pre-vote its *current* one.
    pub epoch: LeaderEpoch,
    pub candidate: VoterKey,
    /// The node that is asked.
    pub addressee: VoterKey,
    /// The epoch of the last record in the candidate's log.
    pub last_epoch: LeaderEpoch,
    /// The end of the candidate's log.
    pub last_offset: Offset,
    /// Whether this only asks if the vote would be granted.
    pub pre_vote: bool,
}

/// The response to a [`VoteRequest`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoteResponse {
    pub header: Header,
    /// Whether the vote is granted, or would be.
    pub granted: bool,
}

/// BeginQuorumEpoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BeginRequest {
    pub epoch: LeaderEpoch,
    pub leader: NodeId,
    /// The node that is told.
    pub addressee: VoterKey,
}

/// EndQuorumEpoch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EndRequest {
    pub epoch: LeaderEpoch,
    pub leader: NodeId,
    /// The other voters, the one with the longest log first; empty if the leader has restarted and does not know.
    pub preferred_successors: Vec<NodeId>,
}

/// Fetch of the metadata log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchRequest {
    pub replica: VoterKey,
    /// The epoch that the replica knows.
    pub epoch: LeaderEpoch,
    /// The end of its log.
    pub offset: Offset,
    /// The epoch of the last record of its log; 0 for an empty log.
    pub last_epoch: LeaderEpoch,
    /// Its high watermark; `None` if unknown. Before Fetch v18 the request does not contain it, and the driver sets the
    /// largest offset.
    pub high_watermark: Option<Offset>,
    /// The longest time that the leader may delay the response, in milliseconds.
    pub max_wait_ms: u32,
    /// About how many bytes of records the response may contain. It contains at least one batch.
    pub max_bytes: u32,
}

/// The response to a [`FetchRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FetchResponse {
    pub header: Header,
    /// The leader's high watermark, if known.
    pub high_watermark: Option<Offset>,
    /// Set if the replica's log is not a prefix of the leader's: the leader's largest epoch that is at most the
    /// replica's last one, and its end. The response then has no records.
    pub diverging: Option<EpochEnd>,
    /// Set if the leader's log begins behind the replica's end: the snapshot that the replica needs. The response then
    /// has no records.
    pub snapshot: Option<SnapshotId>,
    /// The start of the leader's log.
    pub log_start: Offset,
    /// The records from the fetch offset on.
    pub records: Records,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochEnd {
    pub epoch: LeaderEpoch,
    /// The first offset that does not belong to it.
    pub end: Offset,
}

/// The records of a [`FetchResponse`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Records {
    #[default]
    None,
    /// In an outgoing response: whole batches of the log in `offset..end`, with about `max_bytes` at most.
    From {
        /// The base offset of the first batch.
        offset: Offset,
        /// Exclusive.
        end: Offset,
        /// About how many bytes to read, but at least one batch.
        max_bytes: u32,
    },
    /// In an incoming response: whole batches whose format and checksum the driver has checked.
    Batches { batches: Vec<BatchHeader>, bytes: Chunks },
}

/// The facts about a batch that the quorum needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchHeader {
    pub base: Offset,
    pub last: Offset,
    /// The leader epoch in its header.
    pub epoch: LeaderEpoch,
    pub bytes: u32,
}

/// FetchSnapshot (KIP-630).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchSnapshotRequest {
    pub replica: VoterKey,
    /// The epoch that the replica knows.
    pub epoch: LeaderEpoch,
    /// The snapshot that the response to a Fetch named.
    pub snapshot: SnapshotId,
    /// The position of the first byte.
    pub position: u64,
    /// The most bytes that the response may contain.
    pub max_bytes: u32,
}

/// The response to a [`FetchSnapshotRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FetchSnapshotResponse {
    pub header: Header,
    pub snapshot: SnapshotId,
    /// The size of the snapshot.
    pub size: u64,
    pub position: u64,
    pub piece: Piece,
}

/// The bytes of a [`FetchSnapshotResponse`]. A batch may begin in one piece and end in another.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Piece {
    #[default]
    None,
    /// In an outgoing response: this many bytes of the snapshot's file from the position on.
    Read(u64),
    /// In an incoming response: the bytes.
    Bytes(Chunks),
}
