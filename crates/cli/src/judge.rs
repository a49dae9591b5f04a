//! `simctl judge`: the black-box checks on a history from a file.

use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use clap::Args;
use history::Run;
use history::file::{ReadError, read};
use report::document::Block;
use report::{CheckedHistory, count};
use user_files::input::{self, JOURNAL_MAX, Limited};

use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;

/// `simctl judge`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  simctl judge history.jsonl                            check a history that your clients recorded
  zcat history.jsonl.gz | simctl judge - --json         read standard input, and print JSON
  simctl run leader-failover --history history.jsonl    write the history of a simulated run

A history has one JSON object in each line; docs/reference/history.md describes them.
Exit codes: 0 passed, 1 an invariant was violated, 2 not a history, 4 inconclusive.")]
pub struct JudgeArguments {
    /// The history; `-` is standard input
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
    /// Print every check and every violation
    #[arg(short, long)]
    pub verbose: bool,
}

/// Runs the command.
pub fn judge(arguments: &JudgeArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let name = arguments.file.display().to_string();
    let run = open(&arguments.file).map_err(|error| match error {
        ReadError::Invalid { line, column, problem, .. } => {
            CommandError::Usage(format!("{name}:{line}:{column}: {problem}"))
        }
        error => CommandError::Usage(format!("cannot read {name}: {error}")),
    })?;
    let checked = CheckedHistory::of(history_checks::judge(&run));
    if arguments.json {
        terminal.print_result(&serde_json::to_string_pretty(&checked).map_err(io::Error::from)?);
    } else {
        let contents = contents(&run);
        let style = terminal.style(arguments.verbose);
        let mut document = checked.document(&format!("{name}: {contents}"), style);
        document.more = Some("-v prints every check and every violation".to_owned());
        document.add_to_report([Block::lines(format!("history    {contents}")), Block::gap()]);
        document.add_to_report(checked.full_report(&name, style));
        terminal.show(&document, arguments.verbose);
    }
    Ok(checked.verdict.exit_code())
}

fn open(path: &Path) -> Result<Run<'static>, ReadError> {
    if path == Path::new("-") {
        read(BufReader::new(Limited::new(io::stdin(), JOURNAL_MAX)))
    } else {
        read(BufReader::new(input::open(path, JOURNAL_MAX)?))
    }
}

/// Counts the entries of the history, so that its author can see whether anything is missing.
fn contents(run: &Run<'_>) -> String {
    let history = &run.history;
    let read_back = run.read_back.all().map(|(_, read)| read.records.len()).sum();
    let parts = [
        ("sends", history.sends.len()),
        ("reads", history.reads.len()),
        ("records read back", read_back),
        ("group member events", history.groups.len()),
        ("transactions", history.transactions.len()),
    ];
    let shown = parts.iter().enumerate().filter(|(index, (_, number))| *index < 3 || *number > 0);
    let shown: Vec<String> = shown.map(|(_, (what, number))| format!("{what} {}", count(*number as u64))).collect();
    shown.join(" · ")
}
