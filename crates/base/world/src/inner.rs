//! The state of a world, which one lock protects.
//!
//! [`Inner`] advances from event to event. No code of a process may run while the lock is held, because it could call
//! the world again. That includes wakers, completions, subscribers and destructors. They are collected in [`Deferred`],
//! and the caller runs them after it has released the lock.

use std::sync::Arc;
use std::task::Waker;

use collections::SortedMap;
use protocol::run_time::Time;
use runtime::cause::Cause;
use runtime::observation::ProcessEnd;
use runtime::{Completion, DiskResult, Observation};

use crate::causes::CauseLog;
use crate::disk::event::ReadyCompletion;
use crate::disk::profile::DiskProfile;
use crate::event::{Event, FactEvent};
use crate::executor::Node;
use crate::fault::registry::Faults;
use crate::hardware::machine::Hardware;
use crate::heap::{Heap, Key, Scheduled};
use crate::host::{End, HostState};
use crate::ids::HostId;
use crate::kernel::Kernel;
use crate::net::state::Net;
use crate::streams::Streams;
use crate::trace::Trace;
use crate::words::{Kind, NO_HOST};

/// Counters of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counters {
    /// Events of the world.
    pub events: u64,
    /// Instants at which anything happened.
    pub instants: u64,
    /// Timers that expired.
    pub timers: u64,
    /// Connections that were opened.
    pub connections: u64,
    /// Arrivals of data.
    pub deliveries: u64,
    /// Bytes that arrived.
    pub bytes_delivered: u64,
    /// Retransmissions of data and of handshakes.
    pub retransmissions: u64,
    /// Connections that timed out.
    pub timeouts: u64,
    /// RSTs that arrived.
    pub resets: u64,
    /// Disk operations.
    pub disk_ops: u64,
    /// Bytes written to disks.
    pub bytes_written: u64,
    /// Bytes read from disks.
    pub bytes_read: u64,
    /// Fsyncs of files and directories.
    pub syncs: u64,
    pub observations: u64,
}

/// The work that the caller does after it has released the lock.
#[derive(Default)]
pub(crate) struct Deferred {
    pub wakes: Vec<(u64, Waker)>,
    pub completions: Vec<ReadyCompletion>,
    pub events: Vec<Event>,
    pub facts: Vec<FactEvent>,
    /// Values that are only dropped.
    pub garbage: Vec<Garbage>,
}

/// Values whose destructors may call the world.
#[expect(dead_code, reason = "it is only dropped")]
pub(crate) enum Garbage {
    Waker(Waker),
    Completion(Completion, Option<DiskResult>),
    Event(Scheduled),
    Node(Arc<Node>),
}

impl Deferred {
    pub fn is_empty(&self) -> bool {
        self.wakes.is_empty()
            && self.completions.is_empty()
            && self.events.is_empty()
            && self.facts.is_empty()
            && self.garbage.is_empty()
    }
}

pub(crate) struct Inner {
    pub now: u64,
    /// The date at the true time 0, in ms since 1970.
    pub epoch_ms: i64,
    pub heap: Heap,
    pub hosts: Vec<HostState>,
    pub by_name: SortedMap<Arc<str>, HostId>,
    pub net: Net,
    pub hardware: Hardware,
    pub faults: Faults,
    pub streams: Streams,
    pub trace: Trace,
    pub counters: Counters,
    pub out: Deferred,
    /// Whether the world has subscribers.
    pub observed: bool,
    /// Whether it has a subscriber for facts.
    pub reports_facts: bool,
    pub disk_profile: DiskProfile,
    pub kernel: Kernel,
    /// The number of the current event.
    pub current: u64,
    pub causes: Option<Box<CauseLog>>,
}

impl Inner {
    pub fn host(&self, host: HostId) -> &HostState {
        &self.hosts[host.index()]
    }

    pub fn host_mut(&mut self, host: HostId) -> &mut HostState {
        &mut self.hosts[host.index()]
    }

    pub fn is_running(&self, host: HostId, start: u32) -> bool {
        self.host(host).process.as_ref().is_some_and(|process| process.start == start)
    }

    /// Adds an event to the trace, makes it the current cause, and returns its number.
    pub fn begin_event(&mut self, host: Option<HostId>, kind: Kind, size: u64) -> u64 {
        self.current = self.trace.event(self.now, host.map_or(NO_HOST, |host| host.0), kind as u8, size);
        self.note_event(host, kind, size);
        if let Some(cause) = &mut self.heap.cause {
            *cause = Cause(self.current);
        }
        self.current
    }

    /// Adds an observation to the trace. Returns its number and its time if there are subscribers.
    pub fn trace_observation(&mut self, host: Option<HostId>, cause: Cause, what: &Observation) -> Option<(u64, Time)> {
        use std::hash::Hash;
        self.counters.observations += 1;
        let id = self.trace.event(self.now, host.map_or(NO_HOST, |host| host.0), Kind::Observed as u8, 0);
        self.trace.annotate_last_event(cause, what);
        what.hash(&mut self.trace);
        self.observed.then_some((id, Time(self.now)))
    }

    /// Adds an observation to the trace. Subscribers see it after the lock is released.
    pub fn observe(&mut self, host: Option<HostId>, cause: Cause, what: Observation) {
        if let Some((id, at)) = self.trace_observation(host, cause, &what) {
            self.out.events.push(Event { id, at, host, cause, what });
        }
    }

    pub fn wake(&mut self, waker: Option<Waker>) {
        if let Some(waker) = waker {
            self.out.wakes.push((self.current, waker));
        }
    }

    /// Stores `waker` in `slot`.
    pub fn set_waker(slot: &mut Option<Waker>, waker: &Waker, garbage: &mut Vec<Garbage>) {
        if slot.as_ref().is_none_or(|old| !old.will_wake(waker))
            && let Some(old) = slot.replace(waker.clone())
        {
            garbage.push(Garbage::Waker(old));
        }
    }

    /// Advances the time to the next event, and handles all events of that instant. Returns `false` if there are none
    /// left.
    pub fn advance(&mut self) -> bool {
        let Some(next) = self.heap.next() else { return false };
        assert!(next >= self.now, "time went back: {} -> {next}", self.now);
        self.move_to(next);
        self.counters.instants += 1;

        let mut events = 0_u64;
        while let Some((origin, event)) = self.heap.pop_due(next) {
            self.heap.cause = Some(origin.cause);
            self.note_due(origin, &event);
            self.handle_event(event);
            events += 1;
            assert!(events < 100_000_000, "the world's own events do not let time move at {next} ns");
        }

        self.heap.cause = None;
        self.note_idle();
        self.counters.events += events;
        true
    }

    /// Sets the time.
    pub fn move_to(&mut self, now: u64) {
        self.take_ended_timers();
        self.now = now;
        self.heap.now = now;
    }

    fn handle_event(&mut self, event: Scheduled) {
        match event {
            Scheduled::Timer { host, waker, .. } => {
                self.begin_event(host, Kind::Timer, 0);
                self.counters.timers += 1;
                self.fire_timer(host, waker);
            }
            Scheduled::Deliver(pipe) => self.deliver(pipe),
            Scheduled::Credit(pipe) => self.credit(pipe),
            Scheduled::Transmit(pipe) => self.transmit_due(pipe),
            Scheduled::Retransmit(pipe) => self.retransmit(pipe),
            Scheduled::Reset(conn, side) => self.reset_arrives(conn, side),
            Scheduled::Syn(attempt) => self.syn_arrives(attempt),
            Scheduled::ConnectResult(attempt, outcome) => self.connect_result_arrives(attempt, outcome),
            Scheduled::Established(conn, tries) => self.on_final_ack(conn, tries),
            Scheduled::Disk(event) => self.complete_disk_operation(event),
            Scheduled::Fault(id, step) => self.fault_step(id, step),
            Scheduled::Thread(step) => self.continue_thread(step),
            Scheduled::SleepEnds(host) => self.notice_timers(host),
            Scheduled::JobEnds(lane) => self.on_job_end(lane),
            Scheduled::PauseEnds(host) => self.wake_thread(host),
        }
    }

    /// Schedules a timer for the monotonic time `mono`. If `slot` is a timer that is still scheduled, only its waker is
    /// updated.
    pub fn timer(&mut self, host: Option<HostId>, mono: u64, waker: &Waker, slot: Option<Key>) -> Key {
        if let Some(key) = slot
            && let Some(Scheduled::Timer { waker: old, .. }) = self.heap.get_mut(key)
        {
            if !old.will_wake(waker) {
                let old = std::mem::replace(old, waker.clone());
                self.out.garbage.push(Garbage::Waker(old));
            }
            return key;
        }

        let mono = self.round_to_timer_tick(host, mono);
        let at = host.map_or(mono, |host| self.host(host).clock.true_time(mono));
        self.heap.push(at.max(self.now), Scheduled::Timer { host, mono, waker: waker.clone() })
    }

    /// Ends the process on `host`, if one is running. Unless `machine_stays_up`, the host also vanishes from the
    /// network.
    pub fn end_process(&mut self, host: HostId, end: End, machine_stays_up: bool) {
        let state = &mut self.hosts[host.index()];
        if !machine_stays_up {
            state.up = false;
        }
        let Some(process) = state.process.take() else {
            if !machine_stays_up {
                // Connections that an earlier process has left to the kernel are lost with the machine.
                self.close_all(host, 0, false);
            }
            return;
        };

        // Mark the process as dead before its tasks end. Their destructors run later in any order, and their calls to
        // the world then have no effect.
        process.alive.store(false, std::sync::atomic::Ordering::Relaxed);
        state.last_end = Some(end.clone());
        state.paused = 0;
        let parked = std::mem::take(&mut state.parked);
        let waiters = std::mem::take(&mut state.end_waiters);

        let how = match end {
            End::Exited => ProcessEnd::Exited,
            End::Killed => ProcessEnd::Killed,
            End::Lost => ProcessEnd::PowerLost,
            End::Panicked { .. } => ProcessEnd::Panicked,
        };
        let why = if let End::Panicked { task, message } = end { format!("{task}: {message}") } else { String::new() };
        let cause = Cause(self.begin_event(Some(host), Kind::Ended, how as u64));
        self.observe(Some(host), cause, Observation::ProcessEnded { how, why });

        self.out.garbage.extend(parked.into_iter().map(|parked| Garbage::Completion(parked.done, Some(parked.result))));
        self.close_all(host, process.start, machine_stays_up);
        self.close_files(host);
        for waker in waiters {
            self.wake(Some(waker));
        }
        process.node.kill();
        self.out.garbage.push(Garbage::Node(process.node));
    }

    pub fn pause(&mut self, host: HostId) {
        let state = self.host_mut(host);
        let Some(process) = &state.process else { return };
        state.paused += 1;
        if state.paused == 1 {
            process.node.pause();
            self.begin_event(Some(host), Kind::Paused, 0);
        }
    }

    pub fn resume(&mut self, host: HostId) {
        let state = self.host_mut(host);
        state.paused = state.paused.saturating_sub(1);
        if state.paused > 0 {
            return;
        }

        let parked = std::mem::take(&mut state.parked);
        let Some(process) = &state.process else { return };
        process.node.resume();
        self.begin_event(Some(host), Kind::Resumed, 0);
        self.wake_thread(host);
        self.out.completions.extend(parked);
    }
}
