//! What happened to the consumer application of each group: crashes, skipped records, scaling and failure loops.

use collections::{SortedMap, StableSort};
use history::{GroupAct, History, Incident, IncidentKind};
use protocol::{CommitOutcome, Offset};
use serde::{Deserialize, Serialize};

/// A group whose members crashed, skipped records, were scaled, or failed repeatedly at the same offset.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ApplicationRow {
    pub group: String,
    pub crashes: u64,
    /// The records that members skipped without writing them to a dead-letter topic.
    pub skipped: u64,
    pub dead_letters: u64,
    /// Each change that an autoscaler made, in order of time.
    pub scalings: Vec<Scaling>,
    /// The loops that never ended come first, then those with the most failures.
    pub loops: Vec<Loop>,
}

/// An autoscaler changed the number of a group's members.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Scaling {
    pub load: String,
    pub at_ns: u64,
    /// The lag of the committed offsets, as the autoscaler saw it.
    pub lag: u64,
    pub members: u32,
}

/// A failure loop: members of a group failed at least twice at the same offset of a partition.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Loop {
    pub cause: LoopCause,
    pub partition: String,
    /// The offset of the record, or the group's committed offset. `None` if the group had not committed one.
    pub offset: Option<i64>,
    pub times: u64,
    pub first_ns: u64,
    /// When the group committed a higher offset; `None` if it had not when the loads ended.
    pub ended_ns: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LoopCause {
    Crash,
    OutOfRange,
    Eviction,
}

/// Where and how a member has failed.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Failure {
    cause: LoopCause,
    partition: u32,
    offset: Option<Offset>,
}

/// A row for each group that had a crash, a skipped record, a scaling or a loop before the workloads ended.
pub(super) fn applications(history: &History, end_ns: u64) -> Vec<ApplicationRow> {
    let mut by_group: SortedMap<&str, Vec<&Incident>> = SortedMap::new();
    for incident in history.incidents.iter().filter(|incident| incident.at_ns <= end_ns) {
        if let Some(group) = history.group_of(incident.load) {
            by_group.entry(&group.name).or_default().push(incident);
        }
    }
    let mut rows = Vec::new();
    for (group, incidents) in by_group {
        let row = build_row(history, group, &incidents, end_ns);
        if row.crashes + row.skipped + row.dead_letters > 0 || !row.scalings.is_empty() || !row.loops.is_empty() {
            rows.push(row);
        }
    }
    rows
}

fn build_row(history: &History, group: &str, incidents: &[&Incident], end_ns: u64) -> ApplicationRow {
    let mut row = ApplicationRow { group: group.to_owned(), ..ApplicationRow::default() };
    let mut failures: SortedMap<Failure, Vec<u64>> = SortedMap::new();
    for incident in incidents {
        let mut add_failure = |cause, partition, offset| {
            failures.entry(Failure { cause, partition, offset }).or_default().push(incident.at_ns);
        };
        match incident.what {
            IncidentKind::Crashed { partition, offset } => add_failure(LoopCause::Crash, partition, Some(offset)),
            IncidentKind::OutOfRange { partition, offset } => {
                add_failure(LoopCause::OutOfRange, partition, Some(offset))
            }
            IncidentKind::Evicted { partition, committed } => add_failure(LoopCause::Eviction, partition, committed),
            IncidentKind::Skipped => row.skipped += 1,
            IncidentKind::DeadLettered => row.dead_letters += 1,
            IncidentKind::Scaled { lag, members } => {
                let load = history.loads[usize::from(incident.load)].name.clone();
                row.scalings.push(Scaling { load, at_ns: incident.at_ns, lag, members });
            }
        }
    }
    let crashes = failures.iter().filter(|(failure, _)| failure.cause != LoopCause::Eviction);
    row.crashes = crashes.map(|(_, times)| times.len() as u64).sum();

    for (failure, times) in failures.into_iter().filter(|(_, times)| times.len() > 1) {
        row.loops.push(Loop {
            cause: failure.cause,
            partition: history.partitions[failure.partition as usize].to_string(),
            offset: failure.offset.map(|offset| offset.0),
            times: times.len() as u64,
            first_ns: times[0],
            ended_ns: first_commit_beyond(history, group, &failure, times[times.len() - 1])
                .filter(|at_ns| *at_ns <= end_ns),
        });
    }
    row.loops.stable_sort_by_key(|it| (it.ended_ns.is_some(), std::cmp::Reverse(it.times)));
    row
}

/// When the group first committed an offset beyond that of a failure, at or after `from_ns`.
fn first_commit_beyond(history: &History, group: &str, failure: &Failure, from_ns: u64) -> Option<u64> {
    let later = &history.groups[history.groups.partition_point(|step| step.at_ns < from_ns)..];
    for step in later.iter().filter(|step| history.group_of(step.load).is_some_and(|it| it.name == group)) {
        if let GroupAct::Committed { offsets, outcome: CommitOutcome::Done, .. } = &step.what
            && offsets
                .iter()
                .any(|(partition, offset)| *partition == failure.partition && Some(*offset) > failure.offset)
        {
            return Some(step.at_ns);
        }
    }
    None
}
