//! `simctl check`: reports every problem of scenario files and runs nothing.

use std::path::PathBuf;

use chrono::NaiveDate;
use clap::Args;
use local_machine::exit::USAGE;
use report::layout::{WIDTH, clip};
use scenario::cost::Estimate;
use scenario::units::show_duration;
use scenario::{Reading, Scenario, Severity, property_names};
use seed_search::nightly::known::is_known_path;
use wording::counted;

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::values::{day, set};
use crate::shared::error::CommandError;
use crate::shared::estimate;
use crate::shared::load::load_any;
use crate::shared::nightly::read_known;
use crate::shared::other_broker;
use crate::shared::reading::{Findings, read_all};
use crate::shared::terminal::Terminal;

/// The maximum number of lines of diagnostics in the default output, with errors and with only warnings.
const ERROR_LINES: usize = 46;
const WARNING_LINES: usize = 22;

/// `simctl check`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl check scenarios/*.toml       exit code 0 if all are valid, 2 if not
  simctl check swarm.known.toml       validate a known-failures file (*.known.toml)
  simctl check --properties           the Kafka properties that `config` may set")]
pub struct CheckArguments {
    /// Scenario files, or scenario names from `simctl list`
    #[arg(required_unless_present = "properties", value_name = "FILE")]
    pub files: Vec<PathBuf>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Override a Kafka property on all nodes, or a scenario key
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// List the Kafka properties that this version supports
    #[arg(long)]
    pub properties: bool,
    /// The date for expiring known failures [default: today in UTC]
    #[arg(long, value_name = "DAY", value_parser = day)]
    pub today: Option<NaiveDate>,
    /// Print every problem, and a summary of each file
    #[arg(short, long)]
    pub verbose: bool,
}

/// Runs the command.
pub fn check(arguments: &CheckArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    if arguments.properties {
        for (title, names) in [("of a node", property_names(false)), ("of a topic", property_names(true))] {
            terminal.print(&format!("properties {title}"))?;
            for name in names {
                terminal.print(&format!("  {name}"))?;
            }
        }
        return Ok(0);
    }
    let (of_failures, files): (Vec<PathBuf>, _) = arguments.files.iter().cloned().partition(|file| is_known_path(file));
    let mut code = 0;
    for file in &of_failures {
        let Some(known) = read_known(file, arguments.today, terminal) else {
            code = USAGE;
            continue;
        };
        let plans: Vec<PathBuf> = known.entries.into_iter().map(|entry| entry.plan).collect();
        match read_all(load_any, &plans, &arguments.sets, terminal) {
            Ok(_) => terminal.print(&format!("ok  {}  {}", file.display(), counted(plans.len(), "known failure")))?,
            Err(_) => code = USAGE,
        }
    }

    if terminal.is_brief(arguments.verbose) {
        return Ok(code.max(check_briefly(&files, &arguments.sets, terminal)?));
    }

    let readings = read_all(load_any, &files, &arguments.sets, terminal)?;
    warn_of_missing_brokers(&readings, terminal);
    for (file, Reading { scenario, .. }) in files.iter().zip(&readings) {
        terminal.print(&format!("ok  {}  {}\n    {}", file.display(), outline(scenario), cost(scenario)))?;
    }
    Ok(code)
}

/// Prints the answer, and then as many problems as fit on one screen.
fn check_briefly(files: &[PathBuf], sets: &[String], terminal: &mut Terminal) -> Result<u8, CommandError> {
    let findings = Findings::read(load_any, files, sets);
    if findings.count(Severity::Error) > 0 {
        terminal.error(&findings.refusal());
        findings.print_first(ERROR_LINES, terminal);
        return Ok(USAGE);
    }

    let warnings = findings.warning_clause(", with");
    match &findings.readings[..] {
        [] => {}
        [Reading { scenario, .. }] => {
            terminal.print(&clip(&format!("ok  {}{warnings}", files[0].display()), WIDTH))?;
            terminal.print(&format!("    {}\n    {}", outline(scenario), cost(scenario)))?;
        }
        all => terminal.print(&format!("ok  {} scenarios are valid{warnings}; add -v to list them", all.len()))?,
    }
    findings.print_first(WARNING_LINES, terminal);
    warn_of_missing_brokers(&findings.readings, terminal);
    Ok(0)
}

/// This is no error, because the scenarios may run on another computer.
fn warn_of_missing_brokers(readings: &[Reading], terminal: &mut Terminal) {
    if let Err(error) = other_broker::check_installed(readings) {
        terminal.error(&format!("warning: a run cannot start here: {error}"));
    }
}

fn outline(scenario: &Scenario) -> String {
    let length = scenario.phase_starts().last().copied().unwrap_or(0);
    let mut parts = vec![
        counted(scenario.cluster.hosts().len(), "host"),
        counted(scenario.loads.len(), "load"),
        counted(scenario.faults.len(), "fault"),
        format!("{} at most", show_duration(length)),
    ];
    if scenario.is_drawn() {
        parts.push("the rest is generated from the seed".to_owned());
    }
    if scenario.needs_cluster() {
        parts.push(format!("timeouts {}", scenario.cluster.timers.word()));
    }
    parts.join(", ")
}

fn cost(scenario: &Scenario) -> String {
    let seed = if scenario.is_drawn() { " with seed 1" } else { "" };
    let advice = estimate::scale_advice(scenario).map_or(String::new(), |advice| format!("\n    {advice}"));
    format!("{}{seed}{advice}", estimate::describe(estimate::on_this_machine(Estimate::of(scenario))))
}
