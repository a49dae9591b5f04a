//! One turn: a thread runs until it blocks or ends.

use std::io;
use std::ops::ControlFlow::{self, Break, Continue};
use std::time::Duration;

use nix::sys::ptrace;
use nix::unistd::Pid;

use crate::interface::Leak;
use crate::linux::calls::call::{Action, Call, Resumption};
use crate::linux::calls::{handle, ids};
use crate::linux::checkpoint::{resume_if_saved, save_if_asked};
use crate::linux::launch::prepare_program;
use crate::linux::proc::is_thread_of;
use crate::linux::scheduler::{Blocker, NEVER, ProcessId, ThreadId, Wake};
use crate::linux::sys::raw::{change_signal, resume, resume_until_return};
use crate::linux::sys::reports::Stop;
use crate::linux::sys::tracee::Tracee;
use crate::linux::system::{Interruption, System};
use crate::linux::watchdog::{Alarm, Watchdog};

/// After this many calls and readings of the clock without blocking, a thread is put to sleep.
const CALLS_PER_TURN: i64 = 500;
/// The same limit, including the calls that take no simulated time.
const STOPS_PER_TURN: u32 = 100_000;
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
    system.turn_began = system.page.now();

    let result = Turn { system, watchdog, thread, process, is_exiting: false, stops: 0 }.run(wake);
    let cpu_time = system.page.now() - system.turn_began;
    system.processes.entry(process).and_modify(|process| process.cpu_time += cpu_time);
    system.threads.entry(thread).and_modify(|thread| thread.cpu_time += cpu_time);

    if let Some(state) = system.jobs.get_mut(&job) {
        state.clock.end_turn(system.page.now(), offsets);
        if !state.was_busy && system.threads.get(&thread).is_some_and(|thread| thread.pace.is_busy()) {
            state.was_busy = true;
            system.busy_jobs.push(job);
        }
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
            thread.pace.note_event();
        }

        let mut flow = Continue(0);
        if let Some(tracee) = thread.unhandled_call.take() {
            flow = self.handle_call(&tracee, resumption)?;
        }

        while let Continue(signal) = flow {
            let pid = self.system.process(self.process).pid;
            let thread = self.system.thread(self.thread);
            let tid = thread.tid;
            self.watchdog.note_resumed(pid, tid, thread.pace.time_slice());
            let resumed = if thread.unfinished_call.is_some() { resume_until_return(tid) } else { resume(tid, signal) };
            let stop = resumed.and_then(|()| self.system.reports.wait_for(tid));
            self.watchdog.note_stopped();
            flow = self.handle_stop(tid, stop?)?;
        }
        Ok(())
    }

    /// Returns the signal with which the thread continues, or 0, unless its turn is over.
    fn handle_stop(&mut self, tid: Pid, stop: Stop) -> io::Result<ControlFlow<(), i32>> {
        self.stops += 1;
        if !matches!(stop, Stop::Signal(_)) {
            self.note_progress();
        }

        match stop {
            Stop::Call => {
                let tracee = Tracee::of(tid)?;
                let yields = tracee.call_number() == libc::SYS_sched_yield;
                if yields || self.system.page.is_turn_over() || self.stops >= STOPS_PER_TURN {
                    let thread = self.system.thread(self.thread);
                    thread.unhandled_call = Some(tracee);
                    let penalty = thread.pace.note_full_turn();
                    return Ok(self.sleep(penalty));
                }
                self.handle_call(&tracee, None)
            }
            Stop::Signal(libc::SIGSTOP) => self.handle_sigstop(tid),
            Stop::Signal(signal) => {
                // A stop of the whole process has no signal to change.
                _ = change_signal(tid, |info| ids::show_sender(&self.system.ids, info));
                Ok(Continue(signal))
            }
            Stop::Returning => {
                if let Some(began) = self.system.thread(self.thread).unfinished_call.take() {
                    ids::finish(&self.system.ids, &began)?;
                }
                Ok(Continue(0))
            }
            Stop::Cloned | Stop::Vforked => self.add_child(tid, stop == Stop::Vforked),
            Stop::Executed => {
                self.system.reset_after_exec(self.thread);
                let tid = self.system.thread(self.thread).tid;
                prepare_program(self.system, self.process, &Tracee::of(tid)?, None)?;
                if resume_if_saved(&mut Call::new(self.system, self.thread, &Tracee::of(tid)?, None))? {
                    // The clock of its job changes with the next turn.
                    return Ok(self.sleep(Duration::ZERO));
                }
                Ok(Continue(0))
            }
            Stop::Ended(_) if self.is_exiting && self.system.threads_of(self.process).len() > 1 => {
                self.system.remove_thread(self.thread);
                Ok(Break(()))
            }
            Stop::Ended(_) => self.system.reap(self.process).map(Break),
        }
    }

    /// It depends on the real clock when a preempted thread gets on. A thread that spins forever leaks nothing.
    fn note_progress(&mut self) {
        let pace = &mut self.system.thread(self.thread).pace;
        if pace.is_computing() || pace.is_spinning() {
            pace.note_call();
            self.system.count_leak(Leak::Preempted);
        }
    }

    fn handle_call(&mut self, tracee: &Tracee, resumption: Option<Resumption>) -> io::Result<ControlFlow<(), i32>> {
        self.is_exiting = tracee.call_number() == libc::SYS_exit;
        let mut call = Call::new(self.system, self.thread, tracee, resumption);
        let action = if let Some(action) = save_if_asked(&mut call)? { action } else { handle(&mut call)? };
        let translated = ids::needs_finish(&call).then_some(call.arguments);
        // The call may have killed the thread's own job.
        let Some(thread) = self.system.threads.get_mut(&self.thread) else { return Ok(Break(())) };

        match action {
            Action::Pass => {
                if let Some(arguments) = translated {
                    tracee.set_arguments(&arguments)?;
                    thread.unfinished_call = Some(*tracee);
                }
            }
            Action::Delay(time) => {
                thread.unhandled_call = Some(*tracee);
                return Ok(self.sleep(time));
            }
            Action::Return(result) => tracee.set_result(result)?,
            Action::Block(mut wait) => {
                let penalty = thread.pace.note_wait(wait.deadline.saturating_sub(self.system.page.now()));
                wait.deadline = wait.deadline.saturating_add(penalty);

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
        let delay = match self.watchdog.take_alarm() {
            Some(Alarm::Computing) => self.system.thread(self.thread).pace.note_preemption(),
            Some(Alarm::Sleeping) => {
                self.system.count_leak(Leak::BlockedInKernel(Tracee::of(tid)?.call_number()));
                KERNEL_RETRY_INTERVAL
            }
            None => {
                self.system.count_leak(Leak::Unsupported("SIGSTOP"));
                Duration::ZERO
            }
        };
        self.system.has_output = true;
        Ok(self.sleep(delay))
    }

    fn add_child(&mut self, tid: Pid, is_vfork: bool) -> io::Result<ControlFlow<(), i32>> {
        let child = Pid::from_raw(ptrace::getevent(tid)? as i32);
        self.system.reports.wait_for_start(child)?;
        if is_thread_of(self.system.process(self.process).pid, child) {
            self.system.add_further_thread(self.process, child, id_address_of_child(&Tracee::of(tid)?)?);
            return Ok(Continue(0));
        }

        self.system.thread(self.thread).unfinished_call = Some(Tracee::of(tid)?);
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

/// The argument `child_tid` of a thread that is in `clone` or `clone3`.
fn id_address_of_child(parent: &Tracee) -> io::Result<u64> {
    let [clone_args, _, _, child_tid, ..] = parent.arguments();
    if parent.call_number() != libc::SYS_clone3 {
        return Ok(child_tid);
    }
    let [_flags, _pidfd, child_tid] = parent.read_words(clone_args)?;
    Ok(child_tid)
}
