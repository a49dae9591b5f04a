//! The top level of `result.json`.

use std::collections::BTreeMap;

use collections::SortedMap;
use scenario::timers::Bound;
use serde::{Deserialize, Serialize, Serializer};

use crate::measure::Window;
use crate::measure::circumstances::{AcksRow, Conditions, OutageRow, OverloadRow};
use crate::measure::operations::Operations;
use crate::measure::responses::Responses;
use crate::metrics::amount::Amounts;
use crate::metrics::kind::Kind;
use crate::metrics::record::Tables;
use crate::result::decided::RunResult;
use crate::result::kafka_risks::KafkaRisk;
use crate::result::loss_events::LossEventRow;
use crate::result::mechanism::MechanismRow;
use crate::result::parts::RunParts;
use crate::result::real_target::RealTarget;
use crate::result::reduction::{Reduction, Source};
use crate::result::rows::{Build, CheckRow, CoreRow, Crash, LossRow, ReachRow, SkippedRow, SloRow, StuckRow};
use crate::stored::measured::StoredMeasured;
use crate::stored::usage::StoredUsage;
use crate::verdict::fingerprint::Fingerprint;
use crate::verdict::reason::Verdict;
use crate::verdict::symptom;

/// The result of a run of this release or of an earlier one. [`RunParts`] describes the fields.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct StoredResult {
    pub schema_version: u32,
    pub scenario: String,
    pub about: String,
    pub path: String,
    pub sets: Vec<String>,
    pub plant: Option<String>,
    pub seed: u64,
    pub target: String,
    pub hardware: String,
    pub build: Build,
    pub trace_hash: String,
    pub verdict: Verdict,
    pub why: Vec<String>,
    pub virtual_ns: u64,
    pub events: u64,
    pub produce_requests: u64,
    pub requests: u64,
    pub keep: String,
    pub allowed: Vec<String>,
    pub windows: Vec<Window>,
    pub measured: StoredMeasured,
    pub checks: Vec<CheckRow>,
    pub slo: Vec<SloRow>,
    pub reached: Vec<ReachRow>,
    #[serde(deserialize_with = "crate::result::bound::read_optional")]
    pub bound: Option<Bound>,
    pub crashes: Vec<StoredCrash>,
    pub stops: Vec<StoredCrash>,
    pub skipped: Vec<SkippedRow>,
    pub core: Option<CoreRow>,
    pub stuck: Vec<StuckRow>,
    pub losses: Vec<LossRow>,
    pub sometimes: Vec<(String, u64)>,
    /// This key and the following keys are missing in results of the first release.
    pub conditions: Option<Conditions>,
    pub outages: Option<Vec<OutageRow>>,
    pub overload: Option<OverloadRow>,
    pub acks: Option<Vec<AcksRow>>,
    pub usage: Option<StoredUsage>,
    /// The brokers' responses, errors and throttling. `None` if the build that made the run did not record them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub responses: Option<Responses>,
    #[serde(default, skip_serializing_if = "Operations::is_empty")]
    pub operations: Operations,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mechanisms: Vec<MechanismRow>,
    /// The permitted data-loss events. `None` if the build or the target did not observe them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub borders: Option<Vec<LossEventRow>>,
    /// The rule of the first violation. `None` if the run has passed, or the build that ran had no names for rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<Fingerprint>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub reasons: BTreeMap<String, String>,
    /// `None` in a result of an earlier release. Use [`crate::metrics::of_result`], which also handles those results.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<Amounts>,
    /// `None` unless the run was scaled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reduction: Option<Reduction>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kafka_risks: Vec<KafkaRisk>,
}

/// A [`Crash`] without its kind, which only the run's fingerprint keeps.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredCrash {
    pub at_ns: u64,
    pub host: String,
    pub message: String,
}

impl From<&Crash> for StoredCrash {
    fn from(crash: &Crash) -> Self {
        Self { at_ns: crash.at_ns, host: crash.host.clone(), message: crash.message.clone() }
    }
}

impl StoredResult {
    /// `None` for a simulated run.
    pub fn real(&self) -> Option<&RealTarget> {
        self.usage.as_ref()?.real.as_ref()
    }

    /// Where the metric with this key comes from. `None` unless the run was scaled.
    pub fn source_of(&self, key: &str) -> Option<Source> {
        self.reduction.as_ref()?.sources.get(key).copied()
    }

    /// A sentence that says where the metrics come from. `None` unless the run was scaled.
    pub fn sources_caption(&self) -> Option<String> {
        self.reduction.as_ref().map(Reduction::caption)
    }

    pub(crate) fn tables(&self) -> Tables<'_> {
        let Self { measured, windows, usage, responses, .. } = self;
        let outages = self.outages.as_deref().unwrap_or_default();
        Tables {
            measured,
            outages,
            windows,
            usage: usage.as_ref(),
            responses: responses.as_ref(),
            operations: Some(&self.operations),
            phase: None,
        }
    }
}

impl From<&RunResult> for StoredResult {
    fn from(result: &RunResult) -> Self {
        let RunParts { identity, measurements, findings, evaluation } = &**result;
        let counters = &measurements.counters;
        let usage = StoredUsage {
            excused: findings.exempted.clone(),
            by_design: findings.by_design.clone(),
            not_judged: findings.not_checked.clone(),
            is_plant_unreached: findings.is_plant_unreached,
            was_interrupted: findings.was_interrupted,
            programs: findings.programs.clone(),
            idle: evaluation.idle.clone(),
            clock: result.notes.clock.clone(),
            ..StoredUsage::of_measurements(identity, measurements)
        };

        let fingerprint = symptom::fingerprint(result);
        let stored = Self {
            rule: fingerprint.as_ref().map(|it| it.rule.clone()),
            fingerprint,
            reasons: findings.reasons.clone(),
            schema_version: identity.schema_version,
            scenario: identity.scenario.clone(),
            about: identity.about.clone(),
            path: identity.path.clone(),
            sets: identity.sets.clone(),
            plant: identity.plant.clone(),
            seed: identity.seed,
            target: identity.target.clone(),
            hardware: identity.hardware.clone(),
            build: identity.build.clone(),
            trace_hash: identity.trace_hash.clone(),
            verdict: result.verdict(),
            why: result.why().phrases(),
            virtual_ns: counters.virtual_ns,
            events: counters.events,
            produce_requests: counters.produce_requests,
            requests: counters.requests,
            keep: identity.keep.to_string(),
            allowed: identity.allowed.clone(),
            windows: measurements.windows.clone(),
            measured: StoredMeasured::from(&measurements.measured),
            checks: findings.checks.clone(),
            slo: evaluation.slo.clone(),
            reached: findings.reached.clone(),
            bound: evaluation.bound.clone(),
            crashes: findings.crashes.iter().map(StoredCrash::from).collect(),
            stops: findings.stops.iter().map(StoredCrash::from).collect(),
            skipped: findings.skipped.clone(),
            core: findings.core.clone(),
            stuck: findings.stuck.clone(),
            losses: findings.losses.clone(),
            sometimes: result.notes.sometimes.clone(),
            conditions: Some(identity.conditions.clone()),
            outages: Some(measurements.outages.clone()),
            overload: measurements.overload.clone(),
            acks: Some(measurements.acks.clone()),
            usage: Some(usage),
            responses: counters.exchanges.as_ref().map(Responses::of),
            operations: measurements.operations.clone(),
            mechanisms: result.notes.mechanisms.clone(),
            borders: findings.loss_events.clone(),
            kafka_risks: findings.kafka_risks.clone(),
            metrics: None,
            reduction: None,
        };

        let mut metrics = stored.tables().measure();
        metrics.extend(evaluation.slo_metrics.clone());
        metrics.extend(measurements.window_metrics.clone());
        Self { reduction: stored_reduction(result, &metrics), metrics: Some(metrics), ..stored }
    }
}

/// The run's [`Reduction`] with a source for each of the `metrics`. `None` unless the run was scaled.
fn stored_reduction(result: &RunResult, metrics: &Amounts) -> Option<Reduction> {
    let known = &result.measurements.reduction;
    if !result.identity.scale.is_reduced() && known.failed_window.is_none() {
        return None;
    }

    let mut sources = SortedMap::new();
    for kind in metrics.keys().filter_map(|key| Kind::parse(key)) {
        let source = known.sources.get(&kind.key).copied().unwrap_or_else(|| known.source(kind.metric));
        sources.insert(kind.key, source);
    }
    Some(Reduction { sources, ..known.clone() })
}

impl Serialize for RunResult {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        StoredResult::from(self).serialize(serializer)
    }
}
