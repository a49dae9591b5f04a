//! Passes requests to the coordinator of a share group, and carries out its jobs at the share coordinators.

use std::sync::Arc;

use coordinator::share_groups::{Answer, ApiError, Failures, Job, Operation, Request, Response, Work};
use futures_util::future::join_all;
use protocol::messages::delete_share_group_state_request::PartitionData as Delete;
use protocol::messages::initialize_share_group_state_request::PartitionData as Initialize;
use protocol::{ErrorCode, Str, TopicIdPartition};
use tokio::sync::oneshot;

use crate::handlers::HandlerContext;
use crate::handlers::groups::{Submitted, partition};
use crate::shard::{GroupReplyTo, GroupRequest, OFFSETS_TOPIC};
use crate::share_state::StateClient;

/// The most requests to share coordinators that one request has under way.
pub const TURN: usize = 64;

/// Clones are cheap.
#[derive(Clone)]
pub struct Coordinators {
    pub broker: HandlerContext,
    pub states: StateClient,
}

/// The answer of a group's coordinator, and what has failed of its job.
pub struct Outcome {
    pub answer: Result<Answer, ApiError>,
    pub failures: Failures,
}

impl Coordinators {
    pub fn new(broker: &HandlerContext) -> Self {
        let states = StateClient::new(broker.env.clone(), Arc::clone(&broker.config), broker.image.clone());
        Self { broker: broker.clone(), states }
    }

    /// Passes a request that can begin a job. A task of its own ends the job, even if the client disconnects. Only a
    /// heartbeat does not wait for that.
    pub fn change(&self, group: Str, operation: Operation) -> Submitted<Outcome> {
        let waits = !matches!(operation, Operation::Heartbeat(..));
        let submitted = ask(&self.broker, &group, operation);
        let (reply, outcome) = oneshot::channel();
        let this = self.clone();
        self.broker.env.spawn_detached("share-group", async move {
            let Some(Response { answer, job, .. }) = submitted.response().await else { return };
            let outcome = Outcome { answer, failures: Failures::new() };
            let Some(job) = job else { return drop(reply.send(outcome)) };
            if waits {
                drop(reply.send(this.carry_out(&group, job, outcome.answer).await));
            } else {
                let answer = outcome.answer.clone();
                drop(reply.send(outcome));
                this.carry_out(&group, job, answer).await;
            }
        });
        Submitted::Soon(outcome)
    }

    async fn carry_out(&self, group: &Str, job: Job, answer: Result<Answer, ApiError>) -> Outcome {
        let mut failures = Failures::new();
        if let Err(refusal) = &answer {
            failures.extend(job.parts.keys().map(|id| (*id, refusal.error)));
        } else {
            for turn in Vec::from_iter(job.parts).chunks(TURN) {
                let results = join_all(turn.iter().map(|(id, work)| self.work(group, *id, *work))).await;
                for ((id, _), result) in turn.iter().zip(results) {
                    if let Err(error) = result {
                        failures.insert(*id, error);
                    }
                }
            }
        }
        if let Some(error) = failures.values().next() {
            let partitions = failures.len();
            tracing::warn!(group = ?group.as_str(), partitions, ?error, "a change of share offsets has failed");
        }
        let ended = ask(&self.broker, group, Operation::EndJob { id: job.id, failures: failures.clone() });
        let ended = ended.response().await.unwrap_or_else(|| Response::refused(ErrorCode::NotCoordinator));
        Outcome { answer: ended.answer.and(answer), failures }
    }

    async fn work(&self, group: &Str, id: TopicIdPartition, work: Work) -> Result<(), ErrorCode> {
        let TopicIdPartition { topic_id, partition } = id;
        match work {
            Work::Initialize { state_epoch, start_offset } => {
                let part = Initialize { partition, state_epoch, start_offset, ..Default::default() };
                self.states.send(group.clone(), topic_id, part).await?;
            }
            Work::Delete => {
                self.states.send(group.clone(), topic_id, Delete { partition, ..Default::default() }).await?;
            }
        }
        Ok(())
    }
}

/// Passes a request to the coordinator of a group.
pub fn ask(broker: &HandlerContext, group: &Str, operation: Operation) -> Submitted<Response> {
    let refuse = |error| Submitted::Now(Box::new(Response::refused(error)));
    let needs_name =
        matches!(operation, Operation::Describe | Operation::AlterOffsets(_) | Operation::DeleteOffsets(_));
    if needs_name && group.is_empty() {
        return refuse(ErrorCode::InvalidGroupId);
    }
    let Some(partition) = partition(&broker.image.load(), group) else { return refuse(ErrorCode::NotCoordinator) };
    let request = GroupRequest::Share(Box::new(Request { group: group.clone(), operation }));
    let (reply, response) = oneshot::channel();
    let shard = broker.shards.owner(OFFSETS_TOPIC, partition.partition);
    broker.shards.coordinate(shard, partition, request, GroupReplyTo::Share(reply));
    Submitted::Soon(response)
}

/// The `ErrorMessage` of a refusal.
pub fn message(refusal: ApiError) -> Option<Str> {
    if refusal.message.is_empty() { None } else { Some(Str::from(refusal.message)) }
}
