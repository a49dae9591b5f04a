//! Forwards client requests that only the controller can answer, each in an Envelope (KIP-590). The same task sends the
//! CreateTopics requests for automatically created topics. It has one request in flight at a time.

use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use instrument::Scale;
use protocol::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use protocol::messages::{EnvelopeRequest, ResponseHeader};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, Chunks, Decoder, ErrorCode, Monotonic, Str};
use runtime::{Env, Inbox, lock};
use tokio::sync::oneshot;
use transport::server::{Reply, RequestContext, RequestFrame};

use super::channel::{ChannelError, ControllerChannel};
use crate::controller::principal::write_principal;
use crate::refusal;
use crate::warning_rate_limiter::WarningRateLimiter;

/// How long a forwarded request is retried. Kafka also gives up after a minute.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(60);

/// The maximum number of topics that wait for automatic creation. Further topics are dropped, and their clients ask
/// again.
const PENDING_TOPICS_MAX: usize = 10_000;

/// Why a forwarded request has no response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ForwardError {
    /// No controller responded in time (REQUEST_TIMED_OUT). The request may still have been executed.
    TimedOut,
    /// The controller does not support this request version. The client's connection is closed.
    UnsupportedVersion,
    /// Another error (UNKNOWN_SERVER_ERROR).
    Refused,
}

impl ForwardError {
    /// The error code for the client.
    pub const fn code(self) -> ErrorCode {
        match self {
            Self::TimedOut => ErrorCode::RequestTimedOut,
            Self::UnsupportedVersion => ErrorCode::UnsupportedVersion,
            Self::Refused => ErrorCode::UnknownServerError,
        }
    }
}

/// A request that is being forwarded.
pub struct Forward {
    pub api_key: ApiKey,
    pub api_version: i16,
    pub envelope: EnvelopeRequest,
    pub deadline: Monotonic,
    pub reply: oneshot::Sender<Result<Chunks, ForwardError>>,
}

impl Forward {
    /// Wraps a client's request in an Envelope. `data` is the whole request, with header and body.
    pub fn new(context: &RequestContext, data: Chunks, reply: oneshot::Sender<Result<Chunks, ForwardError>>) -> Self {
        let host = match context.peer.host.parse::<IpAddr>() {
            Ok(IpAddr::V4(ip)) => ip.octets().to_vec(),
            Ok(IpAddr::V6(ip)) => ip.octets().to_vec(),
            // In the simulator, a host is a name instead of an IP address.
            Err(_) => vec![0; 4],
        };

        let timeout_at = context.arrival + Scale::ForwardMs.limit_time(FORWARD_TIMEOUT);
        Self {
            api_key: context.api_key,
            api_version: context.api_version,
            envelope: EnvelopeRequest {
                request_data: data.into_contiguous(),
                request_principal: Some(write_principal(&context.principal)),
                client_host_address: host.into(),
                ..Default::default()
            },
            deadline: context.deadline.map_or(timeout_at, |deadline| deadline.min(timeout_at)),
            reply,
        }
    }
}

/// A message to the forwarding task.
pub enum Message {
    /// A request of a client.
    Forward(Box<Forward>),
    /// Topics to create automatically, because clients of this broker have asked for them.
    Create(Vec<CreatableTopic>),
}

/// The names of topics that are being created, so that no second request is sent for them.
#[derive(Clone, Debug, Default)]
pub struct TopicsBeingCreated(Arc<Mutex<SortedSet<Str>>>);

impl TopicsBeingCreated {
    /// Marks `names` as being created, up to the limit, and returns those that it has newly marked.
    pub fn begin(&self, names: Vec<Str>) -> Vec<Str> {
        let mut creating = lock(&self.0);
        names
            .into_iter()
            .filter(|name| creating.len() < PENDING_TOPICS_MAX && creating.insert(name.detached()))
            .collect()
    }

    fn end(&self, names: &[Str]) {
        let mut creating = lock(&self.0);
        for name in names {
            creating.remove(name);
        }
    }
}

/// The settings for topics that this broker creates automatically. A value of -1 selects the controller's default.
#[derive(Clone, Copy, Debug)]
pub struct AutoTopicSettings {
    pub num_partitions: i32,
    pub replication_factor: i16,
    pub timeout: Duration,
}

impl AutoTopicSettings {
    /// A topic with these settings.
    pub fn topic(&self, name: Str) -> CreatableTopic {
        let num_partitions = self.num_partitions;
        let replication_factor = self.replication_factor;
        CreatableTopic { name, num_partitions, replication_factor, ..Default::default() }
    }
}

/// Sends the requests that arrive in `inbox`, until all handles have been dropped.
pub async fn run(
    env: Env,
    mut channel: ControllerChannel,
    creating: TopicsBeingCreated,
    settings: AutoTopicSettings,
    mut inbox: Inbox<Message>,
) {
    let mut warnings = SortedMap::<_, WarningRateLimiter>::new();
    while let Some(message) = inbox.recv().await {
        let forward = match message {
            Message::Forward(forward) => forward,
            Message::Create(topics) => {
                let names: Vec<Str> = topics.iter().map(|topic| topic.name.clone()).collect();
                // Clients only get a retriable error, so the broker's log has to explain the cause.
                for (topic, why) in create_topics(&env, &mut channel, settings, topics).await {
                    let (partitions, replicas) = topic_property_names(&topic);
                    if warnings.entry(replicas).or_default().allows(env.mono()) {
                        tracing::warn!(
                            "clients wait for the topic {topic}, which cannot be created with the present `{replicas}` \
                             and `{partitions}`: {why}"
                        );
                    }
                }
                creating.end(&names);
                continue;
            }
        };

        // A request may have expired while it waited in the inbox.
        let result = if env.mono() >= forward.deadline {
            Err(ForwardError::TimedOut)
        } else {
            let not_controller = ErrorCode::NotController.code();
            channel
                .ask(&forward.envelope, forward.deadline, |response| response.error_code == not_controller)
                .await
                .map_err(|error| match error {
                    ChannelError::GaveUp => ForwardError::TimedOut,
                    ChannelError::Rpc(_) => ForwardError::Refused,
                })
                .and_then(|response| match ErrorCode::from_code(response.error_code) {
                    ErrorCode::None => {
                        let data = response.response_data.ok_or(ForwardError::Refused)?;
                        strip_response_header(forward.api_key, forward.api_version, data).ok_or(ForwardError::Refused)
                    }
                    ErrorCode::UnsupportedVersion => Err(ForwardError::UnsupportedVersion),
                    _ => Err(ForwardError::Refused),
                })
        };

        // The client may have disconnected.
        drop(forward.reply.send(result));
    }
}

/// The name of the property that sets the replication factor of an automatically created topic.
pub(crate) fn replication_property(topic: &str) -> &'static str {
    topic_property_names(topic).1
}

/// The names of the properties that set a topic's number of partitions and its replication factor.
fn topic_property_names(topic: &str) -> (&'static str, &'static str) {
    match topic {
        OFFSETS_TOPIC => ("offsets.topic.num.partitions", "offsets.topic.replication.factor"),
        TRANSACTIONS_TOPIC => ("transaction.state.log.num.partitions", "transaction.state.log.replication.factor"),
        SHARE_GROUPS_TOPIC => {
            ("share.coordinator.state.topic.num.partitions", "share.coordinator.state.topic.replication.factor")
        }
        _ => ("num.partitions", "default.replication.factor"),
    }
}

/// Sends a CreateTopics request. Returns each topic whose creation has failed, with the reason. A topic that already
/// exists is not a failure.
async fn create_topics(
    env: &Env,
    channel: &mut ControllerChannel,
    settings: AutoTopicSettings,
    topics: Vec<CreatableTopic>,
) -> Vec<(Str, String)> {
    let request = CreateTopicsRequest {
        topics,
        timeout_ms: i32::try_from(settings.timeout.as_millis()).unwrap_or(i32::MAX),
        ..Default::default()
    };

    let deadline = env.mono() + settings.timeout;
    let not_controller = ErrorCode::NotController.code();
    let is_not_controller = |it: &protocol::messages::CreateTopicsResponse| {
        it.topics.first().is_some_and(|topic| topic.error_code == not_controller)
    };
    match channel.ask(&request, deadline, is_not_controller).await {
        Ok(response) => {
            let failed = response.topics.into_iter().filter_map(|topic| {
                let code = ErrorCode::from_code(topic.error_code);
                let why = format!("{}: {}", code.name(), topic.error_message.unwrap_or_default());
                (!matches!(code, ErrorCode::None | ErrorCode::TopicAlreadyExists)).then_some((topic.name, why))
            });
            failed.collect()
        }
        Err(error) => request.topics.into_iter().map(|topic| (topic.name, error.to_string())).collect(),
    }
}

/// Turns the result of forwarding into the reply to the client.
pub fn reply(context: &RequestContext, frame: &RequestFrame, result: Result<Chunks, ForwardError>) -> Reply {
    match result {
        Ok(body) => Reply::Response(body),
        Err(ForwardError::UnsupportedVersion) => Reply::Close,
        Err(error) => refusal::reply(context, frame.body(), error.code()),
    }
}

/// Removes the header from the controller's response, because the client's connection writes its own.
fn strip_response_header(api_key: ApiKey, api_version: i16, data: bytes::Bytes) -> Option<Chunks> {
    let mut input = Decoder::new(Chunks::from(data));
    ResponseHeader::decode_for(&mut input, api_key, api_version).ok()?;
    Some(input.take_rest())
}
