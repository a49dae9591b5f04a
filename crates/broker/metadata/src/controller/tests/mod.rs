//! Tests of the controller. Each runs a script for a cluster whose quorum is part of the test.

mod admin;
mod alter_partition;
mod brokers;
mod corruption;
mod elr;
mod leadership;
mod levels;
mod limits;
mod log_comparison;
mod random;
mod reassignment;
mod topics;

use collections::SortedMap;
use protocol::messages::alter_partition_request::{self, AlterPartitionRequest};
use protocol::messages::alter_partition_response::{self, AlterPartitionResponse};
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use protocol::messages::broker_registration_request::{self, BrokerRegistrationRequest};
use protocol::messages::broker_registration_response::BrokerRegistrationResponse;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use protocol::messages::create_topics_response::CreateTopicsResponse;
use protocol::{BrokerEpoch, Timestamp, TopicIdPartition, Uuid};
use rand::SeedableRng;

use super::*;
use crate::image::Image;
use crate::partition::PartitionRegistration;
use crate::resource::ConfigResource;

const SESSION: Duration = Duration::from_millis(1_500);

/// A configuration without eligible leader replicas.
fn config() -> Config {
    Config {
        cluster_id: Str::from_static("wave"),
        session_timeout: SESSION,
        idle_interval: None,
        bootstrap: bootstrap::records(0, 1),
        ..Config::default()
    }
}

/// A controller and its quorum.
struct Cluster {
    controller: Controller,
    /// The records by offset; `None` is a control record.
    log: Vec<Option<Record>>,
    high_watermark: Offset,
    epoch: i32,
    now: Monotonic,
    replies: Replies<(RequestId, Response)>,
    responded: SortedMap<RequestId, Response>,
    next_id: u64,
    /// The sizes of the appended batches.
    batches: Vec<usize>,
    /// The ends of the batches in the log.
    ends: Vec<usize>,
    /// Whether appends are committed at once, which is the default.
    commits_at_once: bool,
}

impl Cluster {
    fn with(config: Config) -> Self {
        let mut cluster = Self {
            controller: Controller::new(config, ChaCha8Rng::seed_from_u64(1)),
            log: Vec::new(),
            high_watermark: Offset(0),
            epoch: 0,
            now: Monotonic(1_000_000_000),
            replies: Replies::default(),
            responded: SortedMap::new(),
            next_id: 0,
            batches: Vec::new(),
            ends: Vec::new(),
            commits_at_once: true,
        };
        cluster.elect();
        cluster
    }

    /// A cluster with a leading controller and the unfenced brokers 1 to `brokers`.
    fn new(brokers: i32) -> Self {
        Self::with_brokers(config(), brokers)
    }

    fn with_brokers(config: Config, brokers: i32) -> Self {
        let mut cluster = Self::with(config);
        for id in 1..=brokers {
            cluster.start(id);
        }
        cluster
    }

    fn now(&self) -> Now {
        Now { mono: self.now, wall: Timestamp(0) }
    }

    fn step(&mut self, event: Event) {
        let mut effects = Effects::new();
        self.controller.step(self.now(), event, &mut effects);
        self.controller.check_invariants();
        for effect in effects {
            match effect {
                Effect::Append { ticket, epoch, base, records, replies } => {
                    assert_eq!(epoch.0, self.epoch);
                    assert_eq!(base.0 as usize, self.log.len(), "the machine counts offsets as the quorum does");
                    assert!(!records.is_empty());
                    self.batches.push(records.len());
                    self.log.extend(records.into_iter().map(Some));
                    self.ends.push(self.log.len());
                    let last = Offset(self.log.len() as i64 - 1);
                    for reply in replies {
                        self.replies.push(last, reply);
                    }
                    self.controller.step(self.now(), Event::Appended { ticket, last }, &mut Effects::new());
                }
                Effect::Reply { to, response, after } if after.is_none() => {
                    self.responded.insert(to, response);
                }
                Effect::Reply { to, response, after } => self.replies.push(after, (to, response)),
            }
        }
        if self.commits_at_once {
            self.commit(Offset(self.log.len() as i64));
        }
    }

    fn leads(&self) -> bool {
        self.controller.view().epoch.is_some()
    }

    fn commit(&mut self, high_watermark: Offset) {
        if high_watermark <= self.high_watermark || !self.leads() {
            return;
        }
        self.high_watermark = high_watermark;
        self.controller.step(self.now(), Event::Committed { offset: high_watermark }, &mut Effects::new());
        self.controller.check_invariants();
        self.responded.extend(self.replies.committed(high_watermark));
    }

    /// The end of the last whole batch at or below `offset`.
    fn batch_end(&self, offset: usize) -> usize {
        self.ends.iter().copied().filter(|end| *end <= offset).max().unwrap_or(0)
    }

    /// Another node becomes the leader. Of the records above the high watermark, the log keeps the whole batches among
    /// the first `keep`.
    fn lose(&mut self, keep: usize) {
        self.step(Event::Lost { epoch: LeaderEpoch(self.epoch) });
        for (id, response) in self.replies.lost() {
            self.responded.insert(id, response.refused(ErrorCode::NotController));
        }
        self.log.truncate(self.batch_end(self.high_watermark.0 as usize + keep));
        self.ends.retain(|end| *end <= self.log.len());
    }

    /// This node is elected. The rest of the log is committed and replayed.
    fn elect(&mut self) {
        let first = self.controller.view().committed.0 + 1;
        for offset in first..self.log.len() as i64 {
            if let Some(record) = &self.log[offset as usize] {
                self.controller.replay(Offset(offset), record);
            }
        }
        self.log.push(None);
        self.ends.push(self.log.len());
        self.high_watermark = Offset(self.log.len() as i64);
        self.epoch += 1;
        self.step(Event::Elected { epoch: LeaderEpoch(self.epoch), start: self.high_watermark });
    }

    fn call(&mut self, request: Request) -> RequestId {
        self.next_id += 1;
        let id = RequestId(self.next_id);
        self.step(Event::Request { id, request });
        id
    }

    fn response(&self, id: RequestId) -> &Response {
        self.responded.get(&id).unwrap_or_else(|| panic!("{id:?} has no answer"))
    }

    fn advance(&mut self, duration: Duration) {
        self.now = self.now + duration;
    }

    fn tick(&mut self) {
        self.step(Event::Tick);
    }

    fn registration(id: i32, incarnation: u64) -> BrokerRegistrationRequest {
        BrokerRegistrationRequest {
            broker_id: id,
            cluster_id: Str::from_static("wave"),
            incarnation_id: Uuid::from_halves(id as u64, incarnation),
            features: [
                ("metadata.version", 7, 30),
                ("eligible.leader.replicas.version", 0, 1),
                ("group.version", 0, 1),
            ]
            .map(|(name, min_supported_version, max_supported_version)| broker_registration_request::Feature {
                name: Str::from_static(name),
                min_supported_version,
                max_supported_version,
                ..Default::default()
            })
            .to_vec(),
            log_dirs: vec![Uuid::from_halves(id as u64, 1 << 20)],
            ..Default::default()
        }
    }

    fn register(&mut self, request: BrokerRegistrationRequest) -> BrokerRegistrationResponse {
        let id = self.call(Request::BrokerRegistration(request));
        match self.response(id) {
            Response::BrokerRegistration(response) => response.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn try_register(&mut self, id: i32, incarnation: u64) -> Result<BrokerEpoch, ErrorCode> {
        let response = self.register(Self::registration(id, incarnation));
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => Ok(BrokerEpoch(response.broker_epoch)),
            code => Err(code),
        }
    }

    /// A heartbeat of a broker that has read everything that is committed.
    fn beat(&mut self, id: i32) -> BrokerHeartbeatResponse {
        self.beat_with(id, |_| ())
    }

    fn beat_with(&mut self, id: i32, change: impl FnOnce(&mut BrokerHeartbeatRequest)) -> BrokerHeartbeatResponse {
        let mut request = BrokerHeartbeatRequest {
            broker_id: id,
            broker_epoch: self.broker_epoch(id),
            current_metadata_offset: self.high_watermark.0 - 1,
            ..Default::default()
        };
        change(&mut request);
        let id = self.call(Request::BrokerHeartbeat(request));
        match self.response(id) {
            Response::BrokerHeartbeat(response) => response.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn broker_epoch(&self, id: i32) -> i64 {
        self.controller.state.brokers.get(&NodeId(id)).map_or(-1, |broker| broker.epoch.0)
    }

    /// Registers a new incarnation and unfences it.
    fn start(&mut self, id: i32) {
        self.next_id += 1;
        let incarnation = self.next_id;
        self.try_register(id, incarnation).expect("registered");
        assert!(!self.beat(id).is_fenced);
    }

    fn create_all(&mut self, request: CreateTopicsRequest) -> CreateTopicsResponse {
        let id = self.call(Request::CreateTopics(request));
        match self.response(id) {
            Response::CreateTopics(response) => response.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn create(&mut self, topic: CreatableTopic) -> ErrorCode {
        let response = self.create_all(CreateTopicsRequest { topics: vec![topic], ..Default::default() });
        ErrorCode::from_code(response.topics[0].error_code)
    }

    /// Creates a topic with one partition on these brokers.
    fn topic_on(&mut self, name: &str, brokers: &[i32]) -> TopicIdPartition {
        assert_eq!(self.create(assigned(name, &[(0, brokers)])), ErrorCode::None);
        self.partition_of(name)
    }

    fn partition_of(&self, name: &str) -> TopicIdPartition {
        TopicIdPartition { topic_id: *self.controller.state.ids.get(name).expect("a topic"), partition: 0 }
    }

    fn partition(&self, id: TopicIdPartition) -> PartitionRegistration {
        PartitionRegistration::clone(self.controller.state.partitions.get(&id).expect("a partition"))
    }

    /// The leader and the ISR.
    fn state(&self, id: TopicIdPartition) -> (i32, Vec<i32>) {
        let partition = self.partition(id);
        (partition.leader.0, partition.isr.iter().map(|id| id.0).collect())
    }

    fn alter(&mut self, request: AlterPartitionRequest) -> AlterPartitionResponse {
        let id = self.call(Request::AlterPartition(request));
        match self.response(id) {
            Response::AlterPartition(response) => response.clone(),
            other => panic!("{other:?}"),
        }
    }

    /// The request of the partition's leader for this ISR, modified by `change`.
    fn wish(
        &self,
        id: TopicIdPartition,
        isr: &[i32],
        change: impl FnOnce(&mut alter_partition_request::PartitionData),
    ) -> AlterPartitionRequest {
        let partition = self.partition(id);
        let mut wish = alter_partition_request::PartitionData {
            partition_index: id.partition,
            leader_epoch: partition.leader_epoch.0,
            partition_epoch: partition.partition_epoch.0,
            new_isr_with_epochs: isr
                .iter()
                .map(|id| alter_partition_request::BrokerState {
                    broker_id: *id,
                    broker_epoch: self.broker_epoch(*id),
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        };
        change(&mut wish);
        AlterPartitionRequest {
            broker_id: partition.leader.0,
            broker_epoch: self.broker_epoch(partition.leader.0),
            topics: vec![alter_partition_request::TopicData {
                topic_id: id.topic_id,
                partitions: vec![wish],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    fn set_isr(&mut self, id: TopicIdPartition, isr: &[i32]) -> alter_partition_response::PartitionData {
        let request = self.wish(id, isr, |_| ());
        self.alter(request).topics[0].partitions[0].clone()
    }

    /// The image of a broker that has read everything that is committed.
    fn image(&self) -> Image {
        let mut image = Image::new();
        let mut base = 0;
        for &end in self.ends.iter().filter(|end| **end as i64 <= self.high_watermark.0) {
            let records = Vec::from_iter(self.log[base..end].iter().flatten().cloned());
            image = if records.is_empty() {
                image.advance(Offset(base as i64), LeaderEpoch(0))
            } else {
                image.apply(Offset(base as i64), LeaderEpoch(0), &records).0
            };
            base = end;
        }
        image
    }
}

fn assigned(name: &str, partitions: &[(i32, &[i32])]) -> CreatableTopic {
    CreatableTopic {
        name: Str::from(name),
        num_partitions: -1,
        replication_factor: -1,
        assignments: (partitions.iter())
            .map(|(partition, brokers)| protocol::messages::create_topics_request::CreatableReplicaAssignment {
                partition_index: *partition,
                broker_ids: brokers.to_vec(),
                ..Default::default()
            })
            .collect(),
        ..Default::default()
    }
}

fn topic(name: &str, partitions: i32, factor: i16) -> CreatableTopic {
    CreatableTopic {
        name: Str::from(name),
        num_partitions: partitions,
        replication_factor: factor,
        ..Default::default()
    }
}

fn with_config(mut topic: CreatableTopic, name: &str, value: Option<&str>) -> CreatableTopic {
    topic.configs.push(CreatableTopicConfig {
        name: Str::from(name),
        value: value.map(Str::from),
        ..Default::default()
    });
    topic
}
