//! Decides which cases share a run, and what the result of a run says about each of them.

use program_cases::{Needs, needs};
use report::{CaseEnd, CaseRow, Contention};
use scenario::{Case, PROGRAM_CHECKS, RequestFault};
use search::sweep::record::Record;
use search::sweep::verdict::SweepVerdict;
use serde::Serialize;

/// The cases of the first runs. Later runs get a few more than earlier ones have begun; the rest wait for another run.
const FIRST_PACK: usize = 6;
/// The cases of a run are at most so far apart in the list.
const STRIDE_MAX: usize = 6;
/// When so many cases have broken a rule alone, further ones are not repeated.
const CONFIRMED_MAX: usize = 2;
/// A case that gives no verdict is run so often, the last time alone.
const ATTEMPTS: u32 = 2;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Failed,
    /// A guarantee was violated during this case, in a run that had others too.
    Unconfirmed,
    NoVerdict,
    Passed,
    NoEffect,
    NotTried,
}

pub struct Entry {
    pub case: Case,
    pub outcome: Outcome,
    /// The index of the run that the outcome is from.
    pub run: Option<usize>,
    /// Whether the program worked again only after a restart.
    pub was_restarted: bool,
    is_waiting: bool,
    /// Its runs without a verdict.
    attempts: u32,
}

/// The cases of one run.
pub struct Pack {
    /// Indexes of entries.
    pub entries: Vec<usize>,
    /// How many runs were active with it at its start, and how many were allowed.
    active: usize,
    at_once: usize,
}

pub struct Run {
    /// That of its scenario.
    pub name: String,
    pub record: Record,
}

impl Run {
    /// The rule that a program has broken in it. A broken check of the cluster says nothing about the program.
    pub fn broken_rule(&self) -> Option<String> {
        let is_of_program = PROGRAM_CHECKS.iter().any(|check| check.slug == self.record.signature());
        if self.record.verdict == SweepVerdict::Fail && is_of_program {
            Some(self.record.fingerprint()?.rule)
        } else {
            None
        }
    }

    pub fn rows(&self) -> &[CaseRow] {
        self.record.line.as_ref().map_or(&[], |line| &line.cases)
    }

    /// The row of the case during which the guarantee was violated. A check at the end does not tell that.
    fn suspect(&self) -> Option<usize> {
        let line = self.record.line.as_ref()?;
        let last = line.cases.len().checked_sub(1)?;
        if line.symptoms.iter().any(|symptom| symptom.check == "exit-code") {
            None
        } else if line.signature == "stalled" && line.cases[last].end == CaseEnd::NotRecovered {
            Some(last)
        } else {
            let violation_ns = line.program_breach_ns?;
            Some(line.cases.iter().rposition(|row| row.start_ns <= violation_ns).unwrap_or(0))
        }
    }
}

pub struct Queue {
    /// The likeliest first.
    pub entries: Vec<Entry>,
    pub runs: Vec<Run>,
    /// How many runs may be active. It falls when they disturb each other.
    pub at_once: usize,
}

impl Queue {
    pub fn new(cases: Vec<Case>, at_once: usize) -> Self {
        let entry = |case| Entry {
            case,
            outcome: Outcome::NotTried,
            run: None,
            was_restarted: false,
            is_waiting: true,
            attempts: 0,
        };
        Self { entries: cases.into_iter().map(entry).collect(), runs: Vec::new(), at_once }
    }

    pub fn run_of(&self, entry: &Entry) -> Option<&Run> {
        self.runs.get(entry.run?)
    }

    /// The cases with this outcome that have broken this rule.
    pub fn that_broke<'a>(&'a self, rule: &'a str, outcome: Outcome) -> impl Iterator<Item = &'a Entry> {
        let has_broken = move |entry: &Entry| self.run_of(entry).and_then(Run::broken_rule).as_deref() == Some(rule);
        self.entries.iter().filter(move |entry| entry.outcome == outcome && has_broken(entry))
    }

    /// The cases of the next run. Without `takes_new` it is only one that has to be repeated.
    pub fn next(&mut self, active: usize, takes_new: bool) -> Option<Pack> {
        if active >= self.at_once {
            return None;
        }
        let waiting = |outcome| {
            let entries = self.entries.iter().enumerate();
            entries.filter(move |(_, it)| it.is_waiting && it.outcome == outcome).map(|(index, _)| index)
        };
        let is_new_find = |index: &usize| {
            let rule = self.run_of(&self.entries[*index]).and_then(Run::broken_rule).unwrap_or_default();
            self.that_broke(&rule, Outcome::Failed).count() < CONFIRMED_MAX
        };
        let needs_of = |index: &usize| needs(self.entries[*index].case);
        let entries = match waiting(Outcome::Unconfirmed).find(is_new_find).or(waiting(Outcome::NoVerdict).next()) {
            Some(again) => vec![again],
            None if takes_new => {
                // The longest case begins early, unless it would keep the others waiting.
                let long = waiting(Outcome::NotTried).find(|index| needs_of(index) == Needs::Time);
                let short = waiting(Outcome::NotTried).find(|index| Some(*index) != long);
                let first = if active >= 3 { long.or(short) } else { short.or(long) }?;
                // Each of the runs that are active together gets some of the likeliest cases.
                let alike = waiting(Outcome::NotTried).filter(|index| needs_of(index) == needs_of(&first));
                alike.step_by(self.at_once.min(STRIDE_MAX)).take(self.pack_size()).collect()
            }
            None => return None,
        };
        for index in &entries {
            self.entries[*index].is_waiting = false;
        }
        Some(Pack { entries, active: active + 1, at_once: self.at_once })
    }

    fn pack_size(&self) -> usize {
        let begun: Vec<usize> = self.runs.iter().map(|run| run.rows().len()).filter(|count| *count > 1).collect();
        begun.iter().sum::<usize>().checked_div(begun.len()).map_or(FIRST_PACK, |mean| mean + 2)
    }

    pub fn add(&mut self, pack: &Pack, run: Run) {
        let has_second = needs(self.entries[pack.entries[0]].case) == Needs::SecondInstance;
        let contention = run.record.line.as_ref().and_then(|line| line.contention);
        if run.record.verdict == SweepVerdict::Inconclusive {
            if contention == Some(Contention::PortInUse) && !has_second {
                self.at_once = 1;
            } else if run.rows().is_empty() && !has_second || contention == Some(Contention::BusyMachine) {
                self.at_once = self.at_once.min(pack.active.div_ceil(2));
            }
        }
        let was_crowded = pack.at_once > self.at_once;
        for (place, index) in pack.entries.iter().enumerate() {
            let entry = &mut self.entries[*index];
            let outcome = match outcome_of(&run, place) {
                // The program cannot run twice.
                Outcome::NoVerdict if has_second && run.rows().is_empty() && !was_crowded => Outcome::NoEffect,
                Outcome::NoVerdict if was_crowded => Outcome::NotTried,
                Outcome::Failed if was_crowded => Outcome::Unconfirmed,
                outcome => outcome,
            };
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
        self.drop_unsent();
    }

    /// If neither a lost nor a late response has met a request, the program does not send it in that state.
    fn drop_unsent(&mut self) {
        let in_vain: Vec<Case> =
            self.entries.iter().filter(|it| it.outcome == Outcome::NoEffect).map(|it| it.case).collect();
        for entry in self.entries.iter_mut().filter(|it| it.is_waiting && it.outcome == Outcome::NotTried) {
            let Case::Request { api, state, .. } = entry.case else { continue };
            if [RequestFault::Lost, RequestFault::Late]
                .iter()
                .all(|&fault| in_vain.contains(&Case::Request { api, fault, state }))
            {
                entry.outcome = Outcome::NoEffect;
                entry.is_waiting = false;
            }
        }
    }
}

/// What a run says about the case at this place of its list.
fn outcome_of(run: &Run, place: usize) -> Outcome {
    let rows = run.rows();
    let Some(row) = rows.get(place) else {
        return if place == 0 { Outcome::NoVerdict } else { Outcome::NotTried };
    };
    let harmless = if row.end.had_effect() { Outcome::Passed } else { Outcome::NoEffect };
    if run.broken_rule().is_some() {
        return match run.suspect() {
            _ if rows.len() == 1 => Outcome::Failed,
            None => Outcome::Unconfirmed,
            Some(suspect) if place == suspect => Outcome::Unconfirmed,
            // A violation may come a little after its cause, and it hides those of later cases.
            Some(suspect) if place + 1 < suspect => harmless,
            Some(_) => Outcome::NotTried,
        };
    }
    let has_one_doubt = rows.last().is_some_and(|last| last.end == CaseEnd::NotRecovered);
    match row.end {
        _ if run.record.verdict == SweepVerdict::Pass => harmless,
        CaseEnd::NoEffect => Outcome::NoEffect,
        _ if has_one_doubt && place + 1 < rows.len() => Outcome::NotTried,
        _ => Outcome::NoVerdict,
    }
}
