//! Bytes of simulated files without the values of loads, which follow from their ids.
//!
//! Wherever eight bytes are followed by the output of splitmix64 with them as its seed, only the length of that output
//! is kept. Each byte is compared before it is left out, so packing loses nothing, whatever was written.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use protocol::hash::splitmix64;
use protocol::{Chunks, FilePart};

const WORD: usize = size_of::<u64>();

/// The packed form of up to 4 GiB.
#[derive(Debug)]
pub struct Packed {
    /// All bytes outside the gaps.
    kept: Box<[u8]>,
    gaps: Box<[Gap]>,
}

/// Bytes that are left out. The last word before them is their seed.
#[derive(Debug)]
struct Gap {
    /// The number of kept bytes since the last gap.
    after: u32,
    len: u32,
}

impl Packed {
    /// `None` unless it takes less than half of the memory.
    pub fn of(bytes: &[u8]) -> Option<Arc<Self>> {
        u32::try_from(bytes.len()).ok()?;
        let mut kept = Vec::new();
        let mut gaps = Vec::new();
        let mut from = 0;
        let mut at = 0;
        while let Some((seed, rest)) = bytes[at..].split_first_chunk::<WORD>() {
            // No id is so large that it needs the first byte.
            let len = if seed[0] == 0 { generated(u64::from_be_bytes(*seed), rest) } else { 0 };
            if len == 0 {
                at += 1;
                continue;
            }
            kept.extend_from_slice(&bytes[from..at + WORD]);
            gaps.push(Gap { after: (at + WORD - from) as u32, len: len as u32 });
            at += WORD + len;
            from = at;
        }
        kept.extend_from_slice(&bytes[from..]);
        let is_worth = 2 * (kept.len() + size_of_val(&gaps[..])) < bytes.len();
        is_worth.then(|| Arc::new(Self { kept: kept[..].into(), gaps: gaps.into() }))
    }

    /// The original bytes at these positions.
    pub fn unpack(&self, wanted: Range<usize>) -> Bytes {
        let mut kept = &self.kept[..];
        let mut gaps = self.gaps.iter().peekable();
        let mut start = 0;
        while let Some(gap) = gaps.next_if(|gap| start + (gap.after + gap.len) as usize <= wanted.start) {
            kept = &kept[gap.after as usize..];
            start += (gap.after + gap.len) as usize;
        }
        let end = wanted.end - start;
        let mut bytes = Vec::with_capacity(end + WORD);
        while let Some(gap) = gaps.next_if(|gap| bytes.len() + (gap.after as usize) < end) {
            let before = kept.split_off(..gap.after as usize).expect("the gaps lie among the kept bytes");
            let mut state = u64::from_be_bytes(*before.last_chunk().expect("a seed comes before each gap"));
            bytes.extend_from_slice(before);
            let at = bytes.len();
            bytes.resize(at + (gap.len as usize).min((end - at).next_multiple_of(WORD)), 0);
            for word in bytes[at..].as_chunks_mut().0.iter_mut() {
                *word = splitmix64(&mut state).to_be_bytes();
            }
        }
        bytes.extend_from_slice(&kept[..end.saturating_sub(bytes.len())]);
        Bytes::from(bytes).slice(wanted.start - start..end)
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
        assert_eq!(packed.kept.len(), 10 + 5 * WORD + 7);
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
