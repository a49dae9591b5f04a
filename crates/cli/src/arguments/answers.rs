//! The arguments of the commands that answer an operator's questions.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use server::paths::typed;

use super::cluster::ClusterOptions;
use super::limits::size;
use super::target::TargetArguments;
use super::values::{allowance, at_least_one, set, time};
use crate::seeds::Seeds;

/// How the runs of a command are made.
#[derive(Args, Debug)]
pub struct BatchArguments {
    /// The folder for reports
    #[arg(long, value_name = "DIR", default_value = "results/runs", value_parser = typed())]
    pub out: PathBuf,
    /// How many runs are active at a time; by default one for each core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    /// The CPU time limit of each run (wall time: 5x)
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "5m")]
    pub timeout: Duration,
}

/// The cluster that `whatif` and `survive` test.
#[derive(Args, Debug)]
pub struct ClusterArguments {
    /// A scenario with the cluster, its topics and loads; by default three brokers
    #[arg(value_name = "FILE", value_parser = typed())]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    pub options: ClusterOptions,
}

/// `simctl compare`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl compare before/ramp/42 after/ramp/42                 two runs
  simctl compare before after                                 two sweeps, paired by seed
  simctl compare ours/mine theirs/mine                        runs on real brokers, unpaired
  simctl compare before after --gate --allow 2%,p99.9=10%     exit code 3 if more got worse
  simctl compare before after --program-a old/simctl          also the first event that differs")]
pub struct CompareArguments {
    /// The folder of a run or of a sweep, or a sweep's sweep.jsonl
    #[arg(value_parser = typed())]
    pub a: PathBuf,
    /// The same after the change
    #[arg(value_parser = typed())]
    pub b: PathBuf,
    /// End with exit code 3 if B is worse by more than is allowed
    #[arg(long)]
    pub gate: bool,
    /// What may get worse: 2%, p99=10% or events=any [default: 1%]
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = allowance)]
    pub allow: Vec<(Option<String>, f64)>,
    /// Do not repeat two runs to find the first event that differs
    #[arg(long)]
    pub no_event: bool,
    /// The build of simctl that made A, if it is not this one
    #[arg(long, value_name = "FILE", value_parser = typed())]
    pub program_a: Option<PathBuf>,
    /// The build of simctl that made B, if it is not this one
    #[arg(long, value_name = "FILE", value_parser = typed())]
    pub program_b: Option<PathBuf>,
    /// Also show the figures that have not changed
    #[arg(short, long)]
    pub verbose: bool,
    /// The folder for reports
    #[arg(long, value_name = "DIR", default_value = "results/runs", value_parser = typed())]
    pub out: PathBuf,
}

/// `simctl whatif`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl whatif --config server.properties --set broker.session.timeout.ms=3000 --seeds 1..201
  simctl whatif --config server.properties --set log.flush.interval.messages=1 --profile hdd
  simctl whatif mine.toml --set topics.orders.replicas=2      a value of a scenario
  simctl whatif mine.toml --set load.writers.acks=1 --own-faults   under its own timeline

The cases: no fault, a killed leader, a long pause, a slow disk, a stuck follower, a rolling
restart, a rack that is cut off, the last in-sync replica killed or without power, an outage that
only an unclean election can shorten, a power cut of all nodes.
From 40 seeds on, the cases share the seeds. The exit code is 1 if a guarantee was broken.")]
pub struct WhatifArguments {
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// The change: a property of all nodes, or a value of the scenario
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = set, required = true)]
    pub sets: Vec<String>,
    /// One case with the scenario's phases and faults, not the usual ones
    #[arg(long, requires = "file")]
    pub own_faults: bool,
    /// The number of seeds, from 1 on; or the seeds: 1..201
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many, default_value = "20")]
    pub seeds: Seeds,
    #[command(flatten)]
    pub batch: BatchArguments,
}

/// `simctl survive`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl survive mine.toml                                each host, each two hosts, each rack
  simctl survive --config server.properties --brokers 5   with the file's defaults for a topic
  simctl survive mine.toml --fault isolate                hosts fall silent instead

The exit code is 1 if a guarantee was broken. A cluster that stops serving breaks none.")]
pub struct SurviveArguments {
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// Replace a property of all nodes, or a value of the scenario
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// How hosts fail: kill, stop, power_off or isolate
    #[arg(long, value_name = "WORD", default_value = "kill", value_parser = ["kill", "stop", "power_off", "isolate"], hide_possible_values = true)]
    pub fault: String,
    /// The seeds of each case; the worst one counts
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many, default_value = "1")]
    pub seeds: Seeds,
    #[command(flatten)]
    pub batch: BatchArguments,
}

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
  simctl size mine.toml                                the consumers of its only consuming load
  simctl size mine.toml --load scorers                 those of this group or pipeline
  simctl size mine.toml --of partitions --topic clicks
  simctl size mine.toml --of brokers --broker-down     also while any one of them is down

A size is enough if every run meets the objectives in `slo` of [expect].
Exit codes: 0 a size is enough, 1 a guarantee was broken, 3 none is enough, 4 inconclusive.")]
pub struct SizeArguments {
    /// A scenario with objectives, or a name that `simctl list` shows
    #[arg(value_name = "FILE", value_parser = typed())]
    pub file: PathBuf,
    /// What to size: consumers (the default), partitions or brokers
    #[arg(long, value_name = "WORD", hide_possible_values = true)]
    pub of: Option<Resource>,
    /// The load whose consumers are sized, if several consume
    #[arg(long, value_name = "NAME")]
    pub load: Option<String>,
    /// The topic whose partitions are sized, if there are several
    #[arg(long, value_name = "NAME")]
    pub topic: Option<String>,
    /// The objectives must also be met while one broker is down
    #[arg(long)]
    pub broker_down: bool,
    /// The largest number to try; by default 64, or 12 brokers
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub max: Option<u32>,
    /// The seeds of each size; all must pass
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many, default_value = "3")]
    pub seeds: Seeds,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a property of all nodes, or a value of the scenario by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    #[command(flatten)]
    pub batch: BatchArguments,
}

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
  simctl bench ramp --profile cloud-ssd                     the capacity on simulated hardware
  simctl bench ramp --target local                          that of real brokers on this machine
  simctl bench FILE --target both --profile hardware.toml   how well a profile predicts them
  simctl bench FILE --on kafka:localhost:9092 --profile kafka.toml   the same for a cluster of Kafka

Real brokers listen on 127.0.0.1. Their data are in a folder below --out while they run.
The exit code is 6 if they cannot be run.")]
pub struct BenchArguments {
    /// A scenario file, or a name that `simctl list` shows
    #[arg(value_name = "FILE", default_value = "ramp", value_parser = typed())]
    pub file: PathBuf,
    /// sim, local (real brokers on this machine), or both
    #[arg(long, value_name = "WORD", default_value = "sim", hide_possible_values = true)]
    pub target: Target,
    /// The number of runs on each target, with seeds from 1 on
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u64).range(1..=1_000))]
    pub repeat: u64,
    /// Do not read real runs back, and do not judge them
    #[arg(long)]
    pub unchecked: bool,
    /// Use so much free memory before each local run
    #[arg(long, value_name = "SIZE", value_parser = size, default_value = "4GiB")]
    pub warm: u64,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a property of all nodes, or a value of the scenario by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    #[command(flatten)]
    pub batch: BatchArguments,
    #[command(flatten)]
    pub on: TargetArguments,
}

/// `simctl calibrate`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl calibrate                              then: [hardware] profile = \"file:hardware.toml\"
  simctl calibrate --dir /data --out big.toml   measure the disk of another folder
  simctl calibrate --on kafka:localhost:9092    the prices of a Kafka that runs on this machine

It takes about ten minutes and needs Linux, a release build and an idle machine. It saturates the
brokers. Each run writes a few GB, at most 16 GiB or --max-bytes, in topics that are deleted again.
The exit code is 6 if the machine cannot be measured.")]
pub struct CalibrateArguments {
    /// The profile to write; only a file that this command wrote is replaced
    #[arg(short, long, value_name = "FILE", value_parser = typed(), default_value = "hardware.toml", hide_default_value = true)]
    pub out: PathBuf,
    /// A folder on the disk to measure
    #[arg(long, value_name = "DIR", default_value = ".", value_parser = typed())]
    pub dir: PathBuf,
    /// How long each load runs
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "600ms")]
    pub each: Duration,
    #[command(flatten)]
    pub on: TargetArguments,
}
