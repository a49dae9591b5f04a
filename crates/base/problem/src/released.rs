//! What earlier releases have offered, on top of what has replaced it.

use crate::decode::{Decoded, decode_text};

/// [`decode_text`] with its error as a sentence.
pub fn decode(bytes: &[u8]) -> Result<Decoded, String> {
    decode_text(bytes).map_err(|error| error.to_string())
}
