//! What a run has used of its hardware in the measured phases.

use std::fmt;

use scenario::Scenario;
use scenario::hardware::machine_of;
use serde::Serialize;

use crate::command::command_places;
use crate::format::duration;
use crate::measure::Delivery;
use crate::programs::ProgramRow;
use crate::whose::Whose;

/// Counts and times that are exact for a seed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[non_exhaustive]
pub struct Usage {
    /// The machines in a few words; `None` if the hardware has no costs.
    pub machine: Option<String>,
    /// How far absolute figures can be trusted.
    pub trust: String,
    /// Whose conduct and CPU prices the figures have; `None` without a cluster.
    pub whose: Option<Whose>,
    /// See [`command_places`].
    #[serde(skip)]
    pub command_places: Option<String>,
    /// Whether it is a run of `simctl serve --control`.
    #[serde(skip)]
    pub is_served: bool,
    pub requests: u64,
    pub network_bytes: u64,
    pub disk_operations: u64,
    pub disk_bytes: u64,
    pub syncs: u64,
    pub sync_ns: u64,
    pub events: u64,
    /// How often each event that `reach` can name happened from the first phase to the last.
    pub happened: Vec<(&'static str, u64)>,
    /// What became of the records on their way to the consumers, in all phases.
    pub delivery: Delivery,
    /// The checks that have excused items: the slug, the number of items, and the event that excuses each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub excused: Vec<(&'static str, u64, &'static str)>,
    /// The themes that the seed has drawn.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub themes: Vec<String>,
    /// Whether a bug is planted at a place that the run never came to.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_plant_unreached: bool,
    /// The programs of the user.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<ProgramRow>,
    pub work: Vec<WorkRow>,
    pub resources: Vec<ResourceRow>,
}

impl Usage {
    /// The description of a scenario's hardware, of which nothing is used yet.
    pub fn of(scenario: &Scenario) -> Self {
        let costs = &scenario.hardware.costs;
        let machine = machine_of(scenario, "");
        let mut parts = vec![machine.cpu.map_or("CPU no time".to_owned(), |cpu| format!("{} cores", cpu.cores))];
        if let Some(drive) = machine.drive {
            parts.push(format!("p99 of fsyncs {}", duration(drive.sync.at(990_000))));
            parts.extend(
                (drive.write_bytes_per_second < u64::MAX)
                    .then(|| format!("disk {} MiB/s", drive.write_bytes_per_second >> 20)),
            );
        }
        parts.extend(machine.card.map(|bytes| format!("NIC {} Mbit/s", bytes / 125_000)));
        let trust = match &costs.compared {
            _ if costs.are_none() => "on this hardware a CPU takes no time, and a disk has no bandwidth".to_owned(),
            None => "this profile was never compared with real brokers: absolute figures are estimates".to_owned(),
            Some(how) => format!("compared with real brokers: {how}"),
        };
        Self {
            machine: (!costs.are_none()).then(|| parts.join(", ")),
            trust,
            whose: Whose::of(scenario),
            command_places: command_places(scenario),
            ..Self::default()
        }
    }
}

/// One kind of work of all nodes, or of all clients.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[non_exhaustive]
pub struct WorkRow {
    /// `nodes` or `clients`.
    pub of: &'static str,
    pub kind: &'static str,
    pub times: u64,
    pub records: u64,
    pub bytes: u64,
    pub cpu_ns: u64,
}

/// One resource in one phase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ResourceRow {
    pub phase: String,
    pub machine: String,
    /// `cpu`, `disk`, `sync`, `nic-out`, `nic-in`, or `task` and the name of the busiest task.
    pub resource: String,
    /// The share of the time in which it was busy, in hundredths of a percent.
    pub busy_bp: u64,
    /// The mean time that a job waited for it.
    pub wait_ns: u64,
    pub jobs: u64,
    pub bytes: u64,
}

impl fmt::Display for ResourceRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}%", self.machine, self.resource, self.busy_bp / 100)
    }
}
