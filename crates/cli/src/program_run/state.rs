//! Whether the runs of a scenario share state outside Kafka, such as a database.

use scenario::{Life, Scenario};

/// Whether parallel runs may disturb each other. A `--prepare` or `--verify` step suggests a shared database.
pub(crate) fn shares_state(scenario: &Scenario) -> bool {
    let programs = &scenario.programs;
    let has_steps = programs.iter().any(|it| matches!(it.life, Life::AtStart | Life::AtEnd));
    shares_rows(scenario) || has_steps && !programs.iter().any(|it| it.has_state_per_run)
}

/// Whether parallel runs would see each other's database rows.
pub(crate) fn shares_rows(scenario: &Scenario) -> bool {
    scenario.programs.iter().any(|it| !it.has_state_per_run && it.externals().any(|it| it.rows.is_some()))
}
