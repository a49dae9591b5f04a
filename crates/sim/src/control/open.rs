//! The last phase of a run that has no end of its own.

use scenario::timers::SECOND;
use scenario::{Pacing, Phase, Scenario, Spanned};

/// Its length, which no run reaches: a year.
const LENGTH: u64 = 365 * 24 * 3_600 * SECOND;

/// Appends that phase.
pub(crate) fn add_phase(scenario: &mut Scenario, measure: bool) {
    let mut name = "open".to_owned();
    while scenario.phases.iter().any(|phase| phase.name.value == name) {
        name.push_str("-end");
    }
    let (name, pacing) = (Spanned::new(name, 0..0), Pacing::default());
    let (pause, resume) = Default::default();
    scenario.phases.push(Phase { name, length: LENGTH, measure, pause, resume, until_no_lag: false, pacing });
}
