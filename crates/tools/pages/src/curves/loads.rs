//! The plot of each load and of each consumer group of a run, and the names of their files.

use std::cmp::Reverse;

use collections::{SortedMap, SortedSet};
use plotters::style::RGBColor;
use report::RunResult;
use report::measure::{BIN_NS, Bin};
use report::svg::{BAD, IDLE, SERIES, WARN};

use super::panels::{Curve, FaultBand, Panel, Panels, Span};
use super::run::{Part, Point, Run};
use super::series::Series;

/// The most files of loads that produce, of groups, and of other readers.
const MOST: usize = 24;
/// The most letters of a user's name in that of a file.
const LETTERS: usize = 60;

/// A file of a run's folder.
#[derive(Debug)]
#[non_exhaustive]
pub struct PlotFile {
    pub name: String,
    pub svg: String,
}

/// The plots of the busiest loads, and of the groups and other readers with the highest lag.
pub fn of_loads(result: &RunResult) -> Vec<PlotFile> {
    let run = Run::of(result);
    let mut plots = Plots { result, run: &run, names: FileNames::default(), files: Vec::new() };
    let mut loads: Vec<&[Bin]> = run.bins.chunk_by(|one, next| one.load == next.load).collect();
    loads.retain(|bins| bins.iter().any(|bin| bin.offered > 0));
    loads.sort_by_cached_key(|bins| Reverse(bins.iter().map(|bin| bin.offered).sum::<u64>()));
    for bins in loads.iter().take(MOST) {
        plots.producer(&bins[0].load);
    }
    let mut groups = Vec::from_iter(run.groups);
    groups.sort_by_cached_key(|row| Reverse(row.lag_max()));
    for row in groups.iter().take(MOST) {
        plots.group(&row.group);
    }
    plots.readers_without_group();
    plots.files
}

struct Plots<'a> {
    result: &'a RunResult,
    run: &'a Run<'a>,
    names: FileNames,
    files: Vec<PlotFile>,
}

impl Plots<'_> {
    fn producer(&mut self, load: &str) {
        let curve = |name: &str, colour: RGBColor, series: Series| Curve {
            name: name.to_owned(),
            colour,
            points: self.run.points(series, Part::Load(load)),
        };
        let mut rates = vec![
            curve("offered", IDLE, Series::Offered),
            curve("failed", BAD, Series::Errors),
            curve("acknowledged", SERIES[0], Series::Throughput),
        ];
        rates.retain(|curve| curve.points.iter().any(|point| point.value > 0.0));
        let latencies = vec![
            curve("e2e p99", SERIES[2], Series::E2eP99),
            curve("p99", SERIES[1], Series::P99),
            curve("p50", SERIES[0], Series::P50),
        ];
        let panels = vec![
            panel(Series::Throughput, rates),
            Panel { title: "Latency".to_owned(), series: Series::P99, curves: latencies },
            panel(Series::Lag, vec![curve("", SERIES[0], Series::Lag)]),
        ];
        self.add("load", load, panels);
    }

    fn group(&mut self, group: &str) {
        let mut panels = Vec::new();
        for series in [Series::Lag, Series::Consumers] {
            let points = self.run.points(series, Part::Group(group));
            panels.push(panel(series, vec![Curve { name: String::new(), colour: SERIES[0], points }]));
        }
        self.add("group", group, panels);
    }

    /// The lag of each of their topics.
    fn readers_without_group(&mut self) {
        let begin_ns = self.run.windows.first().map_or(0, |window| window.start_ns);
        let mut readers: SortedMap<&str, Vec<Curve>> = SortedMap::new();
        for row in self.result.delivery.slowest_readers(usize::MAX) {
            let is_group = self.run.groups.iter().any(|group| group.group == row.reader);
            if is_group || readers.len() == MOST && !readers.contains_key(row.reader.as_str()) {
                continue;
            }
            let curves = readers.entry(&row.reader).or_default();
            let Some(colour) = SERIES.get(curves.len()) else { continue };
            let mut points = Vec::new();
            for (records, bin) in row.lag_by_bin.iter().zip(0..) {
                points.push(Point::of_bin(begin_ns + bin * BIN_NS, *records as f64));
            }
            curves.push(Curve { name: row.topic.clone(), colour: *colour, points });
        }
        for (reader, curves) in readers {
            self.add("load", reader, vec![panel(Series::Lag, curves)]);
        }
    }

    /// Adds a file, unless there is nothing to draw.
    fn add(&mut self, kind: &str, name: &str, mut panels: Vec<Panel>) {
        for panel in &mut panels {
            panel.curves.retain(|curve| !curve.points.is_empty());
        }
        panels.retain(|panel| !panel.curves.is_empty());
        let seconds = self.run.start()..self.run.end();
        if panels.is_empty() || seconds.is_empty() {
            return;
        }
        let plot = Panels {
            title: format!("{kind} {name}"),
            subtitle: format!("{}, seed {}", self.result.scenario, self.result.seed),
            seconds,
            phases: Span::phases(self.run, 0.0),
            faults: vec![FaultBand { name: "faults".to_owned(), colour: WARN, spans: Span::faults(self.run, 0.0) }],
            panels,
        };
        self.files.push(PlotFile { name: self.names.take(kind, name), svg: plot.svg() });
    }
}

fn panel(series: Series, curves: Vec<Curve>) -> Panel {
    Panel { title: series.title().to_owned(), series, curves }
}

/// The names that are given out, in small letters: some file systems do not tell those from capitals.
#[derive(Default)]
struct FileNames(SortedSet<String>);

impl FileNames {
    /// A new name in `plots/`, whatever a user has called the load or group.
    fn take(&mut self, kind: &str, name: &str) -> String {
        let harmless = |letter: char| if letter.is_ascii_alphanumeric() || letter == '-' { letter } else { '_' };
        let stem: String = name.chars().take(LETTERS).map(harmless).collect();
        let mut file = format!("plots/{kind}-{stem}.svg");
        let mut number = 1;
        while !self.0.insert(file.to_lowercase()) {
            number += 1;
            file = format!("plots/{kind}-{stem}-{number}.svg");
        }
        file
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_leaves_the_folder_or_takes_the_file_of_another() {
        let mut names = FileNames::default();
        let files = ["../a", "<.>a", "Web", "web", "web-2"].map(|name| names.take("group", name));
        let stems = ["___a", "___a-2", "Web", "web-2", "web-2-2"];
        assert_eq!(files, stems.map(|stem| format!("plots/group-{stem}.svg")));
        assert!(names.take("load", &"é".repeat(300)).len() < 100);
    }
}
