//! Appends the records that a leader sent.

use protocol::batch::{AnyBatch, AnyBatches};
use protocol::{Chunks, ErrorCode, Offset};
use replication::{Event, FetchPosition, Fetched};

use super::state::HostedPartition;
use super::waiting::Incoming;
use crate::shard::context::Context;

impl HostedPartition {
    /// The position of the next fetch. There is none while a new log start is being written to the checkpoint, because
    /// the next Fetch reports it, nor while appends must wait for the cleaner's checkpoint.
    pub fn fetch_position(&self) -> Option<FetchPosition> {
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

        // A batch of a later epoch is left for the next fetch. No CRC covers the epoch, so it may be corrupt, and
        // fetching again at once would then never end.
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

        let end = fetched.batches.last().map_or(fetched.offset, |batch| batch.last.plus(1));
        self.lags = fetched.diverging.is_none() && end < fetched.high_watermark;
        self.leader_high_watermark = Some(fetched.high_watermark);
        // Only committed records are compacted.
        let may_have_gaps = self.log.config().compacted && fetched.offset < fetched.high_watermark;
        let gaps_end = if may_have_gaps { end_of_gaps(fetched.offset, &records) } else { Offset::ZERO };
        let incoming = Incoming::Copied(records, fetched.leader_epoch);
        self.run_with(ctx, Event::Fetched(fetched), incoming);
        // The leader may have dropped markers or tombstones there.
        self.machine.note_dropped_below(gaps_end);
        self.append_error.take()
    }
}

/// The offset behind the last one from `from` on for which these batches may have no record; 0 if there is none.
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
    fn gaps_lie_between_batches_and_within_them() {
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
