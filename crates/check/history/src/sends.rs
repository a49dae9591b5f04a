//! The records that loads have sent.
//!
//! A [`Send`] ends in one of three ways: it succeeded, it certainly failed in all its attempts, or its outcome is
//! unknown. Every value written is unique ([`Value`]), so a read value identifies its send.

use std::fmt;
use std::sync::OnceLock;

use collections::SortedMap;
use protocol::{ErrorCode, ErrorName, NodeId, Offset, Timestamp, TopicPartition};

use crate::ids::ClientId;
use crate::row_index::RowIndex;
use crate::table::Table;

/// The value of `acks` in a Produce request that means `acks=all`.
pub const ACKS_ALL: i16 = -1;

/// The value of a record, by the send that wrote it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Value {
    /// The send with this [`Send::id`]. The bytes were intact.
    Of(u64),
    /// Bytes that no load wrote: their size or content is not that of the send whose number they have.
    Foreign,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SendOutcome {
    /// Acknowledged. With acks=0 the offset is [`Offset::NONE`].
    Ok(Offset),
    /// The record was certainly not written by any attempt. The number is Kafka's error code.
    Failed(i16),
    /// The record may have been written: a timeout or a lost connection. The number is Kafka's error code, or -1.
    Unknown(i16),
    /// The run ended before the outcome was known.
    Unresolved,
}

impl SendOutcome {
    /// That of a transactional load's record which no transaction has taken.
    pub const NOT_TAKEN: Self = Self::Failed(ErrorCode::TransactionAbortable.code());
}

impl fmt::Display for SendOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Ok(Offset::NONE) => f.write_str("sent without a response"),
            Self::Ok(offset) => write!(f, "acknowledged at offset {}", offset.0),
            Self::Failed(-1) => f.write_str("refused"),
            Self::Failed(code) => write!(f, "rejected with {}", ErrorName(code)),
            Self::Unknown(-1) => f.write_str("abandoned"),
            Self::Unknown(code) => write!(f, "abandoned after {}", ErrorName(code)),
            Self::Unresolved => f.write_str("never completed"),
        }
    }
}

/// One record that a load sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Send<P = TopicPartition> {
    /// Unique in the run; the index in [`Sends`].
    pub id: u64,
    /// Index into `History::loads`.
    pub load: u16,
    /// The client of the load, from 0.
    pub client: u16,
    pub partition: P,
    /// The number in the key; `None` if the record has no key.
    pub key: Option<u64>,
    /// Whether the record deletes its key: it has no value, and a header has what would be there.
    pub is_tombstone: bool,
    /// When the schedule wanted it sent. Latency counts from here.
    pub intended_ns: u64,
    /// When the producer got it.
    pub sent_ns: u64,
    /// When its outcome was known; `u64::MAX` while it is not.
    pub done_ns: u64,
    /// -1 means all.
    pub acks: i16,
    /// Known once a send with acks=0 has left: the node that it was sent to, and when the connection was opened.
    pub connection: Option<(NodeId, u64)>,
    /// Bytes of the value.
    pub size: u32,
    /// The timestamp that the record must have: the producer's, or the one in the acknowledgement if the topic uses
    /// the time of the append. [`Timestamp::NONE`] until it is known.
    pub timestamp: Timestamp,
    pub outcome: SendOutcome,
}

/// A send as [`Sends`] gives it out.
pub type SendRef<'a> = Send<&'a TopicPartition>;

impl<P> Send<P> {
    pub const fn client_id(&self) -> ClientId {
        ClientId::new(self.load, self.client)
    }

    fn with_partition<Q>(&self, partition: Q) -> Send<Q> {
        Send {
            id: self.id,
            load: self.load,
            client: self.client,
            partition,
            key: self.key,
            is_tombstone: self.is_tombstone,
            intended_ns: self.intended_ns,
            sent_ns: self.sent_ns,
            done_ns: self.done_ns,
            acks: self.acks,
            connection: self.connection,
            size: self.size,
            timestamp: self.timestamp,
            outcome: self.outcome,
        }
    }
}

impl Send {
    pub fn borrowed(&self) -> SendRef<'_> {
        self.with_partition(&self.partition)
    }
}

impl SendRef<'_> {
    pub fn owned(&self) -> Send {
        self.with_partition(self.partition.clone())
    }
}

/// In order of [`Send::id`]. A send takes some 20 bytes.
#[derive(Clone, Default)]
pub struct Sends {
    rows: Table<COLUMNS>,
    /// Those that the rows name by their index.
    partitions: Vec<TopicPartition>,
    indexes: SortedMap<TopicPartition, usize>,
    /// Built on first use, and discarded by each change.
    by_load: OnceLock<RowIndex>,
}

impl Sends {
    pub const fn len(&self) -> usize {
        self.rows.len()
    }

    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// A copy: [`Self::change`] changes a send. Panics if there is none.
    pub fn at(&self, index: usize) -> SendRef<'_> {
        let send = from_row(index, self.rows.row(index));
        send.with_partition(&self.partitions[send.partition])
    }

    pub fn get(&self, index: usize) -> Option<SendRef<'_>> {
        (index < self.len()).then(|| self.at(index))
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = SendRef<'_>> + ExactSizeIterator + Clone {
        self.iter_from(0)
    }

    pub fn iter_from(&self, first: usize) -> impl DoubleEndedIterator<Item = SendRef<'_>> + ExactSizeIterator + Clone {
        (first..self.len()).map(|index| self.at(index))
    }

    /// The sends of one load, with their indexes.
    pub fn of_load(&self, load: usize) -> impl Iterator<Item = (usize, SendRef<'_>)> {
        let by_load = self.by_load.get_or_init(|| RowIndex::new(self.iter().map(|send| send.load.into())));
        by_load.rows_of(load).map(move |index| (index, self.at(index)))
    }

    pub fn push(&mut self, send: Send) {
        self.by_load.take();
        let send = send.with_partition(self.index_of(&send.partition));
        self.rows.push(&to_row(self.len(), &send));
    }

    /// Changes anything of a send but its partition.
    pub fn change<T>(&mut self, index: usize, change: impl FnOnce(&mut Send<()>) -> T) -> T {
        self.by_load.take();
        let before = from_row(index, self.rows.row(index));
        let mut send = before.with_partition(());
        let result = change(&mut send);
        self.rows.set(index, &to_row(index, &send.with_partition(before.partition)));
        result
    }

    pub fn change_all(&mut self, mut change: impl FnMut(&mut Send<()>)) {
        for index in 0..self.len() {
            self.change(index, &mut change);
        }
    }

    pub fn set_partition(&mut self, index: usize, partition: &TopicPartition) {
        let send = from_row(index, self.rows.row(index)).with_partition(self.index_of(partition));
        self.rows.set(index, &to_row(index, &send));
    }

    /// Changes the partitions of all sends. Several may get the same name.
    pub fn rename(&mut self, mut rename: impl FnMut(&mut TopicPartition)) {
        for partition in &mut self.partitions {
            rename(partition);
        }
        self.indexes = self.partitions.iter().cloned().zip(0..).collect();
    }

    fn index_of(&mut self, partition: &TopicPartition) -> usize {
        if let Some(index) = self.indexes.get(partition) {
            return *index;
        }
        self.indexes.insert(partition.clone(), self.partitions.len());
        self.partitions.push(partition.clone());
        self.partitions.len() - 1
    }
}

impl FromIterator<Send> for Sends {
    fn from_iter<I: IntoIterator<Item = Send>>(sends: I) -> Self {
        let mut all = Self::default();
        for send in sends {
            all.push(send);
        }
        all
    }
}

impl fmt::Debug for Sends {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

const COLUMNS: usize = 15;

const HAS_KEY: u64 = 1;
const IS_TOMBSTONE: u64 = 2;
const HAS_CONNECTION: u64 = 4;
/// An outcome without one of these flags is unresolved.
const OK: u64 = 8;
const FAILED: u64 = 16;
const UNKNOWN: u64 = 32;

fn to_row(index: usize, send: &Send<usize>) -> [u64; COLUMNS] {
    let (mut flags, offset, code) = match send.outcome {
        SendOutcome::Ok(offset) => (OK, offset.0, 0),
        SendOutcome::Failed(code) => (FAILED, 0, code),
        SendOutcome::Unknown(code) => (UNKNOWN, 0, code),
        SendOutcome::Unresolved => (0, 0, 0),
    };
    flags |= if send.key.is_some() { HAS_KEY } else { 0 };
    flags |= if send.is_tombstone { IS_TOMBSTONE } else { 0 };
    flags |= if send.connection.is_some() { HAS_CONNECTION } else { 0 };
    let (node, opened_ns) = send.connection.unwrap_or((NodeId(0), 0));
    [
        send.id.wrapping_sub(index as u64),
        u64::from(send.load) << 16 | u64::from(send.client),
        send.partition as u64,
        flags,
        send.key.unwrap_or(0),
        send.intended_ns,
        send.sent_ns,
        send.done_ns,
        send.acks as u64,
        node.0 as u64,
        opened_ns,
        u64::from(send.size),
        send.timestamp.0 as u64,
        offset as u64,
        code as u64,
    ]
}

fn from_row(index: usize, row: [u64; COLUMNS]) -> Send<usize> {
    let [id, client, partition, flags, key, intended_ns, sent_ns, done_ns, rest @ ..] = row;
    let [acks, node, opened_ns, size, timestamp, offset, code] = rest;
    Send {
        id: id.wrapping_add(index as u64),
        load: (client >> 16) as u16,
        client: client as u16,
        partition: partition as usize,
        key: (flags & HAS_KEY != 0).then_some(key),
        is_tombstone: flags & IS_TOMBSTONE != 0,
        intended_ns,
        sent_ns,
        done_ns,
        acks: acks as i16,
        connection: (flags & HAS_CONNECTION != 0).then_some((NodeId(node as i32), opened_ns)),
        size: size as u32,
        timestamp: Timestamp(timestamp as i64),
        outcome: match flags & (OK | FAILED | UNKNOWN) {
            OK => SendOutcome::Ok(Offset(offset as i64)),
            FAILED => SendOutcome::Failed(code as i16),
            UNKNOWN => SendOutcome::Unknown(code as i16),
            _ => SendOutcome::Unresolved,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn send(id: u64, topic: &str, outcome: SendOutcome) -> Send {
        Send {
            id,
            load: u16::MAX - 1,
            client: u16::MAX,
            partition: TopicPartition::new(topic, 3),
            key: id.is_multiple_of(2).then_some(u64::MAX - id),
            is_tombstone: id == 2,
            intended_ns: 5,
            sent_ns: 6 + id,
            done_ns: u64::MAX,
            acks: -1,
            connection: (id == 1).then_some((NodeId(-1), 7)),
            size: u32::MAX,
            timestamp: Timestamp::NONE,
            outcome,
        }
    }

    #[test]
    fn sends_come_back_as_they_were_given() {
        let list = [
            send(0, "a", SendOutcome::Ok(Offset::NONE)),
            send(1, "b", SendOutcome::Ok(Offset(i64::MAX))),
            send(2, "a", SendOutcome::Failed(-1)),
            send(9, "c", SendOutcome::Unknown(7)),
            send(4, "b", SendOutcome::Unresolved),
        ];
        let sends: Sends = list.iter().cloned().collect();
        assert_eq!(sends.iter().map(|send| send.owned()).collect::<Vec<_>>(), list);
    }

    #[test]
    fn renamed_partitions_may_fall_together() {
        let mut sends: Sends =
            [send(0, "a", SendOutcome::Unresolved), send(1, "b", SendOutcome::Unresolved)].into_iter().collect();
        sends.rename(|partition| partition.topic = "b".into());
        sends.push(send(2, "a", SendOutcome::Unresolved));
        assert_eq!(sends.iter().map(|send| &*send.partition.topic).collect::<Vec<_>>(), ["b", "b", "a"]);
    }
}
