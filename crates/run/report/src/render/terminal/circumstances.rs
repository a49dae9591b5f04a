//! The context of a run's metrics in a terminal: timeouts, hardware, outages, and records with acks=0 or acks=1.

use crate::measure::circumstances::OutageRow;
use crate::measure::lower_bounds::LowerBounds;
use crate::render::terminal::page::{seconds, shown_count};
use crate::result::decided::RunResult;
use crate::text::format::{count, duration};
use crate::text::layout::{paragraph, push};
use crate::text::style::Style;

/// Writes the conditions of the run: the compatibility mode, the timeouts, the hardware, the scale, the themes that the
/// seed chose for a generated scenario, and the values of `--set`.
pub(super) fn write_conditions(out: &mut String, result: &RunResult, style: Style) {
    let mut write_line = |name: &str, text: &str| push(out, &style.dim(&paragraph(&format!("  {name:<10} "), text)));
    if let Some(real) = &result.identity.real {
        for (name, text) in &real.notes {
            write_line(name, text);
        }
    } else {
        if let Some(whose) = &result.identity.whose {
            write_line("mode", &whose.sentence);
        }
        if let Some(timeouts) = result.identity.conditions.timeouts() {
            write_line("timeouts", &timeouts);
        }
        write_line(
            "hardware",
            &result.identity.conditions.hardware(&result.identity.hardware, &result.measurements.usage),
        );
        if let Some(scale) = result.scale_sentence() {
            write_line("scale", &scale);
        }
        for window in &result.measurements.reduction.windows {
            let records = wording::counted(window.records, "record");
            write_line("window", &format!("{}: {records} in {}", window.state, duration(window.measured_ns)));
        }
    }
    if !result.identity.themes.is_empty() {
        write_line("themes", &result.identity.themes.join(", "));
    }
    if !result.identity.sets.is_empty() {
        write_line("set", &result.identity.sets.join("  "));
    }
}

/// How many outages are shown without `-v`. The longest ones are chosen.
const OUTAGES_SHOWN: usize = 3;

/// How many causes of an outage are shown.
const CAUSES_SHOWN: usize = 4;

/// Writes when partitions were unavailable, and why.
pub(super) fn write_outages(out: &mut String, result: &RunResult, bounds: &LowerBounds, style: Style) {
    let outages = &result.measurements.outages;
    let mut lengths: Vec<u64> = outages.iter().map(|outage| outage.longest_ns).collect();
    lengths.sort_unstable_by(|a, b| b.cmp(a));
    let min_shown_ns = if style.verbose { 0 } else { lengths.get(OUTAGES_SHOWN - 1).copied().unwrap_or(0) };

    for (outage, is_lower_bound) in
        outages.iter().zip(&bounds.outages).filter(|(outage, _)| outage.longest_ns >= min_shown_ns)
    {
        push(out, &format!("  outage   {}", describe_outage(outage, *is_lower_bound)));
        let shown_causes = shown_count(outage.causes.len(), CAUSES_SHOWN, style);
        for cause in outage.causes.iter().take(shown_causes) {
            push(out, &paragraph("           ", cause));
        }
        if outage.causes.len() > shown_causes {
            push(out, &format!("           and {} more (-v)", outage.causes.len() - shown_causes));
        }
    }
    let shorter = lengths.iter().filter(|length| **length < min_shown_ns).count();
    if shorter > 0 {
        push(out, &format!("           and {shorter} shorter outages (-v)"));
    }
    if !outages.is_empty() {
        out.push('\n');
    }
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

/// Writes how many of the records produced with acks=0 or acks=1 are still in the log at the end of the run.
pub(super) fn write_weak_acks(out: &mut String, result: &RunResult) {
    for row in &result.measurements.acks {
        let how = if row.acks == 0 { "sent" } else { "acknowledged" };
        let [present, sent] = [row.there, row.acked].map(count);
        let mut text = format!("{}: {present} of {sent} {how} records are in the log at the end", row.load);
        for (number, what) in [
            (row.gone(), "lost, which acks=1 allows"),
            (row.deleted, "deleted or compacted"),
            (row.unread, "could not be read back"),
        ] {
            if number > 0 {
                let what = if row.acks == 0 { what.replace("acks=1", "acks=0") } else { what.to_owned() };
                text.push_str(&format!("; {} {what}", count(number)));
            }
        }
        push(out, &paragraph(&format!("  acks={}   ", row.acks), &text));
    }
}
