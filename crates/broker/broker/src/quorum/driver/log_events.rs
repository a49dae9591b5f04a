//! Handles the completed operations of the metadata log, and reads committed batches from it.

use instrument::Scale;
use protocol::{Chunks, Offset};
use raft::Event;
use runtime::{ExitCause, FatalError, Observation, lock};
use storage::{LogError, LogEvent, Reading, Ticket};

use super::disk_trouble::{FULL_DISK_RETRY_BACKOFF, RoomIsComing};
use super::state::Driver;
use crate::exit_cause::DiskFailure;
use crate::quorum::committed::CommittedBatch;
use crate::quorum::message::{Message, respond};
use crate::quorum::records;

/// The most bytes of committed batches that one read returns.
const COMMITTED_READ_BYTES_MAX: u64 = 1 << 20;

impl Driver {
    pub(crate) fn process_log_events(&mut self) {
        while let Some(event) = self.log.next_event() {
            self.process_log_event(event);
        }
    }

    /// Reports an event of the log as an observation, and queues the matching event for the state machine.
    fn process_log_event(&mut self, event: LogEvent) {
        match event {
            LogEvent::Appended { ticket, end, batches, .. } => {
                for batch in batches {
                    let base = batch.base;
                    let last = batch.last;
                    let epoch = batch.epoch;
                    let crc = batch.crc;
                    if base == Offset::ZERO {
                        lock(&self.origin).first_batch = Some(crc);
                    }
                    self.env.observe(Observation::QuorumAppended { base, last, epoch, crc });
                }

                let generation = self.write_generations.remove(&ticket).expect("only the quorum appends");
                self.on_append_completed(ticket);
                self.events.push_back(Event::Appended { generation, end });
            }
            LogEvent::Flushed { tickets, end } => {
                self.env.observe(Observation::QuorumFlushed { end });
                for ticket in tickets {
                    if let Some(generation) = self.write_generations.remove(&ticket) {
                        self.events.push_back(Event::Flushed { generation, end });
                    }
                }
            }
            LogEvent::Truncated { ticket: Some(ticket), end, .. } if self.pending_reset == Some(ticket) => {
                self.pending_reset = None;
                lock(&self.origin).first_batch = None;
                self.env.observe(Observation::QuorumReset { start: end });
            }
            LogEvent::Truncated { end, .. } => self.env.observe(Observation::QuorumTruncated { end }),
            LogEvent::Trimmed { files } => self.remove_segments(files),
            LogEvent::Read { ticket, data } => {
                if self.committed_read == Some(ticket) {
                    self.committed_read = None;
                    self.decode_and_deliver(data.records);
                } else if let Some((reply, response)) = self.fetch_reads.remove(&ticket) {
                    respond(reply, response, data.records);
                }
            }
            LogEvent::Failed { ticket, error } => self.on_log_operation_failed(ticket, &error),
            LogEvent::Broken { error } => {
                self.fail(error.to_fatal("the metadata log is broken").caused_by(ExitCause::Metadata));
            }
            // The metadata log is not compacted: snapshots replace its beginning.
            LogEvent::EpochStored { .. } | LogEvent::Closed { .. } | LogEvent::Replaced { .. } => {}
        }
    }

    /// Handles a failed read, append or flush. The node survives only a write to a full disk, and a read for another
    /// node's Fetch that has found no corruption.
    pub(crate) fn on_log_operation_failed(&mut self, ticket: Ticket, error: &LogError) {
        if self.fetch_reads.remove(&ticket).is_some() {
            // Dropping the reply closes the other node's connection, and it retries its Fetch. If the log is corrupt,
            // every retry would fail in the same way.
            if matches!(error, LogError::Disk(error) if error.is_damage()) {
                self.fail(error.to_fatal("the metadata log is damaged").caused_by(ExitCause::Metadata));
            }
        } else if self.committed_read == Some(ticket) {
            self.fail(error.to_fatal("committed metadata cannot be read").caused_by(ExitCause::CommittedMetadata));
        } else if let Some(generation) = self.write_generations.remove(&ticket) {
            if let LogError::Disk(error) = error
                && error.is_full()
            {
                self.is_freeing_reserve = error.source.get_ref().is_some_and(|source| source.is::<RoomIsComing>());
                return self.on_disk_full(ticket, generation);
            }
            self.fail(error.to_fatal("the metadata log failed").caused_by(ExitCause::Metadata));
        }
    }

    /// Waits for a particular event of the log, and defers all messages except disk completions meanwhile. `done`
    /// recognizes that event, and returns the event that the state machine must get next.
    pub(crate) async fn wait_for_log_event(&mut self, done: impl Fn(&LogEvent) -> Option<Event>) {
        while self.ended.is_none() {
            while let Some(event) = self.log.next_event() {
                let next_event = done(&event);
                self.process_log_event(event);
                if let Some(next_event) = next_event {
                    self.events.push_front(next_event);
                    return;
                }
            }

            // If the log has failed, no further message may ever arrive.
            if self.ended.is_some() {
                instrument::sometimes!("quorum_log_failed_during_wait");
                return;
            }

            // A reset is the only operation that the log keeps pending on a full disk. The log does not retry it by
            // itself.
            let received = match self.pending_reset {
                Some(_) => self.env.timeout(FULL_DISK_RETRY_BACKOFF, self.inbox.recv()).await,
                None => Ok(self.inbox.recv().await),
            };
            match received.map(|message| message.expect("the peers hold a way to this inbox")) {
                Ok(Message::Disk(token, result)) => self.log.on_completion(token, result),
                Ok(message) => self.deferred_messages.push_back(message),
                Err(_) => drop(self.log.retry()),
            }
        }
    }

    /// Delivers a committed snapshot, or reads the next committed batches, for the controller and the metadata image.
    /// Returns whether there was anything to do.
    pub(crate) fn deliver_committed(&mut self) -> bool {
        if self.feed.deliver_snapshot() {
            self.events.push_back(Event::Replayed { end: self.feed.replayed_offset(), bytes: 0 });
            return true;
        }

        let Some((from, to)) = self.feed.range_to_read() else { return false };
        if self.committed_read.is_some() {
            return false;
        }
        match self.log.read(from, to, Scale::PieceBytes.limit(COMMITTED_READ_BYTES_MAX), true) {
            Ok(Reading::Ready(data)) => self.decode_and_deliver(data.records),
            Ok(Reading::Pending(ticket)) => self.committed_read = Some(ticket),
            Err(error) => {
                self.fail(error.to_fatal("committed metadata cannot be read").caused_by(ExitCause::CommittedMetadata));
            }
        }
        true
    }

    /// Ends the task because committed records are unusable. `problem` continues the words "committed metadata".
    fn fail_on_committed_metadata(&mut self, problem: &str) {
        self.fail(FatalError::new(format!("committed metadata {problem}")).caused_by(ExitCause::CommittedMetadata));
    }

    /// Decodes and validates the committed batches that a read has returned, and delivers them.
    fn decode_and_deliver(&mut self, chunks: Chunks) {
        let bytes = chunks.len() as u64;
        match records::decode(chunks, self.feed.next_offset()) {
            // The CRC of a batch does not cover its base offset, so a corrupt base offset shows only as a gap.
            Ok(batches) if !are_contiguous(&batches, self.feed.next_offset()) => {
                self.fail_on_committed_metadata("is not in the log where it should be");
            }
            Ok(batches) if !batches.is_empty() => {
                self.feed.deliver_batches(batches);
                self.events.push_back(Event::Replayed { end: self.feed.replayed_offset(), bytes });
            }
            Ok(_) => self.fail_on_committed_metadata("is missing from the log"),
            Err(error) => self.fail_on_committed_metadata(&format!("is corrupt: {error}")),
        }
    }
}

/// Whether the batches follow each other without a gap, beginning at `next`.
fn are_contiguous(batches: &[CommittedBatch], mut next: Offset) -> bool {
    batches.iter().all(|batch| batch.base == std::mem::replace(&mut next, batch.last.plus(1)))
}
