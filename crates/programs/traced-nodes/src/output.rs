//! What the nodes print, with the simulated times.

use std::collections::VecDeque;
use std::fmt::Write;

use protocol::run_time::Time;

/// One of these words in the first bytes of a line gives its level.
const LEVELS: [(&str, Level); 4] =
    [("INFO", Level::Info), ("WARN", Level::Warning), ("ERROR", Level::Error), ("FATAL", Level::Error)];
const LEVEL_WITHIN_BYTES: usize = 120;
pub(crate) const MAX_LINE_BYTES: usize = 4096;
/// The limit for the message of an entry, and for its exception.
const MAX_ENTRY_CHARS: usize = 240;
/// The log keeps its newest lines up to this size.
const MAX_LOG_BYTES: usize = 16 << 20;
/// So many lines show why a node has ended.
const LAST_LINES: usize = 20;

/// A line in the log of a node, with its exception.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogEntry {
    pub at: Time,
    pub host: String,
    pub level: Level,
    /// The line from its level on.
    pub text: String,
    /// Whether the node ran the next broker.
    pub is_of_next: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Level {
    Info,
    Warning,
    Error,
}

struct Line {
    at: Time,
    host: String,
    text: String,
    is_of_next: bool,
}

impl Line {
    /// Its level, and the text from there on.
    fn split_at_level(&self) -> Option<(Level, &str)> {
        let (start, level) = LEVELS.iter().filter_map(|(word, level)| Some((self.text.find(word)?, *level))).min()?;
        (start < LEVEL_WITHIN_BYTES).then(|| (level, &self.text[start..]))
    }
}

#[derive(Default)]
pub(crate) struct Output {
    lines: VecDeque<Line>,
    bytes: usize,
}

impl Output {
    /// Takes whole lines.
    pub fn add(&mut self, at: Time, host: &str, is_of_next: bool, lines: &[u8]) {
        for line in String::from_utf8_lossy(lines).lines() {
            let text = line.trim_end().replace(char::is_control, " ");
            self.bytes += text.len();
            self.lines.push_back(Line { at, host: host.to_owned(), text, is_of_next });
        }
        while self.bytes > MAX_LOG_BYTES
            && let Some(oldest) = self.lines.pop_front()
        {
            self.bytes -= oldest.text.len();
        }
    }

    /// The lines that have a level, in the order of their times.
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = LogEntry> {
        self.lines.iter().enumerate().filter_map(|(index, line)| {
            let (level, message) = line.split_at_level()?;
            let mut text = shorten(message);

            // Java prints the exception after the message, and that often has the only reason.
            if let Some(next) = self.lines.get(index + 1)
                && (&next.host, next.at) == (&line.host, line.at)
                && next.text.starts_with(char::is_alphabetic)
                && next.split_at_level().is_none()
            {
                text += &format!(": {}", shorten(&next.text));
            }
            Some(LogEntry { at: line.at, host: line.host.clone(), level, text, is_of_next: line.is_of_next })
        })
    }

    /// The lines of all nodes in the order of their times.
    pub fn log(&self) -> String {
        let mut log = String::new();
        for Line { at, host, text, .. } in &self.lines {
            _ = writeln!(log, "{:>12.6} {host} {text}", (*at - Time::ZERO).as_secs_f64());
        }
        log
    }

    /// The last error that a host has printed since this time.
    pub fn last_error(&self, host: &str, since: Time) -> Option<String> {
        let mut entries = self.entries().rev().take_while(|entry| entry.at >= since);
        entries.find(|entry| entry.host == host && entry.level == Level::Error).map(|entry| entry.text)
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
    match text.char_indices().nth(MAX_ENTRY_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_begins_at_its_level_and_the_log_has_every_line() {
        let mut output = Output::default();
        output.add(Time::ZERO, "b1", false, b"[12:00:00] WARN node 2 is gone\x1b\n\tat Main.run\nINFO no ERROR\n");

        let entries = Vec::from_iter(output.entries().map(|entry| (entry.level, entry.text)));
        assert_eq!(entries, [(Level::Warning, "WARN node 2 is gone ".into()), (Level::Info, "INFO no ERROR".into())]);
        assert_eq!(output.log().lines().count(), 3);
        assert!(!output.last_lines("b1").contains("Main.run"));
    }

    #[test]
    fn an_error_includes_its_exception() {
        let mut output = Output::default();
        output.add(Time(5), "b1", false, b"ERROR Exiting\nIllegalState: level 30\n\tat Main.run\nother\n");
        output.add(Time(5), "b1", false, b"WARN later\n");
        assert_eq!(output.last_error("b1", Time(5)).unwrap(), "ERROR Exiting: IllegalState: level 30");
        assert_eq!(output.last_error("b1", Time(6)), None);
    }
}
