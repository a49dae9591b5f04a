//! What the work of a run is evaluated by.

use history::History;
use history::counts::Counts;
use scenario::{FaultLine, Scenario};

use crate::measure::played::MissedFault;
use crate::result::RunResult;

/// What is known of a run beside its result.
pub(crate) struct WorkInput<'a> {
    pub scenario: &'a Scenario,
    /// Those of the scenario, and those that commands have added.
    pub fault_lines: &'a [FaultLine],
    pub missed_faults: &'a [MissedFault],
    pub loads: LoadSource<'a>,
    /// Whether the run is inconclusive for a reason that is known already.
    pub has_obstacle: bool,
}

/// What the loads have left.
#[derive(Clone, Copy)]
pub(crate) enum LoadSource<'a> {
    Records {
        /// Records have the outcome of their transaction.
        history: &'a History,
        /// They have the outcomes that the partitions gave.
        responses: &'a History,
        /// By load: the responses that its fuzzer clients have checked.
        checked_responses: &'a [u64],
    },
    Counts(&'a Counts),
}

/// One shard of a run has only a part of the clients, and only the first has the faults.
pub(super) fn is_shard(result: &RunResult) -> bool {
    result.real.as_ref().is_some_and(|real| real.is_shard)
}
