//! Broker sessions: when the controller fences a broker, unfences it, and lets it shut down.

use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use history::hosts::HostOf;
use protocol::messages::BrokerHeartbeatRequest;
use protocol::run_time::Time;
use protocol::{NodeId, Offset};

use crate::checks::controller::requests::{BrokerState, CommittedStates, Controller, skip_unless_accepted};
use crate::model::track::TrackedValue;
use crate::protocol_rule::context::{Guarantee, RuleContext, SLACK, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};
use crate::reasons::UNANSWERED;

rules! {
    /// Applies to BrokerHeartbeat. Each heartbeat and each controller failover restarts the session timeout.
    BROKER_FENCED = "valid-accepted/broker-fenced",
        "the controller fenced a broker before broker.session.timeout.ms had passed";
    /// Deadline for a silent broker: 9/8 times `broker.session.timeout.ms`.
    BROKER_SESSION = "answered-in-time/broker-session",
        "the controller did not fence a broker whose session had expired";
    /// The other brokers must have applied the leader changes first.
    EARLY_SHUTDOWN = "committed-first/shutdown",
        "a controlled shutdown was approved before the other brokers knew the new leaders";
    /// Deadline for a controlled shutdown: the next heartbeat after all brokers know the new leaders.
    LATE_SHUTDOWN = "answered-in-time/shutdown",
        "a controlled shutdown was not approved although all brokers knew the new leaders";
    /// Due at the first heartbeat in which the broker has read all metadata records about itself and requests neither
    /// fencing nor shutdown. Not checked if metadata was committed during the request.
    UNFENCING = "answered-in-time/unfencing",
        "the controller did not unfence a broker that had caught up with the metadata log";
}

history_checks::reasons! {
    /// Used by `valid-accepted`. Covers one fencing before the end of a session. The broker's registration must have
    /// been in the log when the controller started, and the controller must have read no heartbeat with that broker
    /// epoch.
    ONLY_VOTER_RESTARTED: Exemption = "only-voter-restarted",
        "the only controller restarted and fenced the previous broker registration of its own node";
}

/// The heartbeats that one active controller has received from one broker registration.
#[derive(Default)]
struct Session {
    /// When the controller read the last heartbeat.
    read_at: Time,
    /// When the controller read the last heartbeat that it went on to answer.
    renewed_at: TrackedValue<Time>,
    /// The metadata offset in the last heartbeat.
    metadata_offset: TrackedValue<Option<i64>>,
    /// When the controller last read a heartbeat that asked for fencing or for a shutdown.
    asked_to_leave_at: Option<Time>,
    /// The end of the metadata log at the first request for a shutdown. The records that move leadership away from the
    /// broker are at or above this offset.
    leader_changes_from: Option<Offset>,
    /// When the broker was first told to wait with its shutdown, and the high watermark at that time. The records that
    /// move leadership away from the broker are below that high watermark.
    leader_changes_below: Option<(Time, Offset)>,
}

impl Session {
    /// Whether the controller has answered a heartbeat that it read by the time `by`, and after the reported metadata
    /// offsets began to meet `condition`. An unanswered heartbeat may never have reached the controller, because a
    /// connection whose authentication has expired drops the requests that it reads.
    fn has_certainly_reported(&self, by: Time, condition: impl Fn(&Option<i64>) -> bool) -> bool {
        let answered_at = self.renewed_at.values_since(Time::ZERO).copied().find(|read_at| *read_at <= by);
        answered_at >= self.metadata_offset.holds_since(Time::ZERO, condition)
    }
}

/// The period in which one node leads one quorum epoch.
#[derive(Default)]
struct ControllerTerm {
    since: Time,
    /// When the controller first answered a heartbeat, which proves that it has started the session timers.
    active_since: Option<Time>,
    /// Keyed by broker id and broker epoch.
    sessions: SortedMap<(NodeId, i64), Session>,
}

/// The latest term of each node that has been the active controller.
#[derive(Default)]
pub struct BrokerSessions(SortedMap<NodeId, ControllerTerm>);

impl BrokerSessions {
    /// The term that the node is leading. The rule is skipped if the node is not the quorum leader.
    fn current_term(&mut self, context: &RuleContext<'_>) -> RuleResult<&mut ControllerTerm> {
        let leads = &context.node.voter.leader_epoch;
        leads.now().or_not_applicable()?;
        let term = self.0.entry(context.node.id).or_default();
        if term.since != leads.since() {
            *term = ControllerTerm { since: leads.since(), ..ControllerTerm::default() };
        }
        Ok(term)
    }

    /// Records a heartbeat that the controller has read.
    pub(crate) fn record_heartbeat(
        &mut self,
        context: &RuleContext<'_>,
        request: &BrokerHeartbeatRequest,
    ) -> RuleResult {
        let session =
            self.current_term(context)?.sessions.entry((NodeId(request.broker_id), request.broker_epoch)).or_default();
        session.read_at = context.now;
        session.metadata_offset.set(context.now, Some(request.current_metadata_offset));
        if request.want_fence || request.want_shut_down {
            session.asked_to_leave_at = Some(context.now);
        }
        if request.want_shut_down {
            session.leader_changes_from.get_or_insert(*context.node.voter.end.now());
        }
        Ok(())
    }

    /// Checks the response to a heartbeat, and renews the broker's session.
    pub(crate) fn check_heartbeat_response(&mut self, exchange: &Exchange<'_>, controller: &Controller) -> RuleResult {
        let (request, response) = exchange.decode::<BrokerHeartbeatRequest>()?;
        skip_unless_accepted(response.error_code)?;
        controller.check_accepted_request(exchange, request.broker_id, request.broker_epoch);
        if !request.want_fence && !request.want_shut_down && !response.should_shut_down {
            exchange.count_if_unchecked(check_unfencing(exchange, controller, request, response.is_fenced));
        }

        let term = self.current_term(exchange)?;
        if term.since >= exchange.read_at {
            return Err(Skip::Unchecked(Guarantee::AnsweredInTime, Unknown::StateChangedDuringRequest));
        }
        term.active_since.get_or_insert(exchange.now);
        let key = (NodeId(request.broker_id), request.broker_epoch);
        if request.want_shut_down {
            exchange.count_if_unchecked(term.check_shutdown(exchange, controller, key, response.should_shut_down));
        }

        let session = term.sessions.get_mut(&key).or_not_applicable()?;
        session.renewed_at.set(exchange.now, exchange.read_at.max(*session.renewed_at.now()));
        if request.want_shut_down && !response.should_shut_down {
            session.leader_changes_below.get_or_insert((exchange.now, *exchange.node.voter.high_watermark.now()));
        }
        Ok(())
    }

    /// Checks that the metadata record at `offset` did not fence a broker whose session was still valid. `broker` is
    /// the broker id and the broker epoch.
    pub fn check_fencing(
        &mut self,
        context: &RuleContext<'_>,
        controller: &Controller,
        broker: (NodeId, i64),
        offset: Offset,
    ) -> RuleResult {
        let before = controller.brokers.get(&broker.0).and_then(|states| states.state_below(offset));
        before.filter(|before| !before.is_fenced && before.epoch == broker.1).or_not_applicable()?;
        let limits = context.limits(Guarantee::ValidAccepted)?;
        let term = self.current_term(context)?;

        // Find the earliest moment at which this controller may have decided to fence the broker.
        let written_at = context.node.voter.end.holds_since(term.since, |end| *end > offset);
        // A new leader reports the records of earlier leaders again, which are not its own decisions.
        let written_at = written_at.filter(|written_at| *written_at > term.since).or_not_applicable()?;
        let decided_at = context.clock().earliest_decision(written_at, limits.quorum_linger + SLACK);
        if decided_at <= term.since {
            return Err(Skip::Unchecked(Guarantee::ValidAccepted, Unknown::StateChangedDuringRequest));
        }

        // Only a heartbeat that was read before that moment has certainly renewed the session.
        let session = term.sessions.get(&broker);
        let last_renewal =
            session.and_then(|it| it.renewed_at.values_since(Time::ZERO).find(|read_at| **read_at < decided_at));
        let renewed_at = term.since.max(last_renewal.copied().unwrap_or(Time::ZERO));
        let asked_to_be_fenced = session.and_then(|it| it.asked_to_leave_at).is_some_and(|at| at >= renewed_at);

        let voter = &context.node.voter;
        let is_own_previous_registration = context.model.voters.configured.keys().eq([&broker.0])
            && session.is_none()
            && voter.last_append.at(term.since) == Some(&None)
            && voter.end.at(term.since).is_some_and(|end| broker.1 < end.0);
        context.require_unless(
            asked_to_be_fenced
                || context.clock().may_have_elapsed(renewed_at, limits.broker_session_timeout, written_at),
            is_own_previous_registration.then_some(ONLY_VOTER_RESTARTED),
            BROKER_FENCED,
            format_args!("session renewed at {}, broker fenced at {}", Seconds(renewed_at.0), Seconds(written_at.0)),
        );
        Ok(())
    }

    /// Checks that the controller has fenced every broker whose session has expired.
    pub(crate) fn check_expired_sessions(&mut self, context: &RuleContext<'_>, controller: &Controller) -> RuleResult {
        let term = self.current_term(context)?;
        let limits = context.limits(Guarantee::AnsweredInTime)?;
        let voter = &context.node.voter;

        // Kafka checks for expired sessions eight times per session timeout.
        let bound = limits.broker_session_timeout * 9 / 8 + limits.quorum_linger;
        let committed = *voter
            .high_watermark
            .at(context.now - Duration::from_millis(500))
            .or_unchecked(Guarantee::AnsweredInTime, Unknown::EarlierEvent)?;

        for (id, broker) in unfenced_brokers(controller, *voter.high_watermark.now()) {
            let active_since = term.active_since.or_unchecked(Guarantee::AnsweredInTime, Unknown::EarlierEvent)?;
            let last_heartbeat_at =
                term.sessions.get(&(id, broker.epoch)).map_or(Time::ZERO, |it| it.read_at).max(active_since);

            // A fencing record that was written when the session expired would be committed by now.
            let ended_at = context.deadline(last_heartbeat_at, bound).at;
            if voter.end.at(ended_at).is_some_and(|end| *end < committed) {
                context.require_within(
                    last_heartbeat_at,
                    bound,
                    BROKER_SESSION,
                    format_args!(
                        "the last heartbeat from {} arrived at {}",
                        HostOf(id.0),
                        Seconds(last_heartbeat_at.0)
                    ),
                );
            }
        }
        Ok(())
    }
}

impl ControllerTerm {
    /// Checks the response to a request for controlled shutdown. The controller must approve the shutdown exactly when
    /// all other active brokers have applied the leader changes. `key` is the broker id and the broker epoch.
    fn check_shutdown(
        &self,
        exchange: &Exchange<'_>,
        controller: &Controller,
        key: (NodeId, i64),
        is_approved: bool,
    ) -> RuleResult {
        let (leaving, _) = key;
        let guarantee = if is_approved { Guarantee::CommittedFirst } else { Guarantee::AnsweredInTime };
        let leaving_session = self.sessions.get(&key).or_unchecked(guarantee, Unknown::EarlierEvent)?;

        // The broker's first request only starts the leader changes.
        let (_, changes_below) =
            leaving_session.leader_changes_below.filter(|(at, _)| *at < exchange.read_at).or_not_applicable()?;
        let timeout = exchange.limits(guarantee)?.broker_session_timeout;
        let committed =
            *exchange.node.voter.high_watermark.at(exchange.read_at).or_unchecked(guarantee, Unknown::EarlierEvent)?;
        let others = unfenced_brokers(controller, committed)
            .filter(|(id, _)| *id != leaving)
            .map(|(id, broker)| (id, self.sessions.get(&(id, broker.epoch))));

        if is_approved {
            // A broker that is fenced, or whose session has expired, may shut down at once.
            let is_alive = |session: &Session| !exchange.may_have_expired(*session.renewed_at.now(), timeout);
            let known = controller.brokers.get(&leaving).and_then(|states| states.known_at_request(exchange));
            known.filter(|broker| !broker.is_fenced).or_not_applicable()?;
            let changes_from = leaving_session.leader_changes_from.or_unchecked(guarantee, Unknown::EarlierEvent)?;
            if !is_alive(leaving_session) {
                return Err(Skip::NotApplicable);
            }

            // The approval is early if another active broker has not read any of the leader changes.
            let lacks_changes = |offset: &Option<i64>| *offset < Some(changes_from.0);
            let is_unaware = |session: &Session| {
                is_alive(session)
                    && session.asked_to_leave_at.is_none_or(|at| at + timeout < exchange.read_at)
                    && session.metadata_offset.always_held(exchange.read_at, lacks_changes)
            };
            let unaware_brokers = Vec::from_iter(others.filter(|(_, session)| session.is_some_and(is_unaware)));
            let is_certain = |session: &Session| session.has_certainly_reported(exchange.read_at, lacks_changes);
            let certainly_unaware = unaware_brokers.iter().find(|(_, session)| session.is_some_and(is_certain));
            let node = certainly_unaware.map_or(NodeId::NONE, |(id, _)| *id);
            exchange.require_unless(
                unaware_brokers.is_empty(),
                certainly_unaware.is_none().then_some(UNANSWERED),
                EARLY_SHUTDOWN,
                format_args!("{} has not read offset {changes_from}", HostOf(node.0)),
            );
        } else {
            // The refusal is wrong if all other brokers have read all leader changes. Every broker with a recent
            // heartbeat counts, because a record that is not committed yet may have unfenced it.
            let has_changes = |offset: &Option<i64>| *offset >= Some(changes_below.0 - 1);
            let recent =
                self.sessions.iter().filter(|(other, it)| **other != key && exchange.read_at < it.read_at + timeout);
            let sessions = Vec::from_iter(others.map(|(_, it)| it).chain(recent.map(|(_, it)| Some(it))));
            let is_aware = |session: &Session| session.metadata_offset.always_held(exchange.read_at, has_changes);
            let is_uncertain =
                sessions.iter().flatten().any(|it| !it.has_certainly_reported(exchange.read_at, has_changes));
            exchange.require_unless(
                !sessions.iter().all(|session| session.is_some_and(is_aware)),
                is_uncertain.then_some(UNANSWERED),
                LATE_SHUTDOWN,
                format_args!(
                    "the leader changes for {} are all below metadata offset {changes_below}",
                    HostOf(leaving.0)
                ),
            );
        }
        Ok(())
    }
}

/// Checks that the controller unfences a broker that asks for it and has read all metadata records about itself.
fn check_unfencing(
    exchange: &Exchange<'_>,
    controller: &Controller,
    request: &BrokerHeartbeatRequest,
    stays_fenced: bool,
) -> RuleResult {
    let id = NodeId(request.broker_id);
    let last_offset = controller
        .brokers
        .get(&id)
        .and_then(CommittedStates::last_offset)
        .or_unchecked(Guarantee::AnsweredInTime, Unknown::EarlierEvent)?;
    let is_correct = !stays_fenced || request.current_metadata_offset < last_offset.0;

    // The response may be sent before the event that reports a newer record about the broker, such as a repeated
    // registration. So nothing is certain if the high watermark moved during the request.
    if !is_correct && exchange.node.voter.high_watermark.since() >= exchange.read_at {
        return Err(Skip::Unchecked(Guarantee::AnsweredInTime, Unknown::StateChangedDuringRequest));
    }
    exchange.require(
        is_correct,
        UNFENCING,
        format_args!(
            "{} has read metadata offset {}; the last record about this broker is at {last_offset}",
            HostOf(id.0),
            request.current_metadata_offset
        ),
    );
    Ok(())
}

/// The brokers that are unfenced after the metadata records below the offset `end`.
fn unfenced_brokers(controller: &Controller, end: Offset) -> impl Iterator<Item = (NodeId, BrokerState)> {
    let all = controller.brokers.iter().filter_map(move |(id, states)| Some((*id, *states.state_below(end)?)));
    all.filter(|(_, broker)| !broker.is_fenced)
}
