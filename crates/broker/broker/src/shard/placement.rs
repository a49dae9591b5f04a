//! Tracks the log directory of each replica of a shard, keeps the controller's record of it correct (KIP-858), and
//! takes replicas offline.

use std::sync::Arc;

use instrument::inject;
use log::copies::CopyKind;
use metadata::Image;
use metadata::directory::{COPYING, LOST, MIGRATING, UNASSIGNED, is_missing};
use protocol::{TopicIdPartition, TopicPartition, Uuid};
use replication::Event;
use runtime::Fact;
use storage::{original_partition, partition_dir};
use tokio::sync::oneshot;

use super::checkpoint::{Report, names_without_log};
use super::found::Found;
use super::message::owner;
use super::missing::wanted_mark;
use super::opening::Disposal;
use super::state::{MoveStage, ReplicaMove, Shard, Slot};

impl Shard {
    /// Decides for each replica which of the copies found at startup is its log. Afterwards each partition name has at
    /// most one log directory.
    pub(crate) fn choose_copies(&mut self, image: &Image) {
        let mut all = self.ctx.directories.found_copies(&|name| self.owns(name));
        for topic in image.topics() {
            for (partition, registration) in &topic.partitions {
                let Some(assigned) = registration.directory_of(self.ctx.node) else { continue };
                if owner(&topic.name, *partition, self.count) == self.index {
                    let name = TopicPartition::new(topic.name.clone(), *partition);
                    let copies = all.remove(&name).unwrap_or_default();
                    let id = TopicIdPartition { topic_id: topic.id, partition: *partition };
                    let lacks_log = self.choose_copy(id, &name, assigned, copies);
                    if lacks_log && self.ctx.directories.can_assign(image) {
                        self.placement.missing.insert(id);
                    }
                }
            }
        }

        // The remaining copies belong to no replica of this broker.
        for (name, copies) in all {
            self.dispose_of(&name, copies, Disposal::Now);
        }
        self.forget_absent_logs();
    }

    fn owns(&self, name: &TopicPartition) -> bool {
        owner(&name.topic, name.partition, self.count) == self.index
    }

    /// Removes the checkpoint entries of logs that a directory does not contain, before a new log of the same name is
    /// opened. Such a log is either marked as missing by now, or the previous process removed it but could not write
    /// the checkpoints.
    fn forget_absent_logs(&mut self) {
        inject!(stale_checkpoint_entry_kept, return);
        for directory in 0..self.ctx.directories.all.len() {
            for name in names_without_log(&self.ctx.directories.all[directory].storage) {
                if self.owns(&name) {
                    let dir = partition_dir(&name);
                    self.remove_directory(name, directory, dir, Disposal::Now);
                }
            }
        }
    }

    /// Whether a `-delete` directory may be the retired original of a copy on a disk that could not be opened. A later
    /// start needs it as the proof that the copy is complete.
    pub(crate) fn may_prove_unseen_copy(&self, image: &Image, deleted: &str) -> bool {
        let directories = &self.ctx.directories;
        if directories.unopened == 0 {
            return false;
        }
        let Some(name) = original_partition(deleted) else { return false };

        for directory in &directories.all {
            let storage = &directory.storage;
            if storage.startup.partitions.iter().any(|log| log.partition == name)
                || storage.dir.futures().iter().any(|future| future.retired_original() == deleted)
            {
                return false;
            }
        }
        let registration = image.topic_named(&name.topic).and_then(|topic| topic.partitions.get(&name.partition));
        registration.is_some_and(|registration| registration.replicas.contains(&self.ctx.node))
    }

    /// Chooses the log of a replica. Returns whether the replica is marked as missing, and its log has not returned.
    fn choose_copy(&mut self, id: TopicIdPartition, name: &TopicPartition, assigned: Uuid, copies: Vec<Found>) -> bool {
        let directories = Arc::clone(&self.ctx.directories);
        let index = directories.index_of_assigned(assigned);
        let (mut own, mut rest): (Vec<_>, Vec<_>) = copies.into_iter().partition(|it| it.topic_id == Some(id.topic_id));
        // `remove_stray_logs` decides later about a log without a topic id.
        let has_nameless = index.is_some() && rest.iter().any(|it| it.is_nameless);
        let mut lacks_log = is_missing(assigned) && !has_nameless;

        let futures = match directories.choose_among(&own, assigned) {
            Err(why) => {
                tracing::error!(partition = %name, "offline, the other partitions are served: {why}");
                self.take_offline(id, name);
                return false;
            }
            // Keep future logs as strays, because a partial copy may be all that is left of the replica.
            Ok(None) => Disposal::Stray,
            Ok(Some(chosen)) => {
                let chosen = own.remove(chosen);
                lacks_log = directories.may_be_outdated(&chosen, assigned);
                self.place(name, chosen.directory);
                if chosen.kind != CopyKind::Current {
                    self.placement.promotions.insert(name.clone(), chosen.dir);
                }

                // Restart a move that the previous process did not finish.
                if let Some(future) = own.iter().find(|it| it.kind == CopyKind::Future) {
                    // Choosing the original matters only without a leader, from which the missing records could be
                    // fetched.
                    let state = self.image.as_ref().and_then(|image| image.partition(id));
                    if Some(future.directory) == index && state.is_none_or(|state| state.leader.is_none()) {
                        instrument::guards::acted("interrupted-move", name);
                    }
                    self.placement.requested_moves.insert(id, future.directory);
                }
                Disposal::Now
            }
        };

        rest.append(&mut own);
        self.dispose_of(name, rest, futures);
        lacks_log
    }

    /// Removes copies that were not chosen; `futures` says what happens to future logs. If the name has no log
    /// directory yet, one current log is kept for `remove_stray_logs` to examine.
    fn dispose_of(&mut self, name: &TopicPartition, copies: Vec<Found>, futures: Disposal) {
        if !self.placement.places.contains_key(name)
            && let Some(log) = copies.iter().find(|copy| copy.kind == CopyKind::Current)
        {
            self.place(name, log.directory);
        }

        for Found { directory, dir, kind, .. } in copies {
            let is_at_place = self.placement.places.get(name) == Some(&directory);
            if kind != CopyKind::Current {
                self.remove_directory(name.clone(), directory, dir, futures);
            } else if !is_at_place || self.placement.promotions.contains_key(name) {
                tracing::warn!(partition = %name, "log renamed as a stray: another directory has the replica");
                self.admission.forget_stored_log(name, directory);
                self.remove_directory(name.clone(), directory, partition_dir(name), Disposal::Stray);
            }
        }
    }

    pub fn place(&mut self, name: &TopicPartition, directory: usize) {
        let former = self.placement.places.insert(name.clone(), directory);
        self.ctx.directories.update_replica_counts(former, Some(directory));
    }

    /// Returns the log directory of a replica, and chooses one if the replica is new.
    pub(crate) fn directory_for(&mut self, id: TopicIdPartition, name: &TopicPartition) -> usize {
        if let Some(directory) = self.placement.places.get(name) {
            return *directory;
        }
        let assigned = self.assigned_directory(id).and_then(|it| self.ctx.directories.with_id(it));
        let directory = self.ctx.directories.place_new(self.placement.requested_moves.remove(&id).or(assigned));
        self.placement.places.insert(name.clone(), directory);
        directory
    }

    pub(crate) fn report_place(&self, id: TopicIdPartition, name: &TopicPartition, directory: usize) {
        if self.ctx.env.observed() {
            let directory = self.ctx.directories.all[directory].name.clone();
            self.ctx.env.report(Fact::ReplicaPlaced { partition: name.clone(), topic_id: id.topic_id, directory });
        }
    }

    /// Removes a log from the checkpoints of a directory that does not contain it.
    pub(crate) fn forget_offsets(&self, directory: usize, name: &TopicPartition) {
        self.checkpoints[directory].post(Report::Gone(name.clone(), oneshot::channel().0));
    }

    /// The directory id that the metadata has for this broker's replica.
    pub fn assigned_directory(&self, id: TopicIdPartition) -> Option<Uuid> {
        self.image.as_ref()?.partition(id)?.directory_of(self.ctx.node)
    }

    /// Asks the controller to correct the directory id of a replica, if the metadata has the wrong one. A move that
    /// waits for the metadata to name its target continues once it does.
    pub(crate) fn sync_directory_assignment(&mut self, id: TopicIdPartition) {
        let (Some(image), Some(assigned)) = (&self.image, self.assigned_directory(id)) else { return };
        let directories = &self.ctx.directories;
        let index = directories.with_id(assigned);
        let has_directory_ids = image.version().has_directories();

        let wanted = match (self.slots.get(&id), self.placement.moves.get_mut(&id)) {
            _ if self.placement.missing.contains(&id) => {
                image.partition(id).map_or(assigned, |partition| wanted_mark(partition, assigned))
            }
            _ if self.placement.copying.contains(&id) => COPYING,
            _ if self.placement.offline.contains(&id) => {
                // The controller must not consider an offline replica to be in an online directory.
                let appears_online = match index {
                    Some(index) => !directories.is_offline(index),
                    None => [MIGRATING, UNASSIGNED].contains(&assigned),
                };
                inject!(failed_move_stays_assigned if index.is_some(), return);
                if appears_online { LOST } else { assigned }
            }
            (_, Some(ReplicaMove { to, stage: MoveStage::Announced(waiting), .. })) => {
                if (index == Some(*to) || !has_directory_ids)
                    && let Some(reply) = waiting.take()
                {
                    _ = reply.send(());
                }
                directories.all[*to].id
            }
            (_, Some(ReplicaMove { stage: MoveStage::Switching { .. }, .. })) => assigned,
            (Some(Slot::Open(hosted, _)), _) => {
                inject!(failed_move_stays_assigned if index.is_some(), return);
                directories.all[hosted.place.directory].id
            }
            _ => assigned,
        };

        if wanted != assigned && has_directory_ids {
            directories.assign(id, wanted);
        }
    }

    pub(crate) fn sync_directory_assignments(&mut self) {
        for id in Vec::from_iter(self.slots.keys().copied()) {
            self.sync_directory_assignment(id);
        }
    }

    /// Takes the replicas of a failed directory offline, and cancels the moves to it.
    pub(crate) fn directory_failed(&mut self, directory: usize) {
        self.admission.forget_directory(directory);
        for id in Vec::from_iter(self.slots.keys().copied()) {
            if let Some(Slot::Open(hosted, _)) = self.slots.get(&id)
                && hosted.place.directory == directory
            {
                let name = hosted.name.clone();
                self.take_offline(id, &name);
            } else if self.placement.moves.get(&id).is_some_and(|current| current.to == directory) {
                self.cancel_move(id);
            }
        }
    }

    /// Stops serving a replica until the next start, and leaves its files unchanged.
    pub(crate) fn take_offline(&mut self, id: TopicIdPartition, name: &TopicPartition) {
        if self.placement.offline.insert(id) {
            self.ctx.env.report(Fact::ReplicaOffline { partition: name.clone(), topic_id: id.topic_id });
        }
        match self.slots.insert(id, Slot::Failed) {
            Some(Slot::Open(mut hosted, waiting)) => {
                self.shut_down_partition(&mut hosted, Event::LogFailed);
                self.retry_waiting_requests(waiting);
            }
            Some(Slot::Opening { waiting, .. }) => self.retry_waiting_requests(waiting),
            Some(Slot::Failed) | None => {}
        }
        self.cancel_move(id);
        self.sync_directory_assignment(id);
    }
}
