//! Ends a sweep or a merge: groups the failures, shrinks them, writes all files and prints the summary.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use collections::StableSort;
use local_machine::exit::{BUG, INTERRUPTED, OUT_OF_TIME};
use local_machine::{folder, interrupt, lock};
use pages::page;
use report::document::{Block, Document};
use report::layout::paragraph;
use seed_search::nightly::past_sweeps::NightlySweep;
use seed_search::nightly::show::{nightly_verdict_line, nightly_verdict_word};
use seed_search::shrink::Shrunk;
use seed_search::sweep::canary::Canary;
use seed_search::sweep::engine::Ending;
use seed_search::sweep::groups::Member;
use seed_search::sweep::overview::Overview;
use seed_search::sweep::part::Part;
use seed_search::sweep::table;
use seed_search::sweep::totals::{SweepCost, Totals, verdict_line};
use serde_json::{Value, json};

use super::plots;
use super::screen::SweepResult;
use crate::shared::nightly::NightlyFiles;
use crate::shared::subject::SubjectArguments;
use crate::shared::terminal::Terminal;
use crate::shrinking::{self, ShrinkArguments};

/// At most this many failures of a nightly sweep are shrunk, so that a build with many failures still gets its report.
const SHRUNK_MAX: usize = 20;

/// The file with the full tables.
const SUMMARY: &str = "summary.txt";

/// The options for reporting on a finished sweep.
pub struct Conclusion<'a> {
    /// The folder for reports.
    pub out: &'a Path,
    /// The CPU time for shrinking each group of failures. `None` if nothing is shrunk.
    pub shrink: Option<Duration>,
    pub jobs: Option<usize>,
    pub verbose: bool,
    /// If this is set, known failures and suspects do not fail the sweep.
    pub night: Option<&'a NightlyFiles>,
}

/// Creates the folders of a sweep, locks its tables and its page against other commands, and removes the earlier
/// verdict. Each shard has its own files.
pub(crate) fn claim_files(out: &Path, parts: &[Part]) -> io::Result<()> {
    for part in parts {
        folder::prepare(out, &part.head.scenario, None)?;
        lock::claim(&part.path(out, "sweep.jsonl"))?;
    }
    lock::claim(&page_path(out, parts, "report.html"))?;
    folder::remove_verdict(|name| page_path(out, parts, name));
    Ok(())
}

/// The path of a file about the whole sweep, such as `report.html`. It is in the scenario's folder if there is one
/// scenario, and otherwise directly in `out`.
fn page_path(out: &Path, parts: &[Part], plain: &str) -> PathBuf {
    let head = &parts[0].head;
    let place = if parts.len() == 1 { out.join(&head.scenario) } else { out.to_owned() };
    let is_one_sweep = parts.iter().all(|part| part.head.order.options() == head.order.options());
    if is_one_sweep { place.join(head.order.file_name(plain)) } else { place.join(plain) }
}

impl Conclusion<'_> {
    /// Writes and prints the report of a sweep, and returns the exit code. The records of each part must be sorted.
    pub fn publish(&self, parts: &[Part], ending: &Ending, terminal: &mut Terminal) -> u8 {
        let totals = Totals::of(parts);
        let mut overview = Overview::of(parts);
        let lacks_parts = !ending.absent.is_empty();
        let mut nightly =
            self.night.map(|files| NightlySweep::of(&files.policy, parts, lacks_parts, files.trend.clone()));

        // Write the files of each scenario, and shrink the failures. Errors are collected, so that the answer is still
        // printed.
        let mut errors = Vec::new();
        let mut plots = Vec::new();
        for part in parts {
            match plots::write(self.out, part) {
                Ok(paths) => plots.extend(paths),
                Err(error) => errors.push(error),
            }
            errors.extend(table::finish(self.out, part, &overview.groups, &ending.absent, nightly.as_ref()).err());
        }

        if let Some(nightly) = &mut nightly {
            errors.extend(nightly.trend.save().err());
            self.shrink_failures(nightly, &mut errors, terminal);
        } else {
            for (group, shrunk) in overview.groups.iter().zip(&mut overview.shrunk) {
                if group.is_checked() {
                    *shrunk = self.shrink_run(group.simplest(), &mut errors, terminal);
                }
            }
        }

        // A sweep without failures is inconclusive if it made no run, or if the canary's injected bug went unnoticed.
        let worst = nightly.as_ref().map_or(totals.worst(), NightlySweep::worst);
        let proves_nothing = totals.done() == 0 || overview.canary().is_some_and(Canary::is_silent);
        let code = match ending.exit_code(worst) {
            code if proves_nothing && worst == 0 && code != INTERRUPTED => 4,
            0 if nightly.as_ref().is_some_and(|nightly| !nightly.is_whole) => OUT_OF_TIME,
            code => code,
        };
        let shown = if worst == 0 { code } else { worst };

        // Write the page and the full text report.
        let mut data =
            overview.json(nightly_verdict_word(shown, nightly.as_ref()), if parts.len() == 1 { "../" } else { "" });
        data["checks"] = totals.checks.json();
        if let Some(nightly) = &nightly {
            data["night"] = nightly.json();
        }
        let failures = |out: &Path, all: bool| {
            let lines = nightly.as_ref().map_or_else(|| overview.lines(out, all), |nightly| nightly.lines(out, all));
            [lines, overview.notes()].concat()
        };
        let page = self.write_page(parts, &failures(Path::new(""), true), &data);
        let page = page.map_err(|error| errors.push(error)).ok();
        let tables = |out: &Path, all: bool| {
            let mode = Part::whose(parts).map(|mode| vec![paragraph("  mode     ", &mode)]);
            let with_suspects = nightly.iter().filter(|nightly| nightly.has_suspects);
            let first = with_suspects.map(|nightly| format!("the night is {}", nightly.headline())).collect();
            [first, totals.verdicts(), mode.unwrap_or_default(), failures(out, all), totals.details(all)].concat()
        };
        let summary =
            format!("{}\n{}\n", tables(Path::new(""), true).join("\n"), nightly_verdict_line(shown, nightly.as_ref()));
        errors.extend(folder::save_as(&page_path(self.out, parts, SUMMARY), SUMMARY, summary.as_bytes()).err());

        for error in &errors {
            terminal.error(&format!("error: {error}"));
        }
        let code = if errors.is_empty() || code == INTERRUPTED { code } else { BUG };
        let shown = if code == BUG { BUG } else { shown };

        let mut lines = tables(self.out, self.verbose);
        let nightly = nightly.as_ref();
        lines.extend(ending.cost.as_ref().map(SweepCost::line));
        lines.push(match nightly {
            Some(it) => format!("{}   the night is {}", nightly_verdict_line(shown, nightly), it.headline()),
            None => verdict_line(shown),
        });
        lines.extend(ending.notes.iter().chain(&ending.absent).cloned());
        lines.extend(self.table_lines(parts));

        let result =
            SweepResult { parts, totals: &totals, overview: &overview, nightly, ending, code: shown, out: self.out };
        let mut document = result.document();
        document.add(Block::lines(lines.join("\n")).only_in_report());
        document.add_list("plot", plots.iter().map(|plot| Block::command("plot", plot.display()).everywhere()));
        document.add_all(page.iter().map(|page| Block::command("page", page.display()).everywhere()));
        self.add_commands(&mut document, &overview, nightly);

        let text = terminal.render(&document, self.verbose, 0);
        // A reader that has taken the first line may close the pipe.
        for piece in text.splitn(2, '\n') {
            terminal.print_result(piece);
        }

        for group in data["groups"].as_array().expect("an overview has a list of groups") {
            terminal.event("group", group.clone());
        }
        for failure in data["night"]["alarms"].as_array().into_iter().flatten() {
            terminal.event("alarm", failure.clone());
        }

        let runs = totals.done();
        let not_passed = totals.not_passed();
        let page = page.map(|page| page.display().to_string());
        let mut end = json!({ "verdict": data["verdict"], "exit_code": code, "runs": runs, "not_passed": not_passed, "page": page });
        if let Some(nightly) = nightly {
            end["night"] = nightly.colour().into();
        }
        terminal.event("finished", end);
        code
    }

    fn table_lines(&self, parts: &[Part]) -> [String; 2] {
        let name = |plain: &str| parts[0].head.order.file_name(plain);
        let others = if parts.len() > 1 { format!("; the same for {} more", parts.len() - 1) } else { String::new() };
        [
            format!("table  {}", parts[0].path(self.out, "sweep.csv").display()),
            format!("       and beside it {} and {}{others}", name("sweep.json"), name("junit.xml")),
        ]
    }

    /// Adds the lines `next` and `again`.
    fn add_commands(&self, document: &mut Document, overview: &Overview<'_>, nightly: Option<&NightlySweep<'_>>) {
        if let Some(next) = nightly.map_or_else(|| overview.next(self.out), |nightly| nightly.next(self.out)) {
            document.add(Block::command("next", next).everywhere());
        }

        let commands = overview.commands(self.night.map_or("", |files| &files.options));
        let lines = Vec::from_iter(commands.into_iter().map(|command| Block::command("again", command).everywhere()));
        document.add_list("command", lines);
    }

    /// Shrinks one run of each failure and suspect of a nightly sweep. The first failure of each cause has priority.
    fn shrink_failures(&self, nightly: &mut NightlySweep<'_>, errors: &mut Vec<io::Error>, terminal: &mut Terminal) {
        let failures = &mut nightly.alarms;
        let mut order: Vec<usize> =
            (0..failures.len()).filter(|index| failures[*index].to_shrink().is_some()).collect();
        order.stable_sort_by_key(|&index| {
            index > 0 && failures[index].cause > 0 && failures[index - 1].cause == failures[index].cause
        });
        if self.shrink.is_some() && order.len() > SHRUNK_MAX {
            terminal.error(&format!("note: only {SHRUNK_MAX} of {} failures will be shrunk", order.len()));
        }
        for index in order.into_iter().take(SHRUNK_MAX) {
            failures[index].shrunk = failures[index].to_shrink().and_then(|run| self.shrink_run(run, errors, terminal));
        }
    }

    fn shrink_run(&self, run: Member<'_>, errors: &mut Vec<io::Error>, terminal: &mut Terminal) -> Option<Shrunk> {
        let budget = self.shrink?;
        if interrupt::is_requested() {
            return None;
        }
        let sets = run.broker_sets();
        let subject = SubjectArguments { run: self.out.join(run.folder()), sets, ..SubjectArguments::default() };
        let arguments =
            ShrinkArguments { subject, budget, jobs: self.jobs, verbose: self.verbose, ..ShrinkArguments::default() };
        let shrunk = shrinking::smallest(&arguments, terminal);
        if !terminal.is_brief(self.verbose) {
            terminal.print_result("");
        }
        shrunk.map_err(|error| errors.push(error)).ok().flatten()
    }

    /// Writes `report.json` and `report.html`.
    fn write_page(&self, parts: &[Part], summary: &[String], data: &Value) -> io::Result<PathBuf> {
        let html = page::of_sweep(data, &summary.join("\n"));
        for (plain, text) in [("report.json", format!("{data}\n")), ("report.html", html)] {
            folder::save_as(&page_path(self.out, parts, plain), plain, text.as_bytes())?;
        }
        Ok(page_path(self.out, parts, "report.html"))
    }
}
