//! The key figures and warnings of a run that is made by hand.

use super::*;
use crate::measure::synthetic::S;
use crate::measure::{GroupRow, Rebalance};
use crate::tests::result;

fn figure(result: &RunResult, name: &str) -> Option<(String, String)> {
    Headline::of(result).figures.into_iter().find(|it| it.name == name).map(|it| (it.value, it.note))
}

#[test]
fn key_figures_are_those_of_the_measured_phases() {
    let mut result = result();
    result.measured.phases[0].latency.p99_us = 9_000_000;
    assert_eq!(figure(&result, "p99").unwrap(), ("1.88s".into(), "in failover, where p50 is 2.0ms".into()));
    for row in &mut result.measured.phases {
        row.bytes_within = row.acked_within * 2_000;
    }
    assert_eq!(figure(&result, "throughput").unwrap(), ("1.0k/s".into(), "2.00 MB/s; 1.0k/s offered".into()));
    assert_eq!(figure(&result, "outage").unwrap().0, "2.00s");
    result.windows[2].measured = false;
    assert_eq!(figure(&result, "outage").unwrap().0, "none");
}

#[test]
fn a_broken_run_does_not_claim_that_nothing_was_lost() {
    let mut result = result();
    assert_eq!(figure(&result, "lost").unwrap().0, "0");
    result.verdict = Verdict::Safety;
    assert_eq!(figure(&result, "lost"), None);
    result.measured.lost = 15;
    assert_eq!(figure(&result, "lost").unwrap().0, "15");
}

#[test]
fn only_a_first_rebalance_within_a_measured_phase_is_a_warning() {
    let warnings = |first_end_ns| {
        let mut result = result();
        let rebalance = |start_ns, end_ns| Rebalance { start_ns, end_ns, generation: 1, members: 2 };
        let rebalances = vec![rebalance(0, first_end_ns), rebalance(11 * S, 13 * S)];
        result.measured.groups.push(GroupRow { group: "feed".into(), rebalances, ..GroupRow::default() });
        Headline::of(&result).warnings
    };
    assert_eq!(warnings(4 * S), [""; 0]);
    let [only] = &warnings(6 * S)[..] else { panic!("{:?}", warnings(6 * S)) };
    assert!(only.starts_with("steady: the first rebalance of feed takes 2.00s of this phase"), "{only}");
}

#[test]
fn a_fault_reaches_into_the_next_phase_until_it_ends_or_the_service_recovers() {
    // The fault begins at 15 s, and the phase `after` lasts from 16 s to 20 s.
    let warnings = |hits, end_ns, recover_ns| {
        let mut result = result();
        let row = &mut result.measured.faults[1];
        row.span.hits = hits;
        row.span.end_ns = end_ns;
        row.recover_ns = Some(recover_ns);
        Headline::of(&result).warnings
    };
    assert_eq!(warnings(1, 17 * S, 0), ["after: the fault cut of an earlier phase reaches 1.00s into this one"]);
    assert_eq!(warnings(1, 16 * S, 4 * S), ["after: the fault cut of an earlier phase reaches 3.00s into this one"]);
    assert_eq!(warnings(1, 20 * S, 0), [""; 0], "the phase measures the cluster under this fault");
    assert_eq!(warnings(0, 17 * S, 0), [""; 0], "it had no effect");
}

#[test]
fn the_errors_of_a_profile_make_a_range_of_a_latency_without_faults() {
    let mut result = result();
    result.usage.errors =
        vec![crate::PredictionError { figure: "p50".to_owned(), least_percent: -50, most_percent: 100 }];
    assert_eq!(figure(&result, "p99").unwrap().1, "in failover, where p50 is 2.0ms");
    result.measured.faults.clear();
    assert_eq!(figure(&result, "p99").unwrap().1, "in failover, where p50 is 2.0ms; expect a p50 of 1.0ms to 4.0ms");
}
