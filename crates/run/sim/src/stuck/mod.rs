//! Classifies partitions that did not recover: by a reason that the fault budget or the scenario may allow, or as
//! unexplained.
//!
//! A class follows from facts about the nodes. `no quorum`: fewer voters than a majority can act. `no eligible
//! leader`: every member of the last in-sync replicas is frozen, down, or lost its data. `rotten data`: bytes on a
//! disk have changed where they are needed. `overload`: a link or machine that it depends on was full before any
//! fault. If none of these applies, the class is `bug`, which a report says only if a check is broken. Otherwise it
//! says `no cause was seen`.

use collections::SortedSet;
use history::hosts::{self, host_of};
use history::topics::named;
use history::{History, Keep, NodeInfo, ReadBack, Setup, Stuck, StuckClass};
use protocol::{NodeId, TopicPartition};
use scenario::Scenario;

use crate::watch::Watch;

#[cfg(test)]
mod tests;

/// The phase in which something is stuck.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HealPhase {
    /// Only the core was healed.
    Core,
    /// Everything was healed.
    End,
}

/// What is known about the cluster.
pub struct StuckFacts<'a> {
    pub scenario: &'a Scenario,
    pub setup: &'a Setup,
    /// Leaders and damage.
    pub watch: &'a Watch,
    /// Hosts that are not frozen.
    pub within: &'a SortedSet<String>,
    /// Hosts with a running process.
    pub up: &'a SortedSet<String>,
}

impl StuckFacts<'_> {
    /// Why this partition does not recover.
    pub fn classify(&self, place: HealPhase, partition: &TopicPartition) -> Stuck {
        let (class, why) = self.no_quorum().or_else(|| self.of_partition(partition)).unwrap_or_else(|| {
            (StuckClass::Bug, "the controllers, an eligible leader and enough replicas are available".to_owned())
        });
        self.stuck(place, Some(partition.clone()), class, why)
    }

    /// Every partition has recovered, but the controller has not unfenced a broker.
    pub(crate) fn not_counted_in(&self, place: HealPhase) -> Stuck {
        let (class, why) = self.no_quorum().unwrap_or_else(|| {
            let out = self.setup.nodes.iter().filter(|node| node.broker && self.acts(node.id));
            let out = out.filter(|node| !self.watch.cluster.unfenced.get(&node.id).copied().unwrap_or(false));
            let out: Vec<String> = out.map(|node| node.host.to_string()).collect();
            let dead: Vec<&str> =
                self.within.iter().filter(|host| !self.up.contains(*host)).map(String::as_str).collect();
            if out.is_empty() && !dead.is_empty() {
                let corrupt = dead.iter().all(|host| self.is_corrupt(hosts::node_id(host)));
                let class = if corrupt { StuckClass::RottenData } else { StuckClass::Bug };
                (class, format!("{} does not stay up", dead.join(", ")))
            } else {
                (StuckClass::Bug, format!("the controller does not consider {} active", out.join(", ")))
            }
        });
        self.stuck(place, None, class, why)
    }

    fn stuck(&self, place: HealPhase, partition: Option<TopicPartition>, class: StuckClass, why: String) -> Stuck {
        Stuck { in_core: place == HealPhase::Core, partition, class, allowed: self.allows(class), why }
    }

    /// Whether a class is allowed. There is always a sufficient core, unless losses are legal or the scenario allows
    /// to lose the quorum.
    fn allows(&self, class: StuckClass) -> bool {
        match class {
            StuckClass::Bug => false,
            StuckClass::Overload => true,
            StuckClass::NoQuorum => self.setup.keep == Keep::Nothing || self.scenario.allows("quorum-loss"),
            StuckClass::NoEligibleLeader | StuckClass::RottenData => self.setup.keep == Keep::Nothing,
        }
    }

    fn acts(&self, node: NodeId) -> bool {
        let host = host_of(node);
        self.within.contains(&host) && self.up.contains(&host)
    }

    fn is_corrupt(&self, node: NodeId) -> bool {
        self.watch.budget.is_corrupt(node)
    }

    fn no_quorum(&self) -> Option<(StuckClass, String)> {
        let voters = self.setup.nodes.iter().filter(|node| node.controller);
        let (acting, not): (Vec<_>, Vec<_>) = voters.partition(|node| self.acts(node.id));
        let names = |nodes: &[&NodeInfo]| nodes.iter().map(|node| self.state(node.id)).collect::<Vec<_>>().join(", ");
        let budget = &self.watch.budget;
        if !budget.has_majority(|node| self.acts(node)) {
            let class = if not.iter().any(|node| self.is_corrupt(node.id)) {
                StuckClass::RottenData
            } else {
                StuckClass::NoQuorum
            };
            return Some((
                class,
                format!("{} of {} controllers are available: {}", acting.len(), self.setup.voters(), names(&not)),
            ));
        }
        if !budget.has_majority(|node| self.acts(node) && !budget.is_forgetful(node))
            && self.watch.cluster.controller.is_none_or(|(_, leader)| !self.acts(leader))
        {
            return Some((StuckClass::NoQuorum, "too many controllers have lost committed metadata".to_owned()));
        }
        None
    }

    /// A node in a few words: `b2 is frozen`.
    fn state(&self, node: NodeId) -> String {
        let host = host_of(node);
        let what = if !self.within.contains(&host) {
            "is frozen"
        } else if self.is_corrupt(node) {
            "has corrupt data"
        } else if !self.up.contains(&host) {
            "does not stay up"
        } else {
            "is up"
        };
        format!("{host} {what}")
    }

    fn of_partition(&self, partition: &TopicPartition) -> Option<(StuckClass, String)> {
        let budget = &self.watch.budget;
        let isr = budget.electable(partition);
        let leader = self.watch.cluster.leader(partition).filter(|leader| self.acts(*leader));
        if let Some(leader) = leader {
            // Followers that stop because of damaged data cannot return to the ISR either.
            let state = self.watch.cluster.partitions.get(partition)?;
            // A corrupt leader must give way to an in-sync replica with a sound log.
            let is_sound = |id: &NodeId| self.acts(*id) && !self.watch.processes.is_damaged(*id, partition);
            let can_be_replaced = state.isr.iter().any(is_sound);
            let corrupt: Vec<String> = state
                .replicas
                .iter()
                .filter(|id| (**id == leader || !isr.contains(id) || !self.acts(**id)) && self.is_corrupt(**id))
                .filter(|id| **id != leader || !can_be_replaced)
                .filter(|id| !self.acts(**id) || self.watch.processes.is_damaged(**id, partition))
                .map(|id| host_of(*id))
                .collect();
            return (!corrupt.is_empty()).then(|| {
                let who = if corrupt == [host_of(leader)] { "the leader" } else { "the replica on" };
                (StuckClass::RottenData, format!("{who} {} has corrupt data", corrupt.join(", ")))
            });
        }
        let is_missing = |id: &NodeId| self.watch.missing.contains(partition, *id);
        if let Some(id) = isr.iter().find(|id| is_missing(id))
            && isr.iter().all(|id| is_missing(id) || !self.acts(*id))
        {
            return Some((
                StuckClass::NoEligibleLeader,
                format!(
                    "last in-sync replica: {} has lost its log; only `keep = \"nothing\"` allows this",
                    host_of(*id)
                ),
            ));
        }
        let lost = |id: &NodeId| !self.acts(*id) || self.is_corrupt(*id) || budget.is_damaged(partition, *id);
        if isr.is_empty() || !isr.iter().all(lost) {
            return None;
        }
        if isr.iter().any(|id| self.acts(*id) && !self.is_corrupt(*id)) {
            // The node is up, and an unclean start does not prevent the election of the last member.
            return None;
        }
        let class = if isr.iter().any(|id| self.is_corrupt(*id)) {
            StuckClass::RottenData
        } else {
            StuckClass::NoEligibleLeader
        };
        let states: Vec<String> = isr.iter().map(|id| self.state(*id)).collect();
        Some((class, format!("last in-sync replica: {}", states.join(", "))))
    }
}

/// An unexplained wait of a partition that got records is no bug if an overload has `reached` it: it has no bound.
pub(super) fn for_overload(stuck: &mut [Stuck], history: &History, reached: &SortedSet<TopicPartition>, why: &str) {
    let loaded: SortedSet<_> =
        history.sends.iter().map(|send| send.partition).filter(|it| reached.contains(it)).map(named).collect();
    let is_loaded = |stuck: &Stuck| stuck.partition.as_ref().is_some_and(|partition| loaded.contains(partition));
    for stuck in stuck.iter_mut().filter(|stuck| stuck.class == StuckClass::Bug && is_loaded(stuck)) {
        stuck.class = StuckClass::Overload;
        stuck.allowed = true;
        why.clone_into(&mut stuck.why);
    }
}

/// Every partition that has not recovered although the cluster had all the time that it may take.
pub(super) fn at_the_end(
    scenario: &Scenario,
    setup: &Setup,
    watch: &Watch,
    up: &SortedSet<String>,
    read_back: &ReadBack,
) -> Vec<Stuck> {
    let unbootable = &watch.processes.given_up_by_disk;
    let all: SortedSet<String> = setup.nodes.iter().map(|node| node.host.to_string()).collect();
    let scene = StuckFacts { scenario, setup, watch, within: &all, up };
    let is_well = |partition: &TopicPartition| {
        let whole = watch.cluster.partitions.get(partition).is_some_and(|state| {
            let back = |id: &NodeId| state.isr.contains(id) || unbootable.contains(id);
            !state.leader.is_none() && state.replicas.iter().all(back)
        });
        whole && read_back.partitions.get(partition).is_some_and(|read| read.incomplete.is_none())
    };
    let mut stuck = Vec::new();
    for partition in setup.partitions() {
        if !is_well(&partition) {
            stuck.push(scene.classify(HealPhase::End, &partition));
        } else if is_below_min_isr(setup, watch, &partition) {
            // Without the nodes that cannot start it takes no marker.
            stuck.extend(Some(scene.classify(HealPhase::End, &partition)).filter(|it| it.allowed));
        }
    }
    stuck
}

fn is_below_min_isr(setup: &Setup, watch: &Watch, partition: &TopicPartition) -> bool {
    let Some(topic) = setup.topics.iter().find(|topic| partition.topic == *topic.name) else { return false };
    let Some(state) = watch.cluster.partitions.get(partition) else { return false };
    state.isr.len() < state.replicas.len().min(topic.min_isr.unsigned_abs() as usize)
}
