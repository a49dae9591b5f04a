//! Asks leaders about their logs: where they begin and end, how large they are, and who writes to them.

use std::cmp::Reverse;
use std::time::Duration;

use collections::{SortedMap, StableSort};
use protocol::Str;
use protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{DescribeLogDirsRequest, DescribeProducersRequest, ListOffsetsRequest};

use super::brokers::{Addressed, Brokers};
use super::observed::{LogReading, Partition, ProducerState, Topic, Unread};

/// The timestamps of ListOffsets for the two ends of a log.
pub const END: i64 = -1;
const START: i64 = -2;

/// Only so many partitions are asked for their producers, the busiest ones. Each may have thousands.
const WITH_PRODUCERS_MAX: usize = 2_000;

/// Partitions by their leaders and topics.
#[derive(Default)]
pub struct ByLeader(pub SortedMap<i32, SortedMap<Str, Vec<i32>>>);

impl ByLeader {
    pub fn of(brokers: &Brokers<'_>, is_meant: impl Fn(&str, i32) -> bool) -> Self {
        let mut all = Self::default();
        for topic in &brokers.metadata.topics {
            let Some(name) = &topic.name else { continue };
            for partition in &topic.partitions {
                if partition.leader_id >= 0 && is_meant(name, partition.partition_index) {
                    let topics = all.0.entry(partition.leader_id).or_default();
                    topics.entry(name.clone()).or_default().push(partition.partition_index);
                }
            }
        }
        all
    }

    /// One request for each leader, which `whole` makes of a `part` for each topic.
    pub fn requests<P, R>(&self, part: impl Fn(Str, &[i32]) -> P, whole: impl Fn(Vec<P>) -> R) -> Vec<Addressed<R>> {
        let mut requests = Vec::new();
        for (broker, topics) in &self.0 {
            let parts = topics.iter().map(|(name, indexes)| part(name.clone(), indexes)).collect();
            requests.push(Addressed { broker: *broker, request: whole(parts) });
        }
        requests
    }
}

pub fn partition(topic: &str, index: i32) -> Partition {
    Partition { topic: topic.to_owned(), index }
}

pub struct Listed {
    pub offset: i64,
    at: Duration,
    leader: i32,
}

/// A partition whose leader does not say is missing.
pub async fn offsets(brokers: &Brokers<'_>, partitions: &ByLeader, timestamp: i64) -> SortedMap<Partition, Listed> {
    let one = |index: &i32| ListOffsetsPartition { partition_index: *index, timestamp, ..Default::default() };
    let requests = partitions.requests(
        |name, indexes| ListOffsetsTopic { name, partitions: indexes.iter().map(one).collect(), ..Default::default() },
        |topics| ListOffsetsRequest { replica_id: -1, topics, ..Default::default() },
    );
    let mut found = SortedMap::new();
    for reply in brokers.ask_all(&requests).await {
        let Ok(response) = &reply.response else { continue };
        for topic in &response.topics {
            for it in topic.partitions.iter().filter(|it| it.error_code == 0 && it.offset >= 0) {
                let listed = Listed { offset: it.offset, at: reply.at, leader: reply.broker };
                found.insert(partition(&topic.name, it.partition_index), listed);
            }
        }
    }
    found
}

#[derive(Default)]
struct Sizes {
    bytes: SortedMap<Partition, i64>,
    failure: Option<Unread>,
}

async fn sizes(brokers: &Brokers<'_>, partitions: &ByLeader) -> Sizes {
    let requests = partitions.requests(
        |topic, indexes| DescribableLogDirTopic { topic, partitions: indexes.to_vec(), ..Default::default() },
        |topics| DescribeLogDirsRequest { topics: Some(topics), ..Default::default() },
    );
    let mut sizes = Sizes::default();
    for reply in brokers.ask_all(&requests).await {
        let response = match reply.response {
            // Before version 3 a refusal has no code.
            Ok(response) if response.error_code == 0 && response.results.is_empty() => Err(Unread::Denied),
            Ok(response) => Unread::check(response.error_code).map(|()| response),
            Err(why) => Err(why),
        };
        match response {
            Err(why) => sizes.failure = Some(why),
            Ok(response) => {
                for topic in response.results.iter().flat_map(|dir| &dir.topics) {
                    for it in topic.partitions.iter().filter(|it| !it.is_future_key) {
                        sizes.bytes.insert(partition(&topic.name, it.partition_index), it.partition_size);
                    }
                }
            }
        }
    }
    sizes
}

async fn producers(
    brokers: &Brokers<'_>,
    partitions: &ByLeader,
) -> SortedMap<Partition, SortedMap<i64, ProducerState>> {
    let requests = partitions.requests(
        |name, indexes| TopicRequest { name, partition_indexes: indexes.to_vec(), ..Default::default() },
        |topics| DescribeProducersRequest { topics, ..Default::default() },
    );
    let mut found = SortedMap::new();
    for reply in brokers.ask_all(&requests).await {
        let Ok(response) = &reply.response else { continue };
        for topic in &response.topics {
            for it in topic.partitions.iter().filter(|it| it.error_code == 0) {
                let mut states = SortedMap::new();
                for producer in &it.active_producers {
                    let state = ProducerState {
                        epoch: producer.producer_epoch,
                        sequence: producer.last_sequence,
                        is_transactional: producer.coordinator_epoch >= 0 || producer.current_txn_start_offset >= 0,
                    };
                    states.insert(producer.producer_id, state);
                }
                found.insert(partition(&topic.name, it.partition_index), states);
            }
        }
    }
    found
}

/// By how many offsets a log has grown so far.
pub fn growth(readings: &[LogReading]) -> i64 {
    match readings {
        [first, .., last] => last.end - first.end,
        _ => 0,
    }
}

/// `topics` are in the order of their names.
pub fn position(topics: &[Topic], name: &str) -> Option<usize> {
    topics.binary_search_by(|topic| topic.name.as_str().cmp(name)).ok()
}

fn busiest(topics: &[Topic]) -> Vec<Partition> {
    let mut all = Vec::new();
    for topic in topics {
        for (readings, index) in topic.partitions.iter().zip(0..) {
            all.push((Reverse(growth(readings)), partition(&topic.name, index)));
        }
    }
    all.stable_sort();
    let mut busiest: Vec<Partition> =
        all.into_iter().take(WITH_PRODUCERS_MAX).map(|(_, partition)| partition).collect();
    busiest.stable_sort();
    busiest
}

/// Adds a reading to each partition whose leader responds. Returns why sizes are missing, if any are.
pub async fn read(brokers: &Brokers<'_>, topics: &mut [Topic]) -> Option<Unread> {
    let all = ByLeader::of(brokers, |topic, _| position(topics, topic).is_some());
    let busiest = busiest(topics);
    let some = ByLeader::of(brokers, |topic, index| busiest.binary_search(&partition(topic, index)).is_ok());
    // They go out together, so that all three are of nearly one instant.
    let (ends, mut producers, sizes) =
        futures_util::future::join3(offsets(brokers, &all, END), producers(brokers, &some), sizes(brokers, &all)).await;
    let starts = offsets(brokers, &all, START).await;
    for (partition, end) in ends {
        if let Some(topic) = position(topics, &partition.topic)
            && let Some(readings) = topics[topic].partitions.get_mut(partition.index as usize)
        {
            readings.push(LogReading {
                at: end.at,
                leader: end.leader,
                end: end.offset,
                start: starts.get(&partition).map(|start| start.offset),
                bytes: sizes.bytes.get(&partition).copied(),
                producers: producers.remove(&partition),
            });
        }
    }
    sizes.failure
}
