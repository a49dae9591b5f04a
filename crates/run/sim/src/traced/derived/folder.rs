//! The files in the folder of one log, as the writes of its node change them.

use collections::SortedMap;
use protocol::batch::{Batch, Batches};
use protocol::{Bytes, Chunks, Offset};

pub(super) const TOPIC_ID_FILE: &str = "partition.metadata";
pub(super) const EPOCHS_FILE: &str = "leader-epoch-checkpoint";
pub(super) const QUORUM_STATE_FILE: &str = "quorum-state";

const SEGMENT: &str = ".log";
/// Compaction writes a segment under this name.
const CLEANED: &str = ".log.cleaned";
/// A cleaned segment gets this name before the old ones are deleted. From then on, recovery completes the exchange.
const SWAP: &str = ".log.swap";

/// A change of one file in the folder.
pub(super) enum Change<'a> {
    Created,
    Removed,
    Renamed { to: &'a str },
    Writing { at: u64, bytes: Bytes },
    Written { end: u64 },
    Resized { length: u64 },
    Synced { length: u64 },
}

/// What a change means for the log.
pub(super) enum Effect {
    /// The node begins to append these batches.
    Appending(Vec<Batch>),
    Appended(Vec<Batch>),
    /// The log is durable up to this batch.
    Flushed(Batch),
    /// Compaction replaces the segments below this offset.
    Cleaned(Offset),
    /// The log may end elsewhere now.
    Rearranged,
    /// A file that is no segment has got this name.
    Replaced(String),
}

#[derive(Default)]
struct Segment {
    /// Each with the position at which it ends.
    batches: Vec<(u64, Batch)>,
    /// The position of `tail`.
    length: u64,
    /// The bytes behind the last batch whose write has completed.
    tail: Chunks,
}

impl Segment {
    /// The whole batches in the tail, each with the position at which it ends.
    fn parse_tail(&self) -> impl Iterator<Item = (u64, Batch)> + use<> {
        Batches::new(self.tail.clone()).map_while(Result::ok).scan(self.length, |position, batch| {
            *position += batch.bytes.len() as u64;
            Some((*position, batch))
        })
    }

    fn tail_end(&self) -> u64 {
        self.length + self.tail.len() as u64
    }

    /// Returns the batches that begin to be written. The rest of a short write has none that were whole before.
    fn begin_write(&mut self, mut at: u64, mut bytes: Chunks) -> Vec<Batch> {
        // After a crash, a node may write batches again to make sure that they are durable.
        let repeated = self.length.saturating_sub(at).min(bytes.len() as u64);
        bytes.advance(repeated as usize);
        at += repeated;
        if bytes.is_empty() {
            return Vec::new();
        }

        let known_until = if at > self.length { self.tail_end() } else { 0 };
        self.truncate(at);
        if at > self.tail_end() {
            self.length = at;
            self.tail = Chunks::new();
        }
        self.tail.append(bytes);
        self.parse_tail().filter(|(end, _)| *end > known_until).map(|(_, batch)| batch).collect()
    }

    /// Returns the batches that are now complete.
    fn finish_write(&mut self, written_end: u64) -> Vec<Batch> {
        let mut complete = Vec::new();
        for (end, batch) in self.parse_tail().take_while(|(end, _)| *end <= written_end) {
            self.tail.advance(batch.bytes.len());
            self.length = end;
            self.batches.push((end, batch.clone()));
            complete.push(batch);
        }
        complete
    }

    fn truncate(&mut self, length: u64) {
        self.batches.truncate(self.batches.partition_point(|(end, _)| *end <= length));
        self.length = self.length.min(length);
        self.tail = self.tail.slice(0, self.tail.len().min((length - self.length) as usize));
    }

    fn end(&self) -> Option<Offset> {
        self.batches.last().map(|(_, batch)| batch.header.next_offset())
    }
}

#[derive(Default)]
pub(super) struct Folder {
    /// By name, and so in the order of their offsets.
    segments: SortedMap<String, Segment>,
    /// The small files that tell something, also under their temporary names.
    texts: SortedMap<String, Vec<u8>>,
}

fn is_segment(name: &str) -> bool {
    [SEGMENT, CLEANED, SWAP].iter().any(|suffix| name.ends_with(suffix))
}

fn is_text(name: &str) -> bool {
    [TOPIC_ID_FILE, EPOCHS_FILE, QUORUM_STATE_FILE].iter().any(|file| name.starts_with(file))
}

fn base_of(name: &str) -> Option<Offset> {
    name.split_once('.')?.0.parse().ok().map(Offset)
}

impl Folder {
    /// Takes a file that is there when a process starts.
    pub fn add(&mut self, name: &str, content: Chunks) {
        if is_segment(name) {
            let mut segment = Segment { tail: content, ..Segment::default() };
            segment.finish_write(u64::MAX);
            self.segments.insert(name.to_owned(), segment);
        } else if is_text(name) {
            self.texts.insert(name.to_owned(), content.to_vec());
        }
    }

    pub fn apply(&mut self, name: &str, change: Change<'_>) -> Option<Effect> {
        if is_segment(name) { self.change_segment(name, change) } else { self.change_other_file(name, change) }
    }

    fn change_segment(&mut self, name: &str, change: Change<'_>) -> Option<Effect> {
        let effect = match change {
            Change::Created => {
                self.add(name, Chunks::new());
                Effect::Rearranged
            }
            Change::Removed => return self.move_segment(name, ""),
            Change::Renamed { to } => return self.move_segment(name, to),
            Change::Writing { at, bytes } => {
                Effect::Appending(self.segments.get_mut(name)?.begin_write(at, bytes.into()))
            }
            Change::Written { end } => Effect::Appended(self.segments.get_mut(name)?.finish_write(end)),
            Change::Resized { length } => {
                self.segments.get_mut(name)?.truncate(length);
                Effect::Rearranged
            }
            Change::Synced { length } => {
                let (_, last) = self.segments.get(name)?.batches.iter().rfind(|(end, _)| *end <= length)?;
                Effect::Flushed(last.clone())
            }
        };
        name.ends_with(SEGMENT).then_some(effect)
    }

    /// Renames a segment, or removes it if `to` is not the name of one.
    fn move_segment(&mut self, name: &str, to: &str) -> Option<Effect> {
        let segment = self.segments.remove(name)?;
        let covered_end = segment.end().unwrap_or(base_of(name)?.plus(1));
        let is_swap_around = |other: &String| other.ends_with(SWAP) && base_of(other) <= base_of(name);
        let is_compaction = to.ends_with(SWAP) || name.ends_with(SEGMENT) && self.segments.keys().any(is_swap_around);
        if is_segment(to) {
            self.segments.insert(to.to_owned(), segment);
        }

        if is_compaction {
            self.live_segments().map(|(base, _)| base).find(|base| *base >= covered_end).map(Effect::Cleaned)
        } else {
            Some(Effect::Rearranged)
        }
    }

    fn change_other_file(&mut self, name: &str, change: Change<'_>) -> Option<Effect> {
        match change {
            Change::Created => self.add(name, Chunks::new()),
            Change::Removed => _ = self.texts.remove(name),
            Change::Renamed { to } => {
                if let Some(text) = self.texts.remove(name) {
                    self.texts.insert(to.to_owned(), text);
                }
                return Some(Effect::Replaced(to.to_owned()));
            }
            Change::Writing { at, bytes } => {
                let text = self.texts.get_mut(name)?;
                text.truncate(at as usize);
                text.extend_from_slice(&bytes);
            }
            Change::Resized { length } => self.texts.get_mut(name)?.truncate(length as usize),
            Change::Written { .. } | Change::Synced { .. } => {}
        }
        None
    }

    /// The segments that belong to the log, each with its base offset.
    fn live_segments(&self) -> impl DoubleEndedIterator<Item = (Offset, &Segment)> {
        let live = self.segments.iter().filter(|(name, _)| name.ends_with(SEGMENT));
        live.filter_map(|(name, segment)| Some((base_of(name)?, segment)))
    }

    pub fn batches(&self) -> impl DoubleEndedIterator<Item = &Batch> {
        self.live_segments().flat_map(|(_, segment)| &segment.batches).map(|(_, batch)| batch)
    }

    /// Whether the segments have nothing but valid batches.
    pub fn is_intact(&self) -> bool {
        self.live_segments().all(|(_, segment)| segment.tail.is_empty())
            && self.batches().all(|batch| batch.verify_crc().is_ok())
    }

    /// The base offset of the first segment, also while compaction replaces it.
    pub fn start(&self) -> Option<Offset> {
        self.segments.keys().find(|name| !name.ends_with(CLEANED)).and_then(|name| base_of(name))
    }

    /// The log end offset; `None` while the log has no segment.
    pub fn end(&self) -> Option<Offset> {
        self.live_segments().next_back().map(|(base, segment)| segment.end().unwrap_or(base))
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        str::from_utf8(self.texts.get(name)?).ok()
    }
}
