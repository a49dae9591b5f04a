//! Finds out what a cluster of others consists of and how it is configured. It changes nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Admin, ClientConfig};
use protocol::NodeId;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::{DescribeConfigsRequest, MetadataRequest};
use runtime::credentials::Peer;
use runtime::{Address, Env};
use transport::client::{ClientOptions, Connection, Reason, RpcError};

use super::machines::Node;
use super::observer::quorum_request;

/// How long a broker may take for a response.
const TIMEOUT: Duration = Duration::from_secs(5);

/// `ConfigResource.Type.BROKER`.
const BROKER: i8 = 4;

const CLIENT_ID: &str = "wavetank";

#[derive(Clone, Debug)]
#[non_exhaustive]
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
}

/// A client for requests about the whole cluster.
pub fn admin(env: &Env, bootstrap: &[Address]) -> Admin {
    let config = ClientConfig::new(CLIENT_ID, bootstrap.to_vec());
    Admin::new(env, ClientConfig { request_timeout: TIMEOUT, connection_setup_timeout: TIMEOUT, ..config })
}

/// `Err` says why the cluster cannot be used.
pub async fn survey(env: &Env, bootstrap: &[Address]) -> Result<Survey, String> {
    let mut found = Err("no address is given".to_owned());
    for address in bootstrap {
        found = ask(env, address).await;
        if found.is_ok() {
            break;
        }
    }
    found
}

async fn connect(env: &Env, address: &Address) -> Result<Connection, String> {
    let options = ClientOptions { connect_timeout: TIMEOUT, request_timeout: TIMEOUT, ..ClientOptions::new(CLIENT_ID) };
    match env.timeout(TIMEOUT, env.connect(address.clone())).await {
        Ok(Ok(_)) => {
            Connection::open(env, address.clone(), &options).await.map_err(|error| no_answer(env, address, &error))
        }
        Ok(Err(error)) => Err(format!("cannot connect to {address}: {error}")),
        Err(_) => Err(format!("cannot connect to {address} within 5s")),
    }
}

/// Why a port that accepts connections has not answered the first request.
fn no_answer(env: &Env, address: &Address, error: &RpcError) -> String {
    let Some(credentials) = env.credentials(Peer::Broker) else {
        return format!("{address} does not answer ({error}); TLS and certificates need --command-config FILE");
    };
    let is_late = matches!(error, RpcError::Connect { reason: Reason::Timeout, .. });
    match credentials.last_failure() {
        Some(why) => format!("no secure connection to {address}: {why}"),
        None if is_late => format!("{address} does not answer ({error})"),
        // With TLS 1.3 a client's handshake is over before the broker has judged its certificate.
        None if credentials.encryption().is_some() => format!(
            "{address} has ended the connection right after the handshake of TLS ({error}). A broker does that if it \
             refuses the certificate, or if ssl.keystore.location has none of an authority that it asks for; its log \
             says which"
        ),
        None => format!("{address} does not answer ({error}); it may demand TLS: compare security.protocol"),
    }
}

async fn ask(env: &Env, address: &Address) -> Result<Survey, String> {
    let all = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
    let mut metadata = connect(env, address).await?.send(&all).await.map_err(|error| {
        format!("{address} gives no metadata ({error}); it may demand SASL: see security.protocol in the file of --command-config")
    })?;
    metadata.brokers.sort_by_key(|broker| broker.node_id);
    let mut nodes = Vec::new();
    let mut racks = BTreeMap::new();
    for (broker, number) in metadata.brokers.iter().zip(1..) {
        let host = format!("b{number}");
        racks.extend(broker.rack.as_ref().map(|rack| (host.clone(), rack.to_string())));
        let address = Address::new(broker.host.as_str(), u16::try_from(broker.port).unwrap_or(0));
        nodes.push(Node::new(host, NodeId(broker.node_id), Some(address)));
    }
    let Some(Node { id, address: Some(first), .. }) = nodes.first() else {
        return Err(format!("{address} knows no broker"));
    };
    let connection =
        connect(env, first).await.map_err(|why| format!("the cluster advertises another address: {why}"))?;

    let resource_name = id.0.to_string().as_str().into();
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name,
        configuration_keys: None,
        ..Default::default()
    };
    let described = connection.send(&DescribeConfigsRequest { resources: vec![resource], ..Default::default() }).await;
    let properties = described.ok().and_then(|it| it.results.into_iter().find(|it| it.error_code == 0)).map(|it| {
        let open = it.configs.iter().filter(|config| !config.is_sensitive);
        open.filter_map(|config| Some((config.name.to_string(), config.value.as_ref()?.to_string()))).collect()
    });
    let quorum = connection.send(&quorum_request()).await;
    let partitions = quorum.iter().flat_map(|it| &it.topics).flat_map(|topic| &topic.partitions);
    let mut voters: Vec<NodeId> =
        partitions.flat_map(|it| &it.current_voters).map(|it| NodeId(it.replica_id)).collect();
    voters.sort_unstable();
    let others: Vec<NodeId> = voters.iter().copied().filter(|id| nodes.iter().all(|node| node.id != *id)).collect();
    nodes.extend(others.into_iter().zip(1..).map(|(id, number)| Node::new(format!("c{number}"), id, None)));
    Ok(Survey {
        cluster_id: metadata.cluster_id.as_deref().unwrap_or_default().to_owned(),
        nodes,
        voters,
        racks,
        properties,
        topics: metadata.topics.iter().filter_map(|topic| Some(topic.name.as_ref()?.to_string())).collect(),
    })
}
