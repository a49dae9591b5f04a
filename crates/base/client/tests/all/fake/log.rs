//! The log of a partition, in memory.

use std::collections::{BTreeMap, VecDeque};

use protocol::batch::{Batch, BatchBuilder, Codec};
use protocol::{Bytes, ErrorCode, LeaderEpoch, Offset, Timestamp};

/// A log, which also checks the sequence numbers of idempotent producers.
#[derive(Default, Clone)]
pub struct Log {
    pub leader: i32,
    pub epoch: i32,
    pub start: i64,
    pub batches: Vec<Batch>,
    /// The epoch and the last five batches of each idempotent producer.
    pub producers: BTreeMap<i64, (i16, VecDeque<BatchMetadata>)>,
}

/// The first and last sequence number of a batch, and its first offset.
type BatchMetadata = (i32, i32, i64);

impl Log {
    pub fn end(&self) -> i64 {
        self.batches.last().map_or(self.start, |batch| batch.header.next_offset().0)
    }

    pub fn append(&mut self, batch: &Batch) -> i64 {
        let base = self.end();
        self.batches.push(batch.assign(Offset(base), LeaderEpoch(self.epoch)));
        base
    }

    /// Appends a batch of records with these values.
    pub fn write(&mut self, values: &[&'static str]) -> i64 {
        let mut builder = BatchBuilder::new(Codec::None);
        for value in values {
            builder.append(Timestamp(1), None, Some(Bytes::from_static(value.as_bytes())), &[]);
        }
        self.append(&builder.build().expect("a batch"))
    }

    /// Appends a batch by the rules for idempotent producers.
    pub fn validate_and_append(&mut self, batch: &Batch) -> Result<i64, ErrorCode> {
        let header = &batch.header;
        if header.producer_id < 0 {
            return Ok(self.append(batch));
        }
        let first = header.base_sequence;
        let last = (i64::from(first) + i64::from(header.count) - 1).rem_euclid(1 << 31) as i32;
        if let Some((epoch, window)) = self.producers.get(&header.producer_id) {
            let expected = window.back().map_or(0, |(_, last, _)| if *last == i32::MAX { 0 } else { last + 1 });
            if header.producer_epoch < *epoch {
                return Err(ErrorCode::InvalidProducerEpoch);
            }
            if header.producer_epoch == *epoch {
                if let Some((_, _, base)) = window.iter().find(|known| (known.0, known.1) == (first, last)) {
                    return Ok(*base);
                }
                if first != expected {
                    return Err(ErrorCode::OutOfOrderSequenceNumber);
                }
            } else if first != 0 {
                return Err(ErrorCode::OutOfOrderSequenceNumber);
            }
        }
        let base = self.append(batch);
        let (epoch, window) = self.producers.entry(header.producer_id).or_default();
        if *epoch != header.producer_epoch {
            window.clear();
        }
        *epoch = header.producer_epoch;
        window.push_back((first, last, base));
        if window.len() > 5 {
            window.pop_front();
        }
        Ok(base)
    }

    /// The values in the log, as text.
    pub fn values(&self) -> Vec<String> {
        let records = self.batches.iter().flat_map(|batch| batch.records().expect("records"));
        records
            .map(|record| String::from_utf8_lossy(&record.expect("a record").value.unwrap_or_default()).into_owned())
            .collect()
    }
}
