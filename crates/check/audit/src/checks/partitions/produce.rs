//! Produce: which batches a leader appends, which it refuses, and when it responds.

use std::time::Duration;

use history::Seconds;
use protocol::batch::{BatchHeader, Batches, Codec, HEADER_SIZE};
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::PartitionProduceData;
use protocol::run_time::nanos;
use protocol::topics::OFFSETS_TOPIC;
use protocol::{ErrorCode, Offset, TopicPartition};
use runtime::observation::ProducerBatch;

use crate::checks::partitions::roles::{Demand, Roles};
use crate::checks::requests::exchange::{Exchange, Paired};
use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Unknown, stored};
use crate::disk::damage::DISK_FAILED;
use crate::model::node::limits::millis;
use crate::model::partition::lineage::View;
use crate::model::partition::written::{Kind, Written, WrittenLog};
use crate::model::replica::Replica;

rules! {
    /// Applies to Produce.
    PRODUCE_TIMEOUT = "valid-accepted/produce-timeout",
        "Produce returned REQUEST_TIMED_OUT before the request's timeout had passed";
    /// Deadline for Produce: when its batches are committed, or the leader is replaced.
    WAITING_PRODUCE = "answered-in-time/waiting-produce",
        "a delayed Produce was not completed after its batches committed or the leader changed";
    /// Applies to Produce with `acks=1`.
    ACK_BEFORE_WRITE = "committed-first/ack-before-write",
        "a batch was acknowledged before the leader had written it", tags: [DataLoss];
    /// Applies to Produce with `acks=all`, including duplicate batches.
    ACK_BEFORE_COMMIT = "committed-first/ack-before-commit",
        "an acks=all batch was acknowledged before the high watermark had passed it", tags: [DataLoss];
    /// Applies to Produce.
    PRODUCER_FENCED = "valid-accepted/producer-fenced",
        "Produce returned INVALID_PRODUCER_EPOCH although the leader knew no newer epoch";
    /// Applies to Produce.
    NEXT_BATCH = "valid-accepted/next-batch",
        "a leader rejected a batch as out of order although it had the next sequence number", tags: [Transaction];
    /// Applies to Produce, TxnOffsetCommit, WriteTxnMarkers. Checks the producer's epoch.
    PRODUCER_EPOCH = "stale-refused/producer-epoch",
        "a leader appended a batch with a stale producer epoch", tags: [Transaction];
    /// Applies to WriteTxnMarkers. Checks the coordinator epoch.
    COORDINATOR_EPOCH = "stale-refused/coordinator-epoch",
        "a leader appended a transaction marker with a stale coordinator epoch", tags: [Transaction];
    /// Applies to Produce. Checks the sequence number, including after a marker of the same epoch.
    SEQUENCE = "stale-refused/sequence",
        "a leader appended a batch with an out-of-order sequence number", tags: [DataLoss, Transaction];
}

const ALL: i16 = -1;

pub fn judge(x: &Exchange<'_>, roles: &mut Roles) -> Ruling {
    let (request, response) = x.decode::<ProduceRequest>()?;
    // When the last partition had its outcome, if that is known of all.
    let mut due_at = Some(x.free_at);
    let mut last = None;
    for Paired { key, asked, result } in x.paired(request, response) {
        if result.error_code == ErrorCode::UnknownServerError.code() && is_badly_compressed(asked) {
            due_at = None;
            continue;
        }
        let error = x.partition_error(result.error_code);
        let (Some(replica), Some(batch)) = (roles.judge(x, &key, error, Demand::LEADER), header(asked)) else {
            due_at = None;
            continue;
        };
        let x = x.on(&replica.partition);
        let end = Offset(result.base_offset + i64::from(batch.last_offset_delta) + 1);
        let is_appended = result.base_offset >= 0;
        match error {
            ErrorCode::None => _ = x.count(check_acknowledgement(&x, replica, request.acks, end)),
            ErrorCode::InvalidProducerEpoch if !batch.is_transactional() => {
                _ = x.count(check_fencing(&x, replica, &batch))
            }
            ErrorCode::RequestTimedOut if is_appended => x.require(
                x.has_passed(x.read_at, millis(request.timeout_ms)),
                PRODUCE_TIMEOUT,
                format_args!("the request's time limit is {}", Seconds(nanos(millis(request.timeout_ms)))),
            ),
            _ => {}
        }
        let awaited = if request.acks == ALL { &replica.high_watermark } else { &replica.end };
        let decided_at = match replica.role.holds_since(x.free_at, |role| !role.leads()) {
            Some(deposed_at) => Some(deposed_at),
            None => awaited.holds_since(x.free_at, |reached| *reached >= end),
        };
        // A repeated batch of a transaction may first have waited for its coordinator.
        let is_known = is_appended && (!batch.is_transactional() || decided_at > Some(x.free_at));
        due_at = match (due_at, decided_at) {
            (Some(others), Some(own)) if is_known => Some(others.max(own)),
            _ => None,
        };
        if is_appended && decided_at.is_some() {
            last = Some(x);
        }
    }
    last.or_no_item()?.within(
        due_at.or_unchecked(Guarantee::Prompt, Unknown::Past)?,
        Duration::ZERO,
        WAITING_PRODUCE,
        format_args!("acks {}", request.acks),
    );
    Ok(())
}

pub fn header(part: &PartitionProduceData) -> Option<BatchHeader> {
    let mut bytes = [0; HEADER_SIZE];
    let length = part.records.as_ref()?.copy_to(&mut bytes);
    BatchHeader::parse(&bytes[..length]).ok()
}

/// Whether a batch is compressed, and does not expand to records with consecutive offsets. Kafka has no error for that.
fn is_badly_compressed(part: &PartitionProduceData) -> bool {
    if header(part).is_none_or(|header| matches!(header.codec(), Ok(Codec::None))) {
        return false;
    }
    let Some(Ok(batch)) = Batches::new(part.records.clone().unwrap_or_default()).next() else { return true };
    let Ok(records) = batch.records() else { return true };
    let mut numbered = records.zip(batch.header.base_offset.0..);
    numbered.any(|(record, offset)| !record.is_ok_and(|record| record.offset == Offset(offset)))
}

fn check_acknowledgement(x: &Exchange<'_>, replica: &Replica, acks: i16, end: Offset) -> Ruling {
    if acks != ALL {
        x.require(
            replica.end.ever(x.read_at, |written| *written >= end),
            ACK_BEFORE_WRITE,
            format_args!("the batch ends at {end}, but the log ends at {}", replica.end.now()),
        );
    } else {
        let led = x.led(replica)?;
        x.require(
            led.view.epoch.committed >= end,
            ACK_BEFORE_COMMIT,
            format_args!("the batch ends at {end}, but the high watermark is {}", led.view.epoch.committed),
        );
    }
    Ok(())
}

fn check_fencing(x: &Exchange<'_>, replica: &Replica, batch: &BatchHeader) -> Ruling {
    let led = x.led(replica)?;
    let versions = led.log.producers.get(&batch.producer_id).or_unchecked(Guarantee::Valid, Unknown::Unwritten)?;
    let states = led.states(Guarantee::Valid, versions)?;
    x.require_unless(
        states.ever(|written| written.epoch > batch.producer_epoch),
        (x.clock().failing_until() > x.read_at).then_some(DISK_FAILED),
        PRODUCER_FENCED,
        format_args!("producer {} epoch {}", batch.producer_id, batch.producer_epoch),
    );
    Ok(())
}

/// A leader has refused a batch for its sequence number. `next` is the end of its log.
pub fn out_of_order(judge: &Judge<'_>, partition: &TopicPartition, batch: ProducerBatch, next: Offset) -> Ruling {
    let replica = judge.model.replica(judge.node.id, partition).or_unchecked(Guarantee::Valid, Unknown::Log)?;
    let (log, view) = judge.log_of(Guarantee::Valid, replica)?;
    let (stamp, last) = stored(Guarantee::Valid, log.last_of(view, batch.id, next))?;
    let expected = log.next_sequence(view, (batch.id, batch.epoch), next);
    let (sequence, told_at) = expected.or_unchecked(Guarantee::Valid, Unknown::Log)?;
    judge.on(partition).about_offset(stamp.offset).require_unless(
        batch.epoch < last.epoch || batch.base_sequence != sequence,
        log.why_forgotten(batch.id, told_at),
        NEXT_BATCH,
        format_args!("the producer's last batch is {last} at offset {}", stamp.offset),
    );
    Ok(())
}

/// A leader begins to append a batch of a producer to this log.
pub fn submitted(
    judge: &Judge<'_>,
    partition: &TopicPartition,
    log: (&WrittenLog, View<'_>),
    batch: &BatchHeader,
    new: Written,
) -> Ruling {
    let (log, view) = log;
    let producer = batch.producer_id;
    let (stamp, last) = stored(Guarantee::Fence, log.last_of(view, producer, Offset(i64::MAX)))?;
    let exemption = log.why_forgotten(producer, stamp);
    let detail = format_args!(
        "producer {producer}: appended {new}, base sequence {}, after {last} at offset {}",
        batch.base_sequence, stamp.offset
    );
    let judge = judge.about_offset(stamp.offset);
    if new.epoch < last.epoch {
        judge.require_unless(false, exemption, PRODUCER_EPOCH, detail);
    } else if let Kind::Marker { coordinator_epoch, .. } = new.kind {
        let mut held = log.producers[&producer].held(view).map_while(|version| version);
        let newer = held.find_map(|(stamp, written)| match written.as_ref()?.kind {
            Kind::Marker { coordinator_epoch: known, .. } => Some((known > coordinator_epoch).then_some(*stamp)),
            Kind::Records { .. } => None,
        });
        let newer = newer.flatten();
        let exemption = newer.and_then(|stamp| log.why_forgotten(producer, stamp));
        judge.require_unless(newer.is_none(), exemption, COORDINATOR_EPOCH, detail);
    } else if partition.topic != OFFSETS_TOPIC {
        let expected = log.next_sequence(view, (producer, new.epoch), Offset(i64::MAX));
        let (sequence, told_at) = expected.or_unchecked(Guarantee::Fence, Unknown::Log)?;
        let follows = batch.base_sequence == sequence;
        let exemption = log.why_forgotten(producer, told_at);
        judge.require_unless(follows, exemption, SEQUENCE, detail);
    }
    Ok(())
}
