//! The state that the replication checks share, and the dispatch of events to their rules.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use history::hosts::{node_id, original_of};
use history::{ACKS_ALL, PartitionFacts};
use history_checks::reported_ends::ReportedEnds;
use history_checks::{Judgement, Tally};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use runtime::observation::{ProcessEnd, ReplicaRole};
use runtime::{Fact, Observation};

use crate::by_partition::ByPartition;
use crate::checker::{Checker, CollectedFacts, Inspection, TallyVisitor};
use crate::checks::replication::delete_requests::DeleteRequests;
use crate::checks::replication::starts;
use crate::defaults::OffsetOrZero;
use crate::event::{Stamped, StampedFact};
use crate::model::partition::Partition;
use crate::model::replica::stored::{HeldBatch, OffsetContent};
use crate::model::{EventEffect, Model};
use crate::run_end::RunEnd;

history_checks::reasons! {
    /// Used by `log-matching`. Covers the batches of one replica when a duplicate broker or the original process takes
    /// over the node id. The exemption begins at the first batch that the new process was seen to hold in another
    /// epoch.
    pub(super) TAKEOVER_WITH_OTHER_BATCH: Exemption = "takeover-with-other-batch",
        "another process with the same node id took over, with a different batch at that offset";
}

pub(super) const ACKS_ONE: i16 = 1;

/// A batch that a leader acknowledged.
#[derive(Clone, Copy, Debug)]
pub(super) struct AcknowledgedBatch {
    pub(super) last: Offset,
    pub(super) epoch: LeaderEpoch,
    pub(super) node: NodeId,
    pub(super) at: Time,
}

/// A leader has raised its high watermark.
#[derive(Clone, Copy)]
pub(super) struct HighWatermarkAdvance<'a> {
    pub(super) epoch: LeaderEpoch,
    pub(super) to: Offset,
    /// The maximal ISR that the leader reported with the new high watermark.
    pub(super) maximal_isr: &'a [NodeId],
    pub(super) min_isr: u32,
}

/// A replica has expired the state of a producer.
pub(super) struct ProducerExpiry {
    pub(super) node: NodeId,
    pub(super) at: Time,
    /// The base offset and the header of the producer's last data batch in that replica.
    pub(super) last: (Offset, HeldBatch),
}

/// What the replication checks remember about one partition, in addition to the model.
#[derive(Default)]
pub(super) struct PartitionHistory {
    /// For each node and leader epoch, the end of the last batch that a superseded process of the node has appended.
    pub(super) superseded_ends: SortedMap<(NodeId, LeaderEpoch), Offset>,
    /// For each node, the partition's committed leader epoch when the node last removed its log.
    pub(super) removed_in_epoch: SortedMap<NodeId, LeaderEpoch>,
    /// Batches acknowledged with acks=1, by base offset.
    pub(super) acks_one: SortedMap<Offset, Vec<AcknowledgedBatch>>,
    /// The greatest distance from the base offset of such a batch to its last offset.
    pub(super) longest_acks_one: i64,
    /// The offsets that responses to clients have shown to be committed.
    pub(super) reported_ends: ReportedEnds,
    /// The facts for the black-box checks. The elections, and the client of each forgotten producer, are filled in at
    /// the end of the run.
    pub(super) facts: PartitionFacts,
    /// The producer id for each entry of `facts.forgotten`.
    pub(super) forgotten_producer_ids: Vec<i64>,
    /// The deleted records below this offset have been read into `facts`. Records that compaction had removed before do
    /// not count as deleted.
    pub(super) deleted_read_below: OffsetOrZero,
    /// A leader has deleted the committed records below this offset because of a DeleteRecords request.
    pub(super) requested_below: OffsetOrZero,
    pub(super) expiries: Vec<ProducerExpiry>,
}

impl PartitionHistory {
    /// Forgets the deletions from the offset `from` on, because an election has lost those offsets and will reuse them.
    fn forget_from(&mut self, from: Offset) {
        self.deleted_read_below = self.deleted_read_below.min(OffsetOrZero(from));
        self.requested_below = self.requested_below.min(OffsetOrZero(from));
        let facts = &mut self.facts;
        facts.deleted.truncate(facts.deleted.partition_point(|(offset, _)| *offset < from));
        let covering_start = facts.deletion_of(from.plus(-1));
        facts.starts.retain(|start| start.offset < from);
        if let Some(mut start) = covering_start {
            start.offset = from;
            start.end = None;
            facts.starts.push(start);
        }
    }
}

/// The checker for replication. Each of its eight tallies belongs to one check; see [`Checker::tallies`].
#[derive(Default)]
pub struct ReplicationChecker {
    pub(super) partitions: ByPartition<PartitionHistory>,
    /// The topics that have been deleted. Their replicas remove their logs at different times.
    pub(super) deleted_topics: SortedSet<Str>,
    pub(super) starts: starts::LogStarts,
    pub(super) delete_requests: DeleteRequests,
    /// The broker properties of each node, from the last state snapshot that included the node.
    pub(super) properties: SortedMap<NodeId, Arc<BTreeMap<String, String>>>,
    /// The time of the last event.
    pub(super) now: Time,
    /// The partition and the offsets that the last event has deleted, until their records have been read from the disk.
    pub(super) pending_deletion: Option<(TopicPartition, Range<Offset>)>,
    /// The number of records in the batch that the next `OutOfOrder` event is about.
    pub(super) refused_records: Option<u32>,
    pub(super) high_watermark_safe: Tally,
    pub(super) log_matching: Tally,
    pub(super) leader_complete: Tally,
    pub(super) acks_one: Tally,
    pub(super) reads_committed_only: Tally,
    pub(super) high_watermark_monotonic: Tally,
    pub(super) log_start: Tally,
    pub(super) no_duplicate: Tally,
}

impl ReplicationChecker {
    pub(super) fn history_of(&mut self, partition: &TopicPartition) -> &mut PartitionHistory {
        self.partitions.get_or_default(partition)
    }

    fn check_partition_event(&mut self, model: &Model, event: &Stamped, partition: &Partition) {
        let name = &partition.name;
        match event.what {
            Observation::ReplicaRole { leader_epoch, log_end_offset, .. } => {
                let EventEffect::Elected(elected) = &model.event_effect else { return };
                if let Some(loss) = &elected.loss {
                    self.history_of(name).forget_from(loss.offsets.start);
                }
                self.check_new_leader(event, partition, leader_epoch, log_end_offset, elected);
            }
            Observation::PartitionCommitted { .. }
                if matches!(model.event_effect, EventEffect::PartitionStateCommitted) =>
            {
                if let [.., before, after] = &partition.committed.states[..]
                    && before.leader_epoch == after.leader_epoch
                {
                    self.check_new_isr_members(model, event, partition, after.leader_epoch, &after.isr, &before.isr);
                }
            }
            Observation::LogOpened { start, clean, .. } => self.check_opened_start(event, partition, start, clean),
            Observation::LogRemoved { .. } => {
                self.starts.forget_logs(event.node, event.at(), |it| it == name);
                if let Some(state) = partition.committed.states.last() {
                    self.history_of(name).removed_in_epoch.insert(event.node, state.leader_epoch);
                }
            }
            Observation::Appended { base, last, leader_epoch: epoch, crc, .. } => {
                self.check_same_bytes(event, partition, base, HeldBatch { last, epoch, crc, producer: None });
            }
            Observation::HighWatermark { role, leader_epoch: epoch, from, to, ref maximal_isr, min_isr, .. } => {
                if role != ReplicaRole::Leader {
                    self.check_follower_matches(event, partition, from, to);
                } else if to > from {
                    self.check_advance(event, partition, HighWatermarkAdvance { epoch, to, maximal_isr, min_isr });
                }
            }
            Observation::Acknowledged { base, last, acks, leader_epoch, .. } => match acks {
                ACKS_ALL => self.history_of(name).reported_ends.note(leader_epoch, event.at_ns, last.plus(1)),
                ACKS_ONE => self.check_acks_one_acknowledgement(event, partition, base, last, leader_epoch),
                _ => {}
            },
            Observation::Served { from, to, high_watermark, leader_epoch, .. } => {
                self.check_fetch(event, partition, from..to, high_watermark);
                if partition.replica(event.node).is_none_or(|replica| replica.agrees_with_leader_of(leader_epoch)) {
                    self.history_of(name).reported_ends.note(leader_epoch, event.at_ns, to);
                }
                let first = partition.replica(event.node).map_or(from, |replica| replica.first_served_offset(from));
                self.starts.record_served(event, name, first..to);
            }
            Observation::OutOfOrder { batch, next, .. } => self.check_out_of_order(event, partition, batch, next),
            Observation::LogCleaned { end, .. } => self.history_of(name).facts.cleanings.push((event.at_ns, end)),
            Observation::LogStart { from, to, .. } => {
                self.check_moved_start(event, partition, from, to);
                if let Some(replica) = partition.replica(event.node)
                    && replica.current_role() == ReplicaRole::Leader
                {
                    self.record_requested_start(event, partition, replica.stored.leader_epoch, to);
                }
                self.record_deletion(model, event, partition, from..to);
            }
            Observation::Truncating { to, .. } | Observation::Truncated { to, .. } => {
                self.starts.record_truncation(event, name, to)
            }
            _ => {}
        }
    }
}

/// Describes a committed batch for the evidence of a violation.
pub(super) fn describe_committed(base: Offset, batch: HeldBatch) -> String {
    format!("offset {}, epoch {}, crc {:08x}", base.0, batch.epoch, batch.crc)
}

/// Describes what a replica holds at an offset, for the evidence of a violation.
pub(super) fn describe_held(held: OffsetContent) -> String {
    match held {
        OffsetContent::Batch(batch) => format!("up to {}, epoch {}, crc {:08x}", batch.last.0, batch.epoch, batch.crc),
        OffsetContent::Unseen => "found when the log was opened".to_owned(),
        OffsetContent::Nothing => "no batch begins there".to_owned(),
    }
}

impl Checker for ReplicationChecker {
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        visit("C-HWSAFE", &self.high_watermark_safe);
        visit("C-LOGMATCH", &self.log_matching);
        visit("C-LEADERCOMP", &self.leader_complete);
        visit("C-ACK1", &self.acks_one);
        visit("C-READ-HW", &self.reads_committed_only);
        visit("C-HWMONO", &self.high_watermark_monotonic);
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
                self.record_producer_append(event, partition, leader_epoch, batch, base);
            }
            Observation::Truncated { to, .. } => self.check_truncation(event, partition, to),
            // The controller may add a replica to the ISR as soon as the current leader has asked for that.
            Observation::Isr { leader_epoch, ref committed, ref maximal, .. }
                if partition.committed.states.last().is_some_and(|state| state.leader_epoch == leader_epoch) =>
            {
                self.check_new_isr_members(model, event, partition, leader_epoch, maximal, committed);
            }
            _ => {}
        }
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        if let Some(partition) = model.event_partition() {
            return self.check_partition_event(model, event, partition);
        }

        if let EventEffect::SwitchedDisk { replaced_batches, .. } = model.event_effect {
            self.log_matching.exempt(replaced_batches, TAKEOVER_WITH_OTHER_BATCH);
        }
        match &event.what {
            Observation::DiskReplaced => self.starts.forget_logs(event.node, event.at(), |_| true),
            Observation::TopicDeleted { topic, .. } => {
                self.deleted_topics.insert(topic.clone());
            }
            Observation::ProcessEnded { how, .. } => {
                self.starts.record_process_end(event.node, *how == ProcessEnd::Exited);
                self.delete_requests.process_ended(&event.host);
            }
            _ => {}
        }
    }

    fn observe_superseded(&mut self, model: &Model, event: &Stamped) {
        match &event.what {
            Observation::Appended { partition, last, leader_epoch, .. } => {
                let node = node_id(original_of(&event.host).unwrap_or(&*event.host));
                self.history_of(partition).superseded_ends.insert((node, *leader_epoch), last.plus(1));
            }

            // A superseded process may still lead and have followers. Its epoch is unknown, so the highest possible
            // epoch is used, and no later election limits the deletion.
            Observation::LogStart { partition, to, .. } => {
                if let Some(partition) = model.partitions.get(partition) {
                    self.record_requested_start(event, partition, LeaderEpoch(i32::MAX), *to);
                }
            }

            // The compaction matters because this process may take over the node id again, with its disk.
            Observation::LogCleaned { partition, end } => {
                instrument::sometimes!("superseded_broker_compacted");
                self.history_of(partition).facts.cleanings.push((event.at_ns, *end));
            }
            _ => {}
        }
    }

    fn observe_fact(&mut self, model: &Model, fact: &StampedFact) {
        self.delete_requests.observe(fact);
        match &fact.what {
            Fact::ProducerExpired { partition, id, .. } => {
                if let Some(partition) = model.partitions.get(partition) {
                    self.record_expiry(fact, partition, *id);
                }
            }
            Fact::RefusedBatch { records } => self.refused_records = Some(*records),
            _ => {}
        }
    }

    fn inspect(&mut self, model: &Model, inspection: Inspection<'_>) {
        match inspection {
            Inspection::BeforeStart(disk) => self.forget_missing_logs(disk),
            Inspection::BeforeDeletion(disk) => self.read_deleted_records(model, disk),
            Inspection::Snapshot(snapshot) => {
                for host in &snapshot.hosts {
                    let node = node_id(original_of(&host.host).unwrap_or(&*host.host));
                    self.properties.insert(node, Arc::clone(&host.properties));
                }
            }
            Inspection::BeforeTrim(_) => {}
        }
    }

    fn collect(&mut self, model: &Model, run: &RunEnd, collected: &mut CollectedFacts) {
        self.add_facts(model, run, &mut collected.logs);
    }

    fn finish(&mut self, model: &Model, end: &RunEnd) -> Vec<Judgement> {
        let run = end.black_box();
        self.check_lost_acks_one_records(model, &run);
        self.report_lowered_start(Time::NEVER);
        self.check_deletions(model, end);
        self.check_expiries(model, &run);

        // C-HWMONO: a latest offset must not be below what clients had seen committed before they sent the request.
        let reported_ends =
            |partition: &TopicPartition| self.partitions.get(partition).map(|history| &history.reported_ends);
        vec![
            self.high_watermark_safe.take_judgement("no leader's high watermark advanced"),
            self.log_matching.take_judgement("no batch was on two replicas"),
            self.leader_complete.take_judgement("no leader was elected after a record was committed"),
            self.acks_one.take_judgement("nothing was acknowledged with acks=1"),
            history_checks::consumed::check_consumed_records(&run, &mut self.reads_committed_only),
            history_checks::latest::check_latest_offsets_with(&run, &mut self.high_watermark_monotonic, reported_ends),
            self.log_start.take_judgement("no log was opened"),
            history_checks::duplicates::check_no_duplicates(&run, &mut self.no_duplicate),
        ]
    }
}
