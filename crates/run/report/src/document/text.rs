//! Writes the full report of a document as text. Scripts read this layout, so it must not change.

use crate::document::block::{Block, Content};
use crate::document::model::Document;
use crate::document::table::Table;
use crate::text::columns;
use crate::text::layout::{WIDTH, paragraph};
use crate::text::style::Style;

/// Returns the full report. If the document has a title, the report begins with the title, the verdict, the sentences,
/// the tables and the notes. The other blocks follow in their order.
pub fn write(document: &Document) -> String {
    if document.title.is_empty() {
        return write_contents(document.report_contents(), document.style);
    }
    let others = document.report_contents().filter(|content| !matches!(content, Content::Table(_)));
    write_titled_report(document) + &write_contents(others, document.style)
}

/// Returns the text of a part of a full report.
pub fn write_blocks(blocks: &[Block], style: Style) -> String {
    write_contents(blocks.iter().map(|block| &block.content), style)
}

/// Sections without content leave consecutive gaps, which are reduced to one.
fn write_contents<'a>(contents: impl Iterator<Item = &'a Content>, style: Style) -> String {
    let mut contents = Vec::from_iter(contents);
    contents.dedup_by(|next, previous| matches!((next, previous), (Content::Gap, Content::Gap)));
    contents.into_iter().map(|content| write_content(content, style)).collect()
}

fn write_content(content: &Content, style: Style) -> String {
    match content {
        Content::Paragraph(paragraph) => paragraph.lay_out(style).trim_end().to_owned() + "\n",
        Content::Lines(text) | Content::Command(text) => text.strip_suffix('\n').unwrap_or(text).to_owned() + "\n",
        Content::Table(table) => write_rows(table),
        Content::Group(contents) => write_contents(contents.iter(), style),
        Content::Gap => "\n".to_owned(),
        Content::Sentence(_) | Content::Note(_) | Content::Names { .. } | Content::Chart { .. } => String::new(),
    }
}

fn write_titled_report(document: &Document) -> String {
    let indented = |text: &str| paragraph("  ", text) + "\n";

    let mut out = format!("{}\n\n{}\n", paragraph("", &document.title), document.verdict);
    out.extend(document.sentences().into_iter().map(indented));
    for table in document.visible_tables() {
        out += &format!("\n{}\n{}", paragraph("", &table.title), write_table(table));
    }
    for (_, part) in &document.parts {
        out += &format!("\n{}\n{}\n", paragraph("", &part.title), indented(&part.sentences().join(" ")));
        out.extend(part.visible_tables().map(write_table));
    }

    out.push('\n');
    out.extend(document.notes().into_iter().map(indented));
    out
}

/// The header, the rows and the lines below them.
pub fn write_table(table: &Table) -> String {
    let mut out = if table.rows.is_empty() { String::new() } else { write_rows(table) };
    if table.is_grouped {
        out = insert_group_headings(table, &out);
    }
    out.extend(table.below.iter().map(|line| format!("  {line}\n")));
    out
}

/// The header and the rows. Two spaces separate the columns, or one if the table is too wide.
fn write_rows(table: &Table) -> String {
    // The first column of a grouped table becomes the headings of the groups.
    let first_column = usize::from(table.is_grouped);
    let rows = table.texts_of_columns(first_column..table.columns.len() - table.hidden);
    let is_too_wide = columns::widths(&rows).iter().map(|width| width + 2).sum::<usize>() > WIDTH;
    let lines = columns::align(&rows, if is_too_wide { " " } else { "  " }, table.texts - first_column..usize::MAX);
    lines.iter().map(|line| format!("  {line}").trim_end().to_owned() + "\n").collect()
}

/// Indents the aligned lines of a table, and puts the first cell of each group of rows above the group.
fn insert_group_headings(table: &Table, aligned: &str) -> String {
    let mut lines = aligned.lines().map(|line| format!("  {line}\n"));
    let mut out = lines.next().unwrap_or_default();
    for group in table.rows.chunk_by(|one, other| one[0].text == other[0].text) {
        out += &format!("  {}\n", group[0][0].text);
        out.extend(lines.by_ref().take(group.len()));
    }
    out
}
