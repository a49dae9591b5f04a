//! The log directory of a replica, and whether it is online (KIP-858).
//!
//! A missing log is marked by a reserved form of its directory's id. The mark survives restarts and snapshots without a
//! new record type, and Kafka reads it as an offline directory.

use protocol::{NodeId, Uuid};

use crate::broker::BrokerRegistration;
use crate::partition::PartitionRegistration;

/// The replica is older than the ids of directories. Its broker will report where it is.
pub const MIGRATING: Uuid = Uuid::ZERO;
/// The broker has several directories, and will report which it has chosen.
pub const UNASSIGNED: Uuid = Uuid::from_halves(0, 1);
/// The replica is in some directory that is offline.
pub const LOST: Uuid = Uuid::from_halves(0, 2);

/// The first half of the ids that [`mark_missing`] returns.
const MISSING: [u8; 8] = *b"\0missing";

/// The mark of a missing replica that may have a partial copy of its leader's log. It names no directory.
pub const COPYING: Uuid = Uuid(*b"\0missing\0copying");

/// The id of a replica whose log is missing from `directory`. It keeps the second half of that id, so that a broker
/// recognizes the directory when it returns. To Kafka it is an unknown directory, and therefore offline.
pub fn mark_missing(mut directory: Uuid) -> Uuid {
    directory.0[..MISSING.len()].copy_from_slice(&MISSING);
    directory
}

/// Whether this id is a result of [`mark_missing`].
pub fn is_missing(directory: Uuid) -> bool {
    directory.0.starts_with(&MISSING)
}

impl PartitionRegistration {
    /// Whether the log of a broker's replica is marked as missing.
    pub(crate) fn is_missing_on(&self, node: NodeId) -> bool {
        self.directory_of(node).is_some_and(is_missing)
    }

    /// The directory of a broker's replica; `None` if the broker has no replica.
    pub fn directory_of(&self, node: NodeId) -> Option<Uuid> {
        self.directories.get(self.replicas.iter().position(|replica| *replica == node)?).copied()
    }
}

impl BrokerRegistration {
    /// Whether this broker is known to report the directories of its replicas. Earlier releases have one directory and
    /// report nothing, so their replicas keep the id of a disk that was replaced.
    pub(crate) fn reports_directories(&self) -> bool {
        self.log_dirs.len() > 1 || self.cordoned.is_some()
    }

    /// Whether this is the id of a directory that the broker has not registered, or has reported as failed.
    pub(crate) fn lacks(&self, directory: Uuid) -> bool {
        !self.log_dirs.is_empty()
            && ![MIGRATING, UNASSIGNED].contains(&directory)
            && !self.log_dirs.contains(&directory)
    }

    /// Whether it has a directory that is not among these.
    pub(crate) fn has_directory_outside(&self, directories: &[Uuid]) -> bool {
        self.log_dirs.iter().any(|own| !directories.contains(own))
    }

    /// Whether this broker's replica of a partition is in an offline directory.
    pub(crate) fn has_offline(&self, partition: &PartitionRegistration) -> bool {
        partition
            .directory_of(self.id)
            .is_some_and(|it| it == LOST || is_missing(it) || self.reports_directories() && self.lacks(it))
    }

    /// Whether none of its directories takes new replicas.
    pub(crate) fn is_cordoned(&self) -> bool {
        let Some(cordoned) = &self.cordoned else { return false };
        !self.log_dirs.is_empty() && self.log_dirs.iter().all(|directory| cordoned.contains(directory))
    }
}
