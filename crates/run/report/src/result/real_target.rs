//! The real brokers of a run that was not simulated.

use serde::{Deserialize, Serialize};

/// What a run on real brokers says in place of compatibility mode, timeouts and hardware.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RealTarget {
    /// What the metrics depend on, each with a word as its name.
    pub notes: Vec<(String, String)>,
    /// The options that choose the target, each after a blank.
    pub options: String,
    /// Whether it is one of several shards, whose SLOs are evaluated together.
    pub is_shard: bool,
    /// Whether it is a watch, in which others may have made faults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_watch: bool,
    /// Whether a partition with acknowledged records was not read back to its end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_unread: bool,
}

impl RealTarget {
    /// The key of the note that lists what the target cannot do.
    pub const LEFT_OUT: &str = "left out";
}
