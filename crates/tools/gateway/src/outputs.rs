//! What leaves the world: the states of ports, the starts and signals of processes, responses and faults.

use std::io;

use program_host::{DependencyFault, Exit, Input, Output, Signal};
use runtime::Address;

use crate::Gateway;
use crate::broker_ports::BrokerPort;
use crate::connection::Connection;
use crate::limits::GatewayError;
use crate::process::ProcessId;

impl Gateway {
    pub(crate) fn carry_out(&mut self, output: Output) {
        if matches!(output, Output::Response { .. } | Output::Close { .. } | Output::Port { .. }) {
            self.clock.note_input();
        }
        match output {
            Output::Port { host, server, state } => {
                if let Err(error) = self.port(&host, &server).and_then(|port| port.set(state)) {
                    self.give_up(&GatewayError::SetPort { host, server, error });
                }
            }
            Output::Start { host, start } => self.start(ProcessId { host, start }),
            Output::Signal { host, start, signal } if self.launches.contains_key(&host) => {
                self.signal(&ProcessId { host, start }, signal);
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
                let bootstraps =
                    self.ports.0.keys().map(|(host, _)| (host.clone(), self.ports.bootstrap(host))).collect();
                if let Some(link) = &mut self.control {
                    link.reply(id, text, bootstraps);
                }
            }
            // Only a process that runs inside the world needs its host's `Env`.
            Output::Booted { .. } => {}
        }
    }

    /// The port of an instance for a broker, which is opened if need be.
    fn port(&mut self, host: &str, server: &str) -> io::Result<&mut BrokerPort> {
        let key = (host.to_owned(), server.to_owned());
        if !self.ports.0.contains_key(&key) {
            let port = self.clock.open_port(self.ports.of_instance(host).count())?;
            self.clock.add_address(host, port.address);
            self.ports.0.insert(key.clone(), port);
        }
        Ok(self.ports.0.get_mut(&key).expect("an open port"))
    }

    fn address(&mut self, host: &str, server: &str) -> Option<Address> {
        match self.port(host, server) {
            Ok(BrokerPort { address, .. }) => Some(Address::new(address.ip().to_string(), address.port())),
            Err(error) => {
                self.give_up(&GatewayError::OpenPort(error));
                None
            }
        }
    }

    fn start(&mut self, id: ProcessId) {
        let ProcessId { host, start } = &id;
        let Some(launch) = self.launches.get(host) else { return };
        if let Some(watch) = &mut self.silence
            && watch.host == *host
        {
            watch.has_just_started = true;
        }

        match self.clock.start(&id, launch, &self.ports.bootstrap(host)) {
            Ok(process) => {
                launch.log.borrow_mut().add(format!("[simctl] process {start} starts\n").as_bytes());
                self.processes.push(process);
                let brokers = self.ports.of_instance(host).map(|(_, port)| port.address);
                for address in brokers.chain(self.services.addresses_of(host)) {
                    self.clock.add_address(host, address);
                }
            }
            Err(error) => {
                let exit = Exit::NotStarted(error.to_string());
                self.push(Input::Exited { host: id.host, start: id.start, exit, last_lines: String::new() });
            }
        }
    }

    fn signal(&mut self, id: &ProcessId, signal: Signal) {
        let signal = if self.has_given_up && signal == Signal::Terminate { Signal::Kill } else { signal };
        let Some(process) = self.processes.iter_mut().find(|process| process.id == *id) else { return };
        if signal == Signal::Terminate && process.supervisor.is_none() {
            process.last_output = Some(0);
        }
        if let Err(error) = self.clock.signal(process, signal) {
            self.give_up(&GatewayError::Trace(error));
        }
    }

    fn set_dependency_fault(&mut self, host: &str, fault: Option<DependencyFault>) {
        let mut inputs = Vec::new();
        self.services.set_fault(host, fault, &mut inputs);
        for input in inputs {
            self.push(input);
        }
        self.clock.set_slow_files(host, fault == Some(DependencyFault::SlowFiles));
        self.clock.note_input();
    }

    fn close(&mut self, connection: u64, reset: bool) {
        if self.connections.get_mut(&connection).is_some_and(|it| it.close(reset)) {
            self.connections.remove(&connection);
        }
    }
}
