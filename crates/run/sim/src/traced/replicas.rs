//! Follows the logs of partitions through the responses of their leaders. This is a pure state machine.

use collections::{SortedMap, SortedSet};
use history::{LossyElection, Rollback};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Str, TopicPartition, Uuid};
use runtime::Observation;

use super::partition_id::PartitionId;

/// A replica's log reaches at least to `end`.
pub(crate) struct Progress {
    pub node: NodeId,
    pub partition: TopicPartition,
    pub end: Offset,
}

#[derive(Default)]
pub(super) struct SeenPartition {
    pub topic: Str,
    leader: Option<(NodeId, LeaderEpoch)>,
    /// The replicas that could be elected cleanly: the ISR and the eligible leader replicas.
    candidates: Vec<NodeId>,
    /// The highest offset that a leader has called committed, since the last loss.
    committed: Option<Offset>,
    /// Up to where each replica is known to have the committed log.
    confirmed: SortedMap<NodeId, Offset>,
    /// When each replica was last known to have all committed records.
    complete_at: SortedMap<NodeId, Time>,
    /// For each lossy election: it has taken no record that was committed before this time.
    pub intact_until: Vec<Time>,
    /// The offset of each follower's last fetch.
    fetched: SortedMap<NodeId, Offset>,
    /// The replicas that may have lost records from their disks, and have not caught up since.
    damaged: SortedSet<NodeId>,
    /// The leader that the last lossy election has replaced. It may not know that yet.
    deposed: Option<NodeId>,
    pub lossy_elections: Vec<LossyElection>,
    /// Each log start offset, with the last time at which the start was still lower.
    pub starts: Vec<(u64, Offset)>,
    last_start_seen: Time,
    /// When it got a leader in a new epoch.
    pub new_epochs: Vec<u64>,
}

#[derive(Default)]
pub(super) struct Replicas {
    pub partitions: SortedMap<PartitionId, SeenPartition>,
    /// The present id of each name.
    pub ids: SortedMap<Str, Uuid>,
    /// The topics that allow unclean elections.
    pub unclean_topics: SortedSet<String>,
    /// Whether the fault budget lets faults take the last copy of a record.
    pub may_lose_from_disks: bool,
    pub progress: Vec<Progress>,
}

impl Replicas {
    /// Takes a committed change of a partition.
    pub fn observe(&mut self, what: &Observation, now: Time) {
        let Observation::PartitionCommitted { partition, topic_id, leader, leader_epoch, isr, elr, .. } = what else {
            return;
        };
        self.ids.insert(partition.topic.clone(), *topic_id);
        let seen = self.partitions.entry((*topic_id, partition.partition)).or_default();
        seen.topic = partition.topic.clone();

        if !leader.is_none() {
            if let Some((former, epoch)) = seen.leader
                && epoch < *leader_epoch
            {
                seen.new_epochs.push(now.0);
                let is_unclean = !seen.candidates.contains(leader) && self.unclean_topics.contains(&*seen.topic);
                if is_unclean || self.may_lose_from_disks && seen.damaged.contains(leader) {
                    let election = LossyElection::new(
                        *leader_epoch,
                        Offset::ZERO..seen.committed.unwrap_or(Offset::ZERO),
                        now.0,
                        is_unclean,
                    );
                    seen.elect_with_loss(*leader, former, election);
                }
            }
            seen.leader = Some((*leader, *leader_epoch));
        }
        seen.candidates = [&isr[..], elr].concat();
    }

    /// A node may have lost records that it had confirmed.
    pub fn damage_disk(&mut self, node: NodeId) {
        for seen in self.partitions.values_mut() {
            seen.confirmed.remove(&node);
            seen.complete_at.remove(&node);
            seen.fetched.remove(&node);
            seen.damaged.insert(node);
        }
    }

    /// A response of `node` has shown that the offsets below `end` are committed.
    pub fn commit(&mut self, id: PartitionId, node: NodeId, end: Offset, now: Time) {
        let Some(seen) = self.partitions.get_mut(&id) else { return };
        if seen.leader.is_some_and(|(leader, _)| leader == node) {
            seen.committed = seen.committed.max(Some(end));
            seen.complete_at.insert(node, now);
            if seen.confirmed.get(&node) < Some(&end) {
                seen.confirmed.insert(node, end);
                self.progress.push(Progress { node, partition: TopicPartition::new(seen.topic.clone(), id.1), end });
            }
        } else if seen.deposed == Some(node)
            && let Some(election) = seen.lossy_elections.last_mut()
            && end > election.offsets.end
        {
            election.add_late_commit(election.offsets.end..end, now.0);
        }
    }

    /// The leader has accepted a follower's fetch from this offset.
    pub fn confirm(&mut self, id: PartitionId, follower: NodeId, end: Offset, now: Time) {
        let Some(seen) = self.partitions.get_mut(&id) else { return };
        // The leader may respond after the follower has lost its power.
        if seen.fetched.get(&follower) != Some(&end) {
            return;
        }
        if Some(end) >= seen.committed {
            seen.damaged.remove(&follower);
            seen.complete_at.insert(follower, now);
        }
        if seen.deposed == Some(follower) {
            seen.deposed = None;
        }
        if seen.confirmed.insert(follower, end) != Some(end) {
            let partition = TopicPartition::new(seen.topic.clone(), id.1);
            self.progress.push(Progress { node: follower, partition, end });
        }
    }

    /// A follower fetches from this offset. Returns its truncation if it has fetched from a higher one before.
    pub fn fetch(&mut self, id: PartitionId, follower: NodeId, to: Offset) -> Option<Observation> {
        let seen = self.partitions.get_mut(&id)?;
        let (leader, leader_epoch) = seen.leader?;
        let from = seen.fetched.insert(follower, to)?;
        let partition = TopicPartition::new(seen.topic.clone(), id.1);
        (to < from && leader != follower).then_some(Observation::Truncated { partition, from, to, leader_epoch })
    }

    /// A response of `node` has shown where its log starts.
    pub fn note_start(&mut self, id: PartitionId, node: NodeId, start: Offset, now: Time) {
        let Some(seen) = self.partitions.get_mut(&id) else { return };
        if seen.leader.is_some_and(|(leader, _)| leader == node) {
            if seen.starts.last().map_or(Offset::ZERO, |(_, last)| *last) < start {
                seen.starts.push((seen.last_start_seen.0, start));
            }
            seen.last_start_seen = now;
        }
    }
}

impl SeenPartition {
    /// The lossy elections, as a group whose records are in this partition sees them.
    pub fn rollbacks(&self) -> impl Iterator<Item = Rollback> {
        self.lossy_elections.iter().zip(&self.intact_until).map(|(election, intact_until)| {
            let mut rollback = Rollback::new(election.at_ns, election.elected_ns(), election.elected_ns());
            rollback.written_ns = intact_until.0;
            rollback
        })
    }

    /// The new leader may lack all that it has not confirmed.
    fn elect_with_loss(&mut self, leader: NodeId, former: NodeId, mut election: LossyElection) {
        let kept = self.confirmed.get(&leader).copied().unwrap_or(Offset::ZERO).min(election.offsets.end);
        election.offsets.start = kept;
        self.lossy_elections.push(election);
        self.intact_until.push(self.complete_at.get(&leader).copied().unwrap_or(Time::ZERO));

        self.committed = Some(kept);
        for end in self.confirmed.values_mut() {
            *end = kept.min(*end);
        }
        self.damaged.remove(&leader);
        self.deposed = (former != leader).then_some(former);
    }
}

#[cfg(test)]
mod tests {
    use protocol::PartitionEpoch;

    use super::*;

    const ID: PartitionId = (Uuid::ZERO, 0);

    fn elect(replicas: &mut Replicas, epoch: i32, isr: &[i32]) {
        let committed = Observation::PartitionCommitted {
            partition: history::sample::orders(),
            topic_id: ID.0,
            leader: NodeId(isr[0]),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(0),
            isr: isr.iter().copied().map(NodeId).collect(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: Vec::new(),
            offset: Offset::ZERO,
        };
        replicas.observe(&committed, Time(epoch as u64));
    }

    /// Node 2 copies 5 records. Node 1 commits 9, is replaced by node 2, and commits 2 more.
    fn lost_offsets(allows_unclean: bool, isr_before: &[i32]) -> Option<std::ops::Range<Offset>> {
        let mut replicas = Replicas::default();
        replicas.unclean_topics.extend(allows_unclean.then(|| "orders".to_owned()));
        elect(&mut replicas, 0, &[1, 2]);
        replicas.fetch(ID, NodeId(2), Offset(5));
        replicas.confirm(ID, NodeId(2), Offset(5), Time(0));
        elect(&mut replicas, 0, isr_before);
        replicas.commit(ID, NodeId(1), Offset(9), Time(0));
        elect(&mut replicas, 1, &[2]);
        replicas.commit(ID, NodeId(1), Offset(11), Time(2));
        replicas.partitions[&ID].lossy_elections.first().map(|election| election.offsets.clone())
    }

    #[test]
    fn a_damaged_leader_may_lose_records_only_if_the_budget_allows_it() {
        for may_lose_from_disks in [false, true] {
            let mut replicas = Replicas { may_lose_from_disks, ..Replicas::default() };
            elect(&mut replicas, 0, &[1]);
            replicas.commit(ID, NodeId(1), Offset(9), Time(0));
            replicas.damage_disk(NodeId(1));
            elect(&mut replicas, 1, &[1]);
            assert_eq!(replicas.partitions[&ID].lossy_elections.len(), usize::from(may_lose_from_disks));
        }
    }

    #[test]
    fn a_fetch_from_before_a_power_loss_confirms_nothing() {
        let mut replicas = Replicas { may_lose_from_disks: true, ..Replicas::default() };
        elect(&mut replicas, 0, &[1, 2]);
        replicas.commit(ID, NodeId(1), Offset(9), Time(0));
        replicas.fetch(ID, NodeId(2), Offset(9));
        replicas.damage_disk(NodeId(2));
        replicas.confirm(ID, NodeId(2), Offset(9), Time(0));
        elect(&mut replicas, 1, &[2]);
        assert_eq!(replicas.partitions[&ID].lossy_elections[0].offsets, Offset::ZERO..Offset(9));
    }

    #[test]
    fn a_group_may_lose_only_what_was_written_after_the_new_leader_had_last_caught_up() {
        let mut replicas = Replicas { unclean_topics: ["orders".to_owned()].into(), ..Replicas::default() };
        elect(&mut replicas, 0, &[1]);
        replicas.fetch(ID, NodeId(2), Offset(5));
        replicas.confirm(ID, NodeId(2), Offset(5), Time(3));
        replicas.commit(ID, NodeId(1), Offset(9), Time(4));
        elect(&mut replicas, 7, &[2]);

        let [rollback] = Vec::from_iter(replicas.partitions[&ID].rollbacks())[..] else { panic!("one election") };
        assert_eq!([(1, 2), (3, 4), (8, 9)].map(|(from, until)| rollback.took(from, until)), [false, true, false]);
    }

    #[test]
    fn only_a_permitted_unclean_election_may_lose_what_its_leader_had_not_copied() {
        assert_eq!(lost_offsets(true, &[1]), Some(Offset(5)..Offset(11)));
        assert_eq!(lost_offsets(false, &[1]), None);
        assert_eq!(lost_offsets(true, &[1, 2]), None);
    }
}
