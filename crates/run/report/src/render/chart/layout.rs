//! The layout of every chart: a title, a stack of sections with their legends, and a caption.

use super::style::Style;
use crate::render::svg::{self, Canvas, DIM, HPos, LINE, MARGIN, TEXT, abbreviate, width_of, wrap_label};

/// The width of a chart. All sizes in this module are in pixels.
pub const WIDTH: i32 = 640;
/// The x coordinates between which curves are drawn.
pub const LEFT: i32 = 70;
pub const RIGHT: i32 = WIDTH - 30;
/// The room for a line of text.
pub const TEXT_WIDTH: i32 = WIDTH - 2 * MARGIN;

const TITLE_HEIGHT: i32 = 34;
/// The maximum width of the title, measured in the font of labels. The title's own font is larger.
const TITLE_WIDTH: i32 = 510;
/// The room for a marker in a legend, and the gap after the name.
const MARKER_WIDTH: i32 = 18;
const GAP: i32 = 16;

/// Draws the body of a section, which begins at the given y coordinate.
type Draw<'a> = Box<dyn Fn(&Canvas<'_>, i32) + 'a>;

/// One part of a chart: a heading, a legend and a body.
pub struct Section<'a> {
    heading: String,
    /// A remark to the right of the heading.
    note: String,
    legend: Legend,
    body_height: i32,
    draw_body: Draw<'a>,
}

impl<'a> Section<'a> {
    /// A section that has only a body. `draw_body` gets the y coordinate of its top.
    pub fn new(body_height: i32, draw_body: impl Fn(&Canvas<'_>, i32) + 'a) -> Self {
        let legend = Legend::new([]);
        Self { heading: String::new(), note: String::new(), legend, body_height, draw_body: Box::new(draw_body) }
    }

    pub fn headed(self, heading: &str, note: &str, legend: Legend) -> Self {
        Self { heading: heading.to_owned(), note: note.to_owned(), legend, ..self }
    }

    const fn heading_height(&self) -> i32 {
        if self.heading.is_empty() && self.note.is_empty() { 0 } else { LINE }
    }

    fn height(&self) -> i32 {
        self.heading_height() + self.legend.height() + self.body_height
    }

    fn draw(&self, canvas: &Canvas<'_>, top: i32) {
        let middle = top + LINE / 2;
        let mut heading_width = TEXT_WIDTH;
        if !self.note.is_empty() {
            canvas.label(DIM, &self.note, (WIDTH - MARGIN, middle), HPos::Right);
            heading_width -= width_of(&self.note) + GAP;
        }
        if !self.heading.is_empty() {
            canvas.label(TEXT, &abbreviate(&self.heading, heading_width), (MARGIN, middle), HPos::Left);
        }
        self.legend.draw(canvas, top + self.heading_height());
        (self.draw_body)(canvas, top + self.heading_height() + self.legend.height());
    }
}

/// Returns the SVG of a chart. A legend is left out if the previous section has the same one.
pub fn stack(title: &str, mut sections: Vec<Section<'_>>, caption: &[String]) -> String {
    for index in (1..sections.len()).rev() {
        if sections[index].legend == sections[index - 1].legend {
            sections[index].legend = Legend::new([]);
        }
    }

    let height = TITLE_HEIGHT + sections.iter().map(Section::height).sum::<i32>();
    let drawing = svg::render(WIDTH, height, &abbreviate(title, TITLE_WIDTH), &|canvas| {
        let mut top = TITLE_HEIGHT;
        for section in &sections {
            section.draw(canvas, top);
            top += section.height();
        }
    });
    svg::add_caption(&drawing, caption)
}

/// The names of curves, in columns. A long name continues in entries without a marker.
#[derive(PartialEq)]
pub struct Legend {
    entries: Vec<(Option<Style>, String)>,
    columns: usize,
    column_width: i32,
}

impl Legend {
    /// A curve without a name gets no entry.
    pub fn new<'a>(curves: impl IntoIterator<Item = (&'a str, Style)>) -> Self {
        let mut entries = Vec::new();
        let mut column_width = MARKER_WIDTH + GAP;
        for (name, style) in curves {
            let mut style = Some(style);
            entries.extend(wrap_label(name, TEXT_WIDTH - MARKER_WIDTH).into_iter().map(|line| (style.take(), line)));
            column_width = column_width.max(MARKER_WIDTH + width_of(name) + GAP);
        }
        Self { entries, columns: ((TEXT_WIDTH + GAP) / column_width).max(1) as usize, column_width }
    }

    fn height(&self) -> i32 {
        LINE * self.entries.len().div_ceil(self.columns) as i32
    }

    fn draw(&self, canvas: &Canvas<'_>, top: i32) {
        for (index, (style, name)) in self.entries.iter().enumerate() {
            let left = MARGIN + self.column_width * (index % self.columns) as i32;
            let middle = top + LINE * (index / self.columns) as i32 + LINE / 2;
            if let Some(style) = style {
                style.draw_marker(canvas, (left + 6, middle));
            }
            canvas.label(TEXT, name, (left + MARKER_WIDTH, middle), HPos::Left);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn legend(names: &[&str]) -> Legend {
        Legend::new(names.iter().map(|name| (*name, Style::plain(DIM))))
    }

    #[test]
    fn a_legend_that_is_too_wide_takes_more_rows() {
        let one_row = legend(&["offered", "acknowledged"]).height();
        assert_eq!(legend(&["offered", &"a".repeat(50)]).height(), one_row + LINE);
        assert_eq!(legend(&[&"a".repeat(100)]).height(), one_row + LINE);
    }

    #[test]
    fn a_legend_is_not_repeated_in_consecutive_sections() {
        let section = |name| Section::new(50, |_, _| {}).headed("heading", "", legend(&[name]));
        let svg = stack("title", ["a", "a", "a", "b", "a"].map(section).into(), &[]);
        let texts = Vec::from_iter(svg.lines().filter(|line| ["a", "b"].contains(line)));
        assert_eq!(texts, ["a", "b", "a"], "{svg}");
    }
}
