//! The checksum of a batch of any format. The magic tells which checksum it is and which bytes it covers.

use super::header::{CRC_FROM, MAGIC_END, OLD_CRC_FROM};
use crate::chunks::Chunks;

/// The checksum of a batch whose bytes come bit by bit.
#[derive(Debug)]
pub struct Checksum {
    /// How many of the next bytes are not covered.
    skip: usize,
    sum: Sum,
}

#[derive(Debug)]
enum Sum {
    Old(flate2::Crc),
    Now(u32),
}

impl Checksum {
    /// Begins before the first byte of a batch with this magic.
    pub fn new(magic: i8) -> Self {
        if matches!(magic, 0 | 1) {
            Self { skip: OLD_CRC_FROM, sum: Sum::Old(flate2::Crc::new()) }
        } else {
            Self { skip: CRC_FROM, sum: Sum::Now(0) }
        }
    }

    /// Takes the next bytes of the batch.
    pub fn update(&mut self, bytes: &Chunks) {
        for piece in bytes.iter() {
            let from = self.skip.min(piece.len());
            self.skip -= from;
            match &mut self.sum {
                _ if from == piece.len() => {}
                Sum::Old(sum) => sum.update(&piece[from..]),
                Sum::Now(sum) => *sum = crc32c::crc32c_append(*sum, &piece[from..]),
            }
        }
    }

    /// The checksum of the bytes so far.
    pub fn value(&self) -> u32 {
        match &self.sum {
            Sum::Old(sum) => sum.sum(),
            Sum::Now(sum) => *sum,
        }
    }
}

/// The checksum of a whole batch.
pub fn checksum(batch: &Chunks) -> u32 {
    let mut head = [2; MAGIC_END];
    batch.copy_to(&mut head);
    let mut checksum = Checksum::new(head[MAGIC_END - 1] as i8);
    checksum.update(batch);
    checksum.value()
}
