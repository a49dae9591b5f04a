//! Log directories from Kafka 4.3.1, intact and damaged, opened on the disk of the operating system.

use std::collections::BTreeMap;
use std::path::Path;

use crate::support::kafka::{CRASH, Damaged, Left, assert_records};
use log::cleaning::CleaningRules;
use protocol::batch::{Batch, Batches};
use protocol::{Bytes, Chunks, Offset, Timestamp, TopicPartition};
use runtime::{Env, Inbox, inbox, os};
use serde_json::Value;
use storage::{
    Checkpoint, Cleaning, CleaningHow, CleaningStep, Log, LogConfig, LogDir, LogError, LogEvent, OpenError, OpenHow,
    ReadData, Reading, Recovery, Startup, Token,
};

use crate::support::kafka;

type Completion = (Token, runtime::DiskResult);

struct Opened {
    log: Log,
    recovery: Recovery,
    inbox: Inbox<Completion>,
}

impl Opened {
    async fn log(dir: &LogDir, name: &str, how: OpenHow) -> Result<Self, OpenError> {
        let (post, inbox) = inbox(1000);
        let completions = move |token, result| post.post((token, result));
        // The topics of the golden files have small segments, and small intervals between index entries.
        let config = LogConfig { index_interval_bytes: 400, ..LogConfig::default() };
        let (log, recovery) = Log::open(dir.disk().clone(), name, config, how, completions).await?;
        Ok(Self { log, recovery, inbox })
    }

    async fn event(&mut self) -> LogEvent {
        loop {
            if let Some(event) = self.log.next_event() {
                return event;
            }
            let (token, result) = self.inbox.recv().await.expect("the log holds the other end");
            self.log.on_completion(token, result);
        }
    }

    async fn read(&mut self, from: Offset, bytes: u64) -> Result<ReadData, LogError> {
        match self.log.read(from, Offset(i64::MAX), bytes, true).expect("inside the log") {
            Reading::Ready(data) => Ok(data),
            Reading::Pending(_) => match self.event().await {
                LogEvent::Read { data, .. } => Ok(data),
                LogEvent::Failed { error, .. } => Err(error),
                other => panic!("{other:?} instead of a read"),
            },
        }
    }

    /// The batches from `at` to the end or to the first one that cannot be read, in reads of at most `bytes`.
    async fn batches(&mut self, mut at: Offset, bytes: u64) -> (Vec<Batch>, Result<(), LogError>) {
        let mut all = Vec::new();
        while at < self.log.log_end_offset() {
            let data = match self.read(at, bytes).await {
                Ok(data) => data,
                Err(error) => return (all, Err(error)),
            };
            if data.end <= at {
                // Compaction removed the rest.
                break;
            }
            for batch in Batches::new(data.records) {
                let batch = batch.expect("a whole batch");
                batch.verify_crc().expect("as it was written");
                all.push(batch);
            }
            at = data.end;
        }
        (all, Ok(()))
    }

    async fn all(&mut self, bytes: u64) -> Vec<Batch> {
        let (batches, end) = self.batches(self.log.log_start_offset(), bytes).await;
        end.unwrap_or_else(|error| panic!("{error}"));
        batches
    }
}

fn on_disk<T>(fill: impl FnOnce(&Path), test: impl AsyncFnOnce(LogDir, Startup) -> T) -> T {
    let root = tempfile::tempdir().expect("a temporary directory");
    fill(&root.path().join("data"));
    os::run(root.path(), Some(1), |env: Env| async move {
        let (dir, startup) = LogDir::open(env.disk("data")).await.expect("a log directory of Kafka's");
        test(dir, startup).await
    })
}

#[test]
fn partitions_return_the_records_that_kafka_reads() {
    let mut partitions = 0;
    for (case, nodes) in kafka::clusters() {
        for node in nodes {
            let fill = |to: &Path| kafka::copy(&node.data, to);
            partitions += on_disk(fill, async |dir, startup| every_partition(&case, &node, &dir, &startup).await);
        }
    }
    assert!(partitions > 0, "no partition");
}

async fn every_partition(case: &str, node: &Left, dir: &LogDir, startup: &Startup) -> usize {
    assert!(startup.properties.is_some(), "{case}");
    assert_eq!(startup.notes, Vec::<String>::new(), "{case}");
    let noted = node.partitions();
    for found in &startup.partitions {
        let what = format!("{case}/{}", found.dir);
        assert!(found.topic_id.is_some(), "{what} has an id");
        let metadata = &*found.partition.topic == "__cluster_metadata";
        assert!(metadata || noted.contains(&found.dir), "{what}");
        let how = if metadata { OpenHow::UNKNOWN } else { startup.how(&found.partition) };
        let mut opened = Opened::log(dir, &found.dir, how).await.unwrap_or_else(|error| panic!("{what}: {error}"));
        assert_eq!((opened.recovery.cut, &opened.recovery.indexes_rebuilt), (None, &Vec::new()), "{what}");
        // A metadata log begins at its oldest snapshot, which this test does not read.
        assert!((metadata || !opened.recovery.epochs_rebuilt) && opened.recovery.restored.is_empty(), "{what}");
        if !metadata {
            assert_eq!(opened.log.log_end_offset(), how.recovery_point, "{what}");
            assert!(startup.high_watermark(&found.partition) <= opened.log.log_end_offset(), "{what}");
        }
        let batches = opened.all(1 << 20).await;
        if noted.contains(&found.dir) {
            assert_records(&batches, &node.records(&found.dir), &what);
        }
        if let Some(expected) = node.batches(&found.dir) {
            assert_places(&opened, &batches, &expected, &what);
        }
        // Small reads use the offset indexes.
        assert_eq!(opened.all(1).await, batches, "{what}");
        for batch in &batches {
            for offset in [batch.header.base_offset, batch.header.last_offset()] {
                if offset >= opened.log.log_start_offset() {
                    let read = opened.read(offset, 1).await.expect("it was read before");
                    assert_eq!(read.start, batch.header.base_offset, "{what}");
                    assert_eq!(
                        opened.log.epochs().epoch_of(offset),
                        Some(batch.header.leader_epoch),
                        "{what} {offset}"
                    );
                }
            }
        }
    }
    startup.partitions.len()
}

/// Checks the positions of the batches against Kafka's.
fn assert_places(opened: &Opened, batches: &[Batch], expected: &[Value], what: &str) {
    let mut file = String::new();
    let mut position = 0;
    let first = batches.first().map_or(i64::MAX, |batch| batch.header.base_offset.0);
    let mut expected = expected.iter().skip_while(|batch| batch["baseOffset"].as_i64().expect("an offset") < first);
    for batch in batches {
        let expected = expected.next().expect("as many batches");
        if expected["file"] != file.as_str() {
            file = expected["file"].as_str().expect("a name").to_owned();
            // The log may begin inside its first segment.
            position = if position == 0 { expected["position"].as_u64().expect("a number") } else { 0 };
            assert!(opened.log.segment_bases().any(|base| format!("{base:020}.log", base = base.0) == file), "{what}");
        }
        let header = &batch.header;
        assert_eq!(expected["baseOffset"], header.base_offset.0, "{what}");
        assert_eq!(expected["lastOffset"], header.last_offset().0, "{what}");
        assert_eq!(expected["position"], position, "{what}");
        assert_eq!(expected["size"], header.total_size(), "{what}");
        assert_eq!(expected["crc"], header.crc, "{what}");
        assert_eq!(expected["maxTimestamp"], header.max_timestamp.0, "{what}");
        position += header.total_size() as u64;
    }
    assert_eq!(expected.next(), None, "{what}");
}

/// The last record of each key below `end` that a consumer with `read_committed` gets: its offset and its value.
fn last_of_keys(opened: &Opened, batches: &[Batch], end: Offset) -> BTreeMap<Bytes, (Offset, Option<Bytes>)> {
    let mut last = BTreeMap::new();
    for batch in batches.iter().filter(|batch| !batch.header.is_control()) {
        let base = batch.header.base_offset;
        let id = batch.header.producer_id;
        let mut aborted = opened.log.aborted().iter();
        let aborted = aborted.any(|it| it.producer == id && (it.first..it.last).contains(&base));
        if aborted && batch.header.is_transactional() {
            continue;
        }
        for record in batch.records().expect("records").map(|record| record.expect("a record")) {
            if let Some(key) = record.key
                && record.offset < end
            {
                last.insert(key, (record.offset, record.value));
            }
        }
    }
    last
}

/// Every log of Kafka's can be cleaned, whatever its policy was: those that Kafka has cleaned before, and those with
/// transactions.
#[test]
fn logs_of_kafka_are_cleaned_on() {
    let mut gone = 0;
    let mut logs = 0;
    for (case, nodes) in kafka::clusters() {
        for node in nodes {
            let fill = |to: &Path| kafka::copy(&node.data, to);
            on_disk(fill, async |dir, startup| {
                for found in &startup.partitions {
                    if &*found.partition.topic != "__cluster_metadata" {
                        let what = format!("{case}/{}", found.dir);
                        gone += clean_on(&dir, &found.dir, startup.how(&found.partition), &what).await;
                        logs += 1;
                    }
                }
            });
        }
    }
    assert!(gone > 100 && logs > 0, "{gone} records removed from {logs} logs");
}

/// Returns how many records the cleaning has removed.
async fn clean_on(dir: &LogDir, name: &str, how: OpenHow, what: &str) -> u64 {
    let mut opened = Opened::log(dir, name, how).await.unwrap_or_else(|error| panic!("{what}: {error}"));
    let before = opened.all(1 << 20).await;
    let open = opened.log.producers().open_transactions().into_values().min();
    let stable = open.unwrap_or(opened.log.log_end_offset());
    // No horizon of a tombstone has passed at this time.
    let now = Timestamp(0);
    let dirty = opened.log.dirty(None, stable, now, &CleaningRules::default());
    let expected = last_of_keys(&opened, &before, dirty.to);
    let slice_bytes = 1000;
    let memory_bytes = 1 << 20;
    let secret = [3; 16];
    let clean = CleaningHow { now, delete_retention_ms: 5, slice_bytes, memory_bytes, load: 0.9, secret };
    let mut cleaning = Cleaning::new(dir.disk().clone(), opened.log.plan_cleaning(&dirty), clean);
    let summary = loop {
        match cleaning.step().await.unwrap_or_else(|error| panic!("{what}: {error}")) {
            CleaningStep::Worked(_) => {}
            CleaningStep::Segment(segment) => {
                opened.log.replace(segment);
                loop {
                    match opened.event().await {
                        LogEvent::Replaced { .. } => break,
                        LogEvent::Failed { error, .. } => panic!("{what}: {error}"),
                        _ => {}
                    }
                }
            }
            CleaningStep::Done(summary) => break summary,
        }
    };
    assert_eq!(summary.to, dirty.to, "{what}");
    let after = opened.all(1 << 20).await;
    assert_eq!(last_of_keys(&opened, &after, dirty.to), expected, "{what}");
    let tail =
        |batches: &[Batch]| batches.iter().filter(|it| it.header.base_offset >= dirty.to).cloned().collect::<Vec<_>>();
    assert_eq!(tail(&after), tail(&before), "{what}");
    let producers = opened.log.producers().clone();
    drop(opened);
    let killed = OpenHow { log_start: how.log_start, ..OpenHow::UNKNOWN };
    let mut again = Opened::log(dir, name, killed).await.unwrap_or_else(|error| panic!("{what}: {error}"));
    assert_eq!((again.recovery.cut, &again.recovery.dropped), (None, &Vec::new()), "{what}");
    assert_eq!(again.all(1 << 20).await, after, "{what}");
    // Kafka forgets producers whose records have old timestamps.
    for (id, state) in producers.iter() {
        let found = again.log.producers().get(id).map(log::ProducerState::last_sequence);
        assert_eq!(found, Some(state.last_sequence()), "{what}: producer {id}");
    }
    summary.filtered.records - summary.filtered.kept
}

/// What happens to the files of aborted transactions before a log is opened.
#[derive(Clone, Copy, Debug)]
enum IndexState {
    Whole,
    /// They are deleted, as an operator would do to have the indexes written again.
    Lost,
    Torn,
    /// The shutdown was unclean, so nothing is known to be durable.
    Unclean,
}

/// Each aborted transaction has a marker in a batch, so that the files can be restored exactly.
#[test]
fn aborted_transactions_survive_lost_index_files() {
    let mut files = 0;
    for (case, nodes) in kafka::clusters() {
        for (node, index_state) in nodes.iter().flat_map(|node| {
            [IndexState::Whole, IndexState::Lost, IndexState::Torn, IndexState::Unclean]
                .map(|index_state| (node, index_state))
        }) {
            let fill = |to: &Path| kafka::copy(&node.data, to);
            files += on_disk(fill, async |dir, startup: Startup| {
                let mut files = 0;
                for found in &startup.partitions {
                    let what = format!("{case}/{}, {index_state:?}", found.dir);
                    files +=
                        aborted_transactions(&dir, &found.dir, startup.how(&found.partition), index_state, &what).await;
                }
                files
            });
        }
    }
    assert!(files > 0, "no transaction was aborted");
}

async fn aborted_transactions(
    dir: &LogDir,
    partition: &str,
    how: OpenHow,
    index_state: IndexState,
    what: &str,
) -> usize {
    let kafkas = txn_indexes(dir, partition).await;
    if kafkas.is_empty() {
        return 0;
    }
    for file in dir.disk().list(partition).await.expect("a directory") {
        let path = format!("{partition}/{}", file.name);
        match index_state {
            IndexState::Lost if file.name.ends_with("index") => dir.disk().remove(&path).await.expect("removed"),
            IndexState::Torn if file.name.ends_with(".txnindex") => {
                dir.disk().replace(&path, Chunks::from(vec![0; 33])).await.expect("written");
            }
            _ => {}
        }
    }
    let how = if matches!(index_state, IndexState::Unclean) { OpenHow::UNKNOWN } else { how };
    let mut opened = Opened::log(dir, partition, how).await.unwrap_or_else(|error| panic!("{what}: {error}"));
    assert_eq!(
        opened.recovery.indexes_rebuilt.is_empty(),
        matches!(index_state, IndexState::Whole | IndexState::Unclean),
        "{what}"
    );
    opened.log.close();
    while !matches!(opened.event().await, LogEvent::Closed { .. }) {}
    assert_eq!(txn_indexes(dir, partition).await, kafkas, "{what}");
    kafkas.len()
}

async fn txn_indexes(dir: &LogDir, partition: &str) -> Vec<(String, Vec<u8>)> {
    let mut files = Vec::new();
    for file in dir.disk().list(partition).await.expect("a directory") {
        if file.name.ends_with(".txnindex") {
            let bytes = dir.disk().read_all(&format!("{partition}/{}", file.name)).await.expect("a file");
            files.push((file.name, bytes.to_vec()));
        }
    }
    files.sort();
    files
}

/// All damaged logs except those with a missing segment, which cannot be opened.
fn damaged_logs() -> impl Iterator<Item = Damaged> {
    kafka::damaged().into_iter().filter(|damaged| !damaged.has_hole())
}

fn named(name: &str) -> Damaged {
    kafka::damaged().into_iter().find(|damaged| damaged.name == name).unwrap_or_else(|| panic!("no case {name}"))
}

/// Opens the damaged log of a case, unless the whole directory is refused. This is right if Kafka refuses it too.
fn open(damaged: &Damaged, judge: impl AsyncFnOnce(Opened, LogDir)) {
    let name = &damaged.name;
    let root = tempfile::tempdir().expect("a temporary directory");
    damaged.unpack(&root.path().join("data"));
    os::run(root.path(), Some(1), |env: Env| async move {
        let (dir, startup) = match LogDir::open(env.disk("data")).await {
            Ok(opened) => opened,
            Err(error) => return assert!(damaged.end().is_none(), "{name}: {error}"),
        };
        assert_eq!(startup.clean.is_some(), damaged.was_clean(), "{name}");
        let how = startup.how(&TopicPartition::new("crash", 0));
        judge(Opened::log(&dir, CRASH, how).await.unwrap_or_else(|error| panic!("{name}: {error}")), dir).await;
    });
}

/// The files of a case describe the damage and what Kafka kept. The opened log has at least as much, and nothing that
/// was never written.
#[test]
fn damaged_logs_keep_at_least_what_kafka_keeps() {
    let undamaged = kafka::undamaged();
    let records = undamaged.records(CRASH);
    let batches = undamaged.batches(CRASH).expect("noted");
    let end = records.last().expect("records")["offset"].as_i64().expect("an offset") + 1;
    let mut whole = 0;
    let mut corrupted = 0;
    for damaged in damaged_logs() {
        let name = &damaged.name;
        open(&damaged, async |mut opened: Opened, dir: LogDir| {
            // Without its topic's id Kafka serves an empty log.
            let kafkas = damaged.end().filter(|end| *end > 0).unwrap_or(end);
            assert_eq!(opened.log.log_end_offset(), Offset(kafkas), "{name}: {:?}", opened.recovery);
            whole += usize::from(kafkas == end);
            let (found, ended) = opened.batches(Offset(0), 3000).await;
            let (read, failed) = damaged.read().filter(|(last, _)| *last >= 0).unwrap_or((end - 1, false));
            assert_eq!(ended.is_err(), failed, "{name}: {ended:?}");
            let mut at = found.last().map_or(Offset(0), |last| last.header.next_offset());
            let expected = |from: Offset, to: i64| -> Vec<Value> {
                let within = |record: &&Value| (from.0..to).contains(&record["offset"].as_i64().expect("an offset"));
                records.iter().filter(within).cloned().collect()
            };
            assert_records(&found, &expected(Offset(0), at.0), name);
            assert!(at.0 > read, "{name}: {at}, Kafka's consumer read {read}");
            if let Err(error) = ended {
                // The batches behind a damaged one can be read.
                corrupted += 1;
                assert!(error.to_string().contains("crc is 0x"), "{name}: {error}");
                let bad = batches.iter().find(|batch| batch["baseOffset"] == at.0).expect("a batch begins there");
                at = Offset(bad["lastOffset"].as_i64().expect("an offset") + 1);
                let (behind, ended) = opened.batches(at, 3000).await;
                ended.unwrap_or_else(|error| panic!("{name}: {error}"));
                assert_records(&behind, &expected(at, end), name);
            }
            let files = dir.disk().list(CRASH).await.expect("a directory");
            let size: u64 = files.iter().filter(|file| file.name.ends_with(".log")).map(|file| file.len).sum();
            let kept = batches.iter().filter(|batch| batch["baseOffset"].as_i64() < Some(kafkas));
            let kept: u64 = kept.map(|batch| batch["size"].as_u64().expect("a size")).sum();
            assert_eq!(size, kept, "{name}: the files hold the batches and nothing else");
            for file in files {
                let marks = [".swap", ".cleaned", ".deleted"];
                assert!(!marks.iter().any(|mark| file.name.ends_with(mark)), "{name}: {} is left", file.name);
            }
        });
    }
    assert!(whole > 0 && corrupted > 0, "{whole} whole, {corrupted} corrupted");
}

#[test]
fn leader_epochs_survive_a_lost_file() {
    for name in ["kill", "no-epoch-file"] {
        open(&named(name), async |mut opened: Opened, _| {
            assert_eq!(opened.recovery.epochs_rebuilt, name == "no-epoch-file");
            for batch in opened.all(3000).await {
                let header = batch.header;
                assert_eq!(opened.log.epochs().epoch_of(header.base_offset), Some(header.leader_epoch), "{name}");
            }
        });
    }
}

/// Kafka accepts the wrong offset and serves the records under it.
#[test]
fn damaged_base_offsets_are_restored() {
    open(&named("base-offset"), async |opened: Opened, _| {
        assert_eq!((opened.recovery.restored.len(), opened.recovery.cut), (1, None));
    });
}

#[test]
fn missing_segments_are_reported_and_the_others_stay() {
    let hole = named("hole");
    let there = hole.segments();
    let all = named("kill").segments();
    let missing = all.iter().position(|base| !there.contains(base)).expect("a segment is missing");
    open(&hole, async |mut opened: Opened, _| {
        let gap = (Offset(all[missing]), Offset(all[missing + 1]));
        assert_eq!((&opened.recovery.missing, opened.recovery.cut), (&vec![gap], None));
        let batches = opened.all(3000).await;
        let gone = |offset: Offset| (gap.0..gap.1).contains(&offset);
        let left = kafka::undamaged().records(CRASH);
        let left: Vec<_> = left.into_iter().filter(|it| !gone(Offset(it["offset"].as_i64().expect("one")))).collect();
        assert_records(&batches, &left, "hole");
    });
}

#[test]
fn malformed_checkpoints_count_as_empty_with_a_note() {
    let root = tempfile::tempdir().expect("a temporary directory");
    named("bad-hw-checkpoint").unpack(&root.path().join("data"));
    os::run(root.path(), Some(1), |env: Env| async move {
        let (_, startup) = LogDir::open(env.disk("data")).await.expect("it opens");
        assert_eq!(startup.high_watermarks.offsets.len(), 0);
        assert!(startup.notes.iter().any(|note| note.starts_with("replication-offset-checkpoint: ")), "{startup:?}");
    });
}

/// The marker is removed when it is read, so that a second start is unclean. Checkpoints can be read back.
#[test]
fn a_clean_shutdown_counts_once() {
    on_disk(
        |to| named("clean-flip").unpack(to),
        async |dir, startup: Startup| {
            assert!(startup.clean.is_some());
            let (dir, again) = LogDir::open(dir.disk().clone()).await.expect("it opens again");
            assert_eq!(again.clean, None);
            let mut points = again.recovery_points.clone();
            points.offsets.insert(TopicPartition::new("crash", 0), Offset(7));
            dir.write_checkpoint(Checkpoint::RecoveryPoint, &points).await.expect("written");
            dir.mark_clean(protocol::BrokerEpoch(9)).await.expect("written");
            let (_, third) = LogDir::open(dir.disk().clone()).await.expect("it opens again");
            assert_eq!((third.clean, third.recovery_points), (Some(protocol::BrokerEpoch(9)), points));
        },
    );
}
