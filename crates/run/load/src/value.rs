//! The value of a record: the number of its send, then bytes that follow from the number.
//!
//! ```text
//!   0..8   the send's id, big-endian
//!   8..    bytes of a generator with the id as its seed, so that a cut, shifted or mixed value is detected
//! ```

use bytes::Bytes;
use history::Value;
use protocol::hash::splitmix64;

/// The size of the smallest value.
pub(crate) const SIZE_MIN: usize = 16;

/// The value of send `id` with `size` bytes.
pub fn make(id: u64, size: usize) -> Bytes {
    let mut out = vec![0; size.max(SIZE_MIN)];
    let (words, tail) = out.as_chunks_mut::<8>();
    let (head, words) = words.split_first_mut().expect("no value is smaller");
    *head = id.to_be_bytes();
    let mut state = id;
    for word in words {
        *word = splitmix64(&mut state).to_be_bytes();
    }
    let last = splitmix64(&mut state).to_be_bytes();
    tail.copy_from_slice(&last[..tail.len()]);
    Bytes::from(out)
}

/// The send that wrote these bytes. `size_of` returns the size of a send's value.
pub fn read(bytes: &[u8], size_of: impl FnOnce(u64) -> Option<usize>) -> Value {
    // Compares words, since every record is compared several times.
    let (words, tail) = bytes.as_chunks::<8>();
    let Some((head, words)) = words.split_first() else { return Value::Foreign };
    let id = u64::from_be_bytes(*head);
    if size_of(id).map(|size| size.max(SIZE_MIN)) != Some(bytes.len()) {
        return Value::Foreign;
    }
    let mut state = id;
    if words.iter().any(|word| u64::from_be_bytes(*word) != splitmix64(&mut state)) {
        return Value::Foreign;
    }
    let last = splitmix64(&mut state).to_be_bytes();
    if *tail == last[..tail.len()] { Value::Of(id) } else { Value::Foreign }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_changed_value_is_detected(id in 0u64..1_000_000, size in 1usize..200, at in 0usize..200, bit in 0u8..8) {
            let value = make(id, size);
            prop_assert_eq!(value.len(), size.max(SIZE_MIN));
            prop_assert_eq!(read(&value, |_| Some(size)), Value::Of(id));
            let mut damaged = value.to_vec();
            let at = at % damaged.len();
            damaged[at] ^= 1 << bit;
            prop_assert_eq!(read(&damaged, |other| (other == id).then_some(size)), Value::Foreign);
            prop_assert_eq!(read(&value[..value.len() - 1], |_| Some(size)), Value::Foreign);
        }
    }
}
