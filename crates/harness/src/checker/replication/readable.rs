//! C-READ-HW: consumers get only records below the high watermark, and a record that was read once stays.
//!
//! White-box: the answer to a fetch ends below the high watermark that the replica named, its process really had that
//! high watermark, and some leader had one at least as high; the answer contains the committed batches. Black-box: a
//! record that a consumer has read is still there at the end.

use std::ops::Range;

use protocol::{Offset, TopicPartition};

use crate::checker::judgement::Violation;
use crate::checker::lost::legally_lost;
use crate::checker::replication::memory::{Memory, committed, shown};
use crate::checker::run_end::RunEnd;
use crate::event::{Stamped, grouped};

impl Memory {
    /// Judges a fetch: a consumer got the batches with these offsets while the high watermark was this one.
    pub(super) fn served(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        Range { start: from, end: to }: Range<Offset>,
        high_watermark: Offset,
    ) {
        self.readable.judged += 1;
        let Some(replica) = self.shadow.replica(partition, event.node) else { return };
        let known = self.partitions.get(partition);
        let readable_end = known.map_or(Offset::ZERO, |known| known.readable_end.0);
        let fetch = || format!("{partition} offsets {} to {} from {}", grouped(from.0), grouped(to.0 - 1), event.host);
        let own = high_watermark.min(replica.peak);
        if to > own {
            return self.readable.breach(|| {
                Violation::new("a consumer was given records above the high watermark of who served it")
                    .with("fetch", fetch())
                    .with("high watermark", grouped(own.0))
                    .at(event)
            });
        }
        // What the replica found on its disk when it started is not judged.
        let unwatched = known.and_then(|known| known.unwatched);
        let is_watched = || replica.batches(readable_end, to).all(|(_, batch)| Some(batch.epoch) != unwatched);
        if to > readable_end && !replica.unreconciled && is_watched() {
            return self.readable.breach(|| {
                Violation::new("a consumer got records that no leader has committed")
                    .with("fetch", fetch())
                    .with("committed", format!("below {}", grouped(readable_end.0)))
                    .at(event)
            });
        }
        let Some(known) = known else { return };
        if let Some((base, mark, held)) = known.contradicts(replica, from..to) {
            self.readable.breach(|| {
                Violation::new("a consumer got other records than those that were committed")
                    .with("fetch", fetch())
                    .with("committed", committed(base, mark))
                    .with("given", shown(held))
                    .at(event)
            });
        }
    }

    /// Checks that every record that a consumer has read is in the log at the end, unless the log starts behind it.
    /// Reads during the read-back do not count: a request that was given up may still arrive behind it.
    /// (C-OFF judges whether it is the same record.)
    pub(super) fn judge_vanished(&mut self, run: &RunEnd) {
        let history = &run.history;
        let ends: Vec<Option<Offset>> = history
            .partitions
            .iter()
            .map(|partition| run.read_back.partitions.get(partition))
            .map(|read| read.filter(|read| read.incomplete.is_none()).map(|read| read.end))
            .collect();
        let read_back_ns = run.read_back.began_ns.unwrap_or(u64::MAX);
        for read in history.reads.iter().filter(|read| read.at_ns <= read_back_ns) {
            let Some(end) = ends[read.partition as usize] else { continue };
            self.readable.judged += 1;
            let partition = history.partition_of(read);
            if read.offset >= end && !legally_lost(run, partition, read.offset, history.sent_ns(read.value)) {
                self.readable.breach(|| {
                    let client = history.client(read.load, read.client);
                    let mut violation = Violation::new("a record that a consumer has read is gone")
                        .with("record", format!("{partition} offset {}", grouped(read.offset.0)))
                        .with("read", format!("by {client} at {:.3}s", read.at_ns as f64 / 1e9))
                        .with("missing", format!("from the final read-back, which ends at {}", grouped(end.0)));
                    violation.partition = Some(partition.clone());
                    violation.at_ns = Some(read.at_ns);
                    violation
                });
            }
        }
    }
}
