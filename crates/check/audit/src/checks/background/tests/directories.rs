//! The background work of a broker with several log directories.

use protocol::messages::{BrokerRegistrationChangeRecord, NoOpRecord, PartitionChangeRecord};
use protocol::{LeaderEpoch, NodeId, TopicPartition, Uuid};
use runtime::observation::QuorumRole;
use runtime::{Fact, Observation};

use crate::checks::background::tests::lab::{Lab, ORDERS, orders, with};
use crate::snapshot::DirectorySnapshot;

const FIRST: Uuid = Uuid([8; 16]);
const SECOND: Uuid = Uuid([9; 16]);

/// `controller.socket.timeout.ms`, and the time to connect again.
const PATIENCE_MS: u64 = 1_300;

/// b2 has its log of `orders/0` in `data`, and nothing in `data2`. b1 is the controller.
fn lab() -> Lab {
    let mut lab = Lab::new(&[("controller.socket.timeout.ms", "100")]);
    for (name, id) in [("data", FIRST), ("data2", SECOND)] {
        let directory = DirectorySnapshot::new(name.into(), &Default::default(), false);
        lab.disks[1].directories.push(DirectorySnapshot { id: Some(id), ..directory });
    }
    let leader = NodeId(1);
    lab.event(1, Observation::QuorumState { role: QuorumRole::Leader, epoch: LeaderEpoch(1), leader, voted: leader });
    lab.commit([with!(BrokerRegistrationChangeRecord { broker_id: 2, log_dirs: vec![FIRST, SECOND] }).into()]);
    lab.change(with!(PartitionChangeRecord { directories: Some(vec![Uuid::ZERO, FIRST]) }));
    place(&mut lab, 0);
    lab
}

fn place(lab: &mut Lab, index: usize) {
    let directory = &mut lab.disks[1].directories[index];
    directory.logs.insert("orders-0".into(), ORDERS);
    let directory = directory.name.clone();
    lab.fact(2, Fact::ReplicaPlaced { partition: orders(), topic_id: ORDERS, directory });
}

fn fail(lab: &mut Lab, directory: &str) {
    lab.fact(2, Fact::DiskRefused { device: directory.into() });
    lab.fact(2, Fact::DirectoryOffline { directory: directory.into(), why: String::new() });
}

fn idle(lab: &mut Lab) {
    lab.commit([NoOpRecord::default().into()]);
}

/// Waits, and returns how many work items were set aside for a failed directory.
fn out_of_reach(lab: &mut Lab) -> u64 {
    lab.wait(2_000);
    let exempted = lab.checker.tally().excused;
    exempted.iter().filter(|(reason, _)| reason.id == "log-directory-failed").map(|(_, it)| it).sum()
}

#[test]
fn only_its_own_damage_exempts_an_offline_directory() {
    let damaged = |index: usize| {
        let mut lab = lab();
        lab.disks[1].directories[index].is_damaged = true;
        lab.fact(2, Fact::DirectoryOffline { directory: "data2".into(), why: String::new() });
        lab
    };
    damaged(1).wait(2_000);
    damaged(0).breaks_after(0, "work-done/directory-offline");
}

#[test]
fn only_the_log_of_a_former_replica_may_stay_beside_the_present_one() {
    let moved = |is_taken_again| {
        let mut lab = lab();
        lab.change(with!(PartitionChangeRecord { replicas: Some(vec![1]), isr: Some(vec![1]) }));
        lab.change(with!(PartitionChangeRecord { replicas: Some(vec![1, 2]), isr: Some(vec![1, 2]) }));
        if is_taken_again {
            place(&mut lab, 0);
        }
        fail(&mut lab, "data");
        place(&mut lab, 1);
        lab
    };
    assert_eq!(out_of_reach(&mut moved(false)), 1);
    moved(true).breaks_after(0, "work-done/second-log");
}

#[test]
fn an_outdated_log_may_stay_only_in_an_offline_directory() {
    let copied = || {
        let mut lab = lab();
        place(&mut lab, 1);
        lab
    };
    let mut lab = copied();
    fail(&mut lab, "data");
    place(&mut lab, 1);
    assert_eq!(out_of_reach(&mut lab), 1);
    copied().breaks_after(0, "work-done/second-log");
}

#[test]
fn an_offline_replica_holds_up_only_its_own_move() {
    let mut lab = lab();
    let partition = TopicPartition::new("audit", 0);
    let topic_id = Uuid([2; 16]);
    lab.create(&partition, topic_id);
    lab.commit([with!(PartitionChangeRecord { topic_id, partition_id: 0, isr: Some(vec![1]) }).into()]);
    fail(&mut lab, "data2");
    lab.fact(2, Fact::ReplicaOffline { partition, topic_id });
    lab.file(2, "audit-0.0123-future/partition.metadata", 1);
    lab.wait(3_000);
    idle(&mut lab);
    assert_eq!(out_of_reach(&mut lab), 1);
    lab.file(2, "orders-0.0123-future/partition.metadata", 1);
    lab.breaks_after_with(PATIENCE_MS, "work-done/directory-move", idle);
}

#[test]
fn only_an_offline_replica_keeps_its_retired_original() {
    let retired = |topic| {
        let mut lab = lab();
        lab.properties.insert("log.segment.delete.delay.ms".into(), "1000".into());
        lab.change(with!(PartitionChangeRecord { isr: Some(vec![1]) }));
        fail(&mut lab, "data");
        lab.fact(2, Fact::ReplicaOffline { partition: orders(), topic_id: ORDERS });
        lab.file(2, &format!("{topic}-0.0123-delete/partition.metadata"), 1);
        lab.pass(3_000, &|_| {});
        lab.checker.tally().first().map(|it| it.rule_name().to_owned())
    };
    assert_eq!(retired("orders"), None);
    assert_eq!(retired("audit").as_deref(), Some("work-done/replica-directory"));
}

#[test]
fn a_replica_is_offline_only_with_its_directory_and_then_leaves_the_isr() {
    let offline = |directory| {
        let mut lab = lab();
        fail(&mut lab, directory);
        lab.fact(2, Fact::ReplicaOffline { partition: orders(), topic_id: ORDERS });
        lab
    };
    offline("data2").breaks_after(0, "work-done/replica-offline");
    offline("data").breaks_after_with(PATIENCE_MS, "work-done/offline-in-sync", idle);
}

#[test]
fn a_replica_of_an_unknown_directory_may_be_offline_while_another_directory_is() {
    let violated = |assigned| {
        let mut lab = lab();
        lab.change(with!(PartitionChangeRecord { isr: Some(vec![1]), directories: Some(vec![Uuid::ZERO, assigned]) }));
        lab.disks[1].directories[0].logs.clear();
        lab.disks[1].directories[1].logs.insert("orders-0".into(), ORDERS);
        place(&mut lab, 1);
        fail(&mut lab, "data");
        lab.fact(2, Fact::ReplicaOffline { partition: orders(), topic_id: ORDERS });
        lab.pass(1_000, &|_| {});
        lab.checker.tally().first().map(|it| it.rule_name().to_owned())
    };
    assert_eq!(violated(Uuid::from_halves(99, 99)), None);
    assert_eq!(violated(SECOND).as_deref(), Some("work-done/replica-offline"));
}

#[test]
fn a_replica_stays_offline_if_its_directory_has_failed_before_the_end_of_its_move() {
    let moved = |is_in_time| {
        let mut lab = lab();
        lab.change(with!(PartitionChangeRecord { directories: Some(vec![Uuid::ZERO, SECOND]) }));
        lab.disks[1].directories[0].logs.clear();
        lab.disks[1].directories[1].logs.insert("orders-0".into(), ORDERS);
        if is_in_time {
            place(&mut lab, 1);
        }
        fail(&mut lab, "data");
        lab.fact(2, Fact::ReplicaOffline { partition: orders(), topic_id: ORDERS });
        lab
    };
    assert_eq!(out_of_reach(&mut moved(false)), 1);
    moved(true).breaks_after(0, "work-done/replica-offline");
}
