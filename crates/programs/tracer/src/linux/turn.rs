//! One turn: a thread runs until it blocks or ends.

use std::io;
use std::ops::ControlFlow::{self, Break, Continue};
use std::time::Duration;

use nix::sys::ptrace;
use nix::unistd::Pid;

use crate::interface::Leak;
use crate::linux::calls::call::{Action, Call, Resumption};
use crate::linux::calls::handle;
use crate::linux::launch::prepare_program;
use crate::linux::proc::is_thread_of;
use crate::linux::scheduler::{Blocker, NEVER, ProcessId, ThreadId, Wake};
use crate::linux::sys::raw::resume;
use crate::linux::sys::reports::Stop;
use crate::linux::sys::tracee::Tracee;
use crate::linux::system::{Interruption, System, Thread};
use crate::linux::watchdog::{Alarm, Watchdog};

/// After this many calls and readings of the clock without blocking, a thread is put to sleep.
const CALLS_PER_TURN: i64 = 500;
/// The same limit, including the calls that take no simulated time.
const STOPS_PER_TURN: u32 = 100_000;
/// The sleep doubles each time, so that a busy loop soon lets simulated time pass.
const MIN_PENALTY: Duration = Duration::from_micros(10);
const MAX_PENALTY: Duration = Duration::from_millis(8);
/// A loop of shorter timeouts is a busy loop too. After so many in a row, its timeouts get the same penalty.
const SHORT_TIMEOUT: Duration = Duration::from_micros(150);
const MAX_SHORT_TIMEOUTS: u32 = 100;
/// A call that blocks in the kernel is repeated after this time.
const KERNEL_RETRY_INTERVAL: Duration = Duration::from_millis(100);

struct Turn<'a> {
    system: &'a mut System,
    watchdog: &'a mut Watchdog,
    thread: ThreadId,
    process: ProcessId,
    /// Whether the thread's last call ends only the thread, and not its process.
    is_exiting: bool,
    stops: u32,
}

pub fn run(system: &mut System, watchdog: &mut Watchdog, thread: ThreadId, wake: Wake) -> io::Result<()> {
    let process = system.thread(thread).process;
    let job = system.process(process).job;
    let offsets = system.jobs[&job].clock.offsets(system.page.now());
    system.page.start_turn(CALLS_PER_TURN, offsets.monotonic_ns, offsets.date_ns);

    let result = Turn { system, watchdog, thread, process, is_exiting: false, stops: 0 }.run(wake);
    if let Some(state) = system.jobs.get_mut(&job) {
        state.clock.end_turn(system.page.now(), offsets);
    }
    match result {
        Err(error) if error.raw_os_error() == Some(libc::ESRCH) => {
            system.count_leak(Leak::KilledFromOutside);
            system.kill(process)
        }
        result => result,
    }
}

impl Turn<'_> {
    fn run(&mut self, wake: Wake) -> io::Result<()> {
        let resumption = self.system.take_wait(self.thread).map(|wait| Resumption { wake, deadline: wait.deadline });
        let thread = self.system.thread(self.thread);
        if wake != Wake::Timeout {
            thread.short_timeouts = 0;
        }

        let mut flow = Continue(0);
        if let Some(tracee) = thread.unhandled_call.take() {
            flow = self.handle_call(&tracee, resumption)?;
        }

        while let Continue(signal) = flow {
            let tid = self.system.thread(self.thread).tid;
            self.watchdog.note_resumed(self.system.process(self.process).pid, tid);
            let stop = resume(tid, signal).and_then(|()| self.system.reports.wait_for(tid));
            self.watchdog.note_stopped();
            flow = self.handle_stop(tid, stop?)?;
        }
        Ok(())
    }

    /// Returns the signal with which the thread continues, or 0, unless its turn is over.
    fn handle_stop(&mut self, tid: Pid, stop: Stop) -> io::Result<ControlFlow<(), i32>> {
        self.stops += 1;
        match stop {
            Stop::Call => {
                let tracee = Tracee::of(tid)?;
                let yields = tracee.call_number() == libc::SYS_sched_yield;
                if yields || self.system.page.is_turn_over() || self.stops >= STOPS_PER_TURN {
                    let thread = self.system.thread(self.thread);
                    thread.unhandled_call = Some(tracee);
                    let penalty = raise_penalty(thread);
                    return Ok(self.sleep(penalty));
                }
                self.handle_call(&tracee, None)
            }
            Stop::Signal(libc::SIGSTOP) => self.handle_sigstop(tid),
            Stop::Signal(signal) => Ok(Continue(signal)),
            Stop::Cloned | Stop::Vforked => self.add_child(tid, stop == Stop::Vforked),
            Stop::Executed => {
                self.system.reset_after_exec(self.thread);
                let tracee = Tracee::of(self.system.thread(self.thread).tid)?;
                prepare_program(self.system, self.process, &tracee, None)?;
                Ok(Continue(0))
            }
            Stop::Ended(_) if self.is_exiting && self.system.threads_of(self.process).len() > 1 => {
                self.system.remove_thread(self.thread);
                Ok(Break(()))
            }
            Stop::Ended(_) => self.system.reap(self.process).map(Break),
        }
    }

    fn handle_call(&mut self, tracee: &Tracee, resumption: Option<Resumption>) -> io::Result<ControlFlow<(), i32>> {
        self.is_exiting = tracee.call_number() == libc::SYS_exit;
        let action = handle(&mut Call::new(self.system, self.thread, tracee, resumption))?;
        // The call may have killed the thread's own job.
        let Some(thread) = self.system.threads.get_mut(&self.thread) else { return Ok(Break(())) };

        match action {
            Action::Pass => {}
            Action::Return(result) => tracee.set_result(result)?,
            Action::Block(mut wait) => {
                let is_short = wait.deadline <= self.system.page.now() + SHORT_TIMEOUT;
                thread.short_timeouts = if is_short { thread.short_timeouts.saturating_add(1) } else { 0 };
                if thread.short_timeouts > MAX_SHORT_TIMEOUTS {
                    wait.deadline += raise_penalty(thread);
                } else {
                    thread.penalty = Duration::ZERO;
                }

                self.system.scheduler.block(self.thread, wait.blocker, wait.deadline);
                for interest in &wait.interests {
                    self.system.readiness.add_waiter(&interest.stream, self.thread, interest.events)?;
                }
                if !matches!(wait.interruption, Interruption::Unblocked) {
                    // A signal that was blocked until now may already be pending.
                    self.system.signalled.insert(self.thread);
                }
                thread.unhandled_call = Some(*tracee);
                thread.wait = Some(wait);
                return Ok(Break(()));
            }
        }
        Ok(Continue(0))
    }

    /// The signal is never delivered. The kernel restarts an interrupted call when the thread continues.
    fn handle_sigstop(&mut self, tid: Pid) -> io::Result<ControlFlow<(), i32>> {
        let (leak, delay) = match self.watchdog.take_alarm() {
            Some(Alarm::Sleeping) => (Leak::BlockedInKernel(Tracee::of(tid)?.call_number()), KERNEL_RETRY_INTERVAL),
            Some(Alarm::Computing(time)) => (Leak::Preempted, time),
            None => (Leak::Unsupported("SIGSTOP"), Duration::ZERO),
        };
        self.system.count_leak(leak);
        self.system.has_output = true;
        Ok(self.sleep(delay))
    }

    fn add_child(&mut self, tid: Pid, is_vfork: bool) -> io::Result<ControlFlow<(), i32>> {
        let child = Pid::from_raw(ptrace::getevent(tid)? as i32);
        self.system.reports.wait_for_start(child)?;
        if is_thread_of(self.system.process(self.process).pid, child) {
            self.system.add_thread(self.process, child);
            self.system.reports.set_independent(child, true);
            return Ok(Continue(0));
        }

        let job = self.system.process(self.process).job;
        let process = self.system.add_process(job, child);
        if is_vfork {
            self.system.scheduler.block(self.thread, Blocker::Vfork(process), NEVER);
            return Ok(Break(()));
        }
        Ok(Continue(0))
    }

    fn sleep(&mut self, time: Duration) -> ControlFlow<(), i32> {
        self.system.scheduler.block(self.thread, Blocker::Time, self.system.page.now() + time);
        Break(())
    }
}

fn raise_penalty(thread: &mut Thread) -> Duration {
    thread.penalty = (2 * thread.penalty).clamp(MIN_PENALTY, MAX_PENALTY);
    thread.penalty
}
