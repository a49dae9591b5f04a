//! The port at which a program listens: a supporting program, or a service that takes HTTP requests.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use socket2::{Domain, Socket, Type};
use tracer::Listener;

use crate::connection::Transport;

/// A connection on loopback is accepted or refused at once, unless the server's backlog is full.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(100);
/// Where simulated connections come from.
const CLIENT_PORT: u16 = 39_999;

pub(super) enum Server {
    Real {
        port: u16,
        /// Keeps the kernel from giving the port to another process while the program is down. Only Linux lets a server
        /// with `SO_REUSEADDR` listen beside such a socket.
        _placeholder: Option<Socket>,
    },
    Simulated {
        port: u16,
        /// A program may listen at several addresses, and again after a restart.
        listeners: Vec<Listener>,
    },
}

impl Server {
    /// Finds a free port.
    pub fn reserve() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&loopback(0).into())?;
        socket.set_reuse_address(true)?;
        let port = socket.local_addr()?.as_socket().expect("an IPv4 socket").port();
        Ok(Self::Real { port, _placeholder: cfg!(target_os = "linux").then_some(socket) })
    }

    pub const fn port(&self) -> u16 {
        match self {
            Self::Real { port, .. } | Self::Simulated { port, .. } => *port,
        }
    }

    pub fn add_listener(&mut self, listener: Listener) {
        if let Self::Simulated { listeners, .. } = self {
            listeners.retain(|known| !known.is_closed());
            listeners.push(listener);
        }
    }

    /// `None` if the program does not listen now.
    pub fn connect(&self) -> Option<Transport> {
        match self {
            Self::Real { port, .. } => connect_tcp(*port).ok().map(Transport::Tcp),
            Self::Simulated { listeners, .. } => {
                listeners.iter().find_map(|it| it.connect(loopback(CLIENT_PORT)).ok()).map(Transport::Simulated)
            }
        }
    }
}

fn connect_tcp(port: u16) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.connect_timeout(&loopback(port).into(), CONNECT_TIMEOUT)?;
    socket.set_nonblocking(true)?;
    socket.set_tcp_nodelay(true)?;
    Ok(socket)
}

pub(super) fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}
