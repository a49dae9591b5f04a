//! The rows of a result's tables.

use history::topics::named;
use history::{Loss, Stuck, StuckClass};
use history_checks::clue::Clue;
use scenario::timers::Bound;
use serde::{Deserialize, Serialize};

/// The build of `simctl` that made the run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Build {
    pub version: String,
    /// The commit, followed by `+` if files were changed; empty if it is unknown.
    pub commit: String,
    /// `debug` or `release`.
    pub profile: String,
}

/// The outcome of one invariant check.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CheckRow {
    /// The check's id, such as `C-ACK`.
    pub id: String,
    /// The check's name in scenarios and reports, such as `acked-durable`.
    pub slug: String,
    #[serde(flatten)]
    pub outcome: CheckOutcome,
}

impl CheckRow {
    /// Whether the check is about a user's program, and not about the cluster.
    pub fn is_of_programs(&self) -> bool {
        scenario::PROGRAM_CHECKS.iter().any(|check| check.id == self.id)
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub enum CheckOutcome {
    /// The guarantee held for all checked items.
    Held {
        /// The number of checked items.
        judged: u64,
        /// What the items are, such as `acknowledged records`.
        unit: String,
    },
    Violated(Box<ViolationRow>),
    /// The run had no items for this check.
    NothingToJudge {
        why: String,
    },
    /// The scenario did not ask for the check, or it cannot be evaluated here.
    NotJudged {
        why: String,
    },
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ViolationRow {
    /// For example "an acknowledged record is gone".
    pub claim: String,
    /// The name of the violated rule. `None` in results of earlier releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// Labelled lines.
    pub evidence: Vec<(String, String)>,
    /// They are not stored, because failure timelines are only built from a run in memory.
    #[serde(skip)]
    pub clues: Vec<Clue>,
    /// How many items violated the guarantee.
    pub count: u64,
    /// The id of the first event that violated the guarantee.
    pub first_wrong: Option<u64>,
    /// Whether the scenario allows the violation.
    pub allowed: bool,
    /// The failure timeline: the events around the first violation, in order of time.
    pub story: Vec<StoryRow>,
    /// The source location of the violated rule. Empty in a result of the first release.
    #[serde(default)]
    pub site: String,
    /// The partition of the first violation, if it has one.
    pub partition: Option<String>,
    /// The time of the first violation, if it is known.
    pub at_ns: Option<u64>,
}

/// One event in the failure timeline of a violation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoryRow {
    pub at_ns: u64,
    pub host: String,
    pub text: String,
    /// Whether this is the first violation.
    pub first_wrong: bool,
    /// The id of the event; 0 if the line is not about an event of the trace.
    #[serde(default)]
    pub id: u64,
    /// Whether the check named this event as evidence. The other events were added as context.
    #[serde(default)]
    pub by_check: bool,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct SloRow {
    /// As written in the scenario.
    pub expr: String,
    /// The formatted value, or `-` without samples.
    pub value: String,
    /// The formatted limit.
    pub limit: String,
    pub op: String,
    /// The value in the unit of the metric: ns, operations per second, or a count.
    pub value_raw: Option<f64>,
    /// The limit in the same unit.
    pub limit_raw: Option<f64>,
    /// The distance to the limit as a share of the limit; positive if the SLO is met.
    pub margin: Option<f64>,
    /// The number of samples.
    pub samples: u64,
    pub verdict: SloVerdict,
    /// Why the SLO was missed or not checked. For `outage`, the observed causes of the longest outage.
    pub why: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SloVerdict {
    Met,
    Missed,
    /// The SLO was missed, which the scenario allows.
    Allowed,
    /// There was nothing to measure, or only a lower bound below the limit.
    NoSamples,
    /// A guarantee was violated, so SLOs have no meaning.
    NotJudged,
}

/// An event that must happen for the run to pass: one entry of the scenario's `reach`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReachRow {
    /// As written in the scenario.
    pub what: String,
    /// How often it happened.
    pub times: u64,
    /// When it first happened.
    pub first_ns: Option<u64>,
}

/// A process that panicked or exited, without being killed by a fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Crash {
    pub kind: CrashKind,
    pub at_ns: u64,
    pub host: String,
    /// The last message of the process.
    pub message: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CrashKind {
    /// The message has the form `LABEL: TASK: TEXT at FILE:LINE`.
    Panic,
    /// The process exited by itself.
    Exit,
    /// The cluster did not form.
    NoCluster,
}

/// The recovery of the core: a subset of the hosts that is healed first, while all other hosts are frozen in their
/// faults.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CoreRow {
    pub hosts: Vec<String>,
    /// Each other host with its state: how it was frozen, or the state that it already had.
    pub rest: Vec<(String, String)>,
    /// The hosts of the core that got an empty disk, because their disk was corrupted.
    pub replaced: Vec<String>,
    /// When the core was healed: after the last disk was replaced.
    pub healed_ns: u64,
    /// How long the recovery took; `None` if the core did not recover.
    pub took_ns: Option<u64>,
    /// How long the recovery may take.
    #[serde(deserialize_with = "crate::result::bound::read")]
    pub bound: Bound,
}

/// A partition, or the cluster, that did not recover in time.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StuckRow {
    /// Which recovery failed.
    pub phase: RecoveryPhase,
    /// `None` means the cluster.
    pub partition: Option<String>,
    /// The kind of cause: `no quorum`, `no eligible leader`, `rotten data`, `overload` or `bug`. See
    /// [`Self::class_given`].
    pub class: String,
    /// Whether the fault budget or the scenario allows it.
    pub allowed: bool,
    /// The reason in a sentence.
    pub why: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecoveryPhase {
    /// Only the hosts of the core are healed.
    Core,
    /// All hosts are healed at the end of the run.
    End,
}

impl StuckRow {
    /// The class to report. Without a violated check there is no evidence of a bug, so `bug` becomes `no cause was
    /// seen`.
    #[doc(hidden)]
    pub fn class_given(&self, has_broken_check: bool) -> &str {
        if self.class == StuckClass::Bug.to_string() && !has_broken_check { "no cause was seen" } else { &self.class }
    }
}

impl From<&Stuck> for StuckRow {
    fn from(stuck: &Stuck) -> Self {
        Self {
            phase: if stuck.in_core { RecoveryPhase::Core } else { RecoveryPhase::End },
            partition: stuck.partition.as_ref().map(ToString::to_string),
            class: stuck.class.to_string(),
            allowed: stuck.allowed,
            why: stuck.why.clone(),
        }
    }
}

/// A fault of a random plan that was left out.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SkippedRow {
    pub label: String,
    /// What it would have done, with the hosts: `power_off b2`.
    pub what: String,
    pub at_ns: u64,
    /// `budget`, `concurrent`, `nobody` or `event`.
    pub reason: String,
    /// The reason in a sentence.
    pub why: String,
}

/// Records that were lost in a power failure.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LossRow {
    pub node: i32,
    pub partition: String,
    /// The first lost offset.
    pub from: i64,
    /// The end of the log before the failure.
    pub to: i64,
    /// When the log was opened again.
    pub at_ns: u64,
}

impl From<&Loss> for LossRow {
    fn from(loss: &Loss) -> Self {
        Self {
            node: loss.node.0,
            partition: named(&loss.partition).to_string(),
            from: loss.from.0,
            to: loss.to.0,
            at_ns: loss.at_ns,
        }
    }
}

/// How often a kind of event, such as `isr_shrunk`, happened between the start of the first phase and the end of the
/// last.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EventCount {
    pub event: &'static str,
    pub times: u64,
}

impl From<(&'static str, u64)> for EventCount {
    fn from((event, times): (&'static str, u64)) -> Self {
        Self { event, times }
    }
}

/// The violations that the scenario does not allow, each with its check.
pub(crate) fn forbidden_violations(checks: &[CheckRow]) -> impl Iterator<Item = (&CheckRow, &ViolationRow)> {
    checks.iter().filter_map(|check| match &check.outcome {
        CheckOutcome::Violated(violation) if !violation.allowed => Some((check, &**violation)),
        _ => None,
    })
}

/// The violation that a report shows first. Violations that may be consequences of others come last: a faulty quorum
/// leaves disks that disagree (`C-DISK`), and any violation may leave a cluster that makes no progress (`C-LIVE`).
pub(crate) fn first_violation(checks: &[CheckRow]) -> Option<(&CheckRow, &ViolationRow)> {
    forbidden_violations(checks).min_by_key(|(check, _)| match check.id.as_str() {
        "C-DISK" => 1,
        "C-LIVE" => 2,
        _ => 0,
    })
}

/// The real time and memory that a run took. Unlike the result, these differ between runs with the same seed.
#[derive(Clone, PartialEq, Debug, Default, Serialize)]
pub struct Cost {
    pub wall_s: f64,
    /// User and system time.
    pub cpu_s: f64,
    /// The peak of memory in use.
    pub peak_bytes: u64,
}
