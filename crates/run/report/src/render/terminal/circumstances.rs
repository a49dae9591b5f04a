//! The context of a run's metrics in a terminal: timeouts, hardware, outages, and records with acks=0 or acks=1.

use crate::document::Block;
use crate::measure::circumstances::OutageRow;
use crate::measure::lower_bounds::LowerBounds;
use crate::render::terminal::page::seconds;
use crate::result::decided::RunResult;
use crate::text::format::{count, duration};
use crate::text::style::Style;

/// The conditions of the run: the compatibility mode, the timeouts, the hardware, the scale, the themes that the
/// seed chose for a generated scenario, and the values of `--set`.
pub(super) fn conditions(result: &RunResult) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut add =
        |name: &str, text: &str| blocks.push(Block::words(&format!("  {name:<10} "), text).painted(Style::dim));
    if let Some(real) = &result.identity.real {
        for (name, text) in &real.notes {
            add(name, text);
        }
    } else {
        if let Some(whose) = &result.identity.whose {
            add("mode", &whose.sentence);
        }
        if let Some(timeouts) = result.identity.conditions.timeouts() {
            add("timeouts", &timeouts);
        }
        add("hardware", &result.identity.conditions.hardware(&result.identity.hardware, &result.measurements.usage));
        if let Some(scale) = result.scale_sentence() {
            add("scale", &scale);
        }
        for window in &result.measurements.reduction.windows {
            let records = wording::counted(window.records, "record");
            add("window", &format!("{}: {records} in {}", window.state, duration(window.measured_ns)));
        }
    }
    if !result.identity.themes.is_empty() {
        add("themes", &result.identity.themes.join(", "));
    }
    if !result.identity.sets.is_empty() {
        add("set", &result.identity.sets.join("  "));
    }
    blocks
}

/// How many outages are shown without `-v`. The longest ones are chosen.
const OUTAGES_SHOWN: usize = 3;

/// How many causes of an outage are shown.
const CAUSES_SHOWN: usize = 4;

/// When partitions were unavailable, and why.
pub(super) fn outages(result: &RunResult, bounds: &LowerBounds, style: Style) -> Vec<Block> {
    let outages = &result.measurements.outages;
    let mut lengths: Vec<u64> = outages.iter().map(|outage| outage.longest_ns).collect();
    lengths.sort_unstable_by(|a, b| b.cmp(a));
    let min_shown_ns = if style.verbose { 0 } else { lengths.get(OUTAGES_SHOWN - 1).copied().unwrap_or(0) };

    let mut blocks = Vec::new();
    for (outage, is_lower_bound) in
        outages.iter().zip(&bounds.outages).filter(|(outage, _)| outage.longest_ns >= min_shown_ns)
    {
        blocks.push(Block::lines(format!("  outage   {}", describe_outage(outage, *is_lower_bound))));
        blocks.extend(outage.causes.iter().take(CAUSES_SHOWN).map(|cause| Block::words("           ", cause)));
        if let omitted @ 1.. = outage.causes.len().saturating_sub(CAUSES_SHOWN) {
            blocks.push(Block::lines(format!("           and {omitted} more, in report.html")));
        }
    }
    let shorter = lengths.iter().filter(|length| **length < min_shown_ns).count();
    if shorter > 0 {
        blocks.push(Block::lines(format!("           and {shorter} shorter outages (-v)")));
    }
    blocks
}

/// Describes when an outage happened, and how many partitions it affected.
pub(super) fn describe_outage(outage: &OutageRow, is_lower_bound: bool) -> String {
    let from = seconds(outage.from_ns);
    let to = seconds(outage.to_ns);
    let partitions = outage.partitions;
    let total = wording::counted(outage.of, "partition");
    let longest = duration(outage.longest_ns);
    let more = if is_lower_bound { " or more: still ongoing at the end" } else { "" };
    format!("{from} to {to}  {partitions} of {total}, up to {longest}{more}")
}

/// How many of the records produced with acks=0 or acks=1 are still in the log at the end of the run.
pub(super) fn weak_acks(result: &RunResult) -> Vec<Block> {
    let mut blocks = Vec::new();
    for row in &result.measurements.acks {
        let how = if row.acks == 0 { "sent" } else { "acknowledged" };
        let [present, sent] = [row.there, row.acked].map(count);
        let mut text = format!("{}: {present} of {sent} {how} records are in the log at the end", row.load);
        for (number, what) in [
            (row.gone(), format!("lost, which acks={} allows", row.acks).as_str()),
            (row.deleted, "deleted or compacted"),
            (row.unread, "could not be read back"),
        ] {
            if number > 0 {
                text.push_str(&format!("; {} {what}", count(number)));
            }
        }
        blocks.push(Block::words(&format!("  acks={}   ", row.acks), &text));
    }
    blocks
}
