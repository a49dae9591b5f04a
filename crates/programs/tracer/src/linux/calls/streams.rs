//! Reading, writing and closing descriptors, and the sources of randomness.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use rand::Rng;
use rustix::event::PollFlags;
use rustix::net::sockopt::{Timeout, socket_timeout};

use crate::interface::Leak;
use crate::linux::calls::call::{Action, Call, IO_COST};
use crate::linux::calls::{signal_descriptors, timers};
use crate::linux::descriptor::{Descriptor, Stream, StreamKind};
use crate::linux::system::{Interest, Interruption};
use crate::socket::Status;

/// The kernel also returns fewer random bytes than were asked for, but only beyond 32 MiB.
const MAX_RANDOM_BYTES: u64 = 32 << 20;
/// Longer than a commit and its response take, and a kill after them.
const SLOW_FILE_DELAY: Duration = Duration::from_millis(100);

pub fn getrandom(call: &mut Call<'_>) -> io::Result<Action> {
    fill_randomly(call, call.arguments[0], call.arguments[1])
}

fn fill_randomly(call: &mut Call<'_>, address: u64, length: u64) -> io::Result<Action> {
    let mut bytes = vec![0; length.min(MAX_RANDOM_BYTES) as usize];
    call.own_process().rng.fill_bytes(&mut bytes);
    call.tracee.write(address, &bytes)?;
    Ok(Action::Return(bytes.len() as i64))
}

pub fn read(call: &mut Call<'_>) -> io::Result<Action> {
    let stream = match call.descriptor(call.int(0))? {
        Descriptor::Stream(stream) => stream,
        Descriptor::File => return Ok(Action::Pass),
        Descriptor::Random if call.number == libc::SYS_read => {
            return fill_randomly(call, call.arguments[1], call.arguments[2]);
        }
        Descriptor::Random => return Ok(call.leak(Leak::Unsupported("readv on a random device"))),
    };
    call.charge(IO_COST);
    let fd = call.int(0);
    if let Some(&mask) = call.own_process().signal_masks.get(&fd)
        && let Some(action) = signal_descriptors::read(call, mask)?
    {
        return Ok(action);
    }

    // A writer may be waiting for room.
    call.system.needs_poll = true;
    if let Some(socket) = stream.simulated.get() {
        // That writer may be the caller.
        call.system.has_output = true;
        let mut socket = socket.lock();
        if matches!(socket.status, Status::Failed(_)) && rustix::io::ioctl_fionread(&stream.copy)? == 0 {
            return Ok(Action::error(socket.take_error().unwrap_or(libc::ECONNRESET)));
        }
    }

    if !may_block(call, &stream)? {
        return Ok(Action::Pass);
    }
    Ok(wait_until_ready(call, stream, PollFlags::IN)?.unwrap_or(Action::Pass))
}

pub fn write(call: &mut Call<'_>) -> io::Result<Action> {
    let stream = call.stream(call.int(0))?;
    let is_file = stream.is_none() || matches!(call.int(0), libc::STDOUT_FILENO | libc::STDERR_FILENO);
    let thread = call.system.thread(call.thread);
    thread.pace.note_write();
    let follows_handover = std::mem::replace(&mut thread.has_handed_over, !is_file);
    if is_file && follows_handover && call.system.jobs[&call.job].has_slow_files {
        return Ok(Action::Delay(SLOW_FILE_DELAY));
    }

    let Some(stream) = stream else { return Ok(Action::Pass) };
    call.charge(IO_COST);
    call.system.has_output = true;
    if stream.kind == StreamKind::Udp && call.view().is_some() {
        return Ok(Action::error(libc::ENETUNREACH));
    }
    if stream.kind == StreamKind::Udp && call.system.network.add_outside(&stream) {
        call.system.count_leak(Leak::Peer("a UDP port".to_owned()));
    }

    if !may_block(call, &stream)? {
        return Ok(Action::Pass);
    }
    // A writable descriptor takes at least this much without blocking.
    if matches!(call.number, libc::SYS_write | libc::SYS_sendto) && call.arguments[2] > libc::PIPE_BUF as u64 {
        return write_in_parts(call, stream);
    }
    Ok(wait_until_ready(call, stream, PollFlags::OUT)?.unwrap_or(Action::Pass))
}

/// A blocking write returns only when all bytes are written, and its reader must get turns meanwhile.
fn write_in_parts(call: &mut Call<'_>, stream: Rc<Stream>) -> io::Result<Action> {
    let mut written = std::mem::take(&mut call.system.thread(call.thread).written);
    loop {
        match wait_until_ready(call, Rc::clone(&stream), PollFlags::OUT)? {
            Some(blocked @ Action::Block(_)) => {
                call.system.thread(call.thread).written = written;
                return Ok(blocked);
            }
            Some(_) if written > 0 => return Ok(Action::Return(written as i64)),
            Some(action) => return Ok(action),
            None => {}
        }

        let mut arguments = call.arguments;
        arguments[1] += written;
        arguments[2] -= written;
        match stream.without_blocking(|| call.inject(call.number, &arguments))?? {
            count @ 1.. if (count as u64) < arguments[2] => written += count as u64,
            error @ ..=0 if written == 0 => return Ok(Action::Return(error)),
            result => return Ok(Action::Return(written as i64 + result.max(0))),
        }
    }
}

fn may_block(call: &Call<'_>, stream: &Stream) -> io::Result<bool> {
    let flags = match call.number {
        libc::SYS_recvmsg | libc::SYS_sendmsg => call.int(2),
        libc::SYS_recvfrom | libc::SYS_sendto | libc::SYS_recvmmsg | libc::SYS_sendmmsg => call.int(3),
        _ => 0,
    };
    Ok(flags & libc::MSG_DONTWAIT == 0 && stream.is_blocking()?)
}

/// Returns `None` if a blocking call on the stream can proceed.
pub(crate) fn wait_until_ready(call: &Call<'_>, stream: Rc<Stream>, events: PollFlags) -> io::Result<Option<Action>> {
    if !stream.events(events)?.is_empty() {
        return Ok(None);
    }
    if call.is_interrupted() {
        return Ok(Some(Action::Pass));
    }

    let direction = if events == PollFlags::IN { Timeout::Recv } else { Timeout::Send };
    let deadline = call.deadline_after(socket_timeout(&stream.copy, direction).unwrap_or(None));
    if deadline <= call.now() {
        return Ok(Some(Action::error(libc::EAGAIN)));
    }
    Ok(Some(Action::poll(vec![Interest { stream, events }], deadline, Interruption::Unblocked)))
}

pub fn shutdown(call: &mut Call<'_>) -> io::Result<Action> {
    call.system.has_output = true;
    Ok(Action::Pass)
}

/// Drops the tracer's copies first, or the peer would not see the end of the stream.
pub fn close(call: &mut Call<'_>) -> io::Result<Action> {
    let closed = match call.number {
        libc::SYS_close => call.int(0)..=call.int(0),
        libc::SYS_close_range if call.int(2) as u32 & libc::CLOSE_RANGE_CLOEXEC != 0 => return Ok(Action::Pass),
        libc::SYS_close_range => call.int(0)..=i32::try_from(call.int(1) as u32).unwrap_or(i32::MAX),
        _ => call.int(1)..=call.int(1),
    };
    if closed.is_empty() {
        return Ok(Action::Pass);
    }

    let known = Vec::from_iter(call.own_process().descriptors.range(closed.clone()).map(|(fd, _)| *fd));
    for fd in known {
        if let Some(Descriptor::Stream(_)) = call.own_process().descriptors.remove(&fd) {
            call.own_process().signal_masks.remove(&fd);
            timers::close_descriptor(call, fd, &closed);
            call.system.has_output = true;
        }
    }
    Ok(Action::Pass)
}
