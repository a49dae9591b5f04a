//! The timing model of a drive with a page cache. All files of a machine share the drive.
//!
//! This module decides only when operations end. A page that was written back is still not durable before an fsync,
//! because the drive may hold it in its own cache.
//!
//! An empty page cache absorbs seconds of overload, so a short run would overrate the drive. A cache can therefore be
//! declared full. Writers then proceed at the drive's bandwidth, with a small allowance for bursts.

use std::collections::VecDeque;

use collections::SortedMap;
use rand_chacha::ChaCha8Rng;

use crate::hardware::data_scale::DataScale;
use crate::hardware::hiccups::Hiccups;
use crate::hardware::profile::DriveProfile;
use crate::hardware::station::{Station, time_for};

/// The maximum size of one background write, which is also the granularity at which the age of cached bytes is known.
const CHUNK_BYTES: u64 = 1 << 20;
const MIN_CHUNK_BYTES: u64 = 1 << 10;

/// The allowance for bursts in a cache that has just been declared full, as an amount of the drive's working time.
const INITIAL_ROOM_NS: u64 = 10_000_000;
/// The largest allowance that a full cache regains while the drive is idle.
const MAX_ROOM_NS: u64 = 100_000_000;

/// Identifies a file on a machine by its host and its file id.
pub(crate) type FileKey = (u32, u64);

#[derive(Default)]
struct Pages {
    dirty: u64,
    /// Whether the file is in [`Drive::aging`].
    is_aging: bool,
    /// Positions in the file, each with the value of [`Drive::accepted_bytes`] when it was written. Invariant: both
    /// increase.
    marks: Vec<(u64, u64)>,
    /// The start and the end of what each reader has recently loaded from the drive. Only in a scaled run.
    loaded: VecDeque<(u64, u64)>,
}

impl Pages {
    /// Records a read, and returns how many of its bytes were not loaded recently.
    fn load(&mut self, at: u64, bytes: u64) -> u64 {
        const MAX_READERS: usize = 8;

        let reader = self.loaded.iter().position(|(start, end)| (*start..=*end).contains(&at));
        let (start, end) = reader.and_then(|index| self.loaded.remove(index)).unwrap_or((at, at));
        self.loaded.truncate(MAX_READERS - 1);
        self.loaded.push_front((start.max(at.saturating_sub(CHUNK_BYTES / 4)), end.max(at + bytes)));
        (at + bytes).saturating_sub(end)
    }
}

pub(crate) struct Drive {
    profile: DriveProfile,
    pub transfers: Station,
    pub syncs: Station,
    files: SortedMap<FileKey, Pages>,
    /// The files with the time at which they became dirty, oldest first. Invariant: includes every dirty file.
    aging: VecDeque<(u64, FileKey)>,
    /// The total that processes have written. Invariant: `accepted_bytes == written + dirty`.
    accepted_bytes: u64,
    written: u64,
    dirty: u64,
    /// The time up to which the background write-back has been simulated.
    now: u64,
    /// The factor by which a fault slows down transfers and fsyncs.
    slower: f64,
    /// [`CHUNK_BYTES`], or less in a scaled run.
    chunk: u64,
    /// Whether data is read and written in no time.
    is_suspended: bool,
    rng: ChaCha8Rng,
    /// The stalls of the drive. They occur in proportion to the time spent on fsyncs.
    pub stalls: Option<Hiccups>,
    /// If the cache is declared full, the time from which it has room for the next write.
    room_at: Option<u64>,
}

impl Drive {
    pub fn new(profile: DriveProfile, rng: ChaCha8Rng) -> Self {
        let transfers = Station::new(1);
        let syncs = Station::new(profile.queue);
        let files = SortedMap::new();
        let aging = VecDeque::new();
        Self {
            profile,
            transfers,
            syncs,
            files,
            aging,
            accepted_bytes: 0,
            written: 0,
            dirty: 0,
            now: 0,
            slower: 1.0,
            chunk: CHUNK_BYTES,
            is_suspended: false,
            rng,
            stalls: None,
            room_at: None,
        }
    }

    pub const fn write_back_age(&self) -> u64 {
        self.profile.write_back
    }

    /// Simulates the background write-back that would have started before `now`.
    pub fn catch_up(&mut self, now: u64) {
        while let Some(&(since, file)) = self.aging.front() {
            let due =
                if self.dirty > self.profile.dirty / 2 { 0 } else { since.saturating_add(self.profile.write_back) };
            let begins = due.max(self.now).max(self.transfers.free_at());
            if begins >= now {
                break;
            }
            self.write_back(begins, file, self.chunk);
            let pages = self.files.get_mut(&file).expect("an aging file is known");
            if pages.dirty == 0 {
                pages.is_aging = false;
                self.aging.pop_front();
            }
        }
        self.now = self.now.max(now);
        assert_eq!(self.accepted_bytes, self.written + self.dirty, "bytes are written or dirty");
    }

    /// From now on reads take almost no time.
    pub const fn lift_read_limit(&mut self) {
        self.profile.read_bytes_per_second = u64::MAX;
        self.profile.iops = u64::MAX;
    }

    pub fn set_data_scale(&mut self, scale: DataScale) {
        self.chunk = (CHUNK_BYTES / scale.factor.max(1) as u64).max(MIN_CHUNK_BYTES);
        self.is_suspended = scale.is_suspended;
    }

    /// Makes all further work take `slower` times as long as the profile says.
    pub const fn slow(&mut self, slower: f64) {
        self.slower = slower;
    }

    pub fn set_cache_full(&mut self, now: u64, is_full: bool) {
        self.room_at = is_full.then(|| self.room_at.unwrap_or(0).max(now.saturating_sub(INITIAL_ROOM_NS)));
    }

    /// Counts a transfer against the room of a full cache. Returns when there was room for it.
    fn take_room(&mut self, bytes: u64, per_second: u64) -> u64 {
        let Some(room_at) = &mut self.room_at else { return self.now };
        let begins = self.now.saturating_sub(MAX_ROOM_NS).max(*room_at);
        *room_at = begins.saturating_add((time_for(bytes, per_second) as f64 * self.slower) as u64);
        begins.max(self.now)
    }

    /// The time of all transfers so far, and of those that the dirty pages need.
    pub fn demand_ns(&self) -> u64 {
        self.transfers.booked_ns().saturating_add(time_for(self.dirty, self.profile.write_bytes_per_second))
    }

    /// The time of all transfers and fsyncs so far.
    pub const fn booked_ns(&self) -> u64 {
        self.transfers.booked_ns().saturating_add(self.syncs.booked_ns())
    }

    /// Writes to the page cache at position `at`. Returns the time at which the writer can continue.
    pub fn write(&mut self, file: FileKey, at: u64, bytes: u64) -> u64 {
        let pages = self.files.entry(file).or_default();
        pages.marks.truncate(pages.marks.partition_point(|(known, _)| *known < at));
        if pages.marks.last().is_none_or(|(_, accepted_bytes)| self.accepted_bytes - accepted_bytes >= self.chunk) {
            pages.marks.push((at, self.accepted_bytes));
        }

        if self.is_suspended {
            self.accepted_bytes += bytes;
            self.written += bytes;
            return self.now;
        }

        if !std::mem::replace(&mut pages.is_aging, true) {
            self.aging.push_back((self.now, file));
        }
        pages.dirty += bytes;
        self.dirty += bytes;
        self.accepted_bytes += bytes;

        let admitted = self.take_room(bytes, self.profile.write_bytes_per_second);
        if self.dirty > self.profile.dirty {
            self.write_back(self.now, file, bytes.max(self.chunk)).max(admitted)
        } else {
            admitted
        }
    }

    /// Returns the time at which the bytes at position `at` are in the page cache.
    pub fn read(&mut self, file: FileKey, at: u64, bytes: u64) -> u64 {
        let marks = self.files.get(&file).map_or(&[][..], |pages| &pages.marks);
        let mark = marks[..marks.partition_point(|(known, _)| *known <= at)].last();
        let is_evicted = mark.is_some_and(|(_, accepted_bytes)| {
            self.accepted_bytes - accepted_bytes > self.profile.cache.saturating_add(self.chunk)
        });
        if !is_evicted || self.is_suspended {
            return self.now;
        }

        // The fetches of a scaled run are smaller than a broker's reads, so it reads the same bytes many times.
        let bytes = match self.files.get_mut(&file) {
            Some(pages) if self.chunk < CHUNK_BYTES => pages.load(at, bytes),
            _ => bytes,
        };
        self.take_room(bytes, self.profile.read_bytes_per_second);
        self.transfer(self.now, bytes, self.profile.read_bytes_per_second)
    }

    /// The bytes that an fsync of this file would write.
    pub fn dirty(&self, file: FileKey) -> u64 {
        self.files.get(&file).map_or(0, |pages| pages.dirty)
    }

    /// Returns the time at which the fsync of a file or a directory ends. A fault makes it take `slower` times as long.
    pub fn sync(&mut self, file: Option<FileKey>, slower: f64) -> u64 {
        let written = file.map_or(self.now, |file| self.write_back(self.now, file, u64::MAX));
        let time = self.profile.sync.draw(&mut self.rng);
        if let Some(stall @ 1..) = self.stalls.as_mut().map(|stalls| stalls.after(time)) {
            self.syncs.stall(written, stall);
            self.transfers.stall(written, stall);
        }
        let time = time as f64;
        self.syncs.serve(written, (time * self.slower) as u64, 0) + (time * (slower - self.slower)) as u64
    }

    /// Writes back at most `most` dirty bytes of a file, starting at the time `at`. Returns the time at which that
    /// ends.
    fn write_back(&mut self, at: u64, file: FileKey, most: u64) -> u64 {
        let Some(pages) = self.files.get_mut(&file) else { return at };
        let bytes = pages.dirty.min(most);
        pages.dirty -= bytes;
        self.dirty -= bytes;
        self.written += bytes;
        self.transfer(at, bytes, self.profile.write_bytes_per_second)
    }

    fn transfer(&mut self, at: u64, bytes: u64, per_second: u64) -> u64 {
        if bytes == 0 {
            return at;
        }
        let time = time_for(bytes, per_second).max(time_for(1, self.profile.iops)) as f64 * self.slower;
        self.transfers.serve(at, time as u64, bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_reads_load_each_byte_from_the_drive_only_once() {
        let mut pages = Pages::default();
        assert_eq!([0, 0, 900_000, 40, 900_100].map(|at| pages.load(at, 100)), [100, 0, 100, 40, 100]);
    }
}
