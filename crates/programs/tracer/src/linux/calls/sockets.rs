//! Opening connections. The calls on simulated sockets go on in [`simulated_sockets`].

use std::io;
use std::net::SocketAddr;
use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::Errno;
use rustix::net::{SocketAddrUnix, getsockname, sockopt};

use crate::interface::Leak;
use crate::linux::calls::address::{decode_address, read_address};
use crate::linux::calls::call::{Action, CONNECT_COST, Call, IO_COST};
use crate::linux::calls::simulated_sockets;
use crate::linux::calls::streams::wait_until_ready;
use crate::linux::descriptor::{Stream, StreamKind};
use crate::linux::network::Endpoint;

pub fn connect(call: &mut Call<'_>) -> io::Result<Action> {
    let Some(stream) = call.stream(call.int(0))? else { return Ok(Action::Pass) };
    let address = read_address(call)?;
    let has_machine = call.view().is_some();
    // The network of a machine takes its own time.
    call.charge(if has_machine { IO_COST } else { CONNECT_COST });

    if let Some(to) = decode_address(&address) {
        let is_simulated = has_machine || call.system.network.is_simulated(call.job, simulated_sockets::canonical(to));
        if stream.simulated.get().is_some() || is_simulated && stream.kind == StreamKind::Tcp {
            return simulated_sockets::connect(call, stream, to);
        }
        if has_machine {
            return Ok(Action::error(libc::ENETUNREACH));
        }
    }
    match (stream.kind, decode_address(&address)) {
        (StreamKind::Tcp, Some(address)) => connect_tcp(call, stream, address),
        // The services of the real computer, such as nscd, do not exist on a machine.
        (_, None) if has_machine && !has_traced_listener(call, &address) => Ok(Action::error(libc::ENOENT)),
        (StreamKind::UnixStream, _) => connect_unix(call, &stream, &address),
        _ => Ok(Action::Pass),
    }
}

/// The tracer connects its own copy of the socket.
fn connect_tcp(call: &mut Call<'_>, stream: Rc<Stream>, address: SocketAddr) -> io::Result<Action> {
    if call.wake().is_none() {
        let result = stream.without_blocking(|| rustix::net::connect(&stream.copy, &address))?;
        if result != Err(Errno::INPROGRESS) {
            return Ok(action_of(result));
        }

        call.system.has_output = true;
        if !stream.events(PollFlags::OUT)?.contains(PollFlags::ERR) {
            let is_local = getsockname(&stream.copy).and_then(SocketAddr::try_from)?.ip() == address.ip();
            let is_local = is_local || address.ip().to_canonical().is_loopback() || address.ip().is_unspecified();
            note_peer(call, &stream, is_local.then_some(Endpoint::Port(address.port())), &address.to_string());
        }
        if !stream.is_blocking()? {
            return Ok(Action::error(libc::EINPROGRESS));
        }
    }

    Ok(match wait_until_ready(call, Rc::clone(&stream), PollFlags::OUT)? {
        None => action_of(sockopt::socket_error(&stream.copy)?),
        Some(Action::Pass) => Action::error(libc::EINTR),
        Some(Action::Return(_)) => Action::error(libc::EINPROGRESS),
        Some(blocked) => blocked,
    })
}

/// The process connects by itself, because the path may be relative and the peer sees its credentials.
fn connect_unix(call: &mut Call<'_>, stream: &Rc<Stream>, address: &[u8]) -> io::Result<Action> {
    let arguments = call.arguments;
    let result = stream.without_blocking(|| call.inject(libc::SYS_connect, &arguments))??;
    if result == -i64::from(libc::EAGAIN) {
        // The listener's backlog is full.
        return Ok(Action::Pass);
    }

    if result == 0 {
        let name = unix_name(address);
        note_peer(call, stream, Some(Endpoint::Path(name.to_vec())), &String::from_utf8_lossy(name));
    }
    Ok(Action::Return(result))
}

fn has_traced_listener(call: &Call<'_>, address: &[u8]) -> bool {
    call.system.network.listeners.contains_key(&Endpoint::Path(unix_name(address).to_vec()))
}

/// The name in a `sockaddr_un`. Only an abstract name can contain zero bytes.
fn unix_name(address: &[u8]) -> &[u8] {
    let name = address.get(size_of::<libc::sa_family_t>()..).unwrap_or_default();
    let length = name.iter().position(|byte| *byte == 0).filter(|end| *end > 0).unwrap_or(name.len());
    &name[..length]
}

fn note_peer(call: &mut Call<'_>, stream: &Rc<Stream>, endpoint: Option<Endpoint>, address: &str) {
    if let Some(unaccepted) = endpoint.and_then(|endpoint| call.system.network.listeners.get_mut(&endpoint)) {
        *unaccepted += 1;
    } else {
        call.system.network.add_outside(stream);
        call.system.count_leak(Leak::Peer(address.to_owned()));
    }
}

pub fn listen(call: &mut Call<'_>) -> io::Result<Action> {
    let Some(stream) = call.stream(call.int(0))? else { return Ok(Action::Pass) };
    if let Some(socket) = stream.simulated.get() {
        return Ok(simulated_sockets::listen(call, socket));
    }
    if stream.kind == StreamKind::Tcp && call.view().is_some() {
        return Ok(Action::error(libc::EDESTADDRREQ));
    }

    // An unbound socket has a port only afterwards.
    let arguments = call.arguments;
    let result = call.inject(libc::SYS_listen, &arguments)?;
    if result == 0
        && let Some(endpoint) = endpoint_of(&stream)
    {
        call.system.network.listeners.insert(endpoint, 0);
    }
    Ok(Action::Return(result))
}

pub fn accept(call: &mut Call<'_>) -> io::Result<Action> {
    let Some(listener) = call.stream(call.int(0))? else { return Ok(Action::Pass) };
    call.charge(IO_COST);
    if listener.is_blocking()?
        && let Some(action) = wait_until_ready(call, Rc::clone(&listener), PollFlags::IN)?
    {
        return Ok(action);
    }
    if let Some(socket) = listener.simulated.get() {
        return simulated_sockets::accept(call, socket);
    }

    let arguments = call.arguments;
    let result = call.inject(call.number, &arguments)?;
    if result >= 0 {
        match endpoint_of(&listener).and_then(|endpoint| call.system.network.listeners.get_mut(&endpoint)) {
            Some(unaccepted @ 1..) => *unaccepted -= 1,
            _ => {
                call.system.count_leak(Leak::IncomingConnection);
                if let Some(stream) = call.stream(result as i32)? {
                    call.system.network.add_outside(&stream);
                }
            }
        }
    }
    Ok(Action::Return(result))
}

/// A program must neither turn Nagle's algorithm back on, nor change the buffers of a simulated socket.
pub(crate) fn setsockopt(call: &mut Call<'_>) -> io::Result<Action> {
    let Some(stream) = call.stream(call.int(0))? else { return Ok(Action::Pass) };
    let is_ignored = match (call.int(1), call.int(2)) {
        (libc::SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => false,
        (libc::IPPROTO_TCP, libc::TCP_NODELAY | libc::TCP_CORK) if stream.kind == StreamKind::Tcp => true,
        _ => stream.simulated.get().is_some(),
    };
    Ok(if is_ignored { Action::Return(0) } else { Action::Pass })
}

fn action_of(result: Result<(), Errno>) -> Action {
    result.map_or_else(|error| Action::error(error.raw_os_error()), |()| Action::Return(0))
}

fn endpoint_of(listener: &Stream) -> Option<Endpoint> {
    let address = getsockname(&listener.copy).ok()?;
    if listener.kind == StreamKind::Tcp {
        return Some(Endpoint::Port(SocketAddr::try_from(address).ok()?.port()));
    }
    let address = SocketAddrUnix::try_from(address).ok()?;
    match address.abstract_name() {
        Some(name) => Some(Endpoint::Path([&[0], name].concat())),
        None => Some(Endpoint::Path(address.path_bytes()?.to_vec())),
    }
}
