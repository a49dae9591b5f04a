//! A leader gives records to a member: none that is done or locked, with the next count, and within the window.

use check::Reason;
use check::lost::GROUP_CROSSED;
use history::Seconds;
use protocol::Str;
use protocol::run_time::nanos;
use runtime::ShareLimits;

use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::Unknown;
use crate::checks::share_groups::settings::InWords;
use crate::checks::share_groups::spans::{Offsets, Shown};
use crate::checks::share_groups::state::{Confirmed, Delivery, Leader, Term};
use crate::checks::share_groups::subject::Subject;
use crate::checks::share_groups::{acknowledgements, progress};

rules! {
    /// Compares the lock duration, delivery limit, lock limit and isolation level with the metadata that the leader has
    /// applied.
    PROPERTIES = "share-exclusive/properties",
        "a leader delivered records with settings that differ from the share group's configuration", tags: [Group];
    /// A leader of an earlier epoch than the confirming one may deliver it. Records below the log's start, and those
    /// whose last lock had ended, are confirmed without a write and do not count.
    DELIVERED_AGAIN = "share-done/delivered-again",
        "a share group record was redelivered after it was successfully accepted or rejected", tags: [ClientHarm];
    /// Applies until the share-partition is reloaded. Lock time is measured on the leader's clock.
    LOCKED = "share-exclusive/locked",
        "a share group record was redelivered while a member still held its acquisition lock", tags: [Member];
    /// Redelivery is allowed once the lock has expired (KAFKA-18084).
    IN_TRANSITION = "share-exclusive/in-transition",
        "a share group record was redelivered before its release was persisted";
    /// Applies to each delivery.
    LIMIT = "share-count/limit", "a delivery count is not between 1 and share.delivery.count.limit";
    /// Applies until the share-partition is reloaded.
    STEP = "share-count/step", "a redelivery did not increase the delivery count by exactly one";
    /// Applies to the first delivery after the share-partition is loaded.
    INVENTED = "share-count/invented", "a delivery count includes deliveries that did not happen";
    /// Other delivery counts may repeat after the share-partition is reloaded.
    FORGOTTEN = "share-count/forgotten", "a record's delivery count did not increase after a successful release";
    /// The window starts at the first record whose delivery cannot have finished.
    EXCEEDED = "share-window/exceeded", "a leader delivered a batch beyond the share.partition.max.record.locks window";
}

pub struct Acquired<'a> {
    pub member: &'a Str,
    pub offsets: Offsets,
    pub count: i16,
    pub limits: ShareLimits,
}

pub fn acquired(subject: &Subject<'_>, leader: &mut Leader, term: &mut Term, acquired: &Acquired<'_>) {
    let Acquired { member, ref offsets, count, limits } = *acquired;
    let now = subject.step.now;
    check_settings(subject, limits);
    leader.longest_lock = leader.longest_lock.max(limits.lock);
    term.reads_aborted = !limits.reads_committed;
    check_done(subject, leader, term, acquired);
    check_locks(subject, leader, acquired);
    check_count(subject, leader, term, acquired);
    if offsets.end > term.counts.end() {
        check_window(subject, leader, term, acquired);
    }
    if offsets.start >= leader.end {
        progress::passed_over(subject, leader, term, offsets.start, now);
    }

    let is_last = count >= limits.deliveries;
    let delivery = Delivery {
        member: member.clone(),
        count,
        is_last,
        lock: limits.lock,
        locked_earliest: now,
        locked_latest: now,
        acknowledgements: 0,
        releases: 0,
        is_returned: false,
        has_session_ended: false,
    };
    leader.deliveries.set(offsets.clone(), delivery);
    leader.unreleased.remove(offsets.clone());
    leader.locked_at = now;
    leader.end = leader.end.max(offsets.end);
    leader.passed_over.take_if(|record| offsets.contains(&record.offset));
    term.counts.raise(offsets.clone(), count);
    if is_last {
        term.add_ending(offsets.clone());
    }
    // A request that the leader has read before may reach the share-partition only now.
    for request in leader.requests.values_mut().filter(|request| request.member == *member) {
        acknowledgements::aim(subject, request, offsets.clone(), &mut leader.deliveries, term);
    }
}

/// The other rules take the limits that the leader says it has.
fn check_settings(subject: &Subject<'_>, used: ShareLimits) {
    let Some(set) = subject.settings() else { return subject.unchecked(Guarantee::ShareExclusive, Unknown::Limits) };
    subject.require_always(
        used == set,
        PROPERTIES,
        format_args!("the leader uses {}; the group is configured with {}", InWords(used), InWords(set)),
    );
}

fn check_done(subject: &Subject<'_>, leader: &Leader, term: &Term, acquired: &Acquired<'_>) {
    for (offsets, confirmed) in term.done.each_within(acquired.offsets.clone()) {
        // A leader that was replaced cannot know what its successor has confirmed.
        if leader.epoch < confirmed.leader_epoch {
            subject.unchecked(Guarantee::ShareDone, Unknown::Change);
            continue;
        }
        let detail = format_args!("{}, in leader epoch {}", Shown(&offsets), leader.epoch);
        let exemption = || why_unaware(subject, leader, confirmed, &offsets);
        subject.require_unless(false, exemption, DELIVERED_AGAIN, detail);
    }
    for offsets in term.done.gaps(acquired.offsets.clone()) {
        subject.require_always(true, DELIVERED_AGAIN, format_args!("{}", Shown(&offsets)));
    }
}

/// Why a leader may not know what was confirmed of these offsets. A data-loss event has taken the states of all of
/// them, or the record that kept the earlier leader from writing.
fn why_unaware(subject: &Subject<'_>, leader: &Leader, confirmed: &Confirmed, offsets: &Offsets) -> Option<Reason> {
    let records = subject.state_records;
    let model = subject.step.model;
    let is_lost = records.has_lost_fence(model, leader.epoch, confirmed)
        || records.has_lost_states(model, offsets.clone(), confirmed);
    is_lost.then_some(GROUP_CROSSED).or_else(|| subject.why_forgotten())
}

fn check_locks(subject: &Subject<'_>, leader: &Leader, acquired: &Acquired<'_>) {
    for (offsets, before) in leader.deliveries.within(acquired.offsets.clone()) {
        let lock = before.lock;
        let is_given_up = before.releases > 0 || before.is_returned || before.has_session_ended;
        let detail = format_args!(
            "{} acquired {} at {} for {}",
            before.member,
            Shown(&offsets),
            Seconds(before.locked_earliest.0),
            Seconds(nanos(lock))
        );
        let has_lock_ended = subject.has_passed(before.locked_earliest, lock);
        subject.require_always(is_given_up || has_lock_ended, LOCKED, detail);
        if is_given_up && !has_lock_ended {
            // A write that fails gives the record back to its holder.
            subject.require_always(leader.writing.within(offsets.clone()).next().is_none(), IN_TRANSITION, detail);
        }
    }
    for offsets in leader.deliveries.gaps(acquired.offsets.clone()) {
        subject.require_always(true, LOCKED, format_args!("{}", Shown(&offsets)));
    }
}

fn check_count(subject: &Subject<'_>, leader: &Leader, term: &Term, acquired: &Acquired<'_>) {
    let Acquired { ref offsets, count, limits, .. } = *acquired;
    subject.require_always(
        (1..=limits.deliveries).contains(&count),
        LIMIT,
        format_args!("{count} for {}; the limit is {}", Shown(offsets), limits.deliveries),
    );
    for (offsets, before) in leader.deliveries.within(offsets.clone()) {
        let detail = format_args!("{count} after {} for {}", before.count, Shown(&offsets));
        subject.require_always(count == before.count + 1, STEP, detail);
    }
    for first in leader.deliveries.gaps(offsets.clone()) {
        let is_new = !term.counts.gaps(first.clone()).is_empty();
        let before = if is_new { 0 } else { term.counts.within(first.clone()).map(|(_, it)| *it).min().unwrap_or(0) };
        let detail = format_args!("{count} after {before} for {}", Shown(&first));
        subject.require(count <= before + 1, INVENTED, detail);
        for (offsets, release) in term.released.each_within(first.clone()) {
            if release.leader_epoch <= leader.epoch {
                let detail = format_args!("{count} after {} for {}", release.count, Shown(&offsets));
                let exemption = || why_unaware(subject, leader, release, &offsets);
                subject.require_unless(count > release.count, exemption, FORGOTTEN, detail);
            }
        }
    }
}

fn check_window(subject: &Subject<'_>, leader: &Leader, term: &Term, acquired: &Acquired<'_>) {
    let Some(source) = subject.source(Guarantee::ShareWindow) else { return };
    let Some((base, _)) = source.batch_at(acquired.offsets.end - 1) else {
        return subject.unchecked(Guarantee::ShareWindow, Unknown::Log);
    };
    let start = source.highest_start(leader, term);
    let window = acquired.limits.window;
    subject.require_unless(
        base - start < window,
        || subject.why_replaced(start).or_else(|| subject.why_replaced(base)),
        EXCEEDED,
        format_args!("the batch starts at {base}, offset {start} is unfinished, and the window is {window} records"),
    );
}
