//! FindCoordinator: the broker that coordinates a group, a transactional id or the state of a share-partition.
//!
//! The coordinator of a group leads the group's partition of `__consumer_offsets`, that of a transactional id its
//! partition of `__transaction_state`, that of a share-partition its partition of `__share_group_state`. The first
//! request creates the topic. A broker that does not serve a kind gives the response that Kafka gives while a
//! coordinator's partition has no leader: COORDINATOR_NOT_AVAILABLE, which clients retry.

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
/// The key type of transactional ids.
const TRANSACTION: i8 = 1;
/// The key type of share groups.
const SHARE: i8 = 2;
/// From this version on, a request may name share groups.
const SHARE_FROM: i16 = 6;
/// From this version on, a request has several keys.
const MANY_FROM: i16 = 4;

/// A broker with its address on the client's listener.
struct Broker {
    node: NodeId,
    host: Str,
    port: i32,
}

/// The coordinator of a key.
type Found = Result<Broker, ErrorCode>;

/// The response, and the internal topic that must be created. `transactions`: whether this broker serves them.
pub fn handle(
    image: &Image,
    listener: &str,
    request: &FindCoordinatorRequest,
    version: i16,
    transactions: bool,
) -> (FindCoordinatorResponse, Option<&'static str>) {
    handle_kinds(image, listener, request, version, Kinds { transactions, share_partitions: false })
}

/// What a broker coordinates beside groups.
#[derive(Clone, Copy)]
pub(crate) struct Kinds {
    pub transactions: bool,
    pub share_partitions: bool,
}

/// [`handle`] for all kinds of keys.
pub(crate) fn handle_kinds(
    image: &Image,
    listener: &str,
    request: &FindCoordinatorRequest,
    version: i16,
    kinds: Kinds,
) -> (FindCoordinatorResponse, Option<&'static str>) {
    let has_share_key = || version >= SHARE_FROM && request.coordinator_keys.iter().any(|key| is_share_partition(key));
    let topic = match request.key_type {
        GROUP => Some(OFFSETS_TOPIC),
        TRANSACTION if kinds.transactions => Some(TRANSACTIONS_TOPIC),
        SHARE if kinds.share_partitions && has_share_key() => Some(SHARE_GROUPS_TOPIC),
        _ => None,
    };
    let missing = topic.filter(|topic| image.topic_named(topic).is_none());
    let find = |key: &Str| match topic {
        Some(SHARE_GROUPS_TOPIC) if !is_share_partition(key) => Err(ErrorCode::InvalidRequest),
        Some(topic) => leader(image, listener, topic, key),
        None => other(request.key_type, version, key),
    };
    if version < MANY_FROM {
        let found = find(&request.key);
        let text = match found {
            Ok(_) => "NONE",
            Err(ErrorCode::InvalidRequest) => "unknown key type",
            Err(_) => "The coordinator is not available.",
        };
        let (error, Broker { node, host, port }) = parts(found);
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
        let (error, Broker { node, host, port }) = parts(find(key));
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

/// The leader of a key's partition of an internal topic.
fn leader(image: &Image, listener: &str, topic: &str, key: &str) -> Found {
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

/// The response for keys that have no coordinator here.
fn other(key_type: i8, version: i16, key: &str) -> Found {
    match key_type {
        TRANSACTION => Err(ErrorCode::CoordinatorNotAvailable),
        SHARE if version >= SHARE_FROM && is_share_partition(key) => Err(ErrorCode::CoordinatorNotAvailable),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

/// Whether a key has the form `group:topic id:partition`.
fn is_share_partition(key: &str) -> bool {
    let mut parts = key.rsplitn(3, ':');
    let partition = parts.next().is_some_and(|partition| partition.parse::<u32>().is_ok());
    let topic = parts.next().is_some_and(|topic| Uuid::parse(topic).is_some());
    partition && topic && parts.next().is_some_and(|group| !group.is_empty())
}

fn parts(found: Found) -> (ErrorCode, Broker) {
    match found {
        Ok(broker) => (ErrorCode::None, broker),
        Err(error) => (error, Broker { node: NodeId::NONE, host: Str::EMPTY, port: -1 }),
    }
}

/// An internal topic as Kafka creates it.
pub fn internal_topic(config: &Config, name: &'static str) -> CreatableTopic {
    let numbers = &config.numbers;
    let of_share_state = |name: &str| config.number_of(&format!("share.coordinator.state.topic.{name}")) as i64;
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
            // Unlike in Kafka, a broker's `log.retention.bytes` does not delete the state.
            config("retention.bytes", "-1"),
            config("segment.bytes", &of_share_state("segment.bytes").to_string()),
            config("min.insync.replicas", &of_share_state("min.isr").to_string()),
            config("compression.type", "producer"),
        ];
        (of_share_state("num.partitions"), of_share_state("replication.factor"), configs)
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
    fn a_key_without_coordinator_gets_kafkas_answer() {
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
        // The first request for a group creates the topic of the offsets, that for a transactional id the other one.
        assert_eq!((respond(0, 0).0.node_id, respond(0, 0).1, respond(1, 0).1), (-1, Some(OFFSETS_TOPIC), None));
        let transactional = handle(&Image::new(), "PLAINTEXT", &request(1), 0, true);
        assert_eq!((transactional.0.error_code, transactional.1), (15, Some(TRANSACTIONS_TOPIC)));
    }
}
