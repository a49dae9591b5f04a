//! The arguments of `simctl hunt`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use seed_search::seeds::Seeds;

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::values::{at_least_one, set, time};

/// `simctl hunt`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl hunt                                   every injected bug, in the scenario swarm
  simctl hunt no_dedup_window zombie_commit     these two
  simctl hunt --seeds 300 --finds 1             is each found within 300 seeds?
  simctl hunt --cpu 5m --finds 1                or within five minutes of CPU time?
  simctl hunt trunc_to_hw --scenario kip-101    in another scenario

A seed finds a bug if it fails with the bug and not without it. If none does, the seeds also run
without the bug, to tell whether it never acted or acted unnoticed. The table is also written to
results/runs/SCENARIO/hunt.csv, and a plot to hunt.svg. The exit code is 0 if every bug was found,
4 if one was not, and 1 if a seed fails without an injected bug.")]
pub struct HuntArguments {
    /// Bugs that `simctl list --plants` names; by default all that violate an invariant
    #[arg(value_name = "NAME")]
    pub names: Vec<String>,
    /// A scenario file, or a name that `simctl list` shows
    #[arg(long, value_name = "FILE", default_value = "swarm")]
    pub scenario: PathBuf,
    /// The most seeds to try per bug, or a seed range
    #[arg(long, value_name = "N|A..B", default_value = "2000", value_parser = Seeds::read_many)]
    pub seeds: Seeds,
    /// Move to the next bug once this many seeds have found it
    #[arg(long, value_name = "N", default_value = "10", value_parser = at_least_one)]
    pub finds: usize,
    /// The CPU time limit per bug; control runs do not count
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub cpu: Option<Duration>,
    /// For --finds, count only violations that clients can observe
    #[arg(long)]
    pub black_box: bool,
    /// Skip the control runs without the bug
    #[arg(long)]
    pub no_control: bool,
    /// The number of parallel runs; by default one per core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a broker property, or a scenario key by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// The folder for the table and the plot
    #[arg(long, value_name = "DIR", default_value = "results/runs")]
    pub out: PathBuf,
    /// The CPU time limit of each run (wall time: 5x)
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "5m")]
    pub timeout: Duration,
    /// Print the full table, a row as each bug is done
    #[arg(short, long)]
    pub verbose: bool,
}
