//! Finds the first wrong step of a failure whose check knows only the result.
//!
//! Each rule compares what a node answered, wrote or removed with what was written before. The rules judge no run: they
//! look only at the thing that a check has found broken.

mod group;
mod key;
mod step;
mod transaction;

use transcript::Moment;

use super::clues::Clues;
use super::scene::Scene;
use crate::focus::Focus;
pub use step::Wrong;

/// The first contradiction since the earliest time that the failure names, or else the last one before it.
pub fn first(
    scene: &Scene<'_>,
    clues: &Clues,
    group: Option<&Focus>,
    transaction: Option<&Focus>,
    until: Moment,
) -> Option<Wrong> {
    let mut all = key::contradictions(scene, clues);
    if let Some(focus) = group {
        all.extend(group::contradictions(scene, focus, clues));
    }
    if let Some(focus) = transaction {
        all.extend(transaction::contradictions(scene, focus));
    }
    for focus in group.into_iter().chain(transaction) {
        let mut records = scene.written(focus);
        records.retain(|record| focus.logs.contains(&record.partition));
        all.extend(key::of_coordinator(scene, &records));
    }
    all.retain(|wrong| wrong.line.at <= until);
    all.sort_by_key(|wrong| wrong.line.at);
    // Times in evidence are rounded.
    let since = clues.times.iter().min().map_or(0, |at_ns| at_ns.saturating_sub(1_000_000));
    let index = all.partition_point(|wrong| wrong.line.at.at_ns < since).min(all.len().checked_sub(1)?);
    Some(all.swap_remove(index))
}
