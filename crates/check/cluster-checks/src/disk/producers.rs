//! The state of idempotent producers (KIP-98), derived from the batches of a log.
//!
//! The state tells what a broker must know after it has opened the log, and what its producer snapshots must contain.
//! Deriving the state also finds batches with a sequence number that no leader may have accepted.

use std::fmt;
use std::sync::Arc;

use collections::SortedMap;
use protocol::{Chunks, Offset};
use runtime::observation::ProducerEnd;

use crate::defaults::OffsetOrZero;

/// The producer id, epoch and base sequence in a batch header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Numbered {
    /// The producer id; negative if the producer is not idempotent.
    pub id: i64,
    pub epoch: i16,
    /// The sequence number of the first record; negative in control batches.
    pub first: i32,
}

/// The last batch of a producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct LastBatch {
    epoch: i16,
    /// The sequence number of the batch's last record; -1 if a marker began this epoch and no record followed.
    sequence: i32,
    /// The batch's last offset.
    offset: Offset,
}

impl fmt::Display for LastBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {}, sequence {} at offset {}", self.epoch, self.sequence, self.offset)
    }
}

impl LastBatch {
    const fn is_before(&self, epoch: i16, sequence: i32) -> bool {
        self.epoch < epoch || self.epoch == epoch && is_at_or_after(self.sequence, sequence)
    }
}

/// Whether the sequence number `to` equals `from` or comes after it. Sequence numbers wrap around, so `to` must lie
/// within half of their range.
const fn is_at_or_after(from: i32, to: i32) -> bool {
    to.wrapping_sub(from) & i32::MAX < 1 << 30
}

/// The expirations of each producer id on any replica of a partition. Each is a pair of the last offset of the
/// producer's last batch, and the replica's log end offset at that time.
pub(crate) type Expiries = SortedMap<i64, Vec<(Offset, Offset)>>;

/// The last batch of each producer in a log, updated batch by batch.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Producers {
    last: SortedMap<i64, LastBatch>,
    /// Whether compaction may have removed batches. Compaction keeps the last batch of each producer, unless that batch
    /// was truncated later.
    compacted: bool,
    /// The offset from which compaction has removed no batch, if that is known.
    complete_from: Option<Offset>,
    /// Whether a coordinator writes the batches. Each of its batches has the base sequence 0.
    is_coordinator_log: bool,
    /// Whether any producer may have expired at any time. An expired producer may continue with any sequence number.
    any_may_expire: bool,
    /// The expirations that brokers have reported.
    expiries: Arc<Expiries>,
    /// The offset of each producer's last marker.
    markers: SortedMap<i64, Offset>,
    /// The offset after the last batch that was added.
    end: OffsetOrZero,
    /// The number of out-of-sequence batches that an expiration has exempted.
    pub(crate) exempted_batches: usize,
    /// Describes the first batch whose sequence number or epoch does not follow from its producer's previous batch.
    pub wrong: Option<String>,
    /// The last offset of that producer's previous batch.
    pub wrong_after: Option<Offset>,
}

impl Producers {
    /// Creates the empty state of a log that is `compacted` or not.
    pub fn of(compacted: bool) -> Self {
        Self { compacted, ..Self::default() }
    }

    /// Sets whether any producer may expire during the run.
    pub(crate) fn expiring(self, any_may_expire: bool) -> Self {
        Self { any_may_expire, ..self }
    }

    /// Sets whether a coordinator writes the log's batches.
    pub(crate) fn with_coordinator_log(self, is_coordinator_log: bool) -> Self {
        Self { is_coordinator_log, ..self }
    }

    /// Sets the expirations that brokers have reported.
    pub(crate) fn with_expiries(self, expiries: Arc<Expiries>) -> Self {
        Self { expiries, ..self }
    }

    /// Sets the offset from which compaction has removed no batch.
    pub(crate) fn compacted_below(self, complete_from: Option<Offset>) -> Self {
        Self { complete_from, ..self }
    }

    /// Whether a producer may have expired after its batch that ends at `offset`, and before the next batch of the log.
    pub(crate) fn has_expired(&self, id: i64, offset: Offset) -> bool {
        let mut expiries = self.expiries.get(&id).into_iter().flatten();
        self.any_may_expire || expiries.any(|(last, next)| offset < *next && *last < self.end.0)
    }

    /// Adds the next batch of the log, which has the offsets `base..=last`. An unknown producer may begin with any
    /// sequence number.
    pub fn take(&mut self, batch: Numbered, base: Offset, last: Offset) {
        self.end = OffsetOrZero(base);
        self.update_producer(batch, base, last);
        self.end = OffsetOrZero(last.plus(1));
    }

    fn update_producer(&mut self, Numbered { id, epoch, first }: Numbered, base: Offset, last: Offset) {
        if id < 0 {
            return;
        }
        if first < 0 {
            self.markers.insert(id, last);
            // A marker with a new epoch resets the producer's sequence number.
            if self.last.get(&id).is_none_or(|known| known.epoch < epoch) {
                self.last.insert(id, LastBatch { epoch, sequence: -1, offset: Offset::NONE });
            }
            return;
        }

        // The sequence number after 2147483647 is 0.
        let advance = |number: i32, records: i64| ((i64::from(number) + records) & i64::from(i32::MAX)) as i32;
        let next = LastBatch { epoch, sequence: advance(first, last.0 - base.0), offset: last };
        let Some(previous) = self.last.insert(id, next) else { return };

        let expected = if epoch == previous.epoch { advance(previous.sequence, 1) } else { 0 };
        let may_have_gap = self.compacted && self.complete_from.is_none_or(|from| previous.offset.plus(1) < from);
        let skips_removed_batches = may_have_gap && (epoch > previous.epoch || is_at_or_after(expected, first));
        // If only a marker of the producer was seen, its previous sequence number is unknown.
        let is_in_sequence = first == expected || previous.sequence < 0 || skips_removed_batches;
        if epoch >= previous.epoch && is_in_sequence {
            return;
        }

        if self.has_expired(id, previous.offset) {
            self.exempted_batches += 1;
        } else if self.wrong.is_none() {
            self.wrong_after = Some(previous.offset).filter(|offset| *offset != Offset::NONE);
            self.wrong = Some(format!(
                "offset {base} has sequence {first} in epoch {epoch} of producer {id}, after {} in epoch {}",
                previous.sequence, previous.epoch
            ));
        }
    }

    /// Whether an expiration explains why a broker has no `sequence` for a producer, or only the -1 of a marker. In a
    /// compacted log an expiration explains any `sequence`, because the producer's remaining batches may be in any
    /// order.
    fn may_have_expired(&self, id: i64, last: &LastBatch, sequence: Option<i32>) -> bool {
        self.has_expired(id, last.offset) && (self.compacted || sequence.is_none_or(|sequence| sequence < 0))
    }

    /// Whether the last batch or marker of a producer ends at the offset `at` or later. It can end later, because a
    /// process may die before it reports an append.
    pub fn ends(&self, id: i64, at: Offset) -> bool {
        if self.last.get(&id).is_some_and(|last| last.offset > at) {
            instrument::sometimes!("producer_append_unreported");
        }
        self.last.get(&id).is_some_and(|last| last.offset >= at) || self.markers.get(&id) >= Some(&at)
    }

    /// Compares the producers that a broker has loaded from this log (`known`) with the log's batches, and describes
    /// the first difference. If the log is `whole`, none of its segments was deleted, so the broker must not know any
    /// other producer.
    pub fn differ(&self, known: &[ProducerEnd], whole: bool) -> Option<String> {
        for (id, last) in &self.last {
            match known.iter().find(|known| known.id == *id) {
                Some(known) if (known.epoch, known.last_sequence) == (last.epoch, last.sequence) => {}
                // The log has only a marker of this epoch, so any sequence number is possible.
                Some(known) if last.sequence < 0 && known.epoch == last.epoch => {}
                // The broker knows a later batch, which may be missing from a compacted log.
                Some(known) if self.compacted && last.is_before(known.epoch, known.last_sequence) => {}
                known if self.may_have_expired(*id, last, known.map(|known| known.last_sequence)) => {}
                known => {
                    let known = known.map_or("nothing".to_owned(), |it| {
                        format!("epoch {}, sequence {}", it.epoch, it.last_sequence)
                    });
                    return Some(format!("producer {id}: the log has {last}, but the broker has {known}"));
                }
            }
        }

        let whole = whole && !self.compacted;
        let unexpected = known.iter().find(|known| whole && !self.last.contains_key(&known.id));
        unexpected.map(|unexpected| {
            format!(
                "the broker has producer {} in epoch {}, but the log has no batch from it",
                unexpected.id, unexpected.epoch
            )
        })
    }

    /// Compares a producer snapshot with the batches so far, and describes the first difference. A snapshot that is
    /// incomplete or fails its CRC is ignored.
    pub(crate) fn differ_from(&self, snapshot: &Chunks) -> Option<String> {
        let entries = parse_snapshot(&snapshot.to_vec())?;
        for (id, last) in &self.last {
            let entry = entries.get(id);
            let is_right = entry.is_some_and(|entry| self.is_valid_snapshot_entry(entry, last));
            if !is_right && !self.may_have_expired(*id, last, entry.map(|entry| entry.sequence)) {
                let entry = entry.map_or("nothing".to_owned(), ToString::to_string);
                return Some(format!("producer {id}: the log has {last}, but the snapshot has {entry}"));
            }
        }
        None
    }

    /// Whether a snapshot may have `entry` for a producer whose last batch in the log is `last`.
    fn is_valid_snapshot_entry(&self, entry: &LastBatch, last: &LastBatch) -> bool {
        let is_same_epoch = entry.epoch == last.epoch;
        let has_only_marker = last.sequence < 0 && is_same_epoch;
        // A coordinator's sequence numbers do not grow, so only the offsets order its batches.
        let is_later_offset = self.is_coordinator_log && is_same_epoch && entry.offset > last.offset;
        let is_later_batch = is_later_offset || last.is_before(entry.epoch, entry.sequence);
        entry == last || has_only_marker || self.compacted && is_later_batch
    }
}

const SNAPSHOT_ENTRY_SIZE: usize = 46;

/// Parses a producer snapshot. Returns `None` if the file is too short or fails its CRC.
///
/// ```text
/// file:  i16 version | u32 crc32c of the rest | i32 count | entries
/// entry: i64 producer id | i16 epoch | i32 last sequence | i64 last offset | i32 offset delta | i64 timestamp |
///        i32 coordinator epoch | i64 first offset of the open transaction
/// ```
fn parse_snapshot(bytes: &[u8]) -> Option<SortedMap<i64, LastBatch>> {
    let (_version, rest) = bytes.split_first_chunk::<2>()?;
    let (crc, rest) = rest.split_first_chunk()?;
    if u32::from_be_bytes(*crc) != crc32c::crc32c(rest) {
        return None;
    }

    let (_count, entries) = rest.split_first_chunk::<4>()?;
    let mut producers = SortedMap::new();
    for entry in entries.as_chunks::<SNAPSHOT_ENTRY_SIZE>().0 {
        let (id, entry) = entry.split_first_chunk()?;
        let (epoch, entry) = entry.split_first_chunk()?;
        let (sequence, entry) = entry.split_first_chunk()?;
        let last = LastBatch {
            epoch: i16::from_be_bytes(*epoch),
            sequence: i32::from_be_bytes(*sequence),
            offset: Offset(i64::from_be_bytes(*entry.first_chunk()?)),
        };
        producers.insert(i64::from_be_bytes(*id), last);
    }
    Some(producers)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The state after consecutive batches of producer 7, each given as (epoch, base sequence, number of records).
    fn state_after(batches: &[(i16, i32, i64)]) -> Producers {
        let mut producers = Producers::default();
        let mut base = 0;
        for (epoch, first, records) in batches {
            producers.take(Numbered { id: 7, epoch: *epoch, first: *first }, Offset(base), Offset(base + records - 1));
            base += records;
        }
        producers
    }

    #[test]
    fn a_sequence_must_be_consecutive_within_an_epoch_and_restart_at_zero_in_a_new_epoch() {
        assert_eq!(state_after(&[(0, 5, 3), (0, 8, 1), (1, 0, 2), (1, 2, 1)]).wrong, None);
        assert_eq!(state_after(&[(0, i32::MAX - 1, 3), (0, 1, 1)]).wrong, None, "the sequence wraps around");
        for (mistake, batches) in [
            ("a duplicate", [(0, 0, 2), (0, 0, 2)]),
            ("a gap", [(0, 0, 2), (0, 3, 1)]),
            ("a new epoch that does not restart at 0", [(0, 0, 2), (1, 2, 1)]),
            ("an older epoch", [(1, 0, 2), (0, 0, 1)]),
        ] {
            assert!(state_after(&batches).wrong.is_some(), "{mistake}");
        }
    }

    #[test]
    fn a_duplicate_sequence_is_exempt_only_if_its_producer_expired_between_the_two_batches() {
        // Producer 7 writes sequence 0 at the offsets 3 and 6. The producer `expired_id` expires when its last batch is
        // at `last` and the log ends at `next`.
        let write_twice = |expired_id, last, next| {
            let expiries = [(expired_id, vec![(Offset(last), Offset(next))])];
            let mut producers = Producers::default().with_expiries(Arc::new(expiries.into()));
            let batch = Numbered { id: 7, epoch: 0, first: 0 };
            producers.take(batch, Offset(3), Offset(3));
            let broker_must_know_producer = producers.differ(&[], true).is_some();
            producers.take(batch, Offset(6), Offset(6));
            (producers.wrong.is_some(), broker_must_know_producer, producers.exempted_batches)
        };
        let exempt = (false, false, 1);
        let violation = (true, true, 0);
        assert_eq!(write_twice(7, 3, 5), exempt);
        assert_eq!(write_twice(8, 3, 5), violation, "another producer expired");
        assert_eq!(write_twice(7, 1, 3), violation, "the producer expired before the first batch");
        assert_eq!(write_twice(7, 6, 9), violation, "the producer expired after the second batch");
    }

    #[test]
    fn a_producer_with_a_final_marker_ends_after_its_records_but_not_after_the_marker() {
        // Three records at the offsets 0 to 2, and a marker at offset 3.
        let producers = state_after(&[(0, 0, 3), (1, -1, 1)]);
        assert!(producers.ends(7, Offset(2)) && !producers.ends(7, Offset(4)));
    }

    #[test]
    fn in_a_compacted_log_sequences_may_have_gaps_but_no_duplicates() {
        // Each batch has one record, and is given as (epoch, sequence).
        let compacted_state = |batches: &[(i16, i32)]| {
            let mut producers = Producers { compacted: true, ..Producers::default() };
            for (base, (epoch, first)) in (0..).zip(batches) {
                producers.take(Numbered { id: 7, epoch: *epoch, first: *first }, Offset(base), Offset(base));
            }
            producers
        };
        assert_eq!(compacted_state(&[(0, 5), (0, 9), (1, 3)]).wrong, None);
        assert!(compacted_state(&[(0, 5), (0, 5)]).wrong.is_some());

        let known = |last_sequence| [ProducerEnd { id: 7, epoch: 0, last_sequence }];
        let producers = compacted_state(&[(0, 5)]);
        assert_eq!(producers.differ(&known(8), true), None, "the batch with sequence 8 was truncated");
        assert!(producers.differ(&known(4), true).is_some() && producers.differ(&[], true).is_some());
    }

    #[test]
    fn a_broker_must_know_the_last_sequences_and_may_know_other_producers_only_after_a_deletion() {
        // The last sequence of producer 7 is 4.
        let producers = state_after(&[(0, 0, 3), (0, 3, 2)]);
        let known = |id, last_sequence| ProducerEnd { id, epoch: 0, last_sequence };
        assert_eq!(producers.differ(&[known(7, 4)], true), None);
        assert_eq!(producers.differ(&[known(7, 4), known(8, 1)], false), None);
        for (known, whole) in [(vec![], false), (vec![known(7, 2)], false), (vec![known(7, 4), known(8, 1)], true)] {
            assert!(producers.differ(&known, whole).is_some(), "{known:?}");
        }
    }

    #[test]
    fn a_producer_snapshot_must_have_the_last_batch_unless_it_is_torn_or_the_log_is_compacted() {
        // The last record of producer 7 has sequence 4 and offset 4.
        let producers = state_after(&[(0, 0, 3), (0, 3, 2)]);
        let snapshot = |sequence: i32, offset: i64| {
            let mut entry =
                [&7i64.to_be_bytes()[..], &0i16.to_be_bytes(), &sequence.to_be_bytes(), &offset.to_be_bytes()].concat();
            entry.resize(SNAPSHOT_ENTRY_SIZE, 0);
            let rest = [&1i32.to_be_bytes()[..], &entry].concat();
            [&1i16.to_be_bytes()[..], &crc32c::crc32c(&rest).to_be_bytes(), &rest].concat()
        };
        assert_eq!(producers.differ_from(&snapshot(4, 4).into()), None);
        assert!(producers.differ_from(&snapshot(2, 2).into()).is_some());
        assert_eq!(producers.differ_from(&snapshot(2, 2)[..40].to_vec().into()), None, "a torn file is ignored");

        let compacted = |is_coordinator_log| Producers { compacted: true, is_coordinator_log, ..producers.clone() };
        assert_eq!(compacted(true).differ_from(&snapshot(0, 9).into()), None, "the batch at 9 was compacted");
        assert!(compacted(true).differ_from(&snapshot(0, 2).into()).is_some());
        assert!(compacted(false).differ_from(&snapshot(0, 9).into()).is_some());
    }
}
