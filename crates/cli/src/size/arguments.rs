//! The arguments of `simctl size`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use seed_search::seeds::Seeds;

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::values::{set, size};
use crate::shared::answers::batch::BatchArguments;

/// What `simctl size` counts.
#[derive(ValueEnum, Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource {
    Consumers,
    Partitions,
    Brokers,
}

/// `simctl size`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl size mine.toml                                the consumers, if one workload consumes
  simctl size mine.toml --load scorers                 the consumers of [load.scorers]
  simctl size mine.toml --of partitions --topic clicks
  simctl size mine.toml --of brokers --broker-down     also while any one broker is down
  simctl size mine.toml --zone-down --storage 16TB     brokers, also while any one zone is down

A size is enough if every run meets the SLOs in `slo` of [expect], and the lag does not grow.
Exit codes: 0 a size is enough, 1 an invariant was violated, 3 none is enough, 4 inconclusive.")]
pub struct SizeArguments {
    /// A scenario with SLOs, or a name that `simctl list` shows
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// What to size: consumers (the default), partitions or brokers
    #[arg(long, value_name = "WORD", hide_possible_values = true)]
    pub of: Option<Resource>,
    /// The workload whose consumers are sized, if several consume
    #[arg(long, value_name = "NAME")]
    pub load: Option<String>,
    /// The topic whose partitions are sized, if there are several
    #[arg(long, value_name = "NAME")]
    pub topic: Option<String>,
    /// The SLOs must also be met while one broker is down
    #[arg(long)]
    pub broker_down: bool,
    /// The SLOs must also be met while one zone (rack) is down
    #[arg(long, alias = "rack-down", conflicts_with = "broker_down")]
    pub zone_down: bool,
    /// The space for logs on one broker; all retained records must fit
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub storage: Option<u64>,
    /// The largest number to try; by default 64, or 12 brokers
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub max: Option<u32>,
    /// The seeds that each size must pass; by default up to 3
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many)]
    pub seeds: Option<Seeds>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a broker property, or a scenario key by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    #[command(flatten)]
    pub batch: BatchArguments,
}

impl SizeArguments {
    /// What is down in some of the runs, as a noun.
    pub const fn down(&self) -> &'static str {
        if self.zone_down { "zone" } else { "broker" }
    }

    pub fn seeds(&self) -> Vec<u64> {
        self.seeds.as_ref().map_or_else(|| vec![1, 2, 3], |seeds| seeds.iter().collect())
    }
}
