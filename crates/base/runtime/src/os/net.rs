//! TCP of the operating system. Pieces leave by vectored writes, and large frames arrive in blocks that are used again.

use std::collections::VecDeque;
use std::future::Future;
use std::io::{self, ErrorKind, IoSlice};
use std::mem::MaybeUninit;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use protocol::FilePart;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpSocket;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use super::blocks::{BLOCK, Blocks};
use super::disk::Shared;
use super::inside::OwnListeners;
use crate::net::{Address, Connection, RawListener, RawReader, RawWriter, ReadHalf, WriteHalf};

/// The most pieces in one vectored write.
const PIECES_MAX: usize = 64;
/// The most bytes that are read at once without knowing to which frames they belong.
const COPIED_MAX: usize = 32 * 1024;
/// A shorter rest of a frame is read together with what follows it.
const EXPECTED_MIN: usize = 8 * 1024;
/// The most bytes of a file that are sent with one call.
#[cfg(target_os = "linux")]
const SENT_MAX: usize = 1 << 20;
/// The most connections that may wait to be accepted.
const BACKLOG: u32 = 1024;

/// Connects to the first address of the name that accepts the connection.
pub(super) async fn connect(to: &Address, blocks: &Arc<Blocks>, own: Option<&OwnListeners>) -> io::Result<Connection> {
    let mut refusal = None;
    for address in look_up(to).await? {
        if let Some(connection) = own.and_then(|own| own.connect(address)) {
            return Ok(connection);
        }
        match socket(address)?.connect(address).await {
            Ok(stream) => {
                let local = stream.local_addr()?;
                let peer = stream.peer_addr()?;
                return connection(stream, local, peer, blocks);
            }
            Err(error) => refusal = Some(error),
        }
    }
    Err(refusal.unwrap_or_else(|| io::Error::new(ErrorKind::NotFound, format!("{to} has no address"))))
}

/// Listens at every address of this machine that the name has. If the host is empty, `0.0.0.0` or `::`, it listens at
/// every interface by IPv6 and IPv4, as Java does.
pub(super) async fn listen(
    at: &Address,
    blocks: &Arc<Blocks>,
    own: Option<&OwnListeners>,
) -> io::Result<Box<dyn RawListener>> {
    let listeners =
        if at.is_every_interface() { vec![listen_everywhere(at.port)?] } else { listen_at_each(at).await? };
    let local = seam_address(listeners[0].local_addr()?);
    let inside = own.map(|own| own.add(listeners.iter().filter_map(|listener| listener.local_addr().ok())));
    Ok(Box::new(OsListener { listeners, inside, next: 0, local, blocks: Arc::clone(blocks) }))
}

/// A socket for IPv6 and IPv4, or for IPv4 alone if the machine has no IPv6.
#[expect(clippy::disallowed_types, reason = "this is where the seam's listeners come from")]
fn listen_everywhere(port: u16) -> io::Result<tokio::net::TcpListener> {
    let by_both = || {
        let address = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
        let socket = socket(address)?;
        SockRef::from(&socket).set_only_v6(false)?;
        bound(socket, address)
    };
    match by_both() {
        Err(error) if !matches!(error.kind(), ErrorKind::AddrInUse | ErrorKind::PermissionDenied) => {
            let address = SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
            bound(socket(address)?, address)
        }
        listener => listener,
    }
}

/// One socket for each address of the name, and at least one. `localhost` often has an IPv6 address too, which a
/// machine without IPv6 cannot listen at.
#[expect(clippy::disallowed_types, reason = "this is where the seam's listeners come from")]
async fn listen_at_each(at: &Address) -> io::Result<Vec<tokio::net::TcpListener>> {
    let mut listeners: Vec<tokio::net::TcpListener> = Vec::new();
    let mut refusal = None;
    let mut addresses = look_up(at).await?;
    addresses.sort_unstable();
    addresses.dedup();
    for mut address in addresses {
        if let Some(first) = listeners.first() {
            // All sockets share the port that the system chose for the first one.
            address.set_port(first.local_addr()?.port());
        }
        match socket(address).and_then(|socket| bound(socket, address)) {
            Ok(listener) => listeners.push(listener),
            Err(error) if error.kind() == ErrorKind::AddrInUse => return Err(error),
            Err(error) => refusal = Some(error),
        }
    }
    match refusal {
        _ if !listeners.is_empty() => Ok(listeners),
        Some(error) => Err(error),
        None => Err(io::Error::new(ErrorKind::NotFound, format!("{at} has no address"))),
    }
}

#[expect(clippy::disallowed_types, reason = "this is where the seam's listeners come from")]
fn bound(socket: TcpSocket, address: SocketAddr) -> io::Result<tokio::net::TcpListener> {
    // This allows a port whose last connections linger in TIME_WAIT, and still refuses one at which another process
    // listens.
    #[cfg(unix)]
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// This machine's name.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

async fn look_up(address: &Address) -> io::Result<Vec<SocketAddr>> {
    Ok(tokio::net::lookup_host((&*address.host, address.port)).await?.collect())
}

/// A socket with Kafka's settings, keep-alive and no delay. Accepted sockets inherit keep-alive from their listener.
fn socket(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_keepalive(true)?;
    Ok(socket)
}

#[expect(clippy::disallowed_types, reason = "this is where the seam's streams come from")]
fn connection(
    stream: tokio::net::TcpStream,
    local: SocketAddr,
    peer: SocketAddr,
    blocks: &Arc<Blocks>,
) -> io::Result<Connection> {
    stream.set_nodelay(true)?;
    let (reader, writer) = stream.into_split();
    let held = Arc::new(());
    let blocks = Arc::clone(blocks);
    let reader = OsReader { half: reader, blocks, expected: 0, filling: None, _held: Arc::clone(&held) };
    Ok(Connection {
        reader: ReadHalf(Box::new(reader)),
        writer: WriteHalf(Box::new(OsWriter { half: Some(writer), reader: held, loading: None })),
        local: seam_address(local),
        peer: seam_address(peer),
    })
}

/// The address as the runtime interface has it. An IPv4 address has its usual form even if an IPv6 socket reported it.
fn seam_address(address: SocketAddr) -> Address {
    Address::new(address.ip().to_canonical().to_string(), address.port())
}

/// Connections share no buffer: a piece that is kept would keep the bytes of other connections alive. Nor does an idle
/// connection hold one.
struct OsReader {
    half: OwnedReadHalf,
    blocks: Arc<Blocks>,
    /// See [`RawReader::expect`].
    expected: usize,
    /// A buffer for expected bytes, and how many it is for.
    filling: Option<(BytesMut, usize)>,
    /// Shared with the writer, which learns from the count whether the reader still exists.
    _held: Arc<()>,
}

impl OsReader {
    /// Reads what has arrived, into memory of just that size.
    fn poll_any(&mut self, cx: &mut Context<'_>, max: usize) -> Poll<io::Result<Bytes>> {
        let mut room = [MaybeUninit::uninit(); COPIED_MAX];
        let mut room = ReadBuf::uninit(&mut room[..max.min(COPIED_MAX)]);
        ready!(Pin::new(&mut self.half).poll_read(cx, &mut room))?;
        Poll::Ready(Ok(Bytes::copy_from_slice(room.filled())))
    }

    /// Fills a buffer with expected bytes. It has fewer only at the end of the stream.
    fn poll_expected(&mut self, cx: &mut Context<'_>, max: usize) -> Poll<io::Result<Bytes>> {
        let (buffer, len) = self.filling.get_or_insert_with(|| match self.expected.min(max) {
            BLOCK.. => (self.blocks.take(), BLOCK),
            len => (BytesMut::with_capacity(len), len),
        });
        while buffer.len() < *len {
            let missing = *len - buffer.len();
            if ready!(pin!(self.half.read_buf(&mut (&mut *buffer).limit(missing))).poll(cx))? == 0 {
                break;
            }
        }
        let (mut buffer, len) = self.filling.take().expect("it was just filled");
        let piece = buffer.split().freeze();
        if len == BLOCK {
            self.blocks.give(buffer);
        }
        Poll::Ready(Ok(piece))
    }
}

impl RawReader for OsReader {
    fn poll_read(&mut self, cx: &mut Context<'_>, into: &mut VecDeque<Bytes>, max: usize) -> Poll<io::Result<usize>> {
        assert!(max > 0, "a read of nothing cannot tell the end of the stream");
        let is_expected = self.filling.is_some() || self.expected >= EXPECTED_MIN;
        let piece = ready!(if is_expected { self.poll_expected(cx, max) } else { self.poll_any(cx, max) })?;
        let len = piece.len();
        self.expected = self.expected.saturating_sub(len);
        if len > 0 {
            into.push_back(piece);
        }
        Poll::Ready(Ok(len))
    }

    fn expect(&mut self, bytes: usize) {
        self.expected = bytes;
    }
}

struct OsWriter {
    /// `None` only while the writer is being dropped.
    half: Option<OwnedWriteHalf>,
    /// Shared with the reader.
    reader: Arc<()>,
    /// Brings the next bytes of a file into the page cache, on a thread that may block.
    #[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux sends from files"))]
    loading: Option<JoinHandle<()>>,
}

impl Drop for OsWriter {
    fn drop(&mut self) {
        // If the reader is gone, this closes the socket, and the kernel sends RST if bytes stayed unread and FIN
        // otherwise. If the reader still exists, dropping the half sends FIN.
        if Arc::strong_count(&self.reader) == 1
            && let Some(half) = self.half.take()
        {
            half.forget();
        }
    }
}

impl OsWriter {
    fn half(&mut self) -> Pin<&mut OwnedWriteHalf> {
        Pin::new(self.half.as_mut().expect("taken only when dropped"))
    }
}

impl RawWriter for OsWriter {
    fn poll_write(&mut self, cx: &mut Context<'_>, list: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        loop {
            while list.front().is_some_and(Bytes::is_empty) {
                list.pop_front();
            }
            if list.is_empty() {
                return Poll::Ready(Ok(()));
            }
            let mut slices = [IoSlice::new(&[]); PIECES_MAX];
            let pieces = list.len().min(PIECES_MAX);
            for (slice, piece) in slices.iter_mut().zip(list.iter()) {
                *slice = IoSlice::new(piece);
            }
            let mut written = ready!(self.half().poll_write_vectored(cx, &slices[..pieces]))?;
            if written == 0 {
                return Poll::Ready(Err(ErrorKind::WriteZero.into()));
            }
            while written > 0 {
                let first = list.front_mut().expect("no more was written than there is");
                if first.len() > written {
                    first.advance(written);
                    break;
                }
                written -= first.len();
                list.pop_front();
            }
        }
    }

    fn try_write(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match self.half().try_write_vectored(slices) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(0),
            written => written,
        }
    }

    #[cfg(target_os = "linux")]
    fn poll_send(&mut self, cx: &mut Context<'_>, part: &mut FilePart) -> Poll<io::Result<()>> {
        let shared = Arc::clone(&part.file).downcast::<Shared>().expect("a part that this arm's disk gave");
        let half = self.half.as_ref().expect("taken only when dropped");
        while part.len > 0 {
            ready!(half.as_ref().poll_write_ready(cx))?;
            let at = part.at;
            let len = part.len.min(SENT_MAX);
            if self.loading.is_none() && !shared.is_cached(at, len) {
                let shared = Arc::clone(&shared);
                self.loading = Some(tokio::task::spawn_blocking(move || shared.load(at, len)));
            }
            if let Some(loading) = &mut self.loading {
                ready!(Pin::new(loading).poll(cx))?;
                self.loading = None;
            }
            match half.as_ref().try_io(Interest::WRITABLE, || shared.send(half.as_ref(), at, len)) {
                Ok(sent) => {
                    part.at += sent as u64;
                    part.len -= sent;
                    if sent == SENT_MAX && part.len > 0 {
                        // A fast reader of a large part must not keep the thread.
                        ready!(pin!(tokio::task::yield_now()).poll(cx));
                    }
                }
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
        Poll::Ready(Ok(()))
    }

    fn shutdown(&mut self) {
        // On a socket this is one system call that never waits; an error means that the connection is gone already.
        drop(self.half().poll_shutdown(&mut Context::from_waker(Waker::noop())));
    }
}

#[expect(clippy::disallowed_types, reason = "this is where the seam's listeners come from")]
struct OsListener {
    /// One listener for each address. Invariant: not empty.
    listeners: Vec<tokio::net::TcpListener>,
    /// The connections from this process itself.
    inside: Option<UnboundedReceiver<Connection>>,
    /// The listener to ask first, so that none keeps the others waiting.
    next: usize,
    local: Address,
    blocks: Arc<Blocks>,
}

impl RawListener for OsListener {
    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Connection>> {
        if let Some(Poll::Ready(Some(connection))) = self.inside.as_mut().map(|inside| inside.poll_recv(cx)) {
            return Poll::Ready(Ok(connection));
        }
        for _ in 0..self.listeners.len() {
            let listener = &self.listeners[self.next];
            self.next = (self.next + 1) % self.listeners.len();
            if let Poll::Ready(accepted) = listener.poll_accept(cx) {
                let (stream, peer) = accepted?;
                let local = stream.local_addr()?;
                return Poll::Ready(connection(stream, local, peer, &self.blocks));
            }
        }
        Poll::Pending
    }

    fn local(&self) -> Address {
        self.local.clone()
    }
}
