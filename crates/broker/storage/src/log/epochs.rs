//! Writes the leader epochs to `leader-epoch-checkpoint`: temporary file, fsync, rename, fsync of the directory.

use protocol::{Chunks, LeaderEpoch};
use runtime::{DiskOp, DiskOutput, DiskResult, OpenMode};

use super::Log;
use super::state::epochs::{EpochsStep, Waiting, Write};
use crate::error::{DiskError, LogError};
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::names::{EPOCH_FILE, join};

impl Log {
    /// Takes back [`Log::assign_epoch`] for epochs without records.
    pub fn forget_empty_epochs(&mut self) {
        if self.epochs.truncate_from_end(self.next_offset) {
            self.epoch_file.led = None;
            self.epoch_file.changed();
        }
    }

    /// Notes that `epoch` begins at the log's next offset, before any record of it is appended. A new leader calls this
    /// and may serve requests after [`LogEvent::EpochStored`] (KAFKA-7415).
    pub fn assign_epoch(&mut self, epoch: LeaderEpoch) -> Ticket {
        let ticket = self.ticket();
        if let Err(error) = self.available() {
            self.fail(ticket, error);
            return ticket;
        }
        let start = self.next_offset;
        if self.epochs.assign(epoch, start) {
            self.epoch_file.changed();
        }
        self.epoch_file.led = Some(epoch);
        let start = self.epochs.latest().map_or(start, |entry| entry.start);
        let version = self.epoch_file.version;
        self.epoch_file.waiting.push(Waiting { version, ticket, epoch, start });
        self.write_epochs();
        self.epochs_saved();
        ticket
    }

    pub(super) fn write_epochs(&mut self) {
        if self.epoch_file.writing.is_some()
            || self.epoch_file.saved == self.epoch_file.version
            || self.broken.is_some()
        {
            return;
        }
        self.epoch_file.writing = Some(Write { version: self.epoch_file.version, step: EpochsStep::Open });
        self.io.submit(DiskOp::Open { path: self.epoch_tmp(), mode: OpenMode::Truncate }, OpKind::Epochs);
    }

    fn epoch_tmp(&self) -> String {
        join(&self.dir, &format!("{EPOCH_FILE}.tmp"))
    }

    pub(super) fn epochs_completed(&mut self, result: DiskResult) {
        let writing = self.epoch_file.writing.as_mut().expect("a step of a write under way");
        let output = match result {
            Ok(output) => output,
            Err(error) if error.kind() == std::io::ErrorKind::StorageFull => {
                return self.epochs_failed(DiskError::new("write", self.epoch_tmp(), None, error));
            }
            Err(error) => return self.break_down("write", self.epoch_tmp(), None, error),
        };
        let syncs = !(instrument::planted!(no_fsync_epoch_file) && self.epoch_file.waiting.is_empty());
        let (step, op) = match (&writing.step, output) {
            (EpochsStep::Open, DiskOutput::Opened(file)) => {
                // The current epochs are written, which may be newer than those that the write was started for.
                writing.version = self.epoch_file.version;
                let data = Chunks::from(self.epochs.print().into_bytes());
                (EpochsStep::Write(file.clone()), DiskOp::WriteAt { file, at: 0, data })
            }
            (EpochsStep::Write(file), DiskOutput::Short { at, len, rest }) => {
                (EpochsStep::Write(file.clone()), DiskOp::WriteAt { file: file.clone(), at: at + len, data: rest })
            }
            (EpochsStep::Write(file), _) if syncs => (EpochsStep::Sync, DiskOp::Sync { file: file.clone() }),
            (EpochsStep::Write(_) | EpochsStep::Sync, _) => {
                let to = join(&self.dir, EPOCH_FILE);
                (EpochsStep::Rename, DiskOp::Rename { from: format!("{to}.tmp"), to })
            }
            (EpochsStep::Rename, _) => (EpochsStep::Name, DiskOp::SyncDir { path: self.dir.to_string() }),
            (EpochsStep::Name, _) => {
                self.epoch_file.saved = writing.version;
                self.epoch_file.writing = None;
                self.epochs_saved();
                return self.write_epochs();
            }
            (step, other) => unreachable!("a disk completed {step:?} with {other:?}"),
        };
        writing.step = step;
        self.io.submit(op, OpKind::Epochs);
    }

    fn epochs_saved(&mut self) {
        let saved = self.epoch_file.saved;
        let done: Vec<_> = self.epoch_file.waiting.extract_if(.., |waiting| waiting.version <= saved).collect();
        for Waiting { ticket, epoch, start, .. } in done {
            self.events.push_back(LogEvent::EpochStored { ticket, epoch, start });
        }
    }

    /// The disk had no space. The waiting requests fail, and the file is written again with the next change or flush.
    /// Stale entries in it are removed when the log is opened.
    fn epochs_failed(&mut self, error: DiskError) {
        self.epoch_file.writing = None;
        for ticket in self.epoch_file.clear() {
            self.fail(ticket, LogError::Disk(error.clone()));
        }
        // These appends have waited for the file.
        if self.is_careful() {
            self.append_failed(self.submitted, &error);
        }
        self.flush_failed(error);
    }
}
