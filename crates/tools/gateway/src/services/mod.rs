//! The programs' connections that do not lead to a broker: to supporting programs such as a database, to the HTTP
//! endpoint that records calls, and from the driver that posts inputs.
//!
//! The gateway carries these connections itself, on either clock, so that it can make them fail. Their bytes may hold
//! passwords, and never enter the world or its journal.

mod driver;
mod endpoint;
mod link;
mod server;
mod stream;

use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use program_host::{DependencyFault, Input, Time};
use rustix::event::PollFlags;
use scenario::External;
use tracer::{ConnectionAttempt, Listener};

use crate::connection::Transport;
use crate::port::Port;
use driver::Driver;
use endpoint::{Call, Refusals};
use link::{Link, Peer};
use server::{Server, loopback};
use stream::Stream;

/// In simulated time, the endpoint has this port, and the programs' servers have the following ones.
const ENDPOINT_PORT: u16 = 22_000;
/// On the wall clock, a supporting program is asked at this interval whether it listens.
const PROBE_INTERVAL: Duration = Duration::from_millis(100);

enum Target {
    /// With the host of the program.
    Server(String),
    /// With the program's `effects`.
    Endpoint(Option<External>),
}

/// The address at which one instance reaches one dependency.
struct Route {
    host: String,
    target: Target,
    address: SocketAddr,
    /// `None` in simulated time.
    port: Option<Port>,
}

/// What a descriptor in the gateway's `poll` belongs to.
#[derive(Clone, Copy)]
pub(crate) enum Source {
    Route(usize),
    Link(u64),
    Driver(usize),
}

#[derive(Default)]
pub struct Services {
    is_simulated: bool,
    /// By host.
    servers: SortedMap<String, Server>,
    /// The hosts of the supporting programs that have not listened yet.
    awaited: SortedSet<String>,
    next_probe: Time,
    routes: Vec<Route>,
    drivers: Vec<Driver>,
    links: SortedMap<u64, Link>,
    last_link: u64,
    /// By the host of the instance.
    faults: SortedMap<String, DependencyFault>,
    /// The hosts whose fault has had no effect yet.
    undisturbed: SortedSet<String>,
    refusals: Refusals,
    /// The time of the last poll.
    now: Time,
}

impl Services {
    pub fn new(is_simulated: bool) -> Self {
        Self { is_simulated, ..Self::default() }
    }

    /// Returns the port at which the supporting program on `host` must listen.
    pub fn add_supporting(&mut self, host: &str) -> io::Result<u16> {
        self.awaited.insert(host.to_owned());
        self.add_server(host)
    }

    /// Posts requests with these ids to the server of the instance on `host`.
    pub fn add_driver(&mut self, host: &str, path: &str, body: &str, ids: Range<u32>) {
        self.drivers.push(Driver::new(host, path, body, ids));
    }

    /// Returns the port at which the instance on `host` reaches the supporting program on `server`.
    pub fn route_to_supporting(&mut self, host: &str, server: &str) -> io::Result<u16> {
        self.add_route(host, Target::Server(server.to_owned()), self.servers[server].port())
    }

    /// Returns the port of an endpoint that reports the `effects` of the instance on `host`.
    pub fn route_to_endpoint(&mut self, host: &str, effects: Option<External>) -> io::Result<u16> {
        self.add_route(host, Target::Endpoint(effects), ENDPOINT_PORT)
    }

    /// Returns a port at which the instance on `host` may listen.
    pub fn add_server(&mut self, host: &str) -> io::Result<u16> {
        let server = if self.is_simulated {
            let port = ENDPOINT_PORT + 1 + self.servers.len() as u16;
            // The tracer simulates only the ports to which an instance has a route.
            self.add_route(host, Target::Server(host.to_owned()), port)?;
            Server::Simulated { port, listeners: Vec::new() }
        } else {
            Server::reserve()?
        };
        Ok(self.servers.entry(host.to_owned()).or_insert(server).port())
    }

    fn add_route(&mut self, host: &str, target: Target, simulated_port: u16) -> io::Result<u16> {
        let port = if self.is_simulated { None } else { Some(Port::open()?) };
        let address = port.as_ref().map_or(loopback(simulated_port), Port::address);
        self.routes.push(Route { host: host.to_owned(), target, address, port });
        Ok(address.port())
    }

    pub(crate) fn addresses_of(&self, host: &str) -> impl Iterator<Item = SocketAddr> {
        self.routes.iter().filter(move |route| route.host == host).map(|route| route.address)
    }

    pub(crate) fn count_connections(&self) -> usize {
        self.links.values().flat_map(Link::streams).count()
    }

    /// Calls `add` with each descriptor that is to be polled.
    pub(crate) fn list_interests<'a>(&'a self, mut add: impl FnMut(Source, BorrowedFd<'a>, PollFlags)) {
        for (index, route) in self.routes.iter().enumerate() {
            if let Some(port) = &route.port {
                add(Source::Route(index), port.as_fd(), PollFlags::IN);
            }
        }

        let mut streams = Vec::new();
        for (id, link) in &self.links {
            streams.extend(link.streams().map(|stream| (Source::Link(*id), stream)));
        }
        for (index, driver) in self.drivers.iter().enumerate() {
            streams.extend(driver.stream().map(|stream| (Source::Driver(index), stream)));
        }
        for (source, stream) in streams {
            if !stream.wants().is_empty() {
                add(source, stream.as_fd(), stream.wants());
            }
        }
    }

    /// Does what is due by now.
    pub(crate) fn advance(&mut self, now: Time, inputs: &mut Vec<Input>) {
        self.now = now;
        let due = self.links.iter().filter(|(_, link)| link.held_until.is_some_and(|until| until <= now));
        for id in Vec::from_iter(due.map(|(id, _)| *id)) {
            self.serve_link(id, inputs);
        }

        for driver in &mut self.drivers {
            driver.post(&self.servers[&driver.host], now);
        }

        if !self.is_simulated && now >= self.next_probe {
            self.next_probe = now + PROBE_INTERVAL;
            for host in self.awaited.clone() {
                if self.servers[&host].connect().is_some() {
                    self.note_listening(&host, inputs);
                }
            }
        }
    }

    fn note_listening(&mut self, host: &str, inputs: &mut Vec<Input>) {
        if self.awaited.remove(host) {
            inputs.push(Input::Listening { host: host.to_owned() });
        }
    }

    /// In simulated time, the program on `host` has begun to listen.
    pub(crate) fn add_listener(&mut self, host: &str, listener: Listener, inputs: &mut Vec<Input>) {
        if let Some(server) = self.servers.get_mut(host).filter(|server| server.port() == listener.port) {
            server.add_listener(listener);
            self.note_listening(host, inputs);
        }
    }

    /// In simulated time, the instance on `host` connects. Returns the attempt if it is meant for a broker.
    pub(crate) fn answer(
        &mut self,
        host: &str,
        attempt: ConnectionAttempt,
        inputs: &mut Vec<Input>,
    ) -> Option<ConnectionAttempt> {
        let Some(index) = self.routes.iter().position(|route| route.host == host && route.address == attempt.to) else {
            return Some(attempt);
        };
        // Dropping the attempt refuses it.
        if let Some(peer) = self.connect(index) {
            self.add_link(index, Transport::Simulated(attempt.accept()), peer, inputs);
        }
        None
    }

    /// The far side of a new link on this route. `None` if its program does not listen now.
    fn connect(&self, route: usize) -> Option<Peer> {
        Some(match &self.routes[route].target {
            Target::Server(host) => Peer::Server(Stream::new(self.servers[host].connect()?)),
            Target::Endpoint(effects) => Peer::Endpoint(Call::new(effects.clone())),
        })
    }

    fn add_link(&mut self, route: usize, client: Transport, peer: Peer, inputs: &mut Vec<Input>) {
        self.last_link += 1;
        let link = Link { host: self.routes[route].host.clone(), client: Stream::new(client), peer, held_until: None };
        self.links.insert(self.last_link, link);
        self.serve_link(self.last_link, inputs);
    }

    pub(crate) fn serve(&mut self, source: Source, now: Time, inputs: &mut Vec<Input>) -> io::Result<()> {
        match source {
            Source::Route(index) => {
                let Some(port) = &self.routes[index].port else { return Ok(()) };
                let Some(client) = port.accept()?.map(Transport::Tcp) else { return Ok(()) };
                match self.connect(index) {
                    Some(peer) => self.add_link(index, client, peer, inputs),
                    None => client.reset_on_close(),
                }
            }
            Source::Link(id) => self.serve_link(id, inputs),
            Source::Driver(index) => self.drivers[index].serve(now, inputs),
        }
        Ok(())
    }

    fn serve_link(&mut self, id: u64, inputs: &mut Vec<Input>) {
        let Some(link) = self.links.get_mut(&id) else { return };
        let served = link.serve(self.now, self.faults.get(&link.host).copied(), &mut self.refusals, inputs);
        if served.is_disturbed && self.undisturbed.remove(&link.host) {
            inputs.push(Input::Disturbed { host: link.host.clone() });
        }
        if !served.is_open {
            self.links.remove(&id);
        }
    }

    pub(crate) fn set_fault(&mut self, host: &str, fault: Option<DependencyFault>, inputs: &mut Vec<Input>) {
        self.faults.remove(host);
        self.faults.extend(fault.map(|fault| (host.to_owned(), fault)));
        self.undisturbed.insert(host.to_owned());
        self.refusals.wants_record = fault == Some(DependencyFault::RefusesRecord);
        for id in Vec::from_iter(self.links.keys().copied()) {
            self.serve_link(id, inputs);
        }
    }
}
