//! Updates the budget by the run's observations.

use std::collections::BTreeSet;

use cluster_checks::event::Stamped;
use history::hosts::node_id;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::Observation;
use runtime::observation::QuorumRole;

use crate::budget::state::{Budget, BudgetNode, BudgetPartition, Damage};

impl Budget {
    /// Takes an event. This is called for every event of the run, in order of time.
    pub fn observe(&mut self, event: &Stamped) {
        let node = event.node;
        // A duplicate broker's observations do not count.
        if node_id(&event.host) != node {
            return;
        }
        match &event.what {
            Observation::ProcessStarted
            | Observation::ProcessEnded { .. }
            | Observation::BrokerRunning { .. }
            | Observation::BrokerFenced { .. }
            | Observation::BrokerCommitted { .. } => self.process(event),
            Observation::LogCleaned { partition, .. } => {
                if let Some(node) = self.nodes.get_mut(&node) {
                    node.compacted = (!node.lies.is_empty()).then(|| partition.clone());
                }
            }
            Observation::PartitionCommitted { .. } => {
                self.settle(Time(event.at_ns));
                self.partition_committed(event);
            }
            Observation::Isr { partition, leader_epoch, committed, maximal, .. } => {
                if let Some(known) = self.partitions.get_mut(partition)
                    && known.leader_epoch.is_none_or(|epoch| *leader_epoch >= epoch)
                {
                    known.joining = maximal.iter().filter(|id| !committed.contains(id)).copied().collect();
                }
            }
            Observation::QuorumState { role, epoch, leader, .. } => {
                self.quorum_state(Time(event.at_ns), node, *role, *epoch, *leader);
            }
            Observation::QuorumOpened { end, .. } => {
                if let Some(voter) = self.voters.get_mut(&node) {
                    voter.end = *end;
                    voter.flushed = Offset::ZERO;
                }
            }
            Observation::QuorumAppended { last, epoch, .. } => {
                if let Some(voter) = self.voters.get_mut(&node) {
                    voter.end = last.plus(1);
                    voter.log_epoch = *epoch;
                }
            }
            Observation::QuorumTruncated { end } => {
                if let Some(voter) = self.voters.get_mut(&node) {
                    voter.end = *end;
                    voter.flushed = voter.flushed.min(*end);
                }
            }
            Observation::QuorumReset { start } => {
                if let Some(voter) = self.voters.get_mut(&node) {
                    voter.end = *start;
                }
                self.quorum_flushed(node, *start);
            }
            Observation::QuorumFlushed { end } => self.quorum_flushed(node, *end),
            Observation::QuorumHighWatermark { offset } => {
                self.quorum_high_watermark = self.quorum_high_watermark.max(*offset);
                if let Some(changing) = &mut self.changing_voters
                    && let Some(voter) = self.voters.get(&node)
                    && voter.role == QuorumRole::Leader
                {
                    changing.committed(voter.epoch, *offset);
                }
            }
            _ => {}
        }
    }

    fn process(&mut self, event: &Stamped) {
        self.settle(Time(event.at_ns));
        if let Observation::BrokerCommitted { broker, offset, .. } = &event.what {
            // A restarted leader of the quorum reports the past again.
            let known = self.broker_offsets.entry(*broker).or_insert(Offset::NONE);
            if *offset <= *known {
                return;
            }
            *known = *offset;
        }
        let id = if let Observation::BrokerCommitted { broker, .. } = &event.what { *broker } else { event.node };
        let Some(node) = self.nodes.get_mut(&id) else { return };
        match &event.what {
            Observation::ProcessStarted => {
                node.running = true;
                node.back_at = None;
                node.serving = false;
                node.before = node.epoch;
                node.starts += 1;
            }
            Observation::ProcessEnded { .. } => {
                node.running = false;
                node.serving = false;
            }
            Observation::BrokerRunning { epoch } => {
                node.serving = true;
                node.epoch = Some(epoch.0);
            }
            Observation::BrokerFenced { .. } => node.serving = false,
            Observation::BrokerCommitted { epoch, fenced, .. } => {
                // Observations of an earlier incarnation say nothing about this one.
                if node.before.is_some_and(|before| epoch.0 <= before) {
                    return;
                }
                node.epoch = Some(epoch.0);
                node.serving = node.running && !fenced;
            }
            _ => return,
        }
        self.update_calm_times(Time(event.at_ns));
    }

    fn partition_committed(&mut self, event: &Stamped) {
        let Observation::PartitionCommitted {
            partition: name,
            leader,
            leader_epoch,
            partition_epoch,
            isr,
            elr,
            last_known_elr,
            replicas,
            ..
        } = &event.what
        else {
            return;
        };
        let known = match self.partitions.get_mut(name) {
            Some(known) if known.partition_epoch >= partition_epoch.0 => return,
            Some(known) => known,
            None => {
                let min_isr = self.min_isr.get(&*name.topic).copied().unwrap_or(1);
                // A fault that keeps losing data also damages a new partition, and a corrupt disk will be replaced.
                let is_unsafe = |node: &BudgetNode| !node.losing.is_empty() || !node.rot.is_empty();
                let losing = self.nodes.iter().filter(|(id, node)| replicas.contains(id) && is_unsafe(node));
                let damage = |node: &BudgetNode| Damage {
                    by: &node.losing | &node.rot,
                    starts: node.starts,
                    owes: Offset::ZERO,
                    shows: false,
                };
                let damaged = losing.map(|(id, node)| (*id, damage(node))).collect();
                self.partitions.entry(name.clone()).or_insert(BudgetPartition {
                    min_isr,
                    damaged,
                    ..BudgetPartition::default()
                })
            }
        };
        let newcomers: Vec<NodeId> = isr.iter().filter(|id| !known.isr.contains(id)).copied().collect();
        // The log of an elected leader is the valid one from now on, even if records are missing.
        let elected = known.leader_epoch.is_some_and(|epoch| epoch < *leader_epoch) && isr.as_slice() == [*leader];
        known.partition_epoch = partition_epoch.0;
        if known.leader_epoch != Some(*leader_epoch) {
            known.joining = BTreeSet::new();
        }
        known.leader_epoch = Some(*leader_epoch);
        known.leader = (!leader.is_none()).then_some(*leader);
        known.elr = if self.infers_elr && isr.len() < known.min_isr {
            known.isr.union(&known.elr).filter(|id| !isr.contains(id) && replicas.contains(id)).copied().collect()
        } else {
            elr.iter().copied().collect()
        };
        known.isr = isr.iter().copied().collect();
        known.last_known = last_known_elr.iter().copied().collect();
        known.replicas.clone_from(replicas);
        known.finish_move();
        let isr = &known.isr;
        known.joining.retain(|id| !isr.contains(id));
        for id in newcomers.into_iter().chain(elected.then_some(*leader)) {
            let (Some(damage), Some(node)) = (known.damaged.get(&id), self.nodes.get(&id)) else { continue };
            let again = node.running && node.serving && node.starts > damage.starts;
            if again && node.rot.is_empty() && node.losing.is_empty() {
                known.damaged.remove(&id);
            }
        }
    }

    fn quorum_state(&mut self, at: Time, node: NodeId, role: QuorumRole, epoch: LeaderEpoch, leader: NodeId) {
        if let Some(voter) = self.voters.get_mut(&node) {
            voter.role = role;
            voter.epoch = epoch;
            voter.leader = leader;
        }
        let newer = self.controller.is_none_or(|(known, _)| epoch > known);
        let lost = self.controller == Some((epoch, node)) && role != QuorumRole::Leader;
        if (role == QuorumRole::Leader && newer) || lost {
            self.settle(at);
            if !lost {
                self.controller = Some((epoch, node));
            }
            self.led_since = None;
            if !lost {
                self.update_calm_times(at);
            }
        }
    }

    fn quorum_flushed(&mut self, node: NodeId, end: Offset) {
        let Some(voter) = self.voters.get_mut(&node) else { return };
        voter.flushed = end;
        let Some(damage) = self.forgetful.get(&node) else { return };
        let process = &self.nodes[&node];
        let again = process.running && process.starts > damage.starts && end >= damage.owes;
        if again && process.rot.is_empty() && process.losing.is_empty() {
            self.forgetful.remove(&node);
        }
    }
}
