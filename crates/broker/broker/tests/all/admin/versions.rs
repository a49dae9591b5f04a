//! Sends every request of a broker in every version that it offers, to a cluster whose data fill the fields of the
//! responses.

use std::collections::BTreeSet;

use broker::Release;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::{
    AlterConfigsRequest, AlterPartitionReassignmentsRequest, AlterReplicaLogDirsRequest, ApiVersionsRequest,
    CreateAclsRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteAclsRequest, DeleteRecordsRequest,
    DeleteTopicsRequest, DescribeAclsRequest, DescribeClusterRequest, DescribeConfigsRequest, DescribeLogDirsRequest,
    DescribeProducersRequest, DescribeQuorumRequest, DescribeTopicPartitionsRequest, ElectLeadersRequest, FetchRequest,
    FindCoordinatorRequest, IncrementalAlterConfigsRequest, InitProducerIdRequest, ListConfigResourcesRequest,
    ListOffsetsRequest, ListPartitionReassignmentsRequest, MetadataRequest, OffsetForLeaderEpochRequest,
    ProduceRequest, SaslAuthenticateRequest, SaslHandshakeRequest, UnregisterBrokerRequest, UpdateFeaturesRequest,
    alter_configs_request as alter, describe_quorum_request, describe_topic_partitions_request as of_topic,
};
use protocol::{ApiKey, Bytes, Request, Str, Timestamp, Uuid};
use world::ProcessFault;

use super::cluster::{Cluster, TOPIC, run};
use super::{groups, share_groups, transactions};

/// Sends requests in every version, and records which ones it has sent.
pub struct Requester<'a> {
    pub cluster: &'a Cluster,
    asked: BTreeSet<i16>,
}

impl Requester<'_> {
    /// Sends a request to `brokers` in every version. If a version could not express the response, the error code would
    /// be UNSUPPORTED_VERSION.
    pub async fn each<R: Request<Response: std::fmt::Debug>>(&mut self, brokers: &[i32], request: impl Fn(i16) -> R) {
        self.asked.insert(R::KEY.code());
        for version in R::KEY.versions() {
            for broker in brokers {
                let connection = self.cluster.channels[*broker as usize - 1].connection().await.expect("a connection");
                let response = connection.send_version(&request(version), version).await;
                let response = response.unwrap_or_else(|error| panic!("{} v{version} at {broker}: {error}", R::KEY));
                let text = format!("{response:?}");
                assert!(!text.contains("error_code: 35"), "{} v{version} at {broker}: {text}", R::KEY);
            }
        }
    }
}

fn fetch(id: Uuid, offset: i64, version: i16) -> FetchRequest {
    let partition = FetchPartition {
        fetch_offset: offset,
        partition_max_bytes: 1 << 20,
        last_fetched_epoch: if version >= 12 { 0 } else { -1 },
        ..Default::default()
    };
    let topic = FetchTopic { topic: TOPIC.into(), topic_id: id, partitions: vec![partition], ..Default::default() };
    FetchRequest {
        max_bytes: 1 << 20,
        session_epoch: 0,
        rack_id: "rack-2".into(),
        topics: vec![topic],
        ..Default::default()
    }
}

#[test]
fn every_api_is_answered_in_every_version() {
    run(14, |cluster| async move {
        let id = cluster.create(&[1, 2]).await;
        for sequence in 0..3 {
            let batch = BatchBuilder::new(Codec::None).producer(7, 0, sequence);
            assert_eq!(cluster.write(1, id, 0, batch, 10).await.error_code, 0);
        }
        let mut requester = Requester { cluster: &cluster, asked: BTreeSet::new() };
        groups::ask(&mut requester, id).await;
        share_groups::ask(&mut requester).await;
        transactions::ask(&mut requester).await;
        // Broker 3 is down and gets a replica, so that some replicas are offline and some are being added.
        cluster.world.apply(ProcessFault::Kill(cluster.hosts[2]));
        cluster.until(async || cluster.metadata(1).await.brokers.len() == 2).await;
        let partition = ReassignablePartition { replicas: Some(vec![3, 1]), ..Default::default() };
        let moved = ReassignableTopic { name: TOPIC.into(), partitions: vec![partition], ..Default::default() };

        requester
            .each(&[1], |_| AlterPartitionReassignmentsRequest { topics: vec![moved.clone()], ..Default::default() })
            .await;
        requester.each(&[1, 2], |_| ListPartitionReassignmentsRequest { topics: None, ..Default::default() }).await;
        requester
            .each(&[1, 2], |version| MetadataRequest {
                topics: Some(vec![MetadataRequestTopic { name: Some(TOPIC.into()), ..Default::default() }]),
                include_cluster_authorized_operations: (8..=10).contains(&version),
                include_topic_authorized_operations: version >= 8,
                ..Default::default()
            })
            .await;
        requester
            .each(&[1, 2], |_| {
                let mut batch = BatchBuilder::new(Codec::None);
                batch.append(Timestamp(1), None, Some(Bytes::from_static(b"x")), &[]);
                let records = Some(batch.build().expect("a small batch").bytes);
                let data = PartitionProduceData { records, ..Default::default() };
                let topic = TopicProduceData {
                    name: TOPIC.into(),
                    topic_id: id,
                    partition_data: vec![data],
                    ..Default::default()
                };
                ProduceRequest { acks: -1, timeout_ms: 5_000, topic_data: vec![topic], ..Default::default() }
            })
            .await;
        requester.each(&[1, 2], |version| fetch(id, 0, version)).await;
        requester.each(&[1], |version| fetch(id, 1_000, version)).await;
        requester
            .each(&[1, 2], |version| {
                let partition = ListOffsetsPartition { timestamp: -1, ..Default::default() };
                let topic = ListOffsetsTopic { name: TOPIC.into(), partitions: vec![partition], ..Default::default() };
                let isolation_level = i8::from(version >= 2);
                ListOffsetsRequest { replica_id: -1, isolation_level, topics: vec![topic], ..Default::default() }
            })
            .await;
        requester
            .each(&[1, 2], |_| {
                let partition = OffsetForLeaderPartition::default();
                let topic =
                    OffsetForLeaderTopic { topic: TOPIC.into(), partitions: vec![partition], ..Default::default() };
                OffsetForLeaderEpochRequest { topics: vec![topic], ..Default::default() }
            })
            .await;
        requester
            .each(&[1], |version| FindCoordinatorRequest {
                key: if version <= 3 { "g".into() } else { Str::EMPTY },
                coordinator_keys: if version <= 3 { Vec::new() } else { vec!["g".into()] },
                ..Default::default()
            })
            .await;
        requester.each(&[1], |_| protocol::messages::DescribeClientQuotasRequest::default()).await;
        requester.each(&[1], |_| protocol::messages::AlterClientQuotasRequest::default()).await;
        requester.each(&[1], |_| protocol::messages::DescribeUserScramCredentialsRequest::default()).await;
        requester.each(&[1], |_| protocol::messages::AlterUserScramCredentialsRequest::default()).await;
        requester.each(&[1], |_| SaslHandshakeRequest { mechanism: "PLAIN".into(), ..Default::default() }).await;
        requester.each(&[1], |_| SaslAuthenticateRequest::default()).await;
        requester
            .each(&[1], |_| ApiVersionsRequest {
                client_software_name: "test".into(),
                client_software_version: "1".into(),
                ..Default::default()
            })
            .await;
        requester
            .each(&[1, 2], |version| {
                let topic = |name: &str| CreatableTopic {
                    name: name.into(),
                    num_partitions: 1,
                    replication_factor: 1,
                    ..Default::default()
                };
                let topics = vec![topic(&format!("made-{version}")), topic("a/b"), topic(TOPIC)];
                CreateTopicsRequest { topics, timeout_ms: 5_000, ..Default::default() }
            })
            .await;
        requester
            .each(&[1], |version| {
                let names = [format!("made-{}", version + 1), "nobody".to_owned()].map(Str::from);
                let state = |name: &Str| DeleteTopicState { name: Some(name.clone()), ..Default::default() };
                DeleteTopicsRequest {
                    topics: if version >= 6 { names.iter().map(state).collect() } else { Vec::new() },
                    topic_names: names.to_vec(),
                    timeout_ms: 5_000,
                    ..Default::default()
                }
            })
            .await;
        requester
            .each(&[1], |_| {
                let topic = |name: &str| CreatePartitionsTopic { name: name.into(), count: 1, ..Default::default() };
                CreatePartitionsRequest {
                    topics: vec![topic(TOPIC), topic("nobody")],
                    timeout_ms: 5_000,
                    ..Default::default()
                }
            })
            .await;
        requester
            .each(&[1, 2], |_| {
                let partition = DeleteRecordsPartition { offset: 1, ..Default::default() };
                let topic =
                    DeleteRecordsTopic { name: TOPIC.into(), partitions: vec![partition], ..Default::default() };
                DeleteRecordsRequest { topics: vec![topic], timeout_ms: 1_000, ..Default::default() }
            })
            .await;
        requester.each(&[1], |_| InitProducerIdRequest { transactional_id: None, ..Default::default() }).await;
        requester.each(&[1], |_| DescribeAclsRequest::default()).await;
        requester
            .each(&[1], |_| CreateAclsRequest { creations: vec![AclCreation::default()], ..Default::default() })
            .await;
        requester
            .each(&[1], |_| DeleteAclsRequest { filters: vec![DeleteAclsFilter::default()], ..Default::default() })
            .await;
        let described = |kind: i8, name: &str| DescribeConfigsResource {
            resource_type: kind,
            resource_name: name.into(),
            configuration_keys: None,
            ..Default::default()
        };
        requester
            .each(&[1], |version| DescribeConfigsRequest {
                resources: vec![described(2, TOPIC), described(4, "1"), described(2, "nobody")],
                include_synonyms: true,
                include_documentation: version >= 3,
                ..Default::default()
            })
            .await;
        requester
            .each(&[1], |_| {
                let config = AlterableConfig { name: "x".into(), value: Some("1".into()), ..Default::default() };
                let resource = AlterConfigsResource {
                    resource_type: 2,
                    resource_name: TOPIC.into(),
                    configs: vec![config],
                    ..Default::default()
                };
                IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() }
            })
            .await;
        requester
            .each(&[1], |_| {
                // The longest possible string, which leaves no room in the error message.
                let config = alter::AlterableConfig {
                    name: "x".repeat(32_767).into(),
                    value: Some("1".into()),
                    ..Default::default()
                };
                let resource = alter::AlterConfigsResource {
                    resource_type: 2,
                    resource_name: TOPIC.into(),
                    configs: vec![config],
                    ..Default::default()
                };
                AlterConfigsRequest { resources: vec![resource], ..Default::default() }
            })
            .await;
        requester.each(&[1], |_| AlterReplicaLogDirsRequest::default()).await;
        requester.each(&[1], |_| DescribeLogDirsRequest { topics: None, ..Default::default() }).await;
        requester
            .each(&[1, 2], |_| {
                let topic = TopicPartitions { topic: TOPIC.into(), partitions: vec![0, 7], ..Default::default() };
                ElectLeadersRequest { topic_partitions: Some(vec![topic]), ..Default::default() }
            })
            .await;
        requester
            .each(&[1, 2], |_| {
                let partitions = vec![describe_quorum_request::PartitionData::default()];
                let topic_name = "__cluster_metadata".into();
                let topic = describe_quorum_request::TopicData { topic_name, partitions, ..Default::default() };
                DescribeQuorumRequest { topics: vec![topic], ..Default::default() }
            })
            .await;
        requester
            .each(&[1], |_| {
                let update = FeatureUpdateKey { feature: "nothing".into(), max_version_level: 1, ..Default::default() };
                UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() }
            })
            .await;
        requester
            .each(&[1], |version| DescribeClusterRequest {
                include_cluster_authorized_operations: true,
                include_fenced_brokers: version >= 2,
                ..Default::default()
            })
            .await;
        requester
            .each(&[1, 2], |_| {
                let topic = TopicRequest { name: TOPIC.into(), partition_indexes: vec![0, 7], ..Default::default() };
                DescribeProducersRequest { topics: vec![topic], ..Default::default() }
            })
            .await;
        requester.each(&[1], |_| UnregisterBrokerRequest { broker_id: 77, ..Default::default() }).await;
        requester.each(&[1], |_| ListConfigResourcesRequest::default()).await;
        requester
            .each(&[1], |_| DescribeTopicPartitionsRequest {
                topics: vec![of_topic::TopicRequest { name: TOPIC.into(), ..Default::default() }],
                ..Default::default()
            })
            .await;

        // A quorum with static voters refuses these requests with UNSUPPORTED_VERSION in any version.
        let refused = [ApiKey::AddRaftVoter, ApiKey::RemoveRaftVoter];
        let served = Release::current().broker_apis.into_iter().map(|api| api.key).filter(|key| !refused.contains(key));
        let served: BTreeSet<i16> = served.map(ApiKey::code).collect();
        assert_eq!(requester.asked, served);
    });
}
