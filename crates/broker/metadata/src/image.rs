//! [`Image`]: an immutable copy of everything that the metadata records say.

use std::collections::BTreeMap;
use std::sync::Arc;

use collections::SortedMap;
use protocol::{LeaderEpoch, MetadataRecord as Record, NodeId, Offset, Str, TopicIdPartition, TopicPartition, Uuid};

use crate::broker::{BrokerRegistration, ControllerRegistration};
use crate::configs::Inherited;
use crate::delta::{Change, Changed, Delta};
use crate::feature::{KRAFT_VERSION, METADATA_VERSION};
use crate::kept::{Access, RetainedRecords};
use crate::level::MetadataVersion;
use crate::partition::PartitionRegistration;
use crate::resource::{ConfigResource, Configs, ResourceKind};

/// A topic and its partitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicImage {
    pub id: Uuid,
    pub name: Str,
    pub partitions: BTreeMap<i32, Arc<PartitionRegistration>>,
}

/// The state after the metadata records up to [`Image::offset`]. A clone copies only a few reference counts, and
/// [`Image::apply`] copies only the maps that a batch changes.
#[derive(Clone, PartialEq, Debug)]
pub struct Image {
    offset: Offset,
    epoch: LeaderEpoch,
    brokers: Arc<BTreeMap<NodeId, Arc<BrokerRegistration>>>,
    controllers: Arc<BTreeMap<NodeId, Arc<ControllerRegistration>>>,
    /// Invariant: the same topics as `names`.
    topics: Arc<SortedMap<Uuid, Arc<TopicImage>>>,
    names: Arc<SortedMap<Str, Uuid>>,
    configs: Arc<BTreeMap<ConfigResource, Arc<Configs>>>,
    features: Arc<BTreeMap<Str, i16>>,
    /// The first producer id that was not given to a broker.
    next_producer_id: i64,
    kept: Arc<RetainedRecords>,
    /// The records of an open metadata transaction (KIP-868), which take effect when it ends.
    transaction: Option<Arc<Vec<Record>>>,
}

impl Default for Image {
    fn default() -> Self {
        Self {
            offset: Offset::NONE,
            epoch: LeaderEpoch::NONE,
            brokers: Arc::default(),
            controllers: Arc::default(),
            topics: Arc::default(),
            names: Arc::default(),
            configs: Arc::default(),
            features: Arc::default(),
            next_producer_id: 0,
            kept: Arc::default(),
            transaction: None,
        }
    }
}

impl Image {
    /// The image of an empty log.
    pub fn new() -> Self {
        Self::default()
    }

    /// The image after a committed batch whose first record has the offset `base`, and the changes. While a metadata
    /// transaction is open, the offset and the image stay the same.
    ///
    /// # Panics
    /// If a record contradicts the image, such as a change of an unknown partition: the log is not valid.
    pub fn apply(&self, base: Offset, epoch: LeaderEpoch, records: &[Record]) -> (Self, Delta) {
        let mut next = self.clone();
        let mut delta = Delta::default();
        for (offset, record) in (base.0..).map(Offset).zip(records) {
            next.replay(offset, record, &mut delta);
        }
        let last = base.plus(records.len() as i64 - 1);
        next.pass(last, epoch);
        (next, delta)
    }

    /// The image after a batch without metadata records, such as the first one of a new quorum leader. The batch ends
    /// at `last`.
    #[must_use]
    pub fn advance(&self, last: Offset, epoch: LeaderEpoch) -> Self {
        let mut next = self.clone();
        next.pass(last, epoch);
        next
    }

    pub(crate) fn pass(&mut self, last: Offset, epoch: LeaderEpoch) {
        assert!(last >= self.offset, "the image went back from offset {} to {last}", self.offset);
        if self.transaction.is_none() {
            self.offset = last;
            self.epoch = epoch;
        }
    }

    pub(crate) fn replay(&mut self, offset: Offset, record: &Record, delta: &mut Delta) {
        match record {
            Record::BeginTransaction(_) => {
                assert!(self.transaction.is_none(), "offset {offset}: a metadata transaction begins inside another");
                self.transaction = Some(Arc::default());
            }
            Record::EndTransaction(_) => {
                let records = self.transaction.take().expect("a metadata transaction ends that never began");
                for record in records.iter() {
                    self.replay(offset, record, delta);
                }
            }
            Record::AbortTransaction(_) => {
                assert!(self.transaction.take().is_some(), "offset {offset}: no metadata transaction to abort");
            }
            _ if self.transaction.is_some() => {
                Arc::make_mut(self.transaction.as_mut().expect("looked at just now")).push(record.clone());
            }
            Record::ClearElr(record) => {
                let changes = self.clear_elr(offset, &record.topic_name);
                delta.changes.extend(changes.into_iter().map(|change| Changed { offset, change }));
            }
            _ => {
                if let Some(change) = self.change(offset, record) {
                    delta.changes.push(Changed { offset, change });
                }
            }
        }
    }

    /// Removes the eligible leader replicas of a topic, or of all topics if `topic` is empty.
    fn clear_elr(&mut self, offset: Offset, topic: &str) -> Vec<Change> {
        let topics: Vec<Uuid> = match topic {
            "" => self.names.values().copied().collect(),
            name => match self.names.get(name) {
                Some(id) => vec![*id],
                None => panic!("offset {offset}: eligible leader replicas of the unknown topic {name} are cleared"),
            },
        };
        let cleared = |id: &Uuid| {
            let partitions = self.topics[id].partitions.iter();
            let cleared = partitions.filter_map(|(number, it)| Some((*id, *number, it.without_elr()?)));
            cleared.collect::<Vec<_>>()
        };
        let cleared: Vec<_> = topics.iter().flat_map(cleared).collect();
        cleared.into_iter().map(|(topic, number, new)| self.set_partition(topic, number, |_| new)).collect()
    }

    /// Applies one record and returns the change.
    fn change(&mut self, offset: Offset, record: &Record) -> Option<Change> {
        match record {
            Record::RegisterBroker(record) => {
                let new = Arc::new(BrokerRegistration::registered(record, offset));
                Some(self.set_broker(new.id, Some(new)))
            }
            Record::UnregisterBroker(record) => Some(self.set_broker(NodeId(record.broker_id), None)),
            Record::BrokerRegistrationChange(record) => {
                let id = NodeId(record.broker_id);
                let new = self.known_broker(id).changed(record);
                Some(self.set_broker(id, Some(Arc::new(new))))
            }
            Record::FenceBroker(record) => {
                let new = self.known_broker(NodeId(record.id)).with_fenced(true);
                Some(self.set_broker(new.id, Some(Arc::new(new))))
            }
            Record::UnfenceBroker(record) => {
                let new = self.known_broker(NodeId(record.id)).with_fenced(false);
                Some(self.set_broker(new.id, Some(Arc::new(new))))
            }
            Record::RegisterController(record) => {
                let new = Arc::new(ControllerRegistration::registered(record));
                Arc::make_mut(&mut self.controllers).insert(new.id, Arc::clone(&new));
                Some(Change::Controller { new })
            }
            Record::Topic(record) => {
                let id = record.topic_id;
                let name = Str::interned(&record.name);
                let topic = TopicImage { id, name: name.clone(), partitions: BTreeMap::new() };
                let before = Arc::make_mut(&mut self.topics).insert(id, Arc::new(topic));
                let named = Arc::make_mut(&mut self.names).insert(name.clone(), id);
                assert!(before.is_none() && named.is_none(), "offset {offset}: topic {name} {id} exists");
                Some(Change::TopicCreated { id, name })
            }
            Record::Partition(record) => {
                let new = PartitionRegistration::created(record);
                Some(self.set_partition(record.topic_id, record.partition_id, |_| new))
            }
            Record::PartitionChange(record) => Some(self.set_partition(record.topic_id, record.partition_id, |old| {
                old.unwrap_or_else(|| panic!("offset {offset}: change of an unknown partition")).changed(record)
            })),
            Record::RemoveTopic(record) => {
                let id = record.topic_id;
                let topic = Arc::make_mut(&mut self.topics).remove(&id);
                let topic = topic.unwrap_or_else(|| panic!("offset {offset}: removal of the unknown topic {id}"));
                Arc::make_mut(&mut self.names).remove(&topic.name);
                Arc::make_mut(&mut self.configs).remove(&ConfigResource::topic(topic.name.clone()));
                Some(Change::TopicRemoved { id, name: topic.name.clone(), partitions: topic.partitions.clone() })
            }
            Record::Config(record) => {
                let resource = ConfigResource {
                    kind: ResourceKind::from_code(record.resource_type)?,
                    name: record.resource_name.detached(),
                };
                let name = record.name.detached();
                let value = record.value.as_ref().map(Str::detached);
                let all = Arc::make_mut(&mut self.configs);
                let configs = Arc::make_mut(all.entry(resource.clone()).or_default());
                match &value {
                    Some(value) => drop(configs.insert(name.clone(), value.clone())),
                    None => drop(configs.remove(&name)),
                }
                if configs.is_empty() {
                    all.remove(&resource);
                }
                Some(Change::Config { resource, name, value })
            }
            // Kafka 3.9 left such records; the valid ones are in the quorum's log (KAFKA-18979).
            Record::FeatureLevel(record) if *record.name == *KRAFT_VERSION => None,
            Record::FeatureLevel(record) => {
                let name = record.name.detached();
                let level = record.feature_level;
                let features = Arc::make_mut(&mut self.features);
                if level == 0 {
                    features.remove(&name);
                } else {
                    features.insert(name.clone(), level);
                }
                Some(Change::Feature { name, level })
            }
            Record::ProducerIds(record) => {
                self.next_producer_id = record.next_producer_id;
                None
            }
            Record::NoOp(_) => None,
            _ => {
                Arc::make_mut(&mut self.kept).replay(record);
                None
            }
        }
    }

    fn known_broker(&self, id: NodeId) -> &BrokerRegistration {
        self.brokers.get(&id).unwrap_or_else(|| panic!("change of the unknown broker {id}"))
    }

    fn set_broker(&mut self, id: NodeId, new: Option<Arc<BrokerRegistration>>) -> Change {
        let brokers = Arc::make_mut(&mut self.brokers);
        let old = match &new {
            Some(new) => brokers.insert(id, Arc::clone(new)),
            None => brokers.remove(&id),
        };
        Change::Broker { id, old, new }
    }

    fn set_partition(
        &mut self,
        topic_id: Uuid,
        partition: i32,
        make: impl FnOnce(Option<&PartitionRegistration>) -> PartitionRegistration,
    ) -> Change {
        let topic = Arc::make_mut(&mut self.topics).get_mut(&topic_id);
        let topic = Arc::make_mut(topic.unwrap_or_else(|| panic!("a partition of the unknown topic {topic_id}")));
        let old = topic.partitions.get(&partition).cloned();
        let new = Arc::new(make(old.as_deref()));
        topic.partitions.insert(partition, Arc::clone(&new));
        Change::Partition { id: TopicIdPartition { topic_id, partition }, topic: topic.name.clone(), old, new }
    }

    /// The offset of the last record that has taken effect; [`Offset::NONE`] for the empty image.
    pub const fn offset(&self) -> Offset {
        self.offset
    }

    /// The leader epoch of this record.
    pub const fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// All brokers, including fenced ones.
    pub fn brokers(&self) -> impl ExactSizeIterator<Item = &Arc<BrokerRegistration>> {
        self.brokers.values()
    }

    pub fn broker(&self, id: NodeId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&id)
    }

    /// A broker that is registered and not fenced.
    pub fn live_broker(&self, id: NodeId) -> Option<&Arc<BrokerRegistration>> {
        self.broker(id).filter(|broker| !broker.fenced)
    }

    /// Whether a broker's replica of a partition is in an offline log directory.
    pub fn is_in_offline_directory(&self, id: NodeId, partition: &PartitionRegistration) -> bool {
        self.broker(id).is_some_and(|broker| broker.has_offline(partition))
    }

    /// All registered controllers.
    pub fn controllers(&self) -> impl ExactSizeIterator<Item = &Arc<ControllerRegistration>> {
        self.controllers.values()
    }

    /// All topics, in the order of their names.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.names.values().map(|id| &self.topics[id])
    }

    pub fn topic(&self, id: Uuid) -> Option<&Arc<TopicImage>> {
        self.topics.get(&id)
    }

    pub fn topic_named(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.names.get(name).map(|id| &self.topics[id])
    }

    /// Whether all topics and their partitions are as in an image from which this one was made. In doubt it is false.
    pub fn has_topics_of(&self, before: &Self) -> bool {
        Arc::ptr_eq(&self.topics, &before.topics)
    }

    /// Whether a topic was created since an earlier image.
    pub fn has_new_topics_since(&self, before: &Self) -> bool {
        let is_new = |id| !before.topics.contains_key(id);
        !Arc::ptr_eq(&self.names, &before.names) && self.names.values().any(is_new)
    }

    pub fn partition(&self, id: TopicIdPartition) -> Option<&Arc<PartitionRegistration>> {
        self.topic(id.topic_id)?.partitions.get(&id.partition)
    }

    pub fn partition_named(&self, id: &TopicPartition) -> Option<&Arc<PartitionRegistration>> {
        self.topic_named(&id.topic)?.partitions.get(&id.partition)
    }

    /// The values that were set for a resource.
    pub fn configs(&self, resource: &ConfigResource) -> Option<&Arc<Configs>> {
        self.configs.get(resource)
    }

    /// The values that were set, for every resource that has any.
    pub fn all_configs(&self) -> &BTreeMap<ConfigResource, Arc<Configs>> {
        &self.configs
    }

    /// The values that topics inherit at one broker, including those in its file.
    pub fn inherited<'a>(&'a self, node: NodeId, file: &'a Configs) -> Inherited<'a> {
        // Each batch of a producer needs this. The key of a broker is allocated, and few brokers have values of their
        // own.
        let cluster = ConfigResource::cluster();
        let mut brokers =
            self.configs.range(&cluster..).take_while(|(resource, _)| resource.kind == cluster.kind).peekable();
        let cluster = brokers.next_if(|(resource, _)| **resource == cluster).map(|(_, values)| values.as_ref());
        let broker = brokers.peek().and_then(|_| self.configs.get(&ConfigResource::broker(node))).map(AsRef::as_ref);
        Inherited { broker, cluster, file }
    }

    /// The first producer id that was not given to a broker.
    pub const fn next_producer_id(&self) -> i64 {
        self.next_producer_id
    }

    /// The ACLs, the quotas and the users of SCRAM.
    pub fn access(&self) -> &Access {
        self.kept.access()
    }

    /// Costs nothing, even if [`Self::access`] has yet to be made.
    pub fn has_quotas(&self) -> bool {
        self.kept.has_quotas()
    }

    pub(crate) fn kept(&self) -> &RetainedRecords {
        &self.kept
    }

    /// Whether a metadata transaction is open. Its records have not taken effect yet.
    pub const fn in_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    /// The level at which its records are written; the newest one until the level is known.
    pub fn version(&self) -> MetadataVersion {
        MetadataVersion::finalized(self.features.get(METADATA_VERSION))
    }

    /// The finalized features with their levels. Features at level 0 are left out.
    pub fn features(&self) -> &BTreeMap<Str, i16> {
        &self.features
    }
}
