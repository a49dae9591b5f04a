//! ShareGroupHeartbeat, and the sessions of members.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use instrument::{Timer, TimerKind, inject};
use protocol::messages::share_group_heartbeat_response::{self, TopicPartitions};
use protocol::messages::{
    ShareGroupHeartbeatRequest as Request, ShareGroupHeartbeatResponse as Response, ShareGroupMemberMetadataValue,
};
use protocol::{ErrorCode, Str, Uuid};

use super::groups::ShareGroups;
use super::record::{Assignment, Partitions, ShareRecord, by_topic, of_topic};
use crate::alarms::Alarm;
use crate::consumer::refusal::ApiError;
use crate::consumer::settings;
use crate::core::Core;
use crate::record::MemberKey;
use crate::request::Caller;

const SESSION: Timer =
    Timer::of(TimerKind::Silence, "group.share.session.timeout.ms", "the session of an unresponsive member to expire");

/// The epoch with which a member joins.
pub(crate) const JOINS: i32 = 0;
/// The epoch with which a member leaves.
const LEAVES: i32 = -1;

/// Checks the fields of a request by themselves.
pub fn check_fields(request: &Request) -> Result<(), ApiError> {
    let is_blank = |text: &str| text.trim().is_empty();
    let problem = if is_blank(&request.member_id) || request.member_id.encode_utf16().count() > 36 {
        "The request needs a MemberId of at most 36 characters."
    } else if is_blank(&request.group_id) {
        "The request needs a GroupId."
    } else if request.rack_id.as_deref().is_some_and(is_blank) {
        "RackId is blank. Leave it out if the member has no rack."
    } else if request.member_epoch == JOINS && request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty) {
        "A member that joins must send SubscribedTopicNames."
    } else if request.member_epoch < LEAVES {
        "MemberEpoch must be -1 or more."
    } else {
        return Ok(());
    };
    Err(ApiError::new(ErrorCode::InvalidRequest, problem))
}

impl ShareGroups {
    pub(super) fn heartbeat(
        &mut self,
        core: &mut Core,
        group: &Str,
        caller: &Caller,
        request: &Request,
    ) -> Result<Response, ApiError> {
        let key = MemberKey { group: group.clone(), member: request.member_id.detached() };
        self.check_member(core, &key, request.member_epoch)?;
        let member_id = Some(key.member.clone());
        if request.member_epoch == LEAVES {
            self.remove_member(core, &key);
            return Ok(Response { member_id, member_epoch: LEAVES, ..Default::default() });
        }
        // A member with its previous epoch has missed the response that had its partitions.
        let has_missed = core.share.assignments.get(&key).is_some_and(|before| before.epoch != request.member_epoch);
        let has_new_topics = update_member(core, &key, caller, request);
        if self.reviewed.insert(group.clone()) || has_new_topics {
            self.review(core, group, has_new_topics);
        }
        self.update_target(core, group);
        let has_new_partitions = reconcile(core, &key, has_new_topics);
        self.renew_session(core, &key);

        let current = core.share.assignments.get(&key).expect("reconciled just now");
        let mut assignment = None;
        if has_new_partitions || has_missed || request.subscribed_topic_names.is_some() {
            assignment = Some(told(&current.partitions));
        }
        let interval = settings::value(core, group, "share.heartbeat.interval.ms", self.config.heartbeat);
        let heartbeat_interval_ms = i32::try_from(interval.as_millis()).unwrap_or(i32::MAX);
        Ok(Response { member_id, member_epoch: current.epoch, heartbeat_interval_ms, assignment, ..Default::default() })
    }

    fn check_member(&self, core: &Core, key: &MemberKey, epoch: i32) -> Result<(), ApiError> {
        if !core.share.members.contains_key(key) {
            if epoch != JOINS {
                return Err(ApiError::new(
                    ErrorCode::UnknownMemberId,
                    format!("{} is no member of the group.", key.member),
                ));
            }
            let max = self.config.size_max;
            if core.share.members_of(&key.group).count() >= max {
                let message = format!("The share group has {max} members, which is group.share.max.size.");
                return Err(ApiError::new(ErrorCode::GroupMaxSizeReached, message));
            }
        }
        let is_known = |current: &Assignment| epoch == current.epoch || epoch == current.previous_epoch;
        if epoch > JOINS && !core.share.assignments.get(key).is_some_and(is_known) {
            let message = format!("{epoch} is not the epoch of this member. It must join again.");
            return Err(ApiError::new(ErrorCode::FencedMemberEpoch, message));
        }
        Ok(())
    }

    /// Raises the epoch if the group needs a new target, and initializes the partitions that have no state yet.
    fn review(&mut self, core: &mut Core, group: &Str, has_new_topics: bool) {
        let tables = &core.share;
        let mut ready = Partitions::new();
        let mut missing = SortedMap::new();
        for topic in tables.subscribed(group).iter().filter_map(|name| core.image.topic_named(name)) {
            for id in of_topic(topic.id, topic.partitions.keys()) {
                if tables.is_initialized(group, id) {
                    ready.insert(id);
                } else {
                    missing.insert(id, -1);
                }
            }
        }
        let targets = tables.members_of(group).filter_map(|(key, _)| tables.targets.get(key));
        let assigned: Partitions = targets.flatten().copied().collect();
        let lacks_partitions = tables.target_epoch(group) >= tables.epoch(group) && assigned != ready;
        let hash = tables.epochs.get(group).map(|value| value.metadata_hash);
        if has_new_topics || lacks_partitions || hash != Some(self.hash(core, group)) {
            self.raise_epoch(core, group);
        }
        inject!(share_init_never_retried if !self.jobs.contains_key(group), {
            if let Some(states) = core.share.states.get(group) {
                missing.retain(|id, _| !states.initializing.contains(id));
            }
        });
        if !missing.is_empty() && !self.jobs.contains_key(group) {
            self.initialize(core, group, missing);
        }
    }

    fn remove_member(&mut self, core: &mut Core, key: &MemberKey) {
        // Kafka loads them only in this order.
        core.write_share(ShareRecord::Assignment(key.clone(), None));
        core.write_share(ShareRecord::Target(key.clone(), None));
        core.write_share(ShareRecord::Member(key.clone(), None));
        self.raise_epoch(core, &key.group);
    }

    fn session(&self, core: &Core, group: &Str) -> Duration {
        settings::value(core, group, "share.session.timeout.ms", self.config.session)
    }

    pub(super) fn renew_session(&mut self, core: &mut Core, key: &MemberKey) {
        let ends = core.now.mono + self.session(core, &key.group);
        if self.sessions.insert(key.clone(), ends).is_none_or(|before| ends < before) {
            core.alarm(ends, Alarm::ShareSession(key.clone()));
        }
    }

    /// The alarm of a member's session rings.
    pub(crate) fn session_due(&mut self, core: &mut Core, key: MemberKey) {
        let Some(ends) = self.sessions.remove(&key) else { return };
        if !core.share.members.contains_key(&key) {
            return;
        }
        if core.now.mono < ends {
            self.sessions.insert(key.clone(), ends);
            return core.alarm(ends, Alarm::ShareSession(key));
        }
        SESSION.ran_out(self.session(core, &key.group));
        self.remove_member(core, &key);
        if core.end_operation().is_err() {
            self.renew_session(core, &key);
        }
    }
}

/// Records what a member says about itself. Returns whether its subscription has changed.
fn update_member(core: &mut Core, key: &MemberKey, caller: &Caller, request: &Request) -> bool {
    let before = core.share.members.get(key);
    let mut member =
        before.cloned().unwrap_or_else(|| ShareGroupMemberMetadataValue { rack_id: None, ..Default::default() });
    member.client_id = caller.client_id.detached();
    member.client_host = caller.host.clone();
    if let Some(rack) = &request.rack_id {
        member.rack_id = Some(rack.detached());
    }
    if let Some(names) = &request.subscribed_topic_names {
        member.subscribed_topic_names = SortedSet::from_iter(names).into_iter().map(Str::detached).collect();
    }
    let has_new_topics = before.is_none_or(|before| before.subscribed_topic_names != member.subscribed_topic_names);
    if before != Some(&member) {
        core.write_share(ShareRecord::Member(key.clone(), Some(member)));
    }
    has_new_topics
}

/// Gives a member the part of its target to which it is still subscribed. Returns whether its partitions have changed.
fn reconcile(core: &mut Core, key: &MemberKey, has_new_topics: bool) -> bool {
    let epoch = core.share.target_epoch(&key.group);
    let before = core.share.assignments.get(key);
    if !has_new_topics && before.is_some_and(|before| before.epoch == epoch) {
        return false;
    }
    let names = &core.share.members.get(key).expect("the member has joined").subscribed_topic_names;
    let topics: SortedSet<Uuid> = names.iter().filter_map(|name| Some(core.image.topic_named(name)?.id)).collect();
    let mut partitions = core.share.targets.get(key).cloned().unwrap_or_default();
    partitions.retain(|id| topics.contains(&id.topic_id));
    let has_changed = before.is_none_or(|before| before.partitions != partitions);
    let previous_epoch = match before {
        Some(before) if before.epoch == epoch => before.previous_epoch,
        Some(before) => before.epoch,
        None => JOINS,
    };
    let after = Assignment { epoch, previous_epoch, partitions };
    if before != Some(&after) {
        core.write_share(ShareRecord::Assignment(key.clone(), Some(after)));
    }
    has_changed
}

fn told(partitions: &Partitions) -> share_group_heartbeat_response::Assignment {
    let mut assignment = share_group_heartbeat_response::Assignment::default();
    for (topic_id, partitions) in by_topic(partitions) {
        assignment.topic_partitions.push(TopicPartitions { topic_id, partitions, ..Default::default() });
    }
    assignment
}
