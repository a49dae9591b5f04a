//! The plots: throughput, latency and consumer lag over time, with phases as a labelled band and faults as labelled,
//! shaded spans.
//!
//! They are drawn with the SVG backend of plotters, which needs neither fonts nor a network. [`Canvas`] is the layout
//! of all plots, so that they line up when they are stacked.

use std::ops::Range;

use collections::SortedMap;
use history::Seconds;
use plotters::prelude::*;
use plotters::style::text_anchor::HPos;

use crate::format::{self, beyond};
use crate::measure::{BIN_NS, Bin, ReaderRow};
use crate::result::RunResult;
use crate::smooth::smooth;
use crate::svg::{
    self, Area, BAD, DIM, DrawResult, GRID, IDLE, LINE, Legend, MARGIN, SERIES, TEXT, WARN, label_in, width_of,
};

const WIDTH: i32 = 560;
const LEFT: i32 = 60;
const RIGHT: i32 = WIDTH - 50;
const BAND_TOP: i32 = 56;
const TOP: i32 = BAND_TOP + 28;
const BOTTOM: i32 = TOP + 190;
const LEGEND_TOP: i32 = BOTTOM + 46;

/// The most rows with names of faults.
const FAULT_ROWS: usize = 3;

/// One line of a plot. It has several pieces, since a bin without samples is a gap.
struct PlotLine {
    name: String,
    colour: RGBColor,
    width: u32,
    pieces: Vec<Vec<(f64, f64)>>,
}

impl PlotLine {
    /// `value` at the middle of each bin. The line is interrupted where the value is `None`.
    fn new(
        name: &str,
        colour: RGBColor,
        width: u32,
        bins: &SortedMap<u64, Bins<'_>>,
        value: impl Fn(&Bins<'_>) -> Option<f64>,
    ) -> Self {
        let mut pieces: Vec<Vec<(f64, f64)>> = vec![Vec::new()];
        for (at, bin) in bins {
            match value(bin) {
                Some(y) => pieces.last_mut().expect("never empty").push((Seconds(at + BIN_NS / 2).as_f64(), y)),
                None => pieces.push(Vec::new()),
            }
        }
        pieces.retain(|piece| !piece.is_empty());
        Self { name: name.to_owned(), colour, width, pieces }
    }

    /// Without the noise of a rate of records.
    fn smoothed(mut self) -> Self {
        let rates = smooth(&Vec::from_iter(self.values()), 1e9 / BIN_NS as f64);
        for ((_, y), rate) in self.pieces.iter_mut().flatten().zip(rates) {
            *y = rate;
        }
        self
    }

    fn values(&self) -> impl Iterator<Item = f64> {
        self.pieces.iter().flatten().map(|(_, y)| *y)
    }
}

/// The bins of all loads at one time.
type Bins<'a> = Vec<&'a Bin>;

fn by_time(result: &RunResult) -> SortedMap<u64, Bins<'_>> {
    let mut map: SortedMap<u64, Bins<'_>> = SortedMap::new();
    for bin in &result.measured.bins {
        map.entry(bin.at_ns).or_default().push(bin);
    }
    map
}

/// `plots/throughput.svg`.
pub(super) fn throughput(result: &RunResult) -> String {
    let bins = by_time(result);
    let sum = |bin: &Bins<'_>, pick: fn(&Bin) -> u64| bin.iter().map(|bin| pick(bin)).sum::<u64>() as f64 * 4.0;
    let line = |name, colour, pick| PlotLine::new(name, colour, 2, &bins, |bin| Some(sum(bin, pick))).smoothed();
    let mut series = vec![line("offered", IDLE, |bin| bin.offered)];
    if bins.values().flatten().any(|bin| bin.consumed > 0) {
        series.push(line("consumed", SERIES[2], |bin| bin.consumed));
    }
    series.push(line("acknowledged", SERIES[0], |bin| bin.acked));
    let burst = series.iter().flat_map(PlotLine::values).fold(1.0, f64::max);
    // A burst would make an outage too small to see.
    let top = beyond(burst, series[0].values()).unwrap_or(burst);
    let y = Axis::up_to(top);
    let note = if y.high < burst { format!("peak {}, cut off", format::rate(burst)) } else { String::new() };
    let rates = bins.iter().map(|(at, bin)| (*at..at + BIN_NS, sum(bin, |bin| bin.acked)..sum(bin, |bin| bin.offered)));
    let shades = ("not acknowledged", rates.filter(|(_, rates)| rates.start < 0.9 * rates.end).collect());
    let right = record_bytes(&bins).map(|bytes| {
        let mb_a_record = bytes / 1e6;
        let values = steps(nice(y.high * mb_a_record / 5.0), y.high * mb_a_record);
        ("MB/s", values.map(|value| (value / mb_a_record, short(value))).collect())
    });
    let ticks = y.counts();
    Canvas { result, title: "Throughput, records a second", y, ticks, right, series, shades, note }.draw()
}

/// The mean size of the acknowledged records, if it is the same at all times to a twentieth. Only then can one curve be
/// read both in records and in bytes.
fn record_bytes(bins: &SortedMap<u64, Bins<'_>>) -> Option<f64> {
    let acked = |bins: &Bins<'_>| bins.iter().map(|bin| bin.acked as f64).sum::<f64>();
    let bytes = |bins: &Bins<'_>| bins.iter().map(|bin| bin.bytes as f64).sum::<f64>();
    let mean = bins.values().map(bytes).sum::<f64>() / bins.values().map(acked).sum::<f64>().max(1.0);
    let is_even = bins.values().all(|bins| (bytes(bins) - mean * acked(bins)).abs() <= mean * acked(bins) / 20.0);
    (mean > 0.0 && is_even).then_some(mean)
}

/// `plots/latency.svg`. Several loads have a curve each.
pub(super) fn latency(result: &RunResult) -> String {
    let bins = by_time(result);
    let worst = |name: &str, colour, width, load: Option<&str>, pick: fn(&Bin) -> (u64, u64)| {
        PlotLine::new(name, colour, width, &bins, |bins| {
            let own = bins.iter().filter(|bin| load.is_none_or(|load| bin.load == load));
            let values = own.map(|bin| pick(bin)).filter(|(samples, _)| *samples > 0).map(|(_, us)| us);
            values.max().map(|us| us.max(1) as f64 / 1e3)
        })
    };
    let p99 = |bin: &Bin| (bin.latency.samples, bin.latency.p99_us);
    let e2e = |bin: &Bin| (bin.e2e.samples, bin.e2e.p99_us);
    let mut loads: Vec<&[Bin]> = result.measured.bins.chunk_by(|one, next| one.load == next.load).collect();
    loads.retain(|bins| bins.iter().any(|bin| bin.latency.samples > 0));
    let mut series = vec![worst("max", IDLE, 1, None, |bin| (bin.latency.samples, bin.latency.max_us))];
    let mut note = String::new();
    if loads.len() <= 1 {
        series.push(worst("p99", SERIES[1], 2, None, p99));
        series.push(worst("p50", SERIES[0], 2, None, |bin| (bin.latency.samples, bin.latency.p50_us)));
        series.push(worst("e2e p99", SERIES[2], 1, None, e2e));
    } else {
        let mut colours = SERIES.into_iter();
        let names = || loads.iter().map(|bins| bins[0].load.as_str());
        for (load, colour) in names().zip(colours.by_ref()) {
            series.push(worst(&format!("p99 of {load}"), colour, 2, Some(load), p99));
        }
        if 2 * loads.len() <= SERIES.len() {
            for (load, colour) in names().zip(colours) {
                series.push(worst(&format!("e2e p99 of {load}"), colour, 1, Some(load), e2e));
            }
        } else {
            series.push(worst("e2e p99", TEXT, 1, None, e2e));
        }
        if loads.len() > SERIES.len() {
            note = format!("the first {} of {} loads", SERIES.len(), loads.len());
        }
    }
    series.retain(|line| !line.pieces.is_empty());
    let values = || series.iter().flat_map(PlotLine::values);
    let low = libm::floor(libm::log10(values().fold(f64::MAX, f64::min).clamp(0.001, 1e6)));
    let high = libm::ceil(libm::log10(values().fold(0.001, f64::max))).max(low + 1.0);
    let y = Axis { low, high, log: true };
    let ticks = (low as i32..=high as i32)
        .map(|exponent| (f64::from(exponent), short(libm::pow(10.0, f64::from(exponent)))))
        .collect();
    let title = "Latency from the intended send, ms";
    Canvas { result, title, y, ticks, right: None, series, shades: ("", Vec::new()), note }.draw()
}

/// `plots/lag.svg`: the lag of each reader, with the rebalances of groups behind it.
pub(super) fn lag(result: &RunResult) -> String {
    let begin_ns = result.windows.first().map_or(0, |window| window.start_ns);
    let line = |(row, colour): (&ReaderRow, RGBColor)| {
        let times = (0..).map(|bin| Seconds(begin_ns + bin * BIN_NS + BIN_NS / 2).as_f64());
        let points = times.zip(row.lag_by_bin.iter().map(|records| *records as f64));
        PlotLine { name: row.label(), colour, width: 2, pieces: vec![points.collect()] }
    };
    let delivery = &result.delivery;
    let series: Vec<PlotLine> = delivery.slowest_readers(SERIES.len()).into_iter().zip(SERIES).map(line).collect();
    let y = Axis::up_to(series.iter().flat_map(PlotLine::values).fold(1.0, f64::max));
    let rebalances = result.measured.groups.iter().flat_map(|row| &row.rebalances);
    let shades = ("rebalance", rebalances.map(|it| (it.start_ns..it.end_ns, 0.0..y.high)).collect());
    let all = delivery.readers.len();
    let note =
        if series.len() < all { format!("the slowest {} of {all} readers", series.len()) } else { String::new() };
    Canvas { result, title: "Consumer lag, records", y, ticks: y.counts(), right: None, series, shades, note }.draw()
}

#[derive(Clone, Copy)]
struct Axis {
    low: f64,
    high: f64,
    log: bool,
}

impl Axis {
    /// From 0 to a round number above `most`.
    fn up_to(most: f64) -> Self {
        let step = nice(most * 1.08 / 5.0).max(1.0);
        Self { low: 0.0, high: (most * 1.08 / step).ceil() * step, log: false }
    }

    /// The ticks of an axis of whole numbers.
    fn counts(&self) -> Vec<(f64, String)> {
        steps(nice(self.high / 5.0).ceil(), self.high).map(|tick| (tick, format::count(tick as u64))).collect()
    }

    /// The row of a value. On a logarithmic axis `at` is the exponent.
    fn row(&self, at: f64) -> i32 {
        let share = (at - self.low) / (self.high - self.low);
        BOTTOM - (share.clamp(0.0, 1.0) * f64::from(BOTTOM - TOP)).round() as i32
    }

    fn row_of(&self, value: f64) -> i32 {
        self.row(if self.log { libm::log10(value) } else { value })
    }
}

type Shade = (Range<u64>, Range<f64>);

struct Canvas<'a> {
    result: &'a RunResult,
    title: &'a str,
    y: Axis,
    ticks: Vec<(f64, String)>,
    right: Option<(&'a str, Vec<(f64, String)>)>,
    series: Vec<PlotLine>,
    /// Areas behind the lines: what they mean, and for each its times and values.
    shades: (&'a str, Vec<Shade>),
    /// A note about values that the axis does not show.
    note: String,
}

impl Canvas<'_> {
    fn draw(&self) -> String {
        let lines = self.series.iter().map(|series| (series.name.as_str(), series.colour.into()));
        let shade = (!self.shades.1.is_empty()).then(|| (self.shades.0, shade()));
        let legend = Legend::new(lines.chain(shade), WIDTH);
        let height = LEGEND_TOP + legend.height() + MARGIN;
        svg::render((WIDTH.unsigned_abs(), height.unsigned_abs()), self.title, &|area| {
            legend.draw(area, LEGEND_TOP)?;
            self.draw_on(area)
        })
    }

    fn begin_s(&self) -> f64 {
        self.result.windows.first().map_or(0.0, |window| Seconds(window.start_ns).as_f64())
    }

    fn end_s(&self) -> f64 {
        let last = self.result.measured.bins.iter().map(|bin| bin.at_ns + BIN_NS).max().unwrap_or(0);
        let last = last.max(self.result.windows.last().map_or(0, |window| window.end_ns));
        (Seconds(last).as_f64()).max(self.begin_s() + 0.001)
    }

    fn column(&self, seconds: f64) -> i32 {
        let share = (seconds - self.begin_s()) / (self.end_s() - self.begin_s());
        LEFT + (share.clamp(0.0, 1.0) * f64::from(RIGHT - LEFT)).round() as i32
    }

    fn draw_on(&self, area: &Area<'_>) -> DrawResult {
        let mut about = format!("{}, seed {}", self.result.scenario, self.result.seed);
        if !self.note.is_empty() {
            about.push_str(&format!("; {}", self.note));
        }
        label_in(DIM, area, &about, (MARGIN, 38), HPos::Left)?;
        self.phases(area)?;
        self.faults(area, false)?;
        self.grid(area)?;
        for (time, values) in &self.shades.1 {
            let left = self.column(Seconds(time.start).as_f64());
            let right = self.column(Seconds(time.end).as_f64()).max(left + 1);
            let corners = [(left, self.y.row_of(values.end)), (right, self.y.row_of(values.start))];
            area.draw(&Rectangle::new(corners, shade().filled()))?;
        }
        for series in &self.series {
            for piece in &series.pieces {
                let points: Vec<(i32, i32)> = piece.iter().map(|(x, y)| (self.column(*x), self.y.row_of(*y))).collect();
                if let [one] = points.as_slice() {
                    area.draw(&Circle::new(*one, 2, series.colour.filled()))?;
                } else {
                    area.draw(&PathElement::new(points, series.colour.stroke_width(series.width)))?;
                }
            }
        }
        self.faults(area, true)
    }

    fn phases(&self, area: &Area<'_>) -> DrawResult {
        for window in &self.result.windows {
            let left = self.column(Seconds(window.start_ns).as_f64());
            let right = self.column(Seconds(window.end_ns).as_f64());
            let (band, colour) = if window.measured { (SERIES[0], TEXT) } else { (IDLE, DIM) };
            let corners = [(left, BAND_TOP), ((right - 1).max(left), BAND_TOP + LINE)];
            area.draw(&Rectangle::new(corners, band.mix(0.28).filled()))?;
            if width_of(&window.name) <= right - left {
                label_in(colour, area, &window.name, ((left + right) / 2, BAND_TOP + LINE / 2), HPos::Center)?;
            }
        }
        Ok(())
    }

    /// Draws the shades below everything else, or the names above everything else.
    fn faults(&self, area: &Area<'_>, names: bool) -> DrawResult {
        // How far each row of names is filled.
        let mut rows: Vec<i32> = Vec::new();
        for fault in &self.result.measured.faults {
            let span = &fault.span;
            let left = self.column(Seconds(span.start_ns).as_f64());
            let right = self.column(Seconds(span.end_ns).as_f64()).max(left + 2);
            if !names {
                area.draw(&Rectangle::new([(left, TOP), (right, BOTTOM)], WARN.mix(0.1).filled()))?;
                area.draw(&PathElement::new(vec![(left, TOP), (left, BOTTOM)], WARN.mix(0.7).stroke_width(1)))?;
                continue;
            }
            let width = width_of(&span.label) + 10;
            let at = (left + 5).min(RIGHT - width);
            let row = match rows.iter().position(|filled| *filled <= at) {
                Some(row) => row,
                None if rows.len() == FAULT_ROWS => continue,
                None => {
                    rows.push(0);
                    rows.len() - 1
                }
            };
            rows[row] = at + width;
            label_in(WARN, area, &span.label, (at, TOP + 10 + row as i32 * 14), HPos::Left)?;
        }
        Ok(())
    }

    fn grid(&self, area: &Area<'_>) -> DrawResult {
        for (at, label) in &self.ticks {
            let row = self.y.row(*at);
            area.draw(&PathElement::new(vec![(LEFT, row), (RIGHT, row)], GRID.stroke_width(1)))?;
            label_in(DIM, area, label, (LEFT - 6, row), HPos::Right)?;
        }
        if self.y.log {
            for exponent in self.y.low as i32..self.y.high as i32 {
                for digit in 2..10 {
                    let row = self.y.row(f64::from(exponent) + libm::log10(f64::from(digit)));
                    area.draw(&PathElement::new(vec![(LEFT, row), (LEFT + 4, row)], IDLE.stroke_width(1)))?;
                }
            }
        }
        if let Some((unit, ticks)) = &self.right {
            for (at, label) in ticks {
                label_in(DIM, area, label, (RIGHT + 6, self.y.row(*at)), HPos::Left)?;
            }
            label_in(DIM, area, unit, (RIGHT + 6, BAND_TOP + LINE / 2), HPos::Left)?;
        }
        let begin = self.begin_s();
        let end = self.end_s();
        let step = nice((end - begin) / 10.0);
        let mut tick = (begin / step).ceil() * step;
        while tick <= end + step / 1_000.0 {
            let column = self.column(tick);
            area.draw(&PathElement::new(vec![(column, BOTTOM), (column, BOTTOM + 5)], IDLE.stroke_width(1)))?;
            label_in(DIM, area, &short(tick), (column, BOTTOM + 15), HPos::Center)?;
            tick += step;
        }
        let axis = vec![(LEFT, TOP), (LEFT, BOTTOM), (RIGHT, BOTTOM)];
        area.draw(&PathElement::new(axis, IDLE.stroke_width(1)))?;
        let middle = ((LEFT + RIGHT) / 2, BOTTOM + 33);
        label_in(DIM, area, "seconds since the start (simulated)", middle, HPos::Center)
    }
}

fn shade() -> RGBAColor {
    BAD.mix(0.2)
}

/// The multiples of a step from 0 to `last`.
fn steps(step: f64, last: f64) -> impl Iterator<Item = f64> {
    (0..=50).map(move |n| f64::from(n) * step).take_while(move |value| *value <= last * 1.001)
}

/// The smallest of 1, 2, 2.5 and 5 times a power of ten that is not below `step`.
fn nice(step: f64) -> f64 {
    let power = libm::pow(10.0, libm::floor(libm::log10(step.max(1e-9))));
    [1.0, 2.0, 2.5, 5.0, 10.0]
        .into_iter()
        .map(|digit| digit * power)
        .find(|nice| *nice >= step * 0.999_999)
        .unwrap_or(step)
}

/// A number on an axis, without unnecessary digits.
fn short(number: f64) -> String {
    let text = format!("{number:.3}");
    let text = text.trim_end_matches('0').trim_end_matches('.');
    if text.is_empty() { "0".to_owned() } else { text.to_owned() }
}
