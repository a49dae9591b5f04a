//! Helpers that the group checks share. A *step* is an event that a group member reported, such as an assignment, a
//! revocation or a commit.

use std::sync::LazyLock;

use collections::SortedMap;
use history::{GroupFacts, GroupStep, History, Run, Transaction};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};

use crate::obstacle::{find_obstacle, may_store_state};
use crate::reason::Reason;

/// Why there is nothing to check in a run without groups.
pub const NO_GROUP: &str = "no workload uses a consumer group";

/// Why the checks of the groups' final state had nothing to check.
pub(crate) fn why_no_final_state(run: &Run<'_>) -> &'static str {
    if run.history.groups.is_empty() { NO_GROUP } else { "no consumer group was required to run until the end" }
}

/// The steps of each group's members, in order of time.
pub(crate) fn steps_by_group(history: &History) -> SortedMap<&str, Vec<&GroupStep>> {
    let mut groups: SortedMap<&str, Vec<&GroupStep>> = SortedMap::new();
    for step in &history.groups {
        if let Some(group) = history.loads.get(usize::from(step.load)).and_then(|load| load.group.as_ref()) {
            groups.entry(&group.name).or_default().push(step);
        }
    }
    groups
}

/// What the run observed at the coordinators of a group. The facts are empty if nothing was observed.
pub(crate) fn facts_of<'a>(run: &'a Run<'_>, group: &str) -> &'a GroupFacts {
    static NO_FACTS: LazyLock<GroupFacts> = LazyLock::new(GroupFacts::default);
    run.group_facts.get(group).unwrap_or(&NO_FACTS)
}

/// Whether the members of a group commit their offsets in transactions.
pub(crate) fn uses_transactions(history: &History, group: &str) -> bool {
    history.transactions.iter().any(|it| history.group_of(it.load).is_some_and(|it| it.name == group))
}

/// The exemption if the cluster's condition at the end of the run kept a group from making progress.
///
/// Every group needs its partition of `__consumer_offsets`. A group that commits in transactions also needs the
/// transactional topics, and its partitions of `__transaction_state`.
pub(crate) fn find_group_obstacle(run: &Run<'_>, group: &str) -> Option<Reason> {
    let is_transactional = uses_transactions(&run.history, group);
    find_obstacle(run, |partition| {
        let is_coordinated_here = |transaction: &Transaction| {
            run.history.group_of(transaction.load).is_some_and(|it| it.name == group)
                && may_store_state(run, (TRANSACTIONS_TOPIC, &transaction.id), partition)
        };
        let is_needed_for_transactions =
            || run.setup.is_transacted(partition) || run.history.transactions.iter().any(is_coordinated_here);
        may_store_state(run, (OFFSETS_TOPIC, group), partition) || is_transactional && is_needed_for_transactions()
    })
}
