//! The IP addresses of simulated hosts. The world has only names, and programs need numbers.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use runtime::Address;

/// The first host is at the address after this one.
const NETWORK: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 0);

/// The hosts in the order of their addresses.
pub(crate) struct Addresses(pub Vec<String>);

impl Addresses {
    /// A host that was added during the run has the address after the last one.
    pub fn ip_of(&self, host: &str) -> Ipv4Addr {
        let index = self.0.iter().position(|known| known == host).unwrap_or(self.0.len());
        Ipv4Addr::from_bits(NETWORK.to_bits() + 1 + index as u32)
    }

    /// `None` if no host has the address.
    pub fn in_world(&self, address: SocketAddr) -> Option<Address> {
        let host = match address.ip() {
            ip if ip.is_loopback() || ip.is_unspecified() => "localhost",
            IpAddr::V4(ip) => self.0.get(ip.to_bits().checked_sub(NETWORK.to_bits() + 1)? as usize)?,
            IpAddr::V6(_) => return None,
        };
        Some(Address::new(host, address.port()))
    }

    /// The text of `/etc/hosts`.
    pub fn hosts_file(&self) -> String {
        let mut text = "127.0.0.1 localhost\n".to_owned();
        for host in &self.0 {
            text += &format!("{} {host}\n", self.ip_of(host));
        }
        text
    }
}
