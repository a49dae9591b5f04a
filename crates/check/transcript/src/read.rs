//! Reads the content of any message or coordinator's record from its bytes, by its layout.

use collections::SortedMap;
use protocol::batch::{Batch, Batches, ControlRecord, ControlType, Record};
use protocol::topics::{METADATA_TOPIC, OFFSETS_TOPIC, SHARE_GROUPS_TOPIC};
use protocol::{ApiKey, Bytes, Chunks, Decoder, ErrorCode, NodeId, Str, TopicPartition, Uuid};
use runtime::Frame;

use crate::content::{BatchSpan, Content, Part, Value};
use crate::layout::{self, APIS, CONSUMERS, Field, GROUPS, Layout, Role, SHARES, TRANSACTIONS, Type};

/// The names of topics by their ids.
pub type Topics = SortedMap<Uuid, Str>;

pub fn message(frame: Frame, version: i16, body: &Chunks, topics: &Topics) -> Content {
    let mut reader = Reader::new(topics, frame.is_answer);
    let layout = layout::find(APIS, frame.api.code(), frame.is_answer);
    let read = layout.and_then(|layout| reader.message(layout, version, Decoder::new(body.clone())));
    reader.finish(read)
}

/// The kind and the content of a coordinator's record.
pub fn record(topic: &str, record: &Record, topics: &Topics) -> (&'static str, Content) {
    let table = match topic {
        OFFSETS_TOPIC => GROUPS,
        SHARE_GROUPS_TOPIC => SHARES,
        _ => TRANSACTIONS,
    };
    let mut reader = Reader::new(topics, false);
    let mut kind = "unknown";
    let mut read = || {
        let mut key = Decoder::from(record.key.clone()?);
        let number = key.i16().ok()?;
        let layout = layout::find(table, number, false)?;
        kind = layout.name.trim_end_matches("Key").trim_start_matches("ConsumerGroup");
        reader.message(layout, 0, key)?;
        match &record.value {
            Some(value) => reader.versioned(layout::find(table, number, true)?, value.clone()),
            None => {
                reader.push("tombstone", Value::Flag);
                Some(())
            }
        }
    };
    let read = read();
    (kind, reader.finish(read))
}

pub fn span(batch: &Batch) -> BatchSpan {
    let header = &batch.header;
    let marker = || {
        let record = batch.records().ok()?.next()?.ok()?;
        Some(ControlRecord::kind_of(&record)? == ControlType::Commit)
    };
    BatchSpan {
        base: header.base_offset.0,
        last: header.last_offset().0,
        records: header.count,
        producer: (header.producer_id, header.producer_epoch),
        sequence: header.base_sequence,
        is_transactional: header.is_transactional(),
        marker: (header.is_control() && header.is_transactional()).then(marker).flatten(),
    }
}

/// Its functions return `None` if the bytes are malformed.
struct Reader<'a> {
    topics: &'a Topics,
    is_response: bool,
    input: Decoder,
    version: i16,
    is_flexible: bool,
    topic: Option<Str>,
    /// The partition of the fields that follow.
    partition: Option<TopicPartition>,
    /// The number of partitions so far.
    partitions: usize,
    /// Whether the fields that follow are left out.
    is_hidden: bool,
    /// The label that stands before the next field, if one follows.
    heading: Option<&'static str>,
    /// Whether the last number of this struct was an error, which belongs to a partition that follows it at once.
    is_behind_error: bool,
    parts: Vec<Part>,
}

impl<'a> Reader<'a> {
    fn new(topics: &'a Topics, is_response: bool) -> Self {
        Self {
            topics,
            is_response,
            input: Decoder::new(Chunks::new()),
            version: 0,
            is_flexible: false,
            topic: None,
            partition: None,
            partitions: 0,
            is_hidden: false,
            heading: None,
            is_behind_error: false,
            parts: Vec::new(),
        }
    }

    fn finish(mut self, read: Option<()>) -> Content {
        if read.is_none() {
            self.is_hidden = false;
            self.push("malformed", Value::Flag);
        }
        Content { parts: self.parts }
    }

    fn message(&mut self, layout: &Layout, version: i16, input: Decoder) -> Option<()> {
        let outer = (std::mem::replace(&mut self.input, input), self.version, self.is_flexible);
        self.version = version;
        self.is_flexible = layout.flexible.has(version);
        let read = self.fields(layout.fields);
        (self.input, self.version, self.is_flexible) = outer;
        read
    }

    /// A message that begins with its version.
    fn versioned(&mut self, layout: &Layout, bytes: Bytes) -> Option<()> {
        let mut input = Decoder::from(bytes);
        self.message(layout, input.i16().ok()?, input)
    }

    fn fields(&mut self, fields: &[Field]) -> Option<()> {
        let version = self.version;
        for field in fields.iter().filter(|it| it.versions.has(version) && !it.tagged.has(version)) {
            self.field(field)?;
        }
        for _ in 0..if self.is_flexible { self.input.tag_count().ok()? } else { 0 } {
            let (tag, end) = self.input.tag().ok()?;
            match fields.iter().find(|it| it.tagged.has(version) && it.tag == tag) {
                Some(field) => self.field(field)?,
                None => drop(self.input.unknown_tag(tag, end).ok()?),
            }
        }
        Some(())
    }

    fn field(&mut self, field: &Field) -> Option<()> {
        let was_hidden = self.is_hidden;
        self.is_hidden |= field.role == Role::Hidden;
        if field.role == Role::Heading && self.heading.is_none() {
            self.heading = Some(field.label);
        }
        match &field.ty {
            Type::Struct(fields) if field.nullable.has(self.version) => {
                let mark = self.input.i8().ok()?;
                if mark > 0 || (mark == 0 && !field.tagged.has(self.version)) {
                    self.inner(fields)?;
                }
            }
            ty => self.value(field, ty)?,
        }
        if field.role == Role::Heading {
            self.heading = None;
        }
        self.is_hidden = was_hidden;
        Some(())
    }

    /// A struct, at whose end its topic and its partition end.
    fn inner(&mut self, fields: &[Field]) -> Option<()> {
        let topic = self.topic.clone();
        let partition = self.partition.clone();
        let partitions = self.partitions;
        self.is_behind_error = false;
        self.fields(fields)?;
        let own = std::mem::replace(&mut self.topic, topic);
        if let Some(own) = own.filter(|own| partitions == self.partitions && self.topic.as_ref() != Some(own)) {
            self.push("topic", Value::Name(own));
        }
        self.partition = partition;
        Some(())
    }

    fn value(&mut self, field: &Field, ty: &Type) -> Option<()> {
        let flexible = self.is_flexible;
        match ty {
            Type::Int8 => self.input.i8().map(|number| self.number(field, number.into())).ok(),
            Type::Int16 => self.input.i16().map(|number| self.number(field, number.into())).ok(),
            Type::Int32 => self.input.i32().map(|number| self.number(field, number.into())).ok(),
            Type::Int64 => self.input.i64().map(|number| self.number(field, number)).ok(),
            Type::Uuid => self.input.uuid().map(|id| self.topic_id(field, id)).ok(),
            Type::String => self.input.nullable_string(flexible, true).map(|text| self.text(field, text)).ok(),
            Type::Bytes => self.input.nullable_bytes(flexible, true).map(|bytes| self.bytes(field, bytes)).ok(),
            Type::Records => self.input.nullable_records(flexible, true).map(|bytes| self.records(bytes)).ok(),
            Type::Struct(fields) => self.inner(fields),
            Type::Array(element) => {
                let count =
                    if flexible { i64::from(self.input.uvarint().ok()?) - 1 } else { self.input.i32().ok()?.into() };
                let count = usize::try_from(count).unwrap_or(0);
                if count > self.input.remaining() {
                    return None;
                }
                (0..count).try_for_each(|_| self.value(field, element))
            }
        }
    }

    fn number(&mut self, field: &Field, number: i64) {
        let is_behind_error = std::mem::replace(&mut self.is_behind_error, field.role == Role::Error && number != 0);
        let value = match field.role {
            Role::Words(words) => match usize::try_from(number).ok().and_then(|index| words.get(index)) {
                Some(&"") => return,
                Some(word) => Value::Word(word),
                None => Value::Number(number),
            },
            Role::Flag | Role::Error if number == 0 => return,
            Role::Flag => Value::Flag,
            Role::Error => Value::Error(ErrorCode::from_code(number as i16)),
            _ if field.usual == Some(number)
                || (number == -1 && ["high watermark", "log start"].contains(&field.label)) =>
            {
                return;
            }
            Role::Node => Value::Nodes(vec![NodeId(number as i32)]),
            Role::Partition if !self.is_hidden && self.topic.is_some() => {
                let partition = self.topic.clone().map(|topic| TopicPartition::new(topic, number as i32));
                self.partitions += 1;
                if matches!(field.ty, Type::Array(_)) {
                    Value::Partitions(partition.into_iter().collect())
                } else {
                    self.partition.clone_from(&partition);
                    let error = match self.parts.last_mut() {
                        Some(part) if is_behind_error => part.fields.pop(),
                        _ => None,
                    };
                    return self.parts.push(Part { partition, fields: error.into_iter().collect() });
                }
            }
            _ => Value::Number(number),
        };
        self.push(field.label, value);
    }

    fn topic_id(&mut self, field: &Field, id: Uuid) {
        if field.role == Role::Topic && !id.is_zero() {
            let metadata = || (id == Uuid::METADATA_TOPIC).then_some(Str::from_static(METADATA_TOPIC));
            self.topic = Some(self.topics.get(&id).cloned().or_else(metadata).unwrap_or_else(|| id.to_string().into()));
        }
    }

    fn text(&mut self, field: &Field, text: Option<Str>) {
        let Some(text) = text.filter(|text| !text.is_empty() && !self.is_hidden) else { return };
        if field.role == Role::Topic {
            self.topic = Some(text.detached());
        } else {
            self.push(field.label, Value::Name(text.detached()));
        }
    }

    fn bytes(&mut self, field: &Field, bytes: Option<Bytes>) {
        let Some(bytes) = bytes else { return };
        if field.role == Role::Assignment {
            // Other protocols than that of consumers have other bytes here.
            let _ = self.versioned(&CONSUMERS[0], bytes);
        } else if let Some(api) = bytes.first_chunk().and_then(|key| ApiKey::from_code(i16::from_be_bytes(*key))) {
            self.push(field.label, Value::Word(api.name()));
        }
    }

    fn records(&mut self, bytes: Option<Chunks>) {
        let batches: Vec<BatchSpan> =
            Batches::new(bytes.unwrap_or_default()).map_while(Result::ok).map(|batch| span(&batch)).collect();
        if !batches.is_empty() {
            self.push("records", if self.is_response { Value::Stored(batches) } else { Value::Produced(batches) });
        }
    }

    fn push(&mut self, label: &'static str, value: Value) {
        if self.is_hidden {
            return;
        }
        if let Some(heading) = self.heading.take() {
            self.push(heading, Value::Heading);
        }
        if self.parts.last().is_none_or(|part| part.partition != self.partition) {
            self.parts.push(Part { partition: self.partition.clone(), fields: Vec::new() });
        }
        let fields = &mut self.parts.last_mut().expect("just made").fields;
        match (fields.last_mut(), value) {
            (Some((own, Value::Nodes(list))), Value::Nodes(more)) if *own == label => list.extend(more),
            (Some((_, Value::Partitions(list))), Value::Partitions(more)) => list.extend(more),
            (_, value) => fields.push((label, value)),
        }
    }
}
