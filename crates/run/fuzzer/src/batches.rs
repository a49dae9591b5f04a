//! Writes and reads the batches of fuzzer clients. The value of each record is a number that no other one has.

use std::ops::{Range, RangeInclusive};

use collections::SortedMap;
use protocol::batch::{Batch, BatchBuilder, Batches, Codec};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::{ProduceRequest, ProduceResponse};
use protocol::{Bytes, Chunks, Timestamp};
use rand::RngExt;

use super::caller::{ANY_VERSION, Caller};
use super::topics::{TIMEOUT_MS, Topic};
use super::verdict::default;

/// A producer, and the sequence number of its next record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Producer {
    pub id: i64,
    pub epoch: i16,
    pub sequence: i32,
}

impl Producer {
    /// The same producer after so many records. 2147483647 is followed by 0.
    pub const fn after(self, records: i32) -> Self {
        Self { sequence: self.sequence.wrapping_add(records) & i32::MAX, ..self }
    }
}

/// A record as it is in a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Written {
    pub number: u64,
    pub timestamp: i64,
}

/// A batch of these numbers. Its timestamps lie around the present, in no order.
pub fn batch(caller: &mut Caller, numbers: Range<u64>, producer: Option<Producer>, is_transactional: bool) -> Batch {
    let codec =
        caller.pick(&[Codec::None, Codec::None, Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd]);
    let codec = if caller.one_in(2) { codec } else { Codec::None };
    let mut builder = BatchBuilder::new(codec);
    if let Some(Producer { id, epoch, sequence }) = producer {
        builder = builder.producer(id, epoch, sequence);
    }
    if is_transactional {
        builder = builder.transactional();
    }
    for number in numbers {
        let timestamp = Timestamp(caller.cluster().env().now().wall.0 + caller.rng.random_range(-2_000..2_000));
        builder.append(timestamp, None, Some(Bytes::copy_from_slice(&number.to_be_bytes())), &[]);
    }
    builder.build().expect("a few small records make a batch")
}

/// The versions of Produce that may carry a batch.
pub(crate) fn versions_for(batch: &Batch) -> RangeInclusive<i16> {
    if batch.header.codec() == Ok(Codec::Zstd) { 7..=i16::MAX } else { ANY_VERSION }
}

/// The whole batches of a response. `None` if one is damaged, which a consumer would fetch again.
pub fn whole(records: Option<&Chunks>) -> Option<Vec<Batch>> {
    let batches = Batches::new(records.cloned().unwrap_or_default());
    batches.map(|batch| batch.ok().filter(|batch| batch.verify_crc().is_ok())).collect()
}

/// The records of a batch by their offsets.
pub fn records(batch: &Batch) -> SortedMap<i64, Written> {
    let read = batch.records().into_iter().flatten().flatten().map(|record| {
        let value = record.value.and_then(|value| value[..].try_into().ok());
        (record.offset.0, Written { number: value.map_or(u64::MAX, u64::from_be_bytes), timestamp: record.timestamp.0 })
    });
    read.collect()
}

/// The records for one partition in a Produce request.
pub struct ProducePart<'a> {
    pub topic: &'a Topic,
    index: i32,
    records: Option<Chunks>,
}

impl<'a> ProducePart<'a> {
    pub const fn new(topic: &'a Topic, index: i32, records: Option<Chunks>) -> Self {
        Self { topic, index, records }
    }
}

/// A request with `acks=all`.
pub fn produce(parts: Vec<ProducePart<'_>>) -> ProduceRequest {
    let topic_data = parts.into_iter().map(|ProducePart { topic, index, records }| TopicProduceData {
        name: topic.name.clone(),
        topic_id: topic.id,
        partition_data: vec![PartitionProduceData { index, records, ..default() }],
        ..default()
    });
    ProduceRequest { acks: -1, timeout_ms: TIMEOUT_MS, topic_data: topic_data.collect(), ..default() }
}

/// The result of one partition.
#[track_caller]
pub fn produced<'a>(
    caller: &Caller,
    response: &'a ProduceResponse,
    topic: &Topic,
    index: i32,
) -> Option<&'a PartitionProduceResponse> {
    let own = response.responses.iter().filter(|it| topic.is(&it.name, it.topic_id));
    caller.only(own.flat_map(|it| &it.partition_responses).filter(|it| it.index == index))
}

pub(crate) fn fetch_topic(topic: &Topic, partitions: Vec<FetchPartition>) -> FetchTopic {
    FetchTopic { topic: topic.name.clone(), topic_id: topic.id, partitions, ..default() }
}
