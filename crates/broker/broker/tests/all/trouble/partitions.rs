//! Partitions whose disk is full, fails or is slow while they are opened, changed, removed or closed.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use protocol::ErrorCode;
use protocol::batch::{BatchBuilder, Batches, Codec};
use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest};
use runtime::Observation;
use world::{ProcessFault, Which};

use super::rig::{ALWAYS, FSYNCS, WRITES, code, damage, run};
use crate::admin::cluster::{TOPIC, count};

const FIRST: &str = "orders-0/00000000000000000000.log";

#[test]
fn a_leader_that_cannot_store_its_epoch_on_a_full_disk_serves_once_space_is_free() {
    let no_checkpoints = &[
        ("replica.high.watermark.checkpoint.interval.ms", "3600000"),
        ("log.flush.offset.checkpoint.interval.ms", "3600000"),
    ];
    run(1, no_checkpoints, async |rig| {
        let id = rig.create(&[3, 2]).await;
        // The disk fills up when the broker has learned that it leads, and before it has written its epoch.
        let fault = rig.slow(2, "orders-0/leader-epoch-checkpoint*", 500);
        rig.stop(3);
        rig.until(async || rig.leader().await == Some(2)).await;
        rig.sleep(50).await;
        let full = rig.fill(2, 0);
        rig.sleep(700).await;
        for fault in [full, fault] {
            rig.world.heal(fault);
        }
        rig.until(async || rig.produce(2, id, 0, 10).await.error_code == 0).await;
        assert_eq!(rig.failure(), None);
    });
}

#[test]
fn a_follower_on_a_full_and_slow_disk_catches_up_once_the_disk_recovers() {
    run(1, &[], async |rig| {
        let id = rig.create(&[2, 3]).await;
        rig.produce(2, id, 0, 10).await;
        let faults = [rig.fill(3, 2_000), rig.slow(3, "orders-0/*", 400)];
        rig.produce(2, id, 0, 5_000).await;
        for fault in faults {
            rig.world.heal(fault);
        }
        rig.until(async || rig.file(3, FIRST) == rig.file(2, FIRST)).await;
    });
}

#[test]
fn a_replica_created_on_a_full_disk_is_offline_and_can_be_deleted() {
    run(1, &[], async |rig| {
        // The replica is assigned, and the disk is full before its first file is written.
        let slow = rig.slow(2, "orders-0*", 300);
        rig.create(&[2]).await;
        let full = rig.fill(2, 0);
        rig.sleep(1_000).await;
        rig.world.heal(slow);
        rig.sleep(1_000).await;
        let dir = rig.ask(2, &DescribeLogDirsRequest { topics: None, ..Default::default() }).await.results.remove(0);
        assert_eq!(dir.topics, []);
        let topics = vec![AlterReplicaLogDirTopic { name: TOPIC.into(), partitions: vec![0], ..Default::default() }];
        let dirs = vec![AlterReplicaLogDir { path: dir.log_dir, topics, ..Default::default() }];
        let moved = rig.ask(2, &AlterReplicaLogDirsRequest { dirs, ..Default::default() }).await;
        assert_eq!(code(moved.results[0].partitions[0].error_code), ErrorCode::KafkaStorageError);
        rig.delete_topic().await;
        rig.world.heal(full);
        rig.sleep(3_000).await;
        assert_eq!((rig.failure(), rig.directories(2)), (None, Vec::new()));
    });
}

#[test]
fn a_topic_can_be_recreated_and_deleted_while_its_old_directory_is_being_removed() {
    run(1, &[], async |rig| {
        rig.create(&[2]).await;
        rig.sleep(100).await;
        rig.slow(2, "orders-0*", 2_000);
        rig.delete_topic().await;
        rig.create(&[2]).await;
        rig.delete_topic().await;
        rig.until(async || rig.directories(2).is_empty()).await;
        assert_eq!(rig.failure(), None);
    });
}

#[test]
fn failing_to_rename_a_deleted_partition_stops_the_node_but_failing_to_remove_it_does_not() {
    for (files, nth, fails) in [("orders-0*", 1, true), ("*-delete", 2, false), ("*-delete", 1, true)] {
        run(1, &[], async |rig| {
            rig.create(&[2]).await;
            rig.sleep(100).await;
            rig.of_files(2, files, |disk| WRITES(disk, Which::Nth(nth)));
            rig.delete_topic().await;
            rig.sleep(2_000).await;
            assert_eq!((rig.failure().is_some(), rig.directories(2).len()), (fails, 1), "{files} {nth}");
        });
    }
}

#[test]
fn a_waiting_delete_records_request_fails_when_its_topic_is_deleted() {
    // The request waits for the leader's checkpoint, or for the follower.
    for replicas in [&[2][..], &[2, 3]] {
        run(1, &[], async |rig| {
            let id = rig.create(replicas).await;
            rig.produce(2, id, 0, 10).await;
            rig.slow(2, "log-start-offset-checkpoint*", 1_000);
            rig.world.apply(ProcessFault::Pause(rig.host(3)));
            let ((error, _), ()) =
                futures_util::future::join(rig.delete_records(2, 1, 5_000), rig.delete_topic()).await;
            assert_eq!(error, ErrorCode::UnknownTopicOrPartition);
        });
    }
}

#[test]
fn a_partition_whose_log_has_failed_refuses_writes() {
    run(1, &[], async |rig| {
        rig.restart(2, &[], false);
        rig.sleep(4_000).await;
        let id = rig.create(&[2, 3]).await;
        assert_eq!(rig.delete_records(1, 0, 1_000).await.0, ErrorCode::NotLeaderOrFollower, "it has no replica");
        rig.produce(2, id, 0, 10).await;
        rig.world.apply(ProcessFault::Pause(rig.host(3)));
        rig.of_files(2, "orders-0/*", |disk| FSYNCS(disk, ALWAYS));
        // The new log start offset is written to the leader epoch checkpoint.
        assert_eq!(rig.delete_records(2, 1, 5_000).await.0, ErrorCode::KafkaStorageError);
        assert_eq!(code(rig.produce(2, id, 0, 10).await.error_code), ErrorCode::NotLeaderOrFollower);
        rig.fails("log of orders/0").await;
    });
}

#[test]
fn a_stop_after_a_failure_skips_controlled_shutdown_and_writes_no_clean_shutdown_marker() {
    for has_controller in [true, false] {
        run(1, &[], async |rig| {
            rig.restart(2, &[], true);
            rig.sleep(4_000).await;
            let id = rig.create(&[2]).await;
            let has_stopped = Arc::new(AtomicBool::new(false));
            let seen = Arc::clone(&has_stopped);
            rig.world.on_event(Box::new(move |event| {
                seen.fetch_or(matches!(event.what, Observation::BrokerStopped), Relaxed);
            }));
            if !has_controller {
                rig.kill(1);
            }
            // This failure is reported once only.
            rig.of_files(2, "replication-offset-checkpoint*", |disk| WRITES(disk, Which::Nth(1)));
            rig.produce(2, id, 0, 10).await;
            rig.fails("checkpoint").await;
            rig.sleep(1_000).await;
            assert!(has_stopped.load(Relaxed), "it still waits");
            assert!(rig.file(2, ".kafka_cleanshutdown").is_empty(), "the next start would skip recovery");
        });
    }
}

#[test]
fn a_node_that_is_stopped_while_it_opens_many_logs_on_a_slow_disk_starts_again() {
    run(1, &[], async |rig| {
        rig.create(&[2]).await;
        let slow = rig.slow(2, "m*", 3_000);
        assert_eq!(rig.create_more(1, "many", 450).await, ErrorCode::None);
        rig.sleep(100).await;
        rig.stop(2);
        rig.until(async || !rig.file(2, ".kafka_cleanshutdown").is_empty() || rig.world.now().0 > 20_000_000_000).await;
        rig.world.heal(slow);
        rig.restart(2, &[], true);
        rig.until(async || rig.metadata(1).await.topics[0].partitions.iter().all(|it| it.leader_id > 0)).await;
        assert_eq!(rig.failure(), None);
    });
}

#[test]
fn a_node_serves_even_if_it_cannot_write_its_disk_space_reserve() {
    run(1, &[], async |rig| {
        rig.of_files(3, "__cluster_metadata-0/*reserve*", |disk| WRITES(disk, ALWAYS));
        rig.restart(3, &[("wavetank.disk.reserve.bytes", "131072")], true);
        rig.sleep(4_000).await;
        let id = rig.create(&[3]).await;
        assert_eq!((rig.produce(3, id, 0, 10).await.error_code, rig.failure()), (0, None));
    });
}

#[test]
fn a_follower_replicates_only_up_to_a_batch_whose_corrupt_offset_goes_backwards() {
    run(1, &[], async |rig| {
        // Either side of the overlap may be wrong, so the leader sends nothing until its repair is overdue.
        let leader = rig.restart(2, &[("replica.lag.time.max.ms", "2000")], true);
        rig.sleep(4_000).await;
        let id = rig.create(&[2, 3]).await;
        rig.shut_down(3).await;
        for _ in 0..5 {
            assert_eq!(rig.produce(2, id, 0, 10).await.error_code, 0);
        }
        damage(&leader, FIRST, 2, (7, 0)).await;
        rig.restart(3, &[], true);
        rig.sleep(8_000).await;
        assert_eq!(rig.metadata(1).await.topics[0].partitions[0].isr_nodes, [2]);
        let log = rig.file(2, FIRST);
        assert_eq!((rig.file(3, FIRST), rig.failure()), (log[..log.len() / 5 * 2].to_vec(), None));
    });
}

#[test]
fn compaction_removes_records_without_keys_and_stops_when_the_topic_is_deleted() {
    const SLOW_CLEANER: &[(&str, &str)] = &[
        ("log.segment.bytes", "2048"),
        ("log.cleaner.backoff.ms", "100"),
        ("log.cleaner.io.max.bytes.per.second", "2000"),
    ];
    for is_deleted in [false, true] {
        run(1, SLOW_CLEANER, async |rig| {
            let id = rig.create(&[2]).await;
            for _ in 0..3 {
                rig.write(2, id, 0, BatchBuilder::new(Codec::None), 1_500).await;
            }
            rig.set("cleanup.policy", "compact").await;
            if is_deleted {
                rig.sleep(300).await;
                rig.delete_topic().await;
                rig.sleep(10_000).await;
                assert_eq!((rig.failure(), rig.directories(2)), (None, Vec::new()));
            } else {
                rig.until(async || count(Some(rig.file(2, FIRST).into())) == 0).await;
                assert!(Batches::new(rig.fetch(2, id, 2, "").await.records.expect("records")).next().is_some());
            }
        });
    }
}
