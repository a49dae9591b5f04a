//! Turns a process that has just executed a program into a copy of the saved process.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::{Resource, Rlimit, getrlimit, prlimit};
use seccompiler::SeccompAction;

use super::file::{ReadFile, Region, SavedDescriptor, SavedProcess, SavedThread};
use crate::interface::Checkpoint;
use crate::linux::calls::call::Call;
use crate::linux::calls::files::with_terminator;
use crate::linux::filter::write_filter;
use crate::linux::proc::{Mapping, open_descriptors};
use crate::linux::sys::page::SCRATCH_ADDRESS;
use crate::linux::sys::raw::replace_signal_mask;
use crate::linux::sys::tracee::{Tracee, checked};
use crate::linux::view::Location;

/// The monotonic clock shows at least this much time since the saving, so that cached names and addresses expire.
const MIN_PAUSE: Duration = Duration::from_secs(60);

/// The flags with which glibc creates a thread. Its other registers are set later.
const THREAD_FLAGS: i32 = libc::CLONE_VM
    | libc::CLONE_FS
    | libc::CLONE_FILES
    | libc::CLONE_SIGHAND
    | libc::CLONE_THREAD
    | libc::CLONE_SYSVSEM
    | libc::CLONE_PARENT_SETTID
    | libc::CLONE_CHILD_CLEARTID;

/// `call` is that of a process which has not run its first instruction yet. Returns whether it was resumed.
pub(crate) fn resume_if_saved(call: &mut Call<'_>) -> io::Result<bool> {
    let Some(Checkpoint::Resume(file)) = call.view().and_then(|view| view.machine.checkpoint.clone()) else {
        return Ok(false);
    };
    let saved = SavedProcess::read(&file)?;
    let tid = call.tracee.tid;
    if fs::read_link(format!("/proc/{tid}/exe"))? != saved.program {
        return Ok(false);
    }

    let arguments = File::from(memfd_create("arguments", MemfdFlags::CLOEXEC)?);
    arguments.write_all_at(&fs::read(format!("/proc/{tid}/cmdline"))?, 0)?;
    replace_memory(call, &file, &saved.regions)?;
    replace_descriptors(call, &saved)?;
    let arguments = deliver(call, &arguments)?;
    for (signal, action) in saved.signal_actions {
        call.tracee.write_words(SCRATCH_ADDRESS, action)?;
        inject(call, libc::SYS_rt_sigaction, &[signal, SCRATCH_ADDRESS, 0, size_of::<u64>() as u64])?;
    }

    // The first thread comes last, because it creates the others.
    for (index, thread) in saved.threads.iter().enumerate().rev() {
        let tracee = if index == 0 { *call.tracee } else { create_thread(call, thread)? };
        thread.registers.write(tracee.tid)?;
        replace_signal_mask(tracee.tid, thread.signal_mask)?;
        let stopped = Tracee::of(tracee.tid)?;
        if index == saved.caller { stopped.set_result(arguments as i64)? } else { stopped.repeat_call()? }
    }

    let job = call.system.jobs.get_mut(&call.job).expect("the job of a process");
    job.clock.skip(saved.at + MIN_PAUSE);
    Ok(true)
}

fn inject(call: &mut Call<'_>, number: i64, arguments: &[u64]) -> io::Result<u64> {
    checked(call.inject(number, arguments)?)
}

fn deliver(call: &mut Call<'_>, file: &File) -> io::Result<u64> {
    call.system.mailbox.deliver(call.tracee, &mut call.system.reports, file.as_fd(), SCRATCH_ADDRESS)
}

/// The processes share the pages of the file until they write to them.
fn replace_memory(call: &mut Call<'_>, file: &File, regions: &[Region]) -> io::Result<()> {
    // The kernel's end of the heap is not the saved one, and a mapping of the file must not grow into other contents.
    // `malloc` does without both calls. `brk` fails by returning an address that is too low.
    for (number, error) in [(libc::SYS_brk, 0), (libc::SYS_mremap, libc::ENOMEM as u32)] {
        let rules = BTreeMap::from([(number, Vec::new())]);
        let filter = write_filter(call.tracee, SCRATCH_ADDRESS, rules, SeccompAction::Errno(error))?;
        inject(call, libc::SYS_seccomp, &[libc::SECCOMP_SET_MODE_FILTER.into(), 0, filter])?;
    }
    for Mapping { addresses, .. } in Mapping::all_of(call.tracee.tid)?.into_iter().filter(Mapping::is_of_program) {
        inject(call, libc::SYS_munmap, &[addresses.start, addresses.end - addresses.start])?;
    }

    let fd = deliver(call, file)?;
    let flags = (libc::MAP_PRIVATE | libc::MAP_FIXED | libc::MAP_NORESERVE) as u64;
    for &Region { address, length, protection, ref contents } in regions {
        // Code is copied, because the file may be on a file system that forbids its execution.
        let is_code = protection & libc::PROT_EXEC as u64 != 0;
        let at_first = if is_code { (libc::PROT_READ | libc::PROT_WRITE) as u64 } else { protection };
        inject(call, libc::SYS_mmap, &[address, length, at_first, flags | libc::MAP_ANONYMOUS as u64, u64::MAX])?;
        for content in contents {
            if is_code {
                inject(call, libc::SYS_pread64, &[fd, content.address, content.length, content.position])?;
            } else {
                let arguments = [content.address, content.length, protection, flags, fd, content.position];
                inject(call, libc::SYS_mmap, &arguments)?;
            }
        }
        if is_code {
            inject(call, libc::SYS_mprotect, &[address, length, protection])?;
        }
    }
    inject(call, libc::SYS_close, &[fd]).map(drop)
}

fn replace_descriptors(call: &mut Call<'_>, saved: &SavedProcess) -> io::Result<()> {
    // A JVM raises its limit in this way when it starts.
    let maximum = getrlimit(Resource::Nofile).maximum;
    let pid = rustix::process::Pid::from_raw(call.tracee.tid.as_raw());
    prlimit(pid, Resource::Nofile, Rlimit { current: maximum, maximum })?;
    for fd in open_descriptors(call.tracee.tid).into_iter().filter(|fd| *fd > libc::STDERR_FILENO) {
        inject(call, libc::SYS_close, &[fd as u64])?;
    }

    call.view().expect("only jobs on a machine are resumed").renumber_files_after(saved.last_inode);
    for SavedDescriptor { fd, closes_on_exec, file } in &saved.descriptors {
        let reopened = file.as_ref().map(|file| reopen(call, file)).transpose()?.flatten();
        let opened = if let Some(opened) = reopened { opened } else { open_closed_socket(call)? };
        if opened != *fd {
            inject(call, libc::SYS_dup2, &[opened, *fd])?;
            inject(call, libc::SYS_close, &[opened])?;
        }
        if *closes_on_exec {
            inject(call, libc::SYS_fcntl, &[*fd, libc::F_SETFD as u64, libc::FD_CLOEXEC as u64])?;
        }
    }
    Ok(())
}

/// `None` if this machine lacks the file.
fn reopen(call: &mut Call<'_>, file: &ReadFile) -> io::Result<Option<u64>> {
    let pid = call.tracee.tid;
    let date = call.system.page.date();
    let view = call.view().expect("only jobs on a machine are resumed");
    let real = match view.locate(Path::new(&file.path), pid) {
        Location::Mounted(real) => real,
        Location::Unchanged => PathBuf::from(&file.path),
        Location::Hidden => return Ok(None),
    };
    let Ok(stat) = rustix::fs::stat(&real) else { return Ok(None) };
    // Java finds a jar that is already open by its inode.
    view.set_inode(&stat, file.inode, date);

    call.tracee.write(SCRATCH_ADDRESS, &with_terminator(&real))?;
    let fd = inject(call, libc::SYS_open, &[SCRATCH_ADDRESS, libc::O_RDONLY as u64])?;
    call.inject(libc::SYS_lseek, &[fd, file.position, libc::SEEK_SET as u64])?;
    Ok(Some(fd))
}

fn open_closed_socket(call: &mut Call<'_>) -> io::Result<u64> {
    inject(call, libc::SYS_socketpair, &[libc::AF_UNIX as u64, libc::SOCK_STREAM as u64, 0, SCRATCH_ADDRESS])?;
    let peer = call.tracee.read_int(SCRATCH_ADDRESS + 4)?;
    inject(call, libc::SYS_close, &[peer as u64])?;
    Ok(call.tracee.read_int(SCRATCH_ADDRESS)? as u64)
}

fn create_thread(call: &mut Call<'_>, saved: &SavedThread) -> io::Result<Tracee> {
    let tid = inject(call, libc::SYS_clone, &[THREAD_FLAGS as u64, 0, saved.id_address, saved.id_address])?;
    let tid = nix::unistd::Pid::from_raw(tid as i32);
    call.system.reports.wait_for_start(tid)?;
    call.system.add_further_thread(call.process, tid, saved.id_address);
    Tracee::of(tid)
}
