//! What a world needs in order to run alongside real programs: external inputs, the real date, and the state of ports.

use std::sync::atomic::Ordering::Relaxed;

use protocol::run_time::Time;

use crate::ids::HostId;
use crate::inner::Inner;
use crate::words::Kind;

/// The outcome that a connection attempt would have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PortState {
    Open,
    /// The machine answers with RST.
    Refusing,
    /// Nothing answers.
    Silent,
}

impl Inner {
    /// Advances the time to an external input and adds it to the trace. Returns the number of its event.
    pub fn arrive(&mut self, at: Time, digest: u64) -> u64 {
        let is_in_order = self.now <= at.0 && self.heap.next().is_none_or(|next| at.0 < next);
        assert!(is_in_order, "an input at {} ns is out of order at {} ns", at.0, self.now);
        self.move_to(at.0);
        self.counters.instants += 1;
        self.counters.events += 1;
        self.begin_event(None, Kind::Input, digest)
    }

    /// Unlike a real connection attempt, this draws no random number and counts no hit of a fault.
    pub fn port_state(&mut self, from: HostId, to: HostId, port: u16) -> PortState {
        let mut is_cut = |from, to| !self.net.links.get(self.streams, &self.hosts, from, to).cuts.is_empty();
        let is_silent = is_cut(from, to) || is_cut(to, from);
        let server = self.host(to);
        if is_silent || !server.up {
            PortState::Silent
        } else if server.net.refusing.is_empty() && server.net.listeners.contains_key(&port) {
            PortState::Open
        } else {
            PortState::Refusing
        }
    }

    pub fn set_date(&mut self, date_ms: i64) {
        self.epoch_ms = date_ms - (self.now / 1_000_000).cast_signed();
        for host in &self.hosts {
            host.clock.epoch_ms.store(self.epoch_ms, Relaxed);
        }
    }
}
