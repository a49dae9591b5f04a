//! Which failures make a sweep with suspects red.

use report::Fingerprint;
use sim::catalog::NamedRule;

use super::{LATE, LOST, STALE, headline, known, sweep, tolerated_while_running};
use crate::nightly::past_sweeps::NightlySweep;
use crate::nightly::policy::Policy;
use crate::nightly::show::nightly_verdict_line;
use crate::nightly::trend::Trend;
use crate::seeds::Shard;
use crate::sweep::part::Part;
use crate::sweep::verdict::SweepVerdict;

fn with_suspects(entries: &[&str]) -> Policy {
    Policy { has_suspects: true, ..known(entries) }
}

fn colour(parts: &[Part]) -> &'static str {
    NightlySweep::of(&with_suspects(&[]), parts, false, Trend::default()).colour()
}

#[test]
fn a_rare_failure_is_listed_and_the_sweep_does_not_claim_to_pass() {
    let policy = with_suspects(&[]);
    let parts = sweep(100, &[&[LATE], &[STALE]]);
    let nightly = NightlySweep::of(&policy, &parts, false, Trend::default());

    assert_eq!(nightly.worst(), 0);
    assert_eq!(nightly.headline(), "GREEN: 2 suspects, 0 new, 0 known, 0 gone");
    assert_eq!(nightly_verdict_line(0, Some(&nightly)), "SUSPECTS");
    assert!(nightly.alarms.iter().all(|suspect| suspect.to_shrink().is_some()));

    let xml = super::junit_of(&parts[0], &nightly);
    assert!(xml.contains("skipped=\"2\" failures=\"0\""), "{xml}");
}

#[test]
fn one_serious_failure_is_red_wherever_it_comes_in_its_run() {
    for serious in [
        LOST,
        "acked-durable/gone+border",
        "no-duplicate/there-twice",
        "commit-durable/gone",
        "txn-atomic/aborted-visible",
        "compaction-keeps-last/last-record-gone",
        "share-start/passed",
        "quorum-durable/missing-at-end",
        "authorized/forbidden-request",
        "progress/unreadable",
        "crash/exit: gave up",
        "objective/missed: p99 <= 1ms",
        "stalled/no-commit",
        "own-check/unnamed",
    ] {
        assert_eq!(colour(&sweep(1_000, &[&[serious]])), "red", "{serious}");
        assert_eq!(colour(&sweep(1_000, &[&[LATE, serious]])), "red", "{serious} after another check");

        let mut parts = sweep(1_000, &[&[LATE]]);
        parts[0].records[0].line.as_mut().unwrap().later_rules.push(Fingerprint::from(serious.to_owned()));
        assert_eq!(colour(&parts), "red", "{serious} within one check");

        let after_known = headline(&with_suspects(&[LATE]), &sweep(1_000, &[&[LATE, serious]]));
        assert!(after_known.starts_with("RED"), "{serious} after a known failure");
    }
}

#[test]
fn a_run_without_a_reliable_result_is_red() {
    for verdict in [SweepVerdict::Nondeterministic, SweepVerdict::Hung, SweepVerdict::Bug] {
        let mut parts = sweep(1_000, &[&[LATE]]);
        parts[0].records[0].verdict = verdict;
        assert_eq!(colour(&parts), "red", "{verdict:?}");
    }

    let mut stopped_early = sweep(1_000, &[&[LATE]]);
    stopped_early[0].head.fails_fast = true;
    assert_eq!(colour(&stopped_early), "red");
}

#[test]
fn a_rule_is_red_at_two_in_a_hundred_seeds_and_at_ten_in_ten_thousand() {
    for rule in [LATE, "inconclusive/no-work: swarm"] {
        for (seeds, red_at) in [(99, 1), (100, 2), (1_000, 4), (5_000, 9), (10_000, 10)] {
            let failures = vec![std::slice::from_ref(&rule); red_at];
            assert_eq!(colour(&sweep(seeds, &failures)), "red", "{rule} in {seeds}");
            assert_eq!(colour(&sweep(seeds, &failures[1..])), "green", "{rule} in {seeds}");
        }
    }
}

#[test]
fn a_rule_repeats_with_any_suffix_and_after_any_other_rule() {
    assert_eq!(colour(&sweep(100, &[&[LATE], &[&format!("{LATE}+damaged")]])), "red");
    assert_eq!(colour(&sweep(100, &[&[LATE], &[STALE, LATE]])), "red");
}

#[test]
fn repetitions_are_counted_for_each_scenario() {
    let mut parts = [sweep(100, &[&[LATE]]), sweep(100, &[&[LATE]])].concat();
    assert_eq!(colour(&parts), "red");

    parts[1].head.scenario = "other".to_owned();
    assert_eq!(colour(&parts), "green");
}

#[test]
fn a_shard_is_red_only_if_the_whole_sweep_will_be() {
    let mut parts = sweep(1_000, &[&[LATE], &[LATE]]);
    parts[0].head.order.shard = Some(Shard { number: 1, of: 20 });
    parts[0].records.truncate(50);

    assert_eq!(NightlySweep::of(&with_suspects(&[]), &parts, false, Trend::default()).worst(), 0);
}

#[test]
fn suspects_do_not_stop_a_running_sweep() {
    let parts = sweep(100, &[&[LATE], &[STALE], &[LATE], &[LOST]]);
    assert_eq!(tolerated_while_running(&with_suspects(&[]), &parts), [true, true, false, false]);
}

#[test]
fn the_red_run_stands_for_a_fingerprint_that_other_runs_share() {
    let policy = with_suspects(&[]);
    let parts = sweep(1_000, &[&[LATE], &[LATE, LOST]]);
    let json = NightlySweep::of(&policy, &parts, false, Trend::default()).json();

    assert_eq!(json["headline"], "RED: 1 suspect, 1 new, 0 known, 0 gone");
    assert_eq!(json["alarms"][0]["simplest"]["seed"], 2);
    assert!(json["alarms"][0]["assessment"].as_str().unwrap().contains(LOST));
}

#[test]
fn a_suspect_that_recurs_comes_first_and_is_marked_for_triage() {
    let policy = with_suspects(&[]);
    let mut earlier = sweep(1_000, &[&[&format!("{STALE}+damaged")]]);
    earlier[0].head.build.commit = "earlier".to_owned();
    let trend = NightlySweep::of(&policy, &earlier, false, Trend::default()).trend;

    let json = NightlySweep::of(&policy, &sweep(1_000, &[&[LATE], &[STALE]]), false, trend).json();
    assert_eq!(json["alarms"][0]["fingerprint"], STALE);
    assert_eq!(json["alarms"][0]["needs_triage"], true);
    assert_eq!(json["alarms"][1]["needs_triage"], false);
}

#[test]
fn no_rule_of_a_check_of_the_clients_data_can_be_a_suspect() {
    let checks = ["acked-durable", "no-phantom", "commit-durable", "txn-atomic", "read-committed", "exactly-once"];
    for rule in NamedRule::all().iter().filter(|rule| checks.contains(&rule.check())) {
        assert!(!rule.can_be_suspect(), "{}", rule.name);
    }
}
