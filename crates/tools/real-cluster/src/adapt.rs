//! Gives a plan the nodes and settings that a cluster really has, so that bounds and checks follow from those.

use std::collections::BTreeMap;

use crate::options::OpenCounts;
use crate::probe::TopicDefaults;
use crate::run::{Survey, TOPIC_KEYS};
use collections::SortedSet;
use history::hosts::is_broker;
use scenario::node::{FAST, number, properties};
use scenario::{Effective, NodeTerm, Scenario, Severity, Target, Timers, quoted};
use wording::counted;

/// The properties that checks depend on, besides timeouts and the defaults of topics.
const LIFETIMES: &[&str] = &["producer.id.expiration.ms", "offsets.retention.minutes"];

/// A cluster counts as fast only if it shows these, and no timeout that differs.
const SIGNS_OF_FAST: &[&str] = &["broker.session.timeout.ms", "group.min.session.timeout.ms"];

/// The keys that a topic gets as its own if the cluster hides their defaults. Many checks depend on them.
const STATED_KEYS: &[&str] = &["cleanup.policy", "delete.retention.ms"];

/// The longest retention of a run's topics, after which the cluster frees their space even if nobody cleans up.
const DAY_MS: u64 = 86_400_000;

/// Why a plan does not fit a cluster.
#[derive(Debug, thiserror::Error)]
pub enum AdaptError {
    #[error("the scenario does not fit the cluster ({}): {}", differences.join("; "), problems.join("; "))]
    Rejected { differences: Vec<String>, problems: Vec<String> },
    #[error(
        "`minority` and `majority` need either dedicated controllers or a cluster in which every broker is a voter"
    )]
    MixedVoters,
}

pub(crate) const IGNORED_THREADS: &str =
    "num.io.threads, num.network.threads and num.replica.fetchers apply only to simulated brokers";

/// The plan on this cluster, and how the cluster differs from the plan's.
pub fn adapt(
    plan: &Scenario,
    survey: &Survey,
    defaults: TopicDefaults,
    open: &OpenCounts,
) -> Result<(Scenario, Vec<String>), AdaptError> {
    let brokers = survey.nodes.iter().filter(|node| is_broker(&node.host)).count();
    let controllers = survey.nodes.len() - brokers;
    let mut sets = vec![format!("cluster.brokers={brokers}"), format!("cluster.controllers={controllers}")];
    let mut differences = Vec::new();
    for (what, has, wanted) in
        [("broker", brokers, plan.cluster.brokers), ("dedicated controller", controllers, plan.cluster.controllers)]
    {
        if has != wanted as usize {
            differences.push(format!("{}, not {wanted}", counted(has, what)));
        }
    }
    let has_assignment = plan.topics.iter().any(|topic| plan.assignment(&topic.name.value).is_some());
    if has_assignment && brokers != plan.cluster.brokers as usize {
        differences.push("the cluster places the replicas, because `assignment` is for other brokers".to_owned());
    }
    if !plan.racks_of_clients().is_empty() || !plan.hardware.costs.between_racks.is_empty() {
        differences.push("all clients run on this machine, and links between racks are not modelled".to_owned());
    }
    if scenario::sets_thread_pools(plan) {
        differences.push(IGNORED_THREADS.to_owned());
    }
    if plan.loads.iter().any(scenario::buffers::are_set) {
        differences.push("the clients use the OS defaults for send.buffer.bytes and receive.buffer.bytes".to_owned());
    }
    let mut plain = plan.clone();
    plain.cluster.host_config.clear();
    differences.extend(take_counts(&mut plain, defaults, open));
    let own = properties(&plain, "b1");
    let known = scenario::property_names(false);
    let names = FAST.iter().map(|(name, _)| *name).chain(LIFETIMES.iter().copied());
    let names = names.chain(TOPIC_KEYS.iter().map(|(_, property)| *property));
    let names: SortedSet<&str> = names.chain(plan.cluster.config.keys().map(String::as_str)).collect();
    let mut timeouts = 0;
    for (name, value) in survey.properties.iter().flatten().filter(|(name, _)| names.contains(name.as_str())) {
        let is_timeout = FAST.iter().any(|(known, _)| known == name);
        let wanted = own.get(name).cloned().or(is_timeout.then(|| number(&own, name).to_string()));
        match wanted.filter(|wanted| wanted.trim() != value) {
            Some(_) if is_timeout && plan.cluster.timers == Timers::Fast && !plan.cluster.config.contains_key(name) => {
                timeouts += 1
            }
            Some(wanted) => differences.push(format!("{name}={value}, not {wanted}")),
            None => {}
        }
        if known.contains(&name.as_str()) {
            sets.push(format!("cluster.config.{}={}", quoted(name), quoted(value)));
        }
    }
    let is_shown = |name: &str| survey.properties.as_ref().is_some_and(|shown| shown.contains_key(name));
    // No bound may follow from a short timeout that the cluster has not shown. A least value is no part of a bound.
    for (name, _) in FAST {
        if !is_shown(name) && !name.contains(".min.") && number(&own, name) < number(&BTreeMap::new(), name) {
            plain.cluster.config.remove(*name);
        }
    }
    if timeouts > 0 {
        sets.push("cluster.timers=kafka".to_owned());
        differences.push(format!(
            "{timeouts} timeouts differ from timers = \"fast\", so the clients use Kafka's default timeouts"
        ));
    } else if plan.cluster.timers == Timers::Fast && !SIGNS_OF_FAST.iter().all(|name| is_shown(name)) {
        sets.push("cluster.timers=kafka".to_owned());
        differences.push(
            "the cluster does not report the timeouts of timers = \"fast\", so the clients use Kafka's defaults"
                .to_owned(),
        );
    }
    match &survey.properties {
        None => differences
            .push("the cluster does not report its configuration, so time bounds assume Kafka's defaults".to_owned()),
        Some(shown) => {
            let unknown =
                plan.cluster.config.keys().filter(|name| !shown.contains_key(*name) && !name.starts_with("wavetank."));
            differences.extend(unknown.map(|name| format!("{name} is not set")));
        }
    }
    differences.extend(
        plan.cluster.host_config.keys().map(|host| format!("config_{host} is not compared with the real broker")),
    );
    plain.cluster.host_config = survey
        .racks
        .iter()
        .map(|(host, rack)| (host.clone(), BTreeMap::from([("broker.rack".to_owned(), rack.clone())])))
        .collect();

    let mut adapted = match scenario::read(&plan.name, plain.resolved().as_bytes(), &sets) {
        Ok(reading) => reading.scenario,
        Err(rejection) => {
            let errors = rejection.problems.list.iter().filter(|problem| problem.severity == Severity::Error);
            let problems = errors.map(|problem| problem.title.clone()).collect();
            return Err(AdaptError::Rejected { differences, problems });
        }
    };
    if survey.voters.len() != adapted.cluster.controller_hosts().len() && names_voters(plan) {
        return Err(AdaptError::MixedVoters);
    }
    let effective = Effective::of(plan);
    for (topic, wanted) in adapted.topics.iter_mut().zip(&plan.topics) {
        let mut retention_ms = defaults.retention_ms.unwrap_or(DAY_MS).min(DAY_MS);
        if wanted.config.contains_key("retention.ms")
            && let Some(own) = effective.limits(wanted, "retention.ms").min()
        {
            retention_ms = own.min(DAY_MS);
        }
        topic.config.insert("retention.ms".to_owned(), retention_ms.to_string());
        for (key, property) in TOPIC_KEYS {
            let is_needed = *key == "cleanup.policy" || effective.has_policy(wanted, "compact");
            if STATED_KEYS.contains(key)
                && is_needed
                && !is_shown(property)
                && let Some(value) = effective.at_first(Some(wanted), key).pop_first()
            {
                topic.config.insert((*key).to_owned(), value);
            }
        }
    }
    Ok((adapted, differences))
}

/// Gives the topics without numbers of their own those of the cluster. Returns how they then differ from the plan's.
fn take_counts(plan: &mut Scenario, defaults: TopicDefaults, open: &OpenCounts) -> SortedSet<String> {
    let mut differences = SortedSet::new();
    for topic in &mut plan.topics {
        for (count, default, open, property) in [
            (&mut topic.partitions, defaults.partitions, &open.partitions, "num.partitions"),
            (&mut topic.replicas.value, defaults.replicas, &open.replicas, "default.replication.factor"),
        ] {
            match default {
                _ if !open.contains(&topic.name.value) => {}
                None => drop(differences.insert(format!("the cluster does not report {property}; assuming {count}"))),
                Some(default) if default == *count => {}
                Some(default) => {
                    differences.insert(format!("{property}={default}, not {count}"));
                    *count = default;
                }
            }
        }
    }
    differences
}

fn names_voters(plan: &Scenario) -> bool {
    let is_of_voters = |term: &NodeTerm| matches!(term, NodeTerm::Minority | NodeTerm::Majority);
    plan.faults.iter().any(|fault| match fault.action.target() {
        Target::Hosts(terms) => terms.iter().any(|term| is_of_voters(&term.value)),
        Target::Link(link) => link.value.from.iter().chain(&link.value.to).any(is_of_voters),
        Target::Nobody => false,
    })
}

#[cfg(test)]
mod tests {

    use protocol::NodeId;
    use scenario::timers;

    use super::*;
    use crate::run::Node;

    const PLAN: &str = r#"schema = 2
name = "fast"
about = "Short timeouts."
cluster = { brokers = 1, timers = "fast", config = { "replica.lag.time.max.ms" = 2000 } }
topics.t = { partitions = 1, replicas = 1 }
load.w = { produce = "t", rate = "10/s" }
timeline.phases = [{ name = "work", for = "1s" }]
expect = {}"#;

    fn adapted(properties: Option<BTreeMap<String, String>>) -> Scenario {
        let survey = Survey {
            cluster_id: String::new(),
            nodes: vec![Node::new("b1".to_owned(), NodeId(1), None)],
            voters: Vec::new(),
            racks: BTreeMap::new(),
            properties,
            topics: Vec::new(),
            versions: transport::ApiRanges::stable(),
            round_trip: std::time::Duration::ZERO,
        };
        adapt(&scenario::good(PLAN), &survey, TopicDefaults::default(), &OpenCounts::default()).unwrap().0
    }

    #[test]
    fn timeouts_are_kafkas_unless_the_cluster_shows_others() {
        let few = BTreeMap::from([("log.cleanup.policy".to_owned(), "delete".to_owned())]);
        for shown in [None, Some(few)] {
            let plan = adapted(shown.clone());
            assert_eq!(plan.cluster.timers, Timers::Kafka);
            assert_eq!(timers::number(&plan, "replica.lag.time.max.ms"), 30_000);
            assert_eq!(plan.topics[0].config.contains_key("cleanup.policy"), shown.is_none());
        }
        let plan = adapted(Some(properties(&scenario::good(PLAN), "b1")));
        assert_eq!(plan.cluster.timers, Timers::Fast);
        assert_eq!(timers::number(&plan, "replica.lag.time.max.ms"), 2_000);
    }
}
