//! Makes the calm runs: runs without faults, which show what a program needs and does.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use local_machine::{folder, interrupt};
use protocol::run_time::SECOND;
use report::{Activity, ProcessExit, ProgramRow, Verdict};
use scenario::{Copies, Life, Program, Scenario, toml_key};
use seed_search::sweep::record::Record;

use super::description::{self, Description};
use super::effects;
use crate::arguments::test::TestArguments;
use crate::program_run::one::{Test, TestRun};
use crate::shared::error::CommandError;
use crate::shared::named_brokers;
use crate::shared::terminal::Terminal;
use crate::test::prepare::prepare;

/// The maximum number of calm runs. Each may reveal one more topic that the program needs.
const RUNS_MAX: usize = 4;
/// How long a calm run observes the program after it has begun to work, in nanoseconds.
const OBSERVATION_NS: u64 = 4 * SECOND;
/// Prefixes of `--set` options that are held back during the calm runs, because they refer to what those runs detect.
const DEFERRED_SETS: [&str; 4] = ["program.app.promise", "program.app.filters", "program.app.copies", "load.input"];

/// The result of the calm runs of a program that works without faults.
pub struct Calm {
    /// The scenario file that describes the program.
    pub file: PathBuf,
    /// The scenario of that file, with the `--set` options applied.
    pub scenario: Scenario,
    pub activity: Activity,
    /// The time from the program's start until it began to work.
    pub warmup: Duration,
    /// What each program of the scenario did.
    pub programs: Vec<ProgramRow>,
    pub record: Record,
    /// Why the test cannot pass, even if every case does.
    pub missing_effect: Option<String>,
}

impl Calm {
    pub(crate) fn is_in_simulated_time(&self) -> bool {
        self.record.line.as_ref().and_then(|line| line.clock.as_ref()).is_some_and(|clock| clock.is_simulated)
    }

    pub fn program(&self) -> &Program {
        tested_program(&self.scenario)
    }
}

fn tested_program(scenario: &Scenario) -> &Program {
    scenario.programs.iter().find(|program| program.life == Life::Service).expect("cases need such a program")
}

/// Writes the scenario of one run to a file, with all `--set` options applied, and returns the path.
pub fn save(out: &Path, scenario: &Scenario) -> io::Result<PathBuf> {
    let file = out.join(format!("scenarios/{}.toml", scenario.name));
    let head = "# Made by `simctl test`, which replaces this file. Copy it before you change it.";
    folder::save(&file, format!("{head}\n{}", scenario.resolved()).as_bytes()).map(|()| file)
}

/// Makes one calm run of a program that a file describes. If the file does not declare `copies`, the run may detect
/// them.
pub fn watch(test: &Test<'_>, terminal: &mut Terminal) -> Result<Calm, CommandError> {
    let tested = run(test, terminal)?;
    let found = description::copies(&activity(test, &tested));
    let name = &tested_program(&test.scenario).name.value;
    let mut arguments = test.arguments.clone();
    if let Some(copies) = activity(test, &tested).copies {
        terminal.print_result(&format!(
            "detected these settings, and added them to [program.{name}] for this test:\n  {}",
            found.join("\n  ")
        ));
        arguments.sets.extend(found.iter().map(|line| format!("program.{name}.{line}")));
        for topic in copies.also_to.iter().chain([&copies.to]) {
            if topic != Copies::ANY_TOPIC && test.scenario.topic(topic).is_none() {
                arguments.sets.push(format!("topics.{}={{}}", toml_key(topic)));
            }
        }
    }
    conclude(&prepare(&arguments, test.file, terminal)?, tested, terminal)
}

/// Repeats calm runs until the scenario has all topics that the program needs, and writes that scenario to `app.toml`.
pub fn describe(arguments: &TestArguments, terminal: &mut Terminal) -> Result<Calm, CommandError> {
    let draft = arguments.out.join("scenarios/app.toml");
    let file = arguments.out.join("app.toml");
    // The draft is a copy of the last generated file. If `app.toml` differs, the user has edited it, and it is kept.
    let is_changed = file.exists() && folder::read(&file).ok() != folder::read(&draft).ok();

    let mut at_first = arguments.clone();
    at_first.sets.retain(|set| !DEFERRED_SETS.iter().any(|key| set.starts_with(key)));
    let write = |description: &Description| {
        folder::save(&draft, description.text().as_bytes())?;
        if is_changed { Ok(()) } else { folder::save(&file, description.text().as_bytes()) }
    };

    if is_changed {
        terminal
            .error(&format!("{0} was changed and is not used; to use it: simctl test {0} -- COMMAND", file.display()));
    }
    let used = if is_changed { &draft } else { &file };
    let mut description = Description::new(&arguments.sets);
    write(&description)?;

    // The `--verify` command may wait for topics that are not known yet, so the first run leaves it out.
    let mut verify = at_first.commands.verify.take();
    let mut number = 0;
    loop {
        number += 1;
        let test = prepare(&at_first, used, terminal)?;
        let tested = run(&test, terminal)?;
        let needs_more = description.learn(&activity(&test, &tested), &tested.played.result.measurements.windows);

        write(&description)?;
        if verify.is_some() && !interrupt::is_requested() {
            at_first.commands.verify = verify.take();
        } else if !needs_more || number == RUNS_MAX || interrupt::is_requested() {
            let has_passed = tested.played.result.verdict() == Verdict::Pass;
            let test = prepare(if has_passed { arguments } else { &at_first }, used, terminal)?;
            return conclude(&test, tested, terminal);
        }
        if !terminal.is_brief(arguments.verbose) {
            terminal.error("running again, with the topics and records that the program turned out to need");
        }
    }
}

/// Runs the test's scenario without its faults and fault cases.
fn run(test: &Test<'_>, terminal: &mut Terminal) -> io::Result<TestRun> {
    let mut scenario = test.scenario.clone();
    "calm".clone_into(&mut scenario.name);
    "Nothing goes wrong".clone_into(&mut scenario.about);
    scenario.faults.clear();
    scenario.chaos = None;
    for phase in &mut scenario.phases {
        if phase.pacing.cases.take().is_some() {
            phase.length = OBSERVATION_NS;
        }
    }
    let file = &save(&test.arguments.out, &scenario)?;
    let arguments = &TestArguments { sets: named_brokers::sets_of(&scenario), ..test.arguments.clone() };
    Test { arguments, file, scenario, commands: test.commands.clone() }.run(terminal)
}

fn activity(test: &Test<'_>, tested: &TestRun) -> Activity {
    let name = &tested_program(&test.scenario).name.value;
    let row = tested.played.result.findings.programs.iter().find(|row| row.name == *name);
    row.map(|row| row.activity.clone()).unwrap_or_default()
}

/// The exit of a `--prepare` step that failed, if any.
fn failed_preparation<'a>(scenario: &Scenario, rows: &'a [ProgramRow]) -> Option<&'a ProcessExit> {
    let prepares =
        |row: &&ProgramRow| scenario.programs.iter().any(|it| it.life == Life::AtStart && it.name.value == row.name);
    rows.iter().filter(prepares).flat_map(|row| &row.activity.exits).find(|exit| !exit.is_success)
}

/// Evaluates the last calm run. If the program does not work without faults, prints the run and the reason, and fails.
fn conclude(test: &Test<'_>, tested: TestRun, terminal: &mut Terminal) -> Result<Calm, CommandError> {
    let activity = activity(test, &tested);
    let result = &tested.played.result;
    let edit = format!("edit {0} and run: simctl test {0} -- COMMAND", test.file.display());
    let advise = |problem: &str, condition: &str| format!("the program {problem}.\nIf it {condition},\n{edit}");
    let needs_setup = "needs other topics, records or environment variables";
    let is_inconclusive = result.verdict() == Verdict::Inconclusive;

    let why = if interrupt::is_requested() {
        "the run was interrupted".to_owned()
    } else if let Some(exit) = failed_preparation(&test.scenario, &result.findings.programs) {
        let lines = exit.last_lines.lines().map(|line| format!("\n  {}", line.escape_debug()));
        format!("{} {} before the program began{}", exit.host, exit.how, String::from_iter(lines))
    } else if activity.requests == 0 {
        format!("the program sent no request. If it needs other variables or more time,\n{edit}")
    } else if activity.exits.iter().any(|exit| !exit.is_success) {
        advise("fails even without faults", needs_setup)
    } else if activity.writes.is_empty() && activity.reads.iter().all(|read| read.records == 0) {
        advise("neither writes nor reads", needs_setup)
    } else if is_inconclusive && activity.writes.is_empty() && activity.last_commit_ns.is_none() {
        advise(
            "reads, but neither writes nor commits",
            "stores its own offsets, subscribes by pattern, or needs other records",
        )
    } else if is_inconclusive
        && let Some(row) = result.findings.programs.iter().find(|row| !row.activity.reads.is_empty())
    {
        let advice = effects::sample_advice(&tested, row, "\n");
        format!("the program could not be checked.\n{advice}\nTo change the test, {edit}")
    } else if result.verdict() != Verdict::Pass {
        advise("does not pass a run without faults, which ends with SIGTERM", "gives weaker guarantees")
    } else {
        let warmup = Duration::from_nanos(result.measurements.windows.get(1).map_or(0, |window| window.end_ns));
        let scenario = test.scenario.clone();
        let programs = result.findings.programs.clone();
        let file = test.file.to_owned();
        let missing_effect = effects::missing(&scenario, &tested);
        return Ok(Calm { file, scenario, activity, warmup, programs, missing_effect, record: tested.record });
    };
    let code = tested.print(test.arguments, terminal);
    terminal.print_result(&format!("\nno fault was tried: {why}"));
    Err(CommandError::Reported(if code == 0 { Verdict::Inconclusive.exit_code() } else { code }))
}
