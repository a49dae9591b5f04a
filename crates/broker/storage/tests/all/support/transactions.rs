//! The transactions of a log, computed from all its batches.

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::batch::{Batch, BatchBuilder, Codec, ControlRecord};
use protocol::messages::EndTxnMarker;
use protocol::{LeaderEpoch, Offset, Timestamp};

use super::oracle::ParsedBatch;
use super::{NOW, Random};

/// An aborted transaction: its producer, its first offset, and that of its marker.
pub type Aborted = (i64, i64, i64);

#[derive(Debug, PartialEq, Eq, Default)]
pub struct Transactions {
    /// The first offset of the open transaction of each producer.
    pub open: BTreeMap<i64, i64>,
    pub aborted: Vec<Aborted>,
}

/// The transactions of these batches.
pub fn fold(batches: &[ParsedBatch]) -> Transactions {
    const TRANSACTIONAL: u8 = 0x10;
    const CONTROL: u8 = 0x20;
    let mut found = Transactions::default();
    for batch in batches {
        let id = i64::from_be_bytes(batch.bytes[43..51].try_into().unwrap());
        let flags = batch.bytes[22];
        if flags & CONTROL != 0 {
            // The header is followed by five bytes of the record, the version of its key, and the type.
            let aborts = batch.bytes[68..70] == [0, 0];
            if let Some(first) = found.open.remove(&id)
                && aborts
            {
                found.aborted.push((id, first, batch.last));
            }
        } else if flags & TRANSACTIONAL != 0 {
            found.open.entry(id).or_insert(batch.base);
        }
    }
    found
}

/// The transactions that a log reports.
pub fn reported_by(log: &storage::Log) -> Transactions {
    Transactions {
        open: log.producers().open_transactions().into_iter().map(|(id, first)| (id, first.0)).collect(),
        aborted: log.aborted().iter().map(|it| (it.producer, it.first.0, it.last.0)).collect(),
    }
}

/// The aborted transactions that a log reports to a reader of `range`, and those with records or their marker there.
pub fn overlapping(log: &storage::Log, range: Range<i64>) -> (Vec<Aborted>, Vec<Aborted>) {
    let overlap = log.aborted().overlapping(Offset(range.start)..Offset(range.end));
    let reported = overlap.map(|it| (it.producer, it.first.0, it.last.0)).collect();
    let all = self::reported_by(log).aborted.into_iter();
    (reported, all.filter(|(_, first, last)| *first < range.end && *last >= range.start).collect())
}

/// A batch in a transaction of one of a few producers, the end of a transaction, or a batch without one.
pub fn batch(base: i64, epoch: i32, records: usize, bytes: usize, seed: u64) -> Batch {
    let mut random = Random::new(seed);
    let id = random.below(3) as i64;
    let place = (Offset(base), LeaderEpoch(epoch));
    let epoch = i16::from(random.chance(8));
    if random.chance(3) {
        let marker = EndTxnMarker { coordinator_epoch: 1, ..Default::default() };
        let record = if random.chance(3) { ControlRecord::Commit(marker) } else { ControlRecord::Abort(marker) };
        return record.marker_batch(id, epoch, NOW).expect("a small batch").assign(place.0, place.1);
    }
    let mut builder =
        BatchBuilder::new(Codec::None).at(place.0, place.1).producer(id, epoch, random.below(1000) as i32);
    if !random.chance(5) {
        builder = builder.transactional();
    }
    for _ in 0..records {
        let value: Vec<u8> = (0..bytes).map(|_| random.next() as u8).collect();
        builder.append(Timestamp(NOW.0 - random.below(900) as i64), None, Some(value.into()), &[]);
    }
    builder.build().expect("small batches can be built")
}
