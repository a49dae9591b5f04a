//! The arguments of `simctl compare`.

use std::path::PathBuf;

use clap::Args;
use server::paths::typed;

use crate::arguments::values::allowance;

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
