//! Futexes. Their users must tolerate needless wake-ups, so the rarer operations simply wake all waiters.

use std::io;

use crate::interface::Leak;
use crate::linux::calls::call::{Action, CALL_COST, Call, NANOSECOND};
use crate::linux::scheduler::{Blocker, NEVER, Wake};
use crate::linux::sys::page::PAGE_SIZE;

pub(crate) fn futex(call: &mut Call<'_>) -> io::Result<Action> {
    call.charge(CALL_COST);
    let address = call.arguments[0];
    let is_private = call.int(1) & libc::FUTEX_PRIVATE_FLAG != 0;
    let blocker = if is_private {
        Blocker::PrivateFutex { process: call.process, address }
    } else {
        Blocker::SharedFutex { offset: address % PAGE_SIZE }
    };

    let count = call.int(2).max(1) as usize;
    let limit = match call.int(1) & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => return wait(call, blocker, false),
        libc::FUTEX_WAIT_BITSET => return wait(call, blocker, true),
        libc::FUTEX_WAKE if is_private => count,
        libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET | libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => usize::MAX,
        _ => return Ok(call.leak(Leak::Unsupported("a futex operation such as priority inheritance"))),
    };
    let woken = call.system.scheduler.wake_blocked_by(limit, blocker);
    if woken > 0 {
        call.note_handover();
    }
    Ok(Action::Return(woken.min(count) as i64))
}

fn wait(call: &Call<'_>, blocker: Blocker, is_absolute: bool) -> io::Result<Action> {
    match call.wake() {
        Some(Wake::Event) => return Ok(Action::Return(0)),
        Some(Wake::Timeout) => return Ok(Action::error(libc::ETIMEDOUT)),
        Some(Wake::Signal) | None => {}
    }

    let time = call.read_time(call.arguments[3], NANOSECOND)?;
    let deadline = if is_absolute { call.deadline_at(time) } else { call.deadline_after(time) };
    if call.is_interrupted() {
        // The kernel would compare the deadline with the real clock.
        return Ok(if deadline == NEVER { Action::Pass } else { Action::error(libc::EINTR) });
    }
    if call.tracee.read_int(call.arguments[0])? != call.int(2) {
        return Ok(Action::error(libc::EAGAIN));
    }
    Ok(Action::block(blocker, deadline))
}
