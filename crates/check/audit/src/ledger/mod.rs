//! The ledger: for each partition the committed batches, the leader that committed each, and which an election took.
//!
//! *Committed* means: a leader's high watermark has passed the offset, or it was acknowledged with acks=all. Only an
//! election that the run allows takes anything from the ledger. Whatever else a leader lacks stays owed.
//!
//! | file | has |
//! |---|---|
//! | `log` | the entries of one partition |
//! | `origins` | the epoch and the producer of each committed offset |
//! | `elections` | which elections may lose committed records, and what each takes |
//! | `borders` | when such a loss begins and ends |

mod borders;
mod elections;
mod log;
mod origins;
#[cfg(test)]
pub(crate) mod tests;

use std::ops::Range;
use std::sync::Arc;

use collections::SortedSet;
use history::Setup;
use history::hosts::{node_id, original_of};
use protocol::{ApiKey, LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::{Fact, Observation, SpinGuard, SpinLock, WireMessage};

use crate::by_partition::ByPartition;
use crate::crashes::Crashes;
use crate::event::{Stamped, StampedFact, partition_of};
use crate::known::Offset0;
use crate::shadow::{HeldBatch, Shadow};
use crate::takeovers::{DiskChange, Takeovers};
pub(crate) use borders::{Elected, Election};
pub(crate) use log::{BatchId, CommittedIsr, Contradiction, FirstAppend, Log};

/// One ledger for all checkers. Clones share it. The first checker of replication feeds it, before the others get the
/// event. Nothing else is locked while it is.
#[derive(Clone, Default)]
pub(crate) struct Shared(Arc<SpinLock<Ledger>>);

impl Shared {
    /// `unclean` are the topics that allow unclean elections.
    pub fn new(setup: &Setup, unclean: SortedSet<String>) -> Self {
        Self(Arc::new(SpinLock::new(Ledger { setup: setup.clone(), unclean, ..Ledger::default() })))
    }

    pub fn lock(&self) -> SpinGuard<'_, Ledger> {
        self.0.lock()
    }
}

#[derive(Default)]
pub(crate) struct Ledger {
    setup: Setup,
    /// The topics that allow unclean elections.
    unclean: SortedSet<String>,
    /// What each replica holds.
    pub shadow: Shadow,
    pub logs: ByPartition<Log>,
    crashes: Crashes,
    takeovers: Takeovers,
    /// It grows whenever a batch is lost.
    pub losses: u64,
}

/// What an event has changed, as far as the ledger does not show it afterwards.
pub(crate) enum Change {
    None,
    /// Another process has become the node, and its disk has other batches in the place of so many.
    OtherDisk(usize),
    Elected(Elected),
    /// The controller has changed the ISR within a leader epoch, which had these members.
    Isr(Vec<NodeId>),
}

impl Ledger {
    pub fn note_disk_change(&mut self, node: NodeId, change: DiskChange) {
        self.takeovers.note_disk_change(node);
        self.shadow.is_next_disk_other = change == DiskChange::OtherId;
    }

    pub fn observe(&mut self, event: &Stamped) -> Change {
        let mut change = Change::None;
        if self.takeovers.observe(event) {
            change = Change::OtherDisk(self.shadow.change_disk(event.node));
        }
        self.crashes.observe(event);
        self.shadow.fold(event);
        match &event.what {
            Observation::Appended { partition, base, last, leader_epoch, crc, producer } => {
                let seen =
                    FirstAppend { node: event.node, last: *last, crc: *crc, at: event.at(), producer: *producer };
                self.logs.of(partition).append((*base, *leader_epoch), seen);
            }
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, from, to, .. } => {
                self.commit(event, partition, *leader_epoch, *from..*to);
            }
            Observation::ReplicaRole {
                partition,
                role: ReplicaRole::Leader,
                leader_epoch,
                log_end_offset,
                high_watermark,
                ..
            } => {
                change = Change::Elected(self.elect(event, partition, *leader_epoch, *log_end_offset, *high_watermark));
            }
            Observation::Acknowledged { partition, base, last, acks: -1, leader_epoch } => {
                let end = self.surviving(event, partition, *leader_epoch, *base..last.plus(1));
                let log = self.logs.of(partition);
                log.acknowledged_end = log.acknowledged_end.max(Offset0(end));
            }
            Observation::Isr { partition, partition_epoch, .. } => {
                let log = self.logs.of(partition);
                log.heard_epoch = log.heard_epoch.max(partition_epoch.0);
            }
            Observation::LogCleaned { partition, end } => self.logs.of(partition).compact(event.node, *end),
            // A leader has no epochs below its start, so it cannot tell a follower that it differs there.
            Observation::LogStart { partition, to, .. } => self.logs.of(partition).clean(*to),
            Observation::PartitionCommitted { partition, leader, leader_epoch, partition_epoch, isr, elr, .. } => {
                let state = CommittedIsr {
                    leader_epoch: *leader_epoch,
                    partition_epoch: partition_epoch.0,
                    members: isr.clone(),
                };
                if let Some(before) = self.logs.of(partition).register(state, *leader, elr, event.at())
                    && before.leader_epoch == *leader_epoch
                {
                    change = Change::Isr(before.members);
                }
            }
            _ => {}
        }
        self.follow_borders(event);
        change
    }

    /// What a leader commits after its twin has taken over may be read, and is lost in the same elections as its
    /// earlier records.
    pub fn observe_superseded(&mut self, event: &Stamped) {
        match &event.what {
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, from, to, .. }
                if self.logs.get(partition).is_some() =>
            {
                self.surviving(event, partition, *leader_epoch, *from..*to);
                let log = self.logs.of(partition);
                log.readable_end = log.readable_end.max(Offset0(*to));
            }
            Observation::Appended { partition, base, last, leader_epoch, crc, producer } => {
                if let Some(log) = self.logs.get_mut(partition) {
                    let seen =
                        FirstAppend { node: event.node, last: *last, crc: *crc, at: event.at(), producer: *producer };
                    log.superseded.entry((*base, *leader_epoch)).or_insert(seen);
                    let node = node_id(original_of(&event.host).unwrap_or(&event.host));
                    let producer = producer.map(|batch| batch.id);
                    let batch = HeldBatch { last: *last, epoch: *leader_epoch, crc: *crc, producer };
                    self.shadow.append_on_other_disk(partition, node, *base, batch);
                }
            }
            _ => {}
        }
    }

    pub fn follows(message: &WireMessage) -> bool {
        message.frame.api == ApiKey::ElectLeaders
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::MessageWritten(message) if Self::follows(message) => {
                if !message.frame.is_answer {
                    if let Some(request) = message.decode() {
                        self.asked_for_elections(request);
                    }
                } else if let Some(request) = message.request.as_ref().and_then(|request| request.decode())
                    && let Some(response) = message.decode()
                {
                    self.elections_answered(request, response);
                }
            }
            Fact::DirectoryOffline { .. } => self.crashes.observe_fact(fact),
            Fact::ProducerExpired { partition, id, next, .. } => self.shadow.expired(partition, fact.node, *id, *next),
            Fact::BatchWritten { partition, base, batch, .. } => {
                self.shadow.note_size(partition, *base, batch.bytes.len());
            }
            _ => {}
        }
    }

    /// The node that began to lead the highest epoch.
    pub fn leader(&self, partition: &TopicPartition) -> Option<NodeId> {
        let (_, (node, _)) = self.logs.get(partition)?.led.last_key_value()?;
        Some(*node)
    }

    /// Takes the leader's batches below its high watermark as committed.
    fn commit(&mut self, event: &Stamped, partition: &TopicPartition, epoch: LeaderEpoch, offsets: Range<Offset>) {
        let to = offsets.end;
        let log = self.logs.of(partition);
        let replica = self.shadow.replica(partition, event.node).expect("the shadow has taken this event first");
        let end = log.surviving(Some(replica), epoch, offsets, event.at());
        self.losses += u64::from(end < to);
        for (base, batch) in replica.batches(log.committed_end.0, end) {
            log.origins.add(base, batch);
            if base >= log.cleaned.0 {
                log.committed.insert(base, batch);
            }
        }
        log.committed_end = log.committed_end.max(Offset0(end));
        log.acknowledged_end = log.acknowledged_end.max(Offset0(end));
        log.readable_end = log.readable_end.max(Offset0(to));
        let led = log.led.entry(epoch).or_insert((event.node, to));
        led.1 = led.1.max(to);
    }

    /// See [`Log::surviving`].
    fn surviving(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        epoch: LeaderEpoch,
        offsets: Range<Offset>,
    ) -> Offset {
        let to = offsets.end;
        let end = self.logs.of(partition).surviving(None, epoch, offsets, event.at());
        self.losses += u64::from(end < to);
        end
    }

    fn follow_borders(&mut self, event: &Stamped) {
        if let Some(partition) = partition_of(&event.what) {
            if let Some(log) = self.logs.get_mut(partition) {
                log.follow_borders(&self.shadow, partition, event);
            }
        } else if matches!(event.what, Observation::ProcessEnded { .. } | Observation::DiskReplaced) {
            for (partition, log) in self.logs.iter_mut() {
                log.follow_borders(&self.shadow, partition, event);
            }
        }
    }
}
