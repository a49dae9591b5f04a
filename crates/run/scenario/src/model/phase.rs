//! The phases of a timeline.

use crate::fault::FaultKind;
use crate::fault::{Action, At, FaultLine};
use crate::model::shape;
use crate::syntax::diagnostic::Spanned;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Phase {
    pub name: Spanned<String>,
    /// The length; with `until` the longest one.
    pub length: u64,
    /// Whether the phase is measured; default true.
    pub measure: bool,
    /// Loads that pause from here on.
    pub pause: Vec<Spanned<String>>,
    /// Loads that resume here.
    pub resume: Vec<Spanned<String>>,
    /// `until = "lag == 0"`: the phase ends as soon as the consumers have read everything, or all but
    /// [`shape::Pacing::lag_max`] records.
    pub until_no_lag: bool,
    pub pacing: shape::Pacing,
}

impl Phase {
    /// Whether `until` or `cases` decides when the phase ends.
    pub const fn has_condition(&self) -> bool {
        let shape::Pacing { until_rolled, until_reassigned, until_settled, .. } = self.pacing;
        self.until_no_lag || until_rolled || until_reassigned || until_settled || self.pacing.follows_program()
    }

    /// Whether a fault is a planned reassignment whose `at` names this phase.
    pub fn begins_reassignment(&self, fault: &FaultLine) -> bool {
        matches!(fault.action, Action::Reassignment(_))
            && matches!(&fault.at.value, At::Phase(name, _) if *name == self.name.value)
    }

    /// Whether a fault is a `roll` whose `at` names this phase.
    pub fn begins_roll(&self, fault: &FaultLine) -> bool {
        fault.action.kind() == FaultKind::Roll
            && matches!(&fault.at.value, At::Phase(name, _) if *name == self.name.value)
    }
}
