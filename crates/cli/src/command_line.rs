//! The command line, with examples in every `--help`.

use clap::{Args, CommandFactory, Parser, Subcommand};
use local_machine::shipped;
use seed_search::nightly::known::is_known_path;

use crate::arguments::help;
use crate::arguments::limits::Limits;
use crate::arguments::run::RunArguments;
use crate::arguments::test::TestArguments;
use crate::bench::arguments::BenchArguments;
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
use crate::plot::arguments::PlotArguments;
use crate::replay::ReplayArguments;
use crate::report::ReportCommand;
use crate::serve::ServeArguments;
use crate::shrinking::ShrinkArguments;
use crate::size::arguments::SizeArguments;
use crate::survive::SurviveArguments;
use crate::sweep::arguments::SweepArguments;
use crate::whatif::WhatifArguments;
use crate::why::WhyArguments;

/// The program.
#[derive(Args, Debug)]
#[command(
    version = local_machine::program::version(),
    about = "Simulates a Kafka-protocol cluster, injects faults, and checks its invariants",
    after_help = "Examples:
  simctl run leader-failover --seed 42                  run one scenario, in any folder
  simctl init first.toml                                write a first scenario of your own
  simctl check first.toml                               find the mistakes in it
  simctl size mine.toml                                 how many consumers meet its SLOs
  simctl whatif --set broker.session.timeout.ms=3000    what a setting improves or worsens
  simctl test -- python3 app.py                         your own program under ordinary faults
  simctl sweep swarm --seeds 300                        random clusters under random faults
  simctl run kip-101 --seed 28 --plant trunc_to_hw      watch a historical bug lose a record
  simctl shrink results/runs/latest                     reduce a failure to a minimal scenario
  simctl serve                                          a real broker at 127.0.0.1:9092",
    arg_required_else_help = true
)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
    #[command(flatten)]
    pub limits: Limits,
}

impl CommandFactory for Cli {
    fn command() -> clap::Command {
        help::arrange(Self::augment_args(clap::Command::new("simctl")))
    }

    fn command_for_update() -> clap::Command {
        Self::command()
    }
}

impl Parser for Cli {}

// `help::GROUPS` gives each command its place in `--help`.
/// What to do.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Run a scenario once, and report throughput, latency, outages and invariants
    Run(RunArguments),
    /// Run a scenario with many seeds or values, and group the failures by cause
    Sweep(SweepArguments),
    /// Run your own program against a cluster with faults, and report its bugs
    Test(TestArguments),
    /// Merge the shards of a sweep or a run into one report: `report merge`
    #[command(subcommand)]
    Report(ReportCommand),
    /// Reduce a failed run to the smallest scenario that fails the same way
    Shrink(ShrinkArguments),
    /// Replay a run, and print the events and messages in a time window
    Replay(ReplayArguments),
    /// Break down the latency of a slow record
    Why(WhyArguments),
    /// Compare the metrics of stored runs or sweeps, and detect regressions
    Compare(CompareArguments),
    /// Plot stored runs or sweeps in one SVG file
    Plot(PlotArguments),
    /// Show what a setting change improves or worsens under common faults
    Whatif(WhatifArguments),
    /// Show which host and rack failures a cluster survives
    Survive(SurviveArguments),
    /// Find the fewest consumers, partitions or brokers that meet the SLOs
    Size(SizeArguments),
    /// Measure on simulated hardware or real brokers, or make a benchmark report
    Bench(BenchArguments),
    /// Measure this machine, and write its hardware profile
    Calibrate(CalibrateArguments),
    /// Test the checks themselves: how many seeds does it take to find an injected bug?
    Hunt(HuntArguments),
    /// Remove what interrupted runs left behind on real clusters
    Clean(CleanArguments),
    /// Check a recorded client history for lost, duplicated or reordered records
    Judge(JudgeArguments),
    /// Validate scenario files without running them
    Check(CheckArguments),
    /// Show why a run failed, a scenario's defaults, or what a seed generates
    Explain(ExplainArguments),
    /// List the scenarios by subject, each with its description
    List(ListArguments),
    /// Write a starter scenario, or import one from a running cluster
    Init(InitArguments),
    /// Print the JSON schema of scenario files, for editors
    #[command(after_help = "Examples:
  simctl schema > scenario.schema.json

Taplo and Even Better TOML use it for a file that begins with: #:schema ./scenario.schema.json")]
    Schema,
    /// Print a shell completion script
    Completions(CompletionsArguments),
    /// Start real brokers, like `wavetank-broker`; or a simulated cluster (--control)
    Serve(ServeArguments),
    /// Control a `serve --control` cluster: inject faults, wait for events, show status
    Ctl(CtlArguments),
}

impl Command {
    /// Turns `--config`, `--brokers`, `--profile` and `--driver` into `--set` options, placed before the user's own.
    pub(crate) fn expand_options(&mut self) {
        // Real brokers get these two options as they are.
        let real = match self {
            Self::Run(RunArguments { cluster, real, .. }) => {
                Some((cluster, &mut real.target, Some(&mut real.skip_faults)))
            }
            Self::Sweep(SweepArguments { cluster, on, skip_faults, .. }) => Some((cluster, on, Some(skip_faults))),
            Self::Bench(BenchArguments { cluster, on, .. }) => Some((cluster, on, None)),
            _ => None,
        };
        if let Some((cluster, target, skip_faults)) = real
            && target.is_real()
        {
            target.broker = cluster.broker.take();
            if let Some(skip_faults) = skip_faults {
                *skip_faults = std::mem::take(&mut cluster.skip_faults);
            }
        }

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

    /// Replaces a pattern like `scenarios/*.toml` with the matching built-in scenarios. The shell passes such a pattern
    /// on unchanged if there is no such folder. Returns whether there was such a pattern.
    pub(crate) fn expand_patterns(&mut self) -> bool {
        let (Self::Run(RunArguments { files, .. })
        | Self::Sweep(SweepArguments { files, .. })
        | Self::Check(CheckArguments { files, .. })) = self
        else {
            return false;
        };
        let mut has_pattern = false;
        for file in std::mem::take(files) {
            let names = shipped::matching(&file);
            has_pattern |= !names.is_empty();
            if names.is_empty() {
                files.push(file);
            } else {
                files.extend(names);
            }
        }
        has_pattern
    }

    /// Removes the known-failures files that a pattern like `scenarios/*.toml` matched along with the scenarios.
    pub(crate) fn drop_known_files(&mut self) {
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

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
    }

    #[test]
    fn the_help_lists_every_command_once() {
        let mut program = Cli::command();
        let help = program.render_help().to_string();
        for name in program.get_subcommands().map(clap::Command::get_name).filter(|name| *name != "help") {
            let lines = help.lines().filter(|line| line.starts_with(&format!("  {name} ")));
            assert_eq!(lines.count(), 1, "`{name}` belongs into one of help::GROUPS");
        }
    }

    #[test]
    fn every_command_takes_the_limits_and_only_those_that_use_them_show_them() {
        let shows = |command: &str| {
            let words = format!("simctl {command} --help");
            Cli::try_parse_from(words.split_whitespace()).unwrap_err().to_string().contains("--max-run-cpu")
        };
        assert!(shows("run") && shows("check"));
        assert!(!shows("") && !shows("completions") && !shows("report merge") && !shows("ctl status"));
        for words in ["--max-run-cpu 3h run a", "run a --max-run-cpu 3h", "report merge a --max-run-cpu 3h"] {
            let cli = Cli::try_parse_from(format!("simctl {words}").split(' ')).unwrap();
            assert_eq!(cli.limits.max_run_cpu.as_secs(), 3 * 3_600, "{words}");
        }
    }
}
