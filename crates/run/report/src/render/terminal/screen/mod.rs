//! The default output of a command: the answer on one screen.
//!
//! `layout` fits blocks of text into a number of lines. The other modules choose the blocks and their priorities, and
//! render most of them with the functions of the full report.

mod hints;
pub(super) mod layout;
mod run;
mod settings;
#[cfg(test)]
mod tests;
pub(super) mod violation;

pub use layout::{Priority, Screen};
pub use run::of_run;
pub use violation::{Failure, add_failure};
