//! A fast map with partitions as keys: it searches for the topic name, and uses the partition number as an index.

use protocol::{Str, TopicPartition};

/// Up to this many topics, a linear search is faster than a binary one, because most names differ in their length.
const FEW_TOPICS: usize = 8;

type Entry<V> = Option<Box<(TopicPartition, V)>>;

/// A map that iterates in key order. Add only partitions that exist: the table grows to the highest partition number.
#[derive(Debug)]
pub struct ByPartition<V> {
    /// Invariant: sorted by name.
    topics: Vec<(Str, Vec<Entry<V>>)>,
}

impl<V> Default for ByPartition<V> {
    fn default() -> Self {
        Self { topics: Vec::new() }
    }
}

impl<V> ByPartition<V> {
    /// The index of the key's topic, or the index at which the topic would be inserted.
    fn find_topic(&self, key: &TopicPartition) -> Result<usize, usize> {
        if self.topics.len() <= FEW_TOPICS
            && let Some(index) = self.topics.iter().position(|(name, _)| *name == key.topic)
        {
            return Ok(index);
        }
        self.topics.binary_search_by(|(name, _)| name.cmp(&key.topic))
    }

    pub fn get(&self, key: &TopicPartition) -> Option<&V> {
        let entry = self.topics[self.find_topic(key).ok()?].1.get(usize::try_from(key.partition).ok()?)?;
        entry.as_deref().map(|(_, value)| value)
    }

    pub fn get_or_insert_with(&mut self, key: &TopicPartition, make: impl FnOnce() -> V) -> &mut V {
        let topic = self.find_topic(key).unwrap_or_else(|index| {
            self.topics.insert(index, (key.topic.clone(), Vec::new()));
            index
        });
        let (name, entries) = &mut self.topics[topic];
        let number = usize::try_from(key.partition).expect("partitions count from 0");
        if entries.len() <= number {
            entries.resize_with(number + 1, || None);
        }
        &mut entries[number]
            .get_or_insert_with(|| Box::new((TopicPartition::new(name.clone(), key.partition), make())))
            .1
    }

    /// Returns the value of a partition, after inserting the default value if the partition is new.
    pub(crate) fn get_or_default(&mut self, key: &TopicPartition) -> &mut V
    where
        V: Default,
    {
        self.get_or_insert_with(key, V::default)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&TopicPartition, &V)> {
        self.topics.iter().flat_map(|(_, entries)| entries).flatten().map(|entry| (&entry.0, &entry.1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn iteration_is_in_key_order_and_partitions_that_were_not_added_are_absent() {
        let mut table = ByPartition::<u8>::default();
        for (topic, number) in [("b", 3), ("a", 1), ("b", 0), ("b", 3)] {
            *table.get_or_default(&TopicPartition::new(topic, number)) += 1;
        }

        let all: Vec<String> = table.iter().map(|(key, value)| format!("{key}={value}")).collect();
        assert_eq!(all, ["a/1=1", "b/0=1", "b/3=2"]);
        for (topic, number) in [("b", 1), ("b", -1), ("b", i32::MAX), ("c", 0)] {
            assert_eq!(table.get(&TopicPartition::new(topic, number)), None);
        }
    }
}
