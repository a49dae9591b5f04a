//! The initialization, change and deletion of a share group's offsets, which share coordinators keep.

use collections::{SortedMap, SortedSet};
use instrument::inject;
use protocol::{ErrorCode, Str, TopicIdPartition, Uuid};

use super::groups::{OpenJob, ShareGroups};
use super::record::{Partitions, ShareRecord, StatePartitions, of_topic};
use super::request::{Answer, Failures, Job, Work};
use crate::consumer::refusal::ApiError;
use crate::core::Core;

impl ShareGroups {
    /// Begins a job that gives existing partitions these start offsets, with the group's epoch as their state epoch.
    pub(super) fn initialize(&mut self, core: &mut Core, group: &Str, offsets: SortedMap<TopicIdPartition, i64>) {
        let state_epoch = core.share.epoch(group);
        let mut states = states_of(core, group);
        let mut parts = SortedMap::new();
        for (id, start_offset) in offsets {
            let topic = core.image.topic(id.topic_id).expect("the caller has found the partition");
            states.names.insert(topic.id, topic.name.clone());
            states.deleting.remove(&topic.id);
            if !states.initialized.contains(&id) {
                states.initializing.insert(id);
            }
            parts.insert(id, Work::Initialize { state_epoch, start_offset });
        }
        store(core, group, states);
        self.begin(group, OpenJob { job: Job { id: core.uuid(), parts }, deletes_group: false });
    }

    /// AlterShareGroupOffsets, which also creates a group.
    pub(super) fn alter_offsets(
        &mut self,
        core: &mut Core,
        group: &Str,
        mut offsets: SortedMap<TopicIdPartition, i64>,
    ) -> Result<Answer, ApiError> {
        self.check_idle(core, group)?;
        offsets.retain(|id, _| core.image.partition(*id).is_some());
        let partitions: Partitions = offsets.keys().copied().collect();
        if !partitions.is_empty() {
            inject!(share_reset_same_epoch, {
                self.initialize(core, group, offsets);
                return Ok(Answer::Partitions(partitions));
            });
            // The new state epoch fences the leaders that still have the former offsets.
            self.raise_epoch(core, group);
            self.initialize(core, group, offsets);
        }
        Ok(Answer::Partitions(partitions))
    }

    /// Begins a job that deletes the offsets of these topics; with `None`, all offsets and then the group.
    pub(super) fn delete(
        &mut self,
        core: &mut Core,
        group: &Str,
        topics: Option<&SortedSet<Uuid>>,
    ) -> Result<Answer, ApiError> {
        self.check_idle(core, group)?;
        let goes = |topic: Uuid| topics.is_none_or(|topics| topics.contains(&topic));
        let mut states = states_of(core, group);
        let going: Vec<Uuid> = states.names.keys().copied().filter(|topic| goes(*topic)).collect();
        states.forget(goes);
        let mut partitions = Partitions::new();
        for topic in going.into_iter().filter_map(|id| core.image.topic(id)) {
            states.deleting.insert(topic.id);
            states.names.insert(topic.id, topic.name.clone());
            partitions.extend(of_topic(topic.id, topic.partitions.keys()));
        }
        store(core, group, states);
        let parts = partitions.iter().map(|id| (*id, Work::Delete)).collect();
        self.begin(group, OpenJob { job: Job { id: core.uuid(), parts }, deletes_group: topics.is_none() });
        Ok(Answer::Partitions(partitions))
    }

    fn begin(&mut self, group: &Str, job: OpenJob) {
        let other = self.jobs.insert(group.clone(), job);
        assert!(other.is_none(), "share group {group} has two jobs");
    }

    /// Records what the share coordinators have confirmed. The next heartbeat repeats a failed initialization.
    pub(super) fn end_job(
        &mut self,
        core: &mut Core,
        group: &Str,
        id: Uuid,
        failures: &Failures,
    ) -> Result<Answer, ApiError> {
        if self.jobs.get(group).is_none_or(|open| open.job.id != id) {
            return Err(ApiError::new(ErrorCode::NotCoordinator, "The coordinator has changed during the request."));
        }
        let OpenJob { job, deletes_group } = self.jobs.remove(group).expect("found just now");
        self.reviewed.remove(group);
        let failed: SortedSet<Uuid> = failures.keys().map(|id| id.topic_id).collect();
        let mut states = states_of(core, group);
        for (id, work) in job.parts {
            if work == Work::Delete {
                if !failed.contains(&id.topic_id) && states.deleting.remove(&id.topic_id) {
                    states.names.remove(&id.topic_id);
                }
            } else if !failures.contains_key(&id) && states.initializing.remove(&id) {
                states.initialized.insert(id);
            }
        }
        store(core, group, states);
        // A deleted group of the same name has left a state, whose epoch this group must pass.
        if failures.values().any(|error| *error == ErrorCode::FencedStateEpoch) {
            self.raise_epoch(core, group);
        }
        if deletes_group && failures.is_empty() {
            self.check_idle(core, group)?;
            core.write_share(ShareRecord::TargetEpoch(group.clone(), None));
            core.write_share(ShareRecord::States(group.clone(), None));
            core.write_share(ShareRecord::Epoch(group.clone(), None));
            self.assigned_at.remove(group);
        }
        Ok(Answer::Done)
    }

    fn check_idle(&self, core: &Core, group: &Str) -> Result<(), ApiError> {
        if core.share.members_of(group).next().is_some() {
            return Err(ApiError::new(ErrorCode::NonEmptyGroup, "The share group has members. Stop them first."));
        }
        if self.jobs.contains_key(group) {
            let message = "Another change of the group's offsets is under way.";
            return Err(ApiError::new(ErrorCode::CoordinatorLoadInProgress, message));
        }
        Ok(())
    }
}

/// Takes deleted topics out of all groups. Share coordinators delete their states by themselves.
pub(crate) fn forget_deleted_topics(core: &mut Core) {
    let is_deleted = |topic: Uuid| core.image.topic(topic).is_none();
    let mut changed = Vec::new();
    for (group, states) in core.share.states.iter() {
        if states.names.keys().copied().any(is_deleted) {
            let mut states = states.clone();
            states.forget(is_deleted);
            changed.push(ShareRecord::States(group.clone(), Some(states)));
        }
    }
    for record in changed {
        core.write_share(record);
        // A record that is too large is tried again at the next change of topics.
        let _ = core.end_operation();
    }
}

fn states_of(core: &Core, group: &Str) -> StatePartitions {
    core.share.states.get(group).cloned().unwrap_or_default()
}

fn store(core: &mut Core, group: &Str, states: StatePartitions) {
    if *core.share.states.get(group).unwrap_or(&StatePartitions::default()) != states {
        core.write_share(ShareRecord::States(group.clone(), Some(states)));
    }
}
