//! Fetch sessions (KIP-227) that are parked at a partition, because their last read found no records. The partition
//! notifies them of changes, so no task has to poll idle partitions.

use instrument::{Scale, inject};
use protocol::{NodeId, Offset};
use replication::{Effects, Event, FetchFrom, SessionEntry, View, WatchKind};

use super::state::HostedPartition;
use super::waiting::ParkedSession;
use crate::shard::context::Context;

/// With this many parked sessions, the partition starts to remove the consumer sessions that have ended.
const CLEANUP_THRESHOLD_SESSIONS: usize = 8;

impl HostedPartition {
    /// Tells the state machine when each parked follower last sent a Fetch. Those requests skipped this partition, but
    /// they prove that the follower was caught up at that time. This must run before the log end offset advances, and
    /// before a late Fetch lowers a follower's offset.
    pub(crate) fn report_idle_fetches(&mut self, ctx: &Context, effects: &mut Effects) {
        for parked in self.parked_sessions.iter().filter(|parked| !parked.replica.is_none()) {
            inject!(forgotten_partition_lags if ctx.sessions.has_forgotten(parked.place), continue);
            // If the session has ended or has forgotten this partition, the time of its last Fetch is unknown. The lag
            // of an ISR member then counts from now.
            let assume_now = || self.view.isr.contains(&parked.replica).then_some((ctx.now.mono, parked.broker_epoch));
            if let Some((at, broker_epoch)) = ctx.sessions.last_fetch(parked.place).or_else(assume_now) {
                self.machine.step(ctx.now, Event::StillFetched { replica: parked.replica, broker_epoch, at }, effects);
            }
        }
    }

    /// Parks a session whose fetch found no records, so that it is notified of changes. `ends` are the high watermark
    /// and the log start offset in its response.
    pub(crate) fn park_session(
        &mut self,
        ctx: &Context,
        place: SessionEntry,
        from: &FetchFrom,
        kind: WatchKind,
        ends: (Offset, Offset),
    ) {
        let FetchFrom { replica, broker_epoch, .. } = *from;

        // Remove this session's previous entry, and entries of sessions that have ended. A follower's other live
        // sessions must stay, because this fetch may be the last one from a process that has already exited.
        let is_crowded = self.parked_sessions.len() >= Scale::TurnItems.limit(CLEANUP_THRESHOLD_SESSIONS);
        self.parked_sessions.retain(|parked| {
            let may_remove = if parked.replica.is_none() { is_crowded } else { parked.replica == replica };
            parked.place.session != place.session && !(may_remove && ctx.sessions.last_fetch(parked.place).is_none())
        });
        self.parked_sessions.push(ParkedSession { place, replica, broker_epoch, kind });

        // Later fetches may skip this partition only if the session is up to date. A follower must also be in the ISR,
        // with the log end as its recorded offset; otherwise the leader has to see its next fetch.
        let is_at_log_end = self.machine.follower_end(replica) == Some(self.view.log_end_offset);
        let may_skip = ends == (self.view.high_watermark, self.view.log_start_offset)
            && (replica.is_none() || is_at_log_end && self.view.isr.contains(&replica));
        ctx.sessions.watched(place, ends, may_skip);
    }

    /// Makes a follower's other sessions read this partition again, after a fetch has set the follower's offset. That
    /// fetch may be a late one from an abandoned connection, and a session that skips the partition would never
    /// correct the offset.
    pub(crate) fn mark_other_sessions_changed(&self, ctx: &Context, replica: NodeId, place: Option<SessionEntry>) {
        for parked in self.parked_sessions.iter().filter(|it| it.replica == replica && Some(it.place) != place) {
            ctx.sessions.changed(parked.place, false);
        }
    }

    /// Notifies the parked sessions of a change. A session that has something to read is woken and no longer parked.
    pub(crate) fn notify_sessions(&mut self, ctx: &mut Context, before: &View) {
        if self.parked_sessions.is_empty() {
            return;
        }

        let now = &self.view;
        let role_changed =
            (before.role, before.serving, before.leader_epoch) != (now.role, now.serving, now.leader_epoch);
        let end_changed = before.log_end_offset != now.log_end_offset;
        let high_watermark_changed = before.high_watermark != now.high_watermark;
        let last_stable_changed = before.last_stable_offset != now.last_stable_offset;
        let start_or_isr_changed = before.log_start_offset != now.log_start_offset || before.isr != now.isr;
        if !(role_changed || end_changed || high_watermark_changed || last_stable_changed || start_or_isr_changed) {
            return;
        }

        self.parked_sessions.retain(|parked| {
            let wakes = role_changed
                || match parked.kind {
                    WatchKind::LogEnd => end_changed,
                    WatchKind::LastStable => last_stable_changed,
                    WatchKind::HighWatermark | WatchKind::Replicated | WatchKind::LowWatermark => {
                        high_watermark_changed
                    }
                };
            inject!(fetch_sleeps_after_disk_error if ctx.past.has_disk_error, {
                ctx.session_changed(parked.place, false);
                return !wakes;
            });
            inject!(follower_wakes_no_reader if !role_changed && now.leader != ctx.node, {
                ctx.session_changed(parked.place, false);
                return !wakes;
            });
            ctx.session_changed(parked.place, wakes);
            !wakes
        });
    }
}
