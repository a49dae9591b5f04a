//! Errors of record batches.

use super::codec::Codec;

/// Why bytes are not a valid batch.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum BatchError {
    /// The bytes end before the batch does.
    #[error("{needed} bytes needed, {left} left")]
    Short {
        /// Bytes that the batch needs.
        needed: u64,
        /// Bytes that are there.
        left: usize,
    },
    /// A length that no batch can have.
    #[error("a batch cannot have the length {0}")]
    Length(i32),
    /// A magic other than 2.
    #[error("magic {0}")]
    Magic(i8),
    /// The stored checksum is not the checksum of the bytes.
    #[error("checksum {stored:08x} stored, {computed:08x} computed")]
    Crc {
        /// The checksum in the header.
        stored: u32,
        /// The checksum of the bytes.
        computed: u32,
    },
    /// A codec that does not exist.
    #[error("unknown codec {0}")]
    Codec(i16),
    /// Compressed bytes that cannot be decompressed.
    #[error("{codec} data are damaged: {problem}")]
    Compression {
        /// The codec.
        codec: Codec,
        /// The codec's message.
        problem: String,
    },
    /// Decompressed bytes beyond the limit.
    #[error("more than {0} bytes when decompressed")]
    TooLarge(u64),
    /// A record count that the bytes cannot hold.
    #[error("a record count of {0}")]
    Count(i32),
    /// A record that is not what its length says.
    #[error("record {index}: {problem}")]
    Record {
        /// Its index in the batch.
        index: i32,
        /// What is wrong.
        problem: &'static str,
    },
    /// Bytes behind the last record.
    #[error("bytes left over behind the last record")]
    LeftOver,
    /// More records or bytes than a batch can hold.
    #[error("too large for a batch")]
    Full,
}
