//! The linear and logarithmic axes of all charts, with their grid lines and labels.

use std::ops::Range;

use super::layout::{LEFT, RIGHT};
use crate::metrics::unit::Unit;
use crate::render::svg::{Canvas, DIM, GRID, HPos, IDLE, width_of};

/// A labelled position on an axis.
#[derive(Clone)]
pub struct Tick {
    pub at: f64,
    pub label: String,
}

/// Maps values to pixels.
pub struct ValueAxis {
    /// The values at which the axis has a tick. There are at least two, in ascending order.
    ticks: Vec<f64>,
    is_logarithmic: bool,
    /// The pixel coordinates of the first and the last tick.
    ends: [i32; 2],
}

impl ValueAxis {
    /// An axis from 0 to at least `max`, which is positive. Its ticks are at least `min_step` apart.
    pub fn linear(max: f64, min_step: f64, ends: [i32; 2]) -> Self {
        // A longer axis has room for more ticks.
        let max_steps = if ends[0].abs_diff(ends[1]) > 150 { 7.0 } else { 4.0 };
        let step = round_up((max / max_steps).max(min_step));
        let steps = ((max / step).ceil() as u32).max(1);
        Self { ticks: (0..=steps).map(|number| f64::from(number) * step).collect(), is_logarithmic: false, ends }
    }

    /// An axis with a tick at each power of ten. `min` is positive.
    pub fn logarithmic(min: f64, max: f64, ends: [i32; 2]) -> Self {
        let low = libm::log10(min).floor() as i32;
        let high = (libm::log10(max).ceil() as i32).max(low + 1);
        Self { ticks: (low..=high).map(|exponent| libm::exp10(exponent.into())).collect(), is_logarithmic: true, ends }
    }

    /// An axis that begins and ends exactly at these values. A single value lies in the middle.
    pub fn between(min: f64, max: f64, is_logarithmic: bool, ends: [i32; 2]) -> Self {
        Self { ticks: if min < max { vec![min, max] } else { vec![min - 1.0, min + 1.0] }, is_logarithmic, ends }
    }

    /// The same axis, this many pixels further down or to the right.
    pub fn moved_by(&self, pixels: i32) -> Self {
        Self { ticks: self.ticks.clone(), ends: self.ends.map(|end| end + pixels), ..*self }
    }

    pub const fn is_logarithmic(&self) -> bool {
        self.is_logarithmic
    }

    /// The axis's own ticks, with labels in this unit.
    pub fn ticks(&self, unit: Unit) -> Vec<Tick> {
        self.ticks.iter().map(|&at| Tick { at, label: format_tick(unit, at) }).collect()
    }

    pub(super) fn max(&self) -> f64 {
        self.ticks[self.ticks.len() - 1]
    }

    /// Maps a value to its pixel coordinate. A value that is too large is put slightly beyond the last tick, so that it
    /// is visibly cut off.
    pub fn pixel(&self, value: f64) -> i32 {
        let position = |value: f64| if self.is_logarithmic { libm::log10(value) } else { value };
        let low = position(self.ticks[0]);
        let share = (position(value) - low) / (position(self.max()) - low);
        self.ends[0] + (share.clamp(0.0, 1.04) * f64::from(self.ends[1] - self.ends[0])).round() as i32
    }

    /// Draws a grid line for each tick, with its label on the left.
    pub fn draw_vertical(&self, canvas: &Canvas<'_>, unit: Unit) {
        for Tick { at, label } in self.ticks(unit) {
            let row = self.pixel(at);
            canvas.line(GRID, 1, &[(LEFT, row), (RIGHT, row)]);
            canvas.label(DIM, &label, (LEFT - 6, row), HPos::Right);
        }
    }

    /// Draws the axis below `rows`. Every tick gets a mark, but a label and a grid line only if the label does not
    /// overlap the previous one.
    pub fn draw_horizontal(&self, canvas: &Canvas<'_>, ticks: &[Tick], rows: Range<i32>) {
        let mut next_free_column = 0;
        for Tick { at, label } in ticks {
            let column = self.pixel(*at);
            canvas.line(IDLE, 1, &[(column, rows.end), (column, rows.end + 4)]);
            if column - width_of(label) / 2 >= next_free_column {
                canvas.line(GRID, 1, &[(column, rows.start), (column, rows.end)]);
                canvas.label(DIM, label, (column, rows.end + 14), HPos::Center);
                next_free_column = column + width_of(label) / 2 + 6;
            }
        }
    }
}

/// Round times within a period, at most eleven of them.
pub(super) fn time_ticks(seconds: &Range<f64>) -> Vec<Tick> {
    let step = round_up((seconds.end - seconds.start) / 10.0);
    let first = (seconds.start / step).ceil();
    let times = (0..=10).map(|number| (first + f64::from(number)) * step).filter(|at| *at <= seconds.end);
    times.map(|at| Tick { at, label: format_number(at) + "s" }).collect()
}

/// A round value with the largest suffix that fits, such as `20k/s`.
fn format_tick(unit: Unit, value: f64) -> String {
    let suffixes: &[&str] = match unit {
        Unit::Micros => &["us", "ms", "s"],
        Unit::PerSecond => &["/s", "k/s", "M/s"],
        Unit::Count => &["", "k", "M"],
        Unit::Percent => &["%"],
        Unit::Bytes => &["B", "kB", "MB", "GB"],
    };
    let scales = [1.0, 1e3, 1e6, 1e9];
    let index = (1..suffixes.len()).rfind(|index| value >= scales[*index]).unwrap_or(0);
    format_number(value / scales[index]) + suffixes[index]
}

/// Formats a number without trailing zeros.
fn format_number(number: f64) -> String {
    format!("{number:.6}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Rounds a positive number up to 1, 2 or 5 times a power of ten. For example, 30 becomes 50.
fn round_up(min: f64) -> f64 {
    let power = libm::exp10(libm::log10(min).floor());
    [1.0, 2.0, 5.0].into_iter().map(|digit| digit * power).find(|round| *round >= min).unwrap_or(10.0 * power)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_are_round_and_have_the_largest_suffix_that_fits() {
        let labels = |ticks: Vec<Tick>| Vec::from_iter(ticks.into_iter().map(|tick| tick.label)).join(" ");
        let linear = |max, unit| labels(ValueAxis::linear(max, 0.0, [100, 0]).ticks(unit));
        assert_eq!(linear(1_400.0, Unit::PerSecond), "0/s 500/s 1k/s 1.5k/s");
        assert_eq!(linear(1.4e9, Unit::Bytes), "0B 500MB 1GB 1.5GB");
        assert_eq!(labels(ValueAxis::logarithmic(200.0, 9_000.0, [100, 0]).ticks(Unit::Micros)), "100us 1ms 10ms");
        assert_eq!(labels(time_ticks(&(3.0..25.0))), "5s 10s 15s 20s 25s");
    }
}
