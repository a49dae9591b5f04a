//! Functions that earlier releases had.

use crate::properties::MetaProperties;
use crate::quorum_state::QuorumState;

impl MetaProperties {
    /// [`str::parse`], with the error as text.
    pub fn parse(text: &str) -> Result<Self, String> {
        text.parse::<Self>().map_err(|error| error.to_string())
    }
}

impl QuorumState {
    /// [`str::parse`], with the error as text.
    pub fn parse(text: &str) -> Result<Self, String> {
        text.parse::<Self>().map_err(|error| error.to_string())
    }
}
