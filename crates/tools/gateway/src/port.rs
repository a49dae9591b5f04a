//! A port, by default on loopback, that can refuse connections, or be silent, and keeps its number meanwhile.
//!
//! That needs Linux, and on recent kernels silence needs a privilege. Otherwise the port accepts, and the relay then
//! resets or holds the connection.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::fd::{AsFd, BorrowedFd};

use program_host::PortState;
use socket2::{Domain, Socket, Type};

const BACKLOG: i32 = 128;

pub struct Port {
    socket: Socket,
    address: SocketAddr,
    state: PortState,
    /// Whether it drops SYNs while it is silent.
    #[cfg(target_os = "linux")]
    has_filter: bool,
}

impl Port {
    pub fn open() -> io::Result<Self> {
        let mut attempts = 0;
        loop {
            // A socket keeps its port after `shutdown` only if it has asked for that very number.
            let free: SocketAddr = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
            attempts += 1;
            match Self::bind(Socket::new(Domain::IPV4, Type::STREAM, None)?, free) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse && attempts < 100 => {}
                bound => return bound,
            }
        }
    }

    /// A port that a user has chosen. The connections of an earlier process may still be in the kernel.
    pub(crate) fn open_at(address: SocketAddr) -> io::Result<Self> {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        Self::bind(socket, address)
    }

    fn bind(socket: Socket, address: SocketAddr) -> io::Result<Self> {
        socket.bind(&address.into())?;
        listen(&socket)?;
        socket.set_nonblocking(true)?;
        Ok(Self {
            socket,
            address,
            state: PortState::Open,
            #[cfg(target_os = "linux")]
            has_filter: false,
        })
    }

    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn is_listening(&self) -> bool {
        self.state != PortState::Refusing
    }

    /// The next connection, if one is there.
    pub fn accept(&self) -> io::Result<Option<Socket>> {
        let socket = match self.socket.accept() {
            Ok((socket, _)) => socket,
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::ConnectionAborted) => {
                return Ok(None);
            }
            Err(error) => return Err(error),
        };
        socket.set_nonblocking(true)?;
        socket.set_tcp_nodelay(true)?;
        Ok(Some(socket))
    }

    #[cfg(target_os = "linux")]
    pub fn set(&mut self, state: PortState) -> io::Result<()> {
        if state == self.state {
            return Ok(());
        }
        match self.state {
            PortState::Refusing => listen(&self.socket)?,
            PortState::Silent if self.has_filter => self.socket.detach_filter()?,
            _ => {}
        }
        match state {
            PortState::Refusing => {
                self.socket.set_reuse_address(false)?;
                self.socket.shutdown(std::net::Shutdown::Read)?;
            }
            PortState::Silent => {
                self.has_filter = match self.socket.attach_filter(&DROP_SYN) {
                    Err(error) if error.kind() == io::ErrorKind::PermissionDenied => false,
                    attached => attached.map(|()| true)?,
                };
            }
            PortState::Open => {}
        }
        self.state = state;
        Ok(())
    }

    #[cfg(not(target_os = "linux"))]
    pub fn set(&mut self, _state: PortState) -> io::Result<()> {
        Ok(())
    }
}

/// Without `SO_REUSEADDR` the connections that it has accepted earlier would keep a socket from listening again.
fn listen(socket: &Socket) -> io::Result<()> {
    socket.set_reuse_address(true)?;
    socket.listen(BACKLOG)
}

/// A socket filter that drops SYNs. It keeps all else, since a connection may inherit it from the listener.
#[cfg(target_os = "linux")]
const DROP_SYN: [socket2::SockFilter; 4] = {
    use socket2::SockFilter;
    const LOAD_BYTE: u16 = 0x30;
    const JUMP_IF_SET: u16 = 0x45;
    const KEEP_BYTES: u16 = 0x06;
    const TCP_FLAGS: u32 = 13;
    const SYN: u32 = 0x02;
    [
        SockFilter::new(LOAD_BYTE, 0, 0, TCP_FLAGS),
        SockFilter::new(JUMP_IF_SET, 0, 1, SYN),
        SockFilter::new(KEEP_BYTES, 0, 0, 0),
        SockFilter::new(KEEP_BYTES, 0, 0, u32::MAX),
    ]
};

impl AsFd for Port {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::TcpStream;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_port_refuses_or_is_silent_and_keeps_its_number() {
        let mut port = Port::open().expect("a port");
        let address = port.address;
        let attempt =
            |wait_ms| TcpStream::connect_timeout(&address, Duration::from_millis(wait_ms)).map_err(|it| it.kind());
        for _ in 0..3 {
            port.set(PortState::Refusing).expect("it refuses");
            assert_eq!(attempt(10_000).err(), Some(io::ErrorKind::ConnectionRefused));
            assert!(TcpListener::bind(address).is_err(), "nobody else gets the number");
            port.set(PortState::Silent).expect("it is silent");
            if port.has_filter {
                assert_eq!(attempt(50).err(), Some(io::ErrorKind::TimedOut));
            } else {
                let _client = attempt(10_000).expect("a connection for the relay to hold");
                assert!(port.accept().expect("no error").is_some());
            }
            port.set(PortState::Open).expect("it listens");
            let _client = attempt(10_000).expect("a connection");
            // The server's end closes first, and so stays in the kernel.
            assert!(port.accept().expect("no error").is_some());
        }
    }
}
