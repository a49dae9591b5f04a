//! The names of topics that were created again.
//!
//! A topic that is created again under its name is another topic, and no guarantee about the old one holds for the new
//! one. A history therefore calls the second topic of a name `orders~2`. Kafka allows no `~` in names.

use protocol::{Str, TopicPartition, Uuid};

/// Separates the name from the number of a topic that is not the first of its name.
pub const GENERATION_SEPARATOR: char = '~';

/// The name that clients use for a topic.
#[inline]
pub fn name_of(topic: &str) -> &str {
    // Most names do not end with a number, and need no search.
    if !topic.as_bytes().last().is_some_and(u8::is_ascii_digit) {
        return topic;
    }
    topic.split_once(GENERATION_SEPARATOR).map_or(topic, |(name, _)| name)
}

/// Whether no topic had this topic's name before.
pub fn is_first_of_its_name(topic: &str) -> bool {
    !topic.contains(GENERATION_SEPARATOR)
}

/// A partition with the name that clients use.
pub fn named(partition: &TopicPartition) -> TopicPartition {
    match name_of(&partition.topic) {
        name if name.len() == partition.topic.len() => partition.clone(),
        name => TopicPartition::new(name, partition.partition),
    }
}

/// Knows which of the topics of one name has an id.
pub trait TopicNames: std::fmt::Debug + Send + Sync {
    /// The name in the history of the topic with this id.
    fn name_in_history(&self, name: &Str, id: Uuid) -> Str;
}
