//! WriteTxnMarkers: the coordinator of a transaction tells the leaders of its partitions how it ended. The response
//! waits until the markers are replicated.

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
use crate::handlers::groups::{Submitted, ask_partition};
use crate::handlers::lookup::find;
use crate::handlers::scatter::ShardRequests;
use crate::shard::requests::markers::Mark;
use crate::shard::requests::produce::ProduceReply;
use crate::shard::{OFFSETS_TOPIC, ShardMessage};

const REPLICATION: Timer =
    Timer::of(TimerKind::Timeout, "request.timeout.ms", "the replication of a transaction marker to time out");

/// From this level of `transaction.version` on, a producer gets an epoch for each transaction (KIP-890).
const EPOCH_EACH_FROM: i8 = 2;

/// The most markers of a request that the shards get at a time, and the pause in which they then serve others.
const TURN: usize = 1_000;
const PAUSE: Duration = Duration::from_millis(20);

/// One partition of one marker.
struct Target {
    marker: usize,
    end: TransactionEnd,
    topic: Str,
    partition: i32,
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
            epoch_each: marker.transaction_version >= EPOCH_EACH_FROM,
        };
        for topic in &marker.topics {
            for partition in &topic.partition_indexes {
                targets.push(Target {
                    marker: number,
                    end,
                    topic: topic.name.clone(),
                    partition: *partition,
                    error: None,
                });
            }
        }
    }
    let (reply, mut responses) = inbox(usize::MAX);
    let mut of_groups = send(broker, &mut targets, 0, &reply);
    let broker = broker.clone();
    let context = context.clone();
    let producers: Vec<i64> = request.markers.iter().map(|marker| marker.producer_id).collect();
    let began = broker.env.mono();
    let until = began + Config::ms(broker.config.numbers.request_timeout_ms);
    ServiceResponse::later(async move {
        for first in (Scale::TurnItems.limit(TURN)..targets.len()).step_by(Scale::TurnItems.limit(TURN)) {
            broker.env.sleep(PAUSE).await;
            of_groups.extend(send(&broker, &mut targets, first, &reply));
        }
        drop(reply);
        let mut alarm = Alarm::new(&broker.env);
        // The first response for a partition says that the marker is in the leader's log, the last one has no more to
        // wait for.
        while let Ok(Some(result)) = alarm.timeout_at(until, responses.recv()).await {
            targets[result.part].error = result.error.or(targets[result.part].error);
        }
        for (part, requested) in of_groups {
            targets[part].error = match alarm.timeout_at(until, response_of_group(requested)).await {
                Ok(Some(error)) => Some(error),
                Ok(None) => return Reply::Close,
                Err(_) => None,
            };
        }
        if broker.env.mono() >= until {
            REPLICATION.ran_out(broker.env.mono().since(began));
        }
        context.reply(&response(&producers, &targets))
    })
}

/// Sends the markers of the turn that begins at the target `first`. Partitions respond to `reply`; the responses of the
/// coordinators of groups are returned, each with the index of its target.
fn send(
    broker: &HandlerContext,
    targets: &mut [Target],
    first: usize,
    reply: &Post<ProduceReply>,
) -> Vec<(usize, Submitted)> {
    let image = broker.image.load();
    let mut of_groups = Vec::new();
    let mut requests = ShardRequests::new(&broker.shards);
    for (part, target) in targets.iter_mut().enumerate().skip(first).take(Scale::TurnItems.limit(TURN)) {
        let end = target.end;
        match &find(&image, false, &target.topic, Default::default(), target.partition) {
            // The offsets of groups change with the marker, so their coordinator writes it.
            Ok(named) if named.name == *OFFSETS_TOPIC => {
                of_groups.push((part, ask_partition(broker, named.id, Request::EndTransaction(end))));
            }
            Ok(named) => {
                requests.add(&broker.shards, named, Mark { part, partition: named.id, end });
            }
            Err(error) => target.error = Some(*error),
        }
    }
    requests.send(&broker.shards, |parts| ShardMessage::Mark { parts, reply: reply.clone() });
    of_groups
}

/// The response of a group's coordinator. Those of transactions look for the leader again after any error but those of
/// the log.
async fn response_of_group(requested: Submitted) -> Option<ErrorCode> {
    Some(match requested.response().await? {
        Response::EndTransaction(
            error @ (ErrorCode::None | ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced),
        ) => error,
        _ => ErrorCode::NotLeaderOrFollower,
    })
}

fn response(producers: &[i64], targets: &[Target]) -> WriteTxnMarkersResponse {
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
