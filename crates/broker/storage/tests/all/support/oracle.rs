//! The longest valid prefix of a log, computed from the bytes of its files by an independent implementation.

use super::disk::MemDisk;
use super::driver::DIR;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedBatch {
    pub base: i64,
    pub last: i64,
    pub epoch: i32,
    pub bytes: Vec<u8>,
}

impl ParsedBatch {
    /// The largest timestamp in the header.
    pub fn newest(&self) -> i64 {
        i64::from_be_bytes(self.bytes[35..43].try_into().unwrap())
    }
}

/// The base of the first segment, and the batches.
pub fn longest_prefix(disk: &MemDisk) -> Option<(i64, Vec<ParsedBatch>)> {
    let prefix = format!("{DIR}/");
    let mut bases: Vec<i64> = (disk.names().iter())
        .filter_map(|name| name.strip_prefix(&prefix)?.strip_suffix(".log")?.parse().ok())
        .collect();
    bases.sort_unstable();
    let first = *bases.first()?;
    let mut seen = Vec::new();
    let mut expected = first;
    let mut epoch = -1;
    for (number, base) in bases.iter().copied().enumerate() {
        if base != expected {
            break;
        }
        let bytes = disk.get(&format!("{DIR}/{base:020}.log")).expect("just listed");
        let mut at = 0;
        while let Some(mut batch) = batch(&bytes[at..]) {
            if batch.base != expected {
                // The CRC does not cover the base offset. The next batch tells whether it is right.
                let next = next_base(&bytes[at + batch.bytes.len()..]).or_else(|| bases.get(number + 1).copied());
                let last = expected + batch.last - batch.base;
                match next {
                    Some(next) if next == last + 1 => {
                        batch.bytes[..8].copy_from_slice(&expected.to_be_bytes());
                        batch.base = expected;
                        batch.last = last;
                    }
                    None => break,
                    Some(_) => {}
                }
            }
            if batch.base < expected || batch.epoch < epoch {
                break;
            }
            at += batch.bytes.len();
            expected = batch.last + 1;
            epoch = batch.epoch;
            seen.push(batch);
        }
        if at < bytes.len() {
            break;
        }
    }
    Some((first, seen))
}

/// The base offset in a header, if there is one.
fn next_base(bytes: &[u8]) -> Option<i64> {
    let number = |at: usize| i32::from_be_bytes(bytes[at..at + 4].try_into().unwrap());
    let base = i64::from_be_bytes(bytes.get(..61)?[..8].try_into().unwrap());
    (bytes[16] == 2 && number(8) >= 49 && number(23) >= 0 && base >= 0).then_some(base)
}

fn batch(bytes: &[u8]) -> Option<ParsedBatch> {
    let number = |at: usize| i32::from_be_bytes(bytes[at..at + 4].try_into().unwrap());
    if bytes.len() < 61 {
        return None;
    }
    let size = usize::try_from(number(8)).ok()? + 12;
    if size < 61 || size > bytes.len() || bytes[16] != 2 || number(17) as u32 != crc(&bytes[21..size]) {
        return None;
    }
    let base = i64::from_be_bytes(bytes[..8].try_into().unwrap());
    Some(ParsedBatch { base, last: base + i64::from(number(23)), epoch: number(12), bytes: bytes[..size].to_vec() })
}

/// CRC-32C, computed byte by byte with a table.
fn crc(bytes: &[u8]) -> u32 {
    const TABLE: [u32; 256] = {
        let mut table = [0; 256];
        let mut n = 0;
        while n < 256 {
            let mut value = n as u32;
            let mut bit = 0;
            while bit < 8 {
                value = if value & 1 == 1 { (value >> 1) ^ 0x82f6_3b78 } else { value >> 1 };
                bit += 1;
            }
            table[n] = value;
            n += 1;
        }
        table
    };
    !bytes.iter().fold(!0, |crc, byte| TABLE[((crc ^ u32::from(*byte)) & 255) as usize] ^ (crc >> 8))
}
