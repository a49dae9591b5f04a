//! The sequence numbers of a partition's batches (KIP-98, KIP-360). They keep an idempotent producer from writing a
//! record twice, and from writing after a record that may be missing.
//!
//! A batch gets its number when it is first sent and keeps it, so that a leader recognizes a repetition. Two rules
//! follow from the behaviour of leaders:
//!
//! - A leader remembers the last five batches of a producer. So the sixth batch waits until the first has an outcome.
//! - A leader accepts any number from a producer that it does not know. So the first batch of an epoch is sent alone:
//!   once it is acknowledged, every leader knows the producer.
//!
//! If a numbered batch is given up, either it is missing, and then no leader accepts the next numbers, or it may still
//! be written later. So no further batch gets a number until all numbered ones have an outcome. Then a new epoch begins
//! with number 0, and brokers refuse what is still on its way from the old one. Each partition has epochs of its own,
//! because brokers keep the state of producers by partition.
//!
//! A transactional producer begins no epoch by itself: after a failure it sends nothing until it has aborted.

use std::collections::VecDeque;

/// The number of batches that a leader remembers of a producer.
const REMEMBERED: usize = 5;

/// The producer and the number of a batch, as they are in its header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Number {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) sequence: i32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Course {
    /// Batches follow each other without a gap.
    Straight,
    /// A batch was given up. A new epoch begins when the window is empty.
    Broken,
    /// The leader refuses the oldest batch and will never accept it. Nothing is sent until no batch is in flight. Then
    /// the batches that are certainly in no log begin the new epoch.
    Refused,
}

/// A batch that was given a number.
#[derive(Clone, Copy, Debug)]
struct Numbered {
    /// [`PendingBatch::number`](super::partition::PendingBatch::number).
    batch: u64,
    /// Whether it was acknowledged; `None` while it has no outcome.
    acknowledged: Option<bool>,
}

/// The sequence numbers of one partition; see the module's documentation.
#[derive(Debug)]
pub(super) struct Numbers {
    /// Id, epoch and sequence number of the next batch.
    next: Option<Number>,
    /// The batches that were numbered since the oldest one without an outcome. Invariant: there are at most five, and
    /// that one is the first.
    window: VecDeque<Numbered>,
    /// Whether a batch of this epoch has been acknowledged.
    begun: bool,
    course: Course,
}

impl Numbers {
    pub(super) const fn new() -> Self {
        Self { next: None, window: VecDeque::new(), begun: false, course: Course::Straight }
    }

    /// The numbers in an epoch that the coordinator of transactions has given.
    pub(super) fn in_epoch((id, epoch): (i64, i16)) -> Self {
        Self { next: Some(Number { id, epoch, sequence: 0 }), ..Self::new() }
    }

    /// Whether the next batch may be sent, which has a number already or needs one.
    pub(super) fn may_send(&self, numbered: bool) -> bool {
        match self.course {
            Course::Refused => false,
            _ if numbered => true,
            Course::Straight => self.window.len() < if self.begun { REMEMBERED } else { 1 },
            Course::Broken => self.window.is_empty(),
        }
    }

    /// The producer id that this partition can no longer use, because its epochs are used up or another producer has
    /// taken them.
    pub(super) fn spent(&self) -> Option<i64> {
        self.next.filter(|next| self.course != Course::Straight && next.epoch == i16::MAX).map(|next| next.id)
    }

    /// Gives a number to a batch of `records` records. A new epoch uses the producer's present `id`.
    ///
    /// # Panics
    /// If the batch may not be sent yet.
    pub(super) fn number(&mut self, batch: u64, records: i32, id: i64) -> Number {
        assert!(self.may_send(false), "batch {batch} is numbered too early: {self:?}");
        let number = match self.next {
            Some(next) if self.course == Course::Straight => next,
            _ => {
                self.begun = false;
                self.course = Course::Straight;
                let before = self.next.filter(|before| before.id == id);
                Number { id, epoch: before.map_or(0, |before| before.epoch + 1), sequence: 0 }
            }
        };
        // 2147483647 is followed by 0.
        let sequence = number.sequence.wrapping_add(records) & i32::MAX;
        self.next = Some(Number { sequence, ..number });
        self.window.push_back(Numbered { batch, acknowledged: None });
        number
    }

    /// Whether no older batch is without an outcome. Then the leader's response about its number is final.
    pub(super) fn is_oldest(&self, batch: u64) -> bool {
        self.window.front().is_some_and(|oldest| oldest.batch == batch)
    }

    /// Notes the outcome of a numbered batch.
    pub(super) fn settle(&mut self, batch: u64, acknowledged: bool) {
        let numbered = self.window.iter_mut().find(|numbered| numbered.batch == batch);
        numbered.expect("a numbered batch is in the window until it has an outcome").acknowledged = Some(acknowledged);
        while self.window.front().is_some_and(|oldest| oldest.acknowledged.is_some()) {
            self.window.pop_front();
        }
        self.begun |= acknowledged;
        if !acknowledged && self.course == Course::Straight {
            self.course = Course::Broken;
        }
    }

    /// Notes that the leader refused the number of the oldest batch.
    pub(super) fn refuse(&mut self) {
        self.course = Course::Refused;
    }

    /// Notes that another producer uses this id, so that it cannot be used here any more.
    pub(super) fn fence(&mut self) {
        if let Some(next) = &mut self.next {
            next.epoch = i16::MAX;
        }
    }

    /// Whether the numbered batches must give up their numbers.
    pub(super) fn is_refused(&self) -> bool {
        self.course == Course::Refused
    }

    /// Whether a batch with a later number is in the log. Then this one can no longer be written in order.
    pub(super) fn is_overtaken(&self, batch: u64) -> bool {
        self.window.iter().any(|numbered| numbered.batch > batch && numbered.acknowledged == Some(true))
    }

    /// Notes that no batch has a number any more.
    pub(super) fn start_over(&mut self) {
        self.window.clear();
        self.course = Course::Broken;
    }
}
