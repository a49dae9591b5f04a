//! Requests about groups and committed offsets. A handler checks what the coordinator cannot know (topics, versions),
//! and passes the rest to the shard that has the group's partition of `__consumer_offsets`.
//!
//! | file | has |
//! |---|---|
//! | `members` | JoinGroup, SyncGroup, Heartbeat, LeaveGroup, ConsumerGroupHeartbeat |
//! | `commit`, `fetch` | OffsetCommit, OffsetFetch |
//! | `describe` | ListGroups, DescribeGroups, ConsumerGroupDescribe |
//! | `delete` | DeleteGroups, OffsetDelete |
//! | `many` | requests that name many groups or transactional ids |

pub mod commit;
pub mod delete;
pub mod describe;
pub mod fetch;
pub mod many;
pub mod members;

use coordinator::{Caller, Principal, Request, Response, partition_of};
use metadata::Image;
use protocol::{ErrorCode, Str, TopicIdPartition};
use tokio::sync::oneshot;
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::HandlerContext;
use crate::shard::{GroupRequest, OFFSETS_TOPIC};

/// The operations on a group: one bit for each `AclOperation`.
pub(super) const GROUP_OPERATIONS: i32 = 3400;

/// The partition with the records of a group; `None` before the topic exists.
pub fn partition(image: &Image, group: &str) -> Option<TopicIdPartition> {
    let topic = image.topic_named(OFFSETS_TOPIC)?;
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    Some(TopicIdPartition { topic_id: topic.id, partition: partition_of(group, count) })
}

/// A response of a coordinator that is on its way.
pub enum Submitted<R = Response> {
    Soon(oneshot::Receiver<R>),
    Now(Box<R>),
}

/// Passes a request to the coordinator of a group.
pub fn ask(broker: &HandlerContext, image: &Image, group: &str, request: Request) -> Submitted {
    ask_as(broker, image, group, request, None)
}

/// Passes a request whose response depends on the rights of `principal` to the coordinator of a group.
fn ask_as(
    broker: &HandlerContext,
    image: &Image,
    group: &str,
    request: Request,
    principal: Option<Principal>,
) -> Submitted {
    match partition(image, group) {
        Some(partition) => submit(broker, partition, GroupRequest::Common { request: Box::new(request), principal }),
        None => Submitted::Now(Box::new(request.refused(ErrorCode::NotCoordinator))),
    }
}

/// Passes a request to the coordinator of one partition of `__consumer_offsets`.
pub fn ask_partition(broker: &HandlerContext, partition: TopicIdPartition, request: Request) -> Submitted {
    submit(broker, partition, Box::new(request).into())
}

fn submit(broker: &HandlerContext, partition: TopicIdPartition, request: GroupRequest) -> Submitted {
    let (reply, response) = oneshot::channel();
    let shard = broker.shards.owner(OFFSETS_TOPIC, partition.partition);
    broker.shards.coordinate(shard, partition, request, reply.into());
    Submitted::Soon(response)
}

impl<R: Send + 'static> Submitted<R> {
    /// The response; `None` if the shard has ended, and the process with it.
    pub async fn response(self) -> Option<R> {
        match self {
            Self::Now(response) => Some(*response),
            Self::Soon(response) => response.await.ok(),
        }
    }

    /// A response that waits for the response, and writes it with `reply`.
    pub fn then(
        self,
        context: &RequestContext,
        reply: impl FnOnce(&RequestContext, R) -> Reply + Send + 'static,
    ) -> ServiceResponse {
        let context = context.clone();
        ServiceResponse::later(async move {
            match self.response().await {
                Some(response) => reply(&context, response),
                None => Reply::Close,
            }
        })
    }
}

/// The client, as a coordinator remembers it.
pub(super) fn caller(context: &RequestContext) -> Caller {
    Caller {
        version: context.api_version,
        client_id: context.client_id.clone(),
        host: Str::from(format!("/{}", context.peer.host)),
    }
}
