//! Several runs, each in its own process, with one line for each run that did not pass.
//!
//! [`sweep`] is the command, and [`several`] is the short form, `simctl run` with several seeds or files. Both use an
//! [`engine`] that runs [`Job`]s and [`Totals`] that sum up their results. Each run prints one line ([`crate::line`]),
//! and only runs that did not pass leave a folder. `sweep.csv` ([`table`]) grows with each result, so that Ctrl-C keeps
//! the results so far.

mod engine;
mod export;
mod figures;
mod table;
mod totals;
mod verdict;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use harness::report::{command_options, shell_word};
use harness::scenario::{Reading, units::show_share};

use crate::check::{plant, read_all};
use crate::child::{ChildRun, Report};
use crate::cli::{RunArguments, SweepArguments};
use crate::exit::{BUG, INTERRUPTED, USAGE};
use crate::folder::marked;
use crate::interrupt;
use crate::machine::{Stopwatch, build, children_cpu_s};
use crate::seeds::Seeds;
use crate::terminal::Terminal;

use engine::{Done, Engine, Job};
use export::About;
use table::Table;
use totals::{SweptScenario, Totals};
use verdict::SweepVerdict;

/// Runs `simctl sweep`.
pub fn sweep(arguments: &SweepArguments, terminal: &mut Terminal) -> io::Result<u8> {
    if !plant(arguments.plant.as_deref(), terminal) {
        return Ok(USAGE);
    }
    let Some(readings) = read_all(&arguments.files, &arguments.sets, terminal) else { return Ok(USAGE) };
    same_names(&arguments.files, &readings, terminal);
    let table = marked("sweep", &arguments.sets, arguments.plant.as_deref());
    let mut tables = Vec::new();
    for reading in &readings {
        match Table::create(&arguments.out, &reading.scenario.name, &table) {
            Ok(table) => tables.push(table),
            Err(error) => {
                terminal.error(&format!("error: {error}"));
                return Ok(USAGE);
            }
        }
    }
    let seeds = &arguments.seeds;
    let jobs_at_once = arguments.jobs.unwrap_or_else(cores);
    let child = |file: usize, seed: u64| ChildRun {
        file: arguments.files[file].clone(),
        seed,
        sets: arguments.sets.clone(),
        plant: arguments.plant.clone(),
        out: arguments.out.clone(),
        report: if arguments.keep { Report::Always } else { Report::UnlessPassed },
        trace: None,
        second: false,
        window: None,
        limit: Duration::from_nanos(arguments.timeout),
    };
    let mut again = format!("simctl sweep {} --seeds {seeds}", files(&arguments.files));
    again.push_str(&command_options(&arguments.sets, arguments.plant.as_deref()));
    if arguments.double_run > 0 {
        again.push_str(&format!(" --double-run {}", show_share(arguments.double_run)));
    }
    if !arguments.quiet {
        let what = if readings.len() == 1 {
            readings[0].scenario.name.clone()
        } else {
            format!("{} scenarios", readings.len())
        };
        let twice = match arguments.double_run {
            0 => String::new(),
            share => format!("  {} of the seeds twice", show_share(share)),
        };
        drop(terminal.say(&format!("sweep {what}  seeds {seeds}  {jobs_at_once} at a time{twice}")));
    }
    let plan = Plan {
        scenarios: readings.iter().map(SweptScenario::of).collect(),
        seeds: seeds.clone(),
        at_once: jobs_at_once,
        double_run: arguments.double_run,
        max_fail: arguments.max_fail.0,
        show_passing: arguments.verbose,
        commands: true,
        again,
    };
    plan.carry_out(&child, &mut tables, terminal)
}

/// Runs `simctl run` with several seeds or files.
pub fn several(
    arguments: &RunArguments,
    readings: &[Reading],
    seeds: &Seeds,
    terminal: &mut Terminal,
) -> io::Result<u8> {
    same_names(&arguments.files, readings, terminal);
    let mut again = format!("simctl run {} --seed {seeds}", files(&arguments.files));
    again.push_str(&command_options(&arguments.sets, arguments.plant.as_deref()));
    let plan = Plan {
        scenarios: readings.iter().map(SweptScenario::of).collect(),
        seeds: seeds.clone(),
        at_once: cores(),
        double_run: if arguments.twice { 1_000_000 } else { 0 },
        max_fail: None,
        show_passing: arguments.verbose,
        commands: false,
        again,
    };
    plan.carry_out(&|file, seed| ChildRun::of_run(arguments, &arguments.files[file], seed), &mut [], terminal)
}

/// Warns if two files have the same name, because their reports would be in one folder.
fn same_names(files: &[PathBuf], readings: &[Reading], terminal: &mut Terminal) {
    let names: Vec<&str> = readings.iter().map(|reading| reading.scenario.name.as_str()).collect();
    for (index, name) in names.iter().enumerate() {
        if let Some(before) = names[..index].iter().position(|known| known == name) {
            let (one, other) = (files[before].display(), files[index].display());
            terminal.error(&format!(
                "warning: {one} and {other} are both called `{name}`: the report of the one replaces that of the other"
            ));
        }
    }
}

fn files(files: &[PathBuf]) -> String {
    files.iter().map(|file| shell_word(&file.display().to_string())).collect::<Vec<_>>().join(" ")
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// What to run, and what to report.
struct Plan {
    /// The scenarios, in the order of their files.
    scenarios: Vec<SweptScenario>,
    seeds: Seeds,
    at_once: usize,
    /// The share of seeds that run twice, in millionths.
    double_run: u32,
    /// The number of runs that did not pass after which no more are started.
    max_fail: Option<usize>,
    show_passing: bool,
    /// Whether to print a command for each run that did not pass.
    commands: bool,
    again: String,
}

impl Plan {
    fn jobs(&self) -> Vec<Job> {
        let mut jobs = Vec::new();
        // The jobs go through all files for each seed, so that an interrupted sweep has covered each scenario.
        for seed in self.seeds.iter() {
            for file in 0..self.scenarios.len() {
                // The runs with a repetition are evenly distributed, in the same way each time.
                let number = jobs.len() as u64;
                let twice_before = |number: u64| number * u64::from(self.double_run) / 1_000_000;
                let twice = twice_before(number + 1) > twice_before(number);
                jobs.push(Job { file, seed, twice });
            }
        }
        jobs
    }

    fn carry_out(
        &self,
        child: &(dyn Fn(usize, u64) -> ChildRun + Sync),
        tables: &mut [Table],
        terminal: &mut Terminal,
    ) -> io::Result<u8> {
        interrupt::listen_for_sweep();
        let jobs = self.jobs();
        let total = jobs.len();
        let watch = Stopwatch::start();
        let cpu_before = children_cpu_s();
        let mut totals = Totals::new(&self.scenarios);
        let mut told_s = 0.0;
        let (mut stopped, mut unwritten) = (false, false);
        let engine = Engine::new(jobs, self.at_once, child)?;
        engine.run(|step| {
            if let Some(done) = step {
                if done.outcome.dropped {
                    return Ok(true);
                }
                let verdict = totals.add(&done);
                if let Some(table) = tables.get_mut(done.job.file) {
                    table.add(&done, repeat(&done, verdict, child));
                }
                if verdict != SweepVerdict::Pass || self.show_passing {
                    // The sweep continues if the reader of standard output closes the pipe.
                    drop(self.tell(&done, verdict, child, terminal));
                }
                if let Some(why) = done.unwritten() {
                    unwritten = true;
                    terminal.error(&format!("  failed to write the report of seed {}: {why}", done.job.seed));
                }
                stopped |= self.max_fail.is_some_and(|most| totals.not_passed() >= most) && totals.done() < total;
            }
            let seconds = watch.seconds();
            if terminal.is_live() {
                terminal.progress(&totals.progress(total, seconds));
            } else if seconds - told_s >= 10.0 {
                told_s = seconds;
                terminal.error(&totals.progress(total, seconds));
            }
            Ok(!stopped && !interrupt::asked())
        })?;
        terminal.clear();
        for (table, scenario) in tables.iter_mut().zip(&self.scenarios) {
            let about = About {
                schema_version: 1,
                scenario: scenario.name.clone(),
                command: self.again.clone(),
                build: build(),
                timers: scenario.timers.clone(),
                hardware: "ideal".to_owned(),
            };
            if let Err(error) = table.finish(&about) {
                unwritten = true;
                terminal.error(&format!("error: {error}"));
            }
        }
        let interrupted = interrupt::asked() && totals.done() < total;
        let cost = totals::SweepCost { wall_s: watch.seconds(), cpu_s: children_cpu_s() - cpu_before };
        let mut text = totals.report(&cost, interrupted, self.commands, self.show_passing);
        if stopped {
            text.push_str(&format!(
                "stopped after {} that did not pass (--max-fail); {} of {total} done\n",
                totals.not_passed(),
                totals.done()
            ));
        }
        if interrupted {
            text.push_str(&format!("interrupted after {} of {total} runs; the rest was not run\n", totals.done()));
        }
        for table in tables {
            text.push_str(&format!("table  {}\n", table.path().display()));
            text.push_str(&format!("       and beside it {} and {}\n", table.name("json"), table.junit_name()));
        }
        text.push_str(&format!("again  {}\n", self.again));
        terminal.surely(&text);
        Ok(match totals.worst() {
            _ if interrupted => INTERRUPTED,
            0 if unwritten => BUG,
            code => code,
        })
    }

    /// Prints one line for a run, and the command that repeats it if it did not pass.
    fn tell(
        &self,
        done: &Done,
        verdict: SweepVerdict,
        child: &(dyn Fn(usize, u64) -> ChildRun + Sync),
        terminal: &mut Terminal,
    ) -> io::Result<()> {
        let Job { file, seed, .. } = done.job;
        let name = &self.scenarios[file].name;
        let line = done.outcome.line.as_ref();
        let trace = match line {
            Some(line) if !self.commands => format!("  trace:{}", line.trace.get(..8).unwrap_or_default()),
            _ => String::new(),
        };
        let text = format!("  {:<16} {name}  seed {seed}{trace}  {}", verdict.shown(), done.why());
        terminal.say(text.trim_end())?;
        if verdict == SweepVerdict::Pass {
            return Ok(());
        }
        if let Some(divergence) = &done.divergence {
            for line in divergence.story() {
                terminal.say(&format!("  {line}"))?;
            }
        }
        if self.commands {
            terminal.say(&format!("    repro  {}", repeat(done, verdict, child)))?;
        }
        Ok(())
    }
}

/// The command that repeats a run.
fn repeat(done: &Done, verdict: SweepVerdict, child: &(dyn Fn(usize, u64) -> ChildRun + Sync)) -> String {
    match (&done.outcome.line, verdict) {
        (Some(line), SweepVerdict::Nondeterministic) => {
            let command = line.command.split(" --expect ").next().unwrap_or(&line.command);
            format!("{command} --twice")
        }
        (Some(line), _) => line.command.clone(),
        (None, _) => child(done.job.file, done.job.seed).command(),
    }
}
