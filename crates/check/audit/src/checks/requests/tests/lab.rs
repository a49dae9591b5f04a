//! Plays the steps of node 1 to the rules.

use std::sync::Arc;

use collections::SortedSet;
use protocol::batch::{Batch, BatchBuilder, Codec, ControlRecord};
use protocol::run_time::MILLISECOND;
use protocol::{
    Bytes, ErrorCode, LeaderEpoch, Message, NodeId, Offset, PartitionEpoch, Request, Timestamp, TopicPartition, Uuid,
    versioned,
};
use runtime::observation::ReplicaRole;
use runtime::{CoordinatorStep, Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::checks::requests::dispatch::Dispatcher;
use crate::event::{Stamped, StampedFact};
use crate::model::metadata::voter_sets::VoterSets;
use crate::model::node::limits::Limits;
use crate::tests::rig::Rig;

pub const ORDERS: &str = "orders";
pub const ORDERS_ID: Uuid = Uuid::from_halves(7, 7);
/// The time of every property that is one, in ms.
pub const TIMEOUT: u64 = 1_000;

/// Plays a run twice: with `wrong` it must break the rule with this name, and without it none.
#[track_caller]
pub fn rule(name: &str, play: impl Fn(&mut Lab, bool)) {
    let [right, wrong] = [false, true].map(|wrong| {
        let mut lab = Lab::new();
        play(&mut lab, wrong);
        let violations = lab.dispatcher.tallies.take().into_iter().filter_map(|tally| tally.first());
        let mut names = Vec::new();
        for violation in violations {
            let evidence = violation.evidence.iter().map(|(_, text)| text);
            for text in evidence.chain(violation.story.iter().map(|line| &line.text)) {
                let is_debug = ["Some(", " { ", "[", "(\""].iter().any(|mark| text.contains(mark));
                assert!(!is_debug, "{name}: this is not in words: {text}");
            }
            names.push(violation.rule_name().to_owned());
        }
        names
    });
    assert!(right.is_empty(), "{name}: the right run breaks {right:?}");
    assert!(wrong.iter().any(|it| it == name), "{name}: the wrong run breaks {wrong:?}");
}

/// Like [`rule`], for a right run that needs the reason with the id `why`.
#[track_caller]
pub fn exempted(name: &str, why: &str, play: impl Fn(&mut Lab, bool)) {
    rule(name, &play);
    let mut lab = Lab::new();
    play(&mut lab, false);
    let mut exemptions = lab.reasons();
    // A lab plays only the steps that one rule needs, so others may lack theirs.
    exemptions.retain(|reason| !reason.leaves_unchecked() || reason.id == why);
    assert!(matches!(exemptions[..], [only] if only.id == why), "{name}: the right run has {exemptions:?}");
}

/// Like [`rule`], for a right run that is in time by the fault-adjusted clock, and so needs no exemption.
#[track_caller]
pub fn timed(name: &str, play: impl Fn(&mut Lab, bool)) {
    rule(name, &play);
    let mut lab = Lab::new();
    play(&mut lab, false);
    assert!(lab.reasons().iter().all(|reason| reason.leaves_unchecked()), "{name}: it is excused");
}

/// The first value in the wrong run, and the second in the right one.
pub fn pick<T>(wrong: bool, if_wrong: T, if_right: T) -> T {
    if wrong { if_wrong } else { if_right }
}

pub fn partition(topic: &str) -> TopicPartition {
    TopicPartition::new(topic, 0)
}

pub fn ids(nodes: &[i32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

/// A batch with one record of producer 7.
pub fn batch(epoch: i16, sequence: i32, is_transactional: bool) -> Batch {
    let builder = BatchBuilder::new(Codec::None).producer(7, epoch, sequence);
    one_record(if is_transactional { builder.transactional() } else { builder }, None, None)
}

/// A marker of producer 7 that commits.
pub fn marker(epoch: i16, coordinator_epoch: i32) -> Batch {
    ControlRecord::Commit(m!(EndTxnMarker { coordinator_epoch })).marker_batch(7, epoch, Timestamp(0)).unwrap()
}

pub fn one_record(mut builder: BatchBuilder, key: Option<Bytes>, value: Option<Bytes>) -> Batch {
    builder.append(Timestamp(0), key, value, &[]);
    builder.build().unwrap()
}

/// The key of a coordinator's record.
pub fn key(kind: u8, names: &[&str]) -> Vec<u8> {
    let names = names.iter().flat_map(|name| [0, name.len() as u8].into_iter().chain(name.bytes()));
    [0, kind].into_iter().chain(names).collect()
}

pub fn value<M: Message>(value: &M) -> Bytes {
    versioned::write(value, *M::VERSIONS.end()).unwrap()
}

/// Each step takes a microsecond.
pub struct Lab {
    pub dispatcher: Rig<Dispatcher>,
    now_ns: u64,
    /// The node whose steps are played.
    pub node: i32,
    /// That of its messages, if it is not the newest.
    pub version: Option<i16>,
    /// Whether a fault forces its responses.
    pub is_forced: bool,
    /// That of its messages. Without it each has its own.
    pub connection: Option<u64>,
}

/// What the rules know of a replica's log.
pub struct LogState {
    pub end: Offset,
    pub high_watermark: Offset,
    pub leader_epoch: LeaderEpoch,
}

impl Lab {
    /// The cluster has three voters, and node 1 has an empty replica of `orders`.
    pub fn new() -> Self {
        let mut dispatcher = Rig::<Dispatcher>::default();
        dispatcher.model.voters = VoterSets::new(&ids(&[1, 2, 3]));
        let number = |name: &str| match name {
            "controller.quorum.append.linger.ms" | "quota.window.num" | "quota.window.size.seconds" => 0,
            "group.max.size" => 2,
            "group.share.delivery.count.limit" => 3,
            "group.share.partition.max.record.locks" => 4,
            "group.share.min.record.lock.duration.ms" => 100,
            _ => TIMEOUT.cast_signed(),
        };
        dispatcher.model.limits.insert(NodeId(1), Limits::new(number, true));
        let mut lab = Self {
            dispatcher,
            now_ns: 10_000 * MILLISECOND,
            node: 1,
            version: None,
            is_forced: false,
            connection: None,
        };
        lab.event(Observation::ProcessStarted);
        lab.event(Observation::ReplicaAssigned { partition: partition(ORDERS), topic_id: ORDERS_ID });
        lab
    }

    /// The reasons for which items were set aside.
    pub fn reasons(&self) -> Vec<check::Reason> {
        let tallies = self.dispatcher.tallies.borrow();
        let reasons = SortedSet::from_iter(tallies.iter().flat_map(|tally| tally.excused.keys().copied()));
        reasons.into_iter().collect()
    }

    /// How many items were set aside for a reason.
    pub fn set_aside(&self, why: check::Reason) -> u64 {
        self.dispatcher.tallies.borrow().iter().filter_map(|tally| tally.excused.get(&why)).sum()
    }

    pub fn event(&mut self, what: Observation) {
        self.now_ns += 1_000;
        let host = format!("b{}", self.node).into();
        let event = Stamped { id: 1, at_ns: self.now_ns, host, node: NodeId(self.node), cause: 0, what };
        self.dispatcher.observe(&event);
    }

    pub fn fact(&mut self, what: Fact) {
        self.now_ns += 1_000;
        let host = format!("b{}", self.node).into();
        let fact = StampedFact::new(1, self.now_ns, host, NodeId(self.node), what);
        self.dispatcher.observe_fact(&StampedFact { is_forced: self.is_forced, ..fact });
    }

    pub fn drift(&mut self, drift_ppm: i64) {
        self.fact(Fact::Hindered { by: runtime::Hindrance::Drift, begins: true });
        self.fact(Fact::TimersSet { drift_ppm });
    }

    /// The disk works for so long.
    pub fn work(&mut self, ms: u64) {
        let from = protocol::run_time::Time(self.now_ns);
        self.fact(Fact::Busy { from, until: from + std::time::Duration::from_millis(ms), is_disk: true });
        self.wait(ms);
    }

    /// Lets time pass, and then the rules look for what is overdue.
    pub fn wait(&mut self, ms: u64) {
        self.now_ns += ms * MILLISECOND;
        self.event(Observation::Note { what: String::new() });
    }

    pub fn delete(&mut self, topic: &str) {
        let topic_id = if topic == ORDERS { ORDERS_ID } else { Uuid::from_halves(9, 9) };
        self.event(Observation::TopicDeleted { topic: topic.into(), topic_id, offset: Offset(9) });
    }

    /// Another topic gets the name `orders` with the record at offset 12, and the node has read up to `image`.
    pub fn recreate(&mut self, image: i64) {
        self.delete(ORDERS);
        self.elect(("orders~2", Uuid::from_halves(8, 8)), 0, image);
    }

    /// The node is killed and started, and has read the metadata up to `image`.
    pub fn restart(&mut self, image: i64) {
        self.event(Observation::ProcessEnded { how: runtime::observation::ProcessEnd::Killed, why: String::new() });
        self.event(Observation::ProcessStarted);
        self.event(Observation::ImageApplied { offset: Offset(image), digest: 0 });
    }

    /// The controller begins a leader epoch with the record at offset 12, and the node has read up to `image`.
    pub fn elect(&mut self, (topic, topic_id): (&str, Uuid), epoch: i32, image: i64) {
        self.event(Observation::PartitionCommitted {
            partition: partition(topic),
            topic_id,
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(0),
            isr: ids(&[1]),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: ids(&[1]),
            offset: Offset(12),
        });
        self.event(Observation::ImageApplied { offset: Offset(image), digest: 0 });
    }

    fn message<R: Request>(&self, body: &impl Message, request: Option<&Arc<WireMessage>>) -> Arc<WireMessage> {
        let version = self.version.unwrap_or(R::KEY.max_version());
        let body = body.to_chunks(version).unwrap();
        let frame = Frame { api: R::KEY, is_answer: request.is_some(), bytes: body.len() };
        let mut route = Route::default();
        route.connection = self.connection.unwrap_or(self.now_ns);
        let mut message = WireMessage::new(&Outgoing::new(frame, version, 1, &body), route, self.now_ns);
        message.request = request.cloned();
        Arc::new(message)
    }

    /// The node reads a request.
    pub fn read<R: Request>(&mut self, request: &R) -> Arc<WireMessage> {
        let message = self.message::<R>(request, None);
        message.read_ns.set(self.now_ns + 1_000).unwrap();
        self.fact(Fact::MessageRead(Arc::clone(&message)));
        message
    }

    /// The node reads a request, does something, and responds.
    pub fn serve<R: Request>(&mut self, request: &R, meanwhile: impl FnOnce(&mut Self), response: &R::Response) {
        let request = self.read(request);
        meanwhile(self);
        self.fact(Fact::MessageWritten(self.message::<R>(response, Some(&request))));
    }

    /// The node reads a request and responds at once.
    pub fn call<R: Request>(&mut self, (request, response): (R, R::Response)) {
        self.serve(&request, |_| {}, &response);
    }

    /// The node writes a request.
    pub fn send<R: Request>(&mut self, request: &R) {
        self.fact(Fact::MessageWritten(self.message::<R>(request, None)));
    }

    /// The node reads the response to a request of its own.
    pub fn receive<R: Request>(&mut self, (request, response): (R, R::Response)) {
        self.receive_after(&request, |_| {}, &response);
    }

    /// The same, if something happens between the two.
    pub fn receive_after<R: Request>(
        &mut self,
        request: &R,
        meanwhile: impl FnOnce(&mut Self),
        response: &R::Response,
    ) {
        let request = self.message::<R>(request, None);
        meanwhile(self);
        self.fact(Fact::MessageRead(self.message::<R>(response, Some(&request))));
    }

    /// The end, the high watermark and the leader epoch of a replica.
    pub fn log(&self, topic: &str) -> LogState {
        let replica = self.dispatcher.model.replica(NodeId(self.node), &partition(topic));
        replica.map_or(
            LogState { end: Offset::ZERO, high_watermark: Offset::ZERO, leader_epoch: LeaderEpoch::NONE },
            |replica| LogState {
                end: *replica.end.now(),
                high_watermark: *replica.high_watermark.now(),
                leader_epoch: replica.role.now().epoch,
            },
        )
    }

    pub fn role(&mut self, topic: &str, role: ReplicaRole, epoch: i32) {
        let LogState { end, high_watermark, .. } = self.log(topic);
        self.event(Observation::ReplicaRole {
            partition: partition(topic),
            role,
            leader_epoch: LeaderEpoch(epoch),
            log_end_offset: end,
            high_watermark: high_watermark.min(end),
            epoch_start: end,
        });
    }

    pub fn lead(&mut self, topic: &str, epoch: i32) {
        self.role(topic, ReplicaRole::Leader, epoch);
    }

    /// The node leads a partition in epoch 1, and its coordinator has loaded it.
    pub fn coordinate(&mut self, topic: &str) {
        self.lead(topic, 1);
        self.isr(topic, 0, &[1], &[1]);
        let now = protocol::Now { mono: protocol::Monotonic::default(), wall: Timestamp(0) };
        self.fact(Fact::Coordinator { partition: partition(topic), now, step: CoordinatorStep::Serves });
    }

    pub fn isr(&mut self, topic: &str, partition_epoch: i32, committed: &[i32], maximal: &[i32]) {
        self.event(Observation::Isr {
            partition: partition(topic),
            leader_epoch: self.log(topic).leader_epoch,
            partition_epoch: PartitionEpoch(partition_epoch),
            committed: ids(committed),
            maximal: ids(maximal),
        });
    }

    /// The leader appends a batch of one record.
    pub fn append(&mut self, topic: &str, batch: Batch) {
        let LogState { end: base, leader_epoch, .. } = self.log(topic);
        self.fact(Fact::BatchWritten { partition: partition(topic), leader_epoch, base, batch });
        let partition = partition(topic);
        self.event(Observation::Appended { partition, base, last: base, leader_epoch, crc: 0, producer: None });
    }

    /// A coordinator appends a record.
    pub fn record(&mut self, topic: &str, key: Vec<u8>, value: Option<Bytes>) {
        self.append(topic, one_record(BatchBuilder::new(Codec::None), Some(key.into()), value));
    }

    /// The node follows in an epoch, cuts its log at `cut`, and copies the batch of epoch 1 at `offset`.
    pub fn copy(&mut self, topic: &str, epoch: i32, cut: i64, offset: i64) {
        self.role(topic, ReplicaRole::Follower, epoch);
        let LogState { end: from, leader_epoch, .. } = self.log(topic);
        self.event(Observation::Truncated { partition: partition(topic), from, to: Offset(cut), leader_epoch });
        let partition = partition(topic);
        let base = Offset(offset);
        let leader_epoch = LeaderEpoch(1);
        self.event(Observation::Appended { partition, base, last: base, leader_epoch, crc: 0, producer: None });
    }

    pub fn compact(&mut self, topic: &str, end: i64) {
        self.event(Observation::LogCleaned { partition: partition(topic), end: Offset(end) });
    }

    /// The node compacts a log below `compacted`, loses it from `cut` on, and leads it again.
    pub fn compact_and_lose(&mut self, topic: &str, compacted: i64, cut: i64) {
        self.compact(topic, compacted);
        self.role(topic, ReplicaRole::Follower, 2);
        let LogState { end: from, leader_epoch, .. } = self.log(topic);
        self.event(Observation::Truncated { partition: partition(topic), from, to: Offset(cut), leader_epoch });
        self.lead(topic, 3);
    }

    /// The leader commits all that it has.
    pub fn commit(&mut self, topic: &str) {
        let LogState { end: to, high_watermark: from, leader_epoch } = self.log(topic);
        self.event(Observation::HighWatermark {
            partition: partition(topic),
            role: ReplicaRole::Leader,
            leader_epoch,
            from,
            to,
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: 1,
        });
    }

    /// The node leads `orders` in epoch 1, and has committed so many batches.
    pub fn orders(&mut self, batches: i32) {
        self.lead(ORDERS, 1);
        for sequence in 0..batches {
            self.append(ORDERS, batch(0, sequence, false));
        }
        self.commit(ORDERS);
    }

    /// The leader of `orders` learns that it has joined the transaction of producer 7 in this epoch.
    pub fn confirm(&mut self, topic: &str, producer_epoch: i16) {
        self.verify(topic, producer_epoch, ErrorCode::None);
    }

    /// The same with any answer of the transaction coordinator.
    pub fn verify(&mut self, topic: &str, producer_epoch: i16, error: ErrorCode) {
        let partition_error_code = error.code();
        let asked = m!(add_partitions_to_txn_request::AddPartitionsToTxnTransaction { producer_id: 7, producer_epoch });
        let results_by_partition =
            vec![m!(add_partitions_to_txn_response::AddPartitionsToTxnPartitionResult { partition_error_code })];
        let topic = m!(add_partitions_to_txn_response::AddPartitionsToTxnTopicResult {
            name: topic.into(),
            results_by_partition
        });
        let result = m!(add_partitions_to_txn_response::AddPartitionsToTxnResult { topic_results: vec![topic] });
        self.receive((
            m!(AddPartitionsToTxnRequest { transactions: vec![asked] }),
            m!(AddPartitionsToTxnResponse { results_by_transaction: vec![result] }),
        ));
    }
}
