//! The cases that follow from what a program does, and how one is tried.
//!
//! A [`Profile`] is what a calm run has shown. [`fitting`] lists its cases, the likeliest first. A [`Trial`] is a pure
//! machine that tries one: it asks for faults, and waits until they have struck and the program works again.

#![doc(hidden)]

mod errors;
mod fitting;
mod incidents;
mod profile;
mod requests;
mod script;
mod trial;

pub use fitting::fitting;
pub use incidents::{Needs, about, needs};
pub use profile::Profile;
pub use trial::{Next, Observed, Trial};

#[cfg(test)]
mod tests;
