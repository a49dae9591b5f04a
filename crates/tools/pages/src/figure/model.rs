//! The contents of a figure, in measured values.

use report::chart::layout::Legend;
use report::chart::{Style, Tick};
use report::metrics::{Amount, Ranking, Unit};

/// An axis is logarithmic if its largest value is at least this many times its smallest.
pub(super) const LOGARITHMIC_RATIO: f64 = 16.0;

pub struct Figure {
    pub title: String,
    pub panels: Vec<Panel>,
    /// The paragraphs below the panels, which name the scenario and the hardware.
    pub caption: Vec<String>,
}

pub struct Panel {
    pub x_title: String,
    pub x: XAxis,
    pub y_title: String,
    pub unit: Unit,
    pub curves: Vec<Curve>,
    /// A labelled vertical line.
    pub mark: Option<Tick>,
}

impl Panel {
    pub fn points(&self) -> impl Iterator<Item = &Point> {
        self.curves.iter().flat_map(|curve| &curve.points)
    }

    pub(super) fn legend(&self) -> Legend {
        Legend::new(self.curves.iter().map(|curve| (curve.name.as_str(), curve.style)))
    }

    /// The largest y value, or 1 if no value is positive. A linear y axis must reach this value.
    pub(super) fn y_max(&self) -> f64 {
        let max = self.points().filter_map(|point| point.y).map(|y| y.max).fold(0.0, f64::max);
        if max > 0.0 { max } else { 1.0 }
    }
}

#[derive(Clone)]
pub enum XAxis {
    /// The x of a point is an index into these names.
    Categories(Vec<String>),
    /// Numbers with their own labels.
    Values(Vec<Tick>),
    /// A measured quantity, on an axis that begins at zero.
    Metric(Unit),
}

impl XAxis {
    /// An axis of numbers if the labels have `positions`, and otherwise one of categories.
    pub fn of(labels: &[String], positions: Option<Vec<f64>>) -> Self {
        let Some(positions) = positions else { return Self::Categories(labels.to_vec()) };
        Self::Values(labels.iter().zip(positions).map(|(label, at)| Tick { at, label: label.clone() }).collect())
    }

    /// The x of the label with this index.
    pub fn position(&self, index: usize) -> f64 {
        match self {
            Self::Values(ticks) => ticks[index].at,
            Self::Categories(_) | Self::Metric(_) => index as f64,
        }
    }
}

pub struct Curve {
    pub name: String,
    pub style: Style,
    pub points: Vec<Point>,
    /// Whether a line connects the points in their order.
    pub is_joined: bool,
}

impl Curve {
    pub fn new(name: &str, style: Style, points: Vec<Point>) -> Self {
        Self { name: name.to_owned(), style, points, is_joined: true }
    }
}

pub struct Point {
    pub x: Spread,
    /// The y value. `None` interrupts the line.
    pub y: Option<Spread>,
    /// A text that is written beside the point if there is room.
    pub label: String,
    /// What is wrong with the point's runs, in a word or two.
    pub problem: Option<&'static str>,
}

impl Point {
    pub fn new(x: f64, y: Option<Spread>) -> Self {
        Self { x: x.into(), y, label: String::new(), problem: None }
    }
}

/// The median and the range of a metric in several runs.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Spread {
    pub median: Amount,
    pub min: f64,
    pub max: f64,
}

impl Spread {
    pub fn of(amounts: impl IntoIterator<Item = Amount>) -> Option<Self> {
        let ranking = Ranking::of(amounts.into_iter().filter(|amount| amount.value.is_finite()));
        Some(Self { median: ranking.median()?, min: ranking.at(0)?.value, max: ranking.largest()?.value })
    }
}

impl From<f64> for Spread {
    fn from(value: f64) -> Self {
        Self { median: Amount::exact(value), min: value, max: value }
    }
}
