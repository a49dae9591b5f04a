//! The way from one generation to the next, and what happens to members that are not heard from.

use std::time::Duration;

use instrument::{Timer, TimerKind, inject};
use protocol::{Bytes, ErrorCode, Monotonic, Str};

use super::group::{First, Group, Phase};
use crate::alarms::Alarm;
use crate::core::Core;
use crate::request::{Response, join_error, sync_error};

const SESSION: Timer =
    Timer::of(TimerKind::Silence, "session.timeout.ms", "the session of an unresponsive member to expire");
const NEWCOMER: Timer = Timer::fixed(TimerKind::Timeout, "the first JoinGroup of a new member to time out");
const JOINS: Timer = Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "members that have not rejoined");
const SYNCS: Timer = Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "members that have not sent SyncGroup");
const FIRST_JOINS: Timer =
    Timer::of(TimerKind::Delay, "group.initial.rebalance.delay.ms", "more members of a new group");

/// After this time the first JoinGroup request of a member is answered with an error, because its client may be gone:
/// the coordinator does not notice that while the request waits.
const NEWCOMER_WAITS: Duration = Duration::from_secs(300);

impl Group {
    /// Begins a join phase after a change, or looks whether the present one is complete.
    pub fn rebalance(&mut self, core: &mut Core) {
        match self.phase {
            Phase::Preparing { .. } => self.complete_if_joined(core),
            Phase::Empty | Phase::Completing | Phase::Stable => self.prepare(core),
        }
    }

    /// Begins a join phase.
    pub fn prepare(&mut self, core: &mut Core) {
        if self.phase == Phase::Completing {
            self.refuse_syncs(core, ErrorCode::RebalanceInProgress);
        }
        self.unsynced.clear();
        self.sync_until = Monotonic::NEVER;
        let mut timeout = self.rebalance_timeout();
        let delay = core.config.classic.initial_rebalance_delay;
        // A new group gives its members time to come, so that it does not rebalance for each.
        let first = (self.phase == Phase::Empty).then(|| First {
            more_came: false,
            delay,
            left: timeout.saturating_sub(delay),
        });
        inject!(join_phase_ends_early, timeout /= 4);
        let until = core.now.mono + if first.is_some() { delay } else { timeout };
        self.enter(core, Phase::Preparing { until, first });
        self.remind(core, until);
        self.complete_if_joined(core);
    }

    /// Ends the join phase if all members have joined. The first phase of a group lasts as long as it was meant to.
    pub(crate) fn complete_if_joined(&mut self, core: &mut Core) {
        let all = self.joined == self.members.len() && self.pending.is_empty();
        if all && matches!(self.phase, Phase::Preparing { first: None, .. }) {
            self.complete(core);
        }
    }

    /// Ends the join phase: the members that joined make the next generation.
    fn complete(&mut self, core: &mut Core) {
        let late = |member: &super::Member| member.join.is_none() && member.instance.is_none();
        let late: Vec<Str> = self.members.iter().filter(|(_, member)| late(member)).map(|(id, _)| id.clone()).collect();
        for id in &late {
            instrument::sometimes!("member_too_late_to_join");
            self.remove(id);
        }
        let has_joined = |id: &Str| self.members.get(id).is_some_and(|member| member.join.is_some());
        if !self.leader.as_ref().is_some_and(has_joined) {
            let joined = self.members.iter().find(|(_, member)| member.join.is_some());
            match joined.map(|(id, _)| id.clone()) {
                Some(id) => self.leader = Some(id),
                // Only static members are left, and none has returned yet.
                None if !self.members.is_empty() => {
                    let until = core.now.mono + self.rebalance_timeout();
                    self.phase = Phase::Preparing { until, first: None };
                    return self.remind(core, until);
                }
                None => self.leader = None,
            }
        }
        self.generation += 1;
        if self.members.is_empty() {
            inject!(empty_group_restarts_generations, self.generation = 0);
            self.protocol = None;
            self.enter(core, Phase::Empty);
            return self.write(core);
        }
        self.protocol = self.choose_protocol();
        self.enter(core, Phase::Completing);
        let ids: Vec<Str> = self.members.keys().cloned().collect();
        for id in &ids {
            let member = self.members.get_mut(id).expect("listed just now");
            member.is_new = false;
            if let Some(token) = member.join.take() {
                self.joined -= 1;
                let response = self.generation_of(id);
                core.reply_now(token, Response::Join(response));
            }
            self.renew_session(core, id);
        }
        self.unsynced = ids.into_iter().collect();
        self.sync_until = core.now.mono + self.rebalance_timeout();
        self.remind(core, self.sync_until);
    }

    /// Takes back the assignments of this generation, and responds to the SyncGroup requests that wait.
    pub(crate) fn refuse_syncs(&mut self, core: &mut Core, error: ErrorCode) {
        let mut answered = Vec::new();
        for (id, member) in &mut self.members {
            member.assignment = Bytes::new();
            if let Some(token) = member.sync.take() {
                core.reply_now(token, Response::Sync(sync_error(error)));
                answered.push(id.clone());
            }
        }
        for id in answered.iter() {
            self.renew_session(core, id);
        }
    }

    fn remind(&mut self, core: &mut Core, at: Monotonic) {
        self.reminder_set_at = core.now.mono;
        core.alarm(at, Alarm::Phase { group: self.name.clone() });
    }

    /// Ends the join phase, or removes the members that have sent no SyncGroup, if the time for that is over.
    pub(crate) fn phase_due(&mut self, core: &mut Core) {
        let now = core.now.mono;
        if let Phase::Preparing { until, first } = self.phase
            && until <= now
        {
            let timer = if first.is_some() { FIRST_JOINS } else { JOINS };
            timer.ran_out(now.since(self.reminder_set_at));
            match first {
                Some(First { more_came: true, delay, left }) if left > Duration::ZERO => {
                    let next = core.config.classic.initial_rebalance_delay.min(left);
                    let first = First { more_came: false, delay: next, left: left.saturating_sub(delay) };
                    self.phase = Phase::Preparing { until: now + next, first: Some(first) };
                    self.remind(core, now + next);
                }
                _ => {
                    inject!(rebalance_waits_for_the_silent if first.is_none(), return);
                    self.complete(core);
                }
            }
        }
        if self.sync_until <= now && matches!(self.phase, Phase::Completing | Phase::Stable) {
            self.sync_until = Monotonic::NEVER;
            let late = std::mem::take(&mut self.unsynced);
            if !late.is_empty() {
                inject!(no_sync_timeout, return);
                instrument::sometimes!("member_too_late_to_sync");
                SYNCS.ran_out(now.since(self.reminder_set_at));
                for id in late.iter() {
                    self.remove(id);
                }
                self.prepare(core);
            }
        }
    }

    /// A member was heard from: its session starts over.
    pub fn renew_session(&mut self, core: &mut Core, id: &Str) {
        let Some(member) = self.members.get_mut(id) else { return };
        let mut timeout = member.session_timeout;
        inject!(sessions_end_early, timeout = timeout * 3 / 5);
        let until = core.now.mono + timeout;
        // An alarm that rings earlier is enough, because `session_due` then sets the next one.
        let mut has_alarm = member.session_until <= until;
        inject!(newcomer_never_expires, has_alarm |= member.session_until < Monotonic::NEVER);
        member.session_until = until;
        if !has_alarm {
            core.alarm(until, Alarm::Session { group: self.name.clone(), member: id.clone() });
        }
    }

    /// Like [`renew_session`](Self::renew_session), for a member that does not know its id yet.
    pub(crate) fn start_first_session(&mut self, core: &mut Core, id: &Str) {
        let until = core.now.mono + NEWCOMER_WAITS;
        if let Some(member) = self.members.get_mut(id) {
            member.session_until = until;
        }
        core.alarm(until, Alarm::Session { group: self.name.clone(), member: id.clone() });
    }

    /// The alarm of a member's session rang.
    pub(crate) fn session_due(&mut self, core: &mut Core, id: &Str) {
        let now = core.now.mono;
        if self.pending.get(id).is_some_and(|until| *until <= now) {
            self.pending.remove(id);
            inject!(pending_member_holds_rebalance, return);
            return self.complete_if_joined(core);
        }
        let Some(member) = self.members.get_mut(id) else { return };
        // A member cannot send heartbeats while it waits for a response. Its next session begins with the response.
        if !member.is_new && (member.join.is_some() || member.sync.is_some()) {
            member.session_until = Monotonic::NEVER;
            return;
        }
        if member.session_until > now {
            let until = member.session_until;
            if until < Monotonic::NEVER {
                core.alarm(until, Alarm::Session { group: self.name.clone(), member: id.clone() });
            }
            return;
        }
        inject!(rebalance_waits_for_the_silent if matches!(self.phase, Phase::Preparing { .. }), {
            member.session_until = Monotonic::NEVER;
            return self.renew_session(core, id);
        });

        instrument::sometimes!("group_session_expired");
        let late = now.since(member.session_until);
        if member.is_new {
            NEWCOMER.ran_out(NEWCOMER_WAITS + late);
        } else {
            SESSION.ran_out(member.session_timeout + late);
        }
        self.drop_member(core, id);
        match self.phase {
            Phase::Completing | Phase::Stable => self.prepare(core),
            Phase::Preparing { .. } | Phase::Empty => self.complete_if_joined(core),
        }
    }

    /// Removes a member, or an id that was given to a client, and responds to its requests.
    pub(crate) fn drop_member(&mut self, core: &mut Core, id: &Str) {
        self.pending.remove(id);
        let Some(member) = self.remove(id) else { return };
        if let Some(token) = member.join {
            core.reply_now(token, Response::Join(join_error(&Str::EMPTY, ErrorCode::UnknownMemberId)));
        }
        if let Some(token) = member.sync {
            core.reply_now(token, Response::Sync(sync_error(ErrorCode::UnknownMemberId)));
        }
    }

    /// Responds to all requests that wait, because this coordinator ends.
    pub(crate) fn refuse_all(&mut self, core: &mut Core, error: ErrorCode) {
        for (id, member) in &mut self.members {
            if let Some(token) = member.join.take() {
                core.reply_now(token, Response::Join(join_error(id, error)));
            }
            if let Some(token) = member.sync.take() {
                core.reply_now(token, Response::Sync(sync_error(error)));
            }
        }
        self.joined = 0;
    }
}
