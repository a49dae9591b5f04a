//! The ports of one instance at an address that the user has chosen.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};

use runtime::Address;

use crate::port::Port;

/// Why the brokers cannot listen where they are told.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    #[error("{host} is not an address of this machine: {error}")]
    Host { host: String, error: io::Error },
    #[error("the brokers advertise this address, so clients must be able to reach it; try 127.0.0.1")]
    Unspecified,
    #[error("each broker takes the next port, so the first one must be from 1 to {most}")]
    Range { most: usize },
    #[error("{broker} cannot listen at {address}: {error}")]
    Bind { broker: String, address: SocketAddr, error: io::Error },
}

pub struct FixedPorts {
    pub(crate) host: String,
    /// By the host of the broker.
    pub(crate) ports: Vec<(String, Port)>,
}

impl FixedPorts {
    /// The first broker listens at `first`, and each further one at the next port.
    pub fn open(host: String, brokers: Vec<String>, first: &Address) -> Result<Self, ListenError> {
        let most = usize::from(u16::MAX) + 1 - brokers.len();
        if !(1..=most).contains(&usize::from(first.port)) {
            return Err(ListenError::Range { most });
        }
        let unknown = |error| ListenError::Host { host: first.host.to_string(), error };
        let addresses = (&*first.host, first.port).to_socket_addrs().map_err(unknown)?;
        // Clients try IPv4 first for a name like `localhost`.
        let mut address =
            addresses.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| unknown(io::ErrorKind::NotFound.into()))?;
        if address.ip().is_unspecified() {
            return Err(ListenError::Unspecified);
        }
        let mut ports = Vec::new();
        for (broker, number) in brokers.into_iter().zip(first.port..=u16::MAX) {
            address.set_port(number);
            match Port::open_at(address) {
                Ok(port) => ports.push((broker, port)),
                Err(error) => return Err(ListenError::Bind { broker, address, error }),
            }
        }
        Ok(Self { host, ports })
    }
}
