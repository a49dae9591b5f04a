//! `simctl serve --control`: a simulated cluster for clients that the user starts. It runs until it is told to stop.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use gateway::FixedPorts;
use gateway::control::port::Port;
use local_machine::exit::{INTERRUPTED, USAGE};
use local_machine::folder;
use report::Style;
use scenario::{Reading, Rejection, Scenario};
use serde_json::{Value, json};
use sim::control::{Request, add_open_phase};

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::commands::CommandArguments;
use crate::arguments::test::TestArguments;
use crate::program_run::one::{Test, TestRun};
use crate::shared::commands::APP;
use crate::shared::error::CommandError;
use crate::shared::load::{load_any, of_text};
use crate::shared::reading::read_all;
use crate::shared::run_report::describe_served_repro;
use crate::shared::terminal::Terminal;

/// The name of the scenario that `--control` uses if it has no value.
pub const DEFAULT_SCENARIO: &str = "default";

const HEADING: &str = "A simulated cluster with a control port";

/// `simctl serve`.
#[derive(Args, Debug)]
pub struct ServeArguments {
    #[command(flatten)]
    pub node: server::Arguments,
    #[command(flatten)]
    pub security: server::SecurityArguments,
    /// Simulate a cluster (3 brokers by default) with an HTTP fault API
    #[arg(long, help_heading = HEADING, value_name = "SCENARIO")]
    #[arg(num_args = 0..=1, default_missing_value = DEFAULT_SCENARIO)]
    #[arg(conflicts_with_all = ["data", "log", "log_format", "metrics", "secure", "add_scram"])]
    pub control: Option<PathBuf>,
    /// Inject a bug into a real node, to test the checks that look from outside
    #[arg(long, hide = true, value_name = "NAME", conflicts_with = "control")]
    pub plant: Option<String>,
    /// Exit when standard input closes, as it does when the parent exits
    #[arg(long, help_heading = HEADING, requires = "control")]
    pub until_stdin_ends: bool,
    /// Exit with an error above this memory use
    #[arg(long, help_heading = HEADING, requires = "control", value_name = "SIZE")]
    #[arg(value_parser = crate::arguments::values::size, default_value = "2GiB")]
    pub memory: u64,
    /// The seed of the cluster
    #[arg(long, help_heading = HEADING, requires = "control", value_name = "N", default_value_t = 1)]
    pub seed: u64,
    /// Write the report and the journal below this folder
    #[arg(long, help_heading = HEADING, requires = "control", value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print the full report when the cluster stops
    #[arg(short, long, help_heading = HEADING, requires = "control")]
    pub verbose: bool,
}

impl ServeArguments {
    /// What `--config`, `--brokers` and `--set` change in a scenario.
    pub fn sets(&self) -> Vec<String> {
        let server::Arguments { config, brokers, sets, .. } = &self.node;
        let cluster =
            ClusterOptions { config: config.clone(), brokers: brokers.map(u32::from), ..ClusterOptions::default() };
        cluster.sets().into_iter().chain(sets.iter().map(|set| problem::secret::hide_setting(set))).collect()
    }
}

/// Runs the command.
pub fn serve(arguments: &ServeArguments, file: &Path, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let &ServeArguments { until_stdin_ends, memory, seed, verbose, ref out, .. } = arguments;
    let sets = arguments.sets();
    let scenario = read(file, &sets, terminal)?;
    if scenario.traced_broker().is_some() {
        return Err(CommandError::usage("another broker runs only in simulated time; use `simctl test --broker`"));
    }
    if let Some(out) = out {
        folder::prepare(out, &scenario.name, None).map_err(CommandError::in_folder(out))?;
    }
    let first_client = scenario.programs[0].hosts().next().expect("a program has an instance");
    let brokers = scenario.derive(seed).cluster.broker_hosts();
    let fixed = arguments.node.listen.as_ref().map(|at| FixedPorts::open(first_client, brokers, at));
    let fixed = fixed.transpose().map_err(|error| CommandError::Usage(format!("--listen: {error}")))?;
    let (port, link) = Port::open()?;
    announce(&port, scenario.programs[0].name.value.clone());
    end_at_ctrl_c(port.clone());
    if until_stdin_ends {
        end_with_stdin(out.is_some().then(|| port.clone()))?;
    }
    // Standard output has only the line that says where the cluster is.
    terminal.use_json_lines();
    if !terminal.is_live() {
        terminal.hide_progress();
    }
    let commands = CommandArguments { memory, ..CommandArguments::default() };
    let no_report = out.is_none();
    let out = out.clone().unwrap_or_default();
    let arguments = &TestArguments { seed, sets, out, no_report, verbose, commands, ..TestArguments::default() };
    let test = Test { arguments, file, scenario, commands: Default::default() };
    let tested = test.run_with(&port, link, fixed, terminal)?;
    let code = tested.print(arguments, terminal);
    port.conclude(&verdict(&tested, code));
    Ok(code)
}

/// Reads the scenario. Adds a client host if it has none, and a last phase that never ends.
fn read(file: &Path, sets: &[String], terminal: &mut Terminal) -> Result<Scenario, CommandError> {
    let mut scenario = read_all(load, &[file.to_owned()], sets, terminal)?.remove(0).scenario;
    // `simctl` does not start the programs, so the cluster must not wait for them.
    scenario.programs.retain(|program| program.life.meets_faults());
    for program in &mut scenario.programs {
        program.startup = 0;
    }
    if scenario.programs.is_empty() {
        scenario.add_program(APP, "once = true").map_err(|why| {
            terminal.error(&why.to_string());
            CommandError::Reported(USAGE)
        })?;
    }
    add_open_phase(&mut scenario, true);
    Ok(scenario)
}

fn load(file: &Path, sets: &[String]) -> Result<Reading, Box<Rejection>> {
    if file != Path::new(DEFAULT_SCENARIO) {
        return load_any(file, sets);
    }
    let brokers = sets.iter().rev().find_map(|set| set.strip_prefix("cluster.brokers=")?.parse().ok()).unwrap_or(3_u32);
    let replicas = brokers.clamp(1, 3);
    let text = format!(include_str!("cluster.toml"), replicas = replicas, in_sync = (replicas - 1).max(1));
    of_text(DEFAULT_SCENARIO, &text, sets)
}

/// Prints the bootstrap servers of this client and the control URL, as soon as the cluster is ready.
fn announce(port: &Port, client: String) {
    let own = port.clone();
    port.env.spawn_detached("announce", async move {
        if let Ok(client) = own.commands().ask(&Request::Client(client)).await {
            drop(writeln!(io::stdout(), "{}", json!({ "bootstrap": client["bootstrap"], "control": own.url() })));
        }
    });
}

/// The first Ctrl-C asks for the verdict, and the second one ends the process.
fn end_at_ctrl_c(port: Port) {
    let mut port = Some(port);
    drop(ctrlc::set_handler(move || match port.take() {
        Some(port) => ask_for_verdict(&port),
        None => std::process::exit(INTERRUPTED.into()),
    }));
}

/// Stops when standard input closes. With a port, this asks for the verdict first; without one, the process exits at
/// once.
fn end_with_stdin(port: Option<Port>) -> io::Result<()> {
    let watch = move || {
        drop(io::copy(&mut io::stdin(), &mut io::sink()));
        port.map_or_else(|| std::process::exit(0), |port| ask_for_verdict(&port));
    };
    std::thread::Builder::new().name("stdin".to_owned()).spawn(watch).map(drop)
}

fn ask_for_verdict(port: &Port) {
    let commands = port.commands().clone();
    port.env.spawn_detached("verdict", async move { drop(commands.ask(&Request::Verdict).await) });
}

fn verdict(tested: &TestRun, exit_code: u8) -> Value {
    let result = &tested.played.result;
    let style = Style { colour: false, verbose: false };
    let mut summary = vec![tested.summary(style)];
    summary.extend(describe_served_repro(result, tested.folder.as_deref()));
    summary.push(report::closing(result, None, None, style));
    json!({
        "verdict": result.verdict().word(),
        "exit_code": exit_code,
        "why": result.why().to_string(),
        "summary": summary.join("\n"),
        "checks": result.findings.checks,
    })
}
