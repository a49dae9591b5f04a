//! Log recovery: builds a [`Log`] from the files in a partition directory.
//!
//! - Interrupted operations are completed or undone.
//! - A torn tail is truncated after the last whole batch. This also happens after a clean shutdown, where Kafka leaves
//!   the torn bytes in place and then loses whatever is appended after them.
//! - After an unclean shutdown, every batch above the recovery point is checked: its length, magic and CRC, and the
//!   order of offsets and epochs. The log is truncated at the first invalid batch, unless that batch is
//!   [corrupt](corruption) rather than torn.
//! - The truncated bytes are [backed up](backup) next to the log.
//! - A corrupt base offset or leader epoch is [restored](restore) if its correct value is known.
//! - Records that are missing between segments or before the first one are a [hole](holes), at which reads fail.
//! - The whole log is durable once it is open.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use ::log::{BadBatch, BatchSpan, IndexTail, LeaderEpochCache, OffsetIndex, TimeEntry, TimeIndex, Walk};
use collections::SortedSet;
use instrument::{Scale, inject};
use protocol::batch::HEADER_SIZE;
use protocol::{LeaderEpoch, Offset};
use runtime::{Disk, DiskResult, OpenFile, OpenMode};

use crate::batches::peek_header;
use crate::boot::{BootFiles, boot_file_path};
use crate::checksums::IndexCrcs;
use crate::compaction_record::CompactionRecord;
use crate::config::{Cleaner, LogConfig, OpenHow, Opening};
use crate::corruption::{Corruption, MarkerFile, Redundancy};
use crate::error::{DiskError, OpenError};
use crate::event::Token;
use crate::io::Io;
use crate::log::{Loaded, Log};
use crate::names::{BackupName, FileKind, FileName};
use crate::segment::{FileState, Segment};
use crate::segment_id::SegmentId;
use crate::verify::Flaw;

mod aborted;
mod backup;
mod batch_epochs;
mod corruption;
mod epochs;
mod files;
mod give_up;
mod holes;
mod producers;
mod recovery;
mod restore;
mod walk;

pub use recovery::{CutAt, Recovery};

impl Log {
    /// Opens and recovers the log in `dir`, or creates it. `completions` is called with the result of each later disk
    /// operation, and must forward the result to the log's owner, which calls [`Log::on_completion`].
    pub async fn open(
        disk: Disk,
        dir: &str,
        config: LogConfig,
        how: OpenHow,
        completions: impl Fn(Token, DiskResult) + Send + Sync + 'static,
    ) -> Result<(Self, Recovery), OpenError> {
        Self::open_partition(disk, dir, config, &Opening::new(how, Vec::new()), completions).await
    }

    /// Like [`Log::open`], with the additional facts that a broker has about a topic partition.
    pub async fn open_partition(
        disk: Disk,
        dir: &str,
        config: LogConfig,
        opening: &Opening,
        completions: impl Fn(Token, DiskResult) + Send + Sync + 'static,
    ) -> Result<(Self, Recovery), OpenError> {
        let mut loader = Loader::new(&disk, dir, &config, opening);
        let loaded = loader.load().await;
        if matches!(loaded, Err(OpenError::Disk(_)))
            && let Some(path) = boot_file_path(&disk, dir)
        {
            let _ = disk.remove(&path).await;
        }

        let mut loaded = loaded?;
        let mut next_opening = loader.stage_given_up_segments(&loaded).await?;
        if loader.skip_lost_tail(loaded.end).await? {
            next_opening.get_or_insert_with(|| opening.clone());
        }
        let mut recovery = loader.recovery;

        // These steps change the segments, from which the log is then loaded again.
        if let Some(opening) = next_opening {
            let mut loader = Loader { recovery, ..Loader::new(&disk, dir, &config, &opening) };
            loaded = loader.load().await?;
            recovery = loader.recovery;
        }

        recovery.report_probes(opening.how.clean);
        Ok((Self::new(dir, config, Io::new(disk, Arc::new(completions)), loaded), recovery))
    }
}

/// The state of one recovery. The submodules implement its steps.
struct Loader<'a> {
    disk: &'a Disk,
    dir: &'a str,
    config: &'a LogConfig,
    opening: &'a Opening,
    /// A copy of `opening.how`, in which recovery may correct the log start offset.
    how: OpenHow,
    corruption: Corruption,
    /// The corruption marker files that exist in the directory.
    marker_files: SortedSet<MarkerFile>,
    boot_files: BootFiles,
    recovery: Recovery,
    last_segment_id: u64,
    /// Each leader epoch in the batches that were read, with the offset at which it begins.
    batch_epoch_starts: Vec<(LeaderEpoch, Offset)>,
    /// The content of the leader epoch checkpoint, if the file exists and is well-formed.
    stored_epochs: Option<LeaderEpochCache>,
    /// Whether a valid, durable batch contradicts the leader epoch checkpoint. All batches are then read, because the
    /// ends of the segments do not reveal where each epoch begins.
    epochs_contradicted: bool,
    /// The offsets of the producer snapshot files.
    snapshots: SortedSet<Offset>,
    /// The backups of truncated bytes that exist in the directory.
    backups: SortedSet<BackupName>,
    /// The base offsets of the segments whose index files are not trusted, and will be rewritten.
    stale_indexes: SortedSet<Offset>,
    /// The base offsets of the segments that may contain an abort marker. The set is only complete for the segments in
    /// `stale_indexes`, which were read in full.
    segments_with_aborts: SortedSet<Offset>,
}

/// Which files exist for a segment, in addition to its `.log` file.
#[derive(Clone, Copy, Debug)]
struct SegmentFiles {
    base: Offset,
    has_offset_index: bool,
    has_time_index: bool,
    has_txn_index: bool,
}

/// A segment that is being recovered.
struct LoadingSegment {
    segment: Segment,
    file: OpenFile,
    file_len: u64,
    /// The base offset of the next segment, if there is one.
    next_base: Option<Offset>,
    /// Whether the segment is known to have been flushed completely. Otherwise a crash may have left anything in it.
    is_trusted: bool,
    /// How far the batches have been checked.
    walk: Walk,
    /// Why the bytes at the walk's position are not a valid batch, if the walk stopped before the end of the file.
    bad_batch: Option<BadBatch>,
    /// Whether the indexes are being rebuilt from the batches, rather than loaded from their files.
    rebuilds_index: bool,
    /// Whether the index files match the indexes in memory.
    are_index_files_current: bool,
    /// The largest timestamp according to the old time index file.
    indexed_newest: Option<TimeEntry>,
    /// The file positions of the corrupt bytes that stay in the segment for a repair.
    corrupt_positions: Vec<Range<u64>>,
}

impl LoadingSegment {
    /// Whether the segment is known to be durable and has a successor, so that a crash cannot have torn its tail.
    const fn is_closed_and_durable(&self) -> bool {
        self.is_trusted && self.next_base.is_some()
    }

    /// Whether the walk stopped at an incomplete batch that can be truncated without losing offsets.
    fn has_torn_tail(&self) -> bool {
        if !matches!(self.bad_batch, Some(BadBatch::Torn { .. })) {
            return false;
        }
        inject!(damaged_length_is_torn_end, return true);
        // A corrupt length looks the same. Further batches are only ruled out if the next segment continues here.
        self.next_base == Some(self.walk.end)
    }

    /// Takes the largest timestamp from the old time index if it belongs to a batch after the one at which the walk
    /// stopped. Those batches stay in the segment, and only the old index tells retention how old they are.
    fn keep_timestamp_of_unread_batches(&mut self) {
        let (Some(next_base), Some(newest)) = (self.next_base, self.indexed_newest) else { return };
        if self.is_trusted && self.bad_batch.is_some() && (self.walk.end..next_base).contains(&newest.offset) {
            inject!(damaged_length_is_torn_end, return);
            self.segment.time_index.note(newest.offset, newest.timestamp, false);
        }
    }
}

impl<'a> Loader<'a> {
    fn new(disk: &'a Disk, dir: &'a str, config: &'a LogConfig, opening: &'a Opening) -> Self {
        Self {
            disk,
            dir,
            config,
            opening,
            how: opening.how,
            corruption: Corruption { redundancy: opening.redundancy, ..Corruption::default() },
            marker_files: SortedSet::new(),
            boot_files: BootFiles::default(),
            recovery: Recovery::default(),
            last_segment_id: 0,
            batch_epoch_starts: Vec::new(),
            stored_epochs: None,
            epochs_contradicted: opening.has_wrong_epochs,
            snapshots: SortedSet::new(),
            backups: SortedSet::new(),
            stale_indexes: SortedSet::new(),
            segments_with_aborts: SortedSet::new(),
        }
    }

    async fn load(&mut self) -> Result<Loaded, OpenError> {
        let mut files = self.clean_up_files().await?;
        let rebuild_marker = self.marked_for_rebuild();
        let checkpoint_text = self.read_epochs().await?;
        self.restore_log_start(&mut files).await?;

        let mut segments = self.load_segments(&files).await?;
        self.require_end(segments.last().unwrap_or(&Segment::new(SegmentId::NONE, Offset::ZERO)))?;
        let first = segments.first().map_or(self.how.log_start, |segment| segment.base);
        let log_start = self.how.log_start.max(first);
        self.ensure_log_reaches_start(&mut segments, log_start).await?;
        if !self.how.clean {
            // A killed process may have created or renamed files without fsyncing the directory.
            self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?;
        }

        let end = segments.last().expect("just made sure").end;
        let epochs = self.load_epochs(checkpoint_text, &segments, log_start, end).await?;
        // The missing batches of an incomplete segment may be transaction markers, so its transaction index is not
        // trusted.
        let incomplete = segments.iter().find(|segment| segment.is_incomplete).map(|segment| segment.base);
        let rebuild_from = rebuild_marker.into_iter().chain(incomplete).min();
        let (producers, replayed_aborts) = self.load_producers(&segments, end, rebuild_from).await?;
        let aborted = self.load_aborted(&mut segments, replayed_aborts, rebuild_from).await?;
        self.reconcile_marker_files(&segments).await?;
        if self.corruption.redundancy != Redundancy::Unmanaged {
            self.boot_files.record_boot(self.disk).await?;
        }

        // Kafka's cleaner does not update the record.
        let has_record = self.opening.cleaned.is_some() && self.how.cleaner == Cleaner::Absent;
        let compaction_record = if has_record { CompactionRecord::read(self.disk, self.dir).await? } else { None };

        let snapshots = std::mem::take(&mut self.snapshots);
        let backups = std::mem::take(&mut self.backups);
        Ok(Loaded {
            segments,
            epochs,
            producers,
            aborted,
            snapshots,
            backups,
            log_start,
            end,
            recovery_point: end,
            checkpointed_recovery_point: self.opening.checkpointed_recovery_point,
            corruption: std::mem::take(&mut self.corruption),
            cleaner: self.how.cleaner,
            compaction_record,
        })
    }

    /// Fails if the log would end with the segment `last` although it is known to have reached further.
    fn require_end(&self, last: &Segment) -> Result<(), OpenError> {
        if last.end >= self.opening.required_end {
            return Ok(());
        }
        let why = Flaw::Missing { from: last.end, to: self.opening.required_end }.to_string();
        Err(OpenError::Corrupt { path: last.path(self.dir), position: last.size, why })
    }

    /// Empties a log that ends below its log start offset, and gives an empty log its first segment.
    async fn ensure_log_reaches_start(
        &mut self,
        segments: &mut Vec<Segment>,
        mut log_start: Offset,
    ) -> Result<(), OpenError> {
        if segments.last().is_some_and(|last| last.end < log_start) {
            self.drop_all_segments(segments).await?;
        }
        if segments.is_empty() {
            inject!(log_ends_before_start, log_start = Offset::ZERO);
            segments.push(self.create_empty_segment(log_start).await?);
        }
        Ok(())
    }

    async fn drop_all_segments(&mut self, segments: &mut Vec<Segment>) -> Result<(), OpenError> {
        inject!(log_ends_before_start, return Ok(()));
        self.recovery.emptied = true;
        let bases: Vec<_> = segments.drain(..).map(|segment| segment.base).collect();
        self.recovery.dropped.extend(&bases);
        self.drop_segments(&bases).await
    }

    /// Computes the checksum of an index file with these `bytes`. Returns whether it differs from the checksum that the
    /// previous process has stored for this segment at this `size`.
    fn fails_checksum(&self, segment: &mut Segment, size: u64, kind: FileKind, bytes: &[u8]) -> bool {
        segment.index_crcs.update(kind, bytes);
        let stored = self.stored_crcs(segment, size).and_then(|stored| stored.get(kind));
        if stored.is_none() || stored == segment.index_crcs.get(kind) {
            return false;
        }
        inject!(index_checksum_ignored, return false);

        let file = segment.index_path(kind, self.dir);
        tracing::warn!(%file, "an index does not match its checksum, and is built again from the batches");
        true
    }

    /// The index checksums that the previous process has stored for this segment, if the segment had this `size`.
    fn stored_crcs(&self, segment: &Segment, size: u64) -> Option<IndexCrcs> {
        let checksums = &self.opening.checksums;
        let index = checksums.binary_search_by_key(&(segment.base.0, size), |it| (it.base, it.size)).ok()?;
        Some(checksums[index].crc)
    }

    /// Whether a compacted segment has grown since a clean shutdown, so that it was restored from an older backup. It
    /// may then have values whose tombstones are gone.
    fn is_from_before_compaction(&self, base: Offset, size: u64) -> bool {
        let Opening { checksums, cleaned, swaps_from, .. } = self.opening;
        let listed = checksums.binary_search_by_key(&base.0, |it| it.base).ok().map(|index| checksums[index]);
        self.how.clean && swaps_from.is_none() && *cleaned > Some(base) && listed.is_some_and(|it| it.size < size)
    }

    /// Whether a segment's index files may be used without reading its batches. A corrupt entry can look valid, so a
    /// topic's indexes need checksums. Kafka stores none.
    fn may_trust_indexes(&self, segment: &Segment, size: u64) -> bool {
        inject!(unchecked_index_trusted, return true);
        self.corruption.redundancy == Redundancy::Unmanaged || self.stored_crcs(segment, size).is_some()
    }

    fn next_segment_id(&mut self) -> SegmentId {
        self.last_segment_id += 1;
        SegmentId(self.last_segment_id)
    }

    /// Recovers the segments in order, and drops those after the first point at which the log must end.
    async fn load_segments(&mut self, files: &[SegmentFiles]) -> Result<Vec<Segment>, OpenError> {
        let mut segments: Vec<Segment> = Vec::new();
        for (index, file) in files.iter().enumerate() {
            if let Some(previous) = segments.last_mut()
                && previous.end != file.base
                && !self.bridge_gap(previous, file.base).await?
            {
                self.require_end(previous)?;
                self.drop_following(&files[index..]).await?;
                break;
            }

            let next_base = files.get(index + 1).map(|next| next.base);
            let mut loading = self.scan_segment(*file, next_base).await?;
            if loading.is_closed_and_durable()
                && !loading.has_torn_tail()
                && let Some(bad) = loading.bad_batch.take()
            {
                // No valid batch was found after the corrupt one. The remaining bytes stay, and reads of them fail.
                self.mark_corrupt(file.base, loading.walk.position, bad.into()).await?;
                self.segments_with_aborts.insert(file.base);
                loading.walk.position = loading.file_len;
            }

            let ends_log = loading.bad_batch.is_some() && !loading.is_trusted;
            inject!(torn_tail_refused if ends_log && !matches!(loading.bad_batch, Some(BadBatch::Torn { .. })), {
                return Err(OpenError::Overlap { dir: self.dir.to_owned(), base: file.base, end: loading.walk.end });
            });
            if ends_log {
                // Later segments are dropped before this one is truncated, because a crash could otherwise leave a gap.
                self.drop_following(&files[index + 1..]).await?;
            }
            segments.push(self.finish_segment(loading).await?);
            if ends_log {
                break;
            }
        }

        if let Some(last) = segments.last_mut() {
            last.are_indexes_saved = false;
        }
        Ok(segments)
    }

    async fn drop_following(&mut self, later: &[SegmentFiles]) -> Result<(), OpenError> {
        let later: Vec<_> = later.iter().map(|later| later.base).collect();
        self.recovery.dropped.extend(&later);
        self.drop_segments(&later).await
    }

    /// Loads or rebuilds the indexes of one segment, and finds the end of its valid batches.
    async fn scan_segment(
        &mut self,
        files: SegmentFiles,
        next_base: Option<Offset>,
    ) -> Result<LoadingSegment, OpenError> {
        let is_trusted = self.how.clean || next_base.is_some_and(|next| next <= self.how.recovery_point);
        // A segment's indexes are written by the flush that moves the recovery point into the next segment. If the
        // recovery point is exactly at the segment's end, that write may be unfinished.
        let are_indexes_flushed = self.how.clean || next_base.is_some_and(|next| next < self.how.recovery_point);

        let base = files.base;
        let path = FileName::new(base, FileKind::Log).path(self.dir);
        let mut file = self.disk.open(&path, OpenMode::Existing).await.map_err(disk_error("open", &path))?;
        let file_len = self.disk.len(&file).await.map_err(disk_error("measure", &path))?;
        if self.is_from_before_compaction(base, file_len) {
            self.mark_suspect(base, 0, Flaw::Outdated).await?;
        }
        let mut segment = Segment::new(self.next_segment_id(), base);
        segment.lacks_file = false;
        segment.is_name_durable = true;
        segment.has_txn_index = files.has_txn_index;

        let mut offset_index = None;
        if files.has_offset_index {
            offset_index = self.load_index(base, FileKind::Index, OffsetIndex::ENTRY, OffsetIndex::parse).await?;
        }
        let offset_index =
            offset_index.filter(|index| !self.fails_checksum(&mut segment, file_len, FileKind::Index, &index.print()));
        let mut time_index = None;
        if files.has_time_index {
            time_index = self.load_index(base, FileKind::TimeIndex, TimeIndex::ENTRY, TimeIndex::parse).await?;
        }
        let time_index = time_index
            .filter(|index| !self.fails_checksum(&mut segment, file_len, FileKind::TimeIndex, &index.print()));

        let mut are_indexes_valid = offset_index.is_some() && time_index.is_some();
        let indexed_newest = time_index.as_ref().and_then(TimeIndex::largest);
        let last_entry = offset_index.as_ref().and_then(OffsetIndex::last);
        let can_use_indexes =
            is_trusted && are_indexes_flushed && are_indexes_valid && self.may_trust_indexes(&segment, file_len);

        // The fast path keeps the indexes, and reads only the batches from the last index entry on.
        if can_use_indexes
            && let (Some((last_indexed_offset, position)), Some(offset_index), Some(time_index)) =
                (last_entry, offset_index, time_index)
        {
            segment.offset_index = offset_index;
            segment.time_index = time_index;
            let walk = Walk { end: base, epoch: LeaderEpoch::NONE, position };
            let mut loading = LoadingSegment {
                segment,
                file,
                file_len,
                next_base,
                is_trusted,
                walk,
                bad_batch: None,
                rebuilds_index: false,
                are_index_files_current: true,
                indexed_newest: None,
                corrupt_positions: Vec::new(),
            };
            let matches_batches = self.walk_batches(&mut loading, Some(last_indexed_offset), false).await?;
            let end = loading.walk.end;
            let time_entries = loading.segment.time_index.entries();
            // An empty time index claims that no record has a timestamp, which only a full scan can confirm.
            let has_time_entries = !time_entries.is_empty();
            // An entry may only point beyond the end if a torn tail is about to be truncated.
            let is_within_segment =
                loading.bad_batch.is_some() || time_entries.last().is_none_or(|last| last.offset < end);
            let fits = matches_batches && is_within_segment;
            // If truncating the time index removes an entry, the largest timestamp was in the torn tail.
            if fits && has_time_entries && loading.segment.time_index.truncate(end).is_none() {
                return Ok(loading);
            }

            segment = loading.segment;
            file = loading.file;
            are_indexes_valid = fits && !has_time_entries;
            if !fits {
                tracing::warn!(file = %path, "the indexes of a segment do not fit its batches, and are built again");
            }
        }

        // The slow path reads the whole segment, and rebuilds the indexes in memory.
        if !are_indexes_valid {
            self.recovery.indexes_rebuilt.push(base);
        }
        let checks_crcs = !(files.has_offset_index && is_trusted);
        if checks_crcs {
            self.recovery.checked.push(base);
        }
        segment.offset_index = OffsetIndex::new(base);
        segment.time_index = TimeIndex::new(base);
        let previous_epoch = match self.batch_epoch_starts.last() {
            Some((epoch, _)) if !is_trusted => *epoch,
            _ => LeaderEpoch::NONE,
        };
        let walk = Walk::new(base, previous_epoch);
        let mut loading = LoadingSegment {
            segment,
            file,
            file_len,
            next_base,
            is_trusted,
            walk,
            bad_batch: None,
            rebuilds_index: true,
            are_index_files_current: can_use_indexes && are_indexes_valid,
            indexed_newest,
            corrupt_positions: Vec::new(),
        };
        self.walk_batches(&mut loading, None, checks_crcs).await?;

        loading.keep_timestamp_of_unread_batches();
        if loading.are_index_files_current && loading.segment.time_index.largest() != indexed_newest {
            self.recovery.indexes_rebuilt.push(base);
            loading.are_index_files_current = false;
        }
        Ok(loading)
    }

    /// Truncates the segment's invalid tail, and makes the remaining bytes durable.
    async fn finish_segment(&mut self, loading: LoadingSegment) -> Result<Segment, OpenError> {
        let LoadingSegment { mut segment, file, file_len, walk, bad_batch, .. } = loading;
        let is_last = loading.next_base.is_none();
        let path = segment.path(self.dir);
        if let Some(why) = bad_batch {
            let position = walk.position;
            self.back_up_tail(&file, &path, walk.end, position, file_len).await?;
            self.disk.set_len(&file, position).await.map_err(disk_error_at("cut", &path, position))?;
            self.recovery.cut = Some(CutAt { segment: segment.base, position, bytes: file_len - position, why });
        }

        let mut needs_sync = bad_batch.is_some() || !loading.is_trusted;
        if !loading.is_trusted {
            let mut from = 0;
            for corrupt in loading.corrupt_positions {
                self.rewrite_in_place(&file, &path, from..corrupt.start).await?;
                from = corrupt.end;
            }
            self.rewrite_in_place(&file, &path, from..walk.position).await?;
            inject!(recovered_not_synced, needs_sync = bad_batch.is_some());
        }
        if needs_sync {
            self.disk.sync(&file).await.map_err(disk_error("sync", &path))?;
        }

        segment.end = walk.end;
        segment.size = walk.position;
        segment.written_bytes = walk.position;
        segment.are_indexes_saved = true;
        if !is_last {
            // The active segment's time index gets its final entry when the segment is rolled.
            segment.time_index.finish();
        }
        if !loading.are_index_files_current {
            self.stale_indexes.insert(segment.base);
        }
        if is_last && segment.first_batch_timestamp.is_none() && segment.size > 0 {
            let header =
                self.disk.read_at(&file, 0, HEADER_SIZE as u64).await.map_err(disk_error_at("read", &path, 0))?;
            segment.first_batch_timestamp =
                peek_header(&header, segment.size).ok().flatten().map(|first| first.max_timestamp);
        }
        if is_last {
            segment.file_state = FileState::Open(file);
        }
        Ok(segment)
    }

    /// Writes bytes of a file over themselves, to mark their pages as dirty. If an fsync of the previous process has
    /// failed, the page cache holds bytes that are not on disk but count as clean, and no further fsync would write
    /// them. (PostgreSQL solves the same problem by replaying its log.)
    async fn rewrite_in_place(&self, file: &OpenFile, path: &str, positions: Range<u64>) -> Result<(), OpenError> {
        let Range { start: mut at, end } = positions;
        while at < end {
            let bytes = self
                .disk
                .read_at(file, at, Scale::PieceBytes.limit(REWRITE_BYTES).min(end - at))
                .await
                .map_err(disk_error_at("read", path, at))?;
            if bytes.is_empty() {
                break;
            }
            let next = at + bytes.len() as u64;
            match self.disk.write_at(file, at, bytes).await {
                // A copy-on-write file system needs free space for this, but a log on a full disk must still open.
                Err(error) if error.kind() == io::ErrorKind::StorageFull => break,
                written => written.map_err(disk_error_at("write", path, at))?,
            }
            at = next;
        }
        Ok(())
    }

    /// Loads an index file, ignoring the preallocated zeros at its end; `None` if the file is malformed.
    async fn load_index<I>(
        &self,
        base: Offset,
        kind: FileKind,
        entry_bytes: usize,
        parse: fn(Offset, &[u8]) -> (I, IndexTail),
    ) -> Result<Option<I>, OpenError> {
        let path = FileName::new(base, kind).path(self.dir);
        let file = self.disk.open(&path, OpenMode::ReadOnly).await.map_err(disk_error("open", &path))?;
        let len = self.disk.len(&file).await.map_err(disk_error("measure", &path))?;
        let mut bytes = Vec::new();
        loop {
            let at = bytes.len() as u64;
            let more =
                self.disk.read_at(&file, at, INDEX_READ_BYTES).await.map_err(disk_error_at("read", &path, at))?;
            let previous_len = bytes.len();
            for chunk in more.iter() {
                bytes.extend_from_slice(chunk);
            }
            let is_end_of_file = bytes.len() == previous_len || bytes.len() as u64 == len;
            // Kafka preallocates 10 MiB of zeros, which need not be read. They can only have begun if the last byte
            // read is a zero.
            if !is_end_of_file && bytes.last() != Some(&0) {
                continue;
            }
            let (index, tail) = parse(base, &bytes);
            match tail {
                IndexTail::Zeros if len % entry_bytes as u64 == 0 => return Ok(Some(index)),
                IndexTail::Zeros => break,
                IndexTail::None if is_end_of_file => return Ok(Some(index)),
                IndexTail::Bad if is_end_of_file || bytes.len() % entry_bytes == 0 => break,
                IndexTail::None | IndexTail::Bad => {}
            }
        }
        tracing::warn!(file = %path, "an index is malformed, and is built again from the batches");
        Ok(None)
    }

    /// Creates an empty segment, whose file name records its base offset.
    async fn create_empty_segment(&mut self, base: Offset) -> Result<Segment, OpenError> {
        let mut segment = Segment::new(self.next_segment_id(), base);
        let path = segment.path(self.dir);
        let file = self.disk.open(&path, OpenMode::CreateNew).await.map_err(disk_error("create", &path))?;
        self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?;
        segment.file_state = FileState::Open(file);
        segment.lacks_file = false;
        segment.is_name_durable = true;
        Ok(segment)
    }

    fn track_epoch(&mut self, span: &BatchSpan) {
        if self.batch_epoch_starts.last().is_none_or(|last| last.0 != span.epoch) {
            self.batch_epoch_starts.push((span.epoch, span.base));
        }
    }

    /// Deletes a file, which need not exist.
    async fn remove_file(&self, path: &str) -> Result<(), OpenError> {
        match self.disk.remove(path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(disk_error("remove", path)(error).into()),
            _ => Ok(()),
        }
    }
}

/// Returns a function for `map_err` that adds the operation and the path to an I/O error.
fn disk_error<'a>(what: &'static str, path: &'a str) -> impl Fn(io::Error) -> DiskError + 'a {
    move |source| DiskError::new(what, path, None, source)
}

fn disk_error_at<'a>(what: &'static str, path: &'a str, at: u64) -> impl Fn(io::Error) -> DiskError + 'a {
    move |source| DiskError::new(what, path, Some(at), source)
}

const REWRITE_BYTES: u64 = 1 << 20;
const INDEX_READ_BYTES: u64 = 64 << 10;
