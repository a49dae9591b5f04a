//! [`Throttle`]: keeps a warning that could come with every request from filling the log.

use std::time::Duration;

use protocol::Monotonic;

/// The least time between two warnings of one kind.
const INTERVAL: Duration = Duration::from_secs(60);

/// When a kind of warning may be logged next.
#[derive(Default, Debug)]
pub struct Throttle(Option<Monotonic>);

impl Throttle {
    /// Whether the warning may be logged now. If so, the caller must log it.
    pub fn allows(&mut self, now: Monotonic) -> bool {
        let allows = self.0.is_none_or(|next| next <= now);
        if allows {
            self.0 = Some(now + INTERVAL);
        }
        allows
    }
}
