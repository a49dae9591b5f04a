//! [`ReducedRun`]: the input of each module that computes a part of the final measurements.

use scenario::Scenario;

use crate::reduced::classify::Classified;
use crate::reduced::input::FullSize;
use crate::result::measurements::Measurements;

/// The data from which the measurements of a reduced run are computed.
#[derive(Clone, Copy)]
pub(super) struct ReducedRun<'a> {
    pub scenario: &'a Scenario,
    pub timeline: &'a Measurements,
    pub classified: &'a Classified,
    pub full_size: &'a FullSize,
}

pub(super) fn first_fault_ns(timeline: &Measurements) -> u64 {
    timeline.measured.faults.first().map_or(u64::MAX, |fault| fault.span.start_ns)
}
