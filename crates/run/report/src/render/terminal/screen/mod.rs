//! The blocks of a run's document that the default screen shows, and their priorities.
//!
//! Most blocks come from the sections of the full report. `document::screen` decides which blocks fit.

pub(super) mod frame;
mod hints;
mod run;
mod settings;
#[cfg(test)]
mod tests;
pub(super) mod violation;

pub use frame::begin_document;
pub use run::of_run;
pub use violation::{Failure, add_failure};
