//! What enters the world: waits for its next event, polls all descriptors, and queues the inputs.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

use local_machine::interrupt;
use program_host::{Input, Signal, Time};
use protocol::run_time::nanos;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::clock::{Accepted, Step};
use crate::connection::{Connection, Transport};
use crate::limits::{CONNECTIONS_MAX, GatewayError};
use crate::process::Process;
use crate::{Gateway, services};

/// What a descriptor in the `poll` belongs to.
enum Source {
    /// The index in the order of the map.
    Port(usize),
    Connection(u64),
    /// The index of the process, and that of the descriptor within it.
    Process(usize, usize),
    Service(services::Source),
    Control,
}

/// A descriptor in the `poll`.
struct Interest<'a> {
    source: Source,
    descriptor: BorrowedFd<'a>,
    flags: PollFlags,
}

impl Gateway {
    /// Returns the first input before `next`, or `None` once `next` is due.
    pub(crate) fn next_input(&mut self, now: Time, next: Time) -> Option<(Time, Input)> {
        loop {
            if let Some(lag) = self.clock.take_lag(next) {
                self.inputs.push_front((now, Input::Behind { ns: nanos(lag) }));
            }
            if let Some((at, _)) = self.inputs.front() {
                let at = now.max(*at);
                return if at < next { Some((at, self.inputs.pop_front()?.1)) } else { None };
            }

            match self.clock.advance(now, next, self.last_poll) {
                Ok(Step::Return) => return None,
                Ok(Step::Continue) => {}
                Ok(Step::Poll(timeout)) => {
                    self.poll_or_give_up(timeout);
                    if self.inputs.is_empty() && next <= self.last_poll {
                        return None;
                    }
                }
                Ok(Step::Drain) => {
                    while self.poll_or_give_up(Duration::ZERO) {
                        self.clock.note_input();
                    }
                }
                Err(error) => self.give_up(&error),
            }
        }
    }

    fn poll_or_give_up(&mut self, timeout: Duration) -> bool {
        self.poll(timeout).unwrap_or_else(|error| {
            self.give_up(&GatewayError::Poll(error));
            false
        })
    }

    /// Waits for at most `timeout`, and queues what has come. Returns whether any descriptor was ready.
    fn poll(&mut self, timeout: Duration) -> io::Result<bool> {
        let mut inputs = Vec::new();
        let accepted = self.clock.before_poll(&self.ports, &mut self.services, !self.has_given_up, &mut inputs);
        for Accepted { host, server, endpoint } in accepted {
            match self.add_connection(host, server, Transport::Simulated(endpoint)) {
                Ok(input) => inputs.push(input),
                Err(error) => self.give_up(&error),
            }
        }
        self.services.advance(self.clock.now(), &mut inputs);

        // What has come already must not wait.
        let sources = self.ready(if inputs.is_empty() { timeout } else { Duration::ZERO })?;
        let was_ready = !sources.is_empty();
        for source in sources {
            if let Err(error) = self.serve(source, &mut inputs) {
                self.give_up(&error);
            }
        }
        self.clock.after_poll(&mut self.processes, &mut inputs);
        self.processes.retain(|process| !process.has_ended());

        let prompted = Instant::now();
        if self.processes.iter_mut().any(Process::answer_prompt) {
            self.clock.exclude(prompted.elapsed());
        }
        self.last_poll = self.clock.now();
        self.report_silence();

        let admitted = self.limits.admit(&inputs, self.last_poll);
        self.inputs.extend(inputs.into_iter().map(|input| (self.last_poll, input)));
        if let Err(error) = admitted {
            self.give_up(&error);
        }
        if interrupt::is_requested() {
            self.interrupt("interrupted".to_owned());
        }
        Ok(was_ready)
    }

    /// What is to be polled. After it has given up, that is only the ends of processes.
    fn interests(&self) -> Vec<Interest<'_>> {
        let mut wanted = Vec::new();
        if !self.has_given_up {
            for (index, port) in self.ports.0.values().enumerate() {
                if let Some(socket) = port.socket.as_ref().filter(|socket| socket.is_listening()) {
                    let descriptor = socket.as_fd();
                    wanted.push(Interest { source: Source::Port(index), descriptor, flags: PollFlags::IN });
                }
            }
            for (id, connection) in &self.connections {
                let flags = connection.wants();
                if !flags.is_empty() {
                    wanted.push(Interest { source: Source::Connection(*id), descriptor: connection.as_fd(), flags });
                }
            }
            self.services.list_interests(|source, descriptor, flags| {
                wanted.push(Interest { source: Source::Service(source), descriptor, flags });
            });
            if let Some(link) = &self.control {
                wanted.push(Interest { source: Source::Control, descriptor: link.as_fd(), flags: PollFlags::IN });
            }
        }
        for (index, process) in self.processes.iter().enumerate() {
            for (which, descriptor) in process.descriptors(!self.has_given_up) {
                wanted.push(Interest { source: Source::Process(index, which), descriptor, flags: PollFlags::IN });
            }
        }
        wanted
    }

    /// Sleeps until there is something to read or room to write, at most for `timeout`.
    fn ready(&self, timeout: Duration) -> io::Result<Vec<Source>> {
        let wanted = self.interests();
        let mut descriptors: Vec<_> =
            wanted.iter().map(|it| PollFd::from_borrowed_fd(it.descriptor, it.flags)).collect();
        match poll(&mut descriptors, Timespec::try_from(timeout).ok().as_ref()) {
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        let ready = wanted.into_iter().zip(descriptors).filter(|(_, polled)| !polled.revents().is_empty());
        Ok(ready.map(|(interest, _)| interest.source).collect())
    }

    fn serve(&mut self, source: Source, inputs: &mut Vec<Input>) -> Result<(), GatewayError> {
        match source {
            Source::Port(index) => inputs.extend(self.accept(index)?),
            Source::Connection(id) => self.serve_connection(id, inputs),
            Source::Service(source) => {
                self.services.serve(source, self.clock.now(), inputs).map_err(GatewayError::Poll)?;
            }
            Source::Control => {
                if let Some(link) = &mut self.control {
                    link.read(inputs);
                }
            }
            Source::Process(index, which) => {
                let process = &mut self.processes[index];
                process.read(which, inputs);
                if !process.has_ended() && process.take_flood() {
                    self.clock.signal(process, Signal::Kill).map_err(GatewayError::Trace)?;
                }
            }
        }
        Ok(())
    }

    /// Takes a connection from a port.
    fn accept(&mut self, index: usize) -> Result<Option<Input>, GatewayError> {
        let ((host, server), port) = self.ports.0.iter().nth(index).expect("a port that was polled");
        let Some(listener) = &port.socket else { return Ok(None) };
        let accepted = listener.accept().map_err(|error| GatewayError::Accept { host: host.clone(), error })?;
        let Some(socket) = accepted else { return Ok(None) };
        self.add_connection(host.clone(), server.clone(), Transport::Tcp(socket)).map(Some)
    }

    fn add_connection(&mut self, host: String, server: String, socket: Transport) -> Result<Input, GatewayError> {
        if self.connections.len() + self.services.count_connections() >= CONNECTIONS_MAX {
            return Err(GatewayError::TooManyConnections { host });
        }
        self.last_connection += 1;
        let connection = self.last_connection;
        let mut new = Connection::new(socket, &host);
        if let Some(secure) = &self.secure {
            new.secure(secure.accept(&server).map_err(GatewayError::Tls)?);
        }
        self.connections.insert(connection, new);
        Ok(Input::Connected { connection, host, server })
    }

    fn serve_connection(&mut self, id: u64, inputs: &mut Vec<Input>) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let lives = connection.go_on(id, inputs);
        if let (Err(error), Some(launch)) = (&lives, self.launches.get(&*connection.host())) {
            launch.log.borrow_mut().add(format!("[simctl] TLS failed: {error}\n").as_bytes());
        }
        if !lives.unwrap_or(false) {
            self.connections.remove(&id);
        }
    }
}
