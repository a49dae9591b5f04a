//! Processes the events of the metadata log, and reads committed batches.

use instrument::Scale;
use protocol::{Chunks, Offset};
use raft::Event;
use runtime::{Observation, lock};
use storage::{LogError, LogEvent, Reading, Ticket};

use super::room::{RETRY, RoomIsComing};
use super::state::Driver;
use crate::exit_cause::ExitCause::{CommittedMetadata, Metadata};
use crate::quorum::committed::CommittedBatch;
use crate::quorum::message::{Message, respond};
use crate::quorum::records;

/// The largest number of committed bytes that are read at once.
const FEED_BYTES: u64 = 1 << 20;

impl Driver {
    pub fn take_log_events(&mut self) {
        while let Some(event) = self.log.next_event() {
            self.take_log_event(event);
        }
    }

    /// Reports an event of the log to observers and to the machine.
    fn take_log_event(&mut self, event: LogEvent) {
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
                let generation = self.writing.remove(&ticket).expect("only the quorum appends");
                self.written(ticket);
                self.events.push_back(Event::Appended { generation, end });
            }
            LogEvent::Flushed { tickets, end } => {
                self.env.observe(Observation::QuorumFlushed { end });
                for ticket in tickets {
                    if let Some(generation) = self.writing.remove(&ticket) {
                        self.events.push_back(Event::Flushed { generation, end });
                    }
                }
            }
            LogEvent::Truncated { ticket: Some(ticket), end, .. } if self.resetting == Some(ticket) => {
                self.resetting = None;
                lock(&self.origin).first_batch = None;
                self.env.observe(Observation::QuorumReset { start: end });
            }
            LogEvent::Truncated { end, .. } => self.env.observe(Observation::QuorumTruncated { end }),
            LogEvent::Trimmed { files } => self.remove_segments(files),
            LogEvent::Read { ticket, data } => {
                if self.feeding == Some(ticket) {
                    self.feeding = None;
                    self.hand_on(data.records);
                } else if let Some((reply, response)) = self.reading.remove(&ticket) {
                    respond(reply, response, data.records);
                }
            }
            LogEvent::Failed { ticket, error } => self.log_failed(ticket, &error),
            LogEvent::Broken { error } => self.fail(format!("{Metadata} log is broken: {error}")),
            // The metadata log is not compacted: snapshots replace its beginning.
            LogEvent::EpochStored { .. } | LogEvent::Closed { .. } | LogEvent::Replaced { .. } => {}
        }
    }

    pub fn log_failed(&mut self, ticket: Ticket, error: &LogError) {
        if self.reading.remove(&ticket).is_some() {
            // The connection of the other node is closed, and it repeats its request. With damage that would never end.
            if matches!(error, LogError::Disk(error) if error.is_damage()) {
                self.fail(format!("{Metadata} log is damaged: {error}"));
            }
        } else if self.feeding == Some(ticket) {
            self.fail(format!("{CommittedMetadata} cannot be read: {error}"));
        } else if let Some(generation) = self.writing.remove(&ticket) {
            if let LogError::Disk(error) = error
                && error.is_full()
            {
                self.expects_room = error.source.get_ref().is_some_and(|source| source.is::<RoomIsComing>());
                return self.starve(ticket, generation);
            }
            self.fail(format!("{Metadata} log failed: {error}"));
        }
    }

    /// Waits for a certain event of the log. `done` recognizes it and returns the next event for the machine.
    pub async fn wait_for(&mut self, done: impl Fn(&LogEvent) -> Option<Event>) {
        while self.ended.is_none() {
            while let Some(event) = self.log.next_event() {
                let first = done(&event);
                self.take_log_event(event);
                if let Some(first) = first {
                    self.events.push_front(first);
                    return;
                }
            }
            // After a failure of the log no further message may come.
            if self.ended.is_some() {
                instrument::sometimes!("quorum_log_failed_during_wait");
                return;
            }
            // Only an emptied log may wait for room on the disk. It needs a call to try again.
            let received = match self.resetting {
                Some(_) => self.env.timeout(RETRY, self.inbox.recv()).await,
                None => Ok(self.inbox.recv().await),
            };
            match received.map(|message| message.expect("the peers hold a way to this inbox")) {
                Ok(Message::Disk(token, result)) => self.log.on_completion(token, result),
                Ok(message) => self.held.push_back(message),
                Err(_) => drop(self.log.retry()),
            }
        }
    }

    /// Reads committed batches and passes them on. Returns whether there was anything to do.
    pub fn feed_on(&mut self) -> bool {
        if self.feed.load() {
            self.events.push_back(Event::Replayed { end: self.feed.replayed(), bytes: 0 });
            return true;
        }
        let Some((from, to)) = self.feed.wants() else { return false };
        if self.feeding.is_some() {
            return false;
        }
        match self.log.read(from, to, Scale::PieceBytes.limit(FEED_BYTES), true) {
            Ok(Reading::Ready(data)) => self.hand_on(data.records),
            Ok(Reading::Pending(ticket)) => self.feeding = Some(ticket),
            Err(error) => self.fail(format!("{CommittedMetadata} cannot be read: {error}")),
        }
        true
    }

    fn hand_on(&mut self, chunks: Chunks) {
        let bytes = chunks.len() as u64;
        match records::decode(chunks, self.feed.next()) {
            // No CRC covers the base offset, so a damaged disk may have changed it alone.
            Ok(batches) if !is_whole(&batches, self.feed.next()) => {
                self.fail(format!("{CommittedMetadata} is not in the log where it should be"));
            }
            Ok(batches) if !batches.is_empty() => {
                self.feed.hand_on(batches);
                self.events.push_back(Event::Replayed { end: self.feed.replayed(), bytes });
            }
            Ok(_) => self.fail(format!("{CommittedMetadata} is missing from the log")),
            Err(error) => self.fail(format!("{CommittedMetadata} is corrupt: {error}")),
        }
    }
}

/// Whether the batches follow each other without a gap, beginning at `next`.
fn is_whole(batches: &[CommittedBatch], mut next: Offset) -> bool {
    batches.iter().all(|batch| batch.base == std::mem::replace(&mut next, batch.last.plus(1)))
}
