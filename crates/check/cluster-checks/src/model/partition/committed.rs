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

use crate::defaults::OffsetOrZero;
use crate::model::partition::data_loss::Election;
use crate::model::partition::origins::Origins;
use crate::model::replica::Replica;
use crate::model::replica::stored::{HeldBatch, OffsetContent};

/// Identifies a batch within a partition: its base offset, and the leader epoch in which it was written.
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
    /// The batch's producer id, if the batch is a transaction marker.
    pub(crate) fn marker_producer(&self) -> Option<i64> {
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

/// A committed batch, and what a replica holds at that offset instead.
pub struct CommittedMismatch {
    pub base: Offset,
    pub committed: HeldBatch,
    pub held: OffsetContent,
}

#[derive(Default)]
pub struct CommittedLog {
    /// Below this offset, some replica may have compacted or deleted batches, so the replicas' logs may differ.
    pub cleaned_below: OffsetOrZero,
    /// The highest offset up to which any replica has compacted its log.
    pub compacted_below: OffsetOrZero,
    /// The committed batches that no replica has compacted or deleted yet, by base offset.
    pub batches: SortedMap<Offset, HeldBatch>,
    /// Whether a replica has led with both corrupt batches and a corrupt leader epoch checkpoint. A batch's epoch is
    /// stored nowhere else, so the replica may have passed on intact records with another epoch.
    pub has_lost_epochs: bool,
    /// The leader epoch and the producer of each committed offset.
    pub origins: Origins,
    /// The leader's high watermark has passed all offsets below this one.
    pub committed_end: OffsetOrZero,
    /// All offsets below this one are below the high watermark, or were acknowledged with acks=all.
    pub acknowledged_end: OffsetOrZero,
    /// The highest high watermark that any leader ever had, regardless of later losses.
    pub readable_end: OffsetOrZero,
    /// All batches that were appended, committed or not.
    pub first_appends: SortedMap<BatchId, FirstAppend>,
    /// The batches that a leader has handed to its log, and whose append no replica has reported yet. If the fsync
    /// fails or the process ends first, no report comes, but recovery may find the batch and the next leader may commit
    /// it.
    pub unreported_appends: SortedMap<BatchId, FirstAppend>,
    /// The batches that a process appended after another process had taken over its node id.
    pub superseded_appends: SortedMap<BatchId, FirstAppend>,
    /// The leader of each epoch, and the highest high watermark that this leader reported.
    pub leaders: SortedMap<LeaderEpoch, (NodeId, Offset)>,
    /// The log with which the leader of each epoch began: the epoch of its last batch, and its end offset.
    pub leader_start_logs: SortedMap<LeaderEpoch, (LeaderEpoch, Offset)>,
    /// The elections that have, or may have, lost records, in order of their epochs.
    pub elections: Vec<Election>,
    /// Increases whenever batches may have been lost, so that caches can tell when they are out of date.
    pub loss_version: u64,
    /// The highest partition epoch that a leader has reported. It can be ahead of `states`, because a controller may be
    /// stopped between committing a state and reporting it.
    pub leader_known_partition_epoch: i32,
    /// All states that the controller has committed, in order.
    pub states: Vec<CommittedState>,
    /// The ISR and the eligible leader replicas (ELR) at the end of each leader epoch.
    electable: SortedMap<LeaderEpoch, Vec<NodeId>>,
    /// The leader epochs in which the controller elected a replica outside the ISR and the ELR.
    pub unclean_epochs: SortedSet<LeaderEpoch>,
    /// The number of ElectLeaders requests for an unclean election that were neither rejected nor carried out yet.
    pub requested_unclean_elections: u32,
}

impl CommittedLog {
    /// The elections after this epoch that have, or may have, lost records.
    pub(crate) fn losses_after(&self, epoch: LeaderEpoch) -> impl Iterator<Item = &LossyElection> {
        self.elections.iter().map(|election| &election.loss).filter(move |loss| loss.leader_epoch > epoch)
    }

    /// The first lossy election after `epoch` that lost offsets at or below `offset`. A replica that is still in
    /// `epoch` may then hold another record at `offset` than the committed one.
    pub(crate) fn election_that_replaced(&self, epoch: LeaderEpoch, offset: Offset) -> Option<&LossyElection> {
        self.losses_after(epoch).find(|election| election.offsets.start <= offset)
    }

    /// The elections that have lost records.
    pub fn data_losses(&self) -> impl Iterator<Item = &Election> {
        self.elections.iter().filter(|election| !election.loss.offsets.is_empty())
    }

    /// The first committed batch in these offsets that the replica lacks, or holds with different content.
    pub(crate) fn first_mismatch(
        &self,
        replica: &Replica,
        offsets: impl RangeBounds<Offset>,
    ) -> Option<CommittedMismatch> {
        self.batches.range(offsets).find_map(|(base, committed)| match replica.stored.content_at(*base) {
            OffsetContent::Batch(held) if self.is_copy_of(held, *committed) => None,
            OffsetContent::Unseen => None,
            held => Some(CommittedMismatch { base: *base, committed: *committed, held }),
        })
    }

    /// Whether a replica's batch is the `committed` one.
    pub(crate) fn is_copy_of(&self, held: HeldBatch, committed: HeldBatch) -> bool {
        held == committed || self.has_lost_epochs && HeldBatch { epoch: committed.epoch, ..held } == committed
    }

    /// The committed batches from this offset on, including those that were compacted or deleted.
    pub fn committed_from(&self, from: Offset) -> impl Iterator<Item = (BatchId, FirstAppend)> {
        let appends = self.first_appends.range((from, LeaderEpoch::NONE)..);
        appends
            .take_while(|((base, _), _)| *base < self.committed_end.0)
            .filter(|((base, epoch), _)| self.origins.epoch_at(*base) == Some(*epoch))
            .map(|(id, append)| (*id, *append))
    }

    /// The last committed batch that begins below this offset, even if it was compacted or deleted.
    pub(crate) fn last_committed_below(&self, offset: Offset) -> Option<FirstAppend> {
        let mut appends = self.first_appends.range(..(offset.min(self.committed_end.0), LeaderEpoch::NONE));
        appends.rfind(|((base, epoch), _)| self.origins.epoch_at(*base) == Some(*epoch)).map(|(_, append)| *append)
    }

    /// Whether a node was neither in the ISR nor in the ELR just before this leader epoch.
    pub(crate) fn was_outside_isr_and_elr(&self, node: NodeId, epoch: LeaderEpoch) -> bool {
        self.electable.range(..epoch).next_back().is_some_and(|(_, electable)| !electable.contains(&node))
    }

    /// Records an append, unless the batch is known already. In the cleaned range, a follower's copy may be the
    /// compacted batch; that copy replaces the known batch but keeps its time.
    pub fn record_append(&mut self, id: BatchId, append: FirstAppend) {
        self.unreported_appends.remove(&id);
        let first = self.first_appends.entry(id).or_insert(append);
        if id.0 < self.cleaned_below.0 {
            *first = FirstAppend { at: first.at, ..append };
        }
    }

    /// Records that a replica may have compacted or deleted the batches below `end`.
    pub(crate) fn record_removal_below(&mut self, end: Offset) {
        self.cleaned_below = self.cleaned_below.max(OffsetOrZero(end));
        self.batches.remove_below(&self.cleaned_below.0);
    }

    pub(crate) fn record_compaction(&mut self, node: NodeId, end: Offset) {
        self.record_removal_below(end);
        self.compacted_below = self.compacted_below.max(OffsetOrZero(end));
        for election in &mut self.elections {
            election.record_compaction(node, end);
        }
    }

    /// Records a state that the controller has committed. Returns whether the state is new.
    pub(crate) fn record_state(&mut self, state: CommittedState, eligible: &[NodeId]) -> bool {
        // A restarted quorum leader reports old states again.
        if self.states.last().is_some_and(|known| known.partition_epoch >= state.partition_epoch) {
            return false;
        }

        if !state.leader.is_none() && self.was_outside_isr_and_elr(state.leader, state.leader_epoch) {
            self.unclean_epochs.insert(state.leader_epoch);
        }
        self.electable.insert(state.leader_epoch, [&state.isr[..], eligible].concat());
        self.states.push(state);
        true
    }

    /// The node that became the leader in the highest leader epoch.
    pub fn leader(&self) -> Option<NodeId> {
        self.leaders.last_key_value().map(|(_, (node, _))| *node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_may_have_another_epoch_only_if_a_leader_has_lost_its_epochs() {
        let committed = HeldBatch { last: Offset(23), epoch: LeaderEpoch(1), crc: 7, producer: None };
        let with_other_epoch = HeldBatch { epoch: LeaderEpoch(3), ..committed };
        let mut log = CommittedLog::default();
        assert!(!log.is_copy_of(with_other_epoch, committed));

        log.has_lost_epochs = true;

        assert!(log.is_copy_of(with_other_epoch, committed));
        assert!(!log.is_copy_of(HeldBatch { crc: 8, ..with_other_epoch }, committed));
    }
}
