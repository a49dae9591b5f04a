//! [`Corruption`]: which segments of a log are corrupt, and the empty marker files that remember this across a restart.
//!
//! | file | meaning |
//! |---|---|
//! | `corrupt-BASE` | This segment must be repaired from another replica |
//! | `rebuild-BASE` | Producer snapshots and transaction indexes from this segment on lack a corrupt batch's effect |
//! | `give-up-BASE` | An operator accepts the loss of the records in this segment that cannot be read |
//! | `swap-BASE` | The `.repaired` files from this segment on are complete, and replace their segments together |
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

/// Whether a corrupt batch of a log can be fetched again from another replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Redundancy {
    /// The log is never repaired, like the metadata log. No marker files are written.
    #[default]
    Unmanaged,
    /// The partition has no other replica. A corrupt batch stays unreadable, and the later batches are served.
    OnlyReplica,
    /// The partition has other replicas, so recovery keeps a corrupt batch and all later batches for a repair.
    OtherReplicas,
}

#[derive(Debug, Default)]
pub(crate) struct Corruption {
    pub redundancy: Redundancy,
    /// The base offsets of the corrupt segments.
    pub segments: SortedSet<Offset>,
    /// The base offset of the segment from which the producer state and the transaction indexes must be rebuilt the
    /// next time the log is opened.
    pub rebuild_from: Option<Offset>,
    /// Offsets whose records may belong to an aborted transaction, because a corrupt batch may hide the abort marker.
    pub undecided_offsets: Option<Range<Offset>>,
    /// The offset from which a follower must fetch again, because the batch there may have a wrong base offset or
    /// epoch.
    pub unconfirmed_from: Option<Offset>,
    /// Whether another replica has shown that the leader epoch checkpoint is wrong.
    pub has_wrong_epochs: bool,
    /// The base offset of the first of the `.repaired` segments that the next opening swaps in.
    pub swaps_from: Option<Offset>,
    /// Whether the broker has given up waiting for a repair.
    pub is_repair_overdue: bool,
}

impl Corruption {
    /// Records that a segment is corrupt. Returns the marker file that the caller must create, if any.
    pub(crate) fn add_segment(&mut self, base: Offset) -> Option<MarkerFile> {
        let is_new = self.segments.insert(base);
        (is_new && self.redundancy != Redundancy::Unmanaged).then_some(MarkerFile::Corrupt(base))
    }

    /// Records that the producer state was built while skipping a corrupt batch of the segment `base`. Returns the
    /// marker file that the caller must create, if any.
    pub(crate) fn mark_for_rebuild(&mut self, base: Offset, undecided_offsets: Range<Offset>) -> Option<MarkerFile> {
        let known = self.undecided_offsets.take().unwrap_or(undecided_offsets.clone());
        self.undecided_offsets = Some(known.start.min(undecided_offsets.start)..known.end.max(undecided_offsets.end));

        if self.rebuild_from.is_some_and(|from| from <= base) {
            return None;
        }
        self.rebuild_from = Some(base);
        (self.redundancy != Redundancy::Unmanaged).then_some(MarkerFile::Rebuild(base))
    }

    /// How reads currently handle corruption. `epochs` is the log's leader epoch cache.
    pub(crate) fn read_rules<'a>(&self, epochs: &'a LeaderEpochCache) -> ReadRules<'a> {
        let trusts_epochs = self.redundancy != Redundancy::Unmanaged && !self.has_wrong_epochs;
        let expects_repair = self.redundancy == Redundancy::OtherReplicas && !self.is_repair_overdue;
        ReadRules { epochs: trusts_epochs.then_some(epochs), expects_repair }
    }
}

/// How a read handles corruption that leaves the records intact, such as a wrong leader epoch.
#[derive(Clone, Copy)]
pub(crate) struct ReadRules<'a> {
    /// The leader epochs that the batches are checked against; `None` if the checkpoint is not trusted.
    pub epochs: Option<&'a LeaderEpochCache>,
    /// If true, a read fails at a wrong leader epoch. If false, no repair will come, so a read corrects the epoch from
    /// the checkpoint.
    pub expects_repair: bool,
}

impl ReadRules<'_> {
    /// Whether the read must also withhold the batches before this flaw. When the offsets of two batches overlap,
    /// either batch may be the corrupt one.
    pub(crate) const fn invalidates_earlier_batches(&self, flaw: &Flaw) -> bool {
        self.expects_repair && matches!(flaw, Flaw::Misplaced { .. })
    }
}

/// An empty file whose name records corruption. The table at the top of this module explains each kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum MarkerFile {
    Corrupt(Offset),
    Rebuild(Offset),
    GiveUp(Offset),
    Swap(Offset),
}

impl MarkerFile {
    /// Parses a file name; `None` if it is not the name of a marker file.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let (_, digits) = name.rsplit_once('-')?;
        let base = Offset(digits.parse().ok()?);
        let markers = [Self::Corrupt, Self::Rebuild, Self::GiveUp, Self::Swap].map(|kind| kind(base));
        markers.into_iter().find(|marker| marker.path("") == name)
    }

    /// The path in the directory `dir`.
    pub(crate) fn path(self, dir: &str) -> String {
        let (kind, base) = match self {
            Self::Corrupt(base) => ("corrupt", base),
            Self::Rebuild(base) => ("rebuild", base),
            Self::GiveUp(base) => ("give-up", base),
            Self::Swap(base) => ("swap", base),
        };
        join(dir, &format!("{kind}-{:020}", base.0))
    }

    /// Creates the file durably.
    pub(crate) async fn write(self, disk: &Disk, dir: &str) -> io::Result<()> {
        disk.open(&self.path(dir), OpenMode::Truncate).await?;
        disk.sync_dir(dir).await
    }
}
