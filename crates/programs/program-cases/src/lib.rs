//! Selects and runs test cases for a user's program. A case is a short sequence of faults that targets something the
//! program does.
//!
//! A run without faults yields a [`Profile`] of the program. Start reading at [`fitting`], which lists the cases that
//! apply to that profile, the most promising first. A [`Trial`] is a state machine without IO that runs one case: it
//! requests faults, then waits until they have taken effect and the program makes progress again.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod core_cases;
mod declared_faults;
mod errors;
mod fitting;
mod incidents;
mod inputs;
mod profile;
mod requests;
mod script;
mod trial;

pub use core_cases::CORE;
pub use declared_faults::{add_early_kill, add_partition};
pub use fitting::fitting;
pub use incidents::{Needs, about, needs, takes_minutes};
pub use profile::Profile;
pub use trial::{Next, Observed, Trial, Unfit};

#[cfg(test)]
mod tests;
