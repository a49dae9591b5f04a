//! The arguments of `simctl plot`.

use std::path::PathBuf;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use pages::curves::Series;
use report::metrics::Kind;

use crate::arguments::values::{instant, set};

/// `simctl plot`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl plot results/runs/latest                     throughput, latency, lag and consumers
  simctl plot RUN1 RUN2 -o both.svg                   two runs in one plot
  simctl plot RUN1 RUN2 --name before --name after    with your own names in the legend
  simctl plot RUN --series lag,consumers --group pay  two panels about one consumer group
  simctl plot RUN --load web --load batch             a curve for each of two loads
  simctl plot RUN --from 18s --to 30s                 only this time range
  simctl plot SWEEP --x acks --series mb              MB/s over one of a sweep's lists
  simctl plot SWEEP --x throughput --where acks=all   latency against the achieved throughput
  simctl plot RUN1 RUN2 --x percentile                the HdrHistogram percentile plot

The series are throughput, offered, consumed, errors, mb, p50, p99, max, e2e-p50, e2e-p99, lag,
consumers and under-replicated, and metrics of brokers such as cpu-utilization, disk-utilization,
network-utilization and disk-usage. One run has a curve for each broker, several have the highest.
The series repeated and moved-keys are running totals.
Without --load and --group, rates and counts are sums, and latency is that of the worst load.
A dashed line is a lower bound, because some records never finished.")]
pub struct PlotArguments {
    /// Folders of runs or sweeps, or result.json files, from this or an earlier release
    #[arg(required = true, value_name = "RUN")]
    pub runs: Vec<PathBuf>,
    /// The series to draw [default: throughput,p99,e2e-p99,lag,consumers]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = series(), hide_possible_values = true)]
    pub series: Vec<Series>,
    /// The x axis: a swept key, a metric like throughput, or percentile
    #[arg(short, long, value_name = "NAME")]
    pub x: Option<String>,
    /// Draw only these values of a swept key; may be repeated
    #[arg(long = "where", value_name = "KEY=A,B", value_parser = set)]
    pub filters: Vec<String>,
    /// Draw this metric of each run or value, like outage or lag(billing)
    #[arg(long, value_name = "NAME")]
    #[arg(conflicts_with_all = ["series", "loads", "groups", "from", "to"])]
    pub metric: Option<Kind>,
    /// Draw this producing load instead of the total; may be repeated
    #[arg(long = "load", value_name = "NAME")]
    pub loads: Vec<String>,
    /// Draw the lag and the consumers of this group; may be repeated
    #[arg(long = "group", value_name = "NAME")]
    pub groups: Vec<String>,
    /// Start of the time range, on the first run's clock
    #[arg(long, value_name = "TIME", value_parser = instant)]
    pub from: Option<u64>,
    /// End of the time range, on the first run's clock
    #[arg(long, value_name = "TIME", value_parser = instant)]
    pub to: Option<u64>,
    /// Legend name, once per run [default: how the runs differ]
    #[arg(long = "name", value_name = "TEXT")]
    pub names: Vec<String>,
    /// The title; by default the names of the scenarios
    #[arg(long, value_name = "TEXT")]
    pub title: Option<String>,
    /// The SVG file, or - for standard output
    #[arg(short, long, value_name = "FILE", default_value = "plot.svg")]
    pub out: PathBuf,
}

fn series() -> impl TypedValueParser<Value = Series> {
    let of_word = |word: String| Series::all().into_iter().find(|it| it.word() == word).expect("a possible value");
    PossibleValuesParser::new(Series::all().into_iter().map(Series::word)).map(of_word)
}
