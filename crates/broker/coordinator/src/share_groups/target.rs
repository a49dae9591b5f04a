//! The target assignment of a share group.

use collections::SortedMap;
use protocol::Str;
use protocol::messages::ShareGroupTargetAssignmentMetadataValue;

use super::assignor::assign;
use super::groups::ShareGroups;
use super::record::{Partitions, ShareRecord, of_topic};
use crate::consumer::settings;
use crate::core::Core;
use crate::record::MemberKey;

impl ShareGroups {
    /// Brings the target up to the group's epoch, unless the last one is younger than `share.assignment.interval.ms`.
    pub(super) fn update_target(&mut self, core: &mut Core, group: &Str) {
        let assignment_epoch = core.share.epoch(group);
        if core.share.target_epoch(group) >= assignment_epoch {
            return;
        }
        let interval = settings::value(core, group, "share.assignment.interval.ms", self.config.assignment_interval);
        if self.assigned_at.get(group).is_some_and(|at| core.now.mono < *at + interval) {
            return;
        }
        self.assigned_at.insert(group.clone(), core.now.mono);
        for (key, target) in targets(core, group) {
            if core.share.targets.get(&key) != Some(&target) {
                core.write_share(ShareRecord::Target(key, Some(target)));
            }
        }
        let assignment_timestamp = core.now.wall.0;
        let value =
            ShareGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp, ..Default::default() };
        core.write_share(ShareRecord::TargetEpoch(group.clone(), Some(value)));
    }
}

/// What each member should read. Topics that have the same subscribers are shared out together.
fn targets(core: &Core, group: &Str) -> Vec<(MemberKey, Partitions)> {
    let nothing = Partitions::new();
    let mut keys = Vec::new();
    let mut previous = Vec::new();
    let mut subscribers = SortedMap::<&Str, Vec<usize>>::new();
    for (index, (key, member)) in core.share.members_of(group).enumerate() {
        keys.push(key.clone());
        previous.push(core.share.targets.get(key).unwrap_or(&nothing));
        for topic in &member.subscribed_topic_names {
            subscribers.entry(topic).or_default().push(index);
        }
    }
    let mut pools = SortedMap::<Vec<usize>, Partitions>::new();
    for (name, members) in subscribers {
        let Some(topic) = core.image.topic_named(name) else { continue };
        let partitions = of_topic(topic.id, topic.partitions.keys());
        pools.entry(members).or_default().extend(partitions.filter(|id| core.share.is_initialized(group, *id)));
    }
    let mut targets = vec![Partitions::new(); keys.len()];
    for (members, partitions) in pools {
        let previous: Vec<&Partitions> = members.iter().map(|member| previous[*member]).collect();
        for (member, assigned) in members.into_iter().zip(assign(&partitions, &previous)) {
            targets[member].extend(assigned);
        }
    }
    keys.into_iter().zip(targets).collect()
}
