//! Writes a document as one screen, by leaving out the least important blocks and counting them.

use collections::{SortedMap, StableSort};
use unicode_width::UnicodeWidthStr;
use wording::counted;

use crate::document::block::{Block, Content, Priority};
use crate::document::model::Document;
use crate::document::table::Table;
use crate::document::tone::Tone;
use crate::text::columns;
use crate::text::format::words_of;
use crate::text::layout::{WIDTH, clip, first_lines, first_names, paragraph, phrases};
use crate::text::style::Style;

const HEIGHT: usize = 30;
const HEIGHT_WITH_FAILURE: usize = 50;
pub(crate) const MAX_PARAGRAPH_LINES: usize = 5;
const MAX_NAMES_LINES: usize = 2;
const MAX_CELL_WIDTH: usize = 52;

/// A block with its lines, and the decision whether it is shown.
struct Candidate {
    block: Block,
    lines: Vec<String>,
    is_shown: bool,
}

/// Returns the text of the screen, leaving `reserved_lines` free for the command's other output.
pub fn write(document: &Document, reserved_lines: usize) -> String {
    let height = if document.has_failure { HEIGHT_WITH_FAILURE } else { HEIGHT };
    let mut candidates = lay_out(document);

    // The `more` line, which counts the omitted blocks, needs room too. Making that room omits further blocks, which
    // can make the `more` line wrap, so repeat until its height is stable.
    let mut more = Vec::new();
    loop {
        let lines_for_more = more.len();
        choose_shown(&mut candidates, height.saturating_sub(reserved_lines + lines_for_more));
        more = describe_omissions(document, &candidates);
        if more.len() <= lines_for_more {
            break;
        }
    }

    // The commands and paths at the end of a document stay the last lines, where they are easy to copy.
    let last_of_body = candidates.iter().rposition(|it| !matches!(it.block.content, Content::Command(_)));
    let (body, footer) = candidates.split_at(last_of_body.map_or(0, |index| index + 1));
    let lines = shown_lines(body).into_iter().chain(more.iter().map(String::as_str)).chain(shown_lines(footer));
    lines.map(|line| line.trim_end().to_owned() + "\n").collect()
}

/// Decides which candidates are shown in `height` lines.
fn choose_shown(candidates: &mut [Candidate], height: usize) {
    for candidate in candidates.iter_mut() {
        candidate.is_shown = candidate.block.priority == Priority::Always;
    }

    let mut order = Vec::from_iter((0..candidates.len()).filter(|index| !candidates[*index].is_shown));
    order.stable_sort_by_key(|index| (candidates[*index].block.priority, candidates[*index].block.rank));
    for index in order {
        if candidates[index].block.needs_previous && !candidates[..index].last().is_none_or(|it| it.is_shown) {
            continue;
        }
        candidates[index].is_shown = true;
        if shown_lines(candidates).len() > height {
            candidates[index].is_shown = false;
        }
    }
}

/// The lines of the candidates that are shown. Consecutive empty lines are reduced to one.
fn shown_lines(candidates: &[Candidate]) -> Vec<&str> {
    let shown = candidates.iter().filter(|candidate| candidate.is_shown);
    let mut lines = Vec::from_iter(shown.flat_map(|candidate| &candidate.lines).map(String::as_str));
    lines.dedup_by(|line, previous| line.is_empty() && previous.is_empty());
    lines
}

/// For example `more   -v shows all; not shown here: 2 warnings, 1 missed SLO`. The text is wrapped, so that no count
/// is cut off.
fn describe_omissions(document: &Document, candidates: &[Candidate]) -> Vec<String> {
    let mut counts: SortedMap<&str, usize> = SortedMap::new();
    for Candidate { block, .. } in candidates.iter().filter(|candidate| !candidate.is_shown) {
        // A block that can change the answer is counted even if it has no noun.
        let fallback = (block.priority <= Priority::Caveat).then_some("important note");
        if let Some(noun) = block.noun.or(fallback) {
            *counts.entry(noun).or_default() += 1;
        }
    }
    if counts.is_empty() && document.more.is_none() {
        return Vec::new();
    }

    let mut text = document.more.as_deref().unwrap_or("-v shows all").to_owned();
    if !counts.is_empty() {
        let counts = Vec::from_iter(counts.into_iter().rev().map(|(noun, count)| counted(count, noun)));
        text += &format!("; not shown here: {}", counts.join(", "));
    }
    clip_lines(&document.style.dim(&paragraph("more   ", &text)))
}

/// Lays out the verdict and each block of the screen as lines. Each row of a table becomes a candidate of its own, and
/// blocks without content are left out.
fn lay_out(document: &Document) -> Vec<Candidate> {
    let mut blocks = Vec::new();
    if !document.verdict.is_empty() {
        let Document { verdict, tone, title, headline, exit_code, style, .. } = document;
        let text = verdict_paragraph(verdict, *tone, headline.as_ref().unwrap_or(title), *exit_code, *style);
        blocks.push(Block::lines(first_lines(&text, MAX_PARAGRAPH_LINES)));
    }
    for block in document.blocks.iter().filter(|block| block.is_on_screen) {
        match &block.content {
            Content::Table(table) => blocks.extend(fit_table(table, block.priority)),
            _ => blocks.push(block.clone()),
        }
    }

    let lines = |block: &Block| content_lines(&block.content, document.style);
    let candidates = blocks.into_iter().map(|block| Candidate { lines: lines(&block), block, is_shown: false });
    candidates.filter(|candidate| !candidate.lines.is_empty()).collect()
}

/// For example `FAIL   1 SLO missed (exit 3)`.
pub(crate) fn verdict_paragraph(verdict: &str, tone: Tone, reason: &str, exit_code: u8, style: Style) -> String {
    let mut words = words_of(reason);
    if exit_code != 0 {
        words.push(format!("(exit {exit_code})"));
    }
    let painted = if tone == Tone::Good { style.good(verdict) } else { style.bad(verdict) };
    phrases(&format!("{verdict}   "), &words, " ").replacen(verdict, &painted, 1)
}

fn content_lines(content: &Content, style: Style) -> Vec<String> {
    match content {
        Content::Sentence(text) | Content::Note(text) => wrap_paragraph("  ", text),
        Content::Paragraph(paragraph) if paragraph.phrases.is_empty() => Vec::new(),
        Content::Paragraph(paragraph) => clip_lines(&first_lines(&paragraph.lay_out(style), MAX_PARAGRAPH_LINES)),
        Content::Names { head, introduction, names } => wrap_names(head, introduction, names),
        Content::Command(line) => vec![line.clone()],
        Content::Lines(text) => clip_lines(text),
        Content::Group(contents) => contents.iter().flat_map(|content| content_lines(content, style)).collect(),
        Content::Gap => vec![String::new()],
        Content::Table(_) | Content::Chart { .. } => Vec::new(),
    }
}

fn clip_lines(text: &str) -> Vec<String> {
    text.trim_matches('\n').lines().map(|line| clip(line, WIDTH)).collect()
}

fn wrap_paragraph(head: &str, text: &str) -> Vec<String> {
    content_lines(&Block::paragraph(head, text).content, Style::default())
}

fn wrap_names(head: &str, introduction: &str, names: &[String]) -> Vec<String> {
    let mut lines = Vec::new();
    for shown in (1..=names.len().min(WIDTH)).rev() {
        lines = wrap_paragraph(head, &format!("{introduction}: {}", first_names(names, shown)));
        if lines.len() <= MAX_NAMES_LINES {
            break;
        }
    }
    lines
}

/// The blocks of a table. The last columns are dropped until the table is narrow enough.
fn fit_table(table: &Table, priority: Priority) -> Vec<Block> {
    let mut rows = table.texts_of_columns(0..table.columns.len() - table.hidden);
    for cell in rows.iter_mut().flatten() {
        *cell = clip(cell, MAX_CELL_WIDTH);
    }

    // `columns::align` prints only as many columns as the header has, so removing a heading drops its whole column.
    let all_columns = rows[0].len();
    let align = |rows: &[Vec<String>]| {
        Vec::from_iter(columns::align(rows, "  ", table.texts..usize::MAX).iter().map(|line| format!("  {line}")))
    };
    while align(&rows).iter().any(|line| line.width() > WIDTH) {
        rows[0].pop();
    }

    let mut blocks = table_blocks(&align(&rows).join("\n"), priority.max(Priority::Decisive));
    if rows[0].len() < all_columns && !table.rows.is_empty() {
        let text = format!("  and {} (-v shows all)", counted(all_columns - rows[0].len(), "more column"));
        blocks.insert(blocks.len() - 1, Block::lines(text));
    }
    blocks
}

/// The blocks of a table that is already laid out: a list of rows between two gaps. The header belongs to the first
/// row, so a table without rows has no blocks.
pub(crate) fn table_blocks(text: &str, priority: Priority) -> Vec<Block> {
    let lines = Vec::from_iter(text.trim_end().lines());
    let [header, first_row, other_rows @ ..] = &lines[..] else { return Vec::new() };

    let mut rows = vec![Block::lines(format!("{header}\n{first_row}"))];
    rows.extend(other_rows.iter().copied().map(Block::lines));
    [vec![Block::gap()], Block::list(priority, "table row", rows), vec![Block::gap()]].concat()
}
