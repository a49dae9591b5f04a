//! The wall clock and the monotonic clock of a host, as functions of true time.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use protocol::{Monotonic, Now, Timestamp};

/// How the clocks of a host differ from true time.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ClockSetting {
    /// How far the wall clock is ahead, in nanoseconds.
    pub offset: i64,
    /// How much faster both clocks run, in parts per million.
    pub drift_ppm: i64,
    /// Whether the wall clock stands still.
    pub frozen: bool,
}

/// 2026-01-01T00:00:00Z in ms since 1970. A world begins at this time unless its date is set.
pub(crate) const EPOCH_MS: i64 = 1_767_225_600_000;

const NOT_FROZEN: i64 = i64::MIN;

/// The clocks of one host. A world has only one thread; the atomics allow reading the clocks without the world's lock.
pub(crate) struct HostClock {
    /// The date at the true time 0, in ms since 1970.
    pub epoch_ms: AtomicI64,
    /// The true time and the monotonic clock's value when the setting was last changed.
    true_base: AtomicU64,
    mono_base: AtomicU64,
    drift_ppm: AtomicI64,
    offset: AtomicI64,
    /// The time that a frozen wall clock shows, in ns since `epoch_ms`.
    frozen: AtomicI64,
    /// Whether readings are counted, which they are while a clock fault is active.
    counts_reads: AtomicBool,
    /// The number of wall clock readings, most of which also read the monotonic clock. `mono_reads` counts the readings
    /// of the monotonic clock alone.
    wall_reads: AtomicU64,
    mono_reads: AtomicU64,
}

impl HostClock {
    pub fn new(epoch_ms: i64) -> Self {
        Self {
            epoch_ms: AtomicI64::new(epoch_ms),
            true_base: AtomicU64::new(0),
            mono_base: AtomicU64::new(0),
            drift_ppm: AtomicI64::new(0),
            offset: AtomicI64::new(0),
            frozen: AtomicI64::new(NOT_FROZEN),
            counts_reads: AtomicBool::new(false),
            wall_reads: AtomicU64::new(0),
            mono_reads: AtomicU64::new(0),
        }
    }

    /// Switches the counting of readings on or off.
    pub fn count_reads(&self, on: bool) {
        self.counts_reads.store(on, Relaxed);
    }

    /// The number of readings of the wall clock while counting was on.
    pub fn wall_reads(&self) -> u64 {
        self.wall_reads.load(Relaxed)
    }

    /// The number of readings of either clock while counting was on.
    pub fn reads(&self) -> u64 {
        self.wall_reads() + self.mono_reads.load(Relaxed)
    }

    fn count(&self, reads: &AtomicU64) {
        if self.counts_reads.load(Relaxed) {
            reads.store(reads.load(Relaxed) + 1, Relaxed);
        }
    }

    /// Reads the monotonic clock for a process, at the true time `now`.
    pub fn monotonic(&self, now: u64) -> Monotonic {
        self.count(&self.mono_reads);
        Monotonic(self.mono(now))
    }

    /// Reads both clocks for a process, at the true time `now`.
    pub fn now(&self, now: u64) -> Now {
        self.count(&self.wall_reads);
        let mono = self.mono(now);
        let wall = self.epoch_ms.load(Relaxed) + self.wall_ns(mono).div_euclid(1_000_000);
        Now { mono: Monotonic(mono), wall: Timestamp(wall) }
    }

    /// How far the wall clock is ahead of true time.
    pub fn error_ns(&self, now: u64) -> i64 {
        self.wall_ns(self.mono(now)).saturating_sub_unsigned(now)
    }

    /// How the clocks differ from true time now. The offset includes what drift and freezing have added.
    pub fn error(&self, now: u64) -> ClockSetting {
        let frozen = self.frozen.load(Relaxed) != NOT_FROZEN;
        ClockSetting { offset: self.error_ns(now), drift_ppm: self.drift_ppm.load(Relaxed), frozen }
    }

    /// Applies `setting` from `now` on. A frozen wall clock stays frozen, but moves by the change of the offset.
    pub fn set(&self, now: u64, setting: ClockSetting) {
        let mono = self.mono(now);
        let shown = self.wall_ns(mono);
        let offset_change = setting.offset.saturating_sub(self.offset.load(Relaxed));
        let frozen_at = shown.saturating_add(offset_change);

        self.true_base.store(now, Relaxed);
        self.mono_base.store(mono, Relaxed);
        self.drift_ppm.store(setting.drift_ppm.max(-999_999), Relaxed);
        self.offset.store(setting.offset, Relaxed);
        self.frozen.store(if setting.frozen { frozen_at } else { NOT_FROZEN }, Relaxed);
    }

    /// The first true time at which the monotonic clock shows `mono` or more.
    pub fn true_time(&self, mono: u64) -> u64 {
        let true_base = self.true_base.load(Relaxed);
        let mono_base = self.mono_base.load(Relaxed);
        let ahead = mono.saturating_sub(mono_base);
        let drift = self.drift_ppm.load(Relaxed);
        if drift == 0 || mono == u64::MAX {
            return true_base.saturating_add(ahead);
        }

        // The division rounds down, so step forward to the exact nanosecond.
        let rate = (1_000_000 + drift) as u128;
        let mut at = true_base.saturating_add((u128::from(ahead) * 1_000_000 / rate) as u64);
        while self.mono(at) < mono {
            at += 1;
        }
        at
    }

    /// How much true time passes while the monotonic clock advances by `length` at its current rate.
    pub fn true_length(&self, length: Duration) -> Duration {
        let rate = (1_000_000 + self.drift_ppm.load(Relaxed)) as u128;
        Duration::from_nanos(u64::try_from(length.as_nanos() * 1_000_000 / rate).unwrap_or(u64::MAX))
    }

    fn mono(&self, now: u64) -> u64 {
        let true_base = self.true_base.load(Relaxed);
        let mono_base = self.mono_base.load(Relaxed);
        let passed = now - true_base;
        let drift = self.drift_ppm.load(Relaxed);
        if drift == 0 {
            return mono_base + passed;
        }
        mono_base + (i128::from(passed) * i128::from(1_000_000 + drift) / 1_000_000) as u64
    }

    fn wall_ns(&self, mono: u64) -> i64 {
        match self.frozen.load(Relaxed) {
            NOT_FROZEN => (mono as i64).saturating_add(self.offset.load(Relaxed)),
            frozen => frozen,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changing_the_drift_does_not_make_the_monotonic_clock_jump() {
        let clock = HostClock::new(EPOCH_MS);
        clock.set(1_000, ClockSetting { drift_ppm: 500_000, ..ClockSetting::default() });
        assert_eq!(clock.now(1_000).mono, Monotonic(1_000));
        assert_eq!(clock.now(3_000).mono, Monotonic(4_000));
        clock.set(3_000, ClockSetting { offset: -7_000_000, ..ClockSetting::default() });
        assert_eq!(clock.now(3_000).mono, Monotonic(4_000));
        assert_eq!(clock.now(3_000).wall, Timestamp(EPOCH_MS - 7));
    }

    #[test]
    fn true_time_is_the_first_instant_at_which_a_drifting_clock_shows_a_value() {
        for drift_ppm in [-300_000, -7, 0, 11, 250_000] {
            let clock = HostClock::new(EPOCH_MS);
            clock.set(0, ClockSetting { drift_ppm, ..ClockSetting::default() });
            for mono in [1, 999, 1_000_003, 123_456_789_123] {
                let at = clock.true_time(mono);
                assert!(clock.now(at).mono.0 >= mono, "{drift_ppm} {mono}");
                assert!(at == 0 || clock.now(at - 1).mono.0 < mono, "{drift_ppm} {mono}");
            }
        }
    }

    #[test]
    fn changing_the_offset_moves_a_frozen_wall_clock() {
        let clock = HostClock::new(EPOCH_MS);
        clock.set(5_000_000, ClockSetting { frozen: true, ..ClockSetting::default() });
        clock.set(8_000_000, ClockSetting { frozen: true, offset: 2_000_000, drift_ppm: 10 });
        assert_eq!(clock.now(9_000_000_000).wall, Timestamp(EPOCH_MS + 7));
        clock.set(10_000_000_000, ClockSetting { offset: 2_000_000, ..ClockSetting::default() });
        assert_eq!(clock.now(10_000_000_000).wall, Timestamp(EPOCH_MS + 10_002), "it shows the time again");
    }

    #[test]
    fn freezing_stops_the_wall_clock_but_not_the_monotonic_clock() {
        let clock = HostClock::new(EPOCH_MS);
        clock.set(5_000_000, ClockSetting { frozen: true, ..ClockSetting::default() });
        assert_eq!(clock.now(9_000_000_000).wall, Timestamp(EPOCH_MS + 5));
        assert_eq!(clock.error_ns(9_000_000_000), -8_995_000_000);
        assert_eq!(clock.now(9_000_000_000).mono, Monotonic(9_000_000_000));
    }
}
