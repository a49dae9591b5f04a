//! What a run has used of its hardware in the measured phases.

use std::fmt;

use scenario::Scenario;
use scenario::hardware::machine_of;
use serde::{Deserialize, Serialize};

use crate::measure::bottleneck::{Bottleneck, Resource};
use crate::measure::racks::RackTraffic;
use crate::text::format::duration;

/// The simulated hardware of a run, and its usage. The values are exact for a given seed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Usage {
    /// The machines in a few words; `None` if the hardware has no costs.
    pub machine: Option<String>,
    /// How far absolute values can be trusted.
    pub trust: String,
    pub errors: Vec<PredictionError>,
    pub requests: u64,
    pub network_bytes: u64,
    pub disk_operations: u64,
    pub disk_bytes: u64,
    pub syncs: u64,
    pub sync_ns: u64,
    pub events: u64,
    pub work: Vec<WorkRow>,
    pub resources: Vec<ResourceRow>,
    /// At most one for each measured phase.
    pub bottlenecks: Vec<Bottleneck>,
    /// `None` unless hosts stand in two racks or more.
    pub racks: Option<RackTraffic>,
}

/// The range of percentages by which real values of a metric exceeded the predictions of a hardware profile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(String, [i32; 2])", into = "(String, [i32; 2])")]
pub struct PredictionError {
    /// `capacity`, `p50` or `p99`.
    pub figure: String,
    pub least_percent: i32,
    pub most_percent: i32,
}

impl From<(String, [i32; 2])> for PredictionError {
    fn from((figure, [least_percent, most_percent]): (String, [i32; 2])) -> Self {
        Self { figure, least_percent, most_percent }
    }
}

impl From<PredictionError> for (String, [i32; 2]) {
    fn from(error: PredictionError) -> Self {
        (error.figure, [error.least_percent, error.most_percent])
    }
}

impl Usage {
    /// Describes a scenario's hardware, with all usage counters at zero.
    pub fn of(scenario: &Scenario) -> Self {
        let costs = &scenario.hardware.costs;
        let machine = machine_of(scenario, "");
        let mut parts = vec![machine.cpu.map_or("no CPU cost".to_owned(), |cpu| format!("{} cores", cpu.cores))];
        if let Some(drive) = machine.drive {
            parts.push(format!("fsync p99 {}", duration(drive.sync.at(990_000))));
            if drive.write_bytes_per_second < u64::MAX {
                parts.push(format!("disk {} MiB/s", drive.write_bytes_per_second >> 20));
            }
        }
        parts.extend(machine.card.map(|bytes| format!("NIC {} Mbit/s", bytes / 125_000)));
        let trust = match &costs.compared {
            _ if costs.are_none() => "this hardware profile has no CPU cost and no disk bandwidth limit".to_owned(),
            None if !costs.errors.is_empty() => "ranges show how far this profile was off on real brokers".to_owned(),
            None => "this profile was never compared with real brokers: absolute numbers are estimates".to_owned(),
            Some(how) => format!("compared with real brokers: {how}"),
        };
        Self {
            machine: (!costs.are_none()).then(|| parts.join(", ")),
            trust,
            errors: costs.errors.iter().map(|&(metric, percent)| (metric.to_owned(), percent).into()).collect(),
            racks: RackTraffic::of(scenario),
            ..Self::default()
        }
    }

    /// The range in which to expect the real `capacity`, `p50` or `p99`, if the hardware profile knows its errors.
    pub fn expected(&self, metric: &str, predicted: f64) -> Option<[f64; 2]> {
        let error = self.errors.iter().find(|error| error.figure == metric)?;
        Some([error.least_percent, error.most_percent].map(|percent| predicted * f64::from(100 + percent) / 100.0))
    }
}

/// The hosts whose work a [`WorkRow`] counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HostKind {
    #[default]
    Nodes,
    Clients,
}

/// One kind of work of all nodes, or of all clients.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct WorkRow {
    pub of: HostKind,
    pub kind: &'static str,
    pub times: u64,
    pub records: u64,
    pub bytes: u64,
    pub cpu_ns: u64,
}

/// One resource in one phase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceRow {
    pub phase: String,
    pub machine: String,
    /// `cpu`, `disk`, `sync`, `nic-out`, `nic-in`, `io-threads`, `network-thread`, or `task` and the name of the
    /// busiest task.
    pub resource: String,
    /// The share of the time in which the resource was busy, in hundredths of a percent.
    pub busy_bp: u64,
    /// The mean time that a job waited for the resource.
    pub wait_ns: u64,
    pub jobs: u64,
    pub bytes: u64,
}

impl ResourceRow {
    pub(crate) fn is(&self, resource: Resource) -> bool {
        self.resource == resource.name()
    }

    pub(crate) fn is_nic(&self) -> bool {
        self.is(Resource::NicIn) || self.is(Resource::NicOut)
    }
}

impl fmt::Display for ResourceRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}%", self.machine, self.resource, self.busy_bp / 100)
    }
}
