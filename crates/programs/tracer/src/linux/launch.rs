//! Starts a traced process, and gives each new program the simulated clock and seeded randomness.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::sync::PoisonError;

use nix::sys::ptrace::{self, Options};
use nix::unistd::Pid;
use rand::RngExt;
use seccompiler::{SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompRule};

use crate::interface::{Job, Machine};
use crate::linux::calls::call::Call;
use crate::linux::calls::traced_calls;
use crate::linux::checkpoint::resume_if_saved;
use crate::linux::descriptor::SPAWNING;
use crate::linux::filter::{Rules, write_filter};
use crate::linux::scheduler::ProcessId;
use crate::linux::sys::page::{PAGE_SIZE, VDSO_ADDRESS};
use crate::linux::sys::raw::trace_from_start;
use crate::linux::sys::tracee::{Tracee, checked};
use crate::linux::system::System;
use crate::linux::view::View;

/// Arguments for the first injected calls go this far below the stack pointer.
const STACK_SCRATCH: u64 = 4 * PAGE_SIZE;

pub fn spawn(system: &mut System, machine: Option<Machine>, command: &mut Command) -> io::Result<(Job, Child)> {
    let has_machine = machine.is_some();
    trace_from_start(command);
    let spawning = SPAWNING.write().unwrap_or_else(PoisonError::into_inner);
    let child = command.process_group(0).spawn()?;
    let pid = Pid::from_raw(child.id() as i32);
    let job = system.add_job(pid, machine.map(|machine| View::new(machine, system.began)));
    let process = system.add_process(job, pid);

    let started = system.reports.wait_for_start(pid);
    drop(spawning);
    if let Err(error) = started.and_then(|()| attach(system, process, pid, has_machine)) {
        system.kill(process)?;
        system.exits.retain(|exit| exit.job != job);
        return Err(error);
    }
    Ok((job, child))
}

fn attach(system: &mut System, process: ProcessId, pid: Pid, has_machine: bool) -> io::Result<()> {
    let descendants = Options::PTRACE_O_TRACECLONE | Options::PTRACE_O_TRACEFORK | Options::PTRACE_O_TRACEVFORK;
    let stops = Options::PTRACE_O_TRACESECCOMP | Options::PTRACE_O_TRACEEXEC | Options::PTRACE_O_TRACESYSGOOD;
    ptrace::setoptions(pid, descendants | stops | Options::PTRACE_O_EXITKILL)?;

    // The process gets its filter only now, because it could not have reported a failed `exec` under the filter.
    let tracee = Tracee::of(pid)?;
    let address = tracee.stack_pointer() - STACK_SCRATCH;
    let filter = write_filter(&tracee, address, list_rules(has_machine)?, SeccompAction::Trace(0))?;
    prepare_program(system, process, &tracee, Some(filter))?;

    let thread = system.threads_of(process)[0];
    resume_if_saved(&mut Call::new(system, thread, &Tracee::of(pid)?, None)).map(drop)
}

fn list_rules(has_machine: bool) -> io::Result<Rules> {
    let mut rules = BTreeMap::from_iter(traced_calls(has_machine).map(|number| (number, Vec::new())));
    let only_if = |argument, comparison, value| {
        let condition = SeccompCondition::new(argument, SeccompCmpArgLen::Dword, comparison, value);
        condition.and_then(|condition| SeccompRule::new(vec![condition])).map_err(io::Error::other)
    };
    // `fcntl` is frequent, and only this command has the id of a process.
    rules.insert(libc::SYS_fcntl, vec![only_if(1, SeccompCmpOp::Eq, libc::F_SETOWN as u64)?]);
    if has_machine {
        // The number of private mappings depends on addresses, so they must not end a turn.
        let shared = libc::MAP_SHARED as u64;
        rules.insert(libc::SYS_mmap, vec![only_if(3, SeccompCmpOp::MaskedEq(shared), shared)?]);
    }
    Ok(rules)
}

/// Prepares a process that is stopped before the first instruction of a program.
pub(crate) fn prepare_program(
    system: &mut System,
    process: ProcessId,
    tracee: &Tracee,
    filter: Option<u64>,
) -> io::Result<()> {
    tracee.before_first_instruction(&mut system.reports, filter, |tracee, reports| {
        let file =
            system.mailbox.deliver(tracee, reports, system.page.file(), tracee.stack_pointer() - STACK_SCRATCH)?;

        let flags = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
        for (offset, right) in [(0, libc::PROT_EXEC), (PAGE_SIZE, libc::PROT_WRITE)] {
            let arguments = [VDSO_ADDRESS + offset, PAGE_SIZE, (libc::PROT_READ | right) as u64, flags, file, offset];
            checked(tracee.inject(reports, libc::SYS_mmap, &arguments)?)?;
        }
        tracee.inject(reports, libc::SYS_close, &[file]).map(drop)
    })?;

    // The stack has the number of arguments, two lists that end with null, and then the auxiliary vector.
    let [argument_count] = tracee.read_words(tracee.stack_pointer())?;
    let mut address = tracee.stack_pointer() + 8 * (argument_count + 2);
    while tracee.read_words(address)? != [0] {
        address += 8;
    }
    for entry in (address + 8..).step_by(16) {
        match tracee.read_words(entry)? {
            [libc::AT_NULL, _] => break,
            [libc::AT_RANDOM, bytes] => tracee.write_words::<2>(bytes, system.process(process).rng.random())?,
            [libc::AT_SYSINFO_EHDR, _] => tracee.write_words(entry + 8, [VDSO_ADDRESS])?,
            _ => {}
        }
    }
    Ok(())
}
