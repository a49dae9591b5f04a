//! What C-READ-HW reads in the events: consumers get only records below the high watermark.
//!
//! The response to a fetch ends below the high watermark that the replica named, its process really had that high
//! watermark, and some leader had one at least as high; the response contains the committed batches.

use std::ops::Range;

use check::Violation;
use check::lost::reason;
use protocol::Offset;

use crate::checks::replication::checker::{Replication, committed, shown};
use crate::event::Stamped;
use crate::model::partition::Partition;
use crate::model::partition::committed::Contradiction;

check::rules! {
    SERVED_ABOVE = "reads-below-high-watermark/served-above",
        "a replica served a consumer records above its high watermark", tags: [ClientHarm, DataLoss];
    UNCOMMITTED = "reads-below-high-watermark/uncommitted", "a consumer received records that no leader had committed",
        tags: [ClientHarm, DataLoss];
    OTHER_RECORDS = "reads-below-high-watermark/other-records",
        "a consumer received records that differ from the committed records", tags: [ClientHarm, DataLoss];
}

impl Replication {
    /// Checks a fetch: a consumer got the batches with these offsets while the high watermark was this one.
    pub(super) fn check_fetch(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        Range { start: from, end: to }: Range<Offset>,
        high_watermark: Offset,
    ) {
        self.readable.judged += 1;
        let Some(replica) = partition.replica(event.node) else { return };
        let known = &partition.committed;
        let readable_end = known.readable_end.0;
        let fetch = || format!("{partition} offsets {} to {} from {}", from.0, to.0 - 1, event.host);
        let own = high_watermark.min(replica.process_peak);
        if to > own {
            return self.readable.record_violation(|| {
                Violation::of(SERVED_ABOVE).with("fetch", fetch()).with("high watermark", own.0.to_string()).at(event)
            });
        }
        if to > readable_end {
            return self.readable.record_violation(|| {
                Violation::of(UNCOMMITTED)
                    .with("fetch", fetch())
                    .with("committed", format!("below {}", readable_end.0))
                    .at(event)
            });
        }
        if let Some(Contradiction { base, mark, held }) = known.contradicts(replica, from..to) {
            self.readable.violation_unless(known.replaced(replica.stored.last_epoch(), base).map(reason), || {
                Violation::of(OTHER_RECORDS)
                    .with("fetch", fetch())
                    .with("committed", committed(base, mark))
                    .with("given", shown(held))
                    .at(event)
            });
        }
    }
}
