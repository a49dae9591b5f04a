//! The result of a run, and its rows.

pub(crate) mod bound;
pub(crate) mod exemption;
pub(crate) mod idle;
pub(crate) mod kafka_risks;
pub(crate) mod loss_events;
pub(crate) mod mechanism;
pub(crate) mod not_checked;
pub(crate) mod program_clock;
pub(crate) mod programs;
pub(crate) mod real_target;
pub(crate) mod reduction;
pub(crate) mod simulation_mode;
pub(crate) mod step_rank;

use std::collections::BTreeMap;

use collections::SortedMap;
use history::exchanges::Exchanges;
use history::topics::named;
use history::{Loss, Stuck, StuckClass};
use scenario::timers::Bound;
use serde::{Deserialize, Serialize};

use crate::measure::benchmark::BenchmarkMetrics;
use crate::measure::circumstances::{AcksRow, Conditions, OutageRow, OverloadRow};
use crate::measure::operations::Operations;
use crate::measure::scale::Scale;
use crate::measure::shortfall::Shortfall;
use crate::measure::usage::Usage;
use crate::measure::users::UserRow;
use crate::measure::{Delivery, Measured, PhaseDelivery, PhaseRow, Window};
use crate::metrics::amount::Amounts;
use crate::result::exemption::Exemption;
use crate::result::idle::IdleRow;
use crate::result::kafka_risks::KafkaRisk;
use crate::result::loss_events::LossEventRow;
use crate::result::not_checked::NotChecked;
use crate::result::program_clock::ProgramClock;
use crate::result::programs::{Contention, ProgramRow};
use crate::result::real_target::RealTarget;
use crate::result::reduction::Reduction;
use crate::result::simulation_mode::SimulationMode;
use crate::text::command::{command_options, shell_word};
use crate::verdict::fingerprint::Mark;
use crate::verdict::reason::{Verdict, VerdictReason, VerdictReasons};
use check::{Reason, ReasonKind};

/// The program that ran.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Build {
    pub version: String,
    /// The commit, followed by `+` if files were changed; empty if it is unknown.
    pub commit: String,
    /// `debug` or `release`.
    pub profile: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CheckRow {
    /// `C-ACK`.
    pub id: String,
    /// `acked-durable`.
    pub slug: String,
    #[serde(flatten)]
    pub outcome: CheckOutcome,
}

impl CheckRow {
    /// Whether it checks a program, and not the cluster.
    pub fn is_of_programs(&self) -> bool {
        scenario::PROGRAM_CHECKS.iter().any(|check| check.id == self.id)
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "kebab-case")]
pub enum CheckOutcome {
    /// The guarantee held for all checked items.
    Held {
        judged: u64,
        /// What the items are.
        unit: String,
    },
    Violated(Box<ViolationRow>),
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
    /// Labelled lines. One of them holds the [name of the rule](Self::rule_name).
    #[serde(flatten, with = "crate::stored::evidence")]
    pub evidence: Vec<(String, String)>,
    /// How many items violated the guarantee.
    pub count: u64,
    /// The id of the first wrong event.
    pub first_wrong: Option<u64>,
    /// Whether the scenario allows the violation.
    pub allowed: bool,
    /// In order of time.
    pub story: Vec<StoryRow>,
    /// The place of the check's rule in the sources; empty in a result of the first release.
    #[serde(default)]
    pub site: String,
    /// The partition of the first violation, if it has one.
    pub partition: Option<String>,
    /// The time of the first violation, if it is known.
    pub at_ns: Option<u64>,
}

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
    /// Whether the check itself names the line. The others are what happened around it.
    #[serde(default)]
    pub by_check: bool,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct SloRow {
    /// As written in the scenario.
    pub expr: String,
    /// The value for people; `-` without samples.
    pub value: String,
    /// The limit for people.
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
    /// Why the SLO was missed or not evaluated; for `outage`, what was seen during the longest one.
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

/// One line of `reach`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReachRow {
    /// As written in the scenario.
    pub what: String,
    /// How often it happened.
    pub times: u64,
    /// When it first happened.
    pub first_ns: Option<u64>,
}

/// A process that ended by itself.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Crash {
    pub at_ns: u64,
    pub host: String,
    /// The last message of the process.
    pub message: String,
}

impl Crash {
    #[doc(hidden)]
    pub fn of_kind(self, kind: CrashKind) -> ProcessCrash {
        ProcessCrash { kind, at_ns: self.at_ns, host: self.host, message: self.message }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum CrashKind {
    /// The message has the form `LABEL: TASK: TEXT at FILE:LINE`.
    Panic,
    /// The process exited, and no fault explains why.
    Exit,
    /// The cluster did not form.
    NoCluster,
}

/// A [`Crash`] with its kind, for which the released type has no field.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ProcessCrash {
    pub kind: CrashKind,
    pub at_ns: u64,
    pub host: String,
    pub message: String,
}

impl ProcessCrash {
    pub(crate) fn row(&self) -> Crash {
        Crash { at_ns: self.at_ns, host: self.host.clone(), message: self.message.clone() }
    }
}

/// How the core recovered while all other hosts were frozen.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CoreRow {
    pub hosts: Vec<String>,
    /// All other hosts, and what became of them: how they were frozen, or what they were before.
    pub rest: Vec<(String, String)>,
    /// Hosts of the core that got an empty disk, since bytes on their disk had changed.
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
    /// `core` or `end`.
    pub phase: String,
    /// `None` means the cluster.
    pub partition: Option<String>,
    /// `no quorum`, `no eligible leader`, `rotten data`, `overload`, `no cause was seen`, or with a broken check `bug`.
    pub class: String,
    /// Whether the fault budget or the scenario allows it.
    pub allowed: bool,
    /// The reason in a sentence.
    pub why: String,
}

impl StuckRow {
    /// The class that a run may name. Only a broken check shows a bug.
    #[doc(hidden)]
    pub fn class_given(&self, has_broken_check: bool) -> &str {
        if self.class == StuckClass::Bug.to_string() && !has_broken_check { "no cause was seen" } else { &self.class }
    }
}

impl From<&Stuck> for StuckRow {
    fn from(stuck: &Stuck) -> Self {
        Self {
            phase: if stuck.in_core { "core" } else { "end" }.to_owned(),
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

/// How often an event that `reach` can name happened from the first phase to the last.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct EventCount {
    pub event: &'static str,
    pub times: u64,
}

impl From<(&'static str, u64)> for EventCount {
    fn from((event, times): (&'static str, u64)) -> Self {
        Self { event, times }
    }
}

/// Everything that is known of a run. It begins as [`crate::conclusion::blank`], and is serialized as a
/// [`crate::StoredResult`].
#[derive(Clone, PartialEq, Debug, Default)]
#[non_exhaustive]
pub struct RunResult {
    // Identity: what ran, and where.
    /// The version of this format.
    pub schema_version: u32,
    /// The scenario's name.
    pub scenario: String,
    /// The scenario's `about`.
    pub about: String,
    /// The path of the scenario's file, as given.
    pub path: String,
    /// The values of `--set`.
    pub sets: Vec<String>,
    /// The injected bug, if there is one.
    pub plant: Option<String>,
    pub seed: u64,
    /// `sim`, `local` or `kafka`.
    pub target: String,
    /// The name of the hardware profile.
    pub hardware: String,
    pub build: Build,
    /// 32 hexadecimal digits; empty for a run on real brokers.
    pub trace_hash: String,
    /// The fault budget.
    pub keep: String,
    /// What may be missed, by `allow`.
    pub allowed: Vec<String>,
    /// Timeouts and hardware.
    pub conditions: Conditions,
    /// Whose behaviour and CPU prices the metrics have; `None` without a simulated cluster.
    pub whose: Option<SimulationMode>,
    /// What a record, a byte and a broker of the run stand for. The metrics are multiplied by it already.
    pub scale: Scale,
    pub reduction: Reduction,
    /// The raised limits that the command needs to repeat the run at its size.
    pub limit_options: Vec<String>,
    /// See [`crate::command_places`].
    pub command_places: Option<String>,
    /// `None` unless `simctl test` has started programs.
    pub clock: Option<ProgramClock>,
    /// Whether it is a run of `simctl serve --control`.
    pub is_served: bool,
    /// The themes that the seed has drawn.
    pub themes: Vec<String>,
    /// `None` for a simulated run.
    pub real: Option<RealTarget>,

    // Measurements.
    /// How long the run took in the world's time.
    pub virtual_ns: u64,
    /// The number of events in the world.
    pub events: u64,
    /// Acknowledged Produce requests, as the clients count them.
    pub produce_requests: u64,
    /// Requests that brokers and controllers answered.
    pub requests: u64,
    pub windows: Vec<Window>,
    pub measured: Measured,
    /// What became of the records on their way to the consumers, in all phases.
    pub delivery: Delivery,
    /// The longest unavailability that the configuration explains.
    pub bound: Option<Bound>,
    /// Times in which partitions were unavailable, and the causes.
    pub outages: Vec<OutageRow>,
    /// Whether more was offered than the cluster could handle.
    pub overload: Option<OverloadRow>,
    /// A period without faults in which too few records were acknowledged, and the cause.
    pub(crate) shortfall: Option<Shortfall>,
    /// What became of records with acks=0 or acks=1.
    pub acks: Vec<AcksRow>,
    pub usage: Usage,
    pub happened: Vec<EventCount>,
    /// Every probe, with the number of times that it was reached.
    pub sometimes: Vec<(String, u64)>,
    /// The users that logins, ACLs or quotas have held up.
    pub users: Vec<UserRow>,
    /// How the requests of the loads and programs have ended; `None` if that was not recorded.
    pub exchanges: Option<Exchanges>,
    pub operations: Operations,
    /// Of a workload of the OpenMessaging Benchmark. They have a file of their own.
    pub(crate) benchmark: Option<BenchmarkMetrics>,

    // Findings.
    pub checks: Vec<CheckRow>,
    /// The most important first. Empty until the run is explained for its report.
    pub mechanisms: Vec<mechanism::MechanismRow>,
    pub slo: Vec<SloRow>,
    /// The values that were computed with the SLOs. The stored result adds the metrics that follow from the tables.
    pub(crate) slo_metrics: Amounts,
    pub reached: Vec<ReachRow>,
    /// By the slug of a broken check: what had happened to the subject of its first violation.
    pub marks: SortedMap<String, Mark>,
    /// Processes that panicked or gave up.
    pub crashes: Vec<ProcessCrash>,
    /// Processes that stopped because a fault of their disk required it, or that had to give up their registration.
    pub stops: Vec<Crash>,
    /// Faults of a random plan that were left out.
    pub skipped: Vec<SkippedRow>,
    /// The core, if the scenario heals a core first.
    pub core: Option<CoreRow>,
    /// What did not recover in time.
    pub stuck: Vec<StuckRow>,
    /// Records that were lost in power failures.
    pub losses: Vec<LossRow>,
    /// Where partitions lost committed records, as the run allows; `None` if that was not observed.
    pub borders: Option<Vec<LossEventRow>>,
    /// Where Apache Kafka would have done worse, the most serious first. They do not change the verdict.
    pub kafka_risks: Vec<KafkaRisk>,
    pub excused: Vec<Exemption>,
    /// The items that are gone or differ because Kafka does that on purpose: by compaction, deletion or expiry.
    pub by_design: Vec<Exemption>,
    /// The items about which a check cannot know, or for which the target was not seen to make its guarantee.
    pub not_judged: Vec<NotChecked>,
    /// The sentence of each reason in those three lists, by the reason's id.
    pub reasons: BTreeMap<String, String>,
    /// Whether a bug is injected at a place that the run never came to.
    pub is_plant_unreached: bool,
    /// Whether Ctrl-C stopped a simulated run before its end, at a point that no seed repeats.
    pub was_interrupted: bool,
    /// The loads and programs that did no work, and the written faults that had no effect.
    pub idle: Vec<IdleRow>,
    /// The findings that have no table, in the order in which they were reported.
    pub(crate) reported: Vec<VerdictReason>,
    /// The programs of the user.
    pub programs: Vec<ProgramRow>,
    pub contention: Option<Contention>,

    // Computed from the fields above in `decision.rs`. Until then the verdict is inconclusive.
    pub verdict: Verdict,
    pub why: VerdictReasons,
}

impl RunResult {
    /// Whether a coordinator removed committed offsets because of their age.
    pub fn has_expired_offsets(&self) -> bool {
        self.sometimes.iter().any(|(probe, hits)| probe == "offsets_expired" && *hits > 0)
    }

    /// Adds items that a check has set aside to the list for their kind of reason.
    #[doc(hidden)]
    pub fn set_aside(&mut self, slug: &str, items: u64, reason: Reason) {
        self.reasons.insert(reason.id.to_owned(), reason.why.to_owned());
        match reason.kind {
            ReasonKind::ByDesign => Exemption::new(slug, items, reason.why).add_to(&mut self.by_design),
            ReasonKind::Exemption => Exemption::new(slug, items, reason.why).add_to(&mut self.excused),
            _ => NotChecked::new(slug, items, reason).add_to(&mut self.not_judged),
        }
    }

    /// The command that repeats the run.
    pub fn command(&self) -> String {
        let mut options = command_options(&self.sets, self.plant.as_deref());
        options.extend(self.limit_options.iter().map(|option| format!(" {option}")));
        let run = format!("{} --seed {}{options}", shell_word(&self.path), self.seed);
        if let Some(real) = &self.real {
            return format!("simctl run {run}{}", real.options);
        }
        match &self.command_places {
            Some(_) if self.is_served => format!("simctl serve --control {run}"),
            Some(places) => format!("simctl test {run}{places}"),
            None if self.was_interrupted => format!("simctl run {run}"),
            None => format!("simctl run {run} --expect trace:{:.8}", self.trace_hash),
        }
    }

    /// How the run was scaled, and where its metrics come from. `None` for an ordinary run at full size.
    pub fn scale_sentence(&self) -> Option<String> {
        if self.reduction.failed_window.is_some() {
            return Some(self.reduction.caption());
        }
        let factors = self.scale.sentence()?;
        Some(if self.scale.is_reduced() { format!("{factors}; {}", self.reduction.caption()) } else { factors })
    }

    /// The row of each load in each phase, with what became of its records.
    pub(crate) fn delivered_phases(&self) -> impl Iterator<Item = (&PhaseRow, &PhaseDelivery)> {
        self.measured.phases.iter().zip(&self.delivery.phases)
    }

    /// Whether the run has failed by a check of programs.
    pub fn blames_program(&self) -> bool {
        self.verdict == Verdict::Safety && self.violation().is_some_and(|(check, _)| check.is_of_programs())
    }

    /// Whether the run has failed, and neither by a check of programs nor by a panic in one.
    pub(crate) fn blames_cluster(&self) -> bool {
        let is_program = |host| self.programs.iter().any(|program| program.hosts.contains(host));
        let has_panicked = self.violation().is_none() && self.crashes.iter().any(|crash| is_program(&crash.host));
        self.verdict == Verdict::Safety && !self.blames_program() && !has_panicked
    }

    /// The violation that is reported first. Violations that follow from others come last: a quorum that violated its
    /// guarantees leaves disks that disagree, and any violation may leave a cluster that makes no progress.
    pub fn violation(&self) -> Option<(&CheckRow, &ViolationRow)> {
        first_violation(&self.checks)
    }
}

/// See [`RunResult::violation`].
pub(crate) fn first_violation(checks: &[CheckRow]) -> Option<(&CheckRow, &ViolationRow)> {
    let violations = checks.iter().filter_map(|check| match &check.outcome {
        CheckOutcome::Violated(violation) if !violation.allowed => Some((check, &**violation)),
        _ => None,
    });
    violations.min_by_key(|(check, _)| match check.id.as_str() {
        "C-DISK" => 1,
        "C-LIVE" => 2,
        _ => 0,
    })
}

/// What a run cost; this differs from run to run.
#[derive(Clone, PartialEq, Debug, Default, Serialize)]
pub struct Cost {
    pub wall_s: f64,
    /// User and system time.
    pub cpu_s: f64,
    /// The peak of memory in use.
    pub peak_bytes: u64,
}
