//! Carries the sockets of a node's process over the connections of its simulated host.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::sync::{Arc, Mutex};

use futures_util::future::{Either, select};
use protocol::Bytes;
use runtime::{Address, Connection, Env, ReadHalf, WriteHalf, lock};
use rustix::event::PollFlags;
use scenario::node::{CONTROLLER_PORT, PORT};
use tracer::driver::{self, Transfer};
use tracer::{ConnectionAttempt, Endpoint, Listener};

use crate::addresses::Addresses;
use crate::framing::{Framing, Role};
use crate::wakers::Wakers;

/// The most that the relay takes from the network before the process has read it.
const RECEIVE_BYTES: usize = 64 << 10;

/// What the relays of all hosts share.
pub(crate) struct Relays {
    pub addresses: Addresses,
    pub wakers: Wakers,
    /// A checksum of all bytes that the processes have sent.
    pub checksum: AtomicU32,
    pub responses: AtomicU64,
}

struct Socket(Endpoint);

impl AsFd for Socket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.stream().as_fd()
    }
}

impl Relays {
    /// Accepts connections for a process until it closes its port.
    pub async fn listen(self: Arc<Self>, env: Env, listener: Listener) {
        let Ok(mut port) = env.listen(Address::new("", listener.port)).await else { return };
        let listener = Arc::new(listener);
        let mut closed = pin!(self.wakers.wait(listener.clone(), PollFlags::IN));
        while let Either::Left((Ok(connection), _)) = select(pin!(port.accept()), &mut closed).await {
            let peer = SocketAddr::from((self.addresses.ip_of(&connection.peer.host), connection.peer.port));
            if let Ok(endpoint) = listener.connect(peer) {
                let framing = Framing::new(Role::Server, is_kafka_port(listener.port));
                env.spawn_detached("relay", Arc::clone(&self).carry(env.clone(), connection, endpoint, framing));
            }
        }
    }

    /// Connects for a process, unless it gives up first.
    pub async fn connect(self: Arc<Self>, env: Env, attempt: ConnectionAttempt) {
        let Some(to) = self.addresses.in_world(attempt.to) else { return };
        let framing = Framing::new(Role::Client, is_kafka_port(to.port));
        let attempt = Arc::new(attempt);
        let connected = {
            let abandoned = pin!(self.wakers.wait(attempt.clone(), PollFlags::empty()));
            let Either::Left((connected, _)) = select(pin!(env.connect(to)), abandoned).await else { return };
            connected
        };

        let attempt = Arc::into_inner(attempt).expect("the wait has ended");
        match connected {
            Ok(connection) => self.carry(env, connection, attempt.accept(), framing).await,
            Err(error) if error.kind() == ErrorKind::TimedOut => attempt.time_out(),
            Err(_) => drop(attempt),
        }
    }

    async fn carry(self: Arc<Self>, env: Env, connection: Connection, endpoint: Endpoint, framing: Framing) {
        let Connection { mut reader, mut writer, .. } = connection;
        let socket = Arc::new(Socket(endpoint));
        let framing = Mutex::new(framing);
        let sending = pin!(self.send(&env, &socket, &framing, &mut writer));
        let receiving = pin!(self.receive(&socket, &framing, &mut reader));

        let ended = match select(sending, receiving).await {
            Either::Left((ended, _)) => ended,
            // The peer may still read what the process sends.
            Either::Right((Ok(()), sending)) => sending.await,
            Either::Right((reset, _)) => reset,
        };
        if ended.is_err() {
            socket.0.reset_on_close();
        }
    }

    /// Returns when the process has closed its socket, or with an error if the connection is reset.
    async fn send(
        &self,
        env: &Env,
        socket: &Arc<Socket>,
        framing: &Mutex<Framing>,
        writer: &mut WriteHalf,
    ) -> io::Result<()> {
        loop {
            self.wakers.wait(socket.clone(), PollFlags::IN).await;
            // The process reads its clock without the world's knowledge. This makes a fault of that clock count as hit.
            env.now();
            let mut bytes = vec![0; rustix::io::ioctl_fionread(&**socket)?.max(1) as usize];
            match driver::receive(&**socket, &mut bytes) {
                Transfer::Done(length) => bytes.truncate(length),
                Transfer::Blocked => continue,
                Transfer::Closed => break,
            }

            self.checksum.store(crc32c::crc32c_append(self.checksum.load(Relaxed), &bytes), Relaxed);
            lock(framing).send(Bytes::from(bytes));
            loop {
                let Some(frame) = lock(framing).take_next(&mut *writer.0) else { break };
                self.responses.fetch_add(u64::from(lock(framing).role == Role::Server), Relaxed);
                writer.write_chunks(frame).await?;
            }
        }

        let rest = lock(framing).take_rest(&mut *writer.0);
        writer.write_chunks(rest.unwrap_or_default()).await
    }

    /// Returns when either end has closed the connection, or with an error if the connection is reset.
    async fn receive(&self, socket: &Arc<Socket>, framing: &Mutex<Framing>, reader: &mut ReadHalf) -> io::Result<()> {
        let mut pieces = VecDeque::new();
        while reader.read(&mut pieces, RECEIVE_BYTES).await? > 0 {
            for piece in &pieces {
                lock(framing).receive(piece);
            }
            while !pieces.is_empty() {
                match driver::send(&**socket, &pieces) {
                    Transfer::Done(written) => advance(&mut pieces, written),
                    Transfer::Blocked => self.wakers.wait(socket.clone(), PollFlags::OUT).await,
                    Transfer::Closed => return Ok(()),
                }
            }
        }
        drop(socket.0.stream().shutdown(std::net::Shutdown::Write));
        Ok(())
    }
}

fn advance(pieces: &mut VecDeque<Bytes>, mut count: usize) {
    while let Some(piece) = pieces.pop_front() {
        if piece.len() > count {
            return pieces.push_front(piece.slice(count..));
        }
        count -= piece.len();
    }
}

const fn is_kafka_port(port: u16) -> bool {
    port == PORT || port == CONTROLLER_PORT
}
