//! Generates the random values of `[swarm]`, and applies them to the scenario.
//!
//! Each key of `[swarm]` has its own random stream, so adding a key does not change the values of the others.

use crate::generate::dice::Dice;
use crate::model::internal_topic::InternalTopic;
use crate::model::swarm::{Choice, GeneratedValue, SwarmLine};
use crate::model::{GroupAssignor, IDEMPOTENT_IN_FLIGHT, Scenario, Work};
use crate::parse::reader::variation::put;

impl SwarmLine {
    /// Generates the value of this key for a seed.
    pub(crate) fn draw(&self, seed: u64) -> GeneratedValue {
        let mut dice = Dice::new(seed, &format!("swarm/{}", self.place()));
        match &self.choice {
            Choice::OneOf(list) => dice.pick(list).clone(),
            Choice::Even(from, to) => GeneratedValue::Number(dice.uniform(*from, *to)),
            Choice::Log(from, to) if self.is_size() => GeneratedValue::Number(dice.log_uniform_size(*from, *to)),
            Choice::Log(from, to) => GeneratedValue::Number(dice.log_uniform(*from, *to)),
            Choice::Theme(share, _) => GeneratedValue::Number(dice.chance(*share).into()),
        }
    }

    /// The smallest value that this key can get.
    pub(crate) fn least(&self) -> GeneratedValue {
        match &self.choice {
            Choice::OneOf(list) => list
                .iter()
                .min_by_key(|value| match value {
                    GeneratedValue::Number(number) => *number,
                    GeneratedValue::Word(_) => 0,
                })
                .expect("never empty")
                .clone(),
            Choice::Even(from, _) | Choice::Log(from, _) => GeneratedValue::Number(*from),
            Choice::Theme(..) => GeneratedValue::Number(0),
        }
    }

    /// The extreme values other than [`Self::least`]: the greatest number, and all non-numeric values.
    fn other_extremes(&self) -> impl Iterator<Item = GeneratedValue> {
        let all = match &self.choice {
            Choice::OneOf(list) => list.clone(),
            Choice::Even(_, to) | Choice::Log(_, to) => vec![GeneratedValue::Number(*to)],
            Choice::Theme(..) => Vec::new(),
        };
        let number =
            |value: &GeneratedValue| if let GeneratedValue::Number(number) = value { Some(*number) } else { None };
        let greatest = all.iter().filter_map(number).max().map(GeneratedValue::Number);
        let least = self.least();
        all.into_iter()
            .filter(move |value| number(value).is_none())
            .chain(greatest)
            .filter(move |extreme| *extreme != least)
    }
}

/// Applies the random values of `seed` to the scenario. Returns the path and the value of each key.
pub fn apply_random_values(scenario: &mut Scenario, seed: u64) -> Vec<(String, String)> {
    let lines = std::mem::take(&mut scenario.swarm);
    let mut values = Vec::new();
    for line in &lines {
        let value = line.draw(seed);
        put(scenario, line, &value);
        values.push((line.place(), line.show(&value)));
    }
    if !lines.is_empty() {
        make_consistent(scenario);
    }
    values
}

/// The scenario with the smallest value for each key. The lints use it to check that every host and partition that the
/// file names exists in every seed.
pub fn least(scenario: &Scenario) -> Scenario {
    let mut scenario = scenario.clone();
    for line in std::mem::take(&mut scenario.swarm) {
        put(&mut scenario, &line, &line.least());
    }
    make_consistent(&mut scenario);
    scenario
}

/// The extreme scenarios with which the lints check that the cluster works in every seed.
///
/// The first has the smallest value for each key, but keeps one client in every workload. Each further scenario differs
/// from the first in one relevant key, which has another extreme value. A scenario without `[swarm]` yields only
/// itself.
pub fn corners(scenario: &Scenario) -> impl Iterator<Item = Scenario> {
    let mut base = Scenario { swarm: Vec::new(), chaos: None, ..scenario.clone() };
    for line in &scenario.swarm {
        let least =
            if line.path == ["load", line.owner(), "clients"] { GeneratedValue::Number(1) } else { line.least() };
        put(&mut base, line, &least);
    }

    let relevant_lines = scenario.swarm.iter().filter(|line| line.lints_extremes);
    let variations = relevant_lines.flat_map(|line| line.other_extremes().map(move |extreme| Some((line, extreme))));
    [None].into_iter().chain(variations).map(move |extreme| {
        let mut corner = base.clone();
        if let Some((line, extreme)) = extreme {
            put(&mut corner, line, &extreme);
        }
        if !scenario.swarm.is_empty() {
            make_consistent(&mut corner);
        }
        corner
    })
}

/// Resolves the conflicts between values that were generated independently of each other.
fn make_consistent(scenario: &mut Scenario) {
    // A topic cannot have more replicas than there are brokers, or require more in-sync replicas than it has.
    let broker_min_isr = scenario.cluster.config.get("min.insync.replicas").and_then(|text| text.parse::<u32>().ok());
    for topic in &mut scenario.topics {
        topic.replicas.value = topic.replicas.value.min(scenario.cluster.brokers);
        let replicas = topic.replicas.value;
        let topic_min_isr = topic.config.get("min.insync.replicas").and_then(|text| text.parse::<u32>().ok());
        if topic_min_isr.or(broker_min_isr).is_some_and(|min_isr| min_isr > replicas) {
            topic.config.insert("min.insync.replicas".to_owned(), replicas.to_string());
        }
    }

    // The same holds for the internal topics.
    let config = &mut scenario.cluster.config;
    for topic in InternalTopic::ALL {
        let mut limit = scenario.cluster.brokers;
        for name in [topic.replicas_property()].into_iter().chain(topic.min_isr_property()) {
            if let Some(number) = config.get(&name).and_then(|text| text.parse().ok()) {
                limit = limit.min(number);
                config.insert(name, limit.to_string());
            }
        }
    }

    // Remove the workloads that got no clients, and all references to them.
    for load in scenario.loads.extract_if(.., |load| load.clients == 0) {
        if let Some(security) = &mut scenario.security {
            security.forget(&load.name.value);
        }
        for names in scenario.phases.iter_mut().flat_map(|phase| [&mut phase.pause, &mut phase.resume]) {
            names.retain(|name| name.value != load.name.value);
        }
    }

    // Transactions require idempotence and acks=all. Another producer is idempotent only if its settings allow that. A
    // group needs an assignor that exists in its protocol.
    for load in &mut scenario.loads {
        match &mut load.work {
            Work::Produce(produce) if load.options.transacts() => {
                produce.acks = -1;
                produce.idempotent = true;
                produce.in_flight = produce.in_flight.min(IDEMPOTENT_IN_FLIGHT);
            }
            Work::Produce(produce) => produce.idempotent &= produce.may_be_idempotent(),
            Work::Consume { group: Some(group), .. } if !group.assignor.fits(group.protocol) => {
                group.assignor = GroupAssignor::first(group.protocol);
            }
            Work::Consume { .. } | Work::Echo { .. } | Work::Fuzzer { .. } => {}
        }
    }
}
