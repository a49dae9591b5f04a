//! Tells a killed process from a reboot, by the empty file `boot-ID.deleted` that each recovery leaves in the log.
//!
//! Only a reboot loses writes that were not fsynced. Without one, zeros between valid batches are corruption rather than
//! a torn write. The file needs no fsync, because a missing file means that the machine may have rebooted. Kafka deletes
//! it at startup.

use std::io;

use runtime::OpenMode;

use super::{Loader, disk_error};
use crate::corruption::Redundancy;
use crate::error::OpenError;
use crate::names::join;

const PREFIX: &str = "boot-";
const SUFFIX: &str = ".deleted";

/// The boot files in a log's directory.
#[derive(Default)]
pub(super) struct BootFiles {
    /// The name for the current boot; `None` if the machine has no boot id.
    current: Option<String>,
    found: Vec<String>,
}

impl BootFiles {
    pub(super) fn find<'a>(boot_id: Option<String>, names: impl Iterator<Item = &'a String>) -> Self {
        Self {
            current: boot_id.map(|id| format!("{PREFIX}{id}{SUFFIX}")),
            found: names.filter(|name| name.starts_with(PREFIX) && name.ends_with(SUFFIX)).cloned().collect(),
        }
    }

    /// Whether the machine may have rebooted since the log was last recovered.
    pub(super) fn may_have_rebooted(&self) -> bool {
        self.current.as_ref().is_none_or(|current| !self.found.contains(current))
    }
}

impl Loader<'_> {
    /// Records the current boot. The log must be recovered first, so that it has no torn write of an earlier boot.
    pub(super) async fn record_boot(&self) -> Result<(), OpenError> {
        let BootFiles { current: Some(current), found } = &self.boot_files else { return Ok(()) };
        if self.corruption.redundancy == Redundancy::Unmanaged || found.contains(current) {
            return Ok(());
        }

        for name in found {
            self.remove_file(&join(self.dir, name)).await?;
        }
        let path = join(self.dir, current);
        match self.disk.open(&path, OpenMode::Truncate).await {
            // A log on a full disk must still open.
            Err(error) if error.kind() != io::ErrorKind::StorageFull => Err(disk_error("create", &path)(error).into()),
            _ => Ok(()),
        }
    }
}
