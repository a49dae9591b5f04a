//! A table of partitions that finds the topic by its name, and the partition by its number.

use protocol::{Str, TopicPartition};

/// Among so few topics a test for equality is the quickest search: most names differ in their length.
const FEW_TOPICS: usize = 8;

type Entry<V> = Option<Box<(TopicPartition, V)>>;

/// It iterates in the order of the keys. Only partitions that exist may be added, since their numbers are indexes.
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
    fn topic(&self, key: &TopicPartition) -> Result<usize, usize> {
        if self.topics.len() <= FEW_TOPICS
            && let Some(place) = self.topics.iter().position(|(name, _)| *name == key.topic)
        {
            return Ok(place);
        }
        self.topics.binary_search_by(|(name, _)| name.cmp(&key.topic))
    }

    pub fn get(&self, key: &TopicPartition) -> Option<&V> {
        let entry = self.topics[self.topic(key).ok()?].1.get(usize::try_from(key.partition).ok()?)?;
        entry.as_deref().map(|(_, value)| value)
    }

    pub fn get_or_insert_with(&mut self, key: &TopicPartition, make: impl FnOnce() -> V) -> &mut V {
        let topic = self.topic(key).unwrap_or_else(|place| {
            self.topics.insert(place, (key.topic.clone(), Vec::new()));
            place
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

    /// The value of a partition, which begins with its default.
    pub fn of(&mut self, key: &TopicPartition) -> &mut V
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
    fn it_has_what_was_added_in_the_order_of_the_keys() {
        let mut table = ByPartition::<u8>::default();
        for (topic, number) in [("b", 3), ("a", 1), ("b", 0), ("b", 3)] {
            *table.of(&TopicPartition::new(topic, number)) += 1;
        }
        let all: Vec<String> = table.iter().map(|(key, value)| format!("{key}={value}")).collect();
        assert_eq!(all, ["a/1=1", "b/0=1", "b/3=2"]);
        for (topic, number) in [("b", 1), ("b", -1), ("b", i32::MAX), ("c", 0)] {
            assert_eq!(table.get(&TopicPartition::new(topic, number)), None);
        }
    }
}
