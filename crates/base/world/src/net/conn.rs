//! A connection, which has two sockets and a pipe in each direction.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use runtime::WireMessage;

use crate::heap::Key;
use crate::ids::HostId;
use crate::net::aim::Forced;
use crate::net::pipe::Pipe;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SocketState {
    /// A process holds the socket.
    Open,
    /// After an RST or a timeout: the kernel has given up the connection, and the process still holds the socket.
    Broken,
    /// The process has closed the socket, and the kernel sends what is left.
    Closed,
    /// The machine of the socket is gone.
    Lost,
}

/// One end of a connection.
pub(crate) struct Socket {
    pub host: HostId,
    /// The start number of the process that holds the socket.
    pub start: u32,
    pub port: u16,
    pub state: SocketState,
    pub reader_held: bool,
    pub writer_held: bool,
    /// The error that the next read or write will report.
    pub error: Option<io::ErrorKind>,
}

impl Socket {
    pub fn new(host: HostId, start: u32, port: u16) -> Self {
        Self { host, start, port, state: SocketState::Open, reader_held: true, writer_held: true, error: None }
    }

    /// Whether no process will read the data that arrive here.
    pub fn is_closed(&self) -> bool {
        self.state != SocketState::Open
    }

    pub fn is_lost(&self) -> bool {
        self.state == SocketState::Lost
    }

    /// Whether no process holds the socket any more.
    pub fn is_released(&self) -> bool {
        matches!(self.state, SocketState::Closed | SocketState::Lost)
    }
}

/// Accumulates the time during which a condition holds.
#[derive(Default)]
pub(crate) struct BusyTime {
    since: Option<u64>,
    earlier_ns: u64,
}

impl BusyTime {
    pub fn set(&mut self, now: u64, is_busy: bool) {
        self.earlier_ns = self.total(now);
        self.since = is_busy.then_some(now);
    }

    pub fn total(&self, now: u64) -> u64 {
        self.earlier_ns + self.since.map_or(0, |since| now - since)
    }
}

/// A connection. `ends[0]` has opened it, and `pipes[i]` carries what `ends[i]` writes.
pub(crate) struct Conn {
    pub ends: [Socket; 2],
    pub pipes: [Pipe; 2],
    /// The number of the listener that accepted it.
    pub listener: u64,
    /// The event of the handshake's final ACK, while that is on its way to the listener.
    pub handshake: Option<Key>,
    /// Requests whose responses have not been written.
    pub unanswered: VecDeque<Arc<WireMessage>>,
    /// The unanswered requests that `force_error` will answer.
    pub forced: VecDeque<Forced>,
    /// The time in which the client waits for a response.
    pub in_flight: BusyTime,
    /// The time in which a response does not fit into the window.
    pub blocked_responses: BusyTime,
}

impl Conn {
    pub fn new(client: Socket, server: Socket, listener: u64) -> Self {
        let pipes = [Pipe::new(client.host, server.host), Pipe::new(server.host, client.host)];
        Self {
            ends: [client, server],
            pipes,
            listener,
            handshake: None,
            unanswered: VecDeque::new(),
            forced: VecDeque::new(),
            in_flight: BusyTime::default(),
            blocked_responses: BusyTime::default(),
        }
    }
}
