//! Tells the controller in which log directory each of this broker's replicas is, with AssignReplicasToDirs (KIP-858).
//!
//! No caller waits for the response. A shard sees the result in the metadata, and sends an assignment again whenever
//! the metadata names the wrong directory.

use std::sync::Mutex;
use std::time::Duration;

use collections::SortedMap;
use protocol::messages::AssignReplicasToDirsRequest;
use protocol::messages::assign_replicas_to_dirs_request::{DirectoryData, PartitionData, TopicData};
use protocol::{ErrorCode, Monotonic, NodeId, TopicIdPartition, Uuid};
use runtime::{Env, Inbox, Post, inbox, lock};

use super::channel::ControllerChannel;
use super::status::SharedStatus;
use crate::warning_rate_limiter::WarningRateLimiter;

/// The maximum number of replicas in one request. Their records must fit into one batch of a Kafka controller.
const REQUEST_REPLICAS_MAX: usize = 2_000;

/// The time to wait after a failed request.
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// Queues assignments for a task that sends them. The task is started by the first assignment.
#[derive(Debug)]
pub struct Assignments {
    post: Post<(TopicIdPartition, Uuid)>,
    unstarted: Mutex<Option<AssignmentTask>>,
}

#[derive(Debug)]
struct AssignmentTask {
    node: NodeId,
    status: SharedStatus,
    channel: ControllerChannel,
    inbox: Inbox<(TopicIdPartition, Uuid)>,
}

impl Assignments {
    pub fn new(node: NodeId, status: SharedStatus, channel: ControllerChannel) -> Self {
        let (post, inbox) = inbox(usize::MAX);
        Self { post, unstarted: Mutex::new(Some(AssignmentTask { node, status, channel, inbox })) }
    }

    pub fn send(&self, env: &Env, partition: TopicIdPartition, directory: Uuid) {
        self.post.post((partition, directory));
        if let Some(task) = lock(&self.unstarted).take() {
            env.spawn_detached("assign-directories", task.run(env.clone()));
        }
    }
}

impl AssignmentTask {
    async fn run(mut self, env: Env) {
        let mut pending = SortedMap::new();
        let mut warning = WarningRateLimiter::default();
        loop {
            // Assignments are batched, and only the latest one for each partition is kept.
            if pending.is_empty() {
                let Some((partition, directory)) = self.inbox.recv().await else { return };
                pending.insert(partition, directory);
            }
            while let Some((partition, directory)) = self.inbox.try_recv() {
                pending.insert(partition, directory);
            }

            let request = self.build_request(&pending);
            let not_controller = ErrorCode::NotController.code();
            let problem = match self.channel.ask(&request, Monotonic::NEVER, |it| it.error_code == not_controller).await
            {
                // Partition errors are ignored: they mean that the replica has been moved off this broker.
                Ok(response) if response.error_code == 0 => {
                    for _ in 0..pending.len().min(REQUEST_REPLICAS_MAX) {
                        pending.pop_first();
                    }
                    continue;
                }
                Ok(response) => ErrorCode::from_code(response.error_code).name().to_owned(),
                Err(error) => error.to_string(),
            };

            if warning.allows(env.mono()) {
                tracing::warn!(%problem, "the controller has not yet accepted the assignment of replicas to log directories");
            }
            env.sleep(RETRY_BACKOFF).await;
        }
    }

    /// Builds a request for the first [`REQUEST_REPLICAS_MAX`] assignments, grouped by directory and topic.
    fn build_request(&self, pending: &SortedMap<TopicIdPartition, Uuid>) -> AssignReplicasToDirsRequest {
        let mut by_directory: SortedMap<Uuid, SortedMap<Uuid, Vec<PartitionData>>> = SortedMap::new();
        for (id, directory) in pending.iter().take(REQUEST_REPLICAS_MAX) {
            let partitions = by_directory.entry(*directory).or_default().entry(id.topic_id).or_default();
            partitions.push(PartitionData { partition_index: id.partition, ..Default::default() });
        }

        let mut directories = Vec::new();
        for (id, by_topic) in by_directory {
            let mut topics = Vec::new();
            for (topic_id, partitions) in by_topic {
                topics.push(TopicData { topic_id, partitions, ..Default::default() });
            }
            directories.push(DirectoryData { id, topics, ..Default::default() });
        }

        let broker_epoch = self.status.get().epoch.0;
        AssignReplicasToDirsRequest { broker_id: self.node.0, broker_epoch, directories, ..Default::default() }
    }
}
