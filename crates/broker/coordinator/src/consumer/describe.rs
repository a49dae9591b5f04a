//! What administrators learn of consumer groups: the state as of what is committed.

use std::sync::Arc;

use collections::{SortedMap, StableSort};
use protocol::messages::ConsumerGroupMemberMetadataValue as Subscription;
use protocol::messages::consumer_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions};
use protocol::{ErrorCode, GroupState, Str, TopicIdPartition};

use super::current::{Current, MemberState};
use super::group::FIRST_EPOCH;
use super::groups::Groups;
use super::target::{preferred, targeted};
use crate::core::Core;
use crate::record::MemberKey;

/// The member types of a response.
const CLASSIC: i8 = 0;
const CONSUMER: i8 = 1;

impl Groups {
    pub fn committed_state(&self, core: &Core, name: &Str) -> GroupState {
        // Nothing is uncommitted most of the time.
        if let Some(group) = self.all.get(name)
            && core.high_watermark() == core.next_offset()
        {
            return group.state(core);
        }
        let (epoch, target) = committed_epochs(core, name);
        let mut members = committed_members(core, name).peekable();
        let is_stable = |(key, _): (&MemberKey, _)| {
            let assignment = core.state.assignments.get_committed(key);
            assignment.is_some_and(|it| MemberState::of(it) == MemberState::Stable && it.member_epoch == target)
        };
        match () {
            () if members.peek().is_none() => GroupState::Empty,
            () if epoch > target => GroupState::Assigning,
            () if members.all(is_stable) => GroupState::Stable,
            () => GroupState::Reconciling,
        }
    }

    /// ConsumerGroupDescribe.
    pub fn describe(&self, core: &Core, name: &Str) -> DescribedGroup {
        if !core.state.is_consumer_committed(name) {
            return DescribedGroup {
                error_code: ErrorCode::GroupIdNotFound.code(),
                error_message: Some(Str::from(format!("Group {name} is not a consumer group."))),
                group_id: name.clone(),
                ..Default::default()
            };
        }
        let (group_epoch, assignment_epoch) = committed_epochs(core, name);
        let mut votes: SortedMap<Str, usize> = SortedMap::new();
        let assignors = committed_members(core, name).filter_map(|(_, member)| member.server_assignor.as_ref());
        for assignor in assignors {
            *votes.entry(assignor.clone()).or_default() += 1;
        }
        DescribedGroup {
            group_id: name.clone(),
            group_state: Str::from_static(self.committed_state(core, name).name()),
            group_epoch,
            assignment_epoch,
            assignor_name: Str::from_static(preferred(&core.config.consumer.assignors, &votes).name()),
            members: committed_members(core, name).map(|(key, member)| described(core, key, member)).collect(),
            ..Default::default()
        }
    }
}

/// The epochs of a group and of its target assignment.
fn committed_epochs(core: &Core, name: &Str) -> (i32, i32) {
    let epoch = core.state.epochs.get_committed(name).map_or(FIRST_EPOCH, |record| record.epoch);
    let target = core.state.target_epochs.get_committed(name).map_or(FIRST_EPOCH, |record| record.assignment_epoch);
    (epoch, target)
}

fn committed_members<'a>(
    core: &'a Core,
    name: &'a Str,
) -> impl Iterator<Item = (&'a MemberKey, &'a Arc<Subscription>)> {
    let members = core.state.members.range_committed(MemberKey::first(name.clone())..);
    members.take_while(move |(key, _)| key.group == *name)
}

fn described(core: &Core, key: &MemberKey, member: &Subscription) -> Member {
    let current = core.state.assignments.get_committed(key).map_or_else(Current::new, |it| Current::read(it));
    // The member is still responsible for what it must give up.
    let owned = current.assigned.into_keys().chain(current.revoking.into_keys());
    Member {
        member_id: key.member.clone(),
        instance_id: member.instance_id.clone(),
        rack_id: member.rack_id.clone(),
        member_epoch: current.epoch,
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        subscribed_topic_names: member.subscribed_topic_names.clone(),
        subscribed_topic_regex: member.subscribed_topic_regex.clone(),
        assignment: assignment(core, owned),
        target_assignment: assignment(core, targeted(core.state.targets.get_committed(key))),
        member_type: if member.classic_member_metadata.is_some() { CLASSIC } else { CONSUMER },
        ..Default::default()
    }
}

/// Partitions by topic, without those of deleted topics.
fn assignment(core: &Core, partitions: impl Iterator<Item = TopicIdPartition>) -> Assignment {
    let mut partitions: Vec<TopicIdPartition> = partitions.collect();
    partitions.stable_sort();
    let mut topics: Vec<TopicPartitions> = Vec::new();
    for TopicIdPartition { topic_id, partition } in partitions {
        match topics.last_mut().filter(|last| last.topic_id == topic_id) {
            Some(last) => last.partitions.push(partition),
            None => {
                let Some(topic) = core.image.topic(topic_id) else { continue };
                let topic_name = topic.name.clone();
                let partitions = vec![partition];
                topics.push(TopicPartitions { topic_id, topic_name, partitions, ..Default::default() });
            }
        }
    }
    Assignment { topic_partitions: topics, ..Default::default() }
}
