//! All connections and links of a world.

use std::collections::BTreeMap;
use std::time::Duration;

use collections::SortedMap;

use crate::ids::HostId;
use crate::net::aim::MessageFault;
use crate::net::buffers::HostBuffers;
use crate::net::carried::Carried;
use crate::net::conn::Conn;
use crate::net::ids::ConnId;
use crate::net::link::{LinkProfile, Links};
use crate::net::ports::Attempt;

/// The settings of TCP. The defaults are Linux's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TcpProfile {
    /// How many bytes a writer may be ahead of the reader, unless the sockets ask for buffers of their own.
    pub window: usize,
    /// The minimum time before the first retransmission. Twice the round trip applies if that is longer.
    pub rto_min: Duration,
    /// The maximum time between two retransmissions. The interval doubles until it reaches this.
    pub rto_max: Duration,
    /// The number of retransmissions after which the connection is given up (`tcp_retries2`).
    pub retries: u32,
    /// The time after which a SYN is sent again (RFC 6298).
    pub syn_rto: Duration,
    /// How often a SYN is sent again at that interval (`tcp_syn_linear_timeouts` of Linux 6.5 and later; 0 for older
    /// ones).
    pub syn_linear: u32,
    /// How often a SYN is then sent again with a doubling interval (`tcp_syn_retries`).
    pub syn_retries: u32,
    /// The backlog given to listen(2). Linux lets one connection more than this wait to be accepted.
    pub backlog: usize,
}

impl Default for TcpProfile {
    fn default() -> Self {
        Self {
            window: 1 << 20,
            rto_min: Duration::from_millis(200),
            rto_max: Duration::from_secs(120),
            retries: 15,
            syn_rto: Duration::from_secs(1),
            syn_linear: 4,
            syn_retries: 6,
            backlog: 1024,
        }
    }
}

/// All connections and links.
pub(crate) struct Net {
    pub conns: Vec<Slot>,
    free: Vec<u32>,
    pub links: Links,
    /// The faults that target individual frames.
    pub message_faults: Vec<MessageFault>,
    pub attempts: SortedMap<u64, Attempt>,
    pub next_attempt: u64,
    pub tcp: TcpProfile,
    /// The socket buffer sizes of the hosts that do not use the kernel's default.
    pub buffers: SortedMap<HostId, HostBuffers>,
    /// The bytes delivered, by sender and receiver. Counting starts when they are first asked for.
    pub carried: Option<BTreeMap<(HostId, HostId), Carried>>,
}

/// A reusable slot for a connection.
pub(crate) struct Slot {
    generation: u32,
    conn: Option<Box<Conn>>,
}

impl Slot {
    pub fn get(&mut self, id: ConnId) -> Option<&mut Conn> {
        if self.generation == id.generation { self.conn.as_deref_mut() } else { None }
    }
}

impl Net {
    pub fn new(link: LinkProfile, tcp: TcpProfile) -> Self {
        Self {
            conns: Vec::new(),
            free: Vec::new(),
            links: Links::new(link),
            message_faults: Vec::new(),
            attempts: SortedMap::new(),
            next_attempt: 0,
            tcp,
            buffers: SortedMap::new(),
            carried: None,
        }
    }

    /// Adds a new connection. Its windows follow from the socket buffers of its two hosts.
    pub fn insert(&mut self, mut conn: Conn) -> ConnId {
        let client = self.buffers.get(&conn.ends[0].host).copied().unwrap_or_default().connecting;
        let server = self.buffers.get(&conn.ends[1].host).copied().unwrap_or_default().accepted;
        conn.pipes[0].window = client.window_to(server, self.tcp.window);
        conn.pipes[1].window = server.window_to(client, self.tcp.window);
        let index = self.free.pop().unwrap_or_else(|| {
            self.conns.push(Slot { generation: 0, conn: None });
            self.conns.len() as u32 - 1
        });
        let slot = &mut self.conns[index as usize];
        slot.conn = Some(Box::new(conn));
        ConnId { index, generation: slot.generation }
    }

    pub fn get(&mut self, id: ConnId) -> Option<&mut Conn> {
        self.conns.get_mut(id.slot())?.get(id)
    }

    pub fn remove(&mut self, id: ConnId) -> Option<Box<Conn>> {
        let slot = self.conns.get_mut(id.slot())?;
        if slot.generation != id.generation {
            return None;
        }
        let conn = slot.conn.take()?;
        slot.generation = slot.generation.wrapping_add(1);
        self.free.push(id.index);
        Some(conn)
    }

    /// The connections with a socket on `host`.
    pub fn of_host(&self, host: HostId) -> Vec<ConnId> {
        self.select(|conn| conn.ends.iter().any(|end| end.host == host))
    }

    /// The number of sockets on `host` that are not closed.
    pub fn sockets(&self, host: HostId) -> usize {
        let ends = self.conns.iter().filter_map(|slot| slot.conn.as_deref()).flat_map(|conn| &conn.ends);
        ends.filter(|end| end.host == host && !end.is_released()).count()
    }

    /// The hosts of the client and of the server, for each connection that the server has not closed.
    pub fn accepted(&self) -> Vec<(HostId, HostId)> {
        let ends = self.conns.iter().filter_map(|slot| slot.conn.as_deref()).map(|conn| &conn.ends);
        ends.filter(|[_, server]| !server.is_released()).map(|[client, server]| (client.host, server.host)).collect()
    }

    pub fn all(&self) -> Vec<ConnId> {
        self.select(|_| true)
    }

    fn select(&self, wanted: impl Fn(&Conn) -> bool) -> Vec<ConnId> {
        let mut list = Vec::new();
        for (index, slot) in self.conns.iter().enumerate() {
            if slot.conn.as_deref().is_some_and(&wanted) {
                list.push(ConnId { index: index as u32, generation: slot.generation });
            }
        }
        list
    }
}
