//! Requests about groups and committed offsets. A handler checks what the group coordinator cannot know, such as which
//! topics exist and what the request's version supports. It passes the rest to the shard that owns the group's
//! partition of `__consumer_offsets`.
//!
//! | File | Requests |
//! |---|---|
//! | `members` | JoinGroup, SyncGroup, Heartbeat, LeaveGroup, ConsumerGroupHeartbeat |
//! | `commit`, `fetch` | OffsetCommit, OffsetFetch |
//! | `describe` | ListGroups, DescribeGroups, ConsumerGroupDescribe |
//! | `delete` | DeleteGroups, OffsetDelete |
//! | `many` | Helpers for requests that name many groups or transactional IDs |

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

/// The `AuthorizedOperations` value that allows every operation on a group. It has one bit for each `AclOperation`.
pub(super) const GROUP_OPERATIONS: i32 = 3400;

/// The partition of `__consumer_offsets` that stores a group, or `None` if that topic does not exist yet.
pub fn partition(image: &Image, group: &str) -> Option<TopicIdPartition> {
    let topic = image.topic_named(OFFSETS_TOPIC)?;
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    Some(TopicIdPartition { topic_id: topic.id, partition: partition_of(group, count) })
}

/// The future response to a request that was passed to a coordinator.
pub enum Submitted<R = Response> {
    /// A shard will send the response.
    Pending(oneshot::Receiver<R>),
    /// The request was refused without reaching a coordinator.
    Ready(Box<R>),
}

/// Passes a request to the coordinator of a group.
pub fn submit_to_group(broker: &HandlerContext, image: &Image, group: &str, request: Request) -> Submitted {
    submit_with_principal(broker, image, group, request, None)
}

/// Like [`submit_to_group`], for a request whose response depends on the ACLs of `principal`.
fn submit_with_principal(
    broker: &HandlerContext,
    image: &Image,
    group: &str,
    request: Request,
    principal: Option<Principal>,
) -> Submitted {
    match partition(image, group) {
        Some(partition) => submit(broker, partition, GroupRequest::Common { request: Box::new(request), principal }),
        None => Submitted::Ready(Box::new(request.refused(ErrorCode::NotCoordinator))),
    }
}

/// Passes a request to the coordinator of one partition of `__consumer_offsets`.
pub(crate) fn submit_to_partition(broker: &HandlerContext, partition: TopicIdPartition, request: Request) -> Submitted {
    submit(broker, partition, Box::new(request).into())
}

fn submit(broker: &HandlerContext, partition: TopicIdPartition, request: GroupRequest) -> Submitted {
    let (reply, response) = oneshot::channel();
    let shard = broker.shards.owner(OFFSETS_TOPIC, partition.partition);
    broker.shards.coordinate(shard, partition, request, reply.into());
    Submitted::Pending(response)
}

impl<R: Send + 'static> Submitted<R> {
    /// Waits for the response. `None` means that the shard has stopped, which only happens when the process exits.
    pub async fn response(self) -> Option<R> {
        match self {
            Self::Ready(response) => Some(*response),
            Self::Pending(response) => response.await.ok(),
        }
    }

    /// Waits for the coordinator's response, and converts it into the reply to the client with `reply`.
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

/// The details of the client that a coordinator stores for a group member.
pub(super) fn caller(context: &RequestContext) -> Caller {
    Caller {
        version: context.api_version,
        client_id: context.client_id.clone(),
        host: Str::from(format!("/{}", context.peer.host)),
    }
}
