//! The fields of a message or a record that are worth showing, and their text.

use std::fmt::{self, Write as _};

use collections::StableSort;
use history::hosts::node_name;
use protocol::{ErrorCode, NodeId, Str, TopicPartition};

/// The most partitions of one line.
const PARTITIONS_MAX: usize = 6;
/// The labels that a brief text leaves out.
const DETAILS: &[&str] = &[
    "client transaction version",
    "previous producer",
    "replica epoch",
    "session",
    "session epoch",
    "transaction version",
];
/// The length of the random end of a member's id, and how much of it is shown.
const MEMBER_END: (usize, usize) = (36, 4);

/// The header of a batch of records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchSpan {
    pub base: i64,
    pub last: i64,
    pub records: i32,
    /// The id is -1 without idempotence.
    pub producer: (i64, i16),
    pub sequence: i32,
    pub is_transactional: bool,
    /// Whether it commits, if it is a marker.
    pub marker: Option<bool>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Value {
    /// Only the label is shown.
    Flag,
    /// A label for the fields that follow.
    Heading,
    Number(i64),
    Name(Str),
    /// Only the word is shown.
    Word(&'static str),
    Error(ErrorCode),
    Nodes(Vec<NodeId>),
    Partitions(Vec<TopicPartition>),
    /// Batches that have no offsets yet.
    Produced(Vec<BatchSpan>),
    Stored(Vec<BatchSpan>),
}

/// Fields that follow each other and are about one partition, or about none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Part {
    pub partition: Option<TopicPartition>,
    pub(crate) fields: Vec<(&'static str, Value)>,
}

impl Part {
    /// All numbers with this label.
    pub fn numbers(&self, label: &'static str) -> impl Iterator<Item = i64> {
        self.fields.iter().filter_map(move |field| match field {
            (own, Value::Number(number)) if *own == label => Some(*number),
            _ => None,
        })
    }

    pub fn number(&self, label: &'static str) -> Option<i64> {
        self.numbers(label).next()
    }

    pub fn error(&self) -> Option<ErrorCode> {
        self.fields.iter().find_map(|(_, value)| if let Value::Error(error) = value { Some(*error) } else { None })
    }

    pub fn batches(&self) -> &[BatchSpan] {
        let lists = self.fields.iter().filter_map(|(_, value)| match value {
            Value::Produced(batches) | Value::Stored(batches) => Some(&batches[..]),
            _ => None,
        });
        lists.last().unwrap_or_default()
    }

    fn text(&self, only: &[TopicPartition], without: &[&str]) -> Option<String> {
        let mut fields = self.fields.iter().filter(|(label, _)| !without.contains(label)).peekable();
        fields.peek()?;
        let mut out = self.partition.as_ref().map(ToString::to_string).unwrap_or_default();
        let mut separator = if out.is_empty() { "" } else { " " };
        for (label, value) in fields {
            out.push_str(if *label == "epoch" && out.ends_with(|last: char| last.is_ascii_digit()) {
                " "
            } else {
                separator
            });
            let _ = write_field(&mut out, label, value, only);
            separator = if *value == Value::Heading { " " } else { ", " };
        }
        Some(out)
    }
}

/// What a message or a record says.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Content {
    pub(crate) parts: Vec<Part>,
}

impl Content {
    fn fields(&self) -> impl Iterator<Item = &(&'static str, Value)> {
        self.parts.iter().flat_map(|part| &part.fields)
    }

    /// The fields of a partition.
    pub fn part(&self, partition: &TopicPartition) -> Option<&Part> {
        self.parts.iter().find(|part| part.partition.as_ref() == Some(partition))
    }

    /// All partitions that it names.
    pub fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        let listed =
            self.fields().flat_map(|(_, value)| if let Value::Partitions(list) = value { &list[..] } else { &[] });
        self.parts.iter().filter_map(|part| part.partition.as_ref()).chain(listed)
    }

    /// The first number with this label.
    pub fn number(&self, label: &'static str) -> Option<i64> {
        self.parts.iter().find_map(|part| part.number(label))
    }

    /// The names and words with this label.
    pub fn names(&self, label: &'static str) -> impl Iterator<Item = &str> {
        self.fields().filter(move |(own, _)| *own == label).filter_map(|(_, value)| match value {
            Value::Name(name) => Some(name.as_str()),
            Value::Word(word) => Some(*word),
            _ => None,
        })
    }

    pub fn name(&self, label: &'static str) -> Option<&str> {
        self.names(label).next()
    }

    /// Whether it has a field with this label.
    pub fn has(&self, label: &str) -> bool {
        self.fields().any(|(own, _)| *own == label)
    }

    /// The ids of all producers that it names.
    pub fn producers(&self) -> impl Iterator<Item = i64> {
        let batches = self.parts.iter().flat_map(Part::batches).map(|batch| batch.producer.0);
        self.parts.iter().flat_map(|part| part.numbers("producer")).chain(batches).filter(|id| *id >= 0)
    }

    /// The first error of the whole or of these partitions. An empty list stands for all partitions.
    pub fn error(&self, only: &[TopicPartition]) -> Option<ErrorCode> {
        self.parts_of(only).find_map(Part::error)
    }

    /// The error of exactly this partition, or of the whole.
    pub fn error_of(&self, partition: Option<&TopicPartition>) -> Option<ErrorCode> {
        self.parts.iter().filter(|part| part.partition.as_ref() == partition).find_map(Part::error)
    }

    fn parts_of(&self, only: &[TopicPartition]) -> impl Iterator<Item = &Part> {
        self.parts.iter().filter(|part| part.partition.as_ref().is_none_or(|it| only.is_empty() || only.contains(it)))
    }

    /// One line, without the fields of other partitions than these. An empty list stands for all partitions.
    pub fn text(&self, only: &[TopicPartition]) -> String {
        self.text_without(only, &[])
    }

    /// The same without the details.
    pub fn brief(&self, only: &[TopicPartition]) -> String {
        self.text_without(only, if self.error_of(None).is_some() { &[] } else { DETAILS })
    }

    fn text_without(&self, only: &[TopicPartition], without: &[&str]) -> String {
        let mut texts = Vec::new();
        let mut partitions = 0;
        for (part, text) in self.parts_of(only).filter_map(|part| Some((part, part.text(only, without)?))) {
            partitions += usize::from(part.partition.is_some());
            if part.partition.is_none() || partitions <= PARTITIONS_MAX {
                texts.push(text);
            }
        }
        texts.extend((partitions > PARTITIONS_MAX).then(|| format!("{} more partitions", partitions - PARTITIONS_MAX)));
        texts.join("; ")
    }
}

fn write_field(out: &mut String, label: &str, value: &Value, only: &[TopicPartition]) -> fmt::Result {
    match value {
        Value::Flag | Value::Heading => write!(out, "{label}"),
        Value::Number(number) => write!(out, "{label} {number}"),
        Value::Name(name) => write!(out, "{label} {}", short(name).escape_debug()),
        Value::Word(word) => write!(out, "{word}"),
        Value::Error(error) => write!(out, "{error}"),
        Value::Nodes(nodes) => {
            let names: Vec<String> = nodes.iter().map(|node| node_name(*node)).collect();
            write!(out, "{label} {}", names.join(","))
        }
        Value::Partitions(list) => {
            let mut list: Vec<&TopicPartition> = list.iter().collect();
            list.stable_sort_by_key(|it| !only.contains(it));
            out.push('{');
            for (index, partition) in list.iter().enumerate().take(2 * PARTITIONS_MAX) {
                match index.checked_sub(1).map(|before| list[before].topic == partition.topic) {
                    Some(true) => write!(out, ",{}", partition.partition)?,
                    Some(false) => write!(out, " {partition}")?,
                    None => write!(out, "{partition}")?,
                }
            }
            write!(out, "{}}}", if list.len() > 2 * PARTITIONS_MAX { ",…" } else { "" })
        }
        Value::Produced(batches) => {
            let records: i64 = batches.iter().map(|batch| i64::from(batch.records)).sum();
            write!(out, "{records} record{}", if records == 1 { "" } else { "s" })?;
            match batches.first() {
                Some(BatchSpan { producer: (id @ 0.., epoch), sequence, .. }) => {
                    write!(out, " of producer {id} epoch {epoch}, sequence {sequence}")
                }
                _ => Ok(()),
            }
        }
        Value::Stored(batches) => match batches.first().zip(batches.last()) {
            Some((first, last)) => write!(out, "records {}..{}", first.base, last.last),
            None => Ok(()),
        },
    }
}

/// A member's id ends with a UUID, of which the beginning is enough.
fn short(name: &str) -> &str {
    let (whole, shown) = MEMBER_END;
    let is_uuid = |end: &str| end.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    match name.len().checked_sub(whole) {
        Some(start) if name.get(start..).is_some_and(is_uuid) => name.get(..start + shown).unwrap_or(name),
        _ => name,
    }
}

/// The words of a text, so that the name of a host, a partition, a group or a transactional id is one word.
pub fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && !"-_./~".contains(letter));
    words.map(|word| word.trim_end_matches('.')).filter(|word| !word.is_empty())
}
