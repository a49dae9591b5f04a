//! Every record gets its turn: a leader releases the records of a session that ends, and passes over none for long.
//!
//! These rules need no end of the faults and no guarantee of the members, so they also hold beside a user's program.

use std::time::Duration;

use history::Seconds;
use protocol::run_time::Time;
use protocol::{Offset, Str};

use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::ruling::Unknown;
use crate::checks::share_groups::acknowledgements::{is_surely_held, log_start};
use crate::checks::share_groups::source::Source;
use crate::checks::share_groups::spans::{ALL, Shown, Spans};
use crate::checks::share_groups::state::{Leader, PassedOver, Term};
use crate::checks::share_groups::subject::Subject;

rules! {
    /// The state write must begin as soon as no other write is in progress.
    SESSION_END = "share-complete/session-end",
        "a leader did not release a member's records after its share session ended", tags: [Member];
    /// For 1 s, ShareFetch returns later records or nothing, although no lock or state write blocks the record.
    PASSED_OVER = "share-complete/passed-over", "a leader did not deliver an available record to a share group";
}

/// How long a leader may pass over a record that is available. Another member's fetch may be reading it.
const GRACE: Duration = Duration::from_secs(1);

/// How often the records of a share-partition are looked through at most.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub fn session_ended(subject: &Subject<'_>, leader: &mut Leader, member: &Str) {
    let mut held = Vec::new();
    for (offsets, delivery) in leader.deliveries.within(ALL) {
        if delivery.member == *member && !delivery.is_returned {
            held.push((offsets, is_surely_held(subject, delivery)));
        }
    }
    for (offsets, is_sure) in held {
        leader.deliveries.change(offsets.clone(), |_, delivery| delivery.has_session_ended = true);
        if is_sure {
            leader.unreleased.set(offsets, subject.step.now);
        }
    }
}

pub fn check_releases(subject: &Subject<'_>, leader: &mut Leader) {
    let Some(judge) = subject.judge() else { return };
    let Some((offsets, &ended_at)) = leader.unreleased.within(log_start(subject)..i64::MAX).next() else { return };
    if subject.keeps(leader) && leader.writes == 0 && !judge.is_in_time(judge.now, ended_at, Duration::ZERO) {
        subject.require_always(
            false,
            SESSION_END,
            format_args!("{}; the session ended at {}", Shown(&offsets), Seconds(ended_at.0)),
        );
        leader.unreleased = Spans::default();
    }
}

/// A fetch that began at `asked_at` has got nothing of this partition or of any other.
pub fn got_nothing(subject: &Subject<'_>, leader: &mut Leader, term: &Term, asked_at: Time) {
    let (Some(judge), Some(replica)) = (subject.judge(), subject.replica()) else { return };
    let Some(source) = subject.source(Guarantee::ShareComplete) else { return };
    let mut end = leader.end;
    // While a lock or a write may last, the window may be full.
    if leader.writes == 0
        && !judge.is_in_time(asked_at, leader.locked_at, leader.longest_lock)
        && let Some(committed) = replica.high_watermark.at(asked_at)
        && let Some(stable) = source.view().and_then(|view| source.log.last_stable(view, *committed))
    {
        end = end.max(stable.0);
    }
    passed_over(subject, leader, term, end, asked_at);
}

/// A fetch that began at `asked_at` has got none of the records below `end`.
pub fn passed_over(subject: &Subject<'_>, leader: &mut Leader, term: &Term, end: i64, asked_at: Time) {
    let Some(judge) = subject.judge() else { return };
    if judge.now < leader.looked_at + POLL_INTERVAL || !subject.keeps(leader) {
        return;
    }
    let Some(source) = subject.source(Guarantee::ShareComplete) else { return };
    let Some(offset) = first_available(&judge, source, leader, term, end) else {
        leader.looked_at = judge.now;
        leader.passed_over = None;
        return subject.require(true, PASSED_OVER, format_args!("none below {end}"));
    };
    let delivery = leader.deliveries.within(offset..offset + 1).next().map(|(_, delivery)| delivery);
    // The end of its delivery may wait for this write or for the next one.
    if leader.writes > 0 && delivery.is_some_and(|delivery| !delivery.is_returned) {
        return subject.unchecked(Guarantee::ShareComplete, Unknown::Change);
    }
    leader.looked_at = judge.now;
    let count = delivery.map_or(0, |delivery| delivery.count);
    let since = leader.passed_over.filter(|known| known.offset == offset).map_or(judge.now, |known| known.since);
    leader.passed_over = Some(PassedOver { offset, since });
    let damage = subject.replica().and_then(|replica| replica.damage.at(Offset(offset), since));
    subject.require_unless(
        judge.is_in_time(asked_at, since, GRACE),
        || damage.or(subject.why_deleted()).or_else(|| subject.why_replaced(offset)),
        PASSED_OVER,
        format_args!("fetches have skipped offset {offset} since {}, after {count} deliveries", Seconds(since.0)),
    );
}

/// The first record below `end` that is certainly neither finished nor locked.
fn first_available(judge: &Judge<'_>, source: Source<'_>, leader: &Leader, term: &Term, end: i64) -> Option<i64> {
    for open in term.stored_finished.gaps(leader.start.max(term.stored_start)..end) {
        let mut taken = Spans::default();
        for (offsets, delivery) in leader.deliveries.within(open.clone()) {
            let is_locked =
                !delivery.is_returned && judge.is_in_time(judge.now, delivery.locked_latest, leader.longest_lock);
            if is_locked || delivery.is_last {
                taken.set(offsets, ());
            }
        }
        if let Some(offset) = taken.gaps(open).into_iter().find_map(|free| source.first_record(free, term)) {
            return Some(offset);
        }
    }
    None
}
