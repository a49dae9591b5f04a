//! The task that registers a broker and keeps its session.
//!
//! | state | next state, and its condition |
//! |---|---|
//! | Starting | Recovery: the broker is registered |
//! | Recovery | Running: the broker is ready, and a heartbeat response says that it is unfenced |
//! | Running | Fenced: a heartbeat response says so |
//! | Fenced | Running: a heartbeat response says that it is unfenced |
//! | any | PendingControlledShutdown: the process is asked to stop |
//! | PendingControlledShutdown | ShuttingDown: see below |
//!
//! A registration is repeated after each heartbeat interval until `initial.broker.registration.timeout.ms` is over. A
//! controlled shutdown ends when the controller agrees, after five minutes, or (not in Kafka compatibility mode) when
//! no controller has responded for the time of a session.
//!
//! The task sends one heartbeat at a time, and gives it up after an interval. If the controller no longer knows the
//! registration (STALE_BROKER_EPOCH), another process has registered with the same id. The broker then goes on sending
//! heartbeats while it is fenced, as in Kafka: a new registration would take the id away from the other process in
//! turn. Kafka's broker does so for ever, and applies the metadata of the other process to its own log. Here the
//! process ends once it reads in the metadata that another incarnation has its id (`start/subscribers.rs`).

use std::time::Duration;

use config::Config;
use config::release::Release;
use config::secure::Protocol;
use instrument::{Timer, TimerKind};
use metadata::controller::{CorruptReplicas, LogReport, LogReports, ReplicaLimit};
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_heartbeat_response::BrokerHeartbeatResponse;
use protocol::messages::broker_registration_request::{BrokerRegistrationRequest, Feature, Listener};
use protocol::{BrokerEpoch, ErrorCode, Monotonic, Str, TopicIdPartition, Uuid};
use rand::Rng;
use runtime::{Env, Inbox, Observation};
use tokio::sync::oneshot;

use super::channel::ControllerChannel;
use super::missing_features;
use super::producer_ids::ProducerIds;
use super::status::{BrokerState, BrokerStatus, Shared};
use crate::exit_cause::ExitCause::RegistrationTimedOut;
use crate::file_budget::FileBudget;
use crate::image::ImageCell;
use crate::quorum;

const NEXT_BEAT: Timer =
    Timer::of(TimerKind::Repeat, "broker.heartbeat.interval.ms", "a broker's next heartbeat or attempt to register");
const EARLY_BEAT: Timer = Timer::fixed(TimerKind::Repeat, "the next heartbeat of a broker that starts or stops");

/// Called when the broker cannot register. In Kafka the process ends then.
pub type OnFatal = Box<dyn Fn(String) + Send>;

/// What is needed to start the link.
#[derive(Debug)]
pub struct Start<'a> {
    pub env: &'a Env,
    pub config: &'a Config,
    /// The APIs and features of this build.
    pub release: &'a Release,
    /// The cluster to which the log directory belongs.
    pub cluster_id: Str,
    /// The ids of the log directories (`directory.id` in their `meta.properties`).
    pub log_dirs: Vec<Uuid>,
    /// The epoch of the last registration if the broker was stopped in good order, otherwise [`BrokerEpoch::NONE`].
    pub previous_epoch: BrokerEpoch,
    /// Knows the active controller.
    pub quorum: quorum::Handle,
    /// This node's copy of the metadata. If it is held back, the link releases it once it contains the broker's
    /// registration.
    pub image: ImageCell,
}

/// The time between two heartbeats until the broker has read its own registration.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(10);

/// The time between the first and the second heartbeat of a controlled shutdown.
const SHUTDOWN_SECOND: Duration = Duration::from_millis(50);

/// The longest time of a controlled shutdown, as in Kafka.
const SHUTDOWN_MAX: Duration = Duration::from_secs(300);

pub enum Message {
    /// The logs are recovered, and the first image is applied.
    Ready,
    /// Repeat the registration.
    RegisterAgain,
    DirectoryFailed {
        directory: Uuid,
        reported: oneshot::Sender<()>,
    },
    Cordon(Vec<Uuid>),
    /// The log of a replica is corrupt, or is no longer.
    Corruption(TopicIdPartition, bool),
    /// The report for the log of a replica has changed, or is no longer needed.
    LogReport(TopicIdPartition, Option<LogReport>),
    /// Begin a controlled shutdown, and respond when it has ended.
    Shutdown(oneshot::Sender<()>),
}

pub struct Life {
    env: Env,
    shared: Shared,
    channel: ControllerChannel,
    image: ImageCell,
    interval: Duration,
    registration_timeout: Duration,
    /// How long a controlled shutdown goes on without a response.
    patience: Duration,
    /// The time of the last heartbeat response.
    responded_at: Monotonic,
    registration: BrokerRegistrationRequest,
    producer_ids: ProducerIds,
    /// What each heartbeat says of the room for replicas.
    limit: Option<ReplicaLimit>,
    offline: Vec<Uuid>,
    /// Those who wait until a controller knows all of `offline`.
    unreported: Vec<oneshot::Sender<()>>,
    cordoned: Option<Vec<Uuid>>,
    corrupt: CorruptReplicas,
    logs: LogReports,
    ready: bool,
    /// Whether the registration must be repeated.
    amends: bool,
    caught_up: bool,
    on_fatal: OnFatal,
    /// The controlled shutdown, if one has begun.
    shutdown: Option<Shutdown>,
}

struct Shutdown {
    since: Monotonic,
    beats: u32,
    waiting: Vec<oneshot::Sender<()>>,
}

impl Life {
    pub fn new(
        start: &Start<'_>,
        shared: Shared,
        channel: ControllerChannel,
        producer_ids: ProducerIds,
        on_fatal: OnFatal,
    ) -> Self {
        let config = start.config;
        let mut incarnation = [0; 16];
        start.env.rng("incarnation").fill_bytes(&mut incarnation);
        let listeners = config.advertised_listeners.iter();
        let registration = BrokerRegistrationRequest {
            broker_id: config.node_id.0,
            cluster_id: start.cluster_id.clone(),
            incarnation_id: Uuid(incarnation),
            listeners: listeners
                .filter(|listener| !config.is_for_controllers(&listener.name))
                .map(|listener| Listener {
                    name: Str::from(listener.name.as_str()),
                    host: Str::from(&*listener.address.host),
                    port: listener.address.port,
                    security_protocol: Protocol::of(config, &listener.name).unwrap_or_default() as i16,
                    ..Default::default()
                })
                .collect(),
            features: (start.release.features.iter())
                .map(|feature| Feature {
                    name: Str::from_static(feature.name),
                    min_supported_version: feature.min,
                    max_supported_version: feature.max,
                    ..Default::default()
                })
                .collect(),
            rack: config.rack.as_deref().map(Str::from),
            log_dirs: start.log_dirs.clone(),
            previous_broker_epoch: start.previous_epoch.0,
            ..Default::default()
        };
        Self {
            env: start.env.clone(),
            shared,
            channel,
            image: start.image.clone(),
            interval: Config::ms(config.numbers.broker_heartbeat_interval_ms.max(1)),
            registration_timeout: Config::ms(config.numbers.initial_broker_registration_timeout_ms),
            patience: if config.conduct().is_kafka() {
                SHUTDOWN_MAX
            } else {
                Config::ms(config.numbers.broker_session_timeout_ms)
            },
            responded_at: Monotonic::default(),
            registration,
            producer_ids,
            limit: ReplicaLimit::new(FileBudget::of(config).replicas, config.descriptors_max),
            offline: Vec::new(),
            unreported: Vec::new(),
            cordoned: None,
            corrupt: CorruptReplicas::default(),
            logs: LogReports::default(),
            ready: false,
            amends: false,
            caught_up: false,
            on_fatal,
            shutdown: None,
        }
    }

    pub const fn incarnation(&self) -> Uuid {
        self.registration.incarnation_id
    }

    pub async fn run(mut self, mut inbox: Inbox<Message>) {
        if self.register(&mut inbox).await {
            self.beat_until_stopped(&mut inbox).await;
        }
        self.enter(BrokerState::ShuttingDown);
        // All callers of a controlled shutdown may continue, including later ones.
        drop(self.shutdown.take());
        while let Some(message) = inbox.recv().await {
            drop(message);
        }
    }

    /// Registers the broker. Returns `false` if the process was asked to stop before that, or if the broker gave up.
    async fn register(&mut self, inbox: &mut Inbox<Message>) -> bool {
        let give_up = self.env.mono() + self.registration_timeout;
        // The deadline cuts the last attempt short, so that one may not tell the cause.
        let mut refusal = String::new();
        loop {
            let sent_at = self.env.mono();
            let until = (sent_at + self.interval).min(give_up);
            let not_controller = ErrorCode::NotController.code();
            let result = self.channel.ask(&self.registration, until, |it| it.error_code == not_controller).await;
            let problem = match result {
                Ok(response) if response.error_code == 0 => {
                    let epoch = BrokerEpoch(response.broker_epoch);
                    self.shared.set(BrokerStatus { state: BrokerState::Recovery, epoch });
                    self.producer_ids.foresee();
                    return true;
                }
                Ok(response) => {
                    let code = ErrorCode::from_code(response.error_code);
                    if let Some(why) = hopeless(code) {
                        let mut why = format!("the controllers refuse this broker ({}): {why}", code.name());
                        if code == ErrorCode::UnsupportedVersion {
                            let supported = &self.registration.features;
                            for sentence in missing_features::describe(&mut self.channel, supported, give_up).await {
                                why += &format!("; {sentence}");
                            }
                        }
                        tracing::error!(%why, "the broker is exiting");
                        (self.on_fatal)(why);
                        return false;
                    }
                    refusal = format!("; the last response was {}", code.name());
                    code.name().to_owned()
                }
                Err(error) => format!("{error}; {}{refusal}", self.channel.who_leads()),
            };
            tracing::info!(%problem, "not registered yet");
            if self.env.mono() >= give_up {
                let why = format!("{RegistrationTimedOut} {:?}: {problem}", self.registration_timeout);
                tracing::error!(%why, "the broker is exiting");
                (self.on_fatal)(why);
                return false;
            }
            if !self.wait_until((sent_at + self.interval).min(give_up), NEXT_BEAT, inbox).await
                || self.shutdown.is_some()
            {
                return false;
            }
        }
    }

    /// Sends heartbeats until the broker may stop, or until no other part can ask it to.
    async fn beat_until_stopped(&mut self, inbox: &mut Inbox<Message>) {
        loop {
            while let Some(message) = inbox.try_recv() {
                self.on_message(message);
            }
            let sent_at = self.env.mono();
            if self.amends {
                self.amend().await;
            }
            let answered = match self.beat().await {
                Some(response) => {
                    self.responded_at = self.env.mono();
                    self.on_response(&response)
                }
                // After a failure the next heartbeat is sent an interval later, as in Kafka.
                None => Some(self.interval),
            };
            let Some(pause) = answered else { return };
            if self.shutdown_is_hopeless() {
                if self.patience < SHUTDOWN_MAX {
                    instrument::guards::acted("abandoned-shutdown", &"");
                }
                tracing::warn!(
                    "the controllers did not take over this broker's leadership in time; it stops without them"
                );
                return;
            }
            let timer = if pause == self.interval { NEXT_BEAT } else { EARLY_BEAT };
            if !self.wait_until(sent_at + pause, timer, inbox).await {
                return;
            }
        }
    }

    /// Repeats the registration. After a failure the next heartbeat tries again.
    async fn amend(&mut self) {
        let give_up = self.env.mono() + self.interval;
        let not_controller = ErrorCode::NotController.code();
        match self.channel.ask(&self.registration, give_up, |it| it.error_code == not_controller).await {
            Ok(response) if response.error_code == 0 => self.amends = false,
            Ok(response) => {
                let code = ErrorCode::from_code(response.error_code);
                tracing::warn!(%code, "cannot register with the controller again");
                self.amends = false;
            }
            Err(error) => tracing::info!(%error, "the broker has not yet registered again"),
        }
    }

    /// Whether the controlled shutdown should end without the controller. If no controller has responded for the time
    /// of a session, the session is over, and with it the purpose of a controlled shutdown. (Kafka waits five minutes.)
    fn shutdown_is_hopeless(&self) -> bool {
        let now = self.env.mono();
        self.shutdown.as_ref().is_some_and(|Shutdown { since, .. }| {
            now >= *since + SHUTDOWN_MAX || now >= self.responded_at.max(*since) + self.patience
        })
    }

    /// Waits and receives messages. Returns early if a message requires a heartbeat, and returns `false` if no message
    /// can arrive any more.
    async fn wait_until(&mut self, at: Monotonic, timer: Timer, inbox: &mut Inbox<Message>) -> bool {
        let began = self.env.mono();
        loop {
            match self.env.timeout_at(at, inbox.recv()).await {
                Ok(Some(message)) => {
                    if self.on_message(message) {
                        return true;
                    }
                }
                Ok(None) => return false,
                Err(_) => {
                    if began < at {
                        timer.ran_out(self.env.mono().since(began));
                    }
                    return true;
                }
            }
        }
    }

    /// Returns whether the message requires a heartbeat at once.
    fn on_message(&mut self, message: Message) -> bool {
        match message {
            Message::Ready => !std::mem::replace(&mut self.ready, true),
            Message::RegisterAgain => !std::mem::replace(&mut self.amends, true),
            Message::DirectoryFailed { directory, reported } => {
                self.offline.push(directory);
                self.unreported.push(reported);
                true
            }
            Message::Cordon(directories) => self.cordoned.replace(directories) != self.cordoned,
            Message::Corruption(replica, is_corrupt) => {
                // A small repair is over before the next heartbeat, and then needs no election.
                self.corrupt.set(replica, is_corrupt);
                false
            }
            Message::LogReport(replica, report) => {
                let may_be_awaited = report.as_ref().is_some_and(|report| !report.leaderless_in.is_none());
                self.logs.set(replica, report);
                may_be_awaited && self.ready && self.shutdown.is_none()
            }
            Message::Shutdown(done) => {
                let since = self.env.mono();
                let first = self.shutdown.is_none();
                let shutdown = self.shutdown.get_or_insert(Shutdown { since, beats: 0, waiting: Vec::new() });
                shutdown.waiting.push(done);
                first
            }
        }
    }

    async fn beat(&mut self) -> Option<BrokerHeartbeatResponse> {
        if self.shutdown.is_some() {
            self.enter(BrokerState::PendingControlledShutdown);
        }
        let mut request = BrokerHeartbeatRequest {
            broker_id: self.registration.broker_id,
            broker_epoch: self.shared.status().epoch.0,
            current_metadata_offset: self.image.applied().0,
            want_fence: !self.ready,
            want_shut_down: self.shutdown.is_some(),
            unknown_tagged_fields: self
                .limit
                .map(ReplicaLimit::field)
                .into_iter()
                .chain(self.corrupt.field())
                .chain(self.logs.field())
                .collect(),
            ..Default::default()
        };
        if !self.offline.is_empty() && self.image.load().version().has_directories() {
            request.offline_log_dirs.clone_from(&self.offline);
        }
        if self.cordoned.is_some() && self.image.load().version().has_cordoned_directories() {
            request.cordoned_log_dirs.clone_from(&self.cordoned);
        }
        let give_up = self.env.mono() + self.interval;
        let not_controller = ErrorCode::NotController.code();
        match self.channel.ask(&request, give_up, |it| it.error_code == not_controller).await {
            Ok(response) if response.error_code == 0 => {
                if !request.offline_log_dirs.is_empty() {
                    for reported in self.unreported.drain(..) {
                        reported.send(()).unwrap_or_default();
                    }
                }
                Some(response)
            }
            Ok(response) => {
                let code = ErrorCode::from_code(response.error_code);
                tracing::warn!(%code, "heartbeat refused");
                if code == ErrorCode::StaleBrokerEpoch {
                    self.fenced();
                    // Another process replaced the registration before a controller could confirm it. The image names
                    // that process.
                    if self.image.applied().0 >= self.shared.status().epoch.0 {
                        self.know_of_registration();
                    }
                }
                None
            }
            Err(error) => {
                tracing::info!(%error, "heartbeat failed");
                None
            }
        }
    }

    /// The image contains this registration, and therefore all changes that the end of the former incarnation caused:
    /// it may be applied.
    fn know_of_registration(&mut self) {
        if !std::mem::replace(&mut self.caught_up, true) {
            self.image.release();
        }
    }

    /// Processes a heartbeat response. Returns the time from that heartbeat to the next one, or `None` if the broker
    /// may stop.
    fn on_response(&mut self, response: &BrokerHeartbeatResponse) -> Option<Duration> {
        if response.is_caught_up {
            self.know_of_registration();
        }
        if let Some(shutdown) = &mut self.shutdown {
            shutdown.beats += 1;
            let pause = if shutdown.beats == 1 { SHUTDOWN_SECOND } else { self.interval };
            return (!response.should_shut_down).then_some(pause);
        }
        if response.is_fenced {
            self.fenced();
        } else {
            self.unfenced();
        }
        Some(if self.caught_up { self.interval } else { CATCH_UP_INTERVAL })
    }

    fn fenced(&self) {
        let status = self.shared.status();
        if status.state == BrokerState::Running {
            instrument::sometimes!("broker_saw_itself_fenced");
            tracing::warn!(
                epoch = status.epoch.0,
                "fenced by the controller: this broker leads nothing until it is unfenced"
            );
            self.enter(BrokerState::Fenced);
            self.env.observe(Observation::BrokerFenced { epoch: status.epoch });
        }
    }

    fn unfenced(&self) {
        let status = self.shared.status();
        if matches!(status.state, BrokerState::Recovery | BrokerState::Fenced) {
            tracing::info!(epoch = status.epoch.0, "unfenced: this broker serves");
            self.enter(BrokerState::Running);
            self.env.observe(Observation::BrokerRunning { epoch: status.epoch });
        }
    }

    fn enter(&self, state: BrokerState) {
        self.shared.set(BrokerStatus { state, ..self.shared.status() });
    }
}

/// The reason why the controller will always refuse this broker, if there is one. Kafka's brokers repeat the
/// registration until their time is over.
const fn hopeless(code: ErrorCode) -> Option<&'static str> {
    match code {
        ErrorCode::UnsupportedVersion => Some("the cluster's features have levels that this version does not know"),
        ErrorCode::InconsistentClusterId => {
            Some("they are of another cluster than its directory's meta.properties says")
        }
        ErrorCode::InvalidRegistration => Some(
            "another broker has a log directory of the same id: was the directory copied? See directory.id in meta.properties",
        ),
        _ => None,
    }
}
