//! `simctl hunt`: measures how many seeds it takes to find each injected bug.
//!
//! A seed finds a bug if its run fails with the bug, and its control run without the bug does not fail. Seeds are
//! counted in their order, so the result does not depend on the number of jobs. With `--cpu`, the number of seeds
//! depends on the machine. If no seed finds a bug, comparing the traces with and without the bug shows whether the bug
//! had any effect.

pub mod arguments;
mod output;
mod plot;
mod tally;

use std::io;
use std::sync::OnceLock;

use injected_bugs::{PLANTS, Plant};
use local_machine::exit::INTERRUPTED;
use local_machine::{folder, interrupt, lock, pool};
use report::document::Block;
use scenario::Scenario;
use seed_search::child::{ChildOutcome, ChildRun};

use crate::shared::error::CommandError;
use crate::shared::estimate;
use crate::shared::injected_bug::UnknownPlant;
use crate::shared::load::load;
use crate::shared::reading::read_all;
use crate::shared::terminal::Terminal;
use arguments::HuntArguments;
use tally::{Miss, Rate, Tally, Trial};

/// Runs the command.
pub fn hunt(arguments: &HuntArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let plants = select_bugs(&arguments.names).map_err(CommandError::usage)?;
    let readings = read_all(load, std::slice::from_ref(&arguments.scenario), &arguments.sets, terminal)?;
    let name = &readings[0].scenario.name;
    let table = arguments.out.join(name).join(folder::marked("hunt", &arguments.sets, None)).with_extension("csv");
    folder::prepare(&arguments.out, name, None)
        .and_then(|()| lock::claim(&table))
        .map_err(CommandError::in_folder(&arguments.out))?;
    interrupt::listen_for_sweep();

    let seeds: Vec<u64> = arguments.seeds.iter().collect();
    let hunter = Hunter { arguments, controls: seeds.iter().map(|_| OnceLock::new()).collect(), seeds };
    let width = plants.iter().map(|plant| plant.name.len()).max().unwrap_or(0).max("bug".len());
    let or_cpu = arguments.cpu.map_or(String::new(), |cpu| format!(" or {} of CPU time", output::seconds(cpu)));
    hunter.announce(&readings[0].scenario, plants.len(), terminal);

    let is_brief = terminal.is_brief(arguments.verbose);
    let mut full_text = String::new();
    let mut log = |line: &str, terminal: &mut Terminal| {
        full_text.push_str(&format!("{line}\n"));
        if !is_brief {
            terminal.print_result(line);
        }
    };
    log(&format!("hunt {name}  {}  until {} finds{or_cpu}", arguments.seeds.describe(), arguments.finds), terminal);
    log(&output::head(width), terminal);

    let mut tallies = Vec::new();
    for (index, plant) in plants.iter().enumerate() {
        if interrupt::is_requested() {
            break;
        }
        let tally = hunter.measure(plant, &format!("bug {} of {}", index + 1, plants.len()), terminal)?;
        log(&output::row(&tally, width), terminal);
        tallies.push(tally);
        folder::save(&table, output::csv(name, &tallies).as_bytes())?;
        folder::save(&table.with_extension("svg"), plot::plot(name, &tallies).as_bytes())?;
    }
    log(&output::totals(&tallies), terminal);

    let mut failed_controls = Vec::new();
    for (seed, control) in hunter.seeds.iter().zip(&hunter.controls) {
        if control.get().is_some_and(|control| control.fails) {
            let command = hunter.child(*seed).command();
            log(&format!("FAIL   without an injected bug, not counted: {command}"), terminal);
            failed_controls.push(command);
        }
    }

    folder::save(&table.with_extension("txt"), full_text.as_bytes())?;
    let mut document = output::document(&tallies, &failed_controls);
    document.add(Block::command("table", table.display()).everywhere());
    document.add(Block::command("plot", table.with_extension("svg").display()).everywhere());
    terminal.show(&document, arguments.verbose);

    Ok(if interrupt::is_requested() {
        INTERRUPTED
    } else if !failed_controls.is_empty() {
        report::Verdict::Safety.exit_code()
    } else if tallies.iter().any(|tally| tally.finds.is_empty()) {
        report::Verdict::Inconclusive.exit_code()
    } else {
        0
    })
}

/// The bugs with these names. Without names, all bugs that violate an invariant.
fn select_bugs(names: &[String]) -> Result<Vec<&'static Plant>, UnknownPlant> {
    if names.is_empty() {
        return Ok(PLANTS.iter().filter(|plant| !plant.is_nondeterministic()).collect());
    }
    names
        .iter()
        .map(|name| injected_bugs::find_plant(name).ok_or_else(|| UnknownPlant { name: name.clone() }))
        .collect()
}

struct Hunter<'a> {
    arguments: &'a HuntArguments,
    seeds: Vec<u64>,
    /// For each seed, its run without an injected bug. That run is made when it is first needed.
    controls: Vec<OnceLock<Control>>,
}

struct Control {
    fails: bool,
    trace: Option<String>,
}

impl Hunter<'_> {
    fn child(&self, seed: u64) -> ChildRun {
        let HuntArguments { scenario, sets, timeout, .. } = self.arguments;
        ChildRun { sets: sets.clone(), ..ChildRun::new(scenario, seed, *timeout) }
    }

    /// Prints the expected cost of the worst case, in which no bug is found and all seeds are tried.
    fn announce(&self, scenario: &Scenario, bugs: usize, terminal: &mut Terminal) {
        let budget_s = self.arguments.cpu.map_or(f64::INFINITY, |cpu| cpu.as_secs_f64());
        let seconds_per_bug = budget_s.min(self.seeds.len() as f64 * estimate::seconds_per_run(scenario));
        let runs = format!("up to {} runs if no bug is found", bugs * self.seeds.len());
        estimate::announce_simulated(&runs, bugs as f64 * seconds_per_bug, pool::jobs(self.arguments.jobs), terminal);
    }

    /// Tries seeds with one bug until it was found often enough, or the seeds or the CPU budget are used up.
    fn measure(&self, plant: &'static Plant, step: &str, terminal: &mut Terminal) -> io::Result<Tally> {
        let mut tally = Tally::new(plant);
        let mut traces = Vec::new();
        let work = |index: usize| self.try_seed(plant, index);
        pool::in_order(self.seeds.len(), pool::jobs(self.arguments.jobs), &work, &mut |index, trial| {
            traces.extend(trial.as_ref().and_then(|trial| Some((index, trial.trace.clone()?))));
            tally.add(self.seeds[index], trial);
            let Rate { finds, seeds } = tally.all();
            terminal.progress(&format!("  {step}, {}: found by {finds} of {seeds} seeds", plant.name));
            let finds = if self.arguments.black_box { tally.black_box() } else { tally.all() }.finds;
            let has_time = self.arguments.cpu.is_none_or(|budget| tally.cpu < budget);
            finds < self.arguments.finds && has_time && !interrupt::is_requested()
        })?;

        if tally.seeds > 0 && tally.finds.is_empty() {
            terminal.progress(&format!("  {step}, {}: not found; comparing with runs without it", plant.name));
            tally.miss = Some(self.explain_miss(&traces)?);
        }
        Ok(tally)
    }

    /// `traces` has the index of each seed that executed the bug's code, and its trace hash with the bug.
    fn explain_miss(&self, traces: &[(usize, String)]) -> io::Result<Miss> {
        if traces.is_empty() {
            return Ok(Miss::NeverReached);
        }
        if self.arguments.no_control {
            return Ok(Miss::NotCompared);
        }

        let mut seeds = Vec::new();
        let work = |number: usize| self.control(traces[number].0);
        pool::in_order(traces.len(), pool::jobs(self.arguments.jobs), &work, &mut |number, control| {
            let (index, trace) = &traces[number];
            if control.trace.as_ref() != Some(trace) {
                seeds.push(self.seeds[*index]);
            }
            !interrupt::is_requested()
        })?;

        if interrupt::is_requested() {
            return Ok(Miss::NotCompared);
        }
        Ok(if seeds.is_empty() { Miss::NeverActed } else { Miss::Unnoticed { seeds } })
    }

    /// The control run of a seed, without a bug. It is shared by all bugs.
    fn control(&self, index: usize) -> io::Result<&Control> {
        if let Some(control) = self.controls[index].get() {
            return Ok(control);
        }
        let outcome = self.child(self.seeds[index]).run()?;
        let fails = !failed_checks(&outcome).is_empty();
        Ok(self.controls[index].get_or_init(|| Control { fails, trace: outcome.line.map(|line| line.trace) }))
    }

    /// Runs a seed with the bug. `None` if the seed also fails without the bug, or the run was interrupted.
    fn try_seed(&self, plant: &Plant, index: usize) -> io::Result<Option<Trial>> {
        let planted = ChildRun { plant: Some(plant.name.to_owned()), ..self.child(self.seeds[index]) };
        let outcome = planted.run()?;
        let mut checks = failed_checks(&outcome);
        let trace = |outcome: &ChildOutcome| outcome.line.as_ref().map(|line| line.trace.clone());
        if plant.is_nondeterministic() && trace(&planted.again().run()?) != trace(&outcome) {
            checks.push("nondeterministic".to_owned());
        }
        let fails_anyway = !checks.is_empty() && !self.arguments.no_control && self.control(index)?.fails;
        if interrupt::is_requested() || fails_anyway {
            return Ok(None);
        }

        let cpu = outcome.cpu();
        let trace = outcome.line.filter(|line| !line.is_plant_unreached).map(|line| line.trace);
        Ok(Some(Trial { checks, cpu, trace }))
    }
}

/// The checks that failed in a run, the earliest first.
fn failed_checks(outcome: &ChildOutcome) -> Vec<String> {
    match &outcome.line {
        Some(line) => line.symptoms.iter().map(|symptom| symptom.check.clone()).collect(),
        None if outcome.dropped => Vec::new(),
        None => vec![if outcome.hung { "hung" } else { "no result" }.to_owned()],
    }
}
