//! Nodes that are started with missing, outdated or foreign disks. A new name in `log.dirs` is an empty mount point.

use protocol::messages::ElectLeadersRequest;
use protocol::{ErrorCode, Uuid};

use super::rig::{Rig, Settings, code, run};
use crate::admin::cluster::count;

const MINIMUM: (&str, &str) = ("min.insync.replicas", "2");
const HOME: (&str, &str) = ("metadata.log.dir", "data");
const TWO: Settings = &[("log.dirs", "a,b"), HOME, MINIMUM];
const ONE: Settings = &[MINIMUM];
const WITHOUT_ELR: Settings =
    &[TWO[0], HOME, MINIMUM, ("wavetank.metadata.version", "20"), ("wavetank.eligible.leader.replicas.version", "0")];
const THREE_VOTERS: Settings = &[TWO[0], HOME, MINIMUM, ("controller.quorum.voters", "1@b1:9093,2@b2:9093,3@b3:9093")];
const WITH_SNAPSHOTS: Settings =
    &[TWO[0], HOME, MINIMUM, THREE_VOTERS[3], ("metadata.log.max.record.bytes.between.snapshots", "300")];

const UNMOUNTED: Settings = &[("log.dirs", "empty,b")];
const DROPPED: Settings = &[("log.dirs", "b")];
const NO_METADATA: Settings = &[("metadata.log.dir", "empty")];
const NO_DISKS: Settings = &[("log.dirs", "empty"), NO_METADATA[0]];

/// Pairs of cluster settings and an operator's mistake that hides a broker's first replica.
const CASES: [(Settings, Settings); 6] = [
    (TWO, UNMOUNTED),
    (TWO, DROPPED),
    (TWO, NO_DISKS),
    (ONE, NO_DISKS),
    (WITHOUT_ELR, UNMOUNTED),
    (WITHOUT_ELR, DROPPED),
];

impl Rig {
    async fn await_leader(&self) -> i32 {
        self.until(async || self.leader().await.is_some()).await;
        self.leader().await.expect("waited for")
    }

    pub async fn await_isr(&self, size: usize) {
        let isr = async || self.metadata(1).await.topics.first().map(|it| it.partitions[0].isr_nodes.len());
        self.until(async || isr().await == Some(size)).await;
    }

    /// Writes a record, and waits until followers and checkpoints have it.
    pub async fn append(&self, topic: Uuid) {
        self.until(async || self.produce(self.await_leader().await, topic, 0, 1_000).await.error_code == 0).await;
        self.sleep(600).await;
    }

    pub async fn count_committed(&self, topic: Uuid) -> usize {
        let leader = self.await_leader().await;
        self.sleep(600).await;
        count(self.fetch(leader, topic, 0, "").await.records)
    }

    /// Kills broker 3, and then broker 2 as the last leader.
    async fn kill_both(&self) {
        for id in [3, 2] {
            self.kill(id);
            self.until(async || !self.brokers().await.contains(&id)).await;
        }
    }

    pub async fn restart_and_settle(&self, id: i32, settings: Settings) {
        self.restart(id, settings, false);
        self.sleep(4_000).await;
    }

    async fn elect_unclean(&self) -> ErrorCode {
        let request = ElectLeadersRequest { election_type: 1, topic_partitions: None, ..Default::default() };
        code(self.ask(1, &request).await.replica_election_results[0].partition_result[0].error_code)
    }
}

#[test]
fn a_complete_replica_leads_instead_of_a_last_leader_without_its_log() {
    for (settings, mistake) in CASES {
        run(1, settings, async |rig| {
            let topic = rig.create(&[2, 3]).await;
            rig.append(topic).await;

            // The second time, the original disk returns with an outdated log.
            for (disks, records) in [(mistake, 1), (&[], 2)] {
                rig.kill_both().await;
                rig.restart_and_settle(2, disks).await;
                if records == 1 {
                    assert_eq!(rig.elect_unclean().await, ErrorCode::EligibleLeadersNotAvailable);
                }
                rig.restart(3, &[], false);
                rig.await_isr(2).await;
                assert_eq!(rig.count_committed(topic).await, records, "{settings:?} {mistake:?}");
                rig.append(topic).await;
            }
            assert_eq!(rig.failure(), None);
        });
    }
}

#[test]
fn a_partition_stays_offline_until_the_disk_with_its_last_replica_returns() {
    for (settings, mistake) in CASES {
        run(1, settings, async |rig| {
            let topic = rig.create(&[2, 3]).await;
            rig.set(MINIMUM.0, "1").await;
            rig.kill(3);
            rig.await_isr(1).await;
            rig.append(topic).await;
            rig.set(MINIMUM.0, "2").await;
            rig.kill_both().await;
            rig.restart(3, &[], false);

            // The second start finds the mount point formatted.
            for _ in 0..2 {
                rig.restart_and_settle(2, mistake).await;
                assert_eq!((rig.brokers().await.len(), rig.leader().await), (3, None), "{settings:?} {mistake:?}");
            }
            rig.restart_and_settle(2, &[]).await;
            assert_eq!(rig.count_committed(topic).await, 1, "{settings:?} {mistake:?}");
        });
    }
}

#[test]
fn only_a_requested_unclean_election_accepts_the_loss_of_the_only_replica() {
    for (settings, mistake) in CASES {
        run(1, settings, async |rig| {
            let topic = rig.create(&[2]).await;
            rig.set("unclean.leader.election.enable", "true").await;
            rig.append(topic).await;
            rig.restart_and_settle(2, mistake).await;
            let partition = &rig.metadata(1).await.topics[0].partitions[0];
            assert_eq!((partition.leader_id, &partition.offline_replicas[..]), (-1, &[2][..]));

            assert_eq!(rig.elect_unclean().await, ErrorCode::None);
            rig.append(topic).await;
            rig.restart_and_settle(2, mistake).await;
            assert_eq!(rig.count_committed(topic).await, 1, "{settings:?} {mistake:?}");

            // Mounting the old disk hides the new log, whose offsets would then be assigned again.
            if mistake == NO_DISKS {
                rig.restart_and_settle(2, &[]).await;
                assert_eq!(rig.leader().await, None);
                assert_eq!(rig.elect_unclean().await, ErrorCode::None);
                assert_eq!(rig.count_committed(topic).await, 1);
            }
        });
    }
}

#[test]
fn after_all_brokers_fail_the_replica_that_still_has_its_disk_becomes_leader() {
    run(1, &TWO[..2], async |rig| {
        let topic = rig.create(&[3, 2]).await;
        rig.append(topic).await;
        for (id, disks) in [(1, &[][..]), (2, &[]), (3, UNMOUNTED)] {
            rig.restart(id, disks, false);
        }
        rig.sleep(5_000).await;
        assert_eq!((rig.await_leader().await, rig.count_committed(topic).await), (2, 1));
    });
}

#[test]
fn a_log_removed_by_hand_is_detected_as_missing_even_after_a_clean_shutdown() {
    // A hyphen also matches the checkpoints.
    for (settings, disk, removed) in [(ONE, "data", "orders-0"), (ONE, "data", "-"), (TWO, "a", "-")] {
        run(1, settings, async |rig| {
            let topic = rig.create(&[2, 3]).await;
            rig.append(topic).await;
            rig.shut_down(3).await;
            rig.shut_down(2).await;
            let mut image = rig.world.copy_disk(rig.host(2), disk);
            image.files.retain(|path, _| !path.contains(removed));
            rig.world.restore_disk(rig.host(2), disk, image);

            rig.restart_and_settle(2, &[]).await;
            assert_eq!(rig.leader().await, None);
            rig.restart(3, &[], false);
            rig.await_isr(2).await;
            assert_eq!(rig.count_committed(topic).await, 1);
        });
    }
}

#[test]
fn an_added_empty_disk_does_not_keep_a_new_partition_offline() {
    run(1, TWO, async |rig| {
        rig.kill(2);
        let topic = rig.create(&[2]).await;
        rig.restart_and_settle(2, &[("log.dirs", "a,b,new")]).await;
        rig.append(topic).await;
        assert_eq!(rig.count_committed(topic).await, 1);
    });
}

#[test]
fn a_log_that_was_moved_by_hand_serves_without_an_election() {
    run(1, TWO, async |rig| {
        let topic = rig.create(&[2]).await;
        rig.append(topic).await;
        rig.shut_down(2).await;
        let mut copy = rig.world.copy_disk(rig.host(2), "a");
        copy.files.retain(|path, _| path.starts_with("orders-0/"));
        rig.world.restore_disk(rig.host(2), "empty", copy);

        rig.restart_and_settle(2, UNMOUNTED).await;
        assert_eq!(rig.count_committed(topic).await, 1);
    });
}

#[test]
fn without_directory_ids_the_last_replica_refuses_to_serve_without_its_log() {
    const OLD: Settings = &[TWO[0], HOME, ("wavetank.metadata.version", "14"), WITHOUT_ELR[4]];
    run(1, OLD, async |rig| {
        let topic = rig.create(&[2, 3]).await;
        rig.append(topic).await;
        rig.kill_both().await;
        for _ in 0..2 {
            rig.restart(2, UNMOUNTED, false);
            rig.fails("last in-sync replica of orders-0").await;
        }

        rig.restart_and_settle(3, &[]).await;
        assert_eq!(rig.elect_unclean().await, ErrorCode::None);
        rig.restart(2, UNMOUNTED, false);
        rig.await_isr(2).await;
        assert_eq!(rig.count_committed(topic).await, 1);
    });
}

#[test]
fn a_refused_start_leaves_all_disks_unchanged() {
    run(1, TWO, async |rig| {
        let topic = rig.create(&[1, 3]).await;
        rig.append(topic).await;
        rig.shut_down(3).await;
        rig.shut_down(1).await;
        rig.world.restore_disk(rig.host(1), "foreign", rig.world.copy_disk(rig.host(3), "a"));
        let disks = || ["data", "a", "b", "foreign", "empty"].map(|disk| rig.world.files(rig.host(1), disk));
        let before = disks();

        for (mistake, reason) in [
            (&[("log.dirs", "empty,a,foreign")][..], "belongs to node 3"),
            (&[("cluster.id", "another")], "belongs to cluster"),
            (NO_METADATA, "no other controller has a copy"),
        ] {
            rig.restart(1, mistake, false);
            rig.fails(reason).await;
            assert!(disks() == before, "{mistake:?}");
        }
    });
}

#[test]
fn a_majority_of_empty_controllers_does_not_replace_the_metadata() {
    for (mistake, delay_ms) in [(NO_METADATA, 5_000), (NO_DISKS, 0), (NO_DISKS, 5_000)] {
        for (seed, settings) in [(1, THREE_VOTERS), (2, THREE_VOTERS), (3, THREE_VOTERS), (1, WITH_SNAPSHOTS)] {
            run(seed, settings, async |rig| {
                let topic = rig.create(&[1, 2, 3]).await;
                rig.append(topic).await;
                rig.kill(1);
                let segment = || rig.file(1, "__cluster_metadata-0/00000000000000000000.log");
                let before = segment();

                rig.restart(2, mistake, false);
                rig.restart(3, mistake, false);
                rig.sleep(delay_ms).await;
                rig.restart_and_settle(1, &[]).await;
                assert!(segment() == before, "seed {seed}: {mistake:?} for {delay_ms} ms");

                for id in 1..=3 {
                    rig.restart(id, &[], false);
                }
                rig.sleep(5_000).await;
                rig.await_isr(3).await;
                assert_eq!(rig.count_committed(topic).await, 1);
            });
        }
    }
}

#[test]
fn controllers_with_empty_disks_elect_no_leader_while_one_with_metadata_is_running() {
    for seed in 1..10 {
        run(seed, THREE_VOTERS, async |rig| {
            rig.kill(2);
            rig.kill(3);
            rig.restart(1, &[], false);
            rig.sleep(100).await;
            rig.restart(2, NO_DISKS, false);
            rig.restart_and_settle(3, NO_DISKS).await;

            for id in [2, 3] {
                let files = rig.world.files(rig.host(id), "empty");
                assert!(files.iter().all(|(path, bytes)| !path.ends_with(".log") || bytes.is_empty()), "seed {seed}");
            }
        });
    }
}

#[test]
fn a_controller_with_a_new_disk_rejoins_after_an_outage_of_all_controllers() {
    for (victim, mistake) in [1, 2, 3].into_iter().flat_map(|id| [(id, NO_METADATA), (id, NO_DISKS)]) {
        run(1, THREE_VOTERS, async |rig| {
            let topic = rig.create(&[1, 2, 3]).await;
            rig.append(topic).await;
            for id in 1..=3 {
                rig.restart(id, if id == victim { mistake } else { &[] }, false);
            }
            rig.sleep(6_000).await;
            assert_eq!(rig.failure(), None, "node {victim}: {mistake:?}");
            rig.await_isr(3).await;
            assert_eq!(rig.count_committed(topic).await, 1);
        });
    }
}
