//! Reads the logs on a disk from the bytes of the files.
//!
//! The module shares no code with the broker: it has its own rules for file names, batches, indexes and the valid
//! prefix of a log.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;

use collections::SortedMap;
use history::Setup;
use history::hosts::partition_of;
use protocol::topics::{METADATA_TOPIC, OFFSETS_TOPIC};
use protocol::{Chunks, LeaderEpoch, Offset, TopicPartition};

use crate::disk::batch_header::{BatchHeader, CRC_COVERS_FROM, HEADER_SIZE};
use crate::disk::cursor::Cursor;
use crate::disk::producers::{Numbered, Producers};

/// An entry of an offset index: a relative offset and a position, of four bytes each.
const OFFSET_INDEX_ENTRY_SIZE: usize = 8;

/// An entry of a time index: a timestamp of eight bytes, and a relative offset of four.
const TIME_INDEX_ENTRY_SIZE: usize = 12;

/// A valid batch in a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskBatch {
    pub base: Offset,
    pub last: Offset,
    pub epoch: LeaderEpoch,
    /// The CRC in the header, which matches the bytes.
    pub crc: u32,
    /// The batch's maximum timestamp.
    pub newest: i64,
    /// The size in bytes.
    pub size: usize,
}

impl std::fmt::Display for DiskBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { base, last, epoch, crc, size, .. } = self;
        write!(f, "the batch from offset {base} to {last} of epoch {epoch} ({size} B, CRC {crc:08x})")
    }
}

/// The log of one replica, as parsed from the files in its directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaLog {
    /// The partition, according to the directory's name.
    pub partition: TopicPartition,
    pub dir: String,
    /// The base offset of the first segment.
    pub first: Offset,
    /// The end of the longest valid prefix.
    pub end: Offset,
    /// The batches of the valid prefix.
    pub batches: Vec<DiskBatch>,
    /// The segments of the valid prefix, each with its base offset and the index in `batches` of its first batch.
    pub segments: Vec<(Offset, usize)>,
    /// Describes the bytes or the segment that follow the valid prefix, if any do.
    pub stray: Option<String>,
    /// Describes each wrong index entry of the inactive segments: an offset index entry that points to no batch, or a
    /// time index entry that does not point to the first batch with that timestamp.
    pub wrong_index: Vec<String>,
    /// Whether the topic is compacted, so that offsets and batches may be missing.
    pub compacted: bool,
    /// The base offsets of the segments that recovery will take from `.swap` files.
    pub swapped: BTreeSet<Offset>,
    pub producers: Producers,
    /// Describes the first difference between a producer snapshot and the batches before it.
    pub wrong_snapshot: Option<String>,
}

/// The partition of the metadata log.
pub fn metadata() -> TopicPartition {
    TopicPartition::new(METADATA_TOPIC, 0)
}

impl ReplicaLog {
    /// The offset up to which the records are unaffected by damage at byte `position` of the file at `path`. Only
    /// damage to a segment counts, because a broker rebuilds the other files, such as indexes, from the batches.
    pub(crate) fn end_before(&self, path: &str, position: u64) -> Offset {
        let name = path.strip_prefix(self.dir.as_str()).and_then(|rest| rest.strip_prefix('/')?.split_once(".log"));
        let name = name.filter(|(_, suffix)| matches!(*suffix, "" | ".swap")).map(|(digits, _)| digits);
        let Some(base) = name.and_then(|digits| digits.parse().ok()).map(Offset) else { return self.end };
        let Ok(number) = self.segments.binary_search_by_key(&base, |segment| segment.0) else {
            // The segment lies outside the valid prefix.
            return self.end.min(base.max(self.first));
        };

        let mut end = base;
        let mut batch_end_position = 0;
        for batch in self.segment_batches(number) {
            batch_end_position += batch.size as u64;
            if batch_end_position > position {
                return end;
            }
            end = Offset(batch.last.0 + 1);
        }
        self.end
    }

    /// The batches of the segment with this index in `segments`.
    fn segment_batches(&self, number: usize) -> &[DiskBatch] {
        let (_, first) = self.segments[number];
        let end = self.segments.get(number + 1).map_or(self.batches.len(), |(_, first)| *first);
        &self.batches[first..end]
    }

    /// Iterates over the batches with their bytes. `files` must be the files from which the log was parsed.
    pub fn contents<'a>(
        &'a self,
        files: &'a BTreeMap<String, Chunks>,
    ) -> impl Iterator<Item = (&'a DiskBatch, Chunks)> {
        self.segments.iter().enumerate().flat_map(|(number, (base, _))| {
            let mut rest = Cursor::new(&files[&self.file_of(*base)]);
            self.segment_batches(number).iter().map(move |batch| (batch, rest.fill(batch.size).split_to(batch.size)))
        })
    }

    /// The path of the file that holds the batches of the segment with this base offset.
    pub fn file_of(&self, base: Offset) -> String {
        let suffix = if self.swapped.contains(&base) { ".swap" } else { "" };
        format!("{}/{:020}.log{suffix}", self.dir, base.0)
    }
}

/// The segment files in one log's directory, by base offset.
#[derive(Default)]
struct Segments<'a> {
    /// The `.log` files.
    logs: SortedMap<i64, &'a Chunks>,
    /// The `.swap` files: complete results of compaction, with which recovery replaces the segments that they cover.
    swaps: SortedMap<i64, &'a Chunks>,
    /// The lowest base offset of a `.cleaned` file, which is an unfinished result of compaction. Recovery discards the
    /// `.swap` files from this offset on.
    first_cleaned: Option<i64>,
}

impl Segments<'_> {
    /// Replaces segments by `.swap` files, as recovery does. Returns the base offsets of the `.swap` files that it
    /// used.
    fn apply_swaps(&mut self) -> BTreeSet<Offset> {
        let mut swapped = BTreeSet::new();
        for (base, content) in std::mem::take(&mut self.swaps) {
            let mut rest = Cursor::new(content);
            let mut end = base + 1;
            while let Some((batch, _)) = parse_batch(&mut rest) {
                end = batch.last.0 + 1;
            }

            let is_damaged = rest.len() > 0 && self.logs.contains_key(&base);
            if is_damaged || self.first_cleaned.is_some_and(|first_cleaned| first_cleaned <= base) {
                continue;
            }
            self.logs.retain(|other, _| !(base..end).contains(other));
            self.logs.insert(base, content);
            swapped.insert(Offset(base));
        }
        swapped
    }
}

/// Parses all logs among `files`, in path order. Stray directories and those marked for deletion are left out.
pub fn logs(files: &BTreeMap<String, Chunks>, setup: &Setup) -> Vec<ReplicaLog> {
    logs_with_expiries(files, setup, false, |_, producers| producers.expiring(setup.producers_expire_ms.is_some()))
}

/// Like [`logs`], but `add_expiries` adds to each partition's empty producer state which producers may have expired.
/// The cleaner of another broker (`is_outside`) may remove the last batches of any segment.
pub(crate) fn logs_with_expiries(
    files: &BTreeMap<String, Chunks>,
    setup: &Setup,
    is_outside: bool,
    add_expiries: impl Fn(&TopicPartition, Producers) -> Producers,
) -> Vec<ReplicaLog> {
    let mut dirs: SortedMap<&str, Segments<'_>> = SortedMap::new();
    for (path, content) in files {
        if let Some((dir, name)) = path.rsplit_once('/')
            && let Some((digits, suffix)) = name.split_once(".log")
            && let Ok(base) = digits.parse::<i64>()
        {
            let segments = dirs.entry(dir).or_default();
            match suffix {
                "" => drop(segments.logs.insert(base, content)),
                ".swap" => drop(segments.swaps.insert(base, content)),
                ".cleaned" => {
                    segments.first_cleaned = Some(segments.first_cleaned.map_or(base, |other| other.min(base)))
                }
                _ => {}
            }
        }
    }

    dirs.into_iter()
        .filter_map(|(dir, mut segments)| {
            let partition = partition_of(dir)?;
            let swapped = segments.apply_swaps();
            let compacted = setup.compacted(&partition).is_some();
            let segments: Vec<_> = segments.logs.into_iter().collect();
            let first = Offset(segments.first()?.0);
            let producers = add_expiries(
                &partition,
                Producers::of(compacted).with_coordinator_log(partition.topic == OFFSETS_TOPIC),
            );
            let log = ReplicaLog {
                partition,
                dir: dir.to_owned(),
                first,
                end: first,
                batches: Vec::new(),
                segments: Vec::new(),
                stray: None,
                wrong_index: Vec::new(),
                compacted,
                swapped,
                producers,
                wrong_snapshot: None,
            };
            Some(parse_log(log, &segments, files, is_outside))
        })
        .collect()
}

/// Fills an empty `log` with the valid prefix of its `segments`, and checks their indexes and the producer snapshots.
fn parse_log(
    mut log: ReplicaLog,
    segments: &[(i64, &Chunks)],
    files: &BTreeMap<String, Chunks>,
    is_outside: bool,
) -> ReplicaLog {
    let dir = log.dir.clone();
    let prefix = format!("{dir}/");
    let snapshots = files.range(prefix.clone()..).take_while(|(path, _)| path.starts_with(&prefix));
    let mut snapshots = snapshots
        .filter_map(|(path, content)| {
            Some((Offset(path[dir.len() + 1..].strip_suffix(".snapshot")?.parse().ok()?), content))
        })
        .peekable();

    for (number, (base, content)) in segments.iter().enumerate() {
        // A truncation inside a gap that compaction had left also leaves a gap between two segments. Such a gap is
        // accepted only in the durable part of the log, where a crash cannot have caused it.
        if log.compacted && log.end.0 < *base && (is_outside || is_durable(files, &log.partition, Offset(*base))) {
            instrument::sometimes!("compacted_gap_between_segments");
            log.end = Offset(*base);
        }
        if *base != log.end.0 {
            log.stray = Some(format!("found segment {base}, expected {}", log.end));
            break;
        }

        let first_batch = log.batches.len();
        log.segments.push((Offset(*base), first_batch));
        let next_base = segments.get(number + 1).map(|next_base| next_base.0);
        let valid_bytes = parse_segment(*base, next_base, content, &mut log, &mut snapshots);

        // The indexes of the active segment are incomplete, and those of a swapped segment may still end in `.swap`.
        let has_final_indexes = number + 1 < segments.len() && !log.swapped.contains(&Offset(*base));
        if has_final_indexes && let Some(index) = files.get(&format!("{dir}/{base:020}.index")) {
            check_offset_index(*base, &index.to_vec(), &log.batches[first_batch..], &mut log.wrong_index);
        }
        if has_final_indexes && let Some(index) = files.get(&format!("{dir}/{base:020}.timeindex")) {
            check_time_index(*base, &index.to_vec(), &log.batches[first_batch..], &mut log.wrong_index);
        }

        if valid_bytes < content.len() {
            log.stray =
                Some(format!("{} bytes at position {valid_bytes} of segment {base}", content.len() - valid_bytes));
            break;
        }
    }
    log
}

/// Whether the clean shutdown file or the recovery point says that a log is durable up to `end`.
fn is_durable(files: &BTreeMap<String, Chunks>, partition: &TopicPartition, end: Offset) -> bool {
    files.contains_key(".kafka_cleanshutdown")
        || checkpointed(files, "recovery-point-offset-checkpoint").get(partition).is_some_and(|point| end <= *point)
}

/// Adds the batches of a segment to `log`, as long as they are complete, match their CRC, and have the expected offsets
/// and epochs. Returns the number of valid bytes.
///
/// The CRC does not cover a batch's base offset, so an unexpected base offset is judged by what follows. For example,
/// the log ends at 10, and the next batch has five records but claims the base offset 42:
///
/// - If the following batch or segment begins at 15, the base offset is corrupt. The batch gets the offsets 10 to 14.
/// - If nothing follows, the log ends before the batch, unless compaction can explain the gap.
/// - Otherwise the base offset is taken as it is.
fn parse_segment<'a>(
    segment_base: i64,
    next_segment_base: Option<i64>,
    content: &Chunks,
    log: &mut ReplicaLog,
    snapshots: &mut Peekable<impl Iterator<Item = (Offset, &'a Chunks)>>,
) -> usize {
    let mut rest = Cursor::new(content);
    let mut epoch = log.batches.last().map_or(LeaderEpoch::NONE, |last| last.epoch);
    while let Some((mut batch, producer)) = parse_batch(&mut rest) {
        let batch_position = content.len() - rest.len() - batch.size;
        if batch.base != log.end {
            let last = Offset(log.end.0 + batch.last.0 - batch.base.0);
            match peek_base_offset(&mut rest).or(next_segment_base) {
                Some(next) if next == last.0 + 1 => {
                    batch.base = log.end;
                    batch.last = last;
                }
                None if !log.compacted => return batch_position,
                _ => {}
            }
        }

        let overflows_index = batch.last.0 - segment_base > i64::from(i32::MAX);
        if batch.base < log.end || batch.last < batch.base || batch.epoch < epoch || overflows_index {
            return batch_position;
        }

        // A producer snapshot that was taken at the present log end must match the batches so far.
        while let Some((at, snapshot)) = snapshots.next_if(|(at, _)| *at <= batch.base) {
            if at == log.end
                && log.wrong_snapshot.is_none()
                && let Some(wrong) = log.producers.differ_from(snapshot)
            {
                log.wrong_snapshot = Some(format!("{at}: {wrong}"));
            }
        }

        log.producers.take(producer, batch.base, batch.last);
        log.end = Offset(batch.last.0 + 1);
        epoch = batch.epoch;
        log.batches.push(batch);
    }
    content.len() - rest.len()
}

/// Copies the next batch header without consuming it. Returns `None` if it is incomplete or has another magic byte.
fn peek_header(rest: &mut Cursor) -> Option<BatchHeader> {
    let mut header = BatchHeader([0; HEADER_SIZE]);
    let copied = rest.fill(HEADER_SIZE).copy_to(&mut header.0);
    (copied == HEADER_SIZE && header.has_current_magic()).then_some(header)
}

/// The base offset in the next header, if the header is plausible. The rest of the batch may be missing or corrupt.
fn peek_base_offset(rest: &mut Cursor) -> Option<i64> {
    let header = peek_header(rest)?;
    let is_plausible = header.batch_size().is_some() && header.last_offset_delta() >= 0 && header.base_offset() >= 0;
    is_plausible.then_some(header.base_offset())
}

/// Consumes the next batch. Returns `None`, and consumes nothing, if `rest` does not begin with a valid batch.
fn parse_batch(rest: &mut Cursor) -> Option<(DiskBatch, Numbered)> {
    let header = peek_header(rest)?;
    let size = header.batch_size().filter(|size| *size <= rest.len())?;
    let bytes = rest.fill(size);
    let base = header.base_offset();
    let last = base.checked_add(header.last_offset_delta().into())?;
    if base < 0 || compute_crc(bytes, size) != header.crc() {
        return None;
    }
    bytes.advance(size);

    let batch = DiskBatch {
        base: Offset(base),
        last: Offset(last),
        epoch: LeaderEpoch(header.leader_epoch()),
        crc: header.crc(),
        newest: header.max_timestamp(),
        size,
    };
    let producer = Numbered { id: header.producer_id(), epoch: header.producer_epoch(), first: header.base_sequence() };
    Some((batch, producer))
}

/// Computes the CRC of the batch in the first `size` bytes, without copying the chunks into one buffer.
fn compute_crc(bytes: &Chunks, size: usize) -> u32 {
    let mut crc = 0;
    let mut position = 0;
    for chunk in bytes.iter() {
        let covered = CRC_COVERS_FROM.saturating_sub(position)..chunk.len().min(size - position);
        if !covered.is_empty() {
            crc = crc32c::crc32c_append(crc, &chunk[covered]);
        }
        position += chunk.len();
        if position >= size {
            break;
        }
    }
    crc
}

/// Checks that the timestamps of a time index increase, and that each entry points to the first batch that reaches its
/// timestamp. The last entry need not point to the newest batch, since the broker may still be writing the file.
fn check_time_index(base: i64, bytes: &[u8], batches: &[DiskBatch], wrong: &mut Vec<String>) {
    let mut previous_time = -1;
    // Invariant: the batches before this index are older than `previous_time`.
    let mut from = 0;
    for (number, entry) in bytes.chunks(TIME_INDEX_ENTRY_SIZE).enumerate() {
        let (Some(time), Some(relative), TIME_INDEX_ENTRY_SIZE) =
            (entry.first_chunk(), entry.last_chunk(), entry.len())
        else {
            wrong.push(format!("segment {base}: {} trailing bytes in the time index", entry.len()));
            return;
        };
        let time = i64::from_be_bytes(*time);
        let offset = base + i64::from(u32::from_be_bytes(*relative));

        if time < previous_time {
            from = 0;
        }
        from += batches[from..].iter().take_while(|batch| batch.newest < time).count();
        let points_to_batch = batches.get(from).is_some_and(|batch| batch.newest == time && batch.last.0 == offset);
        if time <= previous_time || !points_to_batch {
            wrong.push(format!("segment {base}, time entry {number}: {time} at offset {offset}"));
        }
        previous_time = time;
    }
}

/// Parses an offset checkpoint file, such as `recovery-point-offset-checkpoint`. After a line with the version and one
/// with the count, each line is `TOPIC PARTITION OFFSET`. The topics have the names that clients use.
pub fn checkpointed(files: &BTreeMap<String, Chunks>, file: &str) -> BTreeMap<TopicPartition, Offset> {
    let text = files.get(file).and_then(|content| String::from_utf8(content.to_vec()).ok()).unwrap_or_default();
    let entry = |line: &str| {
        let mut words = line.split(' ');
        let partition = TopicPartition::new(words.next()?, words.next()?.parse().ok()?);
        Some((partition, Offset(words.next()?.parse().ok()?)))
    };
    text.lines().skip(2).filter_map(entry).collect()
}

/// Checks that each entry of an offset index has the last offset and the position of a batch. Zeros may follow the
/// entries.
fn check_offset_index(base: i64, bytes: &[u8], batches: &[DiskBatch], wrong: &mut Vec<String>) {
    let mut positions = SortedMap::new();
    let mut position = 0;
    for batch in batches {
        positions.insert(batch.last.0, position);
        position += batch.size;
    }

    for (number, entry) in bytes.chunks(OFFSET_INDEX_ENTRY_SIZE).enumerate() {
        if entry.iter().all(|byte| *byte == 0) {
            break;
        }
        let (Some(relative), Some(position), OFFSET_INDEX_ENTRY_SIZE) =
            (entry.first_chunk(), entry.last_chunk(), entry.len())
        else {
            wrong.push(format!("segment {base}: {} trailing bytes in the offset index", entry.len()));
            break;
        };

        let offset = base + i64::from(u32::from_be_bytes(*relative));
        let position = u32::from_be_bytes(*position);
        if positions.get(&offset) != Some(&(position as usize)) {
            wrong.push(format!("segment {base}, entry {number}: offset {offset} at position {position}"));
        }
    }
}

/// Checks log matching: if two logs have a batch with the same offset and epoch, they must be equal up to and including
/// that batch. Describes the first difference. Offsets below `from` or below the start of either log are not compared.
pub fn difference(a: &ReplicaLog, b: &ReplicaLog, from: Offset) -> Option<String> {
    let batches_of_b: SortedMap<(Offset, LeaderEpoch), &DiskBatch> =
        b.batches.iter().map(|batch| ((batch.base, batch.epoch), batch)).collect();
    let last_shared = a.batches.iter().rposition(|batch| batches_of_b.contains_key(&(batch.base, batch.epoch)))?;
    let first = a.first.max(b.first).max(from);

    for batch in a.batches[..=last_shared].iter().filter(|batch| batch.base >= first) {
        match batches_of_b.get(&(batch.base, batch.epoch)) {
            Some(other) if *other == batch => {}
            Some(other) => return Some(format!("{batch} versus {other}")),
            None => return Some(format!("only one replica has {batch}")),
        }
    }

    // All batches of `a` are in `b`, so `b` can differ only by having more.
    let end = a.batches[last_shared].base;
    let count = |log: &ReplicaLog| log.batches.iter().filter(|batch| batch.base >= first && batch.base <= end).count();
    let count_in_a = count(a);
    let count_in_b = count(b);
    (count_in_a != count_in_b).then(|| format!("{count_in_a} batches versus {count_in_b} in offsets {first} to {end}"))
}
