//! The errors with which Kafka can refuse a request of each API.
//!
//! Left out are codes that tell a client that its request is done (DUPLICATE_SEQUENCE_NUMBER), and those whose response
//! needs the broker's state (MEMBER_ID_REQUIRED). The APIs that only nodes use have only errors after which the node
//! asks again. After one like FENCED_LEADER_EPOCH it would wait for metadata that never come.

use protocol::ErrorCode::*;
use protocol::{ApiKey, ErrorCode};

/// Of the leader of a partition.
const LEADER: &[ErrorCode] =
    &[NotLeaderOrFollower, UnknownTopicOrPartition, KafkaStorageError, TopicAuthorizationFailed];
/// Of a request that names the leader's epoch.
const EPOCH: &[ErrorCode] = &[FencedLeaderEpoch, UnknownLeaderEpoch];
/// Of a coordinator of any kind.
const COORDINATOR: &[ErrorCode] = &[NotCoordinator, CoordinatorNotAvailable, CoordinatorLoadInProgress];
/// Of a request that names a group.
const GROUP: &[ErrorCode] = &[GroupAuthorizationFailed, InvalidGroupId];
/// Of a request from a member of a group.
const MEMBER: &[ErrorCode] = &[UnknownMemberId, FencedInstanceId];
/// Of a request from a member of a generation.
const GENERATION: &[ErrorCode] = &[IllegalGeneration, RebalanceInProgress];
/// Of a commit of offsets.
const COMMIT: &[ErrorCode] =
    &[OffsetMetadataTooLarge, InvalidCommitOffsetSize, UnknownTopicOrPartition, TopicAuthorizationFailed];
/// Of a request that names a transactional id.
const TRANSACTION: &[ErrorCode] = &[TransactionalIdAuthorizationFailed, InvalidProducerEpoch];
/// Of a step within a transaction.
const STEP: &[ErrorCode] = &[InvalidTxnState, InvalidProducerIdMapping, TransactionAbortable];
/// Of the coordinator of a transaction.
const TURN: &[ErrorCode] = &[ConcurrentTransactions, ProducerFenced];
/// Of a request that the controller decides.
const CONTROLLER: &[ErrorCode] = &[NotController, RequestTimedOut, ClusterAuthorizationFailed];
/// Of a change of a topic.
const TOPIC: &[ErrorCode] = &[TopicAuthorizationFailed, ThrottlingQuotaExceeded, InvalidRequest];
/// Of a request about the properties of a topic or a broker.
const CONFIGS: &[ErrorCode] = &[UnknownTopicOrPartition, TopicAuthorizationFailed, InvalidRequest];

/// Of a controller that takes no request of a broker now.
const BUSY: &[ErrorCode] = &[NotController, RequestTimedOut];

/// Who sends the requests of an API that `force_error` can strike.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Senders {
    Clients,
    Nodes,
    Both,
}

impl Senders {
    pub(crate) const fn of(api: ApiKey) -> Self {
        match api {
            ApiKey::Fetch | ApiKey::ListOffsets | ApiKey::AddPartitionsToTxn => Self::Both,
            ApiKey::AlterPartition
            | ApiKey::BrokerHeartbeat
            | ApiKey::BrokerRegistration
            | ApiKey::AllocateProducerIds
            | ApiKey::Envelope
            | ApiKey::WriteTxnMarkers => Self::Nodes,
            _ => Self::Clients,
        }
    }
}

/// The errors that `force_error` can give to requests of an API. It is empty for the APIs that it cannot strike.
pub fn forced_errors(api: ApiKey) -> Vec<ErrorCode> {
    let lists: &[&[ErrorCode]] = match api {
        ApiKey::Produce => &[
            LEADER,
            TRANSACTION,
            STEP,
            &[NotEnoughReplicas, NotEnoughReplicasAfterAppend, RequestTimedOut, UnknownTopicId, InvalidTopicException],
            &[CorruptMessage, MessageTooLarge, RecordListTooLarge, InvalidRecord, InvalidTimestamp],
            &[InvalidRequiredAcks, UnsupportedCompressionType, OutOfOrderSequenceNumber, UnknownProducerId],
        ],
        ApiKey::Fetch => &[
            LEADER,
            EPOCH,
            &[OffsetOutOfRange, ReplicaNotAvailable, CorruptMessage, UnsupportedCompressionType, UnknownTopicId],
            &[InconsistentTopicId, FetchSessionIdNotFound, InvalidFetchSessionEpoch, FetchSessionTopicIdError],
        ],
        ApiKey::ListOffsets => &[LEADER, EPOCH, &[OffsetNotAvailable, LeaderNotAvailable, RequestTimedOut]],
        ApiKey::OffsetForLeaderEpoch => &[LEADER, EPOCH],
        ApiKey::DeleteRecords => &[LEADER, &[OffsetOutOfRange, PolicyViolation, RequestTimedOut]],
        ApiKey::DescribeProducers => &[LEADER],
        ApiKey::Metadata => {
            &[&[UnknownTopicOrPartition, LeaderNotAvailable, InvalidTopicException, TopicAuthorizationFailed]]
        }
        ApiKey::DescribeTopicPartitions => {
            &[&[UnknownTopicOrPartition, InvalidTopicException, TopicAuthorizationFailed]]
        }
        ApiKey::DescribeCluster => &[&[MismatchedEndpointType, UnsupportedEndpointType]],
        ApiKey::FindCoordinator => {
            &[&[CoordinatorNotAvailable, GroupAuthorizationFailed, TransactionalIdAuthorizationFailed, InvalidRequest]]
        }
        ApiKey::JoinGroup => &[
            COORDINATOR,
            GROUP,
            MEMBER,
            &[RebalanceInProgress, InconsistentGroupProtocol, InvalidSessionTimeout, GroupMaxSizeReached],
        ],
        ApiKey::SyncGroup => {
            &[&[NotCoordinator, CoordinatorNotAvailable, InconsistentGroupProtocol], GROUP, MEMBER, GENERATION]
        }
        ApiKey::Heartbeat => &[&[NotCoordinator, CoordinatorNotAvailable], GROUP, MEMBER, GENERATION],
        ApiKey::LeaveGroup => &[COORDINATOR, GROUP, MEMBER],
        ApiKey::ConsumerGroupHeartbeat => &[
            COORDINATOR,
            &[GroupAuthorizationFailed, TopicAuthorizationFailed, GroupIdNotFound, GroupMaxSizeReached, InvalidRequest],
            &[UnknownMemberId, FencedMemberEpoch, FencedInstanceId, UnreleasedInstanceId],
            &[UnsupportedAssignor, InvalidRegularExpression, UnsupportedVersion],
        ],
        ApiKey::ShareGroupHeartbeat => &[
            COORDINATOR,
            &[GroupAuthorizationFailed, TopicAuthorizationFailed, GroupMaxSizeReached],
            &[UnknownMemberId, FencedMemberEpoch],
        ],
        // The error of a partition would have to raise the epoch of the broker's session.
        ApiKey::ShareFetch | ApiKey::ShareAcknowledge => {
            &[&[ShareSessionNotFound, InvalidShareSessionEpoch, GroupAuthorizationFailed]]
        }
        ApiKey::OffsetCommit => &[COORDINATOR, GROUP, MEMBER, GENERATION, COMMIT, &[StaleMemberEpoch, GroupIdNotFound]],
        ApiKey::OffsetFetch => &[
            COORDINATOR,
            &[
                GroupAuthorizationFailed,
                UnknownMemberId,
                StaleMemberEpoch,
                UnstableOffsetCommit,
                TopicAuthorizationFailed,
            ],
        ],
        ApiKey::OffsetDelete => &[COORDINATOR, GROUP, &[GroupIdNotFound, NonEmptyGroup, GroupSubscribedToTopic]],
        ApiKey::DeleteGroups => &[COORDINATOR, GROUP, &[GroupIdNotFound, NonEmptyGroup]],
        ApiKey::DescribeGroups | ApiKey::ConsumerGroupDescribe => &[COORDINATOR, GROUP, &[GroupIdNotFound]],
        ApiKey::ListGroups | ApiKey::ListTransactions => &[&[CoordinatorNotAvailable, CoordinatorLoadInProgress]],
        ApiKey::InitProducerId => {
            &[COORDINATOR, TRANSACTION, TURN, &[InvalidTransactionTimeout, ClusterAuthorizationFailed]]
        }
        ApiKey::AddPartitionsToTxn => {
            &[COORDINATOR, TRANSACTION, STEP, TURN, &[UnknownTopicOrPartition, TopicAuthorizationFailed]]
        }
        ApiKey::AddOffsetsToTxn => &[COORDINATOR, TRANSACTION, STEP, TURN, &[GroupAuthorizationFailed]],
        ApiKey::EndTxn => &[COORDINATOR, TRANSACTION, STEP, TURN],
        ApiKey::TxnOffsetCommit => &[COORDINATOR, GROUP, MEMBER, COMMIT, TRANSACTION, STEP, &[IllegalGeneration]],
        ApiKey::DescribeTransactions => &[COORDINATOR, &[TransactionalIdAuthorizationFailed, TransactionalIdNotFound]],
        ApiKey::CreateTopics => &[
            CONTROLLER,
            TOPIC,
            &[TopicAlreadyExists, InvalidTopicException, InvalidPartitions, InvalidReplicationFactor],
            &[InvalidReplicaAssignment, InvalidConfig, PolicyViolation],
        ],
        ApiKey::DeleteTopics => &[CONTROLLER, TOPIC, &[UnknownTopicOrPartition, TopicDeletionDisabled]],
        ApiKey::CreatePartitions => &[
            CONTROLLER,
            TOPIC,
            &[UnknownTopicOrPartition, InvalidPartitions, InvalidReplicationFactor, InvalidReplicaAssignment],
        ],
        ApiKey::DescribeConfigs => &[CONFIGS, &[ClusterAuthorizationFailed]],
        ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs => {
            &[CONTROLLER, CONFIGS, &[InvalidConfig, PolicyViolation]]
        }
        ApiKey::ElectLeaders | ApiKey::AlterPartitionReassignments | ApiKey::ListPartitionReassignments => {
            &[CONTROLLER]
        }
        ApiKey::AlterPartition | ApiKey::BrokerHeartbeat | ApiKey::AllocateProducerIds => &[BUSY],
        ApiKey::BrokerRegistration => &[BUSY, &[DuplicateBrokerRegistration]],
        ApiKey::Envelope => &[&[NotController]],
        ApiKey::WriteTxnMarkers => &[
            &[NotLeaderOrFollower, UnknownTopicOrPartition, KafkaStorageError],
            &[NotEnoughReplicas, NotEnoughReplicasAfterAppend, RequestTimedOut],
        ],
        _ => return Vec::new(),
    };
    [lists.concat(), vec![UnknownServerError]].concat()
}

/// Whether the cause of an error passes by itself, so that a client is to send its request again.
pub const fn can_retry(api: ApiKey, code: ErrorCode) -> bool {
    match code {
        // Kafka calls these retriable, but they also tell of damaged bytes, or of a topic that is gone for good.
        CorruptMessage | InconsistentTopicId => false,
        UnknownTopicOrPartition | UnknownTopicId => {
            matches!(api, ApiKey::Produce | ApiKey::Fetch | ApiKey::ShareFetch | ApiKey::ListOffsets)
        }
        ConcurrentTransactions => true,
        _ => code.is_retriable(),
    }
}
