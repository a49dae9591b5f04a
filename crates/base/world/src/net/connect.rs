//! The listen, accept and connect operations of a process.
//!
//! Connecting takes the client one round trip, and the listener gets the connection half a round trip later. If a SYN
//! is lost or finds the backlog full, it is retransmitted with backoff.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use runtime::{Address, Connection, RawListener};

use crate::executor::BoxFuture;
use crate::heap::Scheduled;
use crate::host::process_ended_error;
use crate::ids::HostId;
use crate::inner::Inner;
use crate::net::ids::AttemptId;
use crate::net::ports::{Attempt, Listening, free_port};
use crate::net::stream::connection;
use crate::world::World;

/// Opens a listener for the process with this start number.
pub(crate) fn listen(world: &World, host: HostId, start: u32, at: &Address) -> io::Result<Box<dyn RawListener>> {
    world.with(|inner| {
        if !inner.is_running(host, start) {
            return Err(process_ended_error());
        }
        inner.check_descriptors(host)?;

        let state = inner.host_mut(host);
        let is_wildcard_or_loopback = matches!(&*at.host, "" | "0.0.0.0" | "::" | "127.0.0.1" | "localhost");
        if !is_wildcard_or_loopback && at.host != state.name {
            return Err(io::Error::new(io::ErrorKind::AddrNotAvailable, format!("{} is not {}", at.host, state.name)));
        }

        let port = match at.port {
            0 => free_port(&mut state.net).ok_or(io::ErrorKind::AddrInUse)?,
            port => port,
        };
        if state.net.listeners.contains_key(&port) {
            return Err(io::ErrorKind::AddrInUse.into());
        }

        state.net.next_listener += 1;
        let number = state.net.next_listener;
        let listening = Listening { number, start, half_open: 0, queue: VecDeque::new(), waker: None };
        state.net.listeners.insert(port, listening);
        state.net.has_closed_listener = false;
        let local = Address { host: Arc::clone(&state.name), port };
        Ok(Box::new(SimListener { world: world.clone(), host, local, number }) as Box<dyn RawListener>)
    })
}

/// Starts a connection attempt for the process with this start number.
pub(crate) fn connect(world: &World, host: HostId, start: u32, to: &Address) -> BoxFuture<io::Result<Connection>> {
    let id = world.with(|inner| {
        if !inner.is_running(host, start) {
            return Err(process_ended_error());
        }
        inner.check_descriptors(host)?;

        let target = match &*to.host {
            "" | "0.0.0.0" | "127.0.0.1" | "localhost" => host,
            name => *inner.by_name.get(name).ok_or_else(|| {
                io::Error::new(io::ErrorKind::NotFound, format!("failed to look up address: no host {name}"))
            })?,
        };

        let local_port = free_port(&mut inner.host_mut(host).net).ok_or(io::ErrorKind::AddrNotAvailable)?;
        inner.host_mut(host).net.ephemeral.insert(local_port);
        inner.net.next_attempt += 1;
        let id = AttemptId(inner.net.next_attempt);
        let attempt = Attempt {
            from: host,
            start,
            local_port,
            to: target,
            port: to.port,
            tries: 0,
            began: inner.now,
            depart: inner.now,
            waker: None,
            result: None,
        };
        inner.net.attempts.insert(id.0, attempt);

        let at = inner.now + inner.latency(host, target);
        inner.heap.push(at, Scheduled::Syn(id));
        Ok(id)
    });
    match id {
        Ok(id) => Box::pin(Connecting { world: world.clone(), id }),
        Err(error) => Box::pin(std::future::ready(Err(error))),
    }
}

/// Completes when the handshake does. Dropping it gives up the attempt.
struct Connecting {
    world: World,
    id: AttemptId,
}

impl Future for Connecting {
    type Output = io::Result<Connection>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let world = &self.world;
        world.with(|inner| {
            let Some(attempt) = inner.net.attempts.get_mut(&self.id.0) else {
                return Poll::Ready(Err(process_ended_error()));
            };
            let Some(result) = attempt.result.take() else {
                Inner::set_waker(&mut attempt.waker, cx.waker(), &mut inner.out.garbage);
                return Poll::Pending;
            };
            inner.net.attempts.remove(&self.id.0);
            Poll::Ready(result.and_then(|conn| connection(world, inner, conn, 0).ok_or_else(process_ended_error)))
        })
    }
}

impl Drop for Connecting {
    fn drop(&mut self) {
        self.world.with(|inner| inner.cancel_attempt(self.id));
    }
}

struct SimListener {
    world: World,
    host: HostId,
    local: Address,
    number: u64,
}

impl SimListener {
    fn listening<'a>(&self, inner: &'a mut Inner) -> Option<&'a mut Listening> {
        let listening = inner.host_mut(self.host).net.listeners.get_mut(&self.local.port);
        listening.filter(|listening| listening.number == self.number)
    }
}

impl RawListener for SimListener {
    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Connection>> {
        self.world.with(|inner| {
            loop {
                if self.listening(inner).is_some_and(|listening| !listening.queue.is_empty()) {
                    inner.check_descriptors(self.host)?;
                }
                let Some(listening) = self.listening(inner) else { return Poll::Ready(Err(process_ended_error())) };
                let Some(conn) = listening.queue.pop_front() else {
                    let mut slot = listening.waker.take();
                    Inner::set_waker(&mut slot, cx.waker(), &mut inner.out.garbage);
                    if let Some(listening) = self.listening(inner) {
                        listening.waker = slot;
                    }
                    return Poll::Pending;
                };
                if let Some(connection) = connection(&self.world, inner, conn, 1) {
                    return Poll::Ready(Ok(connection));
                }
            }
        })
    }

    fn local(&self) -> Address {
        self.local.clone()
    }
}

impl Drop for SimListener {
    fn drop(&mut self) {
        self.world.with(|inner| {
            if self.listening(inner).is_some()
                && let Some(listening) = inner.host_mut(self.host).net.listeners.remove(&self.local.port)
            {
                inner.host_mut(self.host).net.has_closed_listener = true;
                inner.close_listening(listening, true);
            }
        });
    }
}
