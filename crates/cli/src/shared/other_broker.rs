//! What commands check before they start runs with another broker.

use scenario::{Reading, Scenario};

use crate::shared::error::CommandError;
use crate::shared::load::simulation_options;
use crate::shared::terminal::Terminal;

/// Fails if a broker cannot run here.
pub(crate) fn check_installed(readings: &[Reading]) -> Result<(), sim::RunError> {
    with_distinct_brokers(readings).into_iter().try_for_each(sim::check_brokers)
}

/// Warms up the brokers of all scenarios. This also fails at once if one cannot run here.
pub(crate) fn warm_up_all(readings: &[Reading], terminal: &mut Terminal) -> Result<(), sim::RunError> {
    with_distinct_brokers(readings).into_iter().try_for_each(|scenario| warm_up(scenario, terminal))
}

/// Otherwise the process of the first seed would do this, silently and as a part of its own cost.
pub fn warm_up(scenario: &Scenario, terminal: &mut Terminal) -> Result<(), sim::RunError> {
    sim::warm_up_brokers(
        scenario,
        &simulation_options("", &[], 0),
        Some(local_machine::interrupt::is_requested),
        &mut |broker| {
            terminal.error(&format!("warming up a JVM for {broker}, which takes about a minute; later runs reuse it"));
        },
    )
}

fn with_distinct_brokers(readings: &[Reading]) -> Vec<&Scenario> {
    let mut scenarios = Vec::from_iter(readings.iter().map(|reading| &reading.scenario));
    scenarios.dedup_by_key(|scenario| (scenario.traced_broker(), scenario.next_broker()));
    scenarios
}

/// For the commands that measure a capacity.
pub(crate) fn refuse_for_capacity(scenario: &Scenario) -> Result<(), CommandError> {
    if scenario.traced_broker().is_some() {
        return Err(CommandError::usage(
            "another broker has no capacity in the simulation, because computing takes no simulated time\n  \
             --profile kafka models Kafka's costs, and `simctl bench --on local --broker` measures them",
        ));
    }
    Ok(())
}
