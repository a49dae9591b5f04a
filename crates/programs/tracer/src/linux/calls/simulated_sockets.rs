//! The calls in which the program's end of a simulated socket must look like TCP; see [`crate::socket`].

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::unix::net::UnixStream;
use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::net::sockopt::{Timeout, set_socket_timeout, socket_timeout};

use crate::linux::calls::address::{decode_address, read_address, write_address};
use crate::linux::calls::call::{Action, Call};
use crate::linux::calls::streams::wait_until_ready;
use crate::linux::descriptor::{Stream, StreamKind};
use crate::linux::sys::page::SCRATCH_ADDRESS;
use crate::linux::sys::tracee::checked;
use crate::socket::{
    ConnectionAttempt, Endpoint, FILLER_BYTES, Listener, SharedSocket, Socket, SocketRequest, Status, prepare_pair,
};

/// Java reaches IPv4 addresses through IPv6 sockets.
pub const fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// The address in the family of another one.
fn in_family_of(other: SocketAddr, address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V4(ip) if other.is_ipv6() => SocketAddr::new(ip.to_ipv6_mapped().into(), address.port()),
        _ => address,
    }
}

/// On the real computer, only the ports of the job's simulated addresses are simulated.
pub fn bind(call: &mut Call<'_>) -> io::Result<Action> {
    let Some(stream) = call.stream(call.int(0))? else { return Ok(Action::Pass) };
    let Some(mut local) = decode_address(&read_address(call)?) else { return Ok(Action::Pass) };
    let loopback = SocketAddr::from((Ipv4Addr::LOCALHOST, local.port()));
    let is_simulated = stream.kind == StreamKind::Tcp && call.system.network.is_simulated(call.job, loopback);
    if !is_simulated && call.view().is_none() {
        return Ok(Action::Pass);
    }
    if stream.kind != StreamKind::Tcp {
        return Ok(Action::error(libc::EADDRNOTAVAIL));
    }

    if local.port() == 0 {
        local.set_port(call.system.network.take_local_port());
    }
    replace_socket(call, stream, local)?;
    Ok(Action::Return(0))
}

pub fn listen(call: &mut Call<'_>, socket: &SharedSocket) -> Action {
    let mut state = socket.lock();
    if let Some(stream) = take_bound(&mut state, Status::Listening(VecDeque::new())) {
        let endpoint = Endpoint { stream, socket: socket.clone() };
        request(call, SocketRequest::Listen(Listener { job: call.job, port: state.local.port(), endpoint }));
    }
    Action::Return(0)
}

pub fn connect(call: &mut Call<'_>, mut stream: Rc<Stream>, to: SocketAddr) -> io::Result<Action> {
    if stream.simulated.get().is_none() {
        let ip = call.view().map_or(to.ip(), |view| view.machine.address.into());
        let local = in_family_of(to, SocketAddr::new(ip, call.system.network.take_local_port()));
        stream = replace_socket(call, stream, local)?;
    }
    let socket = stream.simulated.get().expect("a simulated socket").clone();
    let mut state = socket.lock();

    let mut in_progress = libc::EALREADY;
    if let Some(of_caller) = take_bound(&mut state, Status::Connecting) {
        state.peer = Some(to);
        rustix::io::write(&stream.copy, &[0; FILLER_BYTES])?;
        let endpoint = Some(Endpoint { stream: of_caller, socket: socket.clone() });
        request(call, SocketRequest::Connect(ConnectionAttempt { job: call.job, to: canonical(to), endpoint }));
        in_progress = libc::EINPROGRESS;
    }

    match state.status {
        Status::Connecting if stream.is_blocking()? => match wait_until_ready(call, stream, PollFlags::OUT)? {
            Some(blocked @ Action::Block(_)) => Ok(blocked),
            Some(Action::Pass) => Ok(Action::error(libc::EINTR)),
            _ => Ok(Action::error(libc::EINPROGRESS)),
        },
        Status::Connecting => Ok(Action::error(in_progress)),
        Status::Connected => Ok(Action::Return(0)),
        _ => Ok(Action::error(state.take_error().unwrap_or(libc::ECONNABORTED))),
    }
}

fn request(call: &mut Call<'_>, request: SocketRequest) {
    call.system.network.requests.push(request);
    call.system.has_output = true;
}

/// If the socket is only bound, gives it the next status and returns the caller's end.
fn take_bound(socket: &mut Socket, next: Status) -> Option<UnixStream> {
    match std::mem::replace(&mut socket.status, next) {
        Status::Bound(of_caller) => Some(of_caller),
        other => {
            socket.status = other;
            None
        }
    }
}

/// Puts one end of a new pair in the place of the call's TCP socket, and returns that end.
fn replace_socket(call: &mut Call<'_>, tcp: Rc<Stream>, local: SocketAddr) -> io::Result<Rc<Stream>> {
    let fd = call.int(0);
    let registrations = find_registrations(call, fd);
    let timeouts = [Timeout::Recv, Timeout::Send].map(|kind| (kind, socket_timeout(&tcp.copy, kind).unwrap_or(None)));
    let is_blocking = tcp.is_blocking()?;
    drop(tcp);
    call.own_process().descriptors.remove(&fd);

    let closes_on_exec = call.inject(libc::SYS_fcntl, &[fd as u64, libc::F_GETFD as u64])? != 0;
    checked(call.inject(libc::SYS_socketpair, &[libc::AF_UNIX as u64, libc::SOCK_STREAM as u64, 0, SCRATCH_ADDRESS])?)?;
    let own = call.tracee.read_int(SCRATCH_ADDRESS)?;
    let other = call.tracee.read_int(SCRATCH_ADDRESS + 4)?;
    let pid = call.own_process().pid;
    let of_caller = UnixStream::from(call.system.mailbox.copy(call.tracee, pid, &mut call.system.reports, other)?);
    call.inject(libc::SYS_dup3, &[own as u64, fd as u64, if closes_on_exec { libc::O_CLOEXEC as u64 } else { 0 }])?;
    call.inject(libc::SYS_close, &[own as u64])?;
    call.inject(libc::SYS_close, &[other as u64])?;

    let stream = call.stream(fd)?.ok_or_else(|| io::Error::other("a socket has vanished"))?;
    prepare_pair(&of_caller, &stream.copy)?;
    rustix::io::ioctl_fionbio(&stream.copy, !is_blocking)?;
    for (kind, timeout) in timeouts {
        set_socket_timeout(&stream.copy, kind, timeout)?;
    }
    for Registration { epoll, event } in registrations {
        call.tracee.write(SCRATCH_ADDRESS, &event)?;
        call.inject(libc::SYS_epoll_ctl, &[epoll as u64, libc::EPOLL_CTL_ADD as u64, fd as u64, SCRATCH_ADDRESS])?;
    }

    attach(call, &stream, SharedSocket::new(Socket { local, peer: None, status: Status::Bound(of_caller) }))?;
    Ok(stream)
}

fn attach(call: &mut Call<'_>, stream: &Stream, socket: SharedSocket) -> io::Result<()> {
    call.system.network.add_simulated(stream.inode()?, &socket);
    _ = stream.simulated.set(socket);
    Ok(())
}

/// A socket's entry in an epoll instance.
struct Registration {
    epoll: i32,
    /// An `epoll_event`.
    event: Vec<u8>,
}

/// Some libraries, such as Netty, register a socket before they connect it.
fn find_registrations(call: &mut Call<'_>, fd: i32) -> Vec<Registration> {
    let tid = call.tracee.tid;
    let mut registrations = Vec::new();
    for &epoll in &call.own_process().epolls {
        for line in std::fs::read_to_string(format!("/proc/{tid}/fdinfo/{epoll}")).unwrap_or_default().lines() {
            if let ["tfd:", target, "events:", events, "data:", data, ..] = Vec::from_iter(line.split_whitespace())[..]
                && target.parse() == Ok(fd)
                && let (Ok(events), Ok(data)) = (u32::from_str_radix(events, 16), u64::from_str_radix(data, 16))
            {
                let event = [&events.to_ne_bytes()[..], &data.to_ne_bytes()].concat();
                registrations.push(Registration { epoll, event });
            }
        }
    }
    registrations
}

/// `epoll_create` and `epoll_create1`.
pub(crate) fn create_epoll(call: &mut Call<'_>) -> io::Result<Action> {
    let arguments = call.arguments;
    let fd = call.inject(call.number, &arguments)?;
    if fd >= 0 {
        call.own_process().epolls.insert(fd as i32);
    }
    Ok(Action::Return(fd))
}

/// Receives the descriptor that [`Listener::connect`] has sent.
pub fn accept(call: &mut Call<'_>, listener: &SharedSocket) -> io::Result<Action> {
    let accepted = match &mut listener.lock().status {
        Status::Listening(backlog) => backlog.pop_front(),
        _ => return Ok(Action::error(libc::EINVAL)),
    };
    let Some(socket) = accepted else { return Ok(Action::error(libc::EAGAIN)) };

    let buffer = SCRATCH_ADDRESS + size_of::<libc::msghdr>() as u64;
    let control = buffer + size_of::<libc::iovec>() as u64;
    let descriptor = control + size_of::<libc::cmsghdr>() as u64;
    let byte = descriptor + 8;
    call.tracee.write_words(SCRATCH_ADDRESS, [0, 0, buffer, 1, control, byte - control, 0])?;
    call.tracee.write_words(buffer, [byte, 1])?;
    call.tracee.write_words(descriptor, [u64::MAX])?;
    let flags = if call.number == libc::SYS_accept4 { call.int(3) } else { 0 };
    let on_exec = if flags & libc::SOCK_CLOEXEC != 0 { libc::MSG_CMSG_CLOEXEC } else { 0 };
    call.inject(libc::SYS_recvmsg, &[call.arguments[0], SCRATCH_ADDRESS, (libc::MSG_DONTWAIT | on_exec) as u64])?;

    let fd = call.tracee.read_int(descriptor)?;
    let Some(stream) = call.stream(fd)? else { return Ok(Action::error(libc::EMFILE)) };
    rustix::io::ioctl_fionbio(&stream.copy, flags & libc::SOCK_NONBLOCK != 0)?;
    if let Some(peer) = peer_of(&socket.lock()) {
        write_address(call, peer)?;
    }
    attach(call, &stream, socket)?;
    Ok(Action::Return(fd.into()))
}

fn peer_of(socket: &Socket) -> Option<SocketAddr> {
    let peer = in_family_of(socket.local, socket.peer?);
    matches!(socket.status, Status::Connected).then_some(peer)
}

fn socket_of(call: &mut Call<'_>) -> io::Result<Option<SharedSocket>> {
    Ok(call.stream(call.int(0))?.and_then(|stream| stream.simulated.get().cloned()))
}

/// `getpeername` and `getsockname`.
pub(crate) fn get_address(call: &mut Call<'_>) -> io::Result<Action> {
    let Some(socket) = socket_of(call)? else { return Ok(Action::Pass) };
    let socket = socket.lock();
    let address = if call.number == libc::SYS_getsockname { Some(socket.local) } else { peer_of(&socket) };
    let Some(address) = address else { return Ok(Action::error(libc::ENOTCONN)) };
    write_address(call, address)?;
    Ok(Action::Return(0))
}

pub(crate) fn getsockopt(call: &mut Call<'_>) -> io::Result<Action> {
    let Some(socket) = socket_of(call)? else { return Ok(Action::Pass) };
    let mut socket = socket.lock();
    let value = match (call.int(1), call.int(2)) {
        (libc::SOL_SOCKET, libc::SO_ERROR) => socket.take_error().unwrap_or(0),
        (libc::SOL_SOCKET, libc::SO_DOMAIN) if socket.local.is_ipv6() => libc::AF_INET6,
        (libc::SOL_SOCKET, libc::SO_DOMAIN) => libc::AF_INET,
        (libc::SOL_SOCKET, libc::SO_PROTOCOL) => libc::IPPROTO_TCP,
        (libc::SOL_SOCKET, _) => return Ok(Action::Pass),
        (libc::IPPROTO_TCP, libc::TCP_NODELAY) => 1,
        _ => 0,
    };

    let [.., buffer, length, _] = call.arguments;
    let size = size_of::<i32>().min(call.tracee.read_int(length)? as usize);
    call.tracee.write(buffer, &value.to_ne_bytes()[..size])?;
    call.tracee.write(length, &(size as u32).to_ne_bytes())?;
    Ok(Action::Return(0))
}
