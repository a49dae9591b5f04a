//! Switches for planted bugs, counters of branches worth reaching, the names of [`Timer`]s, and the limits that a world
//! may [`Scale`].
//!
//! [`planted!`] is `false` unless this build has the feature `planted` *and* the bug was chosen for this process
//! ([`plant`]). [`sometimes!`] counts a branch that a good sweep should reach. Both are statics of the process: one
//! process runs one seed.
//!
//! The tables of all names are in the crate `probe`, so that a new row does not rebuild the code that uses these
//! macros. A test of the crate `tidy` compares the tables with the code.
//!
//! Deliberately absent: anything else that a broker's behaviour could depend on.

#![doc(hidden)]

#[macro_use]
pub mod plants;
pub mod counters;
mod disorder;
mod names;
mod scale;
pub mod timers;

pub use counters::{Counter, reached};
pub use disorder::disorder;
pub use names::same;
pub use plants::{CAN_PLANT, chosen, is_planted, plant};
pub use scale::{Scale, Scaled};
pub use timers::{Timer, TimerKind};
