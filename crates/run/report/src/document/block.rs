//! One block of a document: its content, the outputs that show it, and its priority when the screen is too small for
//! all blocks.

use std::fmt::Display;

use crate::document::table::Table;
use crate::text::format::words_of;
use crate::text::layout::{phrases, words_and_numbers};
use crate::text::style::Style;

/// Only this many items at the start of a list get the list's priority. The others get at most [`Priority::Detail`].
const LEADING_ITEMS: usize = 2;

/// The screen is filled with blocks in this order, until it is full. Blocks with the same priority are taken by
/// ascending rank, and then from top to bottom.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Priority {
    /// Never left out: the answer, and the key metrics or the failure.
    Always,
    /// The conditions under which the verdict holds (model, clock, scale), and the first finding of each kind.
    Decisive,
    /// Every missed or undecided SLO, and every warning that changes the answer. If such a block or a decisive one does
    /// not fit, the screen always says that it was left out.
    Caveat,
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

#[derive(Clone, Debug)]
pub enum Content {
    /// A part of the answer.
    Sentence(String),
    /// A condition on which the metrics depend.
    Note(String),
    Table(Table),
    /// A chart. `name` is the name of its SVG file, without the extension.
    Chart {
        name: String,
        svg: String,
    },
    Paragraph(Paragraph),
    /// A paragraph with as many names as fit into two lines, and the number of the others.
    Names {
        head: String,
        introduction: String,
        names: Vec<String>,
    },
    /// A command or a path. It is never wrapped or clipped, so that it can be copied.
    Command(String),
    /// Text that is already laid out.
    Lines(String),
    /// Contents that the screen shows together or not at all.
    Group(Vec<Content>),
    /// An empty line between two sections.
    Gap,
}

/// Colours a text, like [`Style::bad`].
type Paint = fn(Style, &str) -> String;

/// A text that the writers wrap between its phrases.
#[derive(Clone, Debug)]
pub struct Paragraph {
    /// The start of the first line. The other lines are indented by its width.
    head: String,
    pub(super) phrases: Vec<String>,
    separator: &'static str,
    paint: Option<Paint>,
}

impl Paragraph {
    /// Colour codes would count as columns, so the text is wrapped before it is painted.
    pub(super) fn lay_out(&self, style: Style) -> String {
        let text = phrases(&self.head, &self.phrases, self.separator);
        match self.paint {
            Some(paint) => paint(style, &text),
            None => text,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Block {
    pub content: Content,
    pub(super) is_on_screen: bool,
    pub(super) is_in_report: bool,
    pub(super) priority: Priority,
    /// Orders the blocks that have the same priority. A lower rank is more important.
    pub(super) rank: usize,
    /// If the screen leaves the block out, it counts the block under this noun, as in `not shown here: 2 warnings`.
    pub(super) noun: Option<&'static str>,
    /// Whether the block makes sense only after the previous block, like a row of a table.
    pub(super) needs_previous: bool,
}

impl Block {
    /// Creates a block that is always on the screen, and is not in the full report.
    const fn new(content: Content) -> Self {
        let priority = Priority::Always;
        Self { content, is_on_screen: true, is_in_report: false, priority, rank: 0, noun: None, needs_previous: false }
    }

    // The following constructors create blocks for the full report. Only sentences and caveats are also on the screen
    // by default; call `everywhere` to show any of the others there.

    pub fn sentence(text: impl Into<String>) -> Self {
        Self::new(Content::Sentence(text.into())).everywhere()
    }

    /// A sentence that limits or changes the answer. If there are too many for the screen, the screen counts the rest.
    pub fn caveat(text: impl Into<String>) -> Self {
        Self::sentence(text).with_priority(Priority::Caveat).counted_as("important finding")
    }

    pub fn note(text: impl Into<String>) -> Self {
        Self::new(Content::Note(text.into())).only_in_report()
    }

    pub fn table(table: Table) -> Self {
        Self::new(Content::Table(table)).only_in_report()
    }

    pub fn chart(name: &str, svg: String) -> Self {
        Self::new(Content::Chart { name: name.to_owned(), svg }).only_in_report()
    }

    // The following constructors create blocks for the screen. All except `names` can also be put into the full
    // report.

    /// A paragraph whose first line begins with `head`. The screen ignores a paragraph without text.
    pub fn paragraph(head: &str, text: &str) -> Self {
        Self::phrases(head, if text.is_empty() { Vec::new() } else { words_and_numbers(text) }, " ")
    }

    /// Like [`Self::paragraph`], but a line may also end between the digit groups of a number.
    pub(crate) fn words(head: &str, text: &str) -> Self {
        Self::phrases(head, words_of(text), " ")
    }

    /// A paragraph that is wrapped only between phrases, which are joined by `separator`.
    pub(crate) fn phrases(head: &str, phrases: Vec<String>, separator: &'static str) -> Self {
        Self::new(Content::Paragraph(Paragraph { head: head.to_owned(), phrases, separator, paint: None }))
    }

    /// A paragraph with a label at the left edge: `model  hardware ssd`.
    pub fn labelled(label: &str, text: &str) -> Self {
        Self::paragraph(&format!("{label:<6} "), text)
    }

    /// An indented paragraph with a label, as in the report of a run: `  outage   1.0s to 2.9s`.
    pub fn finding(priority: Priority, label: &str, text: &str) -> Self {
        Self::paragraph(&format!("  {label:<8} "), text).with_priority(priority)
    }

    /// A warning with [`Priority::Caveat`] is counted apart from the others, because it changes the answer.
    pub fn warning(priority: Priority, text: &str) -> Self {
        let noun = if priority <= Priority::Caveat { "important warning" } else { "warning" };
        Self::finding(priority, "warning", text).counted_as(noun)
    }

    /// A labelled list of names, shortened to two lines. The screen ignores this block if there are no names.
    pub fn names(label: &str, introduction: &str, names: Vec<String>) -> Self {
        Self::new(Content::Names { head: format!("{label:<6} "), introduction: introduction.to_owned(), names })
    }

    pub fn command(label: &str, command: impl Display) -> Self {
        Self::new(Content::Command(format!("{label:<6} {command}")))
    }

    pub fn lines(text: impl Into<String>) -> Self {
        Self::new(Content::Lines(text.into()))
    }

    pub fn group(blocks: Vec<Self>) -> Self {
        Self::new(Content::Group(blocks.into_iter().map(|block| block.content).collect()))
    }

    pub const fn gap() -> Self {
        Self::new(Content::Gap)
    }

    /// Makes blocks the items of a list, which the screen may end early. Only the first items get `priority`, so that
    /// a long list cannot displace the other sections.
    pub fn list(priority: Priority, noun: &'static str, items: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut list = Vec::new();
        for (index, item) in items.into_iter().enumerate() {
            let priority = if index < LEADING_ITEMS { priority } else { priority.max(Priority::Detail) };
            list.push(item.with_priority(priority).counted_as(noun).after_previous(index > 0));
        }
        list
    }

    pub fn is_chart(&self, wanted: &str) -> bool {
        matches!(&self.content, Content::Chart { name, .. } if name == wanted)
    }

    /// Shows the block both on the screen and in the full report.
    pub fn everywhere(self) -> Self {
        Self { is_on_screen: true, is_in_report: true, ..self }
    }

    pub fn only_on_screen(self) -> Self {
        Self { is_on_screen: true, is_in_report: false, ..self }
    }

    pub fn only_in_report(self) -> Self {
        Self { is_on_screen: false, is_in_report: true, ..self }
    }

    pub fn with_priority(self, priority: Priority) -> Self {
        Self { priority, ..self }
    }

    /// Colours a paragraph, if the document has colours.
    pub(crate) fn painted(mut self, paint: Paint) -> Self {
        if let Content::Paragraph(paragraph) = &mut self.content {
            paragraph.paint = Some(paint);
        }
        self
    }

    pub(crate) fn painted_if(self, condition: bool, paint: Paint) -> Self {
        if condition { self.painted(paint) } else { self }
    }

    pub(crate) fn with_rank(self, rank: usize) -> Self {
        Self { rank, ..self }
    }

    /// Sets the noun under which the screen counts this block if the block does not fit.
    pub fn counted_as(self, noun: &'static str) -> Self {
        Self { noun: Some(noun), ..self }
    }

    /// If `needs_previous` is set, the screen shows this block only if it also shows the previous block.
    pub(crate) fn after_previous(self, needs_previous: bool) -> Self {
        Self { needs_previous, ..self }
    }
}
