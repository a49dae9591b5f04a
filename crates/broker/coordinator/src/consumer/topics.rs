//! Hashes of topics, by which a group notices that its topics have changed.

use std::sync::{Arc, Weak};

use collections::{SortedMap, StableSort};
use metadata::{Image, TopicImage};
use protocol::Str;
use twox_hash::XxHash32;

/// The hashes of topics that were needed lately.
#[derive(Clone, Debug, Default)]
pub struct Topics {
    /// Counts the images in which a topic differs from the image before.
    pub changes: u64,
    /// The offset of the first image that has the newest topic.
    pub created_at: i64,
    hashes: SortedMap<Str, (Arc<TopicImage>, u64)>,
    /// The names of all topics, while resolutions share them.
    names: Weak<Vec<Str>>,
}

impl Topics {
    /// The topics of an image at an election. Any of them may be new to the groups.
    pub fn new(image: &Image) -> Self {
        Self { created_at: image.offset().0, ..Self::default() }
    }

    /// Takes note of a new image.
    pub fn changed(&mut self, before: &Image, image: &Image) {
        if image.has_topics_of(before) {
            return;
        }
        self.changes += 1;
        self.names = Weak::new();
        if image.has_new_topics_since(before) {
            self.created_at = image.offset().0;
        }
        let is_same = |topic: &Arc<TopicImage>| image.topic(topic.id).is_some_and(|now| Arc::ptr_eq(now, topic));
        self.hashes.retain(|_, (topic, _)| is_same(topic));
    }

    /// The names of all topics, in their order.
    pub fn names(&mut self, image: &Image) -> Arc<Vec<Str>> {
        let names = self.names.upgrade();
        let names = names.unwrap_or_else(|| Arc::new(image.topics().map(|topic| topic.name.clone()).collect()));
        self.names = Arc::downgrade(&names);
        names
    }

    /// The hash of these topics, which come in the order of their names: their ids, names and partitions, with the
    /// racks of the replicas. It is 0 if none exists.
    pub fn hash<'a>(&mut self, image: &Image, names: impl Iterator<Item = &'a Str>) -> i64 {
        let mut all = Vec::new();
        for name in names {
            let Some(topic) = image.topic_named(name) else { continue };
            let (_, hash) = self
                .hashes
                .entry(topic.name.clone())
                .or_insert_with(|| (Arc::clone(topic), hashed(&described(image, topic))));
            all.extend_from_slice(&hash.to_be_bytes());
        }
        if all.is_empty() { 0 } else { hashed(&all) as i64 }
    }
}

fn described(image: &Image, topic: &TopicImage) -> Vec<u8> {
    let mut text = topic.id.0.to_vec();
    let mut add = |part: &[u8]| {
        text.extend_from_slice(&(part.len() as u32).to_be_bytes());
        text.extend_from_slice(part);
    };
    add(topic.name.as_bytes());
    for (number, partition) in &topic.partitions {
        let racks = partition.replicas.iter().filter_map(|node| image.broker(*node)?.rack.as_ref());
        let mut racks: Vec<&Str> = racks.collect();
        racks.stable_sort();
        add(&number.to_be_bytes());
        add(&(racks.len() as u32).to_be_bytes());
        for rack in racks.iter() {
            add(rack.as_bytes());
        }
    }
    text
}

/// Two hashes of 32 bits, which differ in their seeds.
fn hashed(text: &[u8]) -> u64 {
    u64::from(XxHash32::oneshot(0, text)) << 32 | u64::from(XxHash32::oneshot(1, text))
}
