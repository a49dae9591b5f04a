//! A part of C-ISR: a reassignment waits until its new replicas are in sync (KIP-455).

use check::Violation;
use history::hosts::HostOf;
use protocol::TopicPartition;

use crate::model::metadata::replay::MetadataPartition;
use crate::words::hosts_of;

check::rules! {
    FORGOTTEN_REPLICA = "isr-sound/forgotten-replica",
        "a reassignment stopped waiting for a new replica that was not yet in sync";
    EARLY_REASSIGNMENT = "isr-sound/early-reassignment",
        "a reassignment completed before its target replicas were in sync";
    LAST_REPLICA_REMOVED = "isr-sound/last-replica-removed",
        "a reassignment removed the last replica that could be elected";
}

/// The violation if the step from one state to the next stops waiting for a replica too early. A new replica must be
/// in sync, and all replicas must be if there are fewer than before.
pub(super) fn ended_early(
    partition: &TopicPartition,
    before: &MetadataPartition,
    after: &MetadataPartition,
) -> Option<Violation> {
    // A cancellation returns to these replicas.
    let old: Vec<i32> = before.replicas.iter().copied().filter(|id| !before.adding.contains(id)).collect();
    let is_smaller = after.replicas.len() < old.len();
    let is_moving = |id: &i32| after.adding.contains(id) || after.removing.contains(id);

    // A step ends the reassignment first. If it then elects a replica outside the ISR, that replaces the ISR.
    let is_replaced = after.leader >= 0 && after.leader != before.leader && !before.members().contains(&after.leader);
    let members = after.members();
    let was_in_sync = |id: &i32| members.contains(id) || is_replaced && before.members().contains(id);
    let behind =
        after.replicas.iter().find(|id| (is_smaller || !old.contains(id)) && !is_moving(id) && !was_in_sync(id))?;

    let violation = if after.replicas.iter().any(is_moving) {
        Violation::of(FORGOTTEN_REPLICA)
    } else {
        Violation::of(EARLY_REASSIGNMENT)
    };
    let mut violation = violation
        .with("partition", format!("{partition}: from {} to {}", hosts_of(&old), hosts_of(&after.replicas)))
        .with("behind", format!("{}; the ISR is {}", HostOf(*behind), hosts_of(&members)));
    violation.partition = Some(partition.clone());
    Some(violation)
}

/// The violation if the step removes every replica that is known to have all committed records, and elects no other.
pub(super) fn removed_last_copy(
    partition: &TopicPartition,
    before: &MetadataPartition,
    after: &MetadataPartition,
) -> Option<Violation> {
    let complete = [before.members(), before.elr.clone()].concat();
    if after.leader >= 0 || complete.is_empty() || complete.iter().any(|id| after.replicas.contains(id)) {
        return None;
    }

    let mut violation = Violation::of(LAST_REPLICA_REMOVED)
        .with("partition", format!("{partition}: from {} to {}", hosts_of(&before.replicas), hosts_of(&after.replicas)))
        .with("in sync or eligible", hosts_of(&complete).to_string());
    violation.partition = Some(partition.clone());
    Some(violation)
}
