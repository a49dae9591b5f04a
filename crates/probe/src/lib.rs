//! The tables of all planted bugs and of all branches worth reaching.
//!
//! The code under test uses the macros of the crate `hooks`, which know names only. This crate is for the code that
//! runs it: [`PLANTS`] lists the bugs and [`plant`] chooses one; [`PROBES`] lists the branches, and [`reached`] and
//! [`never_reached`] say which were reached. [`planted!`] and [`sometimes!`] are the macros of `hooks`, with the name
//! checked at compile time.

#![doc(hidden)]

#[macro_use]
pub mod plants;
pub mod probes;

pub use hooks::plants::is_unreached;
pub use hooks::{Scale, Scaled, disorder};
pub use plants::{PLANTS, Plant, chosen, is_planted, plant};
pub use probes::{PROBES, Probe, count, index_of, never_reached, reached, same, times};
