//! The ports of programs in simulated time. They are never opened: the tracer passes each connection to them on.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use collections::SortedMap;
use program_host::PortState;
use tracer::{ConnectionAttempt, Endpoint};

/// Every instance sees its brokers at this port and the following ones.
const FIRST_PORT: u16 = 21_092;
/// Linux repeats a SYN after this time, and doubles the time after each attempt.
const FIRST_SYN_TIMEOUT: Duration = Duration::from_secs(1);
const LAST_SYN_TIMEOUT: Duration = Duration::from_secs(64);

struct SimulatedPort {
    address: SocketAddr,
    state: PortState,
}

/// A connection that has got no answer yet.
struct Waiting {
    host: String,
    attempt: ConnectionAttempt,
    /// When its next SYN is sent.
    due: Duration,
    /// How long that SYN waits for an answer.
    timeout: Duration,
}

/// A connection from the instance on `host` to the broker `server`.
pub struct Accepted {
    pub host: String,
    pub server: String,
    pub endpoint: Endpoint,
}

#[derive(Default)]
pub struct SimulatedPorts {
    /// By the hosts of the instance and of the broker.
    ports: SortedMap<(String, String), SimulatedPort>,
    waiting: Vec<Waiting>,
}

impl SimulatedPorts {
    /// Gives an instance an address that the user has chosen.
    pub fn add(&mut self, host: &str, server: &str, address: SocketAddr) {
        self.ports.insert((host.to_owned(), server.to_owned()), SimulatedPort { address, state: PortState::Open });
    }

    fn port(&mut self, host: &str, server: &str) -> &mut SimulatedPort {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, FIRST_PORT + self.addresses_of(host).count() as u16));
        let key = (host.to_owned(), server.to_owned());
        self.ports.entry(key).or_insert(SimulatedPort { address, state: PortState::Open })
    }

    pub fn address(&mut self, host: &str, server: &str) -> SocketAddr {
        self.port(host, server).address
    }

    pub fn set(&mut self, host: &str, server: &str, state: PortState) {
        self.port(host, server).state = state;
    }

    pub fn hosts(&self) -> impl Iterator<Item = &String> {
        self.ports.keys().map(|(host, _)| host)
    }

    pub fn addresses_of(&self, host: &str) -> impl Iterator<Item = SocketAddr> {
        self.ports.iter().filter(move |((of, _), _)| of == host).map(|(_, port)| port.address)
    }

    pub fn add_attempt(&mut self, host: &str, attempt: ConnectionAttempt, now: Duration) {
        self.waiting.push(Waiting { host: host.to_owned(), attempt, due: now, timeout: FIRST_SYN_TIMEOUT });
    }

    pub fn next_due(&self) -> Duration {
        self.waiting.iter().map(|waiting| waiting.due).min().unwrap_or(Duration::MAX)
    }

    /// Answers the connections whose SYN is due, by the present states of their ports.
    pub fn answer(&mut self, now: Duration) -> Vec<Accepted> {
        let mut accepted = Vec::new();
        for waiting in Vec::from_iter(self.waiting.extract_if(.., |waiting| waiting.due <= now)) {
            let Waiting { host, attempt, timeout, .. } = waiting;
            let found = self.ports.iter().find(|((of, _), port)| *of == host && port.address == attempt.to);
            let Some(((_, server), port)) = found else { continue };
            match port.state {
                _ if attempt.is_abandoned() => {}
                _ if timeout > LAST_SYN_TIMEOUT => attempt.time_out(),
                PortState::Open => accepted.push(Accepted { host, server: server.clone(), endpoint: attempt.accept() }),
                PortState::Silent => {
                    self.waiting.push(Waiting { host, attempt, due: now + timeout, timeout: 2 * timeout })
                }
                // Dropping the attempt refuses it.
                _ => {}
            }
        }
        accepted
    }
}
