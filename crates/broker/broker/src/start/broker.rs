//! A node: its start, its interface and its stop.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use config::Config;
use config::release::Release;
use config::secure::NodeSecurity;
use futures_util::future::{Either, select};
use instrument::inject;
use protocol::{NodeId, Str};
use runtime::{Address, Env, Inbox, Observation, inbox};
use transport::server::Server;

use super::builder::Builder;
use super::directories;
use super::error::{StartError, StopError};
use super::listeners::{Quotas, Signal, signal_when_unfenced};
use super::reserve::Reserves;
use super::subscribers::{names_directories, names_idle_features, names_single_replicas, unless_superseded};
use crate::access::{ClientQuotas, stores};
use crate::door::Checks;
use crate::file_budget::FileBudget;
use crate::handlers::configs::names_idle_values;
use crate::image::{self, ImageCell};
use crate::service::Common;
use crate::shard::{Directory, Shards};
use crate::vitals::Watcher;
use crate::{controller, controller_link, quorum};

/// How long requests in flight may take while a server stops.
const GRACE: Duration = Duration::from_millis(500);

/// The time between two checks whether other brokers are still stopping.
const OTHERS_LOOK: Duration = Duration::from_millis(10);

/// A running node: a broker, a controller, or both.
pub struct Broker {
    env: Env,
    node: NodeId,
    cluster_id: Str,
    /// Whether its stop waits for other brokers that are stopping. Kafka's controllers do not.
    waits_for_others: bool,
    /// `controlled.shutdown.enable`.
    hands_over: bool,
    /// `broker.session.timeout.ms`.
    session: Duration,
    image: ImageCell,
    reserves: Reserves,
    serves: Vec<Server>,
    config: Arc<Config>,
    quorum: quorum::Handle,
    broker: Option<(controller_link::Handle, Shards)>,
    /// One signal for each listener of clients, given when it is open.
    open: Vec<Signal>,
    failed: Inbox<String>,
    /// The first reason that [`failed`](Self::failed) has returned. A stop after that is not clean.
    failure: Option<String>,
}

impl std::fmt::Debug for Broker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Broker({})", self.node)
    }
}

impl Broker {
    /// Starts a node. Controllers can reach it when this returns; clients can when it is [ready](Self::ready).
    pub async fn start(env: Env, config: Config, release: Release) -> Result<Self, StartError> {
        // A configuration has no secrets and no stores. If it needs some, no listener is opened without them.
        let security =
            NodeSecurity::read(&config, config.given.iter().collect(), Arc::new(())).map_err(|mistakes| {
                let address = config.listeners.first().map_or(Address::new("", 0), |it| it.address.clone());
                StartError::Listen { address, error: std::io::Error::other(mistakes[0].to_string()) }
            })?;
        Self::start_secured(env, config, release, security).await
    }

    /// The same with TLS, SASL or an authorizer. All clients on this `Env` get the credentials of the node.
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
        let mut reserves = Reserves::default();
        let directories::Opened { home: dir, identity, for_replicas } =
            directories::open(&env, &config, &mut reserves).await?;
        reserves.adopt(&config, &for_replicas).await;
        let properties = identity.properties();
        let has_partitions = for_replicas.iter().any(Directory::had_logs);
        let mut opened = quorum::open(&env, &config, &dir, &properties, has_partitions).await?;
        reserves.restore().await;
        let quorum = opened.handle();
        // A broker applies no image that is older than its own registration.
        let cell = if config.is_broker { ImageCell::held_back() } else { ImageCell::new() };
        let client_quotas = ClientQuotas::new(&env, &config, cell.clone());
        let common = Common {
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
        let room = FileBudget::of(&config).room();
        let quotas = Quotas::new(&config, &room);
        let parts = Builder { env: &env, config: &config, fatal, quotas, room, reserves: &reserves };

        let broker = if config.is_broker {
            Some(parts.broker(&release, identity, for_replicas, quorum.clone(), cell.clone()))
        } else {
            None
        };
        let mut subscribers =
            vec![names_idle_features(node, Arc::clone(&release)), names_idle_values(node), parts.quotas.subscriber()];
        subscribers.extend([client_quotas.subscriber(), stores::subscriber(node, Arc::clone(&security))]);
        let mut clients = Vec::new();
        if let Some((lifecycle, shards)) = &broker {
            let (says, unfenced) = signal_when_unfenced(node, lifecycle.incarnation());
            let shards_hear = unless_superseded(node, lifecycle, parts.fatal.clone(), shards.subscriber());
            subscribers.extend([shards_hear, says, names_directories(node, lifecycle.clone())]);
            if common.votes_alone() {
                subscribers.push(names_single_replicas());
            }
            let unopened = parts.clients(&common, cell.clone(), lifecycle.clone(), shards.clone())?;
            clients.extend(unopened.into_iter().map(|unopened| (unopened, unfenced.clone())));
        }
        if config.is_controller {
            subscribers.push(controller_link::controller_registration::subscriber(
                &env,
                &config,
                &release,
                quorum.clone(),
            ));
        }
        let (committed, leads) = image::start(&env, node, cell, subscribers);
        leads.ask(quorum.clone());
        let mut host = None;
        let mut controllers = Vec::new();
        if config.is_controller {
            let mut first = opened.take_formatted().unwrap_or_else(|| release.known_levels(config.levels_of_new()));
            first.extend(security.first_users(&env).into_iter().map(Into::into));
            let found = controller::Found {
                incarnation: broker.as_ref().map(|(lifecycle, _)| lifecycle.incarnation()),
                is_alone: common.votes_alone() && config.bootstrap_servers.len() <= 1,
                formatted: Some(first),
                has_lost_changes: opened.has_lost_changes(),
            };
            let (callback, unopened) = parts.controller(&common, quorum.clone(), found)?;
            controller_link::membership::start(&env, &config, quorum.clone());
            host = Some(callback);
            controllers = unopened;
        }
        parts.watch(opened.run(host, committed));

        let mut serves = Vec::new();
        for unopened in controllers {
            serves.push(unopened.open(&env).await?);
        }
        let mut open = Vec::new();
        for (unopened, unfenced) in clients {
            let (server, is_open) = unopened.open_when(unfenced, &env, parts.fatal.clone());
            serves.push(server);
            open.push(is_open);
        }
        Ok(Self {
            env,
            node,
            cluster_id: common.cluster_id,
            waits_for_others: config.is_controller && !config.conduct().is_kafka(),
            hands_over: config.controlled_shutdown_enable,
            session: Config::ms(config.numbers.broker_session_timeout_ms),
            image: common.image,
            reserves,
            serves,
            config,
            quorum,
            broker,
            open,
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
        let open = self.open.clone();
        async move {
            for is_open in open {
                if is_open.await.is_err() {
                    std::future::pending().await
                }
            }
        }
    }

    /// An observer of this node, for metrics.
    pub fn watcher(&self) -> Watcher {
        let counters = |server: &Server| (server.listener().to_string(), Arc::clone(server.counters()));
        Watcher {
            env: self.env.clone(),
            node: self.node,
            image: self.image.clone(),
            quorum: self.quorum.clone(),
            broker: self.broker.clone(),
            listeners: self.serves.iter().map(counters).collect(),
        }
    }

    /// The number of requests that all listeners have responded.
    pub fn responses(&self) -> u64 {
        self.serves.iter().map(|server| server.counters().responses_total()).sum()
    }

    /// Resolves with the reason when the node cannot continue. The process should then end.
    pub async fn failed(&mut self) -> String {
        match self.failed.recv().await {
            Some(why) => {
                self.env.observe(Observation::Fatal { why: why.clone() });
                self.failure.get_or_insert_with(|| why.clone());
                why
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

    /// Stops in good order: hands over leadership, closes the logs, and marks the log directories as clean.
    pub async fn try_stop(mut self) -> Result<(), StopError> {
        self.reserves.stopping();
        let failure = match self.failure.take() {
            None => self.hand_over().await,
            known => known,
        };
        // The controller listener stays open until the quorum has a new leader, which could not reach this node
        // otherwise.
        let (controllers, clients): (Vec<_>, Vec<_>) = std::mem::take(&mut self.serves)
            .into_iter()
            .partition(|server| self.config.is_for_controllers(server.listener()));
        for server in clients {
            server.stop(GRACE).await;
        }
        let mut clean_epoch = None;
        if let Some((lifecycle, shards)) = &self.broker {
            let mut has_recovered = shards.has_recovered();
            inject!(clean_flag_before_recovery, has_recovered = true);
            shards.stop().await;
            if !has_recovered {
                instrument::sometimes!("stopped_before_recovery");
            }
            clean_epoch = has_recovered.then(|| (shards, lifecycle.status().epoch));
        }
        self.see_others_off().await;
        self.quorum.shutdown().await;
        for server in controllers {
            server.stop(GRACE).await;
        }
        // The next process trusts the logs and their indexes if it finds the mark. So no log may have failed meanwhile.
        let stopped = match (failure.or_else(|| self.failed.try_recv()), clean_epoch) {
            (Some(why), _) => Err(StopError::Failed(why)),
            (None, Some((shards, epoch))) => directories::mark_clean(shards, epoch).await.map_err(StopError::from),
            (None, None) => Ok(()),
        };
        self.env.observe(Observation::BrokerStopped);
        stopped
    }

    /// Waits until the controller lets the broker go. A failure of the node ends the wait and is returned: the
    /// controller may never agree, for example if another process has the node's id.
    async fn hand_over(&mut self) -> Option<String> {
        if !self.hands_over {
            return None;
        }
        let (lifecycle, _) = self.broker.as_ref()?;
        inject!(handover_outlasts_failure, {
            lifecycle.controlled_shutdown().await;
            return None;
        });
        match select(pin!(lifecycle.controlled_shutdown()), pin!(self.failed.recv())).await {
            Either::Left(_) => None,
            Either::Right((why, _)) => why,
        }
    }

    /// Keeps a controller running while other brokers are in controlled shutdown, at most for the time of a session. A
    /// cluster is often stopped all at once, and its last brokers can hand over their leadership only while a majority
    /// of the controllers runs.
    async fn see_others_off(&self) {
        if !self.waits_for_others {
            return;
        }
        let until = self.env.mono() + self.session;
        let leaving = || {
            let image = self.image.load();
            image.brokers().any(|it| it.id != self.node && it.in_controlled_shutdown && !it.fenced)
        };
        while leaving() && self.env.mono() < until {
            self.env.sleep(OTHERS_LOOK).await;
        }
    }
}
