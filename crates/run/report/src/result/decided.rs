//! The parts of a run together with the verdict that follows from them.

use std::ops::Deref;

use crate::result::anchors::Anchors;
use crate::result::mechanism::MechanismRow;
use crate::result::origins::LatencyOrigins;
use crate::result::parts::RunParts;
use crate::result::program_clock::ProgramClock;
use crate::result::programs::Contention;
use crate::result::rows::{CheckOutcome, SloVerdict};
use crate::text::command::{command_options, shell_word};
use crate::verdict::decision;
use crate::verdict::reason::{Verdict, VerdictReason, VerdictReasons};

/// Everything that is known of a run. It is serialized as a [`crate::StoredResult`].
///
/// The [`RunParts`] can be read as fields, as in `result.measurements.outages`, but not assigned. To change them, call
/// [`Self::revised`], which decides the verdict again. So the verdict always matches the parts.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct RunResult {
    parts: RunParts,
    verdict: Verdict,
    why: VerdictReasons,
    pub notes: RunNotes,
}

/// Information that is only reported. The verdict never depends on it, so callers may change it freely.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct RunNotes {
    /// The command-line options that raise resource limits, which are needed to repeat the run at the same size.
    pub limit_options: Vec<String>,
    /// The clock of the user's programs. `None` unless `simctl test` has started programs.
    pub clock: Option<ProgramClock>,
    pub contention: Option<Contention>,
    /// The causes of the missed SLOs or, if none was missed, of any harm. Empty until the crate `explain` fills it.
    pub mechanisms: Vec<MechanismRow>,
    /// For a reduced run: whether the timeline or a window gave each record its latency. It is not stored.
    pub origins: LatencyOrigins,
    /// The name of each probe (a counted rare branch in the code), with the number of times that it was reached.
    pub sometimes: Vec<(String, u64)>,
    /// Only for a simulated run. It is not stored.
    pub anchors: Anchors,
}

impl Deref for RunResult {
    type Target = RunParts;

    fn deref(&self) -> &RunParts {
        &self.parts
    }
}

/// Lets this crate's tests change a hand-built result in place, without deciding the verdict again.
#[cfg(test)]
impl std::ops::DerefMut for RunResult {
    fn deref_mut(&mut self) -> &mut RunParts {
        &mut self.parts
    }
}

impl RunResult {
    /// Decides the verdict of these parts.
    pub(crate) fn decide(parts: RunParts) -> Self {
        let why = decision::find_reasons(&parts);
        Self { parts, verdict: why.verdict(), why, notes: RunNotes::default() }
    }

    /// Replaces the parts with those that `revise` returns, and decides the verdict again. The notes are kept.
    #[must_use]
    pub fn revised(self, revise: impl FnOnce(RunParts) -> RunParts) -> Self {
        Self { notes: self.notes, ..Self::decide(revise(self.parts)) }
    }

    /// Adds a finding that was made after the run, such as a second run with a different trace, and decides again.
    #[must_use]
    pub fn with_finding(self, finding: VerdictReason) -> Self {
        self.revised(|mut parts| {
            parts.evaluation.other.push(finding);
            parts
        })
    }

    /// Marks the run as interrupted, and removes the conclusions that need a complete run: SLO verdicts and missing
    /// work. The metrics and any violations are kept.
    #[must_use]
    pub fn interrupted(self) -> Self {
        const WHY: &str = "the run was interrupted";

        self.revised(|mut parts| {
            parts.findings.was_interrupted = true;
            for row in &mut parts.findings.checks {
                if let CheckOutcome::NothingToJudge { why } = &mut row.outcome {
                    WHY.clone_into(why);
                }
            }

            for row in &mut parts.evaluation.slo {
                row.verdict = SloVerdict::NotJudged;
                row.why = Some(format!("not judged: {WHY}"));
            }
            parts.evaluation.idle.clear();
            parts
        })
    }

    pub const fn verdict(&self) -> Verdict {
        self.verdict
    }

    /// The reasons for the verdict.
    pub const fn why(&self) -> &VerdictReasons {
        &self.why
    }

    /// Whether a coordinator removed committed offsets because of their age.
    pub fn has_expired_offsets(&self) -> bool {
        self.notes.sometimes.iter().any(|(probe, hits)| probe == "offsets_expired" && *hits > 0)
    }

    /// The command that repeats the run.
    pub fn command(&self) -> String {
        let identity = &self.identity;
        let mut options = command_options(&identity.sets, identity.plant.as_deref());
        options.extend(self.notes.limit_options.iter().map(|option| format!(" {option}")));
        let run = format!("{} --seed {}{options}", shell_word(&identity.path), identity.seed);

        if let Some(real) = &identity.real {
            return format!("simctl run {run}{}", real.options);
        }
        match &identity.command_places {
            Some(_) if identity.is_served => format!("simctl serve --control {run}"),
            Some(places) => format!("simctl test {run}{places}"),
            None if self.findings.was_interrupted => format!("simctl run {run}"),
            None => format!("simctl run {run} --expect trace:{:.8}", identity.trace_hash),
        }
    }

    /// How the run was scaled, and where its metrics come from. `None` for an ordinary run at full size.
    pub fn scale_sentence(&self) -> Option<String> {
        let reduction = &self.measurements.reduction;
        if reduction.failed_window.is_some() {
            return Some(reduction.caption());
        }

        let scale = &self.identity.scale;
        let factors = scale.sentence()?;
        Some(if scale.is_reduced() { format!("{factors}; {}", reduction.caption()) } else { factors })
    }

    /// Whether the first violation was found by a check of the user's programs.
    pub fn blames_program(&self) -> bool {
        self.verdict == Verdict::Safety && self.findings.violation().is_some_and(|(check, _)| check.is_of_programs())
    }

    /// Whether the run has a violation or a crash that is the cluster's fault, and not the fault of a user's program.
    pub(crate) fn blames_cluster(&self) -> bool {
        let findings = &self.findings;
        let is_program = |host| findings.programs.iter().any(|program| program.hosts.contains(host));
        let has_panicked = findings.violation().is_none() && findings.crashes.iter().any(|it| is_program(&it.host));
        self.verdict == Verdict::Safety && !self.blames_program() && !has_panicked
    }
}
