//! Backs up the bytes that recovery truncates. A backup stays next to the log until the log start offset passes it.

use std::io;

use protocol::{Chunks, Offset};
use runtime::{OpenFile, OpenMode};

use super::{Loader, disk_error, disk_error_at};
use crate::error::OpenError;
use crate::names::{BackupName, COMPANION_KINDS, FileKind, FileName};

const COPY_BYTES: u64 = 1 << 20;

impl Loader<'_> {
    /// Copies the bytes `position..len` of a segment file to a backup named after the offset `end`, at which the log
    /// will be truncated. Trailing zeros are not copied.
    pub(super) async fn back_up_tail(
        &mut self,
        file: &OpenFile,
        path: &str,
        end: Offset,
        position: u64,
        len: u64,
    ) -> Result<(), OpenError> {
        // Find the end of the last byte that is not zero.
        let mut data_end = position;
        let mut at = position;
        while at < len {
            let bytes =
                self.disk.read_at(file, at, COPY_BYTES.min(len - at)).await.map_err(disk_error_at("read", path, at))?;
            if bytes.is_empty() {
                break;
            }
            for chunk in bytes.iter() {
                at += chunk.len() as u64;
                if let Some(last) = chunk.iter().rposition(|byte| *byte != 0) {
                    data_end = at - (chunk.len() - 1 - last) as u64;
                }
            }
        }
        if data_end == position {
            return Ok(());
        }

        let name = BackupName::unused(end, &self.backups);
        match self.copy_to_file(file, position, data_end, &name.path(self.dir)).await {
            Ok(()) => self.record_backup(name),
            // The backup is skipped, because a log on a full disk must still open.
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                self.remove_file(&name.path(self.dir)).await?;
                self.recovery.not_kept = Some(format!("{} bytes: {error}", data_end - position));
            }
            Err(error) => return Err(disk_error("write", &name.path(self.dir))(error).into()),
        }
        Ok(())
    }

    async fn copy_to_file(&self, from: &OpenFile, mut at: u64, to: u64, path: &str) -> io::Result<()> {
        let copy = self.disk.open(path, OpenMode::CreateNew).await?;
        let begin = at;
        while at < to {
            let bytes: Chunks = self.disk.read_at(from, at, COPY_BYTES.min(to - at)).await?;
            if bytes.is_empty() {
                break;
            }
            let len = bytes.len() as u64;
            self.disk.write_at(&copy, at - begin, bytes).await?;
            at += len;
        }
        self.disk.sync(&copy).await?;
        self.disk.sync_dir(self.dir).await
    }

    /// Removes segments from the log by renaming their log files to backups. The last segment goes first, and each
    /// removal is durable before the next begins, so that a crash leaves no offset gap.
    pub(super) async fn drop_segments(&mut self, bases: &[Offset]) -> Result<(), OpenError> {
        for base in bases.iter().rev() {
            let log = FileName::new(*base, FileKind::Log).path(self.dir);
            let file = self.disk.open(&log, OpenMode::ReadOnly).await.map_err(disk_error("open", &log))?;
            let is_empty = self.disk.len(&file).await.map_err(disk_error("measure", &log))? == 0;
            drop(file);
            if is_empty {
                self.remove_file(&log).await?;
            } else {
                let name = BackupName::unused(*base, &self.backups);
                self.disk.rename(&log, &name.path(self.dir)).await.map_err(disk_error("rename", &log))?;
                self.record_backup(name);
            }
            self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir))?;
            for kind in COMPANION_KINDS {
                self.remove_file(&FileName::new(*base, kind).path(self.dir)).await?;
            }
        }
        Ok(())
    }

    /// Renames a corrupt `.swap` log file to a backup, because it cannot replace the segments that it was made from.
    pub(super) async fn discard_swap(&mut self, swap: FileName) -> Result<(), OpenError> {
        let path = swap.path(self.dir);
        let name = BackupName::unused(swap.base, &self.backups);
        self.disk.rename(&path, &name.path(self.dir)).await.map_err(disk_error("rename", &path))?;
        self.record_backup(name);
        for kind in COMPANION_KINDS {
            self.remove_file(&FileName::new(swap.base, kind).with_suffix(swap.suffix).path(self.dir)).await?;
        }
        self.disk.sync_dir(self.dir).await.map_err(disk_error("sync the names in", self.dir)).map_err(Into::into)
    }

    fn record_backup(&mut self, name: BackupName) {
        instrument::sometimes!("log_cut_kept");
        self.recovery.kept.push(name.to_string());
        self.backups.insert(name);
    }
}
