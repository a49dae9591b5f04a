//! Describes a Kafka client property: which loads it affects, and how its value becomes that of a key.

use crate::syntax::document::TomlValue;

/// The loads on which a property has an effect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Of {
    All,
    /// Loads that produce, and pipelines.
    Writers,
    Producers,
    Pipelines,
    Transactions,
    /// Loads that consume, and pipelines.
    Readers,
    Consumers,
    /// Readers in a group; those of one protocol; those that are no pipelines.
    Members,
    ClassicMembers,
    ModernMembers,
    Committers,
    /// Members of share groups.
    ShareMembers,
}

/// How a value is written.
#[derive(Clone, Copy)]
pub enum Form {
    Text,
    Flag,
    /// A number from this one on.
    Count(i64),
    Millis,
    Bytes,
    /// Kafka's words in any case, each with that of a load, or none if it changes nothing.
    Words(&'static [(&'static str, &'static str)]),
    /// `every TIME`.
    Interval,
    /// Any value means `true`.
    Presence,
}

/// A property of Kafka's clients.
#[derive(Clone, Copy)]
pub struct ClientProperty {
    pub name: &'static str,
    pub of: Of,
    /// The key of a load that stands for it; empty if it stays in `config`.
    pub key: &'static str,
    pub form: Form,
}

pub const CODECS: Form =
    Form::Words(&[("none", "none"), ("gzip", "gzip"), ("snappy", "snappy"), ("lz4", "lz4"), ("zstd", "zstd")]);
pub(crate) const ASSIGNORS: Form = Form::Words(&[
    ("RangeAssignor", "range"),
    ("CooperativeStickyAssignor", "cooperative-sticky"),
    ("RoundRobinAssignor", "round-robin"),
    ("StickyAssignor", "sticky"),
    ("range", "range"),
    ("cooperative-sticky", "cooperative-sticky"),
    ("roundrobin", "round-robin"),
    ("sticky", "sticky"),
]);
/// With the words of librdkafka. A run is shorter than any duration, so that means the start of the log.
pub(crate) const RESETS: Form = Form::Words(&[
    ("earliest", "earliest"),
    ("latest", "latest"),
    ("none", "none"),
    ("by_duration", "earliest"),
    ("smallest", "earliest"),
    ("beginning", "earliest"),
    ("largest", "latest"),
    ("end", "latest"),
    ("error", "none"),
]);
pub(crate) const PARTITIONERS: Form = Form::Words(&[
    ("RoundRobinPartitioner", "round-robin"),
    ("DefaultPartitioner", "per-batch"),
    ("UniformStickyPartitioner", "per-batch"),
]);
pub(crate) const ACQUIRE_MODES: Form =
    Form::Words(&[("batch_optimized", "batch_optimized"), ("record_limit", "record_limit")]);
pub(crate) const ISOLATIONS: Form =
    Form::Words(&[("read_committed", "read_committed"), ("read_uncommitted", "read_uncommitted")]);

impl Of {
    pub const fn writes(self) -> bool {
        matches!(self, Self::All | Self::Writers | Self::Producers | Self::Transactions)
    }
}

/// A property of clients has a value of another form. The text says what is allowed.
#[derive(Debug, thiserror::Error)]
pub enum WrongForm {
    #[error("a whole number, {least} or more")]
    Number { least: i64 },
    #[error("true or false")]
    Flag,
    #[error("{}", allowed.join(", "))]
    Word { allowed: Vec<&'static str> },
}

impl Form {
    /// The value for a load, if it needs one.
    pub fn read(self, text: &str) -> Result<Option<TomlValue>, WrongForm> {
        let number = |least: i64| {
            let number = text.parse::<i64>().ok().filter(|number| (least..1 << 40).contains(number));
            number.ok_or(WrongForm::Number { least })
        };
        Ok(Some(match self {
            Self::Text => TomlValue::Text(text.to_owned()),
            Self::Presence => TomlValue::Boolean(true),
            Self::Flag => TomlValue::Boolean(text.to_ascii_lowercase().parse().map_err(|_| WrongForm::Flag)?),
            Self::Count(least) => TomlValue::Integer(number(least)?),
            Self::Millis => TomlValue::Text(format!("{}ms", number(0)?)),
            Self::Bytes => TomlValue::Text(format!("{}B", number(0)?)),
            Self::Interval => TomlValue::Text(format!("every {}ms", number(1)?)),
            Self::Words(words) => {
                // The first of a list counts, and a class needs no package.
                let first = text.split([',', ':']).next().and_then(|first| first.trim().rsplit('.').next());
                let found = words.iter().find(|(word, _)| first.is_some_and(|it| word.eq_ignore_ascii_case(it)));
                let Some((_, meant)) = found else {
                    return Err(WrongForm::Word { allowed: words.iter().map(|(word, _)| *word).collect() });
                };
                match *meant {
                    "" => return Ok(None),
                    word => word.parse().map_or_else(|_| TomlValue::Text(word.to_owned()), TomlValue::Integer),
                }
            }
        }))
    }
}
