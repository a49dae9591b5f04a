//! The values of a run's metrics, which `scenario::metric` declares.
//!
//! `record.rs` computes them from the tables of a result, with a call like
//! `metrics.record_for(Metric::Redelivered, group, count)`. They are stored under the key `metrics` of `result.json`.
//! Sweeps, `compare`, `whatif` and plots read them as [`Amounts`], and find out what a key means from its [`Kind`].

pub(crate) mod amount;
pub(crate) mod kind;
pub(crate) mod of_run;
pub(crate) mod record;
mod recorder;
mod stored;
#[cfg(test)]
mod tests;
pub(crate) mod unit;

use collections::{SortedMap, SortedSet, StableSort};
use scenario::Metric;

pub use amount::{Amount, Amounts, Ranking};
pub use kind::{Kind, KindError, LOSSES, SLOS, slo_key};
pub use record::of_measured;
pub use stored::of_result;
pub use unit::Unit;

/// Like [`Amounts`], without the marks of lower bounds.
pub type MetricValues = SortedMap<String, f64>;

/// The metrics that any of these runs has, in the order of reports: each metric with its loads and groups, then the
/// SLOs.
pub fn all_in(runs: &[&Amounts]) -> Vec<Kind> {
    let keys: SortedSet<&String> = runs.iter().flat_map(|run| run.keys()).collect();
    let mut kinds: Vec<Kind> = keys.iter().filter_map(|key| Kind::parse(key)).collect();

    let table = Metric::all();
    let position = |kind: &Kind| table.iter().position(|metric| *metric == kind.metric);
    kinds.stable_sort_by_key(|kind| if kind.is_of_slo() { Some(table.len()) } else { position(kind) });
    kinds
}

/// Like [`all_in`], but leaves out the per-load values of a metric if they all equal the run's value in every run.
pub fn distinct_in(runs: &[&Amounts]) -> Vec<Kind> {
    distinct_or_requested(runs, &[])
}

/// Like [`distinct_in`], but a load or group that the user has requested always has its row.
pub fn distinct_or_requested(runs: &[&Amounts], requested: &[Kind]) -> Vec<Kind> {
    let mut all = all_in(runs);
    let mut differs: SortedMap<String, bool> = SortedMap::new();
    for kind in all.iter().filter(|kind| kind.is_of_load()) {
        let is_other = |run: &&Amounts| run.get(&kind.key).is_some_and(|own| run.get(&kind.family) != Some(own));
        *differs.entry(kind.family.clone()).or_default() |= runs.iter().any(is_other);
    }
    all.retain(|kind| !kind.is_of_load() || differs[&kind.family] || requested.contains(kind));
    all
}

/// A sentence for each of the requested metrics that none of these runs has.
pub fn explain_missing(requested: &[Kind], runs: &[&Amounts]) -> Vec<String> {
    let missing = requested.iter().filter(|kind| !runs.iter().any(|run| run.contains_key(&kind.key)));
    missing.map(|kind| format!("no run recorded {}", describe_missing(kind, runs))).collect()
}

/// Names a metric, and says why these runs may lack it. The reason is a guess, because a stored result does not list
/// the metrics that its release could record.
pub fn describe_missing(kind: &Kind, runs: &[&Amounts]) -> String {
    let others = all_in(runs).into_iter().filter(|other| other.is_of_load() && other.metric == kind.metric);
    let others = Vec::from_iter(others.map(|other| other.key));
    if others.is_empty() {
        format!("{}, which needs a release that records it, and {}", kind.key, kind.metric.spec().needs.describe())
    } else {
        format!("{}, only {}", kind.key, others.join(", "))
    }
}

/// Counts the runs that did not recover from their last fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize)]
pub struct NotRecovered {
    pub runs: usize,
    /// The number of runs for which it is known whether they recovered.
    pub of: usize,
}

impl NotRecovered {
    pub fn count<'a>(runs: impl IntoIterator<Item = &'a Amounts>) -> Self {
        let mut count = Self::default();
        for run in runs {
            count.add(run);
        }
        count
    }

    pub fn add(&mut self, run: &Amounts) {
        if let Some(amount) = run.get(&Metric::NotRecovered.name()) {
            self.of += 1;
            self.runs += usize::from(*amount != Amount::exact(0.0));
        }
    }
}
