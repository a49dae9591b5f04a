//! The successive coordinators of one partition, and whether damage has halted the partition by the end of the run.

use std::ops::Range;
use std::sync::Arc;

use collections::{SortedMap, StableSort};
use history::GroupFacts;
use history::hosts::partition_of_file;
use protocol::batch::{AnyBatch, Batch};
use protocol::run_time::{Time, nanos};
use protocol::{LeaderEpoch, Monotonic, NodeId, Offset, Str, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::{DiskFaultKind, Observation};

use crate::disk::damage::has_damaged_log;
use crate::event::Stamped;
use crate::model::coordinators::coordinator::{Coordinator, read_records};
use crate::model::coordinators::table::{CoordinatorKey, KeyItem};
use crate::model::partition::Partition;
use crate::model::partition::committed::CommittedState;
use crate::run_end::RunEnd;

/// A process that believes that it is the partition's coordinator. Several can exist at once.
pub struct CoordinatorInstance {
    pub coordinator: Coordinator,
    pub epoch: LeaderEpoch,
    pub began_at: Time,
    /// The true time of the coordinator's last step, and what its monotonic clock showed then.
    pub clock: (Time, Monotonic),
}

/// The offset and time at which a leader began its epoch.
struct EpochStart {
    offset: Offset,
    at: Time,
}

#[derive(Default)]
pub struct CoordinatorSuccession {
    /// The current coordinators, by host.
    pub instances: SortedMap<Arc<str>, CoordinatorInstance>,
    /// The high watermark of each host's replica.
    pub high_watermarks: SortedMap<Arc<str>, Offset>,
    newest_epoch: Option<LeaderEpoch>,
    epoch_starts: SortedMap<LeaderEpoch, EpochStart>,
    /// The facts that hold for all groups of the partition.
    facts: GroupFacts,
    /// By group and leader epoch: the interval in which the group's coordinator lacked one of its records. It runs from
    /// the start of that epoch until a coordinator began that has the record.
    unreliable_intervals: SortedMap<Str, SortedMap<LeaderEpoch, Range<Time>>>,
    /// The highest `min.insync.replicas` that a replica has reported.
    min_isr: usize,
}

/// Opens a new interval, or closes the last one, so that an interval is open exactly while `is_ongoing` is true.
fn update_last_interval(times: &mut Vec<Range<u64>>, is_ongoing: bool, Time(at_ns): Time) {
    match times.last_mut().filter(|last| last.end == u64::MAX) {
        Some(last) if !is_ongoing => last.end = at_ns,
        None if is_ongoing => times.push(at_ns..u64::MAX),
        _ => {}
    }
}

impl CoordinatorSuccession {
    pub fn add_instance(&mut self, host: &Arc<str>, instance: CoordinatorInstance) {
        self.facts.new_coordinators.push(instance.began_at.0);
        self.newest_epoch = self.newest_epoch.max(Some(instance.epoch));
        self.instances.insert(Arc::clone(host), instance);
    }

    /// Updates the intervals with one and with several coordinators, after the instances may have changed.
    pub(crate) fn update_intervals(&mut self, at: Time) {
        let is_serving_newest_epoch =
            |it: &CoordinatorInstance| it.coordinator.is_serving && Some(it.epoch) == self.newest_epoch;
        let is_sole = self.instances.len() == 1 && self.instances.values().all(is_serving_newest_epoch);
        update_last_interval(&mut self.facts.sole_coordinator, is_sole, at);
        update_last_interval(&mut self.facts.two_coordinators, self.instances.len() > 1, at);
    }

    /// Looks for records that come back when a coordinator loads these batches. For example:
    ///
    /// 1. The coordinator of epoch 1 removes a member, but the record reaches only some replicas.
    /// 2. The coordinator of epoch 2 lacks the record, and keeps answering the member.
    /// 3. The coordinator of epoch 3 loads the record, so the answers of epoch 2 came from a state that did not last.
    pub(crate) fn record_loaded_batches(&mut self, host: &str, partition: &TopicPartition, batches: &[AnyBatch]) {
        let Some(&CoordinatorInstance { epoch: own_epoch, began_at, .. }) = self.instances.get(host) else { return };
        for batch in batches {
            let AnyBatch::Now(batch @ Batch { header, .. }) = batch else { continue };
            if header.leader_epoch >= own_epoch {
                continue;
            }
            let mut between = self.epoch_starts.range(header.leader_epoch.next()..own_epoch);
            let Some((&epoch, start)) = between.find(|(_, start)| start.offset <= header.last_offset()) else {
                continue;
            };
            for record in read_records(batch).iter().filter(|record| !record.is_control) {
                if let Some(key) = CoordinatorKey::parse(&partition.topic, record)
                    && !matches!(key.item, KeyItem::Offset(_))
                {
                    self.unreliable_intervals
                        .entry(key.name.detached())
                        .or_default()
                        .entry(epoch)
                        .or_insert(start.at..began_at.max(start.at));
                }
            }
        }
    }

    /// The facts of one group. An interval in which its coordinator lacked a record counts as one with two
    /// coordinators.
    pub fn facts_of(&self, group: &Str) -> GroupFacts {
        let mut facts = self.facts.clone();
        for interval in self.unreliable_intervals.get(group).into_iter().flat_map(SortedMap::values) {
            facts.sole_coordinator.retain(|time| !interval.contains(&Time(time.start)));
            facts.two_coordinators.push(interval.start.0..interval.end.0);
        }
        facts.two_coordinators.stable_sort_by_key(|time| time.start);
        facts
    }

    /// Records how much a coordinator's monotonic clock has gained on true time since its last step.
    pub(crate) fn record_clock_reading(&mut self, host: &str, at: Time, mono: Monotonic) {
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
                self.epoch_starts
                    .entry(*leader_epoch)
                    .or_insert(EpochStart { offset: *log_end_offset, at: event.at() });
            }
            Observation::HighWatermark { min_isr, .. } => self.min_isr = self.min_isr.max(*min_isr as usize),
            _ => {}
        }
    }

    /// Whether the newest coordinator is still loading at the end of the run, and a fault has corrupted a segment of
    /// its log.
    pub(crate) fn is_unreadable(&self, partition: &TopicPartition, end: &RunEnd) -> bool {
        let is_loading = |it: &CoordinatorInstance| !it.coordinator.is_serving && Some(it.epoch) == self.newest_epoch;
        let is_segment = |path: &str| path.strip_suffix(".log").and_then(partition_of_file).as_ref() == Some(partition);
        let disks = end.disks.iter().filter(|disk| self.instances.get(&disk.host).is_some_and(is_loading));
        disks
            .flat_map(|disk| &disk.damage)
            .any(|damage| damage.fault != DiskFaultKind::SyncError && is_segment(&damage.path))
    }

    /// Whether the partition accepts no records at the end of the run, and one of its replicas is damaged or cannot
    /// start.
    pub(crate) fn is_halted(&self, partition: &Partition, end: &RunEnd) -> bool {
        let Some(CommittedState { leader, isr, replicas, .. }) = partition.committed.states.last() else {
            return false;
        };
        let is_down = |node: &NodeId| end.spoilt.contains(node);
        let is_damaged =
            |node: &NodeId| end.disks.iter().any(|disk| disk.node == *node && has_damaged_log(disk, &partition.name));
        let min_isr = self.min_isr.min(replicas.len());

        // Followers that reject a corrupt batch leave and rejoin the ISR again and again, and nothing is committed.
        let is_stalled = partition.replica(*leader).is_some_and(|leader| {
            let mut later = partition.committed.states.iter().filter(|it| it.at > leader.maintenance.high_watermark_at);
            leader.stored.end > partition.committed.committed_end.0 && later.any(|state| state.isr.len() < min_isr)
        });
        let accepts_records = !leader.is_none() && !isr.iter().any(is_down) && isr.len() >= min_isr && !is_stalled;
        !accepts_records && replicas.iter().any(|node| is_down(node) || is_damaged(node))
    }
}

/// Whether the last leader of a partition has a damaged log, which it has not opened.
pub(crate) fn is_leader_unopened(partition: &Partition, end: &RunEnd) -> bool {
    let Some(CommittedState { leader, .. }) = partition.committed.states.last() else { return false };
    let is_open = partition.replica(*leader).is_some_and(|replica| replica.is_open);
    !is_open && end.disks.iter().any(|disk| disk.node == *leader && has_damaged_log(disk, &partition.name))
}
