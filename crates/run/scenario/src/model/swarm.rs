//! The values of `[swarm]`: which values of a scenario each seed draws, and from what.
//!
//! A line names a value of the scenario by its path, and says what a seed may put there: `cluster.brokers = [3, 4,
//! 5]` (one of these with equal probability; a value that is listed twice is twice as likely),
//! `topics.orders.partitions = "1..8"` (uniformly, including both ends), `load.writers.rate = "log(5/s..50/s)"`
//! (log-uniformly). [`PLACES`] lists everything that can be drawn.

use std::fmt;
use std::ops::{Range, RangeInclusive};

use crate::model::load_options::LoadOption;
use crate::property::PropertyOf;
use crate::toml_text;
use crate::units::{show_duration, show_rate, show_share, show_size};

/// One line of `[swarm]`, or a theme. Themes follow all lines.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SwarmLine {
    /// The path of the value.
    pub(crate) path: Vec<String>,
    pub(crate) key: Key,
    pub(crate) choice: Choice,
    /// The place of the whole value in the file.
    pub(crate) span: Range<usize>,
}

/// The values from which a seed draws.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Choice {
    /// One of these; never empty.
    OneOf(Vec<Drawn>),
    /// Uniformly, including both ends. Invariant: the first is not greater than the second.
    Even(u64, u64),
    /// Log-uniformly, including both ends. Invariant: 0 < the first <= the second.
    Log(u64, u64),
    /// A theme: its share of the seeds in parts per million, and its values as lines of TOML.
    Theme(u32, String),
}

/// A drawn value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Drawn {
    /// In the unit of its key.
    Number(u64),
    Word(String),
}

/// What can be drawn.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Key {
    Brokers,
    Controllers,
    Timers,
    NodeProperty,
    LinkLatency,
    LinkJitter,
    LinkMbit,
    DiskRead,
    DiskWrite,
    DiskFsync,
    Partitions,
    Replicas,
    TopicProperty,
    Clients,
    Rate,
    Record,
    Arrivals,
    Acks,
    Batch,
    Linger,
    Timeout,
    Idempotent,
    InFlight,
    Commit,
    Protocol,
    Assignor,
    Static,
    SecurityProtocol,
    Mechanism,
    LoadOption(LoadOption),
    /// Whether the seed has a theme.
    Theme,
}

/// Every path that can be drawn; `*` stands for any name.
pub const PLACES: &[(&[&str], Key)] = &[
    (&["cluster", "brokers"], Key::Brokers),
    (&["cluster", "controllers"], Key::Controllers),
    (&["cluster", "timers"], Key::Timers),
    (&["cluster", "config", "*"], Key::NodeProperty),
    (&["security", "protocol"], Key::SecurityProtocol),
    (&["security", "mechanism"], Key::Mechanism),
    (&["hardware", "link", "latency"], Key::LinkLatency),
    (&["hardware", "link", "jitter"], Key::LinkJitter),
    (&["hardware", "link", "mbit_s"], Key::LinkMbit),
    (&["hardware", "disk", "read"], Key::DiskRead),
    (&["hardware", "disk", "write"], Key::DiskWrite),
    (&["hardware", "disk", "fsync"], Key::DiskFsync),
    (&["topics", "*", "partitions"], Key::Partitions),
    (&["topics", "*", "replicas"], Key::Replicas),
    (&["topics", "*", "config", "*"], Key::TopicProperty),
    (&["load", "*", "clients"], Key::Clients),
    (&["load", "*", "rate"], Key::Rate),
    (&["load", "*", "record"], Key::Record),
    (&["load", "*", "arrivals"], Key::Arrivals),
    (&["load", "*", "acks"], Key::Acks),
    (&["load", "*", "batch"], Key::Batch),
    (&["load", "*", "linger"], Key::Linger),
    (&["load", "*", "timeout"], Key::Timeout),
    (&["load", "*", "idempotent"], Key::Idempotent),
    (&["load", "*", "in_flight"], Key::InFlight),
    (&["load", "*", "commit"], Key::Commit),
    (&["load", "*", "protocol"], Key::Protocol),
    (&["load", "*", "assignor"], Key::Assignor),
    (&["load", "*", "static"], Key::Static),
    (&["load", "*", "partitions"], Key::LoadOption(LoadOption::Partitions)),
    (&["load", "*", "burst"], Key::LoadOption(LoadOption::Burst)),
    (&["load", "*", "compression"], Key::LoadOption(LoadOption::Compression)),
    (&["load", "*", "time_spread"], Key::LoadOption(LoadOption::TimeSpread)),
    (&["load", "*", "silence"], Key::LoadOption(LoadOption::Silence)),
    (&["load", "*", "lifetime"], Key::LoadOption(LoadOption::Lifetime)),
    (&["load", "*", "isolation"], Key::LoadOption(LoadOption::Isolation)),
    (&["load", "*", "rack"], Key::LoadOption(LoadOption::Rack)),
    (&["load", "*", "fetch"], Key::LoadOption(LoadOption::Fetch)),
    (&["load", "*", "fetch_wait"], Key::LoadOption(LoadOption::FetchWait)),
    (&["load", "*", "transaction"], Key::LoadOption(LoadOption::Transaction)),
    (&["load", "*", "aborts"], Key::LoadOption(LoadOption::Aborts)),
    (&["load", "*", "abandons"], Key::LoadOption(LoadOption::Abandons)),
    (&["load", "*", "twins"], Key::LoadOption(LoadOption::Twins)),
    (&["load", "*", "offsets"], Key::LoadOption(LoadOption::Offsets)),
    (&["load", "*", "version"], Key::LoadOption(LoadOption::Version)),
    (&["load", "*", "transaction_timeout"], Key::LoadOption(LoadOption::TransactionTimeout)),
    (&["load", "*", "request_timeout"], Key::LoadOption(LoadOption::RequestTimeout)),
    (&["load", "*", "partitioner"], Key::LoadOption(LoadOption::Partitioner)),
];

/// How the values of a key are written.
pub enum Kind {
    /// A whole number.
    Count(RangeInclusive<u64>),
    /// ns.
    Duration,
    /// Thousandths of an operation per second.
    Rate,
    /// Bytes.
    Size(RangeInclusive<u64>),
    /// One of these.
    Word(&'static [&'static str]),
    /// Parts per million.
    Share,
    /// Any text.
    Text,
    /// As the property requires.
    Property(PropertyOf),
}

impl Key {
    pub(crate) fn kind(self) -> Kind {
        match self {
            Self::Brokers | Self::Replicas => Kind::Count(1..=99),
            Self::Controllers => Kind::Count(0..=9),
            Self::Timers => Kind::Word(&["fast", "kafka"]),
            Self::NodeProperty => Kind::Property(PropertyOf::Node),
            Self::TopicProperty => Kind::Property(PropertyOf::Topic),
            Self::LinkMbit => Kind::Count(1..=1_000_000),
            Self::LinkLatency
            | Self::LinkJitter
            | Self::DiskRead
            | Self::DiskWrite
            | Self::DiskFsync
            | Self::Linger
            | Self::Timeout
            | Self::Commit => Kind::Duration,
            Self::Partitions => Kind::Count(1..=10_000),
            Self::Clients => Kind::Count(0..=1_000),
            Self::Rate => Kind::Rate,
            Self::Record => Kind::Size(16..=1 << 20),
            Self::Batch => Kind::Size(0..=1 << 30),
            Self::Arrivals => Kind::Word(&["uniform", "poisson"]),
            Self::Acks => Kind::Word(&["all", "1", "0"]),
            Self::Idempotent | Self::Static | Self::Theme => Kind::Word(&["true", "false"]),
            Self::Protocol => Kind::Word(&["classic", "consumer"]),
            Self::Assignor => Kind::Word(&["range", "cooperative-sticky", "uniform"]),
            Self::SecurityProtocol => Kind::Word(&["SSL", "SASL_PLAINTEXT", "SASL_SSL"]),
            Self::Mechanism => Kind::Word(&["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]),
            Self::InFlight => Kind::Count(1..=100),
            Self::LoadOption(option) => match option {
                LoadOption::Partitions | LoadOption::Burst | LoadOption::Transaction => Kind::Count(1..=10_000),
                LoadOption::Version => Kind::Count(1..=2),
                LoadOption::TimeSpread
                | LoadOption::FetchWait
                | LoadOption::Silence
                | LoadOption::Lifetime
                | LoadOption::TransactionTimeout
                | LoadOption::RequestTimeout => Kind::Duration,
                LoadOption::Aborts | LoadOption::Abandons | LoadOption::Twins | LoadOption::Offsets => Kind::Share,
                LoadOption::Fetch => Kind::Size(1..=1 << 30),
                LoadOption::Compression => Kind::Word(&["none", "gzip", "snappy", "lz4", "zstd"]),
                LoadOption::Isolation => Kind::Word(&["read_uncommitted", "read_committed"]),
                LoadOption::Partitioner => Kind::Word(&["round-robin", "sticky"]),
                LoadOption::Rack => Kind::Text,
            },
        }
    }
}

impl SwarmLine {
    /// The path as in the file: `cluster.config."log.segment.bytes"`.
    pub fn place(&self) -> String {
        self.path.iter().map(|key| toml_text::key(key)).collect::<Vec<_>>().join(".")
    }

    pub(crate) fn is_size(&self) -> bool {
        match self.key.kind() {
            Kind::Size(_) => true,
            Kind::Property(_) => self.path.last().is_some_and(|name| name.ends_with(".bytes")),
            _ => false,
        }
    }

    /// A value in the form of a scenario.
    pub(crate) fn show(&self, drawn: &Drawn) -> String {
        match drawn {
            Drawn::Word(word) => word.clone(),
            Drawn::Number(number) => match self.key.kind() {
                Kind::Duration => show_duration(*number),
                Kind::Rate => show_rate(*number),
                Kind::Size(_) => show_size(*number),
                Kind::Property(_) if self.is_size() => show_size(*number),
                Kind::Share => show_share(u32::try_from(*number).unwrap_or(u32::MAX)),
                Kind::Count(_) | Kind::Word(_) | Kind::Text | Kind::Property(_) => number.to_string(),
            },
        }
    }

    /// Whether the value is one of a load with a group.
    pub(crate) const fn is_of_groups(&self) -> bool {
        matches!(self.key, Key::Commit | Key::Protocol | Key::Assignor | Key::Static)
    }

    /// The topic or load that the line is about.
    pub(crate) fn owner(&self) -> &str {
        self.path.get(1).map_or("", String::as_str)
    }
}

impl fmt::Display for SwarmLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = self.place();
        let ends =
            |from: &u64, to: &u64| format!("{}..{}", self.show(&Drawn::Number(*from)), self.show(&Drawn::Number(*to)));
        match &self.choice {
            Choice::OneOf(list) => {
                let list: Vec<String> = list
                    .iter()
                    .map(|drawn| match drawn {
                        Drawn::Number(number) if matches!(self.key.kind(), Kind::Count(_)) => number.to_string(),
                        Drawn::Word(word) if matches!(self.key, Key::Idempotent | Key::Static) => word.clone(),
                        drawn => toml_text::quoted(&self.show(drawn)),
                    })
                    .collect();
                write!(f, "{place} = [{}]", list.join(", "))
            }
            Choice::Even(from, to) => write!(f, "{place} = \"{}\"", ends(from, to)),
            Choice::Log(from, to) => write!(f, "{place} = \"log({})\"", ends(from, to)),
            Choice::Theme(share, lines) => write!(f, "\n[{place}]\nshare = \"{}\"{lines}", show_share(*share)),
        }
    }
}
