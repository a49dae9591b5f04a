//! Signals, the ends of threads, and waiting for child processes.

use std::io;

use nix::unistd::{Pid, getpgid};

use crate::linux::calls::call::{Action, CALL_COST, Call, NANOSECOND};
use crate::linux::proc::Activity;
use crate::linux::scheduler::{Blocker, NEVER, Wake};
use crate::linux::sys::page::SCRATCH_ADDRESS;
use crate::linux::sys::raw::resume;
use crate::linux::system::{Interruption, Thread};

/// The offset of `si_pid` in a `siginfo_t`.
const PID_OFFSET: u64 = 16;

/// The kernel does not report the end of a process's first thread while other threads run.
pub fn exit(call: &mut Call<'_>) -> io::Result<Action> {
    let tid = call.tracee.tid;
    if tid == call.own_process().pid && call.system.threads_of(call.process).len() > 1 {
        resume(tid, 0)?;
        while Activity::of(tid).is_some_and(|activity| !activity.is_zombie) {
            std::thread::yield_now();
        }
        call.system.remove_thread(call.thread);
    }
    Ok(Action::Pass)
}

/// The other threads end before the kernel reports the new program.
pub fn execute(call: &mut Call<'_>) -> io::Result<Action> {
    call.system.reports.set_independent(call.tracee.tid, false);
    Ok(Action::Pass)
}

/// `wait4` and `waitid`.
pub fn wait(call: &mut Call<'_>) -> io::Result<Action> {
    call.charge(CALL_COST);
    let (kind, id) = match call.int(0) {
        kind if call.number == libc::SYS_waitid => (kind as u32, call.int(1) as u32),
        -1 => (libc::P_ALL, 0),
        pid @ 1.. => (libc::P_PID, pid as u32),
        group => (libc::P_PGID, group.unsigned_abs()),
    };
    let options = if call.number == libc::SYS_waitid { call.int(3) } else { call.int(2) | libc::WEXITED };
    if options & libc::WNOHANG != 0 || call.is_interrupted() {
        return Ok(Action::Pass);
    }

    let peek = (options | libc::WNOHANG | libc::WNOWAIT) as u64;
    let result = call.inject(libc::SYS_waitid, &[kind.into(), id.into(), SCRATCH_ADDRESS, peek])?;
    if result == 0 && call.tracee.read_int(SCRATCH_ADDRESS + PID_OFFSET)? == 0 {
        return Ok(Action::block(Blocker::ChildExit, NEVER));
    }
    Ok(Action::Pass)
}

pub fn kill(call: &mut Call<'_>) -> io::Result<Action> {
    let target = call.int(0);
    let group = if target == 0 { getpgid(Some(call.tracee.tid))? } else { Pid::from_raw(target.wrapping_neg()) };
    let is_target = |pid: Pid| pid.as_raw() == target || target <= 0 && getpgid(Some(pid)) == Ok(group);

    for process in call.system.processes_where(|process| is_target(process.pid)) {
        match call.int(1) {
            0 => {}
            // Otherwise it would die at some real time, while other threads run.
            libc::SIGKILL if process != call.process => call.system.kill(process)?,
            _ => call.system.note_signal(process),
        }
    }
    Ok(Action::Pass)
}

/// `tkill` and `tgkill`.
pub(crate) fn kill_thread(call: &mut Call<'_>) -> io::Result<Action> {
    let tid = call.int(if call.number == libc::SYS_tgkill { 1 } else { 0 });
    let target = call.system.threads.iter().find(|(_, thread)| thread.tid.as_raw() == tid);
    if let Some((&thread, &Thread { process, .. })) = target {
        call.system.signalled.insert(thread);
        call.system.notified.insert(process);
    }
    Ok(Action::Pass)
}

/// The rare calls that send a signal. Any thread may get it.
pub(crate) fn kill_any(call: &mut Call<'_>) -> io::Result<Action> {
    if call.number == libc::SYS_pidfd_send_signal && call.int(1) == libc::SIGKILL {
        let info = std::fs::read_to_string(format!("/proc/{}/fdinfo/{}", call.tracee.tid, call.int(0)));
        let target = info.unwrap_or_default().lines().find_map(|line| line.strip_prefix("Pid:")?.trim().parse().ok());
        for process in call.system.processes_where(|process| Some(process.pid.as_raw()) == target) {
            call.system.kill(process)?;
        }
    }
    for process in call.system.processes_where(|_| true) {
        call.system.note_signal(process);
    }
    Ok(Action::Pass)
}

/// `pause`, `sigsuspend` and `sigtimedwait`.
pub(crate) fn wait_for_signal(call: &mut Call<'_>) -> io::Result<Action> {
    call.charge(CALL_COST);
    match call.wake() {
        Some(Wake::Signal) => return Ok(Action::Pass),
        Some(Wake::Timeout) => return Ok(Action::error(libc::EAGAIN)),
        Some(Wake::Event) | None => {}
    }

    let (interruption, timeout) = match call.number {
        libc::SYS_pause => (Interruption::Unblocked, None),
        libc::SYS_rt_sigsuspend => (call.read_mask(call.arguments[0])?, None),
        _ => {
            let [set] = call.tracee.read_words(call.arguments[0])?;
            (Interruption::Awaited(set), call.read_time(call.arguments[2], NANOSECOND)?)
        }
    };
    Ok(Action::poll(Vec::new(), call.deadline_after(timeout), interruption))
}

/// Every program sees one core. Runtimes then do not spin while they wait for another thread.
pub(crate) fn sched_getaffinity(call: &mut Call<'_>) -> io::Result<Action> {
    if (call.int(1) as usize) < size_of::<u64>() {
        return Ok(Action::error(libc::EINVAL));
    }
    call.tracee.write_words(call.arguments[2], [1])?;
    Ok(Action::Return(size_of::<u64>() as i64))
}
