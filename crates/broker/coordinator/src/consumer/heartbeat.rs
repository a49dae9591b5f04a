//! ConsumerGroupHeartbeat: a member joins, says what it wants and owns, and learns what it should own.

use std::sync::Arc;

use collections::SortedMap;
use instrument::inject;
use protocol::messages::consumer_group_heartbeat_response::{Assignment as Assigned, TopicPartitions};
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue as Assignment, ConsumerGroupHeartbeatRequest as Request,
    ConsumerGroupHeartbeatResponse as Response, ConsumerGroupMemberMetadataValue as Subscription,
};
use protocol::{ErrorCode, Str, TopicIdPartition};

use super::current::{Current, MemberState, Owned};
use super::group::Group;
use super::groups::Groups;
use super::index::{regex, sorted};
use super::refusal::ApiError;
use super::valid::{LEAVES, PAUSES, check};
use super::{settings, upgrade};
use crate::classic::{self, Phase};
use crate::core::Core;
use crate::journal::Token;
use crate::pattern::{Alphabet, Pattern};
use crate::request::{Caller, Response as Reply};
use crate::viewer::{Principal, Viewer};

/// The epoch with which a member joins.
const JOINS: i32 = 0;

impl Groups {
    /// Handles a heartbeat. It may turn a classic group into a consumer group, and the last one that leaves may turn it
    /// back.
    pub fn heartbeat(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        token: Token,
        caller: &Caller,
        principal: Option<Principal>,
        request: &Request,
    ) {
        let mut compiled = None;
        let outcome = check(core, caller.version, request).and_then(|()| match request.member_epoch {
            LEAVES | PAUSES => self.leave(core, classic, request).map(|response| (response, false)),
            _ => self.beat(core, classic, caller, request, &mut compiled),
        });
        let must_resolve = match outcome {
            Ok((response, must_resolve)) => {
                let reply = Reply::ConsumerHeartbeat(response);
                // What is committed already need not wait for the records of others.
                if core.has_written() || !self.is_settled(core, request) {
                    core.reply(token, reply);
                } else {
                    core.reply_to_heartbeat(token, reply);
                }
                must_resolve
            }
            Err(refusal) => {
                core.reply_now(token, Reply::ConsumerHeartbeat(refusal.heartbeat()));
                false
            }
        };
        self.end(core, classic, &request.group_id);
        if must_resolve {
            let viewer = principal.map(|principal| Viewer::new(principal, caller));
            self.begin_resolution(core, classic, &request.group_id, compiled, viewer);
        }
    }

    /// Whether the member's last record is committed.
    fn is_settled(&self, core: &Core, request: &Request) -> bool {
        let Some(group) = self.all.get(&request.group_id) else { return false };
        let key = group.key(&request.member_id);
        let assignments = &core.state.assignments;
        let newest = assignments.get(&key);
        let committed = assignments.get_committed(&key);
        newest.zip(committed).is_some_and(|(newest, committed)| Arc::ptr_eq(newest, committed))
    }

    /// Handles the heartbeat of a member that joins or stays. Returns whether the group's regular expressions must be
    /// resolved now, and leaves a new one in `compiled`. Nothing is written before all checks are done.
    fn beat(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        caller: &Caller,
        request: &Request,
        compiled: &mut Option<(Str, Pattern)>,
    ) -> Result<(Response, bool), ApiError> {
        let name = &request.group_id;
        let joins = request.member_epoch == JOINS;
        let group = self.all.get(name);
        let old = classic.get(name);
        let mut converted = Vec::new();
        let (size, is_member) = match (group, old) {
            (Some(group), _) => (group.index.members, group.clocks.contains_key(&request.member_id)),
            (None, _) if !joins => return Err(ApiError::no_group(name)),
            (None, Some(old)) => {
                inject!(classic_instance_not_released, {
                    if request.instance_id.as_ref().is_some_and(|instance| old.statics.contains_key(instance)) {
                        let message = format!("A member of group {name} has this instance id.");
                        return Err(ApiError::new(ErrorCode::UnreleasedInstanceId, message));
                    }
                });
                converted = upgrade::converted(core, old)?;
                (old.members.len(), old.members.contains_key(&request.member_id))
            }
            (None, None) => (0, false),
        };
        let max = core.config.consumer.size_max;
        if size >= max && !is_member {
            let message = format!("Group {name} has {size} members, the most that this cluster allows.");
            return Err(ApiError::new(ErrorCode::GroupMaxSizeReached, message));
        }
        if let Some(group) = group {
            check_member(core, group, request)?;
        }
        if let Some(regex) = request.subscribed_topic_regex.as_ref().filter(|regex| !regex.is_empty())
            && group.is_none_or(|group| !group.index.regexes.contains_key(regex))
        {
            let pattern = Pattern::new(regex, &Alphabet::of_topics()).map_err(|why| {
                let message = format!("SubscribedTopicRegex `{:.200}` is no valid expression of RE2: {why}.", &**regex);
                ApiError::new(ErrorCode::InvalidRegularExpression, message)
            })?;
            *compiled = Some((regex.detached(), pattern));
        }

        // The partitions of a group that was rebalancing may lack owners.
        let was_rebalancing = old.is_some_and(|old| !old.members.is_empty() && old.phase != Phase::Stable);
        if was_rebalancing {
            instrument::sometimes!("group_upgraded_in_rebalance");
        }
        if let Some(old) = classic.remove(name) {
            self.upgrade(core, old, converted);
        }
        let group = self.all.entry(name.detached()).or_insert_with_key(|name| Group::load(core, name.clone()));
        let id = match &request.member_id {
            id if !id.is_empty() => id.detached(),
            _ => Str::from(core.uuid().to_string()),
        };
        if joins
            && let Some(instance) = &request.instance_id
            && let Some(replaced) = group.index.statics.get(instance).cloned()
        {
            group.replace(core, &replaced, &id);
        }

        let resolved_at = group.resolved_at(core);
        let before = group.member(core, &id).cloned();
        let change = match &before {
            Some(before) if has_no_news(before, caller, request) => Resubscribed::default(),
            _ => {
                let after = subscription(before.as_deref(), caller, request);
                group.resubscribe(core, &id, before.as_deref(), after)
            }
        };
        let bumps = change.bumps || was_rebalancing;
        if bumps || group.topics_seen != Some(self.topics.changes) {
            group.renew(core, &mut self.topics, bumps);
        }
        group.retarget(core);
        let owned_before = group.assignment(core, &id).cloned();
        let has_resubscribed = change.names || change.regex;
        // A member repeats every field after a request without a response, so only its list says what it has revoked.
        let mut owned = request.topic_partitions.as_deref();
        inject!(full_heartbeat_releases if request.rebalance_timeout_ms >= 0, owned = Some(&[]));
        group.reconcile(core, &id, has_resubscribed, owned);
        group.renew_session(core, &id);
        group.report(core);

        let now = group.assignment(core, &id).expect("a member that was reconciled has an assignment");
        let is_full = request.rebalance_timeout_ms != -1
            && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
            && request.topic_partitions.is_some();
        let has_changed = owned_before.is_none_or(|before| before.assigned_partitions != now.assigned_partitions);
        let interval = settings::heartbeat(core, name).as_millis();
        let response = Response {
            member_id: Some(id),
            member_epoch: now.member_epoch,
            heartbeat_interval_ms: i32::try_from(interval).unwrap_or(i32::MAX),
            assignment: (joins || is_full || has_changed).then(|| assigned(now)),
            ..Default::default()
        };
        Ok((response, group.must_resolve(core, &self.topics, resolved_at, change.has_new_regex)))
    }
}

/// Checks that the request comes from the member that it names, in its present epoch.
fn check_member(core: &Core, group: &Group, request: &Request) -> Result<(), ApiError> {
    let name = &request.group_id;
    let id = &request.member_id;
    let joins = request.member_epoch == JOINS;
    let owner = match &request.instance_id {
        None => group.clocks.contains_key(id).then_some(id),
        Some(instance) => match group.index.statics.get(instance) {
            Some(owner) if joins => {
                let member = group.member(core, owner).expect("the index has present members");
                let is_away = group.assignment(core, owner).is_some_and(|it| it.member_epoch == PAUSES);
                // A static member of the classic protocol does not announce that it leaves.
                let mut is_released = is_away || member.classic_member_metadata.is_some();
                inject!(classic_instance_not_released, is_released = is_away);
                if !is_released {
                    let message = format!("{owner} of group {name} has the instance id {instance}.");
                    return Err(ApiError::new(ErrorCode::UnreleasedInstanceId, message));
                }
                Some(owner)
            }
            Some(owner) if owner != id => {
                let message = format!("{owner} has taken the instance id {instance} of group {name}.");
                return Err(ApiError::new(ErrorCode::FencedInstanceId, message));
            }
            owner => owner,
        },
    };
    let Some(owner) = owner else {
        return if joins { Ok(()) } else { Err(ApiError::no_member(name, id)) };
    };
    let checked = match group.assignment(core, owner) {
        Some(current) if !group.is_outdated(core, owner) => check_epoch(current, request),
        _ if joins => Ok(()),
        _ => Err(Fenced::AssignmentLost),
    };
    checked.map_err(|why| {
        let message = format!("{owner} of group {name} must give up its partitions and join again: {why}.");
        ApiError::new(ErrorCode::FencedMemberEpoch, message)
    })
}

/// Why a member must give up its partitions and join again.
#[derive(Debug, thiserror::Error)]
enum Fenced {
    #[error("the log has lost its assignment")]
    AssignmentLost,
    #[error("its epoch is {own}, not {stated}")]
    WrongEpoch { own: i32, stated: i32 },
    #[error("a newer version has left it in an unknown state")]
    UnknownState,
}

fn check_epoch(current: &Assignment, request: &Request) -> Result<(), Fenced> {
    let epoch = request.member_epoch;
    let own = current.member_epoch;
    let mut joins = epoch == JOINS;
    inject!(fenced_member_cannot_rejoin, joins &= request.instance_id.is_some());
    if !joins && epoch != own {
        // The member has the epoch before if the last response was lost. Then it owns no more than what it was
        // assigned.
        let has_missed = epoch < own && epoch == current.previous_member_epoch;
        if !has_missed || !owns_only_assigned(current, request) {
            return Err(Fenced::WrongEpoch { own, stated: epoch });
        }
    }
    let owns = request.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty());
    if MemberState::of(current) == MemberState::Unknown && owns {
        return Err(Fenced::UnknownState);
    }
    Ok(())
}

fn owns_only_assigned(current: &Assignment, request: &Request) -> bool {
    let Some(owned) = &request.topic_partitions else { return false };
    let assigned: Owned = Current::read(current).assigned;
    let is_assigned =
        |topic_id, partition: &i32| assigned.contains_key(&TopicIdPartition { topic_id, partition: *partition });
    owned.iter().all(|topic| topic.partitions.iter().all(|partition| is_assigned(topic.topic_id, partition)))
}

/// Whether the request has nothing to say about the member that the group does not know. Most have not.
fn has_no_news(before: &Subscription, caller: &Caller, request: &Request) -> bool {
    let is_known = |new: &Option<Str>, old: &Option<Str>| new.is_none() || new == old;
    let timeout = request.rebalance_timeout_ms;
    is_known(&request.instance_id, &before.instance_id)
        && is_known(&request.rack_id, &before.rack_id)
        && is_known(&request.server_assignor, &before.server_assignor)
        && is_known(&request.subscribed_topic_regex, &before.subscribed_topic_regex)
        && request.subscribed_topic_names.as_ref().is_none_or(|names| *names == before.subscribed_topic_names)
        && (timeout == -1 || timeout == before.rebalance_timeout_ms)
        && (&caller.client_id, &caller.host) == (&before.client_id, &before.client_host)
        && before.classic_member_metadata.is_none()
}

/// What the member has said of itself up to this request.
fn subscription(before: Option<&Subscription>, caller: &Caller, request: &Request) -> Subscription {
    let own = |new: &Option<Str>, old: Option<&Option<Str>>| match new {
        Some(new) => Some(new.detached()),
        None => old.cloned().flatten(),
    };
    let names = match &request.subscribed_topic_names {
        Some(names) => sorted(names),
        None => before.map(|before| before.subscribed_topic_names.clone()).unwrap_or_default(),
    };
    let timeout = before.map_or(-1, |before| before.rebalance_timeout_ms);
    Subscription {
        instance_id: own(&request.instance_id, before.map(|it| &it.instance_id)),
        rack_id: own(&request.rack_id, before.map(|it| &it.rack_id)),
        client_id: caller.client_id.detached(),
        client_host: caller.host.clone(),
        subscribed_topic_names: names,
        subscribed_topic_regex: own(&request.subscribed_topic_regex, before.map(|it| &it.subscribed_topic_regex))
            .or(Some(Str::EMPTY)),
        rebalance_timeout_ms: if request.rebalance_timeout_ms == -1 { timeout } else { request.rebalance_timeout_ms },
        server_assignor: own(&request.server_assignor, before.map(|it| &it.server_assignor)),
        classic_member_metadata: None,
        unknown_tagged_fields: Vec::new(),
    }
}

/// The member's partitions for its response.
fn assigned(record: &Assignment) -> Assigned {
    let topics = record.assigned_partitions.iter().map(|topic| TopicPartitions {
        topic_id: topic.topic_id,
        partitions: topic.partitions.clone(),
        ..Default::default()
    });
    Assigned { topic_partitions: topics.collect(), ..Default::default() }
}

/// How a subscription has changed.
#[derive(Default)]
pub struct Resubscribed {
    pub names: bool,
    pub regex: bool,
    /// Whether the group must assign again at once. A new regular expression does so when it is resolved.
    pub bumps: bool,
    /// Whether the member's regular expression is new to the group.
    pub has_new_regex: bool,
}

impl Group {
    /// Writes a member's subscription if it has changed.
    pub fn resubscribe(
        &mut self,
        core: &mut Core,
        id: &Str,
        before: Option<&Subscription>,
        after: Subscription,
    ) -> Resubscribed {
        let old_names = before.map(|before| before.subscribed_topic_names.as_slice()).unwrap_or_default();
        let names = old_names != after.subscribed_topic_names;
        let old = before.and_then(regex).cloned();
        let new = regex(&after).cloned();
        let is_last = old.as_ref().is_some_and(|old| self.index.regexes.get(old) == Some(&1));
        let is_first = new.as_ref().is_some_and(|new| !self.index.regexes.contains_key(new));
        if before != Some(&after) {
            self.write_member(core, id, Some(after));
        }
        let has_changed = old != new;
        let mut is_resolved = false;
        if has_changed {
            if is_last && let Some(old) = &old {
                self.write_regex(core, old, None);
            }
            is_resolved = new.as_ref().is_none_or(|new| !is_first && self.resolved(core, new).is_some());
            inject!(dropped_regex_no_epoch if new.is_none(), is_resolved = false);
        }
        let has_new_regex = has_changed && is_first;
        Resubscribed { names, regex: has_changed, bumps: names || is_resolved, has_new_regex }
    }
}
