//! The calls that create and set timers. The kernel never sees these timers.

use std::io;
use std::ops::RangeInclusive;
use std::os::fd::AsRawFd;
use std::time::Duration;

use nix::unistd::Pid;
use rustix::event::PollFlags;

use crate::linux::calls::call::{Action, Call, MICROSECOND, NANOSECOND};
use crate::linux::proc::{counter_id, open_descriptors};
use crate::linux::scheduler::{NEVER, ProcessId};
use crate::linux::sys::raw::SignalInfo;
use crate::linux::timers::{Notification, Timer, TimerId};

/// The offset of the value in an `itimerspec` or an `itimerval`. The interval comes first.
const VALUE_OFFSET: u64 = 16;

pub fn alarm(call: &mut Call<'_>) -> io::Result<Action> {
    let now = call.now();
    let seconds = Duration::from_secs(u64::from(call.int(0) as u32));
    let timer = alarm_timer(call);
    let remaining = remaining(timer, now).as_nanos().div_ceil(1_000_000_000);
    timer.due = if seconds.is_zero() { NEVER } else { now + seconds };
    timer.interval = Duration::ZERO;
    Ok(Action::Return(remaining as i64))
}

/// `getitimer` and `setitimer`.
pub(crate) fn itimer(call: &mut Call<'_>) -> io::Result<Action> {
    // Profilers use the timers of CPU time, which never expire here.
    if call.int(0) != libc::ITIMER_REAL {
        return Ok(Action::Return(0));
    }
    alarm_timer(call);

    let [_, first, second, ..] = call.arguments;
    if call.number == libc::SYS_getitimer {
        return exchange(call, TimerId::Alarm, None, first, MICROSECOND);
    }
    let setting = read_setting(call, first, MICROSECOND, false)?;
    exchange(call, TimerId::Alarm, Some(setting), second, MICROSECOND)
}

fn alarm_timer<'a>(call: &'a mut Call<'_>) -> &'a mut Timer {
    let pid = call.own_process().pid;
    let notification = Notification::Signal { pid, tid: None, info: SignalInfo::plain(libc::SIGALRM) };
    call.system.timers.0.entry((call.process, TimerId::Alarm)).or_insert(Timer::disarmed(notification))
}

pub(crate) fn timer_create(call: &mut Call<'_>) -> io::Result<Action> {
    let [_, event, result, ..] = call.arguments;
    let mut id = 0;
    while call.system.timers.0.contains_key(&(call.process, TimerId::Posix(id))) {
        id += 1;
    }

    let mut info = SignalInfo { signal: libc::SIGALRM, code: libc::SI_TIMER, timer: id, value: id as u64 };
    let mut method = libc::SIGEV_SIGNAL;
    let mut tid = None;
    if event != 0 {
        let [value, signal_and_method, thread] = call.tracee.read_words(event)?;
        info = SignalInfo { signal: signal_and_method as i32, value, ..info };
        method = (signal_and_method >> 32) as i32;
        tid = (method == libc::SIGEV_THREAD_ID).then(|| Pid::from_raw(call.system.ids.resolve(thread as i32)));
    }

    let counts_cpu_time = matches!(call.int(0), ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID);
    let notification = if method == libc::SIGEV_NONE || counts_cpu_time {
        Notification::None
    } else {
        Notification::Signal { pid: call.own_process().pid, tid, info }
    };
    call.tracee.write(result, &id.to_ne_bytes())?;
    call.system.timers.0.insert((call.process, TimerId::Posix(id)), Timer::disarmed(notification));
    Ok(Action::Return(0))
}

pub(crate) fn timer_delete(call: &mut Call<'_>) -> io::Result<Action> {
    let removed = call.system.timers.0.remove(&(call.process, TimerId::Posix(call.int(0))));
    Ok(if removed.is_some() { Action::Return(0) } else { Action::error(libc::EINVAL) })
}

/// The program gets an eventfd, which takes the same flags and is read in the same way.
pub fn timerfd_create(call: &mut Call<'_>) -> io::Result<Action> {
    let fd = call.inject(libc::SYS_eventfd2, &[0, call.arguments[1]])?;
    if fd >= 0
        && let Some(stream) = call.stream(fd as i32)?
    {
        let timer = Timer::disarmed(Notification::Counter(stream));
        call.system.timers.0.insert((call.process, TimerId::Descriptor(fd as i32)), timer);
    }
    Ok(Action::Return(fd))
}

/// Finds the timer of a timerfd, also if `dup` or `fork` has made the descriptor.
fn find_descriptor(call: &Call<'_>, fd: i32) -> Option<(ProcessId, TimerId)> {
    let own = (call.process, TimerId::Descriptor(fd));
    if call.system.timers.0.contains_key(&own) {
        return Some(own);
    }
    let wanted = counter_id(call.tracee.tid, fd)?;
    call.system.timers.0.iter().find(|(_, timer)| counter_id_of(timer) == Some(wanted)).map(|(key, _)| *key)
}

fn counter_id_of(timer: &Timer) -> Option<u32> {
    let Notification::Counter(stream) = &timer.notification else { return None };
    counter_id(Pid::this(), stream.copy.as_raw_fd())
}

/// Ends the timer of a descriptor among `closed`, unless the process keeps a duplicate.
pub(crate) fn close_descriptor(call: &mut Call<'_>, fd: i32, closed: &RangeInclusive<i32>) {
    let Some(timer) = call.system.timers.0.remove(&(call.process, TimerId::Descriptor(fd))) else { return };
    let Some(id) = counter_id_of(&timer) else { return };

    let tid = call.tracee.tid;
    let mut kept = open_descriptors(tid).into_iter().filter(|other| !closed.contains(other));
    if let Some(duplicate) = kept.find(|other| counter_id(tid, *other) == Some(id)) {
        // Only the close of a known descriptor is noticed.
        _ = call.stream(duplicate);
        call.system.timers.0.insert((call.process, TimerId::Descriptor(duplicate)), timer);
    }
}

/// `timer_gettime` and `timerfd_gettime`.
pub(crate) fn get_time(call: &mut Call<'_>) -> io::Result<Action> {
    exchange(call, id_of(call), None, call.arguments[1], NANOSECOND)
}

/// `timer_settime` and `timerfd_settime`.
pub fn set_time(call: &mut Call<'_>) -> io::Result<Action> {
    let setting = read_setting(call, call.arguments[2], NANOSECOND, call.int(1) & libc::TIMER_ABSTIME != 0)?;
    exchange(call, id_of(call), Some(setting), call.arguments[3], NANOSECOND)
}

fn id_of(call: &Call<'_>) -> TimerId {
    match call.number {
        libc::SYS_timerfd_gettime | libc::SYS_timerfd_settime => TimerId::Descriptor(call.int(0)),
        _ => TimerId::Posix(call.int(0)),
    }
}

struct Setting {
    due: Duration,
    interval: Duration,
}

fn read_setting(call: &Call<'_>, address: u64, unit: Duration, is_absolute: bool) -> io::Result<Setting> {
    let Some(interval) = call.read_time(address, unit)? else {
        return Ok(Setting { due: NEVER, interval: Duration::ZERO });
    };
    let due = match call.read_time(address + VALUE_OFFSET, unit)? {
        None | Some(Duration::ZERO) => NEVER,
        Some(value) if is_absolute => call.system.page.time_of(value),
        Some(value) => call.now().saturating_add(value),
    };
    Ok(Setting { due, interval })
}

/// Writes the timer's present setting to `previous`, unless that is null, and then applies the new one.
fn exchange(
    call: &mut Call<'_>,
    id: TimerId,
    setting: Option<Setting>,
    previous: u64,
    unit: Duration,
) -> io::Result<Action> {
    let key = match id {
        TimerId::Descriptor(fd) => find_descriptor(call, fd).unwrap_or((call.process, id)),
        _ => (call.process, id),
    };
    let Some(timer) = call.system.timers.0.get(&key) else { return Ok(Action::error(libc::EINVAL)) };
    if previous != 0 {
        call.write_time(previous, timer.interval, unit)?;
        call.write_time(previous + VALUE_OFFSET, remaining(timer, call.now()), unit)?;
    }

    if let Some(Setting { due, interval }) = setting
        && let Some(timer) = call.system.timers.0.get_mut(&key)
    {
        timer.due = due;
        timer.interval = interval;
        // Setting a timerfd discards its unread expirations.
        if let Notification::Counter(stream) = &timer.notification
            && !stream.events(PollFlags::IN)?.is_empty()
        {
            rustix::io::read(&stream.copy, &mut [0; 8])?;
        }
    }
    Ok(Action::Return(0))
}

fn remaining(timer: &Timer, now: Duration) -> Duration {
    if timer.due == NEVER { Duration::ZERO } else { timer.due.saturating_sub(now) }
}
