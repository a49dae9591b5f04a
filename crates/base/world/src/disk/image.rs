//! Copies of whole disks, to simulate an operator who restores a backup or replaces a drive.

use std::collections::BTreeMap;

use protocol::Chunks;

use crate::disk::device::{Damage, Device};
use crate::ids::HostId;
use crate::world::World;

/// The content of a disk. The default is an empty one.
#[derive(Clone, Default, Debug)]
pub struct DiskImage {
    /// The content of each file, by path.
    pub files: BTreeMap<String, Chunks>,
    damage: Vec<Damage>,
}

impl DiskImage {
    /// Keeps only the files whose paths `keeps` accepts, along with the record of their corruption.
    pub fn retain(&mut self, keeps: &dyn Fn(&str) -> bool) {
        self.files.retain(|path, _| keeps(path));
        self.damage.retain(|damage| keeps(&damage.path));
    }

    /// Adds the files of another image. The two images must have no path in common.
    pub fn merge(&mut self, other: Self) {
        self.files.extend(other.files);
        self.damage.extend(other.damage);
    }
}

impl Device {
    pub fn image(&self) -> DiskImage {
        DiskImage { files: self.contents(|_| true), damage: self.damage() }
    }

    /// Replaces the content, durably and regardless of the disk's faults.
    pub fn restore(&mut self, now: u64, image: DiskImage) {
        let active_faults = std::mem::take(&mut self.active_faults);
        let capacity = self.capacity.take();
        self.wipe();
        for (path, content) in image.files {
            self.put(now, &path, content);
        }
        self.copy_damage(image.damage);
        self.active_faults = active_faults;
        self.capacity = capacity;
    }
}

impl World {
    /// Copies a disk, including what is not durable yet.
    pub fn copy_disk(&self, host: HostId, device: &str) -> DiskImage {
        self.with(|inner| inner.device_mut(host, device).image())
    }

    /// Replaces the content of a disk whose host has no process.
    pub fn restore_disk(&self, host: HostId, device: &str, image: DiskImage) {
        assert!(!self.is_running(host), "a process uses the disk");
        self.with(|inner| {
            let now = inner.now;
            inner.device_mut(host, device).restore(now, image);
        });
    }
}
