//! A classic group becomes a consumer group when the first consumer of the new protocol joins.
//!
//! The members stay, with the partitions that their leader gave them. They go on with the classic protocol.

use collections::SortedSet;
use protocol::messages::consumer_group_member_metadata_value::{ClassicMemberMetadata, ClassicProtocol};
use protocol::messages::consumer_group_target_assignment_member_value::TopicPartition;
use protocol::messages::{
    ConsumerGroupMemberMetadataValue as Subscription, ConsumerGroupMetadataValue as Epoch,
    ConsumerGroupTargetAssignmentMemberValue as Target, ConsumerGroupTargetAssignmentMetadataValue as TargetEpoch,
};
use protocol::{ErrorCode, Str, TopicIdPartition};

use super::current::{Current, MemberState, Owned};
use super::group::Group;
use super::groups::Groups;
use super::index::sorted;
use super::refusal::ApiError;
use crate::classic::embedded::{read_assignment, read_subscription};
use crate::classic::{self, CONSUMER};
use crate::core::Core;
use crate::record::Record;

/// A member of a classic group as a consumer group has it.
pub struct Converted {
    id: Str,
    subscription: Subscription,
    owned: Owned,
}

/// The members for the consumer group, or why the classic group must stay what it is. One without members can always
/// change.
pub fn converted(core: &Core, group: &classic::Group) -> Result<Vec<Converted>, ApiError> {
    if group.members.is_empty() {
        return Ok(Vec::new());
    }
    let refuse = |why: &str| {
        let message = format!("Group {} cannot change to the consumer protocol: {why}.", group.name);
        Err(ApiError::new(ErrorCode::GroupIdNotFound, message))
    };
    let config = &core.config.consumer;
    if !config.migration.allows_upgrade() {
        return refuse("group.consumer.migration.policy does not allow it");
    }
    if group.protocol_type.as_deref() != Some(CONSUMER) {
        return refuse("its members are no consumers");
    }
    if group.members.len() > config.size_max {
        return refuse("it has more members than group.consumer.max.size");
    }
    let mut taken = SortedSet::new();
    let mut members = Vec::with_capacity(group.members.len());
    for (id, member) in &group.members {
        let Some(converted) = convert(core, group, id, member) else {
            return refuse("the subscription or the assignment of a member cannot be read");
        };
        if !converted.owned.keys().all(|partition| taken.insert(*partition)) {
            return refuse("its leader gave a partition to two members");
        }
        members.push(converted);
    }
    Ok(members)
}

fn convert(core: &Core, group: &classic::Group, id: &Str, member: &classic::Member) -> Option<Converted> {
    // A group that has never been stable has no protocol yet. The subscription is the same in all of them.
    let first = member.protocols.first().map(|(name, _)| name.clone());
    let has = |name: &Str| member.protocols.iter().any(|(own, _)| own == name);
    let protocol = group.protocol.clone().filter(has).or(first)?;
    let record = member.record(id, &protocol);
    let read = read_subscription(&record.subscription)?;
    let assignment = read_assignment(&record.assignment)?;
    // The data of an assignor of the user's own would be lost.
    if assignment.user_data.is_some_and(|data| !data.is_empty()) {
        return None;
    }
    let mut owned = Owned::new();
    for topic in &assignment.assigned_partitions {
        let Some(topic_id) = core.image.topic_named(&topic.topic).map(|topic| topic.id) else { continue };
        let ids = topic.partitions.iter().map(|partition| TopicIdPartition { topic_id, partition: *partition });
        owned.extend(ids.map(|id| (id, group.generation)));
    }
    let protocol = |(name, metadata): &(Str, _)| ClassicProtocol {
        name: name.clone(),
        metadata: protocol::Bytes::clone(metadata),
        ..Default::default()
    };
    let subscription = Subscription {
        instance_id: record.group_instance_id,
        rack_id: read.rack_id.as_ref().filter(|rack| !rack.is_empty()).map(Str::detached),
        client_id: record.client_id,
        client_host: record.client_host,
        subscribed_topic_names: sorted(&read.topics),
        subscribed_topic_regex: Some(Str::EMPTY),
        rebalance_timeout_ms: record.rebalance_timeout,
        server_assignor: None,
        classic_member_metadata: Some(ClassicMemberMetadata {
            session_timeout_ms: record.session_timeout,
            supported_protocols: member.protocols.iter().map(protocol).collect(),
            ..Default::default()
        }),
        unknown_tagged_fields: Vec::new(),
    };
    Some(Converted { id: id.clone(), subscription, owned })
}

impl Groups {
    /// The classic group whose upgrade is not committed yet.
    pub(crate) fn before_upgrade(&self, core: &Core, name: &Str) -> Option<&classic::Group> {
        self.upgraded.get(name).filter(|(offset, _)| core.high_watermark() <= *offset).map(|(_, group)| group)
    }

    /// Turns a classic group into a consumer group with these members.
    pub fn upgrade(&mut self, core: &mut Core, mut old: classic::Group, members: Vec<Converted>) {
        old.refuse_all(core, ErrorCode::RebalanceInProgress);
        let name = old.name.clone();
        let epoch = old.generation;
        self.upgraded.retain(|_, (offset, _)| core.high_watermark() <= *offset);
        self.upgraded.insert(name.clone(), (core.next_offset(), old));
        if core.state.classic.contains_key(&name) {
            core.write(Record::Classic(name.clone(), None));
        }
        if members.is_empty() {
            return;
        }
        instrument::sometimes!("group_upgraded");
        let mut group = Group::load(core, name.clone());
        group.repair(core);
        for member in &members {
            group.write_member(core, &member.id, Some(member.subscription.clone()));
        }
        let hash = self.topics.hash(&core.image, group.index.topics.keys());
        core.write(Record::Epoch(name.clone(), Some(Epoch { epoch, metadata_hash: hash, ..Default::default() })));
        for member in &members {
            group.write_target(core, &member.id, Some(target(&member.owned)));
        }
        let value = TargetEpoch { assignment_epoch: epoch, ..Default::default() };
        core.write(Record::TargetEpoch(name.clone(), Some(value)));
        for Converted { id, owned, .. } in members {
            let state = MemberState::Stable;
            let current = Current { epoch, previous: epoch, state, assigned: owned, revoking: Owned::new() };
            group.write_assignment(core, &id, Some(current.record()));
            group.renew_session(core, &id);
        }
        self.all.insert(name, group);
    }
}

pub fn target(owned: &Owned) -> Target {
    let mut topics: Vec<TopicPartition> = Vec::new();
    for TopicIdPartition { topic_id, partition } in owned.keys() {
        match topics.last_mut().filter(|last| last.topic_id == *topic_id) {
            Some(last) => last.partitions.push(*partition),
            None => {
                topics.push(TopicPartition { topic_id: *topic_id, partitions: vec![*partition], ..Default::default() });
            }
        }
    }
    Target { topic_partitions: topics, ..Default::default() }
}
