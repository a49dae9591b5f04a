//! [`Broker`], a running node: its startup order, its interface, and its shutdown order.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use config::Config;
use config::release::Release;
use config::secure::NodeSecurity;
use futures_util::future::{Either, select};
use instrument::inject;
use protocol::{NodeId, Str};
use runtime::{Address, Env, FatalError, Inbox, Observation, inbox};
use transport::server::Server;

use super::builder::Builder;
use super::directories;
use super::error::{StartError, StopError};
use super::listeners::{ConnectionQuotas, Signal, signal_when_unfenced};
use super::reserve::Reserves;
use super::subscribers::{
    register_again_with_directories, unless_superseded, warn_of_unimplemented_features,
    warn_of_unreplicated_internal_topics,
};
use crate::access::{ClientQuotas, stores};
use crate::file_budget::FileBudget;
use crate::handlers::configs::warn_of_unapplied_configs;
use crate::image::{self, ImageCell};
use crate::listener_service::Checks;
use crate::service::SharedServiceState;
use crate::shard::{Directory, Shards};
use crate::vitals::Watcher;
use crate::{controller, controller_link, quorum};

/// How long in-flight requests may take to finish while a listener is closing.
const LISTENER_GRACE_PERIOD: Duration = Duration::from_millis(500);

/// The time between two checks of whether other brokers are still in controlled shutdown.
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A running node: a broker, a controller, or both.
pub struct Broker {
    env: Env,
    node: NodeId,
    cluster_id: Str,
    /// Whether this node's controller stays up while other brokers are in controlled shutdown. A Kafka controller does
    /// not.
    waits_for_other_brokers: bool,
    /// `controlled.shutdown.enable`.
    is_controlled_shutdown_enabled: bool,
    /// `broker.session.timeout.ms`.
    session_timeout: Duration,
    image: ImageCell,
    reserves: Reserves,
    servers: Vec<Server>,
    config: Arc<Config>,
    quorum: quorum::Handle,
    /// The controller link and the shards; `None` if the node is only a controller.
    broker: Option<(controller_link::Handle, Shards)>,
    /// One signal for each broker listener, which resolves when that listener is open.
    listener_signals: Vec<Signal>,
    /// Receives the errors that end the node.
    failed: Inbox<FatalError>,
    /// The first error that [`failed`](Self::failed) has returned. A shutdown after that is not clean.
    failure: Option<FatalError>,
}

impl std::fmt::Debug for Broker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Broker({})", self.node)
    }
}

impl Broker {
    /// Starts a node. Controllers can reach it when this returns; clients can when it is [ready](Self::ready).
    pub async fn start(env: Env, config: Config, release: Release) -> Result<Self, StartError> {
        // A `Config` contains no passwords or key stores. If the listeners need any, the startup fails here rather than
        // opening them unprotected.
        let security =
            NodeSecurity::read(&config, config.given.iter().collect(), Arc::new(())).map_err(|mistakes| {
                let address = config.listeners.first().map_or(Address::new("", 0), |it| it.address.clone());
                StartError::Listen { address, error: std::io::Error::other(mistakes[0].to_string()) }
            })?;
        Self::start_secured(env, config, release, security).await
    }

    /// Like [`start`](Self::start), with TLS, SASL or an authorizer. All clients that use this `Env` get the node's
    /// credentials.
    pub async fn start_secured(
        env: Env,
        config: Config,
        release: Release,
        security: NodeSecurity,
    ) -> Result<Self, StartError> {
        security.install(&env);
        let security = Arc::new(security);
        let config = Arc::new(config);
        let release = Arc::new(release);
        let node = config.node_id;

        // Open the log directories and the metadata log. The reserved disk space is allocated last, because some of its
        // files are in the metadata log's folder.
        let mut reserves = Reserves::default();
        let directories::OpenedDirectories { metadata_dir, identity, for_replicas } =
            directories::open(&env, &config, &mut reserves).await?;
        reserves.keep_own_directories(&config, &for_replicas).await;
        let properties = identity.properties();
        let has_partitions = for_replicas.iter().any(Directory::had_logs);
        let mut opened = quorum::open(&env, &config, &metadata_dir, &properties, has_partitions).await?;
        reserves.allocate().await;
        let quorum = opened.handle();

        // Create the state that all listeners share. A broker must not act on metadata that is older than its own
        // registration, so its image is held back.
        let cell = if config.is_broker { ImageCell::held_back() } else { ImageCell::new() };
        let client_quotas = ClientQuotas::new(&env, &config, cell.clone());
        let common = SharedServiceState {
            checks: Checks {
                config: Arc::clone(&config),
                image: cell.clone(),
                security: Arc::clone(&security),
                quotas: Arc::clone(&client_quotas),
            },
            release: Arc::clone(&release),
            cluster_id: identity.cluster_id.clone(),
            image: cell.clone(),
            quorum: quorum.clone(),
            config: Arc::clone(&config),
        };
        let (fatal, failed) = inbox(usize::MAX);
        let descriptor_pool = FileBudget::of(&config).room();
        let quotas = ConnectionQuotas::new(&config, &descriptor_pool);
        let builder = Builder { env: &env, config: &config, fatal, quotas, descriptor_pool, reserves: &reserves };

        let broker = if config.is_broker {
            Some(builder.start_broker(&release, identity, for_replicas, quorum.clone(), cell.clone()))
        } else {
            None
        };

        // Collect the subscribers of the metadata image, and start the task that publishes it.
        let mut subscribers = vec![
            warn_of_unimplemented_features(node, Arc::clone(&release)),
            warn_of_unapplied_configs(node),
            builder.quotas.subscriber(),
        ];
        subscribers.extend([client_quotas.subscriber(), stores::subscriber(node, Arc::clone(&security))]);
        let mut clients = Vec::new();
        if let Some((link, shards)) = &broker {
            let (unfenced_subscriber, unfenced) = signal_when_unfenced(node, link.incarnation());
            let shard_subscriber = unless_superseded(node, link, builder.fatal.clone(), shards.subscriber());
            subscribers.extend([
                shard_subscriber,
                unfenced_subscriber,
                register_again_with_directories(node, link.clone()),
            ]);
            if common.votes_alone() {
                subscribers.push(warn_of_unreplicated_internal_topics());
            }
            let pending = builder.create_broker_listeners(&common, cell.clone(), link.clone(), shards.clone())?;
            clients.extend(pending.into_iter().map(|pending| (pending, unfenced.clone())));
        }
        if config.is_controller {
            subscribers.push(controller_link::controller_registration::subscriber(
                &env,
                &config,
                &release,
                quorum.clone(),
            ));
        }
        let (image_callback, leads) = image::start(&env, node, cell, subscribers);
        leads.set_quorum(quorum.clone());

        // Start the controller, and then the quorum, which feeds both the controller and the image.
        let mut controller_callback = None;
        let mut controllers = Vec::new();
        if config.is_controller {
            let mut bootstrap_records =
                opened.take_formatted().unwrap_or_else(|| release.known_levels(config.levels_of_new()));
            bootstrap_records.extend(security.first_users(&env).into_iter().map(Into::into));
            let found = controller::ControllerStartup {
                incarnation: broker.as_ref().map(|(link, _)| link.incarnation()),
                is_alone: common.votes_alone() && config.bootstrap_servers.len() <= 1,
                formatted: Some(bootstrap_records),
                has_lost_changes: opened.has_lost_changes(),
            };
            let (callback, pending) = builder.start_controller(&common, quorum.clone(), found)?;
            controller_link::membership::start(&env, &config, quorum.clone());
            controller_callback = Some(callback);
            controllers = pending;
        }
        builder.exit_on_quorum_failure(opened.run(controller_callback, image_callback));

        // The controller listeners open at once. The broker listeners open when the broker is unfenced.
        let mut servers = Vec::new();
        for pending in controllers {
            servers.push(pending.open(&env).await?);
        }
        let mut listener_signals = Vec::new();
        for (pending, unfenced) in clients {
            let (server, is_open) = pending.open_when(unfenced, &env, builder.fatal.clone());
            servers.push(server);
            listener_signals.push(is_open);
        }

        Ok(Self {
            env,
            node,
            cluster_id: common.cluster_id,
            waits_for_other_brokers: config.is_controller && !config.conduct().is_kafka(),
            is_controlled_shutdown_enabled: config.controlled_shutdown_enable,
            session_timeout: Config::ms(config.numbers.broker_session_timeout_ms),
            image: common.image,
            reserves,
            servers,
            config,
            quorum,
            broker,
            listener_signals,
            failed,
            failure: None,
        })
    }

    /// The cluster to which the log directory belongs.
    pub const fn cluster_id(&self) -> &Str {
        &self.cluster_id
    }

    /// Resolves when the node serves clients: the controller has unfenced it, and its listeners are open. A node that
    /// is only a controller is ready at once.
    pub fn ready(&self) -> impl Future<Output = ()> + Send + use<> {
        let signals = self.listener_signals.clone();
        async move {
            for is_open in signals {
                if is_open.await.is_err() {
                    std::future::pending().await
                }
            }
        }
    }

    /// Returns a handle that collects this node's metrics.
    pub fn watcher(&self) -> Watcher {
        let counters = |server: &Server| (server.listener().to_string(), Arc::clone(server.counters()));
        Watcher {
            env: self.env.clone(),
            node: self.node,
            image: self.image.clone(),
            quorum: self.quorum.clone(),
            broker: self.broker.clone(),
            listeners: self.servers.iter().map(counters).collect(),
        }
    }

    /// The total number of responses that the listeners have sent.
    pub fn responses(&self) -> u64 {
        self.servers.iter().map(|server| server.counters().responses_total()).sum()
    }

    /// Resolves with the reason when the node cannot continue. The process should then end.
    pub async fn failed(&mut self) -> String {
        match self.failed.recv().await {
            Some(why) => {
                self.env.observe(Observation::Fatal { why: why.clone() });
                self.failure.get_or_insert_with(|| why.clone());
                why.to_string()
            }
            None => std::future::pending().await,
        }
    }

    /// Like [`try_stop`](Self::try_stop), but a failure is only logged.
    pub async fn stop(self) {
        let node = self.node;
        if let Err(error) = self.try_stop().await {
            tracing::warn!(%node, %error, "not stopped cleanly: the next start recovers the logs");
        }
    }

    /// Shuts the node down gracefully: moves partition leadership away, closes the logs, and marks the log directories
    /// as clean.
    pub async fn try_stop(mut self) -> Result<(), StopError> {
        self.reserves.begin_shutdown();
        let failure = match self.failure.take() {
            None => self.run_controlled_shutdown().await,
            known => known,
        };

        // Only the broker listeners close here. The controller listeners stay open until the quorum has a new leader,
        // because the candidates have to reach this node.
        let (controllers, clients): (Vec<_>, Vec<_>) = std::mem::take(&mut self.servers)
            .into_iter()
            .partition(|server| self.config.is_for_controllers(server.listener()));
        for server in clients {
            server.stop(LISTENER_GRACE_PERIOD).await;
        }

        // Close the logs. If their recovery has not finished, the shutdown is not clean, so that the next startup
        // recovers them.
        let mut clean_epoch = None;
        if let Some((link, shards)) = &self.broker {
            let mut has_recovered = shards.has_recovered();
            shards.stop().await;
            has_recovered &= shards.has_recovered();
            inject!(clean_flag_before_recovery, has_recovered = true);
            if !has_recovered {
                instrument::sometimes!("stopped_before_recovery");
            }
            clean_epoch = has_recovered.then(|| (shards, link.status().epoch));
        }

        self.wait_for_other_brokers().await;
        self.quorum.shutdown().await;
        for server in controllers {
            server.stop(LISTENER_GRACE_PERIOD).await;
        }

        // The next startup trusts the logs and their indexes if it finds the clean shutdown file. So that file is
        // written only if nothing has failed in the meantime.
        let stopped = match (failure.or_else(|| self.failed.try_recv()), clean_epoch) {
            (Some(why), _) => Err(StopError::Failed(why.to_string())),
            (None, Some((shards, epoch))) => directories::mark_clean(shards, epoch).await.map_err(StopError::from),
            (None, None) => Ok(()),
        };
        self.env.observe(Observation::BrokerStopped);
        stopped
    }

    /// Performs the controlled shutdown, if it is enabled. A fatal error of the node ends the wait and is returned,
    /// because the controller may then never allow the shutdown, for example if another process has this node's id.
    async fn run_controlled_shutdown(&mut self) -> Option<FatalError> {
        if !self.is_controlled_shutdown_enabled {
            return None;
        }
        let (link, _) = self.broker.as_ref()?;

        inject!(handover_outlasts_failure, {
            link.controlled_shutdown().await;
            return None;
        });
        match select(pin!(link.controlled_shutdown()), pin!(self.failed.recv())).await {
            Either::Left(_) => None,
            Either::Right((why, _)) => why,
        }
    }

    /// Keeps this controller running while other brokers are in controlled shutdown, for at most one session timeout.
    /// Operators often stop all nodes at once, and the last brokers can move their leadership only while a majority of
    /// the controllers is running.
    async fn wait_for_other_brokers(&self) {
        if !self.waits_for_other_brokers {
            return;
        }
        let until = self.env.mono() + self.session_timeout;
        let others_are_shutting_down = || {
            let image = self.image.load();
            image.brokers().any(|it| it.id != self.node && it.in_controlled_shutdown && !it.fenced)
        };
        while others_are_shutting_down() && self.env.mono() < until {
            self.env.sleep(SHUTDOWN_POLL_INTERVAL).await;
        }
    }
}
