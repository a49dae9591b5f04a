//! What the laws are checked on.

use history::History;
use scenario::Slo;

use crate::SloRow;
use crate::measure::{Consumption, Delivery, Measured, Window};

/// The figures of a run, and what they are compared with.
pub struct LawInput<'a> {
    pub measured: &'a Measured,
    pub delivery: &'a Delivery,
    pub consumption: &'a Consumption,
    /// The history as it was measured, in which records have the outcome of their transaction.
    pub history: &'a History,
    /// The same with the outcomes that the partitions gave.
    pub responses: &'a History,
    pub windows: &'a [Window],
    pub objectives: &'a [Slo],
    /// One for each objective.
    pub judged: &'a [SloRow],
    /// The phases that `until` has ended, each with its end and the lag that it allows.
    pub drained: &'a [(&'a str, u64, u64)],
    /// The sends without an outcome at the end of the run, as the recorder counted them.
    pub pending: u64,
    /// Whether every check held. Otherwise consumers may have missed records without a reason.
    pub is_sound: bool,
    /// When the loads ended.
    pub end_ns: u64,
}
