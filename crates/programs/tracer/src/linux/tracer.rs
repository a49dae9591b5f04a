//! The tracer's interface, and its loop: run threads until all are blocked, and then move the clock.

use std::io;
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use collections::SortedMap;
use nix::sys::signal::{Signal as Posix, killpg};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::disk::{DiskAnswer, DiskRequest, DiskTicket};
use crate::interface::{ClockError, Job, JobExit, Leak, Machine, Signal};
use crate::linux::affinity::Affinity;
use crate::linux::calls::signal_descriptors;
use crate::linux::scheduler::{ThreadId, Wake};
use crate::linux::system::System;
use crate::linux::watchdog::Watchdog;
use crate::linux::{launch, turn};
use crate::socket::SocketRequest;

/// Descriptors are polled after I/O, once all threads are blocked. They are also polled at this simulated interval,
/// because some thread may always be ready, and calls such as `epoll_ctl` are not traced.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The real interval at which the tracer chooses its core, and looks for processes that others have killed.
const UPKEEP_INTERVAL: Duration = Duration::from_millis(100);
/// The tracer needs a descriptor for each socket of its processes.
const MIN_OPEN_FILES: u64 = 8192;

/// A set of programs in simulated time. Times are durations since its creation.
///
/// It must stay on its thread, which must not wait for other child processes meanwhile. Dropping it kills all jobs.
pub struct Tracer {
    system: System,
    watchdog: Watchdog,
    _affinity: Affinity,
    last_upkeep: Instant,
    /// Whether a thread has run since the last poll.
    has_run: bool,
    last_poll: Duration,
    /// The end of the last turn on both clocks, while a peer outside the simulation may be working on an answer.
    pace: Option<(Instant, Duration)>,
    time_at_real_pace: Duration,
}

impl Tracer {
    /// Checks that this system allows tracing, by running a shell.
    pub fn probe() -> io::Result<()> {
        let mut tracer = Self::new(0, Duration::from_secs(1_000_000_000))?;
        tracer.spawn(Command::new("/bin/sh").args(["-c", "read line; exit 0"]).stdin(Stdio::null()))?;
        while tracer.run_until(Duration::from_secs(1))? {}
        match tracer.take_exits()[..] {
            [exit] if exit.status.success() => Ok(()),
            _ => Err(io::Error::other("a traced shell did not run")),
        }
    }

    /// `date` is the time since 1970 that programs see at the start.
    pub fn new(seed: u64, date: Duration) -> io::Result<Self> {
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        let wanted = maximum.map_or(MIN_OPEN_FILES, |maximum| maximum.min(MIN_OPEN_FILES));
        if current.is_some_and(|current| current < wanted) {
            setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum })?;
        }

        Ok(Self {
            system: System::new(seed, date)?,
            // This comes first, so that its thread is not pinned.
            watchdog: Watchdog::start()?,
            _affinity: Affinity::new(),
            last_upkeep: Instant::now(),
            has_run: false,
            last_poll: Duration::ZERO,
            pace: None,
            time_at_real_pace: Duration::ZERO,
        })
    }

    pub fn now(&self) -> Duration {
        self.system.page.now()
    }

    /// Starts a command in its own process group. Use the child only for its pipes, and do not wait for it.
    pub fn spawn(&mut self, command: &mut Command) -> io::Result<(Job, Child)> {
        launch::spawn(&mut self.system, None, command)
    }

    /// The same on a simulated machine.
    pub fn spawn_on(&mut self, machine: Machine, command: &mut Command) -> io::Result<(Job, Child)> {
        launch::spawn(&mut self.system, Some(machine), command)
    }

    /// From now on, the job's connections to this address are simulated, and so is its server at this port.
    pub fn simulate_address(&mut self, job: Job, address: SocketAddr) {
        self.system.network.simulate_address(job, address);
    }

    /// What programs have asked of the simulated network since the last call.
    pub fn take_socket_requests(&mut self) -> Vec<SocketRequest> {
        std::mem::take(&mut self.system.network.requests)
    }

    /// What programs have asked of their simulated disks since the last call. Each request needs one answer.
    pub fn take_disk_requests(&mut self) -> Vec<DiskRequest> {
        std::mem::take(&mut self.system.disks.requests)
    }

    /// Does nothing if the thread has ended.
    pub fn answer_disk_request(&mut self, ticket: DiskTicket, answer: DiskAnswer) {
        let thread = ThreadId(ticket.0);
        if self.system.threads.contains_key(&thread) {
            self.system.disks.answers.insert(thread, answer);
            self.system.scheduler.wake(thread);
        }
    }

    /// Waits that have begun keep their deadlines.
    pub fn set_clock_error(&mut self, job: Job, error: ClockError) {
        let now = self.now();
        self.system.jobs.entry(job).and_modify(|state| state.clock.set(now, error));
    }

    /// While this is set, a thread that has given work to another one is slow to make its next write to a file or to
    /// its standard output, as if it computed in between.
    pub fn set_slow_files(&mut self, job: Job, are_slow: bool) {
        self.system.jobs.entry(job).and_modify(|state| state.has_slow_files = are_slow);
    }

    /// Does nothing if the job has ended.
    pub fn signal(&mut self, job: Job, signal: Signal) -> io::Result<()> {
        let system = &mut self.system;
        let Some(state) = system.jobs.get_mut(&job) else { return Ok(()) };
        if signal == Signal::Terminate {
            state.is_terminating = true;
            // Every process may have left the group.
            _ = killpg(state.leader, Posix::SIGTERM);
        }

        for process in system.processes_where(|process| process.job == job) {
            match signal {
                Signal::Terminate => system.note_signal(process),
                Signal::Kill => system.kill(process)?,
                Signal::Pause | Signal::Resume => {
                    for thread in system.threads_of(process) {
                        system.scheduler.set_paused(thread, signal == Signal::Pause);
                    }
                }
            }
        }
        self.system.needs_poll = true;
        Ok(())
    }

    pub fn kill_all(&mut self) {
        for process in self.system.processes_where(|_| true) {
            // The kernel kills whatever is left when this thread ends.
            _ = self.system.kill(process);
        }
    }

    /// Tells the tracer that the caller has used its own end of a program's socket or pipe.
    pub fn note_input(&mut self) {
        self.system.needs_poll = true;
    }

    /// Runs the programs until the clock reaches `limit`, or until they are blocked after producing output. Returns
    /// whether there may be output or an exit. The clock may pass `limit` by the length of one turn.
    pub fn run_until(&mut self, limit: Duration) -> io::Result<bool> {
        if self.last_upkeep.elapsed() >= UPKEEP_INTERVAL {
            self.do_upkeep()?;
        }

        while self.now() < limit {
            self.expire_timers()?;
            self.refresh_signal_descriptors()?;
            let now = self.now();
            let is_overdue = self.has_run && now >= self.last_poll + POLL_INTERVAL;
            if is_overdue || self.system.needs_poll && !self.system.scheduler.has_ready(now) {
                self.poll()?;
            }

            if let Some((thread, wake)) = self.take_signalled().or_else(|| self.system.scheduler.pick(now)) {
                let state = self.system.thread(thread);
                Affinity::pin(state.tid, &mut state.core);
                turn::run(&mut self.system, &mut self.watchdog, thread, wake)?;
                self.has_run = true;
                self.system.needs_poll |= self.system.has_output;
                self.pace = self.system.network.has_outside_peer().then(|| (Instant::now(), self.now()));
            } else if self.system.has_output {
                break;
            } else {
                let System { scheduler, timers, .. } = &self.system;
                let target = limit.min(scheduler.next_deadline()).min(timers.next_due());
                self.advance(if self.has_run { target.min(self.last_poll + POLL_INTERVAL) } else { target })?;
            }
        }
        Ok(std::mem::take(&mut self.system.has_output))
    }

    /// The jobs in which a thread has been found in a busy loop since the last call. Each job is returned once.
    pub fn take_busy_jobs(&mut self) -> Vec<Job> {
        std::mem::take(&mut self.system.busy_jobs)
    }

    pub fn take_exits(&mut self) -> Vec<JobExit> {
        std::mem::take(&mut self.system.exits)
    }

    /// How often each leak has occurred.
    pub const fn leaks(&self) -> &SortedMap<Leak, u64> {
        &self.system.leaks
    }

    /// The simulated time that could not be skipped, because a connection to a peer outside was open.
    pub const fn time_at_real_pace(&self) -> Duration {
        self.time_at_real_pace
    }

    fn do_upkeep(&mut self) -> io::Result<()> {
        self.last_upkeep = Instant::now();
        Affinity::choose_core();

        for process in self.system.processes_where(|_| true) {
            let Some(pid) = self.system.processes.get(&process).map(|process| process.pid) else { continue };
            if self.system.reports.has_ended(pid)? {
                self.system.count_leak(Leak::KilledFromOutside);
                self.system.reap(process)?;
                self.system.needs_poll = true;
            }
        }
        Ok(())
    }

    fn expire_timers(&mut self) -> io::Result<()> {
        let now = self.now();
        for process in self.system.timers.expire(now)? {
            self.system.note_signal(process);
            self.system.needs_poll = true;
        }
        Ok(())
    }

    fn refresh_signal_descriptors(&mut self) -> io::Result<()> {
        while let Some(id) = self.system.notified.pop_first() {
            if let Some(process) = self.system.processes.get(&id).filter(|it| !it.signal_masks.is_empty()) {
                signal_descriptors::refresh(process)?;
                self.system.needs_poll = true;
            }
        }
        Ok(())
    }

    /// Ends the wait of a thread that has a signal. It must run before the next one is examined, because the first
    /// thread to run takes a signal that was sent to the whole process.
    fn take_signalled(&mut self) -> Option<(ThreadId, Wake)> {
        let System { signalled, scheduler, threads, .. } = &mut self.system;
        loop {
            let thread = *signalled.iter().find(|id| scheduler.is_waiting(**id) && threads[*id].wait.is_some())?;
            signalled.remove(&thread);
            if threads[&thread].wait.as_ref()?.interruption.is_due(threads[&thread].tid) {
                scheduler.wake(thread);
                // It may have further signals.
                signalled.insert(thread);
                return Some((thread, Wake::Signal));
            }
        }
    }

    /// Wakes the threads whose descriptors have events, and returns whether there are any.
    fn poll(&mut self) -> io::Result<bool> {
        self.system.needs_poll = false;
        self.has_run = false;
        self.last_poll = self.now();

        let System { scheduler, readiness, .. } = &mut self.system;
        let mut has_woken = false;
        readiness.collect(|thread| {
            scheduler.wake(thread);
            has_woken = true;
        })?;
        Ok(has_woken)
    }

    /// Moves the clock while all threads are blocked. A peer outside the simulation answers in real time, so the clock
    /// must not outrun it: a query of milliseconds would seem to take a minute.
    fn advance(&mut self, mut target: Duration) -> io::Result<()> {
        if let Some((instant, time)) = self.pace
            && self.system.network.has_outside_peer()
        {
            let before = self.now();
            loop {
                let remaining = (target - time).saturating_sub(instant.elapsed());
                self.system.readiness.sleep(remaining)?;
                if self.poll()? || remaining.is_zero() {
                    break;
                }
            }
            target = target.min(time + instant.elapsed());
            self.time_at_real_pace += target.saturating_sub(before);
        }
        self.system.page.advance_to(target);
        Ok(())
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        self.kill_all();
    }
}
