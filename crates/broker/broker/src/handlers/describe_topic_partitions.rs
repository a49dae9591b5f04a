//! DescribeTopicPartitions (KIP-966): describes topics and their partitions, sorted by topic name, one page at a time.

use collections::SortedSet;
use metadata::{Image, TopicImage};
use protocol::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use protocol::messages::{DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse};
use protocol::{ErrorCode, NodeId, Str, Uuid};
use security::acl::{Operation, Resource};

use super::metadata::{INTERNAL_TOPICS, is_topic_name};
use crate::authorizer::{Permissions, TOPIC_OPERATIONS};

/// Builds the response. `limit` is the value of `max.request.partition.size.limit`. Each topic requires Describe: an
/// unauthorized topic gets an error if the request names it, and is omitted from a listing of all topics.
pub(crate) fn handle_with_permissions(
    image: &Image,
    listener: &str,
    limit: usize,
    request: &DescribeTopicPartitionsRequest,
    permissions: &Permissions,
) -> DescribeTopicPartitionsResponse {
    let wants_all_topics = request.topics.is_empty();
    let start = request.cursor.as_ref();
    let is_at_or_after_cursor = |name: &&Str| start.is_none_or(|cursor| **name >= cursor.topic_name);
    let names: SortedSet<Str> = if wants_all_topics {
        image
            .topics()
            .map(|topic| &topic.name)
            .filter(is_at_or_after_cursor)
            .filter(|name| permissions.may_describe_topic(name))
            .cloned()
            .collect()
    } else {
        request.topics.iter().map(|topic| &topic.name).filter(is_at_or_after_cursor).cloned().collect()
    };

    if let Some(cursor) = start
        && (cursor.partition_index < 0 || !wants_all_topics && !names.contains(&cursor.topic_name))
    {
        return invalid_cursor_response(request);
    }

    let requested = usize::try_from(request.response_partition_limit).unwrap_or(0);
    let mut partitions_left = limit.min(requested).max(1);
    let mut response = DescribeTopicPartitionsResponse::default();
    for name in names {
        if let Err(code) = permissions.authorize(Operation::Describe, Resource::Topic, &name) {
            response.topics.push(DescribeTopicPartitionsResponseTopic {
                error_code: code.code(),
                name: Some(name),
                ..Default::default()
            });
            continue;
        }

        let first = start.filter(|cursor| cursor.topic_name == name).map_or(0, |cursor| cursor.partition_index);
        let Some(topic) = image.topic_named(&name) else {
            let code = if is_topic_name(&name) {
                ErrorCode::UnknownTopicOrPartition
            } else {
                ErrorCode::InvalidTopicException
            };
            response.topics.push(topic_error(&name, code));
            continue;
        };

        if partitions_left == 0 {
            response.next_cursor = Some(Cursor { topic_name: name, partition_index: first, ..Default::default() });
            break;
        }

        // Take one partition more than fits. If it exists, the next page starts there.
        let page: Vec<_> = topic.partitions.range(first..).take(partitions_left + 1).map(|(index, _)| *index).collect();
        let shown = page.len().min(partitions_left);
        let next = page.get(partitions_left).copied();
        partitions_left -= shown;
        response.topics.push(describe_topic(image, listener, topic, &page[..shown]));
        if let Some(partition_index) = next {
            response.next_cursor = Some(Cursor { topic_name: name, partition_index, ..Default::default() });
            break;
        }
    }

    for topic in &mut response.topics {
        permissions.filter_authorized_operations(
            &mut topic.topic_authorized_operations,
            Resource::Topic,
            topic.name.as_deref().unwrap_or_default(),
        );
    }
    response
}

/// The response to a request with an invalid cursor.
fn invalid_cursor_response(request: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let topics = request.topics.iter().map(|topic| topic_error(&topic.name, ErrorCode::InvalidRequest)).collect();
    DescribeTopicPartitionsResponse { topics, ..Default::default() }
}

fn topic_error(name: &Str, code: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic {
        error_code: code.code(),
        name: Some(name.clone()),
        topic_id: Uuid::ZERO,
        is_internal: INTERNAL_TOPICS.contains(&name.as_str()),
        topic_authorized_operations: TOPIC_OPERATIONS,
        ..Default::default()
    }
}

fn describe_topic(
    image: &Image,
    listener: &str,
    topic: &TopicImage,
    partitions: &[i32],
) -> DescribeTopicPartitionsResponseTopic {
    let reachable =
        |node: &NodeId| image.live_broker(*node).is_some_and(|broker| broker.endpoints.contains_key(listener));
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect::<Vec<i32>>();
    let partition = |index: &i32| {
        let state = &topic.partitions[index];
        let is_offline = |node: &&NodeId| !reachable(node) || image.is_in_offline_directory(**node, state);
        let offline: Vec<NodeId> = state.replicas.iter().filter(is_offline).copied().collect();
        DescribeTopicPartitionsResponsePartition {
            partition_index: *index,
            leader_id: if reachable(&state.leader) { state.leader.0 } else { -1 },
            leader_epoch: state.leader_epoch.0,
            replica_nodes: ids(&state.replicas),
            isr_nodes: ids(&state.isr),
            eligible_leader_replicas: Some(ids(&state.elr)),
            last_known_elr: Some(ids(&state.last_known_elr)),
            offline_replicas: ids(&offline),
            ..Default::default()
        }
    };
    DescribeTopicPartitionsResponseTopic {
        name: Some(topic.name.clone()),
        topic_id: topic.id,
        is_internal: INTERNAL_TOPICS.contains(&topic.name.as_str()),
        partitions: partitions.iter().map(partition).collect(),
        topic_authorized_operations: TOPIC_OPERATIONS,
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::describe_topic_partitions_request::{self, TopicRequest};
    use protocol::messages::{PartitionRecord, TopicRecord};
    use protocol::{LeaderEpoch, MetadataRecord, Offset};

    use super::*;

    /// An image with the topics `a` and `c`, each with three partitions that have no live leader.
    fn image() -> Image {
        let mut records = Vec::new();
        for (number, name) in [(1, "c"), (2, "a")] {
            let topic_id = Uuid::from_halves(7, number);
            records.push(MetadataRecord::Topic(TopicRecord { name: name.into(), topic_id, ..Default::default() }));
            records.extend((0..3).map(|partition_id| {
                let record =
                    PartitionRecord { partition_id, topic_id, replicas: vec![1], isr: vec![1], ..Default::default() };
                MetadataRecord::Partition(record)
            }));
        }
        Image::new().apply(Offset(0), LeaderEpoch(1), &records).0
    }

    struct Page {
        topics: Vec<Listed>,
        /// The start of the next page.
        next: Option<(String, i32)>,
    }

    #[derive(PartialEq, Eq, Debug)]
    struct Listed {
        name: String,
        code: i16,
        partitions: Vec<i32>,
    }

    fn ask(topics: &[&str], limit: i32, cursor: Option<(&str, i32)>) -> Page {
        let request = DescribeTopicPartitionsRequest {
            topics: topics.iter().map(|name| TopicRequest { name: (*name).into(), ..Default::default() }).collect(),
            response_partition_limit: limit,
            cursor: cursor.map(|(topic, partition_index)| describe_topic_partitions_request::Cursor {
                topic_name: topic.into(),
                partition_index,
                ..Default::default()
            }),
            ..Default::default()
        };
        let response = handle_with_permissions(&image(), "PLAINTEXT", 2000, &request, &Permissions::ALL);
        let topics = response.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| partition.partition_index).collect();
            Listed { name: topic.name.as_deref().unwrap_or("").to_owned(), code: topic.error_code, partitions }
        });
        let next = response.next_cursor.map(|cursor| (cursor.topic_name.to_string(), cursor.partition_index));
        Page { topics: topics.collect(), next }
    }

    #[test]
    fn following_the_cursor_lists_every_partition_in_topic_name_order() {
        let mut seen = Vec::new();
        let mut cursor = None;
        let mut pages = 0;
        loop {
            let Page { topics, next } =
                ask(&[], 2, cursor.as_ref().map(|(name, index): &(String, i32)| (name.as_str(), *index)));
            for Listed { name, code, partitions } in topics {
                assert_eq!(code, 0);
                seen.extend(partitions.into_iter().map(|partition| (name.clone(), partition)));
            }
            pages += 1;
            cursor = next;
            if cursor.is_none() {
                break;
            }
        }
        let expected: Vec<_> = ["a", "c"].iter().flat_map(|name| (0..3).map(|it| ((*name).to_owned(), it))).collect();
        assert_eq!((seen, pages), (expected, 3));
    }

    #[test]
    fn requested_topics_that_do_not_exist_get_errors() {
        let Page { topics, next } = ask(&["b", "a", "x y"], 0, None);
        assert_eq!(topics, [Listed { name: "a".to_owned(), code: 0, partitions: vec![0] }]);
        assert_eq!(next, Some(("a".to_owned(), 1)), "a limit of nothing still gives one");
        let Page { topics, .. } = ask(&["b", "a", "x y"], 9, Some(("a", 2)));
        assert_eq!(topics[0], Listed { name: "a".to_owned(), code: 0, partitions: vec![2] });
        assert_eq!((topics[1].code, topics[2].code), (3, 17));
    }

    #[test]
    fn an_invalid_cursor_is_an_invalid_request() {
        assert_eq!(ask(&["a"], 9, Some(("c", 0))).topics[0].code, 42);
        assert_eq!(ask(&["a"], 9, Some(("a", -1))).topics[0].code, 42);
    }
}
