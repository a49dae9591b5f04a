//! C-HWSAFE: every replica that may be elected has all the batches that a leader has committed.

use std::ops::Range;

use history::hosts::HostOf;
use history_checks::Tag;
use history_checks::data_loss::election_exemption;
use history_checks::{Reason, Violation};
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::observation::ReplicaRole;

use crate::checks::replication::checker::{HighWatermarkAdvance, ReplicationChecker};
use crate::display::hosts;
use crate::event::Stamped;
use crate::model::Model;
use crate::model::partition::Partition;
use crate::model::partition::committed::CommittedState;
use crate::model::replica::stored::OffsetContent;

history_checks::rules! {
    PASSED_MEMBER = "high-watermark-safe/passed-member",
        "the high watermark passed the log end offset of a current or pending ISR member";
    BELOW_MIN_ISR = "high-watermark-safe/below-min-isr",
        "the high watermark advanced with fewer in-sync replicas than min.insync.replicas";
    COMMITTED_TRUNCATED = "high-watermark-safe/committed-cut", "an in-sync replica truncated committed records",
        tags: [Critical, DataLoss];
    INCOMPLETE_MEMBER = "high-watermark-safe/incomplete-member",
        "a replica joined the ISR without all committed records";
    /// A member's log may start above its leader's only if some replica has deleted up to that offset after the
    /// committed records below it were written. A deletion before an unclean election removed different records, and
    /// does not count.
    SKIPPED_RECORDS = "high-watermark-safe/skipped-records",
        "a replica joined the ISR with a log that starts above committed records which nobody deleted";
}

history_checks::reasons! {
    /// Used by `high-watermark-safe`. Covers a member of the ISR that lacks committed offsets. Tested by
    /// `diverging_fetch_counts_after_wipe`.
    ISR_MEMBER_LOST_DISK: Exemption = "isr-member-lost-disk",
        "the in-sync replica had the records until a disk fault destroyed them";
    /// Used by `high-watermark-safe`. Covers a member of the ISR that lacks committed offsets. Tested by
    /// `diverging_fetch_counts_after_wipe`.
    ISR_MEMBER_REMOVED: Exemption = "isr-member-removed", "the in-sync replica had been removed from its broker";
    /// Used by `high-watermark-safe`. Covers a member whose duplicate broker lacks committed offsets. The previous
    /// process must have appended them in the leader's epoch after the takeover, and the controller's ISR must be
    /// without that node.
    COPIED_BY_FORMER_PROCESS: Exemption = "copied-by-former-process",
        "an earlier process with the same node id had replicated the records";
}

impl ReplicationChecker {
    /// Checks that every ISR member has the records below the new high watermark, and that the ISR is large enough.
    pub(super) fn check_advance(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        HighWatermarkAdvance { epoch, to, maximal_isr, min_isr }: HighWatermarkAdvance<'_>,
    ) {
        self.high_watermark_safe.checked += 1;

        // A replica may be elected if it is in the leader's maximal ISR or in the controller's ISR of the same epoch.
        // The controller's ISR is ignored if a leader has already heard of a newer one.
        let committed_log = &partition.committed;
        let controller_state = committed_log.states.last();
        let current_state = controller_state.filter(|state| {
            state.leader_epoch == epoch && state.partition_epoch.0 >= committed_log.leader_known_partition_epoch
        });
        if current_state.is_none()
            && controller_state.is_some_and(|state| state.leader_epoch == epoch && state.isr.len() > maximal_isr.len())
        {
            instrument::sometimes!("leader_ahead_of_reported_isr");
        }
        let others = current_state.iter().flat_map(|state| &state.isr).filter(|node| !maximal_isr.contains(node));
        let members = maximal_isr.iter().chain(others);

        // `None` sorts first, so the minimum is a member without an exemption if there is one.
        let lagging = members.clone().filter_map(|node| {
            let end = partition.replica(*node).map_or(Offset::ZERO, |replica| replica.stored.end);
            (end < to).then(|| (self.why_member_may_lag(partition, *node, epoch, end..to), *node, end))
        });
        if let Some((exemption, node, end)) = lagging.min() {
            self.high_watermark_safe.violation_unless(exemption, || {
                Violation::of(PASSED_MEMBER)
                    .with("advance", format!("{partition} to {} on {} in epoch {epoch}", to.0, event.host))
                    .tagged(Tag::Member)
                    .with("member", format!("{}, whose log ends at {}", HostOf(node.0), end.0))
                    .at(event)
            });
        }

        // From outside, it is not known when the high watermark has advanced, and so with which ISR.
        if !maximal_isr.is_empty() && members.clone().count() < min_isr as usize {
            let members: Vec<NodeId> = members.copied().collect();
            self.high_watermark_safe.record_violation(|| {
                Violation::of(BELOW_MIN_ISR)
                    .with("advance", format!("{partition} to {} in epoch {epoch}", to.0))
                    .with("isr", format!("{}, min.insync.replicas {min_isr}", hosts(&members)))
                    .at(event)
            });
        }
    }

    /// Returns an exemption if the ISR member `node` may lack the offsets `missing`, which the leader of `epoch` has
    /// just committed.
    fn why_member_may_lag(
        &self,
        partition: &Partition,
        node: NodeId,
        epoch: LeaderEpoch,
        missing: Range<Offset>,
    ) -> Option<Reason> {
        let committed_log = &partition.committed;
        let replica = partition.replica(node);
        if replica.is_some_and(|replica| replica.stored.has_lost_up_to(missing.end)) {
            return Some(ISR_MEMBER_LOST_DISK);
        }

        // A deposed leader counts records that the member had fetched before a lossy election made it truncate them.
        if replica.is_some_and(|replica| replica.stored.leader_epoch > epoch)
            && let Some(election) = committed_log.election_that_replaced(epoch, missing.start)
        {
            return Some(election_exemption(election));
        }

        // A leader that has not heard of a duplicate broker counts the fetches of the superseded process.
        let history = self.partitions.get(&partition.name);
        let is_outside_isr = committed_log.states.last().is_some_and(|state| !state.isr.contains(&node));
        let superseded_end = history.and_then(|it| it.superseded_ends.get(&(node, epoch)));
        if is_outside_isr && superseded_end.is_some_and(|end| missing.end <= *end) {
            return Some(COPIED_BY_FORMER_PROCESS);
        }

        // The member may have removed a log that the leader has counted, because the member learned first that it was
        // unassigned or that the topic was deleted. A later reassignment may have given it a new log.
        let has_removed_log = replica.is_none() || history.and_then(|it| it.removed_in_epoch.get(&node)) > Some(&epoch);
        let may_remove_log = is_outside_isr || self.deleted_topics.contains(&partition.name.topic);
        (has_removed_log && may_remove_log).then_some(ISR_MEMBER_REMOVED)
    }

    /// Checks that an ISR member truncates no committed records. It could be elected before it has fetched them again.
    pub(super) fn check_truncation(&mut self, event: &Stamped, partition: &Partition, to: Offset) {
        let Some(replica) = partition.replica(event.node) else { return };
        let committed_log = &partition.committed;
        let is_member = |state: &CommittedState| {
            state.leader_epoch == replica.stored.leader_epoch && state.isr.contains(&event.node)
        };
        if !committed_log.states.last().is_some_and(is_member) {
            return;
        }

        // An unclean election may choose a replica that is still truncating other records than the committed ones.
        let committed = committed_log.committed_end.0;
        let has_other_records = matches!(
            (replica.stored.content_at(to), committed_log.origins.epoch_at(to)),
            (OffsetContent::Batch(held), Some(epoch)) if held.epoch != epoch
        );
        if to < committed.min(replica.stored.end) && !has_other_records {
            self.high_watermark_safe.checked += 1;
            self.high_watermark_safe.record_violation(|| {
                Violation::of(COMMITTED_TRUNCATED)
                    .tagged(Tag::Member)
                    .with("member", format!("{partition}: {} in epoch {}", event.host, replica.stored.leader_epoch))
                    .with("log", format!("truncated to {}; offsets below {} are committed", to.0, committed.0))
                    .at(event)
            });
        }
    }

    /// Checks that a replica which joins the ISR has all committed records, because it may be elected from now on.
    pub(super) fn check_new_isr_members(
        &mut self,
        model: &Model,
        event: &Stamped,
        partition: &Partition,
        epoch: LeaderEpoch,
        isr: &[NodeId],
        before: &[NodeId],
    ) {
        let committed_log = &partition.committed;
        let committed = committed_log.committed_end.0;
        for node in isr.iter().filter(|node| !before.contains(node)) {
            let Some(replica) = partition.replica(*node) else { continue };

            // Skip a replica whose process has ended or changed its epoch since it was added.
            if replica.current_role() != ReplicaRole::Follower || replica.stored.leader_epoch != epoch {
                continue;
            }

            self.high_watermark_safe.checked += 1;
            let end = replica.stored.end;
            if end < committed {
                self.high_watermark_safe.violation_unless(
                    replica.stored.has_lost_up_to(committed).then_some(ISR_MEMBER_LOST_DISK),
                    || {
                        Violation::of(INCOMPLETE_MEMBER)
                            .tagged(Tag::Member)
                            .with("member", format!("{partition}: {} in epoch {epoch}", HostOf(node.0)))
                            .with("log", format!("ends at {}, offsets below {} are committed", end.0, committed.0))
                            .at(event)
                    },
                );
            }
            self.check_member_start(event, partition, *node, *replica.start.now(), model.is_outside);
        }
    }

    /// Checks that the records below a new ISR member's log start offset were really deleted. If the member became the
    /// leader, all other replicas would delete those records too.
    fn check_member_start(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        node: NodeId,
        start: Offset,
        is_outside: bool,
    ) {
        let committed_log = &partition.committed;
        let Some(leader) = committed_log.leader().and_then(|leader| partition.replica(leader)) else { return };
        let leader_start = *leader.start.now();
        // From outside, a replica may have deleted records as the leader without showing it.
        let has_led = committed_log.leaders.values().any(|(leader, _)| *leader == node);
        if start <= leader_start || is_outside && has_led {
            return;
        }
        let Some(newest) = committed_log.last_committed_below(start) else { return };

        if newest.last >= leader_start && !self.starts.has_reached(&partition.name, start, newest.at) {
            self.high_watermark_safe.record_violation(|| {
                Violation::of(SKIPPED_RECORDS)
                    .tagged(Tag::Member)
                    .with("member", format!("{partition}: {}", HostOf(node.0)))
                    .with("log", format!("starts at {start}, but that of the leader starts at {leader_start}"))
                    .at(event)
            });
        }
    }
}
