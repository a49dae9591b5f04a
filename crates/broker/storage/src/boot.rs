//! Tells a killed process from a reboot, by the empty file `boot-ID` that each recovery leaves in the log.
//!
//! Only a reboot or a disk error loses writes that were not fsynced, so a log removes the file at a disk error. While the
//! file exists, zeros between valid batches are corruption rather than a torn write. The file needs no fsync, because
//! its absence proves nothing.

use std::io;

use runtime::{Disk, OpenMode};

use crate::error::DiskError;
use crate::names::join;

const PREFIX: &str = "boot-";

/// The path of the file for the current boot in the directory `dir`; `None` if the machine has no boot id.
pub(crate) fn boot_file_path(disk: &Disk, dir: &str) -> Option<String> {
    Some(join(dir, &format!("{PREFIX}{}", disk.0.boot_id()?)))
}

/// The paths of the boot files in a log's directory.
#[derive(Default)]
pub(crate) struct BootFiles {
    current: Option<String>,
    found: Vec<String>,
}

impl BootFiles {
    pub(crate) fn find<'a>(disk: &Disk, dir: &str, names: impl Iterator<Item = &'a String>) -> Self {
        let found = names.filter(|name| name.starts_with(PREFIX));
        Self { current: boot_file_path(disk, dir), found: found.map(|name| join(dir, name)).collect() }
    }

    /// Whether writes may have been lost since the log was last recovered.
    pub(crate) fn may_have_lost_writes(&self) -> bool {
        self.current.as_ref().is_none_or(|current| !self.found.contains(current))
    }

    /// Records the current boot. The log must be recovered first, so that it has no torn write of an earlier boot.
    pub(crate) async fn record_boot(&self, disk: &Disk) -> Result<(), DiskError> {
        let Some(current) = self.current.as_ref().filter(|current| !self.found.contains(current)) else {
            return Ok(());
        };

        for path in &self.found {
            disk.remove(path).await.map_err(|error| DiskError::new("remove", path.as_str(), None, error))?;
        }
        match disk.open(current, OpenMode::Truncate).await {
            // A log on a full disk must still open.
            Err(error) if error.kind() != io::ErrorKind::StorageFull => {
                Err(DiskError::new("create", current.as_str(), None, error))
            }
            _ => Ok(()),
        }
    }
}
