//! The state that a coordinator keeps for a classic group in memory only: the rebalance phase and the members' timers.

use std::fmt;
use std::time::Duration;

use collections::SortedMap;
use protocol::Str;
use protocol::messages::{GroupMetadataValue, JoinGroupRequest};
use protocol::run_time::Time;

use crate::checks::groups::assignment::TimedOutSyncs;
use crate::checks::groups::join_phase::JoinPhase;
use crate::display::ValueOr;
use crate::event::MessageTimes;
use crate::model::node::limits::millis;
use crate::model::track::TrackedValue;
use crate::protocol_rule::context::{Guarantee, RuleContext};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::skip::{RuleResult, Skip, Unknown};

/// Displays a group's phase and generation in the evidence of a violation.
pub struct PhaseDisplay(pub Option<(Phase, i32)>);

impl fmt::Display for PhaseDisplay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some((phase, generation)) => write!(f, "{phase} in generation {generation}"),
            None => f.write_str("in an unknown state"),
        }
    }
}

/// The fields that must be equal in all JoinGroup responses of one generation.
#[derive(PartialEq, Eq)]
pub struct GenerationInfo {
    pub generation: i32,
    pub protocol: Option<Str>,
    pub leader: Str,
}

impl fmt::Display for GenerationInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "generation {}, protocol {} and leader {}",
            self.generation,
            ValueOr(self.protocol.as_ref(), "none"),
            self.leader
        )
    }
}

/// The state of a classic group. `Preparing` is the join phase, and `Completing` waits for the leader's SyncGroup.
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

/// A member of a classic group, with the timers that tell when its coordinator may evict it at the earliest.
pub struct Member {
    /// The `group.instance.id` of a static member.
    pub instance: Option<Str>,
    pub session_timeout: Duration,
    pub rebalance_timeout: Duration,
    /// The earliest time at which the coordinator can have last renewed the member's session.
    pub renewed_at: Time,
    /// Since when a rebalance has been waiting for the member's JoinGroup or SyncGroup.
    pub awaited_since: Option<Time>,
    /// Whether a LeaveGroup has named the member, or a JoinGroup with the same instance id is replacing it.
    pub is_leaving: bool,
}

impl Member {
    /// A member of a generation that began at `began_at`.
    pub fn new(instance: Option<&Str>, session_ms: i32, rebalance_ms: i32, began_at: Time) -> Self {
        // JoinGroup version 0 has no rebalance timeout, and uses the session timeout instead.
        let rebalance_timeout = millis(if rebalance_ms < 0 { session_ms } else { rebalance_ms });
        Self {
            instance: instance.map(Str::detached),
            session_timeout: millis(session_ms),
            rebalance_timeout,
            renewed_at: began_at,
            awaited_since: Some(began_at),
            is_leaving: false,
        }
    }

    pub(crate) fn may_be_removed(&self, context: &RuleContext<'_>) -> bool {
        self.is_leaving
            || context.may_have_expired(self.renewed_at, self.session_timeout)
            || self.may_have_missed_rebalance(context)
    }

    /// Whether the member's rebalance timeout may have expired.
    pub(crate) fn may_have_missed_rebalance(&self, context: &RuleContext<'_>) -> bool {
        self.awaited_since.is_some_and(|since| context.may_have_expired(since, self.rebalance_timeout))
    }
}

/// The model of one classic group at one coordinator.
#[derive(Default)]
pub struct ClassicGroup {
    /// Since when the node has led the group's partition of `__consumer_offsets`.
    pub leads_since: Time,
    /// When a rule last used this model. A disk failure after that time makes the phase unknown.
    pub last_used_at: Time,
    /// The history of the phase and the generation. The value is `None` while they are unknown.
    pub phase: TrackedValue<Option<(Phase, i32)>>,
    /// Whether the group uses the KIP-848 protocol, so that the rules of classic groups do not apply.
    pub is_consumer_group: bool,
    /// When the current generation began, or when the coordinator loaded it.
    pub began_at: Time,
    pub members: SortedMap<Str, Member>,
    /// By member id: when the coordinator last read or answered a request of the member.
    pub last_contact: SortedMap<Str, Time>,
    /// By member id: when a LeaveGroup response confirmed that the member had left.
    pub left_at: SortedMap<Str, Time>,
    /// The generation, protocol and leader in the last JoinGroup response.
    pub announced: Option<GenerationInfo>,
    pub join_phase: JoinPhase,
    pub timed_out_syncs: TimedOutSyncs,
}

impl ClassicGroup {
    /// The group as a new coordinator loads it. `record` is `None` if the log's contents are unknown, and `Some(None)`
    /// if the log has no record of the group.
    pub fn load(leads_since: Time, record: Option<Option<&GroupMetadataValue>>) -> Self {
        let phase = record.map(|record| match record {
            Some(record) if !record.members.is_empty() => (Phase::Stable, record.generation),
            _ => (Phase::Empty, record.map_or(0, |record| record.generation)),
        });
        let mut loaded =
            Self { leads_since, began_at: leads_since, phase: TrackedValue::new(phase), ..Self::default() };
        loaded.last_used_at = leads_since;

        if let Some(record) = record.flatten() {
            loaded.replace_members(record);
        }
        for member in loaded.members.values_mut() {
            member.awaited_since = None;
        }
        loaded
    }

    /// Replaces the members with those of the record. A member that stays keeps its timers.
    pub(crate) fn replace_members(&mut self, record: &GroupMetadataValue) {
        let mut before = std::mem::take(&mut self.members);
        for it in &record.members {
            let instance = it.group_instance_id.as_ref();
            let new = || Member::new(instance, it.session_timeout, it.rebalance_timeout, self.began_at);
            self.members.insert(it.member_id.clone(), before.remove(&it.member_id).unwrap_or_else(new));
        }
    }

    /// Adds a member that has received its JoinGroup response while the group is in CompletingRebalance.
    ///
    /// As in Kafka, a JoinGroup that the member repeats after the join phase does not change its timeouts. The member
    /// keeps the timeouts of the request with which it joined.
    pub fn admit(&mut self, exchange: &Exchange<'_>, id: &Str, request: &JoinGroupRequest) {
        /// The phase before the join phase, PreparingRebalance and CompletingRebalance.
        const PHASES_SINCE_JOIN: usize = 3;

        // Look for the member's original JoinGroup, which started the join phase or was read during it.
        let is_repeated = exchange.read_at > self.began_at;
        let was_in_join_phase =
            |read_at: Time| read_at <= self.began_at && self.phase.values_since(read_at).count() <= PHASES_SINCE_JOIN;
        let unanswered = exchange.node.waiting_requests.messages_for::<JoinGroupRequest>(&request.group_id).filter(
            |(message, it)| is_repeated && it.member_id == *id && message.read_at().is_some_and(was_in_join_phase),
        );
        let before = self.members.get(id);
        let joined = match unanswered.last() {
            Some((_, original)) => original,
            // The original JoinGroup was answered, so the member has been admitted already.
            None if is_repeated && before.is_some_and(|it| it.renewed_at >= self.began_at) => return,
            None => request,
        };

        let instance = request.group_instance_id.as_ref();
        let mut member = Member::new(instance, joined.session_timeout_ms, joined.rebalance_timeout_ms, self.began_at);
        member.is_leaving = before.is_some_and(|before| before.is_leaving);
        self.members.insert(id.detached(), member);
    }

    /// Forgets the phase and the members, because the coordinator may have changed them without reporting an event.
    pub(crate) fn mark_unknown(&mut self, now: Time) {
        self.phase.set(now, None);
        self.members.clear();
        self.left_at.clear();
        self.join_phase.follows_stable = false;
        self.join_phase.joined.clear();
        self.announced = None;
    }

    /// The current phase and generation. If they are unknown, the check of `guarantee` counts an unchecked item.
    pub(crate) fn current_phase(&self, guarantee: Guarantee) -> RuleResult<(Phase, i32)> {
        match *self.phase.now() {
            Some(current) => Ok(current),
            None if self.is_consumer_group => Err(Skip::NotApplicable),
            None => Err(Skip::Unchecked(guarantee, Unknown::RebalancePhase)),
        }
    }

    /// Whether the phase and the generation have been known, and have satisfied `holds`, at all times since `from`.
    pub fn always(&self, from: Time, holds: impl Fn(Phase, i32) -> bool) -> bool {
        self.phase.always_held(from, |state| state.is_some_and(|(phase, generation)| holds(phase, generation)))
    }
}
