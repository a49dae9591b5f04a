//! Nodes, hosts and processes.
//!
//! A *node* is a `node.id`, a *host* is a machine with its disks, and a *process* is one start of a broker on a host.
//! They differ when a duplicate broker starts: `b1` and `b1-twin` then run two processes with the same id. The process
//! that has registered last *acts as the node*. The other process is *superseded*, and its events change the state of
//! its host but of no replica.

pub(crate) mod coordinator;
pub(crate) mod disks;
pub(crate) mod host;
pub(crate) mod limits;
pub(crate) mod misread;
pub(crate) mod process;
pub(crate) mod takeovers;
pub(crate) mod voter;
pub(crate) mod waiting;

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use history::hosts::partition_of_file;
use history::topics::name_of;
use protocol::run_time::Time;
use protocol::{NodeId, Offset, Str, TopicPartition};

use crate::by_partition::ByPartition;
use crate::disk::damage::{DamagedFile, parse_base_offset};
use crate::disk::parsed::silent_damage;
use crate::event::Stamped;
use crate::host_disk::HostDisk;
use crate::model::node::limits::Limits;
use crate::model::node::misread::{HIGH_WATERMARKS, LOG_STARTS, MisreadCheckpoints};
use crate::model::node::voter::Voter;
use crate::model::node::waiting::WaitingRequests;
use crate::model::partition::{PartitionId, Partitions};
use crate::model::replica::damage::LogDamage;
use crate::model::track::TrackedValue;

/// The name that clients use for a topic: `orders` for `orders~2`.
pub(crate) fn client_topic(topic: &Str) -> Str {
    let name = name_of(topic);
    if name.len() < topic.len() { name.into() } else { topic.clone() }
}

/// The name that clients use for a partition.
pub fn client_name(partition: &TopicPartition) -> TopicPartition {
    TopicPartition::new(client_topic(&partition.topic), partition.partition)
}

pub struct Node {
    pub id: NodeId,
    /// The host of the process that acts as the node.
    pub host: Arc<str>,
    /// When that process began to act as the node; `Time::NEVER` after the process has ended.
    pub started_at: Time,
    pub limits: Option<Limits>,
    /// Maps the client name of each replica on this node to its partition. The names differ for a recreated topic.
    pub partitions: ByPartition<PartitionId>,
    pub voter: Voter,
    /// The offset of the node's metadata image.
    pub image_offset: TrackedValue<Offset>,
    pub waiting_requests: WaitingRequests,
    pub misread_checkpoints: MisreadCheckpoints,
    /// Whether the process has opened a log, and so has read the checkpoints.
    pub has_opened_log: bool,
    /// When a coordinator on this node last rejected a change because its records were too large.
    pub write_too_large_at: Option<Time>,
}

impl Node {
    /// Creates the node that reported `event`.
    pub fn new(event: &Stamped, limits: &SortedMap<NodeId, Limits>) -> Self {
        Self {
            id: event.node,
            host: Arc::clone(&event.host),
            started_at: Time::ZERO,
            limits: limits.get(&event.node).copied(),
            partitions: ByPartition::default(),
            voter: Voter::default(),
            image_offset: TrackedValue::new(Offset::ZERO),
            waiting_requests: WaitingRequests::default(),
            misread_checkpoints: MisreadCheckpoints::default(),
            has_opened_log: false,
            write_too_large_at: None,
        }
    }

    /// Replaces the known damaged files by those on the disk with which a process is about to start.
    pub fn before_start(&mut self, disk: &HostDisk, partitions: &mut Partitions) {
        self.misread_checkpoints.before_start(disk);
        let stored: SortedSet<_> = disk.files.keys().filter_map(|path| partition_of_file(path)).collect();
        for replica in partitions.replicas_on(self.id) {
            if stored.contains(&replica.partition) {
                replica.damage.forget_files();
            } else {
                replica.damage = LogDamage::default();
            }
        }

        for damage in silent_damage(disk) {
            if let DamagedFile::InLog(partition, file) = DamagedFile::from_path(&damage.path) {
                let id = partitions.ensure_id(&partition);
                self.assign_replica(id, partitions);
                partitions[id].ensure_replica(self.id).damage.add_found_at_start(file, damage, disk);
            }
        }
    }

    /// Gives the node a replica of this partition, in place of any replica of another topic with the same name.
    pub(crate) fn assign_replica(&mut self, id: PartitionId, partitions: &mut Partitions) {
        let assigned = self.partitions.get_or_insert_with(&client_name(&partitions[id].name), || id);
        if *assigned != id {
            partitions.replace_replica(self.id, std::mem::replace(assigned, id), id);
        }
    }

    /// Notes that a fault has corrupted a file. `next` is the following file of the same kind, such as the next
    /// segment.
    pub(crate) fn note_damaged_file(&mut self, path: &str, next: Option<&str>, partitions: &mut Partitions) {
        let file = DamagedFile::from_path(path);
        match &file {
            DamagedFile::InLog(partition, of_log) => {
                if let Some(id) = self.partitions.get(partition)
                    && let Some(replica) = partitions[*id].replicas.get_mut(&self.id)
                    && file.is_read_by(partition, replica.is_open)
                {
                    replica.damage.add(*of_log, next.and_then(parse_base_offset));
                }
            }
            DamagedFile::TopLevel if !self.has_opened_log && self.started_at != Time::NEVER => {
                self.misread_checkpoints.note_damage_during_start(path);
            }
            DamagedFile::TopLevel | DamagedFile::Unused => {}
        }
    }

    /// The highest high watermark that a damaged checkpoint can give to a log that was just opened with `start..end`.
    pub(crate) fn misread_high_watermark(
        &self,
        partition: &TopicPartition,
        start: Offset,
        end: Offset,
    ) -> Option<Offset> {
        let misread = |file| self.misread_checkpoints.highest_misread_offset(file, &client_name(partition));
        let from_high_watermarks = misread(HIGH_WATERMARKS).map(|offset| offset.min(end));
        let from_log_starts = misread(LOG_STARTS).map(|offset| offset.min(start));
        from_high_watermarks.max(from_log_starts)
    }
}
