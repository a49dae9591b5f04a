//! The part of C-GRP-LIVE that reads events: each phase of a rebalance ends within the members' timeouts.

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use history_checks::{Judgement, Tally, Violation};
use protocol::messages::{HeartbeatRequest, JoinGroupRequest, JoinGroupResponse};
use protocol::run_time::{Time, nanos};
use protocol::{ApiKey, ErrorCode, GroupState, Str, TopicPartition};
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use crate::checker::{Checker, TallyVisitor};
use crate::checks::groups::members::Members;
use crate::event::{Stamped, StampedFact};
use crate::model::Model;
use crate::run_end::RunEnd;

history_checks::rules! {
    LONG_WAIT = "rebalance-ends/long-wait", "a rebalance lasted longer than the members' timeouts allow", tags: [Group];
}

const JOIN_PHASE: GroupState = GroupState::PreparingRebalance;
const SYNC_PHASE: GroupState = GroupState::CompletingRebalance;

/// A group at one coordinator.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct GroupAtHost {
    host: Arc<str>,
    group: Str,
}

/// A rebalance phase that has begun and not ended yet.
struct OpenPhase {
    /// The event that began the phase.
    since: Stamped,
    partition: TopicPartition,
    is_join_phase: bool,
    /// Whether the group's record had no members when the phase began, so that the initial rebalance delay applies.
    group_was_empty: bool,
}

/// C-GRP-LIVE: a coordinator waits for a group's members no longer than their timeouts allow, measured by the
/// coordinator's fault-adjusted clock.
#[derive(Default)]
pub struct RebalanceEnds {
    members: SortedMap<GroupAtHost, Members>,
    open_phases: SortedMap<GroupAtHost, OpenPhase>,
    tally: Tally,
}

impl RebalanceEnds {
    /// Adds the members that the group's record lists, and returns whether the record lists any.
    fn add_members_of_record(&mut self, model: &Model, key: &GroupAtHost, partition: &TopicPartition) -> bool {
        let Some(record) = model.coordinators.classic_record(&key.host, partition, &key.group) else {
            return false;
        };
        self.members.entry(key.clone()).or_default().add_members_of_record(&record);
        !record.members.is_empty()
    }

    /// Ends the group's current rebalance phase, if any, and begins the next phase if `state` is one.
    fn enter_state(
        &mut self,
        model: &Model,
        event: &Stamped,
        partition: &TopicPartition,
        group: &Str,
        state: GroupState,
    ) {
        let key = GroupAtHost { host: Arc::clone(&event.host), group: group.clone() };
        let before = self.open_phases.remove(&key);
        if let Some(phase) = &before {
            self.check_phase_duration(model, &key, phase, event.at());
        }

        let mut group_was_empty = false;
        match state {
            JOIN_PHASE if before.is_none() => group_was_empty = !self.add_members_of_record(model, &key, partition),
            JOIN_PHASE => {}
            SYNC_PHASE => self.members.entry(key.clone()).or_default().start_generation(),
            _ => {
                if let Some(members) = self.members.get_mut(&key) {
                    members.end_rebalance();
                    if members.is_empty() {
                        self.members.remove(&key);
                    }
                }
                return;
            }
        }

        let is_join_phase = state == JOIN_PHASE;
        self.open_phases.insert(
            key,
            OpenPhase { since: event.clone(), partition: partition.clone(), is_join_phase, group_was_empty },
        );
    }

    /// Checks that a phase which ends at `at` has not lasted too long.
    fn check_phase_duration(&mut self, model: &Model, key: &GroupAtHost, phase: &OpenPhase, at: Time) {
        // When a consumer group is downgraded to a classic group, its record may follow its first reported state.
        if phase.group_was_empty {
            self.add_members_of_record(model, key, &phase.partition);
        }

        let since = phase.since.at();
        let member_limit = self.members.get(key).and_then(|members| members.longest_wait(since, phase.is_join_phase));
        // If no member is known, use the longest rebalance that any group of the workloads allows.
        let mut limit = member_limit.unwrap_or(Duration::from_nanos(model.setup.rebalance_ns));
        if phase.group_was_empty {
            limit =
                limit.max(model.limits.get(&phase.since.node).map_or(Duration::ZERO, |it| it.initial_rebalance_delay));
        }

        let deadline = model.clocks.for_host(&key.host).deadline(since, limit, None);
        self.tally.checked += 1;
        if at > deadline.at {
            self.tally.record_violation(|| {
                let took = format!("{}, the timeouts allow {}", Seconds(nanos(at - since)), Seconds(nanos(limit)));
                Violation::of(LONG_WAIT)
                    .with("took", format!("{took}; the fault-adjusted timer {deadline}"))
                    .at(&phase.since)
            });
        }
    }

    /// Ends the phases that `should_end` selects, because their coordinator has stopped. The next coordinator starts
    /// over.
    fn end_phases(&mut self, model: &Model, at: Time, should_end: impl Fn(&GroupAtHost, &OpenPhase) -> bool) {
        for (key, phase) in std::mem::take(&mut self.open_phases) {
            if !should_end(&key, &phase) {
                self.open_phases.insert(key, phase);
                continue;
            }
            self.check_phase_duration(model, &key, &phase, at);
            if let Some(members) = self.members.get_mut(&key) {
                members.end_rebalance();
            }
        }
    }

    fn record_join_request(&mut self, fact: &StampedFact, request: &Arc<WireMessage>) {
        if let Some(join) = request.decode::<JoinGroupRequest>() {
            let key = GroupAtHost { host: Arc::clone(&fact.host), group: join.group_id.detached() };
            self.members.entry(key).or_default().record_join_request(request, join, fact.at());
        }
    }

    fn record_heartbeat(&mut self, fact: &StampedFact, request: &WireMessage) {
        if !self.open_phases.is_empty()
            && let Some(HeartbeatRequest { group_id, group_instance_id: Some(instance), .. }) = request.decode()
            && let Some(members) =
                self.members.get_mut(&GroupAtHost { host: Arc::clone(&fact.host), group: group_id.clone() })
        {
            members.record_heartbeat(instance, fact.at());
        }
    }

    fn record_join_response(&mut self, fact: &StampedFact, response: &WireMessage) {
        if let Some(request) = &response.request
            && let Some(join) = request.decode::<JoinGroupRequest>()
            && let Some(join_response) = response.decode::<JoinGroupResponse>()
            && let Some(members) =
                self.members.get_mut(&GroupAtHost { host: Arc::clone(&fact.host), group: join.group_id.clone() })
        {
            members.record_join_response(request, ErrorCode::from_code(join_response.error_code));
        }
    }
}

impl Checker for RebalanceEnds {
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        visit("C-GRP-LIVE", &self.tally);
    }

    /// Runs before the model applies the event, because the end of a process removes the groups' records from the
    /// model.
    fn before_event(&mut self, model: &Model, event: &Stamped) {
        match &event.what {
            Observation::GroupState { partition, group, state, .. } => {
                self.enter_state(model, event, partition, group, *state)
            }
            Observation::ProcessEnded { .. } => {
                self.end_phases(model, event.at(), |_, it| it.since.node == event.node);
                self.members.retain(|key, _| key.host != event.host);
            }
            _ => {}
        }
    }

    fn follows_traffic(&self) -> bool {
        true
    }

    fn observe_fact(&mut self, model: &Model, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageRead(request)
                if request.frame.api == ApiKey::Heartbeat && !request.frame.is_answer && !fact.is_forced =>
            {
                self.record_heartbeat(fact, request);
            }
            Fact::MessageRead(message) | Fact::MessageWritten(message)
                if message.frame.api != ApiKey::JoinGroup || fact.is_forced => {}
            Fact::MessageRead(request) if !request.frame.is_answer => self.record_join_request(fact, request),
            Fact::MessageWritten(response) if response.frame.is_answer => self.record_join_response(fact, response),
            Fact::Coordinator { partition, step: CoordinatorStep::Refused(_) | CoordinatorStep::Ended, .. } => {
                self.end_phases(model, fact.at(), |key, phase| key.host == fact.host && phase.partition == *partition);
            }
            _ => {}
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        self.end_phases(model, Time(run.groups_ended_ns), |_, _| true);
        vec![history_checks::groups::members::check_members_rejoined(&model.history(run), &mut self.tally)]
    }
}
