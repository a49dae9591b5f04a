//! The requests about groups and offsets, each about one group, and their responses.
//!
//! The handlers of a broker check rights and topics first and divide requests about several groups.

use protocol::batch::{Batch, ControlRecord};
use protocol::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumers;
use protocol::messages::describe_groups_response::DescribedGroup;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::leave_group_response::MemberResponse;
use protocol::messages::list_groups_response::ListedGroup;
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, EndTxnMarker, HeartbeatRequest, HeartbeatResponse,
    JoinGroupRequest, JoinGroupResponse, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest,
    OffsetDeleteResponse, SyncGroupRequest, SyncGroupResponse,
};
use protocol::{ErrorCode, Str, Timestamp};

/// The client that sent a request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Caller {
    /// The version of the request.
    pub version: i16,
    pub client_id: Str,
    /// Its address, as Kafka prints it: `/10.0.0.7`.
    pub host: Str,
}

/// A request about one group, or about all groups of this coordinator.
#[derive(Clone, PartialEq, Debug)]
pub enum Request {
    Join(Caller, JoinGroupRequest),
    Sync(SyncGroupRequest),
    Heartbeat(HeartbeatRequest),
    Leave {
        group: Str,
        members: Vec<MemberIdentity>,
    },
    ConsumerHeartbeat(Caller, ConsumerGroupHeartbeatRequest),
    /// All topics exist and have both name and id.
    Commit(Caller, OffsetCommitRequest),
    /// TxnOffsetCommit: offsets that count when the transaction of a producer is committed. The request says the same
    /// in the words of OffsetCommit.
    CommitInTransaction {
        producer_id: i64,
        producer_epoch: i16,
        request: OffsetCommitRequest,
    },
    /// The marker at the end of a producer's transaction.
    EndTransaction(TransactionEnd),
    FetchOffsets {
        /// Its topics exist and have both name and id, or it asks for all.
        group: OffsetFetchRequestGroup,
        require_stable: bool,
    },
    DeleteOffsets(OffsetDeleteRequest),
    Delete(Str),
    List {
        /// Names of states in lower case; empty: all.
        states: Vec<String>,
        /// Names of types in lower case; empty: all.
        types: Vec<String>,
    },
    Describe(Str),
    DescribeConsumers(Str),
}

/// How a producer's transaction ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransactionEnd {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// The epoch of the transaction's coordinator.
    pub coordinator_epoch: i32,
    pub committed: bool,
    /// Whether the producer gets an epoch for each transaction (KIP-890).
    pub epoch_each: bool,
}

impl TransactionEnd {
    /// The marker that says so.
    pub fn marker(&self, at: Timestamp) -> Batch {
        let body = EndTxnMarker { coordinator_epoch: self.coordinator_epoch, ..Default::default() };
        let record = if self.committed { ControlRecord::Commit(body) } else { ControlRecord::Abort(body) };
        record.marker_batch(self.producer_id, self.producer_epoch, at).expect("a small batch")
    }
}

/// The response to a request.
#[derive(Clone, PartialEq, Debug)]
pub enum Response {
    Join(JoinGroupResponse),
    Sync(SyncGroupResponse),
    Heartbeat(HeartbeatResponse),
    /// One response for each member that the request names, or an error for all.
    Leave(Result<Vec<MemberResponse>, ErrorCode>),
    ConsumerHeartbeat(ConsumerGroupHeartbeatResponse),
    /// The response to a commit, in a transaction or not.
    Commit(OffsetCommitResponse),
    EndTransaction(ErrorCode),
    Offsets(OffsetFetchResponseGroup),
    DeleteOffsets(OffsetDeleteResponse),
    Delete(ErrorCode),
    List(Result<Vec<ListedGroup>, ErrorCode>),
    Describe(DescribedGroup),
    DescribeConsumers(DescribedConsumers),
}

impl Request {
    /// The response that refuses the request.
    pub fn refused(&self, error: ErrorCode) -> Response {
        match self {
            Self::Join(_, request) => Response::Join(join_error(&request.member_id, error)),
            Self::Sync(_) => Response::Sync(sync_error(error)),
            Self::Heartbeat(_) => {
                Response::Heartbeat(HeartbeatResponse { error_code: error.code(), ..Default::default() })
            }
            Self::Leave { .. } => Response::Leave(Err(error)),
            Self::ConsumerHeartbeat(..) => Response::ConsumerHeartbeat(ConsumerGroupHeartbeatResponse {
                error_code: error.code(),
                ..Default::default()
            }),
            Self::Commit(_, request) | Self::CommitInTransaction { request, .. } => {
                Response::Commit(commit_response(request, error))
            }
            Self::EndTransaction(_) => Response::EndTransaction(error),
            Self::FetchOffsets { group, .. } => Response::Offsets(OffsetFetchResponseGroup {
                group_id: group.group_id.clone(),
                error_code: error.code(),
                ..Default::default()
            }),
            Self::DeleteOffsets(_) => {
                Response::DeleteOffsets(OffsetDeleteResponse { error_code: error.code(), ..Default::default() })
            }
            Self::Delete(_) => Response::Delete(error),
            Self::List { .. } => Response::List(Err(error)),
            Self::Describe(group) => Response::Describe(DescribedGroup {
                error_code: error.code(),
                group_id: group.clone(),
                ..Default::default()
            }),
            Self::DescribeConsumers(group) => Response::DescribeConsumers(DescribedConsumers {
                error_code: error.code(),
                group_id: group.clone(),
                ..Default::default()
            }),
        }
    }
}

impl Response {
    /// The response if what it reports was not written: `error` instead of success.
    #[must_use]
    pub fn failed(self, error: ErrorCode) -> Self {
        match self {
            Self::Join(response) => Self::Join(join_error(&response.member_id, error)),
            Self::Sync(_) => Self::Sync(sync_error(error)),
            Self::Heartbeat(_) => Self::Heartbeat(HeartbeatResponse { error_code: error.code(), ..Default::default() }),
            Self::Leave(_) => Self::Leave(Err(error)),
            Self::ConsumerHeartbeat(_) => Self::ConsumerHeartbeat(ConsumerGroupHeartbeatResponse {
                error_code: error.code(),
                ..Default::default()
            }),
            Self::Commit(mut response) => {
                for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
                    partition.error_code = error.code();
                }
                Self::Commit(response)
            }
            Self::EndTransaction(_) => Self::EndTransaction(error),
            // Consumers know no other error here.
            Self::Offsets(response) => Self::Offsets(OffsetFetchResponseGroup {
                group_id: response.group_id,
                error_code: ErrorCode::NotCoordinator.code(),
                ..Default::default()
            }),
            Self::DeleteOffsets(_) => {
                Self::DeleteOffsets(OffsetDeleteResponse { error_code: error.code(), ..Default::default() })
            }
            Self::Delete(_) => Self::Delete(error),
            Self::List(_) => Self::List(Err(error)),
            Self::Describe(response) => Self::Describe(DescribedGroup {
                error_code: error.code(),
                group_id: response.group_id,
                ..Default::default()
            }),
            Self::DescribeConsumers(response) => Self::DescribeConsumers(DescribedConsumers {
                error_code: error.code(),
                group_id: response.group_id,
                ..Default::default()
            }),
        }
    }
}

/// A JoinGroup response with an error.
pub(crate) fn join_error(member: &Str, error: ErrorCode) -> JoinGroupResponse {
    JoinGroupResponse { error_code: error.code(), member_id: member.clone(), protocol_name: None, ..Default::default() }
}

/// A SyncGroup response with an error.
pub(crate) fn sync_error(error: ErrorCode) -> SyncGroupResponse {
    SyncGroupResponse { error_code: error.code(), ..Default::default() }
}

/// The response to an OffsetCommit in which every partition has the same error or success.
pub fn commit_response(request: &OffsetCommitRequest, error: ErrorCode) -> OffsetCommitResponse {
    use protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
    let partition = |partition_index| OffsetCommitResponsePartition {
        partition_index,
        error_code: error.code(),
        ..Default::default()
    };
    let topics = request.topics.iter().map(|topic| OffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(|requested| partition(requested.partition_index)).collect(),
        ..Default::default()
    });
    OffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}
