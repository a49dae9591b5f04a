//! `simctl run`: one run in this process, or several runs in processes of their own.

mod several;

use std::io;
use std::path::Path;
use std::path::PathBuf;
use std::time::Duration;

use explain::diagnosis::Diagnosis;
use explain::played::{RecordedRun, for_report};
use explain::waits;
use local_machine::exit::{BUG, INTERRUPTED};
use local_machine::folder::RunFolder;
use local_machine::machine::{Meter, Uptime, random_seed};
use local_machine::{folder, interrupt};
use report::{Cost, RunResult, VerdictReason, times};
use scenario::cost::Estimate;
use scenario::{Reading, Scenario, timers};
use seed_search::child;
use seed_search::divergence::{self, Divergence};
use seed_search::run_details::RunDetails;
use seed_search::run_summary::RunSummary;
use seed_search::seeds::Seeds;
use seed_search::situations::SituationSet;
use sim::{Extras, Options, TraceOf, check_trace};

use crate::arguments::run::RunArguments;
use crate::shared::error::CommandError;
use crate::shared::estimate;
use crate::shared::injected_bug::plant;
use crate::shared::load::{load, load_again, simulation_options};
use crate::shared::other_broker;
use crate::shared::output::create_file;
use crate::shared::reading::read_all;
use crate::shared::run_report::{self, Printer};
use crate::shared::terminal::Terminal;

/// The estimated cost of a run is announced if it is at least this many seconds of CPU time.
const LONG_RUN_CPU_SECONDS: f64 = 30.0;

/// Runs the command.
pub fn run(arguments: &RunArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    if let Some(parent) = arguments.parent {
        interrupt::end_with_parent(parent)?;
    }
    if arguments.quiet {
        terminal.hide_progress();
    }
    plant(arguments.plant.as_deref())?;

    if arguments.piped {
        let file = &arguments.files[0];
        let text = io::read_to_string(io::stdin())?;
        let reading = scenario::read(&file.display().to_string(), text.as_bytes(), &arguments.sets)
            .map_err(|rejection| CommandError::Usage(rejection.problems.render(&rejection.source, false)))?;
        return run_single(
            arguments,
            &reading,
            file,
            arguments.seed.as_ref().and_then(Seeds::only).unwrap_or(0),
            terminal,
        );
    }

    let load = if arguments.one_of_many { load_again } else { load };
    let readings = read_all(load, &arguments.files, &arguments.sets, terminal)?;
    if arguments.second {
        child::fragment_heap();
    }
    let seeds = arguments.seed.clone().unwrap_or_else(|| Seeds::one(random_seed()));
    if seeds.only().is_none() || readings.len() > 1 {
        interrupt::listen_for_sweep();
    } else if !arguments.one_of_many {
        if !arguments.quiet {
            terminal.set_omissions(readings[0].scenario.omissions());
        }
        interrupt::listen();
    }

    // Report a folder that cannot be written now, rather than after the run.
    let name = seeds.only().map(|seed| folder::marked(&seed.to_string(), &arguments.sets, arguments.plant.as_deref()));
    if !arguments.no_report {
        for reading in &readings {
            folder::prepare(&arguments.out, &reading.scenario.name, name.as_deref())
                .map_err(CommandError::in_folder(&arguments.out))?;
        }
    }
    other_broker::warm_up_all(&readings, terminal)?;
    match (seeds.only(), readings.as_slice(), arguments.files.as_slice()) {
        (Some(seed), [reading], [file]) => run_single(arguments, reading, file, seed, terminal),
        _ => {
            let options = [("--expect", arguments.expect.is_some()), ("--history", arguments.history.is_some())];
            if let Some((option, _)) = options.iter().find(|(_, is_given)| *is_given) {
                return Err(CommandError::Usage(format!("`{option}` needs exactly one file and one seed")));
            }
            several::run(arguments, &readings, &seeds, terminal)
        }
    }
}

/// Makes a single run in this process, prints its result and writes its folder.
fn run_single(
    arguments: &RunArguments,
    reading: &Reading,
    file: &Path,
    seed: u64,
    terminal: &mut Terminal,
) -> Result<u8, CommandError> {
    let scenario = &reading.scenario;
    let shows_progress = !arguments.quiet && !arguments.one_of_many;
    if arguments.seed.is_none() && shows_progress {
        drop(terminal.print(&format!("seed {seed} (random; repeat with --seed {seed})")));
    }

    let trace = arguments.trace.as_ref().map(|hosts| {
        let hosts: Vec<String> = hosts.iter().filter(|host| !host.is_empty()).cloned().collect();
        if hosts.is_empty() { TraceOf::All } else { TraceOf::Hosts(hosts) }
    });
    if let Some(Err(why)) = trace.as_ref().map(|trace| check_trace(&scenario.derive(seed), trace)) {
        return Err(CommandError::Usage(format!("--trace: {why}")));
    }

    let name = folder::run_name(seed, None, &arguments.sets, injected_bugs::chosen());
    let run_folder = RunFolder::new(&arguments.out, &scenario.name, &name, arguments.one_of_many);
    if !arguments.no_report {
        run_folder.remove_earlier_verdict();
    }
    let history_file = arguments.history.as_deref().map(create_file).transpose();
    let history_file = history_file.map_err(|error| CommandError::unwritable(format!("--history: {error}"), &error))?;
    let options = simulation_options(&file.display().to_string(), &arguments.sets, seed);
    let options = Options { trace, record: arguments.window.clone(), ..options };

    let (mut played, cost) = simulate(arguments, scenario, options, shows_progress, terminal)?;
    played.result.notes.limit_options = estimate::needed_limit_options(scenario);
    if arguments.one_of_many {
        return report_to_parent(arguments, &run_folder, played, &cost, terminal);
    }

    let mut failed = false;
    if played.result.findings.was_interrupted && history_file.is_some() {
        terminal.error("note: the history is not written, because an interrupted run has no final read-back");
    } else if let Some((run, file)) = played.history.take().zip(history_file)
        && let Err(error) = history::file::write(&run, file)
    {
        terminal.error(&format!("error: failed to write the history: {error}"));
        failed = true;
    }

    let mut second = SecondRun::default();
    if arguments.twice && !played.result.findings.was_interrupted {
        match run_again(arguments, file, seed, &played, &cost) {
            Ok(outcome) => second = outcome,
            Err(error) => {
                terminal.error(&format!("error: failed to start the second run: {error}"));
                failed = true;
            }
        }
    }

    waits::name_in_result(&mut played);
    let diagnosis = Diagnosis::of(&mut played);
    if !played.result.findings.was_interrupted {
        played.result = check_determinism(arguments, second.finding, played.result);
    }

    let result = &played.result;
    let printer = Printer {
        played: &played,
        diagnosis: diagnosis.as_ref(),
        is_quiet: arguments.quiet,
        is_verbose: arguments.verbose,
        is_interrupted: interrupt::is_requested(),
    };
    printer.print_summary(&second.lines, terminal);
    let folder = match write_folder(arguments, &run_folder, &played, diagnosis.as_ref(), &cost) {
        Ok(folder) => Some(folder),
        Err(error) => {
            terminal.error(&format!("error: failed to write the report of this run: {error}"));
            failed = true;
            None
        }
    };
    printer.print_closing(folder.as_deref(), &cost, terminal);

    Ok(match result.verdict().exit_code() {
        _ if interrupt::is_requested() => INTERRUPTED,
        _ if failed => BUG,
        code => code,
    })
}

/// Simulates the scenario, and shows the progress if `shows_progress` is set. Returns the run and its CPU and memory
/// cost.
fn simulate(
    arguments: &RunArguments,
    scenario: &Scenario,
    options: Options,
    shows_progress: bool,
    terminal: &mut Terminal,
) -> Result<(RecordedRun, Cost), CommandError> {
    let seed = options.seed;
    let mut total = 0.0;
    if shows_progress {
        let plan = scenario.derive(seed);
        announce_cost(&plan, terminal);
        total = max_simulated_time(&plan).as_secs_f64();
    }

    let meter = Meter::start_with_children();
    let mut last_second = 0;
    let mut is_in_windows = false;
    let watch = Uptime::start();
    let mut progress = |at_ns: u64| {
        let second = Duration::from_nanos(at_ns).as_secs();
        let previous = std::mem::replace(&mut last_second, second);
        // Each full-size window of a reduced run starts the simulated clock again.
        is_in_windows |= second < previous;
        if shows_progress && is_in_windows {
            terminal.progress(&format!("  {}  seed {seed}  running full-size windows", scenario.name));
        } else if shows_progress && second > previous {
            let rest = watch.elapsed().map(|spent| spent.mul_f64((total - second as f64).max(0.0) / second as f64));
            let rest = match rest {
                // The start of the cluster would dominate an earlier estimate.
                Some(rest) if second as f64 >= total / 10.0 => format!(", at most {} left", times::short(rest)),
                _ => String::new(),
            };
            let line = format!("  {}  seed {seed}  {second}s of up to {total:.0}s simulated{rest}", scenario.name);
            terminal.progress(&line);
        }
    };

    let mut extras = Extras::default();
    if !arguments.no_report {
        let recording = for_report(&scenario.derive(seed));
        extras.detail = recording.detail;
        extras.causes = recording.causes;
    }
    extras.is_interrupted = Some(interrupt::is_requested);
    // The runs of a sweep already use all cores.
    extras.in_parallel = (!arguments.one_of_many).then_some(estimate::in_parallel);
    extras.records_situations = arguments.situations;
    extras.keeps_history = arguments.history.is_some();

    let played = RecordedRun::run(scenario, options, extras, &mut progress);
    terminal.clear();
    let cost = meter.cost();
    Ok((played?, cost))
}

/// Says what a long run is expected to cost.
fn announce_cost(scenario: &Scenario, terminal: &mut Terminal) {
    let cost = Estimate::of(scenario);
    if cost.seconds() >= LONG_RUN_CPU_SECONDS {
        terminal.error(&format!("estimated cost: up to {}", estimate::describe(cost)));
        if let Some(advice) = estimate::scale_advice(scenario) {
            terminal.error(&advice);
        }
    }
}

/// The result of the second run that `--twice` makes. The default stands for no second run.
#[derive(Default)]
struct SecondRun {
    /// What is printed after the summary of the first run.
    lines: Vec<String>,
    /// Why the verdict of the first run does not stand.
    finding: Option<VerdictReason>,
}

/// Replaces the verdict if the trace hash differs from `--expect`, or if the second run has a finding.
fn check_determinism(arguments: &RunArguments, second: Option<VerdictReason>, mut result: RunResult) -> RunResult {
    if let Some(wanted) = &arguments.expect
        && !result.identity.trace_hash.starts_with(wanted.as_str())
    {
        let actual = result.identity.trace_hash.chars().take(wanted.len()).collect();
        result = result.with_finding(VerdictReason::UnexpectedTrace { actual, expected: wanted.clone() });
    }
    match second {
        Some(finding) => result.with_finding(finding),
        None => result,
    }
}

/// The longest simulated time that a run may take: its phases, and the time that the cluster gets to recover
/// afterwards.
fn max_simulated_time(scenario: &Scenario) -> Duration {
    let phases = scenario.phase_starts().last().copied().unwrap_or(0);
    let after = timers::progress_bound(scenario, timers::Written::default()).total_ns;
    Duration::from_nanos(if scenario.needs_cluster() { phases.saturating_add(after) } else { phases })
}

/// Repeats the run in another process.
fn run_again(
    arguments: &RunArguments,
    file: &Path,
    seed: u64,
    played: &RecordedRun,
    cost: &Cost,
) -> io::Result<SecondRun> {
    let child = arguments.child(file, seed);
    let other = child.again().recording(0..0).run()?;
    let divergence = match other.line {
        Some(other) if other.trace == played.result.identity.trace_hash => {
            let line = "twice  the second run, in another process, has the same trace".to_owned();
            return Ok(SecondRun { lines: vec![line], finding: None });
        }
        Some(other) => {
            divergence::find(&child, &RunSummary::of(&played.result, cost).with_trace_of(&played.trace), &other)?
        }
        None if other.dropped => {
            return Ok(SecondRun { lines: Vec::new(), finding: Some(VerdictReason::SecondRunInterrupted) });
        }
        None => Divergence::Ended { last_line: other.last_line },
    };
    Ok(SecondRun { lines: divergence.story(), finding: Some(VerdictReason::SecondRunDiverged(divergence.short())) })
}

/// Writes the folder of a run, and returns its path.
fn write_folder(
    arguments: &RunArguments,
    folder: &RunFolder,
    played: &RecordedRun,
    diagnosis: Option<&Diagnosis>,
    cost: &Cost,
) -> io::Result<PathBuf> {
    let mut files = run_report::contents(played, diagnosis, cost);
    if arguments.trace.is_some() {
        files.push(("trace.jsonl".to_owned(), (played.trace.lines.join("\n") + "\n").into_bytes()));
    }
    folder.write(&files, Some(played.result.identity.seed))
}

/// In a child process of a sweep: prints the result as one JSON line for the parent, and writes the folder if it is
/// needed.
fn report_to_parent(
    arguments: &RunArguments,
    folder: &RunFolder,
    mut played: RecordedRun,
    cost: &Cost,
    terminal: &mut Terminal,
) -> Result<u8, CommandError> {
    let line = RunSummary::of(&played.result, cost);
    let mut line = if arguments.window.is_some() { line.with_trace_of(&played.trace) } else { line };
    if arguments.situations {
        line.situations = SituationSet::of(&played.trace.situations, &sim::all_situations());
    }
    if arguments.details {
        line.details = Some(Box::new(RunDetails::of(&(&played.result).into())));
    }
    let code = played.result.verdict().exit_code();
    let has_folder = arguments.keep || code != 0 && !arguments.no_report;
    if has_folder {
        // The run is complete, so Ctrl-C must no longer end this process before its folder is written.
        interrupt::listen();
        waits::name_in_result(&mut played);
        line.diagnosis = Diagnosis::of(&mut played);
    }
    terminal.print(&line.to_json())?;
    if has_folder && let Err(error) = write_folder(arguments, folder, &played, line.diagnosis.as_ref(), cost) {
        terminal.error(&format!("error: {error}"));
    }
    Ok(code)
}
