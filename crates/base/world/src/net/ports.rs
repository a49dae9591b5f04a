//! The ports of a host, its listeners, and its attempts to connect.

use std::collections::VecDeque;
use std::io;
use std::task::Waker;

use collections::{SortedMap, SortedSet};

use crate::ids::{FaultId, HostId};
use crate::net::ids::ConnId;

pub(crate) struct Attempt {
    pub from: HostId,
    pub start: u32,
    pub local_port: u16,
    pub to: HostId,
    pub port: u16,
    /// How often the SYN was sent again.
    pub tries: u32,
    /// When the first SYN left.
    pub began: u64,
    /// When the last SYN left.
    pub depart: u64,
    pub waker: Option<Waker>,
    pub result: Option<io::Result<ConnId>>,
}

/// A port with a listener.
pub(crate) struct Listening {
    /// Distinguishes the listener from later ones at the same port.
    pub number: u64,
    pub start: u32,
    /// The number of handshakes in progress.
    pub half_open: usize,
    pub queue: VecDeque<ConnId>,
    pub waker: Option<Waker>,
}

/// The ports of a host.
#[derive(Default)]
pub(crate) struct HostNet {
    pub listeners: SortedMap<u16, Listening>,
    /// The local ports of connections that this host has opened.
    pub ephemeral: SortedSet<u16>,
    pub next_ephemeral: u16,
    pub next_listener: u64,
    /// Whether the running process has closed a listener, and has opened none since.
    pub has_closed_listener: bool,
    /// Faults that refuse every new connection from other hosts.
    pub refusing: Vec<FaultId>,
    /// The `hang` faults, each with the start number of the process from which it withholds data.
    pub hung: Vec<(FaultId, u32)>,
}

const EPHEMERAL: std::ops::RangeInclusive<u16> = 32_768..=60_999;

/// Allocates the next free ephemeral port.
pub(crate) fn free_port(net: &mut HostNet) -> Option<u16> {
    for _ in EPHEMERAL {
        let port = net.next_ephemeral.max(*EPHEMERAL.start());
        net.next_ephemeral = if port == *EPHEMERAL.end() { *EPHEMERAL.start() } else { port + 1 };
        if !net.ephemeral.contains(&port) && !net.listeners.contains_key(&port) {
            return Some(port);
        }
    }
    None
}
