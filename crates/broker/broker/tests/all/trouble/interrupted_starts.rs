//! A node that lacks a log is started, interrupted at any step, and started again. No record may be lost.

use std::sync::Arc;
use std::time::Duration;

use protocol::Uuid;
use tokio::sync::Notify;
use world::{DiskFault, Drive, Lose, ProcessFault};

use super::rig::{Rig, Settings, run};

const MINIMUM: (&str, &str) = ("min.insync.replicas", "2");
const ONE_DISK: Settings = &[MINIMUM];
const TWO_DISKS: Settings = &[MINIMUM, ("log.dirs", "a,b"), ("metadata.log.dir", "data"), ("wavetank.shards", "2")];
const OLD_LEVEL: Settings =
    &[MINIMUM, ("wavetank.metadata.version", "14"), ("wavetank.eligible.leader.replicas.version", "0")];
const LISTED_DIRECTORIES: Settings = &[
    MINIMUM,
    ("controller.quorum.voters", ""),
    ("controller.quorum.bootstrap.servers", "b1:9093,b2:9093,b3:9093"),
    (
        "wavetank.initial.controllers",
        "1@b1:9093:b25lIGRpcmVjdG9yeSAwMQ,2@b2:9093:dHdvIGRpcmVjdG9yeSAwMg,3@b3:9093:dGhyZWUgZGlyZWN0b3J5Mw",
    ),
];

/// How often the test checks for the next step. Every disk write takes longer than this.
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// A start has completed all its steps after this many polls.
const MAX_POLLS: usize = 800;

#[derive(Clone, Copy, Debug)]
enum Interruption {
    Stop,
    Kill,
    PowerLoss,
}

/// These helpers act on node 2.
impl Rig {
    fn delete_files(&self, disk: &str, is_deleted: fn(&str) -> bool) {
        let mut image = self.world.copy_disk(self.host(2), disk);
        image.retain(&|path| !is_deleted(path));
        self.world.restore_disk(self.host(2), disk, image);
    }

    fn file_sizes(&self) -> Vec<(String, u64)> {
        let mut sizes = Vec::new();
        for disk in self.world.devices(self.host(2)) {
            sizes.extend(self.world.list_files(self.host(2), &disk).into_iter().map(|file| (file.path, file.size)));
        }
        sizes
    }

    /// Starts the node, and interrupts it after `steps` changes to its files. Each step of the controller counts, too,
    /// because it changes the node's copy of the metadata log. Returns whether the start had that many steps.
    async fn start_and_interrupt(&self, steps: usize, interruption: Interruption) -> bool {
        let time = Some(2 * POLL_INTERVAL);
        let disk = Drive::all_of(self.host(2));
        let slow = self.world.apply(DiskFault::Slow { disk, read: None, write: time, fsync: time, x: 1 });
        let stop = Arc::new(Notify::new());
        let node = self.start_until(2, Arc::clone(&stop));

        let mut taken = 0;
        let mut before = self.file_sizes();
        for _ in 0..MAX_POLLS {
            if taken == steps {
                break;
            }
            self.world.sleep(POLL_INTERVAL).await;
            let now = self.file_sizes();
            taken += usize::from(now != before);
            before = now;
        }

        match interruption {
            Interruption::Stop => {
                stop.notify_one();
                // A supervisor kills a process that takes too long.
                self.world.timeout(Duration::from_secs(10), node.join()).await;
            }
            Interruption::Kill => {}
            Interruption::PowerLoss => {
                self.world.apply(ProcessFault::PowerOff {
                    hosts: vec![self.host(2)],
                    lose: Lose::Mix,
                    torn_write: None,
                });
            }
        }
        self.kill(2);
        self.world.heal(slow);
        taken == steps
    }
}

/// Deletes files of the last in-sync replica, interrupts its next start at each step, and calls `verify` with the
/// cluster. The other replica, on node 3, is down and has one record.
fn interrupt_each_step(
    settings: Settings,
    disk: &str,
    is_deleted: fn(&str) -> bool,
    verify: impl AsyncFn(&Rig, Uuid) -> bool,
) {
    for interruption in [Interruption::Stop, Interruption::Kill, Interruption::PowerLoss] {
        for steps in 0.. {
            let has_more_steps = run(steps as u64 + 1, settings, async |rig| {
                let topic = rig.create(&[2, 3]).await;
                rig.append(topic).await;
                rig.kill(3);
                rig.await_isr(1).await;
                rig.kill(2);
                rig.sleep(2_000).await;
                rig.delete_files(disk, is_deleted);

                let has_more_steps = rig.start_and_interrupt(steps, interruption).await;
                assert!(verify(rig, topic).await, "{interruption:?} after {steps} steps");
                has_more_steps
            });
            if !has_more_steps {
                assert!(steps > 2, "the start took only {steps} steps");
                break;
            }
        }
    }
}

async fn keeps_the_record(rig: &Rig, topic: Uuid) -> bool {
    rig.restart_and_settle(2, &[]).await;
    rig.restart(3, &[], false);
    rig.sleep(3_000).await;
    rig.await_isr(2).await;
    rig.count_committed(topic).await == 1
}

fn is_of_partition(path: &str) -> bool {
    path.starts_with("orders-0/")
}

#[test]
fn a_removed_partition_directory_is_noticed_after_any_interruption() {
    interrupt_each_step(ONE_DISK, "data", is_of_partition, keeps_the_record);
}

#[test]
fn an_emptied_directory_is_noticed_after_any_interruption() {
    interrupt_each_step(ONE_DISK, "data", |path| path != "meta.properties", keeps_the_record);
    interrupt_each_step(TWO_DISKS, "a", |path| path != "meta.properties", keeps_the_record);
}

#[test]
fn an_unmounted_disk_is_noticed_after_any_interruption() {
    interrupt_each_step(TWO_DISKS, "a", |_| true, keeps_the_record);
}

#[test]
fn an_unmounted_disk_with_a_listed_id_is_noticed_after_any_interruption() {
    interrupt_each_step(LISTED_DIRECTORIES, "data", |_| true, keeps_the_record);
}

#[test]
fn without_directory_ids_every_start_is_refused() {
    interrupt_each_step(OLD_LEVEL, "data", is_of_partition, async |rig, _| {
        rig.failure();
        rig.restart_and_settle(2, &[]).await;
        rig.failure().is_some_and(|why| why.contains("last in-sync replica of orders-0"))
    });
}

#[test]
fn an_unclean_election_never_picks_a_replica_that_has_not_recovered_its_missing_log() {
    for starts in 1..=2 {
        run(starts, ONE_DISK, async |rig| {
            let topic = rig.create(&[2, 3]).await;
            rig.set("unclean.leader.election.enable", "true").await;
            rig.append(topic).await;
            rig.kill(2);
            rig.until(async || rig.leader().await == Some(3)).await;
            rig.delete_files("data", is_of_partition);

            // The leader is dead but still has a session, so node 2 creates an empty log.
            rig.kill(3);
            for _ in 0..starts {
                rig.restart_and_settle(2, &[]).await;
                assert!(rig.file_sizes().iter().any(|(path, _)| is_of_partition(path)));
                assert_eq!(rig.leader().await, None, "{starts} starts");
            }

            rig.restart(3, &[], false);
            rig.await_isr(2).await;
            assert_eq!(rig.count_committed(topic).await, 1);
        });
    }
}
