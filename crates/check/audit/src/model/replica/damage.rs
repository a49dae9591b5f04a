//! The damaged files of one log, and what its replica has made of their bytes.

use std::ops::Range;

use check::Reason;
use protocol::batch::Batches;
use protocol::run_time::Time;
use protocol::{Chunks, Offset};
use runtime::{Damage, Packed};

use crate::disk::damage::{DAMAGED, LogFile, base_offset};
use crate::run_end::HostDisk;

const NO_END: Offset = Offset(i64::MAX);

/// A segment with damaged bytes, or with a damaged index that the process has read.
struct Segment {
    base: Offset,
    /// The batches below this offset are sound.
    sound_below: Offset,
    /// The base of the next segment. One that takes appends has no end.
    end: Offset,
    is_index: bool,
    /// When the bytes were cut off or deleted.
    gone_at: Time,
}

#[derive(Default)]
pub struct LogDamage {
    segments: Vec<Segment>,
    /// Below it segments may have been joined, and a read may go on in the next one.
    cleaned: Option<Offset>,
    /// Whether the next opening reads a damaged file of leader epochs.
    has_damaged_epochs: bool,
    /// The replica has taken the epochs below this offset from such a file. It writes them to the next one.
    misread_epochs: Option<Offset>,
    /// The offsets of damaged segments from which it has derived its producers. It writes those to its snapshots.
    misread_batches: Option<Range<Offset>>,
}

impl LogDamage {
    /// A process starts, whose disk tells which files are damaged. What earlier ones have misread stays.
    pub fn forget_files(&mut self) {
        self.segments.clear();
        self.has_damaged_epochs = false;
    }

    /// Takes damage that a process finds on its disk.
    pub fn found(&mut self, file: LogFile, damage: &Damage, disk: &HostDisk) {
        let dir = damage.path.rsplit_once('/').map_or("", |(dir, _)| dir);
        let own = base_offset(&damage.path);
        let names = disk.files.keys().filter(|path| path.rsplit_once('/').is_some_and(|(of, _)| of == dir));
        let bases = names.filter(|path| path.ends_with(".log")).map(|path| base_offset(path));
        self.add(file, bases.filter(|base| *base > own).min().flatten());
        if let LogFile::Segment(base) = file
            && let Some(content) = disk.files.get(&damage.path)
            && let Some(segment) = self.segments.last_mut()
        {
            segment.sound_below = end_before(content, damage.from).unwrap_or(base);
        }
    }

    /// Takes a damaged file that the replica may read. `next` is the base of the segment behind it.
    pub fn add(&mut self, file: LogFile, next: Option<Offset>) {
        match file {
            LogFile::Segment(base) | LogFile::Index(base) => self.segments.push(Segment {
                base,
                sound_below: base,
                end: next.unwrap_or(NO_END),
                is_index: matches!(file, LogFile::Index(_)),
                gone_at: Time::NEVER,
            }),
            LogFile::Epochs => self.has_damaged_epochs = true,
            // A snapshot has a CRC, and a log with another topic id is set aside.
            LogFile::Producers | LogFile::Other => {}
        }
    }

    /// The log was opened, and ends here.
    pub fn opened(&mut self, at: Time, end: Offset) {
        self.cut(at, end);
        if std::mem::take(&mut self.has_damaged_epochs) {
            self.misread_epochs = Some(end);
        }
    }

    /// The log was cut, and the replica has derived its producers from what is left.
    pub fn cut(&mut self, at: Time, to: Offset) {
        self.misread_epochs = self.misread_epochs.map(|below| below.min(to));
        self.misread_batches.take_if(|misread| to <= misread.start);
        for segment in self.segments.iter_mut().filter(|it| it.gone_at == Time::NEVER) {
            if to <= segment.sound_below {
                segment.gone_at = at;
                continue;
            }
            if !segment.is_index {
                let read = segment.sound_below..segment.end.min(to);
                let before = self.misread_batches.take().unwrap_or(read.clone());
                self.misread_batches = Some(before.start.min(read.start)..before.end.max(read.end));
            }
            if to <= segment.end {
                segment.end = NO_END;
            }
        }
    }

    /// The log begins at this offset.
    pub fn begins(&mut self, at: Time, start: Offset) {
        self.misread_epochs.take_if(|below| *below <= start);
        self.misread_batches.take_if(|misread| misread.end <= start);
        for segment in self.segments.iter_mut().filter(|it| it.end <= start) {
            segment.gone_at = segment.gone_at.min(at);
        }
    }

    pub fn cleaned(&mut self, end: Offset) {
        self.cleaned = self.cleaned.max(Some(end));
    }

    /// Whether the log may lack batches that its epochs have, or its replica may not know them.
    pub const fn has_misread_batches(&self) -> bool {
        self.misread_batches.is_some()
    }

    pub const fn has_misread_epochs(&self) -> bool {
        self.misread_epochs.is_some()
    }

    /// The exemption for a read at this offset that began at a time.
    pub fn at(&self, offset: Offset, since: Time) -> Option<Reason> {
        self.segments_at(offset, since).next().map(|_| DAMAGED)
    }

    /// The same for an entry of an index. A corrupt batch explains no wrong entry, because the broker must notice it.
    pub fn of_index(&self, offset: Offset, since: Time) -> Option<Reason> {
        self.segments_at(offset, since).any(|it| it.is_index).then_some(DAMAGED)
    }

    fn segments_at(&self, offset: Offset, since: Time) -> impl Iterator<Item = &Segment> {
        let is_read = move |it: &Segment| it.base <= offset && offset < it.end;
        let is_joined = move |it: &Segment| self.cleaned.is_some_and(|end| offset < end && it.base <= end);
        self.segments.iter().filter(move |it| it.gone_at >= since && (is_read(it) || is_joined(it)))
    }

    /// The exemption for a read of all segments that began at a time.
    pub fn anywhere(&self, since: Time) -> Option<Reason> {
        self.segments.iter().any(|it| it.gone_at >= since).then_some(DAMAGED)
    }
}

/// The end of the batches of a segment that lie before a byte.
fn end_before(content: &Chunks, position: u64) -> Option<Offset> {
    let length = usize::try_from(position).map_or(content.len(), |it| it.min(content.len()));
    let last = Batches::new(Packed::in_memory(content.slice(0, length))).map_while(Result::ok).last()?;
    Some(last.header.last_offset().plus(1))
}
