//! Reserves TCP ports for brokers that tests start. The tests of `broker` and `simctl` include this file too.

#![expect(clippy::disallowed_types, reason = "asks the system whether ports are free")]

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;

/// The default controller port of a node is its client port plus this offset.
const CONTROLLER_OFFSET: u16 = 10_000;

/// These ports and their controller ports are below the ephemeral range, which starts at 32,768, so no outgoing
/// connection takes one while its broker is down. They also avoid the ranges that the scripts use.
const CLIENT_PORTS: Range<u16> = 19_200..22_700;

/// The first of `count` consecutive free ports whose controller ports are free as well. No other test, in this process
/// or another, gets the same ports until this process exits.
pub fn free_ports(count: u16) -> u16 {
    for first in CLIENT_PORTS {
        let locks: Option<Vec<UdpSocket>> = (first..first + count).map(reserve).collect();
        if let Some(locks) = locks {
            std::mem::forget(locks);
            return first;
        }
    }
    panic!("no {count} consecutive ports are free in {CLIENT_PORTS:?}");
}

/// The UDP port with the same number serves as a lock between processes, and leaves the TCP port free for the broker.
fn reserve(port: u16) -> Option<UdpSocket> {
    let lock = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).ok()?;
    for tcp_port in [port, port + CONTROLLER_OFFSET] {
        TcpListener::bind((Ipv4Addr::LOCALHOST, tcp_port)).ok()?;
    }
    Some(lock)
}
