//! Tests C-META and C-ISR with hand-written metadata logs and events.

use std::sync::Arc;

use history::{NodeInfo, Setup, TopicInfo};
use history_checks::Judgement;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use protocol::messages::config_record::ConfigRecord;
use protocol::messages::feature_level_record::FeatureLevelRecord;
use protocol::messages::partition_change_record::PartitionChangeRecord;
use protocol::messages::partition_record::PartitionRecord;
use protocol::messages::register_broker_record::RegisterBrokerRecord;
use protocol::messages::topic_record::TopicRecord;
use protocol::{BrokerEpoch, LeaderEpoch, MetadataRecord as Record, NodeId, Offset, PartitionEpoch, Timestamp, Uuid};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};

use crate::auditor::Auditor;
use crate::checks::controller::moves::check_keeps_complete_replica;
use crate::event::Stamped;
use crate::host_disk::HostDisk;
use crate::model::metadata::replay::MetadataState;
use crate::run_end::RunEnd;
use crate::tests::{orders, role_event};

const TOPIC: Uuid = Uuid([7; 16]);
const CONTROLLER: i32 = 101;
const NO_LEADER: i32 = -1;

/// The values of `fenced` and `in_controlled_shutdown` in a BrokerRegistrationChangeRecord.
const SET: i8 = 1;
const CLEAR: i8 = -1;
const UNCHANGED: i8 = 0;

fn register_broker(id: i32, epoch: i64, fenced: bool) -> Record {
    RegisterBrokerRecord { broker_id: id, broker_epoch: epoch, fenced, ..Default::default() }.into()
}

fn change_broker(broker_id: i32, broker_epoch: i64, fenced: i8, in_controlled_shutdown: i8) -> Record {
    BrokerRegistrationChangeRecord { broker_id, broker_epoch, fenced, in_controlled_shutdown, ..Default::default() }
        .into()
}

/// Fences a broker in its first registration, whose epoch equals the broker's id.
fn fence(id: i32) -> Record {
    change_broker(id, id.into(), SET, UNCHANGED)
}

fn unfence(id: i32, epoch: i64) -> Record {
    change_broker(id, epoch, CLEAR, UNCHANGED)
}

fn create_topic() -> Record {
    TopicRecord { name: "orders".into(), topic_id: TOPIC, ..Default::default() }.into()
}

fn create_partition(number: i32) -> Record {
    PartitionRecord {
        partition_id: number,
        topic_id: TOPIC,
        replicas: vec![1, 2, 3],
        isr: vec![1, 2, 3],
        leader: 1,
        leader_epoch: 0,
        partition_epoch: 0,
        ..Default::default()
    }
    .into()
}

fn change_isr(members: &[i32]) -> Record {
    PartitionChangeRecord { partition_id: 0, topic_id: TOPIC, isr: Some(members.to_vec()), ..Default::default() }.into()
}

fn elect(leader: i32, members: &[i32]) -> Record {
    PartitionChangeRecord {
        partition_id: 0,
        topic_id: TOPIC,
        isr: Some(members.to_vec()),
        leader,
        ..Default::default()
    }
    .into()
}

/// Builds a metadata log batch by batch, and gives events to the auditor.
struct MetadataFixture {
    auditor: Auditor,
    bytes: Vec<u8>,
    next_offset: i64,
    state: MetadataState,
    clock: u64,
}

impl MetadataFixture {
    /// Registers the brokers 1, 2 and 3, and creates `orders/0` with all three in the ISR and broker 1 as the leader.
    fn new() -> Self {
        let mut fixture = Self {
            auditor: Auditor::new(&Setup::default()),
            bytes: Vec::new(),
            next_offset: 0,
            state: MetadataState::default(),
            clock: 0,
        };
        for id in 1..=3 {
            fixture.emit(id, Observation::ProcessStarted);
            fixture.commit_batch(&[register_broker(id, i64::from(id), false)]);
            fixture.emit(id, Observation::BrokerRunning { epoch: BrokerEpoch(id.into()) });
        }
        fixture.commit_batch(&[create_topic(), create_partition(0)]);
        fixture
    }

    /// Appends a batch to the log and commits it.
    fn commit_batch(&mut self, records: &[Record]) -> &mut Self {
        let mut builder = BatchBuilder::new(Codec::None).at(Offset(self.next_offset), LeaderEpoch(1));
        self.state.begin_batch();
        for record in records {
            let version = match record {
                Record::RegisterBroker(_) => 4,
                Record::BrokerRegistrationChange(_) => 3,
                Record::Partition(_) | Record::PartitionChange(_) => 2,
                _ => 0,
            };
            let value = record.encode_framed(version).expect("a record of this version");
            builder.append(Timestamp(0), None, Some(value), &[]);
            let _ = self.state.apply(record); // Some tests write a record that cannot be applied.
        }
        self.bytes.extend(builder.build().expect("a batch").bytes.to_vec());
        self.next_offset += records.len() as i64;
        self.emit(CONTROLLER, Observation::QuorumHighWatermark { offset: Offset(self.next_offset) })
    }

    fn emit(&mut self, node: i32, what: Observation) -> &mut Self {
        self.clock += 1;
        let id = self.clock;
        let host = Arc::from(format!("b{node}"));
        let event = Stamped { id, at_ns: id, host, node: NodeId(node), cause: 0, what };
        self.auditor.observe(event);
        self
    }

    /// Broker 2 reports the correct digest of its metadata image at the end of the log.
    fn report_image(&mut self) -> &mut Self {
        self.report_digest(self.state.digest())
    }

    fn report_digest(&mut self, digest: u64) -> &mut Self {
        let offset = Offset(self.next_offset - 1);
        self.emit(2, Observation::ImageApplied { offset, digest })
    }

    /// The controller reports a committed state of `orders/0`. `epochs` are the leader epoch and the partition epoch.
    fn report_commit(&mut self, leader: i32, epochs: (i32, i32), members: &[i32]) -> &mut Self {
        self.emit(
            CONTROLLER,
            Observation::PartitionCommitted {
                partition: orders(),
                topic_id: protocol::Uuid::ZERO,
                leader: NodeId(leader),
                leader_epoch: LeaderEpoch(epochs.0),
                partition_epoch: PartitionEpoch(epochs.1),
                isr: nodes(members),
                elr: Vec::new(),
                last_known_elr: Vec::new(),
                replicas: nodes(&[1, 2, 3]),
                offset: Offset(self.next_offset - 1),
            },
        )
    }

    /// The leader reports its committed ISR and its maximal ISR. `epochs` are the leader epoch and the partition epoch.
    fn report_isr(&mut self, node: i32, epochs: (i32, i32), committed: &[i32], maximal: &[i32]) -> &mut Self {
        self.emit(
            node,
            Observation::Isr {
                partition: orders(),
                leader_epoch: LeaderEpoch(epochs.0),
                partition_epoch: PartitionEpoch(epochs.1),
                committed: nodes(committed),
                maximal: nodes(maximal),
            },
        )
    }

    fn take_role(&mut self, node: i32, role: ReplicaRole, epoch: i32) -> &mut Self {
        self.emit(node, role_event(orders(), role, LeaderEpoch(epoch), Offset(0)))
    }

    /// Ends the run, and returns the results of C-META and C-ISR.
    fn finish(&mut self) -> [Judgement; 2] {
        self.finish_with_disks(vec![metadata_disk(CONTROLLER, &self.bytes)])
    }

    /// Like [`Self::finish`], with one voter for each of these disks.
    fn finish_with_disks(&mut self, disks: Vec<HostDisk>) -> [Judgement; 2] {
        let voter =
            |disk: &HostDisk| NodeInfo { host: Arc::clone(&disk.host), id: disk.node, broker: false, controller: true };
        let topic = TopicInfo { name: "orders".to_owned(), partitions: 1, replicas: 3, min_isr: 2 };
        let setup = Setup { nodes: disks.iter().map(voter).collect(), topics: vec![topic], ..Setup::default() };
        let run = RunEnd { setup, disks, ..RunEnd::default() };
        self.auditor.retain(|check| check.id == "C-META");
        let mut findings = self.auditor.finish(&run);
        [findings.remove(1).judgement, findings.remove(0).judgement]
    }

    fn violated_rules(&mut self) -> [Option<String>; 2] {
        self.finish().map(|judgement| match judgement {
            Judgement::Violated(violation) => Some(violation.rule_name().to_owned()),
            _ => None,
        })
    }

    /// The violated rule of C-META, if any.
    fn metadata_violation(&mut self) -> Option<String> {
        self.violated_rules()[0].take()
    }

    /// The violated rule of C-ISR, if any.
    fn isr_violation(&mut self) -> Option<String> {
        self.violated_rules()[1].take()
    }
}

fn metadata_disk(node: i32, log: &[u8]) -> HostDisk {
    let path = "data/__cluster_metadata-0/00000000000000000000.log".to_owned();
    let files = [(path, log.to_vec().into())].into();
    HostDisk { host: Arc::from(format!("c{}", node - 100)), node: NodeId(node), files, damage: Vec::new() }
}

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

#[test]
fn an_isr_shrink_an_expansion_and_a_failover_violate_nothing() {
    let mut fixture = MetadataFixture::new();
    fixture.report_image();
    fixture.report_commit(1, (0, 0), &[1, 2, 3]);
    fixture.take_role(1, ReplicaRole::Leader, 0);
    fixture.take_role(2, ReplicaRole::Follower, 0);
    fixture.report_isr(1, (0, 0), &[1, 2, 3], &[1, 2, 3]);

    // Broker 3 leaves the ISR and rejoins. Then broker 1 is fenced, and broker 2 is elected.
    fixture.commit_batch(&[change_isr(&[1, 2])]);
    fixture.report_image();
    fixture.report_commit(1, (0, 1), &[1, 2]);
    fixture.report_isr(1, (0, 1), &[1, 2], &[1, 2]);
    fixture.report_isr(1, (0, 1), &[1, 2], &[1, 2, 3]);
    fixture.commit_batch(&[change_isr(&[1, 2, 3])]);
    fixture.report_commit(1, (0, 2), &[1, 2, 3]);
    fixture.report_isr(1, (0, 2), &[1, 2, 3], &[1, 2, 3]);
    fixture.commit_batch(&[elect(2, &[2, 3]), fence(1)]).take_role(2, ReplicaRole::Leader, 1).report_image();
    for judgement in fixture.finish() {
        assert!(matches!(judgement, Judgement::Held { judged } if judged > 2), "{judgement:?}");
    }
}

#[test]
fn a_metadata_image_that_differs_from_the_replayed_log_is_a_violation() {
    let wrong_image = "metadata-same/image";
    let mut fixture = MetadataFixture::new();
    let digest = fixture.state.digest() + 1;
    assert_eq!(fixture.report_digest(digest).metadata_violation().as_deref(), Some(wrong_image));

    let mut fixture = MetadataFixture::new();
    let offset = Offset(fixture.next_offset - 1);
    let digest = fixture.state.digest() ^ 1;
    fixture.emit(CONTROLLER, Observation::ControllerApplied { offset, digest });
    assert_eq!(fixture.metadata_violation().as_deref(), Some(wrong_image));

    let mut fixture = MetadataFixture::new();
    let digest = fixture.state.digest();
    let offset = Offset(fixture.next_offset);
    fixture.commit_batch(&[change_isr(&[1, 2])]).emit(2, Observation::ImageApplied { offset, digest });
    assert_eq!(fixture.metadata_violation().as_deref(), Some(wrong_image), "an image that missed a change");

    let mut fixture = MetadataFixture::new();
    let offset = Offset(fixture.next_offset - 2);
    fixture.emit(2, Observation::ImageApplied { offset, digest });
    assert_eq!(fixture.metadata_violation().as_deref(), Some("metadata-same/inside-batch"));
}

#[test]
fn a_topic_with_missing_partitions_is_a_violation() {
    let half_created = Some("metadata-same/half-created-topic");
    let fixture = || {
        let mut fixture = MetadataFixture::new();
        fixture.report_image();
        fixture
    };
    let other = || TopicRecord { name: "other".into(), topic_id: Uuid([9; 16]), ..Default::default() }.into();
    assert_eq!(fixture().commit_batch(&[other()]).metadata_violation().as_deref(), half_created);
    assert_eq!(fixture().commit_batch(&[create_partition(1)]).metadata_violation(), None, "a partition may be added");
    assert_eq!(
        fixture().commit_batch(&[create_partition(2)]).metadata_violation().as_deref(),
        half_created,
        "partition 1 is missing"
    );
    assert_eq!(
        fixture().commit_batch(&[create_topic()]).metadata_violation().as_deref(),
        Some("metadata-same/contradiction")
    );
}

#[test]
fn an_elr_member_that_is_no_replica_is_a_violation() {
    let violation_with = |eligible: i32| {
        let elr = FeatureLevelRecord {
            name: "eligible.leader.replicas.version".into(),
            feature_level: 1,
            ..Default::default()
        };
        let minimum = ConfigRecord {
            resource_type: 2,
            resource_name: "orders".into(),
            name: "min.insync.replicas".into(),
            value: Some("2".into()),
            ..Default::default()
        };
        let change = PartitionChangeRecord {
            partition_id: 0,
            topic_id: TOPIC,
            isr: Some(vec![1]),
            eligible_leader_replicas: Some(vec![eligible]),
            ..Default::default()
        };
        let mut fixture = MetadataFixture::new();
        fixture.commit_batch(&[elr.into(), minimum.into(), change.into()]);
        fixture.isr_violation()
    };
    assert_eq!(violation_with(2), None);
    assert_eq!(violation_with(4).as_deref(), Some("isr-sound/removed-replica"));
}

#[test]
fn an_isr_with_an_invalid_member_or_without_its_leader_is_a_violation() {
    let invalid_isr = Some("isr-sound/committed-isr");
    let violation_after = |records: &[Record]| {
        let mut fixture = MetadataFixture::new();
        fixture.commit_batch(records);
        fixture.isr_violation()
    };
    assert_eq!(violation_after(&[change_isr(&[])]).as_deref(), invalid_isr, "empty");
    assert_eq!(violation_after(&[change_isr(&[1, 4])]).as_deref(), invalid_isr, "broker 4 is not a replica");
    assert_eq!(violation_after(&[change_isr(&[1, 1])]).as_deref(), invalid_isr, "a member appears twice");
    assert_eq!(violation_after(&[change_isr(&[2, 3])]).as_deref(), invalid_isr, "without its leader");
    assert_eq!(violation_after(&[fence(3)]).as_deref(), invalid_isr, "fenced");
    assert_eq!(violation_after(&[change_broker(3, 3, UNCHANGED, SET)]).as_deref(), invalid_isr, "shutting down");
    assert_eq!(violation_after(&[register_broker(3, 9, false)]).as_deref(), invalid_isr, "registered again");
    assert_eq!(violation_after(&[change_isr(&[1, 2]), fence(3)]), None);
    assert_eq!(
        violation_after(&[change_isr(&[1, 2]), register_broker(3, 9, false), change_isr(&[1, 2, 3])]),
        None,
        "it rejoined with its new epoch"
    );
}

#[test]
fn only_the_last_isr_member_may_stay_in_the_isr_while_it_is_fenced() {
    let mut fixture = MetadataFixture::new();
    fixture.commit_batch(&[change_isr(&[1])]).commit_batch(&[elect(NO_LEADER, &[1]), fence(1)]);
    fixture.commit_batch(&[register_broker(1, 9, true)]).commit_batch(&[unfence(1, 9), elect(1, &[1])]);
    assert_eq!(fixture.isr_violation(), None);

    let mut fixture = MetadataFixture::new();
    fixture.commit_batch(&[change_isr(&[1, 2])]).commit_batch(&[elect(NO_LEADER, &[1, 2]), fence(1)]);
    assert_eq!(fixture.isr_violation().as_deref(), Some("isr-sound/committed-isr"), "the ISR has another member");
}

#[test]
fn two_leaders_in_one_leader_epoch_are_a_violation() {
    let mut fixture = MetadataFixture::new();
    fixture.take_role(1, ReplicaRole::Leader, 0).take_role(2, ReplicaRole::Leader, 0);
    assert_eq!(fixture.isr_violation().as_deref(), Some("isr-sound/two-leaders"));
}

#[test]
fn applying_an_older_epoch_without_a_restart_is_a_violation() {
    let older_state = Some("isr-sound/older-state");
    let fixture = || {
        let mut fixture = MetadataFixture::new();
        fixture.commit_batch(&[elect(2, &[2, 3]), elect(1, &[1, 2, 3])]);
        fixture.take_role(3, ReplicaRole::Follower, 1);
        fixture
    };
    assert_eq!(fixture().take_role(3, ReplicaRole::Follower, 0).isr_violation().as_deref(), older_state);
    assert_eq!(fixture().take_role(3, ReplicaRole::Follower, 2).isr_violation(), None);
    let ended = Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() };
    assert_eq!(fixture().emit(3, ended).take_role(3, ReplicaRole::Follower, 0).isr_violation(), None);

    let mut states = MetadataFixture::new();
    states.commit_batch(&[change_isr(&[1, 2])]);
    states.report_isr(1, (0, 1), &[1, 2], &[1, 2]);
    states.report_isr(1, (0, 0), &[1, 2, 3], &[1, 2, 3]);
    assert_eq!(states.isr_violation().as_deref(), older_state);
}

#[test]
fn a_maximal_isr_that_lacks_a_committed_member_is_a_violation() {
    let uncounted = Some("isr-sound/member-not-counted");
    let fixture = || {
        let mut fixture = MetadataFixture::new();
        fixture.commit_batch(&[change_isr(&[1, 2])]).commit_batch(&[change_isr(&[1, 2, 3])]);
        fixture
    };

    let mut leader_reports_first = fixture();
    leader_reports_first.report_isr(1, (0, 1), &[1, 2], &[1, 2]).report_commit(1, (0, 2), &[1, 2, 3]);
    assert_eq!(leader_reports_first.isr_violation().as_deref(), uncounted);

    let mut controller_reports_first = fixture();
    controller_reports_first.report_commit(1, (0, 2), &[1, 2, 3]).report_isr(1, (0, 1), &[1, 2], &[1, 2]);
    assert_eq!(controller_reports_first.isr_violation().as_deref(), uncounted);

    let mut leader_is_ahead = fixture();
    leader_is_ahead.report_commit(1, (0, 0), &[1, 2, 3]).report_isr(1, (0, 1), &[1, 2], &[1, 2]);
    assert_eq!(leader_is_ahead.isr_violation(), None, "the leader may know more than the controller has reported");
}

#[test]
fn applying_a_partition_state_that_was_never_committed_is_a_violation() {
    let uncommitted_state = Some("isr-sound/uncommitted-state");
    assert_eq!(
        MetadataFixture::new().take_role(2, ReplicaRole::Leader, 0).isr_violation().as_deref(),
        uncommitted_state,
        "another leader"
    );
    assert_eq!(
        MetadataFixture::new().take_role(2, ReplicaRole::Follower, 1).isr_violation().as_deref(),
        uncommitted_state,
        "another epoch"
    );
    assert_eq!(
        MetadataFixture::new().report_isr(1, (0, 0), &[1, 2], &[1, 2]).isr_violation().as_deref(),
        uncommitted_state,
        "another ISR"
    );
}

#[test]
fn joining_the_isr_by_a_request_from_before_the_restart_is_a_violation() {
    let restarted = |asked_again: bool| {
        let mut fixture = MetadataFixture::new();
        fixture.commit_batch(&[change_isr(&[1, 2])]).report_isr(1, (0, 1), &[1, 2], &[1, 2]);
        fixture.report_isr(1, (0, 1), &[1, 2], &[1, 2, 3]);
        fixture.emit(3, Observation::ProcessEnded { how: ProcessEnd::PowerLost, why: String::new() });
        fixture.emit(3, Observation::ProcessStarted);
        fixture.commit_batch(&[register_broker(3, 20, true)]);
        fixture.commit_batch(&[unfence(3, 20)]);
        fixture.emit(3, Observation::BrokerRunning { epoch: BrokerEpoch(20) });
        if asked_again {
            fixture.report_isr(1, (0, 1), &[1, 2], &[1, 2]).report_isr(1, (0, 1), &[1, 2], &[1, 2, 3]);
        }
        fixture.commit_batch(&[change_isr(&[1, 2, 3])]).report_isr(1, (0, 2), &[1, 2, 3], &[1, 2, 3]);
        fixture.isr_violation()
    };
    assert_eq!(restarted(false).as_deref(), Some("isr-sound/former-process"));
    assert_eq!(restarted(true), None);
}

fn reassign(replicas: &[i32], adding: &[i32], removing: &[i32]) -> PartitionChangeRecord {
    PartitionChangeRecord {
        partition_id: 0,
        topic_id: TOPIC,
        replicas: Some(replicas.to_vec()),
        directories: Some(vec![Uuid::ZERO; replicas.len()]),
        adding_replicas: Some(adding.to_vec()),
        removing_replicas: Some(removing.to_vec()),
        ..Default::default()
    }
}

#[test]
fn a_reassignment_that_stops_waiting_for_an_unsynced_replica_is_a_violation() {
    // A reassignment is adding broker 4, which is not in sync, and removing broker 3. Each row is its next state.
    let completed_early = Some("isr-sound/early-reassignment");
    let forgotten = Some("isr-sound/forgotten-replica");
    for (next, rule) in [
        (reassign(&[1, 2, 4, 3], &[], &[]), completed_early),
        (reassign(&[1, 2, 4, 3], &[], &[3]), forgotten),
        (reassign(&[1, 2, 4, 3], &[4], &[]), None),
        (reassign(&[1, 2, 3, 4], &[], &[4]), None),
        (reassign(&[1, 2, 3], &[], &[]), None),
    ] {
        let mut fixture = MetadataFixture::new();
        fixture.commit_batch(&[register_broker(4, 4, true), reassign(&[1, 2, 4, 3], &[4], &[3]).into()]);
        assert_eq!(fixture.commit_batch(&[next.clone().into()]).isr_violation().as_deref(), rule, "{next:?}");
    }
}

#[test]
fn removing_every_elr_member_from_a_leaderless_partition_is_a_violation() {
    let mut before = MetadataFixture::new().state.topics[&TOPIC].partitions[&0].clone();
    before.leader = NO_LEADER;
    before.isr.clear();
    let mut after = before.clone();
    after.replicas = vec![1, 2];

    // Replica 3 is removed. Each row has the ELR, and whether the removal is a violation.
    for (eligible, is_violation) in [(vec![3], true), (vec![2, 3], false), (vec![], false)] {
        before.elr = eligible;
        assert_eq!(check_keeps_complete_replica(&orders(), &before, &after).is_some(), is_violation);
    }
}

#[test]
fn the_uncommitted_batches_of_a_deposed_leader_are_not_read_as_the_metadata_log() {
    let appended = |offset, epoch| Observation::QuorumAppended {
        base: Offset(offset),
        last: Offset(offset),
        epoch: LeaderEpoch(epoch),
        crc: 0,
    };
    let mut deposed = MetadataFixture::new();
    deposed.commit_batch(&[change_isr(&[1, 3])]);

    let mut fixture = MetadataFixture::new();
    let offset = fixture.next_offset;
    fixture.emit(102, appended(offset, 1)).emit(CONTROLLER, appended(offset, 2));
    fixture.commit_batch(&[change_isr(&[1, 2])]).report_image();

    let disks = vec![metadata_disk(102, &deposed.bytes), metadata_disk(CONTROLLER, &fixture.bytes)];
    let [same_metadata, _] = fixture.finish_with_disks(disks);
    assert!(matches!(same_metadata, Judgement::Held { .. }), "{same_metadata:?}");
}
