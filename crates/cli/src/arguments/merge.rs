//! The arguments of `simctl report merge`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use crate::arguments::nightly::SweepNightlyOptions;
use crate::arguments::values::time;

/// `simctl report merge`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl report merge shard-1 shard-2 --out night    the tables and the page of the whole sweep
  simctl report merge s1 s2 s3                       the shards of `simctl run --on kafka:`
  simctl report merge artefacts --shrink 2m          also shrink each distinct failure
  simctl report merge shards --suspects              fail only on losses and repeated failures

The exit code is that of the whole sweep. If every run passed, it is 4 if a shard or a scenario
is missing, and 124 if a shard did not run all of its seeds.")]
pub struct MergeArguments {
    /// The --out folders of sweeps, their parent folder, or sweep.jsonl files
    #[arg(required = true, value_name = "DIR")]
    pub folders: Vec<PathBuf>,
    /// The folder for the merged report
    #[arg(short, long, value_name = "DIR", default_value = "results/runs")]
    pub out: PathBuf,
    /// Shrink one run per distinct failure, with this CPU time each
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub shrink: Option<Duration>,
    #[command(flatten)]
    pub night: SweepNightlyOptions,
    /// Print the full tables, and the coverage gaps
    #[arg(short, long)]
    pub verbose: bool,
}
