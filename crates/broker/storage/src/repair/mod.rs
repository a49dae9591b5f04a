//! Repairs a corrupt segment with the batches of another replica.
//!
//! Like compaction, a repair runs in a task of its own while the log continues to serve appends and reads:
//!
//! 1. [`Repair::survey`] reads the segment and finds its corrupt ranges.
//! 2. [`Repair::copy_from`] writes a new segment next to the old one. It copies the valid batches locally, and fetches
//!    only the corrupt ranges from the source replica. Two replicas that are corrupt in different places can therefore
//!    repair each other, and their segment boundaries need not match.
//! 3. The log's owner swaps in the new segment with [`Log::replace`](crate::Log::replace). Only then is the old segment
//!    deleted.
//!
//! Corruption does not change the size of a range. If the range has another size on the source replica, then a wrong
//! base offset has misled the survey or batches are missing, and the whole segment is fetched instead.
//!
//! Replicas compact at different times. If the source has more records in a range, an old value could reappear whose
//! tombstone this log has already removed. If the source has fewer, a tombstone could be missing whose old value is
//! still here. So if a compacted range has another size on the source, or if its size is unknown, all closed segments
//! are fetched instead. They are [swapped in together](crate::Log::swap_when_reopened), because a mixture of old and
//! new segments has the same faults.

mod error;
mod merge;
mod source;

use std::collections::VecDeque;
use std::ops::Range;

use instrument::inject;
use log::{AbortedTransactions, LeaderEpochCache};
use protocol::{LeaderEpoch, Offset};
use runtime::{Disk, OpenMode};

pub use self::error::{RepairError, SourceError};
pub use self::merge::MergedSource;
pub use self::source::{Fetching, Leniency, RepairSource, SourceTrust};
use self::source::{RangeDigest, RangeFetcher};
use crate::batches::StoredBatch;
use crate::corruption::MarkerFile;
use crate::error::DiskError;
use crate::names::{FileKind, FileName};
use crate::rewrite::{CleanedSegment, SegmentWriter, SourceSegment, Staging};
use crate::scan::VerifiedScan;
use crate::segment::FileState;
use crate::segment_id::SegmentId;
use crate::verify::{Flaw, Verified, Verifier, check_epoch};

/// The facts about a partition that a repair needs from the broker.
#[derive(Clone, Copy, Debug)]
pub struct RepairHow {
    /// All in-sync replicas have the same records below this offset.
    pub committed: Offset,
    /// The offset below which compaction may have removed tombstones or markers; `None` if the log was never compacted.
    pub compacted_below: Option<Offset>,
    /// Whether the log can be closed and reopened after the repair, which is not possible on a leader.
    pub can_reopen: bool,
}

/// A copy of the log's state that the repair of one segment needs.
#[derive(Clone, Debug)]
pub struct RepairPlan {
    pub(crate) how: RepairHow,
    pub(crate) staging: Staging,
    pub(crate) corrupt: SourceSegment,
    /// Whether batches or whole segments are missing after the last batch of the corrupt segment.
    pub(crate) is_incomplete: bool,
    /// All closed segments that are durable and committed.
    pub(crate) closed_segments: Vec<SourceSegment>,
    pub(crate) log_start: Offset,
    pub(crate) epochs: LeaderEpochCache,
    pub(crate) aborted: AbortedTransactions,
}

/// The result of [`Repair::copy_from`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Copied {
    /// The offsets of the new segments.
    pub offsets: Range<Offset>,
    /// The number of bytes that were fetched from the source replica.
    pub bytes: u64,
    /// Whether all closed segments were fetched, because the source replica had compacted its log differently.
    pub is_compacted_differently: bool,
    /// Whether the source's batches contradict the leader epoch checkpoint.
    pub(crate) contradicts_epoch_checkpoint: bool,
    /// Whether the new segments may contain other batches than those from which the producer state was built.
    pub(crate) needs_producer_rebuild: bool,
    /// Whether the first new segment omits batches below the log start offset that the old segment had.
    pub(crate) drops_deleted_batches: bool,
    /// The segments that the new ones replace.
    pub(crate) sources: Vec<SegmentId>,
    /// How often the log had been truncated when the repair began.
    pub(crate) truncation_count: u64,
}

/// A part of a segment, as file positions and offsets. `Repair::patches` lists the parts to fetch from the source.
#[derive(Clone, Debug)]
struct Patch {
    positions: Range<u64>,
    offsets: Range<Offset>,
}

impl Patch {
    const fn whole(segment: &SourceSegment) -> Self {
        Self { positions: 0..segment.sizes.log, offsets: segment.offsets() }
    }
}

/// The repair of one corrupt segment.
pub struct Repair {
    disk: Disk,
    plan: RepairPlan,
    patches: Vec<Patch>,
    /// The file position from which corrupt bytes stay as they are, because no replica would serve their offsets.
    keeps_corruption_from: u64,
    /// The base offsets of the new segments for which `.repaired` files may exist.
    staged_bases: Vec<Offset>,
    /// The completed new segments, in the order in which the log must swap them in.
    ready_segments: VecDeque<CleanedSegment>,
}

/// The new segment that is being written.
struct OutputSegment {
    writer: SegmentWriter,
    bytes: u64,
    /// The leader epoch of the last batch that was added.
    last_epoch: Option<LeaderEpoch>,
}

impl OutputSegment {
    async fn add_batch(&mut self, batch: StoredBatch) -> Result<(), RepairError> {
        self.bytes += u64::from(batch.span.size);
        if i32::try_from(self.bytes).is_err() {
            return Err(RepairError::TooLarge);
        }
        self.last_epoch = Some(batch.span.epoch);
        Ok(self.writer.add_batch(&batch.span, batch.bytes).await?)
    }
}

impl Repair {
    /// Reads the corrupt segment, and determines which parts of it must be fetched from another replica.
    pub async fn survey(disk: Disk, plan: RepairPlan) -> Result<Self, RepairError> {
        let whole = Patch::whole(&plan.corrupt);
        let mut repair = Self {
            disk,
            plan,
            patches: Vec::new(),
            keeps_corruption_from: u64::MAX,
            staged_bases: Vec::new(),
            ready_segments: VecDeque::new(),
        };

        let path = repair.corrupt_path();
        let mut scan = repair.open_scan(&path, whole.clone()).await?;
        let may_have_gaps = repair.plan.how.compacted_below.is_some();
        let mut has_wrong_offsets = false;
        let mut epoch = LeaderEpoch::NONE;
        let mut end = whole.offsets.start;
        while let Some(verified) = scan.next().await.map_err(read_failed(&path))? {
            match verified {
                Verified::Valid(position, StoredBatch { span, .. }) => {
                    // Without compaction, an offset gap means that batches are missing.
                    if span.base > end.max(repair.plan.log_start) && !may_have_gaps {
                        repair.add_patch(Patch { positions: position..position, offsets: end..span.base });
                    }
                    end = span.end();

                    let positions = position..position + u64::from(span.size);
                    if check_epoch(&span, &repair.plan.epochs).is_err() {
                        repair.add_patch(Patch { positions, offsets: span.base..end });
                        continue;
                    }
                    // The epochs decrease, but this batch passed the check. So an earlier batch may be wrong, which
                    // went unnoticed because the checkpoint has no entries below the log start offset.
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
        // The whole segment is fetched in two cases, in which only another replica can tell what is wrong:
        // - No corrupt range was found, so recovery has marked the segment because of some contradiction.
        // - A compacted segment has a wrong base offset. Others may have shifted unnoticed within its offset gaps.
        if repair.patches.is_empty() || (may_have_gaps && has_wrong_offsets) {
            repair.patches = vec![whole];
        }

        repair.postpone_uncommitted_patches()?;
        Ok(repair)
    }

    /// Only committed batches can be fetched. They are repaired first, so that readers need not wait for the others.
    fn postpone_uncommitted_patches(&mut self) -> Result<(), RepairError> {
        let committed = self.patches.partition_point(|patch| patch.offsets.end <= self.plan.how.committed);
        let postponed = self.patches.split_off(committed);
        let Some(first) = postponed.first() else { return Ok(()) };

        // The new segment could not tell missing batches from a gap.
        let has_hole = self.plan.is_incomplete || postponed.iter().any(|patch| patch.positions.is_empty());
        if self.patches.is_empty() || has_hole {
            return Err(RepairError::Uncommitted(first.offsets.end.plus(-1)));
        }
        self.keeps_corruption_from = first.positions.start;
        Ok(())
    }

    /// Adds a part to fetch, and merges it with the previous part if they are adjacent.
    fn add_patch(&mut self, mut patch: Patch) {
        // Records below the log start offset cannot be fetched. All earlier batches are dropped with them, because
        // their transaction markers might be among the lost records.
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
    /// Everything is fetched twice. The first pass writes nothing, so an attempt with an unsuitable source is cheap.
    /// The second pass must receive the same batches, which proves that the source was not compacted in between.
    pub async fn copy_from(&mut self, source: &dyn RepairSource, trust: SourceTrust) -> Result<Copied, RepairError> {
        let corrupt = self.plan.corrupt.clone();
        let mut copied = Copied {
            offsets: corrupt.offsets(),
            bytes: 0,
            is_compacted_differently: false,
            contradicts_epoch_checkpoint: false,
            needs_producer_rebuild: false,
            drops_deleted_batches: false,
            sources: Vec::new(),
            truncation_count: self.plan.staging.truncation_count,
        };

        match self.compare_patches(source).await? {
            Some(patches) if patches.iter().all(|(patch, digest)| self.fits(patch, digest)) => {
                self.write_segment(source, &corrupt, patches, &mut copied).await?;
                return Ok(copied);
            }
            _ if trust.leniency == Leniency::SameSize => return Err(RepairError::Differs(corrupt.sizes.base)),
            _ if self.plan.how.compacted_below.is_some() => self.copy_closed_segments(source, &mut copied).await?,
            // The source's whole segment could lack records that are intact here.
            Some(patches) if trust.leniency == Leniency::MissingOffsets => {
                self.write_segment(source, &corrupt, patches, &mut copied).await?;
            }
            _ => self.copy_whole_segment(source, &mut copied).await?,
        }
        if copied.contradicts_epoch_checkpoint && !trust.is_in_sync {
            return Err(RepairError::Differs(copied.offsets.start));
        }

        // The fetched batches may contain aborted transactions that this log does not know yet.
        copied.needs_producer_rebuild = true;
        let dir = &self.plan.staging.dir;
        let marker = MarkerFile::Rebuild(copied.offsets.start);
        marker.write(&self.disk, dir).await.map_err(|error| DiskError::new("create", marker.path(dir), None, error))?;
        Ok(copied)
    }

    /// Fetches each patch without writing it, and returns its digest. `None` if the source's batches have other offsets
    /// or leader epochs than one of the patches.
    async fn compare_patches(
        &self,
        source: &dyn RepairSource,
    ) -> Result<Option<Vec<(Patch, RangeDigest)>>, RepairError> {
        let log_start = self.plan.log_start;
        let mut patches = Vec::new();
        for patch in self.patches.clone() {
            let mut fetcher = RangeFetcher::new(source, patch.offsets.clone(), log_start);
            loop {
                match fetcher.next().await {
                    // The local checkpoint is wrong, so the survey may have accepted other batches with wrong epochs.
                    Ok(Some(batch)) if check_epoch(&batch.span, &self.plan.epochs).is_err() => return Ok(None),
                    Ok(Some(_)) => {}
                    Ok(None) => break,
                    Err(RepairError::Differs(_)) => return Ok(None),
                    Err(error) => return Err(error),
                }
            }

            patches.push((patch, fetcher.finish().await?));
        }
        Ok(Some(patches))
    }

    /// Whether the source has the very batches that a patch lacks.
    fn fits(&self, patch: &Patch, digest: &RangeDigest) -> bool {
        let is_deleted = patch.offsets.start < self.plan.log_start && patch.offsets.end <= self.plan.log_start;
        // The size of a hole is unknown, so a source that has nothing there proves nothing.
        let mut is_hole = self.plan.is_incomplete && patch.positions.start == self.plan.corrupt.sizes.log;
        inject!(empty_source_fills_hole, is_hole = false);
        is_deleted || !is_hole && digest.bytes == patch.positions.end - patch.positions.start
    }

    async fn copy_whole_segment(&mut self, source: &dyn RepairSource, copied: &mut Copied) -> Result<(), RepairError> {
        let corrupt = self.plan.corrupt.clone();
        let whole = Patch::whole(&corrupt);
        if whole.offsets.end > self.plan.how.committed {
            return Err(RepairError::Uncommitted(whole.offsets.end.plus(-1)));
        }

        let digest = RangeFetcher::new(source, whole.offsets.clone(), self.plan.log_start).finish().await?;
        // This log is not compacted, so an offset gap may mean that the source has lost records.
        if digest.has_gap && (digest.bytes < corrupt.sizes.log || self.plan.is_incomplete) {
            return Err(RepairError::Lacks(whole.offsets.start));
        }
        self.write_segment(source, &corrupt, vec![(whole, digest)], copied).await
    }

    /// Fetches all closed segments, because a partial copy cannot be combined with a differently compacted log.
    async fn copy_closed_segments(
        &mut self,
        source: &dyn RepairSource,
        copied: &mut Copied,
    ) -> Result<(), RepairError> {
        let RepairHow { compacted_below, can_reopen, .. } = self.plan.how;
        let segments = self.plan.closed_segments.clone();
        let end = segments.last().map_or(Offset::NONE, |last| last.sizes.end);
        if !can_reopen || end < copied.offsets.end || Some(end) < compacted_below {
            return Err(RepairError::CompactedDifferently);
        }
        copied.offsets = segments[0].sizes.base..end;
        copied.is_compacted_differently = true;

        let mut digests = Vec::new();
        for segment in &segments {
            digests.push(RangeFetcher::new(source, segment.offsets(), self.plan.log_start).finish().await?);
        }
        for (segment, digest) in segments.iter().zip(digests) {
            self.write_segment(source, segment, vec![(Patch::whole(segment), digest)], copied).await?;
        }
        Ok(())
    }

    /// Writes the replacement of the segment `old`: the source's batches for `patches`, and local batches between them.
    async fn write_segment(
        &mut self,
        source: &dyn RepairSource,
        old: &SourceSegment,
        patches: Vec<(Patch, RangeDigest)>,
        copied: &mut Copied,
    ) -> Result<(), RepairError> {
        self.staged_bases.push(old.sizes.base);
        copied.sources.push(old.id);
        let writer = SegmentWriter::create(&self.disk, &self.plan.staging, std::slice::from_ref(old)).await?;
        let mut output = OutputSegment { writer, bytes: 0, last_epoch: None };

        let mut rest = Patch::whole(old);
        for (patch, digest) in patches {
            let positions = rest.positions.start..patch.positions.start;
            self.copy_local_batches(Patch { positions, offsets: rest.offsets.start..patch.offsets.start }, &mut output)
                .await?;
            rest.positions.start = patch.positions.end;
            rest.offsets.start = patch.offsets.end;
            copied.drops_deleted_batches |= patch.offsets.start < self.plan.log_start;

            let mut fetcher = RangeFetcher::new(source, patch.offsets, self.plan.log_start);
            while let Some(batch) = fetcher.next().await? {
                copied.contradicts_epoch_checkpoint |= check_epoch(&batch.span, &self.plan.epochs).is_err();
                output.add_batch(batch).await?;
            }
            if fetcher.finish().await? != digest {
                return Err(RepairError::Changed);
            }
            copied.bytes += digest.bytes;
        }
        self.copy_local_batches(rest, &mut output).await?;

        let first_epoch = self.plan.epochs.epoch_of(old.sizes.base.max(self.plan.log_start));
        output.writer.fill_gap(output.last_epoch.or(first_epoch).unwrap_or(LeaderEpoch::NONE));
        let mut new = output.writer.finish(self.plan.aborted.within(old.offsets()).copied().collect()).await?;
        // The file is closed until it is swapped in, because a repair may write more segments than it may keep open.
        new.segment.file_state = FileState::Closed;
        self.verify_written_segment(&new).await?;
        self.ready_segments.push_back(new);
        Ok(())
    }

    /// Copies a part of the corrupt segment that is not fetched to the new segment.
    async fn copy_local_batches(&self, part: Patch, output: &mut OutputSegment) -> Result<(), RepairError> {
        if part.positions.is_empty() {
            return Ok(());
        }
        let path = self.corrupt_path();
        let mut scan = self.open_scan(&path, part).await?;
        while let Some(verified) = scan.next().await.map_err(read_failed(&path))? {
            match verified {
                Verified::Valid(_, batch) => output.add_batch(batch).await?,
                Verified::Corrupt(range) if range.positions.start >= self.keeps_corruption_from => {
                    let Range { start, end } = range.positions;
                    let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(read_failed(&path))?;
                    let bytes = self.disk.read_at(&file, start, end - start).await.map_err(read_failed(&path))?;
                    output.writer.buffer_corrupt_bytes(bytes, range.offsets.end);
                }
                Verified::Corrupt(_) => return Err(RepairError::Changed),
            }
        }
        Ok(())
    }

    async fn verify_written_segment(&self, new: &CleanedSegment) -> Result<(), RepairError> {
        let path = self.plan.staging.path(new.segment.base, FileKind::Log);
        let mut scan =
            self.open_scan(&path, Patch { positions: 0..new.segment.size, offsets: new.segment.offsets() }).await?;
        while let Some(verified) = scan.next().await.map_err(read_failed(&path))? {
            if let Verified::Corrupt(range) = verified
                && !(new.is_corrupt && range.offsets.end > self.plan.how.committed)
            {
                return Err(DiskError::corrupt(path, range.positions.start, &range.flaw).into());
            }
        }
        Ok(())
    }

    /// Opens and returns the next new segment for [`Log::replace`](crate::Log::replace).
    pub async fn next_segment(&mut self) -> Result<Option<Box<CleanedSegment>>, RepairError> {
        let Some(mut new) = self.ready_segments.pop_front() else { return Ok(None) };
        let path = self.plan.staging.path(new.segment.base, FileKind::Log);
        let file = self.disk.open(&path, OpenMode::Existing).await;
        new.segment.file_state = FileState::Open(file.map_err(|error| DiskError::new("open", path, None, error))?);
        Ok(Some(Box::new(new)))
    }

    /// Deletes the new segments that the log has not swapped in.
    pub async fn abandon(&mut self) {
        self.ready_segments.clear();
        for base in std::mem::take(&mut self.staged_bases) {
            self.plan.staging.remove(&self.disk, base).await;
        }
    }

    fn corrupt_path(&self) -> String {
        FileName::new(self.plan.corrupt.sizes.base, FileKind::Log).path(&self.plan.staging.dir)
    }

    async fn open_scan(&self, path: &str, part: Patch) -> Result<VerifiedScan, DiskError> {
        let file = self.disk.open(path, OpenMode::ReadOnly).await.map_err(read_failed(path))?;
        Ok(VerifiedScan::new(&self.disk, &file, Verifier::new(part.positions, part.offsets)))
    }
}

fn read_failed(path: &str) -> impl Fn(std::io::Error) -> DiskError {
    move |error| DiskError::new("read", path, None, error)
}
