//! In which log directory each replica of a shard is, what the controller believes of that, and which are offline.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use log::copies::{CopyKind, ReplicaCopy, Unseen, choose};
use metadata::Image;
use metadata::directory::{LOST, MIGRATING, UNASSIGNED, mark_missing};
use protocol::{TopicIdPartition, TopicPartition, Uuid};
use replication::Event;
use runtime::Fact;
use storage::{original_partition, partition_dir};
use tokio::sync::oneshot;

use super::checkpoint::Report;
use super::message::owner;
use super::opening::Disposal;
use super::state::{MoveStage, ReplicaMove, Shard, Slot};
use crate::quorum::METADATA_TOPIC;

/// The directory of a log or of a future log, as the last process has left it.
struct Found {
    directory: usize,
    dir: String,
    topic_id: Option<Uuid>,
    /// Whether it has records but no topic id.
    is_nameless: bool,
    kind: CopyKind,
}

/// What a start has found of a replica.
enum Choice {
    Log {
        directory: usize,
        kind: CopyKind,
    },
    NoLog,
    /// The replica is offline, or has a log without a topic id, which the sweep examines.
    Undecided,
}

impl Shard {
    /// Decides for each replica which of the directories that the last process has left is its log. Afterwards each
    /// name has at most one place.
    pub fn choose_copies(&mut self, image: &Image) {
        let mut all = self.found_copies();
        for topic in image.topics() {
            for (partition, registration) in &topic.partitions {
                let Some(assigned) = registration.directory_of(self.ctx.node) else { continue };
                if owner(&topic.name, *partition, self.count) == self.index {
                    let name = TopicPartition::new(topic.name.clone(), *partition);
                    let copies = all.remove(&name).unwrap_or_default();
                    let id = TopicIdPartition { topic_id: topic.id, partition: *partition };
                    let is_missing = match self.choose_copy(id, &name, assigned, copies) {
                        Choice::NoLog => self.may_have_had_log(&name, assigned),
                        Choice::Log { directory, kind } => self.may_be_outdated(directory, kind, assigned),
                        Choice::Undecided => false,
                    };
                    if is_missing
                        && self.ctx.directories.can_assign(image)
                        && !instrument::planted!(unmounted_disk_leads)
                    {
                        self.placement.missing.insert(id);
                    }
                }
            }
        }
        for (name, copies) in all {
            self.dispose_of(&name, copies, Disposal::Now);
        }
    }

    fn found_copies(&self) -> SortedMap<TopicPartition, Vec<Found>> {
        let directories = &self.ctx.directories.all;
        let retired: SortedSet<&String> = directories.iter().flat_map(|it| &it.storage.startup.to_delete).collect();
        let mut all: SortedMap<TopicPartition, Vec<Found>> = SortedMap::new();
        for (directory, opened) in directories.iter().enumerate() {
            for log in &opened.storage.startup.partitions {
                let found = Found {
                    directory,
                    dir: log.dir.clone(),
                    topic_id: log.topic_id,
                    is_nameless: log.is_nameless,
                    kind: CopyKind::Current,
                };
                all.entry(log.partition.clone()).or_default().push(found);
            }
            for future in opened.storage.dir.futures() {
                let kind =
                    if retired.contains(&future.retired_original()) { CopyKind::Complete } else { CopyKind::Future };
                let found =
                    Found { directory, dir: future.dir.clone(), topic_id: future.topic_id, is_nameless: false, kind };
                all.entry(future.partition.clone()).or_default().push(found);
            }
        }
        // The metadata log of the quorum belongs to no shard.
        all.retain(|name, _| {
            name.topic != METADATA_TOPIC && owner(&name.topic, name.partition, self.count) == self.index
        });
        all
    }

    /// Whether a `-delete` directory may be the retired original of a copy on a disk that could not be opened. A later
    /// start needs it as the proof that the copy is complete.
    pub fn may_prove_unseen_copy(&self, image: &Image, deleted: &str) -> bool {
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

    fn choose_copy(
        &mut self,
        id: TopicIdPartition,
        name: &TopicPartition,
        assigned: Uuid,
        copies: Vec<Found>,
    ) -> Choice {
        let directories = Arc::clone(&self.ctx.directories);
        let index = directories.all.iter().position(|it| assigned == it.id || assigned == mark_missing(it.id));
        let unseen = if directories.unopened == 0 {
            Unseen::Nothing
        } else if index.is_some() || [MIGRATING, UNASSIGNED, LOST].contains(&assigned) {
            Unseen::SomeDirectory
        } else {
            Unseen::AssignedDirectory
        };
        let (mut own, mut rest): (Vec<_>, Vec<_>) = copies.into_iter().partition(|it| it.topic_id == Some(id.topic_id));
        // The metadata forget the directory of a future log when its replica goes offline.
        let is_assigned = |it: &Found| Some(it.directory) == index || assigned == LOST && it.kind == CopyKind::Future;
        let candidates: Vec<_> = own.iter().map(|it| ReplicaCopy::new(it.kind, is_assigned(it))).collect();
        let has_nameless = rest.iter().any(|it| it.is_nameless);
        let mut choice = if has_nameless && index.is_some() { Choice::Undecided } else { Choice::NoLog };
        let futures = match choose(&candidates, unseen) {
            Err(why) => {
                tracing::error!(partition = %name, "offline, the other partitions are served: {why}");
                self.take_offline(id, name);
                return Choice::Undecided;
            }
            // A part of a copy may be all that is left of the replica.
            Ok(None) => Disposal::Stray,
            Ok(Some(chosen)) => {
                let chosen = own.remove(chosen);
                choice = Choice::Log { directory: chosen.directory, kind: chosen.kind };
                self.place(name, chosen.directory);
                if chosen.kind != CopyKind::Current {
                    self.placement.promotions.insert(name.clone(), chosen.dir);
                }
                if let Some(future) = own.iter().find(|it| it.kind == CopyKind::Future) {
                    // Any other replica would fetch the missing records from its leader.
                    let state = self.image.as_ref().and_then(|image| image.partition(id));
                    if Some(future.directory) == index && state.is_none_or(|state| state.leader.is_none()) {
                        instrument::guards::acted("interrupted-move", name);
                    }
                    self.placement.wishes.insert(id, future.directory);
                }
                Disposal::Now
            }
        };
        rest.append(&mut own);
        self.dispose_of(name, rest, futures);
        choice
    }

    /// Takes copies out of service. If the name has no place, one log gets it, and the sweep examines that log.
    fn dispose_of(&mut self, name: &TopicPartition, copies: Vec<Found>, futures: Disposal) {
        if !self.placement.places.contains_key(name)
            && let Some(log) = copies.iter().find(|copy| copy.kind == CopyKind::Current)
        {
            self.place(name, log.directory);
        }
        for Found { directory, dir, kind, .. } in copies {
            let is_at_place = self.placement.places.get(name) == Some(&directory);
            if kind != CopyKind::Current {
                self.discard(name.clone(), directory, dir, futures);
            } else if !is_at_place || self.placement.promotions.contains_key(name) {
                tracing::warn!(partition = %name, "log renamed as a stray: another directory has the replica");
                self.admission.taken_over(name, directory);
                self.discard(name.clone(), directory, partition_dir(name), Disposal::Stray);
            }
        }
    }

    pub fn place(&mut self, name: &TopicPartition, directory: usize) {
        let former = self.placement.places.insert(name.clone(), directory);
        self.ctx.directories.recount(former, Some(directory));
    }

    /// The directory of a replica. A new one gets it now.
    pub fn directory_for(&mut self, id: TopicIdPartition, name: &TopicPartition) -> usize {
        if let Some(directory) = self.placement.places.get(name) {
            return *directory;
        }
        let assigned = self.assigned_directory(id).and_then(|it| self.ctx.directories.with_id(it));
        let directory = self.ctx.directories.place_new(self.placement.wishes.remove(&id).or(assigned));
        self.placement.places.insert(name.clone(), directory);
        directory
    }

    pub fn report_place(&self, id: TopicIdPartition, name: &TopicPartition, directory: usize) {
        if self.ctx.env.observed() {
            let directory = self.ctx.directories.all[directory].name.clone();
            self.ctx.env.report(Fact::ReplicaPlaced { partition: name.clone(), topic_id: id.topic_id, directory });
        }
    }

    /// Takes a log out of the checkpoints of a directory that does not have it.
    pub fn forget_offsets(&self, directory: usize, name: &TopicPartition) {
        self.checkpoints[directory].post(Report::Gone(name.clone(), oneshot::channel().0));
    }

    /// The directory that the metadata name for this broker's replica.
    pub fn assigned_directory(&self, id: TopicIdPartition) -> Option<Uuid> {
        self.image.as_ref()?.partition(id)?.directory_of(self.ctx.node)
    }

    /// Corrects the directory that the metadata name for a replica. A move that waits for them goes on if it is right.
    pub fn align(&mut self, id: TopicIdPartition) {
        let (Some(image), Some(assigned)) = (&self.image, self.assigned_directory(id)) else { return };
        let directories = &self.ctx.directories;
        let index = directories.with_id(assigned);
        let is_known = image.version().has_directories();
        let is_forgotten = instrument::planted!(failed_move_stays_assigned) && index.is_some();
        let wanted = match (self.slots.get(&id), self.placement.moves.get_mut(&id)) {
            _ if self.placement.missing.contains(&id) => mark_missing(assigned),
            _ if self.placement.offline.contains(&id) => {
                let passes_for_online = match index {
                    Some(index) => !directories.is_offline(index),
                    None => [MIGRATING, UNASSIGNED].contains(&assigned),
                };
                if passes_for_online && !is_forgotten { LOST } else { assigned }
            }
            (_, Some(ReplicaMove { to, stage: MoveStage::Announced(waiting), .. })) => {
                if (index == Some(*to) || !is_known)
                    && let Some(reply) = waiting.take()
                {
                    _ = reply.send(());
                }
                directories.all[*to].id
            }
            (_, Some(ReplicaMove { stage: MoveStage::Switching { .. }, .. })) => assigned,
            (Some(Slot::Open(hosted, _)), _) if !is_forgotten => directories.all[hosted.place.directory].id,
            _ => assigned,
        };
        if wanted != assigned && is_known {
            directories.assign(id, wanted);
        }
    }

    pub fn align_all(&mut self) {
        for id in Vec::from_iter(self.slots.keys().copied()) {
            self.align(id);
        }
    }

    /// Takes the replicas of a failed directory offline, and calls off the moves to it.
    pub fn directory_failed(&mut self, directory: usize) {
        self.admission.give_up(directory);
        for id in Vec::from_iter(self.slots.keys().copied()) {
            if let Some(Slot::Open(hosted, _)) = self.slots.get(&id)
                && hosted.place.directory == directory
            {
                let name = hosted.name.clone();
                self.take_offline(id, &name);
            } else if self.placement.moves.get(&id).is_some_and(|present| present.to == directory) {
                self.cancel_move(id);
            }
        }
    }

    /// Stops serving a replica until the next start, and leaves its files alone.
    pub fn take_offline(&mut self, id: TopicIdPartition, name: &TopicPartition) {
        if self.placement.offline.insert(id) {
            self.ctx.env.report(Fact::ReplicaOffline { partition: name.clone(), topic_id: id.topic_id });
        }
        match self.slots.insert(id, Slot::Failed) {
            Some(Slot::Open(mut hosted, waiting)) => {
                self.unhost(&mut hosted, Event::LogFailed);
                self.again(waiting);
            }
            Some(Slot::Opening { waiting, .. }) => self.again(waiting),
            Some(Slot::Failed) | None => {}
        }
        self.cancel_move(id);
        self.align(id);
    }
}
