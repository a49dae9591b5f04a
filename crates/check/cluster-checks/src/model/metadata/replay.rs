//! Replays the records of the metadata log. The module shares no code with the metadata images and controllers that are
//! checked against it.
//!
//! The digest follows the definition at the beginning of `metadata/src/digest.rs`.

use collections::{SortedMap, SortedSet, StableSort};
use protocol::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use protocol::messages::partition_change_record::PartitionChangeRecord;
use protocol::messages::partition_record::PartitionRecord;
use protocol::messages::register_broker_record::RegisterBrokerRecord;
use protocol::messages::register_controller_record::RegisterControllerRecord;
use protocol::{MetadataRecord as Record, Uuid};

use crate::display::hosts_of;

// The `resource_type` of a configuration record.
pub(super) const TOPIC_RESOURCE: i8 = 2;
pub(super) const BROKER_RESOURCE: i8 = 4;
const CLIENT_METRICS_RESOURCE: i8 = 16;
const GROUP_RESOURCE: i8 = 32;

// The fields `fenced` and `in_controlled_shutdown` of a broker registration change. The value 0 means no change.
const FENCE: i8 = 1;
const UNFENCE: i8 = -1;
const BEGIN_CONTROLLED_SHUTDOWN: i8 = 1;

// The fields `leader` and `leader_recovery_state` of a partition change.
const NO_LEADER_CHANGE: i32 = -2;
const RECOVERED: i8 = 0;
const RECOVERING: i8 = 1;

/// The directory id of a replica whose directory has failed. It is the highest of the reserved ids.
const LOST_DIRECTORY: u128 = 2;

/// How a metadata record contradicts the records before it.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    #[error("a metadata transaction begins inside another")]
    NestedTransaction,
    #[error("a metadata transaction ends without having begun")]
    EndWithoutBegin,
    #[error("a metadata transaction is aborted without having begun")]
    AbortWithoutBegin,
    #[error("topic {name} is created twice")]
    TopicExists { name: String },
    #[error("an unknown topic is removed")]
    UnknownTopicRemoved,
    #[error("partition {number} of the unknown topic {topic}")]
    UnknownTopic { number: i32, topic: Uuid },
    #[error("partition {number} of {topic} {why}")]
    Partition { number: i32, topic: String, why: PartitionError },
    #[error("the next producer id changes from {before} to {next}")]
    ProducerIdsGoBack { next: i64, before: i64 },
    #[error("the unknown broker {id} is changed")]
    UnknownBroker { id: i32 },
    #[error("broker {id} has epoch {epoch}, but the change is for epoch {changed}")]
    OtherBrokerEpoch { id: i32, epoch: i64, changed: i64 },
}

/// How a partition record contradicts the earlier records about that partition.
#[derive(Debug, thiserror::Error)]
pub enum PartitionError {
    #[error("is created twice")]
    CreatedTwice,
    #[error("is changed before it was created")]
    ChangedEarly,
    #[error("is cleared before it was created")]
    ClearedEarly,
}

/// A broker that has registered again with a new broker epoch.
#[derive(Debug)]
pub struct Reregistration {
    pub id: i32,
    pub former_epoch: i64,
    pub epoch: i64,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct ConfigKey {
    resource_type: i8,
    resource: String,
    name: String,
}

/// One registration of a broker.
#[derive(Clone, Debug)]
pub struct MetadataBroker {
    pub epoch: i64,
    pub fenced: bool,
    /// Whether the broker is in controlled shutdown.
    pub in_controlled_shutdown: bool,
    record: RegisterBrokerRecord,
}

#[derive(Clone, Debug)]
pub struct MetadataPartition {
    pub replicas: Vec<i32>,
    /// The in-sync replicas, each with its broker epoch when it joined.
    pub isr: Vec<(i32, i64)>,
    /// The replicas that may lead when no replica is in sync (KIP-966).
    pub elr: Vec<i32>,
    last_known_elr: Vec<i32>,
    /// The leader, or -1.
    pub leader: i32,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub removing: Vec<i32>,
    pub adding: Vec<i32>,
    directories: Vec<Uuid>,
    leader_recovery_state: i8,
}

#[derive(Clone, Debug, Default)]
pub struct MetadataTopic {
    pub name: String,
    pub partitions: SortedMap<i32, MetadataPartition>,
}

/// The state after all records so far.
#[derive(Default, Debug)]
pub struct MetadataState {
    /// The registered brokers, by node id.
    pub brokers: SortedMap<i32, MetadataBroker>,
    /// The existing topics, by topic id.
    pub topics: SortedMap<Uuid, MetadataTopic>,
    controllers: SortedMap<i32, RegisterControllerRecord>,
    /// The values of the dynamic configurations.
    configs: SortedMap<ConfigKey, String>,
    features: SortedMap<String, i16>,
    /// The first producer id that has not been allocated to a broker.
    next_producer_id: i64,
    /// Records of an open metadata transaction.
    transaction: Option<Vec<Record>>,
    /// The sum of the hashes of all entities.
    digest: u64,
    /// Partitions that the last batch created or changed.
    pub changed_partitions: SortedSet<(Uuid, i32)>,
    /// Whether the last batch changed a broker.
    pub brokers_changed: bool,
    /// Brokers that the last batch registered again.
    pub reregistered: Vec<Reregistration>,
}

impl MetadataState {
    /// The digest of the state.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// The content in a few words.
    pub fn summary(&self) -> String {
        let unfenced = self.brokers.iter().filter(|(_, broker)| !broker.fenced).map(|(id, _)| *id);
        let partitions: Vec<_> = self.topics.values().flat_map(|topic| topic.partitions.values()).collect();
        let epochs: i32 = partitions.iter().map(|partition| partition.partition_epoch).sum();
        format!(
            "{} brokers (unfenced {}), {} topics, {} partitions changed {epochs} times, {} configurations",
            self.brokers.len(),
            hosts_of(&unfenced.collect::<Vec<_>>()),
            self.topics.len(),
            partitions.len(),
            self.configs.len()
        )
    }

    /// Whether a metadata transaction is open. Until it ends, neither the state nor any image changes.
    pub fn in_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    /// Clears the lists of what the last batch has changed.
    pub(crate) fn begin_batch(&mut self) {
        self.changed_partitions.clear();
        self.reregistered.clear();
        self.brokers_changed = false;
    }

    /// Applies one record, or holds it back until the end of the open metadata transaction.
    pub fn apply(&mut self, record: &Record) -> Result<(), ApplyError> {
        match record {
            Record::BeginTransaction(_) if self.transaction.is_some() => Err(ApplyError::NestedTransaction),
            Record::BeginTransaction(_) => {
                self.transaction = Some(Vec::new());
                Ok(())
            }
            Record::EndTransaction(_) => {
                let records = self.transaction.take().ok_or(ApplyError::EndWithoutBegin)?;
                records.iter().try_for_each(|record| self.apply_now(record))
            }
            Record::AbortTransaction(_) => self.transaction.take().map(drop).ok_or(ApplyError::AbortWithoutBegin),
            _ => match &mut self.transaction {
                Some(records) => {
                    records.push(record.clone());
                    Ok(())
                }
                None => self.apply_now(record),
            },
        }
    }

    fn apply_now(&mut self, record: &Record) -> Result<(), ApplyError> {
        match record {
            Record::RegisterBroker(it) => {
                let epoch = it.broker_epoch;
                let fenced = it.fenced;
                let in_controlled_shutdown = it.in_controlled_shutdown;
                let broker = MetadataBroker { epoch, fenced, in_controlled_shutdown, record: it.clone() };
                if let Some(former) = self.brokers.get(&it.broker_id).filter(|former| former.epoch != epoch) {
                    self.reregistered.push(Reregistration { id: it.broker_id, former_epoch: former.epoch, epoch });
                }
                self.set_broker(it.broker_id, Some(broker));
            }
            Record::UnregisterBroker(it) => self.set_broker(it.broker_id, None),
            Record::BrokerRegistrationChange(it) => {
                let changed = self.broker(it.broker_id)?.with_change(it);
                self.set_broker(it.broker_id, Some(changed?));
            }
            Record::FenceBroker(it) => {
                let broker = MetadataBroker { fenced: true, ..self.broker(it.id)?.clone() };
                self.set_broker(it.id, Some(broker));
            }
            Record::UnfenceBroker(it) => {
                let broker = MetadataBroker { fenced: false, ..self.broker(it.id)?.clone() };
                self.set_broker(it.id, Some(broker));
            }
            Record::RegisterController(it) => {
                let old = self.controllers.insert(it.controller_id, it.clone());
                self.update_digest(old.as_ref().map(controller_hash), Some(controller_hash(it)));
            }
            Record::Topic(it) => {
                let name = it.name.to_string();
                if self.topics.contains_key(&it.topic_id) || self.topics.values().any(|topic| topic.name == name) {
                    return Err(ApplyError::TopicExists { name });
                }
                self.update_digest(None, Some(topic_hash(it.topic_id, &name)));
                self.topics.insert(it.topic_id, MetadataTopic { name, partitions: SortedMap::new() });
            }
            Record::Partition(it) => self.set_partition(it.topic_id, it.partition_id, |old, epochs| match old {
                Some(_) => Err(PartitionError::CreatedTwice),
                None => Ok(MetadataPartition::from_record(it, epochs)),
            })?,
            Record::PartitionChange(it) => {
                self.set_partition(it.topic_id, it.partition_id, |old, epochs| match old {
                    None => Err(PartitionError::ChangedEarly),
                    Some(old) => Ok(old.with_change(it, epochs)),
                })?
            }
            Record::ClearElr(it) => self.clear_elr(&it.topic_name)?,
            Record::RemoveTopic(it) => self.remove_topic(it.topic_id)?,
            Record::Config(it)
                if matches!(
                    it.resource_type,
                    TOPIC_RESOURCE | BROKER_RESOURCE | CLIENT_METRICS_RESOURCE | GROUP_RESOURCE
                ) =>
            {
                let key = ConfigKey {
                    resource_type: it.resource_type,
                    resource: it.resource_name.to_string(),
                    name: it.name.to_string(),
                };
                self.set_config(key, it.value.as_ref().map(ToString::to_string));
            }
            Record::FeatureLevel(it) => {
                let name = it.name.to_string();
                let old = match it.feature_level {
                    0 => self.features.remove(&name),
                    level => self.features.insert(name.clone(), level),
                };
                let hash = |level: i16| (level != 0).then(|| feature_hash(&name, level));
                self.update_digest(old.and_then(hash), hash(it.feature_level));
            }
            Record::ProducerIds(it) => {
                let before = self.next_producer_id;
                let next = it.next_producer_id;
                if next <= before {
                    return Err(ApplyError::ProducerIdsGoBack { next, before });
                }
                let hash = |next: i64| (next > 0).then(|| Hash::new(Entity::ProducerIds).number(next).0);
                self.update_digest(hash(before), hash(next));
                self.next_producer_id = next;
            }
            _ => {}
        }
        Ok(())
    }

    /// Empties the ELR and the last known ELR of a topic's partitions. An empty name stands for all topics.
    fn clear_elr(&mut self, topic_name: &str) -> Result<(), ApplyError> {
        let mut cleared = Vec::new();
        for (id, topic) in self.topics.iter().filter(|(_, topic)| topic_name.is_empty() || topic.name == topic_name) {
            for (number, partition) in &topic.partitions {
                if !partition.elr.is_empty() || !partition.last_known_elr.is_empty() {
                    cleared.push((*id, *number));
                }
            }
        }

        for (topic, number) in cleared {
            self.set_partition(topic, number, |old, _| {
                let old = old.ok_or(PartitionError::ClearedEarly)?.clone();
                let partition_epoch = old.partition_epoch + 1;
                Ok(MetadataPartition { elr: Vec::new(), last_known_elr: Vec::new(), partition_epoch, ..old })
            })?;
        }
        Ok(())
    }

    /// Removes a topic with its partitions and its configuration.
    fn remove_topic(&mut self, id: Uuid) -> Result<(), ApplyError> {
        let topic = self.topics.remove(&id).ok_or(ApplyError::UnknownTopicRemoved)?;
        self.update_digest(Some(topic_hash(id, &topic.name)), None);
        for (number, partition) in &topic.partitions {
            self.update_digest(Some(partition_hash(id, *number, partition)), None);
        }

        let is_of_topic = |key: &&ConfigKey| key.resource_type == TOPIC_RESOURCE && key.resource == topic.name;
        let keys: Vec<_> = self.configs.keys().filter(is_of_topic).cloned().collect();
        for key in keys {
            self.set_config(key, None);
        }
        Ok(())
    }

    /// Whether the feature of eligible leader replicas (KIP-966) is enabled.
    pub fn has_elr(&self) -> bool {
        self.features.get("eligible.leader.replicas.version").is_some_and(|level| *level > 0)
    }

    /// The topic's `min.insync.replicas`. A leader with a smaller ISR commits nothing while another replica is out of
    /// sync.
    pub fn min_isr(&self, topic: &MetadataTopic) -> usize {
        let configured = |resource_type: i8, resource: &str| {
            self.configs
                .get(&ConfigKey {
                    resource_type,
                    resource: resource.to_owned(),
                    name: "min.insync.replicas".to_owned(),
                })?
                .parse::<usize>()
                .ok()
        };

        configured(TOPIC_RESOURCE, &topic.name).or_else(|| configured(BROKER_RESOURCE, "")).unwrap_or(1)
    }

    /// Replaces the hash of an entity's old state in the digest by the hash of its new state.
    fn update_digest(&mut self, old: Option<u64>, new: Option<u64>) {
        self.digest = self.digest.wrapping_sub(old.unwrap_or(0)).wrapping_add(new.unwrap_or(0));
    }

    fn broker(&self, id: i32) -> Result<&MetadataBroker, ApplyError> {
        self.brokers.get(&id).ok_or(ApplyError::UnknownBroker { id })
    }

    fn set_broker(&mut self, id: i32, new: Option<MetadataBroker>) {
        self.brokers_changed = true;
        let hash = new.as_ref().map(broker_hash);
        let old = match new {
            Some(new) => self.brokers.insert(id, new),
            None => self.brokers.remove(&id),
        };
        self.update_digest(old.as_ref().map(broker_hash), hash);
    }

    fn set_config(&mut self, key: ConfigKey, value: Option<String>) {
        let hash = value.as_ref().map(|value| config_hash(&key, value));
        let old = match value {
            Some(value) => self.configs.insert(key.clone(), value),
            None => self.configs.remove(&key),
        };
        self.update_digest(old.map(|value| config_hash(&key, &value)), hash);
    }

    /// Creates or replaces a partition. `make` gets the old state, and a function that returns a broker's current
    /// epoch.
    fn set_partition(
        &mut self,
        topic: Uuid,
        number: i32,
        make: impl FnOnce(Option<&MetadataPartition>, &dyn Fn(i32) -> i64) -> Result<MetadataPartition, PartitionError>,
    ) -> Result<(), ApplyError> {
        let Some(known) = self.topics.get_mut(&topic) else {
            return Err(ApplyError::UnknownTopic { number, topic });
        };
        let brokers = &self.brokers;
        let epoch = |id: i32| brokers.get(&id).map_or(-1, |broker| broker.epoch);
        let old = known.partitions.get(&number);
        let new = make(old, &epoch).map_err(|why| ApplyError::Partition { number, topic: known.name.clone(), why })?;

        let old_hash = old.map(|old| partition_hash(topic, number, old));
        let new_hash = partition_hash(topic, number, &new);
        known.partitions.insert(number, new);
        self.update_digest(old_hash, Some(new_hash));
        self.changed_partitions.insert((topic, number));
        Ok(())
    }
}

impl MetadataBroker {
    fn with_change(&self, it: &BrokerRegistrationChangeRecord) -> Result<Self, ApplyError> {
        if it.broker_epoch != self.epoch {
            return Err(ApplyError::OtherBrokerEpoch { id: it.broker_id, epoch: self.epoch, changed: it.broker_epoch });
        }
        let mut next = self.clone();
        match it.fenced {
            FENCE => next.fenced = true,
            UNFENCE => next.fenced = false,
            _ => {}
        }
        next.in_controlled_shutdown |= it.in_controlled_shutdown == BEGIN_CONTROLLED_SHUTDOWN;
        if !it.log_dirs.is_empty() {
            next.record.log_dirs.clone_from(&it.log_dirs);
        }
        if it.cordoned_log_dirs.is_some() {
            next.record.cordoned_log_dirs.clone_from(&it.cordoned_log_dirs);
        }
        Ok(next)
    }

    /// The ids of the broker's online log directories.
    pub fn directories(&self) -> &[Uuid] {
        &self.record.log_dirs
    }

    /// The id of the log directory to which this broker's replica of a partition is assigned.
    pub fn directory_of(&self, partition: &MetadataPartition) -> Option<Uuid> {
        let index = partition.replicas.iter().position(|id| *id == self.record.broker_id)?;
        partition.directories.get(index).copied()
    }

    /// Whether the broker may lead a partition: it is neither fenced nor shutting down, and its replica is neither
    /// missing nor in an offline directory (KIP-858). If the broker has never registered several directories, an
    /// unknown directory id belongs to a replaced disk rather than to an offline one.
    pub fn can_lead(&self, partition: &MetadataPartition) -> bool {
        let has_several = self.directories().len() > 1 || self.record.cordoned_log_dirs.is_some();
        let is_offline = self.directory_of(partition).is_some_and(|id| match u128::from_be_bytes(id.0) {
            ..LOST_DIRECTORY => false,
            LOST_DIRECTORY => true,
            _ => has_several && !self.directories().contains(&id),
        });
        !self.fenced && !self.in_controlled_shutdown && !is_offline && !self.is_log_missing(partition)
    }

    /// Whether this broker's replica is assigned to a directory that has none of these ids. Only the second halves of
    /// the ids are compared, because marking a log as missing overwrites the first half.
    pub(crate) fn is_assigned_elsewhere(
        &self,
        partition: &MetadataPartition,
        mut ids: impl Iterator<Item = Uuid>,
    ) -> bool {
        let Some(assigned) = self.directory_of(partition) else { return false };
        u128::from_be_bytes(assigned.0) > LOST_DIRECTORY && ids.all(|id| id.0[8..] != assigned.0[8..])
    }

    /// Whether the log of this broker's replica is marked as missing, by a directory id with a reserved prefix.
    pub(crate) fn is_log_missing(&self, partition: &MetadataPartition) -> bool {
        self.directory_of(partition).is_some_and(|id| id.0.starts_with(b"\0missing"))
    }

    /// Whether the log is marked as missing, and as being copied from the leader.
    pub(crate) fn is_copying_log(&self, partition: &MetadataPartition) -> bool {
        self.directory_of(partition).is_some_and(|id| id.0 == *b"\0missing\0copying")
    }
}

impl MetadataPartition {
    fn from_record(it: &PartitionRecord, broker_epoch: &dyn Fn(i32) -> i64) -> Self {
        let mut directories = it.directories.clone();
        directories.resize(it.replicas.len(), Uuid::ZERO);
        Self {
            replicas: it.replicas.clone(),
            isr: it.isr.iter().map(|id| (*id, broker_epoch(*id))).collect(),
            elr: it.eligible_leader_replicas.clone().unwrap_or_default(),
            last_known_elr: it.last_known_elr.clone().unwrap_or_default(),
            leader: it.leader,
            leader_epoch: it.leader_epoch,
            partition_epoch: it.partition_epoch,
            removing: it.removing_replicas.clone(),
            adding: it.adding_replicas.clone(),
            directories,
            leader_recovery_state: it.leader_recovery_state,
        }
    }

    fn with_change(&self, it: &PartitionChangeRecord, broker_epoch: &dyn Fn(i32) -> i64) -> Self {
        let mut next = self.clone();
        if let Some(replicas) = &it.replicas {
            next.replicas.clone_from(replicas);
            next.directories.resize(replicas.len(), Uuid::ZERO);
        }
        if let Some(directories) = &it.directories {
            next.directories.clone_from(directories);
        }
        if let Some(isr) = &it.isr {
            let joined_epoch = |id: i32| {
                self.isr
                    .iter()
                    .find(|(member, _)| *member == id)
                    .map_or(broker_epoch(id), |(_, joined_epoch)| *joined_epoch)
            };
            next.isr = isr.iter().map(|id| (*id, joined_epoch(*id))).collect();
        }
        if let Some(elr) = &it.eligible_leader_replicas {
            next.elr.clone_from(elr);
        }
        if let Some(last_known) = &it.last_known_elr {
            next.last_known_elr.clone_from(last_known);
        }
        if let Some(removing) = &it.removing_replicas {
            next.removing.clone_from(removing);
        }
        if let Some(adding) = &it.adding_replicas {
            next.adding.clone_from(adding);
        }
        if it.leader != NO_LEADER_CHANGE {
            next.leader = it.leader;
            next.leader_epoch += 1;
            // An elected replica counts as in sync under its current broker epoch. That epoch is new if the last ISR
            // member has come back.
            for (id, joined_epoch) in &mut next.isr {
                if *id == it.leader {
                    *joined_epoch = broker_epoch(*id);
                }
            }
        }
        if matches!(it.leader_recovery_state, RECOVERED | RECOVERING) {
            next.leader_recovery_state = it.leader_recovery_state;
        }
        next.partition_epoch += 1;
        next
    }

    /// The in-sync replicas.
    pub(crate) fn isr_members(&self) -> Vec<i32> {
        self.isr.iter().map(|(id, _)| *id).collect()
    }
}

/// The kinds of entities in the digest. Each value is the seed of that kind's hashes.
enum Entity {
    Broker = 1,
    Controller = 2,
    Topic = 3,
    Partition = 4,
    Config = 5,
    Feature = 6,
    ProducerIds = 7,
}

/// Builds the hash of one entity. Each method mixes in one more field.
struct Hash(u64);

/// A listener of a broker or a controller.
struct EndPoint<'a> {
    name: &'a str,
    host: &'a str,
    port: u16,
    protocol: i16,
}

/// The levels of a feature that a node supports.
struct Feature<'a> {
    name: &'a str,
    lowest: i16,
    highest: i16,
}

impl Hash {
    const fn new(entity: Entity) -> Self {
        Self(entity as u64)
    }

    fn number(mut self, word: impl Into<i64>) -> Self {
        self.0 = (self.0 ^ word.into() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.0 ^= self.0 >> 29;
        self
    }

    fn id(self, id: Uuid) -> Self {
        let half = |from: usize| i64::from_be_bytes(id.0[from..from + 8].try_into().expect("eight bytes"));
        self.number(half(0)).number(half(8))
    }

    fn text(self, text: &str) -> Self {
        let mut hash = self.number(text.len() as i64);
        for piece in text.as_bytes().chunks(8) {
            let word = piece.iter().rev().fold(0u64, |word, byte| word << 8 | u64::from(*byte));
            hash = hash.number(word as i64);
        }
        hash
    }

    /// Adds the listeners of a registration, sorted by name: host, port, security protocol.
    fn listeners(self, mut listeners: Vec<EndPoint<'_>>) -> Self {
        listeners.stable_sort_by_key(|it| it.name);
        self.list(&listeners, |hash, EndPoint { name, host, port, protocol }| {
            hash.text(name).text(host).number(*port).number(*protocol)
        })
    }

    /// Adds the features of a registration, sorted by name: lowest and highest level.
    fn features(self, mut features: Vec<Feature<'_>>) -> Self {
        features.stable_sort_by_key(|it| it.name);
        self.list(&features, |hash, Feature { name, lowest, highest }| hash.text(name).number(*lowest).number(*highest))
    }

    fn list<T>(self, list: &[T], add_item: impl Fn(Self, &T) -> Self) -> Self {
        let hash = self.number(list.len() as i64);
        list.iter().fold(hash, add_item)
    }
}

fn broker_hash(it: &MetadataBroker) -> u64 {
    let record = &it.record;
    let hash = Hash::new(Entity::Broker).number(record.broker_id).number(it.epoch).id(record.incarnation_id);
    let hash = hash.number(it.fenced).number(it.in_controlled_shutdown);
    let hash = hash.list(&record.log_dirs, |hash, dir| hash.id(*dir));
    let hash = match &record.rack {
        Some(rack) => hash.text(rack),
        None => hash.number(-1),
    };
    let listeners = record.end_points.iter().map(|listener| EndPoint {
        name: &listener.name,
        host: &listener.host,
        port: listener.port,
        protocol: listener.security_protocol,
    });
    let features = record.features.iter().map(|it| Feature {
        name: &it.name,
        lowest: it.min_supported_version,
        highest: it.max_supported_version,
    });
    hash.listeners(listeners.collect()).features(features.collect()).0
}

fn controller_hash(it: &RegisterControllerRecord) -> u64 {
    let hash = Hash::new(Entity::Controller).number(it.controller_id).id(it.incarnation_id);
    let listeners = it.end_points.iter().map(|listener| EndPoint {
        name: &listener.name,
        host: &listener.host,
        port: listener.port,
        protocol: listener.security_protocol,
    });
    let features = it.features.iter().map(|it| Feature {
        name: &it.name,
        lowest: it.min_supported_version,
        highest: it.max_supported_version,
    });
    hash.listeners(listeners.collect()).features(features.collect()).0
}

fn topic_hash(id: Uuid, name: &str) -> u64 {
    Hash::new(Entity::Topic).id(id).text(name).0
}

fn partition_hash(topic: Uuid, number: i32, it: &MetadataPartition) -> u64 {
    let node = |hash: Hash, node: &i32| hash.number(*node);
    let hash = Hash::new(Entity::Partition).id(topic).number(number);
    let hash = hash.list(&it.replicas, node).list(&it.isr, |hash, (id, _)| hash.number(*id));
    let hash = hash.list(&it.elr, node).list(&it.last_known_elr, node);
    let hash = hash.list(&it.removing, node).list(&it.adding, node).list(&it.directories, |hash, dir| hash.id(*dir));
    hash.number(it.leader).number(it.leader_epoch).number(it.partition_epoch).number(it.leader_recovery_state).0
}

fn config_hash(ConfigKey { resource_type, resource, name: key }: &ConfigKey, value: &str) -> u64 {
    Hash::new(Entity::Config).number(*resource_type).text(resource).text(key).text(value).0
}

fn feature_hash(name: &str, level: i16) -> u64 {
    Hash::new(Entity::Feature).text(name).number(level).0
}
