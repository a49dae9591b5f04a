//! Numbers of runs that are made by hand.

use history::{History, LoadInfo, Send, Value};
use protocol::{Offset, Timestamp, TopicPartition};

use super::*;
use crate::measure::rows::FaultSpan;

const MS: u64 = 1_000_000;

const S: u64 = 1_000_000_000;

/// One load with 1,000 sends per second for 20 s to 2 partitions. Each send is acknowledged after 2 ms. Sends to
/// partition 0 that were intended in `outage` are acknowledged at its end.
pub fn history(outage: std::ops::Range<u64>) -> History {
    let partitions = vec![TopicPartition::new("orders", 0), TopicPartition::new("orders", 1)];
    let loads = vec![
        LoadInfo {
            name: "writers".into(),
            topic: "orders".into(),
            produces: true,
            idempotent: false,
            in_flight: 1,
            group: None,
        },
        LoadInfo {
            name: "readers".into(),
            topic: "orders".into(),
            produces: false,
            idempotent: false,
            in_flight: 0,
            group: None,
        },
    ];
    let mut history = History { loads, partitions, ..History::default() };
    for id in 0..20_000u64 {
        let intended = id * MS;
        let partition = usize::try_from(id % 2).unwrap();
        let stuck = partition == 0 && outage.contains(&intended);
        let done = if stuck { outage.end + 2 * MS } else { intended + 2 * MS };
        history.sends.push(Send {
            id,
            load: 0,
            client: 0,
            partition: history.partitions[partition].clone(),
            key: None,
            is_tombstone: false,
            intended_ns: intended,
            sent_ns: intended,
            done_ns: done,
            acks: -1,
            connection: None,
            size: 1024,
            timestamp: Timestamp::NONE,
            outcome: SendOutcome::Ok(Offset(i64::try_from(id / 2).unwrap())),
        });
        history.reads.push(history::Read {
            load: 1,
            client: 0,
            partition: u32::try_from(partition).unwrap(),
            offset: Offset(i64::try_from(id / 2).unwrap()),
            value: Value::Of(id),
            at_ns: done + MS,
        });
    }
    history
}

fn windows() -> Vec<Window> {
    vec![
        Window { name: "steady".into(), start_ns: 0, end_ns: 10 * S, measured: true },
        Window { name: "failover".into(), start_ns: 10 * S, end_ns: 20 * S, measured: true },
    ]
}

fn fault() -> FaultSpan {
    FaultSpan {
        hits: 1,
        label: "kill-leader".into(),
        kind: "kill".into(),
        what: "kill b2".into(),
        start_ns: 10 * S,
        end_ns: 18 * S,
        hosts: vec!["b2".into()],
        partitions: 1,
    }
}

#[test]
fn an_outage_counts_as_unavailable_until_its_end() {
    let history = history(10 * S..12 * S);
    let windows = windows();
    let faults = [fault()];
    let gaps = gaps(&history, 20 * S);
    let input =
        Input { history: &history, gaps: &gaps, windows: &windows, faults: &faults, gauges: &[], end_ns: 20 * S };
    let measured = measure(&input);
    let row = &measured.faults[0];
    assert_eq!(row.unavailable_ns, 2 * S + 2 * MS);
    assert_eq!(row.partitions_affected, 1);
    assert_eq!(row.delayed, 1_000);
    assert_eq!(row.errors, 0);
    assert!((-5_100..=-4_900).contains(&row.dip_bp), "half of the partitions were unavailable: {}", row.dip_bp);
    let recovered = row.recover_ns.expect("it recovered");
    assert!((2 * S..2 * S + 100 * MS).contains(&recovered), "{recovered}");

    let [steady, failover] = measured.phases.as_slice() else { panic!("two phases, one producing load") };
    assert_eq!((steady.offered, steady.acked, steady.latency.p99_us), (10_000, 10_000, 2_000));
    assert_eq!(steady.e2e.max_us, 3_000);
    assert!(failover.latency.max_us >= 2_000_000 && failover.latency.p50_us == 2_000, "{:?}", failover.latency);
    assert_eq!(failover.throughput().round() as u64, 1_000);
    assert_eq!(measured.bins.len(), 80);
    assert_eq!(measured.bins.iter().map(|bin| bin.acked).sum::<u64>(), 19_998, "the last 2 ms end after the run");
}

#[test]
fn unfinished_operations_count_with_their_age() {
    let mut history = history(0..0);
    for index in 19_000..history.sends.len() {
        history.sends.change(index, |send| {
            send.outcome = SendOutcome::Unresolved;
            send.done_ns = u64::MAX;
        });
    }
    history.reads.edit(|reads| reads.truncate(19_000));
    let windows = windows();
    let gaps = gaps(&history, 20 * S);
    let input = Input { history: &history, gaps: &gaps, windows: &windows, faults: &[], gauges: &[], end_ns: 20 * S };
    let measured = measure(&input);
    let row = &measured.phases[1];
    assert_eq!((row.unresolved, row.latency.censored), (1_000, 1_000));
    assert!(
        (999_000..=1_001_000).contains(&row.latency.max_us),
        "the oldest waits for a second: {}",
        row.latency.max_us
    );
    let longest = gaps.values().flatten().map(|gap| gap.within(0, u64::MAX)).max();
    assert_eq!(longest, Some(S), "from the last acknowledgement to the end, while a client waits");
}

#[test]
fn a_partition_without_requests_is_not_unavailable() {
    let mut history = history(0..0);
    // Nothing is intended between 5 s and 15 s.
    history.sends.edit(|sends| sends.retain(|send| !(5 * S..15 * S).contains(&send.intended_ns)));
    let gaps = gaps(&history, 20 * S);
    let longest = gaps.values().flatten().map(|gap| gap.within(0, u64::MAX)).max();
    assert_eq!(longest, Some(2 * MS));
}

#[test]
fn quick_refusals_are_one_long_outage() {
    let mut history = history(0..0);
    history.sends.change_all(|send| {
        if (5 * S..8 * S).contains(&send.intended_ns) {
            send.done_ns = send.intended_ns + MS / 2;
            send.outcome = SendOutcome::Unknown(-1);
        }
    });
    let gaps = gaps(&history, 20 * S);
    let longest = gaps.values().flatten().map(|gap| gap.within(0, u64::MAX)).max();
    // From the last acknowledgement before to the first after, of the partition that is asked every 2 ms.
    assert!(longest.is_some_and(|gap| (3 * S - 2 * MS..=3 * S + 4 * MS).contains(&gap)), "{longest:?}");
}

/// One load with a record every 100 ms. Each record is acknowledged after 2 ms plus `late`, and those from `outage`
/// not before its end.
fn slow_history(every: u64, outage: std::ops::Range<u64>, late: u64) -> History {
    let mut history = history(0..0);
    history.sends.edit(|sends| sends.retain(|send| (send.intended_ns / MS).is_multiple_of(every)));
    history.sends.rename(|partition| *partition = history.partitions[0].clone());
    history.sends.change_all(|send| {
        let stuck = outage.contains(&send.intended_ns);
        send.done_ns = if stuck { outage.end + 2 * MS } else { send.intended_ns + 2 * MS };
        send.done_ns += if send.intended_ns >= outage.end { late } else { 0 };
    });
    history
}

fn felt(history: &History) -> FaultRow {
    let windows = windows();
    let faults = [fault()];
    let gaps = gaps(history, 20 * S);
    let input = Input { history, gaps: &gaps, windows: &windows, faults: &faults, gauges: &[], end_ns: 20 * S };
    measure(&input).faults.remove(0)
}

#[test]
fn a_recovery_needs_enough_records() {
    let recovered = felt(&slow_history(100, 10 * S..12 * S, 0)).recover_ns.expect("it recovered");
    assert!((2 * S..2 * S + 150 * MS).contains(&recovered), "{recovered}");
    let row = felt(&slow_history(1_000, 10 * S..12 * S, 0));
    assert_eq!((row.recover_ns, row.recover_after_ns), (None, Some(2 * S + 2 * MS)), "the outage is certain");
    assert_eq!(row.recover_why_not.as_deref(), Some("only 10 records before the fault; measuring recovery needs 20"));
}

#[test]
fn a_missing_recovery_has_a_lower_bound() {
    let row = felt(&slow_history(10, 10 * S..20 * S, 0));
    assert_eq!(row.recover_ns, None);
    assert!(row.recover_after_ns.is_some_and(|after| after >= 7 * S), "{row:?}");
}

#[test]
fn a_microsecond_does_not_make_a_record_late() {
    assert_eq!(felt(&slow_history(10, 10 * S..10 * S, 1_000)).delayed, 0);
    assert_eq!(felt(&slow_history(10, 10 * S..10 * S, 2 * MS)).delayed, 1_000);
}

#[test]
fn a_partition_is_hot_if_chance_does_not_explain_its_share() {
    // One record in `every` stays in the second partition, and the others go to the first.
    let busiest = |records: usize, every: u64| {
        let mut history = history(0..0);
        history.sends.edit(|sends| sends.truncate(records));
        history.reads.edit(Vec::clear);
        for index in 0..history.sends.len() {
            let partition = if (index as u64).is_multiple_of(every) { 1 } else { 0 };
            history.sends.set_partition(index, &history.partitions[partition]);
        }
        let windows = [Window { name: "all".into(), start_ns: 0, end_ns: 20 * S, measured: true }];
        let gaps = &gaps(&history, 20 * S);
        let input = Input { history: &history, gaps, windows: &windows, faults: &[], gauges: &[], end_ns: 20 * S };
        let rows = partitions::busiest(&input, &vec![u64::MAX; history.sends.len()]);
        rows.into_iter().map(|row| (row.records, row.is_hot)).collect::<Vec<_>>()
    };
    assert_eq!(busiest(1_000, 10), [(900, true), (100, false)]);
    assert_eq!(busiest(1_000, 2), [(500, false), (500, false)]);
    assert_eq!(busiest(10, 10), [(9, false), (1, false)]);
}
