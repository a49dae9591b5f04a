//! The requests of a member of the classic protocol. It gives up all its partitions when it joins.

use std::time::Duration;

use collections::SortedMap;
use protocol::messages::consumer_protocol_assignment::TopicPartition as Assigned;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse,
    LeaveGroupRequest, SyncGroupRequest,
};
use protocol::{Bytes, ErrorCode, Str, TopicPartition, versioned};

use super::member::{Identity, Member, NO_MEMBER, Omission};
use super::model::Partitions;
use crate::caller::ANY_VERSION;
use crate::plain::Plain;
use crate::verdict::{COMMITTED, IN_MEMORY, Unless, among, default, demand, same};

history_checks::rules! {
    CLASSIC_ERROR = "api-conduct/classic-error",
        "a classic group member received an unexpected error code", tags: [Member];
    MEMBER_WITHOUT_SYNC = "api-conduct/member-without-sync",
        "a member that never sent SyncGroup was not evicted", tags: [Group];
    GROUP_PROTOCOL = "api-conduct/group-protocol",
        "JoinGroup selected a protocol that a member does not support", tags: [Group];
    MEMBER_LIST = "api-conduct/member-list",
        "JoinGroup returned the member list to a follower, or a wrong member list to the leader";
    SUBSCRIPTION_PROTOCOL = "api-conduct/subscription-protocol",
        "JoinGroup gave the group leader a subscription for a protocol that was not selected";
    MEMBER_WITHOUT_REJOIN = "api-conduct/member-without-rejoin",
        "a member that did not rejoin during a rebalance was not evicted", tags: [Group];
    UNKNOWN_MEMBER_LEAVES = "api-conduct/unknown-member-leaves",
        "LeaveGroup did not return UNKNOWN_MEMBER_ID for a member that never joined", tags: [Member];
}

pub const CONSUMER: &str = "consumer";

impl Member {
    pub fn join_request(&self) -> JoinGroupRequest {
        let life = &self.life;
        let protocol = |name: &&'static str| JoinGroupRequestProtocol {
            name: (*name).into(),
            metadata: self.metadata(name),
            ..default()
        };
        JoinGroupRequest {
            group_id: self.group.name.clone(),
            session_timeout_ms: life.session_ms,
            rebalance_timeout_ms: life.rebalance_ms,
            member_id: life.who.id.clone(),
            group_instance_id: life.who.instance.clone(),
            protocol_type: CONSUMER.into(),
            protocols: life.protocols.iter().map(protocol).collect(),
            ..default()
        }
    }

    /// The subscription for a protocol, with the name of that protocol as the user's data.
    fn metadata(&self, protocol: &'static str) -> Bytes {
        let user_data = Some(Bytes::from_static(protocol.as_bytes()));
        let subscription =
            ConsumerProtocolSubscription { topics: self.life.subscription.names.clone(), user_data, ..default() };
        let version = i16::try_from(self.life.session_ms % 4).expect("below 4");
        versioned::write(&subscription, version).expect("every version has these fields")
    }

    /// Joins and syncs.
    pub async fn join(&mut self) -> Option<()> {
        self.release();
        self.life.has_news = true;
        self.caller.patience = 2 * self.group.longest();
        let done = self.join_and_sync().await;
        self.caller.patience = Duration::ZERO;
        done
    }

    async fn join_and_sync(&mut self) -> Option<()> {
        // Version 0 has no rebalance timeout, and the session takes its place.
        let oldest = i16::from(self.life.rebalance_ms > self.life.session_ms);
        let since = *self.life.joins_since.get_or_insert(self.caller.now());
        let (code, joined) = self.ask(oldest..=i16::MAX, self.join_request(), |it| it.error_code).await?;
        match code {
            ErrorCode::None => {}
            ErrorCode::MemberIdRequired if self.life.who.id.is_empty() => {
                self.life.who.id = joined.member_id;
                return None;
            }
            _ => return self.refused(code),
        }
        let is_new = !self.life.is_admitted || joined.generation_id != self.life.who.epoch;
        self.life.who.id = joined.member_id.clone();
        self.life.who.epoch = joined.generation_id;
        self.life.joins_since = None;
        if is_new && self.life.is_admitted && since < self.caller.span.sent {
            instrument::sometimes!("join_timed_from_first_request");
        }
        // A generation may begin without a request of a static member.
        let may_be_late = self.life.is_admitted && self.life.who.instance.is_some();
        if self.life.is_admitted {
            self.life.assigned_by.take_if(|counts| *counts != self.group.counts());
        } else {
            self.admit()?;
        }
        if is_new {
            let Identity { id, epoch, instance, .. } = &self.life.who;
            let has_inherited =
                !may_be_late && instance.is_some() && self.group.model(|model| model.has_given(*epoch, id));
            self.membership(|membership| {
                membership.has_inherited = has_inherited;
                membership.renewed = if may_be_late { membership.renewed } else { since };
                membership.unhurried = membership.renewed;
            });
            self.life.is_synced = false;
        }
        self.check_join(&joined)?;
        self.confirm_subscription();
        if is_new && self.life.omission == Omission::Syncing {
            self.stall(self.group.longest(), Some(MEMBER_WITHOUT_SYNC));
            return None;
        }
        self.sync(&joined).await
    }

    fn check_join(&self, joined: &JoinGroupResponse) -> Option<()> {
        let protocols = &self.life.protocols;
        let protocol = protocols.iter().find(|name| joined.protocol_name.as_deref() == Some(**name));
        let verdict = demand(protocol.is_some(), GROUP_PROTOCOL, format_args!("one of {}", Plain(protocols)));
        self.caller.judge(verdict.unless(COMMITTED, self.caller.span.sent))?;
        let protocol = *protocol?;
        let id = &self.life.who.id;
        let own = joined.members.iter().find(|member| member.member_id == *id).map(|member| &member.metadata);
        let expected = (joined.leader == *id).then(|| self.metadata(protocol));
        let verdict = same(&own, &expected.as_ref(), MEMBER_LIST);
        self.caller.judge(verdict.unless(COMMITTED, self.caller.span.sent))?;
        for member in &joined.members {
            let read: ConsumerProtocolSubscription = versioned::read_known(&member.metadata).unwrap_or_default();
            self.caller.judge(same(
                &read.user_data,
                &Some(Bytes::from_static(protocol.as_bytes())),
                SUBSCRIPTION_PROTOCOL,
            ))?;
            self.judge(|model, _, span| model.is_present(&member.member_id, span))?;
        }
        Some(())
    }

    async fn sync(&mut self, joined: &JoinGroupResponse) -> Option<()> {
        let Identity { id, instance, epoch, .. } = self.life.who.clone();
        let leads = joined.leader == id && !joined.skip_assignment;
        let request = SyncGroupRequest {
            group_id: self.group.name.clone(),
            generation_id: epoch,
            member_id: id.clone(),
            group_instance_id: instance,
            protocol_type: Some(CONSUMER.into()),
            protocol_name: joined.protocol_name.clone(),
            assignments: if leads { self.assign(joined) } else { Vec::new() },
            ..default()
        };
        self.life.has_news = true;
        let (code, synced) = self.ask(ANY_VERSION, request, |it| it.error_code).await?;
        if !code.is_ok() {
            return self.refused(code);
        }
        self.life.has_news = false;
        self.life.is_synced = true;
        let span = self.caller.span;
        self.membership(|membership| {
            if !std::mem::replace(&mut membership.is_durable, true) {
                membership.admitted = span;
            }
        });
        self.judge(|model, id, _| model.synced(epoch, id, &synced.assignment))?;
        let read: ConsumerProtocolAssignment = versioned::read_known(&synced.assignment).unwrap_or_default();
        let listed = read
            .assigned_partitions
            .iter()
            .flat_map(|it| it.partitions.iter().map(|index| TopicPartition::new(it.topic.clone(), *index)));
        self.own(listed.collect())
    }

    /// Gives the partitions to their subscribers in turn, in another way in each generation. A member without any is
    /// left out.
    fn assign(&mut self, joined: &JoinGroupResponse) -> Vec<SyncGroupRequestAssignment> {
        self.life.assigned_by = Some(self.group.counts());
        let mut parts: SortedMap<&Str, Partitions> = SortedMap::new();
        let mut turn = joined.generation_id.unsigned_abs() as usize;
        for (topic, count) in self.group.model(|model| model.partitions.clone()) {
            let wants = |metadata| {
                versioned::read_known(metadata).is_ok_and(|it: ConsumerProtocolSubscription| it.topics.contains(&topic))
            };
            let members: Vec<_> = joined.members.iter().filter(|member| wants(&member.metadata)).collect();
            if members.is_empty() {
                continue;
            }
            for index in 0..count {
                turn += 1;
                parts
                    .entry(&members[turn % members.len()].member_id)
                    .or_default()
                    .insert(TopicPartition::new(topic.clone(), index));
            }
        }
        let mut assignments = Vec::new();
        for member in &joined.members {
            let assignment = parts.get(&member.member_id).map(written).unwrap_or_default();
            self.group.model(|model| model.give(joined.generation_id, &member.member_id, assignment.clone()));
            if !assignment.is_empty() {
                assignments.push(SyncGroupRequestAssignment {
                    member_id: member.member_id.clone(),
                    assignment,
                    ..default()
                });
            }
        }
        assignments
    }

    pub(crate) async fn heartbeat_as(&mut self, who: &Identity) -> Option<ErrorCode> {
        let request = HeartbeatRequest {
            group_id: self.group.name.clone(),
            generation_id: who.epoch,
            member_id: who.id.clone(),
            group_instance_id: who.instance.clone(),
            ..default()
        };
        Some(self.ask(ANY_VERSION, request, |it| it.error_code).await?.0)
    }

    pub async fn heartbeat(&mut self) -> Option<()> {
        let code = self.heartbeat_as(&self.life.who.clone()).await?;
        let is_hurried = code == ErrorCode::RebalanceInProgress;
        if !code.is_ok() && !is_hurried {
            return self.refused(code);
        }
        let sent = self.caller.span.sent;
        let is_waited_for = is_hurried || !self.life.is_synced;
        // A member that did not sync and hears of a further rebalance has the time of that one.
        if is_hurried && !self.life.has_news && (self.life.omission == Omission::Yielding || self.is_stalling()) {
            let rule = self.life.who.instance.is_none().then_some(MEMBER_WITHOUT_REJOIN);
            self.stall(self.group.longest(), rule);
        }
        self.judge(|model, id, span| model.accepted(id, span))?;
        self.membership(|membership| {
            membership.renewed = sent;
            if !is_waited_for {
                membership.unhurried = sent;
            }
        });
        self.life.has_news |= is_hurried;
        self.judge(|model, id, span| model.round(id, is_hurried, span))
    }

    /// Acts on an error. Always `None`.
    fn refused(&mut self, code: ErrorCode) -> Option<()> {
        match code {
            _ if NO_MEMBER.contains(&code) => {
                self.lose();
                self.life.who.id = Str::EMPTY;
            }
            ErrorCode::RebalanceInProgress if self.life.is_admitted => {}
            ErrorCode::IllegalGeneration => self.end_stall(),
            // A group that changes its protocol keeps a new member whose join it refuses.
            ErrorCode::RebalanceInProgress | ErrorCode::GroupMaxSizeReached => self.vanish(),
            // A cluster may refuse to have both protocols in a group, and the group may change its protocol.
            ErrorCode::InconsistentGroupProtocol if self.group.model(|model| model.is_mixed()) => {
                self.note_unknown_member()
            }
            // A coordinator that has loaded the group knows only the chosen protocol of each member.
            ErrorCode::InconsistentGroupProtocol if self.life.protocols.len() == 1 => {
                self.caller.judge(among(code, &[ErrorCode::None], CLASSIC_ERROR).unless(IN_MEMORY, self.group.since));
            }
            _ => {
                let verdict = among(code, &[ErrorCode::None], CLASSIC_ERROR);
                self.caller.judge(verdict.unless(COMMITTED, self.caller.span.sent).or_after(IN_MEMORY));
            }
        }
        None
    }

    /// Leaves by LeaveGroup, which also lets an administrator remove a static member of either protocol. Returns the
    /// member's error code.
    pub async fn leave_group(&mut self) -> Option<ErrorCode> {
        let Identity { id, instance, is_classic, .. } = self.life.who.clone();
        let mut request = LeaveGroupRequest { group_id: self.group.name.clone(), ..default() };
        if is_classic && self.caller.one_in(3) {
            request.member_id = id;
            return Some(self.ask(ANY_VERSION, request, |it| it.error_code).await?.0);
        }
        let member_id = if instance.is_some() && (!is_classic || self.caller.one_in(2)) { Str::EMPTY } else { id };
        let nobody = MemberIdentity { member_id: "nobody".into(), ..default() };
        request.members = vec![
            nobody,
            MemberIdentity { member_id, group_instance_id: instance, reason: Some("it is done".into()), ..default() },
        ];
        let (code, left) = self.ask(ANY_VERSION, request, |it| it.error_code).await?;
        self.caller.judge(among(code, &[ErrorCode::None], CLASSIC_ERROR))?;
        let (nobody, own): (Vec<_>, Vec<_>) = left.members.iter().partition(|member| member.member_id == "nobody");
        let nobody = self.caller.only(nobody)?.error_code;
        let own = self.caller.only(own)?.error_code;
        self.caller.expect(nobody, &[ErrorCode::UnknownMemberId], UNKNOWN_MEMBER_LEAVES)?;
        self.caller.definite(own)
    }
}

fn written(partitions: &Partitions) -> Bytes {
    let one = |partition: &TopicPartition| Assigned {
        topic: partition.topic.clone(),
        partitions: vec![partition.partition],
        ..default()
    };
    let assignment =
        ConsumerProtocolAssignment { assigned_partitions: partitions.iter().map(one).collect(), ..default() };
    versioned::write(&assignment, 0).expect("every version has these fields")
}
