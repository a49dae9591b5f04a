//! The response that refuses all of a request, for any API. It repeats only what the request names.

use collections::StableSort;
use metadata::controller::Request;
use protocol::messages as m;
use protocol::{ApiKey, Chunks, Decoder, Encoder, ErrorCode, Message};
use transport::server::{Reply, RequestContext};

/// A list of the response with an entry for each one of the request. Other fields have their defaults.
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

pub fn reply(context: &RequestContext, body: Chunks, code: ErrorCode) -> Reply {
    RefusedRequest { body, version: context.api_version, code }
        .of(context.api_key)
        .map_or(Reply::Close, Reply::Response)
}

struct RefusedRequest {
    body: Chunks,
    version: i16,
    code: ErrorCode,
}

impl RefusedRequest {
    /// `fill` gives the response its entries, and the encoder puts the code into each.
    fn with<R: protocol::Request>(self, fill: impl FnOnce(&mut R::Response, R)) -> Option<Chunks> {
        let mut response = R::Response::default();
        fill(&mut response, R::decode(&mut Decoder::new(self.body), self.version).ok()?);
        let mut out = Encoder::refusing(self.code.code());
        response.encode(&mut out, self.version).ok()?;
        Some(out.finish())
    }

    fn of(self, api: ApiKey) -> Option<Chunks> {
        macro_rules! one_code {
            ($($request:ident)*) => {$(
                if api == <m::$request as protocol::Request>::KEY {
                    return self.with::<m::$request>(|_, _| ());
                }
            )*};
        }
        one_code!(
            AddOffsetsToTxnRequest AddRaftVoterRequest ApiVersionsRequest AssignReplicasToDirsRequest
            BeginQuorumEpochRequest
            ConsumerGroupHeartbeatRequest DescribeAclsRequest DescribeClusterRequest DescribeLogDirsRequest
            DescribeQuorumRequest EndQuorumEpochRequest EndTxnRequest EnvelopeRequest FetchRequest FetchSnapshotRequest
            HeartbeatRequest LeaveGroupRequest ListConfigResourcesRequest ListGroupsRequest ShareFetchRequest
            ShareAcknowledgeRequest
            ListTransactionsRequest RemoveRaftVoterRequest SaslHandshakeRequest SyncGroupRequest UpdateRaftVoterRequest
            VoteRequest
        );
        let Some(request) = Request::decode(api, &mut Decoder::new(self.body.clone()), self.version) else {
            return self.of_records(api);
        };
        let mut out = Encoder::new();
        request.ok()?.refused(self.code).encode(&mut out, self.version).ok()?;
        Some(out.finish())
    }

    fn of_records(self, api: ApiKey) -> Option<Chunks> {
        match api {
            ApiKey::Produce => self.with(|out, it: m::ProduceRequest| {
                mirror!(out.responses, it.topic_data, |out, it| out.name = it.name; out.topic_id = it.topic_id;
                    mirror!(out.partition_responses, it.partition_data, |out, it|
                        out.index = it.index; out.base_offset = -1));
            }),
            ApiKey::ListOffsets => self.with(|out, it: m::ListOffsetsRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::OffsetForLeaderEpoch => self.with(|out, it: m::OffsetForLeaderEpochRequest| {
                mirror!(out.topics, it.topics, |out, it| out.topic = it.topic;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition = it.partition));
            }),
            ApiKey::DeleteRecords => self.with(|out, it: m::DeleteRecordsRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it|
                        out.partition_index = it.partition_index; out.low_watermark = -1));
            }),
            ApiKey::DescribeProducers => self.with(|out, it: m::DescribeProducersRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partition_indexes, |out, it| out.partition_index = it));
            }),
            ApiKey::Metadata => self.with(|out, it: m::MetadataRequest| {
                mirror!(out.topics, it.topics.unwrap_or_default(), |out, it|
                    out.name = it.name; out.topic_id = it.topic_id);
            }),
            _ => self.of_groups(api),
        }
    }

    fn of_groups(self, api: ApiKey) -> Option<Chunks> {
        let is_of_topics = self.code == ErrorCode::TopicAuthorizationFailed;
        match api {
            ApiKey::FindCoordinator => self.with(|out, it: m::FindCoordinatorRequest| {
                out.node_id = -1;
                out.port = -1;
                out.error_message = None;
                mirror!(out.coordinators, it.coordinator_keys, |out, it|
                    out.key = it; out.node_id = -1; out.port = -1; out.error_message = None);
            }),
            ApiKey::JoinGroup => {
                let name = (self.version < 7).then(Default::default);
                self.with(|out, _: m::JoinGroupRequest| out.protocol_name = name)
            }
            ApiKey::OffsetCommit => self.with(|out, it: m::OffsetCommitRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name; out.topic_id = it.topic_id;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::OffsetDelete => self.with(|out, it: m::OffsetDeleteRequest| {
                let topics = if is_of_topics { it.topics } else { Vec::new() };
                mirror!(out.topics, topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::OffsetFetch => {
                let has_no_code = self.version < 2;
                self.with(|out, it: m::OffsetFetchRequest| {
                    mirror!(out.groups, it.groups, |out, it| out.group_id = it.group_id);
                    let topics = if has_no_code { it.topics.unwrap_or_default() } else { Vec::new() };
                    mirror!(out.topics, topics, |out, it|
                        out.name = it.name;
                        mirror!(out.partitions, it.partition_indexes, |out, it|
                            out.partition_index = it; out.committed_offset = -1));
                })
            }
            ApiKey::DescribeGroups => self.with(|out, it: m::DescribeGroupsRequest| {
                mirror!(out.groups, it.groups, |out, it| out.group_id = it);
            }),
            ApiKey::ConsumerGroupDescribe => self.with(|out, it: m::ConsumerGroupDescribeRequest| {
                mirror!(out.groups, it.group_ids, |out, it| out.group_id = it);
            }),
            ApiKey::DeleteGroups => self.with(|out, it: m::DeleteGroupsRequest| {
                mirror!(out.results, it.groups_names, |out, it| out.group_id = it);
            }),
            _ => self.of_share_groups(api),
        }
    }

    fn of_share_groups(self, api: ApiKey) -> Option<Chunks> {
        macro_rules! of_states {
            ($request:ident) => {
                self.with(|out, it: m::$request| {
                    mirror!(out.results, it.topics, |out, it| out.topic_id = it.topic_id;
                        mirror!(out.partitions, it.partitions, |out, it| out.partition = it.partition));
                })
            };
        }
        let is_of_topics = self.code == ErrorCode::TopicAuthorizationFailed;
        match api {
            ApiKey::ShareGroupHeartbeat => self.with(|_, _: m::ShareGroupHeartbeatRequest| ()),
            ApiKey::ShareGroupDescribe => self.with(|out, it: m::ShareGroupDescribeRequest| {
                mirror!(out.groups, it.group_ids, |out, it| out.group_id = it);
            }),
            ApiKey::DescribeShareGroupOffsets => self.with(|out, it: m::DescribeShareGroupOffsetsRequest| {
                mirror!(out.groups, it.groups, |out, it| out.group_id = it.group_id);
            }),
            ApiKey::AlterShareGroupOffsets => self.with(|out, it: m::AlterShareGroupOffsetsRequest| {
                let topics = if is_of_topics { it.topics } else { Vec::new() };
                mirror!(out.responses, topics, |out, it| out.topic_name = it.topic_name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::DeleteShareGroupOffsets => self.with(|out, it: m::DeleteShareGroupOffsetsRequest| {
                let topics = if is_of_topics { it.topics } else { Vec::new() };
                mirror!(out.responses, topics, |out, it| out.topic_name = it.topic_name);
            }),
            ApiKey::InitializeShareGroupState => of_states!(InitializeShareGroupStateRequest),
            ApiKey::ReadShareGroupState => of_states!(ReadShareGroupStateRequest),
            ApiKey::WriteShareGroupState => of_states!(WriteShareGroupStateRequest),
            ApiKey::DeleteShareGroupState => of_states!(DeleteShareGroupStateRequest),
            ApiKey::ReadShareGroupStateSummary => of_states!(ReadShareGroupStateSummaryRequest),
            _ => self.of_transactions(api),
        }
    }

    fn of_transactions(self, api: ApiKey) -> Option<Chunks> {
        let code = self.code.code();
        match api {
            ApiKey::InitProducerId => self.with(|out, _: m::InitProducerIdRequest| out.producer_epoch = -1),
            ApiKey::AddPartitionsToTxn => self.with(|out, it: m::AddPartitionsToTxnRequest| {
                mirror!(out.results_by_topic_v3_and_below, it.v3_and_below_topics, |out, it| out.name = it.name;
                    mirror!(out.results_by_partition, it.partitions, |out, it|
                        out.partition_index = it; out.partition_error_code = code));
            }),
            ApiKey::TxnOffsetCommit => self.with(|out, it: m::TxnOffsetCommitRequest| {
                mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it.partition_index));
            }),
            ApiKey::WriteTxnMarkers => self.with(|out, it: m::WriteTxnMarkersRequest| {
                mirror!(out.markers, it.markers, |out, it| out.producer_id = it.producer_id;
                    mirror!(out.topics, it.topics, |out, it| out.name = it.name;
                        mirror!(out.partitions, it.partition_indexes, |out, it| out.partition_index = it)));
            }),
            ApiKey::DescribeTransactions => self.with(|out, it: m::DescribeTransactionsRequest| {
                mirror!(out.transaction_states, it.transactional_ids, |out, it| out.transactional_id = it);
            }),
            _ => self.of_administration(api),
        }
    }

    fn of_administration(self, api: ApiKey) -> Option<Chunks> {
        match api {
            ApiKey::DescribeConfigs => self.with(|out, it: m::DescribeConfigsRequest| {
                mirror!(out.results, it.resources, |out, it|
                    out.resource_type = it.resource_type; out.resource_name = it.resource_name;
                    out.error_message = None);
            }),
            ApiKey::AlterReplicaLogDirs => self.with(|out, it: m::AlterReplicaLogDirsRequest| {
                mirror!(out.results, it.dirs.into_iter().flat_map(|it| it.topics), |out, it| out.topic_name = it.name;
                    mirror!(out.partitions, it.partitions, |out, it| out.partition_index = it));
            }),
            ApiKey::CreateAcls => self.with(|out, it: m::CreateAclsRequest| {
                mirror!(out.results, it.creations, |out, _| out.error_message = None);
            }),
            ApiKey::DeleteAcls => self.with(|out, it: m::DeleteAclsRequest| {
                mirror!(out.filter_results, it.filters, |out, _| out.error_message = None);
            }),
            ApiKey::DescribeClientQuotas => self.with(|out, _: m::DescribeClientQuotasRequest| out.entries = None),
            ApiKey::AlterClientQuotas => self.with(|out, it: m::AlterClientQuotasRequest| {
                mirror!(out.entries, it.entries, |out, it| out.error_message = None;
                    mirror!(out.entity, it.entity, |out, it|
                        out.entity_type = it.entity_type; out.entity_name = it.entity_name));
            }),
            ApiKey::DescribeUserScramCredentials => self.with(|out, it: m::DescribeUserScramCredentialsRequest| {
                mirror!(out.results, it.users.unwrap_or_default(), |out, it| out.user = it.name);
            }),
            ApiKey::AlterUserScramCredentials => self.with(|out, it: m::AlterUserScramCredentialsRequest| {
                mirror!(out.results, it.deletions, |out, it| out.user = it.name);
                mirror!(out.results, it.upsertions, |out, it| out.user = it.name);
                out.results.stable_sort_by(|a, b| a.user.cmp(&b.user));
                out.results.dedup();
            }),
            _ => None,
        }
    }
}
