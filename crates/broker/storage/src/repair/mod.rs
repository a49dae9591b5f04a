//! Repairs a corrupt segment with the batches of another replica.
//!
//! Like a cleaning, this happens in a task of its own, while the log's owner goes on appending and reading:
//!
//! 1. [`Repair::survey`] reads the segment and finds its corrupt ranges.
//! 2. [`Repair::copy_from`] writes a new segment beside the old one, from the sound batches of the old segment and the
//!    source's batches for the corrupt ranges. Two replicas that are corrupt in different places can therefore repair
//!    each other, and it does not matter where they have rolled their segments.
//! 3. The owner takes the new segment with [`Log::replace`](crate::Log::replace). Only then is the old one deleted.
//!
//! Corruption changes no sizes. If a range has another size at the source, a wrong base offset has misled the survey,
//! or batches are missing, and the whole segment is copied instead.
//!
//! Replicas compact at different times. If the source has more records in a range, an old value could return whose
//! tombstone this log has already dropped. If it has fewer, a tombstone could be missing whose old value is still here.
//! So if a compacted range has another size at the source, all finished segments are copied from the source instead.

mod error;
mod source;

use std::collections::VecDeque;
use std::ops::Range;

use log::{AbortedTransactions, LeaderEpochCache};
use protocol::{LeaderEpoch, Offset};
use runtime::{Disk, OpenMode};

pub use self::error::{RepairError, SourceError};
use self::source::{Digest, Download};
pub use self::source::{Fetching, RepairSource};
use crate::batches::Stored;
use crate::corruption::Marker;
use crate::error::DiskError;
use crate::names::{FileName, Kind};
use crate::rewrite::{CleanedSegment, SegmentWriter, Source, Staging};
use crate::scan::VerifiedScan;
use crate::segment::Slot;
use crate::verify::{Flaw, Verified, Verifier, check_epoch};

/// How many bytes are written at once.
const WRITE_BYTES: usize = 1 << 20;

/// What the owner of a log knows about it that a repair needs.
#[derive(Clone, Copy, Debug)]
pub struct RepairHow {
    /// All in-sync replicas have the same records below this offset.
    pub committed: Offset,
    /// If the log may have been compacted: the offset below which it may have lost tombstones or markers.
    pub compacted_below: Option<Offset>,
    /// Whether the log can be opened again afterwards, which a leader cannot do.
    pub can_reopen: bool,
}

/// What a repair knows of its log.
#[derive(Clone, Debug)]
pub struct RepairPlan {
    pub(crate) how: RepairHow,
    pub(crate) staging: Staging,
    pub(crate) corrupt: Source,
    /// Whether batches or whole segments are missing behind the last batch of the corrupt segment.
    pub(crate) is_incomplete: bool,
    /// All finished segments that are durable and committed.
    pub(crate) finished: Vec<Source>,
    pub(crate) log_start: Offset,
    pub(crate) epochs: LeaderEpochCache,
    pub(crate) aborted: AbortedTransactions,
}

/// What [`Repair::copy_from`] has written.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Copied {
    /// The offsets of the new segments.
    pub offsets: Range<Offset>,
    /// The bytes that came from the source.
    pub bytes: u64,
    /// Whether the segments are compacted as the source's are, and no longer as this log was.
    pub is_compacted_differently: bool,
    /// Whether the source's batches contradict the leader epoch checkpoint.
    pub(crate) has_other_epochs: bool,
    /// Whether the new segments have other batches than those from which the producers and transactions were derived.
    pub(crate) has_other_batches: bool,
    /// Whether the first new segment lacks batches below the log start that the old one had.
    pub(crate) drops_deleted_batches: bool,
}

/// A part of a segment that is taken from the source.
#[derive(Clone, Debug)]
struct Patch {
    positions: Range<u64>,
    offsets: Range<Offset>,
}

impl Patch {
    const fn whole(segment: &Source) -> Self {
        Self { positions: 0..segment.sizes.log, offsets: segment.offsets() }
    }
}

/// The repair of one corrupt segment.
pub struct Repair {
    disk: Disk,
    plan: RepairPlan,
    patches: Vec<Patch>,
    /// The base offsets of the new segments that may have files.
    staged: Vec<Offset>,
    /// The new segments, in the order in which the log must take them.
    written: VecDeque<CleanedSegment>,
}

/// A new segment, and what is known of the batches in it.
struct Output {
    writer: SegmentWriter,
    bytes: u64,
    /// That of the last batch.
    epoch: Option<LeaderEpoch>,
}

impl Output {
    async fn put(&mut self, batch: Stored) -> Result<(), RepairError> {
        self.bytes += u64::from(batch.span.size);
        if i32::try_from(self.bytes).is_err() {
            return Err(RepairError::TooLarge);
        }
        self.epoch = Some(batch.span.epoch);
        self.writer.put(&batch.span, batch.bytes);
        if self.writer.unwritten_bytes() >= WRITE_BYTES {
            self.writer.write().await?;
        }
        Ok(())
    }
}

impl Repair {
    /// Finds the corrupt ranges of the segment.
    pub async fn survey(disk: Disk, plan: RepairPlan) -> Result<Self, RepairError> {
        let whole = Patch::whole(&plan.corrupt);
        let mut repair = Self { disk, plan, patches: Vec::new(), staged: Vec::new(), written: VecDeque::new() };

        let path = repair.corrupt_path();
        let mut scan = repair.scan(&path, whole.clone()).await?;
        let may_have_gaps = repair.plan.how.compacted_below.is_some();
        let mut has_wrong_offsets = false;
        let mut epoch = LeaderEpoch::NONE;
        let mut end = whole.offsets.start;
        while let Some(verified) = scan.next().await.map_err(read_failed(&path))? {
            match verified {
                Verified::Sound(position, Stored { span, .. }) => {
                    if span.base > end.max(repair.plan.log_start) && !may_have_gaps {
                        repair.add_patch(Patch { positions: position..position, offsets: end..span.base });
                    }
                    end = span.end();
                    let positions = position..position + u64::from(span.size);
                    if check_epoch(&span, &repair.plan.epochs).is_err() {
                        repair.add_patch(Patch { positions, offsets: span.base..end });
                        continue;
                    }
                    // An earlier epoch may be the wrong one, because the checkpoint has none below the log start.
                    if span.epoch < epoch {
                        repair.patches = vec![Patch { positions: 0..positions.end, offsets: whole.offsets.start..end }];
                    }
                    epoch = span.epoch;
                }
                Verified::Corrupt(range) => {
                    end = range.offsets.end;
                    has_wrong_offsets |= matches!(range.flaw, Flaw::Misplaced { .. });
                    repair.add_patch(Patch { positions: range.positions, offsets: range.offsets });
                }
            }
        }

        if (repair.plan.is_incomplete || !may_have_gaps) && end < whole.offsets.end {
            let size = whole.positions.end;
            repair.add_patch(Patch { positions: size..size, offsets: end..whole.offsets.end });
        }
        // Without a patch, recovery has found a contradiction, and only another replica can tell which side is right.
        // The same holds for the base offsets of a compacted segment, which can move unnoticed within its gaps.
        if repair.patches.is_empty() || (may_have_gaps && has_wrong_offsets) {
            repair.patches = vec![whole];
        }

        match repair.patches.last() {
            Some(last) if last.offsets.end > repair.plan.how.committed => {
                Err(RepairError::Uncommitted(last.offsets.end.plus(-1)))
            }
            _ => Ok(repair),
        }
    }

    fn add_patch(&mut self, mut patch: Patch) {
        // Deleted records cannot be fetched. The batches before them go too, or they might lack their markers.
        if patch.offsets.start < self.plan.log_start {
            self.patches.clear();
            patch.positions.start = 0;
            patch.offsets.start = self.plan.corrupt.sizes.base;
        }
        match self.patches.last_mut() {
            Some(last) if last.positions.end == patch.positions.start => {
                last.positions.end = patch.positions.end;
                last.offsets.end = patch.offsets.end;
            }
            _ => self.patches.push(patch),
        }
    }

    /// Writes the new segments. After an error the repair must be [abandoned](Self::abandon), and can then be tried
    /// with another source.
    ///
    /// Everything is fetched twice. The first pass writes nothing, so an attempt with an unfit source is cheap. The
    /// second pass must get the same batches, which shows that the source's cleaner did not come between them.
    pub async fn copy_from(&mut self, source: &dyn RepairSource) -> Result<Copied, RepairError> {
        let corrupt = self.plan.corrupt.clone();
        let mut copied = Copied {
            offsets: corrupt.offsets(),
            bytes: 0,
            is_compacted_differently: false,
            has_other_epochs: false,
            has_other_batches: false,
            drops_deleted_batches: false,
        };

        if let Some(patches) = self.compare_patches(source).await? {
            self.write_segment(source, &corrupt, patches, &mut copied).await?;
            return Ok(copied);
        }

        if self.plan.how.compacted_below.is_some() {
            self.copy_finished_segments(source, &mut copied).await?;
        } else {
            self.copy_whole_segment(source, &mut copied).await?;
        }

        // The source may have aborted records that this log does not know of.
        copied.has_other_batches = true;
        let dir = &self.plan.staging.dir;
        let marker = Marker::Rebuild(copied.offsets.start);
        marker.write(&self.disk, dir).await.map_err(|error| DiskError::new("create", marker.path(dir), None, error))?;
        Ok(copied)
    }

    /// What the source has for each patch; `None` unless its batches fit all of them exactly.
    async fn compare_patches(&self, source: &dyn RepairSource) -> Result<Option<Vec<(Patch, Digest)>>, RepairError> {
        let log_start = self.plan.log_start;
        let mut patches = Vec::new();
        for patch in self.patches.clone() {
            let mut download = Download::new(source, patch.offsets.clone(), log_start);
            loop {
                match download.next().await {
                    // The survey has judged the other batches by the same wrong checkpoint.
                    Ok(Some(batch)) if check_epoch(&batch.span, &self.plan.epochs).is_err() => return Ok(None),
                    Ok(Some(_)) => {}
                    Ok(None) => break,
                    Err(RepairError::Differs(_)) => return Ok(None),
                    Err(error) => return Err(error),
                }
            }

            let digest = download.finish().await?;
            let is_deleted = patch.offsets.start < log_start && patch.offsets.end <= log_start;
            if digest.bytes != patch.positions.end - patch.positions.start && !is_deleted {
                return Ok(None);
            }
            patches.push((patch, digest));
        }
        Ok(Some(patches))
    }

    async fn copy_whole_segment(&mut self, source: &dyn RepairSource, copied: &mut Copied) -> Result<(), RepairError> {
        let corrupt = self.plan.corrupt.clone();
        let whole = Patch::whole(&corrupt);
        if whole.offsets.end > self.plan.how.committed {
            return Err(RepairError::Uncommitted(whole.offsets.end.plus(-1)));
        }

        let digest = Download::new(source, whole.offsets.clone(), self.plan.log_start).finish().await?;
        // Without compaction, a gap at the source is a hole. Corrupt bytes are worth more than that.
        if digest.has_gap && digest.bytes < corrupt.sizes.log {
            return Err(RepairError::Differs(whole.offsets.start));
        }
        self.write_segment(source, &corrupt, vec![(whole, digest)], copied).await
    }

    async fn copy_finished_segments(
        &mut self,
        source: &dyn RepairSource,
        copied: &mut Copied,
    ) -> Result<(), RepairError> {
        let RepairHow { compacted_below, can_reopen, .. } = self.plan.how;
        let mut segments = self.plan.finished.clone();
        let end = segments.last().map_or(Offset::NONE, |last| last.sizes.end);
        if !can_reopen || end < copied.offsets.end || Some(end) < compacted_below {
            return Err(RepairError::CompactedDifferently);
        }
        copied.offsets = segments[0].sizes.base..end;
        copied.is_compacted_differently = true;

        // The corrupt segment is replaced last. If the process ends before, its marker makes the next one begin again.
        let corrupt = self.plan.corrupt.clone();
        segments.retain(|segment| segment.id != corrupt.id);
        segments.push(corrupt);

        let mut digests = Vec::new();
        for segment in &segments {
            digests.push(Download::new(source, segment.offsets(), self.plan.log_start).finish().await?);
        }
        for (segment, digest) in segments.iter().zip(digests) {
            self.write_segment(source, segment, vec![(Patch::whole(segment), digest)], copied).await?;
        }
        Ok(())
    }

    /// Writes a segment from the source's batches for `patches`, and the batches of the `old` segment between them.
    async fn write_segment(
        &mut self,
        source: &dyn RepairSource,
        old: &Source,
        patches: Vec<(Patch, Digest)>,
        copied: &mut Copied,
    ) -> Result<(), RepairError> {
        self.staged.push(old.sizes.base);
        let writer = SegmentWriter::create(&self.disk, &self.plan.staging, std::slice::from_ref(old)).await?;
        let mut output = Output { writer, bytes: 0, epoch: None };

        let mut rest = Patch::whole(old);
        for (patch, digest) in patches {
            let positions = rest.positions.start..patch.positions.start;
            self.keep(Patch { positions, offsets: rest.offsets.start..patch.offsets.start }, &mut output).await?;
            rest.positions.start = patch.positions.end;
            rest.offsets.start = patch.offsets.end;
            copied.drops_deleted_batches |= patch.offsets.start < self.plan.log_start;

            let mut download = Download::new(source, patch.offsets, self.plan.log_start);
            while let Some(batch) = download.next().await? {
                copied.has_other_epochs |= check_epoch(&batch.span, &self.plan.epochs).is_err();
                output.put(batch).await?;
            }
            if download.finish().await? != digest {
                return Err(RepairError::Changed);
            }
            copied.bytes += digest.bytes;
        }
        self.keep(rest, &mut output).await?;

        let first_epoch = self.plan.epochs.epoch_of(old.sizes.base.max(self.plan.log_start));
        output.writer.fill_gap(output.epoch.or(first_epoch).unwrap_or(LeaderEpoch::NONE));
        let mut new = output.writer.finish(self.plan.aborted.within(old.offsets()).copied().collect()).await?;
        // There may be more new segments than open files are allowed.
        new.segment.slot = Slot::Closed;
        self.read_back(&new).await?;
        self.written.push_back(new);
        Ok(())
    }

    /// Copies a sound part of the corrupt segment.
    async fn keep(&self, part: Patch, output: &mut Output) -> Result<(), RepairError> {
        if part.positions.is_empty() {
            return Ok(());
        }
        let path = self.corrupt_path();
        let mut scan = self.scan(&path, part).await?;
        while let Some(verified) = scan.next().await.map_err(read_failed(&path))? {
            let Verified::Sound(_, batch) = verified else { return Err(RepairError::Changed) };
            output.put(batch).await?;
        }
        Ok(())
    }

    async fn read_back(&self, new: &CleanedSegment) -> Result<(), RepairError> {
        let path = self.plan.staging.path(new.segment.base, Kind::Log);
        let mut scan =
            self.scan(&path, Patch { positions: 0..new.segment.size, offsets: new.segment.offsets() }).await?;
        while let Some(verified) = scan.next().await.map_err(read_failed(&path))? {
            if let Verified::Corrupt(range) = verified {
                return Err(DiskError::corrupt(path, range.positions.start, &range.flaw).into());
            }
        }
        Ok(())
    }

    /// The next segment for [`Log::replace`](crate::Log::replace).
    pub async fn next_segment(&mut self) -> Result<Option<Box<CleanedSegment>>, RepairError> {
        let Some(mut new) = self.written.pop_front() else { return Ok(None) };
        let path = self.plan.staging.path(new.segment.base, Kind::Log);
        let file = self.disk.open(&path, OpenMode::Existing).await;
        new.segment.slot = Slot::Open(file.map_err(|error| DiskError::new("open", path, None, error))?);
        Ok(Some(Box::new(new)))
    }

    /// Removes the new segments that the log has not taken.
    pub async fn abandon(&mut self) {
        self.written.clear();
        for base in std::mem::take(&mut self.staged) {
            self.plan.staging.remove(&self.disk, base).await;
        }
    }

    fn corrupt_path(&self) -> String {
        FileName::new(self.plan.corrupt.sizes.base, Kind::Log).path(&self.plan.staging.dir)
    }

    async fn scan(&self, path: &str, part: Patch) -> Result<VerifiedScan, DiskError> {
        let file = self.disk.open(path, OpenMode::ReadOnly).await.map_err(read_failed(path))?;
        Ok(VerifiedScan::new(&self.disk, &file, Verifier::new(part.positions, part.offsets)))
    }
}

fn read_failed(path: &str) -> impl Fn(std::io::Error) -> DiskError {
    move |error| DiskError::new("read", path, None, error)
}
