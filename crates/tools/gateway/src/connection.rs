//! The real end of a connection of a program, with back pressure in both directions.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::rc::Rc;
use std::time::Duration;

use program_host::Input;
use protocol::{Bytes, Chunks};
use rustix::event::PollFlags;
use socket2::Socket;
use tls::Session;
use tracer::Endpoint;
use tracer::driver::{Transfer, receive, send};

use crate::passwords::Filter;

/// Nothing is read while the relay has not taken so many bytes, or the program has not read so many.
const WINDOW: usize = 1 << 20;
const READ_MAX: usize = 64 << 10;

/// Our end of a program's socket.
pub enum Transport {
    Tcp(Socket),
    Simulated(Endpoint),
}

impl Transport {
    pub fn reset_on_close(&self) {
        match self {
            // If this fails, the program gets FIN instead of RST.
            Self::Tcp(socket) => drop(socket.set_linger(Some(Duration::ZERO))),
            Self::Simulated(endpoint) => endpoint.reset_on_close(),
        }
    }
}

impl AsFd for Transport {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match self {
            Self::Tcp(socket) => socket.as_fd(),
            Self::Simulated(endpoint) => endpoint.stream().as_fd(),
        }
    }
}

pub struct Connection {
    socket: Transport,
    host: Rc<str>,
    unsent: Chunks,
    /// Bytes that were read, and that the relay has not taken.
    untaken: usize,
    /// It is closed once everything is sent.
    is_closing: bool,
    tls: Option<Session>,
    passwords: Option<Filter>,
}

impl Connection {
    pub fn new(socket: Transport, host: &str) -> Self {
        Self {
            socket,
            host: host.into(),
            unsent: Chunks::new(),
            untaken: 0,
            is_closing: false,
            tls: None,
            passwords: None,
        }
    }

    pub fn secure(&mut self, tls: Option<Session>) {
        self.tls = tls;
        self.passwords = Some(Filter::new());
    }

    pub fn host(&self) -> Rc<str> {
        Rc::clone(&self.host)
    }

    pub fn wants(&self) -> PollFlags {
        let mut flags = PollFlags::empty();
        flags.set(PollFlags::IN, !self.is_closing && self.untaken < WINDOW && self.unsent.len() < WINDOW);
        flags.set(PollFlags::OUT, !self.unsent.is_empty());
        flags
    }

    pub fn send(&mut self, frame: Chunks) {
        self.unsent.append(match &mut self.tls {
            Some(tls) => tls.encrypt(&frame.into_contiguous()).into(),
            None => frame,
        });
        self.write();
    }

    pub const fn taken(&mut self, bytes: usize) {
        self.untaken -= bytes;
    }

    /// Returns whether it can be dropped now.
    pub fn close(&mut self, reset: bool) -> bool {
        if reset {
            self.socket.reset_on_close();
        }
        self.is_closing = true;
        reset || self.unsent.is_empty()
    }

    /// Writes and reads what it can. Returns whether the connection lives. `Err` is a failure of TLS, which ends it.
    pub fn go_on(&mut self, connection: u64, inputs: &mut Vec<Input>) -> io::Result<bool> {
        self.write();
        if !self.wants().contains(PollFlags::IN) {
            return Ok(!self.is_closing || !self.unsent.is_empty());
        }
        let mut buffer = [0; READ_MAX];
        match receive(&self.socket, &mut buffer) {
            Transfer::Done(length) => {
                let bytes = self.plain(&buffer[..length]).inspect_err(|_| inputs.push(Input::Closed { connection }))?;
                self.untaken += bytes.len();
                if !bytes.is_empty() {
                    inputs.push(Input::Bytes { connection, bytes });
                }
            }
            Transfer::Blocked => {}
            Transfer::Closed => {
                inputs.push(Input::Closed { connection });
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// What the world gets of these bytes.
    fn plain(&mut self, received: &[u8]) -> io::Result<Bytes> {
        let plain = match &mut self.tls {
            Some(tls) => tls.decrypt(received),
            None => Ok(received.to_vec()),
        };
        // TLS may have to answer.
        self.send(Chunks::new());
        let plain = Bytes::from(plain?);
        Ok(match &mut self.passwords {
            Some(filter) if !plain.is_empty() => filter.pass(plain),
            _ => plain,
        })
    }

    fn write(&mut self) {
        while !self.unsent.is_empty() {
            match send(&self.socket, self.unsent.iter()) {
                Transfer::Done(length) => self.unsent.advance(length),
                Transfer::Blocked => return,
                // The next read finds the end.
                Transfer::Closed => self.unsent = Chunks::new(),
            }
        }
    }
}

impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
