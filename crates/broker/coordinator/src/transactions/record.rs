//! The records of `__transaction_state`, and their bytes.
//!
//! A key is the number 0 and the transactional id, a value its transaction behind a version. A record without a value
//! removes the id.

use std::collections::BTreeSet;

use instrument::inject;
use protocol::messages::TransactionLogValue;
use protocol::messages::transaction_log_value::PartitionsSchema;
use protocol::{Bytes, DecodeError, Decoder, EncodeError, Encoder, Str, TopicPartition, versioned};

/// The state of a transaction. The comments name its number in records.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    /// 0: the producer has begun no transaction since it got its id.
    Empty,
    /// 1: it has partitions, and data may be there.
    Ongoing,
    /// 2: it will be committed, whatever happens.
    PrepareCommit,
    /// 3: it will be aborted, whatever happens.
    PrepareAbort,
    /// 4: every partition has its marker.
    CompleteCommit,
    /// 5: every partition has its marker.
    CompleteAbort,
}

impl Phase {
    /// All states, by their numbers.
    pub const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::PrepareCommit,
        Self::PrepareAbort,
        Self::CompleteCommit,
        Self::CompleteAbort,
    ];

    /// Kafka's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::PrepareCommit => "PrepareCommit",
            Self::PrepareAbort => "PrepareAbort",
            Self::CompleteCommit => "CompleteCommit",
            Self::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether the outcome is decided and markers are under way.
    pub const fn is_prepared(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::PrepareAbort)
    }

    /// Whether no transaction is open.
    pub const fn is_idle(self) -> bool {
        matches!(self, Self::Empty | Self::CompleteCommit | Self::CompleteAbort)
    }

    /// Whether a transaction may go from this state to the next.
    pub const fn may_become(self, next: Self) -> bool {
        match next {
            Self::Empty => self.is_idle(),
            // An abort without data is a transaction of its own.
            Self::Ongoing | Self::PrepareAbort => self.is_idle() || matches!(self, Self::Ongoing),
            Self::PrepareCommit => matches!(self, Self::Ongoing),
            Self::CompleteCommit => matches!(self, Self::PrepareCommit),
            Self::CompleteAbort => matches!(self, Self::PrepareAbort),
        }
    }
}

/// The producer of a transactional id, and its last transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transaction {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// The epoch before the last change, if the producer may still name it: it has perhaps not learned of the new one.
    /// The log does not keep it.
    pub last_epoch: i16,
    /// The producer's id before the last change.
    pub previous_id: i64,
    /// The producer's id from the next transaction on, if its epochs are used up.
    pub next_id: i64,
    pub timeout_ms: i32,
    pub phase: Phase,
    pub partitions: BTreeSet<TopicPartition>,
    /// When the transaction began, in milliseconds; -1 before the first one.
    pub started: i64,
    /// When it changed.
    pub updated: i64,
    /// The level of `transaction.version` that its producer uses.
    pub version: i16,
}

/// No producer id.
pub(crate) const NO_ID: i64 = -1;
/// No epoch.
pub const NO_EPOCH: i16 = -1;
/// From this epoch on a producer needs a new id. The one behind it is left for fencing.
pub const LAST_EPOCH: i16 = i16::MAX - 1;

/// What a record says: the id, and its transaction or `None` for its removal.
pub type Change = (Str, Option<Transaction>);

/// Why a record cannot be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RecordError {
    #[error(transparent)]
    Bytes(#[from] DecodeError),
    #[error("{id} is in the state {number}, which is never written")]
    Phase { id: Str, number: i8 },
}

/// Reads a record; `None` if its type is unknown, which readers skip.
pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Change>, RecordError> {
    let mut input = Decoder::from(key);
    input.begin("the key of a record of __transaction_state", 0);
    if input.i16()? != TRANSACTION {
        return Ok(None);
    }
    let id = input.string(false)?.detached();
    let Some(value) = value else { return Ok(Some((id, None))) };
    let value: TransactionLogValue = versioned::read(&value)?;
    let number = value.transaction_status;
    let Some(phase) = Phase::ALL.into_iter().find(|phase| *phase as i8 == number) else {
        return Err(RecordError::Phase { id, number });
    };
    let partitions = value.transaction_partitions.unwrap_or_default().into_iter().flat_map(|topic| {
        let name = topic.topic.detached();
        topic.partition_ids.into_iter().map(move |partition| TopicPartition::new(name.clone(), partition))
    });
    let transaction = Transaction {
        producer_id: value.producer_id,
        producer_epoch: value.producer_epoch,
        last_epoch: NO_EPOCH,
        previous_id: value.previous_producer_id,
        next_id: value.next_producer_id,
        timeout_ms: value.transaction_timeout_ms,
        phase,
        partitions: partitions.collect(),
        started: value.transaction_start_timestamp_ms,
        updated: value.transaction_last_update_timestamp_ms,
        version: value.client_transaction_version,
    };
    Ok(Some((id, Some(transaction))))
}

/// The bytes of the key and of the value. `version` is that of the value: 0 if the cluster's `transaction.version` is
/// 0, else 1.
pub fn encode(
    id: &Str,
    transaction: Option<&Transaction>,
    version: i16,
) -> Result<(Bytes, Option<Bytes>), EncodeError> {
    let mut key = Encoder::new();
    key.i16(TRANSACTION);
    key.at("the key of a record of __transaction_state");
    key.string(false, id)?;
    let value = transaction.map(|transaction| versioned::write(&value(transaction, version), version)).transpose()?;
    Ok((key.finish().into_contiguous(), value))
}

fn value(transaction: &Transaction, version: i16) -> TransactionLogValue {
    let mut topics: Vec<PartitionsSchema> = Vec::new();
    for partition in &transaction.partitions {
        match topics.last_mut().filter(|topic| topic.topic == partition.topic) {
            Some(topic) => topic.partition_ids.push(partition.partition),
            None => topics.push(PartitionsSchema {
                topic: partition.topic.clone(),
                partition_ids: vec![partition.partition],
                ..Default::default()
            }),
        }
    }
    let mut value = TransactionLogValue {
        producer_id: transaction.producer_id,
        producer_epoch: transaction.producer_epoch,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: transaction.phase as i8,
        transaction_partitions: (transaction.phase != Phase::Empty).then_some(topics),
        transaction_last_update_timestamp_ms: transaction.updated,
        transaction_start_timestamp_ms: transaction.started,
        ..Default::default()
    };
    if version > 0 {
        value.previous_producer_id = transaction.previous_id;
        value.next_producer_id = transaction.next_id;
        value.client_transaction_version = transaction.version;
        inject!(rotated_producer_id_not_written, {
            value.previous_producer_id = NO_ID;
            value.next_producer_id = NO_ID;
        });
    }
    value
}

const TRANSACTION: i16 = 0;
