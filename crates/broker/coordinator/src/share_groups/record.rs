//! The records of share groups in `__consumer_offsets`, and their bytes.

use collections::{SortedMap, SortedSet};
use protocol::messages::share_group_current_member_assignment_value::TopicPartitions;
use protocol::messages::share_group_state_partition_metadata_value::{TopicInfo, TopicPartitionsInfo};
use protocol::messages::share_group_target_assignment_member_value::TopicPartition;
use protocol::messages::{
    ShareGroupCurrentMemberAssignmentValue, ShareGroupMemberMetadataValue, ShareGroupMetadataValue,
    ShareGroupStatePartitionMetadataValue, ShareGroupTargetAssignmentMemberValue,
    ShareGroupTargetAssignmentMetadataValue,
};
use protocol::{Bytes, DecodeError, Decoder, EncodeError, Str, TopicIdPartition, Uuid};

use crate::record::{MemberKey, key, read, written};

pub type Partitions = SortedSet<TopicIdPartition>;

/// The numbers of the partitions of each topic.
pub fn by_topic(partitions: &Partitions) -> SortedMap<Uuid, Vec<i32>> {
    let mut topics = SortedMap::<Uuid, Vec<i32>>::new();
    for id in partitions {
        topics.entry(id.topic_id).or_default().push(id.partition);
    }
    topics
}

/// The partitions of a topic that have these numbers.
pub fn of_topic<'a>(
    topic_id: Uuid,
    numbers: impl IntoIterator<Item = &'a i32>,
) -> impl Iterator<Item = TopicIdPartition> {
    numbers.into_iter().map(move |partition| TopicIdPartition { topic_id, partition: *partition })
}

/// What a member was told.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Assignment {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub partitions: Partitions,
}

/// The partitions for which share coordinators have, or may have, a state of the group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StatePartitions {
    pub initializing: Partitions,
    pub initialized: Partitions,
    pub deleting: SortedSet<Uuid>,
    /// The names of all these topics.
    pub names: SortedMap<Uuid, Str>,
}

/// A key, and its new value or `None` for its removal. The types have the numbers 10 to 15.
#[derive(Debug)]
pub enum ShareRecord {
    Member(MemberKey, Option<ShareGroupMemberMetadataValue>),
    Epoch(Str, Option<ShareGroupMetadataValue>),
    TargetEpoch(Str, Option<ShareGroupTargetAssignmentMetadataValue>),
    Target(MemberKey, Option<Partitions>),
    Assignment(MemberKey, Option<Assignment>),
    States(Str, Option<StatePartitions>),
}

impl ShareRecord {
    /// Whether a key is that of such a record.
    pub const fn has_key(key: &[u8]) -> bool {
        matches!(key, [0, 10..=15, ..])
    }

    /// Reads a record for which [`Self::has_key`] holds.
    pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Self, DecodeError> {
        let mut input = Decoder::from(key);
        input.begin("the key of a record of a share group", 0);
        let kind = input.i16()?;
        let group = input.string(false)?.detached();
        let mut member = |group| input.string(false).map(|member| MemberKey { group, member: member.detached() });
        Ok(match kind {
            10 => Self::Member(member(group)?, read(value)?),
            11 => Self::Epoch(group, read(value)?),
            12 => Self::TargetEpoch(group, read(value)?),
            13 => Self::Target(member(group)?, read(value)?.map(read_target)),
            14 => Self::Assignment(member(group)?, read(value)?.map(Assignment::read)),
            _ => Self::States(group, read(value)?.map(StatePartitions::read)),
        })
    }

    /// The bytes of the key and of the value.
    pub fn encode(&self) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let of_group = |kind: i16, group: &Str| key(kind, &[group], None);
        let of_member = |kind: i16, id: &MemberKey| key(kind, &[&id.group, &id.member], None);
        Ok(match self {
            Self::Member(id, value) => (of_member(10, id)?, written(value, 0)?),
            Self::Epoch(group, value) => (of_group(11, group)?, written(value, 0)?),
            Self::TargetEpoch(group, value) => (of_group(12, group)?, written(value, 0)?),
            Self::Target(id, value) => (of_member(13, id)?, written(&value.as_ref().map(target_value), 0)?),
            Self::Assignment(id, value) => (of_member(14, id)?, written(&value.as_ref().map(Assignment::value), 0)?),
            Self::States(group, value) => {
                (of_group(15, group)?, written(&value.as_ref().map(StatePartitions::value), 0)?)
            }
        })
    }
}

fn read_target(value: ShareGroupTargetAssignmentMemberValue) -> Partitions {
    value.topic_partitions.iter().flat_map(|topic| of_topic(topic.topic_id, &topic.partitions)).collect()
}

fn target_value(target: &Partitions) -> ShareGroupTargetAssignmentMemberValue {
    let mut value = ShareGroupTargetAssignmentMemberValue::default();
    for (topic_id, partitions) in by_topic(target) {
        value.topic_partitions.push(TopicPartition { topic_id, partitions, ..Default::default() });
    }
    value
}

impl Assignment {
    fn read(value: ShareGroupCurrentMemberAssignmentValue) -> Self {
        let topics = value.assigned_partitions.iter();
        Self {
            epoch: value.member_epoch,
            previous_epoch: value.previous_member_epoch,
            partitions: topics.flat_map(|topic| of_topic(topic.topic_id, &topic.partitions)).collect(),
        }
    }

    fn value(&self) -> ShareGroupCurrentMemberAssignmentValue {
        let mut value = ShareGroupCurrentMemberAssignmentValue {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous_epoch,
            ..Default::default()
        };
        for (topic_id, partitions) in by_topic(&self.partitions) {
            value.assigned_partitions.push(TopicPartitions { topic_id, partitions, ..Default::default() });
        }
        value
    }
}

impl StatePartitions {
    /// Forgets the topics that meet a condition.
    pub fn forget(&mut self, goes: impl Fn(Uuid) -> bool) {
        self.initializing.retain(|id| !goes(id.topic_id));
        self.initialized.retain(|id| !goes(id.topic_id));
        self.deleting.retain(|topic| !goes(*topic));
        self.names.retain(|topic, _| !goes(*topic));
    }

    fn read(value: ShareGroupStatePartitionMetadataValue) -> Self {
        let mut states = Self::default();
        for topic in value.initializing_topics {
            states.initializing.extend(of_topic(topic.topic_id, &topic.partitions));
            states.names.insert(topic.topic_id, topic.topic_name);
        }
        for topic in value.initialized_topics {
            states.initialized.extend(of_topic(topic.topic_id, &topic.partitions));
            states.names.insert(topic.topic_id, topic.topic_name);
        }
        for topic in value.deleting_topics {
            states.deleting.insert(topic.topic_id);
            states.names.insert(topic.topic_id, topic.topic_name);
        }
        states
    }

    fn value(&self) -> ShareGroupStatePartitionMetadataValue {
        let info = |(topic_id, partitions): (Uuid, Vec<i32>)| TopicPartitionsInfo {
            topic_id,
            topic_name: self.names[&topic_id].clone(),
            partitions,
            ..Default::default()
        };
        let named = |id: &Uuid| TopicInfo { topic_id: *id, topic_name: self.names[id].clone(), ..Default::default() };
        ShareGroupStatePartitionMetadataValue {
            initializing_topics: by_topic(&self.initializing).into_iter().map(info).collect(),
            initialized_topics: by_topic(&self.initialized).into_iter().map(info).collect(),
            deleting_topics: self.deleting.iter().map(named).collect(),
            ..Default::default()
        }
    }
}
