//! The traffic and the lag of the last minute, second by second, so that a page that is opened late can draw them.

use std::collections::VecDeque;

use protocol::run_time::Time;
use serde::Serialize;

const SECOND_NS: u64 = 1_000_000_000;
/// So many seconds are kept.
const KEPT: u64 = 60;

/// One second of a cluster, without its internal topics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Second {
    /// When it ended.
    pub at_ns: u64,
    /// By how many offsets the high watermarks rose.
    pub written: u64,
    /// The offsets that consumers fetched.
    pub fetched: u64,
    /// The offsets between the commits of all groups and the high watermarks, at its end.
    pub lag: u64,
}

#[derive(Clone, Default)]
pub(crate) struct Recent {
    ended: VecDeque<Second>,
    /// The number of the second that is being counted, and its counts.
    number: u64,
    pub written: u64,
    pub fetched: u64,
}

impl Recent {
    /// Whether the second that is being counted is over.
    pub const fn is_behind(&self, now: Time) -> bool {
        self.number < now.0 / SECOND_NS
    }

    /// Ends the seconds before `now`. Nothing has happened since the last call that is not counted.
    pub fn advance(&mut self, now: Time, lag: u64) {
        while self.is_behind(now) {
            self.number += 1;
            let written = std::mem::take(&mut self.written);
            let fetched = std::mem::take(&mut self.fetched);
            self.ended.push_back(Second { at_ns: self.number * SECOND_NS, written, fetched, lag });
            if self.ended.len() as u64 > KEPT {
                self.ended.pop_front();
            }
        }
    }

    /// The last seconds that have ended by `now`, the oldest first.
    pub fn seconds(&self, now: Time, lag: u64) -> Vec<Second> {
        let mut recent = self.clone();
        recent.advance(now, lag);
        recent.ended.into()
    }
}
