//! The coordinators of one partition after each other, and whether the partition takes records in the end.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use history::GroupFacts;
use history::hosts::partition_of_file;
use protocol::batch::{AnyBatch, Batch};
use protocol::run_time::{Time, nanos};
use protocol::{LeaderEpoch, Monotonic, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::damage::has_damaged_log;
use crate::event::{Stamped, StampedFact};
use crate::groups::coordinator::Coordinator;
use crate::run_end::RunEnd;

/// What the controller has committed of a partition.
struct PartitionState {
    epoch: i32,
    leader: NodeId,
    isr: Vec<NodeId>,
    replicas: Vec<NodeId>,
}

/// A host that believes that it is the coordinator.
pub struct CoordinatorInstance {
    pub coordinator: Coordinator,
    pub epoch: LeaderEpoch,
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
    pub instances: BTreeMap<Arc<str>, CoordinatorInstance>,
    /// By host.
    pub high_watermarks: BTreeMap<Arc<str>, Offset>,
    newest: Option<LeaderEpoch>,
    starts: BTreeMap<LeaderEpoch, EpochStart>,
    /// What holds for all groups of the partition.
    pub facts: GroupFacts,
    /// The last state that the controller committed.
    state: Option<PartitionState>,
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
        let (began_at, _) = instance.clock;
        self.facts.new_coordinators.push(began_at.0);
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

    /// A coordinator has read these batches. If a leader in between lacked one of them, that leader has answered from a
    /// state that does not last: the writer of the batch may have removed its members.
    pub fn loaded(&mut self, fact: &StampedFact, batches: &[AnyBatch]) {
        let Some(own) = self.instances.get(&fact.host).map(|instance| instance.epoch) else { return };
        for batch in batches {
            let AnyBatch::Now(Batch { header, .. }) = batch else { continue };
            if header.leader_epoch >= own {
                continue;
            }
            let mut between = self.starts.range(header.leader_epoch.next()..own);
            if let Some((&epoch, start)) = between.find(|(_, start)| start.offset <= header.last_offset()) {
                self.doubt(start.at, fact.at());
                self.starts.remove(&epoch);
            }
        }
    }

    /// This time counts as one with two coordinators.
    fn doubt(&mut self, Time(from_ns): Time, Time(until_ns): Time) {
        let GroupFacts { sole_coordinator, two_coordinators, .. } = &mut self.facts;
        sole_coordinator.retain(|time| time.start < from_ns);
        // A time that lasts stays the last one.
        let place = two_coordinators.partition_point(|time| time.end != u64::MAX);
        two_coordinators.insert(place, from_ns..until_ns);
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
            // A restarted leader of the quorum reports the past again.
            Observation::PartitionCommitted { leader, partition_epoch, isr, replicas, .. }
                if self.state.as_ref().is_none_or(|state| state.epoch < partition_epoch.0) =>
            {
                self.state = Some(PartitionState {
                    epoch: partition_epoch.0,
                    leader: *leader,
                    isr: isr.clone(),
                    replicas: replicas.clone(),
                });
            }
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
    pub fn is_halted(&self, partition: &TopicPartition, end: &RunEnd) -> bool {
        let Some(PartitionState { leader, isr, replicas, .. }) = &self.state else { return false };
        let is_down = |node: &NodeId| end.spoilt.contains(node);
        let is_damaged =
            |node: &NodeId| end.disks.iter().any(|disk| disk.node == *node && has_damaged_log(disk, partition));
        let takes_records =
            !leader.is_none() && !isr.iter().any(is_down) && isr.len() >= self.min_isr.min(replicas.len());
        !takes_records && replicas.iter().any(|node| is_down(node) || is_damaged(node))
    }
}
