//! What C-READ-HW reads in the events: consumers get only records below the high watermark.
//!
//! The response to a fetch ends below the high watermark that the replica named, its process really had that high
//! watermark, and some leader had one at least as high; the response contains the committed batches.

use std::ops::Range;

use check::Violation;
use check::lost::reason;
use protocol::{Offset, TopicPartition};

use crate::damage::DAMAGED;
use crate::event::Stamped;
use crate::ledger::{Contradiction, Ledger};
use crate::replication::memory::{Memory, committed, shown};

check::rules! {
    SERVED_ABOVE = "reads-below-high-watermark/served-above", "a consumer was given records above the high watermark of who served it", tags: [DataLoss];
    UNCOMMITTED = "reads-below-high-watermark/uncommitted", "a consumer got records that no leader has committed", tags: [DataLoss];
    OTHER_RECORDS = "reads-below-high-watermark/other-records", "a consumer got other records than those that were committed", tags: [DataLoss];
}

impl Memory {
    /// Judges a fetch: a consumer got the batches with these offsets while the high watermark was this one.
    pub(super) fn served(
        &mut self,
        ledger: &Ledger,
        event: &Stamped,
        partition: &TopicPartition,
        Range { start: from, end: to }: Range<Offset>,
        high_watermark: Offset,
    ) {
        self.readable.judged += 1;
        let Some(replica) = ledger.shadow.replica(partition, event.node) else { return };
        let known = ledger.logs.get(partition);
        let readable_end = known.map_or(Offset::ZERO, |known| known.readable_end.0);
        let fetch = || format!("{partition} offsets {} to {} from {}", from.0, to.0 - 1, event.host);
        let own = high_watermark.min(replica.peak);
        if to > own {
            return self.readable.breach(|| {
                Violation::of(SERVED_ABOVE).with("fetch", fetch()).with("high watermark", own.0.to_string()).at(event)
            });
        }
        if to > readable_end {
            return self.readable.breach_unless(replica.is_damaged().then_some(DAMAGED), || {
                Violation::of(UNCOMMITTED)
                    .with("fetch", fetch())
                    .with("committed", format!("below {}", readable_end.0))
                    .at(event)
            });
        }
        let Some(known) = known else { return };
        if let Some(Contradiction { base, mark, held }) = known.contradicts(replica, from..to) {
            self.readable.breach_unless(known.replaced(replica.last_epoch(), base).map(reason), || {
                Violation::of(OTHER_RECORDS)
                    .with("fetch", fetch())
                    .with("committed", committed(base, mark))
                    .with("given", shown(held))
                    .at(event)
            });
        }
    }
}
