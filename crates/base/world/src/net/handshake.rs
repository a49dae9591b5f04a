//! The handshake of a connection, in three flights: `SYN ->`, `<- SYN-ACK or RST`, `ACK ->`.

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
    pub fn give_up(&mut self, id: AttemptId) {
        let Some(attempt) = self.net.attempts.remove(&id.0) else { return };
        match attempt.result {
            // The connection was made, and the process has not taken it. It is closed like any socket.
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
            self.give_up(AttemptId(id));
        }
    }

    pub fn syn_arrives(&mut self, id: AttemptId) {
        let Some(attempt) = self.net.attempts.get(&id.0) else { return };
        let from = attempt.from;
        let to = attempt.to;
        let port = attempt.port;
        let depart = attempt.depart;
        let client = Socket::new(from, attempt.start, attempt.local_port);
        self.begin(Some(to), Kind::Syn, u64::from(port));
        let backlog = self.net.tcp.backlog;
        // Either the SYN or the response to it is lost.
        if self.is_lost(from, to, depart) || self.is_struck(from, to) || self.drops(to, from) {
            self.syn_without_response(id);
            return;
        }
        let refusing = if from == to { Vec::new() } else { self.host(to).net.refusing.clone() };
        if !refusing.is_empty() {
            for fault in refusing.iter() {
                self.harms(*fault, from, to, Harm::Blocks);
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

    fn syn_without_response(&mut self, id: AttemptId) {
        let tcp = self.net.tcp;
        let Some(attempt) = self.net.attempts.get_mut(&id.0) else { return };
        let wait = nanos(tcp.syn_rto) << attempt.tries.saturating_sub(tcp.syn_linear).min(30);
        let next = attempt.depart + wait;
        let from = attempt.from;
        let to = attempt.to;
        // As in Linux there are two limits: a number of attempts, and the time that so many attempts would take with
        // back-off from the first one on.
        let patience = nanos(tcp.syn_rto).saturating_mul((2 << tcp.syn_retries.min(30)) - 1);
        if attempt.tries >= tcp.syn_linear + tcp.syn_retries || next - attempt.began >= patience {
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
        self.begin(Some(from), Kind::ConnectResult, 0);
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

    pub fn established(&mut self, id: ConnId, tries: u32) {
        let Some(conn) = self.net.get(id) else { return };
        conn.handshake = None;
        let from = conn.ends[0].host;
        let to = conn.ends[1].host;
        self.begin(Some(to), Kind::Established, 0);
        if self.drops(from, to) {
            // The ACK is lost. The listener's machine sends its SYN-ACK again five times (`tcp_synack_retries`) and
            // then gives up. Data that arrive before that replace the ACK.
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
        if !self.drops(to, from) {
            let at = self.now + self.latency(to, from);
            self.heap.push(at, Scheduled::Reset(id, 0));
        }
        let Some(conn) = self.net.get(id) else { return };
        conn.pipes[1].fin = Fin::Sent;
        self.close(id, 1);
    }

    pub fn close_listeners(&mut self, host: HostId, machine_stays: bool) {
        self.host_mut(host).net.has_closed_listener = false;
        let listeners = std::mem::take(&mut self.host_mut(host).net.listeners);
        for (_, listening) in listeners {
            self.close_listening(listening, machine_stays);
        }
    }

    pub fn close_listening(&mut self, listening: Listening, machine_stays: bool) {
        self.out.garbage.extend(listening.waker.map(Garbage::Waker));
        if machine_stays {
            for conn in listening.queue {
                self.refuse(conn);
            }
        }
    }
}
