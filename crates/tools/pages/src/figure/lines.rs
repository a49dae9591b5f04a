//! Draws a panel with a numeric x axis: lines, markers, and whiskers for the range of the seeds.

use std::ops::Range;

use collections::StableSort;
use report::chart::layout::{LEFT, RIGHT, Section, WIDTH};
use report::chart::{Tick, ValueAxis};
use report::metrics::Unit;
use report::svg::{BAD, Canvas, DIM, HPos, IDLE, LINE, MARGIN, Pixel, TEXT, abbreviate, width_of};

use super::model::{Curve, LOGARITHMIC_RATIO, Panel, Point, XAxis};

/// The length of the y axis, in pixels.
const PLOT_HEIGHT: i32 = 244;
/// The room for the labels and the title of the x axis.
const SPACE_BELOW: i32 = 50;
/// The distance of the first and the last value from the ends of the x axis.
const INSET: i32 = 20;
/// Each segment of a line is sampled at this many points, which the labels of points must not cover.
const LINE_SAMPLES: i32 = 32;

struct Axes {
    x: ValueAxis,
    y: ValueAxis,
    bottom: i32,
}

impl Axes {
    fn pixel(&self, point: &Point) -> Option<Pixel> {
        Some((self.x.pixel(point.x.median.value), self.y.pixel(point.y?.median.value)))
    }
}

pub(super) fn section(panel: &Panel) -> Section<'_> {
    let y = y_axis(panel, [PLOT_HEIGHT, 0]);
    let heading = axis_title(&panel.y_title, &y);
    // The line above the plot is for the label of a mark.
    let section = Section::new(LINE + PLOT_HEIGHT + SPACE_BELOW, move |canvas, top| {
        draw(canvas, panel, y.moved_by(top + LINE), top + LINE);
    });
    section.headed(&heading, "", panel.legend())
}

fn draw(canvas: &Canvas<'_>, panel: &Panel, y: ValueAxis, plot_top: i32) {
    let bottom = plot_top + PLOT_HEIGHT;
    let (x, ticks) = x_axis(panel);
    let axes = Axes { x, y, bottom };

    canvas.label(TEXT, &axis_title(&panel.x_title, &axes.x), ((LEFT + RIGHT) / 2, bottom + 34), HPos::Center);
    axes.y.draw_vertical(canvas, panel.unit);
    canvas.line(IDLE, 1, &[(LEFT, bottom), (RIGHT, bottom)]);
    axes.x.draw_horizontal(canvas, &ticks, plot_top..bottom);

    if let Some(Tick { at, label }) = &panel.mark {
        let column = axes.x.pixel(*at);
        let left = (column - width_of(label) / 2).min(WIDTH - MARGIN - width_of(label)).max(LEFT);
        canvas.dashed_line(DIM, [(column, plot_top), (column, bottom)]);
        canvas.label(TEXT, label, (left, plot_top - LINE / 2), HPos::Left);
    }

    let mut missing = Vec::new();
    for curve in &panel.curves {
        draw_curve(canvas, curve, &axes, &mut missing);
    }
    draw_labels(canvas, panel, &axes);
}

fn axis_title(title: &str, axis: &ValueAxis) -> String {
    let title = if axis.is_logarithmic() { format!("{title} (log scale)") } else { title.to_owned() };
    abbreviate(title.trim_start(), RIGHT - MARGIN)
}

fn x_axis(panel: &Panel) -> (ValueAxis, Vec<Tick>) {
    if let XAxis::Values(ticks) = &panel.x {
        let mut ticks = ticks.clone();
        ticks.stable_sort_by(|one, other| one.at.total_cmp(&other.at));
        let [min, max] = [ticks.first(), ticks.last()].map(|tick| tick.map_or(0.0, |tick| tick.at));

        // Evenly spaced values stay on a linear axis, however wide their range is.
        let is_skewed = ticks.get(ticks.len().saturating_sub(1) / 2).is_some_and(|middle| middle.at < max / 3.0);
        let is_logarithmic = min > 0.0 && max >= LOGARITHMIC_RATIO * min && is_skewed;
        return (ValueAxis::between(min, max, is_logarithmic, [LEFT + INSET, RIGHT - INSET]), ticks);
    }

    let unit = if let XAxis::Metric(unit) = panel.x { unit } else { Unit::Count };
    let max = panel.points().map(|point| point.x.max).fold(0.0, f64::max);
    let axis = ValueAxis::linear(if max > 0.0 { max } else { 1.0 }, 0.0, [LEFT, RIGHT]);
    let ticks = axis.ticks(unit);
    (axis, ticks)
}

fn y_axis(panel: &Panel, ends: [i32; 2]) -> ValueAxis {
    let max = panel.y_max();
    let min = panel.points().filter_map(|point| point.y).map(|y| y.min).fold(max, f64::min);
    if panel.unit == Unit::Micros && min > 0.0 && max >= LOGARITHMIC_RATIO * min {
        ValueAxis::logarithmic(min, max, ends)
    } else {
        ValueAxis::linear(max, 0.0, ends)
    }
}

/// Draws the line and the markers of a curve. A point that has a problem and no value gets a cross on the x axis;
/// `missing` collects the x coordinates of those crosses, so that each is drawn only once.
fn draw_curve(canvas: &Canvas<'_>, curve: &Curve, axes: &Axes, missing: &mut Vec<i32>) {
    let colour = curve.style.colour;
    for piece in curve.points.split(|point| point.y.is_none()) {
        if curve.is_joined && piece.len() > 1 {
            canvas.line(colour, 2, &Vec::from_iter(piece.iter().filter_map(|point| axes.pixel(point))));
        }
    }

    for point in &curve.points {
        let column = axes.x.pixel(point.x.median.value);
        let Some(y) = point.y else {
            if point.problem.is_some() && !missing.contains(&column) {
                missing.push(column);
                draw_cross(canvas, (column, axes.bottom));
            }
            continue;
        };

        let row = axes.y.pixel(y.median.value);
        canvas.whisker(colour, [(column, axes.y.pixel(y.min)), (column, axes.y.pixel(y.max))]);
        canvas.whisker(colour, [(axes.x.pixel(point.x.min), row), (axes.x.pixel(point.x.max), row)]);
        curve.style.draw_marker(canvas, (column, row));
        if y.median.is_lower_bound {
            canvas.line(colour, 1, &[(column, row), (column, row - 16)]);
            canvas.line(colour, 1, &[(column - 4, row - 11), (column, row - 16), (column + 4, row - 11)]);
        }
        if point.problem.is_some() {
            draw_cross(canvas, (column, row));
        }
    }
}

fn draw_cross(canvas: &Canvas<'_>, (x, y): Pixel) {
    canvas.line(BAD, 2, &[(x - 6, y - 6), (x + 6, y + 6)]);
    canvas.line(BAD, 2, &[(x - 6, y + 6), (x + 6, y - 6)]);
}

/// Writes each point's label at a corner where it covers no marker, line or other label, if there is one.
fn draw_labels(canvas: &Canvas<'_>, panel: &Panel, axes: &Axes) {
    let markers = panel.points().filter_map(|point| axes.pixel(point));
    let mut occupied: Vec<(Range<i32>, i32)> = markers.map(|(x, y)| (x - 5..x + 5, y)).collect();
    let mut on_lines: Vec<Pixel> = Vec::new();
    for pair in panel.curves.iter().filter(|curve| curve.is_joined).flat_map(|curve| curve.points.windows(2)) {
        if let (Some(from), Some(to)) = (axes.pixel(&pair[0]), axes.pixel(&pair[1])) {
            for step in 0..LINE_SAMPLES {
                let between = |start: i32, end: i32| start + (end - start) * step / LINE_SAMPLES;
                on_lines.push((between(from.0, to.0), between(from.1, to.1)));
            }
        }
    }

    for curve in &panel.curves {
        for point in curve.points.iter().filter(|point| !point.label.is_empty()) {
            let Some((x, y)) = axes.pixel(point) else { continue };
            let width = width_of(&point.label);
            let is_free = |&(left, row): &Pixel| {
                let covers = |(columns, other): &(Range<i32>, i32)| {
                    columns.start < left + width && left < columns.end && row.abs_diff(*other) < 13
                };
                let crosses = |pixel: &Pixel| (left..left + width).contains(&pixel.0) && row.abs_diff(pixel.1) < 8;
                let is_inside = left > LEFT && left + width < WIDTH && row + 6 < axes.bottom;
                is_inside && !occupied.iter().any(covers) && !on_lines.iter().any(crosses)
            };

            let corners = [(x + 7, y - 11), (x - 7 - width, y + 11), (x - 7 - width, y - 11), (x + 7, y + 11)];
            if let Some((left, row)) = corners.into_iter().find(is_free) {
                canvas.label(curve.style.colour, &point.label, (left, row), HPos::Left);
                occupied.push((left..left + width, row));
            }
        }
    }
}
