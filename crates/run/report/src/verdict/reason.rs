//! The verdict of a run, and the reasons for it.

use std::fmt;

use serde::{Deserialize, Serialize};
use wording::counted;

use crate::text::format::duration;

/// The overall outcome of a run, from the best to the worst. [`Self::Nondeterminism`] needs a second run or an expected
/// trace hash, which the command line supplies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// All checks passed, and all SLOs were met.
    Pass,
    /// The run proves too little. For example, nothing was checked, a load did no work, or an SLO had no samples.
    #[default]
    Inconclusive,
    /// No guarantee was violated, but an SLO was missed.
    Slo,
    /// A guarantee was violated, or a process crashed.
    Safety,
    /// The same seed produced a different trace.
    Nondeterminism,
    /// `simctl` itself failed, or its metrics failed a consistency check.
    Bug,
}

impl Verdict {
    /// The exit code of `simctl run`.
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Pass => 0,
            Self::Safety => 1,
            Self::Slo => 3,
            Self::Inconclusive => 4,
            Self::Nondeterminism => 5,
            Self::Bug => 70,
        }
    }

    /// The first word of the verdict in reports.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Pass => "PASS",
            Self::Inconclusive => "INCONCLUSIVE",
            _ => "FAIL",
        }
    }
}

/// One reason for a verdict. Its texts are only for display. The manual's list is generated from these comments.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum VerdictReason {
    /// FAIL: The metrics failed a consistency check, which is a bug in `simctl`.
    InconsistentMetrics(Vec<String>),
    /// FAIL: The trace hash differs from the hash given with `--expect`.
    UnexpectedTrace { actual: String, expected: String },
    /// FAIL: The second run of `--twice` produced a different trace.
    SecondRunDiverged(String),
    /// FAIL: Checks found violations that the scenario does not allow.
    Violations(usize),
    /// FAIL: Processes panicked, or exited although no fault explains the exit.
    Crashes(usize),
    /// FAIL: The user's code panicked in a Rust test.
    TestPanicked { host: String },
    /// FAIL: SLOs were missed.
    SlosMissed(usize),
    /// INCONCLUSIVE: SLOs had no samples.
    SlosNotChecked { first: String, count: usize },
    /// INCONCLUSIVE: Neither the scaled timeline nor a full-size window can decide an SLO.
    SloFinerThanScale(String),
    /// INCONCLUSIVE: A full-size window fell behind, although the scaled timeline kept up.
    OverloadedAtFullSize(String),
    /// INCONCLUSIVE: Events listed in `reach` did not happen.
    GoalsNotReached { count: usize, total: usize },
    /// INCONCLUSIVE: No check had anything to check, and no SLO was met.
    NothingChecked,
    /// INCONCLUSIVE: Checks could not decide on items that may be violations, such as missing records.
    ItemsNotChecked { checks: Vec<String>, why: String },
    /// INCONCLUSIVE: Most acknowledged records could not be checked for loss. Records that retention or compaction
    /// removed do not count.
    DurabilityNotChecked { unchecked: u64, total: u64, why: String },
    /// INCONCLUSIVE: The run did not go as planned. For example, a program never connected.
    Obstacle(String),
    /// INCONCLUSIVE: The load generator could not offer the planned rate, so a missed SLO proves nothing.
    GeneratorLimited(String),
    /// INCONCLUSIVE: A workload or a program did no work, or a hand-written fault had no effect.
    MissingWork(String),
    /// INCONCLUSIVE: Fewer records were acknowledged than offered while no fault was active.
    Shortfall(String),
    /// INCONCLUSIVE: Ctrl-C stopped the run.
    Interrupted { after_ns: u64 },
    /// INCONCLUSIVE: Ctrl-C stopped the second run of `--twice`.
    SecondRunInterrupted,
    /// PASS: A shortfall is acceptable, because an SLO was met or because a ramp or a quota caused it.
    AcceptedShortfall(String),
    /// PASS: The scenario has no SLO, so the metrics may have any value.
    NoSlo { remarks: Vec<String> },
    /// PASS: The cluster did not recover, which the scenario or its fault budget allows.
    AllowedStuck { classes: Vec<String> },
}

impl VerdictReason {
    /// The best verdict that a run with this reason can have.
    pub(crate) const fn verdict(&self) -> Verdict {
        match self {
            Self::InconsistentMetrics(_) => Verdict::Bug,
            Self::UnexpectedTrace { .. } | Self::SecondRunDiverged(_) => Verdict::Nondeterminism,
            Self::Violations(_) | Self::Crashes(_) | Self::TestPanicked { .. } => Verdict::Safety,
            Self::SlosMissed(_) => Verdict::Slo,
            Self::AcceptedShortfall(_) | Self::NoSlo { .. } | Self::AllowedStuck { .. } => Verdict::Pass,
            _ => Verdict::Inconclusive,
        }
    }
}

impl fmt::Display for VerdictReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const NO_SLO: &str = "invariants only: no SLO was set";

        match self {
            Self::InconsistentMetrics(failures) => f.write_str(&failures.join("; ")),
            Self::UnexpectedTrace { actual, expected } => {
                write!(
                    f,
                    "expected trace hash {expected}…, got {actual}…: \
                     the build or scenario differs, or the run is not deterministic"
                )
            }
            Self::Violations(count) => write!(f, "{} violated", counted(*count, "invariant")),
            Self::Crashes(1) => f.write_str("1 process crashed"),
            Self::Crashes(count) => write!(f, "{count} processes crashed"),
            Self::TestPanicked { host } => write!(f, "{host} panicked"),
            Self::SlosMissed(count) => write!(f, "{} missed", counted(*count, "SLO")),
            Self::SlosNotChecked { first, count: 1 } => write!(f, "1 SLO could not be checked: `{first}`"),
            Self::SlosNotChecked { first, count } => {
                write!(f, "{count} SLOs could not be checked: `{first}` and {} more", count - 1)
            }
            Self::SloFinerThanScale(slo) => write!(f, "the scale is too coarse for the SLO `{slo}`"),
            Self::GoalsNotReached { count, total } => {
                write!(f, "{count} of {total} required events (`reach`) did not happen")
            }
            Self::NothingChecked => f.write_str("nothing was checked"),
            Self::ItemsNotChecked { checks, why } => write!(f, "{} not checked: {why}", checks.join(", ")),
            Self::DurabilityNotChecked { unchecked, total, why } => {
                write!(f, "{unchecked} of {total} acknowledged records were not checked for loss: {why}")
            }
            Self::Interrupted { after_ns } => write!(f, "interrupted after {} of simulated time", duration(*after_ns)),
            Self::SecondRunInterrupted => f.write_str("the second run of --twice was interrupted"),
            Self::NoSlo { remarks } if remarks.is_empty() => f.write_str(NO_SLO),
            Self::NoSlo { remarks } => write!(f, "{NO_SLO} ({})", remarks.join(", ")),
            Self::AllowedStuck { classes } => write!(f, "the cluster stayed stuck: {} (allowed)", classes.join(", ")),
            Self::SecondRunDiverged(text)
            | Self::OverloadedAtFullSize(text)
            | Self::Obstacle(text)
            | Self::GeneratorLimited(text)
            | Self::MissingWork(text)
            | Self::Shortfall(text)
            | Self::AcceptedShortfall(text) => f.write_str(text),
        }
    }
}

/// All reasons for a verdict, in the order in which they are printed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct VerdictReasons(pub(crate) Vec<VerdictReason>);

impl VerdictReasons {
    /// The verdict of the most severe reason, or a pass if there is no reason.
    pub(crate) fn verdict(&self) -> Verdict {
        self.0.iter().map(VerdictReason::verdict).max().unwrap_or(Verdict::Pass)
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether only missing work keeps the run from passing.
    pub fn lacks_only_work(&self) -> bool {
        let mut blocking = self.0.iter().filter(|reason| reason.verdict() != Verdict::Pass);
        self.verdict() != Verdict::Pass && blocking.all(|reason| matches!(reason, VerdictReason::MissingWork(_)))
    }

    /// The value of `why` in `result.json`: phrases that form a sentence when joined with spaces.
    pub(crate) fn phrases(&self) -> Vec<String> {
        let mut phrases = Vec::new();
        for (index, reason) in self.0.iter().enumerate() {
            phrases.push(match (reason, self.0.get(index + 1)) {
                (VerdictReason::Interrupted { .. }, _) if index > 0 => format!("({reason})"),
                (_, None | Some(VerdictReason::Interrupted { .. })) => reason.to_string(),
                _ => format!("{reason},"),
            });
        }
        phrases
    }
}

impl fmt::Display for VerdictReasons {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.phrases().join(" "))
    }
}
