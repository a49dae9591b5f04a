//! `simctl explain`: shows why a run failed, or prints a scenario with all defaults or the plan that a seed makes of
//! it.

use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use explain::diagnosis::Diagnosis;
use explain::played::for_report;
use explain::waits;
use local_machine::folder;
use report::{ReadError, columns, command_options, command_places, shell_word, words_of, wrap};
use scenario::{Plan, Scenario};

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::values::{instant, set};
use crate::shared::error::CommandError;
use crate::shared::load::load_any;
use crate::shared::reading::read_all;
use crate::shared::run_report;
use crate::shared::subject::{Subject, SubjectArguments, is_run};
use crate::shared::terminal::Terminal;

/// `simctl explain`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl explain results/runs/swarm/7                        why this run failed, step by step
  simctl explain results/runs/swarm/7 --around 20s --node b2 also what b2 did at that time
  simctl explain scenarios/swarm.toml --seed 7               the cluster and its faults
  simctl explain scenarios/swarm.toml --seed 7 -o plan.toml  the same as a file, to change and run
  simctl run plan.toml --seed 7                              the same run as with swarm.toml
  simctl explain scenarios/leader-failover.toml              every value, with the defaults")]
pub struct ExplainArguments {
    /// A scenario file, a name from `simctl list`, or a run's folder or token
    #[arg(value_name = "FILE|RUN")]
    pub file: PathBuf,
    /// Print the cluster and faults that this seed generates
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Override a Kafka property on all nodes, or a scenario key
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// Write to this file instead of standard output
    #[arg(short, long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// For a run: also show the events within 250 ms of this time
    #[arg(long, value_name = "TIME", value_parser = instant, conflicts_with = "out")]
    pub around: Option<u64>,
    /// Show only the events of these hosts
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', requires = "around")]
    pub node: Vec<String>,
}

impl ExplainArguments {
    /// The run that the arguments name.
    pub fn subject(&self) -> SubjectArguments {
        SubjectArguments { run: self.file.clone(), seed: self.seed, sets: self.sets.clone(), ..Default::default() }
    }
}

/// Runs the command without `--around`. With that option, the command is a replay.
pub fn explain(arguments: &ExplainArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let file = arguments.file.as_path();
    if is_run(file) {
        return of_run(arguments, terminal);
    }
    let reading = read_all(load_any, std::slice::from_ref(&arguments.file), &arguments.sets, terminal)?.remove(0);
    let scenario = &reading.scenario;
    let text = match arguments.seed {
        Some(seed) => {
            let plan = scenario.plan(seed);
            head(scenario, &plan, seed, arguments) + "\n" + &plan.scenario.resolved()
        }
        None => {
            if scenario.is_drawn() {
                terminal.error(&format!(
                    "note: {} has random parts; `simctl explain {} --seed 7` shows what seed 7 generates",
                    scenario.name,
                    file.display()
                ));
            }
            format!("# {} with every default spelt out.\n\n{}", file.display(), scenario.resolved())
        }
    };
    let Some(out) = &arguments.out else {
        terminal.print(text.trim_end())?;
        return Ok(0);
    };
    write(out, file, &text)?;
    let seed = arguments.seed.map_or(String::new(), |seed| format!(" --seed {seed}"));
    let run = command(scenario, &format!("{}{seed}", out.display()));
    terminal.print(&format!("wrote {}; to run it: {run}", out.display()))?;
    Ok(0)
}

/// Explains a stored run. A run's folder already contains the explanation, whereas a token requires repeating the run.
fn of_run(arguments: &ExplainArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let ExplainArguments { file, out, .. } = arguments;
    if out.is_some() {
        return Err(CommandError::usage(
            "--out needs a scenario, not a run; the run's plan is already in its scenario.resolved.toml",
        ));
    }
    let style = terminal.style(false);
    let (diagnosis, summary) = if file.is_dir() {
        let diagnosis = read_diagnosis(&file.join("failure.json")).map_err(CommandError::usage)?;
        (diagnosis, folder::read(&file.join("summary.txt")).map_err(CommandError::usage)?)
    } else {
        let subject = Subject::find_for_rerun(&arguments.subject(), false).map_err(CommandError::usage)?;
        let mut played = subject.play(for_report(&subject.plan)).map_err(CommandError::usage)?;
        if let Some(why) = subject.describe_trace_mismatch(&played) {
            return Err(CommandError::usage(why));
        }
        waits::name_in_result(&mut played);
        (Diagnosis::of(&mut played), run_report::summary(&played.result, None, style, false))
    };
    let run = shell_word(&file.display().to_string());
    let text = match diagnosis {
        Some(diagnosis) => diagnosis.text(style) + &diagnosis.next(&run),
        None => format!("{summary}next   simctl why {run}"),
    };
    terminal.print(&text)?;
    Ok(0)
}

/// Reads a `failure.json`. Only a run with a violation or a crash has that file.
fn read_diagnosis(file: &Path) -> io::Result<Option<Diagnosis>> {
    if !file.exists() {
        return Ok(None);
    }
    let text = folder::read(file).map_err(io::Error::other)?;
    let diagnosis = serde_json::from_str(text.trim_start_matches('\u{feff}'));
    diagnosis.map(Some).map_err(|cause| io::Error::other(ReadError::Damaged { file: file.to_owned(), cause }))
}

/// The command that runs a scenario with these arguments.
fn command(scenario: &Scenario, words: &str) -> String {
    command_places(scenario).map_or(format!("simctl run {words}"), |places| format!("simctl test {words}{places}"))
}

/// The comment lines at the top of a generated plan.
fn head(scenario: &Scenario, plan: &Plan, seed: u64, arguments: &ExplainArguments) -> String {
    let file = arguments.file.display();
    let own = arguments.out.as_ref().map_or("PLAN.toml".to_owned(), |out| out.display().to_string());
    let sets = command_options(&arguments.sets, None);
    let [first, again] =
        [format!("{file} --seed {seed}{sets}"), format!("{own} --seed {seed}")].map(|it| command(scenario, &it));
    let same = if scenario.programs.is_empty() { "the trace is" } else { "the faults are" };
    let mut text = format!("# The plan of seed {seed}: what `{first}` carries out.\n");
    text.push_str(&format!("# Run it with the same seed and {same} the same: {again}\n"));
    if !scenario.is_drawn() {
        text.push_str("# The scenario has no random parts. Only the run itself uses the seed.\n");
        return text;
    }
    if let Some(chaos) = &scenario.chaos {
        let names = |words: &[scenario::FaultKind]| {
            let list: Vec<&str> = words.iter().map(|word| word.word()).collect();
            if list.is_empty() { "nothing".to_owned() } else { list.join(", ") }
        };
        text.push_str("#\n");
        text.push_str(&wrapped("injects", &names(&plan.taken)));
        text.push_str(&wrapped("left out", &names(&plan.left_out)));
        let pace = format!("{}, multiplied by {}.{:03}", chaos.every, plan.pace / 1_000, plan.pace % 1_000);
        text.push_str(&wrapped("every", &pace));
    }
    if !plan.drawn.is_empty() {
        text.push_str("#\n");
        let rows = Vec::from_iter(plan.drawn.iter().map(|(place, value)| vec![place.clone(), value.clone()]));
        text.extend(columns::align(&rows, " = ", 0..0).iter().map(|line| format!("#   {line}\n")));
    }
    if scenario.chaos.is_some() {
        text.push_str(&format!(
            "#\n# A `within_budget` fault is skipped if `keep = \"{}\"` or `max_concurrent` forbids it when it \
             is\n# due, or if it would have no effect. Targets such as `controller` are also resolved at that \
             time.\n",
            plan.scenario.expect.keep
        ));
    }
    text
}

/// A list after its name, in lines of at most 100 columns.
fn wrapped(name: &str, list: &str) -> String {
    let lines = wrap(&format!("   {name:<9} "), &words_of(list), " ", 99);
    lines.into_iter().map(|line| format!("#{line}\n")).collect()
}

/// Writes a plan, but refuses to replace the scenario from which it was made.
#[expect(clippy::disallowed_methods, reason = "the command line writes its own files")]
fn write(out: &Path, file: &Path, text: &str) -> Result<(), CommandError> {
    let failure = format!("cannot write the plan to {}", out.display());
    if let (Ok(out), Ok(file)) = (out.canonicalize(), file.canonicalize())
        && out == file
    {
        return Err(CommandError::Usage(format!("{failure}: that would overwrite the scenario itself")));
    }
    let written = local_machine::lock::claim_file(out).and_then(|()| std::fs::write(out, text));
    written.map_err(|cause| CommandError::unwritable(format!("{failure}: {cause}"), &cause))
}
