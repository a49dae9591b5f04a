//! What the leaders of a partition have written: the leader epochs, each producer's batches, and open transactions.

use std::fmt;
use std::time::Duration;

use collections::SortedMap;
use history_checks::Reason;
use protocol::batch::Batch;
use protocol::run_time::Time;
use protocol::{Bytes, LeaderEpoch, NodeId, Offset};

use crate::disk::coordinator_log::{LogRecord, read_batch_records};
use crate::model::partition::batch_sizes::BatchSizes;
use crate::model::partition::lineage::{Lineage, LogView, WriteStamp};
use crate::model::partition::versions::{KeyState, Versions};
use crate::reasons::{BATCH_REMOVED, PRODUCER_EXPIRED};

/// What the model keeps of a batch that has a producer id.
#[derive(Clone, Copy, Debug)]
pub struct ProducerWrite {
    /// The producer epoch.
    pub epoch: i16,
    pub kind: WriteKind,
}

impl fmt::Display for ProducerWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let epoch = self.epoch;
        match self.kind {
            WriteKind::Records { next_sequence, is_transactional } => {
                let kind = if is_transactional { "transactional records" } else { "records" };
                write!(f, "{kind} with epoch {epoch} (next sequence {next_sequence})")
            }
            WriteKind::Marker { commits, coordinator_epoch } => {
                let kind = if commits { "a commit marker" } else { "an abort marker" };
                write!(f, "{kind} of epoch {epoch} from coordinator epoch {coordinator_epoch}")
            }
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WriteKind {
    /// Data records. `next_sequence` is the base sequence that the producer's next batch must have.
    Records {
        next_sequence: i32,
        is_transactional: bool,
    },
    Marker {
        commits: bool,
        coordinator_epoch: i32,
    },
}

impl ProducerWrite {
    /// Returns `None` if the batch has no producer id, or is a marker that cannot be read.
    pub(crate) fn from_batch(batch: &Batch) -> Option<Self> {
        let header = &batch.header;
        if !header.has_producer() {
            return None;
        }
        let kind = if header.is_control() {
            // A marker's key ends with its type, which is 1 for a commit. Its value has a version of two bytes, and
            // then the coordinator epoch.
            let record = read_relative_records(batch)?.pop()?;
            let coordinator_epoch = i32::from_be_bytes(*record.value?.get(2..)?.first_chunk()?);
            WriteKind::Marker { commits: record.key.ends_with(&[0, 1]), coordinator_epoch }
        } else {
            let next_sequence = header.last_sequence().checked_add(1).unwrap_or(0);
            WriteKind::Records { next_sequence, is_transactional: header.is_transactional() }
        };
        Some(Self { epoch: header.producer_epoch, kind })
    }

    /// Whether the producer has an open transaction after this batch.
    pub(crate) const fn leaves_transaction_open(self) -> bool {
        matches!(self.kind, WriteKind::Records { is_transactional: true, .. })
    }
}

/// Reads the records of an uncompressed batch that a broker has built. Their offsets are relative to the batch's base.
pub(crate) fn read_relative_records(batch: &Batch) -> Option<Vec<LogRecord>> {
    let mut records = Vec::new();
    read_batch_records(&Bytes::from(batch.bytes.to_vec()), &mut records)?;
    for record in records.iter_mut() {
        record.offset -= batch.header.base_offset.0;
    }
    Some(records)
}

/// The batch that ends a transaction.
#[derive(Clone, Copy)]
pub struct Marker {
    pub stamp: WriteStamp,
    pub commits: bool,
}

/// What a log says about the end of a transaction.
pub enum TransactionEnd {
    Marker(Marker),
    Open,
    /// The leader epochs of the log are not known that far back.
    Unknown,
}

#[derive(Default)]
pub struct WrittenLog {
    pub lineage: Lineage,
    pub batch_sizes: BatchSizes,
    /// The batches of each producer id.
    pub producers: SortedMap<i64, Versions<ProducerWrite>>,
    /// Every marker that a leader has written, by producer and offset. One offset may have several in different logs.
    markers: SortedMap<(i64, Offset), Vec<Marker>>,
    /// The history of the list of open transactions. Each entry has a producer id and a first offset, oldest first. A
    /// version without a value means that the list is not known.
    open_transactions: Versions<Vec<(i64, Offset)>>,
    /// The highest offset to which a leader has moved its high watermark.
    pub highest_high_watermark: Option<Offset>,
    /// The highest high watermark that a replica may have taken from a damaged checkpoint.
    pub misread_high_watermark: Option<Offset>,
    /// The offset of the metadata record that began each leader epoch.
    pub epoch_metadata_offsets: SortedMap<LeaderEpoch, Offset>,
    /// Below this offset some replica has compacted or deleted batches.
    pub removed_below: Option<Offset>,
    /// When a replica last expired the state of each producer.
    pub producers_expired_at: SortedMap<i64, Time>,
    /// From outside: the most by which the timestamp of each producer's batches was behind the time of their write.
    pub greatest_batch_ages: SortedMap<i64, Duration>,
}

impl WrittenLog {
    /// Records that the leader of `epoch` has moved its high watermark.
    pub(crate) fn record_high_watermark(&mut self, epoch: LeaderEpoch, to: Offset) {
        self.lineage.record_high_watermark(epoch, to);
        self.highest_high_watermark = self.highest_high_watermark.max(Some(to));
    }

    pub(crate) fn record_producer_write(&mut self, stamp: WriteStamp, producer: i64, written: ProducerWrite) {
        self.producers.entry(producer).or_default().push(stamp, Some(written));
        if let WriteKind::Marker { commits, .. } = written.kind {
            self.markers.entry((producer, stamp.offset)).or_default().push(Marker { stamp, commits });
        }
        if matches!(written.kind, WriteKind::Records { is_transactional: false, .. }) {
            return;
        }

        // The list of open transactions gets a new version only if this batch begins or ends a transaction.
        let before =
            self.lineage.view_of_epoch(stamp.epoch).and_then(|view| self.open_transactions_below(view, stamp.offset));
        if before.is_some_and(|open| open.iter().any(|(id, _)| *id == producer) == written.leaves_transaction_open()) {
            return;
        }
        let after = before.map(|open| {
            let others = open.iter().copied().filter(|(id, _)| *id != producer);
            others.chain(written.leaves_transaction_open().then_some((producer, stamp.offset))).collect()
        });
        self.open_transactions.push(stamp, after);
    }

    fn open_transactions_below(&self, view: LogView<'_>, end: Offset) -> Option<&[(i64, Offset)]> {
        match self.open_transactions.in_log(view).find(|version| version.is_none_or(|(stamp, _)| stamp.offset < end)) {
            Some(version) => version?.1.as_deref(),
            None => Some(&[]),
        }
    }

    /// The last stable offset of the part of a log below `end`.
    pub fn last_stable_offset(&self, view: LogView<'_>, end: Offset) -> Option<Offset> {
        Some(self.open_transactions_below(view, end)?.first().map_or(end, |(_, first)| *first))
    }

    /// The last batch of a producer in the part of a log below `end`; `None` if that is not known.
    pub(crate) fn last_write_of(
        &self,
        view: LogView<'_>,
        producer: i64,
        end: Offset,
    ) -> Option<KeyState<'_, ProducerWrite>> {
        match self.producers.get(&producer) {
            Some(versions) => versions.state_below(view, end),
            None => view.is_fully_observed().then_some(None),
        }
    }

    /// The base sequence that the next batch of a producer id and epoch must have in the part of a log below `end`, and
    /// the position of the batch from which that follows. Returns `None` if it is not known.
    pub(crate) fn next_sequence(
        &self,
        view: LogView<'_>,
        (producer, epoch): (i64, i16),
        end: Offset,
    ) -> Option<(i32, WriteStamp)> {
        let mut oldest_marker = None;
        for version in self.producers.get(&producer)?.in_log(view) {
            let (stamp, written) = version?;
            if stamp.offset >= end {
                continue;
            }
            let written = written.as_ref()?;
            match written.kind {
                _ if written.epoch != epoch => return Some((0, oldest_marker.unwrap_or(*stamp))),
                WriteKind::Records { next_sequence, .. } => return Some((next_sequence, *stamp)),
                // With transaction version 1, the sequence numbers continue after a marker.
                WriteKind::Marker { .. } => oldest_marker = Some(*stamp),
            }
        }
        Some((0, oldest_marker?))
    }

    /// How the transaction that contains the offset `record` ends in the part of a log below `end`.
    pub(crate) fn transaction_end(
        &self,
        view: LogView<'_>,
        producer: i64,
        record: Offset,
        end: Offset,
    ) -> TransactionEnd {
        for (_, markers) in self.markers.range((producer, record)..(producer, end.max(record))) {
            for marker in markers {
                match view.holds(marker.stamp) {
                    Some(true) => return TransactionEnd::Marker(*marker),
                    Some(false) => {}
                    None => return TransactionEnd::Unknown,
                }
            }
        }
        TransactionEnd::Open
    }

    /// Whether a node may have the records of a transaction without its marker. The node's own cleaner removes the
    /// marker last, so this can happen only if the node fetched from a replica that had already compacted the marker.
    pub(crate) fn may_lack_marker(&self, node: NodeId, marker: Marker) -> bool {
        self.lineage.has_copied_gap(node, marker.stamp)
    }

    /// Whether the leader may lack a transactional record, because a replica compacted the record while it had a later
    /// marker of that producer, and this log lacks that marker.
    pub(crate) fn was_compacted_for_lost_marker(&self, view: LogView<'_>, producer: i64, record: Offset) -> bool {
        let mut later_markers =
            self.markers.range((producer, record)..(producer, Offset(i64::MAX))).flat_map(|(_, all)| all);
        later_markers
            .any(|marker| view.holds(marker.stamp) == Some(false) && view.may_lack_by_compaction(record, marker.stamp))
    }

    /// The exemption for a leader that no longer knows this batch of a producer, if there is one.
    pub(crate) fn forgotten_batch_reason(&self, producer: i64, stamp: WriteStamp) -> Option<Reason> {
        if self.producers_expired_at.get(&producer).is_some_and(|at| *at >= stamp.at) {
            return Some(PRODUCER_EXPIRED);
        }
        self.is_removed(stamp.offset).then_some(BATCH_REMOVED)
    }

    /// Whether some replica may have compacted or deleted this offset.
    pub fn is_removed(&self, offset: Offset) -> bool {
        Some(offset) < self.removed_below
    }
}
