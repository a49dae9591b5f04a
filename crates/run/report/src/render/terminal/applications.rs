//! Reports on the simulated application behind a consumer group: its autoscaler, its crashes, and the records that it
//! could not process.

use wording::counted;

use crate::document::Block;
use crate::measure::ApplicationRow;
use crate::render::terminal::page::{seconds, shown_count};
use crate::result::decided::RunResult;
use crate::text::format::count;
use crate::text::style::Style;

/// How many changes of an autoscaler are shown without `-v`.
const SCALINGS_SHOWN: usize = 8;

pub(super) fn applications(result: &RunResult, style: Style) -> Vec<Block> {
    let mut blocks = Vec::new();
    for row in &result.measurements.delivery.applications {
        blocks.extend(scalings(row, style));
        let mut failures = Vec::new();
        if row.crashes > 0 {
            failures.push(format!("members crashed {}", counted(row.crashes, "time")));
        }
        if row.dead_letters > 0 {
            failures.push(format!("{} went to the dead-letter topic", counted(row.dead_letters, "record")));
        }
        if row.skipped > 0 {
            failures.push(format!("members skipped {} after failed retries", counted(row.skipped, "record")));
        }
        if !failures.is_empty() {
            blocks.push(Block::paragraph("  failures ", &format!("{}: {}", row.group, failures.join("; "))));
        }
    }
    blocks
}

fn scalings(row: &ApplicationRow, style: Style) -> Vec<Block> {
    let mut blocks = Vec::new();
    for changes in row.scalings.chunk_by(|one, next| one.load == next.load) {
        let shown = shown_count(changes.len(), SCALINGS_SHOWN, style);
        let mut steps = Vec::new();
        for scaling in &changes[..shown] {
            steps.push(format!("{} at {} (lag {})", scaling.members, seconds(scaling.at_ns), count(scaling.lag)));
        }
        if shown < changes.len() {
            steps.push(format!("and {} more changes (-v)", changes.len() - shown));
        }
        blocks.push(Block::paragraph("  scaled   ", &format!("members of {}: {}", changes[0].load, steps.join(", "))));
    }
    blocks
}
