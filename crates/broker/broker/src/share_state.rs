//! [`StateClient`]: sends requests about the durable state of a share-partition to its share coordinator.
//!
//! The requests go over the wire, also to this broker, since the coordinator may be on any broker of the cluster.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedMap;
use config::Config;
use instrument::{Timer, TimerKind};
use protocol::messages::{self, FindCoordinatorRequest};
use protocol::topics::SHARE_GROUPS_TOPIC;
use protocol::{ErrorCode, NodeId, Request, Str, Uuid};
use runtime::credentials::Peer;
use runtime::{Address, Env, lock};
use transport::client::{Channel, ChannelOptions, ChannelTimers, ClientOptions};

use crate::image::ImageCell;

const RETRY_INTERVAL: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to reach a share coordinator");
const REQUEST: Timer = Timer::of(TimerKind::Timeout, "request.timeout.ms", "a share coordinator that does not respond");
const TIMERS: ChannelTimers = ChannelTimers::of_node(REQUEST);

const FIRST_BACKOFF: Duration = Duration::from_millis(20);
const MAX_BACKOFF: Duration = Duration::from_millis(500);
/// No attempt begins later than this after the first one, or than `request.timeout.ms` if that is less. Kafka's
/// back-offs add up to about as much.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The key type of FindCoordinator for share-partitions.
const SHARE_KEY_TYPE: i8 = 2;

/// The `PartitionData` of one of the five requests to a share coordinator.
pub trait StatePart: Send + 'static {
    type Request: Request + Clone;
    /// The `PartitionResult` of the response.
    type Outcome: Send;

    fn partition(&self) -> i32;

    /// The request that has only this part.
    fn into_request(self, group: Str, topic_id: Uuid) -> Self::Request;

    fn outcome(response: <Self::Request as Request>::Response) -> Result<Self::Outcome, ErrorCode>;
}

macro_rules! state_part {
    ($request:ident, $asked:ident :: $topic:ident, $answered:ident) => {
        impl StatePart for messages::$asked::PartitionData {
            type Request = messages::$request;
            type Outcome = messages::$answered::PartitionResult;

            fn partition(&self) -> i32 {
                self.partition
            }

            fn into_request(self, group_id: Str, topic_id: Uuid) -> Self::Request {
                let topic = messages::$asked::$topic { topic_id, partitions: vec![self], ..Default::default() };
                messages::$request { group_id, topics: vec![topic], ..Default::default() }
            }

            fn outcome(mut response: <Self::Request as Request>::Response) -> Result<Self::Outcome, ErrorCode> {
                let mut topic = response.results.pop().ok_or(ErrorCode::UnknownServerError)?;
                let result = topic.partitions.pop().ok_or(ErrorCode::UnknownServerError)?;
                match ErrorCode::from_code(result.error_code) {
                    ErrorCode::None => Ok(result),
                    error => Err(error),
                }
            }
        }
    };
}

state_part!(
    InitializeShareGroupStateRequest,
    initialize_share_group_state_request::InitializeStateData,
    initialize_share_group_state_response
);
state_part!(ReadShareGroupStateRequest, read_share_group_state_request::ReadStateData, read_share_group_state_response);
state_part!(
    WriteShareGroupStateRequest,
    write_share_group_state_request::WriteStateData,
    write_share_group_state_response
);
state_part!(
    DeleteShareGroupStateRequest,
    delete_share_group_state_request::DeleteStateData,
    delete_share_group_state_response
);
state_part!(
    ReadShareGroupStateSummaryRequest,
    read_share_group_state_summary_request::ReadStateSummaryData,
    read_share_group_state_summary_response
);

/// Clones share their connections. It has no task and no connection before its first request.
#[derive(Clone)]
pub struct StateClient {
    env: Env,
    config: Arc<Config>,
    image: ImageCell,
    channels: Arc<Mutex<SortedMap<NodeId, Channel>>>,
}

impl StateClient {
    pub fn new(env: Env, config: Arc<Config>, image: ImageCell) -> Self {
        Self { env, config, image, channels: Arc::default() }
    }

    /// Sends a request about one share-partition, and repeats it while its coordinator is absent, moves or loads. After
    /// an error of that kind the request may have taken effect.
    pub async fn send<P: StatePart>(&self, group: Str, topic_id: Uuid, part: P) -> Result<P::Outcome, ErrorCode> {
        let key = coordinator::share_key(&group, topic_id, part.partition());
        let request = part.into_request(group, topic_id);
        let until = self.env.mono() + TIMEOUT.min(self.request_timeout());
        let mut backoff = FIRST_BACKOFF;
        loop {
            let sending = request.clone();
            let response = match self.coordinator(&key) {
                Some(channel) => channel.send(sending).await.ok(),
                None => None,
            };
            match response.map_or(Err(ErrorCode::CoordinatorNotAvailable), P::outcome) {
                Err(error) if is_retriable(error) && self.env.mono() + backoff < until => {}
                outcome => return outcome,
            }
            self.env.sleep(backoff).await;
            RETRY_INTERVAL.ran_out(backoff);
            backoff = MAX_BACKOFF.min(backoff * 2);
        }
    }

    /// The connection to the coordinator of a key, if it has one.
    fn coordinator(&self, key: &str) -> Option<Channel> {
        let image = self.image.load();
        let Some(topic) = image.topic_named(SHARE_GROUPS_TOPIC) else {
            // FindCoordinator creates the topic.
            let coordinator_keys = vec![Str::from(key)];
            let request = FindCoordinatorRequest { key_type: SHARE_KEY_TYPE, coordinator_keys, ..Default::default() };
            self.channel(self.config.node_id)?.submit(request, drop);
            return None;
        };
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        self.channel(topic.partitions.get(&coordinator::partition_of(key, count))?.leader)
    }

    /// The connection to a broker.
    pub fn channel(&self, broker: NodeId) -> Option<Channel> {
        let image = self.image.load();
        let endpoint = image.broker(broker)?.endpoints.get(self.config.broker_listener_name.as_str())?;
        let address = Address::new(Arc::from(endpoint.host.as_str()), endpoint.port);
        let mut channels = lock(&self.channels);
        if let Some(channel) = channels.get(&broker) {
            channel.set_address(address);
            return Some(channel.clone());
        }
        let request_timeout = self.request_timeout();
        let name = format!("broker-{}-share-state", self.config.node_id);
        let mut options = ClientOptions { request_timeout, ..ClientOptions::new(name) };
        options.connect_timeout = options.connect_timeout.min(request_timeout);
        let channel = Channel::timed(Peer::Broker, &self.env, address, ChannelOptions::new(options), &TIMERS);
        channels.insert(broker, channel.clone());
        Some(channel)
    }

    fn request_timeout(&self) -> Duration {
        Config::ms(self.config.numbers.request_timeout_ms)
    }
}

/// A coordinator answers UNKNOWN_TOPIC_OR_PARTITION while its metadata is behind.
const fn is_retriable(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::NotCoordinator
            | ErrorCode::UnknownTopicOrPartition
    )
}
