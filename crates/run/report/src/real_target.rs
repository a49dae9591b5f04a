//! The real brokers of a run that was not simulated.

use serde::{Deserialize, Serialize};

/// What a run on real brokers says in place of conduct, timeouts and hardware.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RealTarget {
    /// What the figures depend on, each with a word as its name.
    pub notes: Vec<(String, String)>,
    /// The options that choose the target, each after a blank.
    pub options: String,
    /// Whether it is one of several shards, whose objectives are judged together.
    pub is_shard: bool,
}
