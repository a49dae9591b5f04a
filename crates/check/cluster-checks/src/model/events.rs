//! Applies events, disks and state snapshots to the model.

use std::sync::Arc;

use history::hosts::{self, partition_of_file};
use protocol::run_time::Time;
use protocol::{NodeId, Offset};
use runtime::observation::{ProcessEnd, ReplicaRole};
use runtime::{DiskFaultKind, Observation};

use crate::defaults;
use crate::disk::damage::DamagedFile;
use crate::event::{Stamped, partition_of};
use crate::host_disk::HostDisk;
use crate::model::node::process::ProcessStage;
use crate::model::node::takeovers::DiskChange;
use crate::model::node::voter::Voter;
use crate::model::node::waiting::WaitingRequests;
use crate::model::node::{Node, client_topic};
use crate::model::partition::committed::CommittedState;
use crate::model::partition::lineage::GapOrigin;
use crate::model::partition::{Partition, PartitionId};
use crate::model::replica::Replica;
use crate::model::replica::stored::LossCause;
use crate::model::{EventEffect, Model, link_key};
use crate::snapshot::StateSnapshot;

impl Model {
    /// Applies an event. First calls `before` with the unchanged model, in which only [`Self::event_partition`] is set.
    pub fn observe(&mut self, event: &Stamped, before: impl FnOnce(&Self)) {
        self.event_partition = partition_of(&event.what).map(|name| self.partitions.ensure_id(name));
        self.event_effect = EventEffect::None;
        before(self);

        self.clocks.observe(event);
        self.crashes.observe(event);
        self.coordinators.observe(event);
        match self.event_partition {
            Some(id) => self.observe_partition(id, event),
            None if event.node.is_none() => {}
            None => self.observe_node(event),
        }
    }

    /// Applies an event of a process whose node id another process has taken.
    pub fn observe_superseded(&mut self, event: &Stamped) {
        defaults::get_or_default(&mut self.hosts, &event.host).observe(event, None);
        self.coordinators.observe_group_state(event);
        if let Some(name) = partition_of(&event.what) {
            self.partitions.ensure(name).observe_superseded(event);
        }

        match event.what {
            // The process may take over the node id while it still waits to retry the failed disk operation.
            Observation::DiskFault { .. } => self.clocks.observe(event),
            Observation::DiskReplaced => self.replace_disk(event),
            _ => {}
        }
    }

    /// Applies an event that is about one partition.
    fn observe_partition(&mut self, id: PartitionId, event: &Stamped) {
        match event.what {
            Observation::PartitionCommitted { .. } => self.record_partition_state(id, event),
            Observation::ReplicaAssigned { ref partition, topic_id } => {
                self.topics.insert(topic_id, partition.topic.clone());
                defaults::get_or_default(&mut self.hosts, &event.host).observe(event, None);
            }
            Observation::Acknowledged { .. } | Observation::Served { .. } => {}
            _ => self.observe_replica(id, event),
        }

        self.partitions[id].observe(event);
        if let Observation::ReplicaRole { role, leader_epoch, log_end_offset, high_watermark, .. } = event.what
            && role == ReplicaRole::Leader
        {
            self.event_effect =
                EventEffect::Elected(self.record_election(event, id, leader_epoch, log_end_offset, high_watermark));
        }
        self.partitions[id].update_data_losses(event);
        if self.is_outside {
            self.partitions[id].update_replicated_end();
            self.partitions[id].record_commit_time(event.at());
        }
    }

    /// Applies a partition state that the controller has committed.
    fn record_partition_state(&mut self, id: PartitionId, event: &Stamped) {
        let Observation::PartitionCommitted {
            topic_id,
            offset,
            leader,
            leader_epoch,
            partition_epoch,
            ref isr,
            ref elr,
            ref replicas,
            ..
        } = event.what
        else {
            return;
        };
        let Partition { name, committed, written, .. } = &mut self.partitions[id];

        self.topics.insert(topic_id, name.topic.clone());
        self.metadata_logs.changes_end.0 = self.metadata_logs.changes_end.0.max(offset.plus(1));
        if !self.topics_deleted_at.contains_key(&topic_id) {
            self.recreated_at.entry(client_topic(&name.topic)).and_modify(|at| *at = offset.min(*at));
        }

        written.epoch_metadata_offsets.entry(leader_epoch).or_insert(offset);
        let at = event.at();
        let state =
            CommittedState { at, leader, leader_epoch, partition_epoch, isr: isr.clone(), replicas: replicas.clone() };
        if committed.record_state(state, elr) {
            self.event_effect = EventEffect::PartitionStateCommitted;
        }
    }

    /// Applies an event that a broker reports about its replica.
    fn observe_replica(&mut self, id: PartitionId, event: &Stamped) {
        let node = self.nodes.entry(event.node).or_insert_with(|| Node::new(event, &self.limits));
        node.assign_replica(id, &mut self.partitions);

        let Partition { name, replicas, written, committed, .. } = &mut self.partitions[id];
        if let Observation::LogOpened { start, end, .. } = event.what {
            node.has_opened_log = true;
            written.misread_high_watermark =
                written.misread_high_watermark.max(node.misread_high_watermark(name, start, end));
        }

        let replica = replicas.entry(event.node).or_insert_with(|| Replica::new(name.clone()));
        let host = defaults::get_or_default(&mut self.hosts, &event.host);
        host.observe(event, Some(replica));
        replica.observe(event, written, host.process.as_ref().map_or(Offset::NONE, |process| process.applied_offset));

        // A new log has lost nothing, but it lacks the partition's records until it is in sync with a leader.
        if let (Observation::LogOpened { clean: false, .. }, Some(state)) = (&event.what, committed.states.last()) {
            replica.stored.may_be_incomplete |= state.leader.is_none() || !state.isr.contains(&event.node);
        }
    }

    /// Applies an event that is not about one partition.
    fn observe_node(&mut self, event: &Stamped) {
        defaults::get_or_default(&mut self.hosts, &event.host).observe(event, None);
        self.metadata_logs.observe(event);

        let at = event.at();
        let node = self.nodes.entry(event.node).or_insert_with(|| Node::new(event, &self.limits));
        match &event.what {
            Observation::ProcessStarted => {
                node.started_at = at;
                let former_host = std::mem::replace(&mut node.host, Arc::clone(&event.host));
                if former_host != event.host {
                    self.supersede_process(event.node, &former_host);
                }
                self.switch_disk(event);
            }
            Observation::ProcessEnded { how, .. } => {
                node.started_at = Time::NEVER;
                node.has_opened_log = false;
                node.image_offset.set(at, Offset::ZERO);
                node.voter = Voter::default();
                node.waiting_requests = WaitingRequests::default();

                for replica in self.partitions.replicas_on(event.node) {
                    replica.go_offline(at);
                    if *how == ProcessEnd::PowerLost {
                        replica.stored.add_loss_cause(LossCause::Crash);
                    }
                }
                self.update_data_losses(event);
            }
            Observation::DiskReplaced => self.replace_disk(event),
            Observation::DiskFault { path, error: false, .. } => self.note_damaged_file(event.node, path),
            Observation::DiskFault { fault: DiskFaultKind::SyncError, path, .. } => {
                // A failed fsync of a file or directory that belongs to no log may affect all logs.
                let owner = partition_of_file(path).or_else(|| hosts::partition_of(path));
                for replica in self.partitions.replicas_on(event.node) {
                    if owner.as_ref().is_none_or(|owner| *owner == replica.partition) {
                        replica.stored.add_loss_cause(LossCause::Damage);
                    }
                }
            }
            Observation::ImageApplied { offset, .. } => node.image_offset.set(at, *offset),
            Observation::BrokerCommitted { broker, epoch, fenced, offset } => {
                self.record_broker_state(*broker, epoch.0, *fenced, *offset, event.at());
            }
            // A new quorum leader may report an old deletion again.
            Observation::TopicDeleted { topic, topic_id, .. } if !self.topics_deleted_at.contains_key(topic_id) => {
                self.topics_deleted_at.insert(*topic_id, at);
                self.recreated_at.insert(client_topic(topic), Offset(i64::MAX));
            }
            _ => node.voter.observe(event),
        }
    }

    /// Notes that a process on another host has taken over the node id from the process on `former_host`.
    fn supersede_process(&mut self, node: NodeId, former_host: &Arc<str>) {
        if let Some(process) = &mut defaults::get_or_default(&mut self.hosts, former_host).process {
            process.stage = ProcessStage::Superseded;
        }

        // The model has not seen where the new process fetched its logs from, so they may have any compaction gap.
        for partition in self.partitions.iter_mut() {
            partition.written.lineage.add_gaps(node, Offset::ZERO..Offset(i64::MAX), GapOrigin::Copied(None));
        }
    }

    /// Switches the node's replicas to their other disk, if the starting process runs on that disk.
    fn switch_disk(&mut self, start: &Stamped) {
        let is_other_process = self.takeovers.is_other_process(start);
        if self.takeovers.record_start(start) {
            let replaced_batches = self.partitions.replicas_on(start.node).map(|it| it.stored.switch_disk()).sum();
            self.event_effect = EventEffect::SwitchedDisk { replaced_batches, is_other_process };
        }
    }

    /// Notes that a duplicate broker gets a copy of the node's disk.
    pub fn copy_disk(&mut self, node: NodeId) {
        for replica in self.partitions.replicas_on(node) {
            replica.stored.copy_to_other_disk();
        }
    }

    /// Announces that the node's next `DiskReplaced` event does not erase everything.
    pub fn before_disk_change(&mut self, node: NodeId, change: DiskChange, keeps_metadata_log: bool) {
        self.takeovers.note_disk_change(node);
        self.next_disk_change = Some((change, keeps_metadata_log));
    }

    /// Whether a broker's registration lists its log directories, which it does from `metadata.version` 3.7-IV2.
    pub fn has_directory_ids(&self, node: NodeId) -> bool {
        self.metadata.state.brokers.get(&node.0).is_none_or(|broker| !broker.directories().is_empty())
    }

    fn replace_disk(&mut self, event: &Stamped) {
        let (change, keeps_metadata_log) = self.next_disk_change.take().unzip();
        self.replaced_disks.insert(event.node);
        // Only a complete wipe removes all damage. Any other change may keep damaged disks, or bring them back.
        if change.is_none() {
            defaults::get_or_default(&mut self.hosts, &event.host).damaged_paths.clear();
        }
        if keeps_metadata_log != Some(true) {
            self.metadata_logs.remove(event.node);
            self.event_effect = EventEffect::MetadataLogLost;
        }

        let cause = match change {
            Some(DiskChange::Emptied) => LossCause::OtherDirectory,
            Some(DiskChange::OtherId) if self.has_directory_ids(event.node) => LossCause::OtherDirectory,
            Some(DiskChange::OtherId) => {
                instrument::sometimes!("disk_change_undetectable");
                LossCause::Crash
            }
            Some(DiskChange::SameId) | None => LossCause::Crash,
        };
        for replica in self.partitions.replicas_on(event.node) {
            replica.stored.add_loss_cause(cause);
            // A duplicate broker may have a copy of the files, so only the next start shows which batches are there.
            replica.forget_epochs();
        }
        self.update_data_losses(event);
    }

    fn note_damaged_file(&mut self, node: NodeId, path: &str) {
        let file = DamagedFile::from_path(path);
        for replica in self.partitions.replicas_on(node) {
            replica.note_damaged_file(&file);
        }
    }

    fn update_data_losses(&mut self, event: &Stamped) {
        for partition in self.partitions.iter_mut() {
            partition.update_data_losses(event);
        }
    }

    /// Applies the disk on which a process is about to start. That process acts as the node from now on.
    pub fn before_start(&mut self, disk: &HostDisk) {
        for damage in &disk.damage {
            self.note_damaged_file(disk.node, &damage.path);
        }

        let Some(node) = self.nodes.get_mut(&disk.node) else { return };
        node.before_start(disk, &mut self.partitions);
        for path in std::mem::take(&mut defaults::get_or_default(&mut self.hosts, &disk.host).damage_while_not_node) {
            node.misread_checkpoints.note_damage_during_start(&path);
            node.note_damaged_file(&path, None, &mut self.partitions);
        }
    }

    pub(crate) fn observe_snapshot(&mut self, snapshot: &StateSnapshot) {
        for [one, other] in &snapshot.disturbed {
            self.disturbed_at.insert(link_key(one, other), snapshot.at);
        }
        for host in &snapshot.hosts {
            defaults::get_or_default(&mut self.hosts, &host.host).observe_snapshot(host, &self.partitions);
        }
    }
}
