//! Requests with a timeout of 1 ms, 0 or less. Disks are slow here, so that every write outlasts the timeout.

use std::time::Duration;

use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{
    AlterPartitionReassignmentsRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
    ElectLeadersRequest, ListOffsetsRequest, ListPartitionReassignmentsRequest, UpdateFeaturesRequest,
};
use protocol::{ErrorCode, Timestamp, Uuid};
use world::{DiskFault, Drive, ProcessFault};

use super::cluster::{Cluster, TOPIC, run};

const SHORT: [i32; 4] = [i32::MIN, -1, 0, 1];

fn slow_disks(cluster: &Cluster) {
    let time = Some(Duration::from_millis(10));
    for host in &cluster.hosts {
        cluster.world.apply(DiskFault::Slow { disk: Drive::all_of(*host), read: None, write: time, fsync: time, x: 1 });
    }
}

/// Writes a record through broker 1, and returns the outcome and the offset.
async fn produce(cluster: &Cluster, topic_id: Uuid, acks: i16, timeout_ms: i32) -> (ErrorCode, i64) {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(Timestamp(1), None, None, &[]);
    let response = cluster.write_batch(1, topic_id, 0, batch, acks, timeout_ms).await;
    (ErrorCode::from_code(response.error_code), response.base_offset)
}

#[test]
fn produce_to_a_leader_without_followers_never_times_out() {
    run(1, |cluster| async move {
        let id = cluster.create(&[1]).await;
        slow_disks(&cluster);
        for (offset, timeout_ms) in (0..).step_by(2).zip(SHORT) {
            assert_eq!(produce(&cluster, id, -1, timeout_ms).await, (ErrorCode::None, offset));
            assert_eq!(produce(&cluster, id, 1, timeout_ms).await, (ErrorCode::None, offset + 1));
            assert_eq!(cluster.delete_records(1, offset + 1, timeout_ms).await, (ErrorCode::None, offset + 1));
            let partitions = vec![ListOffsetsPartition { timestamp: 1, ..Default::default() }];
            let topics = vec![ListOffsetsTopic { name: TOPIC.into(), partitions, ..Default::default() }];
            let request = ListOffsetsRequest { replica_id: -1, topics, timeout_ms, ..Default::default() };
            let found = cluster.ask(1, &request).await.topics.remove(0).partitions.remove(0);
            assert_eq!((found.error_code, found.offset), (0, offset + 1));
        }
    });
}

#[test]
fn produce_times_out_while_it_waits_for_a_follower() {
    run(2, |cluster| async move {
        let id = cluster.create(&[1, 2]).await;
        for _ in SHORT {
            cluster.produce(1, id, 0, 10).await;
        }
        slow_disks(&cluster);
        cluster.world.apply(ProcessFault::Pause(cluster.hosts[1]));
        for (round, timeout_ms) in (0..).zip(SHORT) {
            assert_eq!(produce(&cluster, id, -1, timeout_ms).await, (ErrorCode::RequestTimedOut, 4 + 2 * round));
            assert_eq!(produce(&cluster, id, 1, timeout_ms).await, (ErrorCode::None, 5 + 2 * round));
            assert_eq!(cluster.delete_records(1, round + 1, timeout_ms).await, (ErrorCode::RequestTimedOut, 0));
        }
    });
}

#[test]
fn controller_requests_have_no_effect_with_a_timeout_of_zero_but_take_effect_with_one_millisecond() {
    run(3, |cluster| async move {
        cluster.create(&[1]).await;
        slow_disks(&cluster);
        for timeout_ms in SHORT {
            let topic =
                CreatableTopic { name: "new".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
            let create = CreateTopicsRequest { topics: vec![topic], timeout_ms, ..Default::default() };
            let topic = CreatePartitionsTopic { name: TOPIC.into(), count: 2, assignments: None, ..Default::default() };
            let grow = CreatePartitionsRequest { topics: vec![topic], timeout_ms, ..Default::default() };
            let elect = ElectLeadersRequest { topic_partitions: None, timeout_ms, ..Default::default() };
            let reassign = AlterPartitionReassignmentsRequest { timeout_ms, ..Default::default() };
            let topic = DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() };
            let delete = DeleteTopicsRequest { topics: vec![topic], timeout_ms, ..Default::default() };
            let codes = [
                cluster.ask(1, &create).await.topics[0].error_code,
                cluster.ask(1, &grow).await.results[0].error_code,
                cluster.ask(1, &elect).await.error_code,
                cluster.ask(1, &reassign).await.error_code,
                cluster.ask(1, &delete).await.responses[0].error_code,
            ];
            let expected = if timeout_ms > 0 { ErrorCode::None } else { ErrorCode::RequestTimedOut };
            assert_eq!(codes, [expected.code(); 5], "{timeout_ms} ms");
            // Kafka ignores the timeouts of these two requests.
            let list = ListPartitionReassignmentsRequest { timeout_ms, ..Default::default() };
            assert_eq!(cluster.ask(1, &list).await.error_code, 0);
            assert_eq!(cluster.ask(1, &UpdateFeaturesRequest { timeout_ms, ..Default::default() }).await.error_code, 0);
        }
    });
}
