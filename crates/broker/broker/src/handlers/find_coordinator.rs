//! FindCoordinator: finds the broker that coordinates a group, a transactional ID or the state of a share-partition.
//!
//! The coordinator is the leader of the key's partition in an internal topic: `__consumer_offsets` for a group,
//! `__transaction_state` for a transactional ID, and `__share_group_state` for a share-partition. The first request for
//! a key type triggers the creation of its topic.
//!
//! A broker that does not support a key type returns COORDINATOR_NOT_AVAILABLE, which clients retry. Kafka returns the
//! same while a coordinator's partition has no leader.

use config::Config;
use metadata::Image;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::find_coordinator_response::Coordinator;
use protocol::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use protocol::{ErrorCode, NodeId, Str, Uuid};

use super::{groups, share_groups, transactions};
use crate::shard::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};

/// The key type of groups.
const GROUP: i8 = 0;
/// The key type of transactional IDs.
const TRANSACTION: i8 = 1;
/// The key type of share-partitions.
const SHARE: i8 = 2;
/// The first version that accepts share-partition keys.
const SHARE_KEY_MIN_VERSION: i16 = 6;
/// The first version with a list of keys.
const BATCHED_MIN_VERSION: i16 = 4;

/// A broker with its address on the client's listener.
struct Broker {
    node: NodeId,
    host: Str,
    port: i32,
}

/// The coordinator of a key.
type CoordinatorResult = Result<Broker, ErrorCode>;

/// Returns the response, and the name of the internal topic to create if it is missing. `transactions` tells whether
/// this broker supports transactions.
pub fn handle(
    image: &Image,
    listener: &str,
    request: &FindCoordinatorRequest,
    version: i16,
    transactions: bool,
) -> (FindCoordinatorResponse, Option<&'static str>) {
    handle_with_key_types(
        image,
        listener,
        request,
        version,
        SupportedKeyTypes { transactions, share_partitions: false },
    )
}

/// The key types that a broker supports in addition to groups.
#[derive(Clone, Copy)]
pub(crate) struct SupportedKeyTypes {
    pub transactions: bool,
    pub share_partitions: bool,
}

/// Like [`handle`], with a choice of all supported key types.
pub(crate) fn handle_with_key_types(
    image: &Image,
    listener: &str,
    request: &FindCoordinatorRequest,
    version: i16,
    supported: SupportedKeyTypes,
) -> (FindCoordinatorResponse, Option<&'static str>) {
    let has_share_key =
        || version >= SHARE_KEY_MIN_VERSION && request.coordinator_keys.iter().any(|key| is_share_partition(key));
    let topic = match request.key_type {
        GROUP => Some(OFFSETS_TOPIC),
        TRANSACTION if supported.transactions => Some(TRANSACTIONS_TOPIC),
        SHARE if supported.share_partitions && has_share_key() => Some(SHARE_GROUPS_TOPIC),
        _ => None,
    };
    let missing = topic.filter(|topic| image.topic_named(topic).is_none());
    let find = |key: &Str| match topic {
        Some(SHARE_GROUPS_TOPIC) if !is_share_partition(key) => Err(ErrorCode::InvalidRequest),
        Some(topic) => find_leader(image, listener, topic, key),
        None => other(request.key_type, version, key),
    };

    if version < BATCHED_MIN_VERSION {
        let found = find(&request.key);
        let text = match found {
            Ok(_) => "NONE",
            Err(ErrorCode::InvalidRequest) => "unknown key type",
            Err(_) => "The coordinator is not available.",
        };
        let (error, Broker { node, host, port }) = to_response_fields(found);
        let response = FindCoordinatorResponse {
            error_code: error.code(),
            error_message: Some(Str::from_static(text)),
            node_id: node.0,
            host,
            port,
            ..Default::default()
        };
        return (response, missing);
    }

    let result = |key: &Str| {
        let (error, Broker { node, host, port }) = to_response_fields(find(key));
        Coordinator {
            key: key.clone(),
            node_id: node.0,
            host,
            port,
            error_code: error.code(),
            error_message: Some(Str::EMPTY),
            ..Default::default()
        }
    };
    let coordinators = request.coordinator_keys.iter().map(result).collect();
    (FindCoordinatorResponse { coordinators, ..Default::default() }, missing)
}

/// Finds the live leader of the internal topic's partition that stores a key.
fn find_leader(image: &Image, listener: &str, topic: &str, key: &str) -> CoordinatorResult {
    let partition = match topic {
        OFFSETS_TOPIC => groups::partition,
        SHARE_GROUPS_TOPIC => share_groups::state::partition,
        _ => transactions::partition,
    };

    let leader = partition(image, key).and_then(|partition| Some(image.partition(partition)?.leader));
    let broker = leader.and_then(|leader| image.live_broker(leader));
    let found = broker.and_then(|broker| Some((broker.id, broker.endpoints.get(listener)?)));
    let (id, endpoint) = found.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    Ok(Broker { node: id, host: endpoint.host.clone(), port: i32::from(endpoint.port) })
}

/// The error for a key that is invalid, or whose type this broker does not support.
fn other(key_type: i8, version: i16, key: &str) -> CoordinatorResult {
    match key_type {
        TRANSACTION => Err(ErrorCode::CoordinatorNotAvailable),
        SHARE if version >= SHARE_KEY_MIN_VERSION && is_share_partition(key) => Err(ErrorCode::CoordinatorNotAvailable),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

/// Whether a key has the form `group:topic ID:partition`. The group ID may itself contain colons.
fn is_share_partition(key: &str) -> bool {
    let mut parts = key.rsplitn(3, ':');
    let partition = parts.next().is_some_and(|partition| partition.parse::<u32>().is_ok());
    let topic = parts.next().is_some_and(|topic| Uuid::parse(topic).is_some());
    partition && topic && parts.next().is_some_and(|group| !group.is_empty())
}

/// Converts a result into the fields of the response, which has the node ID -1 after an error.
fn to_response_fields(found: CoordinatorResult) -> (ErrorCode, Broker) {
    match found {
        Ok(broker) => (ErrorCode::None, broker),
        Err(error) => (error, Broker { node: NodeId::NONE, host: Str::EMPTY, port: -1 }),
    }
}

/// The CreateTopics entry for an internal topic, with the settings that Kafka gives it.
pub fn internal_topic(config: &Config, name: &'static str) -> CreatableTopic {
    let numbers = &config.numbers;
    let share_topic_setting = |name: &str| config.number_of(&format!("share.coordinator.state.topic.{name}")) as i64;
    let config = |name, value: &str| CreatableTopicConfig {
        name: Str::from_static(name),
        value: Some(Str::from(value)),
        ..Default::default()
    };

    let compact = config("cleanup.policy", "compact");
    let (partitions, replicas, configs) = if name == OFFSETS_TOPIC {
        let segment = config("segment.bytes", &numbers.offsets_topic_segment_bytes.to_string());
        let configs = vec![compact, segment, config("compression.type", "producer")];
        (numbers.offsets_topic_num_partitions, numbers.offsets_topic_replication_factor, configs)
    } else if name == SHARE_GROUPS_TOPIC {
        let configs = vec![
            config("cleanup.policy", "delete"),
            config("retention.ms", "-1"),
            // Unlike in Kafka, a broker's `log.retention.bytes` must not delete share-partition state.
            config("retention.bytes", "-1"),
            config("segment.bytes", &share_topic_setting("segment.bytes").to_string()),
            config("min.insync.replicas", &share_topic_setting("min.isr").to_string()),
            config("compression.type", "producer"),
        ];
        (share_topic_setting("num.partitions"), share_topic_setting("replication.factor"), configs)
    } else {
        let configs = vec![
            compact,
            config("segment.bytes", &numbers.transaction_state_log_segment_bytes.to_string()),
            config("min.insync.replicas", &numbers.transaction_state_log_min_isr.to_string()),
            config("compression.type", "uncompressed"),
            config("unclean.leader.election.enable", "false"),
        ];
        let replicas = numbers.transaction_state_log_replication_factor;
        (numbers.transaction_state_log_num_partitions, replicas, configs)
    };

    CreatableTopic {
        name: Str::from_static(name),
        num_partitions: i32::try_from(partitions).unwrap_or(i32::MAX),
        replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
        configs,
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::{Encoder, Message};

    #[test]
    fn response_without_a_coordinator_matches_kafka_byte_for_byte() {
        // The response of Kafka 4.3.1 to this request, without its header.
        let golden = "0000000002066a772d7478ffffffff01ffffffff000f010000";
        let request =
            FindCoordinatorRequest { key_type: 1, coordinator_keys: vec!["jw-tx".into()], ..Default::default() };
        let mut encoder = Encoder::new();
        handle(&Image::new(), "PLAINTEXT", &request, 6, false).0.encode(&mut encoder, 6).unwrap();
        let hex: String = encoder.finish().to_vec().iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, golden);
    }

    #[test]
    fn unknown_key_types_are_invalid_requests() {
        let request = |key_type| FindCoordinatorRequest {
            key_type,
            coordinator_keys: vec!["a".into(), "".into()],
            ..Default::default()
        };
        let respond = |key_type, version| handle(&Image::new(), "PLAINTEXT", &request(key_type), version, false);
        let codes = |key_type, version| -> Vec<i16> {
            respond(key_type, version).0.coordinators.iter().map(|response| response.error_code).collect()
        };
        assert_eq!(codes(3, 6), [42, 42]);
        assert_eq!(codes(2, 5), [42, 42]);
        assert_eq!(codes(2, 6), [42, 42]);
        let share = FindCoordinatorRequest {
            key_type: 2,
            coordinator_keys: vec!["a:b:AAAAAAAAAAAAAAAAAAAAAQ:3".into()],
            ..Default::default()
        };
        assert_eq!(handle(&Image::new(), "PLAINTEXT", &share, 6, false).0.coordinators[0].error_code, 15);
        assert_eq!(respond(7, 3).0.error_code, 42);

        // The first request for a group creates the offsets topic. One for a transactional ID creates the transaction
        // state topic, but only if transactions are supported.
        assert_eq!((respond(0, 0).0.node_id, respond(0, 0).1, respond(1, 0).1), (-1, Some(OFFSETS_TOPIC), None));
        let transactional = handle(&Image::new(), "PLAINTEXT", &request(1), 0, true);
        assert_eq!((transactional.0.error_code, transactional.1), (15, Some(TRANSACTIONS_TOPIC)));
    }
}
