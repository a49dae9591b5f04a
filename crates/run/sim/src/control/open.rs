//! Runs that have no end of their own. Their last phase says so, which lets a replay know it from the plan.

use scenario::timers::SECOND;
use scenario::{Pacing, Phase, Scenario, Spanned};

const NAME: &str = "open";
/// The length of that phase, which no run reaches: a year.
const LENGTH: u64 = 365 * 24 * 3_600 * SECOND;

/// Whether a run of this scenario goes on until a command or a function ends it.
pub fn is_open(scenario: &Scenario) -> bool {
    scenario.phases.last().is_some_and(|phase| phase.length == LENGTH && phase.name.value.starts_with(NAME))
}

/// Appends that phase, unless the scenario has it.
pub fn add_open_phase(scenario: &mut Scenario, measure: bool) {
    if is_open(scenario) {
        return;
    }
    let mut name = NAME.to_owned();
    while scenario.phases.iter().any(|phase| phase.name.value == name) {
        name.push_str("-end");
    }
    let name = Spanned::new(name, 0..0);
    let pacing = Pacing::default();
    scenario.phases.push(Phase {
        name,
        length: LENGTH,
        measure,
        pause: Vec::new(),
        resume: Vec::new(),
        until_no_lag: false,
        pacing,
    });
}
