//! The rules for ListOffsets, OffsetForLeaderEpoch, DeleteRecords and Metadata, whose responses must match the
//! replicas' state.

use std::ops::RangeInclusive;

use history::hosts::HostOf;
use protocol::messages::{DeleteRecordsRequest, ListOffsetsRequest, MetadataRequest, OffsetForLeaderEpochRequest};
use protocol::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use crate::checks::partitions::roles::{Requirement, Roles};
use crate::display::LabelledPair;
use crate::model::partition::lineage::LogView;
use crate::model::partition::written::WrittenLog;
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::exchange::{Exchange, PartitionPair};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};
use crate::reasons::BATCH_REMOVED;

rules! {
    /// Applies to Fetch, ListOffsets. Checks the last stable offset.
    LAST_STABLE_BEHIND = "responses-match-state/last-stable-behind",
        "the last stable offset did not advance although no open transaction held it back",
        tags: [Offsets, Transaction];
    /// Applies to Fetch, ListOffsets. Checks the last stable offset.
    LAST_STABLE_AHEAD = "responses-match-state/last-stable-ahead",
        "the last stable offset passed an open transaction or the high watermark",
        tags: [Offsets, Transaction, Outside];
    /// Applies to Fetch, OffsetForLeaderEpoch. Checks the end of an epoch.
    EPOCH_END = "responses-match-state/epoch-end", "a leader returned the wrong end offset for a leader epoch",
        tags: [Outside];
    /// Applies to ListOffsets. Checks the earliest and the latest offset.
    LIST_OFFSETS = "responses-match-state/list-offsets", "ListOffsets returned the wrong earliest or latest offset";
    /// The offset must be below the high watermark, or below the last stable offset with `read_committed`.
    LOOKUP_BY_TIME = "committed-first/lookup-by-time",
        "ListOffsets by timestamp returned an offset that is not yet visible to the consumer";
    /// A new leader must return OFFSET_NOT_AVAILABLE until the records of earlier epochs are committed (KIP-207).
    END_OF_NEW_LEADER = "committed-first/end-of-new-leader",
        "a new leader answered ListOffsets(latest) before its high watermark had caught up", tags: [Outside];
    /// The error is valid only while the high watermark is below the start offset of the leader epoch.
    LOG_END_WITHHELD = "valid-accepted/log-end-withheld",
        "ListOffsets returned OFFSET_NOT_AVAILABLE although the high watermark had caught up";
    /// OFFSET_OUT_OF_RANGE is valid only above the high watermark.
    VALID_DELETE_RECORDS = "valid-accepted/delete-records",
        "DeleteRecords rejected an offset at or below the high watermark", tags: [Offsets];
    /// Applies to DeleteRecords.
    EARLY_DELETE_RECORDS = "committed-first/delete-records",
        "DeleteRecords succeeded before all in-sync replicas had advanced their log start offset";
    /// Applies to Metadata.
    METADATA_LEADER_EPOCH = "epoch-steps/metadata-leader-epoch",
        "Metadata returned an older leader epoch than the broker's own replica has", tags: [Outside];
    /// Applies to Metadata. Checks the leader of an epoch.
    METADATA_LEADER = "responses-match-state/metadata-leader", "Metadata returned the wrong leader for a leader epoch",
        tags: [Outside];
}

/// The special timestamps of ListOffsets.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
/// The replica id of consumers, and that of debugging tools, which may also query followers.
const CONSUMER_REPLICA_ID: i32 = -1;
const DEBUGGING_REPLICA_ID: i32 = -2;
/// The value of `IsolationLevel` for `read_committed`.
const READ_COMMITTED: i8 = 1;

/// The replica's log. The rule is skipped if the replica has changed its role or truncated since the request was read.
fn unchanged_log<'a>(
    exchange: &Exchange<'a>,
    guarantee: Guarantee,
    replica: &Replica,
) -> RuleResult<(&'a WrittenLog, LogView<'a>)> {
    if replica.truncated_at >= exchange.read_at || replica.role.since() >= exchange.read_at {
        return Err(Skip::Unchecked(guarantee, Unknown::StateChangedDuringRequest));
    }
    if *replica.end.now() == Offset::ZERO && !replica.role.now().is_leader() {
        return Err(Skip::NotApplicable);
    }
    exchange.log_of(guarantee, replica)
}

/// Checks a last stable offset that the replica computed while its high watermark was within the given range.
pub(crate) fn check_last_stable(
    exchange: &Exchange<'_>,
    replica: &Replica,
    returned: Offset,
    high_watermark: RangeInclusive<Offset>,
) -> RuleResult {
    let (log, view) = unchanged_log(exchange, Guarantee::ResponsesMatchState, replica)?;
    let last_stable =
        |end| log.last_stable_offset(view, end).or_unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents);
    if let Some(lowest_valid) = exchange.count_if_unchecked(last_stable(*high_watermark.start())) {
        exchange.require(
            returned >= lowest_valid,
            LAST_STABLE_BEHIND,
            format_args!("got {returned}, expected at least {lowest_valid}"),
        );
    }

    // After opening or truncating a log, a replica treats all markers in the log as committed. The upper bound
    // therefore uses the log end offset instead of the high watermark.
    let stable_end = last_stable(*replica.end.now())?.max(*replica.start.now());
    let committed_end = exchange.model.replicated_end(&replica.partition).max(*high_watermark.end());
    exchange.require_unless(
        returned <= stable_end.min(committed_end),
        log.is_removed(stable_end.plus(-1)).then_some(BATCH_REMOVED),
        LAST_STABLE_AHEAD,
        format_args!("got {returned}, but the log is stable below {stable_end} and committed below {committed_end}"),
    );
    Ok(())
}

/// The largest epoch up to `requested_epoch` in the leader's log, and that epoch's end offset (`None` for the current
/// epoch). The rule is skipped if the replica is not the leader, or if the epoch lies below the log start offset.
pub fn epoch_end(
    exchange: &Exchange<'_>,
    replica: &Replica,
    requested_epoch: LeaderEpoch,
) -> RuleResult<(LeaderEpoch, Option<Offset>)> {
    let role = replica.role.now();
    if !role.is_leader() || requested_epoch.0 < 0 || requested_epoch > role.epoch {
        return Err(Skip::NotApplicable);
    }
    if replica.role.since() >= exchange.read_at {
        return Err(Skip::Unchecked(Guarantee::ResponsesMatchState, Unknown::StateChangedDuringRequest));
    }
    if requested_epoch < role.epoch && replica.damage.has_misread_epochs() {
        return Err(Skip::Unchecked(Guarantee::ResponsesMatchState, Unknown::StateFromCorruptFile));
    }

    let view = exchange.leader_log(replica)?.view;
    match view.end_of_epoch(requested_epoch) {
        Some((_, Some(end))) if end <= *replica.start.now() => Err(Skip::NotApplicable),
        Some(found) => Ok(found),
        None if view.has_all_epochs() => Err(Skip::NotApplicable),
        None => Err(Skip::Unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents)),
    }
}

/// Whether a fetcher's log, which ends at `offset` in `last_epoch`, has certainly diverged from the leader's log.
pub fn diverges(exchange: &Exchange<'_>, replica: &Replica, last_epoch: LeaderEpoch, offset: Offset) -> bool {
    epoch_end(exchange, replica, last_epoch)
        .is_ok_and(|(epoch, end)| epoch < last_epoch || end.is_some_and(|end| end < offset))
}

/// Checks the epoch and the end offset that a leader has returned for `requested_epoch`.
pub(crate) fn check_epoch_end(
    exchange: &Exchange<'_>,
    replica: &Replica,
    requested_epoch: LeaderEpoch,
    returned: (LeaderEpoch, Offset),
) -> RuleResult {
    let (epoch, end) = epoch_end(exchange, replica, requested_epoch)?;
    // From outside, an epoch without batches may not have been seen.
    let latest_epoch = if exchange.model.is_outside { requested_epoch.max(epoch) } else { epoch };
    exchange.require(
        (epoch..=latest_epoch).contains(&returned.0)
            && end
                .map_or(replica.end.possibly_held(exchange.read_at, |end| *end == returned.1), |end| end == returned.1),
        EPOCH_END,
        format_args!(
            "requested epoch {requested_epoch}: got {}, expected epoch {epoch} and end {}",
            LabelledPair(["epoch", "end"], returned),
            end.unwrap_or(*replica.end.now())
        ),
    );
    Ok(())
}

pub(crate) fn check_offset_for_leader_epoch(exchange: &Exchange<'_>, roles: &mut Roles) -> RuleResult {
    let (request, response) = exchange.decode::<OffsetForLeaderEpochRequest>()?;
    for PartitionPair { key, requested, result } in exchange.pair_partitions(request, response) {
        let error = exchange.check_partition_error(result.error_code);
        let requirement = Requirement { epoch: requested.current_leader_epoch, ..Requirement::LEADER };
        if let Some(replica) = roles.check_partition_result(exchange, &key, error, requirement)
            && error.is_ok()
        {
            let returned = (LeaderEpoch(result.leader_epoch), Offset(result.end_offset));
            let requested_epoch = LeaderEpoch(requested.leader_epoch);
            exchange.count_if_unchecked(check_epoch_end(
                &exchange.with_partition(&replica.partition),
                replica,
                requested_epoch,
                returned,
            ));
        }
    }
    Ok(())
}

pub(crate) fn check_list_offsets(exchange: &Exchange<'_>, roles: &mut Roles) -> RuleResult {
    let (request, response) = exchange.decode::<ListOffsetsRequest>()?;
    let reads_committed = request.isolation_level == READ_COMMITTED;
    for PartitionPair { key, requested, result } in exchange.pair_partitions(request, response) {
        let error = exchange.check_partition_error(result.error_code);
        let epoch = requested.current_leader_epoch;
        let requirement =
            Requirement { epoch, needs_leader: request.replica_id != DEBUGGING_REPLICA_ID, may_reject: epoch < -1 };
        let Some(replica) = roles.check_partition_result(exchange, &key, error, requirement) else { continue };
        let exchange = exchange.with_partition(&replica.partition);
        let returned = Offset(result.offset);
        if requested.timestamp == LATEST && request.replica_id == CONSUMER_REPLICA_ID {
            exchange.count_if_unchecked(check_offset_availability(&exchange, replica, error));
        }

        let expected = match requested.timestamp {
            _ if !error.is_ok() => continue,
            EARLIEST => &replica.start,
            LATEST if request.replica_id != CONSUMER_REPLICA_ID => &replica.end,
            LATEST if !reads_committed => &replica.high_watermark,
            LATEST => {
                let at_request = replica.high_watermark.at(exchange.read_at).copied().unwrap_or(Offset::ZERO);
                exchange.count_if_unchecked(check_last_stable(
                    &exchange,
                    replica,
                    returned,
                    at_request..=*replica.high_watermark.now(),
                ));
                continue;
            }
            _ if request.replica_id == CONSUMER_REPLICA_ID && requested.timestamp >= MAX_TIMESTAMP => {
                exchange.count_if_unchecked(check_timestamp_lookup(&exchange, replica, returned, reads_committed));
                continue;
            }
            _ => continue,
        };
        exchange.require(
            expected.possibly_held(exchange.read_at, |offset| *offset == returned),
            LIST_OFFSETS,
            format_args!("got {returned}, expected {} for timestamp {}", expected.now(), requested.timestamp),
        );
    }
    Ok(())
}

/// Checks that a lookup by timestamp has returned an offset that the consumer may read.
fn check_timestamp_lookup(
    exchange: &Exchange<'_>,
    replica: &Replica,
    found: Offset,
    reads_committed: bool,
) -> RuleResult {
    let (log, view) = unchanged_log(exchange, Guarantee::CommittedFirst, replica)?;
    let last_stable = || {
        exchange.count_if_unchecked(
            log.last_stable_offset(view, *replica.end.now())
                .or_unchecked(Guarantee::CommittedFirst, Unknown::LogContents),
        )
    };
    let stable_end = if reads_committed { last_stable() } else { None };
    let committed = *replica.high_watermark.now();
    let end = stable_end.map_or(committed, |stable_end| stable_end.min(committed));
    let exemption = (found < committed && log.is_removed(end.plus(-1))).then_some(BATCH_REMOVED);
    exchange.require_unless(
        found < end,
        exemption,
        LOOKUP_BY_TIME,
        format_args!("got offset {found}; the consumer may only read below {end}"),
    );
    Ok(())
}

/// Checks that a leader returns the latest offset exactly if its high watermark has reached the start of its epoch, and
/// OFFSET_NOT_AVAILABLE otherwise (KIP-207).
fn check_offset_availability(exchange: &Exchange<'_>, replica: &Replica, error: ErrorCode) -> RuleResult {
    let leader_log = exchange.leader_log(replica)?;
    if replica.role.since() >= exchange.read_at {
        return Err(Skip::Unchecked(Guarantee::CommittedFirst, Unknown::StateChangedDuringRequest));
    }
    let start = leader_log.view.epoch.start;
    let detail = format_args!(
        "{error} with high watermark {}; the leader epoch starts at {start}",
        leader_log.view.epoch.high_watermark
    );
    if error.is_ok() {
        exchange.require(leader_log.view.epoch.high_watermark >= start, END_OF_NEW_LEADER, detail);
    } else if error == ErrorCode::OffsetNotAvailable {
        exchange.require(leader_log.initial_high_watermark < start, LOG_END_WITHHELD, detail);
    }
    Ok(())
}

pub(crate) fn check_delete_records(exchange: &Exchange<'_>, roles: &mut Roles) -> RuleResult {
    let (request, response) = exchange.decode::<DeleteRecordsRequest>()?;
    for PartitionPair { key, requested, result } in exchange.pair_partitions(request, response) {
        let error = exchange.check_partition_error(result.error_code);
        let Some(replica) = roles.check_partition_result(exchange, &key, error, Requirement::LEADER) else { continue };
        let context = exchange.context.with_partition(&replica.partition);
        if error == ErrorCode::OffsetOutOfRange {
            context.require(
                requested.offset < 0
                    || replica.high_watermark.possibly_held(exchange.read_at, |end| end.0 < requested.offset),
                VALID_DELETE_RECORDS,
                format_args!("{} with high watermark {}", requested.offset, replica.high_watermark.now()),
            );
        } else if error.is_ok() {
            // The leader must have waited for every replica that was in the ISR throughout the request.
            let start = result.low_watermark.max(requested.offset);
            let mut members =
                replica.isr.now().iter().filter(|id| replica.isr.always_held(exchange.read_at, |it| it.contains(id)));
            let lagging_member = members.find(|id| {
                exchange.model.replica(**id, &replica.partition).is_some_and(|it| it.highest.log_start < start)
            });
            context.require(
                lagging_member.is_none(),
                EARLY_DELETE_RECORDS,
                format_args!("the log of {} begins below {start}", HostOf(lagging_member.map_or(-1, |id| id.0))),
            );
        }
    }
    Ok(())
}

pub(crate) fn check_metadata(exchange: &Exchange<'_>) -> RuleResult {
    let (_, response) = exchange.decode::<MetadataRequest>()?;
    for topic in &response.topics {
        let Some(name) = exchange.model.topics.get(&topic.topic_id) else {
            // Before version 10 a response has only the topic's name, which is ambiguous if the topic was recreated.
            if !topic.partitions.is_empty() {
                exchange.count_unchecked(Guarantee::ResponsesMatchState, Unknown::Topic);
            }
            continue;
        };
        for returned in &topic.partitions {
            let partition = TopicPartition::new(name.clone(), returned.partition_index);
            let context = exchange.context.with_partition(&partition);
            let epoch = LeaderEpoch(returned.leader_epoch);
            let detail = format_args!("leader {} in epoch {epoch}", returned.leader_id);
            if let Some(replica) = exchange.model.replica(exchange.node.id, &partition) {
                let is_behind =
                    replica.role.always_held(exchange.read_at, |role| role.topic == *name && role.epoch > epoch);
                context.require(!is_behind, METADATA_LEADER_EPOCH, detail);
            }
            if let Some(view) = exchange.model.written_log(&partition).and_then(|log| log.lineage.view_of_epoch(epoch))
            {
                let is_right = returned.leader_id < 0 || returned.leader_id == view.epoch.leader.0;
                context.require(is_right, METADATA_LEADER, detail);
            }
        }
    }
    Ok(())
}
