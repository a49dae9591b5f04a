//! Passes facts to a subscriber: what processes report beside their observations, and the messages on connections.

use std::sync::Arc;

use runtime::{Fact, Hindrance, Outgoing, Route, WireMessage};

use crate::event::FactEvent;
use crate::fault::clock::ClockFault;
use crate::fault::disk::DiskFault;
use crate::fault::process::ProcessFault;
use crate::fault::registry::Fault;
use crate::ids::HostId;
use crate::inner::Inner;
use crate::net::conn::SocketState;
use crate::net::ids::{ConnId, PipeId};
use crate::time::Time;

/// A task or a disk operation that takes so many ns makes its host [`Fact::Busy`].
const BUSY: u64 = 10_000_000;

impl Inner {
    /// The subscriber sees the fact after the lock is released.
    pub fn report(&mut self, host: HostId, what: Fact) {
        if self.reports_facts {
            let at = Time(self.now);
            self.out.facts.push(FactEvent { after: self.trace.events, at, host, what });
        }
    }

    /// Work of a host that was due at `from` ends at `until`.
    pub fn report_if_busy(&mut self, host: HostId, from: u64, until: u64) {
        if until - from >= BUSY {
            self.report(host, Fact::Busy { until_ns: until });
        }
    }

    /// A fault begins or ends.
    pub fn report_hindrance(&mut self, fault: &Fault, begins: bool) {
        let (host, by) = match fault {
            Fault::Process(ProcessFault::Pause(host)) => (*host, Hindrance::Standstill),
            Fault::Disk(DiskFault::Stall { disk }) => (disk.host, Hindrance::Standstill),
            Fault::Disk(DiskFault::Full { disk, .. }) => (disk.host, Hindrance::FullDisk),
            Fault::Clock(ClockFault::Drift { host, .. }) => (*host, Hindrance::Drift),
            Fault::Clock(ClockFault::Jump { host, .. }) => (*host, Hindrance::ClockJump),
            Fault::Clock(ClockFault::Offset { host, .. } | ClockFault::Freeze(host)) => (*host, Hindrance::WallClock),
            _ => return,
        };
        self.report(host, Fact::Hindered { by, begins });
    }

    /// A process will write this message, which ends behind `end` bytes of the stream. Returns it, unless neither a
    /// subscriber nor a fault may want it.
    pub fn message_written(&mut self, id: PipeId, outgoing: &Outgoing<'_>, end: u64) -> Option<Arc<WireMessage>> {
        let is_wanted = self.reports_facts || !self.net.aims.is_empty();
        let conn = self.net.get(id.conn).filter(|_| is_wanted)?;
        let writer = conn.pipes[id.side].from;
        let mut route = Route::default();
        route.from = Arc::clone(&self.hosts[writer.index()].name);
        route.to = Arc::clone(&self.hosts[conn.pipes[id.side].to.index()].name);
        route.connection = id.conn.number();
        route.port = conn.ends[1].port;
        let mut message = WireMessage::new(outgoing, route, self.now);
        if outgoing.frame.is_answer {
            let place = conn.unanswered.iter().position(|request| request.correlation_id == outgoing.correlation_id);
            message.request = place.and_then(|place| conn.unanswered.remove(place));
        }
        let message = Arc::new(message);
        if outgoing.expects_response {
            conn.unanswered.push_back(Arc::clone(&message));
        }
        conn.pipes[id.side].unread.push_back((end, Arc::clone(&message)));
        self.report(writer, Fact::MessageWritten(Arc::clone(&message)));
        Some(message)
    }

    /// A process closes a connection that was open at both ends.
    pub fn report_abandoned(&mut self, id: ConnId) {
        let Some(conn) = self.net.get(id).filter(|it| it.ends.iter().all(|end| end.state == SocketState::Open)) else {
            return;
        };
        if let Some(request) = conn.unanswered.front().filter(|it| it.read_ns.get().is_some()).cloned() {
            let server = conn.ends[1].host;
            self.report(server, Fact::RequestAbandoned(request));
        }
    }

    /// The reader of a pipe has taken so many more bytes.
    pub fn messages_read(&mut self, id: PipeId, bytes: usize) {
        let Some(conn) = self.net.get(id.conn) else { return };
        conn.pipes[id.side].read += bytes as u64;
        while let Some(pipe) = self.net.get(id.conn).map(|conn| &mut conn.pipes[id.side])
            && pipe.unread.front().is_some_and(|(end, _)| *end <= pipe.read)
            && let Some((_, message)) = pipe.unread.pop_front()
        {
            let reader = pipe.to;
            message.read_ns.get_or_init(|| self.now);
            self.report(reader, Fact::MessageRead(message));
        }
    }
}
