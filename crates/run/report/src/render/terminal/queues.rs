//! The table of share groups.

use wording::counted;

use crate::document::{Block, TableBuilder};
use crate::measure::lower_bounds::LowerBounds;
use crate::render::terminal::page::micros;
use crate::result::decided::RunResult;
use crate::text::format::count;

pub(super) fn share_groups(result: &RunResult, bounds: &LowerBounds) -> Vec<Block> {
    let readers = &result.measurements.delivery.readers;
    let mut rows = Vec::new();
    for (reader, is_bound) in readers.iter().zip(&bounds.readers) {
        let Some(queue) = &reader.queue else { continue };
        let has_more_topics = readers.iter().any(|other| other.reader == reader.reader && other.topic != reader.topic);
        let name = if has_more_topics { reader.label() } else { reader.reader.clone() };
        rows.push((name, queue, reader, *is_bound));
    }

    let mut table = TableBuilder::new(&rows);
    table.add("queue", |(name, ..)| name);
    table.add("lag max", |(_, queue, ..)| count(queue.lag_max()));
    table.add("e2e p99", |(.., reader, is_bound)| micros(reader.e2e.p99_us, &reader.e2e, *is_bound));
    table.add("deliveries", |(_, queue, ..)| count(queue.deliveries));
    table.add("again", |(_, queue, ..)| count(queue.redelivered));
    table.add("accepted", |(_, queue, ..)| count(queue.accepted));
    table.add("released", |(_, queue, ..)| count(queue.released));
    table.add("rejected", |(_, queue, ..)| count(queue.rejected));
    table.add("archived", |(.., reader, _)| count(reader.archived));
    let mut blocks = table.into_section(1);

    for (name, queue, ..) in &rows {
        if queue.unacknowledged > 0 {
            let acknowledgements = counted(queue.unacknowledged, "acknowledgement");
            blocks.push(Block::paragraph("  ", &format!("{name}: {acknowledgements} failed or got no response")));
        }
        if queue.is_drained == Some(false) {
            let note = format!("{name}: the group coordinator did not report a lag of 0 at the end of the run");
            blocks.push(Block::paragraph("  ", &note));
        }
    }
    blocks
}
