//! [`StateClient`] sends requests about the durable state of a share-partition to its share coordinator.
//!
//! The coordinator may be on any broker of the cluster, so the requests always use the network, even to this broker.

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

const RETRY_TIMER: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to reach a share coordinator");
const REQUEST_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "request.timeout.ms", "a share coordinator that does not respond");
const CHANNEL_TIMERS: ChannelTimers = ChannelTimers::of_node(REQUEST_TIMER);

const FIRST_BACKOFF: Duration = Duration::from_millis(20);
const MAX_BACKOFF: Duration = Duration::from_millis(500);
/// No retry starts later than this after the first attempt, or later than `request.timeout.ms` if that is shorter.
/// Kafka's backoffs add up to about the same time.
const MAX_RETRY_DURATION: Duration = Duration::from_secs(15);

/// The key type of FindCoordinator for share-partitions.
const SHARE_KEY_TYPE: i8 = 2;

/// The `PartitionData` of one of the five share coordinator requests (initialize, read, write, delete, read summary).
pub trait StatePartitionData: Send + 'static {
    type Request: Request + Clone;
    /// The `PartitionResult` of the response.
    type Outcome: Send;

    fn partition(&self) -> i32;

    /// Builds a request for this partition alone.
    fn into_request(self, group: Str, topic_id: Uuid) -> Self::Request;

    /// Extracts the result of the only partition from the response.
    fn extract_outcome(response: <Self::Request as Request>::Response) -> Result<Self::Outcome, ErrorCode>;
}

macro_rules! impl_state_partition_data {
    ($request:ident, $request_module:ident :: $topic:ident, $response_module:ident) => {
        impl StatePartitionData for messages::$request_module::PartitionData {
            type Request = messages::$request;
            type Outcome = messages::$response_module::PartitionResult;

            fn partition(&self) -> i32 {
                self.partition
            }

            fn into_request(self, group_id: Str, topic_id: Uuid) -> Self::Request {
                let topic =
                    messages::$request_module::$topic { topic_id, partitions: vec![self], ..Default::default() };
                messages::$request { group_id, topics: vec![topic], ..Default::default() }
            }

            fn extract_outcome(mut response: <Self::Request as Request>::Response) -> Result<Self::Outcome, ErrorCode> {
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

impl_state_partition_data!(
    InitializeShareGroupStateRequest,
    initialize_share_group_state_request::InitializeStateData,
    initialize_share_group_state_response
);
impl_state_partition_data!(
    ReadShareGroupStateRequest,
    read_share_group_state_request::ReadStateData,
    read_share_group_state_response
);
impl_state_partition_data!(
    WriteShareGroupStateRequest,
    write_share_group_state_request::WriteStateData,
    write_share_group_state_response
);
impl_state_partition_data!(
    DeleteShareGroupStateRequest,
    delete_share_group_state_request::DeleteStateData,
    delete_share_group_state_response
);
impl_state_partition_data!(
    ReadShareGroupStateSummaryRequest,
    read_share_group_state_summary_request::ReadStateSummaryData,
    read_share_group_state_summary_response
);

/// A client of the share coordinators. It starts no task and opens no connection before its first request. Clones share
/// their connections.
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

    /// Sends a request about one share-partition, and retries while its coordinator is unavailable, moving or loading.
    /// If the call fails with such an error, the request may still have taken effect.
    pub async fn send<P: StatePartitionData>(
        &self,
        group: Str,
        topic_id: Uuid,
        partition_data: P,
    ) -> Result<P::Outcome, ErrorCode> {
        let key = coordinator::share_key(&group, topic_id, partition_data.partition());
        let request = partition_data.into_request(group, topic_id);
        let retry_deadline = self.env.mono() + MAX_RETRY_DURATION.min(self.request_timeout());
        let mut backoff = FIRST_BACKOFF;

        loop {
            let attempt = request.clone();
            let response = match self.coordinator_channel(&key) {
                Some(channel) => channel.send(attempt).await.ok(),
                None => None,
            };
            match response.map_or(Err(ErrorCode::CoordinatorNotAvailable), P::extract_outcome) {
                Err(error) if is_retriable(error) && self.env.mono() + backoff < retry_deadline => {}
                outcome => return outcome,
            }

            self.env.sleep(backoff).await;
            RETRY_TIMER.ran_out(backoff);
            backoff = MAX_BACKOFF.min(backoff * 2);
        }
    }

    /// Returns the connection to the share coordinator of a key, or `None` if there is no coordinator at the moment.
    fn coordinator_channel(&self, key: &str) -> Option<Channel> {
        let image = self.image.load();
        let Some(topic) = image.topic_named(SHARE_GROUPS_TOPIC) else {
            // A FindCoordinator request to this broker triggers the creation of the state topic.
            let coordinator_keys = vec![Str::from(key)];
            let request = FindCoordinatorRequest { key_type: SHARE_KEY_TYPE, coordinator_keys, ..Default::default() };
            self.channel(self.config.node_id)?.submit(request, drop);
            return None;
        };

        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        self.channel(topic.partitions.get(&coordinator::partition_of(key, count))?.leader)
    }

    /// Returns the connection to a broker's inter-broker listener, and creates it on first use.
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
        let channel = Channel::timed(Peer::Broker, &self.env, address, ChannelOptions::new(options), &CHANNEL_TIMERS);
        channels.insert(broker, channel.clone());
        Some(channel)
    }

    fn request_timeout(&self) -> Duration {
        Config::ms(self.config.numbers.request_timeout_ms)
    }
}

/// UNKNOWN_TOPIC_OR_PARTITION is retriable because a coordinator returns it while its metadata lags behind.
const fn is_retriable(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::NotCoordinator
            | ErrorCode::UnknownTopicOrPartition
    )
}
