//! Reserves a directory for one process at a time.
//!
//! The lock is the one that Kafka takes, an exclusive POSIX record lock on the file `.lock`. So Kafka and this project
//! keep out of each other's directories. The lock ends with the process, in whatever way that ends.

use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;

#[expect(clippy::disallowed_types, reason = "this is where the seam's files come from")]
type File = std::fs::File;

/// Why a directory could not be locked.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// Another process holds the lock.
    #[error("{} is in use by another process: it holds a lock on {}/.lock", .0.display(), .0.display())]
    InUse(PathBuf),
    /// The directory cannot be made.
    #[error("failed to create the directory {}: {error}", path.display())]
    Make {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// The directory cannot be written to.
    #[error("failed to write in the directory {}: {error}", path.display())]
    Write {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
}

/// A directory that is reserved for this process until the value is dropped.
#[derive(Debug)]
pub struct DirLock {
    _file: File,
}

impl DirLock {
    /// Locks the directory, and makes it if it does not exist. A process may lock a directory only once.
    pub fn take(dir: &Path) -> Result<Self, LockError> {
        std::fs::create_dir_all(dir).map_err(|error| LockError::Make { path: dir.to_owned(), error })?;
        let mut options = std::fs::OpenOptions::new();
        let opened = options.read(true).write(true).create(true).truncate(false).open(dir.join(".lock"));
        let file = opened.map_err(|error| LockError::Write { path: dir.to_owned(), error })?;
        match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Self { _file: file }),
            Err(Errno::ACCESS | Errno::AGAIN) => Err(LockError::InUse(dir.to_owned())),
            Err(error) => Err(LockError::Write { path: dir.to_owned(), error: error.into() }),
        }
    }
}
