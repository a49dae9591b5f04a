//! Reports records that the cluster lost, and records that a consumer will never receive.

use history::Keep;
use wording::{counted, grouped};

use crate::document::Block;
use crate::render::terminal::page::shown_count;
use crate::result::decided::RunResult;
use crate::text::style::Style;
use crate::verdict::reason::Verdict;

/// How many acknowledged records each consumer will never receive, and why.
pub(super) fn unread(result: &RunResult) -> Vec<Block> {
    let mut blocks = Vec::new();
    for row in &result.measurements.delivery.readers {
        let mut terms = Vec::from_iter(row.unread().into_iter().filter(|(records, _)| *records > 0));
        if terms.is_empty() {
            continue;
        }
        terms.extend([(row.read, "read"), (row.lag, "still to be read")]);
        let terms =
            Vec::from_iter(terms.iter().map(|(total, what)| format!("{} {what}", grouped(total.cast_signed()))));
        let text =
            format!("{}: of {} in {}, {}", row.reader, counted(row.acked, "record"), row.topic, terms.join(", "));
        blocks.push(Block::paragraph(if row.expired > 0 { "  expired  " } else { "  unread   " }, &text));
    }
    blocks
}

/// How many data-loss events are shown without `-v`.
const LOSS_EVENTS_SHOWN: usize = 3;

/// The first data-loss events that the scenario permits, and the number of the others.
pub(super) fn loss_events(result: &RunResult, style: Style) -> Vec<Block> {
    let all = result.findings.loss_events.as_deref().unwrap_or_default();
    let shown = shown_count(all.len(), LOSS_EVENTS_SHOWN, style);
    let mut blocks =
        Vec::from_iter(all[..shown].iter().map(|event| Block::paragraph("  border   ", &event.to_string())));
    if shown < all.len() {
        blocks.push(Block::paragraph("  border   ", &format!("and {} more; -v shows all", all.len() - shown)));
    }
    blocks
}

/// How many acknowledged records were lost, and how many copies of records single replicas lost.
pub(super) fn losses(result: &RunResult) -> Vec<Block> {
    let lost = result.measurements.measured.lost;
    if result.findings.losses.is_empty() && lost == 0 {
        return Vec::new();
    }
    let mut text = format!("{} of the acknowledged records", grouped(lost.cast_signed()));
    if result.identity.keep == Keep::Nothing && lost > 0 && result.verdict() != Verdict::Safety {
        text.push_str(" (allowed by keep = \"nothing\")");
    }
    if !result.findings.losses.is_empty() {
        let copies = grouped(result.findings.losses.iter().map(|loss| loss.to - loss.from).sum());
        text.push_str(&format!("; replicas lost {copies} record copies to power failures or corruption"));
    }
    vec![Block::paragraph("  lost     ", &text)]
}
