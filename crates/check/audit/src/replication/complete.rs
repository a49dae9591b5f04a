//! C-LEADERCOMP: an elected leader has everything that was committed.

use check::Violation;
use check::lost::reason;
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::event::Stamped;
use crate::ledger::{Contradiction, Elected, Ledger};
use crate::replication::memory::{Memory, committed, shown};

check::rules! {
    LACKS_RECORDS = "leader-complete/lacks-records", "a new leader lacks committed records", tags: [DataLoss];
    OTHER_RECORDS = "leader-complete/other-records", "a new leader holds other records than those committed", tags: [DataLoss];
}

impl Memory {
    /// C-LEADERCOMP: a new leader has everything that was committed or acknowledged before.
    pub(super) fn leader_is_complete(
        &mut self,
        ledger: &Ledger,
        event: &Stamped,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
        end: Offset,
        elected: &Elected,
    ) {
        let (Some(replica), Some(known)) = (ledger.shadow.replica(partition, event.node), ledger.logs.get(partition))
        else {
            return;
        };
        // An election that lost offsets is counted as excused, though its leader must have those below them.
        let owed = elected.owed;
        match &elected.loss {
            Some(loss) if !loss.offsets.is_empty() => self.complete.excuse(1, reason(loss)),
            _ => self.complete.judged += u64::from(owed > Offset::ZERO),
        }
        let missing = known.contradicts(replica, ..owed);
        if end < owed {
            self.complete.breach(|| {
                Violation::of(LACKS_RECORDS)
                    .with("election", format!("{partition}: {} leads epoch {epoch}", event.host))
                    .with("missing", format!("offsets {} to {}", end.0, owed.0 - 1))
                    .at(event)
            });
        } else if let Some(Contradiction { base, mark, held }) = missing {
            self.complete.breach(|| {
                Violation::of(OTHER_RECORDS)
                    .with("election", format!("{partition}: {} leads epoch {epoch}", event.host))
                    .with("committed", committed(base, mark))
                    .with("held", shown(held))
                    .at(event)
            });
        }
    }
}
