//! A connection from an instance to one of its dependencies, and what a fault does to it.

use program_host::{DependencyFault, Input, Time};

use crate::services::endpoint::{Call, Refusals};
use crate::services::stream::Stream;

pub(super) enum Peer {
    /// Our connection to a supporting program.
    Server(Stream),
    Endpoint(Call),
}

pub(super) struct Link {
    /// The host of the instance.
    pub host: String,
    pub client: Stream,
    pub peer: Peer,
    /// When a slow dependency gets what the client has sent.
    pub held_until: Option<Time>,
}

/// What became of a link when it was served.
pub(super) struct Served {
    pub is_open: bool,
    /// Whether the fault has had an effect on it.
    pub is_disturbed: bool,
}

impl Link {
    pub fn streams(&self) -> impl Iterator<Item = &Stream> {
        let server = if let Peer::Server(server) = &self.peer { Some(server) } else { None };
        std::iter::once(&self.client).chain(server)
    }

    /// Moves the bytes that the fault lets through.
    pub fn serve(
        &mut self,
        now: Time,
        fault: Option<DependencyFault>,
        refusals: &mut Refusals,
        inputs: &mut Vec<Input>,
    ) -> Served {
        if fault == Some(DependencyFault::Resets) {
            for stream in self.streams() {
                stream.reset_on_close();
            }
            return Served { is_open: false, is_disturbed: true };
        }

        self.client.read();
        self.client.write();
        if let Peer::Server(server) = &mut self.peer {
            server.read();
            server.write();
        }

        // What a client has sent into a stall is lost if the client gives up.
        if fault == Some(DependencyFault::Stalls) {
            return Served { is_open: !self.client.has_ended, is_disturbed: !self.client.received.is_empty() };
        }

        if fault == Some(DependencyFault::Slow)
            && !self.client.received.is_empty()
            && now < *self.held_until.get_or_insert(now + DependencyFault::DELAY)
        {
            return Served { is_open: true, is_disturbed: true };
        }
        self.held_until = None;

        match &mut self.peer {
            Peer::Server(server) => {
                self.client.forward(server);
                server.forward(&mut self.client);
                Served { is_open: !(server.is_shut_down && self.client.is_shut_down), is_disturbed: false }
            }
            Peer::Endpoint(call) => {
                inputs.extend(call.serve((&self.host, &mut self.client), fault, refusals));
                self.client.write();

                let is_open = if call.has_responded { !self.client.unsent.is_empty() } else { !self.client.has_ended };
                Served { is_open, is_disturbed: fault == Some(DependencyFault::Errors) && call.has_responded }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;

    use scenario::External;

    use super::*;
    use crate::connection::Transport;

    const CALL: &[u8] = b"POST /charges HTTP/1.1\r\nContent-Length: 1\r\n\r\n7";

    /// The program's end, and ours.
    fn pair() -> (UnixStream, Stream) {
        let (theirs, ours) = UnixStream::pair().unwrap();
        ours.set_nonblocking(true).unwrap();
        (theirs, Stream::new(Transport::Tcp(OwnedFd::from(ours).into())))
    }

    /// Serves a call with each of these faults in turn. Returns the status of the response, and the number of effects.
    fn call(faults: &[Option<DependencyFault>], gives_up: bool) -> (String, usize) {
        let (mut program, client) = pair();
        let peer =
            Peer::Endpoint(Call::new(Some(External { http: Some("/charges".to_owned()), ..External::default() })));
        let mut link = Link { host: "app-1".to_owned(), client, peer, held_until: None };
        program.write_all(CALL).unwrap();
        if gives_up {
            program.shutdown(std::net::Shutdown::Write).unwrap();
        }

        let mut inputs = Vec::new();
        for fault in faults {
            let served = link.serve(Time::ZERO, *fault, &mut Refusals::default(), &mut inputs);
            assert_eq!(served.is_disturbed, fault.is_some());
            if !served.is_open {
                break;
            }
        }
        drop(link);

        let mut response = String::new();
        _ = program.read_to_string(&mut response);
        (response.split(' ').nth(1).unwrap_or("none").to_owned(), inputs.len())
    }

    #[test]
    fn only_a_call_that_succeeds_is_an_effect() {
        let stall = [Some(DependencyFault::Stalls), None];
        assert_eq!(call(&[None], false), ("200".to_owned(), 1));
        assert_eq!(call(&[Some(DependencyFault::Errors)], false), ("503".to_owned(), 0));
        assert_eq!(call(&[Some(DependencyFault::Resets)], false), ("none".to_owned(), 0));
        assert_eq!(call(&stall, false), ("200".to_owned(), 1));
        assert_eq!(call(&stall, true), ("none".to_owned(), 0));
    }

    #[test]
    fn a_server_gets_stalled_bytes_later_and_may_respond_after_their_end() {
        let (mut program, client) = pair();
        let (mut database, server) = pair();
        let mut link = Link { host: "app-1".to_owned(), client, peer: Peer::Server(server), held_until: None };
        let mut serve = |now, fault| link.serve(now, fault, &mut Refusals::default(), &mut Vec::new());
        database.set_nonblocking(true).unwrap();

        program.write_all(b"insert").unwrap();
        assert!(serve(Time::ZERO, Some(DependencyFault::Stalls)).is_disturbed);
        assert!(serve(Time::ZERO, Some(DependencyFault::Slow)).is_disturbed);
        assert!(database.read(&mut [0]).is_err());

        program.shutdown(std::net::Shutdown::Write).unwrap();
        assert!(serve(Time::ZERO + DependencyFault::DELAY, Some(DependencyFault::Slow)).is_open);
        assert_eq!(std::io::read_to_string(&database).unwrap(), "insert");

        database.write_all(b"done").unwrap();
        database.shutdown(std::net::Shutdown::Write).unwrap();
        assert!(!serve(Time::ZERO, None).is_open);
        assert_eq!(std::io::read_to_string(program).unwrap(), "done");
    }
}
