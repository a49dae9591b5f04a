//! Reads the logs on a disk from the bytes of the files.
//!
//! The module shares no code with the broker: it has its own rules for names, batches, indexes and valid prefixes.
//!
//! ```text
//!  0            8        12              16      17    21           23                  27    61
//!  | base offset | length | leader epoch | magic | crc | attributes | last offset delta | …   | records
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;

use collections::SortedMap;
use history::Setup;
use history::hosts::partition_of;
use protocol::topics::{METADATA_TOPIC, OFFSETS_TOPIC};
use protocol::{Chunks, LeaderEpoch, Offset, TopicPartition};

use crate::disk::cursor::Cursor;
use crate::disk::producers::{Numbered, Producers};

/// A batch on a disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskBatch {
    pub base: Offset,
    pub last: Offset,
    pub epoch: LeaderEpoch,
    /// The CRC in the header, which matches the bytes.
    pub crc: u32,
    /// The largest timestamp in the header.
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

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaLog {
    /// As the directory's name says.
    pub partition: TopicPartition,
    pub dir: String,
    /// The base offset of the first segment.
    pub first: Offset,
    /// The end of the longest valid prefix.
    pub end: Offset,
    /// The batches of that prefix.
    pub batches: Vec<DiskBatch>,
    /// The segments of that prefix: the base offset, and the index of the first batch.
    pub segments: Vec<(Offset, usize)>,
    /// Why the log ends there, if more bytes follow.
    pub stray: Option<String>,
    /// Wrong entries in the indexes of finished segments: entries of offset indexes that name no batch, and entries
    /// of time indexes that do not name the first batch that is new enough.
    pub wrong_index: Vec<String>,
    /// Whether the topic is compacted, so that offsets and batches may be missing.
    pub compacted: bool,
    /// Segments that a start will take from `.swap` files.
    pub swapped: BTreeSet<Offset>,
    pub producers: Producers,
    /// The first thing that snapshots of the producers get wrong.
    pub wrong_snapshot: Option<String>,
}

pub fn metadata() -> TopicPartition {
    TopicPartition::new(METADATA_TOPIC, 0)
}

impl ReplicaLog {
    /// The end of the records before byte `position` of a file of this log. Only segments count: a broker builds the
    /// other files, such as indexes and epochs, again from the batches.
    pub fn end_before(&self, path: &str, position: u64) -> Offset {
        let name = path.strip_prefix(self.dir.as_str()).and_then(|rest| rest.strip_prefix('/')?.split_once(".log"));
        let name = name.filter(|(_, mark)| matches!(*mark, "" | ".swap")).map(|(digits, _)| digits);
        let Some(base) = name.and_then(|digits| digits.parse().ok()).map(Offset) else { return self.end };
        let Ok(number) = self.segments.binary_search_by_key(&base, |segment| segment.0) else {
            return self.end.min(base.max(self.first));
        };
        let first = self.segments[number].1;
        let last = self.segments.get(number + 1).map_or(self.batches.len(), |next| next.1);
        let mut end = base;
        let mut at = 0;
        for batch in &self.batches[first..last] {
            at += batch.size as u64;
            if at > position {
                return end;
            }
            end = Offset(batch.last.0 + 1);
        }
        self.end
    }

    /// Each batch with its bytes. `files` are those from which the log was read.
    pub fn contents<'a>(
        &'a self,
        files: &'a BTreeMap<String, Chunks>,
    ) -> impl Iterator<Item = (&'a DiskBatch, Chunks)> {
        self.segments.iter().enumerate().flat_map(|(number, (base, first))| {
            let last = self.segments.get(number + 1).map_or(self.batches.len(), |next| next.1);
            let mut rest = Cursor::new(&files[&self.file_of(*base)]);
            self.batches[*first..last].iter().map(move |batch| (batch, rest.ahead(batch.size).split_to(batch.size)))
        })
    }

    /// The file with the batches of a segment.
    pub fn file_of(&self, base: Offset) -> String {
        let mark = if self.swapped.contains(&base) { ".swap" } else { "" };
        format!("{}/{:020}.log{mark}", self.dir, base.0)
    }
}

/// The segments in a directory, by base offset.
#[derive(Default)]
struct Segments<'a> {
    plain: SortedMap<i64, &'a Chunks>,
    /// Complete results of compaction. A start puts them in the place of those that they cover.
    swaps: SortedMap<i64, &'a Chunks>,
    /// The lowest unfinished result of compaction. Swaps from there on do not count.
    cleaned: Option<i64>,
}

impl Segments<'_> {
    /// Does what a start does. Returns the base offsets of the swaps that counted.
    fn swap(&mut self) -> BTreeSet<Offset> {
        let mut swapped = BTreeSet::new();
        for (base, content) in std::mem::take(&mut self.swaps) {
            let mut rest = Cursor::new(content);
            let mut end = base + 1;
            while let Some((batch, _)) = batch(&mut rest) {
                end = batch.last.0 + 1;
            }
            let is_damaged = rest.len() > 0 && self.plain.contains_key(&base);
            if is_damaged || self.cleaned.is_some_and(|cleaned| cleaned <= base) {
                continue;
            }
            self.plain.retain(|known, _| !(base..end).contains(known));
            self.plain.insert(base, content);
            swapped.insert(Offset(base));
        }
        swapped
    }
}

/// All logs among `files`, by path. Directories that are marked for deletion and stray directories are left out.
pub fn logs(files: &BTreeMap<String, Chunks>, setup: &Setup) -> Vec<ReplicaLog> {
    logs_with(files, setup, |_, producers| producers.expiring(setup.producers_expire_ms.is_some()))
}

/// The same, where `expiry` tells the producers of each partition which of them may have expired.
pub(crate) fn logs_with(
    files: &BTreeMap<String, Chunks>,
    setup: &Setup,
    expiry: impl Fn(&TopicPartition, Producers) -> Producers,
) -> Vec<ReplicaLog> {
    let mut dirs: SortedMap<&str, Segments<'_>> = SortedMap::new();
    for (path, content) in files {
        if let Some((dir, name)) = path.rsplit_once('/')
            && let Some((digits, mark)) = name.split_once(".log")
            && let Ok(base) = digits.parse::<i64>()
        {
            let segments = dirs.entry(dir).or_default();
            match mark {
                "" => drop(segments.plain.insert(base, content)),
                ".swap" => drop(segments.swaps.insert(base, content)),
                ".cleaned" => segments.cleaned = Some(segments.cleaned.map_or(base, |known| known.min(base))),
                _ => {}
            }
        }
    }
    dirs.into_iter()
        .filter_map(|(dir, mut segments)| {
            let partition = partition_of(dir)?;
            let swapped = segments.swap();
            let compacted = setup.compacted(&partition).is_some();
            let segments: Vec<_> = segments.plain.into_iter().collect();
            let first = Offset(segments.first()?.0);
            let producers =
                expiry(&partition, Producers::of(compacted).of_coordinator(partition.topic == OFFSETS_TOPIC));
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
            Some(read(log, &segments, files))
        })
        .collect()
}

fn read(mut log: ReplicaLog, segments: &[(i64, &Chunks)], files: &BTreeMap<String, Chunks>) -> ReplicaLog {
    let dir = log.dir.clone();
    let prefix = format!("{dir}/");
    let snapshots = files.range(prefix.clone()..).take_while(|(path, _)| path.starts_with(&prefix));
    let mut snapshots = snapshots
        .filter_map(|(path, content)| {
            Some((Offset(path[dir.len() + 1..].strip_suffix(".snapshot")?.parse().ok()?), content))
        })
        .peekable();
    for (number, (base, content)) in segments.iter().enumerate() {
        // A log may have been cut where compaction had left a gap. Below what is durable no crash has made it.
        if log.compacted && log.end.0 < *base && is_durable(files, &log.partition, Offset(*base)) {
            instrument::sometimes!("compacted_gap_between_segments");
            log.end = Offset(*base);
        }
        if *base != log.end.0 {
            log.stray = Some(format!("found segment {base}, expected {}", log.end));
            break;
        }
        let before = log.batches.len();
        log.segments.push((Offset(*base), before));
        let next = segments.get(number + 1).map(|next| next.0);
        let read = segment(*base, next, content, &mut log, &mut snapshots);
        // The indexes of a swap may still have its mark.
        let is_finished = number + 1 < segments.len() && !log.swapped.contains(&Offset(*base));
        if is_finished && let Some(index) = files.get(&format!("{dir}/{base:020}.index")) {
            index_entries(*base, &index.to_vec(), &log.batches[before..], &mut log.wrong_index);
        }
        if is_finished && let Some(index) = files.get(&format!("{dir}/{base:020}.timeindex")) {
            time_entries(*base, &index.to_vec(), &log.batches[before..], &mut log.wrong_index);
        }
        if read < content.len() {
            log.stray = Some(format!("{} bytes at position {read} of segment {base}", content.len() - read));
            break;
        }
    }
    log
}

/// Whether the files say that a log is durable up to an offset.
fn is_durable(files: &BTreeMap<String, Chunks>, partition: &TopicPartition, end: Offset) -> bool {
    files.contains_key(".kafka_cleanshutdown")
        || checkpointed(files, "recovery-point-offset-checkpoint").get(partition).is_some_and(|point| end <= *point)
}

/// Takes batches as long as they are whole, match their CRC, and have the expected offsets and epochs. Returns the
/// number of their bytes.
///
/// No CRC covers a base offset. A base offset that leaves a gap, or is too low, counts as damaged if the following
/// batch, or the `next` segment, begins where it would with the expected offset; then the batch has the expected
/// offset. If nothing follows, the log ends before the batch, unless compaction explains the gap.
fn segment<'a>(
    first: i64,
    next: Option<i64>,
    content: &Chunks,
    log: &mut ReplicaLog,
    snapshots: &mut Peekable<impl Iterator<Item = (Offset, &'a Chunks)>>,
) -> usize {
    let mut rest = Cursor::new(content);
    let mut epoch = log.batches.last().map_or(LeaderEpoch::NONE, |last| last.epoch);
    while let Some((mut batch, numbered)) = batch(&mut rest) {
        if batch.base != log.end {
            let last = Offset(log.end.0 + batch.last.0 - batch.base.0);
            match stated_base(&mut rest).or(next) {
                Some(next) if next == last.0 + 1 => {
                    batch.base = log.end;
                    batch.last = last;
                }
                None if !log.compacted => return content.len() - rest.len() - batch.size,
                _ => {}
            }
        }
        let beyond = batch.last.0 - first > i64::from(i32::MAX);
        if batch.base < log.end || batch.last < batch.base || batch.epoch < epoch || beyond {
            return content.len() - rest.len() - batch.size;
        }
        while let Some((at, snapshot)) = snapshots.next_if(|(at, _)| *at <= batch.base) {
            if at == log.end
                && log.wrong_snapshot.is_none()
                && let Some(wrong) = log.producers.differ_from(snapshot)
            {
                log.wrong_snapshot = Some(format!("{at}: {wrong}"));
            }
        }
        log.producers.take(numbered, batch.base, batch.last);
        log.end = Offset(batch.last.0 + 1);
        epoch = batch.epoch;
        log.batches.push(batch);
    }
    content.len() - rest.len()
}

/// The bytes of the header at the beginning of `rest`, if it is plausible.
fn header(rest: &mut Cursor) -> Option<[u8; 61]> {
    let mut header = [0u8; 61];
    let filled = rest.ahead(header.len()).copy_to(&mut header);
    (filled == header.len() && header[16] == 2).then_some(header)
}

/// The base offset in the next header, whether the batch is whole or not.
fn stated_base(rest: &mut Cursor) -> Option<i64> {
    let header = header(rest)?;
    let base = i64::from_be_bytes(header[..8].try_into().expect("eight bytes"));
    let number = |at: usize| i32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    (number(8) >= 49 && number(23) >= 0 && base >= 0).then_some(base)
}

/// Takes the batch at the beginning of `rest`. Leaves `rest` as it is if there is no valid batch.
fn batch(rest: &mut Cursor) -> Option<(DiskBatch, Numbered)> {
    let header = header(rest)?;
    let number = |at: usize| i32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    let size = usize::try_from(number(8)).ok()?.checked_add(12).filter(|size| (61..=rest.len()).contains(size))?;
    let rest = rest.ahead(size);
    let mut crc = 0;
    let mut at = 0;
    for piece in rest.iter() {
        let covered = 21usize.saturating_sub(at)..piece.len().min(size - at);
        if !covered.is_empty() {
            crc = crc32c::crc32c_append(crc, &piece[covered]);
        }
        at += piece.len();
        if at >= size {
            break;
        }
    }
    let base = i64::from_be_bytes(header[..8].try_into().expect("eight bytes"));
    let last = base.checked_add(number(23).into())?;
    if base < 0 || crc != number(17) as u32 {
        return None;
    }
    rest.advance(size);
    let newest = i64::from_be_bytes(header[35..43].try_into().expect("eight bytes"));
    let numbered = Numbered {
        id: i64::from_be_bytes(header[43..51].try_into().expect("eight bytes")),
        epoch: i16::from_be_bytes([header[51], header[52]]),
        first: number(53),
    };
    let base = Offset(base);
    let last = Offset(last);
    let epoch = LeaderEpoch(number(12));
    Some((DiskBatch { base, last, epoch, crc, newest, size }, numbered))
}

/// Checks that every entry names the first batch that is new enough. Whether the last entry names the newest batch
/// cannot be checked, since the file may still be written.
fn time_entries(base: i64, bytes: &[u8], batches: &[DiskBatch], wrong: &mut Vec<String>) {
    let mut last = -1;
    // Invariant: the batches before this index are older than `last`.
    let mut from = 0;
    for (number, entry) in bytes.chunks(12).enumerate() {
        let Some((time, relative)) = entry.split_first_chunk::<8>() else {
            wrong.push(format!("segment {base}: {} trailing bytes in the time index", entry.len()));
            return;
        };
        let Ok(relative) = <[u8; 4]>::try_from(relative) else {
            wrong.push(format!("segment {base}: {} trailing bytes in the time index", entry.len()));
            return;
        };
        let time = i64::from_be_bytes(*time);
        let offset = base + i64::from(u32::from_be_bytes(relative));
        from = if time < last { 0 } else { from };
        from += batches[from..].iter().take_while(|batch| batch.newest < time).count();
        let first = batches.get(from);
        if time <= last || first.is_none_or(|first| first.newest != time || first.last.0 != offset) {
            wrong.push(format!("segment {base}, time entry {number}: {time} at offset {offset}"));
        }
        last = time;
    }
}

/// The offsets in a checkpoint file of the log directory, by partitions with the names that clients use. After
/// version and count each line is `TOPIC PARTITION OFFSET`.
pub fn checkpointed(files: &BTreeMap<String, Chunks>, file: &str) -> BTreeMap<TopicPartition, Offset> {
    let text = files.get(file).and_then(|content| String::from_utf8(content.to_vec()).ok()).unwrap_or_default();
    let entry = |line: &str| {
        let mut words = line.split(' ');
        let partition = TopicPartition::new(words.next()?, words.next()?.parse().ok()?);
        Some((partition, Offset(words.next()?.parse().ok()?)))
    };
    text.lines().skip(2).filter_map(entry).collect()
}

/// Checks that every entry names the last offset and the position of a batch. Zeros may follow the entries.
fn index_entries(base: i64, bytes: &[u8], batches: &[DiskBatch], wrong: &mut Vec<String>) {
    let mut positions = SortedMap::new();
    let mut at = 0;
    for batch in batches {
        positions.insert(batch.last.0, at);
        at += batch.size;
    }
    for (number, entry) in bytes.chunks(8).enumerate() {
        if entry.iter().all(|byte| *byte == 0) {
            break;
        }
        let half =
            |from: usize| entry.get(from..from + 4).map(|half| u32::from_be_bytes(half.try_into().expect("four")));
        let (Some(relative), Some(position)) = (half(0), half(4)) else {
            wrong.push(format!("segment {base}: {} trailing bytes in the offset index", entry.len()));
            break;
        };
        let offset = base + i64::from(relative);
        if positions.get(&offset) != Some(&(position as usize)) {
            wrong.push(format!("segment {base}, entry {number}: offset {offset} at position {position}"));
        }
    }
}

/// The difference between two logs before the last batch that both hold (log matching): equal offset and epoch mean
/// that the bytes there and before are equal. Offsets that only one of the logs holds are not compared, nor those below
/// `from`.
pub fn difference(a: &ReplicaLog, b: &ReplicaLog, from: Offset) -> Option<String> {
    let held: SortedMap<(Offset, LeaderEpoch), &DiskBatch> =
        b.batches.iter().map(|batch| ((batch.base, batch.epoch), batch)).collect();
    let shared = a.batches.iter().rposition(|batch| held.contains_key(&(batch.base, batch.epoch)))?;
    let first = a.first.max(b.first).max(from);
    for batch in a.batches[..=shared].iter().filter(|batch| batch.base >= first) {
        match held.get(&(batch.base, batch.epoch)) {
            Some(other) if *other == batch => {}
            Some(other) => return Some(format!("{batch} versus {other}")),
            None => return Some(format!("only one replica has {batch}")),
        }
    }
    let end = a.batches[shared].base;
    let count = |log: &ReplicaLog| log.batches.iter().filter(|batch| batch.base >= first && batch.base <= end).count();
    let here = count(a);
    let there = count(b);
    (here != there).then(|| format!("{here} batches versus {there} in offsets {first} to {end}"))
}
