//! The event loop of a shard. It takes messages in batches, passes them to the partitions, and then does the follow-up
//! work for the partitions that changed.

use std::sync::atomic::Ordering;

use coordinator::{Coordinator, transactions};
use instrument::{Timer, TimerKind, inject};
use protocol::Monotonic;
use replication::Event;
use runtime::{Alarm, Elapsed, Inbox, Observation, Turn, Work, WorkPlace};

use super::backlog::Slice;
use super::message::ShardMessage;
use super::partition::waiting::UnverifiedCommit;
use super::requests::fetch::FetchEvent;
use super::state::{Shard, Slot};

const DISK_RETRY: Timer =
    Timer::fixed(TimerKind::Repeat, "the next attempt to write to a disk that was full or failed");

/// The maximum number of messages between two calls of `finish_batch`.
const BATCH_MESSAGES_MAX: usize = 256;

impl Shard {
    pub async fn run(mut self, mut inbox: Inbox<ShardMessage>) {
        self.next_high_watermarks = self.ctx.now.mono + self.high_watermark_interval();
        self.next_recovery_points = self.ctx.now.mono + self.first_recovery_point_delay();
        self.next_expiry = self.ctx.now.mono + self.expiry_interval();
        self.next_retention = self.ctx.now.mono + self.first_retention_delay();
        self.schedule_scrub_pass();

        let mut alarm = Alarm::new(&self.ctx.env);
        let mut turn = Turn::begin(&self.ctx.env);
        let has_pools = self.ctx.env.thread_pools().is_some();
        loop {
            // A busy shard never waits for its inbox, so it has to yield to other tasks explicitly.
            let has_work = !self.backlog.is_empty() || !self.ctx.replies.is_empty();
            let is_busy = has_work || inbox.waiting() > 0;
            if is_busy {
                turn.proceed(&self.ctx.env).await;
            }
            let first = if has_work {
                inbox.try_recv().map(Some).ok_or(Elapsed)
            } else {
                alarm.timeout_at(self.deadline(), inbox.recv()).await
            };

            self.ctx.now = self.ctx.env.now();
            self.slice = Slice::begin(&self.ctx.env);
            if !is_busy {
                turn = self.slice.turn;
            }
            self.ctx.env.work_at(WorkPlace::IoThread);

            match first {
                Ok(None) => return,
                Ok(Some(message)) => {
                    self.handle_message(message);
                    for _ in 1..BATCH_MESSAGES_MAX {
                        let Some(message) = inbox.try_recv() else { break };
                        if has_pools {
                            // With simulated thread pools each message is a separate job, whose responses must not wait
                            // for the next job.
                            self.serve_fetches();
                            self.ctx.env.work_at(WorkPlace::IoThread);
                        }
                        self.handle_message(message);
                    }
                }
                Err(_) => {}
            }

            if !self.backlog.is_empty() {
                let env = &self.ctx.env;
                self.slice = if inbox.waiting() == 0 { Slice::begin(env) } else { Slice::short(env) };
                self.serve_backlog();
            }

            self.run_timers();
            self.serve_fetches();
            self.close_logs();
            self.finish_batch();
        }
    }

    /// The earliest time at which the shard has work to do without a message.
    pub fn deadline(&self) -> Monotonic {
        let partitions = self.timers.first().map_or(Monotonic::NEVER, |(at, _)| *at);
        let sources = self.sources.values().filter_map(|source| source.fetcher.deadline()).min();
        partitions
            .min(sources.unwrap_or(Monotonic::NEVER))
            .min(self.next_fetch_deadline)
            .min(self.next_high_watermarks)
            .min(self.next_recovery_points)
            .min(self.next_expiry)
            .min(self.next_retention)
            .min(self.scrub.next_at)
            .min(self.admission.retry_at)
            .min(self.stopping.as_ref().map_or(Monotonic::NEVER, |stopping| stopping.truncation_deadline))
    }

    fn handle_message(&mut self, message: ShardMessage) {
        match message {
            ShardMessage::Produce(produce) => self.produce(produce),
            ShardMessage::DelayFetch(ticket, fetch) => self.delay_fetch(ticket, fetch),
            ShardMessage::AbandonFetch(ticket) => drop(self.delayed_fetches.remove(&ticket)),
            ShardMessage::ReadPartitions(fetch) => self.fetch(fetch),
            ShardMessage::FetchReply(ticket, reply) => self.step_fetch(ticket, FetchEvent::Reply(*reply)),
            ShardMessage::Unwatch(request) => {
                self.backlog.cancel(request);
                self.unwatch(request);
            }
            ShardMessage::ListOffsets { parts, reply } => {
                self.resume_scans();
                for part in parts.iter() {
                    self.list_offset(*part, &reply);
                }
            }
            ShardMessage::EpochEnds { parts, reply } => {
                for part in parts.iter() {
                    self.epoch_end(part, &reply);
                }
            }
            ShardMessage::Producers { parts, reply } => {
                for (part, partition) in parts.iter() {
                    reply.post((*part, self.producers(*partition)));
                }
            }
            ShardMessage::Delete { request, parts, reply } => {
                for part in parts.iter() {
                    self.delete_records(request, part, &reply);
                }
            }
            ShardMessage::EndDeletions(request) => self.end_deletions(request),
            ShardMessage::CommitInTransaction { partition, transaction, producer, request, reply } => {
                if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&partition)
                    && self.stopping.is_none()
                {
                    let leader_epoch = hosted.view.leader_epoch;
                    let commit =
                        UnverifiedCommit { producer, epoch_each: transaction.joins, leader_epoch, request, reply };
                    return hosted.verify_commit(&mut self.ctx, transaction, commit);
                }
                self.coordinate::<Coordinator>(partition, request.into(), reply.into());
            }
            ShardMessage::Coordinate { partition, request, reply } => {
                self.coordinate::<Coordinator>(partition, request, reply)
            }
            ShardMessage::CoordinateShareState { partition, request, reply } => {
                self.coordinate::<coordinator::share_state::Coordinator>(partition, request, reply);
            }
            ShardMessage::CoordinateTransaction { partition, request, reply } => {
                self.coordinate::<transactions::Coordinator>(partition, request, reply);
            }
            ShardMessage::Mark { parts, reply } => {
                for part in parts.iter() {
                    self.mark(*part, &reply);
                }
            }
            ShardMessage::Marked(marked) => self.handle_markers_response(marked),
            ShardMessage::MoveGroups(again) => self.ctx.moves.push(again),
            ShardMessage::GroupMoved { partition, group } => self.group_moved(partition, group),
            ShardMessage::Verified(answer) => {
                if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&answer.partition) {
                    hosted.handle_verification_response(&mut self.ctx, &answer);
                }
            }
            ShardMessage::Image(changed) => self.image_changed(&changed),
            ShardMessage::Opened(opened) => self.on_log_opened(*opened),
            ShardMessage::Removed { name, error } => self.on_directory_released(&name, error),
            ShardMessage::Disk { partition, opening, token, result } => {
                if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&partition)
                    && hosted.opening == opening
                {
                    // A completion may start the next write or an fsync.
                    if let Some((source, index)) = hosted.following {
                        self.ctx.env.work_at(WorkPlace::Fetcher { source, index });
                    }
                    hosted.enter_log(&self.ctx);
                    hosted.log.on_completion(token, result);
                    self.ctx.env.work_at(WorkPlace::OutsideLog);
                    hosted.process_pending_events(&mut self.ctx);
                }
            }
            ShardMessage::Altered { partition, leader_epoch, partition_epoch, answer } => {
                self.notify(partition, Event::Altered { leader_epoch, partition_epoch, answer });
            }
            ShardMessage::Fetched { source, generation, result } => {
                self.handle_fetch_response(source, generation, result)
            }
            ShardMessage::Ranged { source, generation, partition, leader_epoch, which, result } => {
                self.handle_list_offsets_response(source, generation, (partition, leader_epoch), which, result);
            }
            ShardMessage::StartStored { of: (partition, opening), start, done } => {
                if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&partition)
                    && hosted.opening == opening
                {
                    hosted.handle_log_start_checkpointed(&mut self.ctx, start, done);
                }
            }
            ShardMessage::Checkpointed(directory, points) => self.checkpointed(directory, points),
            ShardMessage::CleanerCheckpointStored(logs) => {
                for log in logs {
                    self.handle_dirty_offset_checkpointed(log);
                }
            }
            ShardMessage::DirectoryFailed(directory) => self.directory_failed(directory),
            ShardMessage::Directory(request) => self.directory_request(request),
            ShardMessage::Cleaning(request) => self.cleaning(request),
            ShardMessage::Repair(log, request) => self.repair_request(log, request),
            ShardMessage::Scrubbed(log, scrubbed) => self.finish_scrub_step(log, &scrubbed),
            ShardMessage::Vitals(reply) => drop(reply.send(self.vitals())),
            ShardMessage::Stop(done) => self.stop(done),
        }
    }

    /// Runs the partition timers and the periodic work that are due.
    fn run_timers(&mut self) {
        let now = self.ctx.now;
        while let Some((at, id)) = self.timers.first().copied()
            && at <= now.mono
        {
            self.timers.pop_first();
            if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) {
                self.ctx.env.charge_for(Work::Tick, 0, 0);
                hosted.timer = None;
                hosted.flush_if_due(now.mono);
                if hosted.retry_at.is_some_and(|due| due <= now.mono) {
                    DISK_RETRY.ran_out(super::opening::RETRY_BACKOFF);
                    hosted.retry(&mut self.ctx);
                }
                hosted.run(&mut self.ctx, Event::Tick);
                hosted.tick_coordinator(&mut self.ctx);
            }
        }

        self.expire_producers();
        self.apply_retention_if_due();
        self.scrub_if_due();
        if self.admission.retry_at <= now.mono {
            DISK_RETRY.ran_out(super::opening::RETRY_BACKOFF);
            self.open_postponed();
        }

        // A checkpoint of recovery points always includes the high watermarks.
        let recovery_points = self.next_recovery_points <= now.mono;
        if recovery_points {
            self.next_recovery_points = now.mono + self.recovery_point_interval();
        }
        if self.next_high_watermarks <= now.mono || recovery_points {
            self.next_high_watermarks = now.mono + self.high_watermark_interval();
            self.checkpoint_offsets(recovery_points);
            for slot in self.slots.values_mut() {
                if let Slot::Open(hosted, _) = slot {
                    hosted.retry(&mut self.ctx);
                }
            }
        }
    }

    /// Runs after each batch of messages: updates timers and fetch positions, retries requests that have waited, and
    /// sends the requests that the partitions have queued.
    fn finish_batch(&mut self) {
        let mut lowered = Vec::new();
        // Retried requests can touch partitions again, so repeat until none is left.
        while !self.ctx.touched.is_empty() {
            let mut unblocked = Vec::new();
            self.advance_repairs();
            self.follow_touched();

            let touched = self.ctx.touched.len();
            for index in 0..touched {
                let id = self.ctx.touched[index];
                self.unmark_if_copied(id);
                let Some(Slot::Open(hosted, waiting)) = self.slots.get_mut(&id) else { continue };
                hosted.touched = false;
                hosted.update_log_report(&self.ctx);
                self.tails.record_size(id, hosted.log.tail_memory());
                if !hosted.is_switching && hosted.cleaning.take_lowered() {
                    lowered.push((hosted.place.directory, (id, hosted.opening)));
                }

                // During shutdown the coordinators are gone and must not be loaded again, although their partitions may
                // still lead.
                let mut hosts_coordinators = self.stopping.is_none();
                inject!(stopping_shard_reloads, hosts_coordinators = true);
                if hosts_coordinators && let Some(image) = &self.image {
                    hosted.coordinate(&mut self.ctx, image);
                }

                // Schedule a retry if the leader epoch could not be stored, or the log waits for disk space.
                let mut has_unassigned_epoch = hosted.unassigned.is_some();
                inject!(epoch_waits_for_checkpoint, has_unassigned_epoch = false);
                if has_unassigned_epoch || hosted.log.waits_for_room() {
                    hosted.retry_at.get_or_insert(self.ctx.now.mono + super::opening::RETRY_BACKOFF);
                }

                // Each partition has one timer, set to its earliest deadline.
                let coordinator = hosted.coordinator_deadline();
                let repair = hosted.repair.as_ref().and_then(|repair| repair.machine.deadline());
                let timer = [hosted.machine.deadline(), hosted.flush_at, hosted.retry_at, coordinator, repair]
                    .into_iter()
                    .flatten()
                    .min();
                if timer != hosted.timer {
                    if let Some(at) = hosted.timer {
                        self.timers.remove(&(at, id));
                    }
                    if let Some(at) = timer {
                        self.timers.insert((at, id));
                    }
                    hosted.timer = timer;
                }

                if !waiting.is_empty() && !hosted.is_about_to_lead() {
                    unblocked.append(waiting);
                }
            }

            self.ctx.touched.drain(..touched);
            self.index_watches();
            if !unblocked.is_empty() {
                self.retry_waiting_requests(unblocked);
            }
        }

        while let Some(id) = self.tails.next_to_drop() {
            if let Some(Slot::Open(hosted, _)) = self.slots.get_mut(&id) {
                hosted.log.drop_tail();
            }
        }

        self.send_fetcher_requests();
        if !(self.ctx.markers.is_empty() && self.ctx.verifications.is_empty() && self.ctx.moves.is_empty()) {
            self.send_markers();
            self.send_verification_requests();
            self.move_groups();
        }
        if !(lowered.is_empty() && self.ctx.starts.is_empty()) {
            self.checkpoint_changes(&lowered);
        }

        self.report_if_ready();
        if let Some(why) = self.ctx.fatal.take() {
            self.ctx.env.observe(Observation::Fatal { why: why.clone() });
            (self.fatal)(why);
        }
        self.finish_stop_if_done();
    }

    /// Reports that the shard is ready once all logs which the first image assigns are open or offline.
    fn report_if_ready(&mut self) {
        let opening = |slot: &Slot| matches!(slot, Slot::Opening { .. });
        let is_idle = self.unready.is_some() && self.image.is_some() && self.admission.is_idle();
        if !is_idle || self.stopping.is_some() || self.slots.values().any(opening) {
            return;
        }
        if let Some(unready) = self.unready.take()
            && unready.fetch_sub(1, Ordering::Relaxed) == 1
        {
            let clean = self.ctx.directories.all.iter().all(|it| it.storage.startup.clean.is_some());
            tracing::info!(clean, "all logs are open");
            self.mark_directories_used();
            self.ctx.lifecycle.ready();
        }
    }
}
