//! Says whether a simulated run models Wavetank's broker and clients or Apache Kafka's.

use scenario::hardware::machine_of;
use scenario::{Conduct, Scenario};
use serde::{Deserialize, Serialize};

/// How many requests of a connection a node handles at a time.
const REQUESTS_MAX: &str = "wavetank.connection.requests.max";

/// Whether a simulated cluster has the behaviour and the CPU costs of Wavetank or of Kafka.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SimulationMode {
    /// The value of `cluster.conduct`: `wavetank`, or `kafka` for Kafka compatibility mode.
    pub conduct: String,
    /// Describes the behaviour and the source of the CPU costs, for the report.
    pub sentence: String,
    /// `None` if the nodes ran Wavetank's broker inside the world.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traced: Option<TracedBroker>,
}

/// The program that the nodes of a simulated cluster ran under the tracer.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TracedBroker {
    /// With its version, if that is known.
    pub name: String,
    pub kafka_version: Option<String>,
    pub java_version: Option<String>,
    /// The features of the processor, on which the code that a JVM compiles depends.
    #[serde(default)]
    pub processor: Option<String>,
    /// The influences that the seed did not control. With one, the run may not be repeatable.
    pub leaks: Vec<String>,
    /// The labels of the faults that `--skip-faults` has left out.
    pub skipped_faults: Vec<String>,
    /// What else the scenario asks for and the run has not done, and what the nodes have complained of.
    pub omissions: Vec<String>,
    /// Sums up what the nodes think of the user's properties, and what only the next release has logged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub complaints: Option<String>,
}

impl TracedBroker {
    /// The program, and what the times of the run include.
    pub fn describe(&self) -> String {
        let java = self.java_version.as_ref().map_or(String::new(), |version| format!(" on Java {version}"));
        format!(
            "{}{java}, checked from outside. Latencies include the network, fsync and the protocol's waits, but no \
             computing, so they show no capacity",
            self.name
        )
    }

    /// Says which of the things outside the seed differ from those of an earlier run.
    pub fn describe_differences(&self, earlier: Option<&Self>) -> Vec<String> {
        let influences = |it: &Self| [Some(it.name.clone()), it.java_version.clone(), it.processor.clone()];
        let earlier = earlier.map(influences).unwrap_or_default();
        let mut lines = Vec::new();
        for ((what, now), before) in ["broker", "JDK", "processor"].into_iter().zip(influences(self)).zip(earlier) {
            match (before, now) {
                (Some(before), Some(now)) if before == now => lines.push(format!("the {what} is the same: {now}")),
                (Some(before), Some(now)) => lines.push(format!("the {what} differs: it was {before}, and is {now}")),
                (None, Some(now)) => lines.push(format!("the {what} is {now}; that of the original run is not known")),
                (_, None) => {}
            }
        }
        lines
    }

    /// What limits the answer.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.complaints.iter().chain(&self.omissions).cloned());
        if !self.leaks.is_empty() {
            warnings.push(format!("the seed may not repeat this run: {}", self.leaks.join("; ")));
        }
        warnings
    }
}

impl SimulationMode {
    /// In Kafka compatibility mode, adds to the sentence that the broker acted more safely than Kafka at some point.
    pub fn note_kafka_risks(&mut self) {
        if self.conduct == Conduct::Kafka.word() {
            self.sentence.push_str("; safer than Kafka where the warnings say so");
        }
    }

    pub fn of_traced(scenario: &Scenario, traced: TracedBroker) -> Self {
        Self {
            conduct: scenario.cluster.conduct().word().to_owned(),
            sentence: traced.describe(),
            traced: Some(traced),
        }
    }

    /// `None` for a scenario without a cluster.
    pub fn of(scenario: &Scenario) -> Option<Self> {
        if let Some(name) = scenario.traced_broker() {
            return Some(Self::of_traced(scenario, TracedBroker { name, ..TracedBroker::default() }));
        }

        let compatibility_mode = scenario.cluster.conduct();
        let sentence = format!("{}; {}", describe_behaviour(scenario), describe_cpu_costs(scenario));
        scenario.needs_cluster().then(|| Self { conduct: compatibility_mode.word().to_owned(), sentence, traced: None })
    }
}

fn describe_behaviour(scenario: &Scenario) -> String {
    let given = scenario.cluster.config.get(REQUESTS_MAX).and_then(|text| text.trim().parse::<i64>().ok());
    let requests = given.unwrap_or(config::Numbers::default().connection_requests_max);
    match (scenario.cluster.conduct(), given) {
        (Conduct::Kafka, None | Some(1)) => "like Apache Kafka 4.3 and its Java clients".to_owned(),
        (Conduct::Kafka, _) => {
            format!("like Apache Kafka 4.3 and its Java clients, but {REQUESTS_MAX} is {requests}")
        }
        _ => format!(
            "Wavetank's own behaviour, with {REQUESTS_MAX} {requests} \
             (--set cluster.conduct=kafka turns on Kafka compatibility mode)"
        ),
    }
}

fn describe_cpu_costs(scenario: &Scenario) -> &'static str {
    let has_cpu_costs = scenario.cluster.hosts().iter().any(|host| machine_of(scenario, host).cpu.is_some());
    match scenario.hardware.costs.preset {
        _ if !has_cpu_costs => "no CPU costs",
        _ if scenario.hardware.costs.are_kafkas => "CPU costs of the nodes are fitted to Apache Kafka",
        Some(_) if scenario.cluster.conduct().is_kafka() => "CPU costs are Wavetank's (--profile kafka uses Kafka's)",
        Some(_) => "CPU costs are Wavetank's, not Kafka's",
        None => "CPU costs are the scenario's (`simctl calibrate` measures them on real brokers)",
    }
}
