//! Which elections open a data-loss event, what it takes, and when it closes.

use history::Setup;
use history::sample::orders;
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use protocol::run_time::{MILLISECOND, Time};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ProducerBatch, ReplicaRole};

use crate::event::Stamped;
use crate::model::Model;
use crate::model::partition::data_loss::Election;
use crate::tests::takes_role;

/// The events of one partition for a committed-log model. Each batch has one record, and times are in ms.
pub(crate) struct Story {
    pub model: Model,
    pub partition: TopicPartition,
    pub now_ms: u64,
    /// The node whose process is a duplicate broker.
    duplicate_broker: Option<i32>,
}

impl Story {
    /// Node 1 leads epoch 1, and is alone in the ISR. `is_allowed` says whether the topic allows unclean elections.
    pub fn new(partition: TopicPartition, is_allowed: bool) -> Self {
        let topics = [protocol::topics::OFFSETS_TOPIC, protocol::topics::TRANSACTIONS_TOPIC].map(str::to_owned);
        let model =
            Model::new(&Setup::default(), if is_allowed { topics.into() } else { [].into() }, Default::default());
        let mut story = Self { model, partition, now_ms: 0, duplicate_broker: None };
        story.elect(1, 1, 0);
        story
    }

    pub fn at(&mut self, ms: u64) -> &mut Self {
        self.now_ms = ms;
        self
    }

    fn emit(&mut self, node: i32, what: Observation) -> &mut Self {
        let host =
            if self.duplicate_broker == Some(node) { format!("b{node}-twin") } else { format!("b{node}") }.into();
        let event = Stamped { id: 0, at_ns: self.now_ms * MILLISECOND, host, node: NodeId(node), cause: 0, what };
        self.model.observe(&event, |_| {});
        self
    }

    pub fn role(&mut self, node: i32, role: ReplicaRole, epoch: i32, end: i64) -> &mut Self {
        let what = takes_role(self.partition.clone(), role, LeaderEpoch(epoch), Offset(end));
        self.emit(node, what)
    }

    /// The controller makes a node the leader and the whole ISR.
    pub fn elect(&mut self, node: i32, epoch: i32, end: i64) -> &mut Self {
        let what = Observation::PartitionCommitted {
            partition: self.partition.clone(),
            leader: NodeId(node),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(epoch),
            isr: vec![NodeId(node)],
            topic_id: protocol::Uuid::ZERO,
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: Vec::new(),
            offset: Offset::ZERO,
        };
        self.emit(9, what).role(node, ReplicaRole::Leader, epoch, end)
    }

    /// Nodes append a batch of epoch 1. `producer` is its id and sequence number, which is -1 for a marker.
    pub fn append(&mut self, nodes: &[i32], offset: i64, producer: Option<(i64, i32)>) -> &mut Self {
        let base = Offset(offset);
        let leader_epoch = LeaderEpoch(1);
        let producer = producer.map(|(id, base_sequence)| ProducerBatch { id, epoch: 0, base_sequence });
        for node in nodes {
            let partition = self.partition.clone();
            self.emit(*node, Observation::Appended { partition, base, last: base, leader_epoch, crc: 0, producer });
        }
        self
    }

    /// Node 1 raises its high watermark in epoch 1.
    pub fn commit(&mut self, from: i64, to: i64) -> &mut Self {
        let what = Observation::HighWatermark {
            partition: self.partition.clone(),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(1),
            from: Offset(from),
            to: Offset(to),
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: 1,
        };
        self.emit(1, what)
    }

    pub fn kill(&mut self, node: i32) -> &mut Self {
        self.emit(node, Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() })
    }

    pub fn cut(&mut self, node: i32, to: i64) -> &mut Self {
        let partition = self.partition.clone();
        let to = Offset(to);
        self.emit(node, Observation::Truncated { partition, from: to, to, leader_epoch: LeaderEpoch(2) })
    }

    pub fn compact(&mut self, node: i32, end: i64) -> &mut Self {
        self.emit(node, Observation::LogCleaned { partition: self.partition.clone(), end: Offset(end) })
    }

    fn data_loss(&self) -> Option<Election> {
        self.model.committed_log(&self.partition)?.data_losses().next().cloned()
    }

    fn lost(&self) -> Option<Vec<i64>> {
        Some(self.data_loss()?.lost.keys().map(|(base, _)| base.0).collect())
    }
}

/// Node 1 has three batches, of which some are committed, and node 2 has the first.
fn story(is_allowed: bool, committed: i64) -> Story {
    let mut story = Story::new(TopicPartition::new("own", 0), is_allowed);
    story.append(&[1, 2], 0, None).append(&[1], 1, None).append(&[1], 2, None).commit(0, committed);
    story
}

const fn ms(ms: u64) -> Time {
    Time(ms * MILLISECOND)
}

#[test]
fn a_data_loss_takes_the_committed_batches_that_an_allowed_leader_lacks() {
    assert_eq!(story(true, 3).elect(2, 2, 1).lost(), Some(vec![1, 2]));
    assert_eq!(story(true, 2).elect(2, 2, 1).lost(), Some(vec![1]));
    assert_eq!(story(true, 1).elect(2, 2, 1).lost(), None, "it has all that is committed");
    assert_eq!(story(false, 3).elect(2, 2, 1).lost(), None, "the topic forbids the election");
    assert_eq!(story(true, 3).role(2, ReplicaRole::Leader, 1, 1).lost(), None, "nobody elected it");
}

#[test]
fn what_a_former_leader_commits_later_is_lost_too() {
    assert_eq!(story(true, 1).elect(2, 2, 1).commit(1, 2).lost(), Some(vec![1]));
    assert_eq!(story(true, 2).elect(2, 2, 1).commit(2, 3).lost(), Some(vec![1, 2]));
}

#[test]
fn a_data_loss_closes_when_no_former_leader_acts_and_running_replicas_have_cut_their_logs() {
    let times = |story: &mut Story| story.data_loss().map(|it| (it.closed_at, it.served_until));
    let open = Some((None, Time::NEVER));
    let mut running = story(true, 3);
    assert_eq!(times(running.at(10).elect(2, 2, 1)), open);
    assert_eq!(times(running.at(20).role(1, ReplicaRole::Follower, 2, 3)), open);
    assert_eq!(times(running.at(30).cut(1, 2)), open);
    assert_eq!(times(running.at(40).cut(1, 1)), Some((Some(ms(40)), ms(40))));
    assert_eq!(times(running.at(50).kill(1)), Some((Some(ms(40)), ms(40))));

    let mut dead = story(true, 3);
    assert_eq!(times(dead.kill(1).at(10).elect(2, 2, 1)), Some((Some(ms(10)), ms(10))));
    assert_eq!(times(dead.at(20).role(1, ReplicaRole::Follower, 2, 3)), Some((Some(ms(10)), Time::NEVER)));
    assert_eq!(times(dead.at(30).cut(1, 1)), Some((Some(ms(10)), ms(30))));
}

#[test]
fn only_the_compaction_of_lost_batches_counts() {
    let is_compacted = |story: &mut Story| story.data_loss().is_some_and(|it| it.is_compacted);
    assert!(is_compacted(story(true, 3).compact(1, 2).elect(2, 2, 1)));
    assert!(is_compacted(story(true, 3).elect(2, 2, 1).compact(1, 2)));
    assert!(!is_compacted(story(true, 3).compact(1, 1).elect(2, 2, 1)));
    assert!(!is_compacted(story(true, 3).elect(2, 2, 1).compact(2, 2)), "it is the new leader's log");
}

#[test]
fn a_client_may_ask_for_an_unclean_election() {
    let elect = |election_type, partition| {
        let topic = TopicPartitions { topic: orders().topic, partitions: vec![partition], ..Default::default() };
        let request = ElectLeadersRequest { election_type, topic_partitions: Some(vec![topic]), ..Default::default() };
        let mut model = Model::default();
        model.partitions.ensure(&orders());
        model.asked_for_elections(&request);
        model.partitions.ensure(&orders()).committed.unclean_asked
    };
    assert_eq!([elect(1, 0), elect(0, 0), elect(1, 1)], [1, 0, 0]);
}

#[test]
fn a_request_that_is_refused_allows_no_unclean_election() {
    let left_after = |error: ErrorCode| {
        let request = ElectLeadersRequest { election_type: 1, topic_partitions: None, ..Default::default() };
        let partition_result = vec![PartitionResult { error_code: error.code(), ..Default::default() }];
        let result = ReplicaElectionResult { topic: orders().topic, partition_result, ..Default::default() };
        let response = ElectLeadersResponse { replica_election_results: vec![result], ..Default::default() };
        let mut model = Model::default();
        model.partitions.ensure(&orders());
        model.asked_for_elections(&request);
        model.elections_answered(&request, &response);
        model.partitions.ensure(&orders()).committed.unclean_asked
    };
    assert_eq!([ErrorCode::ElectionNotNeeded, ErrorCode::RequestTimedOut, ErrorCode::None].map(left_after), [0, 1, 1]);
    assert_eq!([ErrorCode::ClusterAuthorizationFailed, ErrorCode::NotController].map(left_after), [0, 1]);
}

#[test]
fn only_the_election_of_a_duplicate_broker_loses_what_the_former_leader_commits_afterwards() {
    use history::Keep;
    let partition = TopicPartition::new("orders", 0);
    let data_losses = |duplicate_broker, keep, end| {
        let model = Model::new(&Setup { keep, ..Setup::default() }, [].into(), Default::default());
        let mut story = Story { model, partition: partition.clone(), now_ms: 0, duplicate_broker };
        story.elect(1, 1, 0).append(if end == 0 { &[1] } else { &[1, 2] }, 0, None).commit(0, 1);
        story.at(10).elect(2, 2, end).append(&[1], 1, None).commit(1, 2);
        let model = &story.model;
        Vec::from_iter(
            model.committed_log(&partition).unwrap().data_losses().map(|data_loss| data_loss.loss.offsets.start),
        )
    };
    assert_eq!(data_losses(Some(2), Keep::Nothing, 1), [Offset(1)]);
    assert_eq!(data_losses(None, Keep::Nothing, 1), []);
    assert_eq!(data_losses(Some(2), Keep::Committed, 1), []);
    assert_eq!(data_losses(Some(2), Keep::Nothing, 0), []);
}

#[test]
fn a_duplicate_broker_loses_what_its_original_commits_as_the_former_leader() {
    let partition = TopicPartition::new("orders", 0);
    let elections = |duplicate_broker| {
        let model =
            Model::new(&Setup { keep: history::Keep::Nothing, ..Setup::default() }, [].into(), Default::default());
        let mut story = Story { model, partition: partition.clone(), now_ms: 0, duplicate_broker: None };
        story.elect(1, 1, 0).append(&[1], 0, None).commit(0, 1);
        story.duplicate_broker = duplicate_broker;
        story.at(10).elect(1, 2, 1);
        let model = &story.model;
        Vec::from_iter(
            model.committed_log(&partition).unwrap().losses_after(LeaderEpoch(1)).map(|it| it.offsets.clone()),
        )
    };
    assert_eq!(elections(Some(1)).first(), Some(&(Offset(1)..Offset(1))));
    assert_eq!(elections(None), []);
}

#[test]
fn the_origins_have_only_the_committed_batches_that_the_leader_was_seen_to_append() {
    let mut story = story(true, 3);
    story.append(&[2], 3, None).append(&[1], 4, None).append(&[1], 5, None).commit(3, 5);
    let covered = |story: &Story| {
        let model = &story.model;
        let origins = &model.committed_log(&story.partition).unwrap().origins;
        Vec::from_iter((0..7).filter(|offset| origins.has_batch_at(Offset(*offset))))
    };
    assert_eq!(covered(&story), [0, 1, 2, 4]);
    story.cut(2, 1).elect(2, 2, 1);
    assert_eq!(covered(&story), [0]);
}

#[test]
fn a_leader_that_begins_late_needs_only_what_earlier_elections_have_left() {
    for (leader, end) in [(2, 1), (1, 3)] {
        let mut story = story(true, 3);
        story.elect(leader, 2, end).elect(leader, 4, end);
        let log = &mut story.model.partitions.ensure(&story.partition).committed;
        log.committed_end.0 = Offset(5);
        log.led.insert(LeaderEpoch(4), (NodeId(leader), Offset(5)));
        assert_eq!(log.required_end_of(LeaderEpoch(3)), Offset(end));
    }
}
