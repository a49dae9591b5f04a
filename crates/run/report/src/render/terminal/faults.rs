//! Reports the injected faults of a run: the effect of each fault, and the planned faults that were skipped.

use unicode_width::UnicodeWidthStr;
use wording::grouped;

use crate::document::{Block, TableBuilder};
use crate::measure::lower_bounds::{LowerBounds, marked};
use crate::render::terminal::page::{seconds, story_time};
use crate::result::decided::RunResult;
use crate::text::format::{count, duration};
use crate::text::layout::clip;
use crate::text::style::Style;

/// The width of the column that describes a fault. A longer description is repeated below the table.
const DESCRIPTION_WIDTH: usize = 24;
/// The fault of a rack may list hundreds of clients.
const LONG_DESCRIPTION_WIDTH: usize = 160;

/// Without `-v`, the reasons for unknown recovery times are shown only if there are at most this many.
const MAX_UNKNOWN_RECOVERIES: usize = 3;

pub(super) fn faults(result: &RunResult, bounds: &LowerBounds, style: Style) -> Vec<Block> {
    let faults = &result.measurements.measured.faults;
    if faults.is_empty() {
        return Vec::new();
    }

    let no_progress_ns = |index: usize| faults[index].delivery.no_progress_ns;
    let mut table = TableBuilder::new(faults.iter().enumerate());
    table.add("fault", |(_, row)| &row.span.label);
    table.add("at", |(_, row)| seconds(row.span.start_ns));
    table.add("what", |(_, row)| clip(&row.span.describe(), DESCRIPTION_WIDTH));
    table.add("hits", |(_, row)| count(row.span.hits));
    table.add("outage", |(index, row)| marked(row.unavailable_ns, bounds.faults[index].outage));
    if no_progress_ns(0).is_some() {
        let cell = |(index, _)| marked(no_progress_ns(index).unwrap_or(0), bounds.faults[index].no_progress);
        table.add("no progress", cell);
    }
    table.add("recovered", |(_, row)| match (row.recover_ns, row.recover_after_ns) {
        (Some(nanos), _) => duration(nanos),
        (None, Some(nanos @ 1..)) => format!("> {}", duration(nanos)),
        (None, _) => "-".to_owned(),
    });
    table.add("dip", |(_, row)| format!("{:.0} %", row.dip_bp as f64 / 100.0));
    table.add("late records", |(_, row)| grouped(i64::try_from(row.delayed).unwrap_or(i64::MAX)));

    // The lines below the table explain its columns, and add what did not fit into them.
    let has_leaders = faults.iter().any(|row| row.span.leadership.is_some());
    let led = if has_leaders { "; led = partitions led / total" } else { "" };
    let legend = format!("  hits = times the fault took effect; dip = worst throughput drop{led}");
    let mut blocks = vec![table.into_block(3), Block::lines(style.dim(&legend))];
    for row in faults.iter().filter(|row| row.span.describe().width() > DESCRIPTION_WIDTH) {
        blocks.push(Block::words(
            &format!("  {} = ", row.span.label),
            &clip(&row.span.describe(), LONG_DESCRIPTION_WIDTH),
        ));
    }
    let unknown = Vec::from_iter(faults.iter().filter_map(|row| Some((row, row.recover_why_not.as_ref()?))));
    if style.verbose || unknown.len() <= MAX_UNKNOWN_RECOVERIES {
        for (row, why) in unknown {
            blocks.push(Block::words(&format!("  recovered from {}: ", row.span.label), why));
        }
    }
    let ineffective = Vec::from_iter(faults.iter().filter(|row| row.span.hits == 0).map(|row| row.span.label.clone()));
    if !ineffective.is_empty() {
        blocks.push(Block::phrases("  without effect: ", ineffective, ", "));
    }
    blocks
}

/// How many faults of a random plan were skipped for each reason. With `-v` it also lists each skipped fault.
pub(super) fn skipped(result: &RunResult, style: Style) -> Vec<Block> {
    if result.findings.skipped.is_empty() {
        return Vec::new();
    }

    let reasons = [
        ("budget", "over the fault budget"),
        ("concurrent", "too many at once"),
        ("nobody", "without a target host"),
        ("event", "never triggered"),
    ];
    let mut words = Vec::new();
    for (reason, description) in reasons {
        let times = result.findings.skipped.iter().filter(|row| row.reason == reason).count();
        if times > 0 {
            words.push(format!("{times} {description}"));
        }
    }
    let total = format!("  left out {} planned faults: {}", result.findings.skipped.len(), words.join(", "));
    let mut blocks = vec![Block::lines(total.trim_end())];
    if style.verbose {
        for row in &result.findings.skipped {
            let head = format!("    {:>9}  {} ", story_time(row.at_ns), row.label);
            let text = format!("{} — {}: {}", row.what, row.reason, row.why);
            blocks.push(Block::words(&head, &text).painted(Style::dim));
        }
    }
    blocks
}
