//! Fetches some records of the busiest topics, and keeps only their sizes and counts.

use std::cmp::Reverse;

use collections::{SortedSet, StableSort};
use protocol::batch::{Batches, HEADER_SIZE};
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::{Bytes, Chunks};

use super::brokers::Brokers;
use super::logs::growth;
use super::observed::{LogReading, Sample, Topic, Unread};

const TOPICS_MAX: usize = 40;
/// Of each topic.
const PARTITIONS_MAX: usize = 4;
/// Of each partition. A broker sends a larger batch all the same.
const BYTES_MAX: i32 = 256 << 10;

/// Takes records that came during the watch. Returns the topics that gave none, each with the reason.
pub async fn take(brokers: &Brokers<'_>, topics: &mut [Topic]) -> Vec<(String, Unread)> {
    let growth_of = |topic: &Topic| topic.partitions.iter().map(|readings| growth(readings)).sum::<i64>();
    let mut busy: Vec<&mut Topic> = topics.iter_mut().filter(|topic| topic.is_wanted && growth_of(topic) > 0).collect();
    busy.stable_sort_by_key(|topic| Reverse(growth_of(topic)));
    let mut failures = Vec::new();
    for topic in busy.into_iter().take(TOPICS_MAX) {
        let mut indexes: Vec<usize> = (0..topic.partitions.len()).collect();
        indexes.retain(|index| growth(&topic.partitions[*index]) > 0);
        indexes.stable_sort_by_key(|index| Reverse(growth(&topic.partitions[*index])));
        let mut counter = Counter::default();
        let mut failure = Unread::NoResponse;
        for index in indexes.into_iter().take(PARTITIONS_MAX) {
            match fetch(brokers, &topic.name, index as i32, &topic.partitions[index]).await {
                Ok(batches) => counter.add(batches),
                Err(why) => failure = why,
            }
        }
        topic.sample = counter.finish();
        if topic.sample.is_none() {
            failures.push((topic.name.clone(), failure));
        }
    }
    failures
}

async fn fetch(brokers: &Brokers<'_>, topic: &str, partition: i32, readings: &[LogReading]) -> Result<Chunks, Unread> {
    let [first, .., last] = readings else { return Err(Unread::NoResponse) };
    let fetch_offset = first.end.max(last.start.unwrap_or(0));
    let wanted = FetchPartition { partition, fetch_offset, partition_max_bytes: BYTES_MAX, ..Default::default() };
    let topics =
        vec![FetchTopic { topic: topic.into(), partitions: [wanted].into_iter().collect(), ..Default::default() }];
    let request = FetchRequest { max_bytes: BYTES_MAX, topics, ..Default::default() };
    let response = brokers.ask(last.leader, &request).await?;
    Unread::check(response.error_code)?;
    let data = response.responses.iter().flat_map(|topic| &topic.partitions).next().ok_or(Unread::NoResponse)?;
    Unread::check(data.error_code)?;
    data.records.clone().ok_or(Unread::NoResponse)
}

#[derive(Default)]
struct Counter {
    sample: Sample,
    keys: SortedSet<Bytes>,
}

impl Counter {
    /// The last batch of a response may be cut off.
    fn add(&mut self, batches: Chunks) {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        for batch in Batches::new(batches).map_while(Result::ok) {
            if batch.header.is_control() {
                self.sample.markers += 1;
                continue;
            }
            let (Ok(codec), Ok(records)) = (batch.header.codec(), batch.records()) else { continue };
            *self.sample.stored.entry(codec).or_default() += (batch.header.total_size() - HEADER_SIZE) as u64;
            for record in records.map_while(Result::ok) {
                let headers: usize = record.headers.iter().map(|it| it.key.len() + length(&it.value)).sum();
                self.sample.sizes.push((length(&record.key) + length(&record.value) + headers) as u64);
                if let Some(key) = record.key {
                    self.sample.keyed += 1;
                    self.keys.insert(key);
                }
            }
        }
    }

    fn finish(mut self) -> Option<Sample> {
        if self.sample.sizes.is_empty() {
            return None;
        }
        self.sample.sizes.stable_sort();
        self.sample.distinct_keys = self.keys.len() as u64;
        Some(self.sample)
    }
}
