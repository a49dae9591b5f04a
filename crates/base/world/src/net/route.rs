//! Whether a flight gets from one host to another, and how long it takes.

use crate::causes::Harm;
use crate::ids::HostId;
use crate::inner::Inner;
use crate::net::link::LinkProfile;

impl Inner {
    /// Whether a flight that departed at `depart` and is due now is lost, because the link was cut or the receiver is
    /// down.
    pub fn is_lost(&mut self, from: HostId, to: HostId, depart: u64) -> bool {
        if !self.hosts[to.index()].up {
            return true;
        }
        let link = self.net.links.get(self.streams, &self.hosts, from, to);
        if link.cuts.is_empty() && depart >= link.healed_at {
            return false;
        }
        for fault in link.cuts.clone() {
            self.record_fault_hit(fault, from, to, Harm::Blocks);
        }
        true
    }

    /// Whether the link from one host to the other is cut now.
    pub fn is_cut(&mut self, from: HostId, to: HostId) -> bool {
        let now = self.now;
        self.is_lost(from, to, now)
    }

    /// Draws whether a `loss` fault drops a flight that departs now.
    pub fn draw_loss(&mut self, from: HostId, to: HostId) -> bool {
        let struck = self.net.links.get(self.streams, &self.hosts, from, to).loss.draw();
        if let Some((fault, _)) = struck {
            self.record_fault_hit(fault, from, to, Harm::Loses);
        }
        struck.is_some()
    }

    /// Whether a control segment that departs now is lost: a handshake segment, an acknowledgement or an RST.
    pub fn drops_segment(&mut self, from: HostId, to: HostId) -> bool {
        self.is_cut(from, to) || self.draw_loss(from, to)
    }

    /// The latency without jitter.
    pub fn latency(&mut self, from: HostId, to: HostId) -> u64 {
        self.net.links.get(self.streams, &self.hosts, from, to).latency()
    }

    pub fn set_link(&mut self, from: HostId, to: HostId, profile: LinkProfile) {
        self.net.links.get(self.streams, &self.hosts, from, to).profile = profile;
    }
}
