//! Selects an injected bug by the name that the user typed.

use probe::{PLANTS, PlantError};
use scenario::closest;

use crate::shared::terminal::Terminal;

/// No injected bug has this name.
#[derive(Debug, thiserror::Error)]
#[error("unknown bug `{name}`; {}`simctl list --plants` lists all injectable bugs", suggestion(name))]
pub struct UnknownPlant {
    pub name: String,
}

/// A question for the bug with the closest name; empty if no name is close.
fn suggestion(name: &str) -> String {
    let known: Vec<&str> = PLANTS.iter().map(|plant| plant.name).collect();
    closest(name, &known).map_or(String::new(), |best| format!("did you mean `{best}`? "))
}

/// Activates the injected bug `name`, if there is one. Returns `false` if this build has no such bug, and reports that.
pub fn plant(name: Option<&str>, terminal: &mut Terminal) -> bool {
    match name.map_or(Ok(()), probe::choose_plant) {
        Ok(()) => return true,
        Err(PlantError::Unknown { name }) => terminal.refuse(&UnknownPlant { name }),
        Err(error) => terminal.refuse(&error),
    };
    false
}
