//! How important each step of a failure timeline is, for output that has no room for all steps.

use serde::{Deserialize, Serialize};

use crate::result::rows::StoryRow;

/// The importance of a step. A smaller rank is more important, and within a variant a smaller number is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepRank {
    /// The first violation, or the moment at which a client was harmed.
    Violation,
    /// A step that the check names, or a warning, error, disk fault or data loss of an affected node.
    Evidence(usize),
    /// Other faults, elections, records and requests.
    Context(usize),
}

impl StepRank {
    /// The ranks of a timeline that was not ranked when it was built. Steps near the first violation come first.
    pub(crate) fn by_distance(steps: &[StoryRow]) -> Vec<Self> {
        let first_violation = steps.iter().position(|step| step.first_wrong).unwrap_or(steps.len().saturating_sub(1));

        let mut ranks = Vec::new();
        for (index, step) in steps.iter().enumerate() {
            let distance = index.abs_diff(first_violation);
            ranks.push(if distance == 0 {
                Self::Violation
            } else if step.by_check || step.host == "world" {
                Self::Evidence(distance)
            } else {
                Self::Context(distance)
            });
        }
        ranks
    }
}
