//! Damage exempts what follows from a read of its bytes, while they are on the disk.

use std::sync::Arc;
use std::time::Duration;

use protocol::{Bytes, Chunks, LeaderEpoch, NodeId, Offset};
use runtime::observation::{ProcessEnd, ReplicaRole};
use runtime::{Damage, Fact, Observation};

use crate::checks::requests::tests::fetch::{Fetch, records};
use crate::checks::requests::tests::lab::{Lab, ORDERS, batch, exempted, partition, pick, rule};
use crate::checks::requests::tests::partitions::produce;
use crate::checks::requests::tests::sessions::{begin, follow, next};
use crate::event::Stamped;
use crate::run_end::HostDisk;

/// A fault damages the segment with these offsets.
pub fn damage(lab: &mut Lab, log: &str, [base, next]: [i64; 2]) {
    lab.fact(Fact::FileDamaged { path: format!("{log}/{base}.log"), next: Some(format!("{log}/{next}.log")) });
}

#[test]
fn damage_exempts_a_session_for_the_records_of_that_segment_and_for_no_other_news() {
    let own = "orders-0";
    for outside in [("orders-1", [2, 3], false), (own, [2, 3], true), (own, [0, 2], false), (own, [3, 4], false)] {
        exempted("fetch-sessions/news-left-out", "corrupt-file-read", |lab, wrong| {
            let (log, segment, commits) = pick(wrong, outside, (own, [2, 3], false));
            begin(lab);
            lab.append(ORDERS, batch(0, 2, false));
            damage(lab, log, segment);
            if commits {
                lab.commit(ORDERS);
            }
            for epoch in 1..=2 {
                follow(lab, next(5, epoch), false, 0);
            }
        });
    }
}

#[test]
fn damage_exempts_an_empty_fetch_in_that_segment_only() {
    exempted(NO_BATCH, DAMAGED, |lab, wrong| {
        lab.orders(2);
        damage(lab, "orders-0", [0, pick(wrong, 1, 2)]);
        Fetch::new(|asked, _| asked.fetch_offset = 1).play(lab);
    });
}

#[test]
fn damage_exempts_no_wrong_batch() {
    for (claim, offsets) in [
        ("responses-match-state/first-batch", &[0][..]),
        ("responses-match-state/fetch-size", &[1; 20]),
        ("responses-match-state/beyond-last-stable", &[1, 2]),
    ] {
        rule(claim, |lab, wrong| {
            lab.orders(2);
            damage(lab, "orders-0", [0, 2]);
            let mut fetch = Fetch::new(|asked, data| {
                asked.fetch_offset = 1;
                data.records = records(pick(wrong, offsets, &[1]));
            });
            fetch.request.isolation_level = 1;
            fetch.play(lab);
        });
    }
}

#[test]
fn a_damaged_segment_gets_other_offsets_by_compaction_and_truncation() {
    let claim = "responses-match-state/empty-fetch";
    let why = "corrupt-file-read";
    exempted(claim, why, |lab, wrong| {
        lab.orders(2);
        damage(lab, "orders-0", [2, 3]);
        lab.event(Observation::LogCleaned { partition: partition(ORDERS), end: Offset(pick(wrong, 1, 2)) });
        Fetch::new(|asked, _| asked.fetch_offset = 0).play(lab);
    });
    exempted(claim, why, |lab, wrong| {
        lab.lead(ORDERS, 1);
        damage(lab, "orders-0", [0, 1]);
        lab.append(ORDERS, batch(0, 0, false));
        if !wrong {
            cut(lab, 1);
        }
        lab.append(ORDERS, batch(0, 1, false));
        lab.commit(ORDERS);
        Fetch::new(|asked, _| asked.fetch_offset = 1).play(lab);
    });
}

fn cut(lab: &mut Lab, to: i64) {
    let partition = partition(ORDERS);
    lab.event(Observation::Truncated { partition, from: Offset(9), to: Offset(to), leader_epoch: LeaderEpoch(1) });
}

/// The node's process is killed. The next one finds these files, of which the first `damaged` have a wrong byte at
/// `position`, and opens the log of a topic with this end.
fn start(lab: &mut Lab, files: &[(&str, Chunks)], damaged: usize, position: u64, (topic, end): (&str, i64)) {
    lab.event(Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() });
    let rot = |path: &str| Damage { path: path.to_owned(), from: position, to: position + 1, word: "bit_rot" };
    lab.dispatcher.model.before_start(&HostDisk {
        host: "b1".into(),
        node: NodeId(1),
        files: files.iter().map(|(path, content)| ((*path).to_owned(), content.clone())).collect(),
        damage: files[..damaged].iter().map(|(path, _)| rot(path)).collect(),
    });
    lab.event(Observation::ProcessStarted);
    let partition = partition(topic);
    let end = Offset(end);
    lab.event(Observation::LogOpened { partition, start: Offset::ZERO, end, clean: false, producers: Vec::new() });
}

/// The node starts with one damaged file in the log of a topic, and loses no batch.
pub fn reopen(lab: &mut Lab, topic: &str, file: &str) {
    let end = lab.log(topic).end.0;
    start(lab, &[(&format!("{topic}-0/{file}"), Chunks::new())], 1, 0, (topic, end));
}

const NO_BATCH: &str = "responses-match-state/empty-fetch";
const DAMAGED: &str = "corrupt-file-read";

fn fetch_nothing(lab: &mut Lab) {
    Fetch::new(|asked, _| asked.fetch_offset = 0).play(lab);
}

#[test]
fn damage_ends_with_its_bytes() {
    exempted(NO_BATCH, DAMAGED, |lab, wrong| {
        lab.orders(1);
        damage(lab, "orders-0", [0, 9]);
        cut(lab, pick(wrong, 0, 1));
        for epoch in 0..pick(wrong, 2, 1) {
            lab.append(ORDERS, batch(1 + epoch, 0, false));
        }
        lab.commit(ORDERS);
        fetch_nothing(lab);
    });
    // The disk has the file no more, or the start has cut it off at the damaged batch.
    let segment = || [("orders-0/0.log", records(&[0, 1, 2]).unwrap())];
    let size = batch(0, 0, false).bytes.len() as u64;
    for outside in [(0, size), (1, 2 * size)] {
        exempted(NO_BATCH, DAMAGED, |lab, wrong| {
            let (damaged, position) = pick(wrong, outside, (1, 2 * size - 1));
            lab.orders(2);
            damage(lab, "orders-0", [0, 9]);
            start(lab, &segment(), damaged, position, (ORDERS, 2));
            lab.lead(ORDERS, 2);
            fetch_nothing(lab);
        });
    }
}

#[test]
fn an_index_is_read_only_when_its_log_is_opened() {
    exempted(NO_BATCH, DAMAGED, |lab, wrong| {
        lab.orders(2);
        reopen(lab, ORDERS, pick(wrong, "0.snapshot", "0.index"));
        lab.lead(ORDERS, 2);
        lab.fact(Fact::FileDamaged { path: "orders-0/0.index".into(), next: None });
        fetch_nothing(lab);
    });
}

#[test]
fn the_commits_of_a_damaged_log_are_checked() {
    for file in ["0.log", "0.index", "leader-epoch-checkpoint"] {
        rule("committed-first/ack-before-commit", |lab, wrong| {
            lab.lead(ORDERS, 1);
            lab.append(ORDERS, batch(0, 0, false));
            reopen(lab, ORDERS, file);
            lab.lead(ORDERS, 2);
            if !wrong {
                lab.commit(ORDERS);
            }
            lab.call(produce(-1, 0, protocol::ErrorCode::None));
        });
    }
}

#[test]
fn only_a_file_of_epochs_that_was_read_leaves_their_ends_unchecked() {
    exempted("responses-match-state/divergence-missed", "state-from-corrupt-file", |lab, wrong| {
        lab.orders(2);
        reopen(lab, ORDERS, pick(wrong, "0.index", "leader-epoch-checkpoint"));
        lab.fact(Fact::FileDamaged { path: "orders-0/leader-epoch-checkpoint".into(), next: None });
        lab.lead(ORDERS, 3);
        Fetch::new(|asked, _| asked.last_fetched_epoch = 2).play(lab);
    });
}

#[test]
fn the_cleaner_gives_up_only_after_a_fault_of_the_disk() {
    let claim = "valid-accepted/cleaner-gave-up";
    let give_up = |lab: &mut Lab| {
        let after = Duration::from_millis(100);
        lab.fact(Fact::CleanerGaveUp { partition: partition(ORDERS), after, error: String::new() });
    };
    exempted(claim, DAMAGED, |lab, wrong| {
        lab.orders(2);
        damage(lab, pick(wrong, "audit-0", "orders-0"), [0, 2]);
        give_up(lab);
    });
    // The process has a copy of a damaged disk.
    exempted(claim, DAMAGED, |lab, wrong| {
        lab.orders(2);
        lab.event(Observation::DiskReplaced);
        reopen(lab, ORDERS, pick(wrong, "leader-epoch-checkpoint", "0.log"));
        give_up(lab);
    });
    exempted(claim, "disk-operation-failed", |lab, wrong| {
        lab.orders(2);
        lab.event(Observation::DiskFault { fault: String::new(), path: "orders-0/0.log".into(), error: true });
        lab.wait(pick(wrong, 1_101, 1_099));
        give_up(lab);
    });
}

const UNREACHED: &str = "committed-first/replica-high-watermark";

/// The node follows with this high watermark.
fn adopt(lab: &mut Lab, high_watermark: i64) {
    lab.event(Observation::ReplicaRole {
        partition: partition(ORDERS),
        role: ReplicaRole::Follower,
        leader_epoch: LeaderEpoch(2),
        log_end_offset: Offset(4),
        high_watermark: Offset(high_watermark),
        epoch_start: Offset::ZERO,
    });
}

/// The node starts with a checkpoint that has one offset.
fn start_with(lab: &mut Lab, file: &str, offset: i64, is_damaged: bool) {
    let content = Bytes::from(format!("0\n1\norders 0 {offset}\n")).into();
    start(lab, &[(file, content)], is_damaged.into(), 0, (ORDERS, 4));
}

#[test]
fn a_damaged_checkpoint_exempts_the_offset_that_the_process_read_in_it() {
    const FILE: &str = "replication-offset-checkpoint";
    const OTHER: &str = "recovery-point-offset-checkpoint";
    for outside in [(FILE, 2, true), (FILE, 3, false), (OTHER, 3, true)] {
        exempted(UNREACHED, DAMAGED, |lab, wrong| {
            let (file, offset, is_damaged) = pick(wrong, outside, (FILE, 3, true));
            lab.orders(2);
            lab.event(Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() });
            lab.fact(Fact::FileDamaged { path: FILE.into(), next: None });
            start_with(lab, file, offset, is_damaged);
            adopt(lab, 3);
        });
    }
    // The first process has copied the entry to a sound file, or has replaced it.
    exempted("committed-first/checkpoint", DAMAGED, |lab, wrong| {
        lab.orders(2);
        start_with(lab, OTHER, 7, true);
        start_with(lab, OTHER, pick(wrong, 4, 7), false);
        adopt(lab, 2);
        lab.fact(Fact::CheckpointWritten { file: OTHER, offsets: [(partition(ORDERS), Offset(7))].into() });
    });
}

#[test]
fn a_replaced_leader_commits_only_what_it_is_seen_to() {
    rule(UNREACHED, |lab, wrong| {
        lab.orders(2);
        let what = Observation::HighWatermark {
            partition: partition(ORDERS),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(1),
            from: Offset(2),
            to: Offset(3),
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: 1,
        };
        let host = Arc::from("b1-twin");
        lab.dispatcher.model.observe_superseded(&Stamped { id: 1, at_ns: 0, host, node: NodeId::NONE, cause: 0, what });
        adopt(lab, pick(wrong, 4, 3));
    });
}
