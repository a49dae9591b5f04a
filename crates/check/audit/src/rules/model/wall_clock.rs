//! When the wall clock of a host was wrong.

use protocol::run_time::Time;
use runtime::Hindrance;

#[derive(Default)]
pub struct WallClock {
    /// When it last stepped forward.
    pub stepped_at: Option<Time>,
    /// How many faults keep it wrong now.
    faults: u32,
    /// When the last of them ended; `Time::NEVER` after one that leaves it wrong.
    was_wrong_until: Time,
}

impl WallClock {
    pub fn hindered(&mut self, by: Hindrance, begins: bool, now: Time) {
        match by {
            Hindrance::WallClock => {
                self.faults = if begins { self.faults + 1 } else { self.faults.saturating_sub(1) };
                self.was_wrong_until = self.was_wrong_until.max(now);
            }
            Hindrance::Drift | Hindrance::ClockJump => self.was_wrong_until = Time::NEVER,
            _ => {}
        }
    }

    /// Whether it has been wrong at some moment after this time.
    pub fn was_wrong_after(&self, at: Time) -> bool {
        self.faults > 0 || self.was_wrong_until > at
    }
}
