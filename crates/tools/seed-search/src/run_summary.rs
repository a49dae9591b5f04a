//! The result of one run of many. The run's process prints it to standard output as one line of JSON.
//!
//! [`RunSummary::of`] makes it from the result, so that a run that passes needs no folder and no plots.

use std::num::NonZeroUsize;
use std::time::Duration;

use collections::SortedMap;
use explain::diagnosis::Diagnosis;
use protocol::run_time::Time;
use report::measure::{FaultSpan, Totals};
use report::metrics::{self, Amount, Amounts, MetricValues};
use report::symptom::{CRASH, Symptom, fingerprint, later_fingerprints, symptoms};
use report::{
    Anchors, CaseRow, CheckOutcome, Contention, Cost, Fingerprint, KafkaRisk, ProgramClock, RunResult, SloRow,
    SloVerdict, Verdict, rules,
};
use serde::{Deserialize, Deserializer, Serialize};
use sim::{Recorded, Trace};

use crate::checked_items::CheckedItems;
use crate::packed::Packed;
use crate::program_findings::ProgramFindings;
use crate::run_details::RunDetails;
use crate::situations::SituationSet;

/// A fault that began.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Struck {
    pub label: String,
    /// The word of the fault.
    pub kind: String,
    pub at_ns: u64,
    pub hosts: Vec<String>,
    /// How often it had an effect.
    pub hits: u64,
}

/// An SLO with its value, in the unit of its metric.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SloResult {
    /// As written in the scenario.
    pub text: String,
    /// The value for people.
    pub shown: String,
    /// `None` without samples, or for a time that never ended.
    pub value: Option<f64>,
    pub limit: Option<f64>,
    pub is_missed: bool,
    /// Whether the true value may be higher than `value`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_lower_bound: bool,
}

impl SloResult {
    fn of(row: &SloRow, amounts: &Amounts) -> Self {
        let value = row.value_raw.and_then(rounded);
        let amount = amounts.get(&metrics::slo_key(&row.expr));
        Self {
            text: row.expr.clone(),
            shown: row.value.clone(),
            value,
            limit: row.limit_raw.and_then(rounded),
            is_missed: row.verdict == SloVerdict::Missed,
            is_lower_bound: value.is_some() && amount.is_some_and(|amount| amount.is_lower_bound),
        }
    }
}

/// A finite number with so few digits that it reads back from JSON exactly.
fn rounded(value: f64) -> Option<f64> {
    if !value.is_finite() {
        return None;
    }
    Some(if value < 1e6 { (value * 1e6).round() / 1e6 } else { value.round() })
}

/// Percentiles of a latency. They are stored as a list of three numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "[u64; 3]", into = "[u64; 3]")]
pub struct Percentiles {
    pub p50_us: u64,
    pub p99_us: u64,
    pub p999_us: u64,
}

impl From<[u64; 3]> for Percentiles {
    fn from([p50_us, p99_us, p999_us]: [u64; 3]) -> Self {
        Self { p50_us, p99_us, p999_us }
    }
}

impl From<Percentiles> for [u64; 3] {
    fn from(latency: Percentiles) -> Self {
        [latency.p50_us, latency.p99_us, latency.p999_us]
    }
}

/// The result of one run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunSummary {
    pub seed: u64,
    /// The trace hash as 32 hexadecimal digits.
    pub trace: String,
    /// The command that repeats the run.
    pub command: String,
    /// The broken check or the missed SLO. Runs that failed in the same way have the same signature.
    pub signature: String,
    /// `None` if the run has passed. Earlier releases did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<Fingerprint>,
    /// What a run that has missed an SLO would be inconclusive for, had it met them all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<Fingerprint>,
    /// Why the run did not pass, as text for the user.
    pub why: String,
    /// What went wrong, the earliest first.
    pub symptoms: Vec<Symptom>,
    /// The rules that a check found violated after its symptom.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub later_rules: Vec<Fingerprint>,
    /// The SLOs that a violation has left unchecked, and whose values are not within their limits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmet_slos: Vec<Fingerprint>,
    /// The faults before the first symptom; none if there is no symptom.
    pub struck: Vec<Struck>,
    /// Empty if there is no symptom.
    #[serde(default, skip_serializing_if = "Anchors::is_empty")]
    pub anchors: Anchors,
    /// The explanation of the failure, if the run wrote a report.
    pub diagnosis: Option<Diagnosis>,
    /// What checks have not evaluated, each as `check: reason`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_judged: Vec<String>,
    /// When the first phase began.
    pub origin_ns: u64,
    /// The simulated time in ns.
    pub virtual_ns: u64,
    /// The number of events of the world.
    pub events: u64,
    /// The number of acknowledged operations of clients.
    pub acked: u64,
    /// Acknowledged operations a second in the measured phases.
    pub throughput: Option<f64>,
    /// The latency of the worst load and phase.
    #[serde(rename = "latency_us")]
    pub latency: Option<Percentiles>,
    /// The longest unavailability after a fault in ns.
    pub unavailable_ns: Option<u64>,
    /// The longest recovery in ns. One that was not seen counts with the time for which it certainly lasted;
    /// the metric `recovered` tells the two apart.
    pub recover_ns: Option<u64>,
    /// The number of effects of each fault that began, by its word.
    pub faults: SortedMap<String, u64>,
    /// The branches that were reached, as indexes into `probe::PROBES`.
    pub reached: Vec<usize>,
    /// Only if requested.
    #[serde(default, skip_serializing_if = "SituationSet::is_empty")]
    pub situations: SituationSet,
    /// Whether it has an injected bug whose code it never executed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_plant_unreached: bool,
    /// Why the run was stuck at its end, if it was.
    pub stuck: Option<String>,
    #[serde(default)]
    pub figures: Packed<MetricValues>,
    /// The keys of the `figures` that are only lower bounds. Earlier releases did not record them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lower_bounds: Vec<String>,
    #[serde(default)]
    pub checks: Packed<CheckedItems>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub objectives: Vec<SloResult>,
    /// The partitions that served no writes when the loads ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unserved: Vec<String>,
    /// Those that the headline names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kafka_risks: Vec<KafkaRisk>,
    /// Whether it would have passed if all its loads had worked and all its faults had an effect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_only_work: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contention: Option<Contention>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<ProgramClock>,
    /// The cases that were begun on its program.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cases: Vec<CaseRow>,
    /// How often its programs have ended with an error by themselves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program_crashes: Option<NonZeroUsize>,
    /// When a program first violated a guarantee.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program_breach_ns: Option<u64>,
    #[serde(default, skip_serializing_if = "ProgramFindings::is_empty")]
    pub program_findings: ProgramFindings,
    /// CPU seconds of the run itself.
    #[serde(deserialize_with = "read_seconds")]
    pub cpu_s: f64,
    /// The most memory in use in bytes.
    pub peak_bytes: u64,
    /// The trace hash after every thousandth event, if requested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checkpoints: Vec<String>,
    /// The events of the requested window.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recorded: Vec<Recorded>,
    /// Only if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Box<RunDetails>>,
}

/// See [`RunSummary::doubts`].
fn doubts(result: &RunResult) -> Vec<Fingerprint> {
    let mut doubts = Vec::new();
    for (rule, holds) in [
        (rules::NOT_REACHED, result.findings.reached.iter().any(|row| row.times == 0)),
        (rules::NO_WORK, result.evaluation.idle.iter().any(|row| row.excuse.is_none())),
        (
            rules::NOT_CHECKED,
            result
                .findings
                .not_checked
                .iter()
                .any(|it| it.prevents_pass && !result.identity.allowed.contains(&it.slug)),
        ),
    ] {
        if holds && result.verdict() == Verdict::Slo {
            doubts.push(Fingerprint::with_detail(rule, &result.identity.scenario));
        }
    }
    doubts
}

/// See [`RunSummary::unmet_slos`].
fn unmet_slos(result: &RunResult) -> Vec<Fingerprint> {
    if result.identity.allowed.iter().any(|what| what == "slo") {
        return Vec::new();
    }
    let unmet =
        result.evaluation.slo.iter().filter(|row| row.verdict == SloVerdict::NotJudged && !row.is_within_limit());
    unmet.map(|row| Fingerprint::with_detail(rules::MISSED, &row.expr)).collect()
}

impl RunSummary {
    /// Makes the line from a result.
    pub fn of(result: &RunResult, cost: &Cost) -> Self {
        let symptoms = symptoms(result);
        let Failure { signature, why } = failure(result, symptoms.first().is_some_and(|first| first.check == CRASH));
        let struck = symptoms.first().map_or_else(Vec::new, |first| faults_before(result, first));
        let measured = &result.measurements.measured;
        let totals = Totals::of(measured.phases.iter().filter(|row| row.measured));
        let latency = Percentiles {
            p50_us: totals.latency.p50_us,
            p99_us: totals.latency.p99_us,
            p999_us: totals.latency.p999_us,
        };
        let mut faults = SortedMap::new();
        for row in &measured.faults {
            *faults.entry(row.span.kind.clone()).or_insert(0) += row.span.hits;
        }
        let exits = result.findings.programs.iter().flat_map(|program| &program.activity.exits);
        let amounts = metrics::of_result(&result.into());
        let program_findings = ProgramFindings::of(result);
        let line = Self {
            seed: result.identity.seed,
            trace: result.identity.trace_hash.clone(),
            command: result.command(),
            signature,
            fingerprint: fingerprint(result),
            doubts: doubts(result),
            why,
            anchors: if symptoms.is_empty() { Anchors::default() } else { result.notes.anchors.clone() },
            symptoms,
            later_rules: later_fingerprints(result),
            unmet_slos: unmet_slos(result),
            struck,
            diagnosis: None,
            not_judged: crate::checked_items::not_checked(result),
            origin_ns: result.measurements.windows.first().map_or(0, |setup| setup.end_ns),
            virtual_ns: result.measurements.counters.virtual_ns,
            events: result.measurements.counters.events,
            acked: measured.phases.iter().map(|row| row.acked).sum(),
            // With few digits the number reads back from JSON exactly.
            throughput: totals.throughput().map(|per_s| (per_s * 1e3).round() / 1e3),
            latency: (totals.latency.samples > 0).then_some(latency),
            unavailable_ns: measured.faults.iter().map(|row| row.unavailable_ns).max(),
            recover_ns: measured.faults.iter().filter_map(|row| row.recover_ns.or(row.recover_after_ns)).max(),
            faults,
            reached: (0..result.notes.sometimes.len()).filter(|index| result.notes.sometimes[*index].1 > 0).collect(),
            situations: SituationSet::default(),
            is_plant_unreached: result.findings.is_plant_unreached,
            stuck: result.findings.stuck.first().map(|row| row.class.clone()),
            figures: Packed::default(),
            lower_bounds: Vec::new(),
            checks: Packed::new(&CheckedItems::of(result)),
            objectives: result.evaluation.slo.iter().map(|row| SloResult::of(row, &amounts)).collect(),
            unserved: measured.unserved.clone(),
            kafka_risks: result.findings.kafka_risks.iter().filter(|risk| risk.is_in_headline).cloned().collect(),
            lacks_only_work: result.why().lacks_only_work(),
            contention: result.notes.contention,
            clock: result.notes.clock.clone(),
            cases: result.findings.programs.iter().flat_map(|program| program.cases.clone()).collect(),
            program_crashes: NonZeroUsize::new(exits.filter(|exit| !exit.is_success).count()),
            program_breach_ns: program_findings.first_violation_ns(),
            program_findings,
            cpu_s: cost.cpu_s,
            peak_bytes: cost.peak_bytes,
            checkpoints: Vec::new(),
            recorded: Vec::new(),
            details: None,
        };
        line.with_amounts(amounts)
    }

    pub(crate) fn with_amounts(mut self, amounts: Amounts) -> Self {
        let mut figures = MetricValues::new();
        for (key, amount) in amounts {
            if amount.is_lower_bound {
                self.lower_bounds.push(key.clone());
            }
            figures.insert(key, amount.value);
        }
        Self { figures: Packed::new(&figures), ..self }
    }

    /// Whether it is a run with programs that its seed repeats.
    pub fn has_repeatable_programs(&self) -> bool {
        self.clock.as_ref().is_some_and(|clock| clock.is_repeatable)
    }

    /// One of the `figures`, if the run has it.
    pub fn amount(&self, key: &str) -> Option<Amount> {
        self.amounts().remove(key)
    }

    /// All `figures`.
    pub fn amounts(&self) -> Amounts {
        let with_bound = |(key, value)| {
            let is_lower_bound = self.lower_bounds.contains(&key);
            (key, Amount { value, is_lower_bound })
        };
        self.figures.unpack().into_iter().map(with_bound).collect()
    }

    /// Adds what is needed to find the first difference between two runs.
    pub fn with_trace_of(mut self, trace: &Trace) -> Self {
        self.checkpoints = trace.checkpoints.iter().map(|checkpoint| checkpoint.hash.to_string()).collect();
        self.recorded.clone_from(&trace.recorded);
        self
    }

    /// The CPU time of the run itself; 0 if it is not known.
    pub fn cpu(&self) -> Duration {
        Duration::try_from_secs_f64(self.cpu_s).unwrap_or_default()
    }

    /// Whether a fault with this word had an effect.
    pub(crate) fn has_effect_of(&self, fault: &str) -> bool {
        self.faults.get(fault).is_some_and(|hits| *hits > 0)
    }

    /// The line as JSON.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("plain data")
    }

    /// Finds the last line of this form in the output of a process.
    pub fn parse(text: &str) -> Option<Self> {
        text.lines().rev().filter(|line| line.starts_with('{')).find_map(|line| serde_json::from_str(line).ok())
    }
}

/// Reads a number of seconds that is a length of time.
fn read_seconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<f64, D::Error> {
    let seconds = f64::deserialize(deserializer)?;
    Duration::try_from_secs_f64(seconds).map_err(serde::de::Error::custom)?;
    Ok(seconds)
}

/// The faults that began no later than a symptom; all of them if it has no time.
fn faults_before(result: &RunResult, symptom: &Symptom) -> Vec<Struck> {
    let until = symptom.at_ns.map_or(Time::NEVER, Time);
    let mut faults = Vec::new();
    for row in &result.measurements.measured.faults {
        if Time(row.span.start_ns) <= until {
            let FaultSpan { label, kind, start_ns, hosts, hits, .. } = row.span.clone();
            faults.push(Struck { label, kind, at_ns: start_ns, hosts, hits });
        }
    }
    faults
}

/// Why a run did not pass. Both texts are empty if it passed.
#[derive(Default)]
struct Failure {
    signature: String,
    why: String,
}

fn failure(result: &RunResult, crashed_first: bool) -> Failure {
    if result.verdict() == Verdict::Bug {
        return Failure { signature: "broken law".to_owned(), why: result.why().to_string() };
    }
    if !crashed_first && let Some((check, violation)) = result.findings.violation() {
        return Failure { signature: check.slug.clone(), why: format!("{} — {}", check.slug, violation.claim) };
    }
    if let Some(crash) = result.findings.crashes.first() {
        return Failure {
            signature: format!("crash: {}", without_numbers(&crash.message)),
            why: format!("{} {}", crash.host, crash.message.replace('\n', " ")),
        };
    }
    let missed: Vec<_> = result.evaluation.slo.iter().filter(|row| row.verdict == SloVerdict::Missed).collect();
    if let Some(first) = missed.first() {
        let misses: Vec<String> = missed.iter().copied().map(describe_miss).collect();
        return Failure { signature: first.expr.clone(), why: misses.join("; ") };
    }
    if result.verdict() == Verdict::Pass {
        return Failure::default();
    }
    let why = result.why().to_string();
    let never: Vec<&str> =
        result.findings.reached.iter().filter(|row| row.times == 0).map(|row| row.what.as_str()).collect();
    if !never.is_empty() {
        let never = never.join(", ");
        return Failure { signature: format!("never {never}"), why: format!("{why}: {never}") };
    }
    let has_checked = result.findings.checks.iter().any(|check| matches!(check.outcome, CheckOutcome::Held { .. }));
    if !has_checked && why.is_empty() {
        return Failure { signature: "nothing judged".to_owned(), why };
    }
    Failure { signature: without_numbers(&why), why }
}

fn describe_miss(row: &SloRow) -> String {
    match &row.why {
        Some(why) => format!("{}: {} ({why})", row.expr, row.value),
        None => format!("{}: {}", row.expr, row.value),
    }
}

/// A message without its numbers, which differ from seed to seed, and with at most 80 characters.
fn without_numbers(text: &str) -> String {
    let mut out = String::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        if c.is_ascii_digit() {
            while chars.next_if(char::is_ascii_digit).is_some() {}
            out.push('N');
        } else if c == '\n' {
            out.push(' ');
        } else {
            out.push(c);
        }
    }
    if out.chars().count() > 80 { out.chars().take(79).chain(['…']).collect() } else { out }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_reads_back_from_between_other_words() {
        let line = RunSummary { seed: 7, trace: "abc".into(), why: "it \"broke\"".into(), ..RunSummary::default() };
        let back = RunSummary::parse(&format!("noise\n{}\n{{noise\n", line.to_json())).unwrap();
        assert_eq!((back.seed, back.why), (7, "it \"broke\"".to_owned()));
    }

    #[test]
    fn a_stored_line_keeps_its_keys_and_what_cannot_be_read_is_an_error() {
        let line =
            RunSummary { latency: Some(Percentiles { p50_us: 1, p99_us: 2, p999_us: 3 }), ..RunSummary::default() };
        let text = line.to_json();
        assert_eq!(serde_json::from_str::<RunSummary>(&text).unwrap().latency, line.latency);
        for (stored, damaged) in [
            (r#""latency_us":[1,2,3]"#, r#""latency_us":[1,2]"#),
            (r#""cpu_s":0.0"#, r#""cpu_s":-1.0"#),
            (r#""figures":{}"#, r#""figures":{"p99":"2ms"}"#),
            (r#""acked":0,"#, ""),
        ] {
            assert!(text.contains(stored), "{text}");
            assert!(serde_json::from_str::<RunSummary>(&text.replace(stored, damaged)).is_err(), "{stored}");
        }
    }

    #[test]
    fn a_signature_has_no_numbers() {
        assert_eq!(without_numbers("high watermark went back: 18204 -> 17"), "high watermark went back: N -> N");
    }
}
