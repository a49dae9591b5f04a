//! Hints at the cleaning that removed what had to stay, or kept what had to go.

use std::ops::RangeInclusive;

use collections::SortedMap;
use history::{Seconds, SendRef};
use transcript::{Cleaning, Moment, Written};

use crate::diagnosis::first_violation::step::FirstViolation;
use crate::diagnosis::line::{Class, Line};
use crate::diagnosis::run_index::{END, RunIndex};
use crate::diagnosis::subject::Subject;
use crate::focus::Focus;

/// The first such cleaning of the records that a failure names.
pub fn of_key(run: &RunIndex<'_>, subject: &Subject) -> Option<FirstViolation> {
    let records = subject.of_key(run);
    let (_, first) = records.first()?;
    let partition = first.partition;
    let transactions = run.history.transaction_of_sends();
    let is_committed = |offset: i64, send: SendRef<'_>, at: Moment| {
        let producer = transactions[send.id as usize].map(|index| run.history.transactions[index].producer.0);
        send.sent_ns <= at.at_ns && producer.is_none_or(|producer| run.commits(producer, (partition, offset), at))
    };
    let offsets: Vec<i64> = records.iter().map(|(offset, _)| *offset).collect();
    let mut named = records.clone();
    named.retain(|(offset, _)| subject.places.contains(&(partition.clone(), *offset)));
    for cleaning in run.cleanings(partition).filter(|it| subject.may_involve(&it.host)) {
        let hint =
            |why: String| Some(FirstViolation::new(Line::of_cleaning(cleaning, &offsets, Class::Pinned), why, None));
        for &(offset, send) in &named {
            if !cleaning.removes(offset) || !is_committed(offset, send, END) {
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

/// Whether the replica of a cleaning has a record after it, as far as its cleanings show.
fn has_kept(run: &RunIndex<'_>, cleaning: &Cleaning, offset: i64) -> bool {
    let mut earlier = run.cleanings(&cleaning.partition).filter(|it| it.host == cleaning.host && it.at <= cleaning.at);
    earlier.rfind(|it| it.keeps(offset) || it.removes(offset)).is_some_and(|it| it.keeps(offset))
}

/// The first cleaning that removes a marker, and keeps one of these records of its transaction.
pub fn of_marker(run: &RunIndex<'_>, marker: &Written, offsets: RangeInclusive<i64>) -> Option<FirstViolation> {
    for cleaning in run.cleanings(&marker.partition).filter(|it| it.removes(marker.offset)) {
        if let Some(kept) = offsets.clone().find(|offset| has_kept(run, cleaning, *offset)) {
            let why =
                format!("removes the marker at offset {}, but keeps offset {kept} of its transaction", marker.offset);
            let line = Line::of_cleaning(cleaning, &[kept, marker.offset], Class::Pinned);
            return Some(FirstViolation::new(line, why, Some(marker)));
        }
    }
    None
}

/// Such cleanings of the records of a group or a transactional id.
pub fn of_coordinator(run: &RunIndex<'_>, focus: &Focus) -> Vec<FirstViolation> {
    let is_committed = |record: &Written, at: Moment| {
        let place = (&record.partition, record.offset);
        record.exists_at(at) && record.producer.is_none_or(|(producer, _)| run.commits(producer, place, at))
    };
    let mut hints = Vec::new();
    let mut by_key: SortedMap<&[u8], Vec<&Written>> = SortedMap::new();
    for record in run.written(focus) {
        if !focus.logs.contains(&record.partition) || record.marker.is_some() || record.committed.is_none() {
            continue;
        }
        by_key.entry(&record.key).or_default().push(record);
        if let Some(marker) = run.marker_of(record) {
            hints.extend(of_marker(run, marker, record.offset..=record.offset));
        }
    }
    for records in by_key.values() {
        for cleaning in run.cleanings(&records[0].partition) {
            if let Some(last) = records.iter().rfind(|it| is_committed(it, cleaning.at))
                && cleaning.removes(last.offset)
                && !last.content.has("tombstone")
                && !run.transcript.is_offset_reused(last)
            {
                let why = format!("removes offset {}, the last committed record of its key", last.offset);
                hints.push(FirstViolation::new(
                    Line::of_cleaning(cleaning, &[last.offset], Class::Pinned),
                    why,
                    Some(last),
                ));
            }
        }
    }
    hints
}
