//! What all charts share: the colours of the pages, and a [`Canvas`] that becomes SVG.
//!
//! A plot is drawn in the colours of the light theme, and an embedded style sheet replaces them if the reader prefers a
//! dark theme. Plots are narrow, so that their texts can be read on a phone.

use plotters::coord::Shift;
use plotters::element::DashedPathElement;
use plotters::prelude::*;
pub use plotters::style::RGBColor;
pub use plotters::style::text_anchor::HPos;
use plotters::style::text_anchor::{Pos, VPos};
use unicode_width::UnicodeWidthStr;

use crate::text::columns::truncate;
use crate::text::markup::legal;

/// A column and a row, counted from the top left corner.
pub type Pixel = (i32, i32);

const INFALLIBLE: &str = "writing to a String cannot fail";

const fn rgb(hex: u32) -> RGBColor {
    let [_, red, green, blue] = hex.to_be_bytes();
    RGBColor(red, green, blue)
}

/// The background colour of a plot.
pub(crate) const CARD: RGBColor = rgb(0xffffff);
pub const TEXT: RGBColor = rgb(0x1b2230);
pub const DIM: RGBColor = rgb(0x596377);
pub(crate) const GRID: RGBColor = rgb(0xdde1e8);
pub const WARN: RGBColor = rgb(0xa36200);
pub const BAD: RGBColor = rgb(0xc2252d);
/// A grey for curves and spans of minor importance.
pub const IDLE: RGBColor = rgb(0x9aa3b3);
/// The colours of curves, in the order in which they are assigned.
pub const SERIES: [RGBColor; 6] =
    [rgb(0x0b6bcb), rgb(0xc2408f), rgb(0x008a8a), rgb(0x7a7a00), rgb(0x8a4fd3), rgb(0x8c5a3c)];

/// The colours of curves that stand for runs or for the values of a setting. No metric has one of these colours.
pub const FAMILY: [RGBColor; 12] = [
    rgb(0xe07000),
    rgb(0x7b52d1),
    rgb(0x2e9e44),
    rgb(0x4d6a85),
    rgb(0xc9a400),
    rgb(0x22b5e0),
    rgb(0x9c5f34),
    rgb(0xf285b0),
    rgb(0x8fbf26),
    rgb(0xa8326b),
    rgb(0x9a9cf5),
    rgb(0x2b7562),
];

/// The colour of a metric in every chart.
pub fn metric_colour(name: &str) -> RGBColor {
    match name {
        "offered" | "max" => IDLE,
        "errors" => BAD,
        "p99" => SERIES[1],
        "consumed" | "e2e-p99" => SERIES[2],
        "capacity" | "p99.9" => SERIES[3],
        _ => SERIES[0],
    }
}

struct Colour {
    /// The name of the CSS variable for this colour.
    name: &'static str,
    light: RGBColor,
    dark: RGBColor,
}

const PALETTE: [Colour; 15] = [
    Colour { name: "page", light: rgb(0xf5f6f8), dark: rgb(0x10141b) },
    Colour { name: "card", light: CARD, dark: rgb(0x191f29) },
    Colour { name: "text", light: TEXT, dark: rgb(0xe3e8f0) },
    Colour { name: "dim", light: DIM, dark: rgb(0x9ba6b8) },
    Colour { name: "line", light: GRID, dark: rgb(0x303948) },
    Colour { name: "good", light: rgb(0x17753c), dark: rgb(0x56c983) },
    Colour { name: "warn", light: WARN, dark: rgb(0xeeb04a) },
    Colour { name: "bad", light: BAD, dark: rgb(0xff7b80) },
    Colour { name: "idle", light: IDLE, dark: rgb(0x667085) },
    Colour { name: "c0", light: SERIES[0], dark: rgb(0x62aeff) },
    Colour { name: "c1", light: SERIES[1], dark: rgb(0xf78acb) },
    Colour { name: "c2", light: SERIES[2], dark: rgb(0x3fd0c9) },
    Colour { name: "c3", light: SERIES[3], dark: rgb(0xc9c95a) },
    Colour { name: "c4", light: SERIES[4], dark: rgb(0xbf95ff) },
    Colour { name: "c5", light: SERIES[5], dark: rgb(0xd6a283) },
];

const DARK_THEME_QUERY: &str = "@media (prefers-color-scheme: dark)";

/// The font of labels. The library plotters scales this size to about 12 pixels in the SVG.
const FONT: (&str, i32) = ("system-ui, sans-serif", 15);
/// A generous estimate of the width of one character, in pixels.
const CHAR_WIDTH: i32 = 7;
/// The height of a line of text, in pixels.
pub const LINE: i32 = 18;
/// The space between the edge of a plot and its texts, in pixels.
pub const MARGIN: i32 = 10;

/// Formats a colour exactly as plotters writes it into an SVG, so that a CSS selector can match it.
fn hex(RGBColor(red, green, blue): RGBColor) -> String {
    format!("#{red:02X}{green:02X}{blue:02X}")
}

/// The colours as variables for the style sheet of a page.
pub fn css_variables() -> String {
    let light = PALETTE.map(|Colour { name, light, .. }| format!("--{name}: {};", hex(light))).join(" ");
    let dark = PALETTE.map(|Colour { name, dark, .. }| format!("--{name}: {};", hex(dark))).join(" ");
    format!(":root {{ {light} }}\n{DARK_THEME_QUERY} {{ :root {{ {dark} }} }}\n")
}

/// Returns the SVG of a plot with this size and title. `draw` draws the contents.
pub(crate) fn render(width: i32, height: i32, title: &str, draw: &dyn Fn(&Canvas<'_>)) -> String {
    let mut svg = String::new();
    let size = (width.unsigned_abs(), height.unsigned_abs());
    let canvas = Canvas(SVGBackend::with_string(&mut svg, size).into_drawing_area());
    canvas.0.fill(&CARD).expect(INFALLIBLE);
    draw(&canvas);
    let font = (FONT.0, 17).into_font().style(FontStyle::Bold).color(&TEXT);
    canvas.0.draw(&Text::new(legal(title), (MARGIN, MARGIN), font)).expect(INFALLIBLE);
    canvas.0.present().expect(INFALLIBLE);
    drop(canvas);

    // Add the dark variant of each colour that was used.
    let mut rules = String::new();
    for Colour { light, dark, .. } in PALETTE {
        for property in ["fill", "stroke"] {
            let attribute = format!("{property}=\"{}\"", hex(light));
            if svg.contains(&attribute) {
                rules.push_str(&format!("[{attribute}] {{ {property}: {} }} ", hex(dark)));
            }
        }
    }
    svg.replacen('\n', &format!("\n<style>{DARK_THEME_QUERY} {{ {rules}}}</style>\n"), 1)
}

/// Extends the SVG of a chart downwards by some paragraphs of text.
pub fn add_caption(svg: &str, paragraphs: &[String]) -> String {
    let (root, body) = svg.split_once('\n').unwrap_or_default();
    let [width, height] = [" width=\"", " height=\""].map(|attribute| {
        let value = root.split(attribute).nth(1).and_then(|rest| rest.split('"').next()?.parse::<i32>().ok());
        value.expect("the root element has a size")
    });
    let lines = Vec::from_iter(paragraphs.iter().flat_map(|text| wrap_label(text, width - 2 * MARGIN)));
    if lines.is_empty() {
        return svg.to_owned();
    }

    // Render a taller SVG that has only the caption, and append the elements of the original drawing to it.
    let taller = render(width, height + LINE * lines.len() as i32 + MARGIN, "", &|canvas| {
        for (line, number) in lines.iter().zip(0..) {
            canvas.label(DIM, line, (MARGIN, height + LINE * number + LINE / 2), HPos::Left);
        }
    });
    taller.trim_end().trim_end_matches("</svg>").to_owned() + body
}

/// Breaks a text into labels of at most `width` pixels, between words if possible.
pub(crate) fn wrap_label(text: &str, width: i32) -> Vec<String> {
    let text = text.replace(char::is_control, " ");
    let mut rest = text.trim();
    let mut lines = Vec::new();
    while !rest.is_empty() {
        let fitting = truncate(rest, (width / CHAR_WIDTH).max(4) as usize);
        let end = if fitting == rest { rest.len() } else { fitting.rfind(' ').unwrap_or(fitting.len()) };
        lines.push(rest[..end].to_owned());
        rest = rest[end..].trim_start();
    }
    lines
}

/// Fits a label into `width` pixels by leaving out its middle, because similar names often differ at the end.
pub fn abbreviate(text: &str, width: i32) -> String {
    let text = text.replace(char::is_control, " ");
    if width_of(&text) <= width {
        return text.trim().to_owned();
    }
    let half = (width / CHAR_WIDTH - 1).max(2) as usize / 2;
    let reversed: String = text.chars().rev().collect();
    format!("{}…{}", truncate(&text, half), String::from_iter(truncate(&reversed, half).chars().rev()))
}

/// The width of a label in pixels.
pub fn width_of(text: &str) -> i32 {
    CHAR_WIDTH * text.width() as i32
}

/// The drawing area of a chart.
pub struct Canvas<'a>(DrawingArea<SVGBackend<'a>, Shift>);

impl Canvas<'_> {
    /// Writes a label whose middle line passes through `at`.
    pub fn label(&self, colour: RGBColor, text: &str, at: Pixel, anchor: HPos) {
        let style = FONT.into_font().color(&colour).pos(Pos::new(anchor, VPos::Center));
        self.0.draw(&Text::new(legal(text), at, style)).expect(INFALLIBLE);
    }

    pub fn line(&self, colour: RGBColor, width: u32, pixels: &[Pixel]) {
        self.0.draw(&PathElement::new(pixels, colour.stroke_width(width))).expect(INFALLIBLE);
    }

    pub fn dashed_line(&self, colour: RGBColor, ends: [Pixel; 2]) {
        self.0.draw(&DashedPathElement::new(ends, 4, 4, colour)).expect(INFALLIBLE);
    }

    /// Draws a dashed line, and shades the area up to the row `top`, in which the true values may lie.
    pub(crate) fn lower_bound(&self, colour: RGBColor, pixels: &[Pixel], top: i32) {
        let (Some(&(left, _)), Some(&(right, last_row))) = (pixels.first(), pixels.last()) else { return };

        // The extra pixels make a single point visible.
        let line = [pixels, &[(right + 2, last_row)]].concat();
        let area = [&line[..], &[(right + 2, top), (left, top)]].concat();
        self.0.draw(&Polygon::new(area, colour.mix(0.15))).expect(INFALLIBLE);
        self.0.draw(&DashedPathElement::new(line, 4, 4, colour)).expect(INFALLIBLE);
    }

    /// Draws a horizontal or vertical range with a cap at each end. An empty range is left out.
    pub fn whisker(&self, colour: RGBColor, [from, to]: [Pixel; 2]) {
        let cap = |(x, y): Pixel| if from.0 == to.0 { [(x - 4, y), (x + 4, y)] } else { [(x, y - 4), (x, y + 4)] };
        if from != to {
            self.line(colour, 1, &[cap(from), [from, to], cap(to)].concat());
        }
    }

    pub(crate) fn polygon(&self, colour: RGBColor, corners: &[Pixel]) {
        self.0.draw(&Polygon::new(corners, colour.filled())).expect(INFALLIBLE);
    }

    pub fn dot(&self, colour: impl Color, radius: i32, at: Pixel) {
        self.0.draw(&Circle::new(at, radius, colour.filled())).expect(INFALLIBLE);
    }

    pub fn rectangle(&self, colour: impl Color, corners: [Pixel; 2]) {
        self.0.draw(&Rectangle::new(corners, colour.filled())).expect(INFALLIBLE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_style_sheet_of_a_plot_maps_its_colours_to_the_dark_theme() {
        let svg = render(100, 100, "title", &|canvas| canvas.line(SERIES[0], 1, &[(0, 0), (9, 9)]));
        let style = svg.lines().nth(1).unwrap();
        for rule in [r##"[fill="#FFFFFF"] { fill: #191F29 }"##, r##"[stroke="#0B6BCB"] { stroke: #62AEFF }"##] {
            assert!(style.starts_with("<style>@media") && style.contains(rule), "{style}");
        }
        assert!(css_variables().contains("--c0: #0B6BCB;") && css_variables().contains("--c0: #62AEFF;"));
    }
}
