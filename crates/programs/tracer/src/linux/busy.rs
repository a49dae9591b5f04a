//! How long a thread that does not block is put to sleep, so that simulated time passes. This is a pure state machine.

use std::time::Duration;

/// The sleep after a full turn doubles each time, so that a loop of calls soon lets simulated time pass.
const MIN_PENALTY: Duration = Duration::from_micros(10);
const MAX_PENALTY: Duration = Duration::from_millis(8);
/// After so many full turns without a wait or a write, about ten seconds, a thread is in a busy loop.
const BUSY_TURNS: u32 = 1250;
const BUSY_PENALTY: Duration = Duration::from_millis(100);
/// A loop of shorter timeouts is a busy loop too. After so many in a row, its timeouts get the same penalty.
const SHORT_TIMEOUT: Duration = Duration::from_micros(150);
const MAX_SHORT_TIMEOUTS: u32 = 100;

/// Compilers and garbage collectors compute for a long time, and a preemption makes the run unrepeatable.
const FIRST_TIME_SLICE: Duration = Duration::from_secs(3);
/// After that there is nothing to lose, and the thread may be waiting for another one in a loop.
const LATER_TIME_SLICE: Duration = Duration::from_millis(50);
/// Up to so many preemptions without a call, a thread is computing, and that takes its real time. After them it is in a
/// busy loop, and gets one slice in each [`BUSY_INTERVAL`].
const BUSY_PREEMPTIONS: u32 = 200;
const BUSY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct Pace {
    /// For how long it was last put to sleep, if it has not blocked by itself since.
    penalty: Duration,
    full_turns: u32,
    /// How many of its waits in a row have had a very short timeout.
    short_timeouts: u32,
    /// Since its last call.
    preemptions: u32,
    was_ever_preempted: bool,
}

impl Pace {
    /// For how long the thread may compute without a call.
    pub(crate) const fn time_slice(&self) -> Duration {
        if self.was_ever_preempted { LATER_TIME_SLICE } else { FIRST_TIME_SLICE }
    }

    /// The thread has used up its time slice. Returns how long it sleeps, which does not depend on the real clock.
    pub(crate) const fn note_preemption(&mut self) -> Duration {
        let slice = self.time_slice();
        self.was_ever_preempted = true;
        self.preemptions += 1;
        if self.is_spinning() { BUSY_INTERVAL } else { slice }
    }

    pub(crate) const fn note_call(&mut self) {
        self.preemptions = 0;
    }

    /// Whether the thread is in a busy loop without any call.
    pub const fn is_spinning(&self) -> bool {
        self.preemptions >= BUSY_PREEMPTIONS
    }

    /// Whether the thread has been preempted since its last call, and may yet finish what it computes.
    pub(crate) const fn is_computing(&self) -> bool {
        self.preemptions > 0 && !self.is_spinning()
    }

    pub const fn is_busy(&self) -> bool {
        self.is_spinning() || self.full_turns >= BUSY_TURNS
    }

    /// The thread has made all calls of a turn without blocking. Returns how long it sleeps.
    pub(crate) fn note_full_turn(&mut self) -> Duration {
        self.full_turns = self.full_turns.saturating_add(1);
        if self.is_busy() { BUSY_PENALTY } else { self.raise_penalty() }
    }

    pub const fn note_write(&mut self) {
        self.full_turns = 0;
    }

    /// The thread begins a wait that ends after this time at the latest. Returns how much longer the wait takes.
    pub(crate) fn note_wait(&mut self, timeout: Duration) -> Duration {
        self.full_turns = 0;
        self.short_timeouts = if timeout <= SHORT_TIMEOUT { self.short_timeouts.saturating_add(1) } else { 0 };
        if self.short_timeouts > MAX_SHORT_TIMEOUTS {
            return self.raise_penalty();
        }
        self.penalty = Duration::ZERO;
        Duration::ZERO
    }

    /// Something other than its timeout has ended the thread's wait.
    pub const fn note_event(&mut self) {
        self.short_timeouts = 0;
    }

    fn raise_penalty(&mut self) -> Duration {
        self.penalty = (2 * self.penalty).clamp(MIN_PENALTY, MAX_PENALTY);
        self.penalty
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_computes_in_real_time_until_it_counts_as_spinning() {
        let mut pace = Pace::default();
        let mut slept = Duration::ZERO;
        while !pace.is_busy() {
            slept += pace.note_preemption();
            assert_ne!(pace.is_computing(), pace.is_spinning());
        }
        assert_eq!(slept.as_secs(), 13);
        assert_eq!(pace.note_preemption(), BUSY_INTERVAL);

        pace.note_call();
        assert_eq!(pace.note_preemption(), LATER_TIME_SLICE);
    }
}
