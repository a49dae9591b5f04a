//! What C-HWMONO reads in the events: a leader's high watermark never goes back within its epoch.

use check::Violation;
use protocol::{LeaderEpoch, Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::event::Stamped;
use crate::ledger::Ledger;
use crate::replication::memory::Memory;

check::rules! {
    HIGH_WATERMARK = "latest-never-back/high-watermark", "a leader's high watermark went back within its epoch";
}

impl Memory {
    /// Judges a leader's high watermark. This is called before the shadow takes the event.
    pub(super) fn leader_never_back(
        &mut self,
        ledger: &Ledger,
        event: &Stamped,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
        from: Offset,
        to: Offset,
    ) {
        self.latest.judged += 1;
        let known = ledger.shadow.replica(partition, event.node);
        let known = known.filter(|replica| replica.role == ReplicaRole::Leader && replica.leader_epoch == epoch);
        let before = known.map_or(from, |replica| replica.high_watermark.max(from));
        if to < before {
            self.latest.breach(|| {
                Violation::of(HIGH_WATERMARK)
                    .with("leader", format!("{partition} at {}, epoch {epoch}", event.host))
                    .with("high watermark", format!("{} -> {}", before.0, to.0))
                    .at(event)
            });
        }
    }
}
