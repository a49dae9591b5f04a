//! The rules of classic groups: how generations change, when a member may be evicted, and what JoinGroup, SyncGroup,
//! Heartbeat and LeaveGroup may return.

use collections::SortedMap;
use history::Seconds;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, GroupMetadataValue, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest,
    OffsetCommitRequest, SyncGroupRequest,
};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, GroupState, NodeId, Str, TopicPartition};
use runtime::WireMessage;

use crate::checks::groups::generation::{ClassicGroup, GenerationInfo, Phase, PhaseDisplay};
use crate::checks::groups::state::{Group, GroupExchange, Groups};
use crate::display::BracedList;
use crate::model::node::limits::millis;
use crate::model::partition::lineage::LogView;
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::exchange::{Exchange, LeaderLog};
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown, stored_value};

rules! {
    /// The generation rises by one when a join phase ends. An empty group may be deleted and restart at 0.
    GENERATION_STEP = "epoch-steps/generation",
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
    UNKNOWN_MEMBER = "stale-refused/no-member",
        "a group coordinator accepted a request with an unknown member id", tags: [Member];
    /// Applies to Heartbeat, SyncGroup and offset commits.
    NEEDLESS_REJOIN = "valid-accepted/needless-rejoin",
        "a group coordinator returned REBALANCE_IN_PROGRESS for a stable group", tags: [Group];
    /// Applies to Heartbeat, SyncGroup and offset commits.
    CURRENT_GENERATION_REJECTED = "valid-accepted/present-generation",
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

history_checks::reasons! {
    /// Used by `epoch-steps`. Covers one step from CompletingRebalance to Stable with one member in the next
    /// generation, which is the epoch of the upgraded group. The coordinator must have read, and not answered, a
    /// ConsumerGroupHeartbeat of that group with epoch 0 and the instance id of a member of that generation.
    STATIC_MEMBER_UPGRADES_GROUP: ByDesign = "static-member-upgrades-group",
        "a static member was joining the classic group with the KIP-848 protocol";
}

/// A group's new state, as its coordinator reports it.
#[derive(Clone, Copy)]
pub struct ReportedState {
    pub state: GroupState,
    pub generation: i32,
    pub member_count: u32,
}

/// The member id and generation that a request presents, with the error code of the response.
pub struct MemberRequest<'a> {
    pub group: &'a Str,
    pub member: &'a Str,
    pub instance: Option<&'a Str>,
    pub generation: i32,
    pub error: ErrorCode,
}

/// The model of each classic group at each coordinator, by node id and group id.
#[derive(Default)]
pub struct ClassicGroups(SortedMap<(NodeId, Str), ClassicGroup>);

impl ClassicGroups {
    /// The model of a group at the checked node. No rule applies if the node is not the group's coordinator.
    fn at_coordinator(
        &mut self,
        context: &RuleContext<'_>,
        name: &Str,
        group: &Group,
    ) -> RuleResult<&mut ClassicGroup> {
        let replica = context.replica(&group.state_partition).or_not_applicable()?;
        let leads_since = replica.leader_since().or_not_applicable()?;
        let (_, view) = context.log_of(Guarantee::EpochSteps, replica)?;

        // A new coordinator loads the group from the log, and so does the model.
        let key = (context.node.id, name.clone());
        if self.0.get(&key).is_none_or(|tracked| tracked.leads_since != leads_since) {
            // If this coordinator wrote the newest record itself, the model has missed changes, and the state is
            // unknown.
            let record =
                group.classic.newest_state(view).filter(|it| it.is_none_or(|(stamp, _)| stamp.at < leads_since));
            let loss_reason = record.flatten().and_then(|_| group.classic.compaction_loss_reason(view, |_| true));
            if let Some(reason) = loss_reason {
                context.exempt(Guarantee::EpochSteps, reason);
            }
            let record = if loss_reason.is_none() { record } else { None };
            let loaded = ClassicGroup::load(leads_since, record.map(|record| record.map(|(_, record)| record)));
            self.0.insert((context.node.id, name.detached()), loaded);
        }
        let tracked = self.0.get_mut(&key).expect("it was just made");

        // After a failed append, a coordinator reverts to the state in its log without reporting a transition.
        let previous_use = std::mem::replace(&mut tracked.last_used_at, context.now);
        let append_may_have_failed = context.clock().disk_retry_until() > previous_use;
        let group_epoch = group.epoch.newest_state(view);
        let is_certainly_classic = matches!(group_epoch, Some(None));
        tracked.is_consumer_group = matches!(group_epoch, Some(Some(_)));
        if append_may_have_failed || !is_certainly_classic {
            tracked.mark_unknown(context.now);
        }
        Ok(tracked)
    }

    /// The log has refused the coordinator's records, so the coordinator reverts all groups of the partition to the
    /// state in the log. This also happens without a disk error, while the log is being closed.
    pub(crate) fn handle_failed_append(
        &mut self,
        context: &RuleContext<'_>,
        groups: &Groups,
        state_partition: &TopicPartition,
    ) {
        for ((node, name), tracked) in &mut self.0 {
            let is_affected = *node == context.node.id
                && groups.0.get(name).is_some_and(|group| group.state_partition == *state_partition);
            if is_affected {
                tracked.mark_unknown(context.now);
            }
        }
    }

    /// Checks and applies a state transition that the group's coordinator has reported.
    pub(crate) fn check_transition(
        &mut self,
        context: &RuleContext<'_>,
        name: &Str,
        group: &Group,
        reported: ReportedState,
    ) -> RuleResult {
        let ReportedState { state, generation, .. } = reported;
        let tracked = self.at_coordinator(context, name, group)?;
        let before = *tracked.phase.now();
        let phase = match (before.map(|(phase, _)| phase), state) {
            (_, GroupState::PreparingRebalance) => Phase::Preparing,
            (_, GroupState::CompletingRebalance) => Phase::Completing,
            // Consumer groups (KIP-848) also report these two states, so they count only after a classic rebalance
            // phase.
            (Some(Phase::Completing), GroupState::Stable) => Phase::Stable,
            (Some(Phase::Preparing), GroupState::Empty) => Phase::Empty,
            _ => {
                tracked.mark_unknown(context.now);
                return Err(Skip::NotApplicable);
            }
        };
        let was_stable = before.is_some_and(|(phase, _)| phase == Phase::Stable);

        let context = context.with_partition(&group.state_partition).with_name(Name::Group(name));
        context.count_if_unchecked(check_generation_step(&context, name, tracked, phase, reported));
        if was_stable && !tracked.members.is_empty() {
            check_rebalance_is_needed(&context, name, tracked);
        }

        tracked.phase.set(context.now, Some((phase, generation)));
        match phase {
            Phase::Completing => {
                tracked.began_at = context.now;
                tracked.join_phase.check_end(&context, name, tracked.members.keys());
            }
            Phase::Preparing => {
                tracked.join_phase.changed_at = context.now;
                tracked.join_phase.follows_stable = was_stable;
                for member in tracked.members.values_mut().filter(|it| !it.may_have_missed_rebalance(&context)) {
                    member.awaited_since = Some(context.now);
                }
            }
            Phase::Empty => tracked.last_contact.clear(),
            Phase::Stable => {}
        }
        Ok(())
    }

    /// Checks a GroupMetadata record that the coordinator writes. `new` is `None` if the group is deleted or changes
    /// its protocol.
    pub(crate) fn check_group_record(
        &mut self,
        context: &RuleContext<'_>,
        name: &Str,
        group: &Group,
        view: LogView<'_>,
        new: Option<&GroupMetadataValue>,
    ) -> RuleResult {
        let tracked = self.at_coordinator(context, name, group)?;
        let Some(new) = new else {
            tracked.mark_unknown(context.now);
            return Err(Skip::NotApplicable);
        };
        if *tracked.phase.now() == Some((Phase::Stable, new.generation)) {
            tracked.replace_members(new);
        }

        let old = stored_value(Guarantee::EpochSteps, group.classic.newest_state(view))?.1.generation;
        let detail = format_args!("generation {} after {old}", new.generation);
        let loss_reason = group.classic.compaction_loss_reason(view, |_| true);
        context.require_unless(new.generation >= old, loss_reason, RECORDED_GENERATION, detail);
        if new.generation > old && !new.members.is_empty() {
            let replica = context.replica(&group.state_partition).or_not_applicable()?;
            tracked.timed_out_syncs.check_assignment_record(context, replica, name, new);
        }
        Ok(())
    }

    /// Records contact with a member. This is called when the coordinator reads the request, and again when it
    /// responds.
    pub(crate) fn record_member_request(
        &mut self,
        context: &RuleContext<'_>,
        groups: &Groups,
        request: &WireMessage,
    ) -> RuleResult {
        let api = request.frame.api;
        let (name, member) = match api {
            ApiKey::Heartbeat => {
                request.decode().map(|it: &HeartbeatRequest| (&it.group_id, &it.member_id)).or_undecodable()?
            }
            ApiKey::SyncGroup => {
                request.decode().map(|it: &SyncGroupRequest| (&it.group_id, &it.member_id)).or_undecodable()?
            }
            ApiKey::OffsetCommit => {
                request.decode().map(|it: &OffsetCommitRequest| (&it.group_id, &it.member_id)).or_undecodable()?
            }
            ApiKey::JoinGroup => {
                let join: &JoinGroupRequest = request.decode().or_undecodable()?;
                // A restarted static member joins without a member id, and replaces the member with its instance id.
                if join.member_id.is_empty() && join.group_instance_id.is_some() {
                    let tracked = self.at_coordinator(
                        context,
                        &join.group_id,
                        groups.0.get(&join.group_id).or_not_applicable()?,
                    )?;
                    for it in tracked.members.values_mut() {
                        it.is_leaving |= it.instance == join.group_instance_id;
                    }
                    tracked.announced = None;
                }
                (&join.group_id, &join.member_id)
            }
            // The only other API of classic members is LeaveGroup.
            _ => {
                let leave: &LeaveGroupRequest = request.decode().or_undecodable()?;
                let tracked =
                    self.at_coordinator(context, &leave.group_id, groups.0.get(&leave.group_id).or_not_applicable()?)?;
                tracked.join_phase.changed_at = context.now;
                for (id, member) in &mut tracked.members {
                    let is_static = |instance: &Option<Str>| instance.is_some() && *instance == member.instance;
                    let is_named =
                        leave.members.iter().any(|it| it.member_id == *id || is_static(&it.group_instance_id));
                    member.is_leaving |= is_named || leave.member_id == *id;
                }
                return Ok(());
            }
        };

        let ClassicGroup { last_contact, join_phase, .. } =
            self.at_coordinator(context, name, groups.0.get(name).or_not_applicable()?)?;
        // A member's JoinGroup may be queued on its connection behind a SyncGroup or OffsetCommit. The response to that
        // request can therefore complete the join phase, too.
        let may_release_join = api != ApiKey::Heartbeat && join_phase.joined.contains(member);
        if api == ApiKey::JoinGroup || may_release_join {
            join_phase.changed_at = context.now;
        }
        if api == ApiKey::JoinGroup {
            join_phase.joined.insert(member.detached());
        }
        match last_contact.get_mut(member) {
            Some(at) => *at = context.now,
            None => drop(last_contact.insert(member.detached(), context.now)),
        }
        Ok(())
    }

    /// Checks that the coordinator accepts the members of the current generation, and rejects everyone else.
    /// `renews_session` says whether an accepted request renews the member's session.
    pub(crate) fn check_membership(
        &mut self,
        exchange: &Exchange<'_>,
        (group, leader_log): (&Group, &LeaderLog<'_>),
        sender: &MemberRequest<'_>,
        renews_session: bool,
    ) -> RuleResult<&mut ClassicGroup> {
        let MemberRequest { member: id, generation, error, .. } = *sender;
        let tracked = self.at_coordinator(exchange, sender.group, group)?;
        tracked.current_phase(Guarantee::StaleRefused)?;
        if tracked.leads_since >= exchange.read_at {
            return Err(Skip::Unchecked(Guarantee::StaleRefused, Unknown::StateChangedDuringRequest));
        }

        let is_stable = tracked.always(exchange.read_at, |phase, _| phase == Phase::Stable);
        let state = PhaseDisplay(*tracked.phase.now());
        let detail = format_args!("{error} for generation {generation}, while the group is {state}");
        match error {
            // Both responses mean that the coordinator has accepted the member id and the generation.
            ErrorCode::None | ErrorCode::RebalanceInProgress => {
                let is_stale_generation = tracked.always(exchange.read_at, |_, current| current != generation);
                exchange.require(
                    !is_stale_generation,
                    STALE_GENERATION,
                    format_args!("accepts generation {generation}, while the group is {state}"),
                );

                let is_listed = |record: &GroupMetadataValue| record.members.iter().any(|it| it.member_id == *id);
                let is_missing_from_log = || {
                    let records =
                        exchange.count_if_unchecked(leader_log.states(Guarantee::StaleRefused, &group.classic));
                    records.is_some_and(|records| !records.any(is_listed))
                };
                let has_left = tracked.left_at.get(id).is_some_and(|at| *at < exchange.read_at);
                // The record lists all members only while the group is stable.
                let is_unknown_member = has_left || is_stable && is_missing_from_log();
                exchange.require(!is_unknown_member, UNKNOWN_MEMBER, detail);
                exchange.require(error.is_ok() || !is_stable, NEEDLESS_REJOIN, detail);

                if renews_session && let Some(member) = tracked.members.get_mut(id) {
                    member.renewed_at = member.renewed_at.max(exchange.read_at);
                }
            }
            ErrorCode::IllegalGeneration => {
                let is_current =
                    tracked.always(exchange.read_at, |phase, current| phase != Phase::Empty && current == generation);
                exchange.require(!is_current, CURRENT_GENERATION_REJECTED, detail);
            }
            // SyncGroup is left out, because a SyncGroup also gets these errors when the member has sent a newer one.
            ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId
                if exchange.request.frame.api != ApiKey::SyncGroup =>
            {
                let member = tracked.members.get(id);
                let member = member
                    .filter(|it| sender.instance.is_none() || sender.instance == it.instance.as_ref())
                    .or_not_applicable()?;
                // If the generation began during the request, the member may have been admitted after the rejection.
                exchange.with_timeline_time(member.renewed_at).require(
                    member.may_be_removed(exchange) || tracked.began_at >= exchange.read_at,
                    CLASSIC_MEMBER_REMOVED,
                    format_args!("{detail}; the session was renewed at {}", Seconds(member.renewed_at.0)),
                );
            }
            _ => {}
        }
        Ok(tracked)
    }

    pub(crate) fn check_heartbeat(&mut self, exchange: &Exchange<'_>, groups: &Groups) -> RuleResult {
        let (request, response) = exchange.decode::<HeartbeatRequest>()?;
        let error = exchange.check_coordinator_error(response.error_code);
        // A coordinator that is still loading its groups answers every heartbeat without an error, so skip those.
        let GroupExchange { exchange, group, leader_log } =
            groups.find(exchange, (&request.group_id, &request.member_id), false)?;
        leader_log
            .replica
            .coordinator_loaded_at
            .filter(|loaded_at| *loaded_at < exchange.read_at)
            .or_not_applicable()?;

        let instance = request.group_instance_id.as_ref();
        let generation = request.generation_id;
        let sender =
            MemberRequest { group: &request.group_id, member: &request.member_id, instance, generation, error };
        let tracked = self.check_membership(&exchange, (group, &leader_log), &sender, true)?;
        exchange.with_timeline_time(tracked.phase.since()).require(
            !error.is_ok() || !tracked.always(exchange.read_at, |phase, _| phase == Phase::Preparing),
            HEARTBEAT_IN_REBALANCE,
            format_args!("the group has waited for its members since {}", Seconds(tracked.phase.since().0)),
        );
        Ok(())
    }

    pub(crate) fn check_sync_group(&mut self, exchange: &Exchange<'_>, groups: &Groups) -> RuleResult {
        let (request, response) = exchange.decode::<SyncGroupRequest>()?;
        let error = exchange.check_coordinator_error(response.error_code);
        let id = &request.member_id;
        let GroupExchange { exchange, group, leader_log } =
            groups.find(exchange, (&request.group_id, id), error.is_ok())?;
        if error == ErrorCode::CoordinatorNotAvailable {
            self.at_coordinator(&exchange, &request.group_id, group)?.timed_out_syncs.record_timeout(
                &exchange,
                leader_log.replica,
                request,
            );
        }

        // The returned assignment must be in a committed record.
        let generation = request.generation_id;
        if error.is_ok()
            && exchange.count_if_unchecked(group.is_consumer_group(Guarantee::CommittedFirst, &leader_log))
                == Some(false)
        {
            let has_member = |record: &GroupMetadataValue| {
                let mut members = record.members.iter();
                record.generation == generation
                    && members.any(|it| it.member_id == *id && it.assignment == response.assignment)
            };
            let is_committed = leader_log.states(Guarantee::CommittedFirst, &group.classic)?.any_committed(has_member);
            exchange.require(is_committed, CLASSIC_ASSIGNMENT, format_args!("generation {generation}"));
        }

        let instance = request.group_instance_id.as_ref();
        let sender = MemberRequest { group: &request.group_id, member: id, instance, generation, error };
        let tracked = self.check_membership(&exchange, (group, &leader_log), &sender, false)?;
        if error.is_ok() && *tracked.phase.now() == Some((Phase::Stable, generation)) {
            tracked.members.get_mut(id).or_not_applicable()?.awaited_since = None;
        }
        Ok(())
    }

    pub(crate) fn check_join_group(&mut self, exchange: &Exchange<'_>, groups: &Groups) -> RuleResult {
        let (request, response) = exchange.decode::<JoinGroupRequest>()?;
        let tracked = groups
            .0
            .get(&request.group_id)
            .and_then(|group| self.at_coordinator(exchange, &request.group_id, group).ok());
        if let Some(ClassicGroup { join_phase, .. }) = tracked {
            join_phase.joined.remove(&request.member_id);
            if response.error_code == ErrorCode::MemberIdRequired.code() {
                join_phase.add_pending_member(exchange, &response.member_id, millis(request.session_timeout_ms));
            }
        }

        // The error of a static member is not checked. As in Kafka, a static member that presents the member id of a
        // dynamic member gets UNKNOWN_SERVER_ERROR.
        if response.error_code != 0 {
            if request.group_instance_id.is_none() {
                exchange.check_coordinator_error(response.error_code);
            }
            return Err(Skip::NotApplicable);
        }

        let id = &response.member_id;
        let generation = response.generation_id;
        let GroupExchange { exchange, group, leader_log } = groups.find(exchange, (&request.group_id, id), true)?;
        let tracked = self.at_coordinator(&exchange, &request.group_id, group)?;
        tracked.current_phase(Guarantee::ResponsesMatchState)?;
        let state = PhaseDisplay(*tracked.phase.now());
        let protocol = response.protocol_name.as_ref().map(Str::detached);
        let announced = GenerationInfo { generation, protocol, leader: response.leader.detached() };
        let detail = format_args!("the response has {announced}, while the group is {state}");

        // All members of a generation must learn the same protocol and leader. A restarted static member is an
        // exception, because its new member id may also be the leader's.
        let is_static_rejoin = request.member_id.is_empty() && request.group_instance_id.is_some();
        let earlier = tracked.announced.take().filter(|earlier| earlier.generation == generation && !is_static_rejoin);
        let agrees_with_earlier_response = earlier.is_none_or(|earlier| earlier == announced);
        let was_current_generation = !tracked.always(exchange.read_at, |_, current| current != generation);
        let supports_protocol = request.protocols.iter().any(|it| Some(&it.name) == response.protocol_name.as_ref());
        let has_member_list = response.members.iter().any(|member| member.member_id == *id);
        let is_leader = response.leader == *id;
        exchange.require(
            was_current_generation && agrees_with_earlier_response && supports_protocol && has_member_list == is_leader,
            JOIN_RESPONSE,
            detail,
        );

        // A new member id needs a join phase. Only a static member may get one in a stable group, once it is committed.
        if request.member_id.is_empty() {
            let missed_join_phase = tracked.always(exchange.read_at, |phase, _| phase == Phase::Completing);
            exchange.require(!missed_join_phase, UNKNOWN_TO_LEADER, detail);
            if tracked.always(exchange.read_at, |phase, _| phase == Phase::Stable) {
                let has_member = |record: &GroupMetadataValue| record.members.iter().any(|it| it.member_id == *id);
                exchange.require(
                    leader_log.states(Guarantee::CommittedFirst, &group.classic)?.any_committed(has_member),
                    STATIC_MEMBER_ID,
                    detail,
                );
            }
        }

        if state.0 == Some((Phase::Completing, generation)) {
            tracked.admit(&exchange, id, request);
        }
        tracked.announced = (!is_static_rejoin).then_some(announced);
        Ok(())
    }

    pub(crate) fn check_leave_group(&mut self, exchange: &Exchange<'_>, groups: &Groups) -> RuleResult {
        let (request, response) = exchange.decode::<LeaveGroupRequest>()?;
        if !exchange.check_coordinator_error(response.error_code).is_ok() {
            return Err(Skip::NotApplicable);
        }

        // Since version 3 the response lists the members. Before that, the request names one member.
        let listed = response.members.iter().filter(|member| member.error_code == 0).map(|member| &member.member_id);
        for id in listed.chain([&request.member_id]).filter(|id| !id.is_empty()) {
            let GroupExchange { exchange, group, .. } = groups.find(exchange, (&request.group_id, id), true)?;
            let tracked = self.at_coordinator(&exchange, &request.group_id, group)?;
            tracked.current_phase(Guarantee::ResponsesMatchState)?;
            tracked.join_phase.remove_pending_member(id);
            if tracked.members.contains_key(id) {
                let stayed_stable = tracked.always(exchange.read_at, |phase, _| phase == Phase::Stable);
                let detail = format_args!("the group is {}", PhaseDisplay(*tracked.phase.now()));
                exchange.require(!stayed_stable, MEMBER_LEFT, detail);
                tracked.left_at.insert(id.detached(), exchange.now);
            }
        }
        Ok(())
    }

    /// Checks that the coordinator evicts each member of a stable group whose session has expired.
    pub(crate) fn check_session_deadlines(
        &mut self,
        context: &RuleContext<'_>,
        name: &Str,
        group: &Group,
    ) -> RuleResult {
        let replica = context
            .replica(&group.state_partition)
            .filter(|replica| replica.role.now().is_leader())
            .or_not_applicable()?;
        let loaded_at = replica.coordinator_loaded_at.or_not_applicable()?;
        let (_, view) = context.log_of(Guarantee::AnsweredInTime, replica)?;
        let (stamp, record) = stored_value(Guarantee::AnsweredInTime, group.classic.newest_state(view))?;
        let tracked = self.at_coordinator(context, name, group)?;
        if record.members.is_empty()
            || tracked.current_phase(Guarantee::AnsweredInTime)? != (Phase::Stable, record.generation)
        {
            return Err(Skip::NotApplicable);
        }

        for member in &record.members {
            let last_contact_at =
                tracked.last_contact.get(&member.member_id).copied().unwrap_or(Time::ZERO).max(loaded_at).max(stamp.at);
            context.with_name(Name::Member(&member.member_id)).require_within(
                last_contact_at,
                millis(member.session_timeout),
                CLASSIC_SESSION,
                format_args!("the member's session was last renewed at {}", Seconds(last_contact_at.0)),
            );
        }
        Ok(())
    }
}

/// Checks that the generation rises by one when a join phase ends, and stays the same in every other transition.
fn check_generation_step(
    context: &RuleContext<'_>,
    name: &Str,
    tracked: &ClassicGroup,
    phase: Phase,
    reported: ReportedState,
) -> RuleResult {
    let ReportedState { generation, member_count, .. } = reported;
    let (before, old) = tracked.current_phase(Guarantee::EpochSteps)?;
    let ends_join_phase = matches!(phase, Phase::Completing | Phase::Empty);
    let expected = old + i32::from(ends_join_phase);

    // A KIP-848 consumer that replaces the only static member turns the group into a stable consumer group. The
    // records that show this upgrade are written after the event, so look for the consumer's pending heartbeat.
    let mut heartbeats = context.node.waiting_requests.requests_for::<ConsumerGroupHeartbeatRequest>(name);
    let joined = || tracked.members.values().filter(|it| it.renewed_at >= tracked.began_at);
    // A member of this generation may still be waiting for its JoinGroup response.
    let joining =
        || context.node.waiting_requests.requests_for::<JoinGroupRequest>(name).map(|it| &it.group_instance_id);
    let is_instance_of_member =
        |id: &Option<Str>| id.is_some() && joined().map(|it| &it.instance).chain(joining()).any(|it| it == id);
    let is_upgraded = (phase, generation, member_count) == (Phase::Stable, old + 1, 1)
        && heartbeats.any(|it| it.member_epoch == 0 && is_instance_of_member(&it.instance_id));
    if is_upgraded && joined().all(|it| it.instance.is_none()) {
        instrument::sometimes!("group_upgraded_before_join_response");
    }

    // An empty group may be deleted and recreated at generation 0. Its tombstone may also be written after the event,
    // and the rule `RECORDED_GENERATION` checks that record.
    let is_recreated = before == Phase::Empty && generation == 0;
    if is_recreated && generation != expected {
        instrument::sometimes!("group_recreated_before_tombstone");
    }

    context.require_unless(
        generation == expected || is_recreated,
        is_upgraded.then_some(STATIC_MEMBER_UPGRADES_GROUP),
        GENERATION_STEP,
        format_args!("the group was {before} in generation {old}"),
    );
    Ok(())
}

/// Checks that a stable group starts a rebalance only for a reason.
fn check_rebalance_is_needed(context: &RuleContext<'_>, name: &Str, tracked: &ClassicGroup) {
    let waiting = &context.node.waiting_requests;
    let has_join_or_leave = waiting.requests_for::<JoinGroupRequest>(name).next().is_some()
        || waiting.requests_for::<LeaveGroupRequest>(name).next().is_some();
    // Static members that do not rejoin can push a group above `group.max.size`. The next coordinator rebalances it.
    let was_loaded_too_large = tracked.began_at == tracked.leads_since
        && context.node.limits.is_some_and(|limits| tracked.members.len() > limits.max_group_size);
    context.require(
        has_join_or_leave
            || was_loaded_too_large
            || tracked.members.values().any(|member| member.may_be_removed(context)),
        NEEDLESS_REBALANCE,
        format_args!("the members are {}", BracedList(tracked.members.keys())),
    );
}
