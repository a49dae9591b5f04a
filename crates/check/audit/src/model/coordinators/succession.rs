//! The coordinators of one partition after each other, and whether the partition takes records in the end.

use std::ops::Range;
use std::sync::Arc;

use collections::{SortedMap, StableSort};
use history::GroupFacts;
use history::hosts::partition_of_file;
use protocol::batch::{AnyBatch, Batch};
use protocol::run_time::{Time, nanos};
use protocol::{LeaderEpoch, Monotonic, NodeId, Offset, Str, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::disk::damage::has_damaged_log;
use crate::event::Stamped;
use crate::model::coordinators::coordinator::{Coordinator, records};
use crate::model::coordinators::table::{Item, Key};
use crate::model::partition::Partition;
use crate::model::partition::committed::CommittedState;
use crate::run_end::RunEnd;

/// A host that believes that it is the coordinator.
pub struct CoordinatorInstance {
    pub coordinator: Coordinator,
    pub epoch: LeaderEpoch,
    pub began_at: Time,
    /// The time of its last step, and what its monotonic clock showed then.
    pub clock: (Time, Monotonic),
}

/// Where and when a leader began its epoch.
struct EpochStart {
    offset: Offset,
    at: Time,
}

#[derive(Default)]
pub struct Succession {
    pub instances: SortedMap<Arc<str>, CoordinatorInstance>,
    /// By host.
    pub high_watermarks: SortedMap<Arc<str>, Offset>,
    newest: Option<LeaderEpoch>,
    starts: SortedMap<LeaderEpoch, EpochStart>,
    /// What holds for all groups of the partition.
    facts: GroupFacts,
    /// By group and by the epoch of a leader that lacked a record of it: from that epoch until a coordinator began
    /// that has the record.
    doubts: SortedMap<Str, SortedMap<LeaderEpoch, Range<Time>>>,
    min_isr: usize,
}

/// Begins or ends the last of some times.
fn set(times: &mut Vec<Range<u64>>, lasts: bool, Time(at_ns): Time) {
    match times.last_mut().filter(|last| last.end == u64::MAX) {
        Some(last) if !lasts => last.end = at_ns,
        None if lasts => times.push(at_ns..u64::MAX),
        _ => {}
    }
}

impl Succession {
    pub fn begin(&mut self, host: &Arc<str>, instance: CoordinatorInstance) {
        self.facts.new_coordinators.push(instance.began_at.0);
        self.newest = self.newest.max(Some(instance.epoch));
        self.instances.insert(Arc::clone(host), instance);
    }

    /// The instances may have changed.
    pub fn changed(&mut self, at: Time) {
        let is_present = |it: &CoordinatorInstance| it.coordinator.serves && Some(it.epoch) == self.newest;
        let is_sole = self.instances.len() == 1 && self.instances.values().all(is_present);
        set(&mut self.facts.sole_coordinator, is_sole, at);
        set(&mut self.facts.two_coordinators, self.instances.len() > 1, at);
    }

    /// A coordinator has read these batches. If a leader in between lacked the record of a group, that leader has
    /// answered its members from a state that does not last: the writer of the record may have removed them.
    pub fn loaded(&mut self, host: &str, partition: &TopicPartition, batches: &[AnyBatch]) {
        let Some(&CoordinatorInstance { epoch: own, began_at, .. }) = self.instances.get(host) else { return };
        for batch in batches {
            let AnyBatch::Now(batch @ Batch { header, .. }) = batch else { continue };
            if header.leader_epoch >= own {
                continue;
            }
            let mut between = self.starts.range(header.leader_epoch.next()..own);
            let Some((&epoch, start)) = between.find(|(_, start)| start.offset <= header.last_offset()) else {
                continue;
            };
            for record in records(batch).iter().filter(|record| !record.is_control) {
                if let Some(key) = Key::read(&partition.topic, record)
                    && !matches!(key.item, Item::Offset(_))
                {
                    self.doubts
                        .entry(key.name.detached())
                        .or_default()
                        .entry(epoch)
                        .or_insert(start.at..began_at.max(start.at));
                }
            }
        }
    }

    /// The facts of one group. A time of doubt counts as one with two coordinators.
    pub fn facts_of(&self, group: &Str) -> GroupFacts {
        let mut facts = self.facts.clone();
        for doubt in self.doubts.get(group).into_iter().flat_map(SortedMap::values) {
            facts.sole_coordinator.retain(|time| !doubt.contains(&Time(time.start)));
            facts.two_coordinators.push(doubt.start.0..doubt.end.0);
        }
        facts.two_coordinators.stable_sort_by_key(|time| time.start);
        facts
    }

    pub fn read_clock(&mut self, host: &str, at: Time, mono: Monotonic) {
        let Some(instance) = self.instances.get_mut(host) else { return };
        let (before_at, before) = std::mem::replace(&mut instance.clock, (at, mono));
        let gained_ns = mono.0.saturating_sub(before.0).saturating_sub(nanos(at - before_at));
        self.facts.fast_clocks.extend((gained_ns > 0).then_some((before_at.0..at.0, gained_ns)));
    }

    pub fn observe(&mut self, event: &Stamped) {
        if let Observation::HighWatermark { to: offset, .. } | Observation::ReplicaRole { high_watermark: offset, .. } =
            event.what
        {
            self.high_watermarks.insert(Arc::clone(&event.host), offset);
        }
        match &event.what {
            Observation::ReplicaRole { role: ReplicaRole::Leader, leader_epoch, log_end_offset, .. } => {
                self.starts.entry(*leader_epoch).or_insert(EpochStart { offset: *log_end_offset, at: event.at() });
            }
            Observation::HighWatermark { min_isr, .. } => self.min_isr = self.min_isr.max(*min_isr as usize),
            _ => {}
        }
    }

    /// Whether the newest coordinator is still loading in the end, and a fault has changed a segment of its log.
    pub fn is_unreadable(&self, partition: &TopicPartition, end: &RunEnd) -> bool {
        let loads = |it: &CoordinatorInstance| !it.coordinator.serves && Some(it.epoch) == self.newest;
        let is_segment = |path: &str| path.strip_suffix(".log").and_then(partition_of_file).as_ref() == Some(partition);
        let disks = end.disks.iter().filter(|disk| self.instances.get(&disk.host).is_some_and(loads));
        disks.flat_map(|disk| &disk.damage).any(|damage| damage.word != "fsync_error" && is_segment(&damage.path))
    }

    /// Whether the partition takes no records in the end, and one of its replicas is damaged.
    pub fn is_halted(&self, partition: &Partition, end: &RunEnd) -> bool {
        let Some(CommittedState { leader, isr, replicas, .. }) = partition.committed.states.last() else {
            return false;
        };
        let is_down = |node: &NodeId| end.spoilt.contains(node);
        let is_damaged =
            |node: &NodeId| end.disks.iter().any(|disk| disk.node == *node && has_damaged_log(disk, &partition.name));
        let min_isr = self.min_isr.min(replicas.len());

        // Followers that refuse a corrupt batch leave and rejoin the ISR again and again, and nothing is committed.
        let is_stalled = partition.replica(*leader).is_some_and(|leader| {
            let mut later = partition.committed.states.iter().filter(|it| it.at > leader.maintenance.high_watermark_at);
            leader.stored.end > partition.committed.committed_end.0 && later.any(|state| state.isr.len() < min_isr)
        });
        let takes_records = !leader.is_none() && !isr.iter().any(is_down) && isr.len() >= min_isr && !is_stalled;
        !takes_records && replicas.iter().any(|node| is_down(node) || is_damaged(node))
    }
}

/// Whether the last leader of a partition has a damaged log, which it has not opened.
pub fn is_leader_unopened(partition: &Partition, end: &RunEnd) -> bool {
    let Some(CommittedState { leader, .. }) = partition.committed.states.last() else { return false };
    let is_open = partition.replica(*leader).is_some_and(|replica| replica.is_open);
    !is_open && end.disks.iter().any(|disk| disk.node == *leader && has_damaged_log(disk, &partition.name))
}
