//! The loads of a scenario: what their clients write and read.

use client::GroupProtocol;

use crate::model::handling::GiveUp;
use crate::model::load_options::LoadOptions;
use crate::model::queue::Queue;
use crate::model::shape::{FuzzerKind, RateSource};
use crate::syntax::diagnostic::Spanned;

/// `[load.NAME]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Load {
    /// The name, with the place of the table's title.
    pub name: Spanned<String>,
    /// `clients`; default 1.
    pub clients: u32,
    pub work: Work,
    pub options: LoadOptions,
}

impl Load {
    pub(crate) const fn is_producer(&self) -> bool {
        matches!(self.work, Work::Produce(_))
    }

    pub(crate) const fn is_consumer(&self) -> bool {
        self.reads() && !self.writes()
    }

    pub(crate) const fn is_pipeline(&self) -> bool {
        self.reads() && self.writes()
    }

    /// The largest record size that the load names outside of a distribution, or 0.
    pub(crate) fn largest_fixed_record(&self) -> u64 {
        let usual = if let Work::Produce(produce) = &self.work { produce.pace.record } else { 0 };
        let RateSource::Steps(steps) = &self.options.shape.rate else { return usual };
        steps.iter().filter_map(|step| step.record).fold(usual, u64::max)
    }

    pub(crate) const fn is_echo(&self) -> bool {
        matches!(self.work, Work::Echo { .. })
    }

    /// Whether it is a consumer or a pipeline.
    pub(crate) const fn reads(&self) -> bool {
        self.consumed().is_some()
    }

    /// Whether it is a producer or a pipeline.
    pub(crate) const fn writes(&self) -> bool {
        self.written().is_some()
    }

    pub(crate) const fn pace(&self) -> Option<Pace> {
        if let Work::Produce(Produce { pace, .. }) | Work::Echo { pace, .. } = self.work { Some(pace) } else { None }
    }

    pub(crate) const fn pace_mut(&mut self) -> Option<&mut Pace> {
        let (Work::Produce(Produce { pace, .. }) | Work::Echo { pace, .. }) = &mut self.work else { return None };
        Some(pace)
    }

    pub(crate) const fn produce_mut(&mut self) -> Option<&mut Produce> {
        if let Work::Produce(produce) = &mut self.work { Some(produce) } else { None }
    }

    pub(crate) const fn group_mut(&mut self) -> Option<&mut Group> {
        if let Work::Consume { group, .. } = &mut self.work { group.as_mut() } else { None }
    }

    /// The topic that it writes to.
    pub const fn written(&self) -> Option<&Spanned<String>> {
        match &self.work {
            Work::Produce(produce) => Some(&produce.topic),
            _ => self.options.copies_to.as_ref(),
        }
    }

    /// All topics that it reads.
    pub fn consumed_topics(&self) -> impl Iterator<Item = &Spanned<String>> {
        self.consumed().into_iter().chain(&self.options.shape.more_topics)
    }

    /// Whether it reads this topic.
    pub fn consumes(&self, topic: &str) -> bool {
        self.consumed_topics().any(|own| own.value == topic)
    }

    /// The topic to which it writes the records that it cannot process.
    pub fn dead_letter_topic(&self) -> Option<&Spanned<String>> {
        match &self.options.shape.handling.poison.as_ref()?.then {
            GiveUp::DeadLetter(topic) => Some(topic),
            GiveUp::Crash | GiveUp::Skip => None,
        }
    }

    /// Whether any record of it may go to this topic.
    pub fn writes_to(&self, topic: &str) -> bool {
        self.written().into_iter().chain(self.dead_letter_topic()).any(|own| own.value == topic)
    }

    /// The topic that it reads, or the first of them.
    pub const fn consumed(&self) -> Option<&Spanned<String>> {
        match &self.work {
            Work::Consume { topic, .. } => Some(topic),
            _ => None,
        }
    }

    /// What its clients deal with, if they are unusual ones.
    pub const fn fuzzer(&self) -> Option<FuzzerKind> {
        match self.work {
            Work::Fuzzer { kind, .. } => Some(kind),
            _ => None,
        }
    }

    /// The share group of its clients.
    pub const fn queue(&self) -> Option<&Queue> {
        self.options.shape.handling.queue.as_ref()
    }

    /// The name of its consumer group or share group.
    pub fn group_name(&self) -> Option<&String> {
        self.group().map(|group| &group.name).or(self.queue().map(|queue| &queue.group))
    }

    /// The name under which reports have what it reads. The loads of a group share their metrics.
    pub fn reader(&self) -> &str {
        self.group_name().unwrap_or(&self.name.value)
    }

    /// The consumer group of its clients.
    pub const fn group(&self) -> Option<&Group> {
        match &self.work {
            Work::Consume { group, .. } => group.as_ref(),
            _ => None,
        }
    }
}

/// What a load does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Work {
    /// `produce = "topic"`.
    Produce(Produce),
    /// `consume = "topic"`: client p mod clients reads partition p, unless a group assigns the partitions.
    Consume { topic: Spanned<String>, group: Option<Group> },
    /// `echo = "b2 -> b1"`: a process on one host sends messages, and a process on the other sends them back. This
    /// needs no brokers.
    Echo {
        /// The host that sends.
        from: Spanned<String>,
        /// The host that answers.
        to: Spanned<String>,
        pace: Pace,
        /// How long a response may take.
        timeout: u64,
    },
    /// `unusual = "groups"`: clients that send what no library would, and check the responses.
    Fuzzer { kind: FuzzerKind, rate: u64 },
}

/// How often a load sends, and how much.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Pace {
    /// The rate of the whole load.
    pub rate: u64,
    pub arrivals: Arrivals,
    /// The size of a record's value.
    pub record: u64,
}

/// `produce = "topic"`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Produce {
    pub topic: Spanned<String>,
    pub pace: Pace,
    pub keys: Keys,
    /// How many records delete their keys, in parts per million. Only compacted topics get such records.
    pub tombstones: u32,
    /// -1 means all.
    pub acks: i16,
    /// The size of the largest batch.
    pub batch: u64,
    /// How long a record waits for others.
    pub linger: u64,
    /// Whether each record is written at most once. Invariant: [`Produce::may_be_idempotent`].
    pub idempotent: bool,
    /// The delivery timeout.
    pub timeout: u64,
    /// Requests in flight on one connection.
    pub in_flight: u32,
}

impl Produce {
    /// Whether acks and requests in flight allow an idempotent producer.
    pub const fn may_be_idempotent(&self) -> bool {
        self.acks == -1 && self.in_flight <= IDEMPOTENT_IN_FLIGHT
    }
}

/// The most requests in flight that an idempotent producer may have.
pub(crate) const IDEMPOTENT_IN_FLIGHT: u32 = 5;

/// `group = "name"`: the clients of a load are members of a consumer group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Group {
    pub name: String,
    /// `commit = "every 1s"`: the time between two commits.
    pub commit: u64,
    pub protocol: GroupProtocol,
    /// Invariant: [`GroupAssignor::fits`] the protocol.
    pub assignor: GroupAssignor,
    /// `static`: whether the members have lasting names, so that they may be away for a session (KIP-345).
    pub is_static: bool,
}

impl Group {
    /// The time between two commits if nothing is said: Kafka's `auto.commit.interval.ms`.
    pub const COMMIT: u64 = 5_000_000_000;
}

/// How a group shares out partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupAssignor {
    Range,
    CooperativeSticky,
    Uniform,
    RoundRobin,
    Sticky,
}

impl GroupAssignor {
    /// Each assignor with its word.
    pub const WORDS: &'static [(&'static str, Self)] = &[
        ("range", Self::Range),
        ("cooperative-sticky", Self::CooperativeSticky),
        ("uniform", Self::Uniform),
        ("round-robin", Self::RoundRobin),
        ("sticky", Self::Sticky),
    ];

    /// The word in a scenario file. Those of the protocol `consumer` are also Kafka's.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Range => "range",
            Self::CooperativeSticky => "cooperative-sticky",
            Self::Uniform => "uniform",
            Self::RoundRobin => "round-robin",
            Self::Sticky => "sticky",
        }
    }

    /// The first one of a protocol, which is its default.
    pub const fn first(protocol: GroupProtocol) -> Self {
        match protocol {
            GroupProtocol::Classic => Self::Range,
            GroupProtocol::Consumer => Self::Uniform,
        }
    }

    /// Whether a protocol has this assignor.
    pub const fn fits(self, protocol: GroupProtocol) -> bool {
        match self {
            Self::Range => true,
            Self::CooperativeSticky | Self::RoundRobin | Self::Sticky => matches!(protocol, GroupProtocol::Classic),
            Self::Uniform => matches!(protocol, GroupProtocol::Consumer),
        }
    }
}

/// The protocols of groups with their words.
pub(crate) const GROUP_PROTOCOLS: &[(&str, GroupProtocol)] =
    &[("classic", GroupProtocol::Classic), ("consumer", GroupProtocol::Consumer)];

/// When a load sends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Arrivals {
    /// At equal intervals.
    #[default]
    Uniform,
    /// At exponentially distributed intervals.
    Poisson,
}

/// How keys are chosen.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Keys {
    /// Records have no keys and go to the partitions in turn.
    #[default]
    None,
    /// Each record has its own key.
    Seq,
    /// One of n keys.
    Uniform(u64),
}
