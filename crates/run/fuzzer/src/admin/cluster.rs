//! Requests about the cluster as a whole, and for functions that it lacks. None of them changes anything.

use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::{
    AddRaftVoterRequest, ApiVersionsRequest, ApiVersionsResponse, CreateAclsRequest, DeleteAclsRequest,
    DescribeAclsRequest, DescribeClusterRequest, DescribeQuorumRequest, DescribeQuorumResponse, FindCoordinatorRequest,
    MetadataRequest, RemoveRaftVoterRequest, SaslAuthenticateRequest, SaslHandshakeRequest, UnregisterBrokerRequest,
    UpdateFeaturesRequest,
};
use protocol::topics::METADATA_TOPIC;
use protocol::{ApiKey, ErrorCode, NodeId, Uuid};
use rand::RngExt;
use runtime::Address;
use transport::client::EncodedRequest;

use super::topic::{NO_BROKER, OWN};
use crate::caller::{Caller, To};
use crate::topics::{TIMEOUT_MS, Topic, replicas};
use crate::verdict::{default, demand, same};

history_checks::rules! {
    CLUSTER_ERROR = "api-conduct/cluster-error", "a cluster-level admin request did not return the expected error code";
    CLUSTER_ID = "api-conduct/cluster-id", "the cluster returned two different cluster ids";
    QUORUM_DESCRIPTION = "api-conduct/quorum-description",
        "DescribeQuorum omits a voter or the leader, or shows no voter at the high watermark", tags: [Quorum];
    UNREADABLE_REQUEST = "api-conduct/unreadable-request",
        "a broker responded to a malformed request instead of closing the connection";
}

/// The types of endpoints.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

async fn describe_cluster(caller: &mut Caller, to: To<'_>, served: i8) -> Option<()> {
    let endpoint_type = caller.pick(&[served, served, BROKERS, CONTROLLERS, 3]);
    let include_fenced_brokers = served == BROKERS && caller.one_in(2);
    let request = DescribeClusterRequest {
        endpoint_type,
        include_fenced_brokers,
        include_cluster_authorized_operations: caller.one_in(2),
        ..default()
    };
    let response = caller.ask(to, request).await?;
    let error = match endpoint_type {
        _ if endpoint_type == served => ErrorCode::None,
        _ if caller.version == 0 => ErrorCode::InvalidRequest,
        BROKERS | CONTROLLERS => ErrorCode::MismatchedEndpointType,
        _ => ErrorCode::UnsupportedEndpointType,
    };
    caller.expect(response.error_code, &[error], CLUSTER_ERROR)?;
    if !error.is_ok() {
        return None;
    }
    let known = caller.cluster().metadata().cluster_id.clone()?;
    caller.judge(same(&response.cluster_id, &known, CLUSTER_ID))
}

async fn describe_quorum(caller: &mut Caller, to: To<'_>) -> Option<DescribeQuorumResponse> {
    let partition_index = caller.pick(&[0, 0, 0, 1]);
    let topic = TopicData {
        topic_name: METADATA_TOPIC.into(),
        partitions: vec![PartitionData { partition_index, ..default() }],
        ..default()
    };
    let response = caller.ask(to, DescribeQuorumRequest { topics: vec![topic], ..default() }).await?;
    caller.expect(response.error_code, &[ErrorCode::None], CLUSTER_ERROR)?;
    let own = caller.only(response.topics.iter().flat_map(|it| &it.partitions))?;
    let error = if partition_index == 0 { ErrorCode::None } else { ErrorCode::UnknownTopicOrPartition };
    caller.expect(own.error_code, &[error], CLUSTER_ERROR).filter(|()| error.is_ok())?;
    let voters = caller.scenario().cluster.controller_hosts().len();
    let mut described = Vec::from_iter(&own.current_voters);
    let mut has_all = described.len() == voters;
    if caller.scenario().cluster.first_voters().is_some() {
        has_all = (1..=voters).contains(&described.len());
        // A leader that has removed itself is an observer.
        described.extend(own.observers.iter().filter(|observer| observer.replica_id == own.leader_id));
    }
    let holding = described.iter().filter(|voter| voter.log_end_offset >= own.high_watermark).count();
    let is_whole = has_all && described.iter().any(|voter| voter.replica_id == own.leader_id);
    caller.judge(demand(is_whole && holding > 0, QUORUM_DESCRIPTION, format_args!("{voters} voters")))?;
    Some(response)
}

/// A controller that a broker names, and a caller with a connection to its listener.
pub async fn controller(caller: &mut Caller) -> Option<(Caller, NodeId)> {
    let nodes = describe_quorum(caller, To::Anybody).await?.nodes;
    let node = (!nodes.is_empty()).then(|| caller.pick(&nodes))?;
    let listener = node.listeners.first()?;
    let mut direct = caller.fork();
    direct.connect(NodeId(node.node_id), Some(Address::new(&*listener.host, listener.port))).await?;
    Some((direct, NodeId(node.node_id)))
}

/// Describes the cluster and its quorum at a broker, and then at a controller.
pub async fn describe(caller: &mut Caller) -> Option<()> {
    describe_cluster(caller, To::Anybody, BROKERS).await;
    let (mut direct, node) = controller(caller).await?;
    let to = To::Node(node);
    if caller.one_in(2) {
        describe_cluster(&mut direct, to, CONTROLLERS).await
    } else {
        describe_quorum(&mut direct, to).await.map(drop)
    }
}

pub async fn api_versions(caller: &mut Caller, to: To<'_>) -> Option<ApiVersionsResponse> {
    let request = ApiVersionsRequest {
        client_software_name: "wavetank".into(),
        client_software_version: "1".into(),
        ..default()
    };
    caller.ask(to, request).await
}

/// Asks for the level that a feature has, or for one that it cannot have.
pub async fn update_features(caller: &mut Caller) -> Option<()> {
    let finalized = api_versions(caller, To::Anybody).await?.finalized_features;
    let present = finalized.first().map(|_| caller.pick(&finalized))?;
    let feature = &*present.name;
    let level = present.max_version_level;
    let (feature, max_version_level, may_pass) = caller.pick(&[
        (feature, level, true),
        (feature, level - 1, true),
        (feature, 999, false),
        (feature, -1, false),
        ("no.version", 1, false),
        ("kraft.version", 1, true),
        ("kraft.version", 2, false),
    ]);
    let update = FeatureUpdateKey {
        feature: feature.into(),
        max_version_level,
        upgrade_type: caller.pick(&[1, 1, 2, 3, 9]),
        ..default()
    };
    let request = UpdateFeaturesRequest {
        timeout_ms: TIMEOUT_MS,
        feature_updates: vec![update],
        validate_only: may_pass,
        ..default()
    };
    let code = caller.ask(To::Anybody, request).await?.error_code;
    let refusal = ErrorCode::InvalidUpdateVersion;
    caller.expect(code, &[refusal, if may_pass { ErrorCode::None } else { refusal }], CLUSTER_ERROR)
}

/// Sends a request that every cluster refuses which has no authorizer, no SASL and a static quorum.
pub(crate) async fn ask_in_vain(caller: &mut Caller) -> Option<()> {
    use ErrorCode as E;
    // The voters are fixed, and the requests name no cluster. Either may be noticed first.
    const OF_VOTERS: &[ErrorCode] = &[E::UnsupportedVersion, E::InconsistentClusterId];
    let to = To::Anybody;
    let first = if caller.scenario().security.is_some() { 5 } else { 0 };
    let (code, error) = match caller.rng.random_range(first..10) {
        0 => (caller.ask(to, DescribeAclsRequest::default()).await?.error_code, E::SecurityDisabled),
        1 => (
            caller
                .ask(to, CreateAclsRequest { creations: vec![default()], ..default() })
                .await?
                .results
                .pop()?
                .error_code,
            E::SecurityDisabled,
        ),
        2 => (
            caller
                .ask(to, DeleteAclsRequest { filters: vec![default()], ..default() })
                .await?
                .filter_results
                .pop()?
                .error_code,
            E::SecurityDisabled,
        ),
        3 => (
            caller.ask(to, SaslHandshakeRequest { mechanism: "PLAIN".into(), ..default() }).await?.error_code,
            E::IllegalSaslState,
        ),
        4 => (caller.ask(to, SaslAuthenticateRequest::default()).await?.error_code, E::IllegalSaslState),
        5 => {
            let code = caller.ask(to, AddRaftVoterRequest { voter_id: NO_BROKER, ..default() }).await?.error_code;
            return caller.expect(code, OF_VOTERS, CLUSTER_ERROR);
        }
        6 => {
            let code = caller.ask(to, RemoveRaftVoterRequest { voter_id: NO_BROKER, ..default() }).await?.error_code;
            return caller.expect(code, OF_VOTERS, CLUSTER_ERROR);
        }
        7 => (
            caller.ask(to, UnregisterBrokerRequest { broker_id: NO_BROKER, ..default() }).await?.error_code,
            E::BrokerIdNotRegistered,
        ),
        8 => {
            let request = FindCoordinatorRequest {
                key_type: caller.pick(&[2, 7]),
                coordinator_keys: vec!["group:topic:0".into()],
                ..default()
            };
            (caller.ask(to, request).await?.coordinators.pop()?.error_code, E::InvalidRequest)
        }
        _ => {
            let request = ApiVersionsRequest {
                client_software_name: "-".into(),
                client_software_version: "1".into(),
                ..default()
            };
            (caller.ask_in(to, 3..=i16::MAX, request).await?.error_code, E::InvalidRequest)
        }
    };
    caller.expect(code, &[error], CLUSTER_ERROR)
}

/// Asks for the metadata of a topic that does not exist.
pub(crate) async fn ask_for_unknown(caller: &mut Caller) -> Option<()> {
    use ErrorCode as E;
    // A topic with fewer replicas than the others would let the fault budget allow fewer faults.
    let may_create =
        scenario::timers::number(caller.scenario(), "default.replication.factor") >= replicas(caller).into();
    let unknown = Topic::unknown();
    let (name, topic_id, versions, error) = match caller.rng.random_range(0..4) {
        0 => (Some("a b".into()), Uuid::ZERO, 4..=i16::MAX, E::InvalidTopicException),
        1 => (None, unknown.id, 12..=i16::MAX, E::UnknownTopicId),
        2 => (Some(unknown.name), unknown.id, 10..=11, E::InvalidRequest),
        _ => (Some(caller.new_name(OWN)), Uuid::ZERO, 0..=i16::MAX, E::UnknownTopicOrPartition),
    };
    let topics = Some(vec![MetadataRequestTopic { topic_id, name, ..default() }]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: may_create && !caller.is_ended(), ..default() };
    let response = caller.ask_in(To::Anybody, versions, request).await?;
    let code = caller.only(response.topics)?.error_code;
    caller.expect(code, &[error], CLUSTER_ERROR)
}

/// Sends what a broker cannot read or does not serve.
pub(crate) async fn send_garbage(caller: &mut Caller) -> Option<()> {
    let unreadable = caller.pick(&[
        (ApiKey::Produce, 2),
        (ApiKey::Metadata, 99),
        (ApiKey::Vote, 0),
        (ApiKey::Fetch, 12),
        (ApiKey::JoinGroup, 5),
        (ApiKey::CreateTopics, 4),
    ]);
    let node = caller.route(To::Anybody).await?;
    send_unreadable(caller, node, unreadable).await
}

/// The node must close the connection without a response.
pub(crate) async fn send_unreadable(
    caller: &mut Caller,
    node: NodeId,
    (api_key, api_version): (ApiKey, i16),
) -> Option<()> {
    let request = EncodedRequest { api_key, api_version, body: vec![0x7f; 3].into(), answered: true };
    let outcome = caller.connect(node, None).await?.send_encoded(request).await;
    caller.judge(demand(
        outcome.is_err(),
        UNREADABLE_REQUEST,
        format_args!("no response to {} v{api_version}", api_key.name()),
    ))
}
