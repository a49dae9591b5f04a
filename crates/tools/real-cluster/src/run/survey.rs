//! Finds out what a cluster of others consists of and how it is configured. It changes nothing.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use client::{Admin, ClientConfig};
use collections::StableSort;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::{DescribeConfigsRequest, MetadataRequest};
use protocol::{ApiKey, NodeId};
use runtime::credentials::Peer;
use runtime::{Address, Env};
use transport::ApiRanges;
use transport::client::{ClientOptions, Connection, Reason, RpcError};

use super::machines::Node;
use super::observer::quorum_request;

/// How long a broker may take for a response.
const TIMEOUT: Duration = Duration::from_secs(5);

/// `ConfigResource.Type.BROKER`.
const BROKER: i8 = 4;

const CLIENT_ID: &str = "wavetank";

#[derive(Clone, Debug)]
pub struct Survey {
    pub cluster_id: String,
    /// The brokers are b1, b2, … in the order of their ids, and the nodes that are only controllers c1, c2, ….
    pub nodes: Vec<Node>,
    /// The ids of the quorum's voters; empty if the cluster does not say.
    pub voters: Vec<NodeId>,
    /// By host.
    pub racks: BTreeMap<String, String>,
    /// The properties of the first broker, without secrets; `None` if it does not say.
    pub properties: Option<BTreeMap<String, String>>,
    /// The names of all topics.
    pub topics: Vec<String>,
    /// The versions of the first broker that the clients can use.
    pub(crate) versions: ApiRanges,
    /// How long that broker has taken for a request that it answers at once.
    pub(crate) round_trip: Duration,
}

impl Survey {
    pub(crate) fn first_broker(&self) -> &Address {
        self.nodes.iter().find_map(|node| node.address.as_ref()).expect("a survey has found a broker")
    }
}

/// Why a cluster cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SurveyError {
    #[error("no bootstrap address was given")]
    NoAddress,
    #[error("cannot connect to {address}: {error}")]
    Connect { address: Address, error: io::Error },
    #[error("cannot connect to {address} within 5s")]
    ConnectTimeout { address: Address },
    #[error("{address} does not respond ({error}); if it uses TLS, pass --command-config FILE")]
    NoCredentials { address: Address, error: RpcError },
    #[error("cannot establish a secure connection to {address}: {why}")]
    Handshake { address: Address, why: String },
    #[error("{address} does not respond ({error})")]
    ResponseTimeout { address: Address, error: RpcError },
    #[error(
        "{address} closed the connection right after the TLS handshake ({error}). Either the broker rejected the \
         client certificate, or ssl.keystore.location has no certificate from a CA that the broker trusts; see the \
         broker's log"
    )]
    ClosedAfterHandshake { address: Address, error: RpcError },
    #[error("{address} does not respond ({error}); it may require TLS: check security.protocol")]
    PlaintextRefused { address: Address, error: RpcError },
    #[error(
        "{address} returned no metadata ({error}); it may require SASL: check security.protocol in the \
         --command-config file"
    )]
    NoMetadata { address: Address, error: RpcError },
    #[error("{address} returned metadata without any brokers")]
    NoBroker { address: Address },
    #[error("the cluster's advertised address is not usable: {0}")]
    Advertised(Box<Self>),
}

/// A client for requests about the whole cluster.
pub fn admin(env: &Env, bootstrap: &[Address]) -> Admin {
    let config = ClientConfig { default_api_timeout: 4 * TIMEOUT, ..ClientConfig::new(CLIENT_ID, bootstrap.to_vec()) };
    Admin::new(env, ClientConfig { request_timeout: TIMEOUT, connection_setup_timeout: TIMEOUT, ..config })
}

/// Asks the first address that answers. If none does, the error is that of the last one.
pub async fn survey(env: &Env, bootstrap: &[Address]) -> Result<Survey, SurveyError> {
    let mut last_error = SurveyError::NoAddress;
    for address in bootstrap {
        match ask(env, address).await {
            Ok(survey) => return Ok(survey),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

pub async fn connect(env: &Env, address: &Address) -> Result<Connection, SurveyError> {
    let options = ClientOptions { connect_timeout: TIMEOUT, request_timeout: TIMEOUT, ..ClientOptions::new(CLIENT_ID) };
    let address = address.clone();
    match env.timeout(TIMEOUT, env.connect(address.clone())).await {
        Ok(Ok(_)) => {
            Connection::open(env, address.clone(), &options).await.map_err(|error| no_answer(env, address, error))
        }
        Ok(Err(error)) => Err(SurveyError::Connect { address, error }),
        Err(_) => Err(SurveyError::ConnectTimeout { address }),
    }
}

/// Why a port that accepts connections has not answered the first request.
fn no_answer(env: &Env, address: Address, error: RpcError) -> SurveyError {
    let Some(credentials) = env.credentials(Peer::Broker) else {
        return SurveyError::NoCredentials { address, error };
    };
    let is_late = matches!(error, RpcError::Connect { reason: Reason::Timeout, .. });
    match credentials.last_failure() {
        Some(why) => SurveyError::Handshake { address, why },
        None if is_late => SurveyError::ResponseTimeout { address, error },
        // With TLS 1.3 a client's handshake is over before the broker has checked its certificate.
        None if credentials.encryption().is_some() => SurveyError::ClosedAfterHandshake { address, error },
        None => SurveyError::PlaintextRefused { address, error },
    }
}

async fn ask(env: &Env, address: &Address) -> Result<Survey, SurveyError> {
    let all = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
    let response = connect(env, address).await?.send(&all).await;
    let mut metadata = response.map_err(|error| SurveyError::NoMetadata { address: address.clone(), error })?;
    metadata.brokers.stable_sort_by_key(|broker| broker.node_id);
    let mut nodes = Vec::new();
    let mut racks = BTreeMap::new();
    for (broker, number) in metadata.brokers.iter().zip(1..) {
        let host = format!("b{number}");
        if let Some(rack) = &broker.rack {
            racks.insert(host.clone(), rack.to_string());
        }
        let address = Address::new(broker.host.as_str(), u16::try_from(broker.port).unwrap_or(0));
        nodes.push(Node::new(host, NodeId(broker.node_id), Some(address)));
    }
    let Some(Node { id, address: Some(first), .. }) = nodes.first() else {
        return Err(SurveyError::NoBroker { address: address.clone() });
    };
    let connection = connect(env, first).await.map_err(|error| SurveyError::Advertised(Box::new(error)))?;

    let versions = ApiKey::ALL.iter().filter_map(|api| Some((*api, connection.peer_range(*api)?))).collect();
    let asked_at = env.mono();
    drop(connection.send(&MetadataRequest { topics: Some(Vec::new()), ..all }).await);
    let round_trip = env.mono().since(asked_at);
    let properties = properties_of(&connection, *id).await;
    let voters = voters(&connection).await;
    let mut controllers = voters.clone();
    controllers.retain(|id| nodes.iter().all(|node| node.id != *id));
    for (id, number) in controllers.into_iter().zip(1..) {
        nodes.push(Node::new(format!("c{number}"), id, None));
    }
    Ok(Survey {
        cluster_id: metadata.cluster_id.as_deref().unwrap_or_default().to_owned(),
        nodes,
        voters,
        racks,
        properties,
        topics: metadata.topics.iter().filter_map(|topic| Some(topic.name.as_ref()?.to_string())).collect(),
        versions,
        round_trip,
    })
}

/// The properties of a broker, without secrets.
async fn properties_of(connection: &Connection, broker: NodeId) -> Option<BTreeMap<String, String>> {
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: broker.0.to_string().as_str().into(),
        configuration_keys: None,
        ..Default::default()
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = connection.send(&request).await.ok()?;
    let described = response.results.iter().find(|result| result.error_code == 0)?;
    let mut properties = BTreeMap::new();
    for config in &described.configs {
        if !config.is_sensitive
            && let Some(value) = &config.value
        {
            properties.insert(config.name.to_string(), value.to_string());
        }
    }
    Some(properties)
}

/// The voters of the quorum, in the order of their ids.
async fn voters(connection: &Connection) -> Vec<NodeId> {
    let Ok(quorum) = connection.send(&quorum_request()).await else { return Vec::new() };
    let mut voters = Vec::new();
    for partition in quorum.topics.iter().flat_map(|topic| &topic.partitions) {
        voters.extend(partition.current_voters.iter().map(|voter| NodeId(voter.replica_id)));
    }
    voters.stable_sort();
    voters
}
