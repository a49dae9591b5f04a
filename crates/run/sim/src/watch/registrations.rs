//! Tells whether a broker that gives up its registration had no choice, so that Kafka's would need a new start too.

use std::collections::BTreeMap;

use audit::event::{Stamped, StampedFact};
use history::hosts::node_id;
use protocol::messages::BrokerRegistrationResponse;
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
    started_ns: u64,
    /// Since when it has not stood still; `u64::MAX` while it does.
    runs_since_ns: u64,
    /// The end of the last time in which it ran and a controller led.
    last_chance_ns: Option<u64>,
    /// When a controller last heard the process before it.
    former_heard_ns: Option<u64>,
    /// It has read DUPLICATE_BROKER_REGISTRATION.
    is_refused: bool,
    /// The longest time for which a former controller has led.
    longest_term_ns: u64,
    /// By controller: when it last read a heartbeat or a registration of this process.
    heard_ns: BTreeMap<NodeId, u64>,
    /// The last registration that a controller has read was of a former process, and this one had no session then.
    has_rival: bool,
    /// That registration is committed.
    is_superseded: bool,
}

impl Life {
    fn last_chance(&self, now_ns: u64, has_controller: bool) -> Option<u64> {
        (has_controller && self.runs_since_ns < now_ns).then_some(now_ns).or(self.last_chance_ns)
    }
}

#[derive(Default)]
pub struct Registrations {
    pub(super) timeout_ns: u64,
    pub(super) session_ns: u64,
    pub(super) heartbeat_ns: u64,
    lives: BTreeMap<NodeId, Life>,
    /// The nodes that lead the quorum, and since when.
    leaders: BTreeMap<NodeId, u64>,
    /// By broker: its committed epoch, and whether it is fenced.
    committed: BTreeMap<NodeId, (BrokerEpoch, bool)>,
}

impl Registrations {
    pub fn set_timeouts(&mut self, scenario: &Scenario) {
        let ns = |name: &str| u64::try_from(timers::number(scenario, name)).unwrap_or(0) * 1_000_000;
        self.timeout_ns = ns("initial.broker.registration.timeout.ms");
        self.session_ns = ns("broker.session.timeout.ms");
        self.heartbeat_ns = ns("broker.heartbeat.interval.ms");
    }

    pub fn observe(&mut self, event: &Stamped) {
        match event.what {
            Observation::ProcessStarted => {
                let former_heard_ns = self.lives.get(&event.node).and_then(|it| it.heard_ns.values().max().copied());
                self.lives.insert(event.node, Life { started_ns: event.at_ns, former_heard_ns, ..Life::default() });
            }
            Observation::QuorumState { role: QuorumRole::Leader, .. } => {
                self.leaders.entry(event.node).or_insert(event.at_ns);
            }
            Observation::QuorumState { .. } | Observation::ProcessEnded { .. } => {
                let Some(since_ns) = self.leaders.remove(&event.node) else { return };
                for life in self.lives.values_mut() {
                    let term_ns = event.at_ns.saturating_sub(since_ns.max(life.started_ns));
                    life.longest_term_ns = life.longest_term_ns.max(term_ns);
                    life.last_chance_ns = life.last_chance(event.at_ns, true);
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
        if let Fact::Hindered { by: Hindrance::Standstill, begins } = fact.what
            && let Some(life) = self.lives.get_mut(&node_id(&fact.host))
        {
            life.last_chance_ns = life.last_chance(fact.at_ns, !self.leaders.is_empty());
            life.runs_since_ns = if begins { u64::MAX } else { fact.at_ns };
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
        } else if message.written_ns >= life.started_ns {
            life.heard_ns.insert(fact.node, fact.at_ns);
            life.has_rival &= !registers;
        } else if registers && let Some(since_ns) = self.leaders.get(&fact.node) {
            // A new controller gives each unfenced broker a whole session.
            let renewed_ns = life.heard_ns.get(&fact.node).max(is_unfenced.then_some(since_ns)).copied();
            life.has_rival |= renewed_ns.is_none_or(|at_ns| at_ns + self.session_ns <= fact.at_ns);
        }
    }

    fn is_unfenced(&self, broker: NodeId) -> bool {
        self.committed.get(&broker).is_some_and(|(_, fenced)| !fenced)
    }

    /// What left a broker no choice but to give up now for this reason, if anything did.
    pub fn excuse(&self, broker: NodeId, now_ns: u64, why: &str) -> Option<&'static str> {
        let life = self.lives.get(&broker)?;
        if why.starts_with(SUPERSEDED) {
            return life.is_superseded.then_some("a former process's registration arrived after its session had ended");
        }
        if !why.starts_with(TIMED_OUT) || now_ns < life.started_ns + self.timeout_ns {
            return None;
        }
        let Some(last_chance_ns) = life.last_chance(now_ns, !self.leaders.is_empty()) else {
            return Some("no controller led while the process ran");
        };
        let terms = self.leaders.values().map(|since_ns| now_ns.saturating_sub(life.started_ns.max(*since_ns)));
        // The broker asks once in each heartbeat interval.
        let needed_ns = self.session_ns + self.heartbeat_ns;
        let was_renewed = self.is_unfenced(broker) && terms.fold(life.longest_term_ns, u64::max) < needed_ns;
        // Kafka's controller keeps the session of a broker that has shut down, too.
        let has_lasted = life.former_heard_ns.is_some_and(|at_ns| last_chance_ns < at_ns + needed_ns);
        let had_no_chance = life.is_refused && (was_renewed || has_lasted);
        had_no_chance.then_some("no controller led long enough to end the session of its former process")
    }
}
