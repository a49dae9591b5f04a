//! What a run on a real cluster leaves, and its result.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use audit::event::Stamped;
use check::{CHECKS, Findings, Judgement};
use history::counts::Counts;
use history::{History, Run, SendOutcome};
use protocol::TopicPartition;
use report::conclusion::{self, Course};
use report::measure::Logs;
use report::{CheckOutcome, CheckRow, EventCount, Excuse, RunResult, WorkRow, check_rows};
use runtime::lock;
use scenario::Scenario;

use super::seen::{Seen, VISIBLE_GOALS};
use super::share::Share;
use super::target::Real;
use player::Played;

/// What is known of the records of a run.
pub(super) enum Records {
    Each {
        run: Box<Run<'static>>,
        /// The sends without an outcome.
        pending: u64,
        /// Whether the run came to its end, with the read-back.
        is_read: bool,
        /// Where the leader epochs began, if a record was sent with acks=1.
        epoch_starts: Option<BTreeMap<TopicPartition, Vec<u64>>>,
    },
    /// Those of the generator, with what its checks have found.
    Counted(Box<Counts>, Findings),
}

pub struct Finished {
    records: Records,
    played: Played,
    seen: Seen,
    /// By partition of the history: since when its topic is deleted.
    deleted_ns: Vec<Option<u64>>,
    work_stopped_ns: Option<u64>,
    loads_ended_ns: u64,
    ended_ns: u64,
    cpu_ns: [u64; 2],
}

/// What a result does not have.
#[derive(Default)]
#[non_exhaustive]
pub struct Evidence {
    /// What clients saw of the cluster.
    pub milestones: Vec<Stamped>,
    /// What the black-box checks have read, with what they found.
    pub judged: Option<(Run<'static>, Findings)>,
    /// Of a run with the generator: what can be added to those of other shards.
    pub share: Option<Share>,
    /// The CPU time of all nodes and of the clients in the measured phases.
    pub cpu_ns: [u64; 2],
    /// Why the run is not what its plan says.
    pub misses: Vec<String>,
}

impl Finished {
    pub(super) fn of(mut target: Real<'_>, records: Records) -> Self {
        let ended_ns = target.env.mono().0;
        let mut loads_ended_ns = target.recorder.ended_ns().unwrap_or(ended_ns);
        if let Records::Each { run, .. } = &records {
            // A client on another thread may have begun a send in the same moment.
            let last = run.history.sends.iter().map(|send| send.intended_ns + 1).max();
            loads_ended_ns = loads_ended_ns.max(last.unwrap_or(0));
        }
        // A real clock goes on between the end of one phase and the beginning of the next.
        let mut next_ns = loads_ended_ns;
        for window in target.timeline.windows.iter_mut().skip(1).rev() {
            window.end_ns = std::mem::replace(&mut next_ns, window.start_ns);
        }
        if let [setup, first, ..] = &mut target.timeline.windows[..] {
            first.start_ns = setup.end_ns;
        }
        Self {
            records,
            played: target.timeline.finish(),
            seen: std::mem::take(&mut lock(&target.seen)),
            deleted_ns: target.recorder.deleted_ns(),
            work_stopped_ns: target.recorder.work_stopped_ns(),
            loads_ended_ns,
            ended_ns,
            cpu_ns: target.acting.cpu_ns,
        }
    }

    /// Judges and measures the run, and writes both into a result.
    pub fn conclude(self, plan: &Scenario, result: &mut RunResult) -> Evidence {
        let origin_ns = self.played.windows[0].end_ns;
        let goals = plan.expect.reach.iter().filter(|goal| VISIBLE_GOALS.contains(&goal.kind));
        result.reached = goals.map(|goal| self.seen.reached(goal, origin_ns)).collect();
        result.happened = self.seen.counts(origin_ns, self.loads_ended_ns).into_iter().map(EventCount::from).collect();
        result.virtual_ns = self.ended_ns;
        for (of, cpu_ns) in ["nodes", "clients"].into_iter().zip(self.cpu_ns).filter(|(_, cpu_ns)| *cpu_ns > 0) {
            let mut row = WorkRow::default();
            (row.of, row.kind, row.cpu_ns) = (of, "all", cpu_ns);
            result.usage.work.push(row);
        }

        let setup = self.seen.setup(plan);
        let course = Course {
            scenario: plan,
            setup: &setup,
            windows: &self.played.windows,
            faults: &self.played.faults,
            active_controllers: &self.seen.active_controllers,
            elections: &self.seen.elections,
            candidacies: &[],
            milestones: &self.seen.milestones,
            gauges: self.seen.gauges.over_time(),
            end_ns: self.loads_ended_ns,
        };
        let mut misses = self.played.inconclusive_reasons.clone();
        let mut evidence = Evidence { cpu_ns: self.cpu_ns, misses: misses.clone(), ..Evidence::default() };
        match self.records {
            Records::Each { run, pending, is_read, epoch_starts } => {
                let mut findings = if is_read { check::judge(&run) } else { Findings::default() };
                epoch_starts.iter().for_each(|starts| check::runs::judge_acks_one(&run, starts, &mut findings));
                misses.extend(load::refusals::find(&run.history));
                add_checks(result, plan, &findings, course.milestones, &mut misses);
                let mut logs = logs(&run, &self.seen, &self.deleted_ns);
                logs.work_stopped_ns = self.work_stopped_ns;
                let mut history = Cow::Borrowed(&*run.history);
                if history.gone.contains(&true) {
                    history.to_mut().name();
                }
                let records = conclusion::Records {
                    history: &history,
                    read_back: &run.read_back,
                    logs: &logs,
                    pending,
                    // Clients do not see every reason for which a consumer passes a record.
                    is_sound: false,
                    ramps: self.played.ramps,
                    recoveries: Vec::new(),
                };
                course.conclude(result, records, misses);
                evidence.judged = Some((*run, findings));
            }
            Records::Counted(counts, findings) => {
                add_checks(result, plan, &findings, course.milestones, &mut misses);
                course.conclude_counted(result, &counts, misses.clone());
                evidence.share = Some(Share::of(result, &course, *counts, misses));
            }
        }
        Evidence { milestones: self.seen.milestones, ..evidence }
    }
}

fn logs(run: &Run<'_>, seen: &Seen, deleted_ns: &[Option<u64>]) -> Logs {
    let mut logs = Logs::of(&run.history, &run.read_back);
    for (index, (partition, deleted_ns)) in run.history.partitions.iter().zip(deleted_ns).enumerate() {
        let starts = seen.starts.get(partition).map_or(&[][..], Vec::as_slice);
        logs.add_seen(index, starts, run.setup.compacted(partition).is_some(), *deleted_ns);
    }
    // Only in such a log is a missing record a lost one.
    let is_whole = |partition: &TopicPartition| {
        let is_read = run.read_back.partitions.get(partition).is_some_and(|read| read.incomplete.is_none());
        is_read && run.setup.compacted(partition).is_none() && !run.setup.is_transacted(partition)
    };
    let elections =
        |partition| seen.new_epochs.get(partition).filter(|_| is_whole(partition)).cloned().unwrap_or_default();
    logs.add_elections(&run.history, &Vec::from_iter(run.history.partitions.iter().map(elections)));
    logs
}

/// Gives a result the row of each check that concerns its plan. What they could not judge goes into `misses`.
fn add_checks(
    result: &mut RunResult,
    plan: &Scenario,
    findings: &Findings,
    events: &[Stamped],
    misses: &mut Vec<String>,
) {
    let safety = &plan.expect.safety;
    let is_named = |slug: &str| safety.iter().any(|wanted| wanted == slug);
    let concerns = |id: &str| {
        (plan.groups().next().is_some() || !id.starts_with("C-GRP-"))
            && (plan.transacting().next().is_some() || !check::transactions::is_of_transactions(id))
    };
    let mut found = findings.checks.clone();
    found.retain(|it| concerns(it.id) || is_named(it.slug) || matches!(it.judgement, Judgement::Violated(_)));
    result.checks = check_rows(found, events, safety, &result.allowed);
    for check in CHECKS.iter().filter(|check| findings.checks.iter().all(|it| it.id != check.id)) {
        if concerns(check.id) || is_named(check.slug) {
            let outcome =
                CheckOutcome::NotJudged { why: "what the clients of this run saw does not decide it".to_owned() };
            result.checks.push(CheckRow { id: check.id.to_owned(), slug: check.slug.to_owned(), outcome });
        }
    }
    for &(slug, items, why) in &findings.excused {
        if report::is_wanted(safety, slug) {
            result.excused.push(Excuse::new(slug, items, why));
        }
    }
    misses.extend(findings.unread.first().map(|partition| format!("{partition} could not be read back")));
}

/// The times without any acknowledgement in which a record that was sent waited for one.
pub(crate) fn gaps(history: &History) -> Vec<Range<u64>> {
    let acknowledged = history.sends.iter().filter(|send| matches!(send.outcome, SendOutcome::Ok(_)));
    let mut times: Vec<(u64, u64)> = acknowledged.map(|send| (send.done_ns, send.sent_ns)).collect();
    times.sort_unstable();
    let mut first_sent_ns = u64::MAX;
    let mut gaps = Vec::new();
    for pair in times.windows(2).rev() {
        first_sent_ns = first_sent_ns.min(pair[1].1);
        gaps.push(first_sent_ns.max(pair[0].0)..pair[1].0);
    }
    gaps.retain(|gap| !gap.is_empty());
    gaps.reverse();
    gaps
}
