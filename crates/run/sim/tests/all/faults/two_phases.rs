//! Runs that first heal a core of sufficient nodes while all others are frozen, and then everything.

use std::collections::BTreeSet;

use report::RecoveryPhase;
use report::{CheckOutcome, RunResult, Verdict};

use super::support::{core_first, of_core_first, play};

/// What prevented progress, as the report says: (phase, class, allowed).
fn stuck(result: &RunResult) -> BTreeSet<(RecoveryPhase, &str, bool)> {
    result.findings.stuck.iter().map(|row| (row.phase, row.class.as_str(), row.allowed)).collect()
}

fn progress(result: &RunResult) -> &CheckOutcome {
    &result.findings.checks.iter().find(|check| check.slug == "progress").expect("it is one of all").outcome
}

/// The ids of the checks that were violated.
fn violated(result: &RunResult) -> Vec<&str> {
    let broken = result.findings.checks.iter().filter(|check| matches!(check.outcome, CheckOutcome::Violated(_)));
    broken.map(|check| check.id.as_str()).collect()
}

#[test]
fn two_of_three_nodes_recover_alone() {
    let mut ways = BTreeSet::new();
    for seed in 1..=6 {
        let run = core_first("", 2, "", &[], seed);
        assert_eq!(run.0.verdict(), Verdict::Pass, "seed {seed}: {:?}", run.0.why());
        let core = run.0.findings.core.as_ref().expect("a core was healed first");
        assert_eq!((core.hosts.len(), core.rest.len()), (2, 1), "seed {seed}: {core:?}");
        let (frozen, how) = &core.rest[0];
        assert!(!core.hosts.contains(frozen));
        ways.insert(how.clone());
        let took = core.took_ns.expect("it got well");
        assert!(took <= core.bound.total_ns, "seed {seed}: {took} of {:?}", core.bound);
        assert_eq!(core.bound.total_ns, core.bound.terms.iter().map(|(_, nanos)| nanos).sum::<u64>());
        assert!(matches!(progress(&run.0), CheckOutcome::Held { .. }), "seed {seed}: {:?}", progress(&run.0));
        assert!(run.0.findings.stuck.is_empty(), "seed {seed}: {:?}", run.0.findings.stuck);
    }
    assert!(ways.len() > 1, "six seeds freeze in one way only: {ways:?}");
}

#[test]
fn a_core_recovers_after_a_disk_is_replaced() {
    // Each record needs three in-sync replicas, so the core needs b3, whose log cannot be opened any more.
    let rot = r#"at = "storm", bit_rot = "b3", files = "orders-*/*.log", share = "100%", label = "rot""#;
    for seed in 1..=3 {
        let run = core_first("controllers = 1", 3, "", &[rot], seed);
        let core = run.0.findings.core.as_ref().expect("a core was healed first");
        assert_eq!(core.hosts, ["b1", "b2", "b3", "c1"]);
        assert!(core.took_ns.is_some(), "seed {seed}: {:?}", run.0.findings.stuck);
        assert_eq!(core.replaced, ["b3"], "seed {seed}");
        assert!(matches!(progress(&run.0), CheckOutcome::Held { .. }), "seed {seed}: {:?}", progress(&run.0));
    }
}

#[test]
fn a_core_with_fenced_brokers_is_a_bug() {
    // b3 sends a heartbeat only once a minute, so its sessions expire. No timeout explains that. A file with this
    // value is refused, so it stands for a broker's bug here.
    let mut scenario = of_core_first("", 2, "", &[]);
    let rare = [("broker.heartbeat.interval.ms".to_owned(), "60000".to_owned())];
    scenario.cluster.host_config.insert("b3".to_owned(), rare.into());
    let mut caught = 0;
    for seed in 1..=6 {
        let run = play(&scenario, seed);
        let core = run.0.findings.core.as_ref().expect("a core was healed first");
        if core.hosts.iter().any(|host| host == "b3") {
            caught += 1;
            assert_eq!(core.took_ns, None, "seed {seed}: {core:?}");
            assert_eq!(run.0.verdict(), Verdict::Safety, "seed {seed}");
            assert!(matches!(progress(&run.0), CheckOutcome::Violated(_)), "seed {seed}: {:?}", progress(&run.0));
            assert!(
                stuck(&run.0).contains(&(RecoveryPhase::Core, "bug", false)),
                "seed {seed}: {:?}",
                run.0.findings.stuck
            );
        } else {
            assert!(core.took_ns.is_some(), "seed {seed}: without b3 it is well: {:?}", run.0.findings.stuck);
        }
    }
    assert!(caught > 0, "no seed had b3 in its core");
}

#[test]
fn a_corrupt_only_voter_may_stay_stuck() {
    // Everything on the disk of the only controller rots, and no other node remembers what was committed.
    let rot = r#"at = "storm", bit_rot = "c1", files = "*", share = "100%", restart_after = "500ms", label = "rot""#;
    let kill = r#"at = "storm+1s", kill = "c1", restart_after = "500ms", label = "kill""#;
    let allow = r#"allow = [{ what = "quorum-loss", why = "the only voter is killed" }]"#;
    let nothing = format!("keep = \"nothing\"\n{allow}");
    let mut caught = 0;
    for seed in 1..=6 {
        let run = core_first("controllers = 1", 2, &nothing, &[rot, kill], seed);
        let core = run.0.findings.core.as_ref().expect("a core was healed first");
        // A number with a changed bit is still a valid vote.
        let unreadable = run.0.findings.stops.iter().any(|stop| stop.host == "c1");
        if !unreadable {
            // The voter may have forgotten the end of its log. A check of the quorum or of progress must say so.
            if core.took_ns.is_none() {
                let broken = violated(&run.0);
                let is_expected = |id: &&str| id.starts_with("C-RAFT-") || ["C-META", "C-LIVE"].contains(id);
                assert_eq!(run.0.verdict(), Verdict::Safety, "seed {seed}: {core:?}");
                assert!(broken.iter().any(is_expected), "seed {seed}: {broken:?} {:?}", run.0.findings.stuck);
            }
            continue;
        }
        assert!(core.took_ns.is_none(), "seed {seed}: {core:?} {:?}", run.0.findings.stops);
        caught += 1;
        assert!(core.replaced.is_empty(), "seed {seed}: with an empty disk it would lead what it has forgotten");
        assert!(
            stuck(&run.0).contains(&(RecoveryPhase::Core, "rotten data", true)),
            "seed {seed}: {:?}",
            run.0.findings.stuck
        );
        assert!(run.0.findings.stuck.iter().all(|row| row.allowed), "seed {seed}: {:?}", run.0.findings.stuck);
        // If the budget keeps anything, the same is not allowed.
        let run = core_first("controllers = 1", 2, allow, &[rot, kill], seed);
        assert!(
            stuck(&run.0).contains(&(RecoveryPhase::Core, "rotten data", false)),
            "seed {seed}: {:?}",
            run.0.findings.stuck
        );
        assert!(matches!(progress(&run.0), CheckOutcome::Violated(_)), "seed {seed}: {:?}", progress(&run.0));
    }
    assert!(caught > 0, "no seed made the vote unreadable");
}

#[test]
fn faults_end_only_in_the_core() {
    let isolate = r#"at = "storm", isolate = "b3", for = "10m", label = "isolate""#;
    let mut in_core = 0;
    let mut outside = 0;
    for seed in 1..=6 {
        let run = core_first("", 2, "", &[isolate], seed);
        let core = run.0.findings.core.as_ref().expect("a core was healed first");
        assert!(core.took_ns.is_some(), "seed {seed}: {:?}", run.0.findings.stuck);
        match core.rest.iter().find(|(host, _)| host == "b3") {
            Some((_, how)) => {
                outside += 1;
                assert_eq!(how, "isolate", "seed {seed}");
            }
            None => in_core += 1,
        }
        let fault =
            run.0.measurements.measured.faults.iter().find(|row| row.span.label == "isolate").expect("it began");
        assert!(fault.span.end_ns >= core.healed_ns, "seed {seed}: it ends with the core's healing or later");
    }
    assert!(in_core > 0 && outside > 0, "b3 is always or never of the core");
}

#[test]
fn stopped_nodes_outside_the_core_start_at_the_end() {
    let kill = r#"at = "storm", kill = "b3", label = "kill""#;
    for seed in 1..=4 {
        let run = core_first("", 2, "", &[kill], seed);
        let core = run.0.findings.core.as_ref().expect("a core was healed first");
        if let Some((_, how)) = core.rest.iter().find(|(host, _)| host == "b3") {
            assert_eq!(how, "down", "seed {seed}");
        }
        assert!(matches!(progress(&run.0), CheckOutcome::Held { .. }), "seed {seed}: {:?}", progress(&run.0));
    }
}
