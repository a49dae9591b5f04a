//! Connections of a process to its own listeners, which go through memory.
//!
//! A node sends itself markers, verifications and heartbeats. They stay requests on a connection, with its limits and
//! metrics, so the code above has one way for them, and the world's checks see them.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Mutex;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf, Bytes};
use protocol::FilePart;
use socket2::{Domain, Socket, Type};
use tokio::io::{AsyncReadExt, AsyncWrite, DuplexStream, duplex};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::net::{Address, Connection, RawReader, RawWriter, ReadHalf, WriteHalf};
use crate::sync::lock;

/// The most bytes that a writer may be ahead of its reader.
const WINDOW: usize = 256 << 10;

/// The most bytes in one read. Nearly all of these messages are smaller.
const READ_MAX: usize = 1 << 10;

/// The listeners of a process.
#[derive(Default)]
pub(super) struct OwnListeners(Mutex<Vec<(SocketAddr, UnboundedSender<Connection>)>>);

impl OwnListeners {
    /// Adds a listener with these addresses, until its queue of connections is dropped.
    pub(super) fn add(&self, addresses: impl Iterator<Item = SocketAddr>) -> UnboundedReceiver<Connection> {
        let (sender, queue) = unbounded_channel();
        let mut all = lock(&self.0);
        all.retain(|(_, known)| !known.is_closed());
        all.extend(addresses.map(|address| (address, sender.clone())));
        queue
    }

    /// A connection to the listener that the kernel would choose for this address, if that is one of these.
    pub(super) fn connect(&self, to: SocketAddr) -> Option<Connection> {
        let all = lock(&self.0);
        let takes = |at: SocketAddr| at == to || at.port() == to.port() && at.ip().is_unspecified() && is_local(to);
        let (_, listener) = all.iter().find(|(at, _)| takes(*at))?;
        let server = Address::new(to.ip().to_canonical().to_string(), to.port());
        let client = Address { port: 0, ..server.clone() };
        let requests = duplex(WINDOW);
        let responses = duplex(WINDOW);
        let end = |reads, writes, local: &Address, peer: &Address| Connection {
            reader: ReadHalf(Box::new(Half(reads))),
            writer: WriteHalf(Box::new(Half(writes))),
            local: local.clone(),
            peer: peer.clone(),
        };
        listener.send(end(requests.0, responses.0, &server, &client)).ok()?;
        Some(end(responses.1, requests.1, &client, &server))
    }
}

/// Whether this machine would send to an address from that address itself. Nothing is sent to find that out.
fn is_local(address: SocketAddr) -> bool {
    let source = || {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None).ok()?;
        socket.connect(&address.into()).ok()?;
        socket.local_addr().ok()?.as_socket()
    };
    source().is_some_and(|source| source.ip() == address.ip())
}

struct Half(DuplexStream);

impl RawReader for Half {
    fn poll_read(&mut self, cx: &mut Context<'_>, into: &mut VecDeque<Bytes>, max: usize) -> Poll<io::Result<usize>> {
        let mut room = [0; READ_MAX];
        let len = ready!(pin!(self.0.read(&mut room[..max.min(READ_MAX)])).poll(cx))?;
        into.extend((len > 0).then(|| Bytes::copy_from_slice(&room[..len])));
        Poll::Ready(Ok(len))
    }
}

impl RawWriter for Half {
    fn poll_write(&mut self, cx: &mut Context<'_>, list: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        while let Some(first) = list.front_mut() {
            if first.is_empty() {
                list.pop_front();
            } else {
                let written = ready!(Pin::new(&mut self.0).poll_write(cx, first))?;
                first.advance(written);
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_send(&mut self, _: &mut Context<'_>, _: &mut FilePart) -> Poll<io::Result<()>> {
        Poll::Ready(Err(io::Error::new(ErrorKind::Unsupported, "a node does not fetch records from itself")))
    }

    fn shutdown(&mut self) {
        drop(Pin::new(&mut self.0).poll_shutdown(&mut Context::from_waker(Waker::noop())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Env;

    #[test]
    fn only_a_connection_to_an_open_listener_of_the_process_has_no_port() {
        crate::os::run(".", Some(1), async |env| {
            let Env::Os(process) = &env else { unreachable!() };
            process.connect_to_itself_in_memory();
            let mut listener = env.listen(Address::new("127.0.0.1", 0)).await.unwrap();
            let mut client = env.connect(listener.local()).await.unwrap();
            let mut server = listener.accept().await.unwrap();
            assert_eq!((client.local.port, &server.peer), (0, &client.local));

            let sent: Vec<u8> = (0..3 * WINDOW).map(|at| (at % 251) as u8).collect();
            let rope = sent.clone().into();
            env.spawn_detached("writer", async move { client.writer.write_chunks(rope).await.unwrap() });
            let mut read = VecDeque::new();
            while server.reader.read(&mut read, 999).await.unwrap() > 0 {}
            assert!(read.iter().flatten().eq(&sent));

            let other = Env::os(".", None).listen(Address::new("127.0.0.1", 0)).await.unwrap();
            assert_ne!(env.connect(other.local()).await.unwrap().local.port, 0);
        });
    }

    #[test]
    fn a_listener_at_every_interface_takes_its_own_port_until_it_is_closed() {
        let own = OwnListeners::default();
        let queue = own.add(["[::]:9".parse().unwrap()].into_iter());
        let takes = |address: &str| own.connect(address.parse().unwrap()).is_some();
        assert!(takes("127.0.0.1:9") && !takes("127.0.0.1:10"));
        drop(queue);
        assert!(!takes("127.0.0.1:9"));
    }
}
