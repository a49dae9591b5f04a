//! Fetches and timestamp lookups whose log changes while they run, or has batches with misleading headers.

use futures_util::future::join;
use protocol::batch::{Batch, BatchBuilder, Checksum, Codec};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{FetchRequest, ListOffsetsRequest, ProduceRequest};
use protocol::{ErrorCode, Timestamp, Uuid};
use rand::RngExt;
use runtime::Address;
use transport::client::{Channel, ChannelOptions, ClientOptions};

use super::rig::{Rig, code, run};
use crate::admin::cluster::TOPIC;

/// The special timestamp of ListOffsets that asks for the record with the largest timestamp.
const NEWEST: i64 = -3;

impl Rig {
    /// Opens a separate connection to a broker, so that its responses do not queue behind others.
    fn connect(&self, id: i32) -> Channel {
        Channel::new(&self.client, Address::new(format!("b{id}"), 9092), ChannelOptions::new(ClientOptions::new("t")))
    }

    /// Looks up a timestamp. The replica id of debugging tools lets it ask followers, too.
    async fn look_up(&self, at: i32, timestamp: i64) -> Result<i64, ErrorCode> {
        let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: TOPIC.into(), partitions, ..Default::default() }];
        let request = ListOffsetsRequest { replica_id: -2, topics, ..Default::default() };
        let found = self.connect(at).send(request).await.expect("an answer").topics.remove(0).partitions.remove(0);
        if found.error_code == 0 { Ok(found.offset) } else { Err(code(found.error_code)) }
    }
}

/// A batch with a record for each of these times. Their values do not compress.
fn batch(rig: &Rig, codec: Codec, times: &[i64]) -> BatchBuilder {
    let mut rng = rig.world.rng("values");
    let mut batch = BatchBuilder::new(codec);
    for time in times {
        batch.append(Timestamp(*time), None, Some((0..5_000).map(|_| rng.random::<u8>()).collect()), &[]);
    }
    batch
}

pub fn produce(topic_id: Uuid, batch: Batch) -> ProduceRequest {
    let data = PartitionProduceData { records: Some(batch.bytes), ..Default::default() };
    let topic = TopicProduceData { topic_id, partition_data: vec![data], ..Default::default() };
    ProduceRequest { acks: -1, timeout_ms: 5_000, topic_data: vec![topic], ..Default::default() }
}

#[test]
fn max_timestamp_lookup_continues_past_a_large_batch_whose_newest_record_was_deleted() {
    run(1, &[], async |rig| {
        let id = rig.create(&[2]).await;
        for times in [&[90, 10][..], &[50], &[20]] {
            assert_eq!(rig.write_batch(2, id, 0, batch(rig, Codec::Gzip, times), -1, 5_000).await.error_code, 0);
        }
        assert_eq!(rig.delete_records(2, 1, 5_000).await, (ErrorCode::None, 1));
        assert_eq!(rig.look_up(2, NEWEST).await, Ok(2));
    });
}

#[test]
fn a_timestamp_lookup_does_not_return_a_record_that_is_still_being_written() {
    run(1, &[], async |rig| {
        let id = rig.create(&[2]).await;
        rig.sleep(500).await;
        rig.slow(2, "orders-0/*.log", 1_000);
        let look_up = async {
            rig.sleep(100).await;
            rig.look_up(2, 50).await
        };
        let (written, found) =
            join(rig.write_batch(2, id, 0, batch(rig, Codec::None, &[50]), -1, 5_000), look_up).await;
        assert_eq!((found, written.base_offset, rig.look_up(2, 50).await), (Ok(-1), 0, Ok(0)));
    });
}

#[test]
fn a_timestamp_lookup_handles_unvalidated_batches_whose_records_contradict_the_header() {
    // The largest timestamp of the first header is too large, and the record of the second batch has a wrong length.
    for (at, byte, time, expected) in [(42, 99, NEWEST, Ok(-1)), (61, 1, 50, Err(ErrorCode::CorruptMessage))] {
        run(1, &[("wavetank.record.validation", "headers")], async |rig| {
            let id = rig.create(&[2]).await;
            let mut forged = batch(rig, Codec::None, &[50]).build().expect("a small batch");
            let mut bytes = forged.bytes.to_vec();
            bytes[at] = byte;
            let mut crc = Checksum::new(2);
            crc.update(&bytes.clone().into());
            bytes[17..21].copy_from_slice(&crc.value().to_be_bytes());
            forged.bytes = bytes.into();
            assert_eq!(rig.ask(2, &produce(id, forged)).await.responses[0].partition_responses[0].error_code, 0);
            assert_eq!(rig.look_up(2, time).await, expected);
        });
    }
}

#[test]
fn slow_reads_fail_when_retention_or_topic_deletion_removes_their_records() {
    const TRIMMED: &[(&str, &str)] = &[
        ("log.segment.bytes", "2048"),
        ("log.retention.ms", "-1"),
        ("log.initial.task.delay.ms", "100"),
        ("log.retention.check.interval.ms", "100"),
    ];
    run(1, TRIMMED, async |rig| {
        let id = rig.create(&[2]).await;
        for _ in 0..4 {
            rig.produce(2, id, 0, 1_500).await;
        }
        rig.sleep(500).await;
        rig.slow(2, "orders-0/*0.log", 3_000);
        rig.slow(2, "orders-0/*2.log", 3_000);
        let (fetched, ()) = join(rig.fetch(2, id, 0, ""), rig.set("retention.bytes", "3000")).await;
        assert_eq!(code(fetched.error_code), ErrorCode::OffsetOutOfRange);
        let (found, ()) = join(rig.look_up(2, 1), rig.delete_topic()).await;
        assert_eq!(found, Err(ErrorCode::NotLeaderOrFollower));
    });
}

#[test]
fn a_follower_refuses_reads_while_it_fully_truncates_its_log() {
    run(1, &[], async |rig| {
        let id = rig.create(&[2, 3]).await;
        rig.produce(2, id, 0, 10).await;
        rig.shut_down(3).await;
        for _ in 0..4 {
            rig.produce(2, id, 0, 10).await;
        }
        assert_eq!(rig.delete_records(2, 4, 5_000).await, (ErrorCode::None, 4));
        rig.slow(3, "orders-0", 1_000);
        rig.restart(3, &[], true);
        rig.until(async || code(rig.fetch(3, id, 4, "").await.error_code) == ErrorCode::KafkaStorageError).await;
        assert_eq!(rig.look_up(3, NEWEST).await, Err(ErrorCode::KafkaStorageError));
        rig.until(async || rig.look_up(3, NEWEST).await == Ok(4)).await;
    });
}

#[test]
fn a_fetch_is_refused_once_a_later_fetch_of_its_session_has_overtaken_it() {
    run(1, &[], async |rig| {
        let topic_id = rig.create(&[2]).await;
        let topics = vec![FetchTopic { topic_id, partitions: vec![FetchPartition::default()], ..Default::default() }];
        let session_id = rig.ask(2, &FetchRequest { session_epoch: 0, topics, ..Default::default() }).await.session_id;
        let next = FetchRequest { session_id, session_epoch: 1, min_bytes: 9, max_wait_ms: 500, ..Default::default() };
        let waiting = rig.send(2, &next, i16::MAX).await;
        rig.sleep(100).await;
        rig.connect(2).send(FetchRequest { session_epoch: 2, max_wait_ms: 0, ..next }).await.expect("an answer");
        assert_eq!(code(waiting.await.expect("an answer").error_code), ErrorCode::InvalidFetchSessionEpoch);
    });
}
