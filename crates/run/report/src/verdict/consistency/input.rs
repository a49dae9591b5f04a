//! The input of the consistency checks.

use scenario::Slo;

use crate::measure::{Delivery, Measured, Window};
use crate::verdict::record_source::RecordSource;

/// The metrics of a run, and the raw data that the checks compare them with.
pub(crate) struct ConsistencyInput<'a> {
    pub measured: &'a Measured,
    pub delivery: &'a Delivery,
    pub windows: &'a [Window],
    pub slos: &'a [Slo],
    /// The value of each of the `slos`, if it has one.
    pub slo_values: &'a [Option<f64>],
    /// When the loads ended.
    pub end_ns: u64,
    pub source: RecordSource<'a>,
}
