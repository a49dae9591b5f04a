//! What all plots share: a drawing area of plotters that becomes SVG, texts and a legend.

use plotters::coord::Shift;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};
use unicode_width::UnicodeWidthStr;

use crate::markup::legal;

pub type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
pub type DrawResult = Result<(), DrawingAreaErrorKind<std::io::Error>>;

/// The font of labels. In SVG it has some 11 pixels.
pub const FONT: (&str, i32) = ("sans-serif", 14);
/// It shows on light and on dark pages.
pub const GRID: RGBAColor = RGBAColor(128, 128, 128, 0.3);

/// The SVG of a plot with this width, height and title.
pub fn render(size: (u32, u32), title: &str, draw: &dyn Fn(&Area<'_>) -> DrawResult) -> String {
    let mut svg = String::new();
    let area = SVGBackend::with_string(&mut svg, size).into_drawing_area();
    let font = (FONT.0, 17).into_font().style(FontStyle::Bold);
    draw(&area)
        .and_then(|()| area.draw(&Text::new(legal(title), (8, 8), font)))
        .and_then(|()| area.present())
        .expect("a String takes everything");
    drop(area);
    svg
}

/// Writes a label whose middle line passes through `at`.
pub fn label(area: &Area<'_>, text: &str, at: (i32, i32), anchor: HPos) -> DrawResult {
    let style = TextStyle::from(FONT).pos(Pos::new(anchor, VPos::Center));
    area.draw(&Text::new(legal(text), at, style))
}

/// Writes names with their colours in a row that begins at this point.
pub fn legend<'a>(
    area: &Area<'_>,
    entries: impl Iterator<Item = (&'a str, RGBColor)>,
    (mut x, y): (i32, i32),
) -> DrawResult {
    for (name, colour) in entries {
        area.draw(&Circle::new((x, y), 4, colour.filled()))?;
        label(area, name, (x + 8, y), HPos::Left)?;
        x += 28 + 6 * name.width() as i32;
    }
    Ok(())
}
