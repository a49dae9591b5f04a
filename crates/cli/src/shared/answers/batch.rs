//! Makes a batch of simulated runs, each in its own process, and publishes the answer that a command draws from them.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use local_machine::{folder, interrupt, pool};
use report::columns;
use report::document::Document;
use report::metrics::{Amounts, Kind};
use report::{KafkaRiskTally, SimulationMode, Usage, Verdict};
use scenario::{Conduct, Reading, Scenario};
use seed_search::child::ChildRun;
use seed_search::run_summary::RunSummary;

use crate::arguments::values::{at_least_one, time};
use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;
use crate::shared::{estimate, named_brokers, output};

/// How the runs of a command are made.
#[derive(Args, Debug)]
pub struct BatchArguments {
    /// The folder for reports
    #[arg(long, value_name = "DIR", default_value = "results/runs")]
    pub out: PathBuf,
    /// The number of parallel runs; by default one per core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    /// The CPU time limit of each run (wall time: 5x)
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "5m")]
    pub timeout: Duration,
    /// Print the full tables
    #[arg(short, long)]
    pub verbose: bool,
}

/// The maximum number of runs of one command. Their results are kept in memory.
const RUNS_MAX: usize = 100_000;

/// A run that has ended.
pub struct FinishedRun {
    /// The summary that the run's process printed.
    pub line: RunSummary,
    /// The exit code of the run's process.
    pub code: u8,
    /// How the run was started.
    pub child: ChildRun,
}

impl FinishedRun {
    /// Whether an invariant was violated or a process crashed.
    pub const fn is_unsafe(&self) -> bool {
        self.code == Verdict::Safety.exit_code()
    }

    /// Returns the command that repeats the run. If the run's scenario was generated, this first saves the scenario to
    /// the file that the command names.
    pub fn save_for_rerun(&self) -> io::Result<String> {
        if let Some(text) = &self.child.text {
            folder::save(&self.child.file, text.as_bytes())?;
        }
        Ok(self.child.command())
    }
}

/// Describes the data-loss risks that Apache Kafka would have in these runs, and saves the scenarios of the affected
/// runs.
fn kafka_risks(runs: &[FinishedRun]) -> io::Result<Vec<String>> {
    let mut tally = KafkaRiskTally::default();
    for run in runs {
        if !run.line.kafka_risks.is_empty() {
            run.save_for_rerun()?;
        }
        let file = run.child.file.file_name().unwrap_or_default();
        tally.add_run(&run.line.kafka_risks, &format_args!("{}, seed {}", file.display(), run.line.seed));
    }
    Ok(tally.sentences())
}

/// Prints the `finished` ones of the `planned` runs, each by its name and metrics, and returns the error to end with.
pub(crate) fn report_interruption(
    finished: Vec<(String, Amounts)>,
    planned: usize,
    terminal: &mut Terminal,
) -> CommandError {
    let kinds = ["throughput", "p99", "outage", "lost"].map(|key| Kind::parse(key).expect("a metric"));
    let mut rows = Vec::new();
    for (name, amounts) in &finished {
        let show = |kind: &Kind| Some(format!("{} {}", kind.key, kind.unit.show_amount(*amounts.get(&kind.key)?)));
        rows.push([name.clone()].into_iter().chain(kinds.iter().map(|kind| show(kind).unwrap_or_default())).collect());
    }

    let mut lines = vec![format!("INTERRUPTED   after {} of {planned} runs, so there is no answer", finished.len())];
    lines.extend(columns::align(&rows, "  ", 0..0));
    terminal.print_result(&lines.join("\n"));
    CommandError::Failed(io::ErrorKind::Interrupted.into())
}

/// Refuses a command that would make more than [`RUNS_MAX`] runs.
pub(crate) fn check_run_count(runs: usize) -> Result<(), CommandError> {
    if runs <= RUNS_MAX {
        return Ok(());
    }
    Err(CommandError::Usage(format!("this would take {runs} runs, but the limit is {RUNS_MAX}; use fewer seeds")))
}

/// Creates the folder `name` below `out` for a report, and locks it against other commands.
pub(crate) fn claim_folder(out: &Path, name: &str) -> Result<PathBuf, CommandError> {
    folder::claim(out, name).map_err(CommandError::in_folder(out))
}

/// Reports the warnings about a scenario that was read, and returns the scenario.
pub(crate) fn accept_scenario(reading: Reading, terminal: &mut Terminal) -> Scenario {
    terminal.warn(&reading.problems, &reading.source);
    terminal.set_omissions(reading.scenario.omissions());
    reading.scenario
}

/// Describes the assumptions behind a scenario's metrics: the compatibility mode, timeouts, hardware model and scaling.
pub fn conditions(scenario: &Scenario) -> String {
    let timers = scenario.cluster.timers.word();
    if let Some(broker) = scenario.traced_broker() {
        return format!("{broker} with `{timers}` timeouts, checked from outside; latencies include no computing");
    }
    let hardware = scenario.hardware.costs.title();
    let usage = Usage::of(scenario);
    let whose =
        SimulationMode::of(scenario).map_or(String::new(), |whose| format!("compatibility mode: {}; ", whose.sentence));
    let scale = report::Scale::of(scenario).sentence().map_or(String::new(), |scale| format!("; {scale}"));
    format!("{whose}timeouts {timers}, hardware {hardware}; {}{scale}", usage.trust)
}

/// The compatibility mode and the timeouts, for the default output.
pub(crate) fn describe_mode(mode: &SimulationMode, timers: &str) -> String {
    if let Some(traced) = &mode.traced {
        return format!("{} with {timers} timeouts, checked from outside; latencies include no computing", traced.name);
    }
    let is_kafka = mode.conduct == Conduct::Kafka.word();
    let behaviour = if is_kafka { "Kafka compatibility mode" } else { "Wavetank's broker behaviour" };
    format!("{behaviour}, {timers} timeouts")
}

/// The short form of [`conditions`], for the default output.
pub fn describe_model(scenario: &Scenario) -> String {
    if scenario.traced_broker().is_some() {
        return conditions(scenario);
    }

    let costs = &scenario.hardware.costs;
    let mut text = format!("hardware {}", costs.title());
    if let Some(mode) = SimulationMode::of(scenario) {
        text = format!("{}, {text}", describe_mode(&mode, scenario.cluster.timers.word()));
    }
    if costs.preset.is_some() && !costs.are_kafkas && !costs.are_none() {
        text.push_str(" with Wavetank's CPU costs");
    }

    let mut clauses = vec![text, Usage::of(scenario).trust];
    clauses.extend(report::Scale::of(scenario).sentence());
    clauses.join("; ")
}

impl BatchArguments {
    /// Prints the answer, writes its files, and returns the exit code. A violated invariant replaces the verdict.
    pub fn publish(
        &self,
        mut document: Document,
        runs: &[FinishedRun],
        out: &Path,
        terminal: &mut Terminal,
    ) -> Result<u8, CommandError> {
        let risks = kafka_risks(runs)?;
        document.prepend(output::kafka_risk_blocks(&risks));
        document.add_report_sentences(risks);

        let mut code = 0;
        if let all @ [first, ..] = &Vec::from_iter(runs.iter().filter(|run| run.is_unsafe()))[..] {
            code = output::add_violation(&mut document, all.len(), &first.line.why, &first.save_for_rerun()?);
        }
        output::publish(document, out, self.verbose, terminal)?;
        Ok(code)
    }

    /// Prints the expected cost of `count` runs that take `seconds` of CPU time together.
    pub fn announce(&self, count: usize, seconds: f64, terminal: &mut Terminal) {
        estimate::announce_simulated(
            &wording::counted(count, "run"),
            seconds,
            pool::jobs(self.jobs).min(count),
            terminal,
        );
    }

    /// A run of a generated scenario. The scenario is saved to `file` only if [`FinishedRun::save_for_rerun`] is
    /// called.
    pub fn child(&self, file: &Path, plan: &Scenario, seed: u64) -> ChildRun {
        ChildRun {
            text: Some(plan.resolved()),
            sets: named_brokers::sets_of(plan),
            ..ChildRun::new(file, seed, self.timeout)
        }
    }

    /// Makes all runs, and returns them in their order. `step` names them in the progress line.
    pub fn run(
        &self,
        step: &str,
        children: &[ChildRun],
        terminal: &mut Terminal,
    ) -> Result<Vec<FinishedRun>, CommandError> {
        let mut runs = Vec::new();
        let mut why = String::new();
        pool::in_order(
            children.len(),
            pool::jobs(self.jobs),
            &|index| children[index].run(),
            &mut |index, outcome| {
                terminal.progress(&format!("  {step}: {} of {} runs", index + 1, children.len()));
                why = if outcome.hung { "it took longer than --timeout".to_owned() } else { outcome.last_line };
                let mut line = outcome.line;
                // Metrics that fail a consistency check are no result.
                if outcome.code == Verdict::Bug.exit_code()
                    && let Some(broken) = line.take()
                {
                    why = broken.why;
                }
                runs.extend(line.map(|line| FinishedRun { line, code: outcome.code, child: children[index].clone() }));
                // Stop at the first run without a result.
                runs.len() > index && !interrupt::is_requested()
            },
        )?;

        let Some(child) = children.get(runs.len()).cloned() else { return Ok(runs) };
        if interrupt::is_requested() {
            for run in runs.iter().filter(|run| run.is_unsafe()) {
                terminal.print_result(&format!("FAIL   {}: {}", run.line.why, run.save_for_rerun()?));
            }
            let name = |run: &FinishedRun| run.child.file.file_stem().unwrap_or_default().display().to_string();
            let finished =
                runs.iter().map(|run| (format!("{}, seed {}", name(run), run.line.seed), run.line.amounts()));
            return Err(report_interruption(finished.collect(), children.len(), terminal));
        }
        let command = FinishedRun { line: RunSummary::default(), code: 0, child }.save_for_rerun()?;
        Err(io::Error::other(format!("a run has no result: {why}\n  {command}")).into())
    }
}
