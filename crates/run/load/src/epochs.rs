//! Asks leaders where their epochs began, which is where an election may have cut a log.

use std::time::Duration;

use client::Admin;
use collections::SortedMap;
use protocol::messages::OffsetForLeaderEpochRequest;
use protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use protocol::{Monotonic, Str, TopicPartition};

/// The time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// For each partition whose leader responds in time: the offsets at which an epoch followed another, rising.
pub async fn epoch_starts(
    admin: &Admin,
    partitions: &[TopicPartition],
    deadline: Monotonic,
) -> SortedMap<TopicPartition, Vec<u64>> {
    let env = admin.cluster().env();
    let mut topics: Vec<Str> = partitions.iter().map(|partition| partition.topic.clone()).collect();
    topics.dedup();
    let mut known = SortedMap::new();
    let ask = async {
        while known.len() < partitions.len() {
            if admin.cluster().refresh(&topics).await.is_ok() {
                for partition in partitions {
                    // Before version 7, Metadata has no epochs.
                    let leader = admin.cluster().metadata().leader(&partition.topic, partition.partition);
                    if leader.is_some_and(|(_, epoch)| epoch.is_none()) {
                        return;
                    }
                    known.extend(of_partition(admin, partition).await.map(|starts| (partition.clone(), starts)));
                }
            }
            if known.len() < partitions.len() {
                env.sleep(RETRY_INTERVAL).await;
            }
        }
    };
    _ = env.timeout_at(deadline, ask).await;
    known
}

async fn of_partition(admin: &Admin, TopicPartition { topic, partition }: &TopicPartition) -> Option<Vec<u64>> {
    let (leader, current) = admin.cluster().metadata().leader(topic, *partition)?;
    let mut starts = Vec::new();
    let mut leader_epoch = current.0 - 1;
    while leader_epoch >= 0 {
        let asked = OffsetForLeaderPartition {
            partition: *partition,
            current_leader_epoch: current.0,
            leader_epoch,
            ..Default::default()
        };
        let topics = vec![OffsetForLeaderTopic { topic: topic.clone(), partitions: vec![asked], ..Default::default() }];
        let request = OffsetForLeaderEpochRequest { replica_id: -1, topics, ..Default::default() };
        let response = admin.cluster().channel(leader)?.send(request).await.ok()?;
        let ended = response.topics.first()?.partitions.first().filter(|it| it.error_code == 0)?;
        starts.extend(u64::try_from(ended.end_offset));
        leader_epoch = leader_epoch.min(ended.leader_epoch) - 1;
    }
    starts.reverse();
    starts.dedup();
    Some(starts)
}
