//! Finds the best point of a grid, what limits it, and the knee of each curve.
//!
//! The best point has the highest throughput. If all points are offered the same rate, it is the one with the lowest
//! p99 among those that keep up. Another point is tied with it if the ranges of their seeds overlap. Two equal points
//! with three seeds each have separate ranges one time in ten, so a tie also includes small differences, and with
//! fewer seeds the answer says that it is unconfirmed. A search finds rates only to a few percent, so among its tied
//! points the best is the one that gives up least: first the safest `acks`, and then the least CPU time.

use collections::StableSort;
use pages::figure::Spread;
use report::layout::first_names;
use report::measure::bottleneck::Bottleneck;
use report::metrics::Kind;
use scenario::{Metric, Statistic};

use super::knee::{self, Knee, is_overloaded};
use super::model::{Grid, GridPoint, Status};

/// Fewer seeds than this say too little about the variation between seeds.
const ENOUGH_SEEDS: usize = 3;
/// Medians that differ by less than this share are tied. The second constant applies with fewer than [`ENOUGH_SEEDS`],
/// and to the rates that a search has found.
const TIE: f64 = 0.02;
const COARSE_TIE: f64 = 0.05;
/// If a smaller share of the throughput is consumed, replication or the consumers may be falling behind.
const MIN_CONSUMED: f64 = 0.8;
const MAX_NAMES: usize = 3;

pub const P99: Metric = Metric::Produce(Statistic::Quantile(990));

pub struct Answer<'a> {
    pub verdict: String,
    /// The most important first.
    pub sentences: Vec<String>,
    pub best: Option<Best<'a>>,
    pub knees: Vec<&'a GridPoint>,
}

pub struct Best<'a> {
    /// The metric by which the points are ranked.
    pub goal: Kind,
    pub point: &'a GridPoint,
    pub tied: Vec<&'a GridPoint>,
    /// The other candidates, from better to worse.
    others: Vec<&'a GridPoint>,
}

impl<'a> Answer<'a> {
    pub fn of(grid: &'a Grid, requested: &[Kind]) -> Self {
        let mut answer = Self { verdict: "NO RESULT".to_owned(), sentences: Vec::new(), best: None, knees: Vec::new() };
        let (goal, candidates) = choose_candidates(grid);
        if let Some(best) = Best::among(grid, &candidates, Kind::of(goal)) {
            let winner = format!("BEST {}", grid.name(best.point));
            answer.verdict = if best.tied.is_empty() { winner } else { "NO CLEAR BEST".to_owned() };
            if grid.offered_rate_list().is_some() {
                answer.verdict = format!("PEAK {}", best.show());
            }
            answer.sentences = vec![best.describe(grid), describe_limit(best.point)];
            answer.sentences.extend(describe_risks(grid, best.point));
            answer.best = Some(best);
            answer.add_knees(grid);
        } else {
            answer.sentences.push("No value has a usable measurement of throughput or latency.".to_owned());
        }

        // Large records win in MB/s and small ones in records per second, so both are named.
        let second_goal =
            requested.first().cloned().or((goal == Metric::Megabytes).then(|| Kind::of(Metric::Throughput)));
        if let Some(kind) = second_goal.filter(|kind| *kind != Kind::of(goal)) {
            answer.sentences.extend(Best::among(grid, &candidates, kind).map(|best| best.describe(grid)));
        }
        answer
    }

    /// Finds the knee of each curve. That needs a fixed offered rate, and a numeric setting on the x axis.
    fn add_knees(&mut self, grid: &'a Grid) {
        let x = grid.default_x();
        let is_load = grid.offered_rate_list() == Some(x);
        if grid.seeks_peak_throughput() || grid.lists[x].positions().is_none() {
            return;
        }

        for mut points in grid.curves(x).into_values() {
            points.retain(|point| point.runs.iter().any(|run| !run.metrics.is_empty()));
            let [first, .., last] = points[..] else { continue };
            if knee::is_harder(&first.load_metrics(), &last.load_metrics(), first.runs.len()) {
                points.reverse();
            }

            let metrics = Vec::from_iter(points.iter().map(|point| point.load_metrics()));
            let value = |index: usize| grid.value(points[index], x);
            let mut verdict = "NO KNEE".to_owned();
            let sentence = match knee::knee(&metrics) {
                Knee::At(at) => {
                    self.knees.push(points[at]);
                    verdict = format!("KNEE AT {}", value(at));
                    let cause = knee::describe_cause(&metrics[at + 1]);
                    format!("The knee is at {}. At {}, {cause}.", value(at), value(at + 1))
                }
                _ if !is_load => continue,
                Knee::NotReached => {
                    "The cluster keeps up at every value, and the p99 produce latency never doubles.".to_owned()
                }
                Knee::BeforeFirst => {
                    format!("The cluster is already overloaded at {}; add a less demanding value.", value(0))
                }
            };
            if grid.lists.len() == 1 {
                self.verdict = verdict;
                self.sentences.insert(0, sentence);
            } else {
                self.sentences.push(format!("{}: {sentence}", grid.settings(first, Some(x))));
            }
        }
    }
}

/// Chooses the metric by which points are ranked, and the points that are eligible to be the best.
fn choose_candidates(grid: &Grid) -> (Metric, Vec<&GridPoint>) {
    let has_acks = |point: &&GridPoint| point.median("throughput").is_some_and(|rate| rate > 0.0);
    let mut points =
        Vec::from_iter(grid.points.iter().filter(|point| point.status() < Status::Invalid).filter(has_acks));

    prefer(&mut points, &|point| point.doubt.is_none());

    // A sweep over rates looks for the ceiling, where SLOs are expected to be missed.
    if grid.offered_rate_list().is_none() {
        prefer(&mut points, &|point| point.status() == Status::Passed);
        prefer(&mut points, &|point| !has_failed_records(point));
        if !grid.seeks_peak_throughput() && prefer(&mut points, &|point| !is_overloaded(&point.load_metrics())) {
            return (P99, points);
        }
    }

    if grid.has("capacity") {
        (Metric::Capacity, points)
    } else if grid.record_sizes_differ() {
        (Metric::Megabytes, points)
    } else {
        (Metric::Throughput, points)
    }
}

/// If any point is good, removes the other points. Returns whether any point is good.
fn prefer(points: &mut Vec<&GridPoint>, is_good: &dyn Fn(&GridPoint) -> bool) -> bool {
    let has_good = points.iter().any(|point| is_good(point));
    points.retain(|point| !has_good || is_good(point));
    has_good
}

fn has_failed_records(point: &GridPoint) -> bool {
    ["errors", "lost"].iter().filter_map(|key| point.spread(key)).any(|spread| spread.max > 0.0)
}

/// The CPU time of the brokers and clients for each MB. It is 0 if the runs did not measure it.
fn cpu_per_byte(point: &GridPoint) -> f64 {
    let per_record: f64 = ["cpu", "client-cpu"].iter().filter_map(|key| point.median(key)).sum();
    per_record * point.median("throughput").unwrap_or(0.0) / point.median("mb").unwrap_or(1.0)
}

impl<'a> Best<'a> {
    fn among(grid: &Grid, points: &[&'a GridPoint], goal: Kind) -> Option<Self> {
        let sign = if goal.is_more_better() { -1.0 } else { 1.0 };
        let mut ranked = Vec::from_iter(points.iter().filter_map(|point| Some((*point, point.spread(&goal.key)?))));
        ranked.stable_sort_by(|(_, one), (_, other)| (sign * one.median.value).total_cmp(&(sign * other.median.value)));
        let (&(point, best), others) = ranked.split_first()?;

        let margin = if point.runs.len() < ENOUGH_SEEDS || grid.is_searched { COARSE_TIE } else { TIE };
        let is_tied = |other: &Spread| {
            let smaller = if goal.is_more_better() { other } else { &best };
            let overlaps = other.min <= best.max && best.min <= other.max;
            let is_close = (other.median.value - best.median.value).abs() <= margin * best.median.value;
            overlaps || is_close || smaller.median.is_lower_bound
        };
        let mut tied = vec![point];
        tied.extend(others.iter().filter(|(_, spread)| is_tied(spread)).map(|(point, _)| *point));
        if grid.is_searched {
            tied.stable_sort_by(|one, other| cpu_per_byte(one).total_cmp(&cpu_per_byte(other)));
            tied.stable_sort_by_key(|point| (grid.acks_of(point) == Some("0"), grid.acks_of(point) == Some("1")));
        }

        let point = tied.remove(0);
        let others = ranked.iter().map(|(other, _)| *other).filter(|other| other.indexes != point.indexes).collect();
        Some(Self { goal, point, tied, others })
    }

    /// The best result with its unit.
    pub fn show(&self) -> String {
        let show =
            |kind: &Kind| self.point.spread(&kind.key).map_or(String::new(), |it| kind.unit.show_amount(it.median));
        let [records, megabytes] = [Metric::Throughput, Metric::Megabytes].map(|metric| show(&Kind::of(metric)));
        match self.goal.metric {
            Metric::Throughput if self.goal.is_of_run() && !megabytes.is_empty() => {
                format!("{records} ({megabytes} MB/s)")
            }
            Metric::Megabytes => format!("{megabytes} MB/s ({records})"),
            _ => show(&self.goal),
        }
    }

    fn describe(&self, grid: &Grid) -> String {
        let key = &self.goal.key;
        let mut text = format!(
            "{} {} {}: {}",
            grid.settings(self.point, None),
            match (self.goal.is_more_better(), grid.is_searched, self.tied.is_empty()) {
                (false, ..) => "has the lowest",
                (true, false, _) => "has the highest",
                (true, true, true) => "has the highest sustainable",
                (true, true, false) => "ties for the highest sustainable",
            },
            if self.goal.metric == Metric::Megabytes { "data rate" } else { key },
            self.show(),
        );

        if let Some(worst) = self.others.last()
            && let [Some(own), Some(other)] = [self.point, worst].map(|point| Some(point.spread(key)?.median))
            && grid.offered_rate_list().is_none()
        {
            let factor = own.value / other.value;
            if factor >= 1.1 && factor.is_finite() && !other.is_lower_bound {
                text += &format!(", {factor:.1} times that of {}", grid.name(worst));
            } else {
                text += &format!(", against {} for {}", self.goal.unit.show_amount(other), grid.name(worst));
            }
        }

        if !self.tied.is_empty() {
            text += &format!(". The runs cannot tell it apart from {}", list_names(grid, &self.tied));
        }
        text + "."
    }
}

pub fn list_names(grid: &Grid, points: &[&GridPoint]) -> String {
    first_names(&Vec::from_iter(points.iter().map(|point| grid.name(point))), MAX_NAMES.div_ceil(grid.lists.len()))
}

/// Warnings about recommending the `best` point.
fn describe_risks(grid: &Grid, best: &GridPoint) -> Vec<String> {
    let mut sentences = Vec::new();
    if let Some(acks @ ("0" | "1")) = grid.acks_of(best) {
        sentences.push(format!("With acks={acks}, records can be lost when a leader fails."));
    }

    if let (Some(consumed), Some(throughput)) = (best.median("consumed"), best.median("throughput"))
        && !grid.is_searched
        && consumed < MIN_CONSUMED * throughput
    {
        let rate = report::rate(consumed);
        sentences.push(format!("Only {rate} reached the consumers, so this throughput may not be sustainable."));
    }

    let (_, candidates) = choose_candidates(grid);
    let is_left_out = |point: &&GridPoint| point.problem().is_none() && !contains(&candidates, point);
    let left_out = Vec::from_iter(grid.points.iter().filter(is_left_out));
    if !left_out.is_empty() {
        let names = list_names(grid, &left_out);
        sentences.push(format!("Not ranked, because of overload or failed or lost records: {names}."));
    }
    if best.runs.len() < ENOUGH_SEEDS {
        let seeds = wording::counted(best.runs.len(), "seed");
        sentences
            .push(format!("With {seeds}, a difference may be chance; confirm it with at least {ENOUGH_SEEDS} seeds."));
    }
    sentences
}

pub fn contains(points: &[&GridPoint], point: &GridPoint) -> bool {
    points.iter().any(|other| other.indexes == point.indexes)
}

/// What limits the throughput of a point: the rate that the producers offer, or a resource of the cluster.
enum Limit<'a> {
    OfferedRate,
    Resource(&'a Bottleneck),
    NotMeasured,
}

fn find_limit(point: &GridPoint) -> Limit<'_> {
    if let Some(limit) = &point.limit {
        return Limit::Resource(limit);
    }
    let is_paced = !point.is_unthrottled && point.spread("capacity").is_none_or(|it| it.median.is_lower_bound);
    let mut all = Vec::from_iter(point.runs.iter().filter_map(|run| run.details.bottleneck.as_ref()));
    all.stable_sort_by_key(|bottleneck| bottleneck.utilization_bp);
    match all.get(all.len() / 2) {
        Some(typical) if typical.is_saturated => Limit::Resource(typical),
        _ if is_paced && !is_overloaded(&point.load_metrics()) => Limit::OfferedRate,
        Some(typical) => Limit::Resource(typical),
        None => Limit::NotMeasured,
    }
}

/// What limits the throughput of a point, in short for a table cell.
pub(crate) fn limit_label(point: &GridPoint) -> String {
    match find_limit(point) {
        Limit::OfferedRate => "offered rate".to_owned(),
        Limit::Resource(bottleneck) if bottleneck.is_saturated => bottleneck.label(),
        Limit::Resource(bottleneck) => format!("({})", bottleneck.label()),
        Limit::NotMeasured => String::new(),
    }
}

fn describe_limit(point: &GridPoint) -> String {
    match find_limit(point) {
        Limit::OfferedRate => "Its limit is the offered rate; a phase with rate = \"max\" finds the peak.".to_owned(),
        Limit::Resource(bottleneck) => format!("Its limit: {bottleneck}."),
        Limit::NotMeasured => {
            "Its limit is unknown: utilization is measured only on simulated hardware with costs.".to_owned()
        }
    }
}
