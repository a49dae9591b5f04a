//! Cleanings that removed what had to stay, or kept what had to go.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use history::Seconds;
use transcript::{Cleaning, Moment, Written};

use super::step::Wrong;
use crate::diagnosis::clues::Clues;
use crate::diagnosis::line::{Class, Line};
use crate::diagnosis::scene::{END, Scene};

/// The first one, of the records that a failure names.
pub fn contradictions(scene: &Scene<'_>, clues: &Clues) -> Vec<Wrong> {
    let records = clues.of_key(scene);
    let Some((_, first)) = records.first() else { return Vec::new() };
    let partition = &first.partition;
    let transactions = scene.history.transaction_of_sends();
    let counts = |(offset, send): &&(i64, &history::Send), at: Moment| {
        let producer = transactions[send.id as usize].map(|index| scene.history.transactions[index].producer.0);
        let commits = |id| scene.marker(id, (partition, *offset), at).is_some_and(|it| it.marker == Some(true));
        send.sent_ns <= at.at_ns && producer.is_none_or(commits)
    };
    let offsets: Vec<i64> = records.iter().map(|(offset, _)| *offset).collect();
    let named: Vec<_> =
        records.iter().filter(|(offset, _)| clues.places.contains(&(partition.clone(), *offset))).collect();
    let mut found = Vec::new();
    for cleaning in scene.cleanings(partition).filter(|it| clues.may_involve(&it.host)) {
        let wrong = |why: String| Wrong::new(Line::of_cleaning(cleaning, &offsets, Class::Pinned), why, None);
        for record @ (offset, send) in named.iter().filter(|it| cleaning.removes(it.0)) {
            let is_replaced = records.iter().any(|later| later.0 > *offset && counts(&later, cleaning.at));
            if !is_replaced && counts(record, END) {
                let age = Seconds(cleaning.at.at_ns.saturating_sub(send.sent_ns));
                found.push(wrong(if send.is_tombstone {
                    format!("removes the tombstone at offset {offset}, {age} after it was sent")
                } else {
                    format!("removes offset {offset}, although no later record of its key is committed")
                }));
            }
        }
        if let [(old, _), .., later @ (new, _)] = named[..]
            && cleaning.end > *new
            && counts(&later, cleaning.at)
            && has_kept(scene, cleaning, *old)
        {
            found.push(wrong(format!("has cleaned past offset {new}, and kept offset {old}, which has the same key")));
        }
    }
    found.truncate(1);
    found
}

/// Whether the replica of a cleaning has a record after it, as far as its cleanings show.
fn has_kept(scene: &Scene<'_>, cleaning: &Cleaning, offset: i64) -> bool {
    let mut earlier =
        scene.cleanings(&cleaning.partition).filter(|it| it.host == cleaning.host && it.at <= cleaning.at);
    earlier.rfind(|it| it.keeps(offset) || it.removes(offset)).is_some_and(|it| it.keeps(offset))
}

/// The first cleaning that removes a marker, and keeps one of these records of its transaction.
pub fn orphans(scene: &Scene<'_>, marker: &Written, offsets: RangeInclusive<i64>) -> Option<Wrong> {
    let mut cleanings = scene.cleanings(&marker.partition).filter(|it| it.removes(marker.offset));
    let (cleaning, offset) =
        cleanings.find_map(|it| Some((it, offsets.clone().find(|offset| has_kept(scene, it, *offset))?)))?;
    let why = format!("removes the marker at offset {}, and keeps offset {offset} of its transaction", marker.offset);
    Some(Wrong::new(Line::of_cleaning(cleaning, &[offset, marker.offset], Class::Pinned), why, Some(marker)))
}

/// Of the records of a group or a transactional id.
pub fn of_coordinator(scene: &Scene<'_>, records: &[&Written]) -> Vec<Wrong> {
    let commits = |record: &Written, at: Moment| {
        let marker = |(id, _)| scene.marker(id, (&record.partition, record.offset), at);
        record.exists_at(at) && record.producer.is_none_or(|it| marker(it).is_some_and(|it| it.marker == Some(true)))
    };
    let mut found = Vec::new();
    let mut by_key: BTreeMap<&[u8], Vec<&Written>> = BTreeMap::new();
    for record in records.iter().filter(|it| it.marker.is_none() && it.committed.is_some()) {
        by_key.entry(&record.key).or_default().push(record);
        let marker = record.producer.and_then(|(id, _)| scene.marker(id, (&record.partition, record.offset), END));
        found.extend(marker.and_then(|marker| orphans(scene, marker, record.offset..=record.offset)));
    }
    for records in by_key.values() {
        for cleaning in scene.cleanings(&records[0].partition) {
            let last = records.iter().rfind(|it| commits(it, cleaning.at));
            if let Some(last) = last.filter(|it| cleaning.removes(it.offset) && !it.content.has("tombstone")) {
                let why = format!("removes offset {}, the last committed record of its key", last.offset);
                found.push(Wrong::new(Line::of_cleaning(cleaning, &[last.offset], Class::Pinned), why, Some(last)));
            }
        }
    }
    found
}
