//! The charts of a grid: metrics over a list, latency against throughput, and latency by percentile.
//!
//! One list is the x axis, and each combination of the other lists' values has its own curve. A curve keeps its colour
//! in all charts. If there is only one list, each curve is a metric instead, and has the colour of that metric.

use pages::figure::{Curve, Figure, Panel, Point, Spread, Style, Tick, XAxis};
use report::metrics::{Kind, Unit};
use report::svg::FAMILY;
use scenario::Metric;

use super::model::{Grid, GridPoint, PERCENTILES, Status};

/// A figure leaves out further panels, and says so.
const MAX_PANELS: usize = 24;
/// With more curves, labels at the points would hide the lines.
const MAX_LABELLED_CURVES: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Latency {
    Produce,
    EndToEnd,
}

impl Latency {
    pub fn key(self, percentile: &str) -> String {
        if self == Self::Produce { percentile.to_owned() } else { format!("e2e-{percentile}") }
    }

    pub const fn title(self) -> &'static str {
        match self {
            Self::Produce => "Produce latency",
            Self::EndToEnd => "End-to-end latency",
        }
    }
}

pub struct Charts<'a> {
    pub grid: &'a Grid,
    /// The index of the list whose values form each curve.
    pub x: usize,
}

impl Charts<'_> {
    /// `None` if no panel has a value.
    pub fn render(&self, title: &str, mut panels: Vec<Panel>) -> Option<String> {
        if !panels.iter().flat_map(Panel::points).any(|point| point.y.is_some()) {
            return None;
        }
        let mut caption = self.grid.caption.clone();
        if panels.len() > MAX_PANELS {
            let note =
                format!("The first {MAX_PANELS} of {} panels; `simctl plot --where` selects others", panels.len());
            caption.insert(0, note);
            panels.truncate(MAX_PANELS);
        }
        Some(Figure { title: title.to_owned(), panels, caption }.svg())
    }

    /// Plots metrics of one unit over the values of the list. With several lists, only the first metric is plotted.
    pub(crate) fn over_list(&self, kinds: &[Kind], mark: Option<(&str, &GridPoint)>) -> Vec<Panel> {
        let list = &self.grid.lists[self.x];
        let axis = XAxis::of(&list.values, list.positions());
        let position = |point: &GridPoint| axis.position(point.indexes[self.x]);
        let curves = self.curves(kinds, &|point, kind| {
            Some(Point { problem: point.problem(), ..Point::new(position(point), point.spread(&kind.key)) })
        });

        let mut panels = split(curves, &list.key, &axis, &self.y_title(kinds), kinds[0].unit);
        if let ([panel], Some((word, point))) = (&mut panels[..], mark) {
            panel.mark = Some(Tick { at: position(point), label: format!("{word}: {}", self.grid.name(point)) });
        }
        panels
    }

    /// Metrics against another metric, such as the achieved throughput.
    pub(crate) fn over_metric(&self, x: &Kind, kinds: &[Kind]) -> Vec<Panel> {
        let axis = XAxis::Metric(x.unit);
        let ramps = self.ramps(x, &kinds[0]);
        if !ramps.is_empty() {
            return split(ramps, &axis_title(x), &axis, &axis_title(&kinds[0]), kinds[0].unit);
        }

        let is_joined = self.grid.lists[self.x].positions().is_some();
        let has_labels = !is_joined || self.grid.curves(self.x).len() <= MAX_LABELLED_CURVES;
        let mut curves = self.curves(kinds, &|point, kind| {
            let label = if has_labels && *kind == kinds[0] { self.grid.value(point, self.x) } else { "" };
            let y = point.spread(&kind.key);
            Some(Point { x: point.spread(&x.key)?, y, label: label.to_owned(), problem: point.problem() })
        });
        for curve in &mut curves {
            curve.is_joined = is_joined;
        }
        let x_title = format!("{}, for each {}", axis_title(x), self.grid.short_key(self.x));
        split(curves, &x_title, &axis, &self.y_title(kinds), kinds[0].unit)
    }

    /// A curve through the ramp steps of each point that has them.
    fn ramps(&self, x: &Kind, y: &Kind) -> Vec<Curve> {
        let mut curves = Vec::new();
        for (number, point) in self.grid.points.iter().enumerate() {
            let spread = |step: usize, kind: &Kind| {
                Spread::of(point.runs.iter().filter_map(|run| run.details.steps.get(step)?.get(&kind.key).copied()))
            };
            let mut steps = Vec::new();
            while let (Some(x), Some(y)) = (spread(steps.len(), x), spread(steps.len(), y)) {
                steps.push(Point { x, ..Point::new(0.0, Some(y)) });
            }
            if !steps.is_empty() {
                curves.push(Curve::new(&self.curve_name(point, None), Style::of_family(number), steps));
            }
        }
        curves
    }

    /// The percentile plot of HdrHistogram, in which 90 %, 99 % and 99.9 % are equally far apart.
    ///
    /// With several lists, each value of the x list gets its own panel. `only` selects a single one of them by its
    /// index.
    pub fn percentiles(&self, latency: Latency, only: Option<usize>) -> Vec<Panel> {
        let grid = self.grid;
        let position = |percentile: f64| (100.0 / (100.0 - percentile)).log10();
        let spread = |point: &GridPoint, &(percentile, name): &(f64, &str)| {
            if point.resolves(percentile) { point.spread(&latency.key(name)) } else { None }
        };
        let curve = |point: &GridPoint, except, number| {
            let points = PERCENTILES.iter().filter_map(|it| Some(Point::new(position(it.0), Some(spread(point, it)?))));
            Curve::new(&self.curve_name(point, except), Style::of_family(number), points.collect())
        };
        let known = PERCENTILES.iter().filter(|it| grid.points.iter().any(|point| spread(point, it).is_some()));
        let axis = XAxis::Values(known.map(|(it, _)| Tick { at: position(*it), label: format!("{it}%") }).collect());

        let families = grid.curves(self.x);
        if families.len() == 1 {
            let curves = families.values().flatten().map(|point| curve(point, None, point.indexes[self.x]));
            return split(curves.collect(), "Percentile", &axis, latency.title(), Unit::Micros);
        }

        let mut panels = Vec::new();
        for (index, value) in grid.lists[self.x].values.iter().enumerate() {
            if only.is_some_and(|only| only != index) {
                continue;
            }
            let mut curves = Vec::new();
            for (number, points) in &families {
                let point = points.iter().find(|point| point.indexes[self.x] == index);
                curves.extend(point.map(|point| curve(point, Some(self.x), *number)));
            }
            let title = format!("{} at {}={value}", latency.title(), grid.short_key(self.x));
            panels.extend(split(curves, "Percentile", &axis, &title, Unit::Micros));
        }
        panels
    }

    /// The name of a curve that shows a single point.
    fn curve_name(&self, point: &GridPoint, except: Option<usize>) -> String {
        self.grid.settings(point, except) + &point.problem().map_or(String::new(), |problem| format!(" ({problem})"))
    }

    fn curves(&self, kinds: &[Kind], draw: &dyn Fn(&GridPoint, &Kind) -> Option<Point>) -> Vec<Curve> {
        let mut curves = Vec::new();
        for (number, points) in self.grid.curves(self.x) {
            let points_of = |kind| points.iter().filter_map(|point| draw(point, kind)).collect();
            if self.grid.lists.len() > 1 {
                let mut name = self.grid.settings(points[0], Some(self.x));
                if let Some(worst) = points.iter().map(|point| point.status()).max()
                    && worst >= Status::Invalid
                {
                    let count = points.iter().filter(|point| point.status() == worst).count();
                    name += &format!(" ({}: {count} of {})", worst.word(), points.len());
                }
                curves.push(Curve::new(&name, Style::of_family(number), points_of(&kinds[0])));
                continue;
            }

            // The first metric is drawn last, so that it lies on top.
            for (index, kind) in kinds.iter().enumerate().rev().filter(|(_, kind)| self.grid.has(&kind.key)) {
                let style = if kind.is_of_run() { Style::of_metric(&kind.key) } else { Style::of_family(index) };
                curves.push(Curve::new(if kinds.len() > 1 { &kind.key } else { "" }, style, points_of(kind)));
            }
        }
        curves
    }

    fn y_title(&self, kinds: &[Kind]) -> String {
        if kinds.len() == 1 || self.grid.lists.len() > 1 {
            axis_title(&kinds[0])
        } else if kinds[0].unit == Unit::Micros {
            Latency::Produce.title().to_owned()
        } else {
            "Records per second".to_owned()
        }
    }
}

/// Distributes curves over panels, so that no panel needs a colour twice.
fn split(mut all: Vec<Curve>, x_title: &str, x: &XAxis, y_title: &str, unit: Unit) -> Vec<Panel> {
    let mut panels = Vec::new();
    while !all.is_empty() {
        let curves = all.drain(..all.len().min(FAMILY.len())).collect();
        let [x_title, y_title] = [x_title, y_title].map(str::to_owned);
        panels.push(Panel { x_title, x: x.clone(), y_title, unit, curves, mark: None });
    }
    panels
}

fn axis_title(kind: &Kind) -> String {
    match kind.metric {
        Metric::Throughput if kind.is_of_run() => "Acknowledged records per second".to_owned(),
        Metric::Megabytes => "Acknowledged MB/s before compression".to_owned(),
        Metric::Capacity => "Capacity in records per second".to_owned(),
        Metric::Produce(_) => format!("Produce latency {}", kind.key),
        Metric::EndToEnd(_) => format!("End-to-end latency {}", kind.key.trim_start_matches("e2e-")),
        _ => kind.label(),
    }
}
