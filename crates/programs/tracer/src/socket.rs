//! The caller's ends of simulated TCP sockets.
//!
//! When a program connects to a simulated address, or binds a port of a simulated machine, the tracer replaces its
//! socket with one end of a pair of Unix sockets. The caller gets the other end. No port is bound, and no timer of the
//! kernel runs. Reading, writing, `sendfile`, `epoll` and `fork` remain the kernel's, so they need no emulation.
//!
//! These types can be used without the tracer, but [`crate::Tracer::note_input`] must follow.

use std::collections::VecDeque;
use std::io::{self, IoSlice, Read};
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::io::Errno;
use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg, sockopt};

use crate::interface::Job;

/// The send buffer of both ends. Linux doubles it. It is below the default limit, so every machine grants it.
const BUFFER_BYTES: usize = 100 << 10;
/// A Unix socket is not writable while a quarter of its buffer is in use. So many bytes therefore make it look like a
/// TCP socket that is still connecting.
pub(crate) const FILLER_BYTES: usize = 56 << 10;

/// What a program has asked of the network.
pub enum SocketRequest {
    Connect(ConnectionAttempt),
    Listen(Listener),
}

impl SocketRequest {
    pub const fn job(&self) -> Job {
        match self {
            Self::Connect(attempt) => attempt.job,
            Self::Listen(listener) => listener.job,
        }
    }
}

#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), allow(dead_code, reason = "the tracer sets these"))]
pub(crate) enum Status {
    /// With the end that the caller gets later.
    Bound(UnixStream),
    /// With the connections that the program has yet to accept.
    Listening(VecDeque<SharedSocket>),
    Connecting,
    Connected,
    /// The program gets this error once.
    Failed(Errno),
    Closed,
}

/// What the kernel does not know about a simulated socket.
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), allow(dead_code, reason = "the tracer reads these"))]
pub(crate) struct Socket {
    pub local: SocketAddr,
    pub peer: Option<SocketAddr>,
    pub status: Status,
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
impl Socket {
    /// The error that the program has yet to get.
    pub fn take_error(&mut self) -> Option<i32> {
        let Status::Failed(error) = self.status else { return None };
        self.status = Status::Closed;
        Some(error.raw_os_error())
    }
}

#[derive(Clone)]
pub(crate) struct SharedSocket(pub Arc<Mutex<Socket>>);

impl SharedSocket {
    pub fn new(socket: Socket) -> Self {
        Self(Arc::new(Mutex::new(socket)))
    }

    pub fn lock(&self) -> MutexGuard<'_, Socket> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sets the buffers of a new pair, and keeps the caller's end from blocking.
pub(crate) fn prepare_pair(of_caller: &UnixStream, of_program: impl AsFd) -> io::Result<()> {
    sockopt::set_socket_send_buffer_size(of_program, BUFFER_BYTES)?;
    sockopt::set_socket_send_buffer_size(of_caller, BUFFER_BYTES)?;
    of_caller.set_nonblocking(true)
}

/// The caller's end of a connection. It never blocks. Dropping it closes the connection.
pub struct Endpoint {
    pub(crate) stream: UnixStream,
    pub(crate) socket: SharedSocket,
}

impl Endpoint {
    pub const fn stream(&self) -> &UnixStream {
        &self.stream
    }

    /// Once this end is dropped, the program reads ECONNRESET instead of the end of the stream.
    pub fn reset_on_close(&self) {
        self.socket.lock().status = Status::Failed(Errno::CONNRESET);
    }
}

/// A program waits for the answer to its SYN. Dropping the attempt refuses the connection.
pub struct ConnectionAttempt {
    pub job: Job,
    /// An IPv4 address also if the program has used an IPv6 socket for it.
    pub to: SocketAddr,
    pub(crate) endpoint: Option<Endpoint>,
}

impl ConnectionAttempt {
    pub fn accept(mut self) -> Endpoint {
        let endpoint = self.endpoint.take().expect("an attempt has one outcome");
        // The filler was written at once, and stays readable even if the program has given up.
        _ = io::copy(&mut (&endpoint.stream).take(FILLER_BYTES as u64), &mut io::sink());
        endpoint.socket.lock().status = Status::Connected;
        endpoint
    }

    pub fn time_out(mut self) {
        self.fail(Errno::TIMEDOUT);
    }

    /// Whether the program has closed its socket.
    pub fn is_abandoned(&self) -> bool {
        self.endpoint.as_ref().is_none_or(|endpoint| has_hung_up(&endpoint.stream))
    }

    fn fail(&mut self, error: Errno) {
        if let Some(endpoint) = self.endpoint.take() {
            endpoint.socket.lock().status = Status::Failed(error);
        }
    }
}

impl Drop for ConnectionAttempt {
    fn drop(&mut self) {
        self.fail(Errno::CONNREFUSED);
    }
}

impl AsFd for ConnectionAttempt {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.endpoint.as_ref().expect("an attempt without an outcome").stream.as_fd()
    }
}

/// A port at which a program listens. Its descriptor becomes readable when the program closes the port.
pub struct Listener {
    pub job: Job,
    pub port: u16,
    pub(crate) endpoint: Endpoint,
}

impl Listener {
    /// Adds a connection to the program's backlog. Fails if that is full, or if the port is closed.
    pub fn connect(&self, from: SocketAddr) -> io::Result<Endpoint> {
        let (stream, of_program) = UnixStream::pair()?;
        prepare_pair(&stream, &of_program)?;

        // The program's end travels as a message, which also makes the listening socket readable.
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        let descriptors = [of_program.as_fd()];
        control.push(SendAncillaryMessage::ScmRights(&descriptors));
        sendmsg(&self.endpoint.stream, &[IoSlice::new(&[0])], &mut control, SendFlags::empty())?;

        let mut listening = self.endpoint.socket.lock();
        let socket = SharedSocket::new(Socket { local: listening.local, peer: Some(from), status: Status::Connected });
        if let Status::Listening(backlog) = &mut listening.status {
            backlog.push_back(socket.clone());
        }
        Ok(Endpoint { stream, socket })
    }

    pub fn is_closed(&self) -> bool {
        has_hung_up(&self.endpoint.stream)
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.endpoint.stream.as_fd()
    }
}

fn has_hung_up(stream: &UnixStream) -> bool {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    let mut polled = [PollFd::new(stream, PollFlags::empty())];
    poll(&mut polled, Some(&Timespec::default())).is_ok_and(|events| events > 0)
}
