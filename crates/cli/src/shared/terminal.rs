//! Prints results to standard output, and problems and progress to standard error.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use local_machine::machine::Uptime;
use report::document::{Document, screen, text};
use report::{Style, columns};
use scenario::{Omission, Problems, Source};
use unicode_width::UnicodeWidthStr;

use crate::shared::warnings::DeferredWarnings;

/// Without a terminal, a command prints its first progress line after this time.
const FIRST_PROGRESS: Duration = Duration::from_secs(15);
/// Some CI systems cancel a job that has been silent for ten minutes.
const MAX_PROGRESS_INTERVAL: Duration = Duration::from_secs(8 * 60);
/// The output that a command printed before its screen shortens that screen by at most this many lines.
const MAX_RESERVED_LINES: usize = 5;

/// Standard output and standard error, with what was printed on them so far.
pub struct Terminal {
    colour_out: bool,
    colour_err: bool,
    /// Whether standard error is a terminal on which the progress line can be redrawn.
    is_live: bool,
    /// The width of the progress line that is currently shown, or 0.
    progress_width: usize,
    /// Whether a result was printed successfully.
    has_printed: bool,
    /// Whether standard output has refused a result, although its reader has not closed it.
    pub has_lost_result: bool,
    /// Whether standard output is reserved for JSON events. Text results then go to standard error.
    json_lines: bool,
    /// Whether `WAVETANK_VERBOSE` asks for the full tables.
    wants_full_output: bool,
    /// The lines on both outputs so far, without progress lines.
    printed_lines: usize,
    /// `None` if warnings about scenarios are printed at once.
    warnings: Option<DeferredWarnings>,
    /// The settings that were ignored in the command's scenario or added to it. The answer must mention them.
    pub omissions: Vec<Omission>,
    clock: Uptime,
    /// When the next plain progress line is due. `None` if progress is hidden.
    next_progress: Option<Duration>,
}

impl Terminal {
    /// The outputs of this process. There are no colours if `NO_COLOR` is set or the output is not a terminal.
    pub fn new() -> Self {
        let colours = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
        Self {
            colour_out: colours && !is_dumb && io::stdout().is_terminal(),
            colour_err: colours && !is_dumb && io::stderr().is_terminal(),
            is_live: io::stderr().is_terminal() && !is_dumb,
            progress_width: 0,
            has_printed: false,
            has_lost_result: false,
            json_lines: false,
            wants_full_output: std::env::var_os("WAVETANK_VERBOSE").is_some_and(|it| !it.is_empty() && it != "0"),
            printed_lines: 0,
            warnings: None,
            omissions: Vec::new(),
            clock: Uptime::start(),
            next_progress: Some(FIRST_PROGRESS),
        }
    }

    /// From now on standard output has only what [`Terminal::event`] prints.
    pub(crate) fn use_json_lines(&mut self) {
        self.json_lines = true;
        self.colour_out = self.colour_err;
    }

    /// Prints a JSON object on one line, with `kind` as its `type`. Does nothing unless JSON lines were requested.
    pub fn event(&mut self, kind: &str, fields: serde_json::Value) {
        if self.json_lines
            && let serde_json::Value::Object(mut fields) = fields
        {
            fields.shift_insert(0, "type".to_owned(), kind.into());
            self.clear();
            drop(writeln!(io::stdout(), "{}", serde_json::Value::Object(fields)));
        }
    }

    /// The style of results.
    pub fn style(&self, verbose: bool) -> Style {
        Style { colour: self.colour_out, verbose }
    }

    /// Whether a command prints only its one-screen answer. `verbose` is the command's option `-v`.
    pub(crate) fn is_brief(&self, verbose: bool) -> bool {
        !verbose && !self.wants_full_output
    }

    /// The screen of a document, or its full text if the user has asked for that. `verbose` is the command's option
    /// `-v`, and `later_lines` is the number of lines that the command prints afterwards.
    pub fn render(&self, document: &Document, verbose: bool, later_lines: usize) -> String {
        if !self.is_brief(verbose) {
            return text::write(document);
        }
        // Progress always counts as one line, so that the screen does not depend on the speed of the machine.
        let earlier_lines = (self.printed_lines + 1).min(MAX_RESERVED_LINES);
        screen::write(document, earlier_lines + later_lines + self.deferred_lines().len())
    }

    /// Prints a document as the last output of a command.
    pub fn show(&mut self, document: &Document, verbose: bool) {
        self.print_result(&self.render(document, verbose, 0));
    }

    /// From now on [`Self::warn`] collects its warnings, so that the answer comes first.
    pub(crate) fn defer_warnings(&mut self) {
        self.warnings = Some(DeferredWarnings::default());
    }

    pub(crate) fn defers_warnings(&self) -> bool {
        self.warnings.is_some()
    }

    pub(crate) fn deferred_lines(&self) -> Vec<String> {
        self.warnings.as_ref().map(DeferredWarnings::lines).unwrap_or_default()
    }

    /// Notes what the answer says about the scenario's settings, so that the warnings after it do not repeat that.
    pub fn set_omissions(&mut self, omissions: Vec<Omission>) {
        if let Some(warnings) = &mut self.warnings {
            warnings.omit_named(&omissions);
        }
        self.omissions = omissions;
    }

    /// Reports the warnings about a valid scenario.
    pub fn warn(&mut self, problems: &Problems, source: &Source) {
        match &mut self.warnings {
            Some(warnings) => warnings.add(problems, source),
            None if problems.list.is_empty() => {}
            None => self.error(&problems.render(source, self.colour_err)),
        }
    }

    /// Whether problems are shown in colours.
    pub(crate) fn colour_err(&self) -> bool {
        self.colour_err
    }

    /// Whether the progress line can be shown.
    pub fn is_live(&self) -> bool {
        self.is_live
    }

    /// Prints a result. The error names standard output as its cause.
    pub fn print(&mut self, text: &str) -> io::Result<()> {
        if self.json_lines {
            self.error(text);
            return Ok(());
        }
        self.clear();
        self.printed_lines += text.lines().count();
        write_line(&mut io::stdout(), text).map_err(|error| {
            io::Error::new(error.kind(), format!("results could not be written to standard output: {error}"))
        })
    }

    /// Prints a result without failing. If standard output fails, the text goes to standard error instead. It is
    /// dropped if the reader, such as `head`, took an earlier result and then closed the pipe.
    pub(crate) fn print_result(&mut self, text: &str) {
        match self.print(text) {
            Ok(()) => self.has_printed = true,
            Err(error) if self.has_printed && error.kind() == io::ErrorKind::BrokenPipe => {}
            Err(error) => {
                self.has_lost_result |= error.kind() != io::ErrorKind::BrokenPipe;
                self.error(&format!("error: {error}"));
                self.error(text);
            }
        }
    }

    /// Prints a problem. Failures to print it are ignored.
    pub fn error(&mut self, text: &str) {
        self.clear();
        self.printed_lines += text.lines().count();
        drop(write_line(&mut io::stderr(), text));
    }

    /// From now on [`Self::progress`] prints nothing.
    pub(crate) fn hide_progress(&mut self) {
        self.next_progress = None;
    }

    /// Replaces the progress line. Without a terminal, prints a plain line at growing intervals instead.
    pub fn progress(&mut self, text: &str) {
        let Some(due) = self.next_progress else { return };
        let text = columns::truncate(text, 99);
        if !self.is_live {
            if let Some(elapsed) = self.clock.elapsed()
                && elapsed >= due
            {
                self.next_progress = Some(next_progress_after(elapsed));
                drop(writeln!(io::stderr(), "{text}"));
            }
            return;
        }

        drop(write!(io::stderr(), "\r{}", columns::pad(text, self.progress_width)));
        self.progress_width = text.width();
    }

    /// Removes the progress line.
    pub fn clear(&mut self) {
        if self.progress_width > 0 {
            drop(write!(io::stderr(), "\r{}\r", " ".repeat(self.progress_width)));
            self.progress_width = 0;
        }
    }
}

/// Writes a text that ends with a line break, which is added if the text lacks it.
fn write_line(output: &mut impl Write, text: &str) -> io::Result<()> {
    writeln!(output, "{}", text.strip_suffix('\n').unwrap_or(text))?;
    output.flush()
}

/// Without a terminal, the intervals between progress lines grow, so that a long run does not flood a CI log.
fn next_progress_after(elapsed: Duration) -> Duration {
    elapsed + (3 * elapsed).min(MAX_PROGRESS_INTERVAL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_intervals_grow_up_to_a_limit() {
        let times = std::iter::successors(Some(FIRST_PROGRESS), |time| Some(next_progress_after(*time)));
        assert_eq!(Vec::from_iter(times.take(5).map(|time| time.as_secs())), [15, 60, 240, 720, 1_200]);
    }
}
