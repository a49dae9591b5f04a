//! Looks for batches and markers that came too late for their transaction, and for offset commits without a marker.

use std::ops::RangeInclusive;

use cluster_checks::TransactionPhase;
use collections::SortedSet;
use protocol::TopicPartition;
use protocol::topics::OFFSETS_TOPIC;
use runtime::Observation;
use transcript::{Moment, Written};

use super::compaction;
use crate::diagnosis::first_violation::step::FirstViolation;
use crate::diagnosis::line::{Line, LineClass};
use crate::diagnosis::run_index::{END_OF_RUN, RunIndex};
use crate::diagnosis::subject::Subject;
use crate::focus::Focus;

/// A transactional batch that a partition's leader has appended.
struct Append<'a> {
    line: Line,
    partition: &'a TopicPartition,
    producer: i64,
    offsets: RangeInclusive<i64>,
}

/// Finds the transactional offset commits of a group that no marker follows. If the failure is about one data
/// partition, commits for other partitions are left out.
pub(crate) fn find_commits_without_marker(run: &RunIndex<'_>, group: &Focus, subject: &Subject) -> Vec<FirstViolation> {
    let matters = |partition: &TopicPartition| {
        !run.is_deleted(partition)
            && subject.partition.as_ref().is_none_or(|own| own == partition || group.logs.contains(own))
    };
    let mut hints = Vec::new();
    for record in run.records_of(group) {
        let is_of_transaction = record.kind == "OffsetCommit" && record.lost.is_none() && record.producer.is_some();
        if is_of_transaction && record.content.partitions().any(matters) && run.marker_of(record).is_none() {
            let why = "writes a transactional offset commit that is never followed by a commit or abort marker";
            hints.push(FirstViolation::new(Line::of_written(record, LineClass::Pinned), why, None));
        }
    }
    hints
}

/// Finds the batches and markers of a transactional id that contradict the transaction's state when they were appended.
pub(crate) fn find_late_writes(run: &RunIndex<'_>, focus: &Focus) -> Vec<FirstViolation> {
    let mut states = run.records_of(focus);
    states.retain(|record| record.producer.is_none());
    let mut hints = Vec::new();
    for append in find_appends(run, focus) {
        hints.extend(check_late_batch(run, &states, &append));
        hints.extend(check_late_marker(run, &states, &append));
    }
    hints
}

/// Collects the batches that leaders appended for the producer ids of a transactional id.
fn find_appends<'a>(run: &RunIndex<'a>, focus: &Focus) -> Vec<Append<'a>> {
    let mut appends = Vec::new();
    let mut seen = SortedSet::new();
    for &event in &run.events {
        if let Observation::Appended { partition, base, last, leader_epoch, producer: Some(producer), .. } = &event.what
            && focus.producers.contains(&producer.id)
            && producer.base_sequence >= 0
            && partition.topic != OFFSETS_TOPIC
            && seen.insert((partition, base, leader_epoch))
        {
            let line = Line::of_event(event, LineClass::Pinned);
            appends.push(Append { line, partition, producer: producer.id, offsets: base.0..=last.0 });
        }
    }

    // Transactional offset commits are taken from the transcript, which has their decoded records.
    for record in run.records_of(focus) {
        if let Some((producer, _)) = record.producer
            && record.marker.is_none()
        {
            let line = Line::of_written(record, LineClass::Pinned);
            appends.push(Append {
                line,
                partition: &record.partition,
                producer,
                offsets: record.offset..=record.offset,
            });
        }
    }

    appends.retain(|it| run.is_leader_at(&it.line.host, it.partition, it.line.at) && !run.is_deleted(it.partition));
    appends
}

/// The state of a transactional id at a moment: the newest of its coordinator's records that is in the log then.
fn state_at<'a>(states: &[&'a Written], at: Moment) -> Option<&'a Written> {
    let earlier = &states[..states.partition_point(|it| it.at < at)];
    earlier.iter().copied().rfind(|it| it.exists_at(at))
}

fn state_name(state: &Written) -> &str {
    state.content.name("state").unwrap_or("deleted")
}

fn transaction_phase(state: &Written) -> Option<TransactionPhase> {
    TransactionPhase::named(state_name(state))
}

/// Checks whether a batch was appended to a partition outside its transaction, or after the transaction's end marker.
fn check_late_batch(run: &RunIndex<'_>, states: &[&Written], append: &Append<'_>) -> Option<FirstViolation> {
    let Append { line, partition, producer, offsets } = append;
    let state = state_at(states, line.at)?;
    let ends_transaction =
        |marker: &&Written| marker.at > state.at && marker.exists_at(line.at) && marker.offset < *offsets.start();
    let why = if !state.content.partitions().any(|it| it == *partition) {
        format!("appends a batch, although the transaction (state {}) does not include {partition}", state_name(state))
    } else if transaction_phase(state) != Some(TransactionPhase::Ongoing)
        && run.markers(*producer, partition).iter().any(ends_transaction)
    {
        "appends a batch after the end marker of its transaction".to_owned()
    } else {
        return None;
    };
    Some(FirstViolation::new(line.clone(), why, Some(state)))
}

/// Checks whether the marker that follows a batch contradicts the coordinator's state. If it does not, checks whether
/// compaction removed the marker too early.
fn check_late_marker(run: &RunIndex<'_>, states: &[&Written], append: &Append<'_>) -> Option<FirstViolation> {
    let last = *append.offsets.end();
    let marker = run.marker_after(append.producer, (append.partition, last), END_OF_RUN)?;
    let state = state_at(states, marker.at)?;
    if transaction_phase(state).and_then(TransactionPhase::outcome) != marker.marker && marker.at > append.line.at {
        let why = format!("writes a marker for offset {last} while the transaction's state is {}", state_name(state));
        return Some(FirstViolation::new(Line::of_written(marker, LineClass::Pinned), why, Some(state)));
    }
    compaction::find_early_marker_removal(run, marker, append.offsets.clone())
}
