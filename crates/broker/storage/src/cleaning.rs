//! Compacts a log: reads its finished segments in slices and writes cleaned ones beside them.
//!
//! This happens in a task that may wait for the disk, apart from the log's owner. The owner makes a [`CleaningPlan`],
//! and takes each [`CleanedSegment`] with [`Log::replace`](crate::Log::replace). The files of a cleaned segment are
//! durable under names that end with `.cleaned`, which the next start removes. `log::cleaning` decides which records
//! stay.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use collections::SortedSet;
use instrument::Scale;
use log::cleaning::{Fate, Filter, Filtered, GroupLimits, Indexing, KeyOffsets, Producers, groups};
use log::{AbortedTransaction, BatchSpan, LeaderEpochCache, ProducerSnapshot};
use protocol::batch::{AnyBatch, AnyBatches, Batch, BatchError};
use protocol::{LeaderEpoch, Offset, Timestamp};
use runtime::{Disk, OpenMode};

use crate::config::LogConfig;
use crate::error::DiskError;
use crate::names::{FileName, Kind};
use crate::rewrite::{CleanedSegment, SegmentWriter, Source, Staging};
use crate::scan::VerifiedScan;
use crate::verify::{Verified, Verifier, check_epoch};

/// A step ends early with so many bytes to write: a batch may grow when it is compressed again.
const UNWRITTEN_MAX: usize = 8 << 20;

/// What a cleaning knows of its log.
#[derive(Clone, Debug)]
pub struct CleaningPlan {
    pub(crate) staging: Staging,
    pub(crate) config: LogConfig,
    /// All segments that may be cleaned.
    pub(crate) sources: Vec<Source>,
    /// The first dirty offset.
    pub(crate) from: Offset,
    pub(crate) aborted: Vec<AbortedTransaction>,
    pub(crate) producers: Producers,
    pub(crate) epochs: LeaderEpochCache,
    /// Whether all markers and tombstones stay, because a replica may not have them yet.
    pub keeps_markers: bool,
}

/// How a log is cleaned.
#[derive(Clone, Copy, Debug)]
pub struct CleaningHow {
    pub now: Timestamp,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// How many bytes are read at once.
    pub slice_bytes: u64,
    /// The memory for keys, and which part of it may be filled.
    pub memory_bytes: u64,
    pub load: f64,
    /// The secret of the hash of keys.
    pub secret: [u8; 16],
}

/// What a step of a cleaning has done.
#[derive(Debug)]
pub enum CleaningStep {
    /// It has read and written so many bytes.
    Worked(u64),
    /// This segment is ready to take the place of others. The next step must wait until it has.
    Segment(Box<CleanedSegment>),
    /// It found that the cleaning is complete.
    Done(CleaningSummary),
}

/// What a cleaning has done.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CleaningSummary {
    /// The first dirty offset before.
    pub from: Offset,
    /// The first dirty offset now.
    pub to: Offset,
    pub bytes_read: u64,
    pub bytes_written: u64,
    pub filtered: Filtered,
    /// The filled share of the memory for keys.
    pub utilization: f64,
}

/// A segment that is being written.
struct Output {
    writer: SegmentWriter,
    /// The producers whose transactions are open where it begins, and which have no marker in it yet. `None` until a
    /// marker may be removed.
    open: Option<SortedSet<i64>>,
}

enum Stage {
    /// The keys of the dirty part are being noted.
    Indexing(Box<Indexing>),
    /// Segments are being written.
    Filtering(Box<Filter>),
}

/// A cleaning of one log, which [`Cleaning::step`] carries on.
pub struct Cleaning {
    disk: Disk,
    plan: CleaningPlan,
    how: CleaningHow,
    /// `None` during a step, and after an error.
    stage: Option<Stage>,
    /// The segments that are being read, as indexes of the plan's, and the file of the first.
    reading: Range<usize>,
    scan: Option<VerifiedScan>,
    /// The groups of segments that follow.
    groups: VecDeque<Range<usize>>,
    output: Option<Output>,
    /// The base of the segment whose files exist and are not handed over yet.
    unfinished: Option<Offset>,
    /// The leader epoch of the last batch that was written.
    epoch: LeaderEpoch,
    bytes_read: u64,
    bytes_written: u64,
}

impl Cleaning {
    pub fn new(disk: Disk, plan: CleaningPlan, how: CleaningHow) -> Self {
        let end = plan.sources.last().map_or(plan.from, |last| last.sizes.end);
        // No more keys than offsets can occur.
        let keys = end.0.saturating_sub(plan.from.0).max(0).cast_unsigned();
        let keys = KeyOffsets::new(how.secret, keys, how.memory_bytes, how.load);
        let indexing = Indexing::new(keys, plan.from, &plan.aborted);
        let first = plan.sources.iter().position(|source| source.sizes.end > plan.from);
        Self {
            disk,
            reading: first.unwrap_or(plan.sources.len())..plan.sources.len(),
            plan,
            how,
            stage: Some(Stage::Indexing(Box::new(indexing))),
            scan: None,
            groups: VecDeque::new(),
            output: None,
            unfinished: None,
            epoch: LeaderEpoch::NONE,
            bytes_read: 0,
            bytes_written: 0,
        }
    }

    /// Reads the next slice of the log, and writes what stays of it. After an error the cleaning must be
    /// [abandoned](Self::abandon).
    pub async fn step(&mut self) -> Result<CleaningStep, DiskError> {
        let before = self.bytes_read + self.bytes_written;
        let slice = self.bytes_read + self.how.slice_bytes;
        match self.stage.take().expect("the step before succeeded") {
            Stage::Indexing(mut indexing) => {
                while self.bytes_read < slice {
                    let fits = match self.next().await? {
                        Some(batch) if batch.last_offset() < self.plan.from => true,
                        // The second pass reports records that cannot be read.
                        Some(batch) => indexing.take(&batch).unwrap_or(true),
                        None => {
                            indexing.reach(self.plan.sources.last().map_or(self.plan.from, |last| last.sizes.end));
                            false
                        }
                    };
                    if !fits {
                        self.begin_filtering(*indexing);
                        return Ok(CleaningStep::Worked(self.bytes_read - (slice - self.how.slice_bytes)));
                    }
                }
                self.stage = Some(Stage::Indexing(indexing));
            }
            Stage::Filtering(mut filter) => {
                while self.bytes_read < slice
                    && self
                        .output
                        .as_ref()
                        .is_none_or(|it| it.writer.unwritten_bytes() < Scale::PieceBytes.limit(UNWRITTEN_MAX))
                {
                    match self.next().await? {
                        Some(batch) => {
                            // A replica that copies the log learns from this batch where the epoch begins. As a leader
                            // it could not tell others otherwise that their records there are of an older epoch.
                            let begins_epoch = matches!(&batch, AnyBatch::Now(batch)
                                if batch.header.leader_epoch > self.epoch.max(LeaderEpoch(0)));
                            let keeps_end = self.reading.is_empty() && !self.drops_last_batch();
                            let fate = filter.take(&batch, begins_epoch || keeps_end);
                            match fate.map_err(|error| self.damaged(&error))? {
                                fate if self.snapshot_needs(&batch, &fate).await? => self.put(&batch),
                                Fate::Gone => {}
                                Fate::Stays => self.put(&batch),
                                Fate::Replaced(batch) => self.put(&AnyBatch::Now(batch)),
                            }
                        }
                        None if self.output.is_some() => {
                            let mut cleaned = self.finish_segment(filter.take_aborted()).await?;
                            cleaned.dropped_below = filter.dropped_below();
                            cleaned.expired = filter.expired();
                            self.stage = Some(Stage::Filtering(filter));
                            return Ok(CleaningStep::Segment(Box::new(cleaned)));
                        }
                        None if self.groups.is_empty() => return Ok(CleaningStep::Done(self.summary(&filter))),
                        None => self.begin_segment().await?,
                    }
                }
                self.stage = Some(Stage::Filtering(filter));
                self.write().await?;
            }
        }
        Ok(CleaningStep::Worked(self.bytes_read + self.bytes_written - before))
    }

    /// Removes the files that are not complete.
    pub async fn abandon(self) {
        if let Some(base) = self.unfinished {
            if self.output.is_none() {
                instrument::sometimes!("cleaning_failed_at_finish");
            }
            self.plan.staging.remove(&self.disk, base).await;
        }
    }

    /// The next batch of the segments that are being read. `self.reading` is empty after the last one.
    async fn next(&mut self) -> Result<Option<AnyBatch>, DiskError> {
        loop {
            if self.reading.is_empty() {
                return Ok(None);
            }
            let Some(source) = self.plan.sources.get(self.reading.start) else {
                return Ok(None);
            };
            let path = || FileName::new(source.sizes.base, Kind::Log).path(&self.plan.staging.dir);
            let failed = |at: u64| move |error| DiskError::new("read", path(), Some(at), error);
            let scan = match &mut self.scan {
                Some(scan) => scan,
                none => {
                    let file = self.disk.open(&path(), OpenMode::ReadOnly).await.map_err(failed(0))?;
                    let verifier = Verifier::new(0..source.sizes.log, source.offsets());
                    none.insert(VerifiedScan::new(&self.disk, &file, verifier))
                }
            };
            scan.piece = self.how.slice_bytes;
            let at = scan.verifier.position();
            let verified = scan.next().await.map_err(failed(at))?;
            if scan.verifier.is_done() {
                self.scan = None;
                self.reading.start += 1;
                // Compaction may have left empty segments.
                let rest = &self.plan.sources[self.reading.clone()];
                self.reading.start += rest.iter().take_while(|source| source.sizes.log == 0).count();
            }

            // A corrupt batch must not get a new checksum, or decide which record of a key is the last.
            let stored = match verified {
                Some(Verified::Sound(_, stored)) => stored,
                Some(Verified::Corrupt(range)) => return Err(DiskError::corrupt(path(), at, &range.flaw)),
                None => continue,
            };
            check_epoch(&stored.span, &self.plan.epochs).map_err(|flaw| DiskError::corrupt(path(), at, &flaw))?;
            self.bytes_read += u64::from(stored.span.size);
            let batch = AnyBatches::new(stored.bytes).next().expect("a whole batch");
            return batch.map(Some).map_err(|error| self.damaged(&error));
        }
    }

    /// Whether a marker that would be removed ends a transaction which is open in the snapshot at the base of the new
    /// segment. After an unclean stop or a cut the producers may be restored from there, and it would stay open.
    async fn snapshot_needs(&mut self, batch: &AnyBatch, fate: &Fate) -> Result<bool, DiskError> {
        let AnyBatch::Now(Batch { header, .. }) = batch else { return Ok(false) };
        let is_removed = matches!(fate, Fate::Gone) || matches!(fate, Fate::Replaced(new) if new.header.count == 0);
        if !header.is_control() || header.count == 0 || !is_removed || instrument::planted!(marker_of_snapshot_removed)
        {
            return Ok(false);
        }
        let output = self.output.as_mut().expect("a segment is being written");
        if output.open.is_none() {
            let path = FileName::new(output.writer.base(), Kind::Snapshot).path(&self.plan.staging.dir);
            // Nothing is restored from a snapshot that is missing or damaged.
            let snapshot = match self.disk.read_all(&path).await {
                Ok(bytes) => ProducerSnapshot::parse(&bytes.to_vec()).unwrap_or_default(),
                Err(error) if error.kind() == io::ErrorKind::NotFound => ProducerSnapshot::default(),
                Err(error) => return Err(DiskError::new("read", path, None, error)),
            };
            let open = snapshot.entries.iter().filter(|entry| !entry.transaction_start.is_none());
            output.open = Some(open.map(|entry| entry.id).collect());
        }
        Ok(output.open.as_mut().is_some_and(|open| open.remove(&header.producer_id)))
    }

    /// The injected bug `cleaner_drops_last_batch`: whether the last segment of this cleaning may lose its end.
    fn drops_last_batch(&self) -> bool {
        self.groups.is_empty() && instrument::planted!(cleaner_drops_last_batch)
    }

    fn damaged(&self, error: &BatchError) -> DiskError {
        DiskError::new(
            "clean",
            &*self.plan.staging.dir,
            None,
            io::Error::new(io::ErrorKind::InvalidData, error.to_string()),
        )
    }

    fn begin_filtering(&mut self, indexing: Indexing) {
        let CleaningPlan { sources, config, aborted, producers, .. } = &self.plan;
        let sizes: Vec<_> =
            sources.iter().map(|source| source.sizes).take_while(|it| it.base < indexing.end()).collect();
        let limits = GroupLimits { log: config.segment_bytes, index: config.segment_index_bytes.into() };
        self.groups = groups(&sizes, limits).into();
        let mut aborted = aborted.clone();
        if instrument::planted!(partial_cleaning_forgets_aborts) {
            aborted.retain(|aborted| aborted.first < indexing.end());
        }
        let filter = Filter::new(indexing, &aborted, producers.clone(), self.how.now, self.how.delete_retention_ms)
            .keeping_markers(self.plan.keeps_markers);
        self.stage = Some(Stage::Filtering(Box::new(filter)));
        self.scan = None;
        self.reading = 0..0;
    }

    async fn begin_segment(&mut self) -> Result<(), DiskError> {
        self.reading = self.groups.pop_front().expect("the caller has looked");
        let sources = &self.plan.sources[self.reading.clone()];
        let writer = SegmentWriter::create(&self.disk, &self.plan.staging, sources).await?;
        self.unfinished = Some(writer.base());
        self.output = Some(Output { writer, open: None });
        Ok(())
    }

    fn put(&mut self, batch: &AnyBatch) {
        let output = self.output.as_mut().expect("a segment is being written");
        let (span, bytes) = match batch {
            AnyBatch::Now(batch) => (BatchSpan::of(&batch.header), &batch.bytes),
            AnyBatch::Old(batch) => (BatchSpan::of_old(&batch.header), &batch.bytes),
        };
        self.epoch = self.epoch.max(span.epoch);
        output.writer.put(&span, bytes.clone());
    }

    async fn write(&mut self) -> Result<(), DiskError> {
        if let Some(output) = &mut self.output {
            self.bytes_written += output.writer.write().await?;
        }
        Ok(())
    }

    /// Makes the segment durable.
    async fn finish_segment(&mut self, aborted: Vec<AbortedTransaction>) -> Result<CleanedSegment, DiskError> {
        if !self.drops_last_batch() {
            // Kafka's cleaner may have removed the last batches.
            self.output.as_mut().expect("a segment is being written").writer.fill_gap(self.epoch);
        }
        self.write().await?;
        let cleaned = self.output.take().expect("a segment is being written").writer.finish(aborted).await?;
        self.unfinished = None;
        Ok(cleaned)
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
