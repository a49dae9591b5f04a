//! WriteTxnMarkers: a transaction coordinator tells the leaders of a transaction's partitions to write commit or abort
//! markers. The response waits until the markers are replicated.

use std::time::Duration;

use config::Config;
use coordinator::{Request, Response, TransactionEnd};
use instrument::Scale;
use instrument::{Timer, TimerKind};
use protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use protocol::{ErrorCode, Str};
use runtime::{Alarm, Post, inbox};
use transport::server::{Reply, RequestContext, ServiceResponse};

use crate::handlers::HandlerContext;
use crate::handlers::groups::{Submitted, submit_to_partition};
use crate::handlers::lookup::find_partition;
use crate::handlers::scatter::ShardRequests;
use crate::shard::requests::markers::Mark;
use crate::shard::requests::produce::ProduceReply;
use crate::shard::{OFFSETS_TOPIC, ShardMessage};

const REPLICATION_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "request.timeout.ms", "the replication of a transaction marker to time out");

/// The first level of `transaction.version` at which the producer epoch is bumped for each transaction (KIP-890).
const EPOCH_BUMP_MIN_TRANSACTION_VERSION: i8 = 2;

/// The maximum number of markers of one request that are sent to the shards at once.
const MAX_MARKERS_PER_CHUNK: usize = 1_000;
/// The pause between two chunks of markers, in which the shards serve other requests.
const PAUSE_BETWEEN_CHUNKS: Duration = Duration::from_millis(20);

/// A marker to be written to one partition.
struct MarkerTarget {
    /// The index of the marker in the request.
    marker: usize,
    end: TransactionEnd,
    topic: Str,
    partition: i32,
    /// The result of the write, or `None` as long as there is none.
    error: Option<ErrorCode>,
}

pub fn call(broker: &HandlerContext, context: &RequestContext, request: &WriteTxnMarkersRequest) -> ServiceResponse {
    let mut targets = Vec::new();
    for (number, marker) in request.markers.iter().enumerate() {
        let end = TransactionEnd {
            producer_id: marker.producer_id,
            producer_epoch: marker.producer_epoch,
            coordinator_epoch: marker.coordinator_epoch,
            committed: marker.transaction_result,
            epoch_each: marker.transaction_version >= EPOCH_BUMP_MIN_TRANSACTION_VERSION,
        };
        for topic in &marker.topics {
            for partition in &topic.partition_indexes {
                targets.push(MarkerTarget {
                    marker: number,
                    end,
                    topic: topic.name.clone(),
                    partition: *partition,
                    error: None,
                });
            }
        }
    }

    // The first chunk is sent at once, so that the request keeps its order on the connection.
    let (reply, mut responses) = inbox(usize::MAX);
    let mut group_responses = send_chunk(broker, &mut targets, 0, &reply);

    let broker = broker.clone();
    let context = context.clone();
    let producers: Vec<i64> = request.markers.iter().map(|marker| marker.producer_id).collect();
    let began = broker.env.mono();
    let deadline = began + Config::ms(broker.config.numbers.request_timeout_ms);
    ServiceResponse::later(async move {
        for first in (Scale::TurnItems.limit(MAX_MARKERS_PER_CHUNK)..targets.len())
            .step_by(Scale::TurnItems.limit(MAX_MARKERS_PER_CHUNK))
        {
            broker.env.sleep(PAUSE_BETWEEN_CHUNKS).await;
            group_responses.extend(send_chunk(&broker, &mut targets, first, &reply));
        }
        drop(reply);

        // A partition may reply twice: without a result when the marker is in the leader's log, and with the result
        // when there is nothing more to wait for.
        let mut alarm = Alarm::new(&broker.env);
        while let Ok(Some(result)) = alarm.timeout_at(deadline, responses.recv()).await {
            targets[result.part].error = result.error.or(targets[result.part].error);
        }

        for (part, submitted) in group_responses {
            targets[part].error = match alarm.timeout_at(deadline, await_group_marker(submitted)).await {
                Ok(Some(error)) => Some(error),
                Ok(None) => return Reply::Close,
                Err(_) => None,
            };
        }

        if broker.env.mono() >= deadline {
            REPLICATION_TIMER.ran_out(broker.env.mono().since(began));
        }
        context.reply(&build_response(&producers, &targets))
    })
}

/// Sends the chunk of markers that starts at the index `first`. Ordinary partitions reply to `reply`. Markers for
/// `__consumer_offsets` go to group coordinators, whose pending responses are returned with the index of their target.
fn send_chunk(
    broker: &HandlerContext,
    targets: &mut [MarkerTarget],
    first: usize,
    reply: &Post<ProduceReply>,
) -> Vec<(usize, Submitted)> {
    let image = broker.image.load();
    let mut group_responses = Vec::new();
    let mut requests = ShardRequests::new(&broker.shards);
    for (part, target) in targets.iter_mut().enumerate().skip(first).take(Scale::TurnItems.limit(MAX_MARKERS_PER_CHUNK))
    {
        let end = target.end;
        match &find_partition(&image, false, &target.topic, Default::default(), target.partition) {
            // The marker commits or aborts the pending offsets of groups, so the group coordinator must write it.
            Ok(resolved) if resolved.name == *OFFSETS_TOPIC => {
                group_responses.push((part, submit_to_partition(broker, resolved.id, Request::EndTransaction(end))));
            }
            Ok(resolved) => {
                requests.add(&broker.shards, resolved, Mark { part, partition: resolved.id, end });
            }
            Err(error) => target.error = Some(*error),
        }
    }

    requests.send(&broker.shards, |parts| ShardMessage::Mark { parts, reply: reply.clone() });
    group_responses
}

/// Waits for a group coordinator to write a marker. Any error except the log's fencing errors becomes
/// NOT_LEADER_OR_FOLLOWER, which makes the transaction coordinator look up the leader again and retry.
async fn await_group_marker(submitted: Submitted) -> Option<ErrorCode> {
    Some(match submitted.response().await? {
        Response::EndTransaction(
            error @ (ErrorCode::None | ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced),
        ) => error,
        _ => ErrorCode::NotLeaderOrFollower,
    })
}

/// Builds the response. A marker without a result has timed out.
fn build_response(producers: &[i64], targets: &[MarkerTarget]) -> WriteTxnMarkersResponse {
    let mut targets = targets.iter().peekable();
    let result = |(number, producer_id): (usize, &i64)| {
        let mut topics: Vec<WritableTxnMarkerTopicResult> = Vec::new();
        while let Some(target) = targets.next_if(|target| target.marker == number) {
            let result = WritableTxnMarkerPartitionResult {
                partition_index: target.partition,
                error_code: target.error.unwrap_or(ErrorCode::RequestTimedOut).code(),
                ..Default::default()
            };
            match topics.last_mut().filter(|topic| topic.name == target.topic) {
                Some(topic) => topic.partitions.push(result),
                None => topics.push(WritableTxnMarkerTopicResult {
                    name: target.topic.clone(),
                    partitions: vec![result],
                    ..Default::default()
                }),
            }
        }
        WritableTxnMarkerResult { producer_id: *producer_id, topics, ..Default::default() }
    };
    WriteTxnMarkersResponse { markers: producers.iter().enumerate().map(result).collect(), ..Default::default() }
}
