//! Formatting helpers that several sections of the terminal report share.

use history::Seconds;
use unicode_width::UnicodeWidthStr;

use crate::document::{Block, text};
use crate::measure::Latency;
use crate::measure::lower_bounds::marked;
use crate::text::layout::WIDTH;
use crate::text::style::Style;

/// Translates a label or a reason of `result.json` into the words that are printed. The file keeps the older words,
/// because scripts match on them.
pub(super) fn printed(stored: &str) -> &str {
    match stored {
        "cure" => "fix",
        "class" => "reason",
        "every item was excused" => "every item was exempted",
        other => other,
    }
}

/// How many of `total` items to show: all with `-v`, and otherwise at most `limit`.
pub(super) fn shown_count(total: usize, limit: usize, style: Style) -> usize {
    if style.verbose { total } else { total.min(limit) }
}

/// Formats a table cell that may have no value.
pub(super) fn or_dash(cell: Option<String>) -> String {
    cell.unwrap_or_else(|| "-".to_owned())
}

/// How many warnings are shown without `-v`.
const WARNINGS_SHOWN: usize = 4;

/// A paragraph for each warning. Without `-v`, the last warnings are only counted.
pub(super) fn warning_list(head: &str, warnings: &[String], style: Style) -> Vec<Block> {
    let shown = shown_count(warnings.len(), WARNINGS_SHOWN, style);
    let paragraphs = warnings[..shown].iter().map(|text| Block::paragraph(head, text));
    paragraphs.chain(and_more("           ", warnings.len() - shown)).collect()
}

/// The line that counts the items of a list that only `-v` shows, if there are any.
pub(super) fn and_more(indent: &str, omitted: usize) -> Option<Block> {
    (omitted > 0).then(|| Block::lines(format!("{indent}and {omitted} more (-v)")))
}

/// Whether no line of the blocks is wider than the terminal.
pub(super) fn fits_terminal(blocks: &[Block]) -> bool {
    text::write_blocks(blocks, Style::default()).lines().all(|line| line.width() <= WIDTH)
}

/// Formats a time of the run, such as `12.5s`.
pub(super) fn seconds(nanos: u64) -> String {
    format!("{:.1}", Seconds(nanos))
}

/// Formats a statistic of `latency` that is given in microseconds, or `-` if there are no samples.
pub(super) fn micros(statistic_us: u64, latency: &Latency, is_lower_bound: bool) -> String {
    if latency.samples == 0 { "-".to_owned() } else { marked(statistic_us * 1_000, is_lower_bound) }
}

/// A time in a failure timeline: `20.114s`.
pub fn story_time(at_ns: u64) -> String {
    format!("{}.{:03}s", at_ns / 1_000_000_000, at_ns / 1_000_000 % 1_000)
}
