//! Plans with fewer hosts, topics, partitions, clients and records, and with more defaults.

use scenario::{Arrivals, Hardware, Load, Pace, Produce, Scenario, Work};

use super::case::{Case, renamed};

/// Smaller numbers to try in place of one, the smallest first.
fn below(number: u32) -> Vec<u32> {
    let mut list = vec![1, number / 2, number.saturating_sub(1)];
    list.retain(|smaller| (1..number).contains(smaller));
    list.dedup();
    list
}

/// The plan with the names from `kept` on replaced in its faults by those before, beginning with the one at `first`.
fn folded(plan: &Scenario, names: &[String], kept: u32, first: usize) -> Option<Scenario> {
    let (kept, gone) = names.split_at(kept as usize);
    let pairs = gone.iter().zip(kept.iter().cycle().skip(first));
    renamed(plan, None, &pairs.map(|(old, new)| (old.as_str(), new.as_str())).collect::<Vec<_>>())
}

/// Fewer brokers, down to `least`. The faults of those that are gone strike others.
pub fn fewer_brokers(case: &Case, least: u32) -> Vec<Scenario> {
    let cluster = &case.plan.cluster;
    let mut plans = Vec::new();
    for brokers in [least, cluster.brokers - 1].into_iter().filter(|it| (least..cluster.brokers).contains(it)) {
        let plan = case.with(|plan| {
            plan.cluster.brokers = brokers;
            let hosts = plan.cluster.hosts();
            plan.cluster.host_config.retain(|host, _| hosts.contains(host));
            plan.hardware.hosts.retain(|host, _| hosts.contains(host));
            plan.topics.iter_mut().for_each(|topic| topic.replicas.value = topic.replicas.value.min(brokers));
            for (name, value) in
                plan.topics.iter_mut().flat_map(|topic| &mut topic.config).chain(&mut plan.cluster.config)
            {
                let counts_replicas =
                    ["min.insync.replicas", "replication.factor", "min.isr"].iter().any(|it| name.ends_with(it));
                if counts_replicas && value.parse().is_ok_and(|number: u32| number > brokers) {
                    *value = brokers.to_string();
                }
            }
        });
        plans.extend((0..3).filter_map(|first| folded(&plan, &cluster.broker_hosts(), brokers, first)));
    }
    plans
}

/// The brokers are the controllers too, or there is one controller.
pub fn fewer_controllers(case: &Case) -> Vec<Scenario> {
    let cluster = &case.plan.cluster;
    let fewer = |controllers: u32| {
        let plan = case.with(|plan| plan.cluster.controllers = controllers);
        let kept = plan.cluster.controller_hosts();
        folded(&plan, &[kept.clone(), cluster.controller_hosts()].concat(), u32::try_from(kept.len()).ok()?, 0)
    };
    (0..cluster.controllers.min(2)).filter_map(fewer).collect()
}

/// Without a topic and its loads, or without one load.
pub fn fewer_loads(case: &Case) -> Vec<Scenario> {
    let without = |topic: Option<&str>, load: Option<&str>| {
        case.with(|plan| {
            plan.topics.retain(|it| Some(it.name.value.as_str()) != topic);
            plan.loads.retain(|it| Some(it.name.value.as_str()) != load && topic.is_none_or(|topic| !uses(it, topic)));
            for list in plan.phases.iter_mut().flat_map(|phase| [&mut phase.pause, &mut phase.resume]) {
                list.retain(|name| plan.loads.iter().any(|load| load.name.value == name.value));
            }
        })
    };
    let topics = case.plan.topics.iter().rev().map(|topic| without(Some(&topic.name.value), None));
    let loads = case.plan.loads.iter().rev().map(|load| without(None, Some(&load.name.value)));
    topics
        .chain(loads)
        .filter(|plan| !plan.topics.is_empty() && idle_readers(plan) <= idle_readers(&case.plan))
        .collect()
}

/// The number of loads that read a topic which no load writes. `simctl check` warns of each.
fn idle_readers(plan: &Scenario) -> usize {
    let is_written = |name: &str| plan.loads.iter().filter_map(Load::written).any(|topic| topic.value == name);
    plan.loads
        .iter()
        .filter(|load| matches!(&load.work, Work::Consume { topic, .. } if !is_written(&topic.value)))
        .count()
}

fn uses(load: &Load, name: &str) -> bool {
    load.written().is_some_and(|topic| topic.value == name)
        || matches!(&load.work, Work::Consume { topic, .. } if topic.value == name)
}

pub fn fewer_partitions(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (index, topic) in case.plan.topics.iter().enumerate() {
        let names: Vec<String> = (0..topic.partitions).map(|number| format!("{}/{number}", topic.name.value)).collect();
        for count in below(topic.partitions) {
            plans.extend(folded(&case.with(|plan| plan.topics[index].partitions = count), &names, count, 0));
        }
    }
    plans
}

pub fn fewer_clients(case: &Case) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (index, load) in case.plan.loads.iter().enumerate() {
        let names: Vec<String> = (1..=load.clients).map(|number| format!("{}-{number}", load.name.value)).collect();
        for count in below(load.clients) {
            plans.extend(folded(&case.with(|plan| plan.loads[index].clients = count), &names, count, 0));
        }
    }
    plans
}

/// A load sends at a lower rate, but at least `least` records a second; or it sends small records at equal distances.
pub fn less_load(case: &Case, least: u64) -> Vec<Scenario> {
    let mut plans = Vec::new();
    for (index, load) in case.plan.loads.iter().enumerate() {
        let Work::Produce(produce) = &load.work else { continue };
        // Rates are in thousandths.
        let rates = [10, 2].map(|part| produce.pace.rate / 1_000 / part).into_iter().filter(|rate| *rate >= least);
        let mut paces: Vec<_> = rates.map(|rate| Pace { rate: rate * 1_000, ..produce.pace }).collect();
        if produce.pace.rate >= least * 1_000 {
            let record = produce.pace.record.min(100);
            paces.push(Pace { record, arrivals: Arrivals::Uniform, ..produce.pace });
        }
        for pace in paces {
            let work = Work::Produce(Produce { pace, ..produce.clone() });
            plans.push(case.with(|plan| plan.loads[index].work = work));
        }
    }
    plans
}

/// A load has no bursts, silences, new processes or transactions.
pub fn steady_loads(case: &Case) -> Vec<Scenario> {
    let usual = (0..case.plan.loads.len()).filter(|index| case.plan.loads[*index].unusual().is_none());
    usual.map(|index| case.with(|plan| plan.loads[index].habits = Default::default())).collect()
}

/// The number of properties of the cluster and its topics.
pub fn properties(case: &Case) -> usize {
    case.plan.cluster.config.len() + case.plan.topics.iter().map(|topic| topic.config.len()).sum::<usize>()
}

/// `size` properties have their defaults. `min.insync.replicas` stays, since it decides what is promised.
pub fn without_properties(case: &Case, size: usize) -> Vec<Scenario> {
    let without = |from: usize| {
        case.with(|plan| {
            let mut is_kept = (0..).map(|index| !(from..from + size).contains(&index));
            for config in plan.topics.iter_mut().map(|topic| &mut topic.config).chain([&mut plan.cluster.config]) {
                config.retain(|name, _| is_kept.next() == Some(true) || name == "min.insync.replicas");
            }
        })
    };
    (0..properties(case)).step_by(size).map(without).collect()
}

pub fn plain_hardware(case: &Case) -> Vec<Scenario> {
    vec![case.with(|plan| plan.hardware = Hardware::default()), case.with(|plan| plan.cluster.host_config.clear())]
}

/// The listeners are plain.
pub fn without_security(case: &Case) -> Vec<Scenario> {
    vec![case.with(|plan| plan.security = None)]
}
