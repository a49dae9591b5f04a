//! Thousands of random runs of small quorums: no promise is ever broken, and every quorum has a leader after its faults
//! are healed.

use std::time::Duration;

use crate::cluster::{Cluster, Life};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The parameters of a run, drawn from a seed.
fn draw(seed: u64) -> Life {
    let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0x11fe);
    Life {
        voters: [1, 2, 3, 3, 3, 4, 5, 5][rng.random_range(0..8)],
        observers: rng.random_range(0..3),
        chaos: Duration::from_secs(rng.random_range(5..20)),
        lost: [0, 0, 10, 100][rng.random_range(0..4)],
        fault_every: Some(Duration::from_millis([200, 500, 1500][rng.random_range(0..3)])),
        changes: false,
        power: rng.random_bool(0.7),
        snapshots: [None, Some(20), Some(100)][rng.random_range(0..3)],
    }
}

fn all_hold(seeds: std::ops::Range<u64>, life: impl Fn(u64) -> Life) {
    let failures: Vec<String> =
        seeds.clone().filter_map(|seed| Cluster::run(seed, life(seed)).err()).map(|run| run.to_string()).collect();
    assert!(
        failures.is_empty(),
        "{} of {} seeds fail:\n{}",
        failures.len(),
        seeds.count(),
        failures[..failures.len().min(5)].join("\n")
    );
}

#[test]
fn a_quorum_without_faults_elects_once_and_commits() {
    let calm = |voters| Life {
        voters,
        observers: 2,
        chaos: Duration::from_secs(3),
        lost: 0,
        fault_every: None,
        changes: false,
        power: false,
        snapshots: Some(20),
    };
    all_hold(0..50, |seed| calm(1 + (seed % 5) as i32));
}

#[test]
fn promises_hold_through_crashes_cuts_and_power_failures() {
    all_hold(0..1000, draw);
    for rare in ["quorum_snapshot_fetched", "quorum_log_behind_snapshot", "quorum_log_trimmed"] {
        let times = instrument::reached().get(rare).copied().unwrap_or(0);
        assert!(times >= 100, "{rare}: {times} times in 1,000 lives");
    }
}

#[test]
fn three_voters_survive_ever_failing_leaders() {
    let life = |_| Life {
        voters: 3,
        observers: 1,
        chaos: Duration::from_secs(20),
        lost: 10,
        fault_every: Some(Duration::from_millis(400)),
        changes: false,
        power: true,
        snapshots: None,
    };
    all_hold(5000..5200, life);
}

#[test]
fn promises_hold_while_the_voters_change() {
    all_hold(7000..7100, |seed| Life { changes: true, ..draw(seed) });
    for rare in ["quorum_voter_added", "quorum_leader_removed"] {
        let times = instrument::reached().get(rare).copied().unwrap_or(0);
        assert!(times >= 50, "{rare}: {times} times in 100 lives");
    }
}
