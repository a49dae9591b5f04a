//! The cluster that a question is about, from a scenario, a broker's properties and options.

use std::path::Path;

use harness::scenario::{Allow, PhaseRate, RateSource, RateStep, Reading, Scenario, quoted};

use super::batch::Stop;
use crate::cli::ClusterArguments;
use crate::load;

/// The cluster without a scenario. Its load is light, so that many seeds are quick.
const USUAL: &str = r#"schema = 2
name = "cluster"
about = "Brokers with one topic, a producer and a consumer."
cluster = { brokers = 3 }
topics.orders = { partitions = 3 }
load.writers = { produce = "orders", rate = "20/s", arrivals = "poisson", timeout = "2min" }
load.readers = { consume = "orders" }
timeline.phases = [{ name = "steady", for = "10s" }]
expect = {}
"#;

/// The promises that rest on committed records. With unclean elections their loss is a figure, and no failure.
const WAIVED_BY_UNCLEAN: &[&str] = &[
    "acked-durable",
    "acks-one",
    "one-value-per-offset",
    "no-gap-no-step-back",
    "high-watermark-safe",
    "log-matching",
    "leader-complete",
    "reads-below-high-watermark",
    "latest-never-back",
    "commit-durable",
    "at-least-once",
    "compaction-keeps-last",
    "txn-atomic",
    "exactly-once",
];

/// The `--set` of `--profile`.
pub fn profile_set(profile: &str) -> String {
    let is_file = !profile.starts_with("file:") && (profile.contains(['.', '/']) || Path::new(profile).is_file());
    format!(
        "hardware.profile={}",
        if is_file { quoted(&format!("file:{}", absolute(Path::new(profile)))) } else { quoted(profile) }
    )
}

/// A change as a `--set` of a scenario. A name that is no path of a scenario is that of a property of all nodes.
pub fn as_set(change: &str) -> String {
    const TABLES: [&str; 8] = ["cluster", "hardware", "topics", "load", "timeline", "expect", "chaos", "swarm"];
    match change.split_once('=').map(|(name, value)| (name.trim(), value.trim())) {
        Some((name, value)) if name.split_once('.').is_some_and(|(first, _)| !TABLES.contains(&first)) => {
            format!("cluster.config.{}={}", quoted(name), quoted(value))
        }
        _ => change.to_owned(),
    }
}

/// A path of the command line, which must not mean a file beside the scenario.
fn absolute(path: &Path) -> String {
    std::path::absolute(path).as_deref().unwrap_or(path).display().to_string()
}

impl ClusterArguments {
    /// Reads the cluster. A change is a path of the scenario or else a property of all nodes, with its value.
    pub fn read(&self, changes: &[String]) -> Result<Reading, Stop> {
        let mut sets = Vec::from_iter(
            self.config.as_deref().map(|path| format!("cluster.properties={}", quoted(&absolute(path)))),
        );
        sets.extend(self.brokers.map(|brokers| format!("cluster.brokers={brokers}")));
        sets.extend(self.profile.as_deref().map(profile_set));
        sets.extend(changes.iter().map(|change| as_set(change)));
        let reading = match &self.file {
            Some(file) => load::load(file, &sets)?,
            None => {
                let cluster = load::of_text("the command line", USUAL, &sets)?.scenario.cluster;
                let number = |name: &str| cluster.config.get(name).and_then(|value| value.parse::<u32>().ok());
                let replicas = number("default.replication.factor").unwrap_or(cluster.brokers.min(3));
                let partitions = number("num.partitions").unwrap_or(1).max(cluster.brokers);
                sets.insert(0, format!("topics.orders={{ replicas = {replicas}, partitions = {partitions} }}"));
                load::of_text("the command line", USUAL, &sets)?
            }
        };
        if !reading.scenario.swarm.is_empty() || reading.scenario.topics.is_empty() {
            return Err(Stop::Usage("this takes a scenario with topics and without [swarm]".to_owned()));
        }
        Ok(reading)
    }
}

/// The hosts and topics in a sentence.
pub fn describe(scenario: &Scenario) -> String {
    let (cluster, topics) = (&scenario.cluster, scenario.topics.iter().take(5));
    let topics = topics.map(|topic| {
        let least = [&topic.config, &cluster.config].into_iter().find_map(|config| config.get("min.insync.replicas"));
        let (name, least) = (&topic.name.value, least.map_or("1", String::as_str));
        format!(
            "; {name}: {} partitions, {} replicas, min.insync.replicas {least}",
            topic.partitions, topic.replicas.value
        )
    });
    let controllers =
        if cluster.controllers == 0 { "which are the".to_owned() } else { cluster.controllers.to_string() };
    format!("{} brokers, {controllers} controllers{}", cluster.brokers, topics.collect::<String>())
}

/// The cluster, topics and loads of a scenario with another timeline: a warm-up, and a phase `hurt` of `length_ms` with
/// these faults. Loads that followed the phases have the last fixed rate, or the first one of a ramp; those with
/// steps have their highest one.
pub fn staged(scenario: &Scenario, length_ms: u64, faults: &[String], more: &[String]) -> Result<Scenario, Stop> {
    let mut plain = Scenario { chaos: None, core_first: false, ..scenario.clone() };
    let rate = scenario.phases.iter().rev().find_map(|phase| match phase.pacing.rate.as_ref()?.value {
        PhaseRate::Fixed(rate @ 1..) => Some(rate),
        _ => phase.pacing.ramp().map(|ramp| ramp.from),
    });
    for load in &mut plain.loads {
        let step = match &load.habits.shape.rate {
            RateSource::Phases => rate.map(|rate| RateStep { rate, ..RateStep::default() }),
            RateSource::Steps(steps) => {
                steps.iter().max_by_key(|step| step.rate).map(|step| RateStep { from: 0, ..*step })
            }
            _ => continue,
        };
        load.habits.shape.rate = RateSource::Steps(step.into_iter().collect());
    }
    let waived = WAIVED_BY_UNCLEAN.iter().filter(|_| elects_uncleanly(scenario));
    let allowed = waived
        .map(|check| (*check, "unclean elections are enabled"))
        .chain([("quorum-loss", "it is a part of the question")]);
    plain.expect.allow.extend(allowed.map(|(what, why)| Allow { what: what.to_owned(), why: why.to_owned() }));
    let warmup = if plain.groups().next().is_some() { 8 } else { 2 };
    let own = [
        format!(
            r#"timeline.phases=[{{ name = "warmup", for = "{warmup}s", measure = false }}, {{ name = "hurt", for = "{length_ms}ms" }}]"#
        ),
        format!("timeline.faults=[{}]", faults.join(", ")),
        r#"expect={ slo = [], reach = [], keep = "committed" }"#.to_owned(),
    ];
    Ok(load::of_text(&plain.name, &plain.resolved(), &[&own, more].concat())?.scenario)
}

fn elects_uncleanly(scenario: &Scenario) -> bool {
    let configs = scenario.topics.iter().map(|topic| &topic.config).chain([&scenario.cluster.config]);
    configs
        .filter_map(|config| config.get("unclean.leader.election.enable"))
        .any(|value| value.eq_ignore_ascii_case("true"))
}
