//! Reading the clock, and sleeping.

use std::io;
use std::time::Duration;

use crate::linux::calls::call::{Action, CALL_COST, Call, MICROSECOND, NANOSECOND};
use crate::linux::scheduler::Blocker;

pub fn clock_gettime(call: &mut Call<'_>) -> io::Result<Action> {
    let id = call.int(0);
    let reading = call.system.page.read_clock(id);
    let is_cpu_clock = matches!(id, ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID);
    let reading = if is_cpu_clock { read_cpu_clock(call, id) } else { reading };
    call.write_time(call.arguments[1], reading, NANOSECOND)?;
    Ok(Action::Return(0))
}

/// CPU time is the simulated time that passes during turns.
fn read_cpu_clock(call: &mut Call<'_>, id: i32) -> Duration {
    // A negative id has the complement of a thread's or a process's id, and then three bits for the kind of clock.
    const IS_OF_THREAD: i32 = 4;
    let this_turn = call.now() - call.system.turn_began;
    if id == libc::CLOCK_PROCESS_CPUTIME_ID || id < 0 && id & IS_OF_THREAD == 0 {
        return call.own_process().cpu_time + this_turn;
    }

    let tid = if id < 0 { call.system.ids.resolve(!(id >> 3)) } else { 0 };
    match call.system.threads.iter().find(|(_, thread)| thread.tid.as_raw() == tid) {
        Some((other, thread)) if *other != call.thread => thread.cpu_time,
        _ => call.system.thread(call.thread).cpu_time + this_turn,
    }
}

pub(crate) fn gettimeofday(call: &mut Call<'_>) -> io::Result<Action> {
    call.write_time(call.arguments[0], call.system.page.read_clock(libc::CLOCK_REALTIME), MICROSECOND)?;
    call.tracee.write_words(call.arguments[1], [0])?;
    Ok(Action::Return(0))
}

pub fn time(call: &mut Call<'_>) -> io::Result<Action> {
    let seconds = call.system.page.read_clock(libc::CLOCK_REALTIME).as_secs();
    call.tracee.write_words(call.arguments[0], [seconds])?;
    Ok(Action::Return(seconds as i64))
}

pub fn sleep(call: &mut Call<'_>) -> io::Result<Action> {
    call.charge(CALL_COST);
    let has_clock = call.number == libc::SYS_clock_nanosleep;
    let is_absolute = has_clock && call.int(1) & libc::TIMER_ABSTIME != 0;
    let first = if has_clock { 2 } else { 0 };
    let time = call.read_time(call.arguments[first], NANOSECOND)?;
    let deadline = if is_absolute { call.deadline_at(time) } else { call.deadline_after(time) };

    if deadline <= call.now() {
        return Ok(Action::Return(0));
    }
    if !call.is_interrupted() {
        return Ok(Action::block(Blocker::Time, deadline));
    }
    if !is_absolute {
        call.write_time(call.arguments[first + 1], deadline - call.now(), NANOSECOND)?;
    }
    Ok(Action::error(libc::EINTR))
}
