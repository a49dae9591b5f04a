//! What members of groups have reported, by group.

use std::sync::LazyLock;

use collections::SortedMap;
use history::{GroupFacts, GroupStep, History, Run, Transaction};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};

use crate::obstacle::{may_be_home, obstacle};
use crate::reason::Reason;

/// Why there is nothing to check in a run without groups.
pub const NO_GROUP: &str = "no workload uses a consumer group";

/// The same for the checks of the end of a run.
pub(crate) fn nothing_in_the_end(run: &Run<'_>) -> &'static str {
    if run.history.groups.is_empty() { NO_GROUP } else { "no consumer group was required to run until the end" }
}

/// The steps of each group's members, in order of time.
pub fn by_group(history: &History) -> SortedMap<&str, Vec<&GroupStep>> {
    let mut groups: SortedMap<&str, Vec<&GroupStep>> = SortedMap::new();
    for step in &history.groups {
        if let Some(group) = history.loads.get(usize::from(step.load)).and_then(|load| load.group.as_ref()) {
            groups.entry(&group.name).or_default().push(step);
        }
    }
    groups
}

pub(crate) fn facts_of<'a>(run: &'a Run<'_>, group: &str) -> &'a GroupFacts {
    static NONE: LazyLock<GroupFacts> = LazyLock::new(GroupFacts::default);
    run.group_facts.get(group).unwrap_or(&NONE)
}

/// Whether the members of a group commit in transactions.
pub(crate) fn transacts(history: &History, group: &str) -> bool {
    history.transactions.iter().any(|it| history.group_of(it.load).is_some_and(|it| it.name == group))
}

/// Why the members of a group could not go on in the end. Those of a pipeline also wait for their transactions.
pub(crate) fn obstacle_of(run: &Run<'_>, group: &str) -> Option<Reason> {
    let transacts = transacts(&run.history, group);
    obstacle(run, |partition| {
        let is_needed = |it: &Transaction| {
            run.history.group_of(it.load).is_some_and(|it| it.name == group)
                && may_be_home(run, (TRANSACTIONS_TOPIC, &it.id), partition)
        };
        may_be_home(run, (OFFSETS_TOPIC, group), partition)
            || transacts && (run.setup.is_transacted(partition) || run.history.transactions.iter().any(is_needed))
    })
}
