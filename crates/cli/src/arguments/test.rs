//! The arguments of `simctl test`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use runtime::Address;
use seed_search::seeds::Seeds;
use server::host_and_port;

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::commands::CommandArguments;
use crate::arguments::nightly::NightlyOptions;
use crate::arguments::values::{at_least_one, set, time};

/// `simctl test`.
#[derive(Args, Clone, Debug, Default)]
#[command(after_help = "Examples:
  simctl test -- python3 app.py                         observe it, then inject relevant faults
  simctl test app.toml -- python3 app.py                the same, with a program description
  simctl test programs/writer -- java -jar app.jar      under the faults of one scenario
  simctl test mine.toml --repeat 20 -- ./app            how often does it fail?
  simctl test programs/random --seeds 100 -- ./app      random faults, many runs at a time
  simctl test mine.toml --verify ./check.sh -- ./app    a check of your own at the end

The program gets the brokers in $KAFKA_BOOTSTRAP_SERVERS. The report, the program's output and the
journal for `simctl replay` are in results/runs/SCENARIO/SEED/. See docs/guides/programs.md.")]
pub struct TestArguments {
    /// A program description, a scenario file, or a name from `simctl list`
    #[arg(value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// The seed of the faults and of the cluster
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub seed: u64,
    /// A number of seeds, starting at 1; or a list: 1..101, or 5,9,12..20
    #[arg(long, value_name = "N|A..B", value_parser = Seeds::read_many, conflicts_with = "seed", requires = "file")]
    pub seeds: Option<Seeds>,
    /// Run each seed N times, and count the failures
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000), requires = "file")]
    pub repeat: Option<u32>,
    /// Try cases for this long, also beyond the core cases
    #[arg(long, value_name = "TIME", value_parser = time, conflicts_with_all = ["seeds", "repeat"])]
    pub budget: Option<Duration>,
    /// Only the fault cases with these prefixes: lost-leader, Produce
    #[arg(long = "case", value_name = "NAME", value_delimiter = ',', conflicts_with_all = ["seeds", "repeat"])]
    pub cases: Vec<String>,
    /// Start no further fault case after the first finding
    #[arg(long, conflicts_with_all = ["seeds", "repeat"])]
    pub fail_fast: bool,
    /// The number of parallel runs; by default up to 8 per core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    /// Put the first broker at this address; one run at a time
    #[arg(long, value_name = "HOST:PORT", value_parser = host_and_port)]
    pub listen: Option<Address>,
    /// COMMAND is a debugger: stop the cluster at its prompts
    #[arg(long, requires = "file", conflicts_with_all = ["seeds", "repeat", "budget", "cases"])]
    pub debug: bool,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Set a broker property on all nodes, or a scenario key by path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// The folder for reports
    #[arg(long, value_name = "DIR", default_value = "results/runs")]
    pub out: PathBuf,
    /// Also print the output of the programs
    #[arg(long, conflicts_with_all = ["seeds", "repeat"])]
    pub show_output: bool,
    /// With several runs, also write reports for the runs that pass
    #[arg(long)]
    pub keep: bool,
    #[command(flatten)]
    pub night: NightlyOptions,
    /// Print the full report, including the runs and cases that pass
    #[arg(short, long)]
    pub verbose: bool,
    #[command(flatten)]
    pub commands: CommandArguments,
    /// For `simctl` itself: this is one of many runs; print the result as one line of JSON
    #[arg(long, hide = true)]
    pub one_of_many: bool,
    /// For `simctl` itself: end when the process with this id is no longer the parent
    #[arg(long, hide = true)]
    pub parent: Option<u32>,
    /// For `simctl` itself: the number of this run among those of its seed
    #[arg(long, hide = true)]
    pub turn: Option<u32>,
    /// For `simctl` itself: write no folder, even if this run does not pass
    #[arg(long, hide = true)]
    pub no_report: bool,
    /// For `simctl` itself: the text of the scenario is on standard input
    #[arg(long, hide = true)]
    pub piped: bool,
}

impl TestArguments {
    /// The number of parallel runs, if the options determine it.
    pub(crate) const fn parallel_runs(&self) -> Option<usize> {
        if self.listen.is_some() { Some(1) } else { self.jobs }
    }

    fn listen_option(&self) -> Option<String> {
        self.listen.as_ref().map(|address| format!("--listen={address}"))
    }

    /// The options that a command must have to repeat a run, each after a space.
    pub(crate) fn repeated_options(&self) -> String {
        let options = self.listen_option().into_iter().chain(self.commands.clock.word().map(str::to_owned));
        options.map(|option| format!(" {option}")).collect()
    }

    /// The final arguments of a child process that makes one of the runs.
    pub(crate) fn child_words(&self) -> Vec<OsString> {
        self.listen_option().map(OsString::from).into_iter().chain(self.commands.words()).collect()
    }
}
