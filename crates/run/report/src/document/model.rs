//! A document: the verdict of a command, and the blocks that explain the verdict.

use crate::document::block::{Block, Content, Priority};
use crate::document::table::Table;
use crate::document::tone::Tone;
use crate::metrics::kind::Kind;
use crate::render::svg;
use crate::text::style::Style;

#[derive(Debug, Default)]
pub struct Document {
    /// The answer in a few words, such as `PASS` or `BEST 64KiB`.
    pub verdict: String,
    /// The colour of the verdict.
    pub tone: Tone,
    /// The question that the command answers. If the title is empty, the full report has no heading.
    pub title: String,
    /// What the screen shows after the verdict, in place of the title.
    pub headline: Option<String>,
    /// The screen shows this exit code after the headline, unless it is 0.
    pub exit_code: u8,
    /// Whether the document describes a failure. The screen may then have more lines.
    pub has_failure: bool,
    /// Where to find the full report. If this is set, the screen says so even if nothing was left out.
    pub more: Option<String>,
    /// Whether the blocks are shown with colours, and verbosely.
    pub style: Style,
    /// The blocks, in the order in which the screen shows them.
    pub blocks: Vec<Block>,
    /// The scenario and the hardware, which are named below each chart.
    pub caption: String,
    /// The key and the meaning of each metric that the tables name.
    pub meanings: Vec<(String, String)>,
    /// Other documents that the full report includes, each with the name of its own folder.
    pub parts: Vec<(String, Document)>,
}

impl Document {
    pub fn new(title: String) -> Self {
        Self { title, ..Self::default() }
    }

    pub fn set_verdict(&mut self, verdict: &str, tone: Tone) {
        self.verdict = verdict.to_owned();
        self.tone = tone;
    }

    pub fn add(&mut self, block: Block) {
        self.blocks.push(block);
    }

    pub fn add_all(&mut self, blocks: impl IntoIterator<Item = Block>) {
        self.blocks.extend(blocks);
    }

    /// Adds blocks that only the full report has.
    pub fn add_to_report(&mut self, blocks: impl IntoIterator<Item = Block>) {
        self.add_all(blocks.into_iter().map(Block::only_in_report));
    }

    /// Puts blocks before all others.
    pub fn prepend(&mut self, blocks: impl IntoIterator<Item = Block>) {
        self.blocks.splice(..0, blocks);
    }

    /// Adds a [`Block::sentence`] for each text.
    pub fn add_sentences(&mut self, texts: impl IntoIterator<Item = String>) {
        self.add_all(texts.into_iter().map(Block::sentence));
    }

    /// Adds sentences that only the full report has.
    pub fn add_report_sentences(&mut self, texts: impl IntoIterator<Item = String>) {
        self.add_to_report(texts.into_iter().map(Block::sentence));
    }

    /// Adds a [`Block::caveat`] for each text.
    pub fn add_caveats(&mut self, texts: impl IntoIterator<Item = String>) {
        self.add_all(texts.into_iter().map(Block::caveat));
    }

    /// Adds a [`Block::note`] for each text.
    pub fn add_notes(&mut self, texts: impl IntoIterator<Item = String>) {
        self.add_all(texts.into_iter().map(Block::note));
    }

    /// Adds a [`Block::list`] whose first items have [`Priority::Decisive`].
    pub fn add_list(&mut self, noun: &'static str, items: impl IntoIterator<Item = Block>) {
        self.add_all(Block::list(Priority::Decisive, noun, items));
    }

    /// Adds the meaning of a metric, unless the document already has it.
    pub fn explain(&mut self, kind: &Kind) {
        if self.meanings.iter().all(|(key, _)| *key != kind.key) {
            self.meanings.push((kind.key.clone(), kind.meaning.clone()));
        }
    }

    /// The blocks of the full report.
    pub(super) fn report_contents(&self) -> impl Iterator<Item = &Content> {
        self.blocks.iter().filter(|block| block.is_in_report).map(|block| &block.content)
    }

    /// The sentences of the full report.
    pub fn sentences(&self) -> Vec<&str> {
        self.report_contents()
            .filter_map(|it| if let Content::Sentence(text) = it { Some(&**text) } else { None })
            .collect()
    }

    /// The notes of the full report.
    pub fn notes(&self) -> Vec<&str> {
        self.report_contents()
            .filter_map(|it| if let Content::Note(text) = it { Some(&**text) } else { None })
            .collect()
    }

    /// The tables of the full report, including those that are only in the JSON and CSV files.
    pub fn tables(&self) -> impl Iterator<Item = &Table> {
        self.report_contents().filter_map(|it| if let Content::Table(table) = it { Some(table) } else { None })
    }

    /// The tables that the full text and the page show.
    pub fn visible_tables(&self) -> impl Iterator<Item = &Table> {
        self.tables().filter(|table| !table.is_hidden)
    }

    /// The name of each chart, and its SVG with the caption.
    pub fn charts(&self) -> impl Iterator<Item = (&str, String)> {
        self.report_contents().filter_map(|content| {
            let Content::Chart { name, svg } = content else { return None };
            Some((name.as_str(), svg::add_caption(svg, std::slice::from_ref(&self.caption))))
        })
    }
}
