//! Draws panels of curves, one below the other on one axis of time, with the phases above them and the faults behind.

use std::ops::Range;

use collections::StableSort;
use computer::columns::truncate;
use history::Seconds;
use plotters::prelude::*;
use plotters::style::text_anchor::HPos;
use report::svg::{
    self, Area, DIM, DrawResult, GRID, IDLE, LINE, Legend, MARGIN, SERIES, TEXT, WARN, label_in, width_of,
};
use search::figures::Unit;

use super::run::{Point, Run};
use super::series::Series;

/// The sizes of a plot, in pixels.
const WIDTH: i32 = 640;
const LEFT: i32 = 70;
const RIGHT: i32 = WIDTH - 20;
const HEAD: i32 = 54;
const CURVES: i32 = 100;
/// The room above the curves of a panel, and that below them for the times.
const ABOVE: i32 = 10;
const BELOW: i32 = 28;

/// The most letters of the title, of a line of text, and of a name in a legend.
const TITLE_LETTERS: usize = 66;
const LINE_LETTERS: usize = 88;
const NAME_LETTERS: usize = 82;
/// A curve of latencies is interrupted where it has no samples for longer, in seconds.
const GAP: f64 = 1.1;

pub(super) struct Curve {
    pub name: String,
    pub colour: RGBColor,
    pub points: Vec<Point>,
}

pub(super) struct Panel {
    pub title: String,
    /// It decides the axis.
    pub series: Series,
    pub curves: Vec<Curve>,
}

/// A phase or a fault.
#[derive(PartialEq)]
pub(super) struct Span {
    name: String,
    seconds: Range<f64>,
    /// Whether a phase is measured, or a fault had an effect.
    counts: bool,
}

impl Span {
    /// The phases of a run, later by `shift` seconds.
    pub fn phases(run: &Run<'_>, shift: f64) -> Vec<Self> {
        run.windows.iter().map(|it| Self::new(&it.name, it.start_ns..it.end_ns, shift, it.measured)).collect()
    }

    /// The faults of a run, later by `shift` seconds.
    pub fn faults(run: &Run<'_>, shift: f64) -> Vec<Self> {
        let spans = run.faults.iter().map(|row| &row.span);
        spans.map(|it| Self::new(&it.label, it.start_ns..it.end_ns, shift, it.hits > 0)).collect()
    }

    fn new(name: &str, ns: Range<u64>, shift: f64, counts: bool) -> Self {
        let seconds = Seconds(ns.start).as_f64() + shift..Seconds(ns.end).as_f64() + shift;
        Self { name: name.to_owned(), seconds, counts }
    }

    /// Whether both would be drawn alike.
    pub fn is_like(&self, other: &Self) -> bool {
        let is_near = |one: f64, two: f64| (one - two).abs() < 0.25;
        self.name == other.name
            && is_near(self.seconds.start, other.seconds.start)
            && is_near(self.seconds.end, other.seconds.end)
    }
}

/// The faults of one run, or those that all runs have.
pub(super) struct FaultBand {
    /// Its name beside the axis.
    pub name: String,
    pub colour: RGBColor,
    pub spans: Vec<Span>,
}

pub(super) struct Panels {
    pub title: String,
    pub subtitle: String,
    /// The part of the axis that is shown. It is not empty.
    pub seconds: Range<f64>,
    pub phases: Vec<Span>,
    pub faults: Vec<FaultBand>,
    pub panels: Vec<Panel>,
}

impl Panels {
    pub fn svg(mut self) -> String {
        self.faults.retain(|band| !band.spans.is_empty());
        for curve in self.panels.iter_mut().flat_map(|panel| &mut panel.curves) {
            curve.name = fitted(&curve.name, NAME_LETTERS);
        }
        let bands_end = HEAD + (LINE + 2) * (1 + self.faults.len() as i32) + 4;
        let legends: Vec<Legend<'_>> = (0..self.panels.len()).map(|index| self.legend(index)).collect();
        let height: i32 = legends.iter().map(|legend| legend.height() + LINE + ABOVE + CURVES + BELOW).sum();
        let size = (WIDTH.unsigned_abs(), (bands_end + height).unsigned_abs());
        svg::render(size, &fitted(&self.title, TITLE_LETTERS), &|area| {
            label_in(DIM, area, &fitted(&self.subtitle, LINE_LETTERS), (MARGIN, 38), HPos::Left)?;
            self.band(area, "phases", &self.phases, SERIES[0], HEAD)?;
            for (band, row) in self.faults.iter().zip(1..) {
                self.band(area, &band.name, &band.spans, band.colour, HEAD + (LINE + 2) * row)?;
            }
            let mut top = bands_end;
            for (panel, legend) in self.panels.iter().zip(&legends) {
                let bottom = top + LINE + legend.height() + ABOVE + CURVES;
                legend.draw(area, top + LINE)?;
                self.panel(area, panel, top, bottom)?;
                top = bottom + BELOW;
            }
            Ok(())
        })
    }

    /// The legend of a panel. It is empty if the panel before has the same curves, or the only curve has no name.
    fn legend(&self, index: usize) -> Legend<'_> {
        let entries = |panel: usize| -> Vec<(&str, RGBColor)> {
            let named = self.panels[panel].curves.iter().filter(|curve| !curve.name.is_empty());
            named.map(|curve| (curve.name.as_str(), curve.colour)).collect()
        };
        let mut own = entries(index);
        if index > 0 && own == entries(index - 1) {
            own.clear();
        }
        Legend::new(own.into_iter().map(|(name, colour)| (name, colour.into())), WIDTH)
    }

    fn column(&self, seconds: f64) -> i32 {
        let share = (seconds - self.seconds.start) / (self.seconds.end - self.seconds.start);
        LEFT + (share.clamp(0.0, 1.0) * f64::from(RIGHT - LEFT)).round() as i32
    }

    /// The columns of a span, if a part of it is in view.
    fn columns(&self, span: &Span) -> Option<Range<i32>> {
        let is_before = span.seconds.start < self.seconds.start && span.seconds.end <= self.seconds.start;
        if is_before || span.seconds.start > self.seconds.end {
            return None;
        }
        let left = self.column(span.seconds.start);
        Some(left..(self.column(span.seconds.end) - 1).max(left + 2))
    }

    /// A row of spans. A name begins in its span, and is left out if it would run into the next one.
    fn band(&self, area: &Area<'_>, name: &str, spans: &[Span], colour: RGBColor, top: i32) -> DrawResult {
        let middle = top + LINE / 2;
        label_in(DIM, area, name, (LEFT - 6, middle), HPos::Right)?;
        for (index, span) in spans.iter().enumerate() {
            let Some(columns) = self.columns(span) else { continue };
            let fill = if span.counts { colour } else { IDLE };
            area.draw(&Rectangle::new([(columns.start, top), (columns.end, top + LINE)], fill.mix(0.28).filled()))?;
            let next = spans.get(index + 1).and_then(|next| self.columns(next)).map_or(WIDTH, |next| next.start);
            if columns.start + width_of(&span.name) <= next {
                label_in(TEXT, area, &span.name, (columns.start + 3, middle), HPos::Left)?;
            }
        }
        Ok(())
    }

    /// The title begins at the row `top`, and the curves stand on the row `bottom`.
    fn panel(&self, area: &Area<'_>, panel: &Panel, top: i32, bottom: i32) -> DrawResult {
        let mut values = Vec::new();
        for curve in &panel.curves {
            values.extend(self.visible(curve).iter().map(|point| point.value));
        }
        let scale = Scale::of(panel.series, values, bottom);
        let unit = panel.series.unit();
        let title = fitted(&panel.title, TITLE_LETTERS);
        label_in(TEXT, area, &title, (MARGIN, top + LINE / 2), HPos::Left)?;
        if let Some(peak) = scale.cut_peak {
            let note = format!("peak {}, cut off", unit.show(peak));
            label_in(DIM, area, &note, (RIGHT, top + LINE / 2), HPos::Right)?;
        }
        self.shade_faults(area, bottom)?;
        for tick in &scale.ticks {
            let row = scale.row(*tick);
            area.draw(&PathElement::new([(LEFT, row), (RIGHT, row)], GRID))?;
            label_in(DIM, area, &tick_text(unit, *tick), (LEFT - 6, row), HPos::Right)?;
        }
        self.times(area, bottom)?;
        for (index, curve) in panel.curves.iter().enumerate() {
            // The first curve is wider, so that it still shows where another one covers it.
            let width = if index == 0 && panel.curves.len() > 1 { 3 } else { 2 };
            for piece in self.pieces(curve, &scale) {
                match piece[..] {
                    [only] => area.draw(&Circle::new(only, 2, curve.colour.filled()))?,
                    _ => area.draw(&PathElement::new(piece, curve.colour.stroke_width(width)))?,
                }
            }
        }
        Ok(())
    }

    /// Shades each column in which some run had a fault with an effect.
    fn shade_faults(&self, area: &Area<'_>, bottom: i32) -> DrawResult {
        let spans = self.faults.iter().flat_map(|band| &band.spans).filter(|span| span.counts);
        let mut all: Vec<Range<i32>> = spans.filter_map(|span| self.columns(span)).collect();
        all.stable_sort_by_key(|columns| columns.start);
        let mut shaded_to = LEFT;
        for columns in all {
            if columns.end > shaded_to {
                let corners = [(columns.start.max(shaded_to), bottom - CURVES), (columns.end, bottom)];
                area.draw(&Rectangle::new(corners, WARN.mix(0.1).filled()))?;
                shaded_to = columns.end;
            }
        }
        Ok(())
    }

    fn times(&self, area: &Area<'_>, bottom: i32) -> DrawResult {
        let step = round_up((self.seconds.end - self.seconds.start) / 10.0);
        let first = (self.seconds.start / step).ceil();
        for number in 0..=10 {
            let seconds = (first + f64::from(number)) * step;
            if seconds <= self.seconds.end {
                let column = self.column(seconds);
                area.draw(&PathElement::new([(column, bottom), (column, bottom + 4)], IDLE))?;
                label_in(DIM, area, &format!("{}s", plain(seconds)), (column, bottom + 13), HPos::Center)?;
            }
        }
        Ok(())
    }

    /// The points in view. A curve of steps also has its values at both edges.
    fn visible(&self, curve: &Curve) -> Vec<Point> {
        let Range { start, end } = self.seconds;
        let mut points = Vec::new();
        for (index, point) in curve.points.iter().enumerate() {
            if (start..=end).contains(&point.seconds) {
                points.push(*point);
            }
            let Some(next) = curve.points.get(index + 1).filter(|next| next.value == point.value) else { continue };
            for edge in [start, end] {
                if point.seconds < edge && edge < next.seconds {
                    points.push(Point { seconds: edge, value: point.value });
                }
            }
        }
        points
    }

    /// The lines of a curve, as pixels. Their size is bounded, however long the run was.
    fn pieces(&self, curve: &Curve, scale: &Scale) -> Vec<Vec<(i32, i32)>> {
        let gap = GAP.max((self.seconds.end - self.seconds.start) / 100.0);
        let points = self.visible(curve);
        let mut pieces = Vec::new();
        for joined in points.chunk_by(|point, next| !scale.is_log || next.seconds - point.seconds <= gap) {
            let mut pixels = Vec::new();
            for of_column in joined.chunk_by(|point, next| self.column(point.seconds) == self.column(next.seconds)) {
                let column = self.column(of_column[0].seconds);
                let rows: Vec<i32> = of_column.iter().map(|point| scale.row(point.value)).collect();
                for row in [rows.first(), rows.iter().min(), rows.iter().max(), rows.last()].into_iter().flatten() {
                    extend_line(&mut pixels, column, *row);
                }
            }
            pieces.push(pixels);
        }
        pieces
    }
}

/// Adds a pixel to a line. A level line keeps only its ends.
fn extend_line(pixels: &mut Vec<(i32, i32)>, column: i32, row: i32) {
    match pixels[..] {
        [.., last] if last == (column, row) => return,
        [.., (_, before), (_, last)] if before == row && last == row => drop(pixels.pop()),
        _ => {}
    }
    pixels.push((column, row));
}

/// The axis of values of a panel.
struct Scale {
    /// At least two, in rising order. The first is at the bottom, the last at the top.
    ticks: Vec<f64>,
    is_log: bool,
    /// The highest value, if it is above the top.
    cut_peak: Option<f64>,
    /// The row of the first tick.
    bottom: i32,
}

impl Scale {
    fn of(series: Series, mut values: Vec<f64>, bottom: i32) -> Self {
        values.stable_sort_by(f64::total_cmp);
        let least = values.first().copied().unwrap_or(1.0);
        let peak = values.last().copied().unwrap_or(1.0);
        if series.unit() == Unit::Micros {
            let low = least.log10().floor() as i32;
            let high = (peak.log10().ceil() as i32).max(low + 1);
            let ticks = (low..=high).map(|exponent| 10_f64.powi(exponent)).collect();
            return Self { ticks, is_log: true, cut_peak: None, bottom };
        }
        let usual = values.get(values.len() * 95 / 100).copied().unwrap_or(0.0);
        let most = if series.has_bursts() && usual > 0.0 && peak > 2.0 * usual { 1.5 * usual } else { peak };
        let step = if series == Series::Megabytes && most > 0.0 {
            round_up(most / 4.0)
        } else {
            round_up((most / 4.0).max(1.0))
        };
        let steps = ((most / step).ceil() as u32).max(1);
        let ticks = (0..=steps).map(|number| f64::from(number) * step).collect();
        let cut_peak = (peak > f64::from(steps) * step * 1.001).then_some(peak);
        Self { ticks, is_log: false, cut_peak, bottom }
    }

    fn row(&self, value: f64) -> i32 {
        let place = |value: f64| if self.is_log { value.log10() } else { value };
        let low = place(self.ticks[0]);
        let high = place(self.ticks[self.ticks.len() - 1]);
        let share = (place(value) - low) / (high - low);
        self.bottom - (share.clamp(0.0, 1.04) * f64::from(CURVES)).round() as i32
    }
}

/// The smallest of 1, 2 and 5 times a power of ten that is not below a positive number.
fn round_up(least: f64) -> f64 {
    let power = 10_f64.powf(least.log10().floor());
    [1.0, 2.0, 5.0].into_iter().map(|digit| digit * power).find(|round| *round >= least).unwrap_or(10.0 * power)
}

/// A round number without unnecessary digits.
fn plain(number: f64) -> String {
    format!("{number:.6}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn tick_text(unit: Unit, value: f64) -> String {
    let [one, thousand, million] = match unit {
        Unit::Micros => ["us", "ms", "s"],
        Unit::PerSecond => ["/s", "k/s", "M/s"],
        Unit::Count | Unit::Percent => ["", "k", "M"],
    };
    if value >= 1e6 {
        plain(value / 1e6) + million
    } else if value >= 1e3 {
        plain(value / 1e3) + thousand
    } else {
        plain(value) + one
    }
}

/// A text on one line, cut to so many letters.
fn fitted(text: &str, letters: usize) -> String {
    let line = text.replace(char::is_control, " ");
    if truncate(&line, letters) == line { line } else { format!("{}…", truncate(&line, letters - 1)) }
}
