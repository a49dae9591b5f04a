//! Classic groups: generations, who may be a member, and what JoinGroup, SyncGroup and Heartbeat answer.

use collections::SortedMap;
use history::Seconds;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, GroupMetadataValue, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest,
    OffsetCommitRequest, SyncGroupRequest,
};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, NodeId, Str, TopicPartition};
use runtime::WireMessage;

use crate::checks::groups::generation::{Announced, Generation, InPhase, Phase};
use crate::checks::groups::state::{AtCoordinator, Group, Groups};
use crate::checks::requests::exchange::{Exchange, Led};
use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown, stored};
use crate::model::node::limits::millis;
use crate::model::partition::lineage::View;
use crate::words::Listed;

rules! {
    /// The generation rises by one when a join phase ends. An empty group may be deleted and restart at 0.
    STEP_GENERATION = "epoch-steps/generation",
        "a group's generation must rise by one when a join phase ends, but changed differently", tags: [Group];
    /// Applies to classic groups. A new coordinator may also rebalance a group that exceeds `group.max.size`.
    NEEDLESS_REBALANCE = "valid-accepted/needless-rebalance",
        "a group rebalanced although no member had joined, left or timed out", tags: [Group];
    /// Applies to classic groups.
    RECORDED_GENERATION = "epoch-steps/recorded-generation",
        "a group's generation decreased in __consumer_offsets", tags: [Group];
    /// Applies to Heartbeat, SyncGroup, OffsetCommit, TxnOffsetCommit. Checks the generation.
    STALE_GENERATION = "stale-refused/generation",
        "a group coordinator accepted a request with the wrong generation", tags: [Group];
    /// Applies to Heartbeat, SyncGroup, OffsetCommit, TxnOffsetCommit. Checks the member id.
    NO_MEMBER = "stale-refused/no-member",
        "a group coordinator accepted a request with an unknown member id", tags: [Member];
    /// Applies to Heartbeat, SyncGroup and offset commits.
    NEEDLESS_REJOIN = "valid-accepted/needless-rejoin",
        "a group coordinator returned REBALANCE_IN_PROGRESS for a stable group", tags: [Group];
    /// Applies to Heartbeat, SyncGroup and offset commits.
    PRESENT_GENERATION = "valid-accepted/present-generation",
        "a group coordinator returned ILLEGAL_GENERATION for the current generation", tags: [Group];
    /// Applies to Heartbeat and offset commits. Only the session timeout or the rebalance timeout may evict a member.
    CLASSIC_MEMBER_REMOVED = "valid-accepted/classic-member-removed",
        "a classic group member was evicted before its session or rebalance timeout", tags: [Group];
    /// Applies to Heartbeat. Checks the rebalance.
    HEARTBEAT_IN_REBALANCE = "responses-match-state/heartbeat-in-rebalance",
        "Heartbeat did not return REBALANCE_IN_PROGRESS during a rebalance", tags: [Group];
    /// Applies to SyncGroup. The group's record must be committed first.
    CLASSIC_ASSIGNMENT = "committed-first/classic-assignment",
        "SyncGroup returned an assignment that was not committed to __consumer_offsets", tags: [Group];
    /// Applies to JoinGroup. Checks generation, protocol, leader and members.
    JOIN_RESPONSE = "responses-match-state/join-response",
        "a JoinGroup response contradicts the group's state or the other members' responses", tags: [Group];
    /// Applies to JoinGroup. Checks a new member id.
    UNKNOWN_TO_LEADER = "responses-match-state/unknown-to-leader",
        "a new member joined a generation after the group leader had received the member list", tags: [Group];
    /// Applies to JoinGroup of a static member that returns. The group's record must be committed first.
    STATIC_MEMBER_ID = "committed-first/static-member-id",
        "a static member received its new member id before the id was committed", tags: [Member];
    /// Applies to LeaveGroup. Checks the rebalance.
    MEMBER_LEFT = "responses-match-state/member-left", "a group did not rebalance when a member left", tags: [Group];
    /// Deadline for a silent member of a stable classic group: the member's session timeout.
    CLASSIC_SESSION = "answered-in-time/classic-session",
        "a classic group member was not evicted after its session timeout", tags: [Group];
}

check::reasons! {
    /// Used by `epoch-steps`. Covers one step from CompletingRebalance to Stable with one member in the next
    /// generation, which is the epoch of the upgraded group. The coordinator must have read, and not answered, a
    /// ConsumerGroupHeartbeat of that group with epoch 0 and the instance id of a member of that generation.
    STATIC_MEMBER_UPGRADES_GROUP: ByDesign = "static-member-upgrades-group",
        "a static member was joining the classic group with the KIP-848 protocol";
}

/// The state that a coordinator reports of a group.
#[derive(Clone, Copy)]
pub struct Entered<'a> {
    pub state: &'a str,
    pub generation: i32,
    /// The number of its members.
    pub size: u32,
}

/// A request that claims to come from a member of a generation, and its result.
pub struct Claim<'a> {
    pub group: &'a Str,
    pub member: &'a Str,
    pub instance: Option<&'a Str>,
    pub generation: i32,
    pub error: ErrorCode,
}

/// By coordinator, and by the name of the group.
#[derive(Default)]
pub struct Classic(SortedMap<(NodeId, Str), Generation>);

impl Classic {
    /// The group at a node that is its coordinator.
    fn at(&mut self, judge: &Judge<'_>, name: &Str, group: &Group) -> Ruling<&mut Generation> {
        let replica = judge.replica(&group.home).or_no_item()?;
        let since = replica.leads_since().or_no_item()?;
        let (_, view) = judge.log_of(Guarantee::Step, replica)?;
        let key = (judge.node.id, name.clone());
        if self.0.get(&key).is_none_or(|known| known.leads_since != since) {
            // Whatever this coordinator has written came after its own changes, which were not followed.
            let record = group.classic.newest(view).filter(|it| it.is_none_or(|(stamp, _)| stamp.at < since));
            let gone = record.flatten().and_then(|_| group.classic.why_gone(view, |_| true));
            if let Some(why) = gone {
                judge.exempt(Guarantee::Step, why);
            }
            let record = if gone.is_none() { record } else { None };
            let loaded = Generation::loaded(since, record.map(|record| record.map(|(_, record)| record)));
            self.0.insert((judge.node.id, name.detached()), loaded);
        }
        let known = self.0.get_mut(&key).expect("it was just made");
        // A coordinator whose append has failed begins again with what the log has.
        let may_have_failed = judge.clock().failing_until() > std::mem::replace(&mut known.used_at, judge.now);
        let epoch = group.epoch.newest(view);
        known.is_consumer_group = matches!(epoch, Some(Some(_)));
        if may_have_failed || !matches!(epoch, Some(None)) {
            known.forget(judge.now);
        }
        Ok(known)
    }

    /// A log has refused records of this node, which begins again with what the log has. A log that is being closed
    /// does that without an error of the disk.
    pub fn refused(&mut self, judge: &Judge<'_>, groups: &Groups, home: &TopicPartition) {
        for ((node, name), known) in &mut self.0 {
            let is_here = *node == judge.node.id && groups.0.get(name).is_some_and(|group| group.home == *home);
            if is_here {
                known.forget(judge.now);
            }
        }
    }

    /// The group has entered a state at this node.
    pub fn entered(
        &mut self,
        judge: &Judge<'_>,
        name: &Str,
        group: &Group,
        Entered { state, generation, size }: Entered<'_>,
    ) -> Ruling {
        let known = self.at(judge, name, group)?;
        let before = *known.phase.now();
        let phase = match (before.map(|(phase, _)| phase), state) {
            (_, "PreparingRebalance") => Phase::Preparing,
            (_, "CompletingRebalance") => Phase::Completing,
            // Consumer groups have these two states as well.
            (Some(Phase::Completing), "Stable") => Phase::Stable,
            (Some(Phase::Preparing), "Empty") => Phase::Empty,
            _ => {
                known.forget(judge.now);
                return Err(Skip::NoItem);
            }
        };
        let judge = judge.on(&group.home).about("group", name);
        if let Some((before, old)) = judge.count(known.present(Guarantee::Step)) {
            let step = i32::from(matches!(phase, Phase::Completing | Phase::Empty));
            // A consumer that replaces the only member makes a stable consumer group. Its records follow this event.
            let mut heartbeats = judge.node.waiting.about::<ConsumerGroupHeartbeatRequest>(name);
            let joined = || known.members.values().filter(|it| it.renewed_at >= known.began_at);
            // A member of this generation may not have its response yet.
            let joining = || judge.node.waiting.about::<JoinGroupRequest>(name).map(|it| &it.group_instance_id);
            let is_held =
                |id: &Option<Str>| id.is_some() && joined().map(|it| &it.instance).chain(joining()).any(|it| it == id);
            let is_upgraded = (phase, generation, size) == (Phase::Stable, old + 1, 1)
                && heartbeats.any(|it| it.member_epoch == 0 && is_held(&it.instance_id));
            if is_upgraded && joined().all(|it| it.instance.is_none()) {
                instrument::sometimes!("group_upgraded_before_join_response");
            }
            // The tombstone of a removed group may follow this event, too. The rule of its record checks that.
            let is_new = before == Phase::Empty && generation == 0;
            if is_new && generation != old + step {
                instrument::sometimes!("group_recreated_before_tombstone");
            }
            judge.require_unless(
                generation == old + step || is_new,
                is_upgraded.then_some(STATIC_MEMBER_UPGRADES_GROUP),
                STEP_GENERATION,
                format_args!("the group was {before} in generation {old}"),
            );
        }
        if before.is_some_and(|(phase, _)| phase == Phase::Stable) && !known.members.is_empty() {
            let waiting = &judge.node.waiting;
            let is_asked = waiting.about::<JoinGroupRequest>(name).next().is_some()
                || waiting.about::<LeaveGroupRequest>(name).next().is_some();
            // Static members that do not join again may make a group too large. The next coordinator rebalances it.
            let is_too_large = known.began_at == known.leads_since
                && judge.node.limits.is_some_and(|limits| known.members.len() > limits.group_size);
            judge.require(
                is_asked || is_too_large || known.members.values().any(|member| member.may_be_removed(&judge)),
                NEEDLESS_REBALANCE,
                format_args!("the members are {}", Listed(known.members.keys())),
            );
        }
        known.phase.set(judge.now, Some((phase, generation)));
        match phase {
            Phase::Completing => {
                known.began_at = judge.now;
                known.joins.end(&judge, name, known.members.keys());
            }
            Phase::Preparing => {
                known.joins.changed_at = judge.now;
                known.joins.follows_stable = before.is_some_and(|(phase, _)| phase == Phase::Stable);
                for member in known.members.values_mut().filter(|it| !it.may_be_given_up(&judge)) {
                    member.awaited_since = Some(judge.now);
                }
            }
            Phase::Empty => known.heard.clear(),
            Phase::Stable => {}
        }
        Ok(())
    }

    /// The node writes the record of the group. `new` is `None` if the group ends or changes its protocol.
    pub fn written(
        &mut self,
        judge: &Judge<'_>,
        name: &Str,
        group: &Group,
        view: View<'_>,
        new: Option<&GroupMetadataValue>,
    ) -> Ruling {
        let known = self.at(judge, name, group)?;
        let Some(new) = new else {
            known.forget(judge.now);
            return Err(Skip::NoItem);
        };
        if *known.phase.now() == Some((Phase::Stable, new.generation)) {
            known.take_members(new);
        }
        let old = stored(Guarantee::Step, group.classic.newest(view))?.1.generation;
        let detail = format_args!("generation {} after {old}", new.generation);
        let gone = group.classic.why_gone(view, |_| true);
        judge.require_unless(new.generation >= old, gone, RECORDED_GENERATION, detail);
        if new.generation > old && !new.members.is_empty() {
            known.assignments.written(judge, judge.replica(&group.home).or_no_item()?, name, new);
        }
        Ok(())
    }

    /// A node reads or answers a request.
    pub fn heard(&mut self, judge: &Judge<'_>, groups: &Groups, request: &WireMessage) -> Ruling {
        let api = request.frame.api;
        let (name, member) = match api {
            ApiKey::Heartbeat => {
                request.decode().map(|it: &HeartbeatRequest| (&it.group_id, &it.member_id)).or_undecoded()?
            }
            ApiKey::SyncGroup => {
                request.decode().map(|it: &SyncGroupRequest| (&it.group_id, &it.member_id)).or_undecoded()?
            }
            ApiKey::OffsetCommit => {
                request.decode().map(|it: &OffsetCommitRequest| (&it.group_id, &it.member_id)).or_undecoded()?
            }
            ApiKey::JoinGroup => {
                let join: &JoinGroupRequest = request.decode().or_undecoded()?;
                if join.member_id.is_empty() && join.group_instance_id.is_some() {
                    let known = self.at(judge, &join.group_id, groups.0.get(&join.group_id).or_no_item()?)?;
                    for it in known.members.values_mut() {
                        it.is_leaving |= it.instance == join.group_instance_id;
                    }
                    known.announced = None;
                }
                (&join.group_id, &join.member_id)
            }
            _ => {
                let leave: &LeaveGroupRequest = request.decode().or_undecoded()?;
                let known = self.at(judge, &leave.group_id, groups.0.get(&leave.group_id).or_no_item()?)?;
                known.joins.changed_at = judge.now;
                for (id, member) in &mut known.members {
                    let is_static = |instance: &Option<Str>| instance.is_some() && *instance == member.instance;
                    let is_named =
                        leave.members.iter().any(|it| it.member_id == *id || is_static(&it.group_instance_id));
                    member.is_leaving |= is_named || leave.member_id == *id;
                }
                return Ok(());
            }
        };
        let Generation { heard, joins, .. } = self.at(judge, name, groups.0.get(name).or_no_item()?)?;
        // A JoinGroup request may wait on its connection for the response to another one.
        if api == ApiKey::JoinGroup || api != ApiKey::Heartbeat && joins.joined.contains(member) {
            joins.changed_at = judge.now;
        }
        if api == ApiKey::JoinGroup {
            joins.joined.insert(member.detached());
        }
        match heard.get_mut(member) {
            Some(at) => *at = judge.now,
            None => drop(heard.insert(member.detached(), judge.now)),
        }
        Ok(())
    }

    /// Checks that only a member of the present generation is accepted, and that it is. `renews` says that the request
    /// renews the member's session.
    pub fn check_claim(
        &mut self,
        x: &Exchange<'_>,
        (group, led): (&Group, &Led<'_>),
        claim: &Claim<'_>,
        renews: bool,
    ) -> Ruling<&mut Generation> {
        let Claim { member: id, generation, error, .. } = *claim;
        let known = self.at(x, claim.group, group)?;
        known.present(Guarantee::Fence)?;
        if known.leads_since >= x.read_at {
            return Err(Skip::Unchecked(Guarantee::Fence, Unknown::Change));
        }
        let is_stable = known.always(x.read_at, |phase, _| phase == Phase::Stable);
        let state = InPhase(*known.phase.now());
        let detail = format_args!("{error} for generation {generation}, while the group is {state}");
        match error {
            ErrorCode::None | ErrorCode::RebalanceInProgress => {
                let is_other = known.always(x.read_at, |_, present| present != generation);
                x.require(
                    !is_other,
                    STALE_GENERATION,
                    format_args!("accepts generation {generation}, while the group is {state}"),
                );
                let is_listed = |record: &GroupMetadataValue| record.members.iter().any(|it| it.member_id == *id);
                let is_stranger = known.left.get(id).is_some_and(|at| *at < x.read_at)
                    || is_stable
                        && x.count(led.states(Guarantee::Fence, &group.classic))
                            .is_some_and(|records| !records.ever(is_listed));
                x.require(!is_stranger, NO_MEMBER, detail);
                x.require(error.is_ok() || !is_stable, NEEDLESS_REJOIN, detail);
                if renews && let Some(member) = known.members.get_mut(id) {
                    member.renewed_at = member.renewed_at.max(x.read_at);
                }
            }
            ErrorCode::IllegalGeneration => {
                let is_present =
                    known.always(x.read_at, |phase, present| phase != Phase::Empty && present == generation);
                x.require(!is_present, PRESENT_GENERATION, detail);
            }
            // A SyncGroup request also gets this when its member has sent a later one.
            ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId if x.request.frame.api != ApiKey::SyncGroup => {
                let member = known.members.get(id);
                let member = member
                    .filter(|it| claim.instance.is_none() || claim.instance == it.instance.as_ref())
                    .or_no_item()?;
                // The member may have been admitted after this request had been handled.
                x.about_time(member.renewed_at).require(
                    member.may_be_removed(x) || known.began_at >= x.read_at,
                    CLASSIC_MEMBER_REMOVED,
                    format_args!("{detail}; the session was renewed at {}", Seconds(member.renewed_at.0)),
                );
            }
            _ => {}
        }
        Ok(known)
    }

    pub fn heartbeat(&mut self, x: &Exchange<'_>, groups: &Groups) -> Ruling {
        let (request, response) = x.decode::<HeartbeatRequest>()?;
        let error = x.coordinator_error(response.error_code);
        // A broker that loads its groups answers every heartbeat without an error.
        let AtCoordinator { x, group, led } = groups.find(x, (&request.group_id, &request.member_id), false)?;
        led.replica.loaded_at.filter(|loaded_at| *loaded_at < x.read_at).or_no_item()?;
        let instance = request.group_instance_id.as_ref();
        let generation = request.generation_id;
        let claim = Claim { group: &request.group_id, member: &request.member_id, instance, generation, error };
        let known = self.check_claim(&x, (group, &led), &claim, true)?;
        x.about_time(known.phase.since()).require(
            !error.is_ok() || !known.always(x.read_at, |phase, _| phase == Phase::Preparing),
            HEARTBEAT_IN_REBALANCE,
            format_args!("the group has waited for its members since {}", Seconds(known.phase.since().0)),
        );
        Ok(())
    }

    pub fn sync(&mut self, x: &Exchange<'_>, groups: &Groups) -> Ruling {
        let (request, response) = x.decode::<SyncGroupRequest>()?;
        let error = x.coordinator_error(response.error_code);
        let id = &request.member_id;
        let AtCoordinator { x, group, led } = groups.find(x, (&request.group_id, id), error.is_ok())?;
        if error == ErrorCode::CoordinatorNotAvailable {
            self.at(&x, &request.group_id, group)?.assignments.timed_out(&x, led.replica, request);
        }
        let generation = request.generation_id;
        if error.is_ok() && x.count(group.is_consumer_group(Guarantee::Early, &led)) == Some(false) {
            let has_it = |record: &GroupMetadataValue| {
                let mut members = record.members.iter();
                record.generation == generation
                    && members.any(|it| it.member_id == *id && it.assignment == response.assignment)
            };
            let is_committed = led.states(Guarantee::Early, &group.classic)?.committed(has_it);
            x.require(is_committed, CLASSIC_ASSIGNMENT, format_args!("generation {generation}"));
        }
        let instance = request.group_instance_id.as_ref();
        let claim = Claim { group: &request.group_id, member: id, instance, generation, error };
        let known = self.check_claim(&x, (group, &led), &claim, false)?;
        if error.is_ok() && *known.phase.now() == Some((Phase::Stable, generation)) {
            known.members.get_mut(id).or_no_item()?.awaited_since = None;
        }
        Ok(())
    }

    pub fn join(&mut self, x: &Exchange<'_>, groups: &Groups) -> Ruling {
        let (request, response) = x.decode::<JoinGroupRequest>()?;
        let known = groups.0.get(&request.group_id).and_then(|group| self.at(x, &request.group_id, group).ok());
        if let Some(Generation { joins, .. }) = known {
            joins.joined.remove(&request.member_id);
            if response.error_code == ErrorCode::MemberIdRequired.code() {
                joins.offer(x, &response.member_id, millis(request.session_timeout_ms));
            }
        }
        // As in Kafka, a static member that has the id of a dynamic one gets UNKNOWN_SERVER_ERROR.
        if response.error_code != 0 {
            if request.group_instance_id.is_none() {
                x.coordinator_error(response.error_code);
            }
            return Err(Skip::NoItem);
        }
        let id = &response.member_id;
        let generation = response.generation_id;
        let AtCoordinator { x, group, led } = groups.find(x, (&request.group_id, id), true)?;
        let known = self.at(&x, &request.group_id, group)?;
        known.present(Guarantee::State)?;
        let state = InPhase(*known.phase.now());
        let protocol = response.protocol_name.as_ref().map(Str::detached);
        let announced = Announced { generation, protocol, leader: response.leader.detached() };
        let detail = format_args!("the response has {announced}, while the group is {state}");
        let is_returning = request.member_id.is_empty() && request.group_instance_id.is_some();
        let others = known.announced.take().filter(|others| others.generation == generation && !is_returning);
        let is_offered = request.protocols.iter().any(|it| Some(&it.name) == response.protocol_name.as_ref());
        let has_list = response.members.iter().any(|member| member.member_id == *id);
        x.require(
            !known.always(x.read_at, |_, present| present != generation)
                && others.is_none_or(|others| others == announced)
                && is_offered
                && has_list == (response.leader == *id),
            JOIN_RESPONSE,
            detail,
        );
        if request.member_id.is_empty() {
            let is_late = known.always(x.read_at, |phase, _| phase == Phase::Completing);
            x.require(!is_late, UNKNOWN_TO_LEADER, detail);
            if known.always(x.read_at, |phase, _| phase == Phase::Stable) {
                let has_it = |record: &GroupMetadataValue| record.members.iter().any(|it| it.member_id == *id);
                x.require(led.states(Guarantee::Early, &group.classic)?.committed(has_it), STATIC_MEMBER_ID, detail);
            }
        }
        if state.0 == Some((Phase::Completing, generation)) {
            known.admit(&x, id, request);
        }
        known.announced = (!is_returning).then_some(announced);
        Ok(())
    }

    pub fn leave(&mut self, x: &Exchange<'_>, groups: &Groups) -> Ruling {
        let (request, response) = x.decode::<LeaveGroupRequest>()?;
        if !x.coordinator_error(response.error_code).is_ok() {
            return Err(Skip::NoItem);
        }
        let listed = response.members.iter().filter(|member| member.error_code == 0).map(|member| &member.member_id);
        for id in listed.chain([&request.member_id]).filter(|id| !id.is_empty()) {
            let AtCoordinator { x, group, .. } = groups.find(x, (&request.group_id, id), true)?;
            let known = self.at(&x, &request.group_id, group)?;
            known.present(Guarantee::State)?;
            known.joins.left(id);
            if known.members.contains_key(id) {
                let stays = known.always(x.read_at, |phase, _| phase == Phase::Stable);
                let detail = format_args!("the group is {}", InPhase(*known.phase.now()));
                x.require(!stays, MEMBER_LEFT, detail);
                known.left.insert(id.detached(), x.now);
            }
        }
        Ok(())
    }

    /// Checks that the node removes the members of a stable group whose sessions have ended.
    pub fn tick(&mut self, judge: &Judge<'_>, name: &Str, group: &Group) -> Ruling {
        let replica = judge.replica(&group.home).filter(|replica| replica.role.now().leads()).or_no_item()?;
        let loaded_at = replica.loaded_at.or_no_item()?;
        let (_, view) = judge.log_of(Guarantee::Prompt, replica)?;
        let (stamp, record) = stored(Guarantee::Prompt, group.classic.newest(view))?;
        let known = self.at(judge, name, group)?;
        if record.members.is_empty() || known.present(Guarantee::Prompt)? != (Phase::Stable, record.generation) {
            return Err(Skip::NoItem);
        }
        for member in &record.members {
            let heard_at =
                known.heard.get(&member.member_id).copied().unwrap_or(Time::ZERO).max(loaded_at).max(stamp.at);
            judge.about("member", &member.member_id).within(
                heard_at,
                millis(member.session_timeout),
                CLASSIC_SESSION,
                format_args!("the member's session was last renewed at {}", Seconds(heard_at.0)),
            );
        }
        Ok(())
    }
}
