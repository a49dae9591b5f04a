//! The offsets that the process of a node takes from damaged checkpoints.

use std::collections::BTreeMap;

use collections::{SortedMap, SortedSet};
use protocol::{Offset, TopicPartition};

use crate::disk::reader::checkpointed;
use crate::run_end::HostDisk;

pub const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
pub const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
pub const LOG_STARTS: &str = "log-start-offset-checkpoint";
const FILES: [&str; 4] = [HIGH_WATERMARKS, RECOVERY_POINTS, LOG_STARTS, "cleaner-offset-checkpoint"];

#[derive(Default)]
pub struct MisreadCheckpoints {
    /// By file, and by the names that clients use.
    entries: SortedMap<&'static str, BTreeMap<TopicPartition, Offset>>,
    /// The files that were damaged during the start, so that nobody saw what the process read.
    unseen: SortedSet<&'static str>,
}

impl MisreadCheckpoints {
    /// A process starts on this disk. The one before may have copied a damaged entry to a sound file.
    pub fn before_start(&mut self, disk: &HostDisk) {
        let unseen = std::mem::take(&mut self.unseen);
        for file in FILES {
            if unseen.contains(file) || disk.damage.iter().any(|damage| damage.path == file) {
                self.entries.insert(file, checkpointed(&disk.files, file));
            } else if let Some(entries) = self.entries.get_mut(file) {
                let stored = checkpointed(&disk.files, file);
                entries.retain(|partition, offset| stored.get(partition) == Some(offset));
            }
        }
    }

    /// A fault damages a file after the start of the process, which may not have read it yet.
    pub fn damaged(&mut self, path: &str) {
        self.unseen.extend(FILES.into_iter().find(|file| *file == path));
    }

    /// The most that the process may have read for a partition from damaged bytes of a file.
    pub fn most(&self, file: &str, partition: &TopicPartition) -> Option<Offset> {
        if self.unseen.contains(file) {
            return Some(Offset(i64::MAX));
        }
        self.entries.get(file)?.get(partition).copied()
    }
}
