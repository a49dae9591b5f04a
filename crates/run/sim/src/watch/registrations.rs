//! Tells whether a fault came before a broker gave up its registration.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_checks::event::{Stamped, StampedFact};
use collections::SortedMap;
use history::hosts::node_id;
use protocol::run_time::Time;
use protocol::{ApiKey, NodeId};
use runtime::observation::QuorumRole;
use runtime::{ExitCause, Fact, FatalError, Observation};
use scenario::{Scenario, timers};

/// What has happened since a broker's process started.
#[derive(Default)]
struct Life {
    started_at: Time,
    /// By controller: when it last read a heartbeat or a registration of this process.
    heard_at: SortedMap<NodeId, Time>,
    /// A controller has read a registration of a former process, and had not heard this one for a session.
    has_rival: bool,
    has_served: bool,
}

#[derive(Default)]
pub struct Registrations {
    pub(super) timeout: Duration,
    pub(super) session: Duration,
    lives: SortedMap<NodeId, Life>,
    /// The nodes that lead the quorum.
    leaders: BTreeSet<NodeId>,
}

impl Registrations {
    pub(crate) fn set_timeouts(&mut self, scenario: &Scenario) {
        let length = |name: &str| Duration::from_millis(u64::try_from(timers::number(scenario, name)).unwrap_or(0));
        self.timeout = length("initial.broker.registration.timeout.ms");
        self.session = length("broker.session.timeout.ms");
    }

    pub fn observe(&mut self, event: &Stamped) {
        match event.what {
            Observation::ProcessStarted => {
                self.lives.insert(event.node, Life { started_at: event.at(), ..Life::default() });
            }
            Observation::BrokerRunning { .. } => _ = self.lives.entry(event.node).and_modify(|it| it.has_served = true),
            Observation::QuorumState { role: QuorumRole::Leader, .. } => _ = self.leaders.insert(event.node),
            Observation::QuorumState { .. } | Observation::ProcessEnded { .. } => _ = self.leaders.remove(&event.node),
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        let Fact::MessageRead(message) = &fact.what else { return };
        let registers = message.frame.api == ApiKey::BrokerRegistration;
        if fact.is_forced || message.frame.is_answer || !(registers || message.frame.api == ApiKey::BrokerHeartbeat) {
            return;
        }
        let Some(life) = self.lives.get_mut(&node_id(&message.route.from)) else { return };
        if Time(message.written_ns) >= life.started_at {
            life.heard_at.insert(fact.node, fact.at());
        } else if registers {
            life.has_rival |= life.heard_at.get(&fact.node).is_none_or(|at| *at + self.session <= fact.at());
        }
    }

    /// What came before a broker gave up now for this reason, if that explains it. `calm` is the time since the last
    /// fault ended.
    pub fn cause(&self, broker: NodeId, now: Time, why: &FatalError, calm: Duration) -> Option<&'static str> {
        let life = self.lives.get(&broker)?;
        if why.has_cause(ExitCause::Superseded) {
            return life.has_rival.then_some("a registration request from the broker's previous process arrived late");
        }
        if why.has_cause(ExitCause::RegistrationTimedOut) { self.cause_of_timeout(life, now, calm) } else { None }
    }

    /// The same for a traced broker, which names no reason. It may have given up if it has never served.
    pub(crate) fn cause_without_reason(&self, broker: NodeId, now: Time, calm: Duration) -> Option<&'static str> {
        self.cause_of_timeout(self.lives.get(&broker).filter(|life| !life.has_served)?, now, calm)
    }

    fn cause_of_timeout(&self, life: &Life, now: Time, calm: Duration) -> Option<&'static str> {
        if now < life.started_at + self.timeout {
            return None;
        }
        // A new controller gives the former process a whole session.
        if calm < (self.timeout / 2).max(2 * self.session) {
            return Some("faults left the broker too little time to register");
        }
        self.leaders.is_empty().then_some("there was no active controller")
    }
}
