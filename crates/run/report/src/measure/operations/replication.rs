//! The periods in which partitions were under-replicated.

use history::hosts::node_id;
use scenario::{FaultKind, Scenario, Support, timers};
use serde::{Deserialize, Serialize};

use crate::measure::fault_span::FaultSpan;
use crate::measure::input::Input;
use crate::measure::operations::throttles;
use crate::measure::scale::Scale;

/// A period that ends when no partition is under-replicated any more.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OutOfSync {
    /// The label of the fault that preceded the first ISR shrink.
    pub fault: Option<String>,
    /// The start of that fault, or the time of the ISR shrink if there was no fault.
    pub start_ns: u64,
    pub end_ns: u64,
    /// Whether partitions were still under-replicated when the last phase ended.
    pub is_unfinished: bool,
    /// The part of the period after the end of the fault.
    pub catch_up_ns: u64,
    /// The peak number of under-replicated partitions.
    pub partitions: u32,
    /// The replication throttle that was set, in bytes per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttle: Option<u64>,
}

impl OutOfSync {
    pub(crate) const fn length_ns(&self) -> u64 {
        self.end_ns.saturating_sub(self.start_ns)
    }
}

pub(super) fn find_periods(scenario: &Scenario, scale: &Scale, input: &Input<'_>) -> Vec<OutOfSync> {
    // An ISR shrinks when a session expires, or at most 1.5 × `replica.lag.time.max.ms` after a follower stops.
    let detection_ns = timers::ms(scenario, "broker.session.timeout.ms")
        .saturating_add(timers::ms(scenario, "replica.lag.time.max.ms").saturating_mul(3) / 2);

    let mut periods: Vec<OutOfSync> = Vec::new();
    let mut runs =
        input.gauges.chunk_by(|one, next| (one.under_replicated > 0) == (next.under_replicated > 0)).peekable();
    while let Some(run) = runs.next() {
        let partitions = run.iter().map(|gauge| gauge.under_replicated).max().unwrap_or(0);
        if partitions == 0 {
            continue;
        }

        let shrunk_ns = run[0].at_ns;
        let earliest_ns = shrunk_ns.saturating_sub(detection_ns).max(periods.last().map_or(0, |it| it.end_ns));
        let fault = input.faults.iter().rfind(|it| (earliest_ns..=shrunk_ns).contains(&it.start_ns) && hits_node(it));
        let start_ns = fault.map_or(shrunk_ns, |it| it.start_ns);
        if start_ns >= input.end_ns {
            break;
        }

        let in_sync_ns = runs.peek().map_or(u64::MAX, |next| next[0].at_ns);
        let end_ns = in_sync_ns.min(input.end_ns);
        periods.push(OutOfSync {
            fault: fault.map(|it| it.label.clone()),
            start_ns,
            end_ns,
            is_unfinished: in_sync_ns > input.end_ns,
            catch_up_ns: end_ns.saturating_sub(fault.map_or(start_ns, |it| it.end_ns)),
            partitions,
            throttle: throttles::configured(scenario, scale, input, end_ns),
        });
    }
    periods
}

/// Whether a fault may have disturbed a node. Admin operations do not.
fn hits_node(fault: &FaultSpan) -> bool {
    let support = FaultKind::named(&fault.kind).map(|kind| kind.spec().traits.on_real_cluster);
    support != Some(Support::Administrator) && fault.hosts.iter().any(|host| !node_id(host).is_none())
}
