//! The configuration of a coordinator, with Kafka's property names in the comments and Kafka's defaults.

use std::time::Duration;

/// The configuration of a coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// `offsets.commit.timeout.ms`: how long a response waits for its commit.
    pub commit_timeout: Duration,
    /// `offset.metadata.max.bytes`, counted as Kafka does in UTF-16 units.
    pub offset_metadata_max: usize,
    /// `offsets.retention.minutes`.
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`.
    pub offsets_check_interval: Duration,
    /// The largest batch that the log takes: `max.message.bytes` of the topic.
    pub batch_max: usize,
    pub classic: ClassicConfig,
    pub consumer: ConsumerConfig,
}

/// The configuration of classic groups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClassicConfig {
    /// `group.min.session.timeout.ms`.
    pub session_min: Duration,
    /// `group.max.session.timeout.ms`.
    pub session_max: Duration,
    /// `group.max.size`.
    pub size_max: usize,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay: Duration,
}

/// The configuration of consumer groups (KIP-848). A group can have values of its own, within the bounds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConsumerConfig {
    /// `group.coordinator.rebalance.protocols` has `consumer`.
    pub enabled: bool,
    /// `group.consumer.session.timeout.ms`, with its bounds.
    pub session: Bounded,
    /// `group.consumer.heartbeat.interval.ms`, with its bounds.
    pub heartbeat: Bounded,
    /// `group.consumer.assignment.interval.ms`, with its bounds.
    pub assignment_interval: Bounded,
    /// `group.consumer.max.size`.
    pub size_max: usize,
    /// `group.consumer.assignors`: the first is the default.
    pub assignors: Vec<Assignor>,
    /// `group.consumer.migration.policy`.
    pub migration: Migration,
    /// `group.consumer.regex.refresh.interval.ms`.
    pub regex_refresh: Duration,
}

/// A time with the bounds of the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounded {
    pub default: Duration,
    pub min: Duration,
    pub max: Duration,
}

/// The assignors of the broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Assignor {
    Uniform,
    Range,
}

impl Assignor {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        [Self::Uniform, Self::Range].into_iter().find(|assignor| assignor.name() == name)
    }
}

/// Whether groups may change their protocol while they have members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Migration {
    Bidirectional,
    Upgrade,
    Downgrade,
    Disabled,
}

impl Migration {
    pub const fn allows_upgrade(self) -> bool {
        matches!(self, Self::Bidirectional | Self::Upgrade)
    }

    pub const fn allows_downgrade(self) -> bool {
        matches!(self, Self::Bidirectional | Self::Downgrade)
    }

    pub fn named(name: &str) -> Option<Self> {
        Some(match name.to_ascii_lowercase().as_str() {
            "bidirectional" => Self::Bidirectional,
            "upgrade" => Self::Upgrade,
            "downgrade" => Self::Downgrade,
            "disabled" => Self::Disabled,
            _ => return None,
        })
    }
}

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

impl Default for Config {
    fn default() -> Self {
        Self {
            commit_timeout: seconds(5),
            offset_metadata_max: 4096,
            offsets_retention: seconds(7 * 86_400),
            offsets_check_interval: seconds(600),
            batch_max: 1_048_588,
            classic: ClassicConfig::default(),
            consumer: ConsumerConfig::default(),
        }
    }
}

impl Default for ClassicConfig {
    fn default() -> Self {
        Self {
            session_min: seconds(6),
            session_max: seconds(1800),
            size_max: usize::MAX,
            initial_rebalance_delay: seconds(3),
        }
    }
}

impl Default for ConsumerConfig {
    fn default() -> Self {
        Self {
            enabled: true,
            session: Bounded { default: seconds(45), min: seconds(45), max: seconds(60) },
            heartbeat: Bounded { default: seconds(5), min: seconds(5), max: seconds(15) },
            assignment_interval: Bounded { default: seconds(1), min: seconds(0), max: seconds(15) },
            size_max: usize::MAX,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            migration: Migration::Bidirectional,
            regex_refresh: seconds(600),
        }
    }
}
