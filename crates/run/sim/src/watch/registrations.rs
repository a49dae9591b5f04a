//! Tells whether a broker that gives up its registration had no choice, so that Kafka's would need a new start too.

use std::collections::BTreeMap;
use std::time::Duration;

use audit::event::{Stamped, StampedFact};
use history::hosts::node_id;
use protocol::messages::BrokerRegistrationResponse;
use protocol::run_time::Time;
use protocol::{ApiKey, BrokerEpoch, ErrorCode, NodeId};
use runtime::observation::QuorumRole;
use runtime::{Fact, Hindrance, Observation};
use scenario::{Scenario, timers};

/// How the reasons begin for which a broker gives up its registration.
pub const TIMED_OUT: &str = "failed to register within";
pub const SUPERSEDED: &str = "another process has registered";

/// What has happened since a broker's process started.
#[derive(Default)]
struct Life {
    started_at: Time,
    /// Since when it has not stood still; [`Time::NEVER`] while it does.
    runs_since: Time,
    /// The end of the last time in which it ran and a controller led.
    last_chance_at: Option<Time>,
    /// When a controller last heard the process before it.
    former_heard_at: Option<Time>,
    /// It has read DUPLICATE_BROKER_REGISTRATION.
    is_refused: bool,
    /// The longest time for which a former controller has led.
    longest_term: Duration,
    /// By controller: when it last read a heartbeat or a registration of this process.
    heard_at: BTreeMap<NodeId, Time>,
    /// The last registration that a controller has read was of a former process, and this one had no session then.
    has_rival: bool,
    /// That registration is committed.
    is_superseded: bool,
}

impl Life {
    fn last_chance(&self, now: Time, has_controller: bool) -> Option<Time> {
        if has_controller && self.runs_since < now { Some(now) } else { self.last_chance_at }
    }
}

#[derive(Default)]
pub struct Registrations {
    pub(super) timeout: Duration,
    pub(super) session: Duration,
    pub(super) heartbeat: Duration,
    lives: BTreeMap<NodeId, Life>,
    /// The nodes that lead the quorum, and since when.
    leaders: BTreeMap<NodeId, Time>,
    /// By broker: its committed epoch, and whether it is fenced.
    committed: BTreeMap<NodeId, (BrokerEpoch, bool)>,
}

impl Registrations {
    pub fn set_timeouts(&mut self, scenario: &Scenario) {
        let length = |name: &str| Duration::from_millis(u64::try_from(timers::number(scenario, name)).unwrap_or(0));
        self.timeout = length("initial.broker.registration.timeout.ms");
        self.session = length("broker.session.timeout.ms");
        self.heartbeat = length("broker.heartbeat.interval.ms");
    }

    pub fn observe(&mut self, event: &Stamped) {
        let at = Time(event.at_ns);
        match event.what {
            Observation::ProcessStarted => {
                let former_heard_at = self.lives.get(&event.node).and_then(|it| it.heard_at.values().max().copied());
                self.lives.insert(event.node, Life { started_at: at, former_heard_at, ..Life::default() });
            }
            Observation::QuorumState { role: QuorumRole::Leader, .. } => {
                self.leaders.entry(event.node).or_insert(at);
            }
            Observation::QuorumState { .. } | Observation::ProcessEnded { .. } => {
                let Some(since) = self.leaders.remove(&event.node) else { return };
                for life in self.lives.values_mut() {
                    let term = at - since.max(life.started_at);
                    life.longest_term = life.longest_term.max(term);
                    life.last_chance_at = life.last_chance(at, true);
                }
            }
            Observation::BrokerCommitted { broker, epoch, fenced, .. } => {
                let is_new = self.committed.insert(broker, (epoch, fenced)).is_none_or(|(before, _)| before != epoch);
                if is_new && let Some(life) = self.lives.get_mut(&broker) {
                    life.is_superseded = life.has_rival;
                }
            }
            _ => {}
        }
    }

    pub fn fact(&mut self, fact: &StampedFact) {
        let at = Time(fact.at_ns);
        if let Fact::Hindered { by: Hindrance::Standstill, begins } = fact.what
            && let Some(life) = self.lives.get_mut(&node_id(&fact.host))
        {
            life.last_chance_at = life.last_chance(at, !self.leaders.is_empty());
            life.runs_since = if begins { Time::NEVER } else { at };
        }
        let Fact::MessageRead(message) = &fact.what else { return };
        let registers = message.frame.api == ApiKey::BrokerRegistration;
        if fact.is_forced || !(registers || message.frame.api == ApiKey::BrokerHeartbeat) {
            return;
        }
        let broker = if message.frame.is_answer { fact.node } else { node_id(&message.route.from) };
        let is_unfenced = self.is_unfenced(broker);
        let Some(life) = self.lives.get_mut(&broker) else { return };
        if message.frame.is_answer {
            let duplicate = ErrorCode::DuplicateBrokerRegistration.code();
            life.is_refused |= registers
                && message.decode::<BrokerRegistrationResponse>().is_some_and(|it| it.error_code == duplicate);
        } else if Time(message.written_ns) >= life.started_at {
            life.heard_at.insert(fact.node, at);
            life.has_rival &= !registers;
        } else if registers && let Some(since) = self.leaders.get(&fact.node) {
            // A new controller gives each unfenced broker a whole session.
            let renewed_at = life.heard_at.get(&fact.node).max(is_unfenced.then_some(since)).copied();
            life.has_rival |= renewed_at.is_none_or(|renewed_at| renewed_at + self.session <= at);
        }
    }

    fn is_unfenced(&self, broker: NodeId) -> bool {
        self.committed.get(&broker).is_some_and(|(_, fenced)| !fenced)
    }

    /// What left a broker no choice but to give up now for this reason, if anything did.
    pub fn excuse(&self, broker: NodeId, now: Time, why: &str) -> Option<&'static str> {
        let life = self.lives.get(&broker)?;
        if why.starts_with(SUPERSEDED) {
            return life.is_superseded.then_some("a former process's registration arrived after its session had ended");
        }
        if !why.starts_with(TIMED_OUT) || now < life.started_at + self.timeout {
            return None;
        }
        let Some(last_chance_at) = life.last_chance(now, !self.leaders.is_empty()) else {
            return Some("no controller led while the process ran");
        };
        let terms = self.leaders.values().map(|since| now - life.started_at.max(*since));
        // The broker asks once in each heartbeat interval.
        let needed = self.session + self.heartbeat;
        let was_renewed = self.is_unfenced(broker) && terms.fold(life.longest_term, Duration::max) < needed;
        // Kafka's controller keeps the session of a broker that has shut down, too.
        let has_lasted = life.former_heard_at.is_some_and(|heard_at| last_chance_at < heard_at + needed);
        let had_no_chance = life.is_refused && (was_renewed || has_lasted);
        had_no_chance.then_some("no controller led long enough to end the session of its former process")
    }
}
