//! Forwards requests that only the controller may respond. They travel in an Envelope, one at a time, and so do the
//! topics that this broker creates because clients asked for them.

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
use crate::throttle::Throttle;

/// Kafka stops trying after a minute as well.
const GIVE_UP: Duration = Duration::from_secs(60);

/// The most topics that wait to be created because clients asked for them. Clients ask again for the others.
const CREATING_MAX: usize = 10_000;

/// Why a forwarded request has no response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ForwardError {
    /// No controller responded in time (REQUEST_TIMED_OUT). It may have carried out the request.
    TimedOut,
    /// The controller does not have this version. The client's connection is closed.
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
    pub give_up: Monotonic,
    pub reply: oneshot::Sender<Result<Chunks, ForwardError>>,
}

impl Forward {
    /// `data` is a whole frame, with header and body.
    pub fn new(context: &RequestContext, data: Chunks, reply: oneshot::Sender<Result<Chunks, ForwardError>>) -> Self {
        let host = match context.peer.host.parse::<IpAddr>() {
            Ok(IpAddr::V4(ip)) => ip.octets().to_vec(),
            Ok(IpAddr::V6(ip)) => ip.octets().to_vec(),
            // In the simulated world the host is a name.
            Err(_) => vec![0; 4],
        };
        let give_up = context.arrival + Scale::ForwardMs.limit_time(GIVE_UP);
        Self {
            api_key: context.api_key,
            api_version: context.api_version,
            envelope: EnvelopeRequest {
                request_data: data.into_contiguous(),
                request_principal: Some(write_principal(&context.principal)),
                client_host_address: host.into(),
                ..Default::default()
            },
            give_up: context.deadline.map_or(give_up, |deadline| deadline.min(give_up)),
            reply,
        }
    }
}

/// What the task receives.
pub enum Message {
    /// A request of a client.
    Forward(Box<Forward>),
    /// Topics that clients of this broker asked for.
    Create(Vec<CreatableTopic>),
}

/// The names of topics that are being created, so that no second request is sent for them.
#[derive(Clone, Debug, Default)]
pub struct Creating(Arc<Mutex<SortedSet<Str>>>);

impl Creating {
    /// Marks `names` as being created, and returns those that were not marked before.
    pub fn begin(&self, names: Vec<Str>) -> Vec<Str> {
        let mut creating = lock(&self.0);
        names.into_iter().filter(|name| creating.len() < CREATING_MAX && creating.insert(name.detached())).collect()
    }

    fn end(&self, names: &[Str]) {
        let mut creating = lock(&self.0);
        for name in names {
            creating.remove(name);
        }
    }
}

/// The settings with which this broker creates topics by itself.
#[derive(Clone, Copy, Debug)]
pub struct AutoTopics {
    pub num_partitions: i32,
    pub replication_factor: i16,
    pub timeout: Duration,
}

impl AutoTopics {
    /// A topic with these settings.
    pub fn topic(&self, name: Str) -> CreatableTopic {
        let num_partitions = self.num_partitions;
        let replication_factor = self.replication_factor;
        CreatableTopic { name, num_partitions, replication_factor, ..Default::default() }
    }
}

/// Forwards the requests that arrive, until none can arrive any more.
pub async fn run(
    env: Env,
    mut channel: ControllerChannel,
    creating: Creating,
    auto: AutoTopics,
    mut inbox: Inbox<Message>,
) {
    let mut warnings = SortedMap::<_, Throttle>::new();
    while let Some(message) = inbox.recv().await {
        let forward = match message {
            Message::Forward(forward) => forward,
            Message::Create(topics) => {
                let names: Vec<Str> = topics.iter().map(|topic| topic.name.clone()).collect();
                // Clients are only told to try again, so the log must say what is wrong.
                for (topic, why) in create(&env, &mut channel, auto, topics).await {
                    let (partitions, replicas) = properties(&topic);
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
        let result = if env.mono() >= forward.give_up {
            Err(ForwardError::TimedOut)
        } else {
            let not_controller = ErrorCode::NotController.code();
            channel
                .ask(&forward.envelope, forward.give_up, |response| response.error_code == not_controller)
                .await
                .map_err(|error| match error {
                    ChannelError::GaveUp => ForwardError::TimedOut,
                    ChannelError::Rpc(_) => ForwardError::Refused,
                })
                .and_then(|response| match ErrorCode::from_code(response.error_code) {
                    ErrorCode::None => {
                        let data = response.response_data.ok_or(ForwardError::Refused)?;
                        body(forward.api_key, forward.api_version, data).ok_or(ForwardError::Refused)
                    }
                    ErrorCode::UnsupportedVersion => Err(ForwardError::UnsupportedVersion),
                    _ => Err(ForwardError::Refused),
                })
        };
        // The client may have disconnected.
        drop(forward.reply.send(result));
    }
}

/// The property that gives a topic which a broker creates by itself its number of replicas.
pub fn replication_property(topic: &str) -> &'static str {
    properties(topic).1
}

/// The properties for the numbers of partitions and of replicas.
fn properties(topic: &str) -> (&'static str, &'static str) {
    match topic {
        OFFSETS_TOPIC => ("offsets.topic.num.partitions", "offsets.topic.replication.factor"),
        TRANSACTIONS_TOPIC => ("transaction.state.log.num.partitions", "transaction.state.log.replication.factor"),
        SHARE_GROUPS_TOPIC => {
            ("share.coordinator.state.topic.num.partitions", "share.coordinator.state.topic.replication.factor")
        }
        _ => ("num.partitions", "default.replication.factor"),
    }
}

/// Creates topics. Returns those that do not exist afterwards, each with the reason.
async fn create(
    env: &Env,
    channel: &mut ControllerChannel,
    auto: AutoTopics,
    topics: Vec<CreatableTopic>,
) -> Vec<(Str, String)> {
    let request = CreateTopicsRequest {
        topics,
        timeout_ms: i32::try_from(auto.timeout.as_millis()).unwrap_or(i32::MAX),
        ..Default::default()
    };
    let give_up = env.mono() + auto.timeout;
    let not_controller = ErrorCode::NotController.code();
    let refused = |it: &protocol::messages::CreateTopicsResponse| {
        it.topics.first().is_some_and(|topic| topic.error_code == not_controller)
    };
    match channel.ask(&request, give_up, refused).await {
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

/// The response for the client.
pub fn reply(context: &RequestContext, frame: &RequestFrame, result: Result<Chunks, ForwardError>) -> Reply {
    match result {
        Ok(body) => Reply::Response(body),
        Err(ForwardError::UnsupportedVersion) => Reply::Close,
        Err(error) => refusal::reply(context, frame.body(), error.code()),
    }
}

/// The response without its header, since the client's connection writes its own.
fn body(api_key: ApiKey, api_version: i16, data: bytes::Bytes) -> Option<Chunks> {
    let mut input = Decoder::new(Chunks::from(data));
    ResponseHeader::decode_for(&mut input, api_key, api_version).ok()?;
    Some(input.take_rest())
}
