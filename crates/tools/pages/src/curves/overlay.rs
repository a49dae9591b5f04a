//! One plot of several stored runs: a panel for each series, and in it a curve for each run.

use collections::SortedSet;
use report::StoredResult;
use report::chart::{Band, Chart, Curve, Panel, Part, Run, Series, Span, describe_stored};
use report::layout::first_names;
use report::svg::{FAMILY, SERIES, WARN, metric_colour};

/// The series that are drawn if the user selects none. A series without data is left out.
const DEFAULT_SERIES: [Series; 5] = [Series::Throughput, Series::P99, Series::E2eP99, Series::Lag, Series::Consumers];
/// An error message lists at most this many names.
const MAX_LISTED_NAMES: usize = 12;

/// A run with its name in the legend.
#[derive(Debug)]
pub struct NamedRun {
    pub name: String,
    pub result: StoredResult,
}

/// What the user wants to have drawn. An empty list stands for the default series, or for all workloads or groups
/// together.
#[derive(Clone, Debug, Default)]
pub struct Choice {
    pub title: String,
    pub series: Vec<Series>,
    pub loads: Vec<String>,
    pub groups: Vec<String>,
    /// The part of the axis that is shown, in seconds of the first run.
    pub from: Option<f64>,
    pub to: Option<f64>,
}

/// Why there is no plot.
#[derive(Debug, thiserror::Error)]
pub enum OverlayError {
    #[error("no run has a producer workload `{name}`\n  {known}")]
    UnknownLoad { name: String, known: String },
    #[error("no run has a consumer group `{name}`\n  {known}")]
    UnknownGroup { name: String, known: String },
    #[error(
        "a panel would have {curves} curves, but the limit is {}\n  select fewer runs, workloads or groups",
        SERIES.len()
    )]
    TooManyCurves { curves: usize },
    #[error("no run has the series `{series}`\n  series with data: {others}")]
    NoSeries { series: &'static str, others: String },
    #[error("no run has anything to draw\n  a plot needs a scenario with a producer or consumer workload")]
    NoData,
    #[error(
        "there is no data between {from}s and {to}s\n  --from must be before --to, and before the runs end at {end:.1}s"
    )]
    EmptyTime { from: f64, to: f64, end: f64 },
}

/// A run that is aligned with the first run of the plot, so that their first phases begin at the same time.
struct AlignedRun<'a> {
    name: &'a str,
    run: Run<'a>,
    /// The number of seconds that is added to the run's times.
    shift: f64,
}

/// Draws the runs in one plot, and returns its SVG.
pub fn overlay(runs: &[NamedRun], choice: &Choice) -> Result<String, OverlayError> {
    let mut aligned: Vec<AlignedRun<'_>> = Vec::new();
    for NamedRun { name, result } in runs {
        let run = Run::of_stored(result);
        let shift = aligned.first().map_or(0.0, |first| first.run.start() - run.start());
        aligned.push(AlignedRun { name, run, shift });
    }

    validate_choice(&aligned, choice)?;
    let panels = build_panels(&aligned, choice)?;
    let end = aligned.iter().map(|it| it.run.end() + it.shift).fold(0.0, f64::max);
    let from = choice.from.unwrap_or(aligned[0].run.start());
    let to = choice.to.unwrap_or(end);
    if from >= to.min(end) {
        return Err(OverlayError::EmptyTime { from, to, end });
    }

    let phases = Span::phases(&aligned[0].run, 0.0);
    let subtitle = match &aligned[..] {
        [only] => only.name.to_owned(),
        _ => "The times and the phases are those of the first run".to_owned(),
    };
    let title = choice.title.clone();
    let caption = describe_stored(&Vec::from_iter(runs.iter().map(|run| &run.result)));
    Ok(Chart { title, subtitle, caption, seconds: from..to.min(end), phases, faults: fault_bands(&aligned), panels }
        .svg())
}

/// Checks that each selected workload and group exists in some run, and that there is a colour for each curve.
fn validate_choice(runs: &[AlignedRun<'_>], choice: &Choice) -> Result<(), OverlayError> {
    let loads: SortedSet<&str> = runs.iter().flat_map(|it| it.run.bins).map(|bin| bin.load.as_str()).collect();
    if let Some(name) = choice.loads.iter().find(|name| !loads.contains(name.as_str())) {
        let known = format!("{}; a consumer group is chosen with --group", describe_known(&loads));
        return Err(OverlayError::UnknownLoad { name: name.clone(), known });
    }
    let groups: SortedSet<&str> = runs.iter().flat_map(|it| it.run.groups).map(|row| row.group.as_str()).collect();
    if let Some(name) = choice.groups.iter().find(|name| !groups.contains(name.as_str())) {
        return Err(OverlayError::UnknownGroup { name: name.clone(), known: describe_known(&groups) });
    }
    let curves = runs.len() * choice.loads.len().max(choice.groups.len()).max(1);
    if curves > SERIES.len() {
        return Err(OverlayError::TooManyCurves { curves });
    }
    Ok(())
}

fn describe_known(names: &SortedSet<&str>) -> String {
    if names.is_empty() {
        return "the runs have none".to_owned();
    }
    let names = Vec::from_iter(names.iter().map(|name| name.escape_debug().to_string()));
    format!("the runs have {}", first_names(&names, MAX_LISTED_NAMES))
}

/// Builds a panel for each series. It is an error if a selected series has no data, or if there is no panel at all.
fn build_panels(runs: &[AlignedRun<'_>], choice: &Choice) -> Result<Vec<Panel>, OverlayError> {
    let mut panels: Vec<Panel> = Vec::new();
    let is_chosen = !choice.series.is_empty();
    for series in if is_chosen { &choice.series[..] } else { &DEFAULT_SERIES[..] } {
        let panel = build_panel(runs, choice, *series);
        if panel.curves.is_empty() && is_chosen {
            return Err(missing_series_error(*series, runs, choice));
        }
        if !panel.curves.is_empty() && panels.iter().all(|known| known.series != *series) {
            panels.push(panel);
        }
    }
    if panels.is_empty() { Err(OverlayError::NoData) } else { Ok(panels) }
}

fn missing_series_error(series: Series, runs: &[AlignedRun<'_>], choice: &Choice) -> OverlayError {
    let mut others = Vec::new();
    for other in Series::all() {
        if !build_panel(runs, choice, other).curves.is_empty() {
            others.push(other.word());
        }
    }
    if others.is_empty() {
        return OverlayError::NoData;
    }
    OverlayError::NoSeries { series: series.word(), others: others.join(", ") }
}

/// The workloads or groups that get a curve in the panel of this series. Lag is shown for the selected groups if there
/// are any, and otherwise for the selected workloads.
fn select_parts(choice: &Choice, series: Series) -> Vec<Part<'_>> {
    if series == Series::MovedKeys {
        return vec![Part::All];
    }

    let is_of_groups =
        matches!(series, Series::Consumers | Series::Repeated) || series == Series::Lag && !choice.groups.is_empty();
    let chosen: Vec<Part<'_>> = if is_of_groups {
        choice.groups.iter().map(|name| Part::Group(name)).collect()
    } else {
        choice.loads.iter().map(|name| Part::Load(name)).collect()
    };
    if chosen.is_empty() { vec![Part::All] } else { chosen }
}

/// Builds the panel of one series. Colours are assigned in a fixed order, so a curve has the same colour in every panel
/// that shows the same workloads or groups.
fn build_panel(runs: &[AlignedRun<'_>], choice: &Choice, series: Series) -> Panel {
    if let ([only], Series::OfBrokers(metric)) = (runs, series) {
        return Panel::of_brokers(&only.run, metric).with_slos(&only.run, &[series], Part::All);
    }

    let parts = select_parts(choice, series);
    let mut colours = FAMILY.into_iter().cycle();
    let mut curves = Vec::new();
    for part in &parts {
        for (aligned, colour) in runs.iter().zip(colours.by_ref()) {
            let mut points = aligned.run.points(series, *part);
            for point in &mut points {
                point.seconds += aligned.shift;
            }
            let mut words = Vec::new();
            if let Part::Load(name) | Part::Group(name) = part
                && parts.len() > 1
            {
                words.push(*name);
            }
            if runs.len() > 1 {
                words.push(aligned.name);
            }
            let colour = if words.is_empty() { metric_colour(series.word()) } else { colour };
            curves.push(Curve::new(&words.join(": "), colour, points));
        }
    }

    let mut panel = Panel::new(series, curves);
    if let [part] = parts[..] {
        panel = panel.with_slos(&runs[0].run, &[series], part);
    }
    if let [Part::Load(name) | Part::Group(name)] = parts[..] {
        panel.title += &format!(" of {name}");
    }
    panel
}

/// One band if all runs have the same faults, and else a band for each run, in the colour of its first curve.
fn fault_bands(runs: &[AlignedRun<'_>]) -> Vec<Band> {
    let mut bands = Vec::new();
    for (index, (aligned, colour)) in runs.iter().zip(FAMILY).enumerate() {
        let spans = Span::faults(&aligned.run, aligned.shift);
        bands.push(Band { name: format!("faults {}", index + 1), colour, spans });
    }
    let first = &bands[0].spans;
    let is_like_first = |band: &Band| {
        band.spans.len() == first.len() && band.spans.iter().zip(first).all(|(own, other)| own.is_like(other))
    };
    if bands.iter().all(is_like_first) {
        return vec![Band { name: "faults".to_owned(), colour: WARN, spans: bands.swap_remove(0).spans }];
    }
    bands
}
