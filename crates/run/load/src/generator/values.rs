//! The values of the generator's records.
//!
//! ```text
//!   0..3    the writer: one producer in one partition
//!   3..8    its sequence number
//!   8..16   the intended time in ns since the origin
//!   16..    bytes of a pool, from a place that follows from writer, number and size; then zeros, if values compress
//! ```

use protocol::Timestamp;
use protocol::batch::{BatchBuilder, Codec};
use protocol::hash::splitmix64;

const HEAD: usize = 16;
const SEQUENCE_BITS: u32 = 40;
pub(super) const WRITERS_MAX: u64 = 1 << (64 - SEQUENCE_BITS);
/// The places in the pool: more than a batch has bytes, so that no codec finds a repetition, and a prime number, so
/// that every bit of a sequence number counts.
const PLACES: usize = 4_194_301;
/// The share of a value that does not compress, if all of it is random.
pub(super) const ALL_RANDOM: u64 = 1 << 16;

/// What a value says of itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Label {
    pub writer: u32,
    pub sequence: u64,
    pub intended: u64,
}

impl Label {
    pub(super) fn of(value: &[u8]) -> Option<Self> {
        let head = u128::from_be_bytes(*value.first_chunk()?);
        let id = (head >> 64) as u64;
        Some(Self {
            writer: (id >> SEQUENCE_BITS) as u32,
            sequence: id & ((1 << SEQUENCE_BITS) - 1),
            intended: head as u64,
        })
    }
}

pub(super) struct Pool(Vec<u8>);

impl Pool {
    /// For values of at most this size.
    pub(super) fn new(largest: usize) -> Self {
        let mut bytes = vec![0; PLACES + largest + 8];
        let mut state = 0;
        for word in bytes.as_chunks_mut().0 {
            *word = splitmix64(&mut state).to_le_bytes();
        }
        Self(bytes)
    }

    /// The random bytes of a value with `body` bytes behind its head. Their number is rounded so that the mean is
    /// right.
    fn random(&self, label: Label, body: usize, share: u64) -> Option<&[u8]> {
        let start = splitmix64(&mut (u64::from(label.writer) << 32 | body as u64));
        let place = start.wrapping_add(label.sequence.wrapping_mul(body as u64)) as usize % PLACES;
        let length = (body as u64 * share + label.sequence.wrapping_mul(40_503) % ALL_RANDOM) / ALL_RANDOM;
        self.0.get(place..place + length as usize)
    }

    /// Fills `value`, which has at least 16 bytes.
    pub(super) fn write(&self, label: Label, share: u64, value: &mut [u8]) {
        let (head, body) = value.split_at_mut(HEAD);
        let id = u64::from(label.writer) << SEQUENCE_BITS | label.sequence;
        head.copy_from_slice(&(u128::from(id) << 64 | u128::from(label.intended)).to_be_bytes());
        let random = self.random(label, body.len(), share).expect("the pool has room for the largest value");
        let (front, zeros) = body.split_at_mut(random.len());
        front.copy_from_slice(random);
        zeros.fill(0);
    }

    /// Whether the bytes behind the head are those that belong to its label.
    pub(super) fn has_made(&self, label: Label, share: u64, value: &[u8]) -> bool {
        let body = &value[HEAD..];
        let zeros = self.random(label, body.len(), share).and_then(|random| body.strip_prefix(random));
        zeros.is_some_and(|zeros| zeros.iter().fold(0, |all, byte| all | byte) == 0)
    }

    /// The random share with which `plain` bytes of values of this size compress by `ratio`.
    pub(super) fn share_for(&self, ratio: f64, codec: Codec, size: usize, plain: usize) -> u64 {
        let mut value = vec![0; size];
        let mut least = 0;
        let mut most = ALL_RANDOM;
        for _ in 0..10 {
            let share = u64::midpoint(least, most);
            let mut batch = BatchBuilder::new(codec);
            for sequence in 0..(plain.min(1 << 18) / size).max(1) as u64 {
                self.write(Label { writer: 0, sequence, intended: sequence * 10_007 }, share, &mut value);
                batch.append_borrowed(Timestamp(0), None, &value);
            }
            let found = batch.size() as f64 / batch.build().map_or(1, |batch| batch.bytes.len()) as f64;
            *if found > ratio { &mut least } else { &mut most } = share;
        }
        most
    }
}

/// The size of the values of a load that asks for this one.
pub(super) fn size_of(wanted: u64) -> usize {
    (wanted as usize).max(HEAD)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_is_changed_or_cut_is_not_made_by_the_pool() {
        let pool = Pool::new(100);
        let label = Label { writer: 70_000, sequence: 1 << 35, intended: 9 };
        for share in [ALL_RANDOM, ALL_RANDOM / 4] {
            let mut value = [1; 100];
            pool.write(label, share, &mut value);
            assert_eq!(Label::of(&value), Some(label));
            assert!(pool.has_made(label, share, &value));
            assert!(!pool.has_made(label, share, &value[..99]));
            for index in (0..8).chain(HEAD..100) {
                let mut changed = value;
                changed[index] ^= 1;
                assert!(!pool.has_made(Label::of(&changed).unwrap(), share, &changed), "byte {index}");
            }
        }
    }
}
