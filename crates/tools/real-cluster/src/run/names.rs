//! The names that a run uses on its cluster, and the share of a scenario that one of several shards plays.

use std::collections::BTreeMap;

use history::Run;
use load::generator::Interval;
use protocol::{Str, TopicPartition};
use scenario::{Action, GiveUp, PhaseRate, Poison, RateSource, Rise, Scenario, TopicOrder, Work};

/// What stands before the name of a run in its prefix.
pub(crate) const PREFIX: &str = "wavetank-";

/// Translates between the names of a scenario and those on the cluster.
///
/// Each shard has topics of its own, so that none waits for another, and none deletes what another still reads. Shard
/// K of N has the partitions K - 1, K - 1 + N, … of the scenario.
#[derive(Clone, Debug)]
pub struct Names {
    prefix: String,
    /// Counted from 0.
    shard: i32,
    shards: i32,
}

/// Why shards cannot share a plan.
#[derive(Debug, thiserror::Error)]
pub enum ShareError {
    #[error("the {partitions} partitions of {topic} cannot be divided evenly among {shards} shards")]
    UnevenPartitions { topic: String, partitions: u32, shards: u32 },
    #[error("sharded runs need phases with fixed lengths and rates, but phase {phase} varies at run time")]
    VariablePhase { phase: String },
}

impl Default for Names {
    fn default() -> Self {
        Self::new(String::new(), 1, 1)
    }
}

impl Names {
    /// `shard` is from 1 to `shards`.
    pub const fn new(prefix: String, shard: u16, shards: u16) -> Self {
        Self { prefix, shard: shard as i32 - 1, shards: shards as i32 }
    }

    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// What the names of all runs with the same `--prefix` begin with.
    pub(crate) fn prefix_of_all(&self) -> &str {
        self.prefix.rfind(PREFIX).map_or("", |at| &self.prefix[..at + PREFIX.len()])
    }

    pub(crate) const fn is_shard(&self) -> bool {
        self.shards > 1
    }

    pub fn real(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub(crate) fn shown<'a>(&self, name: &'a str) -> &'a str {
        name.strip_prefix(&self.prefix).unwrap_or(name)
    }

    pub(crate) fn shown_partition(&self, real: &TopicPartition) -> TopicPartition {
        TopicPartition::new(self.shown(&real.topic), real.partition * self.shards + self.shard)
    }

    /// This shard's part of a plan. Only the first one has the faults.
    pub fn share(&self, plan: &Scenario) -> Result<Scenario, ShareError> {
        let mut part = plan.clone();
        if !self.is_shard() {
            return Ok(part);
        }
        let shards = self.shards.unsigned_abs();
        let rate = |rate: &mut u64| *rate = rate.div_ceil(shards.into());
        for topic in &mut part.topics {
            if !topic.partitions.is_multiple_of(shards) {
                let partitions = topic.partitions;
                return Err(ShareError::UnevenPartitions { topic: topic.name.value.clone(), partitions, shards });
            }
            topic.partitions /= shards;
        }
        for load in &mut part.loads {
            load.clients = load.clients.div_ceil(shards);
            if let Work::Produce(produce) = &mut load.work {
                rate(&mut produce.pace.rate);
            }
            if let RateSource::Steps(steps) = &mut load.options.shape.rate {
                for step in steps {
                    rate(&mut step.rate);
                }
            }
        }
        for phase in &mut part.phases {
            let has_condition = phase.has_condition();
            let own = phase.pacing.rate.as_mut().map(|rate| &mut rate.value);
            if has_condition || phase.pacing.stops_when_saturated || matches!(own, Some(PhaseRate::OfCapacity(_))) {
                return Err(ShareError::VariablePhase { phase: phase.name.value.clone() });
            }
            match own {
                Some(PhaseRate::Fixed(fixed)) => rate(fixed),
                Some(PhaseRate::Ramp(ramp)) => {
                    rate(&mut ramp.from);
                    rate(&mut ramp.to);
                    if let Rise::Rate(more) = &mut ramp.step {
                        rate(more);
                    }
                }
                _ => {}
            }
        }
        part.expect.slo.clear();
        if self.shard != 0 {
            part.faults.clear();
            part.expect.reach.clear();
        }
        Ok(part)
    }

    /// The plan with the names on the cluster. Those of clients and transactions follow from the names of the loads.
    pub(crate) fn real_plan(&self, plan: &Scenario) -> Scenario {
        let mut real = plan.clone();
        let rename = |name: &mut String| name.insert_str(0, &self.prefix);
        for topic in &mut real.topics {
            rename(&mut topic.name.value);
        }
        // These decide which partitions the workloads use.
        for line in &mut real.faults {
            if let Action::Topic(action) = &mut line.action
                && matches!(action.order, TopicOrder::AddPartitions(_) | TopicOrder::Delete | TopicOrder::Recreate)
            {
                rename(&mut action.topic.value);
            }
        }
        for load in &mut real.loads {
            rename(&mut load.name.value);
            if let Some(topic) = &mut load.options.copies_to {
                rename(&mut topic.value);
            }
            for topic in &mut load.options.shape.more_topics {
                rename(&mut topic.value);
            }
            if let Some(Poison { then: GiveUp::DeadLetter(topic), .. }) = &mut load.options.shape.handling.poison {
                rename(&mut topic.value);
            }
            if let Some(queue) = &mut load.options.shape.handling.queue {
                rename(&mut queue.group);
            }
            match &mut load.work {
                Work::Produce(produce) => rename(&mut produce.topic.value),
                Work::Consume { topic, group } => {
                    rename(&mut topic.value);
                    if let Some(group) = group {
                        rename(&mut group.name);
                    }
                }
                Work::Echo { .. } | Work::Fuzzer { .. } => {}
            }
        }
        real
    }

    /// Gives what clients have seen the names of the scenario.
    pub(crate) fn show(&self, run: &mut Run<'_>) {
        // The sends of a topic share its name.
        let mut known: BTreeMap<Str, Str> = BTreeMap::new();
        let mut short = |name: &mut Str| {
            *name = known.entry(name.clone()).or_insert_with(|| self.shown(name).into()).clone();
        };
        let text = |name: &mut String| *name = self.shown(name).to_owned();
        let history = run.history.to_mut();
        for partition in &mut history.partitions {
            short(&mut partition.topic);
        }
        history.sends.rename(|partition| short(&mut partition.topic));
        for deletion in &mut history.deletions {
            short(&mut deletion.partition.topic);
        }
        for load in &mut history.loads {
            text(&mut load.name);
            text(&mut load.topic);
            if let Some(group) = &mut load.group {
                text(&mut group.name);
            }
        }
        for group in history.queues.groups.values_mut() {
            text(group);
        }
        for drain in &mut history.queues.drains {
            text(&mut drain.group);
            self.show_keys(&mut drain.lags);
        }
        for transaction in &mut history.transactions {
            short(&mut transaction.id);
            for bookmark in &mut transaction.bookmark.iter_mut() {
                short(&mut bookmark.group);
                short(&mut bookmark.partition.topic);
            }
        }
        let back = run.read_back.to_mut();
        self.show_keys(&mut back.partitions);
        self.show_keys(&mut back.committed);
        for group in &mut run.groups {
            text(&mut group.name);
            if let Some(offsets) = &mut group.offsets {
                self.show_keys(offsets);
            }
        }
    }

    /// The same for the generator's clients.
    pub(crate) fn show_runs(&self, seen: &mut history_checks::runs::Observed) {
        for log in &mut seen.logs {
            log.partition = self.shown_partition(&log.partition);
        }
        let readers = seen.readings.iter_mut().map(|reading| &mut reading.name);
        for name in seen.writers.iter_mut().map(|writer| &mut writer.name).chain(readers) {
            *name = self.shown(name).to_owned();
        }
    }

    /// The same for the metrics of a watch.
    pub(crate) fn show_interval(&self, interval: &mut Interval) {
        let text = |name: &mut String| *name = self.shown(name).to_owned();
        for load in &mut interval.loads {
            text(&mut load.topic);
        }
        for reader in &mut interval.readers {
            text(&mut reader.name);
            text(&mut reader.topic);
        }
        for outage in interval.outages.iter_mut().chain(&mut interval.open_outages) {
            outage.partition = self.shown_partition(&outage.partition);
        }
    }

    fn show_keys<V, M>(&self, map: &mut M)
    where
        M: Default + IntoIterator<Item = (TopicPartition, V)> + FromIterator<(TopicPartition, V)>,
    {
        *map = std::mem::take(map).into_iter().map(|(key, value)| (self.shown_partition(&key), value)).collect();
    }
}

#[cfg(test)]
mod tests {

    use collections::StableSort;

    use super::*;

    const PLAN: &str = r#"schema = 2
name = "shared"
about = "Six partitions."
cluster.brokers = 3
topics.t = { partitions = 6, replicas = 3 }
load.w = { produce = "t", rate = "900/s", clients = 4 }
timeline.phases = [{ name = "work", for = "20s" }]
timeline.faults = [{ at = "work", kill = "b1", restart_after = "1s" }]
expect = {}"#;

    #[test]
    fn shards_have_each_partition_once_and_together_the_whole_rate() {
        let plan = scenario::good(PLAN);
        let mut partitions = Vec::new();
        let mut rate = 0;
        let mut faults = 0;
        for names in (1..=3).map(|shard| Names::new(format!("p{shard}-"), shard, 3)) {
            let part = names.real_plan(&names.share(&plan).unwrap());
            partitions.extend(scenario::setup::setup(&part).partitions().map(|it| names.shown_partition(&it)));
            let Work::Produce(produce) = &part.loads[0].work else { panic!("it produces") };
            rate += produce.pace.rate;
            faults += part.faults.len();
        }
        partitions.stable_sort();
        assert_eq!(partitions, (0..6).map(|number| TopicPartition::new("t", number)).collect::<Vec<_>>());
        assert_eq!((rate, faults), (900_000, 1));
        assert!(Names::new(String::new(), 1, 4).share(&plan).unwrap_err().to_string().contains("6 partitions"));
    }
}
