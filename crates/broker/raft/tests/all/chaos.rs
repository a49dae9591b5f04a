//! Thousands of random runs of small quorums. No invariant may be violated, and every quorum must have a leader once
//! its faults have ended.

use std::time::Duration;

use crate::cluster::{Cluster, RunParameters};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The parameters of a run, drawn from a seed.
fn random_parameters(seed: u64) -> RunParameters {
    let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0x11fe);
    RunParameters {
        voters: [1, 2, 3, 3, 3, 4, 5, 5][rng.random_range(0..8)],
        observers: rng.random_range(0..3),
        fault_period: Duration::from_secs(rng.random_range(5..20)),
        lost_per_mille: [0, 0, 10, 100][rng.random_range(0..4)],
        fault_every: Some(Duration::from_millis([200, 500, 1500][rng.random_range(0..3)])),
        changes_voters: false,
        power_failures: rng.random_bool(0.7),
        snapshots: [None, Some(20), Some(100)][rng.random_range(0..3)],
    }
}

fn assert_all_seeds_pass(seeds: std::ops::Range<u64>, parameters: impl Fn(u64) -> RunParameters) {
    let failures: Vec<String> = seeds
        .clone()
        .filter_map(|seed| Cluster::run(seed, parameters(seed)).err())
        .map(|run| run.to_string())
        .collect();
    assert!(
        failures.is_empty(),
        "{} of {} seeds fail:\n{}",
        failures.len(),
        seeds.count(),
        failures[..failures.len().min(5)].join("\n")
    );
}

#[test]
fn quorum_without_faults_elects_a_leader_and_commits_records() {
    let without_faults = |voters| RunParameters {
        voters,
        observers: 2,
        fault_period: Duration::from_secs(3),
        lost_per_mille: 0,
        fault_every: None,
        changes_voters: false,
        power_failures: false,
        snapshots: Some(20),
    };
    assert_all_seeds_pass(0..50, |seed| without_faults(1 + (seed % 5) as i32));
}

#[test]
fn invariants_hold_through_crashes_network_partitions_and_power_failures() {
    assert_all_seeds_pass(0..1000, random_parameters);
    for probe in ["quorum_snapshot_fetched", "quorum_log_behind_snapshot", "quorum_log_trimmed"] {
        let times = instrument::reached().get(probe).copied().unwrap_or(0);
        assert!(times >= 100, "{probe}: {times} times in 1,000 runs");
    }
}

#[test]
fn three_voters_stay_safe_and_recover_when_leaders_fail_frequently() {
    let parameters = |_| RunParameters {
        voters: 3,
        observers: 1,
        fault_period: Duration::from_secs(20),
        lost_per_mille: 10,
        fault_every: Some(Duration::from_millis(400)),
        changes_voters: false,
        power_failures: true,
        snapshots: None,
    };
    assert_all_seeds_pass(5000..5200, parameters);
}

#[test]
fn invariants_hold_while_voters_are_added_and_removed() {
    assert_all_seeds_pass(7000..7100, |seed| RunParameters { changes_voters: true, ..random_parameters(seed) });
    for probe in ["quorum_voter_added", "quorum_leader_removed"] {
        let times = instrument::reached().get(probe).copied().unwrap_or(0);
        assert!(times >= 50, "{probe}: {times} times in 100 runs");
    }
}
