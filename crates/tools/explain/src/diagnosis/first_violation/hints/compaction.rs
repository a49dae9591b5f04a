//! Looks for a compaction pass (a "cleaning") that removed a record it had to keep, or kept one it had to remove.

use std::ops::RangeInclusive;

use collections::SortedMap;
use history::{Seconds, SendRef};
use transcript::{Cleaning, Moment, Written};

use crate::diagnosis::first_violation::step::FirstViolation;
use crate::diagnosis::line::{Line, LineClass};
use crate::diagnosis::run_index::{END_OF_RUN, RunIndex};
use crate::diagnosis::subject::Subject;
use crate::focus::Focus;

/// Finds the first pass that wrongly removed or kept one of the keyed records that the failure names.
pub(crate) fn find_wrong_pass_for_key(run: &RunIndex<'_>, subject: &Subject) -> Option<FirstViolation> {
    let records = subject.records_with_same_key(run);
    let (_, first) = records.first()?;
    let partition = first.partition;
    let transactions = run.history.transaction_of_sends();
    let is_committed = |offset: i64, send: SendRef<'_>, at: Moment| {
        let producer = transactions[send.id as usize].map(|index| run.history.transactions[index].producer.0);
        send.sent_ns <= at.at_ns
            && producer.is_none_or(|producer| run.is_committed_at(producer, (partition, offset), at))
    };

    let offsets: Vec<i64> = records.iter().map(|(offset, _)| *offset).collect();
    let mut named = records.clone();
    named.retain(|(offset, _)| subject.records_mentioned.contains(&(partition.clone(), *offset)));

    for cleaning in run.cleanings(partition).filter(|it| subject.may_involve(&it.host)) {
        let hint = |why: String| {
            Some(FirstViolation::new(Line::of_cleaning(cleaning, &offsets, LineClass::Pinned), why, None))
        };

        // A committed record may be removed only if a later record of its key is committed.
        for &(offset, send) in &named {
            if !cleaning.removes(offset) || !is_committed(offset, send, END_OF_RUN) {
                continue;
            }
            if records.iter().any(|&(later, send)| later > offset && is_committed(later, send, cleaning.at)) {
                continue;
            }
            if send.is_tombstone {
                let age = Seconds(cleaning.at.at_ns.saturating_sub(send.sent_ns));
                return hint(format!("removes the tombstone at offset {offset}, {age} after it was sent"));
            }
            return hint(format!("removes offset {offset}, although no later record of its key is committed"));
        }

        // A pass that covers a newer committed record must remove the older record of the same key.
        if let [(old, _), .., (new, send)] = named[..]
            && cleaning.end > new
            && is_committed(new, send, cleaning.at)
            && has_kept(run, cleaning, old)
        {
            return hint(format!("compacted past offset {new}, but kept offset {old}, which has the same key"));
        }
    }
    None
}

/// Whether the replica still has the record at `offset` after this pass, as far as its compaction passes show.
fn has_kept(run: &RunIndex<'_>, cleaning: &Cleaning, offset: i64) -> bool {
    let mut earlier = run.cleanings(&cleaning.partition).filter(|it| it.host == cleaning.host && it.at <= cleaning.at);
    earlier.rfind(|it| it.keeps(offset) || it.removes(offset)).is_some_and(|it| it.keeps(offset))
}

/// Finds the first pass that removes a transaction marker, but keeps one of these records of the transaction.
pub(crate) fn find_early_marker_removal(
    run: &RunIndex<'_>,
    marker: &Written,
    offsets: RangeInclusive<i64>,
) -> Option<FirstViolation> {
    for cleaning in run.cleanings(&marker.partition).filter(|it| it.removes(marker.offset)) {
        if let Some(kept) = offsets.clone().find(|offset| has_kept(run, cleaning, *offset)) {
            let why =
                format!("removes the marker at offset {}, but keeps offset {kept} of its transaction", marker.offset);
            let line = Line::of_cleaning(cleaning, &[kept, marker.offset], LineClass::Pinned);
            return Some(FirstViolation::new(line, why, Some(marker)));
        }
    }
    None
}

/// Finds the passes that wrongly removed a record or a marker of a group or a transactional id from the coordinator's
/// log.
pub(crate) fn find_wrong_coordinator_passes(run: &RunIndex<'_>, focus: &Focus) -> Vec<FirstViolation> {
    let is_committed = |record: &Written, at: Moment| {
        let place = (&record.partition, record.offset);
        record.exists_at(at) && record.producer.is_none_or(|(producer, _)| run.is_committed_at(producer, place, at))
    };

    let mut hints = Vec::new();
    let mut by_key: SortedMap<&[u8], Vec<&Written>> = SortedMap::new();
    for record in run.records_of(focus) {
        if !focus.logs.contains(&record.partition) || record.marker.is_some() || record.committed.is_none() {
            continue;
        }
        by_key.entry(&record.key).or_default().push(record);
        if let Some(marker) = run.marker_of(record) {
            hints.extend(find_early_marker_removal(run, marker, record.offset..=record.offset));
        }
    }

    // Compaction must keep the last committed record of each key, unless that record is a tombstone.
    for records in by_key.values() {
        for cleaning in run.cleanings(&records[0].partition) {
            if let Some(last) = records.iter().rfind(|it| is_committed(it, cleaning.at))
                && cleaning.removes(last.offset)
                && !last.content.has("tombstone")
                && !run.transcript.is_offset_reused(last)
            {
                let why = format!("removes offset {}, the last committed record of its key", last.offset);
                hints.push(FirstViolation::new(
                    Line::of_cleaning(cleaning, &[last.offset], LineClass::Pinned),
                    why,
                    Some(last),
                ));
            }
        }
    }
    hints
}
