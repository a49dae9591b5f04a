//! The sessions of brokers: when the controller fences one, and when it lets one shut down.

use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use history::hosts::HostOf;
use protocol::messages::BrokerHeartbeatRequest;
use protocol::run_time::Time;
use protocol::{NodeId, Offset};

use crate::checks::controller::requests::{Broker, Controller, Records, only_accepted};
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, Judge, SLACK, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::model::track::Track;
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

check::reasons! {
    /// Used by `valid-accepted`. Covers one fencing before the end of a session. The registration must have been in the
    /// log that the voter opened, and the voter must have read no heartbeat with that epoch.
    OWN_FORMER: Exemption = "only-voter-restarted",
        "the only controller restarted and fenced the previous broker registration of its own node";
}

/// What one controller has heard from one registration of a broker.
#[derive(Default)]
struct Session {
    read_at: Time,
    /// When the last heartbeat was read that got a response.
    renewed: Track<Time>,
    /// The metadata offset in the last heartbeat.
    offset: Track<Option<i64>>,
    /// When the last heartbeat was read that asked for fencing or for a shutdown.
    resigned_at: Option<Time>,
    /// The end of the metadata log when it first asked for a shutdown. Its partitions move behind that.
    moves_from: Option<Offset>,
    /// When it was first told to wait with its shutdown, and the high watermark then. Its partitions moved below that.
    moved_below: Option<(Time, Offset)>,
}

impl Session {
    /// Whether a heartbeat got a response that was read by this time, and since the offsets are such. Others may not
    /// have reached the controller: a connection whose login has expired drops what it reads.
    fn has_shown(&self, by: Time, is_such: impl Fn(&Option<i64>) -> bool) -> bool {
        let answered_at = self.renewed.during(Time::ZERO).copied().find(|read_at| *read_at <= by);
        answered_at >= self.offset.holds_since(Time::ZERO, is_such)
    }
}

/// One node in one epoch that it leads.
#[derive(Default)]
struct Term {
    since: Time,
    /// When it first answered a heartbeat, which shows that the sessions have begun.
    active_since: Option<Time>,
    /// By broker and broker epoch.
    sessions: SortedMap<(NodeId, i64), Session>,
}

#[derive(Default)]
pub struct BrokerSessions(SortedMap<NodeId, Term>);

impl BrokerSessions {
    fn term(&mut self, judge: &Judge<'_>) -> Ruling<&mut Term> {
        let leads = &judge.node.voter.leads;
        leads.now().or_no_item()?;
        let term = self.0.entry(judge.node.id).or_default();
        if term.since != leads.since() {
            *term = Term { since: leads.since(), ..Term::default() };
        }
        Ok(term)
    }

    pub fn read(&mut self, judge: &Judge<'_>, request: &BrokerHeartbeatRequest) -> Ruling {
        let session = self.term(judge)?.sessions.entry((NodeId(request.broker_id), request.broker_epoch)).or_default();
        session.read_at = judge.now;
        session.offset.set(judge.now, Some(request.current_metadata_offset));
        if request.want_fence || request.want_shut_down {
            session.resigned_at = Some(judge.now);
        }
        if request.want_shut_down {
            session.moves_from.get_or_insert(*judge.node.voter.end.now());
        }
        Ok(())
    }

    pub fn answered(&mut self, x: &Exchange<'_>, controller: &Controller) -> Ruling {
        let (request, response) = x.decode::<BrokerHeartbeatRequest>()?;
        only_accepted(response.error_code)?;
        controller.accepted(x, request.broker_id, request.broker_epoch);
        if !request.want_fence && !request.want_shut_down && !response.should_shut_down {
            x.count(check_unfencing(x, controller, request, response.is_fenced));
        }
        let term = self.term(x)?;
        if term.since >= x.read_at {
            return Err(Skip::Unchecked(Guarantee::Prompt, Unknown::Change));
        }
        term.active_since.get_or_insert(x.now);
        let key = (NodeId(request.broker_id), request.broker_epoch);
        if request.want_shut_down {
            x.count(term.check_shutdown(x, controller, key, response.should_shut_down));
        }
        let session = term.sessions.get_mut(&key).or_no_item()?;
        session.renewed.set(x.now, x.read_at.max(*session.renewed.now()));
        if request.want_shut_down && !response.should_shut_down {
            session.moved_below.get_or_insert((x.now, *x.node.voter.high_watermark.now()));
        }
        Ok(())
    }

    /// The node reports that a record at this offset has fenced a broker.
    pub fn fenced(&mut self, judge: &Judge<'_>, controller: &Controller, broker: (NodeId, i64), at: Offset) -> Ruling {
        let before = controller.brokers.get(&broker.0).and_then(|records| records.below(at));
        before.filter(|before| !before.is_fenced && before.epoch == broker.1).or_no_item()?;
        let limits = judge.limits(Guarantee::Valid)?;
        let term = self.term(judge)?;
        let written_at = judge.node.voter.end.holds_since(term.since, |end| *end > at);
        // A new leader reports the records of former ones again.
        let written_at = written_at.filter(|written_at| *written_at > term.since).or_no_item()?;
        let decided_at = judge.clock().decided_from(written_at, limits.quorum_linger + SLACK);
        if decided_at <= term.since {
            return Err(Skip::Unchecked(Guarantee::Valid, Unknown::Change));
        }
        let session = term.sessions.get(&broker);
        let renewed = session.and_then(|it| it.renewed.during(Time::ZERO).find(|read_at| **read_at < decided_at));
        let renewed_at = term.since.max(renewed.copied().unwrap_or(Time::ZERO));
        let has_asked = session.and_then(|it| it.resigned_at).is_some_and(|at| at >= renewed_at);
        let voter = &judge.node.voter;
        let is_own_former = judge.model.voters.configured.keys().eq([&broker.0])
            && session.is_none()
            && voter.last.at(term.since) == Some(&None)
            && voter.end.at(term.since).is_some_and(|end| broker.1 < end.0);
        judge.require_unless(
            has_asked || judge.clock().has_passed(renewed_at, limits.broker_session, written_at),
            is_own_former.then_some(OWN_FORMER),
            BROKER_FENCED,
            format_args!("session renewed at {}, broker fenced at {}", Seconds(renewed_at.0), Seconds(written_at.0)),
        );
        Ok(())
    }

    /// Checks that the brokers are fenced whose sessions have ended.
    pub fn tick(&mut self, judge: &Judge<'_>, controller: &Controller) -> Ruling {
        let term = self.term(judge)?;
        let limits = judge.limits(Guarantee::Prompt)?;
        let voter = &judge.node.voter;
        // Kafka looks at the sessions eight times in each.
        let bound = limits.broker_session * 9 / 8 + limits.quorum_linger;
        let committed = *voter
            .high_watermark
            .at(judge.now - Duration::from_millis(500))
            .or_unchecked(Guarantee::Prompt, Unknown::Past)?;
        for (id, broker) in unfenced(controller, *voter.high_watermark.now()) {
            let active_since = term.active_since.or_unchecked(Guarantee::Prompt, Unknown::Past)?;
            let heard_at = term.sessions.get(&(id, broker.epoch)).map_or(Time::ZERO, |it| it.read_at).max(active_since);
            // A record that is written when the session has ended would be committed by now.
            let ended_at = judge.deadline(heard_at, bound).at;
            if voter.end.at(ended_at).is_some_and(|end| *end < committed) {
                judge.within(
                    heard_at,
                    bound,
                    BROKER_SESSION,
                    format_args!("the last heartbeat from {} arrived at {}", HostOf(id.0), Seconds(heard_at.0)),
                );
            }
        }
        Ok(())
    }
}

impl Term {
    /// A broker may shut down if, and only if, all others know that its partitions have moved.
    fn check_shutdown(&self, x: &Exchange<'_>, controller: &Controller, key: (NodeId, i64), may: bool) -> Ruling {
        let (leaving, _) = key;
        let guarantee = if may { Guarantee::Early } else { Guarantee::Prompt };
        let own = self.sessions.get(&key).or_unchecked(guarantee, Unknown::Past)?;
        // Its first request moves its partitions.
        let (_, moved_below) = own.moved_below.filter(|(at, _)| *at < x.read_at).or_no_item()?;
        let timeout = x.limits(guarantee)?.broker_session;
        let committed = *x.node.voter.high_watermark.at(x.read_at).or_unchecked(guarantee, Unknown::Past)?;
        let others = unfenced(controller, committed)
            .filter(|(id, _)| *id != leaving)
            .map(|(id, broker)| (id, self.sessions.get(&(id, broker.epoch))));
        if may {
            let is_alive = |session: &Session| !x.has_passed(*session.renewed.now(), timeout);
            // A fenced broker may go at once.
            let known = controller.brokers.get(&leaving).and_then(|records| records.known(x));
            known.filter(|broker| !broker.is_fenced).or_no_item()?;
            let from = own.moves_from.or_unchecked(guarantee, Unknown::Past)?;
            if !is_alive(own) {
                return Err(Skip::NoItem);
            }
            let is_unaware = |session: &Session| {
                is_alive(session)
                    && session.resigned_at.is_none_or(|at| at + timeout < x.read_at)
                    && session.offset.always(x.read_at, |offset| *offset < Some(from.0))
            };
            let unaware = Vec::from_iter(others.filter(|(_, session)| session.is_some_and(is_unaware)));
            let has_shown = |session: &Session| session.has_shown(x.read_at, |offset| *offset < Some(from.0));
            let certain = unaware.iter().find(|(_, session)| session.is_some_and(has_shown));
            let node = certain.map_or(NodeId::NONE, |(id, _)| *id);
            x.require_unless(
                unaware.is_empty(),
                certain.is_none().then_some(UNANSWERED),
                EARLY_SHUTDOWN,
                format_args!("{} has not read offset {from}", HostOf(node.0)),
            );
        } else {
            let is_enough = |offset: &Option<i64>| *offset >= Some(moved_below.0 - 1);
            // A broker may have been unfenced by a record that is not committed yet.
            let heard = self.sessions.iter().filter(|(of, it)| **of != key && x.read_at < it.read_at + timeout);
            let all = Vec::from_iter(others.map(|(_, it)| it).chain(heard.map(|(_, it)| Some(it))));
            x.require_unless(
                !all.iter().all(|session| session.is_some_and(|it| it.offset.always(x.read_at, is_enough))),
                all.iter().flatten().any(|it| !it.has_shown(x.read_at, is_enough)).then_some(UNANSWERED),
                LATE_SHUTDOWN,
                format_args!(
                    "the leader changes for {} are all below metadata offset {moved_below}",
                    HostOf(leaving.0)
                ),
            );
        }
        Ok(())
    }
}

/// A broker that wants to serve may do so once it has read all records about itself.
fn check_unfencing(x: &Exchange<'_>, controller: &Controller, request: &BrokerHeartbeatRequest, stays: bool) -> Ruling {
    let id = NodeId(request.broker_id);
    let newest =
        controller.brokers.get(&id).and_then(Records::newest).or_unchecked(Guarantee::Prompt, Unknown::Past)?;
    let holds = !stays || request.current_metadata_offset < newest.0;
    // A response may leave before the records that it has waited for are reported, such as a repeated registration.
    if !holds && x.node.voter.high_watermark.since() >= x.read_at {
        return Err(Skip::Unchecked(Guarantee::Prompt, Unknown::Change));
    }
    x.require(
        holds,
        UNFENCING,
        format_args!(
            "{} has read metadata offset {}; the last record about this broker is at {newest}",
            HostOf(id.0),
            request.current_metadata_offset
        ),
    );
    Ok(())
}

/// The brokers that are unfenced in the metadata below an offset.
fn unfenced(controller: &Controller, end: Offset) -> impl Iterator<Item = (NodeId, Broker)> {
    let all = controller.brokers.iter().filter_map(move |(id, records)| Some((*id, *records.below(end)?)));
    all.filter(|(_, broker)| !broker.is_fenced)
}
