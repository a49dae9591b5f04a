//! Situations of files: each disk fault with each kind of file.

use history::hosts::partition_of_file;
use protocol::topics::METADATA_TOPIC;
use runtime::Observation;

use super::table::{Reached, Table, event};
use crate::event::Stamped;

const METADATA_SEGMENT: &str = "metadata segment";
const COORDINATOR_SEGMENT: &str = "coordinator segment";
const COMPACTION_OUTPUT: &str = "compaction output";

pub(super) const FILES: Table = Table {
    subject: "file",
    events: &[
        event("read_error", &[]),
        event("write_error", &[]),
        event("fsync_error", &[]),
        event("disk_full", &[]),
        event("fsync_lie", &[]),
        event("bit_rot", &[]),
        event("misdirected_write", &[]),
    ],
    // Except for the first three, the kinds of files are suffixes of file names.
    states: &[
        METADATA_SEGMENT,
        COORDINATOR_SEGMENT,
        COMPACTION_OUTPUT,
        ".log",
        ".index",
        ".timeindex",
        ".txnindex",
        ".snapshot",
        ".checkpoint",
        "leader-epoch-checkpoint",
        "partition.metadata",
        "recovery-point-offset-checkpoint",
        "replication-offset-checkpoint",
        "log-start-offset-checkpoint",
        "cleaner-offset-checkpoint",
        "meta.properties",
        ".kafka_cleanshutdown",
        "quorum-state",
    ],
};

pub(super) fn record_event(event: &Stamped, reached: &mut Reached) {
    if let Observation::DiskFault { fault, path, .. } = &event.what
        && let Some(kind) = kind_of(path)
    {
        FILES.record(fault.word(), kind, reached);
    }
}

/// The kind of the file at `path`. A temporary file counts as the file that it will replace.
fn kind_of(path: &str) -> Option<&'static str> {
    if path.ends_with(".cleaned") || path.ends_with(".swap") {
        return Some(COMPACTION_OUTPUT);
    }

    let path = path.trim_end_matches(".tmp").trim_end_matches(".part");
    if path.ends_with(".log")
        && let Some(partition) = partition_of_file(path)
        && partition.topic.starts_with("__")
    {
        return Some(if partition.topic == METADATA_TOPIC { METADATA_SEGMENT } else { COORDINATOR_SEGMENT });
    }
    FILES.states.iter().copied().find(|suffix| path.ends_with(suffix))
}
