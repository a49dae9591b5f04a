//! Bytes of simulated files without the values of loads, which follow from their ids.
//!
//! Wherever eight bytes are followed by the output of splitmix64 with them as its seed, only the length of that output
//! is kept. Each byte is compared before it is left out, so packing loses nothing, whatever was written.
//!
//! Disks start packing once a run has written 384 MiB.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use lz4_flex::block::{compress_prepend_size, decompress_size_prepended};
use protocol::hash::splitmix64;
use protocol::{Chunks, FilePart};

const WORD: usize = size_of::<u64>();

/// The packed form of up to 4 GiB.
#[derive(Debug)]
pub struct Packed {
    /// [`Stretch`]es behind each other. Those of records are much alike, so they are compressed with LZ4.
    compressed: Box<[u8]>,
}

/// Bytes that are kept, and those behind them that are left out. The last word of the kept ones is the seed of those.
struct Stretch<'a> {
    kept: &'a [u8],
    left_out: usize,
}

impl<'a> Stretch<'a> {
    fn write(&self, to: &mut Vec<u8>) {
        to.extend((self.kept.len() as u32).to_le_bytes());
        to.extend((self.left_out as u32).to_le_bytes());
        to.extend(self.kept);
    }

    fn read(from: &mut &'a [u8]) -> Option<Self> {
        let (kept, rest) = from.split_first_chunk()?;
        let (left_out, rest) = rest.split_first_chunk()?;
        let (kept, rest) = rest.split_at(u32::from_le_bytes(*kept) as usize);
        *from = rest;
        Some(Self { kept, left_out: u32::from_le_bytes(*left_out) as usize })
    }

    const fn len(&self) -> usize {
        self.kept.len() + self.left_out
    }

    /// Appends its original bytes, until `bytes` has at least `end`.
    fn unpack(&self, bytes: &mut Vec<u8>, end: usize) {
        bytes.extend_from_slice(&self.kept[..self.kept.len().min(end - bytes.len())]);
        if self.left_out == 0 {
            return;
        }
        let mut state = u64::from_be_bytes(*self.kept.last_chunk().expect("a seed comes before what is left out"));
        let at = bytes.len();
        bytes.resize(at + self.left_out.min((end - at).next_multiple_of(WORD)), 0);
        for word in bytes[at..].as_chunks_mut().0.iter_mut() {
            *word = splitmix64(&mut state).to_be_bytes();
        }
    }
}

impl Packed {
    /// `None` unless half of the bytes are left out.
    pub fn of(bytes: &[u8]) -> Option<Arc<Self>> {
        u32::try_from(bytes.len()).ok()?;
        let mut stretches = Vec::new();
        let mut from = 0;
        let mut at = 0;
        while let Some((seed, rest)) = bytes[at..].split_first_chunk::<WORD>() {
            // No id is so large that it needs the first byte.
            let left_out = if seed[0] == 0 { generated(u64::from_be_bytes(*seed), rest) } else { 0 };
            if left_out == 0 {
                at += 1;
                continue;
            }
            Stretch { kept: &bytes[from..at + WORD], left_out }.write(&mut stretches);
            at += WORD + left_out;
            from = at;
        }
        Stretch { kept: &bytes[from..], left_out: 0 }.write(&mut stretches);
        if 2 * stretches.len() >= bytes.len() {
            return None;
        }
        Some(Arc::new(Self { compressed: compress_prepend_size(&stretches)[..].into() }))
    }

    /// The original bytes at these positions.
    pub fn unpack(&self, wanted: Range<usize>) -> Bytes {
        let stretches = decompress_size_prepended(&self.compressed).expect("it was compressed so");
        let mut rest = &stretches[..];
        // The position of the first stretch that is wanted.
        let mut start = 0;
        let mut bytes = Vec::new();
        while start + bytes.len() < wanted.end {
            let stretch = Stretch::read(&mut rest).expect("the positions lie within the bytes");
            if bytes.is_empty() && start + stretch.len() <= wanted.start {
                start += stretch.len();
            } else {
                bytes.reserve_exact(wanted.end - start + WORD - bytes.len());
                stretch.unpack(&mut bytes, wanted.end - start);
            }
        }
        Bytes::from(bytes).slice(wanted.start - start..wanted.end - start)
    }

    /// The same bytes as a part of a rope, which [`Self::in_memory`] unpacks.
    pub fn part(self: &Arc<Self>, wanted: Range<usize>) -> FilePart {
        FilePart { file: Arc::<Self>::clone(self), at: wanted.start as u64, len: wanted.len() }
    }

    /// A rope with pieces in place of its packed parts.
    pub fn in_memory(rope: Chunks) -> Chunks {
        rope.with_parts_read(|part| {
            let packed: &Self = part.file.downcast_ref().expect("a packed part");
            packed.unpack(part.at as usize..part.at as usize + part.len).into()
        })
    }
}

/// How many bytes at the beginning of `bytes` are whole words that follow from `seed`.
fn generated(mut seed: u64, bytes: &[u8]) -> usize {
    WORD * bytes.as_chunks().0.iter().take_while(|word| u64::from_be_bytes(**word) == splitmix64(&mut seed)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values() -> Vec<u8> {
        let mut bytes = Vec::new();
        for mut id in 0..5_u64 {
            bytes.extend(&b"head"[..id as usize]);
            bytes.extend(id.to_be_bytes());
            for _ in 0..12 {
                bytes.extend(splitmix64(&mut id).to_be_bytes());
            }
        }
        bytes.pop();
        bytes
    }

    #[test]
    fn every_range_comes_back() {
        let bytes = values();
        let packed = Packed::of(&bytes).unwrap();
        assert!(packed.compressed.len() < bytes.len() / 4);
        for to in 0..=bytes.len() {
            for from in 0..=to {
                assert_eq!(packed.unpack(from..to), bytes[from..to]);
            }
        }
    }

    #[test]
    fn a_changed_bit_is_kept() {
        for at in 0..values().len() {
            let mut bytes = values();
            bytes[at] ^= 4;
            assert_eq!(Packed::of(&bytes).unwrap().unpack(0..bytes.len()), bytes);
        }
        assert!(Packed::of(&[0; 1_000]).is_none());
    }
}
