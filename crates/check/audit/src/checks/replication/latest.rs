//! What C-HWMONO reads in the events: a leader's high watermark never goes back within its epoch.

use check::Violation;
use protocol::{LeaderEpoch, Offset};
use runtime::observation::ReplicaRole;

use crate::checks::replication::checker::Replication;
use crate::event::Stamped;
use crate::model::partition::Partition;

check::rules! {
    HIGH_WATERMARK = "latest-never-back/high-watermark", "a leader's high watermark decreased within one leader epoch";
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
