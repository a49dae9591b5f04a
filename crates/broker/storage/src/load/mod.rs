//! Opens a log: makes a [`Log`] from the files in its directory, or returns an error.
//!
//! Interrupted operations are finished or undone. Torn tails are cut after the last whole batch, even after a clean
//! shutdown, where Kafka leaves them and loses what is appended behind them. After an unclean shutdown every batch
//! above the recovery point is checked: length, magic, CRC, and the order of offsets and epochs. At the first invalid
//! batch the segment is cut, and all later segments are removed, unless the batch is [corrupt](corruption) rather than
//! torn. What is cut is [kept](keep) beside the log. A damaged base offset or epoch is [restored](restore) if its value
//! is known. The log is durable when it is open.
//!
//! Offsets may be missing between two segments because of Kafka's compaction, which leaves no note. Kafka assumes
//! compaction for every gap. Here a gap ends the log if it may come from a segment that lost its end: if it is not
//! known to be durable, and Kafka's cleaner has not run.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use ::log::{BadBatch, BatchSpan, IndexTail, LeaderEpochCache, OffsetIndex, TimeEntry, TimeIndex, Walk};
use collections::SortedSet;
use instrument::Scale;
use protocol::batch::HEADER_SIZE;
use protocol::{LeaderEpoch, Offset};
use runtime::{Disk, DiskResult, OpenFile, OpenMode};

use crate::batches::peek;
use crate::checksums::{Crcs, SegmentChecksums};
use crate::config::{LogConfig, OpenHow, Opening};
use crate::corruption::{Corruption, Marker, Redundancy};
use crate::error::{DiskError, OpenError};
use crate::event::Token;
use crate::io::Io;
use crate::log::{Loaded, Log};
use crate::names::{CutName, FileName, Kind};
use crate::segment::{Segment, Slot};
use crate::segment_id::SegmentId;
use crate::verify::Flaw;

mod aborted;
mod batch_epochs;
mod corruption;
mod epochs;
mod files;
mod keep;
mod producers;
mod recovery;
mod restore;
mod walk;

pub use recovery::{CutAt, Recovery};

impl Log {
    /// Opens the log in `dir`, or creates it. `completions` is called with every completion of the log's operations and
    /// must pass them to the owner, which calls [`Log::on_completion`].
    pub async fn open(
        disk: Disk,
        dir: &str,
        config: LogConfig,
        how: OpenHow,
        completions: impl Fn(Token, DiskResult) + Send + Sync + 'static,
    ) -> Result<(Self, Recovery), OpenError> {
        Self::open_partition(disk, dir, config, &Opening::new(how, Vec::new()), completions).await
    }

    /// Like [`Log::open`], for the log of a partition.
    pub async fn open_partition(
        disk: Disk,
        dir: &str,
        config: LogConfig,
        opening: &Opening,
        completions: impl Fn(Token, DiskResult) + Send + Sync + 'static,
    ) -> Result<(Self, Recovery), OpenError> {
        let how = opening.how;
        let mut loader = Loader {
            disk: &disk,
            dir,
            config: &config,
            how,
            is_never_compacted: opening.is_never_compacted,
            checksums: &opening.checksums,
            corruption: Corruption { redundancy: opening.redundancy, ..Corruption::default() },
            markers: SortedSet::new(),
            recovery: Recovery::default(),
            ids: 0,
            epochs: Vec::new(),
            stored_epochs: None,
            epochs_contradicted: opening.has_wrong_epochs,
            snapshots: SortedSet::new(),
            cuts: SortedSet::new(),
            doubted: SortedSet::new(),
            aborting: SortedSet::new(),
        };
        let loaded = loader.load(opening.checkpointed).await?;
        let recovery = loader.recovery;
        recovery.count(how.clean);
        Ok((Self::new(dir, config, Io::new(disk, Arc::new(completions)), loaded), recovery))
    }
}

struct Loader<'a> {
    disk: &'a Disk,
    dir: &'a str,
    config: &'a LogConfig,
    how: OpenHow,
    is_never_compacted: bool,
    checksums: &'a [SegmentChecksums],
    corruption: Corruption,
    /// The markers of corruption that exist.
    markers: SortedSet<Marker>,
    recovery: Recovery,
    ids: u64,
    /// The offsets at which batches begin a new leader epoch, in order.
    epochs: Vec<(LeaderEpoch, Offset)>,
    /// The epochs in their file, if it is there and well-formed.
    stored_epochs: Option<LeaderEpochCache>,
    /// Whether a sound, durable batch has another epoch than that file says. All batches are read then, because the
    /// ends of segments do not tell where the later epochs begin.
    epochs_contradicted: bool,
    /// The existing snapshots of the producers.
    snapshots: SortedSet<Offset>,
    /// Files with parts that were cut from the log.
    cuts: SortedSet<CutName>,
    /// The base offsets of segments whose index files are not trusted and are written again.
    doubted: SortedSet<Offset>,
    /// The base offsets of segments with the marker of an aborted transaction. For segments in `doubted` the set is
    /// complete.
    aborting: SortedSet<Offset>,
}

/// The files of a segment.
#[derive(Clone, Copy, Debug)]
struct Files {
    /// The base offset in their names.
    base: Offset,
    index: bool,
    time: bool,
    aborted: bool,
}

/// A segment and what was found out about it.
struct Found {
    segment: Segment,
    file: OpenFile,
    len: u64,
    /// The base offset of the next segment, if there is one.
    next: Option<Offset>,
    /// Whether the segment is known to be whole. Otherwise a crash may have left anything in it.
    trusted: bool,
    walk: Walk,
    bad: Option<BadBatch>,
    /// Whether the index was made again from the batches.
    rebuilt: bool,
    /// Whether the index files are up to date.
    saved: bool,
    /// The newest batch according to the old time index.
    indexed_newest: Option<TimeEntry>,
    /// The positions of the corrupt bytes that stay in the segment.
    corrupt: Vec<Range<u64>>,
}

impl Found {
    /// Whether the segment was whole and durable when the next one began, so that it cannot have a torn tail.
    const fn is_finished(&self) -> bool {
        self.trusted && self.next.is_some()
    }
}

impl Loader<'_> {
    async fn load(&mut self, checkpointed: Offset) -> Result<Loaded, OpenError> {
        let mut bases = self.files().await?;
        let marked_from = self.marked_for_rebuild();
        let epoch_file = self.read_epochs().await?;
        self.restore_log_start(&mut bases).await?;
        let mut segments = self.segments(&bases).await?;
        let first = segments.first().map_or(self.how.log_start, |segment| segment.base);
        let log_start = self.how.log_start.max(first);
        let end = segments.last().map_or(log_start, |segment| segment.end);
        if end < log_start && !instrument::planted!(log_ends_before_start) {
            self.recovery.emptied = true;
            let gone: Vec<_> = segments.drain(..).map(|segment| segment.base).collect();
            self.recovery.dropped.extend(&gone);
            self.set_aside(&gone).await?;
        }
        if segments.is_empty() {
            let base = if instrument::planted!(log_ends_before_start) { Offset::ZERO } else { log_start };
            segments.push(self.first_segment(base).await?);
        }
        if !self.how.clean {
            // A process that was killed may have changed names that are only in the page cache.
            self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?;
        }
        let end = segments.last().expect("just made sure").end;
        let epochs = self.load_epochs(epoch_file, &segments, log_start, end).await?;
        // The missing batches of an incomplete segment may be markers, so its transaction index is not trusted either.
        let incomplete = segments.iter().find(|segment| segment.is_incomplete).map(|segment| segment.base);
        let rebuild_from = marked_from.into_iter().chain(incomplete).min();
        let (producers, met) = self.load_producers(&segments, end, rebuild_from).await?;
        let aborted = self.load_aborted(&mut segments, met, rebuild_from).await?;
        self.settle_markers(&segments).await?;
        let snapshots = std::mem::take(&mut self.snapshots);
        let cuts = std::mem::take(&mut self.cuts);
        Ok(Loaded {
            segments,
            epochs,
            producers,
            aborted,
            snapshots,
            cuts,
            log_start,
            end,
            recovery_point: end,
            checkpointed,
            corruption: std::mem::take(&mut self.corruption),
            cleaner: self.how.cleaner,
        })
    }

    /// Notes the checksum of a file, and returns whether it is not the one that the last process has stored for the
    /// segment of this size.
    fn is_damaged(&self, segment: &mut Segment, size: u64, kind: Kind, bytes: &[u8]) -> bool {
        segment.crc.note(kind, bytes);
        let stored = self.stored_crcs(segment, size).and_then(|stored| stored.of(kind));
        let is_damaged =
            stored.is_some() && stored != segment.crc.of(kind) && !instrument::planted!(index_checksum_ignored);
        if is_damaged {
            let file = segment.index_path(kind, self.dir);
            tracing::warn!(%file, "an index does not match its checksum, and is built again from the batches");
        }
        is_damaged
    }

    /// The checksums that the last process has stored for the segment of this size.
    fn stored_crcs(&self, segment: &Segment, size: u64) -> Option<Crcs> {
        let index = self.checksums.binary_search_by_key(&(segment.base.0, size), |it| (it.base, it.size)).ok()?;
        Some(self.checksums[index].crc)
    }

    fn id(&mut self) -> SegmentId {
        self.ids += 1;
        SegmentId(self.ids)
    }

    /// Finds the end of each segment and removes segments that cannot follow.
    async fn segments(&mut self, files: &[Files]) -> Result<Vec<Segment>, OpenError> {
        let mut segments: Vec<Segment> = Vec::new();
        for (number, file) in files.iter().enumerate() {
            let base = &file.base;
            let next = files.get(number + 1).map(|next| next.base);
            // Everything that is known to be durable must be whole. A crash may have damaged the rest.
            let trusted = self.how.clean || next.is_some_and(|next| next <= self.how.recovery_point);
            if let Some(before) = segments.last_mut()
                && before.end != *base
            {
                let known = self.how.clean || *base <= self.how.recovery_point;
                if known && before.end > *base {
                    return Err(OpenError::Overlap { dir: self.dir.to_owned(), base: *base, end: before.end });
                }
                let compacted = self.how.compacted(self.config) || base.0 - before.end.0 > i64::from(i32::MAX);
                if before.end > *base || !known && !compacted {
                    self.drop_later(&files[number..]).await?;
                    break;
                }
                if !compacted && self.corruption.redundancy != Redundancy::OtherReplicas {
                    self.recovery.missing.push((before.end, *base));
                } else if !compacted && *base > self.how.log_start {
                    before.is_incomplete = true;
                    let flaw = Flaw::Missing { from: before.end, to: *base };
                    self.note_corrupt(before.base, before.size, flaw).await?;
                }
                before.end = *base;
            }
            // The indexes of a segment are written by the flush that moves the recovery point into the next segment. If
            // the recovery point is exactly at the segment's end, this write may be unfinished.
            let written = self.how.clean || next.is_some_and(|next| next < self.how.recovery_point);
            let mut found = self.segment(*file, next, trusted, written).await?;
            // A damaged length looks like a torn end. Only if no offset is missing can there be no batch behind it.
            let is_torn = matches!(found.bad, Some(BadBatch::Torn { .. }))
                && (next == Some(found.walk.end) || instrument::planted!(damaged_length_is_torn_end));
            if found.is_finished()
                && !is_torn
                && let Some(bad) = found.bad.take()
            {
                // The walk has found no place to go on, but the rest stays. A reader of it gets an error.
                self.note_corrupt(*base, found.walk.position, bad.into()).await?;
                self.aborting.insert(*base);
                found.walk.position = found.len;
            }
            let ends = found.bad.is_some() && !trusted;
            if instrument::planted!(torn_tail_refused) && ends && !matches!(found.bad, Some(BadBatch::Torn { .. })) {
                return Err(OpenError::Overlap { dir: self.dir.to_owned(), base: *base, end: found.walk.end });
            }
            if ends {
                // Later segments are removed before the cut, because a crash could otherwise leave a gap.
                self.drop_later(&files[number + 1..]).await?;
            }
            segments.push(self.settle(found).await?);
            if ends {
                break;
            }
        }
        if let Some(last) = segments.last_mut() {
            last.index_saved = false;
        }
        Ok(segments)
    }

    async fn drop_later(&mut self, later: &[Files]) -> Result<(), OpenError> {
        let later: Vec<_> = later.iter().map(|later| later.base).collect();
        self.recovery.dropped.extend(&later);
        self.set_aside(&later).await
    }

    /// Finds the end of one segment. `trusted` is whether its batches are known to be whole, `written` whether its
    /// indexes are.
    async fn segment(
        &mut self,
        files: Files,
        next: Option<Offset>,
        trusted: bool,
        written: bool,
    ) -> Result<Found, OpenError> {
        let base = files.base;
        let path = FileName::new(base, Kind::Log).path(self.dir);
        let mut file = self.disk.open(&path, OpenMode::Existing).await.map_err(failed("open", &path))?;
        let len = self.disk.len(&file).await.map_err(failed("measure", &path))?;
        let mut segment = Segment::new(self.id(), base);
        segment.new = false;
        segment.named = true;
        segment.has_aborted = files.aborted;
        let entry = OffsetIndex::ENTRY;
        let index =
            if files.index { self.load_index(base, Kind::Index, entry, OffsetIndex::parse).await? } else { None };
        // A read notices a wrong entry of an offset index, which is cheaper than building the index again. But the
        // index of the last segment is written again, and the new file must not inherit such an entry.
        let index =
            index.filter(|index| next.is_some() || !self.is_damaged(&mut segment, len, Kind::Index, &index.print()));
        let entry = TimeIndex::ENTRY;
        let time =
            if files.time { self.load_index(base, Kind::TimeIndex, entry, TimeIndex::parse).await? } else { None };
        let time = time.filter(|time| !self.is_damaged(&mut segment, len, Kind::TimeIndex, &time.print()));
        let mut sound = index.is_some() && time.is_some();
        let reported = time.as_ref().and_then(TimeIndex::largest);
        let found = index.as_ref().and_then(OffsetIndex::last);
        let usable = trusted && written && sound;
        if let (true, Some((last, position)), Some(index), Some(time)) = (usable, found, index, time) {
            segment.index = index;
            segment.time = time;
            let walk = Walk { end: base, epoch: LeaderEpoch::NONE, position };
            let mut found = Found {
                segment,
                file,
                len,
                next,
                trusted,
                walk,
                bad: None,
                rebuilt: false,
                saved: true,
                indexed_newest: None,
                corrupt: Vec::new(),
            };
            let fits = self.walk(&mut found, Some(last), false).await?;
            // Cutting the log also cuts the index entries. Without a cut no entry may point behind the end.
            let end = found.walk.end;
            // A time index without entries claims that there are no timestamps, which only the batches can prove.
            let speaks = !found.segment.time.entries().is_empty();
            let inside =
                found.bad.is_some() || found.segment.time.entries().last().is_none_or(|last| last.offset < end);
            // The truncation removes an entry: the newest batch was in the torn tail that was cut.
            if fits && speaks && inside && found.segment.time.truncate(end).is_none() {
                return Ok(found);
            }
            segment = found.segment;
            file = found.file;
            sound = fits && inside && !speaks;
            if !(fits && inside) {
                tracing::warn!(file = %path, "the indexes of a segment do not fit its batches, and are built again");
            }
        }
        if !sound {
            self.recovery.indexes_rebuilt.push(base);
        }
        // Without an index entry the whole segment is read. Its CRCs are checked unless it is known to be whole.
        let crc = !(files.index && trusted);
        if crc {
            self.recovery.checked.push(base);
        }
        segment.index = OffsetIndex::new(base);
        segment.time = TimeIndex::new(base);
        let before =
            if trusted { LeaderEpoch::NONE } else { self.epochs.last().map_or(LeaderEpoch::NONE, |last| last.0) };
        let walk = Walk::new(base, before);
        let saved = usable && sound;
        let mut found = Found {
            segment,
            file,
            len,
            next,
            trusted,
            walk,
            bad: None,
            rebuilt: true,
            saved,
            indexed_newest: reported,
            corrupt: Vec::new(),
        };
        self.walk(&mut found, None, crc).await?;
        if let (true, Some(next), Some(newest)) = (trusted && found.bad.is_some(), next, reported)
            && (found.walk.end..next).contains(&newest.offset)
            && !instrument::planted!(damaged_length_is_torn_end)
        {
            // The batches behind the damage stay, and only the index tells retention how old they are.
            found.segment.time.note(newest.offset, newest.timestamp, false);
        }
        if found.saved && found.segment.time.largest() != reported {
            self.recovery.indexes_rebuilt.push(base);
            found.saved = false;
        }
        Ok(found)
    }

    /// Cuts invalid bytes, makes everything durable that may not be, and writes new indexes.
    async fn settle(&mut self, found: Found) -> Result<Segment, OpenError> {
        let Found { mut segment, file, len, next, trusted, walk, bad, saved, corrupt, .. } = found;
        let last = next.is_none();
        let path = segment.path(self.dir);
        if let Some(why) = bad {
            let position = walk.position;
            self.keep_tail(&file, &path, walk.end, position, len).await?;
            self.disk.set_len(&file, position).await.map_err(failed_at("cut", &path, position))?;
            self.recovery.cut = Some(CutAt { segment: segment.base, position, bytes: len - position, why });
        }
        if !trusted {
            let mut from = 0;
            for skipped in corrupt {
                self.write_again(&file, &path, from..skipped.start).await?;
                from = skipped.end;
            }
            self.write_again(&file, &path, from..walk.position).await?;
        }
        if bad.is_some() || !trusted && !instrument::planted!(recovered_not_synced) {
            self.disk.sync(&file).await.map_err(failed("sync", &path))?;
        }
        segment.end = walk.end;
        segment.size = walk.position;
        segment.written = walk.position;
        segment.index_saved = true;
        if !last {
            // The indexes of the last segment are written when it is finished.
            segment.time.finish();
        }
        if !saved {
            self.doubted.insert(segment.base);
        }
        if last && segment.first.is_none() && segment.size > 0 {
            let header = self.disk.read_at(&file, 0, HEADER_SIZE as u64).await.map_err(failed_at("read", &path, 0))?;
            segment.first = peek(&header, segment.size).ok().flatten().map(|first| first.max_timestamp);
        }
        if last {
            segment.slot = Slot::Open(file);
        }
        Ok(segment)
    }

    /// Writes the content of a file over itself. If an fsync of the last process has failed, the page cache has bytes
    /// that are not on the disk but count as clean, and no further fsync would write them. (PostgreSQL writes them
    /// again from its log.)
    async fn write_again(&self, file: &OpenFile, path: &str, positions: Range<u64>) -> Result<(), OpenError> {
        let Range { start: mut at, end: len } = positions;
        while at < len {
            let bytes = self
                .disk
                .read_at(file, at, Scale::PieceBytes.limit(AGAIN_BYTES).min(len - at))
                .await
                .map_err(failed_at("read", path, at))?;
            if bytes.is_empty() {
                break;
            }
            let next = at + bytes.len() as u64;
            match self.disk.write_at(file, at, bytes).await {
                // A file system that copies on write needs room for this. A log on a full disk must still open.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => break,
                written => written.map_err(failed_at("write", path, at))?,
            }
            at = next;
        }
        Ok(())
    }

    /// The entries of an index file up to the zeros at its end; `None` if the file is not valid.
    async fn load_index<I>(
        &self,
        base: Offset,
        kind: Kind,
        entry: usize,
        parse: fn(Offset, &[u8]) -> (I, IndexTail),
    ) -> Result<Option<I>, OpenError> {
        let path = FileName::new(base, kind).path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(failed("open", &path))?;
        let len = self.disk.len(&file).await.map_err(failed("measure", &path))?;
        let mut bytes = Vec::new();
        loop {
            let at = bytes.len() as u64;
            let more = self.disk.read_at(&file, at, INDEX_BYTES).await.map_err(failed_at("read", &path, at))?;
            let filled = bytes.len();
            for chunk in more.iter() {
                bytes.extend_from_slice(chunk);
            }
            let done = bytes.len() == filled || bytes.len() as u64 == len;
            // Kafka preallocates 10 MiB of zeros, which are not read. If they have begun, the bytes so far end with a
            // zero.
            if !done && bytes.last() != Some(&0) {
                continue;
            }
            let (index, tail) = parse(base, &bytes);
            match tail {
                IndexTail::Zeros if len % entry as u64 == 0 => return Ok(Some(index)),
                IndexTail::Zeros => break,
                IndexTail::None if done => return Ok(Some(index)),
                IndexTail::Bad if done || bytes.len() % entry == 0 => break,
                IndexTail::None | IndexTail::Bad => {}
            }
        }
        tracing::warn!(file = %path, "an index is malformed, and is built again from the batches");
        Ok(None)
    }

    /// Creates the only segment of an empty log, whose file name tells where the log begins.
    async fn first_segment(&mut self, base: Offset) -> Result<Segment, OpenError> {
        let mut segment = Segment::new(self.id(), base);
        let path = segment.path(self.dir);
        let file = self.disk.open(&path, OpenMode::CreateNew).await.map_err(failed("create", &path))?;
        self.disk.sync_dir(self.dir).await.map_err(failed("sync the names in", self.dir))?;
        segment.slot = Slot::Open(file);
        segment.new = false;
        segment.named = true;
        Ok(segment)
    }

    fn note_epoch(&mut self, span: &BatchSpan) {
        if self.epochs.last().is_none_or(|last| last.0 != span.epoch) {
            self.epochs.push((span.epoch, span.base));
        }
    }

    async fn remove(&self, path: &str) -> Result<(), OpenError> {
        match self.disk.remove(path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed("remove", path)(error).into()),
            _ => Ok(()),
        }
    }
}

fn failed<'a>(what: &'static str, path: &'a str) -> impl Fn(io::Error) -> DiskError + 'a {
    move |source| DiskError::new(what, path, None, source)
}

fn failed_at<'a>(what: &'static str, path: &'a str, at: u64) -> impl Fn(io::Error) -> DiskError + 'a {
    move |source| DiskError::new(what, path, Some(at), source)
}

const AGAIN_BYTES: u64 = 1 << 20;
const INDEX_BYTES: u64 = 64 << 10;
