//! Prints results to standard output, and problems and progress to standard error.

use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::path::Path;

use computer::exit::{self, USAGE};
use report::{Style, columns};
use unicode_width::UnicodeWidthStr;

/// The two outputs and their abilities.
pub struct Terminal {
    out: io::Stdout,
    err: io::Stderr,
    colour_out: bool,
    colour_err: bool,
    live: bool,
    /// The width of the progress line that is on the screen.
    shown: usize,
    /// Whether a result was printed successfully.
    has_printed: bool,
    /// Whether standard output has events for programs. Results for people then go to standard error.
    json_lines: bool,
    /// Whether `WAVETANK_VERBOSE` asks for the full tables.
    wants_full_output: bool,
}

impl Terminal {
    /// The outputs of this process. There are no colours if `NO_COLOR` is set or the output is not a terminal.
    pub fn new() -> Self {
        let out = io::stdout();
        let err = io::stderr();
        let colours = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
        Self {
            colour_out: colours && !dumb && out.is_terminal(),
            colour_err: colours && !dumb && err.is_terminal(),
            live: err.is_terminal() && !dumb,
            out,
            err,
            shown: 0,
            has_printed: false,
            json_lines: false,
            wants_full_output: std::env::var_os("WAVETANK_VERBOSE").is_some_and(|it| !it.is_empty() && it != "0"),
        }
    }

    /// From now on standard output has only what [`Terminal::event`] prints.
    pub fn use_json_lines(&mut self) {
        self.json_lines = true;
        self.colour_out = self.colour_err;
    }

    /// Prints an object as a line of JSON with this `type`, if such lines were asked for.
    pub fn event(&mut self, kind: &str, fields: serde_json::Value) {
        if self.json_lines
            && let serde_json::Value::Object(mut fields) = fields
        {
            fields.shift_insert(0, "type".to_owned(), kind.into());
            self.clear();
            drop(writeln!(self.out, "{}", serde_json::Value::Object(fields)));
        }
    }

    /// The style of results.
    pub fn style(&self, verbose: bool) -> Style {
        Style { colour: self.colour_out, verbose }
    }

    /// Whether a command prints only its one-screen answer. `verbose` is the command's option `-v`.
    pub fn is_brief(&self, verbose: bool) -> bool {
        !verbose && !self.wants_full_output
    }

    /// Whether problems are shown in colours.
    pub fn colour_err(&self) -> bool {
        self.colour_err
    }

    /// Whether the progress line can be shown.
    pub fn is_live(&self) -> bool {
        self.live
    }

    /// Prints a result. The error names standard output as its cause.
    pub fn print(&mut self, text: &str) -> io::Result<()> {
        if self.json_lines {
            self.error(text);
            return Ok(());
        }
        self.clear();
        let end: &[u8] = if text.ends_with('\n') { b"" } else { b"\n" };
        let written = self.out.write_all(text.as_bytes()).and_then(|()| self.out.write_all(end));
        written.and_then(|()| self.out.flush()).map_err(|error| {
            io::Error::new(error.kind(), format!("results could not be written to standard output: {error}"))
        })
    }

    /// Prints the result of a run. If standard output fails, the text goes to standard error, unless a reader took an
    /// earlier result and then closed the pipe.
    pub fn print_result(&mut self, text: &str) {
        match self.print(text) {
            Ok(()) => self.has_printed = true,
            Err(error) if self.has_printed && error.kind() == io::ErrorKind::BrokenPipe => {}
            Err(error) => {
                self.error(&format!("error: {error}"));
                self.error(text);
            }
        }
    }

    /// Prints a problem. Failures to print it are ignored.
    pub fn error(&mut self, text: &str) {
        self.clear();
        drop(self.err.write_all(text.as_bytes()));
        if !text.ends_with('\n') {
            drop(self.err.write_all(b"\n"));
        }
    }

    /// Prints why a command cannot be carried out, and returns the exit code for that.
    pub fn refuse(&mut self, why: &(impl Display + ?Sized)) -> u8 {
        self.error(&format!("error: {why}"));
        USAGE
    }

    /// Like [`Self::refuse`], for an output that cannot be written. The exit code depends on the cause.
    pub fn refuse_output(&mut self, why: &(impl Display + ?Sized), cause: &io::Error) -> u8 {
        self.refuse(why);
        exit::of_unwritable(cause)
    }

    /// Like [`Self::refuse_output`], for the folder of `--out`.
    pub fn refuse_folder(&mut self, out: &Path, cause: &io::Error) -> u8 {
        self.refuse_output(&format!("cannot write reports to {}: {cause}", out.display()), cause)
    }

    /// Replaces the progress line, if the output is a terminal.
    pub fn progress(&mut self, text: &str) {
        if !self.live {
            return;
        }
        let text = columns::truncate(text, 99);
        drop(write!(self.err, "\r{}", columns::pad(text, self.shown)));
        drop(self.err.flush());
        self.shown = text.width();
    }

    /// Removes the progress line.
    pub fn clear(&mut self) {
        if self.shown > 0 {
            drop(write!(self.err, "\r{}\r", " ".repeat(self.shown)));
            drop(self.err.flush());
            self.shown = 0;
        }
    }
}
