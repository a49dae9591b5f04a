//! The calls that wait for events on several descriptors.

use std::io;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags};

use crate::linux::calls::call::{Action, Call, IO_COST, MICROSECOND, NANOSECOND};
use crate::linux::descriptor::poll_for;
use crate::linux::system::{Interest, Interruption};

/// The kernel rejects larger lists too, unless its limit on open files was raised this far.
const MAX_DESCRIPTORS: usize = 1 << 20;

const MAX_SLACK: Duration = Duration::from_millis(100);

/// What a call waits for.
struct Request {
    descriptors: Vec<(i32, PollFlags)>,
    timeout: Option<Duration>,
    interruption: Interruption,
}

pub(crate) fn epoll_wait(call: &mut Call<'_>) -> io::Result<Action> {
    let timeout = match call.number {
        libc::SYS_epoll_pwait2 => call.read_time(call.arguments[3], NANOSECOND)?,
        _ => from_milliseconds(call.int(3)),
    };
    let mask = if call.number == libc::SYS_epoll_wait { 0 } else { call.arguments[4] };
    let descriptors = vec![(call.int(0), PollFlags::IN)];
    wait(call, Request { descriptors, timeout, interruption: call.read_mask(mask)? }, |_| Ok(()))
}

pub fn poll(call: &mut Call<'_>) -> io::Result<Action> {
    let (timeout, mask) = match call.number {
        libc::SYS_ppoll => (call.read_time(call.arguments[2], NANOSECOND)?, call.arguments[3]),
        _ => (from_milliseconds(call.int(2)), 0),
    };
    let mut entries = vec![[0; size_of::<libc::pollfd>()]; count(call.int(1))?];
    call.tracee.read(call.arguments[0], entries.as_flattened_mut())?;

    let mut descriptors = Vec::new();
    for [a, b, c, d, low, high, returned @ ..] in &mut entries {
        let fd = i32::from_ne_bytes([*a, *b, *c, *d]);
        if fd >= 0 {
            descriptors.push((fd, PollFlags::from_bits_retain(u16::from_ne_bytes([*low, *high]))));
        }
        returned.fill(0);
    }

    let request = Request { descriptors, timeout, interruption: call.read_mask(mask)? };
    wait(call, request, |call| call.tracee.write(call.arguments[0], entries.as_flattened()))
}

pub fn select(call: &mut Call<'_>) -> io::Result<Action> {
    let [_, readable, writable, exceptional, time, mask_and_size] = call.arguments;
    let has_mask = call.number == libc::SYS_pselect6 && mask_and_size != 0;
    let [mask] = if has_mask { call.tracee.read_words(mask_and_size)? } else { [0] };
    let unit = if call.number == libc::SYS_select { MICROSECOND } else { NANOSECOND };

    let limit = count(call.int(0))?;
    let mut sets = vec![(readable, PollFlags::IN), (writable, PollFlags::OUT), (exceptional, PollFlags::PRI)];
    sets.retain(|(address, _)| *address != 0);
    let mut bits = vec![0; limit.div_ceil(8)];
    let mut descriptors = Vec::new();
    for (address, events) in &sets {
        call.tracee.read(*address, &mut bits)?;
        descriptors.extend((0..limit).filter(|fd| bits[fd / 8] & (1 << (fd % 8)) != 0).map(|fd| (fd as i32, *events)));
    }

    let timeout = call.read_time(time, unit)?;
    let request = Request { descriptors, timeout, interruption: call.read_mask(mask)? };
    let action = wait(call, request, |call| {
        bits.fill(0);
        for (address, _) in &sets {
            call.tracee.write(*address, &bits)?;
        }
        call.write_time(time, Duration::ZERO, unit)
    })?;

    // The call returns how much of its timeout is left, and the kernel would measure that by the real clock.
    let Some(timeout) = timeout.filter(|it| !it.is_zero() && matches!(action, Action::Pass)) else { return Ok(action) };
    let left = timeout.min(call.deadline_after(Some(timeout)).saturating_sub(call.now()));
    let arguments = call.arguments;
    let can_inject = mask == 0 && !call.is_interrupted();
    let action = if can_inject { Action::Return(call.inject(call.number, &arguments)?) } else { action };
    call.write_time(time, left, unit)?;
    Ok(action)
}

fn from_milliseconds(timeout: i32) -> Option<Duration> {
    u64::try_from(timeout).ok().map(Duration::from_millis)
}

/// Linux ends these waits up to a thousandth later. Kafka relies on that: it waits for exactly its request timeout, and
/// then for as long again unless more than that has passed.
fn with_slack(timeout: Duration) -> Duration {
    timeout.saturating_add((timeout / 1000).min(MAX_SLACK))
}

fn count(descriptors: i32) -> io::Result<usize> {
    let count = usize::try_from(descriptors).ok().filter(|count| *count <= MAX_DESCRIPTORS);
    count.ok_or(io::Error::from_raw_os_error(libc::EINVAL))
}

/// Passes the call once it has an event. `clear_results` prepares the answer after a timeout.
fn wait(
    call: &mut Call<'_>,
    request: Request,
    clear_results: impl FnOnce(&Call<'_>) -> io::Result<()>,
) -> io::Result<Action> {
    call.charge(IO_COST);
    if call.is_interrupted() || request.timeout == Some(Duration::ZERO) {
        return Ok(Action::Pass);
    }

    let mut interests = Vec::new();
    for (fd, events) in request.descriptors {
        match call.stream(fd)? {
            Some(stream) => interests.push(Interest { stream, events }),
            // A file is always readable and writable.
            None if events.intersects(PollFlags::IN | PollFlags::OUT) => return Ok(Action::Pass),
            None => {}
        }
    }
    let mut polled = Vec::from_iter(interests.iter().map(|it| PollFd::new(&it.stream.copy, it.events)));
    if poll_for(&mut polled, Duration::ZERO)? {
        return Ok(Action::Pass);
    }

    let deadline = call.deadline_after(request.timeout.map(with_slack));
    if deadline > call.now() {
        return Ok(Action::poll(interests, deadline, request.interruption));
    }
    clear_results(call)?;
    Ok(Action::Return(0))
}
