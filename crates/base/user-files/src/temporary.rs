//! Temporary folders that a later process can remove if their owner was killed.
//!
//! The owner locks its folder before it puts anything into it, and the lock ends with the process. So a folder that has
//! entries and can be locked is abandoned.

#![expect(clippy::disallowed_types, reason = "real programs need real folders")]

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use tempfile::TempDir;

/// A locked folder in the system's temporary directory. It is deleted on drop.
pub struct LockedFolder {
    // Fields are dropped in order, so the lock is held until the folder is gone.
    folder: TempDir,
    _lock: File,
}

impl LockedFolder {
    /// Creates a folder whose name is `prefix` followed by this many random characters. Fails if it exists.
    pub fn create(prefix: &str, random_characters: usize) -> io::Result<Self> {
        let folder = tempfile::Builder::new().prefix(prefix).rand_bytes(random_characters).tempdir()?;
        let lock = File::open(folder.path())?;
        // On a file system without locks, no other process can lock the folder and remove it either.
        drop(lock.lock());
        Ok(Self { folder, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }
}

/// Fails if the file system of a temporary folder is full, or so nearly full that a write may have failed.
pub fn require_room(folder: &Path) -> io::Result<()> {
    const MIN_FREE_BYTES: u64 = 1 << 20;

    let state = rustix::fs::statvfs(folder)?;
    let lacks_blocks = state.f_blocks > 0 && state.f_bavail * state.f_frsize < MIN_FREE_BYTES;
    if lacks_blocks || state.f_files > 0 && state.f_favail == 0 {
        return Err(unusable(io::ErrorKind::StorageFull, "is full"));
    }
    Ok(())
}

/// Fails if no library can be loaded from a temporary folder.
pub fn require_execution(folder: &Path) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if rustix::fs::statvfs(folder)?.f_flag.contains(rustix::fs::StatVfsMountFlags::NOEXEC) {
        return Err(unusable(io::ErrorKind::PermissionDenied, "is mounted with noexec"));
    }
    Ok(())
}

fn unusable(kind: io::ErrorKind, why: &str) -> io::Error {
    let folder = std::env::temp_dir();
    io::Error::new(kind, format!("the temporary folder {} {why}; name another one in TMPDIR", folder.display()))
}

/// Removes the current user's abandoned folders whose names begin with `prefix`. Only a [`LockedFolder`] may have such
/// a name.
pub fn remove_abandoned(prefix: &str) {
    for entry in std::env::temp_dir().read_dir().into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(prefix) {
            // A folder that is in use or cannot be removed stays.
            drop(remove_if_abandoned(&entry.path()));
        }
    }
}

fn remove_if_abandoned(path: &Path) -> io::Result<()> {
    let found = path.symlink_metadata()?;
    if !found.is_dir() || found.uid() != rustix::process::geteuid().as_raw() {
        return Ok(());
    }

    let lock = File::open(path)?;
    lock.try_lock()?;

    // Another process may have replaced the folder since it was opened. The owner of an empty one is about to lock it.
    let is_same_folder = lock.metadata()?.ino() == path.symlink_metadata()?.ino();
    if is_same_folder && path.read_dir()?.next().is_some() {
        fs::remove_dir_all(path)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the test fills real folders")]
    fn only_unlocked_folders_with_entries_are_removed() {
        let prefix = format!("wavetank-locked-folder-{}-", std::process::id());
        let in_use = LockedFolder::create(&prefix, 6).unwrap();
        let abandoned = TempDir::with_prefix(&prefix).unwrap();
        let not_yet_locked = TempDir::with_prefix(&prefix).unwrap();
        for folder in [in_use.path(), abandoned.path()] {
            fs::write(folder.join("data"), "rows").unwrap();
        }

        remove_abandoned(&prefix);

        assert_eq!([in_use.path(), abandoned.path(), not_yet_locked.path()].map(Path::exists), [true, false, true]);
    }
}
