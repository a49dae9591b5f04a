//! What members of groups have told, by group.

use std::collections::BTreeMap;

use history::{GroupStep, History, Keep, Run};

/// The topic with the records of all groups.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// Why there is nothing to judge in a run without groups.
pub const NO_GROUP: &str = "no load is in a group";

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
