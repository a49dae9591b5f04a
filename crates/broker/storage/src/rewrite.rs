//! Writes a segment beside a log, for [`Log::replace`](crate::Log::replace). Compaction and repair do this.

use std::io;
use std::ops::Range;

use log::cleaning::{Expired, SegmentSizes};
use log::{AbortedTransaction, AbortedTransactions, BatchSpan, OffsetIndex, TimeIndex};
use protocol::batch::{BatchBuilder, Codec};
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};
use runtime::{Disk, OpenFile, OpenMode};

use crate::error::DiskError;
use crate::names::{FileName, Kind, Mark};
use crate::segment::{Dir, INDEXES, Segment, Slot};
use crate::segment_id::SegmentId;

/// A segment that is to be replaced.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub id: SegmentId,
    pub sizes: SegmentSizes,
    /// When it was last written.
    pub touched: Option<Timestamp>,
}

impl Source {
    pub(crate) fn of(segment: &Segment) -> Self {
        let sizes = SegmentSizes {
            base: segment.base,
            end: segment.end,
            log: segment.size,
            index: (segment.index.entries().len() * OffsetIndex::ENTRY) as u64,
            time_index: (segment.time.entries().len() * TimeIndex::ENTRY) as u64,
        };
        Self { id: segment.id, sizes, touched: segment.touched }
    }

    pub(crate) const fn offsets(&self) -> Range<Offset> {
        self.sizes.base..self.sizes.end
    }
}

/// Where new segments of a log are written, and what they must know of it.
#[derive(Clone, Debug)]
pub(crate) struct Staging {
    pub dir: Dir,
    /// The suffix of their files, by which the next start removes them.
    pub mark: Mark,
    /// The number of the log's cuts so far. Another cut makes the new segments obsolete.
    pub cuts: u64,
    /// `index.interval.bytes`.
    pub index_interval: u32,
}

impl Staging {
    pub(crate) fn path(&self, base: Offset, kind: Kind) -> String {
        FileName::new(base, kind).marked(self.mark).path(&self.dir)
    }

    /// Removes the files of a new segment. What is left is removed at the next start.
    pub(crate) async fn remove(&self, disk: &Disk, base: Offset) {
        for kind in [Kind::Log, Kind::Index, Kind::TimeIndex, Kind::TxnIndex] {
            let _ = disk.remove(&self.path(base, kind)).await;
        }
    }
}

/// A compacted or repaired segment, whose files are durable.
#[derive(Debug)]
pub struct CleanedSegment {
    pub(crate) staging: Staging,
    pub(crate) segment: Segment,
    /// The segments that it was made of.
    pub(crate) sources: Vec<SegmentId>,
    /// The aborted transactions whose markers it has.
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// Its files besides the log.
    pub(crate) kinds: Vec<Kind>,
    pub(crate) dropped_below: Offset,
    pub(crate) expired: Expired,
}

impl CleanedSegment {
    /// The offset after its last one.
    pub const fn end(&self) -> Offset {
        self.segment.end
    }

    /// The cleaning has dropped no marker and no tombstone from this offset on, so far.
    pub const fn dropped_below(&self) -> Offset {
        self.dropped_below
    }

    /// What the cleaning has found beyond `delete.retention.ms`, so far.
    pub const fn expired(&self) -> Expired {
        self.expired
    }

    /// The paths of its files, which must be removed if the log does not take it.
    pub fn files(&self) -> Vec<String> {
        let kinds = self.kinds.iter().copied().chain([Kind::Log]);
        kinds.map(|kind| self.staging.path(self.segment.base, kind)).collect()
    }
}

/// A segment that is being written.
pub(crate) struct SegmentWriter {
    disk: Disk,
    staging: Staging,
    file: OpenFile,
    segment: Segment,
    sources: Vec<SegmentId>,
    /// Bytes that are not written yet.
    unwritten: Chunks,
    /// The offset after its last batch.
    end: Offset,
}

impl SegmentWriter {
    /// Begins the segment that is to replace `sources`.
    pub(crate) async fn create(disk: &Disk, staging: &Staging, sources: &[Source]) -> Result<Self, DiskError> {
        let mut segment = Segment::new(SegmentId::NONE, sources[0].sizes.base);
        segment.end = sources[sources.len() - 1].sizes.end;
        segment.touched = sources.iter().filter_map(|source| source.touched).max();
        segment.begun = segment.touched;

        let path = staging.path(segment.base, Kind::Log);
        let file = disk.open(&path, OpenMode::Truncate).await;
        Ok(Self {
            disk: disk.clone(),
            staging: staging.clone(),
            file: file.map_err(|error| DiskError::new("create", path, None, error))?,
            end: segment.base,
            segment,
            sources: sources.iter().map(|source| source.id).collect(),
            unwritten: Chunks::new(),
        })
    }

    pub(crate) const fn base(&self) -> Offset {
        self.segment.base
    }

    pub(crate) const fn unwritten_bytes(&self) -> usize {
        self.unwritten.len()
    }

    pub(crate) fn put(&mut self, span: &BatchSpan, bytes: Chunks) {
        self.segment.note(span, self.segment.size, self.staging.index_interval);
        self.segment.size += u64::from(span.size);
        self.segment.written = self.segment.size;
        self.end = span.end();
        self.unwritten.append(bytes);
    }

    /// Ends the segment with an empty batch if its last offsets have none, so that no gap is left before the next
    /// segment. `epoch` is that of the previous batch.
    pub(crate) fn fill_gap(&mut self, epoch: LeaderEpoch) {
        if let Ok(delta) = i32::try_from(self.segment.end.0 - 1 - self.end.0)
            && delta >= 0
        {
            let filler = BatchBuilder::new(Codec::None).at(self.end, epoch).last_offset_delta(delta).build();
            let filler = filler.expect("a header is no large batch");
            self.put(&BatchSpan::of(&filler.header), filler.bytes);
        }
    }

    /// Writes the batches that were put, and returns their size.
    pub(crate) async fn write(&mut self) -> Result<u64, DiskError> {
        let data = std::mem::take(&mut self.unwritten);
        let bytes = data.len() as u64;
        if bytes > 0 {
            self.disk.append(&self.file, data).await.map_err(|error| self.failed("append to", Kind::Log, error))?;
        }
        Ok(bytes)
    }

    /// Makes the segment and its indexes durable. `aborted` are the transactions whose markers it has.
    pub(crate) async fn finish(mut self, aborted: Vec<AbortedTransaction>) -> Result<CleanedSegment, DiskError> {
        self.write().await?;
        if !instrument::planted!(no_fsync_cleaned) {
            self.disk.sync(&self.file).await.map_err(|error| self.failed("sync", Kind::Log, error))?;
        }

        self.segment.time.finish();
        let mut markers = AbortedTransactions::new();
        for aborted in aborted.iter() {
            markers.push(*aborted);
        }
        let mut files: Vec<_> = INDEXES.into_iter().map(|kind| (kind, self.segment.print_index(kind))).collect();
        files.extend(markers.print(self.segment.offsets()).map(|bytes| (Kind::TxnIndex, bytes)));
        let mut kinds = Vec::new();
        for (kind, bytes) in files {
            self.segment.crc.note(kind, &bytes);
            let path = self.staging.path(self.segment.base, kind);
            write_file(&self.disk, &path, bytes).await.map_err(|error| self.failed("write", kind, error))?;
            kinds.push(kind);
        }

        let Self { staging, file, mut segment, sources, .. } = self;
        segment.slot = Slot::Open(file);
        segment.new = false;
        segment.named = true;
        segment.index_saved = true;
        segment.has_aborted = kinds.contains(&Kind::TxnIndex);
        let dropped_below = Offset::ZERO;
        Ok(CleanedSegment { staging, segment, sources, aborted, kinds, dropped_below, expired: Expired::NONE })
    }

    fn failed(&self, what: &'static str, kind: Kind, error: io::Error) -> DiskError {
        DiskError::new(what, self.staging.path(self.segment.base, kind), None, error)
    }
}

/// Creates or overwrites a file, and makes its content durable.
pub(crate) async fn write_file(disk: &Disk, path: &str, bytes: Vec<u8>) -> io::Result<()> {
    let file = disk.open(path, OpenMode::Truncate).await?;
    if !bytes.is_empty() {
        disk.write_at(&file, 0, Chunks::from(bytes)).await?;
    }
    disk.sync(&file).await
}
