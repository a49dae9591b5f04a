//! Which cluster a plan is played on, and how.

use std::path::PathBuf;

use runtime::Address;
use scenario::Reading;

/// A real cluster. The default is one of processes on this machine.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The bootstrap servers of a cluster that others run.
    pub bootstrap: Option<Vec<Address>>,
    /// The file of the commands that begin and end faults.
    pub hooks: Option<PathBuf>,
    /// The file of the commands that start another broker than ours on this machine.
    pub broker: Option<PathBuf>,
    /// A `client.properties` with TLS and SASL.
    pub command_config: Option<PathBuf>,
    /// The most bytes of records that a run writes.
    pub max_bytes: Option<u64>,
    /// What all names of a run begin with, before its own prefix.
    pub prefix: String,
}

impl Cluster {
    /// The bootstrap servers, if others run the cluster.
    pub fn foreign(&self) -> Option<&[Address]> {
        self.bootstrap.as_deref()
    }
}

/// Whether the generator makes the loads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Generator {
    /// At high rates.
    #[default]
    Auto,
    On,
    Off,
}

/// One of several processes that share the load of a run.
#[derive(Clone, Copy, Debug)]
pub struct Shard {
    /// From 1.
    pub number: u64,
    pub of: u64,
}

/// How a plan is played.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub target: Cluster,
    /// Whether faults that the cluster cannot do are left out, and not refused.
    pub skip_faults: bool,
    pub generator: Generator,
    pub shard: Option<Shard>,
    /// The name of the run in its prefix; drawn if there is none.
    pub run: Option<String>,
    pub open_counts: OpenCounts,
    /// It decides what a scenario leaves to the seed.
    pub seed: u64,
    /// Whether the last phase goes on until the user ends it.
    pub is_watch: bool,
}

/// The topics whose file gives them no number of partitions, or of replicas. They get the cluster's default.
#[derive(Clone, Debug, Default)]
pub struct OpenCounts {
    pub partitions: Vec<String>,
    pub replicas: Vec<String>,
}

impl OpenCounts {
    pub fn of(reading: &Reading) -> Self {
        let open = |key: &str, property: &str| {
            let has_default = reading.scenario.cluster.config.contains_key(property);
            if has_default { Vec::new() } else { scenario::topics_without(&reading.source, key) }
        };
        Self {
            partitions: open("partitions", "num.partitions"),
            replicas: open("replicas", "default.replication.factor"),
        }
    }
}
