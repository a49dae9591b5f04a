//! Finds the batches in what a shard has read. Only their headers are looked at.

use collections::SortedMap;
use coordinator::share_partition::LogRead;
use log::AbortedTransaction;
use protocol::Chunks;
use protocol::batch::{AnyBatch, AnyBatches, BatchError};

/// The offsets of the batches that were read from the offset `from`, and the bytes of each.
pub fn split(from: i64, records: Chunks, aborted: &[AbortedTransaction]) -> Result<(LogRead, Vec<Chunks>), BatchError> {
    let markers: SortedMap<_, _> = aborted.iter().map(|it| ((it.producer, it.first), it.last)).collect();
    let mut read = LogRead::new(from);
    let mut bytes = Vec::new();
    for batch in AnyBatches::new(records) {
        match batch? {
            AnyBatch::Now(batch) => {
                let header = &batch.header;
                // A marker is delivered, as in Kafka, and the member acknowledges it as a gap.
                let latest = markers.range(..=(header.producer_id, header.base_offset)).next_back();
                let is_within = latest.is_some_and(|((producer, _), marker)| {
                    *producer == header.producer_id && header.base_offset < *marker
                });
                read.push(header.base_offset.0..header.next_offset().0, header.is_transactional() && is_within);
                bytes.push(batch.bytes);
            }
            // Its header has no first offset.
            AnyBatch::Old(batch) => {
                read.push(read.offsets.end..batch.header.last_offset.0 + 1, false);
                bytes.push(batch.bytes);
            }
        }
    }
    Ok((read, bytes))
}
