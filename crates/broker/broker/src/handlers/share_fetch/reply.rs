//! Builds the responses to ShareFetch and ShareAcknowledge, which differ only in the fields of a partition.

use collections::SortedMap;
use config::share::GroupSettings;
use coordinator::share_partition::Acquired;
use protocol::messages::{self, share_acknowledge_response, share_fetch_response};
use protocol::{ErrorCode, Str};
use transport::server::RequestContext;

use crate::handlers::HandlerContext;
use crate::handlers::lookup::current_leader;
use crate::share_leader::{PartitionResult, RequestResult};

/// Defines a module that builds one of the two responses. `$partition_data` builds the entry of one partition.
macro_rules! responses {
    ($module:ident, $response:ident, $types:ident :: $topic:ident, $partition_data:ident) => {
        pub mod $module {
            use crate::handlers::share_fetch::reply::*;

            pub fn error_response(error: ErrorCode) -> messages::$response {
                messages::$response { error_code: error.code(), ..Default::default() }
            }

            pub fn build_response(
                broker: &HandlerContext,
                context: &RequestContext,
                group: &Str,
                result: RequestResult,
            ) -> messages::$response {
                let image = broker.image.load();
                let mut topics: Vec<$types::$topic> = Vec::new();
                let mut endpoints = SortedMap::new();
                for (id, partition) in result.partitions {
                    let errors = [partition.fetch_error, partition.acknowledge_error];
                    let mut data = $partition_data(id.partition, partition);

                    // Tell a client that asked the wrong broker where the leader is.
                    if errors.contains(&Some(ErrorCode::NotLeaderOrFollower))
                        && let Some(leader) = current_leader(&image, context, id)
                    {
                        let node_id = leader.id.0;
                        data.current_leader.leader_id = node_id;
                        data.current_leader.leader_epoch = leader.epoch.0;
                        if let Some((endpoint, rack)) = leader.endpoint {
                            let host = endpoint.host.clone();
                            let port = i32::from(endpoint.port);
                            let endpoint = $types::NodeEndpoint { node_id, host, port, rack, ..Default::default() };
                            endpoints.insert(node_id, endpoint);
                        }
                    }

                    let topic_id = id.topic_id;
                    match topics.last_mut() {
                        Some(topic) if topic.topic_id == topic_id => topic.partitions.push(data),
                        _ => topics.push($types::$topic { topic_id, partitions: vec![data], ..Default::default() }),
                    }
                }

                let lock_duration = GroupSettings::of(&image, &broker.config, group).lock_duration;
                messages::$response {
                    acquisition_lock_timeout_ms: i32::try_from(lock_duration.as_millis()).unwrap_or(i32::MAX),
                    responses: topics,
                    node_endpoints: endpoints.into_values().collect(),
                    ..Default::default()
                }
            }
        }
    };
}

responses!(fetch, ShareFetchResponse, share_fetch_response::ShareFetchableTopicResponse, fetch_partition_data);
responses!(
    acknowledge,
    ShareAcknowledgeResponse,
    share_acknowledge_response::ShareAcknowledgeTopicResponse,
    acknowledge_partition_data
);

fn fetch_partition_data(partition_index: i32, result: PartitionResult) -> share_fetch_response::PartitionData {
    let entry = |acquired: &Acquired| share_fetch_response::AcquiredRecords {
        first_offset: acquired.offsets.start,
        last_offset: acquired.offsets.end - 1,
        delivery_count: acquired.deliveries,
        ..Default::default()
    };
    share_fetch_response::PartitionData {
        partition_index,
        error_code: result.fetch_error.map_or(0, ErrorCode::code),
        acknowledge_error_code: result.acknowledge_error.map_or(0, ErrorCode::code),
        acquired_records: result.acquired.iter().map(entry).collect(),
        records: Some(result.records),
        ..Default::default()
    }
}

fn acknowledge_partition_data(
    partition_index: i32,
    result: PartitionResult,
) -> share_acknowledge_response::PartitionData {
    let error_code = result.acknowledge_error.map_or(0, ErrorCode::code);
    share_acknowledge_response::PartitionData { partition_index, error_code, ..Default::default() }
}
