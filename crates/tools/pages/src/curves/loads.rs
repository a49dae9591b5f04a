//! The plot of each load and of each consumer group of a run, and the names of their files.

use collections::{SortedMap, SortedSet};
use report::RunResult;
use report::chart::{Chart, Curve, Panel, Part, Run, Series};
use report::svg::{BAD, IDLE, SERIES};

use crate::outliers::{busiest_loads, slowest_groups};

/// The maximum number of plots for each of these: producer workloads, groups, and consumers without a group.
const MAX_FILES: usize = 24;
/// A file name includes at most this many characters of the name of a workload or group.
const MAX_NAME_CHARS: usize = 60;

/// A file of a run's folder.
#[derive(Debug)]
pub struct PlotFile {
    pub name: String,
    pub svg: String,
}

/// The plots of the busiest loads, and of the groups and other readers with the highest lag. Of many similar ones, only
/// the worst have a plot.
pub fn of_loads(result: &RunResult) -> Vec<PlotFile> {
    let run = Run::of(result);
    let mut names = FileNames::default();
    let mut files = Vec::new();
    let mut add = |kind: &str, name: &str, mut panels: Vec<Panel>| {
        panels.retain(|panel| !panel.curves.is_empty());
        let chart = Chart::of_run(result, &format!("{kind} {name}"), panels);
        if !chart.panels.is_empty() && !chart.seconds.is_empty() {
            files.push(PlotFile { name: names.allocate(kind, name), svg: chart.svg() });
        }
    };

    for bins in busiest_loads(run.bins).iter().take(MAX_FILES) {
        add("load", &bins[0].load, producer_panels(&run, Part::Load(&bins[0].load)));
    }
    for row in slowest_groups(run.groups).iter().take(MAX_FILES) {
        let panels = [Series::Lag, Series::Consumers].map(|series| single_curve(&run, series, Part::Group(&row.group)));
        add("group", &row.group, panels.into());
    }

    for (consumer, curves) in lag_without_group(result, &run) {
        add("load", consumer, vec![Panel::new(Series::Lag, curves)]);
    }
    files
}

fn single_curve(run: &Run<'_>, series: Series, part: Part<'_>) -> Panel {
    Panel::new(series, vec![Curve::new("", SERIES[0], run.points(series, part))]).with_slos(run, &[series], part)
}

fn producer_panels(run: &Run<'_>, load: Part<'_>) -> Vec<Panel> {
    let curve = |name, colour, series| Curve::new(name, colour, run.points(series, load));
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
    let latency = Panel::new(Series::P99, latencies).titled("Latency");
    let latency = latency.with_slos(run, &[Series::P50, Series::P99, Series::E2eP99], load);
    let throughput = Panel::new(Series::Throughput, rates).with_slos(run, &[Series::Throughput], load);
    vec![throughput, latency, single_curve(run, Series::Lag, load)]
}

/// For each consumer without a group, its lag in each topic.
fn lag_without_group<'a>(result: &'a RunResult, run: &Run<'_>) -> SortedMap<&'a str, Vec<Curve>> {
    let mut consumers: SortedMap<&str, Vec<Curve>> = SortedMap::new();
    for row in result.measurements.delivery.slowest_readers(usize::MAX) {
        let is_group = run.groups.iter().any(|group| group.group == row.reader);
        if is_group || consumers.len() == MAX_FILES && !consumers.contains_key(row.reader.as_str()) {
            continue;
        }
        let curves = consumers.entry(&row.reader).or_default();
        if let Some(colour) = SERIES.get(curves.len()) {
            curves.push(Curve::new(&row.topic, *colour, run.lag_of_consumer(row)));
        }
    }
    consumers
}

/// The file names that are already in use. They are kept in lower case, because some file systems ignore case.
#[derive(Default)]
struct FileNames(SortedSet<String>);

impl FileNames {
    /// Returns an unused file name in `plots/` that is safe whatever the user has called the workload or group.
    fn allocate(&mut self, kind: &str, name: &str) -> String {
        let sanitize = |letter: char| if letter.is_ascii_alphanumeric() || letter == '-' { letter } else { '_' };
        let stem: String = name.chars().take(MAX_NAME_CHARS).map(sanitize).collect();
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
    fn file_names_stay_inside_the_plots_folder_and_are_unique_ignoring_case() {
        let mut names = FileNames::default();
        let files = ["../a", "<.>a", "Web", "web", "web-2"].map(|name| names.allocate("group", name));
        let stems = ["___a", "___a-2", "Web", "web-2", "web-2-2"];
        assert_eq!(files, stems.map(|stem| format!("plots/group-{stem}.svg")));
        assert!(names.allocate("load", &"é".repeat(300)).len() < 100);
    }
}
