//! Whose behaviour a node has where Wavetank differs from Apache Kafka on purpose.

/// The value of `wavetank.conduct`. It switches the differences that change throughput, latency or the length of an
/// outage. Differences that keep records safe are the same under both.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Conduct {
    /// This broker's own, which avoids waits.
    #[default]
    Wavetank,
    /// That of Apache Kafka 4.3.
    Kafka,
}

impl Conduct {
    /// The name of the property.
    pub const PROPERTY: &'static str = "wavetank.conduct";

    /// Each compatibility mode with its word.
    pub const WORDS: &'static [(&'static str, Self)] = &[("wavetank", Self::Wavetank), ("kafka", Self::Kafka)];

    /// The compatibility mode of this word.
    pub fn named(word: &str) -> Option<Self> {
        Self::WORDS.iter().find(|(known, _)| *known == word.trim()).map(|(_, compatibility_mode)| *compatibility_mode)
    }

    /// The word in a configuration.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Wavetank => "wavetank",
            Self::Kafka => "kafka",
        }
    }

    /// Whether this is Kafka compatibility mode.
    pub const fn is_kafka(self) -> bool {
        matches!(self, Self::Kafka)
    }
}
