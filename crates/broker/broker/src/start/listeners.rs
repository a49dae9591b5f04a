//! The listeners of a node. Those for controllers open at the start, those for clients once the broker is unfenced, as
//! in Kafka. If clients could connect earlier, the metadata of a cluster with one node would contain no brokers, and
//! librdkafka would not ask again for half a minute.

use std::net::IpAddr;
use std::sync::Arc;

use collections::SortedMap;
use config::release::ServedApi;
use config::values::BrokerValues;
use config::{Config, ListenerConfig, MemoryLimits};
use futures_util::FutureExt as _;
use futures_util::future::Shared;
use protocol::{NodeId, Uuid};
use runtime::{Address, Env, Listener, Post};
use tokio::sync::{Semaphore, oneshot};
use transport::server::{Budget, Quota, Server, ServerConfig, Service, serve, serve_later};

use super::error::StartError;
use crate::file_budget::FileBudget;
use crate::image::{ImageChanged, Subscriber};
use crate::service::ranges;

/// Resolves for every waiting task when something has happened. Fails if it can no longer happen.
pub type Signal = Shared<oneshot::Receiver<()>>;

/// A listener that is not open yet, and the service that will respond there.
pub struct Unopened {
    address: Address,
    config: ServerConfig,
    service: Arc<dyn Service>,
}

impl Unopened {
    /// Makes a listener with the limits from the configuration.
    pub fn new(
        config: &Config,
        listener: &ListenerConfig,
        apis: &[ServedApi],
        quota: Arc<Quota>,
        service: Arc<dyn Service>,
    ) -> Self {
        let numbers = &config.numbers;
        let size = |number: i64, least: usize| count(number).max(least);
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
    pub fn open_when(self, unfenced: Signal, env: &Env, fatal: Post<String>) -> (Server, Signal) {
        let Self { address, config, service } = self;
        let (open, is_open) = oneshot::channel();
        let opening = opening(env.clone(), address.clone(), unfenced, open, fatal);
        (serve_later(env, address, opening, config, service), is_open.shared())
    }
}

async fn opening(
    env: Env,
    address: Address,
    unfenced: Signal,
    open: oneshot::Sender<()>,
    fatal: Post<String>,
) -> Option<Listener> {
    // An error means that the node ended before it was unfenced.
    unfenced.await.ok()?;
    match listen(&env, address).await {
        Ok(listener) => {
            // Possibly no task waits for the signal.
            open.send(()).unwrap_or_default();
            Some(listener)
        }
        Err(error) => {
            fatal.post(error.to_string());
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

/// The limits for the connections of a node. Clones share them.
#[derive(Clone)]
pub struct Quotas {
    config: Arc<Config>,
    clients: Arc<Quota>,
    /// Of a listener that only brokers use. `max.connections` does not apply to it, as in Kafka: clients must not be
    /// able to lock brokers out.
    brokers: Option<Arc<Quota>>,
    controllers: Arc<Quota>,
}

impl Quotas {
    /// Beyond a few of their own, the connections take the descriptors that replicas leave of `room`.
    pub fn new(config: &Arc<Config>, room: &Arc<Semaphore>) -> Self {
        let own = FileBudget::of(config).connections;
        let MemoryLimits { requests, responses, .. } = MemoryLimits::of(&config.given);
        let quota = |budget: &Arc<Budget>| {
            Arc::new(Quota::new(0, 0).with_budget(Arc::clone(budget)).sharing(own, Arc::clone(room)))
        };
        let budget = Arc::new(Budget::new(requests, responses));
        let brokers = (config.client_listeners().count() > 1).then(|| quota(&budget));
        // A forwarded request holds memory of its broker while it waits for the controller, which therefore has its
        // own.
        let controllers = quota(&Arc::new(Budget::new(requests / 8, responses / 8)));
        let quotas = Self { config: Arc::clone(config), clients: quota(&budget), brokers, controllers };
        quotas.limit(config.numbers.max_connections, config.numbers.max_connections_per_ip);
        quotas
    }

    pub fn of(&self, listener: &ListenerConfig) -> Arc<Quota> {
        Arc::clone(match &self.brokers {
            _ if self.config.is_for_controllers(&listener.name) => &self.controllers,
            Some(brokers) if listener.name == self.config.broker_listener_name => brokers,
            _ => &self.clients,
        })
    }

    /// Follows changes of `max.connections` and `max.connections.per.ip` while the node runs.
    pub fn subscriber(&self) -> Subscriber {
        let quotas = self.clone();
        Box::new(move |changed| {
            let values = BrokerValues::new(&changed.image, &quotas.config);
            let overrides = overrides(values.value("max.connections.per.ip.overrides").unwrap_or_default());
            for quota in [&quotas.clients, &quotas.controllers].into_iter().chain(&quotas.brokers) {
                quota.set_overrides(overrides.clone());
            }
            quotas.limit(values.number("max.connections"), values.number("max.connections.per.ip"));
        })
    }

    /// Each quota also has at most some eighths of the process's file descriptors.
    fn limit(&self, max: i64, max_per_ip: i64) {
        let set = |quota: &Quota, max: i64, eighths: usize| {
            quota.set_limits(count(max).min(self.config.descriptors_max / 8 * eighths), count(max_per_ip));
        };
        set(&self.clients, max, if self.brokers.is_some() { 4 } else { 5 });
        set(&self.controllers, max, if self.config.client_listeners().next().is_some() { 1 } else { 5 });
        if let Some(brokers) = &self.brokers {
            set(brokers, i64::MAX, 1);
        }
    }
}

/// Reads `address:number,…`. Of names only `localhost` is known.
fn overrides(text: &str) -> SortedMap<String, usize> {
    let read = |entry: &str| {
        let (host, most) = entry.rsplit_once(':')?;
        let host = host.trim_matches([' ', '[', ']']).replace("localhost", "127.0.0.1");
        Some((host.parse().map_or(host, |address: IpAddr| address.to_string()), most.trim().parse().ok()?))
    };
    text.split(',').filter_map(read).collect()
}

fn count(number: i64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// Gives a signal when an image says that this process, with the incarnation `own`, is registered and unfenced.
pub fn signal_when_unfenced(node: NodeId, own: Uuid) -> (Subscriber, Signal) {
    let (unfenced, is_unfenced) = oneshot::channel();
    let mut unfenced = Some(unfenced);
    let subscriber = Box::new(move |changed: &ImageChanged| {
        let registered = changed.image.broker(node);
        if registered.is_some_and(|it| it.incarnation == own && !it.fenced)
            && let Some(unfenced) = unfenced.take()
        {
            unfenced.send(()).unwrap_or_default();
        }
    });
    (subscriber, is_unfenced.shared())
}
