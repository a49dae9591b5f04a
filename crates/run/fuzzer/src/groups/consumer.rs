//! The heartbeats of a member of KIP-848.

use std::time::Duration;

use protocol::messages::ConsumerGroupHeartbeatRequest;
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::consumer_group_heartbeat_response::Assignment;
use protocol::{ErrorCode, TopicPartition};
use runtime::lock;

use super::member::{Identity, Member, NO_MEMBER, Omission, millis};
use super::model::Partitions;
use crate::caller::ANY_VERSION;
use crate::verdict::{COMMITTED, Unless, among, default, demand};

history_checks::rules! {
    MEMBER_EPOCH_BACK = "api-conduct/member-epoch-back", "a member epoch decreased", tags: [Member];
    FULL_HEARTBEAT = "api-conduct/full-heartbeat",
        "a full ConsumerGroupHeartbeat request did not return the member's assignment";
    MEMBER_WITHOUT_REVOCATION = "api-conduct/member-without-revocation",
        "a member that never revoked its partitions was not evicted", tags: [Group];
    HEARTBEAT_ERROR = "api-conduct/heartbeat-error", "ConsumerGroupHeartbeat returned an unexpected error code";
}

/// The epochs with which a member leaves, and with which a static one leaves for a while.
pub const LEAVES: i32 = -1;
pub const PAUSES: i32 = -2;

/// A group that is full says so to whoever is no member, before it looks at the epoch.
fn meaning(code: ErrorCode, epoch: i32) -> ErrorCode {
    if code == ErrorCode::GroupMaxSizeReached && epoch > 0 {
        instrument::sometimes!("full_group_refused_former_member");
        return ErrorCode::UnknownMemberId;
    }
    code
}

impl Member {
    /// A heartbeat without news.
    pub(crate) fn bare_heartbeat(&self, who: &Identity) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: self.group.name.clone(),
            member_id: who.id.clone(),
            member_epoch: who.epoch,
            instance_id: who.instance.clone(),
            ..default()
        }
    }

    pub(crate) fn full_heartbeat(&self) -> ConsumerGroupHeartbeatRequest {
        let life = &self.life;
        let owned = self.group.topics.iter().map(|topic| {
            let partitions = life.owned.iter().filter(|it| it.topic == topic.name).map(|it| it.partition).collect();
            TopicPartitions { topic_id: topic.id, partitions, ..default() }
        });
        ConsumerGroupHeartbeatRequest {
            rack_id: (life.session_ms % 2 == 0).then(|| "east".into()),
            rebalance_timeout_ms: life.rebalance_ms,
            subscribed_topic_names: Some(life.subscription.names.clone()),
            subscribed_topic_regex: life.subscription.pattern.clone(),
            server_assignor: life.assignor.clone(),
            topic_partitions: Some(owned.filter(|topic| !topic.partitions.is_empty()).collect()),
            ..self.bare_heartbeat(&life.who)
        }
    }

    pub(crate) async fn consumer_heartbeat_as(&mut self, who: &Identity) -> Option<ErrorCode> {
        let code = self.ask(ANY_VERSION, self.bare_heartbeat(who), |it| it.error_code).await?.0;
        Some(meaning(code, who.epoch))
    }

    /// Sends a heartbeat, with which it joins if its epoch is 0. If it is deaf, it acts as if no response had come.
    pub(crate) async fn consumer_heartbeat(&mut self, ignores_response: bool) -> Option<()> {
        let joins = self.life.who.epoch == 0;
        // A static member inherits the pattern of its predecessor, unless it names one or an empty one.
        if joins && self.life.who.instance.is_some() && *lock(&self.group.has_had_pattern) {
            self.life.subscription.pattern.get_or_insert_default();
        }
        // In version 0 the coordinator may choose the id.
        if self.life.who.id.is_empty() && (self.life.subscription.pattern.is_some() || !self.caller.one_in(3)) {
            self.life.who.id = self.caller.new_name("member");
        }
        if std::mem::take(&mut self.life.has_new_pattern) {
            self.sends_pattern();
        }
        let is_full = joins || self.life.has_news || self.life.missed > 0;
        let request = if is_full { self.full_heartbeat() } else { self.bare_heartbeat(&self.life.who) };
        let versions = if self.life.who.id.is_empty() { 0..=0 } else { ANY_VERSION };
        self.life.missed += 1;
        let (code, response) = self.ask(versions, request, |it| it.error_code).await?;
        if !code.is_ok() {
            return self.refused_heartbeat(meaning(code, self.life.who.epoch));
        }
        if ignores_response {
            return None;
        }
        self.life.missed = 0;
        let before = self.life.who.epoch;
        let span = self.caller.span;
        let verdict = demand(response.member_epoch >= before, MEMBER_EPOCH_BACK, format_args!("{before} or more"));
        self.caller.judge(verdict.unless(COMMITTED, span.sent))?;
        self.caller.judge(demand(
            !is_full || response.assignment.is_some(),
            FULL_HEARTBEAT,
            format_args!("an assignment"),
        ))?;
        self.life.who.epoch = response.member_epoch;
        // A group that changes its protocol before its first generation has the epoch 0, with which nobody can stay.
        if response.member_epoch == 0 {
            self.vanish();
            return None;
        }
        if joins {
            self.life.who.id = response.member_id.unwrap_or_default();
            self.admit()?;
        }
        self.judge(|model, id, span| model.accepted(id, span))?;
        self.membership(|membership| membership.renewed = span.sent);
        self.confirm_subscription();
        let assigned = response.assignment.map_or_else(|| self.life.owned.clone(), |it| self.listed(&it));
        self.reconcile(assigned)
    }

    fn listed(&self, assignment: &Assignment) -> Partitions {
        let of_topic = |listed: &protocol::messages::consumer_group_heartbeat_response::TopicPartitions| {
            let topic = self.group.topics.iter().find(|topic| topic.id == listed.topic_id);
            let name = topic.map_or_else(|| listed.topic_id.to_string().into(), |topic| topic.name.clone());
            listed.partitions.clone().into_iter().map(move |index| TopicPartition::new(name.clone(), index))
        };
        assignment.topic_partitions.iter().flat_map(of_topic).collect()
    }

    fn reconcile(&mut self, assigned: Partitions) -> Option<()> {
        let must_revoke = !self.life.owned.is_subset(&assigned);
        if must_revoke && self.life.omission == Omission::Yielding {
            self.stall(millis(self.life.rebalance_ms), Some(MEMBER_WITHOUT_REVOCATION));
        }
        if self.is_stalling() {
            return None;
        }
        if !must_revoke {
            let sent = self.caller.span.sent;
            self.membership(|membership| membership.unhurried = sent);
        }
        self.life.has_news = assigned != self.life.owned;
        self.own(assigned)?;
        self.judge(|model, id, span| model.round(id, self.life.has_news, span))
    }

    /// Acts on an error. Always `None`.
    fn refused_heartbeat(&mut self, code: ErrorCode) -> Option<()> {
        use ErrorCode as E;
        // The epoch before the present one is good for one missed response.
        let has_missed_more = self.life.missed > 2;
        match code {
            E::FencedMemberEpoch if has_missed_more => self.vanish(),
            _ if code == E::FencedMemberEpoch || NO_MEMBER.contains(&code) => {
                self.lose();
                if code == E::FencedMemberEpoch {
                    self.note_unknown_member();
                }
            }
            E::GroupMaxSizeReached | E::UnreleasedInstanceId if self.life.who.epoch == 0 => {
                self.disturb(Duration::ZERO)
            }
            // The cluster may lack the protocol or the assignor.
            E::UnsupportedVersion | E::UnsupportedAssignor => self.vanish(),
            _ => _ = self.caller.judge(among(code, &[E::None], HEARTBEAT_ERROR)),
        }
        None
    }
}
