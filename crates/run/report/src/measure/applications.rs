//! What happened to the application around each group: crashes, records given up, scaling, and loops.

use collections::{SortedMap, StableSort};
use history::{GroupAct, History, Incident, IncidentKind};
use protocol::{CommitOutcome, Offset};
use serde::{Deserialize, Serialize};

/// A group whose members have crashed, given up records, were scaled, or failed at the same place again.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ApplicationRow {
    pub group: String,
    pub crashes: u64,
    /// The records that members gave up without a dead letter.
    pub skipped: u64,
    pub dead_letters: u64,
    /// Each change that an autoscaler made, in order of time.
    pub scalings: Vec<Scaling>,
    /// The one with the most failures first.
    pub loops: Vec<Loop>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Scaling {
    pub load: String,
    pub at_ns: u64,
    /// That of committed offsets, as the autoscaler saw it.
    pub lag: u64,
    pub members: u32,
}

/// Members have failed at one place of a partition at least twice.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Loop {
    pub cause: LoopCause,
    pub partition: String,
    /// Of the record, or the group's position. `None` if the group had committed none.
    pub offset: Option<i64>,
    pub times: u64,
    pub first_ns: u64,
    /// When the group committed a higher offset; `None` if it had not when the loads ended.
    pub ended_ns: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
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

/// A row for each group to which any of this has happened before the loads ended.
pub(super) fn applications(history: &History, end_ns: u64) -> Vec<ApplicationRow> {
    let mut by_group: SortedMap<&str, Vec<&Incident>> = SortedMap::new();
    for incident in history.incidents.iter().filter(|incident| incident.at_ns <= end_ns) {
        if let Some(group) = history.group_of(incident.load) {
            by_group.entry(&group.name).or_default().push(incident);
        }
    }
    let mut rows = Vec::new();
    for (group, incidents) in by_group {
        let row = row_of(history, group, &incidents, end_ns);
        if row.crashes + row.skipped + row.dead_letters > 0 || !row.scalings.is_empty() || !row.loops.is_empty() {
            rows.push(row);
        }
    }
    rows
}

fn row_of(history: &History, group: &str, incidents: &[&Incident], end_ns: u64) -> ApplicationRow {
    let mut row = ApplicationRow { group: group.to_owned(), ..ApplicationRow::default() };
    let mut failures: SortedMap<Failure, Vec<u64>> = SortedMap::new();
    for incident in incidents {
        let mut fail = |cause, partition, offset| {
            failures.entry(Failure { cause, partition, offset }).or_default().push(incident.at_ns);
            u64::from(cause != LoopCause::Eviction)
        };
        match incident.what {
            IncidentKind::Crashed { partition, offset } => {
                row.crashes += fail(LoopCause::Crash, partition, Some(offset))
            }
            IncidentKind::OutOfRange { partition, offset } => {
                row.crashes += fail(LoopCause::OutOfRange, partition, Some(offset));
            }
            IncidentKind::Evicted { partition, committed } => _ = fail(LoopCause::Eviction, partition, committed),
            IncidentKind::Skipped => row.skipped += 1,
            IncidentKind::DeadLettered => row.dead_letters += 1,
            IncidentKind::Scaled { lag, members } => {
                let load = history.loads[usize::from(incident.load)].name.clone();
                row.scalings.push(Scaling { load, at_ns: incident.at_ns, lag, members });
            }
            _ => {}
        }
    }
    for (failure, times) in failures.into_iter().filter(|(_, times)| times.len() > 1) {
        row.loops.push(Loop {
            cause: failure.cause,
            partition: history.partitions[failure.partition as usize].to_string(),
            offset: failure.offset.map(|offset| offset.0),
            times: times.len() as u64,
            first_ns: times[0],
            ended_ns: passed_ns(history, group, &failure, times[times.len() - 1]).filter(|at_ns| *at_ns <= end_ns),
        });
    }
    row.loops.stable_sort_by_key(|it| (it.ended_ns.is_some(), std::cmp::Reverse(it.times)));
    row
}

/// When the group first committed an offset behind a failure, from a time on.
fn passed_ns(history: &History, group: &str, failure: &Failure, from_ns: u64) -> Option<u64> {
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
