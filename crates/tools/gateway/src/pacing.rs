//! How the gateway waits for the world's next event: it sleeps on the wall clock, or runs the programs in simulated
//! time.

use std::time::{Duration, Instant};

use program_host::{Input, Time};
use protocol::run_time::nanos;

use crate::Gateway;
use crate::limits::GatewayError;

/// Ctrl-C is noticed within this time.
const MAX_SLEEP: Duration = Duration::from_millis(50);
/// While the world has events that are due, sockets are looked at so often.
const POLL_INTERVAL: Duration = Duration::from_micros(200);
/// A world that is so far behind the wall clock is told so.
const BEHIND: Duration = Duration::from_millis(100);

impl Gateway {
    pub(crate) fn wait_in_simulated_time(&mut self, now: Time, next: Time) -> Option<(Time, Input)> {
        loop {
            if let Some((at, _)) = self.inputs.front() {
                let at = now.max(*at);
                return if at < next { Some((at, self.inputs.pop_front()?.1)) } else { None };
            }
            let clock = self.simulated.as_mut()?;
            clock.origin.get_or_insert(now);
            if next <= clock.now() {
                return None;
            }
            if clock.must_skip_time && clock.has_kept_real_pace() && !self.has_given_up {
                self.give_up(&GatewayError::RealPace);
                continue;
            }

            match clock.run_until(next) {
                Ok(false) => {}
                Ok(true) => self.read_all(),
                Err(error) => {
                    clock.abandon(&error);
                    self.give_up(&GatewayError::Trace(error));
                }
            }
        }
    }

    /// The programs stand still meanwhile, so this ends.
    fn read_all(&mut self) {
        loop {
            match self.look(Duration::ZERO) {
                Ok(true) => self.note_input(),
                Ok(false) => return,
                Err(error) => return self.give_up(&GatewayError::Poll(error)),
            }
        }
    }

    /// Tells the tracer that a program's descriptor may have become ready.
    pub(crate) fn note_input(&mut self) {
        if let Some(clock) = &mut self.simulated {
            clock.tracer.note_input();
        }
    }

    pub(crate) fn wait_on_wall_clock(&mut self, now: Time, next: Time) -> Option<(Time, Input)> {
        self.origin.get_or_insert_with(|| (Instant::now(), now));
        loop {
            let clock = self.clock();
            self.note_pace(now, clock - next);
            if let Some((at, _)) = self.inputs.front() {
                let at = now.max(*at);
                if at >= next {
                    return None;
                }
                let (_, input) = self.inputs.pop_front()?;
                return Some((at, input));
            }
            if next <= clock && clock < self.looked + POLL_INTERVAL {
                return None;
            }
            if let Err(error) = self.look((next - clock).min(MAX_SLEEP)) {
                self.give_up(&GatewayError::Poll(error));
            }
            if self.inputs.is_empty() && next <= self.looked {
                return None;
            }
        }
    }

    /// Tells the world if it has fallen behind, and again whenever that has doubled.
    fn note_pace(&mut self, now: Time, behind: Duration) {
        if behind < BEHIND {
            self.behind = Duration::ZERO;
        } else if behind >= 2 * self.behind {
            self.behind = behind;
            self.inputs.push_front((now, Input::Behind { ns: nanos(behind) }));
        }
    }
}
