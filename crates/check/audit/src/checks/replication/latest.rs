//! What C-HWMONO reads in the events: a leader's high watermark never goes back within its epoch.

use check::Violation;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::observation::ReplicaRole;

use crate::checks::replication::checker::Replication;
use crate::event::Stamped;
use crate::model::partition::Partition;

check::rules! {
    HIGH_WATERMARK = "latest-never-back/high-watermark", "a leader's high watermark decreased within one leader epoch";
}

/// Whether the records that a node serves are certainly in the log of this epoch's leader. A follower knows a new epoch
/// before it has truncated its log, and until then it may serve records that the election has lost.
pub(super) fn serves_log_of(partition: &Partition, node: NodeId, epoch: LeaderEpoch) -> bool {
    let Some(replica) = partition.replica(node) else { return true };
    replica.current_role() == ReplicaRole::Leader || replica.stored.last_epoch() == epoch
}

impl Replication {
    /// Checks a leader's high watermark. This is called before the model applies the event.
    pub(super) fn check_high_watermark_rises(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        epoch: LeaderEpoch,
        from: Offset,
        to: Offset,
    ) {
        self.latest.judged += 1;
        let known = partition.replica(event.node);
        let known = known
            .filter(|replica| replica.current_role() == ReplicaRole::Leader && replica.stored.leader_epoch == epoch);
        let before = known.map_or(from, |replica| replica.current_high_watermark().max(from));
        if to < before {
            self.latest.record_violation(|| {
                Violation::of(HIGH_WATERMARK)
                    .with("leader", format!("{partition} at {}, epoch {epoch}", event.host))
                    .with("high watermark", format!("{} -> {}", before.0, to.0))
                    .at(event)
            });
        }
    }
}
