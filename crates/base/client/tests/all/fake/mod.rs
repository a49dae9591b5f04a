//! Brokers that follow a script, with real connections in a simulated world and logs in memory. Each Produce and each
//! CreateTopics takes one item of the script.

#![allow(dead_code, reason = "each test binary uses its part")]

mod group;
mod log;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::batch::single;
use protocol::messages::api_versions_response::ApiVersion;
use protocol::messages::create_topics_response::CreatableTopicResult;
use protocol::messages::describe_cluster_response::DescribeClusterBroker;
use protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use protocol::messages::metadata_response::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic};
use protocol::messages::produce_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, TopicProduceResponse,
};
use protocol::messages::*;
use protocol::{ApiKey, Chunks, ErrorCode, Str, Uuid};
use runtime::{Address, Env};
use transport::ApiRanges;
use transport::server::{RequestContext, RequestFrame, ServerConfig, Service, ServiceResponse, serve};
use world::World;

pub use group::Group;
pub use log::Log;

/// What a broker does with the next Produce (all its partitions) or CreateTopics.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Action {
    /// It appends the batch and responds.
    Accept,
    /// It appends nothing and responds with this code.
    Refuse(ErrorCode),
    /// It appends the batch and responds with this code nevertheless.
    AppendAndRefuse(ErrorCode),
    /// It appends nothing and closes the connection.
    Close,
    /// It appends the batch and closes the connection.
    AppendAndClose,
    /// It appends nothing and never responds.
    NeverRespond,
    /// It closes the connection, and appends the batch this many milliseconds later.
    CloseAndAppendLate(u64),
    /// It appends the batch, and responds after this many milliseconds.
    RespondLate(u64),
    /// It appends the batch, and tells the client to wait this many milliseconds.
    Throttle(i32),
}

#[derive(Default)]
pub struct State {
    pub topics: BTreeMap<Str, (Uuid, Vec<Log>)>,
    pub script: VecDeque<Action>,
    /// Whether NOT_LEADER_OR_FOLLOWER responses name the current leader (KIP-951).
    pub sends_leader_hints: bool,
    /// For each base offset, how many more times its batch is sent with a flipped bit.
    pub corrupt: BTreeMap<i64, usize>,
    pub diverging: Option<Diverging>,
    /// The number of requests, by node and API.
    pub request_count: BTreeMap<(i32, ApiKey), usize>,
    pub brokers: Vec<i32>,
    /// The number of InitProducerId requests so far.
    pub producer_id_requests: i64,
    pub group: Group,
}

/// A diverging log: a Fetch from `offset` is answered with this epoch and its end.
#[derive(Clone, Copy)]
pub struct Diverging {
    pub offset: i64,
    pub epoch: i32,
    pub end: i64,
}

/// The brokers' shared state.
#[derive(Clone, Default)]
pub struct FakeCluster(pub Arc<Mutex<State>>);

impl FakeCluster {
    /// Starts brokers 1 to `count` on the hosts `b1`, `b2` and so on. Each leads one partition of `topic`.
    pub fn start(world: &World, count: i32, topic: &'static str) -> Self {
        let fake = Self::default();
        let logs = (1..=count).map(|leader| Log { leader, ..Log::default() }).collect();
        fake.with(|state| {
            state.topics.insert(topic.into(), (Uuid::from_halves(7, 7), logs));
            state.brokers = (1..=count).collect();
        });
        for node in 1..=count {
            let host = world.add_host(&format!("b{node}"));
            fake.serve(&world.start(host), node);
        }
        fake
    }

    fn serve(&self, env: &Env, node: i32) {
        let broker = Arc::new(Broker { node, env: env.clone(), fake: self.clone() });
        env.spawn_detached("broker", {
            let env = env.clone();
            async move {
                let listener = env.listen(Address::new("", 9092)).await.expect("a free port");
                serve(&env, listener, ServerConfig::new("PLAINTEXT", ApiRanges::stable()), broker);
            }
        });
    }

    pub fn with<R>(&self, f: impl FnOnce(&mut State) -> R) -> R {
        f(&mut self.0.lock().expect("no panic before"))
    }

    pub fn script(&self, actions: impl IntoIterator<Item = Action>) {
        self.with(|state| state.script.extend(actions));
    }

    pub fn log<R>(&self, topic: &str, partition: usize, f: impl FnOnce(&mut Log) -> R) -> R {
        self.with(|state| f(&mut state.topics.get_mut(topic).expect("the topic").1[partition]))
    }

    pub fn request_count(&self, node: i32, key: ApiKey) -> usize {
        self.with(|state| state.request_count.get(&(node, key)).copied().unwrap_or(0))
    }
}

struct Broker {
    node: i32,
    env: Env,
    fake: FakeCluster,
}

impl Service for Broker {
    fn call(&self, context: RequestContext, request: RequestFrame) -> ServiceResponse {
        self.fake.with(|state| *state.request_count.entry((self.node, context.api_key)).or_default() += 1);
        let version = context.api_version;
        match context.api_key {
            ApiKey::ApiVersions => context.respond(&api_versions()),
            ApiKey::Metadata => context.respond(&self.metadata(&request.decode(version).expect("a request"))),
            ApiKey::DescribeCluster => context.respond(&self.describe()),
            ApiKey::Produce => self.produce(&context, request.decode(version).expect("a request")),
            ApiKey::InitProducerId => context.respond(&self.init_producer_id()),
            ApiKey::CreateTopics => self.create(&context, &request.decode(version).expect("a request")),
            ApiKey::ListOffsets => context.respond(&self.list(&request.decode(version).expect("a request"))),
            ApiKey::Fetch => self.fetch(context, request.decode(version).expect("a request")),
            _ => {
                let response = self.fake.with(|state| state.group.respond(self.node, &context, &request));
                response.unwrap_or(ServiceResponse::CLOSE)
            }
        }
    }
}

fn api_versions() -> ApiVersionsResponse {
    let key = |key: &ApiKey| ApiVersion {
        api_key: key.code(),
        min_version: key.min_version(),
        max_version: key.max_version(),
        ..ApiVersion::default()
    };
    ApiVersionsResponse { api_keys: ApiKey::ALL.iter().map(key).collect(), ..ApiVersionsResponse::default() }
}

fn host(node: i32) -> Str {
    format!("b{node}").into()
}

impl Broker {
    fn metadata(&self, request: &MetadataRequest) -> MetadataResponse {
        self.fake.with(|state| {
            let broker = |node: &i32| MetadataResponseBroker {
                node_id: *node,
                host: host(*node),
                port: 9092,
                ..Default::default()
            };
            let topic = |name: &Str| match state.topics.get(name.as_str()) {
                None => MetadataResponseTopic {
                    name: Some(name.clone()),
                    error_code: ErrorCode::UnknownTopicOrPartition.code(),
                    ..Default::default()
                },
                Some((id, logs)) => {
                    let partition = |(index, log): (usize, &Log)| MetadataResponsePartition {
                        partition_index: index as i32,
                        leader_id: log.leader,
                        leader_epoch: log.epoch,
                        replica_nodes: state.brokers.clone(),
                        isr_nodes: state.brokers.clone(),
                        ..Default::default()
                    };
                    MetadataResponseTopic {
                        name: Some(name.clone()),
                        topic_id: *id,
                        partitions: logs.iter().enumerate().map(partition).collect(),
                        ..Default::default()
                    }
                }
            };
            let names = request.topics.iter().flatten().filter_map(|requested| requested.name.as_ref());
            MetadataResponse {
                brokers: state.brokers.iter().map(broker).collect(),
                controller_id: self.node,
                topics: names.map(topic).collect(),
                ..Default::default()
            }
        })
    }

    fn describe(&self) -> DescribeClusterResponse {
        let broker = |node: &i32| DescribeClusterBroker {
            broker_id: *node,
            host: host(*node),
            port: 9092,
            ..Default::default()
        };
        DescribeClusterResponse {
            cluster_id: "fake".into(),
            controller_id: self.node,
            brokers: self.fake.with(|state| state.brokers.iter().map(broker).collect()),
            ..Default::default()
        }
    }

    /// Fails the first request with COORDINATOR_LOAD_IN_PROGRESS, as a freshly started Kafka broker does.
    fn init_producer_id(&self) -> InitProducerIdResponse {
        self.fake.with(|state| {
            state.producer_id_requests += 1;
            let wait = state.producer_id_requests == 1;
            InitProducerIdResponse {
                error_code: if wait { ErrorCode::CoordinatorLoadInProgress } else { ErrorCode::None }.code(),
                producer_id: if wait { -1 } else { state.producer_id_requests },
                ..Default::default()
            }
        })
    }

    fn produce(&self, context: &RequestContext, request: ProduceRequest) -> ServiceResponse {
        let action = self.fake.with(|state| state.script.pop_front().unwrap_or(Action::Accept));
        let version = context.api_version;
        match action {
            Action::CloseAndAppendLate(after) => {
                let fake = self.fake.clone();
                let env = self.env.clone();
                let node = self.node;
                self.env.spawn_detached("late", async move {
                    env.sleep(Duration::from_millis(after)).await;
                    fake.with(|state| apply_produce(state, node, Action::Accept, &request, version));
                });
                ServiceResponse::CLOSE
            }
            action => {
                let response = self.fake.with(|state| apply_produce(state, self.node, action, &request, version));
                match action {
                    _ if request.acks == 0 => {
                        let refused = |topic: &TopicProduceResponse| {
                            topic.partition_responses.iter().any(|result| result.error_code != 0)
                        };
                        // With acks=0 a broker can report an error only by closing the connection.
                        if response.responses.iter().any(refused) {
                            ServiceResponse::CLOSE
                        } else {
                            ServiceResponse::NO_RESPONSE
                        }
                    }
                    Action::Close | Action::AppendAndClose => ServiceResponse::CLOSE,
                    Action::NeverRespond => ServiceResponse::later(std::future::pending()),
                    Action::Throttle(ms) => context.respond(&ProduceResponse { throttle_time_ms: ms, ..response }),
                    Action::RespondLate(after) => {
                        let env = self.env.clone();
                        let context = context.clone();
                        ServiceResponse::later(async move {
                            env.sleep(Duration::from_millis(after)).await;
                            context.reply(&response)
                        })
                    }
                    _ => context.respond(&response),
                }
            }
        }
    }

    fn create(&self, context: &RequestContext, request: &CreateTopicsRequest) -> ServiceResponse {
        let action = self.fake.with(|state| state.script.pop_front().unwrap_or(Action::Accept));
        let mut response = CreateTopicsResponse::default();
        self.fake.with(|state| {
            for topic in &request.topics {
                let code = match action {
                    Action::Refuse(code) => code,
                    _ if state.topics.contains_key(topic.name.as_str()) => ErrorCode::TopicAlreadyExists,
                    _ => ErrorCode::None,
                };
                let id = Uuid::from_halves(9, state.topics.len() as u64);
                if code.is_ok() && action != Action::Close {
                    let logs = (0..topic.num_partitions).map(|_| Log { leader: self.node, ..Log::default() }).collect();
                    state.topics.insert(topic.name.detached(), (id, logs));
                }
                response.topics.push(CreatableTopicResult {
                    name: topic.name.clone(),
                    topic_id: id,
                    error_code: code.code(),
                    ..Default::default()
                });
            }
        });
        match action {
            Action::Close | Action::AppendAndClose => ServiceResponse::CLOSE,
            _ => context.respond(&response),
        }
    }

    fn list(&self, request: &ListOffsetsRequest) -> ListOffsetsResponse {
        self.fake.with(|state| {
            let topics = request.topics.iter().map(|topic| {
                let logs = &state.topics.get(topic.name.as_str()).expect("a known topic").1;
                let partitions = topic.partitions.iter().map(|requested| {
                    let log = &logs[requested.partition_index as usize];
                    let error = if log.leader == self.node { ErrorCode::None } else { ErrorCode::NotLeaderOrFollower };
                    ListOffsetsPartitionResponse {
                        partition_index: requested.partition_index,
                        error_code: error.code(),
                        offset: if requested.timestamp == -1 { log.end() } else { log.start },
                        leader_epoch: log.epoch,
                        ..Default::default()
                    }
                });
                ListOffsetsTopicResponse {
                    name: topic.name.clone(),
                    partitions: partitions.collect(),
                    ..Default::default()
                }
            });
            ListOffsetsResponse { topics: topics.collect(), ..Default::default() }
        })
    }

    fn fetch(&self, context: RequestContext, request: FetchRequest) -> ServiceResponse {
        let fake = self.fake.clone();
        let env = self.env.clone();
        let node = self.node;
        ServiceResponse::later(async move {
            let deadline = env.now().mono + Duration::from_millis(request.max_wait_ms as u64);
            loop {
                let (response, has_content) = fake.with(|state| build_fetch_response(state, node, &request));
                if has_content || env.now().mono >= deadline {
                    return context.reply(&response);
                }
                env.sleep(Duration::from_millis(5)).await;
            }
        })
    }
}

/// Carries out one item of the script for a Produce, and responds to it.
fn apply_produce(
    state: &mut State,
    node: i32,
    action: Action,
    request: &ProduceRequest,
    version: i16,
) -> ProduceResponse {
    let append = !matches!(action, Action::Refuse(_) | Action::Close | Action::NeverRespond);
    let mut response = ProduceResponse::default();
    for topic in &request.topic_data {
        let known = state.topics.iter_mut().find(|(name, (id, _))| **name == topic.name || *id == topic.topic_id);
        let (_, (_, logs)) = known.expect("a known topic");
        let mut responses = Vec::new();
        for data in &topic.partition_data {
            let log = &mut logs[data.index as usize];
            let batch = single(data.records.clone().expect("records"), version).expect("a batch");
            batch.verify_crc().expect("a whole batch");
            let appended = match action {
                _ if log.leader != node => Err(ErrorCode::NotLeaderOrFollower),
                _ if append => log.validate_and_append(&batch),
                _ => Ok(-1),
            };
            let code = match (action, appended) {
                (_, Err(code)) | (Action::Refuse(code) | Action::AppendAndRefuse(code), Ok(_)) => code,
                _ => ErrorCode::None,
            };
            let hint = state.sends_leader_hints && code == ErrorCode::NotLeaderOrFollower;
            let leader = LeaderIdAndEpoch { leader_id: log.leader, leader_epoch: log.epoch, ..Default::default() };
            responses.push(PartitionProduceResponse {
                index: data.index,
                error_code: code.code(),
                base_offset: appended.unwrap_or(-1),
                current_leader: if hint { leader } else { LeaderIdAndEpoch::default() },
                ..Default::default()
            });
        }
        response.responses.push(TopicProduceResponse {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partition_responses: responses,
            ..Default::default()
        });
    }
    if state.sends_leader_hints {
        let node = |node: &i32| NodeEndpoint { node_id: *node, host: host(*node), port: 9092, ..Default::default() };
        response.node_endpoints = state.brokers.iter().map(node).collect();
    }
    response
}

/// The response to a Fetch, and whether it has any content.
fn build_fetch_response(state: &mut State, node: i32, request: &FetchRequest) -> (FetchResponse, bool) {
    let mut has_content = false;
    let mut response = FetchResponse::default();
    for topic in &request.topics {
        let known = state.topics.iter().find(|(name, (id, _))| **name == topic.topic || *id == topic.topic_id);
        let (_, (_, logs)) = known.expect("a known topic");
        let mut partitions = Vec::new();
        for requested in &topic.partitions {
            let log = &logs[requested.partition as usize];
            let mut data = PartitionData {
                partition_index: requested.partition,
                high_watermark: log.end(),
                records: Some(Chunks::new()),
                ..Default::default()
            };
            let diverges = state.diverging.filter(|diverging| diverging.offset == requested.fetch_offset);
            let code = if log.leader != node {
                ErrorCode::NotLeaderOrFollower
            } else if requested.current_leader_epoch < log.epoch {
                ErrorCode::FencedLeaderEpoch
            } else if !(log.start..=log.end()).contains(&requested.fetch_offset) {
                ErrorCode::OffsetOutOfRange
            } else {
                ErrorCode::None
            };
            data.error_code = code.code();
            if code.is_ok() {
                if let Some(Diverging { epoch, end, .. }) = diverges {
                    data.diverging_epoch.epoch = epoch;
                    data.diverging_epoch.end_offset = end;
                    state.diverging = None;
                } else if let Some(batch) =
                    log.batches.iter().find(|batch| batch.header.next_offset().0 > requested.fetch_offset)
                {
                    let mut bytes = batch.bytes.to_vec();
                    if let Some(left) = state.corrupt.get_mut(&batch.header.base_offset.0).filter(|left| **left > 0) {
                        *left -= 1;
                        bytes[65] ^= 1;
                    }
                    data.records = Some(bytes.into());
                }
            }
            has_content |=
                !code.is_ok() || diverges.is_some() || data.records.as_ref().is_some_and(|records| !records.is_empty());
            partitions.push(data);
        }
        response.responses.push(FetchableTopicResponse {
            topic: topic.topic.clone(),
            topic_id: topic.topic_id,
            partitions,
            ..Default::default()
        });
    }
    (response, has_content)
}

/// Runs `client` on a host of its own, with brokers that each lead one partition of the topic `t`, and returns its
/// result.
pub fn with_fake_cluster<F, R>(brokers: i32, client: impl FnOnce(Env, FakeCluster) -> F + Send + 'static) -> R
where
    F: Future<Output = R> + Send + 'static,
    R: Send + 'static,
{
    with_seeded_fake_cluster(1, brokers, client)
}

/// Like [`against`], in a world with this seed.
pub fn with_seeded_fake_cluster<F, R>(
    seed: u64,
    brokers: i32,
    client: impl FnOnce(Env, FakeCluster) -> F + Send + 'static,
) -> R
where
    F: Future<Output = R> + Send + 'static,
    R: Send + 'static,
{
    World::run(seed, move |world| async move {
        let fake = FakeCluster::start(&world, brokers, "t");
        let host = world.add_host("c");
        let env = world.start(host);
        match env.spawn("test", client(env.clone(), fake)).join().await {
            Some(result) => result,
            None => panic!("{:?}", world.ended(host).await),
        }
    })
}

/// The settings of a client of all brokers, with an idempotent producer.
pub fn config(brokers: i32) -> client::ClientConfig {
    let servers = (1..=brokers).map(|node| Address::new(format!("b{node}"), 9092)).collect();
    client::ClientConfig { enable_idempotence: true, ..client::ClientConfig::fast("test", servers) }
}
