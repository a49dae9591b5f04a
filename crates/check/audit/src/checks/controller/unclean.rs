//! A part of C-ISR: an unclean election is the last resort. It exempts the loss of records, so it must not happen while
//! a replica that is in sync or eligible could lead.

use check::Violation;
use collections::SortedMap;
use history::hosts::HostOf;
use protocol::TopicPartition;

use crate::model::metadata::replay::{MetadataPartition, MetadataState};
use crate::topics::Topics;

check::rules! {
    NEEDLESS_UNCLEAN_ELECTION = "isr-sound/needless-unclean-election",
        "an unclean leader was elected although an ISR or ELR member was available";
}

/// The violations of the last batch. `history` has every state of every partition so far. `is_proposed` says whether
/// the leader of a state has asked to add a node to its ISR.
pub(super) fn needless(
    state: &MetadataState,
    topics: &Topics,
    history: &SortedMap<TopicPartition, Vec<MetadataPartition>>,
    is_proposed: impl Fn(&TopicPartition, &MetadataPartition, i32) -> bool,
) -> Vec<Violation> {
    let of_partition = |(id, number): &(_, i32)| {
        let partition =
            TopicPartition::new(topics.checker_name(&state.topics.get(id)?.name.as_str().into(), *id), *number);
        let [before, after] = history.get(&partition)?.last_chunk()?;
        // One record adds it to the ISR, ends the reassignment and elects it.
        if before.removing.contains(&before.leader) && is_proposed(&partition, before, after.leader) {
            instrument::sometimes!("reassignment_elected_joiner");
            return None;
        }
        let can_lead = |id: i32| state.brokers.get(&id).is_some_and(|broker| broker.can_lead(after));
        let passed = passed_over(before, after, can_lead)?;
        let mut violation = Violation::of(NEEDLESS_UNCLEAN_ELECTION)
            .with("election", format!("{partition}: {} leads epoch {}", HostOf(after.leader), after.leader_epoch))
            .with("but", format!("{} was in sync or eligible, and is not fenced", HostOf(passed)));
        violation.partition = Some(partition);
        Some(violation)
    };
    state.touched.iter().filter_map(of_partition).collect()
}

/// A replica that should lead instead of an unclean leader.
fn passed_over(before: &MetadataPartition, after: &MetadataPartition, can_lead: impl Fn(i32) -> bool) -> Option<i32> {
    let complete = [before.members(), before.elr.clone()].concat();
    let is_unclean = after.leader != -1 && !complete.contains(&after.leader) && after.members() == [after.leader];
    complete.into_iter().find(|id| is_unclean && after.replicas.contains(id) && can_lead(*id))
}
