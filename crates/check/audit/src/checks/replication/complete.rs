//! C-LEADERCOMP: an elected leader has everything that was committed.

use check::Violation;
use check::lost::reason;
use protocol::{LeaderEpoch, Offset};

use crate::checks::replication::checker::{Replication, committed, shown};
use crate::event::Stamped;
use crate::model::partition::Partition;
use crate::model::partition::committed::Contradiction;
use crate::model::partition::data_loss::Elected;

check::rules! {
    LACKS_RECORDS = "leader-complete/lacks-records", "a new leader is missing committed records",
        tags: [Critical, DataLoss];
    OTHER_RECORDS = "leader-complete/other-records", "a new leader's log differs from the committed records",
        tags: [Critical, DataLoss];
}

impl Replication {
    /// C-LEADERCOMP: a new leader has everything that was committed or acknowledged before.
    pub(super) fn check_new_leader(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        epoch: LeaderEpoch,
        end: Offset,
        elected: &Elected,
    ) {
        let Some(replica) = partition.replica(event.node) else { return };
        let known = &partition.committed;
        // An election that lost offsets is counted as exempted, though its leader must have those below them.
        let required_end = elected.required_end;
        match &elected.loss {
            Some(loss) if !loss.offsets.is_empty() => self.complete.exempt(1, reason(loss)),
            _ => self.complete.judged += u64::from(required_end > Offset::ZERO),
        }
        let missing = known.contradicts(replica, ..required_end);
        if end < required_end {
            self.complete.record_violation(|| {
                Violation::of(LACKS_RECORDS)
                    .with("election", format!("{partition}: {} leads epoch {epoch}", event.host))
                    .with("missing", format!("offsets {} to {}", end.0, required_end.0 - 1))
                    .at(event)
            });
        } else if let Some(Contradiction { base, mark, held }) = missing {
            self.complete.record_violation(|| {
                Violation::of(OTHER_RECORDS)
                    .with("election", format!("{partition}: {} leads epoch {epoch}", event.host))
                    .with("committed", committed(base, mark))
                    .with("held", shown(held))
                    .at(event)
            });
        }
    }
}
