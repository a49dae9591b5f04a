//! The rules for AlterShareGroupOffsets and DescribeShareGroupOffsets.

use history_checks::Reason;
use history_checks::data_loss::GROUP_LOST_DATA;
use protocol::run_time::Time;

use crate::checks::share_groups::context::PartitionContext;
use crate::checks::share_groups::spans::Offsets;
use crate::checks::share_groups::state::{SharePartition, StateEpochHistory};
use crate::display::BracedList;
use crate::protocol_rule::context::{Guarantee, rules};

rules! {
    /// Without a new state epoch, an earlier write is not fenced (KAFKA-20910).
    RESET = "share-start/reset",
        "AlterShareGroupOffsets did not store the new start offset with a new state epoch", tags: [Offsets];
    /// Applies to DescribeShareGroupOffsets.
    LAG = "share-complete/lag", "a share group reports lag although all its deliveries are finished", tags: [Group];
}

/// Checks that a successful AlterShareGroupOffsets request has started a new state epoch at the requested offset. Only
/// a new state epoch fences earlier writes (KAFKA-20910). If the request lists the partition several times, `starts`
/// has several offsets, and any of them is accepted.
pub(crate) fn check_reset(context: &PartitionContext<'_>, share: &SharePartition, starts: &[i64], read_at: Time) {
    let mut initializations = share.epoch_histories.values().map(|epoch_history| epoch_history.initialized);
    context.require(
        initializations.any(|(at, stored)| at >= read_at && starts.contains(&stored)),
        RESET,
        format_args!("offset {}", BracedList(starts.iter())),
    );
}

/// Checks the start offset and lag in a DescribeShareGroupOffsets response. A negative value means "unknown".
pub(crate) fn check_described_lag(
    context: &PartitionContext<'_>,
    share: &SharePartition,
    start: i64,
    lag: i64,
    read_at: Time,
) {
    let Some(epoch_history) = share.epoch_histories.values().next_back() else { return };
    let Some(end) = context.source(Guarantee::ShareComplete).and_then(|source| source.log.highest_high_watermark)
    else {
        return;
    };
    // A deposed share coordinator may still respond with an older state.
    let is_current = start == epoch_history.stored_start
        && epoch_history.last_acknowledged_at.max(epoch_history.initialized.0) < read_at;
    if is_current && lag >= 0 && epoch_history.completed.gaps(start..end.0).is_empty() {
        let exemption = || lost_completion_exemption(context, epoch_history, start..end.0);
        let detail = format_args!("{lag}, from {start} to {end}");
        context.require_unless(lag == 0, exemption, LAG, detail);
    }
}

/// The exemption that applies if a data-loss event lost the stored completion of any record in `offsets`.
fn lost_completion_exemption(
    context: &PartitionContext<'_>,
    epoch_history: &StateEpochHistory,
    offsets: Offsets,
) -> Option<Reason> {
    for (completed, confirmations) in epoch_history.completed.within(offsets) {
        for offset in completed {
            let is_lost = |it| context.state_records.has_lost_states(context.event.model, offset..offset + 1, it);
            if confirmations.iter().all(is_lost) {
                return Some(GROUP_LOST_DATA);
            }
        }
    }
    context.lost_state_exemption()
}
