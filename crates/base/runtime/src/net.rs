//! Connections that move lists of byte pieces without copying them.
//!
//! A connection consists of two halves from the start, because both ends of the Kafka protocol are pipelined.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::{fmt, io};

use bytes::Bytes;
use protocol::{Chunks, FilePart};

use crate::wire::{Frame, Outgoing};

/// An address to connect to or to listen at.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// A name or an IP address, an IPv6 address without brackets; in a simulated world the name of a host. Empty,
    /// `0.0.0.0` and `::` mean every interface, which is possible for listeners only.
    pub host: Arc<str>,
    /// The port. 0 lets the machine choose one, which is possible for listeners only.
    pub port: u16,
}

impl Address {
    /// Makes an address from its parts.
    pub fn new(host: impl Into<Arc<str>>, port: u16) -> Self {
        Self { host: host.into(), port }
    }

    /// Reads `host:port`, with an IPv6 address in brackets. `None` if the text has another form.
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let bare = host.strip_circumfix('[', ']');
        Some(Self::new(bare.unwrap_or(host), port.parse().ok()?))
    }

    /// Whether a listener at this address listens at every interface: the host is empty, `0.0.0.0` or `::`.
    pub fn is_every_interface(&self) -> bool {
        self.host.is_empty() || self.host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = &self.host;
        let port = self.port;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The receiving half of a connection. Dropping it stops reading and tells the peer nothing.
pub trait RawReader: Send {
    /// Moves the bytes that have arrived, at most `max`, to the end of `into`, and returns their number. 0 means the
    /// end of the stream.
    fn poll_read(&mut self, cx: &mut Context<'_>, into: &mut VecDeque<Bytes>, max: usize) -> Poll<io::Result<usize>>;

    /// Says that the next `bytes` are the rest of one frame, and of no use without each other. The reader may then give
    /// them memory of their own, and hold some back until more have come.
    fn expect(&mut self, _bytes: usize) {}
}

/// The sending half of a connection. Dropping it without [`RawWriter::shutdown`] closes the connection as dropping a
/// socket does.
pub trait RawWriter: Send {
    /// Takes pieces from the front of `list` as far as the connection has room, and is ready when the list is empty.
    /// The call is cancel-safe: pieces that were not taken stay in the list.
    fn poll_write(&mut self, cx: &mut Context<'_>, list: &mut VecDeque<Bytes>) -> Poll<io::Result<()>>;

    /// Writes borrowed bytes if that needs no wait, and returns how many. The caller gives the rest to
    /// [`Self::poll_write`], so a stream may always take none.
    fn try_write(&mut self, _slices: &[io::IoSlice<'_>]) -> io::Result<usize> {
        Ok(0)
    }

    /// Sends a part of a file as far as the connection has room, and is ready when all of it is sent. What is not sent
    /// yet stays in `part`. If the file has been cut since, the call fails.
    fn poll_send(&mut self, _cx: &mut Context<'_>, part: &mut FilePart) -> Poll<io::Result<()>> {
        unreachable!("{part:?} came from a disk whose streams do not send it")
    }

    /// Says what will be written next, behind all frames that were announced before. A simulated network can then aim a
    /// fault at it; a real one has no use for it.
    fn announce(&mut self, _frame: Frame) {}

    /// Like [`Self::announce`], with the content of the frame, which a simulated network shows to checks.
    fn announce_message(&mut self, outgoing: &Outgoing<'_>) {
        self.announce(outgoing.frame);
    }

    /// Says that so many bytes will be written next which are no request and no response.
    fn announce_bytes(&mut self, _bytes: usize) {}

    /// Ends the stream: the peer reads what was written before, then the end (FIN).
    fn shutdown(&mut self);
}

/// Accepts connections. Once it is dropped, further connections are refused.
pub trait RawListener: Send {
    /// Accepts the next connection.
    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Connection>>;

    /// The address at which it really listens.
    fn local(&self) -> Address;
}

/// Both halves of a connection.
pub struct Connection {
    /// The receiving half.
    pub reader: ReadHalf,
    /// The sending half.
    pub writer: WriteHalf,
    /// The address of this end.
    pub local: Address,
    /// The address of the other end.
    pub peer: Address,
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Connection({} -> {})", self.local, self.peer)
    }
}

/// The receiving half of a connection.
pub struct ReadHalf(pub Box<dyn RawReader>);

impl ReadHalf {
    /// Moves the bytes that have arrived, at most `max`, to the end of `into`, and returns their number. Waits if there
    /// are none. 0 means the end of the stream.
    pub async fn read(&mut self, into: &mut VecDeque<Bytes>, max: usize) -> io::Result<usize> {
        poll_fn(|cx| self.0.poll_read(cx, into, max)).await
    }
}

/// The sending half of a connection.
pub struct WriteHalf(pub Box<dyn RawWriter>);

impl WriteHalf {
    /// Writes all of `list`, and waits for room where necessary. The call is cancel-safe: pieces that were not taken
    /// stay in `list`.
    pub async fn write(&mut self, list: &mut VecDeque<Bytes>) -> io::Result<()> {
        poll_fn(|cx| self.0.poll_write(cx, list)).await
    }

    /// Writes all of `chunks`.
    pub async fn write_chunks(&mut self, chunks: Chunks) -> io::Result<()> {
        self.write(&mut chunks.into_list()).await
    }

    /// Ends the stream (FIN).
    pub fn shutdown(&mut self) {
        self.0.shutdown();
    }
}

/// Accepts connections.
pub struct Listener(pub Box<dyn RawListener>);

impl Listener {
    /// Accepts the next connection.
    pub async fn accept(&mut self) -> io::Result<Connection> {
        poll_fn(|cx| self.0.poll_accept(cx)).await
    }

    /// The address at which it really listens.
    pub fn local(&self) -> Address {
        self.0.local()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_addresses_are_read_without_their_brackets() {
        for (text, host) in [("[::1]:9092", "::1"), ("b1:9092", "b1"), (":9092", "")] {
            let address = Address::parse(text).expect("a host and a port");
            assert_eq!((&*address.host, address.port, address.to_string().as_str()), (host, 9092, text));
        }
        assert_eq!((Address::parse("[::1]"), Address::parse("b1:port")), (None, None));
    }
}
