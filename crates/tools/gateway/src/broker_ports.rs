//! The ports at which the instances reach the brokers. Each instance has its own port for each broker.

use std::io;
use std::net::SocketAddr;

use collections::SortedMap;
use program_host::PortState;

use crate::port::Port;

pub struct BrokerPort {
    pub address: SocketAddr,
    pub state: PortState,
    /// In simulated time, only a port that the user has chosen has one.
    pub socket: Option<Port>,
}

impl BrokerPort {
    pub const fn real(socket: Port) -> Self {
        Self { address: socket.address(), state: PortState::Open, socket: Some(socket) }
    }

    pub const fn simulated(address: SocketAddr) -> Self {
        Self { address, state: PortState::Open, socket: None }
    }

    pub fn set(&mut self, state: PortState) -> io::Result<()> {
        self.state = state;
        self.socket.as_mut().map_or(Ok(()), |socket| socket.set(state))
    }
}

/// By the hosts of the instance and of the broker.
#[derive(Default)]
pub struct BrokerPorts(pub SortedMap<(String, String), BrokerPort>);

impl BrokerPorts {
    /// The ports of an instance, each with the host of its broker.
    pub fn of_instance(&self, host: &str) -> impl Iterator<Item = (&String, &BrokerPort)> {
        self.0.iter().filter(move |((of, _), _)| of == host).map(|((_, server), port)| (server, port))
    }

    /// The addresses of the brokers for an instance, as `bootstrap.servers` takes them.
    pub fn bootstrap(&self, host: &str) -> String {
        Vec::from_iter(self.of_instance(host).map(|(_, port)| port.address.to_string())).join(",")
    }
}
