//! The read, write and close operations on sockets, and the other ways in which a connection ends.

use std::collections::VecDeque;
use std::io;
use std::task::{Context, Poll};

use bytes::Bytes;
use runtime::Work;

use crate::heap::Scheduled;
use crate::ids::HostId;
use crate::inner::{Garbage, Inner};
use crate::net::conn::{Socket, SocketState};
use crate::net::ids::{ConnId, PipeId};
use crate::net::pipe::Fin;
use crate::words::Kind;

/// The error for a connection that does not exist any more.
fn no_connection() -> io::Error {
    io::ErrorKind::NotConnected.into()
}

impl Inner {
    pub fn poll_write(&mut self, id: PipeId, cx: &mut Context<'_>, list: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        let now = self.now;
        let Some(conn) = self.net.get(id.conn) else { return Poll::Ready(Err(no_connection())) };
        let end = &mut conn.ends[id.side];
        if let Some(error) = end.error.take() {
            return Poll::Ready(Err(error.into()));
        }
        let pipe = &mut conn.pipes[id.side];
        if end.state != SocketState::Open || pipe.fin != Fin::No {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }

        let accepted = pipe.accept(now, list);
        let result = if list.is_empty() {
            Poll::Ready(Ok(()))
        } else {
            Self::set_waker(&mut pipe.writer, cx.waker(), &mut self.out.garbage);
            Poll::Pending
        };

        match id.side {
            0 => conn.in_flight.set(now, true),
            _ => conn.blocked_responses.set(now, result.is_pending()),
        }

        if accepted > 0 {
            self.hardware.charge(Work::Send, 0, accepted as u64);
            self.transmit(id);
        }
        if result.is_pending() {
            self.arm_credit(id);
        }
        result
    }

    /// Reads from the socket `side` of a connection.
    pub fn poll_read(
        &mut self,
        id: ConnId,
        side: usize,
        cx: &mut Context<'_>,
        into: &mut VecDeque<Bytes>,
        max: usize,
    ) -> Poll<io::Result<usize>> {
        let pipe_id = PipeId { conn: id, side: 1 - side };
        if self.is_hung(id, side) {
            if let Some(conn) = self.net.get(id) {
                Self::set_waker(&mut conn.pipes[1 - side].reader, cx.waker(), &mut self.out.garbage);
            }
            return Poll::Pending;
        }

        let Some(conn) = self.net.get(id) else { return Poll::Ready(Err(no_connection())) };
        let end = &mut conn.ends[side];
        let pipe = &mut conn.pipes[1 - side];
        let taken = pipe.take(into, max);
        if taken > 0 {
            if side == 0 && conn.unanswered.is_empty() {
                conn.in_flight.set(self.now, false);
            }
            self.hardware.charge(Work::Receive, 0, taken as u64);
            self.send_window_update(pipe_id, taken);
            self.on_bytes_read(pipe_id, taken);
            return Poll::Ready(Ok(taken));
        }

        // As in Linux, the end of the stream comes before an error, and an error is reported once.
        if pipe.eof {
            return Poll::Ready(Ok(0));
        }
        if let Some(error) = end.error.take() {
            return Poll::Ready(Err(error.into()));
        }
        if end.state != SocketState::Open {
            return Poll::Ready(Ok(0));
        }
        Self::set_waker(&mut pipe.reader, cx.waker(), &mut self.out.garbage);
        Poll::Pending
    }

    /// Ends the stream that the socket `id.side` writes.
    pub fn shutdown(&mut self, id: PipeId) {
        let Some(conn) = self.net.get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];
        if conn.ends[id.side].state == SocketState::Open && pipe.fin == Fin::No {
            pipe.fin = Fin::Queued;
            self.transmit(id);
        }
    }

    /// Called when a process drops the write half or the read half of a socket.
    pub fn drop_socket_half(&mut self, id: ConnId, side: usize, writer: bool) {
        let Some(conn) = self.net.get(id) else { return };
        let end = &mut conn.ends[side];
        if end.is_released() {
            return;
        }

        let waker = if writer {
            end.writer_held = false;
            conn.pipes[side].writer.take()
        } else {
            end.reader_held = false;
            conn.pipes[1 - side].reader.take()
        };
        let has_dropped_both = !end.reader_held && !end.writer_held;

        self.out.garbage.extend(waker.map(Garbage::Waker));
        if has_dropped_both {
            self.close(id, side);
        } else if writer {
            self.shutdown(PipeId { conn: id, side });
        }
    }

    /// Closes a socket for its process. The FIN follows the unsent data. If received data is still unread, an RST is
    /// sent instead.
    pub fn close(&mut self, id: ConnId, side: usize) {
        self.report_abandoned(id);
        let Some(conn) = self.net.get(id) else { return };
        if conn.ends[side].is_released() {
            return;
        }
        let was_open = conn.ends[side].state == SocketState::Open;
        conn.ends[side].state = SocketState::Closed;

        let incoming = &mut conn.pipes[1 - side];
        let unread = !incoming.received.is_empty();
        let here = incoming.to;
        let there = incoming.from;
        incoming.received.clear();
        let wakers = [incoming.reader.take(), conn.pipes[side].writer.take()];
        self.out.garbage.extend(wakers.into_iter().flatten().map(Garbage::Waker));
        self.release_port(id, side);

        let pipe = PipeId { conn: id, side };
        if was_open && unread {
            if !self.reset_behind_held(pipe) {
                self.discard_pending(pipe);
                if !self.drops_segment(here, there) {
                    let at = self.now + self.latency(here, there);
                    self.heap.push(at, Scheduled::Reset(id, 1 - side));
                }
            }
        } else if was_open {
            let Some(conn) = self.net.get(id) else { return };
            if conn.pipes[side].fin == Fin::No {
                conn.pipes[side].fin = Fin::Queued;
            }
            self.transmit(pipe);
        }

        self.free_if_done(id);
    }

    /// Ends a socket whose machine has disappeared.
    fn lose_socket(&mut self, id: ConnId, side: usize) {
        let now = self.now;
        let Some(conn) = self.net.get(id) else { return };
        if conn.ends[side].is_lost() {
            return;
        }

        conn.ends[side].state = SocketState::Lost;
        conn.pipes[1 - side].received.clear();
        let mut cancelled = Vec::new();
        conn.pipes[side].orphan(now, &mut cancelled);
        let wakers = [conn.pipes[1 - side].reader.take(), conn.pipes[side].writer.take()];
        self.out.garbage.extend(wakers.into_iter().flatten().map(Garbage::Waker));
        for key in cancelled {
            self.heap.cancel(key);
        }

        self.release_port(id, side);
        self.free_if_done(id);
    }

    /// Closes every connection of a process, or loses them if the machine is gone. The connections in the backlogs of
    /// its listeners are refused.
    pub fn close_all(&mut self, host: HostId, start: u32, machine_stays_up: bool) {
        self.close_listeners(host, machine_stays_up);
        self.forget_attempts(host, start);
        for id in self.net.of_host(host) {
            for side in 0..2 {
                let Some(conn) = self.net.get(id) else { break };
                let end = &conn.ends[side];
                if end.host != host {
                    continue;
                }
                if !machine_stays_up {
                    self.lose_socket(id, side);
                } else if end.start == start {
                    self.close(id, side);
                }
            }
        }
    }

    fn free_if_done(&mut self, id: ConnId) {
        let Some(conn) = self.net.get(id) else { return };
        if !conn.ends.iter().all(Socket::is_released) {
            return;
        }
        let Some(mut conn) = self.net.remove(id) else { return };
        let mut cancelled = Vec::new();
        for pipe in &mut conn.pipes {
            drop(pipe.discard_pending(&mut cancelled));
        }
        for key in cancelled {
            self.heap.cancel(key);
        }
    }

    /// Resets the connections for which `chosen(client, server)` is true, and returns their number.
    pub fn reset_where(&mut self, chosen: impl Fn(HostId, HostId) -> bool) -> u64 {
        let now = self.now;
        let mut count = 0;
        for id in self.net.all() {
            let Some(conn) = self.net.get(id) else { continue };
            if !conn.ends.iter().any(|end| end.state == SocketState::Open)
                || !chosen(conn.ends[0].host, conn.ends[1].host)
            {
                continue;
            }
            count += 1;
            for side in 0..2 {
                self.heap.push(now, Scheduled::Reset(id, side));
            }
        }
        count
    }

    /// Whether a `hang` fault withholds arriving data from this socket. That affects only the accepting side.
    pub fn is_hung(&mut self, id: ConnId, side: usize) -> bool {
        if side == 0 {
            return false;
        }
        let Some(conn) = self.net.get(id) else { return false };
        let host = conn.ends[1].host;
        let start = conn.ends[1].start;
        self.host(host).net.hung.iter().any(|(_, of)| *of == start)
    }

    /// Delivers the data that arrived while a process was hanging.
    pub fn wake_hung_readers(&mut self, host: HostId) {
        for id in self.net.of_host(host) {
            let Some(conn) = self.net.get(id) else { continue };
            if conn.ends[1].host == host {
                let reader = conn.pipes[0].reader.take();
                self.wake(reader);
            }
        }
    }

    pub fn reset_arrives(&mut self, id: ConnId, side: usize) {
        let Some(conn) = self.net.get(id) else { return };
        let host = conn.ends[side].host;
        self.counters.resets += 1;
        self.begin_event(Some(host), Kind::Reset, 0);
        let Some(conn) = self.net.get(id) else { return };
        // If the peer's FIN came before, Linux reports EPIPE (tcp_reset, CLOSE_WAIT).
        let error = if conn.pipes[1 - side].eof { io::ErrorKind::BrokenPipe } else { io::ErrorKind::ConnectionReset };
        self.fail_socket(id, side, error);
    }

    /// Gives up a connection after too many retransmissions.
    pub fn time_out(&mut self, id: ConnId, side: usize) {
        self.counters.timeouts += 1;
        self.fail_socket(id, side, io::ErrorKind::TimedOut);
    }

    /// Puts a socket into the error state, and wakes its reader and writer.
    fn fail_socket(&mut self, id: ConnId, side: usize, error: io::ErrorKind) {
        let Some(conn) = self.net.get(id) else { return };
        let end = &mut conn.ends[side];
        let wakers = match end.state {
            SocketState::Open => {
                end.state = SocketState::Broken;
                end.error = Some(error);
                [conn.pipes[1 - side].reader.take(), conn.pipes[side].writer.take()]
            }
            _ => [None, None],
        };
        self.discard_pending(PipeId { conn: id, side });
        for waker in wakers {
            self.wake(waker);
        }
    }

    fn release_port(&mut self, id: ConnId, side: usize) {
        let Some(conn) = self.net.get(id) else { return };
        if side == 0 {
            let host = conn.ends[0].host;
            let port = conn.ends[0].port;
            self.host_mut(host).net.ephemeral.remove(&port);
        }
    }
}
