//! The state of the budget: what it knows about every node, voter and partition.

use std::collections::BTreeSet;
use std::time::Duration;

use collections::SortedMap;
use history::{Keep, Setup};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::observation::QuorumRole;
use scenario::{Scenario, timers};

use crate::budget::impact::{Harm, Impact};
use crate::budget::voters::ChangingVoters;

#[derive(Clone, Debug)]
pub struct Config {
    /// What is built, and what must be kept.
    pub setup: Setup,
    /// How long a fencing or a shrink of an ISR may take until it is committed, once it has begun.
    pub settle_ns: u64,
}

impl Config {
    /// A fencing takes at most a broker's session, and a change of an ISR a request's timeout; either is committed
    /// within the timeout of the quorum's requests.
    pub fn of(scenario: &Scenario, setup: Setup) -> Self {
        let ms = |name: &str| timers::ms(scenario, name);
        let settle_ns = ms("broker.session.timeout.ms")
            + timers::fencing_delay(scenario)
            + ms("request.timeout.ms")
            + ms("controller.quorum.request.timeout.ms");
        Self { setup, settle_ns }
    }
}

/// The number that the driver gives to a fault.
pub type FaultKey = usize;

#[derive(Clone, Debug, Default)]
pub(super) struct BudgetNode {
    pub(super) broker: bool,
    pub(super) running: bool,
    /// When it starts again after a kill or a power failure, if that is planned.
    pub(super) back_at: Option<Time>,
    /// How many processes have started.
    pub(super) starts: u64,
    /// Whether the controller has unfenced this incarnation.
    pub(super) serving: bool,
    /// The epoch of the last registration.
    pub(super) epoch: Option<i64>,
    /// The last epoch of an earlier process.
    pub(super) before: Option<i64>,
    pub(super) away: BTreeSet<FaultKey>,
    pub(super) disturbed: BTreeSet<FaultKey>,
    /// Faults that may make it remove others from the ISRs that it leads.
    pub(super) grey: BTreeSet<FaultKey>,
    /// When the last such fault ended.
    pub(super) grey_until: Option<Time>,
    /// Faults that may damage its data again and again.
    pub(super) losing: BTreeSet<FaultKey>,
    /// Since when nothing is wrong with it.
    pub(super) calm_since: Option<Time>,
    /// Whether it has been calm for long enough. Invariant: `calm_since` is set.
    pub(super) steady: bool,
    /// Faults that changed bytes on its disk.
    pub(super) rot: BTreeSet<FaultKey>,
    /// Faults during which its disk reported fsyncs that did nothing.
    pub(super) lies: BTreeSet<FaultKey>,
    /// A log that it has compacted since its disk lied.
    pub(super) compacted: Option<TopicPartition>,
    /// Faults that end its process, now or later.
    pub(super) ending: BTreeSet<FaultKey>,
    /// Those of them that may end it at an unpredictable time.
    pub(super) later: BTreeSet<FaultKey>,
}

impl BudgetNode {
    /// Whether its process has registered and goes on, reachable or not.
    pub(super) fn lives(&self) -> bool {
        let registered = self.epoch.is_some() && self.epoch != self.before;
        self.running
            && registered
            && [&self.ending, &self.later, &self.losing, &self.rot].iter().all(|by| by.is_empty())
    }

    pub(super) fn reachable(&self) -> bool {
        self.running && (self.serving || !self.broker) && self.away.is_empty()
    }
}

/// Data that may lack records that others rely on.
#[derive(Clone, Debug)]
pub(super) struct Damage {
    pub(super) by: BTreeSet<FaultKey>,
    /// How many processes had started when the last damage was done. Only a later one can repair it.
    pub(super) starts: u64,
    /// For voters: the end of the log that must be durable again.
    pub(super) owes: Offset,
    /// Whether the crash of the process will be known.
    pub(super) shows: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Voter {
    pub(super) end: Offset,
    pub(super) flushed: Offset,
    /// The epoch of the last batch that it has appended.
    pub(super) log_epoch: LeaderEpoch,
    pub(super) role: QuorumRole,
    pub(super) epoch: LeaderEpoch,
    pub(super) leader: NodeId,
}

impl Default for Voter {
    fn default() -> Self {
        Self {
            end: Offset::ZERO,
            flushed: Offset::ZERO,
            log_epoch: LeaderEpoch::NONE,
            role: QuorumRole::Unattached,
            epoch: LeaderEpoch::NONE,
            leader: NodeId::NONE,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct BudgetPartition {
    pub(super) min_isr: usize,
    pub(super) partition_epoch: i32,
    pub(super) leader_epoch: Option<LeaderEpoch>,
    pub(super) leader: Option<NodeId>,
    pub(super) replicas: Vec<NodeId>,
    /// The replicas that the partition is to have. Empty while no move is going on.
    pub(super) target: BTreeSet<NodeId>,
    /// The replicas that it has again if the move is cancelled. Empty unless that is planned.
    pub(super) origin: BTreeSet<NodeId>,
    /// As the controller committed it last.
    pub(super) isr: BTreeSet<NodeId>,
    /// The replicas that are about to join, as the leader of this epoch reported.
    pub(super) joining: BTreeSet<NodeId>,
    /// The replicas that may lead when the ISR is empty.
    pub(super) elr: BTreeSet<NodeId>,
    /// The last known leader, which may lead again when the other lists are empty.
    pub(super) last_known: BTreeSet<NodeId>,
    pub(super) damaged: SortedMap<NodeId, Damage>,
    /// Whether it relies on a comparison of logs, or has not had an anchor since.
    pub(super) is_blacked_out: bool,
}

impl BudgetPartition {
    /// All replicas that may be elected, now or after the loss of others.
    pub(super) fn candidates(&self) -> BTreeSet<NodeId> {
        [&self.isr, &self.joining, &self.elr, &self.last_known, &self.target].into_iter().flatten().copied().collect()
    }

    /// The replicas from which a leader would be elected now.
    pub(super) fn electable(&self) -> &BTreeSet<NodeId> {
        [&self.isr, &self.elr].into_iter().find(|some| !some.is_empty()).unwrap_or(&self.last_known)
    }
}

/// The fault budget of a run.
#[derive(Clone, Debug)]
pub struct Budget {
    pub(super) keep: Keep,
    /// Whether the cluster keeps eligible leader replicas.
    pub(super) has_elr: bool,
    /// Whether the controller names no eligible leader replicas. The budget then relies on those that it could name, so
    /// that it does not hide the loss that they prevent.
    pub infers_elr: bool,
    pub(super) settle_time: Duration,
    pub(super) min_isr: SortedMap<String, usize>,
    pub(super) nodes: SortedMap<NodeId, BudgetNode>,
    pub(super) voters: SortedMap<NodeId, Voter>,
    /// Which of those controllers vote, if that can change.
    pub changing_voters: Option<ChangingVoters>,
    pub(super) forgetful: SortedMap<NodeId, Damage>,
    /// The highest high watermark of the quorum that any node reported.
    pub(super) quorum_high_watermark: Offset,
    /// The leader of the quorum with the highest epoch.
    pub(super) controller: Option<(LeaderEpoch, NodeId)>,
    /// Since when it leads undisturbed.
    pub(super) led_since: Option<Time>,
    /// Whether the controller runs but may receive nothing. When it can receive again, it may find every session
    /// expired and fence all brokers in some order.
    pub(super) deaf: bool,
    /// When that ended last.
    pub(super) deaf_until: Option<Time>,
    pub(super) partitions: SortedMap<TopicPartition, BudgetPartition>,
    /// The offset of the last metadata record about each broker.
    pub(super) broker_offsets: SortedMap<NodeId, Offset>,
}

impl Budget {
    /// A budget for an undamaged cluster without running processes.
    pub fn new(config: &Config) -> Self {
        let setup = &config.setup;
        let mut nodes = SortedMap::new();
        let mut voters = SortedMap::new();
        for node in &setup.nodes {
            nodes.insert(node.id, BudgetNode { broker: node.broker, ..BudgetNode::default() });
            if node.controller {
                voters.insert(node.id, Voter::default());
            }
        }
        let min_isr =
            setup.topics.iter().map(|topic| (topic.name.clone(), usize::try_from(topic.min_isr).unwrap_or(1)));
        Self {
            keep: setup.keep,
            has_elr: setup.elr,
            infers_elr: false,
            settle_time: Duration::from_nanos(config.settle_ns),
            min_isr: min_isr.collect(),
            nodes,
            voters,
            changing_voters: None,
            forgetful: SortedMap::new(),
            quorum_high_watermark: Offset::ZERO,
            controller: None,
            led_since: None,
            deaf: false,
            deaf_until: None,
            partitions: SortedMap::new(),
            broker_offsets: SortedMap::new(),
        }
    }

    /// A fault has begun. `key` is new.
    pub fn begin(&mut self, now_ns: u64, key: FaultKey, impact: &Impact) {
        let now = Time(now_ns);
        self.settle(now);
        self.note_blackouts(now, impact);
        let forgetful: Vec<NodeId> = self.would_forget(impact).collect();
        let owes =
            self.voters.values().map(|voter| voter.end).max().unwrap_or(Offset::ZERO).max(self.quorum_high_watermark);
        for id in forgetful {
            let starts = self.nodes[&id].starts;
            let damage = self.forgetful.entry(id).or_insert(Damage { by: BTreeSet::new(), starts, owes, shows: true });
            damage.by.insert(key);
            damage.starts = starts;
            damage.owes = owes;
        }
        let showing: BTreeSet<NodeId> = impact.harms_data().filter(|id| self.shows(*id, impact)).collect();
        for (id, harm) in &impact.harm {
            let Some(node) = self.nodes.get_mut(id) else { continue };
            match harm {
                // Some data that was reported as fsynced is lost, and it is unknown which.
                Harm::Unsynced if !node.lies.is_empty() => _ = node.rot.insert(key),
                Harm::Unsynced => {}
                Harm::DropsPages | Harm::Twin => _ = node.losing.insert(key),
                Harm::Lies => _ = node.lies.insert(key),
                Harm::Rot => _ = node.rot.insert(key),
                Harm::Wiped => {
                    node.rot.clear();
                    node.lies.clear();
                    if let Some(changing) = &mut self.changing_voters
                        && self.voters.contains_key(id)
                    {
                        changing.disk_lost(*id);
                    }
                }
            }
        }
        for id in impact.harms_data() {
            let Some(starts) = self.nodes.get(&id).map(|node| node.starts) else { continue };
            for partition in
                self.partitions.values_mut().filter(|it| it.replicas.contains(&id) || it.target.contains(&id))
            {
                let owes = Offset::ZERO;
                let shows = true;
                let damage = partition.damaged.entry(id).or_insert(Damage { by: BTreeSet::new(), starts, owes, shows });
                damage.by.insert(key);
                damage.starts = starts;
                damage.shows &= showing.contains(&id);
            }
        }
        for (id, node) in &mut self.nodes {
            if impact.ended.contains(id) {
                node.back_at = impact.downtime.map(|downtime| now + downtime);
            }
            // The process may end in a power failure. That takes the data about which the disk has lied while another
            // fault drops pages.
            if impact.ended.contains(id) && !node.losing.is_empty() && !node.lies.is_empty() {
                node.rot.insert(key);
            }
            for (hit, by) in [
                (&impact.away, &mut node.away),
                (&impact.disturbed, &mut node.disturbed),
                (&impact.grey, &mut node.grey),
                (&impact.ended, &mut node.ending),
                (&impact.later, &mut node.later),
            ] {
                if hit.contains(id) {
                    by.insert(key);
                }
            }
        }
        self.update_calm_times(now);
    }

    /// A fault is over. If it did not matter, because it had no effect, it has harmed nothing.
    pub fn end(&mut self, now_ns: u64, key: FaultKey, mattered: bool) {
        let now = Time(now_ns);
        self.settle(now);
        for node in self.nodes.values_mut() {
            node.away.remove(&key);
            node.disturbed.remove(&key);
            node.ending.remove(&key);
            node.later.remove(&key);
            if node.grey.remove(&key) {
                node.grey_until = Some(now);
            }
            node.losing.remove(&key);
            if !mattered {
                node.rot.remove(&key);
                node.lies.remove(&key);
            }
        }
        if !mattered {
            let forgive = |_: &NodeId, damage: &mut Damage| {
                damage.by.remove(&key);
                !damage.by.is_empty()
            };
            self.forgetful.retain(forgive);
            for partition in self.partitions.values_mut() {
                partition.damaged.retain(forgive);
            }
        }
        self.update_calm_times(now);
    }

    /// Forgets a deleted topic with its damage.
    pub fn forget(&mut self, topic: &str) {
        self.partitions.retain(|partition, _| partition.topic != topic);
    }

    pub fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Whether the nodes that `counts` accepts are a majority of the voters.
    pub fn has_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        match &self.changing_voters {
            Some(changing) => changing.has_majority(counts),
            None => self.voters.keys().filter(|id| counts(**id)).count() >= self.majority(),
        }
    }

    /// Whether this copy of a partition may lack committed records.
    pub fn is_damaged(&self, partition: &TopicPartition, node: NodeId) -> bool {
        self.partitions.get(partition).is_some_and(|known| known.damaged.contains_key(&node))
    }

    /// Whether this voter may have forgotten what it guaranteed.
    pub fn is_forgetful(&self, node: NodeId) -> bool {
        self.forgetful.contains_key(&node)
    }

    /// Whether a process runs on every node, and the controller has unfenced that of each broker.
    pub fn do_all_serve(&self) -> bool {
        self.nodes.values().all(BudgetNode::reachable)
    }

    /// Nodes whose disk must be replaced.
    pub fn corrupt_nodes(&self) -> Vec<NodeId> {
        self.nodes.iter().filter(|(_, node)| !node.rot.is_empty()).map(|(id, _)| *id).collect()
    }

    /// Whether bytes on this node's disk have changed.
    pub fn is_corrupt(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|node| !node.rot.is_empty())
    }

    /// Whether data that is written to this node's disk from now on is safe.
    pub fn is_sound(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.rot.is_empty() && node.lies.is_empty() && node.losing.is_empty())
    }

    /// Updates since when each node and the controller are undisturbed, as far as processes report.
    pub(super) fn update_calm_times(&mut self, now: Time) {
        for node in self.nodes.values_mut() {
            let calm = node.reachable() && node.disturbed.is_empty();
            if !calm {
                node.calm_since = None;
                node.steady = false;
            } else if node.calm_since.is_none() {
                node.calm_since = Some(now);
            }
        }
        let controller = self.controller.and_then(|(_, leader)| self.nodes.get(&leader));
        let controller = controller.filter(|node| node.running);
        let undisturbed = |node: &BudgetNode| node.away.is_empty() && node.disturbed.is_empty();
        let leads = controller.is_some_and(undisturbed);
        let deaf = controller.is_some_and(|node| !undisturbed(node));
        self.led_since = leads.then(|| self.led_since.unwrap_or(now));
        if self.deaf && !deaf {
            self.deaf_until = Some(now);
        }
        self.deaf = deaf;
    }

    /// Marks nodes as steady that have been calm for long enough. This is called before anything changes.
    pub(super) fn settle(&mut self, now: Time) {
        let Some(led_since) = self.led_since else { return };
        for node in self.nodes.values_mut() {
            if let Some(calm_since) = node.calm_since
                && calm_since.max(led_since) + self.settle_time <= now
            {
                node.steady = true;
            }
        }
        for partition in self.partitions.values_mut().filter(|partition| partition.is_blacked_out) {
            let is_anchor = |id: &NodeId| self.nodes[id].steady && !partition.damaged.contains_key(id);
            partition.is_blacked_out = !partition.isr.iter().any(is_anchor);
        }
    }
}
