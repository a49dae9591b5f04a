//! Translates the ids of processes and threads in the arguments and results of calls; see [`crate::linux::ids`].

use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use crate::linux::calls::call::{Action, Call};
use crate::linux::calls::files::{read_path, with_terminator};
use crate::linux::ids::Ids;
use crate::linux::sys::page::SCRATCH_ADDRESS;
use crate::linux::sys::raw::{PID_FIELD, SignalFields};
use crate::linux::sys::tracee::Tracee;

/// The calls that stop only because of their ids.
pub const CALLS: &[i64] = &[
    libc::SYS_getppid,
    libc::SYS_getpgrp,
    libc::SYS_getpgid,
    libc::SYS_setpgid,
    libc::SYS_getsid,
    libc::SYS_setsid,
    libc::SYS_getpriority,
    libc::SYS_setpriority,
    libc::SYS_prlimit64,
    libc::SYS_pidfd_open,
    libc::SYS_sched_getparam,
    libc::SYS_sched_setparam,
    libc::SYS_sched_getscheduler,
    libc::SYS_sched_setscheduler,
    libc::SYS_sched_getattr,
    libc::SYS_sched_setattr,
    libc::SYS_ioprio_get,
    libc::SYS_ioprio_set,
    libc::SYS_process_vm_readv,
];

/// No path in `/proc` that has an id is longer.
const MAX_PATH_BYTES: usize = 1000;

/// The indexes of the arguments that may be ids. Where such an argument is something else, such as a user or a
/// descriptor, its value is no shown id and stays unchanged.
const fn id_arguments(number: i64) -> &'static [usize] {
    match number {
        libc::SYS_kill
        | libc::SYS_tkill
        | libc::SYS_rt_sigqueueinfo
        | libc::SYS_wait4
        | libc::SYS_getpgid
        | libc::SYS_getsid
        | libc::SYS_prlimit64
        | libc::SYS_pidfd_open
        | libc::SYS_sched_getparam
        | libc::SYS_sched_setparam
        | libc::SYS_sched_getscheduler
        | libc::SYS_sched_setscheduler
        | libc::SYS_sched_getattr
        | libc::SYS_sched_setattr
        | libc::SYS_process_vm_readv => &[0],
        libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo | libc::SYS_setpgid => &[0, 1],
        libc::SYS_waitid
        | libc::SYS_getpriority
        | libc::SYS_setpriority
        | libc::SYS_ioprio_get
        | libc::SYS_ioprio_set => &[1],
        // The filter stops only `F_SETOWN`.
        libc::SYS_fcntl => &[2],
        _ => &[],
    }
}

const fn returns_id(number: i64) -> bool {
    let creates = matches!(number, libc::SYS_clone | libc::SYS_clone3 | libc::SYS_fork | libc::SYS_vfork);
    let asks = matches!(number, libc::SYS_getppid | libc::SYS_getpgrp | libc::SYS_getpgid | libc::SYS_getsid);
    creates || asks || matches!(number, libc::SYS_setsid | libc::SYS_wait4)
}

/// The index of the argument in which the call returns a `siginfo_t`.
const fn info_argument(number: i64) -> Option<usize> {
    match number {
        libc::SYS_waitid => Some(2),
        libc::SYS_rt_sigtimedwait => Some(1),
        _ => None,
    }
}

/// Gives the call's handler the real ids.
pub(crate) fn resolve_arguments(call: &mut Call<'_>) {
    for &index in id_arguments(call.number) {
        call.arguments[index] = call.system.ids.resolve(call.int(index)) as u64;
    }
}

/// Whether the thread must stop again when the kernel has executed the call, for [`finish`].
pub(crate) fn needs_finish(call: &Call<'_>) -> bool {
    call.arguments != call.tracee.arguments() || returns_id(call.number) || info_argument(call.number).is_some()
}

/// Restores the arguments of a thread that is about to return from a call, and replaces the real ids in its results.
/// `began` has the registers with which the program made the call.
pub fn finish(ids: &Ids, began: &Tracee) -> io::Result<()> {
    let returning = Tracee::of(began.tid)?;
    let mut result = returning.result();
    if result > 0 && returns_id(began.call_number()) {
        result = ids.show(result as i32).into();
    }

    if let Some(index) = info_argument(began.call_number())
        && result >= 0
        && began.arguments()[index] != 0
    {
        let address = began.arguments()[index];
        let mut info = returning.read_signal_fields(address)?;
        show_sender(ids, &mut info);
        returning.write(address + 4 * PID_FIELD as u64, &info[PID_FIELD].to_ne_bytes())?;
    }
    returning.set_return(&began.arguments(), result)
}

/// Replaces the id of the process that has sent a signal, or whose end it reports. glibc ignores its own signals unless
/// that id is the result of `getpid`.
pub(crate) fn show_sender(ids: &Ids, info: &mut SignalFields) {
    let [signal, _, code, ..] = *info;
    if signal == libc::SIGCHLD || matches!(code, libc::SI_USER | libc::SI_TKILL) {
        info[PID_FIELD] = ids.show(info[PID_FIELD]);
    }
}

/// `getpid` and `gettid`.
pub fn own_id(call: &mut Call<'_>) -> io::Result<Action> {
    let real = if call.number == libc::SYS_getpid { call.own_process().pid } else { call.tracee.tid };
    Ok(Action::Return(call.system.ids.show(real.as_raw()).into()))
}

/// `capget` and `capset`, which have the id behind a version number.
pub(crate) fn capabilities(call: &mut Call<'_>) -> io::Result<Action> {
    let version = call.tracee.read_int(call.arguments[0])?;
    let shown = call.tracee.read_int(call.arguments[0] + 4)?;
    let real = call.system.ids.resolve(shown);
    if real != shown {
        call.tracee.write(SCRATCH_ADDRESS, [version, real].map(i32::to_ne_bytes).as_flattened())?;
        call.arguments[0] = SCRATCH_ADDRESS;
    }
    Ok(Action::Pass)
}

/// The calls that look at a file, which may be in the folder of a process in `/proc`.
pub(crate) fn resolve_path(call: &mut Call<'_>) -> io::Result<Action> {
    let has_directory = !matches!(call.number, libc::SYS_open | libc::SYS_stat | libc::SYS_readlink | libc::SYS_access);
    let index = usize::from(has_directory);
    let given = read_path(call, call.arguments[index])?;
    if !given.starts_with("/proc") || given.as_os_str().as_bytes().len() > MAX_PATH_BYTES {
        return Ok(Action::Pass);
    }

    let mut real = PathBuf::new();
    for part in &given {
        match part.to_str().and_then(|part| part.parse().ok()) {
            Some(shown) => real.push(call.system.ids.resolve(shown).to_string()),
            None => real.push(part),
        }
    }
    if real != given {
        call.tracee.write(SCRATCH_ADDRESS, &with_terminator(&real))?;
        call.arguments[index] = SCRATCH_ADDRESS;
    }
    Ok(Action::Pass)
}
