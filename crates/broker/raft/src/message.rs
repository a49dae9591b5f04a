//! The messages between the nodes of the quorum, independent of API versions and the wire format.
//!
//! The driver converts [`Request`] and [`Response`] to and from Kafka's Vote, BeginQuorumEpoch, EndQuorumEpoch, Fetch
//! and FetchSnapshot. It also validates the fields that exist only on the wire: cluster id, topic and partition.
//!
//! An outgoing fetch response only names a range of offsets ([`Records::From`]), which the driver reads from the log.
//! An incoming one contains the batches ([`Records::Batches`]). Snapshot chunks ([`Piece`]) work in the same way.

use log::SnapshotId;
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, Uuid};

/// Identifies a replica by its node id and directory id (KIP-853). With static voters the directory id is zero, which
/// matches any directory.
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

    /// Whether the two keys can refer to the same replica: the node ids are equal, and the directory ids are equal or
    /// one is unknown.
    pub fn matches(self, other: Self) -> bool {
        self.id == other.id
            && (self.directory.is_zero() || other.directory.is_zero() || self.directory == other.directory)
    }
}

/// Why a request was refused. Each variant has Kafka's error code of the same name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ErrorCode {
    /// The request's epoch is lower than this node's.
    FencedLeaderEpoch,
    /// The request's epoch is higher than this node's.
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

/// The fields that every response has, whether or not the request succeeded.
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
    /// Vote: asks for a vote, or for a pre-vote (KIP-996).
    Vote(VoteRequest),
    /// BeginQuorumEpoch: the sender is the leader of this epoch.
    Begin(BeginRequest),
    /// EndQuorumEpoch: the sender has resigned as the leader of this epoch.
    End(EndRequest),
    /// Asks for the records from an offset on.
    Fetch(FetchRequest),
    /// Asks for a chunk of a snapshot.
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
    /// The candidate's epoch. A pre-vote has the sender's current epoch, which has not been incremented.
    pub epoch: LeaderEpoch,
    pub candidate: VoterKey,
    /// The voter that the request is meant for.
    pub voter_key: VoterKey,
    /// The epoch of the last record in the candidate's log.
    pub last_epoch: LeaderEpoch,
    /// The candidate's log end offset.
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
    /// The voter that the request is meant for.
    pub voter_key: VoterKey,
}

/// EndQuorumEpoch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EndRequest {
    pub epoch: LeaderEpoch,
    pub leader: NodeId,
    /// The other voters, longest log first. The list is empty if the leader has restarted and does not know their logs.
    pub preferred_successors: Vec<NodeId>,
}

/// Fetch of the metadata log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchRequest {
    pub replica: VoterKey,
    /// The epoch that the replica knows.
    pub epoch: LeaderEpoch,
    /// The replica's log end offset.
    pub offset: Offset,
    /// The epoch of the last record in the replica's log, or 0 if the log is empty.
    pub last_epoch: LeaderEpoch,
    /// The replica's high watermark, if it knows one. Before Fetch version 18 the request lacks this field, and the
    /// driver sets the largest possible offset.
    pub high_watermark: Option<Offset>,
    /// The longest time that the leader may delay the response, in milliseconds.
    pub max_wait_ms: u32,
    /// A soft limit for the size of the records in the response. The first batch is returned even if it is larger.
    pub max_bytes: u32,
}

/// The response to a [`FetchRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FetchResponse {
    pub header: Header,
    /// The leader's high watermark, if known.
    pub high_watermark: Option<Offset>,
    /// Set if the replica's log is not a prefix of the leader's. It is the leader's largest epoch that is at most the
    /// replica's last epoch, with its end offset. The response then has no records.
    pub diverging: Option<EpochEnd>,
    /// Set if the replica must fetch this snapshot, usually because its log ends before the leader's log starts. The
    /// response then has no records.
    pub snapshot: Option<SnapshotId>,
    /// The leader's log start offset.
    pub log_start: Offset,
    /// The records from the fetch offset on.
    pub records: Records,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochEnd {
    pub epoch: LeaderEpoch,
    /// The first offset after the epoch.
    pub end: Offset,
}

/// The records of a [`FetchResponse`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Records {
    #[default]
    None,
    /// In an outgoing response: the driver must read whole batches in `offset..end` from the log.
    From {
        /// The base offset of the first batch.
        offset: Offset,
        /// The first offset that must not be read.
        end: Offset,
        /// A soft limit for the size. At least one batch is read.
        max_bytes: u32,
    },
    /// In an incoming response: whole batches whose format and checksum the driver has checked.
    Batches { batches: Vec<BatchHeader>, bytes: Chunks },
}

/// The header fields of a record batch that the quorum needs.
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
    /// The snapshot id from the leader's Fetch response.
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
    /// The total size of the snapshot in bytes.
    pub size: u64,
    pub position: u64,
    pub piece: Piece,
}

/// The snapshot chunk in a [`FetchSnapshotResponse`]. Chunks are not aligned with batches.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Piece {
    #[default]
    None,
    /// In an outgoing response: the driver must read this many bytes from the snapshot file at the response's position.
    Read(u64),
    /// In an incoming response: the bytes.
    Bytes(Chunks),
}
