//! Faults of links and connections.

use std::time::Duration;

use collections::SortedSet;
use protocol::ApiKey;
use runtime::Frame;

use crate::heap::Key;
use crate::ids::{FaultId, HostId};

/// A set of links between hosts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Link {
    /// The senders.
    pub from: Vec<HostId>,
    /// The receivers.
    pub to: Vec<HostId>,
    /// Whether the other direction is included: `a | b` instead of `a -> b`.
    pub both: bool,
}

impl Link {
    /// The links `a | b`.
    pub fn between(a: HostId, b: HostId) -> Self {
        Self { from: vec![a], to: vec![b], both: true }
    }

    /// The link `a -> b`.
    pub fn one_way(a: HostId, b: HostId) -> Self {
        Self { from: vec![a], to: vec![b], both: false }
    }

    /// All pairs of sender and receiver that are different hosts.
    pub(crate) fn pairs(&self) -> Vec<(HostId, HostId)> {
        let mut pairs = SortedSet::new();
        for &from in &self.from {
            for &to in self.to.iter().filter(|to| **to != from) {
                pairs.insert((from, to));
                if self.both {
                    pairs.insert((to, from));
                }
            }
        }
        pairs.into_iter().collect()
    }
}

/// Selects messages of the Kafka protocol.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Messages {
    /// The senders and receivers.
    pub link: Link,
    /// True to select responses, and false to select requests.
    pub answers: bool,
    /// Messages of these kinds; empty for all.
    pub kinds: Vec<MessageKind>,
    /// Selects only the nth matching message since the fault began, counted from 1.
    pub nth: Option<u64>,
}

/// Selects requests, or their responses, by API and listener.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MessageKind {
    /// Their API; `None` for all.
    pub api: Option<ApiKey>,
    /// The port of the listener that gets the requests; `None` for all.
    pub port: Option<u16>,
}

impl Messages {
    /// Whether a frame on a connection to `port` matches. The caller checks its sender and receiver.
    pub(crate) fn matches(&self, frame: Frame, port: u16) -> bool {
        let is_of = |kind: &MessageKind| {
            kind.api.is_none_or(|api| api == frame.api) && kind.port.is_none_or(|known| known == port)
        };
        self.answers == frame.is_answer && (self.kinds.is_empty() || self.kinds.iter().any(is_of))
    }
}

/// A fault of links or connections.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NetworkFault {
    /// `cut`: nothing passes the links. TCP retransmits with backoff until the data arrives or the connection times
    /// out.
    Cut(Link),
    /// `isolate`: the host is cut off from all others.
    Isolate(HostId),
    /// `slow_link`: the link has other properties. Those that are `None` stay as they are.
    SlowLink {
        link: Link,
        latency: Option<Duration>,
        jitter: Option<Duration>,
        /// The bandwidth in Mbit/s.
        mbit_s: Option<u64>,
    },
    /// `loss`: a share of the data, acknowledgements and handshake segments is lost and retransmitted.
    Loss {
        link: Link,
        /// The probability for each flight, in parts per million.
        share: u32,
    },
    /// `flap`: the link is cut and restored again and again.
    Flap {
        link: Link,
        /// How long the link is cut, and then how long it works.
        every: Duration,
    },
    /// `delay_messages`: some flights arrive late, and so does what follows them in their stream.
    DelayMessages {
        link: Link,
        /// The probability for each flight, in parts per million.
        share: u32,
        /// The delay.
        by: Duration,
    },
    /// `reset_connections`: both ends of every chosen connection receive an RST now. There is nothing to heal.
    ResetConnections(ResetOf),
    /// `refuse_connections`: new connections from other hosts are refused, as if there were no listener.
    RefuseConnections(HostId),
    /// `swizzle`: in the first half of its time the hosts are cut off from all others one after the other. In the
    /// second half they return in another order.
    Swizzle {
        hosts: Vec<HostId>,
        /// How long the whole fault lasts.
        lasts: Duration,
    },
    /// `hang`: the process accepts connections and never responds. Data that arrives on accepted connections stays in
    /// the kernel's buffers, and is acknowledged as long as there is room. The process may still respond to what it has
    /// read before. Its outgoing connections and its timers keep working, so other nodes consider it healthy.
    Hang(HostId),
    /// `late_message`: these messages arrive late, and so does what follows them in their stream.
    LateMessage { of: Messages, by: Duration },
    /// `lost_message`: these messages never arrive. In their place both ends of the connection get an RST.
    LostMessage(Messages),
}

/// The connections to reset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ResetOf {
    /// The connections between the hosts of a link. With `a -> b` these are the connections that `a` opened to `b`.
    Link(Link),
    /// The connections between a host and all others.
    Host(HostId),
}

/// The schedule of a fault that changes over time.
pub(crate) struct FaultSchedule {
    pub id: FaultId,
    pub what: Plan,
    /// The keys of its future events.
    pub keys: Vec<Key>,
}

#[derive(Clone)]
pub(crate) enum Plan {
    /// The links are cut at even steps and restored at odd ones, with this many ns between two steps.
    Flap(Link, u64),
    /// At each step a host is cut off (`true`) or restored.
    Swizzle(Vec<(HostId, bool)>),
}

impl NetworkFault {
    /// The word of the fault in scenarios.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Cut(_) => "cut",
            Self::Isolate(_) => "isolate",
            Self::SlowLink { .. } => "slow_link",
            Self::Loss { .. } => "loss",
            Self::Flap { .. } => "flap",
            Self::DelayMessages { .. } => "delay_messages",
            Self::ResetConnections(_) => "reset_connections",
            Self::RefuseConnections(_) => "refuse_connections",
            Self::Swizzle { .. } => "swizzle",
            Self::Hang(_) => "hang",
            Self::LateMessage { .. } => "late_message",
            Self::LostMessage(_) => "lost_message",
        }
    }
}
