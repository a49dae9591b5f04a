//! [`WarningRateLimiter`] rate-limits a warning that every request could trigger, so that it does not flood the log.

use std::time::Duration;

use protocol::Monotonic;

/// The minimum time between two warnings of the same kind.
const MIN_WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The earliest time at which one kind of warning may be logged again.
#[derive(Default, Debug)]
pub struct WarningRateLimiter(Option<Monotonic>);

impl WarningRateLimiter {
    /// Whether the warning may be logged now. If so, a new interval starts, so the caller must log the warning.
    pub fn allows(&mut self, now: Monotonic) -> bool {
        let allows = self.0.is_none_or(|next| next <= now);
        if allows {
            self.0 = Some(now + MIN_WARNING_INTERVAL);
        }
        allows
    }
}
