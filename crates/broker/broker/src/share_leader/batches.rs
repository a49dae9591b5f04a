//! Splits the records that a shard has read into batches. Only the batch headers are parsed.

use collections::SortedMap;
use coordinator::share_partition::LogRead;
use log::AbortedTransaction;
use protocol::Chunks;
use protocol::batch::{AnyBatch, AnyBatches, BatchError};

/// Splits the records that were read at the offset `from`. Returns the offset range of each batch, with whether it
/// belongs to an aborted transaction, and the bytes of each batch.
pub(crate) fn split_batches(
    from: i64,
    records: Chunks,
    aborted: &[AbortedTransaction],
) -> Result<(LogRead, Vec<Chunks>), BatchError> {
    let markers: SortedMap<_, _> = aborted.iter().map(|it| ((it.producer, it.first), it.last)).collect();
    let mut read = LogRead::new(from);
    let mut bytes = Vec::new();

    for batch in AnyBatches::new(records) {
        match batch? {
            AnyBatch::Now(batch) => {
                let header = &batch.header;
                // A batch is aborted if it lies between the first offset and the marker of one of its producer's
                // aborted transactions. The marker itself is delivered, as in Kafka, and the member acknowledges it as
                // a gap.
                let latest = markers.range(..=(header.producer_id, header.base_offset)).next_back();
                let is_in_aborted_range = latest.is_some_and(|((producer, _), marker)| {
                    *producer == header.producer_id && header.base_offset < *marker
                });
                read.push(
                    header.base_offset.0..header.next_offset().0,
                    header.is_transactional() && is_in_aborted_range,
                );
                bytes.push(batch.bytes);
            }
            // The header of the old message formats has no base offset, so the batch starts where the previous one
            // ended.
            AnyBatch::Old(batch) => {
                read.push(read.offsets.end..batch.header.last_offset.0 + 1, false);
                bytes.push(batch.bytes);
            }
        }
    }
    Ok((read, bytes))
}
