//! Rebuilds the committed metadata log from the responses to the quorum's fetches. This is a pure state machine.

use collections::SortedMap;
use metadata::{Changed, Image};
use protocol::batch::{Batch, Batches};
use protocol::{Chunks, LeaderEpoch, MetadataRecord, Offset};

/// The end of a log: the offset after its last record, and the epoch of that record. By Raft's rules, two logs with the
/// same end are equal.
pub(super) type LogEnd = (Offset, LeaderEpoch);

/// A batch that a leader has sent, and that may never be committed.
struct SentBatch {
    batch: Batch,
    /// The end of the leader's log before it.
    previous: LogEnd,
}

/// A committed batch was never sent, for example because a snapshot replaced it, or has a record that is unknown here.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Gap;

pub(super) struct MetadataLog {
    sent: SortedMap<LogEnd, SentBatch>,
    image: Image,
    /// The offset after the last batch in the image.
    applied: Offset,
}

impl Default for MetadataLog {
    fn default() -> Self {
        Self { sent: SortedMap::new(), image: Image::new(), applied: Offset::ZERO }
    }
}

impl MetadataLog {
    /// A leader whose log contains `asked` has sent these records after it. Returns the newly committed changes.
    pub fn add(&mut self, asked: LogEnd, records: Chunks, high_watermark: Offset) -> Result<Vec<Changed>, Gap> {
        let mut end = asked;
        for batch in Batches::new(records).map_while(Result::ok) {
            let next = (batch.header.next_offset(), batch.header.leader_epoch);
            if batch.header.base_offset == end.0 && next.0 > self.applied {
                self.sent.insert(next, SentBatch { batch, previous: end });
            }
            end = next;
        }

        // The leader's log is found from its end, because other leaders may have sent other batches for its offsets.
        let mut committed = Vec::new();
        while end.0 > self.applied && high_watermark > self.applied {
            let sent = self.sent.get(&end).ok_or(Gap)?;
            if end.0 <= high_watermark {
                committed.push(sent.batch.clone());
            }
            end = sent.previous;
        }

        let mut changes = Vec::new();
        for batch in committed.iter().rev() {
            changes.extend(self.apply(batch)?);
        }
        self.sent.retain(|(end, _), _| *end > self.applied);
        Ok(changes)
    }

    fn apply(&mut self, batch: &Batch) -> Result<Vec<Changed>, Gap> {
        self.applied = batch.header.next_offset();
        if batch.header.is_control() {
            return Ok(Vec::new());
        }

        let mut records = Vec::new();
        for record in batch.records().map_err(|_| Gap)? {
            let value = record.ok().and_then(|record| record.value).ok_or(Gap)?;
            records.push(MetadataRecord::decode_framed(value).map_err(|_| Gap)?.0);
        }
        let (image, delta) = self.image.apply(batch.header.base_offset, batch.header.leader_epoch, &records);
        self.image = image;
        Ok(delta.changes)
    }
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, Codec};
    use protocol::messages::TopicRecord;
    use protocol::{Timestamp, Uuid};

    use super::*;

    /// A batch that creates the topic with this name.
    fn batch(offset: i64, epoch: i32, name: &'static str) -> Chunks {
        let topic_id = Uuid::from_halves(9, name.len() as u64);
        let record = MetadataRecord::Topic(TopicRecord { name: name.into(), topic_id, ..Default::default() });
        let mut builder = BatchBuilder::new(Codec::None).at(Offset(offset), LeaderEpoch(epoch));
        builder.append_borrowed(Timestamp(0), None, &record.encode_framed(0).unwrap());
        builder.build().unwrap().bytes
    }

    fn add(log: &mut MetadataLog, asked: (i64, i32), records: Chunks, high_watermark: i64) -> Vec<String> {
        log.add((Offset(asked.0), LeaderEpoch(asked.1)), records, Offset(high_watermark)).unwrap();
        log.image.topics().map(|topic| topic.name.to_string()).collect()
    }

    #[test]
    fn only_the_batches_of_the_committing_leader_count() {
        let mut log = MetadataLog::default();
        assert!(add(&mut log, (0, 0), batch(0, 1, "kept"), 0).is_empty());
        assert!(add(&mut log, (0, 0), batch(0, 2, "overwritten"), 0).is_empty());
        assert_eq!(add(&mut log, (1, 1), batch(1, 3, "later"), 1), ["kept"]);
        assert_eq!(add(&mut log, (2, 3), Chunks::new(), 2), ["kept", "later"]);
        assert_eq!(log.add((Offset(9), LeaderEpoch(3)), Chunks::new(), Offset(9)), Err(Gap));
    }
}
