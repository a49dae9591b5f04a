//! Fits blocks of text onto one screen by leaving out the least important blocks.

use collections::{SortedMap, StableSort};
use history::counted;
use unicode_width::UnicodeWidthChar;

use crate::render::terminal::checked;
use crate::render::terminal::notes::say;
use crate::render::terminal::page::{Style, WIDTH, push};
use crate::verdict::reason::Verdict;

const HEIGHT: usize = 30;
const HEIGHT_WITH_FAILURE: usize = 50;

/// The most lines of one paragraph.
const PARAGRAPH_LINES: usize = 4;

/// Blocks get their room in this order. Within one priority they get it by rank, and then from top to bottom.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum Priority {
    /// Never left out: the verdict, and the key metrics or the failure.
    Always,
    /// The settings and the first finding that decide the verdict.
    Decisive,
    /// What went wrong, and why.
    Cause,
    /// What the scenario was written to measure.
    Answer,
    Detail,
    /// Tables and charts that add context to the key metrics.
    Extra,
    /// Shown only if the screen would otherwise stay partly empty.
    Filler,
}

struct Block {
    /// Empty for a gap between sections.
    lines: Vec<String>,
    priority: Priority,
    rank: usize,
    /// The noun by which the block is counted if it is left out.
    noun: Option<&'static str>,
    /// Whether the block makes sense only after the previous block, like a row of a table.
    needs_previous: bool,
    is_shown: bool,
}

impl Block {
    const fn new(lines: Vec<String>, priority: Priority) -> Self {
        Self { lines, priority, rank: 0, noun: None, needs_previous: false, is_shown: false }
    }
}

/// Blocks of text in the order in which they are printed.
pub struct Screen {
    blocks: Vec<Block>,
    height: usize,
    pub(super) style: Style,
}

impl Screen {
    /// Begins a screen with the verdict, its reason, and a line that says what was tested.
    pub fn new(verdict: Verdict, reason: &str, subject: &str, style: Style) -> Self {
        let mut screen = Self { blocks: Vec::new(), height: HEIGHT, style };
        screen.add(Priority::Always, &paragraph(|out| checked::verdict(out, verdict, reason, style)));
        let indent = " ".repeat(verdict.word().len() + 3);
        screen.add(Priority::Always, &paragraph(|out| say(out, &indent, subject)));
        screen.add_gap();
        screen
    }

    pub(super) const fn make_room_for_failure(&mut self) {
        self.height = HEIGHT_WITH_FAILURE;
    }

    /// Separates two sections by an empty line.
    pub fn add_gap(&mut self) {
        self.blocks.push(Block::new(Vec::new(), Priority::Always));
    }

    /// Adds lines that are shown together or not at all.
    pub fn add(&mut self, priority: Priority, text: &str) {
        self.add_block(priority, text, None, false);
    }

    /// Adds a paragraph with a label in the left margin.
    pub fn add_labelled(&mut self, priority: Priority, label: &str, text: &str) {
        self.add(priority, &labelled(label, text));
    }

    /// Like [`Self::add_labelled`]. If the paragraph is left out, the last line counts it as one `noun`.
    pub fn add_item(&mut self, priority: Priority, noun: &'static str, label: &str, text: &str) {
        self.add_block(priority, &labelled(label, text), Some(noun), false);
    }

    /// Adds a section of the full report in which each paragraph begins with a label. Only the first two paragraphs
    /// get `priority`, so that a long list cannot displace the other sections.
    pub(in crate::render::terminal) fn add_list(&mut self, priority: Priority, noun: &'static str, text: &str) {
        let lines: Vec<&str> = text.lines().collect();
        let is_continuation = |line: &str| visible(line).take(3).all(|(_, letter)| letter == ' ');
        for (index, lines) in lines.chunk_by(|_, next| is_continuation(next)).enumerate() {
            let priority = if index < 2 { priority } else { priority.max(Priority::Detail) };
            self.add_block(priority, &shorten(&lines.join("\n"), PARAGRAPH_LINES), Some(noun), index > 0);
        }
    }

    /// Adds a table as a section of its own. Its last rows may be left out.
    pub(super) fn add_table(&mut self, priority: Priority, text: &str) {
        let lines: Vec<&str> = text.trim_end().lines().collect();
        let together = lines.len().min(3);

        self.add_gap();
        self.add(priority, &lines[..together].join("\n"));
        for line in &lines[together..] {
            self.add_block(Priority::Detail, line, Some("table row"), true);
        }
        self.add_gap();
    }

    pub(super) fn add_block(
        &mut self,
        priority: Priority,
        text: &str,
        noun: Option<&'static str>,
        needs_previous: bool,
    ) {
        self.add_ranked_block((priority, 0), text, noun, needs_previous);
    }

    /// Like [`Self::add_block`], with a rank among the blocks of the same priority.
    pub(super) fn add_ranked_block(
        &mut self,
        (priority, rank): (Priority, usize),
        text: &str,
        noun: Option<&'static str>,
        needs_previous: bool,
    ) {
        let lines: Vec<String> = text.trim_matches('\n').lines().map(clip).collect();
        if !lines.is_empty() {
            self.blocks.push(Block { rank, noun, needs_previous, ..Block::new(lines, priority) });
        }
    }

    /// The text of the screen, which leaves `reserved` lines free for the command's other output. The last line counts
    /// what was left out, and ends with `more`, which says where to find it.
    pub fn render(mut self, reserved: usize, more: &str) -> String {
        self.add_gap();
        let room = self.height.saturating_sub(reserved + 1);

        let mut order: Vec<usize> = (0..self.blocks.len()).collect();
        order.stable_sort_by_key(|index| (self.blocks[*index].priority, self.blocks[*index].rank));
        for index in order {
            if self.blocks[index].needs_previous && !self.blocks[index - 1].is_shown {
                continue;
            }
            self.blocks[index].is_shown = true;
            if self.blocks[index].priority != Priority::Always && self.shown_lines().len() > room {
                self.blocks[index].is_shown = false;
            }
        }

        let mut out = String::new();
        for line in self.shown_lines() {
            push(&mut out, line);
        }
        push(&mut out, &self.style.dim(&clip(&format!("more   {more}{}", self.omissions()))));
        out
    }

    fn shown_lines(&self) -> Vec<&str> {
        let mut lines = Vec::new();
        for block in self.blocks.iter().filter(|block| block.is_shown) {
            if block.lines.is_empty() && lines.last() != Some(&"") {
                lines.push("");
            }
            lines.extend(block.lines.iter().map(String::as_str));
        }
        lines
    }

    /// For example `; not shown here: 2 warnings, 1 SLO`.
    fn omissions(&self) -> String {
        let mut counts: SortedMap<&str, usize> = SortedMap::new();
        for noun in self.blocks.iter().filter(|block| !block.is_shown).filter_map(|block| block.noun) {
            *counts.entry(noun).or_default() += 1;
        }
        if counts.is_empty() {
            return String::new();
        }

        let counts: Vec<String> = counts.into_iter().rev().map(|(noun, count)| counted(count, noun)).collect();
        format!("; not shown here: {}", counts.join(", "))
    }
}

/// What a section renderer writes.
pub(in crate::render::terminal) fn rendered(write: impl FnOnce(&mut String)) -> String {
    let mut out = String::new();
    write(&mut out);
    out
}

/// Like [`rendered`], but shortened to the length of a paragraph.
pub(super) fn paragraph(write: impl FnOnce(&mut String)) -> String {
    shorten(&rendered(write), PARAGRAPH_LINES)
}

/// A wrapped paragraph with a label in the left margin, or nothing if there is no text.
pub(super) fn labelled(label: &str, text: &str) -> String {
    if text.is_empty() {
        return String::new();
    }
    paragraph(|out| say(out, &format!("  {label:<8} "), text))
}

/// The first lines of a text, with an ellipsis if there are more.
pub(super) fn shorten(text: &str, max_lines: usize) -> String {
    let mut lines = text.trim_end().lines();
    let kept = Vec::from_iter(lines.by_ref().take(max_lines)).join("\n");
    if lines.next().is_some() { kept + " …" } else { kept }
}

/// The characters of a line that are not part of a colour code, each with its byte offset.
fn visible(line: &str) -> impl Iterator<Item = (usize, char)> {
    let mut is_in_code = false;
    line.char_indices().filter(move |(_, letter)| {
        let is_hidden = is_in_code || *letter == '\u{1b}';
        is_in_code = is_hidden && *letter != 'm';
        !is_hidden
    })
}

/// Truncates a line that is wider than the screen.
fn clip(line: &str) -> String {
    let mut width = 0;
    let mut end = 0;
    for (offset, letter) in visible(line) {
        if width < WIDTH {
            end = offset;
        }
        width += letter.width().unwrap_or(0);
        if width > WIDTH {
            let reset = if line.contains('\u{1b}') { "\u{1b}[0m" } else { "" };
            return format!("{}…{reset}", &line[..end]);
        }
    }
    line.to_owned()
}
