//! The replica fetcher for one source broker: its state machine, and its connection to that broker.

use std::sync::Arc;

use collections::SortedMap;
use config::Config;
use instrument::inject;
use metadata::{Image, MetadataVersion};
use protocol::batch::AnyBatches;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{FetchRequest, FetchResponse, ListOffsetsRequest, ListOffsetsResponse, fetch_response};
use protocol::{ApiKey, Chunks, ErrorCode, LeaderEpoch, NodeId, Now, Offset, Str, Timestamp, TopicIdPartition};
use replication::{
    BatchFacts, Diverging, FetchOrder, FetchOutcome, FetchPart, FetchPosition, Fetched, Fetcher, FetcherConfig,
    FetcherEffect, FetcherEvent,
};
use runtime::credentials::Peer;
use runtime::{Address, Env, effect};
use transport::client::{Channel, ChannelOptions, ClientOptions, RpcError};

use crate::shard::message::{ShardMessage, ShardSender};
use crate::shard::rules;

pub struct Source {
    node: NodeId,
    pub fetcher: Fetcher<TopicIdPartition>,
    /// The connection, and the `metadata.version` at the time it was created, which limits its request versions.
    channel: Option<(Channel, MetadataVersion)>,
    /// Distinguishes this fetcher from earlier ones for the same broker, whose responses are ignored.
    generation: u64,
    effects: Vec<FetcherEffect<TopicIdPartition>>,
    /// For each pending range request: the leader's log start and end offsets, filled in as their responses arrive.
    ranges: SortedMap<TopicIdPartition, (Option<Offset>, Option<Offset>)>,
}

/// What a source needs to send requests.
pub struct SourceContext<'a> {
    pub env: &'a Env,
    pub config: &'a Config,
    pub node: NodeId,
    pub broker_epoch: protocol::BrokerEpoch,
    /// The metadata, which provides the source's address and the `metadata.version`.
    pub image: &'a Image,
    pub shard_sender: &'a ShardSender,
    /// The name of a partition's topic.
    pub name: &'a dyn Fn(TopicIdPartition) -> Option<Str>,
}

/// One partition of a Fetch response, converted for the partition's state machine.
pub enum SourceResponse {
    Error(ErrorCode),
    /// The response contains a partition that this fetcher did not ask for.
    NotSent,
    Fetched {
        fetched: Fetched,
        records: Chunks,
    },
}

impl Source {
    pub fn new(node: NodeId, config: &Config, generation: u64) -> Self {
        Self {
            node,
            fetcher: Fetcher::new(FetcherConfig { backoff: rules::fetch_backoff(config) }),
            channel: None,
            generation,
            effects: Vec::new(),
            ranges: SortedMap::new(),
        }
    }

    pub fn is_current(&self, generation: u64) -> bool {
        self.generation == generation
    }

    pub fn step(&mut self, now: Now, event: FetcherEvent<TopicIdPartition>) {
        if let FetcherEvent::Unfollow { partition } = &event {
            self.ranges.remove(partition);
        }
        self.fetcher.step(now, event, &mut self.effects);
    }

    pub(crate) fn has_pending_requests(&self) -> bool {
        !self.effects.is_empty()
    }

    /// Changes the address of the source.
    pub fn moved(&self, address: Option<Address>) {
        if let (Some((channel, _)), Some(address)) = (&self.channel, address) {
            channel.set_address(address);
        }
    }

    /// Sends the requests that the state machine has asked for.
    pub fn send_requests(&mut self, context: &SourceContext<'_>, now: Now) {
        while !self.effects.is_empty() {
            let mut effects = std::mem::take(&mut self.effects);
            for effect in effects.drain(..) {
                let Some((channel, version)) = self.channel(context) else {
                    // The source's address is unknown, which counts as a failed request.
                    match effect {
                        FetcherEffect::Send(_) => self.step(now, FetcherEvent::Failed),
                        FetcherEffect::AskRange(part) => {
                            self.step(now, FetcherEvent::Ranged { partition: part.partition, known: false });
                        }
                    }
                    continue;
                };

                let point = match &effect {
                    FetcherEffect::Send(_) => effect!("fetcher.send"),
                    FetcherEffect::AskRange(_) => effect!("fetcher.ask_range"),
                };
                context.env.before(point);
                match effect {
                    FetcherEffect::Send(order) => self.send(context, &channel, version, &order),
                    FetcherEffect::AskRange(part) => self.request_range(context, &channel, part),
                }
                context.env.after(point);
            }

            // Reuse the vector's allocation for the next request.
            effects.append(&mut self.effects);
            self.effects = effects;
        }
    }

    pub fn channel(&mut self, context: &SourceContext<'_>) -> Option<(Channel, MetadataVersion)> {
        if self.channel.is_none() {
            let channel = connect(context.env, context.config, context.image, self.node, "replica")?;
            self.channel = Some((channel, context.image.version()));
        }
        self.channel.clone()
    }

    pub fn send(
        &self,
        context: &SourceContext<'_>,
        channel: &Channel,
        version: MetadataVersion,
        order: &FetchOrder<TopicIdPartition>,
    ) {
        let numbers = &context.config.numbers;
        let mut topics: Vec<FetchTopic> = Vec::with_capacity(order.parts.len().min(1));
        for FetchPart { partition, position } in &order.parts {
            if topics.last().is_none_or(|topic| topic.topic_id != partition.topic_id) {
                topics.push(FetchTopic {
                    topic: (context.name)(*partition).unwrap_or_default(),
                    topic_id: partition.topic_id,
                    ..Default::default()
                });
            }
            topics.last_mut().expect("just made sure").partitions.push(FetchPartition {
                partition: partition.partition,
                current_leader_epoch: position.leader_epoch.0,
                fetch_offset: position.offset.0,
                last_fetched_epoch: position.last_fetched_epoch.0,
                log_start_offset: position.log_start_offset.0,
                partition_max_bytes: saturate_i32(numbers.replica_fetch_max_bytes),
                ..Default::default()
            });
        }

        // Before version 15 a Fetch has no broker epoch.
        let (replica_id, replica_state) = match version.fetch_version() {
            ..15 => (context.node.0, ReplicaState::default()),
            _ => {
                let replica_id = context.node.0;
                let replica_epoch = context.broker_epoch.0;
                (-1, ReplicaState { replica_id, replica_epoch, ..Default::default() })
            }
        };

        let request = FetchRequest {
            replica_id,
            replica_state,
            max_wait_ms: saturate_i32(numbers.replica_fetch_wait_max_ms),
            min_bytes: saturate_i32(numbers.replica_fetch_min_bytes),
            max_bytes: saturate_i32(numbers.replica_fetch_response_max_bytes),
            session_id: order.session,
            session_epoch: order.epoch,
            topics,
            forgotten_topics_data: forgotten_topics(context, &order.forgotten),
            ..Default::default()
        };

        let shard_sender = context.shard_sender.clone();
        let source = self.node;
        let generation = self.generation;
        channel.submit(request, move |result| shard_sender.post(ShardMessage::Fetched { source, generation, result }));
    }

    /// Asks for the leader's log start and end offsets. For a replica, `LATEST` returns the log end offset rather than
    /// the high watermark.
    fn request_range(&mut self, context: &SourceContext<'_>, channel: &Channel, part: FetchPart<TopicIdPartition>) {
        let FetchPart { partition, position } = part;
        self.ranges.insert(partition, (None, None));
        for which in [EARLIEST, LATEST] {
            let request = ListOffsetsRequest {
                replica_id: context.node.0,
                topics: vec![ListOffsetsTopic {
                    name: (context.name)(partition).unwrap_or_default(),
                    partitions: vec![ListOffsetsPartition {
                        partition_index: partition.partition,
                        current_leader_epoch: position.leader_epoch.0,
                        timestamp: which.0,
                        ..Default::default()
                    }],
                    ..Default::default()
                }],
                ..Default::default()
            };

            let shard_sender = context.shard_sender.clone();
            let source = self.node;
            let generation = self.generation;
            let leader_epoch = position.leader_epoch;
            channel.submit(request, move |result| {
                shard_sender.post(ShardMessage::Ranged { source, generation, partition, leader_epoch, which, result });
            });
        }
    }

    /// Handles the response to one of the two requests of `request_range`.
    pub(crate) fn handle_range_response(
        &mut self,
        partition: TopicIdPartition,
        which: Timestamp,
        result: Result<ListOffsetsResponse, RpcError>,
    ) -> LeaderRange {
        let Some(range) = self.ranges.get_mut(&partition) else { return LeaderRange::Undecided };
        let found = result.ok().and_then(|response| {
            let part = response.topics.first()?.partitions.first()?;
            (part.error_code == 0 && part.offset >= 0).then_some(Offset(part.offset))
        });
        let Some(found) = found else {
            self.ranges.remove(&partition);
            return LeaderRange::Failed;
        };

        match which {
            EARLIEST => range.0 = Some(found),
            _ => range.1 = Some(found),
        }
        let (Some(start), Some(end)) = *range else { return LeaderRange::Undecided };
        self.ranges.remove(&partition);
        LeaderRange::Known { start, end }
    }

    /// Splits a Fetch response by partition, and appends the pieces to `parts`.
    pub fn parts(&self, mut response: FetchResponse, parts: &mut Vec<(TopicIdPartition, SourceResponse)>) {
        for topic in &mut response.responses {
            for data in &mut topic.partitions {
                let partition = TopicIdPartition { topic_id: topic.topic_id, partition: data.partition_index };
                let result = match self.fetcher.asked(partition) {
                    Some(requested) => convert_partition_data(requested, data),
                    None => SourceResponse::NotSent,
                };
                parts.push((partition, result));
            }
        }
    }
}

impl SourceResponse {
    /// What the fetcher needs to know of the response.
    pub fn summary(&self) -> FetchOutcome {
        match self {
            Self::Error(error) => FetchOutcome::Error(*error),
            Self::NotSent => FetchOutcome::Empty,
            Self::Fetched { fetched, .. } if fetched.diverging.is_some() => FetchOutcome::Diverging,
            Self::Fetched { fetched, .. } if fetched.batches.is_empty() => FetchOutcome::Empty,
            Self::Fetched { .. } => FetchOutcome::Data,
        }
    }
}

fn forgotten_topics(context: &SourceContext<'_>, partitions: &[TopicIdPartition]) -> Vec<ForgottenTopic> {
    let mut topics: Vec<ForgottenTopic> = Vec::new();
    for partition in partitions {
        if topics.last().is_none_or(|topic| topic.topic_id != partition.topic_id) {
            topics.push(ForgottenTopic {
                topic: (context.name)(*partition).unwrap_or_default(),
                topic_id: partition.topic_id,
                ..Default::default()
            });
        }
        topics.last_mut().expect("just made sure").partitions.push(partition.partition);
    }
    topics
}

fn convert_partition_data(requested: FetchPosition, data: &mut fetch_response::PartitionData) -> SourceResponse {
    if data.error_code != 0 {
        return SourceResponse::Error(ErrorCode::from_code(data.error_code));
    }
    let diverging = (data.diverging_epoch.epoch >= 0).then_some(Diverging {
        epoch: LeaderEpoch(data.diverging_epoch.epoch),
        end: Offset(data.diverging_epoch.end_offset),
    });

    let records = data.records.take().unwrap_or_default();
    let mut batches = Vec::new();
    for batch in AnyBatches::new(records.clone()) {
        // Only the headers are read here. The log checks the CRCs before it appends the batches.
        let Ok(batch) = batch else { return SourceResponse::Error(ErrorCode::CorruptMessage) };
        batches.push(BatchFacts {
            base: batch.base_offset(),
            last: batch.last_offset(),
            leader_epoch: batch.leader_epoch(),
        });
    }

    let fetched = Fetched {
        offset: requested.offset,
        leader_epoch: requested.leader_epoch,
        high_watermark: Offset(data.high_watermark),
        log_start_offset: Offset(data.log_start_offset),
        diverging,
        batches,
    };
    SourceResponse::Fetched { fetched, records }
}

/// Creates a connection for fetching from `node`. `purpose` is the prefix of the client id.
pub fn connect(env: &Env, config: &Config, image: &Image, node: NodeId, purpose: &str) -> Option<Channel> {
    let address = address(image, config, node)?;
    let client_id = format!("{purpose}-{}", config.node_id);
    let mut options = ClientOptions { request_timeout: rules::fetch_timeout(config), ..ClientOptions::new(client_id) };
    // An attempt to connect to an unreachable leader must not take longer than a Fetch request would.
    options.connect_timeout = options.connect_timeout.min(options.request_timeout);
    inject!(follower_connects_too_long, options.connect_timeout = ClientOptions::new("").connect_timeout);

    let version = image.version();
    let newest = [(ApiKey::Fetch, version.fetch_version()), (ApiKey::ListOffsets, version.list_offsets_version())];
    for (key, newest) in newest {
        options.speaks.set(key.code(), (*key.versions().start(), newest));
    }
    Some(Channel::timed(Peer::Broker, env, address, ChannelOptions::new(options), rules::fetch_timers(config)))
}

/// The address of `node` on the inter-broker listener.
pub fn address(image: &Image, config: &Config, node: NodeId) -> Option<Address> {
    let endpoint = image.broker(node)?.endpoints.get(config.broker_listener_name.as_str())?;
    Some(Address::new(Arc::from(endpoint.host.as_str()), endpoint.port))
}

fn saturate_i32(number: i64) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

pub const EARLIEST: Timestamp = Timestamp(-2);

pub const LATEST: Timestamp = Timestamp(-1);

/// What is known about a leader's log start and end offsets after a ListOffsets response.
pub enum LeaderRange {
    /// The other response has not arrived yet, or this one is no longer needed.
    Undecided,
    /// One of the two requests has failed.
    Failed,
    Known {
        start: Offset,
        end: Offset,
    },
}
