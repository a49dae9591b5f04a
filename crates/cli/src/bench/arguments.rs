//! The arguments of `simctl bench`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::target::TargetArguments;
use crate::arguments::values::{set, size};
use crate::shared::answers::batch::BatchArguments;

/// Where a bench runs.
#[derive(ValueEnum, Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    Sim,
    Local,
    Both,
}

/// `simctl bench`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl bench --report                                     a standard benchmark report, with plots
  simctl bench FILE --report --on local                     the same for a scenario on real brokers
  simctl bench ramp --profile cloud-ssd                     the capacity on simulated hardware
  simctl bench ramp --target local                          the capacity of real local brokers
  simctl bench FILE --target both --profile hardware.toml   how well a profile predicts them
  simctl bench FILE --on kafka:localhost:9092 --profile kafka.toml   the same for a Kafka cluster

With --report, FILE is `benchmark` by default, and only one target is measured.
Real brokers listen on 127.0.0.1. Their data are in a folder below --out while they run.
The exit code is 6 if they cannot be run.")]
pub struct BenchArguments {
    /// A scenario file, or a name that `simctl list` shows
    #[arg(value_name = "FILE", default_value = "ramp")]
    #[arg(default_value_if("report", "true", BenchArguments::REPORT_SCENARIO))]
    pub file: PathBuf,
    /// Sweep batch size, acks, partitions, record size and codec
    #[arg(long, conflicts_with_all = ["unchecked", "warm"])]
    pub report: bool,
    /// sim, local (real brokers on this machine), or both
    #[arg(long, value_name = "WORD", default_value = "sim", hide_possible_values = true)]
    pub target: Target,
    /// The number of runs on each target, with seeds from 1 on
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u64).range(1..=1_000))]
    pub repeat: u64,
    /// Do not read back and check the records of real runs
    #[arg(long)]
    pub unchecked: bool,
    /// Warm up this much free memory before each local run
    #[arg(long, value_name = "SIZE", value_parser = size, default_value = "4GiB")]
    pub warm: u64,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a broker property, or a scenario key by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    #[command(flatten)]
    pub batch: BatchArguments,
    #[command(flatten)]
    pub on: TargetArguments,
}

impl BenchArguments {
    pub(crate) const REPORT_SCENARIO: &str = "benchmark";

    pub(crate) fn is_real_report(&self) -> bool {
        self.report && (self.on.is_real() || self.target == Target::Local)
    }
}
