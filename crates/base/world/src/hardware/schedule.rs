//! The CPU scheduler: assigns cores to threads, and threads to tasks.
//!
//! A thread keeps its core while its process has ready tasks, but only for one time slice if other threads are waiting.
//! A task is polled at the instant at which it gets a thread, and then the CPU time that it was charged passes. Waking
//! a thread has a cost of its own, so a request is cheaper for a busy process than for one that sleeps between
//! requests.

use std::task::Waker;

use runtime::Work;

use crate::hardware::cores::{Cores, Lane, LaneRole, LaneState, Step, Threads};
use crate::hardware::machine::Polling;
use crate::hardware::pools::Booking;
use crate::hardware::station::Account;
use crate::heap::Scheduled;
use crate::ids::{HostId, LaneId};
use crate::inner::{Garbage, Inner};

/// How long a thread may keep a core while another thread is waiting. Linux has the same order of magnitude.
const TIME_SLICE_NS: u64 = 1_500_000;
/// A process that has slept for this long pays [`Work::Cold`] when it wakes up.
const COLD_AFTER_NS: u64 = 500_000;

impl Inner {
    fn cpu(&mut self, host: HostId) -> (&mut Cores, &mut Threads) {
        self.hardware.cpu(host).expect("only hosts with cores have lanes")
    }

    /// Whether the process is paused, by a fault or by one of its own pauses.
    fn is_suspended(&mut self, host: HostId) -> bool {
        let now = self.now;
        self.host(host).paused > 0 || self.hardware.cpu(host).is_some_and(|(_, threads)| now < threads.paused_until)
    }

    /// Adds a sleeping lane, and returns its id.
    pub fn add_lane(&mut self, host: HostId, name: &'static str, waker: Waker) -> LaneId {
        self.hardware.started_lanes += 1;
        let account = Account { servers: 1, ..Account::default() };
        self.hardware.lanes.insert(Lane {
            number: self.hardware.started_lanes,
            host,
            name,
            account,
            waker,
            state: LaneState::Asleep,
            woken_by: None,
            wakes: Vec::new(),
            has_ended: false,
            role: LaneRole::Independent,
            not_before: 0,
        })
    }

    pub fn wake_lane(&mut self, id: LaneId, cause: u64) {
        let effective_at = self.now + self.hardware.spent();
        let Some(lane) = self.hardware.lanes.get_mut(id).filter(|lane| lane.woken_by.is_none()) else { return };
        lane.woken_by = Some(cause);
        let host = lane.host;

        if let Some(polling) = self.hardware.polling.as_ref().filter(|polling| polling.host == host) {
            let is_dispatcher = lane.role == LaneRole::Dispatcher;
            if is_dispatcher || polling.job.is_some() {
                lane.not_before = effective_at;
            }
            if !is_dispatcher {
                return self.hardware.lanes.get_mut(polling.lane).expect("it is being polled").wakes.push(id);
            }
        }
        self.make_ready(id);
        self.wake_thread(host);
    }

    /// Queues a lane that is asleep and has been woken, unless it must first wait for a job or for its network thread.
    fn make_ready(&mut self, id: LaneId) {
        let now = self.now;
        let Some(lane @ Lane { state: LaneState::Asleep, woken_by: Some(_), .. }) = self.hardware.lanes.get_mut(id)
        else {
            return;
        };
        let (_, threads) = self.hardware.places[lane.host.index()].as_mut().expect("only placed hosts have lanes");

        lane.state = LaneState::Held;
        if lane.not_before > now && lane.role != LaneRole::Dispatcher {
            self.heap.push(lane.not_before, Scheduled::JobEnds(id));
            return;
        }
        if let LaneRole::Connection(index) = lane.role
            && let Some(pools) = &mut threads.pools
        {
            let thread = &mut pools.network[index];
            if thread.holder.is_some() {
                return thread.waiting.push_back((id, now));
            }
            thread.holder = Some(id);
        }

        lane.state = LaneState::Ready;
        threads.ready.push_back((id, now));
    }

    /// Continues a lane, because the job that woke it has ended.
    pub fn on_job_end(&mut self, id: LaneId) {
        let Some(lane) = self.hardware.lanes.get_mut(id) else { return };
        assert_eq!(std::mem::replace(&mut lane.state, LaneState::Asleep), LaneState::Held);
        let host = lane.host;
        self.make_ready(id);
        self.wake_thread(host);
    }

    /// Passes a network thread on to the next waiting connection, if the lane `id` holds it.
    fn release_network_thread(&mut self, host: HostId, index: usize, id: LaneId) {
        let Some((_, Threads { pools: Some(pools), ready, .. })) = &mut self.hardware.places[host.index()] else {
            return;
        };
        let thread = &mut pools.network[index];
        if thread.holder != Some(id) {
            return;
        }

        thread.holder = None;
        while let Some((next, since)) = thread.waiting.pop_front() {
            if let Some(lane) = self.hardware.lanes.get_mut(next) {
                lane.state = LaneState::Ready;
                thread.holder = Some(next);
                return ready.push_back((next, since));
            }
        }
    }

    /// Wakes another thread of a host if there are tasks for it.
    pub fn wake_thread(&mut self, host: HostId) {
        let is_paused = self.is_suspended(host);
        let Some((cores, threads)) = self.hardware.cpu(host) else { return };
        let most = threads.most.unwrap_or(u32::MAX).min(cores.profile.cores);
        if is_paused || threads.is_waking || threads.ready.is_empty() || threads.running >= most {
            return;
        }

        threads.is_waking = true;
        if cores.idle == 0 {
            return cores.waiting.push_back(host);
        }
        cores.idle -= 1;
        let after = cores.profile.wake_up.draw(&mut cores.rng);
        self.give_core(host, Some(after));
    }

    /// Starts a thread of `host` on a core. `wake_up` is the time that the core needs to wake up, if it was idle.
    fn give_core(&mut self, host: HostId, wake_up: Option<u64>) {
        let since = self.now + wake_up.unwrap_or(0);
        let threads = self.cpu(host).1;
        let is_cold = threads.running == 0 && since - threads.asleep_since >= COLD_AFTER_NS;
        let work = [(Work::Switch, true), (Work::Wake, wake_up.is_some()), (Work::Cold, is_cold)];
        let time: u64 =
            work.iter().filter(|(_, is_due)| *is_due).map(|(work, _)| self.hardware.count(host, *work, 0, 0)).sum();

        let now = self.now;
        let (cores, threads) = self.cpu(host);
        cores.account.busy_ns += time;
        cores.bookings.book(now, time, &mut Booking::default());
        threads.running += 1;
        self.heap.push(since + time, Scheduled::Thread(Step { host, since, lane: None }));
        self.notice_timers(host);
    }

    /// Lets a thread that has finished a poll or has woken up take the next task, or else give up its core.
    pub fn continue_thread(&mut self, Step { host, since, lane }: Step) {
        match lane {
            Some(id) => self.finish_poll_time(id),
            None => self.cpu(host).1.is_waking = false,
        }

        let now = self.now;
        let is_paused = self.is_suspended(host);
        let must_yield = lane.is_some() && now - since >= TIME_SLICE_NS && !self.cpu(host).0.waiting.is_empty();
        if is_paused || must_yield || !self.choose_lane(host, since) {
            let (cores, threads) = self.cpu(host);
            threads.running -= 1;
            threads.asleep_since = now;
            match cores.waiting.pop_front() {
                Some(next) => self.give_core(next, None),
                None => cores.idle += 1,
            }
        }

        self.wake_thread(host);
    }

    /// Lets the executor poll the first ready task of a host. Returns whether there is one.
    fn choose_lane(&mut self, host: HostId, since: u64) -> bool {
        while let Some((id, ready_since)) = self.cpu(host).1.ready.pop_front() {
            let Some(lane) = self.hardware.lanes.get_mut(id) else { continue };
            assert_eq!(std::mem::replace(&mut lane.state, LaneState::Chosen(since)), LaneState::Ready);
            self.out.wakes.push((lane.woken_by.unwrap_or_default(), lane.waker.clone()));
            let waited = self.now - ready_since;
            lane.account.begin(waited);
            self.cpu(host).0.account.begin(waited);
            self.note_core_time(host, ready_since, self.now);
            return true;
        }
        false
    }

    /// Starts a poll if the task has a thread, and returns whether it has. If so, [`Self::end_poll`] or
    /// [`Self::end_lane`] must follow.
    pub fn begin_poll(&mut self, id: LaneId) -> bool {
        let Some(lane @ Lane { state: LaneState::Chosen(_), .. }) = self.hardware.lanes.get_mut(id) else {
            return false;
        };
        lane.woken_by = None;
        let jobs_start = std::mem::take(&mut lane.not_before);
        let before = self.hardware.polling.replace(Polling::new(id, lane.host, self.now, jobs_start));
        assert!(before.is_none(), "one task is polled at a time");
        self.hardware.charge(Work::Poll, 0, 0);
        true
    }

    /// Ends a poll, and keeps the thread busy for the CPU time that the poll was charged. Does nothing if the lane has
    /// no thread.
    pub fn end_poll(&mut self, id: LaneId) {
        let Some(lane) = self.hardware.lanes.get_mut(id) else { return };
        let (host, LaneState::Chosen(since)) = (lane.host, lane.state) else { return };
        lane.state = LaneState::Working;
        let polling = self.hardware.polling.take_if(|polling| polling.lane == id);
        let Polling { spent, cpu_ns, jobs_cpu_ns, jobs_end, .. } =
            polling.unwrap_or_else(|| Polling::new(id, host, self.now, 0));

        lane.account.busy_ns += cpu_ns;
        if let LaneRole::Connection(index) = lane.role
            && let Some(pools) = self.hardware.pools(host)
        {
            pools.network[index].busy_ns += cpu_ns;
        }
        self.cpu(host).0.account.busy_ns += cpu_ns + jobs_cpu_ns;
        self.note_poll(host);
        self.note_core_time(host, self.now, jobs_end.max(self.now + spent));

        self.heap.push(self.now + spent, Scheduled::Thread(Step { host, since, lane: Some(id) }));
        let ends = self.now + spent;
        let threads = self.cpu(host).1;
        if let Some(pause @ 1..) = threads.pauses.as_mut().map(|pauses| pauses.after(cpu_ns + jobs_cpu_ns)) {
            let until = threads.paused_until.max(ends).saturating_add(pause);
            threads.paused_until = until;
            self.heap.push(until, Scheduled::PauseEnds(host));
        }
    }

    /// Called when the CPU time of a poll has passed. Frees its network thread, and queues the lanes that it has woken.
    fn finish_poll_time(&mut self, id: LaneId) {
        let lane = self.hardware.lanes.get_mut(id).expect("a lane stays while it works");
        assert_eq!(std::mem::replace(&mut lane.state, LaneState::Asleep), LaneState::Working);
        let wakes = std::mem::take(&mut lane.wakes);
        let Lane { host, role, has_ended, .. } = *lane;
        if let LaneRole::Connection(index) = role {
            self.release_network_thread(host, index, id);
        }
        if has_ended {
            self.end_lane(id);
        }
        for id in wakes.into_iter().chain([id]) {
            self.make_ready(id);
        }
    }

    /// Removes the lane of a task that has ended, possibly during its poll. A working lane stays until its CPU time has
    /// passed.
    pub fn end_lane(&mut self, id: LaneId) {
        self.end_poll(id);
        match self.hardware.lanes.get_mut(id) {
            Some(lane) if lane.state == LaneState::Working => lane.has_ended = true,
            _ => {
                let Some(lane) = self.hardware.lanes.remove(id) else { return };
                self.out.garbage.push(Garbage::Waker(lane.waker));
                if let LaneRole::Connection(index) = lane.role {
                    self.release_network_thread(lane.host, index, id);
                    self.wake_thread(lane.host);
                }
            }
        }
    }

    /// Rounds a deadline on a host's monotonic clock up to the host's timer resolution.
    pub fn round_to_timer_tick(&mut self, host: Option<HostId>, mono: u64) -> u64 {
        let tick = host.and_then(|host| self.hardware.cpu(host)).map(|(cores, _)| cores.profile.timer);
        tick.and_then(|tick| mono.checked_next_multiple_of(tick)).unwrap_or(mono)
    }

    /// Wakes the task of an expired timer. A sleeping process wakes only after a whole number of ticks, so it notices
    /// the timer later, unless something else wakes it first.
    pub fn fire_timer(&mut self, host: Option<HostId>, waker: Waker) {
        if let Some(host) = host
            && let Some((cores, threads @ Threads { running: 0, .. })) = self.hardware.cpu(host)
            && let Some(slept) = (self.now - threads.asleep_since).checked_next_multiple_of(cores.profile.timer)
        {
            threads.unnoticed.push((self.current, waker));
            self.heap.push(threads.asleep_since + slept, Scheduled::SleepEnds(host));
        } else {
            self.wake(Some(waker));
        }
    }

    pub fn notice_timers(&mut self, host: HostId) {
        if let Some((_, threads)) = self.hardware.cpu(host) {
            self.out.wakes.append(&mut threads.unnoticed);
        }
    }
}
