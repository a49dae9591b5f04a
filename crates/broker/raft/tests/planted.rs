//! The random runs find historical bugs that are planted. This test has a binary of its own, because an injected bug
//! applies to the whole process.

#[path = "all/cluster/mod.rs"]
mod cluster;

use std::time::Duration;

use cluster::{Cluster, Life, Violation};

/// Whether a violation is one that two leaders of an epoch, or the loss of a leader's records, leads to.
fn is_telling(violation: &Violation) -> bool {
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
fn a_leader_that_restarts_as_leader_is_caught() {
    instrument::plant("restart_as_leader");
    let life = Life {
        voters: 3,
        observers: 0,
        chaos: Duration::from_secs(20),
        lost: 0,
        fault_every: Some(Duration::from_millis(1500)),
        power: true,
        snapshots: None,
        changes: false,
    };
    let caught: Vec<_> = (0..50).filter_map(|seed| Cluster::run(seed, life).err()).collect();
    let kinds =
        caught.iter().map(|run| run.to_string().chars().take(160).collect::<String>()).collect::<Vec<_>>().join("\n");
    assert!(caught.len() >= 8, "KAFKA-10527 shows in {} of 50 lives only:\n{kinds}", caught.len());
    assert!(caught.iter().any(|run| is_telling(&run.violation)), "caught for another reason: {}", caught[0]);
}
