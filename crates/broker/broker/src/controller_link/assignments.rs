//! Tells the controller in which log directories this broker has its replicas (KIP-858).
//!
//! Nobody waits for a response: a shard sees the outcome in the metadata, and asks again whenever those are wrong.

use std::sync::Mutex;
use std::time::Duration;

use collections::SortedMap;
use protocol::messages::AssignReplicasToDirsRequest;
use protocol::messages::assign_replicas_to_dirs_request::{DirectoryData, PartitionData, TopicData};
use protocol::{ErrorCode, Monotonic, NodeId, TopicIdPartition, Uuid};
use runtime::{Env, Inbox, Post, inbox, lock};

use super::channel::ControllerChannel;
use super::status::Shared;
use crate::throttle::Throttle;

/// The most replicas in one request. Their records must fit into one batch of Kafka's controller.
const REPLICAS_MAX: usize = 2_000;

/// The pause after a refusal.
const RETRY: Duration = Duration::from_millis(500);

/// The way to the task, which begins with the first assignment.
#[derive(Debug)]
pub struct Assignments {
    post: Post<(TopicIdPartition, Uuid)>,
    unstarted: Mutex<Option<Sender>>,
}

#[derive(Debug)]
struct Sender {
    node: NodeId,
    shared: Shared,
    channel: ControllerChannel,
    inbox: Inbox<(TopicIdPartition, Uuid)>,
}

impl Assignments {
    pub fn new(node: NodeId, shared: Shared, channel: ControllerChannel) -> Self {
        let (post, inbox) = inbox(usize::MAX);
        Self { post, unstarted: Mutex::new(Some(Sender { node, shared, channel, inbox })) }
    }

    pub fn send(&self, env: &Env, partition: TopicIdPartition, directory: Uuid) {
        self.post.post((partition, directory));
        if let Some(sender) = lock(&self.unstarted).take() {
            env.spawn_detached("assign-directories", sender.run(env.clone()));
        }
    }
}

impl Sender {
    async fn run(mut self, env: Env) {
        let mut waiting = SortedMap::new();
        let mut warning = Throttle::default();
        loop {
            if waiting.is_empty() {
                let Some((partition, directory)) = self.inbox.recv().await else { return };
                waiting.insert(partition, directory);
            }
            while let Some((partition, directory)) = self.inbox.try_recv() {
                waiting.insert(partition, directory);
            }
            let request = self.request(&waiting);
            let not_controller = ErrorCode::NotController.code();
            let problem = match self.channel.ask(&request, Monotonic::NEVER, |it| it.error_code == not_controller).await
            {
                // The error of a partition means that this broker no longer has the replica.
                Ok(response) if response.error_code == 0 => {
                    for _ in 0..waiting.len().min(REPLICAS_MAX) {
                        waiting.pop_first();
                    }
                    continue;
                }
                Ok(response) => ErrorCode::from_code(response.error_code).name().to_owned(),
                Err(error) => error.to_string(),
            };
            if warning.allows(env.mono()) {
                tracing::warn!(%problem, "the controller has not yet accepted the assignment of replicas to log directories");
            }
            env.sleep(RETRY).await;
        }
    }

    fn request(&self, waiting: &SortedMap<TopicIdPartition, Uuid>) -> AssignReplicasToDirsRequest {
        let mut by_directory: SortedMap<Uuid, SortedMap<Uuid, Vec<PartitionData>>> = SortedMap::new();
        for (id, directory) in waiting.iter().take(REPLICAS_MAX) {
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
        let broker_epoch = self.shared.status().epoch.0;
        AssignReplicasToDirsRequest { broker_id: self.node.0, broker_epoch, directories, ..Default::default() }
    }
}
