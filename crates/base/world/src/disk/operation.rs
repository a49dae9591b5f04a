//! What an operation does to a device at the moment when it is submitted.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use runtime::{Chunks, DiskOp, DiskOutput, DiskResult, OpenFile, OpenMode};

use crate::disk::device::Device;
use crate::disk::event::{SyncEffect, Synced};
use crate::disk::handle::SimFile;
use crate::disk::profile::Cost;
use crate::ids::HostId;
use crate::world::World;

/// The open file of an operation. This may be its last handle, so it is dropped after the world's lock is released.
pub(super) struct HeldFile {
    pub open: OpenFile,
    pub sim: Arc<SimFile>,
}

/// The file and the bytes that an operation has accessed.
#[derive(Default)]
pub(super) struct Touched {
    pub file: Option<HeldFile>,
    /// For an fsync, what it covers and whether that becomes durable.
    pub syncs: Option<(Synced, SyncEffect)>,
    /// The position of the first byte that was read or written.
    pub position: u64,
    pub bytes: u64,
}

/// An operation that has been applied to the page cache and has not completed yet.
pub(super) struct Performed {
    /// The operation's code in the trace.
    pub code: u8,
    pub cost: Cost,
    pub result: DiskResult,
    pub touched: Touched,
}

/// One operation on a device.
pub(super) struct Operation<'a> {
    pub world: &'a World,
    pub host: HostId,
    pub device_name: &'a Arc<str>,
    pub device: &'a mut Device,
    pub now: u64,
    /// Whether to compress the file's content after a write.
    pub should_pack: bool,
    /// The age at which the drive writes pages back, if it is modelled.
    pub write_back: Option<u64>,
    pub touched: Touched,
}

impl Operation<'_> {
    /// Performs `op`. `descriptor` is an error if the process cannot open another file.
    pub fn perform(mut self, op: DiskOp, descriptor: io::Result<()>) -> Performed {
        let now = self.now;
        let done = |()| DiskOutput::Done;
        let (code, cost, result) = match op {
            DiskOp::Open { path, mode } => (1, Cost::Write, descriptor.and_then(|()| self.open(&path, mode))),
            DiskOp::Append { file, data } => (2, Cost::Write, self.append(file, data)),
            DiskOp::WriteAt { file, at, data } => (3, Cost::Write, self.write_at(file, at, data)),
            DiskOp::ReadAt { file, at, len } => (4, Cost::Read, self.read_at(file, at, len)),
            DiskOp::Sync { file } => (5, Cost::Sync, self.sync(file)),
            DiskOp::SetLen { file, len } => (6, Cost::Write, self.set_len(file, len)),
            DiskOp::Len { file } => (7, Cost::Read, Ok(self.file_len(file))),
            DiskOp::Rename { from, to } => (8, Cost::Write, self.device.rename(now, &from, &to).map(done)),
            DiskOp::Remove { path } => (9, Cost::Write, self.device.remove(now, &path).map(done)),
            DiskOp::CreateDir { path } => (10, Cost::Write, self.device.create_dir(now, &path).map(done)),
            DiskOp::RemoveDir { path } => (11, Cost::Write, self.device.remove_dir(now, &path).map(done)),
            DiskOp::List { path } => (12, Cost::Read, self.device.list(&path)),
            DiskOp::SyncDir { path } => (13, Cost::Sync, self.sync_dir(&path)),
            DiskOp::Space => (14, Cost::Read, Ok(DiskOutput::Space(self.device.space()))),
        };
        Performed { code, cost, result, touched: self.touched }
    }

    /// Keeps the handle of the operation's file alive until the world's lock is released.
    fn hold(&mut self, open: OpenFile) -> Arc<SimFile> {
        let sim = SimFile::of(&open);
        self.touched.file = Some(HeldFile { open, sim: Arc::clone(&sim) });
        sim
    }

    fn open(&mut self, path: &str, mode: OpenMode) -> DiskResult {
        let id = self.device.open(self.now, path, mode)?;
        let raw = SimFile {
            world: self.world.clone(),
            host: self.host,
            device: Arc::clone(self.device_name),
            generation: self.device.handle_generation,
            file: id,
            writable: mode.is_writable(),
            truncations: AtomicU64::new(0),
        };
        Ok(DiskOutput::Opened(OpenFile { path: path.into(), raw: Arc::new(raw) }))
    }

    fn append(&mut self, open: OpenFile, data: Chunks) -> DiskResult {
        let sim = self.hold(open);
        let at = self.device.file(sim.file).len;
        self.write(&sim, at, data)
    }

    fn write_at(&mut self, open: OpenFile, at: u64, data: Chunks) -> DiskResult {
        let sim = self.hold(open);
        self.write(&sim, at, data)
    }

    fn write(&mut self, sim: &SimFile, at: u64, data: Chunks) -> DiskResult {
        let bytes = data.len() as u64;
        self.touched.position = at;
        self.touched.bytes = bytes;
        check_writable(sim)?;
        self.write_back(sim.file);
        let result = self.device.write(sim.file, at, data);
        if self.should_pack {
            self.device.file(sim.file).pack(at + bytes);
        }
        result
    }

    fn read_at(&mut self, open: OpenFile, at: u64, len: u64) -> DiskResult {
        let id = self.hold(open).file;
        self.device.check_faults(Cost::Read)?;
        let chunks = self.device.file(id).read(at, len);
        self.touched.position = at;
        self.touched.bytes = chunks.len() as u64;
        Ok(DiskOutput::Read(chunks))
    }

    fn set_len(&mut self, open: OpenFile, len: u64) -> DiskResult {
        let sim = self.hold(open);
        let growth = len.saturating_sub(self.device.file(sim.file).len);
        check_writable(&sim)?;
        self.device.check_faults(Cost::Write)?;
        self.device.check_room(growth)?;
        sim.truncations.fetch_add(1, Relaxed);
        self.write_back(sim.file);
        self.device.file(sim.file).set_len(len);
        Ok(DiskOutput::Done)
    }

    fn write_back(&mut self, file: u64) {
        if let Some(age) = self.write_back {
            self.device.file(file).write_back(self.now, age);
        }
    }

    fn file_len(&mut self, open: OpenFile) -> DiskOutput {
        let id = self.hold(open).file;
        DiskOutput::Len(self.device.file(id).len)
    }

    fn sync(&mut self, open: OpenFile) -> DiskResult {
        let id = self.hold(open).file;
        let sync_id = self.allocate_sync_id();
        self.device.file(id).seal(sync_id);
        let (effect, result) = self.device.sync();
        self.touched.syncs = Some((Synced::File(id, sync_id), effect));
        result
    }

    fn sync_dir(&mut self, path: &str) -> DiskResult {
        let sync_id = self.allocate_sync_id();
        self.device.names.seal(path, sync_id)?;
        let (effect, result) = self.device.sync();
        self.touched.syncs = Some((Synced::Names(sync_id), effect));
        result
    }

    /// Returns the id for a new fsync.
    fn allocate_sync_id(&mut self) -> u64 {
        let sync_id = self.device.next_sync_id;
        self.device.next_sync_id += 1;
        sync_id
    }
}

/// Refuses a write to a file that was opened for reading only.
fn check_writable(file: &SimFile) -> io::Result<()> {
    if file.writable { Ok(()) } else { Err(io::Error::new(io::ErrorKind::PermissionDenied, "opened read only")) }
}
