//! Tests of the key metrics and warnings, with a result that is built by hand.

use super::*;
use crate::measure::synthetic::S;
use crate::measure::{GroupRow, ReaderRow, Rebalance};
use crate::tests::result;

/// The value and the note of the key metric with this name.
fn metric(result: &RunResult, name: &str) -> Option<(String, String)> {
    Headline::of(result).figures.into_iter().find(|it| it.name == name).map(|it| (it.value, it.note))
}

#[test]
fn key_metrics_ignore_phases_that_are_not_measured() {
    let mut result = result();
    result.measurements.measured.phases[0].latency.p99_us = 9_000_000;
    assert_eq!(metric(&result, "p99").unwrap(), ("1.88s".into(), "in failover, where p50 is 2.0ms".into()));
    for row in &mut result.measurements.measured.phases {
        row.bytes_within = row.acked_within * 2_000;
    }
    assert_eq!(metric(&result, "throughput").unwrap(), ("1.0k/s".into(), "2.00 MB/s; 1.0k/s offered".into()));
    assert_eq!(metric(&result, "outage").unwrap().0, "2.00s");
    result.measurements.windows[2].measured = false;
    assert_eq!(metric(&result, "outage").unwrap().0, "none");
}

#[test]
fn a_run_with_a_safety_violation_reports_lost_records_only_if_it_found_some() {
    let mut result = result();
    assert_eq!(metric(&result, "lost").unwrap().0, "0");
    result = result.with_finding(crate::VerdictReason::Crashes(1));
    assert_eq!(metric(&result, "lost"), None);
    result.measurements.measured.lost = 15;
    assert_eq!(metric(&result, "lost").unwrap().0, "15");
}

#[test]
fn only_the_first_rebalance_of_a_group_causes_a_warning_when_it_overlaps_a_measured_phase() {
    let warnings = |first_end_ns| {
        let mut result = result();
        let rebalance = |start_ns, end_ns| Rebalance { start_ns, end_ns, generation: 1, members: 2 };
        let rebalances = vec![rebalance(0, first_end_ns), rebalance(11 * S, 13 * S)];
        result.measurements.measured.groups.push(GroupRow { group: "feed".into(), rebalances, ..GroupRow::default() });
        Headline::of(&result).warnings
    };
    assert_eq!(warnings(4 * S), [""; 0]);
    let [only] = &warnings(6 * S)[..] else { panic!("{:?}", warnings(6 * S)) };
    assert!(only.starts_with("steady: the first rebalance of feed inflates latency and lag for 2.00s"), "{only}");
}

#[test]
fn many_warnings_of_one_kind_are_combined_into_the_most_important() {
    let mut result = result();
    for (group, end_ns) in [("a", 6 * S), ("b", 8 * S), ("c", 7 * S)] {
        let rebalances = vec![Rebalance { start_ns: 0, end_ns, generation: 1, members: 2 }];
        result.measurements.measured.groups.push(GroupRow { group: group.into(), rebalances, ..GroupRow::default() });
    }

    let [only] = &Headline::of(&result).warnings[..] else { panic!("one warning is expected") };
    assert!(only.contains("rebalance of b ") && only.ends_with("likewise in 2 more cases"), "{only}");
}

#[test]
fn a_warning_says_how_long_a_fault_or_its_recovery_affects_the_next_phase() {
    // The fault begins at 15 s, and the phase `after` lasts from 16 s to 20 s.
    let warnings = |hits, end_ns, recover_ns| {
        let mut result = result();
        let row = &mut result.measurements.measured.faults[1];
        row.span.hits = hits;
        row.span.end_ns = end_ns;
        row.recover_ns = Some(recover_ns);
        Headline::of(&result).warnings
    };
    assert_eq!(warnings(1, 17 * S, 0), ["after: the first 1.00s of this phase are still affected by `cut`"]);
    assert_eq!(warnings(1, 16 * S, 4 * S), ["after: the first 3.00s of this phase are still affected by `cut`"]);
    assert_eq!(warnings(1, 20 * S, 0), [""; 0], "the phase measures the cluster under this fault");
    assert_eq!(warnings(0, 17 * S, 0), [""; 0], "it had no effect");
}

#[test]
fn the_prediction_error_of_the_hardware_profile_gives_a_latency_range_only_in_a_run_without_faults() {
    let mut result = result();
    result.measurements.usage.errors =
        vec![crate::PredictionError { figure: "p50".to_owned(), least_percent: -50, most_percent: 100 }];
    assert_eq!(metric(&result, "p99").unwrap().1, "in failover, where p50 is 2.0ms");
    result.measurements.measured.faults.clear();
    assert_eq!(metric(&result, "p99").unwrap().1, "in failover, where p50 is 2.0ms; expect a p50 of 1.0ms to 4.0ms");
}

fn has_warning(result: &RunResult, text: &str) -> bool {
    Headline::of(result).warnings.iter().any(|warning| warning.contains(text))
}

#[test]
fn a_consumer_that_read_less_than_a_tenth_of_the_records_during_the_phases_causes_a_warning() {
    let mut result = result();
    let row = ReaderRow { reader: "r".to_owned(), topic: "orders".to_owned(), ..ReaderRow::default() };
    result.measurements.delivery.readers = vec![ReaderRow { read: 10, lag: 90, ..row }];
    assert!(!has_warning(&result, "had read only"));
    result.measurements.delivery.readers[0].read = 9;
    assert!(has_warning(&result, "`r` had read only 9 of 99 records in orders when the phases ended"));
}

#[test]
fn a_warning_appears_only_while_every_offset_commit_has_failed() {
    let mut result = result();
    let mut load = history::exchanges::LoadExchanges::default();
    for (errors, is_warning) in
        [(vec![protocol::ErrorCode::GroupAuthorizationFailed.code()], true), (Vec::new(), false)]
    {
        let remarks = protocol::Remarks { errors, ..protocol::Remarks::default() };
        load.record_response("b1", protocol::ApiKey::OffsetCommit, Time::ZERO, std::time::Duration::ZERO, &remarks);
        result.measurements.counters.exchanges = Some([("r".to_owned(), load.clone())].into());
        assert_eq!(has_warning(&result, "every OffsetCommit response to `r`"), is_warning);
    }
}

#[test]
fn a_fault_skipped_on_a_real_cluster_causes_a_warning() {
    let mut result = result();
    assert!(!has_warning(&result, "--skip-faults"));
    let notes = vec![("left out".to_owned(), "kill (no hook)".to_owned())];
    result.identity.real = Some(crate::result::real_target::RealTarget { notes, ..Default::default() });
    assert!(has_warning(&result, "--skip-faults left out: kill (no hook)"));
}

#[test]
fn records_that_a_consumer_missed_count_as_unread_with_their_cause_unless_they_were_compacted() {
    let row = || ReaderRow { reader: "r".to_owned(), acked: 100, read: 80, lag: 13, ..ReaderRow::default() };
    let mut result = result();
    for (row, cause) in [
        (ReaderRow { reset: 7, ..row() }, "auto.offset.reset"),
        (ReaderRow { expired: 7, ..row() }, "retention"),
        (ReaderRow { deleted: 7, ..row() }, "their topic"),
        (ReaderRow { lost: 7, ..row() }, "lost"),
        (ReaderRow { skipped: 7, ..row() }, "position"),
        (ReaderRow { archived: 7, ..row() }, "archived"),
        (row(), "still in the log"),
    ] {
        result.measurements.delivery.readers = vec![row];
        let (value, note) = metric(&result, "unread").unwrap();
        assert!(value == "7" && note.contains(cause), "{value} {note}");
    }

    result.measurements.delivery.readers = vec![ReaderRow { compacted: 7, ..row() }];
    assert_eq!(metric(&result, "unread"), None);
}

#[test]
fn a_declared_metric_becomes_a_key_metric_with_its_help_text_only_if_it_was_measured() {
    let mut result = result();
    result.measurements.counters.happened = vec![("isr_shrunk", 2).into()];

    // This run has no ramp, so it has not measured a capacity.
    let lines = from_metric_table(&result, |metric| matches!(metric, Metric::IsrShrinks | Metric::Capacity));
    let expected = KeyMetric::new("isr-shrinks", "2".into(), Metric::IsrShrinks.spec().help.trim().into());
    assert_eq!(lines, [expected.with_metric(Metric::IsrShrinks)]);
}
