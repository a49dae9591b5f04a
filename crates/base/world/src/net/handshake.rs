//! The TCP handshake: the client's SYN, the server's SYN-ACK or RST, and the client's final ACK.

use std::io;

use protocol::run_time::nanos;

use crate::causes::Harm;
use crate::heap::Scheduled;
use crate::ids::HostId;
use crate::inner::{Garbage, Inner};
use crate::net::conn::{Conn, Socket};
use crate::net::ids::{AttemptId, ConnId, ConnectOutcome};
use crate::net::pipe::Fin;
use crate::net::ports::{Attempt, Listening};
use crate::words::Kind;

impl Inner {
    /// Cancels a connection attempt.
    pub fn cancel_attempt(&mut self, id: AttemptId) {
        let Some(attempt) = self.net.attempts.remove(&id.0) else { return };
        match attempt.result {
            // The connection was established, but the process has not taken it. Close it like any other socket.
            Some(Ok(conn)) => self.close(conn, 0),
            _ => drop(self.host_mut(attempt.from).net.ephemeral.remove(&attempt.local_port)),
        }
        self.out.garbage.extend(attempt.waker.map(Garbage::Waker));
    }

    pub fn forget_attempts(&mut self, host: HostId, start: u32) {
        let of_process = |attempt: &Attempt| attempt.from == host && attempt.start == start;
        let ids: Vec<u64> =
            self.net.attempts.iter().filter(|(_, attempt)| of_process(attempt)).map(|(id, _)| *id).collect();
        for id in ids {
            self.cancel_attempt(AttemptId(id));
        }
    }

    pub fn syn_arrives(&mut self, id: AttemptId) {
        let Some(attempt) = self.net.attempts.get(&id.0) else { return };
        let from = attempt.from;
        let to = attempt.to;
        let port = attempt.port;
        let depart = attempt.depart;
        let client = Socket::new(from, attempt.start, attempt.local_port);
        self.begin_event(Some(to), Kind::Syn, u64::from(port));
        let backlog = self.net.tcp.backlog;

        // Either the SYN or the response to it is lost.
        if self.is_lost(from, to, depart) || self.draw_loss(from, to) || self.drops_segment(to, from) {
            self.syn_without_response(id);
            return;
        }

        let refusing = if from == to { Vec::new() } else { self.host(to).net.refusing.clone() };
        if !refusing.is_empty() {
            for fault in refusing.iter() {
                self.record_fault_hit(*fault, from, to, Harm::Blocks);
            }
            let at = self.now + self.latency(to, from);
            self.heap.push(at, Scheduled::ConnectResult(id, ConnectOutcome::Refused));
            return;
        }

        let outcome = match self.host_mut(to).net.listeners.get_mut(&port) {
            None => ConnectOutcome::Refused,
            Some(listening) if listening.half_open + listening.queue.len() > backlog => {
                self.syn_without_response(id);
                return;
            }
            Some(listening) => {
                listening.half_open += 1;
                let server = Socket::new(to, listening.start, port);
                let number = listening.number;
                ConnectOutcome::Accepted(self.net.insert(Conn::new(client, server, number)))
            }
        };
        let at = self.now + self.latency(to, from);
        self.heap.push(at, Scheduled::ConnectResult(id, outcome));
    }

    /// Retransmits a SYN that got no response, or lets the attempt time out.
    fn syn_without_response(&mut self, id: AttemptId) {
        let tcp = self.net.tcp;
        let Some(attempt) = self.net.attempts.get_mut(&id.0) else { return };
        let wait = nanos(tcp.syn_rto) << attempt.tries.saturating_sub(tcp.syn_linear).min(30);
        let next = attempt.depart + wait;
        let from = attempt.from;
        let to = attempt.to;

        // As in Linux, there are two limits: the number of attempts, and the time that `syn_retries` attempts would
        // take with exponential backoff from the start.
        let connect_timeout_ns = nanos(tcp.syn_rto).saturating_mul((2 << tcp.syn_retries.min(30)) - 1);
        if attempt.tries >= tcp.syn_linear + tcp.syn_retries || next - attempt.began >= connect_timeout_ns {
            self.heap.push(next, Scheduled::ConnectResult(id, ConnectOutcome::TimedOut));
            return;
        }

        attempt.tries += 1;
        attempt.depart = next;
        self.counters.retransmissions += 1;
        let at = next + self.latency(from, to);
        self.heap.push(at, Scheduled::Syn(id));
    }

    pub fn connect_result_arrives(&mut self, id: AttemptId, outcome: ConnectOutcome) {
        let Some(attempt) = self.net.attempts.get_mut(&id.0) else {
            // The client is gone. Its machine responds to the SYN-ACK with RST, which ends the handshake.
            if let ConnectOutcome::Accepted(conn) = outcome {
                self.forget_half_open(conn);
            }
            return;
        };

        let from = attempt.from;
        let to = attempt.to;
        let port = attempt.local_port;
        let waker = attempt.waker.take();
        attempt.result = Some(match outcome {
            ConnectOutcome::Accepted(conn) => Ok(conn),
            ConnectOutcome::Refused => Err(io::ErrorKind::ConnectionRefused.into()),
            ConnectOutcome::TimedOut => Err(io::ErrorKind::TimedOut.into()),
        });

        self.begin_event(Some(from), Kind::ConnectResult, 0);
        match outcome {
            ConnectOutcome::Accepted(conn) => {
                self.counters.connections += 1;
                let at = self.now + self.latency(from, to);
                let key = self.heap.push(at, Scheduled::Established(conn, 0));
                if let Some(conn) = self.net.get(conn) {
                    conn.handshake = Some(key);
                }
            }
            _ => drop(self.host_mut(from).net.ephemeral.remove(&port)),
        }
        self.wake(waker);
    }

    fn forget_half_open(&mut self, id: ConnId) {
        if let Some(listening) = self.listening_of(id) {
            listening.half_open -= 1;
        }
        drop(self.net.remove(id));
    }

    fn listening_of(&mut self, id: ConnId) -> Option<&mut Listening> {
        let conn = self.net.get(id)?;
        let host = conn.ends[1].host;
        let port = conn.ends[1].port;
        let number = conn.listener;
        self.host_mut(host).net.listeners.get_mut(&port).filter(|listening| listening.number == number)
    }

    /// Handles the handshake's final ACK, which has been lost `tries` times before.
    pub fn on_final_ack(&mut self, id: ConnId, tries: u32) {
        let Some(conn) = self.net.get(id) else { return };
        conn.handshake = None;
        let from = conn.ends[0].host;
        let to = conn.ends[1].host;
        self.begin_event(Some(to), Kind::Established, 0);
        if self.drops_segment(from, to) {
            // The ACK is lost. The listener's machine retransmits its SYN-ACK five times (`tcp_synack_retries`) and
            // then gives up. Data that arrives before that replaces the ACK.
            if tries < 5 {
                let at = self.now + (nanos(self.net.tcp.syn_rto) << tries);
                let key = self.heap.push(at, Scheduled::Established(id, tries + 1));
                if let Some(conn) = self.net.get(id) {
                    conn.handshake = Some(key);
                }
            } else {
                if let Some(listening) = self.listening_of(id) {
                    listening.half_open -= 1;
                }
                self.close(id, 1);
            }
            return;
        }
        self.enter_backlog(id);
    }

    /// Puts a connection with a complete handshake into the backlog.
    pub fn enter_backlog(&mut self, id: ConnId) {
        let Some(listening) = self.listening_of(id) else {
            self.refuse(id);
            return;
        };
        listening.half_open -= 1;
        listening.queue.push_back(id);
        let waker = listening.waker.take();
        self.wake(waker);
    }

    /// Sends RST to a client whose listener is gone.
    fn refuse(&mut self, id: ConnId) {
        let Some(conn) = self.net.get(id) else { return };
        let from = conn.ends[0].host;
        let to = conn.ends[1].host;
        if !self.drops_segment(to, from) {
            let at = self.now + self.latency(to, from);
            self.heap.push(at, Scheduled::Reset(id, 0));
        }
        let Some(conn) = self.net.get(id) else { return };
        conn.pipes[1].fin = Fin::Sent;
        self.close(id, 1);
    }

    pub fn close_listeners(&mut self, host: HostId, machine_stays_up: bool) {
        self.host_mut(host).net.has_closed_listener = false;
        let listeners = std::mem::take(&mut self.host_mut(host).net.listeners);
        for (_, listening) in listeners {
            self.close_listening(listening, machine_stays_up);
        }
    }

    pub fn close_listening(&mut self, listening: Listening, machine_stays_up: bool) {
        self.out.garbage.extend(listening.waker.map(Garbage::Waker));
        if machine_stays_up {
            for conn in listening.queue {
                self.refuse(conn);
            }
        }
    }
}
