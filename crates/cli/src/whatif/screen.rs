//! The default output of `simctl whatif`: the largest changes, and what remains uncertain.

use collections::StableSort;
use report::columns;
use report::document::{Block, Cell, Document};
use report::layout::clip;
use report::metrics::{Kind, LOSSES};
use scenario::metric::{Metric, View};
use seed_search::sweep::groups::distinct;

use crate::shared::answers::overview::ComparedCase;
use crate::shared::answers::pairs::{Difference, MetricVerdict};

const MAX_ROWS: usize = 9;
/// Improvements get at least this many rows. Regressions may take all other rows.
const MIN_BETTER_ROWS: usize = 2;

/// A metric that has the same verdict in one or more cases, represented by the case in which it changed most.
struct Change<'a> {
    case: &'a str,
    difference: &'a Difference,
    /// Reproduces the worst seed.
    command: Option<&'a str>,
    other_cases: usize,
}

impl Change<'_> {
    /// Lower values are shown first: lost records and other harm, then outages, whatever their relative change.
    fn priority(&self) -> u8 {
        match self.difference.kind.metric {
            Metric::LagGrowth => 2,
            metric if LOSSES.contains(&metric) || metric.is_in(View::Harm) => 0,
            Metric::Unavailable => 1,
            _ => 2,
        }
    }

    /// From 0 for no change to 1 for a change from or to zero.
    fn relative_size(&self) -> f64 {
        let [before, after] = self.difference.means.map(|mean| mean.value);
        (after - before).abs() / before.max(after).max(f64::MIN_POSITIVE)
    }

    fn cases(&self) -> String {
        match self.other_cases {
            0 => self.case.to_owned(),
            others => format!("{} and {others} more", self.case),
        }
    }

    fn row(&self) -> Vec<String> {
        let Difference { kind, means, .. } = self.difference;
        let [before, after] = means.map(|mean| kind.unit.show_amount(mean));
        let verdict = format!("  {}", self.difference.call.cell().text);
        let percent = Cell::change_of(*means).text;
        let cases = self.cases() + &self.difference.describe_highest_loss();
        vec![verdict, clip(&kind.key, 28), format!("{before} -> {after}"), percent, cases]
    }
}

/// The selected differences, one for each metric and verdict, the largest first.
fn rank(cases: &[ComparedCase], is_selected: impl Fn(&Difference) -> bool) -> Vec<Change<'_>> {
    let mut all = Vec::new();
    for case in cases {
        for (difference, command) in case.differences.iter().zip(&case.worst) {
            if is_selected(difference) {
                all.push(Change { case: &case.name, difference, command: command.as_deref(), other_cases: 0 });
            }
        }
    }
    all.stable_sort_by(|a, b| a.priority().cmp(&b.priority()).then(b.relative_size().total_cmp(&a.relative_size())));

    let mut ranked: Vec<Change<'_>> = Vec::new();
    for change in all {
        let Difference { kind, call, .. } = change.difference;
        match ranked.iter_mut().find(|it| it.difference.kind.key == kind.key && it.difference.call == *call) {
            Some(larger) => larger.other_cases += 1,
            None => ranked.push(change),
        }
    }
    ranked
}

/// The command that reproduces the largest regression.
pub(crate) fn worst_command(cases: &[ComparedCase]) -> Option<&str> {
    rank(cases, |it| it.call == MetricVerdict::Worse).iter().find_map(|change| change.command)
}

/// Adds a table of the largest changes, and names the changed metrics that do not fit into it.
pub(crate) fn add_changes(document: &mut Document, cases: &[ComparedCase], requested: &[Kind]) {
    let is_requested = |it: &Difference| requested.contains(&it.kind);
    let changes = rank(cases, |it| matches!(it.call, MetricVerdict::Better | MetricVerdict::Worse) || is_requested(it));
    let count = |call| changes.iter().filter(|it| it.difference.call == call).count();
    let mut worse_rows = count(MetricVerdict::Worse).min(MAX_ROWS - count(MetricVerdict::Better).min(MIN_BETTER_ROWS));
    let mut other_rows = MAX_ROWS - worse_rows;

    let mut rows = Vec::new();
    let mut omitted = Vec::new();
    for change in &changes {
        let free_rows = if change.difference.call == MetricVerdict::Worse { &mut worse_rows } else { &mut other_rows };
        if *free_rows > 0 || is_requested(change.difference) {
            *free_rows = free_rows.saturating_sub(1);
            rows.push(change.row());
        } else {
            omitted.push(change.difference);
        }
    }
    document.add(Block::lines(columns::align(&rows, "  ", 2..4).join("\n")));

    for (call, word) in [(MetricVerdict::Worse, "worse"), (MetricVerdict::Better, "better")] {
        let names = distinct(omitted.iter().filter(|it| it.call == call).map(|it| it.kind.metric.name()));
        document.add(Block::names("also", word, names));
    }
}

/// Adds the harm that remains after the change, and the metrics that may have got worse.
pub fn add_caveats(document: &mut Document, cases: &[ComparedCase]) {
    let mut losses = Vec::new();
    let mut not_recovered = Vec::new();
    for case in cases {
        if let Some(lost) = case.lost() {
            let [before, after] = lost.means.map(|mean| lost.kind.unit.show_amount(mean));
            losses.push(format!("{} ({before} -> {after}{})", case.name, lost.describe_highest_loss()));
        }

        let [before, after] = case.not_recovered;
        let text = format!("{} ({} -> {} of {})", case.name, before.runs, after.runs, after.of);
        if after.runs > before.runs {
            not_recovered.insert(0, text);
        } else if before.runs > 0 {
            not_recovered.push(text);
        }
    }
    document.add(Block::names("harm", "acknowledged records lost", losses));
    let remains = |it: &Difference| {
        it.kind.metric.is_in(View::Harm)
            && it.means[1].value > 0.0
            && !matches!(it.call, MetricVerdict::Better | MetricVerdict::Worse)
    };
    let mut remaining = Vec::new();
    for Change { case, difference, .. } in rank(cases, |it| remains(it) && it.kind.is_of_run()) {
        let Difference { kind, means, .. } = difference;
        remaining.push(format!("{} {} ({case})", kind.key, kind.unit.show_amount(means[1])));
    }
    document.add(Block::names("harm", "not clearly changed", remaining));
    document.add(Block::names("harm", "runs that ended before they had recovered", not_recovered));

    let may_be_worse = |it: &Difference| {
        it.call == MetricVerdict::Unknown || it.call == MetricVerdict::Inconclusive && it.is_mean_worse()
    };
    let names = distinct(rank(cases, may_be_worse).iter().map(|it| it.difference.kind.metric.name()));
    document.add(Block::names("unsure", "may be worse in some case (seeds disagree, or runs ended too early)", names));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::answers::pairs::tests::difference;

    #[test]
    fn a_small_regression_is_shown_among_many_large_improvements() {
        let change = |key: &str, after| difference(key, &[100.0], &[after], 0.05);
        let mut differences = Vec::from_iter((0..40).map(|load| change(&format!("p99(load{load})"), 10.0)));
        differences.extend([change("fencings", 110.0), change("outage", 50.0), change("lag-growth", 1.0)]);
        let worst = vec![None; differences.len()];
        let not_recovered = Default::default();
        let case = ComparedCase { name: "pause".to_owned(), differences, main: Vec::new(), worst, not_recovered };

        let mut document = Document::default();
        add_changes(&mut document, &[case], &[]);
        let text = report::document::screen::write(&document, 0);
        assert!(text.starts_with("  better  outage") && text.contains("WORSE   fencings"), "{text}");
        assert!(text.ends_with("also   better: p99\n"), "{text}");
    }
}
