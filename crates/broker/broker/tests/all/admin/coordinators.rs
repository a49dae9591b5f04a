//! The group coordinator moves with the leader of its `__consumer_offsets` partition, and applies the records in that
//! log.

use std::time::Duration;

use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{OffsetCommitRequest, OffsetFetchRequest, ProduceRequest};
use protocol::{ApiKey, Bytes, ErrorCode, Str, Timestamp, Uuid};
use runtime::Address;
use transport::client::{Channel, ChannelOptions, ClientOptions};
use world::ProcessFault;

use super::cluster::{Cluster, run};
use super::groups::{GROUP, coordinator};

/// Commits an offset at a broker, in the newest version.
pub async fn commit(cluster: &Cluster, at: i32, topic_id: Uuid, offset: i64) -> ErrorCode {
    let partition = OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() };
    let topic = OffsetCommitRequestTopic { topic_id, partitions: vec![partition], ..Default::default() };
    let request = OffsetCommitRequest { group_id: GROUP, topics: vec![topic], ..Default::default() };
    ErrorCode::from_code(cluster.ask(at, &request).await.topics[0].partitions[0].error_code)
}

/// The committed offset of the topic's first partition.
pub async fn committed(cluster: &Cluster, at: i32) -> Result<i64, ErrorCode> {
    let group = OffsetFetchRequestGroup { group_id: GROUP, topics: None, ..Default::default() };
    let request = OffsetFetchRequest { groups: vec![group], require_stable: true, ..Default::default() };
    let group = cluster.ask(at, &request).await.groups.remove(0);
    match ErrorCode::from_code(group.error_code) {
        ErrorCode::None => Ok(group.topics.first().map_or(-1, |topic| topic.partitions[0].committed_offset)),
        error => Err(error),
    }
}

#[test]
fn the_next_coordinator_knows_the_committed_offsets() {
    run(21, |cluster| async move {
        let topic = cluster.create(&[1, 2, 3]).await;
        let first = coordinator(&cluster, 1).await;
        cluster.until(async || commit(&cluster, first, topic, 7).await == ErrorCode::None).await;
        cluster.world.apply(ProcessFault::Kill(cluster.hosts[first as usize - 1]));
        let other = first % 3 + 1;
        cluster.until(async || coordinator(&cluster, other).await != first).await;
        let second = coordinator(&cluster, other).await;
        cluster.until(async || committed(&cluster, second).await == Ok(7)).await;
        assert_eq!(commit(&cluster, second, topic, 8).await, ErrorCode::None);
        cluster.start(first);
        cluster.world.sleep(Duration::from_secs(3)).await;
        assert_eq!(committed(&cluster, coordinator(&cluster, other).await).await, Ok(8));
    });
}

/// Writes a record directly into a partition of the first topic, as Kafka's tools can. Without a value it is a
/// tombstone.
pub async fn write(cluster: &Cluster, leader: i32, index: i32, key: Vec<u8>, value: Option<Vec<u8>>) {
    // Only this client id may write to internal topics.
    let options = ChannelOptions::new(ClientOptions::new("__admin_client"));
    let channel = Channel::new(&cluster.client, Address::new(format!("b{leader}"), 9092), options);
    let topic = cluster.metadata(leader).await.topics.remove(0);
    assert_eq!(topic.name, Some(Str::from_static("__consumer_offsets")));
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(Timestamp(1), Some(Bytes::from(key)), value.map(Bytes::from), &[]);
    let records = Some(batch.build().expect("a small batch").bytes);
    let data = PartitionProduceData { index, records, ..Default::default() };
    let data = TopicProduceData { topic_id: topic.topic_id, partition_data: vec![data], ..Default::default() };
    let request = ProduceRequest { acks: -1, timeout_ms: 5_000, topic_data: vec![data], ..Default::default() };
    assert!(ApiKey::Produce.max_version() >= 13, "topics are named by their ids");
    let response = channel.send(request).await.expect("an answer");
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
}

/// The key of the offset that [`GROUP`] has committed for partition 0 of `orders`.
pub fn key() -> Vec<u8> {
    [&[0, 1, 0, 1, b'g', 0, 6][..], b"orders", &[0; 4]].concat()
}

/// Version 1 of the value: offset, metadata, commit and expiry time.
pub fn value(offset: i64) -> Vec<u8> {
    [&[0, 1][..], &offset.to_be_bytes(), &[0, 1, b'm'], &[0; 16]].concat()
}

#[test]
fn a_group_stored_in_the_wrong_offsets_partition_moves_to_the_right_one() {
    run(23, |cluster| async move {
        cluster.create(&[1, 2, 3]).await;
        let right = coordinator(&cluster, 1).await;
        cluster.until(async || committed(&cluster, right).await == Ok(-1)).await;
        let offsets = cluster.metadata(right).await.topics.remove(0);
        let wrong = (coordinator::partition_of(&GROUP, offsets.partitions.len() as i32) + 1) % 3;
        let leader = offsets.partitions.iter().find(|it| it.partition_index == wrong).expect("three partitions");
        write(&cluster, leader.leader_id, wrong, key(), Some(value(41))).await;
        cluster.until(async || committed(&cluster, right).await == Ok(41)).await;
    });
}

#[test]
fn the_coordinator_applies_a_tombstone_that_an_administrator_wrote_to_the_offsets_topic() {
    run(22, |cluster| async move {
        let topic = cluster.create(&[1, 2, 3]).await;
        let leader = coordinator(&cluster, 1).await;
        cluster.until(async || commit(&cluster, leader, topic, 7).await == ErrorCode::None).await;
        let count = cluster.metadata(leader).await.topics[0].partitions.len() as i32;
        write(&cluster, leader, coordinator::partition_of(&GROUP, count), key(), None).await;
        cluster.until(async || committed(&cluster, leader).await == Ok(-1)).await;
        cluster.until(async || commit(&cluster, leader, topic, 9).await == ErrorCode::None).await;
        assert_eq!(committed(&cluster, leader).await, Ok(9));
    });
}
