//! Extracts the acquired records from a ShareFetch response, whose batches may also contain other records.

use collections::StableSort;
use protocol::batch::{AnyBatch, AnyBatches, BatchError, Record};
use protocol::messages::share_fetch_response::AcquiredRecords;
use protocol::{Chunks, Monotonic, NodeId, Offset, TopicPartition, Uuid};
use runtime::Env;

use crate::decompression::charge_decompression;

/// The records of one batch that a member holds.
#[derive(Debug)]
pub struct Acquired {
    /// Their partition.
    pub partition: TopicPartition,
    /// The id of its topic.
    pub topic_id: Uuid,
    /// In the order of their offsets. There is at least one.
    pub records: Vec<SharedRecord>,
    /// When the records arrived. Their locks started slightly earlier.
    pub arrived: Monotonic,
    /// The leader that has their locks.
    pub(super) node: NodeId,
}

/// A record of a share group.
#[derive(Debug)]
pub struct SharedRecord {
    /// The record.
    pub record: Record,
    /// 1 at its first delivery.
    pub delivery_count: i16,
}

/// The records at the acquired offsets of one partition.
#[derive(Default)]
pub(super) struct AcquiredBatches {
    /// The acquired records of each batch that has any.
    pub batches: Vec<Vec<SharedRecord>>,
    /// The acquired offsets without a record: transaction markers, and records that compaction has removed.
    pub gaps: Vec<Offset>,
}

pub(super) fn find(
    env: &Env,
    bytes: Chunks,
    ranges: &mut [AcquiredRecords],
    check_crcs: bool,
) -> Result<AcquiredBatches, BatchError> {
    ranges.stable_sort_by_key(|range| range.first_offset);
    let mut found = AcquiredBatches::default();
    for batch in AnyBatches::new(bytes) {
        let mut acquired = Vec::new();
        for record in records_of(env, &batch?, check_crcs)? {
            let range = ranges.get(ranges.partition_point(|range| range.last_offset < record.offset.0));
            if let Some(range) = range.filter(|range| range.first_offset <= record.offset.0) {
                acquired.push(SharedRecord { record, delivery_count: range.delivery_count });
            }
        }
        if !acquired.is_empty() {
            found.batches.push(acquired);
        }
    }

    let mut present = found.batches.iter().flatten().map(|it| it.record.offset).peekable();
    for offset in offsets(ranges) {
        if present.next_if_eq(&offset).is_none() {
            found.gaps.push(offset);
        }
    }
    Ok(found)
}

pub(super) fn offsets(ranges: &[AcquiredRecords]) -> impl Iterator<Item = Offset> {
    ranges.iter().flat_map(|range| range.first_offset..=range.last_offset).map(Offset)
}

fn records_of(env: &Env, batch: &AnyBatch, check_crcs: bool) -> Result<Vec<Record>, BatchError> {
    match batch {
        AnyBatch::Now(batch) => {
            if check_crcs {
                batch.verify_crc()?;
            }
            if batch.header.is_control() {
                return Ok(Vec::new());
            }
            let records = batch.records()?.collect::<Result<Vec<_>, _>>()?;
            charge_decompression(env, batch, &records);
            Ok(records)
        }
        AnyBatch::Old(batch) => {
            if check_crcs {
                batch.verify_crc()?;
            }
            batch.records()
        }
    }
}
