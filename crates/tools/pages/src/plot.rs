//! Figures over a list of values as SVG, for a file or within a page of either colour scheme.

use plotters::coord::ranged1d::{AsRangedCoord, ValueFormatter};
use plotters::element::DashedPathElement;
use plotters::prelude::*;
use plotters::style::text_anchor::HPos;
use report::measure::{RampRow, StepRow};
use report::svg::{self, Area, DIM, DrawResult, GRID, LINE, Legend, MARGIN, SERIES, TEXT, width_of};
use search::figures::Unit;

/// The sizes of a plot, in pixels.
const WIDTH: i32 = 440;
const LEGEND_TOP: i32 = 30;
/// The height of the curves with their axis.
const CURVES: i32 = 270;
/// The thickness of a bar.
const BAR: i32 = 14;
/// The room for the figures of an axis, or for the figure behind a bar.
const FIGURE: i32 = 72;

/// A name, and a figure for each value.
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
        let plot = Plot { axis: self, unit, series };
        let most = plot.figures().fold(1.0, f64::max);
        let least = plot.figures().fold(most, f64::min).max(1.0);
        plot.render(title, CURVES, &|area| {
            if unit == Unit::Micros {
                let low = 10_f64.powf(least.log10().floor());
                let high = 10_f64.powf(most.log10().floor() + 1.0);
                plot.curves(area, (low..high).log_scale(), low)
            } else {
                plot.curves(area, 0.0..most * 1.05, 0.0)
            }
        })
    }

    /// A bar for each series below the name of each value, for values that have no order.
    pub fn bars(&self, title: &str, unit: Unit, series: &[Series<'_>]) -> String {
        let plot = Plot { axis: self, unit, series };
        let step = LINE + BAR * series.len() as i32 + 6;
        plot.render(title, step * self.values.len() as i32 + 2 * MARGIN, &|area| plot.bars(area, step))
    }
}

struct Plot<'a> {
    axis: &'a Axis<'a>,
    unit: Unit,
    series: &'a [Series<'a>],
}

impl Plot<'_> {
    fn figures(&self) -> impl Iterator<Item = f64> {
        self.series.iter().flat_map(|(_, figures)| figures).flatten().copied()
    }

    /// The title, the legend, and below them an area of this height for `draw`.
    fn render(&self, title: &str, height: i32, draw: &dyn Fn(&Area<'_>) -> DrawResult) -> String {
        let names = self.series.iter().zip(SERIES).map(|((name, _), colour)| (*name, colour.into()));
        let legend = Legend::new(names, WIDTH);
        let top = LEGEND_TOP + legend.height();
        svg::render((WIDTH.unsigned_abs(), (top + height).unsigned_abs()), title, &|area| {
            legend.draw(area, LEGEND_TOP)?;
            draw(&area.margin(top, 0, 0, 0))
        })
    }

    /// Each value takes `step` pixels.
    fn bars(&self, area: &Area<'_>, step: i32) -> DrawResult {
        let most = self.figures().fold(1.0, f64::max);
        for (index, value) in self.axis.values.iter().enumerate() {
            let top = MARGIN + step * index as i32;
            svg::label(area, value, (MARGIN, top + LINE / 2), HPos::Left)?;
            for (((_, figures), colour), number) in self.series.iter().zip(SERIES).zip(0..) {
                let Some(figure) = figures.get(index).copied().flatten() else { continue };
                let y = top + LINE + BAR * number;
                let end = MARGIN + (f64::from(WIDTH - MARGIN - FIGURE) * figure.max(0.0) / most).round() as i32;
                area.draw(&Rectangle::new([(MARGIN, y + 1), (end, y + BAR - 1)], colour.filled()))?;
                svg::label_in(DIM, area, &self.unit.show(figure), (end + 5, y + BAR / 2), HPos::Left)?;
            }
        }
        Ok(())
    }

    /// `low` is the lower end of `range`. A value's place on the other axis is its index.
    fn curves<Y>(&self, area: &Area<'_>, range: Y, low: f64) -> DrawResult
    where
        Y: AsRangedCoord<Value = f64, CoordDescType: ValueFormatter<f64>>,
    {
        let places = -0.5..self.axis.values.len().max(1) as f64 - 0.5;
        let mut chart = ChartBuilder::on(area)
            .margin_top(26)
            .margin_right(20)
            .margin_bottom(46)
            .y_label_area_size(FIGURE)
            .build_cartesian_2d(places, range)?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .y_labels(7)
            .y_label_formatter(&|figure| self.unit.show(*figure))
            .label_style(svg::font(DIM))
            .axis_style(TRANSPARENT)
            .bold_line_style(GRID)
            .light_line_style(TRANSPARENT)
            .draw()?;
        let (_, top) = area.get_base_pixel();
        let pixel = |index: usize, figure: f64| {
            let (x, y) = chart.backend_coord(&(index as f64, figure.max(low)));
            (x, y - top)
        };
        self.label_values(area, &|index| pixel(index, low))?;
        for ((_, figures), colour) in self.series.iter().zip(SERIES) {
            let known = figures.iter().enumerate().filter_map(|(index, figure)| Some(pixel(index, (*figure)?)));
            let points: Vec<(i32, i32)> = known.collect();
            for point in &points {
                area.draw(&Circle::new(*point, 3, colour.filled()))?;
            }
            area.draw(&PathElement::new(points, colour.stroke_width(2)))?;
        }
        Ok(())
    }

    /// Writes the values, their name and the mark. `foot` gives the pixel of a value on the axis.
    fn label_values(&self, area: &Area<'_>, foot: &dyn Fn(usize) -> (i32, i32)) -> DrawResult {
        let Axis { name, values, mark } = self.axis;
        let widest = values.iter().map(|value| width_of(value) + MARGIN).max().unwrap_or(0);
        let every = (widest as usize * values.len()).div_ceil((WIDTH - FIGURE - 20) as usize).max(1);
        for (index, value) in values.iter().enumerate().step_by(every) {
            let (x, y) = foot(index);
            svg::label_in(DIM, area, value, (x, y + 14), HPos::Center)?;
        }
        if let Some((index, word)) = *mark {
            let (x, y) = foot(index);
            let text = format!("{word}: {}", values[index]);
            area.draw(&DashedPathElement::new([(x, 22), (x, y)], 4, 4, TEXT))?;
            let left = (x - width_of(&text) / 2).min(WIDTH - MARGIN - width_of(&text)).max(MARGIN);
            svg::label(area, &text, (left, 12), HPos::Left)?;
        }
        svg::label_in(DIM, area, name, ((FIGURE + WIDTH) / 2, CURVES - 12), HPos::Center)
    }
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
    fn bars_begin_at_zero_and_a_missing_figure_has_none() {
        let svg = axis().bars("Outage", Unit::Micros, &[("before", vec![Some(1e6), None, Some(2e6)])]);
        let [_background, one, two] = attribute(&svg, "rect", "width")[..] else { panic!("{svg}") };
        assert!(one > 50 && two.abs_diff(2 * one) <= 1, "{one} and {two}");
    }

    #[test]
    fn a_plot_without_figures_or_with_zeros_stays_in_its_frame() {
        for figures in [vec![], vec![None; 3], vec![Some(0.0); 3]] {
            for unit in [Unit::Micros, Unit::PerSecond, Unit::Count] {
                let svg = axis().plot("", unit, &[("p50", figures.clone())]);
                assert!(
                    attribute(&svg, "circle", "cy").iter().all(|y| (0..LEGEND_TOP + LINE + CURVES).contains(y)),
                    "{svg}"
                );
            }
        }
    }
}
