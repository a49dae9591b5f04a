//! The follower's side of replication: where to fetch next, and appending the fetched records.

use protocol::batch::{AnyBatch, AnyBatches};
use protocol::{Chunks, ErrorCode, Offset};
use replication::{Event, FetchPosition, Fetched};

use super::state::HostedPartition;
use super::waiting::Incoming;
use crate::shard::context::Context;

impl HostedPartition {
    /// The position of the next fetch, or `None` if the follower must not fetch now. It pauses while a new log start
    /// offset is being checkpointed, because the next Fetch reports that offset to the leader. It also pauses while
    /// appends wait for the cleaner's checkpoint.
    pub(crate) fn fetch_position(&self) -> Option<FetchPosition> {
        let stored = self.start.stored;
        let position = self.view.fetch?;
        if self.start.requested != stored || self.cleaning.waits_for_checkpoint() {
            return None;
        }
        Some(FetchPosition { log_start_offset: position.log_start_offset.min(stored), ..position })
    }

    /// Appends the records that the leader sent. Returns the error if the log refused them.
    pub fn append_fetched(&mut self, ctx: &mut Context, fetched: Fetched, records: Chunks) -> Option<ErrorCode> {
        self.traffic.replication_bytes_in += records.len() as u64;
        self.append_error = None;

        // A batch from a later epoch than the follower knows is left for a later fetch. The error makes the fetcher
        // back off: the CRC does not cover the epoch, so it may be corrupt, and immediate retries would then never end.
        if let Some(first) = fetched.batches.first()
            && first.leader_epoch > fetched.leader_epoch
        {
            instrument::sometimes!("follower_backs_off_from_later_epoch");
            tracing::warn!(
                partition = %self.name, offset = %first.base, epoch = %first.leader_epoch,
                "append refused: the batch has an unknown leader epoch; if this repeats, the leader's log is corrupt"
            );
            return Some(ErrorCode::UnknownLeaderEpoch);
        }

        self.report_large_batches(&records);
        let end = fetched.batches.last().map_or(fetched.offset, |batch| batch.last.plus(1));
        self.is_lagging = fetched.diverging.is_none() && end < fetched.high_watermark;
        self.leader_high_watermark = Some(fetched.high_watermark);

        // Only committed records are compacted, so there are no gaps above the high watermark.
        let may_have_gaps = self.log.config().compacted && fetched.offset < fetched.high_watermark;
        let gaps_end = if may_have_gaps { end_of_gaps(fetched.offset, &records) } else { Offset::ZERO };
        let incoming = Incoming::Copied(records, fetched.leader_epoch);
        self.run_with_records(ctx, Event::Fetched(fetched), incoming);
        // The leader's cleaner may have removed markers or tombstones in those gaps.
        self.machine.note_dropped_below(gaps_end);
        self.append_error.take()
    }
}

/// The end of the last gap in the offsets of `records`, which were fetched from the offset `from`; 0 if there is no
/// gap. A batch with fewer records than offsets counts as a gap up to its end.
fn end_of_gaps(from: Offset, records: &Chunks) -> Offset {
    let mut end = Offset::ZERO;
    let mut next = from;
    for batch in AnyBatches::new(records.clone()) {
        let Ok(AnyBatch::Now(batch)) = batch else { continue };
        let header = &batch.header;
        if header.count <= header.last_offset_delta {
            end = header.last_offset().plus(1);
        } else if header.base_offset > next {
            end = header.base_offset;
        }
        next = header.last_offset().plus(1);
    }
    end
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, Codec};
    use protocol::{LeaderEpoch, Timestamp};

    use super::*;

    #[test]
    fn end_of_gaps_finds_the_last_gap_between_or_within_batches() {
        // Each batch is given by its first and last offset, and has one record.
        let end = |batches: &[(i64, i64)]| {
            let mut records = Chunks::new();
            for (base, last) in batches {
                let delta = i32::try_from(last - base).unwrap();
                let mut batch =
                    BatchBuilder::new(Codec::None).at(Offset(*base), LeaderEpoch(0)).last_offset_delta(delta);
                batch.append_at(0, Timestamp(1), None, None, &[]);
                records.append(batch.build().unwrap().bytes);
            }
            end_of_gaps(Offset(4), &records).0
        };
        assert_eq!(end(&[(4, 4), (5, 5)]), 0);
        assert_eq!(end(&[(5, 5), (6, 6)]), 5);
        assert_eq!(end(&[(4, 4), (7, 7), (8, 8)]), 7);
        assert_eq!(end(&[(4, 6), (7, 7)]), 7);
    }
}
