//! Draws the values of `[swarm]` and puts them into the scenario.
//!
//! Every line draws from its own random stream, so that a new line changes no other.

use crate::generate::dice::Dice;
use crate::model::swarm::{Choice, GeneratedValue, SwarmLine};
use crate::model::{GroupAssignor, IDEMPOTENT_IN_FLIGHT, Scenario, Work};
use crate::parse::reader::variation::put;

impl SwarmLine {
    /// The value that this seed draws.
    pub(crate) fn draw(&self, seed: u64) -> GeneratedValue {
        let mut dice = Dice::new(seed, &format!("swarm/{}", self.place()));
        match &self.choice {
            Choice::OneOf(list) => dice.pick(list).clone(),
            Choice::Even(from, to) => GeneratedValue::Number(dice.even(*from, *to)),
            Choice::Log(from, to) if self.is_size() => GeneratedValue::Number(dice.log_binary(*from, *to)),
            Choice::Log(from, to) => GeneratedValue::Number(dice.log(*from, *to)),
            Choice::Theme(share, _) => GeneratedValue::Number(dice.share(*share).into()),
        }
    }

    /// The smallest value that can be drawn.
    pub(crate) fn least(&self) -> GeneratedValue {
        match &self.choice {
            Choice::OneOf(list) => list
                .iter()
                .min_by_key(|drawn| match drawn {
                    GeneratedValue::Number(number) => *number,
                    GeneratedValue::Word(_) => 0,
                })
                .expect("never empty")
                .clone(),
            Choice::Even(from, _) | Choice::Log(from, _) => GeneratedValue::Number(*from),
            Choice::Theme(..) => GeneratedValue::Number(0),
        }
    }

    /// The greatest number that can be drawn, and all words, without [`Self::least`].
    fn other_ends(&self) -> impl Iterator<Item = GeneratedValue> {
        let all = match &self.choice {
            Choice::OneOf(list) => list.clone(),
            Choice::Even(_, to) | Choice::Log(_, to) => vec![GeneratedValue::Number(*to)],
            Choice::Theme(..) => Vec::new(),
        };
        let number =
            |drawn: &GeneratedValue| if let GeneratedValue::Number(number) = drawn { Some(*number) } else { None };
        let greatest = all.iter().filter_map(number).max().map(GeneratedValue::Number);
        let least = self.least();
        all.into_iter().filter(move |drawn| number(drawn).is_none()).chain(greatest).filter(move |end| *end != least)
    }
}

/// Puts the values that `seed` draws into the scenario. Returns the place and the value of each line.
pub fn draw(scenario: &mut Scenario, seed: u64) -> Vec<(String, String)> {
    let lines = std::mem::take(&mut scenario.swarm);
    let drawn = lines
        .iter()
        .map(|line| {
            let drawn = line.draw(seed);
            put(scenario, line, &drawn);
            (line.place(), line.show(&drawn))
        })
        .collect();
    if !lines.is_empty() {
        fit(scenario);
    }
    drawn
}

/// The scenario with the smallest value of each line, to check whether everything that it names exists for every
/// seed.
pub fn least(scenario: &Scenario) -> Scenario {
    let mut scenario = scenario.clone();
    for line in std::mem::take(&mut scenario.swarm) {
        put(&mut scenario, &line, &line.least());
    }
    fit(&mut scenario);
    scenario
}

/// The scenarios that show whether the cluster works for every seed: the one with the smallest values and all loads,
/// and for each line that decides about that, the same with its other ends. Without `[swarm]` it is the scenario
/// itself.
pub fn corners(scenario: &Scenario) -> impl Iterator<Item = Scenario> {
    let mut base = Scenario { swarm: Vec::new(), chaos: None, ..scenario.clone() };
    for line in &scenario.swarm {
        let least =
            if line.path == ["load", line.owner(), "clients"] { GeneratedValue::Number(1) } else { line.least() };
        put(&mut base, line, &least);
    }
    let decisive = scenario.swarm.iter().filter(|line| line.lints_extremes);
    let ends = decisive.flat_map(|line| line.other_ends().map(move |end| Some((line, end))));
    [None].into_iter().chain(ends).map(move |end| {
        let mut corner = base.clone();
        if let Some((line, end)) = end {
            put(&mut corner, line, &end);
        }
        if !scenario.swarm.is_empty() {
            fit(&mut corner);
        }
        corner
    })
}

/// Adjusts values that were drawn independently: a topic has no more replicas than there are brokers and needs no
/// more in-sync replicas than it has, a producer is idempotent only if its other values allow it, and a group has an
/// assignor of its protocol.
fn fit(scenario: &mut Scenario) {
    let of_nodes = scenario.cluster.config.get("min.insync.replicas").and_then(|text| text.parse::<u32>().ok());
    for topic in &mut scenario.topics {
        topic.replicas.value = topic.replicas.value.min(scenario.cluster.brokers);
        let replicas = topic.replicas.value;
        let own = topic.config.get("min.insync.replicas").and_then(|text| text.parse::<u32>().ok());
        if own.or(of_nodes).is_some_and(|least| least > replicas) {
            topic.config.insert("min.insync.replicas".to_owned(), replicas.to_string());
        }
    }
    // A load without clients is left out.
    for load in scenario.loads.extract_if(.., |load| load.clients == 0) {
        if let Some(security) = &mut scenario.security {
            security.forget(&load.name.value);
        }
        for names in scenario.phases.iter_mut().flat_map(|phase| [&mut phase.pause, &mut phase.resume]) {
            names.retain(|name| name.value != load.name.value);
        }
    }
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
