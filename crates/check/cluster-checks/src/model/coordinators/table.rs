//! The last value of each key in one partition of `__consumer_offsets` or `__transaction_state`.

use collections::SortedMap;
use protocol::messages::Message;
use protocol::topics::{SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Bytes, Decoder, Offset, Str, TopicPartition};

use crate::disk::coordinator_log::{LogRecord, NO_PRODUCER};
use crate::model::coordinators::codes::key_type;

/// The decoded key of a coordinator's record.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CoordinatorKey {
    /// The group, or the transactional id.
    pub name: Str,
    pub item: KeyItem,
}

/// What a record describes. The keys of one group sort in the order of these variants.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum KeyItem {
    /// A classic group with its members.
    ClassicGroup,
    /// The epoch of a consumer group (KIP-848). The next five variants belong to such a group too.
    GroupEpoch,
    /// The epoch of the target assignment.
    TargetEpoch,
    /// The metadata and subscription of this member.
    Member(Str),
    /// The target assignment of this member.
    TargetAssignment(Str),
    /// The current assignment of this member.
    CurrentAssignment(Str),
    /// The topics that match this regular expression.
    Regex(Str),
    /// The group's committed offset for this partition.
    Offset(TopicPartition),
    /// The state of a transactional id.
    Transaction,
    /// A type of record that the model ignores.
    Other,
}

impl CoordinatorKey {
    pub fn new(name: &Str, item: KeyItem) -> Self {
        Self { name: name.clone(), item }
    }

    /// Parses the key of a data record of `topic`. Returns `None` if the key is malformed.
    pub fn parse(topic: &str, record: &LogRecord) -> Option<Self> {
        let mut key = Decoder::from(record.key.clone());
        let kind = key.i16().ok()?;
        let name = key.string(false).ok()?;
        let mut text = || key.string(false).ok();
        let item = match kind {
            _ if topic == TRANSACTIONS_TOPIC => KeyItem::Transaction,
            _ if topic == SHARE_GROUPS_TOPIC => KeyItem::Other,
            key_type::LEGACY_OFFSET_COMMIT | key_type::OFFSET_COMMIT => {
                KeyItem::Offset(TopicPartition::new(text()?, key.i32().ok()?))
            }
            key_type::GROUP_METADATA => KeyItem::ClassicGroup,
            key_type::CONSUMER_GROUP_METADATA => KeyItem::GroupEpoch,
            key_type::MEMBER_METADATA => KeyItem::Member(text()?),
            key_type::TARGET_ASSIGNMENT_METADATA => KeyItem::TargetEpoch,
            key_type::TARGET_ASSIGNMENT_MEMBER => KeyItem::TargetAssignment(text()?),
            key_type::CURRENT_MEMBER_ASSIGNMENT => KeyItem::CurrentAssignment(text()?),
            key_type::REGULAR_EXPRESSION => KeyItem::Regex(text()?),
            _ => KeyItem::Other,
        };
        Some(Self { name, item })
    }
}

/// Decodes a record's value, which begins with its version.
pub(crate) fn decode_value<M: Message>(bytes: &Bytes) -> Option<M> {
    let mut input = Decoder::from(bytes.clone());
    let version = input.i16().ok()?;
    M::decode(&mut input, version).ok()
}

/// The offset of a record, and its value.
type Entry = (i64, Bytes);

/// The entry that the record at the offset `at` replaced, so that a rejected write can be undone.
struct Undo {
    at: i64,
    key: CoordinatorKey,
    producer: i64,
    before: Option<Entry>,
}

/// An offset that a group has committed, perhaps in an open transaction.
pub struct StoredOffset<'a> {
    pub key: &'a CoordinatorKey,
    pub partition: &'a TopicPartition,
    pub bytes: &'a Bytes,
}

#[derive(Default)]
pub struct RecordTable {
    entries: SortedMap<CoordinatorKey, Entry>,
    /// The values that open transactions have written, by key and producer id.
    pending: SortedMap<(CoordinatorKey, i64), Entry>,
    /// One entry for each change, in the order of the records.
    undo: Vec<Undo>,
}

impl RecordTable {
    /// Applies the next record of the log. Returns `None` if the record is malformed.
    pub fn apply(&mut self, topic: &str, record: &LogRecord) -> Option<()> {
        let at = record.offset;
        if record.is_control {
            // A marker's key has a version and a type, of two bytes each. The type 1 is a commit.
            let commits = *record.key.get(3)? == 1;
            let of_producer = self.pending.iter().filter(|((_, producer), _)| *producer == record.producer);
            for (key, entry) in Vec::from_iter(of_producer.map(|((key, _), entry)| (key.clone(), entry.clone()))) {
                self.set_with_undo(at, key.clone(), record.producer, None);
                // Of two offset commits, the one with the later record wins, regardless of when its transaction ended.
                if commits && self.entries.get(&key).is_none_or(|current| current.0 < entry.0) {
                    self.set_with_undo(at, key, NO_PRODUCER, Some(entry));
                }
            }
            return Some(());
        }

        let key = CoordinatorKey::parse(topic, record)?;
        // A tombstone also removes the values that open transactions have written for its key.
        if record.value.is_none() {
            for producer in Vec::from_iter(self.pending_values(&key).map(|(producer, _)| producer)) {
                self.set_with_undo(at, key.clone(), producer, None);
            }
        }
        self.set_with_undo(at, key, record.producer, record.value.clone().map(|value| (at, value)));
        Some(())
    }

    fn set_with_undo(&mut self, at: i64, key: CoordinatorKey, producer: i64, entry: Option<Entry>) {
        let before = self.set(key.clone(), producer, entry);
        self.undo.push(Undo { at, key, producer, before });
    }

    fn set(&mut self, key: CoordinatorKey, producer: i64, entry: Option<Entry>) -> Option<Entry> {
        match (producer, entry) {
            (NO_PRODUCER, Some(entry)) => self.entries.insert(key, entry),
            (NO_PRODUCER, None) => self.entries.remove(&key),
            (_, Some(entry)) => self.pending.insert((key, producer), entry),
            (_, None) => self.pending.remove(&(key, producer)),
        }
    }

    /// Undoes the records from this offset on.
    pub fn revert(&mut self, from: i64) {
        while let Some(Undo { key, producer, before, .. }) = self.undo.pop_if(|undo| undo.at >= from) {
            self.set(key, producer, before);
        }
    }

    pub fn get<M: Message>(&self, key: &CoordinatorKey) -> Option<M> {
        decode_value(&self.entries.get(key)?.1)
    }

    /// The log offset of a key's current record.
    pub fn offset(&self, key: &CoordinatorKey) -> Option<Offset> {
        Some(Offset(self.entries.get(key)?.0))
    }

    pub fn keys(&self) -> impl Iterator<Item = &CoordinatorKey> {
        self.entries.keys()
    }

    /// All entries of a group in key order, without those of open transactions.
    pub(crate) fn entries_of<'a>(&'a self, name: &'a Str) -> impl Iterator<Item = (&'a KeyItem, &'a Bytes)> {
        let from = self.entries.range(CoordinatorKey::new(name, KeyItem::ClassicGroup)..);
        from.take_while(move |(key, _)| key.name == *name).map(|(key, (_, value))| (&key.item, value))
    }

    /// The values of a key in open transactions, with their producers.
    pub(crate) fn pending_values(&self, key: &CoordinatorKey) -> impl Iterator<Item = (i64, &Bytes)> {
        let own = self.pending.range((key.clone(), i64::MIN)..=(key.clone(), i64::MAX));
        own.map(|((_, producer), (_, value))| (*producer, value))
    }

    /// The committed offsets of all groups, including those in open transactions.
    pub fn offsets(&self) -> impl Iterator<Item = StoredOffset<'_>> {
        let all = self.entries.iter().chain(self.pending.iter().map(|((key, _), entry)| (key, entry)));
        all.filter_map(|(key, (_, value))| match &key.item {
            KeyItem::Offset(partition) => Some(StoredOffset { key, partition, bytes: value }),
            _ => None,
        })
    }

    /// Whether a group has an offset in an open transaction.
    pub(crate) fn has_pending_offset(&self, name: &Str) -> bool {
        let next = self.pending.range((CoordinatorKey::new(name, KeyItem::ClassicGroup), i64::MIN)..).next();
        next.is_some_and(|((key, _), _)| key.name == *name)
    }
}
