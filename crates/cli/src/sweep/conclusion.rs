//! Ends a sweep or a merge: groups the failures, shrinks them, writes all files and prints the summary.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use computer::exit::{BUG, INTERRUPTED};
use computer::{folder, interrupt};
use pages::page;
use report::{words_of, wrap};
use search::shrink::Shrunk;
use search::sweep::canary::Canary;
use search::sweep::engine::Ending;
use search::sweep::groups::Group;
use search::sweep::overview::Overview;
use search::sweep::part::Part;
use search::sweep::table;
use search::sweep::totals::{SweepCost, Totals, WIDTH, verdict_line, verdict_word};
use serde_json::{Value, json};

use crate::arguments::commands::CommandArguments;
use crate::shared::subject::SubjectArguments;
use crate::shared::terminal::Terminal;
use crate::shrink::{self, ShrinkArguments};

/// What to do with the runs.
pub struct Conclusion<'a> {
    /// The folder for reports.
    pub out: &'a Path,
    /// The CPU time for shrinking each group.
    pub shrink: Option<Duration>,
    pub jobs: Option<usize>,
    pub verbose: bool,
}

impl Conclusion<'_> {
    /// Reports on sorted parts, and returns the exit code.
    pub fn draw(&self, parts: &[Part], ending: &Ending, terminal: &mut Terminal) -> u8 {
        let totals = Totals::of(parts);
        let mut overview = Overview::of(parts);
        let mut errors = Vec::new();
        for part in parts {
            if let Err(error) = table::finish(self.out, part, &overview.groups, &ending.absent) {
                errors.push(error);
            }
        }
        for (group, shrunk) in overview.groups.iter().zip(&mut overview.shrunk) {
            match self.shrunk(group, terminal) {
                Ok(result) => *shrunk = result,
                Err(error) => errors.push(error),
            }
        }
        let proves_nothing = totals.done() == 0 || overview.canary().is_some_and(Canary::is_silent);
        let code = if proves_nothing && totals.worst() == 0 && ending.code != INTERRUPTED {
            4
        } else {
            ending.exit_code(&totals)
        };
        let shown = if totals.worst() == 0 { code } else { totals.worst() };
        let mut data = overview.json(verdict_word(shown), if parts.len() == 1 { "../" } else { "" });
        data["checks"] = totals.checks.json();
        let page = match self.write_page(parts, &overview, &data) {
            Ok(page) => Some(page),
            Err(error) => {
                errors.push(error);
                None
            }
        };
        for error in &errors {
            terminal.error(&format!("error: {error}"));
        }

        let mut lines = totals.verdicts();
        if let Some(whose) = Part::whose(parts) {
            lines.extend(wrap("  conduct  ", &words_of(&whose), " ", WIDTH));
        }
        lines.extend(overview.lines(self.out, self.verbose));
        lines.extend(totals.details(self.verbose));
        lines.extend(ending.cost.as_ref().map(SweepCost::line));
        lines.push(verdict_line(shown));
        lines.extend(ending.notes.iter().chain(&ending.absent).cloned());
        let name = |plain: &str| parts[0].head.order.file_name(plain);
        let others = if parts.len() > 1 { format!("; the same for {} more", parts.len() - 1) } else { String::new() };
        lines.push(format!("table  {}", parts[0].path(self.out, "sweep.csv").display()));
        lines.push(format!("       and beside it {} and {}{others}", name("sweep.json"), name("junit.xml")));
        lines.extend(page.as_ref().map(|page| format!("page   {}", page.display())));
        lines.extend(overview.next(self.out).map(|command| format!("next   {command}")));
        lines.extend(overview.commands().iter().map(|command| format!("again  {command}")));
        // A reader that has taken the first line may close the pipe.
        terminal.print_result(&lines[0]);
        terminal.print_result(&lines[1..].join("\n"));

        let code = if code == 0 && !errors.is_empty() { BUG } else { code };
        for group in data["groups"].as_array().expect("an overview has a list of groups") {
            terminal.event("group", group.clone());
        }
        let runs = totals.done();
        let not_passed = totals.not_passed();
        let page = page.map(|page| page.display().to_string());
        let end = json!({ "verdict": data["verdict"], "exit_code": code, "runs": runs, "not_passed": not_passed, "page": page });
        terminal.event("finished", end);
        code
    }

    fn shrunk(&self, group: &Group<'_>, terminal: &mut Terminal) -> io::Result<Option<Shrunk>> {
        let Some(budget) = self.shrink else { return Ok(None) };
        if !group.is_judged() || interrupt::is_requested() {
            return Ok(None);
        }
        let subject = SubjectArguments { run: self.out.join(group.simplest().folder()), ..SubjectArguments::default() };
        let shrunk = shrink::smallest(
            &ShrinkArguments { subject, output: None, budget, jobs: self.jobs, commands: CommandArguments::default() },
            terminal,
        )?;
        terminal.print_result("");
        Ok(shrunk.ok())
    }

    /// Writes `report.json` and `report.html`: beside the table if there is one table, and else above the tables.
    fn write_page(&self, parts: &[Part], overview: &Overview<'_>, data: &Value) -> io::Result<PathBuf> {
        let head = &parts[0].head;
        let place = if parts.len() == 1 { self.out.join(&head.scenario) } else { self.out.to_owned() };
        let is_one_sweep = parts.iter().all(|part| part.head.order.options() == head.order.options());
        let name = |plain: &str| if is_one_sweep { head.order.file_name(plain) } else { plain.to_owned() };
        let html = page::of_sweep(data, &overview.lines(Path::new(""), true).join("\n"));
        for (plain, text) in [("report.json", format!("{data}\n")), ("report.html", html)] {
            folder::save_as(&place.join(name(plain)), plain, text.as_bytes())?;
        }
        Ok(place.join(name("report.html")))
    }
}
