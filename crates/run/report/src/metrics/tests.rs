//! Computes the metrics of a hand-built stored result, of which each test changes one part.

use protocol::run_time::SECOND;

use crate::measure::{FaultDelivery, FaultRow, GroupRow, Latency, PhaseRow, ReaderRow};
use crate::tests::{fault_span, slo_row};
use crate::{OutageRow, RealTarget, StoredResult};

use super::*;

/// A run of 30 s in which the loads `a` and `b` each produce to a topic of the same name. The group `g` consumes `a`.
fn result() -> StoredResult {
    let sample = include_str!("../stored/samples/b572886.json");
    let mut result: StoredResult = serde_json::from_str(sample).unwrap();
    result.slo.clear();
    result.outages = None;
    result.measured.faults.clear();
    result.measured.unserved = None;
    let row = |load: &str, p99_us| PhaseRow {
        phase: "main".to_owned(),
        load: load.to_owned(),
        topic: load.to_owned(),
        measured: true,
        end_ns: 30 * SECOND,
        offered: 300,
        acked_within: 300,
        latency: Latency { samples: 300, p50_us: 1_000, p99_us, max_us: p99_us, ..Latency::default() },
        lag_max: 7,
        ..PhaseRow::default()
    };
    result.measured.phases = vec![row("a", 2_000), row("b", 4_000_000)];
    result.measured.groups = Some(vec![GroupRow { group: "g".to_owned(), lag: vec![(0, 7)], ..GroupRow::default() }]);
    let reader =
        ReaderRow { reader: "g".into(), topic: "a".into(), repeated: 12, evictions: 2, ..ReaderRow::default() };
    result.usage.as_mut().unwrap().delivery.as_mut().unwrap().readers = vec![reader];
    result
}

/// A fault with an outage of 3 s. `recover_s` is its recovery time, and `recover_after_s` a lower bound for that time.
fn fault(recover_s: Option<u64>, recover_after_s: Option<u64>) -> FaultRow {
    FaultRow {
        span: fault_span("kill", "kill", SECOND..2 * SECOND),
        unavailable_ns: 3 * SECOND,
        partitions_affected: 1,
        recover_ns: recover_s.map(|seconds| seconds * SECOND),
        recover_why_not: None,
        dip_bp: 0,
        delayed: 0,
        errors: 0,
        recover_after_ns: recover_after_s.map(|seconds| seconds * SECOND),
        delivery: FaultDelivery::default(),
    }
}

/// A metric as a report shows it, or `-` if the metric is absent.
fn shown(result: &StoredResult, key: &str) -> String {
    let amounts = of_result(result);
    let kind = all_in(&[&amounts]).into_iter().find(|kind| kind.key == key);
    kind.map_or("-".to_owned(), |kind| kind.unit.show_amount(amounts[key]))
}

#[test]
fn metrics_are_recorded_per_load_and_are_absent_if_they_were_not_measured() {
    let mut result = result();
    let keys = ["p99", "p99(a)", "lag", "lag(g)", "lag(b)", "evicted(g)", "repeated", "e2e-p99", "recovered"];
    assert_eq!(keys.map(|key| shown(&result, key)), ["4.00s", "2.00ms", "7", "7", "-", "2", "12", "-", "-"]);
    let rows: Vec<String> = distinct_in(&[&of_result(&result)]).into_iter().map(|kind| kind.key).collect();
    assert!(rows.contains(&"p99(b)".to_owned()) && !rows.contains(&"lag(g)".to_owned()), "{rows:?}");
    let mut real = RealTarget::default();
    real.notes.push(("generator".to_owned(), String::new()));
    result.usage.as_mut().unwrap().real = Some(real);
    assert_eq!(["evicted", "repeated"].map(|key| shown(&result, key)), ["-", "12"]);
    result.usage = None;
    assert_eq!(["lag", "evicted", "repeated"].map(|key| shown(&result, key)), ["-"; 3]);
}

#[test]
fn the_recovery_time_is_a_lower_bound_if_a_recovery_was_not_observed() {
    let recovery = |faults: Vec<FaultRow>| {
        let mut result = result();
        result.measured.faults = faults;
        ["recovered", "not-recovered"].map(|key| shown(&result, key))
    };
    assert_eq!(recovery(vec![fault(Some(4), None)]), ["4.00s", "0"]);
    assert_eq!(recovery(vec![fault(None, Some(25))]), ["> 25.0s", "1"]);
    assert_eq!(recovery(vec![fault(None, Some(2)), fault(Some(4), None)]), ["> 4.00s", "0"]);
    assert_eq!(recovery(vec![fault(Some(4), None), fault(None, None)]), ["> 4.00s", "-"]);
    assert_eq!(recovery(vec![fault(None, None)]), ["-", "-"]);
}

#[test]
fn an_outage_that_lasts_until_the_end_of_the_run_is_a_lower_bound() {
    let mut result = result();
    result.measured.faults = vec![fault(None, None)];
    result.measured.faults[0].span.end_ns = 30 * SECOND;
    for (to_s, expected) in [(29, "3.00s"), (30, "> 3.00s")] {
        let to_ns = to_s * SECOND;
        let from_ns = to_ns - 3 * SECOND;
        let outage = OutageRow { from_ns, to_ns, longest_ns: 3 * SECOND, partitions: 1, of: 1, causes: Vec::new() };
        result.outages = Some(vec![outage]);
        assert_eq!(shown(&result, "outage"), expected);
    }
    result.measured.faults[0].span.end_ns = 29 * SECOND;
    assert_eq!(shown(&result, "outage"), "3.00s", "the end of the run has not healed the fault");
}

#[test]
fn unfinished_records_make_a_percentile_and_its_slo_value_lower_bounds() {
    let mut result = result();
    result.slo = vec![slo_row("p99(b) <= 1s", "4.00s", Some(4e9))];
    let keys = ["p50", "p99", "p99(a)", "p99(b)", "slo: p99(b)"];
    assert_eq!(keys.map(|key| shown(&result, key)), ["1.00ms", "4.00s", "2.00ms", "4.00s", "4.00s"]);
    result.measured.phases[1].latency.censored = 9;
    result.measured.phases[1].delivery.censored_us = Some((3_000_000, 4_000_000));
    assert_eq!(keys.map(|key| shown(&result, key)), ["1.00ms", "> 4.00s", "2.00ms", "> 4.00s", "> 4.00s"]);
}

#[test]
fn an_slo_of_an_earlier_release_keeps_its_unit_and_its_lower_bound() {
    for (row, key, expected) in [
        (slo_row("recover after kill<=5s", "> 25.0s", Some(25e9)), "slo: recover after kill", "> 25.0s"),
        (slo_row("availability >= 99.9%", "99.5%", Some(0.995)), "slo: availability", "99.5%"),
        (slo_row("lag(g) in main < 5", "7", Some(7.0)), "slo: lag(g) in main", "7"),
        (slo_row("rebalances <= 3", ">= 7", Some(7.0)), "slo: rebalances", "> 7"),
        (slo_row("throughput >= 50/s", "20/s", Some(20.0)), "slo: throughput", "20/s"),
        (slo_row("drain_time in main <= 5s", "never", None), "slo: drain_time in main", "> 30.0s"),
        (slo_row("e2e.p99 <= 1s", "-", None), "slo: e2e.p99", "-"),
    ] {
        let mut result = result();
        result.slo = vec![row];
        assert_eq!(shown(&result, key), expected);
    }
}

#[test]
fn a_command_line_option_may_name_a_group_or_load_only_if_results_store_that_value() {
    let kind = |text: &str| text.parse::<Kind>();
    assert_eq!(kind("produce.p99(a)").unwrap().key, "p99(a)");
    assert_eq!(kind("lag(../g)").unwrap().file_stem(), "lag-..-g");
    assert_eq!(kind("lag(g").unwrap_err(), KindError::BadScope);
    assert!(matches!(kind("no-progress(g)"), Err(KindError::ScopeNotStored { .. })));

    let runs = [&of_result(&result())];
    let requested = ["lag(g)", "lag(h)"].map(|text| kind(text).unwrap());
    assert!(distinct_or_requested(&runs, &requested).iter().any(|kind| kind.key == "lag(g)"));
    assert_eq!(explain_missing(&requested, &runs), ["no run recorded lag(h), only lag(a), lag(g)"]);
}
