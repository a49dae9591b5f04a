//! The timeline of a run as it was played.

use scenario::Sides;

use crate::measure::FaultSpan;

/// A fault that has begun.
#[derive(Clone, Debug)]
pub struct PlayedFault {
    pub span: FaultSpan,
    /// The hosts on both sides, if it is a fault of a link.
    pub sides: Option<Sides>,
    /// Whether it hit the active controller.
    pub hit_controller: bool,
}

/// The spans of these faults.
pub fn spans<'a>(faults: impl IntoIterator<Item = &'a PlayedFault>) -> Vec<FaultSpan> {
    faults.into_iter().map(|fault| fault.span.clone()).collect()
}
