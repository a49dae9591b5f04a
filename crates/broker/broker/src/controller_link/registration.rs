//! The task that registers the broker and keeps its session alive, like Kafka's `BrokerLifecycleManager`.
//!
//! | state | next state, and its condition |
//! |---|---|
//! | Starting | Recovery: the broker is registered |
//! | Recovery | Running: the broker is ready, and a heartbeat response says that it is unfenced |
//! | Running | Fenced: a heartbeat response says that it is fenced |
//! | Fenced | Running: a heartbeat response says that it is unfenced |
//! | any | PendingControlledShutdown: the process is asked to stop |
//! | PendingControlledShutdown | ShuttingDown: the controlled shutdown has ended |
//!
//! The registration is retried every heartbeat interval until `initial.broker.registration.timeout.ms` expires. A
//! controlled shutdown ends when the controller allows it, or after five minutes. Except in Kafka compatibility mode,
//! it also ends when no controller has responded for a whole session timeout.
//!
//! One heartbeat is in flight at a time, and it times out after one heartbeat interval. STALE_BROKER_EPOCH means that
//! another process has registered with the same broker id. As in Kafka, this broker then stays fenced and keeps sending
//! heartbeats, because registering again would take the id back from the other process. A Kafka broker does that
//! forever, and meanwhile applies the other process's partition assignments to its own logs. This broker exits as soon
//! as the metadata shows that another incarnation has its id (see `start/subscribers.rs`).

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
use runtime::{Env, ExitCause, FatalError, Inbox, Observation};
use tokio::sync::oneshot;

use super::channel::ControllerChannel;
use super::missing_features;
use super::producer_ids::ProducerIds;
use super::status::{BrokerState, BrokerStatus, SharedStatus};
use crate::file_budget::FileBudget;
use crate::image::ImageCell;
use crate::quorum;

const HEARTBEAT_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "broker.heartbeat.interval.ms", "a broker's next heartbeat or attempt to register");
const EARLY_HEARTBEAT_TIMER: Timer =
    Timer::fixed(TimerKind::Repeat, "the next heartbeat of a broker that starts or stops");

/// Called with the reason when the broker cannot register. The process should then exit, as in Kafka.
pub type OnFatal = Box<dyn Fn(FatalError) + Send>;

/// What is needed to start the controller link.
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
    /// The broker epoch of the last registration after a clean shutdown, otherwise [`BrokerEpoch::NONE`].
    pub previous_epoch: BrokerEpoch,
    /// The quorum, which knows the active controller.
    pub quorum: quorum::Handle,
    /// This node's metadata image. If it is held back, the controller link releases it once it contains the broker's
    /// registration.
    pub image: ImageCell,
}

/// The time between two heartbeats until the broker has read its own registration.
const CATCH_UP_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(10);

/// The time between the first and the second heartbeat of a controlled shutdown.
const SECOND_SHUTDOWN_HEARTBEAT_DELAY: Duration = Duration::from_millis(50);

/// The maximum duration of a controlled shutdown, as in Kafka.
const CONTROLLED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(300);

pub enum Message {
    /// The logs are recovered, and the first image is applied.
    Ready,
    /// Repeat the registration.
    RegisterAgain,
    /// A log directory has gone offline. `reported` is signalled once the controller has accepted a heartbeat that says
    /// so.
    DirectoryFailed { directory: Uuid, reported: oneshot::Sender<()> },
    /// The log directories that are cordoned.
    Cordon(Vec<Uuid>),
    /// The log of a replica was found corrupt (`true`), or has been repaired (`false`).
    Corruption(TopicIdPartition, bool),
    /// The state of a replica's log that heartbeats report for leader elections. `None` ends the reports.
    LogReport(TopicIdPartition, Option<LogReport>),
    /// Begin a controlled shutdown, and respond when it has ended.
    Shutdown(oneshot::Sender<()>),
}

/// The state of the lifecycle task.
pub struct Lifecycle {
    env: Env,
    status: SharedStatus,
    channel: ControllerChannel,
    image: ImageCell,
    heartbeat_interval: Duration,
    registration_timeout: Duration,
    /// How long a controlled shutdown continues while no controller responds.
    shutdown_silence_timeout: Duration,
    /// The time of the last heartbeat response.
    last_response_at: Monotonic,
    registration: BrokerRegistrationRequest,
    producer_ids: ProducerIds,
    /// The maximum number of replicas on this broker, which each heartbeat reports.
    replica_limit: Option<ReplicaLimit>,
    offline_directories: Vec<Uuid>,
    /// The callers that wait until the controller knows of all offline directories.
    offline_report_waiters: Vec<oneshot::Sender<()>>,
    cordoned_directories: Option<Vec<Uuid>>,
    corrupt_replicas: CorruptReplicas,
    log_reports: LogReports,
    /// Whether the broker may be unfenced: its logs are recovered, and its first image is applied.
    is_ready: bool,
    /// Whether the registration must be repeated.
    must_register_again: bool,
    /// Whether the broker has read its own registration in the metadata log.
    is_caught_up: bool,
    on_fatal: OnFatal,
    /// The controlled shutdown, if one has begun.
    shutdown: Option<Shutdown>,
}

struct Shutdown {
    since: Monotonic,
    /// The number of heartbeat responses since the shutdown began.
    response_count: u32,
    waiters: Vec<oneshot::Sender<()>>,
}

impl Lifecycle {
    pub fn new(
        start: &Start<'_>,
        status: SharedStatus,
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
            status,
            channel,
            image: start.image.clone(),
            heartbeat_interval: Config::ms(config.numbers.broker_heartbeat_interval_ms.max(1)),
            registration_timeout: Config::ms(config.numbers.initial_broker_registration_timeout_ms),
            shutdown_silence_timeout: if config.conduct().is_kafka() {
                CONTROLLED_SHUTDOWN_TIMEOUT
            } else {
                Config::ms(config.numbers.broker_session_timeout_ms)
            },
            last_response_at: Monotonic::default(),
            registration,
            producer_ids,
            replica_limit: ReplicaLimit::new(FileBudget::of(config).replicas, config.descriptors_max),
            offline_directories: Vec::new(),
            offline_report_waiters: Vec::new(),
            cordoned_directories: None,
            corrupt_replicas: CorruptReplicas::default(),
            log_reports: LogReports::default(),
            is_ready: false,
            must_register_again: false,
            is_caught_up: false,
            on_fatal,
            shutdown: None,
        }
    }

    pub const fn incarnation(&self) -> Uuid {
        self.registration.incarnation_id
    }

    pub async fn run(mut self, mut inbox: Inbox<Message>) {
        if self.register(&mut inbox).await {
            self.send_heartbeats(&mut inbox).await;
        }
        self.set_state(BrokerState::ShuttingDown);

        // Dropping the reply senders releases everyone who waits for the controlled shutdown, including later callers.
        drop(self.shutdown.take());
        while let Some(message) = inbox.recv().await {
            drop(message);
        }
    }

    /// Registers the broker. Returns `false` if the process was asked to stop before that, or if the broker gave up.
    async fn register(&mut self, inbox: &mut Inbox<Message>) -> bool {
        let deadline = self.env.mono() + self.registration_timeout;
        // The deadline may cut the last attempt short, so the controller's latest error is kept for the final message.
        let mut refusal = String::new();
        loop {
            let sent_at = self.env.mono();
            let until = (sent_at + self.heartbeat_interval).min(deadline);
            let not_controller = ErrorCode::NotController.code();
            let result = self.channel.ask(&self.registration, until, |it| it.error_code == not_controller).await;

            let problem = match result {
                Ok(response) if response.error_code == 0 => {
                    let epoch = BrokerEpoch(response.broker_epoch);
                    self.status.set(BrokerStatus { state: BrokerState::Recovery, epoch });
                    self.producer_ids.prefetch();
                    return true;
                }
                Ok(response) => {
                    let code = ErrorCode::from_code(response.error_code);
                    if let Some(why) = fatal_registration_error(code) {
                        let mut why = format!("the controllers refuse this broker ({}): {why}", code.name());
                        if code == ErrorCode::UnsupportedVersion {
                            let supported = &self.registration.features;
                            for sentence in missing_features::describe(&mut self.channel, supported, deadline).await {
                                why += &format!("; {sentence}");
                            }
                        }
                        tracing::error!(%why, "the broker is exiting");
                        (self.on_fatal)(FatalError::new(why));
                        return false;
                    }

                    refusal = format!("; the last response was {}", code.name());
                    code.name().to_owned()
                }
                Err(error) => format!("{error}; {}{refusal}", self.channel.who_leads()),
            };

            tracing::info!(%problem, "not registered yet");
            if self.env.mono() >= deadline {
                let why = format!("failed to register within {:?}: {problem}", self.registration_timeout);
                tracing::error!(%why, "the broker is exiting");
                (self.on_fatal)(FatalError::new(why).caused_by(ExitCause::RegistrationTimedOut));
                return false;
            }

            if !self.wait_until((sent_at + self.heartbeat_interval).min(deadline), HEARTBEAT_TIMER, inbox).await
                || self.shutdown.is_some()
            {
                return false;
            }
        }
    }

    /// Sends heartbeats until the controlled shutdown has ended, or until all handles have been dropped.
    async fn send_heartbeats(&mut self, inbox: &mut Inbox<Message>) {
        loop {
            while let Some(message) = inbox.try_recv() {
                self.on_message(message);
            }

            let sent_at = self.env.mono();
            if self.must_register_again {
                self.register_again().await;
            }
            let next_pause = match self.send_heartbeat().await {
                Some(response) => {
                    self.last_response_at = self.env.mono();
                    self.on_response(&response)
                }
                // After a failure the next heartbeat is sent an interval later, as in Kafka.
                None => Some(self.heartbeat_interval),
            };
            let Some(pause) = next_pause else { return };

            if self.should_abandon_shutdown() {
                if self.shutdown_silence_timeout < CONTROLLED_SHUTDOWN_TIMEOUT {
                    instrument::guards::acted("abandoned-shutdown", &"");
                }
                tracing::warn!(
                    "the controllers did not take over this broker's leadership in time; it stops without them"
                );
                return;
            }

            let timer = if pause == self.heartbeat_interval { HEARTBEAT_TIMER } else { EARLY_HEARTBEAT_TIMER };
            if !self.wait_until(sent_at + pause, timer, inbox).await {
                return;
            }
        }
    }

    /// Sends the registration again. If no controller responds, it is retried before the next heartbeat.
    async fn register_again(&mut self) {
        let deadline = self.env.mono() + self.heartbeat_interval;
        let not_controller = ErrorCode::NotController.code();
        match self.channel.ask(&self.registration, deadline, |it| it.error_code == not_controller).await {
            Ok(response) if response.error_code == 0 => self.must_register_again = false,
            Ok(response) => {
                let code = ErrorCode::from_code(response.error_code);
                tracing::warn!(%code, "cannot register with the controller again");
                self.must_register_again = false;
            }
            Err(error) => tracing::info!(%error, "the broker has not yet registered again"),
        }
    }

    /// Whether the controlled shutdown should end without the controller's consent. If no controller has responded for
    /// a whole session timeout, the broker's session has expired, and waiting longer gains nothing. Kafka always waits
    /// for the five minutes.
    fn should_abandon_shutdown(&self) -> bool {
        let now = self.env.mono();
        self.shutdown.as_ref().is_some_and(|Shutdown { since, .. }| {
            now >= *since + CONTROLLED_SHUTDOWN_TIMEOUT
                || now >= self.last_response_at.max(*since) + self.shutdown_silence_timeout
        })
    }

    /// Handles messages until the time `at`, or until one of them requires an immediate heartbeat. Returns `false` if
    /// all handles have been dropped.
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

    /// Handles a message, and returns whether it requires an immediate heartbeat.
    fn on_message(&mut self, message: Message) -> bool {
        match message {
            Message::Ready => !std::mem::replace(&mut self.is_ready, true),
            Message::RegisterAgain => !std::mem::replace(&mut self.must_register_again, true),
            Message::DirectoryFailed { directory, reported } => {
                self.offline_directories.push(directory);
                self.offline_report_waiters.push(reported);
                true
            }
            Message::Cordon(directories) => self.cordoned_directories.replace(directories) != self.cordoned_directories,
            Message::Corruption(replica, is_corrupt) => {
                // There is no immediate heartbeat: a small repair finishes before the next one, and then needs no
                // leader election.
                self.corrupt_replicas.set(replica, is_corrupt);
                false
            }
            Message::LogReport(replica, report) => {
                // If the partition has no leader, the controller may be waiting for this report to elect one.
                let may_be_awaited = report.as_ref().is_some_and(|report| !report.leaderless_in.is_none());
                self.log_reports.set(replica, report);
                may_be_awaited && self.is_ready && self.shutdown.is_none()
            }
            Message::Shutdown(done) => {
                let since = self.env.mono();
                let first = self.shutdown.is_none();
                let shutdown = self.shutdown.get_or_insert(Shutdown { since, response_count: 0, waiters: Vec::new() });
                shutdown.waiters.push(done);
                first
            }
        }
    }

    /// Sends one heartbeat. Returns `None` if it fails or the controller responds with an error.
    async fn send_heartbeat(&mut self) -> Option<BrokerHeartbeatResponse> {
        if self.shutdown.is_some() {
            self.set_state(BrokerState::PendingControlledShutdown);
        }

        let mut request = BrokerHeartbeatRequest {
            broker_id: self.registration.broker_id,
            broker_epoch: self.status.get().epoch.0,
            current_metadata_offset: self.image.applied().0,
            want_fence: !self.is_ready,
            want_shut_down: self.shutdown.is_some(),
            unknown_tagged_fields: self
                .replica_limit
                .map(ReplicaLimit::field)
                .into_iter()
                .chain(self.corrupt_replicas.field())
                .chain(self.log_reports.field())
                .collect(),
            ..Default::default()
        };
        if !self.offline_directories.is_empty() && self.image.load().version().has_directories() {
            request.offline_log_dirs.clone_from(&self.offline_directories);
        }
        if self.cordoned_directories.is_some() && self.image.load().version().has_cordoned_directories() {
            request.cordoned_log_dirs.clone_from(&self.cordoned_directories);
        }

        let deadline = self.env.mono() + self.heartbeat_interval;
        let not_controller = ErrorCode::NotController.code();
        match self.channel.ask(&request, deadline, |it| it.error_code == not_controller).await {
            Ok(response) if response.error_code == 0 => {
                if !request.offline_log_dirs.is_empty() {
                    for reported in self.offline_report_waiters.drain(..) {
                        reported.send(()).unwrap_or_default();
                    }
                }
                Some(response)
            }
            Ok(response) => {
                let code = ErrorCode::from_code(response.error_code);
                tracing::warn!(%code, "heartbeat refused");
                if code == ErrorCode::StaleBrokerEpoch {
                    self.on_fenced();
                    // Another process may have replaced the registration before any response said that this broker had
                    // caught up. The image is released anyway, so that the broker sees the other incarnation and exits.
                    if self.image.applied().0 >= self.status.get().epoch.0 {
                        self.release_image();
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

    /// Releases the image that was held back. It contains this broker's registration, and therefore every change that
    /// the end of the previous incarnation has caused, so the broker can safely act on it.
    fn release_image(&mut self) {
        if !std::mem::replace(&mut self.is_caught_up, true) {
            self.image.release();
        }
    }

    /// Processes a heartbeat response. Returns the time from that heartbeat to the next one, or `None` if the broker
    /// may stop.
    fn on_response(&mut self, response: &BrokerHeartbeatResponse) -> Option<Duration> {
        if response.is_caught_up {
            self.release_image();
        }

        if let Some(shutdown) = &mut self.shutdown {
            shutdown.response_count += 1;
            let pause =
                if shutdown.response_count == 1 { SECOND_SHUTDOWN_HEARTBEAT_DELAY } else { self.heartbeat_interval };
            return (!response.should_shut_down).then_some(pause);
        }

        if response.is_fenced {
            self.on_fenced();
        } else {
            self.on_unfenced();
        }
        Some(if self.is_caught_up { self.heartbeat_interval } else { CATCH_UP_HEARTBEAT_INTERVAL })
    }

    fn on_fenced(&self) {
        let status = self.status.get();
        if status.state == BrokerState::Running {
            instrument::sometimes!("broker_saw_itself_fenced");
            tracing::warn!(
                epoch = status.epoch.0,
                "fenced by the controller: this broker leads nothing until it is unfenced"
            );
            self.set_state(BrokerState::Fenced);
            self.env.observe(Observation::BrokerFenced { epoch: status.epoch });
        }
    }

    fn on_unfenced(&self) {
        let status = self.status.get();
        if matches!(status.state, BrokerState::Recovery | BrokerState::Fenced) {
            tracing::info!(epoch = status.epoch.0, "unfenced: this broker serves");
            self.set_state(BrokerState::Running);
            self.env.observe(Observation::BrokerRunning { epoch: status.epoch });
        }
    }

    fn set_state(&self, state: BrokerState) {
        self.status.set(BrokerStatus { state, ..self.status.get() });
    }
}

/// Explains a registration error that retrying cannot fix; `None` for any other error. A Kafka broker retries even
/// these until its registration timeout expires.
const fn fatal_registration_error(code: ErrorCode) -> Option<&'static str> {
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
