//! The tables of all planted bugs and of all branches worth reaching.
//!
//! The code under test uses the macros of the crate `instrument`, which know names only. This crate is for code that
//! runs it: [`PLANTS`] lists the bugs and [`plant`] chooses one; [`PROBES`] lists the branches, and [`reached`] and
//! [`never_reached`] say which were reached. [`planted!`] and [`sometimes!`] are those macros, with the name
//! checked at compile time.

#![doc(hidden)]

#[macro_use]
pub mod plants;
pub mod probes;

pub use instrument::plants::is_unreached;
pub use instrument::{Scale, Scaled, disorder};
pub use plants::{Occasion, PLANTS, Plant, PlantError, choose_plant, chosen, confine, find_plant, is_planted, plant};
pub use probes::{PROBES, Probe, count, index_of, never_reached, reached, same, times};
