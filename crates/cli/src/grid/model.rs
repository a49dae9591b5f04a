//! The results of a sweep over values, as `grid.json` stores them.

use collections::{SortedMap, StableSort};
use pages::figure::{Spread, magnitudes};
use report::Verdict;
use report::measure::bottleneck::Bottleneck;
use report::metrics::{Amount, Amounts, MetricValues};
use seed_search::run_details::RunDetails;
use serde::{Deserialize, Serialize};

/// The percentiles that a run measures, each with the name of its produce latency metric.
pub(crate) const PERCENTILES: [(f64, &str); 6] =
    [(50.0, "p50"), (90.0, "p90"), (95.0, "p95"), (99.0, "p99"), (99.9, "p99.9"), (99.99, "p99.99")];

/// Rates or sizes that differ by less than this factor count as the same.
const SAME_WITHIN: f64 = 1.2;

/// The results of running one scenario with every combination of the values of some settings.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Grid {
    pub scenario: String,
    /// The paragraphs below each chart: the scenario, the hardware and the seeds.
    pub caption: Vec<String>,
    pub lists: Vec<List>,
    pub points: Vec<GridPoint>,
    /// Whether each point ran at the highest sustainable rate that a search found for it.
    #[serde(default)]
    pub is_searched: bool,
}

/// A swept setting and its values. Numeric values are in ascending order.
#[derive(Clone, Serialize, Deserialize)]
pub struct List {
    pub key: String,
    pub values: Vec<String>,
}

/// One combination of values.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct GridPoint {
    /// For each list, the index of its value.
    pub indexes: Vec<usize>,
    /// Whether producers send as fast as the cluster allows, instead of at a given rate.
    pub is_unthrottled: bool,
    /// Why the combination cannot be run.
    pub invalid: Option<String>,
    pub runs: Vec<Run>,
    /// Why the runs do not show that their throughput can be sustained. Only the standard report checks that.
    #[serde(default)]
    pub doubt: Option<String>,
    /// The bottleneck at full speed, if a search has chosen a fixed rate instead.
    #[serde(default)]
    pub limit: Option<Bottleneck>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Run {
    pub seed: u64,
    pub status: Status,
    /// Why the run did not pass.
    pub why: String,
    pub command: String,
    pub metrics: Amounts,
    pub details: RunDetails,
}

/// How a run or a point ended, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    #[default]
    Passed,
    /// The run did not pass, and the earlier release that made it did not store why.
    NotPassed,
    MissedSlo,
    Inconclusive,
    Invalid,
    NoResult,
    Violated,
}

impl Status {
    pub(crate) fn of_exit_code(code: u8) -> Self {
        let statuses = [
            (Verdict::Pass, Self::Passed),
            (Verdict::Slo, Self::MissedSlo),
            (Verdict::Inconclusive, Self::Inconclusive),
            (Verdict::Safety, Self::Violated),
        ];
        statuses.iter().find(|(verdict, _)| verdict.exit_code() == code).map_or(Self::NoResult, |(_, status)| *status)
    }

    pub const fn word(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::NotPassed => "not passed",
            Self::MissedSlo => "SLO missed",
            Self::Inconclusive => "inconclusive",
            Self::Invalid => "invalid",
            Self::NoResult => "no result",
            Self::Violated => "violation",
        }
    }
}

impl List {
    /// Removes repeated values, and sorts numbers.
    pub fn new(key: &str, values: &[&str]) -> Self {
        let mut list = Self { key: key.to_owned(), values: Vec::new() };
        for value in values {
            if list.index_of(value).is_none() {
                list.values.push((*value).to_owned());
            }
        }
        if let Some(positions) = list.positions() {
            let mut sorted = Vec::from_iter(positions.into_iter().zip(list.values));
            sorted.stable_sort_by(|(one, _), (other, _)| one.total_cmp(other));
            list.values = sorted.into_iter().map(|(_, value)| value).collect();
        }
        list
    }

    pub fn index_of(&self, value: &str) -> Option<usize> {
        self.values.iter().position(|known| known == value)
    }

    /// The place of each value on a numeric axis. `None` for categories, which include `acks` 0 and 1.
    pub fn positions(&self) -> Option<Vec<f64>> {
        if self.is_acks() { None } else { magnitudes(&self.values) }
    }

    pub(crate) fn is_acks(&self) -> bool {
        self.short_key() == "acks"
    }

    /// The key without its table: `batch` for `load.writers.batch`.
    fn short_key(&self) -> &str {
        let short = match (self.key.split_once(".config."), self.key.split_once('.')) {
            (Some((_, property)), _) => property,
            (_, Some(("load" | "topics" | "timeline", rest))) => rest.rsplit('.').next().unwrap_or(rest),
            (_, Some(("cluster" | "hardware", rest))) => rest,
            _ => &self.key,
        };
        short.trim_matches('"')
    }
}

impl Run {
    pub fn amount(&self, key: &str) -> Option<Amount> {
        self.metrics.get(key).or(self.details.tail.get(key)).copied()
    }
}

impl GridPoint {
    pub fn spread(&self, key: &str) -> Option<Spread> {
        Spread::of(self.runs.iter().filter_map(|run| run.amount(key)))
    }

    pub fn median(&self, key: &str) -> Option<f64> {
        Some(self.spread(key)?.median.value)
    }

    /// The medians that show whether the cluster keeps up.
    pub(super) fn load_metrics(&self) -> MetricValues {
        let keys = ["offered", "throughput", "p50", "p99"].into_iter();
        keys.filter_map(|key| Some((key.to_owned(), self.median(key)?))).collect()
    }

    /// Whether each run has enough samples for this percentile.
    pub(super) fn resolves(&self, percentile: f64) -> bool {
        let needed = (100.0 / (100.0 - percentile)).round() as u64;
        self.runs.iter().filter_map(|run| run.details.samples).all(|samples| samples >= needed)
    }

    /// The first run with the worst status.
    pub(crate) fn worst_run(&self) -> Option<&Run> {
        self.runs.iter().rev().max_by_key(|run| run.status)
    }

    pub fn status(&self) -> Status {
        self.worst_run().map_or(Status::Invalid, |run| run.status)
    }

    pub fn problem(&self) -> Option<&'static str> {
        match self.status() {
            Status::Passed => self.doubt.as_ref().map(|_| "unconfirmed"),
            status => Some(status.word()),
        }
    }

    /// Why the point did not pass.
    pub fn why(&self) -> &str {
        self.invalid.as_deref().or(self.worst_run().map(|run| run.why.as_str())).unwrap_or_default()
    }
}

impl Grid {
    pub fn runs(&self) -> impl Iterator<Item = &Run> {
        self.points.iter().flat_map(|point| &point.runs)
    }

    /// The keys of all lists, separated by commas.
    pub fn keys(&self) -> String {
        Vec::from_iter(self.lists.iter().map(|list| list.key.as_str())).join(", ")
    }

    pub fn has(&self, metric: &str) -> bool {
        self.runs().any(|run| run.amount(metric).is_some())
    }

    pub fn value(&self, point: &GridPoint, list: usize) -> &str {
        &self.lists[list].values[point.indexes[list]]
    }

    /// A point's value of `acks`, if the grid varies it.
    pub(crate) fn acks_of(&self, point: &GridPoint) -> Option<&str> {
        Some(self.value(point, self.lists.iter().position(List::is_acks)?))
    }

    /// The key of a list without its table, unless that would be ambiguous.
    pub(crate) fn short_key(&self, list: usize) -> &str {
        let short = self.lists[list].short_key();
        if self.lists.iter().filter(|other| other.short_key() == short).count() == 1 {
            short
        } else {
            &self.lists[list].key
        }
    }

    /// `32KiB` if there is one list, and otherwise `batch=32KiB acks=1`.
    pub fn name(&self, point: &GridPoint) -> String {
        if self.lists.len() == 1 { self.value(point, 0).to_owned() } else { self.settings(point, None) }
    }

    /// A point's settings, such as `batch=32KiB acks=1`. The list with the index `except` is left out.
    pub fn settings(&self, point: &GridPoint, except: Option<usize>) -> String {
        let lists = (0..self.lists.len()).filter(|list| Some(*list) != except);
        Vec::from_iter(lists.map(|list| format!("{}={}", self.short_key(list), self.value(point, list)))).join(" ")
    }

    /// Groups the points into curves along the list `x`. The points of a curve differ only in that list, and are in its
    /// order. The map's key is a number for the combination of the other lists' values.
    pub fn curves(&self, x: usize) -> SortedMap<usize, Vec<&GridPoint>> {
        let mut curves: SortedMap<usize, Vec<&GridPoint>> = SortedMap::new();
        for point in &self.points {
            let mut number = 0_usize;
            for (index, list) in self.lists.iter().enumerate().filter(|(index, _)| *index != x) {
                number = number.wrapping_mul(list.values.len()).wrapping_add(point.indexes[index]);
            }
            curves.entry(number).or_default().push(point);
        }
        for points in curves.values_mut() {
            points.stable_sort_by_key(|point| point.indexes[x]);
        }
        curves
    }

    /// Whether the runs search for the highest throughput themselves, with a ramp or without a rate limit.
    pub(crate) fn seeks_peak_throughput(&self) -> bool {
        self.is_searched || self.has("capacity") || self.points.iter().any(|point| point.is_unthrottled)
    }

    /// The index of the list whose values change the offered rate, if there is one.
    pub(crate) fn offered_rate_list(&self) -> Option<usize> {
        if self.seeks_peak_throughput() {
            return None;
        }
        let changes_load = |points: &Vec<&GridPoint>| differ(points.iter().filter_map(|point| point.median("offered")));
        (0..self.lists.len())
            .find(|list| self.lists[*list].short_key() == "rate" || self.curves(*list).values().any(changes_load))
    }

    pub(crate) fn record_sizes_differ(&self) -> bool {
        differ(self.points.iter().filter_map(|point| Some(point.median("mb")? / point.median("throughput")?)))
    }

    /// The default list for the x axis. In order of priority, it has several values, is numeric, changes the offered
    /// rate, is the longest, and comes first.
    pub(crate) fn default_x(&self) -> usize {
        let load = self.offered_rate_list();
        let rank = |index: &usize| {
            let list = &self.lists[*index];
            let varies = self.curves(*index).len() < self.points.len();
            (varies, list.positions().is_some(), load == Some(*index), list.values.len())
        };
        (0..self.lists.len()).rev().max_by_key(rank).unwrap_or(0)
    }
}

/// Whether the largest value exceeds the smallest by more than the factor [`SAME_WITHIN`].
fn differ(values: impl Iterator<Item = f64>) -> bool {
    Spread::of(values.map(Amount::exact)).is_some_and(|spread| spread.max > SAME_WITHIN * spread.min)
}

/// Appends a text, unless the list already has it.
pub(crate) fn push_new(texts: &mut Vec<String>, text: String) {
    if !texts.contains(&text) {
        texts.push(text);
    }
}
