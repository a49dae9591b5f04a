//! The properties of Kafka's clients: which loads they concern, and which key of a load stands for each.

use crate::document::TomlValue;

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
pub struct ClientProperty {
    pub name: &'static str,
    pub of: Of,
    /// The key of a load that stands for it; empty if it stays in `config`.
    pub key: &'static str,
    pub form: Form,
}

const fn property(name: &'static str, of: Of, key: &'static str, form: Form) -> ClientProperty {
    ClientProperty { name, of, key, form }
}

const CODECS: Form =
    Form::Words(&[("none", "none"), ("gzip", "gzip"), ("snappy", "snappy"), ("lz4", "lz4"), ("zstd", "zstd")]);
const ASSIGNORS: Form = Form::Words(&[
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
const RESETS: Form = Form::Words(&[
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
const PARTITIONERS: Form = Form::Words(&[
    ("RoundRobinPartitioner", "round-robin"),
    ("DefaultPartitioner", "sticky"),
    ("UniformStickyPartitioner", "sticky"),
]);
const ACQUIRE_MODES: Form = Form::Words(&[("batch_optimized", "batch_optimized"), ("record_limit", "record_limit")]);
const ISOLATIONS: Form = Form::Words(&[("read_committed", "read_committed"), ("read_uncommitted", "read_uncommitted")]);

/// Of two properties with one key, the first one counts.
pub const PROPERTIES: &[ClientProperty] = &[
    property("request.timeout.ms", Of::All, "request_timeout", Form::Millis),
    property("socket.connection.setup.timeout.ms", Of::All, "", Form::Count(1)),
    property("reconnect.backoff.ms", Of::All, "", Form::Count(1)),
    property("reconnect.backoff.max.ms", Of::All, "", Form::Count(1)),
    property("retry.backoff.ms", Of::All, "", Form::Count(1)),
    property("retry.backoff.max.ms", Of::All, "", Form::Count(1)),
    property("metadata.max.age.ms", Of::All, "", Form::Count(1)),
    property("send.buffer.bytes", Of::All, "", Form::Count(-1)),
    property("receive.buffer.bytes", Of::All, "", Form::Count(-1)),
    property("acks", Of::Producers, "acks", Form::Words(&[("all", "all"), ("-1", "all"), ("0", "0"), ("1", "1")])),
    property("batch.size", Of::Producers, "batch", Form::Bytes),
    property("batch.size", Of::Pipelines, "", Form::Count(0)),
    property("linger.ms", Of::Producers, "linger", Form::Millis),
    property("linger.ms", Of::Pipelines, "", Form::Count(0)),
    property("compression.type", Of::Producers, "compression", CODECS),
    property("compression.type", Of::Pipelines, "", CODECS),
    property("delivery.timeout.ms", Of::Producers, "timeout", Form::Millis),
    property("enable.idempotence", Of::Producers, "idempotent", Form::Flag),
    property("max.in.flight.requests.per.connection", Of::Producers, "in_flight", Form::Count(1)),
    property("partitioner.class", Of::Writers, "partitioner", PARTITIONERS),
    property("buffer.memory", Of::Writers, "", Form::Count(1)),
    property("max.request.size", Of::Writers, "", Form::Count(1)),
    property("max.block.ms", Of::Writers, "", Form::Count(0)),
    property("retries", Of::Writers, "", Form::Count(0)),
    property("transaction.timeout.ms", Of::Transactions, "transaction_timeout", Form::Millis),
    property("client.rack", Of::Readers, "rack", Form::Text),
    property("fetch.min.bytes", Of::Readers, "fetch_min", Form::Bytes),
    property("fetch.max.bytes", Of::Readers, "fetch_max", Form::Bytes),
    property("fetch.max.wait.ms", Of::Readers, "fetch_wait", Form::Millis),
    property("max.partition.fetch.bytes", Of::Readers, "fetch", Form::Bytes),
    property("check.crcs", Of::Readers, "", Form::Flag),
    property("isolation.level", Of::Consumers, "isolation", ISOLATIONS),
    property("group.id", Of::Readers, "group", Form::Text),
    property(
        "group.protocol",
        Of::Members,
        "protocol",
        Form::Words(&[("classic", "classic"), ("consumer", "consumer")]),
    ),
    property("group.instance.id", Of::Members, "static", Form::Presence),
    property("max.poll.records", Of::Members, "", Form::Count(1)),
    property("max.poll.interval.ms", Of::Members, "", Form::Count(1)),
    property("session.timeout.ms", Of::ClassicMembers, "", Form::Count(1)),
    property("heartbeat.interval.ms", Of::ClassicMembers, "", Form::Count(1)),
    property("partition.assignment.strategy", Of::ClassicMembers, "assignor", ASSIGNORS),
    property(
        "group.remote.assignor",
        Of::ModernMembers,
        "assignor",
        Form::Words(&[("uniform", "uniform"), ("range", "range")]),
    ),
    property("share.acquire.mode", Of::ShareMembers, "", ACQUIRE_MODES),
    property("share.isolation.level", Of::ShareMembers, "isolation", ISOLATIONS),
    property("share.auto.offset.reset", Of::ShareMembers, "", Form::Words(&[("earliest", "")])),
    property("share.record.lock.duration.ms", Of::ShareMembers, "", Form::Count(1)),
    property("share.delivery.count.limit", Of::ShareMembers, "", Form::Count(1)),
    property("share.partition.max.record.locks", Of::ShareMembers, "", Form::Count(1)),
    property("share.session.timeout.ms", Of::ShareMembers, "", Form::Count(1)),
    property("share.heartbeat.interval.ms", Of::ShareMembers, "", Form::Count(1)),
    property("auto.offset.reset", Of::Committers, "reset", RESETS),
    property("enable.auto.commit", Of::Committers, "commit", Form::Words(&[("true", ""), ("false", "after work")])),
    property("auto.commit.interval.ms", Of::Committers, "commit", Form::Interval),
];

/// Kafka's other properties of clients, by how their names begin.
const IDLE: &[&str] = &[
    "allow.auto.create.topics",
    "bootstrap.servers",
    "client.dns.lookup",
    "client.id",
    "compression.",
    "connections.max.idle.ms",
    "default.api.timeout.ms",
    "enable.metrics.push",
    "exclude.internal.topics",
    "interceptor.classes",
    "key.",
    "metadata.",
    "metric.reporters",
    "metrics.",
    "partitioner.",
    "sasl.",
    "security.",
    "share.acknowledgement.mode",
    "socket.",
    "ssl.",
    "transactional.id",
    "value.",
];

/// Whether Kafka's clients have a property.
pub fn is_known(name: &str) -> bool {
    PROPERTIES.iter().any(|known| known.name == name) || IDLE.iter().any(|start| name.starts_with(start))
}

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
