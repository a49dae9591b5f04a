//! Decides which thread runs next. This is a pure state machine.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The deadline of a wait without a timeout.
pub const NEVER: Duration = Duration::MAX;

/// Threads and processes are numbered in the order of their creation, because their real ids differ between runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ThreadId(pub u32);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ProcessId(pub u32);

/// What a thread waits for, besides its deadline.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Blocker {
    Time,
    PrivateFutex {
        process: ProcessId,
        address: u64,
    },
    /// Processes map a shared futex at different addresses, so only its offset in the page identifies it.
    SharedFutex {
        offset: u64,
    },
    Descriptors,
    /// The caller's answer to a request for a simulated disk.
    DiskAnswer,
    /// Another thread is changing the names on that disk.
    DiskNames,
    ChildExit,
    /// The child of `vfork` still uses the thread's memory.
    Vfork(ProcessId),
}

/// Why a thread gets a turn.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Wake {
    Event,
    Timeout,
    Signal,
}

#[derive(Clone, Copy)]
enum State {
    Ready(Wake),
    Blocked {
        blocker: Blocker,
        deadline: Duration,
        /// Orders the threads by the start of their waits.
        ticket: u64,
    },
}

#[derive(Clone, Copy)]
struct Slot {
    state: State,
    is_paused: bool,
}

/// A cluster has hundreds of threads, so the frequent operations use indexes instead of looking at each one.
pub struct Scheduler {
    slots: SortedMap<ThreadId, Slot>,
    /// Without the paused threads. The set is sorted, so the order of wake-ups does not affect the next choice.
    ready: SortedSet<ThreadId>,
    /// Without the paused threads.
    deadlines: SortedSet<(Duration, ThreadId)>,
    /// By blocker and ticket.
    blocked: SortedMap<(Blocker, u64), ThreadId>,
    tickets: u64,
    rng: ChaCha8Rng,
}

impl Scheduler {
    pub fn new(seed: u64) -> Self {
        Self {
            slots: SortedMap::new(),
            ready: SortedSet::new(),
            deadlines: SortedSet::new(),
            blocked: SortedMap::new(),
            tickets: 0,
            rng: ChaCha8Rng::seed_from_u64(seed),
        }
    }

    pub fn add(&mut self, thread: ThreadId) {
        self.slots.insert(thread, Slot { state: State::Ready(Wake::Event), is_paused: false });
        self.ready.insert(thread);
    }

    pub fn remove(&mut self, thread: ThreadId) {
        if let Some(slot) = self.slots.remove(&thread) {
            self.remove_from_indexes(thread, slot);
        }
    }

    fn remove_from_indexes(&mut self, thread: ThreadId, slot: Slot) {
        match slot.state {
            State::Ready(_) => _ = self.ready.remove(&thread),
            State::Blocked { blocker, deadline, ticket } => {
                self.blocked.remove(&(blocker, ticket));
                self.deadlines.remove(&(deadline, thread));
            }
        }
    }

    fn update(&mut self, thread: ThreadId, change: impl FnOnce(&mut Slot)) {
        let Some(slot) = self.slots.get_mut(&thread) else { return };
        let before = *slot;
        change(slot);
        let Slot { state, is_paused } = *slot;

        self.remove_from_indexes(thread, before);
        match state {
            State::Ready(_) if is_paused => {}
            State::Ready(_) => _ = self.ready.insert(thread),
            State::Blocked { blocker, deadline, ticket } => {
                self.blocked.insert((blocker, ticket), thread);
                if !is_paused && deadline != NEVER {
                    self.deadlines.insert((deadline, thread));
                }
            }
        }
    }

    pub fn set_paused(&mut self, thread: ThreadId, is_paused: bool) {
        self.update(thread, |slot| slot.is_paused = is_paused);
    }

    pub fn block(&mut self, thread: ThreadId, blocker: Blocker, deadline: Duration) {
        self.tickets += 1;
        let state = State::Blocked { blocker, deadline, ticket: self.tickets };
        self.update(thread, |slot| slot.state = state);
    }

    /// Whether the thread is blocked, and could run otherwise.
    pub fn is_waiting(&self, thread: ThreadId) -> bool {
        self.slots.get(&thread).is_some_and(|slot| matches!(slot.state, State::Blocked { .. }) && !slot.is_paused)
    }

    pub fn wake(&mut self, thread: ThreadId) {
        self.update(thread, |slot| slot.state = State::Ready(Wake::Event));
    }

    /// Wakes at most `limit` threads with this blocker, those that have waited longest. Returns their number.
    pub(crate) fn wake_blocked_by(&mut self, limit: usize, blocker: Blocker) -> usize {
        for woken in 0..limit {
            let Some((_, &thread)) = self.blocked.range((blocker, 0)..=(blocker, u64::MAX)).next() else {
                return woken;
            };
            self.wake(thread);
        }
        limit
    }

    /// Wakes all threads with a matching blocker.
    pub(crate) fn wake_where(&mut self, matches: impl Fn(Blocker) -> bool) {
        let waiting = self.blocked.iter().filter(|((blocker, _), _)| matches(*blocker));
        for thread in Vec::from_iter(waiting.map(|(_, thread)| *thread)) {
            self.wake(thread);
        }
    }

    pub(crate) fn has_ready(&self, now: Duration) -> bool {
        !self.ready.is_empty() || self.next_deadline() <= now
    }

    /// Chooses one of the ready threads by the seed.
    pub fn pick(&mut self, now: Duration) -> Option<(ThreadId, Wake)> {
        while let Some(&(deadline, thread)) = self.deadlines.first()
            && deadline <= now
        {
            self.update(thread, |slot| slot.state = State::Ready(Wake::Timeout));
        }

        let count = self.ready.len();
        let index = if count > 1 { self.rng.random_range(0..count) } else { 0 };
        let thread = *self.ready.iter().nth(index)?;
        match self.slots[&thread].state {
            State::Ready(wake) => Some((thread, wake)),
            State::Blocked { .. } => unreachable!("a blocked thread is not ready"),
        }
    }

    pub(crate) fn next_deadline(&self) -> Duration {
        self.deadlines.first().map_or(NEVER, |(deadline, _)| *deadline)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::ZERO;
    const LATER: Duration = Duration::from_secs(5);

    fn scheduler(seed: u64, threads: u32) -> Scheduler {
        let mut scheduler = Scheduler::new(seed);
        for thread in 0..threads {
            scheduler.add(ThreadId(thread));
        }
        scheduler
    }

    #[test]
    fn the_seed_decides_the_order_of_ready_threads() {
        let order = |seed| {
            let mut scheduler = scheduler(seed, 4);
            Vec::from_iter((0..20).map(|_| scheduler.pick(START)))
        };
        assert_eq!(order(1), order(1));
        assert_ne!(order(1), order(2));
    }

    #[test]
    fn the_longest_wait_ends_first() {
        let mut scheduler = scheduler(1, 3);
        for thread in [2, 0, 1] {
            scheduler.block(ThreadId(thread), Blocker::ChildExit, NEVER);
        }
        assert_eq!(scheduler.wake_blocked_by(1, Blocker::Time), 0);
        assert_eq!(scheduler.wake_blocked_by(1, Blocker::ChildExit), 1);
        assert_eq!(scheduler.pick(START), Some((ThreadId(2), Wake::Event)));
    }

    #[test]
    fn a_paused_thread_times_out_only_after_the_pause() {
        let mut scheduler = scheduler(1, 1);
        scheduler.block(ThreadId(0), Blocker::Time, LATER);
        assert_eq!((scheduler.pick(START), scheduler.next_deadline()), (None, LATER));

        scheduler.set_paused(ThreadId(0), true);
        assert_eq!((scheduler.pick(LATER), scheduler.next_deadline()), (None, NEVER));

        scheduler.set_paused(ThreadId(0), false);
        assert_eq!(scheduler.pick(LATER), Some((ThreadId(0), Wake::Timeout)));
    }
}
