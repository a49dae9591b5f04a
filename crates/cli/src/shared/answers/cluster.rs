//! The cluster that `whatif` and `survive` test, from a scenario, a broker's properties and options.

use std::path::PathBuf;

use clap::Args;
use scenario::{Allow, Effective, PhaseRate, Problems, RateSource, RateStep, Reading, Scenario, Source, code, quoted};
use wording::counted;

use crate::arguments::cluster::ClusterOptions;
use crate::arguments::values::keys_of_sets;
use crate::shared::error::CommandError;
use crate::shared::load;
use crate::shared::other_broker;

/// The cluster that `whatif` and `survive` test.
#[derive(Args, Debug)]
pub struct ClusterArguments {
    /// A scenario with the cluster, topics and workloads; by default three brokers
    #[arg(value_name = "FILE")]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    pub options: ClusterOptions,
}

/// The topics of the default scenario, if `--config` describes its cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum DefaultTopics {
    /// The topics that the file creates, or else `orders` with the brokers' default number of replicas.
    OfFile,
    /// Also `orders` with up to three replicas, unless `default.replication.factor` is set. Most settings make no
    /// difference to a topic with one replica.
    Replicated,
}

/// The default scenario, which still lacks its brokers, its topic and its workload.
const DEFAULT_SCENARIO: &str = r#"schema = 2
name = "cluster"
about = "Brokers with one topic, a producer and a consumer."
timeline.phases = [{ name = "steady", for = "10s" }]
expect = {}
"#;

/// Reads a scenario that `simctl` has generated. The user never saw its text, so problems do not point at its lines.
/// They point at one of the `sets` only if `are_sets_from_user` says that the user typed those.
pub(crate) fn read_generated(
    name: &str,
    text: &str,
    sets: &[String],
    are_sets_from_user: bool,
) -> Result<Reading, CommandError> {
    let remove_positions = |problems: &mut Problems, source: &Source| {
        for problem in &mut problems.list {
            problem
                .place
                .take_if(|place| source.path == name && (place.start() < source.sets_from || !are_sets_from_user));
        }
    };
    let mut read = load::of_text(name, text, sets);
    match &mut read {
        Ok(reading) => remove_positions(&mut reading.problems, &reading.source),
        Err(rejection) => remove_positions(&mut rejection.problems, &rejection.source),
    }
    Ok(read?)
}

/// The workload of the default scenario. It is light, so that many seeds run quickly. It writes to the partitions in
/// turn, so that it notices every outage.
fn default_workload(topic: &str, is_compacted: bool) -> String {
    let topic = quoted(topic);
    let keys = if is_compacted { r#"keys = "seq""# } else { r#"partitioner = "round-robin""# };
    format!(
        r#"load.writers = {{ produce = {topic}, rate = "20/s", arrivals = "poisson", timeout = "2min", {keys} }}
load.readers = {{ consume = {topic} }}
"#
    )
}

/// Reads the default scenario [`DEFAULT_SCENARIO`]. `has_file` says that `--config` describes the brokers. The topic
/// `orders` has at least one partition for each broker.
fn read_default(sets: &[String], has_file: bool, topics: DefaultTopics) -> Result<Reading, CommandError> {
    let brokers = if has_file { "" } else { "cluster.brokers = 3\n" };
    let read = |rest: &str| read_generated("cluster", &format!("{DEFAULT_SCENARIO}{brokers}{rest}"), sets, true);

    // Read the scenario once with a bare topic, to learn the number of brokers and the topics. Its records have keys,
    // because the file may have a compacted topic of this name.
    let mut bare = read(&format!("{}topics.orders = {{}}\n", default_workload("orders", has_file)));
    if let Err(CommandError::Rejected(rejection)) = &mut bare {
        // Problems that come from too few replicas are premature, because the topic gets its replicas below.
        rejection.problems.list.retain(|it| ![code::NO_RESERVE, code::NEVER_ACKNOWLEDGED].contains(&it.code));
    }
    let scenario = bare?.scenario;
    let effective = Effective::of(&scenario);
    let workload = |name: &str| {
        default_workload(name, scenario.topic(name).is_some_and(|topic| effective.has_policy(topic, "compact")))
    };

    let follows_file = has_file && topics == DefaultTopics::OfFile;
    if follows_file && let Some(name) = scenario.deployed_topics().first() {
        return read(&workload(name));
    }

    let cluster = &scenario.cluster;
    let mut keys = format!("partitions = {}", scenario.topics[0].partitions.max(cluster.brokers));
    if !follows_file && !cluster.config.contains_key("default.replication.factor") {
        keys.push_str(&format!(", replicas = {}", cluster.brokers.min(3)));
    }
    read(&format!("{}topics.orders = {{ {keys} }}\n", workload("orders")))
}

/// Refuses a `--set` that would have no effect, because [`with_timeline`] replaces its key. `is_also_replaced` names
/// further keys that the command replaces.
pub(crate) fn refuse_replaced_keys(
    sets: &[String],
    is_also_replaced: impl Fn(&str) -> bool,
) -> Result<(), CommandError> {
    let is_replaced = |key: &&str| match key.split('.').next() {
        Some("timeline" | "chaos") => true,
        Some("expect") => !["expect.allow", "expect.safety"].contains(key),
        _ => is_also_replaced(key),
    };
    let Some(key) = keys_of_sets(sets).find(is_replaced) else { return Ok(()) };
    Err(CommandError::Usage(format!(
        "`--set {key}` would have no effect: this command overrides that key; use `simctl run` to try it"
    )))
}

impl ClusterArguments {
    /// Reads the cluster with the `--set` options in `changes`. The cluster uses Kafka compatibility mode unless the
    /// scenario selects a mode.
    pub fn read(&self, changes: &[String], topics: DefaultTopics) -> Result<Reading, CommandError> {
        let sets = [&self.options.sets(), changes].concat();
        let read = |sets: &[String]| match &self.file {
            Some(file) => load::load(file, sets).map_err(CommandError::from),
            None => read_default(sets, self.options.config.is_some(), topics),
        };
        let mut reading = read(&sets)?;
        if reading.scenario.cluster.named_compatibility_mode().is_none() {
            reading = read(&[sets, vec!["cluster.conduct=kafka".to_owned()]].concat())?;
        }
        other_broker::check_installed(std::slice::from_ref(&reading))?;
        if !reading.scenario.swarm.is_empty() || reading.scenario.topics.is_empty() {
            return Err(CommandError::usage(
                "this command needs a fixed cluster: a scenario with at least one topic and no [swarm] table",
            ));
        }
        Ok(reading)
    }
}

/// Describes the hosts and topics of a scenario in one sentence.
pub fn describe(scenario: &Scenario) -> String {
    describe_with_topics(scenario, 5)
}

/// The short form of [`describe`], for the default output.
pub(crate) fn describe_briefly(scenario: &Scenario) -> String {
    describe_with_topics(scenario, 1)
}

fn describe_with_topics(scenario: &Scenario, max_topics: usize) -> String {
    let cluster = &scenario.cluster;
    let topics = scenario.topics.iter().take(max_topics);
    let effective = Effective::of(scenario);
    let topics = topics.map(|topic| {
        let name = &topic.name.value;
        let min_isr = effective.min_isr(topic);
        let partitions = counted(topic.partitions, "partition");
        format!("; {name}: {partitions}, {}, min.insync.replicas {min_isr}", counted(topic.replicas.value, "replica"))
    });
    let controllers = match (cluster.controllers, cluster.first_voters()) {
        (0, Some(voters)) => format!(" ({})", counted(voters.len(), "voter")),
        (0, None) => " (also controllers)".to_owned(),
        (own, _) => format!(", {}", counted(own, "controller")),
    };
    let protocol =
        scenario.security.as_ref().map_or(String::new(), |security| format!("; {}", security.protocol.name()));
    let more = match scenario.topics.len().saturating_sub(max_topics) {
        0 => String::new(),
        more => format!("; and {}", counted(more, "more topic")),
    };
    format!("{}{controllers}{protocol}{}{more}", counted(cluster.brokers, "broker"), topics.collect::<String>())
}

/// Keeps the cluster, topics and workloads of a scenario, and replaces its timeline. The new timeline has a warm-up,
/// and then a phase `hurt` that lasts `length_ms` and has these faults. `more` are further `--set` options.
///
/// Each workload gets a constant rate. Workloads that took their rate from the phases share the last fixed rate, or the
/// first rate of a ramp. A workload with rate steps gets the rate of its highest step.
pub fn with_timeline(
    scenario: &Scenario,
    length_ms: u64,
    faults: &[String],
    more: &[String],
) -> Result<Scenario, CommandError> {
    let mut plain = Scenario { chaos: None, core_first: false, ..scenario.clone() };
    let rate = scenario.phases.iter().rev().find_map(|phase| match phase.pacing.rate.as_ref()?.value {
        PhaseRate::Fixed(rate @ 1..) => Some(rate),
        _ => phase.pacing.staircase().map(|ramp| if ramp.from == 0 { ramp.after(0) } else { ramp.from }),
    });
    let sharing = scenario.loads.iter().filter(|load| load.options.shape.rate == RateSource::Phases).count() as u64;
    for load in &mut plain.loads {
        let step = match &load.options.shape.rate {
            RateSource::Phases => rate.map(|rate| RateStep { rate: rate / sharing, ..RateStep::default() }),
            RateSource::Steps(steps) => {
                steps.iter().max_by_key(|step| step.rate).map(|step| RateStep { from: 0, ..*step })
            }
            RateSource::Fixed => continue,
        };
        load.options.shape.rate = RateSource::Steps(step.into_iter().collect());
    }

    plain.expect.allow.push(Allow { what: "quorum-loss".to_owned(), why: "the command tests it".to_owned() });
    // A member of a share group gets its first partitions with its second or third heartbeat.
    let warmup = if plain.queues().next().is_some() {
        12
    } else if plain.groups().next().is_some() {
        8
    } else {
        2
    };

    let own = [
        format!(
            r#"timeline.phases=[{{ name = "warmup", for = "{warmup}s", measure = false }}, {{ name = "hurt", for = "{length_ms}ms" }}]"#
        ),
        format!("timeline.faults=[{}]", faults.join(", ")),
        r#"expect={ slo = [], reach = [], keep = "committed" }"#.to_owned(),
    ];
    Ok(read_generated(&plain.name, &plain.resolved(), &[&own, more].concat(), false)?.scenario)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn staged_loads_share_the_rate_of_a_phase() {
        let sets = [
            "load.writers.rate=phase",
            r#"load.others={ produce = "orders", rate = "phase" }"#,
            r#"timeline.phases=[{ name = "steady", for = "1s", rate = "100/s" }]"#,
        ];
        let scenario =
            read_default(&sets.map(str::to_owned), false, DefaultTopics::Replicated).expect("a good scenario").scenario;
        let resolved = with_timeline(&scenario, 1_000, &[], &[]).expect("a good scenario").resolved();
        assert_eq!(resolved.matches(": 50/s)").count(), 2, "{resolved}");
    }
}
