//! Writes the leader epochs to `leader-epoch-checkpoint`: temporary file, fsync, rename, fsync of the directory.

use instrument::inject;
use protocol::{Chunks, LeaderEpoch};
use runtime::{DiskOp, DiskOutput, DiskResult, OpenMode};

use super::Log;
use super::state::epochs::{CheckpointWrite, EpochRequest, WriteStep};
use crate::error::{DiskError, LogError};
use crate::event::{LogEvent, Ticket};
use crate::io::OpKind;
use crate::names::{EPOCH_CHECKPOINT, join};

impl Log {
    /// Removes the leader epochs that have no records yet, which undoes [`Log::assign_epoch`].
    pub fn forget_empty_epochs(&mut self) {
        if self.epochs.truncate_from_end(self.next_offset) {
            self.epoch_checkpoint.last_led_epoch = None;
            self.epoch_checkpoint.mark_changed();
        }
    }

    /// Records that `epoch` begins at the log's next offset, before any record of that epoch is appended. A new leader
    /// calls this, and may serve requests after [`LogEvent::EpochStored`] (KAFKA-7415).
    pub fn assign_epoch(&mut self, epoch: LeaderEpoch) -> Ticket {
        let ticket = self.next_ticket();
        if let Err(error) = self.available() {
            self.fail_request(ticket, error);
            return ticket;
        }

        let start = self.next_offset;
        if self.epochs.assign(epoch, start) {
            self.epoch_checkpoint.mark_changed();
        }
        self.epoch_checkpoint.last_led_epoch = Some(epoch);

        let start = self.epochs.latest().map_or(start, |entry| entry.start);
        let version = self.epoch_checkpoint.version;
        self.epoch_checkpoint.waiting.push(EpochRequest { version, ticket, epoch, start });
        self.write_epoch_checkpoint();
        self.answer_saved_epochs();
        ticket
    }

    /// [`LogEvent::EpochStored`] follows once the checkpoint begins at the log start offset. Until then, recovery would
    /// restore the earlier start.
    pub fn store_log_start(&mut self) -> Ticket {
        let ticket = self.next_ticket();
        if let Some(error) = &self.broken {
            self.fail_request(ticket, error.clone().into());
            return ticket;
        }

        let version = self.epoch_checkpoint.start_version;
        let epoch = self.epochs.latest_epoch();
        self.epoch_checkpoint.waiting.push(EpochRequest { version, ticket, epoch, start: self.log_start_offset });
        if self.epoch_checkpoint.has_outdated_start() {
            self.write_epoch_checkpoint();
        }
        self.answer_saved_epochs();
        ticket
    }

    /// Whether the checkpoint begins at the log start offset.
    pub const fn has_stored_log_start(&self) -> bool {
        !self.epoch_checkpoint.has_outdated_start()
    }

    /// Starts writing the checkpoint, unless it is up to date or already being written.
    pub(super) fn write_epoch_checkpoint(&mut self) {
        if self.epoch_checkpoint.writing.is_some()
            || self.epoch_checkpoint.saved_version == self.epoch_checkpoint.version
            || self.broken.is_some()
        {
            return;
        }
        self.epoch_checkpoint.writing =
            Some(CheckpointWrite { version: self.epoch_checkpoint.version, step: WriteStep::Open });
        self.io
            .submit(DiskOp::Open { path: self.temp_checkpoint_path(), mode: OpenMode::Truncate }, OpKind::WriteEpochs);
    }

    fn temp_checkpoint_path(&self) -> String {
        join(&self.dir, &format!("{EPOCH_CHECKPOINT}.tmp"))
    }

    /// Submits the next step of the checkpoint write.
    pub(super) fn on_epoch_op_completed(&mut self, result: DiskResult) {
        let writing = self.epoch_checkpoint.writing.as_mut().expect("a step of a write under way");
        let output = match result {
            Ok(output) => output,
            Err(error) if error.kind() == std::io::ErrorKind::StorageFull => {
                return self.on_epoch_checkpoint_disk_full(DiskError::new(
                    "write",
                    self.temp_checkpoint_path(),
                    None,
                    error,
                ));
            }
            Err(error) => return self.mark_broken("write", self.temp_checkpoint_path(), None, error),
        };
        inject!(no_fsync_epoch_file, {
            let is_written = matches!(writing.step, WriteStep::Write(_)) && !matches!(output, DiskOutput::Short { .. });
            if is_written && self.epoch_checkpoint.waiting.is_empty() {
                writing.step = WriteStep::Sync;
            }
        });

        let (step, op) = match (&writing.step, output) {
            (WriteStep::Open, DiskOutput::Opened(file)) => {
                // The cache may have changed while the file was being opened, so its current version is written.
                writing.version = self.epoch_checkpoint.version;
                let data = Chunks::from(self.epochs.print().into_bytes());
                (WriteStep::Write(file.clone()), DiskOp::WriteAt { file, at: 0, data })
            }
            (WriteStep::Write(file), DiskOutput::Short { at, len, rest }) => {
                (WriteStep::Write(file.clone()), DiskOp::WriteAt { file: file.clone(), at: at + len, data: rest })
            }
            (WriteStep::Write(file), _) => (WriteStep::Sync, DiskOp::Sync { file: file.clone() }),
            (WriteStep::Sync, _) => {
                let to = join(&self.dir, EPOCH_CHECKPOINT);
                (WriteStep::Rename, DiskOp::Rename { from: format!("{to}.tmp"), to })
            }
            (WriteStep::Rename, _) => (WriteStep::SyncDirectory, DiskOp::SyncDir { path: self.dir.to_string() }),
            (WriteStep::SyncDirectory, _) => {
                self.epoch_checkpoint.saved_version = writing.version;
                self.epoch_checkpoint.writing = None;
                self.answer_saved_epochs();
                return self.write_epoch_checkpoint();
            }
            (step, other) => unreachable!("a disk completed {step:?} with {other:?}"),
        };
        writing.step = step;
        self.io.submit(op, OpKind::WriteEpochs);
    }

    /// Reports [`LogEvent::EpochStored`] for the requests whose version is durable.
    fn answer_saved_epochs(&mut self) {
        let saved = self.epoch_checkpoint.saved_version;
        let done: Vec<_> = self.epoch_checkpoint.waiting.extract_if(.., |waiting| waiting.version <= saved).collect();
        for EpochRequest { ticket, epoch, start, .. } in done {
            self.events.push_back(LogEvent::EpochStored { ticket, epoch, start });
        }
    }

    /// Fails the requests that wait for the checkpoint. The file is written again with the next change or flush, and
    /// recovery removes stale entries from it.
    fn on_epoch_checkpoint_disk_full(&mut self, error: DiskError) {
        self.epoch_checkpoint.writing = None;
        // Segments must be removed to make room, and the old file would then report them as lost. Without the file,
        // recovery reads the leader epochs from the batches.
        if self.epoch_checkpoint.has_outdated_start() {
            self.io.submit(DiskOp::Remove { path: join(&self.dir, EPOCH_CHECKPOINT) }, OpKind::MarkerFile);
        }
        for ticket in self.epoch_checkpoint.clear() {
            self.fail_request(ticket, LogError::Disk(error.clone()));
        }
        // While the recovery point checkpoint is ahead, unsubmitted appends wait for this write, so they fail too.
        if self.is_checkpoint_ahead() {
            self.fail_appends_from(self.submitted_appends, &error);
        }
        self.fail_flush(error);
    }
}
