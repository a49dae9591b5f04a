//! What the checkers of replication remember besides the ledger, and which of them judges an event.

use std::ops::Range;

use check::{Tally, shown};
use collections::{SortedMap, SortedSet};
use history::hosts::{node_id, original_of};
use history::{LogStart, PartitionFacts, Setup};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};

use crate::by_partition::ByPartition;
use crate::clocks::Clocks;
use crate::event::Stamped;
use crate::known::Offset0;
use crate::ledger::{Change, Ledger};
use crate::replication::starts;
use crate::shadow::{Held, HeldBatch};

check::reasons! {
    /// Used by C-LOGMATCH. Covers the batches of one replica when a duplicate broker or the original takes over. It
    /// begins at the first batch that this process was seen to hold in another epoch.
    pub(super) OTHER_DISK: Excuse = "takeover-with-other-batch", "a process took over whose disk had another batch there";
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

/// What is known about one partition besides the ledger.
#[derive(Default)]
pub(super) struct PartitionMemory {
    /// For a node and an epoch: the end of the last batch that its process appended after another had taken over.
    pub(super) superseded_ends: SortedMap<(NodeId, LeaderEpoch), Offset>,
    /// Batches acknowledged with acks=1, by base offset.
    pub(super) acks_one: SortedMap<Offset, Vec<Acked>>,
    /// What clients were told to be committed.
    pub(super) shown: shown::Shown,
    /// The facts so far, without the elections. Each forgotten producer still lacks its client.
    pub(super) facts: PartitionFacts,
    /// The id of each of those producers.
    pub(super) forgotten: Vec<i64>,
    /// Below it the deleted batches were read. What compaction had taken from them, retention did not delete.
    pub(super) read_end: Offset0,
    pub(super) expiries: Vec<Expiry>,
}

impl PartitionMemory {
    /// An election has taken the offsets from this one on.
    fn forget_from(&mut self, from: Offset) {
        self.read_end = self.read_end.min(Offset0(from));
        let facts = &mut self.facts;
        facts.deleted.truncate(facts.deleted.partition_point(|(offset, _)| *offset < from));
        let passed = facts.deletion_of(from.plus(-1));
        facts.starts.retain(|start| start.offset < from);
        facts.starts.extend(passed.map(|start| LogStart::new(start.node, from, start.at_ns)));
    }
}

pub(super) struct Memory {
    pub(super) setup: Setup,
    pub(super) partitions: ByPartition<PartitionMemory>,
    /// Deleted topics. Their replicas remove their logs at different times.
    pub(super) deleted: SortedSet<Str>,
    pub(super) starts: starts::Starts,
    pub(super) clocks: Clocks,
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

impl Memory {
    pub(super) fn new(setup: Setup) -> Self {
        Self {
            setup,
            partitions: ByPartition::default(),
            deleted: SortedSet::new(),
            starts: starts::Starts::default(),
            clocks: Clocks::default(),
            now: Time::ZERO,
            deleting: None,
            refused_records: None,
            safe: Tally::default(),
            matching: Tally::default(),
            complete: Tally::default(),
            acks_one: Tally::default(),
            readable: Tally::default(),
            latest: Tally::default(),
            log_start: Tally::default(),
            no_duplicate: Tally::default(),
        }
    }

    pub(super) fn partition(&mut self, partition: &TopicPartition) -> &mut PartitionMemory {
        self.partitions.of(partition)
    }

    /// Gives the event to the ledger, and judges it before and after that.
    pub(super) fn observe(&mut self, ledger: &mut Ledger, event: &Stamped) {
        self.now = event.at();
        self.start_went_back(event.at());
        match &event.what {
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, from, to, .. } => {
                self.leader_never_back(ledger, event, partition, *leader_epoch, *from, *to);
            }
            Observation::Appended { partition, base, leader_epoch, producer: Some(batch), .. } => {
                self.stored(ledger, event, partition, *leader_epoch, *batch, *base);
            }
            Observation::Truncated { partition, to, .. } => self.cut_keeps_committed(ledger, event, partition, *to),
            // The controller may add a replica as soon as the present leader has asked for it.
            Observation::Isr { partition, leader_epoch, committed, maximal, .. }
                if ledger
                    .logs
                    .get(partition)
                    .and_then(|log| log.controller_isr.as_ref())
                    .is_some_and(|isr| isr.leader_epoch == *leader_epoch) =>
            {
                self.joiners_have_all(ledger, event, partition, *leader_epoch, maximal, committed);
            }
            Observation::DiskReplaced => self.starts.forget(event.node, event.at(), |_| true),
            Observation::TopicDeleted { topic, .. } => drop(self.deleted.insert(topic.clone())),
            Observation::LogRemoved { partition } => self.starts.forget(event.node, event.at(), |it| it == partition),
            Observation::ProcessEnded { how, .. } => self.starts.ended(event.node, *how == ProcessEnd::Exited),
            _ => {}
        }
        let change = ledger.observe(event);
        self.judge(ledger, event, change);
    }

    pub(super) fn observe_superseded(&mut self, event: &Stamped) {
        match &event.what {
            Observation::Appended { partition, last, leader_epoch, .. } => {
                let node = node_id(original_of(&event.host).unwrap_or(&*event.host));
                self.partition(partition).superseded_ends.insert((node, *leader_epoch), last.plus(1));
            }
            // Its disk may become that of the node again.
            Observation::LogCleaned { partition, end } => {
                instrument::sometimes!("superseded_broker_compacted");
                self.partition(partition).facts.cleanings.push((event.at_ns, *end));
            }
            _ => {}
        }
    }

    /// Judges an event that the ledger has taken.
    fn judge(&mut self, ledger: &Ledger, event: &Stamped, change: Change) {
        match (&event.what, change) {
            (_, Change::OtherDisk(batches)) => self.matching.excuse(batches, OTHER_DISK),
            (Observation::ReplicaRole { partition, leader_epoch, log_end_offset, .. }, Change::Elected(elected)) => {
                if let Some(loss) = &elected.loss {
                    self.partition(partition).forget_from(loss.offsets.start);
                }
                self.leader_is_complete(ledger, event, partition, *leader_epoch, *log_end_offset, &elected);
            }
            (Observation::PartitionCommitted { partition, leader_epoch, isr, .. }, Change::Isr(before)) => {
                self.joiners_have_all(ledger, event, partition, *leader_epoch, isr, &before);
            }
            (Observation::LogOpened { partition, start, clean, .. }, _) => {
                self.start_opened(ledger, event, partition, *start, *clean)
            }
            (Observation::Appended { partition, base, last, leader_epoch, crc, .. }, _) => {
                let mark = HeldBatch { last: *last, epoch: *leader_epoch, crc: *crc, producer: None };
                self.first_seen(ledger, event, partition, *base, mark);
            }
            (Observation::HighWatermark { partition, role, leader_epoch, from, to, maximal_isr, min_isr, .. }, _) => {
                if *role != ReplicaRole::Leader {
                    self.follower_matches(ledger, event, partition, *from, *to);
                } else if to > from {
                    let advance = Advance { epoch: *leader_epoch, to: *to, claimed: maximal_isr, min_isr: *min_isr };
                    self.high_watermark_is_safe(ledger, event, partition, advance);
                }
            }
            (Observation::Acknowledged { partition, base, last, acks, leader_epoch }, _) => match acks {
                -1 => self.partition(partition).shown.note(*leader_epoch, event.at_ns, last.plus(1)),
                1 => self.acknowledged_by_one(ledger, event, partition, *base, *last, *leader_epoch),
                _ => {}
            },
            (Observation::Served { partition, from, to, high_watermark, leader_epoch }, _) => {
                self.served(ledger, event, partition, *from..*to, *high_watermark);
                self.partition(partition).shown.note(*leader_epoch, event.at_ns, *to);
                let replica = ledger.shadow.replica(partition, event.node);
                self.starts.served(event, partition, replica.map_or(*from, |it| it.first_served(*from))..*to);
            }
            (Observation::OutOfOrder { partition, batch, next }, _) => {
                self.refused_for_its_number(ledger, event, partition, *batch, *next);
            }
            (Observation::LogCleaned { partition, end }, _) => {
                self.partition(partition).facts.cleanings.push((event.at_ns, *end));
            }
            (Observation::LogStart { partition, from, to }, _) => {
                self.start_moved(ledger, event, partition, *from, *to);
                self.start_passed(ledger, event, partition, *from..*to);
            }
            (Observation::Truncating { partition, to } | Observation::Truncated { partition, to, .. }, _) => {
                self.starts.cut(event, partition, *to);
            }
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
        Held::Unseen => "found at the log's opening".to_owned(),
        Held::Nothing => "no batch begins there".to_owned(),
    }
}
