//! The random runs must detect a historical Kafka bug when it is injected. This test has a binary of its own, because
//! an injected bug applies to the whole process.

#[path = "all/cluster/mod.rs"]
mod cluster;

use std::time::Duration;

use cluster::{Cluster, RunParameters, Violation};

/// Whether a violation is one that the bug can cause: two leaders in an epoch, or the loss of a leader's records.
fn is_symptom_of_bug(violation: &Violation) -> bool {
    match violation {
        Violation::Diverged { .. }
        | Violation::Misplaced { .. }
        | Violation::TwoLeaders { .. }
        | Violation::NotDurable { .. }
        | Violation::NothingCommitted { .. } => true,
        // `Effect::Fatal` has only a sentence.
        Violation::Fatal { why, .. } => {
            ["where", "truncate", "committed", "two leaders"].iter().any(|word| why.contains(word))
        }
        _ => false,
    }
}

#[test]
fn random_runs_detect_a_leader_that_resumes_its_epoch_after_a_restart() {
    instrument::plant("restart_as_leader");
    let parameters = RunParameters {
        voters: 3,
        observers: 0,
        fault_period: Duration::from_secs(20),
        lost_per_mille: 0,
        fault_every: Some(Duration::from_millis(1500)),
        power_failures: true,
        snapshots: None,
        changes_voters: false,
    };
    let caught: Vec<_> = (0..50).filter_map(|seed| Cluster::run(seed, parameters).err()).collect();
    let kinds =
        caught.iter().map(|run| run.to_string().chars().take(160).collect::<String>()).collect::<Vec<_>>().join("\n");
    assert!(caught.len() >= 8, "KAFKA-10527 shows in only {} of 50 runs:\n{kinds}", caught.len());
    assert!(caught.iter().any(|run| is_symptom_of_bug(&run.violation)), "caught for another reason: {}", caught[0]);
}
