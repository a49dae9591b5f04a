//! What a search needs to know of a run that failed.

use std::time::Duration;

use protocol::run_time::Time;
use report::symptom::{SLO, Symptom, symptoms};
use report::{Anchors, RunResult};

/// A run that violated a guarantee, crashed or missed an SLO.
#[derive(Clone, Debug)]
pub struct Failure {
    pub seed: u64,
    pub trace_hash: String,
    /// The earliest symptom.
    pub symptom: Symptom,
    /// The symptoms that followed the earliest one.
    pub later_symptoms: Vec<Symptom>,
    /// The faults that began before the earliest symptom, in their order.
    pub faults: Vec<StartedFault>,
    /// When the first phase began.
    pub origin: Time,
    pub simulated: Duration,
    /// The number of acknowledged operations of clients.
    pub acked: u64,
    pub anchors: Anchors,
}

/// A fault that began.
#[derive(Clone, Debug)]
pub struct StartedFault {
    pub label: String,
    pub at: Time,
    pub hosts: Vec<String>,
    /// How often it had an effect.
    pub hits: u64,
}

impl Failure {
    /// `None` if the run has no symptom.
    pub fn of(result: &RunResult) -> Option<Self> {
        let mut symptoms = symptoms(result).into_iter();
        let symptom = symptoms.next()?;
        let until = symptom.at_ns.map_or(Time::NEVER, Time);
        let mut faults = Vec::new();
        for row in &result.measurements.measured.faults {
            let span = &row.span;
            let at = Time(span.start_ns);
            if at <= until {
                faults.push(StartedFault { label: span.label.clone(), at, hosts: span.hosts.clone(), hits: span.hits });
            }
        }
        Some(Self {
            seed: result.identity.seed,
            trace_hash: result.identity.trace_hash.clone(),
            symptom,
            later_symptoms: symptoms.collect(),
            faults,
            origin: result.measurements.windows.first().map_or(Time::ZERO, |setup| Time(setup.end_ns)),
            simulated: Duration::from_nanos(result.measurements.counters.virtual_ns),
            acked: result.measurements.measured.phases.iter().map(|row| row.acked).sum(),
            anchors: result.notes.anchors.clone(),
        })
    }

    /// Whether both have the same first violation.
    pub fn is_like(&self, other: &Self) -> bool {
        let rule = |failure: &Self| failure.symptom.fingerprint.as_ref().map(|it| it.rule.clone());
        self.symptom.key() == other.symptom.key() && rule(self) == rule(other)
    }

    /// Whether the run has this symptom, as its first one or later.
    pub fn shows(&self, symptom: &Symptom) -> bool {
        self.later_symptoms.iter().chain([&self.symptom]).any(|own| own.key() == symptom.key())
    }

    /// Whether both also have the same trace.
    pub fn repeats(&self, other: &Self) -> bool {
        self.is_like(other) && self.trace_hash == other.trace_hash
    }

    pub(crate) fn is_of_slo(&self) -> bool {
        self.symptom.check == SLO
    }
}
