//! Brokers with several log directories: placement, the failure of one, and moves between them.

use std::time::Duration;

use futures_util::future::join;
use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest};
use protocol::{ErrorCode, Uuid};
use world::{DiskFault, Drive, FaultId, Lose, ProcessFault};

use super::rig::{ALWAYS, FSYNCS, READS, Rig, Settings, WRITES, code, run};
use crate::admin::cluster::{TOPIC, count};

const TWO: Settings = &[("log.dirs", "a,b"), ("metadata.log.dir", "data"), ("log.flush.interval.messages", "1")];
const BROKER: i8 = 4;
const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// These helpers act on node 2.
impl Rig {
    fn drive(&self, dir: &str) -> Drive {
        Drive { host: self.host(2), device: Some(dir.to_owned()) }
    }

    fn break_disk(&self, dir: &str) -> [FaultId; 3] {
        [READS, WRITES, FSYNCS].map(|fault| self.world.apply(fault(self.drive(dir), ALWAYS)))
    }

    /// The directories of the topic's logs, without their random ids: `a/orders-0`, `b/future`.
    fn copies(&self) -> Vec<String> {
        let mut found = Vec::new();
        for disk in self.world.devices(self.host(2)) {
            for path in self.world.files(self.host(2), &disk).keys().filter(|path| path.starts_with(TOPIC)) {
                let dir = path.split('/').next().expect("a first part");
                let name = if dir.contains('.') { dir.rsplit('-').next().expect("a suffix") } else { dir };
                found.push(format!("{disk}/{name}"));
            }
        }
        found.dedup();
        found
    }

    async fn move_to(&self, dir: &str) -> ErrorCode {
        let topics = vec![AlterReplicaLogDirTopic { name: TOPIC.into(), partitions: vec![0], ..Default::default() }];
        let dirs = vec![AlterReplicaLogDir { path: dir.into(), topics, ..Default::default() }];
        let response = self.ask(2, &AlterReplicaLogDirsRequest { dirs, ..Default::default() }).await;
        code(response.results[0].partitions[0].error_code)
    }

    /// The number of logs in each directory, or its error.
    async fn counts(&self) -> Vec<Result<usize, ErrorCode>> {
        let mut counts = Vec::new();
        for dir in self.ask(2, &DescribeLogDirsRequest { topics: None, ..Default::default() }).await.results {
            let logs = dir.topics.iter().map(|topic| topic.partitions.len()).sum();
            counts.push(if dir.error_code == 0 { Ok(logs) } else { Err(code(dir.error_code)) });
        }
        counts
    }

    async fn write_one(&self, topic: Uuid) {
        self.until(async || self.produce(2, topic, 0, 1_000).await.error_code == 0).await;
    }

    async fn records(&self, topic: Uuid) -> usize {
        self.until(async || self.fetch(2, topic, 0, "").await.error_code == 0).await;
        count(self.fetch(2, topic, 0, "").await.records)
    }
}

#[test]
fn new_replicas_go_to_the_emptiest_directory_that_is_not_cordoned() {
    run(1, TWO, async |rig| {
        assert_eq!(rig.create_more(1, TOPIC, 12).await, ErrorCode::None);
        rig.until(async || rig.counts().await == [Ok(2), Ok(2)]).await;
        assert_ne!(rig.configure(2, BROKER, "2", "cordoned.log.dirs", Some("c")).await, ErrorCode::None);
        for (topic, cordoned) in [("second", "a"), ("third", "a,b")] {
            assert_eq!(rig.configure(2, BROKER, "2", "cordoned.log.dirs", Some(cordoned)).await, ErrorCode::None);
            rig.sleep(500).await;
            assert_eq!(rig.create_more(1, topic, 6).await, ErrorCode::None);
            rig.sleep(500).await;
            assert_eq!(rig.counts().await, [Ok(2), Ok(4)], "{cordoned}");
        }
        assert_eq!(rig.move_to("a").await, ErrorCode::InvalidReplicaAssignment);
    });
}

#[test]
fn a_replica_in_a_failed_directory_stays_offline_while_other_directories_serve() {
    const BEFORE_CORDONS: Settings = &[TWO[0], TWO[1], TWO[2], ("wavetank.metadata.version", "25")];
    for settings in [TWO, BEFORE_CORDONS] {
        run(1, settings, async |rig| {
            let topic = rig.create(&[2]).await;
            rig.write_one(topic).await;
            rig.create_more(1, "others", 3).await;
            rig.until(async || rig.counts().await == [Ok(1), Ok(1)]).await;
            let faults = rig.break_disk("a");
            for is_restarted in [false, true] {
                if is_restarted {
                    rig.restart(2, &[], false);
                }
                assert_eq!(code(rig.produce(2, topic, 0, 10).await.error_code), ErrorCode::KafkaStorageError);
                rig.sleep(500).await;
                assert_eq!(rig.counts().await, [Err(ErrorCode::KafkaStorageError), Ok(1)]);
                for listed in rig.metadata(1).await.topics {
                    let own = listed.partitions.iter().find(|it| it.replica_nodes == [2]).expect("one on each broker");
                    if listed.topic_id == topic {
                        assert_eq!((own.leader_id, &own.offline_replicas[..]), (-1, &[2][..]));
                    } else {
                        assert_eq!(rig.produce(2, listed.topic_id, own.partition_index, 10).await.error_code, 0);
                    }
                }
                assert_eq!(rig.copies(), ["a/orders-0"]);
            }
            for fault in faults {
                rig.world.heal(fault);
            }
            rig.restart(2, &[], false);
            assert_eq!((rig.records(topic).await, rig.failure()), (1, None));
        });
    }
}

#[test]
fn a_replica_is_replicated_again_when_its_failed_directory_is_removed_from_log_dirs() {
    run(1, TWO, async |rig| {
        let topic = rig.create(&[2, 3]).await;
        rig.write_one(topic).await;
        rig.break_disk("a");
        rig.produce(2, topic, 0, 10).await;
        rig.until(async || rig.leader().await == Some(3)).await;
        rig.restart(2, &[("log.dirs", "b")], false);
        rig.until(async || rig.metadata(1).await.topics[0].partitions[0].isr_nodes.len() == 2).await;
        rig.kill(3);
        rig.until(async || rig.leader().await == Some(2)).await;
        assert_eq!(rig.records(topic).await, 1);
    });
}

#[test]
fn a_replica_whose_log_cannot_be_created_does_not_stay_the_leader() {
    run(1, TWO, async |rig| {
        let disk = rig.restart(2, &[], false).disk("a");
        rig.sleep(5_000).await;
        rig.until_all_serve().await;
        let obstacle = "orders-0/partition.metadata";
        for dir in ["orders-0", obstacle] {
            disk.create_dir(dir).await.expect("a sound disk");
        }
        rig.create(&[2, 3]).await;
        rig.until(async || rig.leader().await == Some(3)).await;
        assert_eq!(rig.metadata(1).await.topics[0].partitions[0].offline_replicas, [2]);
        disk.remove_dir(obstacle).await.expect("a sound disk");
        rig.restart(2, &[], false);
        rig.until(async || rig.metadata(1).await.topics[0].partitions[0].isr_nodes.len() == 2).await;
    });
}

#[test]
fn a_broker_stops_when_the_directory_of_its_metadata_log_fails() {
    for (settings, ends) in [(TWO, false), (&TWO[..1], true)] {
        run(1, settings, async |rig| {
            rig.break_disk("a");
            rig.create_more(1, TOPIC, 3).await;
            rig.sleep(1_000).await;
            assert_eq!(rig.failure().is_some(), ends);
        });
    }
}

#[test]
fn a_broker_stops_if_it_cannot_report_a_directory_failure_in_time() {
    const IMPATIENT: Settings = &[TWO[0], TWO[1], ("log.dir.failure.timeout.ms", "1000")];
    for (settings, has_controller, ends) in [(TWO, false, false), (IMPATIENT, false, true), (IMPATIENT, true, false)] {
        run(1, settings, async |rig| {
            let topic = rig.create(&[2]).await;
            rig.write_one(topic).await;
            if !has_controller {
                rig.kill(1);
            }
            rig.break_disk("a");
            rig.produce(2, topic, 0, 10).await;
            rig.sleep(1_500).await;
            assert_eq!(rig.failure().map(|why| why.contains("log.dir.failure.timeout.ms")), ends.then_some(true));
        });
    }
}

#[test]
fn a_new_log_directory_must_be_listed_after_the_one_with_the_metadata_log() {
    run(1, &[], async |rig| {
        let topic = rig.create(&[2]).await;
        rig.write_one(topic).await;
        rig.shut_down(2).await;
        rig.restart(2, &[("log.dirs", "b,data")], false);
        rig.fails("metadata.log.dir=data").await;
        rig.restart(2, &[("log.dirs", "data,b")], false);
        assert_eq!((rig.records(topic).await, rig.move_to("b").await), (1, ErrorCode::None));
        rig.until(async || rig.copies() == ["b/orders-0"]).await;
        assert_eq!(rig.records(topic).await, 1);
    });
}

#[test]
fn a_leader_refuses_no_record_while_its_log_moves() {
    run(1, TWO, async |rig| {
        let topic = rig.create(&[2, 3]).await;
        rig.write_one(topic).await;
        let writing = async {
            for offset in 1..100 {
                assert_eq!(rig.produce(2, topic, 0, 100).await.base_offset, offset);
                rig.sleep(5).await;
            }
        };
        let moving = async {
            for dir in ["b", "a", "b"] {
                assert_eq!(rig.move_to(dir).await, ErrorCode::None);
                rig.until(async || rig.copies() == [format!("{dir}/orders-0")]).await;
            }
        };
        join(writing, moving).await;
        rig.break_disk("a");
        assert_eq!(rig.records(topic).await, 100);
    });
}

#[test]
fn a_throttled_move_can_be_cancelled_and_resumes_after_a_restart() {
    run(1, TWO, async |rig| {
        let topic = rig.create(&[2]).await;
        rig.write_one(topic).await;
        assert_eq!(rig.configure(2, BROKER, "2", RATE, Some("100")).await, ErrorCode::None);
        rig.sleep(200).await;
        for (dir, futures) in [("b", 1), ("a", 0), ("b", 1)] {
            assert_eq!(rig.move_to(dir).await, ErrorCode::None);
            rig.sleep(1_000).await;
            assert_eq!((rig.counts().await, rig.copies().len()), (vec![Ok(1), Ok(futures)], 1 + futures));
        }
        rig.shut_down(2).await;
        rig.restart(2, &[], false);
        assert_eq!(rig.configure(2, BROKER, "2", RATE, None).await, ErrorCode::None);
        rig.until(async || rig.copies() == ["b/orders-0"]).await;
        assert_eq!(rig.records(topic).await, 1);
    });
}

/// Each fsync takes 2 ms, and each run crashes the node one millisecond later than the previous run.
#[test]
fn one_complete_copy_serves_after_a_crash_at_any_step_of_a_move() {
    run(1, TWO, async |rig| {
        let topic = rig.create(&[2]).await;
        rig.write_one(topic).await;
        rig.write_one(topic).await;
        assert_eq!(rig.delete_records(2, 1, 1_000).await, (ErrorCode::None, 1));
        let time = Some(Duration::from_millis(2));
        for dir in ["a", "b"] {
            rig.world.apply(DiskFault::Slow { disk: rig.drive(dir), read: None, write: None, fsync: time, x: 1 });
        }
        let mut written = 1;
        let mut was_between_renames = false;
        for step in 0.. {
            let to = if rig.copies() == ["a/orders-0"] { "b" } else { "a" };
            assert_eq!(rig.move_to(to).await, ErrorCode::None);
            rig.sleep(step).await;
            let before = rig.copies();
            was_between_renames |= before.iter().all(|copy| !copy.ends_with("orders-0"));
            if step % 2 == 1 {
                rig.world.apply(ProcessFault::PowerOff { hosts: vec![rig.host(2)], lose: Lose::Mix, torn_write: None });
            }
            rig.restart(2, &[], false);
            rig.write_one(topic).await;
            written += 1;
            rig.sleep(400).await;
            let read = rig.fetch(2, topic, 1, "").await;
            assert_eq!((read.log_start_offset, count(read.records)), (1, written), "step {step}: {before:?}");
            assert_eq!(rig.copies().len(), 1, "step {step}: {before:?}");
            if was_between_renames && before.contains(&format!("{to}/orders-0")) {
                break;
            }
            assert!(step < 200, "no crash fell between the renames");
        }
        assert_eq!(rig.failure(), None);
    });
}

#[test]
fn a_move_never_switches_to_a_copy_that_differs() {
    type Change = fn(&mut Vec<u8>);
    let changes: [Change; 3] = [|bytes| bytes[0] ^= 1, |bytes| bytes.clear(), |bytes| bytes.extend([0; 1_000])];
    for (number, change) in changes.into_iter().enumerate() {
        run(1, TWO, async |rig| {
            let topic = rig.create(&[2]).await;
            let target = rig.restart(2, &[], false).disk("b");
            rig.write_one(topic).await;
            assert_eq!(rig.configure(2, BROKER, "2", RATE, Some("100")).await, ErrorCode::None);
            rig.sleep(200).await;
            assert_eq!(rig.move_to("b").await, ErrorCode::None);

            // The throttle leaves time to change the copy of the segment once it has begun.
            let segment = || {
                let mut files = rig.world.files(rig.host(2), "b").into_iter();
                files.find(|(path, bytes)| path.ends_with(".log") && !bytes.is_empty())
            };
            rig.until(async || segment().is_some()).await;
            let (path, bytes) = segment().expect("waited for");
            let mut bytes = bytes.to_vec();
            change(&mut bytes);
            target.replace(&path, bytes.into()).await.expect("a sound disk");

            rig.until(async || !rig.copies().contains(&"b/future".to_owned())).await;
            assert_eq!(rig.copies(), ["a/orders-0"], "change {number}");
            rig.write_one(topic).await;
            assert_eq!((rig.records(topic).await, rig.counts().await), (2, vec![Ok(1), Ok(0)]), "change {number}");
        });
    }
}
