//! Passes facts to the subscriber. Facts are the messages on connections, and what processes report in addition to
//! their observations. They are not part of the trace hash.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use protocol::run_time::Time;
use runtime::cause::Cause;
use runtime::{DiskFaultKind, Fact, Frame, Hindrance, Observation, Outgoing, Route, WireMessage};

use crate::event::FactEvent;
use crate::fault::clock::ClockFault;
use crate::fault::disk::DiskFault;
use crate::fault::process::ProcessFault;
use crate::fault::registry::AnyFault;
use crate::ids::HostId;
use crate::inner::Inner;
use crate::net::aim::Replacement;
use crate::net::conn::SocketState;
use crate::net::force::ForcedResponse;
use crate::net::ids::{ConnId, PipeId};
use crate::net::pipe::UnreadMessage;

/// A task or a disk operation that takes at least this long is reported as [`Fact::Busy`].
const BUSY_THRESHOLD_NS: u64 = 1_000_000;

impl Inner {
    /// Queues a fact. The subscriber receives it after the lock is released.
    pub fn report(&mut self, host: HostId, what: Fact) {
        self.report_message(host, what, false);
    }

    fn report_message(&mut self, host: HostId, what: Fact, is_forced: bool) {
        if self.reports_facts {
            let at = Time(self.now);
            self.out.facts.push(FactEvent { after: self.trace.events, at, host, what, is_forced });
        }
    }

    /// Reports that a host is busy if work that was due at `from` takes until `until`.
    pub fn report_if_busy(&mut self, host: HostId, from: u64, until: u64, is_disk: bool) {
        if until - from >= BUSY_THRESHOLD_NS {
            self.report(host, Fact::Busy { from: Time(from), until: Time(until), is_disk });
        }
    }

    /// Reports that a fault has changed bytes of a file.
    pub fn report_damage(&mut self, host: HostId, cause: Cause, fault: DiskFaultKind, path: String) {
        let kind = |path| (Path::parent(path), Path::extension(path));
        let files = self.host(host).devices.values().flat_map(|device| device.names.files()).map(|(name, _)| name);
        let next = files.filter(|name| **name > *path && kind(Path::new(*name)) == kind(Path::new(&path))).min();
        let fact = Fact::FileDamaged { path: path.clone(), next: next.map(str::to_owned) };
        self.observe(Some(host), cause, Observation::DiskFault { fault, path, error: false });
        self.report(host, fact);
    }

    /// Reports that a fault which hinders a host's process begins or ends.
    pub fn report_hindrance(&mut self, fault: &AnyFault, begins: bool) {
        let (host, by) = match fault {
            AnyFault::Process(ProcessFault::Pause(host)) => (*host, Hindrance::Standstill),
            AnyFault::Disk(DiskFault::Stall { disk }) => (disk.host, Hindrance::DiskStall),
            AnyFault::Disk(DiskFault::Full { disk, .. }) => (disk.host, Hindrance::FullDisk),
            AnyFault::Clock(ClockFault::Drift { host, .. }) => (*host, Hindrance::Drift),
            AnyFault::Clock(ClockFault::Jump { host, .. }) => (*host, Hindrance::ClockJump),
            AnyFault::Clock(ClockFault::Offset { host, .. } | ClockFault::Freeze(host)) => {
                (*host, Hindrance::WallClock)
            }
            AnyFault::Network(_) | AnyFault::Process(_) | AnyFault::Disk(_) | AnyFault::ForceError(_) => return,
        };
        self.report(host, Fact::Hindered { by, begins });
    }

    /// Registers a message that a process is about to write at position `at` of the stream. Returns the position after
    /// it.
    pub fn on_message_written(&mut self, id: PipeId, written: &Outgoing<'_>, at: u64) -> u64 {
        // `force_error` may replace a response, or else a request.
        let forced = self.force_response(id, written);
        let mut outgoing = *written;
        let mut instead = None;
        if let Some(ForcedResponse { request, body, frame }) = &forced {
            outgoing.frame = Frame { api: request.frame.api, is_answer: true, bytes: frame.len() };
            outgoing.version = request.version;
            outgoing.body = body;
            instead = Some(frame.clone());
        }

        let message = self.wire_message(id, &outgoing);
        if let Some(request) = &message
            && !outgoing.frame.is_answer
        {
            instead = self.force_request(id, request, outgoing.expects_response, at);
        }

        let end = at + instead.as_ref().map_or(written.frame.bytes, Bytes::len) as u64;
        if let Some(conn) = self.net.get(id.conn) {
            let pipe = &mut conn.pipes[id.side];
            let writer = pipe.from;
            let is_forced = instead.is_some();
            pipe.replacements.extend(instead.map(|instead| Replacement { at, len: written.frame.bytes, instead }));
            if let Some(message) = &message {
                pipe.unread.push_back(UnreadMessage { end, message: Arc::clone(message), is_forced });
                self.report_message(writer, Fact::MessageWritten(Arc::clone(message)), is_forced);
            }
        }
        self.on_frame_announced(id, outgoing.frame, message.as_ref(), at);
        end
    }

    /// Builds the message with its route and, for a response, its request. Returns `None` if no subscriber or fault
    /// needs it.
    fn wire_message(&mut self, id: PipeId, outgoing: &Outgoing<'_>) -> Option<Arc<WireMessage>> {
        let is_wanted = self.reports_facts || !self.net.message_faults.is_empty();
        if !is_wanted {
            return None;
        }
        let conn = self.net.get(id.conn)?;
        let route = Route {
            from: Arc::clone(&self.hosts[conn.pipes[id.side].from.index()].name),
            to: Arc::clone(&self.hosts[conn.pipes[id.side].to.index()].name),
            connection: id.conn.number(),
            port: conn.ends[1].port,
        };
        let mut message = WireMessage::new(outgoing, route, self.now);
        if outgoing.frame.is_answer {
            let place = conn.unanswered.iter().position(|request| request.correlation_id == outgoing.correlation_id);
            message.request = place.and_then(|place| conn.unanswered.remove(place));
        }
        let message = Arc::new(message);
        if outgoing.expects_response {
            conn.unanswered.push_back(Arc::clone(&message));
        }
        Some(message)
    }

    /// Called when a process closes a connection. If the server has read a request and not answered it, reports that
    /// request as abandoned.
    pub fn report_abandoned(&mut self, id: ConnId) {
        let Some(conn) = self.net.get(id).filter(|it| it.ends.iter().all(|end| end.state == SocketState::Open)) else {
            return;
        };
        if let Some(request) = conn.unanswered.front().filter(|it| it.read_ns.get().is_some()).cloned() {
            let server = conn.ends[1].host;
            let is_forced = conn.forced.front().is_some_and(|it| Arc::ptr_eq(&it.request, &request));
            self.report_message(server, Fact::RequestAbandoned(request), is_forced);
        }
    }

    /// Reports the messages that have been read completely, now that the reader of a pipe has taken `bytes` more.
    pub fn on_bytes_read(&mut self, id: PipeId, bytes: usize) {
        let Some(conn) = self.net.get(id.conn) else { return };
        conn.pipes[id.side].read += bytes as u64;
        while let Some(pipe) = self.net.get(id.conn).map(|conn| &mut conn.pipes[id.side])
            && pipe.unread.front().is_some_and(|unread| unread.end <= pipe.read)
            && let Some(UnreadMessage { message, is_forced, .. }) = pipe.unread.pop_front()
        {
            let reader = pipe.to;
            message.read_ns.get_or_init(|| self.now);
            self.report_message(reader, Fact::MessageRead(message), is_forced);
        }
    }
}
