//! Everything that the verdict of a run depends on.

use crate::result::evaluation::Evaluation;
use crate::result::findings::RunFindings;
use crate::result::identity::RunIdentity;
use crate::result::measurements::Measurements;

/// The inputs of the verdict: what ran, what was measured, what the checks found, and how that compares with the
/// scenario's expectations.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct RunParts {
    pub identity: RunIdentity,
    pub measurements: Measurements,
    pub findings: RunFindings,
    pub evaluation: Evaluation,
}
