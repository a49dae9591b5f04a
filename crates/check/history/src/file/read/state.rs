//! What has been read so far, and the fields that many types of lines have.

use collections::SortedMap;
use protocol::{Str, TopicPartition};

use super::declarations::Declarations;
use crate::clients::{History, Transaction};
use crate::file::error::{quoted, suggestion};
use crate::file::fields::{Field, Fields, Read, ZERO_NS};
use crate::ids::ClientId;
use crate::run::{Run, ValueName};
use crate::sends::{Send, Value};

#[derive(Default)]
pub struct Reader {
    /// Its history is filled in at the end. Until then all times count from [`ZERO_NS`].
    pub run: Run<'static>,
    /// Without sends and reads.
    pub history: History,
    /// In the order of the file, in which values have the numbers of their first mention.
    pub sends: Vec<Send>,
    pub reads: Vec<crate::reads::Read>,
    pub has_begun: bool,
    pub declarations: Declarations,
    pub end: Option<End>,
    /// The index of each topic's first partition, and the number of its partitions.
    pub topics: SortedMap<Str, (u32, u32)>,
    pub loads: SortedMap<String, u16>,
    pub values: SortedMap<ValueName, u64>,
    /// By value: the line of its send, or 0.
    pub sent_in: Vec<u64>,
    pub keys: SortedMap<ValueName, u64>,
    /// By value: the `order` of its send, or 0.
    pub order: Vec<u64>,
    /// By load: whether its sends have an `order`.
    pub has_order: SortedMap<u16, bool>,
    /// The indexes of the sends that named no partition.
    pub unplaced: Vec<usize>,
    /// By read: whether it follows a seek.
    pub seeks: Vec<bool>,
    pub transactions: SortedMap<ValueName, Named<Transaction>>,
    /// By partition, and whether it was read with `read_committed`.
    pub read_back: SortedMap<(u32, bool), Named<crate::read_back::PartitionRead>>,
    /// The latest time so far.
    pub latest_ns: u64,
}

/// Something that lines may name before or after the line that describes it.
pub struct Named<T> {
    pub item: T,
    /// The first line that named it.
    pub line: u64,
    pub is_described: bool,
}

/// What the last line says about things that are put together after it.
pub struct End {
    /// Whether the members of groups went on until a stated time.
    pub groups_went_on: bool,
}

/// The name in a field. A number means the same in a string, since consumers read bytes.
pub fn name(field: Field<'_>) -> Read<ValueName> {
    let label = field.label()?;
    let is_plain = label == "0" || label.starts_with(|first: char| matches!(first, '1'..='9'));
    Ok(match label.parse() {
        Ok(number) if is_plain => ValueName::Number(number),
        _ => ValueName::Text(label.into()),
    })
}

/// The number of a name in the order of their first mention.
pub fn number_of(names: &mut SortedMap<ValueName, u64>, field: Field<'_>) -> Read<u64> {
    let next = names.len() as u64;
    Ok(*names.entry(name(field)?).or_insert(next))
}

/// A partition of any topic, also of one without a line.
pub(crate) fn any_partition(topic: Field<'_>, partition: Field<'_>) -> Read<TopicPartition> {
    Ok(TopicPartition::new(&*topic.text()?, partition.within(0..=i32::MAX.into())?))
}

impl Reader {
    pub fn time(&mut self, field: Field<'_>) -> Read<u64> {
        let at_ns = field.instant()?;
        self.latest_ns = self.latest_ns.max(at_ns);
        Ok(at_ns)
    }

    /// A time that must not be before another one.
    pub fn time_after(&mut self, field: Field<'_>, name: &str, before_ns: u64) -> Read<u64> {
        let at_ns = self.time(field)?;
        if at_ns < before_ns {
            let as_written = i128::from(before_ns) - i128::from(ZERO_NS);
            return Err(field.wrong(&format!("at least `{name}`, {as_written}")));
        }
        Ok(at_ns)
    }

    /// The index of a topic's first partition, and the number of its partitions.
    pub fn topic(&self, field: Field<'_>) -> Read<(u32, u32)> {
        let name = field.text()?;
        self.topics.get(&*name).copied().ok_or_else(|| {
            let advice = suggestion(&name, self.topics.keys().map(|known| &**known));
            field.error(format!("the topic {} is not declared by an earlier `topic` line; {advice}", quoted(&name)))
        })
    }

    /// The index of a partition.
    pub fn index(&self, topic: Field<'_>, partition: Field<'_>) -> Read<u32> {
        let (first, count) = self.topic(topic)?;
        Ok(first + partition.within::<u32>(0..=i64::from(count) - 1)?)
    }

    /// The index of the partition in `topic` and `partition`.
    pub fn partition(&self, fields: &Fields<'_>) -> Read<u32> {
        self.index(fields.need("topic")?, fields.need("partition")?)
    }

    /// The client in `load` and `client`.
    pub fn client(&self, fields: &Fields<'_>) -> Read<ClientId> {
        let field = fields.need("load")?;
        let name = field.text()?;
        let load = self.loads.get(&*name).ok_or_else(|| {
            let advice = suggestion(&name, self.loads.keys().map(String::as_str));
            field.error(format!("the workload {} is not declared by an earlier `load` line; {advice}", quoted(&name)))
        })?;
        let client = fields.maybe("client", |field| field.within(0..=u16::MAX.into()))?;
        Ok(ClientId::new(*load, client.unwrap_or(0)))
    }

    /// The value that a consumer got. `null` stands for bytes that name no send.
    pub fn value(&mut self, fields: &Fields<'_>) -> Read<Value> {
        match fields.nullable("value").ok_or_else(|| fields.missing("value"))?.unless_null() {
            Some(field) => number_of(&mut self.values, field).map(Value::Of),
            None => Ok(Value::Foreign),
        }
    }

    /// The transaction that a field names.
    pub fn transaction(&mut self, fields: &Fields<'_>, field: Field<'_>) -> Read<&mut Named<Transaction>> {
        let new = || Named { item: Transaction::default(), line: fields.number(), is_described: false };
        Ok(self.transactions.entry(name(field)?).or_insert_with(new))
    }
}
