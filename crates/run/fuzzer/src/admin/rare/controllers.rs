//! Requests that controllers get from a node of another cluster or of another release, and changes of features.

use ErrorCode as E;
use protocol::messages::broker_registration_request::Feature;
use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::fetch_snapshot_request::{PartitionSnapshot, TopicSnapshot};
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::{
    BeginQuorumEpochRequest, BrokerRegistrationRequest, EndQuorumEpochRequest, EnvelopeRequest, FetchRequest,
    FetchSnapshotRequest, UnregisterBrokerRequest, UpdateFeaturesRequest, VoteRequest,
};
use protocol::topics::METADATA_TOPIC;
use protocol::{ApiKey, Bytes, ErrorCode, NodeId, Str, Uuid};
use rand::RngExt;

use super::configs;
use super::outcome::{Outcome, RARE_ERROR};
use crate::admin::cluster::{api_versions, controller, send_unreadable};
use crate::admin::topic::NO_BROKER;
use crate::batches::fetch_topic;
use crate::caller::{ANY_VERSION, Caller, To};
use crate::topics::{TIMEOUT_MS, Topic};
use crate::verdict::default;

const METADATA_VERSION: &str = "metadata.version";

const UPGRADE: i8 = 1;
const DOWNGRADE: i8 = 2;

/// The id of a broker that is registered for a moment, and never runs.
const PHANTOM: i32 = NO_BROKER + 1;

const UNREADABLE: &[(ApiKey, i16)] =
    &[(ApiKey::Envelope, 0), (ApiKey::DescribeCluster, 1), (ApiKey::BrokerHeartbeat, 1), (ApiKey::BeginQuorumEpoch, 1)];

/// Asks any controller on its own listener.
pub async fn ask(caller: &mut Caller) -> Outcome {
    let (mut direct, node) = controller(caller).await?;
    let to = To::Node(node);
    let cluster_id = Some(Str::from("another"));
    let other = vec![E::InconsistentClusterId];
    match caller.rng.random_range(0..16) {
        0 => Some((direct.ask(to, VoteRequest { cluster_id, ..default() }).await?.error_code, other)),
        1 => Some((direct.ask(to, BeginQuorumEpochRequest { cluster_id, ..default() }).await?.error_code, other)),
        2 => Some((direct.ask(to, EndQuorumEpochRequest { cluster_id, ..default() }).await?.error_code, other)),
        3 => {
            let log = Topic { name: METADATA_TOPIC.into(), id: Uuid::METADATA_TOPIC };
            let (topic, partition) = caller.pick(&[(log, 1), (Topic::unknown(), 0)]);
            let topics = vec![fetch_topic(&topic, vec![FetchPartition { partition, ..default() }])];
            let response = direct.ask_in(to, 13..=i16::MAX, FetchRequest { topics, ..default() }).await?;
            Some((response.error_code, vec![E::InvalidRequest]))
        }
        4 => {
            let partitions = vec![PartitionSnapshot { partition: 1, ..default() }];
            let topics = vec![TopicSnapshot { name: METADATA_TOPIC.into(), partitions, ..default() }];
            let response = direct.ask(to, FetchSnapshotRequest { topics, ..default() }).await?;
            Some((response.error_code, vec![E::UnknownTopicOrPartition]))
        }
        5 | 6 => forward(&mut direct, to).await,
        7 | 8 => {
            let unreadable = caller.pick(UNREADABLE);
            send_unreadable(&mut direct, node, unreadable).await.and(None)
        }
        9..=11 => configs::validate_at_controller(&mut direct, to).await,
        _ => register(&mut direct, node).await,
    }
}

/// Forwards what no controller can take.
async fn forward(caller: &mut Caller, to: To<'_>) -> Outcome {
    // A header with this API and version, and no body.
    let header = |api: ApiKey, version: u8| vec![0, api as u8, 0, version, 0, 0, 0, 1, 0, 0, 0];
    let principal = Some(Bytes::from_static(b"\0\0\x05User\x02a\0\0"));
    let (data, request_principal, error) = caller.pick(&[
        (vec![0], None, E::UnsupportedVersion),
        (header(ApiKey::Metadata, 9), None, E::InvalidRequest),
        (header(ApiKey::CreateTopics, 5), None, E::PrincipalDeserializationFailure),
        (header(ApiKey::DescribeQuorum, 0), principal.clone(), E::UnsupportedVersion),
        (header(ApiKey::AlterClientQuotas, 1), principal, E::UnsupportedVersion),
    ]);
    // Kafka reads the principal before the request.
    let mut permitted = vec![error];
    permitted.extend(request_principal.is_none().then_some(E::PrincipalDeserializationFailure));
    let request = EnvelopeRequest { request_data: data.into(), request_principal, ..default() };
    Some((caller.ask(to, request).await?.error_code, permitted))
}

/// Registers a broker that does not fit the cluster, or one that does and is unregistered at once.
async fn register(caller: &mut Caller, node: NodeId) -> Outcome {
    let supported = api_versions(caller, To::Node(node)).await?.supported_features;
    // Older versions of the response lack some features.
    if caller.version < 4 {
        return None;
    }
    let features =
        supported.into_iter().map(|it| Feature { name: it.name, max_supported_version: it.max_version, ..default() });
    let mut request = BrokerRegistrationRequest {
        broker_id: PHANTOM,
        cluster_id: caller.cluster().metadata().cluster_id.clone()?,
        incarnation_id: Uuid::from_halves(9, 9),
        features: features.collect(),
        log_dirs: vec![Uuid::from_halves(9, 9)],
        ..default()
    };
    let error = match caller.rng.random_range(0..5) {
        0 => {
            request.cluster_id = "another".into();
            E::InconsistentClusterId
        }
        1 => {
            request.features.clear();
            for directory in std::mem::take(&mut request.log_dirs) {
                if caller.one_in(2) {
                    request.log_dirs.push(directory);
                }
            }
            E::InvalidRegistration
        }
        2 => {
            request.features = vec![Feature { name: METADATA_VERSION.into(), ..default() }];
            E::UnsupportedVersion
        }
        _ => return register_for_a_moment(caller, node, request).await,
    };
    Some((caller.ask_in(To::Node(node), 4..=i16::MAX, request).await?.error_code, vec![error]))
}

/// Both requests leave together, so that no new partition gets a replica on the broker between them.
async fn register_for_a_moment(caller: &mut Caller, node: NodeId, request: BrokerRegistrationRequest) -> Outcome {
    let removal = UnregisterBrokerRequest { broker_id: PHANTOM, ..default() };
    let registered = caller.post(node, 4..=i16::MAX, request).await?;
    let removed = caller.post(node, ANY_VERSION, removal.clone()).await;
    if let Some(response) = caller.receive(registered).await {
        caller.expect(response.error_code, &[E::None], RARE_ERROR);
    }
    if let Some(removed) = removed {
        caller.receive(removed).await;
    }
    // The connection of this caller leads to a controller, so a new one asks the brokers.
    let mut caller = caller.fork();
    loop {
        let code = caller.ask(To::Anybody, removal.clone()).await.map(|response| response.error_code);
        if let Some(code) = code.and_then(|code| caller.definite(code)) {
            return Some((code.code(), vec![E::BrokerIdNotRegistered, E::None]));
        }
        caller.pace().await;
    }
}

/// Turns a feature on or off that nothing in the scenario uses, or asks for a wrong change.
pub async fn update_features(caller: &mut Caller) -> Outcome {
    let finalized = api_versions(caller, To::Anybody).await?.finalized_features;
    let level = finalized.iter().find(|it| it.name == METADATA_VERSION)?.max_version_level;
    let same_version = (METADATA_VERSION, level, UPGRADE);
    let has_streams = finalized.iter().any(|it| it.name == "streams.version" && it.max_version_level > 0);
    let least_share_version = i16::from(scenario::node::has_share_groups(caller.scenario()));
    // The broker may not have heard of an upgrade.
    let (updates, may_pass) = caller.pick(&[
        (vec![same_version, ("share.version", 1, UPGRADE)], true),
        (vec![same_version, ("share.version", least_share_version, DOWNGRADE)], true),
        (vec![("streams.version", 1, UPGRADE)], has_streams),
        (vec![same_version, ("streams.version", 1, DOWNGRADE)], has_streams),
        (vec![("kraft.version", 1, UPGRADE), ("no.version", 1, UPGRADE)], false),
        (vec![("kraft.version", 0, DOWNGRADE)], true),
    ]);
    let update = |(feature, max_version_level, upgrade_type): (&str, _, _)| FeatureUpdateKey {
        feature: feature.into(),
        max_version_level,
        upgrade_type,
        ..default()
    };
    let feature_updates = updates.into_iter().map(update).collect();
    let request = UpdateFeaturesRequest { timeout_ms: TIMEOUT_MS, feature_updates, ..default() };
    let code = caller.ask_in(To::Anybody, 1..=i16::MAX, request).await?.error_code;
    Some((code, [E::InvalidUpdateVersion].into_iter().chain(may_pass.then_some(E::None)).collect()))
}
