//! Replicas that are marked as missing: a disk is not mounted or was replaced, or the log was removed.
//!
//! An empty log would make the other replicas truncate if it became the leader. The mark prevents every election of
//! the replica, except one that an operator requests when all logs are missing. The [gate](super::gate) has set the
//! marks before a shard sees any metadata, and a mark stays until the replica has its records again:
//!
//! 1. While the partition has no leader, the replica is offline. The mark names the directory that had the log, so a
//!    later start recognizes that log if the directory returns.
//! 2. Once there is a leader, the mark changes to [`COPYING`], which names no directory. Only then is the log created,
//!    so no later start takes a partial copy for the log that has returned.
//! 3. When the log has reached the leader's high watermark, the id of its directory replaces the mark.

use instrument::inject;
use metadata::PartitionRegistration;
use metadata::directory::{COPYING, mark_missing};
use protocol::{TopicIdPartition, TopicPartition, Uuid};
use runtime::Fact;

use super::checkpoint::Report;
use super::state::{Shard, Slot};

/// The mark that a missing replica should have. `assigned` is its current directory id or mark in the metadata.
pub(crate) fn wanted_mark(partition: &PartitionRegistration, assigned: Uuid) -> Uuid {
    if partition.leader.is_none() { mark_missing(assigned) } else { COPYING }
}

impl Shard {
    /// Opens a missing replica if the state of its partition allows it, and otherwise keeps it offline.
    pub(crate) fn update_missing(&mut self, id: TopicIdPartition, name: TopicPartition, state: &PartitionRegistration) {
        let node = self.ctx.node;
        if state.leader == node {
            instrument::sometimes!("missing_log_loss_accepted");
            tracing::warn!(partition = %name, "an unclean election has accepted the loss of the missing log");
            self.placement.missing.remove(&id);
            return self.open(id, name);
        }
        if !state.leader.is_none() && state.directory_of(node) == Some(COPYING) {
            tracing::warn!(partition = %name, leader = state.leader.0, "log missing: copying it from the leader");
            self.placement.missing.remove(&id);
            self.placement.copying.insert(id);
            inject!(empty_replica_unmarked, self.placement.copying.remove(&id));
            return self.open(id, name);
        }

        if self.slots.insert(id, Slot::Failed).is_none() {
            instrument::sometimes!("missing_log_offline");
            if state.leader.is_none() {
                instrument::guards::acted("missing-log", &name);
            }
            self.ctx.env.report(Fact::ReplicaOffline { partition: name.clone(), topic_id: id.topic_id });
            log_missing(&name, state.isr.iter().chain(&state.elr).chain(&state.last_known_elr).any(|it| *it == node));
        }
    }

    /// Removes the mark of a replica whose missing log has been copied from the leader.
    pub(crate) fn unmark_if_copied(&mut self, id: TopicIdPartition) {
        if !self.placement.copying.contains(&id) {
            return;
        }
        let Some(Slot::Open(hosted, _)) = self.slots.get(&id) else { return };

        // The fetch position is known only while no append or truncation is in progress.
        let has_caught_up = match (hosted.fetch_position(), hosted.leader_high_watermark) {
            (Some(position), Some(high_watermark)) => position.offset >= high_watermark,
            _ => false,
        };
        // An operator may have elected the replica. Kafka's controllers also admit it to the ISR despite its mark.
        if has_caught_up || hosted.view.isr.contains(&self.ctx.node) {
            self.placement.copying.remove(&id);
            self.sync_directory_assignment(id);
            self.start_requested_move(id);
        }
    }

    /// Writes a checkpoint into unused directories, so that the next start can tell them from empty mount points. A
    /// node's only directory needs none if the metadata has its id and its metadata log proves that it is in use.
    pub(crate) fn mark_directories_used(&self) {
        let is_only = self.ctx.config.layout().all().count() == 1;
        let is_identified = is_only && self.image.as_ref().is_some_and(|image| image.version().has_directories());
        for (index, directory) in self.ctx.directories.all.iter().enumerate() {
            if directory.is_unused() && (!is_identified || directory.storage.dir.was_found_empty()) {
                self.checkpoints[index].post(Report::InUse);
            }
        }
    }
}

/// Logs an error if the controller could have elected this replica, because only then can it keep its partition
/// offline. Otherwise logs a warning.
fn log_missing(name: &TopicPartition, is_candidate: bool) {
    if !is_candidate {
        return tracing::warn!(partition = %name, "log missing or outdated: it will be copied from the next leader");
    }
    let TopicPartition { topic, partition } = name;
    tracing::error!(
        partition = %name,
        "the log of the last in-sync replica is missing or outdated. Is every disk mounted and in `log.dirs`?\n  if no \
         other replica takes over, bring the disk back and restart, or accept the loss of records with \
         `kafka-leader-election.sh --bootstrap-server HOST:PORT --election-type unclean --topic {topic} \
         --partition {partition}`"
    );
}
