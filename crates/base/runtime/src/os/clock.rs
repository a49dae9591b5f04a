//! The clocks of the operating system.

#![expect(clippy::disallowed_types, reason = "this is where the seam's clocks come from")]

use std::time::{Duration, Instant, SystemTime};

use protocol::{Monotonic, Timestamp};

/// The system's monotonic clock, counted from the start of the process.
#[derive(Clone, Copy)]
pub(super) struct MonotonicClock(Instant);

impl MonotonicClock {
    pub(super) fn start() -> Self {
        Self(Instant::now())
    }

    pub(super) fn now(&self) -> Monotonic {
        Monotonic::default() + self.0.elapsed()
    }

    /// The instant at which this clock shows `at`; `None` for [`Monotonic::NEVER`].
    pub(super) fn instant(&self, at: Monotonic) -> Option<tokio::time::Instant> {
        if at == Monotonic::NEVER {
            return None;
        }
        self.0.checked_add(Duration::from_nanos(at.0)).map(tokio::time::Instant::from_std)
    }
}

/// The system's wall clock. A clock that is set to before 1970 reads as 1970.
pub(super) fn wall() -> Timestamp {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Timestamp(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}
