//! Decides how many partitions and clients an automatically scaled timeline has.
//!
//! A topic keeps a whole number of *rounds*. A round has one leader on each broker, so every broker keeps its share of
//! leaders and replicas. A group keeps its partitions per member, and the load of its busiest member. Nothing is
//! reduced whose exact number matters to a fault, an autoscaler or a key distribution.

use std::collections::BTreeMap;

use collections::{SortedMap, SortedSet};
use history::hosts::is_broker;

use super::demand::{Demand, TopicDemand, start_of};
use crate::derived::index::Index;
use crate::fault::{Action, FaultKind, FaultLine, NetworkAction, ReassignmentGoal, Target, TopicOrder, TriggerEvent};
use crate::model::handling::ThreadOrder;
use crate::model::scale::Reduction;
use crate::model::{Keys, Load, Scenario, Work};
use crate::syntax::term::NodeTerm;

/// With fewer keys per partition, the partitions' loads differ by more than 5 %.
const EVEN_KEYS_PER_PARTITION: u64 = 400;
/// From this many rounds on, an incomplete last round hardly changes a broker's share.
const EVEN_ROUNDS: u32 = 4;
/// The rounds that spread the load of a failed or drained broker over the other brokers.
const SPREAD_ROUNDS: f64 = 8.0;
/// Below this utilization, a single broker can take over the whole load of another one.
const LOW_UTILIZATION: f64 = 0.33;
/// How many partitions each pair of brokers shares on average if two brokers fail together.
const PARTITIONS_PER_PAIR: u32 = 5;
/// How long after its end a fault is assumed to affect its brokers, in ns.
const AFTERMATH: u64 = 30_000_000_000;

pub(super) struct Layout {
    /// In the order of the topics.
    pub partitions: Vec<u32>,
    pub clients: BTreeMap<String, Reduction>,
}

/// What limits the reduction of a scenario.
pub(super) struct Constraints<'a> {
    scenario: &'a Scenario,
    demand: &'a Demand<'a>,
    /// The loads that keep all their clients.
    fixed_loads: SortedSet<&'a str>,
    min_partitions: SortedMap<&'a str, u32>,
    keeps_partitions: bool,
    /// The most brokers that faults affect at a time.
    failed_brokers: u32,
    needs_spread: bool,
}

impl<'a> Constraints<'a> {
    pub fn of(scenario: &'a Scenario, demand: &'a Demand<'a>) -> Self {
        let peak_bytes: f64 = demand.topics.iter().map(|topic| topic.peak_rate * topic.record_size()).sum();
        let utilization = peak_bytes / f64::from(scenario.cluster.brokers) / demand.hardware_bandwidth;
        let has_pair_limits = has_pair_limits(scenario);
        let mut constraints = Self {
            scenario,
            demand,
            fixed_loads: SortedSet::new(),
            min_partitions: SortedMap::new(),
            keeps_partitions: false,
            failed_brokers: failed_brokers(scenario),
            needs_spread: has_pair_limits || utilization > LOW_UTILIZATION,
        };

        let index = Index::of(scenario);
        let keeps_clients = has_pair_limits || !scenario.hardware.costs.shared.is_empty();
        for load in &scenario.loads {
            if keeps_clients || has_individual_clients(load) || index.loads_of_reader(load.reader()).len() > 1 {
                constraints.fixed_loads.insert(&load.name.value);
            }
        }
        for fault in &scenario.faults {
            constraints.add_fault(fault);
        }
        for goal in &scenario.expect.reach {
            if let (Some(topic), Some(_)) = (&goal.topic, goal.partition) {
                constraints.require(topic, u32::MAX);
            }
        }
        constraints
    }

    fn require(&mut self, topic: &'a str, partitions: u32) {
        let least = self.min_partitions.entry(topic).or_default();
        *least = partitions.max(*least);
    }

    fn add_fault(&mut self, fault: &'a FaultLine) {
        for term in terms_of(fault) {
            // `leader(orders/7)` only selects a broker, so it is enough that this partition exists.
            if let Some((topic, partition)) = term.partition() {
                self.require(topic, partition.cast_unsigned() + 1);
            }
            for host in term.hosts() {
                self.fixed_loads.extend([host, host.rsplit_once('-').map_or(host, |(load, _)| load)]);
            }
            if term.rack().is_some() {
                let in_racks = self.scenario.loads.iter().filter(|load| !load.options.shape.racks.is_empty());
                let working = in_racks.filter(|load| load.options.shape.handling.works());
                self.fixed_loads.extend(working.map(|load| load.name.value.as_str()));
            }
        }

        if let Some(partition) = &fault.details.of {
            self.require(&partition.value.0, u32::MAX);
        }
        if let Some(trigger) = &fault.on
            && let TriggerEvent::Reached(event) = &trigger.event.value
        {
            self.keeps_partitions |= event.partition.is_some() || trigger.skip > 0 || trigger.times > 1;
        }
        self.keeps_partitions |= fault.details.until.is_some() || fault.details.files.is_some();
        self.needs_spread |= fault.action.kind() == FaultKind::Wipe || fault.details.dir.is_some();

        match &fault.action {
            Action::Topic(action) => match &action.order {
                TopicOrder::ElectLeaders => {}
                TopicOrder::AlterConfig(config) if !names_replicas(config) => {}
                _ => self.require(&action.topic.value, u32::MAX),
            },
            Action::Reassignment(reassignment) => match &reassignment.goal {
                ReassignmentGoal::Topic { topic, .. } => self.require(&topic.value, u32::MAX),
                _ => self.needs_spread = true,
            },
            Action::BrokerConfig(change) => self.keeps_partitions |= change.inherited("retention.bytes").is_some(),
            _ => {}
        }
    }

    /// The smallest layout in which each topic has at least this many rounds.
    pub fn layout(&self, rounds: u32) -> Layout {
        let mut layout = Layout { partitions: Vec::new(), clients: BTreeMap::new() };
        for topic in &self.demand.topics {
            let partitions = self.partitions_of(topic, rounds);
            layout.partitions.push(partitions);

            let consumers = topic.consumers.iter().map(|load| (load, self.members_of(load, topic, partitions)));
            let producers = topic.writers.iter().filter(|load| load.is_producer());
            for (load, clients) in consumers.chain(producers.map(|load| (load, Some(rack_count(load))))) {
                if let Some(simulated) = clients
                    && simulated < load.clients
                    && !self.fixed_loads.contains(load.name.value.as_str())
                {
                    layout.clients.insert(load.name.value.clone(), Reduction { real: load.clients, simulated });
                }
            }
        }
        layout
    }

    fn partitions_of(&self, topic: &TopicDemand<'_>, rounds: u32) -> u32 {
        let real = topic.topic.partitions;
        let brokers = self.scenario.cluster.brokers;
        let round = self.scenario.assignment(topic.name()).map_or(brokers, |assignment| assignment.partitions().max(1));
        let is_even = real.is_multiple_of(round) || real >= EVEN_ROUNDS * round;
        if self.keeps_partitions || !is_even || is_skewed(topic) || names_replicas(&topic.topic.config) {
            return real;
        }

        let mut least = rounds.saturating_mul(brokers).max(self.min_partitions.get(topic.name()).copied().unwrap_or(1));
        if self.needs_spread {
            // The first round of every topic has the same neighbours. Only the later rounds are shuffled.
            let share = (topic.bytes + topic.initial_bytes) / self.demand.stored_bytes.max(1.0);
            least = least.max(brokers * (1 + (SPREAD_ROUNDS * share).round() as u32));
        }
        let replicas = topic.topic.replicas.value;
        if (2..brokers).contains(&replicas) {
            least = least.max(match self.failed_brokers {
                0 | 1 => 0,
                2 => PARTITIONS_PER_PAIR * brokers * (brokers - 1) / (replicas * (replicas - 1)),
                _ => real,
            });
        }

        let mut candidates = (least.min(real).next_multiple_of(round)..real).step_by(round as usize);
        let suits_consumers =
            |count: &u32| topic.consumers.iter().all(|it| self.members_of(it, topic, *count).is_some());
        candidates.find(suits_consumers).unwrap_or(real)
    }

    /// The clients of a consumer load for this many partitions. `None` if no number behaves like the real one.
    fn members_of(&self, load: &Load, topic: &TopicDemand<'_>, partitions: u32) -> Option<u32> {
        let handling = &load.options.shape.handling;
        if self.fixed_loads.contains(load.name.value.as_str()) {
            let counts_partitions = handling.works() || handling.autoscale.is_some() || handling.queue.is_some();
            return (!counts_partitions && partitions.is_multiple_of(load.clients)).then_some(load.clients);
        }

        let real_share = f64::from(topic.topic.partitions) / f64::from(load.clients);
        let members = ((f64::from(partitions) / real_share).round() as u32).max(1).next_multiple_of(rack_count(load));
        let share = f64::from(partitions) / f64::from(members);

        // The backlog of a failed broker falls on few members, unless each member has a partition on every broker.
        let brokers = f64::from(self.scenario.cluster.brokers);
        let keeps_ratio = (share.min(brokers) / real_share.min(brokers) - 1.0).abs() <= 0.1;
        let keeps_busiest = (share.ceil() / share - real_share.ceil() / real_share).abs() <= 0.02;
        (handling.time.is_none() || keeps_ratio && keeps_busiest).then_some(members)
    }
}

fn rack_count(load: &Load) -> u32 {
    load.options.shape.racks.len().max(1) as u32
}

/// Whether one client of a load cannot represent several.
fn has_individual_clients(load: &Load) -> bool {
    let options = &load.options;
    let handling = &options.shape.handling;
    let changes_members = handling.autoscale.is_some() || !handling.members.is_empty() || options.lifetime > 0;
    let stalls_one = handling.slow.is_some() || handling.poison.is_some() || options.silence > 0;
    let follows_partitions = handling.threads.is_some_and(|threads| threads.order == ThreadOrder::Partition)
        || handling.time.is_some() && !options.shape.more_topics.is_empty();
    let is_uneven = !load.clients.is_multiple_of(rack_count(load));
    changes_members || stalls_one || follows_partitions || is_uneven || options.transacts() || handling.queue.is_some()
}

/// Whether some partitions of a topic get noticeably more records than others.
fn is_skewed(topic: &TopicDemand<'_>) -> bool {
    let even_keys = EVEN_KEYS_PER_PARTITION * u64::from(topic.topic.partitions);
    topic.writers.iter().any(|load| {
        let keys = if let Work::Produce(produce) = &load.work { produce.keys } else { Keys::None };
        let has_few_keys = matches!(keys, Keys::Uniform(count) if count < even_keys);
        has_few_keys || load.options.shape.zipf.is_some() || load.options.partitions > 0
    })
}

/// Whether a topic configuration throttles individual replicas.
fn names_replicas(config: &BTreeMap<String, String>) -> bool {
    config.iter().any(|(name, value)| name.ends_with(".throttled.replicas") && value.contains(':'))
}

/// Whether a bandwidth applies to each pair of hosts, so that the number of pairs matters.
fn has_pair_limits(scenario: &Scenario) -> bool {
    let hardware = &scenario.hardware;
    let racks = &hardware.costs.between_racks;
    let is_narrow =
        |action: &Action| matches!(action, Action::Network(NetworkAction::SlowLink { mbit_s: Some(_), .. }));
    hardware.link.mbit_s.or(racks.all.mbit_s).is_some()
        || hardware.hosts.values().any(|(link, _)| link.mbit_s.is_some())
        || racks.pairs.iter().any(|pair| pair.link.mbit_s.is_some())
        || scenario.faults.iter().any(|fault| is_narrow(&fault.action))
}

fn terms_of(fault: &FaultLine) -> Vec<&NodeTerm> {
    match fault.action.target() {
        Target::Hosts(hosts) => hosts.iter().map(|host| &host.value).collect(),
        Target::Link(link) => link.value.terms().collect(),
        Target::Nobody => Vec::new(),
    }
}

/// The most brokers that faults affect at a time. A rack counts once, because it has one replica of each partition.
fn failed_brokers(scenario: &Scenario) -> u32 {
    let are_voters = scenario.cluster.controllers == 0;
    let brokers_in = |term: &NodeTerm| match term {
        NodeTerm::Host(host) => u32::from(is_broker(host) && !host.contains('-')),
        NodeTerm::Controller => u32::from(are_voters),
        NodeTerm::Minority | NodeTerm::Majority => u32::from(are_voters) * scenario.cluster.brokers / 2,
        // It reaches every partition in any layout.
        NodeTerm::Nodes | NodeTerm::Except(_) => 0,
        _ => 1,
    };

    let mut spans = Vec::new();
    for fault in scenario.faults.iter().filter(|it| !matches!(it.action, Action::Reassignment(_) | Action::Heal(_))) {
        let brokers: u32 = terms_of(fault).into_iter().map(brokers_in).sum();
        let start = start_of(scenario, fault);
        let length = fault.lasts.or(fault.restart_after).unwrap_or(u64::MAX).saturating_add(AFTERMATH);
        let at_a_time = if fault.action.kind() == FaultKind::Roll { brokers.min(1) } else { brokers };
        spans.push((start..start.saturating_add(length), at_a_time));
    }
    let failed_at = |at: u64| spans.iter().filter(|(span, _)| span.contains(&at)).map(|(_, count)| count).sum();
    spans.iter().map(|(span, _)| failed_at(span.start)).max().unwrap_or(0)
}
