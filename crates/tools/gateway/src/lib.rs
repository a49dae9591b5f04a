//! The operating system side of a simulation with real programs: loopback ports, child processes and their clock.
//!
//! Start reading at [`Gateway`], which implements [`program_host::Outside`]. It turns the programs' connections, bytes,
//! output lines and exits into inputs for the world, and writes the world's responses to the real sockets. All of this
//! happens on the world's thread, which on the wall clock sleeps in a single `poll` until its next event is due. With a
//! [`SimulatedClock`], it runs the programs instead, up to the time of that event.
//!
//! [`Services`] has the connections to databases and HTTP services. [`control`] is the port through which other
//! processes, such as `simctl ctl`, send commands to the world.

#![expect(clippy::disallowed_types, reason = "these are the clock, the sockets and the files outside a world")]
#![cfg_attr(not(internal_docs), doc(hidden))]

mod connection;
pub mod control;
mod debugger;
mod fixed;
mod last_lines;
mod limits;
mod log;
mod pacing;
mod passwords;
mod port;
mod process;
mod secure;
mod services;
mod simulated_clock;
mod simulated_ports;
pub mod supervisor;

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant, SystemTime};

use collections::SortedMap;
use local_machine::interrupt;
use program_host::{DependencyFault, Exit, Input, Output, Outside, PortState, Signal, Time};
use runtime::Address;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tracer::SocketRequest;

use connection::{Connection, Transport};
use control::link::Link;
pub use fixed::{FixedPorts, ListenError};
use limits::{CONNECTIONS_MAX, GatewayError, Limits};
pub use log::Log;
use port::Port;
pub use process::Launch;
use process::{Mode, Process};
pub use secure::Secure;
pub use services::Services;
pub use simulated_clock::SimulatedClock;
use simulated_ports::Accepted;

/// The user is told if no program has connected this long after its start.
const SILENCE: Duration = Duration::from_secs(5);

/// A request to report an instance that does not connect.
struct SilenceWatch {
    has_just_started: bool,
    host: String,
    due: Time,
    last_lines: Sender<Vec<String>>,
}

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

pub struct Gateway {
    /// By host. An instance without one only has ports.
    launches: SortedMap<String, Launch>,
    /// By the hosts of the instance and of the broker. In simulated time, only fixed ports are real.
    ports: SortedMap<(String, String), Port>,
    connections: SortedMap<u64, Connection>,
    last_connection: u64,
    processes: Vec<Process>,
    services: Services,
    control: Option<Link>,
    secure: Option<Secure>,
    /// What has come and was not taken yet.
    inputs: VecDeque<(Time, Input)>,
    /// `None` on the wall clock.
    pub simulated: Option<SimulatedClock>,
    /// A moment on the wall clock and in the world.
    origin: Option<(Instant, Time)>,
    looked: Time,
    /// The most that the world was behind since it last kept pace.
    behind: Duration,
    limits: Limits,
    silence: Option<SilenceWatch>,
    /// The host whose command is a debugger.
    pub debugged: Option<String>,
    is_interrupted: bool,
    /// Whether it takes nothing more from the programs but their ends.
    has_given_up: bool,
    /// Whether it ended the run because a program's own port was in use.
    pub was_port_in_use: bool,
}

impl Gateway {
    pub fn new(launches: SortedMap<String, Launch>, services: Services, secure: Option<Secure>) -> Self {
        Self {
            launches,
            ports: SortedMap::new(),
            connections: SortedMap::new(),
            last_connection: 0,
            processes: Vec::new(),
            services,
            control: None,
            secure,
            inputs: VecDeque::new(),
            simulated: None,
            origin: None,
            looked: Time::ZERO,
            behind: Duration::ZERO,
            limits: Limits::new(u64::MAX),
            silence: None,
            debugged: None,
            is_interrupted: false,
            has_given_up: false,
            was_port_in_use: false,
        }
    }

    /// Ends the run once this process holds so many bytes, or its inputs have as many.
    pub fn limit_memory(&mut self, bytes: u64) {
        self.limits = Limits::new(bytes);
    }

    /// Passes the commands of a control port to the world.
    pub fn take_commands(&mut self, link: Link) {
        self.control = Some(link);
    }

    /// Gives an instance these ports instead of free ones.
    pub fn use_ports(&mut self, fixed: FixedPorts) {
        for (server, port) in fixed.ports {
            if let Some(clock) = &mut self.simulated {
                clock.ports.add(&fixed.host, &server, port.address());
            }
            self.ports.insert((fixed.host.clone(), server), port);
        }
    }

    /// The receiver gets the last output lines of this instance if nothing connects soon after its first start.
    pub fn watch_silence(&mut self, host: String) -> Receiver<Vec<String>> {
        let (last_lines, receiver) = channel();
        self.silence = Some(SilenceWatch { host, has_just_started: false, due: Time::NEVER, last_lines });
        receiver
    }

    fn report_silence(&mut self) {
        // The clock has its origin only after the first start.
        if let Some(watch) = &mut self.silence
            && std::mem::take(&mut watch.has_just_started)
        {
            watch.due = self.looked + SILENCE;
        }
        if let Some(watch) = self.silence.take_if(|watch| watch.due <= self.looked)
            && self.last_connection == 0
            && let Some(process) = self.processes.iter().find(|process| process.is(&watch.host, 1))
        {
            drop(watch.last_lines.send(process.last_lines()));
        }
    }

    /// The time at a debugger's prompt does not pass in the world.
    fn answer_prompts(&mut self) {
        let began = Instant::now();
        if self.processes.iter_mut().any(Process::answer_prompt)
            && let Some((instant, _)) = &mut self.origin
        {
            *instant += began.elapsed();
        }
    }

    /// The addresses of the brokers for an instance, as `bootstrap.servers` takes them.
    pub fn bootstrap(&self, host: &str) -> String {
        let addresses = match &self.simulated {
            Some(clock) => Vec::from_iter(clock.ports.addresses_of(host)),
            None => self.ports.iter().filter(|((of, _), _)| of == host).map(|(_, port)| port.address()).collect(),
        };
        Vec::from_iter(addresses.iter().map(SocketAddr::to_string)).join(",")
    }

    /// The programs' clock, as a time of the world.
    fn clock(&self) -> Time {
        match &self.simulated {
            Some(clock) => clock.now(),
            None => self.origin.map_or(Time::ZERO, |(instant, time)| time + instant.elapsed()),
        }
    }

    fn push(&mut self, input: Input) {
        self.inputs.push_back((self.clock(), input));
    }

    fn interrupt(&mut self, why: String) {
        if !std::mem::replace(&mut self.is_interrupted, true) {
            self.push(Input::Interrupted { why });
        }
    }

    /// Ends a run that cannot go on. Its processes get no time to finish.
    fn give_up(&mut self, error: &GatewayError) {
        self.was_port_in_use |= !self.is_interrupted && matches!(error, GatewayError::AddressInUse { .. });
        self.interrupt(error.to_string());
        self.has_given_up = true;
    }

    /// The port of an instance for a broker, which is opened if need be.
    fn port(&mut self, host: &str, server: &str) -> io::Result<&mut Port> {
        let key = (host.to_owned(), server.to_owned());
        if !self.ports.contains_key(&key) {
            self.ports.insert(key.clone(), Port::open()?);
        }
        Ok(self.ports.get_mut(&key).expect("an open port"))
    }

    /// In simulated time, tells the tracer which addresses an instance has.
    fn simulate_addresses(&mut self, host: &str) {
        let Some(clock) = &mut self.simulated else { return };
        for job in self.processes.iter().filter(|process| process.host() == host).filter_map(Process::job) {
            for address in clock.ports.addresses_of(host).chain(self.services.addresses_of(host)) {
                clock.tracer.simulate_address(job, address);
            }
        }
    }

    fn set_port(&mut self, host: &str, server: &str, state: PortState) -> io::Result<()> {
        let Some(clock) = &mut self.simulated else { return self.port(host, server)?.set(state) };
        clock.ports.set(host, server, state);
        self.simulate_addresses(host);
        self.ports.get_mut(&(host.to_owned(), server.to_owned())).map_or(Ok(()), |fixed| fixed.set(state))
    }

    fn address(&mut self, host: &str, server: &str) -> Option<Address> {
        let address = match &mut self.simulated {
            Some(clock) => Ok(clock.ports.address(host, server)),
            None => self.port(host, server).map(|port| port.address()),
        };
        self.simulate_addresses(host);
        match address {
            Ok(address) => Some(Address::new(address.ip().to_string(), address.port())),
            Err(error) => {
                self.give_up(&GatewayError::OpenPort(error));
                None
            }
        }
    }

    /// What is to be polled. After it has given up, that is only the ends of processes.
    fn interests(&self) -> Vec<Interest<'_>> {
        let mut wanted = Vec::new();
        if !self.has_given_up {
            for (index, port) in self.ports.values().enumerate() {
                if port.is_listening() {
                    wanted.push(Interest {
                        source: Source::Port(index),
                        descriptor: port.as_fd(),
                        flags: PollFlags::IN,
                    });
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

    /// Takes a connection from a port.
    fn accept(&mut self, index: usize) -> Result<Option<Input>, GatewayError> {
        let ((host, server), port) = self.ports.iter().nth(index).expect("a port that was polled");
        let accepted = port.accept().map_err(|error| GatewayError::Accept { host: host.clone(), error })?;
        let Some(socket) = accepted else { return Ok(None) };
        self.add_connection(host.clone(), server.clone(), Transport::Tcp(socket)).map(Some)
    }

    /// In simulated time, answers the programs' attempts to connect.
    fn accept_simulated(&mut self, inputs: &mut Vec<Input>) {
        let Some(clock) = &mut self.simulated else { return };
        let now = clock.tracer.now();
        let host_of = |job| self.processes.iter().find(|process| process.job() == Some(job)).map(Process::host);
        for request in clock.tracer.take_socket_requests() {
            match request {
                _ if self.has_given_up => {}
                SocketRequest::Connect(attempt) => {
                    if let Some(host) = host_of(attempt.job)
                        && let Some(attempt) = self.services.answer(host, attempt, inputs)
                    {
                        clock.ports.add_attempt(host, attempt, now);
                    }
                }
                SocketRequest::Listen(listener) => {
                    if let Some(host) = host_of(listener.job) {
                        self.services.add_listener(host, listener, inputs);
                    }
                }
            }
        }

        clock.tracer.note_input();
        for Accepted { host, server, endpoint } in clock.ports.answer(now) {
            match self.add_connection(host, server, Transport::Simulated(endpoint)) {
                Ok(input) => inputs.push(input),
                Err(error) => self.give_up(&error),
            }
        }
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

    fn serve(&mut self, id: u64, inputs: &mut Vec<Input>) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let lives = connection.go_on(id, inputs);
        if let (Err(error), Some(launch)) = (&lives, self.launches.get(&*connection.host())) {
            launch.log.borrow_mut().add(format!("[simctl] TLS failed: {error}\n").as_bytes());
        }
        if !lives.unwrap_or(false) {
            self.connections.remove(&id);
        }
    }

    /// Waits for at most `timeout`, and queues what has come. Returns whether any descriptor was ready.
    fn look(&mut self, timeout: Duration) -> io::Result<bool> {
        let mut inputs = Vec::new();
        self.accept_simulated(&mut inputs);
        self.services.advance(self.clock(), &mut inputs);
        // What has come already must not wait.
        let timeout = if inputs.is_empty() { timeout } else { Duration::ZERO };
        let sources = self.ready(timeout)?;
        let was_ready = !sources.is_empty();
        for source in sources {
            match source {
                Source::Port(index) => match self.accept(index) {
                    Ok(input) => inputs.extend(input),
                    Err(error) => self.give_up(&error),
                },
                Source::Connection(id) => self.serve(id, &mut inputs),
                Source::Service(source) => {
                    if let Err(error) = self.services.serve(source, self.clock(), &mut inputs) {
                        self.give_up(&GatewayError::Poll(error));
                    }
                }
                Source::Control => {
                    if let Some(link) = &mut self.control {
                        link.read(&mut inputs);
                    }
                }
                Source::Process(index, which) => self.processes[index].read(which, &mut inputs),
            }
        }
        if let Some(clock) = &mut self.simulated {
            clock.inspect(&inputs);
            for job in clock.tracer.take_busy_jobs() {
                let process = self.processes.iter().find(|process| process.job() == Some(job));
                inputs.extend(process.map(|process| Input::Busy { host: process.host().to_owned() }));
            }
            for (job, exit) in clock.take_exits() {
                if let Some(process) = self.processes.iter_mut().find(|process| process.job() == Some(job)) {
                    process.finish(exit, &mut inputs);
                }
            }
        }
        self.processes.retain(|process| !process.has_ended());
        self.answer_prompts();
        self.looked = self.clock();
        self.report_silence();
        let admitted = self.limits.admit(&inputs, self.looked);
        self.inputs.extend(inputs.into_iter().map(|input| (self.looked, input)));
        if let Err(error) = admitted {
            self.give_up(&error);
        }
        if interrupt::is_requested() {
            self.interrupt("interrupted".to_owned());
        }
        Ok(was_ready)
    }

    fn close(&mut self, connection: u64, reset: bool) {
        if self.connections.get_mut(&connection).is_some_and(|it| it.close(reset)) {
            self.connections.remove(&connection);
        }
    }

    fn start(&mut self, host: String, start: u32) {
        let Some(launch) = self.launches.get(&host) else { return };
        if let Some(watch) = &mut self.silence
            && watch.host == host
        {
            watch.has_just_started = true;
        }

        let bootstrap = self.bootstrap(&host);
        let mode = match &mut self.simulated {
            Some(clock) => Mode::Simulated(&mut clock.tracer),
            None if self.debugged.as_ref() == Some(&host) => Mode::Debugger,
            None => Mode::WallClock,
        };
        match Process::start(launch, &host, start, &bootstrap, mode) {
            Ok(process) => {
                self.processes.push(process);
                self.simulate_addresses(&host);
            }
            Err(error) => {
                let exit = Exit::NotStarted(error.to_string());
                self.push(Input::Exited { host, start, exit, last_lines: String::new() });
            }
        }
    }

    fn set_dependency_fault(&mut self, host: &str, fault: Option<DependencyFault>) {
        let mut inputs = Vec::new();
        self.services.set_fault(host, fault, &mut inputs);
        for input in inputs {
            self.push(input);
        }

        let Some(clock) = &mut self.simulated else { return };
        for job in self.processes.iter().filter(|process| process.host() == host).filter_map(Process::job) {
            clock.tracer.set_slow_files(job, fault == Some(DependencyFault::SlowFiles));
        }
        clock.tracer.note_input();
    }

    fn signal(&mut self, host: &str, start: u32, signal: Signal) {
        let signal = if self.has_given_up && signal == Signal::Terminate { Signal::Kill } else { signal };
        if let Some(process) = self.processes.iter_mut().find(|process| process.is(host, start))
            && let Err(error) = process.signal(signal, self.simulated.as_mut())
        {
            self.give_up(&GatewayError::Trace(error));
        }
    }
}

impl Outside for Gateway {
    fn date_ms(&mut self) -> i64 {
        let date = self.simulated.as_ref().map_or(SystemTime::UNIX_EPOCH.elapsed(), |clock| Ok(clock.date));
        date.map_or(0, |since| since.as_millis() as i64)
    }

    fn wait(&mut self, now: Time, next: Option<Time>) -> Option<(Time, Input)> {
        let next = next.unwrap_or(Time::NEVER);
        if self.simulated.is_some() {
            self.wait_in_simulated_time(now, next)
        } else {
            self.wait_on_wall_clock(now, next)
        }
    }

    fn put(&mut self, output: Output) {
        if matches!(output, Output::Response { .. } | Output::Close { .. } | Output::Port { .. }) {
            self.note_input();
        }
        match output {
            Output::Port { host, server, state } => {
                if let Err(error) = self.set_port(&host, &server, state) {
                    self.give_up(&GatewayError::SetPort { host, server, error });
                }
            }
            Output::Start { host, start } => self.start(host, start),
            Output::Signal { host, start, signal } if self.launches.contains_key(&host) => {
                self.signal(&host, start, signal);
            }
            Output::Signal { host, start, signal: Signal::Terminate | Signal::Kill } => {
                self.push(Input::Exited { host, start, exit: Exit::Code(0), last_lines: String::new() });
            }
            Output::Signal { signal: Signal::Pause | Signal::Resume, .. } => {}
            Output::Response { connection, response } => {
                let Some(host) = self.connections.get(&connection).map(Connection::host) else { return };
                let frame = response.into_frame(&mut |server| self.address(&host, server));
                self.connections.entry(connection).and_modify(|it| it.send(frame));
            }
            Output::Taken { connection, bytes } => {
                self.connections.entry(connection).and_modify(|it| it.taken(bytes));
            }
            Output::Variable { name, value } => {
                for launch in self.launches.values_mut() {
                    launch.env.insert(name.to_owned(), value.clone());
                }
            }
            Output::Expired { hosts } => {
                if let Some(secure) = &mut self.secure {
                    secure.expired.clone_from(&hosts);
                }
            }
            Output::Dependencies { host, fault } => self.set_dependency_fault(&host, fault),
            Output::Close { connection, reset } => self.close(connection, reset),
            Output::Reply { id, text, .. } => {
                let simulated = self.simulated.iter().flat_map(|clock| clock.ports.hosts());
                let hosts = self.ports.keys().map(|(host, _)| host).chain(simulated);
                let bootstraps = hosts.map(|host| (host.clone(), self.bootstrap(host))).collect();
                if let Some(link) = &mut self.control {
                    link.reply(id, text, bootstraps);
                }
            }
            // Only a process that runs inside the world needs its host's `Env`.
            Output::Booted { .. } => {}
        }
    }
}
