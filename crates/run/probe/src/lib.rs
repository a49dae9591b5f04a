//! The tables of all probes and guards. A probe counts a rare branch that a sweep should reach.
//!
//! The code under test uses the macros of the crate `instrument`, which identify probes only by name. This crate is
//! for the harness that runs that code. After a run, [`reached`] and [`never_reached`] report which of the [`PROBES`]
//! were hit.
//!
//! The tables are above the code that uses them, so a new row rebuilds no part of the broker. Rows collected by the
//! linker could not be constants, and checking a scenario would require linking the broker.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod guards;
pub mod probes;

pub use guards::{GUARDS, Guard};
pub use instrument::{Scale, Scaled};
pub use probes::{PROBES, Probe, index_of, never_reached, reached, times};
