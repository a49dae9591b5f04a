//! The sequence numbers of a partition's batches (KIP-98, KIP-360). They keep an idempotent producer from writing a
//! record twice, and from writing after a record that may be missing.
//!
//! A batch gets its sequence number when it is first sent and keeps it, so that the leader can detect a duplicate. Two
//! rules follow from how leaders work:
//!
//! - A leader remembers only the last five batches of a producer, so the sixth waits until the first is complete.
//! - A leader accepts any sequence number from an unknown producer, so the first batch of an epoch is sent alone. Once
//!   it is acknowledged, every leader knows the producer.
//!
//! An abandoned batch is either missing, in which case no leader accepts the following sequence numbers, or it may
//! still be written later. The producer recovers in three steps:
//!
//! 1. It assigns no further sequence numbers.
//! 2. It waits until all batches that have one are complete.
//! 3. It bumps the epoch and restarts at 0, so that brokers reject delayed batches of the old epoch.
//!
//! Each partition has its own epoch, because brokers keep producer state per partition. A transactional producer never
//! bumps the epoch itself: after a failure it sends nothing until it has aborted.

use std::collections::VecDeque;

/// The number of batches per producer that a leader remembers for duplicate detection.
const MAX_IN_FLIGHT_BATCHES: usize = 5;

/// The producer id, producer epoch and base sequence in a batch's header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct BatchSequence {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) sequence: i32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum SequenceState {
    /// Batches follow each other without a gap.
    Contiguous,
    /// A batch was abandoned. The epoch is bumped once the window is empty.
    NeedsEpochBump,
    /// The leader has rejected the oldest batch's sequence number for good. Sending pauses until no batch is in flight.
    /// Then the batches that were certainly not written are resent in a new epoch.
    Rejected,
}

/// A batch that has been assigned a sequence number.
#[derive(Clone, Copy, Debug)]
struct SequencedBatch {
    /// See [`PendingBatch::id`](super::partition::PendingBatch::id).
    batch_id: u64,
    /// Whether the batch was acknowledged; `None` until it is complete.
    acknowledged: Option<bool>,
}

/// The sequence numbers of one partition; see the module's documentation.
#[derive(Debug)]
pub(super) struct SequenceTracker {
    /// Id, epoch and sequence number of the next batch.
    next: Option<BatchSequence>,
    /// The oldest incomplete batch that has a sequence number, followed by all later ones. There are at most five.
    window: VecDeque<SequencedBatch>,
    /// Whether a batch of this epoch has been acknowledged.
    is_epoch_acknowledged: bool,
    state: SequenceState,
}

impl SequenceTracker {
    pub(super) const fn new() -> Self {
        Self { next: None, window: VecDeque::new(), is_epoch_acknowledged: false, state: SequenceState::Contiguous }
    }

    /// Starts at sequence number 0 with a producer id and epoch from the transaction coordinator.
    pub(super) fn in_epoch((id, epoch): (i64, i16)) -> Self {
        Self { next: Some(BatchSequence { id, epoch, sequence: 0 }), ..Self::new() }
    }

    /// Whether the next batch may be sent. `has_sequence` is true for a retry.
    pub(super) fn may_send(&self, has_sequence: bool) -> bool {
        match self.state {
            SequenceState::Rejected => false,
            _ if has_sequence => true,
            SequenceState::Contiguous => {
                self.window.len() < if self.is_epoch_acknowledged { MAX_IN_FLIGHT_BATCHES } else { 1 }
            }
            SequenceState::NeedsEpochBump => self.window.is_empty(),
        }
    }

    /// The producer id that this partition must replace, because its epochs are exhausted or it was fenced.
    pub(super) fn unusable_producer_id(&self) -> Option<i64> {
        self.next.filter(|next| self.state != SequenceState::Contiguous && next.epoch == i16::MAX).map(|next| next.id)
    }

    /// Assigns the next sequence number to a batch of `records` records. If a new epoch starts, it uses the producer id
    /// `id`.
    ///
    /// # Panics
    /// If the batch may not be sent yet.
    pub(super) fn assign_sequence(&mut self, batch_id: u64, records: i32, id: i64) -> BatchSequence {
        assert!(self.may_send(false), "batch {batch_id} is numbered too early: {self:?}");

        let assigned = match self.next {
            Some(next) if self.state == SequenceState::Contiguous => next,
            _ => {
                self.is_epoch_acknowledged = false;
                self.state = SequenceState::Contiguous;
                let previous = self.next.filter(|previous| previous.id == id);
                BatchSequence { id, epoch: previous.map_or(0, |previous| previous.epoch + 1), sequence: 0 }
            }
        };

        // Sequence numbers wrap around from `i32::MAX` to 0.
        let sequence = assigned.sequence.wrapping_add(records) & i32::MAX;
        self.next = Some(BatchSequence { sequence, ..assigned });
        self.window.push_back(SequencedBatch { batch_id, acknowledged: None });
        assigned
    }

    /// Whether all older batches are complete.
    pub(super) fn is_oldest(&self, batch_id: u64) -> bool {
        self.window.front().is_some_and(|oldest| oldest.batch_id == batch_id)
    }

    /// Records the outcome of a batch that has a sequence number.
    pub(super) fn record_outcome(&mut self, batch_id: u64, acknowledged: bool) {
        let sequence = self.window.iter_mut().find(|sequence| sequence.batch_id == batch_id);
        sequence.expect("a numbered batch is in the window until it has an outcome").acknowledged = Some(acknowledged);
        while self.window.front().is_some_and(|oldest| oldest.acknowledged.is_some()) {
            self.window.pop_front();
        }
        self.is_epoch_acknowledged |= acknowledged;
        if !acknowledged && self.state == SequenceState::Contiguous {
            self.state = SequenceState::NeedsEpochBump;
        }
    }

    /// Records that the leader has rejected the sequence number of the oldest batch.
    pub(super) fn mark_rejected(&mut self) {
        self.state = SequenceState::Rejected;
    }

    /// Records that another producer uses this id. Exhausting the epochs makes the partition ask for a new id.
    pub(super) fn mark_fenced(&mut self) {
        if let Some(next) = &mut self.next {
            next.epoch = i16::MAX;
        }
    }

    /// Whether the queued batches need new sequence numbers.
    pub(super) fn is_rejected(&self) -> bool {
        self.state == SequenceState::Rejected
    }

    /// Whether a later batch was acknowledged, so that this one cannot be written in order.
    pub(super) fn is_overtaken(&self, batch_id: u64) -> bool {
        self.window.iter().any(|sequence| sequence.batch_id > batch_id && sequence.acknowledged == Some(true))
    }

    /// Forgets all assigned sequence numbers. The next batch starts a new epoch.
    pub(super) fn reset_sequences(&mut self) {
        self.window.clear();
        self.state = SequenceState::NeedsEpochBump;
    }
}
