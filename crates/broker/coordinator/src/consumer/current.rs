//! What a member owns now, as its record of type 8 has it.

use collections::SortedMap;
use protocol::TopicIdPartition;
use protocol::messages::ConsumerGroupCurrentMemberAssignmentValue as Value;
use protocol::messages::consumer_group_current_member_assignment_value::TopicPartitions;

/// Partitions, each with the epoch in which its owner got it (KIP-1251).
pub type Owned = SortedMap<TopicIdPartition, i32>;

/// The states of a member on its way to the target assignment, with the numbers in its record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(i8)]
pub enum MemberState {
    /// It owns its part of the target assignment of its epoch.
    Stable = 0,
    /// It must give up partitions, and has not said that it did.
    Unrevoked = 1,
    /// It waits for partitions that others still own.
    Unreleased = 2,
    /// A newer version wrote the record.
    Unknown = 127,
}

impl MemberState {
    pub const fn of(record: &Value) -> Self {
        match record.state {
            0 => Self::Stable,
            1 => Self::Unrevoked,
            2 => Self::Unreleased,
            _ => Self::Unknown,
        }
    }
}

/// See the module's documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Current {
    pub epoch: i32,
    /// The epoch before the last record. A member that missed the last response still has it.
    pub previous: i32,
    pub state: MemberState,
    pub assigned: Owned,
    /// The partitions that the member must give up.
    pub revoking: Owned,
}

impl Current {
    /// A member that joins.
    pub const fn new() -> Self {
        Self { epoch: 0, previous: -1, state: MemberState::Stable, assigned: Owned::new(), revoking: Owned::new() }
    }

    pub fn read(record: &Value) -> Self {
        Self {
            epoch: record.member_epoch,
            previous: record.previous_member_epoch,
            state: MemberState::of(record),
            assigned: read(&record.assigned_partitions, record.member_epoch),
            revoking: read(&record.partitions_pending_revocation, record.member_epoch),
        }
    }

    pub fn record(&self) -> Value {
        Value {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous,
            state: self.state as i8,
            assigned_partitions: written(&self.assigned),
            partitions_pending_revocation: written(&self.revoking),
            ..Default::default()
        }
    }
}

/// Reads partitions. Records of older versions have no epochs: then the partitions count as assigned at `epoch`.
fn read(topics: &[TopicPartitions], epoch: i32) -> Owned {
    let mut owned = Owned::new();
    for topic in topics {
        let epochs = topic.assignment_epochs.as_ref().filter(|epochs| epochs.len() == topic.partitions.len());
        for (index, partition) in topic.partitions.iter().enumerate() {
            let epoch = epochs.map_or(epoch.max(0), |epochs| epochs[index]);
            owned.insert(TopicIdPartition { topic_id: topic.topic_id, partition: *partition }, epoch);
        }
    }
    owned
}

fn written(owned: &Owned) -> Vec<TopicPartitions> {
    let mut topics: Vec<TopicPartitions> = Vec::new();
    for (TopicIdPartition { topic_id, partition }, epoch) in owned {
        if topics.last().is_none_or(|topic| topic.topic_id != *topic_id) {
            let assignment_epochs = Some(Vec::new());
            topics.push(TopicPartitions { topic_id: *topic_id, assignment_epochs, ..Default::default() });
        }
        let topic = topics.last_mut().expect("pushed if there was none");
        topic.partitions.push(*partition);
        topic.assignment_epochs.get_or_insert_default().push(*epoch);
    }
    topics
}

/// The partitions of a list without their epochs.
pub fn partitions(topics: &[TopicPartitions]) -> impl Iterator<Item = TopicIdPartition> {
    topics.iter().flat_map(|topic| {
        let topic_id = topic.topic_id;
        topic.partitions.iter().map(move |partition| TopicIdPartition { topic_id, partition: *partition })
    })
}

/// What a member owns, also what it must give up.
pub fn owned_partitions(record: &Value) -> impl Iterator<Item = TopicIdPartition> {
    partitions(&record.assigned_partitions).chain(partitions(&record.partitions_pending_revocation))
}
