//! The fields of a classic group, and the record that it writes.

use std::collections::BTreeMap;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use instrument::inject;
use protocol::messages::GroupMetadataValue;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::join_group_response::JoinGroupResponseMember;
use protocol::{Bytes, ErrorCode, GroupState, Monotonic, Str, Timestamp};

use super::member::Member;
use crate::core::Core;
use crate::event::GroupChange;
use crate::record::Record;

/// The protocol type of consumers. Kafka Connect has its own.
pub const CONSUMER: &str = "consumer";

/// The state of a classic group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    Empty,
    /// JoinGroup requests wait until all members have joined or the time is over.
    Preparing {
        until: Monotonic,
        first: Option<First>,
    },
    /// The leader assigns.
    Completing,
    Stable,
}

/// The first join phase of a group, which waits for more members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct First {
    /// Whether a member joined since the last look.
    pub more_came: bool,
    /// The time between the last two looks.
    pub delay: Duration,
    /// The longest time for which the phase may be extended.
    pub left: Duration,
}

/// See the module's documentation.
#[derive(Clone, Debug)]
pub struct Group {
    pub name: Str,
    pub phase: Phase,
    pub generation: i32,
    pub protocol_type: Option<Str>,
    /// The protocol that the members have chosen.
    pub protocol: Option<Str>,
    pub leader: Option<Str>,
    /// Invariant: each static member is in `statics`.
    pub members: SortedMap<Str, Member>,
    /// The static members by instance.
    pub statics: BTreeMap<Str, Str>,
    /// Ids that were given to clients which have not joined with them yet, each with the end of its session.
    pub pending: SortedMap<Str, Monotonic>,
    /// The number of members that support each protocol.
    pub supported: SortedMap<Str, usize>,
    /// The number of members whose JoinGroup request waits.
    pub joined: usize,
    /// The members of this generation that have not sent SyncGroup.
    pub unsynced: SortedSet<Str>,
    /// When these are removed.
    pub sync_until: Monotonic,
    /// When the last wait for joins or syncs began.
    pub reminder_set_at: Monotonic,
    /// When the present state began.
    pub since: Timestamp,
}

impl Group {
    pub fn new(name: Str, since: Timestamp) -> Self {
        Self {
            name,
            phase: Phase::Empty,
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            members: SortedMap::new(),
            statics: BTreeMap::new(),
            pending: SortedMap::new(),
            supported: SortedMap::new(),
            joined: 0,
            unsynced: SortedSet::new(),
            sync_until: Monotonic::NEVER,
            reminder_set_at: Monotonic::default(),
            since,
        }
    }

    /// The group as its last record has it. Every member gets a new session.
    pub fn loaded(core: &mut Core, name: Str, record: &GroupMetadataValue) -> Self {
        let mut group = Self::new(name, Timestamp(record.current_state_timestamp));
        group.generation = record.generation;
        group.protocol_type = Some(record.protocol_type.clone()).filter(|kind| !kind.is_empty());
        if record.members.is_empty() {
            return group;
        }
        group.phase = Phase::Stable;
        group.protocol = record.protocol.clone();
        group.leader = record.leader.clone();
        let protocol = record.protocol.clone().unwrap_or_default();
        for member in &record.members {
            group.insert(member.member_id.clone(), Member::loaded(member, &protocol));
            inject!(no_session_after_load, continue);
            group.renew_session(core, &member.member_id);
        }
        group
    }

    pub fn state(&self) -> GroupState {
        match self.phase {
            Phase::Empty => GroupState::Empty,
            Phase::Preparing { .. } => GroupState::PreparingRebalance,
            Phase::Completing => GroupState::CompletingRebalance,
            Phase::Stable => GroupState::Stable,
        }
    }

    /// Changes the state, and tells observers.
    pub fn enter(&mut self, core: &mut Core, phase: Phase) {
        self.phase = phase;
        self.since = core.now.wall;
        let state = self.state();
        let members = self.members.len();
        core.report(GroupChange { group: self.name.clone(), state, generation: self.generation, members });
    }

    pub fn insert(&mut self, id: Str, member: Member) {
        if let Some(instance) = &member.instance {
            self.statics.insert(instance.clone(), id.clone());
        }
        for (protocol, _) in &member.protocols {
            *self.supported.entry(protocol.clone()).or_default() += 1;
        }
        self.joined += usize::from(member.join.is_some());
        let before = self.members.insert(id, member);
        assert!(before.is_none(), "a member joined twice");
    }

    /// Removes a member. The caller has responded to its requests.
    pub fn remove(&mut self, id: &str) -> Option<Member> {
        let member = self.members.remove(id)?;
        self.joined -= usize::from(member.join.is_some());
        self.forget_protocols(&member.protocols);
        self.unsynced.remove(id);
        if let Some(instance) = &member.instance {
            self.statics.remove(instance);
        }
        if self.leader.as_deref() == Some(id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(member)
    }

    fn forget_protocols(&mut self, protocols: &[(Str, Bytes)]) {
        for (protocol, _) in protocols {
            let count = self.supported.get_mut(protocol).expect("counted when the member joined");
            *count -= 1;
            if *count == 0 {
                self.supported.remove(protocol);
            }
        }
    }

    /// Changes a member, whose protocols and requests are counted.
    pub fn change<T>(&mut self, id: &str, change: impl FnOnce(&mut Member) -> T) -> T {
        let (key, mut member) = self.members.remove_entry(id).expect("the caller has found the member");
        self.forget_protocols(&member.protocols);
        self.joined -= usize::from(member.join.is_some());
        let result = change(&mut member);
        for (protocol, _) in &member.protocols {
            *self.supported.entry(protocol.clone()).or_default() += 1;
        }
        self.joined += usize::from(member.join.is_some());
        self.members.insert(key, member);
        result
    }

    /// Whether a member with these protocols can join: one of them must be known to all members.
    pub(crate) fn supports(&self, protocol_type: &str, protocols: &[JoinGroupRequestProtocol]) -> bool {
        if self.members.is_empty() {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        let known =
            |protocol: &JoinGroupRequestProtocol| self.supported.get(&protocol.name) == Some(&self.members.len());
        self.protocol_type.as_deref() == Some(protocol_type) && protocols.iter().any(known)
    }

    /// The protocol that most members prefer among those that all support.
    pub(crate) fn choose_protocol(&self) -> Option<Str> {
        let mut votes: SortedMap<&Str, usize> = SortedMap::new();
        for member in self.members.values() {
            let all = |protocol: &&(Str, Bytes)| self.supported.get(&protocol.0) == Some(&self.members.len());
            if let Some((protocol, _)) = member.protocols.iter().find(all) {
                *votes.entry(protocol).or_default() += 1;
            }
        }
        votes.into_iter().max_by_key(|(_, votes)| *votes).map(|(protocol, _)| protocol.clone())
    }

    /// Whether a request comes from the member that it names.
    pub(crate) fn check_member(&self, id: &str, instance: Option<&Str>) -> Result<(), ErrorCode> {
        if let Some(instance) = instance {
            match self.statics.get(instance) {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(owner) if *owner != *id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        if self.members.contains_key(id) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// The longest time that a member may take to join or to sync.
    pub fn rebalance_timeout(&self) -> Duration {
        self.members.values().map(|member| member.rebalance_timeout).max().unwrap_or_default()
    }

    /// All members with their metadata, for the leader.
    pub(crate) fn member_list(&self) -> Vec<JoinGroupResponseMember> {
        let protocol = self.protocol.clone().unwrap_or_default();
        let members = self.members.iter().map(|(id, member)| JoinGroupResponseMember {
            member_id: id.clone(),
            group_instance_id: member.instance.clone(),
            metadata: member.metadata(&protocol),
            ..Default::default()
        });
        members.collect()
    }

    /// Writes the group as it is.
    pub fn write(&self, core: &mut Core) {
        let protocol = self.protocol.clone().unwrap_or_default();
        let value = GroupMetadataValue {
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            current_state_timestamp: self.since.0,
            members: self.members.iter().map(|(id, member)| member.record(id, &protocol)).collect(),
            ..Default::default()
        };
        core.write(Record::Classic(self.name.clone(), Some(value)));
    }

    /// Checks that this coordinator would notice the loss of each member, and that the next one would know the members
    /// of a stable group. `sessions` are the alarms of all groups.
    pub fn check_members(&self, core: &Core, sessions: &[((&Str, &Str), Monotonic)]) {
        for (id, member) in self.members.iter().filter(|(_, member)| member.join.is_none() && member.sync.is_none()) {
            let alarm = sessions.binary_search_by_key(&(&self.name, id), |(of, _)| *of).map(|at| sessions[at].1);
            assert!(
                alarm.is_ok_and(|at| at <= member.session_until),
                "{}: no alarm for the session of {id}",
                self.name
            );
        }
        if self.phase == Phase::Stable {
            let written = core.state.classic.get(&self.name).map_or(0, |record| record.members.len());
            assert_eq!(written, self.members.len(), "{}: a stable group has other members than its record", self.name);
        }
    }

    pub fn check_invariants(&self) {
        let waiting = self.members.values().filter(|member| member.join.is_some()).count();
        assert_eq!(self.joined, waiting, "{}: wrong number of waiting members", self.name);
        assert!(
            self.statics.values().all(|id| self.members.contains_key(id)),
            "{}: a static member is gone",
            self.name
        );
        assert!(self.unsynced.iter().all(|id| self.members.contains_key(id)), "{}: an unsynced one is gone", self.name);
        assert!(self.leader.as_ref().is_none_or(|id| self.members.contains_key(id)), "{}: the leader left", self.name);
        let is_preparing = matches!(self.phase, Phase::Preparing { .. });
        assert!(is_preparing || self.joined == 0, "{}: a member waits to join outside of a join phase", self.name);
        let syncs = self.members.values().any(|member| member.sync.is_some());
        assert!(!syncs || self.phase == Phase::Completing, "{}: a member waits for an assignment", self.name);
        if matches!(self.phase, Phase::Completing | Phase::Stable) {
            assert!(!self.members.is_empty() && self.protocol.is_some(), "{}: a generation without members", self.name);
        }
    }
}
