//! Our end of a connection that does not lead to a broker, with the bytes that wait on either side of it.

use std::os::fd::{AsFd, BorrowedFd};

use rustix::event::PollFlags;
use rustix::net::{Shutdown, shutdown};
use tracer::driver::{Transfer, receive, send};

use crate::connection::Transport;

/// Nothing is read while so many bytes have not been taken.
const WINDOW: usize = 1 << 20;
const READ_MAX: usize = 64 << 10;

pub(super) struct Stream {
    socket: Transport,
    pub received: Vec<u8>,
    pub unsent: Vec<u8>,
    /// Whether the peer sends nothing more.
    pub has_ended: bool,
    /// Whether the peer was told that we send nothing more.
    pub is_shut_down: bool,
}

impl Stream {
    pub const fn new(socket: Transport) -> Self {
        Self { socket, received: Vec::new(), unsent: Vec::new(), has_ended: false, is_shut_down: false }
    }

    pub fn wants(&self) -> PollFlags {
        let mut flags = PollFlags::empty();
        flags.set(PollFlags::IN, !self.has_ended && self.received.len() < WINDOW);
        flags.set(PollFlags::OUT, !self.unsent.is_empty());
        flags
    }

    pub fn read(&mut self) {
        let mut buffer = [0; READ_MAX];
        while self.wants().contains(PollFlags::IN) {
            match receive(&self.socket, &mut buffer) {
                Transfer::Done(length) => self.received.extend_from_slice(&buffer[..length]),
                Transfer::Blocked => return,
                Transfer::Closed => self.has_ended = true,
            }
        }
    }

    pub fn write(&mut self) {
        while !self.unsent.is_empty() {
            match send(&self.socket, [&self.unsent]) {
                Transfer::Done(length) => drop(self.unsent.drain(..length)),
                Transfer::Blocked => return,
                // The next read finds the end.
                Transfer::Closed => self.unsent.clear(),
            }
        }
    }

    /// Passes on what this stream has received, and then its end.
    pub fn forward(&mut self, to: &mut Self) {
        to.write();
        if to.unsent.is_empty() {
            std::mem::swap(&mut self.received, &mut to.unsent);
            to.write();
        }

        if self.has_ended && self.received.is_empty() && to.unsent.is_empty() && !to.is_shut_down {
            to.is_shut_down = true;
            // The peer may be gone.
            _ = shutdown(&to.socket, Shutdown::Write);
        }
    }

    pub fn reset_on_close(&self) {
        self.socket.reset_on_close();
    }
}

impl AsFd for Stream {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
