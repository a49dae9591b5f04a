//! Compares a metric across pairs of runs. The two runs of a pair have the same seed, one before and one after a
//! change.
//!
//! Each run is deterministic. However, any change shifts all later events of a run, so a metric also differs by chance,
//! in a direction that varies from seed to seed. A difference therefore counts only if all seeds show it, or if its
//! mean or its direction is statistically significant. There are two special cases:
//!
//! - A loss of records that rises from zero is never attributed to chance, and no tolerance covers lost records.
//! - A value that is only a lower bound decides a comparison only if every larger value would decide it the same way.

use pages::odds;
use report::document::{Cell, Table, Tone};
use report::metrics::{Amount, Amounts, Kind, LOSSES};
use scenario::Statistic::Quantile;
use scenario::metric::{Metric, View};
use statrs::distribution::{Binomial, DiscreteCDF, StudentsT};

const SIGN_TEST_LEVEL: f64 = 0.01;
/// Often only a few seeds have a fault that causes an outage, which is too few for a sign test at that level.
const MIN_LONGER_OUTAGES: usize = 4;

/// The metrics of a seed before and after a change.
pub type Pair<'a> = [&'a Amounts; 2];

/// The verdict on one metric: how it compares after the change with before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricVerdict {
    /// No seed differs by more than the tolerance.
    Same,
    Better,
    Worse,
    /// Some seeds differ, but chance can explain that, or the mean difference is within the tolerance.
    Inconclusive,
    /// Some values are only lower bounds, so it is not known which side is larger.
    Unknown,
}

impl MetricVerdict {
    /// Corrects a verdict that treated both amounts as exact. If one amount is only a lower bound, the verdict stands
    /// only if it says that this amount is the larger one.
    pub(crate) const fn allow_for_lower_bounds(self, kind: &Kind, [before, after]: [Amount; 2]) -> Self {
        let has_risen = match self {
            Self::Better => Some(kind.is_more_better()),
            Self::Worse => Some(!kind.is_more_better()),
            Self::Same | Self::Inconclusive | Self::Unknown => None,
        };
        match ([before.is_lower_bound, after.is_lower_bound], has_risen) {
            ([false, false], _) | ([false, true], Some(true)) | ([true, false], Some(false)) => self,
            _ => Self::Unknown,
        }
    }

    pub fn cell(self) -> Cell {
        let (word, tone) = match self {
            Self::Same => ("same", Tone::Dim),
            Self::Better => ("better", Tone::Good),
            Self::Worse => ("WORSE", Tone::Bad),
            Self::Inconclusive => ("inconclusive", Tone::Dim),
            Self::Unknown => ("unknown", Tone::Warn),
        };
        Cell::text(word).toned(tone)
    }
}

/// How one metric differs between the runs before and after a change.
pub struct Difference {
    pub kind: Kind,
    /// The means before and after.
    pub means: [Amount; 2],
    /// The highest value of any seed after the change.
    pub highest: f64,
    /// The confidence interval of the mean change, or the range of the changes if there are fewer than five seeds.
    /// `None` for a single seed, and if a mean is only a lower bound.
    pub interval: Option<[f64; 2]>,
    pub seeds: usize,
    /// The number of seeds in which the metric improved by more than the tolerance.
    pub better: usize,
    /// The number of seeds in which the metric got worse by more than the tolerance.
    pub worse: usize,
    /// The index of the pair with the largest regression, if there is any.
    pub worst: Option<usize>,
    pub call: MetricVerdict,
}

/// The two-sided 99.9 % quantile of Student's t for a sample of this size. The level is so high because a comparison
/// tests dozens of metrics. The result is infinite for fewer than five values, whose mean is never significant.
pub(crate) fn critical_t(values: usize) -> f64 {
    if values < 5 {
        return f64::INFINITY;
    }
    let freedom = (values - 1) as f64;
    let distribution = StudentsT::new(0.0, 1.0, freedom).expect("the degrees of freedom are positive");
    odds::quantile(&distribution, 0.9995, 10.0)
}

/// The share by which a metric commonly differs by chance within one pair of runs. For example, a tail latency depends
/// on just a few records, and the number of events depends on whether a thread has just gone to sleep.
pub fn chance(kind: &Kind, pairs: &[Pair<'_>]) -> f64 {
    let rarely_fsyncs = |[a, _]: &Pair<'_>| {
        a.get("syncs").zip(a.get("throughput")).is_some_and(|(each, rate)| each.value * rate.value < 50.0)
    };
    match kind.metric {
        metric if !metric.is_in(View::Compare) => 0.1,
        Metric::Produce(Quantile(990 | 999)) | Metric::EndToEnd(_) => 0.1,
        Metric::Unavailable | Metric::Capacity | Metric::Lag | Metric::Recover => 0.1,
        Metric::Produce(Quantile(900)) | Metric::Events | Metric::Cpu | Metric::ClientCpu => 0.05,
        Metric::SyncTime if pairs.iter().any(rarely_fsyncs) => 0.1,
        Metric::Service(_) => 0.0,
        // After a fault, clients retry with a random backoff.
        _ if pairs.iter().any(|[a, _]| a.contains_key("outage")) => 0.05,
        _ => 0.0,
    }
}

/// The measurement resolution of a metric, below which a difference means nothing. The lag is only sampled, and
/// recovery is tested in steps of 50 ms.
pub fn resolution(kind: &Kind) -> f64 {
    match kind.metric {
        Metric::Lag => 10.0,
        Metric::Recover => 100_000.0,
        _ => 0.0,
    }
}

pub(crate) fn is_new_loss(kind: &Kind, [before, after]: [Amount; 2]) -> bool {
    kind.is(Metric::Lost) && before.value == 0.0 && after.value > 0.0
}

fn is_much_longer_outage(kind: &Kind, [before, after]: [Amount; 2]) -> bool {
    const HALF_SECOND_US: f64 = 500_000.0;
    kind.is(Metric::Unavailable) && after.value > 1.5 * before.value + HALF_SECOND_US
}

/// A sign test: whether chance moves so many seeds one way, and so few the other, in less than 1 % of all cases.
fn is_significant_majority(majority: usize, minority: usize) -> bool {
    let coins = Binomial::new(0.5, (majority + minority) as u64).expect("a probability");
    majority > minority && coins.cdf(minority as u64) < SIGN_TEST_LEVEL
}

/// Whether the interval of a change reaches beyond the tolerance, on its worse side. Without an interval, the change of
/// the means counts.
pub(crate) fn may_exceed(kind: &Kind, means: [Amount; 2], interval: Option<[f64; 2]>, allowed: f64) -> bool {
    let [from, to] = interval.unwrap_or([means[1].value - means[0].value; 2]);
    let worst = if kind.is_more_better() { -from } else { to };
    allowed.is_finite() && worst > resolution(kind).max((allowed + 1e-9) * means[0].value)
}

impl Difference {
    /// Compares a metric across pairs of runs. Returns `None` if no pair has the metric.
    ///
    /// `allowed` is the tolerance: the share by which the metric may differ and still count as the same. If all seeds
    /// move in one direction, each by more than the share `chance`, the difference counts without a significance test.
    pub fn of(kind: Kind, pairs: &[Pair<'_>], allowed: f64, chance: f64) -> Option<Self> {
        let of_pair = |(index, [a, b]): (usize, &Pair<'_>)| Some((index, [*a.get(&kind.key)?, *b.get(&kind.key)?]));
        let values: Vec<(usize, [Amount; 2])> = pairs.iter().enumerate().filter_map(of_pair).collect();
        let mean = |side: usize| Amount::mean(&Vec::from_iter(values.iter().map(|(_, pair)| pair[side])));
        let means = [mean(0)?, mean(1)?];

        // Classify each pair. `regression` is positive if the metric got worse.
        let regression =
            |[a, b]: [Amount; 2]| if kind.is_more_better() { a.value - b.value } else { b.value - a.value };
        let call = |pair: [Amount; 2]| match regression(pair) {
            _ if is_new_loss(&kind, pair) => MetricVerdict::Worse,
            regression if allowed.is_infinite() || regression.abs() <= (allowed + 1e-9) * pair[0].value => {
                MetricVerdict::Same
            }
            0.0.. => MetricVerdict::Worse,
            _ => MetricVerdict::Better,
        };
        let verdict_of_pair = |pair: [Amount; 2]| call(pair).allow_for_lower_bounds(&kind, pair);
        let seeds = values.len();
        let count = values.len() as f64;
        let with = |wanted| values.iter().filter(move |(_, pair)| verdict_of_pair(*pair) == wanted);
        let better = with(MetricVerdict::Better).count();
        let worse = with(MetricVerdict::Worse).count();
        let worst = with(MetricVerdict::Worse)
            .rev()
            .max_by(|one, other| regression(one.1).total_cmp(&regression(other.1)))
            .map(|(index, _)| *index);

        // The difference is clear if all seeds agree on it, or if a paired t-test finds it significant.
        let variance =
            values.iter().map(|(_, pair)| (regression(*pair) - regression(means)).powi(2)).sum::<f64>() / (count - 1.0);
        let is_beyond_chance =
            |pair: [Amount; 2]| regression(pair).abs() > resolution(&kind).max(chance * pair[0].value);
        let do_seeds_agree = better.max(worse) == seeds && values.iter().all(|(_, pair)| is_beyond_chance(*pair));
        let margin = critical_t(seeds) * (variance / count).sqrt();
        // Seeds with random faults differ too much for a t-test: some do not meet the changed behaviour at all.
        let [clearly_better, clearly_worse] = [MetricVerdict::Better, MetricVerdict::Worse]
            .map(|wanted| with(wanted).filter(|(_, pair)| is_beyond_chance(*pair)).count());
        let is_one_sided = if regression(means) > 0.0 {
            is_significant_majority(clearly_worse, clearly_better)
        } else {
            is_significant_majority(clearly_better, clearly_worse)
        };
        let longer_outages = values.iter().filter(|(_, pair)| is_much_longer_outage(&kind, *pair)).count();
        let has_longer_outages = longer_outages >= MIN_LONGER_OUTAGES && clearly_better == 0;
        let is_clear = do_seeds_agree || is_one_sided || has_longer_outages || regression(means).abs() > margin;

        let interval = if margin.is_finite() {
            [-margin, margin].map(|margin| means[1].value - means[0].value + margin)
        } else {
            [f64::min, f64::max].map(|end| values.iter().map(|(_, [a, b])| b.value - a.value).fold(f64::NAN, end))
        };
        let is_exact = means.iter().all(|mean| !mean.is_lower_bound);
        let interval = (seeds > 1 && is_exact).then_some(interval);

        let begins_to_lose =
            LOSSES.contains(&kind.metric) && with(MetricVerdict::Worse).any(|(_, [a, _])| a.value == 0.0);
        let call = match call(means) {
            _ if better + worse == 0 => MetricVerdict::Same,
            _ if begins_to_lose && better == 0 => MetricVerdict::Worse,
            clear @ (MetricVerdict::Better | MetricVerdict::Worse) if is_clear => clear,
            _ => MetricVerdict::Inconclusive,
        };
        let call = call.allow_for_lower_bounds(&kind, means);
        let highest = values.iter().map(|(_, [_, after])| after.value).fold(0.0, f64::max);
        Some(Self { kind, means, highest, interval, seeds, better, worse, worst, call })
    }

    /// A clause with the worst loss of any seed after the change, which a mean would hide. Empty for other metrics.
    pub fn describe_highest_loss(&self) -> String {
        if !self.kind.is(Metric::Lost) || self.highest <= self.means[1].value {
            return String::new();
        }
        format!(", up to {} in one seed", self.kind.unit.show(self.highest))
    }

    /// Whether the runs show neither a regression beyond the tolerance, nor that there is none.
    pub(crate) fn is_undecided(&self, allowed: f64) -> bool {
        self.call == MetricVerdict::Inconclusive && may_exceed(&self.kind, self.means, self.interval, allowed)
    }

    /// The size of the mean change in standard errors. `None` without a confidence interval.
    pub(crate) fn t_statistic(&self) -> Option<f64> {
        let [from, to] = self.interval?;
        let critical = critical_t(self.seeds);
        critical.is_finite().then(|| critical * (from + to).abs() / (to - from))
    }

    /// Whether the metric is the number of lost records, and at least one side lost some.
    pub(crate) fn is_loss_of_records(&self) -> bool {
        self.kind.is(Metric::Lost) && self.means != [Amount::exact(0.0); 2]
    }

    pub(crate) fn is_mean_worse(&self) -> bool {
        (self.means[1].value > self.means[0].value) != self.kind.is_more_better()
    }

    /// `name` as a label in a plot, with a remark if a mean is only a lower bound.
    pub fn label(&self, name: &str) -> String {
        let has_bound = self.means.iter().any(|mean| mean.is_lower_bound);
        if has_bound { format!("{name} (lower bound)") } else { name.to_owned() }
    }

    /// The metric's row in a [`table`]. `worst` is the cell that names the seed with the largest regression.
    pub fn row(&self, worst: Cell) -> Vec<Cell> {
        let command = Cell::text(worst.command.as_deref().unwrap_or_default());
        let mut row = vec![Cell::text(&self.kind.key)];
        row.extend(self.means.map(|mean| Cell::amount(Some(mean), self.kind.unit)));
        row.extend([Cell::change_of(self.means), Cell::text(self.better), Cell::text(self.worse), self.call.cell()]);
        row.extend([worst, Cell::text(self.kind.unit.word()), command]);
        row
    }
}

/// The title of a [`table`] with this number of seeds. A single seed is named by its number, `first`.
pub fn title(name: &str, seeds: usize, first: u64) -> String {
    if seeds == 1 { format!("{name}, seed {first}") } else { format!("{name}, {seeds} seeds") }
}

/// An empty table of the differences of one case or scenario, for the JSON and CSV files.
pub fn table(name: &str, title: &str, [a, b]: [&str; 2]) -> Table {
    let columns = [
        ("figure", "The metric, over the measured phases"),
        (a, "The mean of all seeds before the change"),
        (b, "The mean of all seeds after the change"),
        ("change", "The change of the mean, in percent"),
        ("better in", "Seeds in which the metric improved by more than the tolerance"),
        ("worse in", "Seeds in which the metric got worse by more than the tolerance"),
        ("verdict", "Better or worse if all seeds agree, the change is significant, or records are newly lost"),
        ("worst seed", "The seed with the largest regression; click for its command"),
        ("unit", "The unit of both means"),
        ("command", "Reproduces the worst seed after the change"),
    ];
    Table { hidden: 2, is_hidden: true, ..Table::new(name, title, 1, &columns) }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn difference(key: &str, before: &[f64], after: &[f64], allowed: f64) -> Difference {
        let exact = |values: &[f64]| Vec::from_iter(values.iter().copied().map(Amount::exact));
        of_amounts(key, &exact(before), &exact(after), allowed)
    }

    fn of_amounts(key: &str, before: &[Amount], after: &[Amount], allowed: f64) -> Difference {
        let runs = |values: &[Amount]| Vec::from_iter(values.iter().map(|it| Amounts::from([(key.to_owned(), *it)])));
        let before = runs(before);
        let after = runs(after);
        let pairs: Vec<Pair<'_>> = before.iter().cycle().zip(&after).map(Into::into).collect();
        Difference::of(Kind::parse(key).unwrap(), &pairs, allowed, 0.015).unwrap()
    }

    fn call_from(key: &str, before: &[f64], after: &[f64], allowed: f64) -> (MetricVerdict, Option<usize>) {
        let Difference { call, worst, .. } = difference(key, before, after, allowed);
        (call, worst)
    }

    fn call(key: &str, after: &[f64], allowed: f64) -> (MetricVerdict, Option<usize>) {
        call_from(key, &[100.0], after, allowed)
    }

    #[test]
    fn a_lower_bound_decides_only_if_every_larger_value_would_too() {
        let call = |key, before, after| of_amounts(key, &[before], &[after], 0.01).call;
        let [short, long] = [4e6, 25e6].map(Amount::exact);
        let [above_short, above_long] = [4e6, 25e6].map(Amount::at_least);
        assert_eq!(call("recovered", short, above_long), MetricVerdict::Worse);
        assert_eq!(call("recovered", above_long, short), MetricVerdict::Better);
        assert_eq!(call("capacity", short, above_long), MetricVerdict::Better);
        assert_eq!(call("capacity", above_long, short), MetricVerdict::Worse);
        for [one, other] in [[above_long; 2], [above_long, above_short], [long, above_short], [long, above_long]] {
            assert_eq!([call("recovered", one, other), call("recovered", other, one)], [MetricVerdict::Unknown; 2]);
        }
        // One seed has only a lower bound. Its true value could outweigh the improvement of all other seeds.
        let mut after = vec![short; 19];
        after.push(above_short);
        let difference = of_amounts("recovered", &[long], &after, 0.01);
        assert_eq!((difference.call, difference.better, difference.interval), (MetricVerdict::Unknown, 19, None));
        assert_eq!(difference.row(Cell::default())[2].text, "> 4.00s");
    }

    #[test]
    fn four_of_five_seeds_or_a_few_records_of_lag_are_inconclusive() {
        assert_eq!(call_from("fencings", &[0.0], &[1.0, 1.0, 0.0, 1.0, 1.0], 0.05).0, MetricVerdict::Inconclusive);
        assert_eq!(call_from("lag", &[1.0], &[3.0], 0.01).0, MetricVerdict::Inconclusive);
        assert_eq!(call_from("lag", &[1.0], &[30.0], 0.01).0, MetricVerdict::Worse);
    }

    #[test]
    fn a_change_that_only_some_seeds_meet_is_worse_or_undecided() {
        let outage = |after: &[f64]| difference("outage", &[100.0], after, 0.05);
        let after = [100.0, 100.0, 100.0, 130.0, 140.0, 150.0, 160.0, 200.0, 500.0, 900.0];
        assert_eq!(outage(&after).call, MetricVerdict::Worse);
        assert!(outage(&after[..8]).is_undecided(0.05));
        assert_eq!(outage(&[100.0, 100.0, 100.0, 100.0, 1e6, 1e6, 1e6, 9e6]).call, MetricVerdict::Worse);
        assert!(!outage(&[[94.0, 95.0, 99.0, 100.0, 101.0]; 4].concat()).is_undecided(0.05));
    }

    #[test]
    fn critical_t_matches_published_tables() {
        let table = [(4, 8.610), (5, 6.869), (9, 4.781), (19, 3.883), (30, 3.646), (120, 3.373), (1_000, 3.300)];
        for (freedom, quantile) in table.into_iter().chain([(100_000, 3.291), (10_000_000, 3.291)]) {
            assert!((critical_t(freedom + 1) - quantile).abs() < 1e-3, "{freedom}: {}", critical_t(freedom + 1));
        }
        assert_eq!(critical_t(4), f64::INFINITY);
    }

    #[test]
    fn five_seeds_give_a_confidence_interval_and_fewer_give_a_range() {
        let interval = |after: &[f64]| difference("p99", &[100.0], after, 0.01).interval;
        assert_eq!(interval(&[110.0]), None);
        assert_eq!(interval(&[110.0, 95.0]), Some([-5.0, 10.0]));
        // The mean difference is 10, and its standard error the root of 0.5.
        let [from, to] = interval(&[108.0, 109.0, 110.0, 111.0, 112.0]).unwrap();
        assert!((from - 3.912).abs() < 0.01 && (to - 16.088).abs() < 0.01, "{from} to {to}");
    }

    #[test]
    fn records_newly_lost_in_one_seed_are_a_regression() {
        let once = [0.0, 0.0, 3.0, 0.0, 0.0, 0.0];
        assert_eq!(call_from("lost", &[0.0], &once, 0.5), (MetricVerdict::Worse, Some(2)));
        assert_eq!(call_from("errors", &[0.0], &once, 0.01), (MetricVerdict::Worse, Some(2)));
        assert_eq!(call_from("lost", &[0.0], &once, f64::INFINITY), (MetricVerdict::Worse, Some(2)));
        assert_eq!(call_from("errors", &[0.0], &once, f64::INFINITY), (MetricVerdict::Same, None));
        assert_eq!(call_from("elections", &[0.0], &once, 0.01), (MetricVerdict::Inconclusive, Some(2)));
        assert_eq!(
            call_from("lost", &[4.0, 0.0, 0.0, 0.0, 0.0, 0.0], &once, 0.01),
            (MetricVerdict::Inconclusive, Some(2)),
            "it moved"
        );
    }

    #[test]
    fn a_difference_counts_only_beyond_the_tolerance_and_beyond_chance() {
        assert_eq!(call("p99", &[100.0], 0.0), (MetricVerdict::Same, None));
        assert_eq!(call("p99", &[102.0], 0.02), (MetricVerdict::Same, None));
        assert_eq!(call("p99", &[102.0], 0.01), (MetricVerdict::Worse, Some(0)));
        assert_eq!(call("p99", &[101.2], 0.01), (MetricVerdict::Inconclusive, Some(0)));
        assert_eq!(call("throughput", &[102.0], 0.01), (MetricVerdict::Better, None));
        assert_eq!(
            call("p99", &[80.0, 150.0, 120.0, 90.0, 110.0, 130.0], 0.01),
            (MetricVerdict::Inconclusive, Some(1))
        );
        assert_eq!(call("p99", &[100.0, 104.0, 105.0, 103.0].repeat(5), 0.01), (MetricVerdict::Worse, Some(2)));
    }
}
