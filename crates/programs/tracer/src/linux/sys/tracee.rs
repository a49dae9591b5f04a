//! A stopped thread: its registers, its memory, and system calls that the tracer makes in its name.

use std::io::{self, IoSlice, IoSliceMut};

use libc::user_regs_struct;
use nix::errno::Errno;
use nix::sys::ptrace;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

use crate::linux::sys::page::{TRAMPOLINE_OFFSET, VDSO, VDSO_ADDRESS};
use crate::linux::sys::raw::{SignalFields, replace_signal_mask, resume};
use crate::linux::sys::reports::{Reports, Stop};

/// As the number of a system call, this makes the kernel skip the call.
const NO_CALL: u64 = u64::MAX;
/// The length of the instruction `syscall`, with which the trampoline begins.
const SYSCALL_LENGTH: u64 = 2;

#[derive(Clone, Copy)]
pub struct Tracee {
    pub tid: Pid,
    registers: user_regs_struct,
    /// The address of the code that ends an injected call.
    trampoline: u64,
}

impl Tracee {
    pub fn of(tid: Pid) -> io::Result<Self> {
        Ok(Self { tid, registers: ptrace::getregs(tid)?, trampoline: VDSO_ADDRESS + TRAMPOLINE_OFFSET as u64 })
    }

    /// The system call in which the thread is, or a negative number.
    pub(crate) const fn call_number(&self) -> i64 {
        self.registers.orig_rax as i64
    }

    pub const fn arguments(&self) -> [u64; 6] {
        let registers = &self.registers;
        [registers.rdi, registers.rsi, registers.rdx, registers.r10, registers.r8, registers.r9]
    }

    pub(crate) const fn stack_pointer(&self) -> u64 {
        self.registers.rsp
    }

    /// When the thread continues, the kernel skips its call and returns this result.
    pub(crate) fn set_result(&self, result: i64) -> io::Result<()> {
        Ok(ptrace::setregs(self.tid, user_regs_struct { orig_rax: NO_CALL, rax: result as u64, ..self.registers })?)
    }

    /// When the thread continues, it makes its call again from the instruction `syscall` on.
    pub(crate) fn repeat_call(&self) -> io::Result<()> {
        let user_regs_struct { orig_rax: number, rip, .. } = self.registers;
        let registers =
            user_regs_struct { orig_rax: NO_CALL, rax: number, rip: rip - SYSCALL_LENGTH, ..self.registers };
        Ok(ptrace::setregs(self.tid, registers)?)
    }

    /// When the thread continues, the kernel executes its call with these arguments.
    pub(crate) fn set_arguments(&self, arguments: &[u64]) -> io::Result<()> {
        Ok(ptrace::setregs(self.tid, self.with_arguments(arguments))?)
    }

    /// What the call returns, in a thread that is stopped at its end.
    pub const fn result(&self) -> i64 {
        self.registers.rax as i64
    }

    /// Sets the registers of a thread that is stopped at the end of a call.
    pub(crate) fn set_return(&self, arguments: &[u64], result: i64) -> io::Result<()> {
        Ok(ptrace::setregs(self.tid, user_regs_struct { rax: result as u64, ..self.with_arguments(arguments) })?)
    }

    pub(crate) fn read_signal_fields(&self, address: u64) -> io::Result<SignalFields> {
        let mut fields = SignalFields::default().map(i32::to_ne_bytes);
        self.read(address, fields.as_flattened_mut())?;
        Ok(fields.map(i32::from_ne_bytes))
    }

    pub fn read(&self, address: u64, bytes: &mut [u8]) -> io::Result<()> {
        let len = bytes.len();
        let remote = [RemoteIoVec { base: address as usize, len }];
        let is_whole = process_vm_readv(self.tid, &mut [IoSliceMut::new(bytes)], &remote)? == len;
        if is_whole { Ok(()) } else { Err(Errno::EFAULT.into()) }
    }

    pub fn write(&self, address: u64, bytes: &[u8]) -> io::Result<()> {
        let remote = [RemoteIoVec { base: address as usize, len: bytes.len() }];
        let is_whole = process_vm_writev(self.tid, &[IoSlice::new(bytes)], &remote)? == bytes.len();
        if is_whole { Ok(()) } else { Err(Errno::EFAULT.into()) }
    }

    pub(crate) fn read_int(&self, address: u64) -> io::Result<i32> {
        let mut bytes = [0; 4];
        self.read(address, &mut bytes)?;
        Ok(i32::from_ne_bytes(bytes))
    }

    pub(crate) fn read_words<const N: usize>(&self, address: u64) -> io::Result<[u64; N]> {
        let mut words = [[0; 8]; N];
        self.read(address, words.as_flattened_mut())?;
        Ok(words.map(u64::from_ne_bytes))
    }

    /// Does nothing if the address is null, as the kernel does for optional results.
    pub(crate) fn write_words<const N: usize>(&self, address: u64, words: [u64; N]) -> io::Result<()> {
        if address == 0 { Ok(()) } else { self.write(address, words.map(u64::to_ne_bytes).as_flattened()) }
    }

    /// Makes a system call in a thread that is stopped at the start of one, and returns the kernel's result. Afterwards
    /// the thread is at the start of its own call again.
    pub fn inject(&self, reports: &mut Reports, number: i64, arguments: &[u64]) -> io::Result<i64> {
        let registers = user_regs_struct {
            orig_rax: number as u64,
            rip: self.trampoline + SYSCALL_LENGTH,
            ..self.with_arguments(arguments)
        };
        let result = self.run_trampoline(reports, registers)?;
        ptrace::setregs(self.tid, self.registers)?;
        Ok(result)
    }

    /// Lets `prepare` inject calls into a process that is about to run its first instruction, and so has no trampoline
    /// yet. `filter` is the address of a seccomp filter, unless the process has inherited one.
    pub(crate) fn before_first_instruction(
        &self,
        reports: &mut Reports,
        filter: Option<u64>,
        prepare: impl FnOnce(&Self, &mut Reports) -> io::Result<()>,
    ) -> io::Result<()> {
        let entry = self.registers.rip;
        let original = self.read_words(entry)?;
        let (trampoline, _) = VDSO[TRAMPOLINE_OFFSET..].as_chunks();
        self.patch_code(entry, [trampoline[0], trampoline[1]].map(u64::from_ne_bytes))?;

        let mut registers = user_regs_struct { orig_rax: NO_CALL, rip: entry + SYSCALL_LENGTH, ..self.registers };
        if let Some(filter) = filter {
            let arguments = self.with_arguments(&[libc::SECCOMP_SET_MODE_FILTER.into(), 0, filter]);
            registers = user_regs_struct { orig_rax: NO_CALL, rax: libc::SYS_seccomp as u64, ..arguments };
        }
        self.run_trampoline(reports, registers)?;
        prepare(&Self { trampoline: entry, ..*self }, reports)?;

        self.patch_code(entry, original)?;
        self.set_result(0)
    }

    fn patch_code(&self, address: u64, words: [u64; 2]) -> io::Result<()> {
        for (word, address) in words.into_iter().zip((address..).step_by(8)) {
            ptrace::write(self.tid, address as ptrace::AddressType, word as i64)?;
        }
        Ok(())
    }

    fn with_arguments(&self, arguments: &[u64]) -> user_regs_struct {
        let [rdi, rsi, rdx, r10, r8, r9] = std::array::from_fn(|index| arguments.get(index).copied().unwrap_or(0));
        user_regs_struct { rdi, rsi, rdx, r10, r8, r9, ..self.registers }
    }

    /// Runs the thread to the end of the trampoline. No signal handler may run meanwhile.
    fn run_trampoline(&self, reports: &mut Reports, registers: user_regs_struct) -> io::Result<i64> {
        let mask = replace_signal_mask(self.tid, u64::MAX)?;
        ptrace::setregs(self.tid, registers)?;
        loop {
            resume(self.tid, 0)?;
            match reports.wait_for(self.tid)? {
                // The watchdog has interrupted the injected call, which begins again.
                Stop::Signal(libc::SIGSTOP) => {}
                Stop::Cloned => {}
                Stop::Call => {
                    let stopped = Self::of(self.tid)?;
                    if stopped.call_number() == libc::SYS_sched_yield {
                        replace_signal_mask(self.tid, mask)?;
                        return Ok(stopped.registers.rdi as i64);
                    }
                }
                Stop::Ended(_) => return Err(Errno::ESRCH.into()),
                _ => return Err(io::Error::other("the seccomp filter has no effect")),
            }
        }
    }
}

/// Turns the negative result of an injected call into an error.
pub fn checked(result: i64) -> io::Result<u64> {
    u64::try_from(result).map_err(|_| io::Error::from_raw_os_error(-result as i32))
}
