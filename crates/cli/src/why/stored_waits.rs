//! Tells from a stored result how much of its run must be replayed to find the longest wait of a kind.

use std::ops::Range;

use explain::waits::{Choice, Slowest};
use protocol::run_time::SECOND;
use report::StoredResult;
use report::measure::{BIN_NS, Window};
use scenario::Scenario;

/// An explanation also looks at what happened shortly after its wait.
const MARGIN_NS: u64 = SECOND;

/// The length of a wait, and a period that contains it.
struct StoredWait {
    length_ns: u64,
    within: Range<u64>,
}

/// A time by which the longest wait of the choice has ended. `None` if the result does not tell.
pub(super) fn find_needed_end(stored: &StoredResult, plan: &Scenario, choice: &Choice) -> Option<u64> {
    let waits = list_waits(stored, plan, choice)?;
    let is_selected = |phase: &&Window| choice.phase.as_ref().map_or(phase.measured, |name| *name == phase.name);
    let phases = Vec::from_iter(stored.windows.iter().filter(is_selected));
    let is_in_phases = |at_ns: u64| phases.iter().any(|phase| (phase.start_ns..phase.end_ns).contains(&at_ns));
    let has_gap = |time: &Range<u64>| phases.iter().any(|it| time.contains(&it.end_ns) && !is_in_phases(it.end_ns));

    // A wait that reaches beyond the selected phases may or may not count. So the answer is at least as long as the
    // longest wait that certainly counts, and it has ended once all such waits have.
    let certain = waits.iter().filter(|wait| is_in_phases(wait.within.start) && !has_gap(&wait.within));
    let least_ns = certain.map(|wait| wait.length_ns).max().unwrap_or(0);
    let last_start_ns = phases.last()?.end_ns;
    let possible = waits.iter().filter(|wait| wait.length_ns >= least_ns && wait.within.start < last_start_ns);
    Some(possible.map(|wait| wait.within.end).max()? + MARGIN_NS)
}

fn list_waits(stored: &StoredResult, plan: &Scenario, choice: &Choice) -> Option<Vec<StoredWait>> {
    let wait = |length_ns, within| StoredWait { length_ns, within };
    let bins = &stored.measured.bins;
    let are_bins_merged = bins.windows(2).any(|pair| pair[1].at_ns > pair[0].at_ns + BIN_NS);

    Some(match choice.slowest {
        Slowest::Outage => {
            stored.outages.as_ref()?.iter().map(|it| wait(it.longest_ns, it.from_ns..it.to_ns)).collect()
        }
        Slowest::Rebalance => {
            let rebalances = stored.measured.groups.as_ref()?.iter().flat_map(|group| &group.rebalances);
            rebalances.map(|it| wait(it.end_ns - it.start_ns, it.start_ns..it.end_ns)).collect()
        }
        // The bins lack aborted records, and those of a reduced run have the latencies of its windows.
        Slowest::Produce if stored.reduction.is_some() || plan.transacting().next().is_some() => return None,
        Slowest::Produce if choice.record.is_none() && !are_bins_merged => {
            let longest = bins.iter().map(|bin| (bin.at_ns, bin.latency.max_us * 1_000));
            longest.map(|(at_ns, nanos)| wait(nanos, at_ns.saturating_sub(nanos)..at_ns + BIN_NS + nanos)).collect()
        }
        Slowest::Produce | Slowest::E2e => return None,
    })
}
