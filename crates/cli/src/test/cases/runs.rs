//! Runs the fault cases, as many in parallel as the machine and the time budget allow.

use std::io;
use std::time::Duration;

use collections::{SortedSet, StableSort};
use local_machine::interrupt;
use local_machine::job_limit::JobLimit;
use local_machine::machine::Stopwatch;
use local_machine::pool::{self, Jobs};
use program_cases::{Needs, add_early_kill, add_partition, needs};
use protocol::run_time::nanos;
use report::layout::paragraph;
use scenario::{Allow, Case, Cases, Guarantee, Scenario, Work};
use seed_search::child::{ChildRun, Report, limit_with_programs};
use seed_search::sweep::record;
use wording::counted;

use super::calm::{self, Calm};
use super::conclusion;
use super::queue::{CaseBatch, Entry, MIN_PARALLEL_RUNS, Outcome, Queue, Run};
use crate::arguments::commands::ClockOption;
use crate::arguments::test::TestArguments;
use crate::program_run::state::shares_state;
use crate::shared::named_brokers;
use crate::shared::terminal::Terminal;

/// New cases start only within this share of the budget. The rest is for finishing them and for repeating suspects.
const BUDGET_SHARE_FOR_NEW_CASES: f64 = 0.7;
/// A run starts cases for this long, or for three times its warm-up if that is longer. A violation wastes the later
/// cases of a run, so runs are kept short.
const BATCH_TIME: Duration = Duration::from_secs(30);
/// Without a time limit, a run has this long to begin its cases.
const UNLIMITED_BATCH_TIME: Duration = Duration::from_secs(600);
/// The phase of a long case in simulated time.
const LONG_CASE_TIME: Duration = Duration::from_secs(1_800);

struct Runs<'a> {
    arguments: &'a TestArguments,
    calm: &'a Calm,
    queue: Queue,
    room: JobLimit,
    clock: Stopwatch,
    /// The time budget for all cases. `None` if all cases are to be tried.
    time: Option<Duration>,
    started: usize,
    /// The rules whose violation has been printed.
    announced: SortedSet<String>,
    terminal: &'a mut Terminal,
}

struct Job {
    batch: CaseBatch,
    name: String,
    child: ChildRun,
}

/// Tries cases for about `time`, or all of them if there is no time limit.
pub fn try_all(
    arguments: &TestArguments,
    calm: &Calm,
    cases: Vec<Entry>,
    time: Option<Duration>,
    terminal: &mut Terminal,
) -> io::Result<Queue> {
    let mut arguments = arguments.clone();
    let mut jobs = arguments.parallel_runs().or(shares_state(&calm.scenario).then_some(1));
    if calm.is_in_simulated_time() {
        // Runs in simulated time do not sleep, and do not disturb each other.
        jobs.get_or_insert(pool::jobs(None).max(MIN_PARALLEL_RUNS));
    } else {
        arguments.commands.clock = ClockOption::Wall;
    }

    let arguments = &arguments;
    let room = pool::sleeping_room(jobs);
    let at_once = if room.most == 1 {
        "one run at a time (--jobs)".to_owned()
    } else {
        format!("up to {} runs at a time", room.most)
    };
    if !terminal.is_brief(arguments.verbose) {
        terminal.print_result(&format!("\n{}, {at_once}", counted(cases.len(), "case")));
    }

    let mut queue = Queue::new(cases, room.most);
    queue.prefers_single_cases = time.is_none();
    queue.fails_fast = arguments.fail_fast;
    let mut runs = Runs {
        arguments,
        calm,
        queue,
        room,
        clock: Stopwatch::start(),
        time,
        started: 0,
        announced: SortedSet::new(),
        terminal,
    };
    pool::work_off(&mut runs, &|Job { batch, name, child }| {
        Ok(record::run(&child, false)?.map(|done| (batch, Run { name, record: done.record })))
    })?;
    Ok(runs.queue)
}

impl Jobs for Runs<'_> {
    type Job = Job;
    /// `None` if the user interrupted the run.
    type Done = Option<(CaseBatch, Run)>;

    fn next(&mut self, active: usize) -> io::Result<Option<Job>> {
        let begins_after = self.clock.elapsed() + self.calm.warmup;
        // However short the budget is, the first batch of parallel runs is always started.
        let is_first = self.queue.runs.is_empty() && self.clock.elapsed() < BATCH_TIME;
        let left = self.time.map(|time| time.mul_f64(BUDGET_SHARE_FOR_NEW_CASES).saturating_sub(begins_after));
        let is_late = self.time.is_some_and(|time| begins_after >= time) && !is_first;
        // Runs mostly sleep, so a few fit on a busy machine. The queue lowers their number if they fall behind.
        let has_room = self.time.is_none() && active < MIN_PARALLEL_RUNS || self.room.admits(active);
        if interrupt::is_requested() || is_late || !has_room {
            return Ok(None);
        }

        let Some(batch) = self.queue.next(active, is_first || left != Some(Duration::ZERO)) else { return Ok(None) };
        self.started += 1;
        let scenario = self.scenario(&batch, left);
        let TestArguments { out, seed, .. } = self.arguments;
        let child = ChildRun {
            out: out.clone(),
            sets: named_brokers::sets_of(&scenario),
            // A run that passes must replace the report of an earlier run that failed.
            report: Report::Always,
            commands: Some(self.arguments.child_words()),
            ..ChildRun::new(&calm::save(out, &scenario)?, *seed, limit_with_programs(&scenario))
        };
        Ok(Some(Job { batch, name: scenario.name, child }))
    }

    fn step(&mut self, done: Option<Self::Done>) {
        if let Some(Some((batch, run))) = done {
            let before = self.queue.at_once;
            let why = run.record.why.clone();
            self.queue.add(&batch, run);
            let is_full = !self.terminal.is_brief(self.arguments.verbose);
            if is_full && self.queue.at_once < before {
                self.terminal.print_result(&format!("  reducing parallel runs to {}: {why}", self.queue.at_once));
            }
            for entry in batch.entries.iter().map(|index| &self.queue.entries[*index]) {
                if is_full && entry.outcome == Outcome::Failed
                    || self.arguments.verbose && entry.outcome != Outcome::NotTried
                {
                    self.terminal.print_result(&conclusion::line(&self.queue, entry));
                } else if entry.outcome == Outcome::Failed {
                    for violation in self.queue.run_of(entry).into_iter().flat_map(Run::failures) {
                        if self.announced.insert(violation.rule.clone()) {
                            let line = format!("found {} in {}: {}", violation.check, entry.name(), violation.claim);
                            self.terminal.error(&paragraph("", &line));
                        }
                    }
                }
            }
        }
        let total = self.queue.entries.len();
        let tried = total - self.queue.count(Outcome::NotTried);
        let failed = self.queue.count(Outcome::Failed);
        let seconds = self.clock.elapsed().as_secs();
        self.terminal.progress(&format!("  {tried} of {total} cases tried, {failed} failed, {seconds}s elapsed"));
    }
}

impl Runs<'_> {
    /// The scenario of a run with the cases of `batch`. `left` is the remaining time in which cases may start.
    fn scenario(&self, batch: &CaseBatch, left: Option<Duration>) -> Scenario {
        let cases: Vec<Case> = batch.entries.iter().map(|index| self.queue.entries[*index].case).collect();
        let first = &self.queue.entries[batch.entries[0]];
        let mut scenario = self.calm.scenario.clone();
        let mut program = self.calm.program().clone();
        if let Some(name) = &first.program {
            // Cases target the first service of a scenario.
            scenario.programs.stable_sort_by_key(|it| it.name.value != *name);
            program.clone_from(&scenario.programs[0]);
        }

        scenario.name = match cases[..] {
            [_] => first.name().to_lowercase(),
            _ => format!("cases-{}", self.started),
        };
        "Does the program keep its guarantees in these fault cases?".clone_into(&mut scenario.about);
        let mut length = left.map_or(UNLIMITED_BATCH_TIME, |left| left.min(BATCH_TIME.max(3 * self.calm.warmup)));
        match needs(cases[0]) {
            Needs::Nothing => {}
            Needs::EarlyKill => add_early_kill(&mut scenario, &program),
            Needs::AddedPartition => {
                let row = self.calm.programs.iter().find(|row| row.name == program.name.value);
                add_partition(&mut scenario, &program, row.map(|row| row.activity.clone()).unwrap_or_default());
            }
            Needs::Time if self.calm.is_in_simulated_time() => length = LONG_CASE_TIME,
            Needs::Time => length = self.time.map_or(length, |time| (time / 2).max(BATCH_TIME)),
            Needs::SecondInstance => {
                for own in scenario.programs.iter_mut().filter(|it| it.name == program.name) {
                    own.instances = own.instances.max(2);
                }
            }
            Needs::AbortedInputs => {
                for load in scenario.loads.iter_mut().filter(|load| matches!(load.work, Work::Produce(_))) {
                    load.options.transaction = 3;
                    load.options.aborts = 300_000;
                }
                let reads_all = self.calm.activity.reads.iter().any(|read| !read.is_read_committed);
                if reads_all && !program.promises.contains(&Guarantee::ExactlyOnce) {
                    let why = "it reads uncommitted records, and its real inputs may have no transactions".to_owned();
                    scenario.expect.allow.push(Allow { what: "output-unfounded".to_owned(), why });
                }
            }
        }

        for phase in scenario.phases.iter_mut().filter(|phase| phase.pacing.cases.is_some()) {
            phase.pacing.cases = Some(Cases::Named(cases.clone()));
            phase.length = nanos(Duration::from_secs(length.as_secs().max(1)));
        }
        scenario
    }
}
