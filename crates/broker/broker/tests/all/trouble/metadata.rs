//! Disk errors and corruption in the metadata log. A node must either have the right metadata, or fail with the reason.

use broker::quorum::UnsupportedMetadata;
use protocol::ErrorCode;
use protocol::batch::Batches;
use protocol::messages::DescribeQuorumRequest;
use runtime::{Address, OpenMode};
use transport::client::{Channel, ChannelOptions, ClientOptions};
use world::{ProcessFault, Which};

use super::rig::{ALWAYS, FSYNCS, READS, Rig, Settings, WRITES, damage, run};

const FIRST: &str = "__cluster_metadata-0/00000000000000000000.log";
const LOGS: &str = "__cluster_metadata-0/*.log";
const TOPICS: usize = 8;

/// Settings with which snapshots soon replace the log.
const SNAPSHOTS: Settings = &[
    ("metadata.log.segment.bytes", "1024"),
    ("metadata.log.max.record.bytes.between.snapshots", "500"),
    ("metadata.max.retention.bytes", "0"),
];

impl Rig {
    /// Changes the metadata while node 3 is down.
    async fn leave_behind(&self) {
        self.kill(3);
        for number in 0..TOPICS {
            assert_eq!(self.create_more(1, &format!("t{number}"), 1).await, ErrorCode::None);
        }
    }

    /// Returns the reason if a node has failed. Otherwise waits until node 3 knows all topics.
    async fn outcome(&self) -> Option<String> {
        self.sleep(6_000).await;
        let failure = self.failure();
        if failure.is_none() && self.channels[2].connection().await.is_ok() {
            assert_eq!(self.metadata(3).await.topics, self.metadata(1).await.topics);
        }
        failure
    }
}

#[test]
fn a_disk_error_during_metadata_catch_up_is_reported_and_a_restart_recovers() {
    let mut failures = Vec::new();
    for (failing, files, settings) in [(READS, LOGS, &[][..]), (WRITES, "*.checkpoint*", SNAPSHOTS)] {
        for nth in 1..7 {
            failures.extend(run(nth, settings, async |rig| {
                rig.leave_behind().await;
                let fault = rig.of_files(3, files, |disk| failing(disk, Which::Nth(nth)));
                rig.restart(3, &[], true);
                let failure = rig.outcome().await;
                rig.world.heal(fault);
                rig.restart(3, &[], true);
                assert_eq!((rig.outcome().await, rig.brokers().await), (None, vec![1, 2, 3]));
                failure
            }));
        }
    }
    assert!(failures.iter().all(|why| why.contains("os error 5")), "{failures:#?}");
    for reason in ["snapshot cannot be stored", "the record at offset"] {
        assert!(failures.iter().any(|why| why.contains(reason)), "{reason}: {failures:#?}");
    }
}

#[test]
fn a_metadata_change_may_be_larger_than_a_segment() {
    run(1, SNAPSHOTS, async |rig| {
        assert_eq!(rig.create_more(1, "wide", 40).await, ErrorCode::None);
        assert_eq!(rig.create_more(1, "next", 1).await, ErrorCode::None);
        assert_eq!((rig.outcome().await, rig.brokers().await), (None, vec![1, 2, 3]));
    });
}

#[test]
fn a_node_catches_up_on_metadata_despite_a_slow_disk() {
    run(1, SNAPSHOTS, async |rig| {
        rig.leave_behind().await;
        rig.slow(3, "__cluster_metadata-0", 300);
        rig.restart(3, &[], true);
        rig.until(async || rig.brokers().await == [1, 2, 3]).await;
        assert_eq!(rig.outcome().await, None);
    });
}

#[test]
fn a_node_catches_up_although_the_controllers_snapshot_is_corrupt() {
    run(1, SNAPSHOTS, async |rig| {
        rig.leave_behind().await;
        let disk = rig.restart(1, &[], true).disk("data");
        rig.sleep(3_000).await;
        for path in rig.world.files(rig.host(1), "data").keys().filter(|path| path.ends_with(".checkpoint")) {
            let file = disk.open(path, OpenMode::Existing).await.expect("it was listed");
            disk.write_at(&file, 200, vec![0xee; 4].into()).await.expect("a sound disk");
        }
        rig.restart(3, &[], true);
        // The controller eventually writes another snapshot.
        rig.until(async || rig.brokers().await == [1, 2, 3]).await;
        assert_eq!(rig.outcome().await, None);
    });
}

#[test]
fn a_node_fails_if_its_metadata_log_is_corrupted_between_recovery_and_replay() {
    for (change, why) in [
        (Some((0, (5, 1))), "offsets 65536 to 65536 do not belong here"),
        (Some((0, (7, 1))), "offsets 1 to 1 do not belong here"),
        (Some((1, (70, 0xee))), "crc is"),
        (None, "metadata cannot be read"),
    ] {
        run(1, &[], async |rig| {
            let paused = rig.world.apply(ProcessFault::Pause(rig.host(1)));
            let process = rig.restart(3, &[], true);
            rig.sleep(100).await;
            match change {
                Some((batch, change)) => damage(&process, FIRST, batch, change).await,
                None => _ = rig.of_files(3, LOGS, |disk| READS(disk, ALWAYS)),
            }
            rig.world.heal(paused);
            rig.fails(why).await;
        });
    }
}

#[test]
fn two_concurrent_upgrades_of_kraft_version_fail_no_node() {
    run(1, &[], async |rig| {
        rig.slow(1, LOGS, 100);
        futures_util::future::join(rig.raise_at(2, "kraft.version", 1), rig.raise_at(3, "kraft.version", 1)).await;
        assert_eq!(rig.outcome().await, None);
    });
}

#[test]
fn no_node_accepts_corrupt_metadata_from_the_controller() {
    for (change, why) in [
        (Some((7, 0)), Some("the metadata log is damaged")),
        (Some((15, 0)), Some("a batch of epoch 0 after one of epoch 1")),
        (None, None),
    ] {
        run(1, &[], async |rig| {
            rig.leave_behind().await;
            // After a restart the controller must read the records that other nodes lack from its disk.
            let controller = rig.restart(1, &[], true);
            let lacking = Batches::new(rig.file(3, FIRST).into()).count();
            rig.until(async || rig.brokers().await.contains(&1)).await;
            match change {
                Some(change) => damage(&controller, FIRST, lacking + 2, change).await,
                None => _ = rig.of_files(1, LOGS, |disk| READS(disk, Which::Nth(1))),
            }
            rig.restart(3, &[], true);
            match why {
                Some(why) => rig.fails(why).await,
                None => assert_eq!(rig.outcome().await, None, "a read is repeated"),
            }
        });
    }
}

#[test]
fn the_controller_recovers_from_a_disk_that_fills_up_at_any_point() {
    for after in (0..1_200).step_by(80) {
        run(1, SNAPSHOTS, async |rig| {
            let full = rig.fill(1, after);
            let heal = async {
                rig.sleep(3_000).await;
                rig.world.heal(full);
            };
            futures_util::future::join(rig.create_more(2, "more", 9), heal).await;
            assert_eq!(rig.outcome().await, None, "{after}");
            assert_eq!(rig.create_more(2, "later", 1).await, ErrorCode::None, "{after}");
        });
    }
}

#[test]
fn describe_quorum_fails_after_the_metadata_log_has_failed() {
    run(1, &[], async |rig| {
        rig.restart(1, &[], false);
        rig.sleep(1_000).await;
        rig.of_files(1, LOGS, |disk| FSYNCS(disk, ALWAYS));
        rig.fails("the metadata log").await;
        let channel = Channel::new(&rig.client, Address::new("b1", 9093), ChannelOptions::new(ClientOptions::new("t")));
        assert!(channel.connection().await.is_ok() && channel.send(DescribeQuorumRequest::default()).await.is_err());
    });
}

#[test]
fn the_error_advice_distinguishes_a_metadata_version_that_is_too_old_from_one_that_is_too_new() {
    assert!(UnsupportedMetadata::Level { level: 1 }.advice().starts_with("raise it"));
    assert!(UnsupportedMetadata::Level { level: i16::MAX }.advice().starts_with("a newer release"));
}

#[test]
fn an_obsolete_segment_that_cannot_be_deleted_does_not_stop_the_node() {
    const LATE: Settings = &[
        ("log.segment.bytes", "2048"),
        ("log.initial.task.delay.ms", "100"),
        ("log.retention.check.interval.ms", "100"),
        ("log.retention.ms", "-1"),
        ("log.segment.delete.delay.ms", "2000"),
    ];
    run(1, LATE, async |rig| {
        let id = rig.create(&[2]).await;
        for _ in 0..2 {
            rig.produce(2, id, 0, 1_500).await;
        }
        rig.set("retention.bytes", "1500").await;
        rig.sleep(500).await;
        rig.of_files(2, "orders-0/*.deleted", |disk| WRITES(disk, ALWAYS));
        assert_eq!(rig.outcome().await, None);
        assert!(rig.world.files(rig.host(2), "data").keys().any(|path| path.ends_with(".log.deleted")));
    });
}
