//! The arguments of `simctl sweep`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use scenario::Metric;
use search::seeds::{Seeds, Shard};
use server::paths::typed;

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::nightly::NightlyOptions;
use crate::arguments::values::{AtMost, at_least_one, at_most, metric, set, share, time};

/// `simctl sweep`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl sweep scenarios/swarm.toml --seeds 3000             three thousand seeds, on all cores
  simctl sweep scenarios/*.toml --seeds 1..51 --max-fail all fifty of each, whatever fails
  simctl sweep FILE --seeds 1..201 --double-run 100%         is it deterministic?
  simctl sweep FILE --seeds 1..51 --plant trunc_to_hw        how many seeds find an injected bug?
  simctl sweep FILE --seeds 10000 --shard 2/8 --budget 30m   a part; `simctl report merge` joins
  simctl sweep FILE --seeds 10000 --resume --shrink 2m       go on, and shrink what fails
  simctl sweep FILE --seeds 10000 --known FILE.known.toml    fail only for what is new
  simctl sweep FILE --set load.writers.rate=1k/s,2k/s,4k/s   a table and a plot over the values

Each seed that does not pass is printed at once, with the command that repeats it. Its report is in
results/runs/SCENARIO/SEED/. All seeds are rows of results/runs/SCENARIO/sweep.csv, and also in
sweep.json and junit.xml beside it. The summary and report.html show the failures grouped by
their cause, the faults that had an effect, and the rare code paths that were never reached.")]
pub struct SweepArguments {
    /// Scenario files, or names of those that `simctl list` shows
    #[arg(required = true, value_name = "FILE", value_parser = typed())]
    pub files: Vec<PathBuf>,
    /// The number of seeds, from 1 on; or the seeds: 1..101, or 5,9,12..20
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many)]
    pub seeds: Option<Seeds>,
    /// How many runs are active at a time; by default one for each core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    /// The folder for reports and tables
    #[arg(long, value_name = "DIR", default_value = "results/runs", value_parser = typed())]
    pub out: PathBuf,
    /// Start no more runs after this many that did not pass
    #[arg(long, value_name = "N|all", value_parser = at_most, default_value = "20")]
    pub max_fail: AtMost,
    /// The share of seeds that run twice, to compare traces
    #[arg(long, value_name = "SHARE", value_parser = share, default_value = "0%")]
    pub double_run: u32,
    /// Inject a bug into the broker; `simctl list --plants` names them
    #[arg(long, value_name = "NAME")]
    pub plant: Option<String>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a property or a value of the scenario; A,B,C sweeps over these
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// Also show and plot these metrics, like rebalances,dip
    #[arg(long = "metric", value_name = "NAME", value_delimiter = ',', value_parser = metric)]
    pub metrics: Vec<Metric>,
    /// The CPU time limit of each run (wall time: 5x)
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "5m")]
    pub timeout: Duration,
    /// Run only every n-th seed, beginning with seed m
    #[arg(long, value_name = "M/N", value_parser = Shard::read)]
    pub shard: Option<Shard>,
    /// Start no more runs after this wall time; exit code 124
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub budget: Option<Duration>,
    /// Keep the runs that an earlier sweep into the same folder has made
    #[arg(long)]
    pub resume: bool,
    /// Shrink one run of each group of failures, with this CPU time each
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub shrink: Option<Duration>,
    /// Keep plans that reach something new here; half the seeds vary them
    #[arg(long, value_name = "DIR", value_parser = typed(), conflicts_with_all = ["known", "sets", "config", "brokers", "profile"])]
    pub corpus: Option<PathBuf>,
    #[command(flatten)]
    pub night: NightlyOptions,
    /// Leave time and memory out of the files, to compare them
    #[arg(long)]
    pub no_cost: bool,
    /// `json-lines`: events on standard output, text on standard error
    #[arg(long, value_name = "FORM", default_value = "human", hide_default_value = true, hide_possible_values = true)]
    pub message_format: MessageFormat,
    /// Also write the folders of runs that pass
    #[arg(long)]
    pub keep: bool,
    /// Also show seeds that pass, and what never occurred
    #[arg(short, long, conflicts_with = "quiet")]
    pub verbose: bool,
    /// Show no head line
    #[arg(short, long)]
    pub quiet: bool,
}

/// What standard output has.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum MessageFormat {
    Human,
    JsonLines,
}
