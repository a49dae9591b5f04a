//! The two passes of a cleaning over the batches of a log: [`Indexing`] notes keys, [`Filter`] removes records.

use std::collections::BTreeMap;

use instrument::inject;
use protocol::batch::{AnyBatch, Batch, BatchBuilder, BatchError, BatchHeader, Codec, OldBatch, Record, TimestampType};
use protocol::{LeaderEpoch, Offset, Timestamp};
use siphasher::sip128::SipHasher13;

use super::keys::{KeyOffsets, hashed};
use super::transactions::{MarkerUse, Transactions};
use crate::producers::ProducerStates;
use crate::transactions::AbortedTransaction;

/// The first pass: notes the last offset of each key in the dirty part of a log.
#[derive(Debug)]
pub struct Indexing {
    keys: KeyOffsets,
    transactions: Transactions,
    /// The first dirty offset.
    from: Offset,
    /// Every key below is noted.
    end: Offset,
}

impl Indexing {
    /// `aborted` has at least the aborted transactions with records in the dirty part, which begins at `from`.
    pub fn new(keys: KeyOffsets, from: Offset, aborted: &[AbortedTransaction]) -> Self {
        Self { keys, transactions: Transactions::new(aborted), from, end: from }
    }

    /// Takes the next batch. Returns `false` if there is no room for all of its keys: the pass ends here, and the rest
    /// of the log stays dirty. After an error, which says that its records cannot be read, the pass may go on.
    pub fn take(&mut self, batch: &AnyBatch) -> Result<bool, BatchError> {
        let mut fits = true;
        let hasher = self.keys.hasher();
        let keys = &mut self.keys;
        let from = self.from;
        let end = &mut self.end;
        let mut note = |key: Option<SipHasher13>, offset: Offset| {
            if let Some(key) = key
                && fits
                && offset >= from
            {
                fits = keys.put_hashed(&key, offset);
                if fits {
                    *end = offset.plus(1);
                }
            }
        };
        let read = match batch {
            AnyBatch::Now(batch) if batch.header.is_control() => {
                self.transactions.marker(batch);
                Ok(())
            }
            AnyBatch::Now(batch) => {
                // The records of an aborted transaction replace no older values.
                let mut is_aborted = self.transactions.data(batch);
                inject!(aborted_keys_compact, is_aborted = false);
                if is_aborted {
                    Ok(())
                } else {
                    batch.walk_keys(&hasher, |record, key| {
                        note(record.key.map(|_| key), offset_in(&batch.header, record.offset_delta));
                    })
                }
            }
            AnyBatch::Old(batch) => batch.records().map(|records| {
                for record in records {
                    note(record.key.map(|key| hashed(hasher, &key)), record.offset);
                }
            }),
        };
        if !fits {
            return Ok(false);
        }
        self.reach(batch.last_offset().plus(1));
        read.map(|()| true)
    }

    /// Notes that there are no further batches below `end`.
    pub fn reach(&mut self, end: Offset) {
        self.end = self.end.max(end);
    }

    /// The offset up to which the log will be clean.
    pub const fn end(&self) -> Offset {
        self.end
    }
}

/// The last thing that a log has of a producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LastOfProducer {
    /// A batch of records that ends with this offset.
    Batch(Offset),
    /// A marker with this epoch, which fences older ones.
    Marker(i16),
}

/// The known producers of a log, by id.
pub type Producers = BTreeMap<i64, LastOfProducer>;

impl ProducerStates {
    /// The last batch or marker of each known producer, which a cleaning must keep.
    pub fn last(&self) -> Producers {
        let last = |(id, state): (i64, &crate::ProducerState)| {
            let mut end = state.window().last().map(|last| last.end);
            inject!(empty_batches_kept_by_sequence, end = state.window().last().map(|last| Offset(last.last.into())));
            let batch = end.map(LastOfProducer::Batch);
            (id, batch.unwrap_or(LastOfProducer::Marker(state.epoch)))
        };
        self.iter().map(last).collect()
    }
}

/// What becomes of a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fate {
    /// It is removed.
    Gone,
    /// It stays as it is.
    Stays,
    /// This batch takes its place.
    Replaced(Batch),
}

/// What a cleaning has read and kept so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Filtered {
    /// Records read.
    pub records: u64,
    /// Records that stay.
    pub kept: u64,
    /// Records without a key. They cannot be compacted, and are removed as in Kafka.
    pub unkeyed: u64,
}

/// The offsets after the last tombstone and the last marker that have passed their horizon, even if they stay.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Expired {
    /// A tombstone counts only if its key has no later record.
    pub tombstones: Offset,
    pub markers: Offset,
}

impl Expired {
    pub const NONE: Self = Self { tombstones: Offset::ZERO, markers: Offset::ZERO };
}

/// The second pass: decides which records stay.
#[derive(Debug)]
pub struct Filter {
    keys: KeyOffsets,
    /// Everything below has its keys in `keys`.
    end: Offset,
    transactions: Transactions,
    producers: Producers,
    now: Timestamp,
    /// The horizon of tombstones and markers that are clean for the first time.
    horizon: Timestamp,
    keeps_markers: bool,
    /// The offset behind the last marker or tombstone that has passed its horizon.
    dropped_below: Offset,
    expired: Expired,
    /// The aborted transactions of the markers that stay, since the last call of [`Filter::take_aborted`].
    aborted: Vec<AbortedTransaction>,
    /// Which records of one batch stay: a bit for each.
    staying: Vec<u64>,
    /// The first batch whose records cannot be read, and why.
    unreadable: Option<(Offset, BatchError)>,
    filtered: Filtered,
}

impl Filter {
    /// `aborted` are the aborted transactions of the whole part that is read, `delete_retention_ms` is
    /// `delete.retention.ms`.
    pub fn new(
        indexing: Indexing,
        aborted: &[AbortedTransaction],
        producers: Producers,
        now: Timestamp,
        delete_retention_ms: i64,
    ) -> Self {
        Self {
            keys: indexing.keys,
            end: indexing.end,
            transactions: Transactions::new(aborted),
            producers,
            now,
            horizon: Timestamp(now.0.saturating_add(delete_retention_ms)),
            keeps_markers: false,
            dropped_below: Offset::ZERO,
            expired: Expired { tombstones: Offset::ZERO, markers: Offset::ZERO },
            aborted: Vec::new(),
            staying: Vec::new(),
            unreadable: None,
            filtered: Filtered::default(),
        }
    }

    /// Whether markers and tombstones stay beyond their horizon. A replica that has the data of a transaction and never
    /// gets its marker would end it with the producer's next marker, or never. Without a tombstone it keeps a key.
    #[must_use]
    pub const fn keeping_markers(mut self, keeps: bool) -> Self {
        self.keeps_markers = keeps;
        self
    }

    /// Decides about the next batch. `is_border` is whether it ends its segment or begins a leader epoch. The header of
    /// such a batch stays.
    pub fn take(&mut self, batch: &AnyBatch, is_border: bool) -> Result<Fate, BatchError> {
        match batch {
            AnyBatch::Now(batch) if batch.header.is_control() => self.marker(batch, is_border),
            AnyBatch::Now(batch) => self.data(batch, is_border),
            AnyBatch::Old(batch) => self.old(batch, is_border),
        }
    }

    /// The aborted transactions that consumers must go on skipping, of the markers since the last call.
    pub fn take_aborted(&mut self) -> Vec<AbortedTransaction> {
        inject!(cleaner_forgets_between_segments, self.transactions.forget_batches());
        std::mem::take(&mut self.aborted)
    }

    /// No marker and no tombstone was dropped from this offset on.
    pub const fn dropped_below(&self) -> Offset {
        self.dropped_below
    }

    pub const fn expired(&self) -> Expired {
        self.expired
    }

    pub const fn filtered(&self) -> Filtered {
        self.filtered
    }

    /// The first batch whose records could not be read, and why. Such a batch stays as it is. It may hold an old value
    /// of any key, so the tombstones behind it stay too.
    pub const fn unreadable(&self) -> Option<&(Offset, BatchError)> {
        self.unreadable.as_ref()
    }

    /// The offset up to which the log is clean after this pass.
    pub const fn end(&self) -> Offset {
        self.end
    }

    /// The filled share of the memory for keys.
    pub fn utilization(&self) -> f64 {
        self.keys.utilization()
    }

    /// What becomes of a batch without records.
    fn empty(&self, batch: &Batch, is_border: bool) -> Fate {
        let header = &batch.header;
        let last = if header.has_producer() { self.producers.get(&header.producer_id) } else { None };
        let mut is_last_of_producer = last.is_some_and(|last| match last {
            LastOfProducer::Batch(offset) => {
                inject!(empty_batches_kept_by_sequence, {
                    return offset.0 == i64::from(header.base_sequence) + i64::from(header.last_offset_delta);
                });
                *offset == header.last_offset()
            }
            LastOfProducer::Marker(epoch) => header.is_control() && *epoch == header.producer_epoch,
        });
        // KAFKA-5490: without the last batch of a producer, a replica that copies the log does not know what the
        // producer has written.
        inject!(drop_last_seq_batch, is_last_of_producer = false);
        match header.count {
            _ if !is_border && !is_last_of_producer => Fate::Gone,
            0 => Fate::Stays,
            _ => Fate::Replaced(batch.emptied()),
        }
    }

    fn marker(&mut self, batch: &Batch, is_border: bool) -> Result<Fate, BatchError> {
        let marker_use = self.transactions.marker(batch);
        inject!(marker_by_key, return Ok(self.empty(batch, is_border)));
        match marker_use {
            MarkerUse::Needed(aborted) => {
                self.aborted.extend(aborted);
                return Ok(Fate::Stays);
            }
            MarkerUse::Done if batch.header.count == 0 => return Ok(self.empty(batch, is_border)),
            MarkerUse::Done => {}
        }
        if batch.header.delete_horizon().is_some_and(|horizon| horizon <= self.now) {
            self.expired.markers = batch.header.last_offset().plus(1);
        }
        match batch.header.delete_horizon() {
            Some(horizon) if horizon <= self.now && !self.keeps_markers => {
                self.dropped_below = batch.header.last_offset().plus(1);
                Ok(self.empty(batch, is_border))
            }
            Some(_) => Ok(Fate::Stays),
            None => batch.retain(|_| true, Some(self.horizon)).map(Fate::Replaced),
        }
    }

    fn data(&mut self, batch: &Batch, is_border: bool) -> Result<Fate, BatchError> {
        let header = &batch.header;
        if self.transactions.data(batch) {
            self.filtered.records += u64::from(header.count.unsigned_abs());
            return Ok(self.empty(batch, is_border));
        }

        // Tombstones are dropped once the delete horizon, which an earlier cleaning has set, has passed.
        let is_past_horizon = header.delete_horizon().is_some_and(|horizon| horizon <= self.now);
        let may_drop_tombstones = self.unreadable.is_none() && !self.keeps_markers;
        let mut drops_tombstones = is_past_horizon && may_drop_tombstones;
        inject!(tombstones_at_once, drops_tombstones = true);
        inject!(tombstone_age_from_timestamp if may_drop_tombstones, {
            let retention_ms = self.horizon.0.saturating_sub(self.now.0);
            drops_tombstones |= header.max_timestamp.0.saturating_add(retention_ms) <= self.now.0;
        });

        let mut kept = 0;
        let mut tombstones = false;
        self.staying.clear();
        let walked = batch.walk_keys(&self.keys.hasher(), |record, key| {
            let index = record.index as usize;
            let is_tombstone = record.value.is_none();
            self.staying.resize(index / 64 + 1, 0);
            let offset = offset_in(header, record.offset_delta);
            if is_tombstone && is_past_horizon && self.keys.get_hashed(&key).is_none_or(|last| last <= offset) {
                self.expired.tombstones = offset.plus(1);
            }
            let is_expired = is_tombstone && drops_tombstones;
            if self.stays(offset, record.key.map(|_| key), !is_expired) {
                kept += 1;
                tombstones |= is_tombstone;
                self.staying[index / 64] |= 1 << (index % 64);
            } else if is_expired {
                self.dropped_below = self.dropped_below.max(offset.plus(1));
            }
        });
        if let Err(error) = walked {
            return Ok(self.pass_over(header.base_offset, error));
        }

        self.filtered.kept += kept;
        // Tombstones of a batch that is still dirty in part have not become clean.
        let is_new = header.delete_horizon().is_none() && header.last_offset() < self.end;
        let horizon = if tombstones && is_new { Some(self.horizon) } else { None };
        if kept == 0 {
            Ok(self.empty(batch, is_border))
        } else if kept == u64::from(header.count.unsigned_abs()) && horizon.is_none() {
            Ok(Fate::Stays)
        } else {
            let stays = |index: i32| self.staying[index as usize / 64] >> (index % 64) & 1 == 1;
            batch.retain(stays, horizon).map(Fate::Replaced)
        }
    }

    /// Leaves a batch alone whose records cannot be read.
    fn pass_over(&mut self, offset: Offset, error: BatchError) -> Fate {
        self.unreadable.get_or_insert((offset, error));
        Fate::Stays
    }

    /// Whether a record stays. `lives` is whether it has a value or is a tombstone that readers may still need.
    fn stays(&mut self, offset: Offset, key: Option<SipHasher13>, lives: bool) -> bool {
        self.filtered.records += 1;
        if offset >= self.end {
            return true;
        }
        let Some(key) = key else {
            self.filtered.unkeyed += 1;
            return false;
        };
        lives && self.keys.get_hashed(&key).is_none_or(|last| last <= offset)
    }

    /// Converts a batch of magic 0 or 1 to the present format, as Kafka does when it cleans a log.
    fn old(&mut self, batch: &OldBatch, is_border: bool) -> Result<Fate, BatchError> {
        let header = &batch.header;
        let mut kept = match batch.records() {
            Ok(records) => records,
            Err(error) => return Ok(self.pass_over(header.last_offset, error)),
        };
        kept.retain(|record| {
            self.stays(record.offset, record.key.as_ref().map(|key| hashed(self.keys.hasher(), key)), true)
        });
        self.filtered.kept += kept.len() as u64;
        let Some(first) = kept.first().map(|first| first.offset) else {
            let empty = BatchBuilder::new(Codec::None).at(header.last_offset, LeaderEpoch::NONE).build()?;
            return Ok(if is_border { Fate::Replaced(empty) } else { Fate::Gone });
        };
        let mut builder = BatchBuilder::new(header.attributes.codec()?)
            .at(first, LeaderEpoch::NONE)
            .last_offset_delta(delta(first, header.last_offset));
        if header.attributes.timestamp_type() == TimestampType::LogAppendTime {
            builder = builder.log_append_time(header.timestamp);
        }
        if kept.iter().any(|record| record.value.is_none()) && header.last_offset < self.end {
            builder = builder.delete_horizon(self.horizon);
        }
        for Record { offset, timestamp, key, value, .. } in kept {
            builder.append_at(delta(first, offset), timestamp, key, value, &[]);
        }
        builder.build().map(Fate::Replaced)
    }
}

/// The offset of a record. Produce does not check the deltas of plain records, so one may point out of its batch. It
/// must not make records behind the batch count as clean.
fn offset_in(header: &BatchHeader, delta: i32) -> Offset {
    header.base_offset.plus(delta.min(header.last_offset_delta).max(0).into())
}

fn delta(base: Offset, offset: Offset) -> i32 {
    i32::try_from(offset.0 - base.0).unwrap_or(i32::MAX)
}
