//! What pairs of runs with one seed say about a figure.
//!
//! Each pair is exact. But any change moves all later events, so a figure also differs by chance, from seed to seed in
//! either direction. A difference therefore counts only if all seeds have it, or if their mean is beyond such chance.
//! A loss that rises from zero is no matter of chance.

use pages::odds;
use pages::sheet::{Cell, Table};
use search::figures::{Figures, Kind, Unit};
use statrs::distribution::StudentsT;

/// The figures of a seed before and after a change.
pub type Pair<'a> = [&'a Figures; 2];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Call {
    /// No seed differs by more than is allowed.
    Same,
    Better,
    Worse,
    /// Seeds differ, and chance explains that or their mean is as allowed.
    Inconclusive,
}

impl Call {
    pub fn cell(self) -> Cell {
        let (word, tone) = match self {
            Self::Same => ("same", "dim"),
            Self::Better => ("better", "good"),
            Self::Worse => ("WORSE", "bad"),
            Self::Inconclusive => ("inconclusive", "dim"),
        };
        Cell::text(word).toned(tone)
    }
}

pub struct Difference {
    pub kind: Kind,
    /// The means before and after.
    pub means: [f64; 2],
    /// Of after less before: that of the mean with the confidence of [`t`], or with too few seeds for that their
    /// least and largest. One seed has none.
    pub interval: Option<[f64; 2]>,
    pub seeds: usize,
    pub better: usize,
    pub worse: usize,
    /// The index of the pair that got worst, if one got worse.
    pub worst: Option<usize>,
    pub call: Call,
}

/// The figures that count records which did not reach their readers.
pub const LOSSES: [&str; 3] = ["lost", "expired", "errors"];

/// The two-sided 99.9 % quantile of Student's t. It is so high because a comparison looks at dozens of figures. The
/// mean of fewer than five values decides nothing.
fn t(values: usize) -> f64 {
    if values < 5 {
        return f64::INFINITY;
    }
    let freedom = (values - 1) as f64;
    let distribution = StudentsT::new(0.0, 1.0, freedom).expect("the degrees of freedom are positive");
    odds::quantile(&distribution, 0.9995, 10.0)
}

/// The share by which chance often moves a figure of one seed. A tail depends on a few records, and events on whether a
/// thread has just gone to sleep.
pub fn chance(kind: &Kind, pairs: &[Pair<'_>]) -> f64 {
    let syncs_seldom =
        |[a, _]: &Pair<'_>| a.get("syncs").zip(a.get("throughput")).is_some_and(|(each, rate)| each * rate < 50.0);
    match kind.key.as_str() {
        "p99" | "p99.9" | "e2e-p99" | "outage" | "capacity" => 0.1,
        "p90" | "events" | "cpu" | "client-cpu" => 0.05,
        "sync-time" if pairs.iter().any(syncs_seldom) => 0.1,
        // Retries after a fault draw their back-off.
        key if !key.starts_with("service-") && pairs.iter().any(|[a, _]| a.contains_key("outage")) => 0.05,
        _ => 0.0,
    }
}

impl Difference {
    /// `allowed` is the share by which a figure may differ and count as the same. Seeds that agree decide by themselves
    /// if each differs by more than `chance`, too. `None` if no pair has the figure.
    pub fn of(kind: Kind, pairs: &[Pair<'_>], allowed: f64, chance: f64) -> Option<Self> {
        let of_pair = |(index, [a, b]): (usize, &Pair<'_>)| Some((index, [*a.get(&kind.key)?, *b.get(&kind.key)?]));
        let values: Vec<(usize, [f64; 2])> = pairs.iter().enumerate().filter_map(of_pair).collect();
        let loss = |[a, b]: [f64; 2]| if kind.unit == Unit::PerSecond { a - b } else { b - a };
        let call = |pair: [f64; 2]| match loss(pair) {
            loss if allowed.is_infinite() || loss.abs() <= (allowed + 1e-9) * pair[0] => Call::Same,
            0.0.. => Call::Worse,
            _ => Call::Better,
        };
        let seeds = values.len();
        let count = values.len() as f64;
        let with = |wanted| values.iter().filter(move |(_, pair)| call(*pair) == wanted);
        let better = with(Call::Better).count();
        let worse = with(Call::Worse).count();
        let worst =
            with(Call::Worse).rev().max_by(|one, other| loss(one.1).total_cmp(&loss(other.1))).map(|(index, _)| *index);

        let means = [0, 1].map(|side| values.iter().map(|(_, pair)| pair[side]).sum::<f64>() / count);
        let variance = values.iter().map(|(_, pair)| (loss(*pair) - loss(means)).powi(2)).sum::<f64>() / (count - 1.0);
        let agree = better.max(worse) == seeds && values.iter().all(|(_, pair)| loss(*pair).abs() > chance * pair[0]);
        let margin = t(seeds) * (variance / count).sqrt();
        let is_clear = agree || loss(means).abs() > margin;
        let interval = if margin.is_finite() {
            [-margin, margin].map(|margin| means[1] - means[0] + margin)
        } else {
            [f64::min, f64::max].map(|end| values.iter().map(|(_, [a, b])| b - a).fold(f64::NAN, end))
        };
        let interval = (seeds > 1).then_some(interval);
        let begins_to_lose = LOSSES.contains(&kind.key.as_str()) && with(Call::Worse).any(|(_, [a, _])| *a == 0.0);
        let call = match call(means) {
            _ if better + worse == 0 => Call::Same,
            _ if begins_to_lose && better == 0 => Call::Worse,
            clear @ (Call::Better | Call::Worse) if is_clear => clear,
            _ => Call::Inconclusive,
        };
        (seeds > 0).then_some(Self { kind, means, interval, seeds, better, worse, worst, call })
    }

    /// Whether this counts lost records, and a side has some.
    pub fn is_loss_of_records(&self) -> bool {
        self.kind.key == "lost" && self.means != [0.0; 2]
    }

    pub fn is_mean_worse(&self) -> bool {
        (self.means[1] > self.means[0]) != (self.kind.unit == Unit::PerSecond)
    }

    pub fn verdict(&self) -> Cell {
        self.call.cell()
    }

    /// The row in a [`table`]. `worst` is the cell of the worst seed.
    pub fn row(&self, worst: Cell) -> Vec<Cell> {
        let [a, b] = self.means.map(|mean| Cell::number(Some(mean), self.kind.unit));
        let change = Cell::change(self.means[0], self.means[1]);
        let command = Cell::text(worst.command.as_deref().unwrap_or_default());
        let [better, worse] = [self.better, self.worse].map(Cell::text);
        vec![
            Cell::text(&self.kind.key),
            a,
            b,
            change,
            better,
            worse,
            self.verdict(),
            worst,
            Cell::text(self.kind.unit.word()),
            command,
        ]
    }
}

/// The title of a table with so many seeds.
pub fn title(name: &str, seeds: usize, first: u64) -> String {
    if seeds == 1 { format!("{name}, seed {first}") } else { format!("{name}, {seeds} seeds") }
}

/// An empty table of the differences of one case or scenario, for the JSON and CSV files.
pub fn table(name: &str, title: &str, [a, b]: [&str; 2]) -> Table {
    let columns = [
        ("figure", "What is compared, in the measured phases"),
        (a, "The mean of all seeds before the change"),
        (b, "The mean of all seeds after it"),
        ("change", "Of the mean, in percent"),
        ("better in", "Seeds in which it got better by more than is allowed"),
        ("worse in", "Seeds in which it got worse by more than is allowed"),
        ("verdict", "Better or worse if all seeds agree, or their mean is beyond chance (99.9 %), or a loss begins"),
        ("worst seed", "The seed in which it got worst; a click shows its command"),
        ("unit", "Of both means"),
        ("command", "Repeats the worst seed after the change"),
    ];
    Table { hidden: 2, is_hidden: true, ..Table::new(name, title, 1, &columns) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use search::figures;

    fn difference(key: &str, before: &[f64], after: &[f64], allowed: f64) -> Difference {
        let runs = |values: &[f64]| Vec::from_iter(values.iter().map(|it| Figures::from([(key.to_owned(), *it)])));
        let before = runs(before);
        let after = runs(after);
        let pairs: Vec<Pair<'_>> = before.iter().cycle().zip(&after).map(Into::into).collect();
        Difference::of(figures::some(&[key]).remove(0), &pairs, allowed, 0.015).unwrap()
    }

    fn call_from(key: &str, before: &[f64], after: &[f64], allowed: f64) -> (Call, Option<usize>) {
        let Difference { call, worst, .. } = difference(key, before, after, allowed);
        (call, worst)
    }

    fn call(key: &str, after: &[f64], allowed: f64) -> (Call, Option<usize>) {
        call_from(key, &[100.0], after, allowed)
    }

    #[test]
    fn quantiles_are_those_of_the_tables() {
        let table = [(4, 8.610), (5, 6.869), (9, 4.781), (19, 3.883), (30, 3.646), (120, 3.373), (1_000, 3.300)];
        for (freedom, quantile) in table.into_iter().chain([(100_000, 3.291), (10_000_000, 3.291)]) {
            assert!((t(freedom + 1) - quantile).abs() < 1e-3, "{freedom}: {}", t(freedom + 1));
        }
        assert_eq!(t(4), f64::INFINITY);
    }

    #[test]
    fn an_interval_is_that_of_the_mean_or_of_few_seeds() {
        let interval = |after: &[f64]| difference("p99", &[100.0], after, 0.01).interval;
        assert_eq!(interval(&[110.0]), None);
        assert_eq!(interval(&[110.0, 95.0]), Some([-5.0, 10.0]));
        // The mean difference is 10, and its standard error the root of 0.5.
        let [from, to] = interval(&[108.0, 109.0, 110.0, 111.0, 112.0]).unwrap();
        assert!((from - 3.912).abs() < 0.01 && (to - 16.088).abs() < 0.01, "{from} to {to}");
    }

    #[test]
    fn a_loss_that_rises_from_zero_is_worse_in_however_few_seeds() {
        let once = [0.0, 0.0, 3.0, 0.0, 0.0, 0.0];
        assert_eq!(call_from("lost", &[0.0], &once, 0.5), (Call::Worse, Some(2)));
        assert_eq!(call_from("errors", &[0.0], &once, 0.01), (Call::Worse, Some(2)));
        assert_eq!(call_from("lost", &[0.0], &once, f64::INFINITY), (Call::Same, None));
        assert_eq!(call_from("elections", &[0.0], &once, 0.01), (Call::Inconclusive, Some(2)));
        assert_eq!(
            call_from("lost", &[4.0, 0.0, 0.0, 0.0, 0.0, 0.0], &once, 0.01),
            (Call::Inconclusive, Some(2)),
            "it moved"
        );
    }

    #[test]
    fn a_difference_counts_if_it_is_beyond_what_is_allowed_and_beyond_chance() {
        assert_eq!(call("p99", &[100.0], 0.0), (Call::Same, None));
        assert_eq!(call("p99", &[102.0], 0.02), (Call::Same, None));
        assert_eq!(call("p99", &[102.0], 0.01), (Call::Worse, Some(0)));
        assert_eq!(call("p99", &[101.2], 0.01), (Call::Inconclusive, Some(0)));
        assert_eq!(call("throughput", &[102.0], 0.01), (Call::Better, None));
        assert_eq!(call("p99", &[80.0, 150.0, 120.0, 90.0, 110.0, 130.0], 0.01), (Call::Inconclusive, Some(1)));
        assert_eq!(call("p99", &[100.0, 104.0, 105.0, 103.0].repeat(5), 0.01), (Call::Worse, Some(2)));
    }
}
