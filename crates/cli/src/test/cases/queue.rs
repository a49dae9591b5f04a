//! Decides which fault cases share a run, and what the result of a run says about each of its cases.
//!
//! Several cases run one after another in the same run, to save the program's start-up time. If such a run violates a
//! rule, the suspected case is repeated alone to confirm that it is the cause.

use program_cases::{Needs, needs};
use report::{CaseEnd, CaseRow, Contention};
use scenario::{Case, PROGRAM_CHECKS, RequestFault};
use seed_search::program_findings::ProgramViolation;
use seed_search::sweep::record::Record;
use seed_search::sweep::verdict::SweepVerdict;
use serde::Serialize;

/// The number of cases in each of the first runs. Later runs get a few more cases than earlier runs had time to start.
const FIRST_BATCH_SIZE: usize = 6;
/// A run takes every n-th waiting case, where n is the number of parallel runs but at most this.
const STRIDE_MAX: usize = 6;
/// Once this many cases have violated a rule on their own, further suspects for that rule are not repeated.
const CONFIRMED_MAX: usize = 2;
/// A case without a verdict gets this many runs. In the last of them it runs alone.
const ATTEMPTS: u32 = 2;
/// With this many parallel runs, a separate run for each case is as fast as shared runs and their repetitions.
pub(crate) const MIN_PARALLEL_RUNS: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The case violated a rule in a run of its own.
    Failed,
    /// The case is suspected of a violation in a run that had other cases too.
    Unconfirmed,
    NoVerdict,
    Passed,
    /// The faults of the case did not affect the program.
    NoEffect,
    NotTried,
}

/// One fault case in the queue, with what is known about it so far.
pub struct Entry {
    pub case: Case,
    /// The program that the case targets, unless that is the first one.
    pub program: Option<String>,
    /// Whether the case is one of the core cases, which every test tries first.
    pub is_core: bool,
    pub outcome: Outcome,
    /// The index of the run that gave the outcome.
    pub run: Option<usize>,
    /// Whether the program worked again only after a restart.
    pub was_restarted: bool,
    /// Whether a violation that the scenario allows occurred during the case.
    pub has_allowed_violation: bool,
    /// Whether an unconfirmed case did no harm when it was repeated alone.
    pub has_passed_alone: bool,
    /// Whether a violation is known to have occurred during the case.
    is_suspect: bool,
    /// Whether another case's violation has hidden the result of this one. It then runs alone, so that a bug which
    /// many cases show does not repeat them all.
    was_hidden: bool,
    /// Whether the case still needs a run.
    is_waiting: bool,
    /// The number of the case's runs that had no verdict.
    attempts: u32,
}

impl Entry {
    pub const fn new(case: Case, program: Option<String>) -> Self {
        Self {
            case,
            program,
            is_core: false,
            outcome: Outcome::NotTried,
            run: None,
            was_restarted: false,
            has_allowed_violation: false,
            has_passed_alone: false,
            is_suspect: false,
            was_hidden: false,
            is_waiting: true,
            attempts: 0,
        }
    }

    pub fn name(&self) -> String {
        match &self.program {
            Some(program) => format!("{program}-{}", self.case),
            None => self.case.to_string(),
        }
    }

    fn can_share_run(&self, other: &Self) -> bool {
        let are_alike =
            needs(self.case) == needs(other.case) && self.program == other.program && self.is_core == other.is_core;
        are_alike && (self.case == other.case || !self.was_hidden && !other.was_hidden)
    }
}

/// The cases of one run.
pub struct CaseBatch {
    /// Indexes into [`Queue::entries`].
    pub entries: Vec<usize>,
    /// The number of active runs when this run started, including itself, and the limit on active runs at that time.
    active: usize,
    at_once: usize,
}

/// A finished run of one or more cases.
pub struct Run {
    /// The name of the run's scenario.
    pub name: String,
    pub record: Record,
}

impl Run {
    /// The rule that the program violated in this run. A violation by the cluster says nothing about the program, so it
    /// does not count.
    pub fn violated_rule(&self) -> Option<String> {
        let is_of_program = PROGRAM_CHECKS.iter().any(|check| check.slug == self.record.signature());
        if self.record.verdict == SweepVerdict::Fail && is_of_program {
            Some(self.record.fingerprint()?.rule)
        } else {
            None
        }
    }

    /// The cases that the run started, in order.
    pub fn rows(&self) -> &[CaseRow] {
        self.record.line.as_ref().map_or(&[], |line| &line.cases)
    }

    /// The program's violations, including those that the scenario allows.
    pub fn violations(&self) -> &[ProgramViolation] {
        self.record.line.as_ref().map_or(&[], |line| &line.program_findings.violations)
    }

    /// The violations that fail the run.
    pub fn failures(&self) -> impl Iterator<Item = &ProgramViolation> {
        let has_failed = self.violated_rule().is_some();
        self.violations().iter().filter(move |violation| has_failed && !violation.is_allowed)
    }

    /// The index in [`Self::rows`] of the case during which a violation occurred. `None` if the violation has no time,
    /// like an exit code that is checked at the end.
    fn suspect(&self, violation: &ProgramViolation) -> Option<usize> {
        let rows = self.rows();
        let last = rows.len().checked_sub(1)?;
        if violation.check == "exit-code" {
            None
        } else if violation.check == "stalled" && rows[last].end == CaseEnd::NotRecovered {
            Some(last)
        } else {
            let violation_ns = violation.at_ns?;
            Some(rows.iter().rposition(|row| row.start_ns <= violation_ns).unwrap_or(0))
        }
    }
}

pub struct Queue {
    /// The cases, with those first that are most likely to find a bug.
    pub entries: Vec<Entry>,
    pub runs: Vec<Run>,
    /// The limit on parallel runs. It is lowered when runs disturb each other.
    pub at_once: usize,
    /// Whether each case gets its own run while there is room, so that timing does not decide which cases meet.
    pub prefers_single_cases: bool,
    /// Whether no run starts once a case has failed.
    pub fails_fast: bool,
    /// Notes for the user about the cases that were not selected.
    pub notes: Vec<String>,
}

impl Queue {
    pub const fn new(entries: Vec<Entry>, at_once: usize) -> Self {
        Self { entries, runs: Vec::new(), at_once, prefers_single_cases: false, fails_fast: false, notes: Vec::new() }
    }

    pub(crate) fn run_of(&self, entry: &Entry) -> Option<&Run> {
        self.runs.get(entry.run?)
    }

    /// Why a case has had no effect. Its run may not even have started, as when a second instance gets no port.
    pub(crate) fn why_without_effect(&self, entry: &Entry) -> Option<&str> {
        if entry.outcome != Outcome::NoEffect {
            return None;
        }
        let run = self.run_of(entry)?;
        let row = run.rows().iter().find(|row| row.name == entry.case.to_string() && !row.why.is_empty());
        Some(row.map_or(&run.record.why, |row| &row.why))
    }

    /// The cases with this outcome whose run violated this rule.
    pub(crate) fn violators_of<'a>(&'a self, rule: &'a str, outcome: Outcome) -> impl Iterator<Item = &'a Entry> {
        let has_broken =
            move |entry: &Entry| self.run_of(entry).is_some_and(|run| run.failures().any(|it| it.rule == rule));
        self.entries.iter().filter(move |entry| entry.outcome == outcome && has_broken(entry))
    }

    /// Chooses the cases of the next run while `active` runs are in progress. A case that must be repeated comes first,
    /// and runs alone. Untried cases are chosen only if `takes_new` is set.
    pub fn next(&mut self, active: usize, takes_new: bool) -> Option<CaseBatch> {
        if active >= self.at_once || self.has_found_enough() {
            return None;
        }

        let waiting = |outcome| {
            let entries = self.entries.iter().enumerate();
            entries.filter(move |(_, it)| it.is_waiting && it.outcome == outcome).map(|(index, _)| index)
        };
        let is_new_find = |index: &usize| {
            let mut failures = self.run_of(&self.entries[*index]).into_iter().flat_map(Run::failures);
            failures.any(|it| self.violators_of(&it.rule, Outcome::Failed).count() < CONFIRMED_MAX)
        };
        let needs_of = |index: &usize| needs(self.entries[*index].case);

        let entries = match waiting(Outcome::Unconfirmed).find(is_new_find).or(waiting(Outcome::NoVerdict).next()) {
            Some(again) => vec![again],
            None if takes_new => {
                // A long case should start early, but only once other runs are active, so that it does not block the
                // short cases.
                let long = waiting(Outcome::NotTried).find(|index| needs_of(index) == Needs::Time);
                let short = waiting(Outcome::NotTried).find(|index| Some(*index) != long);
                let first = if active >= 3 { long.or(short) } else { short.or(long) }?;
                // Skip cases in between, so that each of the parallel runs gets some of the most promising cases.
                let alike =
                    waiting(Outcome::NotTried).filter(|index| self.entries[*index].can_share_run(&self.entries[first]));
                alike.step_by(self.at_once.min(STRIDE_MAX)).take(self.batch_size()).collect()
            }
            None => return None,
        };

        for index in &entries {
            self.entries[*index].is_waiting = false;
        }
        Some(CaseBatch { entries, active: active + 1, at_once: self.at_once })
    }

    pub(crate) fn has_found_enough(&self) -> bool {
        self.fails_fast && self.count(Outcome::Failed) > 0
    }

    /// The number of cases with this outcome.
    pub fn count(&self, outcome: Outcome) -> usize {
        self.entries.iter().filter(|entry| entry.outcome == outcome).count()
    }

    fn batch_size(&self) -> usize {
        if self.prefers_single_cases && self.at_once >= MIN_PARALLEL_RUNS {
            return 1;
        }
        let begun: Vec<usize> = self.runs.iter().map(|run| run.rows().len()).filter(|count| *count > 1).collect();
        begun.iter().sum::<usize>().checked_div(begun.len()).map_or(FIRST_BATCH_SIZE, |mean| mean + 2)
    }

    /// Records a finished run, and updates the outcome of each case in `batch`.
    pub fn add(&mut self, batch: &CaseBatch, run: Run) {
        let needs_second_instance = needs(self.entries[batch.entries[0]].case) == Needs::SecondInstance;
        let contention = run.record.line.as_ref().and_then(|line| line.contention);
        let is_machine_busy = contention == Some(Contention::BusyMachine);

        // Parallel runs may have disturbed this run. In that case, allow fewer of them from now on.
        if run.record.verdict == SweepVerdict::Inconclusive {
            if contention == Some(Contention::PortInUse) && !needs_second_instance {
                self.at_once = 1;
            } else if run.rows().is_empty() && !needs_second_instance || is_machine_busy {
                self.at_once = self.at_once.min(batch.active.div_ceil(2));
            }
        }

        // A run that started under a higher limit may have been disturbed, so its bad results are not final.
        let was_disturbed = batch.at_once > self.at_once;
        for (place, index) in batch.entries.iter().enumerate() {
            let entry = &mut self.entries[*index];
            let outcome = match outcome_of(&run, place) {
                // A core case must not be dismissed just because the machine was busy.
                Outcome::NoEffect | Outcome::NoVerdict if entry.is_core && is_machine_busy => {
                    if was_disturbed {
                        Outcome::NotTried
                    } else {
                        Outcome::NoVerdict
                    }
                }
                // The run never started, so the program probably cannot have a second instance.
                Outcome::NoVerdict if needs_second_instance && run.rows().is_empty() && !was_disturbed => {
                    Outcome::NoEffect
                }
                Outcome::NoVerdict if was_disturbed => Outcome::NotTried,
                Outcome::Failed if was_disturbed => Outcome::Unconfirmed,
                outcome => outcome,
            };
            // A repetition without a violation does not cancel the violation that was already seen.
            if entry.is_suspect && matches!(outcome, Outcome::Passed | Outcome::NoEffect) {
                entry.outcome = Outcome::Unconfirmed;
                entry.has_passed_alone = true;
                continue;
            }

            for violation in run.violations() {
                let suspect = run.suspect(violation);
                if violation.is_allowed {
                    entry.has_allowed_violation |= suspect.is_none_or(|suspect| suspect == place);
                } else {
                    entry.is_suspect |= outcome == Outcome::Unconfirmed && suspect == Some(place);
                }
            }

            entry.was_hidden |=
                outcome == Outcome::NotTried && place < run.rows().len() && run.violated_rule().is_some();
            entry.attempts += u32::from(outcome == Outcome::NoVerdict);
            entry.is_waiting = match outcome {
                Outcome::NotTried | Outcome::Unconfirmed => true,
                Outcome::NoVerdict => entry.attempts < ATTEMPTS,
                Outcome::Failed | Outcome::Passed | Outcome::NoEffect => false,
            };
            if outcome != Outcome::NotTried {
                entry.outcome = outcome;
                entry.run = Some(self.runs.len());
                entry.was_restarted = run.rows().get(place).is_some_and(|row| row.end == CaseEnd::Restarted);
            }
        }
        self.runs.push(run);
        self.skip_unsent_requests();
    }

    /// Skips the remaining faults of a request if neither its lost nor its late response had an effect. The program
    /// evidently does not send that request in that state.
    fn skip_unsent_requests(&mut self) {
        let without_effect = self.entries.iter().filter(|entry| entry.outcome == Outcome::NoEffect);
        let without_effect = Vec::from_iter(without_effect.map(|entry| (entry.case, entry.program.clone())));
        for entry in self.entries.iter_mut().filter(|it| it.is_waiting && it.outcome == Outcome::NotTried) {
            let Case::Request { api, state, .. } = entry.case else { continue };
            let had_no_effect =
                |fault| without_effect.contains(&(Case::Request { api, fault, state }, entry.program.clone()));
            if had_no_effect(RequestFault::Lost) && had_no_effect(RequestFault::Late) {
                entry.outcome = Outcome::NoEffect;
                entry.is_waiting = false;
            }
        }
    }
}

/// The outcome of the case at position `place` in the run's list of cases.
fn outcome_of(run: &Run, place: usize) -> Outcome {
    let rows = run.rows();
    let Some(row) = rows.get(place) else {
        return if place == 0 { Outcome::NoVerdict } else { Outcome::NotTried };
    };
    let harmless = if row.end.had_effect() { Outcome::Passed } else { Outcome::NoEffect };

    if run.violated_rule().is_some() {
        let suspects: Option<Vec<usize>> = run.failures().map(|violation| run.suspect(violation)).collect();
        return match suspects {
            _ if rows.len() == 1 => Outcome::Failed,
            None => Outcome::Unconfirmed,
            Some(suspects) if suspects.contains(&place) => Outcome::Unconfirmed,
            // A violation may appear a little after its cause, and it hides violations of later cases. So only cases at
            // least two positions before the first suspect are cleared.
            Some(suspects) if suspects.iter().min() > Some(&(place + 1)) => harmless,
            Some(_) => Outcome::NotTried,
        };
    }

    let has_stalled_last = rows.last().is_some_and(|last| last.end == CaseEnd::NotRecovered);
    match row.end {
        _ if run.record.verdict == SweepVerdict::Pass => harmless,
        CaseEnd::NoEffect => Outcome::NoEffect,
        _ if has_stalled_last && place + 1 < rows.len() => Outcome::NotTried,
        _ => Outcome::NoVerdict,
    }
}
