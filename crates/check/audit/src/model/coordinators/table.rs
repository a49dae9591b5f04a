//! What the records of `__consumer_offsets` or `__transaction_state` say: the last value of each key.

use collections::SortedMap;
use protocol::messages::Message;
use protocol::topics::{SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{Bytes, Decoder, Offset, Str, TopicPartition};

use crate::disk::coordinator_log::{LogRecord, NO_PRODUCER};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Key {
    /// The group, or the transactional id.
    pub name: Str,
    pub item: Item,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Item {
    /// A classic group with its members.
    Classic,
    /// The epoch of a group whose coordinator assigns. The next five belong to such a group, too.
    Epoch,
    TargetEpoch,
    Member(Str),
    Target(Str),
    Assignment(Str),
    Regex(Str),
    Offset(TopicPartition),
    Transaction,
    /// A type of record that says nothing of interest.
    Other,
}

impl Key {
    pub fn new(name: &Str, item: Item) -> Self {
        Self { name: name.clone(), item }
    }

    /// The key of a record that is no marker. `None` if it cannot be read.
    pub fn read(topic: &str, record: &LogRecord) -> Option<Self> {
        let mut key = Decoder::from(record.key.clone());
        let kind = key.i16().ok()?;
        let name = key.string(false).ok()?;
        let mut text = || key.string(false).ok();
        let item = match kind {
            _ if topic == TRANSACTIONS_TOPIC => Item::Transaction,
            _ if topic == SHARE_GROUPS_TOPIC => Item::Other,
            0 | 1 => Item::Offset(TopicPartition::new(text()?, key.i32().ok()?)),
            2 => Item::Classic,
            3 => Item::Epoch,
            5 => Item::Member(text()?),
            6 => Item::TargetEpoch,
            7 => Item::Target(text()?),
            8 => Item::Assignment(text()?),
            16 => Item::Regex(text()?),
            _ => Item::Other,
        };
        Some(Self { name, item })
    }
}

/// Reads a value, which begins with its version.
pub fn value<M: Message>(bytes: &Bytes) -> Option<M> {
    let mut input = Decoder::from(bytes.clone());
    let version = input.i16().ok()?;
    M::decode(&mut input, version).ok()
}

/// A value, with the offset of its record.
type Entry = (i64, Bytes);

/// What the record at an offset replaced.
struct Undo {
    at: i64,
    key: Key,
    producer: i64,
    before: Option<Entry>,
}

/// An offset that a group has committed, perhaps in an open transaction.
pub struct StoredOffset<'a> {
    pub key: &'a Key,
    pub partition: &'a TopicPartition,
    pub bytes: &'a Bytes,
}

#[derive(Default)]
pub struct Table {
    entries: SortedMap<Key, Entry>,
    /// What open transactions will commit, with their producers.
    undecided: SortedMap<(Key, i64), Entry>,
    /// One for each change, in the order of the records.
    undo: Vec<Undo>,
}

impl Table {
    /// Takes the next record. `None` if it cannot be read.
    pub fn take(&mut self, topic: &str, record: &LogRecord) -> Option<()> {
        let at = record.offset;
        if record.is_control {
            let commits = *record.key.get(3)? == 1;
            let own = self.undecided.iter().filter(|((_, producer), _)| *producer == record.producer);
            for (key, entry) in Vec::from_iter(own.map(|((key, _), entry)| (key.clone(), entry.clone()))) {
                self.change(at, key.clone(), record.producer, None);
                // Of two offsets the one with the later record counts, whenever its transaction ended.
                if commits && self.entries.get(&key).is_none_or(|present| present.0 < entry.0) {
                    self.change(at, key, NO_PRODUCER, Some(entry));
                }
            }
            return Some(());
        }
        let key = Key::read(topic, record)?;
        if record.value.is_none() {
            for producer in Vec::from_iter(self.undecided(&key).map(|(producer, _)| producer)) {
                self.change(at, key.clone(), producer, None);
            }
        }
        self.change(at, key, record.producer, record.value.clone().map(|value| (at, value)));
        Some(())
    }

    fn change(&mut self, at: i64, key: Key, producer: i64, entry: Option<Entry>) {
        let before = self.set(key.clone(), producer, entry);
        self.undo.push(Undo { at, key, producer, before });
    }

    fn set(&mut self, key: Key, producer: i64, entry: Option<Entry>) -> Option<Entry> {
        match (producer, entry) {
            (NO_PRODUCER, Some(entry)) => self.entries.insert(key, entry),
            (NO_PRODUCER, None) => self.entries.remove(&key),
            (_, Some(entry)) => self.undecided.insert((key, producer), entry),
            (_, None) => self.undecided.remove(&(key, producer)),
        }
    }

    /// Takes back the records from this offset on.
    pub fn revert(&mut self, from: i64) {
        while let Some(Undo { key, producer, before, .. }) = self.undo.pop_if(|undo| undo.at >= from) {
            self.set(key, producer, before);
        }
    }

    pub fn get<M: Message>(&self, key: &Key) -> Option<M> {
        value(&self.entries.get(key)?.1)
    }

    /// The offset of a key's record.
    pub fn offset(&self, key: &Key) -> Option<Offset> {
        Some(Offset(self.entries.get(key)?.0))
    }

    pub fn keys(&self) -> impl Iterator<Item = &Key> {
        self.entries.keys()
    }

    /// Everything that is decided of a group.
    pub fn of<'a>(&'a self, name: &'a Str) -> impl Iterator<Item = (&'a Item, &'a Bytes)> {
        let from = self.entries.range(Key::new(name, Item::Classic)..);
        from.take_while(move |(key, _)| key.name == *name).map(|(key, (_, value))| (&key.item, value))
    }

    /// The values of a key in open transactions, with their producers.
    pub fn undecided(&self, key: &Key) -> impl Iterator<Item = (i64, &Bytes)> {
        let own = self.undecided.range((key.clone(), i64::MIN)..=(key.clone(), i64::MAX));
        own.map(|((_, producer), (_, value))| (*producer, value))
    }

    /// The offsets of all groups, also those in open transactions.
    pub fn offsets(&self) -> impl Iterator<Item = StoredOffset<'_>> {
        let all = self.entries.iter().chain(self.undecided.iter().map(|((key, _), entry)| (key, entry)));
        all.filter_map(|(key, (_, value))| match &key.item {
            Item::Offset(partition) => Some(StoredOffset { key, partition, bytes: value }),
            _ => None,
        })
    }

    /// Whether a group has an offset in an open transaction.
    pub fn has_undecided(&self, name: &Str) -> bool {
        let next = self.undecided.range((Key::new(name, Item::Classic), i64::MIN)..).next();
        next.is_some_and(|((key, _), _)| key.name == *name)
    }
}
