//! The rules for the share coordinator: the records that it writes to `__share_group_state`, how far it prunes that
//! log, and its responses.

use protocol::messages::{
    ShareSnapshotValue, ShareUpdateValue, read_share_group_state_response as read,
    write_share_group_state_request as write,
};
use protocol::{LeaderEpoch, Offset};

use crate::checks::share_groups::context::PartitionContext;
use crate::checks::share_groups::losses::StatePart;
use crate::checks::share_groups::spans::{ALL_OFFSETS, OffsetRangeMap, inclusive_range};
use crate::checks::share_groups::state::{
    DeleteStateRequest, DeliveryStates, RecordState, SharePartition, StateEpochHistory, StateEpochId, StoredState,
};
use crate::display::ValueOr;
use crate::model::partition::lineage::{LogView, WriteStamp};
use crate::model::partition::versions::KeyStates;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::coordinator_write::CoordinatorWrite;
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Unknown, stored_value};

rules! {
    /// Only ShareSnapshot records after the share-partition's last tombstone count.
    NO_SNAPSHOT = "share-replay/no-snapshot", "a ShareUpdate record has no preceding ShareSnapshot record";
    /// Each DeleteShareGroupState request allows the process that received the request to write one tombstone. Not
    /// checked if the request timed out.
    UNREQUESTED_DELETION = "share-replay/deleted",
        "share-partition state for an existing topic was deleted without a request", tags: [Critical];
    /// See KAFKA-19456.
    LEADER_EPOCH = "share-replay/leader-epoch",
        "a share-partition's leader epoch changed without a ReadShareGroupState that raises it";
    /// See KAFKA-19456.
    STATE_EPOCH = "share-replay/state-epoch",
        "a share-partition's state epoch changed without an initialization that raises it";
    /// Applies to the records in `__share_group_state`.
    START_DECREASED = "share-start/fell",
        "a share-partition's stored start offset decreased within one state epoch", tags: [Offsets];
    /// When two states of a record conflict, the higher delivery count wins, and then the higher delivery state.
    WRONG_SNAPSHOT = "share-replay/snapshot", "a ShareSnapshot record omits delivery state that was stored earlier";
    /// A start offset that `share.auto.offset.reset=latest` chose counts only from the first state write on.
    START_PASSED_UNFINISHED = "share-start/passed",
        "a share-partition's stored start offset passed a record whose delivery was not finished",
        tags: [ClientHarm, DataLoss, Offsets];
    /// An acknowledgement of type Gap from the lock holder counts as a rejection.
    FINISHED_EARLY = "share-complete/finished-early",
        "a share group stored a record as finished before an accept, reject or final delivery",
        tags: [ClientHarm, DataLoss];
    /// The last committed snapshot of each share-partition must be kept.
    PRUNED = "share-replay/pruned", "__share_group_state was pruned past a snapshot that is still needed",
        tags: [Critical];
    /// The expected state comes from replaying all records, including pruned records.
    WRONG_READ = "share-replay/read", "a share coordinator returned state that does not match its log";
    /// Applies to both the leader epoch and the state epoch of a WriteShareGroupState request.
    UNFENCED = "share-replay/unfenced", "a share coordinator accepted a write with a stale epoch";
    /// Before a successful WriteShareGroupState response, the `__share_group_state` records that store the write must
    /// be below the high watermark.
    EARLY_RESPONSE = "share-replay/early", "a share coordinator acknowledged a write before it was committed";
}

/// The record type in the key of a ShareSnapshot record.
const SNAPSHOT_RECORD_TYPE: i16 = 0;

/// Builds the [`DeliveryStates`] of a record or a message. This is a macro because each of them has its own type for
/// state batches.
macro_rules! content {
    ($value:expr) => {{
        let start = $value.start_offset;
        let mut states = OffsetRangeMap::default();
        for it in &$value.state_batches {
            let state = RecordState { count: it.delivery_count, state: it.delivery_state };
            states.set_at_least(inclusive_range(it.first_offset.max(start), it.last_offset), state);
        }
        DeliveryStates { start, states }
    }};
}

/// Checks a record that is appended to `__share_group_state`, and applies it to the model. Returns the parts of the
/// state that only this record stores.
pub(crate) fn check_state_record(
    context: &PartitionContext<'_>,
    share: &mut SharePartition,
    kind: i16,
    write: &CoordinatorWrite<'_>,
) -> RuleResult<Vec<StatePart>> {
    if write.record.value.is_none() {
        check_tombstone(context, share, write);
        return Ok(vec![StatePart::Whole]);
    }

    // Find the state before this record. The previous record is a state, a tombstone, absent, or not known.
    let newest = share.stored.in_log(write.view).next();
    let (before, last_tombstone) = match newest {
        Some(Some((_, Some(before)))) => (Some(before), before.epoch_id.last_tombstone),
        Some(Some((stamp, None))) => (None, Some(stamp.offset)),
        None => (None, None),
        Some(None) => {
            for guarantee in [Guarantee::ShareReplay, Guarantee::ShareStart, Guarantee::ShareComplete] {
                context.count_unchecked(guarantee, Unknown::LogContents);
            }
            return apply_to_unknown_state(share, kind, write);
        }
    };

    let after = if kind == SNAPSHOT_RECORD_TYPE {
        parse_snapshot(write, last_tombstone)?
    } else {
        context.require(before.is_some(), NO_SNAPSHOT, format_args!("at {}", write.stamp.offset));
        apply_update(before.or_not_applicable()?, &write.value().or_undecodable()?)
    };
    check_epochs(context, share, before, &after);

    let epoch_history = share.epoch_histories.entry(after.epoch_id).or_default();
    let parts = match before {
        Some(before) if before.epoch_id == after.epoch_id => {
            check_state_change(context, epoch_history, &before.content, &after.content);
            changed_parts(before, &after)
        }
        _ => {
            epoch_history.initialized = (context.event.now, after.content.start);
            vec![StatePart::Initialization]
        }
    };

    epoch_history.record_stored_state(&after.content);
    share.stored.push(write.stamp, Some(after));
    Ok(parts)
}

/// Applies a record to the model when the log's earlier records are not known. A snapshot makes the state known again.
fn apply_to_unknown_state(
    share: &mut SharePartition,
    kind: i16,
    write: &CoordinatorWrite<'_>,
) -> RuleResult<Vec<StatePart>> {
    let epoch_id = share.epoch_histories.keys().next_back().copied().unwrap_or_default();
    let content = DeliveryStates { start: -1, states: OffsetRangeMap::default() };
    let empty_state = StoredState { epoch_id, leader_epoch: -1, content, snapshot: write.stamp };
    let after = if kind == SNAPSHOT_RECORD_TYPE {
        if share.last_tombstone.is_some() {
            instrument::sometimes!("share_state_recreated_in_unknown_log");
        }
        let after = parse_snapshot(write, share.last_tombstone)?;
        share.stored.push(write.stamp, Some(after.clone()));
        after
    } else {
        apply_update(&empty_state, &write.value().or_undecodable()?)
    };
    let new = StateEpochHistory { initialized: (write.stamp.at, after.content.start), ..StateEpochHistory::default() };
    share.epoch_histories.entry(after.epoch_id).or_insert(new).record_stored_state(&after.content);
    Ok(changed_parts(&empty_state, &after))
}

/// Checks that a tombstone was requested from this process, or that the topic no longer exists.
fn check_tombstone(context: &PartitionContext<'_>, share: &mut SharePartition, write: &CoordinatorWrite<'_>) {
    let event = context.event;
    let started_at = event.rule_context.map(|rule_context| rule_context.node.started_at);
    let is_to_this_process = |it: &DeleteStateRequest| it.host == *event.host && Some(it.read_at) >= started_at;
    match share.pending_deletions.iter().position(is_to_this_process).map(|index| share.pending_deletions.remove(index))
    {
        Some(request) if request.has_timed_out => {
            context.count_unchecked(Guarantee::ShareReplay, Unknown::RequestOutcome)
        }
        request => context.require_always(
            request.is_some() || !event.access.has_topic(context.key.topic_id),
            UNREQUESTED_DELETION,
            format_args!("at {}", write.stamp.offset),
        ),
    }
    share.last_tombstone = Some(write.stamp.offset);
    share.stored.push(write.stamp, None);
}

fn parse_snapshot(write: &CoordinatorWrite<'_>, last_tombstone: Option<Offset>) -> RuleResult<StoredState> {
    let value: ShareSnapshotValue = write.value().or_undecodable()?;
    let epoch_id = StateEpochId { last_tombstone, state_epoch: value.state_epoch };
    Ok(StoredState { epoch_id, leader_epoch: value.leader_epoch, content: content!(value), snapshot: write.stamp })
}

/// Returns the parts of the state that changed from `before` to `after`.
fn changed_parts(before: &StoredState, after: &StoredState) -> Vec<StatePart> {
    let mut changed = OffsetRangeMap::default();
    changed.set(before.content.start.max(0)..after.content.start, ());
    for (offsets, _) in after.content.states.within(ALL_OFFSETS) {
        changed.set(offsets, ());
    }
    for (offsets, old) in before.content.states.within(ALL_OFFSETS) {
        if old.is_finished() {
            changed.remove(offsets);
            continue;
        }
        for (same, _) in after.content.states.within(offsets).filter(|(_, new)| *new == old) {
            changed.remove(same);
        }
    }
    let mut parts = Vec::from_iter(changed.within(ALL_OFFSETS).map(|(offsets, ())| StatePart::States(offsets)));
    if before.leader_epoch != after.leader_epoch {
        parts.push(StatePart::Fence(LeaderEpoch(after.leader_epoch)));
    }
    parts
}

/// Applies a ShareUpdate record. A leader epoch or start offset of -1 means "unchanged".
fn apply_update(before: &StoredState, update: &ShareUpdateValue) -> StoredState {
    let mut after = before.clone();
    if update.leader_epoch != -1 {
        after.leader_epoch = update.leader_epoch;
    }
    if update.start_offset != -1 {
        after.content.start = update.start_offset;
    }
    for (offsets, state) in content!(update).states.within(ALL_OFFSETS) {
        after.content.states.set_at_least(offsets, *state);
    }
    after.content.states.remove(0..after.content.start);
    after
}

/// Checks that an epoch only rises, and only to a value that a request has carried.
fn check_epochs(
    context: &PartitionContext<'_>,
    share: &SharePartition,
    before: Option<&StoredState>,
    after: &StoredState,
) {
    match before {
        Some(before) if before.epoch_id == after.epoch_id => {
            let old = before.leader_epoch;
            let new = after.leader_epoch;
            context.require(
                new == old || new > old && share.requested_leader_epochs.contains(&new),
                LEADER_EPOCH,
                format_args!("changed from {old} to {new}"),
            );
        }
        _ => {
            let old = before.map(|before| before.epoch_id.state_epoch);
            let new = after.epoch_id.state_epoch;
            context.require(
                Some(new) > old && share.requested_state_epochs.contains(&new),
                STATE_EPOCH,
                format_args!("{new} after {}", ValueOr(old, "none")),
            );
        }
    }
}

/// Checks a change of the stored state within one state epoch.
fn check_state_change(
    context: &PartitionContext<'_>,
    epoch_history: &StateEpochHistory,
    before: &DeliveryStates,
    after: &DeliveryStates,
) {
    let detail = format_args!("{} after {}", after.start, before.start);
    context.require(after.start >= before.start, START_DECREASED, detail);
    context.require(after.covers(before), WRONG_SNAPSHOT, format_args!("{after}; before: {before}"));

    let Some(source) = context.source(Guarantee::ShareStart) else { return };
    // The result of `share.auto.offset.reset` is stored only with the first write.
    let from = if before.start < 0 { epoch_history.loaded_start } else { before.start };
    context.require_none(
        source.unfinished(from..after.start, epoch_history),
        START_PASSED_UNFINISHED,
        format_args!("from {from} to {}", after.start),
    );

    for (offsets, _) in after.states.within(ALL_OFFSETS).filter(|(_, state)| state.is_finished()) {
        for new in epoch_history.stored_finished.gaps(offsets) {
            context.require_none(
                source.unfinished(new, epoch_history),
                FINISHED_EARLY,
                format_args!("in the state with {after}"),
            );
        }
    }
}

/// Checks that the new log start offset `start` of `__share_group_state` keeps the last committed snapshot. A later
/// snapshot is not enough, because the next leader may have only the committed records. Returns the position of the
/// snapshot.
pub(crate) fn check_pruning(
    context: &PartitionContext<'_>,
    share: &SharePartition,
    view: LogView<'_>,
    start: Offset,
) -> RuleResult<WriteStamp> {
    let (_, state) = stored_value(Guarantee::ShareReplay, share.stored.state_below(view, view.epoch.high_watermark))?;
    context.require(
        start <= state.snapshot.offset,
        PRUNED,
        format_args!("the log starts at {start}, but the last committed snapshot is at {}", state.snapshot.offset),
    );
    Ok(state.snapshot)
}

/// Returns the stored states that the coordinator's log had between a successful request and its response.
fn states_during_request<'a>(
    context: &PartitionContext<'_>,
    exchange: &Exchange<'_>,
    share: &'a SharePartition,
) -> RuleResult<KeyStates<'a, StoredState>> {
    let home =
        context.state_records.state_partition.as_ref().or_unchecked(Guarantee::ShareReplay, Unknown::UnwrittenState)?;
    exchange.check_coordinator(home, true)?.states(Guarantee::ShareReplay, &share.stored)
}

/// Checks that a ReadShareGroupState response returns a committed state.
pub(crate) fn check_read_response(
    context: &PartitionContext<'_>,
    exchange: &Exchange<'_>,
    share: &SharePartition,
    result: &read::PartitionResult,
) -> RuleResult {
    let states = states_during_request(context, exchange, share)?;
    let content = content!(result);
    context.require(
        states.any_committed(|it| it.epoch_id.state_epoch == result.state_epoch && it.content == content),
        WRONG_READ,
        format_args!("{content}; the log has {}", ValueOr(states.newest().map(|it| &it.content), "none")),
    );
    Ok(())
}

/// Checks that a successful WriteShareGroupState request had no stale epoch, and that its state is committed.
pub(crate) fn check_write_response(
    context: &PartitionContext<'_>,
    exchange: &Exchange<'_>,
    share: &SharePartition,
    requested: &write::PartitionData,
) -> RuleResult {
    let states = states_during_request(context, exchange, share)?;
    let is_current = |requested: i32, stored: i32| requested == -1 || requested >= stored;
    context.require(
        states.any(|it| {
            is_current(requested.state_epoch, it.epoch_id.state_epoch)
                && is_current(requested.leader_epoch, it.leader_epoch)
        }),
        UNFENCED,
        format_args!("state epoch {} and leader epoch {}", requested.state_epoch, requested.leader_epoch),
    );
    let content = content!(requested);
    context.require(
        states.any_committed(|it| it.content.start >= content.start && it.content.covers(&content)),
        EARLY_RESPONSE,
        format_args!("{content}"),
    );
    Ok(())
}
