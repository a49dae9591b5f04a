//! Begins and ends faults of links and connections, and advances those that change over time.
//!
//! Whether a random fault hits a flight is drawn when the flight departs ([`crate::net::link`]).

use protocol::run_time::nanos;
use runtime::{Observation, cause::Cause};

use crate::fault::network::{FaultSchedule, Link, Messages, NetworkFault, Plan, ResetOf};
use crate::fault::refinement::Refinement;
use crate::heap::Scheduled;
use crate::ids::{FaultId, HostId};
use crate::inner::Inner;
use crate::net::aim::{Disruption, Effect, MessageFault};
use crate::net::link::Slowdown;
use crate::streams::below;
use crate::words::Kind;

impl NetworkFault {
    /// The links or hosts of the fault, as a scenario names them.
    pub(super) fn target(&self, inner: &Inner) -> String {
        match self {
            Self::Cut(on)
            | Self::SlowLink { link: on, .. }
            | Self::Loss { link: on, .. }
            | Self::Flap { link: on, .. }
            | Self::DelayMessages { link: on, .. }
            | Self::ResetConnections(ResetOf::Link(on)) => on.describe(inner),
            Self::Isolate(host)
            | Self::ResetConnections(ResetOf::Host(host))
            | Self::RefuseConnections(host)
            | Self::Hang(host) => inner.names(&[*host]),
            Self::Swizzle { hosts, .. } => inner.names(hosts),
            Self::LateMessage { of, .. } | Self::LostMessage(of) => of.describe(inner),
        }
    }
}

impl Messages {
    pub(super) fn describe(&self, inner: &Inner) -> String {
        let mut words: Vec<String> = self.kinds.iter().filter_map(|kind| Some(kind.api?.to_string())).collect();
        words.push(if self.answers { "answers" } else { "requests" }.to_owned());
        words.push(self.link.describe(inner));
        words.join(" ")
    }
}

impl Link {
    fn describe(&self, inner: &Inner) -> String {
        // One set on both sides means every pair in it.
        if self.both && self.from == self.to && self.from.len() > 1 {
            return match self.from[..] {
                [one, two] => format!("{} | {}", inner.names(&[one]), inner.names(&[two])),
                _ => format!("among {}", inner.names(&self.from)),
            };
        }
        format!("{} {} {}", inner.names(&self.from), if self.both { "|" } else { "->" }, inner.names(&self.to))
    }
}

impl Inner {
    pub(super) fn apply_network(&mut self, id: FaultId, fault: NetworkFault, refinement: Refinement) {
        match fault {
            NetworkFault::Cut(link) => self.cut(id, link.pairs()),
            NetworkFault::Isolate(host) => self.isolate_host(id, host),
            NetworkFault::SlowLink { link, latency, jitter, mbit_s } => {
                let bytes_per_second = mbit_s.map(|mbit| mbit * 125_000);
                for (from, to) in link.pairs() {
                    let slowdown = Slowdown { fault: id, latency, jitter, bytes_per_second };
                    self.net.links.get(self.streams, &self.hosts, from, to).slowed.push(slowdown);
                }
            }
            NetworkFault::Loss { link, share } => {
                for (from, to) in link.pairs() {
                    self.net.links.get(self.streams, &self.hosts, from, to).loss.begin(id, share, 0);
                }
            }
            NetworkFault::DelayMessages { link, share, by } => {
                for (from, to) in link.pairs() {
                    self.net.links.get(self.streams, &self.hosts, from, to).late.begin(id, share, nanos(by));
                }
            }
            NetworkFault::Flap { link, every } => {
                let every = nanos(every).max(1);
                self.cut(id, link.pairs());
                let key = self.heap.push(self.now.saturating_add(every), Scheduled::Fault(id, 1));
                self.faults.steps.push(FaultSchedule { id, what: Plan::Flap(link, every), keys: vec![key] });
            }
            NetworkFault::Swizzle { hosts, lasts } => self.plan_swizzle(id, hosts, nanos(lasts)),
            NetworkFault::ResetConnections(of) => {
                let count = match of {
                    ResetOf::Host(host) => self.reset_where(|a, b| a != b && (a == host || b == host)),
                    ResetOf::Link(link) => {
                        let pairs = link.pairs();
                        self.reset_where(|a, b| pairs.contains(&(a, b)))
                    }
                };
                for _ in 0..count {
                    self.faults.hit(id);
                }
            }
            NetworkFault::RefuseConnections(host) => self.host_mut(host).net.refusing.push(id),
            NetworkFault::Hang(host) => {
                if let Some(start) = self.host(host).process.as_ref().map(|process| process.start) {
                    self.host_mut(host).net.hung.push((id, start));
                }
            }
            NetworkFault::LateMessage { of, by } => {
                let disruption =
                    if refinement.holds { Disruption::Held(nanos(by)) } else { Disruption::Late(nanos(by)) };
                self.add_message_fault(id, of, refinement, Effect::Disrupt(disruption));
            }
            NetworkFault::LostMessage(of) => {
                self.add_message_fault(id, of, refinement, Effect::Disrupt(Disruption::Lost))
            }
        }
    }

    /// Adds a fault that waits for matching messages.
    pub(super) fn add_message_fault(&mut self, fault: FaultId, of: Messages, refinement: Refinement, effect: Effect) {
        let pairs = of.link.pairs();
        self.net.message_faults.push(MessageFault { fault, of, chooses: refinement.chooses, pairs, effect, seen: 0 });
    }

    /// Draws the times at which each host is cut off and reconnected.
    fn plan_swizzle(&mut self, id: FaultId, hosts: Vec<HostId>, lasts: u64) {
        let mut rng = self.streams.get(&format!("swizzle/{}", self.faults.label(id)));
        let count = hosts.len() as u64;
        let cuts = shuffled(hosts, &mut rng);
        let mut heals = shuffled(cuts.clone(), &mut rng);
        if heals == cuts && count > 1 {
            heals.rotate_left(1);
        }

        let half = lasts / 2;
        let mut steps = Vec::new();
        let mut keys = Vec::new();
        for (list, start, cut) in [(cuts, 0, true), (heals, half, false)] {
            for (index, host) in list.into_iter().enumerate() {
                // Each host has its own slot in this half of the fault, so that the hosts follow in the order that was
                // drawn.
                let slot = half / count;
                let at = self.now + start + slot * index as u64 + below(&mut rng, slot.max(1));
                keys.push(self.heap.push(at, Scheduled::Fault(id, steps.len() as u32)));
                steps.push((host, cut));
            }
        }
        self.faults.steps.push(FaultSchedule { id, what: Plan::Swizzle(steps), keys });
    }

    /// Performs the next step of `flap` or `swizzle`.
    pub fn fault_step(&mut self, id: FaultId, step: u32) {
        let cause = Cause(self.begin_event(None, Kind::Fault, u64::from(step)));
        let Some(plan) = self.faults.steps.iter().find(|steps| steps.id == id).map(|steps| steps.what.clone()) else {
            return;
        };
        match plan {
            Plan::Flap(link, every) => {
                if step.is_multiple_of(2) {
                    self.cut(id, link.pairs());
                } else {
                    self.restore_links(id, link.pairs());
                }
                let key = self.heap.push(self.now.saturating_add(every), Scheduled::Fault(id, step.wrapping_add(1)));
                if let Some(steps) = self.faults.steps.iter_mut().find(|steps| steps.id == id) {
                    steps.keys = vec![key];
                }
            }
            Plan::Swizzle(steps) => {
                let (host, cut) = steps[step as usize];
                let name = std::sync::Arc::clone(&self.host(host).name);
                let what = if cut {
                    self.isolate_host(id, host);
                    format!("{name} is cut off")
                } else {
                    self.reconnect_host(id, host);
                    format!("{name} is back")
                };
                self.observe(None, cause, Observation::Note { what });
            }
        }
    }

    pub(super) fn heal_network(&mut self, id: FaultId, fault: NetworkFault) {
        match fault {
            NetworkFault::Cut(link) => self.restore_links(id, link.pairs()),
            NetworkFault::Isolate(host) => self.reconnect_host(id, host),
            NetworkFault::SlowLink { link, .. } => {
                for (from, to) in link.pairs() {
                    self.net.links.get(self.streams, &self.hosts, from, to).slowed.retain(|it| it.fault != id);
                }
            }
            NetworkFault::Loss { link, .. } => {
                for (from, to) in link.pairs() {
                    self.net.links.get(self.streams, &self.hosts, from, to).loss.end(id);
                }
            }
            NetworkFault::DelayMessages { link, .. } => {
                for (from, to) in link.pairs() {
                    self.net.links.get(self.streams, &self.hosts, from, to).late.end(id);
                }
            }
            NetworkFault::Flap { link, .. } => {
                self.cancel_steps(id);
                self.restore_links(id, link.pairs());
            }
            NetworkFault::Swizzle { hosts, .. } => {
                self.cancel_steps(id);
                for host in hosts {
                    if self.net.links.isolated.contains(&(id, host)) {
                        self.reconnect_host(id, host);
                    }
                }
            }
            NetworkFault::ResetConnections(_) => {}
            NetworkFault::RefuseConnections(host) => self.host_mut(host).net.refusing.retain(|fault| *fault != id),
            NetworkFault::Hang(host) => {
                self.host_mut(host).net.hung.retain(|(fault, _)| *fault != id);
                self.wake_hung_readers(host);
            }
            NetworkFault::LateMessage { .. } | NetworkFault::LostMessage(_) => {
                self.net.message_faults.retain(|aim| aim.fault != id);
            }
        }
    }

    fn cancel_steps(&mut self, id: FaultId) {
        let Some(index) = self.faults.steps.iter().position(|steps| steps.id == id) else { return };
        for key in self.faults.steps.swap_remove(index).keys {
            self.heap.cancel(key);
        }
    }

    fn cut(&mut self, id: FaultId, pairs: Vec<(HostId, HostId)>) {
        for (from, to) in pairs {
            self.net.links.get(self.streams, &self.hosts, from, to).cuts.push(id);
        }
    }

    fn restore_links(&mut self, id: FaultId, pairs: Vec<(HostId, HostId)>) {
        let now = self.now;
        for (from, to) in pairs {
            let link = self.net.links.get(self.streams, &self.hosts, from, to);
            // A swizzle may have cut off both hosts of this link, so only one of its cuts is removed.
            let Some(index) = link.cuts.iter().position(|fault| *fault == id) else { continue };
            link.cuts.remove(index);
            if link.cuts.is_empty() {
                link.healed_at = now;
            }
        }
    }

    /// Cuts a host off from all others, including those that are added later.
    fn isolate_host(&mut self, id: FaultId, host: HostId) {
        let pairs = self.all_links_of(host);
        self.cut(id, pairs);
        self.net.links.isolated.push((id, host));
    }

    fn reconnect_host(&mut self, id: FaultId, host: HostId) {
        self.net.links.isolated.retain(|isolated| *isolated != (id, host));
        let pairs = self.all_links_of(host);
        self.restore_links(id, pairs);
    }

    fn all_links_of(&self, host: HostId) -> Vec<(HostId, HostId)> {
        let others = (0..self.hosts.len() as u32).map(HostId).filter(|other| *other != host);
        others.flat_map(|other| [(host, other), (other, host)]).collect()
    }
}

/// The list in a random order.
fn shuffled(mut list: Vec<HostId>, rng: &mut rand_chacha::ChaCha8Rng) -> Vec<HostId> {
    for index in (1..list.len()).rev() {
        list.swap(index, below(rng, index as u64 + 1) as usize);
    }
    list
}
