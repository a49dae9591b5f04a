//! A made-up run: one partition of each topic, led by one broker after the other, and the hosts `app-1` and `app-2`.

use std::sync::Arc;

use collections::SortedMap;
use history_checks::{Judgement, Violation};
use program_host::{BridgeEvent, Exit};
use protocol::batch::{Batch, BatchBuilder, Codec, ControlRecord};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use protocol::messages::*;
use protocol::run_time::{MILLISECOND, SECOND, Time};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{
    Bytes, ErrorCode, LeaderEpoch, NodeId, Offset, PartitionEpoch, Timestamp, TopicPartition, Uuid, versioned,
};
use report::ProgramRow;
use report::measure::FaultSpan;
use runtime::observation::ReplicaRole;
use runtime::{Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::{Ending, Standing, Traffic, Verdict, Wait, judge};

const TOPICS: [&str; 4] = ["orders", "invoices", "stage", OFFSETS_TOPIC];

/// What becomes of a Produce request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Then {
    Acked,
    /// It is acknowledged before the high watermark has passed it.
    AckedAlone,
    /// It is written, and its response is never read. The client takes a new connection.
    Unanswered,
    /// It is acknowledged as a retry, and not written.
    Known,
    Refused,
    /// With an error that cannot be retried.
    Denied,
}

pub(super) struct Lab {
    pub traffic: Traffic,
    pub now: u64,
    pub faults: Vec<FaultSpan>,
    /// The client that acts.
    pub host: &'static str,
    pub connection: u64,
    pub acks: i16,
    /// The id of an idempotent producer, and whether it writes in transactions.
    pub producer: Option<(i64, bool)>,
    /// Of the records that are made.
    pub timestamp: i64,
    pub generation: i32,
    standing: Option<Standing>,
    /// The epoch and the end of each log.
    ends: SortedMap<&'static str, (i32, i64)>,
    batches: Vec<(&'static str, Batch)>,
}

impl Lab {
    /// `keys` are those of `[program.app]`.
    pub fn new(keys: &str) -> Self {
        let scenario = scenario::good(&format!(
            "schema = 1\nname = 'lab'\nabout = 'A lab.'\ncluster.brokers = 3\ntopics = {{ orders = {{}}, invoices = {{}} }}\n\
             timeline.phases = [{{ name = 'a', for = '1s' }}]\nexpect.safety = 'all'\n[program.app]\ninstances = 2\n{keys}"
        ));
        let mut lab = Self {
            traffic: Traffic::default(),
            now: 0,
            faults: Vec::new(),
            host: "app-1",
            connection: 1,
            acks: -1,
            producer: None,
            timestamp: 0,
            generation: 0,
            standing: None,
            ends: TOPICS.map(|topic| (topic, (-1, 0))).into(),
            batches: Vec::new(),
        };
        for program in &scenario.programs {
            for host in program.hosts() {
                lab.traffic.follow(program.into(), &host);
            }
        }
        for topic in TOPICS {
            lab.elect(topic, 0, true);
        }
        lab
    }

    pub fn id(topic: &str) -> Uuid {
        Uuid::from_halves(1, topic.len() as u64)
    }

    pub fn pass(&mut self, ms: u64) {
        self.now += ms * MILLISECOND;
    }

    fn leader(&self, topic: &str) -> (Arc<str>, NodeId) {
        let node = self.ends[topic].0 + 1;
        (format!("b{node}").into(), NodeId(node))
    }

    pub fn event(&mut self, topic: &str, what: &Observation) {
        let (host, node) = self.leader(topic);
        self.traffic.event(Time(self.now), &host, node, what);
    }

    fn fact(&mut self, topic: &str, what: &Fact) {
        self.pass(1);
        let (host, node) = self.leader(topic);
        self.traffic.fact(Time(self.now), &host, node, what);
    }

    /// The next broker leads, with a log that ends at `end`.
    pub fn elect(&mut self, topic: &'static str, end: i64, is_clean: bool) {
        let epoch = self.ends[topic].0 + 1;
        self.ends.insert(topic, (epoch, end));
        let partition = TopicPartition::new(topic, 0);
        let leader_epoch = LeaderEpoch(epoch);
        let end = Offset(end);
        let replicas = vec![NodeId(1), NodeId(2), NodeId(3)];
        for (step, isr) in [(0, if is_clean { replicas.clone() } else { Vec::new() }), (1, replicas.clone())] {
            let committed = Observation::PartitionCommitted {
                partition: partition.clone(),
                topic_id: Self::id(topic),
                leader: if step == 0 { NodeId::NONE } else { NodeId(epoch + 1) },
                leader_epoch,
                partition_epoch: PartitionEpoch(2 * epoch + step),
                isr,
                elr: Vec::new(),
                last_known_elr: Vec::new(),
                replicas: replicas.clone(),
                offset: end,
            };
            self.event(topic, &committed);
        }
        let role = ReplicaRole::Leader;
        self.event(
            topic,
            &Observation::ReplicaRole {
                partition,
                role,
                leader_epoch,
                log_end_offset: end,
                high_watermark: end,
                epoch_start: end,
            },
        );
    }

    /// A record `KEY=VALUE` for each word. Without `=` the word is both; an empty key is null.
    fn batch(&self, words: &str) -> Batch {
        let mut builder = match self.producer {
            None => BatchBuilder::new(Codec::Snappy),
            Some((id, false)) => BatchBuilder::new(Codec::None).producer(id, 0, 0),
            Some((id, true)) => BatchBuilder::new(Codec::None).producer(id, 0, 0).transactional(),
        };
        for word in words.split(' ') {
            let (key, value) = word.split_once('=').unwrap_or((word, word));
            let bytes = |text: &str| (!text.is_empty()).then(|| Bytes::from(text.to_owned()));
            builder.append(Timestamp(self.timestamp), bytes(key), bytes(value), &[]);
        }
        builder.build().expect("a batch")
    }

    fn append(&mut self, topic: &'static str, batch: Batch, is_committed: bool) {
        let (epoch, base) = self.ends[topic];
        let partition = TopicPartition::new(topic, 0);
        let leader_epoch = LeaderEpoch(epoch);
        let to = base + i64::from(batch.header.count);
        self.ends.insert(topic, (epoch, to));
        self.batches.push((topic, batch.assign(Offset(base), leader_epoch)));
        self.fact(topic, &Fact::BatchWritten { partition: partition.clone(), leader_epoch, base: Offset(base), batch });
        let from = Offset(base);
        let to = Offset(if is_committed { to } else { 0 });
        let role = ReplicaRole::Leader;
        let maximal_isr = Vec::new();
        let committed_isr = Vec::new();
        self.event(
            topic,
            &Observation::HighWatermark {
                partition,
                role,
                leader_epoch,
                from,
                to,
                maximal_isr,
                committed_isr,
                min_isr: 2,
            },
        );
    }

    /// Somebody else writes a batch for each word to `orders`.
    pub fn load(&mut self, words: &str) {
        for word in words.split(' ') {
            self.append("orders", self.batch(word), true);
        }
    }

    /// Ends the transaction of the present producer in all logs.
    pub fn end_transaction(&mut self, commits: bool) {
        let producer_id = self.producer.expect("a producer").0;
        self.request("orders", 3, &EndTxnRequest { producer_id, committed: commits, ..Default::default() });
        let marker = if commits { ControlRecord::Commit } else { ControlRecord::Abort }(EndTxnMarker::default());
        for topic in TOPICS {
            self.append(topic, marker.marker_batch(producer_id, 0, Timestamp(0)).expect("a marker"), true);
        }
    }

    fn message(&self, frame: Frame, version: i16, body: &impl Message, [from, to]: [Arc<str>; 2]) -> WireMessage {
        let route = Route { from, to, connection: self.connection, ..Route::default() };
        let body = body.to_chunks(version).expect("it fits");
        WireMessage::new(&Outgoing::new(frame, version, (self.now / MILLISECOND) as i32, &body), route, self.now)
    }

    /// The leader of a topic reads a request of the present host.
    pub fn request<R: Request>(&mut self, topic: &str, version: i16, body: &R) -> Arc<WireMessage> {
        let frame = Frame { api: R::KEY, is_answer: false, bytes: 0 };
        let request = Arc::new(self.message(frame, version, body, [self.host.into(), self.leader(topic).0]));
        self.fact(topic, &Fact::MessageWritten(Arc::clone(&request)));
        self.fact(topic, &Fact::MessageRead(Arc::clone(&request)));
        request
    }

    pub fn respond(&mut self, request: Arc<WireMessage>, body: &impl Message, is_read: bool) {
        let hosts = [Arc::clone(&request.route.to), Arc::clone(&request.route.from)];
        let mut response = self.message(Frame { is_answer: true, ..request.frame }, request.version, body, hosts);
        response.request = Some(request);
        let response = Arc::new(response);
        self.fact("orders", &Fact::MessageWritten(Arc::clone(&response)));
        if is_read {
            self.fact("orders", &Fact::MessageRead(response));
        }
    }

    /// The present host sends one batch.
    pub fn send(&mut self, topic: &'static str, words: &str, then: Then) {
        let batch = self.batch(words);
        let partition_data = vec![PartitionProduceData { records: Some(batch.bytes.clone()), ..Default::default() }];
        let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
        let request = self.request(topic, 9, &ProduceRequest { acks: self.acks, topic_data, ..Default::default() });
        let mut result = PartitionProduceResponse::default();
        match then {
            Then::Refused => result.error_code = ErrorCode::NotLeaderOrFollower.code(),
            Then::Known => {}
            Then::Denied => result.error_code = ErrorCode::TopicAuthorizationFailed.code(),
            _ => self.append(topic, batch, then != Then::AckedAlone),
        }
        let responses =
            vec![TopicProduceResponse { name: topic.into(), partition_responses: vec![result], ..Default::default() }];
        if self.acks != 0 {
            self.respond(request, &ProduceResponse { responses, ..Default::default() }, then != Then::Unanswered);
        }
        self.connection += u64::from(then == Then::Unanswered);
    }

    /// Acknowledged batches of one record each, all different and 100 ms apart.
    pub fn write_steadily(&mut self, batches: usize) {
        for _ in 0..batches {
            self.pass(100);
            self.send("orders", &format!("steady-{}", self.now), Then::Acked);
        }
    }

    /// The present host fetches the batches of `orders` that begin at these offsets, by the topic's id.
    pub fn fetch(&mut self, offsets: std::ops::Range<i64>, is_read: bool) {
        let topic_id = Self::id("orders");
        let partitions = vec![FetchPartition { fetch_offset: offsets.start, ..Default::default() }];
        let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
        let request = self.request("orders", 13, &FetchRequest { topics, ..Default::default() });
        let batches =
            self.batches.iter().filter(|(topic, it)| *topic == "orders" && offsets.contains(&it.header.base_offset.0));
        let records = Some(batches.flat_map(|(_, batch)| batch.bytes.to_vec()).collect::<Vec<u8>>().into());
        let partitions = vec![PartitionData { records, ..Default::default() }];
        let responses = vec![FetchableTopicResponse { topic_id, partitions, ..Default::default() }];
        self.respond(request, &FetchResponse { responses, ..Default::default() }, is_read);
    }

    pub fn join(&mut self) {
        let group_id = "billing".into();
        let protocol_type = "consumer".into();
        self.request(
            "orders",
            5,
            &JoinGroupRequest { group_id, protocol_type, session_timeout_ms: 6_000, ..Default::default() },
        );
    }

    /// In a new generation of the classic group `billing`, this host owns `orders/0` and `stage/0`, and acts from now
    /// on.
    pub fn assign(&mut self, host: &'static str) {
        self.host = host;
        self.generation += 1;
        self.join();
        let group_id = "billing".into();
        let member_id = host.into();
        let request = self.request(
            "orders",
            3,
            &SyncGroupRequest { group_id, member_id, generation_id: self.generation, ..Default::default() },
        );
        let of = |topic: &str| consumer_protocol_assignment::TopicPartition {
            topic: topic.into(),
            partitions: vec![0],
            ..Default::default()
        };
        let assigned_partitions = vec![of("orders"), of("stage")];
        let assignment = versioned::write(&ConsumerProtocolAssignment { assigned_partitions, ..Default::default() }, 0)
            .expect("it fits");
        self.respond(request, &SyncGroupResponse { assignment, ..Default::default() }, true);
    }

    /// The present host asks to commit an offset of `orders/0`.
    pub fn ask_to_commit(&mut self, offset: i64) -> Arc<WireMessage> {
        let partitions = vec![OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: "billing".into(),
            member_id: self.host.into(),
            generation_id_or_member_epoch: self.generation,
            topics: vec![OffsetCommitRequestTopic { name: "orders".into(), partitions, ..Default::default() }],
            ..Default::default()
        };
        self.request(OFFSETS_TOPIC, 8, &request)
    }

    /// The coordinator refuses that commit, because the present host is no member.
    pub fn refuse_commit(&mut self, offset: i64) {
        let request = self.ask_to_commit(offset);
        let error_code = ErrorCode::UnknownMemberId.code();
        let partitions =
            vec![offset_commit_response::OffsetCommitResponsePartition { error_code, ..Default::default() }];
        let topics = vec![offset_commit_response::OffsetCommitResponseTopic { partitions, ..Default::default() }];
        self.respond(request, &OffsetCommitResponse { topics, ..Default::default() }, true);
    }

    /// The coordinator writes it, in the transaction of the present producer if that has one.
    pub fn commit(&mut self, offset: i64) {
        self.ask_to_commit(offset);
        let key = [&[0, 1, 0, 7][..], b"billing", &[0, 6], b"orders", &[0; 4]].concat();
        let value = versioned::write(&OffsetCommitValue { offset, ..Default::default() }, 3).expect("it fits");
        let mut builder = match self.producer {
            Some((id, true)) => BatchBuilder::new(Codec::None).producer(id, 0, 0).transactional(),
            _ => BatchBuilder::new(Codec::None),
        };
        builder.append(Timestamp(0), Some(key.into()), Some(value), &[]);
        self.append(OFFSETS_TOPIC, builder.build().expect("a batch"), true);
    }

    pub fn note(&mut self, what: &BridgeEvent) {
        self.pass(1);
        self.traffic.note(Time(self.now), self.host, what);
    }

    pub fn say(&mut self, line: &str) {
        self.note(&BridgeEvent::Said(line.to_owned()));
    }

    pub fn exit(&mut self, code: i32, was_asked: bool) {
        self.note(&BridgeEvent::Exited {
            exit: Exit::Code(code),
            was_asked,
            last_lines: "boom \u{1b}[2J\n".to_owned(),
        });
    }

    /// The present host gets a new process.
    pub fn restart(&mut self) {
        self.traffic.event(Time(self.now), &self.host.into(), NodeId::NONE, &Observation::ProcessStarted);
    }

    /// A fault `f` begins, and lasts two seconds.
    pub fn fault(&mut self) {
        let label = "f".to_owned();
        let kind = "kill".to_owned();
        let what = "kill b1".to_owned();
        let start_ns = self.now;
        let end_ns = self.now + 2 * SECOND;
        self.faults.push(FaultSpan {
            label,
            kind,
            action: what,
            leadership: None,
            start_ns,
            end_ns,
            hosts: Vec::new(),
            partitions: 0,
            hits: 1,
        });
    }

    /// A fault strikes a message.
    pub fn strike(&mut self) {
        self.event("orders", &Observation::FaultStruck { label: "f".to_owned(), what: "a message".to_owned() });
    }

    pub fn ending(&self) -> Ending<'_> {
        Ending { faults: &self.faults, ..Ending::default() }
    }

    /// Waits like a run after its faults, in which `meanwhile` is called each second. Returns the seconds that took.
    pub fn wait(&mut self, mut meanwhile: impl FnMut(&mut Self)) -> u64 {
        self.pass(2_000);
        let since = Time(self.now);
        loop {
            let standing = Standing::of(&self.traffic, self.ending(), Wait { since, now: Time(self.now) });
            if standing.is_final() {
                self.standing = Some(standing);
                return (Time(self.now) - since).as_secs();
            }
            self.pass(1_000);
            meanwhile(self);
        }
    }

    pub fn verdict(&self) -> Verdict {
        judge(&self.traffic, self.ending(), self.standing.as_ref(), None)
    }

    pub fn row(&self) -> ProgramRow {
        self.verdict().programs.remove(0)
    }

    /// Asserts that the rule with this name is violated, and that the description has these counts and places.
    #[track_caller]
    pub fn assert_broken(&self, rule: &str, claim: &str) -> Violation {
        let (slug, _) = rule.split_once('/').expect("a rule name");
        let finding = self.verdict().findings.into_iter().find(|finding| finding.slug == slug).expect("a check");
        let Judgement::Violated(violation) = finding.judgement else { panic!("{finding:?}") };
        assert!(violation.claim.contains(claim), "{}", violation.claim);
        assert_eq!(violation.rule_name(), rule);
        *violation
    }

    /// Asserts that nothing is broken, and that the program's row has these words.
    #[track_caller]
    pub fn assert_clean(&self, words: &str) {
        let verdict = self.verdict();
        let broken = verdict.findings.iter().find(|finding| matches!(finding.judgement, Judgement::Violated(_)));
        assert_eq!(broken, None);
        let all = format!("{:?} {:?}", verdict.programs[0], verdict.obstacles).replace('"', "");
        assert!(all.contains(words), "{all}");
    }
}
