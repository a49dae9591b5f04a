//! What commands check before they start runs with another broker.

use scenario::{Reading, Scenario};

use crate::shared::error::CommandError;

/// Fails at once if a broker cannot run here, rather than in the process of each seed.
pub fn check_installed(readings: &[Reading]) -> Result<(), sim::RunError> {
    let mut scenarios = Vec::from_iter(readings.iter().map(|reading| &reading.scenario));
    scenarios.dedup_by_key(|scenario| (scenario.traced_broker(), scenario.next_broker()));
    for scenario in scenarios {
        sim::check_brokers(scenario)?;
    }
    Ok(())
}

/// For the commands that measure a capacity.
pub fn refuse_for_capacity(scenario: &Scenario) -> Result<(), CommandError> {
    if scenario.traced_broker().is_some() {
        return Err(CommandError::usage(
            "another broker has no capacity in the simulation, because computing takes no simulated time\n  \
             --profile kafka models Kafka's costs, and `simctl bench --on local --broker` measures them",
        ));
    }
    Ok(())
}
