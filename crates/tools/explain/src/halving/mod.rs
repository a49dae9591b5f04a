//! Halves one setting of a plan, and keeps the plan valid and otherwise as it is.

mod fault;
#[cfg(test)]
mod tests;
mod value;

use scenario::Scenario;

use crate::setting::Setting;
use value::HalvedSetting;
pub use value::Unchangeable;

/// A plan with one setting at half of its value.
#[derive(Clone, Debug)]
pub struct Change {
    /// The former and the new value, as users write them.
    pub from: String,
    pub to: String,
    /// The words for `--set` that make the change. The first is the setting itself. The others halve settings that
    /// must stay below it.
    pub sets: Vec<String>,
    pub plan: Scenario,
}

/// One setting must stay below another.
struct Order {
    low: Setting,
    /// How often the lower one should fit into the higher one.
    times: u64,
}

/// Halves a setting of a plan, which must have no draws left.
pub fn halve(plan: &Scenario, setting: &Setting) -> Result<Change, Unchangeable> {
    let halved = value::halved(plan, setting)?;
    let mut sets = Vec::new();
    add_sets(plan, setting, &halved, &mut sets);
    match scenario::read("plan.toml", plan.resolved().as_bytes(), &sets) {
        Ok(reading) => Ok(Change { from: halved.from, to: halved.to, sets, plan: reading.scenario }),
        Err(rejection) => {
            let mut errors = rejection.problems.list.iter().filter(|it| it.severity == scenario::Severity::Error);
            let error = errors.next().expect("a rejection has an error");
            let label = error.label.as_ref().map_or(String::new(), |label| format!(" ({label})"));
            Err(Unchangeable::Refused { why: format!("{}{label}", error.title) })
        }
    }
}

/// Adds the word for a setting, and those for the settings that were below it and would come too close.
fn add_sets(plan: &Scenario, setting: &Setting, halved: &HalvedSetting, sets: &mut Vec<String>) {
    sets.push(halved.set.clone());
    for Order { low, times } in below(setting) {
        if let Ok(lower) = value::halved(plan, &low)
            && lower.before <= halved.before
            && lower.before.saturating_mul(times) > halved.before / 2
        {
            add_sets(plan, &low, &lower, sets);
        }
    }
}

/// The settings that must stay below this one.
fn below(setting: &Setting) -> Vec<Order> {
    let node = |property, times| Order { low: Setting::Node { property }, times };
    match setting {
        Setting::Node { property } => match *property {
            "broker.session.timeout.ms" => vec![node("broker.heartbeat.interval.ms", 2)],
            "replica.lag.time.max.ms" | "replica.socket.timeout.ms" => vec![node("replica.fetch.wait.max.ms", 2)],
            "controller.socket.timeout.ms" => vec![node("controller.quorum.append.linger.ms", 2)],
            "group.consumer.session.timeout.ms" => {
                vec![node("group.consumer.min.session.timeout.ms", 1), node("group.consumer.heartbeat.interval.ms", 2)]
            }
            "group.consumer.heartbeat.interval.ms" => vec![node("group.consumer.min.heartbeat.interval.ms", 1)],
            "group.share.session.timeout.ms" => {
                vec![node("group.share.min.session.timeout.ms", 1), node("group.share.heartbeat.interval.ms", 2)]
            }
            "group.share.heartbeat.interval.ms" => vec![node("group.share.min.heartbeat.interval.ms", 1)],
            "group.share.record.lock.duration.ms" => vec![node("group.share.min.record.lock.duration.ms", 1)],
            _ => Vec::new(),
        },
        Setting::Load { load, key } => {
            let own = |key, times| Order { low: Setting::Load { load: load.clone(), key }, times };
            match *key {
                "session.timeout.ms" => vec![own("heartbeat.interval.ms", 2), node("group.min.session.timeout.ms", 1)],
                "max.poll.interval.ms" => vec![node("group.initial.rebalance.delay.ms", 1)],
                "request.timeout.ms" => vec![own("fetch.max.wait.ms", 2)],
                "delivery.timeout.ms" => vec![own("request.timeout.ms", 1), own("linger.ms", 2)],
                _ => Vec::new(),
            }
        }
        Setting::Fault { .. } => Vec::new(),
    }
}
