//! The rules for Produce: which batches a leader appends, which it rejects, and when it responds.

use std::time::Duration;

use history::{ACKS_ALL, Seconds};
use protocol::batch::{BatchHeader, Batches, Codec, HEADER_SIZE};
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::PartitionProduceData;
use protocol::run_time::nanos;
use protocol::topics::OFFSETS_TOPIC;
use protocol::{ErrorCode, Offset, TopicPartition};
use runtime::observation::ProducerBatch;

use crate::checks::partitions::roles::{Requirement, Roles};
use crate::disk::damage::DISK_FAILED;
use crate::model::node::limits::millis;
use crate::model::partition::lineage::{LogView, WriteStamp};
use crate::model::partition::written::{ProducerWrite, WriteKind, WrittenLog};
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::exchange::{Exchange, PartitionPair};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Unknown, stored_value};

rules! {
    /// Applies to Produce.
    PRODUCE_TIMEOUT = "valid-accepted/produce-timeout",
        "Produce returned REQUEST_TIMED_OUT before the request's timeout had passed";
    /// Deadline for Produce: when its batches are committed, or the leader is replaced.
    WAITING_PRODUCE = "answered-in-time/waiting-produce",
        "a delayed Produce was not completed after its batches committed or the leader changed";
    /// Applies to Produce with `acks=1`.
    ACK_BEFORE_WRITE = "committed-first/ack-before-write",
        "a batch was acknowledged before the leader had written it", tags: [DataLoss, Outside];
    /// Applies to Produce with `acks=all`, including duplicate batches.
    ACK_BEFORE_COMMIT = "committed-first/ack-before-commit",
        "an acks=all batch was acknowledged before the high watermark had passed it", tags: [DataLoss, Outside];
    /// Applies to Produce.
    PRODUCER_FENCED = "valid-accepted/producer-fenced",
        "Produce returned INVALID_PRODUCER_EPOCH although the leader knew no newer epoch";
    /// Applies to Produce.
    NEXT_BATCH = "valid-accepted/next-batch",
        "a leader rejected a batch as out of order although it had the next sequence number", tags: [Transaction];
    /// Applies to Produce, TxnOffsetCommit, WriteTxnMarkers. Checks the producer's epoch.
    PRODUCER_EPOCH = "stale-refused/producer-epoch",
        "a leader appended a batch with a stale producer epoch", tags: [Transaction, Outside];
    /// Applies to WriteTxnMarkers. Checks the coordinator epoch.
    COORDINATOR_EPOCH = "stale-refused/coordinator-epoch",
        "a leader appended a transaction marker with a stale coordinator epoch", tags: [Transaction, Outside];
    /// Applies to Produce. Checks the sequence number, including after a marker of the same epoch.
    SEQUENCE = "stale-refused/sequence",
        "a leader appended a batch with an out-of-order sequence number", tags: [DataLoss, Transaction, Outside];
}

/// Checks the result of each partition, and that the response was sent as soon as all partitions were complete.
pub(crate) fn check_response(exchange: &Exchange<'_>, roles: &mut Roles) -> RuleResult {
    let (request, response) = exchange.decode::<ProduceRequest>()?;
    // When the last partition became complete; `None` if that time is unknown for any partition.
    let mut due_at = Some(exchange.unblocked_at);
    let mut last_completed = None;
    for PartitionPair { key, requested, result } in exchange.pair_partitions(request, response) {
        if result.error_code == ErrorCode::UnknownServerError.code() && is_badly_compressed(requested) {
            due_at = None;
            continue;
        }
        let error = exchange.check_partition_error(result.error_code);
        let (Some(replica), Some(batch)) =
            (roles.check_partition_result(exchange, &key, error, Requirement::LEADER), first_batch_header(requested))
        else {
            due_at = None;
            continue;
        };

        let exchange = exchange.with_partition(&replica.partition);
        let end = Offset(result.base_offset + i64::from(batch.last_offset_delta) + 1);
        let is_appended = result.base_offset >= 0;
        match error {
            ErrorCode::None => {
                _ = exchange.count_if_unchecked(check_acknowledgement(&exchange, replica, request.acks, end))
            }
            ErrorCode::InvalidProducerEpoch if !batch.is_transactional() => {
                _ = exchange.count_if_unchecked(check_producer_fenced(&exchange, replica, &batch))
            }
            ErrorCode::RequestTimedOut if is_appended => exchange.require(
                exchange.may_have_expired(exchange.read_at, millis(request.timeout_ms)),
                PRODUCE_TIMEOUT,
                format_args!("the request's time limit is {}", Seconds(nanos(millis(request.timeout_ms)))),
            ),
            _ => {}
        }

        // A partition is complete when its batch is written or committed, or when the replica stops leading.
        let awaited_offset = if request.acks == ACKS_ALL { &replica.high_watermark } else { &replica.end };
        let decided_at = match replica.role.holds_since(exchange.unblocked_at, |role| !role.is_leader()) {
            Some(deposed_at) => Some(deposed_at),
            None => awaited_offset.holds_since(exchange.unblocked_at, |reached| *reached >= end),
        };

        // A duplicate transactional batch was committed before the request, but the leader may first have waited for
        // the coordinator's verification.
        let is_time_known = is_appended && (!batch.is_transactional() || decided_at > Some(exchange.unblocked_at));
        due_at = match (due_at, decided_at) {
            (Some(others), Some(own)) if is_time_known => Some(others.max(own)),
            _ => None,
        };
        if is_appended && decided_at.is_some() {
            last_completed = Some(exchange);
        }
    }

    last_completed.or_not_applicable()?.require_within(
        due_at.or_unchecked(Guarantee::AnsweredInTime, Unknown::EarlierEvent)?,
        Duration::ZERO,
        WAITING_PRODUCE,
        format_args!("acks {}", request.acks),
    );
    Ok(())
}

/// The header of the first batch for this partition.
pub(crate) fn first_batch_header(part: &PartitionProduceData) -> Option<BatchHeader> {
    let mut bytes = [0; HEADER_SIZE];
    let length = part.records.as_ref()?.copy_to(&mut bytes);
    BatchHeader::parse(&bytes[..length]).ok()
}

/// Whether the batch is compressed and does not decompress to records with consecutive offsets. Kafka has no specific
/// error code for this, and returns UNKNOWN_SERVER_ERROR.
fn is_badly_compressed(part: &PartitionProduceData) -> bool {
    if first_batch_header(part).is_none_or(|header| matches!(header.codec(), Ok(Codec::None))) {
        return false;
    }
    let Some(Ok(batch)) = Batches::new(part.records.clone().unwrap_or_default()).next() else { return true };
    let Ok(records) = batch.records() else { return true };
    let mut with_expected_offsets = records.zip(batch.header.base_offset.0..);
    with_expected_offsets.any(|(record, offset)| !record.is_ok_and(|record| record.offset == Offset(offset)))
}

/// Checks that an acknowledged batch, which ends at `end`, was written to the log or, with `acks=all`, committed.
fn check_acknowledgement(exchange: &Exchange<'_>, replica: &Replica, acks: i16, end: Offset) -> RuleResult {
    if acks != ACKS_ALL {
        exchange.require(
            replica.end.possibly_held(exchange.read_at, |written| *written >= end),
            ACK_BEFORE_WRITE,
            format_args!("the batch ends at {end}, but the log ends at {}", replica.end.now()),
        );
    } else {
        let leader_log = exchange.leader_log(replica)?;
        exchange.require(
            leader_log.view.epoch.high_watermark >= end,
            ACK_BEFORE_COMMIT,
            format_args!("the batch ends at {end}, but the high watermark is {}", leader_log.view.epoch.high_watermark),
        );
    }
    Ok(())
}

/// Checks that a leader which returned INVALID_PRODUCER_EPOCH has seen a newer epoch of that producer.
fn check_producer_fenced(exchange: &Exchange<'_>, replica: &Replica, batch: &BatchHeader) -> RuleResult {
    let leader_log = exchange.leader_log(replica)?;
    let versions = leader_log
        .log
        .producers
        .get(&batch.producer_id)
        .or_unchecked(Guarantee::ValidAccepted, Unknown::UnwrittenState)?;
    let states = leader_log.states(Guarantee::ValidAccepted, versions)?;
    exchange.require_unless(
        states.any(|written| written.epoch > batch.producer_epoch),
        (exchange.clock().disk_retry_until() > exchange.read_at).then_some(DISK_FAILED),
        PRODUCER_FENCED,
        format_args!("producer {} epoch {}", batch.producer_id, batch.producer_epoch),
    );
    Ok(())
}

/// Checks a batch that the leader has rejected as out of order. `next` is the offset that the batch would have got.
pub(crate) fn check_out_of_order(
    context: &RuleContext<'_>,
    partition: &TopicPartition,
    batch: ProducerBatch,
    next: Offset,
) -> RuleResult {
    let replica = context
        .model
        .replica(context.node.id, partition)
        .or_unchecked(Guarantee::ValidAccepted, Unknown::LogContents)?;
    let (log, view) = context.log_of(Guarantee::ValidAccepted, replica)?;
    let (stamp, last) = stored_value(Guarantee::ValidAccepted, log.last_write_of(view, batch.id, next))?;
    let expected = log.next_sequence(view, (batch.id, batch.epoch), next);
    let (sequence, deciding_batch) = expected.or_unchecked(Guarantee::ValidAccepted, Unknown::LogContents)?;
    context.with_partition(partition).with_timeline_offset(stamp.offset).require_unless(
        batch.epoch < last.epoch || batch.base_sequence != sequence,
        log.forgotten_batch_reason(batch.id, deciding_batch),
        NEXT_BATCH,
        format_args!("the producer's last batch is {last} at offset {}", stamp.offset),
    );
    Ok(())
}

/// Checks the producer epoch, the coordinator epoch and the sequence number of a batch that a leader begins to append.
pub(crate) fn check_append(
    context: &RuleContext<'_>,
    partition: &TopicPartition,
    log: (&WrittenLog, LogView<'_>),
    batch: &BatchHeader,
    appended: ProducerWrite,
) -> RuleResult {
    let (log, view) = log;
    let producer = batch.producer_id;
    let (stamp, last) = stored_value(Guarantee::StaleRefused, log.last_write_of(view, producer, Offset(i64::MAX)))?;
    let why_forgotten = |stamp: WriteStamp| {
        let why_expired = || context.model.why_producer_may_have_expired(partition, producer, [stamp.at, context.now]);
        log.forgotten_batch_reason(producer, stamp).or_else(why_expired)
    };
    let exemption = why_forgotten(stamp);
    let detail = format_args!(
        "producer {producer}: appended {appended}, base sequence {}, after {last} at offset {}",
        batch.base_sequence, stamp.offset
    );
    let context = context.with_timeline_offset(stamp.offset);

    if appended.epoch < last.epoch {
        context.require_unless(false, exemption, PRODUCER_EPOCH, detail);
    } else if let WriteKind::Marker { coordinator_epoch, .. } = appended.kind {
        // The marker is stale if the producer's previous marker has a higher coordinator epoch.
        let mut earlier_batches = log.producers[&producer].in_log(view).map_while(|version| version);
        let newer_marker = earlier_batches.find_map(|(stamp, written)| match written.as_ref()?.kind {
            WriteKind::Marker { coordinator_epoch: known, .. } => Some((known > coordinator_epoch).then_some(*stamp)),
            WriteKind::Records { .. } => None,
        });
        let newer_marker = newer_marker.flatten();
        let exemption = newer_marker.and_then(why_forgotten);
        context.require_unless(newer_marker.is_none(), exemption, COORDINATOR_EPOCH, detail);
    } else if partition.topic != OFFSETS_TOPIC {
        let expected = log.next_sequence(view, (producer, appended.epoch), Offset(i64::MAX));
        let (sequence, deciding_batch) = expected.or_unchecked(Guarantee::StaleRefused, Unknown::LogContents)?;
        let is_next_sequence = batch.base_sequence == sequence;
        context.require_unless(is_next_sequence, why_forgotten(deciding_batch), SEQUENCE, detail);
    }
    Ok(())
}
