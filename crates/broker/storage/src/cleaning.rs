//! Log compaction: reads the closed segments of a log in slices, and writes compacted segments next to them.
//!
//! Compaction runs in a task of its own, so that the task that owns the log never waits for the disk. The log's owner
//! creates a [`CleaningPlan`], and swaps in each [`CleanedSegment`] with [`Log::replace`](crate::Log::replace). Until
//! then the new files have the suffix `.cleaned`, and startup would delete them. `log::cleaning` decides which records
//! are retained.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use collections::SortedSet;
use instrument::{Scale, inject};
use log::cleaning::{Fate, Filter, Filtered, GroupLimits, Indexing, KeyOffsets, Producers, groups};
use log::{AbortedTransaction, BatchSpan, LeaderEpochCache, ProducerSnapshot};
use protocol::batch::{AnyBatch, AnyBatches, Batch, BatchError};
use protocol::{LeaderEpoch, Offset, Timestamp};
use runtime::{Disk, OpenMode};

use crate::compaction_record::CompactionRecord;
use crate::config::LogConfig;
use crate::error::DiskError;
use crate::names::{FileKind, FileName};
use crate::rewrite::{CleanedSegment, SegmentWriter, SourceSegment, Staging};
use crate::scan::VerifiedScan;
use crate::verify::{Verified, Verifier, check_epoch};

/// A step ends early when this many bytes wait to be written, because a batch may grow when it is recompressed.
const MAX_BUFFERED_BYTES: usize = 8 << 20;

/// A copy of the log's state that one compaction needs.
#[derive(Clone, Debug)]
pub struct CleaningPlan {
    pub(crate) staging: Staging,
    pub(crate) config: LogConfig,
    /// All segments that may be compacted.
    pub(crate) sources: Vec<SourceSegment>,
    /// The first dirty offset.
    pub(crate) from: Offset,
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// The last write of each producer, which compaction must not remove.
    pub(crate) producers: Producers,
    pub(crate) epochs: LeaderEpochCache,
    /// Whether all transaction markers and tombstones are retained, because a replica may not have fetched them yet.
    pub keeps_markers: bool,
    /// The offset below which the log may already lack transaction markers and tombstones.
    pub dropped_below: Offset,
}

/// The settings of one compaction.
#[derive(Clone, Copy, Debug)]
pub struct CleaningHow {
    pub now: Timestamp,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// How many bytes are read at once.
    pub slice_bytes: u64,
    /// The memory for the offset map, which stores the latest offset of each key.
    pub memory_bytes: u64,
    /// The maximum load factor of the offset map.
    pub load: f64,
    /// The secret key of the offset map's hash function.
    pub secret: [u8; 16],
}

/// The result of one [`Cleaning::step`].
#[derive(Debug)]
pub enum CleaningStep {
    /// The step has read and written this many bytes, and the compaction continues.
    Worked(u64),
    /// A compacted segment is ready. The log must swap it in before the next step.
    Segment(Box<CleanedSegment>),
    /// The compaction is complete.
    Done(CleaningSummary),
}

/// The statistics of a completed compaction.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CleaningSummary {
    /// The first dirty offset before the compaction.
    pub from: Offset,
    /// The first dirty offset after the compaction.
    pub to: Offset,
    pub bytes_read: u64,
    pub bytes_written: u64,
    /// How many records were examined and retained.
    pub filtered: Filtered,
    /// The fraction of the offset map that was used.
    pub utilization: f64,
}

/// The compacted segment that is being written.
struct OutputSegment {
    writer: SegmentWriter,
    /// The ids of the producers with a transaction that is open at the segment's base offset, and whose marker has not
    /// been reached yet. Loaded from the producer snapshot when the first marker is about to be removed.
    open_transactions: Option<SortedSet<i64>>,
}

/// The two passes of a compaction.
enum Stage {
    /// The first pass builds the offset map from the keys in the dirty part of the log.
    Indexing(Box<Indexing>),
    /// The second pass copies the retained records to new segments.
    Filtering(Box<Filter>),
}

/// One compaction of one log. Call [`Cleaning::step`] until it is done.
pub struct Cleaning {
    disk: Disk,
    plan: CleaningPlan,
    how: CleaningHow,
    /// `None` during a step, and after an error.
    stage: Option<Stage>,
    /// The segments that the current pass or group has yet to read, as indexes into `plan.sources`.
    unread_sources: Range<usize>,
    /// The reader of the first of the `unread_sources`, once its file is open.
    scan: Option<VerifiedScan>,
    /// The remaining groups of source segments. Each group is merged into one new segment.
    groups: VecDeque<Range<usize>>,
    output: Option<OutputSegment>,
    /// The base offset of the new segment whose files exist but have not been handed to the log yet.
    unfinished_base: Option<Offset>,
    last_written_epoch: LeaderEpoch,
    bytes_read: u64,
    bytes_written: u64,
}

impl Cleaning {
    pub fn new(disk: Disk, plan: CleaningPlan, how: CleaningHow) -> Self {
        let end = plan.sources.last().map_or(plan.from, |last| last.sizes.end);
        // The dirty range cannot contain more keys than offsets.
        let max_keys = end.0.saturating_sub(plan.from.0).max(0).cast_unsigned();
        let offset_map = KeyOffsets::new(how.secret, max_keys, how.memory_bytes, how.load);
        let indexing = Indexing::new(offset_map, plan.from, &plan.aborted);
        let first_dirty = plan.sources.iter().position(|source| source.sizes.end > plan.from);
        Self {
            disk,
            unread_sources: first_dirty.unwrap_or(plan.sources.len())..plan.sources.len(),
            plan,
            how,
            stage: Some(Stage::Indexing(Box::new(indexing))),
            scan: None,
            groups: VecDeque::new(),
            output: None,
            unfinished_base: None,
            last_written_epoch: LeaderEpoch::NONE,
            bytes_read: 0,
            bytes_written: 0,
        }
    }

    /// Reads the next slice of the log, and writes the records that are retained. After an error the compaction must be
    /// [abandoned](Self::abandon).
    pub async fn step(&mut self) -> Result<CleaningStep, DiskError> {
        match self.stage.take().expect("the step before succeeded") {
            Stage::Indexing(indexing) => self.index_slice(indexing).await,
            Stage::Filtering(filter) => self.filter_slice(filter).await,
        }
    }

    /// Adds the keys of the next slice to the offset map. The first pass ends when the map is full or the log is read.
    async fn index_slice(&mut self, mut indexing: Box<Indexing>) -> Result<CleaningStep, DiskError> {
        let read_before = self.bytes_read;
        while self.bytes_read < read_before + self.how.slice_bytes {
            let can_continue = match self.next_batch().await? {
                Some(batch) if batch.last_offset() < self.plan.from => true,
                // Unreadable records are skipped here, and reported by the second pass.
                Some(batch) => indexing.take(&batch).unwrap_or(true),
                None => {
                    indexing.reach(self.plan.sources.last().map_or(self.plan.from, |last| last.sizes.end));
                    false
                }
            };
            if !can_continue {
                self.begin_filtering(*indexing);
                return Ok(CleaningStep::Worked(self.bytes_read - read_before));
            }
        }

        self.stage = Some(Stage::Indexing(indexing));
        Ok(CleaningStep::Worked(self.bytes_read - read_before))
    }

    /// Copies the retained records of the next slice to the new segment.
    async fn filter_slice(&mut self, mut filter: Box<Filter>) -> Result<CleaningStep, DiskError> {
        let io_bytes_before = self.bytes_read + self.bytes_written;
        let slice_end = self.bytes_read + self.how.slice_bytes;
        while self.bytes_read < slice_end && self.has_buffer_space() {
            match self.next_batch().await? {
                Some(batch) => self.filter_batch(&mut filter, &batch).await?,
                None if self.output.is_some() => {
                    let mut cleaned = self.finish_segment(filter.take_aborted()).await?;
                    cleaned.dropped_below = filter.dropped_below();
                    cleaned.expired = filter.expired();
                    if cleaned.dropped_below > self.plan.dropped_below {
                        self.plan.dropped_below = cleaned.dropped_below;
                        self.write_record(self.plan.from).await?;
                    }
                    self.unfinished_base = None;
                    self.stage = Some(Stage::Filtering(filter));
                    return Ok(CleaningStep::Segment(Box::new(cleaned)));
                }
                None if self.groups.is_empty() => {
                    self.write_record(filter.end()).await?;
                    return Ok(CleaningStep::Done(self.summary(&filter)));
                }
                None => self.begin_segment().await?,
            }
        }

        self.stage = Some(Stage::Filtering(filter));
        self.write_buffered().await?;
        Ok(CleaningStep::Worked(self.bytes_read + self.bytes_written - io_bytes_before))
    }

    fn has_buffer_space(&self) -> bool {
        self.output.as_ref().is_none_or(|it| it.writer.buffered_bytes() < Scale::PieceBytes.limit(MAX_BUFFERED_BYTES))
    }

    /// Buffers the retained part of one batch for the new segment.
    async fn filter_batch(&mut self, filter: &mut Filter, batch: &AnyBatch) -> Result<(), DiskError> {
        // The first batch of a leader epoch is retained even if it becomes empty. A replica that copies the log learns
        // the epoch's start offset from this batch, and needs that offset as leader to make diverged followers
        // truncate.
        let begins_epoch = matches!(batch, AnyBatch::Now(batch)
            if batch.header.leader_epoch > self.last_written_epoch.max(LeaderEpoch(0)));
        // The last batch of the new segment is retained too, to leave no offset gap before the next segment.
        let mut ends_segment = self.unread_sources.is_empty();
        inject!(cleaner_drops_last_batch, ends_segment &= !self.groups.is_empty());

        let fate =
            filter.take(batch, begins_epoch || ends_segment).map_err(|error| self.invalid_batch_error(&error))?;
        match fate {
            fate if self.is_marker_needed_by_snapshot(batch, &fate).await? => self.buffer_batch(batch),
            Fate::Gone => {}
            Fate::Stays => self.buffer_batch(batch),
            Fate::Replaced(batch) => self.buffer_batch(&AnyBatch::Now(batch)),
        }
        Ok(())
    }

    /// Deletes the files of the segment that was being written.
    pub async fn abandon(self) {
        if let Some(base) = self.unfinished_base {
            if self.output.is_none() {
                instrument::sometimes!("cleaning_failed_at_finish");
            }
            self.plan.staging.remove(&self.disk, base).await;
        }
    }

    /// Reads the next batch of `self.unread_sources`. That range is already empty when the last batch is returned.
    async fn next_batch(&mut self) -> Result<Option<AnyBatch>, DiskError> {
        loop {
            if self.unread_sources.is_empty() {
                return Ok(None);
            }
            let Some(source) = self.plan.sources.get(self.unread_sources.start) else {
                return Ok(None);
            };

            let path = || FileName::new(source.sizes.base, FileKind::Log).path(&self.plan.staging.dir);
            let failed = |position: u64| move |error| DiskError::new("read", path(), Some(position), error);
            let scan = match &mut self.scan {
                Some(scan) => scan,
                none => {
                    let file = self.disk.open(&path(), OpenMode::ReadOnly).await.map_err(failed(0))?;
                    let verifier = Verifier::new(0..source.sizes.log, source.offsets());
                    none.insert(VerifiedScan::new(&self.disk, &file, verifier))
                }
            };

            scan.read_size = self.how.slice_bytes;
            let position = scan.verifier.position();
            let verified = scan.next().await.map_err(failed(position))?;
            if scan.verifier.is_done() {
                self.scan = None;
                self.unread_sources.start += 1;
                // Skip the empty segments that an earlier compaction may have left.
                let rest = &self.plan.sources[self.unread_sources.clone()];
                self.unread_sources.start += rest.iter().take_while(|source| source.sizes.log == 0).count();
            }

            // A corrupt batch must not get a new checksum, or decide which record of a key is the latest.
            let stored = match verified {
                Some(Verified::Valid(_, stored)) => stored,
                Some(Verified::Corrupt(range)) => return Err(DiskError::corrupt(path(), position, &range.flaw)),
                None => continue,
            };
            check_epoch(&stored.span, &self.plan.epochs).map_err(|flaw| DiskError::corrupt(path(), position, &flaw))?;
            self.bytes_read += u64::from(stored.span.size);
            let batch = AnyBatches::new(stored.bytes).next().expect("a whole batch");
            return batch.map(Some).map_err(|error| self.invalid_batch_error(&error));
        }
    }

    /// Whether `batch` is a transaction marker that `fate` would remove, although its transaction is open in the
    /// producer snapshot at the new segment's base offset. After a crash or a truncation the producer state may be
    /// restored from that snapshot, and without the marker the transaction would stay open forever.
    async fn is_marker_needed_by_snapshot(&mut self, batch: &AnyBatch, fate: &Fate) -> Result<bool, DiskError> {
        let AnyBatch::Now(Batch { header, .. }) = batch else { return Ok(false) };
        let is_removed = matches!(fate, Fate::Gone) || matches!(fate, Fate::Replaced(new) if new.header.count == 0);
        if !header.is_control() || header.count == 0 || !is_removed {
            return Ok(false);
        }
        inject!(marker_of_snapshot_removed, return Ok(false));

        let output = self.output.as_mut().expect("a segment is being written");
        if output.open_transactions.is_none() {
            let path = FileName::new(output.writer.base(), FileKind::Snapshot).path(&self.plan.staging.dir);
            // A missing or corrupt snapshot is never used to restore the producer state, so it needs no markers.
            let snapshot = match self.disk.read_all(&path).await {
                Ok(bytes) => ProducerSnapshot::parse(&bytes.to_vec()).unwrap_or_default(),
                Err(error) if error.kind() == io::ErrorKind::NotFound => ProducerSnapshot::default(),
                Err(error) => return Err(DiskError::new("read", path, None, error)),
            };
            let open = snapshot.entries.iter().filter(|entry| !entry.transaction_start.is_none());
            output.open_transactions = Some(open.map(|entry| entry.id).collect());
        }
        Ok(output.open_transactions.as_mut().is_some_and(|open| open.remove(&header.producer_id)))
    }

    fn invalid_batch_error(&self, error: &BatchError) -> DiskError {
        DiskError::new(
            "clean",
            &*self.plan.staging.dir,
            None,
            io::Error::new(io::ErrorKind::InvalidData, error.to_string()),
        )
    }

    /// Ends the first pass, and groups the segments that the offset map covers.
    fn begin_filtering(&mut self, indexing: Indexing) {
        inject!(partial_cleaning_forgets_aborts, self.plan.aborted.retain(|aborted| aborted.first < indexing.end()));
        let CleaningPlan { sources, config, aborted, producers, .. } = &self.plan;
        let sizes: Vec<_> =
            sources.iter().map(|source| source.sizes).take_while(|it| it.base < indexing.end()).collect();
        let limits = GroupLimits { log: config.segment_bytes, index: config.segment_index_bytes.into() };
        self.groups = groups(&sizes, limits).into();

        let filter = Filter::new(indexing, aborted, producers.clone(), self.how.now, self.how.delete_retention_ms)
            .keeping_markers(self.plan.keeps_markers);
        self.stage = Some(Stage::Filtering(Box::new(filter)));
        self.scan = None;
        self.unread_sources = 0..0;
    }

    /// Creates the new segment for the next group of source segments.
    async fn begin_segment(&mut self) -> Result<(), DiskError> {
        self.unread_sources = self.groups.pop_front().expect("the caller has checked that a group remains");
        let sources = &self.plan.sources[self.unread_sources.clone()];
        let writer = SegmentWriter::create(&self.disk, &self.plan.staging, sources).await?;
        self.unfinished_base = Some(writer.base());
        self.output = Some(OutputSegment { writer, open_transactions: None });
        Ok(())
    }

    fn buffer_batch(&mut self, batch: &AnyBatch) {
        let output = self.output.as_mut().expect("a segment is being written");
        let (span, bytes) = match batch {
            AnyBatch::Now(batch) => (BatchSpan::of(&batch.header), &batch.bytes),
            AnyBatch::Old(batch) => (BatchSpan::of_old(&batch.header), &batch.bytes),
        };
        self.last_written_epoch = self.last_written_epoch.max(span.epoch);
        output.writer.buffer_batch(&span, bytes.clone());
    }

    async fn write_buffered(&mut self) -> Result<(), DiskError> {
        if let Some(output) = &mut self.output {
            self.bytes_written += output.writer.write_buffered().await?;
        }
        Ok(())
    }

    /// Completes the new segment and makes it durable. `aborted` goes into its transaction index.
    async fn finish_segment(&mut self, aborted: Vec<AbortedTransaction>) -> Result<CleanedSegment, DiskError> {
        self.fill_trailing_gap();
        self.write_buffered().await?;
        self.output.take().expect("a segment is being written").writer.finish(aborted).await
    }

    /// Records that the log is clean below `cleaned`, and where it may lack tombstones from now on.
    async fn write_record(&self, cleaned: Offset) -> Result<(), DiskError> {
        let record = CompactionRecord { cleaned, dropped_below: self.plan.dropped_below };
        record.write(&self.disk, &self.plan.staging.dir).await
    }

    /// Kafka's cleaner may have removed the last batches of the source segments, which leaves an offset gap to fill.
    fn fill_trailing_gap(&mut self) {
        inject!(cleaner_drops_last_batch if self.groups.is_empty(), return);
        self.output.as_mut().expect("a segment is being written").writer.fill_gap(self.last_written_epoch);
    }

    fn summary(&self, filter: &Filter) -> CleaningSummary {
        if let Some((offset, error)) = filter.unreadable() {
            tracing::warn!(dir = &*self.plan.staging.dir, %offset, %error, "cannot read a batch; compaction keeps it and all later tombstones");
        }
        CleaningSummary {
            from: self.plan.from,
            to: filter.end(),
            bytes_read: self.bytes_read,
            bytes_written: self.bytes_written,
            filtered: filter.filtered(),
            utilization: filter.utilization(),
        }
    }
}
