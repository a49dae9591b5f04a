//! The faults of `killed-before-first-commit`. They belong to the scenario, because cases begin only after the program
//! has committed.

use report::Activity;
use scenario::{Case, Incident, Program, Scenario, quoted};

use crate::profile::Profile;
use crate::script::{COMMITS, keys, restarting};

const CASE: Case = Case::Incident(Incident::KilledBeforeFirstCommit);

/// Drops the first commit of the program's first instance, and kills that instance.
pub fn add_early_kill(scenario: &mut Scenario, program: &Program) {
    let profile = Profile::new(scenario, program, Activity::default());
    let [dropped, killed] = [1, 2].map(|number| CASE.label(number));
    let drop = keys("lost_message", &profile.requests(COMMITS), &format!("label = {}", quoted(&dropped)));
    let kill = restarting("kill", &profile.instance(1));
    let kill = format!(r#"on = "struck({dropped})", {kill}, label = {}"#, quoted(&killed));

    // The case has no effect if the scenario refuses a fault, for example because it has that label already.
    if scenario.add_fault(&drop, 0).is_ok() {
        _ = scenario.add_fault(&kill, 0);
    }
}
