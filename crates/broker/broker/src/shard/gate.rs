//! Keeps the shards idle until a controller has recorded which logs this broker lacks.
//!
//! The evidence of a missing log is on the disks: a checkpoint lists a log that is gone, or a directory is empty. Any
//! work of a shard may destroy that evidence, because shards write checkpoints, create logs and remove strays. If the
//! process then ended, the next start would take the replica for a new one, and could lead with an empty log.
//!
//! Shards do nothing before their first image, so the gate holds the images back:
//!
//! 1. It compares the first image with the log directories, and asks the controller to mark each missing replica.
//! 2. It waits for an image that has all these marks. Until then, another start would find the same evidence.
//! 3. It passes that image on. From now on the marks are the evidence: see [`missing`](super::missing).
//!
//! Before `metadata.version` 3.7-IV2 there are no marks. The registration of the broker has removed it from every ISR
//! that has another member, and that is all that a controller can record. So if the broker is the last in-sync replica
//! of a missing log, the gate stays closed and ends the process.

use std::sync::Arc;

use collections::SortedSet;
use instrument::inject;
use log::copies::{CopyKind, Unseen};
use metadata::directory::{LOST, MIGRATING, UNASSIGNED, is_missing};
use metadata::{Delta, Image};
use protocol::{NodeId, Offset, TopicIdPartition, TopicPartition, Uuid};
use runtime::{Env, Fact, FatalError};

use super::directories::{Directories, Directory};
use super::found::Found;
use super::missing::wanted_mark;
use crate::image::ImageChanged;

pub struct Gate {
    env: Env,
    node: NodeId,
    directories: Arc<Directories>,
    state: State,
}

enum State {
    BeforeFirstImage,
    Marking {
        unmarked: SortedSet<TopicIdPartition>,
        /// The changes of all images so far.
        held: Delta,
    },
    Open,
    Refused,
}

impl Gate {
    pub const fn new(env: Env, node: NodeId, directories: Arc<Directories>) -> Self {
        Self { env, node, directories, state: State::BeforeFirstImage }
    }

    /// Takes the next image. Returns the image for the shards, or `None` while the gate is closed.
    pub fn admit(&mut self, changed: &ImageChanged) -> Option<ImageChanged> {
        if matches!(self.state, State::BeforeFirstImage) {
            self.state = self.find_missing_logs(&changed.image);
        }
        let (unmarked, held) = match &mut self.state {
            State::Marking { unmarked, held } => (unmarked, held),
            State::Open => return Some(changed.clone()),
            State::BeforeFirstImage | State::Refused => return None,
        };

        held.changes.extend_from_slice(&changed.delta.changes);
        let assigned = |id: TopicIdPartition| changed.image.partition(id)?.directory_of(self.node);
        unmarked.retain(|id| assigned(*id).is_some_and(|directory| !is_missing(directory)));
        // Request the mark whenever an unmarked partition changes, because the change may have replaced it. The changes
        // of the first image include all partitions.
        for (id, (_, partition)) in changed.delta.partitions() {
            if unmarked.contains(&id)
                && let Some(directory) = assigned(id)
            {
                self.directories.assign(id, wanted_mark(partition, directory));
            }
        }
        if !unmarked.is_empty() {
            return None;
        }

        let first = ImageChanged { image: Arc::clone(&changed.image), delta: Arc::new(std::mem::take(held)) };
        self.state = State::Open;
        Some(first)
    }

    /// Looks for missing logs among the replicas that the first image assigns to this broker.
    fn find_missing_logs(&self, image: &Image) -> State {
        let can_mark = self.directories.can_assign(image);
        let mut found = self.directories.found_copies(&|_| true);
        let mut unmarked = SortedSet::new();
        let mut irreplaceable = Vec::new();
        for topic in image.topics() {
            for (index, partition) in &topic.partitions {
                let Some(assigned) = partition.directory_of(self.node) else { continue };
                let name = TopicPartition::new(topic.name.clone(), *index);
                let copies = found.remove(&name).unwrap_or_default();

                if can_mark && self.lacks_log(&name, topic.id, assigned, copies.as_slice()) {
                    unmarked.insert(TopicIdPartition { topic_id: topic.id, partition: *index });
                }
                // Any directory with that name is accepted, so that an operator can create one to accept the loss.
                if !image.version().has_directories()
                    && partition.isr == [self.node]
                    && copies.is_empty()
                    && self.may_have_had_log(&name, MIGRATING, &copies)
                {
                    irreplaceable.push(name.clone());
                    self.env.report(Fact::ReplicaOffline { partition: name, topic_id: topic.id });
                }
            }
        }

        if !irreplaceable.is_empty() {
            let why = format!(
                "this broker is the last in-sync replica of {}, but no log directory has their logs. Is every disk \
                 mounted?\n  to accept the loss of records, elect other replicas with `kafka-leader-election.sh \
                 --election-type unclean`; for a partition without another replica, create an empty folder of that \
                 name in a log directory",
                Vec::from_iter(irreplaceable.iter().map(storage::partition_dir)).join(", ")
            );
            (self.directories.fatal)(FatalError::new(why).about_logs(irreplaceable));
            return State::Refused;
        }

        inject!(unmounted_disk_leads, unmarked.clear());
        if unmarked.is_empty() { State::Open } else { State::Marking { unmarked, held: Delta::default() } }
    }

    /// Whether a replica may have had records that none of the `copies` with its name contains.
    fn lacks_log(&self, name: &TopicPartition, topic_id: Uuid, assigned: Uuid, copies: &[Found]) -> bool {
        let directories = &self.directories;
        // The replica stays offline in any case, and the metadata keeps the id of its directory for the next start.
        if directories.unseen(assigned) == Unseen::AssignedDirectory {
            return false;
        }

        let own: Vec<Found> = copies.iter().filter(|copy| copy.topic_id == Some(topic_id)).cloned().collect();
        if own.iter().any(|copy| copy.kind != CopyKind::Future) {
            return false;
        }
        // Only the future log of an unfinished move is left.
        if let Ok(Some(_)) = directories.choose_among(&own, assigned) {
            return true;
        }
        // The shard decides whether a log without a topic id belongs to this replica.
        if directories.index_of_assigned(assigned).is_some() && copies.iter().any(|copy| copy.is_nameless) {
            return false;
        }
        self.may_have_had_log(name, assigned, copies)
    }

    /// Whether a replica for which no directory has a log may have had one. Otherwise it is new to this broker.
    fn may_have_had_log(&self, name: &TopicPartition, assigned: Uuid, copies: &[Found]) -> bool {
        let directories = &self.directories;
        for (index, directory) in directories.all.iter().enumerate() {
            let is_of_deleted_topic =
                copies.iter().any(|it| it.directory == index && it.kind == CopyKind::Current && it.topic_id.is_some());
            if directory.storage.startup.high_watermark(name) > Offset::ZERO && !is_of_deleted_topic {
                return true;
            }
        }

        match assigned {
            // Only a broker with several directories gets these ids, so a directory was removed from `log.dirs`.
            LOST | UNASSIGNED if !directories.are_several => true,
            // The controller marks such a replica if a directory was replaced by one with another id.
            UNASSIGNED => directories.all.iter().any(|it| it.is_unused() && it.storage.dir.was_found_empty()),
            LOST | MIGRATING => directories.all.iter().any(Directory::is_unused),
            _ => directories.with_id(assigned).is_none_or(|index| directories.all[index].is_empty()),
        }
    }
}
