//! Decides which elections may lose committed records, and which offsets each of them loses.
//!
//! An election may lose records in three cases:
//!
//! 1. It is unclean: the new leader was neither in the ISR nor in the ELR. The topic must allow unclean elections, or a
//!    client must have requested one.
//! 2. The new leader had all committed records, but has lost some from its disk, or it was preferred to such a replica.
//!    The fault budget must allow that, and no other disk may have the records, unless the controller has waited for
//!    that disk in vain. With eligible leader replicas, `min.insync.replicas` disks must have had the records.
//! 3. The new leader is a duplicate broker, which lacks what its original has stored since the disk was copied.

use std::ops::Range;

use history::hosts::original_of;
use history::topics::{name_of, named};
use history::{Keep, LossyElection};
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::defaults::OffsetOrZero;
use crate::event::Stamped;
use crate::model::Model;
use crate::model::partition::committed::{BatchId, CommittedLog, FirstAppend};
use crate::model::partition::data_loss::{Elected, Election, LostBatch};
use crate::model::partition::{Partition, PartitionId};
use crate::model::replica::Replica;
use crate::model::replica::stored::LossCause;

/// The `election_type` of an ElectLeaders request for unclean elections.
const UNCLEAN_ELECTION: i8 = 1;

impl Model {
    /// Records an ElectLeaders request. It permits one unclean election in each partition that it names.
    pub(crate) fn record_election_request(&mut self, request: &ElectLeadersRequest) {
        if request.election_type != UNCLEAN_ELECTION {
            return;
        }
        for Partition { name, committed: log, .. } in self.partitions.iter_mut() {
            let TopicPartition { topic, partition } = named(name);
            let is_named = request
                .topic_partitions
                .as_ref()
                .is_none_or(|topics| topics.iter().any(|it| it.topic == topic && it.partitions.contains(&partition)));
            log.requested_unclean_elections += u32::from(is_named);
        }
    }

    /// Withdraws the permission in each partition for which the response rejects the request. The permission stays if
    /// the controller has just elected uncleanly, because it may have read the request twice and accepted the first
    /// copy.
    pub(crate) fn record_election_response(&mut self, request: &ElectLeadersRequest, response: &ElectLeadersResponse) {
        // After these errors the controller may have elected, or may still get the request.
        const UNCERTAIN: [ErrorCode; 4] =
            [ErrorCode::None, ErrorCode::RequestTimedOut, ErrorCode::NotController, ErrorCode::UnknownServerError];
        let is_rejection = |code| !UNCERTAIN.contains(&ErrorCode::from_code(code));
        if request.election_type != UNCLEAN_ELECTION {
            return;
        }

        for Partition { name, committed: log, .. } in self.partitions.iter_mut() {
            let TopicPartition { topic, partition } = named(name);
            let of_topic = response.replica_election_results.iter().filter(|it| it.topic == topic);
            let result = of_topic.flat_map(|it| &it.partition_result).find(|it| it.partition_id == partition);
            let is_rejected = match result {
                Some(result) => is_rejection(result.error_code),
                // The response to a request for all partitions leaves out those that need no election.
                None => {
                    request.topic_partitions.is_none()
                        && (response.error_code == 0 || is_rejection(response.error_code))
                }
            };
            let has_elected = log.unclean_epochs.last() > log.leaders.keys().next_back();
            if is_rejected && !has_elected {
                log.requested_unclean_elections = log.requested_unclean_elections.saturating_sub(1);
            }
        }
    }

    /// Records that a node becomes the leader with a log that ends at `end`. Whatever the election is permitted to lose
    /// no longer counts as committed.
    pub fn record_election(
        &mut self,
        event: &Stamped,
        id: PartitionId,
        epoch: LeaderEpoch,
        end: Offset,
        high_watermark: Offset,
    ) -> Elected {
        let loss = self.apply_permitted_loss(event, id, epoch, end, high_watermark);
        let log = &mut self.partitions[id].committed;
        let required_end = log.required_end_of(epoch);
        log.leaders.insert(epoch, (event.node, Offset::NONE));
        Elected { required_end, loss }
    }

    /// Whether another replica's disk has more of the committed records than the new leader, whose log ends at `end`.
    fn has_better_copy(&self, event: &Stamped, id: PartitionId, end: Offset) -> bool {
        let Partition { committed: log, replicas, .. } = &self.partitions[id];
        let required_end = log.committed_end.max(log.acknowledged_end).0;
        let Some(state) = log.states.last() else { return false };
        if required_end <= end {
            return false;
        }

        let others = state.replicas.iter().filter(|node| **node != event.node).filter_map(|node| replicas.get(node));
        others
            .filter(|other| other.stored.is_intact())
            .any(|other| log.common_prefix_end(other, required_end.min(other.stored.end)) > end)
    }

    /// Whether the partition stayed without a leader for the session timeout although a replica could have led. The
    /// controller measures that time, and its decisions are reported later, so half of it is enough here.
    fn has_controller_waited(&self, event: &Stamped, id: PartitionId, epoch: LeaderEpoch) -> bool {
        let log = &self.partitions[id].committed;
        let Some(limits) = self.limits.get(&event.node) else { return true };
        let last_served = log.leaders.range(..epoch).next_back().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch);
        let since_then = &log.states[log.states.partition_point(|state| state.leader_epoch < last_served)..];
        let Some(first_leaderless) = since_then.iter().position(|state| state.leader.is_none()) else { return false };

        // The wait begins with the return of the replica that Kafka would elect.
        let last_members = since_then[..first_leaderless].last().map_or(&[][..], |state| &state.isr);
        let returns = last_members.iter().chain([&event.node]).filter_map(|node| self.unfenced_at(*node));
        let began_at = returns.min().unwrap_or(Time::ZERO).max(since_then[first_leaderless].at);
        event.at() >= began_at + limits.broker_session_timeout / 2
    }

    /// Removes from the committed log what the new leader lacks, if the election is permitted to lose data.
    fn apply_permitted_loss(
        &mut self,
        event: &Stamped,
        id: PartitionId,
        epoch: LeaderEpoch,
        end: Offset,
        high_watermark: Offset,
    ) -> Option<LossyElection> {
        let has_directory_ids = self.has_directory_ids(event.node);
        // Only Wavetank's controller compares logs, and only its scenario says whether it has eligible leader replicas.
        let is_outside = self.is_outside;
        let is_avoidable =
            !is_outside && self.has_better_copy(event, id, end) && !self.has_controller_waited(event, id, epoch);
        let Partition { name: partition, committed: log, replicas, .. } = &mut self.partitions[id];
        let replica = replicas.get(&event.node)?;
        let began = (replica.stored.last_epoch(), end);
        log.leader_start_logs.insert(epoch, began);
        log.has_lost_epochs |= replica.damage.has_misread_epochs() && replica.damage.has_misread_batches();
        let required_end = log.committed_end.max(log.acknowledged_end).0;
        let name = name_of(&partition.topic);
        let lost_end = replica.stored.lost_end;
        let intact_end = replica.stored.differs_from.unwrap_or(end);
        let budget_allows_loss = self.setup.keep == Keep::Nothing;

        // Case 1: an unclean election. A topic that a client has created uses the brokers' default setting, as the
        // offsets topic does.
        let uses_default = name != TRANSACTIONS_TOPIC && !self.setup.topics.iter().any(|topic| topic.name == name);
        let is_enabled = self.unclean_topics.contains(if uses_default { OFFSETS_TOPIC } else { name });
        let is_requested = log.requested_unclean_elections > 0;
        let has_lost_directory = lost_end.is_some_and(|lost| lost.cause == LossCause::OtherDirectory);
        // If a broker can tell that its log is gone, and has fetched nothing since, only an operator may elect it.
        let is_log_missing = has_directory_ids && end == Offset::ZERO && has_lost_directory;
        let is_allowed = is_enabled && !is_log_missing || is_requested;
        // Without eligible leader replicas, the last member of the ISR stays in the ISR although its log is missing.
        let is_loss_accepted = is_requested && has_lost_directory;
        let is_unclean = is_allowed && log.is_unclean(event, epoch) || is_loss_accepted;
        if is_unclean && uses_default && !name.starts_with("__") && !is_requested && end < required_end {
            instrument::sometimes!("unclean_election_in_created_topic");
        }
        log.requested_unclean_elections = log.requested_unclean_elections.saturating_sub(is_unclean.into());

        // Case 2: the leader has lost the records from its disk. A copy is gone if its disk has lost it, or if its
        // replica can no longer be elected.
        let are_enough_copies_gone = || {
            let is_gone = |(node, other): &(&NodeId, &Replica)| {
                let is_passed_over = required_end <= other.stored.end && log.was_outside_isr_and_elr(**node, epoch);
                other.stored.has_lost_up_to(required_end) || is_passed_over
            };
            is_outside || self.setup.may_vanish(partition, replicas.iter().filter(is_gone).count())
        };
        let explains_loss = |cause| cause == LossCause::Damage || cause == LossCause::Crash && are_enough_copies_gone();
        let has_lost_required_records = |replica: &Replica| {
            replica.stored.lost_end.is_some_and(|lost| required_end <= lost.former_end && explains_loss(lost.cause))
        };
        // After a comparison of logs, the leader may never have had the records that another log has lost. That log
        // must be no longer, so that its election would have lost them too.
        let replaces_shorter_log = || {
            let mut shorter = replicas.values().filter(|other| other.stored.end <= end);
            shorter.any(has_lost_required_records)
        };
        let has_lost_from_disk = budget_allows_loss
            && intact_end < required_end
            && (!is_avoidable || is_enabled || is_requested)
            && (has_lost_required_records(replica) || replaces_shorter_log());

        // Case 3: a duplicate broker that lacks nothing yet. Its original may continue to lead, or to acknowledge
        // records to the former leader. Records that are committed in that way are lost with the original's disk.
        let mut others = replicas.values();
        let has_former_leader =
            log.leaders.range(..epoch).next_back().is_some_and(|(_, (node, _))| *node == event.node)
                || others.any(|other| other.current_role() == ReplicaRole::Leader && other.stored.leader_epoch < epoch);
        let is_duplicate_broker = original_of(&event.host).is_some();
        let may_lose_later =
            budget_allows_loss && is_duplicate_broker && required_end <= intact_end && has_former_leader;
        if !is_unclean && !has_lost_from_disk && !may_lose_later {
            return None;
        }

        let from = log.common_prefix_end(replica, required_end.min(end));
        let loss = LossyElection::new(epoch, from..required_end, event.at_ns, is_unclean);
        let mut election = Election::new(loss.clone(), began, from < log.compacted_below.0);
        election.lost_batches.extend(log.committed_from(from).map(lost_batch));
        log.loss_version += 1;
        if log.leaders.keys().any(|later| *later > epoch) {
            log.insert_late_election(election);
            return None;
        }
        log.elections.push(election);
        log.truncate(from);

        // The new leader may serve records again that an earlier election had lost.
        if (is_unclean || replica.stored.differs_from.is_some()) && from < high_watermark {
            instrument::sometimes!("lost_records_served_again");
            self.partitions[id].commit(event, epoch, from..high_watermark);
        }
        Some(loss)
    }
}

fn lost_batch((id, append): (BatchId, FirstAppend)) -> (BatchId, LostBatch) {
    let producer = append.producer.map(|batch| batch.id);
    (
        id,
        LostBatch { last: append.last, written_at: append.at, producer, is_marker: append.marker_producer().is_some() },
    )
}

impl CommittedLog {
    /// Handles a commit of `offsets` by the leader of `epoch`, which may be a former leader. If later elections have
    /// already lost these offsets, adds the batches to those losses. Returns the end of the offsets that survive.
    ///
    /// Without the leader's `replica`, only the batches of its own epoch are known.
    pub(crate) fn apply_later_elections(
        &mut self,
        replica: Option<&Replica>,
        epoch: LeaderEpoch,
        offsets: Range<Offset>,
        at: Time,
    ) -> Offset {
        let end = offsets.end;
        let mut kept = end;
        for election in &mut self.elections {
            let start = election.loss.offsets.start;
            if election.loss.leader_epoch <= epoch || end <= start {
                continue;
            }

            let ids = (offsets.start.clamp(start, end), LeaderEpoch::NONE)..(end, LeaderEpoch::NONE);
            for (&id, append) in self.first_appends.range(ids.clone()).chain(self.superseded_appends.range(ids)) {
                let is_held =
                    |it: &Replica| it.stored.batches(id.0, id.0.plus(1)).any(|(_, batch)| batch.epoch == id.1);
                if id.1 == epoch || replica.is_some_and(is_held) {
                    election.lost_batches.extend([lost_batch((id, *append))]);
                }
            }

            election.loss.add_late_commit(offsets.clone(), at.0);
            election.extend_until(at);
            kept = kept.min(start);
        }
        self.loss_version += u64::from(kept < end);
        kept
    }

    /// The offset below which the leader of `epoch` must have all committed records. A node that was disconnected may
    /// report late that it leads an epoch that is already over. That node need not have what later leaders committed.
    pub(crate) fn required_end_of(&self, epoch: LeaderEpoch) -> Offset {
        let mut required_end = self.committed_end.max(self.acknowledged_end).0;
        if self.leaders.iter().any(|(later, (_, end))| *later > epoch && *end > Offset::NONE) {
            let own = self.leaders.range(..=epoch).map(|(led, (_, end))| self.end_after_losses(*led, *end)).max();
            required_end = own.unwrap_or(Offset::ZERO).max(Offset::ZERO).min(required_end);
        }
        self.end_after_losses(epoch, required_end)
    }

    /// Lowers `end`, an offset that was committed by `epoch`, to the first offset that a later election has lost.
    fn end_after_losses(&self, epoch: LeaderEpoch, end: Offset) -> Offset {
        self.losses_after(epoch).fold(end, |end, election| end.min(election.offsets.start))
    }

    /// Whether the node of this event is the first to act as the leader after an unclean election. The election may
    /// have been in an earlier epoch that the node skipped, and the controller may have been stopped before reporting
    /// it.
    fn is_unclean(&self, event: &Stamped, epoch: LeaderEpoch) -> bool {
        let before = self.leaders.range(..epoch).next_back().map(|(before, _)| before);
        self.was_outside_isr_and_elr(event.node, epoch) || self.unclean_epochs.range(..=epoch).next_back() > before
    }

    /// Records the election of a node that becomes the leader of an epoch that is already over. Its clients see the
    /// offsets that it lacks disappear, and the later elections lose whatever it commits. What the later leaders had
    /// remains required.
    fn insert_late_election(&mut self, mut late: Election) {
        let LossyElection { leader_epoch, is_unclean, .. } = late.loss;
        let from = late.loss.offsets.start;
        let index = self.elections.partition_point(|it| it.loss.leader_epoch <= leader_epoch);
        for later in &mut self.elections[index..] {
            later.closed_at = None;
            later.served_until = Time::NEVER;
            let later = &mut later.loss;
            if from < later.offsets.start {
                match later.commits.first_mut() {
                    Some((lacked, _)) => lacked.start = lacked.start.max(later.offsets.start),
                    None => later.commits.push((later.offsets.clone(), later.at_ns)),
                }
                later.offsets.start = from;
            }
        }

        if let Some(next) = self.elections.get(index) {
            late.loss.clone_from(&next.loss);
            late.loss.leader_epoch = leader_epoch;
            late.loss.offsets.start = from;
            late.loss.is_unclean = is_unclean;
            self.elections.insert(index, late);
        }
    }

    /// The offset up to which a replica's log agrees with the committed log, at most `end`.
    fn common_prefix_end(&self, replica: &Replica, end: Offset) -> Offset {
        let mut batches = replica.stored.batches(Offset::ZERO, end);
        let shared = batches.rfind(|(base, batch)| {
            self.origins.epoch_at(*base) == Some(batch.epoch)
                || self.batches.get(base).is_some_and(|committed| self.is_copy_of(*batch, *committed))
        });
        shared.map_or(replica.stored.producers_known_from, |(_, batch)| batch.last.plus(1)).min(end)
    }

    /// Removes the offsets from `from` on from the committed log.
    fn truncate(&mut self, from: Offset) {
        self.batches.split_off(&from);
        self.origins.truncate(from);
        self.committed_end = self.committed_end.min(OffsetOrZero(from));
        self.acknowledged_end = self.acknowledged_end.min(OffsetOrZero(from));
    }
}
