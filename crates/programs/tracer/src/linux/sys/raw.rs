//! The requests that nix lacks. Its type for signals has no real-time signals, which glibc and Java use.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

use nix::errno::Errno;
use nix::sys::ptrace;
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

/// Continues a stopped thread, and delivers a signal unless that is 0.
pub fn resume(tid: Pid, signal: i32) -> io::Result<()> {
    // SAFETY: the request takes no pointer.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_CONT, tid.as_raw(), 0_usize, signal as usize) })?;
    Ok(())
}

/// The same, and the thread stops again when it is about to return from its present call.
pub(crate) fn resume_until_return(tid: Pid) -> io::Result<()> {
    Ok(ptrace::syscall(tid, None)?)
}

/// A `siginfo_t`.
pub type SignalFields = [i32; size_of::<libc::siginfo_t>() / 4];
/// The index of `si_pid`.
pub(crate) const PID_FIELD: usize = 4;

/// Changes the signal that a stopped thread is about to get.
pub(crate) fn change_signal(tid: Pid, change: impl FnOnce(&mut SignalFields)) -> io::Result<()> {
    let mut info = SignalFields::default();
    // SAFETY: the kernel writes one `siginfo_t`, whose size `info` has.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_GETSIGINFO, tid.as_raw(), 0_usize, &raw mut info) })?;
    change(&mut info);
    // SAFETY: the kernel reads the same.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_SETSIGINFO, tid.as_raw(), 0_usize, &raw const info) })?;
    Ok(())
}

/// Sets the signal mask of a stopped thread, and returns the previous one.
pub(crate) fn replace_signal_mask(tid: Pid, mask: u64) -> io::Result<u64> {
    let mut previous = 0_u64;
    // SAFETY: both pointers are valid for the size that is given.
    unsafe {
        Errno::result(libc::ptrace(libc::PTRACE_GETSIGMASK, tid.as_raw(), size_of::<u64>(), &raw mut previous))?;
        Errno::result(libc::ptrace(libc::PTRACE_SETSIGMASK, tid.as_raw(), size_of::<u64>(), &raw const mask))?;
    }
    Ok(previous)
}

/// The registers that must survive a system call, as the kernel lays them out.
#[derive(Serialize, Deserialize)]
pub struct RegisterSets {
    general: Vec<u8>,
    floating_point: Vec<u8>,
}

impl RegisterSets {
    pub fn read(tid: Pid) -> io::Result<Self> {
        let mut general = vec![0; size_of::<libc::user_regs_struct>()];
        let mut floating_point = vec![0; size_of::<libc::user_fpregs_struct>()];
        transfer_registers(libc::PTRACE_GETREGSET, tid, libc::NT_PRSTATUS, &mut general)?;
        transfer_registers(libc::PTRACE_GETREGSET, tid, libc::NT_PRFPREG, &mut floating_point)?;
        Ok(Self { general, floating_point })
    }

    pub fn write(&self, tid: Pid) -> io::Result<()> {
        transfer_registers(libc::PTRACE_SETREGSET, tid, libc::NT_PRSTATUS, &mut self.general.clone())?;
        transfer_registers(libc::PTRACE_SETREGSET, tid, libc::NT_PRFPREG, &mut self.floating_point.clone())
    }
}

fn transfer_registers(request: ptrace::RequestType, tid: Pid, set: i32, bytes: &mut [u8]) -> io::Result<()> {
    let mut buffer = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    // SAFETY: the kernel stays within the buffer.
    Errno::result(unsafe { libc::ptrace(request, tid.as_raw(), set as usize, &raw mut buffer) })?;
    Ok(())
}

/// The fields of a `siginfo_t` that a timer sets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SignalInfo {
    pub signal: i32,
    pub code: i32,
    pub timer: i32,
    pub value: u64,
}

impl SignalInfo {
    pub const fn plain(signal: i32) -> Self {
        Self { signal, code: libc::SI_QUEUE, timer: 0, value: 0 }
    }
}

/// Sends a signal to a process, or to one of its threads.
pub fn send_signal(pid: Pid, tid: Option<Pid>, info: SignalInfo) -> io::Result<()> {
    let mut words = [0_u64; size_of::<libc::siginfo_t>() / 8];
    words[..4].copy_from_slice(&[info.signal as u64, u64::from(info.code as u32), info.timer as u64, info.value]);

    let pid = pid.as_raw();
    // SAFETY: the kernel only reads a `siginfo_t`, whose size `words` has.
    Errno::result(unsafe {
        match tid {
            Some(tid) => libc::syscall(libc::SYS_rt_tgsigqueueinfo, pid, tid.as_raw(), info.signal, words.as_ptr()),
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, pid, info.signal, words.as_ptr()),
        }
    })?;
    Ok(())
}

/// Makes the command's process stop before its first instruction, as a tracee of the thread that spawns it.
pub(crate) fn trace_from_start(command: &mut Command) {
    let prepare = || {
        // SAFETY: the call takes no pointer. Most containers refuse it, and most programs repeat anyway.
        unsafe { libc::personality(libc::ADDR_NO_RANDOMIZE as libc::c_ulong) };
        // Without privileges, a seccomp filter requires this.
        rustix::thread::set_no_new_privs(true)?;
        Ok(ptrace::traceme()?)
    };
    // SAFETY: the closure only makes system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(prepare) };
}
