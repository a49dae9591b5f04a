//! Handles completed and failed log operations, and reports them to the partition's state machine and to observers.

use instrument::inject;
use log::BatchSpan;
use protocol::ErrorCode;
use replication::{Event, Role};
use runtime::{Observation, observation};
use storage::{LogError, LogEvent, Ticket, remove_files};

use super::state::HostedPartition;
use super::waiting::Purpose;
use crate::exit_cause::DiskFailure;
use crate::shard::context::Context;
use crate::variant::Variant;

/// Whether a batch belongs to a transaction or ends one.
fn is_transactional(span: &BatchSpan) -> bool {
    span.producer.is_some_and(|producer| producer.is_transactional || producer.is_control)
}

impl HostedPartition {
    pub(crate) fn handle_log_event(&mut self, ctx: &mut Context, event: LogEvent) {
        let _span = tracing::trace_span!("log", partition = %self.name, event = %Variant(&event)).entered();
        match event {
            LogEvent::Appended { ticket, end, batches, .. } => {
                self.tickets.remove(&ticket);
                if ctx.env.observed() {
                    for span in &batches {
                        ctx.env.observe(Observation::Appended {
                            partition: self.name.clone(),
                            base: span.base,
                            last: span.last,
                            leader_epoch: span.epoch,
                            crc: span.crc,
                            producer: span.producer.map(|producer| observation::ProducerBatch {
                                id: producer.id,
                                epoch: producer.epoch,
                                base_sequence: producer.base_sequence,
                            }),
                        });
                    }
                }

                self.start_flush_timer(ctx.now.mono);
                if batches.iter().any(is_transactional) {
                    self.enqueue(Event::Transactional {
                        batches: batches.into_iter().filter(is_transactional).collect(),
                    });
                }
                self.enqueue(Event::Appended { end });
            }
            LogEvent::Trimmed { files } => {
                inject!(deleted_segment_stays, return);
                let delay = ctx.file_limits.delete_delay(self.place.directory, self.upkeep.delete_delay);
                remove_files(&ctx.env, &self.place.disk, files, delay);
            }
            LogEvent::Flushed { end, .. } => {
                if end >= self.log.log_end_offset() {
                    self.flush_at = None;
                }
                ctx.env.observe(Observation::LogFlushed { partition: self.name.clone(), end });
            }
            LogEvent::Read { ticket, data } => match self.tickets.remove(&ticket) {
                Some(Purpose::Read(wait)) => self.reply_from_disk(ctx, *wait, data),
                Some(Purpose::Scan(scan)) => self.resume_scan(ctx, *scan, data),
                Some(Purpose::Load) => self.loaded(ctx, Ok(data)),
                Some(Purpose::Abandoned) => {}
                _ => unreachable!("a read that nobody asked for"),
            },
            LogEvent::Truncated { ticket, from, end } => {
                ctx.env.observe(Observation::Truncated {
                    partition: self.name.clone(),
                    from,
                    to: end,
                    leader_epoch: self.view.leader_epoch,
                });

                if ticket.is_some_and(|ticket| self.truncations.remove(&ticket)) {
                    let open = self.log.producers().open_transactions();
                    self.enqueue(Event::Truncated { end, open });
                }
                self.cleaning.truncate_to(end);
                // A log that was emptied may start at a lower offset than before.
                self.store_start();
                self.release_appends(ctx);
                self.retry_assign_epoch();
            }
            LogEvent::EpochStored { ticket, epoch, .. } => {
                if let Some(Purpose::LogStart(start)) = self.tickets.remove(&ticket) {
                    return self.checkpoint_log_start(ctx, start);
                }
                if std::mem::take(&mut self.has_warned_of_full_disk) {
                    tracing::info!(partition = %self.name, "the disk has room for the leader epoch checkpoint again");
                }
                if self.cleaning.waits_for_checkpoint() {
                    self.unassigned = self.unassigned.max(Some(epoch));
                } else {
                    self.enqueue(Event::EpochAssigned { epoch });
                }
            }
            LogEvent::Replaced { ticket } => {
                if let Some(Purpose::Replace(reply)) = self.tickets.remove(&ticket) {
                    let _ = reply.send(true);
                }
            }
            LogEvent::Closed { ticket } => {
                self.tickets.remove(&ticket);
                self.closed = true;
            }
            LogEvent::Failed { ticket, error } => {
                if let LogError::Disk(error) = &error {
                    let why = || error.to_fatal_of("log", &self.name);
                    if error.is_full() && ctx.config.conduct().is_kafka() {
                        // In Kafka, any disk error fails the log directory, even a full disk.
                        ctx.fail_directory(self.place.directory, why());
                    } else if error.is_full() {
                        instrument::guards::acted("full-disk", &self.name);
                    } else if error.is_of_disk() {
                        // A failed read may take the directory offline, but must not stop the broker.
                        ctx.directories.take_offline(self.place.directory, &why());
                    }
                }
                self.handle_failed_operation(ctx, ticket, &error);
            }
            LogEvent::Broken { error } => {
                let why = error.to_fatal_of("log", &self.name);
                tracing::error!(%why, "the log directory has failed");
                ctx.fail_directory(self.place.directory, why);
                self.closed = true;
                self.enqueue(Event::LogFailed);
            }
        }
    }

    /// Tells whoever waits for a log operation that it has failed.
    pub(crate) fn handle_failed_operation(&mut self, ctx: &mut Context, ticket: Ticket, error: &LogError) {
        self.truncations.remove(&ticket);
        ctx.past.has_disk_error |= matches!(error, LogError::Disk(_));

        match self.tickets.remove(&ticket) {
            Some(Purpose::Append(from)) => {
                self.must_back_off = true;
                self.enqueue(Event::AppendFailed { from });
            }
            Some(Purpose::Epoch(epoch)) => {
                self.unassigned = Some(epoch);
                if matches!(error, LogError::Disk(error) if error.is_full()) && !self.has_warned_of_full_disk {
                    self.has_warned_of_full_disk = true;
                    tracing::warn!(
                        partition = %self.name,
                        directory = ctx.directories.all[self.place.directory].name,
                        "the partition is not served, because the disk has no room for its leader epoch checkpoint; \
                         make room on the disk, move a replica away, or delete a topic"
                    );
                }
            }
            Some(Purpose::LogStart(start)) => self.handle_log_start_checkpointed(ctx, start, false),
            Some(Purpose::Read(read)) if matches!(error, LogError::Disk(error) if error.is_damage()) => {
                self.machine.note_unreadable(read.from.replica, read.from.offset);
                read.fail(ctx, self.corruption_error());
            }
            Some(Purpose::Read(read)) => read.fail(
                ctx,
                match error {
                    LogError::Disk(_) | LogError::Busy(_) => ErrorCode::KafkaStorageError,
                    LogError::Truncated => ErrorCode::NotLeaderOrFollower,
                    LogError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
                },
            ),
            Some(Purpose::Scan(scan)) => scan.respond(Err(ErrorCode::KafkaStorageError)),
            Some(Purpose::Load) => self.loaded(ctx, Err(error.clone().into())),
            Some(Purpose::Close) => {
                self.closed = true;
                self.close_error = Some(error.clone());
            }
            Some(Purpose::Replace(reply)) => {
                // The segments are gone. The cleaner may then plan again at once, as after a truncation.
                if matches!(error, LogError::Truncated) {
                    self.cleaning.abort();
                }
                let _ = reply.send(false);
            }
            Some(Purpose::Abandoned) | None => {}
        }
    }

    /// Fails the reads that wait for the disk. The replica is being removed, so they would never complete.
    pub(crate) fn refuse_reads(&mut self, ctx: &mut Context) {
        for (_, purpose) in std::mem::take(&mut self.tickets) {
            match purpose {
                Purpose::Read(read) => read.fail(ctx, ErrorCode::NotLeaderOrFollower),
                Purpose::Scan(scan) => scan.respond(Err(ErrorCode::NotLeaderOrFollower)),
                _ => {}
            }
        }
    }

    /// Retries the log operations that failed because the disk was full.
    pub fn retry(&mut self, ctx: &mut Context) {
        // Only a partition with something to retry is settled, and thereby marked as touched, because there may be
        // thousands of idle ones.
        let has_unstored_start = self.start.requested != self.log.log_start_offset();
        self.store_start();
        if has_unstored_start | self.log.retry() | self.retry_assign_epoch() {
            self.process_pending_events(ctx);
        }
    }

    /// Retries storing the leader epoch, if this replica still leads in that epoch. Returns whether it did.
    fn retry_assign_epoch(&mut self) -> bool {
        self.retry_at = None;
        let leads = self.view.role == Role::Leader;
        let epoch = self.unassigned.take().filter(|epoch| leads && *epoch == self.view.leader_epoch);
        if let Some(epoch) = epoch {
            let ticket = self.log.assign_epoch(epoch);
            self.tickets.insert(ticket, Purpose::Epoch(epoch));
        }
        epoch.is_some()
    }
}
