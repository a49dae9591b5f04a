//! Logs of clusters that were in use: compacted ones, and records in the formats before magic 2. Each one opens
//! completely and returns the records that Kafka 4.3.1 served from it.

use protocol::batch::{AnyBatch, AnyBatches, Record, RecordHeader, TimestampType};
use protocol::{Bytes, Offset, Timestamp};
use runtime::{Env, inbox, os};
use serde_json::{Value, json};
use storage::{Cleaner, Log, LogConfig, LogDir, LogEvent, OpenHow, Reading, Recovery};

use crate::support::kafka;

/// How a log is opened.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Start {
    /// Unchanged after a clean shutdown.
    Left,
    /// As if the process had been killed before it wrote a checkpoint, with all data in the page cache.
    Killed,
}

/// Opens every recorded partition and passes the result to `judge`.
fn every(case: &str, start: Start, judge: impl Fn(&str, &Recovery, &Log, &[Value], &Value)) {
    let root = tempfile::tempdir().expect("a temporary directory");
    kafka::unpack_gz(&format!("in-use/{case}.tar.gz"), root.path());
    let expected = kafka::object(&format!("in-use/{case}.expected.json"));
    let topics = expected["serves"]["topics"].as_object().expect("topics");
    os::run(root.path(), Some(1), |env: Env| async move {
        let (dir, startup) = LogDir::open(env.disk("1/data")).await.expect("a log directory of Kafka's");
        assert!(startup.cleaned.is_some(), "{case}");
        let mut opened = 0;
        for found in &startup.partitions {
            let Some(topic) = topics.get(found.partition.topic.as_str()) else { continue };
            let what = format!("{case}, {start:?}: {}", found.dir);
            let how = match start {
                Start::Left => startup.how(&found.partition),
                Start::Killed => OpenHow { cleaner: Cleaner::Present, ..OpenHow::UNKNOWN },
            };
            let policy = topic["configs"].get("cleanup.policy").and_then(Value::as_str);
            let compacted = policy.is_some_and(|policy| policy.contains("compact"));
            let config = LogConfig { compacted, tail_bytes: 0, ..LogConfig::default() };
            let (post, mut inbox) = inbox(1000);
            let completions = move |token, result| post.post((token, result));
            let (mut log, recovery) = Log::open(dir.disk().clone(), &found.dir, config, how, completions)
                .await
                .unwrap_or_else(|error| panic!("{what}: {error}"));
            let partition = &topic["partitions"][found.partition.partition.to_string()];
            let mut records = Vec::new();
            let mut at = log.log_start_offset();
            while at < log.log_end_offset() {
                let data = match log.read(at, Offset(i64::MAX), 700, true).expect("inside the log") {
                    Reading::Ready(data) => data,
                    Reading::Pending(_) => loop {
                        match log.next_event() {
                            Some(LogEvent::Read { data, .. }) => break data,
                            Some(other) => panic!("{what}: {other:?}"),
                            None => {
                                let (token, result) = inbox.recv().await.expect("the log holds the other end");
                                log.on_completion(token, result);
                            }
                        }
                    },
                };
                assert!(data.end > at, "{what}: a read at {at} gave {data:?}");
                for batch in AnyBatches::new(data.records) {
                    let batch = batch.expect("a whole batch");
                    records.extend(given(&batch).into_iter().filter(|record| record[0].as_i64() >= Some(at.0)));
                }
                at = data.end;
            }
            log.check_invariants();
            judge(&what, &recovery, &log, &records, partition);
            opened += 1;
        }
        assert_eq!(opened, topics.len(), "{case}");
    });
}

/// Bytes as Latin-1. Long ones are shortened to their beginning and their length.
fn text(bytes: &Option<Bytes>) -> Option<String> {
    let latin = |bytes: &[u8]| bytes.iter().map(|byte| char::from(*byte)).collect::<String>();
    let text = |bytes: &Bytes| match bytes.len() {
        ..=80 => latin(bytes),
        len => format!("{}...{len} bytes", latin(&bytes[..16])),
    };
    bytes.as_ref().map(text)
}

/// The recorded form of a record, without the checksum that follows the length of long values.
fn noted(record: &Value) -> Value {
    let mut record = record.clone();
    if let Some((short, _)) = record[2].as_str().and_then(|value| value.split_once(", sha1 ")) {
        record[2] = short.into();
    }
    record
}

/// Records in the form in which Kafka's were recorded: offset, key, value, timestamp type, timestamp, headers.
fn given(batch: &AnyBatch) -> Vec<Value> {
    let (records, kind): (Vec<Record>, _) = match batch {
        AnyBatch::Now(batch) => {
            batch.verify_crc().expect("as it was written");
            (
                batch.records().expect("records").map(|record| record.expect("a record")).collect(),
                batch.header.attributes,
            )
        }
        AnyBatch::Old(batch) => {
            batch.verify_crc().expect("as it was written");
            (batch.records().expect("records"), batch.header.attributes)
        }
    };
    let kind = match kind.timestamp_type() {
        TimestampType::CreateTime => 1,
        TimestampType::LogAppendTime => 2,
    };
    let given = |record: Record| {
        let (kind, time) = if record.timestamp == Timestamp::NONE { (0, 0) } else { (kind, record.timestamp.0) };
        let header = |header: &RecordHeader| json!([text(&Some(header.key.clone())), text(&header.value)]);
        let headers: Vec<_> = record.headers.iter().map(header).collect();
        json!([record.offset.0, text(&record.key), text(&record.value), kind, time, headers])
    };
    records.into_iter().map(given).collect()
}

fn all_is_served(what: &str, recovery: &Recovery, log: &Log, records: &[Value], expected: &Value) {
    let nothing = (None, Vec::new(), Vec::new(), Vec::new());
    let done = (recovery.cut, recovery.dropped.clone(), recovery.missing.clone(), recovery.kept.clone());
    assert_eq!(done, nothing, "{what}: {:?}", recovery.warnings());
    let wanted = expected["uncommitted"].as_array().expect("records");
    for (record, wanted) in records.iter().zip(wanted) {
        assert_eq!(*record, noted(wanted), "{what}");
    }
    assert_eq!(records.len(), wanted.len(), "{what}");
    assert_eq!(
        json!([log.log_start_offset().0, log.log_end_offset().0]),
        json!([expected["start"], expected["end"]]),
        "{what}"
    );
}

#[test]
fn compacted_logs_open_whole() {
    for start in [Start::Left, Start::Killed] {
        every("compact-stopped", start, all_is_served);
    }
}

#[test]
fn records_of_old_formats_can_be_read() {
    for case in ["old-earlier-stopped", "old-last-killed"] {
        for start in [Start::Left, Start::Killed] {
            every(case, start, |what, recovery, log, records, expected| {
                all_is_served(what, recovery, log, records, expected);
                assert!(!recovery.epochs_rebuilt || start == Start::Killed, "{what}");
            });
        }
    }
}
