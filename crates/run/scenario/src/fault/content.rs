//! What a message must contain so that a fault strikes it: `with = "records"`.

use protocol::ApiKey;

/// Something in a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Content {
    /// Any error code, of the whole response or of a part.
    Error,
    Records,
    /// The fetcher's log diverges from the leader's.
    DivergingEpoch,
    /// The fetcher is to fetch a snapshot.
    SnapshotId,
    /// A granted vote or pre-vote.
    Vote,
    /// A transaction commits.
    Commit,
    /// A transaction aborts.
    Abort,
    /// A member is told its partitions.
    Assignment,
    /// A broker wants to shut down, or may.
    Shutdown,
}

/// The APIs whose responses are searched for errors.
const WITH_ERRORS: &[ApiKey] = &[
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::AlterPartition,
    ApiKey::BrokerHeartbeat,
    ApiKey::BrokerRegistration,
    ApiKey::AllocateProducerIds,
    ApiKey::Vote,
    ApiKey::BeginQuorumEpoch,
    ApiKey::EndQuorumEpoch,
    ApiKey::FetchSnapshot,
    ApiKey::InitProducerId,
    ApiKey::AddPartitionsToTxn,
    ApiKey::AddOffsetsToTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::EndTxn,
    ApiKey::WriteTxnMarkers,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
];

/// The APIs whose messages a fault may choose by a partition.
pub(crate) const WITH_PARTITIONS: &[ApiKey] =
    &[ApiKey::Produce, ApiKey::Fetch, ApiKey::AlterPartition, ApiKey::WriteTxnMarkers];

impl Content {
    /// Each content with its word.
    pub const WORDS: &'static [(&'static str, Self)] = &[
        ("error", Self::Error),
        ("records", Self::Records),
        ("diverging_epoch", Self::DivergingEpoch),
        ("snapshot_id", Self::SnapshotId),
        ("vote", Self::Vote),
        ("commit", Self::Commit),
        ("abort", Self::Abort),
        ("assignment", Self::Assignment),
        ("shutdown", Self::Shutdown),
    ];

    pub(crate) fn word(self) -> &'static str {
        Self::WORDS.iter().find(|(_, known)| *known == self).expect("every content has its word").0
    }

    /// The APIs whose requests, or responses, may have it.
    pub const fn apis(self, answers: bool) -> &'static [ApiKey] {
        match (self, answers) {
            (Self::Error, true) => WITH_ERRORS,
            (Self::Records, true) => &[ApiKey::Fetch, ApiKey::ShareFetch],
            (Self::DivergingEpoch | Self::SnapshotId, true) => &[ApiKey::Fetch],
            (Self::Vote, true) => &[ApiKey::Vote],
            (Self::Commit | Self::Abort, false) => &[ApiKey::EndTxn, ApiKey::WriteTxnMarkers],
            (Self::Assignment, true) => &[ApiKey::SyncGroup, ApiKey::ConsumerGroupHeartbeat],
            (Self::Shutdown, _) => &[ApiKey::BrokerHeartbeat],
            _ => &[],
        }
    }
}
