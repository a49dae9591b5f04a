//! What the documents of a run, a checked history and a program test have in common.

use crate::document::screen::MAX_PARAGRAPH_LINES;
use crate::document::{Block, Document, Priority, text};
use crate::render::terminal::checked::tone_of;
use crate::result::not_checked::NotChecked;
use crate::text::layout::first_lines;
use crate::text::style::Style;
use crate::verdict::reason::Verdict;

/// Begins a document with the verdict, its reason, and a line that says what was tested.
pub fn begin_document(verdict: Verdict, reason: &str, subject: &str, style: Style) -> Document {
    let mut document =
        Document { headline: Some(reason.to_owned()), exit_code: verdict.exit_code(), style, ..Document::default() };
    document.set_verdict(verdict.word(), tone_of(verdict));
    document.add(Block::paragraph(&" ".repeat(verdict.word().len() + 3), subject));
    document.add(Block::gap());
    document
}

/// The warning about items that a check could not evaluate.
pub(crate) fn not_checked_warning(row: &NotChecked) -> Block {
    let priority = if row.prevents_pass { Priority::Caveat } else { Priority::Detail };
    Block::warning(priority, &format!("not checked by {row}"))
}

/// Blocks of the full report as one block, which the screen shows in full or not at all.
pub(super) fn excerpt(blocks: &[Block], style: Style) -> Block {
    Block::lines(text::write_blocks(blocks, style))
}

/// The text of a block, cut off after as many lines as a paragraph may have on the screen.
pub(super) fn shorten(block: Block, style: Style) -> String {
    first_lines(&text::write_blocks(&[block], style), MAX_PARAGRAPH_LINES)
}
