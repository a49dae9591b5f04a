//! The real brokers of a run that was not simulated.

use serde::{Deserialize, Serialize};

/// Describes the real brokers of a run. A report shows this instead of the simulated mode, timeouts and hardware.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RealTarget {
    /// The circumstances that affect the metrics, each as a short label and a text.
    pub notes: Vec<(String, String)>,
    /// The command-line options that select the target, each preceded by a space.
    pub options: String,
    /// Whether this is one of several load generator processes (shards), whose SLOs are checked after they are merged.
    pub is_shard: bool,
    /// Whether the run only watches a cluster, in which someone else may cause faults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_watch: bool,
    /// Whether a partition with acknowledged records was not read back to its end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_unread: bool,
}

impl RealTarget {
    /// The key of the note that lists what the target cannot do.
    pub const LEFT_OUT: &str = "left out";
    /// The key of the note that only a run of the load generator has.
    pub(crate) const GENERATOR: &str = "generator";
}
