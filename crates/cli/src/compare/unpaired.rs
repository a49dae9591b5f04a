//! `simctl compare` where at least one side ran on real brokers. A seed does not determine such a run, so the runs of
//! the two sides are treated as independent samples, and no run is repeated.

use report::document::{Block, Cell, Document, Table};
use report::metrics::{self, Amount, Amounts, Kind, LOSSES, NotRecovered};

use super::arguments::CompareArguments;
use super::comparing::{
    ALLOWED, Outcome, SIDES, WHEN, allowed, describe_lacking, describe_undecided, is_main, requested,
};
use super::screen::Change;
use super::welch;
use crate::shared::answers::overview;
use crate::shared::answers::pairs::{self, MetricVerdict};
use crate::shared::error::CommandError;
use crate::shared::side::{Run, Side};

const INTERVAL: &str = "The 95 % confidence interval of the change in the mean (Welch's t-test)";
const COLUMNS: [(&str, &str); 11] = [
    ("scenario", "The scenario's name in A"),
    ("figure", "The metric, in the measured phases"),
    ("A", "The mean of the runs of A"),
    ("B", "The mean of the runs of B"),
    ("change", "The change in the mean, in percent"),
    ("interval", INTERVAL),
    ("runs", "How many runs of A and of B measured the metric"),
    (
        "verdict",
        "Better or worse if the change exceeds the tolerance and its interval excludes 0, or if only B loses records",
    ),
    ("interval from", "The lower end of the interval"),
    ("interval to", "The upper end of the interval"),
    ("unit", "The unit of the means and the interval"),
];

/// One metric of one scenario.
struct Difference {
    kind: Kind,
    means: [Amount; 2],
    runs: [usize; 2],
    interval: Option<[f64; 2]>,
    /// `None` if a side has only one run, which is too few for a verdict.
    call: Option<MetricVerdict>,
}

impl Difference {
    /// `None` if a side lacks the metric.
    fn of(kind: Kind, samples: [&[Amount]; 2], allowed: f64) -> Option<Self> {
        let means = [Amount::mean(samples[0])?, Amount::mean(samples[1])?];
        let [a, b] = means.map(|mean| mean.value);
        let values = samples.map(|amounts| Vec::from_iter(amounts.iter().map(|amount| amount.value)));
        let mut interval = welch::interval([&values[0], &values[1]]);
        let call = interval.map(|[from, to]| {
            let begins_to_lose = LOSSES.contains(&kind.metric) && a == 0.0;
            if pairs::is_new_loss(&kind, means) {
                MetricVerdict::Worse
            } else if allowed.is_infinite() || (b - a).abs() <= (allowed + 1e-9) * a {
                let is_open = pairs::may_exceed(&kind, means, interval, allowed);
                if is_open { MetricVerdict::Inconclusive } else { MetricVerdict::Same }
            } else if (from..=to).contains(&0.0) && !begins_to_lose {
                MetricVerdict::Inconclusive
            } else if (b > a) == kind.is_more_better() {
                MetricVerdict::Better
            } else {
                MetricVerdict::Worse
            }
        });
        let call = call.map(|call| call.allow_for_lower_bounds(&kind, means));
        if means.iter().any(|mean| mean.is_lower_bound) {
            interval = None;
        }
        Some(Self { kind, means, runs: samples.map(<[Amount]>::len), interval, call })
    }

    fn row(&self, scenario: &str) -> Vec<Cell> {
        let Self { kind, means, runs: [a, b], interval, call } = self;
        let verdict = call.map(MetricVerdict::cell).unwrap_or_default();
        overview::metric_row(scenario, kind, *means, *interval, format!("{a} and {b}"), verdict)
    }
}

/// Whether a metric needs insight into the brokers, which only a simulation has.
fn is_simulated_only(key: &str) -> bool {
    let of_clients =
        ["throughput", "capacity", "p50", "p90", "p99", "p99.9", "e2e-p99", "outage", "roll-time", "errors"];
    !of_clients.contains(&key)
}

/// The findings of the scenarios that were compared so far.
#[derive(Default)]
struct Findings {
    worse: Vec<String>,
    better: Vec<String>,
    /// A sentence for each thing that could not be compared.
    gaps: Vec<String>,
    /// The runs that did not recover, in sentences.
    not_recovered: Vec<String>,
    has_single_runs: bool,
    undecided: Vec<String>,
}

impl Findings {
    /// Compares the runs of one scenario, and returns its metrics.
    fn add(&mut self, runs: [&[Run]; 2], is_a_simulated: bool, arguments: &CompareArguments) -> Vec<Difference> {
        let name = &runs[0][0].scenario;
        let mut differences = Vec::new();
        let mut missing_in_b = Vec::new();
        let all: Vec<&Amounts> = runs.into_iter().flatten().map(|run| &run.figures).collect();
        for kind in metrics::distinct_or_requested(&all, &requested(arguments)) {
            let [a, b] =
                runs.map(|runs| Vec::from_iter(runs.iter().filter_map(|run| run.figures.get(&kind.key).copied())));
            let allowed = allowed(arguments, &kind).unwrap_or(ALLOWED);
            let is_required =
                kind.is_of_run() && allowed.is_finite() && !(is_a_simulated && is_simulated_only(&kind.key));
            if a.is_empty() {
                continue;
            }
            if !b.is_empty() {
                differences.extend(Difference::of(kind, [&a, &b], allowed));
            } else if is_required {
                missing_in_b.push(kind.key);
            }
        }

        self.gaps.extend(describe_lacking(name, &missing_in_b));
        let open = differences.iter().filter(|it| it.call == Some(MetricVerdict::Unknown));
        self.gaps.extend(describe_undecided(name, open.map(|it| &it.kind), arguments));
        let counts = runs.map(|runs| NotRecovered::count(runs.iter().map(|run| &run.figures)));
        self.not_recovered.extend(overview::not_recovered_sentence(name, counts, WHEN));
        let without = runs.into_iter().flatten().filter(|run| run.figures.is_empty()).count();
        if without > 0 {
            self.gaps.push(format!("Runs of {name} that have no metrics: {without}."));
        }

        let is_single = runs.iter().any(|runs| runs.len() == 1);
        self.has_single_runs |= is_single || differences.iter().any(|it| it.call.is_none());
        for Difference { kind, means, interval, call, .. } in &differences {
            let allowed = allowed(arguments, kind).unwrap_or(ALLOWED);
            if *call == Some(MetricVerdict::Inconclusive) && pairs::may_exceed(kind, *means, *interval, allowed) {
                self.undecided.push(kind.key.clone());
            }
        }

        let [a, b] = runs.map(|runs| (runs.iter().any(|run| run.has_failed), runs.iter().any(|run| !run.has_passed)));
        let called = |call| differences.iter().filter(move |it| it.call == Some(call)).map(|it| it.kind.key.as_str());
        let verdict = (b > a && !is_single).then_some("the verdict of a run");
        self.worse.extend(overview::list_metrics(name, called(MetricVerdict::Worse).chain(verdict).collect()));
        self.better.extend(overview::list_metrics(name, called(MetricVerdict::Better).collect()));
        differences
    }

    /// Adds the findings as sentences.
    fn conclude(self, document: &mut Document) -> Outcome {
        let outcome = Outcome {
            is_worse: !self.worse.is_empty(),
            is_incomplete: self.has_single_runs || !self.gaps.is_empty(),
            is_better: !self.better.is_empty(),
            undecided: self.undecided,
            ..Outcome::default()
        };
        if outcome.is_unchanged() {
            document.add(Block::sentence("No metric is worse than allowed.").only_in_report());
        }
        document.add_caveats(self.not_recovered);
        document.add_report_sentences(overview::join_lists("Worse", &self.worse));
        document.add_report_sentences(overview::join_lists("Better", &self.better));

        if self.has_single_runs {
            document.add(Block::caveat(
                "Single runs cannot show a regression, because real runs vary. Give each side a folder with several \
                 runs of each scenario.",
            ));
        }
        document.add_caveats(self.gaps);
        outcome
    }
}

/// Adds the sentences and the table of the metrics.
pub fn compare(
    sides: [&Side; 2],
    arguments: &CompareArguments,
    document: &mut Document,
) -> Result<Outcome, CommandError> {
    let [a, b] = sides;
    let scenarios = a.scenarios_with(b);
    if scenarios.is_empty() {
        let [a, b] = sides.map(|side| &side.runs[0].scenario);
        return Err(CommandError::Usage(format!(
            "the sides have no scenario in common: A begins with {a}, B with {b}"
        )));
    }

    let mut findings = Findings::default();
    let mut changes = Vec::new();
    let mut table =
        Table { hidden: 3, is_grouped: true, ..Table::new("all.figures", "Metrics by scenario", 2, &COLUMNS) };
    for runs in &scenarios {
        for difference in findings.add(*runs, a.is_simulated(), arguments) {
            if arguments.verbose || difference.call != Some(MetricVerdict::Same) || is_main(&difference.kind) {
                table.rows.push(difference.row(&runs[0][0].scenario));
                document.explain(&difference.kind);
            }
            let Difference { kind, means, call, .. } = difference;
            let call = call.unwrap_or(MetricVerdict::Inconclusive);
            changes.push(Change { scenario: runs[0][0].scenario.clone(), kind, means, call });
        }
    }

    for (index, (side, own)) in sides.into_iter().zip(SIDES).enumerate() {
        findings.gaps.extend(side.gaps.iter().map(|gap| format!("In {own}, {gap}.")));
        let alone = side.runs.len() - scenarios.iter().map(|runs| runs[index].len()).sum::<usize>();
        if alone > 0 {
            findings.gaps.push(format!("Runs of scenarios that only {own} has: {alone}."));
        }
    }

    let outcome = findings.conclude(document);
    for (side, own) in sides.into_iter().zip(SIDES) {
        let failing = side.runs.iter().filter(|run| !run.has_passed).count();
        if failing > 0 {
            document.add(Block::sentence(format!("Runs of {own} that do not pass: {failing} of {}.", side.runs.len())));
        }
    }
    document.add(Block::note(format!("interval: t{}", &INTERVAL[1..])));
    document.add(Block::table(table));
    Ok(Outcome { changes, ..outcome })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(key: &str, a: &[f64], b: &[f64], allowed: f64) -> Option<MetricVerdict> {
        let [a, b] = [a, b].map(|values| Vec::from_iter(values.iter().copied().map(Amount::exact)));
        Difference::of(Kind::parse(key).unwrap(), [&a, &b], allowed)?.call
    }

    #[test]
    fn two_lower_bounds_cannot_be_compared() {
        let call = |a: Amount, b: Amount| {
            Difference::of(Kind::parse("recovered").unwrap(), [&[a; 2], &[b; 2]], 0.01).unwrap().call
        };
        assert_eq!(call(Amount::at_least(25.0), Amount::at_least(25.0)), Some(MetricVerdict::Unknown));
        assert_eq!(call(Amount::at_least(25.0), Amount::at_least(4.0)), Some(MetricVerdict::Unknown));
        assert_eq!(call(Amount::at_least(25.0), Amount::exact(4.0)), Some(MetricVerdict::Better));
    }

    #[test]
    fn a_change_counts_if_it_exceeds_the_tolerance_and_its_interval_excludes_zero() {
        // The margin is 2.776 times the root of 2/3, which is 2.267.
        let moved =
            |key, by: f64, allowed| call(key, &[99.0, 100.0, 101.0], &[99.0, 100.0, 101.0].map(|it| it + by), allowed);
        assert_eq!(moved("p99", 2.3, 0.01), Some(MetricVerdict::Worse));
        assert_eq!(moved("p99", 2.2, 0.01), Some(MetricVerdict::Inconclusive));
        assert_eq!(moved("p99", 2.3, 0.03), Some(MetricVerdict::Inconclusive));
        assert_eq!(moved("p99", 2.3, 0.05), Some(MetricVerdict::Same));
        assert_eq!(moved("p99", -2.3, 0.01), Some(MetricVerdict::Better));
        assert_eq!(moved("throughput", -2.3, 0.01), Some(MetricVerdict::Worse));
    }

    #[test]
    fn new_errors_are_a_regression_but_a_single_run_decides_nothing() {
        assert_eq!(call("errors", &[0.0, 0.0], &[0.0, 3.0], 0.01), Some(MetricVerdict::Worse));
        assert_eq!(call("errors", &[0.0, 1.0], &[0.0, 3.0], 0.01), Some(MetricVerdict::Inconclusive));
        assert_eq!(call("p99", &[1.0], &[900.0, 901.0], 0.01), None);
    }
}
