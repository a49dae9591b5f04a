//! Knows which sockets are simulated, and which real ones have a peer outside the simulation.

use std::net::SocketAddr;
use std::rc::{Rc, Weak};
use std::sync::{self, Arc, Mutex};

use collections::{SortedMap, SortedSet};

use crate::interface::Job;
use crate::linux::descriptor::Stream;
use crate::socket::{SharedSocket, Socket, SocketRequest};

/// The local ports that programs see are taken in turn from this range.
const FIRST_LOCAL_PORT: u16 = 40_000;
const LOCAL_PORTS: u16 = 20_000;

/// Where a real socket listens.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Endpoint {
    Port(u16),
    /// An abstract name begins with a zero byte.
    Path(Vec<u8>),
}

#[derive(Default)]
pub struct Network {
    simulated_addresses: SortedSet<(Job, SocketAddr)>,
    /// By the inode of the program's end, which also identifies it after `dup` and `fork`.
    simulated: SortedMap<u64, sync::Weak<Mutex<Socket>>>,
    /// The size of `simulated` at which its closed sockets are removed.
    next_cleanup: usize,
    pub requests: Vec<SocketRequest>,
    last_local_port: u16,
    /// Where traced processes have listened, with the number of their own connections that were not accepted yet.
    pub listeners: SortedMap<Endpoint, u32>,
    /// The sockets whose peers are not traced.
    outside: Vec<Weak<Stream>>,
}

impl Network {
    pub fn simulate_address(&mut self, job: Job, address: SocketAddr) {
        self.simulated_addresses.insert((job, address));
    }

    pub fn is_simulated(&self, job: Job, address: SocketAddr) -> bool {
        self.simulated_addresses.contains(&(job, address))
    }

    pub(crate) fn forget_job(&mut self, job: Job) {
        self.simulated_addresses.retain(|(of, _)| *of != job);
    }

    pub(crate) fn add_simulated(&mut self, inode: u64, socket: &SharedSocket) {
        if self.simulated.len() >= self.next_cleanup {
            self.simulated.retain(|_, socket| socket.strong_count() > 0);
            self.next_cleanup = 2 * self.simulated.len();
        }
        self.simulated.insert(inode, Arc::downgrade(&socket.0));
    }

    pub(crate) fn find_simulated(&self, inode: u64) -> Option<SharedSocket> {
        self.simulated.get(&inode)?.upgrade().map(SharedSocket)
    }

    pub(crate) const fn take_local_port(&mut self) -> u16 {
        self.last_local_port = (self.last_local_port + 1) % LOCAL_PORTS;
        FIRST_LOCAL_PORT + self.last_local_port
    }

    /// Returns whether the socket is new.
    pub(crate) fn add_outside(&mut self, stream: &Rc<Stream>) -> bool {
        let stream = Rc::downgrade(stream);
        let is_new = !self.outside.iter().any(|known| known.ptr_eq(&stream));
        if is_new {
            self.outside.push(stream);
        }
        is_new
    }

    pub(crate) fn has_outside_peer(&mut self) -> bool {
        self.outside.retain(|stream| stream.strong_count() > 0);
        !self.outside.is_empty()
    }
}
