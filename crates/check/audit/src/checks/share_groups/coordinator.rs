//! The share coordinator: what it writes to `__share_group_state`, what it deletes there, and what it answers.

use protocol::messages::{
    ShareSnapshotValue, ShareUpdateValue, read_share_group_state_response as read,
    write_share_group_state_request as write,
};
use protocol::{LeaderEpoch, Offset};

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Unknown, stored};
use crate::checks::requests::write::Write;
use crate::checks::share_groups::losses::Part;
use crate::checks::share_groups::spans::{ALL, Spans, inclusive};
use crate::checks::share_groups::state::{Content, Deletion, RecordState, SharePartition, Stored, Term, TermId};
use crate::checks::share_groups::subject::Subject;
use crate::model::partition::lineage::{Stamp, View};
use crate::model::partition::versions::States;
use crate::words::Or;

rules! {
    /// Only snapshots since the share-partition's last tombstone count.
    NO_SNAPSHOT = "share-replay/no-snapshot", "a ShareUpdate record has no preceding ShareSnapshot record";
    /// Each DeleteShareGroupState request allows the process that received it to write one tombstone. Not checked after
    /// a timeout.
    DELETED = "share-replay/deleted", "share-partition state for an existing topic was deleted without a request",
        tags: [Critical];
    /// See KAFKA-19456.
    LEADER_EPOCH = "share-replay/leader-epoch",
        "a share-partition's leader epoch changed without a ReadShareGroupState that raises it";
    /// See KAFKA-19456.
    STATE_EPOCH = "share-replay/state-epoch",
        "a share-partition's state epoch changed without an initialization that raises it";
    /// Applies to the records in `__share_group_state`.
    FELL = "share-start/fell",
        "a share-partition's stored start offset decreased within one state epoch", tags: [Offsets];
    /// The higher delivery count wins, then the higher state.
    WRONG_SNAPSHOT = "share-replay/snapshot", "a ShareSnapshot record omits delivery state that was stored earlier";
    /// An offset reset to `latest` is binding only from the first state write.
    PASSED = "share-start/passed",
        "a share-partition's stored start offset passed a record whose delivery was not finished",
        tags: [ClientHarm, DataLoss, Offsets];
    /// A gap that the lock holder reports counts as a rejection.
    FINISHED_EARLY = "share-complete/finished-early",
        "a share group stored a record as finished before an accept, reject or final delivery",
        tags: [ClientHarm, DataLoss];
    /// The last committed snapshot of each share-partition must be kept.
    PRUNED = "share-replay/pruned", "__share_group_state was pruned past a snapshot that is still needed",
        tags: [Critical];
    /// The expected state comes from replaying all records, including pruned records.
    READ = "share-replay/read", "a share coordinator returned state that does not match its log";
    /// Applies to the leader epoch and the state epoch.
    UNFENCED = "share-replay/unfenced", "a share coordinator accepted a write with a stale epoch";
    /// The records with the write's delivery states and start offset must be below the high watermark.
    EARLY = "share-replay/early", "a share coordinator acknowledged a write before it was committed";
}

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

/// Returns what the record adds to the state.
pub fn written(subject: &Subject<'_>, share: &mut SharePartition, kind: i16, write: &Write<'_>) -> Ruling<Vec<Part>> {
    if write.record.value.is_none() {
        deleted(subject, share, write);
        return Ok(vec![Part::Whole]);
    }
    let newest = share.stored.held(write.view).next();
    let (before, last_tombstone) = match newest {
        Some(Some((_, Some(before)))) => (Some(before), before.term.last_tombstone),
        Some(Some((stamp, None))) => (None, Some(stamp.offset)),
        None => (None, None),
        Some(None) => {
            for guarantee in [Guarantee::ShareReplay, Guarantee::ShareStart, Guarantee::ShareComplete] {
                subject.unchecked(guarantee, Unknown::Log);
            }
            return written_after_unknown(share, kind, write);
        }
    };
    let after = if kind == SNAPSHOT {
        snapshot(write, last_tombstone)?
    } else {
        subject.require(before.is_some(), NO_SNAPSHOT, format_args!("at {}", write.stamp.offset));
        updated(before.or_no_item()?, &write.value().or_undecoded()?)
    };
    check_epochs(subject, share, before, &after);
    let term = share.terms.entry(after.term).or_default();
    let parts = match before {
        Some(before) if before.term == after.term => {
            check_change(subject, term, &before.content, &after.content);
            added(before, &after)
        }
        _ => {
            term.initialized = (subject.step.now, after.content.start);
            vec![Part::Initialization]
        }
    };
    term.note_stored(&after.content);
    share.stored.push(write.stamp, Some(after));
    Ok(parts)
}

/// Takes a record of a log whose earlier records are not known. From a snapshot on the state is known again.
fn written_after_unknown(share: &mut SharePartition, kind: i16, write: &Write<'_>) -> Ruling<Vec<Part>> {
    let term = share.terms.keys().next_back().copied().unwrap_or_default();
    let content = Content { start: -1, states: Spans::default() };
    let nothing = Stored { term, leader_epoch: -1, content, snapshot: write.stamp };
    let after = if kind == SNAPSHOT {
        if share.last_tombstone.is_some() {
            instrument::sometimes!("share_state_recreated_in_unknown_log");
        }
        let after = snapshot(write, share.last_tombstone)?;
        share.stored.push(write.stamp, Some(after.clone()));
        after
    } else {
        updated(&nothing, &write.value().or_undecoded()?)
    };
    let new = Term { initialized: (write.stamp.at, after.content.start), ..Term::default() };
    share.terms.entry(after.term).or_insert(new).note_stored(&after.content);
    Ok(added(&nothing, &after))
}

fn deleted(subject: &Subject<'_>, share: &mut SharePartition, write: &Write<'_>) {
    let step = subject.step;
    let started_at = step.judge.map(|judge| judge.node.started_at);
    let is_own = |it: &Deletion| it.host == *step.host && Some(it.read_at) >= started_at;
    match share.asked_deletions.iter().position(is_own).map(|index| share.asked_deletions.remove(index)) {
        Some(request) if request.has_timed_out => subject.unchecked(Guarantee::ShareReplay, Unknown::Outcome),
        request => subject.require_always(
            request.is_some() || !step.access.has_topic(subject.key.topic_id),
            DELETED,
            format_args!("at {}", write.stamp.offset),
        ),
    }
    share.last_tombstone = Some(write.stamp.offset);
    share.stored.push(write.stamp, None);
}

fn snapshot(write: &Write<'_>, last_tombstone: Option<Offset>) -> Ruling<Stored> {
    let value: ShareSnapshotValue = write.value().or_undecoded()?;
    let term = TermId { last_tombstone, state_epoch: value.state_epoch };
    Ok(Stored { term, leader_epoch: value.leader_epoch, content: content!(value), snapshot: write.stamp })
}

/// What a record says that the records before it did not say.
fn added(before: &Stored, after: &Stored) -> Vec<Part> {
    let mut changed = Spans::default();
    changed.set(before.content.start.max(0)..after.content.start, ());
    for (offsets, _) in after.content.states.within(ALL) {
        changed.set(offsets, ());
    }
    for (offsets, old) in before.content.states.within(ALL) {
        if old.is_finished() {
            changed.remove(offsets);
            continue;
        }
        for (same, _) in after.content.states.within(offsets).filter(|(_, new)| *new == old) {
            changed.remove(same);
        }
    }
    let mut parts = Vec::from_iter(changed.within(ALL).map(|(offsets, ())| Part::States(offsets)));
    if before.leader_epoch != after.leader_epoch {
        parts.push(Part::Fence(LeaderEpoch(after.leader_epoch)));
    }
    parts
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

fn check_epochs(subject: &Subject<'_>, share: &SharePartition, before: Option<&Stored>, after: &Stored) {
    match before {
        Some(before) if before.term == after.term => {
            let old = before.leader_epoch;
            let new = after.leader_epoch;
            subject.require(
                new == old || new > old && share.asked_leader_epochs.contains(&new),
                LEADER_EPOCH,
                format_args!("changed from {old} to {new}"),
            );
        }
        _ => {
            let old = before.map(|before| before.term.state_epoch);
            let new = after.term.state_epoch;
            subject.require(
                Some(new) > old && share.asked_state_epochs.contains(&new),
                STATE_EPOCH,
                format_args!("{new} after {}", Or(old, "none")),
            );
        }
    }
}

fn check_change(subject: &Subject<'_>, term: &Term, before: &Content, after: &Content) {
    let detail = format_args!("{} after {}", after.start, before.start);
    subject.require(after.start >= before.start, FELL, detail);
    subject.require(after.covers(before), WRONG_SNAPSHOT, format_args!("{after}; before: {before}"));
    let Some(source) = subject.source(Guarantee::ShareStart) else { return };
    // The result of `share.auto.offset.reset` is stored only with the first write.
    let from = if before.start < 0 { term.loaded_start } else { before.start };
    subject.require_none(
        source.unfinished(from..after.start, term),
        PASSED,
        format_args!("from {from} to {}", after.start),
    );
    for (offsets, _) in after.states.within(ALL).filter(|(_, state)| state.is_finished()) {
        for new in term.stored_finished.gaps(offsets) {
            subject.require_none(
                source.unfinished(new, term),
                FINISHED_EARLY,
                format_args!("in the state with {after}"),
            );
        }
    }
}

/// The leader of the state's log has moved its start. Its successor may have only what is committed. Returns the
/// snapshot on which the state rests from now on.
pub fn pruned(subject: &Subject<'_>, share: &SharePartition, view: View<'_>, start: Offset) -> Ruling<Stamp> {
    let (_, state) = stored(Guarantee::ShareReplay, share.stored.below(view, view.epoch.committed))?;
    subject.require(
        start <= state.snapshot.offset,
        PRUNED,
        format_args!("the log starts at {start}, but the last committed snapshot is at {}", state.snapshot.offset),
    );
    Ok(state.snapshot)
}

/// The states of the log during a request that its coordinator has accepted.
fn states<'a>(subject: &Subject<'_>, x: &Exchange<'_>, share: &'a SharePartition) -> Ruling<States<'a, Stored>> {
    let home = subject.state_records.home.as_ref().or_unchecked(Guarantee::ShareReplay, Unknown::Unwritten)?;
    x.coordinator(home, true)?.states(Guarantee::ShareReplay, &share.stored)
}

pub fn read(subject: &Subject<'_>, x: &Exchange<'_>, share: &SharePartition, result: &read::PartitionResult) -> Ruling {
    let states = states(subject, x, share)?;
    let content = content!(result);
    subject.require(
        states.committed(|it| it.term.state_epoch == result.state_epoch && it.content == content),
        READ,
        format_args!("{content}; the log has {}", Or(states.newest().map(|it| &it.content), "none")),
    );
    Ok(())
}

pub fn wrote(subject: &Subject<'_>, x: &Exchange<'_>, share: &SharePartition, asked: &write::PartitionData) -> Ruling {
    let states = states(subject, x, share)?;
    let passes = |asked: i32, stored: i32| asked == -1 || asked >= stored;
    subject.require(
        states.ever(|it| passes(asked.state_epoch, it.term.state_epoch) && passes(asked.leader_epoch, it.leader_epoch)),
        UNFENCED,
        format_args!("state epoch {} and leader epoch {}", asked.state_epoch, asked.leader_epoch),
    );
    let content = content!(asked);
    subject.require(
        states.committed(|it| it.content.start >= content.start && it.content.covers(&content)),
        EARLY,
        format_args!("{content}"),
    );
    Ok(())
}
