//! The model of a partition's log: the records that were acknowledged or read, and the bounds of its start and end.

use std::fmt;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use runtime::surprise::Excuse;

use crate::batches::Written;
use crate::plain::Plain;
use crate::verdict::{Unless, Verdict, demand, same};

history_checks::rules! {
    REFUSED_BATCH_STORED = "api-conduct/refused-batch-stored", "a log contains a record from a rejected batch",
        tags: [ClientHarm, DataLoss];
    RECORD_CHANGED = "api-conduct/record-changed", "the record at an offset changed",
        tags: [ClientHarm, DataLoss, Offsets];
    LOG_END_BELOW_COMMIT = "api-conduct/log-end-below-commit", "a log ends before its last committed record",
        tags: [ClientHarm, DataLoss];
    RECORDS_MISSING = "api-conduct/records-missing", "a log is missing records that were never deleted",
        tags: [ClientHarm, DataLoss];
    DELETED_RECORDS_BACK = "api-conduct/deleted-records-back", "deleted records reappeared",
        tags: [ClientHarm, DataLoss];
    LOOKUP_BY_TIME = "api-conduct/lookup-by-time", "ListOffsets by timestamp did not return the first matching record";
    EPOCH_END = "api-conduct/epoch-end", "the end offset of a leader epoch does not match the epoch's last record";
}

/// How many records the model remembers.
const REMEMBERED: usize = 200;

/// What explains a response that contradicts the model's records or its end.
pub(crate) const TAKEN: &[Excuse] = &[Excuse::Loss, Excuse::FormerLeader];

/// A record that is committed.
#[derive(Clone, Copy)]
struct Known {
    offset: i64,
    written: Written,
    /// Its leader epoch, if it was read.
    epoch: Option<i32>,
}

/// The form in which a violation names a record.
impl fmt::Debug for Known {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} with {} in epoch {}", self.offset, Plain(self.written), Plain(self.epoch))
    }
}

#[derive(Default)]
pub struct Log {
    /// By offset.
    known: SortedMap<i64, Known>,
    /// The numbers of records whose batches were refused.
    refused: SortedSet<u64>,
    /// The end of what is known to be committed.
    pub end: i64,
    /// The start that was acknowledged, and when that was asked for.
    start: (i64, Time),
    /// The highest start that was asked for.
    pub deleted_below: i64,
    /// When the model began.
    pub since: Time,
}

impl Log {
    /// A model that knows only what may have been deleted.
    pub(crate) fn anew(&self, now: Time) -> Self {
        Self { deleted_below: self.deleted_below, since: now, ..Self::default() }
    }

    pub fn refuse(&mut self, number: u64) {
        self.refused.insert(number);
        if self.refused.len() > REMEMBERED {
            self.refused.pop_first();
        }
    }

    /// A record is committed at this offset.
    pub fn learn(&mut self, offset: i64, written: Written, epoch: Option<i32>) -> Verdict {
        demand(
            !self.refused.contains(&written.number),
            REFUSED_BATCH_STORED,
            format_args!("no record {}", written.number),
        )?;
        let known = self.known.entry(offset).or_insert(Known { offset, written, epoch });
        known.epoch = known.epoch.or(epoch);
        same(&(offset, written), &(offset, known.written), RECORD_CHANGED).unless(TAKEN, self.since)?;
        self.end = self.end.max(offset + 1);
        if self.known.len() > REMEMBERED {
            self.known.pop_first();
        }
        Ok(())
    }

    /// Checks the end that a leader has named.
    pub fn ends_at(&self, end: i64) -> Verdict {
        demand(end >= self.end, LOG_END_BELOW_COMMIT, format_args!("{} or more", self.end)).unless(TAKEN, self.since)
    }

    pub fn record_deletion(&mut self, below: i64, sent: Time) {
        self.start = self.start.max((below, sent));
    }

    /// Checks the start that a leader has named. A replica that was away may not have heard of a deletion.
    pub fn starts_at(&self, start: i64) -> Verdict {
        let (least, sent) = self.start;
        let most = self.deleted_below;
        demand(start <= most, RECORDS_MISSING, format_args!("a log start offset of at most {most}"))?;
        let verdict =
            demand(start >= least, DELETED_RECORDS_BACK, format_args!("a log start offset of at least {least}"));
        verdict.unless(&[Excuse::Loss, Excuse::FormerLeader, Excuse::Failover], sent)
    }

    /// The known records that are not deleted.
    fn present(&self) -> impl Iterator<Item = Known> {
        self.known.range(self.deleted_below..).map(|(_, known)| *known)
    }

    pub fn epoch_at(&self, offset: i64) -> Option<i32> {
        if offset < self.deleted_below {
            return None;
        }
        self.known.get(&offset)?.epoch
    }

    pub(crate) fn timestamp_at(&self, offset: i64) -> Option<i64> {
        Some(self.known.get(&offset)?.written.timestamp)
    }

    /// Checks the offset and the timestamp of the first record at or after a time; the offset is -1 if there is none.
    pub fn found(&self, time: i64, (offset, timestamp): (i64, i64)) -> Verdict {
        let first = self.present().find(|known| known.written.timestamp >= time);
        let is_first = first.is_none_or(|first| (0..=first.offset).contains(&offset));
        let is_its =
            offset < 0 || timestamp >= time && self.timestamp_at(offset).is_none_or(|known| known == timestamp);
        demand(
            is_first && is_its,
            LOOKUP_BY_TIME,
            format_args!("{}, or an earlier record at or after {time}", Plain(first)),
        )
        .unless(TAKEN, self.since)
        // A search reads only the headers of the batches that it passes over, so it checks no CRC.
        .or_after(&[Excuse::DamagedSegment])
    }

    /// Checks the record with the largest timestamp. One above the high watermark hides it.
    pub(crate) fn found_newest(&self, (offset, timestamp): (i64, i64)) -> Verdict {
        let newest = self.present().map(|known| known.written.timestamp).max().unwrap_or(-1);
        if offset < 0 { Ok(()) } else { self.found(newest.max(timestamp), (offset, timestamp)) }
    }

    /// Checks where a leader epoch is said to end.
    pub fn epoch_ends(&self, epoch: i32, end: i64) -> Verdict {
        let stray = self.present().find(|known| known.epoch.is_some_and(|of| (of <= epoch) != (known.offset < end)));
        demand(stray.is_none(), EPOCH_END, format_args!("an end offset consistent with {}", Plain(stray)))
            .unless(TAKEN, self.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Offsets 0 to 3 with timestamps in no order, and a new epoch at 2.
    fn log() -> Log {
        let mut log = Log::default();
        for (offset, timestamp, epoch) in [(0, 10, 0), (1, 30, 0), (2, 20, 4), (3, 30, 4)] {
            log.learn(offset, Written { number: offset.cast_unsigned(), timestamp }, Some(epoch)).unwrap();
        }
        log
    }

    #[test]
    fn a_log_keeps_what_it_took_and_lacks_what_it_refused() {
        let mut log = log();
        log.refuse(9);
        assert!(log.learn(4, Written { number: 9, timestamp: 0 }, None).is_err());
        assert!(log.learn(1, Written { number: 8, timestamp: 30 }, None).is_err());
        assert_eq!([3, 4, 5].map(|end| log.ends_at(end).is_ok()), [false, true, true]);
        log.deleted_below = 2;
        log.record_deletion(1, Time::ZERO);
        assert_eq!([0, 1, 2, 3].map(|start| log.starts_at(start).is_ok()), [false, true, true, false]);
    }

    #[test]
    fn lookups_agree_with_the_known_records() {
        let log = log();
        let found = [(1, 30), (2, 20), (0, 10), (1, 31), (-1, -1)];
        assert_eq!(found.map(|found| log.found(15, found).is_ok()), [true, false, false, false, false]);
        assert_eq!([(1, 30), (3, 30), (2, 20)].map(|found| log.found_newest(found).is_ok()), [true, false, false]);
        assert_eq!([1, 2, 3].map(|end| log.epoch_ends(3, end).is_ok()), [false, true, false]);
    }
}
