//! Acknowledgements: only the holder's succeed, and a refused one changes nothing.
//!
//! A request acts at some moment between its arrival and its response. So from its arrival on it *may* have acted on
//! each delivery to its member, and the response tells whether it has.

use protocol::ErrorCode;
use protocol::run_time::Time;

use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::Unknown;
use crate::checks::share_groups::spans::{ALL, Offsets, Shown, Spans};
use crate::checks::share_groups::state::{Acknowledging, Action, Confirmed, Delivery, Leader, Target, Term};
use crate::checks::share_groups::subject::Subject;

rules! {
    /// Offsets that the start offset may have passed are ignored.
    FOREIGN = "share-owner/foreign",
        "a share group member successfully acknowledged a record that it had not acquired", tags: [Member];
    /// Applies to INVALID_RECORD_STATE. All other rules assume that such a request changed nothing, like a request that
    /// is malformed, unauthorized or without a session.
    REFUSED = "share-owner/refused",
        "a share acknowledgement was rejected although the member held all the record locks", tags: [Member];
}

/// Adds a range of a request, which has one type for all its offsets or one for each.
pub fn add_actions(actions: &mut Spans<Action>, offsets: Offsets, types: &[i8]) {
    let action = |kind: i8| match kind {
        2 => Action::Release,
        4 => Action::Renew,
        _ => Action::Finish,
    };
    if let [only] = types {
        return actions.set(offsets, action(*only));
    }
    let mut next = offsets.start;
    for equal in types.chunk_by(|one, other| one == other) {
        let end = next.saturating_add(equal.len() as i64).min(offsets.end);
        actions.set(next..end, action(equal[0]));
        next = end;
    }
}

/// Notes that a request may act on what its member holds of these offsets.
pub fn aim(
    subject: &Subject<'_>,
    request: &mut Acknowledging,
    offsets: Offsets,
    deliveries: &mut Spans<Delivery>,
    term: &mut Term,
) {
    for (named, &action) in request.actions.within(offsets) {
        deliveries.change(named, |held, delivery| {
            if delivery.member != request.member || delivery.is_returned {
                return;
            }
            match action {
                Action::Finish => term.add_ending(held.clone()),
                Action::Release => delivery.releases += 1,
                Action::Renew => {
                    delivery.locked_latest = subject.step.now;
                    delivery.lock = subject.settings().map_or(delivery.lock, |now| now.lock.min(delivery.lock));
                }
            }
            delivery.acknowledgements += u32::from(action != Action::Renew);
            request.targets.push(Target { offsets: held.clone(), action, count: delivery.count });
        });
    }
}

/// The response to a request that was read at `read_at`.
pub fn answered(
    subject: &Subject<'_>,
    (leader, term): (&mut Leader, &mut Term),
    request: &Acknowledging,
    read_at: Time,
    error: ErrorCode,
) {
    match error {
        ErrorCode::None => {
            check_holder(subject, leader, term, request);
            confirm(subject, leader, term, request, read_at);
        }
        ErrorCode::InvalidRecordState => {
            take_back(leader, term, request);
            check_refusal(subject, leader, request, read_at);
        }
        // The request has not reached the records.
        ErrorCode::InvalidRequest
        | ErrorCode::ShareSessionNotFound
        | ErrorCode::InvalidShareSessionEpoch
        | ErrorCode::GroupAuthorizationFailed
        | ErrorCode::TopicAuthorizationFailed => take_back(leader, term, request),
        _ => subject.unchecked(Guarantee::ShareOwner, Unknown::Outcome),
    }
}

/// Whether nothing can have taken the records of a delivery from their member.
pub fn is_surely_held(subject: &Subject<'_>, delivery: &Delivery) -> bool {
    delivery.acknowledgements == 0
        && !delivery.has_session_ended
        && !subject.has_passed(delivery.locked_earliest, delivery.lock)
}

/// The highest start that the leader's log has had. Records below it are archived without a write.
pub fn log_start(subject: &Subject<'_>) -> i64 {
    subject.replica().map_or(i64::MAX, |replica| replica.peaks.start)
}

fn check_holder(subject: &Subject<'_>, leader: &Leader, term: &Term, request: &Acknowledging) {
    let Some(source) = subject.source(Guarantee::ShareOwner) else { return };
    let mut foreign = request.actions.clone();
    for target in &request.targets {
        foreign.remove(target.offsets.clone());
    }
    if foreign.end() > 0 {
        foreign.remove(0..source.highest_start(leader, term));
    }
    subject.require_none(
        foreign.within(ALL).flat_map(|(offsets, _)| source.records(offsets, term)),
        FOREIGN,
        format_args!("by {}", request.member),
    );
}

fn check_refusal(subject: &Subject<'_>, leader: &Leader, request: &Acknowledging, read_at: Time) {
    if !subject.keeps(leader) {
        return subject.unchecked(Guarantee::ShareOwner, Unknown::Change);
    }
    let mut holds_all = true;
    let mut named = 0..0;
    for (offsets, _) in request.actions.within(i64::MIN..i64::MAX) {
        holds_all &= offsets.start >= log_start(subject) && leader.deliveries.gaps(offsets.clone()).is_empty();
        for (_, delivery) in leader.deliveries.within(offsets.clone()) {
            holds_all &= delivery.member == request.member
                && delivery.locked_earliest < read_at
                && is_surely_held(subject, delivery);
        }
        named = offsets;
    }
    subject.require_always(!holds_all, REFUSED, format_args!("{} by {}", Shown(&named), request.member));
}

fn take_back(leader: &mut Leader, term: &mut Term, request: &Acknowledging) {
    for Target { offsets, action, count } in &request.targets {
        if *action == Action::Finish {
            term.remove_ending(offsets.clone());
        }
        leader.deliveries.change(offsets.clone(), |_, delivery| {
            if delivery.count == *count {
                delivery.releases = delivery.releases.saturating_sub((*action == Action::Release).into());
                delivery.acknowledgements = delivery.acknowledgements.saturating_sub((*action != Action::Renew).into());
            }
        });
    }
}

fn confirm(subject: &Subject<'_>, leader: &mut Leader, term: &mut Term, request: &Acknowledging, read_at: Time) {
    let now = subject.step.now;
    if subject.replica().is_none() {
        subject.unchecked(Guarantee::ShareDone, Unknown::Topic);
    }
    // Of several deliveries of a record to the member, only the first has certainly ended.
    let mut seen = Spans::default();
    for Target { offsets, action, count } in &request.targets {
        for offsets in seen.gaps(offsets.clone()) {
            // What the start offset may have passed without a write is confirmed and ignored.
            let mut effective = Spans::default();
            effective.set(offsets.start.max(log_start(subject))..offsets.end, ());
            leader.deliveries.change(offsets, |part, delivery| {
                if delivery.is_last && subject.has_passed(delivery.locked_earliest, delivery.lock) {
                    effective.remove(part.clone());
                }
                if *action == Action::Renew && delivery.member == request.member {
                    delivery.locked_earliest = delivery.locked_earliest.max(read_at);
                    delivery.locked_latest = now;
                } else if delivery.count == *count {
                    delivery.is_returned = true;
                }
            });
            let confirmed =
                Confirmed { asked_at: read_at, answered_at: now, count: *count, leader_epoch: leader.epoch };
            for (part, ()) in effective.within(ALL) {
                match action {
                    Action::Finish => {
                        term.done.push(part.clone(), confirmed);
                        leader.deliveries.remove(part);
                    }
                    Action::Release => term.released.push(part, confirmed),
                    Action::Renew => leader.locked_at = now,
                }
            }
        }
        seen.set(offsets.clone(), ());
        term.last_done_at = now;
    }
}
