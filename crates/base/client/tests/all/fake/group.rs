//! A coordinator for a group of one member, which responds with scripted errors.

use std::collections::{BTreeMap, VecDeque};

use protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use protocol::messages::find_coordinator_response::Coordinator;
use protocol::messages::join_group_response::JoinGroupResponseMember;
use protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use protocol::messages::*;
use protocol::{ApiKey, ErrorCode, Str, Uuid};
use transport::server::{RequestContext, RequestFrame, ServiceResponse};

/// The state of the group.
#[derive(Default)]
pub struct Group {
    /// The errors with which the next requests of each kind are refused.
    pub refusals: BTreeMap<ApiKey, VecDeque<ErrorCode>>,
    /// The committed offset of each partition.
    pub committed: BTreeMap<i32, i64>,
    /// How often a member has joined.
    pub generation: i32,
    /// What the coordinator assigns to its member (KIP-848).
    pub topic: Uuid,
    pub partitions: Vec<i32>,
}

impl Group {
    /// Responds to a request about the group. `None` if it is about something else.
    pub fn respond(&mut self, node: i32, context: &RequestContext, request: &RequestFrame) -> Option<ServiceResponse> {
        let version = context.api_version;
        let code = self.refusals.get_mut(&context.api_key).and_then(VecDeque::pop_front).unwrap_or(ErrorCode::None);
        Some(match context.api_key {
            ApiKey::FindCoordinator => context.respond(&find_coordinator_response(node, code)),
            ApiKey::JoinGroup => context.respond(&self.join(&request.decode(version).expect("a request"), code)),
            ApiKey::SyncGroup => {
                let request: SyncGroupRequest = request.decode(version).expect("a request");
                let own = request.assignments.into_iter().find(|own| own.member_id == request.member_id);
                let assignment = match own {
                    Some(own) if code.is_ok() => own.assignment,
                    _ => Default::default(),
                };
                context.respond(&SyncGroupResponse { error_code: code.code(), assignment, ..Default::default() })
            }
            ApiKey::Heartbeat => context.respond(&HeartbeatResponse { error_code: code.code(), ..Default::default() }),
            ApiKey::ConsumerGroupHeartbeat => {
                context.respond(&self.heartbeat(&request.decode(version).expect("a request"), code))
            }
            ApiKey::OffsetCommit => context.respond(&self.commit(request.decode(version).expect("a request"), code)),
            ApiKey::OffsetFetch => context.respond(&self.fetch(request.decode(version).expect("a request"), code)),
            ApiKey::LeaveGroup => context.respond(&LeaveGroupResponse::default()),
            _ => return None,
        })
    }

    /// A new member is given its id first (KIP-394).
    fn join(&mut self, request: &JoinGroupRequest, code: ErrorCode) -> JoinGroupResponse {
        let is_new = request.member_id.is_empty();
        let code = if code.is_ok() && is_new { ErrorCode::MemberIdRequired } else { code };
        let member_id = if is_new { Str::from(format!("m{}", self.generation)) } else { request.member_id.clone() };
        let mut response =
            JoinGroupResponse { error_code: code.code(), member_id: member_id.clone(), ..Default::default() };
        if code.is_ok() {
            self.generation += 1;
            let protocol = &request.protocols[0];
            response.generation_id = self.generation;
            response.protocol_name = Some(protocol.name.clone());
            response.leader = member_id.clone();
            let metadata = protocol.metadata.clone();
            response.members = vec![JoinGroupResponseMember { member_id, metadata, ..Default::default() }];
        }
        response
    }

    fn heartbeat(
        &mut self,
        request: &ConsumerGroupHeartbeatRequest,
        code: ErrorCode,
    ) -> ConsumerGroupHeartbeatResponse {
        let joins = code.is_ok() && request.member_epoch == 0;
        self.generation += i32::from(joins);
        let all = TopicPartitions { topic_id: self.topic, partitions: self.partitions.clone(), ..Default::default() };
        ConsumerGroupHeartbeatResponse {
            error_code: code.code(),
            member_id: Some(request.member_id.clone()),
            member_epoch: self.generation,
            heartbeat_interval_ms: 200,
            assignment: joins.then(|| Assignment { topic_partitions: vec![all], ..Default::default() }),
            ..Default::default()
        }
    }

    fn commit(&mut self, request: OffsetCommitRequest, code: ErrorCode) -> OffsetCommitResponse {
        let mut topics = Vec::new();
        for topic in request.topics {
            let mut partitions = Vec::new();
            for requested in topic.partitions {
                if code.is_ok() {
                    self.committed.insert(requested.partition_index, requested.committed_offset);
                }
                partitions.push(OffsetCommitResponsePartition {
                    partition_index: requested.partition_index,
                    error_code: code.code(),
                    ..Default::default()
                });
            }
            let name = topic.name;
            let topic_id = topic.topic_id;
            topics.push(OffsetCommitResponseTopic { name, topic_id, partitions, ..Default::default() });
        }
        OffsetCommitResponse { topics, ..Default::default() }
    }

    fn fetch(&self, mut request: OffsetFetchRequest, code: ErrorCode) -> OffsetFetchResponse {
        let requested = request.groups.pop().expect("one group");
        let offset = |index: i32| OffsetFetchResponsePartitions {
            partition_index: index,
            committed_offset: self.committed.get(&index).copied().unwrap_or(-1),
            metadata: Some(Str::EMPTY),
            ..Default::default()
        };
        let topics = requested.topics.into_iter().flatten().map(|topic| OffsetFetchResponseTopics {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: topic.partition_indexes.into_iter().map(offset).collect(),
            ..Default::default()
        });
        let group = OffsetFetchResponseGroup {
            group_id: requested.group_id,
            topics: if code.is_ok() { topics.collect() } else { Vec::new() },
            error_code: code.code(),
            ..Default::default()
        };
        OffsetFetchResponse { groups: vec![group], ..Default::default() }
    }
}

fn find_coordinator_response(node: i32, code: ErrorCode) -> FindCoordinatorResponse {
    let coordinator = Coordinator {
        node_id: node,
        host: super::host(node),
        port: 9092,
        error_code: code.code(),
        ..Default::default()
    };
    FindCoordinatorResponse { coordinators: vec![coordinator], ..Default::default() }
}
