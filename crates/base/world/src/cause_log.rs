//! Records the causes of events, the expired timers and the effects of faults, if a run has asked for them.

use std::cell::RefCell;

use instrument::timers::{self, RanOut};
use protocol::run_time::{MILLISECOND, Time};
use runtime::cause::{self, Cause};

use crate::causes::{
    CauseLog, CausedEvent, Causes, CoreTime, EndedTimer, FaultEffect, FaultTime, Harm, LatePoll, Occurrence, Way,
};
use crate::executor::RUNNING;
use crate::heap::{Origin, Scheduled};
use crate::ids::{FaultId, HostId};
use crate::inner::Inner;
use crate::net::ids::{AttemptId, ConnId, PipeId};
use crate::tape::Tape;
use crate::words::Kind;

/// An expired timer that a task has reported, and that the world has not collected yet.
struct ReportedTimer {
    host: HostId,
    event: Cause,
    ran_out: RanOut,
}

thread_local! {
    static REPORTED_TIMERS: RefCell<Vec<ReportedTimer>> = const { RefCell::new(Vec::new()) };
}

fn report(ran_out: RanOut) {
    if let Some(host) = RUNNING.get() {
        REPORTED_TIMERS
            .with_borrow_mut(|reported| reported.push(ReportedTimer { host, event: cause::current(), ran_out }));
    }
}

/// Stops collecting expired timers on this thread, and discards those that no world has collected.
pub(crate) fn stop_listening() {
    timers::listen(None);
    REPORTED_TIMERS.take();
}

impl Inner {
    pub fn record_causes(&mut self, most: usize, until: Time) {
        timers::listen(Some(report));
        self.causes = Some(Box::new(CauseLog {
            events: Tape::new(most, until.0),
            timers: Tape::new(most, until.0),
            effects: Tape::new(most, until.0),
            core_times: Tape::new(most, until.0),
            late_polls: Tape::new(most, until.0),
            last_events: Vec::new(),
            due: None,
        }));
    }

    pub fn take_causes(&mut self) -> Causes {
        self.take_ended_timers();
        timers::listen(None);
        let Some(mut log) = self.causes.take() else { return Causes::default() };

        let mut faults = Vec::new();
        for fault in &self.faults.all {
            faults.push(FaultTime { label: fault.label.clone(), began: fault.began, ended: fault.ended });
        }
        Causes {
            events: log.events.take(),
            timers: log.timers.take(),
            effects: log.effects.take(),
            core_times: log.core_times.take(),
            late_polls: log.late_polls.take(),
            faults,
        }
    }

    /// Moves the reported timers into the log. This must happen before the time advances, because it uses the current
    /// time.
    pub fn take_ended_timers(&mut self) {
        let Some(log) = &mut self.causes else { return };
        REPORTED_TIMERS.with_borrow_mut(|reported| {
            for ReportedTimer { host, event, ran_out } in reported.drain(..) {
                let length = self.hosts[host.index()].clock.true_length(ran_out.length);
                let began = Time(self.now) - length;
                log.timers.push(self.now, EndedTimer { timer: ran_out.timer, host, event, began, node: ran_out.node });
            }
        });
    }

    /// Remembers the event that the world is about to handle, until [`Self::note_event`] gives it a number.
    pub fn note_due(&mut self, origin: Origin, event: &Scheduled) {
        if self.causes.is_some() {
            let due = self.describe_due(origin, event);
            self.causes.as_mut().expect("it was there just now").due = due;
        }
    }

    fn describe_due(&mut self, origin: Origin, event: &Scheduled) -> Option<(Origin, Occurrence)> {
        let segment = |way| Occurrence::Segment { way, api: None };
        let what = match event {
            Scheduled::Timer { host, .. } => host.map_or(Occurrence::Outside, Occurrence::Timer),
            Scheduled::Deliver(id) => {
                let way = self.way(id.conn, id.side)?;
                let flight = self.net.get(id.conn)?.pipes[id.side].flights.front()?;
                return Some((flight.origin, Occurrence::Segment { way, api: flight.api }));
            }
            Scheduled::Transmit(PipeId { conn, side }) => segment(self.way(*conn, *side)?),
            Scheduled::Credit(PipeId { conn, side }) | Scheduled::Reset(conn, side) => {
                segment(self.way(*conn, 1 - side)?)
            }
            Scheduled::Retransmit(id) => Occurrence::Retransmission(self.way(id.conn, id.side)?),
            Scheduled::Syn(id) if self.net.attempts.get(&id.0)?.tries > 0 => {
                Occurrence::Retransmission(self.way_of_attempt(*id)?)
            }
            Scheduled::Syn(id) => segment(self.way_of_attempt(*id)?),
            Scheduled::ConnectResult(id, _) => {
                let Way { from, to, port } = self.way_of_attempt(*id)?;
                segment(Way { from: to, to: from, port })
            }
            Scheduled::Established(conn, 0) => segment(self.way(*conn, 0)?),
            Scheduled::Established(conn, _) => Occurrence::Retransmission(self.way(*conn, 1)?),
            Scheduled::Disk(event) => Occurrence::Disk(event.host),
            Scheduled::Fault(..)
            | Scheduled::Thread(_)
            | Scheduled::SleepEnds(_)
            | Scheduled::PauseEnds(_)
            | Scheduled::JobEnds(_) => {
                return None;
            }
        };
        Some((origin, what))
    }

    fn way(&mut self, conn: ConnId, side: usize) -> Option<Way> {
        let conn = self.net.get(conn)?;
        Some(Way { from: conn.pipes[side].from, to: conn.pipes[side].to, port: conn.ends[1].port })
    }

    fn way_of_attempt(&self, id: AttemptId) -> Option<Way> {
        let attempt = self.net.attempts.get(&id.0)?;
        Some(Way { from: attempt.from, to: attempt.to, port: attempt.port })
    }

    /// Logs the event that has just been given the number `self.current`.
    pub fn note_event(&mut self, host: Option<HostId>, kind: Kind, size: u64) {
        let Some(log) = &mut self.causes else { return };
        let (origin, mut what) = log.due.take().unwrap_or((self.heap.origin(), Occurrence::Outside));
        match (kind, host, &mut what) {
            (Kind::Started, Some(host), _) => what = Occurrence::Started(host),
            (Kind::Paused, Some(host), _) => what = Occurrence::Paused(host),
            (Kind::Resumed, Some(host), _) => what = Occurrence::Resumed(host),
            (Kind::Deliver, _, Occurrence::Segment { api, .. }) if size == 0 => *api = None,
            _ => {}
        }

        let Origin { cause, at: since } = origin;
        let event = CausedEvent { id: Cause(self.current), at: Time(self.now), since, cause, what };
        if let Some(host) = event.receiver() {
            log.last_events.resize(self.hosts.len(), Cause::NONE);
            log.last_events[host.index()] = event.id;
        }
        log.events.push(self.now, event);
    }

    /// Logs a poll on a core if it was caused by an older event than the last one that its host received.
    pub fn note_poll(&mut self, host: HostId) {
        if let Some(log) = &mut self.causes
            && log.last_events.get(host.index()) != Some(&cause::current())
        {
            log.late_polls.push(self.now, LatePoll { host, at: Time(self.now), cause: cause::current() });
        }
    }

    /// Called after all events of an instant. Forgets the last due event, which gets no number if it had no effect.
    pub fn note_idle(&mut self) {
        if let Some(log) = &mut self.causes {
            log.due = None;
        }
    }

    /// Logs a period in which a task has waited for a core, or will run on one.
    pub fn note_core_time(&mut self, host: HostId, from: u64, until: u64) {
        self.report_if_busy(host, from, until, false);
        if let Some(log) = &mut self.causes
            && until - from >= MILLISECOND
        {
            log.core_times.push(self.now, CoreTime { host, from: Time(from), until: Time(until) });
        }
    }

    /// Counts a hit of a fault and logs its effect between two hosts. For an effect on one host, `from` equals `to`.
    pub fn record_fault_hit(&mut self, fault: FaultId, from: HostId, to: HostId, harm: Harm) {
        self.faults.hit(fault);
        self.log_fault_effect(fault, from, to, harm);
    }

    /// Logs the effect of a fault whose hit has already been counted.
    pub fn log_fault_effect(&mut self, fault: FaultId, from: HostId, to: HostId, harm: Harm) {
        if let Some(log) = &mut self.causes {
            log.effects.push(self.now, FaultEffect { fault, at: Time(self.now), from, to, harm });
        }
    }
}
