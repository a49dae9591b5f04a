//! The figures by which runs are compared: their kinds, and their values in a run.

mod kinds;
mod of_run;
#[cfg(test)]
mod tests;

use collections::{SortedMap, StableSort};

use crate::amount::Amount;
pub use kinds::{Kind, OBJECTIVES, Unit, key_of, kinds, some};
pub use of_run::{Amounts, Figures, of_measured, of_result};

/// All kinds that these runs have, in the order of reports: each figure with those of its loads, then the objectives.
pub fn all_in(runs: &[&Amounts]) -> Vec<Kind> {
    let mut keys: Vec<&String> = runs.iter().flat_map(|run| run.keys()).collect();
    keys.stable_sort();
    keys.dedup();
    let parts: Vec<Kind> = keys.iter().filter_map(|key| Kind::of_part(key)).collect();
    let mut all = Vec::new();
    for whole in kinds() {
        if keys.contains(&&whole.key) {
            all.push(whole.clone());
        }
        all.extend(parts.iter().filter(|part| part.is_of_load() && part.family == whole.key).cloned());
    }
    all.extend(parts.into_iter().filter(Kind::is_of_objective));
    all
}

/// Those of [`all_in`] that are worth a row. The loads of a figure have none if they all repeat it in every run.
pub fn distinct_in(runs: &[&Amounts]) -> Vec<Kind> {
    let mut all = all_in(runs);
    let mut differs: SortedMap<String, bool> = SortedMap::new();
    for kind in all.iter().filter(|kind| kind.is_of_load()) {
        let is_other = |run: &&Amounts| run.get(&kind.key).is_some_and(|own| run.get(&kind.family) != Some(own));
        *differs.entry(kind.family.clone()).or_default() |= runs.iter().any(is_other);
    }
    all.retain(|kind| !kind.is_of_load() || differs[&kind.family]);
    all
}

/// How many runs did not recover from their last fault, of those that can tell.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize)]
pub struct NotRecovered {
    pub runs: usize,
    pub of: usize,
}

impl NotRecovered {
    pub fn count<'a>(runs: impl IntoIterator<Item = &'a Amounts>) -> Self {
        let mut count = Self::default();
        for amount in runs.into_iter().filter_map(|run| run.get("not-recovered")) {
            count.of += 1;
            count.runs += usize::from(*amount != Amount::exact(0.0));
        }
        count
    }
}
