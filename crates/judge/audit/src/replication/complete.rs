//! C-LEADERCOMP: an elected leader has everything that was committed.

use std::ops::Bound::{Excluded, Unbounded};

use check::Violation;
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::event::Stamped;
use crate::replication::memory::{Contradiction, Memory, committed, shown};

impl Memory {
    /// C-LEADERCOMP: a new leader has everything that was committed or acknowledged before.
    pub(super) fn leader_is_complete(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
        end: Offset,
    ) {
        let (Some(replica), Some(known)) = (self.shadow.replica(partition, event.node), self.partitions.get(partition))
        else {
            return;
        };
        let all = known.committed_end.max(known.acknowledged_end).0;
        // A node that was cut off may report late that it leads an epoch that is over. It need not have what later
        // leaders committed.
        let later = known.led.range((Excluded(epoch), Unbounded));
        let owed = if later.map(|(_, (_, end))| *end).max().is_some_and(|end| end > Offset::NONE) {
            let own = known.led.range(..=epoch).map(|(_, (_, end))| *end).max();
            own.unwrap_or(Offset::ZERO).max(Offset::ZERO).min(all)
        } else {
            all
        };
        let owed = known.losses_after(epoch).fold(owed, |owed, election| owed.min(election.offsets.start));
        if owed == Offset::ZERO {
            return;
        }
        // An election that lost offsets is counted as excused, though its leader must have those below them.
        let is_excused =
            known.facts.elections.last().is_some_and(|it| it.leader_epoch == epoch && !it.offsets.is_empty());
        self.complete.judged += u64::from(!is_excused);
        let missing = known.contradicts(replica, ..owed);
        if end < owed {
            self.complete.breach(|| {
                Violation::new("a new leader lacks committed records")
                    .with("election", format!("{partition}: {} leads epoch {epoch}", event.host))
                    .with("missing", format!("offsets {} to {}", end.0, owed.0 - 1))
                    .at(event)
            });
        } else if let Some(Contradiction { base, mark, held }) = missing {
            self.complete.breach(|| {
                Violation::new("a new leader holds other records than those committed")
                    .with("election", format!("{partition}: {} leads epoch {epoch}", event.host))
                    .with("committed", committed(base, mark))
                    .with("held", shown(held))
                    .at(event)
            });
        }
    }
}
