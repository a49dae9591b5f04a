//! Passes requests to the group coordinator of a share group, and runs the jobs that result from them.
//!
//! A change such as AlterShareGroupOffsets involves two kinds of coordinators:
//!
//! 1. The group coordinator checks the request, and returns a job: the share-partitions whose state must be initialized
//!    or deleted.
//! 2. This module sends a request for each of them to its share coordinator.
//! 3. It reports the failures to the group coordinator, which ends the job.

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

/// How many requests to share coordinators one client request may have outstanding.
pub(crate) const MAX_CONCURRENT_STATE_REQUESTS: usize = 64;

/// Access to the group coordinators on this broker and to the share coordinators. Clones are cheap.
#[derive(Clone)]
pub struct Coordinators {
    pub broker: HandlerContext,
    pub state_client: StateClient,
}

/// The group coordinator's answer, and the share-partitions for which its job failed.
pub struct Outcome {
    pub answer: Result<Answer, ApiError>,
    pub failures: Failures,
}

impl Coordinators {
    pub fn new(broker: &HandlerContext) -> Self {
        let state_client = StateClient::new(broker.env.clone(), Arc::clone(&broker.config), broker.image.clone());
        Self { broker: broker.clone(), state_client }
    }

    /// Submits an operation that may start a job. The job runs in its own task, so it finishes even if the client
    /// disconnects. A heartbeat is answered at once; every other operation waits for its job.
    pub(crate) fn submit_change(&self, group: Str, operation: Operation) -> Submitted<Outcome> {
        let waits_for_job = !matches!(operation, Operation::Heartbeat(..));
        let submitted = submit_to_group(&self.broker, &group, operation);
        let (reply, outcome) = oneshot::channel();
        let this = self.clone();

        self.broker.env.spawn_detached("share-group", async move {
            let Some(Response { answer, job, .. }) = submitted.response().await else { return };
            let outcome = Outcome { answer, failures: Failures::new() };
            let Some(job) = job else { return drop(reply.send(outcome)) };

            if waits_for_job {
                drop(reply.send(this.run_job(&group, job, outcome.answer).await));
            } else {
                let answer = outcome.answer.clone();
                drop(reply.send(outcome));
                this.run_job(&group, job, answer).await;
            }
        });
        Submitted::Pending(outcome)
    }

    /// Runs a job, and reports its end to the group coordinator. If the operation was refused, every part of the job
    /// fails without being tried.
    async fn run_job(&self, group: &Str, job: Job, answer: Result<Answer, ApiError>) -> Outcome {
        let mut failures = Failures::new();
        if let Err(refusal) = &answer {
            failures.extend(job.parts.keys().map(|id| (*id, refusal.error)));
        } else {
            for chunk in Vec::from_iter(job.parts).chunks(MAX_CONCURRENT_STATE_REQUESTS) {
                let results = join_all(chunk.iter().map(|(id, work)| self.update_state(group, *id, *work))).await;
                for ((id, _), result) in chunk.iter().zip(results) {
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

        let ended = submit_to_group(&self.broker, group, Operation::EndJob { id: job.id, failures: failures.clone() });
        let ended = ended.response().await.unwrap_or_else(|| Response::refused(ErrorCode::NotCoordinator));
        Outcome { answer: ended.answer.and(answer), failures }
    }

    /// Initializes or deletes the state of one share-partition.
    async fn update_state(&self, group: &Str, id: TopicIdPartition, work: Work) -> Result<(), ErrorCode> {
        let TopicIdPartition { topic_id, partition } = id;
        match work {
            Work::Initialize { state_epoch, start_offset } => {
                let part = Initialize { partition, state_epoch, start_offset, ..Default::default() };
                self.state_client.send(group.clone(), topic_id, part).await?;
            }
            Work::Delete => {
                self.state_client.send(group.clone(), topic_id, Delete { partition, ..Default::default() }).await?;
            }
        }
        Ok(())
    }
}

/// Passes a request to the coordinator of a group.
pub fn submit_to_group(broker: &HandlerContext, group: &Str, operation: Operation) -> Submitted<Response> {
    let refuse = |error| Submitted::Ready(Box::new(Response::refused(error)));
    let needs_group_id =
        matches!(operation, Operation::Describe | Operation::AlterOffsets(_) | Operation::DeleteOffsets(_));
    if needs_group_id && group.is_empty() {
        return refuse(ErrorCode::InvalidGroupId);
    }

    let Some(partition) = partition(&broker.image.load(), group) else { return refuse(ErrorCode::NotCoordinator) };
    let request = GroupRequest::Share(Box::new(Request { group: group.clone(), operation }));
    let (reply, response) = oneshot::channel();
    let shard = broker.shards.owner(OFFSETS_TOPIC, partition.partition);
    broker.shards.coordinate(shard, partition, request, GroupReplyTo::Share(reply));
    Submitted::Pending(response)
}

/// The `ErrorMessage` field for an error, which is null if the error has no text.
pub fn error_message(refusal: ApiError) -> Option<Str> {
    if refusal.message.is_empty() { None } else { Some(Str::from(refusal.message)) }
}
