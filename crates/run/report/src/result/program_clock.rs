//! The clock on which the programs of a run ran.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Whether the user's programs ran in simulated time or on the wall clock, and whether the seed repeats the run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProgramClock {
    #[serde(rename = "simulated")]
    pub is_simulated: bool,
    /// Whether nothing outside the simulation was seen to affect the programs.
    #[serde(rename = "repeatable")]
    pub is_repeatable: bool,
    /// Why the wall clock ran, or why a run in simulated time is not repeatable.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<String>,
}

impl ProgramClock {
    /// Programs in simulated time. `leaks` are the observed outside influences, which make the run unrepeatable.
    pub fn simulated(leaks: Vec<String>) -> Self {
        Self { is_simulated: true, is_repeatable: leaks.is_empty(), reasons: leaks }
    }

    pub fn wall(reason: String) -> Self {
        Self { is_simulated: false, is_repeatable: false, reasons: vec![reason] }
    }
}

impl fmt::Display for ProgramClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reasons = self.reasons.join("; ");
        if !self.is_simulated {
            write!(f, "wall clock, so not repeatable: {reasons}")
        } else if self.is_repeatable {
            f.write_str("simulated and repeatable; the program's computations take no time")
        } else {
            write!(f, "simulated, but not repeatable: {reasons}")
        }
    }
}
