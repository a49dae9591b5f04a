//! Reads the scenario files of a command, and reports the problems of all of them together.

use std::path::{Path, PathBuf};

use local_machine::exit::USAGE;
use scenario::{Problems, Reading, Rejection, Severity, Source};
use wording::counted;

use crate::shared::error::CommandError;
use crate::shared::terminal::Terminal;

/// The maximum number of lines of diagnostics that a command prints when it refuses a scenario.
const REFUSAL_LINES: usize = 26;

/// Reads every file and reports the problems of all of them. Fails if any file has an error.
pub fn read_all(
    load: fn(&Path, &[String]) -> Result<Reading, Box<Rejection>>,
    files: &[PathBuf],
    sets: &[String],
    terminal: &mut Terminal,
) -> Result<Vec<Reading>, CommandError> {
    let findings = Findings::read(load, files, sets);
    if findings.count(Severity::Error) == 0 {
        for (problems, source) in &findings.problems {
            terminal.warn(problems, source);
        }
        if !terminal.defers_warnings() {
            for omission in findings.readings.iter().flat_map(|reading| reading.scenario.omissions()) {
                terminal.error(&omission.sentence());
            }
        }
        return Ok(findings.readings);
    }

    if terminal.defers_warnings() {
        findings.print_first(REFUSAL_LINES, terminal);
    } else {
        for (problems, source) in &findings.problems {
            terminal.error(&problems.render(source, terminal.colour_err()));
        }
    }
    terminal.error(&findings.refusal());
    Err(CommandError::Reported(USAGE))
}

/// The valid scenarios among some files, and the problems of each file that has any.
#[derive(Default)]
pub struct Findings {
    pub readings: Vec<Reading>,
    problems: Vec<(Problems, Source)>,
}

impl Findings {
    pub fn read(
        load: fn(&Path, &[String]) -> Result<Reading, Box<Rejection>>,
        files: &[PathBuf],
        sets: &[String],
    ) -> Self {
        let mut findings = Self::default();
        for file in files {
            match load(file, sets) {
                Ok(reading) => {
                    findings.problems.push((reading.problems.clone(), reading.source.clone()));
                    findings.readings.push(reading);
                }
                Err(rejection) => findings.problems.push((rejection.problems, rejection.source)),
            }
        }
        findings.problems.retain(|(problems, _)| !problems.list.is_empty());
        findings
    }

    pub fn count(&self, severity: Severity) -> usize {
        let all = self.problems.iter().flat_map(|(problems, _)| &problems.list);
        all.filter(|problem| problem.severity == severity).count()
    }

    /// The last line of a command that refuses its scenarios.
    pub fn refusal(&self) -> String {
        let errors = counted(self.count(Severity::Error), "problem");
        format!("{errors}{}, nothing was run          exit {USAGE}", self.warning_clause(" and"))
    }

    /// The number of warnings after `introduction`, as in ` and 2 warnings`. Empty if there are no warnings.
    pub(crate) fn warning_clause(&self, introduction: &str) -> String {
        let count = self.count(Severity::Warning);
        if count == 0 { String::new() } else { format!("{introduction} {}", counted(count, "warning")) }
    }

    /// Prints the problems that fit into `max_lines`, errors first, and at least one.
    pub(crate) fn print_first(&self, max_lines: usize, terminal: &mut Terminal) {
        let mut remaining = self.count(Severity::Error) + self.count(Severity::Warning);
        let mut lines = 0;
        for severity in [Severity::Error, Severity::Warning] {
            for (problems, source) in &self.problems {
                for problem in problems.list.iter().filter(|problem| problem.severity == severity) {
                    let text = Problems { list: vec![problem.clone()] }.render(source, terminal.colour_err());
                    if lines > 0 && lines + text.lines().count() > max_lines {
                        terminal.error(&format!("and {remaining} more; add -v to see them"));
                        return;
                    }
                    terminal.error(&text);
                    lines += text.lines().count();
                    remaining -= 1;
                }
            }
        }
    }
}
