//! Fetch sessions that wait at a partition (KIP-227). The partition notifies them of changes, so no task has to poll
//! idle partitions.

use protocol::{NodeId, Offset};
use replication::{Effects, Event, SessionEntry, View, WatchKind};

use super::state::HostedPartition;
use super::waiting::Standing;
use crate::shard::context::Context;

/// With this many waiting sessions, the partition looks for those that have ended.
const STANDING_MANY: usize = 8;

impl HostedPartition {
    /// Reports the latest fetches of the waiting followers to the machine before the log end advances: they have
    /// repeated a fetch at the old end, which proves that they are in sync.
    pub fn recall_fetches(&mut self, ctx: &Context, effects: &mut Effects) {
        for standing in self.standing.iter().filter(|standing| !standing.replica.is_none()) {
            if let Some((at, broker_epoch)) = ctx.sessions.last_asked(standing.place) {
                let event = Event::StillFetched { replica: standing.replica, broker_epoch, at };
                self.machine.step(ctx.now, event, effects);
            }
        }
    }

    /// Registers a session whose fetch found no records, so that it hears of changes. `ends` are the high watermark and
    /// the log start that it was told.
    pub fn stand(
        &mut self,
        ctx: &Context,
        place: SessionEntry,
        replica: NodeId,
        kind: WatchKind,
        ends: (Offset, Offset),
    ) {
        let same = |standing: &mut Standing| {
            standing.place.session == place.session || (!replica.is_none() && standing.replica == replica)
        };
        // This fetch may be the last one of a process that has ended. Then the session that loses its place is the
        // living one, which must read again to get it back.
        for displaced in self.standing.extract_if(.., same).filter(|displaced| displaced.place != place) {
            ctx.sessions.changed(displaced.place, false);
        }
        if self.standing.len() >= STANDING_MANY {
            self.standing.retain(|standing| ctx.sessions.last_asked(standing.place).is_some());
        }
        self.standing.push(Standing { place, replica, kind });
        // A follower that may join the ISR has to be examined at each of its fetches.
        let may_rest = ends == (self.view.high_watermark, self.view.log_start_offset)
            && (replica.is_none() || self.view.isr.contains(&replica));
        ctx.sessions.watched(place, ends, may_rest);
    }

    /// Notifies the waiting sessions of a change. Sessions that now have something to read are no longer registered.
    pub fn tell_sessions(&mut self, ctx: &Context, before: &View) {
        if self.standing.is_empty() {
            return;
        }
        let now = &self.view;
        let role = (before.role, before.serving, before.leader_epoch) != (now.role, now.serving, now.leader_epoch);
        let end = before.log_end_offset != now.log_end_offset;
        let high_watermark = before.high_watermark != now.high_watermark;
        let stable = before.last_stable_offset != now.last_stable_offset;
        let other = before.log_start_offset != now.log_start_offset || before.isr != now.isr;
        if !(role || end || high_watermark || stable || other) {
            return;
        }
        self.standing.retain(|standing| {
            let wakes = role
                || match standing.kind {
                    WatchKind::LogEnd => end,
                    WatchKind::LastStable => stable,
                    WatchKind::HighWatermark | WatchKind::Replicated | WatchKind::LowWatermark => high_watermark,
                };
            ctx.sessions.changed(standing.place, wakes);
            !wakes
        });
    }
}
