//! The files to which a drawn fault of a disk may be narrowed.

use crate::generate::dice::Dice;

/// The files of work that no request waits for.
pub(crate) const BACKGROUND: &[&str] = &[
    // The cleaner.
    "*.cleaned",
    "*.swap",
    // The deletion of segments and of replicas.
    "*.deleted",
    "*-delete",
    // Flushes, and reads of old records.
    "*.log",
    "*index",
    // Snapshots of producers and of the metadata, and checkpoints.
    "*.snapshot*",
    "*.checkpoint*",
    "*-checkpoint*",
    // The logs of coordinators and of the quorum.
    "__consumer_offsets-*/*",
    "__transaction_state-*/*",
    "__cluster_metadata-0/*",
];

/// Files that are read when a process starts, or when a replica is cut or begins to lead.
pub(crate) const READ: &[&str] = &[
    "*.log",
    "*index",
    "*.snapshot",
    "*.checkpoint",
    "*-checkpoint",
    "__consumer_offsets-*/*",
    "__transaction_state-*/*",
    "__cluster_metadata-0/*",
];

/// Files that a start reads, by their kind.
pub(crate) const DAMAGED: &[&str] = &[
    "*.log",
    "*.log",
    "*.index",
    "*.index",
    "*.timeindex",
    "*.txnindex",
    "*.snapshot",
    "*.snapshot",
    "*.checkpoint",
    "*-offset-checkpoint",
    "leader-epoch-checkpoint",
    "partition.metadata",
    "meta.properties",
    ".kafka_cleanshutdown",
    "quorum-state",
];

/// Files that get few of all writes.
pub(crate) const WRITTEN: &[&str] = &[
    "*.cleaned",
    "*.swap",
    "*.deleted",
    "*-delete",
    "*index",
    "*.snapshot*",
    "*.checkpoint*",
    "*-checkpoint*",
    "leader-epoch-checkpoint*",
    "partition.metadata*",
    "quorum-state*",
    "__consumer_offsets-*/*",
    "__transaction_state-*/*",
    "__cluster_metadata-0/*",
];

/// Every second time one of these patterns.
pub(crate) fn sometimes(patterns: &[&'static str], dice: &mut Dice) -> Option<&'static str> {
    dice.one_in(2).then(|| *dice.pick(patterns))
}
