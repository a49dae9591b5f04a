//! [`Log`]: the log of one partition. Each submodule implements one kind of operation, and `state` defines the state of
//! the operations in progress.

use std::collections::VecDeque;
use std::io;

use ::log::{AbortedTransactions, LeaderEpochCache, ProducerStates};
use collections::SortedSet;
use protocol::{LeaderEpoch, Offset};
use runtime::{DiskOutput, DiskResult};

use crate::compaction_record::CompactionRecord;
use crate::config::{Cleaner, LogConfig};
use crate::corruption::Corruption;
use crate::descriptors::Descriptors;
use crate::error::{DiskError, LogError, clone_io_error};
use crate::event::{LogEvent, Ticket, Token};
use crate::io::{Io, OpKind};
use crate::names::BackupName;
use crate::segment::{FileOp, FileState, Segment, SharedPath, finish_opening};
use crate::segment_id::SegmentId;
use crate::tail::TailCache;

mod append;
mod cleaning;
mod corruption;
mod epochs;
mod flush;
mod producers;
mod read;
mod replace;
pub(crate) mod replay;
mod scrub;
mod send;
mod state;
mod time;
mod trim;
mod truncate;
mod truncation_backup;
mod truncation_position;

use state::PendingAppend;
use state::epochs::EpochCheckpoint;
use state::flush::Flushes;
use state::producers::ProducerSnapshots;
use state::read::Reads;
use state::replace::Replacements;
use state::trim::Trims;
use state::truncate::Truncations;

/// The log of one partition on a disk, driven by submissions and completions.
///
/// A log belongs to one task, its *owner*, and never blocks that task. Every call returns at once. The owner passes the
/// results of disk operations to [`Log::on_completion`], and collects the outcomes of its requests from
/// [`Log::next_event`].
///
/// ```text
///  log_start_offset      recovery_point          log_end_offset        next_offset
///        |---- durable ---------|---- written -----------|---- assigned -----|
/// ```
///
/// The log guarantees the following:
///
/// - Batches below the log end offset are read back whole, in order and unchanged, until the log is truncated.
/// - Everything below the recovery point survives a power failure. A flush covers all offsets that were assigned when
///   it began, including file names and leader epochs.
/// - A truncation is durable before the next append, so that a power failure cannot mix old and new bytes. Kafka does
///   not guarantee this.
/// - While the checkpointed recovery point may be too high, a new segment is only created once the previous segment is
///   durable. All unflushed data is then in the last segment, which recovery always reads.
/// - [`Log::producers`] and [`Log::aborted`] include all assigned batches, except those that failed or were truncated.
/// - Old segments are removed only if they are durable, the oldest first, and each removal is durable before the next
///   begins. A power failure therefore leaves no offset gap.
/// - Every batch that is read from disk is verified. A corrupt batch fails the read, and marks its segment for a
///   [repair](Log::plan_repair).
/// - New reads see a compacted segment at once, while reads in progress finish on the old segments. After a crash at
///   any moment, recovery finds either the old segments or the new one.
///
/// The log never decodes records.
pub struct Log {
    dir: SharedPath,
    config: LogConfig,
    io: Io,
    /// Invariant: never empty. Each segment begins at the `end` of the previous one, which may be above its last batch.
    segments: Vec<Segment>,
    /// Segments that were replaced by compacted ones, and are kept because reads on them are still in progress.
    replaced_segments: Vec<Segment>,
    tail: TailCache,
    epochs: LeaderEpochCache,
    epoch_checkpoint: EpochCheckpoint,
    producers: ProducerStates,
    /// The aborted transactions, including those whose abort marker is not written yet.
    aborted: AbortedTransactions,
    producer_snapshots: ProducerSnapshots,
    /// Invariant: `log_start_offset <= log_end_offset <= next_offset`, `recovery_point <= next_offset`.
    log_start_offset: Offset,
    log_end_offset: Offset,
    next_offset: Offset,
    recovery_point: Offset,
    /// The highest recovery point that the checkpoint on disk may contain.
    checkpointed_recovery_point: Offset,
    /// The appends that have not completed, oldest first.
    pending_appends: VecDeque<PendingAppend>,
    /// How many of the `pending_appends` have been submitted to the disk.
    submitted_appends: usize,
    /// Only one write is in flight at a time, and it combines all appends that were waiting. If that write fails for
    /// lack of space, no later bytes can have reached the file.
    is_append_in_flight: bool,
    reads: Reads,
    flushes: Flushes,
    truncations: Truncations,
    trims: Trims,
    replacements: Replacements,
    corruption: Corruption,
    /// The evidence of Kafka's cleaner with which the log was opened. It is passed on when the log is reopened.
    cleaner: Cleaner,
    is_closing: bool,
    /// What the previous process has recorded about its compactions.
    compaction_record: Option<CompactionRecord>,
    /// The disk error after which the log accepts no further requests.
    broken: Option<DiskError>,
    events: VecDeque<LogEvent>,
    last_ticket: u64,
    last_segment_id: u64,
}

/// The state that recovery has loaded from disk, for [`Log::new`].
pub(crate) struct Loaded {
    pub segments: Vec<Segment>,
    pub epochs: LeaderEpochCache,
    pub producers: ProducerStates,
    pub aborted: AbortedTransactions,
    /// The offsets of the producer snapshot files.
    pub snapshots: SortedSet<Offset>,
    /// The backups of truncated bytes.
    pub backups: SortedSet<BackupName>,
    pub compaction_record: Option<CompactionRecord>,
    pub log_start: Offset,
    pub end: Offset,
    pub recovery_point: Offset,
    pub checkpointed_recovery_point: Offset,
    pub corruption: Corruption,
    pub cleaner: Cleaner,
}

impl Log {
    pub(crate) fn new(dir: &str, config: LogConfig, io: Io, loaded: Loaded) -> Self {
        let last_segment_id = loaded.segments.iter().map(|segment| segment.id.0 + 1).max().expect("there is a segment");
        let log = Self {
            dir: SharedPath::from(dir),
            tail: TailCache::new(config.tail_bytes, io.shares_pieces()),
            config,
            io,
            segments: loaded.segments,
            replaced_segments: Vec::new(),
            epochs: loaded.epochs,
            epoch_checkpoint: EpochCheckpoint::default(),
            producers: loaded.producers,
            aborted: loaded.aborted,
            producer_snapshots: ProducerSnapshots::new(loaded.snapshots),
            log_start_offset: loaded.log_start,
            log_end_offset: loaded.end,
            next_offset: loaded.end,
            recovery_point: loaded.recovery_point,
            checkpointed_recovery_point: loaded.checkpointed_recovery_point,
            pending_appends: VecDeque::new(),
            submitted_appends: 0,
            is_append_in_flight: false,
            reads: Reads::default(),
            flushes: Flushes::new(loaded.end),
            truncations: Truncations::default(),
            trims: Trims::new(loaded.backups),
            replacements: Replacements::default(),
            corruption: loaded.corruption,
            cleaner: loaded.cleaner,
            compaction_record: loaded.compaction_record,
            is_closing: false,
            broken: None,
            events: VecDeque::new(),
            last_ticket: 0,
            last_segment_id,
        };
        log.check_invariants();
        log
    }

    /// Handles the result of a disk operation that this log has submitted.
    pub fn on_completion(&mut self, token: Token, result: DiskResult) {
        let kind = self.io.complete(token, &result);
        self.dispatch_completion(kind, result);
        self.advance();
        self.close_idle_segments();
    }

    /// Limits this log to one file descriptor of its own, plus those that it can borrow from `descriptors`.
    ///
    /// # Panics
    /// Unless the log [is idle](Self::is_idle).
    pub fn limit_files(&mut self, descriptors: &Descriptors) {
        self.io.limit_files(descriptors);
        for segment in &self.segments {
            if let FileState::Open(file) = &segment.file_state {
                self.io.adopt(file);
            }
        }
    }

    /// Closes the inactive segments that are not in use, if file descriptors are scarce. The next operation on such a
    /// segment opens it again.
    fn close_idle_segments(&mut self) {
        // During a replacement, files are being renamed, so a closed segment could not be reopened by its name.
        if self.io.must_close_segments() && !self.replacements.is_running() {
            for segment in self.segments.iter_mut().rev().skip(1) {
                if matches!(segment.file_state, FileState::Open(_)) && !self.io.is_segment_in_use(segment.id) {
                    segment.file_state = FileState::Closed;
                }
            }
        }
        self.io.release_closed_files();
    }

    /// Returns the next event, oldest first.
    pub fn next_event(&mut self) -> Option<LogEvent> {
        self.events.pop_front()
    }

    pub const fn log_start_offset(&self) -> Offset {
        self.log_start_offset
    }

    /// The offset after the last written batch.
    pub const fn log_end_offset(&self) -> Offset {
        self.log_end_offset
    }

    /// The offset that the next appended record will get. It is above the log end offset while appends are pending.
    pub const fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// The offset below which the log is durable.
    pub const fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    /// The leader epoch cache, including the epochs of pending appends.
    pub const fn epochs(&self) -> &LeaderEpochCache {
        &self.epochs
    }

    /// Answers an OffsetsForLeaderEpoch request; see [`LeaderEpochCache::end_offset_for`].
    pub fn end_offset_for(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.epochs.end_offset_for(epoch, self.log_end_offset)
    }

    /// The base offset of the first segment. It is the log start offset, unless that has been raised.
    pub fn first_segment(&self) -> Offset {
        self.segments[0].base
    }

    /// The base offsets of all segments.
    pub fn segment_bases(&self) -> impl Iterator<Item = Offset> {
        self.segments.iter().map(|segment| segment.base)
    }

    /// The end offset and the size in bytes of each segment.
    pub fn segment_sizes(&self) -> impl Iterator<Item = (Offset, u64)> {
        self.segments.iter().map(|segment| (segment.end, segment.size))
    }

    /// The total size of all segments in bytes.
    pub fn size(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size).sum()
    }

    pub fn dir(&self) -> &str {
        &self.dir
    }

    pub const fn config(&self) -> &LogConfig {
        &self.config
    }

    /// The disk error after which the log accepts no further requests; `None` if the log is healthy.
    pub const fn broken(&self) -> Option<&DiskError> {
        self.broken.as_ref()
    }

    /// Whether no disk operation is in flight.
    pub fn is_idle(&self) -> bool {
        self.io.is_idle()
    }

    /// Checks whether the log would accept an append now.
    pub fn available(&self) -> Result<(), LogError> {
        if let Some(error) = &self.broken {
            return Err(error.clone().into());
        }
        if self.is_closing {
            return Err(LogError::Busy("closed"));
        }
        if self.truncations.is_requested() { Err(LogError::Busy("cut")) } else { Ok(()) }
    }

    /// Raises the log start offset to `offset`, but not beyond the log end offset. Segments are only removed by
    /// [`Log::trim`]. The new log start offset is durable once the log has [stored](Log::store_log_start) it, and the
    /// owner has then checkpointed it.
    pub fn raise_log_start(&mut self, offset: Offset) {
        let offset = offset.min(self.log_end_offset);
        if offset > self.log_start_offset {
            self.log_start_offset = offset;
            if self.epochs.truncate_from_start(offset) {
                self.epoch_checkpoint.mark_changed();
                self.epoch_checkpoint.start_version = self.epoch_checkpoint.version;
                self.write_epoch_checkpoint();
            }
        }
    }

    /// Replaces the configuration. A change of `tail_bytes` has no effect.
    pub fn configure(&mut self, config: LogConfig) {
        self.config = config;
    }

    /// The recovery point to write into the next checkpoint. After the write, the owner must call
    /// [`Log::recovery_point_checkpointed`]. Otherwise the log keeps assuming that an older, higher value may be on
    /// disk, and after a truncation it waits for additional fsyncs.
    pub fn recovery_point_to_checkpoint(&mut self) -> Offset {
        let point = self.recovery_point.min(self.log_end_offset);
        self.checkpointed_recovery_point = self.checkpointed_recovery_point.max(point);
        point
    }

    /// Tells the log that a checkpoint with the recovery point `point` is durable.
    pub fn recovery_point_checkpointed(&mut self, point: Offset) {
        self.checkpointed_recovery_point = point;
    }

    /// Whether the checkpointed recovery point may be higher than the actual one, which happens after a truncation.
    /// Recovery would then trust unflushed data, so new segments and appends wait for additional fsyncs.
    fn is_checkpoint_ahead(&self) -> bool {
        self.recovery_point < self.checkpointed_recovery_point
    }

    fn next_ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        Ticket(self.last_ticket)
    }

    fn next_segment_id(&mut self) -> SegmentId {
        self.last_segment_id += 1;
        SegmentId(self.last_segment_id)
    }

    fn active_segment(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("there is always a segment")
    }

    /// The segment with this id, including replaced segments that are still being read.
    fn segment_mut(&mut self, id: SegmentId) -> Option<&mut Segment> {
        self.segments.iter_mut().rev().chain(&mut self.replaced_segments).find(|segment| segment.id == id)
    }

    fn fail_request(&mut self, ticket: Ticket, error: LogError) {
        self.events.push_back(LogEvent::Failed { ticket, error });
    }

    /// Submits an operation on a segment's file, or queues it until the file is open.
    fn submit_file_op(&mut self, id: SegmentId, op: FileOp, kind: OpKind) {
        let dir = SharedPath::clone(&self.dir);
        let mut all = self.segments.iter_mut().rev().chain(&mut self.replaced_segments);
        let Some(segment) = all.find(|segment| segment.id == id) else {
            unreachable!("an operation on a segment that is gone")
        };
        match &mut segment.file_state {
            FileState::Open(file) => self.io.submit_on(id, op.into_disk_op(file.clone()), kind),
            FileState::Opening(waiting) | FileState::AwaitingFlush(waiting) => waiting.push((op, kind)),
            FileState::Closed => {
                segment.file_state = FileState::Opening(vec![(op, kind)]);
                self.io.submit(segment.open_op(&dir), OpKind::OpenSegment(id));
            }
        }
    }

    fn dispatch_completion(&mut self, kind: OpKind, result: DiskResult) {
        if self.broken.is_some() {
            return;
        }
        match kind {
            OpKind::OpenSegment(id) => self.on_segment_opened(id, result),
            OpKind::Append => self.on_append_completed(result),
            OpKind::Read(ticket) => self.on_read_completed(ticket, result),
            OpKind::SyncSegment(id) => self.on_segment_synced(id, result),
            OpKind::WriteIndex(id, kind) => self.on_index_op_completed(id, kind, result),
            OpKind::WriteSnapshot(at) => self.on_snapshot_op_completed(at, result),
            OpKind::RemoveSkippedFile => self.on_skipped_file_removed(result),
            OpKind::SyncDirectory => self.on_directory_synced(result),
            OpKind::WriteEpochs => self.on_epoch_op_completed(result),
            OpKind::Truncate => self.on_truncation_op_completed(result),
            OpKind::Trim => self.on_trim_op_completed(result),
            OpKind::Replace => self.on_replacement_op_completed(result),
            OpKind::MarkerFile => self.on_marker_file_op_completed(&result),
        }
    }

    fn on_segment_opened(&mut self, id: SegmentId, result: DiskResult) {
        let result = result.map(|output| match output {
            DiskOutput::Opened(file) => file,
            other => unreachable!("a disk completed Open with {other:?}"),
        });
        let Some(segment) = self.segment_mut(id) else { return };
        segment.lacks_file &= result.is_err();
        for (op, kind) in finish_opening(&mut segment.file_state, &result) {
            match &result {
                Ok(file) => self.io.submit_on(id, op.into_disk_op(file.clone()), kind),
                Err(error) => self.dispatch_completion(kind, Err(clone_io_error(error))),
            }
        }
    }

    /// Starts every waiting operation that can run now.
    fn advance(&mut self) {
        if self.broken.is_some() {
            return;
        }
        self.advance_appends();
        self.advance_flushes();
        self.advance_replacements();
        self.advance_trims();
        self.advance_truncations();
        self.advance_flushes();
    }

    /// Takes the log out of service, because a disk operation has failed for another reason than lack of space. All
    /// pending requests fail. `what` is the failed operation, as a verb.
    fn mark_broken(&mut self, what: &'static str, path: String, at: Option<u64>, error: io::Error) {
        let error = DiskError::new(what, path, at, error);
        if self.broken.is_some() {
            return;
        }
        instrument::sometimes!("log_broken");
        self.broken = Some(error.clone());
        self.io.remove_boot_file(&self.dir);

        let mut tickets: Vec<Ticket> = self.pending_appends.drain(..).map(|pending| pending.ticket).collect();
        tickets.extend(self.reads.clear());
        tickets.extend(self.flushes.clear());
        tickets.extend(self.epoch_checkpoint.clear());
        tickets.extend(self.truncations.clear());
        tickets.extend(self.replacements.clear());
        self.trims.clear();

        for ticket in tickets {
            self.fail_request(ticket, error.clone().into());
        }
        self.events.push_back(LogEvent::Broken { error });
    }

    /// Checks all invariants and panics if one does not hold.
    pub fn check_invariants(&self) {
        assert!(
            self.log_start_offset <= self.log_end_offset,
            "log start {} > end {}",
            self.log_start_offset,
            self.log_end_offset
        );
        assert!(
            self.log_end_offset <= self.next_offset,
            "log end {} > next offset {}",
            self.log_end_offset,
            self.next_offset
        );
        assert!(
            self.recovery_point <= self.next_offset,
            "recovery point {} > next offset {}",
            self.recovery_point,
            self.next_offset
        );
        assert!(!self.segments.is_empty(), "a log without a segment");
        self.epochs.check_invariants();
        self.producers.check_invariants();

        // A truncation changes segments and offsets in several steps, and a disk error may stop it halfway.
        if self.truncations.is_running() || self.broken.is_some() {
            return;
        }
        for pair in self.segments.windows(2) {
            assert!(
                pair[0].end == pair[1].base,
                "segment {} ends at {}, the next begins at {}",
                pair[0].base,
                pair[0].end,
                pair[1].base
            );
        }
        let active = self.segments.last().expect("there is a segment");
        assert!(
            active.end == self.next_offset,
            "the last segment ends at {}, next offset is {}",
            active.end,
            self.next_offset
        );
    }
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Log({} {}..{})", self.dir, self.log_start_offset, self.log_end_offset)
    }
}
