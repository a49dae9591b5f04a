//! The five requests that brokers send to a share coordinator to initialize, read, write, delete or summarize the state
//! of share-partitions.

use coordinator::share_state::{Key, Operation, Request, Response};
use coordinator::{partition_of, share_key};
use metadata::Image;
use protocol::messages::read_share_group_state_response::{PartitionResult as ReadResult, StateBatch};
use protocol::messages::read_share_group_state_summary_response::PartitionResult as Summary;
use protocol::messages::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
    ReadShareGroupStateSummaryRequest, ShareSnapshotValue, WriteShareGroupStateRequest,
};
use protocol::topics::SHARE_GROUPS_TOPIC;
use protocol::{ErrorCode, Str, TopicIdPartition};
use tokio::sync::oneshot;
use transport::server::{Reply, RequestContext, ServiceResponse};

use crate::handlers::HandlerContext;
use crate::handlers::groups::Submitted;
use crate::handlers::groups::many::submit_in_chunks;

/// The partition of `__share_group_state` that stores a share-partition key (`group:topic ID:partition`), or `None` if
/// that topic does not exist yet.
pub fn partition(image: &Image, key: &str) -> Option<TopicIdPartition> {
    let topic = image.topic_named(SHARE_GROUPS_TOPIC)?;
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    Some(TopicIdPartition { topic_id: topic.id, partition: partition_of(key, count) })
}

/// Passes an operation on one share-partition to its share coordinator.
fn submit_to_coordinator(
    broker: &HandlerContext,
    image: &Image,
    group: &Str,
    id: TopicIdPartition,
    operation: Operation,
) -> Submitted<Response> {
    let Some(partition) = partition(image, &share_key(group, id.topic_id, id.partition)) else {
        return Submitted::Ready(Box::new(Err(ErrorCode::NotCoordinator)));
    };
    let (reply, response) = oneshot::channel();
    broker.shards.coordinate_share_state(partition, Box::new(Request { key: Key::new(group, id), operation }), reply);
    Submitted::Pending(response)
}

/// Adds an entry with default values to a list of a response.
fn push_default<T: Default>(entries: &mut Vec<T>) -> &mut T {
    entries.push_mut(T::default())
}

/// Defines the handler of one request. The five requests have the same structure but share no types. `$operation`
/// builds the operation for a partition of the request, and `$fill` copies the returned state into the partition's
/// result.
macro_rules! handler {
    ($name:ident, $request:ty, |$part:ident| $operation:expr, $fill:ident) => {
        pub fn $name(broker: &HandlerContext, context: &RequestContext, request: $request) -> ServiceResponse {
            let mut response = <$request as protocol::Request>::Response::default();
            let group = request.group_id;
            if group.is_empty() || request.topics.iter().any(|topic| topic.partitions.is_empty()) {
                return context.respond(&response);
            }

            let mut parts = Vec::new();
            for topic in request.topics {
                let result = push_default(&mut response.results);
                result.topic_id = topic.topic_id;
                for $part in topic.partitions {
                    push_default(&mut result.partitions).partition = $part.partition;
                    parts.push((TopicIdPartition { topic_id: topic.topic_id, partition: $part.partition }, $operation));
                }
            }

            let pending = submit_in_chunks(broker, parts, move |broker, image, (id, part)| {
                submit_to_coordinator(broker, image, &group, id, part)
            });
            let context = context.clone();
            ServiceResponse::later(async move {
                let Some(outcomes) = pending.await else { return Reply::Close };
                let results = response.results.iter_mut().flat_map(|topic| &mut topic.partitions);
                for (result, state) in results.zip(outcomes) {
                    match state {
                        Ok(state) => $fill(result, state.as_deref()),
                        Err(error) => result.error_code = error.code(),
                    }
                }
                context.reply(&response)
            })
        }
    };
}

handler!(
    initialize,
    InitializeShareGroupStateRequest,
    |part| Operation::Initialize { state_epoch: part.state_epoch, start_offset: part.start_offset },
    fill_nothing
);
handler!(read, ReadShareGroupStateRequest, |part| Operation::Read { leader_epoch: part.leader_epoch }, fill_state);
handler!(write, WriteShareGroupStateRequest, |part| Operation::Write(part), fill_nothing);
handler!(delete, DeleteShareGroupStateRequest, |part| Operation::Delete, fill_nothing);
handler!(summarize, ReadShareGroupStateSummaryRequest, |part| Operation::Summarize, fill_summary);

const fn fill_nothing<T>(_: &mut T, _: Option<&ShareSnapshotValue>) {}

fn fill_state(result: &mut ReadResult, state: Option<&ShareSnapshotValue>) {
    let state = state.expect("a read without a state is refused");
    result.state_epoch = state.state_epoch;
    result.start_offset = state.start_offset;
    for range in &state.state_batches {
        result.state_batches.push(StateBatch {
            first_offset: range.first_offset,
            last_offset: range.last_offset,
            delivery_state: range.delivery_state,
            delivery_count: range.delivery_count,
            ..Default::default()
        });
    }
}

fn fill_summary(result: &mut Summary, state: Option<&ShareSnapshotValue>) {
    result.start_offset = -1;
    if let Some(state) = state {
        result.state_epoch = state.state_epoch;
        result.leader_epoch = state.leader_epoch;
        result.start_offset = state.start_offset;
        result.delivery_complete_count = delivery_complete_count(state);
    }
}

/// The number of acknowledged or archived records from the start offset on. This is the stored count or the count in
/// the state batches, whichever is larger, because the stored count can be too low:
///
/// 1. A leader's write is stored, but the leader believes that it failed.
/// 2. The count in the leader's next write leaves out the records that the first write completed.
/// 3. The next leader loads those records as completed and never delivers them. With the stored count alone, the lag
///    would never reach 0.
fn delivery_complete_count(state: &ShareSnapshotValue) -> i32 {
    const ACKNOWLEDGED: i8 = 2;
    const ARCHIVED: i8 = 4;
    if state.delivery_complete_count < 0 {
        return state.delivery_complete_count;
    }

    let mut finished: i64 = 0;
    for range in state.state_batches.iter().filter(|range| matches!(range.delivery_state, ACKNOWLEDGED | ARCHIVED)) {
        finished = finished.saturating_add(range.last_offset.saturating_sub(range.first_offset)).saturating_add(1);
    }
    state.delivery_complete_count.max(i32::try_from(finished).unwrap_or(i32::MAX))
}
