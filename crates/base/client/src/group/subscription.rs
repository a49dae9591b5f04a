//! The bytes that the members of a classic group exchange through their coordinator: a version, and then the message.

use std::collections::BTreeSet;

use protocol::messages::consumer_protocol_assignment::TopicPartition as Assigned;
use protocol::messages::consumer_protocol_subscription::TopicPartition as Owned;
use protocol::messages::join_group_response::JoinGroupResponseMember;
use protocol::messages::{ConsumerProtocolAssignment, ConsumerProtocolSubscription, Message};
use protocol::{Bytes, Str, TopicPartition, versioned};

use super::assignor::Subscriber;

/// What a member tells the leader: its topics, and what it has.
pub(super) fn subscription(topics: &[Str], owned: &BTreeSet<TopicPartition>, generation: i32) -> Bytes {
    let owned = by_topic(owned).into_iter();
    write(&ConsumerProtocolSubscription {
        topics: topics.to_vec(),
        owned_partitions: owned.map(|(topic, partitions)| Owned { topic, partitions, ..Default::default() }).collect(),
        generation_id: generation,
        ..Default::default()
    })
}

/// What the leader tells a member.
pub(super) fn assignment(partitions: &BTreeSet<TopicPartition>) -> Bytes {
    let partitions = by_topic(partitions).into_iter();
    write(&ConsumerProtocolAssignment {
        assigned_partitions: partitions
            .map(|(topic, partitions)| Assigned { topic, partitions, ..Default::default() })
            .collect(),
        ..Default::default()
    })
}

/// Reads what a member tells the leader. A subscription that cannot be read has no topics.
pub(super) fn subscriber(member: &JoinGroupResponseMember) -> Subscriber {
    let read: ConsumerProtocolSubscription = versioned::read_known(&member.metadata).unwrap_or_default();
    let owned = read.owned_partitions.iter();
    Subscriber {
        id: member.member_id.detached(),
        instance: member.group_instance_id.as_ref().map(Str::detached),
        topics: read.topics.iter().map(Str::detached).collect(),
        owned: owned.flat_map(|it| listed(&it.topic, &it.partitions)).collect(),
        generation: read.generation_id,
    }
}

/// Reads what the leader tells a member. No bytes mean no partitions. `None` if these are no assignment.
pub(super) fn assigned(bytes: &Bytes) -> Option<BTreeSet<TopicPartition>> {
    if bytes.is_empty() {
        return Some(BTreeSet::new());
    }
    let read: ConsumerProtocolAssignment = versioned::read_known(bytes).ok()?;
    Some(read.assigned_partitions.iter().flat_map(|it| listed(&it.topic, &it.partitions)).collect())
}

fn listed(topic: &Str, partitions: &[i32]) -> Vec<TopicPartition> {
    let topic = Str::interned(topic);
    partitions.iter().map(|index| TopicPartition::new(topic.clone(), *index)).collect()
}

/// The numbers of the partitions of each topic.
pub(super) fn by_topic<'a>(partitions: impl IntoIterator<Item = &'a TopicPartition>) -> Vec<(Str, Vec<i32>)> {
    let mut topics: Vec<(Str, Vec<i32>)> = Vec::new();
    for partition in partitions {
        match topics.last_mut().filter(|(topic, _)| *topic == partition.topic) {
            Some((_, partitions)) => partitions.push(partition.partition),
            None => topics.push((partition.topic.clone(), vec![partition.partition])),
        }
    }
    topics
}

fn write<M: Message>(message: &M) -> Bytes {
    versioned::write(message, *M::VERSIONS.end()).expect("names and numbers fit into the message")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_reads_back() {
        let owned: BTreeSet<TopicPartition> =
            [("t", 0), ("t", 2), ("u", 1)].map(|(it, at)| TopicPartition::new(it, at)).into();
        let metadata = subscription(&["t".into(), "u".into()], &owned, 7);
        let member = JoinGroupResponseMember { member_id: "m".into(), metadata, ..Default::default() };
        let read = subscriber(&member);
        assert_eq!((read.topics, read.generation), (vec!["t".into(), "u".into()], 7));
        assert_eq!(read.owned, owned.iter().cloned().collect::<Vec<_>>());
        assert_eq!(assigned(&assignment(&owned)), Some(owned));
        assert_eq!(assigned(&Bytes::new()), Some(BTreeSet::new()));
        assert_eq!(assigned(&Bytes::from_static(&[0, 1, 0])), None);
    }
}
