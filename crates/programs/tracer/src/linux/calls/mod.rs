//! The system calls at which a thread stops, and their handlers. The kernel handles all other calls directly.
//!
//! A handler that blocks its thread is called again when the wait ends.

mod address;
pub mod call;
mod clocks;
mod disk;
pub mod files;
mod futexes;
pub mod ids;
mod machine;
mod polling;
mod processes;
pub mod signal_descriptors;
mod simulated_sockets;
mod sockets;
mod streams;
mod timers;

use std::io;

use call::{Action, Call};

use crate::interface::Leak;

type Handler = fn(&mut Call<'_>) -> io::Result<Action>;

/// The most frequent calls come first.
const HANDLERS: &[(i64, Handler)] = &[
    (libc::SYS_futex, futexes::futex),
    (libc::SYS_read, streams::read),
    (libc::SYS_write, streams::write),
    (libc::SYS_epoll_wait, polling::epoll_wait),
    (libc::SYS_epoll_pwait, polling::epoll_wait),
    (libc::SYS_epoll_pwait2, polling::epoll_wait),
    (libc::SYS_poll, polling::poll),
    (libc::SYS_ppoll, polling::poll),
    (libc::SYS_select, polling::select),
    (libc::SYS_pselect6, polling::select),
    (libc::SYS_readv, streams::read),
    (libc::SYS_recvfrom, streams::read),
    (libc::SYS_recvmsg, streams::read),
    (libc::SYS_recvmmsg, streams::read),
    (libc::SYS_writev, streams::write),
    (libc::SYS_sendto, streams::write),
    (libc::SYS_sendmsg, streams::write),
    (libc::SYS_sendmmsg, streams::write),
    (libc::SYS_sendfile, streams::write),
    (libc::SYS_shutdown, streams::shutdown),
    (libc::SYS_close, streams::close),
    (libc::SYS_close_range, streams::close),
    (libc::SYS_dup2, streams::close),
    (libc::SYS_dup3, streams::close),
    (libc::SYS_nanosleep, clocks::sleep),
    (libc::SYS_clock_nanosleep, clocks::sleep),
    (libc::SYS_clock_gettime, clocks::clock_gettime),
    (libc::SYS_gettimeofday, clocks::gettimeofday),
    (libc::SYS_time, clocks::time),
    (libc::SYS_getrandom, streams::getrandom),
    (libc::SYS_connect, sockets::connect),
    (libc::SYS_bind, simulated_sockets::bind),
    (libc::SYS_listen, sockets::listen),
    (libc::SYS_accept, sockets::accept),
    (libc::SYS_accept4, sockets::accept),
    (libc::SYS_getpeername, simulated_sockets::get_address),
    (libc::SYS_getsockname, simulated_sockets::get_address),
    (libc::SYS_setsockopt, sockets::setsockopt),
    (libc::SYS_getsockopt, simulated_sockets::getsockopt),
    (libc::SYS_epoll_create, simulated_sockets::create_epoll),
    (libc::SYS_epoll_create1, simulated_sockets::create_epoll),
    (libc::SYS_alarm, timers::alarm),
    (libc::SYS_getitimer, timers::itimer),
    (libc::SYS_setitimer, timers::itimer),
    (libc::SYS_timer_create, timers::timer_create),
    (libc::SYS_timer_delete, timers::timer_delete),
    (libc::SYS_timer_getoverrun, succeed),
    (libc::SYS_timer_gettime, timers::get_time),
    (libc::SYS_timer_settime, timers::set_time),
    (libc::SYS_timerfd_create, timers::timerfd_create),
    (libc::SYS_timerfd_gettime, timers::get_time),
    (libc::SYS_timerfd_settime, timers::set_time),
    (libc::SYS_execve, processes::execute),
    (libc::SYS_execveat, processes::execute),
    (libc::SYS_exit, processes::exit),
    (libc::SYS_wait4, processes::wait),
    (libc::SYS_waitid, processes::wait),
    (libc::SYS_kill, processes::kill),
    (libc::SYS_tkill, processes::kill_thread),
    (libc::SYS_tgkill, processes::kill_thread),
    (libc::SYS_rt_sigqueueinfo, processes::kill_any),
    (libc::SYS_rt_tgsigqueueinfo, processes::kill_any),
    (libc::SYS_pidfd_send_signal, processes::kill_any),
    (libc::SYS_pause, processes::wait_for_signal),
    (libc::SYS_rt_sigsuspend, processes::wait_for_signal),
    (libc::SYS_rt_sigtimedwait, processes::wait_for_signal),
    (libc::SYS_signalfd, signal_descriptors::create),
    (libc::SYS_signalfd4, signal_descriptors::create),
    (libc::SYS_getpid, ids::own_id),
    (libc::SYS_gettid, ids::own_id),
    (libc::SYS_capget, ids::capabilities),
    (libc::SYS_capset, ids::capabilities),
    (libc::SYS_sched_getaffinity, processes::sched_getaffinity),
    (libc::SYS_sched_setaffinity, succeed),
    // The thread has slept before this handler runs.
    (libc::SYS_sched_yield, succeed),
    // Programs fall back to calls that are emulated.
    (libc::SYS_io_uring_setup, refuse),
    (libc::SYS_futex_waitv, refuse),
    (libc::SYS_ptrace, |call| Ok(call.leak(Leak::Unsupported("ptrace")))),
];

/// Jobs on a simulated machine also stop at these calls, and at [`files::PATH_CALLS`].
const MACHINE_HANDLERS: &[(i64, Handler)] = &[
    (libc::SYS_newfstatat, files::stat),
    (libc::SYS_fstat, files::stat),
    (libc::SYS_stat, files::stat),
    (libc::SYS_lstat, files::stat),
    // Programs fall back to `newfstatat`.
    (libc::SYS_statx, refuse),
    (libc::SYS_fsync, files::sync),
    (libc::SYS_fdatasync, files::sync),
    (libc::SYS_msync, files::sync),
    (libc::SYS_statfs, files::statfs),
    (libc::SYS_fstatfs, files::statfs),
    (libc::SYS_getdents64, files::list_directory),
    (libc::SYS_getcwd, files::getcwd),
    (libc::SYS_readlink, files::read_link),
    (libc::SYS_readlinkat, files::read_link),
    (libc::SYS_sysinfo, machine::sysinfo),
    (libc::SYS_uname, machine::uname),
];

/// The other jobs stop at these calls instead.
const REAL_COMPUTER_HANDLERS: &[(i64, Handler)] = &[
    (libc::SYS_pwrite64, streams::write),
    (libc::SYS_pwritev, streams::write),
    (libc::SYS_openat, ids::resolve_path),
    (libc::SYS_newfstatat, ids::resolve_path),
    (libc::SYS_statx, ids::resolve_path),
    (libc::SYS_readlinkat, ids::resolve_path),
    (libc::SYS_faccessat, ids::resolve_path),
    (libc::SYS_faccessat2, ids::resolve_path),
    (libc::SYS_open, ids::resolve_path),
    (libc::SYS_stat, ids::resolve_path),
    (libc::SYS_readlink, ids::resolve_path),
    (libc::SYS_access, ids::resolve_path),
];

pub(crate) fn traced_calls(has_machine: bool) -> impl Iterator<Item = i64> {
    let mut numbers = Vec::from_iter(HANDLERS.iter().map(|(number, _)| *number));
    numbers.extend(ids::CALLS);
    if has_machine {
        numbers.extend(MACHINE_HANDLERS.iter().map(|(number, _)| *number));
        numbers.extend(files::PATH_CALLS.iter().map(|(number, _)| *number));
        numbers.extend(disk::FURTHER_CALLS);
    } else {
        numbers.extend(REAL_COMPUTER_HANDLERS.iter().map(|(number, _)| *number));
    }
    numbers.into_iter()
}

fn find<T: Copy>(table: &[(i64, T)], number: i64) -> Option<T> {
    table.iter().find(|(listed, _)| *listed == number).map(|(_, value)| *value)
}

fn dispatch(call: &mut Call<'_>) -> io::Result<Action> {
    if files::is_needless_sync(call)? {
        return Ok(Action::Return(0));
    }
    if let Some(action) = disk::intercept(call)? {
        return Ok(action);
    }
    if let Some(handler) = find(HANDLERS, call.number) {
        return handler(call);
    }
    if call.view().is_some() {
        if let Some(handler) = find(MACHINE_HANDLERS, call.number) {
            return handler(call);
        }
        if let Some(paths) = find(files::PATH_CALLS, call.number) {
            return files::translate(call, paths);
        }
    } else if let Some(handler) = find(REAL_COMPUTER_HANDLERS, call.number) {
        return handler(call);
    }
    // The call only has ids, or the program has a seccomp filter of its own.
    Ok(Action::Pass)
}

pub fn handle(call: &mut Call<'_>) -> io::Result<Action> {
    ids::resolve_arguments(call);
    match dispatch(call) {
        // The kernel rejects a bad argument too, and knows the right error.
        Err(error) if matches!(error.raw_os_error(), Some(libc::EFAULT | libc::EINVAL)) => Ok(Action::Pass),
        result => result,
    }
}

fn succeed(_: &mut Call<'_>) -> io::Result<Action> {
    Ok(Action::Return(0))
}

fn refuse(_: &mut Call<'_>) -> io::Result<Action> {
    Ok(Action::error(libc::ENOSYS))
}
