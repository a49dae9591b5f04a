//! The data that the target (the simulator, or the driver of a real cluster) passes in at the end of a run.

use cluster_checks::event::Stamped;
use collections::SortedMap;
use history::{History, ReadBack, Setup};
use scenario::{FaultLine, Load, Scenario};

use crate::measure::circumstances::OverloadRow;
use crate::measure::controllers::ActiveControllers;
use crate::measure::operations::Operations;
use crate::measure::played::{MissedFault, PlayedFault};
use crate::measure::usage::Usage;
use crate::measure::{Gauge, Logs, RampRow, Window};
use crate::result::measurements::Counters;
use crate::verdict::slo::ProgramRecovery;

/// The measurements that cannot be computed from the clients' records. `usage` and `overload` are in simulated units.
#[derive(Default)]
pub struct TargetMeasurements {
    pub counters: Counters,
    pub usage: Usage,
    /// The periodic samples of each broker's state, and the planned partition reassignments.
    pub operations: Operations,
    /// Set if the simulated hardware was overloaded. For real brokers, an overload is inferred from the records.
    pub overload: Option<OverloadRow>,
    /// The partitions of `__consumer_offsets` and `__transaction_state` that could not be written when the loads ended.
    pub without_coordinator: Vec<String>,
}

/// What happened in a run, apart from its records.
pub struct RunTimeline<'a> {
    pub scenario: &'a Scenario,
    pub setup: &'a Setup,
    /// The phases with their actual times. The first window is the cluster's setup.
    pub windows: &'a [Window],
    pub faults: &'a [PlayedFault],
    /// The planned faults: those of the scenario, and those that control commands added during the run.
    pub fault_lines: &'a [FaultLine],
    pub missed_faults: &'a [MissedFault],
    pub active_controllers: &'a ActiveControllers,
    /// The times at which the controller quorum elected a leader.
    pub elections: &'a [u64],
    /// When controllers became candidates.
    pub candidacies: &'a [u64],
    /// The infrequent events of the run, such as faults, elections and ISR changes.
    pub milestones: &'a [Stamped],
    pub gauges: &'a [Gauge],
    /// When the loads ended.
    pub end_ns: u64,
}

/// The data of a run that has kept each individual record.
pub struct Records<'a> {
    pub history: &'a History,
    pub read_back: &'a ReadBack,
    pub logs: &'a Logs,
    /// The number of sends without an outcome, from a counter that was kept during the run.
    pub pending: u64,
    /// The indexes of the transactions that the workload aborted or abandoned on purpose.
    pub aborted_on_purpose: &'a [usize],
    /// Whether every record that a consumer missed must have a known reason.
    pub is_sound: bool,
    pub ramps: Vec<RampRow>,
    /// For each phase, the time just before the lag reading that ended the phase. Empty if no time passes between that
    /// reading and the end of the phase.
    pub last_looks: &'a SortedMap<String, u64>,
    /// For each SLO, the recovery time of the user's program that the SLO names. Empty in a run without programs.
    pub recoveries: Vec<ProgramRecovery>,
    /// For each load, the number of responses that its fuzzer clients have checked.
    pub checked_responses: &'a [u64],
}

impl RunTimeline<'_> {
    /// Whether a phase pauses all loads of `reader`, which is a consumer group or a load without a group.
    pub(super) fn pauses_reader(&self, reader: &str, phase: &str) -> bool {
        let is_own = |load: &&Load| load.reader() == reader;
        self.scenario.loads.iter().filter(is_own).all(|load| self.scenario.pauses(&load.name.value, phase))
    }
}
