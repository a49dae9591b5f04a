//! Decides what the fault budget allows: whether a fault may fire now, and whether a disk may be replaced.

use std::collections::BTreeSet;
use std::fmt;

use history::Keep;
use history::hosts::host_of;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::observation::QuorumRole;

use crate::budget::impact::{Harm, Impact};
use crate::budget::state::{Budget, BudgetPartition, Voter};

/// Why a fault may not fire now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BudgetRefusal {
    /// As many faults as allowed are active.
    Concurrent { active: usize },
    /// Only damaged replicas would be left to lead a partition.
    Partition {
        /// The first such partition.
        partition: TopicPartition,
        /// Members of its ISR whose data would be damaged.
        damaged: Vec<NodeId>,
    },
    /// The quorum could forget committed records.
    Quorum { why: &'static str },
    /// Too few members of an ISR would be reachable.
    Unavailable {
        /// The first such partition.
        partition: TopicPartition,
        /// The members that would be left.
        left: Vec<NodeId>,
    },
    /// A partition's leader would serve no client but keep its leadership.
    Mute {
        /// The first such partition.
        partition: TopicPartition,
        leader: NodeId,
    },
    /// No majority of the controllers would be reachable.
    NoMajority,
}

impl BudgetRefusal {
    /// The reason in reports: `concurrent` or `budget`.
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Concurrent { .. } => "concurrent",
            _ => "budget",
        }
    }
}

impl fmt::Display for BudgetRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = |nodes: &[NodeId]| nodes.iter().map(|node| host_of(*node)).collect::<Vec<_>>().join(", ");
        match self {
            Self::Concurrent { active } => write!(f, "{active} faults are going on"),
            Self::Partition { partition, damaged } => {
                write!(f, "{partition} would have no sound and steady in-sync replica besides {}", names(damaged))
            }
            Self::Quorum { why } => write!(f, "the quorum: {why}"),
            Self::Unavailable { partition, left } if left.is_empty() => {
                write!(f, "{partition} would have no in-sync replica that can be reached")
            }
            Self::Unavailable { partition, left } => write!(f, "{partition} would be left to {}", names(left)),
            Self::Mute { partition, leader } => {
                write!(
                    f,
                    "{partition} would be led by {}, which serves no client and is not replaced",
                    host_of(*leader)
                )
            }
            Self::NoMajority => f.write_str("no controller majority could be reached"),
        }
    }
}

impl Budget {
    /// Whether a fault may fire now.
    pub fn ask(&mut self, now_ns: u64, impact: &Impact) -> Result<(), BudgetRefusal> {
        let now = Time(now_ns);
        self.settle(now);
        // A quorum that forgets breaks rules that hold for every budget, and then nothing could be predicted.
        self.check_quorum(impact)?;
        if self.controller.is_some_and(|(_, leader)| impact.harm.contains(&(leader, Harm::Wiped))) {
            return Err(BudgetRefusal::Quorum {
                why: "its leader might be back, knowing nothing, before it is missed",
            });
        }
        // A cleaned segment that loses its bytes looks like one with nothing to keep, so its replica would stay in
        // fsync.
        for (id, _) in impact.harm.iter().filter(|(_, harm)| matches!(harm, Harm::Unsynced | Harm::DropsPages)) {
            if let Some(node) = self.nodes.get(id).filter(|node| !node.lies.is_empty())
                && let Some(partition) = node.compacted.clone()
            {
                return Err(BudgetRefusal::Partition { partition, damaged: vec![*id] });
            }
        }
        if self.keep == Keep::Nothing {
            return Ok(());
        }
        for (name, partition) in &self.partitions {
            if partition.is_blacked_out || !self.survives_blackout(now, partition, impact) {
                self.check_partition(now, name, partition, impact)?;
            }
            self.check_successors(name, partition, impact)?;
        }
        if self.keep == Keep::Service {
            let reached = |id: &NodeId| !impact.away.contains(id) && self.nodes[id].reachable();
            if !self.has_majority(|id| reached(&id) && !self.forgetful.contains_key(&id)) {
                return Err(BudgetRefusal::NoMajority);
            }
            for (name, partition) in &self.partitions {
                // The leader keeps its session, so no other replica takes over.
                if let Some(leader) = partition.leader.filter(|leader| impact.grey.contains(leader)) {
                    return Err(BudgetRefusal::Mute { partition: name.clone(), leader });
                }
                let sound = |id: &&NodeId| {
                    reached(id)
                        && partition.stays(**id)
                        && !partition.damaged.contains_key(id)
                        && !impact.harms_data().any(|harmed| harmed == **id)
                };
                let left: Vec<NodeId> = partition.isr.iter().filter(sound).copied().collect();
                if left.len() < partition.min_isr {
                    return Err(BudgetRefusal::Unavailable { partition: name.clone(), left });
                }
            }
        }
        Ok(())
    }

    pub(super) fn check_partition(
        &self,
        now: Time,
        name: &TopicPartition,
        partition: &BudgetPartition,
        impact: &Impact,
    ) -> Result<(), BudgetRefusal> {
        if partition.is_blacked_out {
            let damaged = partition.damaged.keys().copied().collect();
            return Err(BudgetRefusal::Partition { partition: name.clone(), damaged });
        }

        let harmed: BTreeSet<NodeId> = impact.harms_data().collect();
        let is_damaged = |id: &NodeId| partition.damaged.contains_key(id) || harmed.contains(id);
        let shows = |id: &NodeId| {
            partition.damaged.get(id).is_none_or(|damage| damage.shows)
                && (!harmed.contains(id) || self.shows(*id, impact))
        };
        let candidates = partition.candidates();
        let members = || candidates.iter();
        // A replica that is only eligible is not elected if it is known to have crashed.
        let only_eligible = |id: &NodeId| {
            partition.elr.contains(id) && !partition.last_known.contains(id) && !partition.joining.contains(id)
        };
        // But if the last sound replica crashes too, it is no longer eligible either, and may return too late for the
        // comparison of logs.
        // A replica that is about to join does not count: the controller may refuse it.
        let is_member = |id: &NodeId| partition.isr.contains(id) || partition.elr.contains(id);
        let remains = |id: &NodeId| is_member(id) && !is_damaged(id) && !impact.may_end(*id) && self.nodes[id].lives();
        let last = self.has_elr && !members().any(remains);
        let damaged: Vec<NodeId> =
            members().filter(|id| is_damaged(id) && (last || !(only_eligible(id) && shows(id)))).copied().collect();
        if damaged.is_empty() {
            return Ok(());
        }
        let disturbs = |id: &NodeId| impact.away.contains(id) || impact.disturbed.contains(id);
        // A leader that does not serve its followers removes them from the ISR, even if they are well.
        let settling = |until: Time| until + self.settle_time > now;
        let grey = partition.leader.filter(|leader| {
            impact.grey.contains(leader)
                || self
                    .nodes
                    .get(leader)
                    .is_some_and(|node| !node.grey.is_empty() || node.grey_until.is_some_and(settling))
        });
        // A state that is already bad, and that this fault does not make worse, is no reason to refuse the fault.
        let deafens = self.controller.is_some_and(|(_, leader)| disturbs(&leader) && !impact.ended.contains(&leader));
        // Damaged members can still be repaired from a sound replica that is outside the ISR for now.
        let damages_last_replica = partition.replicas.iter().all(is_damaged)
            && partition.replicas.iter().any(|id| !partition.damaged.contains_key(id));
        let worse = deafens
            || damages_last_replica
            || members().any(|id| {
                // A replica on a disk that may have damaged something can still have all records, and lose them now.
                // So can a damaged one that runs, since it may have caught up.
                let may_be_whole =
                    !partition.damaged.contains_key(id) || self.is_corrupt(*id) || self.nodes[id].running;
                let newly = harmed.contains(id) && may_be_whole;
                if newly
                    && partition.damaged.contains_key(id)
                    && !self.is_corrupt(*id)
                    && partition.joining.contains(id)
                {
                    instrument::sometimes!("damaged_joiner_targeted");
                }
                // Without eligible leader replicas, a member that is not well cannot be relied on anyway.
                let crashes = self.has_elr && impact.may_end(*id) && self.nodes[id].lives();
                // After a crash, a corrupt replica cannot tell whether a batch that no other has was committed.
                let forgets_high_watermark = self.is_corrupt(*id) && self.nodes[id].running && impact.may_end(*id);
                newly
                    || forgets_high_watermark
                    || (!is_damaged(id) && crashes)
                    || (!is_damaged(id)
                        && ((disturbs(id) && self.nodes[id].calm_since.is_some())
                            || grey.is_some_and(|leader| impact.grey.contains(&leader))))
            });
        let anchored = !deafens
            && !self.is_deaf(now)
            && partition.isr.iter().any(|id| {
                !is_damaged(id)
                    && partition.stays(*id)
                    && !disturbs(id)
                    && self.nodes[id].steady
                    && grey.is_none_or(|leader| leader == *id)
            });
        let eligible = partition.joining.is_empty()
            && damaged.iter().all(shows)
            && partition
                .elr
                .iter()
                .any(|id| !is_damaged(id) && partition.stays(*id) && !impact.may_end(*id) && self.nodes[id].lives());
        if worse && !anchored && !eligible {
            Err(BudgetRefusal::Partition { partition: name.clone(), damaged })
        } else {
            Ok(())
        }
    }

    /// A replica that a lasting fault may still harm can join the ISR at any time. It would be left alone there if all
    /// sound members may leave it at a time that nobody knows.
    fn check_successors(
        &self,
        name: &TopicPartition,
        partition: &BudgetPartition,
        impact: &Impact,
    ) -> Result<(), BudgetRefusal> {
        let begins_to_lose =
            |id: NodeId| [Harm::DropsPages, Harm::Twin].iter().any(|it| impact.harm.contains(&(id, *it)));
        let members = partition.electable();
        let mut damaged = Vec::new();
        for id in partition.replicas.iter().filter(|id| !members.contains(id)) {
            if begins_to_lose(*id) || self.nodes.get(id).is_some_and(|node| !node.losing.is_empty()) {
                damaged.push(*id);
            }
        }
        // A process that ends at once lets nobody join.
        let begins_to_leave = |id: &NodeId| {
            let is_away = impact.away.contains(id) && !impact.ended.contains(id);
            is_away || impact.later.contains(id) || impact.disturbed.contains(id)
        };
        let may_leave = |id: &NodeId| {
            let node = &self.nodes[id];
            let is_troubled = [&node.later, &node.disturbed, &node.away].iter().any(|faults| !faults.is_empty());
            begins_to_leave(id) || node.running && is_troubled
        };
        let is_worse = damaged.iter().any(|id| begins_to_lose(*id)) || members.iter().any(begins_to_leave);
        let may_all_leave = members.iter().any(may_leave)
            && members.iter().all(|id| may_leave(id) || partition.damaged.contains_key(id));
        if !damaged.is_empty() && is_worse && may_all_leave {
            return Err(BudgetRefusal::Partition { partition: name.clone(), damaged });
        }
        Ok(())
    }

    /// Whether the crash of a process that a fault damages will be known: its successor finds no marker of a clean
    /// shutdown. A disk that lies or rots may have an old marker, or complete files with other content.
    pub(super) fn shows(&self, id: NodeId, impact: &Impact) -> bool {
        let honest =
            self.nodes.get(&id).is_some_and(|node| node.running && node.lies.is_empty() && node.rot.is_empty());
        honest
            && impact
                .harm
                .iter()
                .filter(|(node, _)| *node == id)
                .all(|(_, harm)| matches!(harm, Harm::Unsynced | Harm::Wiped))
    }

    /// The voters that would forget fsynced data because of a fault.
    pub(super) fn would_forget<'a>(&'a self, impact: &'a Impact) -> impl Iterator<Item = NodeId> + 'a {
        let harmed = impact.harm.iter().filter(|(id, harm)| match harm {
            Harm::Unsynced => self.nodes.get(id).is_some_and(|node| !node.lies.is_empty()),
            Harm::DropsPages | Harm::Lies => self.drops_fsynced_data(*id, impact),
            Harm::Rot | Harm::Wiped | Harm::Twin => true,
        });
        let ids: BTreeSet<NodeId> = harmed.map(|(id, _)| *id).collect();
        ids.into_iter().filter(|id| self.voters.contains_key(id))
    }

    /// Whether a disk would drop pages while it reports fsyncs that did nothing. The pages that it drops include those
    /// that it has called durable.
    fn drops_fsynced_data(&self, id: NodeId, impact: &Impact) -> bool {
        let node = self.nodes.get(&id);
        let lies = node.is_some_and(|node| !node.lies.is_empty()) || impact.harm.contains(&(id, Harm::Lies));
        let drops = node.is_some_and(|node| !node.losing.is_empty()) || impact.harm.contains(&(id, Harm::DropsPages));
        lies && drops
    }

    fn check_quorum(&self, impact: &Impact) -> Result<(), BudgetRefusal> {
        let harmed: BTreeSet<NodeId> = self.would_forget(impact).collect();
        if harmed.is_empty() {
            return Ok(());
        }
        let refuse = |why| Err(BudgetRefusal::Quorum { why });
        if harmed.iter().any(|id| self.drops_fsynced_data(*id, impact)) {
            return refuse("a voter with a damaged disk would forget records at an unpredictable time");
        }
        let sound = || self.voters.iter().filter(|(id, _)| !harmed.contains(id) && !self.forgetful.contains_key(id));
        if let Some(changing) = &self.changing_voters {
            if harmed.iter().any(|id| !impact.harm.contains(&(*id, Harm::Wiped))) {
                return refuse("a controller would forget records and keep the id of its directory");
            }
            if harmed.len() > 1 || harmed.iter().any(|id| !changing.may_lose_disk(*id)) {
                return refuse("the others might be too few to remove a voter that has lost its disk");
            }
        }
        if !self.has_majority(|id| sound().any(|(voter, _)| *voter == id)) {
            return refuse("no majority would remember everything");
        }
        // The others must have what a harmed voter has acknowledged, since that may have been committed only because
        // of its acknowledgement.
        let acknowledged = harmed.iter().map(|id| self.voters[id].end).max().unwrap_or(Offset::ZERO);
        let owed = acknowledged.max(self.quorum_high_watermark);
        // A log that ends in an older epoch may have other records at those offsets.
        let log_epoch = harmed.iter().map(|id| self.voters[id].log_epoch).max().unwrap_or(LeaderEpoch::NONE);
        if sound().any(|(_, voter)| voter.flushed < owed || voter.log_epoch < log_epoch) {
            return refuse("another voter has not caught up");
        }
        // A forgotten vote may be given again if a candidate of that epoch still asks for it.
        let Some((epoch, leader)) = self.controller else { return refuse("it has no leader") };
        let follows = |voter: &Voter| {
            voter.epoch == epoch
                && match voter.role {
                    QuorumRole::Leader => true,
                    QuorumRole::Follower => voter.leader == leader,
                    _ => false,
                }
        };
        if sound().any(|(_, voter)| !follows(voter)) || harmed.iter().any(|id| self.voters[id].epoch > epoch) {
            return refuse("an election is going on");
        }
        Ok(())
    }

    /// Whether a node's disk may be replaced by an empty one now: each of its partitions has another replica to rely
    /// on, or already does without this one.
    pub fn may_replace(&mut self, now_ns: u64, node: NodeId) -> bool {
        let now = Time(now_ns);
        self.settle(now);
        let wiped = Impact { away: [node].into(), harm: [(node, Harm::Wiped)].into(), ..Impact::default() };
        let sound = |partition: &BudgetPartition, id: &NodeId| {
            *id != node && partition.stays(*id) && !partition.damaged.contains_key(id) && self.nodes[id].steady
        };
        // Otherwise two corrupt nodes would wait for each other, if one of them cannot start.
        let is_down = self.nodes.get(&node).is_some_and(|node| !node.running);
        let does_without = |partition: &BudgetPartition| {
            is_down && partition.leader.is_some() && !partition.candidates().contains(&node)
        };
        self.check_quorum(&wiped).is_ok()
            && !self.is_deaf(now)
            && self
                .partitions
                .values()
                .filter(|partition| partition.replicas.contains(&node))
                .all(|partition| partition.isr.iter().any(|id| sound(partition, id)) || does_without(partition))
    }

    /// Whether the controller receives nothing, or may not have dealt with what it missed.
    fn is_deaf(&self, now: Time) -> bool {
        self.deaf || self.deaf_until.is_some_and(|until| until + self.settle_time > now)
    }
}
