//! The metadata quorum in the world, with its real storage and transport: it elects, replicates, and survives kills,
//! cuts and power failures, while the quorum's checkers find nothing.

use std::time::Duration;

use crate::quorum_cluster::Cluster;
use protocol::NodeId;
use world::World;

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

#[test]
fn every_image_gets_what_the_leader_writes() {
    World::run(1, |world| async move {
        let cluster = Cluster::start(&world);
        cluster.wait_for_leader().await;
        world.sleep(seconds(3)).await;
        let epoch = cluster.epoch();
        world.sleep(seconds(3)).await;
        assert_eq!(cluster.epoch(), epoch, "an undisturbed quorum elects again");
        assert!(cluster.acknowledged() > 100, "{} acknowledged", cluster.acknowledged());
        let sizes: Vec<usize> = cluster.seen.lock().unwrap().images.values().map(|image| image.len()).collect();
        assert_eq!(sizes.len(), 4);
        assert!(sizes.iter().all(|size| *size > 100), "an image lags: {sizes:?}");
        assert_eq!(cluster.disagreement(), None);
        assert_eq!(cluster.violations(), Vec::<String>::new());
    });
}

#[test]
fn a_killed_leader_is_replaced_within_two_rounds() {
    World::run(2, |world| async move {
        let cluster = Cluster::start(&world);
        let first = cluster.wait_for_leader().await;
        world.sleep(seconds(1)).await;
        let before = cluster.acknowledged();
        cluster.down(first, false);
        // The fetch timeout of 600 ms, and two rounds of 2 x 600 + 600 ms.
        world.sleep(Duration::from_millis(600 + 2 * 1800)).await;
        let second = cluster.leader().expect("a new leader");
        assert_ne!(second, first);
        cluster.up(first);
        world.sleep(seconds(3)).await;
        assert_eq!(cluster.leader(), Some(second), "the old leader disturbs no other node");
        assert!(cluster.acknowledged() > before + 50);
        assert_eq!(cluster.disagreement(), None);
        assert_eq!(cluster.violations(), Vec::<String>::new());
    });
}

#[test]
fn a_power_failure_of_all_loses_no_committed_record() {
    World::run(3, |world| async move {
        let cluster = Cluster::start(&world);
        cluster.wait_for_leader().await;
        world.sleep(seconds(2)).await;
        let ids: Vec<NodeId> = cluster.hosts.iter().map(|(id, _)| *id).collect();
        for id in &ids {
            cluster.down(*id, true);
        }
        let before = cluster.acknowledged();
        world.sleep(seconds(1)).await;
        for id in &ids {
            cluster.up(*id);
        }
        cluster.wait_for_leader().await;
        world.sleep(seconds(2)).await;
        assert!(cluster.acknowledged() > before);
        assert_eq!(cluster.disagreement(), None);
        assert_eq!(cluster.violations(), Vec::<String>::new());
    });
}

#[test]
fn guarantees_hold_during_random_faults() {
    let mut failures = Vec::new();
    for seed in 100..125 {
        let failure = World::run(seed, |world| async move {
            let cluster = Cluster::start(&world);
            cluster.chaos(seconds(15), true).await;
            let before = cluster.acknowledged();
            world.sleep(seconds(15)).await;
            let mut found = cluster.violations();
            found.extend(cluster.disagreement());
            if cluster.leader().is_none() || cluster.acknowledged() <= before {
                found.push("no progress after healing".to_owned());
            }
            (!found.is_empty()).then(|| format!("seed {seed}: {found:?}"))
        });
        failures.extend(failure);
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn leaders_that_restart_after_a_power_failure_are_safe() {
    for seed in 1..11 {
        World::run(seed, |world| async move {
            let cluster = Cluster::start(&world);
            cluster.lose_leaders_with_slow_disks().await;
            world.sleep(seconds(3)).await;
            assert_eq!(cluster.violations(), Vec::<String>::new(), "seed {seed}");
            assert_eq!(cluster.disagreement(), None, "seed {seed}");
        });
    }
}
