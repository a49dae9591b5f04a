//! The access of a process to a disk. Operations are submitted here, and their completions go back from here.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use protocol::FilePart;
use runtime::{Chunks, Completion, DiskOp, DiskOutput, Observation, OpenFile, OpenMode, RawDisk, Work, cause::Cause};

use crate::disk::device::Device;
use crate::disk::event::{DiskEvent, Synced};
use crate::disk::glob::Glob;
use crate::disk::handle::SimFile;
use crate::disk::part;
use crate::disk::profile::Cost;
use crate::heap::Scheduled;
use crate::ids::{FaultId, HostId};
use crate::inner::{Garbage, Inner};
use crate::words::Kind;
use crate::world::World;

/// Packing takes time, so files are packed only once all disks of a world together have got so many bytes.
const PACKS_FROM: u64 = 384 << 20;

/// The most bytes of an fsync for which its task pays. Another thread does a real fsync, so a long one stops no task.
const SYNC_CHARGED: u64 = 1 << 20;

/// A device as a process sees it.
pub(crate) struct SimDisk {
    world: World,
    host: HostId,
    start: u32,
    alive: Arc<AtomicBool>,
    device: Arc<str>,
    part_bytes_min: Option<u64>,
}

impl SimDisk {
    /// Opens the device for the process with the number `start` on this host.
    pub fn open(world: &World, host: HostId, start: u32, alive: &Arc<AtomicBool>, device: &str) -> Arc<dyn RawDisk> {
        let part_bytes_min = world.with(|inner| inner.kernel.sendfile);
        Arc::new(Self {
            world: world.clone(),
            host,
            start,
            alive: Arc::clone(alive),
            device: device.into(),
            part_bytes_min,
        })
    }
}

impl RawDisk for SimDisk {
    fn submit(&self, op: DiskOp, done: Completion) {
        if self.alive.load(Relaxed) {
            // This may drop the last handle of a file, so it happens after the lock is released.
            drop(self.world.with(|inner| inner.submit(&self.world, self, op, done)));
        }
    }

    fn part_bytes_min(&self) -> Option<u64> {
        self.part_bytes_min
    }

    fn part(&self, file: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
        self.part_bytes_min.and_then(|_| part::make(file, at, len))
    }
}

/// The paths that an operation concerns. That of an open file is the one by which it was opened.
fn paths(op: &DiskOp) -> [Option<&str>; 2] {
    match op {
        DiskOp::Append { file, .. }
        | DiskOp::WriteAt { file, .. }
        | DiskOp::ReadAt { file, .. }
        | DiskOp::Sync { file }
        | DiskOp::SetLen { file, .. }
        | DiskOp::Len { file } => [Some(&file.path), None],
        DiskOp::Open { path, .. }
        | DiskOp::Remove { path }
        | DiskOp::CreateDir { path }
        | DiskOp::RemoveDir { path }
        | DiskOp::List { path }
        | DiskOp::SyncDir { path } => [Some(path), None],
        DiskOp::Rename { from, to } => [Some(from), Some(to)],
        DiskOp::Space => [None, None],
    }
}

/// Refuses a write to a file that was opened for reading only.
fn check_writable(file: &SimFile) -> io::Result<()> {
    if file.writable { Ok(()) } else { Err(io::Error::new(io::ErrorKind::PermissionDenied, "opened read only")) }
}

impl Inner {
    pub fn device_mut(&mut self, host: HostId, device: &str) -> &mut Device {
        let profile = self.disk_profile;
        let streams = self.streams;
        let state = &mut self.hosts[host.index()];
        if !state.devices.contains_key(device) {
            let rng = streams.get(&format!("disk/{}/{device}", state.name));
            let mut made = Device::new(profile, rng);
            self.faults.of_disk(host, device, streams, &mut made);
            state.devices.insert(device.into(), made);
        }
        state.devices.get_mut(device).expect("just made")
    }

    fn submit(
        &mut self,
        world: &World,
        disk: &SimDisk,
        op: DiskOp,
        done: Completion,
    ) -> Option<(OpenFile, Arc<SimFile>)> {
        let now = self.now;
        self.counters.disk_ops += 1;
        let is_meant = |files: &Glob| paths(&op).into_iter().flatten().any(|path| files.matches(path));
        let of_files = self.faults.of_files.iter().map(|(fault, files)| (*fault, is_meant(files))).collect();
        let descriptor = if matches!(op, DiskOp::Open { .. }) { self.check_descriptors(disk.host) } else { Ok(()) };
        let packs = self.counters.bytes_written > PACKS_FROM;
        let write = |device: &mut Device, id: u64, at: u64, data: Chunks| {
            let end = at + data.len() as u64;
            let result = device.write(id, at, data);
            if packs {
                device.file(id).pack(end);
            }
            result
        };
        let device = self.device_mut(disk.host, &disk.device);
        device.troubles.of_files = of_files;
        let mut file = None;
        let mut syncs = None;
        let mut position = 0;
        let mut bytes = 0;
        let open_file = |file: &mut Option<(OpenFile, Arc<SimFile>)>, open: OpenFile| {
            let sim = SimFile::of(&open);
            let parts = (sim.file, Arc::clone(&sim));
            *file = Some((open, sim));
            parts
        };
        let (code, cost, result) = match op {
            DiskOp::Open { path, mode } => {
                let result = descriptor.and_then(|()| device.open(now, &path, mode)).map(|id| {
                    let raw = SimFile {
                        world: world.clone(),
                        host: disk.host,
                        device: Arc::clone(&disk.device),
                        handles: device.handles,
                        file: id,
                        writable: mode != OpenMode::ReadOnly,
                        cuts: AtomicU64::new(0),
                    };
                    DiskOutput::Opened(OpenFile { path: path.into(), raw: Arc::new(raw) })
                });
                (1, Cost::Write, result)
            }
            DiskOp::Append { file: open, data } => {
                let (id, sim) = open_file(&mut file, open);
                let at = device.file(id).len;
                (position, bytes) = (at, data.len() as u64);
                (2, Cost::Write, check_writable(&sim).and_then(|()| write(device, id, at, data)))
            }
            DiskOp::WriteAt { file: open, at, data } => {
                let (id, sim) = open_file(&mut file, open);
                (position, bytes) = (at, data.len() as u64);
                (3, Cost::Write, check_writable(&sim).and_then(|()| write(device, id, at, data)))
            }
            DiskOp::ReadAt { file: open, at, len } => {
                let (id, _) = open_file(&mut file, open);
                let result = device.check_faults(Cost::Read).map(|()| {
                    let chunks = device.file(id).read(at, len);
                    (position, bytes) = (at, chunks.len() as u64);
                    DiskOutput::Read(chunks)
                });
                (4, Cost::Read, result)
            }
            DiskOp::Sync { file: open } => {
                let (id, _) = open_file(&mut file, open);
                let ticket = device.next_ticket;
                device.next_ticket += 1;
                device.file(id).seal(ticket);
                let (fate, result) = device.sync();
                syncs = Some((Synced::File(id, ticket), fate));
                (5, Cost::Sync, result)
            }
            DiskOp::SetLen { file: open, len } => {
                let (id, sim) = open_file(&mut file, open);
                let growth = len.saturating_sub(device.file(id).len);
                let result = check_writable(&sim).and_then(|()| device.check_faults(Cost::Write)).and_then(|()| {
                    device.check_room(growth)?;
                    sim.cuts.fetch_add(1, Relaxed);
                    device.file(id).set_len(len);
                    Ok(DiskOutput::Done)
                });
                (6, Cost::Write, result)
            }
            DiskOp::Len { file: open } => {
                let (id, _) = open_file(&mut file, open);
                (7, Cost::Read, Ok(DiskOutput::Len(device.file(id).len)))
            }
            DiskOp::Rename { from, to } => (8, Cost::Write, device.rename(now, &from, &to).map(|()| DiskOutput::Done)),
            DiskOp::Remove { path } => (9, Cost::Write, device.remove(now, &path).map(|()| DiskOutput::Done)),
            DiskOp::CreateDir { path } => (10, Cost::Write, device.create_dir(now, &path).map(|()| DiskOutput::Done)),
            DiskOp::RemoveDir { path } => (11, Cost::Write, device.remove_dir(now, &path).map(|()| DiskOutput::Done)),
            DiskOp::List { path } => (12, Cost::Read, device.list(&path)),
            DiskOp::SyncDir { path } => {
                let ticket = device.next_ticket;
                device.next_ticket += 1;
                let result = device.names.seal(&path, ticket).and_then(|()| {
                    let (fate, result) = device.sync();
                    syncs = Some((Synced::Names(ticket), fate));
                    result
                });
                (13, Cost::Sync, result)
            }
            DiskOp::Space => (14, Cost::Read, Ok(DiskOutput::Space(device.space()))),
        };
        let (time, fault) = device.time(cost);
        let ends = self.end_of(disk, cost, time, file.as_ref().map(|(_, sim)| sim.file), position..position + bytes);
        let device = self.device_mut(disk.host, &disk.device);
        let last = match &file {
            Some((_, sim)) => &mut device.file(sim.file).last_done,
            None => &mut device.names_done,
        };
        let at = ends.max(*last);
        *last = at;
        let boot = device.boot;
        let hit = !device.hits.is_empty();
        if let Some(fault) = fault {
            self.faults.hit(fault);
        }
        match cost {
            Cost::Read => self.counters.bytes_read += bytes,
            Cost::Write => self.counters.bytes_written += bytes,
            Cost::Sync => {
                self.counters.syncs += 1;
                self.hardware.totals.sync_ns += at - now;
            }
        }
        if hit {
            let path = file.as_ref().map_or_else(|| Arc::from("the directory"), |(open, _)| Arc::clone(&open.path));
            self.report_hits(disk, &path, result.as_ref().err());
        }
        self.report_if_busy(disk.host, now, at);
        let host = disk.host;
        let start = disk.start;
        let device = Arc::clone(&disk.device);
        let event = DiskEvent { host, start, device, boot, syncs, code, bytes, done, result };
        self.heap.push(at, Scheduled::Disk(Box::new(event)));
        file
    }

    /// When an operation on a range of a file ends. Without a machine it takes `time`.
    fn end_of(&mut self, disk: &SimDisk, cost: Cost, time: u64, file: Option<u64>, range: std::ops::Range<u64>) -> u64 {
        let bytes = range.end - range.start;
        let file = file.map(|file| (disk.host.0, file));
        let (work, runs, moved) = match cost {
            Cost::Read => (Work::File, 0, bytes),
            // Linux adds pages to a file in runs whose lengths are powers of two.
            Cost::Write => {
                (Work::File, (2 * (range.end.div_ceil(4_096) - range.start.div_ceil(4_096)) + 1).ilog2(), bytes)
            }
            Cost::Sync => (
                Work::Sync,
                0,
                self.hardware.drive(disk.host).zip(file).map_or(0, |(drive, file)| drive.dirty(file).min(SYNC_CHARGED)),
            ),
        };
        self.hardware.charge(work, runs.into(), moved);
        let spent = self.hardware.spent();
        let Some(drive) = self.hardware.drive(disk.host) else { return self.now + spent + time };
        let (all, sync) = self.hosts[disk.host.index()].devices[&disk.device].slower();
        drive.catch_up(self.now);
        drive.slow(all);
        let ends = match (cost, file) {
            (Cost::Sync, file) => drive.sync(file, sync),
            (Cost::Write, Some(file)) if bytes > 0 => drive.write(file, range.start, bytes) + time,
            (Cost::Read, Some(file)) => drive.read(file, range.start, bytes) + time,
            _ => self.now + time,
        };
        ends + spent
    }

    /// Counts the effects of faults on an operation, and reports failed operations and corrupted bytes as observations.
    fn report_hits(&mut self, disk: &SimDisk, path: &str, error: Option<&io::Error>) {
        for fault in self.count_hits(disk.host) {
            let word = self.faults.word(fault);
            let device = self.device_mut(disk.host, &disk.device);
            // A full disk is reported once for each process, because it makes all further writes fail.
            let reported =
                word == "disk_full" && device.full_reported.replace((disk.start, fault)) == Some((disk.start, fault));
            if (error.is_some() && !reported) || word == "misdirected_write" {
                let error = error.is_some();
                // A misdirected sector corrupts two files: the one that lacks it, and the one that received it.
                let struck = std::mem::take(&mut device.struck);
                let named = device.names.files().filter(|(_, id)| struck.contains(id));
                let victims = named.map(|(victim, _)| victim.to_owned()).filter(|victim| victim != path);
                for path in std::iter::once(path.to_owned()).chain(victims.collect::<Vec<_>>()) {
                    let cause = Cause(self.current);
                    if error {
                        self.observe(
                            Some(disk.host),
                            cause,
                            Observation::DiskFault { fault: word.to_owned(), path, error },
                        );
                    } else {
                        self.report_damage(disk.host, cause, word, path);
                    }
                }
            }
        }
    }

    /// Counts the effects of faults on the disks of a host.
    pub fn count_hits(&mut self, host: HostId) -> Vec<FaultId> {
        let mut hits = Vec::new();
        for device in self.hosts[host.index()].devices.values_mut() {
            hits.append(&mut device.hits);
        }
        hits.iter().for_each(|fault| self.faults.hit(*fault));
        hits
    }

    pub fn disk_done(&mut self, event: Box<DiskEvent>) {
        let state = &mut self.hosts[event.host.index()];
        if let Some(device) = state.devices.get_mut(&event.device)
            && let Some(fault) = device.troubles.stalls()
        {
            device.held.push_back(event);
            self.faults.hit(fault);
            return;
        }
        let DiskEvent { host, start, device, boot, syncs, code, bytes, done, result } = *event;
        self.begin(Some(host), Kind::Disk, (u64::from(code) << 32) | (bytes & 0xffff_ffff));
        let current = self.current;
        let state = &mut self.hosts[host.index()];
        if let Some(device) = state.devices.get_mut(&device)
            && device.boot == boot
            && let Some((what, fate)) = syncs
        {
            device.complete_sync(what, fate);
        }
        if !state.devices.get(&device).is_none_or(|device| device.hits.is_empty()) {
            self.count_hits(host);
        }
        let state = &mut self.hosts[host.index()];
        if state.process.as_ref().is_none_or(|process| process.start != start) {
            self.out.garbage.push(Garbage::Completion(done, Some(result)));
        } else if state.paused > 0 {
            state.parked.push((current, done, result));
        } else {
            self.out.completions.push((current, host, start, done, result));
        }
    }

    /// Completes the operations of disks that are not stalled any more.
    pub fn release_held(&mut self, host: HostId) {
        let now = self.now;
        let state = &mut self.hosts[host.index()];
        for device in state.devices.values_mut().filter(|device| device.troubles.stalls().is_none()) {
            for event in device.held.drain(..) {
                self.heap.push(now, Scheduled::Disk(event));
            }
        }
    }

    /// Closes the files of a process that ends.
    pub fn close_files(&mut self, host: HostId) {
        for device in self.host_mut(host).devices.values_mut() {
            device.handles += 1;
            let ids: Vec<u64> = device.files.keys().copied().collect();
            for id in ids {
                device.file(id).handles = 0;
                device.free_if_unused(id);
            }
        }
    }
}
