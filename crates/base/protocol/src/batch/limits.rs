//! How far a compressed batch may expand. Kafka has no such limits, and a batch of a few kilobytes can expand to
//! gigabytes.

/// The most bytes of records in a compressed batch that a leader accepts. Every reader of batches reads that much.
pub const EXPANDED_MAX: u64 = 256 << 20;

/// The most bytes of records that are read as a stream. Logs may hold batches that Kafka has accepted.
pub(super) const STREAMED_MAX: u64 = 2 << 30;

/// How far back zstd data may refer when they are read as a stream. The decoder keeps that much in memory. zstd's
/// levels up to 20 never refer further, and the others only in a batch that is larger.
pub(super) const HISTORY_MAX: u64 = 32 << 20;
