//! What an operator watches: replicas out of sync, reassignments, and the disks, connections and producers of brokers.
//!
//! The driver of a simulated or real cluster samples the brokers and reports its planned reassignments.
//! [`Operations::complete`] derives the rest. All values are in the units of the real cluster, also in a scaled run.

mod brokers;
mod moved_keys;
mod reassignments;
mod replication;
mod throttles;

use cluster_checks::event::Stamped;
use scenario::Scenario;
use serde::{Deserialize, Serialize};

use crate::measure::input::Input;
use crate::measure::scale::Scale;
use crate::measure::series::Bin;

pub use brokers::{BrokerSample, BrokerUsage, Growth};
pub(crate) use brokers::{sample_key, sampled_metrics};
pub use moved_keys::MovedKeys;
pub use reassignments::{PlayedReassignment, ReassignmentOutcome, ReassignmentRow};
pub use replication::OutOfSync;

/// The key `operations` of `result.json`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Operations {
    /// `None` if the state of the partitions was not recorded.
    pub out_of_sync: Option<Vec<OutOfSync>>,
    pub reassignments: Vec<ReassignmentRow>,
    pub brokers: BrokerUsage,
    pub growth: Vec<Growth>,
    pub moved_keys: Vec<MovedKeys>,
}

impl Operations {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds a row for each reassignment. `end_ns` is when the workloads ended.
    pub fn add_reassignments(&mut self, played: &[PlayedReassignment], scale: &Scale, end_ns: u64) {
        self.reassignments.extend(played.iter().map(|it| it.row(scale, end_ns)));
    }

    /// Derives the under-replicated periods, unplanned reassignments, moved keys and growing gauges.
    pub(crate) fn complete(
        &mut self,
        scenario: &Scenario,
        scale: &Scale,
        input: &Input<'_>,
        milestones: &[Stamped],
        bins: &[Bin],
    ) {
        if !scenario.needs_cluster() {
            return;
        }

        self.out_of_sync = Some(replication::find_periods(scenario, scale, input));
        reassignments::add_unplanned(&mut self.reassignments, scenario, scale, input, milestones);
        for row in &mut self.reassignments {
            row.throttle = throttles::of_reassignment(scenario, scale, input, row);
        }
        self.moved_keys = moved_keys::count(scenario, scale, input);

        let last_send_ns = bins.iter().filter(|bin| bin.offered > 0).map(|bin| bin.at_ns).max();
        self.growth = self.brokers.find_growth(scenario, scale, last_send_ns.unwrap_or(input.end_ns));
    }
}
