//! [`Corruption`]: what a log knows of its corrupt segments, and the empty files that keep it across a restart.
//!
//! | file | meaning |
//! |---|---|
//! | `corrupt-BASE` | This segment must be repaired from another replica |
//! | `rebuild-BASE` | The producer snapshots and transaction indexes from this segment on were derived without a batch |
//!
//! Kafka and earlier releases ignore these files.

use std::io;
use std::ops::Range;

use collections::SortedSet;
use log::LeaderEpochCache;
use protocol::Offset;
use runtime::{Disk, OpenMode};

use crate::names::join;
use crate::verify::Flaw;

/// Whether a corrupt batch of a log can be replaced.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum Redundancy {
    /// The log's owner does not repair it, like the metadata log. Nothing is written about corruption.
    #[default]
    Unmanaged,
    /// The partition has no other replica.
    OnlyReplica,
    /// The partition has other replicas, so recovery keeps a corrupt batch and those behind it for a repair.
    OtherReplicas,
}

#[derive(Debug, Default)]
pub(crate) struct Corruption {
    pub redundancy: Redundancy,
    /// The base offsets of the corrupt segments.
    pub segments: SortedSet<Offset>,
    /// The base offset of the first segment from which the next opening must derive producers and aborted transactions.
    pub rebuild_from: Option<Offset>,
    /// Offsets whose records may belong to an aborted transaction that the log does not know.
    pub undecided: Option<Range<Offset>>,
    /// Whether another replica has shown that the leader epoch checkpoint is wrong.
    pub has_wrong_epochs: bool,
    /// Whether the owner has given up waiting for a repair.
    pub is_overdue: bool,
}

impl Corruption {
    /// Notes a corrupt segment. Returns the marker that must be written.
    pub(crate) fn note_segment(&mut self, base: Offset) -> Option<Marker> {
        let is_new = self.segments.insert(base);
        (is_new && self.redundancy == Redundancy::OtherReplicas).then_some(Marker::Corrupt(base))
    }

    /// Notes that the producers were derived without a batch of this segment. Returns the marker that must be written.
    pub(crate) fn note_misread(&mut self, base: Offset, undecided: Range<Offset>) -> Option<Marker> {
        let known = self.undecided.take().unwrap_or(undecided.clone());
        self.undecided = Some(known.start.min(undecided.start)..known.end.max(undecided.end));

        if self.rebuild_from.is_some_and(|from| from <= base) {
            return None;
        }
        self.rebuild_from = Some(base);
        (self.redundancy != Redundancy::Unmanaged).then_some(Marker::Rebuild(base))
    }

    /// How a read treats a log whose leader epoch checkpoint has these `epochs`.
    pub(crate) fn read_rules<'a>(&self, epochs: &'a LeaderEpochCache) -> ReadRules<'a> {
        let knows_epochs = self.redundancy != Redundancy::Unmanaged && !self.has_wrong_epochs;
        let expects_repair = self.redundancy == Redundancy::OtherReplicas && !self.is_overdue;
        ReadRules { epochs: knows_epochs.then_some(epochs), expects_repair }
    }
}

/// What a read does about corruption that leaves the records themselves intact.
#[derive(Clone, Copy)]
pub(crate) struct ReadRules<'a> {
    /// The epochs that the batches must have, if they are known.
    pub epochs: Option<&'a LeaderEpochCache>,
    /// If so, a read fails at a wrong epoch, and at offsets whose segment is missing. Otherwise it serves what it can:
    /// the batch with the epoch of the checkpoint, and the records behind the missing ones.
    pub expects_repair: bool,
}

impl ReadRules<'_> {
    /// Whether the read must not return the batches before this flaw. If offsets overlap, either side may be wrong.
    pub(crate) const fn doubts_earlier_batches(&self, flaw: &Flaw) -> bool {
        self.expects_repair && matches!(flaw, Flaw::Misplaced { .. })
    }
}

/// One of the files that the module's table lists.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Marker {
    Corrupt(Offset),
    Rebuild(Offset),
}

impl Marker {
    /// Parses a file name; `None` if it is another one.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let (_, digits) = name.split_once('-')?;
        let base = Offset(digits.parse().ok()?);
        [Self::Corrupt(base), Self::Rebuild(base)].into_iter().find(|marker| marker.path("") == name)
    }

    /// The path in the directory `dir`.
    pub(crate) fn path(self, dir: &str) -> String {
        match self {
            Self::Corrupt(base) => join(dir, &format!("corrupt-{:020}", base.0)),
            Self::Rebuild(base) => join(dir, &format!("rebuild-{:020}", base.0)),
        }
    }

    /// Creates the file durably.
    pub(crate) async fn write(self, disk: &Disk, dir: &str) -> io::Result<()> {
        disk.open(&self.path(dir), OpenMode::Truncate).await?;
        disk.sync_dir(dir).await
    }
}
