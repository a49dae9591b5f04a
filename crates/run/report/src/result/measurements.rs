//! The numbers of a run. They say what happened, and not whether that was acceptable.

use history::exchanges::Exchanges;

use crate::measure::benchmark::BenchmarkMetrics;
use crate::measure::circumstances::{AcksRow, OutageRow, OverloadRow};
use crate::measure::operations::Operations;
use crate::measure::shortfall::Shortfall;
use crate::measure::usage::Usage;
use crate::measure::users::UserRow;
use crate::measure::{Delivery, Measured, Window};
use crate::metrics::amount::Amounts;
use crate::result::reduction::Reduction;
use crate::result::rows::EventCount;

/// The totals that the simulator, or the driver of a real cluster, has counted. No later stage changes them.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Counters {
    /// The length of the run: simulated time, or wall-clock time on a real cluster.
    pub virtual_ns: u64,
    /// The number of events in the simulated world.
    pub events: u64,
    /// Acknowledged Produce requests, as the clients count them.
    pub produce_requests: u64,
    /// Requests that brokers and controllers answered.
    pub requests: u64,
    /// How often each kind of cluster event happened, such as a leader change.
    pub happened: Vec<EventCount>,
    /// The Kafka users that failed to authenticate, were denied by an ACL, or were throttled by a quota.
    pub users: Vec<UserRow>,
    /// How the requests of the loads and programs have ended; `None` if that was not recorded.
    pub exchanges: Option<Exchanges>,
}

/// All measurements of a run. In a [`crate::RunResult`] they are in the units of the real cluster, even if the run was
/// scaled.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Measurements {
    pub counters: Counters,
    /// The phases with their actual times. The first window is the cluster's setup.
    pub windows: Vec<Window>,
    /// The tables of phases, faults, groups and seconds.
    pub measured: Measured,
    pub delivery: Delivery,
    /// Times in which partitions were unavailable, and the causes.
    pub outages: Vec<OutageRow>,
    /// Set if more records were offered than the cluster could handle.
    pub overload: Option<OverloadRow>,
    /// A period without faults in which too few records were acknowledged, and the cause.
    pub(crate) shortfall: Option<Shortfall>,
    /// What became of records with acks=0 or acks=1.
    pub acks: Vec<AcksRow>,
    pub usage: Usage,
    pub operations: Operations,
    /// The results of a workload of the OpenMessaging Benchmark. They have a file of their own.
    pub(crate) benchmark: Option<BenchmarkMetrics>,
    /// For a reduced run: whether each metric comes from the scaled timeline or from a full-size window.
    pub reduction: Reduction,
    /// The metrics that a reduced run takes from a full-size window, and not from the tables above.
    pub(crate) window_metrics: Amounts,
}
