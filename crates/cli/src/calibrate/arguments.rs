//! The arguments of `simctl calibrate`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use crate::arguments::target::TargetArguments;
use crate::arguments::values::time;

/// `simctl calibrate`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl calibrate                              then: [hardware] profile = \"file:hardware.toml\"
  simctl calibrate --dir /data --out big.toml   measure the disk of another folder
  simctl calibrate --on kafka:localhost:9092    the CPU costs of a Kafka that runs on this machine

It takes about ten minutes and needs Linux, a release build and an idle machine. It saturates the
brokers. Each run writes a few GB, at most 16 GiB or --max-bytes, in topics that are deleted again.
The exit code is 6 if the machine cannot be measured.")]
pub struct CalibrateArguments {
    /// The profile to write; only a file that this command wrote is replaced
    #[arg(short, long, value_name = "FILE", default_value = "hardware.toml", hide_default_value = true)]
    pub out: PathBuf,
    /// A folder on the disk to measure
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub dir: PathBuf,
    /// How long each workload runs
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "600ms")]
    pub each: Duration,
    /// Also print the profile
    #[arg(short, long)]
    pub verbose: bool,
    #[command(flatten)]
    pub on: TargetArguments,
}
