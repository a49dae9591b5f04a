//! What the commits of a group say about the time that a member takes for a record.
//!
//! A member was busy between two commits if all that the second one covers was there at the first. Only such times
//! show its pace. A member that waits for records shows only that it is fast enough.

use std::time::Duration;

use collections::StableSort;

use super::observed::{Commit, Group, Track};

/// A member counts as busy if it was for so many commits, and for half of the time between its commits.
const BUSY_COMMITS_MIN: usize = 2;
/// A lag that moves by less than this share of the records that are done may be that of late commits.
const STEADY: f64 = 0.03;

/// Seconds for each offset.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Pace {
    /// Of so many members with a backlog.
    Measured { seconds: f64, members: usize },
    /// The busiest member takes no longer than this.
    AtMost { seconds: f64 },
    /// No member has committed twice.
    Unknown,
}

/// The sum of some times between commits.
#[derive(Default)]
struct Work {
    commits: usize,
    seconds: f64,
    done: f64,
    /// By how much the lag grew.
    growth: f64,
}

impl Work {
    /// `counts` gets the lag at a commit, and what was done until the next one.
    fn of(track: &Track, counts: impl Fn(i64, i64) -> bool) -> Self {
        let mut work = Self::default();
        for pair in track.commits.windows(2) {
            if let [before, after @ Commit { done: Some(done), .. }] = pair
                && counts(before.lag, *done)
            {
                work.commits += 1;
                work.seconds += (after.at - before.at).as_secs_f64();
                work.done += *done as f64;
                work.growth += (after.lag - before.lag) as f64;
            }
        }
        work
    }
}

pub fn pace(group: &Group) -> Pace {
    let mut seconds = 0.0;
    let mut done = 0.0;
    let mut members = 0;
    let mut bound = f64::INFINITY;
    for track in &group.tracks {
        let all = Work::of(track, |_, _| true);
        if all.commits == 0 {
            continue;
        }
        bound = bound.min(all.seconds / all.done);
        let busy = Work::of(track, |lag, done| done < lag);
        // A backlog that was worked off during the watch is far more than the lag in the end.
        let has_drained = -busy.growth > 0.5 * track.commits[0].lag as f64;
        let is_lasting = busy.seconds >= all.seconds / 2.0 || has_drained;
        if busy.commits >= BUSY_COMMITS_MIN && is_lasting && busy.growth.abs() > STEADY * busy.done {
            seconds += busy.seconds;
            done += busy.done;
            members += 1;
        }
    }
    if members > 0 {
        Pace::Measured { seconds: seconds / done, members: members.min(group.membership.members.len().max(1)) }
    } else if bound.is_finite() {
        Pace::AtMost { seconds: bound }
    } else {
        Pace::Unknown
    }
}

/// The rates of a group whose lag grows, in offsets per second.
pub struct Shortfall {
    pub consumed: f64,
    pub produced: f64,
}

/// `None` unless busy members were measured, and the lag of the whole group grew.
pub fn shortfall(group: &Group) -> Option<Shortfall> {
    let Pace::Measured { .. } = pace(group) else { return None };

    let mut consumed = 0.0;
    let mut growth = 0.0;
    for track in group.tracks.iter().filter(|track| track.is_current) {
        let work = Work::of(track, |_, _| true);
        if work.seconds > 0.0 {
            consumed += work.done / work.seconds;
            growth += work.growth / work.seconds;
        }
    }
    if growth > STEADY * consumed { Some(Shortfall { consumed, produced: consumed + growth }) } else { None }
}

/// The usual time between two commits, if these had enough records to show it. An idle member commits nothing new.
pub fn commit_interval(group: &Group) -> Option<Duration> {
    let mut times = Vec::new();
    for pair in group.tracks.iter().flat_map(|track| track.commits.windows(2)) {
        if pair[1].done.is_some_and(|done| done >= 5) {
            times.push(pair[1].at - pair[0].at);
        }
    }
    times.stable_sort();
    times.get(times.len() / 2).copied()
}

/// The offsets that the group had still to do at its last commits.
pub fn backlog(group: &Group) -> i64 {
    let current = group.tracks.iter().filter(|track| track.is_current);
    current.map(|track| track.commits.last().map_or(track.first_lag, |commit| commit.lag)).sum()
}

/// Whether it has members, or commits without any.
pub fn is_alive(group: &Group) -> bool {
    !group.membership.members.is_empty() || group.tracks.iter().any(|track| !track.commits.is_empty())
}
