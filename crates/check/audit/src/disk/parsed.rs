//! The logs that C-DISK has read, for the checks that come after it. So each disk is parsed once.

use std::cell::RefCell;
use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use history::{Setup, hosts};
use protocol::TopicPartition;
use runtime::Damage;

use crate::disk::reader::{self, ReplicaLog};
use crate::run_end::HostDisk;

/// The logs of a disk.
#[derive(Debug)]
pub(crate) struct Logs {
    pub sound: Vec<ReplicaLog>,
    /// Those that a fault has damaged.
    pub damaged: Vec<ReplicaLog>,
}

impl Logs {
    pub(crate) fn of(disk: &HostDisk, logs: Vec<ReplicaLog>) -> Self {
        let partitions = damaged_partitions(disk);
        let (damaged, sound) = logs.into_iter().partition(|log| partitions.contains(&log.partition));
        Self { sound, damaged }
    }
}

/// By host: the logs of a disk that is being checked, before a start or at the end.
#[derive(Default)]
pub(crate) struct ParsedDisks(RefCell<SortedMap<Arc<str>, Arc<Logs>>>);

impl ParsedDisks {
    pub(crate) fn put(&self, disk: &HostDisk, logs: Vec<ReplicaLog>) -> Arc<Logs> {
        let logs = Arc::new(Logs::of(disk, logs));
        self.0.borrow_mut().insert(Arc::clone(&disk.host), Arc::clone(&logs));
        logs
    }

    /// Parses the disk unless another check has done so.
    pub fn get(&self, disk: &HostDisk, setup: &Setup) -> Arc<Logs> {
        let known = self.0.borrow().get(&disk.host).cloned();
        known.unwrap_or_else(|| self.put(disk, reader::logs(&disk.files, setup)))
    }

    /// The run goes on, so the disks will change.
    pub fn clear(&self) {
        self.0.borrow_mut().clear();
    }
}

/// The partitions with a damaged file. What a failed fsync dropped does not count: the broker knew of the error and
/// must not have reported the data as durable.
pub(crate) fn damaged_partitions(disk: &HostDisk) -> SortedSet<TopicPartition> {
    unreported(disk).filter_map(|damage| hosts::partition_of_file(&damage.path)).collect()
}

/// Damage that no error reported to the broker.
pub(crate) fn unreported(disk: &HostDisk) -> impl Iterator<Item = &Damage> {
    disk.damage.iter().filter(|damage| damage.word != "fsync_error")
}
