//! The states that coordinators have written for each transactional id.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::messages::TransactionLogValue;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset, Str, TopicPartition};

use crate::model::node::limits::millis;
use crate::model::partition::versions::Versions;
use crate::words::Listed;

/// From this epoch on a producer gets a new id instead of the next epoch.
pub const LAST_EPOCH: i16 = i16::MAX - 1;

/// When and by which host the first record of a transaction was written.
#[derive(Clone)]
pub struct Began {
    pub at: Time,
    pub host: Arc<str>,
}

/// The state of a transactional id. The outcome is `true` for a commit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    Empty,
    Ongoing,
    Prepare(bool),
    Complete(bool),
}

impl Phase {
    const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::Prepare(true),
        Self::Prepare(false),
        Self::Complete(true),
        Self::Complete(false),
    ];

    /// The phase that Kafka calls so.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|phase| phase.name() == name)
    }

    /// Whether the transaction commits, if that is decided.
    pub const fn outcome(self) -> Option<bool> {
        match self {
            Self::Empty | Self::Ongoing => None,
            Self::Prepare(commits) | Self::Complete(commits) => Some(commits),
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::Prepare(true) => "PrepareCommit",
            Self::Prepare(false) => "PrepareAbort",
            Self::Complete(true) => "CompleteCommit",
            Self::Complete(false) => "CompleteAbort",
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

pub struct Transaction {
    pub producer: i64,
    pub epoch: i16,
    pub previous_producer: i64,
    /// If the record does not store the previous producer id: the leader epoch of the only coordinator that has it.
    pub previous_known_only_in: Option<LeaderEpoch>,
    pub phase: Phase,
    pub partitions: SortedSet<TopicPartition>,
    pub timeout: Duration,
    /// Whether each transaction has an epoch of its own (KIP-890).
    pub has_own_epoch: bool,
    /// When and on which host its last transaction began.
    pub began: Began,
    /// The timestamp of that in its record.
    pub began_ms: i64,
    /// How long it has been open by the timestamps of its record.
    pub stamped_age: Duration,
}

impl fmt::Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { producer, epoch, phase, partitions, .. } = self;
        write!(f, "{phase} of producer {producer} epoch {epoch} with {}", Listed(partitions))
    }
}

impl Transaction {
    /// `written` is when and on which host the record was written.
    pub fn of(value: &TransactionLogValue, written: Began) -> Self {
        let phase = match value.transaction_status {
            0 => Phase::Empty,
            1 => Phase::Ongoing,
            status @ (2 | 3) => Phase::Prepare(status == 2),
            status => Phase::Complete(status == 4),
        };
        let topics = value.transaction_partitions.iter().flatten();
        let partitions =
            topics.flat_map(|it| it.partition_ids.iter().map(|number| TopicPartition::new(it.topic.clone(), *number)));
        Self {
            producer: value.producer_id,
            epoch: value.producer_epoch,
            previous_producer: value.previous_producer_id,
            previous_known_only_in: None,
            phase,
            partitions: partitions.collect(),
            timeout: millis(value.transaction_timeout_ms),
            has_own_epoch: value.client_transaction_version >= 2,
            began: written,
            began_ms: value.transaction_start_timestamp_ms,
            stamped_age: millis(
                value.transaction_last_update_timestamp_ms.saturating_sub(value.transaction_start_timestamp_ms),
            ),
        }
    }

    pub const fn is_of(&self, producer: (i64, i16)) -> bool {
        self.producer == producer.0 && self.epoch == producer.1
    }

    /// Whether the producer's epoch is the one before this state's.
    pub fn follows(&self, (producer, epoch): (i64, i16)) -> bool {
        if self.producer == producer {
            epoch.checked_add(1) == Some(self.epoch)
        } else {
            self.previous_producer == producer && epoch >= LAST_EPOCH
        }
    }

    /// Whether the coordinator of this leader epoch must know that the producer id belongs to the transactional id.
    pub fn must_recognize(&self, producer_id: i64, coordinator: LeaderEpoch) -> bool {
        let has_previous = self.previous_known_only_in.is_none_or(|writer| writer == coordinator);
        self.producer == producer_id || self.previous_producer == producer_id && has_previous
    }
}

pub struct TransactionalId {
    /// Its partition of `__transaction_state`.
    pub home: TopicPartition,
    pub states: Versions<Transaction>,
    pub first_refusal: Cell<Option<Refusal>>,
}

/// A coordinator of this epoch gave CONCURRENT_TRANSACTIONS while the state at this offset was the last one.
#[derive(Clone, Copy)]
pub struct Refusal {
    pub epoch: LeaderEpoch,
    pub offset: Offset,
    pub at: Time,
}

#[derive(Default)]
pub struct Transactions {
    pub ids: SortedMap<Str, TransactionalId>,
    /// The transactional id of each producer id.
    pub producers: SortedMap<i64, Str>,
}
