//! The last batches of idempotent producers (KIP-98), derived from the batches of a log.
//!
//! They say what a broker must know after it has opened the log, what its snapshots must contain, and which batches
//! no leader can have appended.

use std::fmt;
use std::sync::Arc;

use collections::SortedMap;
use protocol::{Chunks, Offset};
use runtime::observation::ProducerEnd;

use crate::known::Offset0;

/// What a batch header says about the producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Numbered {
    /// Negative if there is no producer.
    pub id: i64,
    pub epoch: i16,
    /// The sequence number of the first record; negative in control batches.
    pub first: i32,
}

/// The last batch of a producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Last {
    epoch: i16,
    sequence: i32,
    offset: Offset,
}

impl fmt::Display for Last {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {}, sequence {} at offset {}", self.epoch, self.sequence, self.offset)
    }
}

impl Last {
    const fn is_before(&self, epoch: i16, sequence: i32) -> bool {
        self.epoch < epoch || self.epoch == epoch && is_ahead(self.sequence, sequence)
    }
}

/// Whether a sequence number follows another one, perhaps with some between them.
const fn is_ahead(from: i32, to: i32) -> bool {
    to.wrapping_sub(from) & i32::MAX < 1 << 30
}

/// For each producer that a replica of a partition has let expire: the last offset of its last batch then, and the end
/// of that replica's log.
pub(crate) type Expiries = SortedMap<i64, Vec<(Offset, Offset)>>;

/// How far each producer has written.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Producers {
    last: SortedMap<i64, Last>,
    /// Whether batches may be missing. The last one of each producer is there, unless it was cut.
    compacted: bool,
    /// The offset from which none is missing, if that is known.
    whole_from: Option<Offset>,
    /// Whether a coordinator writes the batches, each of which then begins with the number 0.
    unnumbered: bool,
    /// Whether any producer may have expired at any time. A producer that has expired may go on with any number.
    expire: bool,
    /// The expiries that were seen.
    expiries: Arc<Expiries>,
    /// The offset of each producer's last marker.
    markers: SortedMap<i64, Offset>,
    /// The end of the last batch.
    end: Offset0,
    /// How many batches an expiry has exempted.
    pub(crate) excused: usize,
    /// The first batch that does not follow its producer's batch before.
    pub wrong: Option<String>,
    /// Where the batch before that one ends.
    pub wrong_after: Option<Offset>,
}

impl Producers {
    /// No producer, of a log that is `compacted` or not.
    pub fn of(compacted: bool) -> Self {
        Self { compacted, ..Self::default() }
    }

    /// The same, for brokers whose producers `expire` within a run or not.
    pub fn expiring(self, expire: bool) -> Self {
        Self { expire, ..self }
    }

    /// The same, for a log whose batches a coordinator writes.
    pub(crate) fn of_coordinator(self, unnumbered: bool) -> Self {
        Self { unnumbered, ..self }
    }

    /// The same, for brokers on which exactly these producers have expired.
    pub(crate) fn after(self, expiries: Arc<Expiries>) -> Self {
        Self { expiries, ..self }
    }

    /// The same, for a log that lacks batches only below this offset.
    pub(crate) fn compacted_below(self, whole_from: Option<Offset>) -> Self {
        Self { whole_from, ..self }
    }

    /// Whether a producer has expired behind its batch that ends with `offset`, and before the next batch of the log.
    pub(crate) fn has_expired(&self, id: i64, offset: Offset) -> bool {
        let mut expiries = self.expiries.get(&id).into_iter().flatten();
        self.expire || expiries.any(|(last, next)| offset < *next && *last < self.end.0)
    }

    /// Takes the next batch. An unknown producer may begin with any number.
    pub fn take(&mut self, batch: Numbered, base: Offset, last: Offset) {
        self.end = Offset0(base);
        self.follow(batch, base, last);
        self.end = Offset0(last.plus(1));
    }

    fn follow(&mut self, Numbered { id, epoch, first }: Numbered, base: Offset, last: Offset) {
        if id < 0 {
            return;
        }
        if first < 0 {
            self.markers.insert(id, last);
            // A marker with a new epoch leaves no sequence number.
            if self.last.get(&id).is_none_or(|known| known.epoch < epoch) {
                self.last.insert(id, Last { epoch, sequence: -1, offset: Offset::NONE });
            }
            return;
        }
        // The number after 2147483647 is 0.
        let after = |number: i32, records: i64| ((i64::from(number) + records) & i64::from(i32::MAX)) as i32;
        let next = Last { epoch, sequence: after(first, last.0 - base.0), offset: last };
        let Some(before) = self.last.insert(id, next) else { return };
        let due = if epoch == before.epoch { after(before.sequence, 1) } else { 0 };
        let may_lack = self.compacted && self.whole_from.is_none_or(|from| before.offset.plus(1) < from);
        // A log that begins with a marker does not show the numbers before it.
        let follows = first == due || before.sequence < 0 || may_lack && (epoch > before.epoch || is_ahead(due, first));
        if epoch >= before.epoch && follows {
            return;
        }
        if self.has_expired(id, before.offset) {
            self.excused += 1;
        } else if self.wrong.is_none() {
            self.wrong_after = Some(before.offset).filter(|offset| *offset != Offset::NONE);
            self.wrong = Some(format!(
                "offset {base} has sequence {first} in epoch {epoch} of producer {id}, after {} in epoch {}",
                before.sequence, before.epoch
            ));
        }
    }

    /// Whether expiry explains what a broker knows of a producer: nothing, or a marker without a `sequence` before it.
    /// In a compacted log the batches of a producer that was forgotten are in no order.
    fn may_be_forgotten(&self, id: i64, last: &Last, sequence: Option<i32>) -> bool {
        self.has_expired(id, last.offset) && (self.compacted || sequence.is_none_or(|sequence| sequence < 0))
    }

    /// Whether the last batch or marker of a producer ends at this offset or later. A process may end before it
    /// reports an append.
    pub fn ends(&self, id: i64, at: Offset) -> bool {
        if self.last.get(&id).is_some_and(|last| last.offset > at) {
            instrument::sometimes!("producer_append_unreported");
        }
        self.last.get(&id).is_some_and(|last| last.offset >= at) || self.markers.get(&id) >= Some(&at)
    }

    /// Compares what a broker knows after opening this log with the batches. If the log is `whole`, nothing of it has
    /// been deleted, and the broker can know no other producers.
    pub fn differ(&self, known: &[ProducerEnd], whole: bool) -> Option<String> {
        for (id, last) in &self.last {
            match known.iter().find(|known| known.id == *id) {
                Some(known) if (known.epoch, known.last_sequence) == (last.epoch, last.sequence) => {}
                Some(known) if last.sequence < 0 && known.epoch == last.epoch => {}
                Some(known) if self.compacted && last.is_before(known.epoch, known.last_sequence) => {}
                known if self.may_be_forgotten(*id, last, known.map(|known| known.last_sequence)) => {}
                known => {
                    let known = known.map_or("nothing".to_owned(), |it| {
                        format!("epoch {}, sequence {}", it.epoch, it.last_sequence)
                    });
                    return Some(format!("producer {id}: the log has {last}, but the broker has {known}"));
                }
            }
        }
        let whole = whole && !self.compacted;
        let stranger = known.iter().find(|known| whole && !self.last.contains_key(&known.id));
        stranger.map(|stranger| {
            format!(
                "the broker has producer {} in epoch {}, but the log has no batch from it",
                stranger.id, stranger.epoch
            )
        })
    }

    /// What is wrong with a snapshot of the log up to here. A snapshot that is not whole does not count.
    ///
    /// ```text
    /// i16 version | u32 crc32c of the rest | i32 count | per producer: i64 id, i16 epoch, i32 last number,
    /// i64 its offset, i32 offset delta, i64 timestamp, i32 coordinator epoch, i64 start of its transaction
    /// ```
    pub fn differ_from(&self, snapshot: &Chunks) -> Option<String> {
        let bytes = snapshot.to_vec();
        let crc = bytes.get(2..6)?;
        if crc != crc32c::crc32c(&bytes[6..]).to_be_bytes() {
            return None;
        }
        let entries: SortedMap<i64, Last> = bytes
            .get(10..)?
            .chunks_exact(46)
            .map(|entry| {
                let long = |at: usize| i64::from_be_bytes(entry[at..at + 8].try_into().expect("eight bytes"));
                let sequence = i32::from_be_bytes(entry[10..14].try_into().expect("four bytes"));
                (long(0), Last { epoch: i16::from_be_bytes([entry[8], entry[9]]), sequence, offset: Offset(long(14)) })
            })
            .collect();
        let is_newer = |entry: &Last, last: &Last| {
            let is_behind = self.unnumbered && entry.epoch == last.epoch && entry.offset > last.offset;
            self.compacted && (is_behind || last.is_before(entry.epoch, entry.sequence))
                || last.sequence < 0 && entry.epoch == last.epoch
        };
        let is_right = |entry: &Last, last: &Last| entry == last || is_newer(entry, last);
        let remembered = self
            .last
            .iter()
            .filter(|(id, last)| !self.may_be_forgotten(**id, last, entries.get(id).map(|entry| entry.sequence)));
        let wrong =
            remembered.into_iter().find(|(id, last)| !entries.get(id).is_some_and(|entry| is_right(entry, last)));
        wrong.map(|(id, last)| {
            let entry = entries.get(id).map_or("nothing".to_owned(), ToString::to_string);
            format!("producer {id}: the log has {last}, but the snapshot has {entry}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fold(batches: &[(i16, i32, i64)]) -> Producers {
        let mut producers = Producers::default();
        let mut base = 0;
        for (epoch, first, records) in batches {
            producers.take(Numbered { id: 7, epoch: *epoch, first: *first }, Offset(base), Offset(base + records - 1));
            base += records;
        }
        producers
    }

    #[test]
    fn sequence_numbers_are_consecutive_within_an_epoch() {
        assert_eq!(fold(&[(0, 5, 3), (0, 8, 1), (1, 0, 2), (1, 2, 1)]).wrong, None);
        assert_eq!(fold(&[(0, i32::MAX - 1, 3), (0, 1, 1)]).wrong, None);
        for wrong in [[(0, 0, 2), (0, 0, 2)], [(0, 0, 2), (0, 3, 1)], [(0, 0, 2), (1, 2, 1)], [(1, 0, 2), (0, 0, 1)]] {
            assert!(fold(&wrong).wrong.is_some(), "{wrong:?}");
        }
    }

    #[test]
    fn only_an_expiry_between_two_batches_exempts_their_numbers() {
        let twice = |id, last, next| {
            let mut producers = Producers::default().after(Arc::new([(id, vec![(Offset(last), Offset(next))])].into()));
            let batch = Numbered { id: 7, epoch: 0, first: 0 };
            producers.take(batch, Offset(3), Offset(3));
            let is_required = producers.differ(&[], true).is_some();
            producers.take(batch, Offset(6), Offset(6));
            (producers.wrong.is_some(), is_required, producers.excused)
        };
        assert_eq!(twice(7, 3, 5), (false, false, 1));
        assert_eq!([twice(8, 3, 5), twice(7, 1, 3), twice(7, 6, 9)], [(true, true, 0); 3]);
    }

    #[test]
    fn a_marker_stands_only_for_the_batches_before_it() {
        let producers = fold(&[(0, 0, 3), (1, -1, 1)]);
        assert!(producers.ends(7, Offset(2)) && !producers.ends(7, Offset(4)));
    }

    #[test]
    fn compaction_removes_batches_between_others() {
        let numbers = |batches: &[(i16, i32)]| {
            let mut producers = Producers { compacted: true, ..Producers::default() };
            for (base, (epoch, first)) in (0..).zip(batches) {
                producers.take(Numbered { id: 7, epoch: *epoch, first: *first }, Offset(base), Offset(base));
            }
            producers
        };
        assert_eq!(numbers(&[(0, 5), (0, 9), (1, 3)]).wrong, None);
        assert!(numbers(&[(0, 5), (0, 5)]).wrong.is_some());
        let known = |last_sequence| [ProducerEnd { id: 7, epoch: 0, last_sequence }];
        let producers = numbers(&[(0, 5)]);
        assert_eq!(producers.differ(&known(8), true), None, "the batch with number 8 was cut");
        assert!(producers.differ(&known(4), true).is_some() && producers.differ(&[], true).is_some());
    }

    #[test]
    fn a_broker_knows_the_producers_of_its_batches() {
        let producers = fold(&[(0, 0, 3), (0, 3, 2)]);
        let known = |id, last_sequence| ProducerEnd { id, epoch: 0, last_sequence };
        assert_eq!(producers.differ(&[known(7, 4)], true), None);
        assert_eq!(producers.differ(&[known(7, 4), known(8, 1)], false), None);
        for (known, whole) in [(vec![], false), (vec![known(7, 2)], false), (vec![known(7, 4), known(8, 1)], true)] {
            assert!(producers.differ(&known, whole).is_some(), "{known:?}");
        }
    }

    #[test]
    fn a_producer_snapshot_matches_the_batches() {
        let producers = fold(&[(0, 0, 3), (0, 3, 2)]);
        let snapshot = |sequence: i32, offset: i64| {
            let mut entry =
                [&7i64.to_be_bytes()[..], &0i16.to_be_bytes(), &sequence.to_be_bytes(), &offset.to_be_bytes()].concat();
            entry.resize(46, 0);
            let rest = [&1i32.to_be_bytes()[..], &entry].concat();
            [&1i16.to_be_bytes()[..], &crc32c::crc32c(&rest).to_be_bytes(), &rest].concat()
        };
        assert_eq!(producers.differ_from(&snapshot(4, 4).into()), None);
        assert!(producers.differ_from(&snapshot(2, 2).into()).is_some());
        assert_eq!(producers.differ_from(&snapshot(2, 2)[..40].to_vec().into()), None);
        let compacted = |unnumbered| Producers { compacted: true, unnumbered, ..producers.clone() };
        assert_eq!(compacted(true).differ_from(&snapshot(0, 9).into()), None, "the batch at 9 was compacted");
        assert!(compacted(true).differ_from(&snapshot(0, 2).into()).is_some());
        assert!(compacted(false).differ_from(&snapshot(0, 9).into()).is_some());
    }
}
