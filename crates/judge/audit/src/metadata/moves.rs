//! A part of C-ISR: a reassignment removes replicas only when those that replace them are in sync (KIP-455).

use check::Violation;
use history::hosts::HostOf;
use protocol::TopicPartition;

use crate::metadata::replay::MetadataPartition;
use crate::words::hosts_of;

/// The violation if the step from one state to the next ends a reassignment too early: the new replicas must be in
/// fsync, and all of them if there are fewer than before.
pub(super) fn ended_early(
    partition: &TopicPartition,
    before: &MetadataPartition,
    after: &MetadataPartition,
) -> Option<Violation> {
    // A cancellation removes the replicas that were to be added, and no others.
    let old: Vec<i32> = before.replicas.iter().copied().filter(|id| !before.adding.contains(id)).collect();
    if old.iter().all(|id| after.replicas.contains(id)) {
        return None;
    }
    let is_planned = before.replicas.iter().all(|id| after.replicas.contains(id) != before.removing.contains(id));
    let is_smaller = after.replicas.len() < old.len();
    // A step ends the reassignment first. If it then elects a replica outside the ISR, that replaces the ISR.
    let is_replaced = after.leader >= 0 && after.leader != before.leader && !before.members().contains(&after.leader);
    let members = after.members();
    let was_in_sync = |id: &i32| members.contains(id) || is_replaced && before.members().contains(id);
    let behind =
        after.replicas.iter().find(|id| (is_smaller || is_planned && !old.contains(id)) && !was_in_sync(id))?;
    let mut violation = Violation::new("a reassignment ended before its replicas were in sync")
        .with("partition", format!("{partition}: from {} to {}", hosts_of(&old), hosts_of(&after.replicas)))
        .with("behind", format!("{}; the ISR is {}", HostOf(*behind), hosts_of(&members)));
    violation.partition = Some(partition.clone());
    Some(violation)
}
