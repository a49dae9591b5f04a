//! Draws a panel of categories as horizontal bars, which leave room for long names.

use report::chart::layout::{Section, TEXT_WIDTH, WIDTH};
use report::svg::{BAD, Canvas, DIM, HPos, IDLE, LINE, MARGIN, TEXT, abbreviate, width_of};

use super::model::{Panel, Point};

const BAR_HEIGHT: i32 = 18;
const GAP: i32 = 12;
/// If a category's name is wider, all names stand above their bars instead of beside them.
const MAX_NAME_WIDTH: i32 = 180;

fn name_width(names: &[String]) -> i32 {
    names.iter().map(|name| width_of(name)).max().unwrap_or(0)
}

/// The height of one category, which has a bar for each curve.
fn group_height(panel: &Panel, names: &[String]) -> i32 {
    let heading = if name_width(names) > MAX_NAME_WIDTH { LINE } else { 0 };
    heading + BAR_HEIGHT * panel.curves.len() as i32 + GAP
}

pub(super) fn section<'a>(panel: &'a Panel, names: &'a [String]) -> Section<'a> {
    let height = group_height(panel, names) * names.len() as i32 + GAP;
    let heading =
        if panel.y_title.is_empty() { String::new() } else { format!("{}, by {}", panel.y_title, panel.x_title) };
    Section::new(height, |canvas, top| draw(canvas, panel, names, top)).headed(&heading, "", panel.legend())
}

fn draw(canvas: &Canvas<'_>, panel: &Panel, names: &[String], top: i32) {
    let has_headings = name_width(names) > MAX_NAME_WIDTH;
    let left = MARGIN + GAP + if has_headings { 0 } else { name_width(names) };
    let right = WIDTH - 2 * MARGIN - panel.points().map(|it| width_of(&bar_label(panel, it))).max().unwrap_or(0);
    let max = panel.y_max();
    let column = |value: f64| left + (f64::from(right - left) * value.max(0.0) / max).round() as i32;

    for (index, name) in names.iter().enumerate() {
        let bottom = top + group_height(panel, names) * (index as i32 + 1);
        let first = bottom - BAR_HEIGHT * panel.curves.len() as i32;
        if has_headings {
            canvas.label(TEXT, &abbreviate(name, TEXT_WIDTH), (MARGIN, first - LINE / 2), HPos::Left);
        } else {
            canvas.label(TEXT, name, (left - 8, (first + bottom) / 2), HPos::Right);
        }
        canvas.line(IDLE, 1, &[(left, first - 2), (left, bottom + 2)]);

        for (curve, number) in panel.curves.iter().zip(0..) {
            let Some(point) = curve.points.iter().find(|it| it.x.median.value == index as f64) else { continue };
            let row = first + BAR_HEIGHT * number + BAR_HEIGHT / 2;
            if let Some(y) = point.y {
                canvas.rectangle(curve.style.colour, [(left, row - 8), (column(y.median.value), row + 8)]);
                canvas.whisker(TEXT, [(column(y.min), row), (column(y.max), row)]);
            }
            let colour = if point.problem.is_some() { BAD } else { DIM };
            let label_left = column(point.y.map_or(0.0, |y| y.max)) + 6;
            canvas.label(colour, &bar_label(panel, point), (label_left, row), HPos::Left);
        }
    }
}

fn bar_label(panel: &Panel, point: &Point) -> String {
    let value = point.y.map(|y| panel.unit.show_amount(y.median));
    Vec::from_iter(value.as_deref().into_iter().chain(point.problem)).join(", ")
}
