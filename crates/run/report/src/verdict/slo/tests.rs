//! Checks SLOs against a hand-built run: 1,000 sends per second for 20 s, and an outage of one of two partitions.

use history::ReadBack;

use super::*;
use crate::AcksRow;
use crate::measure::{AbortedSends, Consumption, Input, Logs, gaps, measure_with};
use crate::tests::{S, fault_span, window};

fn scenario(slo: &[&str], allow: &str) -> Scenario {
    scenario::good(&format!(
        r#"schema = 1
name  = "objectives"
about = "Judged."

[cluster]
brokers = 3
timers  = "fast"

[topics.orders]
partitions = 2
replicas   = 3

[load.writers]
produce = "orders"
rate    = "1k/s"

[load.readers]
consume = "orders"

[timeline]
phases = [{{ name = "steady", for = "10s" }}, {{ name = "failover", for = "10s" }}]
faults = [{{ at = "failover", kill = "b1", restart_after = "1s", label = "kill-leader" }}]

[expect]
safety = "all"
slo    = {slo:?}
{allow}
"#
    ))
}

/// The fault that begins at 10 s, and the events that may explain the outage.
#[derive(Clone, Copy)]
struct Events<'a> {
    kind: &'a str,
    controller_lost: bool,
    elections: &'a [u64],
    candidacies: &'a [u64],
    /// The cause of the outage, if one was observed.
    cause: Option<&'a str>,
    /// When the fault ends.
    until_ns: u64,
}

const KILL: Events<'_> =
    Events { kind: "kill", controller_lost: false, elections: &[], candidacies: &[], cause: None, until_ns: 11 * S };

/// Returns the SLO rows, and the longest outage that the timeouts explain. `is_safe` is false after a violation.
fn evaluate(
    scenario: &Scenario,
    outage: std::ops::Range<u64>,
    events: Events<'_>,
    is_safe: bool,
) -> (Vec<SloRow>, Bound) {
    let history = crate::measure::tests::history(outage);
    let windows = [window("steady", 0..10, true), window("failover", 10..20, true)];
    let faults =
        [FaultSpan { hosts: vec!["b1".into()], ..fault_span("kill-leader", events.kind, 10 * S..events.until_ns) }];
    let gaps = gaps(&history, 20 * S);
    let input =
        Input { history: &history, gaps: &gaps, windows: &windows, faults: &faults, gauges: &[], end_ns: 20 * S };
    let consumption = Consumption::of(&input, &Logs::of(&history, &ReadBack::default()), &|_, _| false);
    let (measured, delivery) = measure_with(&input, &consumption, &AbortedSends::default());
    let load = measured.phases[0].load.clone();
    let input = SloInput {
        scenario,
        history: &history,
        gaps: &gaps,
        identity: &RunIdentity::default(),
        measurements: &Measurements { measured, delivery, windows: windows.to_vec(), ..Measurements::default() },
        faults: &faults,
        faults_of_controller: if events.controller_lost { &faults } else { &[] },
        elections: events.elections,
        candidacies: events.candidacies,
        causes: &|_, _| Vec::from_iter(events.cause.map(str::to_owned)),
        // Three records are lost, and nothing is known of ten more.
        kept: Kept::Records(&[AcksRow { load, acks: 1, acked: 100, there: 87, unread: 10, deleted: 0 }]),
        has_hidden_loss: false,
        end_ns: 20 * S,
    };
    (input.check_all(input.read_all(&[]), is_safe).0, input.bound())
}

/// Checks SLOs in a run without violations, in which a broker is killed at 10 s.
fn check(slos: &[&str], outage: std::ops::Range<u64>) -> Vec<SloRow> {
    evaluate(&scenario(slos, ""), outage, KILL, true).0
}

fn verdicts(slo: &[&str]) -> Vec<SloVerdict> {
    check(slo, 10 * S..12 * S).iter().map(|row| row.verdict).collect()
}

#[test]
fn an_slo_is_checked_against_the_value_of_the_phase_that_it_names() {
    use SloVerdict::{Met, Missed};
    assert_eq!(
        verdicts(&[
            "produce.p99 in steady <= 3ms",
            "produce.p99 in failover <= 3ms",
            "produce.max in failover <= 3s",
            "unavailable(orders) in steady <= 100ms",
            "unavailable(orders) in failover <= 1s",
            "unavailable(orders) in failover <= 3s",
        ]),
        [Met, Missed, Met, Met, Missed, Met]
    );
}

#[test]
fn a_limit_in_percent_refers_to_the_value_of_the_other_phase() {
    let rows = check(&["throughput in failover >= 98% of steady", "produce.p50 in failover <= 1ms"], 10 * S..12 * S);
    assert_eq!(rows[0].verdict, SloVerdict::Met, "{rows:?}");
    let limit = rows[0].limit_raw.expect("steady has a rate");
    assert!((960.0..=990.0).contains(&limit), "98 % of about 1,000/s: {limit}");
    assert_eq!(rows[1].verdict, SloVerdict::Missed);
    assert!(rows[1].margin.expect("a limit above 0") < 0.0);
}

#[test]
fn an_slo_has_no_verdict_without_samples_or_after_a_violation() {
    // Rate and latency are not normal between the fault and the end of the run, so no time of recovery is known.
    let rows = check(&["recover after kill-leader <= 1h"], 10 * S..20 * S);
    let why = "no recovery before the next fault or the end of the run";
    assert_eq!((rows[0].verdict, rows[0].why.as_deref()), (SloVerdict::NoSamples, Some(why)));
    // The recovery takes longer than the observed time, which is enough to miss a limit of 5 s.
    let rows = check(&["recover after kill-leader <= 5s"], 10 * S..20 * S);
    assert_eq!((rows[0].verdict, rows[0].why.as_deref()), (SloVerdict::Missed, Some(why)));
    let (rows, _) = evaluate(&scenario(&["produce.p99 in steady <= 1ns"], ""), 0..0, KILL, false);
    assert_eq!(rows[0].verdict, SloVerdict::NotJudged);
    assert_eq!(rows[0].why.as_deref(), Some("not checked, because an invariant was violated"));
}

#[test]
fn a_missed_slo_that_the_scenario_allows_is_reported_as_allowed() {
    let allow = r#"allow = [{ what = "slo", why = "the disk is slow" }]"#;
    let (rows, _) = evaluate(&scenario(&["produce.max in failover <= 3ms"], allow), 10 * S..12 * S, KILL, true);
    assert_eq!(rows[0].verdict, SloVerdict::Allowed);
}

#[test]
fn only_a_lost_controller_adds_an_election_to_the_bound() {
    let scenario = scenario(&["unavailable(orders) in failover <= bound"], "");
    let (_, without) = evaluate(&scenario, 10 * S..12 * S, KILL, true);
    let (_, with) = evaluate(&scenario, 10 * S..12 * S, Events { controller_lost: true, ..KILL }, true);
    let quorum: Vec<_> = with.terms.iter().filter(|term| !without.terms.contains(term)).collect();
    assert_eq!(quorum.len(), 2, "{quorum:?}");
    assert!(quorum.iter().all(|(name, nanos)| name.contains("fetch timeout") && *nanos > 0), "{quorum:?}");
    assert_eq!(with.total_ns, with.terms.iter().map(|(_, nanos)| nanos).sum::<u64>());
}

#[test]
fn a_missed_outage_slo_names_only_the_causes_that_were_observed() {
    let scenario = scenario(&["unavailable(orders) in failover <= bound"], "");
    let why = |events: Events<'_>| {
        // This is longer than any bound of these timeouts.
        let (rows, bound) = evaluate(&scenario, 10 * S..19 * S, events, true);
        assert!(bound.total_ns < 9 * S, "{bound:?}");
        assert_eq!(rows[0].verdict, SloVerdict::Missed);
        rows[0].why.clone().expect("it says why")
    };
    let nothing = "orders/0 from 10.0s: no cause was observed";
    for kind in ["kill", "cut", "pause"] {
        assert_eq!(why(Events { kind, ..KILL }), nothing);
    }
    assert_eq!(why(Events { cause: Some("no leader"), ..KILL }), "orders/0 from 10.0s: no leader");
    let candidacies: Vec<u64> = (0..=timers::ROUNDS + 1).map(|round| 11 * S + round).collect();
    let split = Events { candidacies: &candidacies, elections: &[12 * S], ..KILL };
    assert!(why(split).ends_with(" times for 1 election"));
    // Candidacies within the bound, or at another time, explain nothing.
    assert_eq!(why(Events { candidacies: &candidacies[1..], ..split }), nothing);
    let late: Vec<u64> = candidacies.iter().map(|at| at + 8 * S + S / 2).collect();
    assert_eq!(why(Events { candidacies: &late, ..split }), nothing);
}

#[test]
fn a_lower_bound_decides_an_slo_only_if_every_higher_count_gives_the_same_verdict() {
    use SloVerdict::{Met, Missed, NoSamples};
    assert_eq!(verdicts(&["lost == 0", "lost < 3", "lost >= 3"]), [Missed, Missed, Met]);
    assert_eq!(verdicts(&["lost <= 3", "lost == 3", "lost > 3", "lost == 5"]), [NoSamples; 4]);
    let rows = check(&["lost <= 5"], 0..0);
    assert_eq!(rows[0].value, ">= 3");
    assert_eq!(rows[0].why.as_deref(), Some("only a lower bound: 10 records could not be read back"));
}

#[test]
fn an_outage_that_lasts_until_the_end_of_the_run_is_a_lower_bound_and_meets_no_upper_limit() {
    use SloVerdict::{Met, Missed, NoSamples};
    let scenario = scenario(&["outage <= 9s", "outage <= 1s", "outage >= 1s", "outage in steady <= 1s"], "");
    let (rows, _) = evaluate(&scenario, 15 * S..20 * S, Events { until_ns: 20 * S, ..KILL }, true);
    assert_eq!(Vec::from_iter(rows.iter().map(|row| row.verdict)), [NoSamples, Missed, Met, Met]);
    assert_eq!(Vec::from_iter(rows.iter().map(|row| row.value.starts_with("> "))), [true, true, true, false]);
    let (rows, _) = evaluate(&scenario, 15 * S..20 * S, Events { until_ns: 19 * S, ..KILL }, true);
    assert_eq!((rows[0].value.as_str(), rows[0].verdict), ("5.00s", Met), "it has ended by itself");
}

#[test]
fn availability_is_the_share_of_the_time_without_an_outage() {
    let lines =
        ["availability in steady >= 100%", "availability in failover >= 91%", "availability in failover >= 89%"];
    let rows = check(&lines, 10 * S..12 * S);
    // One of two partitions was out for two of ten seconds.
    let value = rows[1].value_raw.expect("it was measured");
    assert!((0.899..0.901).contains(&value), "{value}");
    assert_eq!(rows[0].value, "100%");
    let verdicts: Vec<SloVerdict> = rows.iter().map(|row| row.verdict).collect();
    assert_eq!(verdicts, [SloVerdict::Met, SloVerdict::Missed, SloVerdict::Met]);
}

#[test]
fn the_throughput_of_a_run_is_that_of_all_its_phases_together() {
    let rows = check(&["throughput >= 1k/s"], 0..0);
    assert_eq!((rows[0].value_raw, rows[0].verdict), (Some(999.9), SloVerdict::Missed));
}

#[test]
fn an_outage_is_not_cut_off_at_the_end_of_its_phase() {
    let rows = check(&["outage in steady <= 2s"], 9 * S..15 * S);
    assert_eq!((rows[0].value.as_str(), rows[0].verdict), ("6.00s", SloVerdict::Missed));
}

#[test]
fn an_slo_whose_value_is_caused_by_another_phase_gets_a_note() {
    let why = |line: &str, outage| check(&[line], outage).remove(0).why;
    // The fault delays the last record of the phase `steady`.
    let delays_last_record = 10 * S - 2_000_000..12 * S;
    assert!(
        why("produce.max in steady <= 1s", delays_last_record.clone()).is_some_and(|why| why.contains("kill-leader"))
    );
    assert_eq!(why("produce.p99 in steady <= 1s", delays_last_record), None);
    assert_eq!(why("produce.max in steady <= 1s", 8 * S..12 * S), None, "it was held up before the fault");
    let backlog = why("throughput in failover >= 1k/s", 8 * S..12 * S);
    assert_eq!(backlog.as_deref(), Some("includes a backlog of 750 records from earlier phases"));
}
