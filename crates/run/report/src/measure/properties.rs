//! Tests that synthetic runs with steady, sparse and bursty loads have the metrics that they were built to have.

use std::ops::Range;

use history::{PartitionRead, ReadBack, SendOutcome, Value};
use proptest::prelude::*;
use protocol::Offset;
use scenario::Statistic;

use crate::measure::synthetic::{
    ACK, END, FAULT, MS, READ, S, SyntheticRun, TIMED_OUT, after, arrivals, offset_of, recovery_ns, steady,
};
use crate::measure::{BIN_NS, Logs, RampRow, Totals, gaps};

/// A run without an outage whose group `billing` reads nothing during `stall`.
fn run_with_group(arrivals: &[u64], stall: Range<u64>) -> SyntheticRun {
    let mut run = SyntheticRun::new(arrivals, 0..0);
    run.group("billing", "orders", stall);
    run
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn an_outage_counts_in_full_and_recovery_comes_only_after_it(
        arrivals in arrivals(),
        delay_ms in 0..5_000u64,
        length_ms in 1_000..30_000u64,
        has_second_fault: bool,
    ) {
        let from = FAULT + delay_ms * MS;
        let to = from + length_ms * MS;
        let mut run = SyntheticRun::new(&arrivals, from..to);
        let own = || arrivals.iter().step_by(3);
        let Some(first) = own().find(|at| (from..to - S / 2).contains(*at)) else { return Ok(()) };
        let began = own().rfind(|at| **at < from).map_or(0, |last| last + ACK).max(*first);
        if has_second_fault {
            run.add_fault("second", began + 501 * MS);
        }
        let row = run.measure().measured.faults.remove(0);
        prop_assert_eq!(row.unavailable_ns, to + ACK - began);
        let over = to + ACK - FAULT;
        prop_assert!((over..=over + 50 * MS).contains(&recovery_ns(&row)), "{row:?}");
        let enough = |from: u64, to: u64| arrivals.iter().filter(|at| (from..to).contains(*at)).count() >= 20;
        let is_measurable = !has_second_fault && enough(0, FAULT - ACK) && enough(to + ACK + 50 * MS, END);
        prop_assert_eq!(row.recover_ns.is_some(), is_measurable, "{:?}", row);
    }

    #[test]
    fn a_fault_without_an_effect_causes_no_dip_delay_or_error(arrivals in arrivals()) {
        let row = run_with_group(&arrivals, 0..0).measure().measured.faults.remove(0);
        prop_assert_eq!((recovery_ns(&row), row.dip_bp, row.delayed, row.errors), (0, 0, 0, 0));
        prop_assert!(row.unavailable_ns <= ACK);
    }

    #[test]
    fn the_lag_is_that_of_the_slowest_group_and_excludes_expired_records(
        arrivals in arrivals(),
        length_ms in 1_000..50_000u64,
        deletion in proptest::option::of(FAULT..END),
    ) {
        let stall = FAULT..FAULT + length_ms * MS;
        let mut run = SyntheticRun { deletion, ..SyntheticRun::new(&arrivals, 0..0) };
        run.group("quick", "orders", 0..0);
        let reads = run.group("slow", "orders", stall.clone());
        let metrics = run.measure();

        let acks = || arrivals.iter().map(|at| at + ACK).filter(|at| *at < END);
        let expiry = |acked: u64| deletion.filter(|at| (acked + 1..after(&stall, acked + READ)).contains(at));
        let leaves = |acked: u64| expiry(acked).unwrap_or(after(&stall, acked + READ));
        let lag_at = |at: u64| acks().filter(|acked| *acked < at && leaves(*acked) >= at).count() as u64;
        let lag: Vec<(u64, u64)> = (0..END).step_by(BIN_NS as usize).map(|at| (at, lag_at(at + BIN_NS))).collect();
        prop_assert_eq!(&metrics.measured.groups[1].lag, &lag);
        let most = lag.iter().filter(|(at, _)| *at >= FAULT).map(|(_, lag)| *lag).max();
        prop_assert_eq!(metrics.measured.phases.last().map(|row| row.lag_max), most);

        let row = &metrics.delivery.readers[1];
        let expired = acks().filter_map(expiry).count() as u64;
        prop_assert_eq!((row.read, row.expired, row.lag), (reads.len() as u64, expired, lag_at(END)));
        prop_assert_eq!(metrics.measured.phases.iter().map(|row| row.delivery.expired).sum::<u64>(), expired);
    }

    #[test]
    fn recovery_lasts_until_a_stalled_consumer_has_caught_up(arrivals in arrivals(), length_ms in 1_000..30_000u64) {
        let stall = FAULT..FAULT + length_ms * MS;
        let mut acks = arrivals.iter().map(|at| at + ACK);
        let Some(first) = acks.find(|at| (FAULT - READ..stall.end - S / 2).contains(at)) else { return Ok(()) };
        let metrics = run_with_group(&arrivals, stall.clone()).measure();
        prop_assert_eq!(metrics.measured.faults[0].delivery.no_progress_ns, Some(stall.end - first.max(FAULT)));
        // A record that is acknowledged in the last instant of the stall is read just after it.
        let last_ack = arrivals.iter().map(|at| at + ACK).rfind(|at| *at < stall.end).unwrap_or(first);
        prop_assert_eq!(recovery_ns(&metrics.measured.faults[0]), stall.end.max(last_ack + READ) - FAULT);
    }

    #[test]
    fn latency_through_two_pipelines_counts_from_the_first_send(arrivals in arrivals(), length_ms in 1_000..30_000u64) {
        let stall = FAULT..FAULT + length_ms * MS;
        let mut run = SyntheticRun::new(&arrivals, 0..0);
        run.pipeline("scorer", "orders", "scores", stall.clone());
        run.pipeline("alarm", "scores", "alerts", 0..0);
        run.group("pager", "alerts", 0..0);
        let phases = run.measure().measured.phases;
        let totals = Totals::of(phases.iter().filter(|row| row.topic == "alerts"));
        let slowest = arrivals.iter().map(|at| after(&stall, at + ACK + READ) + ACK + READ + ACK - at).max().unwrap();
        prop_assert_eq!(totals.latency.max_us, slowest.div_ceil(1_000));
        prop_assert_eq!(totals.e2e.max_us, (slowest + READ).div_ceil(1_000));
    }
}

#[test]
fn the_latency_of_a_stopped_pipeline_is_the_age_of_its_oldest_unprocessed_input() {
    let mut run = SyntheticRun::new(&steady(), 0..0);
    run.pipeline("scorer", "orders", "scores", FAULT..END);
    let measured = run.measure().measured;
    let row = measured.phases.last().unwrap();
    assert_eq!((row.offered, row.errors(), row.latency.censored, row.latency.max_us), (450, 0, 450, 45_000_000));
    assert_eq!((measured.faults[0].unavailable_ns, measured.faults[0].recover_ns), (45 * S, None));
    run.pipeline("alarm", "scores", "alerts", 0..0);
    let behind = run.measure().measured.phases.pop().unwrap();
    assert_eq!((&*behind.load, behind.latency.censored, behind.latency.max_us), ("alarm", 450, 45_000_000));
}

#[test]
fn a_consumer_that_the_scenario_pauses_delays_no_recovery() {
    let run = run_with_group(&steady(), FAULT..END);
    let metrics = run.measure_with(&run.logs(), &|load, phase| (load, phase) == ("billing", "hurt"));
    assert_eq!(
        (metrics.measured.faults[0].recover_ns, metrics.measured.faults[0].delivery.no_progress_ns),
        (Some(0), Some(0))
    );
    assert_eq!(run.measure().measured.faults[0].recover_after_ns, Some(45 * S));
}

#[test]
fn lag_in_a_bin_that_spans_two_phases_counts_only_for_the_later_phase() {
    let mut run = run_with_group(&steady(), FAULT + 50 * MS..FAULT + 300 * MS);
    run.windows[0].end_ns = FAULT + 50 * MS;
    run.windows[1].start_ns = FAULT + 50 * MS;
    let phases = run.measure().measured.phases;
    assert_eq!((phases[0].lag_max, phases[2].lag_max), (0, 2));
}

#[test]
fn long_waits_that_were_common_before_the_fault_do_not_delay_recovery() {
    // From `lingers_from` on, each record is acknowledged only at the next full second.
    let recovery_ns = |lingers_from: u64| {
        let mut run = SyntheticRun::new(&steady(), 0..0);
        run.history.sends.change_all(|send| {
            if send.intended_ns >= lingers_from {
                send.done_ns = (send.intended_ns / S + 1) * S;
            }
        });
        run.measure().measured.faults[0].recover_ns
    };
    assert_eq!((recovery_ns(0), recovery_ns(FAULT - 2 * S)), (Some(0), None));
}

#[test]
fn the_idle_time_after_a_failed_send_is_not_part_of_the_outage() {
    let mut run = SyntheticRun::new(&[S, S, S, 30 * S], 0..0);
    run.history.sends.change(0, |send| send.outcome = TIMED_OUT);
    run.history.sends.change(0, |send| send.done_ns = 3 * S);
    let longest = gaps(&run.history, END).values().flatten().map(|gap| gap.length_ns()).max();
    assert_eq!(longest, Some(2 * S));
}

#[test]
fn a_record_that_a_reader_passed_unread_gets_a_reason_only_if_the_log_shows_one() {
    let mut run = run_with_group(&steady(), 0..0);
    // The group never reads send 30, which has offset 10 in partition 0.
    run.history.reads.edit(|reads| reads.retain(|read| read.value != Value::Of(30)));
    // Returns the unread records as [expired, deleted, compacted, lost, skipped, reset, archived].
    let unread = |is_kept: bool, change: fn(&mut Logs)| {
        let sends = run.history.sends.iter().step_by(3).filter(|send| is_kept || send.id != 30);
        let records = sends.map(|send| (offset_of(send), Value::Of(send.id))).collect();
        let read = PartitionRead { records, ..PartitionRead::new(Offset(0), Offset(200)) };
        let back = ReadBack { partitions: [(run.history.partitions[0].clone(), read)].into(), ..ReadBack::default() };
        let mut logs = Logs::of(&run.history, &back);
        change(&mut logs);
        run.measure_with(&logs, &|_, _| false).delivery.readers[0].unread().map(|(records, _)| records)
    };
    assert_eq!(unread(true, |_| {}), [0; 7]);
    assert_eq!(unread(true, |logs| logs.removed[0].start.raise(3 * S + ACK, Offset(11))), [1, 0, 0, 0, 0, 0, 0]);
    assert_eq!(unread(true, |logs| logs.removed[0].start.raise(4 * S, Offset(11))), [0; 7], "after it was passed");
    assert_eq!(unread(true, |logs| logs.removed[0].deleted_ns = Some(3 * S + ACK)), [0, 1, 0, 0, 0, 0, 0]);
    assert_eq!(unread(true, |logs| logs.removed[0].compacted.raise(3 * S + ACK, Offset(11))), [0, 0, 1, 0, 0, 0, 0]);
    assert_eq!(unread(true, |logs| logs.removed[0].compacted.raise(3 * S + ACK, Offset(10))), [0; 7]);
    assert_eq!(unread(false, |_| {}), [0, 0, 0, 1, 0, 0, 0]);
    assert_eq!(unread(true, |logs| logs.removed[0].truncated.push(Offset(10)..Offset(11))), [0, 0, 0, 0, 1, 0, 0]);
    assert_eq!(unread(true, |logs| logs.removed[0].truncated.push(Offset(11)..Offset(12))), [0; 7]);
}

#[test]
fn an_unread_record_leaves_the_lag_only_if_its_own_batch_was_lost() {
    let run = run_with_group(&[S], 0..END);
    // Returns (lost, lag) if an election loses a batch with this offset and time of acknowledgement.
    let unread = |acked_ns: u64, offset: Offset| {
        let mut logs = run.logs();
        logs.removed[0].lost.add(acked_ns, offset, offset, 2 * S);
        let row = run.measure_with(&logs, &|_, _| false).delivery.readers.remove(0);
        (row.lost, row.lag)
    };
    assert_eq!(unread(S + MS, Offset(0)), (1, 0));
    assert_eq!(unread(S + MS, Offset(1)), (0, 1));
    assert_eq!(unread(S - MS, Offset(0)), (0, 1), "an earlier record had the offset");
}

#[test]
fn records_with_acks_0_are_lag_until_their_topic_is_deleted() {
    let mut run = run_with_group(&[S; 9], 0..END);
    run.history.sends.change_all(|send| {
        send.acks = 0;
        send.outcome = SendOutcome::Ok(Offset::NONE);
    });
    let mut logs = run.logs();
    // Each partition was sent three records, and appended two.
    for log in &mut logs.removed {
        log.high_watermark = 2;
        log.deleted_ns = Some(FAULT);
    }
    let metrics = run.measure_with(&logs, &|_, _| false);
    let row = &metrics.delivery.readers[0];
    assert_eq!((row.deleted, row.lost, row.lag, metrics.measured.groups[0].lag_max()), (6, 3, 0, 6));
}

#[test]
fn a_step_is_saturated_below_97_percent_if_more_than_ten_records_are_missing() {
    let saturated = |due: usize, missing: usize| {
        let mut run = SyntheticRun::new(&vec![0; due], 0..0);
        for index in 0..missing {
            run.history.sends.change(index, |send| send.outcome = SendOutcome::Unresolved);
        }
        let mut ramp = RampRow::default();
        ramp.add(0..S, due as f64, run.history.sends.iter());
        ramp.steps[0].saturated.is_some()
    };
    assert_eq!(
        [saturated(1_000, 30), saturated(1_000, 31), saturated(100, 10), saturated(100, 11)],
        [false, true, false, true]
    );
}

#[test]
fn a_percentile_is_a_lower_bound_if_an_unfinished_record_is_younger_than_it() {
    // The records of the last 9 s are never read: 45 of the 225 of a load. The others take 3 ms, or wait in a stall.
    let unfinished = |stall: Range<u64>| {
        let mut run = run_with_group(&steady(), stall);
        run.history.reads.edit(|reads| reads.retain(|read| read.offset < Offset(170)));
        run.measure().measured.phases[2].unfinished(true, Statistic::Quantile(500))
    };
    assert_eq!(unfinished(0..0), None);
    assert_eq!(unfinished(FAULT..55 * S), Some(45));
}
