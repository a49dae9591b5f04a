//! C-META and C-ISR find each violation in a log that is made for it, and report nothing where there is none.

use std::sync::Arc;

use check::Judgement;
use history::{NodeInfo, Setup, TopicInfo};
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use protocol::messages::partition_change_record::PartitionChangeRecord;
use protocol::messages::partition_record::PartitionRecord;
use protocol::messages::register_broker_record::RegisterBrokerRecord;
use protocol::messages::topic_record::TopicRecord;
use protocol::{BrokerEpoch, LeaderEpoch, MetadataRecord as Record, NodeId, Offset, PartitionEpoch, Timestamp, Uuid};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};

use crate::auditor::Auditor;
use crate::event::Stamped;
use crate::model::metadata::replay::MetadataState;
use crate::run_end::{HostDisk, RunEnd};
use crate::tests::{orders, takes_role};

const TOPIC: Uuid = Uuid([7; 16]);

fn broker(id: i32, epoch: i64, fenced: bool) -> Record {
    RegisterBrokerRecord { broker_id: id, broker_epoch: epoch, fenced, ..Default::default() }.into()
}

fn changed(id: i32, epoch: i64, fenced: i8, leaving: i8) -> Record {
    BrokerRegistrationChangeRecord {
        broker_id: id,
        broker_epoch: epoch,
        fenced,
        in_controlled_shutdown: leaving,
        ..Default::default()
    }
    .into()
}

fn topic() -> Record {
    TopicRecord { name: "orders".into(), topic_id: TOPIC, ..Default::default() }.into()
}

fn partition(number: i32) -> Record {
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

fn isr(members: &[i32]) -> Record {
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

/// A log of batches, with a stream of events and the checkers.
struct MetadataFixture {
    auditor: Auditor,
    bytes: Vec<u8>,
    next: i64,
    state: MetadataState,
    clock: u64,
}

impl MetadataFixture {
    /// Three brokers, a topic of one partition.
    fn new() -> Self {
        let mut fixture = Self {
            auditor: Auditor::new(&Setup::default()),
            bytes: Vec::new(),
            next: 0,
            state: MetadataState::default(),
            clock: 0,
        };
        for id in 1..=3 {
            fixture.emit(id, Observation::ProcessStarted);
            fixture.batch(&[broker(id, i64::from(id), false)]);
            fixture.emit(id, Observation::BrokerRunning { epoch: BrokerEpoch(id.into()) });
        }
        fixture.batch(&[topic(), partition(0)]);
        fixture
    }

    /// Appends a batch to the log and commits it.
    fn batch(&mut self, records: &[Record]) -> &mut Self {
        let mut builder = BatchBuilder::new(Codec::None).at(Offset(self.next), LeaderEpoch(1));
        self.state.begin();
        for record in records {
            let version = match record {
                Record::RegisterBroker(_) => 4,
                Record::BrokerRegistrationChange(_) => 3,
                Record::Partition(_) | Record::PartitionChange(_) => 2,
                _ => 0,
            };
            let value = record.encode_framed(version).expect("a record of this version");
            builder.append(Timestamp(0), None, Some(value), &[]);
            let _ = self.state.apply(record); // some tests write what cannot be applied
        }
        self.bytes.extend(builder.build().expect("a batch").bytes.to_vec());
        self.next += records.len() as i64;
        self.emit(101, Observation::QuorumHighWatermark { offset: Offset(self.next) })
    }

    fn emit(&mut self, node: i32, what: Observation) -> &mut Self {
        self.clock += 1;
        let id = self.clock;
        let host = Arc::from(format!("b{node}"));
        let event = Stamped { id, at_ns: id, host, node: NodeId(node), cause: 0, what };
        self.auditor.observe(event);
        self
    }

    /// A node reports its metadata at the end of the log.
    fn image(&mut self, wrong: u64) -> &mut Self {
        let offset = Offset(self.next - 1);
        let digest = self.state.digest() + wrong;
        self.emit(2, Observation::ImageApplied { offset, digest })
    }

    fn committed(&mut self, leader: i32, epochs: (i32, i32), members: &[i32]) -> &mut Self {
        self.emit(
            101,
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
                offset: Offset(self.next - 1),
            },
        )
    }

    fn counts(&mut self, node: i32, epochs: (i32, i32), committed: &[i32], maximal: &[i32]) -> &mut Self {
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

    fn role(&mut self, node: i32, role: ReplicaRole, epoch: i32) -> &mut Self {
        self.emit(node, takes_role(orders(), role, LeaderEpoch(epoch), Offset(0)))
    }

    fn judge(&mut self) -> [Judgement; 2] {
        self.judge_disks(vec![metadata_disk(101, &self.bytes)])
    }

    /// Each disk is that of a voter.
    fn judge_disks(&mut self, disks: Vec<HostDisk>) -> [Judgement; 2] {
        let voter =
            |disk: &HostDisk| NodeInfo { host: Arc::clone(&disk.host), id: disk.node, broker: false, controller: true };
        let topic = TopicInfo { name: "orders".to_owned(), partitions: 1, replicas: 3, min_isr: 2 };
        let setup = Setup { nodes: disks.iter().map(voter).collect(), topics: vec![topic], ..Setup::default() };
        let run = RunEnd { setup, disks, ..RunEnd::default() };
        self.auditor.retain(|check| check.id == "C-META");
        let mut findings = self.auditor.finish(&run);
        [findings.remove(1).judgement, findings.remove(0).judgement]
    }

    fn claims(&mut self) -> [Option<String>; 2] {
        self.judge().map(|judgement| match judgement {
            Judgement::Violated(violation) => Some(violation.rule_name().to_owned()),
            _ => None,
        })
    }

    fn meta(&mut self) -> Option<String> {
        self.claims()[0].take()
    }

    fn isr(&mut self) -> Option<String> {
        self.claims()[1].take()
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
fn a_sound_metadata_log_is_accepted() {
    let mut fixture = MetadataFixture::new();
    fixture.image(0);
    fixture.committed(1, (0, 0), &[1, 2, 3]).role(1, ReplicaRole::Leader, 0).role(2, ReplicaRole::Follower, 0);
    fixture.counts(1, (0, 0), &[1, 2, 3], &[1, 2, 3]);
    fixture.batch(&[isr(&[1, 2])]).image(0).committed(1, (0, 1), &[1, 2]).counts(1, (0, 1), &[1, 2], &[1, 2]);
    fixture.counts(1, (0, 1), &[1, 2], &[1, 2, 3]);
    fixture.batch(&[isr(&[1, 2, 3])]).committed(1, (0, 2), &[1, 2, 3]).counts(1, (0, 2), &[1, 2, 3], &[1, 2, 3]);
    fixture.batch(&[elect(2, &[2, 3]), changed(1, 1, 1, 0)]).role(2, ReplicaRole::Leader, 1).image(0);
    for judgement in fixture.judge() {
        assert!(matches!(judgement, Judgement::Held { judged } if judged > 2), "{judgement:?}");
    }
}

#[test]
fn metadata_that_differ_from_the_replay_are_found() {
    let differs = "metadata-same/image";
    assert_eq!(MetadataFixture::new().image(1).meta().as_deref(), Some(differs));
    let mut fixture = MetadataFixture::new();
    let offset = Offset(fixture.next - 1);
    let digest = fixture.state.digest() ^ 1;
    fixture.emit(101, Observation::ControllerApplied { offset, digest });
    assert_eq!(fixture.meta().as_deref(), Some(differs));
    let mut fixture = MetadataFixture::new();
    let digest = fixture.state.digest();
    let offset = Offset(fixture.next);
    fixture.batch(&[isr(&[1, 2])]).emit(2, Observation::ImageApplied { offset, digest });
    assert_eq!(fixture.meta().as_deref(), Some(differs), "an image that missed a change");
    let mut fixture = MetadataFixture::new();
    let offset = Offset(fixture.next - 2);
    fixture.emit(2, Observation::ImageApplied { offset, digest });
    assert_eq!(fixture.meta().as_deref(), Some("metadata-same/inside-batch"));
}

#[test]
fn a_half_created_topic_is_found() {
    let half = Some("metadata-same/half-created-topic");
    let fixture = || {
        let mut fixture = MetadataFixture::new();
        fixture.image(0);
        fixture
    };
    let other = || TopicRecord { name: "other".into(), topic_id: Uuid([9; 16]), ..Default::default() }.into();
    assert_eq!(fixture().batch(&[other()]).meta().as_deref(), half);
    assert_eq!(fixture().batch(&[partition(1)]).meta(), None, "a partition may be added");
    assert_eq!(fixture().batch(&[partition(2)]).meta().as_deref(), half, "partition 1 is missing");
    assert_eq!(fixture().batch(&[topic()]).meta().as_deref(), Some("metadata-same/contradiction"));
}

#[test]
fn an_unsound_committed_isr_is_found() {
    let unsound = Some("isr-sound/committed-isr");
    let after = |records: &[Record]| {
        let mut fixture = MetadataFixture::new();
        fixture.batch(records);
        fixture.isr()
    };
    assert_eq!(after(&[isr(&[])]).as_deref(), unsound, "empty");
    assert_eq!(after(&[isr(&[1, 4])]).as_deref(), unsound, "a stranger");
    assert_eq!(after(&[isr(&[1, 1])]).as_deref(), unsound, "twice");
    assert_eq!(after(&[isr(&[2, 3])]).as_deref(), unsound, "without its leader");
    assert_eq!(after(&[changed(3, 3, 1, 0)]).as_deref(), unsound, "fenced");
    assert_eq!(after(&[changed(3, 3, 0, 1)]).as_deref(), unsound, "shutting down");
    assert_eq!(after(&[broker(3, 9, false)]).as_deref(), unsound, "registered anew");
    assert_eq!(after(&[isr(&[1, 2]), changed(3, 3, 1, 0)]), None);
    assert_eq!(after(&[isr(&[1, 2]), broker(3, 9, false), isr(&[1, 2, 3])]), None, "it came in as what it is");
}

#[test]
fn the_last_isr_member_may_be_fenced_and_reelected() {
    let mut fixture = MetadataFixture::new();
    fixture.batch(&[isr(&[1])]).batch(&[elect(-1, &[1]), changed(1, 1, 1, 0)]);
    fixture.batch(&[broker(1, 9, true)]).batch(&[changed(1, 9, -1, 0), elect(1, &[1])]);
    assert_eq!(fixture.isr(), None);
    let mut fixture = MetadataFixture::new();
    fixture.batch(&[isr(&[1, 2])]).batch(&[elect(-1, &[1, 2]), changed(1, 1, 1, 0)]);
    assert_eq!(fixture.isr().as_deref(), Some("isr-sound/committed-isr"), "not among others");
}

#[test]
fn two_leaders_in_one_epoch_are_found() {
    let mut fixture = MetadataFixture::new();
    fixture.role(1, ReplicaRole::Leader, 0).role(2, ReplicaRole::Leader, 0);
    assert_eq!(fixture.isr().as_deref(), Some("isr-sound/two-leaders"));
}

#[test]
fn a_running_broker_must_not_apply_older_states() {
    let back = Some("isr-sound/older-state");
    let fixture = || {
        let mut fixture = MetadataFixture::new();
        fixture.batch(&[elect(2, &[2, 3]), elect(1, &[1, 2, 3])]);
        fixture.role(3, ReplicaRole::Follower, 1);
        fixture
    };
    assert_eq!(fixture().role(3, ReplicaRole::Follower, 0).isr().as_deref(), back);
    assert_eq!(fixture().role(3, ReplicaRole::Follower, 2).isr(), None);
    let ended = Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() };
    assert_eq!(fixture().emit(3, ended).role(3, ReplicaRole::Follower, 0).isr(), None);
    let mut states = MetadataFixture::new();
    states.batch(&[isr(&[1, 2])]).counts(1, (0, 1), &[1, 2], &[1, 2]).counts(1, (0, 0), &[1, 2, 3], &[1, 2, 3]);
    assert_eq!(states.isr().as_deref(), back);
}

#[test]
fn a_committed_member_unknown_to_its_leader_is_found() {
    let uncounted = Some("isr-sound/member-not-counted");
    let fixture = || {
        let mut fixture = MetadataFixture::new();
        fixture.batch(&[isr(&[1, 2])]).batch(&[isr(&[1, 2, 3])]);
        fixture
    };
    let mut first = fixture();
    first.counts(1, (0, 1), &[1, 2], &[1, 2]).committed(1, (0, 2), &[1, 2, 3]);
    assert_eq!(first.isr().as_deref(), uncounted);
    let mut then = fixture();
    then.committed(1, (0, 2), &[1, 2, 3]).counts(1, (0, 1), &[1, 2], &[1, 2]);
    assert_eq!(then.isr().as_deref(), uncounted);
    let mut ahead = fixture();
    ahead.committed(1, (0, 0), &[1, 2, 3]).counts(1, (0, 1), &[1, 2], &[1, 2]);
    assert_eq!(ahead.isr(), None, "the leader may know more than has been told");
}

#[test]
fn an_uncommitted_state_is_found() {
    let never = Some("isr-sound/uncommitted-state");
    assert_eq!(MetadataFixture::new().role(2, ReplicaRole::Leader, 0).isr().as_deref(), never, "another leader");
    assert_eq!(MetadataFixture::new().role(2, ReplicaRole::Follower, 1).isr().as_deref(), never, "another epoch");
    assert_eq!(MetadataFixture::new().counts(1, (0, 0), &[1, 2], &[1, 2]).isr().as_deref(), never, "another ISR");
}

#[test]
fn a_request_for_a_former_process_is_found() {
    let restarted = |asked_again: bool| {
        let mut fixture = MetadataFixture::new();
        fixture.batch(&[isr(&[1, 2])]).counts(1, (0, 1), &[1, 2], &[1, 2]);
        fixture.counts(1, (0, 1), &[1, 2], &[1, 2, 3]);
        fixture.emit(3, Observation::ProcessEnded { how: ProcessEnd::PowerLost, why: String::new() });
        fixture.emit(3, Observation::ProcessStarted).batch(&[broker(3, 20, true)]).batch(&[changed(3, 20, -1, 0)]);
        fixture.emit(3, Observation::BrokerRunning { epoch: BrokerEpoch(20) });
        if asked_again {
            fixture.counts(1, (0, 1), &[1, 2], &[1, 2]).counts(1, (0, 1), &[1, 2], &[1, 2, 3]);
        }
        fixture.batch(&[isr(&[1, 2, 3])]).counts(1, (0, 2), &[1, 2, 3], &[1, 2, 3]);
        fixture.isr()
    };
    assert_eq!(restarted(false).as_deref(), Some("isr-sound/former-process"));
    assert_eq!(restarted(true), None);
}

fn assign(replicas: &[i32], adding: &[i32], removing: &[i32]) -> PartitionChangeRecord {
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
fn a_reassignment_that_stops_waiting_is_found() {
    let ended = Some("isr-sound/early-reassignment");
    let forgotten = Some("isr-sound/forgotten-replica");
    for (next, claim) in [
        (assign(&[1, 2, 4, 3], &[], &[]), ended),
        (assign(&[1, 2, 4, 3], &[], &[3]), forgotten),
        (assign(&[1, 2, 4, 3], &[4], &[]), None),
        (assign(&[1, 2, 3, 4], &[], &[4]), None),
        (assign(&[1, 2, 3], &[], &[]), None),
    ] {
        let mut fixture = MetadataFixture::new();
        fixture.batch(&[broker(4, 4, true), assign(&[1, 2, 4, 3], &[4], &[3]).into()]);
        assert_eq!(fixture.batch(&[next.clone().into()]).isr().as_deref(), claim, "{next:?}");
    }
}

#[test]
fn the_removal_of_the_last_eligible_replica_is_found() {
    let mut before = MetadataFixture::new().state.topics[&TOPIC].partitions[&0].clone();
    before.leader = -1;
    before.isr.clear();
    let mut after = before.clone();
    after.replicas = vec![1, 2];
    for (eligible, is_found) in [(vec![3], true), (vec![2, 3], false), (vec![], false)] {
        before.elr = eligible;
        assert_eq!(crate::checks::controller::moves::removed_last_copy(&orders(), &before, &after).is_some(), is_found);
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
    deposed.batch(&[isr(&[1, 3])]);

    let mut fixture = MetadataFixture::new();
    let offset = fixture.next;
    fixture.emit(102, appended(offset, 1)).emit(101, appended(offset, 2));
    fixture.batch(&[isr(&[1, 2])]).image(0);

    let disks = vec![metadata_disk(102, &deposed.bytes), metadata_disk(101, &fixture.bytes)];
    let [same_metadata, _] = fixture.judge_disks(disks);
    assert!(matches!(same_metadata, Judgement::Held { .. }), "{same_metadata:?}");
}
