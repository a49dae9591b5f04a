//! `signalfd`. A real one would report the signals of whoever polls it, and that is the tracer. So the program gets an
//! eventfd, which is readable exactly while one of its signals is pending.

use std::io;
use std::rc::Rc;

use rustix::event::PollFlags;

use crate::linux::calls::call::{Action, Call};
use crate::linux::calls::ids::show_sender;
use crate::linux::descriptor::{Descriptor, Stream};
use crate::linux::proc::Signals;
use crate::linux::sys::page::SCRATCH_ADDRESS;
use crate::linux::system::Process;

const ENTRY_BYTES: u64 = size_of::<libc::signalfd_siginfo>() as u64;

/// `signalfd` and `signalfd4`.
pub fn create(call: &mut Call<'_>) -> io::Result<Action> {
    let [mask] = call.tracee.read_words(call.arguments[1])?;
    let mut fd = call.int(0);
    if fd == -1 {
        let flags = if call.number == libc::SYS_signalfd4 { call.arguments[3] } else { 0 };
        fd = call.inject(libc::SYS_eventfd2, &[0, flags])? as i32;
    } else if !call.own_process().signal_masks.contains_key(&fd) {
        return Ok(Action::error(libc::EINVAL));
    }

    if fd >= 0 {
        call.stream(fd)?;
        call.own_process().signal_masks.insert(fd, mask);
        refresh(call.own_process())?;
    }
    Ok(Action::Return(fd.into()))
}

/// Makes a process's descriptors show which signals are pending.
pub fn refresh(process: &Process) -> io::Result<()> {
    let pending = Signals::of(process.pid).pending;
    for (fd, mask) in &process.signal_masks {
        let Some(Descriptor::Stream(stream)) = process.descriptors.get(fd) else { continue };
        match (pending & mask != 0, is_readable(stream)?) {
            (true, false) => _ = rustix::io::write(&stream.copy, &1_u64.to_ne_bytes())?,
            (false, true) => _ = rustix::io::read(&stream.copy, &mut [0; 8])?,
            _ => {}
        }
    }
    Ok(())
}

fn is_readable(stream: &Rc<Stream>) -> io::Result<bool> {
    Ok(!stream.events(PollFlags::IN)?.is_empty())
}

/// Takes the pending signals of `mask` into the buffer of a `read`. Returns `None` if there are none.
pub fn read(call: &mut Call<'_>, mask: u64) -> io::Result<Option<Action>> {
    let [_, buffer, room, ..] = call.arguments;
    if room < ENTRY_BYTES {
        return Ok(Some(Action::error(libc::EINVAL)));
    }

    // The mask is followed by a timeout of zero, and by room for the result.
    let timeout = SCRATCH_ADDRESS + 8;
    let result = timeout + size_of::<libc::timespec>() as u64;
    call.tracee.write_words(SCRATCH_ADDRESS, [mask, 0, 0])?;

    let mut written = 0;
    while written + ENTRY_BYTES <= room
        && call.inject(libc::SYS_rt_sigtimedwait, &[SCRATCH_ADDRESS, result, timeout, 8])? > 0
    {
        let mut info = call.tracee.read_signal_fields(result)?;
        show_sender(&call.system.ids, &mut info);
        let [signal, error, code, _, pid, user, status_or_value, ..] = info;

        let mut entry = [0; ENTRY_BYTES as usize / 4];
        entry[..5].copy_from_slice(&[signal, error, code, pid, user]);
        entry[std::mem::offset_of!(libc::signalfd_siginfo, ssi_status) / 4] = status_or_value;
        entry[std::mem::offset_of!(libc::signalfd_siginfo, ssi_int) / 4] = status_or_value;
        call.tracee.write(buffer + written, entry.map(i32::to_ne_bytes).as_flattened())?;
        written += ENTRY_BYTES;
    }

    refresh(call.own_process())?;
    Ok((written > 0).then_some(Action::Return(written as i64)))
}
