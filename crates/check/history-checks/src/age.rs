//! Decides whether a timestamp is old enough to expire, allowing for the clock skew of the hosts.

use std::ops::RangeInclusive;

use history::Run;
use protocol::NodeId;
use protocol::run_time::MILLISECOND;

use crate::reason::reasons;

reasons! {
    /// Used by `acked-durable`, `acks-one`, `compaction-keeps-last`, `tombstones`. Covers a record or tombstone that
    /// was deleted early by no more than the clock skew. Tested by `retention_early_after_clock_step` and
    /// `tombstones_early_after_clock_step`.
    pub WRONG_CLOCK: Exemption = "aged-by-wrong-clock", "clock skew made the record look old enough to delete";
}

/// Why a broker may have considered a record, a tombstone or a producer's state expired.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ExpiryReason {
    /// The true age had reached the limit.
    ByAge,
    /// The true age was below the limit, but clock skew can account for the difference.
    ByWrongClock,
}

/// Returns why a timestamp may look at least `limit_ms` old at the time `at_ns`, or `None` if it cannot.
///
/// The timestamp was taken at some time in `stamped_ns`. With a `node`, its age is measured by that node's clock at
/// `at_ns`. Without one, any host may have measured the age at any time up to `at_ns`.
pub fn find_expiry_reason(
    run: &Run<'_>,
    node: Option<NodeId>,
    stamped_ns: RangeInclusive<u64>,
    at_ns: u64,
    limit_ms: u64,
) -> Option<ExpiryReason> {
    let earliest_stamp_ns = *stamped_ns.start();
    let age_ns = at_ns.saturating_sub(earliest_stamp_ns);
    // Timestamps are whole milliseconds, so an age may look up to one millisecond higher than it is.
    let reaches_limit = |skew_ns: u64| age_ns.saturating_add(skew_ns).div_ceil(MILLISECOND) >= limit_ms;
    if reaches_limit(0) {
        return Some(ExpiryReason::ByAge);
    }

    // An age looks too high if the clock that measures it is ahead, or the clock that took the timestamp was behind.
    let facts = &run.log_facts;
    let measured_from_ns = if node.is_some() { at_ns } else { earliest_stamp_ns };
    let measuring_clocks =
        facts.wrong_clocks(measured_from_ns..=at_ns).filter(|clock| node.is_none_or(|node| node == clock.node));
    let most_ahead_ns = measuring_clocks.map(|clock| clock.ahead_ns).fold(0, i64::max);
    let most_behind_ns = facts.wrong_clocks(stamped_ns).map(|clock| clock.ahead_ns).fold(0, i64::min);

    let has_unknown_skew = !facts.are_complete && run.setup.clocks_lie;
    (reaches_limit(most_ahead_ns.abs_diff(most_behind_ns)) || has_unknown_skew).then_some(ExpiryReason::ByWrongClock)
}
