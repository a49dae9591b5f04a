//! The key `usage` of `result.json`. It holds the hardware usage, and the findings that have no top-level key.

use serde::{Deserialize, Serialize};

use crate::measure::bottleneck::Bottleneck;
use crate::measure::racks::RackTraffic;
use crate::measure::scale::Scale;
use crate::measure::usage::{HostKind, PredictionError, ResourceRow, WorkRow};
use crate::measure::users::UserRow;
use crate::result::exemption::Exemption;
use crate::result::identity::RunIdentity;
use crate::result::idle::IdleRow;
use crate::result::measurements::Measurements;
use crate::result::not_checked::NotChecked;
use crate::result::program_clock::ProgramClock;
use crate::result::programs::ProgramRow;
use crate::result::real_target::RealTarget;
use crate::result::simulation_mode::SimulationMode;
use crate::stored::delivery::StoredDelivery;

/// [`crate::RunParts`] and [`crate::Usage`] describe the fields. The hardware counters are 0 in a run on real brokers.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct StoredUsage {
    pub machine: Option<String>,
    pub trust: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<PredictionError>,
    pub whose: Option<SimulationMode>,
    #[serde(default, skip_serializing_if = "Scale::is_full")]
    pub scale: Scale,
    pub requests: u64,
    pub network_bytes: u64,
    pub disk_operations: u64,
    pub disk_bytes: u64,
    pub syncs: u64,
    pub sync_ns: u64,
    pub events: u64,
    /// See [`Self::times`].
    pub(super) happened: Vec<(String, u64)>,
    /// `None` in a result of the second release, which also lacks the keys from `excused` to `real`.
    pub delivery: Option<StoredDelivery>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub excused: Vec<Exemption>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub by_design: Vec<Exemption>,
    #[serde(rename = "unjudged", alias = "not_judged", default, skip_serializing_if = "Vec::is_empty")]
    pub not_judged: Vec<NotChecked>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<UserRow>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub themes: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_plant_unreached: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_interrupted: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub idle: Vec<IdleRow>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<ProgramRow>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<ProgramClock>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub real: Option<RealTarget>,
    pub work: Vec<StoredWork>,
    pub resources: Vec<ResourceRow>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bottlenecks: Vec<Bottleneck>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub racks: Option<RackTraffic>,
}

impl StoredUsage {
    /// How often a kind of event, such as `isr_shrunk`, happened. An event that the file does not list never happened.
    pub fn times(&self, event: &str) -> u64 {
        self.happened.iter().find(|(known, _)| known == event).map_or(0, |(_, times)| *times)
    }

    /// Fills the fields that come from the identity and the measurements. The fields for findings stay empty.
    pub(crate) fn of_measurements(identity: &RunIdentity, measurements: &Measurements) -> Self {
        let Measurements { usage, counters, .. } = measurements;
        Self {
            machine: usage.machine.clone(),
            trust: usage.trust.clone(),
            errors: usage.errors.clone(),
            whose: identity.whose.clone(),
            scale: identity.scale.clone(),
            requests: usage.requests,
            network_bytes: usage.network_bytes,
            disk_operations: usage.disk_operations,
            disk_bytes: usage.disk_bytes,
            syncs: usage.syncs,
            sync_ns: usage.sync_ns,
            events: usage.events,
            happened: counters.happened.iter().map(|count| (count.event.to_owned(), count.times)).collect(),
            delivery: Some(StoredDelivery::of(measurements)),
            users: counters.users.clone(),
            themes: identity.themes.clone(),
            real: identity.real.clone(),
            work: usage.work.iter().map(StoredWork::from).collect(),
            resources: usage.resources.clone(),
            bottlenecks: usage.bottlenecks.clone(),
            racks: usage.racks.clone(),
            ..Self::default()
        }
    }
}

/// The stored form of [`WorkRow`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StoredWork {
    pub of: HostKind,
    pub kind: String,
    pub times: u64,
    pub records: u64,
    pub bytes: u64,
    pub cpu_ns: u64,
}

impl From<&WorkRow> for StoredWork {
    fn from(row: &WorkRow) -> Self {
        let WorkRow { of, kind, times, records, bytes, cpu_ns } = *row;
        Self { of, kind: kind.to_owned(), times, records, bytes, cpu_ns }
    }
}
