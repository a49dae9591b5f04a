//! The committed log of one partition: its batches, the leader of each epoch, and the states that the controller set.
//!
//! An offset is *committed* when a leader's high watermark has passed it, or when it was acknowledged with acks=all.
//! Only an election that the run permits to lose data removes anything from the committed log.

use std::ops::RangeBounds;

use collections::{SortedMap, SortedSet};
use history::LossyElection;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, PartitionEpoch};
use runtime::observation::ProducerBatch;

use crate::known::Offset0;
use crate::model::partition::data_loss::Election;
use crate::model::partition::origins::Origins;
use crate::model::replica::Replica;
use crate::model::replica::stored::{Held, HeldBatch};

/// A batch of a partition: its first offset, and the epoch in which it was written.
pub type BatchId = (Offset, LeaderEpoch);

/// The first append of a batch to any replica.
#[derive(Clone, Copy)]
pub struct FirstAppend {
    pub node: NodeId,
    pub last: Offset,
    pub crc: u32,
    pub at: Time,
    pub producer: Option<ProducerBatch>,
}

impl FirstAppend {
    /// The id of its producer, if it is the marker of a transaction.
    pub fn marker_of(&self) -> Option<i64> {
        self.producer.filter(|batch| batch.base_sequence < 0).map(|batch| batch.id)
    }
}

/// A partition state that the controller has committed.
pub struct CommittedState {
    pub at: Time,
    pub leader: NodeId,
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    pub isr: Vec<NodeId>,
    pub replicas: Vec<NodeId>,
}

/// A committed batch, and what a replica holds in its place.
pub struct Contradiction {
    pub base: Offset,
    pub mark: HeldBatch,
    pub held: Held,
}

#[derive(Default)]
pub struct CommittedLog {
    /// A replica may have compacted or deleted everything below, so that its batches differ from those of others.
    pub cleaned: Offset0,
    /// The highest end of a compaction.
    pub compacted: Offset0,
    /// The committed batches from `cleaned` on, by base offset.
    pub batches: SortedMap<Offset, HeldBatch>,
    /// The epoch of each committed offset is that of the leader which wrote it.
    pub origins: Origins,
    /// All offsets below are committed.
    pub committed_end: Offset0,
    /// All offsets below are committed, or were acknowledged with acks=all.
    pub acknowledged_end: Offset0,
    /// The highest high watermark that any leader ever had, regardless of later losses.
    pub readable_end: Offset0,
    /// All batches that were appended, committed or not.
    pub first_seen: SortedMap<BatchId, FirstAppend>,
    /// The batches that a leader has handed to its log, until a replica reports their append. If the fsync fails or the
    /// process ends first, no report comes, but recovery may find the batch and the next leader may commit it.
    pub unreported: SortedMap<BatchId, FirstAppend>,
    /// The batches that a process appended after another had become its node.
    pub superseded: SortedMap<BatchId, FirstAppend>,
    /// The leader of each epoch, and the highest high watermark that it reported.
    pub led: SortedMap<LeaderEpoch, (NodeId, Offset)>,
    /// The epoch of the last batch and the end of the log with which the leader of each epoch began.
    pub began: SortedMap<LeaderEpoch, (LeaderEpoch, Offset)>,
    /// The elections that have, or may have, lost records, in order of their epochs.
    pub elections: Vec<Election>,
    /// Grows whenever a batch is lost.
    pub losses: u64,
    /// The highest partition epoch that a leader has heard of. A controller may be stopped between a commit and its
    /// report.
    pub heard_epoch: i32,
    /// All states that the controller has committed, in order.
    pub states: Vec<CommittedState>,
    /// The replicas that could be elected at the end of each leader epoch.
    electable: SortedMap<LeaderEpoch, Vec<NodeId>>,
    /// The epochs in which the controller elected another replica.
    pub unclean: SortedSet<LeaderEpoch>,
    /// The requests for an unclean election that were not refused, and that none has followed yet.
    pub unclean_asked: u32,
}

impl CommittedLog {
    /// The elections after this epoch that have, or may have, lost records.
    pub fn losses_after(&self, epoch: LeaderEpoch) -> impl Iterator<Item = &LossyElection> {
        self.elections.iter().map(|election| &election.loss).filter(move |loss| loss.leader_epoch > epoch)
    }

    /// The election after which a replica that has seen no later epoch may have another record at this offset than the
    /// committed one.
    pub fn replaced(&self, epoch: LeaderEpoch, offset: Offset) -> Option<&LossyElection> {
        self.losses_after(epoch).find(|election| election.offsets.start <= offset)
    }

    /// The elections that have lost records.
    pub fn data_losses(&self) -> impl Iterator<Item = &Election> {
        self.elections.iter().filter(|election| !election.loss.offsets.is_empty())
    }

    /// The first committed batch in these offsets that the replica does not hold as it was committed.
    pub fn contradicts(&self, replica: &Replica, offsets: impl RangeBounds<Offset>) -> Option<Contradiction> {
        self.batches.range(offsets).find_map(|(base, mark)| match replica.stored.held(*base) {
            Held::Batch(held) if held == *mark => None,
            Held::Unseen => None,
            held => Some(Contradiction { base: *base, mark: *mark, held }),
        })
    }

    /// The committed batches from this offset on, also those that are compacted or deleted.
    pub fn committed_from(&self, from: Offset) -> impl Iterator<Item = (BatchId, FirstAppend)> {
        let seen = self.first_seen.range((from, LeaderEpoch::NONE)..);
        seen.take_while(|((base, _), _)| *base < self.committed_end.0)
            .filter(|((base, epoch), _)| self.origins.epoch_at(*base) == Some(*epoch))
            .map(|(id, seen)| (*id, *seen))
    }

    /// The last committed batch that begins below this offset, also if it is compacted or deleted.
    pub fn last_committed_below(&self, offset: Offset) -> Option<FirstAppend> {
        let mut seen = self.first_seen.range(..(offset.min(self.committed_end.0), LeaderEpoch::NONE));
        seen.rfind(|((base, epoch), _)| self.origins.epoch_at(*base) == Some(*epoch)).map(|(_, seen)| *seen)
    }

    /// Whether a node was neither in sync nor eligible before this epoch.
    pub fn is_outsider(&self, node: NodeId, epoch: LeaderEpoch) -> bool {
        self.electable.range(..epoch).next_back().is_some_and(|(_, electable)| !electable.contains(&node))
    }

    /// A copy of a compacted batch takes its place, and keeps its time.
    pub fn append(&mut self, id: BatchId, seen: FirstAppend) {
        self.unreported.remove(&id);
        let first = self.first_seen.entry(id).or_insert(seen);
        if id.0 < self.cleaned.0 {
            *first = FirstAppend { at: first.at, ..seen };
        }
    }

    pub fn clean(&mut self, end: Offset) {
        self.cleaned = self.cleaned.max(Offset0(end));
        self.batches.remove_below(&self.cleaned.0);
    }

    pub fn compact(&mut self, node: NodeId, end: Offset) {
        self.clean(end);
        self.compacted = self.compacted.max(Offset0(end));
        for election in &mut self.elections {
            election.compact(node, end);
        }
    }

    /// Records a state that the controller has committed. Returns whether the state is new.
    pub fn register(&mut self, state: CommittedState, eligible: &[NodeId]) -> bool {
        // A restarted quorum leader reports the past again.
        if self.states.last().is_some_and(|known| known.partition_epoch >= state.partition_epoch) {
            return false;
        }

        if !state.leader.is_none() && self.is_outsider(state.leader, state.leader_epoch) {
            self.unclean.insert(state.leader_epoch);
        }
        self.electable.insert(state.leader_epoch, [&state.isr[..], eligible].concat());
        self.states.push(state);
        true
    }

    /// The node that began to lead the highest epoch.
    pub fn leader(&self) -> Option<NodeId> {
        self.led.last_key_value().map(|(_, (node, _))| *node)
    }
}
