//! Summarizes what the runs allowed, counted or warned about without failing.

use collections::{SortedMap, SortedSet};
use report::layout::first_names;

use super::queue::Run;

/// A note names at most this many runs.
const MAX_NAMES: usize = 3;

/// One note for each allowed rule that was violated, and one for each kind of count.
pub(crate) fn allowed_and_counted(runs: &[&Run]) -> Vec<String> {
    let mut allowed: SortedMap<&str, (&str, Vec<&str>)> = SortedMap::new();
    let mut counts: SortedMap<&str, (u64, Vec<&str>)> = SortedMap::new();
    for run in runs {
        for violation in run.violations().iter().filter(|violation| violation.is_allowed) {
            let (_, names) = allowed.entry(&violation.rule).or_insert((&violation.claim, Vec::new()));
            names.push(&run.name);
        }
        for (what, count) in run.record.line.iter().flat_map(|line| &line.program_findings.counts) {
            let (sum, names) = counts.entry(what).or_default();
            *sum += count;
            names.push(&run.name);
        }
    }

    let mut notes = Vec::new();
    for (rule, (claim, names)) in allowed {
        notes.push(format!("allowed {rule} in {}: {claim}", first_names(&names, MAX_NAMES)));
    }
    for (what, (sum, names)) in counts {
        notes.push(format!("{what}: {sum} in {}", first_names(&names, MAX_NAMES)));
    }
    notes
}

/// Each warning that is not `known` yet, with the first run that gave it.
pub fn warnings<'a>(runs: &'a [Run], mut known: SortedSet<&'a String>) -> Vec<String> {
    let mut notes = Vec::new();
    for run in runs {
        for warning in run.record.line.iter().flat_map(|line| &line.program_findings.warnings) {
            if known.insert(warning) {
                notes.push(format!("in {}: {warning}", run.name));
            }
        }
    }
    notes
}
