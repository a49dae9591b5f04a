//! Which cluster a plan is played on, and how.

use std::path::PathBuf;

use runtime::Address;

/// A real cluster. The default is one of processes on this machine.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The bootstrap servers of a cluster that others run.
    pub bootstrap: Option<Vec<Address>>,
    /// The file of the commands that begin and end faults.
    pub hooks: Option<PathBuf>,
    /// A `client.properties` with TLS and SASL.
    pub command_config: Option<PathBuf>,
    /// The most bytes of records that a run writes.
    pub max_bytes: Option<u64>,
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
}
