//! The times at which groups need attention.
//!
//! An alarm is a reminder, not a decision. When it rings, the group looks at its own deadline, which may have moved:
//! then it sets the alarm again. So a heartbeat only writes the new end of the session and leaves the queue alone.

use collections::{SortedSet, StableSort};
use protocol::{Monotonic, Str};

use crate::record::MemberKey;

/// What an alarm is about.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Alarm {
    /// The join phase or the sync phase of a classic group ends.
    Phase { group: Str },
    /// The session of a classic group's member ends.
    Session { group: Str, member: Str },
    /// A deadline of a consumer group's member: its session, or the time in which it must give up partitions.
    Member { group: Str, member: Str },
    /// Expired offsets are removed.
    Expiry,
    /// The resolution of regular expressions goes on.
    Resolve,
    /// The session of a share group's member ends.
    ShareSession(MemberKey),
}

/// The alarms by time.
#[derive(Clone, Debug, Default)]
pub struct Alarms(SortedSet<(Monotonic, Alarm)>);

impl Alarms {
    pub fn set(&mut self, at: Monotonic, alarm: Alarm) {
        self.0.insert((at, alarm));
    }

    /// The time of the first alarm.
    pub fn first(&self) -> Option<Monotonic> {
        self.0.first().map(|(at, _)| *at)
    }

    /// Takes an alarm that is due.
    pub fn ring(&mut self, now: Monotonic) -> Option<Alarm> {
        if self.first()? > now {
            return None;
        }
        self.0.pop_first().map(|(_, alarm)| alarm)
    }

    /// The time of the first alarm for the session of each member of a classic group, by group and member.
    pub fn sessions(&self) -> Vec<((&Str, &Str), Monotonic)> {
        let mut sessions = Vec::new();
        for (at, alarm) in &self.0 {
            if let Alarm::Session { group, member } = alarm {
                sessions.push(((group, member), *at));
            }
        }
        sessions.stable_sort();
        sessions.dedup_by_key(|(of, _)| *of);
        sessions
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }
}
