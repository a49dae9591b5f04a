//! Shared test support: an in-memory disk that can crash, a driver for one log, a model of a log, and test batches.

#![allow(dead_code, reason = "each test uses a part")]

pub mod disk;
pub mod driver;
pub mod kafka;
pub mod model;
pub mod oracle;
pub mod producers;
pub mod replica;
pub mod transactions;

use protocol::batch::{Batch, BatchBuilder, Codec};
use protocol::{LeaderEpoch, Offset, Timestamp};

/// A small random generator, so that a printed seed is enough to repeat a case.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ 0xd1b5_4a32_d192_ed03)
    }

    pub fn next(&mut self) -> u64 {
        protocol::hash::splitmix64(&mut self.0)
    }

    /// A random number below `n`.
    pub fn below(&mut self, n: u64) -> u64 {
        self.next() % n.max(1)
    }

    /// True with a probability of 1 in `n`.
    pub fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    pub fn pick<'a, T>(&mut self, list: &'a [T]) -> &'a T {
        &list[self.below(list.len() as u64) as usize]
    }
}

/// The wall-clock time that the tests pass to the log.
pub const NOW: Timestamp = Timestamp(1_700_000_000_500);

/// A batch at the offset `base` with `records` records, whose values have `bytes` bytes. `seed` determines the content,
/// the timestamp, and which of three producers wrote the batch, if any.
pub fn batch(base: i64, epoch: i32, records: usize, bytes: usize, seed: u64) -> Batch {
    // The timestamps lie within one second, in no particular order. One batch in 29 has no timestamp.
    let time = if seed.is_multiple_of(29) { -1 } else { 1_700_000_000_000 + (seed % 1000).cast_signed() };
    batch_with_timestamp(time, base, epoch, records, bytes, seed)
}

/// Like [`batch`], but all records have the timestamp `time`.
pub fn batch_with_timestamp(time: i64, base: i64, epoch: i32, records: usize, bytes: usize, seed: u64) -> Batch {
    let mut random = Random::new(seed);
    let mut builder = BatchBuilder::new(Codec::None).at(Offset(base), LeaderEpoch(epoch));
    let mut producer_random = Random::new(!seed);
    if !producer_random.one_in(3) {
        let id = producer_random.below(3);
        let epoch = u64::from(producer_random.one_in(8));
        builder = builder.producer(id as i64, epoch as i16, (producer_random.next() >> 33) as i32);
    }
    for _ in 0..records {
        let value: Vec<u8> = (0..bytes).map(|_| random.next() as u8).collect();
        builder.append(Timestamp(time), None, Some(value.into()), &[]);
    }
    builder.build().expect("small batches can be built")
}
