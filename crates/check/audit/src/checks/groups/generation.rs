//! What a coordinator has of a classic group beside its record: the phase of a rebalance, and the timers of members.

use std::fmt;
use std::time::Duration;

use collections::SortedMap;
use protocol::Str;
use protocol::messages::{GroupMetadataValue, JoinGroupRequest};
use protocol::run_time::Time;

use crate::checks::groups::assignment::Assignments;
use crate::checks::groups::join_phase::JoinPhase;
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, Judge};
use crate::checks::requests::ruling::{Ruling, Skip, Unknown};
use crate::event::MessageTimes;
use crate::model::node::limits::millis;
use crate::model::track::Track;
use crate::words::Or;

/// Shows the phase of a group with its generation.
pub struct InPhase(pub Option<(Phase, i32)>);

impl fmt::Display for InPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some((phase, generation)) => write!(f, "{phase} in generation {generation}"),
            None => f.write_str("in an unknown state"),
        }
    }
}

/// What all JoinGroup responses of a generation agree on.
#[derive(PartialEq, Eq)]
pub struct Announced {
    pub generation: i32,
    pub protocol: Option<Str>,
    pub leader: Str,
}

impl fmt::Display for Announced {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "generation {}, protocol {} and leader {}",
            self.generation,
            Or(self.protocol.as_ref(), "none"),
            self.leader
        )
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    Empty,
    Preparing,
    Completing,
    Stable,
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Empty => "Empty",
            Self::Preparing => "PreparingRebalance",
            Self::Completing => "CompletingRebalance",
            Self::Stable => "Stable",
        })
    }
}

/// A member, with the earliest times at which its coordinator may remove it.
pub struct Member {
    pub instance: Option<Str>,
    pub session_timeout: Duration,
    pub rebalance_timeout: Duration,
    /// Its session was renewed at this time, or later.
    pub renewed_at: Time,
    /// Since when the rebalance has waited for its JoinGroup or SyncGroup.
    pub awaited_since: Option<Time>,
    /// Whether a request has asked to remove or to replace it.
    pub is_leaving: bool,
}

impl Member {
    /// A member of a generation that began at this time. The timeouts are in ms.
    pub fn new(instance: Option<&Str>, session: i32, rebalance: i32, began_at: Time) -> Self {
        let rebalance_timeout = millis(if rebalance < 0 { session } else { rebalance });
        Self {
            instance: instance.map(Str::detached),
            session_timeout: millis(session),
            rebalance_timeout,
            renewed_at: began_at,
            awaited_since: Some(began_at),
            is_leaving: false,
        }
    }

    pub fn may_be_removed(&self, judge: &Judge<'_>) -> bool {
        self.is_leaving || judge.has_passed(self.renewed_at, self.session_timeout) || self.may_be_given_up(judge)
    }

    /// Whether its rebalance timeout may have ended.
    pub fn may_be_given_up(&self, judge: &Judge<'_>) -> bool {
        self.awaited_since.is_some_and(|since| judge.has_passed(since, self.rebalance_timeout))
    }
}

/// A classic group at one coordinator.
#[derive(Default)]
pub struct Generation {
    /// Since when the node leads the group's partition.
    pub leads_since: Time,
    /// When the model was last looked at.
    pub used_at: Time,
    /// The phase and the generation; `None` while they are not known.
    pub phase: Track<Option<(Phase, i32)>>,
    /// Whether the group has the protocol of KIP-848, to which the rules of classic groups do not apply.
    pub is_consumer_group: bool,
    /// When the generation began, or was loaded.
    pub began_at: Time,
    pub members: SortedMap<Str, Member>,
    /// When each member id was last in a request or a response.
    pub heard: SortedMap<Str, Time>,
    /// When members were confirmed to have left.
    pub left: SortedMap<Str, Time>,
    /// The generation, protocol and leader in the last JoinGroup response.
    pub announced: Option<Announced>,
    pub joins: JoinPhase,
    pub assignments: Assignments,
}

impl Generation {
    /// The group as a new coordinator loads it. `record` is `None` if it is not known what the log has.
    pub fn loaded(leads_since: Time, record: Option<Option<&GroupMetadataValue>>) -> Self {
        let phase = record.map(|record| match record {
            Some(record) if !record.members.is_empty() => (Phase::Stable, record.generation),
            _ => (Phase::Empty, record.map_or(0, |record| record.generation)),
        });
        let mut loaded = Self { leads_since, began_at: leads_since, phase: Track::new(phase), ..Self::default() };
        loaded.used_at = leads_since;
        if let Some(record) = record.flatten() {
            loaded.take_members(record);
        }
        for member in loaded.members.values_mut() {
            member.awaited_since = None;
        }
        loaded
    }

    /// The group has exactly the members of this record.
    pub fn take_members(&mut self, record: &GroupMetadataValue) {
        let mut before = std::mem::take(&mut self.members);
        for it in &record.members {
            let instance = it.group_instance_id.as_ref();
            let new = || Member::new(instance, it.session_timeout, it.rebalance_timeout, self.began_at);
            self.members.insert(it.member_id.clone(), before.remove(&it.member_id).unwrap_or_else(new));
        }
    }

    /// A member learns of the generation that waits for its assignment. As in Kafka, a JoinGroup that it repeats after
    /// the join phase does not change its timeouts: those of the request with which it joined stay.
    pub fn admit(&mut self, x: &Exchange<'_>, id: &Str, request: &JoinGroupRequest) {
        let is_repeated = x.read_at > self.began_at;
        // It was read in the join phase, or has begun that.
        let has_joined = |read_at: Time| read_at <= self.began_at && self.phase.during(read_at).count() <= 3;
        let unanswered =
            x.node.waiting.messages::<JoinGroupRequest>(&request.group_id).filter(|(message, it)| {
                is_repeated && it.member_id == *id && message.read_at().is_some_and(has_joined)
            });
        let before = self.members.get(id);
        let joined = match unanswered.last() {
            Some((_, first)) => first,
            None if is_repeated && before.is_some_and(|it| it.renewed_at >= self.began_at) => return,
            None => request,
        };
        let instance = request.group_instance_id.as_ref();
        let mut member = Member::new(instance, joined.session_timeout_ms, joined.rebalance_timeout_ms, self.began_at);
        member.is_leaving = before.is_some_and(|before| before.is_leaving);
        self.members.insert(id.detached(), member);
    }

    /// The coordinator may have changed the group in a way that no event shows.
    pub fn forget(&mut self, now: Time) {
        self.phase.set(now, None);
        self.members.clear();
        self.left.clear();
        self.joins.follows_stable = false;
        self.joins.joined.clear();
        self.announced = None;
    }

    /// The phase and the generation now, for a rule of this guarantee.
    pub fn present(&self, guarantee: Guarantee) -> Ruling<(Phase, i32)> {
        match *self.phase.now() {
            Some(present) => Ok(present),
            None if self.is_consumer_group => Err(Skip::NoItem),
            None => Err(Skip::Unchecked(guarantee, Unknown::Phase)),
        }
    }

    /// Whether the phase and the generation were known from this time on, and the condition has held for them.
    pub fn always(&self, from: Time, holds: impl Fn(Phase, i32) -> bool) -> bool {
        self.phase.always(from, |state| state.is_some_and(|(phase, generation)| holds(phase, generation)))
    }
}
