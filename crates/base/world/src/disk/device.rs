//! One disk of a host, with its directory tree and its files.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::time::Duration;

use collections::SortedMap;
use protocol::Chunks;
use protocol::run_time::nanos;
use rand_chacha::ChaCha8Rng;
pub use runtime::Damage;
use runtime::{DiskFaultKind, DiskOutput, DiskSpace, OpenMode, Packed};

use crate::disk::active_fault::ActiveFaults;
use crate::disk::event::DiskEvent;
use crate::disk::file::{DamagedRange, File};
use crate::disk::names::{Names, Node};
use crate::disk::profile::{Cost, DiskProfile, SlowDisk};
use crate::ids::FaultId;

/// One disk of a host. It survives the processes that use it.
pub(crate) struct Device {
    pub profile: DiskProfile,
    pub slowed: Vec<(FaultId, SlowDisk)>,
    pub names: Names,
    pub files: SortedMap<u64, File>,
    pub next_file: u64,
    pub next_sync_id: u64,
    /// Increases when a process ends or the disk is wiped. A file handle from an older generation is invalid.
    pub handle_generation: u32,
    /// Increases with each power loss. An fsync that was submitted before the last one has no effect.
    pub power_cycle: u32,
    /// The time at which the last directory operation completes.
    pub directory_ops_done_at: u64,
    /// The time at which the last operation that `slow_disk` has delayed completes.
    pub slowed_until: u64,
    /// The most bytes that the disk can hold.
    pub capacity: Option<u64>,
    pub rng: ChaCha8Rng,
    /// The faults that are active on this disk.
    pub active_faults: ActiveFaults,
    /// One entry for each hit of a fault that has not been counted yet.
    pub hits: Vec<FaultId>,
    /// The files that were overwritten by a misdirected sector and have not been reported yet.
    pub misdirected_into: Vec<u64>,
    /// The operations whose completion is held back while the disk is stalled, in order.
    pub held: VecDeque<Box<DiskEvent>>,
    /// The start number of the process and the fault for which a full disk was last reported.
    pub full_reported: Option<(u32, FaultId)>,
    /// The paths that were lost although an fsync had reported them as durable, each with the name of the fault.
    pub vanished: Vec<(String, DiskFaultKind)>,
}

impl Device {
    pub fn new(profile: DiskProfile, rng: ChaCha8Rng) -> Self {
        Self {
            profile,
            slowed: Vec::new(),
            names: Names::default(),
            files: SortedMap::new(),
            next_file: 1,
            next_sync_id: 1,
            handle_generation: 0,
            power_cycle: 0,
            directory_ops_done_at: 0,
            slowed_until: 0,
            capacity: None,
            rng,
            active_faults: ActiveFaults::default(),
            hits: Vec::new(),
            misdirected_into: Vec::new(),
            held: VecDeque::new(),
            full_reported: None,
            vanished: Vec::new(),
        }
    }

    pub fn free_if_unused(&mut self, id: u64) {
        if self.files.get(&id).is_some_and(|file| file.handles == 0 && file.names == 0 && file.restorable_names == 0) {
            self.files.remove(&id);
        }
    }

    pub fn new_file(&mut self) -> u64 {
        let id = self.next_file;
        self.next_file += 1;
        self.files.insert(id, File::default());
        id
    }

    /// The total size of all files in bytes, including deleted files that still occupy space.
    pub fn used(&self) -> u64 {
        self.files.values().map(|file| file.len).sum()
    }

    /// The capacity in bytes: the lower of the disk's size and the limit of a `disk_full` fault.
    fn limit(&self) -> Option<u64> {
        self.active_faults.full().map(|(_, capacity)| capacity).into_iter().chain(self.capacity).min()
    }

    pub fn space(&self) -> DiskSpace {
        let total = self.limit().unwrap_or(u64::MAX);
        DiskSpace { total, free: total.saturating_sub(self.used()) }
    }

    /// Fails with ENOSPC unless `more` additional bytes fit.
    pub fn check_room(&mut self, more: u64) -> io::Result<()> {
        let full = self.active_faults.full();
        let Some(capacity) = self.limit() else { return Ok(()) };
        if more == 0 || self.used() + more <= capacity {
            return Ok(());
        }

        // Deleted files keep their space until the journal is committed. If space is short, that happens before an
        // operation fails, as in ext4 (`ext4_should_retry_alloc`).
        if self.active_faults.lies().is_none() && self.active_faults.lost_names().is_none() {
            let kept = self.names.make_all_durable();
            self.release_files(kept);
            if self.used() + more <= capacity {
                return Ok(());
            }
        }

        self.hits.extend(full.filter(|(_, full)| *full == capacity).map(|(fault, _)| fault));
        Err(io::Error::from_raw_os_error(ENOSPC))
    }

    /// Fails with EIO if a fault hits this operation.
    pub fn check_faults(&mut self, cost: Cost) -> io::Result<()> {
        let fault = self.active_faults.fails(cost);
        self.fail_by(fault)
    }

    /// Like [`Self::check_faults`], for a directory operation.
    fn check_directory_faults(&mut self) -> io::Result<()> {
        let fault = self.active_faults.fails_names();
        self.fail_by(fault)
    }

    fn fail_by(&mut self, fault: Option<FaultId>) -> io::Result<()> {
        self.hits.extend(fault);
        fault.map_or(Ok(()), |_| Err(io::Error::from_raw_os_error(EIO)))
    }

    pub fn file(&mut self, id: u64) -> &mut File {
        self.files.get_mut(&id).expect("an open file exists")
    }

    pub fn open(&mut self, now: u64, path: &str, mode: OpenMode) -> io::Result<u64> {
        let id = match (self.names.get(path)?, mode) {
            (Some(Node::Dir), _) => return Err(io::ErrorKind::IsADirectory.into()),
            (Some(Node::File(_)), OpenMode::CreateNew) => return Err(io::ErrorKind::AlreadyExists.into()),
            (Some(Node::File(id)), _) => {
                if mode == OpenMode::Truncate {
                    self.file(id).set_len(0);
                }
                id
            }
            (None, OpenMode::Existing | OpenMode::ReadOnly | OpenMode::Uncached) => {
                return Err(io::ErrorKind::NotFound.into());
            }
            (None, OpenMode::Create | OpenMode::CreateNew | OpenMode::Truncate) => {
                self.names.check_parent(path)?;
                self.check_directory_faults()?;
                // A directory entry needs very little space, but creating one fails on a full disk.
                self.check_room(1)?;
                let id = self.new_file();
                self.change(now, vec![(path.to_owned(), Some(Node::File(id)))]);
                id
            }
        };
        self.file(id).handles += 1;
        Ok(id)
    }

    /// Applies directory changes atomically. An fsync of the affected directories makes them durable.
    pub fn change(&mut self, now: u64, changes: Vec<(String, Option<Node>)>) {
        let op = self.names.change(now, changes);
        let mut gained = Vec::new();
        let mut lost = Vec::new();
        for (before, after) in op {
            gained.extend(after);
            lost.extend(before);
        }

        // A file that loses a name is kept until the change is durable, because a power loss could restore the name.
        for id in gained {
            self.file(id).names += 1;
        }
        for id in lost {
            let file = self.file(id);
            file.names -= 1;
            file.restorable_names += 1;
        }

        let old = self.names.write_back_old(now);
        self.release_files(old);
    }

    /// Releases the files that were kept in case of a power loss, now that their directory changes are durable.
    pub fn release_files(&mut self, files: Vec<u64>) {
        for id in files {
            self.file(id).restorable_names -= 1;
            self.free_if_unused(id);
        }
    }

    pub fn rename(&mut self, now: u64, from: &str, to: &str) -> io::Result<()> {
        let changes = self.names.rename(from, to)?;
        self.check_directory_faults()?;
        self.change(now, changes);
        Ok(())
    }

    pub fn remove(&mut self, now: u64, path: &str) -> io::Result<()> {
        match self.names.get(path)? {
            None => Err(io::ErrorKind::NotFound.into()),
            Some(Node::Dir) => Err(io::ErrorKind::IsADirectory.into()),
            Some(Node::File(_)) => {
                self.check_directory_faults()?;
                self.change(now, vec![(path.to_owned(), None)]);
                Ok(())
            }
        }
    }

    pub fn create_dir(&mut self, now: u64, path: &str) -> io::Result<()> {
        let changes = self.names.create_dir(path)?;
        if !changes.is_empty() {
            self.change(now, changes);
        }
        Ok(())
    }

    pub fn remove_dir(&mut self, now: u64, path: &str) -> io::Result<()> {
        let changes = self.names.remove_dir(path)?;
        self.check_directory_faults()?;
        self.change(now, changes);
        Ok(())
    }

    pub fn list(&self, path: &str) -> io::Result<DiskOutput> {
        let len = |id: u64| self.files.get(&id).map_or(0, |file| file.len);
        self.names.list(path, len).map(DiskOutput::Entries)
    }
}

impl Device {
    /// How long an operation takes now, and the last fault that slows it.
    pub fn time(&self, cost: Cost) -> (u64, Option<FaultId>) {
        let of = |read: Duration, write: Duration, sync: Duration| match cost {
            Cost::Read => read,
            Cost::Write => write,
            Cost::Sync => sync,
        };

        let profile = self.profile;
        let mut time = nanos(of(profile.read, profile.write, profile.sync));
        let mut slowed_by = None;
        for (fault, slow) in self.slowed.iter().filter(|(fault, _)| !self.active_faults.spares(*fault)) {
            let absolute = of(
                slow.read.unwrap_or(profile.read),
                slow.write.unwrap_or(profile.write),
                slow.sync.unwrap_or(profile.sync),
            );
            let slower = time.max(nanos(absolute)).saturating_mul(u64::from(slow.x));
            if slower > time {
                time = slower;
                slowed_by = Some(*fault);
            }
        }
        (time, slowed_by)
    }

    /// The factors by which faults slow down the drive as a whole, and an fsync. The drive itself is slower only by a
    /// factor that at least two kinds of operations share. A fault that sets the time of each kind delays the
    /// operations without making them queue.
    pub fn slower(&self) -> (f64, f64) {
        let DiskProfile { read, write, sync } = self.profile;
        let factors = [(Cost::Read, read), (Cost::Write, write), (Cost::Sync, sync)]
            .map(|(cost, usual)| self.time(cost).0.max(1) as f64 / nanos(usual).max(1) as f64);
        let least = factors.into_iter().fold(f64::INFINITY, f64::min);
        let is_shared = factors.iter().filter(|factor| **factor < least * 1.001).count() > 1;
        (if is_shared { least } else { 1.0 }, factors[2])
    }

    /// Replaces the disk with an empty one that has the same speed and the same faults.
    pub fn wipe(&mut self) {
        self.names = Names::default();
        self.files.clear();
        self.handle_generation += 1;
        self.abandon_operations();
        self.vanished.clear();
    }

    /// Abandons the operations in progress: their fsyncs have no effect, and later operations do not wait for them.
    pub fn abandon_operations(&mut self) {
        self.power_cycle += 1;
        self.directory_ops_done_at = 0;
        self.slowed_until = 0;
        for file in self.files.values_mut() {
            file.last_op_done_at = 0;
        }
    }

    /// Creates a file that is durable immediately.
    pub fn put(&mut self, now: u64, path: &str, content: Chunks) {
        self.active_faults.of_files.clear();
        let dir = path.rsplit_once('/').map_or("", |(dir, _)| dir);
        self.create_dir(now, dir).expect("the path of a file that is somewhere");
        let id = self.open(now, path, OpenMode::CreateNew).expect("an empty disk has no such file");
        let file = self.file(id);
        file.handles -= 1;
        file.write(0, content);
        file.layers.clear();
        let old = self.names.make_all_durable();
        self.release_files(old);
    }

    /// Every file as it would be after a power loss that discards everything that is not durable.
    pub fn durable(&self) -> BTreeMap<String, Chunks> {
        let mut names = self.names.clone();
        drop(names.undo(0, false));
        let read = |id: u64| {
            self.files.get(&id).map(|file| {
                let (content, len) = file.durable();
                content.read(0, len)
            })
        };
        names.files().map(|(path, id)| (path.to_owned(), read(id).unwrap_or_default())).collect()
    }

    /// The byte ranges that faults have corrupted and that have not been overwritten since.
    pub fn damage(&self) -> Vec<Damage> {
        let of = |path: &str, &DamagedRange { from, to, fault }: &DamagedRange| Damage {
            path: path.to_owned(),
            from,
            to,
            fault,
        };
        let corrupted = self.names.files().flat_map(|(path, id)| {
            let damage = self.files.get(&id).map_or(&[][..], |file| &file.damage);
            damage.iter().map(move |damage| of(path, damage))
        });
        let vanished =
            self.vanished.iter().map(|(path, fault)| of(path, &DamagedRange { from: 0, to: u64::MAX, fault: *fault }));
        corrupted.chain(vanished).collect()
    }

    /// Records the corruption of the disk that this one was copied from.
    pub fn copy_damage(&mut self, damage: Vec<Damage>) {
        for Damage { path, from, to, fault } in damage {
            let file = self.names.files().find(|(name, _)| *name == path).map(|(_, id)| id);
            match file {
                Some(id) => self.file(id).mark_damaged(from, to, fault),
                None => self.vanished.push((path, fault)),
            }
        }
    }

    /// Every file, as a process would read it.
    pub fn contents(&self, wanted: impl Fn(&str) -> bool) -> BTreeMap<String, Chunks> {
        self.packed_contents(wanted).into_iter().map(|(path, content)| (path, Packed::in_memory(content))).collect()
    }

    /// Like [`Self::contents`], but does not decompress packed extents.
    pub fn packed_contents(&self, wanted: impl Fn(&str) -> bool) -> BTreeMap<String, Chunks> {
        let read = |id: u64| self.files.get(&id).map(|file| file.content.read_packed(0, file.len)).unwrap_or_default();
        let files = self.names.files().filter(|(path, _)| wanted(path));
        files.map(|(path, id)| (path.to_owned(), read(id))).collect()
    }
}

const EIO: i32 = 5;
const ENOSPC: i32 = 28;
