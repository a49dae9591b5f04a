//! `simctl check`: reports every problem of scenario files and runs nothing.

use std::io;
use std::path::{Path, PathBuf};

use chrono::NaiveDate;
use clap::Args;
use computer::exit::USAGE;
use history::counted;
use scenario::units::show_duration;
use scenario::{Reading, Rejection, Severity, property_names};
use search::nightly::known::is_known_path;
use server::paths::typed;

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::nightly::read_known;
use crate::arguments::values::{day, set};
use crate::shared::estimate::Estimate;
use crate::shared::load::{load, load_any};
use crate::shared::terminal::Terminal;

/// `simctl check`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl check scenarios/*.toml       exit code 0 if all are good, 2 if not
  simctl check swarm.known.toml       a file of known alarms, by the end of its name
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
    /// For files of known alarms: the date; by default that in UTC
    #[arg(long, value_name = "DAY", value_parser = day)]
    pub today: Option<NaiveDate>,
}

/// Activates the injected bug `name`, if there is one. Returns `false` if this build has no such bug, and reports that.
pub fn plant(name: Option<&str>, terminal: &mut Terminal) -> bool {
    match name.map_or(Ok(()), probe::choose_plant) {
        Ok(()) => true,
        Err(why) => {
            terminal.error(&format!("error: {why}"));
            false
        }
    }
}

/// Reads every file and reports the problems of all of them. `None` if any file has an error.
pub fn read_all(files: &[PathBuf], sets: &[String], terminal: &mut Terminal) -> Option<Vec<Reading>> {
    read_all_with(load, files, sets, terminal)
}

/// Like [`read_all`], with another way to load a file.
pub fn read_all_with(
    load: fn(&Path, &[String]) -> Result<Reading, Box<Rejection>>,
    files: &[PathBuf],
    sets: &[String],
    terminal: &mut Terminal,
) -> Option<Vec<Reading>> {
    let mut readings = Vec::new();
    let mut errors = 0;
    let mut warnings = 0;
    for file in files {
        let (problems, source) = match load(file, sets) {
            Ok(reading) => {
                let found = (reading.problems.clone(), reading.source.clone());
                readings.push(reading);
                found
            }
            Err(rejection) => (rejection.problems, rejection.source),
        };
        let count = |severity| problems.list.iter().filter(|problem| problem.severity == severity).count();
        errors += count(Severity::Error);
        warnings += count(Severity::Warning);
        if !problems.list.is_empty() {
            let text = problems.render(&source, terminal.colour_err());
            terminal.error(&text);
        }
    }
    if errors == 0 {
        return Some(readings);
    }
    let many = if errors == 1 { "problem" } else { "problems" };
    let more = if warnings > 0 { format!(" and {warnings} warnings") } else { String::new() };
    terminal.error(&format!("{errors} {many}{more}, nothing was run          exit {USAGE}"));
    None
}

/// Runs the command.
pub fn check(arguments: &CheckArguments, terminal: &mut Terminal) -> io::Result<u8> {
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
        match read_all_with(load_any, &plans, &arguments.sets, terminal) {
            Some(_) => terminal.print(&format!("ok  {}  {}", file.display(), counted(plans.len(), "known alarm")))?,
            None => code = USAGE,
        }
    }
    let Some(readings) = read_all_with(load_any, &files, &arguments.sets, terminal) else { return Ok(USAGE) };
    for (file, reading) in files.iter().zip(&readings) {
        let scenario = &reading.scenario;
        let length = scenario.phase_starts().last().copied().unwrap_or(0);
        let drawn = if scenario.is_drawn() { ", the rest as the seed draws it" } else { "" };
        let timers = if scenario.needs_cluster() {
            format!(", timeouts {}", scenario.cluster.timers.word())
        } else {
            String::new()
        };
        let line = format!(
            "ok  {}  {} hosts, {} loads, {} faults, {} at most{drawn}{timers}",
            file.display(),
            scenario.cluster.hosts().len(),
            scenario.loads.len(),
            scenario.faults.len(),
            show_duration(length)
        );
        terminal.print(&line)?;
        let of_seed = if scenario.is_drawn() { " with seed 1" } else { "" };
        terminal.print(&format!("    {}{of_seed}", Estimate::of(scenario).here().text()))?;
    }
    Ok(code)
}
