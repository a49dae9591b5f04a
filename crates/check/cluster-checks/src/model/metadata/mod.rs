//! The current committed metadata, with the offset at which each part last changed.
//!
//! The first node that applies a batch reports its records, and `replay` applies them here. Any node that has applied
//! the log up to a part's last change has the same value for that part, so the model needs no older states. For
//! example, a new `retention.ms` at offset 40 binds a broker once the broker has applied offset 40. `settings` resolves
//! such properties.
//!
//! `logs` has the batches in each node's copy of the metadata log, and `voter_sets` has the voters.

pub(crate) mod logs;
pub(crate) mod replay;
pub(crate) mod settings;
pub(crate) mod voter_sets;

use std::collections::BTreeMap;

use collections::SortedMap;
use protocol::messages::config_record::ConfigRecord;
use protocol::{Bytes, MetadataRecord as Record, Offset, Str, TopicPartition, Uuid};

use crate::model::metadata::replay::{BROKER_RESOURCE, MetadataPartition, MetadataState, TOPIC_RESOURCE};

/// The dynamic configuration of a topic, of a broker, or of all brokers.
#[derive(Default)]
pub struct Configs {
    pub values: BTreeMap<Str, Str>,
    /// The largest numeric value that each key has had.
    pub largest: SortedMap<Str, i64>,
    /// The smallest numeric value that each key has had. Negative values do not count, since they mean no limit.
    pub smallest: SortedMap<Str, u64>,
    /// The metadata offset of the last change.
    pub changed_offset: i64,
}

impl Configs {
    fn apply(&mut self, offset: Offset, record: &ConfigRecord) {
        self.changed_offset = offset.0;
        let Some(value) = &record.value else {
            self.values.remove(&record.name);
            return;
        };

        self.values.insert(record.name.clone(), value.clone());
        if let Ok(number) = value.trim().parse::<i64>() {
            let largest = self.largest.entry(record.name.clone()).or_insert(number);
            *largest = number.max(*largest);
        }
        if let Ok(number) = value.trim().parse::<u64>() {
            let smallest = self.smallest.entry(record.name.clone()).or_insert(number);
            *smallest = number.min(*smallest);
        }
    }
}

#[derive(Default)]
pub struct Metadata {
    pub state: MetadataState,
    /// The last offset of each batch, with a checksum of its records.
    batches: Vec<(Offset, u32)>,
    /// Whether the metadata cannot be trusted: nodes have applied different logs, or a log that contradicts itself.
    pub is_inconsistent: bool,
    /// The id of each existing topic.
    pub topic_ids: SortedMap<Str, Uuid>,
    /// The offset of the last change of each existing partition.
    partitions_changed: SortedMap<(Uuid, i32), Offset>,
    /// The offset at which a topic of each name was last created.
    pub topics_created: SortedMap<Str, Offset>,
    /// The offset at which each topic was deleted, by name and id.
    pub topics_deleted: SortedMap<Str, SortedMap<Uuid, Offset>>,
    /// The offset of the last change to any broker's registration.
    pub brokers_changed: i64,
    /// By partition and broker: the offset at which a reassignment last removed that replica.
    pub replicas_removed: SortedMap<(Uuid, i32), SortedMap<i32, Offset>>,
    pub topic_configs: SortedMap<Str, Configs>,
    /// The dynamic broker configurations, by the broker's id as text. The empty text is the default for all brokers.
    pub broker_configs: SortedMap<Str, Configs>,
}

/// A partition that exists in the current metadata.
#[derive(Clone, Copy)]
pub struct ExistingPartition<'a> {
    pub topic_id: Uuid,
    pub state: &'a MetadataPartition,
    /// The metadata offset of the partition's last change.
    pub changed_offset: Offset,
}

impl Metadata {
    /// Records that a node has applied the batch that ends at `last`. For a snapshot, `records` is empty.
    pub fn apply_batch(&mut self, last: Offset, records: &[Bytes]) {
        if records.is_empty() || self.is_inconsistent {
            return;
        }

        // Every node applies the same batches. A batch that is known already only has to match its checksum.
        let checksum = records.iter().fold(0, |sum, record| crc32c::crc32c_append(sum, record));
        if self.batches.last().is_some_and(|(newest, _)| last <= *newest) {
            self.is_inconsistent = self.batches.binary_search(&(last, checksum)).is_err();
            return;
        }

        self.batches.push((last, checksum));
        self.state.begin_batch();
        for value in records {
            match Record::decode_framed(value.clone()) {
                Ok((record, _)) => self.apply_record(last, &record),
                Err(_) => self.is_inconsistent = true,
            }
        }

        if self.state.brokers_changed {
            self.brokers_changed = last.0;
        }
        for (id, number) in &self.state.changed_partitions {
            if let Some(topic) = self.state.topics.get(id) {
                self.partitions_changed.insert((*id, *number), last);
                self.topic_ids.insert(Str::from(topic.name.as_str()), *id);
            }
        }
    }

    fn apply_record(&mut self, last: Offset, record: &Record) {
        match record {
            Record::Topic(it) => drop(self.topics_created.insert(it.name.clone(), last)),
            Record::PartitionChange(it) => {
                if let (Some(replicas), Some(before)) = (&it.replicas, self.partition(it.topic_id, it.partition_id)) {
                    let removed: Vec<i32> =
                        before.state.replicas.iter().copied().filter(|id| !replicas.contains(id)).collect();
                    for broker in removed {
                        self.replicas_removed.entry((it.topic_id, it.partition_id)).or_default().insert(broker, last);
                    }
                }
            }
            Record::RemoveTopic(it) => {
                if let Some(topic) = self.state.topics.get(&it.topic_id) {
                    let name = Str::from(topic.name.as_str());
                    for number in topic.partitions.keys() {
                        self.partitions_changed.remove(&(it.topic_id, *number));
                    }
                    if let Some(configs) = self.topic_configs.get_mut(&name) {
                        configs.values.clear();
                        configs.changed_offset = last.0;
                    }
                    self.topic_ids.remove(&name);
                    self.topics_deleted.entry(name).or_default().insert(it.topic_id, last);
                }
            }
            Record::Config(it) if matches!(it.resource_type, TOPIC_RESOURCE | BROKER_RESOURCE) => {
                let all =
                    if it.resource_type == TOPIC_RESOURCE { &mut self.topic_configs } else { &mut self.broker_configs };
                all.entry(it.resource_name.clone()).or_default().apply(last, it);
            }
            _ => {}
        }
        self.is_inconsistent |= self.state.apply(record).is_err();
    }

    pub fn partition_count(&self) -> usize {
        self.partitions_changed.len()
    }

    /// The partition with this number in the topic that has this name now.
    pub(crate) fn partition_by_name(&self, topic: &str, number: i32) -> Option<ExistingPartition<'_>> {
        self.partition(*self.topic_ids.get(topic)?, number)
    }

    pub fn partition(&self, topic_id: Uuid, number: i32) -> Option<ExistingPartition<'_>> {
        let state = self.state.topics.get(&topic_id)?.partitions.get(&number)?;
        Some(ExistingPartition { topic_id, state, changed_offset: *self.partitions_changed.get(&(topic_id, number))? })
    }

    /// All partitions, with the names that clients use.
    pub fn partitions(&self) -> Vec<(TopicPartition, ExistingPartition<'_>)> {
        let mut all = Vec::with_capacity(self.partitions_changed.len());
        for (name, id) in &self.topic_ids {
            for ((_, number), _) in self.partitions_changed.range((*id, 0)..=(*id, i32::MAX)) {
                all.extend(self.partition(*id, *number).map(|it| (TopicPartition::new(name.clone(), *number), it)));
            }
        }
        all
    }

    /// The offset at which a topic of this name was last deleted, or [`Offset::NONE`].
    pub fn last_deletion(&self, topic: &str) -> Offset {
        self.topics_deleted.get(topic).and_then(|ids| ids.values().max().copied()).unwrap_or(Offset::NONE)
    }

    /// Whether a broker may lead: it is neither fenced nor in controlled shutdown.
    pub fn is_active(&self, broker: i32) -> bool {
        self.state.brokers.get(&broker).is_some_and(|broker| !broker.fenced && !broker.in_controlled_shutdown)
    }
}
