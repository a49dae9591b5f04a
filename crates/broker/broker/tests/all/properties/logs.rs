//! Properties of logs: segments, flushes, retention, checkpoints, and the batches that they take.

use protocol::batch::{BatchBuilder, Batches, Codec};
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::{ErrorCode, Timestamp};

use super::rig::{Rig, Via, effects, observe};
use crate::admin::cluster::TOPIC;

effects! {
    segment_bytes: "log.segment.bytes", segments_by_size, ["1048576" => 3, "4194304" => 1];
    index_interval: "log.index.interval.bytes", segments_by_index, ["100" => 4.., "100000" => 1];
    index_size: "log.index.size.max.bytes", segments_by_index, ["80" => 4.., "10000" => 1];
    roll_ms: "log.roll.ms", segments_by_time, ["1000" => 60, "86400000" => 1];
    roll_hours: "log.roll.hours", segments_by_time, ["1" => 10, "4" => 3];
    jitter_ms: "log.roll.jitter.ms", segments_by_time, ["0" => 5, "7200000" => 7..];
    jitter_hours: "log.roll.jitter.hours", segments_by_time, ["0" => 5, "2" => 7..];

    flush_messages: "log.flush.interval.messages", durable_batches, ["2" => 4, "100" => 0];
    flush_ms: "log.flush.interval.ms", ms_until_durable, ["1000" => 800..1100, "3000" => 2800..3100];
    scheduler_as_default: "log.flush.scheduler.interval.ms", ms_until_durable,
        ["1000" => 800..1100, "3000" => 2800..3100];
    scheduler_as_pace: "log.flush.scheduler.interval.ms", ms_until_scheduled, ["50" => 100..200, "3000" => 2800..3100];

    retention_ms: "log.retention.ms", log_start, ["10000" => 3, "-1" => 0];
    retention_minutes: "log.retention.minutes", log_start, ["1" => 3, "600" => 0];
    retention_hours: "log.retention.hours", log_start, ["1" => 2, "-1" => 0];
    retention_bytes: "log.retention.bytes", log_start, ["2500" => 2, "-1" => 1];
    retention_checks: "log.retention.check.interval.ms", first_expiry, ["4000" => 4000..4200, "8000" => 8000..8200];
    first_retention: "log.initial.task.delay.ms", first_expiry, ["4000" => 4000..4200, "8000" => 8000..8200];
    delete_delay: "log.segment.delete.delay.ms", ms_until_files_go, ["1000" => 900..1100, "3000" => 2900..3100];

    first_checkpoint: "log.initial.task.delay.ms", first_recovery_point, ["4000" => 4000..4200, "8000" => 8000..8200];
    recovery_points: "log.flush.offset.checkpoint.interval.ms", first_recovery_point,
        ["4000" => 4000..4200, "8000" => 8000..8200];
    high_watermarks: "replica.high.watermark.checkpoint.interval.ms", first_high_watermark,
        ["4000" => 4000..4200, "8000" => 8000..8200];

    producer_expiration: "producer.id.expiration.ms", producer_forgotten, ["3000" => 3000..4500, "8000" => 8000..9500];
    producer_checks: "producer.id.expiration.check.interval.ms", producer_forgotten,
        ["4000" => 4000..4200, "8000" => 8000..8200];

    batch_size: "message.max.bytes", async |rig| outcome(rig, 0).await,
        ["1000" => ErrorCode::MessageTooLarge, "3000" => ErrorCode::None];
    old_timestamps: "log.message.timestamp.before.max.ms", async |rig| outcome(rig, 5_000).await,
        ["4000" => ErrorCode::InvalidTimestamp, "6000" => ErrorCode::None];
    future_timestamps: "log.message.timestamp.after.max.ms", async |rig| outcome(rig, -5_000).await,
        ["4000" => ErrorCode::InvalidTimestamp, "6000" => ErrorCode::None];
    timestamp_type: "log.message.timestamp.type", stored, ["CreateTime" => (5_000.., _), "LogAppendTime" => (..100, _)];
    compression: "compression.type", stored, ["zstd" => (_, Codec::Zstd), "uncompressed" => (_, Codec::None)];
    validation: "wavetank.record.validation", misnumbered,
        ["records" => ErrorCode::UnknownServerError, "headers" => ErrorCode::None];
    tail: "wavetank.log.tail.bytes", bytes_read_from_disk, ["0" => 1.., "1000000" => 0];
    scrub_rate: "wavetank.log.scrub.bytes.per.second", bytes_scrubbed, ["0" => 0, "4194304" => 5_000..];
    scrub_pause: "wavetank.log.scrub.pause.ms", bytes_scrubbed, ["1000" => 5_000.., "600000" => 0];
}

#[test]
fn the_directory_of_a_deleted_topic_stays_for_the_delete_delay() {
    for via in [Via::File, Via::Cluster] {
        let ms = observe("log.segment.delete.delay.ms", "3000", via, async |rig| {
            rig.one(&[]).await;
            rig.put(0, 10).await;
            rig.delete(DeleteTopicState { name: Some(TOPIC.into()), ..Default::default() }).await;
            rig.time(rig.until(async || rig.directories(1).is_empty())).await
        });
        assert!((3000..3100).contains(&ms), "{ms} ms via {via:?}");
    }
}

const MINUTE: i64 = 60_000;

/// The number of segments after writing records of these ages.
async fn segments(rig: &Rig, ages: impl IntoIterator<Item = i64>, size: usize) -> usize {
    for age in ages {
        assert_eq!(rig.put(age, size).await, ErrorCode::None);
    }
    rig.files(TOPIC, ".log")
}

async fn segments_by_size(rig: &Rig) -> usize {
    rig.one(&[]).await;
    segments(rig, [0; 3], 600_000).await
}

async fn segments_by_index(rig: &Rig) -> usize {
    rig.one(&[("log.index.interval.bytes", "100"), ("log.index.size.max.bytes", "80")]).await;
    segments(rig, [0; 40], 200).await
}

/// The number of segments after a record every ten minutes for ten hours.
async fn segments_by_time(rig: &Rig) -> usize {
    rig.one(&[("log.roll.hours", "2")]).await;
    segments(rig, (0..60).rev().map(|step| step * 10 * MINUTE), 10).await
}

fn durable(rig: &Rig) -> usize {
    let mut files = rig.world.durable_files(rig.host(1), "data");
    files.remove("orders-0/00000000000000000000.log").map_or(0, |bytes| Batches::new(bytes).count())
}

async fn durable_batches(rig: &Rig) -> usize {
    rig.one(&[]).await;
    segments(rig, [0; 5], 10).await;
    durable(rig)
}

async fn flush_time(rig: &Rig) -> u128 {
    rig.put(0, 10).await;
    rig.time(rig.until(async || durable(rig) == 1)).await
}

async fn ms_until_durable(rig: &Rig) -> u128 {
    rig.one(&[]).await;
    flush_time(rig).await
}

async fn ms_until_scheduled(rig: &Rig) -> u128 {
    rig.one(&[("log.flush.interval.ms", "120")]).await;
    flush_time(rig).await
}

const EAGER_RETENTION: [(&str, &str); 4] = [
    ("log.roll.ms", "1"),
    ("log.retention.hours", "2"),
    ("log.initial.task.delay.ms", "0"),
    ("log.retention.check.interval.ms", "100"),
];

/// Five segments of about 1 kB. Only the first is older than two hours.
async fn five_segments(rig: &Rig) {
    segments(rig, [180 * MINUTE, 90 * MINUTE, 2 * MINUTE, 5_000, 0], 1_000).await;
}

async fn start_of_five(rig: &Rig) -> i64 {
    rig.fetch(1, rig.topic_id(), 5, "").await.log_start_offset
}

async fn log_start(rig: &Rig) -> i64 {
    rig.one(&EAGER_RETENTION).await;
    five_segments(rig).await;
    rig.sleep(300).await;
    start_of_five(rig).await
}

async fn first_expiry(rig: &Rig) -> u128 {
    rig.one(&[&EAGER_RETENTION[..], &[("log.retention.check.interval.ms", "20000")]].concat()).await;
    five_segments(rig).await;
    rig.until(async || start_of_five(rig).await > 0).await;
    rig.uptime()
}

async fn ms_until_files_go(rig: &Rig) -> u128 {
    rig.one(&EAGER_RETENTION).await;
    five_segments(rig).await;
    rig.until(async || rig.files(TOPIC, ".deleted") > 0).await;
    rig.time(rig.until(async || rig.files(TOPIC, ".deleted") == 0)).await
}

async fn first_entry(rig: &Rig, checkpoint: &str) -> u128 {
    rig.one(&[]).await;
    let text = || rig.world.files(rig.host(1), "data").remove(checkpoint).unwrap_or_default().to_vec();
    rig.until(async || String::from_utf8_lossy(&text()).contains(TOPIC)).await;
    rig.uptime()
}

async fn first_recovery_point(rig: &Rig) -> u128 {
    first_entry(rig, "recovery-point-offset-checkpoint").await
}

async fn first_high_watermark(rig: &Rig) -> u128 {
    first_entry(rig, "replication-offset-checkpoint").await
}

async fn producer_forgotten(rig: &Rig) -> u128 {
    rig.one(&[("producer.id.expiration.ms", "1000"), ("producer.id.expiration.check.interval.ms", "100")]).await;
    rig.send(BatchBuilder::new(Codec::None).producer(7, 0, 0), -1, 0, 10).await;
    rig.until(async || rig.producers(1, TOPIC, 0).await.1.is_empty()).await;
    rig.uptime()
}

/// The outcome for a record of 2 kB.
async fn outcome(rig: &Rig, age_ms: i64) -> ErrorCode {
    rig.one(&[]).await;
    rig.put(age_ms, 2_000).await
}

/// The age and the codec that a consumer sees of a record that was sent with gzip and an age of 5 s.
async fn stored(rig: &Rig) -> (i64, Codec) {
    rig.one(&[]).await;
    rig.send(BatchBuilder::new(Codec::Gzip), -1, 5_000, 100).await;
    let records = rig.fetch(1, rig.topic_id(), 0, "").await.records.expect("records");
    let header = Batches::new(records).next().expect("a batch").expect("a whole one").header;
    (rig.client.now().wall.0 - header.max_timestamp.0, header.codec().expect("a known codec"))
}

/// The outcome for a compressed batch with a good header, whose records have the offsets 0, 0 and 2.
async fn misnumbered(rig: &Rig) -> ErrorCode {
    rig.one(&[]).await;
    let mut batch = BatchBuilder::new(Codec::Gzip);
    for delta in [0, 0, 2] {
        batch.append_at(delta, Timestamp(1), None, None, &[]);
    }
    ErrorCode::from_code(rig.write_batch(1, rig.topic_id(), 0, batch, -1, 5_000).await.error_code)
}

async fn bytes_scrubbed(rig: &Rig) -> u64 {
    rig.one(&[]).await;
    segments(rig, [0; 5], 1_000).await;
    let before = rig.world.counters().bytes_read;
    rig.sleep(60_000).await;
    rig.world.counters().bytes_read - before
}

async fn bytes_read_from_disk(rig: &Rig) -> u64 {
    rig.one(&[]).await;
    segments(rig, [0; 5], 1_000).await;
    let before = rig.world.counters().bytes_read;
    rig.fetch(1, rig.topic_id(), 0, "").await;
    rig.world.counters().bytes_read - before
}
