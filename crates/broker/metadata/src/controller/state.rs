//! [`State`]: the replicated state of the controller, which only changes by the replay of a record.

use std::collections::BTreeMap;
use std::sync::Arc;

use collections::StableSort;
use instrument::inject;
use protocol::{MetadataRecord as Record, NodeId, Offset, Str, TopicIdPartition, Uuid};
use timeline::{TimelineMap, TimelineValue};

use crate::broker::{BrokerRegistration, ControllerRegistration};
use crate::configs::{Inherited, MIN_ISR};
use crate::digest::Digest;
use crate::feature::{ELR_VERSION, KRAFT_VERSION, METADATA_VERSION};
use crate::kept::Subject;
use crate::level::MetadataVersion;
use crate::partition::PartitionRegistration;
use crate::resource::{ConfigResource, Configs, ResourceKind};

/// The replicated state. While the controller leads, it is ahead of the committed records and can be reverted.
#[derive(Clone, Debug)]
pub(super) struct State {
    pub(super) brokers: TimelineMap<NodeId, Arc<BrokerRegistration>>,
    pub(super) controllers: TimelineMap<NodeId, Arc<ControllerRegistration>>,
    /// Topic names by id. Invariant: the same topics as `ids`.
    pub(super) topics: TimelineMap<Uuid, Str>,
    pub(super) ids: TimelineMap<Str, Uuid>,
    /// Invariant: every topic id is in `topics`.
    pub(super) partitions: TimelineMap<TopicIdPartition, Arc<PartitionRegistration>>,
    /// The [standbys](super::missing) of partitions. They follow from the changes of the ISR and are in no snapshot, so
    /// after a restart some may be unknown.
    standbys: TimelineMap<TopicIdPartition, Vec<NodeId>>,
    pub(super) configs: TimelineMap<ConfigResource, Arc<Configs>>,
    pub(super) features: TimelineMap<Str, i16>,
    /// ACLs, quotas and users.
    pub(super) kept: TimelineMap<Subject, Arc<Record>>,
    /// The first producer id that was not given to a broker.
    pub(super) next_producer_id: TimelineValue<i64>,
    /// The offset of the last record that may have changed a `min.insync.replicas` under eligible leader replicas.
    /// After a snapshot it is the end of that.
    pub(super) min_isr_changed_at: TimelineValue<Offset>,
    /// The records of an open metadata transaction, which take effect when it ends.
    transaction: TimelineValue<Option<Arc<Vec<Record>>>>,
    committed: Offset,
    /// The number of changes so far, and the offset of the newest one.
    changes: u64,
    changed: Offset,
}

impl State {
    /// The state of an empty log.
    pub(super) fn new() -> Self {
        Self {
            brokers: TimelineMap::new(),
            controllers: TimelineMap::new(),
            topics: TimelineMap::new(),
            ids: TimelineMap::new(),
            partitions: TimelineMap::new(),
            standbys: TimelineMap::new(),
            configs: TimelineMap::new(),
            features: TimelineMap::new(),
            kept: TimelineMap::new(),
            next_producer_id: TimelineValue::new(0),
            min_isr_changed_at: TimelineValue::new(Offset::NONE),
            transaction: TimelineValue::new(None),
            committed: Offset::NONE,
            changes: 0,
            changed: Offset::NONE,
        }
    }

    pub(super) fn clear(&mut self) {
        *self = Self { changes: self.changes + 1, ..Self::new() };
    }

    /// The number of changes so far. The state is the same as long as the number is.
    pub(super) const fn changes(&self) -> u64 {
        self.changes
    }

    /// The offset up to which everything is final.
    pub(super) const fn committed(&self) -> Offset {
        self.committed
    }

    /// Makes everything at or below `offset` final.
    pub(super) fn commit(&mut self, offset: Offset) {
        if offset > self.committed {
            // Committing the newest changes counts as a change too.
            self.changes += u64::from(self.changed > self.committed);
            self.committed = offset;
            self.brokers.commit(offset);
            self.controllers.commit(offset);
            self.topics.commit(offset);
            self.ids.commit(offset);
            self.partitions.commit(offset);
            self.standbys.commit(offset);
            self.configs.commit(offset);
            self.features.commit(offset);
            self.kept.commit(offset);
            self.next_producer_id.commit(offset);
            self.min_isr_changed_at.commit(offset);
            self.transaction.commit(offset);
        }
    }

    /// Reverts everything that is not committed.
    pub(super) fn revert(&mut self) {
        let to = self.committed;
        self.changes += 1;
        self.brokers.revert(to);
        self.controllers.revert(to);
        self.topics.revert(to);
        self.ids.revert(to);
        self.partitions.revert(to);
        self.standbys.revert(to);
        self.configs.revert(to);
        self.features.revert(to);
        self.kept.revert(to);
        self.next_producer_id.revert(to);
        self.min_isr_changed_at.revert(to);
        self.transaction.revert(to);
    }

    /// Whether a metadata transaction is open.
    pub(super) fn in_transaction(&self) -> bool {
        self.transaction.get().is_some()
    }

    /// Replays the record at `offset`. Panics if it contradicts the state: then the log or this controller is wrong
    /// (KAFKA-14275).
    pub(super) fn replay(&mut self, offset: Offset, record: &Record) {
        if matches!(record, Record::NoOp(_)) && !self.in_transaction() {
            return;
        }
        self.changes += 1;
        self.changed = offset;
        match record {
            Record::BeginTransaction(_) => {
                assert!(!self.in_transaction(), "offset {offset}: a metadata transaction begins inside another");
                self.transaction.set(offset, Some(Arc::default()));
            }
            Record::EndTransaction(_) => {
                let records = self.transaction.get().clone().expect("a metadata transaction ends that never began");
                self.transaction.set(offset, None);
                for record in records.iter() {
                    self.change(offset, record);
                }
            }
            Record::AbortTransaction(_) => {
                assert!(self.in_transaction(), "offset {offset}: no metadata transaction to abort");
                self.transaction.set(offset, None);
            }
            _ => match self.transaction.get() {
                Some(records) => {
                    let mut records = Vec::clone(records);
                    records.push(record.clone());
                    self.transaction.set(offset, Some(Arc::new(records)));
                }
                None => self.change(offset, record),
            },
        }
    }

    fn change(&mut self, offset: Offset, record: &Record) {
        match record {
            Record::RegisterBroker(record) => {
                let new = BrokerRegistration::registered(record, offset);
                self.brokers.insert(offset, new.id, Arc::new(new));
            }
            Record::UnregisterBroker(record) => self.brokers.remove(offset, NodeId(record.broker_id)),
            Record::BrokerRegistrationChange(record) => {
                let new = self.known_broker(NodeId(record.broker_id)).changed(record);
                self.brokers.insert(offset, new.id, Arc::new(new));
            }
            Record::FenceBroker(record) => {
                let new = self.known_broker(NodeId(record.id)).with_fenced(true);
                self.brokers.insert(offset, new.id, Arc::new(new));
            }
            Record::UnfenceBroker(record) => {
                let new = self.known_broker(NodeId(record.id)).with_fenced(false);
                self.brokers.insert(offset, new.id, Arc::new(new));
            }
            Record::RegisterController(record) => {
                let new = ControllerRegistration::registered(record);
                self.controllers.insert(offset, new.id, Arc::new(new));
            }
            Record::Topic(record) => {
                let id = record.topic_id;
                let name = record.name.detached();
                assert!(!self.topics.contains_key(&id), "offset {offset}: topic id {id} exists");
                assert!(!self.ids.contains_key(&name), "offset {offset}: topic {name} exists");
                self.topics.insert(offset, id, name.clone());
                self.ids.insert(offset, name, id);
            }
            Record::Partition(record) => {
                assert!(self.topics.contains_key(&record.topic_id), "offset {offset}: a partition of an unknown topic");
                let id = TopicIdPartition { topic_id: record.topic_id, partition: record.partition_id };
                self.partitions.insert(offset, id, Arc::new(PartitionRegistration::created(record)));
            }
            Record::PartitionChange(record) => {
                let id = TopicIdPartition { topic_id: record.topic_id, partition: record.partition_id };
                let old = self.partitions.get(&id);
                let old = Arc::clone(old.unwrap_or_else(|| panic!("offset {offset}: change of an unknown partition")));
                let new = old.changed(record);
                self.update_standbys(offset, id, &old, &new);
                self.partitions.insert(offset, id, Arc::new(new));
            }
            Record::ClearElr(record) => {
                self.min_isr_changed_at.set(offset, offset);
                let named = (!record.topic_name.is_empty()).then(|| {
                    let id = self.ids.get(&record.topic_name).copied();
                    id.unwrap_or_else(|| panic!("offset {offset}: the unknown topic {} is cleared", record.topic_name))
                });
                let concerned = self.partitions.iter().filter(|(id, _)| named.is_none_or(|named| named == id.topic_id));
                let cleared: Vec<_> = concerned.filter_map(|(id, it)| Some((*id, it.without_elr()?))).collect();
                for (id, new) in cleared {
                    self.partitions.insert(offset, id, Arc::new(new));
                }
            }
            Record::RemoveTopic(record) => {
                let id = record.topic_id;
                let name = self.topics.get(&id).cloned();
                let name = name.unwrap_or_else(|| panic!("offset {offset}: removal of the unknown topic {id}"));
                for partition in self.partitions_of(id) {
                    self.partitions.remove(offset, partition);
                    self.standbys.remove(offset, partition);
                }
                self.topics.remove(offset, id);
                self.configs.remove(offset, ConfigResource::topic(name.clone()));
                self.ids.remove(offset, name);
            }
            Record::Config(record) => {
                let Some(kind) = ResourceKind::from_code(record.resource_type) else { return };
                let resource = ConfigResource { kind, name: record.resource_name.detached() };
                if *record.name == *MIN_ISR {
                    self.forget_standbys(offset, &resource);
                }
                let mut configs =
                    self.configs.get(&resource).map(|configs| Configs::clone(configs)).unwrap_or_default();
                match &record.value {
                    Some(value) => drop(configs.insert(record.name.detached(), value.detached())),
                    None => drop(configs.remove(&record.name)),
                }
                if configs.is_empty() {
                    self.configs.remove(offset, resource);
                } else {
                    self.configs.insert(offset, resource, Arc::new(configs));
                }
            }
            // Kafka 3.9 left such records; the valid ones are in the quorum's log (KAFKA-18979).
            Record::FeatureLevel(record) if *record.name == *KRAFT_VERSION => {}
            Record::FeatureLevel(record) if record.feature_level == 0 => {
                self.features.remove(offset, record.name.detached());
            }
            Record::FeatureLevel(record) => {
                if *record.name == *ELR_VERSION {
                    self.min_isr_changed_at.set(offset, offset);
                }
                self.features.insert(offset, record.name.detached(), record.feature_level);
            }
            Record::ProducerIds(record) => {
                let before = *self.next_producer_id.get();
                assert!(record.next_producer_id > before, "offset {offset}: producer ids go back from {before}");
                self.next_producer_id.set(offset, record.next_producer_id);
            }
            _ => match Subject::of(record) {
                Some((subject, Some(record))) => self.kept.insert(offset, subject, record),
                Some((subject, None)) => self.kept.remove(offset, subject),
                None => {}
            },
        }
    }

    pub(super) fn standbys_of(&self, id: TopicIdPartition) -> &[NodeId] {
        self.standbys.get(&id).map_or(&[], Vec::as_slice)
    }

    fn update_standbys(
        &mut self,
        offset: Offset,
        id: TopicIdPartition,
        old: &PartitionRegistration,
        new: &PartitionRegistration,
    ) {
        let was_complete =
            |node: &NodeId| old.isr.contains(node) || old.elr.contains(node) || self.standbys_of(id).contains(node);
        let has_leader = !new.leader.is_none();

        let mut standbys = Vec::new();
        if new.isr.len() <= 1 && (!has_leader || was_complete(&new.leader)) {
            for node in &new.replicas {
                // A missing replica starts again from an empty log as soon as there is a leader.
                let is_recreated = has_leader && new.is_missing_on(*node);
                if was_complete(node) && !new.isr.contains(node) && !is_recreated {
                    standbys.push(*node);
                }
            }
        }

        if !standbys.is_empty() {
            self.standbys.insert(offset, id, standbys);
        } else if self.standbys.contains_key(&id) {
            self.standbys.remove(offset, id);
        }
    }

    /// Under its former `min.insync.replicas`, a leader may have committed records without the standbys.
    fn forget_standbys(&mut self, offset: Offset, changed: &ConfigResource) {
        let mut partitions: Vec<_> = self.standbys.iter().map(|(id, _)| *id).collect();
        if changed.kind == ResourceKind::Topic {
            partitions.retain(|id| self.ids.get(&changed.name) == Some(&id.topic_id));
        }
        for id in partitions {
            self.standbys.remove(offset, id);
        }
    }

    fn known_broker(&self, id: NodeId) -> &BrokerRegistration {
        self.brokers.get(&id).unwrap_or_else(|| panic!("change of the unknown broker {id}"))
    }

    /// The partitions of a topic.
    pub(super) fn partitions_of(&self, topic_id: Uuid) -> Vec<TopicIdPartition> {
        let first = TopicIdPartition { topic_id, partition: i32::MIN };
        let last = TopicIdPartition { topic_id, partition: i32::MAX };
        self.partitions.range(first..=last).map(|(id, _)| *id).collect()
    }

    /// Whether a broker may lead partitions and be in an ISR.
    pub(super) fn is_active(&self, id: NodeId) -> bool {
        self.brokers.get(&id).is_some_and(|broker| broker.is_active())
    }

    /// Whether a broker is active, and its replica of the partition is not in an offline directory.
    pub(super) fn can_lead(&self, id: NodeId, partition: &PartitionRegistration) -> bool {
        inject!(stopping_broker_elected if self.brokers.get(&id).is_some_and(|it| it.in_controlled_shutdown), {
            return self.brokers.get(&id).is_some_and(|broker| !broker.fenced && !broker.has_offline(partition));
        });
        self.brokers.get(&id).is_some_and(|broker| broker.is_active() && !broker.has_offline(partition))
    }

    /// The level at which records are written; the newest one until the level is known.
    pub(super) fn version(&self) -> MetadataVersion {
        MetadataVersion::finalized(self.features.get(METADATA_VERSION))
    }

    /// Whether eligible leader replicas are on (KIP-966).
    pub(super) fn has_elr(&self) -> bool {
        self.features.get(ELR_VERSION).is_some_and(|level| *level > 0)
    }

    /// The values that all topics inherit, including those in this node's file.
    pub(super) fn inherited<'a>(&'a self, file: &'a BTreeMap<Str, Str>) -> Inherited<'a> {
        Inherited { broker: None, cluster: self.configs.get(&ConfigResource::cluster()).map(AsRef::as_ref), file }
    }

    pub(super) fn digest(&self) -> Digest {
        let mut digest = Digest::default();
        for (_, it) in self.brokers.iter() {
            digest.broker(it);
        }
        for (_, it) in self.controllers.iter() {
            digest.controller(it);
        }
        for (id, name) in self.topics.iter() {
            digest.topic(*id, name);
        }
        for (id, it) in self.partitions.iter() {
            digest.partition(id.topic_id, id.partition, it);
        }
        for (resource, configs) in self.configs.iter() {
            digest.configs(resource, configs);
        }
        for (name, level) in self.features.iter() {
            digest.feature(name, *level);
        }
        digest.producer_ids(*self.next_producer_id.get());
        digest
    }

    /// Checks the invariants of the state, such as those of every ISR, and panics if one does not hold.
    pub(super) fn check_invariants(&self) {
        self.brokers.check_invariants();
        self.topics.check_invariants();
        self.partitions.check_invariants();
        assert_eq!(self.topics.len(), self.ids.len(), "topics and their names disagree");
        for (id, partition) in self.partitions.iter() {
            let context = || format!("{id:?}: {partition:?}");
            assert!(self.topics.contains_key(&id.topic_id), "a partition without a topic: {}", context());
            let mut complete: Vec<_> = partition.isr.iter().chain(&partition.elr).collect();
            assert!(complete.iter().all(|member| partition.replicas.contains(member)), "no replica: {}", context());
            complete.stable_sort();
            complete.dedup();
            let members = partition.isr.len() + partition.elr.len();
            assert_eq!(complete.len(), members, "a replica is listed twice in the ISR or beside it: {}", context());
            assert_eq!(partition.directories.len(), partition.replicas.len(), "directories: {}", context());
            let mut moving = partition.adding.iter().chain(&partition.removing);
            assert!(moving.all(|id| partition.replicas.contains(id)), "it moves and is no replica: {}", context());
            let stays = partition.replicas.iter().any(|id| !partition.removing.contains(id));
            assert!(stays, "all replicas are to go: {}", context());
            // A check of the harness is to find this bug, not these assertions.
            inject!(fenced_joins_isr, continue);
            if partition.leader.is_none() {
                assert!(partition.isr.len() <= 1, "leaderless, and not only the last member stays: {}", context());
            } else {
                assert!(partition.isr.contains(&partition.leader), "a leader outside the ISR: {}", context());
                for member in &partition.isr {
                    assert!(self.is_active(*member), "{member} is inactive and in the ISR: {}", context());
                }
            }
        }
    }
}
