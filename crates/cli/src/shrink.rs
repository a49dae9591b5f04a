//! `simctl shrink`: makes the smallest scenario that fails like a given run.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use computer::exit::INTERRUPTED;
use computer::{folder, interrupt, pool};
use report::{Verdict, command_places, times, words_of, wrap};
use search::child::{ChildOutcome, ChildRun, limit_with_programs};
use search::shrink::output;
use search::shrink::runner::{ChildRunner, failure_of};
use search::shrink::verify::{self, RATE_RUNS, Verification};
use search::shrink::{Budget, Case, Found, Shrunk, TRIES, file_text};
use server::paths::typed;

use crate::arguments::commands::CommandArguments;
use crate::arguments::values::{at_least_one, time};
use crate::shared::commands;
use crate::shared::subject::{Subject, SubjectArguments};
use crate::shared::terminal::Terminal;

/// `simctl shrink`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl shrink results/runs/swarm/1337                   writes results/runs/swarm/1337.shrunk.toml
  simctl shrink swarm --seed 1337 -o small.toml           the same run, by scenario and seed
  simctl shrink results/runs/latest --budget 60s          at most a minute of CPU time
  simctl shrink results/runs/latest -- python3 app.py     a run of `simctl test`

Ctrl-C writes the smallest scenario so far. The exit code is 0 if a scenario was written and fails
twice in the same way, and 4 if the run has no failure to shrink.")]
pub struct ShrinkArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// The scenario file to write; by default beside the run's folder
    #[arg(short = 'o', long, alias = "out", value_name = "FILE", value_parser = typed())]
    pub output: Option<PathBuf>,
    /// The CPU time of all runs of the search together
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "4m")]
    pub budget: Duration,
    /// How many runs are active at a time; by default one for each core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    #[command(flatten)]
    pub commands: CommandArguments,
}

/// Runs the command.
pub fn shrink(arguments: &ShrinkArguments, terminal: &mut Terminal) -> io::Result<u8> {
    if !crate::check::plant(arguments.subject.plant.as_deref(), terminal) {
        return Ok(computer::exit::USAGE);
    }
    interrupt::listen_for_sweep();
    let code = smallest(arguments, terminal)?.err().unwrap_or(0);
    Ok(if interrupt::is_requested() { INTERRUPTED } else { code })
}

/// Shrinks a run and prints the result. The inner error is an exit code.
pub fn smallest(arguments: &ShrinkArguments, terminal: &mut Terminal) -> io::Result<Result<Shrunk, u8>> {
    let subject = match Subject::find(&arguments.subject) {
        Ok(subject) => subject,
        Err(why) => return Ok(Err(terminal.refuse(&why))),
    };
    let out = reports_folder(&subject);
    let file = arguments.output.clone().unwrap_or_else(|| default_file(&subject, &out));
    if let Err(error) = output::prepare(&out, &file, Path::new(&subject.path)) {
        return Ok(Err(match &error {
            output::OutputError::Unwritable { source, .. } => terminal.refuse_output(&error, source),
            _ => terminal.refuse(&error),
        }));
    }
    let has_programs = !subject.plan.programs.is_empty();
    if !has_programs && arguments.commands.are_given() {
        return Ok(Err(terminal.refuse("this run has no program, so it takes no command")));
    }
    if let Err(why) = commands::assign(&arguments.commands, &subject.plan) {
        return Ok(Err(terminal.refuse(&why)));
    }
    for difference in &subject.differences {
        terminal.error(&format!("note: {difference}"));
    }
    let mut child =
        ChildRun { plant: subject.plant.clone(), out, ..ChildRun::new(&file, subject.seed, Duration::from_secs(300)) };
    let mut at_once = pool::jobs(arguments.jobs);
    if has_programs {
        child.commands = Some(arguments.commands.words());
        child.limit = limit_with_programs(&subject.plan);
        at_once = pool::sleeping_jobs(arguments.jobs);
    }

    let outcome = run_whole(&subject, &child, at_once)?;
    let Some(line) = &outcome.line else { return Ok(Err(nothing_to_shrink(&subject, &outcome.last_line, terminal))) };
    let Some(failure) = failure_of(line) else {
        return Ok(Err(nothing_to_shrink(&subject, "it violates no invariant and misses no SLO", terminal)));
    };
    let first = Case::first(subject.plan.clone(), failure);
    let symptom = &first.failure.symptom;
    terminal.print_result(&format!("shrink {}\n  keeps {} — {}\n\n", subject.words(), symptom.check, symptom.claim));
    terminal.print_result(&row("", &first.sizes().map(|(name, _)| (name, name.to_owned()))));
    terminal.print_result(&row("before", &first.sizes()));

    // A smaller plan that takes much longer than the first one hangs.
    let limit = if has_programs { child.limit } else { Duration::from_secs(10) + 5 * outcome.cpu() };
    let runner = ChildRunner { child: ChildRun { limit, ..child.clone() }, at_once };
    let mut on_smaller = |case: &Case| {
        let row = row("so far", &case.sizes());
        // Runs of programs take minutes, so a log shows the steps too.
        if has_programs { terminal.print_result(&row) } else { terminal.progress(&row) }
    };
    let Found { best, spent, has_stopped_early } =
        search::shrink::search(first, line.cpu(), Budget::Cpu(arguments.budget), &runner, &mut on_smaller)?;
    let end = if has_stopped_early { "stopped early; it can be shrunk again" } else { "nothing smaller failed" };
    terminal.print_result(&row("after", &best.sizes()));
    terminal.print_result(&format!("\nsearch {} runs, CPU {}: {end}", spent.runs, times::short(spent.cpu)));

    child.seed = best.failure.seed;
    let scenario = file_text(&best.plan, &comments(&best, &subject, &child));
    folder::save(&file, scenario.as_bytes())?;
    terminal.print_result(&format!("wrote  {}", file.display()));
    let verified = if has_programs { verify::rate(&best, &child, at_once)? } else { verify::twice(&best, &child)? };
    if interrupt::is_requested() {
        terminal.print_result(&format!("interrupted before the file was verified; try {}", child.command()));
        return Ok(Err(INTERRUPTED));
    }
    match verified {
        Some(verified) => Ok(Ok(conclude(&best, scenario, verified, &child, terminal))),
        None => Ok(Err(not_repeated(&child, terminal))),
    }
}

/// The folder for reports: that which has the run, if it has a folder.
fn reports_folder(subject: &Subject) -> PathBuf {
    let Some(mut out) = subject.folder.as_deref().and_then(Path::parent) else { return "results/runs".into() };
    // The run's folder is OUT/SCENARIO/SEED, or OUT/latest.
    if out.ends_with(&subject.plan.name)
        && let Some(above) = out.parent()
    {
        out = above;
    }
    if out == Path::new("") { ".".into() } else { out.to_owned() }
}

fn default_file(subject: &Subject, out: &Path) -> PathBuf {
    let run = folder::marked(&subject.seed.to_string(), &subject.sets, subject.plant.as_deref());
    out.join(&subject.plan.name).join(format!("{run}.shrunk.toml"))
}

/// Runs the whole plan. With programs it is repeated until it fails, a few times at most.
fn run_whole(subject: &Subject, child: &ChildRun, at_once: usize) -> io::Result<ChildOutcome> {
    let whole = ChildRun { text: Some(subject.plan.resolved()), ..child.clone() };
    let tries = if child.commands.is_some() { TRIES } else { 1 };
    let mut outcome = ChildOutcome::default();
    pool::in_order(tries as usize, at_once, &|_| whole.run(), &mut |_, next| {
        outcome = next;
        !outcome.dropped && outcome.line.as_ref().is_none_or(|line| line.symptoms.is_empty())
    })?;
    Ok(outcome)
}

/// Prints the error, and returns the exit code.
fn nothing_to_shrink(subject: &Subject, why: &str, terminal: &mut Terminal) -> u8 {
    terminal.error(&format!("there is nothing to shrink in {}: {why}", subject.words()));
    Verdict::Inconclusive.exit_code()
}

/// Prints that the written file did not fail again, and returns the exit code.
fn not_repeated(child: &ChildRun, terminal: &mut Terminal) -> u8 {
    let command = child.command();
    if child.commands.is_some() {
        terminal.error(&format!(
            "error: the file did not fail in the same way in {RATE_RUNS} runs; try {command} with --repeat"
        ));
        Verdict::Inconclusive.exit_code()
    } else {
        terminal.error(&format!("error: the file did not fail twice in the same way; try {command} --twice"));
        Verdict::Nondeterminism.exit_code()
    }
}

fn row(head: &str, sizes: &[(&str, String)]) -> String {
    let mut row = format!("  {head:<6}");
    for (name, value) in sizes {
        row.push_str(&format!("  {value:>0$}", name.len()));
    }
    row
}

/// The first lines of the file.
fn comments(case: &Case, subject: &Subject, child: &ChildRun) -> [String; 2] {
    let run = match command_places(&case.plan) {
        Some(places) => subject.words() + &places,
        None => subject.scenario_words(),
    };
    [format!("Made by: simctl shrink {run}"), format!("Fails in: {}", child.command())]
}

fn conclude(
    case: &Case,
    scenario: String,
    verified: Verification,
    child: &ChildRun,
    terminal: &mut Terminal,
) -> Shrunk {
    let Verification { line, turn, facts } = verified;
    terminal.print_result(&wrap("       ", &words_of(&facts.join("; ")), " ", 100).join("\n"));
    if let Some(diagnosis) = &line.diagnosis {
        terminal.print_result(&format!("\n{}\n", diagnosis.text(terminal.style(false))));
    }
    let folder = format!("{}/{}", case.plan.name, folder::run_name(child.seed, turn, &[], child.plant.as_deref()));
    let page = child.out.join(&folder).join("report.html");
    terminal.print_result(&format!("page   {}\nrepro  {}", page.display(), line.command));
    let file = child.file.strip_prefix(&child.out).unwrap_or(&child.file).display().to_string();
    Shrunk {
        scenario,
        file,
        seed: child.seed,
        fingerprint: line.fingerprint,
        size: case.size_in_words(),
        command: line.command,
        folder,
        diagnosis: line.diagnosis,
    }
}
