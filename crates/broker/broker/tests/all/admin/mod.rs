//! Administrative requests on three whole nodes in the simulated world: topics, partitions, configurations, records.

pub mod cluster;
pub mod coordinators;
pub mod groups;
mod large_requests;
mod log_dirs;
mod mixed;
mod sequences;
pub mod share_groups;
mod timeouts;
pub mod transactions;
mod transactions_under_faults;
mod versions;

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::{SESSION, TOPIC, count, run, sources};
use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, Batches, Codec};
use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::describe_producers_response::ProducerState;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::{
    AlterPartitionReassignmentsRequest, CreatePartitionsRequest, DescribeLogDirsRequest, DescribeQuorumRequest,
    ListPartitionReassignmentsRequest, MetadataRequest, UnregisterBrokerRequest, UpdateFeaturesRequest,
    describe_quorum_request,
};
use rand::RngExt;
use world::ProcessFault;

#[test]
fn a_topic_created_again_under_its_name_starts_empty() {
    run(1, |cluster| async move {
        let first = cluster.create(&[1, 2, 3]).await;
        for offset in 0..5 {
            assert_eq!(cluster.produce(1, first, 0, 10).await.base_offset, offset);
        }
        assert_eq!(cluster.directories(3), ["orders-0"]);
        let by_name = DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() };
        assert_eq!(cluster.delete(by_name.clone()).await, ErrorCode::None);
        assert_eq!(cluster.delete(by_name).await, ErrorCode::UnknownTopicOrPartition);
        // The topic is created at once, while brokers are still removing the old logs.
        let second = cluster.create(&[1, 2, 3]).await;
        assert_ne!(first, second);
        for id in 1..=3 {
            assert_eq!(cluster.produce(id, first, 0, 10).await.error_code, ErrorCode::UnknownTopicId.code());
            assert_eq!(cluster.fetch(id, first, 0, "").await.error_code, ErrorCode::UnknownTopicId.code());
            let topic = MetadataRequestTopic { topic_id: first, name: None, ..Default::default() };
            let requested = MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
            assert_eq!(cluster.ask(id, &requested).await.topics[0].error_code, ErrorCode::UnknownTopicId.code());
        }
        assert_eq!(cluster.produce(1, second, 0, 10).await.base_offset, 0);
        cluster.until(async || cluster.fetch(3, second, 0, "").await.high_watermark == 1).await;
        assert_eq!(count(cluster.fetch(3, second, 0, "").await.records), 1);
        assert_eq!(
            cluster.delete(DeleteTopicState { name: None, topic_id: second, ..Default::default() }).await,
            ErrorCode::None
        );
        assert_eq!(
            cluster.delete(DeleteTopicState { name: None, topic_id: second, ..Default::default() }).await,
            ErrorCode::UnknownTopicId
        );
        cluster.until(async || (1..=3).all(|id| cluster.directories(id).is_empty())).await;
    });
}

#[test]
fn waiting_requests_fail_when_their_topic_is_deleted() {
    run(2, |cluster| async move {
        let id = cluster.create(&[1, 2, 3]).await;
        cluster.world.apply(ProcessFault::Pause(cluster.hosts[2]));
        // The request waits for broker 3, which is paused and in sync.
        let waiting = cluster.produce(1, id, 0, 10);
        let deleting = cluster.delete(DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() });
        let (produced, deleted) = futures_util::future::join(waiting, deleting).await;
        assert_eq!(deleted, ErrorCode::None);
        let codes = [ErrorCode::UnknownTopicOrPartition.code(), ErrorCode::UnknownTopicId.code()];
        assert!(codes.contains(&produced.error_code), "{produced:?}");
    });
}

#[test]
fn a_partition_added_to_a_topic_accepts_records() {
    run(3, |cluster| async move {
        let id = cluster.create(&[1, 2, 3]).await;
        let topic = CreatePartitionsTopic { name: TOPIC.into(), count: 3, assignments: None, ..Default::default() };
        let request = CreatePartitionsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        assert_eq!(cluster.ask(3, &request).await.results[0].error_code, 0);
        cluster.until(async || cluster.metadata(2).await.topics[0].partitions.len() == 3).await;
        for partition in cluster.metadata(2).await.topics[0].partitions.clone() {
            assert_eq!((partition.replica_nodes.len(), partition.isr_nodes.len()), (3, 3));
            cluster
                .until(async || {
                    let produced = cluster.produce(partition.leader_id, id, partition.partition_index, 10).await;
                    produced.error_code == 0
                })
                .await;
        }
    });
}

#[test]
fn every_replica_describes_its_producers() {
    run(9, |cluster| async move {
        let id = cluster.create(&[1, 2]).await;
        assert_eq!(cluster.producers(2, TOPIC, 0).await, (ErrorCode::None, Vec::new()));
        for (sequence, code) in [(40, 0), (41, 0), (40, 0), (50, ErrorCode::OutOfOrderSequenceNumber.code())] {
            let batch = BatchBuilder::new(Codec::None).producer(7, 3, sequence);
            assert_eq!(cluster.write(1, id, 0, batch, 10).await.error_code, code, "{sequence}");
        }
        let known = ProducerState {
            producer_id: 7,
            producer_epoch: 3,
            last_sequence: 41,
            last_timestamp: 1,
            coordinator_epoch: -1,
            current_txn_start_offset: -1,
            ..Default::default()
        };
        for replica in [1, 2] {
            assert_eq!(cluster.producers(replica, TOPIC, 0).await, (ErrorCode::None, vec![known.clone()]));
        }
        assert_eq!(cluster.producers(3, TOPIC, 0).await.0, ErrorCode::NotLeaderOrFollower);
        assert_eq!(cluster.producers(3, TOPIC, 1).await.0, ErrorCode::UnknownTopicOrPartition);
        assert_eq!(cluster.producers(3, "a/b", 0).await.0, ErrorCode::InvalidTopicException);
    });
}

#[test]
fn a_producer_is_forgotten_after_the_configured_time() {
    run(12, |cluster| async move {
        let id = cluster.create(&[1, 2]).await;
        // Otherwise the records would be decades old.
        let key = "message.timestamp.type";
        assert_eq!(cluster.configure(1, 2, TOPIC, key, Some("LogAppendTime")).await, ErrorCode::None);
        cluster.until(async || cluster.described(1, 2, TOPIC, key).await.config_source == 1).await;
        let batch = BatchBuilder::new(Codec::None).producer(7, 0, 0);
        assert_eq!(cluster.write(1, id, 0, batch, 10).await.error_code, 0);
        cluster.world.sleep(Duration::from_secs(10)).await;
        assert_eq!(cluster.producers(2, TOPIC, 0).await.1.len(), 1, "a day is the default");
        assert_eq!(cluster.configure(1, 4, "", "producer.id.expiration.ms", Some("3000")).await, ErrorCode::None);
        cluster.until(async || cluster.producers(2, TOPIC, 0).await.1.is_empty()).await;
    });
}

#[test]
fn the_most_specific_configuration_source_takes_precedence() {
    const T: i8 = 2;
    const B: i8 = 4;
    run(4, |cluster| async move {
        let id = cluster.create(&[1, 2, 3]).await;
        let key = "max.message.bytes";
        let of = async || cluster.described(1, T, TOPIC, key).await;
        let file = ("1000000".to_owned(), 4);
        let table = ("1048588".to_owned(), 5);
        assert_eq!(sources(&of().await), [file.clone(), table.clone()]);
        assert_eq!(cluster.produce(1, id, 0, 500).await.error_code, 0);
        assert_eq!(cluster.configure(2, B, "", "message.max.bytes", Some("400")).await, ErrorCode::None);
        cluster.until(async || of().await.config_source == 3).await;
        assert_eq!(cluster.produce(1, id, 0, 500).await.error_code, ErrorCode::MessageTooLarge.code());
        assert_eq!(cluster.configure(1, B, "1", "message.max.bytes", Some("600")).await, ErrorCode::None);
        cluster.until(async || of().await.config_source == 2).await;
        assert_eq!(cluster.produce(1, id, 0, 500).await.error_code, 0);
        assert_eq!(
            cluster.described(2, T, TOPIC, key).await.value.as_deref(),
            Some("400"),
            "broker 2 has none of its own"
        );
        assert_eq!(cluster.configure(3, T, TOPIC, key, Some("300")).await, ErrorCode::None);
        cluster.until(async || of().await.config_source == 1).await;
        let all = [("300", 1), ("600", 2), ("400", 3)].map(|(value, source)| (value.to_owned(), source));
        assert_eq!(sources(&of().await), [&all[..], &[file, table]].concat());
        assert_eq!(cluster.produce(1, id, 0, 500).await.error_code, ErrorCode::MessageTooLarge.code());
        assert_eq!(cluster.configure(3, T, TOPIC, key, None).await, ErrorCode::None);
        cluster.until(async || of().await.value.as_deref() == Some("600")).await;

        // Another broker refuses to describe or change the values of broker 2.
        assert_eq!(cluster.configure(1, B, "2", "message.max.bytes", Some("1")).await, ErrorCode::InvalidRequest);
        assert_eq!(cluster.configure(1, B, "1", "node.id", Some("9")).await, ErrorCode::InvalidRequest);
        assert_eq!(cluster.configure(1, T, "nobody", key, Some("1")).await, ErrorCode::UnknownTopicOrPartition);
        let retention = cluster.described(1, T, TOPIC, "retention.ms").await;
        assert_eq!(
            (retention.value.as_deref(), retention.config_source, retention.synonyms.len()),
            (Some("604800000"), 5, 0)
        );
        let id = cluster.described(1, B, "1", "broker.id").await;
        assert_eq!((id.value.as_deref(), id.config_source, id.read_only), (Some("1"), 4, true));
    });
}

#[test]
fn a_changed_segment_size_applies_at_once() {
    run(9, |cluster| async move {
        let id = cluster.create(&[1, 2, 3]).await;
        let segments = || {
            let files = cluster.world.files(cluster.hosts[0], "data");
            files.keys().filter(|path| path.starts_with("orders-0/") && path.ends_with(".log")).count()
        };
        for _ in 0..3 {
            assert_eq!(cluster.produce(1, id, 0, 600_000).await.error_code, 0);
        }
        assert_eq!(segments(), 1);
        assert_eq!(cluster.configure(1, 2, TOPIC, "segment.bytes", Some("1048576")).await, ErrorCode::None);
        cluster.until(async || cluster.described(1, 2, TOPIC, "segment.bytes").await.config_source == 1).await;
        for _ in 0..2 {
            assert_eq!(cluster.produce(1, id, 0, 600_000).await.error_code, 0);
        }
        assert_eq!(segments(), 3);
    });
}

#[test]
fn deleted_records_are_gone_from_every_replica() {
    run(5, |cluster| async move {
        let id = cluster.create(&[2, 3, 1]).await;
        for _ in 0..10 {
            assert_eq!(cluster.produce(2, id, 0, 10).await.error_code, 0);
        }
        assert_eq!(cluster.delete_records(1, 4, 5_000).await, (ErrorCode::NotLeaderOrFollower, -1));
        assert_eq!(cluster.delete_records(2, 11, 5_000).await, (ErrorCode::OffsetOutOfRange, -1));
        assert_eq!(cluster.delete_records(2, 4, 5_000).await, (ErrorCode::None, 4));
        assert_eq!(cluster.delete_records(2, 2, 5_000).await, (ErrorCode::None, 4));
        for broker in 1..=3 {
            assert_eq!(cluster.fetch(broker, id, 3, "").await.error_code, ErrorCode::OffsetOutOfRange.code());
            let fetched = cluster.fetch(broker, id, 4, "").await;
            assert_eq!((fetched.error_code, fetched.log_start_offset), (0, 4));
        }
        // A paused replica delays the response, but not the deletion.
        cluster.world.apply(ProcessFault::Pause(cluster.hosts[2]));
        assert_eq!(cluster.delete_records(2, 6, 300).await, (ErrorCode::RequestTimedOut, 4));
        assert_eq!(cluster.fetch(2, id, 5, "").await.error_code, ErrorCode::OffsetOutOfRange.code());
        cluster.world.sleep(SESSION * 2).await;
        assert_eq!(
            cluster.delete_records(2, -1, 5_000).await,
            (ErrorCode::None, 10),
            "3 is fenced: nobody waits for it"
        );
    });
}

#[test]
fn a_compacted_topic_keeps_its_records() {
    run(6, |cluster| async move {
        cluster.create(&[1, 2, 3]).await;
        assert_eq!(cluster.configure(1, 2, TOPIC, "cleanup.policy", Some("compact")).await, ErrorCode::None);
        cluster.until(async || cluster.delete_records(1, 0, 1_000).await == (ErrorCode::PolicyViolation, -1)).await;
    });
}

#[test]
fn a_consumer_is_directed_to_the_replica_in_its_rack() {
    run(7, |cluster| async move {
        let id = cluster.create(&[1, 2, 3]).await;
        cluster.produce(1, id, 0, 10).await;
        cluster.until(async || cluster.fetch(3, id, 0, "").await.high_watermark == 1).await;
        let sent = cluster.fetch(1, id, 0, "rack-3").await;
        assert_eq!((sent.error_code, sent.preferred_read_replica, count(sent.records)), (0, 3, 0));
        let read = cluster.fetch(3, id, 0, "rack-3").await;
        assert_eq!((read.error_code, read.preferred_read_replica, count(read.records)), (0, -1, 1));
        for rack in ["", "rack-1", "rack-9"] {
            let read = cluster.fetch(1, id, 0, rack).await;
            assert_eq!((read.preferred_read_replica, count(read.records)), (-1, 1), "{rack}");
        }
    });
}

#[test]
fn any_broker_describes_the_quorum_and_its_own_logs() {
    run(8, |cluster| async move {
        let id = cluster.create(&[1, 2]).await;
        cluster.produce(1, id, 0, 100).await;
        let partition = describe_quorum_request::PartitionData::default();
        let topic = describe_quorum_request::TopicData {
            topic_name: "__cluster_metadata".into(),
            partitions: vec![partition],
            ..Default::default()
        };
        let mut leaders = BTreeMap::new();
        for broker in 1..=3 {
            let requested = DescribeQuorumRequest { topics: vec![topic.clone()], ..Default::default() };
            let response = cluster.ask(broker, &requested).await;
            let quorum = &response.topics[0].partitions[0];
            assert_eq!((quorum.error_code, quorum.current_voters.len()), (0, 3));
            leaders.insert(quorum.leader_id, ());
        }
        assert_eq!(leaders.len(), 1);
        for (broker, has) in [(1, true), (2, true), (3, false)] {
            let response = cluster.ask(broker, &DescribeLogDirsRequest { topics: None, ..Default::default() }).await;
            let sizes: Vec<i64> =
                response.results[0].topics.iter().flat_map(|it| &it.partitions).map(|it| it.partition_size).collect();
            assert_eq!(sizes.len(), usize::from(has), "broker {broker}");
            assert!(sizes.iter().all(|size| *size > 100));
            assert_eq!(
                response.results[0].total_bytes,
                i64::MAX,
                "a disk of the world has no end unless it is given one"
            );
        }
    });
}

#[test]
fn a_reassigned_partition_keeps_all_its_records() {
    run(13, |cluster| async move {
        let id = cluster.create(&[1]).await;
        for _ in 0..3 {
            assert_eq!(cluster.produce(1, id, 0, 100).await.error_code, 0);
        }
        let partition = ReassignablePartition { replicas: Some(vec![3, 2]), ..Default::default() };
        let topic = ReassignableTopic { name: TOPIC.into(), partitions: vec![partition], ..Default::default() };
        let request = AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() };
        assert_eq!(cluster.ask(2, &request).await.responses[0].partitions[0].error_code, 0);
        cluster.until(async || cluster.leader().await == Some(3)).await;
        let moving = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
        assert_eq!(cluster.ask(1, &moving).await.topics, []);
        cluster.until(async || cluster.produce(3, id, 0, 100).await.error_code == 0).await;
        assert_eq!(count(cluster.fetch(3, id, 0, "").await.records), 4);
        cluster.until(async || cluster.directories(1).is_empty()).await;
        assert_eq!((cluster.directories(2).len(), cluster.directories(3).len()), (1, 1));
    });
}

#[test]
fn an_unregistered_broker_is_unknown_until_it_restarts() {
    run(11, |cluster| async move {
        cluster.create(&[1, 2, 3]).await;
        let unregister = async |broker_id| {
            let request = UnregisterBrokerRequest { broker_id, ..Default::default() };
            ErrorCode::from_code(cluster.ask(1, &request).await.error_code)
        };
        let known = async |count| cluster.until(async || cluster.metadata(1).await.brokers.len() == count).await;
        cluster.world.apply(ProcessFault::Kill(cluster.hosts[2]));
        assert_eq!(unregister(3).await, ErrorCode::None);
        assert_eq!(unregister(3).await, ErrorCode::BrokerIdNotRegistered);
        // A live broker that is unregistered leads no partition any more, and does no harm.
        assert_eq!(unregister(2).await, ErrorCode::None);
        known(1).await;
        cluster.world.sleep(SESSION * 3).await;
        known(1).await;
        cluster.world.apply(ProcessFault::Kill(cluster.hosts[1]));
        for id in 2..=3 {
            cluster.start(id);
        }
        known(3).await;

        let update = FeatureUpdateKey { feature: "streams.version".into(), max_version_level: 1, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        let refused = cluster.ask(2, &request).await;
        assert_eq!(ErrorCode::from_code(refused.error_code), ErrorCode::InvalidUpdateVersion);
    });
}

#[test]
fn recreated_topics_have_only_their_own_records() {
    for seed in 1..=6 {
        run(seed, |cluster| async move {
            let mut random = cluster.world.rng("story");
            let mut down: Option<i32> = None;
            for round in 0..8 {
                let id = cluster.create(&[1, 2, 3]).await;
                let records = random.random_range(0..6);
                for _ in 0..records {
                    cluster
                        .until(async || {
                            let Some(leader) = cluster.leader().await else { return false };
                            cluster.produce(leader, id, 0, 10 + round).await.error_code == 0
                        })
                        .await;
                }
                let victim = random.random_range(2..=3);
                match down.take() {
                    // The broker comes back to another topic of the same name.
                    Some(id) => cluster.start(id),
                    None if random.random_bool(0.7) => {
                        cluster.world.apply(ProcessFault::Kill(cluster.hosts[victim as usize - 1]));
                        down = Some(victim);
                    }
                    None => {}
                }
                cluster
                    .until(async || {
                        let Some(leader) = cluster.leader().await else { return false };
                        let fetched = cluster.fetch(leader, id, 0, "").await;
                        fetched.error_code == 0 && fetched.high_watermark >= records
                    })
                    .await;
                let leader = cluster.leader().await.expect("just now");
                let fetched = cluster.fetch(leader, id, 0, "").await;
                let sizes: Vec<usize> = Batches::new(fetched.records.unwrap_or_default())
                    .flat_map(|batch| batch.expect("whole").records().expect("good"))
                    .map(|record| record.expect("good").value.expect("a value").len())
                    .collect();
                assert!(sizes.iter().all(|size| *size == 10 + round), "seed {seed}, round {round}: {sizes:?}");
                assert!(sizes.len() as i64 >= records, "seed {seed}, round {round}: {sizes:?}");
                let by_id = DeleteTopicState { name: None, topic_id: id, ..Default::default() };
                assert_eq!(cluster.delete(by_id).await, ErrorCode::None);
            }
            if let Some(id) = down {
                cluster.start(id);
            }
            cluster.until(async || (1..=3).all(|id| cluster.directories(id).is_empty())).await;
        });
    }
}
