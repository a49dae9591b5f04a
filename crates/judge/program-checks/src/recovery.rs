//! The objective `recover(PROGRAM) after LABEL`: how long a fault keeps a program from working as before.

use std::collections::BTreeMap;
use std::ops::Range;

use report::duration;
use scenario::{Limit, Metric, Slo, When};

use crate::case::{Case, Ending};
use crate::model::log::Log;
use crate::model::logs::LogId;
use crate::model::traffic::Traffic;
use crate::words::SECOND;

/// The time before a fault that shows what is usual.
const BEFORE: u64 = 10 * SECOND;

/// The time in ns, or why it is not known. `None` if the objective is about something else.
pub fn recovery(traffic: &Traffic, ending: Ending<'_>, slo: &Slo) -> Option<Result<f64, String>> {
    let (Metric::Recover, Some(program), When::After(label)) = (slo.metric, &slo.scope, &slo.when) else { return None };
    let index = traffic.instances.programs.iter().position(|it| it.subject.name == program.value)?;
    let fates: Vec<_> = traffic.logs.all.iter().map(Log::fates).collect();
    let limit_ns = if let Limit::Duration(limit_ns) = slo.value { limit_ns } else { 0 };
    Some(after(Case { traffic, ending, fates: &fates, index }, &label.value, limit_ns).map(|nanos| nanos as f64))
}

pub(crate) fn after(case: Case<'_>, label: &str, limit_ns: u64) -> Result<u64, String> {
    let faults = case.ending.faults;
    let fault = faults.iter().find(|fault| fault.label == label).ok_or("the fault did not happen")?;
    let next_ns = faults.iter().map(|it| it.start_ns).filter(|it| *it > fault.start_ns).min().unwrap_or(u64::MAX);
    let during = fault.start_ns..fault.end_ns.min(next_ns).max(fault.start_ns + SECOND);
    let is_reader = case.fetches.of(case.index).next().is_some();
    let until_ns = if is_reader { of_reader(case, &during) } else { of_writer(case, &during) }?;
    let took_ns = until_ns.saturating_sub(fault.start_ns);
    match case.instances.behind_ns(fault.start_ns, until_ns.max(during.start + SECOND)) {
        behind_ns @ 1.. if took_ns.saturating_add(behind_ns) > limit_ns => Err(format!(
            "{}, but the machine was busy: the cluster fell {} behind",
            duration(took_ns),
            duration(behind_ns)
        )),
        _ => Ok(took_ns),
    }
}

/// What takes longer than this is late.
fn late_after(usual_ns: u64) -> u64 {
    usual_ns + usual_ns.max(SECOND / 2)
}

/// When the last record was committed that the fault has made late.
fn of_reader(case: Case<'_>, during: &Range<u64>) -> Result<u64, String> {
    // For each partition: when each record became visible, and when a commit passed it.
    let mut partitions: Vec<Vec<(u64, Option<u64>)>> = Vec::new();
    for (log, share) in case.traffic.groups.of(case.index).flat_map(|(_, group)| &group.shares) {
        let commits = case.effective(share);
        let Some((first_ns, _)) = commits.first() else { continue };
        let mut later = commits.iter().peekable();
        let records = case.visible(*log).filter(|record| record.write.at_ns >= *first_ns).map(|record| {
            while later.next_if(|(_, commit)| commit.offset <= record.offset).is_some() {}
            (record.write.at_ns, later.peek().map(|(at_ns, _)| *at_ns))
        });
        partitions.push(records.collect());
    }
    let before = during.start.saturating_sub(BEFORE)..during.start;
    let delays = partitions
        .iter()
        .flatten()
        .filter_map(|(at_ns, done_ns)| Some(done_ns.filter(|it| before.contains(it))?.saturating_sub(*at_ns)));
    let late_ns = late_after(delays.max().ok_or("it committed too little before the fault to show what is usual")?);
    let mut until_ns = 0;
    for (at_ns, done_ns) in partitions.iter().flat_map(|records| {
        let is_late = |(at_ns, done_ns): &&(u64, Option<u64>)| done_ns.is_some_and(|it| it > at_ns + late_ns);
        records.iter().take_while(move |record| record.0 < during.end || is_late(record))
    }) {
        let done_ns = done_ns.ok_or("it had not committed the records of that time when the run ended")?;
        until_ns = if done_ns > at_ns + late_ns { until_ns.max(done_ns) } else { until_ns };
    }
    Ok(until_ns)
}

/// When the last pause between the acknowledgements of a partition ended that the fault has made long.
fn of_writer(case: Case<'_>, during: &Range<u64>) -> Result<u64, String> {
    let mut partitions: BTreeMap<LogId, Vec<u64>> = BTreeMap::new();
    case.own_sends().for_each(|send| partitions.entry(send.log).or_default().extend(send.done_ns()));
    partitions.values_mut().for_each(|times| times.sort_unstable());
    let last_ns = partitions.values().filter_map(|times| times.last()).max().copied().unwrap_or(0);
    let before = during.start.saturating_sub(BEFORE)..during.start;
    let pauses = || partitions.values().flat_map(|times| times.windows(2));
    let usual_ns = pauses().filter(|two| before.contains(&two[1])).map(|two| two[1] - two[0]).max();
    let late_ns = late_after(usual_ns.ok_or("it wrote too little before the fault to show what is usual")?);
    let is_long = |from_ns: u64, to_ns: u64| from_ns < during.end && to_ns > during.start && to_ns - from_ns > late_ns;
    let is_left = |times: &Vec<u64>| times.last().is_some_and(|it| before.start <= *it && is_long(*it, last_ns));
    if last_ns < during.start + SECOND || partitions.values().any(is_left) {
        return Err("it had not written to all its partitions again when the run ended".to_owned());
    }
    Ok(pauses().filter(|two| is_long(two[0], two[1])).map(|two| two[1]).max().unwrap_or(0))
}
