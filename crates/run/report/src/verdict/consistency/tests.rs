//! The consistency checks pass for synthetic runs, and each check fails if one metric is falsified.

use history::counts::Counts;
use proptest::prelude::*;
use scenario::slo;

use super::{ConsistencyInput, find_inconsistencies};
use crate::measure::folded::counts_of;
use crate::measure::synthetic::{END, FAULT, MS, Metrics, S, SyntheticRun, arrivals, steady};
use crate::measure::{AbortedSends, Delivery, Measured, RecordOutcome, counts};
use crate::verdict::record_source::{DrainedPhase, RecordSource, SingleRecords};

const NO_FAILURES: Vec<String> = Vec::new();

/// Measures a run, falsifies its metrics with `change` and its raw data with `amend`, and returns the failures.
fn check_records(
    run: &SyntheticRun,
    change: impl FnOnce(&mut Metrics),
    amend: impl FnOnce(&mut SingleRecords<'_>),
) -> Vec<String> {
    let mut metrics = run.measure();
    change(&mut metrics);
    let mut records = SingleRecords {
        consumption: &metrics.consumption,
        history: &metrics.history,
        responses: &metrics.history,
        aborted: &AbortedSends::default(),
        drained: &[],
        pending: 0,
        is_sound: true,
        checked_responses: &[],
    };
    amend(&mut records);
    run_checks(run, &metrics.measured, &metrics.delivery, RecordSource::Records(records))
}

fn run_checks(run: &SyntheticRun, measured: &Measured, delivery: &Delivery, source: RecordSource<'_>) -> Vec<String> {
    find_inconsistencies(&ConsistencyInput {
        measured,
        delivery,
        windows: &run.windows,
        slos: &[slo::read("errors in hurt == 0").unwrap()],
        slo_values: &[Some(0.0)],
        end_ns: END,
        source,
    })
}

/// Like [`check_records`], for the counts of the load generator.
fn check_counts(run: &SyntheticRun, counts: &Counts, change: fn(&mut Measured)) -> Vec<String> {
    let mut counted = counts::measure(counts, &run.windows, &run.faults, &[]);
    change(&mut counted.measured);
    run_checks(run, &counted.measured, &counted.delivery, RecordSource::Counts(counts))
}

/// Turns one acknowledged record of the phase `hurt` into a failed record, in the phase table only.
fn fail_one_record(measured: &mut Measured) {
    measured.phases[2].acked -= 1;
    measured.phases[2].failed += 1;
}

/// A run in which a partition is unavailable for 5 s and a group stalls for 10 s, so that unread records expire.
fn outage_run() -> SyntheticRun {
    let mut run = SyntheticRun { deletion: Some(FAULT + 8 * S), ..SyntheticRun::new(&steady(), FAULT..FAULT + 5 * S) };
    run.group("billing", "orders", FAULT..FAULT + 10 * S);
    run
}

#[track_caller]
fn assert_fails(check: &str, metrics: &str, failures: &[String]) {
    assert!(matches!(failures, [one] if one.contains(check) && one.contains(metrics)), "{failures:#?}");
}

/// The failures of the run with an outage, after `change` has falsified its metrics.
fn changed(change: impl FnOnce(&mut Metrics)) -> Vec<String> {
    check_records(&outage_run(), change, |_| {})
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn the_consistency_checks_hold_for_synthetic_runs(
        arrivals in arrivals(),
        [outage, stall, second] in [0..50_000u64, 0..50_000u64, 0..40_000u64],
        deletion in proptest::option::of(FAULT..END),
    ) {
        let mut run = SyntheticRun { deletion, ..SyntheticRun::new(&arrivals, FAULT..FAULT + outage * MS) };
        run.add_fault("second", FAULT + second * MS);
        run.group("billing", "orders", FAULT..FAULT + stall * MS);
        run.pipeline("scorer", "orders", "scores", FAULT + second * MS..FAULT + (second + stall) * MS);
        prop_assert_eq!(check_records(&run, |_| {}, |_| {}), NO_FAILURES);
    }
}

#[test]
fn a_send_without_its_outcome_fails_a_consistency_check() {
    let check = "sent = acknowledged + failed + open";
    assert_fails(check, "even: 300 sent, 299 outcomes", &changed(|it| it.measured.phases[0].acked -= 1));
    assert_fails(check, "301 = 300 + 1 + 0", &changed(|it| it.measured.bins[3].errors += 1));
    let failures = check_records(&outage_run(), |_| {}, |records| records.pending = 1);
    assert_fails(check, "0 in the history, 1 counted", &failures);
}

#[test]
fn a_record_in_the_wrong_phase_fails_a_consistency_check() {
    let failures = changed(|it| {
        it.measured.bins[0].offered -= 1;
        it.measured.bins[100].offered += 1;
    });
    assert_fails("series add up", "offered of even in calm: 75 in the phases, 74 in the series", &failures);
}

#[test]
fn a_median_above_p90_fails_a_consistency_check() {
    assert_fails("percentiles are ordered", "in calm", &changed(|it| it.measured.phases[0].e2e.p50_us += 1));
}

#[test]
fn an_slo_that_differs_from_its_table_fails_a_consistency_check() {
    let failures = changed(|it| fail_one_record(&mut it.measured));
    assert_fails("SLO values", "`errors in hurt == 0` has 0, the tables have 1", &failures);
}

#[test]
fn a_record_that_is_not_accounted_for_fails_a_consistency_check() {
    let check = "acknowledged = read + expired + lag";
    let failures = changed(|it| it.delivery.readers[0].expired = 0);
    assert_fails(check, "billing of orders: 600 acknowledged, but 520 read + 0 lag + 0 expired unread", &failures);
    assert_fails(check, "and 7 in lag.csv", &changed(|it| it.measured.groups[0].lag[239].1 = 7));

    // Only a violated guarantee lets a reader miss a record without a reason.
    let unexplained = |it: &mut Metrics| {
        it.delivery.readers[0].expired -= 1;
        let mut waits = it.consumption.readers[0].waits.values_mut().flatten();
        waits.find(|wait| wait.outcome == RecordOutcome::Expired).unwrap().outcome = RecordOutcome::Unexplained;
        it.measured.faults[0].recover_ns = None;
    };
    assert_fails(check, "79 expired unread", &changed(unexplained));
    assert!(check_records(&outage_run(), unexplained, |records| records.is_sound = false).is_empty());
}

#[test]
fn a_phase_that_ends_before_its_lag_is_gone_fails_a_consistency_check() {
    const fn drained(allowed_lag: u64) -> DrainedPhase<'static> {
        DrainedPhase { name: "hurt", seen_ns: FAULT + 9 * S, end_ns: FAULT + 9 * S, allowed_lag }
    }
    let show_in_offsets = |it: &mut Metrics| {
        for wait in it.consumption.readers[0].waits.values_mut().flatten() {
            wait.shows_in_offsets = true;
        }
    };
    let check = |phase| {
        let phases: &'static [_] = vec![phase].leak();
        check_records(&outage_run(), show_in_offsets, |records| records.drained = phases)
    };
    assert_fails("`until`", "hurt ended at a lag of 10, but its target is 9", &check(drained(9)));
    assert_eq!(check(drained(10)), NO_FAILURES);

    // Only the records that were acknowledged before the lag was read (`seen_ns`) count.
    let metrics = outage_run().measure();
    let waits = metrics.consumption.readers[0].waits.values().flatten();
    let open = waits.filter(|wait| wait.acked_ns < FAULT + 9 * S && wait.until_ns > FAULT + 9 * S);
    let last_acked_ns = open.map(|wait| wait.acked_ns).max().unwrap();
    assert_eq!(check(DrainedPhase { seen_ns: last_acked_ns, ..drained(9) }), NO_FAILURES);
    assert_eq!(check(DrainedPhase { seen_ns: last_acked_ns + 1, ..drained(9) }).len(), 1);
}

#[test]
fn a_recovery_during_a_stall_fails_a_consistency_check() {
    let check = "no recovery is reported";
    let failures = changed(|it| it.measured.faults[0].recover_ns = Some(0));
    assert_fails(check, "after 0, but a stall lasted 9.90s", &failures);
    // The records reveal the stall even if the other metrics of the fault agree with the false recovery time.
    let with_recovery_time = |recovered: u64| {
        changed(|it| {
            it.measured.faults[0].recover_ns = Some(recovered);
            it.measured.faults[0].unavailable_ns = 0;
            it.measured.faults[0].delivery.no_progress_ns = Some(0);
        })
    };
    assert_fails(check, "but orders/0 stalled from 15.0s to 20.0s", &with_recovery_time(S));
    assert_fails(check, "but billing in orders/0 stalled from", &with_recovery_time(9 * S));
}

#[test]
fn each_consistency_check_of_counts_fails_if_one_metric_is_changed() {
    let run = outage_run();
    let counts = counts_of(&run, 0);
    let changed = |change| check_counts(&run, &counts, change);
    assert_eq!(changed(|_| {}), NO_FAILURES);
    assert_fails("sent =", "even: 300 sent, 299 outcomes", &changed(|it| it.phases[0].acked -= 1));
    assert_fails("sent =", "301 = 300 + 1 + 0", &changed(|it| it.bins[3].errors += 1));
    assert_fails("series add up", "300 in the phases, 301 in the series", &changed(|it| it.bins[3].offered += 1));
    assert_fails("percentiles are ordered", "in calm", &changed(|it| it.phases[0].e2e.p50_us += 1));
    assert_fails("SLO values", "has 0, the tables have 1", &changed(fail_one_record));
    assert_fails("no recovery is reported", "a stall lasted 9.90s", &changed(|it| it.faults[0].recover_ns = Some(0)));
}

#[test]
fn shards_that_ended_at_different_times_fail_no_consistency_check() {
    let mut run = outage_run();
    let mut counts = counts_of(&run, 0);
    // The producers of this shard were stopped a second after its end.
    counts.end_ns = END - S;
    assert_eq!(check_counts(&run, &counts, |_| {}), NO_FAILURES);

    let mut merged = counts.clone();
    merged.add(&counts_of(&run, 0));
    assert_eq!(check_counts(&run, &merged, |_| {}), NO_FAILURES);
    run.windows.pop();
    assert_eq!(check_counts(&run, &merged, |_| {}), NO_FAILURES, "the first shard has stopped in its first phase");
}
