//! [`Log`]: the log of one partition. The submodules have its operations; `state` has what it remembers of those under
//! way.

use std::collections::VecDeque;
use std::io;

use ::log::{AbortedTransactions, LeaderEpochCache, ProducerStates};
use collections::SortedSet;
use protocol::{LeaderEpoch, Offset};
use runtime::{DiskOutput, DiskResult};

use crate::config::{Cleaner, LogConfig};
use crate::corruption::Corruption;
use crate::descriptors::Descriptors;
use crate::error::{DiskError, LogError, again};
use crate::event::{LogEvent, Ticket, Token};
use crate::io::{Io, OpKind};
use crate::names::CutName;
use crate::segment::{Dir, FileOp, Segment, Slot, opened};
use crate::segment_id::SegmentId;
use crate::tail::Tail;

mod append;
mod cleaning;
mod corruption;
mod cut;
mod epochs;
mod find;
mod flush;
pub(crate) mod history;
mod producers;
mod read;
mod replace;
mod send;
mod state;
mod time;
mod trim;

use state::Pending;
use state::cut::Cuts;
use state::epochs::EpochFile;
use state::flush::Flushes;
use state::producers::Snapshots;
use state::read::Reads;
use state::replace::Replacements;
use state::trim::Trims;

/// The log of one partition on a disk, driven by submissions and completions.
///
/// A log belongs to one task, which never waits for it. Every call returns at once, [`Log::on_completion`] takes the
/// results of the disk, and [`Log::next_event`] returns what has happened.
///
/// ```text
///  log_start_offset      recovery_point          log_end_offset        next_offset
///        |---- durable ---------|---- written -----------|---- assigned -----|
/// ```
///
/// Segments are files, which are named by their first offset. Promises:
/// - Batches below the log's end are read back whole, in order and unchanged, until the log is cut.
/// - Everything below the recovery point survives a power loss. A flush covers everything that was assigned when it
///   began, including file names and leader epochs.
/// - A cut is durable before the next append, so that a power loss cannot mix old and new bytes. Kafka does not
///   guarantee this.
/// - While the recovery point in the checkpoint on disk may be too high, no segment is created before the former one is
///   durable. So everything that is not durable lies in the last segment, which recovery always reads.
///
/// - [`Log::producers`] and [`Log::aborted`] include all assigned batches, but none that failed or was cut.
/// - Segments at the start are removed one after the other, the oldest first, each durably before the next, and only if
///   they are durable, so that a power loss leaves no gap.
///
/// - No batch is read from the disk without being verified. A corrupt one makes the read fail, and marks its segment
///   for a [repair](Log::plan_repair).
/// - A cleaned segment takes the place of others at once for new readers; readers of the old ones go on. On the disk
///   the log is at any time the old one or the new one.
///
/// Deliberately absent: decoding of records, and waiting.
pub struct Log {
    dir: Dir,
    config: LogConfig,
    io: Io,
    /// Invariant: never empty. Each segment begins where the former one ends, which may be above its last batch.
    segments: Vec<Segment>,
    /// Segments that were replaced and are still being read.
    retired: Vec<Segment>,
    tail: Tail,
    epochs: LeaderEpochCache,
    epoch_file: EpochFile,
    producers: ProducerStates,
    /// The aborted transactions whose markers have offsets, written or not.
    aborted: AbortedTransactions,
    snapshots: Snapshots,
    /// Invariant: `log_start_offset <= log_end_offset <= next_offset`, `recovery_point <= next_offset`.
    log_start_offset: Offset,
    log_end_offset: Offset,
    next_offset: Offset,
    recovery_point: Offset,
    /// The highest recovery point that the checkpoint on disk may contain.
    checkpointed: Offset,
    /// Appends that have not completed, in order.
    pending: VecDeque<Pending>,
    /// The number of submitted ones. Only one write is under way, with all appends that waited. So if it fails for lack
    /// of space, nothing else can be in the file behind it.
    submitted: usize,
    appending: bool,
    reads: Reads,
    flushes: Flushes,
    cuts: Cuts,
    trims: Trims,
    replacements: Replacements,
    corruption: Corruption,
    /// What the opening knew of Kafka's cleaner.
    cleaner: Cleaner,
    closing: bool,
    broken: Option<DiskError>,
    events: VecDeque<LogEvent>,
    tickets: u64,
    segment_ids: u64,
}

/// What the opening of a log found, for [`Log::new`].
pub(crate) struct Loaded {
    pub segments: Vec<Segment>,
    pub epochs: LeaderEpochCache,
    pub producers: ProducerStates,
    pub aborted: AbortedTransactions,
    /// The offsets of the existing snapshots.
    pub snapshots: SortedSet<Offset>,
    /// The files with what was cut from the log.
    pub cuts: SortedSet<CutName>,
    pub log_start: Offset,
    pub end: Offset,
    pub recovery_point: Offset,
    pub checkpointed: Offset,
    pub corruption: Corruption,
    pub cleaner: Cleaner,
}

impl Log {
    pub(crate) fn new(dir: &str, config: LogConfig, io: Io, loaded: Loaded) -> Self {
        let segment_ids = loaded.segments.iter().map(|segment| segment.id.0 + 1).max().expect("there is a segment");
        let log = Self {
            dir: Dir::from(dir),
            tail: Tail::new(config.tail_bytes, io.shares_pieces()),
            config,
            io,
            segments: loaded.segments,
            retired: Vec::new(),
            epochs: loaded.epochs,
            epoch_file: EpochFile::default(),
            producers: loaded.producers,
            aborted: loaded.aborted,
            snapshots: Snapshots::new(loaded.snapshots),
            log_start_offset: loaded.log_start,
            log_end_offset: loaded.end,
            next_offset: loaded.end,
            recovery_point: loaded.recovery_point,
            checkpointed: loaded.checkpointed,
            pending: VecDeque::new(),
            submitted: 0,
            appending: false,
            reads: Reads::default(),
            flushes: Flushes::new(loaded.end),
            cuts: Cuts::default(),
            trims: Trims::new(loaded.cuts),
            replacements: Replacements::default(),
            corruption: loaded.corruption,
            cleaner: loaded.cleaner,
            closing: false,
            broken: None,
            events: VecDeque::new(),
            tickets: 0,
            segment_ids,
        };
        log.check_invariants();
        log
    }

    /// Takes the completion of an operation that this log submitted.
    pub fn on_completion(&mut self, token: Token, result: DiskResult) {
        let what = self.io.take(token, &result);
        self.complete(what, result);
        self.progress();
        self.close_files();
    }

    /// Limits this log to one open file of its own, and those that it can borrow from `descriptors`.
    ///
    /// # Panics
    /// Unless the log [is idle](Self::is_idle).
    pub fn limit_files(&mut self, descriptors: &Descriptors) {
        self.io.limit_files(descriptors);
        for segment in &self.segments {
            if let Slot::Open(file) = &segment.slot {
                self.io.adopt(file);
            }
        }
    }

    /// Closes the finished segments that are not in use, if descriptors are in demand. The next operation opens them
    /// again.
    fn close_files(&mut self) {
        // During a replacement a segment cannot be found by its name.
        if self.io.must_close_segments() && !self.replacements.is_running() {
            for segment in self.segments.iter_mut().rev().skip(1) {
                if matches!(segment.slot, Slot::Open(_)) && !self.io.uses(segment.id) {
                    segment.slot = Slot::Closed;
                }
            }
        }
        self.io.give_back();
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

    /// The offset of the next append.
    pub const fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// Everything below is durable.
    pub const fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    /// The leader epochs, including those of assigned appends.
    pub const fn epochs(&self) -> &LeaderEpochCache {
        &self.epochs
    }

    /// [`LeaderEpochCache::end_offset_for`] with this log's end.
    pub fn end_offset_for(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.epochs.end_offset_for(epoch, self.log_end_offset)
    }

    /// The base offset of the first segment, where the log begins unless a checkpoint says otherwise.
    pub fn first_segment(&self) -> Offset {
        self.segments[0].base
    }

    /// The base offsets of all segments.
    pub fn segment_bases(&self) -> impl Iterator<Item = Offset> {
        self.segments.iter().map(|segment| segment.base)
    }

    /// The end and the size of each segment.
    pub fn segment_sizes(&self) -> impl Iterator<Item = (Offset, u64)> {
        self.segments.iter().map(|segment| (segment.end, segment.size))
    }

    /// The size of all segments.
    pub fn size(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size).sum()
    }

    pub fn dir(&self) -> &str {
        &self.dir
    }

    pub const fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Why the log takes no further requests; `None` if it does.
    pub const fn broken(&self) -> Option<&DiskError> {
        self.broken.as_ref()
    }

    /// Whether no disk operation is under way.
    pub fn is_idle(&self) -> bool {
        self.io.is_idle()
    }

    /// Whether an append would be taken now, and otherwise why not.
    pub fn available(&self) -> Result<(), LogError> {
        if let Some(error) = &self.broken {
            return Err(error.clone().into());
        }
        if self.closing {
            return Err(LogError::Busy("closed"));
        }
        if self.cuts.any() { Err(LogError::Busy("cut")) } else { Ok(()) }
    }

    /// Moves the log's start to `offset`, if that is higher and inside the log. Segments stay until [`Log::trim`]. The
    /// new start is durable when the owner has written its checkpoint, or when no segment below is left.
    pub fn raise_log_start(&mut self, offset: Offset) {
        let offset = offset.min(self.log_end_offset);
        if offset > self.log_start_offset {
            self.log_start_offset = offset;
            if self.epochs.truncate_from_start(offset) {
                self.epoch_file.changed();
                self.write_epochs();
            }
        }
    }

    /// Replaces the configuration, except for the number of bytes in memory.
    pub fn configure(&mut self, config: LogConfig) {
        self.config = config;
    }

    /// The recovery point for a checkpoint that is written next. After the write the owner must call
    /// [`Log::recovery_point_checkpointed`]; otherwise a cut below makes the log careful and slower.
    pub fn recovery_point_to_checkpoint(&mut self) -> Offset {
        let point = self.recovery_point.min(self.log_end_offset);
        self.checkpointed = self.checkpointed.max(point);
        point
    }

    /// The checkpoint that names `point` is durable.
    pub fn recovery_point_checkpointed(&mut self, point: Offset) {
        self.checkpointed = point;
    }

    /// Whether the recovery point on disk may be higher than the true one.
    fn is_careful(&self) -> bool {
        self.recovery_point < self.checkpointed
    }

    fn ticket(&mut self) -> Ticket {
        self.tickets += 1;
        Ticket(self.tickets)
    }

    fn segment_id(&mut self) -> SegmentId {
        self.segment_ids += 1;
        SegmentId(self.segment_ids)
    }

    fn active(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("there is always a segment")
    }

    /// The segment of this id, which may have been replaced.
    fn segment(&mut self, id: SegmentId) -> Option<&mut Segment> {
        self.segments.iter_mut().rev().chain(&mut self.retired).find(|segment| segment.id == id)
    }

    fn fail(&mut self, ticket: Ticket, error: LogError) {
        self.events.push_back(LogEvent::Failed { ticket, error });
    }

    /// Submits an operation on a segment's file, or queues it until the file is open.
    fn on_file(&mut self, id: SegmentId, op: FileOp, what: OpKind) {
        let dir = Dir::clone(&self.dir);
        let mut all = self.segments.iter_mut().rev().chain(&mut self.retired);
        let Some(segment) = all.find(|segment| segment.id == id) else {
            unreachable!("an operation on a segment that is gone")
        };
        match &mut segment.slot {
            Slot::Open(file) => self.io.submit_on(id, op.on(file.clone()), what),
            Slot::Opening(waiting) | Slot::Held(waiting) => waiting.push((op, what)),
            Slot::Closed => {
                segment.slot = Slot::Opening(vec![(op, what)]);
                self.io.submit(segment.open_op(&dir), OpKind::Opened(id));
            }
        }
    }

    fn complete(&mut self, what: OpKind, result: DiskResult) {
        if self.broken.is_some() {
            return;
        }
        match what {
            OpKind::Opened(id) => self.file_opened(id, result),
            OpKind::Appended => self.append_completed(result),
            OpKind::Read(ticket) => self.read_completed(ticket, result),
            OpKind::Synced(id) => self.sync_completed(id, result),
            OpKind::Index(id, kind) => self.index_completed(id, kind, result),
            OpKind::Snapshot(at) => self.snapshot_completed(at, result),
            OpKind::Omitted => self.omission_completed(result),
            OpKind::Named => self.names_completed(result),
            OpKind::Epochs => self.epochs_completed(result),
            OpKind::Cut => self.cut_completed(result),
            OpKind::Trim => self.trim_completed(result),
            OpKind::Replace => self.replace_completed(result),
            OpKind::Marker => self.marker_completed(&result),
        }
    }

    fn file_opened(&mut self, id: SegmentId, result: DiskResult) {
        let result = result.map(|output| match output {
            DiskOutput::Opened(file) => file,
            other => unreachable!("a disk completed Open with {other:?}"),
        });
        let Some(segment) = self.segment(id) else { return };
        segment.new &= result.is_err();
        for (op, what) in opened(&mut segment.slot, &result) {
            match &result {
                Ok(file) => self.io.submit_on(id, op.on(file.clone()), what),
                Err(error) => self.complete(what, Err(again(error))),
            }
        }
    }

    /// Starts all operations that are possible now.
    fn progress(&mut self) {
        if self.broken.is_some() {
            return;
        }
        self.progress_appends();
        self.progress_flushes();
        self.progress_replacements();
        self.progress_trims();
        self.progress_cuts();
        self.progress_flushes();
    }

    /// A write or an fsync has failed for another reason than lack of space.
    fn break_down(&mut self, what: &'static str, path: String, at: Option<u64>, error: io::Error) {
        let error = DiskError::new(what, path, at, error);
        if self.broken.is_some() {
            return;
        }
        instrument::sometimes!("log_broken");
        self.broken = Some(error.clone());
        let tickets = (self.pending.drain(..).map(|pending| pending.ticket).collect::<Vec<_>>().into_iter())
            .chain(self.reads.clear())
            .chain(self.flushes.clear())
            .chain(self.epoch_file.clear())
            .chain(self.cuts.clear())
            .chain(self.replacements.clear())
            .collect::<Vec<_>>();
        self.trims.clear();
        for ticket in tickets {
            self.fail(ticket, error.clone().into());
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
        if self.cuts.is_running() || self.broken.is_some() {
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
