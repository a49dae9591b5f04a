//! C-HWSAFE: a batch that a leader calls committed is on every replica that may be elected.

use check::Violation;
use check::lost::reason;
use history::hosts::HostOf;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::observation::ReplicaRole;

use crate::checks::replication::checker::{Advance, Replication};
use crate::event::Stamped;
use crate::model::partition::Partition;
use crate::model::partition::committed::CommittedState;
use crate::words::hosts;

check::rules! {
    PASSED_MEMBER = "high-watermark-safe/passed-member",
        "the high watermark passed the log end offset of a current or pending ISR member";
    BELOW_MIN_ISR = "high-watermark-safe/below-min-isr",
        "the high watermark advanced with fewer in-sync replicas than min.insync.replicas";
    COMMITTED_CUT = "high-watermark-safe/committed-cut", "an in-sync replica truncated committed records",
        tags: [Critical, DataLoss];
    INCOMPLETE_MEMBER = "high-watermark-safe/incomplete-member",
        "a replica joined the ISR without all committed records";
    /// A member's log may start above its leader's only if a replica has deleted up to there since the committed
    /// records below were written. After an unclean election, an earlier deletion covered other records.
    SKIPPED_RECORDS = "high-watermark-safe/skipped-records",
        "a replica joined the ISR with a log that starts above committed records which nobody deleted";
}

check::reasons! {
    /// Used by `high-watermark-safe`. Covers a member of the ISR that lacks committed offsets. Tested by
    /// `diverging_fetch_counts_after_wipe`.
    LOST: Exemption = "isr-member-lost-disk", "the in-sync replica had the records until a disk fault destroyed them";
    /// Used by `high-watermark-safe`. Covers a member of the ISR that lacks committed offsets. Tested by
    /// `diverging_fetch_counts_after_wipe`.
    ISR_MEMBER_REMOVED: Exemption = "isr-member-removed", "the in-sync replica had been removed from its broker";
    /// Used by `high-watermark-safe`. Covers a member whose duplicate broker lacks committed offsets. The previous
    /// process must have appended them in the leader's epoch after the takeover, and the controller's ISR must be
    /// without that node.
    FORMER: Exemption = "copied-by-former-process",
        "an earlier process with the same node id had replicated the records";
}

impl Replication {
    /// Checks that every member of the maximal ISR has what the high watermark passes, and that there are enough
    /// members.
    pub(super) fn check_advance(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        Advance { epoch, to, claimed, min_isr }: Advance<'_>,
    ) {
        self.safe.judged += 1;
        // A replica may be elected if it is in the leader's ISR or in the controller's ISR of the same epoch.
        let known = &partition.committed;
        let controller = known.states.last();
        let present =
            controller.filter(|state| state.leader_epoch == epoch && state.partition_epoch.0 >= known.heard_epoch);
        if present.is_none()
            && controller.is_some_and(|state| state.leader_epoch == epoch && state.isr.len() > claimed.len())
        {
            instrument::sometimes!("leader_ahead_of_reported_isr");
        }
        let others = present.iter().flat_map(|state| &state.isr).filter(|node| !claimed.contains(node));
        let members = claimed.iter().chain(others);
        let behind = members.clone().filter_map(|node| {
            let replica = partition.replica(*node);
            let end = replica.map_or(Offset::ZERO, |replica| replica.stored.end);
            // A replica that was removed, or learns earlier that the topic is deleted, may have removed a log that
            // the leader has counted.
            let is_removed = || controller.is_some_and(|state| !state.isr.contains(node));
            let memory = self.partitions.get(&partition.name);
            // A reassignment may have given it a new log since.
            let is_gone = || replica.is_none() || memory.and_then(|it| it.removed_in.get(node)) > Some(&epoch);
            let has_left = || is_gone() && (is_removed() || self.deleted.contains(&partition.name.topic));
            (end < to).then(|| {
                // A former leader counts what a member had fetched before a lossy election made it cut its log.
                let is_ahead = replica.is_some_and(|replica| replica.stored.leader_epoch > epoch);
                let replaced = if is_ahead { known.replaced(epoch, end).map(reason) } else { None };
                let lost = replica.is_some_and(|replica| replica.stored.has_lost(to)).then_some(LOST).or(replaced);
                // A leader that has not heard of a duplicate broker counts the process that goes on fetching.
                let copied = memory.and_then(|it| it.superseded_ends.get(&(*node, epoch)));
                let former = (copied.is_some_and(|copied| to <= *copied) && is_removed()).then_some(FORMER);
                (lost.or(former).or(has_left().then_some(ISR_MEMBER_REMOVED)), *node, end)
            })
        });
        if let Some((exemption, node, end)) = behind.min() {
            self.safe.violation_unless(exemption, || {
                Violation::of(PASSED_MEMBER)
                    .with("advance", format!("{partition} to {} on {} in epoch {epoch}", to.0, event.host))
                    .with("member", format!("{}, whose log ends at {}", HostOf(node.0), end.0))
                    .at(event)
            });
        }
        if members.clone().count() < min_isr as usize {
            let members: Vec<NodeId> = members.copied().collect();
            self.safe.record_violation(|| {
                Violation::of(BELOW_MIN_ISR)
                    .with("advance", format!("{partition} to {} in epoch {epoch}", to.0))
                    .with("isr", format!("{}, min.insync.replicas {min_isr}", hosts(&members)))
                    .at(event)
            });
        }
    }

    /// Checks that a member of the ISR cuts nothing that is committed, since it may be elected before it has copied
    /// that again.
    pub(super) fn check_truncation(&mut self, event: &Stamped, partition: &Partition, to: Offset) {
        let Some(replica) = partition.replica(event.node) else { return };
        let known = &partition.committed;
        let is_member = |state: &CommittedState| {
            state.leader_epoch == replica.stored.leader_epoch && state.isr.contains(&event.node)
        };
        if !known.states.last().is_some_and(is_member) {
            return;
        }
        let committed = known.committed_end.0;
        if to < committed.min(replica.stored.end) {
            self.safe.judged += 1;
            self.safe.record_violation(|| {
                Violation::of(COMMITTED_CUT)
                    .with("member", format!("{partition}: {} in epoch {}", event.host, replica.stored.leader_epoch))
                    .with("log", format!("truncated to {}; offsets below {} are committed", to.0, committed.0))
                    .at(event)
            });
        }
    }

    /// Checks that a replica that joins the ISR has everything that was ever committed, since it may be elected from
    /// now on.
    pub(super) fn check_new_isr_members(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        epoch: LeaderEpoch,
        isr: &[NodeId],
        before: &[NodeId],
    ) {
        let known = &partition.committed;
        let committed = known.committed_end.0;
        for node in isr.iter().filter(|node| !before.contains(node)) {
            let Some(replica) = partition.replica(*node) else { continue };
            // A replica whose process has ended since is not the one that the controller added.
            if replica.current_role() != ReplicaRole::Follower || replica.stored.leader_epoch != epoch {
                continue;
            }
            self.safe.judged += 1;
            let end = replica.stored.end;
            if end < committed {
                self.safe.violation_unless(replica.stored.has_lost(committed).then_some(LOST), || {
                    Violation::of(INCOMPLETE_MEMBER)
                        .with("member", format!("{partition}: {} in epoch {epoch}", HostOf(node.0)))
                        .with("log", format!("ends at {}, offsets below {} are committed", end.0, committed.0))
                        .at(event)
                });
            }
            self.check_member_start(event, partition, *node, *replica.start.now());
        }
    }

    /// Checks that a new member of the ISR lacks only deleted records below its log start. As a leader it would have
    /// the others deleted on all replicas.
    fn check_member_start(&mut self, event: &Stamped, partition: &Partition, node: NodeId, start: Offset) {
        let known = &partition.committed;
        let Some(leader) = known.leader().and_then(|leader| partition.replica(leader)) else { return };
        let leader_start = *leader.start.now();
        if start <= leader_start {
            return;
        }
        let Some(newest) = known.last_committed_below(start) else { return };

        if newest.last >= leader_start && !self.starts.has_reached(&partition.name, start, newest.at) {
            self.safe.record_violation(|| {
                Violation::of(SKIPPED_RECORDS)
                    .with("member", format!("{partition}: {}", HostOf(node.0)))
                    .with("log", format!("starts at {start}, but that of the leader starts at {leader_start}"))
                    .at(event)
            });
        }
    }
}
