//! What members of groups have reported, by group.

use std::collections::BTreeMap;

use history::{GroupStep, History, Keep, Run};
use protocol::topics::OFFSETS_TOPIC;

/// Why there is nothing to judge in a run without groups.
pub const NO_GROUP: &str = "no load is in a group";

/// The same for the checks of the end of a run.
pub(crate) fn nothing_in_the_end(run: &Run<'_>) -> &'static str {
    if run.history.groups.is_empty() { NO_GROUP } else { "no group had to go on until the end" }
}

/// The steps of each group's members, in order of time.
pub fn by_group(history: &History) -> BTreeMap<&str, Vec<&GroupStep>> {
    let mut groups: BTreeMap<&str, Vec<&GroupStep>> = BTreeMap::new();
    for step in &history.groups {
        if let Some(group) = history.loads.get(usize::from(step.load)).and_then(|load| load.group.as_ref()) {
            groups.entry(&group.name).or_default().push(step);
        }
    }
    groups
}

/// Whether the fault budget allows that groups have forgotten something.
pub fn may_have_forgotten(run: &Run<'_>) -> bool {
    run.setup.keep == Keep::Nothing && run.losses.iter().any(|loss| loss.partition.topic == OFFSETS_TOPIC)
}
