//! The files of the metadata log fail or rot. A node has the right metadata then, or it fails and says why.

use broker::quorum::Unknown;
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

/// Snapshots soon take the place of the log.
const SNAPSHOTS: Settings = &[
    ("metadata.log.segment.bytes", "1024"),
    ("metadata.log.max.record.bytes.between.snapshots", "500"),
    ("metadata.max.retention.bytes", "0"),
];

impl Rig {
    /// The cluster changes while node 3 is down.
    async fn leave_behind(&self) {
        self.kill(3);
        for number in 0..TOPICS {
            assert_eq!(self.create_more(1, &format!("t{number}"), 1).await, ErrorCode::None);
        }
    }

    /// Why a node has failed. Otherwise node 3 must get all topics.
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
fn a_node_that_catches_up_names_each_error_of_its_disk_and_recovers() {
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
fn a_change_may_be_larger_than_a_segment() {
    run(1, SNAPSHOTS, async |rig| {
        assert_eq!(rig.create_more(1, "wide", 40).await, ErrorCode::None);
        assert_eq!(rig.create_more(1, "next", 1).await, ErrorCode::None);
        assert_eq!((rig.outcome().await, rig.brokers().await), (None, vec![1, 2, 3]));
    });
}

#[test]
fn a_node_catches_up_through_a_slow_disk() {
    run(1, SNAPSHOTS, async |rig| {
        rig.leave_behind().await;
        rig.slow(3, "__cluster_metadata-0", 300);
        rig.restart(3, &[], true);
        rig.until(async || rig.brokers().await == [1, 2, 3]).await;
        assert_eq!(rig.outcome().await, None);
    });
}

#[test]
fn a_node_catches_up_behind_a_damaged_snapshot() {
    run(1, SNAPSHOTS, async |rig| {
        rig.leave_behind().await;
        let disk = rig.restart(1, &[], true).disk("data");
        rig.sleep(3_000).await;
        for path in rig.world.files(rig.host(1), "data").keys().filter(|path| path.ends_with(".checkpoint")) {
            let file = disk.open(path, OpenMode::Existing).await.expect("it was listed");
            disk.write_at(&file, 200, vec![0xee; 4].into()).await.expect("a sound disk");
        }
        rig.restart(3, &[], true);
        // The controller writes another snapshot in time.
        rig.until(async || rig.brokers().await == [1, 2, 3]).await;
        assert_eq!(rig.outcome().await, None);
    });
}

#[test]
fn damage_between_the_start_and_the_commit_stops_a_node() {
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
fn two_requests_to_name_the_voters_name_them_once() {
    run(1, &[], async |rig| {
        rig.slow(1, LOGS, 100);
        futures_util::future::join(rig.raise_at(2, "kraft.version", 1), rig.raise_at(3, "kraft.version", 1)).await;
        assert_eq!(rig.outcome().await, None);
    });
}

#[test]
fn no_node_takes_damaged_metadata_from_the_controller() {
    for (change, why) in [
        (Some((7, 0)), Some("the metadata log is damaged")),
        (Some((15, 0)), Some("a batch of epoch 0 after one of epoch 1")),
        (None, None),
    ] {
        run(1, &[], async |rig| {
            rig.leave_behind().await;
            // The next process reads from the disk what other nodes lack.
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
fn the_controller_goes_on_wherever_its_disk_has_filled_up() {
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
fn a_quorum_that_has_failed_describes_nothing() {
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
fn the_advice_tells_a_level_that_is_too_old_from_one_that_is_too_new() {
    assert!(Unknown::Level { level: 1 }.advice().starts_with("raise it"));
    assert!(Unknown::Level { level: i16::MAX }.advice().starts_with("a newer release"));
}

#[test]
fn a_file_that_cannot_be_removed_stops_no_node() {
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
