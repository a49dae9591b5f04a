//! The findings that follow from comparing the measurements with the scenario's expectations.

use collections::SortedMap;
use protocol::TopicPartition;
use scenario::timers::Bound;

use crate::measure::Gap;
use crate::metrics::amount::Amounts;
use crate::result::idle::IdleRow;
use crate::result::rows::SloRow;
use crate::verdict::fingerprint::Mark;
use crate::verdict::reason::VerdictReason;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Evaluation {
    pub slo: Vec<SloRow>,
    /// The longest outage of each SLO on `outage` or `availability`, by the SLO's index. It is not stored.
    pub slo_outages: SortedMap<usize, SloOutage>,
    /// The metrics that were computed while the SLOs were checked. A stored result adds the metrics of the tables.
    pub(crate) slo_metrics: Amounts,
    /// The longest outage that the configured timeouts explain. `None` for a scenario without a cluster.
    pub bound: Option<Bound>,
    /// Whether the limit of an SLO is that bound. It is not stored.
    pub is_bound_used: bool,
    /// The loads and programs that did no work, and the hand-written faults that had no effect.
    pub idle: Vec<IdleRow>,
    /// The [`Mark`] of each violated check that has one, by the check's slug.
    pub marks: SortedMap<String, Mark>,
    /// The findings that have no table, such as a failed consistency check. Their order does not affect the verdict.
    pub other: Vec<VerdictReason>,
}

/// The longest time in which a partition acknowledged nothing, within the period and the scope of an SLO.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SloOutage {
    pub partition: TopicPartition,
    pub gap: Gap,
}
