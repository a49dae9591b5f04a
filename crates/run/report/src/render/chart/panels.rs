//! Draws a [`Chart`]: panels stacked on one time axis, with the phases and faults above them.

use std::ops::Range;

use collections::{SortedMap, StableSort};
use plotters::style::{Color, RGBColor};

use super::axis::{ValueAxis, time_ticks};
use super::layout::{LEFT, Legend, RIGHT, Section, TEXT_WIDTH, WIDTH, stack};
use super::model::{Band, Chart, Curve, Panel, Span};
use super::run::Point;
use super::series::Series;
use super::stripes::{Line, stripes_of_hidden};
use super::style::{SHADE_OPACITY, Style};
use crate::metrics::unit::Unit;
use crate::render::svg::{
    BAD, CARD, Canvas, DIM, HPos, IDLE, LINE, MARGIN, Pixel, SERIES, TEXT, WARN, abbreviate, width_of,
};
use crate::text::format::{megabytes, rate};

/// The height of the subtitle, and of each row of phases or faults. This constant and the next two are in pixels.
const ROW_HEIGHT: i32 = LINE + 2;
/// The space between the legend of a panel and its curves.
const SPACE_ABOVE: i32 = 10;
/// The space below the curves of a panel, for the labels of the time axis.
const SPACE_BELOW: i32 = 28;

/// A latency curve is interrupted where it has no samples for more than this many seconds.
const MAX_GAP_SECONDS: f64 = 1.1;

/// The value axis makes room for the limit of an SLO that is at most this many times the usual value.
const MAX_LIMIT_FACTOR: f64 = 2.0;

/// Overlapping faults are spread over at most this many rows.
const MAX_FAULT_ROWS: usize = 3;

/// An uninterrupted part of a curve that is drawn in one style.
struct Piece {
    pixels: Vec<Pixel>,
    is_lower_bound: bool,
}

/// The time axis that the panels share, and the rows of faults on it.
struct Timeline {
    seconds: Range<f64>,
    axis: ValueAxis,
    faults: Vec<Band>,
}

impl Chart {
    pub fn svg(self) -> String {
        let Self { title, subtitle, caption, seconds, phases, faults, panels } = self;
        let axis = ValueAxis::between(seconds.start, seconds.end, false, [LEFT, RIGHT]);
        let mut timeline = Timeline { seconds, axis, faults: Vec::new() };
        timeline.faults = faults.into_iter().flat_map(|band| timeline.split_band(band)).collect();

        let header = Section::new(ROW_HEIGHT * (2 + timeline.faults.len() as i32) + 4, |canvas, top| {
            canvas.label(DIM, &abbreviate(&subtitle, TEXT_WIDTH), (MARGIN, top + 4), HPos::Left);
            timeline.draw_band(canvas, "phases", &phases, SERIES[0], top + ROW_HEIGHT);
            for (band, row) in timeline.faults.iter().zip(2..) {
                timeline.draw_band(canvas, &band.name, &band.spans, band.colour, top + ROW_HEIGHT * row);
            }
        });
        let mut sections = vec![header];
        sections.extend(panels.iter().map(|panel| timeline.section(panel)));
        stack(&title, sections, &caption)
    }
}

impl Timeline {
    /// Moves each visible span to the first row where it does not cover another span or name, or else to the last row.
    fn split_band(&self, mut band: Band) -> Vec<Band> {
        let mut rows = Vec::new();
        let mut filled_to = [0; MAX_FAULT_ROWS];
        for span in band.spans {
            let Some(columns) = self.columns(&span) else { continue };
            let name = self.name_columns(&span);
            let row = filled_to.iter().position(|end| *end <= name.start).unwrap_or(MAX_FAULT_ROWS - 1);
            filled_to[row] = columns.end.max(name.end);
            if row == rows.len() {
                // Only the first row has the band's name.
                rows.push(Band { name: std::mem::take(&mut band.name), colour: band.colour, spans: Vec::new() });
            }
            rows[row].spans.push(span);
        }
        rows
    }

    /// The x coordinate of a time.
    fn column(&self, seconds: f64) -> i32 {
        self.axis.pixel(seconds).min(RIGHT)
    }

    /// The range of x coordinates that a span covers, or `None` if no part of the span is in view.
    fn columns(&self, span: &Span) -> Option<Range<i32>> {
        let is_before = span.seconds.start < self.seconds.start && span.seconds.end <= self.seconds.start;
        if is_before || span.seconds.start > self.seconds.end {
            return None;
        }
        let left = self.column(span.seconds.start);
        Some(left..(self.column(span.seconds.end) - 1).max(left + 2))
    }

    /// The range of x coordinates of a span's name. The name begins where the span begins, or further left if it would
    /// otherwise extend beyond the chart.
    fn name_columns(&self, span: &Span) -> Range<i32> {
        let left = self.column(span.seconds.start).min(WIDTH - 3 - width_of(&span.name)).max(LEFT);
        left..left + width_of(&span.name)
    }

    /// Draws a row of spans. A name is left out if it would run into the next one.
    fn draw_band(&self, canvas: &Canvas<'_>, name: &str, spans: &[Span], colour: RGBColor, top: i32) {
        let middle = top + LINE / 2;
        canvas.label(DIM, name, (LEFT - 6, middle), HPos::Right);

        let mut next_name = WIDTH;
        for span in spans.iter().rev() {
            let Some(columns) = self.columns(span) else { continue };
            let fill = if span.is_active { colour } else { IDLE };
            canvas.rectangle(fill.mix(0.28), [(columns.start, top), (columns.end, top + LINE)]);

            let name = self.name_columns(span);
            if name.end <= next_name {
                canvas.label(TEXT, &span.name, (name.start + 3, middle), HPos::Left);
            }
            next_name = next_name.min(name.start);
        }
    }

    fn section<'a>(&'a self, panel: &'a Panel) -> Section<'a> {
        let mut values: Vec<f64> = Vec::new();
        let mut usual: f64 = 0.0;
        for curve in &panel.curves {
            let mut own = Vec::from_iter(self.visible_points(curve).iter().map(|point| point.value));
            own.stable_sort_by(f64::total_cmp);
            usual = usual.max(own.get(own.len() * 95 / 100).copied().unwrap_or(0.0));
            values.extend(own.first().into_iter().chain(own.last()));
        }
        // A limit far above the curves would flatten them, unless the axis is logarithmic.
        let is_in_reach = |limit: &f64| panel.series.is_latency() || *limit <= MAX_LIMIT_FACTOR * usual;
        let limits = panel.limits.iter().map(|limit| limit.value).filter(|limit| *limit > 0.0 && is_in_reach(limit));
        values.extend(limits);
        values.stable_sort_by(f64::total_cmp);
        let axis = value_axis(panel.series, &values, usual, [panel.height, 0]);

        let mut notes = Vec::new();
        if let Some(&peak) = values.last().filter(|peak| **peak > axis.max() * 1.001) {
            let peak = if panel.series == Series::Megabytes { megabytes(peak * 1e6) } else { rate(peak) };
            notes.push(format!("peak {peak}, cut off"));
        }
        if panel.curves.iter().flat_map(|curve| self.visible_points(curve)).any(|point| point.is_lower_bound) {
            notes.push("dashed: lower bound".to_owned());
        }

        let curves = panel.curves.iter().map(|curve| (curve.name.as_str(), Style::plain(curve.colour)));
        let highlight = panel.highlights.first().map(|first| (first.name, Style::of_shade(BAD)));
        let section = Section::new(SPACE_ABOVE + panel.height + SPACE_BELOW, move |canvas, top| {
            let rows = top + SPACE_ABOVE..top + SPACE_ABOVE + panel.height;
            self.draw_panel(canvas, panel, &axis.moved_by(rows.start), rows);
        });
        section.headed(&panel.title, &notes.join("; "), Legend::new(curves.chain(highlight)))
    }

    fn draw_panel(&self, canvas: &Canvas<'_>, panel: &Panel, axis: &ValueAxis, rows: Range<i32>) {
        self.shade_faults(canvas, rows.start, rows.end);
        axis.draw_vertical(canvas, panel.series.unit());
        self.axis.draw_horizontal(canvas, &time_ticks(&self.seconds), rows);
        self.draw_highlights(canvas, panel, axis);

        let mut lines = Vec::new();
        for curve in &panel.curves {
            for piece in self.pieces(curve, panel.series, axis) {
                match piece.pixels[..] {
                    _ if piece.is_lower_bound => canvas.lower_bound(curve.colour, &piece.pixels, axis.pixel(f64::MAX)),
                    [only] => canvas.dot(curve.colour, 2, only),
                    _ => lines.push(Line { colour: curve.colour, pixels: piece.pixels }),
                }
            }
        }
        let stripes = stripes_of_hidden(&lines, LEFT..RIGHT);
        for line in lines.iter().chain(&stripes) {
            canvas.line(line.colour, 2, &line.pixels);
        }
        self.draw_limits(canvas, panel, axis);
    }

    fn draw_limits(&self, canvas: &Canvas<'_>, panel: &Panel, axis: &ValueAxis) {
        for limit in panel.limits.iter().filter(|limit| limit.value <= axis.max()) {
            let row = axis.pixel(limit.value);
            let visible = limit.periods.iter().filter(|it| it.start < self.seconds.end && self.seconds.start < it.end);
            for (index, period) in visible.enumerate() {
                let [left, right] = [period.start, period.end].map(|seconds| self.column(seconds));
                canvas.dashed_line(BAD, [(left, row), (right, row)]);
                if index == 0 {
                    let name = abbreviate(&format!("SLO {}", limit.name), RIGHT - LEFT);
                    let start = left.min(RIGHT - width_of(&name)) + 3;
                    canvas.rectangle(CARD.mix(0.85), [(start, row - LINE + 3), (start + width_of(&name), row - 2)]);
                    canvas.label(BAD, &name, (start, row - LINE / 2), HPos::Left);
                }
            }
        }
    }

    /// Draws each column of pixels at most once, so that the size of the SVG does not grow with the length of the run.
    fn draw_highlights(&self, canvas: &Canvas<'_>, panel: &Panel, axis: &ValueAxis) {
        let mut rows_by_column: SortedMap<i32, [i32; 2]> = SortedMap::new();
        for area in &panel.highlights {
            let left = self.column(area.seconds.start);
            let [top, bottom] = [area.values.end, area.values.start].map(|value| axis.pixel(value));
            for column in left..self.column(area.seconds.end).max(left + 1) {
                let rows = rows_by_column.entry(column).or_insert([top, bottom]);
                *rows = [rows[0].min(top), rows[1].max(bottom)];
            }
        }

        let columns = Vec::from_iter(rows_by_column);
        for alike in columns.chunk_by(|one, next| one.0 + 1 == next.0 && one.1 == next.1) {
            let (left, [top, bottom]) = alike[0];
            canvas.rectangle(BAD.mix(SHADE_OPACITY), [(left, top), (left + alike.len() as i32, bottom)]);
        }
    }

    /// Shades the times at which a fault with an effect was active in any run. Overlapping faults are shaded only once.
    fn shade_faults(&self, canvas: &Canvas<'_>, top: i32, bottom: i32) {
        let spans = self.faults.iter().flat_map(|band| &band.spans).filter(|span| span.is_active);
        let mut all: Vec<Range<i32>> = spans.filter_map(|span| self.columns(span)).collect();
        all.stable_sort_by_key(|columns| columns.start);
        let mut shaded_to = LEFT;
        for columns in all {
            if columns.end > shaded_to {
                canvas.rectangle(WARN.mix(0.1), [(columns.start.max(shaded_to), top), (columns.end, bottom)]);
                shaded_to = columns.end;
            }
        }
    }

    /// The points of a curve that are in view. Where a horizontal segment crosses an edge of the view, a point is added
    /// at that edge, so that a step curve reaches the edge.
    fn visible_points(&self, curve: &Curve) -> Vec<Point> {
        let Range { start, end } = self.seconds;
        let mut points = Vec::new();
        for (index, point) in curve.points.iter().enumerate() {
            if (start..=end).contains(&point.seconds) {
                points.push(*point);
            }
            let Some(next) = curve.points.get(index + 1).filter(|next| next.value == point.value) else { continue };
            for edge in [start, end] {
                if point.seconds < edge && edge < next.seconds {
                    points.push(Point { seconds: edge, ..*point });
                }
            }
        }
        points
    }

    /// Converts a curve to lines of pixels. Each x coordinate keeps only its first, lowest, highest and last value, so
    /// the size of the SVG does not grow with the length of the run.
    fn pieces(&self, curve: &Curve, series: Series, axis: &ValueAxis) -> Vec<Piece> {
        let gap = MAX_GAP_SECONDS.max((self.seconds.end - self.seconds.start) / 100.0);
        let mut points = self.visible_points(curve);

        // If one point at an x coordinate is a lower bound, all points there count as such. This limits the number of
        // pieces.
        for same_column in points.chunk_by_mut(|point, next| self.column(point.seconds) == self.column(next.seconds)) {
            let has_bound = same_column.iter().any(|point| point.is_lower_bound);
            for point in same_column {
                point.is_lower_bound = has_bound;
            }
        }

        let mut pieces = Vec::new();
        let is_joined = |point: &Point, next: &Point| {
            point.is_lower_bound == next.is_lower_bound && (!series.is_latency() || next.seconds - point.seconds <= gap)
        };
        for joined in points.chunk_by(is_joined) {
            let mut pixels = Vec::new();
            for same_column in joined.chunk_by(|point, next| self.column(point.seconds) == self.column(next.seconds)) {
                let column = self.column(same_column[0].seconds);
                let rows: Vec<i32> = same_column.iter().map(|point| axis.pixel(point.value)).collect();
                for row in [rows.first(), rows.iter().min(), rows.iter().max(), rows.last()].into_iter().flatten() {
                    extend_line(&mut pixels, column, *row);
                }
            }
            pieces.push(Piece { pixels, is_lower_bound: joined[0].is_lower_bound });
        }
        pieces
    }
}

/// Adds a pixel to a line. Of a horizontal segment, only the two ends are kept.
fn extend_line(pixels: &mut Vec<Pixel>, column: i32, row: i32) {
    match pixels[..] {
        [.., last] if last == (column, row) => return,
        [.., (_, before), (_, last)] if before == row && last == row => pixels.truncate(pixels.len() - 1),
        _ => {}
    }
    pixels.push((column, row));
}

/// The axis for a panel's values, which are sorted. No curve is above `usual` for more than 5 % of the time.
fn value_axis(series: Series, values: &[f64], usual: f64, ends: [i32; 2]) -> ValueAxis {
    let peak = values.last().copied().filter(|peak| *peak > 0.0).unwrap_or(1.0);
    if series.is_latency() {
        return ValueAxis::logarithmic(values.first().copied().unwrap_or(1.0), peak, ends);
    }

    if series.unit() == Unit::Percent {
        return ValueAxis::linear(100.0, 1.0, ends);
    }

    // Cut off a rare burst, which would make the outage before it too small to see.
    let max = if series.has_bursts() && usual > 0.0 && peak > 2.0 * usual { 1.5 * usual } else { peak };
    ValueAxis::linear(max, if series == Series::Megabytes { 0.0 } else { 1.0 }, ends)
}
