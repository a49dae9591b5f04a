//! The arguments of the commands that study one run: `shrink`, `replay` and `why`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use server::paths::typed;

use super::cluster::ClusterOptions;
use super::test::CommandArguments;
use super::values::{at_least_one, instant, record, set, time};

/// Names one run.
#[derive(Args, Clone, Debug, Default)]
pub struct SubjectArguments {
    /// The folder of a run, its token, or a scenario with --seed
    #[arg(value_name = "RUN", value_parser = typed())]
    pub run: PathBuf,
    /// The seed, if RUN is a scenario
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a property of all nodes, or a value of the scenario by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// Activate a historical bug; `simctl list --plants` names them
    #[arg(long, value_name = "NAME")]
    pub plant: Option<String>,
}

/// `simctl shrink`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl shrink results/runs/swarm/1337                   writes results/runs/swarm/1337.shrunk.toml
  simctl shrink swarm --seed 1337 -o small.toml           the same run, by scenario and seed
  simctl shrink results/runs/latest --budget 60s          at most a minute of CPU time
  simctl shrink results/runs/latest -- python3 app.py     a run of `simctl test`

Ctrl-C writes the smallest scenario so far. The exit code is 0 if a scenario was written and fails
twice in the same way, and 4 if the run has no failure to shrink.")]
pub struct ShrinkArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// The scenario file to write; by default beside the run's folder
    #[arg(short = 'o', long, alias = "out", value_name = "FILE", value_parser = typed())]
    pub output: Option<PathBuf>,
    /// The CPU time of all runs of the search together
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "4m")]
    pub budget: Duration,
    /// How many runs are active at a time; by default one for each core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    #[command(flatten)]
    pub commands: CommandArguments,
}

/// `simctl replay`.
#[derive(Args, Debug, Default)]
#[command(after_help = "Examples:
  simctl replay results/runs/swarm/7                         the rare events of the whole run
  simctl replay TOKEN --from 20s --until 20.1s               every event of this time
  simctl replay swarm --seed 7 --around 20s --trace b2,net   those of b2, and its messages
  simctl replay TOKEN --trace b2,log                         those of b2, and its log
  simctl replay TOKEN --partition orders/0 --around 20s      events, messages and log of a partition
  simctl replay TOKEN --group billing                        the same of a group, in the whole run

A run's token is in its token.txt and report.html. If the build, the scenario, the seed or the
options are not those of the run, nothing runs, and the message names the part that differs.")]
pub struct ReplayArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// Show events from this time on, as reports count it
    #[arg(long, value_name = "TIME", value_parser = instant)]
    pub from: Option<u64>,
    /// Show events up to this time
    #[arg(long, value_name = "TIME", value_parser = instant)]
    pub until: Option<u64>,
    /// Show the 250 ms before and after this time
    #[arg(long, value_name = "TIME", value_parser = instant, conflicts_with_all = ["from", "until"])]
    pub around: Option<u64>,
    /// Show only these hosts; `net` adds their messages, `log` their log
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    pub trace: Vec<String>,
    /// Show only what concerns this partition
    #[arg(long, value_name = "TOPIC/N")]
    pub partition: Option<String>,
    /// Show only what concerns this consumer group
    #[arg(long, value_name = "NAME")]
    pub group: Option<String>,
    /// Show only what concerns this transactional id
    #[arg(long, value_name = "ID")]
    pub transaction: Option<String>,
    /// Run although the build or the scenario differs
    #[arg(long)]
    pub force: bool,
}

/// Where the time of a record ends.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum Slowest {
    Produce,
    E2e,
}

/// `simctl why`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl why leader-failover --seed 42 --slowest produce   the slowest acknowledgement
  simctl why results/runs/latest --slowest e2e             the slowest way to a consumer
  simctl why FILE --seed 7 --phase steady                  the slowest record of one phase
  simctl why FILE --seed 7 --record orders/0@1500          the record at this offset")]
pub struct WhyArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// Which latency
    #[arg(long, value_name = "WHAT", default_value = "produce")]
    pub slowest: Slowest,
    /// Look only at records of this phase; by default all measured ones
    #[arg(long, value_name = "NAME")]
    pub phase: Option<String>,
    /// Follow this record instead: TOPIC/PARTITION@OFFSET
    #[arg(long, value_name = "PLACE", value_parser = record, conflicts_with = "phase")]
    pub record: Option<(String, i64)>,
    /// Run although the build or the scenario differs
    #[arg(long)]
    pub force: bool,
}
