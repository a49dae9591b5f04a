//! Hints at batches and markers that came too late for their transaction, and at offsets that get no marker.

use std::ops::RangeInclusive;

use audit::TransactionPhase;
use collections::SortedSet;
use protocol::TopicPartition;
use protocol::topics::OFFSETS_TOPIC;
use runtime::Observation;
use transcript::{Moment, Written};

use super::compaction;
use crate::diagnosis::first_violation::step::FirstViolation;
use crate::diagnosis::line::{Class, Line};
use crate::diagnosis::run_index::{END, RunIndex};
use crate::diagnosis::subject::Subject;
use crate::focus::Focus;

/// A batch of the producer that a leader has appended.
struct Append<'a> {
    line: Line,
    partition: &'a TopicPartition,
    producer: i64,
    offsets: RangeInclusive<i64>,
}

/// The offsets that transactions have written for a group, and that no marker follows. Those of other partitions than
/// the failure's are left out.
pub fn unmarked_offsets(run: &RunIndex<'_>, group: &Focus, subject: &Subject) -> Vec<FirstViolation> {
    let matters = |partition: &TopicPartition| {
        !run.is_deleted(partition)
            && subject.partition.as_ref().is_none_or(|own| own == partition || group.logs.contains(own))
    };
    let mut hints = Vec::new();
    for record in run.written(group) {
        let is_of_transaction = record.kind == "OffsetCommit" && record.lost.is_none() && record.producer.is_some();
        if is_of_transaction && record.content.partitions().any(matters) && run.marker_of(record).is_none() {
            let why = "writes a transactional offset commit that is never followed by a commit or abort marker";
            hints.push(FirstViolation::new(Line::of_written(record, Class::Pinned), why, None));
        }
    }
    hints
}

/// The batches and markers of a transactional id that do not fit its state at the time of their append.
pub fn late_writes(run: &RunIndex<'_>, focus: &Focus) -> Vec<FirstViolation> {
    let mut states = run.written(focus);
    states.retain(|record| record.producer.is_none());
    let mut hints = Vec::new();
    for append in appends(run, focus) {
        hints.extend(late_batch(run, &states, &append));
        hints.extend(late_marker(run, &states, &append));
    }
    hints
}

fn appends<'a>(run: &RunIndex<'a>, focus: &Focus) -> Vec<Append<'a>> {
    let mut appends = Vec::new();
    let mut seen = SortedSet::new();
    for &event in &run.events {
        if let Observation::Appended { partition, base, last, leader_epoch, producer: Some(producer), .. } = &event.what
            && focus.producers.contains(&producer.id)
            && producer.base_sequence >= 0
            && partition.topic != OFFSETS_TOPIC
            && seen.insert((partition, base, leader_epoch))
        {
            let line = Line::of_event(event, Class::Pinned);
            appends.push(Append { line, partition, producer: producer.id, offsets: base.0..=last.0 });
        }
    }
    for record in run.written(focus) {
        if let Some((producer, _)) = record.producer
            && record.marker.is_none()
        {
            let line = Line::of_written(record, Class::Pinned);
            appends.push(Append {
                line,
                partition: &record.partition,
                producer,
                offsets: record.offset..=record.offset,
            });
        }
    }
    appends.retain(|it| run.leads(&it.line.host, it.partition, it.line.at) && !run.is_deleted(it.partition));
    appends
}

/// The newest of the records of a transactional id that exist at a moment.
fn state_at<'a>(states: &[&'a Written], at: Moment) -> Option<&'a Written> {
    let earlier = &states[..states.partition_point(|it| it.at < at)];
    earlier.iter().copied().rfind(|it| it.exists_at(at))
}

fn state_name(state: &Written) -> &str {
    state.content.name("state").unwrap_or("deleted")
}

fn phase(state: &Written) -> Option<TransactionPhase> {
    TransactionPhase::named(state_name(state))
}

fn late_batch(run: &RunIndex<'_>, states: &[&Written], append: &Append<'_>) -> Option<FirstViolation> {
    let Append { line, partition, producer, offsets } = append;
    let state = state_at(states, line.at)?;
    let ends_it =
        |marker: &&Written| marker.at > state.at && marker.exists_at(line.at) && marker.offset < *offsets.start();
    let why = if !state.content.partitions().any(|it| it == *partition) {
        format!("appends a batch, although the transaction (state {}) does not include {partition}", state_name(state))
    } else if phase(state) != Some(TransactionPhase::Ongoing) && run.markers(*producer, partition).iter().any(ends_it) {
        "appends a batch after the end marker of its transaction".to_owned()
    } else {
        return None;
    };
    Some(FirstViolation::new(line.clone(), why, Some(state)))
}

/// The marker behind a batch if the coordinator has not decided so, or else the cleaning that removes it too early.
fn late_marker(run: &RunIndex<'_>, states: &[&Written], append: &Append<'_>) -> Option<FirstViolation> {
    let last = *append.offsets.end();
    let marker = run.marker(append.producer, (append.partition, last), END)?;
    let state = state_at(states, marker.at)?;
    if phase(state).and_then(TransactionPhase::outcome) != marker.marker && marker.at > append.line.at {
        let why = format!("writes a marker for offset {last} while the transaction's state is {}", state_name(state));
        return Some(FirstViolation::new(Line::of_written(marker, Class::Pinned), why, Some(state)));
    }
    compaction::of_marker(run, marker, append.offsets.clone())
}
