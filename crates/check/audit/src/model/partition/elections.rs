//! Finds the elections that may lose committed records, and the offsets that each takes.
//!
//! There are two kinds. The leader was neither in sync nor eligible, and its topic allows unclean elections or a client
//! has asked for one. Or it had all that was committed and has lost some from its disk, which the budget must allow;
//! with eligible leader replicas a crash does that only if `min.insync.replicas` replicas have crashed since the newest
//! of these records was written. A duplicate broker lacks in the same way what its original has stored.

use std::ops::Range;

use history::hosts::original_of;
use history::topics::{name_of, named};
use history::{Keep, LossyElection};
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ErrorCode, LeaderEpoch, Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::event::Stamped;
use crate::known::Offset0;
use crate::model::Model;
use crate::model::partition::committed::{BatchId, CommittedLog, FirstAppend};
use crate::model::partition::data_loss::{Elected, Election, LostBatch};
use crate::model::partition::{Partition, PartitionId};
use crate::model::replica::Replica;
use crate::model::replica::stored::Harm;

/// The `election_type` of ElectLeaders that asks for unclean elections.
const UNCLEAN: i8 = 1;

impl Model {
    /// A client has asked for elections. Each request allows one unclean election in each of its partitions.
    pub fn asked_for_elections(&mut self, request: &ElectLeadersRequest) {
        if request.election_type != UNCLEAN {
            return;
        }
        for Partition { name, committed: known, .. } in self.partitions.iter_mut() {
            let TopicPartition { topic, partition } = named(name);
            let is_named = request
                .topic_partitions
                .as_ref()
                .is_none_or(|topics| topics.iter().any(|it| it.topic == topic && it.partitions.contains(&partition)));
            known.unclean_asked += u32::from(is_named);
        }
    }

    /// A request that is refused in a partition allows nothing there, unless the controller has read it twice and
    /// elected at the first time.
    pub fn elections_answered(&mut self, request: &ElectLeadersRequest, response: &ElectLeadersResponse) {
        // After these errors the controller may have elected, or may still get the request.
        const UNCERTAIN: [ErrorCode; 4] =
            [ErrorCode::None, ErrorCode::RequestTimedOut, ErrorCode::NotController, ErrorCode::UnknownServerError];
        let refuses = |code| !UNCERTAIN.contains(&ErrorCode::from_code(code));
        if request.election_type != UNCLEAN {
            return;
        }
        for Partition { name, committed: known, .. } in self.partitions.iter_mut() {
            let TopicPartition { topic, partition } = named(name);
            let of_topic = response.replica_election_results.iter().filter(|it| it.topic == topic);
            let result = of_topic.flat_map(|it| &it.partition_result).find(|it| it.partition_id == partition);
            let is_refused = match result {
                Some(result) => refuses(result.error_code),
                // The response to a request for all partitions leaves out those that need no election.
                None => {
                    request.topic_partitions.is_none() && (response.error_code == 0 || refuses(response.error_code))
                }
            };
            let has_elected = known.unclean.last() > known.led.keys().next_back();
            if is_refused && !has_elected {
                known.unclean_asked = known.unclean_asked.saturating_sub(1);
            }
        }
    }

    /// A node begins to lead with a log that ends at `end`. What it may lack no longer counts as committed.
    pub fn elect(
        &mut self,
        event: &Stamped,
        id: PartitionId,
        epoch: LeaderEpoch,
        end: Offset,
        high_watermark: Offset,
    ) -> Elected {
        let loss = self.take_lost(event, id, epoch, end, high_watermark);
        let log = &mut self.partitions[id].committed;
        let required_end = log.required_end_of(epoch);
        log.led.insert(epoch, (event.node, Offset::NONE));
        Elected { required_end, loss }
    }

    fn take_lost(
        &mut self,
        event: &Stamped,
        id: PartitionId,
        epoch: LeaderEpoch,
        end: Offset,
        high_watermark: Offset,
    ) -> Option<LossyElection> {
        let has_directory_ids = self.has_directory_ids(event.node);
        let Partition { name: partition, committed: known, replicas, .. } = &mut self.partitions[id];
        let replica = replicas.get(&event.node)?;
        let began = (replica.stored.last_epoch(), end);
        known.began.insert(epoch, began);
        let required_end = known.committed_end.max(known.acknowledged_end).0;
        let name = name_of(&partition.topic);

        // A topic that a client has created has the brokers' default, like that of the groups.
        let inherits = name != TRANSACTIONS_TOPIC && !self.setup.topics.iter().any(|topic| topic.name == name);
        let is_enabled = self.unclean_topics.contains(if inherits { OFFSETS_TOPIC } else { name });
        // Only an operator may elect a replica that has copied nothing since its broker could see that its log is gone.
        let is_missing = has_directory_ids
            && end == Offset::ZERO
            && replica.stored.lost.is_some_and(|lost| lost.harm == Harm::OtherDirectory);
        let is_allowed = is_enabled && !is_missing || known.unclean_asked > 0;
        // Without eligible leader replicas, the last member of the ISR stays in it although its log is missing.
        let is_loss_accepted =
            known.unclean_asked > 0 && replica.stored.lost.is_some_and(|lost| lost.harm == Harm::OtherDirectory);
        let is_unclean = is_allowed && known.is_unclean(event, epoch) || is_loss_accepted;
        if is_unclean && inherits && !name.starts_with("__") && known.unclean_asked == 0 && end < required_end {
            instrument::sometimes!("unclean_election_in_created_topic");
        }
        known.unclean_asked = known.unclean_asked.saturating_sub(is_unclean.into());

        let may_vanish = || {
            let newest = known.origins.epoch_at(required_end.plus(-1)).and_then(|epoch| {
                known.first_seen.range(..(required_end, LeaderEpoch::NONE)).rfind(|((_, of), _)| *of == epoch)
            });
            let since = newest.map_or(Time::ZERO, |(_, seen)| seen.at);
            let crashes = self.crashes.last.iter().filter(|(_, at_ns)| Time(*at_ns) >= since);
            let crashed = crashes.filter(|(node, _)| known.states.iter().any(|state| state.isr.contains(node)));
            self.setup.may_vanish(partition, crashed.count())
        };
        let has_lost = self.setup.keep == Keep::Nothing
            && replica.stored.differs_from.unwrap_or(end) < required_end
            && replica.stored.lost.is_some_and(|lost| {
                required_end <= lost.to && (lost.harm == Harm::Damage || lost.harm == Harm::Crash && may_vanish())
            });

        // The original of a duplicate broker may go on to lead, or to confirm records to the former leader. What is
        // committed in that way is lost with its disk.
        let mut others = replicas.values();
        let has_former_leader = known.led.range(..epoch).next_back().is_some_and(|(_, (node, _))| *node == event.node)
            || others.any(|other| other.current_role() == ReplicaRole::Leader && other.stored.leader_epoch < epoch);
        let may_lose = self.setup.keep == Keep::Nothing
            && original_of(&event.host).is_some()
            && required_end <= replica.stored.differs_from.unwrap_or(end)
            && has_former_leader;
        if !is_unclean && !has_lost && !may_lose {
            return None;
        }

        let from = known.shared_end(replica, required_end.min(end));
        let loss = LossyElection::new(epoch, from..required_end, event.at_ns, is_unclean);
        let mut election = Election::new(loss.clone(), began, from < known.compacted.0);
        election.lost.extend(known.committed_from(from).map(lost_batch));
        known.losses += 1;
        if known.led.keys().any(|later| *later > epoch) {
            known.elected_late(election);
            return None;
        }
        known.elections.push(election);
        known.forget_from(from);

        // It serves records again that an earlier election had lost.
        if (is_unclean || replica.stored.differs_from.is_some()) && from < high_watermark {
            instrument::sometimes!("lost_records_served_again");
            self.partitions[id].commit(event, epoch, from..high_watermark);
        }
        Some(loss)
    }
}

fn lost_batch((id, seen): (BatchId, FirstAppend)) -> (BatchId, LostBatch) {
    let producer = seen.producer.map(|batch| batch.id);
    (id, LostBatch { last: seen.last, written_at: seen.at, producer, is_marker: seen.marker_of().is_some() })
}

impl CommittedLog {
    /// A leader of this epoch commits these offsets. Returns up to where its successors have kept its log. Without its
    /// `replica` only the batches of its own epoch are known.
    pub fn surviving(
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
            for (&id, seen) in self.first_seen.range(ids.clone()).chain(self.superseded.range(ids)) {
                let is_held =
                    |it: &Replica| it.stored.batches(id.0, id.0.plus(1)).any(|(_, batch)| batch.epoch == id.1);
                if id.1 == epoch || replica.is_some_and(is_held) {
                    election.lost.extend([lost_batch((id, *seen))]);
                }
            }
            election.loss.add_late_commit(offsets.clone(), at.0);
            election.prolong(at);
            kept = kept.min(start);
        }
        self.losses += u64::from(kept < end);
        kept
    }

    /// Below which offset the leader of an epoch must have all that was committed. A node that was cut off may report
    /// late that it leads an epoch that is over. It need not have what later leaders committed.
    pub fn required_end_of(&self, epoch: LeaderEpoch) -> Offset {
        let mut required_end = self.committed_end.max(self.acknowledged_end).0;
        if self.led.iter().any(|(later, (_, end))| *later > epoch && *end > Offset::NONE) {
            let own = self.led.range(..=epoch).map(|(led, (_, end))| self.kept_of(*led, *end)).max();
            required_end = own.unwrap_or(Offset::ZERO).max(Offset::ZERO).min(required_end);
        }
        self.kept_of(epoch, required_end)
    }

    /// What later elections have left of the offsets below `end` that were committed by this epoch.
    fn kept_of(&self, epoch: LeaderEpoch, end: Offset) -> Offset {
        self.losses_after(epoch).fold(end, |end, election| end.min(election.offsets.start))
    }

    /// Whether the node of this event is the first to lead after an unclean election. It may miss epochs, and the
    /// controller may be stopped before it reports one.
    fn is_unclean(&self, event: &Stamped, epoch: LeaderEpoch) -> bool {
        let before = self.led.range(..epoch).next_back().map(|(before, _)| before);
        self.is_outsider(event.node, epoch) || self.unclean.range(..=epoch).next_back() > before
    }

    /// A node begins to lead an epoch that is over. Its clients see the offsets that it lacks go back, and whatever it
    /// commits is lost in a later election. What the later leaders had stays required.
    fn elected_late(&mut self, mut own: Election) {
        let LossyElection { leader_epoch, is_unclean, .. } = own.loss;
        let from = own.loss.offsets.start;
        let place = self.elections.partition_point(|it| it.loss.leader_epoch <= leader_epoch);
        for later in &mut self.elections[place..] {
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
        if let Some(next) = self.elections.get(place) {
            own.loss.clone_from(&next.loss);
            own.loss.leader_epoch = leader_epoch;
            own.loss.offsets.start = from;
            own.loss.is_unclean = is_unclean;
            self.elections.insert(place, own);
        }
    }

    /// Up to where a replica has the committed batches, at most to `end`.
    fn shared_end(&self, replica: &Replica, end: Offset) -> Offset {
        let mut batches = replica.stored.batches(Offset::ZERO, end);
        let shared = batches.rfind(|(base, batch)| self.origins.epoch_at(*base) == Some(batch.epoch));
        shared.map_or(replica.stored.known_from, |(_, batch)| batch.last.plus(1)).min(end)
    }

    fn forget_from(&mut self, from: Offset) {
        self.batches.split_off(&from);
        self.origins.cut(from);
        self.committed_end = self.committed_end.min(Offset0(from));
        self.acknowledged_end = self.acknowledged_end.min(Offset0(from));
    }
}
