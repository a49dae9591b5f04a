//! What the nodes print, with the simulated times.

use std::collections::VecDeque;
use std::fmt::Write;
use std::time::Duration;

use collections::SortedMap;
use protocol::run_time::Time;

/// A line with one of these words in its first bytes is a warning.
const LEVELS: [(&str, Level); 3] = [("WARN", Level::Warning), ("ERROR", Level::Error), ("FATAL", Level::Error)];
const LEVEL_WITHIN_BYTES: usize = 120;
pub(crate) const MAX_LINE_BYTES: usize = 4096;
const MAX_WARNING_CHARS: usize = 240;
/// The log keeps its newest lines up to this size.
const MAX_LOG_BYTES: usize = 16 << 20;
/// A warning that differs from an earlier one of its node only in its numbers is dropped for this long.
const REPEAT_INTERVAL: Duration = Duration::from_secs(10);
/// So many lines show why a node has ended.
const LAST_LINES: usize = 20;

/// A warning or an error in the log of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Warning {
    pub at: Time,
    pub host: String,
    /// The line from its level on.
    pub text: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Level {
    Warning,
    Error,
}

struct Line {
    at: Time,
    host: String,
    text: String,
}

#[derive(Default)]
pub(crate) struct Output {
    lines: VecDeque<Line>,
    bytes: usize,
    /// When each host last printed each warning, without its digits.
    reported: SortedMap<(String, String), Time>,
    /// By host.
    last_errors: SortedMap<String, String>,
    pub warnings: Vec<Warning>,
}

impl Output {
    /// Takes whole lines.
    pub fn add(&mut self, at: Time, host: &str, lines: &[u8]) {
        for line in String::from_utf8_lossy(lines).lines() {
            let text = line.trim_end().replace(char::is_control, " ");
            self.add_line(Line { at, host: host.to_owned(), text });
        }
    }

    fn add_line(&mut self, line: Line) {
        let level = LEVELS.iter().filter_map(|(word, level)| Some((line.text.find(word)?, *level))).min();
        if let Some((start @ ..LEVEL_WITHIN_BYTES, level)) = level {
            let text = shorten(&line.text[start..]);
            if level == Level::Error {
                self.last_errors.insert(line.host.clone(), text.clone());
            }
            let kind = (line.host.clone(), text.replace(|letter: char| letter.is_ascii_digit(), ""));
            if self.reported.get(&kind).is_none_or(|last| line.at >= *last + REPEAT_INTERVAL) {
                self.reported.insert(kind, line.at);
                self.warnings.push(Warning { at: line.at, host: line.host.clone(), text });
            }
        } else if let Some(previous) = self.lines.back()
            && (&previous.host, previous.at) == (&line.host, line.at)
            && !line.text.starts_with(' ')
        {
            // Java prints the exception after the message, and that often has the only reason.
            let texts = [self.warnings.last_mut().map(|it| &mut it.text), self.last_errors.get_mut(&line.host)];
            for text in texts.into_iter().flatten().filter(|text| previous.text.ends_with(text.as_str())) {
                *text = shorten(&format!("{text}: {}", line.text));
            }
        }

        self.bytes += line.text.len();
        self.lines.push_back(line);
        while self.bytes > MAX_LOG_BYTES
            && let Some(oldest) = self.lines.pop_front()
        {
            self.bytes -= oldest.text.len();
        }
    }

    /// The lines of all nodes in the order of their times.
    pub fn log(&self) -> String {
        let mut log = String::new();
        for Line { at, host, text } in &self.lines {
            _ = writeln!(log, "{:>12.6} {host} {text}", (*at - Time::ZERO).as_secs_f64());
        }
        log
    }

    /// The last error that a host has printed since the last call.
    pub fn take_last_error(&mut self, host: &str) -> Option<String> {
        self.last_errors.remove(host)
    }

    /// The last lines of a host, without the frames of stack traces.
    pub fn last_lines(&self, host: &str) -> String {
        let own = self.lines.iter().rev().filter(|line| line.host == host && !line.text.starts_with(" at "));
        let mut lines = Vec::from_iter(own.take(LAST_LINES).map(|line| format!("  {host}: {}", line.text)));
        lines.reverse();
        lines.join("\n")
    }
}

fn shorten(text: &str) -> String {
    match text.char_indices().nth(MAX_WARNING_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_is_reported_once_in_a_while_and_the_log_has_every_line() {
        let mut output = Output::default();
        for second in 0..12 {
            let at = Time::ZERO + Duration::from_secs(second);
            output.add(at, "b1", format!("[12:00:{second}] WARN node {second} is gone\x1b\n").as_bytes());
            output.add(at, "b1", b"\tat Main.run\nINFO fine\n");
        }

        let texts = Vec::from_iter(output.warnings.iter().map(|warning| &warning.text));
        assert_eq!(texts, ["WARN node 0 is gone ", "WARN node 10 is gone "]);
        assert_eq!(output.log().lines().count(), 36);
        assert!(!output.last_lines("b1").contains("Main.run"));
    }

    #[test]
    fn an_error_includes_its_exception() {
        let mut output = Output::default();
        output.add(Time::ZERO, "b1", b"ERROR Exiting\nIllegalState: level 30\n\tat Main.run\nother\n");
        output.add(Time::ZERO, "b1", b"WARN later\n");
        assert_eq!(output.warnings[0].text, "ERROR Exiting: IllegalState: level 30");
        assert_eq!(output.take_last_error("b1"), Some(output.warnings[0].text.clone()));
    }
}
