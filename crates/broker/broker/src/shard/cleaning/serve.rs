//! Serves the log cleaner's requests in the shard that owns the logs.

use collections::SortedMap;
use instrument::inject;
use protocol::{Offset, TopicIdPartition};
use replication::Role;
use runtime::{Observation, effect};

use super::request::{Candidate, CleaningEnd, CleaningJob, CleaningRequest, LogId};
use crate::shard::hold::are_logs_held;
use crate::shard::partition::state::HostedPartition;
use crate::shard::partition::waiting::Purpose;
use crate::shard::rules;
use crate::shard::state::{Shard, Slot};

impl Shard {
    pub fn cleaning(&mut self, request: CleaningRequest) {
        match request {
            CleaningRequest::Survey(reply) => drop(reply.send(self.cleaning_candidates())),
            CleaningRequest::Begin(..) | CleaningRequest::Replace(..) if are_logs_held(&self.ctx.env) => {}
            CleaningRequest::Begin(log, reply) => {
                if let Some(job) = self.begin_cleaning(log) {
                    let _ = reply.send(Box::new(job));
                }
            }
            CleaningRequest::Replace(log, segment, reply) => {
                let Some(hosted) = find_open_log(&mut self.slots, log) else { return };
                let partition = hosted.name.clone();
                let end = segment.end();
                hosted.machine.note_dropped_below(segment.dropped_below());
                hosted.arm_guard("missed-tombstone", segment.expired().tombstones);
                hosted.arm_guard("missed-marker", segment.expired().markers);
                self.ctx.env.observe(Observation::LogCleaned { partition, end });

                self.ctx.env.before(effect!("partition.replace"));
                let ticket = hosted.log.replace(segment);
                self.ctx.env.after(effect!("partition.replace"));
                hosted.tickets.insert(ticket, Purpose::Replace(reply));
                hosted.process_pending_events(&mut self.ctx);
            }
            CleaningRequest::End(log, end) => self.end_cleaning(log, end),
        }
    }

    /// Resumes the appends to a log, after the cleaner's checkpoint has stored its lowered first dirty offset.
    pub fn handle_dirty_offset_checkpointed(&mut self, log: LogId) {
        let Some(hosted) = find_open_log(&mut self.slots, log) else { return };
        hosted.cleaning.handle_dirty_offset_checkpointed();
        hosted.release_appends(&mut self.ctx);
        hosted.retry(&mut self.ctx);
        hosted.process_pending_events(&mut self.ctx);
    }

    fn cleaning_candidates(&mut self) -> Vec<Candidate> {
        if !std::mem::replace(&mut self.has_surveyed, true) {
            // The recovery points must be checkpointed before the cleaner's checkpoint is first written.
            self.checkpoint_offsets(true);
        }

        let now = self.ctx.now.wall;
        if self.stopping.is_some() {
            return Vec::new();
        }
        let Some(image) = &self.image else { return Vec::new() };
        let open = self.slots.values().filter_map(|slot| match slot {
            Slot::Open(hosted, _) => Some(&**hosted),
            _ => None,
        });

        let candidate = |hosted: &HostedPartition| {
            let _span = tracing::trace_span!("cleaner", partition = %hosted.name).entered();
            let rules = rules::cleaning(image, &self.ctx.config, &hosted.name.topic);
            let dirty = hosted.log.dirty(hosted.cleaning.first_dirty_offset, hosted.cleanable_end(), now, &rules);
            if self.ctx.env.observed() {
                let in_kafka =
                    hosted.log.dirty_below(hosted.cleaning.first_dirty_offset, hosted.cleanable_end(), now, &rules);
                if in_kafka.to > dirty.to && in_kafka.is_due(&rules) {
                    hosted.arm_guard("unflushed-compaction", in_kafka.to);
                }
            }
            let log = (hosted.id, hosted.opening);
            Candidate { log, name: hosted.name.clone(), dirty, is_due: dirty.is_due(&rules) }
        };
        open.filter(|hosted| hosted.can_be_cleaned()).map(candidate).collect()
    }

    fn begin_cleaning(&mut self, log: LogId) -> Option<CleaningJob> {
        if self.stopping.is_some() {
            return None;
        }
        let image = self.image.clone()?;
        let hosted = find_open_log(&mut self.slots, log).filter(|hosted| hosted.can_be_cleaned())?;

        let _span = tracing::trace_span!("cleaner", partition = %hosted.name).entered();
        let rules = rules::cleaning(&image, &self.ctx.config, &hosted.name.topic);
        let dirty =
            hosted.log.dirty(hosted.cleaning.first_dirty_offset, hosted.cleanable_end(), self.ctx.now.wall, &rules);
        let mut plan = hosted.log.plan_cleaning(&dirty);

        // A replica outside the ISR may not have fetched the markers and tombstones yet, and must not miss them.
        plan.keeps_markers = image.partition(log.0).is_none_or(|it| it.isr.len() < it.replicas.len());
        plan.dropped_below = hosted.machine.dropped_below();
        Some(CleaningJob {
            plan,
            disk: hosted.place.disk.clone(),
            delete_retention_ms: rules.delete_retention_ms,
            alive: hosted.cleaning.begin(),
        })
    }

    fn end_cleaning(&mut self, log: LogId, end: CleaningEnd) {
        let stopping = self.stopping.is_some();
        let Some(hosted) = find_open_log(&mut self.slots, log) else { return };
        hosted.cleaning.end(end);
        self.cleaner.count_failure(&hosted.cleaning);
        if stopping {
            return;
        }

        // Retention was paused during the cleaning.
        hosted.apply_retention(&mut self.ctx);
        if hosted.repair.is_some() {
            hosted.process_pending_events(&mut self.ctx);
        }
        if matches!(end, CleaningEnd::Clean(_)) {
            self.checkpoint_offsets(false);
        }
    }
}

fn find_open_log(
    slots: &mut SortedMap<TopicIdPartition, Slot>,
    (partition, opening): LogId,
) -> Option<&mut HostedPartition> {
    match slots.get_mut(&partition) {
        Some(Slot::Open(hosted, _)) if hosted.opening == opening => Some(hosted),
        _ => None,
    }
}

impl HostedPartition {
    fn can_be_cleaned(&self) -> bool {
        inject!(cleaner_skips_followers if self.view.role == Role::Follower, return false);
        let is_repairing =
            self.repair.as_ref().is_some_and(|repair| repair.machine.is_attempting()) || self.log.must_reopen();
        let is_idle = !self.cleaning.is_running && !self.is_truncating() && !is_repairing;
        let is_healthy = !self.cleaning.has_failed && !self.closed && self.view.role != Role::Offline;
        self.log.config().compacted && is_idle && is_healthy
    }

    /// The offset up to which the log may be cleaned: below it, all records are committed and all transactions are
    /// decided. Otherwise an uncommitted record could replace a committed one, and then be truncated itself.
    fn cleanable_end(&self) -> Offset {
        // KAFKA-13194: without an open transaction, only the log end offset limited the cleaner.
        inject!(clean_past_hw if self.view.last_stable_offset == self.view.high_watermark, {
            return self.view.log_end_offset;
        });
        inject!(clean_past_open_transaction if self.view.last_stable_offset < self.view.high_watermark, {
            return self.view.high_watermark;
        });
        self.view.last_stable_offset
    }
}
