//! A process's access to a disk: submits operations, computes when they complete, and delivers their results.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use protocol::FilePart;
use runtime::{Completion, DiskFaultKind, DiskOp, Observation, OpenFile, RawDisk, Work, cause::Cause};

use crate::causes::Harm;
use crate::disk::device::Device;
use crate::disk::event::{DiskEvent, ReadyCompletion};
use crate::disk::glob::Glob;
use crate::disk::operation::{HeldFile, Operation, Performed, Touched};
use crate::disk::part;
use crate::disk::profile::Cost;
use crate::fault::disk::DiskFault;
use crate::heap::Scheduled;
use crate::ids::{FaultId, HostId};
use crate::inner::{Garbage, Inner};
use crate::words::Kind;
use crate::world::World;

/// Packing compresses file contents to save memory. It costs time, so it starts only once this many bytes have been
/// written to all disks of a world together.
const PACKING_THRESHOLD_BYTES: u64 = 384 << 20;

/// The most bytes of an fsync that are charged to the calling task as CPU time. A real fsync runs on another thread, so
/// a long one does not block any task.
const MAX_CHARGED_SYNC_BYTES: u64 = 1 << 20;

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
    /// Opens a device for the process with this start number.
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
            // Submitting returns the operation's file handle. Dropping the last one takes the world's lock, so it must
            // be dropped outside.
            drop(self.world.with(|inner| inner.submit(&self.world, self, op, done)));
        }
    }

    fn boot_id(&self) -> Option<String> {
        let boot = self.world.with(|inner| inner.device_mut(self.host, &self.device).power_cycle);
        Some(format!("{}.{boot}", self.host.index()))
    }

    fn part_bytes_min(&self) -> Option<u64> {
        self.part_bytes_min
    }

    fn part(&self, file: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
        self.part_bytes_min.and_then(|_| part::make(file, at, len))
    }
}

/// The paths that an operation affects. For an open file, this is the path with which it was opened.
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

/// The path of an operation that has no open file, unless it is the device's root directory.
fn name_of(op: &DiskOp) -> Option<&str> {
    match op {
        DiskOp::Open { path, .. }
        | DiskOp::Remove { path }
        | DiskOp::CreateDir { path }
        | DiskOp::RemoveDir { path }
        | DiskOp::List { path }
        | DiskOp::SyncDir { path }
        | DiskOp::Rename { from: path, .. } => Some(&**path).filter(|path| !matches!(*path, "" | ".")),
        _ => None,
    }
}

impl Inner {
    /// Returns a disk of a host. A disk is created on first use, with the faults that are active at that time.
    pub fn device_mut(&mut self, host: HostId, device: &str) -> &mut Device {
        let profile = self.disk_profile;
        let streams = self.streams;
        let state = &mut self.hosts[host.index()];
        if !state.devices.contains_key(device) {
            let rng = streams.get(&format!("disk/{}/{device}", state.name));
            let mut new_device = Device::new(profile, rng);
            self.faults.apply_to_new_disk(host, device, streams, &mut new_device);
            state.devices.insert(device.into(), new_device);
        }
        state.devices.get_mut(device).expect("just made")
    }

    /// Performs an operation and schedules its completion. Returns its file, for the caller to drop.
    fn submit(&mut self, world: &World, disk: &SimDisk, op: DiskOp, done: Completion) -> Option<HeldFile> {
        self.counters.disk_ops += 1;
        let name = name_of(&op).map(str::to_owned);
        let Performed { code, cost, result, touched } = self.perform(world, disk, op);
        let path = touched.file.as_ref().map_or("", |file| &file.open.path);
        let drive_bytes = self.hardware.data_scale.drive_bytes(path, touched.bytes);
        let at = self.completion_time(disk, cost, &touched, drive_bytes);
        let Touched { file, syncs, bytes, .. } = touched;
        self.count_operation(cost, drive_bytes, at);

        let device = self.device_mut(disk.host, &disk.device);
        let power_cycle = device.power_cycle;
        if !device.hits.is_empty() {
            let path = match &file {
                Some(file) => &file.open.path,
                None => name.as_deref().unwrap_or("the directory"),
            };
            self.report_hits(disk, path, result.as_ref().err());
        }
        self.report_if_busy(disk.host, self.now, at, true);

        let device = Arc::clone(&disk.device);
        let event =
            DiskEvent { host: disk.host, start: disk.start, device, power_cycle, syncs, code, bytes, done, result };
        self.heap.push(at, Scheduled::Disk(Box::new(event)));
        file
    }

    /// Applies an operation to the page cache, subject to the faults that match its paths.
    fn perform(&mut self, world: &World, disk: &SimDisk, op: DiskOp) -> Performed {
        let now = self.now;
        let matches_operation = |files: &Glob| paths(&op).into_iter().flatten().any(|path| files.matches(path));
        let of_files = self.faults.of_files.iter().map(|(fault, files)| (*fault, matches_operation(files))).collect();
        let descriptor = if matches!(op, DiskOp::Open { .. }) { self.check_descriptors(disk.host) } else { Ok(()) };
        let should_pack = self.counters.bytes_written > PACKING_THRESHOLD_BYTES;
        let write_back = self.hardware.drive(disk.host).map(|drive| drive.write_back_age());

        let device = self.device_mut(disk.host, &disk.device);
        device.active_faults.of_files = of_files;
        let touched = Touched::default();
        let operation = Operation {
            world,
            host: disk.host,
            device_name: &disk.device,
            device,
            now,
            should_pack,
            write_back,
            touched,
        };
        operation.perform(op, descriptor)
    }

    /// The time at which an operation completes. Operations on one file complete in order, and so do directory
    /// operations.
    fn completion_time(&mut self, disk: &SimDisk, cost: Cost, touched: &Touched, bytes: u64) -> u64 {
        let file = touched.file.as_ref().map(|file| file.sim.file);
        let (time, slowed_by) = self.device_mut(disk.host, &disk.device).time(cost);
        let ends = self.operation_end_time(disk, cost, time, file, touched.position..touched.position + bytes);

        let device = self.device_mut(disk.host, &disk.device);
        let last = match file {
            Some(id) => &mut device.file(id).last_op_done_at,
            None => &mut device.directory_ops_done_at,
        };
        let at = ends.max(*last);
        *last = at;

        if let Some(fault) = slowed_by {
            device.slowed_until = device.slowed_until.max(at);
            self.record_fault_hit(fault, disk.host, disk.host, Harm::Delays);
        }
        at
    }

    /// Adds an operation that completes at `at` to the counters of the run.
    fn count_operation(&mut self, cost: Cost, bytes: u64, at: u64) {
        match cost {
            Cost::Read => self.counters.bytes_read += bytes,
            Cost::Write => self.counters.bytes_written += bytes,
            Cost::Sync => {
                self.counters.syncs += 1;
                self.hardware.totals.sync_ns += at - self.now;
            }
        }
    }

    /// The time at which an operation on a range of a file ends. On a host without a modelled drive it simply takes
    /// `time`.
    fn operation_end_time(
        &mut self,
        disk: &SimDisk,
        cost: Cost,
        time: u64,
        file: Option<u64>,
        range: std::ops::Range<u64>,
    ) -> u64 {
        let bytes = range.end - range.start;

        // All disks of a host share its drive, but each numbers its own files. So the key includes the disk's index.
        let devices = &self.hosts[disk.host.index()].devices;
        let device = if devices.len() > 1 { devices.keys().filter(|name| **name < disk.device).count() } else { 0 };
        let file = file.map(|file| (disk.host.0, file | (device as u64) << 48));

        // Charge the CPU time of the system call.
        let (work, runs, moved) = match cost {
            Cost::Read => (Work::File, 0, bytes),
            // Linux adds pages to a file in runs whose lengths are powers of two.
            Cost::Write => {
                (Work::File, (2 * (range.end.div_ceil(4_096) - range.start.div_ceil(4_096)) + 1).ilog2(), bytes)
            }
            Cost::Sync => (
                Work::Sync,
                0,
                self.hardware
                    .drive(disk.host)
                    .zip(file)
                    .map_or(0, |(drive, file)| drive.dirty(file).min(MAX_CHARGED_SYNC_BYTES)),
            ),
        };
        self.hardware.charge(work, runs.into(), moved);
        let spent = self.hardware.spent();
        let Some(drive) = self.hardware.drive(disk.host) else { return self.now + spent + time };

        let (all, sync) = self.hosts[disk.host.index()].devices[&disk.device].slower();
        drive.catch_up(self.now);
        drive.slow(all);
        let booked_before = drive.booked_ns();
        let ends = match (cost, file) {
            (Cost::Sync, file) => drive.sync(file, sync),
            (Cost::Write, Some(file)) if bytes > 0 => drive.write(file, range.start, bytes) + time,
            (Cost::Read, Some(file)) => drive.read(file, range.start, bytes) + time,
            _ => self.now + time,
        };

        let is_fsync = matches!(cost, Cost::Sync);
        let own_time = if is_fsync { (drive.booked_ns() - booked_before).min(ends - self.now) } else { time };
        self.hardware.end_in_job(own_time, ends, is_fsync).unwrap_or(ends + spent)
    }

    /// Counts the hits of faults on an operation, and reports failed operations and corrupted bytes as observations.
    fn report_hits(&mut self, disk: &SimDisk, path: &str, error: Option<&io::Error>) {
        for fault in self.count_hits(disk.host) {
            if error.is_some() {
                self.log_fault_effect(fault, disk.host, disk.host, Harm::Blocks);
            }

            let Some(kind) = self.faults.disk_fault(fault).map(DiskFault::kind) else { continue };
            let is_disk_full = kind == DiskFaultKind::Full;
            let is_misdirected_write = kind == DiskFaultKind::MisdirectedWrite;

            let device = self.device_mut(disk.host, &disk.device);
            // A full disk is reported once for each process, because it makes all further writes fail.
            let reported =
                is_disk_full && device.full_reported.replace((disk.start, fault)) == Some((disk.start, fault));
            if (error.is_some() && !reported) || is_misdirected_write {
                let error = error.is_some();
                // A misdirected sector corrupts two files: the one that lacks it, and the one that received it.
                let misdirected_into = std::mem::take(&mut device.misdirected_into);
                let named = device.names.files().filter(|(_, id)| misdirected_into.contains(id));
                let victims = named.map(|(victim, _)| victim.to_owned()).filter(|victim| victim != path);
                for path in std::iter::once(path.to_owned()).chain(victims.collect::<Vec<_>>()) {
                    let cause = Cause(self.current);
                    if error {
                        self.report(disk.host, runtime::Fact::DiskRefused { device: Arc::clone(&disk.device) });
                        self.observe(Some(disk.host), cause, Observation::DiskFault { fault: kind, path, error });
                    } else {
                        self.report_damage(disk.host, cause, kind, path);
                    }
                }
            }
        }
    }

    /// Counts the hits that the disks of a host have collected, and returns their faults.
    pub fn count_hits(&mut self, host: HostId) -> Vec<FaultId> {
        let mut hits = Vec::new();
        for device in self.hosts[host.index()].devices.values_mut() {
            hits.append(&mut device.hits);
        }
        for fault in &hits {
            self.faults.hit(*fault);
        }
        hits
    }

    /// Completes a disk operation, and passes its result to the process.
    pub fn complete_disk_operation(&mut self, event: Box<DiskEvent>) {
        // A stalled disk holds the operation back until the fault ends.
        let state = &mut self.hosts[event.host.index()];
        if let Some(device) = state.devices.get_mut(&event.device)
            && let Some(fault) = device.active_faults.stalls()
        {
            let host = event.host;
            device.held.push_back(event);
            self.record_fault_hit(fault, host, host, Harm::Blocks);
            return;
        }

        let DiskEvent { host, start, device, power_cycle, syncs, code, bytes, done, result } = *event;
        self.begin_event(Some(host), Kind::Disk, (u64::from(code) << 32) | (bytes & 0xffff_ffff));
        let current = self.current;

        // An fsync takes effect only now, and only if the power has not failed since it was submitted.
        let state = &mut self.hosts[host.index()];
        if let Some(device) = state.devices.get_mut(&device)
            && device.power_cycle == power_cycle
            && let Some((what, effect)) = syncs
        {
            device.complete_sync(what, effect);
        }
        if !state.devices.get(&device).is_none_or(|device| device.hits.is_empty()) {
            self.count_hits(host);
        }

        // The result is dropped if its process has ended, and kept for later if the process is paused.
        let state = &mut self.hosts[host.index()];
        if state.process.as_ref().is_none_or(|process| process.start != start) {
            self.out.garbage.push(Garbage::Completion(done, Some(result)));
        } else if state.paused > 0 {
            state.parked.push(ReadyCompletion { cause: current, host, start, done, result });
        } else {
            self.out.completions.push(ReadyCompletion { cause: current, host, start, done, result });
        }
    }

    /// Completes the operations that were held back on disks that are not stalled any more.
    pub fn release_held(&mut self, host: HostId) {
        let now = self.now;
        let state = &mut self.hosts[host.index()];
        for device in state.devices.values_mut().filter(|device| device.active_faults.stalls().is_none()) {
            for event in device.held.drain(..) {
                self.heap.push(now, Scheduled::Disk(event));
            }
        }
    }

    /// Closes all files of a process that is ending.
    pub fn close_files(&mut self, host: HostId) {
        for device in self.host_mut(host).devices.values_mut() {
            device.handle_generation += 1;
            let ids: Vec<u64> = device.files.keys().copied().collect();
            for id in ids {
                device.file(id).handles = 0;
                device.free_if_unused(id);
            }
        }
    }
}
