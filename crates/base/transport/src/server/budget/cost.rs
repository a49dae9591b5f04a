//! What it costs to handle a request, and which requests are too large to be handled at all.

use protocol::{ApiKey, Weight};

use crate::header::RequestHeader;

/// The most entries (topics, partitions, keys, …) in a request.
const ENTRIES_MAX: usize = 100_000;
/// The most bytes in a request that are not record batches.
const OTHER_BYTES_MAX: usize = 16 << 20;

/// The memory that an entry of a request takes on its way through a node and into the response.
pub const ENTRY_BYTES: usize = 1 << 10;
/// The same for DescribeConfigs, where each entry is answered with many keys.
const CONFIGS_BYTES: usize = 64 << 10;
/// How often the other bytes may be copied: into messages, the response, or an Envelope.
const COPIES: usize = 4;

/// Smaller frames are not worth being read twice.
const WEIGHED_FROM: usize = 1 << 10;
/// What each of their bytes is taken to cost.
const UNWEIGHED_BYTES: usize = 32;

/// Why a request is not handled.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TooLarge {
    #[error("{0} request with more than {1} entries (topics, partitions, keys): ask for fewer at a time")]
    Entries(ApiKey, usize),
    #[error("{0} request has {1} bytes besides its records; the limit is {OTHER_BYTES_MAX}")]
    Bytes(ApiKey, usize),
}

/// Refuses a frame of `size` bytes that cannot be handled, whatever its body is.
pub(crate) fn check_size(api: ApiKey, size: usize) -> Result<(), TooLarge> {
    if size > OTHER_BYTES_MAX && api != ApiKey::Produce { Err(TooLarge::Bytes(api, size)) } else { Ok(()) }
}

/// The memory that a request takes beside its frame, whose body begins at `body_at`.
pub(crate) fn cost(header: &RequestHeader, frame: &protocol::Chunks, body_at: usize) -> Result<usize, TooLarge> {
    let api = header.api_key;
    if frame.len() < WEIGHED_FROM && api != ApiKey::DescribeConfigs {
        return Ok(frame.len() * UNWEIGHED_BYTES);
    }
    // A leader asks for all its changes at once, with an entry for each member of each ISR. Clients cannot send this.
    let entries_max = if api == ApiKey::AlterPartition { ENTRIES_MAX * 10 } else { ENTRIES_MAX };
    let Weight { entries, other_bytes, .. } =
        Weight::of(api, header.api_version, frame.slice(body_at, frame.len()), entries_max);
    if entries > entries_max {
        return Err(TooLarge::Entries(api, entries_max));
    }
    if other_bytes > OTHER_BYTES_MAX {
        return Err(TooLarge::Bytes(api, other_bytes));
    }
    let each = if api == ApiKey::DescribeConfigs { CONFIGS_BYTES } else { ENTRY_BYTES };
    Ok(entries.saturating_mul(each).min(ENTRIES_MAX * ENTRY_BYTES) + other_bytes * COPIES)
}
