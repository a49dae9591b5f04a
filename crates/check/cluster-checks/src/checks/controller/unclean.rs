//! A part of C-ISR: an unclean election is the last resort. The other checks exempt records that such an election
//! loses, so it must not happen while an ISR or ELR member could lead. A member whose log may be incomplete does not
//! count, because another replica may have more of the committed records.

use collections::SortedMap;
use history::hosts::HostOf;
use history_checks::Violation;
use protocol::TopicPartition;

use crate::model::metadata::replay::{MetadataPartition, MetadataState};
use crate::topics::Topics;

history_checks::rules! {
    NEEDLESS_UNCLEAN_ELECTION = "isr-sound/needless-unclean-election",
        "an unclean leader was elected although an ISR or ELR member was available";
}

/// Returns a violation for each needless unclean election in the batch that was applied last.
///
/// `history` has all states of every partition so far. `is_proposed(partition, state, node)` tells whether the leader
/// in that state has asked to add the node to the ISR. `may_be_incomplete` tells whether the node's log may have
/// lacked records when that state was committed.
pub(super) fn find_needless_elections(
    state: &MetadataState,
    topics: &Topics,
    history: &SortedMap<TopicPartition, Vec<MetadataPartition>>,
    is_proposed: impl Fn(&TopicPartition, &MetadataPartition, i32) -> bool,
    may_be_incomplete: impl Fn(&TopicPartition, &MetadataPartition, i32) -> bool,
) -> Vec<Violation> {
    let check_partition = |(id, index): &(_, i32)| {
        let partition =
            TopicPartition::new(topics.checker_name(&state.topics.get(id)?.name.as_str().into(), *id), *index);
        let [before, after] = history.get(&partition)?.last_chunk()?;

        // A single record may add a replica to the ISR, complete the reassignment and elect that replica. This only
        // looks like an unclean election.
        if before.removing.contains(&before.leader) && is_proposed(&partition, before, after.leader) {
            instrument::sometimes!("reassignment_elected_joiner");
            return None;
        }

        let can_lead = |id: i32| state.brokers.get(&id).is_some_and(|broker| broker.can_lead(after));
        let better_candidate =
            find_clean_candidate(before, after, |id| can_lead(id) && !may_be_incomplete(&partition, after, id))?;
        let mut violation = Violation::of(NEEDLESS_UNCLEAN_ELECTION)
            .with("election", format!("{partition}: {} leads epoch {}", HostOf(after.leader), after.leader_epoch))
            .with("but", format!("{} was in sync or eligible, and is not fenced", HostOf(better_candidate)));
        violation.partition = Some(partition);
        Some(violation)
    };
    state.changed_partitions.iter().filter_map(check_partition).collect()
}

/// If the election of `after.leader` was unclean, returns an ISR or ELR member that could have been elected instead.
fn find_clean_candidate(
    before: &MetadataPartition,
    after: &MetadataPartition,
    can_lead: impl Fn(i32) -> bool,
) -> Option<i32> {
    let isr_and_elr = [before.isr_members(), before.elr.clone()].concat();
    let is_unclean =
        after.leader != -1 && !isr_and_elr.contains(&after.leader) && after.isr_members() == [after.leader];
    isr_and_elr.into_iter().find(|id| is_unclean && after.replicas.contains(id) && can_lead(*id))
}
