//! The connections to a cluster's nodes, and the metadata that the parts of a client share.

use std::sync::{Arc, Mutex};

use collections::{SortedMap, StableSort};
use protocol::messages::find_coordinator_response::Coordinator;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{FindCoordinatorRequest, MetadataRequest};
use protocol::{ApiKey, ErrorCode, LeaderEpoch, NodeId, Request, Str};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use runtime::{Address, Env, lock};
use transport::client::{Channel, ChannelOptions, RpcError, Translation};

use crate::config::ClientConfig;
use crate::metadata::{Metadata, address};
use crate::older;

/// The key types of FindCoordinator.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Coordinated {
    Group = 0,
    Transaction = 1,
}

/// Why no node gave a response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ClusterError {
    /// No node is known.
    #[error("no broker address is known")]
    NoNodes,
    /// The last node asked did not respond.
    #[error(transparent)]
    Rpc(#[from] RpcError),
    /// The last node asked responded with an error.
    #[error("{0}")]
    Code(ErrorCode),
}

/// The connections to a cluster's nodes. Clones share them.
#[derive(Clone)]
pub struct Cluster(Arc<Inner>);

struct Inner {
    env: Env,
    config: ClientConfig,
    state: Mutex<State>,
}

struct State {
    metadata: Arc<Metadata>,
    channels: SortedMap<NodeId, Channel>,
    bootstrap: Vec<Channel>,
    /// How channels to brokers connect.
    options: ChannelOptions,
    random: ChaCha8Rng,
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Cluster({})", self.0.config.client_id)
    }
}

impl Cluster {
    /// Makes a client's view of a cluster. It connects with the first request.
    pub fn new(env: &Env, config: ClientConfig) -> Self {
        let channel = |address: &Address| Channel::new(env, address.clone(), config.channel_options());
        let bootstrap = config.bootstrap_servers.iter().map(channel).collect();
        let random = env.rng(&format!("client {}", config.client_id));
        let options = config.channel_options();
        let state = State { metadata: Arc::default(), channels: SortedMap::new(), bootstrap, options, random };
        Self(Arc::new(Inner { env: env.clone(), config, state: Mutex::new(state) }))
    }

    fn with<R>(&self, f: impl FnOnce(&mut State) -> R) -> R {
        f(&mut lock(&self.0.state))
    }

    /// The machine on which the client runs.
    pub fn env(&self) -> &Env {
        &self.0.env
    }

    /// The client's settings.
    pub fn config(&self) -> &ClientConfig {
        &self.0.config
    }

    /// The current metadata.
    pub fn metadata(&self) -> Arc<Metadata> {
        self.with(|state| Arc::clone(&state.metadata))
    }

    /// Sets the highest version of an API for the broker channels that are created from now on.
    pub(crate) fn limit_version(&self, api: ApiKey, newest: i16) {
        self.with(|state| state.options.connection.speaks.set(api.code(), (api.min_version(), newest)));
    }

    /// The channel to a node, if its address is known.
    pub fn channel(&self, node: NodeId) -> Option<Channel> {
        self.with(|state| self.channel_in(state, node))
    }

    fn channel_in(&self, state: &mut State, node: NodeId) -> Option<Channel> {
        let address = state.metadata.brokers.get(&node)?.clone();
        let channel = state
            .channels
            .entry(node)
            .or_insert_with(|| Channel::new(&self.0.env, address.clone(), state.options.clone()));
        channel.set_address(address);
        Some(channel.clone())
    }

    /// The nodes to try for a request that any broker can answer: first connected brokers, then other brokers, then
    /// bootstrap servers. Each group is rotated randomly. A broker whose last connection attempt timed out comes after
    /// the other brokers, because trying it is likely to cost another timeout.
    pub fn anybody(&self) -> Vec<Channel> {
        self.with(|state| {
            let nodes: Vec<NodeId> = state.metadata.brokers.keys().copied().collect();
            let mut brokers: Vec<Channel> = nodes.into_iter().filter_map(|node| self.channel_in(state, node)).collect();
            rotate_randomly(&mut brokers, &mut state.random);
            brokers.stable_sort_by_key(|channel| (!channel.connected(), channel.timed_out_at()));

            let mut bootstrap = state.bootstrap.clone();
            rotate_randomly(&mut bootstrap, &mut state.random);
            bootstrap.retain(|server| brokers.iter().all(|broker| broker.address() != server.address()));
            brokers.extend(bootstrap);
            brokers
        })
    }

    /// Sends a request to one node after the other until one responds.
    pub async fn ask_anybody<R: Request + Clone>(&self, request: &R) -> Result<R::Response, ClusterError> {
        self.ask_first(self.anybody(), request, Translation::NONE).await
    }

    /// Sends a request to each of these nodes in turn until one responds.
    pub(crate) async fn ask_first<R: Request + Clone>(
        &self,
        channels: Vec<Channel>,
        request: &R,
        translation: Translation<R>,
    ) -> Result<R::Response, ClusterError> {
        let mut last = ClusterError::NoNodes;
        for channel in channels {
            match channel.send_translated(request.clone(), translation).await {
                Ok(response) => return Ok(response),
                Err(error) => last = error.into(),
            }
        }
        Err(last)
    }

    /// Sends FindCoordinator to each of these nodes in turn until one responds.
    pub(crate) async fn find_coordinator(
        &self,
        channels: Vec<Channel>,
        of: Coordinated,
        key: &str,
    ) -> Result<Coordinator, ClusterError> {
        let request =
            FindCoordinatorRequest { key_type: of as i8, coordinator_keys: vec![key.into()], ..Default::default() };
        let response = self.ask_first(channels, &request, older::FIND_COORDINATOR).await?;
        let found = response.coordinators.into_iter().next();
        let found = found.ok_or(ClusterError::Code(ErrorCode::CoordinatorNotAvailable))?;
        match ErrorCode::from_code(found.error_code) {
            ErrorCode::None => Ok(found),
            error => Err(ClusterError::Code(error)),
        }
    }

    /// The coordinator of a group, as the first of these nodes that responds knows it.
    #[doc(hidden)]
    pub async fn group_coordinator(&self, channels: Vec<Channel>, group: &str) -> Result<NodeId, ClusterError> {
        Ok(NodeId(self.find_coordinator(channels, Coordinated::Group, group).await?.node_id))
    }

    /// A new connection to the coordinator of a group or of a transactional id.
    pub(crate) async fn coordinator(&self, of: Coordinated, key: &str) -> Result<Channel, ClusterError> {
        let found = self.find_coordinator(self.anybody(), of, key).await?;
        Ok(Channel::new(self.env(), address(&found.host, found.port), self.config().channel_options()))
    }

    /// Fetches the metadata of the cluster and these topics, and updates the shared copy. Each node is tried at most
    /// once.
    pub async fn refresh(&self, topics: &[Str]) -> Result<Arc<Metadata>, ClusterError> {
        let topic = |name: &Str| MetadataRequestTopic { name: Some(name.clone()), ..MetadataRequestTopic::default() };
        let request = MetadataRequest {
            topics: Some(topics.iter().map(topic).collect()),
            allow_auto_topic_creation: false,
            ..MetadataRequest::default()
        };

        let response = self.ask_anybody(&request).await?;
        let error = ErrorCode::from_code(response.error_code);
        if !error.is_ok() {
            return Err(ClusterError::Code(error));
        }

        Ok(self.with(|state| {
            let next = Arc::new(state.metadata.updated(&response));
            state.channels.retain(|node, _| next.brokers.contains_key(node));
            state.metadata = Arc::clone(&next);
            next
        }))
    }

    /// Stores the leader that a response names, if it is newer than the known one. Returns whether it was stored.
    pub fn learn_leader(
        &self,
        topic: &str,
        partition: i32,
        leader: NodeId,
        epoch: LeaderEpoch,
        endpoint: Option<Address>,
    ) -> bool {
        self.with(|state| {
            let is_newer = state.metadata.is_newer_leader(topic, partition, leader, epoch, endpoint.as_ref());
            if is_newer {
                // This copies the metadata only if someone else holds a reference to it.
                Arc::make_mut(&mut state.metadata).set_leader(topic, partition, leader, epoch, endpoint);
            }
            is_newer
        })
    }
}

fn rotate_randomly(list: &mut [Channel], random: &mut ChaCha8Rng) {
    if list.len() > 1 {
        let by = random.random_range(0..list.len());
        list.rotate_left(by);
    }
}
