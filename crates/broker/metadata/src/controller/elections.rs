//! The leader and the ISR of partitions when brokers come and go (Kafka: `PartitionChangeBuilder`).
//!
//! A replica is *acceptable* if its broker is unfenced and not shutting down, and its directory is online. It is
//! *valid* if it is also in the target ISR. If eligible leader replicas are on (KIP-966) and the target ISR is empty,
//! an eligible replica is valid too. Unlike in Kafka, a replica with a corrupt log is valid only if no other one is.
//! So is a replica whose log is in doubt, and it leads only after a [comparison](super::log_comparison) of the logs.
//!
//! | | off | on |
//! |---|---|---|
//! | the ISR would become empty | its last member stays, even if it is fenced, and can be elected when it returns | it becomes empty |
//! | the ISR becomes smaller than `min.insync.replicas` | – | the replica that leaves it is eligible, because nothing is committed without it |
//! | a broker returns without the proof of a clean shutdown | it leaves every ISR, like every broker that returns | it is not eligible either |
//! | no replica is in sync or eligible | – | the last leader is elected when it returns, as an unclean leader |

use instrument::{Scale, inject};
use protocol::messages::partition_change_record::PartitionChangeRecord;
use protocol::{NodeId, TopicIdPartition};

use super::Work;
use super::assignment::Assignment;
use super::corrupt_replicas::CorruptReplicas;
use super::log_comparison::{Candidate, LogComparison};
use crate::configs;
use crate::directory::is_missing;
use crate::partition::{LeaderRecovery, PartitionRegistration, ids};
use crate::resource::ConfigResource;

/// The most leaders that one operation replaces for its own reasons.
const ELECTIONS_MAX: usize = 1_000;

/// The rules for a new leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Election {
    /// Keep the leader if it is valid, otherwise take the first valid replica.
    Online,
    /// Like `Online`, but if no replica is valid, any acceptable one. Committed records may be lost
    /// (`unclean.leader.election.enable`).
    Unclean,
    /// The first replica if it is valid, otherwise like `Online`.
    Preferred,
}

/// A change of one partition, which can still be modified. [`Work::change_of`] makes one that only elects a leader.
pub(super) struct PartitionChange<'a> {
    pub(super) id: TopicIdPartition,
    pub(super) partition: &'a PartitionRegistration,
    pub(super) assignment: Assignment,
    pub(super) target_isr: Vec<NodeId>,
    pub(super) target_recovery: LeaderRecovery,
    pub(super) election: Election,
    pub(super) acceptable: &'a dyn Fn(NodeId) -> bool,
    /// A replica that may have lost records, or [`NodeId::NONE`].
    pub(super) unclean: NodeId,
    /// The number of in-sync replicas that a record needs to be committed; `None` if eligible leader replicas are off.
    pub(super) min_isr: Option<usize>,
    /// The replicas that may take the place of a [missing](super::missing) one.
    pub(super) standbys: Vec<NodeId>,
    /// The replicas whose logs are corrupt and not repaired yet.
    pub(super) corrupt: Vec<NodeId>,
    /// `None` if no log is in doubt.
    pub(super) logs: Option<LogComparison<'a>>,
    /// See [`MetadataVersion::raises_epoch_when_isr_shrinks`](crate::MetadataVersion::raises_epoch_when_isr_shrinks).
    pub(super) shrinking_raises_epoch: bool,
}

impl PartitionChange<'_> {
    /// The eligible replicas that are not in the target ISR.
    pub(super) fn eligible(&self) -> Vec<NodeId> {
        if self.min_isr.is_none_or(|min_isr| self.target_isr.len() >= min_isr) {
            return Vec::new();
        }
        let complete = self.partition.elr.iter().chain(&self.partition.isr).copied();
        let stays = |id: NodeId| !self.target_isr.contains(&id) && id != self.unclean && self.assignment.has(id);
        complete.filter(|id| stays(*id)).collect()
    }

    /// The new leader, and whether committed records may be lost with it.
    fn elect(&self, eligible: &[NodeId]) -> (NodeId, bool) {
        // A replica that stays in the ISR of a leader has caught up since its start, whatever it has last reported.
        let is_in_sync = !self.partition.leader.is_none() && !self.target_isr.is_empty();
        let (Some(logs), false) = (self.logs, is_in_sync) else { return self.find_candidate(eligible, &|_| false) };
        let (node, is_unclean) = self.find_candidate(eligible, &|id| logs.is_in_doubt(id));
        if node.is_none() {
            return (node, is_unclean);
        }

        // Who allows an unclean election has chosen availability.
        let may_wait = self.election != Election::Unclean;
        let acceptable = |id: NodeId| self.assignment.has(id) && (self.acceptable)(id);
        let is_new = eligible != self.partition.elr || self.assignment != Assignment::of(self.partition);
        match logs.choose_leader(&Candidate { node, is_unclean, is_new }, &acceptable, may_wait) {
            Some(leader) if leader == node => (leader, is_unclean),
            Some(leader) => (leader, !eligible.contains(&leader)),
            None => (NodeId::NONE, false),
        }
    }

    /// Like [`Self::elect`], without comparing logs.
    fn find_candidate(&self, eligible: &[NodeId], is_in_doubt: &dyn Fn(NodeId) -> bool) -> (NodeId, bool) {
        let candidates = if self.target_isr.is_empty() { eligible } else { &self.target_isr };
        let is_available = |id: NodeId| candidates.contains(&id) && (self.acceptable)(id);
        let is_sound = |id: NodeId| !self.corrupt.contains(&id) && !is_in_doubt(id);
        let has_sound = candidates.iter().any(|id| is_sound(*id) && is_available(*id));
        let valid = |id: NodeId| is_available(id) && (is_sound(id) || !has_sound);
        let mut replicas = self.assignment.replicas.iter().map(|(id, _)| *id);

        // A clean election: the preferred replica if it is asked for, else the present leader, else any candidate.
        if self.election == Election::Preferred
            && let Some(preferred) = replicas.clone().next()
        {
            inject!(preferred_outside_isr, return (preferred, false));
            if valid(preferred) {
                return (preferred, false);
            }
        }
        if valid(self.partition.leader) {
            return (self.partition.leader, false);
        }
        inject!(unclean_before_isr if self.election == Election::Unclean, {
            if let Some(leader) = replicas.clone().find(|id| (self.acceptable)(*id)) {
                return (leader, !valid(leader));
            }
        });
        if let Some(leader) = replicas.clone().find(|id| valid(*id)) {
            return (leader, false);
        }

        // Each of the remaining choices may lose committed records.
        if self.min_isr.is_some()
            && candidates.is_empty()
            && let [last] = self.partition.last_known_elr[..]
            && self.assignment.has(last)
        {
            let mut can_lead = (self.acceptable)(last);
            inject!(fenced_last_leader_elected, can_lead = true);
            if can_lead {
                instrument::sometimes!("last_known_leader_elected");
                return (last, true);
            }
        }
        if self.waits_for_missing_replica(candidates)
            && let Some(standby) = replicas.clone().find(|id| self.standbys.contains(id) && (self.acceptable)(*id))
        {
            instrument::sometimes!("standby_elected");
            instrument::guards::acted("missing-log", &"");
            return (standby, true);
        }
        if self.election == Election::Unclean
            && let Some(leader) = replicas.find(|id| (self.acceptable)(*id))
        {
            instrument::sometimes!("unclean_leader_elected");
            return (leader, true);
        }
        (NodeId::NONE, false)
    }

    /// Whether the logs of all replicas that Kafka's rules could elect are missing.
    fn waits_for_missing_replica(&self, candidates: &[NodeId]) -> bool {
        let lists = [candidates, &self.partition.last_known_elr, &self.partition.isr];
        let Some(awaited) = lists.into_iter().find(|list| !list.is_empty()) else { return false };
        awaited
            .iter()
            .all(|node| self.assignment.replicas.iter().any(|(id, directory)| id == node && is_missing(*directory)))
    }

    /// The record, if anything changes. It names a leader, which raises the leader epoch, only if the leader changes or
    /// a replica leaves.
    pub(super) fn build(mut self) -> Option<PartitionChangeRecord> {
        if let Some(end) = self.assignment.ended(&self.target_isr) {
            (self.assignment, self.target_isr) = end;
        }
        let unchanged =
            PartitionChangeRecord { partition_id: self.id.partition, topic_id: self.id.topic_id, ..Default::default() };
        let mut record = unchanged.clone();
        let mut elr = self.eligible();
        let (leader, unclean) = self.elect(&elr);
        let Self { partition, assignment, target_isr: mut isr, target_recovery: mut recovery, min_isr, .. } = self;
        if leader != partition.leader {
            record.leader = leader.0;
            if leader.is_none() {
                instrument::sometimes!("partition_leaderless");
            } else if !partition.last_known_elr.is_empty() {
                record.last_known_elr = Some(Vec::new());
            }
            if unclean {
                isr = vec![leader];
                elr = Vec::new();
                recovery = LeaderRecovery::Recovering;
            } else if elr.contains(&leader) {
                instrument::sometimes!("eligible_leader_elected");
                isr = vec![leader];
                // If the leader alone is enough for a commit, the others will soon lack committed records.
                elr.retain(|id| *id != leader && min_isr.is_some_and(|min_isr| min_isr > 1));
            }
        }
        if leader.is_none() && min_isr.is_some() && partition.last_known_elr.is_empty() {
            let last_leader = if partition.leader.is_none() {
                // It lost its leader before eligible leader replicas were on, so only its ISR names the last one.
                if isr.is_empty() { partition.isr.first().copied() } else { None }
            } else {
                Some(partition.leader)
            };
            record.last_known_elr = last_leader.map(|last| vec![last.0]);
        }
        let before = Assignment::of(partition);
        if assignment != before {
            if leader == partition.leader && partition.replicas.iter().any(|id| !assignment.has(*id)) {
                record.leader = leader.0;
            }
            if assignment.replicas != before.replicas {
                let (replicas, directories) =
                    assignment.replicas.iter().map(|(id, directory)| (id.0, *directory)).unzip();
                record.replicas = Some(replicas).filter(|replicas| *replicas != ids(&partition.replicas));
                record.directories = Some(directories);
            }
            record.adding_replicas = (assignment.adding != before.adding).then(|| ids(&assignment.adding));
            record.removing_replicas = (assignment.removing != before.removing).then(|| ids(&assignment.removing));
        }

        // Without eligible leader replicas, the last member stays in the ISR, so that it can be elected again.
        let mut keeps_last_member = isr.is_empty() && min_isr.is_none();
        inject!(isr_becomes_empty, keeps_last_member = false);
        if keeps_last_member {
            instrument::sometimes!("last_isr_member_kept");
        } else if isr != partition.isr {
            record.isr = Some(ids(&isr));
            if self.shrinking_raises_epoch && partition.isr.iter().any(|id| !isr.contains(id)) {
                record.leader = leader.0;
            }
        }
        if elr != partition.elr {
            record.eligible_leader_replicas = Some(ids(&elr));
        }
        if recovery != partition.recovery {
            record.leader_recovery_state = recovery.code();
        }
        (record != unchanged).then_some(record)
    }
}

impl Work<'_> {
    /// A change that only elects a leader. The leader may be unclean if the topic allows it.
    pub(super) fn change_of<'a>(
        &'a self,
        id: TopicIdPartition,
        partition: &'a PartitionRegistration,
        acceptable: &'a dyn Fn(NodeId) -> bool,
    ) -> PartitionChange<'a> {
        let name = self.state.topics.get(&id.topic_id);
        let own = name.and_then(|name| self.state.configs.get(&ConfigResource::topic(name.clone())));
        let inherited = self.state.inherited(&self.config.topic_defaults);
        let value = |key| Some(configs::set(key, own.map(AsRef::as_ref), inherited)?.0.trim());
        let unclean = value("unclean.leader.election.enable").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let wanted: usize = value(configs::MIN_ISR).and_then(|value| value.parse().ok()).unwrap_or(1);
        PartitionChange {
            id,
            partition,
            assignment: Assignment::of(partition),
            target_isr: partition.isr.clone(),
            target_recovery: partition.recovery,
            election: if unclean { Election::Unclean } else { Election::Online },
            acceptable,
            unclean: NodeId::NONE,
            min_isr: self.state.has_elr().then(|| {
                let first = self.state.partitions.get(&TopicIdPartition { partition: 0, ..id });
                first.map_or(wanted, |first| wanted.min(first.replicas.len()))
            }),
            standbys: if wanted > 1 { self.state.standbys_of(id).to_vec() } else { Vec::new() },
            corrupt: self.active.corrupt.iter().filter(|(_, of)| of.0.contains(&id)).map(|(node, _)| *node).collect(),
            logs: Some(LogComparison { logs: &self.active.logs, state: self.state, now: self.now.mono, id, partition }),
            shrinking_raises_epoch: self.state.version().raises_epoch_when_isr_shrinks(),
        }
    }

    /// Removes a broker from every ISR. With `unclean` it also stops being eligible, because it may have lost records.
    pub(super) fn remove_from_isrs(&mut self, removed: NodeId, unclean: bool) {
        self.update_partitions(removed, unclean, |partition| {
            partition.isr.contains(&removed) || (unclean && partition.elr.contains(&removed))
        });
    }

    /// Takes the list of a broker's heartbeat, and elects other leaders for those of the replicas that lead.
    pub(super) fn take_corrupt_replicas(&mut self, node: NodeId, corrupt: CorruptReplicas) {
        if corrupt.0.is_empty() {
            self.active.corrupt.remove(&node);
            return;
        }
        self.active.corrupt.insert(node, corrupt.clone());

        for id in corrupt.0 {
            let Some(partition) = self.state.partitions.get(&id).filter(|it| it.leader == node) else { continue };
            let acceptable = |node| self.state.can_lead(node, partition);
            let change = PartitionChange { election: Election::Online, ..self.change_of(id, partition, &acceptable) };
            if self.active.batch.len() < ELECTIONS_MAX
                && let Some(record) = change.build()
            {
                instrument::sometimes!("corrupt_leader_replaced");
                self.push(record.into());
            }
        }
    }

    /// Elects leaders for the partitions whose comparison of logs has ended.
    pub(super) fn compare_logs(&mut self) {
        inject!(election_waits_for_timer, return);
        for id in self.active.logs.list_leaderless(self.state) {
            let partition = self.state.partitions.get(&id).expect("listed just now");
            let acceptable = |node| self.state.can_lead(node, partition);
            let change = PartitionChange { election: Election::Online, ..self.change_of(id, partition, &acceptable) };
            if let Some(record) = change.build().filter(|record| record.leader >= 0) {
                self.push(record.into());
            }
        }
    }

    /// Elects leaders for the partitions that have none.
    pub(super) fn elect_missing_leaders(&mut self) {
        self.update_partitions(NodeId::NONE, false, |partition| partition.leader.is_none());
    }

    /// Rewrites the partitions for which `concerned` is true, as if the broker `removed` were in no ISR and not
    /// acceptable. [`NodeId::NONE`] removes no broker.
    fn update_partitions(
        &mut self,
        removed: NodeId,
        unclean: bool,
        concerned: impl Fn(&PartitionRegistration) -> bool,
    ) {
        let picked: Vec<_> = self.state.partitions.iter().filter(|(_, it)| concerned(it)).map(|(id, _)| *id).collect();
        for id in picked {
            let partition = self.state.partitions.get(&id).expect("picked just now");
            let acceptable = |node: NodeId| node != removed && self.state.can_lead(node, partition);
            let mut change = self.change_of(id, partition, &acceptable);
            change.target_isr.retain(|member| *member != removed);
            change.unclean = if unclean { removed } else { NodeId::NONE };
            if let Some(record) = change.build() {
                self.push(record.into());
            }
        }
    }

    /// Makes the preferred replicas leaders again, for at most 1,000 partitions. Returns whether more are left.
    pub(super) fn elect_preferred_leaders(&mut self) -> bool {
        let astray = |it: &PartitionRegistration| it.leader != it.preferred_leader();
        let picked: Vec<_> = self.state.partitions.iter().filter(|(_, it)| astray(it)).map(|(id, _)| *id).collect();
        for id in picked {
            let partition = self.state.partitions.get(&id).expect("picked just now");
            let acceptable = |node| self.state.can_lead(node, partition);
            let change =
                PartitionChange { election: Election::Preferred, ..self.change_of(id, partition, &acceptable) };
            if let Some(record) = change.build() {
                if self.active.batch.len() == Scale::TurnItems.limit(ELECTIONS_MAX) {
                    return true;
                }
                self.push(record.into());
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses `1 123 - -`: the leader, the ISR, the eligible replicas and the last known leader, with a digit for each
    /// node, or `-`.
    fn state(text: &str) -> PartitionRegistration {
        let nodes = |text: &str| text.chars().filter_map(|c| c.to_digit(10)).map(|id| NodeId(id as i32)).collect();
        let parts: Vec<Vec<NodeId>> = text.split(' ').map(nodes).collect();
        let [leader, isr, elr, last_known_elr] = parts.try_into().expect("four parts");
        let mut state = PartitionRegistration::created(&protocol::messages::partition_record::PartitionRecord {
            replicas: vec![1, 2, 3],
            leader: leader.first().map_or(-1, |id| id.0),
            ..Default::default()
        });
        state.isr = isr;
        state.elr = elr;
        state.last_known_elr = last_known_elr;
        state
    }

    fn show(state: &PartitionRegistration) -> String {
        let nodes = |nodes: &[NodeId]| match nodes {
            [] => "-".to_owned(),
            nodes => nodes.iter().map(|id| id.0.to_string()).collect(),
        };
        let leader: Vec<_> = Some(state.leader).filter(|leader| !leader.is_none()).into_iter().collect();
        [&leader, &state.isr, &state.elr, &state.last_known_elr].map(|it| nodes(it)).join(" ")
    }

    enum What {
        /// A leader asks for this ISR.
        Alter(&'static [i32]),
        /// A broker is fenced, or stops, or returns after a clean shutdown.
        Fence(i32),
        /// A broker registers after an unclean shutdown.
        Unclean(i32),
        /// A leader is elected.
        Elect,
    }
    use What::*;

    /// The state after a change. The `active` brokers are those that could lead.
    fn after(before: &str, min_isr: Option<usize>, what: &What, active: &[i32], election: Election) -> String {
        let partition = state(before);
        let (gone, unclean) = match what {
            Fence(id) => (NodeId(*id), NodeId::NONE),
            Unclean(id) => (NodeId(*id), NodeId(*id)),
            Alter(_) | Elect => (NodeId::NONE, NodeId::NONE),
        };
        let target_isr = match what {
            Alter(isr) => isr.iter().copied().map(NodeId).collect(),
            _ => partition.isr.iter().copied().filter(|id| *id != gone).collect(),
        };
        let change = PartitionChange {
            id: TopicIdPartition { topic_id: protocol::Uuid::ZERO, partition: 0 },
            partition: &partition,
            assignment: Assignment::of(&partition),
            target_isr,
            target_recovery: partition.recovery,
            election,
            acceptable: &|id| active.contains(&id.0),
            unclean,
            min_isr,
            standbys: Vec::new(),
            corrupt: Vec::new(),
            logs: None,
            shrinking_raises_epoch: false,
        };
        let record = change.build();
        let next = record.as_ref().map_or_else(|| partition.clone(), |record| partition.changed(record));
        assert_eq!(record.is_some(), next != partition, "a record that changes nothing: {record:?}");
        show(&next)
    }

    #[test]
    fn eligible_replicas_come_from_small_isrs() {
        use Election::{Online, Preferred, Unclean as Any};
        for (before, min_isr, what, active, election, expected) in [
            ("1 123 - -", 2, Fence(1), &[2, 3][..], Online, "2 23 - -"),
            ("2 23 - -", 2, Fence(2), &[3], Online, "3 3 2 -"),
            ("3 3 2 -", 2, Fence(3), &[], Online, "- - 23 3"),
            ("3 3 2 -", 2, Fence(3), &[1], Any, "1 1 - -"),
            ("1 123 - -", 2, Alter(&[1]), &[1, 2, 3], Online, "1 1 23 -"),
            ("1 1 23 -", 2, Alter(&[1, 2]), &[1, 2, 3], Online, "1 12 - -"),
            ("1 123 - -", 3, Alter(&[1, 2]), &[1, 2, 3], Online, "1 12 3 -"),
            // Replicas in the ISR come first; the eligible ones count only if it is empty.
            ("3 3 12 -", 2, Elect, &[1, 2, 3], Preferred, "3 3 12 -"),
            ("3 3 12 -", 2, Fence(3), &[2], Online, "2 2 13 -"),
            ("- - 23 3", 2, Elect, &[1], Online, "- - 23 3"),
            ("- - 23 3", 2, Elect, &[1, 3], Any, "3 3 2 -"),
            ("- - 23 3", 1, Elect, &[2, 3], Online, "2 2 - -"),
            // Without the proof of a clean shutdown the replica is not eligible. The last leader is elected if there is
            // no other replica.
            ("3 3 2 -", 2, Unclean(2), &[3], Online, "3 3 - -"),
            ("- - 23 3", 2, Unclean(3), &[], Online, "- - 2 3"),
            ("- - 2 3", 2, Unclean(2), &[], Online, "- - - 3"),
            ("- - 2 3", 2, Elect, &[3], Online, "- - 2 3"),
            ("- - - 3", 2, Elect, &[1, 2], Online, "- - - 3"),
            ("- - - 3", 2, Elect, &[1, 3], Any, "3 3 - -"),
            ("- - - 3", 2, Elect, &[3], Preferred, "3 3 - -"),
            // With one replica the partition depends on its disk.
            ("1 1 - -", 1, Fence(1), &[], Online, "- - 1 1"),
            ("- - 1 1", 1, Elect, &[1], Online, "1 1 - -"),
            ("- - 1 1", 1, Unclean(1), &[], Online, "- - - 1"),
        ] {
            let found = after(before, Some(min_isr), &what, active, election);
            assert_eq!(found, expected, "{before}, min.insync.replicas {min_isr}, {active:?} active, {election:?}");
        }
    }

    #[test]
    fn the_last_isr_member_stays_without_eligible_replicas() {
        for (before, what, active, expected) in [
            ("1 123 - -", Fence(1), &[2, 3][..], "2 23 - -"),
            ("2 23 - -", Fence(2), &[3], "3 3 - -"),
            ("3 3 - -", Fence(3), &[], "- 3 - -"),
            ("- 3 - -", Fence(3), &[], "- 3 - -"),
            ("- 3 - -", Elect, &[1, 2], "- 3 - -"),
            ("- 3 - -", Elect, &[1, 2, 3], "3 3 - -"),
        ] {
            assert_eq!(after(before, None, &what, active, Election::Online), expected, "{before}, {active:?} active");
        }
    }
}
