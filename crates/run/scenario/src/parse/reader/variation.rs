//! Lists the keys that `[swarm]` can vary, and puts generated values into a scenario.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::model::Scenario;
use crate::model::swarm::{GeneratedValue, Kind, SwarmLine};
use crate::parse::reader::{cluster, hardware, load, security};

/// A key with the option `swarm`.
pub(crate) struct Variable {
    /// `*` stands for any name.
    pub path: Vec<&'static str>,
    pub kind: &'static Kind,
    pub lints_extremes: bool,
}

pub(crate) static VARIABLES: LazyLock<Vec<Variable>> = LazyLock::new(|| {
    let mut tables = vec![(vec!["cluster"], cluster::CLUSTER.specs()), (vec!["security"], security::SECURITY.specs())];
    tables.extend(hardware::DEVICES.iter().map(|device| (vec!["hardware", device.key], device.table.specs())));
    tables.push((vec!["topics", "*"], cluster::TOPIC.specs()));
    tables.extend(load::TABLES.iter().map(|table| (vec!["load", "*"], table.specs())));

    let mut variables: Vec<Variable> = Vec::new();
    for (prefix, specs) in tables {
        for spec in specs {
            let Some(kind) = &spec.swarm else { continue };
            let mut path = [&prefix[..], &[spec.name]].concat();
            if let Kind::Property(_) = kind {
                path.push("*");
            }
            // Two kinds of load can declare the same name.
            if variables.iter().all(|known| known.path != path) {
                variables.push(Variable { path, kind, lints_extremes: spec.lints_extremes });
            }
        }
    }
    variables
});

/// Puts one value into the scenario. Returns whether the scenario has a place for it.
pub(crate) fn put(scenario: &mut Scenario, line: &SwarmLine, drawn: &GeneratedValue) -> bool {
    let path = Vec::from_iter(line.path.iter().map(String::as_str));
    let text = match (line.kind, drawn) {
        // Kafka's properties have no units.
        (Kind::Property(_), GeneratedValue::Number(number)) => number.to_string(),
        _ => line.show(drawn),
    };
    let owner = if let ["topics" | "load", owner, ..] = path[..] { owner } else { "" };
    let topic = scenario.topics.iter_mut().find(|topic| topic.name.value == owner);
    let load = scenario.loads.iter_mut().find(|load| load.name.value == owner);
    let set_property = |config: &mut BTreeMap<String, String>, name: &str| {
        config.insert(name.to_owned(), text.clone());
        true
    };

    match path[..] {
        ["cluster", "config", name] => set_property(&mut scenario.cluster.config, name),
        ["cluster", key] => cluster::CLUSTER.put(&mut scenario.cluster, key, &text),
        ["security", key] => scenario.security.as_mut().is_some_and(|it| security::SECURITY.put(it, key, &text)),
        ["hardware", device, key] => hardware::put(&mut scenario.hardware, device, key, &text),
        ["topics", _, "config", name] => topic.is_some_and(|topic| set_property(&mut topic.config, name)),
        ["topics", _, key] => topic.is_some_and(|topic| cluster::TOPIC.put(topic, key, &text)),
        ["load", _, key] => load.is_some_and(|load| load::put(load, key, &text)),
        _ => line.is_theme(),
    }
}
