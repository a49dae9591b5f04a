//! The faults that belong to the scenario of a case, because they cannot be added while it runs.

use program_checks::MAX_METADATA_AGE;
use protocol::run_time::nanos;
use report::Activity;
use scenario::{At, Case, Incident, Program, Scenario, quoted};

use crate::profile::Profile;
use crate::script::{COMMITS, keys, restarting};

/// Drops the first commit of the program's first instance, and kills that instance. Cases begin only after a commit.
pub fn add_early_kill(scenario: &mut Scenario, program: &Program) {
    let profile = Profile::new(scenario, program, Activity::default());
    let [dropped, killed] = [1, 2].map(|number| Case::Incident(Incident::KilledBeforeFirstCommit).label(number));
    let drop = keys("lost_message", &profile.requests(COMMITS), &format!("label = {}", quoted(&dropped)));
    let kill = restarting("kill", &profile.instance(1));
    let kill = format!(r#"on = "struck({dropped})", {kill}, label = {}"#, quoted(&killed));

    // The case has no effect if the scenario refuses a fault, for example because it has that label already.
    if scenario.add_fault(&drop, 0).is_ok() {
        _ = scenario.add_fault(&kill, 0);
    }
}

/// Adds a partition to the program's input when the cases begin. A load writes only to partitions that the scenario
/// announces. The program gets the time that clients need to notice the partition.
pub fn add_partition(scenario: &mut Scenario, program: &Program, activity: Activity) {
    let profile = Profile::new(scenario, program, activity);
    let phase = scenario.phases.iter().find(|phase| phase.pacing.cases.is_some()).map(|phase| phase.name.value.clone());
    let (Some(feed), Some(phase)) = (profile.feeds.first(), phase) else { return };

    let label = Case::Incident(Incident::AddedPartition).label(1);
    let keys = keys("add_partitions", &feed.topic, &format!("partitions = 1, label = {}", quoted(&label)));
    if scenario.add_fault(&keys, 0).is_ok()
        && let Some(fault) = scenario.faults.last_mut()
    {
        fault.at.value = At::Phase(phase, 0);
    }
    for own in scenario.programs.iter_mut().filter(|it| it.name == program.name) {
        own.patience = own.patience.max(nanos(MAX_METADATA_AGE));
    }
}
