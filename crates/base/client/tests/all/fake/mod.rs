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
pub enum Act {
    /// It appends the batch and responses.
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
    Silence,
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
    pub script: VecDeque<Act>,
    /// Whether refusals name the leader.
    pub hints: bool,
    /// For each base offset, how many more times its batch is sent with a flipped bit.
    pub corrupt: BTreeMap<i64, usize>,
    pub diverging: Option<Diverging>,
    /// The number of requests, by node and API.
    pub asked: BTreeMap<(i32, ApiKey), usize>,
    pub brokers: Vec<i32>,
    /// The number of producer ids assigned.
    pub ids: i64,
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
pub struct Fake(pub Arc<Mutex<State>>);

impl Fake {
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

    pub fn script(&self, acts: impl IntoIterator<Item = Act>) {
        self.with(|state| state.script.extend(acts));
    }

    pub fn log<R>(&self, topic: &str, partition: usize, f: impl FnOnce(&mut Log) -> R) -> R {
        self.with(|state| f(&mut state.topics.get_mut(topic).expect("the topic").1[partition]))
    }

    pub fn asked(&self, node: i32, key: ApiKey) -> usize {
        self.with(|state| state.asked.get(&(node, key)).copied().unwrap_or(0))
    }
}

struct Broker {
    node: i32,
    env: Env,
    fake: Fake,
}

impl Service for Broker {
    fn call(&self, context: RequestContext, request: RequestFrame) -> ServiceResponse {
        self.fake.with(|state| *state.asked.entry((self.node, context.api_key)).or_default() += 1);
        let version = context.api_version;
        match context.api_key {
            ApiKey::ApiVersions => context.respond(&api_versions()),
            ApiKey::Metadata => context.respond(&self.metadata(&request.decode(version).expect("a request"))),
            ApiKey::DescribeCluster => context.respond(&self.describe()),
            ApiKey::Produce => self.produce(&context, request.decode(version).expect("a request")),
            ApiKey::InitProducerId => context.respond(&self.identify()),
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

    /// Tells the first client after a start to wait, as Kafka does.
    fn identify(&self) -> InitProducerIdResponse {
        self.fake.with(|state| {
            state.ids += 1;
            let wait = state.ids == 1;
            InitProducerIdResponse {
                error_code: if wait { ErrorCode::CoordinatorLoadInProgress } else { ErrorCode::None }.code(),
                producer_id: if wait { -1 } else { state.ids },
                ..Default::default()
            }
        })
    }

    fn produce(&self, context: &RequestContext, request: ProduceRequest) -> ServiceResponse {
        let act = self.fake.with(|state| state.script.pop_front().unwrap_or(Act::Accept));
        let version = context.api_version;
        match act {
            Act::CloseAndAppendLate(after) => {
                let fake = self.fake.clone();
                let env = self.env.clone();
                let node = self.node;
                self.env.spawn_detached("late", async move {
                    env.sleep(Duration::from_millis(after)).await;
                    fake.with(|state| carry_out(state, node, Act::Accept, &request, version));
                });
                ServiceResponse::CLOSE
            }
            act => {
                let response = self.fake.with(|state| carry_out(state, self.node, act, &request, version));
                match act {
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
                    Act::Close | Act::AppendAndClose => ServiceResponse::CLOSE,
                    Act::Silence => ServiceResponse::later(std::future::pending()),
                    Act::Throttle(ms) => context.respond(&ProduceResponse { throttle_time_ms: ms, ..response }),
                    Act::RespondLate(after) => {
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
        let act = self.fake.with(|state| state.script.pop_front().unwrap_or(Act::Accept));
        let mut response = CreateTopicsResponse::default();
        self.fake.with(|state| {
            for topic in &request.topics {
                let code = match act {
                    Act::Refuse(code) => code,
                    _ if state.topics.contains_key(topic.name.as_str()) => ErrorCode::TopicAlreadyExists,
                    _ => ErrorCode::None,
                };
                let id = Uuid::from_halves(9, state.topics.len() as u64);
                if code.is_ok() && act != Act::Close {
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
        match act {
            Act::Close | Act::AppendAndClose => ServiceResponse::CLOSE,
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
                let (response, news) = fake.with(|state| respond(state, node, &request));
                if news || env.now().mono >= deadline {
                    return context.reply(&response);
                }
                env.sleep(Duration::from_millis(5)).await;
            }
        })
    }
}

/// Carries out one item of the script for a Produce, and responds to it.
fn carry_out(state: &mut State, node: i32, act: Act, request: &ProduceRequest, version: i16) -> ProduceResponse {
    let append = !matches!(act, Act::Refuse(_) | Act::Close | Act::Silence);
    let mut response = ProduceResponse::default();
    for topic in &request.topic_data {
        let known = state.topics.iter_mut().find(|(name, (id, _))| **name == topic.name || *id == topic.topic_id);
        let (_, (_, logs)) = known.expect("a known topic");
        let mut responses = Vec::new();
        for data in &topic.partition_data {
            let log = &mut logs[data.index as usize];
            let batch = single(data.records.clone().expect("records"), version).expect("a batch");
            batch.verify_crc().expect("a whole batch");
            let appended = match act {
                _ if log.leader != node => Err(ErrorCode::NotLeaderOrFollower),
                _ if append => log.judge(&batch),
                _ => Ok(-1),
            };
            let code = match (act, appended) {
                (_, Err(code)) | (Act::Refuse(code) | Act::AppendAndRefuse(code), Ok(_)) => code,
                _ => ErrorCode::None,
            };
            let hint = state.hints && code == ErrorCode::NotLeaderOrFollower;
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
    if state.hints {
        let node = |node: &i32| NodeEndpoint { node_id: *node, host: host(*node), port: 9092, ..Default::default() };
        response.node_endpoints = state.brokers.iter().map(node).collect();
    }
    response
}

/// The response to a Fetch, and whether it has any content.
fn respond(state: &mut State, node: i32, request: &FetchRequest) -> (FetchResponse, bool) {
    let mut news = false;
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
            news |=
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
    (response, news)
}

/// Runs `client` on a host of its own, with brokers that each lead one partition of the topic `t`, and returns its
/// result.
pub fn against<F, R>(brokers: i32, client: impl FnOnce(Env, Fake) -> F + Send + 'static) -> R
where
    F: Future<Output = R> + Send + 'static,
    R: Send + 'static,
{
    against_seeded(1, brokers, client)
}

/// Like [`against`], in a world with this seed.
pub fn against_seeded<F, R>(seed: u64, brokers: i32, client: impl FnOnce(Env, Fake) -> F + Send + 'static) -> R
where
    F: Future<Output = R> + Send + 'static,
    R: Send + 'static,
{
    World::run(seed, move |world| async move {
        let fake = Fake::start(&world, brokers, "t");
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
