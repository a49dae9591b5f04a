//! A cache of parsed logs. The recovery check (C-DISK) fills it, so that later checks need not parse a disk again.

use std::cell::RefCell;
use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use history::{Setup, hosts};
use protocol::TopicPartition;
use runtime::{Damage, DiskFaultKind};

use crate::disk::producers::Producers;
use crate::disk::reader::{self, ReplicaLog};
use crate::host_disk::HostDisk;

/// The logs of one disk, split by whether a fault has damaged them.
#[derive(Debug)]
pub(crate) struct DiskLogs {
    pub intact: Vec<ReplicaLog>,
    pub damaged: Vec<ReplicaLog>,
}

impl DiskLogs {
    pub(crate) fn split_by_damage(disk: &HostDisk, logs: Vec<ReplicaLog>) -> Self {
        let partitions = damaged_partitions(disk);
        let (damaged, intact) = logs.into_iter().partition(|log| partitions.contains(&log.partition));
        Self { intact, damaged }
    }
}

/// The parsed logs of each host whose disk is being checked, either before a process starts or at the end of the run.
#[derive(Default)]
pub(crate) struct ParsedDisks(RefCell<SortedMap<Arc<str>, Arc<DiskLogs>>>);

impl ParsedDisks {
    pub(crate) fn insert(&self, disk: &HostDisk, logs: Vec<ReplicaLog>) -> Arc<DiskLogs> {
        let logs = Arc::new(DiskLogs::split_by_damage(disk, logs));
        self.0.borrow_mut().insert(Arc::clone(&disk.host), Arc::clone(&logs));
        logs
    }

    /// Returns the logs of a disk, and parses them unless another check has done so.
    pub fn get_or_parse(&self, disk: &HostDisk, setup: &Setup, is_outside: bool) -> Arc<DiskLogs> {
        let known = self.0.borrow().get(&disk.host).cloned();
        let add_expiries =
            |_: &TopicPartition, producers: Producers| producers.expiring(setup.producers_expire_ms.is_some());
        known.unwrap_or_else(|| {
            self.insert(disk, reader::logs_with_expiries(&disk.files, setup, is_outside, add_expiries))
        })
    }

    /// Empties the cache. This is needed before the run continues, because the disks will change.
    pub fn clear(&self) {
        self.0.borrow_mut().clear();
    }
}

/// The partitions that have a silently damaged file.
pub(crate) fn damaged_partitions(disk: &HostDisk) -> SortedSet<TopicPartition> {
    silent_damage(disk).filter_map(|damage| hosts::partition_of_file(&damage.path)).collect()
}

/// The damage that the broker was not told about. Data that a failed fsync dropped does not count: the broker got the
/// error, and must not have reported that data as durable.
pub(crate) fn silent_damage(disk: &HostDisk) -> impl Iterator<Item = &Damage> {
    disk.damage.iter().filter(|damage| damage.fault != DiskFaultKind::SyncError)
}
