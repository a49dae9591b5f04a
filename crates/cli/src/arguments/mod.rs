//! The command line, with examples in every `--help`.

mod answers;
mod cluster;
mod control;
mod hunt;
mod limits;
mod study;
mod sweep;
mod target;
mod test;
mod values;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use server::paths::typed;

use crate::seeds::Seeds;

pub use answers::{
    BatchArguments, BenchArguments, CalibrateArguments, ClusterArguments, CompareArguments, Resource, SizeArguments,
    SurviveArguments, Target, WhatifArguments,
};
use cluster::ClusterOptions;
pub use control::{CtlArguments, CtlCommand, DEFAULT_SCENARIO, ServeArguments};
pub use hunt::HuntArguments;
pub use limits::Limits;
pub use study::{ReplayArguments, ShrinkArguments, Slowest, SubjectArguments, WhyArguments};
pub use sweep::{MergeArguments, MessageFormat, ReportCommand, SweepArguments};
pub use target::{CleanArguments, Generator, On, RealArguments, TargetArguments};
pub use test::{CommandArguments, TestArguments};
use values::{instant, set, time, trace_prefix, window};

/// The program.
#[derive(Parser, Debug)]
#[command(
    name = "simctl",
    version = crate::program::version(),
    about = "Runs a Kafka-protocol cluster in a simulated world, injects faults, and checks its guarantees",
    after_help = "Examples:
  simctl run leader-failover --seed 42                  run one scenario, in any folder
  simctl test -- python3 app.py                         your own program under ordinary faults
  simctl init first.toml                                write a first scenario of your own
  simctl sweep scenarios/swarm.toml --seeds 1..301      many seeds, and a table of them
  simctl run scenarios/kip-101.toml --plant trunc_to_hw watch a historical bug lose a record
  simctl shrink results/runs/latest                     the smallest scenario that fails like it
  simctl whatif --set broker.session.timeout.ms=3000    what a setting makes better and worse
  simctl size mine.toml                                 how many consumers meet its objectives
  simctl check scenarios/*.toml                         find the mistakes in scenario files
  simctl explain scenarios/swarm.toml --seed 7          the cluster and the faults of seed 7
  simctl list                                           the scenarios to run
  simctl serve                                          a real broker at 127.0.0.1:9092

Exit codes:
  0 every guarantee held               1 a guarantee was broken, or a broker crashed
  2 bad usage or scenario, nothing ran 3 safe, but an objective was missed
  4 inconclusive                       5 same seed, but another trace
  6 real brokers could not be run
  70 bug of simctl, a run that did not end, or a report that could not be written
  124 a sweep ran out of its --budget  130 interrupted
  Several runs end with the first of 70, 5, 1, 4, 3, 0 that one of them has.",
    arg_required_else_help = true
)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
    #[command(flatten)]
    pub limits: Limits,
}

/// What to do.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Run scenarios: build the cluster, inject the faults, check the guarantees
    Run(RunArguments),
    /// Run scenarios with many seeds, each in its own process, and sum up the results
    Sweep(SweepArguments),
    /// Run your own program against a cluster with faults, and name its mistakes
    Test(TestArguments),
    /// Work with reports: `report merge` joins the shards of a sweep or a run
    #[command(subcommand)]
    Report(ReportCommand),
    /// Make the smallest scenario that fails like a given run
    Shrink(ShrinkArguments),
    /// Make a run again, and print its events and messages in a window of time
    Replay(ReplayArguments),
    /// Show where the time of a slow record went, wait by wait
    Why(WhyArguments),
    /// Compare runs or sweeps, also of different targets; a gate against regressions
    Compare(CompareArguments),
    /// Show what a change of a setting makes better and worse under ordinary faults
    Whatif(WhatifArguments),
    /// Show which failures of hosts and racks a cluster survives
    Survive(SurviveArguments),
    /// Find the least number of consumers, partitions or brokers that meets the objectives
    Size(SizeArguments),
    /// Measure a scenario on simulated hardware, on real brokers, or on both
    Bench(BenchArguments),
    /// Measure this machine, and write its hardware profile
    Calibrate(CalibrateArguments),
    /// Measure how many seeds it takes to find each planted bug
    Hunt(HuntArguments),
    /// Remove what interrupted runs have left on real clusters
    Clean(CleanArguments),
    /// Run the black-box checks on a history of clients, from any cluster
    Judge(JudgeArguments),
    /// Read scenario files and report every problem in them; run nothing
    Check(CheckArguments),
    /// Show why a run failed; or print a scenario with its defaults, or the plan of a seed
    Explain(ExplainArguments),
    /// List the scenarios by subject, each with its description
    List(ListArguments),
    /// Write a first scenario with comments, as a template
    Init(InitArguments),
    /// Print the JSON schema of scenario files, for editors
    #[command(after_help = "Examples:
  simctl schema > scenario.schema.json

Taplo and Even Better TOML use it for a file that begins with: #:schema ./scenario.schema.json")]
    Schema,
    /// Print the script with which a shell completes commands and options
    Completions(CompletionsArguments),
    /// Start real brokers, like `wavetank-broker`; or a simulated cluster (--control)
    Serve(ServeArguments),
    /// Give commands to the cluster of `serve --control`: faults, waits, its state
    Ctl(CtlArguments),
}

impl Command {
    /// Puts the `--set` that `--config`, `--brokers` and `--profile` stand for before the command's own.
    pub fn expand_options(&mut self) {
        let (cluster, sets) = match self {
            Self::Run(RunArguments { cluster, sets, .. })
            | Self::Sweep(SweepArguments { cluster, sets, .. })
            | Self::Test(TestArguments { cluster, sets, .. })
            | Self::Bench(BenchArguments { cluster, sets, .. })
            | Self::Size(SizeArguments { cluster, sets, .. })
            | Self::Hunt(HuntArguments { cluster, sets, .. })
            | Self::Check(CheckArguments { cluster, sets, .. })
            | Self::Explain(ExplainArguments { cluster, sets, .. }) => (cluster, sets),
            Self::Shrink(ShrinkArguments { subject, .. })
            | Self::Replay(ReplayArguments { subject, .. })
            | Self::Why(WhyArguments { subject, .. }) => (&mut subject.cluster, &mut subject.sets),
            // `whatif` and `survive` read their cluster with and without their `--set`.
            _ => return,
        };
        sets.splice(..0, std::mem::take(cluster).sets());
    }
}

/// `simctl run`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl run scenarios/leader-failover.toml             a random seed, printed first and last
  simctl run scenarios/leader-failover.toml --seed 42   the same run each time, bit for bit
  simctl run FILE --seed 1..51                          fifty seeds, each in its own process
  simctl run FILE --seed 42 --expect trace:9c3f81d2     exit code 5 if the run differs
  simctl run FILE --seed 42 --twice                     run twice, and compare the traces
  simctl run FILE --set load.writers.rate=4k/s          change one value
  simctl run FILE --set min.insync.replicas=2           change a property of all nodes
  simctl run FILE --config server.properties            on the cluster of this file
  simctl run FILE --on local                            on real brokers of this machine
  simctl run FILE --on kafka:HOST:9092 --hooks FILE     on your own cluster
  simctl run FILE --plant trunc_to_hw                   activate a historical bug
  simctl run FILE --seed 7 --trace=b2,world             also write the events of these hosts

The report is in results/runs/SCENARIO/SEED/: report.html, summary.txt, JSON, CSV files and plots.
With --set or --plant, the folder is SEED-MARK.")]
pub struct RunArguments {
    /// Scenario files, or names of those that `simctl list` shows
    #[arg(required = true, value_name = "FILE", value_parser = typed())]
    pub files: Vec<PathBuf>,
    /// A seed, a range A..B (without B), or a list; a random seed if not given
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read)]
    pub seed: Option<Seeds>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a property of all nodes, or a value of the scenario by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// The folder for reports
    #[arg(long, value_name = "DIR", default_value = "results/runs", value_parser = typed())]
    pub out: PathBuf,
    /// The trace hash that the run must have, or its beginning
    #[arg(long, value_name = "trace:HASH", value_parser = trace_prefix)]
    pub expect: Option<String>,
    /// Activate a historical bug; `simctl list --plants` names them
    #[arg(long, value_name = "NAME")]
    pub plant: Option<String>,
    /// Run each seed twice, and name the first event that differs
    #[arg(long)]
    pub twice: bool,
    /// CPU time limit of each of several runs (wall time: 5x)
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "5m")]
    pub timeout: Duration,
    /// Write trace.jsonl: all events, or those of hosts: --trace=b2,world
    #[arg(long, value_name = "HOSTS", num_args = 0..=1, require_equals = true, default_missing_value = "", value_delimiter = ',')]
    pub trace: Option<Vec<String>>,
    /// Write what the clients sent and read to this file, for `simctl judge`
    #[arg(long, value_name = "FILE", value_parser = typed())]
    pub history: Option<PathBuf>,
    /// Also show each check, service times, every outage and all branches
    #[arg(short, long, conflicts_with = "quiet")]
    pub verbose: bool,
    /// Show only the last lines
    #[arg(short, long)]
    pub quiet: bool,
    #[command(flatten)]
    pub real: RealArguments,
    /// For `simctl` itself: this is one of many runs; print the result as one line of JSON
    #[arg(long, hide = true)]
    pub one_of_many: bool,
    /// For `simctl` itself: write the folder of this run even if it passes
    #[arg(long, hide = true)]
    pub keep: bool,
    /// For `simctl` itself: write no folder, even if this run does not pass
    #[arg(long, hide = true)]
    pub no_report: bool,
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

/// `simctl judge`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl judge history.jsonl                            what your own program has recorded
  zcat history.jsonl.gz | simctl judge - --json         from standard input, for a program
  simctl run leader-failover --history history.jsonl    write the history of a simulated run

A history has one JSON object in each line; docs/history.md describes them.
Exit codes: 0 passed, 1 a promise was broken, 2 not a history, 4 inconclusive.")]
pub struct JudgeArguments {
    /// The history; `-` is standard input
    #[arg(value_name = "FILE", value_parser = typed())]
    pub file: PathBuf,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
    /// Also say why checks had nothing to judge
    #[arg(short, long)]
    pub verbose: bool,
}

/// `simctl check`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl check scenarios/*.toml       exit code 0 if all are good, 2 if not
  simctl check --properties           the Kafka properties that `config` may set")]
pub struct CheckArguments {
    /// Scenario files, or names of those that `simctl list` shows
    #[arg(required_unless_present = "properties", value_name = "FILE", value_parser = typed())]
    pub files: Vec<PathBuf>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a property of all nodes, or a value of the scenario by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// List the Kafka properties that this version supports
    #[arg(long)]
    pub properties: bool,
}

/// `simctl explain`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl explain results/runs/swarm/7                        why this run failed, step by step
  simctl explain results/runs/swarm/7 --around 20s --node b2 also what b2 did at that time
  simctl explain scenarios/swarm.toml --seed 7               the cluster and its faults
  simctl explain scenarios/swarm.toml --seed 7 -o plan.toml  the same as a file, to change and run
  simctl run plan.toml --seed 7                              the same run as of swarm.toml
  simctl explain scenarios/leader-failover.toml              every value, with the defaults")]
pub struct ExplainArguments {
    /// A scenario file, a name that `simctl list` shows, or the folder or token of a run
    #[arg(value_name = "FILE|RUN", value_parser = typed())]
    pub file: PathBuf,
    /// The seed whose plan is printed
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a property of all nodes, or a value of the scenario by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// Write to this file instead of standard output
    #[arg(short, long, value_name = "FILE", value_parser = typed())]
    pub out: Option<PathBuf>,
    /// Of a run: also show the events of the 250 ms before and after this time
    #[arg(long, value_name = "TIME", value_parser = instant, conflicts_with = "out")]
    pub around: Option<u64>,
    /// Show only the events of these hosts
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', requires = "around")]
    pub node: Vec<String>,
}

/// `simctl list`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl list                    every scenario in scenarios/, else those in the program
  simctl list --show power-loss  print one, as a file to begin with
  simctl list --tag nightly      those with a tag
  simctl list --plants           historical bugs for `simctl run --plant`
  simctl list --probes           the branches that a scenario's `reach` can name")]
pub struct ListArguments {
    /// List only scenarios with this tag
    #[arg(long, value_name = "TAG")]
    pub tag: Option<String>,
    /// The folder of the scenarios
    #[arg(default_value = "scenarios", value_name = "DIR", value_parser = typed())]
    pub folder: PathBuf,
    /// Print this scenario instead
    #[arg(long, value_name = "NAME", value_parser = typed())]
    pub show: Option<PathBuf>,
    /// List the bugs that can be planted instead
    #[arg(long)]
    pub plants: bool,
    /// List the branches that `reach` can name instead
    #[arg(long, conflicts_with = "plants")]
    pub probes: bool,
}

/// `simctl init`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl init first.toml         then: simctl check first.toml, simctl run first.toml --seed 42")]
pub struct InitArguments {
    /// The file to write; an existing file is not changed
    #[arg(value_name = "FILE", value_parser = typed())]
    pub file: PathBuf,
}

/// `simctl completions`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl completions bash > ~/.local/share/bash-completion/completions/simctl
  simctl completions zsh > ~/.zfunc/_simctl               a folder of your fpath
  simctl completions fish > ~/.config/fish/completions/simctl.fish")]
pub struct CompletionsArguments {
    /// The shell
    pub shell: clap_complete::Shell,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
    }
}
