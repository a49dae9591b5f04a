//! The test fixture. It feeds the events and messages of a made-up cluster to the protocol rules.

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
use crate::checks::requests::tests::labels::*;
use crate::event::{Stamped, StampedFact};
use crate::model::metadata::voter_sets::VoterSets;
use crate::model::node::limits::Limits;
use crate::tests::rig::CheckerRig;

pub const ORDERS: &str = "orders";
pub const ORDERS_ID: Uuid = Uuid::from_halves(7, 7);
/// The value, in ms, of every timeout that the node is configured with.
pub const TIMEOUT_MS: u64 = 1_000;

/// Plays a test's steps twice. With the flag set they must violate the rule `name`, and without it no rule at all.
#[track_caller]
pub fn assert_rule(name: &str, play: impl Fn(&mut Lab, bool)) {
    let [valid_run, violating_run] = [false, true].map(|violate| {
        let mut lab = Lab::new();
        play(&mut lab, violate);
        let violations = lab.dispatcher.tallies.take().into_iter().filter_map(|tally| tally.first());
        let mut names = Vec::new();
        for violation in violations {
            let evidence = violation.evidence.iter().map(|(_, text)| text);
            for text in evidence.chain(violation.story.iter().map(|line| &line.text)) {
                let is_debug = ["Some(", " { ", "[", "(\""].iter().any(|mark| text.contains(mark));
                assert!(!is_debug, "{name}: the evidence contains Debug output: {text}");
            }
            names.push(violation.rule_name().to_owned());
        }
        names
    });
    assert!(valid_run.is_empty(), "{name}: the valid run violates {valid_run:?}");
    assert!(violating_run.iter().any(|it| it == name), "{name}: the violating run violates {violating_run:?}");
}

/// Like [`assert_rule`], and the valid run must pass only because of the exemption with the id `exemption_id`.
#[track_caller]
pub fn assert_exemption(name: &str, exemption_id: &str, play: impl Fn(&mut Lab, bool)) {
    assert_rule(name, &play);
    let mut lab = Lab::new();
    play(&mut lab, false);
    let mut exemptions = lab.reasons();

    // A test plays only the steps that its own rule needs, so other rules may count unchecked items.
    exemptions.retain(|reason| !reason.leaves_unchecked() || reason.id == exemption_id);
    assert!(matches!(exemptions[..], [only] if only.id == exemption_id), "{name}: the valid run has {exemptions:?}");
}

/// Like [`assert_rule`], and the valid run must meet its deadline by the fault-adjusted clock, without any exemption.
#[track_caller]
pub fn assert_deadline(name: &str, play: impl Fn(&mut Lab, bool)) {
    assert_rule(name, &play);
    let mut lab = Lab::new();
    play(&mut lab, false);
    assert!(lab.reasons().iter().all(|reason| reason.leaves_unchecked()), "{name}: the valid run is exempted");
}

/// Partition 0 of a topic.
pub fn partition(topic: &str) -> TopicPartition {
    TopicPartition::new(topic, 0)
}

pub fn node_ids(nodes: &[i32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

/// A batch with one record from the idempotent producer 7.
pub fn batch(ProducerEpoch(epoch): ProducerEpoch, Sequence(sequence): Sequence) -> Batch {
    one_record(BatchBuilder::new(Codec::None).producer(7, epoch, sequence), None, None)
}

/// A transactional batch with one record from producer 7.
pub fn transactional_batch(ProducerEpoch(epoch): ProducerEpoch, Sequence(sequence): Sequence) -> Batch {
    one_record(BatchBuilder::new(Codec::None).producer(7, epoch, sequence).transactional(), None, None)
}

/// A commit marker for producer 7.
pub fn commit_marker(
    ProducerEpoch(epoch): ProducerEpoch,
    CoordinatorEpoch(coordinator_epoch): CoordinatorEpoch,
) -> Batch {
    ControlRecord::Commit(m!(EndTxnMarker { coordinator_epoch })).marker_batch(7, epoch, Timestamp(0)).unwrap()
}

pub fn one_record(mut builder: BatchBuilder, key: Option<Bytes>, value: Option<Bytes>) -> Batch {
    builder.append(Timestamp(0), key, value, &[]);
    builder.build().unwrap()
}

/// The key of a coordinator's record: the record type, followed by strings such as the group id and the member id.
pub fn record_key(kind: u8, names: &[&str]) -> Vec<u8> {
    let names = names.iter().flat_map(|name| [0, name.len() as u8].into_iter().chain(name.bytes()));
    [0, kind].into_iter().chain(names).collect()
}

/// The value of a coordinator's record, in its newest version.
pub fn record_value<M: Message>(value: &M) -> Bytes {
    versioned::write(value, *M::VERSIONS.end()).unwrap()
}

/// A cluster whose steps a test plays one by one. Each step advances the time by a microsecond.
pub struct Lab {
    pub dispatcher: CheckerRig<Dispatcher>,
    now_ns: u64,
    /// The node whose steps are played.
    pub node: i32,
    /// The API version of the messages. `None` means the newest version.
    pub version: Option<i16>,
    /// Whether the responses count as injected by a fault.
    pub is_forced: bool,
    /// The connection id of the messages. With `None`, each message has a connection of its own.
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
        let mut dispatcher = CheckerRig::<Dispatcher>::default();
        dispatcher.model.voters = VoterSets::new(&node_ids(&[1, 2, 3]));
        let number = |name: &str| match name {
            "controller.quorum.append.linger.ms" | "quota.window.num" | "quota.window.size.seconds" => 0,
            "group.max.size" => 2,
            "group.share.delivery.count.limit" => 3,
            "group.share.partition.max.record.locks" => 4,
            "group.share.min.record.lock.duration.ms" => 100,
            _ => TIMEOUT_MS.cast_signed(),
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
        lab.emit_event(Observation::ProcessStarted);
        lab.emit_event(Observation::ReplicaAssigned { partition: partition(ORDERS), topic_id: ORDERS_ID });
        lab
    }

    /// The reasons for which items were exempted or left unchecked.
    pub fn reasons(&self) -> Vec<history_checks::Reason> {
        let tallies = self.dispatcher.tallies.borrow();
        let reasons = SortedSet::from_iter(tallies.iter().flat_map(|tally| tally.exempted.keys().copied()));
        reasons.into_iter().collect()
    }

    /// How many items were exempted or left unchecked for a reason.
    pub fn exempted_count(&self, exemption_id: history_checks::Reason) -> u64 {
        self.dispatcher.tallies.borrow().iter().filter_map(|tally| tally.exempted.get(&exemption_id)).sum()
    }

    pub fn emit_event(&mut self, what: Observation) {
        self.now_ns += 1_000;
        let host = format!("b{}", self.node).into();
        let event = Stamped { id: 1, at_ns: self.now_ns, host, node: NodeId(self.node), cause: 0, what };
        self.dispatcher.observe(&event);
    }

    pub fn emit_fact(&mut self, what: Fact) {
        self.now_ns += 1_000;
        let host = format!("b{}", self.node).into();
        let fact = StampedFact::new(1, self.now_ns, host, NodeId(self.node), what);
        self.dispatcher.observe_fact(&StampedFact { is_forced: self.is_forced, ..fact });
    }

    /// The node's monotonic clock begins to drift. For example, -500,000 ppm is half speed.
    pub fn set_clock_drift_ppm(&mut self, drift_ppm: i64) {
        self.emit_fact(Fact::Hindered { by: runtime::Hindrance::Drift, begins: true });
        self.emit_fact(Fact::TimersSet { drift_ppm });
    }

    /// The node's disk is busy for this long.
    pub fn run_disk_io_ms(&mut self, ms: u64) {
        let from = protocol::run_time::Time(self.now_ns);
        self.emit_fact(Fact::Busy { from, until: from + std::time::Duration::from_millis(ms), is_disk: true });
        self.wait_ms(ms);
    }

    /// Lets time pass, and then emits an event so that the rules look for missed deadlines.
    pub fn wait_ms(&mut self, ms: u64) {
        self.now_ns += ms * MILLISECOND;
        self.emit_event(Observation::Note { what: String::new() });
    }

    pub fn delete_topic(&mut self, topic: &str) {
        let topic_id = if topic == ORDERS { ORDERS_ID } else { Uuid::from_halves(9, 9) };
        self.emit_event(Observation::TopicDeleted { topic: topic.into(), topic_id, offset: Offset(9) });
    }

    /// Deletes `orders`, and creates a new topic with that name at metadata offset 12. The node has applied the
    /// metadata up to the offset `applied_up_to`.
    pub fn recreate_orders(&mut self, applied_up_to: AppliedUpTo) {
        self.delete_topic(ORDERS);
        self.commit_election(("orders~2", Uuid::from_halves(8, 8)), LeaderEpoch(0), applied_up_to);
    }

    /// Kills and restarts the node. The new process has applied the metadata up to the offset `applied_up_to`.
    pub fn restart(&mut self, AppliedUpTo(applied_up_to): AppliedUpTo) {
        self.emit_event(Observation::ProcessEnded {
            how: runtime::observation::ProcessEnd::Killed,
            why: String::new(),
        });
        self.emit_event(Observation::ProcessStarted);
        self.emit_event(Observation::ImageApplied { offset: Offset(applied_up_to), digest: 0 });
    }

    /// The controller starts a new leader epoch at metadata offset 12. The node has applied the metadata up to the
    /// offset `applied_up_to`, so it knows of the epoch only if `applied_up_to` is 12 or more.
    pub fn commit_election(
        &mut self,
        (topic, topic_id): (&str, Uuid),
        epoch: LeaderEpoch,
        AppliedUpTo(applied_up_to): AppliedUpTo,
    ) {
        self.emit_event(Observation::PartitionCommitted {
            partition: partition(topic),
            topic_id,
            leader: NodeId(1),
            leader_epoch: epoch,
            partition_epoch: PartitionEpoch(0),
            isr: node_ids(&[1]),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: node_ids(&[1]),
            offset: Offset(12),
        });
        self.emit_event(Observation::ImageApplied { offset: Offset(applied_up_to), digest: 0 });
    }

    fn message<R: Request>(&self, body: &impl Message, request: Option<&Arc<WireMessage>>) -> Arc<WireMessage> {
        let version = self.version.unwrap_or(R::KEY.max_version());
        let body = body.to_chunks(version).unwrap();
        let frame = Frame { api: R::KEY, is_answer: request.is_some(), bytes: body.len() };
        let route = Route { connection: self.connection.unwrap_or(self.now_ns), ..Route::default() };
        let mut message = WireMessage::new(&Outgoing::new(frame, version, 1, &body), route, self.now_ns);
        message.request = request.cloned();
        Arc::new(message)
    }

    /// The node reads a request.
    pub fn read_request<R: Request>(&mut self, request: &R) -> Arc<WireMessage> {
        let message = self.message::<R>(request, None);
        message.read_ns.set(self.now_ns + 1_000).unwrap();
        self.emit_fact(Fact::MessageRead(Arc::clone(&message)));
        message
    }

    /// The node reads a request, does something, and responds.
    pub fn serve<R: Request>(&mut self, request: &R, meanwhile: impl FnOnce(&mut Self), response: &R::Response) {
        let request = self.read_request(request);
        meanwhile(self);
        self.emit_fact(Fact::MessageWritten(self.message::<R>(response, Some(&request))));
    }

    /// The node reads a request and responds at once.
    pub fn serve_at_once<R: Request>(&mut self, (request, response): (R, R::Response)) {
        self.serve(&request, |_| {}, &response);
    }

    /// The node writes a request.
    pub fn send_request<R: Request>(&mut self, request: &R) {
        self.emit_fact(Fact::MessageWritten(self.message::<R>(request, None)));
    }

    /// The node reads the response to a request of its own.
    pub fn receive_response<R: Request>(&mut self, (request, response): (R, R::Response)) {
        self.receive_response_after(&request, |_| {}, &response);
    }

    /// Like [`Self::receive_response`], with steps between the request and the response.
    pub fn receive_response_after<R: Request>(
        &mut self,
        request: &R,
        meanwhile: impl FnOnce(&mut Self),
        response: &R::Response,
    ) {
        let request = self.message::<R>(request, None);
        meanwhile(self);
        self.emit_fact(Fact::MessageRead(self.message::<R>(response, Some(&request))));
    }

    /// The log end offset, the high watermark and the leader epoch of the node's replica.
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

    pub fn take_role(&mut self, topic: &str, role: ReplicaRole, epoch: LeaderEpoch) {
        let LogState { end, high_watermark, .. } = self.log(topic);
        self.emit_event(Observation::ReplicaRole {
            partition: partition(topic),
            role,
            leader_epoch: epoch,
            log_end_offset: end,
            high_watermark: high_watermark.min(end),
            epoch_start: end,
        });
    }

    pub fn become_leader(&mut self, topic: &str, epoch: LeaderEpoch) {
        self.take_role(topic, ReplicaRole::Leader, epoch);
    }

    /// The node becomes the leader of an internal topic in epoch 1, and its coordinator finishes loading.
    pub fn become_coordinator(&mut self, topic: &str) {
        self.become_leader(topic, LeaderEpoch(1));
        self.report_isr(topic, PartitionEpoch(0), &[1], &[1]);
        let now = protocol::Now { mono: protocol::Monotonic::default(), wall: Timestamp(0) };
        self.emit_fact(Fact::Coordinator { partition: partition(topic), now, step: CoordinatorStep::Serves });
    }

    /// The leader reports its committed ISR, and its maximal ISR, which also has the replicas that it has proposed.
    pub fn report_isr(&mut self, topic: &str, partition_epoch: PartitionEpoch, committed: &[i32], maximal: &[i32]) {
        self.emit_event(Observation::Isr {
            partition: partition(topic),
            leader_epoch: self.log(topic).leader_epoch,
            partition_epoch,
            committed: node_ids(committed),
            maximal: node_ids(maximal),
        });
    }

    /// The leader appends a batch of one record.
    pub fn append(&mut self, topic: &str, batch: Batch) {
        let LogState { end: base, leader_epoch, .. } = self.log(topic);
        self.emit_fact(Fact::BatchWritten { partition: partition(topic), leader_epoch, base, batch });
        let partition = partition(topic);
        self.emit_event(Observation::Appended { partition, base, last: base, leader_epoch, crc: 0, producer: None });
    }

    /// A coordinator appends a record.
    pub fn append_record(&mut self, topic: &str, key: Vec<u8>, value: Option<Bytes>) {
        self.append(topic, one_record(BatchBuilder::new(Codec::None), Some(key.into()), value));
    }

    /// The node becomes a follower in `epoch`, truncates its log to `truncate_to`, and then replicates the batch of
    /// leader epoch 1 at `offset`.
    pub fn truncate_and_replicate(
        &mut self,
        topic: &str,
        epoch: LeaderEpoch,
        TruncateTo(truncate_to): TruncateTo,
        offset: Offset,
    ) {
        self.take_role(topic, ReplicaRole::Follower, epoch);
        let LogState { end: from, leader_epoch, .. } = self.log(topic);
        self.emit_event(Observation::Truncated {
            partition: partition(topic),
            from,
            to: Offset(truncate_to),
            leader_epoch,
        });
        let partition = partition(topic);
        let base = offset;
        let leader_epoch = LeaderEpoch(1);
        self.emit_event(Observation::Appended { partition, base, last: base, leader_epoch, crc: 0, producer: None });
    }

    pub fn compact(&mut self, topic: &str, CompactBelow(end): CompactBelow) {
        self.emit_event(Observation::LogCleaned { partition: partition(topic), end: Offset(end) });
    }

    /// The node compacts its log below `compacted`, truncates it to `truncate_to` as a follower, and becomes the leader
    /// again.
    ///
    /// If compaction had passed the truncation point, it may have removed a key's older record in favour of a newer
    /// record that is now lost as well.
    pub fn compact_then_truncate(&mut self, topic: &str, compacted: CompactBelow, TruncateTo(truncate_to): TruncateTo) {
        self.compact(topic, compacted);
        self.take_role(topic, ReplicaRole::Follower, LeaderEpoch(2));
        let LogState { end: from, leader_epoch, .. } = self.log(topic);
        self.emit_event(Observation::Truncated {
            partition: partition(topic),
            from,
            to: Offset(truncate_to),
            leader_epoch,
        });
        self.become_leader(topic, LeaderEpoch(3));
    }

    /// The leader advances its high watermark to its log end offset.
    pub fn commit_log(&mut self, topic: &str) {
        let LogState { end: to, high_watermark: from, leader_epoch } = self.log(topic);
        self.emit_event(Observation::HighWatermark {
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

    /// The node becomes the leader of `orders` in epoch 1, and commits this many batches of one record each.
    pub fn lead_orders(&mut self, Batches(batches): Batches) {
        self.become_leader(ORDERS, LeaderEpoch(1));
        for sequence in 0..batches {
            self.append(ORDERS, batch(ProducerEpoch(0), Sequence(sequence)));
        }
        self.commit_log(ORDERS);
    }

    /// The transaction coordinator confirms to the leader that the partition is part of producer 7's transaction.
    pub fn confirm_transaction(&mut self, topic: &str, producer_epoch: ProducerEpoch) {
        self.receive_verification(topic, producer_epoch, ErrorCode::None);
    }

    /// The leader receives the transaction coordinator's response to a verification (AddPartitionsToTxn).
    pub fn receive_verification(
        &mut self,
        topic: &str,
        ProducerEpoch(producer_epoch): ProducerEpoch,
        error: ErrorCode,
    ) {
        let partition_error_code = error.code();
        let requested =
            m!(add_partitions_to_txn_request::AddPartitionsToTxnTransaction { producer_id: 7, producer_epoch });
        let results_by_partition =
            vec![m!(add_partitions_to_txn_response::AddPartitionsToTxnPartitionResult { partition_error_code })];
        let topic = m!(add_partitions_to_txn_response::AddPartitionsToTxnTopicResult {
            name: topic.into(),
            results_by_partition
        });
        let result = m!(add_partitions_to_txn_response::AddPartitionsToTxnResult { topic_results: vec![topic] });
        self.receive_response((
            m!(AddPartitionsToTxnRequest { transactions: vec![requested] }),
            m!(AddPartitionsToTxnResponse { results_by_transaction: vec![result] }),
        ));
    }
}
