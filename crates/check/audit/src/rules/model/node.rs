//! A node: its present process, its replicas, and the damage on its disk.

use std::sync::Arc;

use collections::SortedSet;
use history::hosts::partition_of_file;
use history::topics::name_of;
use protocol::run_time::Time;
use protocol::{NodeId, Offset, Str, TopicPartition};

use crate::by_partition::ByPartition;
use crate::damage::{DamagedFile, base_offset};
use crate::disk::parsed::unreported;
use crate::event::Stamped;
use crate::rules::model::damage::LogDamage;
use crate::rules::model::limits::Limits;
use crate::rules::model::misread::{HIGH_WATERMARKS, LOG_STARTS, MisreadCheckpoints};
use crate::rules::model::replica::Replica;
use crate::rules::model::track::Track;
use crate::rules::model::voter::Voter;
use crate::rules::model::waiting::Waiting;
use crate::run_end::HostDisk;

/// The name that clients use for a topic.
pub fn client_topic(topic: &Str) -> Str {
    let name = name_of(topic);
    if name.len() < topic.len() { name.into() } else { topic.clone() }
}

/// The name that clients use for a partition.
pub fn client_name(partition: &TopicPartition) -> TopicPartition {
    TopicPartition::new(client_topic(&partition.topic), partition.partition)
}

pub struct Node {
    pub id: NodeId,
    /// The host of the process that is the node.
    pub host: Arc<str>,
    /// When that process became the node; `Time::NEVER` after its end.
    pub started_at: Time,
    pub limits: Option<Limits>,
    /// By the names that clients use.
    pub replicas: ByPartition<Replica>,
    pub voter: Voter,
    /// The offset of its metadata image.
    pub image: Track<Offset>,
    pub waiting: Waiting,
    pub checkpoints: MisreadCheckpoints,
    /// Whether its process has opened a log, and so has read the checkpoints.
    pub has_opened: bool,
    /// When one of its coordinators last refused a change for the size of its records.
    pub too_large_at: Option<Time>,
}

impl Node {
    /// The node of its first event.
    pub fn new(event: &Stamped, limits: Option<Limits>) -> Self {
        Self {
            id: event.node,
            host: Arc::clone(&event.host),
            started_at: Time::ZERO,
            limits,
            replicas: ByPartition::default(),
            voter: Voter::default(),
            image: Track::new(Offset::ZERO),
            waiting: Waiting::default(),
            checkpoints: MisreadCheckpoints::default(),
            has_opened: false,
            too_large_at: None,
        }
    }

    /// Takes the damage that a process finds on its disk, in place of what was known of the files.
    pub fn before_start(&mut self, disk: &HostDisk) {
        self.checkpoints.before_start(disk);
        let stored: SortedSet<_> = disk.files.keys().filter_map(|path| partition_of_file(path)).collect();
        for replica in self.replicas.values_mut() {
            if stored.contains(&replica.partition) {
                replica.damage.forget_files();
            } else {
                replica.damage = LogDamage::default();
            }
        }
        for damage in unreported(disk) {
            if let DamagedFile::OfLog(partition, file) = DamagedFile::at(&damage.path) {
                self.replica_of(&partition).damage.found(file, damage, disk);
            }
        }
    }

    /// Its replica of a partition with the name that checkers use. One of another topic of that name is gone.
    pub fn replica_of(&mut self, partition: &TopicPartition) -> &mut Replica {
        let replica = self.replicas.get_or_insert_with(&client_name(partition), || Replica::new(partition.clone()));
        if replica.partition != *partition {
            replica.partition = partition.clone();
            replica.lose_log();
        }
        replica
    }

    /// A fault has changed bytes of a file. `next` is the file of its kind behind it.
    pub fn damaged(&mut self, path: &str, next: Option<&str>) {
        let file = DamagedFile::at(path);
        match &file {
            DamagedFile::OfLog(partition, of_log) => {
                if let Some(replica) = self.replicas.get_mut(partition)
                    && file.is_read_by(partition, replica.is_open)
                {
                    replica.damage.add(*of_log, next.and_then(base_offset));
                }
            }
            DamagedFile::BesideLogs if !self.has_opened && self.started_at != Time::NEVER => {
                self.checkpoints.damaged(path);
            }
            DamagedFile::BesideLogs | DamagedFile::Unused => {}
        }
    }

    /// The high watermark with which a log that was just opened may begin because of a damaged checkpoint.
    pub fn misread_high_watermark(&self, partition: &TopicPartition, start: Offset, end: Offset) -> Option<Offset> {
        let most = |file| self.checkpoints.most(file, &client_name(partition));
        most(HIGH_WATERMARKS).map(|read| read.min(end)).max(most(LOG_STARTS).map(|read| read.min(start)))
    }
}
