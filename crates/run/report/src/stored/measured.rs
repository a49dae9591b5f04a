//! The key `measured` of `result.json`.

use serde::{Deserialize, Serialize};

use crate::measure::{BIN_NS, Bin, FaultRow, GroupRow, Latency, Measured, PhaseRow, RampRow, StepRow, lengths_ns};

/// The stored form of [`Measured`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct StoredMeasured {
    pub phases: Vec<PhaseRow>,
    pub faults: Vec<FaultRow>,
    /// The file of a long run has merged bins. Each bin lasts until the next bin of its load begins.
    pub bins: Vec<Bin>,
    pub overall: Latency,
    /// This key and the following keys are missing in results of the first release.
    pub groups: Option<Vec<GroupRow>>,
    pub ramps: Option<Vec<StoredRamp>>,
    pub unserved: Option<Vec<String>>,
    pub lost: Option<u64>,
}

impl StoredMeasured {
    /// The length of the bins that begin at this time.
    pub fn bin_length_ns(&self, at_ns: u64) -> u64 {
        let mut bins = self.bins.iter().zip(lengths_ns(&self.bins));
        bins.find(|(bin, _)| bin.at_ns == at_ns).map_or(BIN_NS, |(_, length_ns)| length_ns)
    }
}

impl From<&Measured> for StoredMeasured {
    fn from(measured: &Measured) -> Self {
        let Measured { phases, faults, bins, overall, groups, ramps, unserved, lost } = measured;
        Self {
            phases: phases.clone(),
            faults: faults.clone(),
            bins: bins.clone(),
            overall: *overall,
            groups: Some(groups.clone()),
            ramps: Some(ramps.iter().map(StoredRamp::from).collect()),
            unserved: Some(unserved.clone()),
            lost: Some(*lost),
        }
    }
}

/// The stored form of [`RampRow`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct StoredRamp {
    pub phase: String,
    pub steps: Vec<StoredStep>,
    pub capacity_per_s: f64,
    pub is_saturated: bool,
    /// This key and the following keys are missing in results of the second release.
    pub saturated_per_s: Option<f64>,
    pub record_bytes: Option<f64>,
    pub limit: Option<String>,
}

impl From<&RampRow> for StoredRamp {
    fn from(ramp: &RampRow) -> Self {
        let RampRow { phase, steps, capacity_per_s, is_saturated, saturated_per_s, record_bytes, limit } = ramp;
        Self {
            phase: phase.clone(),
            steps: steps.iter().map(StoredStep::from).collect(),
            capacity_per_s: *capacity_per_s,
            is_saturated: *is_saturated,
            saturated_per_s: *saturated_per_s,
            record_bytes: Some(*record_bytes),
            limit: limit.clone(),
        }
    }
}

/// The stored form of [`StepRow`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct StoredStep {
    pub start_ns: u64,
    pub end_ns: u64,
    pub offered_per_s: f64,
    /// `None` for a step without length.
    pub acked_per_s: Option<f64>,
    pub latency: Latency,
    pub schedule_lag_p99_us: u64,
    pub saturated: Option<String>,
    pub busiest: Option<String>,
    /// This key and the following keys are missing in results of the second release.
    pub due: Option<u64>,
    pub acked: Option<u64>,
    pub acked_bytes: Option<u64>,
}

impl From<&StepRow> for StoredStep {
    fn from(step: &StepRow) -> Self {
        Self {
            start_ns: step.start_ns,
            end_ns: step.end_ns,
            offered_per_s: step.offered_per_s,
            acked_per_s: step.acked_per_s.is_finite().then_some(step.acked_per_s),
            latency: step.latency,
            schedule_lag_p99_us: step.schedule_lag_p99_us,
            saturated: step.saturated.map(str::to_owned),
            busiest: step.busiest.clone(),
            due: Some(step.due),
            acked: Some(step.acked),
            acked_bytes: Some(step.acked_bytes),
        }
    }
}
