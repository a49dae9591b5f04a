//! The rules for ShareFetch responses: each record listed as acquired was acquired for this member, is contained in the
//! response, and is committed.

use protocol::batch::{BatchHeader, Batches};
use protocol::messages::share_fetch_response::PartitionData;
use protocol::run_time::Time;
use protocol::{Offset, Str};

use crate::checks::share_groups::context::PartitionContext;
use crate::checks::share_groups::source::SourceLog;
use crate::checks::share_groups::spans::{ALL_OFFSETS, DisplayOffsets, OffsetRangeMap, inclusive_range};
use crate::checks::share_groups::state::{LeaderState, StateEpochHistory};
use crate::model::partition::written::TransactionEnd;
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::skip::Unknown;
use crate::reasons::BATCH_REMOVED;

rules! {
    /// A response with a different delivery count than the acquisition also violates this rule.
    NOT_ACQUIRED = "share-exclusive/not-acquired",
        "ShareFetch returned records that were not acquired for the requesting member", tags: [Member];
    /// The high watermark is that of the partition's leader.
    UNCOMMITTED = "share-true/uncommitted", "ShareFetch returned a record at or above the high watermark",
        tags: [ClientHarm, DataLoss, Group];
    /// Batches are compared by base offset and checksum.
    OTHER_BATCH = "share-true/other-batch", "ShareFetch returned a batch that differs from the batch in the log",
        tags: [ClientHarm, DataLoss, Group, Offsets];
    /// The member would acknowledge the missing record as a gap, and never process it (KAFKA-19808).
    ABSENT = "share-true/absent", "a ShareFetch response lists a record as acquired but does not contain it",
        tags: [ClientHarm, DataLoss];
    /// Only batches with acquired records are checked.
    UNSTABLE = "share-true/unstable", "a read_committed share group received a record beyond the last stable offset",
        tags: [ClientHarm, Group, Offsets];
    /// Only batches with acquired records are checked.
    ABORTED = "share-true/aborted", "a read_committed share group received an aborted record",
        tags: [ClientHarm, DataLoss, Group, Transaction];
}

/// Checks that the records in a response were acquired for `member`. A higher delivery count in the model is allowed,
/// because the records may have been delivered again before the response was sent.
pub(crate) fn check_acquired(
    context: &PartitionContext<'_>,
    leader: &LeaderState,
    epoch_history: &StateEpochHistory,
    member: &Str,
    data: &PartitionData,
) {
    for range in &data.acquired_records {
        let offsets = inclusive_range(range.first_offset, range.last_offset);
        let count = range.delivery_count;
        let is_known =
            leader.deliveries.gaps(offsets.clone()).into_iter().all(|gap| epoch_history.completed.gaps(gap).is_empty());
        let mut deliveries = leader.deliveries.within(offsets.clone());
        context.require_always(
            is_known && deliveries.all(|(_, it)| it.count > count || it.count == count && it.member == *member),
            NOT_ACQUIRED,
            format_args!("{} with delivery count {count} to {member}", DisplayOffsets(&offsets)),
        );
    }
}

/// Checks that the response contains every acquired record, and that its batches are the committed ones.
pub fn check_records(
    context: &PartitionContext<'_>,
    epoch_history: &StateEpochHistory,
    data: &PartitionData,
    read_at: Time,
) {
    let Some(source) = context.source(Guarantee::ShareTrue) else { return };
    let Some(replica) = context.replica() else {
        return context.count_unchecked(Guarantee::ShareTrue, Unknown::StateChangedDuringRequest);
    };

    let mut missing = OffsetRangeMap::default();
    for range in &data.acquired_records {
        missing.set(inclusive_range(range.first_offset, range.last_offset), ());
    }
    let end = Offset(missing.end());
    context.require_always(
        replica.high_watermark.possibly_held(read_at, |committed| end <= *committed),
        UNCOMMITTED,
        format_args!("offset {}; the high watermark is {}", end.plus(-1), replica.high_watermark.now()),
    );

    // Parsing stops at an unreadable batch, whose records then count as missing.
    for batch in Batches::new(data.records.clone().unwrap_or_default()).map_while(Result::ok) {
        let header = &batch.header;
        let offsets = header.base_offset.0..header.next_offset().0;
        if missing.within(offsets.clone()).next().is_none() {
            continue;
        }
        missing.remove(offsets);
        let base = header.base_offset;
        let exemption = source.log.is_removed(base).then_some(BATCH_REMOVED);
        let committed = source.batch_at(base.0);
        context.require_unless(
            committed.is_some_and(|(first, batch)| first == base.0 && batch.crc == header.crc),
            || exemption.or_else(|| context.lost_record_exemption(base.0)),
            OTHER_BATCH,
            format_args!("at offset {base}"),
        );
        if !epoch_history.is_read_uncommitted && !header.is_control() {
            check_isolation(context, source, replica, header, read_at);
        }
    }

    context.require_none_unless(
        missing.within(ALL_OFFSETS).flat_map(|(offsets, ())| source.records(offsets, epoch_history)),
        |absent| replica.damage.read_exemption(Offset(absent), read_at),
        ABSENT,
        format_args!("which is not in any returned batch"),
    );
}

/// Checks that a batch for a `read_committed` group is below the last stable offset and was not aborted.
fn check_isolation(
    context: &PartitionContext<'_>,
    source: SourceLog<'_>,
    replica: &Replica,
    batch: &BatchHeader,
    read_at: Time,
) {
    let base = batch.base_offset;
    let committed = Offset(replica.highest.high_watermark);
    let Some(view) = source.view() else { return context.count_unchecked(Guarantee::ShareTrue, Unknown::LogContents) };
    // After a log is opened or truncated, a marker ends its transaction even if the marker is not committed yet.
    let end = committed.max(*replica.end.now());
    let Some(stable) = source.log.last_stable_offset(view, end) else {
        return context.count_unchecked(Guarantee::ShareTrue, Unknown::LogContents);
    };
    let stable = stable.min(committed);
    let misread = replica.damage.has_misread_batches().then_some(Unknown::StateFromCorruptFile.into());
    let exemption = source.log.is_removed(stable).then_some(BATCH_REMOVED).or(misread);
    context.require_unless(
        base < stable,
        || exemption.or_else(|| context.lost_record_exemption(stable.0)),
        UNSTABLE,
        format_args!("offset {base}; the last stable offset is {stable}"),
    );

    if !batch.is_transactional() || batch.count == 0 {
        return;
    }
    let TransactionEnd::Marker(marker) = source.log.transaction_end(view, batch.producer_id, base, end) else {
        return context.count_unchecked(Guarantee::ShareTrue, Unknown::TransactionOutcome);
    };
    let is_missed =
        context.event.rule_context.is_some_and(|rule_context| source.log.may_lack_marker(rule_context.node.id, marker));
    let exemption =
        is_missed.then_some(BATCH_REMOVED).or(replica.damage.index_exemption(marker.stamp.offset, read_at)).or(misread);
    context.require_unless(
        marker.commits,
        || exemption.or_else(|| context.lost_record_exemption(base.0)),
        ABORTED,
        format_args!("offset {base} of producer {}, whose marker is at {}", batch.producer_id, marker.stamp.offset),
    );
}
