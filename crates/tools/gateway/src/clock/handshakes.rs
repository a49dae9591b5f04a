//! Answers the programs' attempts to connect to brokers in simulated time, as the kernel does for real ports.

use std::time::Duration;

use program_host::PortState;
use tracer::{ConnectionAttempt, Endpoint};

use crate::broker_ports::BrokerPorts;

/// Linux repeats a SYN after this time, and doubles the time after each attempt.
const FIRST_SYN_TIMEOUT: Duration = Duration::from_secs(1);
const LAST_SYN_TIMEOUT: Duration = Duration::from_secs(64);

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
pub struct Handshakes {
    waiting: Vec<Waiting>,
}

impl Handshakes {
    pub(crate) fn add_attempt(&mut self, host: &str, attempt: ConnectionAttempt, now: Duration) {
        self.waiting.push(Waiting { host: host.to_owned(), attempt, due: now, timeout: FIRST_SYN_TIMEOUT });
    }

    pub fn next_due(&self) -> Duration {
        self.waiting.iter().map(|waiting| waiting.due).min().unwrap_or(Duration::MAX)
    }

    /// Answers the connections whose SYN is due, by the present states of their ports.
    pub fn answer(&mut self, ports: &BrokerPorts, now: Duration) -> Vec<Accepted> {
        let mut accepted = Vec::new();
        for waiting in Vec::from_iter(self.waiting.extract_if(.., |waiting| waiting.due <= now)) {
            let Waiting { host, attempt, timeout, .. } = waiting;
            let Some((server, port)) = ports.of_instance(&host).find(|(_, port)| port.address == attempt.to) else {
                continue;
            };
            match port.state {
                _ if attempt.is_abandoned() => {}
                _ if timeout > LAST_SYN_TIMEOUT => attempt.time_out(),
                PortState::Open => accepted.push(Accepted { server: server.clone(), host, endpoint: attempt.accept() }),
                PortState::Silent => {
                    self.waiting.push(Waiting { host, attempt, due: now + timeout, timeout: 2 * timeout })
                }
                // Dropping the attempt refuses it.
                PortState::Refusing => {}
            }
        }
        accepted
    }
}
