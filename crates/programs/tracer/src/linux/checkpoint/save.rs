//! Writes a stopped process to a file.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use collections::StableSort;

use super::file::{Content, ReadFile, Region, SavedDescriptor, SavedProcess, SavedThread};
use crate::interface::{CHECKPOINT_PATH, Checkpoint};
use crate::linux::calls::call::{Action, Call};
use crate::linux::calls::files::read_path;
use crate::linux::proc::{DescriptorInfo, Mapping, Signals, open_descriptors};
use crate::linux::sys::page::{PAGE_SIZE, SCRATCH_ADDRESS};
use crate::linux::sys::raw::RegisterSets;
use crate::linux::sys::tracee::{Tracee, checked};

const LAST_SIGNAL: i32 = 64;
/// Fewer zeros between two pages are saved too, because each piece of content becomes a mapping.
const MIN_GAP_BYTES: u64 = 256 << 10;
/// A thread that is not at the start of a call gets this long to reach one.
const RETRY_INTERVAL: Duration = Duration::from_millis(1);

/// `None` if the call's usual handler is to go on with it.
pub(crate) fn save_if_asked(call: &mut Call<'_>) -> io::Result<Option<Action>> {
    if call.number != libc::SYS_openat {
        return Ok(None);
    }
    let Some(Checkpoint::Save(file)) = call.view().and_then(|view| view.machine.checkpoint.clone()) else {
        return Ok(None);
    };
    if read_path(call, call.arguments[1])? != Path::new(CHECKPOINT_PATH) {
        return Ok(None);
    }

    let ids = call.system.threads_of(call.process);
    if ids.iter().any(|id| *id != call.thread && call.system.threads[id].unhandled_call.is_none()) {
        return Ok(Some(Action::Delay(RETRY_INTERVAL)));
    }
    // Otherwise some errors would count as bad arguments of the program's call.
    save(call, &file).map_err(io::Error::other)?;
    Ok(Some(Action::error(libc::ENOENT)))
}

fn save(call: &mut Call<'_>, file: &File) -> io::Result<()> {
    let ids = call.system.threads_of(call.process);
    let mut threads = Vec::new();
    for thread in ids.iter().map(|id| &call.system.threads[id]) {
        threads.push(SavedThread {
            registers: RegisterSets::read(thread.tid)?,
            signal_mask: Signals::of(thread.tid).blocked,
            id_address: thread.id_address,
        });
    }

    let mut regions = Vec::new();
    let mut end = 0;
    for mapping in Mapping::all_of(call.tracee.tid)?.iter().filter(|mapping| mapping.is_of_program()) {
        regions.push(save_region(call.tracee, mapping, file, &mut end)?);
    }

    let process = SavedProcess {
        program: fs::read_link(format!("/proc/{}/exe", call.tracee.tid))?.into(),
        at: call.now(),
        regions,
        threads,
        caller: ids.iter().position(|id| *id == call.thread).expect("a thread of its process"),
        descriptors: save_descriptors(call)?,
        signal_actions: save_signal_actions(call)?,
        last_inode: call.view().map_or(0, |view| view.last_inode),
    };
    process.write(file, end)
}

/// Appends the pages that are not zero to the file, which has `end` bytes.
fn save_region(tracee: &Tracee, mapping: &Mapping, file: &File, end: &mut u64) -> io::Result<Region> {
    let Mapping { addresses, protection, .. } = mapping;
    let readable = if protection & libc::PROT_READ == 0 { 0..0 } else { addresses.clone() };
    let mut contents: Vec<Content> = Vec::new();
    let mut page = [0; PAGE_SIZE as usize];
    for address in readable.step_by(page.len()) {
        // A page beyond the end of a mapped file cannot be read.
        if tracee.read(address, &mut page).is_err() || page == [0; PAGE_SIZE as usize] {
            continue;
        }
        if contents.last().is_none_or(|last| address >= last.address + last.length + MIN_GAP_BYTES) {
            contents.push(Content { address, length: 0, position: *end });
        }

        let content = contents.last_mut().expect("the content of this page");
        content.length = address + PAGE_SIZE - content.address;
        *end = content.position + content.length;
        file.write_all_at(&page, *end - PAGE_SIZE)?;
    }
    let length = addresses.end - addresses.start;
    Ok(Region { address: addresses.start, length, protection: *protection as u64, contents })
}

fn save_descriptors(call: &mut Call<'_>) -> io::Result<Vec<SavedDescriptor>> {
    let tid = call.tracee.tid;
    let date = call.system.page.date();
    let view = call.view().expect("only jobs on a machine are saved");
    let mut numbers = open_descriptors(tid);
    numbers.retain(|fd| *fd > libc::STDERR_FILENO);
    numbers.stable_sort();

    let mut descriptors = Vec::new();
    for fd in numbers {
        let DescriptorInfo { flags, position } = DescriptorInfo::of(tid, fd)?;
        let real = fs::read_link(format!("/proc/{tid}/fd/{fd}"))?;
        let mut file = None;
        if real.is_absolute()
            && flags & libc::O_ACCMODE == libc::O_RDONLY
            && let Ok(stat) = rustix::fs::stat(&real)
        {
            let inode = view.show_file(&stat, false, date).inode;
            file = Some(ReadFile { path: view.show_path(&real).into(), position, inode });
        }
        descriptors.push(SavedDescriptor { fd: fd as u64, closes_on_exec: flags & libc::O_CLOEXEC != 0, file });
    }
    Ok(descriptors)
}

fn save_signal_actions(call: &mut Call<'_>) -> io::Result<Vec<(u64, [u64; 4])>> {
    let mut actions = Vec::new();
    for signal in (1..=LAST_SIGNAL).filter(|signal| ![libc::SIGKILL, libc::SIGSTOP].contains(signal)) {
        let signal = signal as u64;
        checked(call.inject(libc::SYS_rt_sigaction, &[signal, 0, SCRATCH_ADDRESS, size_of::<u64>() as u64])?)?;
        actions.push((signal, call.tracee.read_words(SCRATCH_ADDRESS)?));
    }
    Ok(actions)
}
