//! The row of a load or program without work, or of a fault without effect.

use scenario::{Requirement, Scenario};
use serde::{Deserialize, Serialize};

/// A load or program that did no work, or a fault that had no effect.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct IdleRow {
    /// As `allow` names it: `work(readers)`, `effect(cut)`.
    pub what: String,
    /// What was missing, as a sentence.
    pub missing: String,
    /// Why the run may pass all the same.
    pub excuse: Option<IdleExemption>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum IdleExemption {
    /// `allow` names it.
    Intended { why: String },
    /// Faults that the seed drew had an effect, and another load of its kind did its work.
    Drawn,
}

impl IdleRow {
    pub(crate) fn new(scenario: &Scenario, owed: Requirement<'_>, missing: String) -> Self {
        let excuse = scenario.why_not_owed(owed).map(|why| IdleExemption::Intended { why: why.to_owned() });
        Self { what: owed.to_string(), missing, excuse }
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
