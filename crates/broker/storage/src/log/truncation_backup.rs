//! Keeps the batches that a truncation removes although they may have been committed, in `cut-` files next to the log.
//!
//! Whole segments are renamed, and the tail of the last remaining one is copied. The copy is given up if the disk is
//! full, because the replica must still follow its leader.

use std::io;

use ::log::TimeEntry;
use instrument::Scale;
use protocol::Offset;
use runtime::{DiskOp, DiskOutput, DiskResult, OpenMode};

use super::Log;
use super::state::truncate::{TailBackup, TruncationStep};
use crate::event::Ticket;
use crate::io::OpKind;
use crate::names::BackupName;
use crate::segment::FileOp;

const COPY_BYTES: u64 = 1 << 20;

impl Log {
    /// Like [`Log::truncate`], but the removed batches stay on disk until the log start offset passes them.
    pub fn truncate_with_backup(&mut self, to: Offset) -> Ticket {
        let ticket = self.next_ticket();
        self.truncations.with_backup.push(ticket);
        self.request_truncation_to(to, ticket)
    }

    /// Names a backup for the last segment's bytes from `position` on, which begin at the offset `from`. `None` if the
    /// running truncation keeps no backups, or if there are no such bytes.
    pub(super) fn reserve_backup(&mut self, position: u64, from: Offset) -> Option<BackupName> {
        let ticket = self.truncation().ticket?;
        if !self.truncations.with_backup.contains(&ticket) || self.active_segment().written_bytes <= position {
            return None;
        }

        instrument::sometimes!("truncated_records_kept");
        let name = BackupName::unused(from, &self.trims.backups);
        tracing::warn!(file = %name.path(&self.dir), "keeping truncated records that may have been committed");
        self.trims.backups.insert(name);
        Some(name)
    }

    /// Shortens the last segment to `position`, after copying the rest to a backup if that was requested.
    pub(super) fn shorten_segment(&mut self, position: u64, end: Offset, newest: Option<TimeEntry>) {
        let Some(name) = self.reserve_backup(position, end) else {
            return self.shorten_segment_file(position, end, newest);
        };
        let backup = TailBackup { name, file: None, copied: 0, position, end, newest };
        self.truncation().step = TruncationStep::BackUpTail(Box::new(backup));
        self.io.submit(DiskOp::Open { path: name.path(&self.dir), mode: OpenMode::Truncate }, OpKind::Truncate);
    }

    /// Takes the next step of the copy: create, read and write in turns, fsync, and fsync the directory.
    pub(super) fn continue_tail_backup(&mut self, result: DiskResult) {
        let segment = self.active_segment();
        let segment_id = segment.id;
        let segment_bytes = segment.written_bytes;
        let dir = self.dir.to_string();
        let TruncationStep::BackUpTail(backup) = &mut self.truncation().step else { unreachable!("a backup runs") };
        let TailBackup { name, position, end, newest, .. } = **backup;

        let op = match (result, backup.file.clone()) {
            (Err(error), _) if error.kind() == io::ErrorKind::StorageFull => {
                tracing::warn!(file = %name.path(&dir), %error, "failed to keep a copy of the truncated data");
                self.io.submit(DiskOp::Remove { path: name.path(&dir) }, OpKind::MarkerFile);
                return self.shorten_segment_file(position, end, newest);
            }
            (Err(error), _) => return self.mark_broken("write", name.path(&dir), None, error),
            (Ok(DiskOutput::Opened(file)), _) => {
                backup.file = Some(file);
                return self.continue_tail_backup(Ok(DiskOutput::Done));
            }
            (Ok(DiskOutput::Read(data)), Some(file)) if !data.is_empty() => {
                let at = backup.copied;
                backup.copied += data.len() as u64;
                DiskOp::WriteAt { file, at, data }
            }
            (Ok(DiskOutput::Short { at, len, rest }), Some(file)) => DiskOp::WriteAt { file, at: at + len, data: rest },
            // An empty read means that the file is shorter than expected.
            (Ok(output), Some(_))
                if position + backup.copied < segment_bytes && !matches!(output, DiskOutput::Read(_)) =>
            {
                let read = FileOp::ReadAt { at: position + backup.copied, len: Scale::PieceBytes.limit(COPY_BYTES) };
                return self.submit_file_op(segment_id, read, OpKind::Truncate);
            }
            (Ok(_), Some(file)) => {
                backup.file = None;
                DiskOp::Sync { file }
            }
            (Ok(_), None) => {
                self.truncation().step = TruncationStep::SyncBackupName { position, end, newest };
                DiskOp::SyncDir { path: dir }
            }
        };
        self.io.submit(op, OpKind::Truncate);
    }
}
