//! What administrators see of share groups.

use collections::SortedSet;
use protocol::messages::list_groups_response::ListedGroup;
use protocol::messages::share_group_describe_response::{DescribedGroup, Member, TopicPartitions};
use protocol::{GroupState, Str};

use super::record::by_topic;
use crate::core::Core;
use crate::record::MemberKey;

/// The type of these groups, and their protocol.
const SHARE: &str = "share";

/// All share groups as of what is committed.
pub fn list(core: &Core) -> Vec<ListedGroup> {
    let tables = &core.share;
    let mut names: SortedSet<&Str> = tables.epochs.iter_committed().map(|(name, _)| name).collect();
    names.extend(tables.states.iter_committed().map(|(name, _)| name));
    let mut listed = Vec::new();
    for name in names {
        let first = tables.members.range_committed(MemberKey::first(name.clone())..).next();
        listed.push(ListedGroup {
            group_id: name.clone(),
            protocol_type: Str::from_static(SHARE),
            group_type: Str::from_static(SHARE),
            group_state: state(first.is_some_and(|(key, _)| key.group == *name)),
            ..Default::default()
        });
    }
    listed
}

/// ShareGroupDescribe for a group that exists.
pub fn describe(core: &Core, group: &Str) -> DescribedGroup {
    let mut members = Vec::new();
    for (key, member) in core.share.members_of(group) {
        let mut described = Member {
            member_id: key.member.clone(),
            rack_id: member.rack_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            subscribed_topic_names: member.subscribed_topic_names.clone(),
            ..Default::default()
        };
        if let Some(current) = core.share.assignments.get(key) {
            described.member_epoch = current.epoch;
            for (topic_id, partitions) in by_topic(&current.partitions) {
                let Some(topic) = core.image.topic(topic_id) else { continue };
                let topic =
                    TopicPartitions { topic_id, topic_name: topic.name.clone(), partitions, ..Default::default() };
                described.assignment.topic_partitions.push(topic);
            }
        }
        members.push(described);
    }
    DescribedGroup {
        group_id: group.clone(),
        group_state: state(!members.is_empty()),
        group_epoch: core.share.epoch(group),
        assignment_epoch: core.share.target_epoch(group),
        assignor_name: Str::from_static("simple"),
        members,
        ..Default::default()
    }
}

fn state(has_members: bool) -> Str {
    Str::from_static(if has_members { GroupState::Stable.name() } else { GroupState::Empty.name() })
}
