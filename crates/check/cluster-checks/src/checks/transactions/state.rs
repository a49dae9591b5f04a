//! The states that coordinators have written to `__transaction_state` for each transactional id.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::messages::TransactionLogValue;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset, Str, TopicPartition};

use crate::display::BracedList;
use crate::model::node::limits::millis;
use crate::model::partition::versions::Versions;

/// A producer that has reached this epoch gets a new producer id instead of the next epoch.
pub const LAST_EPOCH: i16 = i16::MAX - 1;

/// When and by which host the first record of a transaction was written.
#[derive(Clone)]
pub struct TransactionStart {
    pub at: Time,
    pub host: Arc<str>,
}

/// The state of a transactional id. The `bool` is `true` for a commit and `false` for an abort.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    Empty,
    Ongoing,
    Prepare(bool),
    Complete(bool),
}

impl Phase {
    /// All phases, in the order of their `transaction_status` values.
    const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::Prepare(true),
        Self::Prepare(false),
        Self::Complete(true),
        Self::Complete(false),
    ];

    /// The phase with this `transaction_status` in a record of `__transaction_state`.
    pub(crate) fn from_status(status: i8) -> Option<Self> {
        Self::ALL.get(usize::try_from(status).ok()?).copied()
    }

    /// Whether Kafka's transaction coordinator may move from the phase `previous` to this one.
    pub(crate) fn may_follow(self, previous: Self) -> bool {
        let is_idle = matches!(previous, Self::Empty | Self::Complete(_));
        match self {
            Self::Empty => is_idle,
            Self::Ongoing | Self::Prepare(false) => is_idle || previous == Self::Ongoing,
            Self::Prepare(true) => previous == Self::Ongoing,
            Self::Complete(commits) => previous == Self::Prepare(commits),
        }
    }

    /// The phase with this name in Kafka, such as `PrepareCommit`.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|phase| phase.name() == name)
    }

    /// Whether the transaction commits; `None` while its outcome is undecided.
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

/// One state of a transactional id, as a record of `__transaction_state` stores it.
pub struct Transaction {
    pub producer: i64,
    pub epoch: i16,
    pub previous_producer: i64,
    /// Set if the record's version has no field for `previous_producer`. Then only the coordinator of this leader
    /// epoch, which wrote the record, knows that id.
    pub previous_known_only_in: Option<LeaderEpoch>,
    pub phase: Phase,
    pub partitions: SortedSet<TopicPartition>,
    pub timeout: Duration,
    /// Whether the producer epoch is bumped at the end of every transaction (KIP-890).
    pub bumps_epoch_per_transaction: bool,
    /// When and on which host the latest transaction of this transactional id began.
    pub began: TransactionStart,
    /// The transaction's start timestamp in the record.
    pub began_ms: i64,
    /// How long the transaction has been open, according to the two timestamps in the record.
    pub age_by_timestamps: Duration,
}

impl fmt::Display for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { producer, epoch, phase, partitions, .. } = self;
        write!(f, "{phase} of producer {producer} epoch {epoch} with {}", BracedList(partitions))
    }
}

impl Transaction {
    /// Converts a record's value. `written` says when and on which host the record was written.
    pub fn of(value: &TransactionLogValue, written: TransactionStart) -> Self {
        // A status that is not known counts as CompleteAbort.
        let phase = Phase::from_status(value.transaction_status).unwrap_or(Phase::Complete(false));
        let topics = value.transaction_partitions.iter().flatten();
        let partitions =
            topics.flat_map(|it| it.partition_ids.iter().map(|index| TopicPartition::new(it.topic.clone(), *index)));
        Self {
            producer: value.producer_id,
            epoch: value.producer_epoch,
            previous_producer: value.previous_producer_id,
            previous_known_only_in: None,
            phase,
            partitions: partitions.collect(),
            timeout: millis(value.transaction_timeout_ms),
            bumps_epoch_per_transaction: value.client_transaction_version >= 2,
            began: written,
            began_ms: value.transaction_start_timestamp_ms,
            age_by_timestamps: millis(
                value.transaction_last_update_timestamp_ms.saturating_sub(value.transaction_start_timestamp_ms),
            ),
        }
    }

    /// Whether this state has the given producer id and epoch.
    pub(crate) const fn has_producer_epoch(&self, producer: (i64, i16)) -> bool {
        self.producer == producer.0 && self.epoch == producer.1
    }

    /// Whether this state's producer epoch is the successor of the given one, possibly under a new producer id.
    pub(crate) fn is_successor_of(&self, (producer, epoch): (i64, i16)) -> bool {
        if self.producer == producer {
            epoch.checked_add(1) == Some(self.epoch)
        } else {
            self.previous_producer == producer && epoch >= LAST_EPOCH
        }
    }

    /// Whether the coordinator of this leader epoch must know that `producer_id` belongs to the transactional id.
    pub(crate) fn must_recognize(&self, producer_id: i64, coordinator: LeaderEpoch) -> bool {
        let has_previous = self.previous_known_only_in.is_none_or(|writer| writer == coordinator);
        self.producer == producer_id || self.previous_producer == producer_id && has_previous
    }
}

pub struct TransactionalId {
    /// The partition of `__transaction_state` that stores this transactional id.
    pub state_partition: TopicPartition,
    pub states: Versions<Transaction>,
    pub first_rejection: Cell<Option<ConcurrentRejection>>,
}

/// The coordinator of the leader epoch `epoch` returned CONCURRENT_TRANSACTIONS at the time `at`, while the newest
/// state was the one at `offset`.
#[derive(Clone, Copy)]
pub struct ConcurrentRejection {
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
