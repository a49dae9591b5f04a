//! The arguments of `simctl sweep`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use report::metrics::Kind;
use seed_search::seeds::{Seeds, Shard};

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::nightly::SweepNightlyOptions;
use crate::arguments::target::{Generator, HEADING, TargetArguments};
use crate::arguments::values::{AtMost, at_least_one, at_most, set, share, time};

/// `simctl sweep`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl sweep scenarios/swarm.toml --seeds 3000             three thousand seeds, on all cores
  simctl sweep scenarios/*.toml --seeds 1..51 --max-fail all fifty seeds each, despite failures
  simctl sweep FILE --seeds 1..201 --double-run 100%         is it deterministic?
  simctl sweep FILE --seeds 1..51 --plant trunc_to_hw        how many seeds find an injected bug?
  simctl sweep FILE --seeds 10000 --shard 2/8 --budget 30m   one shard, for `simctl report merge`
  simctl sweep FILE --seeds 10000 --resume --shrink 2m       continue, and shrink the failures
  simctl sweep FILE --seeds 10000 --suspects                 fail on losses and repeated failures
  simctl sweep FILE --set load.writers.rate=1k/s,2k/s,4k/s   a table and a plot over the values
  simctl sweep FILE --set KEY=A,B,C --set OTHER=X,Y          a grid, with a curve for X and for Y
  simctl sweep FILE --set KEY=A,B,C --seeds 3 --on local     on real brokers, with the spread

Each distinct failure is printed with a command that reproduces it. A failed run's report is in
results/runs/SCENARIO/SEED/. All seeds are rows of results/runs/SCENARIO/sweep.csv, and also in
sweep.json and junit.xml beside it. summary.txt and report.html show the failures grouped by
their cause, the faults that had an effect, and the rare code paths that were never reached.")]
pub struct SweepArguments {
    /// Scenario files, or built-in scenarios from `simctl list`
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// A seed count, a range like 1..101 (end excluded), or a list: 5,9,12
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many)]
    pub seeds: Option<Seeds>,
    /// The number of parallel runs; by default one per core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    /// The folder for reports and tables
    #[arg(long, value_name = "DIR", default_value = "results/runs")]
    pub out: PathBuf,
    /// Stop after this many runs have not passed
    #[arg(long, value_name = "N|all", value_parser = at_most, default_value = "20")]
    pub max_fail: AtMost,
    /// Run this share of seeds twice, to check determinism
    #[arg(long, value_name = "SHARE", value_parser = share, default_value = "0%")]
    pub double_run: u32,
    /// Inject a bug into the broker; `simctl list --plants` names them
    #[arg(long, value_name = "NAME")]
    pub plant: Option<String>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a broker property or scenario key; A,B,C tries each value
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// Also show and plot these metrics, like rebalances,dip
    #[arg(long = "metric", value_name = "NAME", value_delimiter = ',')]
    pub metrics: Vec<Kind>,
    /// The CPU time limit of each run (wall time: 5x)
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "5m")]
    pub timeout: Duration,
    /// Run only every n-th seed, beginning with seed m
    #[arg(long, value_name = "M/N", value_parser = Shard::read)]
    pub shard: Option<Shard>,
    /// Start no more runs after this wall time; exit code 124
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub budget: Option<Duration>,
    /// Skip the seeds that an earlier sweep in the same folder completed
    #[arg(long)]
    pub resume: bool,
    /// Shrink one run per distinct failure, with this CPU time each
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub shrink: Option<Duration>,
    /// Report which broker states, requests and file faults never occurred
    #[arg(long)]
    pub situations: bool,
    #[command(flatten)]
    pub night: SweepNightlyOptions,
    /// Omit CPU time and memory use, so that result files can be diffed
    #[arg(long)]
    pub no_cost: bool,
    /// `json-lines`: events on standard output, text on standard error
    #[arg(long, value_name = "FORM", default_value = "human", hide_default_value = true, hide_possible_values = true)]
    pub message_format: MessageFormat,
    /// Also write the reports of runs that pass
    #[arg(long)]
    pub keep: bool,
    /// Print every seed, the full tables, and the coverage gaps
    #[arg(short, long, conflicts_with = "quiet")]
    pub verbose: bool,
    /// Do not print the header line and the cost estimate
    #[arg(short, long)]
    pub quiet: bool,
    #[command(flatten)]
    pub on: TargetArguments,
    /// From `--skip-faults`, which other commands have too.
    #[arg(skip)]
    pub skip_faults: bool,
    /// Track counts, not each record: auto (high rates), on or off
    #[arg(long, value_name = "WORD", requires = "on", hide_possible_values = true, help_heading = HEADING)]
    pub generator: Option<Generator>,
}

/// What standard output has.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum MessageFormat {
    Human,
    JsonLines,
}
