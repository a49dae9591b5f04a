//! Whether something is old enough to expire, by the clocks of the hosts.

use std::ops::RangeInclusive;

use history::Run;
use protocol::NodeId;

use crate::reason::reasons;

reasons! {
    /// Used by `acked-durable`, `acks-one`, `compaction-keeps-last`, `tombstones`. Covers a record or tombstone that
    /// was deleted early by no more than the clock skew. Tested by `retention_early_after_clock_step` and
    /// `tombstones_early_after_clock_step`.
    pub WRONG_CLOCK: Exemption = "aged-by-wrong-clock", "clock skew made the record look old enough to delete";
}

/// Why something may have expired.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum ExpiryReason {
    ByAge,
    /// It is younger than the limit, by no more than clocks were wrong.
    ByWrongClock,
}

/// Whether something that got its timestamp within `stamped` may look `limit_ms` old at `at_ns`: to this node, or
/// without one to any host at any moment until then.
pub fn is_due(
    run: &Run<'_>,
    node: Option<NodeId>,
    stamped: RangeInclusive<u64>,
    at_ns: u64,
    limit_ms: u64,
) -> Option<ExpiryReason> {
    let born_ns = *stamped.start();
    // Timestamps are whole milliseconds, so an age may look up to one longer.
    let reaches =
        |error_ns: u64| at_ns.saturating_sub(born_ns).saturating_add(error_ns).div_ceil(1_000_000) >= limit_ms;
    if reaches(0) {
        return Some(ExpiryReason::ByAge);
    }
    let facts = &run.log_facts;
    let readers = facts.wrong_clocks(if node.is_some() { at_ns } else { born_ns }..=at_ns);
    let ahead = readers.filter(|clock| node.is_none_or(|node| node == clock.node)).map(|clock| clock.ahead_ns);
    let behind = facts.wrong_clocks(stamped).map(|clock| clock.ahead_ns);
    let error_ns = ahead.fold(0, i64::max).abs_diff(behind.fold(0, i64::min));
    (reaches(error_ns) || !facts.are_complete && run.setup.clocks_lie).then_some(ExpiryReason::ByWrongClock)
}
