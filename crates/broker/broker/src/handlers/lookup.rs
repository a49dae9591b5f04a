//! Looks up a request's partitions in the metadata image, and their current leaders for clients that asked the wrong
//! broker.

use ::metadata::{Endpoint, Image};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Str, TopicIdPartition, Uuid};
use transport::server::RequestContext;

/// A partition that exists in the metadata, with both the name and the ID of its topic.
#[derive(Clone, Debug)]
pub(super) struct ResolvedPartition {
    pub name: Str,
    pub id: TopicIdPartition,
}

/// Finds a partition by topic ID if `by_id` is set (the request's version uses topic IDs), and otherwise by topic name.
pub(super) fn find_partition(
    image: &Image,
    by_id: bool,
    name: &Str,
    id: Uuid,
    partition: i32,
) -> Result<ResolvedPartition, ErrorCode> {
    let topic = if by_id {
        image.topic(id).ok_or(ErrorCode::UnknownTopicId)?
    } else {
        image.topic_named(name).ok_or(ErrorCode::UnknownTopicOrPartition)?
    };
    if !topic.partitions.contains_key(&partition) {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    Ok(ResolvedPartition { name: topic.name.clone(), id: TopicIdPartition { topic_id: topic.id, partition } })
}

/// The current leader of a partition, which error responses include as a hint (KIP-951).
pub(super) struct CurrentLeader {
    pub id: NodeId,
    pub epoch: LeaderEpoch,
    /// The leader's address on the client's listener, and its rack.
    pub endpoint: Option<(Endpoint, Option<Str>)>,
}

pub(super) fn current_leader(image: &Image, context: &RequestContext, id: TopicIdPartition) -> Option<CurrentLeader> {
    let registration = image.partition(id)?;
    let broker = image.broker(registration.leader);
    let endpoint =
        broker.and_then(|broker| Some((broker.endpoints.get(&context.listener)?.clone(), broker.rack.clone())));
    Some(CurrentLeader { id: registration.leader, epoch: registration.leader_epoch, endpoint })
}
