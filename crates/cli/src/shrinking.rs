//! Makes the smallest scenario that fails like a given run, for `simctl shrink` and for the failures of a sweep.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use explain::diagnosis::Diagnosis;
use history_checks::{CHECKS, Input};
use local_machine::exit::INTERRUPTED;
use local_machine::{folder, interrupt, pool};
use report::layout::paragraph;
use report::symptom::{LOSS, Symptom};
use report::{Style, Verdict, command_places, times};
use seed_search::child::{ChildOutcome, ChildRun, limit_with_programs};
use seed_search::shrink::output;
use seed_search::shrink::runner::{ChildRunner, cpu_with_children, failure_of};
use seed_search::shrink::verify::{self, RATE_RUNS, Verification};
use seed_search::shrink::{Budget, Case, Found, Runner, Shrunk, Strength, TRIES, file_text};

use crate::arguments::commands::CommandArguments;
use crate::arguments::values::{at_least_one, time};
use crate::shared::commands;
use crate::shared::error::CommandError;
use crate::shared::named_brokers;
use crate::shared::subject::{Subject, SubjectArguments};
use crate::shared::terminal::Terminal;

/// The maximum number of lines of the diagnosis in the one-screen output.
const DIAGNOSIS_LINES: usize = 28;

/// Prints a part of the result.
type Print = fn(&mut Terminal, &str);

/// `simctl shrink`.
#[derive(Args, Debug, Default)]
#[command(after_help = "Examples:
  simctl shrink results/runs/swarm/1337                   writes results/runs/swarm/1337.shrunk.toml
  simctl shrink swarm --seed 1337 -o small.toml           the same run, by scenario and seed
  simctl shrink results/runs/latest --budget 60s          at most a minute of CPU time
  simctl shrink results/runs/latest --keep-harm           the result must still lose a record
  simctl shrink results/runs/latest -- python3 app.py     a run of `simctl test`

Ctrl-C writes the smallest scenario so far. The exit code is 0 if a scenario was written and fails
twice in the same way, and 4 if the run has no failure to shrink.")]
pub struct ShrinkArguments {
    #[command(flatten)]
    pub subject: SubjectArguments,
    /// The scenario file to write; by default next to the run's folder
    #[arg(short = 'o', long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// The total CPU time that the command may use
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "4m")]
    pub budget: Duration,
    /// The number of parallel runs; by default one per core
    #[arg(long, value_name = "N", value_parser = at_least_one)]
    pub jobs: Option<usize>,
    /// Also keep the harm that clients saw, such as a lost record
    #[arg(long)]
    pub keep_harm: bool,
    /// Print the whole failure timeline and its evidence
    #[arg(short, long)]
    pub verbose: bool,
    #[command(flatten)]
    pub commands: CommandArguments,
}

/// Shrinks a run for a sweep, whose one-screen output has no room for the details. If shrinking is refused, prints the
/// reason and returns `None`.
pub fn smallest(arguments: &ShrinkArguments, terminal: &mut Terminal) -> io::Result<Option<Shrunk>> {
    let print: Print = if terminal.is_brief(arguments.verbose) { |_, _| {} } else { Terminal::print_result };
    shrink_run(arguments, terminal, print).map(Some).or_else(|error| error.report(terminal).map(|_| None))
}

/// Shrinks a run, writes the smallest scenario to a file, and verifies that the file fails in the same way.
pub(crate) fn shrink_run(
    arguments: &ShrinkArguments,
    terminal: &mut Terminal,
    print: Print,
) -> Result<Shrunk, CommandError> {
    let cpu_before = cpu_with_children();
    let subject = Subject::find(&arguments.subject).map_err(CommandError::usage)?;
    let out = reports_folder(&subject);
    let file = arguments.output.clone().unwrap_or_else(|| default_file(&subject, &out));
    output::prepare(&out, &file, Path::new(&subject.path)).map_err(|error| match &error {
        output::OutputError::Unwritable { source, .. } => CommandError::unwritable(&error, source),
        _ => CommandError::usage(error),
    })?;

    let has_programs = !subject.plan.programs.is_empty();
    if !has_programs && arguments.commands.are_given() {
        return Err(CommandError::usage("a command was given, but this run does not test a program"));
    }
    commands::assign(&arguments.commands, &subject.plan).map_err(CommandError::usage)?;
    for difference in &subject.differences {
        terminal.error(&format!("note: {difference}"));
    }

    let mut child =
        ChildRun { plant: subject.plant.clone(), out, ..ChildRun::new(&file, subject.seed, Duration::from_secs(300)) };
    child.sets = named_brokers::sets_of(&subject.plan);
    let mut at_once = pool::jobs(arguments.jobs);
    if has_programs {
        child.commands = Some(arguments.commands.words());
        child.limit = limit_with_programs(&subject.plan);
        at_once = pool::sleeping_jobs(arguments.jobs);
    }

    // Repeat the original run, to learn which failure each smaller candidate must reproduce.
    let outcome = run_original(&subject, &child, at_once)?;
    let Some(line) = &outcome.line else {
        let why =
            format!("its plan did not run; `simctl explain -o` writes it for `simctl check`: {}", outcome.last_line);
        return Err(nothing_to_shrink(&subject, &why, terminal));
    };
    let Some(failure) = failure_of(line) else {
        return Err(nothing_to_shrink(&subject, "it violates no invariant and misses no SLO", terminal));
    };
    let mut first = Case::first(subject.plan.clone(), failure);
    let harm = client_visible_harm(&line.symptoms);
    if arguments.keep_harm {
        first.kept_harm = harm.cloned();
    }

    let is_brief = terminal.is_brief(arguments.verbose);
    let column_names = first.sizes().map(|(name, _)| (name, name.to_owned()));
    let before = format!("{}\n{}", row("", &column_names), row("before", &first.sizes()));
    if is_brief {
        print(terminal, &format!("shrinking for at most {} of CPU time (--budget)", times::short(arguments.budget)));
    } else {
        print(terminal, &format!("shrink {}\n{}\n\n{before}", subject.words(), kept_symptoms(&first)));
    }

    // A candidate that takes much longer than the original run is assumed to hang.
    let limit = if has_programs { child.limit } else { Duration::from_secs(10) + 5 * outcome.cpu() };
    let has_repeatable_programs = line.has_repeatable_programs();
    if has_repeatable_programs {
        // Runs in simulated time do not sleep.
        at_once = pool::jobs(arguments.jobs);
    }
    let runner =
        ChildRunner { child: ChildRun { limit, ..child.clone() }, at_once, has_repeatable_programs, cpu_before };

    let mut on_smaller = |case: &Case| {
        // Runs with programs take minutes, so the full output prints each step instead of a progress line.
        if has_programs && !is_brief {
            print(terminal, &row("so far", &case.sizes()));
        } else {
            terminal.progress(&format!("smallest so far: {}", case.size_in_words()));
        }
    };
    let Found { best, smallest, runs, has_stopped_early, strength } =
        seed_search::shrink::search(first, Budget::Cpu(arguments.budget), &runner, &mut on_smaller)?;

    let end = if has_stopped_early {
        "stopped early; shrink the result again to continue"
    } else {
        "no smaller candidate reproduced the failure"
    };
    if is_brief {
        print(terminal, &format!("shrunk to {}\n{}\n{before}", smallest.size_in_words(), kept_symptoms(&best)));
    }
    print(terminal, &row("after", &smallest.sizes()));
    if best.plan != smallest.plan {
        print(terminal, &row("strong", &best.sizes()));
    }
    print(terminal, &format!("\nsearch {runs} runs, CPU {}: {end}", times::short(runner.cpu_used())));
    if arguments.keep_harm && harm.is_none() {
        print(terminal, "note   --keep-harm had no effect: no check of what clients see failed in this run");
    }

    child.seed = best.failure.seed;
    let rates = strength.as_ref().map(Strength::describe).unwrap_or_default();
    let scenario = file_text(&best.plan, &[&comments(&best, &subject, &child)[..], &rates].concat());
    folder::save(&file, scenario.as_bytes())?;
    print(terminal, &format!("wrote  {}", file.display()));

    // A deterministic run must fail twice in the same way. For other runs, measure how often they fail.
    let mut verified = None;
    if !has_programs || has_repeatable_programs {
        verified = verify::twice(&best, &child)?;
    }
    if has_programs && verified.is_none() {
        verified = verify::rate(&best, &child, at_once)?;
    }
    if interrupt::is_requested() {
        print(terminal, &format!("interrupted before the file was verified; try {}", child.command()));
        return Err(CommandError::Reported(INTERRUPTED));
    }
    let Some(verified) = verified else { return Err(CommandError::Reported(report_not_reproduced(&child, terminal))) };

    print(terminal, &paragraph("       ", &verified.facts.join("; ")));
    if !rates.is_empty() {
        print(terminal, &paragraph("rate   ", &rates.join(" ")));
    }
    if let Some(diagnosis) = &verified.line.diagnosis {
        let style = terminal.style(false);
        let text = if is_brief { brief_text(diagnosis, style) } else { diagnosis.text(style) };
        print(terminal, &format!("\n{text}\n"));
    }
    if let Some(harm) = harm.filter(|harm| !best.failure.shows(harm)) {
        print(terminal, &offer_to_keep(harm, &subject));
    }
    let shrunk = conclude(&best, scenario, verified, &child);
    let page = child.out.join(&shrunk.folder).join("report.html");
    print(terminal, &format!("page   {}\nrepro  {}", page.display(), shrunk.command));
    Ok(shrunk)
}

/// The violation that `--keep-harm` preserves: a lost record, or else the first violation that clients could observe.
fn client_visible_harm(symptoms: &[Symptom]) -> Option<&Symptom> {
    let is_visible = |symptom: &&Symptom| {
        CHECKS.iter().any(|check| check.slug == symptom.check && check.inputs.contains(&Input::Clients))
    };
    symptoms.iter().find(|symptom| symptom.check == LOSS).or_else(|| symptoms.iter().find(is_visible))
}

fn offer_to_keep(harm: &Symptom, subject: &Subject) -> String {
    let note = format!("the shrunk run no longer shows what clients saw: {}. To keep that too:", harm.claim);
    let places = command_places(&subject.plan).unwrap_or_default();
    format!("{}\nnext   simctl shrink {} --keep-harm{places}", paragraph("note   ", &note), subject.words())
}

fn kept_symptoms(case: &Case) -> String {
    let mut symptoms = vec![&case.failure.symptom];
    symptoms.extend(case.kept_harm.iter().filter(|harm| harm.key() != case.failure.symptom.key()));
    let lines = symptoms.iter().map(|it| paragraph("  keeps ", &format!("{} — {}", it.check, it.claim)));
    Vec::from_iter(lines).join("\n")
}

/// Drops the least important steps, and then the last evidence, until the diagnosis fits.
fn brief_text(diagnosis: &Diagnosis, style: Style) -> String {
    let mut shown = diagnosis.clone();
    let mut note = "";
    while shown.text(style).lines().count() > DIAGNOSIS_LINES {
        note = "  shortened; the page has all steps and evidence\n";
        if !shown.drop_least_important_step() && shown.failure.evidence.pop().is_none() {
            break;
        }
    }
    shown.text(style) + note
}

/// The `--out` folder that contains the run's folder, or the default if the run has no folder.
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

/// Runs the original, unshrunk plan. With programs on the wall clock, the run is repeated a few times until it fails.
fn run_original(subject: &Subject, child: &ChildRun, at_once: usize) -> io::Result<ChildOutcome> {
    let whole = ChildRun { text: Some(subject.plan.resolved()), ..child.clone() };
    let is_final = |outcome: &ChildOutcome| {
        let line = outcome.line.as_ref();
        outcome.dropped || line.is_some_and(|line| !line.symptoms.is_empty() || line.has_repeatable_programs())
    };
    let mut outcome = whole.run()?;
    let retries = if child.commands.is_some() && !is_final(&outcome) { TRIES - 1 } else { 0 };
    pool::in_order(retries as usize, at_once, &|_| whole.run(), &mut |_, next| {
        outcome = next;
        !is_final(&outcome)
    })?;
    Ok(outcome)
}

fn nothing_to_shrink(subject: &Subject, why: &str, terminal: &mut Terminal) -> CommandError {
    terminal.error(&format!("there is nothing to shrink in {}: {why}", subject.words()));
    CommandError::Reported(Verdict::Inconclusive.exit_code())
}

/// Prints that the written file did not fail again, and returns the exit code.
fn report_not_reproduced(child: &ChildRun, terminal: &mut Terminal) -> u8 {
    let command = child.command();
    if child.commands.is_some() {
        terminal.error(&format!(
            "error: the shrunk scenario did not fail again in {RATE_RUNS} runs; try {command} with --repeat"
        ));
        Verdict::Inconclusive.exit_code()
    } else {
        terminal.error(&format!("error: the shrunk scenario did not fail reproducibly; try {command} --twice"));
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

/// The comments at the top of the shrunk scenario file.
fn comments(case: &Case, subject: &Subject, child: &ChildRun) -> [String; 2] {
    let run = match command_places(&case.plan) {
        Some(places) => subject.words() + &places,
        None => subject.scenario_words(),
    };
    let option = if case.kept_harm.is_some() { " --keep-harm" } else { "" };
    [format!("Made by: simctl shrink{option} {run}"), format!("Fails in: {}", child.command())]
}

fn conclude(case: &Case, scenario: String, verified: Verification, child: &ChildRun) -> Shrunk {
    let Verification { line, turn, .. } = verified;
    let folder = format!("{}/{}", case.plan.name, folder::run_name(child.seed, turn, &[], child.plant.as_deref()));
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
