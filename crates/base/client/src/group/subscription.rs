//! The bytes that the members of a classic group exchange through their coordinator: a version, and then the message.

use collections::SortedSet;
use protocol::messages::consumer_protocol_assignment::TopicPartition as Assigned;
use protocol::messages::consumer_protocol_subscription::TopicPartition as Owned;
use protocol::messages::join_group_response::JoinGroupResponseMember;
use protocol::messages::{ConsumerProtocolAssignment, ConsumerProtocolSubscription, Message};
use protocol::{Bytes, Str, TopicPartition, versioned};

use super::assignor::Subscriber;

/// What a member tells the leader: its topics, and what it has.
pub(super) fn subscription(topics: &[Str], owned: &SortedSet<TopicPartition>, generation: i32) -> Bytes {
    let owned = by_topic(owned).into_iter();
    write(&ConsumerProtocolSubscription {
        topics: topics.to_vec(),
        owned_partitions: owned.map(|(topic, partitions)| Owned { topic, partitions, ..Default::default() }).collect(),
        generation_id: generation,
        ..Default::default()
    })
}

/// The same with the assignor `sticky`. The member has nothing when it joins, and names its last assignment in the
/// user data, as Java's does: a list of topics with their partitions, and the generation.
pub(super) fn sticky_subscription(topics: &[Str], last: &SortedSet<TopicPartition>, generation: i32) -> Bytes {
    let last = by_topic(last);
    let mut data = Vec::from((last.len() as i32).to_be_bytes());
    for (topic, partitions) in last {
        data.extend((topic.len() as i16).to_be_bytes());
        data.extend(topic.as_bytes());
        data.extend((partitions.len() as i32).to_be_bytes());
        data.extend(partitions.into_iter().flat_map(i32::to_be_bytes));
    }
    data.extend(generation.to_be_bytes());
    write(&ConsumerProtocolSubscription {
        topics: topics.to_vec(),
        user_data: Some(data.into()),
        generation_id: generation,
        ..Default::default()
    })
}

/// The partitions in the user data of the assignor `sticky`.
fn last_assignment(mut data: &[u8]) -> Option<Vec<TopicPartition>> {
    fn take<const N: usize>(data: &mut &[u8]) -> Option<[u8; N]> {
        data.split_off(..N)?.try_into().ok()
    }
    let mut last = Vec::new();
    for _ in 0..i32::from_be_bytes(take(&mut data)?) {
        let length = usize::from(u16::from_be_bytes(take(&mut data)?));
        let topic = Str::from(str::from_utf8(data.split_off(..length)?).ok()?);
        for _ in 0..i32::from_be_bytes(take(&mut data)?) {
            last.push(TopicPartition::new(topic.clone(), i32::from_be_bytes(take(&mut data)?)));
        }
    }
    Some(last)
}

/// What the leader tells a member.
pub(super) fn assignment(partitions: &SortedSet<TopicPartition>) -> Bytes {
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
    let owned = read.owned_partitions.iter().flat_map(|it| listed(&it.topic, &it.partitions));
    let last = read.user_data.as_deref().and_then(last_assignment).unwrap_or_default();
    Subscriber {
        id: member.member_id.detached(),
        instance: member.group_instance_id.as_ref().map(Str::detached),
        topics: read.topics.iter().map(Str::detached).collect(),
        owned: owned.chain(last).collect(),
        generation: read.generation_id,
    }
}

/// Reads what the leader tells a member. No bytes mean no partitions. `None` if these are no assignment.
pub(super) fn assigned(bytes: &Bytes) -> Option<SortedSet<TopicPartition>> {
    if bytes.is_empty() {
        return Some(SortedSet::new());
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
        let owned: SortedSet<TopicPartition> =
            [("t", 0), ("t", 2), ("u", 1)].map(|(it, at)| TopicPartition::new(it, at)).into();
        let metadata = subscription(&["t".into(), "u".into()], &owned, 7);
        let member = JoinGroupResponseMember { member_id: "m".into(), metadata, ..Default::default() };
        let read = subscriber(&member);
        assert_eq!((read.topics, read.generation), (vec!["t".into(), "u".into()], 7));
        assert_eq!(read.owned, owned.iter().cloned().collect::<Vec<_>>());
        let sticky = JoinGroupResponseMember { metadata: sticky_subscription(&[], &owned, 7), ..member };
        assert_eq!(subscriber(&sticky).owned, read.owned);
        assert_eq!(last_assignment(&[0x7f, 0, 0, 0, 0, 1]), None);
        assert_eq!(assigned(&assignment(&owned)), Some(owned));
        assert_eq!(assigned(&Bytes::new()), Some(SortedSet::new()));
        assert_eq!(assigned(&Bytes::from_static(&[0, 1, 0])), None);
    }
}
