//! Runs one seed of a sweep, and what is kept of it.

use std::io;

use report::{Fingerprint, rules, times};
use serde::{Deserialize, Serialize};

use super::verdict::SweepVerdict;
use crate::child::{ChildOutcome, ChildRun};
use crate::divergence::{self, Divergence};
use crate::run_summary::RunSummary;

/// What is kept of a run. Every report of a sweep is made of these.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Record {
    pub seed: u64,
    /// Counts the runs of its seed, if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub turn: Option<u32>,
    pub verdict: SweepVerdict,
    /// Why the run did not pass, in one line.
    pub why: String,
    /// The command that repeats the run.
    pub command: String,
    /// Whether there were two runs, to compare their traces.
    pub compared: bool,
    /// Only in journals of earlier releases: whether `--corpus` had changed the plan of the seed.
    #[serde(default)]
    pub mutated: bool,
    /// `None` if the sweep leaves out what runs cost.
    pub wall_ms: Option<u64>,
    /// `None` if the run printed no result.
    pub line: Option<RunSummary>,
}

impl Record {
    /// The record of a run in this process.
    pub fn of(line: RunSummary, verdict: SweepVerdict, turn: Option<u32>, wall_s: f64) -> Self {
        let RunSummary { seed, why, command, .. } = line.clone();
        let wall_ms = Some((wall_s * 1e3).round() as u64);
        Self { seed, turn, verdict, why, command, compared: false, mutated: false, wall_ms, line: Some(line) }
    }

    /// Its place among the runs of a scenario.
    pub const fn key(&self) -> (u64, Option<u32>) {
        (self.seed, self.turn)
    }

    /// The broken check or the missed SLO.
    pub fn signature(&self) -> &str {
        match (self.verdict, &self.line) {
            (SweepVerdict::Hung | SweepVerdict::Nondeterministic, _) => self.verdict.name(),
            (_, Some(line)) => &line.signature,
            (_, None) => "no result",
        }
    }

    /// `None` if the run has passed. In a journal of an earlier release its rule is `unnamed`.
    pub fn fingerprint(&self) -> Option<Fingerprint> {
        let rule = match (self.verdict, &self.line) {
            (SweepVerdict::Pass, _) => return None,
            (SweepVerdict::Hung, _) => rules::HUNG,
            (SweepVerdict::Nondeterministic, _) => rules::NONDETERMINISTIC,
            (SweepVerdict::Bug, Some(RunSummary { fingerprint: Some(own), .. }))
                if own.rule == rules::BROKEN_CONSISTENCY_CHECK.name =>
            {
                rules::BROKEN_CONSISTENCY_CHECK
            }
            (SweepVerdict::Bug, _) | (_, None) => rules::NO_RESULT,
            (_, Some(RunSummary { fingerprint: Some(own), .. })) => return Some(own.clone()),
            (_, Some(_)) => return Some(Fingerprint::from("unnamed".to_owned())),
        };
        Some(Fingerprint::of_rule(rule))
    }

    /// Those of all its symptoms, the earliest first, and then those of the rules that followed within a check.
    pub fn fingerprints(&self) -> impl Iterator<Item = &Fingerprint> {
        let symptoms = self.line.iter().flat_map(|line| &line.symptoms);
        let later = self.line.iter().flat_map(|line| &line.later_rules);
        symptoms.filter_map(|symptom| symptom.fingerprint.as_ref()).chain(later)
    }

    /// Whether it has the time and the memory of the run.
    pub(super) const fn has_cost(&self) -> bool {
        self.wall_ms.is_some()
    }

    /// Leaves out what differs between two runs of a seed.
    pub(crate) fn forget_cost(&mut self) {
        self.wall_ms = None;
        if let Some(line) = &mut self.line {
            line.cpu_s = 0.0;
            line.peak_bytes = 0;
        }
    }
}

/// What a run is called in a line.
pub fn title((seed, turn): (u64, Option<u32>)) -> String {
    turn.map_or(format!("seed {seed}"), |turn| format!("seed {seed} run {turn}"))
}

/// A run that has ended.
pub struct Done {
    pub record: Record,
    /// How the second run differed, if it did.
    pub divergence: Option<Divergence>,
    /// Why its folder could not be written, if that failed.
    pub unwritten: Option<String>,
}

/// Runs a seed once or twice. `None` if the user ended it.
pub fn run(child: &ChildRun, twice: bool) -> io::Result<Option<Done>> {
    // An empty window reports all checkpoints and no events.
    let outcome = ChildRun { window: twice.then_some(0..0), ..child.clone() }.run()?;
    if outcome.dropped {
        return Ok(None);
    }
    let divergence = match &outcome.line {
        Some(line) if twice => {
            let other = child.again().recording(0..0).run()?;
            if other.dropped {
                return Ok(None);
            }
            compare(child, line, other)?
        }
        _ => None,
    };
    let (why, command) = match (&outcome.line, &divergence) {
        _ if outcome.hung => {
            (format!("timed out after {} and was killed", times::short(outcome.wall)), child.command())
        }
        (_, Some(divergence)) => (divergence.short(), format!("{} --twice", child.command())),
        (Some(line), None) => (line.why.clone(), line.command.clone()),
        (None, None) => (outcome.last_line.clone(), child.command()),
    };
    let unwritten = outcome.write_error().map(str::to_owned);
    let record = Record {
        seed: child.seed,
        turn: child.turn,
        verdict: if divergence.is_some() { SweepVerdict::Nondeterministic } else { SweepVerdict::of(&outcome) },
        why,
        command,
        mutated: false,
        compared: twice && outcome.line.is_some(),
        wall_ms: Some((outcome.wall.as_secs_f64() * 1e3).round() as u64),
        line: outcome.line.map(|line| RunSummary { checkpoints: Vec::new(), ..line }),
    };
    Ok(Some(Done { record, divergence, unwritten }))
}

/// Returns the first difference between two runs of a seed, if there is one.
fn compare(child: &ChildRun, line: &RunSummary, other: ChildOutcome) -> io::Result<Option<Divergence>> {
    Ok(match &other.line {
        _ if other.hung => None,
        Some(other) if other.trace != line.trace => Some(divergence::find(child, line, other)?),
        Some(_) => None,
        // If only one of two runs ends, they differ.
        None => Some(Divergence::Ended { last_line: other.last_line }),
    })
}
