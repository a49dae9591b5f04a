//! The damaged files of one log, and which state the replica has derived from their corrupt bytes.

use std::ops::Range;

use history_checks::Reason;
use protocol::batch::Batches;
use protocol::run_time::Time;
use protocol::{Chunks, Offset};
use runtime::{Damage, Packed};

use crate::disk::damage::{DAMAGED, LogFile, parse_base_offset};
use crate::host_disk::HostDisk;

const NO_END: Offset = Offset(i64::MAX);

/// A segment with damaged bytes, or with a damaged index that the process has read.
struct DamagedSegment {
    base: Offset,
    /// The batches below this offset are intact.
    intact_below: Offset,
    /// The base offset of the next segment, or [`NO_END`] for the active segment.
    end: Offset,
    is_index: bool,
    /// When the damaged bytes were truncated or deleted; `Time::NEVER` while they exist.
    removed_at: Time,
}

#[derive(Default)]
pub struct LogDamage {
    segments: Vec<DamagedSegment>,
    /// Below this offset, compaction may have merged segments, and a read may continue into the next segment.
    compacted_below: Option<Offset>,
    /// Whether `leader-epoch-checkpoint` is damaged, which matters when the log is next opened.
    has_damaged_epochs: bool,
    /// The replica has loaded the epochs below this offset from a damaged file. It copies them into each new
    /// checkpoint.
    misread_epochs: Option<Offset>,
    /// The offsets of the damaged segments from which the replica has rebuilt its producer state. It copies that state
    /// into its producer snapshots.
    misread_batches: Option<Range<Offset>>,
}

impl LogDamage {
    /// Forgets the damaged files at a process start, when the disk shows them anew. What earlier processes have derived
    /// from corrupt bytes stays.
    pub(crate) fn forget_files(&mut self) {
        self.segments.clear();
        self.has_damaged_epochs = false;
    }

    /// Adds damage that is on the disk when a process starts.
    pub(crate) fn add_found_at_start(&mut self, file: LogFile, damage: &Damage, disk: &HostDisk) {
        let dir = damage.path.rsplit_once('/').map_or("", |(dir, _)| dir);
        let damaged_base = parse_base_offset(&damage.path);
        let names = disk.files.keys().filter(|path| path.rsplit_once('/').is_some_and(|(of, _)| of == dir));
        let bases = names.filter(|path| path.ends_with(".log")).map(|path| parse_base_offset(path));
        self.add(file, bases.filter(|base| *base > damaged_base).min().flatten());

        if let LogFile::Segment(base) = file
            && let Some(content) = disk.files.get(&damage.path)
            && let Some(segment) = self.segments.last_mut()
        {
            segment.intact_below = end_of_batches_before(content, damage.from).unwrap_or(base);
        }
    }

    /// Adds a damaged file that the replica may read. `next` is the base offset of the following segment.
    pub fn add(&mut self, file: LogFile, next: Option<Offset>) {
        match file {
            LogFile::Segment(base) | LogFile::Index(base) => self.segments.push(DamagedSegment {
                base,
                intact_below: base,
                end: next.unwrap_or(NO_END),
                is_index: matches!(file, LogFile::Index(_)),
                removed_at: Time::NEVER,
            }),
            LogFile::EpochCheckpoint => self.has_damaged_epochs = true,
            // A producer snapshot has a CRC, and a log with a wrong topic id is set aside, so neither is misread.
            LogFile::ProducerSnapshot | LogFile::Other => {}
        }
    }

    /// Records that the log was opened with the log end offset `end`.
    pub(crate) fn record_open(&mut self, at: Time, end: Offset) {
        self.record_truncation(at, end);
        if std::mem::take(&mut self.has_damaged_epochs) {
            self.misread_epochs = Some(end);
        }
    }

    /// Records that the log was truncated to `to`, and that the replica has rebuilt its producer state from the rest.
    pub(crate) fn record_truncation(&mut self, at: Time, to: Offset) {
        self.misread_epochs = self.misread_epochs.map(|below| below.min(to));
        self.misread_batches.take_if(|misread| to <= misread.start);
        for segment in self.segments.iter_mut().filter(|it| it.removed_at == Time::NEVER) {
            if to <= segment.intact_below {
                segment.removed_at = at;
                continue;
            }
            if !segment.is_index {
                let read = segment.intact_below..segment.end.min(to);
                let before = self.misread_batches.take().unwrap_or(read.clone());
                self.misread_batches = Some(before.start.min(read.start)..before.end.max(read.end));
            }
            // The segment has become the active one.
            if to <= segment.end {
                segment.end = NO_END;
            }
        }
    }

    /// Records the log start offset. Damage below it has been deleted.
    pub(crate) fn record_log_start(&mut self, at: Time, start: Offset) {
        self.misread_epochs.take_if(|below| *below <= start);
        self.misread_batches.take_if(|misread| misread.end <= start);
        for segment in self.segments.iter_mut().filter(|it| it.end <= start) {
            segment.removed_at = segment.removed_at.min(at);
        }
    }

    pub(crate) fn record_compaction(&mut self, end: Offset) {
        self.compacted_below = self.compacted_below.max(Some(end));
    }

    /// Whether the replica has rebuilt its state from corrupt batches. The log may then lack batches of its epochs, or
    /// the replica may not know them.
    pub(crate) const fn has_misread_batches(&self) -> bool {
        self.misread_batches.is_some()
    }

    pub(crate) const fn has_misread_epochs(&self) -> bool {
        self.misread_epochs.is_some()
    }

    /// The exemption for a read at `offset` that began at `since`, if the read may have met damage.
    pub(crate) fn read_exemption(&self, offset: Offset, since: Time) -> Option<Reason> {
        self.segments_at(offset, since).next().map(|_| DAMAGED)
    }

    /// The exemption for a wrong index entry at `offset`, if an index there is damaged. A corrupt batch exempts no
    /// wrong entry, because the broker must detect that corruption.
    pub(crate) fn index_exemption(&self, offset: Offset, since: Time) -> Option<Reason> {
        self.segments_at(offset, since).any(|it| it.is_index).then_some(DAMAGED)
    }

    /// The damaged segments that a read at `offset` may touch, if the read began at `since`.
    fn segments_at(&self, offset: Offset, since: Time) -> impl Iterator<Item = &DamagedSegment> {
        let is_read = move |it: &DamagedSegment| it.base <= offset && offset < it.end;
        let may_be_merged =
            move |it: &DamagedSegment| self.compacted_below.is_some_and(|end| offset < end && it.base <= end);
        self.segments.iter().filter(move |it| it.removed_at >= since && (is_read(it) || may_be_merged(it)))
    }

    /// The exemption for a read of the whole log that began at `since`, if the log has had damage since then.
    pub(crate) fn full_scan_exemption(&self, since: Time) -> Option<Reason> {
        self.segments.iter().any(|it| it.removed_at >= since).then_some(DAMAGED)
    }
}

/// The end offset of the last batch that lies completely before the byte `position` of a segment.
fn end_of_batches_before(content: &Chunks, position: u64) -> Option<Offset> {
    let length = usize::try_from(position).map_or(content.len(), |it| it.min(content.len()));
    let last = Batches::new(Packed::in_memory(content.slice(0, length))).map_while(Result::ok).last()?;
    Some(last.header.last_offset().plus(1))
}
