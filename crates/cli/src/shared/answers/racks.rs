//! The options with which a scenario answers questions about its racks, for the hints of commands.

use report::shell_word;
use scenario::{Scenario, quoted};

/// Longer than the session of a member and the delivery timeout of a producer, by Kafka's defaults.
const LOST_FOR: &str = "150s";

/// Options of `simctl run` that take a rack away with its clients, from the last phase on. `None` if no client stands
/// in a rack.
pub fn lost_rack(scenario: &Scenario) -> Option<String> {
    let rack = scenario.racks_of_clients().into_values().next()?;
    let phase = &scenario.phases.last()?.name.value;
    let fault = format!("timeline.faults=[{{at={}, power_off={}}}]", quoted(phase), quoted(&format!("rack({rack})")));
    let length = format!("timeline.phases.{}.for={LOST_FOR}", scenario::toml_key(phase));
    Some(format!("--set {} --set {}", shell_word(&length), shell_word(&fault)))
}
