//! A consumer group: the index of its records, the deadlines of its members, and the way in which its records change.

use std::sync::Arc;

use collections::SortedMap;
use instrument::{Timer, TimerKind, inject};
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue as Assignment, ConsumerGroupMemberMetadataValue as Subscription,
    ConsumerGroupMetadataValue as Epoch, ConsumerGroupRegularExpressionValue as Resolved,
    ConsumerGroupTargetAssignmentMemberValue as Target,
};
use protocol::{GroupState, Monotonic, Str};

use super::clock::Clock;
use super::current::{Current, MemberState};
use super::index::Index;
use super::settings;
use super::topics::Topics;
use crate::alarms::Alarm;
use crate::core::Core;
use crate::event::GroupChange;
use crate::record::{MemberKey, Record, RegexKey};

const SESSION: Timer = Timer::of(
    TimerKind::Silence,
    "group.consumer.session.timeout.ms",
    "the session of an unresponsive member to expire",
);
const CLASSIC_SESSION: Timer =
    Timer::of(TimerKind::Silence, "session.timeout.ms", "the session of an unresponsive member to expire");
const REBALANCE: Timer =
    Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "a member that has not completed its rebalance");

/// The epoch of a group and of its target assignment before the first record.
pub const FIRST_EPOCH: i32 = 1;

/// See the module's documentation.
#[derive(Clone, Debug)]
pub struct Group {
    pub name: Str,
    /// Invariant: the index of the records as they are now.
    pub index: Index,
    /// Invariant: each member has one.
    pub clocks: SortedMap<Str, Clock>,
    /// The count of topic changes for which the hash of its topics was computed.
    pub topics_seen: Option<u64>,
    /// The epoch that it gets because its log lacks records, until [`Self::renew`] has written that.
    pub repaired_epoch: Option<i32>,
    /// What observers know.
    reported: Option<Summary>,
}

/// What observers learn of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Summary {
    state: GroupState,
    generation: i32,
    members: usize,
}

impl Group {
    /// The group as its records have it, if there are any. Every member gets a new session.
    pub fn load(core: &mut Core, name: Str) -> Self {
        let index = Index::of(&core.state, &name);
        let mut group =
            Self { name, index, clocks: SortedMap::new(), topics_seen: None, repaired_epoch: None, reported: None };
        let first = MemberKey::first(group.name.clone());
        let members = core.state.members.range(first..).take_while(|(key, _)| key.group == group.name);
        let members: Vec<Str> = members.map(|(key, _)| key.member.clone()).collect();
        for id in &members {
            group.renew_session(core, id);
            group.await_revocation(core, id);
        }
        group.repaired_epoch = group.epoch_after_loss(core);
        group.reported = Some(group.summary(core));
        group
    }

    pub fn key(&self, member: &Str) -> MemberKey {
        MemberKey { group: self.name.clone(), member: member.clone() }
    }

    pub fn member<'a>(&self, core: &'a Core, id: &Str) -> Option<&'a Arc<Subscription>> {
        core.state.members.get(&self.key(id))
    }

    pub fn assignment<'a>(&self, core: &'a Core, id: &Str) -> Option<&'a Arc<Assignment>> {
        core.state.assignments.get(&self.key(id))
    }

    /// What a member owns; nothing, if it is about to join.
    pub fn current(&self, core: &Core, id: &Str) -> Current {
        self.assignment(core, id).map_or_else(Current::new, |record| Current::read(record))
    }

    /// The topics of a regular expression, if it is resolved.
    pub fn resolved<'a>(&self, core: &'a Core, regex: &Str) -> Option<&'a Arc<Resolved>> {
        core.state.regexes.get(&RegexKey { group: self.name.clone(), regex: regex.clone() })
    }

    pub fn epoch(&self, core: &Core) -> i32 {
        let stored = || core.state.epochs.get(&self.name).map_or(FIRST_EPOCH, |record| record.epoch);
        self.repaired_epoch.unwrap_or_else(stored)
    }

    /// The epoch of the target assignment.
    pub fn target_epoch(&self, core: &Core) -> i32 {
        core.state.target_epochs.get(&self.name).map_or(FIRST_EPOCH, |record| record.assignment_epoch)
    }

    pub fn state(&self, core: &Core) -> GroupState {
        let target = self.target_epoch(core);
        if self.index.members == 0 {
            GroupState::Empty
        } else if self.epoch(core) > target {
            GroupState::Assigning
        } else if self.index.stable.get(&target) == Some(&self.index.members) {
            GroupState::Stable
        } else {
            GroupState::Reconciling
        }
    }

    fn summary(&self, core: &Core) -> Summary {
        Summary { state: self.state(core), generation: self.epoch(core), members: self.index.members }
    }

    /// Reports to observers what has changed.
    pub fn report(&mut self, core: &mut Core) {
        let now = self.summary(core);
        if self.reported.replace(now) != Some(now) {
            let Summary { state, generation, members } = now;
            core.report(GroupChange { group: self.name.clone(), state, generation, members });
        }
    }

    pub(crate) fn write_member(&mut self, core: &mut Core, id: &Str, value: Option<Subscription>) {
        let key = self.key(id);
        let before = core.state.members.get(&key).cloned();
        self.index.subscribe(id, before.as_deref(), value.as_ref());
        core.write(Record::Member(key, value));
    }

    pub fn write_target(&self, core: &mut Core, id: &Str, value: Option<Target>) {
        core.write(Record::Target(self.key(id), value));
    }

    pub fn write_assignment(&mut self, core: &mut Core, id: &Str, value: Option<Assignment>) {
        let key = self.key(id);
        let before = core.state.assignments.get(&key).cloned();
        self.index.own(before.as_deref(), value.as_ref());
        core.write(Record::Assignment(key, value));
    }

    pub(crate) fn write_regex(&mut self, core: &mut Core, regex: &Str, value: Option<Resolved>) {
        let key = RegexKey { group: self.name.clone(), regex: regex.clone() };
        let before = core.state.regexes.get(&key).cloned();
        self.index.resolve(before.as_deref(), value.as_ref());
        core.write(Record::Regex(key, value));
    }

    /// Removes the topics of the regular expressions to which no member subscribes. Returns whether there were any.
    pub(crate) fn remove_unused_regexes(&mut self, core: &mut Core) -> bool {
        let first = RegexKey { group: self.name.clone(), regex: Str::EMPTY };
        let mut unused = Vec::new();
        for (key, _) in core.state.regexes.range(first..).take_while(|(key, _)| key.group == self.name) {
            if !self.index.regexes.contains_key(&key.regex) {
                unused.push(key.regex.clone());
            }
        }

        for regex in &unused {
            self.write_regex(core, regex, None);
        }
        !unused.is_empty()
    }

    /// Removes the records of a member. The group's epoch is the caller's matter.
    pub fn remove_member(&mut self, core: &mut Core, id: &Str) {
        self.write_assignment(core, id, None);
        self.write_target(core, id, None);
        self.write_member(core, id, None);
        self.clocks.remove(id);
    }

    /// The hash of its topics when its epoch began.
    fn hash(&self, core: &Core) -> i64 {
        core.state.epochs.get(&self.name).map_or(0, |record| record.metadata_hash)
    }

    /// Whether the group needs a new epoch because records were missing when it was loaded. The target assignment is
    /// checked only once, together with the topics.
    fn lacks_records(&self, core: &Core) -> bool {
        inject!(group_not_repaired, return self.repaired_epoch.is_some());
        inject!(overlap_not_repaired, return self.repaired_epoch.is_some());
        self.repaired_epoch.is_some() || self.topics_seen.is_none() && self.has_broken_target(core)
    }

    /// Whether [`Self::renew`] would begin a new epoch.
    pub(crate) fn has_other_topics(&mut self, core: &Core, topics: &mut Topics) -> bool {
        if self.lacks_records(core) {
            return true;
        }
        let is_seen = self.topics_seen == Some(topics.changes);
        if is_seen || topics.hash(&core.image, self.index.topics.keys()) == self.hash(core) {
            self.topics_seen = Some(topics.changes);
            return false;
        }
        true
    }

    /// Begins a new epoch if the topics of the group have changed or records were lost, or in any case if `must`.
    pub fn renew(&mut self, core: &mut Core, topics: &mut Topics, must: bool) {
        let hash = topics.hash(&core.image, self.index.topics.keys());
        if must || hash != self.hash(core) || self.lacks_records(core) {
            let epoch = self.repair(core).unwrap_or_else(|| self.epoch(core) + 1);
            let value = Epoch { epoch, metadata_hash: hash, ..Default::default() };
            core.write(Record::Epoch(self.name.clone(), Some(value)));
        }
        self.topics_seen = Some(topics.changes);
    }

    /// A member was heard from: its session starts over.
    pub fn renew_session(&mut self, core: &mut Core, id: &Str) {
        let classic = self.member(core, id).and_then(|member| member.classic_member_metadata.as_ref());
        let time = match classic {
            Some(classic) => crate::classic::milliseconds(classic.session_timeout_ms),
            None => settings::session(core, &self.name),
        };
        let until = core.now.mono + time;
        self.set_clock(core, id, |clock| clock.session = until);
    }

    /// Gives a member its rebalance timeout to give up partitions, if it must. Classic members do it when they join.
    pub(crate) fn await_revocation(&mut self, core: &mut Core, id: &Str) {
        let (Some(member), Some(assignment)) = (self.member(core, id), self.assignment(core, id)) else { return };
        // A static member that has left keeps its state, and has nothing more to give up.
        let mut has_partitions_to_revoke = !assignment.partitions_pending_revocation.is_empty();
        inject!(static_leaver_evicted, has_partitions_to_revoke = true);
        let must_revoke = MemberState::of(assignment) == MemberState::Unrevoked
            && has_partitions_to_revoke
            && member.classic_member_metadata.is_none();
        let mut timeout = crate::classic::milliseconds(member.rebalance_timeout_ms);
        inject!(revocation_ends_early, timeout /= 4);
        let until = if must_revoke { core.now.mono + timeout } else { Monotonic::NEVER };
        self.set_clock(core, id, |clock| clock.revocation = until);
    }

    /// Reports the timer of a member whose first deadline has passed.
    pub fn report_timer(&self, core: &Core, id: &Str) {
        let (Some(clock), Some(member)) = (self.clocks.get(id), self.member(core, id)) else { return };
        let late = core.now.mono.since(clock.first());
        if clock.session > core.now.mono {
            REBALANCE.ran_out(late + crate::classic::milliseconds(member.rebalance_timeout_ms));
        } else if let Some(classic) = &member.classic_member_metadata {
            CLASSIC_SESSION.ran_out(late + crate::classic::milliseconds(classic.session_timeout_ms));
        } else {
            SESSION.ran_out(late + settings::session(core, &self.name));
        }
    }

    /// Changes the deadlines of a member. An alarm rings at the first of them or earlier.
    pub fn set_clock(&mut self, core: &mut Core, id: &Str, set: impl FnOnce(&mut Clock)) {
        let clock = self.clocks.entry(id.clone()).or_insert_with(Clock::new);
        set(clock);
        let first = clock.first();
        if first < clock.alarm {
            clock.alarm = first;
            core.alarm(first, Alarm::Member { group: self.name.clone(), member: id.clone() });
        }
    }

    pub fn check_invariants(&self, core: &Core) {
        self.check_index(core);
        assert_eq!(self.clocks.len(), self.index.members, "{}: members without deadlines", self.name);
        assert!(self.target_epoch(core) <= self.epoch(core), "{}: a target of a later epoch", self.name);
        let late = self.clocks.iter().find(|(_, clock)| clock.alarm > clock.first());
        assert!(late.is_none(), "{}: no alarm for {late:?}", self.name);
    }

    /// Checks that the index matches the group's records, and that no partition has two owners.
    fn check_index(&self, core: &Core) {
        inject!(partition_epoch_lost, return);
        assert!(self.index == Index::of(&core.state, &self.name), "{}: the index is wrong", self.name);
        if self.repaired_epoch.is_none() {
            self.index.check_owners();
        }
    }
}
