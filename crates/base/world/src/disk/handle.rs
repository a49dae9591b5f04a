//! An open file of a process.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use runtime::OpenFile;

use crate::ids::HostId;
use crate::world::World;

/// The handle in [`OpenFile::raw`].
pub(super) struct SimFile {
    pub world: World,
    pub host: HostId,
    pub device: Arc<str>,
    pub generation: u32,
    pub file: u64,
    pub writable: bool,
    /// How often the file's length was set through this handle. A change invalidates pending sendfile parts.
    pub truncations: AtomicU64,
}

impl SimFile {
    pub fn of(open: &OpenFile) -> Arc<Self> {
        Arc::clone(&open.raw).downcast().expect("a file that this world opened")
    }
}

impl Drop for SimFile {
    fn drop(&mut self) {
        self.world.with(|inner| {
            if let Some(device) = inner.host_mut(self.host).devices.get_mut(&self.device)
                && device.handle_generation == self.generation
                && let Some(file) = device.files.get_mut(&self.file)
            {
                file.handles -= 1;
                device.free_if_unused(self.file);
            }
        });
    }
}
