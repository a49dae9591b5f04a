//! A file whose bytes a fault has changed: to what it belongs, and when a broker reads it.
//!
//! Damage explains nothing until those bytes are read. It ends when the file is written anew or removed, which
//! [`HostDisk::damage`] shows at each start of a process.

use check::Reason;
use history::hosts::partition_of_file;
use protocol::{Offset, TopicPartition};

use crate::run_end::HostDisk;

pub(crate) const DAMAGED: Reason = Reason::excuse("a fault had damaged a file that was read");
pub(crate) const DISK_FAILED: Reason = Reason::excuse("an operation of the disk had failed");
pub(crate) const CUT_IN_GAP: Reason = Reason::excuse("the log was cut where compaction had left a gap");

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum DamagedFile {
    OfLog(TopicPartition, LogFile),
    /// A checkpoint or a marker. It is read when a process starts.
    BesideLogs,
    /// Nobody reads it again, like the files of a log that was set aside.
    Unused,
}

/// A file in the directory of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LogFile {
    /// The batches from this offset on.
    Segment(Offset),
    /// An index of that segment.
    Index(Offset),
    Producers,
    Epochs,
    Other,
}

impl DamagedFile {
    /// A file that will be renamed counts as the one that it becomes.
    pub(crate) fn at(path: &str) -> Self {
        if path.ends_with(".deleted") {
            return Self::Unused;
        }
        let Some((_, name)) = path.rsplit_once('/') else { return Self::BesideLogs };
        let Some(partition) = partition_of_file(path) else { return Self::Unused };
        let file = match (base_offset(path), name.split('.').nth(1)) {
            (Some(base), Some("log")) => LogFile::Segment(base),
            (Some(base), Some("index" | "timeindex" | "txnindex")) => LogFile::Index(base),
            (Some(_), Some("snapshot")) => LogFile::Producers,
            _ if name.starts_with("leader-epoch-checkpoint") => LogFile::Epochs,
            _ => LogFile::Other,
        };
        Self::OfLog(partition, file)
    }

    /// Whether the replica of a partition may read it from now on. An open log has all else in memory.
    pub(crate) fn is_read_by(&self, partition: &TopicPartition, is_open: bool) -> bool {
        match self {
            Self::OfLog(own, LogFile::Segment(_) | LogFile::Producers) => own == partition,
            Self::OfLog(own, _) => own == partition && !is_open,
            Self::BesideLogs => !is_open,
            Self::Unused => false,
        }
    }
}

/// Whether a process that starts on this disk may read damaged bytes for its replica of a partition.
pub(crate) fn has_damaged_log(disk: &HostDisk, partition: &TopicPartition) -> bool {
    disk.damage.iter().any(|damage| DamagedFile::at(&damage.path).is_read_by(partition, false))
}

/// The offset in the name of a file.
pub(crate) fn base_offset(path: &str) -> Option<Offset> {
    path.rsplit('/').next()?.split('.').next()?.parse().ok().map(Offset)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_log_reads_only_its_segments_and_snapshots() {
        let own = TopicPartition::new("orders", 0);
        for (path, readers) in [
            ("orders-0/07.log", [true, true]),
            ("orders-0/07.log.swap", [true, true]),
            ("orders-0/07.snapshot", [true, true]),
            ("orders-0/07.txnindex", [true, false]),
            ("orders-0/leader-epoch-checkpoint", [true, false]),
            ("replication-offset-checkpoint", [true, false]),
            ("orders-0/07.log.deleted", [false, false]),
            ("reserve-00.deleted", [false, false]),
            ("orders-0.1f-delete/07.log", [false, false]),
            ("orders-1/07.log", [false, false]),
        ] {
            assert_eq!([false, true].map(|is_open| DamagedFile::at(path).is_read_by(&own, is_open)), readers, "{path}");
        }
    }
}
