//! Fetch sessions that wait at a partition (KIP-227). The partition notifies them of changes, so no task has to poll
//! idle partitions.

use hooks::Scale;
use protocol::{NodeId, Offset};
use replication::{Effects, Event, SessionEntry, View, WatchKind};

use super::state::HostedPartition;
use super::waiting::ParkedSession;
use crate::shard::context::Context;

/// With this many waiting sessions, the partition looks for those that have ended.
const PARKED_MANY: usize = 8;

impl HostedPartition {
    /// Reports the latest fetches of the waiting followers to the machine before the log end advances: they have
    /// repeated a fetch at the old end, which proves that they are in sync.
    pub fn recall_fetches(&mut self, ctx: &Context, effects: &mut Effects) {
        for parked_sessions in self.parked_sessions.iter().filter(|parked_sessions| !parked_sessions.replica.is_none())
        {
            if let Some((at, broker_epoch)) = ctx.sessions.last_asked(parked_sessions.place) {
                let event = Event::StillFetched { replica: parked_sessions.replica, broker_epoch, at };
                self.machine.step(ctx.now, event, effects);
            }
        }
    }

    /// Registers a session whose fetch found no records, so that it learns of changes. `ends` are the high watermark
    /// and the log start that it was told.
    pub fn park(
        &mut self,
        ctx: &Context,
        place: SessionEntry,
        replica: NodeId,
        kind: WatchKind,
        ends: (Offset, Offset),
    ) {
        let same = |parked_sessions: &mut ParkedSession| {
            parked_sessions.place.session == place.session || (!replica.is_none() && parked_sessions.replica == replica)
        };
        // This fetch may be the last one of a process that has ended. Then the session that loses its place is the
        // living one, which must read again to get it back.
        for displaced in self.parked_sessions.extract_if(.., same).filter(|displaced| displaced.place != place) {
            ctx.sessions.changed(displaced.place, false);
        }
        if self.parked_sessions.len() >= Scale::TurnItems.limit(PARKED_MANY) {
            self.parked_sessions.retain(|parked_sessions| ctx.sessions.last_asked(parked_sessions.place).is_some());
        }
        self.parked_sessions.push(ParkedSession { place, replica, kind });
        // A follower that may join the ISR, or whose last counted offset is an old one, has to be examined at its next
        // fetch.
        let is_counted = self.machine.follower_end(replica) == Some(self.view.log_end_offset);
        let may_rest = ends == (self.view.high_watermark, self.view.log_start_offset)
            && (replica.is_none() || is_counted && self.view.isr.contains(&replica));
        ctx.sessions.watched(place, ends, may_rest);
    }

    /// A fetch of this follower has set its offset. It may be a late one from a connection that the follower gave up,
    /// so its other sessions must read again: a session that rests would never correct that offset.
    pub fn unsettle_other_sessions(&self, ctx: &Context, replica: NodeId, place: Option<SessionEntry>) {
        for parked in self.parked_sessions.iter().filter(|it| it.replica == replica && Some(it.place) != place) {
            ctx.sessions.changed(parked.place, false);
        }
    }

    /// Notifies the waiting sessions of a change. Sessions that now have something to read are no longer registered.
    pub fn notify_sessions(&mut self, ctx: &Context, before: &View) {
        if self.parked_sessions.is_empty() {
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
        self.parked_sessions.retain(|parked_sessions| {
            let wakes = role
                || match parked_sessions.kind {
                    WatchKind::LogEnd => end,
                    WatchKind::LastStable => stable,
                    WatchKind::HighWatermark | WatchKind::Replicated | WatchKind::LowWatermark => high_watermark,
                };
            ctx.sessions.changed(parked_sessions.place, wakes);
            !wakes
        });
    }
}
