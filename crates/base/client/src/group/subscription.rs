//! Encodes the subscriptions and assignments that members of a classic group exchange through the coordinator. Each
//! consists of a version followed by the message.

use collections::SortedSet;
use protocol::messages::consumer_protocol_assignment::TopicPartition as Assigned;
use protocol::messages::consumer_protocol_subscription::TopicPartition as Owned;
use protocol::messages::join_group_response::JoinGroupResponseMember;
use protocol::messages::{ConsumerProtocolAssignment, ConsumerProtocolSubscription, Message};
use protocol::{Bytes, Str, TopicPartition, versioned};

use super::assignor::Subscriber;

/// Encodes a member's topics and owned partitions for JoinGroup.
pub(super) fn encode_subscription(topics: &[Str], owned: &SortedSet<TopicPartition>, generation: i32) -> Bytes {
    let owned = by_topic(owned).into_iter();
    encode(&ConsumerProtocolSubscription {
        topics: topics.to_vec(),
        owned_partitions: owned.map(|(topic, partitions)| Owned { topic, partitions, ..Default::default() }).collect(),
        generation_id: generation,
        ..Default::default()
    })
}

/// Encodes a subscription for the `sticky` assignor. The member owns nothing when it joins, so like Java it puts its
/// last assignment into the user data: a list of topics with their partitions, followed by the generation.
pub(super) fn encode_sticky_subscription(topics: &[Str], last: &SortedSet<TopicPartition>, generation: i32) -> Bytes {
    let last = by_topic(last);
    let mut data = Vec::from((last.len() as i32).to_be_bytes());
    for (topic, partitions) in last {
        data.extend((topic.len() as i16).to_be_bytes());
        data.extend(topic.as_bytes());
        data.extend((partitions.len() as i32).to_be_bytes());
        data.extend(partitions.into_iter().flat_map(i32::to_be_bytes));
    }
    data.extend(generation.to_be_bytes());
    encode(&ConsumerProtocolSubscription {
        topics: topics.to_vec(),
        user_data: Some(data.into()),
        generation_id: generation,
        ..Default::default()
    })
}

/// The partitions in the user data of the assignor `sticky`.
fn decode_sticky_user_data(mut data: &[u8]) -> Option<Vec<TopicPartition>> {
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

/// Encodes one member's assignment for SyncGroup.
pub(super) fn encode_assignment(partitions: &SortedSet<TopicPartition>) -> Bytes {
    let partitions = by_topic(partitions).into_iter();
    encode(&ConsumerProtocolAssignment {
        assigned_partitions: partitions
            .map(|(topic, partitions)| Assigned { topic, partitions, ..Default::default() })
            .collect(),
        ..Default::default()
    })
}

/// Decodes a member's subscription. A malformed subscription is treated as having no topics.
pub(super) fn decode_subscription(member: &JoinGroupResponseMember) -> Subscriber {
    let decoded: ConsumerProtocolSubscription = versioned::read_known(&member.metadata).unwrap_or_default();
    let owned = decoded.owned_partitions.iter().flat_map(|it| to_topic_partitions(&it.topic, &it.partitions));
    let last = decoded.user_data.as_deref().and_then(decode_sticky_user_data).unwrap_or_default();
    Subscriber {
        id: member.member_id.detached(),
        instance: member.group_instance_id.as_ref().map(Str::detached),
        topics: decoded.topics.iter().map(Str::detached).collect(),
        owned: owned.chain(last).collect(),
        generation: decoded.generation_id,
    }
}

/// Decodes an assignment. Empty bytes mean no partitions, and malformed bytes give `None`.
pub(super) fn decode_assignment(bytes: &Bytes) -> Option<SortedSet<TopicPartition>> {
    if bytes.is_empty() {
        return Some(SortedSet::new());
    }
    let decoded: ConsumerProtocolAssignment = versioned::read_known(bytes).ok()?;
    Some(decoded.assigned_partitions.iter().flat_map(|it| to_topic_partitions(&it.topic, &it.partitions)).collect())
}

fn to_topic_partitions(topic: &Str, partitions: &[i32]) -> Vec<TopicPartition> {
    let topic = Str::interned(topic);
    partitions.iter().map(|index| TopicPartition::new(topic.clone(), *index)).collect()
}

/// Groups sorted partitions by topic.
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

fn encode<M: Message>(message: &M) -> Bytes {
    versioned::write(message, *M::VERSIONS.end()).expect("names and numbers fit into the message")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscriptions_and_assignments_round_trip_and_malformed_ones_are_rejected() {
        let owned: SortedSet<TopicPartition> =
            [("t", 0), ("t", 2), ("u", 1)].map(|(it, at)| TopicPartition::new(it, at)).into();
        let metadata = encode_subscription(&["t".into(), "u".into()], &owned, 7);
        let member = JoinGroupResponseMember { member_id: "m".into(), metadata, ..Default::default() };
        let decoded = decode_subscription(&member);
        assert_eq!((decoded.topics, decoded.generation), (vec!["t".into(), "u".into()], 7));
        assert_eq!(decoded.owned, owned.iter().cloned().collect::<Vec<_>>());
        let sticky = JoinGroupResponseMember { metadata: encode_sticky_subscription(&[], &owned, 7), ..member };
        assert_eq!(decode_subscription(&sticky).owned, decoded.owned);
        assert_eq!(decode_sticky_user_data(&[0x7f, 0, 0, 0, 0, 1]), None);
        assert_eq!(decode_assignment(&encode_assignment(&owned)), Some(owned));
        assert_eq!(decode_assignment(&Bytes::new()), Some(SortedSet::new()));
        assert_eq!(decode_assignment(&Bytes::from_static(&[0, 1, 0])), None);
    }
}
