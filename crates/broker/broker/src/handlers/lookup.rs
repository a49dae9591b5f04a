//! Finds the partitions that requests name in the image, and their leaders for clients that asked the wrong broker.

use ::metadata::{Endpoint, Image};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Str, TopicIdPartition, Uuid};
use transport::server::RequestContext;

/// A partition that a request names, as the metadata knows it.
#[derive(Clone, Debug)]
pub(super) struct Named {
    pub name: Str,
    pub id: TopicIdPartition,
}

/// Finds a partition: by the topic's id if `by_id` is set (the version of the request has ids), otherwise by its name.
pub(super) fn find(image: &Image, by_id: bool, name: &Str, id: Uuid, partition: i32) -> Result<Named, ErrorCode> {
    let topic = if by_id {
        image.topic(id).ok_or(ErrorCode::UnknownTopicId)?
    } else {
        image.topic_named(name).ok_or(ErrorCode::UnknownTopicOrPartition)?
    };
    if !topic.partitions.contains_key(&partition) {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    Ok(Named { name: topic.name.clone(), id: TopicIdPartition { topic_id: topic.id, partition } })
}

/// The present leader of a partition (KIP-951), with its address on the client's listener.
pub(super) struct CurrentLeader {
    pub id: NodeId,
    pub epoch: LeaderEpoch,
    pub endpoint: Option<(Endpoint, Option<Str>)>,
}

pub(super) fn current_leader(image: &Image, context: &RequestContext, id: TopicIdPartition) -> Option<CurrentLeader> {
    let registration = image.partition(id)?;
    let broker = image.broker(registration.leader);
    let endpoint =
        broker.and_then(|broker| Some((broker.endpoints.get(&context.listener)?.clone(), broker.rack.clone())));
    Some(CurrentLeader { id: registration.leader, epoch: registration.leader_epoch, endpoint })
}
