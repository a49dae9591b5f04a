//! Figures over a list of values as SVG, for a file or within a page of either colour scheme.

use plotters::coord::ranged1d::{AsRangedCoord, ValueFormatter};
use plotters::element::DashedPathElement;
use plotters::prelude::*;
use plotters::style::text_anchor::HPos;
use report::measure::{RampRow, StepRow};
use unicode_width::UnicodeWidthStr;

use crate::figures::Unit;
use crate::svg::{self, Area, DrawResult, FONT, GRID};

const SIZE: (u32, u32) = (580, 316);
const COLOURS: [RGBColor; 3] = [RGBColor(47, 134, 214), RGBColor(217, 115, 13), RGBColor(154, 99, 221)];
const MARK: RGBColor = RGBColor(224, 72, 79);
/// The width of a bar, in pixels.
const BAR: i32 = 22;
/// So many letters fit below the axis.
const LETTERS: usize = 64;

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
        Plot { axis: self, unit, series, has_bars: false }.render(title)
    }

    /// A bar for each series at each value, for values that have no order.
    pub fn bars(&self, title: &str, unit: Unit, series: &[Series<'_>]) -> String {
        Plot { axis: self, unit, series, has_bars: true }.render(title)
    }
}

struct Plot<'a> {
    axis: &'a Axis<'a>,
    unit: Unit,
    series: &'a [Series<'a>],
    has_bars: bool,
}

impl Plot<'_> {
    fn render(&self, title: &str) -> String {
        let figures = || self.series.iter().flat_map(|(_, figures)| figures).flatten().copied();
        let most = figures().fold(1.0, f64::max);
        let least = figures().fold(most, f64::min).max(1.0);
        svg::render(SIZE, title, &|area| {
            if self.unit == Unit::Micros && !self.has_bars {
                let low = 10_f64.powf(least.log10().floor());
                let high = 10_f64.powf(most.log10().floor() + 1.0);
                self.draw(area, (low..high).log_scale(), low)
            } else {
                self.draw(area, 0.0..most * 1.05, 0.0)
            }
        })
    }

    /// `low` is the lower end of `range`. A value's place on the other axis is its index.
    fn draw<Y>(&self, area: &Area<'_>, range: Y, low: f64) -> DrawResult
    where
        Y: AsRangedCoord<Value = f64, CoordDescType: ValueFormatter<f64>>,
    {
        let places = -0.5..self.axis.values.len().max(1) as f64 - 0.5;
        let mut chart = ChartBuilder::on(area)
            .margin_top(52)
            .margin_right(20)
            .margin_bottom(46)
            .y_label_area_size(64)
            .build_cartesian_2d(places, range)?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .y_labels(10)
            .y_label_formatter(&|figure| self.unit.show(*figure))
            .label_style(FONT)
            .axis_style(TRANSPARENT)
            .bold_line_style(GRID)
            .light_line_style(TRANSPARENT)
            .draw()?;
        let pixel = |index: usize, figure: f64| chart.backend_coord(&(index as f64, figure.max(low)));
        self.label_values(area, &|index| pixel(index, low))?;
        for (((_, figures), colour), number) in self.series.iter().zip(COLOURS).zip(0..) {
            let known = figures.iter().enumerate().filter_map(|(index, figure)| Some(pixel(index, (*figure)?)));
            let points: Vec<(i32, i32)> = known.collect();
            if self.has_bars {
                let shift = BAR * number - BAR * self.series.len() as i32 / 2;
                let (_, bottom) = pixel(0, low);
                for (x, y) in points {
                    area.draw(&Rectangle::new([(x + shift, y), (x + shift + BAR, bottom)], colour.filled()))?;
                }
            } else {
                points.iter().try_for_each(|point| area.draw(&Circle::new(*point, 3, colour.filled())))?;
                area.draw(&PathElement::new(points, colour.stroke_width(2)))?;
            }
        }
        svg::legend(area, self.series.iter().map(|(name, _)| *name).zip(COLOURS), (330, 14))
    }

    /// Writes the values, their name and the mark. `foot` gives the pixel of a value on the axis.
    fn label_values(&self, area: &Area<'_>, foot: &dyn Fn(usize) -> (i32, i32)) -> DrawResult {
        let Axis { name, values, mark } = self.axis;
        let letters: usize = values.iter().map(|value| value.width() + 1).sum();
        let every = if self.has_bars { 1 } else { letters.div_ceil(LETTERS).max(1) };
        for (index, value) in values.iter().enumerate().step_by(every) {
            let (x, y) = foot(index);
            // Each bar needs its name, so these take two rows.
            let below = if self.has_bars && index % 2 == 1 { 28 } else { 14 };
            svg::label(area, value, (x, y + below), HPos::Center)?;
        }
        if let Some((index, word)) = *mark {
            let (x, y) = foot(index);
            area.draw(&DashedPathElement::new([(x, 46), (x, y)], 4, 4, MARK))?;
            svg::label(area, &format!("{word}: {}", values[index]), (x, 38), HPos::Center)?;
        }
        svg::label(area, name, (312, 304), HPos::Center)
    }
}

/// The throughput and the latency of a ramp's first steps, with the capacity marked.
pub fn of_ramp(ramp: &RampRow) -> [String; 2] {
    let steps = &ramp.steps[..ramp.steps.len().min(500)];
    let capacity = steps.iter().position(|step| ramp.is_saturated && step.offered_per_s == ramp.capacity_per_s);
    let values = steps.iter().map(|step| Unit::PerSecond.show(step.offered_per_s)).collect();
    let axis = Axis { name: "offered", values, mark: capacity.map(|index| (index, "capacity")) };
    let line = |name, of: fn(&StepRow) -> f64| (name, steps.iter().map(|step| Some(of(step))).collect());
    [
        axis.plot(
            "Throughput",
            Unit::PerSecond,
            &[line("offered", |it| it.offered_per_s), line("acked", |it| it.acked_per_s)],
        ),
        axis.plot(
            "Latency",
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
        let rows = attribute(&svg, "circle", "cy");
        assert!(rows[0] > rows[1] && (rows[0] - rows[1]).abs_diff(rows[1] - rows[2]) <= 1, "{rows:?}");
        for text in ["Latency", "p99", "1.00ms", "4k/s", "knee: 2k/s", "&lt;rate&gt;?"] {
            assert!(svg.lines().any(|line| line == text), "no {text} in {svg}");
        }
    }

    #[test]
    fn bars_begin_at_zero_and_a_missing_figure_has_none() {
        let svg = axis().bars("Outage", Unit::Micros, &[("before", vec![Some(1e6), None, Some(2e6)])]);
        let [one, two] = attribute(&svg, "rect", "height")[..] else { panic!("{svg}") };
        assert!(one > 50 && two.abs_diff(2 * one) <= 1, "{one} and {two}");
    }

    #[test]
    fn a_plot_without_figures_or_with_zeros_stays_in_its_frame() {
        for figures in [vec![], vec![None; 3], vec![Some(0.0); 3]] {
            for unit in [Unit::Micros, Unit::PerSecond, Unit::Count] {
                let svg = axis().plot("", unit, &[("p50", figures.clone())]);
                assert!(attribute(&svg, "circle", "cy").iter().all(|y| (0..SIZE.1 as i32).contains(y)), "{svg}");
            }
        }
    }
}
