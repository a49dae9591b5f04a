//! Mistakes in `[chaos]` and `[swarm]`.

use crate::model::Scenario;
use crate::parse::reader::load::why_not_variable;
use crate::parse::reader::variation::put;
use crate::syntax::diagnostic::{Problems, Suggest, code};

pub(super) fn check_chaos(scenario: &Scenario, problems: &mut Problems) {
    let Some(chaos) = &scenario.chaos else { return };
    let name = chaos.window.value.as_str();
    match scenario.phases.iter().find(|phase| phase.name.value == name) {
        None => {
            let known: Vec<&str> = scenario.phases.iter().map(|phase| phase.name.value.as_str()).collect();
            problems
                .error(
                    code::NO_SUCH_PHASE,
                    chaos.window.span.clone(),
                    format!("chaos refers to phase `{name}`, which does not exist"),
                )
                .suggest(name, "phases", known);
        }
        Some(phase) if phase.has_condition() => {
            problems
                .error(
                    code::NOT_TOGETHER,
                    chaos.window.span.clone(),
                    format!("phase `{name}` has an `until`, so its length is not known in advance"),
                )
                .label("use a phase with a fixed length");
        }
        Some(_) => {}
    }
    for fault in scenario.faults.iter().filter(|fault| fault.label.starts_with("chaos-")) {
        problems
            .error(
                code::NAMED_TWICE,
                fault.span.clone(),
                format!("the label `{}` may collide with a generated fault", fault.label),
            )
            .label("labels that begin with `chaos-` are reserved for [chaos]");
    }
}

/// Reports lines about places that do not exist.
pub(super) fn check_swarm(scenario: &Scenario, problems: &mut Problems) {
    let mut copy = scenario.clone();
    for line in &scenario.swarm {
        if put(&mut copy, line, &line.least()) {
            continue;
        }
        let what = line.path[0].as_str();
        if what == "security" {
            problems
                .error(
                    code::NOT_TOGETHER,
                    line.span.clone(),
                    "[swarm] varies security settings, but the scenario has no [security] table",
                )
                .label("add a [security] table");
            continue;
        }
        let owner = line.owner();
        let key = line.path[2].as_str();
        let topics: Vec<&str> = scenario.topics.iter().map(|topic| topic.name.value.as_str()).collect();
        let loads: Vec<&str> = scenario.loads.iter().map(|load| load.name.value.as_str()).collect();
        if what == "topics" {
            problems
                .error(code::NO_SUCH_TOPIC, line.span.clone(), format!("[swarm] refers to an unknown topic `{owner}`"))
                .suggest(owner, "topics", topics);
        } else if !loads.contains(&owner) {
            problems
                .error(code::NO_SUCH_LOAD, line.span.clone(), format!("[swarm] refers to an unknown load `{owner}`"))
                .suggest(owner, "loads", loads);
        } else {
            let load = scenario.loads.iter().find(|load| load.name.value == owner);
            let why = load.map_or("", |load| why_not_variable(load, key));
            problems
                .error(
                    code::UNKNOWN_KEY,
                    line.span.clone(),
                    format!("[swarm] cannot vary `{key}`, which does not apply to the load `{owner}`"),
                )
                .label(why);
        }
    }
}
