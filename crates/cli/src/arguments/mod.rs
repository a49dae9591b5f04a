//! The command line, with examples in every `--help`.

pub mod cluster;
pub mod commands;
mod limits;
pub mod night;
pub mod target;
pub mod values;

use clap::{Parser, Subcommand};
use search::night::known::is_known_path;

use crate::bench::BenchArguments;
use crate::calibrate::arguments::CalibrateArguments;
use crate::check::CheckArguments;
use crate::clean::CleanArguments;
use crate::compare::arguments::CompareArguments;
use crate::completions::CompletionsArguments;
use crate::ctl::CtlArguments;
use crate::explain::ExplainArguments;
use crate::hunt::arguments::HuntArguments;
use crate::init::InitArguments;
use crate::judge::JudgeArguments;
use crate::list::ListArguments;
use crate::replay::ReplayArguments;
use crate::report::ReportCommand;
use crate::run::arguments::RunArguments;
use crate::serve::ServeArguments;
use crate::shrink::ShrinkArguments;
use crate::size::arguments::SizeArguments;
use crate::survive::SurviveArguments;
use crate::sweep::arguments::SweepArguments;
use crate::test::arguments::TestArguments;
use crate::whatif::WhatifArguments;
use crate::why::WhyArguments;
use limits::Limits;

/// The program.
#[derive(Parser, Debug)]
#[command(
    name = "simctl",
    version = computer::program::version(),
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
    /// Write a first scenario, or that of a running cluster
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
    /// Puts the `--set` that `--config`, `--brokers`, `--profile` and `--driver` stand for before the command's own.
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

    /// Leaves out the files of known alarms that a pattern like `scenarios/*.toml` has put among scenarios.
    pub fn drop_known_files(&mut self) {
        if let Self::Run(RunArguments { files, .. }) | Self::Sweep(SweepArguments { files, .. }) = self
            && !files.iter().all(|file| is_known_path(file))
        {
            files.retain(|file| !is_known_path(file));
        }
    }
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
