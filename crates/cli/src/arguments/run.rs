//! The arguments of `simctl run`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use seed_search::child::{ChildRun, Report};
use seed_search::seeds::Seeds;

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::target::RealArguments;
use crate::arguments::values::{set, time, trace_prefix, window};

/// `simctl run`.
#[derive(Args, Debug, Default)]
#[command(after_help = "Examples:
  simctl run scenarios/leader-failover.toml             a random seed, printed first and last
  simctl run scenarios/leader-failover.toml --seed 42   the same run each time, bit for bit
  simctl run FILE --seed 1..51                          fifty seeds, each in its own process
  simctl run FILE --seed 42 --expect trace:9c3f81d2     exit code 5 if the run differs
  simctl run FILE --seed 42 --twice                     run twice, and compare the traces
  simctl run FILE --set load.writers.rate=4k/s          change one value
  simctl run FILE --set min.insync.replicas=2           change a property of all nodes
  simctl run FILE --config server.properties            use the broker settings in this file
  simctl run FILE --on local                            on real brokers on this machine
  simctl run FILE --on kafka:HOST:9092 --hooks FILE     on your own cluster
  simctl run watch --on kafka:H:P --until-interrupted   watch an upgrade; Ctrl-C gives the verdict
  simctl run FILE --plant trunc_to_hw                   inject a historical bug
  simctl run FILE --seed 7 --trace=b2,world             also write the events of these hosts

The report is in results/runs/SCENARIO/SEED/: report.html, summary.txt, JSON, CSV files and plots.
With --set or --plant, the folder is SEED-HASH, where HASH identifies those options.")]
pub struct RunArguments {
    /// Scenario files, or scenario names from `simctl list`
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// A seed, a range A..B (excluding B), or a list; random by default
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read)]
    pub seed: Option<Seeds>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a broker property on all nodes, or a scenario key by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// The folder for reports
    #[arg(long, value_name = "DIR", default_value = "results/runs")]
    pub out: PathBuf,
    /// Fail unless the run's trace hash starts with HASH
    #[arg(long, value_name = "trace:HASH", value_parser = trace_prefix)]
    pub expect: Option<String>,
    /// Inject a bug into the broker; `simctl list --plants` names them
    #[arg(long, value_name = "NAME")]
    pub plant: Option<String>,
    /// Run each seed twice, and name the first event that differs
    #[arg(long)]
    pub twice: bool,
    /// CPU time limit per run, with several runs (wall: 5x)
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "5m")]
    pub timeout: Duration,
    /// Write trace.jsonl: all events, or only some hosts: --trace=b2,world
    #[arg(long, value_name = "HOSTS", num_args = 0..=1, require_equals = true, default_missing_value = "", value_delimiter = ',')]
    pub trace: Option<Vec<String>>,
    /// Write what the clients sent and read to this file, for `simctl judge`
    #[arg(long, value_name = "FILE")]
    pub history: Option<PathBuf>,
    /// Print the full report: all tables, checks and code coverage probes
    #[arg(short, long, conflicts_with = "quiet")]
    pub verbose: bool,
    /// Print only the verdict, the key metrics and the closing lines
    #[arg(short, long)]
    pub quiet: bool,
    #[command(flatten)]
    pub real: RealArguments,
    /// For `simctl` itself: this is one of many runs; print the result as one line of JSON
    #[arg(long, hide = true)]
    pub one_of_many: bool,
    /// For `simctl` itself: end when the process with this id is no longer the parent
    #[arg(long, hide = true)]
    pub parent: Option<u32>,
    /// For `simctl` itself: write the folder of this run even if it passes
    #[arg(long, hide = true)]
    pub keep: bool,
    /// For `simctl` itself: write no folder, even if this run does not pass
    #[arg(long, hide = true)]
    pub no_report: bool,
    /// For `simctl` itself: add what the charts of a benchmark need to the line of JSON
    #[arg(long, hide = true)]
    pub details: bool,
    /// For `simctl` itself: add the situations that the run has reached to the line of JSON
    #[arg(long, hide = true)]
    pub situations: bool,
    /// For `simctl` itself: the text of the scenario is on standard input
    #[arg(long, hide = true)]
    pub piped: bool,
    /// For `simctl` itself: begin with holes in the heap, so that addresses have another order
    #[arg(long, hide = true)]
    pub second: bool,
    /// For `simctl` itself: report all checkpoints, and the events with these numbers
    #[arg(long, hide = true, value_parser = window)]
    pub window: Option<std::ops::Range<u64>>,
}

impl RunArguments {
    /// The run of one file and one seed in a child process, with the options of this command.
    pub fn child(&self, file: &Path, seed: u64) -> ChildRun {
        ChildRun {
            sets: self.sets.clone(),
            plant: self.plant.clone(),
            out: self.out.clone(),
            report: Report::Always,
            trace: self.trace.clone(),
            ..ChildRun::new(file, seed, self.timeout)
        }
    }
}
