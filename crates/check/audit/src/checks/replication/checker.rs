//! The checker of replication: its state, and which rule gets which event.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use check::{Judgement, Tally, shown};
use collections::{SortedMap, SortedSet};
use history::PartitionFacts;
use history::hosts::{node_id, original_of};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use runtime::observation::{ProcessEnd, ReplicaRole};
use runtime::{Fact, Observation};

use crate::by_partition::ByPartition;
use crate::checker::{Checker, Collected, Inspection, Visit};
use crate::checks::replication::delete_requests::DeleteRequests;
use crate::checks::replication::starts;
use crate::event::{Stamped, StampedFact};
use crate::known::Offset0;
use crate::model::partition::Partition;
use crate::model::replica::stored::{Held, HeldBatch};
use crate::model::{Change, Model};
use crate::run_end::RunEnd;

check::reasons! {
    /// Used by `log-matching`. Covers the batches of one replica when a duplicate broker or the original takes over. It
    /// begins at the first batch that this process was seen to hold in another epoch.
    pub(super) OTHER_DISK: Exemption = "takeover-with-other-batch",
        "another process with the same node id took over, with a different batch at that offset";
}

/// A batch that a leader acknowledged.
#[derive(Clone, Copy, Debug)]
pub(super) struct Acked {
    pub(super) last: Offset,
    pub(super) epoch: LeaderEpoch,
    pub(super) node: NodeId,
    pub(super) at: Time,
}

/// A leader has raised its high watermark.
#[derive(Clone, Copy)]
pub(super) struct Advance<'a> {
    pub(super) epoch: LeaderEpoch,
    pub(super) to: Offset,
    /// Its maximal ISR.
    pub(super) claimed: &'a [NodeId],
    pub(super) min_isr: u32,
}

/// A replica let a producer expire.
pub(super) struct Expiry {
    pub(super) node: NodeId,
    pub(super) at: Time,
    /// The last batch with records that it had of the producer.
    pub(super) last: (Offset, HeldBatch),
}

/// What is known about one partition besides the model.
#[derive(Default)]
pub(super) struct PartitionMemory {
    /// For a node and an epoch: the end of the last batch that its process appended after another had taken over.
    pub(super) superseded_ends: SortedMap<(NodeId, LeaderEpoch), Offset>,
    /// For a node: the controller's leader epoch when the node last removed its log.
    pub(super) removed_in: SortedMap<NodeId, LeaderEpoch>,
    /// Batches acknowledged with acks=1, by base offset.
    pub(super) acks_one: SortedMap<Offset, Vec<Acked>>,
    /// What clients were told to be committed.
    pub(super) shown: shown::ReportedEnds,
    /// The facts so far, without the elections. Each forgotten producer still lacks its client.
    pub(super) facts: PartitionFacts,
    /// The id of each of those producers.
    pub(super) forgotten: Vec<i64>,
    /// Below it the deleted batches were read. What compaction had taken from them, retention did not delete.
    pub(super) read_end: Offset0,
    /// Below it a leader has deleted the records of the committed log for DeleteRecords.
    pub(super) requested_below: Offset0,
    pub(super) expiries: Vec<Expiry>,
}

impl PartitionMemory {
    /// An election has taken the offsets from this one on.
    fn forget_from(&mut self, from: Offset) {
        self.read_end = self.read_end.min(Offset0(from));
        self.requested_below = self.requested_below.min(Offset0(from));
        let facts = &mut self.facts;
        facts.deleted.truncate(facts.deleted.partition_point(|(offset, _)| *offset < from));
        let passed = facts.deletion_of(from.plus(-1));
        facts.starts.retain(|start| start.offset < from);
        if let Some(mut start) = passed {
            start.offset = from;
            start.end = None;
            facts.starts.push(start);
        }
    }
}

#[derive(Default)]
pub struct Replication {
    pub(super) partitions: ByPartition<PartitionMemory>,
    /// Deleted topics. Their replicas remove their logs at different times.
    pub(super) deleted: SortedSet<Str>,
    pub(super) starts: starts::Starts,
    pub(super) delete_requests: DeleteRequests,
    /// The properties file of each node that a state snapshot has shown.
    pub(super) properties: SortedMap<NodeId, Arc<BTreeMap<String, String>>>,
    /// The time of the last event.
    pub(super) now: Time,
    /// The partition and the offsets that the last event has deleted, until they are read.
    pub(super) deleting: Option<(TopicPartition, Range<Offset>)>,
    /// The records of the batch that is about to be refused.
    pub(super) refused_records: Option<u32>,
    pub(super) safe: Tally,
    pub(super) matching: Tally,
    pub(super) complete: Tally,
    pub(super) acks_one: Tally,
    pub(super) readable: Tally,
    pub(super) latest: Tally,
    pub(super) log_start: Tally,
    pub(super) no_duplicate: Tally,
}

impl Replication {
    pub(super) fn partition(&mut self, partition: &TopicPartition) -> &mut PartitionMemory {
        self.partitions.of(partition)
    }

    fn check_partition_event(&mut self, model: &Model, event: &Stamped, partition: &Partition) {
        let name = &partition.name;
        match event.what {
            Observation::ReplicaRole { leader_epoch, log_end_offset, .. } => {
                let Change::Elected(elected) = &model.change else { return };
                if let Some(loss) = &elected.loss {
                    self.partition(name).forget_from(loss.offsets.start);
                }
                self.check_new_leader(event, partition, leader_epoch, log_end_offset, elected);
            }
            Observation::PartitionCommitted { .. } if matches!(model.change, Change::NewState) => {
                if let [.., before, after] = &partition.committed.states[..]
                    && before.leader_epoch == after.leader_epoch
                {
                    self.check_new_isr_members(event, partition, after.leader_epoch, &after.isr, &before.isr);
                }
            }
            Observation::LogOpened { start, clean, .. } => self.check_opened_start(event, partition, start, clean),
            Observation::LogRemoved { .. } => {
                self.starts.forget(event.node, event.at(), |it| it == name);
                if let Some(state) = partition.committed.states.last() {
                    self.partition(name).removed_in.insert(event.node, state.leader_epoch);
                }
            }
            Observation::Appended { base, last, leader_epoch: epoch, crc, .. } => {
                self.check_same_bytes(event, partition, base, HeldBatch { last, epoch, crc, producer: None });
            }
            Observation::HighWatermark { role, leader_epoch: epoch, from, to, ref maximal_isr, min_isr, .. } => {
                if role != ReplicaRole::Leader {
                    self.check_follower_matches(event, partition, from, to);
                } else if to > from {
                    self.check_advance(event, partition, Advance { epoch, to, claimed: maximal_isr, min_isr });
                }
            }
            Observation::Acknowledged { base, last, acks, leader_epoch, .. } => match acks {
                -1 => self.partition(name).shown.note(leader_epoch, event.at_ns, last.plus(1)),
                1 => self.check_acks_one(event, partition, base, last, leader_epoch),
                _ => {}
            },
            Observation::Served { from, to, high_watermark, leader_epoch, .. } => {
                self.check_fetch(event, partition, from..to, high_watermark);
                if partition.replica(event.node).is_none_or(|replica| replica.has_log_of(leader_epoch)) {
                    self.partition(name).shown.note(leader_epoch, event.at_ns, to);
                }
                let first = partition.replica(event.node).map_or(from, |replica| replica.first_served(from));
                self.starts.served(event, name, first..to);
            }
            Observation::OutOfOrder { batch, next, .. } => self.check_out_of_order(event, partition, batch, next),
            Observation::LogCleaned { end, .. } => self.partition(name).facts.cleanings.push((event.at_ns, end)),
            Observation::LogStart { from, to, .. } => {
                self.check_moved_start(event, partition, from, to);
                if let Some(replica) = partition.replica(event.node)
                    && replica.current_role() == ReplicaRole::Leader
                {
                    self.note_requested_start(event, partition, replica.stored.leader_epoch, to);
                }
                self.note_deletion(model, event, partition, from..to);
            }
            Observation::Truncating { to, .. } | Observation::Truncated { to, .. } => self.starts.cut(event, name, to),
            _ => {}
        }
    }
}

pub(super) fn committed(base: Offset, mark: HeldBatch) -> String {
    format!("offset {}, epoch {}, crc {:08x}", base.0, mark.epoch, mark.crc)
}

pub(super) fn shown(held: Held) -> String {
    match held {
        Held::Batch(mark) => format!("up to {}, epoch {}, crc {:08x}", mark.last.0, mark.epoch, mark.crc),
        Held::Unseen => "found when the log was opened".to_owned(),
        Held::Nothing => "no batch begins there".to_owned(),
    }
}

impl Checker for Replication {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-HWSAFE", &self.safe);
        visit("C-LOGMATCH", &self.matching);
        visit("C-LEADERCOMP", &self.complete);
        visit("C-ACK1", &self.acks_one);
        visit("C-READ-HW", &self.readable);
        visit("C-HWMONO", &self.latest);
        visit("C-START", &self.log_start);
        visit("C-DUP", &self.no_duplicate);
    }

    fn follows_traffic(&self) -> bool {
        true
    }

    fn before_event(&mut self, model: &Model, event: &Stamped) {
        self.now = event.at();
        self.report_lowered_start(event.at());

        let Some(partition) = model.event_partition() else { return };
        match event.what {
            Observation::HighWatermark { role: ReplicaRole::Leader, leader_epoch, from, to, .. } => {
                self.check_high_watermark_rises(event, partition, leader_epoch, from, to);
            }
            Observation::Appended { base, leader_epoch, producer: Some(batch), .. } => {
                self.note_producer_append(event, partition, leader_epoch, batch, base);
            }
            Observation::Truncated { to, .. } => self.check_truncation(event, partition, to),
            // The controller may add a replica as soon as the current leader has asked for it.
            Observation::Isr { leader_epoch, ref committed, ref maximal, .. }
                if partition.committed.states.last().is_some_and(|state| state.leader_epoch == leader_epoch) =>
            {
                self.check_new_isr_members(event, partition, leader_epoch, maximal, committed);
            }
            _ => {}
        }
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        if let Some(partition) = model.event_partition() {
            return self.check_partition_event(model, event, partition);
        }

        if let Change::OtherDisk { replaced_batches, .. } = model.change {
            self.matching.exempt(replaced_batches, OTHER_DISK);
        }
        match &event.what {
            Observation::DiskReplaced => self.starts.forget(event.node, event.at(), |_| true),
            Observation::TopicDeleted { topic, .. } => {
                self.deleted.insert(topic.clone());
            }
            Observation::ProcessEnded { how, .. } => {
                self.starts.ended(event.node, *how == ProcessEnd::Exited);
                self.delete_requests.process_ended(&event.host);
            }
            _ => {}
        }
    }

    fn observe_superseded(&mut self, model: &Model, event: &Stamped) {
        match &event.what {
            Observation::Appended { partition, last, leader_epoch, .. } => {
                let node = node_id(original_of(&event.host).unwrap_or(&*event.host));
                self.partition(partition).superseded_ends.insert((node, *leader_epoch), last.plus(1));
            }
            // It may still lead and have followers. Its epoch is not known, so no election limits the deletion.
            Observation::LogStart { partition, to, .. } => {
                if let Some(partition) = model.partitions.get(partition) {
                    self.note_requested_start(event, partition, LeaderEpoch(i32::MAX), *to);
                }
            }
            // Its disk may become that of the node again.
            Observation::LogCleaned { partition, end } => {
                instrument::sometimes!("superseded_broker_compacted");
                self.partition(partition).facts.cleanings.push((event.at_ns, *end));
            }
            _ => {}
        }
    }

    fn observe_fact(&mut self, model: &Model, fact: &StampedFact) {
        self.delete_requests.observe(fact);
        match &fact.what {
            Fact::ProducerExpired { partition, id, .. } => {
                if let Some(partition) = model.partitions.get(partition) {
                    self.note_expiry(fact, partition, *id);
                }
            }
            Fact::RefusedBatch { records } => self.refused_records = Some(*records),
            _ => {}
        }
    }

    fn inspect(&mut self, model: &Model, inspection: Inspection<'_>) {
        match inspection {
            Inspection::BeforeStart(disk) => self.before_start(disk),
            Inspection::BeforeDeletion(disk) => self.read_deleted(model, disk),
            Inspection::Snapshot(snapshot) => {
                for host in &snapshot.hosts {
                    let node = node_id(original_of(&host.host).unwrap_or(&*host.host));
                    self.properties.insert(node, Arc::clone(&host.properties));
                }
            }
            Inspection::BeforeTrim(_) => {}
        }
    }

    fn collect(&mut self, model: &Model, run: &RunEnd, collected: &mut Collected) {
        self.add_facts(model, run, &mut collected.logs);
    }

    fn finish(&mut self, model: &Model, end: &RunEnd) -> Vec<Judgement> {
        let run = end.black_box();
        self.judge_acks_one(model, &run);
        self.report_lowered_start(Time::NEVER);
        self.check_deletions(model, end);
        self.check_expiries(model, &run);

        // No end offset is lower than what clients had seen committed when they sent their request.
        let shown = |partition: &TopicPartition| self.partitions.get(partition).map(|known| &known.shown);
        vec![
            self.safe.verdict("no leader's high watermark advanced"),
            self.matching.verdict("no batch was on two replicas"),
            self.complete.verdict("no leader was elected after a record was committed"),
            self.acks_one.verdict("nothing was acknowledged with acks=1"),
            check::vanished::judge(&run, &mut self.readable),
            check::latest::judge_with(&run, &mut self.latest, shown),
            self.log_start.verdict("no log was opened"),
            check::duplicates::judge(&run, &mut self.no_duplicate),
        ]
    }
}
