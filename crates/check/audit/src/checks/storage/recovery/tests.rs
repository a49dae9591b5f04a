//! C-DISK finds each violation, and reports no sound disk.

use std::sync::Arc;

use protocol::{Chunks, LeaderEpoch};
use runtime::observation::ProducerBatch;
use runtime::{Damage, Observation};

use super::*;
use crate::run_end::HostDisk;
use crate::tests::claim;
use crate::tests::rig::Rig;

fn batch(base: i64, records: i32, epoch: i32, value: u8) -> Vec<u8> {
    let mut body = vec![0, 0];
    body.extend((records - 1).to_be_bytes());
    body.resize(40, 0);
    // The batch has no producer.
    body[22..36].fill(0xff);
    body.push(value);
    let mut out = base.to_be_bytes().to_vec();
    out.extend((body.len() as i32 + 9).to_be_bytes());
    out.extend(epoch.to_be_bytes());
    out.push(2);
    out.extend(crc32c::crc32c(&body).to_be_bytes());
    out.extend(body);
    out
}

fn disk(node: i32, files: &[(&str, Vec<u8>)]) -> HostDisk {
    let files = files.iter().map(|(name, bytes)| (format!("t-0/{name}"), Chunks::from(bytes.clone())));
    HostDisk { host: Arc::from(format!("b{node}")), node: NodeId(node), files: files.collect(), damage: Vec::new() }
}

const SEGMENT: &str = "00000000000000000000.log";

fn emit(checker: &mut Rig<RecoverySound>, what: Observation) {
    checker.observe(&Stamped { id: 1, at_ns: 1, host: Arc::from("b1"), node: NodeId(1), cause: 0, what });
}

fn t() -> TopicPartition {
    TopicPartition::new("t", 0)
}

/// A broker reports that its log is durable below `durable`, cuts it to `cut`, and reports after a restart that it
/// ends at `end`.
fn restart(bytes: Vec<u8>, durable: i64, cut: Option<i64>, end: i64) -> Option<String> {
    let mut checker = Rig::<RecoverySound>::default();
    emit(&mut checker, Observation::LogFlushed { partition: t(), end: Offset(durable) });
    if let Some(to) = cut {
        emit(&mut checker, Observation::Truncating { partition: t(), to: Offset(to) });
    }
    checker.before_start(&disk(1, &[(SEGMENT, bytes)]));
    claim_when_opened(checker, end)
}

/// The claim after a broker has recovered the log of the last disk and reports that it ends at `end`.
fn claim_when_opened(mut checker: Rig<RecoverySound>, end: i64) -> Option<String> {
    let partition = t();
    let start = Offset(0);
    let end = Offset(end);
    let producers = Vec::new();
    emit(&mut checker, Observation::LogOpened { partition, start, end, clean: false, producers });
    claim(checker.finish(&RunEnd::default()))
}

const EXEMPTED: Option<&str> = Some("every item was exempt");

#[test]
fn a_recovered_log_must_match_its_disk() {
    let two = [batch(0, 3, 1, 7), batch(3, 2, 1, 8)].concat();
    assert_eq!(restart(two.clone(), 5, None, 5), None);
    let claim = "recovery-sound/longest-prefix";
    assert_eq!(restart(two.clone(), 0, None, 3).as_deref(), Some(claim));
    assert_eq!(restart(two.clone(), 0, None, 6).as_deref(), Some(claim));
    let torn = two[..two.len() - 1].to_vec();
    assert_eq!(restart(torn.clone(), 3, None, 3), None);
    assert_eq!(restart(torn.clone(), 5, None, 3).as_deref(), Some("recovery-sound/fsynced-bytes"));
    assert_eq!(restart(torn, 5, Some(3), 3), None, "it may have been cut");
}

#[test]
fn only_a_cut_in_a_compacted_gap_may_be_forgotten() {
    let story = |cleaned: i64, cut: i64| {
        let mut checker = Rig::<RecoverySound>::default();
        emit(&mut checker, Observation::LogFlushed { partition: t(), end: Offset(6) });
        emit(&mut checker, Observation::LogCleaned { partition: t(), end: Offset(cleaned) });
        emit(&mut checker, Observation::Truncating { partition: t(), to: Offset(cut) });
        checker.before_start(&disk(1, &[(SEGMENT, batch(0, 3, 1, 7))]));
        claim_when_opened(checker, 3)
    };
    assert_eq!(story(6, 5).as_deref(), EXEMPTED);
    for (cleaned, cut) in [(4, 5), (6, 7)] {
        assert_eq!(story(cleaned, cut).as_deref(), Some("recovery-sound/fsynced-bytes"));
    }
}

/// A log with a batch of three records, one of two and one of one. Bytes `from..` have rotted, so that the disk holds
/// `bytes`.
fn damaged(bytes: Vec<u8>, from: u64, end: i64) -> Option<String> {
    let mut checker = Rig::<RecoverySound>::default();
    let mut disk = disk(1, &[(SEGMENT, bytes)]);
    let path = format!("t-0/{SEGMENT}");
    disk.damage.push(Damage { path, from, to: from + 1, word: "bit_rot" });
    checker.before_start(&disk);
    claim_when_opened(checker, end)
}

#[test]
fn a_damaged_log_must_keep_what_precedes_the_damage() {
    let parts = [batch(0, 3, 1, 7), batch(3, 2, 1, 8), batch(5, 1, 1, 9)];
    let second = parts[0].len() as u64;
    let claim = "recovery-sound/longest-prefix";
    // The base offset of the second batch, which no CRC covers: it says 259, and the next batch shows that it was 3.
    let mut corrupt = parts.concat();
    corrupt[parts[0].len() + 6] ^= 1;
    let read = reader::logs(&disk(1, &[(SEGMENT, corrupt.clone())]).files, &Setup::default());
    assert_eq!(read[0].end, Offset(6));
    for end in [3, 6, 261] {
        assert_eq!(
            damaged(corrupt.clone(), second + 6, end).as_deref(),
            EXEMPTED,
            "{end}: it is not said what is read again"
        );
    }
    assert_eq!(damaged(corrupt, second + 6, 2).as_deref(), Some(claim), "what lies before it is owed");
    // The byte belongs to a record.
    let mut corrupt = parts.concat();
    corrupt[parts[0].len() + 61] ^= 1;
    assert_eq!(damaged(corrupt.clone(), second + 61, 3).as_deref(), EXEMPTED);
    assert_eq!(damaged(corrupt, second + 61, 0).as_deref(), Some(claim));
}

#[test]
fn damage_may_be_cut_before_it_is_reported() {
    let mut checker = Rig::<RecoverySound>::default();
    emit(&mut checker, Observation::LogFlushed { partition: t(), end: Offset(5) });
    let [first, second] = [batch(0, 3, 1, 7), batch(3, 2, 1, 8)];
    let from = first.len() as u64 + 61;
    let path = format!("t-0/{SEGMENT}");
    let mut corrupt = disk(1, &[(SEGMENT, [first.clone(), second].concat())]);
    corrupt.damage.push(Damage { path, from, to: from + 1, word: "bit_rot" });
    checker.before_start(&corrupt);
    checker.before_start(&disk(1, &[(SEGMENT, first)]));
    assert_eq!(claim_when_opened(checker, 3), None);
}

#[test]
fn a_log_without_a_topic_id_may_start_over() {
    let story = |file: &str, end: i64| {
        let mut checker = Rig::<RecoverySound>::default();
        let mut disk = disk(1, &[(SEGMENT, batch(0, 3, 1, 7)), (file, vec![0; 9])]);
        disk.damage.push(Damage { path: format!("t-0/{file}"), from: 4, to: 5, word: "bit_rot" });
        checker.before_start(&disk);
        claim_when_opened(checker, end)
    };
    assert_eq!(story("partition.metadata", 0).as_deref(), EXEMPTED);
    assert_eq!(story("leader-epoch-checkpoint", 3).as_deref(), EXEMPTED);
    let claim = "recovery-sound/longest-prefix";
    assert_eq!(story("leader-epoch-checkpoint", 0).as_deref(), Some(claim), "it is made anew from the batches");
}

#[test]
fn a_log_damaged_during_its_opening_is_not_checked() {
    let story = |path: &str| {
        let mut checker = Rig::<RecoverySound>::default();
        checker.before_start(&disk(1, &[(SEGMENT, [batch(0, 3, 1, 7), batch(3, 2, 1, 8)].concat())]));
        let fault = "misdirected_write".to_owned();
        let path = path.to_owned();
        emit(&mut checker, Observation::DiskFault { fault, path, error: false });
        claim_when_opened(checker, 3)
    };
    assert_eq!(story("t-0/00000000000000000000.log").as_deref(), EXEMPTED);
    assert_eq!(story("recovery-point-offset-checkpoint").as_deref(), EXEMPTED);
    let claim = "recovery-sound/longest-prefix";
    assert_eq!(story("t-1/00000000000000000000.log").as_deref(), Some(claim), "of another log");
    assert_eq!(story("replication-offset-checkpoint").as_deref(), Some(claim), "it has no say in recovery");
}

fn end(disks: Vec<HostDisk>) -> Option<String> {
    claim(Rig::<RecoverySound>::default().finish(&RunEnd { disks, ..RunEnd::default() }))
}

#[test]
fn final_disks_must_be_whole_and_replicas_equal() {
    let a = batch(0, 3, 1, 7);
    let b = batch(3, 2, 1, 8);
    let c = batch(5, 1, 2, 9);
    let all = [a.clone(), b.clone(), c.clone()].concat();
    assert_eq!(end(Vec::new()).as_deref(), Some("no disk was read"));
    let behind = [a.clone(), b].concat();
    assert_eq!(end(vec![disk(1, &[(SEGMENT, all.clone())]), disk(2, &[(SEGMENT, behind)])]), None);

    let other = [a.clone(), batch(3, 2, 1, 80), c.clone()].concat();
    let differ = "recovery-sound/replicas-differ";
    assert_eq!(end(vec![disk(1, &[(SEGMENT, all.clone())]), disk(2, &[(SEGMENT, other)])]).as_deref(), Some(differ));
    let d = batch(6, 1, 2, 10);
    let gap = [a.clone(), c, d.clone()].concat();
    let all = [all, d].concat();
    assert_eq!(end(vec![disk(1, &[(SEGMENT, gap)]), disk(2, &[(SEGMENT, all.clone())])]).as_deref(), Some(differ));
    // A tail of another epoch that is not cut yet is no contradiction.
    let tail = [a, batch(3, 9, 0, 1)].concat();
    let stray = "recovery-sound/trailing-bytes";
    assert_eq!(end(vec![disk(1, &[(SEGMENT, tail)])]).as_deref(), Some(stray), "an epoch below the one before");

    let mut zeros = all;
    zeros.extend([0; 9]);
    assert_eq!(end(vec![disk(1, &[(SEGMENT, zeros)])]).as_deref(), Some(stray));
}

#[test]
fn a_damaged_log_equals_a_sound_one_before_the_damage() {
    let judge = |file: &str, damaged_batch: u64| {
        let log = |value| [batch(0, 3, 1, value), batch(3, 2, 1, 8), batch(5, 1, 1, 9)].concat();
        let mut other = disk(2, &[(SEGMENT, log(70))]);
        let from = damaged_batch * batch(0, 1, 1, 0).len() as u64;
        other.damage.push(Damage { path: format!("t-0/{file}"), from, to: from + 1, word: "bit_rot" });
        end(vec![disk(1, &[(SEGMENT, log(7))]), other])
    };
    let differ = Some("recovery-sound/replicas-differ");
    assert_eq!(judge(SEGMENT, 2).as_deref(), differ);
    assert_eq!(judge("00000000000000000000.index", 0).as_deref(), differ);
    assert_eq!(judge(SEGMENT, 0), None);
}

#[test]
fn a_damaged_log_is_checked_only_if_a_sound_one_shares_a_batch() {
    // The first sound replica is empty, and the second one has `sound`.
    let judge = |sound: Vec<u8>, cleaned: i64| {
        let mut damaged = disk(3, &[(SEGMENT, batch(0, 3, 1, 7))]);
        let path = "t-0/00000000000000000000.index".to_owned();
        damaged.damage.push(Damage { path, from: 0, to: 1, word: "bit_rot" });
        let disks = vec![disk(1, &[(SEGMENT, Vec::new())]), disk(2, &[(SEGMENT, sound)]), damaged];
        let mut checker = Rig::<RecoverySound>::default();
        checker.cleaned.insert(t(), Offset(cleaned));
        let judgement = checker.finish(&RunEnd { disks, ..RunEnd::default() });
        assert_eq!(checker.tally().excused[&DAMAGED], 1);
        if claim(judgement).is_some() { None } else { Some(checker.tally.judged) }
    };
    assert_eq!(judge(batch(0, 3, 1, 7), 0), Some(3));
    assert_eq!(judge(batch(0, 3, 2, 7), 0), Some(2), "the batch has another epoch");
    assert_eq!(judge(batch(0, 3, 1, 7), 3), Some(2), "what is compacted is not compared");
    assert_eq!(judge(batch(0, 3, 1, 70), 0), None);
}

#[test]
fn an_index_entry_that_names_no_batch_is_found() {
    let first = [batch(0, 3, 1, 7), batch(3, 2, 1, 8)].concat();
    let with = |entry: [u8; 8]| {
        let mut index = entry.to_vec();
        index.extend([0; 16]);
        let files = [
            (SEGMENT, first.clone()),
            ("00000000000000000000.index", index),
            ("00000000000000000005.log", batch(5, 1, 1, 9)),
        ];
        end(vec![disk(1, &files)])
    };
    assert_eq!(with([0, 0, 0, 4, 0, 0, 0, 62]), None);
    let wrong = "recovery-sound/index";
    assert_eq!(with([0, 0, 0, 4, 0, 0, 0, 61]).as_deref(), Some(wrong));
    assert_eq!(with([0, 0, 0, 3, 0, 0, 0, 62]).as_deref(), Some(wrong));
}

#[test]
fn the_reader_finds_batches_across_chunks() {
    let bytes = [batch(0, 3, 1, 7), batch(3, 2, 4, 8)].concat();
    let pieces: Chunks = bytes.chunks(7).map(bytes::Bytes::copy_from_slice).collect();
    let name = |dir: &str| format!("{dir}/{SEGMENT}");
    let files = [(name("d/a-b-3"), pieces), (name("t-0.0123-delete"), Chunks::new())].into();
    let logs = reader::logs(&files, &Setup::default());
    assert_eq!(logs.len(), 1);
    assert_eq!(logs[0].partition, TopicPartition::new("a-b", 3));
    assert_eq!((logs[0].end, logs[0].batches.len()), (Offset(5), 2));
    assert_eq!(logs[0].batches[1].epoch, LeaderEpoch(4));
}

/// Three batches in two segments, of which the first two are compacted into one batch in a swap.
#[test]
fn a_start_finishes_a_compaction() {
    let ends = |files: &[(&str, Vec<u8>)], compacted: bool| {
        let compacted = if compacted { [("t".to_owned(), 0)].into() } else { Default::default() };
        let logs = reader::logs(&disk(1, files).files, &Setup { compacted, ..Setup::default() });
        (logs[0].end.0, logs[0].batches.len())
    };
    let second = "00000000000000000003.log";
    let a = batch(0, 3, 1, 7);
    let b = batch(3, 2, 1, 8);
    let c = batch(5, 1, 2, 9);
    let swap = (concat!("00000000000000000000.log", ".swap"), batch(3, 2, 1, 80));
    let plain = [(SEGMENT, a.clone()), (second, [b.clone(), c.clone()].concat())];
    assert_eq!(ends(&plain, true), (6, 3));
    let third = ("00000000000000000005.log", c.clone());
    let under_way = [(SEGMENT, a.clone()), (second, b.clone()), third.clone(), swap.clone()];
    assert_eq!(ends(&under_way, true), (6, 2), "the swap covers two segments");
    let older = (concat!("00000000000000000000.log", ".cleaned"), Vec::new());
    assert_eq!(ends(&[under_way.to_vec(), vec![older]].concat(), true), (6, 3), "the swap is stale");
    // The copy of a compacted log has a gap before its last batch.
    let copy = [(SEGMENT, [a, c].concat())];
    assert_eq!(ends(&copy, true), (6, 2));
    assert_eq!(ends(&copy, false), (3, 1));
}

#[test]
fn only_a_topic_that_the_scenario_lacks_counts_as_compacted_once_it_is_cleaned() {
    let end = |declared: &[&str], is_cleaned: bool| {
        let topic =
            |name: &&str| history::TopicInfo { name: (*name).to_owned(), partitions: 1, replicas: 1, min_isr: 1 };
        let mut checker = Rig {
            checker: RecoverySound::new(&Setup { topics: declared.iter().map(topic).collect(), ..Setup::default() }),
            ..Rig::default()
        };
        if is_cleaned {
            emit(&mut checker, Observation::LogCleaned { partition: t(), end: Offset(5) });
        }
        checker.logs(&disk(1, &[(SEGMENT, [batch(0, 3, 1, 7), batch(5, 1, 2, 9)].concat())]))[0].end.0
    };
    assert_eq!([end(&[], true), end(&[], false), end(&["t"], true)], [6, 3, 3]);
}

#[test]
fn an_undeclared_topic_may_have_gaps_only_below_the_cleaned_offset() {
    let story = |partition: i32, cleaned: i64| {
        let mut checker = Rig::<RecoverySound>::default();
        let partition = TopicPartition::new("t", partition);
        emit(&mut checker, Observation::LogCleaned { partition, end: Offset(cleaned) });
        let log = [batch(1, 2, 1, 7), batch(5, 1, 1, 8), batch(9, 1, 1, 9)].concat();
        let run = RunEnd { disks: vec![disk(1, &[(SEGMENT, log)])], ..RunEnd::default() };
        (claim(checker.finish(&run)), checker.tally().excused.get(&CLEANED).copied())
    };
    let broken = Some("recovery-sound/gap".to_owned());
    assert_eq!(story(0, 9), (None, Some(3)));
    assert_eq!(story(0, 8), (broken.clone(), Some(2)));
    assert_eq!(story(1, 9), (broken, None), "another partition was cleaned");
}

#[test]
fn a_producer_of_an_undeclared_topic_skips_numbers_only_below_the_cleaned_offset() {
    let is_wrong = |cleaned: i64| {
        let mut producers = Producers::of(true).compacted_below(Some(Offset(cleaned)));
        for (first, offset) in [(0, Offset(4)), (2, Offset(6))] {
            producers.take(crate::disk::producers::Numbered { id: 5, epoch: 0, first }, offset, offset);
        }
        producers.wrong.is_some()
    };
    assert_eq!([6, 5].map(is_wrong), [false, true]);
}

#[test]
fn the_last_batch_of_a_producer_stays() {
    let of_producer = |base: i64, first: i32| {
        let mut bytes = batch(base, 1, 1, 7);
        let producer = [&5i64.to_be_bytes()[..], &0i16.to_be_bytes(), &first.to_be_bytes()].concat();
        bytes[43..57].copy_from_slice(&producer);
        let crc = crc32c::crc32c(&bytes[21..]);
        bytes[17..21].copy_from_slice(&crc.to_be_bytes());
        bytes
    };
    let story = |left: Vec<u8>, cut: Option<i64>| {
        let topics = vec![history::TopicInfo { name: "t".to_owned(), partitions: 1, replicas: 1, min_isr: 1 }];
        let setup = Setup { topics, compacted: [("t".to_owned(), 0)].into(), ..Setup::default() };
        let mut checker = Rig { checker: RecoverySound::new(&setup), ..Rig::default() };
        for at in 0..2 {
            let offset = Offset(at);
            let leader_epoch = LeaderEpoch(1);
            let producer = ProducerBatch { id: 5, epoch: 0, base_sequence: at as i32 };
            let partition = t();
            let base = offset;
            let last = offset;
            let producer = Some(producer);
            emit(&mut checker, Observation::Appended { partition, base, last, leader_epoch, crc: 7, producer });
        }
        if let Some(to) = cut {
            emit(&mut checker, Observation::Truncating { partition: t(), to: Offset(to) });
        }
        claim(checker.finish(&RunEnd { disks: vec![disk(1, &[(SEGMENT, left)])], ..RunEnd::default() }))
    };
    let gone = Some("recovery-sound/last-batch-of-producer");
    assert_eq!(story([of_producer(1, 1), batch(2, 1, 1, 9)].concat(), None), None);
    assert_eq!(story([of_producer(0, 0), batch(2, 1, 1, 9)].concat(), None).as_deref(), gone);
    assert_eq!(story([of_producer(0, 0), batch(2, 1, 1, 9)].concat(), Some(1)), None, "it was cut");
}

#[test]
fn the_checkpoint_may_raise_the_log_start() {
    let opened = |checkpoint: Option<&str>, start: i64| {
        let mut checker = Rig::<RecoverySound>::default();
        let mut disk = disk(1, &[("00000000000000000003.log", batch(3, 2, 1, 8))]);
        if let Some(text) = checkpoint {
            let path = "log-start-offset-checkpoint".to_owned();
            disk.files.insert(path, Chunks::from(text.as_bytes().to_vec()));
        }
        checker.before_start(&disk);
        emit(
            &mut checker,
            Observation::LogOpened {
                partition: t(),
                start: Offset(start),
                end: Offset(5),
                clean: true,
                producers: Vec::new(),
            },
        );
        claim(checker.finish(&RunEnd::default()))
    };
    let wrong = Some("recovery-sound/log-start");
    assert_eq!(opened(None, 3), None);
    assert_eq!(opened(None, 4).as_deref(), wrong);
    assert_eq!(opened(Some("0\n2\nother 0 4\nt 0 4\n"), 4), None);
    assert_eq!(opened(Some("0\n1\nt 0 4\n"), 3).as_deref(), wrong);
    assert_eq!(opened(Some("0\n1\nt 0 1\n"), 3), None, "its segments below are gone");
    assert_eq!(opened(Some("0\n1\nt 1 4\n"), 3), None, "another partition's");
}

#[test]
fn a_time_index_names_the_first_matching_batch() {
    let timed = |base: i64, newest: i64| {
        let mut bytes = batch(base, 1, 1, 7);
        bytes[35..43].copy_from_slice(&newest.to_be_bytes());
        let crc = crc32c::crc32c(&bytes[21..]);
        bytes[17..21].copy_from_slice(&crc.to_be_bytes());
        bytes
    };
    let entries = |entries: &[(i64, u32)]| {
        let bytes = |(time, offset): &(i64, u32)| [&time.to_be_bytes()[..], &offset.to_be_bytes()].concat();
        let index: Vec<u8> = entries.iter().flat_map(bytes).collect();
        let first = [timed(0, 50), timed(1, 70), timed(2, 70), timed(3, 60)].concat();
        end(vec![disk(
            1,
            &[(SEGMENT, first), ("00000000000000000000.timeindex", index), ("00000000000000000004.log", timed(4, 1))],
        )])
    };
    let wrong = Some("recovery-sound/index");
    assert_eq!(entries(&[]), None, "it may be in the writing");
    assert_eq!(entries(&[(50, 0), (70, 1)]), None);
    assert_eq!(entries(&[(70, 2)]).as_deref(), wrong, "not the first");
    assert_eq!(entries(&[(60, 3)]).as_deref(), wrong, "a newer one was before");
    assert_eq!(entries(&[(70, 1), (50, 0)]).as_deref(), wrong, "it does not rise");
    assert_eq!(entries(&[(71, 1)]).as_deref(), wrong);
}
