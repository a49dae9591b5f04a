//! The offsets that a node's process may have loaded from damaged checkpoint files.

use std::collections::BTreeMap;

use collections::{SortedMap, SortedSet};
use protocol::{Offset, TopicPartition};

use crate::disk::reader::checkpointed;
use crate::host_disk::HostDisk;

pub const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
pub const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
pub const LOG_STARTS: &str = "log-start-offset-checkpoint";
const FILES: [&str; 4] = [HIGH_WATERMARKS, RECOVERY_POINTS, LOG_STARTS, "cleaner-offset-checkpoint"];

#[derive(Default)]
pub struct MisreadCheckpoints {
    /// The offsets that may stem from corrupt bytes, by file and by the partition's client name.
    entries: SortedMap<&'static str, BTreeMap<TopicPartition, Offset>>,
    /// The files that were damaged while the process was starting, so that it is not known what the process read.
    unknown_files: SortedSet<&'static str>,
}

impl MisreadCheckpoints {
    /// Reads the checkpoints with which a process is about to start. An undamaged file can still have a wrong entry,
    /// because the previous process may have copied that entry from a damaged file.
    pub fn before_start(&mut self, disk: &HostDisk) {
        let unseen = std::mem::take(&mut self.unknown_files);
        for file in FILES {
            if unseen.contains(file) || disk.damage.iter().any(|damage| damage.path == file) {
                self.entries.insert(file, checkpointed(&disk.files, file));
            } else if let Some(entries) = self.entries.get_mut(file) {
                let stored = checkpointed(&disk.files, file);
                entries.retain(|partition, offset| stored.get(partition) == Some(offset));
            }
        }
    }

    /// Notes that a fault damaged a file after the process started, but perhaps before the process read the file.
    pub(crate) fn note_damage_during_start(&mut self, path: &str) {
        self.unknown_files.extend(FILES.into_iter().find(|file| *file == path));
    }

    /// The highest offset that the process may have read for a partition from corrupt bytes of a checkpoint file.
    pub(crate) fn highest_misread_offset(&self, file: &str, partition: &TopicPartition) -> Option<Offset> {
        if self.unknown_files.contains(file) {
            return Some(Offset(i64::MAX));
        }
        self.entries.get(file)?.get(partition).copied()
    }
}
