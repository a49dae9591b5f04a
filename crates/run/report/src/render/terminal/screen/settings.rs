//! The settings that can decide a verdict, and the limits of the model.

use collections::SortedSet;
use history::Keep;
use scenario::setup::unclean_topics;
use scenario::{Effective, Scenario, Timers, Work};

use crate::document::{Block, Document, Priority};
use crate::result::decided::RunResult;
use crate::text::format::duration;
use crate::text::layout::{self, first_lines};

/// The keys of two notes about a real cluster: the topic configuration that the cluster reported, and the settings of
/// the scenario that were not applied to it.
const DECISIVE_NOTES: [&str; 2] = ["topics", "ignored"];

const MAX_SETTINGS_LINES: usize = 3;

/// Among the decisive blocks, the first missed SLOs come before the scale, and the scale before the settings.
const SCALE_RANK: usize = 2;
const SETTINGS_RANK: usize = 3;

pub(super) fn add_settings(document: &mut Document, result: &RunResult, plan: &Scenario) {
    add_phrases(document, "settings", &describe_settings(result, plan));

    if let Some(real) = &result.identity.real {
        for (name, text) in &real.notes {
            let priority = if DECISIVE_NOTES.contains(&name.as_str()) { Priority::Decisive } else { Priority::Answer };
            document.add(Block::finding(priority, name, text).counted_as("note"));
        }
    } else {
        add_phrases(document, "model", &describe_model(result, plan));
        if let Some(traced) = result.identity.traced() {
            document.add(Block::finding(Priority::Decisive, "broker", &traced.describe()));
        }
        if let Some(clock) = &result.notes.clock {
            document.add(Block::finding(Priority::Decisive, "clock", &clock.to_string()));
        }
        document.add(
            Block::finding(Priority::Decisive, "scale", &result.scale_sentence().unwrap_or_default())
                .with_rank(SCALE_RANK),
        );
        for omission in plan.omissions() {
            document.add(Block::finding(Priority::Decisive, omission.label, &omission.excerpt()));
        }
        if result.measurements.usage.machine.is_some() || !result.measurements.measured.ramps.is_empty() {
            let priority = if !result.measurements.measured.ramps.is_empty() {
                Priority::Decisive
            } else if result.blames_cluster() {
                // The note on accuracy concerns the metrics, which matter less than the failure.
                Priority::Extra
            } else {
                Priority::Answer
            };
            document.add(Block::finding(priority, "accuracy", &result.measurements.usage.trust));
        }
    }
}

fn add_phrases(document: &mut Document, label: &str, phrases: &[String]) {
    if !phrases.is_empty() {
        let text = layout::phrases(&format!("  {label:<8} "), phrases, " · ");
        document.add(
            Block::lines(first_lines(&text, MAX_SETTINGS_LINES))
                .with_priority(Priority::Decisive)
                .with_rank(SETTINGS_RANK),
        );
    }
}

fn describe_settings(result: &RunResult, plan: &Scenario) -> Vec<String> {
    let acks = plan.loads.iter().filter_map(|load| match &load.work {
        Work::Produce(produce) if produce.acks < 0 => Some("all".to_owned()),
        Work::Produce(produce) => Some(produce.acks.to_string()),
        _ => None,
    });
    let mut phrases = Vec::from_iter(describe_values("acks=", acks));

    // A real cluster has its own defaults, so its configuration cannot be derived from the scenario.
    if result.identity.real.is_none() && plan.needs_cluster() {
        let effective = Effective::of(plan);
        let min_isr = plan.topics.iter().flat_map(|topic| effective.values(topic, "min.insync.replicas"));
        let replicas = plan.topics.iter().map(|topic| topic.replicas.value.to_string());
        phrases.extend(describe_values("replication factor ", replicas));
        phrases.extend(describe_values("min.insync.replicas=", min_isr));
        if !unclean_topics(plan).is_empty() {
            phrases.push("unclean.leader.election.enable=true".to_owned());
        }
    }

    if result.identity.keep == Keep::Nothing {
        phrases.push("data loss allowed (keep = \"nothing\")".to_owned());
    }
    phrases.extend(result.identity.allowed.iter().map(|what| format!("allow {what}")));
    phrases.extend(result.identity.sets.iter().map(|set| format!("--set {set}")));
    phrases
}

/// Formats a setting with each distinct value that a workload or a topic has, such as `acks=1/all`.
fn describe_values(name: &str, values: impl Iterator<Item = String>) -> Option<String> {
    let values = Vec::from_iter(values.collect::<SortedSet<_>>());
    (!values.is_empty()).then(|| format!("{name}{}", values.join("/")))
}

fn describe_model(result: &RunResult, plan: &Scenario) -> Vec<String> {
    let mut phrases = Vec::new();
    if plan.needs_cluster() && result.identity.traced().is_none() {
        let mode = if plan.cluster.conduct().is_kafka() { "on" } else { "off" };
        phrases.push(format!("Kafka compatibility mode {mode}"));
    }

    phrases.push(format!("{} hardware", result.identity.hardware));

    let conditions = &result.identity.conditions;
    phrases.extend(conditions.timers.map(|timers| match timers {
        Timers::Fast => "timeouts shorter than Kafka's".to_owned(),
        Timers::Kafka if conditions.session_ns == conditions.session_of_kafka_ns => "Kafka's timeouts".to_owned(),
        Timers::Kafka => format!("broker session timeout {}", duration(conditions.session_ns)),
    }));
    phrases
}
