//! `simctl shrink`: makes the smallest scenario that fails like a given run.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use computer::exit::INTERRUPTED;
use computer::{folder, interrupt, pool, shipped, times};
use explain::symptom::OBJECTIVE;
use report::{Verdict, command_places, duration, words_of, wrap};
use search::child::{ChildOutcome, ChildRun, Report, limit_with_programs};
use search::line::Line;
use search::shrink::Shrunk;
use search::shrink::case::{self, Case};
use search::shrink::search::{Search, TRIES, fails_like};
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

/// The number of runs that show how often a scenario with programs fails.
const RATE_RUNS: usize = 10;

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
    let found = Subject::find(&arguments.subject).and_then(|it| Ok((places(&it, arguments.output.as_deref())?, it)));
    let ((out, file), subject) = match found {
        Ok(found) => found,
        Err(why) => return Ok(Err(terminal.refuse(&why))),
    };
    let has_programs = !subject.plan.programs().is_empty();
    if !has_programs && arguments.commands.are_given() {
        return Ok(Err(terminal.refuse("this run has no program, so it takes no command")));
    }
    if let Err(why) = commands::assign(&arguments.commands, &subject.plan) {
        return Ok(Err(terminal.refuse(&why)));
    }
    subject.differences.iter().for_each(|difference| terminal.error(&format!("note: {difference}")));
    let mut child =
        ChildRun { plant: subject.plant.clone(), out, ..ChildRun::new(&file, subject.seed, Duration::from_secs(300)) };
    let (mut at_once, mut tries) = (pool::jobs(arguments.jobs), 1);
    if has_programs {
        (child.commands, child.limit) = (Some(arguments.commands.words()), limit_with_programs(&subject.plan));
        (at_once, tries) = (pool::sleeping_jobs(arguments.jobs), TRIES);
    }
    let whole = ChildRun { text: Some(subject.plan.resolved()), ..child.clone() };
    let mut outcome = ChildOutcome::default();
    pool::in_order(tries as usize, at_once, &|_| whole.run(), &mut |_, next| {
        outcome = next;
        outcome.line.as_ref().is_none_or(|line| line.symptoms.is_empty())
    })?;
    let why = if outcome.line.is_some() { "it breaks no promise and misses no objective" } else { &outcome.last_line };
    let Some(line) = outcome.line.clone().filter(|line| !line.symptoms.is_empty()) else {
        terminal.error(&format!("there is nothing to shrink in {}: {why}", subject.words()));
        return Ok(Err(Verdict::Inconclusive.exit_code()));
    };
    let first = named(Case { plan: subject.plan.clone(), line }, &subject);
    let symptom = &first.line.symptoms[0];
    terminal.print_result(&format!("shrink {}\n  keeps {} — {}\n\n", subject.words(), symptom.check, symptom.claim));
    terminal.print_result(&row("", &first.sizes().map(|(name, _)| (name, name.to_owned()))));
    terminal.print_result(&row("before", &first.sizes()));
    // A smaller plan that takes much longer than the first one hangs.
    let limit = if has_programs { child.limit } else { Duration::from_secs(10) + 5 * outcome.cpu() };
    let trial = ChildRun { limit, ..child.clone() };
    let mut on_smaller = |case: &Case| match row("so far", &case.sizes()) {
        // Runs of programs take minutes, so a log shows the steps too.
        row if has_programs => terminal.print_result(&row),
        row => terminal.progress(&row),
    };
    let mut search = Search::new(first.clone(), &trial, at_once, &mut on_smaller);
    search.run(arguments.budget)?;
    let end = if search.is_out_of_time() { "stopped early; it can be shrunk again" } else { "nothing smaller failed" };
    let Search { best, runs, spent, .. } = search;
    terminal.print_result(&row("after", &best.sizes()));
    terminal.print_result(&format!("\nsearch {runs} runs, CPU {}: {end}", times::short(spent)));
    let child = ChildRun { seed: best.line.seed, ..child };
    let scenario = text(&best, &subject, &child);
    folder::save(&file, scenario.as_bytes())?;
    terminal.print_result(&format!("wrote  {}", file.display()));
    let Some(verified) = (if has_programs { rate(&best, &child, at_once)? } else { verify(&best, &child)? }) else {
        let (why, verdict) = if has_programs {
            (
                format!("in the same way in {RATE_RUNS} runs; try {} with --repeat", child.command()),
                Verdict::Inconclusive,
            )
        } else {
            (format!("twice in the same way; try {} --twice", child.command()), Verdict::Nondeterminism)
        };
        terminal.error(&format!("error: the file did not fail {why}"));
        return Ok(Err(verdict.exit_code()));
    };
    Ok(Ok(conclude(&best, scenario, verified, &child, terminal)))
}

fn row(head: &str, sizes: &[(&str, String)]) -> String {
    sizes.iter().fold(format!("  {head:<6}"), |row, (name, value)| format!("{row}  {value:>0$}", name.len()))
}

/// The folder for reports and the file to write. Both are checked before the search.
fn places(subject: &Subject, output: Option<&Path>) -> Result<(PathBuf, PathBuf), String> {
    let name = &subject.plan.name;
    let parent = subject.folder.as_deref().and_then(Path::parent);
    // The folder is OUT/SCENARIO/SEED, or OUT/latest.
    let out = parent.map(|parent| parent.parent().filter(|_| parent.ends_with(name)).unwrap_or(parent));
    let out: PathBuf =
        out.map_or("results/runs".into(), |out| if out == Path::new("") { ".".into() } else { out.to_owned() });
    let run = folder::marked(&subject.seed.to_string(), &subject.sets, subject.plant.as_deref());
    let file = output.map_or_else(|| out.join(name).join(format!("{run}.shrunk.toml")), Path::to_owned);
    let source = shipped::file(Path::new(&subject.path)).and_then(|source| source.canonicalize().ok());
    if file.is_dir() || source.is_some() && source == file.canonicalize().ok() {
        return Err(format!("{} is a folder or the scenario itself; -o names a file to write", file.display()));
    }
    for folder in [&out, file.parent().unwrap_or(&out)] {
        folder::prepare(folder, "", None).map_err(|error| format!("cannot write to {}: {error}", folder.display()))?;
    }
    Ok((out, file))
}

/// The case under a name of its own, and without the expectations that are not its failure. Its run stays the same.
fn named(mut case: Case, subject: &Subject) -> Case {
    let plan = &mut case.plan;
    let symptom = &case.line.symptoms[0];
    plan.about = format!("Shrunk from seed {} of {}: {}.", subject.seed, plan.name, symptom.claim);
    plan.name = format!("{}-{}-shrunk", plan.name.chars().take(32).collect::<String>(), subject.seed);
    plan.tags.clear();
    plan.expect.reach.clear();
    plan.expect.slo.retain(|slo| symptom.check == OBJECTIVE && slo.text.value == symptom.site);
    case
}

/// The scenario's file. It leaves out each line that says a default.
fn text(case: &Case, subject: &Subject, child: &ChildRun) -> String {
    let resolved = case.plan.resolved();
    let mut lines: Vec<&str> = resolved.lines().collect();
    for index in (0..lines.len()).rev() {
        let is_essential = ["safety", "timers", "acks", " "].iter().any(|key| lines[index].starts_with(key));
        if !is_essential && !lines[index].is_empty() {
            let line = lines.remove(index);
            if search::plan::valid(&lines.join("\n")).is_none_or(|plan| plan.resolved() != resolved) {
                lines.insert(index, line);
            }
        }
    }
    lines.dedup_by(|next, line| next.is_empty() && line.is_empty());
    let run = command_places(&case.plan).map_or(subject.scenario_words(), |places| subject.words() + &places);
    let comments = [format!("Made by: simctl shrink {run}"), format!("Fails in: {}", child.command())];
    comments.map(|text| format!("# {}\n", text.replace(char::is_control, " "))).concat()
        + &lines.join("\n").replace(", measure = true }", " }")
        + "\n"
}

/// What the runs of the written file have shown.
struct Verified {
    /// A run that has failed and has a folder, with its turn.
    line: Line,
    turn: Option<u32>,
    facts: Vec<String>,
}

/// Runs the file twice, once without the planted bug, and with other seeds.
fn verify(case: &Case, child: &ChildRun) -> io::Result<Option<Verified>> {
    let same = |child: ChildRun| {
        io::Result::Ok(child.run()?.line.filter(|it| fails_like(it, case) && it.trace == case.line.trace))
    };
    let (Some(line), Some(_)) = (same(ChildRun { report: Report::Always, ..child.clone() })?, same(child.again())?)
    else {
        return Ok(None);
    };
    let mut facts = vec!["it fails twice with the same trace".to_owned()];
    if child.plant.is_some() {
        let passes = ChildRun { plant: None, ..child.clone() }.run()?.code == 0;
        facts.push(format!("it {} without the planted bug", if passes { "passes" } else { "does NOT pass" }));
    }
    if case.line.cpu() < Duration::from_secs(1) && !interrupt::is_requested() {
        let mut failed = 0;
        for seed in (1_000..).filter(|seed| *seed != child.seed).take(10) {
            failed +=
                usize::from(ChildRun { seed, ..child.clone() }.run()?.line.is_some_and(|it| fails_like(&it, case)));
        }
        facts.push(format!("{failed} of 10 other seeds fail in the same way"));
    }
    Ok(Some(Verified { line, turn: None, facts }))
}

/// Counts how often the file fails with its programs, which no seed decides.
fn rate(case: &Case, child: &ChildRun, at_once: usize) -> io::Result<Option<Verified>> {
    let turn = |index: usize| Some(index as u32 + 1);
    let run = |index| ChildRun { turn: turn(index), report: Report::UnlessPassed, ..child.clone() }.run();
    let (mut runs, mut failed) = (0, Vec::new());
    pool::run(RATE_RUNS, at_once, &run, &mut |result| {
        if let Some((index, outcome)) = result {
            runs += 1;
            failed.extend(outcome.line.filter(|line| fails_like(line, case)).map(|line| (line, turn(index))));
        }
        !interrupt::is_requested()
    })?;
    let facts = vec![format!("it failed {} of {runs} times in the same way", failed.len())];
    Ok(failed.pop().map(|(line, turn)| Verified { line, turn, facts }))
}

fn conclude(case: &Case, scenario: String, verified: Verified, child: &ChildRun, terminal: &mut Terminal) -> Shrunk {
    let Verified { line, turn, facts } = verified;
    terminal.print_result(&wrap("       ", &words_of(&facts.join("; ")), " ", 100).join("\n"));
    if let Some(diagnosis) = &line.diagnosis {
        terminal.print_result(&format!("\n{}\n", diagnosis.text(terminal.style(false))));
    }
    let folder = format!("{}/{}", case.plan.name, folder::run_name(child.seed, turn, &[], child.plant.as_deref()));
    terminal.print_result(&format!(
        "page   {}\nrepro  {}",
        child.out.join(&folder).join("report.html").display(),
        line.command
    ));
    let faults = case.plan.faults.len();
    let brokers = case.plan.cluster.brokers;
    let size = format!("faults {faults}, brokers {brokers}, phases {}", duration(case::length(&case.plan)));
    Shrunk { scenario, size, command: line.command, folder, diagnosis: line.diagnosis }
}
