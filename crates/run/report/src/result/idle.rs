//! The row of a load or program without work, or of a fault without effect.

use scenario::{Requirement, Scenario};
use serde::{Deserialize, Serialize};

/// A load or program that did no work, or a fault that had no effect.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct IdleRow {
    /// The name under which the scenario's `allow` can exempt this row, such as `work(readers)` or `effect(cut)`.
    pub what: String,
    /// What was missing, as a sentence.
    pub missing: String,
    /// Why the run may still pass. `None` makes the run inconclusive.
    pub excuse: Option<IdleExemption>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum IdleExemption {
    /// The scenario's `allow` names the load or fault.
    Intended { why: String },
    /// Randomly generated faults had an effect, and another load with the same role did its work.
    Drawn,
}

impl IdleRow {
    pub(crate) fn new(scenario: &Scenario, requirement: Requirement<'_>, missing: String) -> Self {
        let excuse = scenario.why_not_owed(requirement).map(|why| IdleExemption::Intended { why: why.to_owned() });
        Self { what: requirement.to_string(), missing, excuse }
    }

    /// What was missing, with its exemption.
    pub(crate) fn sentence(&self) -> String {
        match &self.excuse {
            None => self.missing.clone(),
            Some(IdleExemption::Intended { why }) => format!("{}, as intended: {why}", self.missing),
            Some(IdleExemption::Drawn) => format!("{}; this is allowed in a run with random faults", self.missing),
        }
    }
}
