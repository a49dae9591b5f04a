//! Combines two replicas of a compacted log that are compacted differently, and corrupt in different places.
//!
//! Neither can copy the other's whole log, and a mixture of both could have a value without its tombstone. The merged
//! log has a value only if both replicas have it, and a tombstone or a transaction marker if either has it. Where one
//! replica is corrupt, it has the records of the other.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use protocol::batch::{Batch, BatchError, Batches, RecordFacts};
use protocol::{Chunks, Offset};

use super::error::SourceError;
use super::source::{Fetching, RepairSource};

/// A source with the merged batches of two replicas.
pub struct MergedSource<'a>(pub [&'a dyn RepairSource; 2]);

impl RepairSource for MergedSource<'_> {
    fn fetch(&self, from: Offset) -> Fetching<'_> {
        Box::pin(self.fetch_merged(from))
    }
}

impl MergedSource<'_> {
    async fn fetch_merged(&self, mut from: Offset) -> Result<Chunks, SourceError> {
        let [first, second] = self.0;
        loop {
            let (records, next) = match (fetch_batches(first, from).await?, fetch_batches(second, from).await?) {
                (Some(one), Some(other)) => merge_responses([one, other], from).map_err(invalid_batch)?,
                (Some(batches), None) => pass_corruption(second, &batches, from).await?,
                (None, Some(batches)) => pass_corruption(first, &batches, from).await?,
                (None, None) => return Err(SourceError::Corrupt),
            };
            if !records.is_empty() || next <= from {
                return Ok(records);
            }
            from = next;
        }
    }
}

fn invalid_batch(error: BatchError) -> SourceError {
    SourceError::Other(Arc::new(error))
}

/// The whole batches of one response; `None` if the replica is corrupt at the offset `from`.
async fn fetch_batches(source: &dyn RepairSource, from: Offset) -> Result<Option<Vec<Batch>>, SourceError> {
    let records = match source.fetch(from).await {
        Err(SourceError::Corrupt) => return Ok(None),
        result => result?,
    };
    let verified = Batches::new(records).map(|batch| batch.and_then(|batch| batch.verify_crc().map(|()| batch)));
    verified.collect::<Result<_, _>>().map(Some).map_err(invalid_batch)
}

/// Takes the batch at `from` from the readable replica. If that replica has none, returns no records and the offset at
/// which either replica may have some again.
async fn pass_corruption(
    corrupt: &dyn RepairSource,
    readable: &[Batch],
    from: Offset,
) -> Result<(Chunks, Offset), SourceError> {
    let Some(Batch { header, bytes, .. }) = readable.first() else { return Ok((Chunks::new(), from)) };
    if header.base_offset <= from && header.count > 0 {
        return Ok((bytes.clone(), header.next_offset()));
    }

    // The corrupt replica may have tombstones in this gap, so a binary search finds the end of its corruption.
    let mut unreadable = from;
    let mut next = if header.base_offset > from { header.base_offset } else { header.next_offset() };
    while next.0 - unreadable.0 > 1 {
        let middle = Offset(unreadable.0.midpoint(next.0));
        match fetch_batches(corrupt, middle).await? {
            Some(_) => next = middle,
            None => unreadable = middle,
        }
    }
    Ok((Chunks::new(), next))
}

/// Merges two responses as far as both reach. Also returns that offset.
fn merge_responses(responses: [Vec<Batch>; 2], from: Offset) -> Result<(Chunks, Offset), BatchError> {
    let end_of = |batches: &[Batch]| batches.last().map_or(from, |last| last.header.next_offset());
    let end = end_of(&responses[0]).min(end_of(&responses[1]));

    // Compaction changes the records of a batch, but not its offsets.
    let mut versions: SortedMap<(Offset, Offset), Vec<Batch>> = SortedMap::new();
    for batch in responses.into_iter().flatten().filter(|batch| batch.header.next_offset() <= end) {
        versions.entry((batch.header.base_offset, batch.header.next_offset())).or_default().push(batch);
    }

    let mut records = Chunks::new();
    for versions in versions.values() {
        if let Some(merged) = merge_versions(versions)? {
            records.append(merged.bytes);
        }
    }
    Ok((records, end))
}

/// Merges the one or two versions of a batch; `None` if nothing of it stays.
fn merge_versions(versions: &[Batch]) -> Result<Option<Batch>, BatchError> {
    let is_removal = |record: &RecordFacts| versions[0].header.is_control() || record.value.is_none();
    let mut contents = Vec::new();
    for batch in versions {
        let mut records = Vec::new();
        batch.walk(|record| records.push(record))?;
        contents.push((batch, records));
    }

    // Compaction drops all tombstones of a batch at once, so one version has those of both.
    contents.sort_unstable_by_key(|(_, records)| records.iter().filter(|record| is_removal(record)).count());
    let (batch, records) = contents.pop().expect("a batch has a version");
    let in_other: SortedSet<i32> = contents.iter().flat_map(|(_, records)| records).map(|it| it.offset_delta).collect();
    let stays = |record: &RecordFacts| is_removal(record) || in_other.contains(&record.offset_delta);

    if records.iter().any(stays) {
        return batch.retain(|index| stays(&records[index as usize]), None).map(Some);
    }
    // Both replicas have kept this batch for its producer or its leader epoch.
    Ok((!contents.is_empty()).then(|| batch.emptied()))
}
