//! The arguments of `simctl compare`.

use std::path::PathBuf;

use clap::Args;
use report::metrics::{Kind, KindError, SLOS};

/// `simctl compare`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl compare before/ramp/42 after/ramp/42                 two runs
  simctl compare before after                                 two sweeps, paired by seed
  simctl compare ours/mine theirs/mine                        runs on real brokers, unpaired
  simctl compare before after --gate --allow 2%,p99.9=10%     exit code 3 beyond these limits
  simctl compare before after --program-a old/simctl          also the first event that differs")]
pub struct CompareArguments {
    /// The baseline: a run folder, a sweep folder, or a sweep.jsonl file
    pub a: PathBuf,
    /// The run or sweep after the change
    pub b: PathBuf,
    /// Exit with 3 if B is worse than allowed, or 4 if that is undecided
    #[arg(long)]
    pub gate: bool,
    /// Tolerated regression: 2%, lag(billing)=10% or events=any [default: 1%]
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = allowance)]
    pub allow: Vec<(Option<String>, f64)>,
    /// Do not rerun a pair of runs to find the first differing event
    #[arg(long)]
    pub no_event: bool,
    /// The simctl executable that produced A, if it is not this one
    #[arg(long, value_name = "FILE")]
    pub program_a: Option<PathBuf>,
    /// The simctl executable that produced B, if it is not this one
    #[arg(long, value_name = "FILE")]
    pub program_b: Option<PathBuf>,
    /// Print the full tables, including unchanged metrics
    #[arg(short, long)]
    pub verbose: bool,
    /// The folder for reports
    #[arg(long, value_name = "DIR", default_value = "results/runs")]
    pub out: PathBuf,
}

#[derive(Debug, thiserror::Error)]
enum AllowanceError {
    #[error("expected 5%, METRIC=5% or METRIC=any")]
    Syntax,
    #[error(transparent)]
    Metric(#[from] KindError),
}

/// Parses `5%`, `p99=10%` or `events=any` into a metric's key (`None` for all metrics) and the fraction by which the
/// metric may get worse.
fn allowance(text: &str) -> Result<(Option<String>, f64), AllowanceError> {
    let (key, amount) = match text.rsplit_once('=') {
        Some((key, amount)) if key.trim() == SLOS => (Some(SLOS.to_owned()), amount),
        Some((key, amount)) => (Some(key.parse::<Kind>()?.key), amount),
        None => (None, text),
    };
    match (amount.trim(), scenario::units::percent(amount.trim())) {
        ("any", _) => Ok((key, f64::INFINITY)),
        (_, Some(hundredths)) => Ok((key, hundredths as f64 / 1e4)),
        _ => Err(AllowanceError::Syntax),
    }
}
