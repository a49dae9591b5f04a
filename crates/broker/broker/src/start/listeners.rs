//! The listeners of a node, and their connection limits.
//!
//! As in Kafka, the controller listeners open at startup, and the broker listeners once the broker is unfenced. A
//! client that connected earlier to a single-node cluster would get metadata without any broker, and librdkafka would
//! not ask again for half a minute.

use std::net::IpAddr;
use std::sync::Arc;

use collections::SortedMap;
use config::release::ServedApi;
use config::values::BrokerValues;
use config::{Config, ListenerConfig, MemoryLimits};
use futures_util::FutureExt as _;
use futures_util::future::Shared;
use protocol::{NodeId, Uuid};
use runtime::{Address, Env, FatalError, Listener, Post};
use tokio::sync::{Semaphore, oneshot};
use transport::server::{Budget, Quota, Server, ServerConfig, Service, serve, serve_later};

use super::error::StartError;
use crate::file_budget::FileBudget;
use crate::image::{ImageChanged, Subscriber};
use crate::service::ranges;

/// A one-time event for which several tasks can wait. It resolves with an error if the event can never happen.
pub type Signal = Shared<oneshot::Receiver<()>>;

/// A listener that is not open yet, with the service that will handle its requests.
pub struct PendingListener {
    address: Address,
    config: ServerConfig,
    service: Arc<dyn Service>,
}

impl PendingListener {
    /// Prepares a listener with the limits from the configuration.
    pub fn new(
        config: &Config,
        listener: &ListenerConfig,
        apis: &[ServedApi],
        quota: Arc<Quota>,
        service: Arc<dyn Service>,
    ) -> Self {
        let numbers = &config.numbers;
        let size = |number: i64, min: usize| to_limit(number).max(min);
        let server = ServerConfig {
            frame_bytes_max: size(numbers.socket_request_max_bytes, 1),
            requests_in_flight_max: size(numbers.connection_requests_max, 1),
            idle_max: Config::ms(numbers.connections_max_idle_ms),
            quota,
            ..ServerConfig::new(listener.name.as_str(), ranges(apis))
        };
        Self { address: listener.address.clone(), config: server, service }
    }

    /// Opens the listener now.
    pub async fn open(self, env: &Env) -> Result<Server, StartError> {
        let Self { address, config, service } = self;
        let listener = listen(env, address).await?;
        Ok(serve(env, listener, config, service))
    }

    /// Opens the listener when `unfenced` resolves, and then resolves the returned signal. If the listener cannot be
    /// opened, `fatal` receives the reason.
    pub(crate) fn open_when(self, unfenced: Signal, env: &Env, fatal: Post<FatalError>) -> (Server, Signal) {
        let Self { address, config, service } = self;
        let (open, is_open) = oneshot::channel();
        let opening = opening(env.clone(), address.clone(), unfenced, open, fatal);
        (serve_later(env, address, opening, config, service), is_open.shared())
    }
}

/// Waits until the broker is unfenced, then binds the listener and signals `open`.
async fn opening(
    env: Env,
    address: Address,
    unfenced: Signal,
    open: oneshot::Sender<()>,
    fatal: Post<FatalError>,
) -> Option<Listener> {
    // An error means that the node ended before it was unfenced.
    unfenced.await.ok()?;
    match listen(&env, address).await {
        Ok(listener) => {
            // It is fine if no task waits for the signal.
            open.send(()).unwrap_or_default();
            Some(listener)
        }
        Err(error) => {
            fatal.post(error.to_fatal_error());
            None
        }
    }
}

async fn listen(env: &Env, address: Address) -> Result<Listener, StartError> {
    match env.listen(address.clone()).await {
        Ok(listener) => {
            tracing::debug!(address = %listener.local(), "listening");
            Ok(listener)
        }
        Err(error) => Err(StartError::Listen { address, error }),
    }
}

/// The connection limits and memory budgets of a node's listeners. Clones share them.
#[derive(Clone)]
pub struct ConnectionQuotas {
    config: Arc<Config>,
    clients: Arc<Quota>,
    /// The quota of a separate inter-broker listener. As in Kafka, `max.connections` does not apply to it, so that
    /// clients cannot lock other brokers out.
    brokers: Option<Arc<Quota>>,
    controllers: Arc<Quota>,
}

impl ConnectionQuotas {
    /// Each quota has some guaranteed connections. Every further connection takes a descriptor from `descriptor_pool`,
    /// which it shares with the replicas.
    pub fn new(config: &Arc<Config>, descriptor_pool: &Arc<Semaphore>) -> Self {
        let guaranteed = FileBudget::of(config).connections;
        let MemoryLimits { requests, responses, .. } = MemoryLimits::of(&config.given);
        let quota = |budget: &Arc<Budget>| {
            Arc::new(Quota::new(0, 0).with_budget(Arc::clone(budget)).sharing(guaranteed, Arc::clone(descriptor_pool)))
        };

        let budget = Arc::new(Budget::new(requests, responses));
        let brokers = (config.client_listeners().count() > 1).then(|| quota(&budget));
        // The controller has its own memory budget. A forwarded request holds memory of the broker's budget while it
        // waits for the controller, so a shared budget could deadlock.
        let controllers = quota(&Arc::new(Budget::new(requests / 8, responses / 8)));

        let quotas = Self { config: Arc::clone(config), clients: quota(&budget), brokers, controllers };
        quotas.limit(config.numbers.max_connections, config.numbers.max_connections_per_ip);
        quotas
    }

    /// The quota that applies to a listener.
    pub fn of(&self, listener: &ListenerConfig) -> Arc<Quota> {
        Arc::clone(match &self.brokers {
            _ if self.config.is_for_controllers(&listener.name) => &self.controllers,
            Some(brokers) if listener.name == self.config.broker_listener_name => brokers,
            _ => &self.clients,
        })
    }

    /// Returns an image subscriber that applies dynamic changes of `max.connections`, `max.connections.per.ip` and its
    /// overrides.
    pub fn subscriber(&self) -> Subscriber {
        let quotas = self.clone();
        Box::new(move |changed| {
            let values = BrokerValues::new(&changed.image, &quotas.config);
            let overrides = parse_overrides(values.value("max.connections.per.ip.overrides").unwrap_or_default());
            for quota in [&quotas.clients, &quotas.controllers].into_iter().chain(&quotas.brokers) {
                quota.set_overrides(overrides.clone());
            }
            quotas.limit(values.number("max.connections"), values.number("max.connections.per.ip"));
        })
    }

    /// Sets the connection limits. Each quota is also capped at a number of eighths of the process's file descriptors.
    fn limit(&self, max: i64, max_per_ip: i64) {
        let set = |quota: &Quota, max: i64, eighths: usize| {
            quota.set_limits(to_limit(max).min(self.config.descriptors_max / 8 * eighths), to_limit(max_per_ip));
        };
        set(&self.clients, max, if self.brokers.is_some() { 4 } else { 5 });
        set(&self.controllers, max, if self.config.client_listeners().next().is_some() { 1 } else { 5 });
        if let Some(brokers) = &self.brokers {
            set(brokers, i64::MAX, 1);
        }
    }
}

/// Parses `max.connections.per.ip.overrides`, a list of `address:limit`. The only host name that is resolved is
/// `localhost`.
fn parse_overrides(text: &str) -> SortedMap<String, usize> {
    let read = |entry: &str| {
        let (host, limit) = entry.rsplit_once(':')?;
        let host = host.trim_matches([' ', '[', ']']).replace("localhost", "127.0.0.1");
        Some((host.parse().map_or(host, |address: IpAddr| address.to_string()), limit.trim().parse().ok()?))
    };
    text.split(',').filter_map(read).collect()
}

/// Converts a configured limit. A negative one means no limit.
fn to_limit(number: i64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// Returns an image subscriber, and a signal that it triggers once the metadata shows this broker as unfenced with the
/// given incarnation id.
pub(crate) fn signal_when_unfenced(node: NodeId, incarnation: Uuid) -> (Subscriber, Signal) {
    let (unfenced, is_unfenced) = oneshot::channel();
    let mut unfenced = Some(unfenced);
    let subscriber = Box::new(move |changed: &ImageChanged| {
        let registered = changed.image.broker(node);
        if registered.is_some_and(|it| it.incarnation == incarnation && !it.fenced)
            && let Some(unfenced) = unfenced.take()
        {
            unfenced.send(()).unwrap_or_default();
        }
    });
    (subscriber, is_unfenced.shared())
}
