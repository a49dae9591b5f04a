//! C-LOGMATCH: two replicas agree on all offsets that both know to be committed, and two batches with the same offset
//! and leader epoch have the same bytes. Offsets that a replica has compacted are not compared.

use history::hosts::HostOf;
use history_checks::Violation;
use history_checks::data_loss::election_exemption;
use protocol::Offset;

use crate::checks::replication::checker::{ReplicationChecker, describe_held};
use crate::event::Stamped;
use crate::model::partition::Partition;
use crate::model::partition::committed::FirstAppend;
use crate::model::replica::stored::{HeldBatch, OffsetContent};

history_checks::rules! {
    OTHER_BYTES = "log-matching/other-bytes",
        "two batches have the same offset and the same leader epoch but different bytes",
        tags: [Critical, DataLoss, Offsets];
    REPLICAS_DIFFER = "log-matching/replicas-differ", "two replicas' logs differ below both high watermarks",
        tags: [Critical, DataLoss];
}

impl ReplicationChecker {
    /// Checks that an appended batch equals the first batch that any replica appended at this offset in this epoch.
    pub(super) fn check_same_bytes(&mut self, event: &Stamped, partition: &Partition, base: Offset, batch: HeldBatch) {
        let log = &partition.committed;
        if base < log.cleaned_below.0 {
            return;
        }
        let FirstAppend { node, last, crc, .. } = log.first_appends[&(base, batch.epoch)];
        if node == event.node && (last, crc) == (batch.last, batch.crc) {
            return;
        }

        self.log_matching.checked += 1;
        if (last, crc) != (batch.last, batch.crc) {
            self.log_matching.record_violation(|| {
                Violation::of(OTHER_BYTES)
                    .about_offsets([base])
                    .with("batch", format!("{partition} offset {} epoch {}", base.0, batch.epoch))
                    .with("first", format!("on {}: up to {}, crc {crc:08x}", HostOf(node.0), last.0))
                    .with("then", format!("on {}: up to {}, crc {:08x}", event.host, batch.last.0, batch.crc))
                    .at(event)
            });
        }
    }

    /// A follower's high watermark has moved from `from` to `to`. Checks that its batches in between are the committed
    /// ones.
    pub(super) fn check_follower_matches(&mut self, event: &Stamped, partition: &Partition, from: Offset, to: Offset) {
        let Some(replica) = partition.replica(event.node) else { return };
        let committed_log = &partition.committed;
        let to = to.min(committed_log.committed_end.0);
        let mut mismatch = None;
        for (base, batch) in committed_log.batches.range(from.min(to)..to) {
            if batch.last >= to {
                break;
            }
            self.log_matching.checked += 1;
            match replica.stored.content_at(*base) {
                OffsetContent::Batch(held) if committed_log.is_copy_of(held, *batch) => {}
                OffsetContent::Unseen => {}
                held => {
                    mismatch = Some((*base, *batch, held));
                    break;
                }
            }
        }

        if let Some((base, batch, held)) = mismatch {
            let exemption =
                committed_log.election_that_replaced(replica.stored.leader_epoch, base).map(election_exemption);
            self.log_matching.violation_unless(exemption, || {
                Violation::of(REPLICAS_DIFFER)
                    .about_offsets([base])
                    .with("batch", format!("{partition} offset {}", base.0))
                    .with("committed", format!("up to {}, epoch {}, crc {:08x}", batch.last.0, batch.epoch, batch.crc))
                    .with("held", format!("{}: {}", event.host, describe_held(held)))
                    .at(event)
            });
        }
    }
}
