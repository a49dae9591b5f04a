//! A broker must host exactly the replicas that its metadata assigns to it, each in the assigned role.

use std::time::Duration;

use collections::SortedMap;
use history::hosts::partition_of;
use protocol::TopicPartition;
use protocol::topics::METADATA_TOPIC;
use runtime::observation::ReplicaRole;

use crate::checks::background::node::{DAMAGED, FILE_DESCRIPTORS_LIMITED, LOG_DIRECTORY_FAILED, Node};
use crate::model::metadata::ExistingPartition;
use crate::model::node::host::directory_of;

history_checks::rules! {
    /// A broker must apply each role change and leader epoch in its metadata.
    ROLE = "work-done/role", "a broker did not become leader or follower as its metadata requires";
    /// Deadline: `log.segment.delete.delay.ms`. Stray directories stay, as in Kafka.
    REPLICA_DIRECTORY = "work-done/replica-directory", "a broker did not delete the directory of a removed replica";
    /// A broker must remove logs that were deleted or moved.
    UNASSIGNED_LOG = "work-done/unassigned-log",
        "a broker kept the log of a partition that is no longer assigned to it";
}

/// Reports each assigned replica whose role or leader epoch differs from the broker's metadata.
pub(crate) fn check_roles_taken(node: &Node<'_>, partitions: &[(TopicPartition, ExistingPartition<'_>)]) {
    let id = node.process.node.0;
    let mut logs = SortedMap::new();
    for log in node.logs.values() {
        logs.insert((log.registered.topic_id, log.partition.partition), log);
    }

    for (partition, ExistingPartition { topic_id, state, changed_offset: changed }) in partitions {
        if !state.replicas.contains(&id) || !node.has_applied(*changed) {
            continue;
        }

        // An offline replica is checked by `storage/directories.rs`.
        if !node.host.directories.is_empty()
            && node.process.directory_failures.offline_replicas.contains(&(*topic_id, partition.partition))
        {
            continue;
        }
        if node.may_keep_lost_replica_offline((*topic_id, partition.partition), state) {
            continue;
        }

        let role = if state.leader == id { ReplicaRole::Leader } else { ReplicaRole::Follower };
        let log = logs.get(&(*topic_id, partition.partition));
        if log.is_some_and(|log| log.is_current() && log.role == role) {
            continue;
        }

        let epoch = state.leader_epoch;
        let topic = node.model.topics.get(topic_id).unwrap_or(&partition.topic);
        let unique_name = TopicPartition::new(topic.clone(), partition.partition);
        let worker = node.worker.on(log.map_or(&unique_name, |log| log.partition)).keyed_by_state(&[changed.0]);
        match log {
            Some(log) => {
                let detail = format_args!("the replica is in epoch {}, but the metadata has epoch {epoch}", log.epoch);
                worker.must_finish(Duration::ZERO, ROLE, detail);
            }
            None => worker
                .exempt_if(node.is_damaged(&directory_of(partition)), DAMAGED)
                .exempt_if(node.host.has_file_limit, FILE_DESCRIPTORS_LIMITED)
                .must_finish(Duration::ZERO, ROLE, format_args!("the broker has not opened the log for epoch {epoch}")),
        }
    }
}

/// Reports each directory that the broker still has to remove. As in Kafka, a `-stray` directory may stay.
pub(crate) fn check_unassigned_logs_removed(node: &Node<'_>) {
    let metadata = &node.model.metadata;
    for (name, directory) in node.directories {
        let worker = node.worker.keyed_by_name(name);
        if name.ends_with("-delete") {
            // After a move between log directories, the `-delete` directory proves to the next process that the copy is
            // complete. An offline replica therefore keeps it.
            worker
                .exempt_if(node.is_of_offline_replica(name), LOG_DIRECTORY_FAILED)
                .not_retried_after_error_in(name)
                .must_finish(node.settings.delete_delay(), REPLICA_DIRECTORY, format_args!("{name} still exists"));
        } else if let Some(partition) = partition_of(name).filter(|it| it.topic != METADATA_TOPIC) {
            let changed = match metadata.partition_by_name(&partition.topic, partition.partition) {
                Some(it) if it.state.replicas.contains(&node.process.node.0) => continue,
                Some(it) => it.changed_offset,
                None => metadata.last_deletion(&partition.topic),
            };
            if node.has_applied(changed) {
                let worker = worker.on(&partition).keyed_by_state(&[directory.files[0].id]);
                worker.must_finish(Duration::ZERO, UNASSIGNED_LOG, format_args!("{name} still exists"));
            }
        }
    }
}
