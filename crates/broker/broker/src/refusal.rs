//! Builds the error response that refuses a whole request, for any API.
//!
//! Some responses have a single top-level error code. Others have one for each topic, partition or group, so they need
//! an entry for each entry of the request. Such a response only echoes the names and IDs from the request, and
//! therefore reveals nothing about the cluster.

use collections::StableSort;
use metadata::controller::Request;
use protocol::messages as m;
use protocol::{ApiKey, Chunks, Decoder, Encoder, ErrorCode, Message};
use transport::server::{Reply, RequestContext};

/// Adds an entry to the response list `$to` for each entry of the request list `$from`. The statements copy fields from
/// the request's entry (`$old`) to the response's entry (`$new`). All other fields keep their defaults.
macro_rules! mirror {
    ($to:expr, $from:expr, |$new:ident, $old:pat_param| $($fill:expr);*) => {
        mirror(&mut $to, $from, |$new, $old| { $($fill;)* })
    };
}

fn mirror<T: Default, F>(to: &mut Vec<T>, from: impl IntoIterator<Item = F>, fill: impl Fn(&mut T, F)) {
    for old in from {
        let mut new = T::default();
        fill(&mut new, old);
        to.push(new);
    }
}

/// Refuses the request in `body` with an error code. Closes the connection if the request cannot be decoded, or if no
/// error response is defined for its API.
pub fn reply(context: &RequestContext, body: Chunks, code: ErrorCode) -> Reply {
    RefusedRequest { body, version: context.api_version, code }
        .encode(context.api_key)
        .map_or(Reply::Close, Reply::Response)
}

struct RefusedRequest {
    body: Chunks,
    version: i16,
    code: ErrorCode,
}

impl RefusedRequest {
    /// Decodes the request and encodes its error response. `fill` adds the entries to the response, and the encoder
    /// then writes the error code into every error code field.
    fn encode_response<R: protocol::Request>(self, fill: impl FnOnce(&mut R::Response, R)) -> Option<Chunks> {
        let mut response = R::Response::default();
        fill(&mut response, R::decode(&mut Decoder::new(self.body), self.version).ok()?);
        let mut out = Encoder::refusing(self.code.code());
        response.encode(&mut out, self.version).ok()?;
        Some(out.finish())
    }

    /// Encodes the error response for any API. Each `encode_*` function handles one family of APIs and passes all
    /// others on to the next function.
    fn encode(self, api: ApiKey) -> Option<Chunks> {
        // These responses need only their top-level error code.
        macro_rules! top_level_error_only {
            ($($request:ident)*) => {$(
                if api == <m::$request as protocol::Request>::KEY {
                    return self.encode_response::<m::$request>(|_, _| ());
                }
            )*};
        }
        top_level_error_only!(
            AddOffsetsToTxnRequest AddRaftVoterRequest ApiVersionsRequest AssignReplicasToDirsRequest
            BeginQuorumEpochRequest
            ConsumerGroupHeartbeatRequest DescribeAclsRequest DescribeClusterRequest DescribeLogDirsRequest
            DescribeQuorumRequest EndQuorumEpochRequest EndTxnRequest EnvelopeRequest FetchRequest FetchSnapshotRequest
            HeartbeatRequest LeaveGroupRequest ListConfigResourcesRequest ListGroupsRequest ShareFetchRequest
            ShareAcknowledgeRequest
            ListTransactionsRequest RemoveRaftVoterRequest SaslHandshakeRequest SyncGroupRequest UpdateRaftVoterRequest
            VoteRequest
        );

        // Requests that the controller serves build their own error responses.
        let Some(request) = Request::decode(api, &mut Decoder::new(self.body.clone()), self.version) else {
            return self.encode_record_api(api);
        };
        let mut out = Encoder::new();
        request.ok()?.refused(self.code).encode(&mut out, self.version).ok()?;
        Some(out.finish())
    }

    fn encode_record_api(self, api: ApiKey) -> Option<Chunks> {
        match api {
            ApiKey::Produce => self.encode_response(|out, it: m::ProduceRequest| {
                mirror!(out.responses, it.topic_data, |out, it| out.name = it.name; out.topic_id = it.topic_id;
                    mirror!(out.partition_responses, it.partition_data, |out, it|
                        out.index = it.index; out.base_offset = -1));
            }),
            ApiKey::ListOffsets => self.encode_response(|out, it: m::ListOffsetsRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::OffsetForLeaderEpoch => self.encode_response(|out, it: m::OffsetForLeaderEpochRequest| {
                mirror!(out.topics, it.topics, |out, it| out.topic = it.topic;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition = it.partition));
            }),
            ApiKey::DeleteRecords => self.encode_response(|out, it: m::DeleteRecordsRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it|
                        out.partition_index = it.partition_index; out.low_watermark = -1));
            }),
            ApiKey::DescribeProducers => self.encode_response(|out, it: m::DescribeProducersRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partition_indexes, |out, it| out.partition_index = it));
            }),
            ApiKey::Metadata => self.encode_response(|out, it: m::MetadataRequest| {
                mirror!(out.topics, it.topics.unwrap_or_default(), |out, it|
                    out.name = it.name; out.topic_id = it.topic_id);
            }),
            _ => self.encode_group_api(api),
        }
    }

    fn encode_group_api(self, api: ApiKey) -> Option<Chunks> {
        let is_topic_error = self.code == ErrorCode::TopicAuthorizationFailed;
        match api {
            ApiKey::FindCoordinator => self.encode_response(|out, it: m::FindCoordinatorRequest| {
                out.node_id = -1;
                out.port = -1;
                out.error_message = None;
                mirror!(out.coordinators, it.coordinator_keys, |out, it|
                    out.key = it; out.node_id = -1; out.port = -1; out.error_message = None);
            }),
            ApiKey::JoinGroup => {
                // The protocol name is nullable only from version 7 on.
                let name = (self.version < 7).then(Default::default);
                self.encode_response(|out, _: m::JoinGroupRequest| out.protocol_name = name)
            }
            ApiKey::OffsetCommit => self.encode_response(|out, it: m::OffsetCommitRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name; out.topic_id = it.topic_id;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::OffsetDelete => self.encode_response(|out, it: m::OffsetDeleteRequest| {
                let topics = if is_topic_error { it.topics } else { Vec::new() };
                mirror!(out.topics, topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::OffsetFetch => {
                // Before version 2 the response has no top-level error code, so each partition must carry the error.
                let lacks_top_level_error = self.version < 2;
                self.encode_response(|out, it: m::OffsetFetchRequest| {
                    mirror!(out.groups, it.groups, |out, it| out.group_id = it.group_id);
                    let topics = if lacks_top_level_error { it.topics.unwrap_or_default() } else { Vec::new() };
                    mirror!(out.topics, topics, |out, it|
                        out.name = it.name;
                        mirror!(out.partitions, it.partition_indexes, |out, it|
                            out.partition_index = it; out.committed_offset = -1));
                })
            }
            ApiKey::DescribeGroups => self.encode_response(|out, it: m::DescribeGroupsRequest| {
                mirror!(out.groups, it.groups, |out, it| out.group_id = it);
            }),
            ApiKey::ConsumerGroupDescribe => self.encode_response(|out, it: m::ConsumerGroupDescribeRequest| {
                mirror!(out.groups, it.group_ids, |out, it| out.group_id = it);
            }),
            ApiKey::DeleteGroups => self.encode_response(|out, it: m::DeleteGroupsRequest| {
                mirror!(out.results, it.groups_names, |out, it| out.group_id = it);
            }),
            _ => self.encode_share_group_api(api),
        }
    }

    fn encode_share_group_api(self, api: ApiKey) -> Option<Chunks> {
        macro_rules! share_state_response {
            ($request:ident) => {
                self.encode_response(|out, it: m::$request| {
                    mirror!(out.results, it.topics, |out, it| out.topic_id = it.topic_id;
                        mirror!(out.partitions, it.partitions, |out, it| out.partition = it.partition));
                })
            };
        }
        let is_topic_error = self.code == ErrorCode::TopicAuthorizationFailed;
        match api {
            ApiKey::ShareGroupHeartbeat => self.encode_response(|_, _: m::ShareGroupHeartbeatRequest| ()),
            ApiKey::ShareGroupDescribe => self.encode_response(|out, it: m::ShareGroupDescribeRequest| {
                mirror!(out.groups, it.group_ids, |out, it| out.group_id = it);
            }),
            ApiKey::DescribeShareGroupOffsets => {
                self.encode_response(|out, it: m::DescribeShareGroupOffsetsRequest| {
                    mirror!(out.groups, it.groups, |out, it| out.group_id = it.group_id);
                })
            }
            ApiKey::AlterShareGroupOffsets => self.encode_response(|out, it: m::AlterShareGroupOffsetsRequest| {
                let topics = if is_topic_error { it.topics } else { Vec::new() };
                mirror!(out.responses, topics, |out, it| out.topic_name = it.topic_name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::DeleteShareGroupOffsets => self.encode_response(|out, it: m::DeleteShareGroupOffsetsRequest| {
                let topics = if is_topic_error { it.topics } else { Vec::new() };
                mirror!(out.responses, topics, |out, it| out.topic_name = it.topic_name);
            }),
            ApiKey::InitializeShareGroupState => share_state_response!(InitializeShareGroupStateRequest),
            ApiKey::ReadShareGroupState => share_state_response!(ReadShareGroupStateRequest),
            ApiKey::WriteShareGroupState => share_state_response!(WriteShareGroupStateRequest),
            ApiKey::DeleteShareGroupState => share_state_response!(DeleteShareGroupStateRequest),
            ApiKey::ReadShareGroupStateSummary => share_state_response!(ReadShareGroupStateSummaryRequest),
            _ => self.encode_transaction_api(api),
        }
    }

    fn encode_transaction_api(self, api: ApiKey) -> Option<Chunks> {
        let code = self.code.code();
        match api {
            ApiKey::InitProducerId => self.encode_response(|out, _: m::InitProducerIdRequest| out.producer_epoch = -1),
            ApiKey::AddPartitionsToTxn => self.encode_response(|out, it: m::AddPartitionsToTxnRequest| {
                mirror!(out.results_by_topic_v3_and_below, it.v3_and_below_topics, |out, it| out.name = it.name;
                    mirror!(out.results_by_partition, it.partitions, |out, it|
                        out.partition_index = it; out.partition_error_code = code));
            }),
            ApiKey::TxnOffsetCommit => self.encode_response(|out, it: m::TxnOffsetCommitRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::WriteTxnMarkers => self.encode_response(|out, it: m::WriteTxnMarkersRequest| {
                mirror!(out.markers, it.markers, |out, it| out.producer_id = it.producer_id;
                    mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                        mirror!(out.partitions, it.partition_indexes, |out, it| out.partition_index = it)));
            }),
            ApiKey::DescribeTransactions => self.encode_response(|out, it: m::DescribeTransactionsRequest| {
                mirror!(out.transaction_states, it.transactional_ids, |out, it| out.transactional_id = it);
            }),
            _ => self.encode_admin_api(api),
        }
    }

    fn encode_admin_api(self, api: ApiKey) -> Option<Chunks> {
        match api {
            ApiKey::DescribeConfigs => self.encode_response(|out, it: m::DescribeConfigsRequest| {
                mirror!(out.results, it.resources, |out, it|
                    out.resource_type = it.resource_type; out.resource_name = it.resource_name;
                    out.error_message = None);
            }),
            ApiKey::AlterReplicaLogDirs => self.encode_response(|out, it: m::AlterReplicaLogDirsRequest| {
                mirror!(out.results, it.dirs.into_iter().flat_map(|it| it.topics), |out, it| out.topic_name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it));
            }),
            ApiKey::CreateAcls => self.encode_response(|out, it: m::CreateAclsRequest| {
                mirror!(out.results, it.creations, |out, _| out.error_message = None);
            }),
            ApiKey::DeleteAcls => self.encode_response(|out, it: m::DeleteAclsRequest| {
                mirror!(out.filter_results, it.filters, |out, _| out.error_message = None);
            }),
            ApiKey::DescribeClientQuotas => {
                self.encode_response(|out, _: m::DescribeClientQuotasRequest| out.entries = None)
            }
            ApiKey::AlterClientQuotas => self.encode_response(|out, it: m::AlterClientQuotasRequest| {
                mirror!(out.entries, it.entries, |out, it| out.error_message = None;
                    mirror!(out.entity, it.entity, |out, it|
                        out.entity_type = it.entity_type; out.entity_name = it.entity_name));
            }),
            ApiKey::DescribeUserScramCredentials => {
                self.encode_response(|out, it: m::DescribeUserScramCredentialsRequest| {
                    mirror!(out.results, it.users.unwrap_or_default(), |out, it| out.user = it.name);
                })
            }
            ApiKey::AlterUserScramCredentials => {
                self.encode_response(|out, it: m::AlterUserScramCredentialsRequest| {
                    mirror!(out.results, it.deletions, |out, it| out.user = it.name);
                    mirror!(out.results, it.upsertions, |out, it| out.user = it.name);
                    // A user that the request names several times gets a single result.
                    out.results.stable_sort_by(|a, b| a.user.cmp(&b.user));
                    out.results.dedup();
                })
            }
            _ => None,
        }
    }
}
