//! The share coordinator: what it writes to `__share_group_state`, what it deletes there, and what it answers.

use protocol::Offset;
use protocol::messages::{ShareSnapshotValue, ShareUpdateValue};
use protocol::messages::{read_share_group_state_response as read, write_share_group_state_request as write};

use crate::rules::exchange::Exchange;
use crate::rules::judge::Promise;
use crate::rules::model::lineage::View;
use crate::rules::model::versions::States;
use crate::rules::ruling::{OrSkip, Ruling, Skip, Unknown, stored};
use crate::rules::shares::spans::{ALL, Spans, inclusive};
use crate::rules::shares::state::{Content, RecordState, SharePartition, Stored, Term, TermId};
use crate::rules::shares::subject::Subject;
use crate::rules::write::Write;
use crate::words::Or;

/// The kind of a record's key.
const SNAPSHOT: i16 = 0;

/// The [`Content`] of a record or a message. Each has its own type for a range.
macro_rules! content {
    ($value:expr) => {{
        let start = $value.start_offset;
        let mut states = Spans::default();
        for it in &$value.state_batches {
            let state = RecordState { count: it.delivery_count, state: it.delivery_state };
            states.raise(inclusive(it.first_offset.max(start), it.last_offset), state);
        }
        Content { start, states }
    }};
}

pub fn written(subject: &Subject<'_>, share: &mut SharePartition, kind: i16, write: &Write<'_>) -> Ruling {
    if write.record.value.is_none() {
        share.stored.push(write.stamp, None);
        return Ok(());
    }
    let (before, last_tombstone) = match share.stored.held(write.view).next() {
        Some(Some((_, Some(before)))) => (Some(before), before.term.last_tombstone),
        Some(Some((stamp, None))) => (None, Some(stamp.offset)),
        None => (None, None),
        Some(None) => {
            share.has_unknown_state = true;
            return Err(Skip::Unjudged(Promise::ShareReplay, Unknown::Log));
        }
    };
    let after = if kind == SNAPSHOT {
        let value: ShareSnapshotValue = write.value().or_undecoded()?;
        let term = TermId { last_tombstone, state_epoch: value.state_epoch };
        Stored { term, leader_epoch: value.leader_epoch, content: content!(value), snapshot: write.stamp.offset }
    } else {
        let claim = "an update of a share-partition has no snapshot before it";
        subject.require(Promise::ShareReplay, before.is_some(), claim, format_args!("at {}", write.stamp.offset));
        updated(before.or_no_item()?, &write.value().or_undecoded()?)
    };
    judge_epochs(subject, share, before, &after);
    let term = share.terms.entry(after.term).or_default();
    match before {
        Some(before) if before.term == after.term => judge_change(subject, term, &before.content, &after.content),
        _ => term.initialized = (subject.step.now, after.content.start),
    }
    term.stored_start = term.stored_start.max(after.content.start);
    share.stored.push(write.stamp, Some(after));
    Ok(())
}

/// An update leaves what it gives as -1.
fn updated(before: &Stored, update: &ShareUpdateValue) -> Stored {
    let mut after = before.clone();
    if update.leader_epoch != -1 {
        after.leader_epoch = update.leader_epoch;
    }
    if update.start_offset != -1 {
        after.content.start = update.start_offset;
    }
    for (offsets, state) in content!(update).states.within(ALL) {
        after.content.states.raise(offsets, *state);
    }
    after.content.states.remove(0..after.content.start);
    after
}

fn judge_epochs(subject: &Subject<'_>, share: &SharePartition, before: Option<&Stored>, after: &Stored) {
    match before {
        Some(before) if before.term == after.term => {
            let old = before.leader_epoch;
            let new = after.leader_epoch;
            subject.require(
                Promise::ShareReplay,
                new == old || new > old && share.asked_leader_epochs.contains(&new),
                "the stored leader epoch changed without a read that raises it",
                format_args!("{new} after {old}"),
            );
        }
        _ => {
            let old = before.map(|before| before.term.state_epoch);
            let new = after.term.state_epoch;
            subject.require(
                Promise::ShareReplay,
                Some(new) > old && share.asked_state_epochs.contains(&new),
                "the state epoch changed without an initialization that raises it",
                format_args!("{new} after {}", Or(old, "none")),
            );
        }
    }
}

fn judge_change(subject: &Subject<'_>, term: &mut Term, before: &Content, after: &Content) {
    let claim = "the stored start offset fell within a state epoch";
    let detail = format_args!("{} after {}", after.start, before.start);
    subject.require(Promise::ShareStart, after.start >= before.start, claim, detail);
    let claim = "a snapshot of a share-partition lacks a state that was stored";
    subject.require(Promise::ShareReplay, after.covers(before), claim, format_args!("{after}; before: {before}"));
    let Some(source) = subject.source(Promise::ShareStart) else { return };
    // The result of `share.auto.offset.reset` is stored only with the first write.
    let from = if before.start < 0 { term.loaded_start } else { before.start };
    let passed = source.first_unfinished(from..after.start, term);
    subject.require(
        Promise::ShareStart,
        passed.is_none(),
        "the stored start offset passed a record that is not finished",
        format_args!("offset {}, from {from} to {}", Or(passed, "none"), after.start),
    );
    for (offsets, _) in after.states.within(ALL).filter(|(_, state)| state.is_finished()) {
        for new in term.stored_finished.gaps(offsets) {
            let wrong = source.first_unfinished(new.clone(), term);
            subject.require(
                Promise::ShareComplete,
                wrong.is_none(),
                "a record was stored as finished without an accept, a reject or its last delivery",
                format_args!("offset {}", Or(wrong, "none")),
            );
            term.stored_finished.set(new, ());
        }
    }
}

/// The leader of the state's log has moved its start. Its successor may have only what is committed.
pub fn pruned(subject: &Subject<'_>, share: &SharePartition, view: View<'_>, start: Offset) -> Ruling {
    let (_, state) = stored(Promise::ShareReplay, share.stored.below(view, view.epoch.committed))?;
    subject.require(
        Promise::ShareReplay,
        start <= state.snapshot,
        "the start of the state topic passed a snapshot that is still needed",
        format_args!("it is {start}, and the last committed snapshot is at {}", state.snapshot),
    );
    Ok(())
}

/// The states of the log during a request that its coordinator has accepted.
fn states<'a>(x: &Exchange<'_>, share: &'a SharePartition) -> Ruling<States<'a, Stored>> {
    let home = share.home.as_ref().or_unjudged(Promise::ShareReplay, Unknown::Unwritten)?;
    x.coordinator(home, true)?.states(Promise::ShareReplay, &share.stored)
}

pub fn read(subject: &Subject<'_>, x: &Exchange<'_>, share: &SharePartition, result: &read::PartitionResult) -> Ruling {
    let states = states(x, share)?;
    let content = content!(result);
    subject.require(
        Promise::ShareReplay,
        states.committed(|it| it.term.state_epoch == result.state_epoch && it.content == content),
        "a share coordinator returned another state than its log has",
        format_args!("{content}; the log has {}", Or(states.newest().map(|it| &it.content), "none")),
    );
    Ok(())
}

pub fn wrote(subject: &Subject<'_>, x: &Exchange<'_>, share: &SharePartition, asked: &write::PartitionData) -> Ruling {
    let states = states(x, share)?;
    let passes = |asked: i32, stored: i32| asked == -1 || asked >= stored;
    subject.require(
        Promise::ShareReplay,
        states.ever(|it| passes(asked.state_epoch, it.term.state_epoch) && passes(asked.leader_epoch, it.leader_epoch)),
        "a share coordinator accepted a write with an old epoch",
        format_args!("state epoch {} and leader epoch {}", asked.state_epoch, asked.leader_epoch),
    );
    let content = content!(asked);
    subject.require(
        Promise::ShareReplay,
        states.committed(|it| it.content.covers(&content)),
        "a share coordinator confirmed a write that is not committed",
        format_args!("{content}"),
    );
    Ok(())
}
