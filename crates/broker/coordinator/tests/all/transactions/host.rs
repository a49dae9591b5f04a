//! The host of a coordinator under test, and the producers that ask it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use coordinator::Token;
use coordinator::transactions::record::{Transaction, encode};
use coordinator::transactions::{Config, Coordinator, Effect, Event, Flight, Request, Response};
use metadata::Image;
use protocol::batch::{AnyBatch, Batch, BatchBuilder, Codec};
use protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use protocol::messages::describe_transactions_response::TransactionState;
use protocol::messages::feature_level_record::FeatureLevelRecord;
use protocol::messages::partition_record::PartitionRecord;
use protocol::messages::register_broker_record::RegisterBrokerRecord;
use protocol::messages::topic_record::TopicRecord;
use protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use protocol::messages::{EndTxnRequest, InitProducerIdRequest, WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, NodeId, Now, Offset, Str, Timestamp, TopicPartition, Uuid};

/// A request with markers that a broker has not responded yet.
#[derive(Clone, Debug)]
pub struct Sent {
    pub flight: Flight,
    pub broker: NodeId,
    pub request: WriteTxnMarkersRequest,
}

/// A coordinator with its log.
pub struct Host {
    pub machine: Coordinator,
    pub config: Config,
    pub image: Arc<Image>,
    pub now: Now,
    /// The appended batches at their offsets.
    pub log: Vec<Batch>,
    pub end: Offset,
    /// Everything below is committed.
    pub high_watermark: Offset,
    /// Whether every append is committed at once.
    pub commits: bool,
    /// Whether the log refuses appends, because replicas are missing.
    pub refuses: bool,
    /// Whether brokers respond to markers with success at once.
    pub marks: bool,
    pub sent: Vec<Sent>,
    pub replies: BTreeMap<Token, Response>,
    pub epoch: LeaderEpoch,
    pub next_producer_id: i64,
    next_token: u64,
}

/// The topics of a cluster: the partitions of each, whose leader is the broker 1.
pub type Topics<'a> = &'a [(&'a str, i32)];

/// A cluster whose broker 1 lives, at this level of `transaction.version`.
pub fn image(level: i16, topics: Topics<'_>) -> Arc<Image> {
    let broker = RegisterBrokerRecord { broker_id: NodeId(1).0, fenced: false, ..Default::default() };
    let feature = FeatureLevelRecord { name: "transaction.version".into(), feature_level: level, ..Default::default() };
    let mut records = vec![broker.into(), feature.into()];
    for (number, (name, partitions)) in (0_u64..).zip(topics) {
        let topic_id = Uuid::from_halves(7, number);
        records.push(TopicRecord { name: Str::from(*name), topic_id, ..Default::default() }.into());
        for partition_id in 0..*partitions {
            let replicas = vec![1];
            let isr = vec![1];
            records.push(
                PartitionRecord { partition_id, topic_id, replicas, isr, leader: 1, ..Default::default() }.into(),
            );
        }
    }
    Arc::new(Image::new().apply(Offset::ZERO, LeaderEpoch(1), &records).0)
}

impl Host {
    /// A coordinator that serves an empty log, in a cluster with the topics `a` and `b` of two partitions.
    pub fn new(level: i16) -> Self {
        Self::with(Config::default(), image(level, &[("a", 2), ("b", 2)]))
    }

    pub fn with(config: Config, image: Arc<Image>) -> Self {
        let now = Now { mono: Monotonic(1_000_000_000), wall: Timestamp(1_700_000_000_000) };
        let mut host = Self {
            machine: Coordinator::new(config.clone(), Arc::clone(&image), now),
            config,
            image,
            now,
            log: Vec::new(),
            end: Offset::ZERO,
            high_watermark: Offset::ZERO,
            commits: true,
            refuses: false,
            marks: true,
            sent: Vec::new(),
            replies: BTreeMap::new(),
            epoch: LeaderEpoch(1),
            next_producer_id: 1000,
            next_token: 0,
        };
        host.elect();
        host
    }

    fn elect(&mut self) {
        let epoch = self.epoch;
        let start = self.end;
        let high_watermark = self.high_watermark;
        self.apply(Event::Elected { epoch, start, high_watermark });
    }

    pub fn apply(&mut self, event: Event) {
        let mut effects = Vec::new();
        self.machine.step(self.now, event, &mut effects).expect("a good log");
        let mut refused = None;
        for effect in effects {
            match effect {
                Effect::Append { base, .. } if self.refuses || refused.is_some() => {
                    refused.get_or_insert(base);
                }
                Effect::Append { base, end, batch } => {
                    assert_eq!(base, self.end, "an append at another offset than the log's end");
                    self.end = end;
                    self.log.push(batch.assign(base, self.epoch));
                }
                Effect::Reply { token, response } => {
                    let before = self.replies.insert(token, response);
                    assert!(before.is_none(), "two responses to one request");
                }
                Effect::SendMarkers { flight, broker, request } => self.sent.push(Sent { flight, broker, request }),
            }
        }
        self.machine.check_invariants();
        if let Some(from) = refused {
            self.apply(Event::AppendFailed { from });
        }
    }

    /// Does what is due, until nothing is.
    pub fn run(&mut self) {
        loop {
            if !self.machine.is_flushed() {
                self.apply(Event::Flush);
            } else if self.commits && self.high_watermark < self.end {
                self.commit(self.end);
            } else if self.marks && !self.sent.is_empty() {
                let sent = self.sent.remove(0);
                self.respond_to_markers(&sent, |_, _| ErrorCode::None);
            } else {
                return;
            }
        }
    }

    pub fn commit(&mut self, high_watermark: Offset) {
        self.high_watermark = high_watermark;
        self.apply(Event::Committed { high_watermark });
    }

    /// A broker responds to a request with markers. `error` says what became of each producer's partition.
    pub fn respond_to_markers(&mut self, sent: &Sent, error: impl Fn(i64, &TopicPartition) -> ErrorCode) {
        let response = marked(&sent.request, error);
        self.apply(Event::MarkersAnswered { flight: sent.flight, response: Some(response) });
    }

    /// Sends a request, and does what is due then.
    pub fn send(&mut self, request: Request) -> Token {
        if self.machine.view().wants_producer_id {
            self.next_producer_id += 1;
            self.apply(Event::ProducerId(self.next_producer_id - 1));
        }
        self.next_token += 1;
        let token = Token(self.next_token);
        self.apply(Event::Request { token, request: Box::new(request) });
        self.run();
        token
    }

    /// Sends a request that is answered at once.
    pub fn call(&mut self, request: Request) -> Response {
        let token = self.send(request);
        self.response(token)
    }

    /// The response to a request that must have one.
    pub fn response(&mut self, token: Token) -> Response {
        self.replies.remove(&token).expect("the request was not answered")
    }

    /// Lets time pass, with a tick at each deadline.
    pub fn pass(&mut self, time: Duration) {
        let until = self.now.mono + time;
        while let Some(at) = self.machine.deadline().filter(|at| *at <= until) {
            self.move_to(at.max(self.now.mono));
            self.apply(Event::Tick);
            self.run();
        }
        self.move_to(until);
    }

    fn move_to(&mut self, at: Monotonic) {
        let passed = i64::try_from(at.since(self.now.mono).as_millis()).expect("a short time");
        self.now = Now { mono: at, wall: Timestamp(self.now.wall.0 + passed) };
    }

    /// The coordinator is gone, with what it has not committed above this offset. Another one loads the log and takes
    /// over.
    pub fn fail_over(&mut self, kept: Offset) {
        self.apply(Event::Lost);
        self.sent.clear();
        self.log.retain(|batch| batch.header.base_offset < kept);
        self.end = self.log.last().map_or(Offset::ZERO, |last| last.header.last_offset().plus(1));
        self.high_watermark = self.high_watermark.min(self.end);
        self.epoch = self.epoch.next();
        self.machine = Coordinator::new(self.config.clone(), Arc::clone(&self.image), self.now);
        let batches = self.log.iter().cloned().map(AnyBatch::Now).collect();
        self.apply(Event::Load { batches });
        self.elect();
        self.run();
    }

    /// Adds a record to the log, past the coordinator.
    pub fn append(&mut self, id: &Str, transaction: Option<&Transaction>, version: i16) {
        let (key, value) = encode(id, transaction, version.min(1)).expect("what was read");
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(self.now.wall, Some(key), value, &[]);
        self.log.push(batch.build().expect("a small batch").assign(self.end, self.epoch));
        self.end = self.end.plus(1);
    }

    pub fn set_image(&mut self, image: Arc<Image>) {
        self.image = Arc::clone(&image);
        self.apply(Event::Metadata { image });
        self.run();
    }

    pub fn describe(&mut self, id: &str) -> TransactionState {
        match self.call(Request::Describe(id.into())) {
            Response::Describe(described) => described,
            other => panic!("no description: {other:?}"),
        }
    }

    /// The state of a transactional id, with its producer's epoch.
    pub fn state(&mut self, id: &str) -> (String, i16) {
        let described = self.describe(id);
        (described.transaction_state.to_string(), described.producer_epoch)
    }
}

fn marked(
    request: &WriteTxnMarkersRequest,
    error: impl Fn(i64, &TopicPartition) -> ErrorCode,
) -> WriteTxnMarkersResponse {
    let mut markers = Vec::new();
    for marker in &request.markers {
        let mut topics = Vec::new();
        for topic in &marker.topics {
            let partition = |partition: &i32| WritableTxnMarkerPartitionResult {
                partition_index: *partition,
                error_code: error(marker.producer_id, &TopicPartition::new(topic.name.clone(), *partition)).code(),
                ..Default::default()
            };
            let partitions = topic.partition_indexes.iter().map(partition).collect();
            topics.push(WritableTxnMarkerTopicResult { name: topic.name.clone(), partitions, ..Default::default() });
        }
        markers.push(WritableTxnMarkerResult { producer_id: marker.producer_id, topics, ..Default::default() });
    }
    WriteTxnMarkersResponse { markers, ..Default::default() }
}

/// The partitions that a request with markers names, each with its outcome.
pub fn targets(request: &WriteTxnMarkersRequest) -> BTreeSet<(String, bool)> {
    let mut targets = BTreeSet::new();
    for marker in &request.markers {
        for topic in &marker.topics {
            let name = |partition: &i32| (format!("{}/{partition}", topic.name), marker.transaction_result);
            targets.extend(topic.partition_indexes.iter().map(name));
        }
    }
    targets
}

/// InitProducerId for a transactional id, from a producer that has this id and epoch, or -1.
pub fn init(id: &str, producer: (i64, i16)) -> Request {
    Request::Init(InitProducerIdRequest {
        transactional_id: Some(id.into()),
        transaction_timeout_ms: 60_000,
        producer_id: producer.0,
        producer_epoch: producer.1,
        ..Default::default()
    })
}

/// No producer id and no epoch.
pub const NEW: (i64, i16) = (-1, -1);

pub fn transaction(id: &str, producer: (i64, i16), partitions: &[(&str, i32)]) -> AddPartitionsToTxnTransaction {
    let topic = |(name, partition): &(&str, i32)| AddPartitionsToTxnTopic {
        name: Str::from(*name),
        partitions: vec![*partition],
        ..Default::default()
    };
    AddPartitionsToTxnTransaction {
        transactional_id: id.into(),
        producer_id: producer.0,
        producer_epoch: producer.1,
        topics: partitions.iter().map(topic).collect(),
        ..Default::default()
    }
}

pub fn end(id: &str, producer: (i64, i16), committed: bool, epoch_each: bool) -> Request {
    let request = EndTxnRequest {
        transactional_id: id.into(),
        producer_id: producer.0,
        producer_epoch: producer.1,
        committed,
        ..Default::default()
    };
    Request::End { request, epoch_each }
}

/// The error of a response, and the producer's id and epoch if it has them. If partitions have several errors, all are
/// returned.
pub fn outcome(response: &Response) -> (Vec<ErrorCode>, (i64, i16)) {
    let code = |code| vec![ErrorCode::from_code(code)];
    match response {
        Response::Init(it) => (code(it.error_code), (it.producer_id, it.producer_epoch)),
        Response::End(it) => (code(it.error_code), (it.producer_id, it.producer_epoch)),
        Response::Add(it) => {
            let partitions = it.topic_results.iter().flat_map(|topic| &topic.results_by_partition);
            let mut errors: Vec<_> = partitions.map(|it| ErrorCode::from_code(it.partition_error_code)).collect();
            errors.dedup();
            (errors, NEW)
        }
        other => panic!("no outcome: {other:?}"),
    }
}

impl Host {
    pub fn init(&mut self, id: &str, producer: (i64, i16)) -> Result<(i64, i16), ErrorCode> {
        self.done(init(id, producer))
    }

    pub fn add(&mut self, id: &str, producer: (i64, i16), partitions: &[(&str, i32)]) -> Result<(), ErrorCode> {
        let transaction = transaction(id, producer, partitions);
        self.done(Request::Add { transaction, epoch_each: false }).map(|_| ())
    }

    /// EndTxn below version 5.
    pub fn end(&mut self, id: &str, producer: (i64, i16), committed: bool) -> Result<(), ErrorCode> {
        self.done(end(id, producer, committed, false)).map(|_| ())
    }

    /// EndTxn from version 5 on, which returns the producer's id and epoch for the next transaction.
    pub fn end_with_epoch(&mut self, id: &str, producer: (i64, i16), committed: bool) -> Result<(i64, i16), ErrorCode> {
        self.done(end(id, producer, committed, true))
    }

    /// The producer's id and epoch that a request returns, or its only error.
    pub fn done(&mut self, request: Request) -> Result<(i64, i16), ErrorCode> {
        let (errors, producer) = outcome(&self.call(request));
        match errors[..] {
            [ErrorCode::None] => Ok(producer),
            [error] => Err(error),
            _ => panic!("several errors: {errors:?}"),
        }
    }
}
