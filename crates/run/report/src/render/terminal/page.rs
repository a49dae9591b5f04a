//! Colours, lines and tables for a terminal.

use history::Seconds;

use crate::measure::Latency;
use crate::measure::lower_bounds::marked;
use crate::text::columns;

/// How a report is shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Style {
    pub colour: bool,
    /// Whether to show service times, each check and probes, too.
    pub verbose: bool,
}

impl Style {
    pub(super) fn paint(self, code: &str, text: &str) -> String {
        if self.colour { format!("\u{1b}[{code}m{text}\u{1b}[0m") } else { text.to_owned() }
    }

    pub(super) fn bold(self, text: &str) -> String {
        self.paint("1", text)
    }

    pub(super) fn good(self, text: &str) -> String {
        self.paint("32", text)
    }

    pub(super) fn bad(self, text: &str) -> String {
        self.paint("1;31", text)
    }

    pub(super) fn dim(self, text: &str) -> String {
        self.paint("2", text)
    }
}

pub(super) const WIDTH: usize = 100;

/// How a label or a reason of `result.json` is printed. The stored words stay, because programs match on them.
pub(super) fn printed(stored: &str) -> &str {
    match stored {
        "cure" => "fix",
        "class" => "reason",
        "every item was excused" => "every item was exempted",
        other => other,
    }
}

pub(super) fn push(out: &mut String, line: &str) {
    out.push_str(line.trim_end());
    out.push('\n');
}

pub(super) fn seconds(nanos: u64) -> String {
    format!("{:.1}", Seconds(nanos))
}

pub(super) fn micros(value: u64, latency: &Latency, is_bound: bool) -> String {
    if latency.samples == 0 { "-".to_owned() } else { marked(value * 1_000, is_bound) }
}

/// Writes a table. The first `left` columns are left-aligned, the others right-aligned.
pub fn table(out: &mut String, head: &[&str], rows: &[Vec<String>], left: usize) {
    let rows = [&[head.iter().map(ToString::to_string).collect()], rows].concat();
    let is_too_wide = columns::widths(&rows).iter().sum::<usize>() + 2 * head.len() > WIDTH;
    for line in columns::align(&rows, if is_too_wide { " " } else { "  " }, left..head.len()) {
        push(out, &format!("  {line}"));
    }
}

/// A time in a failure timeline: `20.114s`.
pub fn story_time(at_ns: u64) -> String {
    format!("{}.{:03}s", at_ns / 1_000_000_000, at_ns / 1_000_000 % 1_000)
}
