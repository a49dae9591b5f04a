//! The arguments of `simctl serve` and `simctl ctl`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use server::paths::typed;

use super::cluster::ClusterOptions;

/// The name of the scenario that `--control` has by itself.
pub const DEFAULT_SCENARIO: &str = "default";
const HEADING: &str = "A simulated cluster with a control port";

/// `simctl serve`.
#[derive(Args, Debug)]
pub struct ServeArguments {
    #[command(flatten)]
    pub node: server::Arguments,
    #[command(flatten)]
    pub security: server::SecurityArguments,
    /// Serve a simulated cluster in memory that takes faults by HTTP; by default three brokers
    #[arg(long, help_heading = HEADING, value_name = "SCENARIO", value_parser = typed())]
    #[arg(num_args = 0..=1, default_missing_value = DEFAULT_SCENARIO)]
    #[arg(conflicts_with_all = ["listen", "data", "log", "log_format", "metrics", "secure", "add_scram"])]
    pub control: Option<PathBuf>,
    /// End when standard input does, and so with the parent process
    #[arg(long, help_heading = HEADING, requires = "control")]
    pub until_stdin_ends: bool,
    /// End with a message when the process needs more memory than this
    #[arg(long, help_heading = HEADING, requires = "control", value_name = "SIZE")]
    #[arg(value_parser = super::limits::size, default_value = "2GiB")]
    pub memory: u64,
    /// The seed of the cluster
    #[arg(long, help_heading = HEADING, requires = "control", value_name = "N", default_value_t = 1)]
    pub seed: u64,
    /// Write the report and the journal below this folder
    #[arg(long, help_heading = HEADING, requires = "control", value_name = "DIR", value_parser = typed())]
    pub out: Option<PathBuf>,
}

impl ServeArguments {
    /// What `--config`, `--brokers` and `--set` change in a scenario.
    pub fn sets(&self) -> Vec<String> {
        let server::Arguments { config, brokers, sets, .. } = &self.node;
        let cluster = ClusterOptions { config: config.clone(), brokers: brokers.map(u32::from), profile: None };
        cluster.sets().into_iter().chain(sets.iter().map(|set| server::secret::hide_setting(set))).collect()
    }
}

/// `simctl ctl`.
#[derive(Args, Debug)]
#[command(after_help = "Any other command is a fault, with the keys that it has in a scenario as options.

Examples:
  simctl ctl kill 'leader(orders/0)' --restart-after 5s
  simctl ctl wait 'leader_changed(orders/0)' --since kill
  simctl ctl slow_link 'app-1 | b2' --latency 200ms --label slow
  simctl ctl heal slow

Exit codes: 0 done; 2 a mistake in the request; 4 refused, or no event in time; 6 no response.
`verdict` ends with the code of the verdict.")]
pub struct CtlArguments {
    /// The URL that `serve --control` prints [default: $WAVETANK_CONTROL]
    #[arg(long, global = true, value_name = "URL")]
    pub control: Option<String>,
    /// Print the response as JSON
    #[arg(long, global = true)]
    pub json: bool,
    #[command(subcommand)]
    pub command: CtlCommand,
}

#[derive(Subcommand, Debug)]
pub enum CtlCommand {
    /// Show hosts, partitions, groups and faults
    Status,
    /// Print how often a fault has had an effect
    Hits {
        /// The label of the fault
        label: String,
    },
    /// End a fault
    Heal {
        /// Its label, a link, or `all`
        label: String,
    },
    /// Wait for an event, and print it
    Wait {
        /// An event that `on` takes, like `leader_changed(orders/0)`; or `whole`, or `phases_ended`
        event: String,
        /// Count events from the beginning of this fault on, also those that are over
        #[arg(long, value_name = "LABEL", conflicts_with = "after")]
        since: Option<String>,
        /// Count the events after the one with this number
        #[arg(long, value_name = "N")]
        after: Option<u64>,
        /// Give up after this time
        #[arg(long, value_name = "TIME", default_value = "60s")]
        timeout: String,
    },
    /// Print bootstrap.servers of the client host NAME-1, which is added if it is new
    Client {
        /// Its name
        name: String,
    },
    /// Print events as they happen
    Watch {
        /// Begin after the event with this number [default: the last one]
        #[arg(long, value_name = "N")]
        after: Option<u64>,
    },
    /// Heal everything, judge the run, and end the cluster
    Verdict,
    /// Print the run so far as a scenario
    Export,
    #[command(external_subcommand)]
    Fault(Vec<String>),
}
