//! Writes a new segment next to a log's files, for [`Log::replace`](crate::Log::replace). Compaction and repair use it.

use std::io;
use std::ops::Range;

use instrument::inject;
use log::cleaning::{Expired, SegmentSizes};
use log::{AbortedTransaction, AbortedTransactions, BatchSpan, OffsetIndex, TimeIndex};
use protocol::batch::{BatchBuilder, Codec};
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};
use runtime::{Disk, OpenFile, OpenMode};

use crate::error::DiskError;
use crate::names::{FileKind, FileName, Suffix};
use crate::segment::{BATCH_INDEX_KINDS, FileState, Segment, SharedPath};
use crate::segment_id::SegmentId;

/// How many bytes [`SegmentWriter::add_batch`] writes at once.
const WRITE_BYTES: usize = 1 << 20;

/// An existing segment that a compaction or a repair reads, and then replaces.
#[derive(Clone, Debug)]
pub(crate) struct SourceSegment {
    pub id: SegmentId,
    pub sizes: SegmentSizes,
    /// When the segment was last written.
    pub modified_at: Option<Timestamp>,
}

impl SourceSegment {
    pub(crate) fn of(segment: &Segment) -> Self {
        let sizes = SegmentSizes {
            base: segment.base,
            end: segment.end,
            log: segment.size,
            index: (segment.offset_index.entries().len() * OffsetIndex::ENTRY) as u64,
            time_index: (segment.time_index.entries().len() * TimeIndex::ENTRY) as u64,
        };
        Self { id: segment.id, sizes, modified_at: segment.modified_at }
    }

    pub(crate) const fn offsets(&self) -> Range<Offset> {
        self.sizes.base..self.sizes.end
    }
}

/// Where and how the replacement segments of a log are written before they are swapped in.
#[derive(Clone, Debug)]
pub(crate) struct Staging {
    pub dir: SharedPath,
    /// The suffix of the new files. Startup deletes leftover files with this suffix.
    pub suffix: Suffix,
    /// How often the log had been truncated when the work began. A further truncation makes the new segments obsolete.
    pub truncation_count: u64,
    /// `index.interval.bytes`.
    pub index_interval: u32,
}

impl Staging {
    pub(crate) fn path(&self, base: Offset, kind: FileKind) -> String {
        FileName::new(base, kind).with_suffix(self.suffix).path(&self.dir)
    }

    /// Deletes the files of a new segment. Errors are ignored, because the next startup deletes leftovers.
    pub(crate) async fn remove(&self, disk: &Disk, base: Offset) {
        for kind in [FileKind::Log, FileKind::Index, FileKind::TimeIndex, FileKind::TxnIndex] {
            let _ = disk.remove(&self.path(base, kind)).await;
        }
    }
}

/// A compacted or repaired segment whose files are durable, ready for [`Log::replace`](crate::Log::replace).
#[derive(Debug)]
pub struct CleanedSegment {
    pub(crate) staging: Staging,
    pub(crate) segment: Segment,
    /// The segments that this segment replaces.
    pub(crate) sources: Vec<SegmentId>,
    /// The aborted transactions whose markers are in this segment.
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// The index files that were written for this segment.
    pub(crate) index_kinds: Vec<FileKind>,
    pub(crate) dropped_below: Offset,
    pub(crate) expired: Expired,
    /// Whether the segment still has corrupt bytes, which a later repair must replace.
    pub(crate) is_corrupt: bool,
}

impl CleanedSegment {
    /// The offset after the segment's last offset.
    pub const fn end(&self) -> Offset {
        self.segment.end
    }

    /// All markers and tombstones that the compaction has removed so far were below this offset.
    pub const fn dropped_below(&self) -> Offset {
        self.dropped_below
    }

    /// The markers and tombstones older than `delete.retention.ms` that the compaction has found so far.
    pub const fn expired(&self) -> Expired {
        self.expired
    }

    /// The paths of the segment's files. The caller must delete them if the log rejects the segment.
    pub fn files(&self) -> Vec<String> {
        let index_kinds = self.index_kinds.iter().copied().chain([FileKind::Log]);
        index_kinds.map(|kind| self.staging.path(self.segment.base, kind)).collect()
    }
}

/// Writes a replacement segment and builds its indexes.
pub(crate) struct SegmentWriter {
    disk: Disk,
    staging: Staging,
    file: OpenFile,
    segment: Segment,
    sources: Vec<SegmentId>,
    /// Batches that have been added but are not written yet.
    buffer: Chunks,
    /// The offset after the last batch that was added.
    end: Offset,
    is_corrupt: bool,
}

impl SegmentWriter {
    /// Creates the log file of the segment that will replace `sources`.
    pub(crate) async fn create(disk: &Disk, staging: &Staging, sources: &[SourceSegment]) -> Result<Self, DiskError> {
        let mut segment = Segment::new(SegmentId::NONE, sources[0].sizes.base);
        segment.end = sources[sources.len() - 1].sizes.end;
        segment.modified_at = sources.iter().filter_map(|source| source.modified_at).max();
        segment.created_at = segment.modified_at;

        let path = staging.path(segment.base, FileKind::Log);
        let file = disk.open(&path, OpenMode::Truncate).await;
        Ok(Self {
            disk: disk.clone(),
            staging: staging.clone(),
            file: file.map_err(|error| DiskError::new("create", path, None, error))?,
            end: segment.base,
            segment,
            sources: sources.iter().map(|source| source.id).collect(),
            buffer: Chunks::new(),
            is_corrupt: false,
        })
    }

    pub(crate) const fn base(&self) -> Offset {
        self.segment.base
    }

    /// The offset after the last batch that was added.
    pub(crate) const fn end(&self) -> Offset {
        self.end
    }

    pub(crate) const fn buffered_bytes(&self) -> usize {
        self.buffer.len()
    }

    pub(crate) fn buffer_batch(&mut self, span: &BatchSpan, bytes: Chunks) {
        self.segment.index_batch(span, self.segment.size, self.staging.index_interval);
        self.segment.size += u64::from(span.size);
        self.segment.written_bytes = self.segment.size;
        self.end = span.end();
        self.buffer.append(bytes);
    }

    /// Buffers corrupt bytes that stand for the offsets until `end`.
    pub(crate) fn buffer_corrupt_bytes(&mut self, bytes: Chunks, end: Offset) {
        self.segment.size += bytes.len() as u64;
        self.segment.written_bytes = self.segment.size;
        self.end = end;
        self.is_corrupt = true;
        self.buffer.append(bytes);
    }

    /// Buffers a batch, and writes the buffer once it is large.
    pub(crate) async fn add_batch(&mut self, span: &BatchSpan, bytes: Chunks) -> Result<(), DiskError> {
        self.buffer_batch(span, bytes);
        if self.buffer.len() >= WRITE_BYTES {
            self.write_buffered().await?;
        }
        Ok(())
    }

    /// Adds an empty batch that covers the segment's remaining offsets, if there are any, so that no offset gap is left
    /// before the next segment. `epoch` is the leader epoch of the previous batch.
    pub(crate) fn fill_gap(&mut self, epoch: LeaderEpoch) {
        self.fill_gap_until(self.segment.end, epoch);
    }

    /// Adds an empty batch that covers the offsets from the last batch until `end`, if there are any.
    pub(crate) fn fill_gap_until(&mut self, end: Offset, epoch: LeaderEpoch) {
        if let Ok(delta) = i32::try_from(end.0 - 1 - self.end.0)
            && delta >= 0
        {
            let filler = BatchBuilder::new(Codec::None).at(self.end, epoch).last_offset_delta(delta).build();
            let filler = filler.expect("a header is no large batch");
            self.buffer_batch(&BatchSpan::of(&filler.header), filler.bytes);
        }
    }

    /// Writes the buffered batches, and returns their size in bytes.
    pub(crate) async fn write_buffered(&mut self) -> Result<u64, DiskError> {
        let data = std::mem::take(&mut self.buffer);
        let bytes = data.len() as u64;
        if bytes > 0 {
            self.disk
                .append(&self.file, data)
                .await
                .map_err(|error| self.disk_error("append to", FileKind::Log, error))?;
        }
        Ok(bytes)
    }

    /// Makes the segment and its indexes durable. `aborted` lists the transactions whose abort markers it contains.
    pub(crate) async fn finish(mut self, aborted: Vec<AbortedTransaction>) -> Result<CleanedSegment, DiskError> {
        self.write_buffered().await?;
        self.sync_log_file().await?;

        self.segment.time_index.finish();
        let mut txn_index = AbortedTransactions::new();
        for aborted in aborted.iter() {
            txn_index.push(*aborted);
        }
        let mut files: Vec<_> =
            BATCH_INDEX_KINDS.into_iter().map(|kind| (kind, self.segment.serialize_index(kind))).collect();
        files.extend(txn_index.print(self.segment.offsets()).map(|bytes| (FileKind::TxnIndex, bytes)));
        let mut index_kinds = Vec::new();
        for (kind, bytes) in files {
            self.segment.index_crcs.update(kind, &bytes);
            let path = self.staging.path(self.segment.base, kind);
            write_and_sync(&self.disk, &path, bytes).await.map_err(|error| self.disk_error("write", kind, error))?;
            index_kinds.push(kind);
        }

        let Self { staging, file, mut segment, sources, is_corrupt, .. } = self;
        segment.file_state = FileState::Open(file);
        segment.lacks_file = false;
        segment.is_name_durable = true;
        segment.are_indexes_saved = true;
        segment.has_txn_index = index_kinds.contains(&FileKind::TxnIndex);
        let dropped_below = Offset::ZERO;
        let expired = Expired::NONE;
        Ok(CleanedSegment { staging, segment, sources, aborted, index_kinds, dropped_below, expired, is_corrupt })
    }

    async fn sync_log_file(&self) -> Result<(), DiskError> {
        inject!(no_fsync_cleaned, return Ok(()));
        self.disk.sync(&self.file).await.map_err(|error| self.disk_error("sync", FileKind::Log, error))
    }

    fn disk_error(&self, what: &'static str, kind: FileKind, error: io::Error) -> DiskError {
        DiskError::new(what, self.staging.path(self.segment.base, kind), None, error)
    }
}

/// Creates or overwrites a file, and makes its content durable.
pub(crate) async fn write_and_sync(disk: &Disk, path: &str, bytes: Vec<u8>) -> io::Result<()> {
    let file = disk.open(path, OpenMode::Truncate).await?;
    if !bytes.is_empty() {
        disk.write_at(&file, 0, Chunks::from(bytes)).await?;
    }
    disk.sync(&file).await
}
