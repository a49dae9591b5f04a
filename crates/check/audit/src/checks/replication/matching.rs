//! C-LOGMATCH: two replicas agree on all offsets that both know to be committed, and equal offset and epoch always
//! mean equal bytes. Offsets that a replica has compacted are not compared.

use check::Violation;
use check::lost::reason;
use history::hosts::HostOf;
use protocol::Offset;

use crate::checks::replication::checker::{Replication, shown};
use crate::event::Stamped;
use crate::model::partition::Partition;
use crate::model::partition::committed::FirstAppend;
use crate::model::replica::stored::{Held, HeldBatch};

check::rules! {
    OTHER_BYTES = "log-matching/other-bytes",
        "two batches have the same offset and the same leader epoch but different bytes",
        tags: [Critical, DataLoss, Offsets];
    REPLICAS_DIFFER = "log-matching/replicas-differ", "two replicas' logs differ below both high watermarks",
        tags: [Critical, DataLoss];
}

impl Replication {
    /// Checks that equal offset and epoch mean equal bytes, on whichever replica and at any time.
    pub(super) fn check_same_bytes(&mut self, event: &Stamped, partition: &Partition, base: Offset, mark: HeldBatch) {
        let log = &partition.committed;
        if base < log.cleaned.0 {
            return;
        }
        let FirstAppend { node, last, crc, .. } = log.first_seen[&(base, mark.epoch)];
        if node == event.node && (last, crc) == (mark.last, mark.crc) {
            return;
        }
        self.matching.judged += 1;
        if (last, crc) != (mark.last, mark.crc) {
            self.matching.record_violation(|| {
                Violation::of(OTHER_BYTES)
                    .about_offsets([base])
                    .with("batch", format!("{partition} offset {} epoch {}", base.0, mark.epoch))
                    .with("first", format!("on {}: up to {}, crc {crc:08x}", HostOf(node.0), last.0))
                    .with("then", format!("on {}: up to {}, crc {:08x}", event.host, mark.last.0, mark.crc))
                    .at(event)
            });
        }
    }

    /// Checks that what a follower learns to be committed is what the leader committed.
    pub(super) fn check_follower_matches(&mut self, event: &Stamped, partition: &Partition, from: Offset, to: Offset) {
        let Some(replica) = partition.replica(event.node) else { return };
        let known = &partition.committed;
        let to = to.min(known.committed_end.0);
        let mut wrong = None;
        for (base, mark) in known.batches.range(from.min(to)..to) {
            if mark.last >= to {
                break;
            }
            self.matching.judged += 1;
            match replica.stored.held(*base) {
                Held::Batch(held) if held == *mark => {}
                Held::Unseen => {}
                held => {
                    wrong = Some((*base, *mark, held));
                    break;
                }
            }
        }
        if let Some((base, mark, held)) = wrong {
            let exemption = known.replaced(replica.stored.leader_epoch, base).map(reason);
            self.matching.violation_unless(exemption, || {
                Violation::of(REPLICAS_DIFFER)
                    .about_offsets([base])
                    .with("batch", format!("{partition} offset {}", base.0))
                    .with("committed", format!("up to {}, epoch {}, crc {:08x}", mark.last.0, mark.epoch, mark.crc))
                    .with("held", format!("{}: {}", event.host, shown(held)))
                    .at(event)
            });
        }
    }
}
