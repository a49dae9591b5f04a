//! `simctl test` without a scenario: watches a program on a calm cluster, then tries the fault cases that fit.

mod activity;
mod fault_cases;

use std::io;
use std::path::PathBuf;

use computer::exit::{INTERRUPTED, USAGE};
use computer::{folder, interrupt, pool};
use gateway::ADDRESS_IN_USE;
use report::{Verdict, command_options, shell_word};
use search::child::{ChildRun, Report};
use search::sweep::export::junit;
use search::sweep::record::{self, Record};
use search::sweep::totals::{verdict_line, worse};
use search::sweep::verdict::SweepVerdict;

use super::arguments::TestArguments;
use super::prepare::{child, prepare};
use crate::shared::commands::APP;
use crate::shared::terminal::Terminal;
use activity::ProgramActivity;
use fault_cases::FaultCase;

/// A calm run may show what the program lacks, and the next one that it lacks something else.
const CALM_RUNS_MAX: usize = 4;
const CALM_SECONDS: u64 = 4;

/// Runs the command.
pub fn run(arguments: &TestArguments, terminal: &mut Terminal) -> io::Result<u8> {
    if arguments.commands.command.is_empty() {
        return Ok(terminal.refuse("without a scenario, the program to watch follows `--`"));
    }
    interrupt::listen();
    if let Err(error) = folder::prepare(&arguments.out, "scenarios", None) {
        return Ok(terminal.refuse(&format!("cannot write reports to {}: {error}", arguments.out.display())));
    }
    let (program, calm) = match watch(arguments, terminal)? {
        Watched::Works { program, record } => (program, *record),
        Watched::Fails { code } => return Ok(code),
    };
    terminal.print_result(&program.sentences().iter().map(|it| format!("{APP} {it}\n")).collect::<String>());
    let mut trials = Vec::new();
    for case in fault_cases::fitting(&program) {
        let file = save(arguments, case.name, &case.scenario(&program))?;
        let Some(test) = prepare(arguments, &file, terminal) else { return Ok(USAGE) };
        // A run that passes replaces the folder of an earlier one that has failed.
        trials.push(Trial { case, child: ChildRun { report: Report::Always, ..child(&test) } });
    }
    // A check at the end looks at something that all runs would share.
    let at_once = pool::sleeping_jobs(arguments.jobs.or(arguments.commands.verify.as_ref().map(|_| 1)));
    terminal.print_result(&format!("\n{} misfortunes, {} at a time", trials.len(), at_once.min(trials.len())));
    let mut runs = vec![("calm", calm)];
    let again = try_all(trials.iter().collect(), at_once, &mut runs, terminal)?;
    if !again.is_empty() {
        terminal.print_result(&format!("{} gave no verdict beside other runs, so each runs again alone", again.len()));
        try_all(again, 1, &mut runs, terminal)?;
    }
    conclude(arguments, &program, &runs, terminal)
}

fn save(arguments: &TestArguments, name: &str, text: &str) -> io::Result<PathBuf> {
    let file = arguments.out.join(format!("scenarios/{name}.toml"));
    folder::save(&file, text.as_bytes()).map(|()| file)
}

/// How the calm runs have ended.
enum Watched {
    Works {
        program: Box<ProgramActivity>,
        record: Box<Record>,
    },
    /// No fault can be tried. The command ends with this code.
    Fails {
        code: u8,
    },
}

/// Makes calm runs until the program has what it needs.
fn watch(arguments: &TestArguments, terminal: &mut Terminal) -> io::Result<Watched> {
    let mut program = ProgramActivity::default();
    let mut runs = 0;
    loop {
        let file = save(arguments, "calm", &program.scenario("calm", "Nothing goes wrong", 1, &[], CALM_SECONDS))?;
        let Some(test) = prepare(arguments, &file, terminal) else { return Ok(Watched::Fails { code: USAGE }) };
        let tested = test.run(terminal)?;
        let result = &tested.played.result;
        let row = result.programs.iter().find(|row| row.name == APP);
        runs += 1;
        let needs_more = program.add(row.map(|row| row.activity.clone()).unwrap_or_default());
        if needs_more && runs < CALM_RUNS_MAX && !interrupt::is_requested() {
            continue;
        }
        let has_crashed = program.activity.exits.iter().any(|exit| !exit.is_success);
        let has_worked = !program.activity.writes.is_empty() || !program.activity.reads.is_empty();
        if result.verdict == Verdict::Pass && has_worked && !has_crashed && !interrupt::is_requested() {
            return Ok(Watched::Works { program: Box::new(program), record: Box::new(tested.record) });
        }
        let code = tested.print(arguments, terminal);
        let why = if has_crashed {
            "it ends with an error"
        } else if has_worked {
            "it does not pass"
        } else {
            "it neither writes nor reads"
        };
        terminal.print_result(&format!(
            "\nno fault was tried: {why} on a calm cluster.\nIf it needs other topics, records or variables, \
             copy {} and put them there.",
            file.display()
        ));
        return Ok(Watched::Fails { code: if code == 0 { Verdict::Inconclusive.exit_code() } else { code } });
    }
}

struct Trial {
    case: FaultCase,
    child: ChildRun,
}

/// Adds a run of each trial, and prints its line. Returns the trials that other runs may have disturbed instead.
fn try_all<'a>(
    trials: Vec<&'a Trial>,
    at_once: usize,
    runs: &mut Vec<(&'static str, Record)>,
    terminal: &mut Terminal,
) -> io::Result<Vec<&'a Trial>> {
    let mut again = Vec::new();
    let mut ended = 0;
    pool::run(trials.len(), at_once, &|index| record::run(&trials[index].child, false), &mut |result| {
        if let Some((index, Some(done))) = result {
            let FaultCase { name, about, instances, .. } = &trials[index].case;
            let record = done.record;
            ended += 1;
            let has_hit = record.line.as_ref().is_none_or(|line| line.faults.values().any(|hits| *hits > 0));
            let is_untried = !has_hit && record.verdict.exit_code() == 0;
            if (is_untried || record.verdict == SweepVerdict::Inconclusive) && at_once > 1 && !interrupt::is_requested()
            {
                again.push(trials[index]);
            } else if *instances > 1 && record.why.contains(ADDRESS_IN_USE) {
                terminal.print_result(&format!(
                    "  {:<12} {name:<19} It {ADDRESS_IN_USE}, so it cannot run twice",
                    "left out"
                ));
            } else if is_untried {
                terminal.print_result(&format!("  {:<12} {name:<19} Its fault met nothing", "left out"));
            } else {
                let end = match &*record.why {
                    "" => String::new(),
                    why => format!(": {why}"),
                };
                terminal.print_result(&format!("  {:<12} {name:<19} {about}{end}", record.verdict.shown()));
                runs.push((name, record));
            }
        }
        terminal.progress(&format!("  {ended} of {}", trials.len()));
        !interrupt::is_requested()
    })?;
    Ok(again)
}

/// Tells the first failure and how to go on, and returns the exit code.
fn conclude(
    arguments: &TestArguments,
    program: &ProgramActivity,
    runs: &[(&str, Record)],
    terminal: &mut Terminal,
) -> io::Result<u8> {
    let TestArguments { out, sets, .. } = arguments;
    let worst = runs.iter().map(|(_, record)| record.verdict.exit_code()).fold(0, worse);
    let code = if interrupt::is_requested() { INTERRUPTED } else { worst };
    let gaps = if code == INTERRUPTED { vec!["interrupted".to_owned()] } else { Vec::new() };
    let again = format!("simctl test{} -- COMMAND", command_options(sets, None));
    let cases = runs.iter().map(|(name, record)| ((*name).to_owned(), record));
    folder::save(&out.join("junit.xml"), &junit(APP, cases, &gaps, &again))?;
    let mut lines = vec![String::new()];
    if let Some((name, record)) = runs.iter().find(|(_, record)| worst > 0 && record.verdict.exit_code() == worst) {
        let diagnosis = record.line.as_ref().and_then(|line| line.diagnosis.as_ref());
        lines.extend(diagnosis.map(|diagnosis| diagnosis.text(terminal.style(false))));
        let run = out.join(name).join(folder::run_name(record.seed, None, sets, None));
        lines.push(format!("page   {}\nrepro  {}", run.join("report.html").display(), record.command));
    }
    let scenarios = shell_word(&out.join("scenarios").display().to_string());
    lines.push(format!(
        "files  {scenarios}/*.toml are these scenarios, to copy and change; {}",
        out.join("junit.xml").display()
    ));
    lines.extend(
        program
            .hints()
            .iter()
            .map(|(key, when)| format!("hint   more is judged with this in [program.app], {when}:\n       {key}")),
    );
    lines.push(verdict_line(code));
    terminal.print_result(&lines.join("\n"));
    Ok(code)
}
