//! The objective `recover(PROGRAM) after LABEL`: how long a fault keeps a program from working as before.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::run_time::SECOND;
use report::duration;
use scenario::{Limit, Metric, Slo, When};

use crate::model::log::Log;
use crate::model::logs::LogId;
use crate::model::traffic::Traffic;
use crate::view::{Ending, ProgramView};

/// The time before a fault that shows what is usual.
const BEFORE: u64 = 10 * SECOND;

/// Why the time of a recovery is not known.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum RecoveryError {
    #[error("the fault did not happen")]
    NoFault,
    #[error("{}, but the machine was busy: the cluster fell {} behind", duration(*.took_ns), duration(*.behind_ns))]
    BusyMachine { took_ns: u64, behind_ns: u64 },
    #[error("it committed too little before the fault to show what is usual")]
    TooFewCommits,
    #[error("it had not committed the records of that time when the run ended")]
    NotCommitted,
    #[error("it wrote too little before the fault to show what is usual")]
    TooFewWrites,
    #[error("it had not written to all its partitions again when the run ended")]
    NotWrittenAgain,
}

/// The time in ns, or why it is not known. `None` if the objective is about something else.
pub fn recovery(traffic: &Traffic, ending: Ending<'_>, slo: &Slo) -> Option<Result<f64, String>> {
    let (Metric::Recover, Some(program), When::After(label)) = (slo.metric, &slo.scope, &slo.when) else { return None };
    let index = traffic.instances.programs.iter().position(|it| it.subject.name == program.value)?;
    let outcomes: Vec<_> = traffic.logs.all.iter().map(Log::outcomes).collect();
    let limit_ns = if let Limit::Duration(limit_ns) = slo.value { limit_ns } else { 0 };
    Some(match after(ProgramView { traffic, ending, outcomes: &outcomes, index }, &label.value, limit_ns) {
        Ok(took_ns) => Ok(took_ns as f64),
        Err(error) => Err(error.to_string()),
    })
}

pub(crate) fn after(view: ProgramView<'_>, label: &str, limit_ns: u64) -> Result<u64, RecoveryError> {
    let faults = view.ending.faults;
    let fault = faults.iter().find(|fault| fault.label == label).ok_or(RecoveryError::NoFault)?;
    let next_ns = faults.iter().map(|it| it.start_ns).filter(|it| *it > fault.start_ns).min().unwrap_or(u64::MAX);
    let during = fault.start_ns..fault.end_ns.min(next_ns).max(fault.start_ns + SECOND);
    let until_ns = if view.is_reader() { of_reader(view, &during) } else { of_writer(view, &during) }?;
    let took_ns = until_ns.saturating_sub(fault.start_ns);
    let behind_ns = view.instances.behind_ns(fault.start_ns, until_ns.max(during.start + SECOND));
    if behind_ns > 0 && took_ns.saturating_add(behind_ns) > limit_ns {
        return Err(RecoveryError::BusyMachine { took_ns, behind_ns });
    }
    Ok(took_ns)
}

/// What takes longer than this is late.
fn late_after(usual_ns: u64) -> u64 {
    usual_ns + usual_ns.max(SECOND / 2)
}

/// A record that a group was to read.
struct Delivery {
    written_ns: u64,
    /// When a commit passed it.
    committed_ns: Option<u64>,
}

/// The records of each partition from the first commit on, in order.
fn deliveries(view: ProgramView<'_>) -> Vec<Vec<Delivery>> {
    let mut partitions = Vec::new();
    for (_, group) in view.traffic.groups.of(view.index) {
        for (log, share) in &group.shares {
            let commits = view.effective(share);
            let Some(first) = commits.first() else { continue };
            let mut later = commits.iter().peekable();
            let mut records = Vec::new();
            for record in view.visible(*log) {
                if record.write.at_ns < first.at_ns {
                    continue;
                }
                while later.next_if(|commit| commit.offset <= record.offset).is_some() {}
                let committed_ns = later.peek().map(|commit| commit.at_ns);
                records.push(Delivery { written_ns: record.write.at_ns, committed_ns });
            }
            partitions.push(records);
        }
    }
    partitions
}

/// When the last record was committed that the fault has made late.
fn of_reader(view: ProgramView<'_>, during: &Range<u64>) -> Result<u64, RecoveryError> {
    let partitions = deliveries(view);
    let before = during.start.saturating_sub(BEFORE)..during.start;
    let mut usual_ns = None;
    for record in partitions.iter().flatten() {
        if let Some(committed_ns) = record.committed_ns
            && before.contains(&committed_ns)
        {
            usual_ns = usual_ns.max(Some(committed_ns.saturating_sub(record.written_ns)));
        }
    }
    let late_ns = late_after(usual_ns.ok_or(RecoveryError::TooFewCommits)?);
    let mut until_ns = 0;
    for records in &partitions {
        for record in records {
            match record.committed_ns {
                Some(committed_ns) if committed_ns > record.written_ns + late_ns => {
                    until_ns = until_ns.max(committed_ns)
                }
                _ if record.written_ns >= during.end => break,
                Some(_) => {}
                None => return Err(RecoveryError::NotCommitted),
            }
        }
    }
    Ok(until_ns)
}

/// When the last pause between the acknowledgements of a partition ended that the fault has made long.
fn of_writer(view: ProgramView<'_>, during: &Range<u64>) -> Result<u64, RecoveryError> {
    let mut partitions: BTreeMap<LogId, Vec<u64>> = BTreeMap::new();
    for send in view.own_sends() {
        partitions.entry(send.log).or_default().extend(send.done_ns());
    }
    for times in partitions.values_mut() {
        times.sort_unstable();
    }
    let last_ns = partitions.values().filter_map(|times| times.last()).max().copied().unwrap_or(0);
    let before = during.start.saturating_sub(BEFORE)..during.start;
    let mut usual_ns = None;
    for times in partitions.values() {
        for two in times.windows(2) {
            if before.contains(&two[1]) {
                usual_ns = usual_ns.max(Some(two[1] - two[0]));
            }
        }
    }
    let late_ns = late_after(usual_ns.ok_or(RecoveryError::TooFewWrites)?);
    let is_long = |from_ns: u64, to_ns: u64| from_ns < during.end && to_ns > during.start && to_ns - from_ns > late_ns;
    let is_left = |times: &Vec<u64>| times.last().is_some_and(|it| before.start <= *it && is_long(*it, last_ns));
    if last_ns < during.start + SECOND || partitions.values().any(is_left) {
        return Err(RecoveryError::NotWrittenAgain);
    }
    let mut until_ns = 0;
    for times in partitions.values() {
        for two in times.windows(2) {
            if is_long(two[0], two[1]) {
                until_ns = until_ns.max(two[1]);
            }
        }
    }
    Ok(until_ns)
}
