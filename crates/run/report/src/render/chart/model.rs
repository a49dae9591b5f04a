//! The contents of a chart, in seconds and measured values.

use std::cmp::Reverse;
use std::ops::Range;

use collections::StableSort;
use history::Seconds;
use plotters::style::RGBColor;
use scenario::{Metric, When};

use super::caption::describe_run;
use super::run::{Part, Point, Run};
use super::series::Series;
use crate::measure::FaultSpan;
use crate::render::svg::{IDLE, SERIES, WARN};
use crate::result::decided::RunResult;
use crate::result::rows::SloVerdict;
use crate::text::layout::clip;

/// The width of a fault's name, in characters. The fault of a rack lists all its hosts.
const MAX_FAULT_NAME: usize = 26;

pub struct Chart {
    pub title: String,
    pub subtitle: String,
    /// The paragraphs below the panels.
    pub caption: Vec<String>,
    /// The visible part of the time axis. It is not empty.
    pub seconds: Range<f64>,
    pub phases: Vec<Span>,
    pub faults: Vec<Band>,
    pub panels: Vec<Panel>,
}

impl Chart {
    /// A chart that covers the phases of one run.
    pub fn of_run(result: &RunResult, title: &str, panels: Vec<Panel>) -> Self {
        let run = Run::of(result);
        Self {
            title: title.to_owned(),
            subtitle: format!("{}, seed {}", result.identity.scenario, result.identity.seed),
            caption: vec![describe_run(result)],
            seconds: run.start()..run.end(),
            phases: Span::phases(&run, 0.0),
            faults: vec![Band { name: "faults".to_owned(), colour: WARN, spans: Span::faults(&run, 0.0) }],
            panels,
        }
    }
}

/// Curves that share a value axis.
pub struct Panel {
    pub title: String,
    /// Determines the unit and the scale of the value axis.
    pub series: Series,
    pub curves: Vec<Curve>,
    pub(crate) highlights: Vec<Highlight>,
    pub(crate) limits: Vec<Limit>,
    /// The length of the value axis, in pixels.
    pub(crate) height: i32,
}

impl Panel {
    /// Curves without points are left out.
    pub fn new(series: Series, mut curves: Vec<Curve>) -> Self {
        curves.retain(|curve| !curve.points.is_empty());
        Self { title: series.title(), series, curves, highlights: Vec::new(), limits: Vec::new(), height: 100 }
    }

    pub fn titled(self, title: &str) -> Self {
        Self { title: title.to_owned(), ..self }
    }

    /// A curve for each broker. If the colours do not last, the busiest brokers of the run get them, so that a broker
    /// has the same colour in every panel.
    pub fn of_brokers(run: &Run<'_>, metric: Metric) -> Self {
        let series = Series::OfBrokers(metric);
        let mut brokers = run.brokers.names();
        let mut title = series.title();
        if brokers.len() > SERIES.len() {
            let utilizations = [Metric::CpuUtilization, Metric::DiskUtilization, Metric::NetworkUtilization];
            let peak = |broker| utilizations.map(|it| run.brokers.aggregate(broker, it, &|_| true)).into_iter().max();
            brokers.sort_by_cached_key(|broker| Reverse(peak(*broker)));
            title += &format!("; the {} least busy brokers are grey", brokers.len() - SERIES.len());
        }

        let points = |broker| run.broker_usage(Some(broker), metric);
        let grey = brokers.iter().skip(SERIES.len()).map(|broker| Curve::new("", IDLE, points(*broker)));
        let coloured = brokers.iter().zip(SERIES).map(|(broker, colour)| Curve::new(broker, colour, points(*broker)));
        Self::new(series, grey.chain(coloured).collect()).titled(&title)
    }

    /// Adds the limits of the SLOs on these series.
    pub fn with_slos(self, run: &Run<'_>, shown: &[Series], part: Part<'_>) -> Self {
        Self { limits: run.limits(shown, part), ..self }
    }
}

impl Run<'_> {
    /// The limits of the SLOs on these series. One load or group lacks the SLOs that name something else.
    pub fn limits(&self, shown: &[Series], part: Part<'_>) -> Vec<Limit> {
        let mut limits = Vec::new();
        let mut rows = Vec::from_iter(self.slos);
        rows.stable_sort_by_key(|row| row.verdict != SloVerdict::Missed);
        for row in rows {
            let (Ok(slo), Some(limit)) = (scenario::slo::read(&row.expr), row.limit_raw) else { continue };
            let Some(series) = shown.iter().find(|series| series.metric() == Some(slo.metric)) else { continue };
            let is_of_part = match (part, &slo.scope) {
                (Part::Load(name) | Part::Group(name), Some(scope)) => name == scope.value,
                // A rate is a sum, so the limit of the whole is not that of a part, and the reverse.
                (Part::All, Some(_)) | (Part::Load(_), None) => !series.has_bursts(),
                (Part::All | Part::Group(_), None) => true,
            };

            let phases = self.windows.iter().filter(|phase| match &slo.when {
                When::Phase(name) => name.value == phase.name,
                When::Run => phase.measured,
                When::After(_) => false,
            });
            let periods = Vec::from_iter(phases.map(|it| Seconds(it.start_ns).as_f64()..Seconds(it.end_ns).as_f64()));
            if is_of_part && !periods.is_empty() {
                let value = series.unit().convert_slo_value(limit);
                limits.push(Limit { name: row.expr.clone(), value, periods });
            }
        }
        merge_equal(limits)
    }
}

/// Limits that would be drawn on top of each other become one, with the name of the first.
fn merge_equal(mut limits: Vec<Limit>) -> Vec<Limit> {
    let mut merged = Vec::new();
    while !limits.is_empty() {
        let mut first = limits.remove(0);
        let others =
            limits.extract_if(.., |other| other.value == first.value && other.periods == first.periods).count();
        if others > 0 {
            first.name += &format!(" and {others} more");
        }
        merged.push(first);
    }
    merged
}

/// The limit of an SLO, and the periods in seconds to which it applies.
pub struct Limit {
    pub name: String,
    pub value: f64,
    pub periods: Vec<Range<f64>>,
}

pub struct Curve {
    /// The name in the legend. It is empty if the curve needs no legend.
    pub name: String,
    pub colour: RGBColor,
    pub points: Vec<Point>,
}

impl Curve {
    pub fn new(name: &str, colour: RGBColor, points: Vec<Point>) -> Self {
        Self { name: name.to_owned(), colour, points }
    }
}

/// A shaded area behind the curves, such as a rebalance. All highlights of a panel have the same name.
pub struct Highlight {
    pub name: &'static str,
    pub seconds: Range<f64>,
    pub values: Range<f64>,
}

/// A labelled row of spans above the panels, such as the faults of one run.
pub struct Band {
    pub name: String,
    pub colour: RGBColor,
    pub spans: Vec<Span>,
}

/// The period of a phase or of a fault.
pub struct Span {
    pub name: String,
    pub seconds: Range<f64>,
    /// Whether the phase is measured, or the fault had an effect. Other spans are drawn in grey.
    pub is_active: bool,
}

/// The action with its target, after the label if the user has given one.
fn name_fault(fault: &FaultSpan) -> String {
    let is_default_label = fault.label.trim_end_matches(|it: char| it.is_ascii_digit() || it == '-') == fault.kind;
    let name = if is_default_label { fault.action.clone() } else { format!("{}: {}", fault.label, fault.action) };
    clip(&name, MAX_FAULT_NAME)
}

impl Span {
    /// The phases of a run, shifted to the right by `shift` seconds.
    pub fn phases(run: &Run<'_>, shift: f64) -> Vec<Self> {
        run.windows.iter().map(|it| Self::new(&it.name, it.start_ns..it.end_ns, shift, it.measured)).collect()
    }

    /// The faults of a run, shifted to the right by `shift` seconds.
    pub fn faults(run: &Run<'_>, shift: f64) -> Vec<Self> {
        let spans = run.faults.iter().map(|row| &row.span);
        spans.map(|it| Self::new(&name_fault(it), it.start_ns..it.end_ns, shift, it.hits > 0)).collect()
    }

    fn new(name: &str, ns: Range<u64>, shift: f64, is_active: bool) -> Self {
        let seconds = Seconds(ns.start).as_f64() + shift..Seconds(ns.end).as_f64() + shift;
        Self { name: name.to_owned(), seconds, is_active }
    }

    /// Whether both spans have the same name, and times that differ by less than a quarter of a second.
    pub fn is_like(&self, other: &Self) -> bool {
        let is_near = |one: f64, two: f64| (one - two).abs() < 0.25;
        self.name == other.name
            && is_near(self.seconds.start, other.seconds.start)
            && is_near(self.seconds.end, other.seconds.end)
    }
}
