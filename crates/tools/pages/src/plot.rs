//! Metrics over a list of values as SVG, for a file or within a page of either colour scheme.

use report::chart::ValueAxis;
use report::measure::{RampRow, StepRow};
use report::metrics::Unit;
use report::svg::{self, Canvas, DIM, HPos, LINE, Legend, MARGIN, SERIES, TEXT, width_of};

/// The sizes of a plot, in pixels.
const WIDTH: i32 = 440;
const RIGHT: i32 = WIDTH - 20;
const LEGEND_TOP: i32 = 30;
/// The height of the curves with their axis.
const CURVES: i32 = 270;
/// The thickness of a bar.
const BAR: i32 = 14;
/// The room for the values of an axis, or for the value behind a bar.
const METRIC: i32 = 72;

/// A name, and a metric for each value.
type Series<'a> = (&'a str, Vec<Option<f64>>);

/// The values have equal distances.
pub struct Axis<'a> {
    pub name: &'a str,
    pub values: Vec<String>,
    /// The index of the value that is marked, and the word at the mark.
    pub mark: Option<(usize, &'a str)>,
}

impl Axis<'_> {
    /// A line for each series. Times have a logarithmic axis.
    pub fn plot(&self, title: &str, unit: Unit, series: &[Series<'_>]) -> String {
        let max = all_values(series).fold(1.0, f64::max);
        let min = all_values(series).fold(max, f64::min).max(1.0);
        render(title, series, CURVES, &|canvas, top| {
            let ends = [top + CURVES - 46, top + 26];
            let axis = if unit == Unit::Micros {
                ValueAxis::logarithmic(min, max, ends)
            } else {
                ValueAxis::linear(max, 0.0, ends)
            };
            axis.draw(canvas, METRIC..RIGHT, &|tick| unit.show(tick));
            self.draw(canvas, top, ends[0]);

            for ((_, values), colour) in series.iter().zip(SERIES) {
                let known = values.iter().enumerate().filter_map(|(index, value)| Some((index, (*value)?)));
                let pixels = Vec::from_iter(known.map(|(index, value)| (self.column(index), axis.pixel(value))));
                canvas.line(colour, 2, &pixels);
                for pixel in pixels {
                    canvas.dot(colour, 3, pixel);
                }
            }
        })
    }

    /// A bar for each series below the name of each value, for values that have no order.
    pub fn bars(&self, title: &str, unit: Unit, series: &[Series<'_>]) -> String {
        let max = all_values(series).fold(1.0, f64::max);
        let step = LINE + BAR * series.len() as i32 + 6;
        render(title, series, step * self.values.len() as i32 + 2 * MARGIN, &|canvas, top| {
            for (index, name) in self.values.iter().enumerate() {
                let top = top + MARGIN + step * index as i32;
                canvas.label(TEXT, name, (MARGIN, top + LINE / 2), HPos::Left);

                for (((_, values), colour), number) in series.iter().zip(SERIES).zip(0..) {
                    let Some(value) = values.get(index).copied().flatten() else { continue };
                    let y = top + LINE + BAR * number;
                    let end = MARGIN + (f64::from(WIDTH - MARGIN - METRIC) * value.max(0.0) / max).round() as i32;
                    canvas.rectangle(colour, [(MARGIN, y + 1), (end, y + BAR - 1)]);
                    canvas.label(DIM, &unit.show(value), (end + 5, y + BAR / 2), HPos::Left);
                }
            }
        })
    }

    /// Each value lies in the middle of an equal part of the axis.
    fn column(&self, index: usize) -> i32 {
        METRIC + (f64::from(RIGHT - METRIC) * (index as f64 + 0.5) / self.values.len().max(1) as f64) as i32
    }

    /// Draws as many values as fit below the row `bottom`, the name of the axis, and the mark.
    fn draw(&self, canvas: &Canvas<'_>, top: i32, bottom: i32) {
        let widest = self.values.iter().map(|value| width_of(value) + MARGIN).max().unwrap_or(0);
        let every = (widest as usize * self.values.len()).div_ceil((RIGHT - METRIC) as usize).max(1);
        for (index, value) in self.values.iter().enumerate().step_by(every) {
            canvas.label(DIM, value, (self.column(index), bottom + 14), HPos::Center);
        }
        canvas.label(DIM, self.name, ((METRIC + WIDTH) / 2, bottom + 34), HPos::Center);

        if let Some((index, word)) = self.mark {
            let x = self.column(index);
            let text = format!("{word}: {}", self.values[index]);
            canvas.dashed_line(TEXT, [(x, top + 22), (x, bottom)]);
            let left = (x - width_of(&text) / 2).min(WIDTH - MARGIN - width_of(&text)).max(MARGIN);
            canvas.label(TEXT, &text, (left, top + 12), HPos::Left);
        }
    }
}

fn all_values(series: &[Series<'_>]) -> impl Iterator<Item = f64> {
    series.iter().flat_map(|(_, values)| values).flatten().copied().filter(|value| value.is_finite())
}

/// Draws the title and the legend. `draw` gets the first of `height` free rows below them.
fn render(title: &str, series: &[Series<'_>], height: i32, draw: &dyn Fn(&Canvas<'_>, i32)) -> String {
    let legend = Legend::new(series.iter().zip(SERIES).map(|((name, _), colour)| (*name, colour.into())), WIDTH);
    let top = LEGEND_TOP + legend.height();
    svg::render(WIDTH, top + height, title, &|canvas| {
        legend.draw(canvas, LEGEND_TOP);
        draw(canvas, top);
    })
}

/// The throughput and the latency of a ramp's first steps, with the capacity marked.
pub fn of_ramp(ramp: &RampRow) -> [String; 2] {
    let steps = &ramp.steps[..ramp.steps.len().min(500)];
    let capacity = steps.iter().position(|step| ramp.is_saturated && step.offered_per_s == ramp.capacity_per_s);
    let values = steps.iter().map(|step| Unit::PerSecond.show(step.offered_per_s)).collect();
    let axis = Axis { name: "offered", values, mark: capacity.map(|index| (index, "capacity")) };
    let line = |name, of: fn(&StepRow) -> f64| (name, steps.iter().map(|step| Some(of(step))).collect());
    let has_bounds = steps.iter().any(StepRow::has_bounds);
    [
        axis.plot(
            "Throughput",
            Unit::PerSecond,
            &[line("offered", |it| it.offered_per_s), line("acknowledged", |it| it.acked_per_s)],
        ),
        axis.plot(
            if has_bounds { "Latency, with lower bounds" } else { "Latency" },
            Unit::Micros,
            &[line("p50", |it| it.latency.p50_us as f64), line("p99", |it| it.latency.p99_us as f64)],
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn axis() -> Axis<'static> {
        Axis {
            name: "<rate>\u{1}",
            values: ["1k/s", "2k/s", "4k/s"].map(str::to_owned).to_vec(),
            mark: Some((1, "knee")),
        }
    }

    /// A number in each element with this tag.
    fn attribute(svg: &str, tag: &str, name: &str) -> Vec<i32> {
        let elements = svg.lines().filter(|line| line.starts_with(&format!("<{tag} ")));
        elements
            .map(|line| line.split(&format!(" {name}=\"")).nth(1).unwrap().split('"').next().unwrap().parse().unwrap())
            .collect()
    }

    #[test]
    fn times_have_a_logarithmic_axis_and_texts_are_escaped() {
        let svg = axis().plot("Latency", Unit::Micros, &[("p99", vec![Some(200.0), Some(2_000.0), Some(20_000.0)])]);
        let rows = attribute(&svg, "circle", "cy").split_off(1);
        assert!(rows[0] > rows[1] && (rows[0] - rows[1]).abs_diff(rows[1] - rows[2]) <= 1, "{rows:?}");
        for text in ["Latency", "p99", "1.00ms", "4k/s", "knee: 2k/s", "&lt;rate&gt;?"] {
            assert!(svg.lines().any(|line| line == text), "no {text} in {svg}");
        }
    }

    #[test]
    fn bars_begin_at_zero_and_a_missing_metric_has_none() {
        let svg = axis().bars("Outage", Unit::Micros, &[("before", vec![Some(1e6), None, Some(2e6)])]);
        let [_background, one, two] = attribute(&svg, "rect", "width")[..] else { panic!("{svg}") };
        assert!(one > 50 && two.abs_diff(2 * one) <= 1, "{one} and {two}");
    }

    #[test]
    fn a_plot_without_metrics_or_with_zeros_stays_in_its_frame() {
        for metrics in [vec![], vec![None; 3], vec![Some(0.0); 3]] {
            for unit in [Unit::Micros, Unit::PerSecond, Unit::Count] {
                let svg = axis().plot("", unit, &[("p50", metrics.clone())]);
                assert!(
                    attribute(&svg, "circle", "cy").iter().all(|y| (0..LEGEND_TOP + LINE + CURVES).contains(y)),
                    "{svg}"
                );
            }
        }
    }
}
